package discover

import (
	"slices"
	"strings"
	"testing"
	"time"

	"signalbox/cmd/signalbox/discover/internal/trial"
	"signalbox/core"
	"signalbox/deploy/dev/sample"
	"signalbox/edge/decode"
	"signalbox/edge/recording"
	"signalbox/engine/ddl"
)

// afterwards runs the files that were written for some messages on these and later ones.
func afterwards(t *testing.T, heard []recording.Message, later ...string) *Plan {
	t.Helper()
	f, err := Find(heard, Options{Now: start})
	if err != nil {
		t.Fatal(err)
	}
	return thenHears(t, f, heard, later...)
}

func thenHears(t *testing.T, f *Plan, heard []recording.Message, later ...string) *Plan {
	t.Helper()
	var maps []decode.Mapping
	for _, table := range f.Drafts {
		maps = append(maps, table.Mapping())
	}
	all := slices.Clone(heard)
	for _, line := range later {
		topic, payload, _ := strings.Cut(line, " ")
		all = append(all, recording.Message{Topic: topic, Payload: []byte(payload), At: start.Add(2 * time.Hour)})
	}
	tried, err := trial.Decode(maps, all, start, func(string) bool { return false }, nil)
	if err == nil {
		f.Engine, _, err = trial.Run(tried, core.EngineOptions(), ddl.Change{SQL: []ddl.File{{Name: "pipeline.sql", Text: f.PipelineSQL()}}, Rules: []ddl.File{{Name: "rules.yaml", Text: f.RulesYAML()}}})
	}
	if err != nil {
		t.Fatal(err)
	}
	return f
}

// Only one device was heard. The second one on its topic gets a row of its own, or a guess has said how it would.
func TestTheSecondDeviceHasItsOwnRow(t *testing.T) {
	for _, c := range []struct{ line, first, second, guess string }{
		{`vans/track {"imei":"NAME","kmh":4#.5}`, "869046697722504", "862619535285641", ""},
		{`lora/uplinks {"gateway_id":"gw1","meta":{"devEUI":"NAME"},"temp":4.#}`, "70B3D540F52F8400", "70B3D540F52F8401", ""},
		{`gw/AB12CD/heard {"mac":"NAME","temp":4.#,"hum":60}`, "e7:40:74:67:54:65", "e7:40:74:67:54:66", ""},
		{`works/presses {"machine_id":"NAME","firmware":"2.1","bar":4.#}`, "P7", "P8", ""},
		{`city/bins {"id":"NAME","fill":4#.5}`, "BIN17", "BIN18", ""},
		{`radout/status {"trv":"NAME","temp":2#.5}`, "00:1A:22:0D:E2:92", "00:1A:22:0D:E2:93", "--key radout_status=trv"},
		{`school/data {"room":"NAME","co2":61#}`, "B204", "B205", "--key school_data=room"},
	} {
		for _, n := range []int{1, 6} {
			f := afterwards(t, rounds(strings.Replace(c.line, "NAME", c.first, 1))[:n], strings.NewReplacer("NAME", c.second, "#", "9").Replace(c.line))
			if rows := newest(t, f); c.guess == "" && len(rows) != 2 || !strings.Contains(f.EdgeYAML(), c.guess) {
				t.Errorf("after %d of %s: %q\n%s", n, c.line, rows, f.EdgeYAML())
			}
		}
	}
}

// What one device changes now and then is no part of its key.
func TestTheFirstDeviceKeepsItsRow(t *testing.T) {
	for _, member := range []string{"firmware", "ip_addr", "session_identifier", "order_id", "state", "program_name", "model"} {
		line := `works/p1 {"` + member + `":"A%d7","bar":4.#}`
		f := afterwards(t, rounds(strings.Replace(line, "%d", "1", 1)), strings.NewReplacer("%d", "2", "#", "9").Replace(line))
		if rows := newest(t, f); len(rows) != 1 {
			t.Errorf("%s: %q", member, rows)
		}
	}
}

// A column has room for what was not seen yet.
func TestValuesThatComeLater(t *testing.T) {
	for want, c := range map[string][2]string{
		"| AUTO":    {`{"temp":2#.5,"mode":"ON"}`, `{"temp":20.5,"mode":"AUTO"}`},
		"| restore": {`{"temp":2#.5,"power_outage_memory":"off"}`, `{"temp":20.5,"power_outage_memory":"restore"}`},
		"| 12.0 |":  {`{"temp":2#.5,"start_voltage":"n/a"}`, `{"temp":20.5,"start_voltage":12}`},
		"| 60.0 |":  {`{"temp":2#.5,"humidity":null}`, `{"temp":20.5,"humidity":60}`},
	} {
		if rows := newest(t, afterwards(t, rounds("cold/f1 "+c[0]), "cold/f1 "+c[1])); !strings.Contains(rows[0], want) {
			t.Errorf("%s: %q", c[1], rows)
		}
	}
}

// A message that is delivered twice changes nothing.
func TestRepeatsChangeNothing(t *testing.T) {
	t.Parallel()
	for _, c := range sample.Of(t, dialectCases(t)) {
		var files []string
		for _, messages := range [][]recording.Message{c.messages, shifted(c.messages, "", "")} {
			f, err := Find(messages, Options{Zone: "Europe/Helsinki", Now: start})
			if err != nil {
				t.Fatal(err)
			}
			files = append(files, f.EdgeYAML()+f.PipelineSQL()+f.RulesYAML())
		}
		if files[0] != files[1] {
			t.Errorf("%s:\n%s\ntwice:\n%s", c.name, files[0], files[1])
		}
	}
}

// A text that a device has taken back is not its newest value.
func TestNullEndsAText(t *testing.T) {
	heard := slices.Concat(rounds(`mill/m1 {"temp":2#.5,"stopped_for":"tool"}`)[:3], rounds(`mill/m1 {"temp":2#.5,"stopped_for":null}`)[3:])
	if rows := newest(t, afterwards(t, heard)); strings.Contains(rows[0], "tool") {
		t.Error(rows)
	}
}

// What was the same in all messages, and changes what the numbers mean, starts an alert when it is another.
func TestChangesStartAlerts(t *testing.T) {
	for _, c := range []struct{ heard, later, alert string }{
		{`pv/i1 {"power":150#.5,"unit":"W"}`, `pv/i1 {"power":7.2,"unit":"kW"}`, "PvUnit"},
		{`pv/i1 {"power":150#.5,"unit":"W"}`, `pv/i1 {"power":7.2,"unit":"W"}`, ""},
		{`pv/i1 {"m":[{"name":"temp","value":2#.5,"unit":"C"},{"name":"humidity","value":4#.5,"unit":"%"}]}`, `pv/i1 {"m":[{"name":"temp","value":70,"unit":"F"}]}`, "PvUnit"},
		{`pv/i1 {"channel":1,"power":50#.5}`, `pv/i1 {"channel":2,"power":40}`, "PvShared"},
		{`pv/i1 {"channel":1,"rssi":-6#,"power":50#.5}`, `pv/i1 {"channel":6,"rssi":-60,"power":40}`, ""},
		{`pv/i1 {"relay":1,"power":50#.5}`, `pv/i1 {"relay":0,"power":40}`, ""},
		{`pv/i1 {"probe":21,"ch":0,"power":50#.5}`, `pv/i1 {"probe":22,"ch":1,"power":40}`, ""},
		{`silo/line A1;5#.5;14`, `silo/line B7;5;33`, "Shared"},
		{`school/data {"room":"B204","co2":61#}`, `school/data {"room":"B205","co2":900}`, "SchoolDataShared"},
		{`pv/i1 {"power":150#.5,"unit":"' OR {{ 1"}`, `pv/i1 {"power":7.2,"unit":"' OR {{ 1"}`, ""},
	} {
		f, firing := afterwards(t, rounds(c.heard), c.later), ""
		for _, a := range f.Engine.ActiveAlerts() {
			firing += a.Rule
		}
		if !strings.HasSuffix(firing, c.alert) || c.alert == "" && firing != "" {
			t.Errorf("%s: %q fires\n%s", c.later, firing, f.RulesYAML())
		}
	}
}

// A state that stays away has its old time, as a number does.
func TestStatesHaveTheirOwnTimes(t *testing.T) {
	f := afterwards(t, rounds(`hatch/h1 {"volts":12.#,"locked":true,"mode":"auto"}`), `hatch/h1 {"volts":12}`)
	b, err := f.Engine.Query("SELECT time > locked_time AND time > mode_time FROM hatch_now")
	if err != nil || flat(cells(b))[0] != "true" {
		t.Errorf("%v\n%s", err, f.PipelineSQL())
	}
}

// Binary messages are read as such, also those whose bytes happen to be letters of old text.
func TestPackedWithoutControlBytes(t *testing.T) {
	for format, payload := range map[string]string{"cbor": "\xa1fweight\xfb@Ap\xa3\xd7\n=q", "msgpack": "\x81\xa6weight\xcb@Ap\xa3\xd7\n=q"} {
		f, err := Find([]recording.Message{{Topic: "hive/h1", Payload: []byte(payload), At: start}}, Options{})
		if err != nil || f.Drafts[0].Format.Packed != format || !strings.Contains(newest(t, f)[0], "34.88") {
			t.Errorf("%s: %v\n%s", format, err, f.EdgeYAML())
		}
	}
}
