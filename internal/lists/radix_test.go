package lists

import (
	"cmp"
	"math/rand/v2"
	"slices"
	"testing"
)

func TestSortByKeyEqualsAStableSort(t *testing.T) {
	rng := rand.New(rand.NewPCG(1, 1))
	for round := range 300 {
		// The keys are of mixed magnitudes, up to the whole range of int64.
		got := make([]Keyed[int], rng.IntN(1<<rng.IntN(13)))
		leastShift := rng.IntN(64)
		for i := range got {
			got[i] = Keyed[int]{int64(rng.Uint64()) >> (leastShift + rng.IntN(64-leastShift)), i}
		}

		want := slices.Clone(got)
		slices.SortStableFunc(want, func(a, b Keyed[int]) int { return cmp.Compare(a.Key, b.Key) })
		SortByKey(got)
		if !slices.Equal(got, want) {
			t.Fatalf("round %d: the orders of %d keys differ", round, len(got))
		}
	}
}
