package engine_test

import (
	"strings"
	"testing"

	"signalbox/engine"
	"signalbox/engine/ddl"
)

// A stream says which agents may send it, and whose rows: everything else is refused by row, with the reason, also after a snapshot.
func TestWhoMaySendAStream(t *testing.T) {
	const columns = "CREATE STREAM bus (time TIMESTAMP, bus STRING, route STRING, passengers BIGINT, capacity BIGINT, speed DOUBLE)"
	const table = ";\nCREATE STREAMING TABLE q AS SELECT bus FROM STREAM bus"
	e, index := engine.New(engine.DefaultOptions()), uint64(0)
	for _, c := range []struct {
		option, agent string
		taken         int // of the rows of the buses 1, 2 and *
	}{
		{"", "anybody", 3},
		{" OPTIONS (agents 'depot-*, bus-{bus}')", "bus-1", 1},
		{" OPTIONS (agents 'depot-*, bus-{bus}')", "depot-7", 3},
		{" OPTIONS (agents 'depot-*, bus-{bus}')", "bus-3", 0},
		{" OPTIONS (agents 'depot-*, bus-{bus}')", "", 3}, // replayed
		{" OPTIONS (agents '{BUS}/{route}')", "2/r", 1},
		{" OPTIONS (agents 'gate')", "gate2", 0},
		{" OPTIONS (agents '*')", "gate2", 3},
	} {
		if err := e.Execute(columns + c.option + table); err != nil {
			t.Fatal(err)
		}
		e = throughSnapshot(t, e, engine.DefaultOptions())
		index++
		rows := busBatch([]busRow{{t: 100 * second, bus: "1", route: "r"}, {t: 100 * second, bus: "2", route: "r"}, {t: 100 * second, bus: "*", route: "r"}})
		out := apply(t, e, &engine.Input{Index: index, Time: int64(index), Batches: []engine.StreamBatch{{Stream: "bus", Rows: rows, Origin: engine.Origin{Agent: c.agent, Epoch: 1, Seq: index}}}})
		if out.Applied != c.taken || len(out.Rejected) != 3-c.taken || len(out.Rejected) > 0 && out.Rejected[0].Reason != "agent" {
			t.Errorf("%s, agent %s: %d taken, rejected %+v", c.option, c.agent, out.Applied, out.Rejected)
		}
	}
	for option, want := range map[string]string{"a*b": "at the end", "a,,b": "missing", "{nobody}": "not a STRING column", "{passengers}": "not a STRING column", "{bus": "not a STRING column", "": "missing"} {
		if _, err := e.Plan(ddl.Change{SQL: []ddl.File{{Text: columns + " OPTIONS (agents '" + option + "')"}}}); err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("agents '%s': %v", option, err)
		}
	}
}
