package results

import (
	"fmt"
	"maps"
	"math/rand/v2"
	"slices"
	"testing"

	"signalbox/engine/batch"
	"signalbox/engine/column"
)

// randomView returns more rows than fit into one part. Unless appendOnly, some were revised or deleted.
func randomView(rng *rand.Rand, appendOnly bool) *View {
	schema := &column.Schema{Fields: []column.Field{
		{Name: "time", Type: column.Of(column.Timestamp)}, {Name: "device", Type: column.Of(column.String)}}}
	const capacity = 2*partRows + 100
	store := New(schema, capacity)
	for i := range 2 * capacity {
		n := i
		if !appendOnly && rng.IntN(3) == 0 {
			n = rng.IntN(i + 1)
		}
		values := []column.Datum{column.I64(int64(i)), column.Str(fmt.Sprint("d", rng.IntN(9)))}
		if at := rng.IntN(30); at < len(values) {
			values[at] = column.NullDatum
		}
		row := column.NewBatch(schema, 1)
		row.AppendRow(values...)
		store.Apply(row, []RowID{{byte(n), byte(n >> 8)}}, []uint32{1}, []bool{n != i && rng.IntN(2) == 0}, nil)
	}
	return store.View()
}

func TestAViewSelectsAmongItsListedRows(t *testing.T) {
	const from, to = 2 * partRows, 3 * partRows
	devices := &batch.Bounds{Type: column.Of(column.String), Intervals: []batch.Interval{{Lo: column.Str("d2"), Hi: column.Str("d4")}}}
	for seed := range uint64(4) {
		v := randomView(rand.New(rand.NewPCG(seed, 1)), seed < 2)
		all, ids, _ := v.List()
		var want []string
		wantIDs := map[RowID]bool{}
		for i := range all.Len {
			time, device := all.Cols[0].Datum(i), all.Cols[1].Datum(i)
			if "d2" <= device.S && device.S <= "d4" {
				want = append(want, fmt.Sprint(all.Row(i)))
			}
			if time.Null || (from <= time.I && time.I <= to) {
				wantIDs[ids[i]] = true
			}
		}
		if got, _ := v.IDsBetween(0, from, to); !maps.Equal(got, wantIDs) {
			t.Errorf("seed %d: %d ids, want %d", seed, len(got), len(wantIDs))
		}

		o := batch.Order{Backwards: seed%2 == 0, Ranges: []batch.Range{{Column: 1, Bounds: devices}}}
		var parts [][]string
		v.Parts(nil, o, func(part *column.Batch) bool {
			var rows []string
			for i := range part.Len {
				rows = append(rows, fmt.Sprint(part.Row(i)))
			}
			parts = append(parts, rows)
			return true
		})
		if o.Backwards {
			slices.Reverse(parts)
		}
		if got := slices.Concat(parts...); len(parts) < 3 || !slices.Equal(got, want) {
			t.Errorf("seed %d: %d rows in %d parts differ from the %d listed ones", seed, len(got), len(parts), len(want))
		}
	}
}
