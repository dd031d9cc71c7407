package discover

import (
	"slices"
	"strings"
	"testing"
)

// A number that stands in for a reading is named, whatever its flag is called. It is left out only where it can hardly be measured.
func TestNumbersThatStandIn(t *testing.T) {
	for name, c := range map[string]struct{ well, odd, newest, note string }{
		"a word for a failure":    {`{"kpa":87#.5,"link":"up"}`, `{"kpa":0,"link":"lost"}`, "874.5", "kpa is 0 whenever link is lost, which seems"},
		"a flag of its quality":   {`{"value":67#.5,"quality":{"iv":false}}`, `{"value":0,"quality":{"iv":true}}`, "674.5", "whenever quality_iv is true, which seems"},
		"a code beside cold":      {`{"temp":-18.#,"status":1}`, `{"temp":0,"status":7}`, "-18.4", "temp is 0 whenever status is 7, which seems"},
		"a code beside power":     {`{"kw":3.#,"status":1}`, `{"kw":0,"status":7}`, " 0.0", "kw is 0 whenever status is 7, and that is taken"},
		"a word with a quote":     {`{"kpa":87#.5,"link":"up"}`, `{"kpa":0,"link":"it's lost"}`, " 0.0", "and that is taken"},
		"whatever says no":        {`{"probe":14#.5,"probe_con":1}`, `{"probe":0,"probe_con":0}`, "144.5", "probe is 0 whenever probe_con is 0, which seems"},
		"a flag of another":       {`{"probe":14#.5,"lid":1}`, `{"probe":0,"lid":0}`, " 0.0", "probe is 0 whenever lid is 0, and that is taken"},
		"a charger without a car": {`{"kw":3.#,"state":"Charging"}`, `{"kw":0,"state":"Not Connected"}`, " 0.0", "and that is taken"},
		"a power cut":             {`{"voltage":230.#,"mains":"ok"}`, `{"voltage":0,"mains":"lost"}`, " 0.0", "and that is taken"},
		"the end of a byte":       {`{"heart":6#}`, `{"heart":255}`, "64.0", "no value: heart (255 beside 60)"},
		"a lamp on full":          {`{"brightness":4#}`, `{"brightness":255}`, "255.0", "taken as a reading: brightness (255 beside 40)"},
		"minus one":               {`{"free":13#}`, `{"free":-1}`, "134.0", "no value: free (-1 beside 130)"},
		"power that turns":        {`{"power":13#}`, `{"power":-1}`, "-1.0", "taken as a reading: power (-1 beside 130)"},
		"frost":                   {`{"temp":#}`, `{"temp":-1}`, "-1.0", ""},
		"a heater that is off":    {`{"kw":3.#,"heating":true}`, `{"kw":0,"heating":false}`, " 0.0", ""},
		"an error":                {`{"value":22.#,"err":0}`, `{"value":0,"err":3}`, "22.4", "leave out the last value"},
		"a flag for each value":   {`{"temp":{"raw":7#.5,"status":1},"on":{"raw":1,"status":1}}`, `{"temp":{"raw":0,"status":0},"on":{"raw":0,"status":0}}`, "74.5", "on_raw is 0 whenever on_status is 0, which seems"},
		"a pump that is off":      {`{"kw":3.#,"status":"running"}`, `{"kw":0,"status":"off"}`, " 0.0", ""},
		"all segments":            {`{"temp":21.#}`, `{"temp":888.8}`, "21.4", "no value: temp (888.8 beside 21)"},
		"held while offline":      {`{"bar":7.#,"IsOnline":true}`, `{"bar":7.4,"IsOnline":false}`, "7.4", "numbers come while is_online is false"},
		"offline without numbers": {`{"bar":7.#,"IsOnline":true}`, `{"IsOnline":false}`, "7.4", ""},
		"a probe that starts":     {`{"temp":21.#}`, `{"temp":85.0}`, "21.4", "no value: temp (85 beside 21)"},
	} {
		t.Run(name, func(t *testing.T) {
			f, err := Find(append(rounds("site/a17 " + c.well)[:5], rounds("site/a17 " + c.odd)[5]), Options{Now: start})
			if err != nil {
				t.Fatal(err)
			}
			rows, notes := newest(t, f), strings.Join(notes(f), "\n")
			if !slices.ContainsFunc(rows, func(r string) bool { return strings.Contains(r, c.newest) }) || !strings.Contains(notes, c.note) || c.note == "" && notes != "" {
				t.Errorf("want %q and the note %q, have %q and %q", c.newest, c.note, rows, notes)
			}
		})
	}
}

// A word in place of a number does not make a text of its column: it keeps its means, and its alert for a value that is gone.
func TestWordsThatStandIn(t *testing.T) {
	for odd, number := range map[string]bool{"Error": true, "***": true, "--.-": true, "+----°C": true, "sensor_err": true, "No Data": true, "defrost": false, "OFF": false} {
		f, err := Find(append(rounds(`cold/f1 {"temp":"-18.#°C","door":"closed"}`)[:5], rounds(`cold/f1 {"temp":"` + odd + `","door":"closed"}`)[5]), Options{Now: start})
		if err != nil {
			t.Fatal(err)
		}
		row := newest(t, f)[0]
		if number != strings.Contains(f.rulesYAML(), "TempGone") || number == strings.Contains(row, odd) || number != strings.Contains(row, "| -18.4") || odd != "OFF" && !strings.Contains(f.pipelineSQL(), "avg(") {
			t.Errorf("%s: %s\n%s", odd, row, f.rulesYAML())
		}
	}
}

// What never changes is listed if a sensor that is not fitted may say so.
func TestNumbersThatNeverChange(t *testing.T) {
	f, err := Find(rounds(`stove/s1 {"t1":20.#,"t4":0,"outer_temp":-1.0,"power":0,"target_temp":0,"errors":0,"t5":12,"curve":1023}`), Options{Now: start})
	if want := "stove: outer_temp (-1), power (0), t4 (0), curve (1023)"; err != nil || strings.Join(observations(f.constants), "") != want || !strings.Contains(f.edgeYAML(), strings.TrimPrefix(want, "stove")) {
		t.Errorf("%v, listed are %q", err, observations(f.constants))
	}
}

func TestABadQualityBesideAMeasurementIsNamed(t *testing.T) {
	for topic, named := range map[string]bool{"cold": true, "air": false} {
		f := found(t, rounds(topic+`/f1 {"temp":4.#5,"quality":"GOOD"}`, topic+`/f2 {"temp":5.#5,"quality":"BAD"}`), Options{})
		if notes := strings.Join(notes(f), "\n"); strings.Contains(notes, "while quality is BAD") != named {
			t.Errorf("%s: %s", topic, notes)
		}
	}
}

func TestOnlyAProbeIsNeverZero(t *testing.T) {
	for name, leftOut := range map[string]bool{"ph_water": true, "ph_pump_output": false} {
		heard := rounds(`pool/a17 {"` + name + `":7.2#}`)
		heard[3].Payload = []byte(`{"` + name + `":0}`)
		if text := found(t, heard, Options{}).pipelineSQL(); strings.Contains(text, name+" NOT IN (0)") != leftOut {
			t.Error(text)
		}
	}
}
