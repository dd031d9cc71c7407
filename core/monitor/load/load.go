// Package load measures where a node's processing time goes. Its figures belong to one process and are not replicated.
package load

import (
	"maps"
	"sync"
	"time"

	"signalbox/core/api"
	"signalbox/engine"
	"signalbox/engine/ddl"
	"signalbox/raftstore"
)

// window is the shortest time that rates and shares cover, once the node has run that long. The longest is about twice
// that.
const window = 15 * time.Second

// Meter implements engine.Meter. Begin and Ran are called by one goroutine, and Report by any.
type Meter struct {
	lap time.Time // the end of the last query, or the last call of Begin

	mu           sync.Mutex
	total        sample
	older, newer sample // earlier copies of total; rates are measured from older
}

// sample is the totals at one moment.
type sample struct {
	at       time.Time
	applying time.Duration
	queries  map[query]work
}

// query identifies a streaming table or a rule.
type query struct {
	kind ddl.Kind
	name string
}

// work is what a query has done since the Meter started.
type work struct {
	rowsIn, rowsOut uint64
	time            time.Duration
}

// NewMeter starts measuring.
func NewMeter() *Meter {
	start := sample{at: time.Now()}
	return &Meter{total: sample{queries: map[query]work{}}, older: start, newer: start}
}

// Begin implements engine.Meter.
func (m *Meter) Begin() { m.lap = time.Now() }

// Ran implements engine.Meter.
func (m *Meter) Ran(kind ddl.Kind, name string, rowsIn, rowsOut int) {
	took := time.Since(m.lap)
	m.lap = m.lap.Add(took)

	m.mu.Lock()
	defer m.mu.Unlock()
	w := m.total.queries[query{kind, name}]
	w.rowsIn += uint64(rowsIn)
	w.rowsOut += uint64(rowsOut)
	w.time += took
	m.total.queries[query{kind, name}] = w
}

// Timed returns a state machine whose Apply counts as processing time.
func (m *Meter) Timed(s raftstore.StateMachine) raftstore.StateMachine { return timed{s, m} }

type timed struct {
	raftstore.StateMachine
	meter *Meter
}

func (t timed) Apply(e raftstore.Entry) any {
	defer t.meter.applied(time.Now())
	return t.StateMachine.Apply(e)
}

// applied adds the duration of one Apply to the totals, and takes a new sample once per window.
func (m *Meter) applied(began time.Time) {
	m.mu.Lock()
	defer m.mu.Unlock()

	m.total.at = time.Now()
	m.total.applying += m.total.at.Sub(began)

	if m.total.at.Sub(m.newer.at) >= window {
		m.older = m.newer
		m.newer = m.total
		m.newer.queries = maps.Clone(m.total.queries)
	}
}

// Report returns the figures of the queries that are declared, and forgets all others.
func (m *Meter) Report(declared []engine.QueryInfo) *api.Processing {
	m.mu.Lock()
	defer m.mu.Unlock()

	seconds := max(time.Since(m.older.at), time.Millisecond).Seconds()
	applying := (m.total.applying - m.older.applying).Seconds()
	out := &api.Processing{WindowSeconds: seconds, Busy: min(1, applying/seconds), Seconds: m.total.applying.Seconds(),
		Queries: []api.QueryStatus{}}

	known := map[query]bool{}
	for _, q := range declared {
		key := query{q.Kind, q.Name}
		known[key] = true
		is := m.total.queries[key]
		was := m.older.queries[key]
		s := api.QueryStatus{Kind: string(q.Kind), Name: q.Name, Reads: q.Reads, Suspended: q.Suspended,
			RowsIn: is.rowsIn, RowsInPerSecond: float64(is.rowsIn-was.rowsIn) / seconds,
			RowsOut: is.rowsOut, RowsOutPerSecond: float64(is.rowsOut-was.rowsOut) / seconds,
			StateKeys: q.Keys, StateBytes: q.StateBytes, Seconds: is.time.Seconds()}
		if applying > 0 {
			s.Share = min(1, (is.time-was.time).Seconds()/applying)
		}
		out.Queries = append(out.Queries, s)
	}

	for _, s := range []*sample{&m.total, &m.older, &m.newer} {
		maps.DeleteFunc(s.queries, func(key query, _ work) bool { return !known[key] })
	}
	return out
}
