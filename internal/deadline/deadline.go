// Package deadline implements a min-heap of expiry times. Its order is deterministic, and so the same on every node.
package deadline

import (
	"cmp"
	"iter"
	"slices"
)

// Deadline is the time At at which an item expires. N identifies the item to the caller, and breaks ties.
type Deadline struct {
	At int64
	N  int32
}

// Before orders deadlines.
func (a Deadline) Before(b Deadline) bool { return a.At < b.At || (a.At == b.At && a.N < b.N) }

// Heap is a binary min-heap with the earliest deadline first. A sorted list is a valid Heap.
type Heap []Deadline

// Push adds a deadline.
func (h *Heap) Push(at int64, n int32) {
	*h = append(*h, Deadline{at, n})

	s := *h
	i := len(s) - 1
	for i > 0 {
		up := (i - 1) / 2
		if !s[i].Before(s[up]) {
			return
		}
		s[i], s[up] = s[up], s[i]
		i = up
	}
}

// Due removes and returns the earliest deadline at or before mark.
func (h *Heap) Due(mark int64) (Deadline, bool) {
	s := *h
	if len(s) == 0 || s[0].At > mark {
		return Deadline{}, false
	}

	x := s[0]
	last := len(s) - 1
	s[0] = s[last]
	s = s[:last]
	*h = s

	// Sift the moved element down to restore the heap order.
	for i := 0; ; {
		k := 2*i + 1
		if k >= last {
			return x, true
		}
		if k+1 < last && s[k+1].Before(s[k]) {
			k++
		}
		if !s[k].Before(s[i]) {
			return x, true
		}
		s[i], s[k] = s[k], s[i]
		i = k
	}
}

// Until returns an iterator that removes and yields the deadlines at or before mark, the earliest first.
func (h *Heap) Until(mark int64) iter.Seq[Deadline] {
	return func(yield func(Deadline) bool) {
		for x, ok := h.Due(mark); ok && yield(x); x, ok = h.Due(mark) {
		}
	}
}

// AppendUntil removes the deadlines that Until would yield, and appends them to dst. If they are a large share of the
// heap, it sorts them instead of popping each, which takes linear time for deadlines that were pushed in order.
func (h *Heap) AppendUntil(dst []Deadline, mark int64) []Deadline {
	const sortedShare = 16
	all := *h
	from := len(dst)
	if all.countDue(0, mark)*sortedShare <= len(all) {
		return slices.AppendSeq(dst, h.Until(mark))
	}

	// Rebuild the heap in place from the deadlines that are not due.
	*h = all[:0]
	for _, x := range all {
		if x.At <= mark {
			dst = append(dst, x)
		} else {
			h.Push(x.At, x.N)
		}
	}
	Sort(dst[from:])
	return dst
}

// countDue counts the deadlines at or before mark in the subtree of element i.
func (h Heap) countDue(i int, mark int64) int {
	if i >= len(h) || h[i].At > mark {
		return 0
	}
	return 1 + h.countDue(2*i+1, mark) + h.countDue(2*i+2, mark)
}

// Sort puts the earliest deadline first.
func Sort(list []Deadline) {
	slices.SortFunc(list, func(a, b Deadline) int {
		if a.At != b.At {
			return cmp.Compare(a.At, b.At)
		}
		return cmp.Compare(a.N, b.N)
	})
}
