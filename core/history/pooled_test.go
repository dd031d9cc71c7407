package history

import (
	"bytes"
	"math/rand/v2"
	"testing"

	"signalbox/engine/column"
)

func TestPooledBatchesAreStoredAsTheSameBytes(t *testing.T) {
	var plain, pooled Tail
	l, r := newLog(1), rand.New(rand.NewPCG(1, 2))
	for range 300 {
		in, frames := l.next(t, func() int { return 1 + r.IntN(4) })
		plain.Add(in, frames)
		pools := map[*column.Schema]*column.Batch{}
		for i := range in.Batches {
			b := &in.Batches[i]
			if pools[b.Rows.Schema] == nil {
				pools[b.Rows.Schema] = column.NewBatch(b.Rows.Schema, 0)
			}
			pool := pools[b.Rows.Schema]
			pool.Extend(b.Rows)
			if r.IntN(4) > 0 {
				b.Pooled = column.Range{Batch: pool, From: pool.Len - b.Rows.Len, To: pool.Len}
				b.Rows = nil
			}
		}
		pooled.Add(in, frames)
	}
	want, _ := plain.View().Encode(nil)
	got, err := pooled.View().Encode(nil)
	if err != nil || !bytes.Equal(got, want) || pooled.DiskBytes() != plain.DiskBytes() {
		t.Errorf("the %d bytes differ from the %d of plain batches: %v", len(got), len(want), err)
	}
}
