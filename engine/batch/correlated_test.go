package batch_test

import (
	"testing"

	"signalbox/engine/batch"
	"signalbox/engine/column"
	"signalbox/engine/plan"
)

// Over a table in parts, the top rows per key are found without holding the table, and equal those of the whole table.
func TestLateralTopInParts(t *testing.T) {
	schema := &column.Schema{Name: "readings", Time: -1, Fields: []column.Field{
		{Name: "device", Type: column.Of(column.BigInt)}, {Name: "v", Type: column.Of(column.BigInt)},
	}}
	all := column.NewBatch(schema, 0)
	for i := range int64(1000) {
		all.AppendRow(column.I64(i%7), column.Datum{I: i * 37 % 1009, Null: i%50 == 0})
	}
	inParts := batch.Options{Strict: true, MaxRows: 100, Parts: func(*plan.Scan) batch.Parts {
		return func(_ batch.Order, use func(*column.Batch) bool) error {
			for i := 0; i < all.Len && use(all.Slice(i, i+50)); i += 50 {
			}
			return nil
		}
	}}
	for _, tail := range []string{"ORDER BY v DESC LIMIT 1", "ORDER BY v LIMIT 4", "AND v < 500 ORDER BY v DESC LIMIT 2 OFFSET 1"} {
		text := "SELECT id, v FROM range(9) d LEFT JOIN LATERAL (SELECT v FROM readings WHERE device = d.id " + tail + ") ON true"
		answer := func(opt batch.Options) string {
			b, err := tables{"readings": all}.run(text, opt)
			if err != nil {
				t.Fatal(text, err)
			}
			return rows(b, false)
		}
		if got, want := answer(inParts), answer(batch.Options{Strict: true}); got != want {
			t.Errorf("%s\ngot  %s\nwant %s", text, got, want)
		}
	}
}
