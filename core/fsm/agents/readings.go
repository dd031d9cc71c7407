package agents

import (
	"fmt"
	"strings"

	"signalbox/edge/wire"
	"signalbox/engine"
	"signalbox/internal/feature"
)

// diagnostics is what operators are told about an agent. No watermark depends on it. Times are µs.
type diagnostics struct {
	counts      Counts
	edge        EdgeCounts
	clocks      wire.Clocks
	lost        uint64 // acknowledged readings that neither the restored cluster nor the agent has
	lastMessage int64  // when it last received a message from its sources
	rejection   string // why the core last rejected one of its readings
	rejectedAt  int64
}

// Counts is what the core did with an agent's readings: Received = Applied + Duplicate + Rejected.
type Counts struct {
	Received, Applied, Duplicate, Rejected uint64
	Batches, Conflicts                     uint64
}

// EdgeCounts are the agent's own counts of readings, as of its last heartbeat.
type EdgeCounts struct {
	Received, Rejected, Dropped uint64
	SpoolPercent                uint64
}

// Content is the result of decoding a batch. For a Duplicate, only Readings is needed.
type Content struct {
	Readings  uint64
	Rejection string // why the whole batch is set aside; "" = it is applied
	Body      *wire.Batch
	Rows      []engine.StreamBatch // the decoded frames of Body
}

// Content counts the readings of a batch, and takes its frontiers if it is applied.
func (t *Tracker) Content(c Clock, r *Receipt, x Content) {
	a := t.edit(t.agents[r.ordinal])
	a.counts.Received += x.Readings
	if r.Verdict == Duplicate {
		a.counts.Duplicate += x.Readings
		return
	}

	a.counts.Batches++
	if x.Rejection != "" {
		a.counts.Rejected += x.Readings
		t.noteRejection(c, a, x.Rejection)
		return
	}

	a.counts.Applied += x.Readings
	a.lane = x.Body.Lane
	frontiers := x.Body.Frontiers
	if r.Resent {
		a.lane = wire.Backlog
		frontiers = t.resentFrontiers(a, r.Origin, frontiers)
	}
	t.noteMessage(c, a, nanos(x.Body.Received))
	t.takeFrontiers(c, a, frontiers, x.Rows)

	for _, g := range x.Body.Gaps {
		if g.Reason == wire.GapRestored {
			a.lost += g.Readings
			t.host.Log().Error(fmt.Sprintf("agent %s had sent %d readings that are not in the data of this cluster, "+
				"and does not have them any more (log index %d): see `agents$gaps`", a.name, g.Readings, c.Index),
				"agent", a.name)
		}
	}
}

// Rejection is a reading of an applied batch that has ended in $rejected.
type Rejection struct {
	Agent  string
	Detail string
	ByCore bool // otherwise the agent has rejected it, and reports that itself
}

// Rejected counts a reading as rejected instead of applied.
func (t *Tracker) Rejected(c Clock, r Rejection) {
	a := t.edit(t.byName[r.Agent])
	if a == nil {
		return
	}
	a.counts.Applied--
	a.counts.Rejected++
	if r.ByCore {
		t.noteRejection(c, a, r.Detail)
	}
}

const maxRejectionBytes = 1 << 10

func (t *Tracker) noteRejection(c Clock, a *agent, detail string) {
	if !t.features.Has(feature.BoundedWaiting) {
		return
	}
	a.rejectedAt = c.Now
	if a.rejection != detail {
		a.rejection = strings.Clone(detail[:min(len(detail), maxRejectionBytes)])
	}
}

// noteMessage records a time at which an agent received a message from its sources.
func (t *Tracker) noteMessage(c Clock, a *agent, at nanos) {
	if t.features.Has(feature.Fleet) {
		a.lastMessage = min(c.Now, max(a.lastMessage, int64(at/1000)))
	}
}
