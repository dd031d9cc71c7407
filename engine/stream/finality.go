package stream

import (
	"math"
	"slices"

	"signalbox/engine/plan/window"
	"signalbox/internal/feature"
)

// A row of a window is final when all agents that it expects are past the window. A row that is grouped by the device
// key expects only the agents of its device, and any other row expects the whole fleet. A row that was emitted before
// that point is provisional, and is repeated once it is final.

// finalRowsPerSecond paces those repetitions for each table, well below what a sink can write.
const finalRowsPerSecond = 5000

// finality is the state that feature.DeviceFinality adds to a paneOp.
type finality struct {
	// devices is used only to know which agents send each device.
	devices progress

	// credit and paid are a token bucket that paces the repetitions.
	credit int64 // rows that may be repeated now
	paid   int64 // tick up to which credit was given

	// These are scratch space.
	fleet   Completeness // fleet-wide completeness of the window that is being emitted
	waiting []uint64     // groups of that window that were just emitted as provisional
	blocked []uint64     // during emitFinal, groups that are not final in an earlier window
}

func (x *finality) saveOrLoad(f *fields) {
	f.Pass(&x.credit, &x.paid)
	x.devices.senders.saveOrLoad(f)
}

// byDevice reports whether each row has the completeness of its device.
func (o *paneOp) byDevice() bool {
	return o.final.devices.scope == perDevice && o.p.features().Has(feature.DeviceFinality)
}

// rowCompleteness narrows the completeness of a window to the agents of one group.
func (o *paneOp) rowCompleteness(g int32, w window.Span, fleet Completeness) Completeness {
	d := o.final.devices.deviceOf(g)
	if d < 0 {
		return fleet
	}

	agents := o.final.devices.senders.devices[d].agents
	c := Completeness{Known: true, Expected: int32(len(agents)), Unchanged: fleet.Unchanged}
	// In update mode, no agent counts as complete while the window is open.
	if o.updateMode() && w.End > o.log.emitted {
		return c
	}

	for _, x := range agents {
		if fleet.final() || (o.p.isPast(x.agent, o.late.mark, w.End) && !o.p.isHeld(o.late.mark, w, x.agent)) {
			c.Complete++
		}
	}
	return c
}

// isPast reports whether the watermark and one agent have passed a window in every source.
func (p *Pipeline) isPast(agent string, m *mark, end int64) bool {
	return !slices.ContainsFunc(p.scans, func(s *scanOp) bool {
		if !s.certified || s.agents == nil {
			return false
		}
		low := s.low
		if at := s.agents.position(agent, afterEntry); at.behind {
			low = min(low, s.agents.frontier(at))
		}
		return s.certifiedEnd(m, low) < end
	})
}

// setRowCompleteness sets the completeness of the row that is emitted next, in a table that is grouped by device.
func (o *paneOp) setRowCompleteness(g int32, w window.Span) {
	c := o.rowCompleteness(g, w, o.final.fleet)
	o.out.setCompleteness(c)
	if !c.final() {
		o.final.waiting = withBit(o.final.waiting, g)
	}
}

// logEmission records which rows of the last emitWindow are final. rows is nil for a window's first emission.
func (o *paneOp) logEmission(w window.Span, all, rows []uint64) {
	c := o.final.fleet
	if o.byDevice() {
		// Log the window as final here. Its provisional rows are added below.
		c.Complete = c.Expected
	}

	if rows == nil {
		o.log.noteFirst(w, all, c)
	} else {
		o.log.noteRevision(w, all, rows, c)
	}
	if o.log.repeatsFinal && anyBit(o.final.waiting) {
		o.log.addProvisional(o.log.recordOf(w), o.final.waiting)
	}
}

// becameFinal reports whether some window is final for the whole fleet, but still has provisional rows.
func (o *paneOp) becameFinal() bool {
	return o.log.repeatsFinal && o.log.nextProvisional != never && o.log.nextProvisional <= o.p.finalEnd(o.late.mark)
}

// pace adds the credit for the time that has passed. In a table by device, it also starts a search for final rows once
// per ReviseEvery.
func (o *paneOp) pace() {
	const microsPerRow = 1_000_000 / finalRowsPerSecond
	x := &o.final
	now := o.p.tick
	every := max(1, o.p.opt.ReviseEvery)
	// Time fills the bucket up to one second's worth. It does not reduce a larger credit from earnCredit.
	earned := now/microsPerRow - x.paid/microsPerRow
	ceiling := max(x.credit, finalRowsPerSecond)
	x.credit = min(x.credit+earned, ceiling)

	o.log.findProvisional()
	if o.byDevice() && now/every != x.paid/every {
		o.log.emittingFinal = true
	}
	x.paid = now
}

// earnCredit adds credit for the rows of a window that has closed, so that the repetitions keep up with a table of any
// size.
func (o *paneOp) earnCredit(panes []*pane) {
	if o.p.features().Has(feature.DeviceFinality) && o.log.repeatsFinal {
		rows := int64(countBits(o.panes.groups(panes)))
		// Add one credit per row, up to two such windows and one second's worth. A larger credit stays as it is.
		ceiling := 2*rows + finalRowsPerSecond
		o.final.credit = max(o.final.credit, min(o.final.credit+rows, ceiling))
	}
}

// emitFinal repeats the provisional rows that have become final. If they exceed the budget, it continues in later
// entries. A window that is about to be forgotten cannot wait, and is exempt from the budget.
func (o *paneOp) emitFinal() {
	l := &o.log
	budget := o.p.opt.FinalRows
	paced := o.p.features().Has(feature.DeviceFinality)
	if paced {
		o.pace()
		budget = int(min(int64(budget), o.final.credit))
	}

	// The rows of a single device can be final in any window that was emitted.
	fleetEnd := o.p.finalEnd(o.late.mark)
	end := fleetEnd
	if o.byDevice() {
		end = l.emitted
	}
	if !l.repeatsFinal || l.nextProvisional == never || l.nextProvisional > end {
		l.emittingFinal = false
		return
	}

	closing := o.late.forgottenEnd() // the windows that end by then are forgotten in this pass
	started := false                 // nextRevision has been called
	clear(o.final.blocked)
	for i := l.firstFrom(l.nextProvisional); i < len(l.windows) && l.windows[i].span.End <= end; i++ {
		r := &l.windows[i]
		if !l.awaitsFinal(r) {
			continue
		}
		if r.span.End > closing && (!l.emittingFinal || budget <= 0) {
			break
		}

		o.selectFinal(r, fleetEnd)
		if !started && (anyBit(o.mask) || !paced) {
			started = true
			o.nextRevision()
		}

		most := math.MaxInt
		// Split a window over several entries only in append mode without shared panes. Otherwise its panes would be
		// packed again for each piece.
		if r.span.End > closing && !o.updateMode() && !o.panes.shared {
			most = budget
		}
		rows := o.emitFinalWindow(r, most)
		budget -= rows
		if paced && r.span.End > closing {
			o.final.credit -= int64(rows)
		}
	}

	l.findProvisional()
	// Continue in the next entry only if work remains. The windows of parked agents stay provisional, so with such
	// agents only an exhausted budget shows that; revise checks their windows again.
	if o.p.hasHolders() {
		l.emittingFinal = l.emittingFinal && budget <= 0
		return
	}
	l.emittingFinal = l.emittingFinal && (l.nextProvisional <= fleetEnd || (o.byDevice() && budget <= 0))
}

// nextRevision advances the counter from which the repeated rows get their revision; see paneOp.revision.
func (o *paneOp) nextRevision() {
	if o.updateMode() {
		o.log.passes++
		return
	}
	o.log.sweeps++
}

// selectFinal sets o.mask to the provisional rows of a window that are final now. Rows that changed meanwhile are
// left to their revision.
func (o *paneOp) selectFinal(r *emittedWindow, fleetEnd int64) {
	o.p.work.PanesVisited++
	held := o.p.isHeld(o.late.mark, r.span, wholeFleet)
	if held && !o.byDevice() {
		o.mask = o.mask[:0]
		return
	}

	panes := o.panes.panesOf(r.span)
	o.mask = append(o.mask[:0], r.rows...)
	if r.rows == nil {
		o.mask = append(o.mask, o.panes.groups(panes)...)
	}
	o.touched = o.log.changedRows(r.span, panes, o.touched)
	withoutWords(o.mask, o.touched)

	if r.span.End <= fleetEnd && !held {
		return
	}
	// The window is not final for the fleet, so check each group against its own agents. A group that is not final here
	// cannot be final in a later window either.
	withoutWords(o.mask, o.final.blocked)
	eachBit(o.mask, func(g int32) {
		if !o.rowCompleteness(g, r.span, Completeness{}).final() {
			o.final.blocked = withBit(o.final.blocked, g)
		}
	})
	withoutWords(o.mask, o.final.blocked)
	// A parked agent holds back only this window, which says nothing about later ones.
	if held {
		clear(o.final.blocked)
	}
}

// emitFinalWindow repeats up to most of the rows in o.mask as final, and returns their number.
func (o *paneOp) emitFinalWindow(r *emittedWindow, most int) (rows int) {
	rows = firstBits(o.mask, most)
	if rows == 0 {
		return 0
	}

	o.final.fleet = o.p.windowCompleteness(o.late.mark, r.span)
	o.final.fleet.Unchanged = true
	panes := o.panes.panesOf(r.span)

	o.revising = !o.updateMode()
	all := o.emitWindow(r.span, o.panes.readable(panes, o.mask), o.mask)
	o.revising = false
	o.panes.keepRevisions(panes)
	o.out.flush()

	r.revisions++
	r.markFinal(all, o.mask)
	o.p.count.Finals += uint64(rows)
	return rows
}
