package mqtt

import (
	"strings"
	"testing"

	"signalbox/engine"
	"signalbox/engine/column"
	"signalbox/sinks"
)

func TestTheRetainedRowIsTheNewestByEventTime(t *testing.T) {
	schema := &column.Schema{Fields: []column.Field{{Name: "start", Type: column.Of(column.Timestamp)}}}
	table := sinks.Table{Name: "days", Schema: schema, Key: []string{"start"}, Time: "start"}
	days := func(list ...int64) engine.Changes { // a negative one is deleted
		c := engine.Changes{Rows: column.NewBatch(schema, 0)}
		for _, day := range list {
			c.Deleted = append(c.Deleted, day < 0)
			day = max(day, -day)
			c.Rows.AppendRow(column.I64((day - 1) * 86_400_000_000))
			c.IDs = append(c.IDs, engine.RowID{byte(day)})
			c.Revisions = append(c.Revisions, 1)
		}
		return c
	}
	var s *Sink
	var memory engine.Changes
	const nothing, cleared = "nothing", "cleared"
	for _, step := range []struct {
		what            string
		restart         bool
		changes, memory []int64
		want            string
	}{
		{"a live row", true, []int64{5}, []int64{5}, "1970-01-05"},
		{"an import", false, []int64{2}, []int64{5, 2}, nothing},
		{"an import after a restart", true, []int64{3}, []int64{5, 2, 3}, nothing},
		{"a newer and an older row", false, []int64{7, 6}, []int64{5, 2, 3, 7, 6}, "1970-01-07"},
		{"an older row is deleted", false, []int64{-2}, []int64{5, 3, 7, 6}, nothing},
		{"the newest is deleted", false, []int64{-7}, []int64{5, 3, 6}, "1970-01-06"},
		{"the newest is deleted after a restart", true, []int64{-6}, []int64{5, 3}, "1970-01-05"},
		{"all are deleted", false, []int64{-5, -3}, nil, cleared},
	} {
		if step.restart {
			// It never connects.
			s = openTest(t, Options{Brokers: []string{"tcp://127.0.0.1:1"}, Tables: []string{"Days"}})
			s.SetRows(func(string) engine.Changes { return memory })
		}
		memory = days(step.memory...)
		c, got := days(step.changes...), nothing
		b := sinks.Batch{Table: table, Rows: c.Rows, Revisions: c.Revisions, Deleted: c.Deleted}
		for _, id := range c.IDs {
			b.IDs = append(b.IDs, id)
		}
		for _, m := range s.rowMessages([]sinks.Batch{b}) {
			if got = string(m.payload); got == "" {
				got = cleared
			}
		}
		if !strings.Contains(got, step.want) {
			t.Errorf("%s: published %s, want %s", step.what, got, step.want)
		}
	}
}
