package agents

import (
	"cmp"
	"container/heap"
	"math"
	"slices"
	"strings"

	"signalbox/engine"
	"signalbox/engine/stream"
)

// A rank is one agent's frontier, with its standing (see index.go). The classes awaited, expected and excused are
// defined at wait. Note that listed and inList differ: a listed rank counts as missing whenever it is behind the
// watermark, and a rank with inList set was missing at the last call of missingAt.

// ranking orders the frontiers of one stream. It yields the lowest awaited frontier (minimum) and the agents that are
// behind the watermark (missingAt) without a scan.
//
// An awaited rank is always in the heap awaited, and may also be in list. Any other listed rank is either in the heap
// ahead or, once missingAt has found it behind the watermark, in list. A rank that is not listed is in no heap.
type ranking struct {
	awaited          rankHeap
	ahead            rankHeap
	expected, absent int // counts of frontiers, see minimum

	// These fields cache the last result of missingAt. The ranks in list that still have inList set have not changed
	// since then, so they are still in order.
	list    []*rank
	missing []engine.Behind
	hash    uint64
	stale   bool // a rank in list has changed
}

// rank is the place of a frontier in a ranking.
type rank struct {
	standing
	ordinal, stream int
	agent           string
	position        int  // its index in its heap
	inList          bool // it is a valid element of ranking.list
}

// set changes the standing of a rank, and updates the heaps and counts.
func (g *ranking) set(r *rank, to standing) {
	if r.standing == to {
		return
	}

	g.unlist(r)
	g.count(r.class, -1)
	g.count(to.class, 1)

	// Every listed rank is in a heap at this point, because unlist has put back one that was only in the list.
	if r.listed {
		heap.Remove(g.heapOf(r), r.position)
	}
	r.standing = to
	if r.listed {
		heap.Push(g.heapOf(r), r)
	}
}

// unlist invalidates a rank's element in the list of missing agents, so that missingAt checks the rank again.
func (g *ranking) unlist(r *rank) {
	if !r.inList {
		return
	}
	r.inList = false
	g.stale = true
	if r.wait != awaited {
		heap.Push(&g.ahead, r)
	}
}

func (g *ranking) heapOf(r *rank) *rankHeap {
	if r.wait == awaited {
		return &g.awaited
	}
	return &g.ahead
}

// count adds n to the counts that a frontier of class x belongs to.
func (g *ranking) count(x class, n int) {
	if x.wait != excused {
		g.expected += n
	}
	if x.wait == expected && x.reason != stream.ReasonBacklog {
		g.absent += n
	}
}

// minimum sums up the frontiers of one stream.
type minimum struct {
	awaited, expected int
	awaitedLow        nanos
	holder            int  // the ordinal of the first agent whose frontier is awaitedLow, or nobody
	absent            bool // an expected agent is neither awaited nor delivering a backlog
}

func (g *ranking) minimum() minimum {
	m := minimum{len(g.awaited), g.expected, math.MaxInt64, nobody, g.absent > 0}
	if m.awaited > 0 {
		m.awaitedLow = g.awaited[0].low
		m.holder = g.awaited[0].ordinal
	}
	return m
}

// missingAt returns the agents behind a watermark, the furthest behind first, and their hash. The list is valid until
// the next call. Only the agents that are new in the list need to be sorted.
func (g *ranking) missingAt(watermark int64, visits *int) ([]engine.Behind, uint64) {
	// Drop the ranks at the end that are no longer behind. That can happen because a watermark goes back with the
	// clock.
	for _, r := range slices.Backward(g.list) {
		if r.inList && r.isBehind(watermark) {
			break
		}
		g.unlist(r)
	}

	// Collect the ranks that have newly fallen behind.
	joined := g.awaited.appendJoined(nil, 0, watermark)
	for len(g.ahead) > 0 && g.ahead[0].isBehind(watermark) {
		joined = append(joined, heap.Pop(&g.ahead).(*rank))
	}

	if len(joined) == 0 && !g.stale {
		return g.missing, g.hash
	}

	*visits += len(g.list) + len(joined)
	g.stale = false
	g.list = slices.DeleteFunc(g.list, func(r *rank) bool { return !r.inList })
	g.merge(joined)

	g.missing = g.missing[:0]
	for _, r := range g.list {
		r.inList = true
		g.missing = append(g.missing, r.behind(r.agent))
	}
	g.hash = hashMissing(g.missing)
	return g.missing, g.hash
}

// merge inserts ranks into the sorted list. It works from the end, so each element moves only once.
func (g *ranking) merge(joined []*rank) {
	compare := func(a, b *rank) int { return compareBehind(a.behind(a.agent), b.behind(b.agent)) }
	slices.SortFunc(joined, compare)
	end := len(g.list)
	g.list = append(g.list, joined...)
	// g.list[:end] holds the old elements that have not moved yet. Those that sort after r move up by i+1 places, to
	// make room for r and the i new ranks before it.
	for i, r := range slices.Backward(joined) {
		at, _ := slices.BinarySearchFunc(g.list[:end], r, compare)
		copy(g.list[at+i+1:], g.list[at:end])
		g.list[at+i] = r
		end = at
	}
}

func compareBehind(a, b engine.Behind) int {
	if a.Low != b.Low {
		return cmp.Compare(a.Low, b.Low)
	}
	return strings.Compare(a.Agent, b.Agent)
}

// rankHeap implements heap.Interface, by frontier and then by ordinal.
type rankHeap []*rank

func (h rankHeap) Len() int { return len(h) }

func (h rankHeap) Less(i, j int) bool {
	return h[i].low < h[j].low || (h[i].low == h[j].low && h[i].ordinal < h[j].ordinal)
}

func (h rankHeap) Swap(i, j int) {
	h[i], h[j] = h[j], h[i]
	h[i].position = i
	h[j].position = j
}

func (h *rankHeap) Push(x any) {
	r := x.(*rank)
	r.position = len(*h)
	*h = append(*h, r)
}

func (h *rankHeap) Pop() any {
	last := (*h)[len(*h)-1]
	*h = (*h)[:len(*h)-1]
	return last
}

// appendJoined appends the ranks in the subtree at i that are behind the watermark, but not yet in the list.
func (h rankHeap) appendJoined(joined []*rank, i int, watermark int64) []*rank {
	if i >= len(h) || !h[i].isBehind(watermark) {
		return joined
	}
	if !h[i].inList {
		joined = append(joined, h[i])
	}
	return h.appendJoined(h.appendJoined(joined, 2*i+1, watermark), 2*i+2, watermark)
}
