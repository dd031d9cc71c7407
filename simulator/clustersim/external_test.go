package clustersim

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strings"
	"sync"
	"time"

	"signalbox/core/deliver"
	"signalbox/engine"
	"signalbox/engine/column/text"
	"signalbox/sinks"
	"signalbox/sinks/row"
)

// The outbox is as small as it may be. A reading with ballastKWh gives a wide row, so that a few overflow it.
const (
	outboxBytes     = 1 << 20
	ballastKWh      = 100 // no other reading has it
	ballastReadings = 12
	ballastPipeline = `
CREATE STREAMING TABLE ballast AS SELECT device, concat(max(time), repeat('x', 100000)) AS text
FROM STREAM meter WHERE kwh = 100 GROUP BY device;`
)

// external is a database that the leader writes. As in Cassandra, the write with the later log time wins.
type external struct {
	mu      sync.Mutex
	tables  map[string]map[engine.RowID]externalRow
	down    bool
	flaky   bool // it is slow, and every third write fails after storing a part
	writes  int
	stamps  map[string]sinks.Stamp
	latency time.Duration // of each request
	reset   bool          // the next request finds its connection closed
}

type externalRow struct {
	time   int64
	index  uint64
	values map[string]string // nil = deleted
}

func (x *external) set(change func()) {
	x.mu.Lock()
	defer x.mu.Unlock()
	change()
}

func (*external) Name() string                                 { return "external" }
func (*external) Scope() sinks.Scope                           { return sinks.Leader }
func (*external) TakesResent() bool                            { return true }
func (*external) TakesEarly() bool                             { return true }
func (*external) Prepare(context.Context, []sinks.Table) error { return nil }
func (*external) Cursor(context.Context) (uint64, bool, error) { return 0, false, nil }
func (*external) Close() error                                 { return nil }

// request serves one of delivery, after the latency.
func (x *external) request(serve func() error) error {
	var latency time.Duration
	x.set(func() { latency = x.latency })
	time.Sleep(latency)
	x.mu.Lock()
	defer x.mu.Unlock()
	if x.down || x.reset {
		x.reset = false
		return errors.New("connection refused")
	}
	return serve()
}

func (x *external) Stamp(_ context.Context, cluster string, _ int64) (stamp sinks.Stamp, err error) {
	err = x.request(func() error {
		stamp = x.stamps[cluster]
		return nil
	})
	return stamp, err
}

func (x *external) SetStamp(_ context.Context, stamp sinks.Stamp) error {
	return x.request(func() error {
		if stamp.Time > x.stamps[stamp.Cluster].Time {
			x.stamps[stamp.Cluster] = stamp
		}
		return nil
	})
}

func (x *external) Write(_ context.Context, batches []sinks.Batch, _ uint64) error {
	if len(batches) == 0 {
		return nil
	}
	return x.request(func() error { return x.write(batches) })
}

func (x *external) write(batches []sinks.Batch) (err error) {
	if x.writes++; x.flaky {
		time.Sleep(30 * time.Millisecond)
		if x.writes%3 == 0 {
			batches, err = batches[len(batches)/2:], errors.New("timeout")
		}
	}
	for _, b := range batches {
		if x.tables[b.Table.Name] == nil {
			x.tables[b.Table.Name] = map[engine.RowID]externalRow{}
		}
		for i, id := range b.IDs {
			r := externalRow{time: b.Time, index: b.Index}
			if !row.Deleted(&b, i) {
				r.values = map[string]string{}
				for c, f := range b.Rows.Schema.Fields {
					if d := row.Cell(b.Rows, c, i); !d.Null {
						r.values[f.Name] = text.Of(f.Type, d)
					}
				}
			}
			if table := x.tables[b.Table.Name]; r.time >= table[id].time {
				table[id] = r
			}
		}
	}
	return err
}

// Purge implements sinks.Purger.
func (x *external) Purge(_ context.Context, p sinks.Purge) error {
	x.mu.Lock()
	defer x.mu.Unlock()
	for id, r := range x.tables[p.Table] {
		selected := p.Covers(r.index, r.time) && !p.Keep[id]
		for name, value := range p.Key {
			selected = selected && r.values[name] == value
		}
		if selected {
			x.tables[p.Table][id] = externalRow{time: r.time + 1}
		}
	}
	return nil
}

func (x *external) compare(want expectation) error {
	x.mu.Lock()
	defer x.mu.Unlock()
	columns, table, _ := strings.Cut(strings.TrimPrefix(want.query, "SELECT "), " FROM ")
	var rows []string
	for _, r := range x.tables[table] {
		var cells []string
		for name := range strings.SplitSeq(columns, ", ") {
			if value, has := r.values[name]; has {
				cells = append(cells, value)
			}
		}
		if r.values != nil {
			rows = append(rows, strings.Join(cells, " "))
		}
	}
	return want.compare(rows)
}

// verifyExternal waits until no gap is left, and the external database equals the model.
func (s *sim) verifyExternal() { s.await("the external database", s.compareExternal) }

func (s *sim) compareExternal() error {
	st, err := s.status(s.nodes[0])
	if err != nil {
		return err
	}
	for _, g := range st.SinkGaps {
		if isResending(g) || g.Cause == deliver.CauseEmptied {
			return fmt.Errorf("it has a gap: %s", g)
		}
	}
	for _, want := range s.model.expectTables() {
		if err := s.external.compare(want); err != nil {
			return err
		}
	}
	return nil
}

// sinkOutage changes rows while the external database is down, and then pushes those changes out of the outbox.
func (s *sim) sinkOutage() {
	s.external.set(func() { s.external.down = true })
	s.readings()
	s.awaitDelivered()
	pick(s, []func(*node){s.edit, s.forget, func(*node) { s.retire() }, func(*node) { s.refresh() }})(pick(s, s.nodes))
	for range ballastReadings {
		s.write(s.agents[0], s.model.record(s.model.hour, anchor, ballastKWh))
		s.awaitDelivered()
		time.Sleep(100 * time.Millisecond) // results.db gathers rows for 200 ms, and must not overflow too
	}
	for _, n := range s.nodes {
		s.await("a gap on "+n.name, func() error {
			st, err := s.status(n)
			if err == nil && !slices.ContainsFunc(st.SinkGaps, isResending) {
				err = fmt.Errorf("its outbox is %+v", st.Outbox)
			}
			return err
		})
	}
	flaky := s.rand.IntN(2) == 0
	s.note("the sink returns, flaky: %v", flaky)
	s.external.set(func() {
		s.external.down = false
		s.external.flaky = flaky
	})
	pick(s, []func(){s.readings, s.restartCluster, func() { s.outage(s.kill) }})()
}

func isResending(g deliver.Gap) bool { return len(g.Resending) > 0 }

// sinkRestore changes rows, and then takes the external database back to a copy. It must end up equal, except for
// deleted rows in the tables that a notice names.
func (s *sim) sinkRestore() {
	x := &s.external
	tables, stamps := map[string]map[engine.RowID]externalRow{}, map[string]sinks.Stamp{}
	s.await("a stamp of this cluster", func() error {
		st, err := s.status(s.nodes[0])
		x.set(func() {
			for name, rows := range x.tables {
				tables[name] = maps.Clone(rows)
			}
			stamps = maps.Clone(x.stamps)
		})
		if err == nil && stamps[st.Cluster].Time == 0 {
			err = errors.New("the database has none")
		}
		return err
	})
	s.readings()
	s.awaitDelivered()
	pick(s, []func(*node){s.edit, s.forget, func(*node) { s.retire() }, func(*node) { s.refresh() }})(pick(s, s.nodes))
	s.verify()
	restore := func() {
		x.set(func() {
			x.tables, tables = tables, x.tables
			x.stamps = stamps
			x.reset = true
		})
	}
	if s.rand.IntN(2) == 0 {
		s.note("restored while the cluster is down")
		s.stopCluster()
		restore()
		s.startNodes(s.nodes...)
	} else {
		restore()
	}
	s.await("the restored database", func() error {
		st, err := s.status(s.nodes[0])
		if err != nil {
			return err
		}
		for _, g := range st.SinkGaps {
			if g.Cause == deliver.CauseRestored {
				x.repeatDeletions(g.Lost, tables)
			}
		}
		return s.compareExternal()
	})
	s.command("sinks dismiss", func(ctx context.Context) error {
		_, err := s.nodes[0].client.DismissSink(ctx, x.Name())
		return err
	})
}

// repeatDeletions is the operator who follows a notice.
func (x *external) repeatDeletions(named []string, lost map[string]map[engine.RowID]externalRow) {
	x.mu.Lock()
	defer x.mu.Unlock()
	for _, table := range named {
		for id, r := range x.tables[table] {
			if was := lost[table][id]; was.values == nil && was.time >= r.time {
				x.tables[table][id] = was
			}
		}
	}
}
