package stream

import (
	"math"
	"slices"

	"signalbox/engine/column"
	"signalbox/engine/expr"
	"signalbox/engine/plan"
	"signalbox/internal/feature"
	"signalbox/internal/lists"
)

// The watermark of the fleet is the one that the core certifies for a whole stream; see Agents. A feed and a scope say
// how the operator's input and keys relate to streams and devices; see trace.go. The horizon is how far a partition may
// fall behind the fleet (Pipeline.holdLimit). A lane holds the deadlines that wait for one agent; see timers.
//
// Times that may be noMark are raised to math.MinInt64/2 before anything is subtracted, so that they cannot wrap
// around.

// progress gives each partition (group) of an operator its own watermark: the minimum over the agents that send its
// device. So a bus in a tunnel holds back only its own rows. Without agents, and below feature level 3, every partition
// has the watermark of the fleet.
//
// A partition that is not known to be a single device never runs ahead of the fleet. If rows wait in it, it waits for
// its agent as long as it has only one. If it merely retains state, it does so until the slowest agent has passed.
//
// Several methods take the parameter fleet, which is the value of the operator's mark for the fleet as a whole.
type progress struct {
	p      *Pipeline
	m      *mark // nil for an OVER without WATERMARK
	inputs []keyedInput
	keys   *keys

	// waitingOp names the operator for messages if its output waits for the watermark. It is "" if the operator only
	// retains state.
	waitingOp string
	timers    []*timers

	// sendersOnly is set if no row waits, and the progress only says which agents a row expects; see finality.
	sendersOnly bool
	// paced is set if an operator below releases rows no faster than the fleet, so that this one must not run ahead.
	paced bool
	// awaitsHolders is set if state is also kept for parked agents that hold samples; see parked.go.
	awaitsHolders bool
	// seen is a bitset of the dictionary codes that repeats has met in the current batch.
	seen []uint64

	// bind sets these three.
	feeds  []feed // the paths from streams to the operator; nil if frontiers say nothing about its input
	device []int  // the positions of those keys that identify the device
	scope  scope

	senders senders

	// These are scratch space.
	cols   []*column.Column // the device columns of the rows at hand
	stored []*column.Column // the keys of one group; nil for those that are not in device
	group  [1]int32
}

// keyedInput is an input of an operator and the keys by which it is partitioned.
type keyedInput struct {
	node plan.Node
	keys []expr.Expr
}

func (b *builder) progress(m *mark, k *keys, inputs ...keyedInput) *progress {
	g := &progress{p: b.p, m: m, keys: k, inputs: inputs}
	b.p.progress = append(b.p.progress, g)
	return g
}

// bind traces the operator's keys and event time to the streams, to find out how its partitions relate to devices.
func (g *progress) bind(find func(string) Upstream) {
	g.resetTimers()
	g.feeds = nil
	g.device = nil
	g.scope = acrossDevices

	t := tracer{find: find, tables: map[tableEntry]tableTrace{}}
	for _, in := range g.inputs {
		start := path{columns: lists.Map(in.keys, plainColumn), time: watermarkTime}
		if g.m == nil {
			start.time = in.node.Schema().Time
		}
		if !t.trace(in.node, start) {
			t.feeds = nil
			break
		}
	}

	for _, f := range t.feeds {
		if i := slices.IndexFunc(g.p.scans, func(sc *scanOp) bool { return sc.node == f.via }); i >= 0 {
			f.scan = g.p.scans[i]
			g.feeds = append(g.feeds, f)
		}
	}

	if g.feeds != nil {
		g.device, g.scope = deviceKeys(g.feeds)
	}
	g.paced = slices.ContainsFunc(g.feeds, feed.followsFleet)

	// The known senders are of no use if other columns identify the device now.
	columns := ""
	g.stored = make([]*column.Column, len(g.keys.exprs))
	for _, i := range g.device {
		g.stored[i] = column.New(g.keys.exprs[i].Type(), 1)
		columns += g.feeds[0].stream.Out.Fields[g.feeds[0].columns[i]].Name + ","
	}
	if g.senders.columns != columns {
		g.senders.dropAll(everyAgent)
		g.senders.columns = columns
	}
}

// active reports whether partitions have watermarks of their own.
func (g *progress) active() bool { return g.fleetLow() != never && !g.p.ended }

// fleetLow returns the least certified watermark of the streams, or never if none is certified.
func (g *progress) fleetLow() int64 {
	low := int64(never)
	for i := range g.feeds {
		if a := g.feeds[i].Agents; a.certified {
			low = min(low, a.low)
		}
	}
	return low
}

// bySlowest reports whether all partitions follow the slowest agent, so that senders need not be tracked.
func (g *progress) bySlowest() bool { return g.waitingOp == "" && g.scope != perDevice }

func (g *progress) resetTimers() {
	for _, t := range g.timers {
		t.reset()
	}
}

// observe records which agents send which devices in the current entry.
func (g *progress) observe() {
	if !g.active() || g.bySlowest() {
		return
	}

	now := g.fleetLow()
	for i := range g.feeds {
		f := &g.feeds[i]
		for b := range f.Batches {
			g.cols = g.cols[:0]
			for _, k := range g.device {
				g.cols = append(g.cols, b.Rows.Cols[f.columns[k]])
			}
			if b.Origin.Agent != "" && !slices.Contains(g.cols, nil) {
				g.learn(b, f.paths, now)
			}
		}
	}
	g.sweep(now)
}

// learn records the senders of one batch, whose device columns are in g.cols, and which arrives by so many paths.
// now is the watermark of the fleet.
func (g *progress) learn(b *Batch, paths uint64, now int64) {
	s := &g.senders
	// If the device is a single string column of one agent, its dictionary code finds repeats without hashing.
	singleCoded := len(g.cols) == 1 && g.cols[0].Dict != nil
	coded := g.sendersOnly && b.Parts == nil && singleCoded
	clear(g.seen)
	for i := range b.Count() {
		row := int(rowAt(b.Sel, i))
		if coded && g.repeats(row) {
			continue
		}

		d := s.find(g.cols, row)
		if d < 0 && len(s.index) >= g.p.maxKeys() {
			if !g.sendersOnly {
				g.p.count.HeldEvict += paths
			}
			continue
		}

		// oldLane is the lane in which the deadlines of the device have waited so far.
		oldLane := wholeFleet
		if d < 0 {
			d = s.add()
		} else if known := s.devices[d].agents; g.scope != perDevice && len(known) > 1 {
			if !slices.ContainsFunc(known, func(x sighting) bool { return x.agent == b.Agent(row) }) {
				continue // two agents are enough to know that the partition is shared
			}
		} else {
			oldLane = known[0].agent
		}

		if !s.saw(d, b.Agent(row), now) {
			continue
		}
		// Deadlines can become due earlier in two cases: a new device may run ahead of the fleet, and a partition that
		// turns out to be shared stops waiting for its first agent. Their lane must then be filed again.
		mayRunAhead := g.scope == perDevice && oldLane == wholeFleet
		becameShared := g.scope != perDevice && oldLane != wholeFleet
		if mayRunAhead || becameShared {
			for _, t := range g.timers {
				t.resetLane(t.byAgent[oldLane])
			}
		}
	}
}

// repeats reports whether an earlier row of the batch has the same dictionary code.
func (g *progress) repeats(row int) bool {
	if g.cols[0].IsNull(row) {
		return false
	}
	code := int32(g.cols[0].Codes[row])
	known := hasBit(g.seen, code)
	g.seen = withBit(g.seen, code)
	return known
}

// sweepsPerHorizon is how often senders are checked for their age.
const sweepsPerHorizon = 24

// sweep forgets that an agent sends a device once it has not done so for the horizon (Pipeline.holdLimit). It keeps an
// agent whose backlog may still contain the device.
func (g *progress) sweep(now int64) {
	horizon := g.p.holdLimit()
	round := now / max(1, horizon/sweepsPerHorizon)
	if round == g.senders.swept {
		return
	}

	g.senders.swept = round
	horizon += g.p.extension.late

	gone := func(x sighting) bool {
		// An agent's backlog may still contain the device if the agent is itself within the horizon, and has not yet
		// certified a whole horizon past the last sighting.
		mayStillSend := func(f feed) bool {
			heard := f.Agents.Heard(x.agent)
			return heard >= now-horizon && heard < x.last+horizon
		}
		return x.last < now-horizon && !slices.ContainsFunc(g.feeds, mayStillSend)
	}
	if g.senders.dropAll(gone) {
		g.resetTimers()
	}
}

// floor returns the watermark that every partition has reached, however long its agents stay offline.
func (g *progress) floor(fleet int64, when phase) int64 {
	horizon := g.p.holdLimit() + g.p.extension.at(when)
	if g.m == nil {
		return min(fleet, max(g.fleetLow(), math.MinInt64/2)-horizon)
	}
	return max(fleet, math.MinInt64/2) - horizon
}

// ofAgent returns the operator's watermark for the rows that one agent sends.
func (g *progress) ofAgent(agent string, fleet int64, when phase) int64 {
	least := int64(never)
	for i := range g.feeds {
		f := &g.feeds[i]
		at := f.Agents.position(agent, when)
		if g.awaitsHolders {
			at = f.Agents.heldPosition(agent, when)
		}
		least = min(least, g.ofPosition(f, at, fleet))
	}

	// Only a partition that is exactly one device may run ahead of the fleet.
	if g.scope != perDevice || g.m == nil || (g.paced && g.p.features().Has(feature.ChainedWatermarks)) {
		least = min(least, fleet)
	}
	return max(least, g.floor(fleet, when))
}

// ofPosition converts the position of an agent in one feed to a watermark of the operator.
func (g *progress) ofPosition(f *feed, at position, fleet int64) int64 {
	if !at.behind && !at.reported {
		return fleet
	}

	sent := max(f.Agents.frontier(at), math.MinInt64/2)
	if at.pending || !at.reported {
		sent-- // a reading of that very time may still come
	}

	// Without a WATERMARK (g.m is nil), rows wait only for an agent that is behind or has more to send. With one, an
	// agent that is not behind can only take its rows ahead of the fleet, provided that the scan is certified.
	switch {
	case g.m == nil && (at.behind || at.pending):
		return sent + 1
	case g.m == nil:
		return fleet
	case at.behind || !f.scan.certified:
		return f.scan.certifiedEnd(g.m, sent-f.lag)
	}
	return max(fleet, f.scan.certifiedEnd(g.m, sent-f.lag))
}

// find returns the device of a row, given the operator's keys, or -1.
func (g *progress) find(keys []*column.Column, row int) int32 {
	g.cols = g.cols[:0]
	for _, k := range g.device {
		g.cols = append(g.cols, keys[k])
	}
	return g.senders.find(g.cols, row)
}

// deviceOf returns the index in g.senders of a group's device, or -1.
func (g *progress) deviceOf(group int32) int32 {
	if group < 0 || len(g.senders.index) == 0 {
		return -1
	}

	for _, k := range g.device {
		c := g.stored[k]
		c.Reset()
		if c.Dict != nil {
			c.Dict = reusableDict(c.Dict)
		}
	}

	g.group[0] = group
	g.keys.table.AppendKeys(g.group[:], g.stored)
	return g.find(g.stored, 0)
}

// ofDevice returns the watermark of device d, and the agent that holds it there. d is -1 for an unknown device.
func (g *progress) ofDevice(d int32, fleet int64, when phase) (mark int64, agent string) {
	switch {
	case g.bySlowest():
		return g.ofAgent(slowestAgent, fleet, when), slowestAgent
	case d < 0 || (g.scope != perDevice && len(g.senders.devices[d].agents) > 1):
		return fleet, wholeFleet
	}

	for i, x := range g.senders.devices[d].agents {
		if m := g.ofAgent(x.agent, fleet, when); i == 0 || m < mark {
			mark = m
			agent = x.agent
		}
	}
	return mark, agent
}

// ofGroup returns the watermark of a partition after the current entry.
func (g *progress) ofGroup(group int32, fleet int64) int64 {
	if g.active() {
		fleet, _ = g.ofDevice(g.deviceOf(group), fleet, afterEntry)
	}
	return fleet
}

// lateMark returns the watermark by which a row is judged late. keys are the operator's key columns for the chunk.
func (g *progress) lateMark(c *chunk, keys []*column.Column, row int) int64 {
	fleet := g.m.late
	switch {
	case fleet == noMark || !g.active():
		return fleet
	case g.bySlowest() && c.src != nil && c.src.Origin.Agent != "":
		return g.ofAgent(c.src.Agent(c.ordinal(row)), fleet, beforeEntry)
	}
	mark, _ := g.ofDevice(g.find(keys, row), fleet, beforeEntry)
	return mark
}

// dropLate reports the rows whose time plus grace is at or before their watermark, and returns the others.
func (g *progress) dropLate(c *chunk, k *keys, t *column.Column, sel []int32, grace int64, buf *[]int32) []int32 {
	switch {
	case t == nil || g.m.late == noMark:
		return sel
	case !g.active():
		return g.p.dropLate(c, t, sel, g.m.late-grace, "", buf)
	}
	return filterSel(sel, c.b.Len, buf, func(r int32) bool {
		late := !t.IsNull(int(r)) && eventInstant(t, int(r))+grace <= g.lateMark(c, k.cols, int(r))
		if late {
			g.p.reportLate(c, int(r), "")
		}
		return !late
	})
}
