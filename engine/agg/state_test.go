package agg

import (
	"bytes"
	"math/rand/v2"
	"testing"

	"signalbox/engine/column/codec"
)

// TestStatesComeBack: whatever an aggregate has seen, what it writes is the
// state, to the bit; equal states give equal bytes; and a state that came back
// continues like the original.
func TestStatesComeBack(t *testing.T) {
	for i := range aggCases {
		c := &aggCases[i]
		t.Run(c.String(), func(t *testing.T) {
			f, types := c.bind(t)
			for seed := range uint64(4) {
				r := rand.New(rand.NewPCG(seed, uint64(i)))
				a := f.New()
				a.Grow(testGroups)
				groups, cols := c.rows(r, types, []int{0, 3, 300, 12_000}[seed])
				addRange(t, a, groups, cols, 0, len(groups))
				state := a.Encode(nil, testGroups)
				b, rest := f.New(), codec.NewReader(append(state[:len(state):len(state)], 1, 2), "state")
				if b.Decode(rest, testGroups); rest.Err() != nil || rest.Left() != 2 {
					t.Fatalf("seed %d: %d bytes left, %v", seed, rest.Left(), rest.Err())
				}
				if !bytes.Equal(state, b.Encode(nil, testGroups)) {
					t.Fatalf("seed %d: an equal state was written differently", seed)
				}
				groups, cols = c.rows(r, types, 100)
				for range 2 {
					if !bytes.Equal(canonical(t, f, a), canonical(t, f, b)) {
						t.Fatalf("seed %d: the state that came back is another", seed)
					}
					addRange(t, a, groups, cols, 0, len(groups))
					addRange(t, b, groups, cols, 0, len(groups))
				}
				for cut := range state {
					if _, err := decoded(f, state[:cut], testGroups); err == nil {
						t.Fatalf("seed %d: cut off at byte %d of %d it was read without an error", seed, cut, len(state))
					}
					if cut > 200 {
						break
					}
				}
			}
		})
	}
}
