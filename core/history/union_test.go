package history

import (
	"math/rand/v2"
	"slices"
	"testing"

	"signalbox/engine/column"
)

func TestNullsInEqualsRowByRow(t *testing.T) {
	rng := rand.New(rand.NewPCG(1, 1))
	for range 300 {
		c := column.New(column.Of([]column.Kind{column.BigInt, column.BigInt, column.Void}[rng.IntN(3)]), 0)
		c.Resize(1 + rng.IntN(300))
		for range rng.IntN(1 << rng.IntN(9)) {
			c.SetNull(rng.IntN(c.Len()))
		}

		from := rng.IntN(c.Len())
		to := from + rng.IntN(c.Len()-from+1)
		var want []int
		for row := from; row < to; row++ {
			if c.IsNull(row) {
				want = append(want, row)
			}
		}
		if got := slices.Collect(nullsIn(c, from, to)); !slices.Equal(got, want) {
			t.Fatalf("%s, rows %d to %d: %v, want %v", c.Type, from, to, got, want)
		}
	}
}
