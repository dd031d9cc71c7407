package wire

import (
	"math/rand/v2"
	"slices"
	"testing"

	"signalbox/engine/column"
)

// Half of the frames have a wrong byte under a right CRC.
func TestPooledGivesWhatFrameGives(t *testing.T) {
	var fast, slow Readings
	fast.Decoder.DictValues = 4
	for seed := range uint64(1500) {
		r := rand.New(rand.NewPCG(seed, 2))
		all := randomBatch(r)
		for round := 0; round < 2 && all.Len > 0; round++ {
			fast.NextRound()
			want := map[column.Range]*column.Batch{}
			for range 8 {
				from := r.IntN(all.Len)
				frame := mustEncode(t, all.Slice(from, min(all.Len, from+[]int{1, 1, 1, 3, 70}[r.IntN(5)])))
				if r.IntN(2) == 0 {
					frame = slices.Clone(frame[:len(frame)-4])
					frame[len(frame)-1-r.IntN(min(len(frame), 24))] ^= 1 << r.IntN(8)
					frame = seal(frame)
				}
				rows, err := slow.Frame(frame, &FrameBuffer{}, nil)
				got, pooled := fast.Pooled(frame)
				if pooled != (err == nil && rows.Len > 0 && rows.Len <= smallFrame) {
					t.Fatalf("seed %d: pooled = %v for %x: %v", seed, pooled, frame, err)
				}
				if pooled {
					want[got] = rows
				}
			}
			for got, rows := range want {
				if err := diff(rows, got.Batch.Slice(got.From, got.To)); err != nil {
					t.Fatalf("seed %d: %v", seed, err)
				}
			}
		}
	}
}

func TestBatchIntoLeavesNothingOfTheBatchBefore(t *testing.T) {
	var d Decoder
	var got Batch
	frame := mustEncode(t, busBatch(1, 1, 0))
	for _, b := range []Batch{
		{Lane: Backlog, Frontiers: []Frontier{{Stream: "a"}, {Stream: "b"}}, Gaps: []Gap{{Reason: "x"}}},
		{Frontiers: []Frontier{{Stream: "c", MaxTime: 7}}, Frames: [][]byte{frame}},
		{},
	} {
		body := AppendRecord(nil, &b)
		if _, err := d.BatchInto(body, &got); err != nil || !slices.Equal(AppendRecord(nil, &got), body) {
			t.Errorf("got %+v, want %+v: %v", got, b, err)
		}
	}
}
