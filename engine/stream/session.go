package stream

import (
	"math"
	"slices"

	"signalbox/engine/agg"
	"signalbox/engine/column"
	"signalbox/engine/column/codec"
	"signalbox/engine/expr"
	"signalbox/engine/plan"
	"signalbox/engine/plan/lineage"
	"signalbox/engine/plan/window"
	"signalbox/internal/deadline"
)

// sessionOp aggregates by session windows. A single row has the session [time, time+gap), and the sessions of a key are
// merged when they touch. The accumulators of a session are in a slot of accs. sessionemit.go describes when sessions
// are emitted.
type sessionOp struct {
	grouping    // by the keys other than the session
	node        *plan.Aggregate
	m           *mark // nil if sessions never close
	timeExpr    expr.Expr
	gapExpr     expr.Expr // nil if timeExpr is a window column, which already includes the gap
	otherKeyPos []int     // positions of the other keys in node.Keys
	out         emitter

	gathered gatherer

	sessions       [][]session       // for each group, its sessions sorted by start
	accs           []agg.Accumulator // by slot
	slots          int               // number of slots, used or free
	free           []int32           // slots to reuse, last first
	held           int64             // number of sessions
	provisional    int               // number of those that were emitted as incomplete
	nextIncomplete int64             // no session is due to be emitted as incomplete before this time

	// newestStart is the latest start of any session that was emitted; see earliestStart.
	newestStart int64

	progress *progress
	timers   *timers // fires the deadlines in ends
	// ends has a deadline for each group, at or before the end of its first session.
	ends deadline.Heap
	// queued has the time of each group's current deadline in ends, or never. Its other deadlines are obsolete.
	queued []int64

	// These describe the chunk that is being added.
	mergedInto []int32       // for each slot, the slot that it was merged into, or -1
	toFree     []int32       // the slots that release frees
	spans      []window.Span // the session of each row by itself
	rowSlots   []int32       // the slot of each accepted row

	// newestAdded has, by slot, the latest time among the rows that were added since emitAll; see opensessions.go.
	newestAdded map[int32]int64

	// fail is the error of a merge. The next row that is emitted fails with it.
	fail error
	// sums is scratch space for checking whether a row fits into several merged sessions.
	sums []agg.Accumulator

	slotViews groupViews // for accs
	views     rowViews   // for sessions
}

// session is one session of a key.
type session struct {
	window.Span
	slot int32
	emission
}

func (b *builder) session(n *plan.Aggregate, next operator) (flow, error) {
	op := &sessionOp{node: n, timeExpr: n.Keys[n.Window], nextIncomplete: never}
	var rest []expr.Expr
	for i, k := range n.Keys {
		if i != n.Window {
			op.otherKeyPos = append(op.otherKeyPos, i)
			rest = append(rest, k)
		}
	}

	op.grouping = newGrouping(b.p, n, rest)
	op.accs = op.calls.newAccs()
	op.out.init(b.p, n.Out, next)
	op.out.window = n.Window
	op.gathered = gatherer{p: b.p, node: n, next: next}

	// If the window column is only a key, the operator computes the sessions itself and needs no assignOp.
	input := n.Input
	if t, ok := input.(*plan.TimeAssign); ok && !usesWindow(n, len(t.Input.Schema().Fields)) {
		op.timeExpr = t.Time
		op.gapExpr = t.Gap
		input = t.Input
	}

	f, err := b.build(input, op)
	if n.EventKey >= 0 {
		op.m = b.markOf(n, f.mark)
	}

	op.progress = b.progress(op.m, op.keys)
	if op.closes() && b.p.opt.Table.AllowedLateness > 0 {
		op.progress.inputs = []keyedInput{{n.Input, rest}}
		op.progress.awaitsHolders = true
	}
	op.timers = op.progress.newTimers(&op.ends, nil, func(x deadline.Deadline) (int32, bool) {
		return x.N, op.queued[x.N] == x.At
	})

	b.add(op)
	return f, err
}

func (o *sessionOp) push(c *chunk) {
	o.ctx.Reset()
	t := o.timeExpr.Eval(&o.ctx, c.b, c.sel)
	var gap *column.Column
	if o.gapExpr != nil {
		gap = o.gapExpr.Eval(&o.ctx, c.b, c.sel)
	}
	sel, done := o.eval(c, o.push)
	if done {
		return
	}

	sel = o.spansOf(c, t, gap, sel)
	if len(sel) == 0 {
		return
	}

	gids, sel := o.keys.groups(c, sel, o.full)
	for len(o.sessions) < o.keys.table.Len() {
		o.sessions = append(o.sessions, nil)
		o.queued = append(o.queued, never)
	}

	// If a sum may overflow, admit places the rows one by one. It adds those that fit to the calls that can overflow,
	// so calls.add must then skip these calls; see overflow.go.
	o.rowSlots = o.rowSlots[:0]
	mayOverflow := len(o.calls.admission.guards) > 0 && !o.safe(gids, sel)
	if mayOverflow {
		sel = o.admit(c, gids, sel)
	} else {
		for i, g := range gids {
			o.rowSlots = append(o.rowSlots, o.place(g, o.spans[rowAt(sel, i)]))
		}
	}

	// A later row may have merged the session of an earlier one into another.
	for i, s := range o.rowSlots {
		o.rowSlots[i] = o.survivor(s)
	}
	o.slotViews.before(o.rowSlots)
	o.calls.add(&o.ctx, o.accs, o.rowSlots, sel, mayOverflow)
	o.p.refuseFailed(&o.ctx, c)
	o.release()
}

// spansOf stores the session of each row by itself in o.spans, and returns the rows to add. It drops rows without a
// time or a positive gap, and reports or gathers late rows.
func (o *sessionOp) spansOf(c *chunk, t, gap *column.Column, sel []int32) []int32 {
	if cap(o.spans) < c.b.Len {
		o.spans = make([]window.Span, c.b.Len)
	}
	o.spans = o.spans[:c.b.Len]

	late := int64(noMark)
	perDevice := o.progress.active()
	if o.closes() {
		late = o.m.late
	}

	out := emptySel(o.bad)
	for i, n := 0, selLen(sel, c.b.Len); i < n; i++ {
		r := rowAt(sel, i)
		if t.IsNull(int(r)) {
			continue
		}
		if gap != nil && (gap.IsNull(int(r)) || gap.I64[r] <= 0) {
			continue
		}

		if gap != nil {
			o.spans[r] = window.Span{Start: t.I64[r], End: t.I64[r] + gap.I64[r]}
		} else {
			o.spans[r] = window.Span{Start: t.Any[r].L[0].I, End: t.Any[r].L[1].I}
		}

		if perDevice {
			late = o.progress.lateMark(c, o.keys.cols, int(r))
		}
		switch w := o.spans[r]; {
		case late == noMark || w.End > late:
			out = append(out, r)
		case o.p.sampling.KeepLate:
			o.gathered.add(c, int(r), o.keys, w, w.End-w.Start)
		default:
			o.p.reportLate(c, int(r), "")
		}
	}

	o.bad = out
	return out
}

// place adds a span to the sessions of group g, and merges those that it touches. It returns the slot of the resulting
// session.
func (o *sessionOp) place(g int32, x window.Span) int32 {
	o.views.before(g)
	list := o.sessions[g]
	rowTime := x.Start
	x, lo, hi := window.Touching(list, func(s session) window.Span { return s.Span }, x)

	var emitted emission
	if o.provisional > 0 || o.progress.active() {
		emitted = o.reopen(g, list[lo:hi], x)
	}

	var slot int32
	if lo == hi {
		slot = o.newSlot()
		o.held++
	} else {
		slot = list[lo].slot
		for _, s := range list[lo+1 : hi] {
			o.merge(slot, s.slot)
		}
	}

	if o.p.mode == plan.Complete {
		o.noteAdded(slot, list[lo:hi], rowTime)
	}

	o.sessions[g] = slices.Replace(list, lo, hi, session{x, slot, emitted})
	o.schedule(g)
	o.nextIncomplete = min(o.nextIncomplete, x.End)
	return slot
}

func (o *sessionOp) newSlot() int32 {
	if n := len(o.free); n > 0 {
		s := o.free[n-1]
		o.free = o.free[:n-1]
		return s
	}

	o.slots++
	growAccs(o.accs, o.slots)
	o.mergedInto = append(o.mergedInto, -1)
	return int32(o.slots - 1)
}

// merge merges slot b into slot a. Rows of this chunk that were placed in b find a through survivor.
func (o *sessionOp) merge(a, b int32) {
	o.slotViews.beforeOne(a)
	for _, acc := range o.accs {
		if err := acc.Merge(a, acc, b); err != nil {
			o.fail = err
		}
	}

	o.mergedInto[b] = a
	o.toFree = append(o.toFree, b)
	o.held--
}

// survivor returns the slot that s has finally been merged into, or s itself.
func (o *sessionOp) survivor(s int32) int32 {
	for o.mergedInto[s] >= 0 {
		s = o.mergedInto[s]
	}
	return s
}

// release frees the slots in o.toFree.
func (o *sessionOp) release() {
	for _, s := range o.toFree {
		o.mergedInto[s] = -1
		o.slotViews.beforeOne(s)
		clearAccs(o.accs, s)
		o.free = append(o.free, s)
	}
	o.toFree = o.toFree[:0]
}

func (o *sessionOp) size() (keys, bytes int64) {
	return o.held, int64(o.keys.table.Bytes()+bytesOf(o.accs)+24*len(o.sessions)) + 24*o.held
}

func (o *sessionOp) saveOrLoad(f *fields) {
	f.table(o.keys.table)
	f.Pass(&o.slots, &o.free)
	if f.extended {
		f.Pass(&o.newestStart)
	}

	f.rows(&o.views, len(o.sessions), func(f *fields, g int) {
		if f.R != nil {
			o.sessions = append(o.sessions, nil)
			o.queued = append(o.queued, never)
		}
		codec.List(&f.Fields, &o.sessions[g], func(s *session) {
			f.Pass(&s.Start, &s.End, &s.slot)
			if f.level3 {
				f.Pass(&s.revision, &s.current, &s.notBefore)
			}
		})
	})
	n := f.groups(&o.slotViews, o.calls, o.slots, &groupState{accs: o.accs}, noRevs, noAges)
	if f.R == nil {
		return
	}

	// Rebuild the deadlines and the counts, which are not stored.
	for g := range o.sessions {
		o.schedule(int32(g))
	}
	for _, s := range slices.Concat(o.sessions...) {
		o.nextIncomplete = min(o.nextIncomplete, s.End)
		o.held++
		if s.revision > 0 {
			o.provisional++
		}
		f.fits(int(s.slot) < o.slots)
	}

	if f.fits(n == o.slots && int(o.held)+len(o.free) == o.slots) {
		o.mergedInto = slices.Repeat([]int32{-1}, o.slots)
	}
}

func (o *sessionOp) traits() traits { return withState(o, openBlocks, graftUnsafe) }

func (o *sessionOp) storedName() string { return "*stream.sessionOp" }

// eachHeld passes the groups of a device to visit, so that the forget command can remove them with purge.
func (o *sessionOp) eachHeld(d *lineage.Device, visit visitor) {
	visit(o.keys.ofDevice(d, o.node.Input), o.purge)
}

func (o *sessionOp) purge(groups []int32) {
	for _, g := range groups {
		o.views.before(g)
		for _, s := range o.sessions[g] {
			o.toFree = append(o.toFree, s.slot)
			o.uncount(&s)
		}
		o.sessions[g] = nil
		o.queued[g] = never
		o.keys.table.Remove(g)
	}

	o.release()
}

// keyExpiry is nil: the watermark ends its sessions.
func (o *sessionOp) keyExpiry() expiring { return nil }

// adopt tells the operator which functions its saved state has, if it runs the aggregate n; see Pipeline.Adopt.
func (o *sessionOp) adopt(n *plan.Aggregate, saved []Saved) { o.calls.adopt(o.node == n, saved) }

// gathers reports whether late rows are waiting in o.gathered.
func (o *sessionOp) gathers() bool { return len(o.gathered.groupOf) > 0 }

// openBefore reports whether a session that is still held began before the event time t.
func (o *sessionOp) openBefore(t int64) bool {
	return slices.ContainsFunc(o.sessions, func(list []session) bool { return len(list) > 0 && list[0].Start < t })
}

func (o *sessionOp) oldestOpen() (row, session int64) {
	if o.m == nil {
		return math.MaxInt64, math.MaxInt64
	}
	return math.MaxInt64, o.earliestStart(o.m.fromQuery(o.p.watermark))
}

// earliestStart returns the start of the oldest session that is open at a watermark, or the watermark if there is none.
// Unless AwaitOpenRows was called, it goes back no further than the start of a session that was already emitted,
// because a device that never pauses must not hold back the others. The session of such a device revises a window of
// the reader when it ends.
func (o *sessionOp) earliestStart(watermark int64) int64 {
	low := watermark
	floor := min(watermark, o.newestStart)
	if o.p.awaitsOpenRows {
		floor = math.MinInt64
	}

	for g := 0; g < len(o.sessions) && low > floor; g++ {
		for _, s := range slices.Backward(o.sessions[g]) {
			if s.End <= watermark {
				break
			}
			low = min(low, s.Start)
		}
	}
	return max(low, floor)
}
