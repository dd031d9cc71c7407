package batch

import (
	"math"
	"math/rand"
	"slices"
	"testing"

	"signalbox/engine/column"
	"signalbox/engine/plan"
	"signalbox/internal/lists"
)

func TestSortingByWordsEqualsAStableSort(t *testing.T) {
	samples := map[column.Kind][]column.Datum{
		column.BigInt: lists.Map([]int64{math.MinInt64, -1, 0, 1, 2, math.MaxInt64}, column.I64),
		column.Double: lists.Map([]float64{math.NaN(), -math.NaN(), math.Inf(1), math.Inf(-1), 0, math.Copysign(0, -1), -2.5, -1, 1}, column.F64),
		column.String: lists.Map([]string{"", "a", "b"}, column.Str),
	}
	kinds := []column.Kind{column.BigInt, column.Double, column.String}

	for seed := range int64(300) {
		rng := rand.New(rand.NewSource(seed))
		n := rng.Intn(80)
		var keys []plan.SortKey
		var cols []*column.Column
		for range 1 + rng.Intn(2) {
			kind := kinds[rng.Intn(len(kinds))]
			values := append(slices.Clip(samples[kind]), column.NullDatum)
			c := column.New(column.Of(kind), n)
			for range n {
				c.Append(values[rng.Intn(len(values))])
			}
			cols = append(cols, c)
			keys = append(keys, plan.SortKey{Desc: rng.Intn(2) == 0, NullsFirst: rng.Intn(2) == 0})
		}

		got := lists.Map(rng.Perm(n), func(r int) int32 { return int32(r) })
		want := slices.Clone(got)
		newRun(nil, Options{}).sortRows(got, keys, cols)
		slices.SortStableFunc(want, func(a, b int32) int { return Compare(keys, cols, int(a), int(b)) })
		if !slices.Equal(got, want) {
			t.Fatalf("seed %d: got the order %v, want %v", seed, got, want)
		}
	}
}
