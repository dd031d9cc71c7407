package lists

import (
	"cmp"
	"math/rand/v2"
	"slices"
	"testing"
)

// The order of equal elements matters too, because it can reach replicated state.
func TestSortsAsSlicesDoes(t *testing.T) {
	type item struct{ key, position int }
	byKey := func(a, b item) int { return cmp.Compare(a.key, b.key) }
	random := rand.New(rand.NewPCG(1, 2))
	for n := range 300 {
		var list []item
		for i := range n {
			list = append(list, item{random.IntN(20), i})
		}

		for name, sorts := range map[string][2]func([]item, func(a, b item) int){
			"Sort":       {Sort[item], slices.SortFunc[[]item]},
			"SortStable": {SortStable[item], slices.SortStableFunc[[]item]},
		} {
			got, want := slices.Clone(list), slices.Clone(list)
			sorts[0](got, byKey)
			sorts[1](want, byKey)
			if !slices.Equal(got, want) {
				t.Fatalf("%s: %v, want %v", name, got, want)
			}
		}
	}
}
