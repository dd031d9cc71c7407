package stream

import (
	"math"
	"slices"

	"signalbox/engine/agg"
	"signalbox/engine/column"
	"signalbox/engine/expr"
	"signalbox/engine/plan"
	"signalbox/engine/plan/window"
	"signalbox/internal/lists"
)

// An edit that replaces an aggregate function keeps the groups, in which the new function starts empty. This file lets
// the engine refill that function in the open groups, and read the rows of the ended windows, whose values it freezes.
//
// A window has ended when the watermark has passed it. Without a watermark, the newest event time takes its place.

// refillable is an aggregate whose open groups can take the state of some functions from another pipeline.
type refillable interface {
	refill(source operator, calls []int, newest int64) error
}

// aggregateOp returns the position in ops of the operator that runs an aggregate, or -1.
func (p *Pipeline) aggregateOp(n *plan.Aggregate) int {
	return slices.IndexFunc(p.ops, func(op operator) bool {
		switch o := op.(type) {
		case *paneOp:
			return o.node == n
		case *sessionOp:
			return o.node == n
		case *keyedOp:
			return o.node == n
		}
		return false
	})
}

// paneOpOf returns the operator of an aggregate over time windows or calendar periods, or nil.
func (p *Pipeline) paneOpOf(n *plan.Aggregate) *paneOp {
	for _, op := range p.ops {
		if o, ok := op.(*paneOp); ok && o.node == n {
			return o
		}
	}
	return nil
}

// Refill copies the state of the new functions of n, which are those that saved lacks, from source into all groups that
// have not ended. source must run the same query, and have seen the same entries. The next entry emits the rows of
// these groups again if they were emitted before.
func (p *Pipeline) Refill(source *Pipeline, n *plan.Aggregate, saved []Saved, newest int64) error {
	var added []int
	for i := range n.Calls {
		if !slices.ContainsFunc(saved, func(s Saved) bool { return s.Place == i }) {
			added = append(added, i)
		}
	}

	i := p.aggregateOp(n)
	err := p.ops[i].(refillable).refill(source.ops[i], added, newest)
	p.checkStateLimit(p.ops[i])
	return err
}

// idsIn returns the numbers that some groups have in another operator, with -1 for those that it lacks.
func (g *grouping) idsIn(other *grouping, groups []int32) []int32 {
	if len(g.keys.exprs) == 0 { // the only group is 0
		return slices.Repeat([]int32{int32(other.keys.table.Len() - 1)}, len(groups))
	}
	keys := lists.Map(g.keys.exprs, func(e expr.Expr) *column.Column { return column.New(e.Type(), len(groups)) })
	g.keys.table.AppendKeys(groups, keys)
	return other.keys.table.Find(keys, nil, nil)
}

// liveGroups lists the groups that have a key.
func (g *grouping) liveGroups() (groups []int32) {
	for id := range int32(g.keys.table.Len()) {
		if g.keys.table.Alive(id) {
			groups = append(groups, id)
		}
	}
	return groups
}

// copyCalls copies the state of some functions into a group in which they are empty.
func copyCalls(calls []int, to []agg.Accumulator, at int32, from []agg.Accumulator, group int32) error {
	for _, i := range calls {
		if err := agg.CopyGroups(to[i], int(at), from[i], int(group), 1); err != nil {
			return err
		}
	}
	return nil
}

// takeRefilled returns and clears g.refilled. Refilled groups are emitted without waiting for a reading.
func (g *grouping) takeRefilled() bool {
	refilled := g.refilled
	g.refilled = false
	return refilled
}

func (o *paneOp) refill(source operator, calls []int, newest int64) error {
	src := source.(*paneOp)
	ended := o.lastEnded(newest)

	for _, pn := range o.panes.panes {
		if o.panes.lastEnd(pn) <= ended {
			continue
		}

		from := src.panes.pane(pn.span)
		o.panes.unpack(pn)
		o.panes.reserve(pn)

		var groups []int32
		eachBit(pn.has, func(g int32) { groups = append(groups, g) })
		for i, theirs := range o.idsIn(&src.grouping, groups) {
			if theirs < 0 || !hasBit(from.has, theirs) {
				continue
			}
			if err := copyCalls(calls, pn.accs, groups[i], from.accs, theirs); err != nil {
				return err
			}
		}

		// The call measures the bounds again; its result is not needed.
		o.calls.bounds(pn.accs)
		if o.updateMode() {
			o.noteChanges(pn, groups)
		}
	}
	o.refilled = true
	return nil
}

func (o *keyedOp) refill(source operator, calls []int, _ int64) error {
	src := source.(*keyedOp)

	groups := o.liveGroups()
	for i, theirs := range o.idsIn(&src.grouping, groups) {
		if theirs < 0 {
			continue
		}
		if err := copyCalls(calls, o.accs, groups[i], src.accs, theirs); err != nil {
			return err
		}
		o.touched = withBit(o.touched, groups[i])
		o.changed = true
	}

	// The call measures the bounds again; its result is not needed.
	o.calls.bounds(o.accs)
	o.refilled = true
	return nil
}

// refill treats every session that is still held as open, because a held session that was emitted is incomplete.
func (o *sessionOp) refill(source operator, calls []int, _ int64) error {
	src := source.(*sessionOp)

	groups := o.liveGroups()
	for i, theirs := range o.idsIn(&src.grouping, groups) {
		if theirs < 0 {
			continue
		}
		for j := range o.sessions[groups[i]] {
			if err := o.refillSession(&o.sessions[groups[i]][j], calls, src, theirs); err != nil {
				return err
			}
		}
	}

	// The call measures the bounds again; its result is not needed.
	o.calls.bounds(o.accs)
	o.refilled = true
	return nil
}

// refillSession merges into s the sessions of a group of src that overlap it. Unless the history differs, there is
// exactly one.
func (o *sessionOp) refillSession(s *session, calls []int, src *sessionOp, group int32) error {
	for _, theirs := range src.sessions[group] {
		if theirs.End <= s.Start || theirs.Start >= s.End {
			continue
		}
		for _, i := range calls {
			if err := o.accs[i].Merge(s.slot, src.accs[i], theirs.slot); err != nil {
				return err
			}
		}
	}

	s.current = false
	o.nextIncomplete = min(o.nextIncomplete, s.End)
	return nil
}

// lastEnded returns the time at or before which windows have ended.
func (o *paneOp) lastEnded(newest int64) int64 {
	if o.late.mark == nil {
		return newest
	}
	return o.late.mark.evict
}

// EndedWindows are the windows of an aggregate that have ended, and that late readings can still revise.
type EndedWindows struct {
	// Rows are the rows as the query gives them, but including those that HAVING leaves out.
	Rows *column.Batch
	IDs  []RowID
	// Until is the time at or before which all these windows end.
	Until int64
	// Omitted is the end of the last window that the limit has left out of Rows, or math.MinInt64 if there is none.
	Omitted int64
}

// Ended returns the ended windows of n, newest first. If the watermark closes windows, it omits those beyond maxGroups
// groups. The pipeline must not be used afterwards, so call it on a copy that has loaded the state of the running one.
func (p *Pipeline) Ended(n *plan.Aggregate, newest int64, maxGroups int) EndedWindows {
	ended := EndedWindows{Rows: p.sink.rows, Until: noMark, Omitted: noMark}
	o := p.paneOpOf(n)
	if o == nil {
		return ended
	}
	ended.Until = o.lastEnded(newest)

	p.opt.MaxCost = math.MaxInt64
	for _, op := range p.ops[p.aggregateOp(n):] {
		// Disable HAVING, because a late reading may still make a group pass.
		if filter, ok := op.(*filterOp); ok {
			filter.cond = expr.NewLiteral(column.Of(column.Boolean), column.I64(1))
		}
	}

	var revisable []window.Span
	closed := o.late.closedEnd(o.log.lost)
	o.panes.windows(o.panes.panes, func(w window.Span, _ []*pane) {
		if w.End > closed && w.End <= ended.Until {
			revisable = append(revisable, w)
		}
	})

	groups := 0
	for _, w := range slices.Backward(revisable) {
		panes := o.panes.panesOf(w)
		groups += countBits(o.panes.groups(panes))
		if groups > maxGroups && closed != noMark {
			ended.Omitted = w.End
			break
		}

		o.panes.unpackAll(panes)
		o.emitWindow(w, panes, nil)
		o.panes.pack(panes[len(panes)-1]) // a day of closed panes would not fit in memory unpacked
	}

	o.out.flush()
	ended.IDs = p.sink.ids
	return ended
}

// CloseWindows makes rows late for the windows of n that end at or before a time. It has no effect unless the watermark
// closes windows.
func (p *Pipeline) CloseWindows(n *plan.Aggregate, end int64) {
	if o := p.paneOpOf(n); o != nil {
		o.log.markLost(end)
	}
}

// HoldsWindowsUntil reports whether a window that ends at or before a time may still be emitted.
func (p *Pipeline) HoldsWindowsUntil(end int64) bool {
	return slices.ContainsFunc(p.ops, func(op operator) bool {
		o, ok := op.(*paneOp)
		return ok && len(o.panes.panes) > 0 && o.panes.panes[0].span.End <= end
	})
}
