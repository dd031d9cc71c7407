package lists

import (
	"iter"
	"math/bits"
)

// Keyed is a value with the integer that it is sorted by.
type Keyed[T any] struct {
	Key   int64
	Value T
}

// SortByKey sorts a list stably, in linear time. It temporarily takes as much memory as the list.
func SortByKey[T any](list []Keyed[T]) { radixSort(list, nil) }

// maxInsertionSort is the length up to which an insertion sort is faster than a pass of the radix sort.
const maxInsertionSort = 24

// radixSort distributes a list into 256 equal ranges between its least and its greatest key, and then sorts each range.
// scratch is nil or at least as long as the list.
func radixSort[T any](list, scratch []Keyed[T]) {
	if len(list) <= maxInsertionSort {
		insertionSort(list)
		return
	}

	least, most := list[0].Key, list[0].Key
	sorted := true
	for i := range list {
		key := list[i].Key
		sorted = sorted && key >= most
		least, most = min(least, key), max(most, key)
	}
	if sorted {
		return
	}
	shift := max(0, bits.Len64(uint64(most-least))-8)

	// next holds the size of each range, then the position for its next element, and finally its end.
	var next [256]int
	for i := range list {
		next[uint8(uint64(list[i].Key-least)>>shift)]++
	}
	start := 0
	for r, size := range next {
		next[r] = start
		start += size
	}

	scratch = append(scratch[:0], list...)
	for _, x := range scratch {
		r := uint8(uint64(x.Key-least) >> shift)
		list[next[r]] = x
		next[r]++
	}

	start = 0
	for _, end := range next {
		if end-start > 1 {
			radixSort(list[start:end], scratch)
		}
		start = end
	}
}

func insertionSort[T any](list []Keyed[T]) {
	for i, x := range list {
		for ; i > 0 && list[i-1].Key > x.Key; i-- {
			list[i] = list[i-1]
		}
		list[i] = x
	}
}

// Ties iterates over the ranges [from, to) of a sorted list in which several elements have the same key.
func Ties[T any](list []Keyed[T]) iter.Seq2[int, int] {
	return func(yield func(from, to int) bool) {
		for from, to := 0, 0; from < len(list); from = to {
			for to < len(list) && list[to].Key == list[from].Key {
				to++
			}
			if to-from > 1 && !yield(from, to) {
				return
			}
		}
	}
}
