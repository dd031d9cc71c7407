package stream

import (
	"slices"

	"signalbox/engine/column"
	"signalbox/engine/column/codec"
	"signalbox/engine/plan"
	"signalbox/engine/plan/window"
)

// revisableRows keeps the input rows of an aggregate for as long as the table that they come from can replace them.
// Accumulators cannot subtract, so when a row is replaced, its group is rebuilt from the rows that it has then. Each
// row thus counts once, with its newest values.
//
// For each chunk, the aggregate calls retract and then add. At the end of the pass it calls rebuild and removeDue.
type revisableRows struct {
	p *Pipeline

	// rows holds the rows, grouped by cell: its gids are indexes in cells.
	rows  *rowStore
	cells []cell
	index map[cell]int32 // the inverse of cells
	free  []int32        // indexes in cells that can be reused

	multiPane bool   // a row may be in several panes, and is then stored once for each
	stale     []cell // the cells that have lost a row in this pass
	known     []bool // for each row of the current chunk, whether it replaces a stored row

	// droppedUpTo is noMark unless rows were counted that are no longer stored, because there were too many or the
	// state was migrated. Otherwise its meaning depends on the operator:
	//   - In a paneOp, the rows of the panes whose last window ends at or before it are not stored.
	//   - In a keyedOp, it is 0 after rows were dropped, or the tick at which a migration ends; see Pipeline.Continue.
	droppedUpTo int64
	// deadlineOf returns the deadline of a stored row: the end of its last window in a paneOp, and its seq in a keyedOp.
	deadlineOf func(slot int32) int64

	// These are scratch space.
	list  []int32
	sel   []int32
	batch *column.Batch
}

// cell is one group in one pane. In an aggregate without event time, span is noSpan.
type cell struct {
	span window.Span
	g    int32
}

// newRevisableRows returns nil for an aggregate whose input rows are never replaced.
func newRevisableRows(p *Pipeline, n *plan.Aggregate, until func(slot int32) int64) *revisableRows {
	if !n.Revised {
		return nil
	}
	in := n.Input.Schema()
	rows := newRowStore(in, func(i int) bool { return callsRead(i, n.Calls) })
	rows.byID = map[RowID]int32{}
	return &revisableRows{p: p, rows: rows, index: map[cell]int32{}, deadlineOf: until, droppedUpTo: noMark, batch: column.NewBatch(in, 0)}
}

// retract removes the stored rows that the rows of a chunk replace or delete, and returns their cells.
func (n *revisableRows) retract(c *chunk) (from []cell) {
	n.known = clearedBools(n.known, c.b.Len)
	for i, rows := 0, c.rows(); i < rows && len(n.rows.byID) > 0; i++ {
		for k := 0; k == 0 || n.multiPane; k++ {
			slot, known := n.rows.byID[n.id(c, c.row(i), k)]
			if !known {
				break
			}
			from = append(from, n.cells[n.rows.gids[slot]])
			n.known[c.row(i)] = true
			n.remove(slot)
		}
	}

	n.stale = append(n.stale, from...)
	return from
}

// dropUnknownRevisions reports and leaves out the revisions of rows that are no longer stored. Those rows keep counting
// with their old values.
func (n *revisableRows) dropUnknownRevisions(c *chunk, sel []int32) []int32 {
	if n.droppedUpTo == noMark || c.revs == nil {
		return sel
	}

	n.reportUnknownDeletions(c)
	return filterSel(sel, c.b.Len, &n.sel, func(r int32) bool {
		if c.revs[r] <= 1 || n.known[r] {
			return true
		}
		n.p.reportRevision(c, int(r))
		return false
	})
}

// tooMany reports whether the stored rows exceed MaxClosedBytes.
func (n *revisableRows) tooMany() bool {
	return n.rows.live*int64(100+12*len(n.rows.rows.Cols))+n.rows.text > n.p.opt.MaxClosedBytes
}

// id returns the ID under which row r is stored for the k-th of its panes. It includes the scan, because both sides of
// a UNION ALL may deliver the same rows.
func (n *revisableRows) id(c *chunk, r, k int) RowID {
	id := c.id(n.p, r)
	// Combine the pane's number and the scan into one number. It is negated to stay apart from the positive numbers
	// from which fanOut derives IDs.
	k = k*len(n.p.scans) + int(c.scan)
	if k > 0 {
		id = childID(id, int64(-k))
	}
	return id
}

// remove deletes a stored row, and frees its cell if that was the last row.
func (n *revisableRows) remove(slot int32) {
	x := n.rows.gids[slot]
	n.rows.remove(slot)
	if n.rows.first(x) == 0 {
		delete(n.index, n.cells[x])
		n.free = append(n.free, x)
	}
}

// add stores rows that were added to the groups gids of the pane with the span w.
func (n *revisableRows) add(c *chunk, w window.Span, gids, sel []int32) {
	for i, g := range gids {
		r := int(rowAt(sel, i))
		k := 0
		id := n.id(c, r, k)
		// A row that is in several panes may be stored already for another one. Find its first unused ID.
		for _, taken := n.rows.byID[id]; taken && n.multiPane; _, taken = n.rows.byID[id] {
			k++
			id = n.id(c, r, k)
		}

		slot := n.rows.add(c.b, r, id, n.cell(cell{w, g}), unmatched, never)
		n.rows.deadlines.Push(n.deadlineOf(slot), slot)
	}
}

// cell returns the index of a cell, and creates it if necessary.
func (n *revisableRows) cell(x cell) int32 {
	if i, ok := n.index[x]; ok {
		return i
	}

	i := int32(len(n.cells))
	if k := len(n.free); k > 0 {
		i = n.free[k-1]
		n.free = n.free[:k-1]
		n.cells[i] = x
	} else {
		n.cells = append(n.cells, x)
	}
	n.index[x] = i
	return i
}

// rebuild calls f once for each cell that has lost a row, with the rows that the cell has now.
func (n *revisableRows) rebuild(f func(x cell, c *chunk, gids []int32)) {
	done := make(map[cell]bool, len(n.stale))
	for _, x := range n.stale {
		if done[x] {
			continue
		}
		done[x] = true

		n.list = n.list[:0]
		if i, ok := n.index[x]; ok {
			for s := n.rows.first(i); s > 0; s = n.rows.next[s-1] {
				n.list = append(n.list, s-1)
			}
		}

		n.batch.Reset()
		takeBatch(n.batch, n.rows.rows, n.list)
		f(x, &chunk{b: n.batch}, slices.Repeat([]int32{x.g}, len(n.list)))
	}
	n.stale = n.stale[:0]
}

// removeDue removes the rows whose deadline is at or before mark. Unless f is nil, it first passes them to f, ordered
// by deadline.
func (n *revisableRows) removeDue(mark int64, f func(rows *column.Batch, gids []int32)) {
	n.list = n.list[:0]
	for x := range n.rows.deadlines.Until(mark) {
		// The deadline of a row that was replaced is obsolete.
		if n.rows.alive[x.N] && n.deadlineOf(x.N) == x.At {
			n.list = append(n.list, x.N)
		}
	}
	if len(n.list) == 0 {
		return
	}

	if f != nil {
		gids := make([]int32, len(n.list))
		for i, slot := range n.list {
			gids[i] = n.cells[n.rows.gids[slot]].g
		}
		n.batch.Reset()
		takeBatch(n.batch, n.rows.rows, n.list)
		f(n.batch, gids)
	}

	for _, slot := range n.list {
		if n.rows.alive[slot] {
			n.remove(slot)
		}
	}
}

// forget drops the rows of a group that is gone.
func (n *revisableRows) forget(x cell) {
	i, ok := n.index[x]
	for ok && n.rows.first(i) > 0 {
		n.remove(n.rows.first(i) - 1)
	}
}

func (n *revisableRows) bytes() int64 {
	if n == nil {
		return 0
	}
	return n.rows.bytes() + 40*int64(len(n.rows.byID)) + 64*int64(len(n.cells))
}

func (n *revisableRows) saveOrLoad(f *fields) {
	if n == nil {
		return
	}

	f.Pass(&n.droppedUpTo)
	codec.List(&f.Fields, &n.cells, func(x *cell) { f.Pass(&x.span.Start, &x.span.End, &x.g) })
	f.Pass(&n.free)
	n.rows.saveOrLoad(f, len(n.cells), neverExpires)
	for slot, alive := range n.rows.alive {
		if g := n.rows.gids[slot]; f.R != nil && alive && f.fits(g >= 0) {
			n.index[n.cells[g]] = g
			n.rows.deadlines.Push(n.deadlineOf(int32(slot)), int32(slot))
		}
	}
}
