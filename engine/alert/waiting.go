package alert

import (
	"cmp"
	"slices"

	"signalbox/engine/codec"
	"signalbox/engine/column"
)

const (
	// maxWaiting bounds what waits for the backlog, per key. Beyond it the merge is abandoned.
	maxWaiting = 256
	// runGap (µs) is too short for an outage. Of equal readings this close together, only the first and last wait.
	runGap = 10 * 1_000_000
	// maxSilence (µs) is the longest gap that a published episode spans to the next live reading.
	maxSilence = 3600 * 1_000_000
)

// waitingKind is part of the snapshot format: append, never renumber.
type waitingKind uint8

const (
	liveReading   waitingKind = iota
	liveRun                   // the last of equal live readings, with the extremes of all but the first
	resentReading             // too old for the live alert, but newer than the backlog
	liveRecord                // the live alert has ended an episode, which texts describes
	liveStop                  // something other than a reading has ended the live alert, for the reason in texts.why
)

// waiting is something that has overtaken a backlog, and waits until the past of its key gets there.
type waiting struct {
	kind          waitingKind
	at            int64
	cond, resolve tri
	texts         texts // extra is never changed in place
}

func (x *waiting) fields(f *codec.Fields) {
	f.Pass((*uint8)(&x.kind), &x.at, (*uint8)(&x.cond), (*uint8)(&x.resolve))
	x.texts.fields(f, snapshotVersion)
}

func (x *waiting) isLive() bool { return x.kind == liveReading || x.kind == liveRun }

// repeats reports whether a live reading says the same as the one before it.
func (x *waiting) repeats(before *waiting, w timing) bool {
	same := x.cond == before.cond && x.resolve == before.resolve
	return same && x.isLive() && before.isLive() && x.at-before.at <= min(runGap, cmp.Or(w.keep, runGap))
}

// enqueue adds to the merge of a key, if it has one.
func (r *ruleState) enqueue(k int32, x waiting) {
	p := r.mergeOf(k)
	if p == nil {
		return
	}
	n := len(p.waiting)
	for n > 0 && p.waiting[n-1].at > x.at {
		n--
	}
	if n > 0 && x.repeats(&p.waiting[n-1], r.w) {
		x.kind = liveRun
		if before := &p.waiting[n-1]; before.kind == liveRun {
			x.texts.extremes.merge(before.texts.extremes)
			*before = x
			return
		}
	}
	p.waiting = slices.Insert(p.waiting, n, x)
	r.await(k)
}

// enqueueReading is enqueue for row i, which counts as of t.
func (s *Set) enqueueReading(r *ruleState, k int32, v *view, i int, t int64, kind waitingKind) {
	if !v.informs(i) {
		return
	}
	x := waiting{kind: kind, at: t, cond: truth(v.cond, i), resolve: truth(v.resolve, i)}
	keepTexts(&x.texts, v, i)
	x.texts.extremes.add(v.number, i)
	r.enqueue(k, x)
	if len(r.mergeOf(k).waiting) > maxWaiting {
		s.abandonMerge(r, k)
	}
}

// drain lets the past of a key evaluate what waits, for as long as that is due.
func (s *Set) drain(r *ruleState, k int32, due func(at int64) bool) {
	for p := r.mergeOf(k); len(p.waiting) > 0 && due(p.waiting[0].at); {
		r.changing(k)
		switch x := &p.waiting[0]; x.kind {
		case liveRecord:
			s.passPast(r, k, x.at)
			s.checkRecord(r, k, x)
		case liveStop:
			s.passPast(r, k, x.at)
			s.endPast(r, k, x.at, x.texts.why)
		case resentReading:
			s.replay(r, k, x.view(), 0)
		default:
			s.replayLive(r, k, x)
		}
		p.waiting = p.waiting[1:]
	}
}

// replayLive gives the past a reading that the live alert has evaluated.
func (s *Set) replayLive(r *ruleState, k int32, x *waiting) {
	p := r.mergeOf(k)
	switch {
	case !p.active():
	case p.texts.published && x.at > later(p.last, maxSilence):
		s.endPast(r, k, p.last, noLaterReading)
	case x.kind == liveRun && x.cond == yes:
		p.seen = x.at
		p.due = p.deadline(r.w.past())
	}
	s.replay(r, k, x.view(), 0)
	if x.cond == yes {
		p.texts.lastLive = x.at
		p.texts.extremes.merge(x.texts.extremes)
	}
}

// view returns the reading as a row.
func (x *waiting) view() *view {
	cell := func(t column.Type, d column.Datum) *column.Column {
		c := column.New(t, 1)
		c.Append(d)
		return c
	}
	flag := func(t tri) *column.Column { return cell(flagType, onlyIf(t != null, column.Bool(t == yes))) }
	tx := &x.texts
	v := &view{time: cell(timeType, column.I64(x.at)), cond: flag(x.cond), resolve: flag(x.resolve),
		value: cell(textType, optional(tx.value)), limit: cell(textType, optional(tx.limit)),
		number: cell(numberType, onlyIf(tx.extremes.Known, column.F64(tx.extremes.Min)))}
	for _, text := range tx.extra {
		v.extra = append(v.extra, cell(textType, optional(text)))
	}
	return v
}
