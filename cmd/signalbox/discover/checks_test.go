package discover

import (
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"signalbox/cmd/signalbox/discover/internal/check"
	"signalbox/cmd/signalbox/discover/internal/model"
	"signalbox/deploy/dev/suite"
	"signalbox/edge/recording"
)

// Each check fires on its first input, and not on the second, which differs only in the problem.
func TestChecks(t *testing.T) {
	one := func(payload string) []recording.Message { return rounds("shop/f1 " + payload) }
	fine := one(`{"temp":4.#}`)
	cases := map[model.CheckName][2][]recording.Message{
		model.ValueLost: {one(`{"temp":4.#,"temp":9.#}`), fine},
		model.DevicesShareRow: {rounds(`shop/f1 {"temp":4.#}`, `shop/f1 {"temp":-19.#}`),
			rounds(`shop/f1 {"temp":4.#}`, `shop/f2 {"temp":-19.#}`)},
		model.KeyUnproven: {one(`{"probes":[{"temp":4.#},{"temp":9.#}]}`),
			one(`{"probes":[{"id":"p1","temp":4.#},{"id":"p2","temp":9.#}]}`)},
		model.TimeField: {one(`{"time":NOW,"ts":OLD,"temp":4.#}`), one(`{"time":NOW,"temp":4.#}`)},
		model.TimeZone: {one(`{"time":"2026-03-17 03:2#:05","temp":4.#}`),
			one(`{"time":"2026-03-17T03:2#:05Z","temp":4.#}`)},
		model.TimeStalled: {one(`{"time":"2026-03-17T06:00:00Z","temp":4.#}`),
			one(`{"time":"2026-03-17T06:0#:00Z","temp":4.#}`)},
		model.UndecodedBytes: {one(`{"payload":"FA1B2C3D4#"}`), one(`{"payload":"FA1B2C3D4#","temp":4.#}`)},
		model.NumbersInText:  {one(`{"load":"19# Watt(2# %)"}`), one(`{"load":"19# W"}`)},
		model.NumberFormat:   {one(`{"weight":"1,23# kg"}`), one(`{"weight":"1,2# kg"}`)},
		model.ScaleUnknown:   {one(`{"temp":214#}`), one(`{"temp":21.4#}`)},
		model.MixedUnits: {rounds(`shop/f1 {"temp":4.#,"unit":"°C"}`, `shop/f2 {"temp":40.#,"unit":"°F"}`),
			one(`{"temp":4.#,"unit":"°C"}`)},
		model.NoValueMarker: {rounds(`shop/f1 {"temp":4.#}`, `shop/f2 {"temp":-127}`),
			rounds(`shop/f1 {"temp":4.#}`, `shop/f2 {"temp":-12.7}`)},
		model.DevicesInColumns: {one(`{"kitchen_temp":4.#,"cellar_temp":9.#}`), one(`{"temp":4.#,"humidity":49.#}`)},
		model.StaleValue: {rounds(`shop/f1 {"temp":4.#,"bar":2.#}`, `shop/f1 {"temp":4.#,"bar":null}`),
			one(`{"temp":4.#,"bar":2.#}`)},
		model.UnnamedColumns: {one(`4.#;49.#;2.#`), one(`temp=4.#;hum=49.#;bar=2.#`)},
		model.AlertCoverage:  {one(`{"temp":4.#,"alarm":true}`), one(`{"temp":4.#,"alarm":false}`)},
	}
	for _, c := range check.All {
		t.Run(string(c.Name), func(t *testing.T) {
			for i, messages := range cases[c.Name] { // a missing case fails, because it has no messages
				f := found(t, messages, Options{})
				if fires := slices.ContainsFunc(f.Findings, func(x Finding) bool {
					return x.Check == c.Name
				}); fires != (i == 0) {
					t.Errorf("input %d: fires = %v%s", i+1, fires, f.Explain())
				}
			}
		})
	}
}

// Whatever a card of a test site offers can be applied.
func TestAlternativesApply(t *testing.T) {
	suite.Slow(t)
	t.Parallel()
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

func TestReferenceListsTheChecks(t *testing.T) {
	const path, header = "../../../docs/discover.md", "| Check | Meaning |\n|---|---|\n"
	before, rest, _ := strings.Cut(fileText(t, path), header)
	_, after, _ := strings.Cut(rest, "\n\n")
	rows := ""
	for _, c := range check.All {
		rows += fmt.Sprintf("| `%s` | %s |\n", c.Name, c.Doc)
	}
	compareGolden(t, path, before+header+rows+"\n"+after)
}

func TestDecodeChoosesAFrameFormat(t *testing.T) {
	f := found(t, rounds("lns/a1 0367d00004685#", "lns/a2 0367d10004685#"), Options{})
	next, err := corrected(f, "--decode lns.value=elsys")
	if err != nil || !strings.Contains(next.EdgeYAML(), "elsys.") || strings.Contains(next.Explain(), "several formats") {
		t.Error(err, f.Explain())
	}
	for _, typo := range []string{"--decode lns.value=elsis", "--decode lns.valu=elsys", "--decode elsys"} {
		if _, err := corrected(f, typo); err == nil {
			t.Errorf("%s was accepted", typo)
		}
	}
}

func TestDecodeChoosesAProtobufType(t *testing.T) {
	path := filepath.Join(t.TempDir(), "plant.proto")
	const schema = `syntax = "proto3"; message Boiler { int32 bar = 1; } message Fan { int32 rpm = 1; }`
	if err := os.WriteFile(path, []byte(schema), 0o600); err != nil {
		t.Fatal(err)
	}
	f := found(t, rounds("plant/m1 \x08#", "plant/m2 \x08#"), Options{Schema: path})
	if !strings.Contains(f.Remainder(), "--decode plant/m1=Fan") {
		t.Error(f.Remainder())
	}
	next, err := corrected(f, "--decode plant/m1=Fan")
	if err != nil || strings.Contains(next.EdgeYAML(), "Boiler") || len(newest(t, next)) != 2 {
		t.Error(err, next.EdgeYAML())
	}
}
