package conditions

import (
	"fmt"
	"testing"
	"time"

	"signalbox/core/fsm"
	"signalbox/engine"
	"signalbox/internal/condition"
	"signalbox/raftstore"
)

// The worst case: every agent of a large fleet has something to report.
func BenchmarkConditionsOf20000Agents(b *testing.B) {
	m, err := fsm.New(fsm.Options{Engine: engine.DefaultOptions()})
	if err != nil {
		b.Fatal(err)
	}
	for i := range uint64(20_000) {
		item := fsm.AgentConditionsItem(fmt.Sprint("bus", i), `[{"Code": "fields_unread", "Message": "rssi"}]`)
		m.Apply(raftstore.Entry{Index: i + 1, Term: 1, Data: fsm.EncodeEntry(nil, fsm.Header{}, []fsm.Item{item})})
	}
	var reports agentReports
	if got := condition.Counts(reports.read(m, time.Now()).others); got[condition.FieldsUnread] != 20_000 {
		b.Fatal(got)
	}
	for b.Loop() {
		reports.read(m, time.Now())
	}
}
