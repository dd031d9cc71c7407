package core

import (
	"cmp"
	"context"
	"fmt"
	"slices"
	"strings"
	"time"

	"signalbox/core/api"
	"signalbox/core/cluster/members"
	"signalbox/core/deliver"
	"signalbox/core/fsm"
	"signalbox/core/history"
	"signalbox/core/memory"
	"signalbox/core/monitor/health"
	"signalbox/core/monitor/metrics"
	"signalbox/engine/ddl"
	"signalbox/engine/plan"
	"signalbox/internal/condition"
	"signalbox/internal/routine"
)

// status assembles the answer of the status API.
func (n *Node) status(p *parts) api.Status {
	r := p.store.Status()
	s := p.machine.Status()
	leader, _ := p.store.Leader()

	out := api.Status{
		Node:    n.cfg.NodeID,
		Version: n.opts.Version,
		Role:    r.Role,
		Ready:   n.ready(p) == nil,
		Term:    r.Term,
		Index:   s.Index,
		Commit:  r.CommitIndex,
		Time:    api.Timestamp(p.now(s.Tick)),
		Clock:   describeClockSetBack(s.Time - s.Tick),
		Chain:   fmt.Sprintf("%016x", s.Chain),
		Fault:   cmp.Or(r.Fault, s.Diverged),

		Readings: api.Readings{Received: s.Counters.Received, Applied: s.Counters.Applied, Duplicate: s.Counters.Duplicate,
			Rejected: s.Counters.Rejected, Late: s.Engine.Late, ClockAhead: s.Engine.ClockAhead, ClockBehind: s.Alerts.Behind},
		Rejected: s.Engine.Rejected,
		Outbox:   api.OutboxStatus{Bytes: s.Outbox.Bytes, Records: s.Outbox.Records, Dropped: s.Outbox.Dropped, Error: s.Outbox.Failure},

		// Empty lists are encoded as [] and not as null.
		Agents:  []api.AgentStatus{},
		Sinks:   []deliver.Status{},
		Streams: []api.StreamStatus{},
		Tables:  []api.TableStatus{},
	}
	out.HTTP = n.cfg.HTTP
	out.Level, _, out.Rises = p.members.Levels()

	conditions := condition.Fold(n.collectConditions(p, &s), condition.MaxAlerts, p.clocks.Now())
	out.Conditions = api.ConditionsOf(conditions)
	out.Notices = condition.Messages(conditions)

	out.SinkTables = p.delivery.Selections()
	out.Destinations = p.delivery.Destinations()
	out.SinkGaps = p.delivery.Gaps()
	out.Archive = n.archiveStatus(p)
	out.Disk = n.diskStatus()
	out.Backup = n.backupStatus(p)
	out.Cluster = p.mux.Self().Cluster
	out.Nodes = n.nodes(p, leader)

	for i := range s.Agents {
		out.Agents = append(out.Agents, agentStatus(&s.Agents[i], s.Tick))
	}
	for _, st := range s.Streams {
		out.Streams = append(out.Streams, api.StreamStatus{Stream: st.Stream, LowWater: api.Timestamp(st.LowWater),
			Complete: st.Complete, Expected: st.Expected, Holder: st.Holder, Missing: st.Missing})
	}
	for _, k := range p.delivery.Status() {
		out.Sinks = append(out.Sinks, sinkStatus(k, s))
	}

	out.Learning = p.catalog.Learning()
	out.Missed = p.catalog.Missed()
	if p.history != nil {
		spans, _ := p.history.Kept()
		for _, x := range spans {
			if !ddl.IsSystemStream(x.Stream) {
				out.History = append(out.History, historyStatus(x))
			}
		}
		out.Coverage = p.historyCoverage()
		out.Coverage.Forecast, _ = n.forecast(p)
	}

	out.Memory = n.memoryStatus()
	out.Processing = p.processing()
	for _, x := range s.Suspended {
		out.Suspended = append(out.Suspended, api.Suspended{Kind: string(x.Kind), Name: x.Name,
			Since: api.Timestamp(x.Since), Why: x.Why, Missed: x.Missed})
	}

	for _, t := range p.machine.Tables() {
		table := api.TableStatus{Name: t.Name, Kind: string(t.Kind), Rows: t.Rows, Version: t.Version,
			Watermark: api.Timestamp(t.Watermark), Columns: t.Usage.Columns, Readings: t.Usage.Readings, Ignored: t.Ignored}
		if t.JoinDelay > 0 {
			table.JoinDelay = plan.DurationText(t.JoinDelay)
		}
		out.Tables = append(out.Tables, table)
	}
	p.describeChangingTables(out.Tables)
	return out
}

func historyStatus(x history.Span) api.HistoryStatus {
	h := api.HistoryStatus{Stream: x.Stream, Since: api.Timestamp(x.Oldest), Readings: x.Readings, Bytes: x.Bytes}
	if x.Time != "" && x.Min <= x.Max {
		h.Oldest = api.Timestamp(x.Min)
	}

	const day = 24 * 3600 * 1_000_000 // µs
	// Less than an hour of history is too little to estimate a daily rate.
	if kept := x.Newest - x.Oldest; kept > day/24 {
		h.Daily = int(float64(x.Bytes) * day / float64(kept))
	}
	return h
}

// nodes returns the status of the members, and of the reachable nodes that are not members.
func (n *Node) nodes(p *parts, leader string) []api.NodeStatus {
	self := p.members.Info()
	out := []api.NodeStatus{}
	lead, _ := p.peers.Find(leader)
	if leader == self.ID {
		lead = self
	}

	add := func(id, addr, role string) {
		s := api.NodeStatus{ID: members.Name(id), Member: id, Address: addr, Role: role,
			Leader: id == leader, Self: id == self.ID, Clock: p.clocks.Wrong(members.Name(id))}
		info := self
		up := true
		if s.Self {
			s.Clock = p.clocks.Wrong("")
		} else {
			info, up = p.peers.Find(id)
			s.Reachable = &up
		}

		if up {
			s.Disk = info.Disk
			s.Version = info.Version
			s.Data = info.Data
			s.Index = info.Index
			s.Problem = info.Problem
			s.Ready = s.Problem == ""
			if s.Ready && s.Data != nil && s.Data.Incomplete != "" {
				s.Problem = s.Data.Incomplete
				s.Ready = hasAllReachable(s.Data)
			}
			s.CertificateEnds = api.Timestamp(info.Ends)
			s.Behind = max(lead.Index, info.Index) - info.Index
		} else {
			s.Problem = p.peers.Why(addr)
		}
		out = append(out, s)
	}

	for _, m := range p.store.Members() {
		role := "follower"
		switch {
		case m.ID == leader:
			role = "leader"
		case !m.Voter:
			role = "learner"
		}
		add(m.ID, m.Addr, role)
	}

	for _, a := range append(p.peers.All(), self) {
		if !slices.Contains(self.Members, a.ID) {
			add(a.ID, a.Addr, "no member")
		}
	}

	slices.SortStableFunc(out, func(a, b api.NodeStatus) int { return strings.Compare(a.ID, b.ID) })
	return out
}

// describeClockSetBack describes a cluster clock that was ahead and has been set back, or returns "". ahead is how far
// the hybrid time, which never goes back, is ahead of the tick time, in µs.
func describeClockSetBack(ahead int64) string {
	d := time.Duration(ahead) * time.Microsecond
	if d <= members.ClockAgree {
		return ""
	}
	return fmt.Sprintf("it was ahead and has been set back; windows that end within the next %s may have been "+
		"emitted early, and are corrected within allowed_lateness", d.Round(time.Second))
}

func agentStatus(a *fsm.AgentStatus, tick int64) api.AgentStatus {
	out := api.AgentStatus{ID: a.Agent, Version: a.Version, State: a.StateName(), NoSource: api.Timestamp(a.NoSource),
		Epoch: a.Epoch, AppliedSeq: a.AppliedSeq,
		LastSeen: api.Timestamp(a.Seen), Frontier: api.Timestamp(a.Frontier), LowWater: api.Timestamp(a.LowWater),
		Waiting: a.Waiting, Received: a.Received, Applied: a.Applied, Duplicate: a.Duplicate, Rejected: a.Rejected,
		Dropped: a.EdgeDropped, Spool: a.Spool, Missing: a.Missing}
	out.Reason = a.Diagnosis.Reason
	for _, c := range a.Clocks {
		out.Clocks = append(out.Clocks, c.String())
	}
	if lag, known := a.Lag(tick); known {
		out.Lag = lag.Round(time.Millisecond).String()
	}
	return out
}

// sinkStatus shows a leader-scope sink's replicated position on the nodes that do not write it.
func sinkStatus(k deliver.Status, s fsm.Status) deliver.Status {
	if k.Scope == "leader" && !k.Active {
		for _, c := range s.Cursors {
			if c.Name == k.Name {
				k.UpTo = c.UpTo
				k.Lag = s.Outbox.Newest - min(c.UpTo, s.Outbox.Newest)
			}
		}
	}
	return k
}

// reportHealth feeds the built-in alerts while this node leads.
func (n *Node) reportHealth(ctx context.Context, p *parts) {
	o := health.Options{Machine: p.machine, Catalog: p.catalog, Submit: p.proposer, Clock: p.clocks.Now,
		BackupEvery: n.cfg.Backup.Every, LogOutput: n.opts.LogOutput,
		Conditions: p.conditions.List, GrownAt: p.conditions.GrownAt,
		Status: func() health.Status {
			s := p.machine.Status()
			leader, _ := p.store.Leader()
			return health.Status{Level: p.machine.Level(), Tick: s.Tick, Agents: s.Agents, Cleared: s.Cleared,
				Nodes: n.nodes(p, leader), Receivers: p.notifier.Status(), Sinks: n.sinkHealth(p), Backup: n.backupStatus(p),
				Processing: p.processing()}
		}}
	routine.WhileLeading(ctx, p.store, func(ctx context.Context) { health.Report(ctx, o) })
}

// metrics gathers what /metrics shows.
func (n *Node) metrics(p *parts) metrics.Status {
	ahead, _ := p.clocks.Ahead("")
	return metrics.Status{State: p.machine.Status(), Log: p.store.Status(), WriteTime: p.store.WriteTime(), ClockAhead: ahead,
		Memory: n.memoryStatus(), Disk: n.diskStatus(), Backup: n.backupStatus(p), Certificate: n.cert.Current(),
		Archive: n.archiveStatus(p), Processing: p.processing(),
		Panics: n.panics.Count(), PortRefused: p.mux.Refused(), Access: p.access.Counts(),
		Agents: p.agents.Stats(), Proposer: p.proposer.Stats(),
		History: p.historyCoverage(), Conditions: p.conditions.List(),
		Postgres: p.postgres.Counts(), Queries: p.queries.Counts(), Sinks: p.delivery.Status(),
		Receivers: p.notifier.Status(), SinkGaps: p.delivery.Gaps(), UnwrittenSinks: n.unwrittenSinks(p)}
}

func (p *parts) processing() *api.Processing { return p.meter.Report(p.machine.Queries()) }

func (n *Node) memoryStatus() *api.MemoryStatus {
	used, limit := n.memory.Use()
	return &api.MemoryStatus{Used: used, Limit: limit,
		Queries: n.memory.Refused(memory.Query), Backlog: n.memory.Refused(memory.Backlog), Live: n.memory.Refused(memory.Live)}
}
