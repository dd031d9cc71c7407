package lists

import "sort"

// Sort is slices.SortFunc for a list that is short or seldom sorted. It gives the same order, more slowly.
// slices.SortFunc is compiled anew for each element type, which adds about 15 kB to the agent each time.
func Sort[T any](list []T, compare func(a, b T) int) {
	if len(list) > 1 { // sort.Slice allocates
		sort.Slice(list, func(i, j int) bool { return compare(list[i], list[j]) < 0 })
	}
}

// SortStable is Sort that keeps the order of equal elements.
func SortStable[T any](list []T, compare func(a, b T) int) {
	if len(list) > 1 {
		sort.SliceStable(list, func(i, j int) bool { return compare(list[i], list[j]) < 0 })
	}
}
