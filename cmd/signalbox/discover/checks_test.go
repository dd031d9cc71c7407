package discover

import (
	"path/filepath"
	"slices"
	"testing"

	"signalbox/edge/recording"
)

// Each check fires on its first input, and not on the second, which differs only in the problem.
func TestChecks(t *testing.T) {
	one := func(payload string) []recording.Message { return rounds("shop/f1 " + payload) }
	fine := one(`{"temp":4.#}`)
	cases := map[CheckName][2][]recording.Message{
		ValueLost:        {one(`{"temp":4.#,"temp":9.#}`), fine},
		DevicesShareRow:  {rounds(`shop/f1 {"temp":4.#}`, `shop/f1 {"temp":-19.#}`), rounds(`shop/f1 {"temp":4.#}`, `shop/f2 {"temp":-19.#}`)},
		KeyUnproven:      {one(`{"probes":[{"temp":4.#},{"temp":9.#}]}`), one(`{"probes":[{"id":"p1","temp":4.#},{"id":"p2","temp":9.#}]}`)},
		TimeField:        {one(`{"time":NOW,"ts":OLD,"temp":4.#}`), one(`{"time":NOW,"temp":4.#}`)},
		TimeZone:         {one(`{"time":"2026-03-17 03:2#:05","temp":4.#}`), one(`{"time":"2026-03-17T03:2#:05Z","temp":4.#}`)},
		TimeStalled:      {one(`{"time":"2026-03-17T06:00:00Z","temp":4.#}`), one(`{"time":"2026-03-17T06:0#:00Z","temp":4.#}`)},
		UndecodedBytes:   {one(`{"payload":"FA1B2C3D4#"}`), one(`{"payload":"FA1B2C3D4#","temp":4.#}`)},
		NumbersInText:    {one(`{"load":"19# Watt(2# %)"}`), one(`{"load":"19# W"}`)},
		NumberFormat:     {one(`{"weight":"1,23# kg"}`), one(`{"weight":"1,2# kg"}`)},
		ScaleUnknown:     {one(`{"temp":214#}`), one(`{"temp":21.4#}`)},
		MixedUnits:       {rounds(`shop/f1 {"temp":4.#,"unit":"°C"}`, `shop/f2 {"temp":40.#,"unit":"°F"}`), one(`{"temp":4.#,"unit":"°C"}`)},
		NoValueMarker:    {rounds(`shop/f1 {"temp":4.#}`, `shop/f2 {"temp":-127}`), rounds(`shop/f1 {"temp":4.#}`, `shop/f2 {"temp":-12.7}`)},
		DevicesInColumns: {one(`{"kitchen_temp":4.#,"cellar_temp":9.#}`), one(`{"temp":4.#,"humidity":49.#}`)},
		StaleValue:       {rounds(`shop/f1 {"temp":4.#,"bar":2.#}`, `shop/f1 {"temp":4.#,"bar":null}`), one(`{"temp":4.#,"bar":2.#}`)},
		UnnamedColumns:   {one(`4.#;49.#;2.#`), one(`temp=4.#;hum=49.#;bar=2.#`)},
		AlertCoverage:    {one(`{"temp":4.#,"alarm":true}`), one(`{"temp":4.#,"alarm":false}`)},
	}
	for _, c := range allChecks {
		t.Run(string(c.Name), func(t *testing.T) {
			for i, messages := range cases[c.Name] { // a missing case fails, because it has no messages
				f := found(t, messages, Options{})
				if fires := slices.ContainsFunc(f.findings, func(x Finding) bool { return x.Check == c.Name }); fires != (i == 0) {
					t.Errorf("input %d: fires = %v%s", i+1, fires, f.Why())
				}
			}
		})
	}
}

// Whatever a card of a test site offers can be applied.
func TestAlternativesApply(t *testing.T) {
	files, _ := filepath.Glob("testdata/sites/*.txt")
	for i := 0; i < len(files); i += 8 { // all would take a minute
		heard := readSite(t, fileText(t, files[i])).heard()
		f, err := Find(heard, Options{Zone: siteZone, Now: heard[len(heard)-1].At})
		if Unreadable(err) {
			continue
		}
		cards, err := f.Cards()
		if err != nil {
			t.Fatal(err)
		}
		for _, d := range cards[0].Decisions {
			for _, a := range d.Alternatives {
				if _, err := corrected(f, a.String()); err != nil {
					t.Errorf("%s: %v", files[i], err)
				}
			}
		}
	}
}
