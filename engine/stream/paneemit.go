package stream

import (
	"math/bits"
	"sort"

	"signalbox/engine/column"
	"signalbox/engine/plan/window"
	"signalbox/internal/feature"
)

// This file emits the windows of a paneOp. pane.go describes their states, and defines pane, packed and given up. Sets
// of groups, such as o.mask, are bitsets. Three times decide what happens to a window:
//
//   - If it ends at or before o.log.emitted, the watermark has passed it.
//   - If it ends at or before o.late.closedEnd, it is closed for good, and takes no more rows.
//   - If it ends at or before o.late.forgottenEnd, it is removed at the end of this pass.

func (o *paneOp) wants() bool {
	return o.late.mark != nil && !o.completeMode() && len(o.panes.panes) > 0
}

// endPass first emits what the pass has changed, in update and complete mode. It then follows the watermark: windows
// are emitted, revised, made final, and at last forgotten.
func (o *paneOp) endPass() {
	o.gathered.endPass()
	if o.revisable != nil {
		o.rebuildGroups()
	}

	changed := o.takeRefilled() || o.p.hasData
	switch {
	case o.completeMode() && changed:
		o.emitAll()
	case o.updateMode() && changed:
		o.emitTouched()
	}

	if m := o.late.mark; m != nil && m.evict != noMark && !o.completeMode() {
		o.emitPassed(m.evict)
		o.revise()
		o.emitFinal()
		o.forget(o.late.forgottenEnd())
		o.packClosed()
		if o.revisable != nil {
			o.dropStoredRows()
		}
	}

	o.panes.excerpts = nil
	o.out.flush()
}

// dropStoredRows drops the revisable rows of the windows that are forgotten or given up. If the rest take too much
// memory, it also drops at least those of the earliest window.
func (o *paneOp) dropStoredRows() {
	o.revisable.removeDue(max(o.late.forgottenEnd(), o.log.lost), nil)
	if o.revisable.tooMany() {
		o.revisable.droppedUpTo = max(o.revisable.droppedUpTo, o.revisable.rows.deadlines[0].At)
		o.revisable.removeDue(o.revisable.droppedUpTo, nil)
	}
}

// emitPassed emits the windows that the watermark has newly passed. In update mode their rows were emitted while they
// were open, when no agent could be past them, so it only marks all those rows as provisional.
func (o *paneOp) emitPassed(mark int64) {
	from := o.log.emitted
	if mark <= from {
		return
	}

	o.log.emitted = mark
	o.panes.mayPack = true
	if o.updateMode() && !o.log.repeatsFinal {
		return
	}

	o.panes.windows(o.panes.active, func(w window.Span, panes []*pane) {
		newlyPassed := w.End > from && w.End <= mark
		if !newlyPassed || w == nullSpan || o.beganBeforeQuery(w) {
			return
		}

		o.earnCredit(panes)
		if o.updateMode() {
			if o.p.completeness(o.late.mark, w.End).Known {
				o.log.markProvisional(o.log.recordOf(w), nil)
			}
			return
		}

		o.setCompleteness(w)
		o.p.noteTimelyWindow(o.late.mark, w)
		o.logEmission(w, o.emitWindow(w, panes, nil), nil)
	})
}

// beganBeforeQuery reports whether a sliding window is left out, although it shares panes with windows that are not.
func (o *paneOp) beganBeforeQuery(w window.Span) bool {
	return o.panes.shared && w.End <= o.log.lost && o.p.features().Has(feature.WholeSlidingWindows)
}

// setCompleteness sets the fleet-wide completeness for the next call of emitWindow.
func (o *paneOp) setCompleteness(w window.Span) {
	var c Completeness
	if o.late.mark != nil {
		c = o.p.windowCompleteness(o.late.mark, w)
		// An open window must not look final. Its rows are repeated as final after the watermark has passed it.
		if o.updateMode() && w.End > o.log.emitted {
			c.Complete = 0
		}
	}
	o.final.fleet = c
}

// peek emits the windows that the watermark has not passed yet, as if they closed now.
func (o *paneOp) peek() {
	o.panes.windows(o.panes.active, func(w window.Span, panes []*pane) {
		if w.End > o.log.emitted && !o.beganBeforeQuery(w) {
			o.emitWindow(w, panes, nil)
		}
	})
	o.out.flush()
}

// emitAll emits every group of every window (complete mode).
func (o *paneOp) emitAll() {
	o.log.passes++
	o.panes.windows(o.panes.active, func(w window.Span, panes []*pane) {
		o.setCompleteness(w)
		o.emitWindow(w, panes, nil)
	})
	o.panes.clearTouched()
}

// emitTouched emits the groups that this pass changed (update mode).
func (o *paneOp) emitTouched() {
	o.log.passes++
	closed := o.late.closedEnd(o.log.lost)
	o.panes.windows(o.panes.active, func(w window.Span, panes []*pane) {
		if closed != noMark && w.End <= closed {
			return
		}

		o.mask = touchedIn(panes, o.mask[:0])
		if !anyBit(o.mask) {
			return
		}

		o.setCompleteness(w)
		all := o.emitWindow(w, o.panes.readable(panes, o.mask), o.mask)
		o.panes.keepRevisions(panes)
		if w.End <= o.log.emitted {
			o.logEmission(w, all, o.mask)
		}
	})

	o.panes.clearTouched()
	// Clearing the dirty flag allows closed windows to be packed.
	if o.p.features().Has(feature.IncrementalUpdates) {
		o.log.swept()
	}
	o.out.flush()
}

// emitWindow emits the groups of a window in the order of their numbers. Unless mask is nil, it emits only the groups
// in mask. It returns the set of all the window's groups, which is valid until the next call.
func (o *paneOp) emitWindow(w window.Span, panes []*pane, mask []uint64) []uint64 {
	cell := o.eventCell(w)
	all := o.panes.groups(panes)
	e := &o.out
	// In these cases one reading causes many result rows, so each of them is charged.
	many := o.panes.shared || o.completeMode()
	byDevice := o.final.fleet.Known && o.byDevice()
	o.final.waiting = o.final.waiting[:0]
	if !byDevice {
		e.setCompleteness(o.final.fleet)
	}

	for i, word := range all {
		if o.p.overBudget() {
			break
		}
		if mask != nil {
			if i >= len(mask) {
				break
			}
			word &= mask[i]
		}
		// Visit each group in the word. Each step clears the lowest set bit.
		for ; word != 0; word &= word - 1 {
			g := int32(i*64 + bits.TrailingZeros64(word))
			if many {
				o.p.cost += costOfRow
			}

			accs, at, err := o.panes.values(panes, g)
			gone := false
			if o.revisable != nil {
				gone = isEmpty(accs, at)
				if gone && !o.wasEmitted(panes, g) {
					continue
				}
				accs = accs[:len(accs)-1] // without the hidden count
			}

			if byDevice {
				o.setRowCompleteness(g, w)
			}
			e.out.Cols[o.eventKeyPos].Append(cell)
			e.keyCells(o.keys.table, g, o.otherKeyPos)
			if err != nil {
				e.fail(err)
			}
			e.values(accs, at, len(o.node.Keys))
			e.finish(len(o.node.Keys), w.Start, w.End, o.revision(panes, g), gone)
		}
	}
	return all
}

// wasEmitted reports whether a group that has lost all its rows may have been emitted, and so must be retracted.
func (o *paneOp) wasEmitted(panes []*pane, g int32) bool {
	switch {
	case o.revising:
		return o.emittedBefore == nil || hasBit(o.emittedBefore, g)
	case !o.updateMode():
		return false
	}
	// Sliding windows do not count their emissions per group, so assume that there was one.
	return o.panes.shared || panes[0].revs[panes[0].slot(g)] > 0
}

// eventCell returns the value of the event key for a window.
func (o *paneOp) eventCell(w window.Span) column.Datum {
	switch {
	case w == nullSpan:
		return column.NullDatum
	case o.panes.assigned || o.structKey:
		return column.Datum{L: []column.Datum{column.I64(w.Start), column.I64(w.End)}}
	}
	return column.I64(w.Start)
}

// revision returns the revision number for the row of a group that is being emitted:
//
//   - In append mode it is 1 at first, and then follows the number of sweeps.
//   - In the other modes it is counted per group. Sliding windows share their panes and have no such counter, so they
//     use the number of emitting passes.
func (o *paneOp) revision(panes []*pane, g int32) uint32 {
	switch {
	case o.revising && o.emittedBefore != nil && !hasBit(o.emittedBefore, g):
		return 1
	case o.revising:
		return o.log.sweeps + 1
	case !o.updateMode() && !o.completeMode():
		return 1
	case o.panes.shared:
		return o.log.passes
	}
	pn := panes[0]
	pn.views.beforeOne(g)
	slot := pn.slot(g)
	pn.revs[slot]++
	return pn.revs[slot]
}

// revise runs a sweep: it emits again the rows that late readings have changed in emitted windows. It does so at most
// once per ReviseEvery of tick time, unless such a window is about to be forgotten or a delayed agent has passed a
// window. It also starts the repetition of rows that have become final.
func (o *paneOp) revise() {
	l := &o.log
	due := l.revisedAt == noMark || o.p.tick-l.revisedAt >= o.p.opt.ReviseEvery || o.p.ended
	if due && o.becameFinal() {
		l.emittingFinal = true
		l.revisedAt = o.p.tick
	}

	if !l.dirty || o.updateMode() {
		return
	}
	if !due && !o.losesRevisions() && !o.passedByDelayed() {
		return
	}

	l.revisedAt = o.p.tick
	o.revising = true
	l.sweeps++
	closed := o.late.closedEnd(l.lost)
	o.panes.windows(o.panes.active, func(w window.Span, panes []*pane) {
		// Skip windows that were not emitted yet, and those that are closed for good and may have lost panes.
		if w.End > l.emitted || w.End <= closed {
			return
		}
		o.mask = l.changedRows(w, panes, o.mask)
		if anyBit(o.mask) {
			rows := o.mask
			if o.needsWholeWindows {
				rows = nil
				o.panes.unpackAll(panes)
			}
			panes = o.panes.readable(panes, o.mask)
			o.emittedBefore = l.emittedRows(w, panes, o.emittedBefore)
			o.setCompleteness(w)
			o.logEmission(w, o.emitWindow(w, panes, rows), o.mask)
		}
	})

	o.panes.clearTouched()
	l.swept()
	o.revising = false
	o.emittedBefore = nil
}

// passedByDelayed reports whether this entry has taken the slowest delayed agent past the end of a window. Tables that
// read this one and wait for that agent may close their own windows now, so they need the revisions at once. A table
// that itself reads windows passes their revisions on as they arrive.
func (o *paneOp) passedByDelayed() bool {
	if !o.p.features().Has(feature.DelayedAgents) || o.late.mark == nil {
		return false
	}
	for _, s := range o.p.scans {
		for _, a := range s.streams {
			if a.wasDelay == 0 {
				continue
			}
			if s.windowed {
				return true
			}

			// Compare the slowest delayed agent's position before and after this entry, in this operator's time.
			was := s.certifiedEnd(o.late.mark, a.wasLow-a.wasDelay)
			is := s.certifiedEnd(o.late.mark, a.low-a.delay)
			if was == noMark || is <= was {
				continue
			}
			if !o.panes.assigned || o.late.firstWindow(is) != o.late.firstWindow(was) {
				return true
			}
		}
	}
	return false
}

// losesRevisions reports whether a window with changes that were not emitted yet closes for good in this pass.
func (o *paneOp) losesRevisions() (loses bool) {
	closed := o.late.closedEnd(o.log.lost)
	closing := o.late.forgottenEnd()
	if active := o.panes.active; closing <= closed || len(active) == 0 || active[0].span.Start > closing {
		return false
	}

	o.panes.windows(o.panes.active, func(w window.Span, panes []*pane) {
		if w.End > closed && w.End <= closing && !loses {
			o.mask = touchedIn(panes, o.mask[:0])
			loses = anyBit(o.mask)
		}
	})
	return loses
}

// forget drops the windows that end at or before mark.
func (o *paneOp) forget(mark int64) {
	if l := &o.log; l.listed && mark > l.forgotten {
		list := o.panes.panes
		n := sort.Search(len(list), func(i int) bool { return list[i].span.End > mark || list[i].span == nullSpan })
		o.panes.windows(list[:n], func(w window.Span, panes []*pane) {
			if w.End > l.forgotten && w.End <= mark && l.keepClosed(o.windowInfo(w, panes)) {
				o.p.count.WindowsEvict++
			}
		})
		l.forget(mark)
	}

	o.panes.removeBefore(mark)
}

// packClosed packs the windows that only wait for late rows. It gives up the oldest ones beyond MaxClosedBytes, and
// rows for those are late from then on.
func (o *paneOp) packClosed() {
	if o.late.allowed == 0 || o.log.emitted == noMark || o.log.dirty {
		return
	}
	o.panes.packClosed(o.log.emitted)
	if n, end := o.panes.evictOverBudget(o.p.opt.MaxClosedBytes); n > 0 {
		o.p.count.ClosedEvict += uint64(n)
		o.log.markLost(end)
	}
}
