package sqlite

import (
	"math"
	"math/rand/v2"
	"slices"
	"strings"
	"testing"

	"signalbox/engine/batch"
	"signalbox/engine/column"
)

func TestSorterEqualsAStableSortOfTheValues(t *testing.T) {
	rng := rand.New(rand.NewPCG(1, 2))
	schema := &column.Schema{Fields: []column.Field{
		field("device", column.String), field("speed", column.Double), field("time", column.BigInt)}}
	floats := []float64{math.Inf(-1), -2.5, -1, 0, 1, 1e300, math.Inf(1), math.NaN()}

	var s sorter
	for round := range 300 {
		rows := column.NewBatch(schema, 0)
		unit, spread := 1+rng.Int64N(second), int64(1)<<rng.IntN(63)
		for range rng.IntN(600) {
			rows.AppendRow(column.Datum{S: strings.Repeat("a", rng.IntN(5)), Null: rng.IntN(5) == 0},
				column.Datum{F: floats[rng.IntN(len(floats))], Null: rng.IntN(9) == 0},
				column.I64((rng.Int64N(spread)-5)*unit))
		}
		positions := rng.Perm(3)[:1+rng.IntN(3)]

		got, want := batch.AppendOrdinals(nil, rows.Len), batch.AppendOrdinals(nil, rows.Len)
		s.sort(got, sortKeys(rows, positions)...)
		slices.SortStableFunc(want, func(i, j int32) int { return compareRows(rows, int(i), rows, int(j), positions) })
		if !slices.Equal(got, want) {
			t.Fatalf("round %d, columns %v: got %v, want %v", round, positions, got, want)
		}
	}
}
