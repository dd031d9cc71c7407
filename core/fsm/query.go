package fsm

import (
	"cmp"
	"context"
	"maps"
	"slices"
	"time"

	"signalbox/core/fsm/agents"
	"signalbox/core/fsm/fleet"
	"signalbox/core/fsm/outbox"
	"signalbox/edge/wire"
	"signalbox/engine"
	"signalbox/engine/alert"
	"signalbox/engine/column"
	"signalbox/engine/ddl"
	"signalbox/engine/stream"
	"signalbox/internal/panics"
)

// Query runs a read-only SELECT. index is the last entry that the result reflects. Apply continues meanwhile, and waits
// only while the query captures what it reads. If ctx ends, the query fails with its cause.
func (m *Machine) Query(ctx context.Context, sql string, limits engine.QueryLimits) (rows *column.Batch, index uint64, err error) {
	defer panics.From(ctx).Recover("a query", &err)
	v, index, err := m.prepare(withContext(ctx, limits).Dialect, sql)
	if err != nil {
		return nil, index, err
	}
	defer v.Release()
	rows, err = v.Run(withContext(ctx, limits))
	return rows, index, err
}

// Each is like Query, but passes the result to use in batches.
func (m *Machine) Each(ctx context.Context, sql string, limits engine.QueryLimits, use func(*column.Batch) error) (err error) {
	defer panics.From(ctx).Recover("a query", &err)
	v, _, err := m.prepare(withContext(ctx, limits).Dialect, sql)
	if err != nil {
		return err
	}
	defer v.Release()
	return v.Each(withContext(ctx, limits), use)
}

// withContext returns limits that interrupt a query when ctx ends.
func withContext(ctx context.Context, limits engine.QueryLimits) engine.QueryLimits {
	limits.Interrupt = func() error {
		if ctx.Err() != nil {
			return context.Cause(ctx)
		}
		return nil
	}
	limits.Dialect.Interrupt = func() error { // this one is for planning, which begins before the state is captured
		select {
		case <-ctx.Done():
			return context.Cause(ctx)
		default:
			return nil
		}
	}
	return limits
}

// prepare plans a query without holding the lock, and then captures what it reads. It also returns the index of the
// last entry.
func (m *Machine) prepare(d engine.Dialect, sql string) (*engine.View, uint64, error) {
	m.mu.Lock()
	e := m.st.engine
	index := m.st.index
	dead := m.dead
	m.mu.Unlock()
	if dead != nil {
		return nil, 0, dead
	}

	p, err := e.PrepareIn(d, sql)
	if err != nil {
		return nil, index, err
	}
	return m.view(p)
}

// Describe returns the columns that a SELECT would have.
func (m *Machine) Describe(d engine.Dialect, sql string) (*column.Schema, error) {
	p, err := m.engine().PrepareIn(d, sql)
	if err != nil {
		return nil, err
	}
	return p.Schema(), nil
}

// Access resolves a caller's scope and filters.
func (m *Machine) Access(r engine.Restriction) (*engine.Access, error) { return m.engine().Access(r) }

// Version returns the version of the declarations and static rows.
func (m *Machine) Version() uint64 { return withEngine(m, (*engine.Engine).Version) }

func (m *Machine) view(p *engine.Prepared) (*engine.View, uint64, error) {
	m.mu.Lock()
	defer m.mu.Unlock()
	if m.dead != nil {
		return nil, 0, m.dead
	}

	v, err := m.st.engine.View(p)
	if err == nil && m.opts.Now != nil {
		v.SetNow(m.opts.Now(m.st.tick))
	}
	if err == nil {
		m.st.noteJobs(v)
	}
	return v, m.st.index, err
}

// engine returns the current engine. Use it only for methods that are safe to call while an entry is applied.
func (m *Machine) engine() *engine.Engine {
	return withEngine(m, func(e *engine.Engine) *engine.Engine { return e })
}

// withEngine calls question under the machine's lock, and thus between two entries.
func withEngine[T any](m *Machine, question func(*engine.Engine) T) T {
	m.mu.Lock()
	defer m.mu.Unlock()
	return question(m.st.engine)
}

// Alerts lists the alerts that are pending, firing or without data, and the most recently resolved ones.
func (m *Machine) Alerts(resolved int) (active, over []alert.Active, index uint64) {
	v := withEngine(m, func(e *engine.Engine) *engine.AlertView {
		index = m.st.index
		return e.ListAlerts()
	})
	defer v.Release()
	return v.Active(), v.Resolved(resolved), index
}

// Batches counts the batches that agents have sent.
func (m *Machine) Batches() uint64 {
	m.mu.Lock()
	defer m.mu.Unlock()
	return m.st.counts.Batches
}

// Silences returns the silences in force.
func (m *Machine) Silences() alert.Silences { return withEngine(m, (*engine.Engine).Silences) }

// Trace returns what a rule measured for one alert lately.
func (m *Machine) Trace(group, rule string, labels []alert.Label) (alert.Trace, bool) {
	return m.engine().Trace(group, rule, labels)
}

// Queries describes the streaming tables and alert rules.
func (m *Machine) Queries() []engine.QueryInfo { return withEngine(m, (*engine.Engine).Queries) }

// Rules returns the alert rules in force.
func (m *Machine) Rules() []alert.Rule { return withEngine(m, (*engine.Engine).Rules) }

// Tables describes the catalog, without the system streams.
func (m *Machine) Tables() []engine.TableInfo {
	m.mu.Lock()
	defer m.mu.Unlock()
	return slices.DeleteFunc(m.st.engine.Tables(), func(t engine.TableInfo) bool { return ddl.IsSystemStream(t.Name) })
}

// Readers are the streaming tables that read a stream.
func (m *Machine) Readers(stream string) []string {
	return withEngine(m, func(e *engine.Engine) []string { return e.Readers(stream) })
}

// Lives returns a token for each updating streaming table whose key does not include its event time. A different token
// than before means that the table has restarted without rows, so a sink can delete its former rows. version is that of
// the declarations, and index is the last entry. If version equals known, nothing has changed and began is nil.
func (m *Machine) Lives(known uint64) (version, index uint64, began map[string]string) {
	m.mu.Lock()
	defer m.mu.Unlock()
	version, began = m.st.engine.Lives(known)
	return version, m.st.index, began
}

// Shown returns the ids of the rows that a streaming table has: see engine.Shown.
func (m *Machine) Shown(table string) (ids map[engine.RowID]bool, all bool) {
	m.mu.Lock()
	defer m.mu.Unlock()
	return m.st.engine.Shown(table)
}

// Results returns the rows that a streaming table has in memory; none if it was dropped.
func (m *Machine) Results(table string) engine.Changes {
	m.mu.Lock()
	defer m.mu.Unlock()
	for _, t := range m.st.engine.Tables() {
		if t.Name == table && t.Kind == ddl.KindStreaming {
			return m.st.engine.Results(table)
		}
	}
	return engine.Changes{}
}

// AgentCounts is what the core did with an agent's readings:
// Received = Applied + Duplicate + Rejected, in readings.
type AgentCounts struct {
	Received, Applied, Duplicate, Rejected uint64
	Batches, Conflicts                     uint64
}

// AgentStatus is what the core knows of an agent.
type AgentStatus struct {
	Agent             string
	Version           string
	Epoch, AppliedSeq uint64
	State             string // "" for a live agent, which watermarks wait for; see StateName
	Seen              int64  // tick time of its last contact, µs

	Frontier int64  // newest event time certified, µs; 0 = none
	LowWater int64  // µs; 0 = none
	Waiting  uint64 // readings in its spool, as it last reported
	NoSource int64  // since when it cannot reach its broker or another source, µs; 0 = it can, or it is not live
	AgentCounts
	EdgeReceived, EdgeRejected, EdgeDropped uint64
	Spool                                   uint64 // percent of its quota that is used
	Clocks                                  wire.Clocks
	Missing                                 uint64 // readings that were acknowledged, but lost when the cluster was restored

	Diagnosis Diagnosis
	Facts     AgentFacts
}

// StateName is live, backlog, offline, parked, revoked or retired.
func (a *AgentStatus) StateName() string { return cmp.Or(a.State, agents.Live.String()) }

// Lag returns how far the agent's LowWater is behind the tick time, and false if it has no LowWater.
func (a *AgentStatus) Lag(tick int64) (time.Duration, bool) {
	return time.Duration(max(0, tick-a.LowWater)) * time.Microsecond, a.LowWater > 0
}

// Status is a consistent view of the replicated state.
type Status struct {
	Index, Term uint64
	Time, Tick  int64
	Group       uint32
	Leader      string
	Chain       uint64
	Diverged    string // how this node's state differs from the leader's, or ""

	Agents  []AgentStatus
	Streams []StreamStatus

	Counters  Counters
	Engine    engine.Counters
	Alerts    alert.Stats
	Suspended []engine.Suspended
	Outbox    outbox.Stats
	Cursors   []outbox.Cursor

	// Cleared counts, by agent, the rejected readings that were empty messages. It is local to this node, and counts
	// from the start of the process.
	Cleared map[string]uint64
}

// StreamStatus is a stream's certified watermark.
type StreamStatus struct {
	Stream             string
	LowWater           int64
	Complete, Expected int    // agents that have certified up to LowWater, and all that are expected
	Holder             string // the agent that holds the watermark back
	Missing            string // agents that have not certified up to LowWater, with reasons
}

// statusView is what Status and the system tables read while Apply continues.
type statusView struct {
	tick    int64
	agents  *agents.View
	desired *fleet.Desired
	gaps    []AgentGap
	audited []audited
}

func (s *state) statusView() *statusView {
	return &statusView{s.tick, s.tracker.View(s.now()), s.desired, s.gaps, s.audited}
}

// captureStatus returns the part of the status that needs the lock, and a view for the rest.
func (m *Machine) captureStatus() (Status, *statusView) {
	m.mu.Lock()
	defer m.mu.Unlock()

	s := m.st
	out := Status{Index: s.index, Term: s.term, Time: s.time, Tick: s.tick, Group: s.group, Leader: s.leader,
		Chain: s.chain, Diverged: m.diverged(), Counters: s.counts,
		Engine: m.st.engine.Counters(), Alerts: m.st.engine.AlertStats(), Suspended: m.st.engine.Suspended(),
		Outbox: m.st.outbox.Stats(), Cursors: m.st.outbox.Cursors()}
	out.Cleared = maps.Clone(m.cleared)
	return out, s.statusView()
}

// Status describes the state.
func (m *Machine) Status() Status {
	out, v := m.captureStatus()
	out.Agents = slices.Grow(out.Agents, v.agents.Len())
	for a := range v.agents.Agents() {
		out.Agents = append(out.Agents, v.agentStatus(&a))
	}
	for _, s := range v.agents.Streams() {
		out.Streams = append(out.Streams, StreamStatus{Stream: s.Name, LowWater: s.Low, Complete: s.Complete,
			Expected: s.Expected, Holder: s.Holder, Missing: stream.MissingText(s.Missing)})
	}
	return out
}

func (v *statusView) agentStatus(a *agents.Agent) AgentStatus {
	st := AgentStatus{
		Agent: a.Name, Version: a.Version, Epoch: a.Cursor.Epoch, AppliedSeq: a.Cursor.Seq, Seen: a.Seen,
		Frontier: a.Newest, LowWater: a.Low, Waiting: a.UnsentLive + a.UnsentBacklog, Spool: a.Edge.SpoolPercent,
		EdgeReceived: a.Edge.Received, EdgeRejected: a.Edge.Rejected, EdgeDropped: a.Edge.Dropped, Missing: a.Lost,
		AgentCounts: AgentCounts(a.Counts), Clocks: a.Clocks, Diagnosis: v.diagnose(a), Facts: AgentFacts(a.Facts),
	}
	if a.State == agents.Live {
		st.NoSource = a.NoSourceSince
	} else {
		st.State = a.State.String()
	}
	return st
}

// Chain returns the index and the hash that replicas must agree on.
func (m *Machine) Chain() (index, hash uint64) {
	m.mu.Lock()
	defer m.mu.Unlock()
	return m.st.index, m.st.chain
}

// Level is the feature level of the cluster as of the last entry.
func (m *Machine) Level() int { return int(m.level.Load()) }

// Diverged describes how this node's state differs from the leader's. It returns "" if no divergence is known.
func (m *Machine) Diverged() string {
	m.mu.Lock()
	defer m.mu.Unlock()
	return m.diverged()
}

// systemTables returns the tables that the core adds to the engine's catalog. Their Capture runs under mu, and the
// function that it returns builds the rows without the lock.
func (m *Machine) systemTables() []engine.SystemTable {
	table := func(rows func(v *statusView, b *column.Batch), name string, fields ...any) engine.SystemTable {
		schema := &column.Schema{Name: name, Time: -1, Fields: fieldsOf(fields...)}
		return engine.SystemTable{Schema: schema, Capture: func() func() *column.Batch {
			p := m.st.statusView()
			return func() *column.Batch {
				b := column.NewBatch(schema, 0)
				rows(p, b)
				return b
			}
		}}
	}

	agents := table((*statusView).agentRows, "agents$status", "agent", column.String, "version", column.String, "epoch", column.BigInt,
		"applied_seq", column.BigInt, "state", column.String, "seen", column.Timestamp, "frontier", column.Timestamp,
		"low_water", column.Timestamp, "waiting", column.BigInt, "received", column.BigInt, "applied", column.BigInt,
		"duplicate", column.BigInt, "rejected", column.BigInt, "edge_received", column.BigInt, "edge_rejected", column.BigInt,
		"edge_dropped", column.BigInt, "spool_percent", column.BigInt, "last_message", column.Timestamp)
	agents.Schema.Fields = slices.Concat(agents.Schema.Fields, diagnosisFields, factFields, reductionFields)

	return []engine.SystemTable{
		agents,
		m.conditionsTable(),
		table((*statusView).gapRows, "agents$gaps", "agent", column.String, "stream", column.String, "from", column.Timestamp,
			"to", column.Timestamp, "readings", column.BigInt, "reason", column.String, "reported", column.Timestamp),
		// agents$clocks lists the devices whose clocks are wrong.
		table((*statusView).clockRows, "agents$clocks", "agent", column.String, "device", column.String, "seconds_ahead", column.BigInt),
		table((*statusView).auditRows, "$audit", "time", column.Timestamp, "who", column.String, "role", column.String,
			"action", column.String, "what", column.String, "detail", column.String),
	}
}

func (v *statusView) agentRows(b *column.Batch) {
	count := func(n uint64) column.Datum { return column.I64(int64(n)) }
	for a := range v.agents.Agents() {
		st := v.agentStatus(&a)
		row := []column.Datum{
			column.Str(st.Agent), column.Str(st.Version), count(st.Epoch), count(st.AppliedSeq), column.Str(st.StateName()),
			column.I64(st.Seen), column.I64(st.Frontier), column.I64(st.LowWater), count(st.Waiting),
			count(st.Received), count(st.Applied), count(st.Duplicate), count(st.Rejected),
			count(st.EdgeReceived), count(st.EdgeRejected), count(st.EdgeDropped), count(st.Spool),
			{I: a.LastMessage, Null: a.LastMessage == 0}}
		b.AppendRow(slices.Concat(row, st.Diagnosis.Row(), st.Facts.row(), reductionRow(a.Reduction))...)
	}
}

func (v *statusView) clockRows(b *column.Batch) {
	for a := range v.agents.Agents() {
		for _, c := range a.Clocks {
			b.AppendRow(column.Str(a.Name), column.Str(c.Device), column.I64(c.Ahead/1e9))
		}
	}
}

func (v *statusView) gapRows(b *column.Batch) {
	for _, g := range v.gaps {
		b.AppendRow(column.Str(g.Agent), column.Str(g.Stream),
			column.I64(column.FloorMicros(g.From)), column.I64(column.FloorMicros(g.To)),
			column.I64(int64(g.Readings)), column.Str(g.Reason), column.I64(g.At))
	}
}
