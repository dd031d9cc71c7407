package ingest

import (
	"context"
	"net/http"
	"reflect"
	"sync/atomic"

	"signalbox/core/fsm"
	"signalbox/edge/wire"
	"signalbox/internal/feature"
)

// fleetState is a session's state for reports and central configuration (wire.Features.Fleet). It belongs to the
// goroutine that reads the connection.
type fleetState struct {
	granted     uint64                      // the log index of the agent's Hello; 0 once this node has applied it
	offered     [wire.Parts]*wire.Chunk     // the last offer of each part (configuration and rules)
	report      *wire.Report                // the last report that the agent has sent
	replicated  atomic.Pointer[wire.Report] // the last report that the log has
	reporting   atomic.Bool                 // a report is proposed and not yet applied
	asksLevel   bool                        // see wire.AskLevel
	keepsClocks bool                        // see wire.SayKeepsClocks
	level       int                         // the feature level that the agent was last told

	reduction  *wire.Reduction // the last one that the agent has sent
	asksMerges bool            // see wire.AskMerges
	merges     *wire.Merges    // the last ones that the agent was told
}

// acceptFeatures adds the features that this node accepts to the response headers of an agent's handshake.
func acceptFeatures(h http.Header, offered wire.Features) {
	wire.Features{Compact: offered.Compact, Fleet: offered.Fleet}.AddTo(h)
	if offered.Fleet {
		wire.AcceptEstimates(h)
		wire.AcceptTrusted(h)
		wire.AcceptReduction(h)
		wire.AcceptConditions(h)
	}
}

// fleetMessage handles a message of the Fleet feature. It returns false for any other message.
func (x *session) fleetMessage(m wire.Message) bool {
	switch m := m.(type) {
	case *wire.Report:
		x.handleReport(m)
	case *wire.Estimates:
		x.estimates = m
		x.factsKnown.Store(false)
		x.replicateFacts()
	case *wire.Trusted:
		x.trusted = m
		x.factsKnown.Store(false)
		x.syncFleetState()
	case *wire.Reduction:
		x.reduction = m
	case *wire.Conditions:
		x.conditions = m.JSON
		x.removedUpTo = 0
		x.conditionsKnown.Store(false)
		x.syncFleetState()
	case *wire.Fetch:
		x.handleFetch(m)
	default:
		return false
	}
	return true
}

// handleReport keeps an agent's report. If the report is a sign-off, it proposes it at once and waits for the result.
func (x *session) handleReport(m *wire.Report) {
	x.report = m
	if m.Stop == wire.Running {
		x.syncFleetState()
	} else if feature.At(x.server.Machine.Level()).Has(feature.Fleet) {
		// No heartbeat follows that could retry it, and the connection may close first.
		ctx, cancel := context.WithTimeout(context.Background(), grantTimeout)
		defer cancel()
		_, _ = x.server.Proposer.Submit(ctx, fsm.ReportItem(x.agent, x.process, m)) // on failure, the agent just goes offline
	}
}

// syncFleetState exchanges what has changed between the agent and the cluster. It proposes the agent's facts,
// conditions and report, and sends the agent CAs, the feature level and offers of new versions. It runs with every
// heartbeat, which retries whatever has failed.
func (x *session) syncFleetState() {
	x.offerCAs()
	x.replicateFacts()

	report := x.report
	if report == nil || !feature.At(x.server.Machine.Level()).Has(feature.Fleet) {
		return
	}
	x.replicateConditions()
	x.sendRemovals()

	if x.replicated.Load() != report && !x.reporting.Swap(true) {
		done := func(_ fsm.Result, err error) {
			if err == nil {
				x.replicated.Store(report)
			}
			x.reporting.Store(false)
		}
		item := fsm.ReportItem(x.agent, x.process, report)
		if err := x.server.Proposer.enqueueGrouped(item, groupInterval, done); err != nil {
			done(fsm.Result{}, err)
		}
	}

	if (!report.Managed && x.reduction == nil) || !x.caughtUp() {
		return
	}
	level := x.server.Machine.Level()
	if x.asksLevel && level != x.level {
		x.level = level
		x.push(&wire.Level{Level: level})
	}
	x.offerMerges()

	// Offer a managed agent each version of its configuration and rules once. It downloads them with Fetch.
	if !report.Managed {
		return
	}
	desired := x.server.Machine.Desired()
	for part, b := range desired.For(x.agent) {
		if desired.Keeps(x.agent, wire.Part(part), report.Rollouts[part].Effective) {
			continue
		}
		if last := x.offered[part]; b.Err == nil && (last == nil || last.Version != b.Version) {
			x.offered[part] = &wire.Chunk{Part: wire.Part(part), Version: b.Version, Size: len(b.Body)}
			x.push(x.offered[part])
		}
	}
}

// offerMerges tells an agent with SQL which streams the core merges, if that has changed.
func (x *session) offerMerges() {
	merges := x.server.Machine.Desired().Merges
	if !x.asksMerges || x.reduction == nil || merges == x.merges {
		return
	}
	if !reflect.DeepEqual(merges, x.merges) {
		x.push(merges)
	}
	x.merges = merges
}

// caughtUp reports whether this node has applied the agent's Hello. A node that lags could roll the agent back to an
// older version.
func (x *session) caughtUp() bool {
	if x.granted != 0 {
		if index, _ := x.server.Machine.Chain(); index >= x.granted {
			x.granted = 0
		}
	}
	return x.granted == 0
}

// handleFetch sends the requested chunk of a version. If the request does not match the desired version, it clears the
// offer so that syncFleetState makes a new one.
func (x *session) handleFetch(m *wire.Fetch) {
	b := x.server.Machine.Desired().For(x.agent)[m.Part]
	if b.Version != m.Version || m.Offset >= len(b.Body) {
		x.offered[m.Part] = nil
		return
	}
	x.push(&wire.Chunk{Fetch: *m, Size: len(b.Body), Data: b.Body[m.Offset:min(len(b.Body), m.Offset+wire.ChunkBytes)]})
}

// completeHeartbeat fills in the fields that only the log has, from what this connection has shown. It leaves out those
// that the feature level does not allow yet.
func (x *session) completeHeartbeat(m *wire.Heartbeat) {
	m.Linger = 0
	m.KeepsClocks = false
	m.Reduction = nil
	if x.server.Machine == nil {
		return
	}

	level := x.server.Machine.Level()
	if feature.At(level).Has(feature.BoundedWaiting) {
		m.Linger = int64(min(x.features.Linger, maxLinger))
		m.KeepsClocks = x.keepsClocks && feature.At(level).Has(feature.DelayedAgents)
	}
	if feature.At(level).Has(feature.Reduce) {
		m.Reduction = x.reduction
	}
}
