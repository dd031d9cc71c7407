package agents

import (
	"fmt"
	"math"
	"slices"

	"signalbox/edge/wire"
	"signalbox/engine"
	"signalbox/engine/column"
	"signalbox/internal/feature"
)

// This file maintains the frontiers: for each agent and stream, the event time up to which the agent has sent all
// readings. Batches and heartbeats carry claims of new frontiers. A changed frontier is published, which means that the
// engine gets it with the current entry. An excused agent (see wait) has its frontiers withdrawn, by publishing them
// without a Low.

// nanos is a time in ns, as agents send it. Every time of type int64 in this package is in µs.
type nanos int64

func toNanos(micros int64) nanos { return nanos(micros * 1000) }

func (n nanos) micros() int64 { return column.FloorMicros(int64(n)) }

// wholeMillis returns µs, rounded down to a millisecond and not negative.
func (n nanos) wholeMillis() int64 { return max(0, n.micros()/1000*1000) }

const (
	// unset is the value of a frontier or watermark before anything is certified.
	unset = math.MinInt64
	// maxAhead is how far a frontier may lead the cluster's clock. Beyond that it is ignored, as its clock is wrong.
	maxAhead = 5 * 60 * second
	// maxSkew is how far a frontier may trail before a wrong clock is more likely than a slow feed.
	maxSkew = wire.MaxLate / 1000
)

// uplink is what an agent has last said about the readings that it has yet to send.
type uplink struct {
	live, backlog wire.Queue
	lane          wire.Lane       // the lane of its last batch, until a heartbeat shows that the backlog is empty
	pending       *wire.Heartbeat // a heartbeat whose frontiers wait for batches that are not applied yet
	linger        int64           // how long the agent collects readings before it sends them
	sourceBehind  bool            // a source has unread messages
	keepsClocks   bool            // one of the agent's mappings has clock: keep
	reduction     *wire.Reduction // nil if the agent runs no SQL
}

// frontier is how far one agent has sent one stream. low and newest go back only when the cluster's clock is set
// back, and low is never ahead of that clock.
type frontier struct {
	stream int   // an index into registry.streams
	low    nanos // the agent has sent every reading that is older than this
	newest nanos // the time of its newest reading, sent or not
	sent   nanos // like low, but without the idle time that the agent's clock has certified; 0 = not known
	lag
}

// lag describes how a frontier trails the most advanced one of its stream. Its times are by the cluster's clock.
// Reconnecting does not reset it, or an agent with a flapping link could hold a stream back forever.
type lag struct {
	slowSince    int64 // since when it has trailed by more than the idle timeout; 0 = it does not
	overdueSince int64 // the same for the idle timeout plus the agent's linger
	skewed       bool  // it trails by maxSkew or more
	advancedAt   int64 // when low last rose; 0 = not known
}

// hold returns by how much the SQL on an agent makes a frontier trail, as a window does. This does not count as lag.
func (r *registry) hold(a *agent, f *frontier) int64 {
	if a.reduction == nil {
		return 0
	}
	name := r.streams[f.stream].name
	if bound, found := a.reduction.FindHold(name, wire.HoldBound); found && r.features.Has(feature.BoundedHolds) {
		return bound
	}
	return a.reduction.HoldOf(name)
}

// Hold returns for how long (µs) the SQL on an agent holds the rows of a stream back.
func (t *Tracker) Hold(stream, agent string) int64 {
	if a := t.byName[agent]; a != nil {
		return a.reduction.HoldOf(stream)
	}
	return 0
}

// ExceedsBound reports whether the SQL on an agent has held rows of a stream for longer than its frontier trails.
func (t *Tracker) ExceedsBound(stream, agent string) bool {
	a := t.byName[agent]
	if a == nil {
		return false
	}
	bound, found := a.reduction.FindHold(stream, wire.HoldBound)
	return found && a.reduction.HoldOf(stream) > bound
}

// findFrontier returns the position of a stream in an agent's frontiers, or -1.
func (r *registry) findFrontier(a *agent, stream string) int {
	for i := range a.frontiers {
		if r.streams[a.frontiers[i].stream].name == stream {
			return i
		}
	}
	return -1
}

// frontierFor returns an agent's frontier for a stream, and adds one if needed. It returns nil if the agent may not
// write the stream, or if there are too many streams.
func (t *Tracker) frontierFor(a *agent, stream string, readings []engine.StreamBatch) *frontier {
	if i := t.findFrontier(a, stream); i >= 0 {
		return &a.frontiers[i]
	}

	if t.features.Has(feature.BoundedWaiting) && !t.host.Admits(stream, a.name, readings) {
		return nil
	}
	if len(t.streams) >= maxStreams && t.findStream(stream) < 0 {
		if !t.warnedOfStreams {
			t.warnedOfStreams = true
			t.host.Log().Warn(fmt.Sprintf("there are more than %d streams: nobody certifies %s, which agent %s sends, "+
				"and every later one, so their windows wait for no agent", maxStreams, stream, a.name),
				"agent", a.name, "stream", stream)
		}
		return nil
	}

	i := t.addStream(stream)
	t.streams[i].dirty = true // one more agent is expected
	a.frontiers = append(a.frontiers, frontier{stream: i, low: unset, newest: unset})
	return &a.frontiers[len(a.frontiers)-1]
}

// takeFrontiers applies the frontiers that an agent claims. It must be called only when all batches that they cover are
// applied. readings are those of the batch that carried the claims, if any.
func (t *Tracker) takeFrontiers(c Clock, a *agent, claims []wire.Frontier, readings []engine.StreamBatch) {
	for _, claim := range claims {
		f := t.frontierFor(a, claim.Stream, readings)
		if f == nil {
			continue
		}

		was := *f
		low := nanos(claim.LowWater)
		newest := nanos(claim.MaxTime)
		if newest.micros() <= c.Now+maxAhead {
			f.newest = max(f.newest, newest)
		}
		if low.micros() <= c.Now+maxAhead {
			t.advance(c, f, low)
		}

		if t.features.Has(feature.AlertEpisodes) {
			// sent rises to the claim, but neither beyond the newest reading nor beyond the accepted frontier.
			f.sent = min(max(f.sent, min(low, newest)), f.low)
		}
		if *f != was {
			t.publish(c, a, f, low < newest)
		}
	}
}

// advanceUnnamed advances the streams that a heartbeat does not name. The agent has more streams than a heartbeat can
// name, or it has had no reading of them since it started.
func (t *Tracker) advanceUnnamed(c Clock, a *agent, hb *wire.Heartbeat) {
	if hb.Others == 0 {
		return
	}
	for i := range a.frontiers {
		f := &a.frontiers[i]
		names := func(x wire.Frontier) bool { return x.Stream == t.streams[f.stream].name }
		if !slices.ContainsFunc(hb.Frontiers, names) && t.advance(c, f, nanos(hb.Others)) {
			t.publish(c, a, f, false)
		}
	}
}

// advance raises a frontier, and reports whether it did. The frontier stops at the present, so that one fast clock
// behind a gateway cannot close windows early.
func (t *Tracker) advance(c Clock, f *frontier, low nanos) bool {
	low = min(low, toNanos(c.Now))
	if low <= f.low {
		return false
	}
	f.low = low
	if t.features.Has(feature.DelayedAgents) {
		f.advancedAt = c.Now
	}
	return true
}

// resentFrontiers adapts the frontiers of a batch that was first sent in an earlier epoch, as after a restore. They
// describe the moment when the batch was sealed. Since then, newer readings may have overtaken the batch, and it
// certifies nothing while older batches are missing.
func (t *Tracker) resentFrontiers(a *agent, first wire.Name, sealed []wire.Frontier) []wire.Frontier {
	claims := slices.Clone(sealed)
	for i := range claims {
		claim := &claims[i]
		if !a.hasAllUpTo(first) {
			// A claim of 1 ns raises the frontier to no real time.
			claim.LowWater = 1
		}
		if j := t.findFrontier(a, claim.Stream); j >= 0 {
			claim.MaxTime = max(claim.MaxTime, int64(a.frontiers[j].newest))
		}
	}
	return claims
}

// shiftFrontiers adjusts an agent's frontiers after the cluster's clock was set by step.
func (t *Tracker) shiftFrontiers(c Clock, a *agent, step int64) {
	now := toNanos(c.Now)
	for i := range a.frontiers {
		f := &a.frontiers[i]
		for _, at := range []*int64{&f.slowSince, &f.overdueSince, &f.advancedAt} {
			if *at != 0 {
				*at += step
			}
		}
		f.newest = min(f.newest, now)
		if f.low > now {
			f.low = now
			t.publish(c, a, f, false)
		}
	}
}

// measureLags compares each frontier with the most advanced one of its stream. Absent agents count too, so that an
// agent with a stuck clock keeps lagging when the rest of the fleet is offline.
func (t *Tracker) measureLags(c Clock) {
	foremost := slices.Repeat([]nanos{unset}, len(t.streams))
	for _, a := range t.agents {
		for _, f := range a.frontiers {
			foremost[f.stream] = max(foremost[f.stream], f.low)
		}
	}

	for _, a := range t.agents {
		for i, f := range a.frontiers {
			gap := foremost[f.stream].micros() - f.low.micros() - t.hold(a, &f)
			measured := lag{
				slowSince:    c.since(f.slowSince, gap > t.limits.IdleTimeout),
				overdueSince: c.since(f.overdueSince, gap > t.limits.IdleTimeout+a.linger),
				skewed:       t.features.Has(feature.DelayedAgents) && gap >= maxSkew,
				advancedAt:   f.advancedAt,
			}
			if measured != f.lag {
				a = t.edit(a)
				a.frontiers[i].lag = measured
			}
		}
	}
}

// since returns the time at which a condition began to hold, or 0 if it does not hold. began is the previous result.
func (c Clock) since(began int64, holds bool) int64 {
	switch {
	case !holds:
		return 0
	case began == 0:
		return c.Now
	}
	return began
}

// dropForbidden stops expecting agents that the agents option of a stream no longer allows.
func (t *Tracker) dropForbidden(c Clock) {
	for i := range t.streams {
		name := t.streams[i].name
		allows := t.host.Senders(name)
		if allows == nil {
			continue
		}
		for _, a := range t.agents {
			if j := t.findFrontier(a, name); j >= 0 && !allows(a.name) {
				t.dropFrontier(c, t.edit(a), j)
			}
		}
	}
}

// dropFrontier removes an agent's frontier at position i, and withdraws it from the engine.
func (t *Tracker) dropFrontier(c Clock, a *agent, i int) {
	stream := a.frontiers[i].stream
	a.frontiers = slices.Delete(a.frontiers, i, i+1)
	t.streams[stream].dirty = true
	t.publish(c, a, &frontier{stream: stream}, false)
}

// publish passes a changed frontier to the engine with this entry. unsent says that the agent has more readings.
func (t *Tracker) publish(c Clock, a *agent, f *frontier, unsent bool) {
	if !t.features.Has(feature.DeviceWatermarks) {
		return
	}

	x := engine.Frontier{Stream: t.streams[f.stream].name, Agent: a.name}
	var late bool
	if t.classify(c, a, f).wait == excused { // its frontier is withdrawn, so any readings that it still has will be late
		late = a.backlog.Readings > 0 && f.sent < f.newest
	} else {
		x.Low = f.low.wholeMillis()
		x.Pending = unsent && f.low < f.newest
		late = unsent && f.sent < min(f.low, f.newest)
	}

	if late {
		x.LateFrom = f.sent.wholeMillis()
	}
	t.changed = append(t.changed, x)
}

// publishAll publishes all frontiers of an agent, and marks their streams dirty. It is called when the agent is parked
// or unparked.
func (t *Tracker) publishAll(c Clock, a *agent) {
	for i := range a.frontiers {
		f := &a.frontiers[i]
		t.streams[f.stream].dirty = true
		t.publish(c, a, f, f.low < f.newest)
	}
}
