package agents

import (
	"iter"
	"slices"

	"signalbox/edge/wire"
	"signalbox/engine"
	"signalbox/engine/stream"
	"signalbox/internal/feature"
)

// View is the state of a Tracker at one moment. Any goroutine may read it while the Tracker continues.
type View struct {
	registry
	clock Clock
}

// View captures the current state. It costs a pointer per agent now, and a copy of each agent when that next changes.
func (t *Tracker) View(c Clock) *View {
	t.round++
	v := &View{t.registry, c}
	v.agents = slices.Clone(t.agents)
	v.streams = slices.Clone(t.streams)
	return v
}

// Agent describes an agent. Times are µs, and 0 if there is none. Report and Clocks must not be modified.
type Agent struct {
	Name, Version string
	Cursor        Cursor
	Facts         Facts
	Report        *wire.Report    // nil = its program sends none
	Reduction     *wire.Reduction // nil = it runs no SQL

	State         State
	Seen          int64
	Stop          wire.Stop
	ParkedBy      ParkingCause
	ParkingStream string // the stream whose parked_when was evaluated for its newest reading
	Excused       bool   // windows become final without it

	Low, Newest               int64 // its lowest frontier and its newest reading, over all streams
	UnsentLive, UnsentBacklog uint64
	NoSourceSince             int64
	Lag                       Lag

	Counts      Counts
	Edge        EdgeCounts
	Clocks      wire.Clocks
	Lost        uint64 // acknowledged readings that neither the restored cluster nor the agent has
	LastMessage int64  // when it last received a message from its sources
	Rejection   string // why the core last rejected one of its readings
	RejectedAt  int64
}

// Lag describes the stream on which an agent has trailed the others longest. It is zero if there is no such stream, if
// the feed is late by design, and during the idle timeout after the agent has connected, which it gets to catch up.
type Lag struct {
	Stream       string
	Since        int64  // µs
	Reason       string // a Reason of package stream; with ReasonBehind, the watermark waits
	SourceBehind bool   // a source has unread messages
	Overdue      bool   // the agent trails by more than Linger explains
	Linger       int64  // µs
}

// Len is the number of agents.
func (v *View) Len() int { return len(v.agents) }

// Agents yields the agents in order of first contact.
func (v *View) Agents() iter.Seq[Agent] {
	return func(yield func(Agent) bool) {
		for _, a := range v.agents {
			if !yield(v.describe(v.clock, a)) {
				return
			}
		}
	}
}

// Agent describes one agent, without the cost of a View.
func (t *Tracker) Agent(c Clock, name string) (_ Agent, known bool) {
	if a := t.byName[name]; a != nil {
		return t.describe(c, a), true
	}
	return Agent{}, false
}

func (r *registry) describe(c Clock, a *agent) Agent {
	x := Agent{
		Name: a.name, Version: a.version, Cursor: a.cursor(), Facts: a.facts, Report: a.report, Reduction: a.reduction,
		State: r.state(c, a), Seen: a.seen, Stop: a.stop, ParkedBy: a.parkedBy, ParkingStream: a.lastReading.stream,
		Excused: r.classify(c, a, &frontier{}).wait == excused, Lag: r.longestLag(c, a),
		UnsentLive: a.live.Readings, UnsentBacklog: a.backlog.Readings, NoSourceSince: a.noSourceSince(),
		Counts: a.counts, Edge: a.edge, Clocks: a.clocks, Lost: a.lost,
		LastMessage: a.lastMessage, Rejection: a.rejection, RejectedAt: a.rejectedAt,
	}

	for i, f := range a.frontiers {
		if i == 0 || f.low.micros() < x.Low {
			x.Low = f.low.micros()
		}
		x.Newest = max(x.Newest, f.newest.micros())
	}
	return x
}

// longestLag computes Agent.Lag.
func (r *registry) longestLag(c Clock, a *agent) Lag {
	var worst *frontier
	for i, f := range a.frontiers {
		if f.slowSince == 0 || r.lateByDesign(c, a, &f) {
			continue
		}
		if worst == nil || f.slowSince < worst.slowSince {
			worst = &a.frontiers[i]
		}
	}

	if worst == nil || a.seen <= max(worst.slowSince, a.connected+r.limits.IdleTimeout) {
		return Lag{}
	}
	return Lag{Stream: r.streams[worst.stream].name, Since: worst.slowSince, Reason: r.classify(c, a, worst).reason,
		SourceBehind: a.sourceBehind, Overdue: worst.overdueSince != 0, Linger: a.linger}
}

// lateByDesign reports whether a frontier's delay is that of a slow feed, and no cause for concern.
func (r *registry) lateByDesign(c Clock, a *agent, f *frontier) bool {
	healthy := !f.skewed && r.advances(c, a, f)
	if r.features.Has(feature.LateFeeds) {
		// Windows wait for a feed whenever its delay rises above the idle timeout, which a varying delay does again and again.
		holdsReadings := a.sourceBehind || a.linger >= r.limits.IdleTimeout
		if healthy && !holdsReadings || r.classify(c, a, f).reason == stream.ReasonDelayed {
			return true
		}
	}
	return r.features.Has(feature.FarBehindAgents) && a.keepsClocks && healthy
}

// Stream describes the watermark of a stream.
type Stream struct {
	Name               string
	Low                int64  // µs; math.MinInt64 = nothing is certified
	Complete, Expected int    // agents that have certified up to Low, and all that are expected
	Holder             string // the awaited agent with the lowest frontier, or ""
	Missing            []engine.Behind
}

// Streams lists the streams in the order in which they were first named.
func (v *View) Streams() []Stream {
	list := make([]Stream, len(v.streams))
	for i, w := range v.streams {
		missing := v.missing(i)
		list[i] = Stream{Name: w.name, Low: w.low, Complete: max(0, w.expected-len(missing)), Expected: w.expected,
			Missing: missing}
		if w.holder != nobody {
			list[i].Holder = v.agents[w.holder].name
		}
	}
	return list
}

// missing lists the expected agents behind the watermark of a stream. A View has no index, so it scans.
func (v *View) missing(index int) (list []engine.Behind) {
	for _, a := range v.agents {
		for i := range a.frontiers {
			f := &a.frontiers[i]
			if f.stream != index || f.low.micros() >= v.streams[index].low {
				continue
			}
			if s := v.standingOf(v.clock, a, f); s.wait != excused {
				list = append(list, s.behind(a.name))
			}
		}
	}
	slices.SortFunc(list, compareBehind)
	return list
}
