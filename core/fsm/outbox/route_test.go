package outbox

import (
	"bytes"
	"fmt"
	"testing"

	"signalbox/engine"
	"signalbox/engine/column"
	"signalbox/sinks"
)

func TestRouteSurvivesASnapshot(t *testing.T) {
	check := func(err error) {
		t.Helper()
		if err != nil {
			t.Fatal(err)
		}
	}
	fields := []column.Field{{Name: "n", Type: column.Of(column.Int)}}
	table := sinks.Table{Name: "t", Schema: &column.Schema{Fields: fields}}
	rows := engine.Changes{Table: "t", Rows: column.NewBatch(table.Schema, 1), IDs: make([]engine.RowID, 1),
		Revisions: []uint32{1}, Deleted: []bool{true}, Expired: []bool{true}}
	rows.Rows.AppendRow(column.I64(1))
	o, err := New(Options{})
	check(err)
	o.Register([]string{"cassandra"})
	steps := []struct {
		target   string
		backfill uint64
		want     string // Batch.Earlier, and whether a sync withholds the row
	}{{"", 0, "false true"}, {"k.a", 0, "false true"}, {"k.b", 2, "true true"}, {"k.b", 2, "true true"},
		{"k.b", 0, "false false"}, {"k.b", 2, "true true"}, {"k.b", 7, "false false"}}
	for i, s := range steps {
		table.Destinations.CassandraTable = s.target
		o.Define([]sinks.Table{table})
		o.MarkJob(JobMark{Changes: int(min(s.backfill, 1)), BackfillID: s.backfill, Durable: true})
		o.Append(uint64(i+1), 1, []engine.Changes{rows}, nil)
	}
	o.AskForEarlier([]Span{{Table: "t", From: 100, To: 200}})
	var saved bytes.Buffer
	check(o.Freeze().Write(&saved))
	o, err = New(Options{})
	check(err)
	check(o.Load(&saved))
	batches, _, err := o.Read(0, 1<<20, 0)
	check(err)
	route := o.Route("t")
	if !route.ExpiredAfter(6) || route.ExpiredAfter(7) {
		t.Errorf("the last expiry is at entry %d", route.expired)
	}
	for i, s := range steps {
		b := batches[i]
		resent := route.At(b.Index, table).Destinations
		if resent.CassandraTable != s.target || b.Table.Destinations != resent || !b.Expired[0] {
			t.Errorf("entry %d: %+v is resent to %+v", b.Index, b, resent)
		}
		if got := fmt.Sprint(b.Earlier, route.Withholds(b.Index, 0)); got != s.want || route.Withholds(b.Index, 100) {
			t.Errorf("entry %d: %s", b.Index, got)
		}
	}
}
