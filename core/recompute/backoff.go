package recompute

import (
	"slices"
	"sync"
	"time"

	"signalbox/core/fsm"
	"signalbox/engine"
)

// A device can be late with every reading, as a charger is that stamps the start of a long session. This file keeps such
// a device from causing one repair after another. It only postpones repairs, so a wrong guess loses no reading.

const (
	firstBackoff = 15 * time.Second // the wait after the first repair of a series; it doubles with each further one
	maxBackoff   = time.Hour
	seriesEnds   = 10 * time.Minute // a series ends if no row is late for this long, and for as long as its wait
	repeatsWait  = 24 * time.Hour   // the wait of a backlog that only repeats the readings of the last repair
	maxSeries    = 32               // for each table; the least recently repaired one is forgotten
)

// series is a sequence of repairs of one table, each of which was near the one before in event time.
type series struct {
	last     engine.Backlog // what the last repair included
	repaired int64          // when that repair ended, µs
	wait     time.Duration  // how long the next one waits from then on
}

func (s *series) isNear(b *fsm.Backlog) bool { return b.Times().Overlaps(widened(s.last.Times())) }

// backoff remembers the recent series of each table. It is not replicated, so a new leader begins without waits.
type backoff struct {
	mu     sync.Mutex
	series map[string][]series // by table, in the order of their last repairs
}

// postpones reports whether a backlog has to wait because of an earlier repair.
func (o *backoff) postpones(b *fsm.Backlog, now int64) bool {
	o.mu.Lock()
	defer o.mu.Unlock()

	return slices.ContainsFunc(o.series[b.Table], func(s series) bool {
		wait := s.wait
		if b.Repeats(&s.last) {
			wait = repeatsWait
		}
		return s.isNear(b) && elapsed(s.repaired, now) < wait
	})
}

// noteRepair records that a backlog was repaired. That continues the series that are near it, or begins one.
func (o *backoff) noteRepair(b *fsm.Backlog, now int64) {
	o.mu.Lock()
	defer o.mu.Unlock()

	next := series{last: b.Backlog, repaired: now, wait: firstBackoff}
	var others []series
	for _, s := range o.series[b.Table] {
		if !s.isNear(b) {
			others = append(others, s)
		} else if b.Arrived-s.repaired <= max(s.wait, seriesEnds).Microseconds() {
			next.wait = max(next.wait, min(2*s.wait, maxBackoff))
		}
	}

	if o.series == nil {
		o.series = map[string][]series{}
	}
	o.series[b.Table] = append(others[max(0, len(others)+1-maxSeries):], next)
}
