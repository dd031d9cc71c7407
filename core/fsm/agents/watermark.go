package agents

import (
	"cmp"
	"encoding/binary"
	"slices"
	"strings"

	"github.com/zeebo/xxh3"

	"signalbox/edge/wire"
	"signalbox/engine"
	"signalbox/internal/feature"
)

// This file derives the watermark of each stream from the frontiers of its agents, and tells the engine about it in a
// certificate. The watermark waits for awaited agents. It may pass expected ones, which the certificate then lists as
// missing. Both terms are defined at wait.

const (
	// reviewInterval is the time between reviews. A review looks at all agents and streams, which is how silence takes
	// effect.
	reviewInterval = second / 4
	// maxStreams bounds the streams that agents can add.
	maxStreams = wire.MaxStreams
	// nobody is the ordinal that means "no agent".
	nobody = -1
)

// watermark is the state of one stream. It is recomputed in each review, and between reviews if it is dirty. Which
// events set dirty decides in which entry a certificate appears, so it is part of the replicated behaviour.
type watermark struct {
	name string
	certificate
	holder    int   // the ordinal of the awaited agent with the lowest frontier, or nobody
	holderLow nanos // that frontier
	dirty     bool
}

// certificate is what the engine was last told about a stream.
type certificate struct {
	low               int64 // the watermark; it goes back only when the cluster's clock does
	awaited, expected int
	missing           uint64 // hash of the expected agents that are behind low; 0 = there are none
}

// reset sets a watermark directly, instead of deriving it from frontiers. Inverting the hash makes the next certificate
// differ, so that the engine gets it. A flag would be plainer, but snapshots of released levels hold this value.
func (w *watermark) reset(low int64) {
	w.low = low
	w.missing = ^w.missing
	w.dirty = true
}

func (r *registry) findStream(name string) int {
	return slices.IndexFunc(r.streams, func(w watermark) bool { return w.name == name })
}

// addStream returns the position of a stream, which it adds if it is new.
func (t *Tracker) addStream(name string) int {
	if i := t.findStream(name); i >= 0 {
		return i
	}
	t.streams = append(t.streams, watermark{name: name, low: unset, holder: nobody})
	return len(t.streams) - 1
}

// Import starts the watermark of a stream that no agent has sent, so that it follows the clock. Otherwise the last
// imported windows would stay open.
func (t *Tracker) Import(c Clock, name string) {
	begun := func(w watermark) bool { return strings.EqualFold(w.name, name) && w.low != unset }
	if !slices.ContainsFunc(t.streams, begun) {
		i := t.addStream(name)
		t.streams[i].reset(c.Now - t.limits.IdleTimeout)
	}
}

// respelled reports whether agents have named stream i in another letter case after an import started its watermark.
// Only the agents' watermark then counts.
func (t *Tracker) respelled(i int) bool {
	same := func(w watermark) bool { return strings.EqualFold(w.name, t.streams[i].name) }
	return t.features.Has(feature.RecomputeJobs) && slices.ContainsFunc(t.streams[i+1:], same)
}

// markHeldBy marks the streams dirty that an agent holds back, or now would. In a large fleet they wait for the next
// review instead.
func (t *Tracker) markHeldBy(a *agent) {
	if t.features.Has(feature.DeviceWatermarks) && len(t.agents) > t.limits.LargeFleet {
		return
	}
	for _, f := range a.frontiers {
		if w := &t.streams[f.stream]; w.holder == a.ordinal || w.holder == nobody || f.low < w.holderLow {
			w.dirty = true
		}
	}
}

// Certify returns what the engine must get with this entry: the certificates that have changed, sorted by stream, and
// the frontiers. Both are read-only, and valid until BeginEntry.
func (t *Tracker) Certify(c Clock) (certificates []engine.Certified, frontiers []engine.Frontier) {
	elapsed := (c.Now/reviewInterval - t.reviewed) * reviewInterval
	if elapsed != 0 {
		t.review(c)
	}

	if !slices.ContainsFunc(t.streams, func(w watermark) bool { return w.dirty }) {
		return nil, t.changed
	}

	t.reindex(c)
	for i := range t.streams {
		if !t.streams[i].dirty {
			continue
		}
		if x, changed := t.certifyStream(c, i, elapsed); changed {
			certificates = append(certificates, x)
		}
	}
	slices.SortFunc(certificates, func(a, b engine.Certified) int { return cmp.Compare(a.Stream, b.Stream) })
	return certificates, t.changed
}

// review applies what the mere passing of time changes, and has all watermarks recomputed.
func (t *Tracker) review(c Clock) {
	t.reviewed = c.Now / reviewInterval
	if t.features.Has(feature.BoundedWaiting) {
		t.dropForbidden(c)
		t.measureLags(c)
		t.parkSilent(c)
	}
	for i := range t.streams {
		t.streams[i].dirty = true
	}
}

// certifyStream recomputes the certificate of stream i. elapsed is the time since the previous review, or 0 if this
// entry has no review.
func (t *Tracker) certifyStream(c Clock, i int, elapsed int64) (_ engine.Certified, changed bool) {
	w := &t.streams[i]
	ranking := &t.index.rankings[i]
	m := ranking.minimum()
	w.dirty = false
	w.holder = m.holder
	w.holderLow = m.awaitedLow

	low := t.nextLow(c, w.low, &m, elapsed)
	if low == unset || (m.expected == 0 && t.respelled(i)) {
		return engine.Certified{}, false
	}

	missing, hash := ranking.missingAt(low, &t.index.visits)
	was := w.certificate
	w.certificate = certificate{low, m.awaited, m.expected, hash}
	return engine.Certified{Stream: w.name, LowWater: low, AgentsComplete: m.awaited, AgentsExpected: m.expected,
		Behind: missing}, w.certificate != was
}

// nextLow returns the new value of a watermark, which is normally the lowest awaited frontier. If no agent is awaited,
// the watermark continues from its last value at the pace of the clock. That way neither old event times nor the
// cluster's own downtime make it jump over a backlog.
func (t *Tracker) nextLow(c Clock, low int64, m *minimum, elapsed int64) int64 {
	onlyBacklogs := m.expected > 0 && !m.absent
	begun := low > unset/1000 // an unset frontier, converted to µs, gives a watermark of at most this value
	switch {
	case c.Doubtful && low != unset:
		return low
	case m.holder != nobody:
		return max(low, m.awaitedLow.micros())
	case !t.features.Has(feature.DeviceWatermarks), c.Resumed, onlyBacklogs, !begun:
		return low
	}

	byClock := min(low+elapsed, c.Now-t.limits.IdleTimeout)
	return max(low, byClock)
}

// hashMissing returns 0 for an empty list, and a nonzero hash for any other.
func hashMissing(list []engine.Behind) uint64 {
	if len(list) == 0 {
		return 0
	}
	var h xxh3.Hasher
	var low [8]byte
	for i := range list {
		binary.LittleEndian.PutUint64(low[:], uint64(list[i].Low))
		_, _ = h.Write(low[:]) // it never fails
		_, _ = h.WriteString(list[i].Agent)
		_, _ = h.WriteString(list[i].Reason)
	}
	return max(1, h.Sum64())
}
