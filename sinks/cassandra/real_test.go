package cassandra

import (
	"context"
	"errors"
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/gocql/gocql"

	"signalbox/cmd/config"
	devservices "signalbox/deploy/dev"
	"signalbox/engine/column"
	"signalbox/sinks"
	"signalbox/sinks/sinktest"
)

func openTest(t *testing.T, o Options) *Sink {
	t.Helper()
	s, err := Open(config.Fill(o))
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { s.Close() })
	return s
}

// blockColumn creates a table whose column n was dropped with another type. Cassandra refuses to add it again.
func blockColumn(reader *gocql.Session, o Options, table sinks.Table) (repair func() error, err error) {
	name := o.Keyspace + "." + table.Name
	create := strings.Replace(layoutOf(&table).create(o.SchemaOptions), `"n" bigint`, `"n" text`, 1)
	return reader.Query("DROP TABLE " + name).Exec, errors.Join(reader.Query(create).Exec(), reader.Query("ALTER TABLE "+name+" DROP n").Exec())
}

// foreignTable creates a table that differs from ours in nothing but the columns outside its key.
func foreignTable(reader *gocql.Session, keyspace string, table sinks.Table) (intact func() error, err error) {
	name := keyspace + "." + table.Name
	intact = func() error {
		const count = "SELECT count(*) FROM system_schema.columns WHERE keyspace_name = ? AND table_name = ?"
		var n int
		if err := reader.Query(count, keyspace, table.Name).Scan(&n); err != nil || n != 4 {
			return fmt.Errorf("%s has %d columns, %v", name, n, err)
		}
		return nil
	}
	const create = `CREATE TABLE %s (route text, "_bucket" timestamp, start timestamp, "_id" blob, PRIMARY KEY %s)`
	return intact, reader.Query(fmt.Sprintf(create, name, layoutOf(&table).primaryKey())).Exec()
}

func TestStatementsThatWereNotSentAreAnError(t *testing.T) {
	ctx, cancel := context.WithCancel(t.Context())
	cancel()
	if err := (&Sink{opt: Options{Concurrency: 1}}).send(ctx, []statement{{}}); !errors.Is(err, context.Canceled) {
		t.Errorf("got %v", err)
	}
}

// schemaByHand runs what Schema prints, twice, and then a sink that may not create anything.
func schemaByHand(t *testing.T, o Options, reader *gocql.Session) {
	o.AutoSchema = false
	s, table := openTest(t, o), busTable("route_load")
	err := s.Prepare(t.Context(), []sinks.Table{table})
	if err == nil || errors.Is(err, sinks.ErrPermanent) {
		t.Fatalf("without a schema prepare gives %v, want an error that can be retried", err)
	}
	for range 2 {
		for _, statement := range Schema([]sinks.Table{table}, o.SchemaOptions) {
			if err := reader.Query(statement).Exec(); err != nil {
				t.Fatalf("%v\n%s", err, statement)
			}
		}
	}
	if err := s.Prepare(t.Context(), []sinks.Table{table}); err != nil {
		t.Fatal(err)
	}
	if err := s.Write(t.Context(), []sinks.Batch{busBatch(table, 1, 1, 1, column.I64(7))}, 1); err != nil {
		t.Fatal(err)
	}
	var written, ttl int64
	if err := reader.Query(fmt.Sprintf(`SELECT writetime(passengers), ttl(passengers) FROM %s.route_load`, o.Keyspace)).Scan(&written, &ttl); err != nil {
		t.Fatal(err)
	}
	var passengers, revision int64
	if err := reader.Query(fmt.Sprintf(`SELECT passengers, "_revision" FROM %s.route_load WHERE route = '10' AND "_bucket" = '1970-01-01T00:00:00Z' AND start >= '1970-01-01T00:01:00Z'`,
		o.Keyspace)).Scan(&passengers, &revision); err != nil || passengers != 7 || revision != 1 {
		t.Errorf("asked as a person would: %d passengers, revision %d, %v", passengers, revision, err)
	}
	if want := int64(1_767_225_600_000_001); written != want {
		t.Errorf("the write time is %d, want the log's %d", written, want)
	}
	if ttl <= 0 || ttl > 90*86400 {
		t.Errorf("rows live for %d s, want up to 90 days", ttl)
	}
}

// devicePartitions writes to a table from before its device columns were known, and to a new one.
func devicePartitions(t *testing.T, o Options, reader *gocql.Session) {
	write := func(name string, id byte, device ...string) {
		table := busTable(name)
		table.Key, table.Entity, table.Device, table.AppendOnly = nil, nil, device, true
		if err := openTest(t, o).Write(t.Context(), []sinks.Batch{busBatch(table, uint64(id), 1, id, column.I64(7))}, uint64(id)); err != nil {
			t.Fatal(err)
		}
	}
	write("former", 1)
	write("former", 2, "route")
	write("recent", 3, "route")
	write("recent", 4, "route")
	for _, partition := range []string{`former WHERE`, `recent WHERE route = '10' AND`} {
		var n int
		query := fmt.Sprintf(`SELECT count(*) FROM %s.%s "_bucket" = '1970-01-01T00:00:00Z'`, o.Keyspace, partition)
		if err := reader.Query(query).Scan(&n); err != nil || n != 2 {
			t.Errorf("%s: %d, %v", query, n, err)
		}
	}
}

// nullKeys stores rows whose key columns are NULL or empty, where Cassandra allows neither.
func nullKeys(t *testing.T, o Options, reader *gocql.Session) {
	s := openTest(t, o)
	for _, table := range []sinks.Table{stateTable("now"), {Name: "windows", Key: []string{"start", "bus_id"}, Entity: []string{"bus_id"}, Time: "start",
		Schema: &column.Schema{Fields: []column.Field{{Name: "bus_id", Type: column.Of(column.String)}, {Name: "start", Type: column.Of(column.Timestamp)}}}}} {
		b := sinks.Batch{Index: 1, Time: 1_767_225_600_000_000, Table: table, Rows: column.NewBatch(table.Schema, 3), IDs: [][16]byte{{1}, {2}, {3}}, Revisions: []uint32{1, 1, 1}}
		b.Rows.AppendRow(column.NullDatum, column.I64(5))
		b.Rows.AppendRow(column.Str(""), column.I64(5))
		b.Rows.AppendRow(column.Str("7"), column.NullDatum)
		if err := s.Write(t.Context(), []sinks.Batch{b}, 1); err != nil {
			t.Fatal(err)
		}
		rows, err := readRows(reader, o.Keyspace, table)
		if err != nil {
			t.Fatal(err)
		}
		_, null := rows[[16]byte{1}].Values["bus_id"]
		empty, there := rows[[16]byte{2}].Values["bus_id"]
		if len(rows) != 3 || null || !there || empty != "" || rows[[16]byte{3}].Values["bus_id"] != "7" {
			t.Errorf("%s: %v", table.Name, rows)
		}
	}
}

func refusals(t *testing.T, o Options, reader *gocql.Session) {
	s, table := openTest(t, o), busTable("route_load")
	if err := s.Prepare(t.Context(), []sinks.Table{table}); err != nil {
		t.Fatal(err)
	}
	long := busBatch(table, 1, 1, 1, column.I64(1))
	long.Rows.Cols[2] = column.New(column.Of(column.String), 1)
	long.Rows.Cols[2].AppendString(string(make([]byte, 70_000)))
	if err := s.Write(t.Context(), []sinks.Batch{long}, 1); !errors.Is(err, sinks.ErrPermanent) {
		t.Errorf("a key of 70,000 bytes gives %v, want a permanent error", err)
	}
	if err := s.Write(t.Context(), []sinks.Batch{busBatch(table, 2, 1, 2, column.I64(2))}, 2); err != nil {
		t.Errorf("after the refusals: %v", err)
	}
	if rows, err := readRows(reader, o.Keyspace, table); err != nil || len(rows) != 1 {
		t.Errorf("%d rows, %v", len(rows), err)
	}
}

// otherType changes a column to a type that Cassandra cannot alter: old and new rows are in a table each, also when an old
// one is written again.
func otherType(t *testing.T, o Options, reader *gocql.Session) {
	s, table := openTest(t, o), wider(column.BigInt)
	old := busBatch(table, 1, 1, 1, column.I64(1))
	for _, b := range []sinks.Batch{old, busBatch(wider(column.String), 2, 1, 2, column.Str("two")), old} {
		if err := s.Write(t.Context(), []sinks.Batch{b}, b.Index); err != nil {
			t.Fatal(err)
		}
	}
	var was int64
	var is string
	if err := reader.Query(fmt.Sprintf("SELECT passengers FROM %s.route_load", o.Keyspace)).Scan(&was); err != nil || was != 1 {
		t.Errorf("the old row has %d passengers, %v", was, err)
	}
	if err := reader.Query(fmt.Sprintf("SELECT passengers FROM %s.route_load__v2", o.Keyspace)).Scan(&is); err != nil || is != "two" {
		t.Errorf("the new row has %q passengers, %v", is, err)
	}
}

func droppedTable(t *testing.T, o Options, reader *gocql.Session) {
	s, table := openTest(t, o), busTable("route_load")
	if err := s.Write(t.Context(), []sinks.Batch{busBatch(table, 1, 1, 1, column.I64(1))}, 1); err != nil {
		t.Fatal(err)
	}
	if err := reader.Query(fmt.Sprintf("DROP TABLE %s.route_load", o.Keyspace)).Exec(); err != nil {
		t.Fatal(err)
	}
	if err := sinktest.Deliver(t.Context(), s, []sinks.Batch{busBatch(table, 2, 1, 2, column.I64(2))}, 2); err != nil {
		t.Fatal(err)
	}
	if rows, err := readRows(reader, o.Keyspace, table); err != nil || len(rows) != 1 {
		t.Errorf("%d rows, %v", len(rows), err)
	}
}

// killedWhileWriting kills Cassandra with -9 while rows are written, starts it
// again, and looks for the newest revision of every row that was acknowledged. The sink recovers by itself.
func killedWhileWriting(t *testing.T, o Options, node *devservices.CassandraNode) {
	s, table := openTest(t, o), busTable("route_load")
	const writes, rows = 60, 20
	trigger, restarted := make(chan struct{}), make(chan struct{})
	go func() {
		defer close(restarted)
		<-trigger
		node.Kill()
		node.Start()
	}()
	for n := range uint64(writes) {
		if n == writes/3 {
			close(trigger)
		}
		var batches []sinks.Batch
		for r := range rows {
			id := byte(r)
			b := busBatch(table, n+1, uint32(n+1), id, column.I64(int64(n+1)))
			b.IDs[0][1] = byte(n % 5) // 100 rows, each revised 12 times
			batches = append(batches, b)
		}
		if err := sinktest.Deliver(t.Context(), s, batches, n+1); err != nil {
			t.Fatalf("write %d: %v", n+1, err)
		}
	}
	<-restarted
	got, err := readRows(connectReader(t, node.Host), o.Keyspace, table)
	if err != nil {
		t.Fatal(err)
	}
	if len(got) != rows*5 {
		t.Errorf("%d rows, want %d", len(got), rows*5)
	}
	for id, r := range got {
		want := uint32(writes - 5 + int(id[1]) + 1)
		if r.Revision != want || r.Values["passengers"] != fmt.Sprint(want) {
			t.Errorf("row %x has revision %d and %s passengers, want %d", id, r.Revision, r.Values["passengers"], want)
		}
	}
}

// hungNode stops the process without closing its connections: writes fail in
// bounded time and continue by themselves afterwards, through a new session.
func hungNode(t *testing.T, o Options, node *devservices.CassandraNode) {
	o.Timeout = time.Second
	s, table := openTest(t, o), busTable("route_load")
	if err := sinktest.Deliver(t.Context(), s, []sinks.Batch{busBatch(table, 1, 1, 1, column.I64(1))}, 1); err != nil { // a busy one may need several seconds
		t.Fatal(err)
	}
	node.Pause()
	err := s.Write(t.Context(), []sinks.Batch{busBatch(table, 2, 1, 2, column.I64(2))}, 2)
	node.Resume()
	if err == nil || errors.Is(err, sinks.ErrPermanent) {
		t.Fatalf("a write to a hung node gives %v", err)
	}
	if err := sinktest.Deliver(t.Context(), s, []sinks.Batch{busBatch(table, 2, 1, 2, column.I64(2))}, 2); err != nil {
		t.Fatal(err)
	}
	if rows, err := readRows(connectReader(t, node.Host), o.Keyspace, table); err != nil || len(rows) != 2 {
		t.Errorf("%d rows, %v", len(rows), err)
	}
}

// awayAtStart opens the sink while there is no Cassandra.
func awayAtStart(t *testing.T, o Options, node *devservices.CassandraNode) {
	node.Kill()
	o.Timeout = time.Second
	s, table := openTest(t, o), busTable("route_load")
	b := busBatch(table, 1, 1, 1, column.I64(1))
	if err := s.Write(t.Context(), []sinks.Batch{b}, 1); err == nil || errors.Is(err, sinks.ErrPermanent) {
		t.Fatalf("without Cassandra a write gives %v", err)
	}
	node.Start()
	if err := sinktest.Deliver(t.Context(), s, []sinks.Batch{b}, 1); err != nil {
		t.Fatal(err)
	}
}

// BenchmarkRealCassandra writes window rows of 20 routes to one node.
func BenchmarkRealCassandra(b *testing.B) {
	node := devservices.Cassandra(b)
	s, err := Open(config.Fill(Options{Hosts: []string{node.Host}, AutoSchema: true, Consistency: "QUORUM",
		Replication: "{'class': 'SimpleStrategy', 'replication_factor': 1}"}))
	if err != nil {
		b.Fatal(err)
	}
	defer s.Close()
	table, index := busTable("route_load"), uint64(0)
	if err := s.Prepare(b.Context(), []sinks.Table{table}); err != nil {
		b.Fatal(err)
	}
	for b.Loop() {
		var batches []sinks.Batch
		for range 1000 {
			index++
			row := busBatch(table, index, 1, byte(index), column.I64(int64(index)))
			row.IDs[0][1], row.IDs[0][2] = byte(index>>8), byte(index>>16)
			batches = append(batches, row)
		}
		if err := s.Write(b.Context(), batches, index); err != nil {
			b.Fatal(err)
		}
	}
	b.ReportMetric(float64(index)/b.Elapsed().Seconds(), "rows/s")
}

func retention(t *testing.T, o Options, reader *gocql.Session) {
	o.TTL = time.Hour
	s, table := openTest(t, o), busTable("route_load")
	for i, x := range []struct{ declared, ttl time.Duration }{{48 * time.Hour, 48 * time.Hour}, {2 * mostTTL, 0}, {0, time.Hour}} {
		table.Retention = x.declared
		b := busBatch(table, uint64(i+1), uint32(i+1), 1, column.I64(1))
		if err := s.Write(t.Context(), []sinks.Batch{b}, b.Index); err != nil {
			t.Fatal(err)
		}
		var seconds int
		err := reader.Query(`SELECT TTL("_index") FROM ` + o.Keyspace + ".route_load").Scan(&seconds)
		if got := time.Duration(seconds) * time.Second; err != nil || got.Round(time.Hour) != x.ttl {
			t.Errorf("retention %s: the TTL is %s, want %s: %v", x.declared, got, x.ttl, err)
		}
	}
}

func expiry(t *testing.T, o Options, reader *gocql.Session) {
	o.TTL = time.Hour
	sinktest.Expiry(t, openTest(t, o), func(table string) (time.Duration, error) {
		var seconds int
		err := reader.Query(`SELECT TTL("_index") FROM ` + o.Keyspace + "." + table).Scan(&seconds)
		return time.Duration(seconds) * time.Second, err
	})
}
