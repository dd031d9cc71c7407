package batch

import (
	"signalbox/engine/agg"
	"signalbox/engine/column"
	"signalbox/internal/lists"
)

// groups numbers the keys of many rows at once, in the order in which they are first seen.
type groups struct {
	*agg.GroupTable
	guard *guard
	ids   []int32
}

// assign returns the group number of each of n rows, and the rows that started a new group. ids is valid until the next
// call.
func (g *groups) assign(keys []*column.Column, n int) (ids, first []int32) {
	next := int32(g.Len())
	g.ids = append(g.ids[:0], make([]int32, n)...)
	if len(keys) == 0 {
		return g.ids, nil
	}

	for from := 0; from < n; from += evalRows {
		g.guard.checkInterrupt()
		to := min(n, from+evalRows)
		before := g.Bytes()
		g.Groups(view(&column.Batch{Cols: keys}, from, to).Cols, nil, g.ids[from:to])
		g.guard.hold(2 * int64(g.Bytes()-before)) // The table's slices grow by doubling.
	}

	// New groups are numbered consecutively, in the order of their first rows.
	for i := 0; int(next) < g.Len(); i++ {
		if g.ids[i] == next {
			first = append(first, int32(i))
			next++
		}
	}
	return g.ids, first
}

// partitions lists the rows of each key.
func (x *run) partitions(keys []*column.Column, n int) [][]int32 {
	if n == 0 {
		return nil
	}
	types := lists.Map(keys, func(c *column.Column) column.Type { return c.Type })
	g := groups{GroupTable: agg.NewGroupTable(types), guard: x.guard}
	ids, _ := g.assign(keys, n)

	sizes := make([]int, max(1, g.Len()))
	for _, id := range ids {
		sizes[id]++
	}
	x.guard.hold(groupBytes * int64(len(sizes)))

	// All lists share one allocation.
	out := make([][]int32, len(sizes))
	all := make([]int32, n)
	for id, size := range sizes {
		out[id] = all[:0:size]
		all = all[size:]
	}
	for i, id := range ids {
		out[id] = append(out[id], int32(i))
	}
	return out
}
