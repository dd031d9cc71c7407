package stream

import (
	"cmp"
	"slices"
	"strings"

	"signalbox/engine/plan"
	"signalbox/internal/feature"
	"signalbox/internal/lists"
)

// This file decides how a pipeline copes with network outages of agents. Bind connects it to the agents, and works out
// how much lateness it can absorb. scanOp.certify then keeps its watermark within that distance of the missing agents.

// DefaultHorizon is how long (µs) a partition waits for its agents in a table without allowed_lateness.
const DefaultHorizon = 24 * 3600 * 1_000_000

// bytesPerHeldRow converts MaxStateBytes to the number of rows that may wait for agents.
const bytesPerHeldRow = 512

// maxHeldRows and maxHeldKeys limit what an operator keeps for agents that are behind the fleet.
func (p *Pipeline) maxHeldRows() int { return int(max(1, p.opt.MaxStateBytes/bytesPerHeldRow)) }
func (p *Pipeline) maxHeldKeys() int { return max(1, p.maxKeys()/2) }

func (p *Pipeline) tracksDevices() bool { return p.features().Has(feature.DeviceWatermarks) }

// holdLimit returns the horizon: how far (µs) the watermark of a partition may fall behind that of the fleet.
func (p *Pipeline) holdLimit() int64 {
	limit := cmp.Or(p.opt.Table.AllowedLateness, DefaultHorizon)
	// The allowed_lateness of such a query is meant for silent devices, and may be a year.
	if p.awaitsReadings {
		return min(limit, DefaultHorizon)
	}
	return limit
}

// Bind connects a pipeline to the streams behind its sources, which gives it per-device watermarks. It must be called
// again when a declaration changes.
func (p *Pipeline) Bind(find func(name string) Upstream) {
	// A rerunner needs no per-device watermarks, because it runs again when the table below is revised.
	if p.rerun != nil {
		return
	}

	for _, g := range p.progress {
		g.bind(find)
	}
	if p.finals != nil {
		p.finals.final.devices.bind(find)
	}

	if p.view != nil && p.view.rowWise != nil {
		w := p.view.rowWise
		w.unique = hasUniqueKeys(find(w.source.Table).Plan, w.source.Key)
	}

	for _, sc := range p.scans {
		below := BelowOf(sc.node, find)
		sc.streams = lists.Map(below.Streams, func(name string) *Agents { return find(name).Agents })
		sc.windowed = below.Windowed
	}

	p.overrun = never
	if p.unrevisable() != "" {
		p.overrun = 0
	} else if p.closesWindows() {
		p.overrun = max(p.opt.Table.AllowedLateness, DefaultHorizon)
	}

	p.tolerance = p.lateTolerance()
	// A longer lag is more likely a wrong date, and waiting for it would stop the table for days.
	if p.tolerance >= DefaultHorizon {
		p.tolerance = never
	}
}

// lateTolerance returns how far (µs) behind the watermark a reading of any agent still counts.
func (p *Pipeline) lateTolerance() int64 {
	switch {
	case p.unrevisable() != "", p.AssumesOneAgent():
		return 0
	case p.closesWindows():
		return p.opt.Table.AllowedLateness
	case len(p.progress) > 0:
		return p.holdLimit()
	}
	return never
}

// Below sums up a plan and the tables that it reads as streams, however far below.
type Below struct {
	Streams  []string // the streams at the bottom, in lower case and without duplicates
	Windowed bool     // rows pass through time windows other than sessions
}

// BelowOf derives the Below of a plan from those of the tables that it reads.
func BelowOf(root plan.Node, find func(string) Upstream) (b Below) {
	seen := map[string]bool{}
	for n := range plan.All(root) {
		if a, ok := n.(*plan.Aggregate); ok && a.EventKey >= 0 && a.Kind != plan.SessionWindow {
			b.Windowed = true
		}
		s, ok := n.(*plan.Scan)
		if !ok || !s.Stream {
			continue
		}

		up := find(s.Table)
		if up.Plan == nil {
			up.Below.Streams = []string{strings.ToLower(s.Table)}
		}
		b.Windowed = b.Windowed || up.Below.Windowed
		for _, name := range up.Below.Streams {
			if !seen[name] {
				seen[name] = true
				b.Streams = append(b.Streams, name)
			}
		}
	}
	return b
}

// certify advances the certified time of a source towards low. It stays behind low in two cases:
//
//   - While every agent is offline, the clock drives the watermark. The query follows it only as far as it can take
//     the backlog afterwards (Pipeline.overrun).
//   - The query passes a delayed agent only as far as it can still take that agent's readings (Pipeline.tolerance).
//
// If the agent is far behind and the query takes late readings at all, it goes on and extends its lateness instead; see
// farbehind.go.
func (o *scanOp) certify(low int64) {
	// excess is how far the source must stay behind low. farExcess is how far it would if it waited for agents that are
	// far behind.
	var excess, farExcess int64
	for _, a := range o.streams {
		excess = max(excess, a.Unconfirmed()-o.p.overrun)
		if o.p.features().Has(feature.DelayedAgents) {
			excess = max(excess, a.nearDelay-o.p.tolerance)
			farExcess = max(farExcess, a.delay-o.p.tolerance)
		}
	}

	// A query that takes no late readings cannot make up for passing an agent, so it also waits for those far behind.
	if o.p.tolerance == 0 {
		excess = max(excess, farExcess)
	}

	// ifWaiting is the value that o.low would have if the source waited for all delayed agents. Like o.low, it never
	// falls; its previous value is o.low-o.lead.
	ifWaiting := max(o.low-o.lead, low-max(excess, farExcess))
	o.certified = true
	o.low = max(o.low, low-excess)
	o.lead = o.low - ifWaiting
}

// closesWindows reports whether the watermark closes the groups of an aggregate in the query.
func (p *Pipeline) closesWindows() bool {
	return p.mode != plan.Complete &&
		slices.ContainsFunc(plan.Aggregates(p.root), func(a *plan.Aggregate) bool { return a.EventKey >= 0 })
}

// unrevisable returns the reason why the query cannot take a backlog that the watermark of the fleet has passed, or ""
// if it can.
func (p *Pipeline) unrevisable() string {
	level := feature.DeviceWatermarks.Level()
	if p.closesWindows() && latenessObstacle(p.root, level) != "" {
		return "its windows cannot be revised, because " + latenessObstacle(p.root, level)
	}
	for _, g := range p.progress {
		if g.waitingOp != "" && g.scope == acrossDevices {
			return g.waitingOp + " is not partitioned by the key of its stream"
		}
	}
	return ""
}

// OutageRisk returns the reason why a network outage can change the rows of the query, or "" if it cannot. Bind must
// have been called.
func (p *Pipeline) OutageRisk() string {
	if p.rerun != nil {
		return ""
	}
	for _, op := range p.ops {
		if o, ok := op.(*limitOp); ok && !o.perPass {
			return "LIMIT takes the rows that arrive first"
		}
	}
	return p.unrevisable()
}

// AssumesOneAgent reports whether the query survives outages only as long as a single agent sends each partition. Bind
// must have been called.
func (p *Pipeline) AssumesOneAgent() bool {
	return slices.ContainsFunc(p.progress, func(g *progress) bool { return g.waitingOp != "" && g.scope == maybePerDevice })
}

// SealEmitted keeps windows closed that were emitted and forgotten before the query had allowed_lateness.
func (p *Pipeline) SealEmitted() {
	for _, op := range p.ops {
		if o, ok := op.(*paneOp); ok {
			o.log.markLost(o.log.emitted)
		}
	}
}

// SealForgotten keeps the windows closed that a pipeline with the same operators and less lateness has forgotten.
// Otherwise a late reading would replace the row of such a window with the result of that one reading.
func (p *Pipeline) SealForgotten(former *Pipeline) {
	panes := func(p *Pipeline) (list []*paneOp) {
		for _, op := range p.ops {
			if o, ok := op.(*paneOp); ok {
				list = append(list, o)
			}
		}
		return list
	}

	current := panes(p)
	for i, was := range panes(former) {
		if mark := was.late.mark; mark != nil && mark.evict != noMark && p.mode != plan.Complete {
			current[i].log.markLost(was.late.forgottenEnd())
		}
	}
}

// outageFields saves or loads the state that feature level 3 adds.
func (p *Pipeline) outageFields(f *fields) {
	f.Pass(&p.count.HeldEvict)
	for _, g := range p.progress {
		g.senders.saveOrLoad(f)
	}
}

// TracksDevices reports whether feature level 3 changes how the query treats a backlog.
func (p *Pipeline) TracksDevices() bool {
	return len(p.progress) > 0 || (p.mode == plan.Update && p.closesWindows())
}
