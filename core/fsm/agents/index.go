package agents

import (
	"math"

	"signalbox/engine"
	"signalbox/engine/stream"
	"signalbox/internal/deadline"
)

// index has the classified frontiers by stream, so that a certificate needs no pass over the fleet. It is derived from
// the registry and never stored. An agent is touched when it must be classified again. After reindex, the index equals
// a full scan at that clock, because the standing of a frontier changes only
//   - when its agent changes, which edit and register note by touching it,
//   - at a timeout, for which the agent has an element in timeouts, or
//   - with the feature level, the limits or a clock that goes back, all of which touch every agent.
type index struct {
	agents   []indexedAgent // by ordinal
	rankings []ranking      // by stream
	touched  []int          // the ordinals of the agents to classify again
	timeouts deadline.Heap  // ordinals by timeout; an element is obsolete unless it equals indexedAgent.timeout
	now      int64          // the time of the last reindex
	visits   int            // counts visited frontiers, for tests
}

type indexedAgent struct {
	ranks   []*rank // parallel to the agent's frontiers
	timeout int64   // without an event, its standings hold at least until then
	touched bool    // it is in index.touched
}

const never = math.MaxInt64

// standing is what one frontier contributes to the certificate of its stream.
type standing struct {
	low nanos
	class
	listed bool // the agent is missing while low is behind the watermark
}

// standingOf classifies a frontier. It sets listed for expected and awaited agents (see wait), and for excused ones
// whose SQL still holds samples (see holding). An awaited agent can be missing too, if it has returned after the
// watermark passed it.
func (r *registry) standingOf(c Clock, a *agent, f *frontier) standing {
	x := r.classify(c, a, f)
	if x.wait != excused {
		return standing{f.low, x, true}
	}
	if until, holds := r.holding(a, f); holds {
		return standing{f.low, class{excused, stream.ReasonHolding(until)}, true}
	}
	return standing{}
}

func (s *standing) isBehind(watermark int64) bool { return s.listed && s.low.micros() < watermark }

func (s *standing) behind(agent string) engine.Behind {
	return engine.Behind{Agent: agent, Reason: s.reason, Low: s.low.micros()}
}

// touch has the next reindex classify an agent again.
func (x *index) touch(ordinal int) {
	for len(x.agents) <= ordinal {
		x.agents = append(x.agents, indexedAgent{timeout: never})
	}
	if a := &x.agents[ordinal]; !a.touched {
		a.touched = true
		x.touched = append(x.touched, ordinal)
	}
}

func (t *Tracker) touchAll() {
	for ordinal := range t.agents {
		t.index.touch(ordinal)
	}
}

// reindex classifies the agents that have changed or reached a timeout.
func (t *Tracker) reindex(c Clock) {
	x := &t.index
	if c.Now < x.now {
		t.touchAll()
	}
	x.now = c.Now

	for due := range x.timeouts.Until(c.Now) {
		if a := &x.agents[due.N]; a.timeout == due.At {
			a.timeout = never
			x.touch(int(due.N))
		}
	}

	for len(x.rankings) < len(t.streams) {
		x.rankings = append(x.rankings, ranking{})
	}
	for _, ordinal := range x.touched {
		t.reindexAgent(c, t.agents[ordinal], &x.agents[ordinal])
	}
	x.touched = x.touched[:0]
}

// reindexAgent updates the ranks of an agent's frontiers, and schedules its next timeout.
func (t *Tracker) reindexAgent(c Clock, a *agent, indexed *indexedAgent) {
	x := &t.index
	indexed.touched = false
	x.dropObsoleteRanks(a, indexed)

	timeout := indexed.timeout
	for i := range a.frontiers {
		f := &a.frontiers[i]
		if i == len(indexed.ranks) {
			indexed.ranks = append(indexed.ranks, &rank{agent: a.name, ordinal: a.ordinal, stream: f.stream})
		}
		x.visits++
		x.rankings[f.stream].set(indexed.ranks[i], t.standingOf(c, a, f))
		timeout = min(timeout, t.nextTimeout(c, a, f))
	}

	if timeout < indexed.timeout { // a later timeout is scheduled when the earlier one is due
		indexed.timeout = timeout
		x.timeouts.Push(timeout, int32(a.ordinal))
	}
}

// dropObsoleteRanks removes an agent's ranks from the first position at which they no longer match its frontiers.
func (x *index) dropObsoleteRanks(a *agent, indexed *indexedAgent) {
	kept := 0
	for kept < min(len(a.frontiers), len(indexed.ranks)) && indexed.ranks[kept].stream == a.frontiers[kept].stream {
		kept++
	}
	for _, r := range indexed.ranks[kept:] {
		x.rankings[r.stream].set(r, standing{})
	}
	indexed.ranks = indexed.ranks[:kept]
}
