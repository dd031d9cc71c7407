package discover

import (
	"encoding/json"
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"signalbox/cmd/signalbox/discover/internal/catalog"
	"signalbox/cmd/signalbox/discover/internal/drift"
	"signalbox/cmd/signalbox/discover/internal/payload"
	"signalbox/cmd/signalbox/discover/internal/traits"
	"signalbox/edge/decode"
	"signalbox/edge/recording"
	"signalbox/engine/column"
)

func meterWatch(t *testing.T) (s *Watch, send func(topic, payload string)) {
	folder := t.TempDir()
	if err := os.WriteFile(filepath.Join(folder, "pipeline.sql"), []byte("CREATE STREAM meter (time TIMESTAMP, name STRING, level DOUBLE) OPTIONS (key 'name');"), 0o600); err != nil {
		t.Fatal(err)
	}
	s = NewWatch(filesIn(t, folder), []decode.Mapping{{Topic: "meters", Format: "json", Stream: "meter", Time: decode.Time{From: "received"},
		Columns: []decode.Column{{Name: "name", From: "$.name"}, {Name: "spot", From: "$.spot"}, {Name: "level", From: "$.level", Type: "DOUBLE"}}}})
	return s, func(topic, payload string) {
		s.See([]recording.Message{{Topic: topic, Payload: []byte(payload), At: time.Unix(1_800_000_000, 0)}})
	}
}

func TestARenamedMetricNeedsItsEmptied(t *testing.T) {
	var moves Moves
	moves.Ask(&decode.Mapping{Format: "sparkplug", Stream: "pump"}, decode.Column{Name: "t", From: "@['Motor/Temperature']"}, &traits.NewField{From: "@['Motor/Temp']", Stats: &payload.Stats{}}, false, AddOptions{})
	if got := strings.Join(moves.Notes, "\n"); !strings.HasSuffix(got, "append: OR contains(emptied, '|Motor/Temp|')") {
		t.Error(got)
	}
}

func TestANodeWithAnotherUnit(t *testing.T) {
	w := NewWatch(nil, []decode.Mapping{{Topic: "spBv1.0/g/+/{node}", Format: "sparkplug", Stream: "pump", Columns: []decode.Column{{Name: "t", From: "$.T", Type: "DOUBLE"}}}})
	for i, unit := range []string{"°C", "°C", "°F"} {
		w.Descriptions(fmt.Sprint("spBv1.0/g/NBIRTH/hall", i), []catalog.Description{{Path: "@.T", Unit: unit}})
		if got := strings.Join(w.Changes(), "; "); strings.Contains(got, "hall2` reports field `T` in °F, but other "+
			"devices report it in °C") != (i == 2) || i < 2 && got != "" {
			t.Error(i, got)
		}
	}
}

func TestAPointOfThousandsIsNoScale(t *testing.T) {
	w := NewWatch(nil, []decode.Mapping{{Topic: "silo", Format: "text", Stream: "silo", Columns: []decode.Column{{Name: "kg", From: "$", Type: "DOUBLE", Unit: "kg"}}}})
	for _, text := range []string{"985 kg", "986 kg", "987 kg", "1.020 kg", "1.021 kg", "1.022 kg"} {
		w.See([]recording.Message{{Topic: "silo", Payload: []byte(text), At: start}})
	}
	if got := strings.Join(w.Scales(), "; "); !strings.Contains(got, `needs decimal: ","`) {
		t.Error(got)
	}
}

func TestAnotherScaleIsSeenLater(t *testing.T) {
	for numbers, want := range map[string]string{
		"-18.5 -18.4 -18.6 -186 -185 -183":     "-18.6 to -186",
		"2301 2299 2305 230.4 230.1 229.8":     "2305 to 230.4",
		"55.1 55.3 55.2 0.552 0.551 0.55":      "55.2 to 0.552",
		"18.3 18.3 18.301 18301 18302 18304":   "18.301 to 18301",
		"20 900 410 400 415 0.62 0.61 0.6":     "415 to 0.62",
		"21.5 21.4 21.5 215 214 216 90 91 92":  "21.5 to 215",
		"21.5 21.4 -127 21.5 215 214 216":      "21.5 to 215",
		"21.5 21.4 21.5 215 214":               "", // not yet
		"21.5 21.4 21.5 215 21.4 21.5 21.4":    "", // once
		"21.5 21.4 21.5 215 214 216 21.5":      "", // set back
		"2 2 2 1998 2001 1999":                 "", // a kettle
		"2.02 2.05 2.02 20.01 20.13 20.2":      "", // out of the fridge
		"199.31 199.3 199.31 20.23 20.21 20.2": "", // a tank is filled
		"10 10 10 100 100 100":                 "", // somebody turned a dimmer
		"3 70 31 32 31 310 305 311":            "", // light, which has jumped before
		"0.5 0.4 0.5 0 0 0 0.2 0.2 0.2":        "",
		"2.1 2.2 2.1 -21 -22 -21":              "",
		"0.4 500.5 499 498 500 0.5 0.4 0.5":    "", // a load with a standby
		"99.8 99.9 99.9 999 999 999":           "", // no value
		"1 2 4 8 16 32 64 128 256 512 1024 11": "",
	} {
		s, send := meterWatch(t)
		for n := range strings.FieldsSeq(numbers) {
			send("meters", fmt.Sprintf(`{"name":"A1","level":%s}`, n))
			send("meters", `{"name":"B2","level":2.15}`)
		}
		if want != "" {
			want = "column `meter.level` of device `meters A1` jumped from " + want
		}
		if got := strings.Join(s.Scales(), "; "); got != want {
			t.Errorf("%s: %q, want %q", numbers, got, want)
		}
	}
}

func TestAnotherUnitInADescriptionIsSeen(t *testing.T) {
	s, send := meterWatch(t)
	for _, step := range []struct{ name, topic, unit, template, want string }{
		{"Level", "meters", "W", "", ""},
		{"Level in kW", "meters", "kW", "/ 1000", ""},
		{"Level", "unread", "W", "", ""},
		{"Level", "unread", "kW", "", ""},
		{"Level", "meters", "kW", "", "field `Level` of device `meters` now declares the unit kW instead of W"},
		{"Level", "meters", "W", "/ 10", "field `Level` of device `meters` now declares the unit 0.1 W instead of W"},
		{"Level", "meters", "W", "", ""},
	} {
		send("homeassistant/sensor/a/config", fmt.Sprintf(`{"name":%q,"stat_t":%q,"unit_of_meas":%q,"val_tpl":"{{ value_json.level %s }}"}`, step.name, step.topic, step.unit, step.template))
		if got := strings.Join(s.Scales(), "; "); got != step.want {
			t.Errorf("%v: %q", step, got)
		}
	}
}

// Each word is a reading: the second of its receipt, what the column beside the key says, and the level.
func TestASecondDeviceInOneRowIsSeenLater(t *testing.T) {
	const alone = "0:a:4 10:a:4.1 20:a:4 "
	for readings, want := range map[string]string{
		strings.NewReplacer("a", "SN4817K2", "b", "SN9302D7").Replace("0:a:4 2:b:9 10:a:4 12:b:9 20:a:4 22:b:9 " +
			"30:a:4 32:b:9"): "`level` is 4 when `spot` = `SN4817K2`, but 9 when `spot` = `SN9302D7`",
		// both from the start

		alone + "23:b:9 30:a:4 33:b:9.1 40:a:4.1 43:b:9": "`level` is 4.1 when `spot` = " +
			"`a`, but 9 when `spot` = `b`",
		alone + "20:b:9 30:a:4 30:b:9.1 40:a:4.1 40:b:9": "`level` is 4.1 when `spot` = " +
			"`a`, but 9 when `spot` = `b`", // in one burst
		alone + "23:b:9 24:c:1 30:a:4 40:a:4 43:b:9 44:c:1 50:a:4 60:a:4 63:b:9": "`level` is 4 when `spot` = " +
			"`a`, but 9 when `spot` = `b`", // slower, and a third one
		"0:T01:4 10:T01:4 20:T01:4 23:T02:4 30:T01:4 33:T02:4.1 40:T01:4 43:T02:4.1": "`level` is 4 when `spot` = " +
			"`T01`, but 4.1 when `spot` = `T02`",
		"0:7:4 10:7:4 20:7:4 23:8:4 30:7:4 33:8:4.1 40:7:4 43:8:4.1": "`level` is 4 when `spot` = " +
			"`7`, but 4.1 when `spot` = `8`",
		alone + "23:b:4 30:a:4 33:b:4.1 40:a:4 43:b:4.1":                      "", // kinds of messages
		alone + "23:b:4.3 30:a:4 33:b:4.3 40:a:4 43:b:4.3":                    "", // by chance
		alone + "30:b:9 40:a:4 50:b:9 60:a:4 70:b:9 80:a:4 90:b:9":            "", // a state
		alone + "30:b:9 40:b:9 50:b:9 60:b:9":                                 "", // one that lasts
		alone + "21:b:9 30:a:4 38:b:9 40:a:4 42:b:9":                          "", // events
		"0:a:4 3:b:9 10:a:4 13:b:9 20:a:4 23:b:9 30:a:4 33:b:9 40:a:4 43:b:9": "",
		// so it was when the key was chosen
	} {
		w, _ := meterWatch(t)
		for one := range strings.FieldsSeq(readings) {
			part := strings.Split(one, ":")
			after, _ := time.ParseDuration(part[0] + "s")
			w.See([]recording.Message{{Topic: "meters", Payload: fmt.Appendf(nil, `{"name":"A1","spot":%q,"level":%s}`, part[1], part[2]), At: time.Unix(1_800_000_000, 0).Add(after)}})
		}
		if want != "" {
			want = "`meter` (device `meters A1`): column " + want
		}
		if got := strings.Join(w.Shared(), "; "); got != want {
			t.Errorf("%s: %q, want %q", readings, got, want)
		}
	}
}

func TestASecondDeviceThatANumberNamesIsSeenLater(t *testing.T) {
	for _, c := range []struct {
		column      string
		step, level float64 // of the second one: when it comes, and what it says
		seen        bool
	}{{"axle", 3, 7.5, true}, {"stn", 0, 28, true}, {"axle", 3, 8.5, false}, {"speed", 3, 7.5, false}, {"state", 3, 7.5, false}} {
		w := NewWatch(nil, []decode.Mapping{{Topic: "m", Format: "json", Stream: "m", Time: decode.Time{From: "received"},
			Columns: []decode.Column{{Name: c.column, From: "$[0]", Type: "DOUBLE"}, {Name: "bar", From: "$[1]", Type: "DOUBLE"}}}})
		for n := range int64(8) {
			w.See([]recording.Message{{Topic: "m", Payload: fmt.Appendf(nil, "[1,8.5%d]", n%2), At: time.Unix(1_800_000_000+10*n, 0)}})
			if n > 3 {
				w.See([]recording.Message{{Topic: "m", Payload: fmt.Appendf(nil, "[2,%v]", c.level), At: time.Unix(1_800_000_000+10*n+int64(c.step), 0)}})
			}
		}
		if got := strings.Join(w.Shared(), "; "); strings.Contains(got, "when `"+c.column+"` = `1`, but") != c.seen {
			t.Errorf("%+v: %q", c, got)
		}
	}
}

func TestValuesBeyondTheLimitAreCounted(t *testing.T) {
	w := NewWatch(nil, nil)
	for i := range drift.MaxWatched + 2 {
		if said := w.Beyond(); (said != "") != (i > drift.MaxWatched) {
			t.Fatalf("after %d values: %q", i, said)
		}
		w.Number("cold", "temp", fmt.Sprint(i), 1)
	}
	if said := w.Beyond(); !strings.HasSuffix(said, ". 2 readings were not checked") {
		t.Error(said)
	}
}

// Four messages are as they were. What follows them, a minute apart, is named or not.
func TestMessagesThatMeanSomethingElse(t *testing.T) {
	const was = `{"id":"a","ts":NOW,"temps":[4.#,-18,60]}`
	for later, want := range map[string]string{
		was: "",
		`{"ID":"a","ts":NOW,"temps":[4.#,-18,60]}`: "readings of stream `vat` arrive without their device ID " +
			"(column `id`), for example on topic `vats`",
		`{"id":"a","ts":NOW,"temps":[6551#,-18,60]}`: "column `vat.temps_0` of device `vats a` jumped from 4.3 to " +
			"65510, which looks like a negative 16-bit number read as unsigned. If so, set",
		`{"id":"a","ts":NOW,"temps":[85.0,-18,60]}`: "column `vat.temps_0` of device `vats a` jumped from 4.3 to 85",
		`{"id":"a","ts":NOW,"temps":[-9999,-18,60]}`: "column `vat.temps_0` of device `vats a` jumped from 4.3 to " +
			"-9999",
		`{"id":"a","ts":NOW,"temps":[4.#,-127,60]}`: "", // the tables leave it out
		`{"id":"a","ts":NOW,"temps":[null,-18,6#]}`: "",
	} {
		folder := t.TempDir()
		if err := os.WriteFile(filepath.Join(folder, "a.sql"), []byte("CREATE STREAM vat (time TIMESTAMP, id STRING) OPTIONS (key 'id'); -- temps_1 > -99"), 0o600); err != nil {
			t.Fatal(err)
		}
		columns := []decode.Column{{Name: "id", From: "$.id"}}
		for i := range 3 {
			columns = append(columns, decode.Column{Name: fmt.Sprint("temps_", i), From: fmt.Sprintf("$.temps[%d]", i), Type: "DOUBLE"})
		}
		w := NewWatch(filesIn(t, folder), []decode.Mapping{{Topic: "vats", Format: "json", Stream: "vat", Time: decode.Time{From: "$.ts"}, Columns: columns}})
		w.See(rounds("vats " + was)[:4])
		w.See(rounds("vats " + later))
		if said := strings.Join(w.Changes(), "\n"); !strings.HasPrefix(said, want) || (said == "") != (want == "") {
			t.Errorf("%s: %q", later, said)
		}
	}
}

// Each word is a reading of the room a, or of the one before its colon. At a bar Signalbox starts again, with saved mappings.
func TestTemperaturesInTenths(t *testing.T) {
	for readings, want := range map[string]string{
		"21.5 21.4 21.5 | 172 171 172":           "`a` jumped from 21.5 to 172", // after a cold night
		"215 214 215 | 17.2 17.1 17.2":           "`a` jumped from 215 to 17.2",
		"b:0.1 b:0.9 21.5 21.4 21.5 215 214 215": "`a` jumped from 21.5 to 215",
		// a fridge near 0 jumps by itself
		"21.5 21.4 21.5 | b:198 b:197 b:198":                       "`b` is 198, but about 21.5 on other devices",
		"21.5 21.4 21.5 b:198 b:197 b:198 | b:198 b:197 b:198":     "", // the owner says that it is right
		"21.5 21.4 21.5 215 214 215 | 21.5 21.4 21.5":              "", // set right
		"21.5 21.4 21.5 | 180.5 181 180.2":                         "", // an oven is on
		"b:4.1 b:85 4.1 4.2 4.2 39 40 41":                          "`a` jumped from 4.2 to 39",
		"0.3 0.4 0.3 b:0.1 b:0.9 0.3 3 3 3":                        "",
		"-19.4 -19.3 -19.4 -88 -87 -88":                            "`a` jumped from -19.4 to -88", // it is warm, too
		"22.5 22.5 22.5 100 100 100":                               "",                             // a kettle
		"3.5 3.5 3.5 | 25 25 25":                                   "",                             // the fridge is off
		"21 21 22 | 180 181 180":                                   "",
		"21.5 b:198 21.4 b:197 21.5 b:198 | c:201 c:202 c:201":     "", // one more oven
		"21.5 21.4 21.5 b:198 b:197.5 b:198":                       "",
		"21.5 21.4 21.5 b:-127 b:-127 b:-127 b:21.5 b:21.4 b:21.5": "",
	} {
		var w *Watch
		for start := range strings.SplitSeq(readings, "|") {
			next := NewWatch(nil, nil)
			if w != nil {
				var kept Memory
				if text, err := json.Marshal(w.Memory); err != nil || json.Unmarshal(text, &kept) != nil {
					t.Fatal(err)
				}
				next.Recall(&kept, editOfAll(true))
			}
			w = next
			for one := range strings.FieldsSeq(start) {
				room, number, other := strings.Cut(one, ":")
				if !other {
					room, number = "a", one
				}
				x, _ := decode.Number(number)
				w.Number("room", "temperature", room, x)
			}
		}
		if got := strings.TrimPrefix(strings.Join(w.Scales(), "; "), "column `room.temperature` of "+
			"device "); got != want {
			t.Errorf("%s: %q, want %q", readings, got, want)
		}
	}
}

// A sensor that replaces another gets its name without a notice, unless the old one still sends.
func TestTwoDevicesWithOneName(t *testing.T) {
	folder := t.TempDir()
	if err := os.WriteFile(filepath.Join(folder, "pipeline.sql"), []byte("CREATE STREAM cold (time TIMESTAMP, freezer STRING, temp DOUBLE) OPTIONS (key 'freezer');"), 0o600); err != nil {
		t.Fatal(err)
	}
	for senders, want := range map[string]string{
		"F1 F2 F1 F2 F1":       "devices `F1` and `F2` are both called `fish` in stream `cold`",
		"F3 F4 F3 F4 F3":       "devices `F3` and `F4` are both called `F3` in stream `cold`",
		"F1 F1 F2 F1 F2 F2 F2": "",
		"F1 F3 F1 F3 F1 F3":    "",
		"F1 D1 F1 D1 F1 D1":    "", // its door
	} {
		w := NewWatch(filesIn(t, folder), []decode.Mapping{{Topic: "cold/{freezer}", Format: "text", Stream: "cold", Time: decode.Time{From: "received"},
			Columns: []decode.Column{{Name: "freezer", From: "{freezer}", Names: map[string]string{"F1": "fish", "F2": "fish", "F4": "F3"}}, {Name: "temp", From: "$", Type: "DOUBLE"}}},
			{Topic: "door/{freezer}", Format: "text", Stream: "cold", Columns: []decode.Column{{Name: "freezer", From: "{freezer}", Names: map[string]string{"D1": "fish"}}, {Name: "angle", From: "$", Type: "DOUBLE"}}}})
		for name := range strings.FieldsSeq(senders) {
			w.See([]recording.Message{{Topic: map[byte]string{'F': "cold/", 'D': "door/"}[name[0]] + name, Payload: []byte("-18.5"), At: start}})
		}
		if got := strings.Join(w.Changes(), ""); !strings.HasPrefix(got, want) || want == "" && got != "" {
			t.Errorf("%s: %q, want %q", senders, got, want)
		}
	}
}

func TestRemovedDevicesAreForgotten(t *testing.T) {
	w, next := NewWatch(nil, nil), NewWatch(nil, nil)
	w.Number("room", "temperature", "a", 21.5)
	w.Now += int64(drift.SeriesKept.Seconds()) + 1
	w.Number("room", "temperature", "b", 21.5)
	if next.Recall(&w.Memory, editOfAll(false)); len(next.Series) != 1 {
		t.Error(next.Series)
	}
}

func TestAStepBetweenCelsiusAndFahrenheit(t *testing.T) {
	for readings, want := range map[string]string{
		"4.1 4.2 39.6 39.4 39.7 45":         "from 4.2 to 39.6, which looks like a switch between °C and °F",
		"70.2 70.3 21.3 21.2 21.4":          "from 70.3 to 21.3, which looks like a switch between °C and °F",
		"-18.2 -18.1 -0.5 -0.4 -0.7":        "from -18.1 to -0.5, which looks like a switch between °C and °F",
		"-18.2 -18.1 -0.5 -0.4 -0.7 -9 -18": "", // it was defrosted
		"4.1 4.2 39.6 55 70 71 71":          "", // it is heated
		"4.1 4.2 25 25 25":                  "",
		"-40 -40.2 -40.1 -40 -40.3":         "",
	} {
		w := NewWatch(nil, nil)
		for text := range strings.FieldsSeq(readings) {
			x, _ := decode.Number(text)
			w.Number("cold", "temp", "a", x)
		}
		if said := strings.Join(w.Changes(), "\n"); !strings.Contains(said, want) || (said == "") != (want == "") {
			t.Errorf("%s: %q", readings, said)
		}
	}
}

// The unit is on the page, and another one is noticed.
func TestUnitsOnTopicsOfTheirOwn(t *testing.T) {
	for topic, unit := range map[string]string{
		"homie/vat/lid/heat":         "homie/vat/lid/heat/$unit UNIT",
		"homie/5/vat/lid/heat":       `homie/5/vat/$description {"nodes":{"lid":{"properties":{"heat":{"unit":"UNIT"}}}}}`,
		"/devices/vat/controls/heat": "/devices/vat/controls/heat/meta/units UNIT",
	} {
		in := func(name string) []recording.Message {
			return rounds(strings.Replace(unit, "UNIT", name, 1), topic+" 21.#")
		}
		f, err := Find(in("kW"), Options{Now: start})
		if err != nil || !strings.Contains(f.PageYAML(), `unit: "kW"`) {
			t.Fatalf("%s: %v\n%s", topic, err, f.PageYAML())
		}
		w := NewWatch(nil, []decode.Mapping{f.Drafts[0].Mapping()})
		w.See(in("kW"))
		w.See(in("W"))
		if said := strings.Join(w.Scales(), ""); said != "topic `"+topic+"` now declares the unit W instead of kW" {
			t.Errorf("%s: %q", topic, said)
		}
	}
}

func TestAStateInOtherWords(t *testing.T) {
	for texts, want := range map[string]string{
		`closed open true`: "such as `open`, so rules that expect the old spelling no longer match. " +
			"Translate each new state to its old spelling, on that column in edge.yaml. For example, if `true` means " +
			"`open`, add names: {\"true\": \"open\"}",
		`closed OPEN`:             "now sends `OPEN` instead of states such as `closed`",
		`Closed 1`:                "now sends `1`",
		`closed {"state":"open"}`: "add a JSON mapping",
		`closed jammed open`:      "",
		`open 50 0`:               "",
		`open false closed true`:  "now sends `true`",
		`closed true open`:        "",
		`off 1 2 offline {"a":1}`: "",
	} {
		mappings, folder := []decode.Mapping{{Topic: "door", Format: "text", Stream: "door", Columns: []decode.Column{{Name: "state", From: "$"}}}}, t.TempDir()
		w := NewWatch(filesIn(t, folder), mappings)
		for text := range strings.FieldsSeq(texts) { // with a new start before each
			var old Memory
			if kept, err := json.Marshal(w.Memory); err != nil || json.Unmarshal(kept, &old) != nil {
				t.Fatal(err)
			}
			w = NewWatch(filesIn(t, folder), mappings)
			w.Recall(&old, editOfAll(false))
			w.See([]recording.Message{{Topic: "door", Payload: []byte(text), At: start}})
		}
		if got := strings.Join(w.Changes(), "; "); !strings.Contains(got, want) || (got == "") != (want == "") {
			t.Errorf("%s: %q, want %q", texts, got, want)
		}
	}
}

// A new controller comes with the name that the factory gives to each.
func TestOneNameTwiceInAList(t *testing.T) {
	folder := t.TempDir()
	if err := os.WriteFile(filepath.Join(folder, "pipeline.sql"), []byte("CREATE STREAM tank (time TIMESTAMP, id STRING, temp DOUBLE) OPTIONS (key 'id');"), 0o600); err != nil {
		t.Fatal(err)
	}
	for _, second := range []string{"T1", "T2"} {
		w := NewWatch(filesIn(t, folder), []decode.Mapping{{Topic: "gw", Format: "json", Stream: "tank", Rows: "$.tanks", Columns: []decode.Column{{Name: "id", From: "@.id"}, {Name: "temp", From: "@.t", Type: "DOUBLE"}}}})
		w.See(rounds(`gw {"tanks":[{"id":"T1","t":12.#},{"id":"` + second + `","t":3.#}]}`))
		got := fmt.Sprint(w.Changes())
		if strings.Contains(got, "two devices may be sending under one name") != (second == "T1") {
			t.Error(second, got)
		}
	}
}

func editOfAll(is bool) Edit { return func(_, _ string) bool { return is } }

func TestAnEditEndsWhatItIsAbout(t *testing.T) {
	mappings := []decode.Mapping{{Topic: "shop/+", Format: "text", Stream: "shop", Columns: []decode.Column{{Name: "t", From: "$"}}}}
	for about, want := range map[string]bool{
		"shop.t of shop/a": true, "sign of shop.t": true, drift.AboutWords + "shop.t of shop/a": true, "clock of shop shop/a": true, "$.t of shop/a": true, "unit of $.t of shop/a": true,
		"shop.h of shop/a": false, "no value of shop.h": false, "degrees of oven.t of shop": false, "key of oven": false, "$.t of oven/a": false,
	} {
		w := NewWatch(nil, mappings)
		w.Units = map[string]string{"$.t of shop/a": "W", "$.t of oven/a": "W"}
		if got := w.Answered(about, func(stream, column string) bool { return stream == "shop" && column != "h" }); got != want {
			t.Errorf("%s: %v", about, got)
		}
	}
}

func TestADivideThatMendsOneDeviceAndSpoilsAnother(t *testing.T) {
	old, w := NewWatch(nil, nil), NewWatch(nil, nil)
	for _, x := range []float64{31.5, 31.6, 31.5, 315, 316, 315} {
		old.Number("vat", "temp", "a", x)
		old.Number("vat", "temp", "b", 30.5)
	}
	w.Column("vat.temp").Calculation = "tenths"
	w.Recall(&old.Memory, editOfAll(true))
	for range drift.CalmReadings {
		w.Number("vat", "temp", "a", 31.5)
		w.Number("vat", "temp", "b", 3.05)
	}
	if got := fmt.Sprint(w.Scales()); got != "[column `vat.temp` of device `b` jumped from 30.5 to 3.05]" {
		t.Error(got)
	}
}

func TestStoredReadingsAreNoSecondDevice(t *testing.T) {
	for age, notices := range map[int64]int{0: 1, 1800: 0} {
		w := NewWatch(nil, []decode.Mapping{{Topic: "van", Format: "json", Stream: "van", Time: decode.Time{From: "$.ts"}, Columns: []decode.Column{{Name: "temp", From: "$.temp", Type: "DOUBLE"}}}})
		for i := range int64(3 * drift.TurnsKept) {
			at := start.Add(time.Duration(i) * time.Second)
			w.See([]recording.Message{{Topic: "van", At: at, Payload: fmt.Appendf(nil, `{"ts":%d,"temp":%d.5}`, at.Unix()-i%2*age, 2+i%2*7)}})
		}
		if len(w.Changes()) != notices {
			t.Errorf("%d s old: %q", age, w.Changes())
		}
	}
}

// Two devices that take turns from the start are not found again.
func TestASharedRowOutlastsAnEditOfAColumn(t *testing.T) {
	for rows, want := range map[bool]int{false: 1, true: 0} {
		var old Memory
		old.Found.Shared = map[string]string{"charger": "two connectors"}
		w := NewWatch(nil, nil)
		if w.Recall(&old, func(_, column string) bool { return rows || column != ItsRows }); len(w.Shared()) != want {
			t.Error(rows, w.Shared())
		}
	}
}

func TestWhatNoSwitchChangesIsWatchedAsATemperatureIs(t *testing.T) {
	for name, noticed := range map[string]bool{"co2": true, "pressure": true, "power": false, "lux": false} {
		for _, next := range []func(int) int{func(i int) int { return 640 + 5760*(i/12) }, func(i int) int { return 400 + 300*(i%2) }} {
			w := NewWatch(nil, []decode.Mapping{{Topic: "m", Format: "json", Stream: "barn", Columns: []decode.Column{{Name: name, From: "$.v", Type: "DOUBLE"}}}})
			schema := &column.Schema{Name: "barn", Fields: []column.Field{{Name: name, Type: column.Of(column.Double)}}}
			for i := range 24 {
				w.Number("barn", name, "m", float64(next(i)))
				w.Nameless(schema, "m", "", int64(i), []float64{float64(next(i))})
			}
			if len(w.Found.Scales)+len(w.Found.Changes) > 0 != noticed {
				t.Errorf("%s from %d: %+v", name, next(0), w.Found)
			}
		}
	}
}

func TestTwoSerialNumbersThatSendFromTheStartAreNoticed(t *testing.T) {
	for _, c := range []struct {
		one, other string
		apart      time.Duration
		noticed    bool
	}{{"0520070101", "0520070214", time.Second, true}, {"QMB4817K2C", "NTC9302D7A", 47 * time.Second, true}, {"26201455", "26201456", 30 * time.Second, false}, {"starting", "finished", time.Second, false}} {
		s, noticed := &drift.Sharing{}, false
		for round := range 6 {
			at := start.Add(time.Duration(round) * time.Minute)
			s.See(drift.Cadence{Name: c.one, At: at})
			noticed = s.See(drift.Cadence{Name: c.other, At: at.Add(c.apart)}) || noticed
		}
		if noticed != c.noticed {
			t.Errorf("%+v", c)
		}
	}
}
