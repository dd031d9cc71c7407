package stream

import (
	"cmp"
	"slices"
	"sort"

	"signalbox/engine/column/codec"
	"signalbox/engine/plan/window"
)

// emissionLog records which windows of a paneOp were emitted, and which of their rows must be emitted again. It keeps
// no values. A row is emitted again for one of two reasons:
//
//   - Late rows have changed it. A sweep (paneOp.revise) emits all such revisions together.
//   - It is provisional: it said that agents were missing, and they have delivered since (paneOp.emitFinal).
//
// For example, the window 08:00–08:01 is emitted as provisional while a bus is in a tunnel. The backlog of the bus
// makes the log dirty, and the next sweep revises the rows that changed. Once the bus has certified past 08:01, the
// remaining rows are repeated as final. After allowed_lateness, the window is forgotten and moves to closed.
//
// Sets of rows are bitsets that are indexed by group.
type emissionLog struct {
	shared       bool // windows share panes, and late rows may change them
	listed       bool // these are the windows of the query, which Pipeline.Windows lists
	repeatsFinal bool // provisional rows are emitted once more when they become final
	maxClosed    int  // limit on len(closed)

	// emitted is the watermark up to which windows were emitted: exactly those that end at or before it. It never falls.
	emitted int64
	// lost is the time up to which windows are given up, for example because the byte budget has evicted their state.
	// Windows that end at or before it take no rows and are not emitted again.
	lost int64
	// passes counts the emitting passes in update and complete mode, and sweeps those that emitted revisions in append
	// mode. Revision numbers are derived from both; see paneOp.revision.
	passes uint32
	sweeps uint32

	dirty     bool            // late rows have changed emitted windows since the last sweep
	pending   []pendingWindow // empty unless dirty
	revisedAt int64           // tick of the last sweep

	// windows has the records of emitted windows, sorted by end and start. All of them end after forgotten.
	windows []emittedWindow
	// nextProvisional is the end of the first window that has rows to repeat as final, or never.
	nextProvisional int64
	// emittingFinal is set while final rows are due, which can take several entries.
	emittingFinal bool

	// forgotten is the time up to which windows were forgotten.
	forgotten int64
	// closed describes the most recently forgotten windows, oldest first.
	closed []WindowInfo
}

// emittedWindow is the record of a window that was emitted and is not forgotten yet. A window gets a record only once
// it is provisional or revised.
type emittedWindow struct {
	span        window.Span
	provisional bool     // some of its rows still say that agents are missing
	rows        []uint64 // the provisional rows; nil means all rows
	revisions   uint32
}

// pendingWindow is a sliding window that was first emitted while a sweep was pending. The changes that its shared panes
// had at that time are already in its rows, so it must track later changes by itself.
type pendingWindow struct {
	span    window.Span
	changed []uint64 // rows that have changed since the first emission
	emitted []uint64 // rows of the first emission
}

func newEmissionLog(rows int) emissionLog {
	return emissionLog{maxClosed: rows, emitted: noMark, lost: noMark, forgotten: noMark, revisedAt: noMark, nextProvisional: never}
}

// noteChange records that rows have changed some groups in a pane of emitted windows.
func (l *emissionLog) noteChange(pn *pane, gids []int32) {
	l.dirty = true
	for i := range l.pending {
		x := &l.pending[i]
		if pn.span.Start < x.span.Start || pn.span.Start >= x.span.End {
			continue
		}

		x.changed = grown(x.changed, len(pn.touched))
		for _, g := range gids {
			x.changed[g>>6] |= 1 << (g & 63)
		}
	}
}

// changedRows returns the rows of a window that have changed since they were emitted, in the memory of mask.
func (l *emissionLog) changedRows(w window.Span, panes []*pane, mask []uint64) []uint64 {
	if x := l.pendingOf(w); x != nil {
		return append(mask[:0], x.changed...)
	}
	return touchedIn(panes, mask[:0])
}

func (l *emissionLog) pendingOf(w window.Span) *pendingWindow {
	if i := slices.IndexFunc(l.pending, func(x pendingWindow) bool { return x.span == w }); i >= 0 {
		return &l.pending[i]
	}
	return nil
}

// emittedRows returns the rows that a window has emitted so far, in the memory of mask. That excludes the groups that
// late rows have created since.
func (l *emissionLog) emittedRows(w window.Span, panes []*pane, mask []uint64) []uint64 {
	if x := l.pendingOf(w); x != nil {
		return append(mask[:0], x.emitted...)
	}

	mask = mask[:0]
	for _, pn := range panes {
		mask = grown(mask, len(pn.has))
		for i, word := range pn.has {
			if i < len(pn.fresh) {
				word &^= pn.fresh[i]
			}
			mask[i] |= word
		}
	}
	return mask
}

// swept notes that every change was emitted.
func (l *emissionLog) swept() {
	l.dirty = false
	l.pending = nil
}

// compareEnd orders windows by their end, and then by their start.
func compareEnd(a emittedWindow, w window.Span) int {
	if c := cmp.Compare(a.span.End, w.End); c != 0 {
		return c
	}
	return cmp.Compare(a.span.Start, w.Start)
}

// recordOf returns the record of a window, and creates it if necessary.
func (l *emissionLog) recordOf(w window.Span) *emittedWindow {
	i, found := slices.BinarySearchFunc(l.windows, w, compareEnd)
	if !found {
		l.windows = slices.Insert(l.windows, i, emittedWindow{span: w})
	}
	return &l.windows[i]
}

// noteFirst records the first emission of a window. all is the set of its rows.
func (l *emissionLog) noteFirst(w window.Span, all []uint64, c Completeness) {
	if l.shared && l.dirty {
		l.pending = append(l.pending, pendingWindow{span: w, emitted: slices.Clone(all)})
	}
	if l.repeatsFinal && c.Known && !c.final() {
		l.markProvisional(l.recordOf(w), nil)
	}
}

// markProvisional sets the provisional rows of a window. nil means all rows.
func (l *emissionLog) markProvisional(r *emittedWindow, rows []uint64) {
	r.provisional = true
	r.rows = rows
	l.nextProvisional = min(l.nextProvisional, r.span.End)
}

// noteRevision records that some rows of a window were emitted again, with completeness c. all is the set of all its
// rows.
func (l *emissionLog) noteRevision(w window.Span, all, rows []uint64, c Completeness) {
	if !l.listed {
		return
	}

	r := l.recordOf(w)
	r.revisions++
	switch {
	case !l.repeatsFinal || !c.Known:
	case !c.final():
		l.addProvisional(r, rows)
	case r.provisional:
		r.markFinal(all, rows)
	}
}

// addProvisional adds to the provisional rows of a window.
func (l *emissionLog) addProvisional(r *emittedWindow, rows []uint64) {
	if !r.provisional {
		l.markProvisional(r, slices.Clone(rows))
	} else if r.rows != nil {
		r.rows = orWords(r.rows, rows)
	}
}

// firstFrom returns the index in l.windows of the first window that ends at or after end.
func (l *emissionLog) firstFrom(end int64) int {
	return sort.Search(len(l.windows), func(i int) bool { return l.windows[i].span.End >= end })
}

// markFinal removes rows from the provisional rows of the window. all is the set of all its rows.
func (r *emittedWindow) markFinal(all, rows []uint64) {
	if r.rows == nil {
		r.rows = slices.Clone(all)
	}
	withoutWords(r.rows, rows)
	if !anyBit(r.rows) {
		r.provisional = false
		r.rows = nil
	}
}

// awaitsFinal reports whether a window has rows to repeat as final. A window that has lost state never has, because the
// remainder would be emitted as if it were everything.
func (l *emissionLog) awaitsFinal(r *emittedWindow) bool { return r.provisional && r.span.End > l.lost }

// findProvisional advances nextProvisional to the first window that still has rows to repeat as final.
func (l *emissionLog) findProvisional() {
	from := l.firstFrom(l.nextProvisional)
	l.nextProvisional = never
	for i := from; i < len(l.windows); i++ {
		if l.awaitsFinal(&l.windows[i]) {
			l.nextProvisional = l.windows[i].span.End
			return
		}
	}
}

// markLost gives up the windows that end at or before end.
func (l *emissionLog) markLost(end int64) {
	l.lost = max(l.lost, end)
	l.findProvisional()
}

// incomplete counts the windows whose rows still say that agents were missing.
func (l *emissionLog) incomplete() (n int64) {
	for i := range l.windows {
		if l.windows[i].provisional {
			n++
		}
	}
	return n
}

// forget drops the records of windows that end at or before mark.
func (l *emissionLog) forget(mark int64) {
	l.forgotten = mark
	if k := sort.Search(len(l.windows), func(i int) bool { return l.windows[i].span.End > mark }); k > 0 {
		l.windows = slices.Delete(l.windows, 0, k)
		l.findProvisional()
	}
}

// keepClosed adds a forgotten window to the list that users can query. It reports whether that has evicted the oldest
// one.
func (l *emissionLog) keepClosed(x WindowInfo) (evicted bool) {
	if x.State != windowFinal {
		x.State = windowClosed
	}

	l.closed = append(l.closed, x)
	if len(l.closed) > l.maxClosed {
		l.closed = l.closed[1:]
		return true
	}
	return false
}

func (l *emissionLog) saveOrLoad(f *fields) {
	f.Pass(&l.emitted, &l.revisedAt, &l.dirty, &l.sweeps, &l.passes, &l.lost, &l.forgotten, &l.emittingFinal)
	codec.List(&f.Fields, &l.windows, func(r *emittedWindow) {
		f.Pass(&r.span.Start, &r.span.End, &r.provisional, &r.rows, &r.revisions)
	})
	codec.List(&f.Fields, &l.pending, func(x *pendingWindow) { f.Pass(&x.span.Start, &x.span.End, &x.changed, &x.emitted) })
	codec.List(&f.Fields, &l.closed, func(x *WindowInfo) {
		f.Pass(&x.Start, &x.End)
		codec.As[int64](&f.Fields, &x.Rows)
		codec.As[int64](&f.Fields, &x.Complete, &x.Expected)
		codec.As[int64](&f.Fields, &x.Revisions)
		f.Pass(&x.Known, &x.State, &x.Missing)
	})

	if f.R == nil {
		return
	}

	for i := range l.windows {
		f.fits(i == 0 || compareEnd(l.windows[i-1], l.windows[i].span) < 0)
	}
	// nextProvisional is not stored. Search for it from the first window on.
	l.nextProvisional = noMark
	l.findProvisional()
}
