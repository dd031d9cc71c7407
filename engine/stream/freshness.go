package stream

import (
	"slices"

	"signalbox/engine/plan/window"
)

// Alert rules ignore a reading that is older than Entry.MaxAge when it arrives. But a result may also be old only
// because the query has made it wait for the watermark, and must then still alert. Such a result is called timely.

// timelyTimes has the event times of the timely results of the current entry. It stores times because they, unlike row
// IDs, survive the joins and aggregates above the operator that held the row.
type timelyTimes struct {
	times   []int64
	sorted  int           // len(times) when it was last sorted
	windows []window.Span // every time within one of these is timely too
}

func (t *timelyTimes) reset() {
	t.times = t.times[:0]
	t.sorted = 0
	t.windows = t.windows[:0]
}

// Timely reports whether a result of the last entry with this event time stems from readings that arrived in time
// to alert.
func (p *Pipeline) Timely(at int64) bool {
	t := &p.timely
	if t.sorted < len(t.times) {
		slices.Sort(t.times)
		t.sorted = len(t.times)
	}

	_, found := slices.BinarySearch(t.times, at)
	return found || slices.ContainsFunc(t.windows, func(w window.Span) bool { return w.Start <= at && at <= w.End }) ||
		slices.ContainsFunc(p.scans, func(sc *scanOp) bool { return sc.timely != nil && sc.timely(at) })
}

// noteTimelyArrival records whether a row with the event time at, which is about to wait in a slot, has arrived in time
// to alert.
func (p *Pipeline) noteTimelyArrival(s *rowStore, slot int32, at int64) {
	s.timely[slot] = p.maxAge > 0 && (at >= p.now-p.maxAge || p.Timely(at))
}

// noteTimelyRelease marks the time of a stored row as timely in this entry, if the row arrived in time. times is
// indexed by slot.
func (p *Pipeline) noteTimelyRelease(s *rowStore, slot int32, times []int64) {
	if s.timely[slot] && int(slot) < len(times) {
		p.timely.times = append(p.timely.times, times[slot])
	}
}

// maxStall is how long (µs) the watermark of the fleet may have waited for a silent agent.
const maxStall = 60 * 1_000_000

// noteTimelyWindow marks a window that is emitted for the first time as timely, unless it closes later than MaxAge and
// maxStall allow.
func (p *Pipeline) noteTimelyWindow(m *mark, w window.Span) {
	onSchedule := func(sc *scanOp) bool { return sc.certified && w.End >= sc.certifiedEnd(m, p.now-p.maxAge-maxStall) }
	if p.maxAge > 0 && slices.ContainsFunc(p.scans, onSchedule) {
		p.timely.windows = append(p.timely.windows, w)
	}
}
