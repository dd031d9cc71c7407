// Package joinindex finds the candidates of a join by distance, polygon or range, in a packed R-tree of bounding boxes.
//
// A search returns a superset of the matching rows, in table order. The superset is the same on every machine, because
// its size is charged to the query's cost budget. The package never evaluates the join's condition.
package joinindex

import (
	"cmp"
	"slices"
)

// fanout is the maximum number of children of an inner node, and of entries in a leaf.
const fanout = 8

// BytesPerRow estimates the memory per row of an index, including the boxes from which it is built.
const BytesPerRow = 96

// Index is immutable, unless Edit was called. It has one tree for each group of rows with equal join keys.
//
// The nodes of a tree are stored in preorder, and a node's box covers all entries below it.
type Index struct {
	entries []entry
	nodes   []node
	roots   []int32 // the tree of group g is nodes[roots[g]:roots[g+1]]
	edits   *edits  // nil until Edit is called
}

// entry is one indexed row and its box.
type entry struct {
	Box
	row int32
}

type node struct {
	Box
	from, to int32 // a leaf has Index.entries[from:to]; the range is empty for an inner node
	next     int32 // the index of the first node after this node's subtree
}

// New builds an index from the boxes of a table's rows. members returns the rows of each group.
func New(boxes []Box, groups int, members func(group int) []int32) *Index {
	x := &Index{entries: make([]entry, 0, len(boxes)), roots: make([]int32, 1, groups+1)}
	for g := range groups {
		from := len(x.entries)
		for _, row := range members(g) {
			if !boxes[row].isNowhere() {
				x.entries = append(x.entries, entry{boxes[row], row})
			}
		}

		if from < len(x.entries) {
			x.pack(from, len(x.entries), 0)
		}
		x.roots = append(x.roots, int32(len(x.nodes)))
	}

	return x
}

// pack appends the tree for x.entries[from:to] to x.nodes, and returns its box. It sorts the entries along axis and
// cuts them into at most fanout slabs, each of which is packed along the other axis.
func (x *Index) pack(from, to, axis int) Box {
	// Reserve the node's place, because in preorder it comes before its children.
	at := len(x.nodes)
	entries := x.entries[from:to]
	x.nodes = append(x.nodes, node{})
	n := node{Box: entries[0].Box}

	if len(entries) <= fanout {
		n.from = int32(from)
		n.to = int32(to)
		for i := range entries {
			n.extend(entries[i].Box)
		}
	} else {
		// An axis on which all entries begin at the same position cannot separate them.
		if !slices.ContainsFunc(entries, func(e entry) bool { return e.min[axis] != entries[0].min[axis] }) {
			axis = 1 - axis
		}
		slices.SortFunc(entries, func(a, b entry) int { return cmp.Compare(a.min[axis], b.min[axis]) })
		slab := max(fanout, (len(entries)+fanout-1)/fanout)
		for first := from; first < to; first += slab {
			n.extend(x.pack(first, min(first+slab, to), 1-axis))
		}
	}

	n.next = int32(len(x.nodes))
	x.nodes[at] = n
	return n.Box
}

// Search appends to rows the rows of a group whose boxes overlap box, in table order.
func (x *Index) Search(rows []int32, group int32, box Box) []int32 {
	if x.edits != nil {
		return x.searchEdited(rows, group, box)
	}

	before := len(rows)
	rows = x.searchTree(rows, x.roots[group], x.roots[group+1], box)
	slices.Sort(rows[before:])
	return rows
}

// searchTree appends the rows that overlap box in the tree x.nodes[at:end]. It needs no stack, because it walks the
// nodes in preorder and skips a subtree by following next.
func (x *Index) searchTree(rows []int32, at, end int32, box Box) []int32 {
	for at < end {
		n := &x.nodes[at]
		if !n.overlaps(&box) {
			at = n.next
			continue
		}

		for i := n.from; i < n.to; i++ {
			if e := &x.entries[i]; e.overlaps(&box) {
				rows = append(rows, e.row)
			}
		}
		at++
	}
	return rows
}
