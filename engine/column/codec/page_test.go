package codec

import (
	"math"
	"math/rand/v2"
	"testing"

	"signalbox/engine/column"
)

func TestPagesOfIntegersComeBack(t *testing.T) {
	rng := rand.New(rand.NewPCG(1, 1))
	var pages Pages
	got := column.New(column.Of(column.BigInt), 0)
	for round := range 400 {
		c, d := column.New(got.Type, 0), column.I64(0)
		unit, calm := []int64{1, 1, 1e3, 1e9}[round%4], 1+rng.IntN(40)
		for range rng.IntN(1500) {
			switch k := rng.IntN(20 * calm); {
			case k == 0:
				d = column.NullDatum
			case k == 1 && round%8 == 0:
				d = column.I64([]int64{math.MinInt64, math.MaxInt64}[rng.IntN(2)])
			case k < 20:
				d = column.I64((rng.Int64N(100) - 50) * unit)
			}
			c.Append(d)
		}
		r := NewReader(pages.Append([]byte{9}, c)[1:], "page")
		if pages.Read(r, got, c.Len()); r.End() != nil {
			t.Fatal(round, r.End())
		}
		for i := range c.Len() {
			if column.Compare(c.Type, c.Datum(i), got.Datum(i)) != 0 {
				t.Fatalf("round %d, row %d: %v, want %v", round, i, got.Datum(i), c.Datum(i))
			}
		}
	}
}
