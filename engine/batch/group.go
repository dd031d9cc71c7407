package batch

import (
	"slices"

	"signalbox/engine/agg"
	"signalbox/engine/column"
	"signalbox/internal/lists"
)

// groups numbers the keys of many rows at once, in the order in which they are first seen.
type groups struct {
	*agg.GroupTable
	guard *guard
	ids   []int32

	// newShare is the share of the rows of the last lookup that started a group.
	newShare float64
}

// groups returns an empty numbering for keys that have the types of these columns.
func (x *run) groups(keys []*column.Column) groups {
	types := lists.Map(keys, func(c *column.Column) column.Type { return c.Type })
	return groups{GroupTable: agg.NewGroupTable(types), guard: x.guard}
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
		before, known := g.Bytes(), g.Len()
		g.Reserve(int(g.newShare * float64(to-from)))
		g.Groups(view(&column.Batch{Cols: keys}, from, to).Cols, nil, g.ids[from:to])
		g.newShare = float64(g.Len()-known) / float64(to-from)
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

// rowLists holds the rows of each group, in ascending order.
type rowLists struct {
	rows   []int32
	starts []int32 // group g has rows[starts[g]:starts[g+1]]
}

func (l *rowLists) len() int { return len(l.starts) - 1 }

func (l *rowLists) of(group int) []int32 {
	return slices.Clip(l.rows[l.starts[group]:l.starts[group+1]])
}

// list numbers the keys of n rows, and lists the rows of each. g must be empty.
func (g *groups) list(keys []*column.Column, n int) rowLists {
	ids, _ := g.assign(keys, n)
	count := max(g.Len(), min(n, 1)) // Without keys, the table does not count the one group.
	g.guard.hold(4 * int64(count+2*n))

	// Find the end of each list, and fill the lists backwards, which leaves their starts.
	l := rowLists{rows: make([]int32, n), starts: make([]int32, count+1)}
	for _, id := range ids {
		l.starts[id]++
	}
	for id := range count {
		l.starts[id+1] += l.starts[id]
	}
	for row, id := range slices.Backward(ids) {
		l.starts[id]--
		l.rows[l.starts[id]] = int32(row)
	}
	return l
}

// partitions lists the rows of each key.
func (x *run) partitions(keys []*column.Column, n int) [][]int32 {
	g := x.groups(keys)
	l := g.list(keys, n)
	x.guard.hold(groupBytes * int64(l.len()))

	out := make([][]int32, l.len())
	for id := range out {
		out[id] = l.of(id)
	}
	return out
}
