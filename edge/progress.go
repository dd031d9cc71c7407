package edge

import (
	"cmp"
	"maps"
	"math"
	"slices"
	"time"

	"signalbox/edge/decode"
	"signalbox/edge/session"
	"signalbox/edge/source"
	"signalbox/engine/column"
)

// noProgress is the frontier that certifies no time at all. It is the earliest time other than 0, which means unknown.
const noProgress = 1

// progress tracks how far the sources have been read, in event time. That limits the frontiers, which tell the core up
// to which event time it has all readings of a stream. In this file, a part is a partition, shard or queue of a source.
type progress struct {
	*env
	sources func() []source.Progress
	fronts  session.Frontiers
	parts   map[partID]*partFront
	round   uint64 // counts the calls of eachLimit

	// latestStart is the latest start of this boot (see timeline.Basis) by which a message was timestamped. If the
	// core's time shows that the boot began earlier, onTimeLearnt moves the parts back by the difference.
	latestStart int64
}

// partID names a partition, shard or queue of one source.
type partID struct {
	origin int
	name   string
}

// partFront is how far one part has been read, in event time. Messages are ordered only within a part.
type partFront struct {
	newest  int64     // event time, ns
	reading time.Time // when the last reading arrived, or else the first message
	replay  *replay   // nil if the part has caught up since it was last disconnected
	backlog bool      // its messages have waited for the agent
	round   uint64    // the last progress.round in which a source listed the part
}

// replay is the period after an outage in which a server may still be sending what it has queued. It is needed for
// servers that never confirm that the agent has caught up, such as MQTT brokers. It ends with a reading from after the
// outage, or after replayQuiet of connected time without a reading.
type replay struct {
	resumed, seen time.Time     // when the current connection was first and last seen; zero if there is none
	quiet         time.Duration // connected time since the last reading
}

const replayQuiet = 2 * time.Second

func (p *progress) partFront(id partID) *partFront {
	if p.parts[id] == nil {
		p.parts[id] = &partFront{newest: noProgress}
	}
	return p.parts[id]
}

// noteMessage advances the part of a message that was just decoded. received is the receive time that it was decoded
// with. newest is its newest event time, or 0 if it had no readings.
func (p *progress) noteMessage(m *source.Message, received, newest int64) {
	p.latestStart = max(p.latestStart, p.clock.model.Time(0))
	f := p.partFront(partID{m.Origin, m.Part})
	switch {
	case newest != 0:
		f.newest, f.reading = max(f.newest, min(newest, p.clock.stamp(m.At))), m.At
	case f.reading.IsZero():
		f.reading = m.At
	case m.At.Sub(f.reading) > p.cfg.IdleAfter: // a busy part without readings must not hold the others back
		f.newest = max(f.newest, received)
	}
}

// sourceLimit returns the event time up to which all parts have been read, and whether all are connected. Some callers
// only want its side effect: it notices outages, and advances the replays after them.
func (p *progress) sourceLimit() (limit int64, connected bool) {
	limit = math.MaxInt64
	connected = p.eachLimit(func(_ int, part int64) { limit = min(limit, part) })
	return limit, connected
}

// eachLimit calls limit for each part that may have unread messages, with the event time up to which it has been read.
// It forgets parts that no source lists any more.
func (p *progress) eachLimit(limit func(origin int, at int64)) (connected bool) {
	now := time.Now()
	connected = true
	p.round++
	for _, part := range p.sources() {
		f := p.partFront(partID{part.Origin, part.Part})
		f.round = p.round
		switch {
		case part.State == source.Disconnected:
			limit(part.Origin, f.newest)
			connected = false
			// The quiet time carries over, so that a flapping connection finishes its replay too.
			f.replay = &replay{quiet: cmp.Or(f.replay, &replay{}).quiet}
		case part.State == source.CaughtUp && !part.Time.IsZero():
			limit(part.Origin, max(f.newest, p.clock.stamp(part.Time)))
		case part.State == source.Behind || p.replaying(f, now):
			limit(part.Origin, f.newest)
		}

		// A server that reports times tells how long the messages have waited. With others, that follows an outage.
		if part.Time.IsZero() {
			f.backlog = f.replay != nil
		} else {
			f.backlog = part.State != source.CaughtUp && now.Sub(part.Time) > p.cfg.IdleAfter
		}
	}

	maps.DeleteFunc(p.parts, func(_ partID, f *partFront) bool { return f.round != p.round })
	return connected
}

// replaying advances the replay of a connected part and reports whether it goes on.
func (p *progress) replaying(f *partFront, now time.Time) bool {
	r := f.replay
	if r == nil {
		return false
	}

	if r.resumed.IsZero() {
		r.resumed = now
		r.seen = now
	}

	// Add the time since the last call, but count nothing from before the last reading.
	r.quiet = min(r.quiet+now.Sub(r.seen), now.Sub(f.reading))
	r.seen = now

	if r.quiet >= min(replayQuiet, p.cfg.IdleAfter) || f.newest >= p.clock.stamp(r.resumed) {
		f.replay = nil
	}
	return f.replay != nil
}

// noteReadings advances the frontiers of the readings' streams, and returns a lower bound of their event times.
func (p *progress) noteReadings(readings []*column.Batch, received int64, arrived time.Time) (oldest int64) {
	oldest = received
	beyond := p.fronts.Beyond
	measurable := p.clock.model.Learnt() && !p.catchingUp()
	for _, b := range readings {
		if b.Schema.Name == decode.RejectedStream || b.Schema.Time < 0 {
			continue
		}
		if first, last, ok := decode.Times(b); ok {
			if measurable {
				p.fronts.NoteDelays(b.Schema.Name, b.Cols[b.Schema.Time].I64[:b.Len], received)
			}
			// The core replaces an event time in the future with the receive time.
			p.fronts.Note(b.Schema.Name, min(last, received), p.clock.elapsed(arrived))
			oldest = min(oldest, first)
		}
	}

	if p.fronts.Beyond != beyond {
		p.log.Warn(tooManyStreams(p.fronts.Beyond))
	}
	return oldest
}

// catchingUp reports whether some part was delivering a backlog when eachLimit last looked. The age of those readings
// says nothing about their usual delay.
func (p *progress) catchingUp() bool {
	for _, f := range p.parts {
		if f.backlog {
			return true
		}
	}
	return false
}

// behind reports whether a partition, shard or queue has unread messages. MQTT has no named parts.
func (p *progress) behind() bool {
	return slices.ContainsFunc(p.sources(), func(x source.Progress) bool {
		return x.State == source.Behind && x.Part != ""
	})
}
