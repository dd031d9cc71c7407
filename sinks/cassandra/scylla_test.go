package cassandra

import (
	"strings"
	"testing"
	"time"

	"signalbox/internal/condition"
	"signalbox/sinks"
)

func TestPrintedStatementsFitScyllaDB(t *testing.T) {
	const day = 24 * time.Hour
	table := busTable("route_load")
	table.Retention = 2 * day
	o := SchemaOptions{Keyspace: "k", Bucket: day, TTL: 90 * day}
	if got := Schema([]sinks.Table{table}, o)[1]; !strings.Contains(got, "'HOURS', 'compaction_window_size': 2}") {
		t.Errorf("for Cassandra: %s", got)
	}
	if got := ScyllaSchema([]sinks.Table{table}, o)[1]; !strings.Contains(got, "'DAYS', 'compaction_window_size': 2}") {
		t.Errorf("for ScyllaDB: %s", got)
	}
	s := &Sink{opt: Options{SchemaOptions: o}}
	l := layoutOf(&table)
	l.scylla = true
	s.reconcile(t.Context(), l, existingTable{name: l.name, ttl: 7776000, comment: commentRecord(day, "2 DAYS", o),
		compaction: map[string]string{"class": "TimeWindowCompactionStrategy", "compaction_window_size": "2"}})
	if got := condition.Messages(s.Conditions()); got != nil {
		t.Errorf("of a table that fits: %q", got)
	}
}
