package hbase

import (
	"context"
	"encoding/hex"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"net/http"
	"net/http/httptest"
	"net/http/httputil"
	"net/url"
	"slices"
	"strings"
	"testing"
	"time"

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

// scan reads a table as another program would: cells by key and column.
func scan(ctx context.Context, s *Sink, table string) (map[string]map[string]string, error) {
	var found struct{ Row []gatewayRow }
	if err := s.request(ctx, http.MethodGet, s.path(table)+"/*", nil, &found); err != nil && !asStatusError(err).is(http.StatusNotFound) {
		return nil, err
	}
	out := map[string]map[string]string{}
	for _, l := range found.Row {
		out[string(l.Key)] = map[string]string{}
		for _, c := range l.Cells {
			out[string(l.Key)][strings.TrimPrefix(string(c.Column), family+":")] = string(c.Value)
		}
	}
	return out, nil
}

func rows(ctx context.Context, s *Sink, t sinks.Table) (map[[16]byte]sinktest.Row, error) {
	found, err := scan(ctx, s, tableName(t.Name))
	if err != nil {
		return nil, err
	}
	out := map[[16]byte]sinktest.Row{}
	for key, cells := range found {
		var m Meta
		if err := json.Unmarshal([]byte(cells["_meta"]), &m); err != nil {
			return nil, fmt.Errorf("row %s: %w", key, err)
		}
		id, err := hex.DecodeString(m.ID)
		if err != nil || !strings.HasSuffix(key, m.ID) {
			return nil, fmt.Errorf("row %s has id %q, %w", key, m.ID, err)
		}
		if m.Deleted {
			continue
		}
		r := sinktest.Row{Revision: m.Revision, Complete: -1, Expected: -1, Values: map[string]string{}}
		if m.Complete != nil {
			r.Complete, r.Expected = *m.Complete, *m.Expected
		}
		for i, name := range row.Names(t.Schema) {
			if v := cells[name]; v != "" || slices.Contains(m.Empty, name) {
				r.Values[t.Schema.Fields[i].Name] = v
			}
		}
		out[[16]byte(id)] = r
	}
	return out, nil
}

func alerts(ctx context.Context, s *Sink) (map[string]sinktest.Alert, error) {
	found, err := scan(ctx, s, alertsTable)
	if err != nil {
		return nil, err
	}
	out := map[string]sinktest.Alert{}
	for key, cells := range found {
		var a row.AlertJSON
		var labels map[string]string
		if err := errors.Join(json.Unmarshal([]byte(cells["alert"]), &a), json.Unmarshal(a.Labels, &labels)); err != nil {
			return nil, err
		}
		out[key] = sinktest.Alert{Seq: a.Seq, State: a.State, Label: labels["bus_id"]}
	}
	return out, nil
}

func transitions(ctx context.Context, s *Sink) (ids []string, err error) {
	found, err := scan(ctx, s, historyTable)
	for _, cells := range found {
		var a row.AlertJSON
		err = errors.Join(err, json.Unmarshal([]byte(cells["alert"]), &a))
		ids = append(ids, a.ID)
	}
	return ids, err
}

var windows = sinks.Table{Name: "windows", Key: []string{"start", "bus"}, Entity: []string{"bus"}, Time: "start", Schema: &column.Schema{Name: "windows", Fields: []column.Field{
	{Name: "start", Type: column.Of(column.Timestamp)}, {Name: "bus", Type: column.Of(column.String)}, {Name: "passengers", Type: column.Of(column.BigInt)}}}}

// epoch is when the log of these tests begins, µs: now, because rows have a time to live.
var epoch = time.Now().UnixMicro() / 1000 * 1000

// window is one row of an entry at a time in µs after epoch.
func window(at int64, id byte, bus string, passengers int64) sinks.Batch {
	b := sinks.Batch{Index: uint64(at), Time: epoch + at, Table: windows, Rows: column.NewBatch(windows.Schema, 1), IDs: [][16]byte{{id}}, Revisions: []uint32{uint32(at)}}
	b.Rows.AppendRow(column.I64(1_767_225_600_000_000+int64(id)*60_000_000), column.Str(bus), column.I64(passengers))
	return b
}

// TestHBase is all that needs the real server.
func TestHBase(t *testing.T) {
	suite.Part(t, "hbase")
	node := devservices.HBase(t)
	n := 0
	fresh := func() Options {
		n++
		return Options{URL: node.URL, Namespace: fmt.Sprint("test", n), TTL: -1, Timeout: 30 * time.Second}
	}
	t.Run("contract", func(t *testing.T) {
		sinktest.RunDatabase(t, func(t *testing.T) sinktest.Target {
			o := fresh()
			reader := openTest(t, o)
			take := func(table sinks.Table) (func() error, error) { return takeName(t.Context(), reader, table.Name) }
			return sinktest.Target{
				Break: take, Foreign: take, ReplacesLost: true,
				Count: func(table sinks.Table) (int, error) {
					all, err := rows(t.Context(), reader, table)
					return len(all), err
				},
				Unreachable: func() (sinks.Sink, error) {
					return Open(config.Fill(Options{URL: "http://" + sinktest.Secret + "@" + devservices.FreeAddress(t) + "/" + sinktest.Secret}))
				},
				Open:   func() (sinks.Sink, error) { return Open(config.Fill(o)) },
				Rows:   func(table sinks.Table) (map[[16]byte]sinktest.Row, error) { return rows(t.Context(), reader, table) },
				Alerts: func() (map[string]sinktest.Alert, error) { return alerts(t.Context(), reader) },

				Transitions: func() ([]string, error) { return transitions(t.Context(), reader) },
			}
		})
	})
	t.Run("retention", func(t *testing.T) { retention(t, fresh()) })
	t.Run("expiry", func(t *testing.T) { expiry(t, fresh()) })
	t.Run("edited keys", func(t *testing.T) { editedKeys(t, fresh()) })
	t.Run("keys", func(t *testing.T) { keys(t, fresh()) })
	t.Run("a write that was given up arrives late", func(t *testing.T) { lateWrite(t, fresh()) })
	t.Run("killed while writing", func(t *testing.T) { killed(t, node, fresh()) })
}

// takeName creates a table of another application. release checks that it is unchanged, and drops it.
func takeName(ctx context.Context, s *Sink, table string) (release func() error, err error) {
	path := s.path(table) + "/schema"
	return func() error {
		var have schema
		if err := s.request(ctx, http.MethodGet, path, nil, &have); err != nil || len(have.Families) != 1 || have.Families[0].Name != "theirs" {
			return fmt.Errorf("the table is now %+v, %v", have, err)
		}
		return s.request(ctx, http.MethodDelete, path, nil, nil)
	}, s.request(ctx, http.MethodPut, path, schema{Name: s.opt.Namespace + ":" + table, Families: []columnFamily{{Name: "theirs"}}}, nil)
}

// keys: the rows of a device lie together, in order of time. What is too long for a key is refused alone.
func keys(t *testing.T, o Options) {
	o.TTL = time.Hour
	s := openTest(t, o)
	long := window(3, 2, strings.Repeat("x", 40_000), 1)
	if err := s.Write(t.Context(), []sinks.Batch{long}, 3); !errors.Is(err, sinks.ErrPermanent) {
		t.Errorf("a key of 40,000 bytes: %v, want a permanent error", err)
	}
	if err := s.Write(t.Context(), []sinks.Batch{window(1, 1, "depot 1/7", 10), window(2, 0, "depot 1/7", 10)}, 2); err != nil {
		t.Fatal(err)
	}
	var found struct{ Row []gatewayRow }
	if err := s.request(t.Context(), http.MethodGet, s.path("windows")+"/depot%201%252F7*", nil, &found); err != nil {
		t.Fatal(err)
	}
	want := []string{"depot 1%2F7/2026-01-01T00:00:00.000000Z/00000000000000000000000000000000", "depot 1%2F7/2026-01-01T00:01:00.000000Z/01000000000000000000000000000000"}
	for i, l := range found.Row {
		if string(l.Key) != want[i] {
			t.Errorf("row %d has the key %s, want %s", i, l.Key, want[i])
		}
	}
	var have schema
	if err := s.request(t.Context(), http.MethodGet, s.path("windows")+"/schema", nil, &have); err != nil || len(found.Row) != 2 || have.Families[0].TTL != "3600" {
		t.Errorf("%d rows, %+v, %v", len(found.Row), have, err)
	}
}

// lateWrite puts a proxy before the gateway that keeps a request back, as the gateway itself does while the server is away, and
// lets it through after a newer one of the same millisecond.
func lateWrite(t *testing.T, o Options) {
	target, err := url.Parse(o.URL)
	if err != nil {
		t.Fatal(err)
	}
	gateway := httputil.NewSingleHostReverseProxy(target)
	var kept *http.Request
	keep := false
	proxy := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if !keep {
			gateway.ServeHTTP(w, r)
			return
		}
		body, _ := io.ReadAll(r.Body)
		kept, keep = httptest.NewRequest(r.Method, r.URL.String(), strings.NewReader(string(body))), false
		kept.Header = r.Header
		w.WriteHeader(http.StatusServiceUnavailable)
	}))
	defer proxy.Close()
	direct := openTest(t, o)
	o.URL = proxy.URL
	s := openTest(t, o)
	if err := s.Prepare(t.Context(), []sinks.Table{windows}); err != nil {
		t.Fatal(err)
	}
	keep = true
	if err := s.Write(t.Context(), []sinks.Batch{window(1, 1, "7", 1)}, 1); err == nil || errors.Is(err, sinks.ErrPermanent) {
		t.Fatalf("a write that was kept back: %v", err)
	}
	if err := s.Write(t.Context(), []sinks.Batch{window(1, 1, "7", 1), window(2, 1, "7", 2)}, 2); err != nil {
		t.Fatal(err)
	}
	answer := httptest.NewRecorder()
	if gateway.ServeHTTP(answer, kept); answer.Code != http.StatusOK {
		t.Fatal(answer.Code, answer.Body)
	}
	found, err := rows(t.Context(), direct, windows)
	if err != nil || found[[16]byte{1}].Values["passengers"] != "2" {
		t.Errorf("%v, %v", found, err)
	}
}

// killed ends the server with -9 while rows are written: all that was acknowledged is there, in its newest revision.
func killed(t *testing.T, node *devservices.HBaseNode, o Options) {
	s := openTest(t, o)
	const writes = 60
	begin, back := make(chan struct{}), make(chan struct{})
	go func() {
		defer close(back)
		<-begin
		node.Kill()
		node.Start()
	}()
	for n := int64(1); n <= writes; n++ {
		if n == writes/3 {
			close(begin)
		}
		var batches []sinks.Batch
		for id := range byte(20) {
			batches = append(batches, window(n*100, id, "7", n))
		}
		if err := sinktest.Deliver(t.Context(), s, batches, uint64(n*100)); err != nil {
			t.Fatalf("write %d: %v", n, err)
		}
	}
	<-back
	found, err := rows(t.Context(), s, windows)
	if err != nil || len(found) != 20 {
		t.Fatalf("%d rows, %v", len(found), err)
	}
	for id, r := range found {
		if r.Values["passengers"] != fmt.Sprint(writes) {
			t.Errorf("row %x: %v", id, r)
		}
	}
}

// retention is declared, changed and removed again. Rows and the other attributes of the family stay.
func retention(t *testing.T, o Options) {
	o.TTL = time.Hour
	s := openTest(t, o)
	for i, want := range []struct {
		declared time.Duration
		ttl      string
	}{{48 * time.Hour, "172800"}, {2 * time.Hour, "7200"}, {0, "3600"}} {
		b := window(int64(i+1), byte(i), "b1", 1)
		b.Table.Retention = want.declared
		var have schema
		err := errors.Join(s.Write(t.Context(), []sinks.Batch{b}, b.Index),
			s.request(t.Context(), http.MethodGet, s.path("windows")+"/schema", nil, &have))
		if err != nil || have.Families[0].TTL != want.ttl || have.Families[0].Encoding != "FAST_DIFF" {
			t.Fatalf("retention %s: %+v, %v", want.declared, have, err)
		}
		if stored, err := scan(t.Context(), s, "windows"); err != nil || len(stored) != i+1 {
			t.Fatalf("retention %s: %d rows, %v", want.declared, len(stored), err)
		}
	}
}

func expiry(t *testing.T, o Options) {
	o.TTL = time.Hour
	s := openTest(t, o)
	sinktest.Expiry(t, s, func(table string) (time.Duration, error) {
		const forever = "2147483647"
		var have schema
		err := s.request(t.Context(), http.MethodGet, s.path(table)+"/schema", nil, &have)
		if err != nil || have.Families[0].TTL == forever {
			return 0, err
		}
		return time.ParseDuration(have.Families[0].TTL + "s")
	})
}
