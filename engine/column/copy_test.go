package column_test

import (
	"fmt"
	"math"
	"math/rand/v2"
	"slices"
	"testing"

	"signalbox/engine/column"
)

func randomColumn(rng *rand.Rand, t column.Type, rows int) *column.Column {
	c, nulls := column.New(t, rows), rng.IntN(4)
	for range rows {
		n := rng.Int64N(40)
		f := []float64{math.NaN(), 0, math.Copysign(0, -1), float64(n), -float64(n)}[rng.IntN(5)]
		c.Append(column.Datum{Null: rng.IntN(3) < nulls, I: n, F: f, S: fmt.Sprint(n),
			Dec: column.Decimal128{Hi: n}, L: []column.Datum{column.I64(n)}})
	}
	return c
}

func eachType(t *testing.T, test func(*testing.T, *rand.Rand, column.Type)) {
	number := column.Of(column.BigInt)
	for _, typ := range []column.Type{number, column.Of(column.Double), column.Of(column.String),
		column.DecimalType(38, 2), column.ArrayOf(number), column.Of(column.Void)} {
		t.Run(typ.String(), func(t *testing.T) { test(t, rand.New(rand.NewPCG(1, 2)), typ) })
	}
}

// Each source has a dictionary of its own, so the hints of Dict.CodeOf are mostly wrong.
func TestCopiesEqualThoseOfBoxedValues(t *testing.T) {
	eachType(t, func(t *testing.T, rng *rand.Rand, typ column.Type) {
		got, want := column.New(typ, 0), column.New(typ, 0)
		for round := range 100 {
			src := randomColumn(rng, typ, 1+rng.IntN(200))
			var rows, at []int32
			for range rng.IntN(10) {
				rows = append(rows, rng.Int32N(int32(src.Len())))
				want.Append(src.Datum(int(rows[len(rows)-1])))
			}
			got.Take(src, rows)
			got.AppendFrom(src, 0)
			want.Append(src.Datum(0))
			for i, r := range rows {
				at = append(at, rng.Int32N(int32(want.Len())))
				want.Set(int(at[i]), src.Datum(int(r)))
			}
			got.SetRows(at, src, rows)
			for i := range max(got.Len(), want.Len()) {
				if column.Compare(typ, got.Datum(i), want.Datum(i)) != 0 {
					t.Fatalf("round %d, row %d: got %v, want %v", round, i, got.Datum(i), want.Datum(i))
				}
			}
		}
	})
}

func TestExtremesAreTheFirstMinimumAndMaximum(t *testing.T) {
	eachType(t, func(t *testing.T, rng *rand.Rand, typ column.Type) {
		for round := range 500 {
			c := randomColumn(rng, typ, rng.IntN(12))
			rows := slices.DeleteFunc(slices.Sorted(slices.Values(rng.Perm(c.Len()))), c.IsNull)
			compare := func(a, b int) int { return column.Compare(typ, c.Datum(a), c.Datum(b)) }
			want := [2]int{-1, -1}
			if len(rows) > 0 {
				want = [2]int{slices.MinFunc(rows, compare), slices.MaxFunc(rows, compare)}
			}
			if least, most := c.Extremes(); [2]int{least, most} != want {
				t.Fatalf("round %d: got %d and %d, want %v", round, least, most, want)
			}
		}
	})
}
