package discover

import (
	"strings"
	"testing"

	"signalbox/cmd/signalbox/discover/internal/drift"
	"signalbox/edge/recording"
)

func TestWhatIsWrittenForAFarm(t *testing.T) {
	once := func(topic, payload string, others ...string) []recording.Message {
		return append([]recording.Message{{Topic: topic, Payload: []byte(payload), At: start}}, rounds(others...)...)
	}
	for name, c := range map[string]struct {
		messages   []recording.Message
		has, lacks string
	}{
		"a tank that is away":             {once("farm/tank/T9", "offline", `farm/tank/T1 {"temp":3.#,"level":90}`, `farm/tank/T2 {"temp":4.#,"level":80}`), "{tank}", `topic: "farm/tank/T9"`},
		"two kinds":                       {rounds(`farm/silo/S1 {"weight":840.#}`, `farm/silo/S2 {"weight":830.#}`, `farm/pump/W1 {"bar":3.#,"flow":40}`, `farm/pump/W2 {"bar":2.#,"flow":41}`), "stream: pump", "{site}"},
		"two kinds with the same numbers": {rounds(`farm/silo/1 {"level":40.#,"alarm":true}`, `farm/silo/2 {"level":30.#,"alarm":false}`, `farm/pump/1 {"bar":3.#,"alarm":false}`, `farm/pump/2 {"bar":2.#,"alarm":false}`), "farm/silo/{silo}", "{device}"},
		"one pump, or several":            {rounds(`farm/w1 <well><pump no="1" bar="3.#"/></well>`, `farm/w2 <well><pump no="1" bar="2.#"/><pump no="2" bar="4.#"/></well>`), `rows: "$.well.pump"`, "pump_bar"},
		"two kinds with one measurement":  {rounds(`farm/fridge/K1 {"temp":4.#}`, `farm/fridge/K2 {"temp":3.#}`, `farm/oven/O1 {"temp":220.#}`, `farm/oven/O2 {"temp":210.#}`), "stream: oven", "{site}"},
		"one counts tenths": {rounds(`farm/cold/M1 {"temp":-18#}`, `farm/cold/M2 {"temp":-18.#}`),
			"-180 on device `M1`, but -18 on device `M2`", "divide: 10}"},
		"a short line": {once("farm/soil/P1", "35.1;3.2;7.5", "farm/soil/P1 11.#;35.1;3.2;7.5",
			"farm/soil/P2 12.#;36.1;3.1;7.5"), "\n    values: 4", "CSV lines have different numbers of values"},
		"a point of thousands": {rounds(`farm/silo/S1 {"weight":"12.63# kg","lid":"shut"}`),
			"point could separate decimals or thousands. It is read as a decimal", "as a thousands"},
		"hundreds beside it":   {rounds(`farm/silo/S1 {"weight":"1,00#"}`, `farm/silo/S2 {"weight":"99#"}`), "as a thousands", "as a decimal"},
		"recorded before sent": {rounds(`farm/van/V1 {"speed":3#.5,"recorded":OLD,"timestamp":NOW}`), `time: {from: "$.recorded"`, "name: recorded"},
	} {
		f, err := Find(c.messages, Options{Now: start})
		if err != nil {
			t.Fatal(name, err)
		}
		if text := f.EdgeYAML(); !strings.Contains(text, c.has) || strings.Contains(text, c.lacks) {
			t.Errorf("%s: want %q, and not %q:\n%s", name, c.has, c.lacks, text)
		}
	}
}

func TestAlertsAndPageOfBarns(t *testing.T) {
	will := recording.Message{Topic: "farm/barn/B9/status", Payload: []byte("offline"), At: start, Retained: true}
	heard := rounds("farm/barn/B1/temperature 14.5", "farm/barn/B1/status online", "farm/barn/B2/temperature 13.#", "farm/barn/B2/status online")
	f, err := Find(append([]recording.Message{will}, heard...), Options{Now: start})
	if err != nil {
		t.Fatal(err)
	}
	f.Page = "added"
	text := f.RulesYAML() + f.PageYAML()
	for _, want := range []string{"temperature_time > INTERVAL 5 MINUTES", "WHERE temperature IS NOT NULL)", "columns_of: [barn, barn_now, barn_minutes]"} {
		if !strings.Contains(text, want) {
			t.Errorf("%q is not in:\n%s", want, text)
		}
	}
}

func TestANewDeviceWithAnotherScale(t *testing.T) {
	for bar, want := range map[float64]int{3200: 1, 4: 0} {
		w := NewWatch(nil, nil)
		for range drift.CalmReadings {
			w.Number("pump", "pressure", "old", 3.2)
		}
		for range drift.CalmReadings {
			w.Number("pump", "pressure", "new", bar)
		}
		if len(w.Scales()) != want {
			t.Errorf("%v beside 3.2: %q", bar, w.Scales())
		}
	}
}

func TestTheNumberOfAStateIsNoKey(t *testing.T) {
	if keys := found(t, rounds(`genset/state {"state":"running","state_id":12,"rpm":300#}`), Options{}).Streams[0].Keys(); len(keys) > 0 {
		t.Error(keys)
	}
}
