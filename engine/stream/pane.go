package stream

import (
	"math"
	"slices"

	"signalbox/engine/column"
	"signalbox/engine/expr"
	"signalbox/engine/plan"
	"signalbox/engine/plan/lineage"
	"signalbox/engine/plan/window"
	"signalbox/internal/feature"
)

// This file adds rows to the windows of an aggregate, and paneemit.go emits them. Both use these terms:
//
//   - A group is the number that stands for one value of the other keys, such as one bus. gids has the group of each
//     selected row.
//   - A pane holds the accumulators of all groups for one span of time; see panes.go. Five-minute windows that slide by
//     a minute have one-minute panes, and each window is the merge of five of them.
//   - A packed pane belongs to windows that were emitted, and is compressed; see packed.go. Late rows for a few of its
//     groups go to its patch, a small overlay that saves unpacking it; see patch.go.
//   - A window is given up if its state is incomplete, for example because it began before the query or was evicted
//     to save memory. That applies to the windows that end at or before o.log.lost. Rows for them are late.
//   - A guarded call is an aggregate function that can overflow, such as sum; see overflow.go.
//
// DESIGN.md defines the terms of the whole package, such as pass and mark.

// paneOp aggregates by an event-time key and any number of other keys. The event key is a time window that the operator
// assigns itself, a window column of its input, or a timestamp such as a calendar day. In this file, all of them are
// called windows. The state is kept in panes, one for each window or for each slide of sliding windows.
//
// In append mode, a window goes through these states:
//
//  1. Open: it takes rows (push) and emits nothing.
//  2. Emitted: the watermark has passed its end (emitPassed). With allowed_lateness, its panes are packed, and
//     late rows lead to revisions (revise). A result that was emitted while some agents were still behind is
//     provisional, and is repeated as final once they have passed the window (emitFinal).
//  3. Forgotten: the watermark has passed its end plus allowed_lateness (forget). Rows for it are late.
//
// For example, with an allowed_lateness of one hour, the window 08:00–08:01 is emitted at the watermark 08:01, and can
// be revised until 09:01. Update mode emits the changed groups after each pass instead. Complete mode emits all groups,
// and forgets none.
type paneOp struct {
	grouping    // by the keys other than the event key
	node        *plan.Aggregate
	timeExpr    expr.Expr // the event time if the operator assigns the windows, and otherwise the event key
	eventKeyPos int       // position of the event key in node.Keys
	otherKeyPos []int     // positions of the other keys

	late  lateRows    // decides which rows are too late
	panes paneStore   // holds the accumulators
	guard paneGuard   // refuses rows that would overflow a sum
	log   emissionLog // records what was emitted
	final finality    // tracks completeness per device
	out   emitter

	// gathered collects late rows on an agent, which cannot revise its results; see Sampling.KeepLate.
	gathered gatherer

	// leftOutUpTo is the time up to which windows are left out, because they began before the query; see
	// leaveOutEarlyWindows.
	leftOutUpTo int64

	// structKey is set if the event key is a window column of the input.
	structKey bool

	// These are scratch space.
	batchPanes []*pane       // the panes that have rows of the current chunk
	one        [1]*pane      // the list that foldOne passes to fold
	spans      []window.Span // with structKey, the window of each row
	mask       []uint64      // the groups to emit
	touched    []uint64      // in selectFinal, the groups that have changed since they were emitted

	// revisable keeps the input rows, so that a group can be rebuilt when one of them is replaced. It is nil unless the
	// input is a table that revises its rows.
	revisable *revisableRows
	// needsWholeWindows is set if an OVER above needs all rows of a window whenever one is revised.
	needsWholeWindows bool

	// revising is set while a window is emitted again in append mode. emittedBefore then has the groups that it had
	// emitted earlier, where nil means all of them.
	revising      bool
	emittedBefore []uint64
}

func newPaneOp(p *Pipeline, n *plan.Aggregate, next operator) *paneOp {
	o := &paneOp{node: n, eventKeyPos: n.EventKey, log: newEmissionLog(p.opt.WindowRows)}
	if o.eventKeyPos < 0 {
		o.eventKeyPos = n.Window
	}

	var rest []expr.Expr
	for i, k := range n.Keys {
		if i != o.eventKeyPos {
			o.otherKeyPos = append(o.otherKeyPos, i)
			rest = append(rest, k)
		}
	}

	// A stored row is needed until the last window of its pane is forgotten.
	o.revisable = newRevisableRows(p, n, func(slot int32) int64 {
		return o.panes.lastEnd(&pane{span: o.revisable.cells[o.revisable.rows.gids[slot]].span})
	})
	o.grouping = newGrouping(p, n, rest)
	o.gathered = gatherer{p: p, node: n, next: next}
	o.timeExpr = n.Keys[o.eventKeyPos]
	o.structKey = o.timeExpr.Type().Kind == column.Struct

	lateness := p.opt.Table.AllowedLateness
	o.panes = paneStore{
		keys:            o.keys,
		calls:           o.calls,
		countsRevisions: p.mode != plan.Append,
		tracksChanges:   p.mode != plan.Append || lateness > 0,
	}
	o.guard = paneGuard{paneStore: &o.panes, peaks: make([]float64, len(o.calls.admission.guards))}
	o.late = lateRows{p: p, layout: &o.panes.paneLayout, allowed: lateness}

	o.out.init(p, n.Out, next)
	if o.structKey {
		o.out.window = o.eventKeyPos
	}
	return o
}

// assign makes the operator assign the windows of t itself, so that rows are not copied for each of their windows.
func (o *paneOp) assign(t *plan.TimeAssign) {
	spec := window.Spec{Size: t.Size, Slide: t.Slide, Start: t.Start}
	shared := spec.Panes() && spec.Size > spec.Slide

	o.timeExpr = t.Time
	o.structKey = false
	o.panes.paneLayout = paneLayout{Spec: spec, assigned: true, shared: shared}
	o.log.shared = shared && o.late.allowed > 0
	if o.revisable != nil {
		o.revisable.multiPane = !o.panes.onePane()
	}
}

// leaveOutEarlyWindows gives up the windows that began before the query (Options.Since), because it has seen only some
// of their rows. from is the query's only scan, or nil.
func (o *paneOp) leaveOutEarlyWindows(from *scanOp) {
	since := o.late.p.opt.Since
	if since == 0 {
		return
	}

	if from != nil && from.toEventTime != nil {
		since = from.toEventTime(since)
	}
	if o.panes.assigned {
		// A window that begins at or before since ends at most one window size later.
		o.log.lost = since + o.panes.Size
	} else if o.node.Computed {
		// The event key is a calendar period. Give up the one that contains since, and all earlier ones.
		o.log.lost = o.node.Ends()(since)
	}
	o.leftOutUpTo = o.log.lost
}

// dropLate reports the late rows, and returns those that some window still takes.
func (o *paneOp) dropLate(c *chunk, t *column.Column, sel []int32) []int32 {
	res := &o.p.res
	closed := o.late.closedEnd(o.log.lost)
	lateBefore := len(res.Late)
	partlyBefore := len(res.Partly)
	revisedBefore := len(res.Revised)
	sel = o.late.drop(c, t, sel, closed)

	// If the only closed windows are those that began before the query, say so in the reports that were just added.
	if o.p.opt.Since == 0 || closed > o.leftOutUpTo || !o.p.features().Has(feature.LeftOutWindows) {
		return sel
	}
	for _, rows := range [][]Refused{res.Late[lateBefore:], res.Partly[partlyBefore:], res.Revised[revisedBefore:]} {
		for i := range rows {
			rows[i].LeftOut = true
		}
	}
	return sel
}

func (o *paneOp) updateMode() bool   { return o.p.mode == plan.Update }
func (o *paneOp) completeMode() bool { return o.p.mode == plan.Complete }

// push adds the rows of a chunk to the panes of their windows. It emits no window; endPass does that.
func (o *paneOp) push(c *chunk) {
	o.ctx.Reset()
	t := o.timeExpr.Eval(&o.ctx, c.b, c.sel)
	sel, done := o.eval(c, o.push)
	if done {
		return
	}

	if o.structKey {
		t = o.windowEnds(t, sel, c.b.Len)
	}

	// Remove the earlier versions of revised rows. Their groups are rebuilt at the end of the pass.
	if o.revisable != nil {
		for _, x := range o.revisable.retract(c) {
			o.resetGroup(x)
		}
		if o.lacksRows() {
			sel = o.revisable.dropUnknownRevisions(c, sel)
		}
	}

	if o.p.sampling.KeepLate {
		o.gatherLate(c, t, sel, o.late.closedEnd(o.log.lost))
	}
	sel = o.dropLate(c, t, sel)
	if selLen(sel, c.b.Len) == 0 {
		return
	}

	gids, sel := o.keys.groups(c, sel, o.full)
	if len(gids) == 0 {
		return
	}

	if pn := o.onlyPane(c, t, sel); pn != nil {
		o.foldOne(c, pn, gids, sel)
	} else {
		o.split(t, gids, sel)
		o.fold(c, o.batchPanes)
		o.batchPanes = o.batchPanes[:0]
	}
	o.p.refuseFailed(&o.ctx, c)
}

// windowEnds converts a column of window structs to a column of their ends. It stores the span of each row in o.spans.
func (o *paneOp) windowEnds(t *column.Column, sel []int32, n int) *column.Column {
	ends := o.ctx.Column(column.Of(column.Timestamp), n)
	o.spans = grown(o.spans, n)
	for i, k := 0, selLen(sel, n); i < k; i++ {
		r := int(rowAt(sel, i))
		if t.IsNull(r) || t.Any[r].L[0].Null || t.Any[r].L[1].Null {
			ends.SetNull(r)
			continue
		}
		w := t.Any[r].L
		o.spans[r] = window.Span{Start: w[0].I, End: w[1].I}
		ends.I64[r] = w[1].I
	}
	return ends
}

// onlyPane returns the pane that all rows belong to, or nil if there may be several. Most batches lie in a single pane.
func (o *paneOp) onlyPane(c *chunk, t *column.Column, sel []int32) *pane {
	l := &o.panes.paneLayout
	if !l.assigned || !l.onePane() || t.HasNulls() {
		return nil
	}

	lo, hi, ok := c.timeRange(t)
	if !ok || sel != nil {
		lo, hi = timeSpan(t.I64, sel, t.Len())
	}
	start := l.Last(lo)
	// The comparison is unsigned, because the distance between two extreme times can overflow int64.
	if uint64(hi-start) >= uint64(l.Slide) {
		return nil
	}
	return o.panes.find(window.Span{Start: start, End: start + l.width()})
}

// split appends each row to the lists (sel and gids) of its panes, and collects those panes in o.batchPanes.
func (o *paneOp) split(t *column.Column, gids, sel []int32) {
	l := &o.panes.paneLayout
	closed := o.late.closedEnd(o.log.lost)
	onePanePerRow := l.assigned && l.onePane()
	var cur *pane    // the pane of the previous row, which the next one usually shares
	var lo, hi int64 // the event times [lo, hi) belong to cur
	var buf [8]window.Span

	for i, g := range gids {
		r := rowAt(sel, i)
		switch {
		case onePanePerRow:
			if v := t.I64[r]; cur == nil || v < lo || v >= hi {
				lo = l.Last(v)
				hi = lo + l.Slide
				cur = o.listPane(window.Span{Start: lo, End: lo + l.width()})
			}
			cur.sel, cur.gids = append(cur.sel, r), append(cur.gids, g)
		case !l.assigned:
			pn := o.listPane(o.spanOf(t, int(r)))
			pn.sel, pn.gids = append(pn.sel, r), append(pn.gids, g)
		default:
			// Each window has a pane of its own, so the row goes to all its windows that still take rows.
			windows := l.Windows(buf[:0], t.I64[r])
			o.p.cost += costOfRow * int64(len(windows)-1)
			if o.p.overBudget() {
				return
			}
			for _, w := range windows {
				if closed == noMark || w.End > closed {
					pn := o.listPane(w)
					pn.sel, pn.gids = append(pn.sel, r), append(pn.gids, g)
				}
			}
		}
	}
}

// spanOf returns the span of a row whose input brings the event key. The span of a timestamp is empty.
func (o *paneOp) spanOf(t *column.Column, r int) window.Span {
	switch {
	case t.IsNull(r):
		return nullSpan
	case o.structKey:
		return o.spans[r]
	}
	return window.Span{Start: t.I64[r], End: t.I64[r]}
}

// listPane finds or opens the pane of a span, and adds it to o.batchPanes.
func (o *paneOp) listPane(s window.Span) *pane {
	pn := o.panes.find(s)
	if !pn.listed {
		pn.listed = true
		o.batchPanes = append(o.batchPanes, pn)
	}
	return pn
}

// foldOne adds rows to a single pane. It lends gids and sel to the pane as its lists, which saves copying them.
func (o *paneOp) foldOne(c *chunk, pn *pane, gids, sel []int32) {
	ownGids := pn.gids
	ownSel := pn.sel
	pn.gids = gids
	pn.sel = sel
	o.one[0] = pn
	o.fold(c, o.one[:])
	pn.gids = ownGids
	pn.sel = ownSel
}

// fold adds the rows in the lists of some panes to their accumulators, and empties the lists. It refuses rows that
// would overflow a sum.
func (o *paneOp) fold(c *chunk, list []*pane) {
	// First offer the rows of each packed pane to its patch. The panes whose patch has taken them are done, and the
	// others must be unpacked.
	list = slices.DeleteFunc(list, func(pn *pane) bool { return pn.packed != nil && o.patch(c, pn) })
	for _, pn := range list {
		o.panes.unpack(pn)
		o.panes.reserve(pn)
	}

	// If a sum may overflow, admit checks the rows one by one. It adds those that fit to the guarded calls, so
	// calls.add must then skip these calls.
	hasGuardedCalls := len(o.guard.peaks) > 0
	mayOverflow := hasGuardedCalls && !o.guard.safe(list)
	if mayOverflow {
		o.guard.admit(o.p, &o.ctx, c, list, o.late.closedEnd(o.log.lost))
	}

	for _, pn := range list {
		if len(pn.gids) > 0 {
			o.noteChanges(pn, pn.gids)
			o.calls.add(&o.ctx, pn.accs, pn.gids, pn.sel, mayOverflow)
			o.remember(c, pn)
		}
		pn.sel = pn.sel[:0]
		pn.gids = pn.gids[:0]
		pn.listed = false
	}

	// A pane may have been opened only for rows that were then refused.
	if mayOverflow {
		o.panes.removeEmpty(list)
	}
}

// remember stores the rows in pn.sel if the input may replace them, unless the stored rows of the pane were already
// dropped; see revisableRows.droppedUpTo.
func (o *paneOp) remember(c *chunk, pn *pane) {
	if o.revisable != nil && o.panes.lastEnd(pn) > o.revisable.droppedUpTo {
		o.revisable.add(c, pn.span, pn.gids, pn.sel)
	}
}

// resetGroup empties a group of a pane, so that it can be rebuilt from its stored rows. It returns the pane.
func (o *paneOp) resetGroup(x cell) *pane {
	pn := o.panes.pane(x.span)
	gids := []int32{x.g}
	o.panes.reserve(pn)
	o.noteChanges(pn, gids)
	clearAccs(pn.accs, x.g)
	return pn
}

// noteChanges must be called before some groups of a pane change. It adds them to the pane, and marks them for
// emission. In append mode, that is needed only if the window was already emitted.
func (o *paneOp) noteChanges(pn *pane, gids []int32) {
	// pn.touched is nil in a query that never emits a group twice.
	changed := pn.touched != nil && (o.p.mode != plan.Append || pn.span.End <= o.log.emitted)
	o.panes.addGroups(pn, gids, changed)
	if changed {
		o.log.noteChange(pn, gids)
	}
}

// rebuildGroups rebuilds the groups that have lost rows in this pass.
func (o *paneOp) rebuildGroups() {
	o.revisable.rebuild(func(x cell, c *chunk, gids []int32) { o.fill(c, gids, o.resetGroup(x).accs) })
}

func (o *paneOp) size() (keys, bytes int64) {
	keys, bytes = o.panes.size()
	return keys, bytes + o.revisable.bytes()
}

func (o *paneOp) saveOrLoad(f *fields) {
	o.log.saveOrLoad(f)
	o.panes.saveOrLoad(f)
	o.revisable.saveOrLoad(f)
	if f.extended {
		o.final.saveOrLoad(f)
	}

	// The peaks are not stored. Infinity makes the guard recompute them.
	for i := range o.guard.peaks {
		if f.R != nil {
			o.guard.peaks[i] = math.Inf(1)
		}
	}
}

func (o *paneOp) traits() traits { return withState(o, openWindows, graftPanes) }

func (o *paneOp) storedName() string {
	if o.revisable != nil {
		return "panes, newest rows"
	}
	return "*stream.paneOp"
}

// eachHeld passes the groups of a device to visit, so that the forget command can remove them with purge.
func (o *paneOp) eachHeld(d *lineage.Device, visit visitor) {
	visit(o.keys.ofDevice(d, o.node.Input), o.purge)
}

// purge removes groups from all panes and from the log, and then their keys.
func (o *paneOp) purge(groups []int32) {
	s := &o.panes
	mask := make([]uint64, (s.keys.table.Len()+63)/64)
	for _, g := range groups {
		mask[g>>6] |= 1 << (g & 63)
	}

	for _, pn := range s.panes {
		has := s.groupsOf(pn)
		held := slices.DeleteFunc(slices.Clone(groups), func(g int32) bool { return !hasBit(has, g) })
		if len(held) > 0 {
			o.purgePane(pn, held, mask)
		}
	}
	s.removeEmpty(slices.Clone(s.panes))

	// The removed groups no longer wait for a revision, or to be repeated as final.
	for i := range o.log.pending {
		withoutWords(o.log.pending[i].changed, mask)
		withoutWords(o.log.pending[i].emitted, mask)
	}
	for i := range o.log.windows {
		if w := &o.log.windows[i]; w.provisional {
			w.markFinal(s.groups(s.panesOf(w.span)), mask)
		}
	}
	o.log.findProvisional()

	for _, g := range groups {
		s.keys.table.Remove(g)
	}
}

// purgePane removes the groups held from a pane. mask is a bitset that includes them. A packed pane is packed again at
// once, because a day of closed panes would not fit in memory unpacked.
func (o *paneOp) purgePane(pn *pane, held []int32, mask []uint64) {
	s := &o.panes
	// A pane with changes that wait for a revision stays unpacked, because packing would lose them.
	repack := pn.packed != nil && pn.touched == nil

	s.unpack(pn)
	pn.views.before(held)
	for _, g := range held {
		clearAccs(pn.accs, g)
		s.refs[g]--
		if len(pn.revs) > 0 {
			pn.revs[g] = 0
		}
		if o.revisable != nil {
			o.revisable.forget(cell{pn.span, g})
		}
	}

	withoutWords(pn.has, mask)
	withoutWords(pn.touched, mask)
	withoutWords(pn.fresh, mask)
	pn.n = pn.n - len(held)
	s.held = s.held - int64(len(held))

	if repack && pn.n > 0 {
		s.pack(pn)
	}
}

// keyExpiry is nil: the watermark and allowed_lateness end its windows.
func (o *paneOp) keyExpiry() expiring { return nil }

// adopt tells the operator which functions its saved state has, if it runs the aggregate n; see Pipeline.Adopt.
func (o *paneOp) adopt(n *plan.Aggregate, saved []Saved) { o.calls.adopt(o.node == n, saved) }

// gathers reports whether late rows are waiting in o.gathered.
func (o *paneOp) gathers() bool { return len(o.gathered.groupOf) > 0 }

// openBefore reports whether a window that began before the event time t has rows, and is neither emitted nor given up.
// Unlike paneStore.windows it writes nothing, because a job calls it while the status is being read.
func (o *paneOp) openBefore(t int64) (open bool) {
	// The span of a calendar period is its key, so convert t to a key.
	if o.node.Computed && t != noMark {
		t = o.node.Ends()(t)
	}
	isOpen := func(w window.Span) bool { return w.Start < t && w.End > max(o.log.emitted, o.log.lost) }

	s := &o.panes
	for _, pn := range s.active {
		if !s.shared {
			open = open || isOpen(pn.span)
			continue
		}
		start := pn.span.Start - s.Size
		for range s.PerWindow() {
			start += s.Slide
			open = open || isOpen(window.Span{Start: start, End: start + s.Size})
		}
	}
	return open
}
