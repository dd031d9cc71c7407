package history

import (
	"math/rand/v2"
	"testing"

	"signalbox/engine/column"
	"signalbox/internal/lists"
)

func TestNullsAreCopiedAsRowByRow(t *testing.T) {
	rng := rand.New(rand.NewPCG(1, 1))
	var reused part
	for range 300 {
		c := column.New(column.Of([]column.Kind{column.BigInt, column.BigInt, column.Void}[rng.IntN(3)]), 0)
		c.Resize(1 + rng.IntN(300))
		for range rng.IntN(1 << rng.IntN(9)) {
			c.SetNull(rng.IntN(c.Len()))
		}

		from := rng.IntN(c.Len())
		to := from + rng.IntN(c.Len()-from+1)
		cut := reused.of(&column.Batch{Cols: []*column.Column{c}, Len: c.Len()}, from, to).Cols[0]

		at := lists.Map(rng.Perm(c.Len()), func(i int) int32 { return int32(i) })
		scattered := column.New(c.Type, 0)
		scattered.Resize(c.Len())
		scatter(scattered, c, at[:to])

		void := c.Type.Kind == column.Void
		for row := range c.Len() {
			if want := void || (row < to-from && c.IsNull(from+row)); cut.IsNull(row) != want {
				t.Fatalf("%s, part %d to %d: row %d is wrong", c.Type, from, to, row)
			}
			if want := void || (row < to && c.IsNull(row)); scattered.IsNull(int(at[row])) != want {
				t.Fatalf("%s, %d scattered rows: row %d is wrong", c.Type, to, row)
			}
		}
	}
}
