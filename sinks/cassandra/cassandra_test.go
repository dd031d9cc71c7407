package cassandra

import (
	"context"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/gocql/gocql"
	"github.com/google/go-cmp/cmp"

	"signalbox/cmd/config"
	devservices "signalbox/deploy/dev"
	"signalbox/deploy/dev/suite"
	"signalbox/engine/alert"
	"signalbox/engine/column"
	"signalbox/sinks"
	"signalbox/sinks/sinktest"
)

func busTable(name string) sinks.Table {
	return sinks.Table{Name: name, Key: []string{"start", "route"}, Entity: []string{"route"}, Time: "start",
		Schema: &column.Schema{Name: name, Fields: []column.Field{
			{Name: "start", Type: column.Of(column.Timestamp)}, {Name: "end", Type: column.Of(column.Timestamp)},
			{Name: "route", Type: column.Of(column.String)}, {Name: "passengers", Type: column.Of(column.BigInt)}, {Name: "peak", Type: column.Of(column.Double)}}}}
}

func stateTable(name string) sinks.Table {
	return sinks.Table{Name: name, Key: []string{"bus_id"}, Entity: []string{"bus_id"},
		Schema: &column.Schema{Name: name, Fields: []column.Field{{Name: "bus_id", Type: column.Of(column.String)}, {Name: "n", Type: column.Of(column.BigInt)}}}}
}

// TestSchemaIsThePublishedOne holds the generated CQL to a file; run with
// UPDATE=1 to write it, after reading the difference: existing tables do not change with it.
func TestSchemaIsThePublishedOne(t *testing.T) {
	total := sinks.Table{Name: "fleet_now", Schema: &column.Schema{Fields: []column.Field{{Name: "passengers", Type: column.Of(column.BigInt)}}}}
	got := strings.Join(Schema([]sinks.Table{busTable("route_load"), stateTable("bus$late"), total}, config.Defaults[SchemaOptions]()), ";\n\n") + ";\n"
	path := filepath.Join("testdata", "schema.cql")
	if os.Getenv("UPDATE") != "" {
		if err := os.WriteFile(path, []byte(got), 0o644); err != nil {
			t.Fatal(err)
		}
	}
	want, err := os.ReadFile(path)
	if err != nil {
		t.Fatal(err)
	}
	if diff := cmp.Diff(string(want), got); diff != "" {
		t.Error(diff)
	}
}

func TestTableNamesNeverMeet(t *testing.T) {
	names := []string{"a", "A", "a$b", "a__b", "a_b", "a$_b", "a_$b", "a$$b", "$a", "a$", "_a", "", "1", "ä", "ö", "alerts", "alerts_history", "x_h0123abcd",
		strings.Repeat("x", 48), strings.Repeat("x", 49), strings.Repeat("x", 50), "a b", "a-b", `a"b`, "a$b$c"}
	seen := map[string]string{alertsTable: "our own", historyTable: "our own"}
	for _, n := range names {
		got := tableName(n)
		if !plainName.MatchString(got) || len(got) > maxName {
			t.Errorf("%q becomes %q, which Cassandra does not take", n, got)
		}
		if other, ok := seen[got]; ok {
			t.Errorf("%q and %q both become %q", n, other, got)
		}
		seen[got] = n
	}
	for name, want := range map[string]string{"route_load": "route_load", "bus$late": "bus__late", "Route": "Route"} {
		if got := tableName(name); got != want {
			t.Errorf("%q becomes %q, want %q", name, got, want)
		}
	}
}

// wider is busTable with another type of passengers, and one more column.
func wider(passengers column.Kind, more ...column.Field) sinks.Table {
	t := busTable("route_load")
	fields := slices.Clone(t.Schema.Fields)
	fields[3].Type = column.Of(passengers)
	t.Schema = &column.Schema{Name: t.Name, Fields: append(fields, more...)}
	return t
}

// TestChangeSaysWhatHappens reads the sentences that an operator sees before a change.
func TestChangeSaysWhatHappens(t *testing.T) {
	was, key := busTable("route_load"), busTable("route_load")
	key.Entity = nil
	var s Sink
	for name, c := range map[string]struct {
		to       sinks.Table
		together bool
		what     string
	}{
		"nothing":         {wider(column.BigInt), true, ""},
		"a column":        {wider(column.BigInt, column.Field{Name: "speed", Type: column.Of(column.Double)}), true, "Cassandra adds to table route_load: speed"},
		"a narrow number": {wider(column.Int), true, ""},
		"another type": {wider(column.String), false,
			"Cassandra continues route_load in the newest version that fits, or else in a new route_load__vN: the current one has column passengers as bigint, the result is text"},
		"another key": {key, false,
			"Cassandra continues route_load in the newest version that fits, or else in a new route_load__vN: the current one has another primary key than ((\"_bucket\"), \"start\", \"_id\")"},
	} {
		if what, together := s.Change(was, c.to); what != c.what || together != c.together {
			t.Errorf("%s: %v, %q\n want %v, %q", name, together, what, c.together, c.what)
		}
	}
}

// A time to live that Cassandra does not take is named as the setting that it is.
func TestTimeToLive(t *testing.T) {
	for ttl, right := range map[time.Duration]bool{-1: true, 0: true, time.Millisecond: false, time.Second: true, 2160 * time.Hour: true,
		175_200 * time.Hour: true, 175_201 * time.Hour: false} {
		if err := (SchemaOptions{TTL: ttl}).Check(); (err == nil) != right || err != nil && !strings.Contains(err.Error(), "cassandra.ttl") {
			t.Errorf("%s: %v", ttl, err)
		}
	}
}

func TestCompactionWindows(t *testing.T) {
	for ttl, want := range map[time.Duration]string{time.Hour: "1 HOURS", 48 * time.Hour: "2 HOURS", 30 * 24 * time.Hour: "1 DAYS", 90 * 24 * time.Hour: "3 DAYS", 365 * 24 * time.Hour: "13 DAYS"} {
		if n, unit := compactionWindow(ttl); fmt.Sprint(n, " ", unit) != want {
			t.Errorf("%s: %d %s, want %s", ttl, n, unit, want)
		}
	}
}

func TestBucketsAndMicroseconds(t *testing.T) {
	day := 24 * time.Hour
	for us, want := range map[int64]int64{0: 0, -1: -86_400_000, 86_400_000_000: 86_400_000, 86_399_999_999: 0, -86_400_000_000: -86_400_000} {
		if got := bucketOf(us, day); got != want {
			t.Errorf("bucket of %d is %d, want %d", us, got, want)
		}
	}
	if millis(-1) != -1 || micros(-1) != 999 || micros(1_000_001) != 1 {
		t.Errorf("-1 µs is %d ms and %d µs", millis(-1), micros(-1))
	}
}

func busBatch(t sinks.Table, index uint64, revision uint32, id byte, passengers column.Datum) sinks.Batch {
	b := sinks.Batch{Index: index, Time: 1_767_225_600_000_000 + int64(index), Table: t, Rows: column.NewBatch(t.Schema, 1),
		IDs: [][16]byte{{id}}, Revisions: []uint32{revision}}
	b.Rows.AppendRow(column.I64(int64(id)*60_000_000), column.I64(int64(id)*60_000_000+60_000_000), column.Str("10"), passengers, column.NullDatum)
	return b
}

// TestNullsAreUnsetOnlyWhereNothingIsStored looks at what is bound.
func TestNullsAreUnsetOnlyWhereNothingIsStored(t *testing.T) {
	table := busTable("t")
	unset := func(batches ...sinks.Batch) int {
		t.Helper()
		p := planner{opt: config.Defaults[SchemaOptions](), layout: func(t *sinks.Table) (*layout, error) { return layoutOf(t), nil }}
		list, err := p.plan(batches)
		if err != nil || len(list) != 1 {
			t.Fatalf("%d statements, %v", len(list), err)
		}
		n := 0
		for _, a := range list[0].args {
			if a == gocql.UnsetValue {
				n++
			}
		}
		return n
	}
	first, second := busBatch(table, 1, 1, 1, column.NullDatum), busBatch(table, 2, 2, 1, column.NullDatum)
	if n := unset(first); n != 2+2+2+1 { // two NULLs, no microseconds in start and end, no completeness, key unaltered
		t.Errorf("a first revision leaves %d columns unset, want 7", n)
	}
	if n := unset(second); n != 4 { // no completeness, key unaltered, microseconds of the key column
		t.Errorf("a second revision leaves %d columns unset, want 4: its NULLs must replace values", n)
	}
	gone := busBatch(table, 1, 3, 1, column.NullDatum)
	gone.Deleted = []bool{true}
	anew := busBatch(table, 2, 1, 1, column.NullDatum)
	if n := unset(gone, anew); n != 4 {
		t.Errorf("a row made anew in the same write leaves %d columns unset, want 4", n)
	}
	now := stateTable("now")
	b := sinks.Batch{Index: 1, Table: now, Rows: column.NewBatch(now.Schema, 1), IDs: make([][16]byte, 1), Revisions: []uint32{1}}
	b.Rows.AppendRow(column.NullDatum, column.NullDatum)
	if n := unset(b); n != 2 {
		t.Errorf("a row of current state leaves %d columns unset, want the completeness only: it may have been deleted and made anew", n)
	}
}

// refused is an answer of Cassandra: the request is invalid.
type refused string

func (r refused) Code() int       { return gocql.ErrCodeInvalid }
func (r refused) Message() string { return string(r) }
func (r refused) Error() string   { return string(r) }

// TestInvalidIsNotAlwaysTheRow: Cassandra says "invalid" also of what passes, and then no row may be skipped.
func TestInvalidIsNotAlwaysTheRow(t *testing.T) {
	for text, final := range map[string]bool{
		"Key may not be empty": true,
		"Value of column 'note' has size 2.000MiB, this exceeds the failure threshold of 1.000MiB.":                                         true,
		"Write request failed because disk usage exceeds failure threshold":                                                                 false,
		"User provided timestamps (USING TIMESTAMP) is not allowed":                                                                         false,
		"Request on table s.t with default ttl of 378432000 seconds exceeds maximum supported expiration date of 2038-01-19T03:14:06+00:00": false,
		"unconfigured table route_load": false,
	} {
		if err := classify(fmt.Errorf("row: %w", refused(text))); errors.Is(err, sinks.ErrPermanent) != final {
			t.Errorf("%s: final %v, want %v", text, !final, final)
		}
	}
}

func TestErrorsAreClassified(t *testing.T) {
	if !errors.Is(classify(fmt.Errorf("x: %w", gocql.MarshalError("no"))), sinks.ErrPermanent) {
		t.Error("a value that does not fit its column is retried for ever")
	}
	for _, err := range []error{gocql.ErrNoConnections, gocql.ErrTimeoutNoResponse, context.DeadlineExceeded} {
		if errors.Is(classify(err), sinks.ErrPermanent) {
			t.Errorf("%v is refused for good", err)
		}
	}
}

func TestTimeoutsAreKnownByTheirType(t *testing.T) {
	for err, want := range map[error]bool{gocql.ErrTimeoutNoResponse: true, gocql.ErrTooManyTimeouts: true, context.DeadlineExceeded: true,
		gocql.ErrNoConnections: false, errors.New("no column timeout"): false} {
		if timedOut(fmt.Errorf("x: %w", err)) != want {
			t.Errorf("%v: want %v", err, want)
		}
	}
}

func TestAbsentClusterGivesAnErrorThatCanBeRetried(t *testing.T) {
	s, err := Open(config.Fill(Options{Hosts: []string{"127.0.0.1"}, Port: devservices.FreePort(t), Timeout: time.Second}))
	if err != nil {
		t.Fatal(err)
	}
	defer s.Close()
	table := busTable("t")
	if err := s.Prepare(t.Context(), []sinks.Table{table}); err == nil || errors.Is(err, sinks.ErrPermanent) {
		t.Errorf("prepare gives %v", err)
	}
	if err := s.Write(t.Context(), []sinks.Batch{busBatch(table, 1, 1, 1, column.I64(1))}, 1); err == nil || errors.Is(err, sinks.ErrPermanent) {
		t.Errorf("write gives %v", err)
	}
}

// patience is for a Cassandra on a machine that is busy with other tests.
const patience = 2 * time.Minute

// TestRealCassandra shares one node among everything that needs a real one.
func TestRealCassandra(t *testing.T) {
	suite.Part(t, "cassandra")
	node := devservices.Cassandra(t)
	reader := connectReader(t, node.Host)
	n := 0
	keyspace := func() string { n++; return fmt.Sprintf("test_%d", n) }
	options := func(keyspace string) Options {
		return config.Fill(Options{Hosts: []string{node.Host}, AutoSchema: true, Keyspace: keyspace,
			Replication: "{'class': 'SimpleStrategy', 'replication_factor': 1}", Consistency: "QUORUM", Timeout: patience})
	}
	t.Run("Contract", func(t *testing.T) {
		sinktest.RunDatabase(t, func(t *testing.T) sinktest.Target {
			ks := keyspace()
			return sinktest.Target{
				Open:         func() (sinks.Sink, error) { return Open(config.Fill(options(ks))) },
				Rows:         func(table sinks.Table) (map[[16]byte]sinktest.Row, error) { return readRows(reader, ks, table) },
				Alerts:       func() (map[string]sinktest.Alert, error) { return readAlerts(reader, ks) },
				Transitions:  func() ([]string, error) { return readTransitions(reader, ks) },
				Break:        func(table sinks.Table) (func() error, error) { return blockColumn(reader, options(ks), table) },
				Foreign:      func(table sinks.Table) (func() error, error) { return foreignTable(reader, ks, table) },
				Count:        func(table sinks.Table) (int, error) { return countRows(t, reader, options(ks), table) },
				ReplacesLost: true,
				Unreachable: func() (sinks.Sink, error) {
					return Open(config.Fill(Options{Hosts: []string{devservices.FreeAddress(t)}, Username: "u", Password: sinktest.Secret}))
				},
			}
		})
	})
	t.Run("SchemaByHand", func(t *testing.T) { schemaByHand(t, options(keyspace()), reader) })
	t.Run("Retention", func(t *testing.T) { retention(t, options(keyspace()), reader) })
	t.Run("Expiry", func(t *testing.T) { expiry(t, options(keyspace()), reader) })
	t.Run("ChangedSettings", func(t *testing.T) { changedSettings(t, options(keyspace()), reader) })
	t.Run("RevisionInAnotherVersion", func(t *testing.T) { revisionInAnotherVersion(t, options(keyspace()), reader) })
	t.Run("UserTables", func(t *testing.T) { userTables(t, options(keyspace()), reader) })
	t.Run("OwnersTables", func(t *testing.T) { ownersTables(t, options(keyspace()), reader) })
	t.Run("NullKeys", func(t *testing.T) { nullKeys(t, options(keyspace()), reader) })
	t.Run("DevicePartitions", func(t *testing.T) { devicePartitions(t, options(keyspace()), reader) })
	t.Run("Refusals", func(t *testing.T) { refusals(t, options(keyspace()), reader) })
	t.Run("OtherType", func(t *testing.T) { otherType(t, options(keyspace()), reader) })
	t.Run("DroppedTableComesBack", func(t *testing.T) { droppedTable(t, options(keyspace()), reader) })
	t.Run("Overloaded", func(t *testing.T) { overloaded(t, options(keyspace()), reader) })
	t.Run("FewTombstones", func(t *testing.T) { fewTombstones(t, options(keyspace()), reader) })
	t.Run("PurgeAmongTombstones", func(t *testing.T) { purgeAmongTombstones(t, options(keyspace()), reader) })
	t.Run("BulkChanges", func(t *testing.T) { bulkChanges(t, options(keyspace()), reader) })
	t.Run("HungNode", func(t *testing.T) { hungNode(t, options(keyspace()), node) })
	t.Run("AwayAtStart", func(t *testing.T) { awayAtStart(t, options(keyspace()), node) })
	t.Run("KilledWhileWriting", func(t *testing.T) { killedWhileWriting(t, options(keyspace()), node) })
}

func readAlerts(s *gocql.Session, keyspace string) (map[string]sinktest.Alert, error) {
	out := map[string]sinktest.Alert{}
	iter := s.Query(fmt.Sprintf("SELECT id, seq, state, labels FROM %s.alerts", quote(keyspace))).Iter()
	var id, state string
	var seq int64
	var labels map[string]string
	for iter.Scan(&id, &seq, &state, &labels) {
		out[id] = sinktest.Alert{Seq: uint64(seq), State: alert.State(state), Label: labels["bus_id"]}
		labels = nil
	}
	return out, iter.Close()
}

func readTransitions(s *gocql.Session, keyspace string) (ids []string, err error) {
	iter := s.Query(fmt.Sprintf("SELECT id FROM %s.alerts_history", quote(keyspace))).Iter()
	for id := ""; iter.Scan(&id); {
		ids = append(ids, id)
	}
	return ids, iter.Close()
}
