package fsm

import (
	"math"

	"signalbox/engine"
	"signalbox/engine/column"
)

const (
	// frontierLevel is the feature level from which the engine gets the frontier of each agent, and time advances
	// while all of them are offline.
	frontierLevel = 3
	// largeFleet is the number of agents above which watermarks are computed once per recertifyEvery, not per entry.
	largeFleet = 64
)

// report passes a changed frontier to the engine with this entry.
func (s *state) report(a *agent, f front, pending bool) {
	if s.level < frontierLevel {
		return
	}
	x := engine.Frontier{Stream: s.streams[f.stream].name, Agent: a.name}
	late := pending && f.sent < min(f.low, f.max)
	if a.excused() { // its frontier is withdrawn, so whatever it still holds comes late
		late = a.back.Readings > 0 && f.sent < f.max
	} else {
		x.Low, x.Pending = wholeMillis(f.low), pending && f.low < f.max
	}
	if late {
		x.LateFrom = wholeMillis(f.sent)
	}
	s.frontiers = append(s.frontiers, x)
}

// wholeMillis converts ns to µs, rounded down to a millisecond.
func wholeMillis(ns int64) int64 { return max(0, column.FloorMicros(ns)/1000*1000) }

// idleWatermark advances the watermark of a stream for which no agent is live. It goes on from where it stood at the
// pace of the clock, so that neither old event times nor the cluster's own downtime make it leap over a backlog.
func (s *state) idleWatermark(low, elapsed int64) int64 {
	if s.level < frontierLevel || s.resumed || s.tick < s.doubt || low < math.MinInt64/1000+1 {
		return low
	}
	return max(low, min(low+elapsed, s.tick-s.idleTimeout))
}
