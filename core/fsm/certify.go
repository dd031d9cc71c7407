package fsm

import (
	"cmp"
	"encoding/binary"
	"math"
	"slices"
	"strings"

	"github.com/zeebo/xxh3"

	"signalbox/edge/wire"
	"signalbox/engine"
	"signalbox/engine/column"
	"signalbox/engine/stream"
)

// Times of certification, in µs of tick time.
const (
	DefaultIdleTimeout = 30 * 1_000_000     // an agent silent for this long leaves the minimum
	recertifyEvery     = 250_000            // idle agents and counts are looked at this often
	maxLowAhead        = 5 * 60 * 1_000_000 // a frontier further ahead of the tick is not believed: its clock is wrong, and says nothing about others
)

// certified is the state of one stream's certified watermark.
type certified struct {
	name               string
	low                int64 // µs, published; goes back only with the clock
	complete, expected int
	holder             int   // ord of the agent that holds the minimum, -1 = none
	holderLow          int64 // ns
	dirty              bool
	behind             uint64 // hash of those behind low, as the engine knows them; 0 = nobody
}

func (s *state) streamNamed(name string) int {
	for i := range s.streams {
		if s.streams[i].name == name {
			return i
		}
	}
	s.streams = append(s.streams, certified{name: name, low: math.MinInt64, holder: -1, dirty: true})
	return len(s.streams) - 1
}

// certify takes an agent's frontiers, once everything they speak about is applied. Nobody certifies what has not happened
// yet: a mark ahead of the tick counts as the tick, so that one fast clock behind a gateway closes nobody's windows early.
func (s *state) certify(a *agent, fs []wire.Frontier, readings []engine.StreamBatch) {
	for _, f := range fs {
		if !s.mayCertify(a, f.Stream, readings) {
			continue
		}
		if len(s.streams) >= maxStreams && !slices.ContainsFunc(s.streams, func(c certified) bool { return c.name == f.Stream }) {
			if !s.beyond {
				s.beyond = true
				s.notify("there are more than %d streams: nobody certifies %s, which agent %s sends, and every later one, so their windows wait for no agent", maxStreams, f.Stream, a.name)
			}
			continue // an agent naming ever new streams certifies nothing
		}
		i := s.streamNamed(f.Stream)
		j := slices.IndexFunc(a.fronts, func(x front) bool { return x.stream == i })
		if j < 0 {
			a.fronts = append(a.fronts, front{stream: i, max: math.MinInt64, low: math.MinInt64})
			j = len(a.fronts) - 1
			s.streams[i].dirty = true // one more is expected
		}
		was := a.fronts[j]
		if column.FloorMicros(f.MaxTime) <= s.tick+maxLowAhead {
			a.fronts[j].max = max(a.fronts[j].max, f.MaxTime)
		}
		if column.FloorMicros(f.LowWater) <= s.tick+maxLowAhead {
			s.advanceFront(&a.fronts[j], min(f.LowWater, s.tick*1000))
		}
		if engine.FeatureAlertEpisodes.At(s.level) {
			sent := max(was.sent, min(f.LowWater, f.MaxTime))
			a.fronts[j].sent = min(sent, a.fronts[j].low)
		}
		if a.fronts[j] != was {
			s.report(a, a.fronts[j], f.LowWater < f.MaxTime)
		}
	}
}

const maxStreams = 1024

// certifyOthers takes the word of an agent for the streams that it does not name: since it was started none of their
// readings came, and it has forgotten that it ever sent them.
func (s *state) certifyOthers(a *agent, hb *wire.Heartbeat) {
	if hb.Others == 0 {
		return
	}
	low := min(hb.Others, s.tick*1000)
	for i := range a.fronts {
		f := &a.fronts[i]
		named := slices.ContainsFunc(hb.Frontiers, func(x wire.Frontier) bool { return x.Stream == s.streams[f.stream].name })
		if !named && low > f.low {
			s.advanceFront(f, low)
			s.report(a, *f, false)
		}
	}
}

// noteNews marks the streams whose watermark may move because of news of an agent: those it holds back, or now would.
func (s *state) noteNews(a *agent) {
	s.heardFrom(a)
	s.revive(a)
	if a.pending != nil && a.pending.Epoch == a.epoch && a.pending.Sent <= a.applied {
		s.certify(a, a.pending.Frontiers, nil)
		s.certifyOthers(a, a.pending)
		a.pending = nil
	}
	if s.level >= frontierLevel && len(s.order) > s.largeFleet {
		return
	}
	for _, f := range a.fronts {
		c := &s.streams[f.stream]
		if c.holder == a.ord || c.holder < 0 || f.low < c.holderLow {
			c.dirty = true
		}
	}
}

func (s *state) heartbeat(a *agent, hb *wire.Heartbeat) Result {
	if hb.Epoch != a.epoch {
		return Result{Verdict: Fenced, Epoch: a.epoch, Seq: a.applied}
	}
	if a.stop == wire.Parked { // its sign-off has overtaken it
		return Result{Verdict: Applied, Epoch: a.epoch, Seq: a.applied}
	}
	a.live, a.back = hb.Live, hb.Backlog
	if hb.Backlog.Readings == 0 {
		a.lane = wire.Live // whatever its last batch was, the backlog is through
	}
	a.edge = edgeCounts{hb.Received, hb.Rejected, hb.Dropped, uint64(hb.Spool)}
	a.pending, a.clocks = hb, hb.Clocks
	if s.boundsWaiting() {
		a.linger, a.sourceBehind = hb.Linger/1000, hb.SourceBehind()
		a.keepsClocks = hb.KeepsClocks
	}
	s.noteNews(a)
	return Result{Verdict: Applied, Epoch: a.epoch, Seq: a.applied}
}

// watermarks returns the streams whose certificate changed, sorted by name.
func (s *state) watermarks(out []engine.Certified) []engine.Certified {
	out = out[:0]
	slot := s.tick / recertifyEvery
	all, elapsed := slot != s.certSlot, (slot-s.certSlot)*recertifyEvery
	s.certSlot = slot
	if all && s.boundsWaiting() {
		s.reviewAgents()
	}
	any := false
	for i := range s.streams {
		any = any || all || s.streams[i].dirty
	}
	if !any {
		return out
	}
	s.scanAgents(all)
	s.arena = s.arena[:0]
	for i := range s.streams {
		c := &s.streams[i]
		if !c.dirty && !all {
			continue
		}
		c.dirty = false
		m := s.minima[i]
		low := c.low
		if m.holder >= 0 && (s.tick >= s.doubt || low == math.MinInt64) {
			low = max(low, column.FloorMicros(m.low))
		}
		if m.holder < 0 && (m.silent || m.expected == 0) {
			low = s.idleWatermark(low, elapsed)
		}
		c.holder, c.holderLow = m.holder, m.low
		if low == math.MinInt64 || m.expected == 0 && s.hasLaterSpelling(i) {
			continue
		}
		var behind []engine.Behind
		if m.lowest < low {
			behind = s.behind(i, low)
		}
		sum := hashBehind(behind)
		if low == c.low && m.complete == c.complete && m.expected == c.expected && sum == c.behind {
			continue
		}
		c.low, c.complete, c.expected, c.behind = low, m.complete, m.expected, sum
		out = append(out, engine.Certified{Stream: c.name, LowWater: low, AgentsComplete: m.complete, AgentsExpected: m.expected, Behind: behind})
	}
	slices.SortFunc(out, func(a, b engine.Certified) int { return cmp.Compare(a.Stream, b.Stream) })
	return out
}

// behind lists the expected agents that have not certified up to the watermark of a stream, the furthest behind
// first: also those that came back and are waited for again, but only for what comes next.
func (s *state) behind(ordinal int, low int64) []engine.Behind {
	from := len(s.arena)
	for _, a := range s.order {
		for _, f := range a.fronts {
			if f.stream != ordinal || column.FloorMicros(f.low) >= low || a.excused() {
				continue
			}
			reason := cmp.Or(s.leftOutOf(a, f), stream.ReasonBehind)
			s.arena = append(s.arena, engine.Behind{Agent: a.name, Reason: reason, Low: column.FloorMicros(f.low)})
		}
	}
	out := s.arena[from:len(s.arena):len(s.arena)]
	slices.SortFunc(out, func(a, b engine.Behind) int {
		if a.Low != b.Low {
			return cmp.Compare(a.Low, b.Low)
		}
		return strings.Compare(a.Agent, b.Agent)
	})
	return out
}

func hashBehind(list []engine.Behind) uint64 {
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

type minimum struct {
	low                int64 // of those that take part
	lowest             int64 // of all that are expected, µs
	holder             int
	complete, expected int
	silent             bool // an agent is offline, lags or cannot reach a source
}

func (s *state) scanAgents(all bool) {
	s.minima = s.minima[:0]
	for range s.streams {
		s.minima = append(s.minima, minimum{low: math.MaxInt64, lowest: math.MaxInt64, holder: -1})
	}
	for _, a := range s.order {
		if a.excused() {
			continue
		}
		why := s.leftOut(a)
		for _, f := range a.fronts {
			if !all && !s.streams[f.stream].dirty {
				continue
			}
			m := &s.minima[f.stream]
			m.expected++
			m.lowest = min(m.lowest, column.FloorMicros(f.low))
			if why != "" || s.lags(a, f) {
				m.silent = m.silent || why != stream.ReasonBacklog
				continue
			}
			m.complete++
			if f.low < m.low {
				m.low, m.holder = f.low, a.ord
			}
		}
	}
}

const (
	noSource      = "no source"
	noSourceLevel = 3 // the feature level from which leftOut returns it
)

// leftOut is "" for an agent that takes part in the minimum, otherwise why it does not. One that cannot reach a source
// certifies nothing, so it is waited for no longer than one that is offline.
func (s *state) leftOut(a *agent) string {
	since := column.FloorMicros(a.back.NoSourceSince())
	if since != 0 && s.tick-since >= s.idleTimeout && s.level >= noSourceLevel {
		return cmp.Or(s.stateOf(a), noSource)
	}
	return s.stateOf(a)
}

// stateOf is "" for a live agent, otherwise retired, revoked, parked, offline or backlog.
func (s *state) stateOf(a *agent) string {
	switch {
	case a.retired != 0:
		return "retired"
	case a.revoked != 0:
		return "revoked"
	case a.parked():
		return "parked"
	case s.tick-a.seen >= s.idleTimeout:
		return "offline"
	case a.back.Readings > 0 || a.lane == wire.Backlog:
		return stream.ReasonBacklog
	}
	return ""
}
