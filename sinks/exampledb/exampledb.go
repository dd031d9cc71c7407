// Package exampledb is the smallest complete sinks.Database, as a starting point for a real one. Its server is a few
// maps in memory.
//
// One rule makes retries, failover, resending and early rows safe: of two changes to a row, the one with the later
// Batch.WriteTime wins, in whatever order they arrive.
package exampledb

import (
	"context"
	"maps"
	"slices"
	"sync"

	"signalbox/engine/alert"
	"signalbox/engine/column/text"
	"signalbox/sinks"
	"signalbox/sinks/row"
)

// Server stands in for the database. It outlives the sinks that connect to it.
type Server struct {
	mu      sync.Mutex
	rows    map[rowKey]storedRow
	alerts  map[string]storedAlert  // by ID
	stamps  map[string]sinks.Stamp  // by cluster
	markers map[string]sinks.Marker // by cluster
}

type rowKey struct {
	table string
	id    [16]byte
}

type storedRow struct {
	index              uint64 // the log index of the write
	time               int64  // the Batch.WriteTime of the write
	revision           uint32
	complete, expected int32 // -1 if not known

	// values has the columns that are not NULL. It is nil for a tombstone, which keeps an older write from bringing
	// the row back.
	values map[string]string
}

type storedAlert struct {
	alert.Transition
	time int64
}

// NewServer returns an empty database.
func NewServer() *Server {
	return &Server{rows: map[rowKey]storedRow{}, alerts: map[string]storedAlert{},
		stamps: map[string]sinks.Stamp{}, markers: map[string]sinks.Marker{}}
}

// request stands in for a round trip to the server.
func (s *Server) request(ctx context.Context, do func()) error {
	if err := ctx.Err(); err != nil {
		return err
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	do()
	return nil
}

// Sink writes to a Server. A sink with a connection can embed sinks.Remote for Scope, Cursor and Close.
type Sink struct {
	server *Server
	tables []string
}

var _ sinks.Database = (*Sink)(nil)

// Open returns a sink for some tables, or for all if the list is empty. It does not connect, because a node must be
// able to start while its database is down.
func Open(server *Server, tables []string) *Sink { return &Sink{server, tables} }

// Name implements sinks.Sink. The replicated cursor is stored under this name, so it must never change.
func (*Sink) Name() string { return "example" }

// Scope implements sinks.Sink.
func (*Sink) Scope() sinks.Scope { return sinks.Leader }

// Cursor leaves the cursor to the cluster.
func (*Sink) Cursor(context.Context) (uint64, bool, error) { return 0, false, nil }

// Close implements sinks.Sink.
func (*Sink) Close() error { return nil }

// Prepare does nothing here. A real sink would create tables and columns, and wrap the error of a single table with
// sinks.InTable.
func (*Sink) Prepare(context.Context, []sinks.Table) error { return nil }

// Selection implements sinks.Selective.
func (s *Sink) Selection() (tables []string, all bool) { return s.tables, len(s.tables) == 0 }

// TakesResent implements sinks.Resendable.
func (*Sink) TakesResent() bool { return true }

// TakesEarly implements sinks.Reorderable.
func (*Sink) TakesEarly() bool { return true }

// Write implements sinks.Sink.
func (s *Sink) Write(ctx context.Context, batches []sinks.Batch, _ uint64) error {
	for i := range batches {
		if err := row.Check(&batches[i]); err != nil {
			return err // it wraps sinks.ErrPermanent
		}
	}

	return s.server.request(ctx, func() {
		for i := range batches {
			s.writeRows(&batches[i])
			s.writeAlerts(&batches[i])
		}
	})
}

func (s *Sink) writeRows(b *sinks.Batch) {
	for i, id := range b.IDs {
		if key := (rowKey{b.Table.Name, id}); b.WriteTime() >= s.server.rows[key].time {
			s.server.rows[key] = encode(b, i)
		}
	}
}

func encode(b *sinks.Batch, i int) storedRow {
	r := storedRow{index: b.Index, time: b.WriteTime(), revision: b.Revisions[i], complete: -1, expected: -1}
	if row.Deleted(b, i) {
		return r
	}

	if b.Complete != nil && b.Expected != nil {
		r.complete = b.Complete[i]
		r.expected = b.Expected[i]
	}

	r.values = map[string]string{}
	for c, field := range b.Table.Schema.Fields {
		if value := row.Cell(b.Rows, c, i); !value.Null {
			r.values[field.Name] = text.Of(field.Type, value)
		}
	}
	return r
}

// writeAlerts keeps the current states. A real database also has a table of all transitions.
func (s *Sink) writeAlerts(b *sinks.Batch) {
	for _, t := range b.Alerts {
		if !t.Historical && !b.HistoryOnly && b.Time >= s.server.alerts[t.ID].time {
			s.server.alerts[t.ID] = storedAlert{t, b.Time}
		}
	}
}

// Purge implements sinks.Purger.
func (s *Sink) Purge(ctx context.Context, p sinks.Purge) error {
	return s.server.request(ctx, func() {
		maps.DeleteFunc(s.server.alerts, func(_ string, a storedAlert) bool {
			return a.time <= p.Before && sinks.SelectsAlert(p.Rules, a.Group, a.Rule, a.Labels)
		})

		for key, r := range s.server.rows {
			selected := key.table == p.Table && r.matches(p.Key) && !p.Keep[key.id]
			if selected && p.Covers(r.index, r.time) {
				// The tombstone is newer than the row, so that repeating the row's write does not bring it back.
				s.server.rows[key] = storedRow{time: r.time + 1}
			}
		}
	})
}

// matches reports whether the row is not deleted, and has the values of key.
func (r storedRow) matches(key map[string]string) bool {
	for column, want := range key {
		if got, ok := r.values[column]; !ok || got != want {
			return false
		}
	}
	return r.values != nil
}

// Stamp implements sinks.Stamper.
func (s *Sink) Stamp(ctx context.Context, cluster string, _ int64) (stamp sinks.Stamp, err error) {
	err = s.server.request(ctx, func() { stamp = s.server.stamps[cluster] })
	return stamp, err
}

// SetStamp implements sinks.Stamper.
func (s *Sink) SetStamp(ctx context.Context, stamp sinks.Stamp) error {
	return s.server.request(ctx, func() {
		if stamp.Time > s.server.stamps[stamp.Cluster].Time {
			s.server.stamps[stamp.Cluster] = stamp
		}
	})
}

// Destination implements sinks.Shareable.
func (*Sink) Destination() (what, setting string) { return "the example database", "example.server" }

// Mark implements sinks.Shareable.
func (s *Sink) Mark(ctx context.Context, m sinks.Marker) error {
	return s.server.request(ctx, func() { s.server.markers[m.Cluster] = m })
}

// Markers implements sinks.Shareable.
func (s *Sink) Markers(ctx context.Context) (all []sinks.Marker, err error) {
	err = s.server.request(ctx, func() { all = slices.Collect(maps.Values(s.server.markers)) })
	return all, err
}
