package discover

import (
	"slices"
	"strings"
	"testing"
)

// A number that stands in for a reading is named, whatever its flag is called. It is left out only where it can hardly be measured.
func TestNumbersThatStandIn(t *testing.T) {
	for name, c := range map[string]struct{ well, odd, newest, note string }{
		"the end of a byte": {`{"heart":6#}`, `{"heart":255}`, "64.0",
			"ignore them: 255 in `heart` (other readings are near 60)"},
		"a lamp on full": {`{"brightness":4#}`, `{"brightness":255}`, "255.0",
			"treated as real readings: 255 in `brightness` (other readings are near 40)"},
		"minus one": {`{"free":13#}`, `{"free":-1}`, "134.0",
			"ignore them: -1 in `free` (other readings are near 130)"},
		"power that turns": {`{"power":13#}`, `{"power":-1}`, "-1.0",
			"treated as real readings: -1 in `power` (other readings are near 130)"},
		"frost":                {`{"temp":#}`, `{"temp":-1}`, "-1.0", ""},
		"a heater that is off": {`{"kw":3.#,"heating":true}`, `{"kw":0,"heating":false}`, " 0.0", ""},
		"an error": {`{"value":22.#,"err":0}`, `{"value":0,"err":3}`, "22.4",
			"ignore column `value` there"},
		"a pump that is off": {`{"kw":3.#,"status":"running"}`, `{"kw":0,"status":"off"}`, " 0.0", ""},
		"all segments": {`{"temp":21.#}`, `{"temp":888.8}`, "21.4",
			"ignore them: 888.8 in `temp` (other readings are near 21)"},
		"a probe that starts": {`{"temp":21.#}`, `{"temp":85.0}`, "21.4",
			"ignore them: 85 in `temp` (other readings are near 21)"},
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
		if number != strings.Contains(f.RulesYAML(), "TempGone") || number == strings.Contains(row, odd) || number != strings.Contains(row, "| -18.4") || odd != "OFF" && !strings.Contains(f.PipelineSQL(), "avg(") {
			t.Errorf("%s: %s\n%s", odd, row, f.RulesYAML())
		}
	}
}

// What never changes is listed if a sensor that is not fitted may say so.
func TestNumbersThatNeverChange(t *testing.T) {
	f, err := Find(rounds(`stove/s1 {"t1":20.#,"t4":0,"outer_temp":-1.0,"power":0,"target_temp":0,"errors":0,"t5":12,"curve":1023}`), Options{Now: start})
	if want := "stove: -1 in `outer_temp`, 0 in `power`, 0 in `t4`, 1023 in `curve`"; err != nil ||
		strings.Join(observations(f.Constants),
			"") != want || !strings.Contains(f.EdgeYAML(), strings.TrimPrefix(want, "stove")) {
		t.Errorf("%v, listed are %q", err, observations(f.Constants))
	}
}

func TestOnlyAProbeIsNeverZero(t *testing.T) {
	for name, leftOut := range map[string]bool{"ph_water": true, "ph_pump_output": false} {
		heard := rounds(`pool/a17 {"` + name + `":7.2#}`)
		heard[3].Payload = []byte(`{"` + name + `":0}`)
		if text := found(t, heard, Options{}).PipelineSQL(); strings.Contains(text, name+" NOT IN (0)") != leftOut {
			t.Error(text)
		}
	}
}
