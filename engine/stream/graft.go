package stream

import (
	"slices"

	"signalbox/engine/column"
	"signalbox/engine/expr"
	"signalbox/engine/plan"
	"signalbox/engine/plan/lineage"
	"signalbox/engine/plan/window"
	"signalbox/internal/lists"
)

// Grafting repairs a running pipeline. A second pipeline of the same query replays history, and part of its state then
// replaces the same part of the running one. This file grafts panes; graftpartitions.go grafts the partitions of OVER.

// Graftable reports whether the query has a time window whose panes hold readings by their event time.
func (p *Pipeline) Graftable() bool {
	o := p.graftable()
	return o != nil && o.panes.assigned
}

// graftable returns the aggregate whose panes Graft replaces, or nil. Unlike Graftable, it also accepts an aggregate by
// calendar periods.
func (p *Pipeline) graftable() *paneOp {
	for _, op := range p.ops {
		o, ok := op.(*paneOp)
		if !ok || o.late.mark == nil || o.revisable != nil {
			continue
		}

		if o.node.Computed && p.marksEventTime() {
			return o
		}
		if o.panes.assigned && o.late.mark.convert == nil {
			if _, plain := expr.ColumnOrdinal(o.timeExpr); plain && o.panes.onePane() {
				return o
			}
		}
	}
	return nil
}

// marksEventTime reports whether the query has one aggregate, and no WATERMARK on a computed time.
func (p *Pipeline) marksEventTime() bool {
	return len(plan.Aggregates(p.root)) == 1 && !plan.Any(p.root, func(n plan.Node) bool {
		w, ok := n.(*plan.Watermark)
		return ok && w.Expr != nil
	})
}

// Graft replaces the panes that overlap the event times [from, to) by those of another pipeline of the same query.
// Unless only is nil, it replaces just the groups of those devices. It emits nothing: the caller corrects the rows that
// were already emitted.
func (p *Pipeline) Graft(source *Pipeline, from, to int64, only []*lineage.Device) {
	dst := p.graftable()
	src := source.graftable()
	if dst == nil {
		return
	}

	// The span of a calendar period is its key, so convert the range to keys.
	if dst.node.Computed {
		const farFuture = 1 << 57
		keyAt := dst.node.Ends()
		from = keyAt(max(from, 0)) - 1
		to = keyAt(min(to-1, farFuture)) + 1
	}

	// Collect the spans that either pipeline has in the range, unless they are closed for good.
	closed := max(dst.late.closedEnd(dst.log.lost), dst.log.lost)
	var spans []window.Span
	for _, pn := range slices.Concat(dst.panes.panes, src.panes.panes) {
		overlaps := pn.span != nullSpan && pn.span.End > from && pn.span.Start < to
		if overlaps && dst.panes.lastEnd(pn) > closed {
			spans = append(spans, pn.span)
		}
	}
	lists.Sort(spans, func(a, b window.Span) int { return compareSpan(&pane{span: a}, b) })

	theirs := src.groupsOf(only)
	ours := dst.adoptKeys(src, theirs)
	replaced := dst.groupsOf(only)
	for _, span := range slices.Compact(spans) {
		dst.graftPane(src.panes.pane(span), theirs, ours, replaced)
		src.panes.pack(src.panes.pane(span))
	}
	dst.panes.removeEmpty(slices.Clone(dst.panes.panes))

	for k, call := range dst.calls.admission.guards {
		dst.guard.peaks[k] = dst.guard.highest(k, call)
	}

	// A row that is gone no longer waits to become final.
	for i := range dst.log.windows {
		if w := &dst.log.windows[i]; w.provisional {
			all := dst.panes.groups(dst.panes.panesOf(w.span))
			gone := slices.Clone(w.rows)
			withoutWords(gone, all)
			w.markFinal(all, gone)
		}
	}
	dst.log.findProvisional()
	p.checkStateLimit(dst)
}

// groupsOf returns the groups of the given devices, or all groups if only is nil.
func (o *paneOp) groupsOf(only []*lineage.Device) (groups []int32) {
	for _, d := range only {
		groups = append(groups, o.keys.ofDevice(d, o.node.Input)...)
	}
	for g := range int32(o.keys.table.Len()) {
		if only == nil && o.keys.table.Alive(g) {
			groups = append(groups, g)
		}
	}
	return groups
}

// adoptKeys returns the numbers that some groups of src have in o. It adds the keys that o lacks.
func (o *paneOp) adoptKeys(src *paneOp, groups []int32) []int32 {
	if len(groups) == 0 {
		return nil
	}
	if len(o.keys.exprs) == 0 {
		return o.keys.table.GroupRows(len(groups), nil)
	}
	keys := lists.Map(o.keys.exprs, func(e expr.Expr) *column.Column { return column.New(e.Type(), len(groups)) })
	src.keys.table.AppendKeys(groups, keys)
	return o.keys.table.Groups(keys, nil, nil)
}

// graftPane copies each group theirs[i] of the pane from to the group ours[i] of the pane with the same span in o. It
// removes the groups in replaced that get no copy.
func (o *paneOp) graftPane(from *pane, theirs, ours, replaced []int32) {
	s := &o.panes
	pn := s.pane(from.span)
	s.reserve(pn)

	// gone starts as the replaced groups that the pane has. Each group that gets a copy is taken out again.
	gone := make([]uint64, len(pn.has))
	for _, g := range replaced {
		gone[g>>6] |= pn.has[g>>6] & (1 << (g & 63))
	}
	for i, g := range ours {
		if !hasBit(from.has, theirs[i]) {
			continue
		}
		gone[g>>6] &^= 1 << (g & 63)
		s.addGroups(pn, ours[i:i+1], false)
		clearAccs(pn.accs, g)
		if err := copyAccs(pn.accs, int(g), from.accs, int(theirs[i]), 1); err != nil {
			panic("stream: graft: " + err.Error()) // the group is empty, so nothing can overflow
		}
		if s.countsRevisions {
			// Count the revision that the caller writes.
			pn.revs[g]++
		}
	}

	var held []int32
	eachBit(gone, func(g int32) { held = append(held, g) })
	o.purgePane(pn, held, gone)

	// The call measures the bounds again; its result is not needed.
	o.calls.bounds(pn.accs)
	emitted := o.late.allowed > 0 && s.lastEnd(pn) <= o.log.emitted
	if emitted && pn.n > 0 && !anyBit(pn.touched) {
		s.pack(pn) // a day of closed panes would not fit in memory unpacked
	}
}
