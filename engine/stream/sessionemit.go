package stream

import (
	"cmp"
	"slices"

	"signalbox/engine/column"
	"signalbox/engine/expr"
	"signalbox/engine/plan"
	"signalbox/engine/plan/window"
	"signalbox/internal/feature"
)

// A session is final when the watermark of its device has passed it. It is then emitted and forgotten. If the watermark
// of the fleet passes it first, it is emitted as incomplete and kept. The ID of its row depends on its bounds, so a
// backlog that moves them retracts that row.
//
// For example, a bus enters a tunnel at 08:00, and its session is emitted as incomplete one gap later. Its backlog then
// extends the session to 08:10. That retracts the row, and the longer session is emitted when it has ended.

// emission records what has been emitted of a session that is still kept.
type emission struct {
	revision uint32 // of its last emitted row; 0 if it was never emitted
	current  bool   // that row is up to date, because no reading was added since

	// notBefore is the watermark of the fleet before which the session is not emitted as incomplete. It gives a backlog
	// time to continue.
	notBefore int64
}

// groupSession is a session together with its group. The pointer is valid until the group's sessions change.
type groupSession struct {
	*session
	g int32
}

// closes reports whether the watermark ends sessions.
func (o *sessionOp) closes() bool { return o.m != nil && o.p.mode != plan.Complete }

func (o *sessionOp) wants() bool { return o.closes() && o.held > 0 }

// schedule makes sure that a group is looked at when its first session ends.
func (o *sessionOp) schedule(g int32) {
	if list := o.sessions[g]; len(list) > 0 && list[0].End < o.queued[g] && o.closes() {
		o.queued[g] = list[0].End
		o.ends.Push(list[0].End, g)
	}
}

// reopen is called before a new row joins some sessions into span. It retracts the rows of those whose bounds change,
// and returns the emission state of the new session.
func (o *sessionOp) reopen(g int32, joined []session, span window.Span) (e emission) {
	if o.closes() && span.End <= o.m.evict {
		e.notBefore = o.m.evict + o.p.opt.ReviseEvery
	}

	for i := range joined {
		if s := &joined[i]; s.Span == span {
			e.revision = s.revision
		} else if s.revision > 0 {
			o.out.setCompleteness(o.incomplete(s))
			o.emitRow(groupSession{s, g}, asDeletion)
			o.provisional--
		}
	}
	return e
}

func (o *sessionOp) endPass() {
	o.gathered.endPass()
	changed := o.takeRefilled() || o.p.hasData
	switch {
	case o.p.mode == plan.Complete && changed:
		o.emitAll()
	case o.closes() && o.m.evict != noMark:
		o.finish(o.passedSessions())
		if o.progress.active() && o.nextIncomplete <= o.m.evict {
			o.emitIncomplete()
		}
	}
	o.out.flush()
}

// selected returns the sessions for which keep is true, in the order in which they are emitted.
func (o *sessionOp) selected(keep func(*session) bool) (out []groupSession) {
	for g, list := range o.sessions {
		for i := range list {
			if keep(&list[i]) {
				out = append(out, groupSession{&list[i], int32(g)})
			}
		}
	}
	return byStart(out)
}

func byStart(list []groupSession) []groupSession {
	slices.SortFunc(list, func(a, b groupSession) int { return cmp.Or(cmp.Compare(a.Start, b.Start), int(a.g-b.g)) })
	return list
}

func (o *sessionOp) emitAll() {
	for _, x := range o.selected(func(*session) bool { return true }) {
		if o.m != nil {
			o.out.setCompleteness(o.completeness(x.session))
		}
		o.noteEmitted(o.emitRow(x, asRow), x.session)
	}
	clear(o.newestAdded)
}

// passedSessions returns the sessions that the watermarks of their devices have passed.
func (o *sessionOp) passedSessions() (out []groupSession) {
	for _, x := range o.timers.due(o.m.evict) {
		if o.queued[x.N] != x.At {
			continue
		}

		o.queued[x.N] = never
		list := o.sessions[x.N]
		mark := o.progress.ofGroup(x.N, o.m.evict)
		n := 0
		for ; n < len(list) && list[n].End <= mark; n++ {
			out = append(out, groupSession{&list[n], x.N})
		}
		// The first session may have grown since the deadline was set.
		if n == 0 {
			o.schedule(x.N)
		}
	}
	return byStart(out)
}

// finish emits sessions for the last time, and forgets them. A row that is up to date is repeated only to mark it as
// final.
func (o *sessionOp) finish(list []groupSession) {
	for _, x := range list {
		c := o.completeness(x.session)
		if o.progress.active() && x.End > o.progress.floor(o.m.evict, afterEntry) {
			c.Complete = c.Expected // agents that do not send the device do not matter
		}

		c.Unchanged = x.current
		if !x.current || c.final() {
			o.out.setCompleteness(c)
			o.emitRow(x, asRow)
		}
	}

	o.out.flush()
	o.forget(list)
}

// completeness returns the completeness of a session. It also expects the parked agents whose samples could join it.
func (o *sessionOp) completeness(s *session) Completeness {
	// The gap is at most as long as the session.
	gap := s.End - s.Start
	if constant, ok := expr.Constant(o.gapExpr); ok {
		gap = constant.I
	}
	c := o.p.completeness(o.m, s.End)
	for range o.p.holders(o.m, window.Span{Start: s.Start - gap, End: s.End + 1}) {
		c.Expected++
	}
	return c
}

// incomplete returns the completeness of a session, lowered so that at least one agent is missing.
func (o *sessionOp) incomplete(s *session) Completeness {
	c := o.completeness(s)
	c.Complete = max(0, min(c.Complete, c.Expected-1))
	return c
}

// emitIncomplete emits the sessions that the watermark of the fleet has passed, but not that of their device.
func (o *sessionOp) emitIncomplete() {
	// A parked agent also holds back its device's watermark for later sessions, which its samples cannot reach. Those
	// sessions are final nevertheless.
	if o.p.hasHolders() {
		o.finish(o.selected(func(s *session) bool {
			return !s.current && max(s.End, s.notBefore) <= o.m.evict && o.completeness(s).final()
		}))
	}

	o.nextIncomplete = never
	due := o.selected(func(s *session) bool {
		at := max(s.End, s.notBefore)
		if !s.current && at > o.m.evict {
			o.nextIncomplete = min(o.nextIncomplete, at)
		}
		return !s.current && at <= o.m.evict
	})

	for _, x := range due {
		o.out.setCompleteness(o.incomplete(x.session))
		o.emitRow(x, asRow)
		o.views.before(x.g)
		x.revision = x.revision + 1
		x.current = true
		if x.revision == 1 {
			o.provisional++
		}
	}

	// If too many sessions wait for agents, give up the oldest quarter.
	if len(due) > 0 && o.provisional > o.p.maxHeldKeys() {
		kept := o.selected(func(s *session) bool { return s.current })
		oldest := kept[:(len(kept)+3)/4]
		o.p.count.HeldEvict += uint64(len(oldest))
		o.forget(oldest)
	}
}

// emitRow builds the next revision of a session's row, and returns its ID.
func (o *sessionOp) emitRow(x groupSession, deleted bool) RowID {
	e := &o.out
	e.out.Cols[o.node.Window].Append(column.Datum{L: []column.Datum{column.I64(x.Start), column.I64(x.End)}})
	e.keyCells(o.keys.table, x.g, o.otherKeyPos)

	if o.fail != nil && !deleted {
		e.fail(o.fail)
		o.fail = nil
	}
	if x.revision == 0 && o.closes() {
		o.p.noteTimelyWindow(o.m, x.Span)
	}
	if o.p.features().Has(feature.ChainedWatermarks) {
		o.newestStart = max(o.newestStart, x.Start)
	}

	e.values(o.accs, x.slot, len(o.node.Keys))
	return e.finish(len(o.node.Keys), x.Start, x.End, x.revision+1, deleted)
}

// forget removes sessions, and the keys that have none left.
func (o *sessionOp) forget(list []groupSession) {
	from := len(o.free)
	for _, x := range list {
		o.slotViews.beforeOne(x.slot)
		clearAccs(o.accs, x.slot)
		o.free = append(o.free, x.slot)
		o.uncount(x.session)
	}

	// Deleting moves the sessions that list points to, so take their slots from o.free.
	for i, slot := range o.free[from:] {
		g := list[i].g
		o.views.before(g)
		o.sessions[g] = slices.DeleteFunc(o.sessions[g], func(s session) bool { return s.slot == slot })
		if len(o.sessions[g]) == 0 {
			o.queued[g] = never
			o.keys.table.Remove(g)
		}
	}

	for _, x := range list {
		o.schedule(x.g)
	}
}

// uncount removes a session from the counts.
func (o *sessionOp) uncount(s *session) {
	o.held--
	if s.revision > 0 {
		o.provisional--
	}
}
