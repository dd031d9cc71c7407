package kafka

import (
	"context"
	"encoding/hex"
	"encoding/json"
	"errors"
	"fmt"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"

	"signalbox/cmd/config"
	devservices "signalbox/deploy/dev"
	"signalbox/deploy/dev/suite"
	"signalbox/engine/column"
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

// newest keeps the newest record of each key, as the package comment says.
func newest(t *testing.T, records []*kgo.Record) map[string]*kgo.Record {
	t.Helper()
	at, out := map[string]int64{}, map[string]*kgo.Record{}
	for _, r := range records {
		time, err := strconv.ParseInt(string(r.Headers[0].Value), 10, 64)
		if err != nil || r.Headers[0].Key != timeHeader {
			t.Fatalf("headers %v, %v", r.Headers, err)
		}
		if key := string(r.Key); time >= at[key] {
			at[key], out[key] = time, r
		}
	}
	return out
}

// cells reads an object as text by column, without its NULLs.
func cells(value []byte) (map[string]string, error) {
	var raw map[string]json.RawMessage
	if err := json.Unmarshal(value, &raw); err != nil {
		return nil, fmt.Errorf("%s: %w", value, err)
	}
	out := map[string]string{}
	for k, v := range raw {
		var text string
		switch {
		case string(v) == "null":
		case json.Unmarshal(v, &text) == nil:
			out[k] = text
		default:
			out[k] = string(v)
		}
	}
	return out, nil
}

func rows(t *testing.T, broker *devservices.KafkaBroker, s *Sink, table sinks.Table) (map[[16]byte]sinktest.Row, error) {
	records, err := broker.Read(t.Context(), s.tableTopic(table.Name))
	if err != nil {
		return nil, err
	}
	out := map[[16]byte]sinktest.Row{}
	for key, r := range newest(t, records) {
		if r.Value == nil {
			continue
		}
		have, err := cells(r.Value)
		if err != nil {
			return nil, err
		}
		number := func(name string) int32 {
			if n, err := strconv.Atoi(have[name]); err == nil {
				return int32(n)
			}
			return -1
		}
		stored := sinktest.Row{Revision: uint32(number(row.Revision)), Complete: number(row.Complete), Expected: number(row.Expected), Values: map[string]string{}}
		for i, name := range row.Names(table.Schema) {
			if v, ok := have[name]; ok {
				stored.Values[table.Schema.Fields[i].Name] = v
			}
		}
		id, err := hex.DecodeString(key)
		if err != nil || have[row.ID] != key {
			return nil, fmt.Errorf("key %q, _id %q, %w", key, have[row.ID], err)
		}
		out[[16]byte(id)] = stored
	}
	return out, nil
}

func alerts(t *testing.T, broker *devservices.KafkaBroker, s *Sink) (map[string]sinktest.Alert, error) {
	records, err := broker.Read(t.Context(), s.alertTopic(false))
	if err != nil {
		return nil, err
	}
	out := map[string]sinktest.Alert{}
	for key, r := range newest(t, records) {
		var a row.AlertJSON
		var labels map[string]string
		if err := errors.Join(json.Unmarshal(r.Value, &a), json.Unmarshal(a.Labels, &labels)); err != nil {
			return nil, err
		}
		out[key] = sinktest.Alert{Seq: a.Seq, State: a.State, Label: labels["bus_id"]}
	}
	return out, nil
}

// busBatch has one row: id, and how many passengers.
func busBatch(index uint64, id byte, passengers column.Datum) sinks.Batch {
	schema := &column.Schema{Name: "bus", Fields: []column.Field{{Name: "passengers", Type: column.Of(column.String)}}}
	b := sinks.Batch{Index: index, Time: int64(index), Table: sinks.Table{Name: "bus", Schema: schema}, Rows: column.NewBatch(schema, 1),
		IDs: [][16]byte{{id}}, Revisions: []uint32{uint32(index)}}
	b.Rows.AppendRow(passengers)
	return b
}

func passengers(t *testing.T, broker *devservices.KafkaBroker, s *Sink) map[byte]string {
	t.Helper()
	found, err := rows(t, broker, s, busBatch(0, 0, column.NullDatum).Table)
	if err != nil {
		t.Fatal(err)
	}
	out := map[byte]string{}
	for id, r := range found {
		out[id[0]] = r.Values["passengers"]
	}
	return out
}

// TestKafka is all that needs the real server.
func TestKafka(t *testing.T) {
	suite.Part(t, "kafka")
	broker := devservices.Kafka(t)
	n := 0
	fresh := func() Options {
		n++
		return Options{Brokers: []string{broker.Addr}, Prefix: fmt.Sprint("test", n), Timeout: 5 * time.Second}
	}
	t.Run("contract", func(t *testing.T) {
		sinktest.Run(t, func(t *testing.T) sinktest.Target {
			o := fresh()
			names := openTest(t, o)
			return sinktest.Target{
				Open:   func() (sinks.Sink, error) { return Open(config.Fill(o)) },
				Rows:   func(table sinks.Table) (map[[16]byte]sinktest.Row, error) { return rows(t, broker, names, table) },
				Alerts: func() (map[string]sinktest.Alert, error) { return alerts(t, broker, names) },
				Break:  func(table sinks.Table) (func() error, error) { return collide(t, broker, names.tableTopic(table.Name)) },
				Unreachable: func() (sinks.Sink, error) {
					return Open(config.Fill(Options{Brokers: []string{devservices.FreeAddress(t)}, Username: "u", Password: sinktest.Secret}))
				},
			}
		})
	})
	t.Run("login", func(t *testing.T) { login(t, broker, fresh()) })
	t.Run("a row that is too large", func(t *testing.T) { tooLarge(t, broker, fresh()) })
	t.Run("chosen tables", func(t *testing.T) { chosenTables(t, broker, fresh()) })
	t.Run("a declared topic", func(t *testing.T) { declaredTopic(t, broker, fresh()) })
	t.Run("a missing topic", func(t *testing.T) { missingDeclaredTopic(t, broker, fresh()) })
	t.Run("a forbidden topic", func(t *testing.T) { forbiddenTopic(t, broker, fresh()) })
	t.Run("compression and transactions", func(t *testing.T) { producerSettings(t, broker, fresh) })
	t.Run("records name their cluster", func(t *testing.T) { clusterHeader(t, broker, fresh()) })
	t.Run("an old leader", func(t *testing.T) { oldLeader(t, broker, fresh()) })
	t.Run("hung", func(t *testing.T) { hung(t, broker, fresh()) })
	t.Run("killed while writing", func(t *testing.T) { killed(t, broker, fresh()) })
}

// collide keeps a topic from being created: Kafka does not tell . from _ in names.
func collide(t *testing.T, broker *devservices.KafkaBroker, topic string) (repair func() error, err error) {
	admin, err := kadm.NewOptClient(kgo.SeedBrokers(broker.Addr))
	if err != nil {
		return nil, err
	}
	t.Cleanup(admin.Close)
	other := strings.ReplaceAll(topic, ".", "_")
	_, err = admin.CreateTopic(t.Context(), 1, 1, nil, other)
	return func() error { _, err := admin.DeleteTopic(t.Context(), other); return err }, err
}

// firstWrite tries again, as the core does: a broker does not know a new topic at once.
func firstWrite(t *testing.T, s sinks.Sink, upTo uint64, batches ...sinks.Batch) error {
	ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
	defer cancel()
	return sinktest.Deliver(ctx, s, batches, upTo)
}

func login(t *testing.T, broker *devservices.KafkaBroker, o Options) {
	for i, mechanism := range []string{"PLAIN", "SCRAM-SHA-256", "SCRAM-SHA-512"} {
		o.Brokers, o.Username, o.Password, o.Mechanism = []string{broker.Login}, "signalbox", "secret", mechanism
		if err := firstWrite(t, openTest(t, o), 1, busBatch(1, byte(i), column.Str("7"))); err != nil {
			t.Errorf("%s: %v", mechanism, err)
		}
		o.Password = "wrong"
		if err := openTest(t, o).Write(t.Context(), []sinks.Batch{busBatch(1, 9, column.Str("7"))}, 1); err == nil || errors.Is(err, sinks.ErrPermanent) {
			t.Errorf("%s with a wrong password: %v", mechanism, err)
		}
	}
	if got := passengers(t, broker, openTest(t, o)); len(got) != 3 {
		t.Errorf("stored: %v", got)
	}
}

func tooLarge(t *testing.T, broker *devservices.KafkaBroker, o Options) {
	s := openTest(t, o)
	good, bad := busBatch(1, 1, column.Str("7")), busBatch(2, 2, column.Str(strings.Repeat("x", 2<<20)))
	if err := firstWrite(t, s, 2, good, bad); !errors.Is(err, sinks.ErrPermanent) {
		t.Errorf("2 MB in a row: %v, want a permanent error", err)
	}
	if got := passengers(t, broker, s); len(got) != 0 {
		t.Errorf("a refused write is half there: %v", got)
	}
	if err := firstWrite(t, s, 1, good); err != nil {
		t.Error(err)
	}
	if got := passengers(t, broker, s); got[1] != "7" {
		t.Errorf("stored: %v", got)
	}
}

func chosenTables(t *testing.T, broker *devservices.KafkaBroker, o Options) {
	o.Tables = []string{"other"}
	s := openTest(t, o)
	b := busBatch(1, 1, column.Str("7"))
	if err := errors.Join(s.Prepare(t.Context(), []sinks.Table{b.Table}), firstWrite(t, s, 1, b)); err != nil {
		t.Fatal(err)
	}
	if records, err := broker.Read(t.Context(), s.tableTopic("bus")); err == nil {
		t.Errorf("the topic of a table that was not chosen is there, with %d records", len(records))
	}
}

// oldLeader: what a leader has begun ends when the next one writes.
func oldLeader(t *testing.T, broker *devservices.KafkaBroker, o Options) {
	old, next := openTest(t, o), openTest(t, o)
	if err := firstWrite(t, old, 1, busBatch(1, 1, column.Str("first"))); err != nil {
		t.Fatal(err)
	}
	if err := next.Write(t.Context(), []sinks.Batch{busBatch(3, 1, column.Str("newest"))}, 3); err != nil {
		t.Fatal(err)
	}
	if err := old.Write(t.Context(), []sinks.Batch{busBatch(2, 1, column.Str("stale"))}, 2); err == nil {
		t.Error("the old leader wrote after the new one")
	}
	records, err := broker.Read(t.Context(), next.tableTopic("bus"))
	if err != nil || len(records) != 2 || !strings.Contains(string(records[1].Value), "newest") {
		t.Errorf("%d records, %v", len(records), err)
	}
}

// hung: a write that was given up must not arrive later, behind a newer one.
func hung(t *testing.T, broker *devservices.KafkaBroker, o Options) {
	o.Timeout = 500 * time.Millisecond
	s := openTest(t, o)
	if err := sinktest.Deliver(t.Context(), s, []sinks.Batch{busBatch(1, 1, column.Str("first"))}, 1); err != nil {
		t.Fatal(err)
	}
	broker.Pause()
	ctx, cancel := context.WithTimeout(t.Context(), time.Second)
	err := s.Write(ctx, []sinks.Batch{busBatch(2, 1, column.Str("given up"))}, 2)
	cancel()
	broker.Resume()
	if err == nil || errors.Is(err, sinks.ErrPermanent) {
		t.Fatalf("a write to a hung broker: %v", err)
	}
	if err := sinktest.Deliver(t.Context(), s, []sinks.Batch{busBatch(3, 1, column.Str("newest"))}, 3); err != nil {
		t.Fatal(err)
	}
	records, err := broker.Read(t.Context(), s.tableTopic("bus"))
	if err != nil || !strings.Contains(string(records[len(records)-1].Value), "newest") {
		t.Errorf("the last of %d records is not the newest, %v", len(records), err)
	}
}

// killed ends the broker with -9 while rows are written: none is lost, and the last record of each is its newest revision.
func killed(t *testing.T, broker *devservices.KafkaBroker, o Options) {
	s := openTest(t, o)
	const writes = 60
	begin, back := make(chan struct{}), make(chan struct{})
	go func() {
		defer close(back)
		<-begin
		broker.Kill()
		broker.Start()
	}()
	for n := uint64(1); n <= writes; n++ {
		if n == writes/3 {
			close(begin)
		}
		var batches []sinks.Batch
		for id := range byte(20) {
			batches = append(batches, busBatch(n, id, column.Str(fmt.Sprint(n))))
		}
		if err := sinktest.Deliver(t.Context(), s, batches, n); err != nil {
			t.Fatalf("write %d: %v", n, err)
		}
	}
	<-back
	records, err := broker.Read(t.Context(), s.tableTopic("bus"))
	if err != nil {
		t.Fatal(err)
	}
	seen, last := map[string]bool{}, map[string]string{}
	for _, r := range records {
		have, err := cells(r.Value)
		if err != nil {
			t.Fatal(err)
		}
		seen[string(r.Key)+have["passengers"]], last[string(r.Key)] = true, have["passengers"]
	}
	if len(seen) != 20*writes {
		t.Errorf("%d changes arrived, want %d", len(seen), 20*writes)
	}
	for id, v := range last {
		if v != fmt.Sprint(writes) {
			t.Errorf("the last record of row %s has %s", id, v)
		}
	}
}

func clusterHeader(t *testing.T, broker *devservices.KafkaBroker, o Options) {
	s, b := openTest(t, o), busBatch(1, 1, column.I64(1))
	s.SetCluster("north", "")
	if err := firstWrite(t, s, 1, b); err != nil {
		t.Fatal(err)
	}
	records, err := broker.Read(t.Context(), s.tableTopic(b.Table.Name))
	if err != nil || len(records) == 0 {
		t.Fatalf("%d records, %v", len(records), err)
	}
	if h := records[0].Headers[1]; h.Key != ClusterHeader || string(h.Value) != "north" {
		t.Errorf("the header is %s=%s", h.Key, h.Value)
	}
}

func TestTopicsNeverMeet(t *testing.T) {
	s := openTest(t, Options{Brokers: []string{"127.0.0.1:1"}})
	seen := map[string]string{}
	for _, name := range []string{"route_load", "Route Load", "route-load", "route.load", "bus$late", "bus__late", "alerts", "ä", "", strings.Repeat("x", 300), strings.Repeat("x", 301)} {
		topic := strings.ReplaceAll(s.tableTopic(name), ".", "_") // Kafka does not tell them apart
		if other, ok := seen[topic]; ok {
			t.Errorf("tables %q and %q share topic %s", name, other, topic)
		} else if len(topic) > maxTopic {
			t.Errorf("topic %s is too long", topic)
		}
		seen[topic] = name
	}
	if got := s.tableTopic("Route Load"); got != "signalbox.table.Route-20Load" {
		t.Error(got)
	}
}

func TestWrongSettingsAreNamed(t *testing.T) {
	for want, o := range map[string]Options{
		"no brokers":  {},
		"host:port":   {Brokers: []string{"kafka://127.0.0.1:9092"}},
		"prefix":      {Brokers: []string{"127.0.0.1:1"}, Prefix: "a b"},
		"SCRAM-SHA-2": {Brokers: []string{"127.0.0.1:1"}, Username: "a", Mechanism: "GSSAPI"},
	} {
		if _, err := Open(config.Fill(o)); err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("%+v: %v, want one with %q", o, err, want)
		}
	}
	openTest(t, Options{Brokers: []string{"127.0.0.1:1"}, Username: "a", Mechanism: "scram-sha-256"})
}
