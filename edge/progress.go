package edge

import (
	"cmp"
	"maps"
	"math"
	"time"

	"signalbox/edge/session"
	"signalbox/edge/source"
	"signalbox/edge/wire"
)

// nothing is the frontier that certifies no time at all.
const nothing = 1

// partID names a partition, shard or queue of one source.
type partID struct {
	origin int
	name   string
}

// partFront is how far one of them has come in event time. Order holds only within a part.
type partFront struct {
	newest  int64     // event time, ns
	reading time.Time // when the last reading arrived, or else the first message
	replay  *replay   // nil = it has caught up since it was last disconnected
	round   uint64    // of sourceLimit in which it was last reported
}

// replay is the time after an outage in which a server that confirms nothing may be sending what it has kept. It ends
// with a reading from after the outage, or after replayQuiet of connected time without a reading.
type replay struct {
	resumed, seen time.Time // when the current connection was first and last seen; zero = there is none
	quiet         time.Duration
}

const replayQuiet = 2 * time.Second

func (l *loop) partFront(id partID) *partFront {
	if l.parts[id] == nil {
		l.parts[id] = &partFront{newest: nothing}
	}
	return l.parts[id]
}

// noteProgress advances the part of a message that was just decoded. received is the time it was decoded with.
func (a *Agent) noteProgress(m *source.Message, received int64) {
	f := a.loop.partFront(partID{m.Origin, m.Part})
	switch newest := a.decoder.Outcome().Newest; {
	case newest != 0:
		f.newest, f.reading = max(f.newest, min(newest, a.loop.clock.stamp(m.At))), m.At
	case f.reading.IsZero():
		f.reading = m.At
	case m.At.Sub(f.reading) > a.cfg.IdleAfter: // a busy part without readings must not hold the others back
		f.newest = max(f.newest, received)
	}
}

// sourceLimit returns the event time up to which all parts have been read, and whether all are connected.
func (a *Agent) sourceLimit() (limit int64, connected bool) {
	l, now := &a.loop, time.Now()
	limit, connected = math.MaxInt64, true
	l.round++
	for _, p := range source.ProgressOf(a.source) {
		f := l.partFront(partID{p.Origin, p.Part})
		switch f.round = l.round; {
		case p.State == source.Disconnected:
			limit, connected = min(limit, f.newest), false
			f.replay = &replay{quiet: cmp.Or(f.replay, &replay{}).quiet} // a flapping connection must get through it too
		case p.State == source.CaughtUp && !p.Time.IsZero():
			limit = min(limit, max(f.newest, l.clock.stamp(p.Time)))
		case p.State == source.Behind || a.replaying(f, now):
			limit = min(limit, f.newest)
		}
	}
	maps.DeleteFunc(l.parts, func(_ partID, f *partFront) bool { return f.round != l.round })
	return limit, connected
}

// replaying advances the replay of a connected part and reports whether it goes on.
func (a *Agent) replaying(f *partFront, now time.Time) bool {
	r := f.replay
	if r == nil {
		return false
	}
	if r.resumed.IsZero() {
		r.resumed, r.seen = now, now
	}
	r.quiet, r.seen = min(r.quiet+now.Sub(r.seen), now.Sub(f.reading)), now
	if r.quiet >= min(replayQuiet, a.cfg.IdleAfter) || f.newest >= a.loop.clock.stamp(r.resumed) {
		f.replay = nil
	}
	return f.replay != nil
}

// certify returns the frontiers, held back by unsent readings (see unsent) and by the slowest part of any source.
func (a *Agent) certify(sealing *group, more bool, s session.Silence) (list []wire.Frontier, others int64) {
	limit, _ := a.sourceLimit()
	if oldest, some := a.unsent(sealing, more); some {
		limit = min(limit, oldest)
	}
	return a.loop.fronts.Certify(limit, true, s)
}
