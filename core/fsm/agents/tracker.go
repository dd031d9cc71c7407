// Package agents tracks the agents of a cluster, and decides which of them the results wait for.
//
// It accepts each batch once, follows every agent's state and frontiers, and derives one watermark per stream. A
// frontier is the event time up to which an agent has sent all readings of a stream. The same events give the same
// state on every node. The package knows no log entries, tables or clocks: time is an argument. DESIGN.md has the
// terms, and testdata has a scenario for each rule.
package agents

import (
	"log/slog"
	"slices"

	"signalbox/edge/wire"
	"signalbox/engine"
	"signalbox/internal/errcode"
	"signalbox/internal/feature"
)

// Host is what a Tracker needs of the engine, whose methods have the same names. A call takes effect at once, between
// the items of an entry, and may call Tracker.IsVehicle. Times are µs.
type Host interface {
	Admits(stream, agent string, readings []engine.StreamBatch) bool
	// Senders returns a test for the agents that may write a stream; nil = all may.
	Senders(stream string) func(agent string) bool
	ParksBy(stream string, condition uint64) bool
	ParkAgent(agent string)
	UnparkAgent(agent string, lastSeen, now int64)
	AgentRelaunched(agent string, lastSeen, now int64)
	RetireAgent(agent string, now int64)
	// Log is the log of this node.
	Log() *slog.Logger
}

// Clock says when an event happens.
type Clock struct {
	Now      int64  // µs, the cluster's clock
	Index    uint64 // the index of the log entry
	Resumed  bool   // the entry is the first of a leader's term, so the time before it may be downtime
	Doubtful bool   // the clock has jumped far ahead, and the date may be wrong
}

// Limits decide results, so they must be equal on all nodes.
type Limits struct {
	IdleTimeout int64 // µs of silence after which an agent is offline
	MaxAgents   int
	LargeFleet  int // with more agents, progress moves watermarks once per reviewInterval instead of in every entry
}

// registry is the replicated state, which a Tracker changes and a View reads. Agents and streams are never removed, so
// their positions identify them.
type registry struct {
	limits   Limits
	features feature.At
	agents   []*agent // in order of first contact
	streams  []watermark
	reviewed int64 // the time of the last review, in units of reviewInterval
}

// agent is all that is known about one agent. Its hashes and frontiers are written in place. Every other slice or
// pointer is only ever replaced, so copies may share it.
type agent struct {
	name    string
	ordinal int    // its index in registry.agents
	round   uint64 // the Tracker.round in which this copy was made

	sequence
	presence
	uplink
	diagnostics
	frontiers []frontier
}

// Tracker changes agents and watermarks, and only through its events. For each log entry, call BeginEntry, the events
// of its items, EndEntry and Certify, and then Rejected and ParkingVerdicts with the engine's output. It is not safe
// for concurrent use.
//
// Agents are copied on write. Each call of View ends a round, and an agent of an earlier round is never modified. An
// event must therefore call edit to get a version that it may change.
type Tracker struct {
	registry
	host   Host
	byName map[string]*agent
	round  uint64
	index  index

	// These fields collect what happens in the current entry.
	senders []int             // ordinals of the agents that have sent a batch
	changed []engine.Frontier // the changed frontiers, which Certify returns for the engine

	warnedOfStreams bool // this process has logged that there are too many streams
}

// New returns a Tracker without agents.
func New(host Host, limits Limits, features feature.At) *Tracker {
	return &Tracker{limits: limits, features: features, host: host, byName: map[string]*agent{}}
}

// Raise begins a feature level.
func (t *Tracker) Raise(features feature.At) {
	t.features = features
	t.touchAll()
}

// SetLimits replaces the limits. They take effect with the next review. Lowering MaxAgents removes no agents.
func (t *Tracker) SetLimits(limits Limits) {
	t.limits = limits
	t.touchAll()
}

// BeginEntry starts a log entry. It invalidates what Certify has returned.
func (t *Tracker) BeginEntry() {
	t.senders = t.senders[:0]
	t.changed = t.changed[:0]
}

// EndEntry counts the batches of the entry as contact.
func (t *Tracker) EndEntry(c Clock) {
	for _, ordinal := range t.senders {
		t.progressed(c, t.edit(t.agents[ordinal]))
	}
}

// Heartbeat records an agent's queues. The heartbeat's frontiers are applied as soon as the batches that they cover
// are. It returns false for an unknown agent or epoch. The Tracker keeps hb.
func (t *Tracker) Heartbeat(c Clock, name string, hb *wire.Heartbeat) (Cursor, bool) {
	a := t.edit(t.byName[name])
	switch {
	case a == nil:
		return Cursor{}, false
	case hb.Epoch != a.epoch:
		return a.cursor(), false
	case a.stop == wire.Parked: // its sign-off has overtaken the heartbeat
		return a.cursor(), true
	}

	a.live = hb.Live
	a.backlog = hb.Backlog
	if hb.Backlog.Readings == 0 {
		a.lane = wire.Live
	}
	a.edge = EdgeCounts{hb.Received, hb.Rejected, hb.Dropped, uint64(hb.Spool)}
	a.clocks = hb.Clocks
	a.pending = hb

	if t.features.Has(feature.BoundedWaiting) {
		a.linger = hb.Linger / 1000
		a.sourceBehind = hb.SourceBehind()
		a.keepsClocks = hb.KeepsClocks
	}
	if t.features.Has(feature.Reduce) {
		a.reduction = hb.Reduction
	}

	t.progressed(c, a)
	return a.cursor(), true
}

// progressed is called for every batch and heartbeat. It notes the contact, and applies a pending heartbeat whose
// batches have all arrived.
func (t *Tracker) progressed(c Clock, a *agent) {
	t.heardFrom(c, a)
	t.revive(c, a)
	if hb := a.pending; hb != nil && hb.Epoch == a.epoch && hb.Sent <= a.applied {
		t.takeFrontiers(c, a, hb.Frontiers, nil)
		t.advanceUnnamed(c, a, hb)
		a.pending = nil
	}
	t.markHeldBy(a)
}

// ClockSet adjusts the state after the cluster's clock was set by step (µs). The durations for which agents have been
// silent or behind stay the same. Frontiers and watermarks that are now in the future go back to the present.
func (t *Tracker) ClockSet(c Clock, step int64) {
	for _, a := range t.agents {
		a = t.edit(a)
		a.seen += step
		if t.features.Has(feature.BoundedWaiting) {
			a.connected += step
			a.rejectedAt += step
			a.lastReading.time = min(a.lastReading.time, c.Now)
		}
		t.shiftFrontiers(c, a, step)
	}

	for i := range t.streams {
		t.streams[i].reset(min(t.streams[i].low, c.Now))
	}
}

// edit returns the version of an agent that may be changed, which is a copy if a View shares a. It returns nil for nil.
func (t *Tracker) edit(a *agent) *agent {
	if a == nil {
		return nil
	}
	t.index.touch(a.ordinal)
	if a.round == t.round {
		return a
	}

	clone := *a
	clone.round = t.round
	clone.hashes = slices.Clone(a.hashes)
	clone.frontiers = slices.Clone(a.frontiers)
	t.byName[a.name] = &clone
	t.agents[a.ordinal] = &clone
	return &clone
}

func unknownAgent(name string) error {
	return errcode.Errorf(errcode.NotFound, "there is no agent %q: signalbox agents lists them", name)
}

const second = 1_000_000 // µs
