package agents

import (
	"encoding/binary"
	"math"

	"signalbox/edge/wire"
	"signalbox/internal/feature"
)

// Section is a run of fields in a snapshot. The state machine has fields of its own between the sections, and passes
// them in this order. The bytes of a released feature level never change.
type Section uint8

// The sections.
const (
	SectionReview   Section = iota // the time of the last review
	SectionAgents                  // streams and agents, as of the first feature level
	SectionPresence                // what later levels add about absence and lag
	SectionFacts                   // the Facts of each agent
)

// Encode writes a section.
func (v *View) Encode(f *wire.Fields, s Section) { v.fields(f, s) }

// Decode reads a section into a new Tracker that has the features of the snapshot.
func (t *Tracker) Decode(f *wire.Fields, s Section) {
	t.fields(f, s)
	if s == SectionAgents {
		for _, a := range t.agents {
			t.byName[a.name] = a
		}
		t.touchAll()
	}
}

// EncodedSize estimates the bytes of SectionAgents.
func (v *View) EncodedSize() (n int) {
	const perAgent, perHash, perFrontier = 256, binary.MaxVarintLen32 + len(wire.Hash{}), 12
	for _, a := range v.agents {
		n += perAgent + perHash*(len(a.hashes)+len(a.prevHashes)) + perFrontier*len(a.frontiers)
	}
	return n
}

// fields reads or writes a section. When it writes, it must assign nothing, because views share their agents with the
// Tracker.
func (r *registry) fields(f *wire.Fields, s Section) {
	allAgents := func(stored bool, fields func(*agent, *wire.Fields)) {
		for i := 0; stored && i < len(r.agents); i++ {
			fields(r.agents[i], f)
		}
	}

	switch s {
	case SectionReview:
		f.Int(&r.reviewed)
	case SectionAgents:
		wire.List(f, &r.streams, math.MaxInt, "streams", func(w *watermark) { w.fields(f) })
		wire.List(f, &r.agents, math.MaxInt, "agents", func(a **agent) {
			if *a == nil {
				*a = &agent{ordinal: len(r.agents)}
			}
			(*a).firstFields(f, len(r.streams))
		})
	case SectionPresence:
		allAgents(r.features.Has(feature.Fleet) && f.More(true), (*agent).fleetFields)
		allAgents(r.features.Has(feature.BoundedWaiting), (*agent).boundedWaitingFields)
		allAgents(r.features.Has(feature.DelayedAgents), (*agent).delayedFields)
		allAgents(r.features.Has(feature.Reduce), (*agent).reductionFields)
	case SectionFacts:
		allAgents(r.features.Has(feature.AgentFacts), r.factFields)
	}
}

func (w *watermark) fields(f *wire.Fields) {
	f.String(&w.name)
	f.Bool(&w.dirty)
	f.Int(&w.low)
	f.Signed(&w.awaited, &w.expected, &w.holder)
	f.Int((*int64)(&w.holderLow))
	wire.Uint(f, &w.missing)
}

// firstFields reads or writes the fields that an agent has had since the first feature level. streams is the number of
// known streams.
func (a *agent) firstFields(f *wire.Fields, streams int) {
	f.String(&a.name, &a.version)
	f.Fixed(a.install[:])
	f.Fixed(a.session[:])

	wire.Uint(f, &a.lane)
	wire.Uint(f, &a.epoch, &a.applied, &a.prevEpoch, &a.prevApplied)
	wire.Uint(f, &a.live.Readings, &a.live.Bytes, &a.backlog.Readings, &a.backlog.Bytes)
	n := &a.counts
	wire.Uint(f, &n.Received, &n.Applied, &n.Duplicate, &n.Rejected, &n.Batches, &n.Conflicts)
	wire.Uint(f, &a.edge.Received, &a.edge.Rejected, &a.edge.Dropped, &a.edge.SpoolPercent, &a.lost)
	f.Int(&a.seen, &a.live.Oldest, &a.backlog.Oldest, &a.retired)

	for _, hashes := range []*[]wire.SeqHash{&a.hashes, &a.prevHashes} {
		wire.List(f, hashes, math.MaxInt, "hashes", func(h *wire.SeqHash) {
			wire.Uint(f, &h.Seq)
			f.Fixed(h.Hash[:])
		})
	}
	f.Nested("batches", &a.had)
	f.Nested("clocks", &a.clocks)

	wire.List(f, &a.frontiers, math.MaxInt, "frontiers", func(x *frontier) {
		wire.Uint(f, &x.stream)
		if x.stream >= streams {
			f.Fail("stream %d of %d", x.stream, streams)
		}
		f.Int((*int64)(&x.newest), (*int64)(&x.low))
	})
	a.pendingField(f)
}

// pendingField reads or writes the pending heartbeat as an encoded message, which is empty if there is none.
func (a *agent) pendingField(f *wire.Fields) {
	var message []byte
	if a.pending != nil {
		message = wire.AppendMessage(nil, a.pending)
	}
	f.Bytes(&message)
	if a.pending != nil || len(message) == 0 {
		return
	}

	m, err := wire.DecodeMessage(message)
	hb, ok := m.(*wire.Heartbeat)
	if err != nil || !ok {
		f.Fail("pending heartbeat of %s: %v", a.name, err)
	}
	a.pending = hb
}

// fleetFields reads or writes the fields that feature.Fleet has added. The functions below do the same for later
// features.
func (a *agent) fleetFields(f *wire.Fields) {
	wire.Uint(f, &a.stop)
	f.Int(&a.revoked, &a.lastMessage)
	reported := a.report != nil
	f.Bool(&reported)
	if !reported {
		return
	}
	if a.report == nil {
		a.report = &wire.Report{}
	}
	a.report.Fields(f)
}

func (a *agent) boundedWaitingFields(f *wire.Fields) {
	f.Int(&a.connected, &a.linger, &a.rejectedAt)
	f.Bool(&a.sourceBehind)
	f.String(&a.rejection)
	wire.Uint(f, &a.parkedBy)
	f.String(&a.lastReading.stream)
	wire.Uint(f, &a.lastReading.condition)
	f.Int(&a.lastReading.time)
	f.Bool(&a.lastReading.parked)
	for i := range a.frontiers {
		x := &a.frontiers[i]
		f.Int(&x.slowSince, &x.overdueSince, (*int64)(&x.sent))
	}
}

func (a *agent) delayedFields(f *wire.Fields) {
	f.Bool(&a.keepsClocks)
	for i := range a.frontiers {
		f.Bool(&a.frontiers[i].skewed)
		f.Int(&a.frontiers[i].advancedAt)
	}
}

func (a *agent) reductionFields(f *wire.Fields) {
	reduces := a.reduction != nil
	f.Bool(&reduces)
	if !reduces {
		return
	}
	if a.reduction == nil {
		a.reduction = &wire.Reduction{}
	}
	a.reduction.Fields(f)
}

func (r *registry) factFields(a *agent, f *wire.Fields) {
	f.Int(&a.facts.CertificateExpires)
	wire.Uint(f, &a.facts.EstimatedTimes)
	if r.features.Has(feature.UnconfirmedAlerts) {
		f.Bool(&a.facts.ParksOnStop)
	}
	if r.features.Has(feature.TrustedCAs) {
		f.String(&a.facts.TrustedCAs)
	}
}
