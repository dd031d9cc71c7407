package sqlite

import (
	"testing"

	"signalbox/engine"
	"signalbox/engine/column"
	"signalbox/sinks"
)

func TestForgetFindsNumericKeysInOldTables(t *testing.T) {
	for _, c := range []struct {
		kind             column.Kind
		key              string
		forgotten, other float64
	}{
		{column.Float, "47.11", float64(float32(47.11)), 47},
		{column.Float, "123456790.0", 123456792, 47},
		{column.Double, "123456790.0", 123456790, 123456792}, // they are the same FLOAT
	} {
		taps := func(extra column.Kind) sinks.Table {
			return sinks.Table{Name: "Taps", Schema: &column.Schema{Time: -1, Fields: []column.Field{
				{Name: "card", Type: column.Of(c.kind)}, {Name: "extra", Type: column.Of(extra)}}}}
		}
		s, before := newStore(t, smallSizes), taps(column.BigInt)
		s.opt.PlainCopy = true
		rows := column.NewBatch(before.Schema, 2)
		rows.AppendRow(column.F64(c.forgotten), column.I64(1))
		rows.AppendRow(column.F64(c.other), column.I64(2))
		s.write(sinks.Batch{Table: before, Rows: rows, IDs: [][16]byte{{1}, {2}}, Revisions: []uint32{1, 1}})
		s.must(s.Prepare(t.Context(), []sinks.Table{taps(column.String)}))
		device := engine.Selector{Name: "Taps", Key: map[string]string{"card": c.key}}
		s.must(s.Erase([]sinks.Tombstone{{Index: s.index, Tables: []engine.Selector{device}}}))

		// The copy is checked as forget has left it, and again after it was filled from the columns.
		for range 2 {
			if got := s.one(`SELECT group_concat(extra) FROM "Taps$old1"`); got != "2" {
				t.Errorf("%s %s: rows %s remain, want only 2", c.kind, c.key, got)
			}
			s.exec(`DROP TABLE "Taps$old1"`)
			s.state = nil
			s.settle()
		}
	}
}
