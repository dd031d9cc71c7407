package fsm

import (
	"math"
	"slices"
	"strings"
	"time"

	"signalbox/core/fsm/outbox"
	"signalbox/engine/ddl"
)

// retain passes the declared retention of streams to this node's history.
func (m *Machine) retain() {
	if m.opts.History == nil {
		return
	}
	streams := map[string]time.Duration{}
	for _, t := range m.st.engine.Tables() {
		if t.Kind == ddl.KindStream && t.Options.Retention != 0 {
			streams[strings.ToLower(t.Name)] = t.Options.Retention
		}
	}
	m.opts.History.Retain(streams)
}

// resendLastingRows has the stored rows of the tables that no longer expire written to Cassandra again. Cassandra keeps
// the TTL with which a row was written.
func (s *state) resendLastingRows() {
	var spans []outbox.Span
	for _, t := range s.engine.Tables() {
		if t.Lasts && t.Destinations.CassandraTable == "" {
			spans = append(spans, outbox.Span{Table: t.Name, From: math.MinInt64, To: math.MaxInt64})
		}
	}

	isStore := func(c outbox.Cursor) bool { return outbox.SinkName(c.Name) == "sqlite" }
	if spans != nil && slices.ContainsFunc(s.outbox.Cursors(), isStore) {
		s.outbox.Sync("cassandra", spans, s.time) // does nothing without that sink
	}
}
