package agents

import (
	"strings"

	"signalbox/edge/wire"
	"signalbox/engine/stream"
	"signalbox/internal/feature"
)

// wait says how far the results of a stream depend on an agent.
type wait uint8

const (
	excused  wait = iota // windows close and become final without the agent
	expected             // the watermark may pass its frontier, but windows are not final until the frontier passes them
	awaited              // the agent is expected, and the watermark does not pass its frontier
)

// class is the result of classify.
type class struct {
	wait   wait
	reason string // a Reason of package stream, given while the frontier is behind the watermark
}

// stallTimeouts is for how many idle timeouts, plus the agent's linger, a delayed frontier may stand still. With the
// default, that is long enough for timestamps in whole minutes.
const stallTimeouts = 3

// classify decides whether the results of a stream wait for an agent. It is the only place that decides this; DESIGN.md
// has its rules as a table. Each of its comparisons with the clock must also be in nextTimeout.
func (r *registry) classify(c Clock, a *agent, f *frontier) class {
	if a.parkedBy == ParkedByOperator || (a.parked() && a.backlog.Readings == 0) {
		return class{excused, stream.ReasonParked}
	}
	if state := r.state(c, a); state != Live {
		return class{expected, state.String()}
	}

	timedOut := func(since int64) bool { return since != 0 && c.Now-since >= r.limits.IdleTimeout }
	switch {
	case r.features.Has(feature.Fleet) && timedOut(a.noSourceSince()): // it certifies nothing, like an agent that is offline
		return class{expected, stream.ReasonNoSource}
	case !timedOut(f.overdueSince), a.sourceBehind: // it keeps up, or its source has unread messages
		return class{awaited, stream.ReasonBehind}
	case !r.advances(c, a, f), f.skewed && !a.keepsClocks: // it has stalled, or probably has a wrong clock
		return class{expected, stream.ReasonLagging}
	case f.skewed && r.features.Has(feature.FarBehindAgents):
		return class{expected, stream.ReasonFarBehind}
	}
	return class{expected, stream.ReasonDelayed}
}

// holding reports whether the SQL on an excused agent holds samples for a stream, and the latest time of their rows.
// Such an agent is listed as missing, which keeps just those windows from becoming final.
func (r *registry) holding(a *agent, f *frontier) (until int64, holds bool) {
	if a.reduction == nil || a.parkedBy == ParkedByOperator || !r.features.Has(feature.BoundedHolds) {
		return 0, false
	}
	if a.stop != wire.Running && a.report != nil && !strings.HasSuffix(a.report.Problem, wire.OpenWindows) {
		return 0, false // its sign-off is newer than its last heartbeat
	}
	ahead, holds := a.reduction.FindHold(r.streams[f.stream].name, wire.HoldOpen)
	return a.seen + ahead, holds
}

// advances reports whether a frontier has risen within its stallTime.
func (r *registry) advances(c Clock, a *agent, f *frontier) bool {
	return f.advancedAt != 0 && c.Now-f.advancedAt < r.stallTime(a, f)
}

// stallTime returns how long a frontier may stand still before it counts as stalled.
func (r *registry) stallTime(a *agent, f *frontier) int64 {
	return stallTimeouts*r.limits.IdleTimeout + a.linger + r.hold(a, f)
}

// nextTimeout is the earliest time at which classify may change its answer without an event.
func (r *registry) nextTimeout(c Clock, a *agent, f *frontier) int64 {
	idle := r.limits.IdleTimeout
	next := int64(never)
	stalls := f.advancedAt + r.stallTime(a, f)
	for _, at := range [...]int64{a.seen + idle, a.noSourceSince() + idle, f.overdueSince + idle, stalls} {
		if at > c.Now {
			next = min(next, at)
		}
	}
	return next
}

// noSourceSince returns since when the agent cannot reach one of its sources, or 0 if it reaches all.
func (u *uplink) noSourceSince() int64 { return nanos(u.backlog.NoSourceSince()).micros() }
