package history

import (
	"fmt"
	"math/rand/v2"
	"testing"
)

func TestAppendingBlocksEqualsAppendingTheirEntries(t *testing.T) {
	contents := func(b *builder) []string {
		v := &View{recent: []*blockRef{inMemory(b.block)}}
		return append(entries(t, v, Ask{}), fmt.Sprint(b.streams, b.bytes, len(b.groups)))
	}
	for seed := range uint64(20) {
		l, rng := newLog(seed), rand.New(rand.NewPCG(seed, 1))
		fast, slow, after := newBuilder(0), newBuilder(0), uint64(0)
		for range 4 {
			b := newBlock()
			b.after = after
			for range 30 {
				in, _ := l.next(t, func() int { return 1 + rng.IntN(3) })
				if len(in.Batches) > 0 && rng.IntN(4) == 0 { // a second group with an equal schema
					in.Batches[0].Rows.Schema = new(*in.Batches[0].Rows.Schema)
				}
				b.add(in, make([][]byte, len(in.Batches)))
			}
			after = b.last()
			e, err := b.encoded()
			must(t, err)
			must(t, fast.take(e, e.head.covers(), nil))
			v, err := e.view(&Ask{}, nil)
			must(t, err)
			must(t, slow.appendEntries(v, e.head.covers()))
		}
		same(t, fmt.Sprint("seed ", seed), contents(fast), contents(slow))
	}
}
