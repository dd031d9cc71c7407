package replay

import (
	"math/rand/v2"
	"testing"

	"signalbox/engine"
	"signalbox/engine/column"
)

// Row IDs derive from the origin and the position of a reading.
func TestPickKeepsOriginsAndPositions(t *testing.T) {
	rng := rand.New(rand.NewPCG(1, 1))
	schema := &column.Schema{Name: "bus", Fields: []column.Field{{Name: "time", Type: column.Of(column.Timestamp)}}}
	for range 200 {
		b := &engine.StreamBatch{Rows: column.NewBatch(schema, 0)}
		for range 1 + rng.IntN(5) {
			for range 1 + rng.IntN(4) {
				b.Rows.AppendRow(column.I64(0))
			}
			b.Parts = append(b.Parts, engine.Part{To: b.Rows.Len, Origin: engine.Origin{Seq: rng.Uint64N(2)}, First: rng.IntN(4)})
		}

		picked := []int32{0}
		for range 10 {
			picked = append(picked, (picked[len(picked)-1]+[]int32{1, 1, 2, 7}[rng.IntN(4)])%int32(b.Rows.Len))
		}

		got := pick(b, b.Rows, picked)
		for i, row := range picked {
			origin, position := got.From(i)
			if wantOrigin, want := b.From(int(row)); origin != wantOrigin || position != want {
				t.Fatalf("row %d of %v from %v: %v at %d", i, picked, b.Parts, origin, position)
			}
		}
	}
}
