package postgres

import (
	"context"
	"errors"
	"fmt"
	"math/big"
	"strings"
	"testing"
	"time"

	"github.com/jackc/pgx/v5"
	"github.com/jackc/pgx/v5/pgtype"

	"signalbox/cmd/config"
	devservices "signalbox/deploy/dev"
	"signalbox/deploy/dev/suite"
	"signalbox/engine/alert"
	"signalbox/engine/column"
	"signalbox/engine/column/decimal"
	"signalbox/engine/column/text"
	"signalbox/sinks"
	"signalbox/sinks/row"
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

// connect opens a connection of its own, as another program would.
func connect(t *testing.T, url string) *pgx.Conn {
	t.Helper()
	c, err := pgx.Connect(t.Context(), url)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { c.Close(context.Background()) })
	return c
}

func run(t *testing.T, c *pgx.Conn, statement string) {
	t.Helper()
	if _, err := c.Exec(t.Context(), statement); err != nil {
		t.Fatalf("%s: %v", statement, err)
	}
}

func readRows(t *testing.T, c *pgx.Conn, s *Sink, table sinks.Table) (map[[16]byte]sinktest.Row, error) {
	list := "*"
	for i, name := range columnNames(table.Schema) {
		if typeOf(table.Schema.Fields[i].Type) == "json" {
			list += fmt.Sprintf(", %s::text AS %s", quote(name), quote(name))
		}
	}
	found, err := c.Query(t.Context(), "SELECT "+list+" FROM "+s.qualified(tableName(table.Name)), pgx.QueryExecModeDescribeExec) // its columns change
	if err != nil {
		return nil, err
	}
	all, err := pgx.CollectRows(found, pgx.RowToMap)
	if err != nil {
		return nil, err
	}
	out := map[[16]byte]sinktest.Row{}
	for _, m := range all {
		r := sinktest.Row{Revision: uint32(m[row.Revision].(int64)), Complete: -1, Expected: -1, Values: map[string]string{}}
		if n, ok := m[row.Complete].(int32); ok {
			r.Complete, r.Expected = n, m[row.Expected].(int32)
		}
		for i, name := range columnNames(table.Schema) {
			if m[name] != nil {
				r.Values[table.Schema.Fields[i].Name] = readValue(table.Schema.Fields[i].Type, m[name])
			}
		}
		out[m[row.ID].([16]byte)] = r
	}
	return out, nil
}

// readValue says what a program reads, in the words of the contract.
func readValue(t column.Type, v any) string {
	d := column.Datum{}
	switch x := v.(type) {
	case bool:
		d = column.Bool(x)
	case int64:
		d.I = x
	case float32:
		d.F = float64(x)
	case float64:
		d.F = x
	case []byte:
		d.S = string(x)
	case pgtype.Numeric:
		return decimal.BigText(new(big.Int).Mul(x.Int, new(big.Int).Exp(big.NewInt(10), big.NewInt(int64(x.Exp)+int64(t.Scale)), nil)), int(t.Scale))
	case time.Time:
		if d.I = x.UnixMicro(); t.Kind == column.Date {
			d.I /= 86400_000_000
		}
	case pgtype.Interval:
		d.I = x.Microseconds + int64(x.Months)
	default:
		return fmt.Sprint(v)
	}
	return text.Of(t, d)
}

func readAlerts(t *testing.T, c *pgx.Conn, s *Sink) (map[string]sinktest.Alert, error) {
	found, err := c.Query(t.Context(), `SELECT id, seq, state, labels->>'bus_id' FROM `+s.qualified("alerts"))
	if err != nil {
		return nil, err
	}
	out := map[string]sinktest.Alert{}
	var id string
	var a sinktest.Alert
	_, err = pgx.ForEachRow(found, []any{&id, &a.Seq, &a.State, &a.Label}, func() error { out[id] = a; return nil })
	return out, err
}

// epoch is when the log of these tests begins, µs.
const epoch = 1_767_225_600_000_000

var windows = sinks.Table{Name: "Windows", Key: []string{"start", "bus"}, Entity: []string{"bus"}, Time: "start", Schema: &column.Schema{Name: "Windows", Fields: []column.Field{
	{Name: "start", Type: column.Of(column.Timestamp)}, {Name: "bus", Type: column.Of(column.String)}, {Name: "passengers", Type: column.Of(column.BigInt)}}}}

// window is one row of an entry.
func window(index uint64, id byte, bus string, passengers int64) sinks.Batch {
	b := sinks.Batch{Index: index, Time: epoch + int64(index), Table: windows, Rows: column.NewBatch(windows.Schema, 1), IDs: [][16]byte{{id}}, Revisions: []uint32{uint32(index)}}
	b.Rows.AppendRow(column.I64(epoch+int64(id)*3_600_000_000), column.Str(bus), column.I64(passengers))
	return b
}

// TestPostgres is all that needs the real server.
func TestPostgres(t *testing.T) {
	suite.Part(t, "postgres")
	server := devservices.Postgres(t)
	n := 0
	fresh := func() Options {
		n++
		return Options{URL: server.URL, Schema: fmt.Sprintf("Test %d", n)}
	}
	t.Run("changes by the owner", func(t *testing.T) { ownerChanges(t, fresh()) })
	t.Run("forget a numeric key", func(t *testing.T) { forgetNumericKey(t, fresh()) })
	t.Run("contract", func(t *testing.T) {
		sinktest.RunDatabase(t, func(t *testing.T) sinktest.Target {
			o, reader := fresh(), connect(t, server.URL)
			names := openTest(t, o)
			return sinktest.Target{
				Open:   func() (sinks.Sink, error) { return Open(config.Fill(o)) },
				Rows:   func(table sinks.Table) (map[[16]byte]sinktest.Row, error) { return readRows(t, reader, names, table) },
				Alerts: func() (map[string]sinktest.Alert, error) { return readAlerts(t, reader, names) },
				Transitions: func() ([]string, error) {
					ids, _ := reader.Query(t.Context(), "SELECT id FROM "+names.qualified("alerts_history"))
					return pgx.CollectRows(ids, pgx.RowTo[string]) // also returns the error of Query
				},
				Break: func(table sinks.Table) (func() error, error) { // it has no partition yet
					run(t, reader, names.createStatement(tableOf(&table))+" PARTITION BY RANGE (start)")
					return func() error {
						run(t, reader, "CREATE TABLE "+names.qualified("rest")+" PARTITION OF "+names.qualified(table.Name)+" DEFAULT")
						return nil
					}, nil
				},
				Foreign: func(table sinks.Table) (func() error, error) {
					run(t, reader, "CREATE TABLE "+names.qualified(table.Name)+" AS SELECT 'kept' AS customer")
					return func() error {
						return reader.QueryRow(t.Context(), "SELECT * FROM "+names.qualified(table.Name)).Scan(new(string))
					}, nil
				},
				Count: func(table sinks.Table) (n int, err error) {
					for _, version := range []string{"", "$old1", "$old2"} {
						var rows int
						query := "SELECT count(*) FROM " + names.qualified(table.Name+version)
						if err := reader.QueryRow(t.Context(), query).Scan(&rows); err != nil && !hasState(err, "42P01") {
							return 0, err // not just a table that does not exist
						}
						n += rows
					}
					return n, nil
				},
				ReplacesLost: true,
				Unreachable: func() (sinks.Sink, error) {
					return Open(config.Fill(Options{URL: "postgres://u:" + sinktest.Secret + "@" + devservices.FreeAddress(t) + "/db"}))
				},
			}
		})
	})
	t.Run("partitions", func(t *testing.T) { partitions(t, server.URL, fresh()) })
	t.Run("half an entry", func(t *testing.T) { halfAnEntry(t, server.URL, fresh()) })
	t.Run("two clusters", func(t *testing.T) { twoClusters(t, server.URL, fresh()) })
	t.Run("a cluster without a marker", func(t *testing.T) { resetBesideUnmarked(t, server.URL, fresh()) })
	t.Run("no right to create", func(t *testing.T) { noRight(t, server.URL, fresh()) })
	t.Run("no right to delete", func(t *testing.T) { noRightToDelete(t, fresh) })
	t.Run("kinds of error", func(t *testing.T) { kindsOfError(t, server.URL, fresh) })
	t.Run("LATIN1 behind a pooler", func(t *testing.T) { latin1Pooled(t, server.URL, fresh()) })
	t.Run("odd values", func(t *testing.T) { oddValues(t, server.URL, fresh()) })
	t.Run("killed while writing", func(t *testing.T) { killed(t, server, fresh()) })
}

// partitions: the sink writes to a table that somebody divided by time. PostgreSQL asks there for what TimescaleDB asks of a
// hypertable: the time is in every unique index.
func partitions(t *testing.T, url string, o Options) {
	s, c := openTest(t, o), connect(t, url)
	if err := s.Prepare(t.Context(), []sinks.Table{windows}); err != nil {
		t.Fatal(err)
	}
	name := s.qualified("windows")
	run(t, c, "ALTER TABLE "+name+" RENAME TO plain")
	run(t, c, "CREATE TABLE "+name+" (LIKE "+s.qualified("plain")+" INCLUDING ALL) PARTITION BY RANGE (start)")
	run(t, c, "CREATE TABLE "+s.qualified("old")+" PARTITION OF "+name+" FOR VALUES FROM (MINVALUE) TO ('2026-01-01T02:00Z')")
	run(t, c, "CREATE TABLE "+s.qualified("new")+" PARTITION OF "+name+" FOR VALUES FROM ('2026-01-01T02:00Z') TO (MAXVALUE)")
	for index, b := range []sinks.Batch{window(1, 1, "7", 10), window(2, 3, "7", 30), window(3, 1, "7", 11)} {
		if err := s.Write(t.Context(), []sinks.Batch{b}, uint64(index+1)); err != nil {
			t.Fatal(err)
		}
	}
	wider := windows
	wider.Schema = &column.Schema{Fields: append(windows.Schema.Fields[:3:3], column.Field{Name: "doors", Type: column.Of(column.Int)})}
	if err := s.Prepare(t.Context(), []sinks.Table{wider}); err != nil {
		t.Fatal(err)
	}
	var rows, passengers, inNew int
	if err := c.QueryRow(t.Context(), "SELECT count(*), sum(passengers), (SELECT count(*) FROM "+s.qualified("new")+") FROM "+name+" WHERE doors IS NULL").Scan(&rows, &passengers, &inNew); err != nil {
		t.Fatal(err)
	}
	if rows != 2 || passengers != 41 || inNew != 1 {
		t.Errorf("%d rows with %d passengers, %d of them in the new partition", rows, passengers, inNew)
	}
}

// halfAnEntry: what precedes a refused row in its entry is written with the position before it, and the rest afterwards.
func halfAnEntry(t *testing.T, url string, o Options) {
	s, c := openTest(t, o), connect(t, url)
	for _, w := range []struct {
		b    sinks.Batch
		upTo uint64
	}{{window(5, 1, "7", 1), 4}, {window(5, 2, "8", 2), 5}} {
		if err := s.Write(t.Context(), []sinks.Batch{w.b}, w.upTo); err != nil {
			t.Fatal(err)
		}
	}
	if rows, err := readRows(t, c, s, windows); err != nil || len(rows) != 2 {
		t.Errorf("%d rows, %v", len(rows), err)
	}
}

// twoClusters in one schema: the younger log is not taken for a repetition of the other, and for a row the later time wins.
func twoClusters(t *testing.T, url string, o Options) {
	a, b, c := openTest(t, o), openTest(t, o), connect(t, url)
	a.SetCluster("aaa", "")
	b.SetCluster("bbb", "")
	for _, w := range []struct {
		s *Sink
		b sinks.Batch
	}{{a, window(9, 1, "7", 9)}, {b, window(3, 1, "7", 3)}, {b, window(4, 2, "7", 4)}} {
		if err := w.s.Write(t.Context(), []sinks.Batch{w.b}, w.b.Index); err != nil {
			t.Fatal(err)
		}
	}
	rows, err := readRows(t, c, a, windows)
	if err != nil || len(rows) != 2 || rows[[16]byte{1}].Values["passengers"] != "9" {
		t.Errorf("%v, %v", rows, err)
	}
}

func resetBesideUnmarked(t *testing.T, url string, o Options) {
	other, own, c := openTest(t, o), openTest(t, o), connect(t, url)
	other.SetCluster("aaa", "")
	own.SetCluster("bbb", "")
	current := windows
	current.Key, current.Time = current.Entity, ""
	for i, s := range []*Sink{other, own} {
		b := window(uint64(1+i), byte(1+i), fmt.Sprint(i), 1)
		b.Table = current
		if err := s.Write(t.Context(), []sinks.Batch{b}, b.Index); err != nil {
			t.Fatal(err)
		}
	}
	resetLeaves := func(want int) {
		t.Helper()
		if err := own.Purge(t.Context(), sinks.Purge{Table: current.Name, UpTo: 5}); err != nil {
			t.Fatal(err)
		}
		if rows, err := readRows(t, c, own, current); err != nil || len(rows) != want {
			t.Fatalf("%d rows remain, want %d: %v", len(rows), want, err)
		}
	}
	resetLeaves(1)
	if err := other.Mark(t.Context(), sinks.Marker{Cluster: "aaa", First: epoch, Last: epoch}); err != nil {
		t.Fatal(err)
	}
	resetLeaves(0)
}

// noRight: somebody else creates what the program may not create, and the error says what.
func noRight(t *testing.T, url string, o Options) {
	owner, c := openTest(t, o), connect(t, url)
	run(t, c, "CREATE ROLE writer LOGIN")
	limited := o
	limited.URL = strings.Replace(url, "signalbox@", "writer@", 1)
	s := openTest(t, limited)
	err := s.Write(t.Context(), []sinks.Batch{window(1, 1, "7", 1)}, 1)
	if err == nil || errors.Is(err, sinks.ErrPermanent) || !strings.Contains(err.Error(), `CREATE SCHEMA "Test`) {
		t.Errorf("without a schema: %v", err)
	}
	if err := owner.Prepare(t.Context(), []sinks.Table{windows}); err != nil {
		t.Fatal(err)
	}
	run(t, c, "GRANT USAGE ON SCHEMA "+quote(o.Schema)+" TO writer")
	run(t, c, "GRANT SELECT, INSERT, UPDATE, DELETE ON ALL TABLES IN SCHEMA "+quote(o.Schema)+" TO writer")
	if err := s.Write(t.Context(), []sinks.Batch{window(1, 1, "7", 1)}, 1); err != nil {
		t.Error(err)
	}
}

// oddValues: texts that PostgreSQL cannot hold are changed, dates that it cannot hold are refused alone.
func oddValues(t *testing.T, url string, o Options) {
	s, c := openTest(t, o), connect(t, url)
	if err := s.Write(t.Context(), []sinks.Batch{window(1, 1, "7\x00\x00\xff", 1)}, 1); err != nil {
		t.Fatal(err)
	}
	early := window(2, 2, "7", 1)
	early.Rows.Cols[0] = column.New(column.Of(column.Timestamp), 1)
	early.Rows.Cols[0].Append(column.I64(-250_000_000_000_000_000))
	if err := s.Write(t.Context(), []sinks.Batch{early}, 2); !errors.Is(err, sinks.ErrPermanent) {
		t.Errorf("a time before 4713 BC: %v, want a permanent error", err)
	}
	if rows, err := readRows(t, c, s, windows); err != nil || rows[[16]byte{1}].Values["bus"] != "7\uFFFD\uFFFD\uFFFD" {
		t.Errorf("%v, %v", rows, err)
	}
}

// killed ends the server with -9 while rows are written: all that was acknowledged is there, in its newest revision.
func killed(t *testing.T, server *devservices.PostgresServer, o Options) {
	s := openTest(t, o)
	const writes = 200
	begin, back := make(chan struct{}), make(chan struct{})
	go func() {
		defer close(back)
		<-begin
		server.Kill()
		server.Start()
	}()
	for n := uint64(1); n <= writes; n++ {
		if n == writes/4 {
			close(begin)
		}
		var batches []sinks.Batch
		for id := range byte(20) {
			batches = append(batches, window(n, id, "7", int64(n)))
		}
		if err := sinktest.Deliver(t.Context(), s, batches, n); err != nil {
			t.Fatalf("write %d: %v", n, err)
		}
	}
	<-back
	rows, err := readRows(t, connect(t, server.URL), s, windows)
	if err != nil || len(rows) != 20 {
		t.Fatalf("%d rows, %v", len(rows), err)
	}
	for id, r := range rows {
		if r.Values["passengers"] != fmt.Sprint(writes) {
			t.Errorf("row %x: %v", id, r)
		}
	}
}

func TestNamesFit(t *testing.T) {
	long := strings.Repeat("ä", 40)
	seen := map[string]string{}
	for _, name := range []string{"a", "_a", "alerts", "_alerts", "alerts_history", "_signalbox", long, long + "x", long + "y", ""} {
		got := tableName(name)
		if other, ok := seen[got]; ok || len(got+"$old99") > maxName {
			t.Errorf("%q becomes %q, as does %q", name, got, other)
		}
		seen[got] = name
	}
	if got := tableName("RouteLoad$late"); got != "routeload$late" {
		t.Error(got)
	}
}

func kindsOfError(t *testing.T, url string, fresh func() Options) {
	for trouble, want := range map[string]string{
		"ALTER TABLE windows ADD CHECK (passengers < 0)":   "row",
		"BEGIN; LOCK windows":                              windows.Name,
		"DROP TABLE alerts; CREATE TABLE alerts (id text)": sinks.Alerts,
		"CREATE TABLE b (id text PRIMARY KEY); ALTER TABLE windows ADD FOREIGN KEY (bus) REFERENCES b INITIALLY DEFERRED": windows.Name,
	} {
		s, c := openTest(t, fresh()), connect(t, url)
		if err := s.Prepare(t.Context(), []sinks.Table{windows}); err != nil {
			t.Fatal(err)
		}
		run(t, c, "SET search_path = "+quote(s.schema)+"; "+trouble)
		err := s.Write(t.Context(), []sinks.Batch{window(1, 1, "7", 1), {Index: 1, Time: epoch, Alerts: []alert.Transition{{ID: "a"}}}}, 1)
		got, ok := sinks.FailedTable(err)
		if errors.Is(err, sinks.ErrPermanent) {
			got, ok = "row", true
		}
		if !ok || got != want {
			t.Errorf("%s: %v is blamed on %q, want %q", trouble, err, got, want)
		}
	}
}

// latin1Pooled: behind a pooler no prepared statement may outlive its transaction.
func latin1Pooled(t *testing.T, url string, o Options) {
	run(t, connect(t, url), "CREATE DATABASE latin ENCODING 'LATIN1' LOCALE 'C' TEMPLATE template0")
	o.URL = strings.TrimSuffix(url, "signalbox") + "latin"
	s := openTest(t, o)
	for i, bus := range []string{"Töölö", "東京"} {
		var batches []sinks.Batch
		for id := range byte(2 * prepareThreshold) {
			batches = append(batches, window(uint64(i+1), id, bus, 1))
		}
		if err := s.Write(t.Context(), batches, uint64(i+1)); !errors.Is(err, []error{nil, sinks.ErrPermanent}[i]) {
			t.Fatalf("%s: %v", bus, err)
		}
		var left int
		if err := s.conn.QueryRow(t.Context(), "SELECT count(*) FROM pg_prepared_statements").Scan(&left); err != nil || left > 0 {
			t.Errorf("%s: %d prepared statements are left, %v", bus, left, err)
		}
	}
	rows, err := readRows(t, connect(t, o.URL+"?client_encoding=UTF8"), s, windows)
	if err != nil || rows[[16]byte{1}].Values["bus"] != "Töölö" {
		t.Errorf("%v, %v", rows, err)
	}
}

func TestAnInvalidURLIsNotQuoted(t *testing.T) {
	for _, url := range []string{"postgres://u:SECRET/x@db", "postgres://db?password=SECRET&sslmode=on", "u:SECRET@db"} {
		if _, err := Open(config.Fill(Options{URL: url})); err == nil || strings.Contains(err.Error(), "SECRET") {
			t.Errorf("%s: %v", url, err)
		}
	}
}
