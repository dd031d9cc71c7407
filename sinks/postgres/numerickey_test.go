package postgres

import (
	"testing"

	"signalbox/engine/column"
	"signalbox/sinks"
)

func forgetNumericKey(t *testing.T, o Options) {
	s := openTest(t, o)
	table := sinks.Table{Name: "taps",
		Schema: &column.Schema{Time: -1, Fields: []column.Field{{Name: "card", Type: column.Of(column.Double)}}}}
	b := sinks.Batch{Index: 1, Time: 1, Table: table, Rows: column.NewBatch(table.Schema, 2),
		IDs: [][16]byte{{1}, {2}}, Revisions: []uint32{1, 1}}
	b.Rows.AppendRow(column.F64(31))
	b.Rows.AppendRow(column.F64(32))
	if err := s.Write(t.Context(), []sinks.Batch{b}, 1); err != nil {
		t.Fatal(err)
	}
	forgotten := sinks.Purge{Table: "taps", UpTo: 2, Key: map[string]string{"card": "31.0"}}
	if err := s.Purge(t.Context(), forgotten); err != nil {
		t.Fatal(err)
	}
	var sum float64
	err := connect(t, o.URL).QueryRow(t.Context(), "SELECT sum(card) FROM "+s.qualified("taps")).Scan(&sum)
	if err != nil || sum != 32 {
		t.Errorf("the remaining cards add up to %v, want 32: %v", sum, err)
	}
}
