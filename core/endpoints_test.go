package core_test

import (
	"bytes"
	"encoding/json"
	"fmt"
	"io"
	"net/http"
	"net/http/httptest"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"signalbox/cmd/config"
	"signalbox/core"
	"signalbox/core/catalog"
	"signalbox/core/client/admin"
	"signalbox/core/deliver"
	devservices "signalbox/deploy/dev"
	"signalbox/deploy/dev/suite"
	"signalbox/sinks"
	"signalbox/sinks/endpoint"
)

const keyedBus = "CREATE STREAM bus (time TIMESTAMP, bus STRING, passengers BIGINT) OPTIONS (key 'bus');"

func endpointCluster(t *testing.T, nodes int, tune func(*core.Config), endpoints ...endpoint.Options) *cluster {
	c := &cluster{t: t, tune: tune}
	c.withSinks = func(m *member) []sinks.Sink {
		all := []sinks.Sink{openStore(t, m)}
		for _, o := range endpoints {
			s, err := endpoint.Open(config.Fill(o))
			if err != nil {
				t.Fatal(err)
			}
			all = append(all, s)
		}
		return all
	}
	c.begin(nodes)
	return c
}

// report sends readings that are a millisecond apart.
func (a *agent) report(rows int, from int64) {
	a.t.Helper()
	a.seal("bus", rows, from)
	if err := a.run(a.t.Context()); err != nil {
		a.t.Fatal(err)
	}
}

func (c *cluster) awaitSink(m *member, name, what string, ok func(deliver.Status) bool) {
	c.t.Helper()
	c.poll(name+": "+what, func() bool {
		s, err := c.status(m)
		return err == nil && slices.ContainsFunc(s.Sinks, func(s deliver.Status) bool { return s.Name == name && ok(s) })
	})
}

func TestInfluxDBEqualsTheTablesAfterAnOutageAndAFailover(t *testing.T) {
	suite.Part(t, "influxdb")
	influx := devservices.InfluxDB(t)
	c := endpointCluster(t, 3, nil, endpoint.Options{Name: "influx", URL: influx.URL + "/write?db=fleet", Gzip: true,
		BatchRows: 500, BatchWait: 50 * time.Millisecond})
	first := c.leader()
	c.apply(first, "p.sql", keyedBus+`
		CREATE STREAMING TABLE copy OPTIONS (endpoint 'influx', endpoint_format 'line_protocol') AS
		SELECT time, bus, passengers / 3 AS n FROM STREAM bus;
		CREATE STREAMING TABLE load OPTIONS (endpoint 'influx', endpoint_format 'line_protocol', mode 'update') AS
		SELECT window.start AS start, bus, count(*) AS n
		FROM STREAM bus WATERMARK time DELAY OF INTERVAL 1 MINUTE GROUP BY bus, window(time, '1 second')`)

	agents := []*agent{{t: t, name: "bus1", install: [16]byte{1}, addrs: c.addrs()}, {t: t, name: "bus2", install: [16]byte{2}, addrs: c.addrs()}}
	now := time.Now().UnixMilli() - 10_000
	report := func() {
		for _, a := range agents {
			a.report(700, now)
		}
		now += 700
	}

	report()
	c.awaitSink(first, "influx", "the missing database", func(s deliver.Status) bool {
		return s.HeldTables == 2 && strings.Contains(s.LastError, "database not found")
	})
	influx.Query("", "CREATE DATABASE fleet")
	report()
	c.awaitSink(first, "influx", "all rows", func(s deliver.Status) bool { return s.Lag == 0 })

	influx.Kill()
	report()
	c.awaitSink(first, "influx", "the outage", func(s deliver.Status) bool { return s.LastError != "" })
	c.stop(first)
	second := c.leader()
	report()
	influx.Start()
	report()
	c.awaitSink(second, "influx", "all rows", func(s deliver.Status) bool { return s.Lag == 0 && s.Refused == 0 })

	for table, timeColumn := range map[string]string{"copy": "time", "load": "start"} {
		want, err := c.query(second, fmt.Sprintf("SELECT unix_micros(%s), bus, n FROM %s", timeColumn, table))
		if err != nil {
			t.Fatal(err)
		}
		got := influx.Query("fleet", "SELECT bus::tag, n::field FROM "+table)
		if len(got) == 0 || !slices.Equal(sortedRows(got), sortedRows(want.Rows)) {
			t.Errorf("%s: InfluxDB has %d rows, which differ from the table's %d", table, len(got), len(want.Rows))
		}
	}
}

func sortedRows(rows [][]any) (texts []string) {
	for _, row := range rows {
		texts = append(texts, fmt.Sprint(row))
	}
	slices.Sort(texts)
	return texts
}

// mockAPI is the other side of an endpoint. It keeps the lines that it has taken, by path.
type mockAPI struct {
	*httptest.Server

	mu     sync.Mutex
	status int
	bodies map[string][]string
}

func newMockAPI(t *testing.T) *mockAPI {
	a := &mockAPI{status: http.StatusOK, bodies: map[string][]string{}}
	a.Server = httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		body, _ := io.ReadAll(r.Body) // a part fails the test
		a.mu.Lock()
		defer a.mu.Unlock()
		for line := range bytes.Lines(body) {
			if a.status == http.StatusOK {
				a.bodies[r.URL.Path] = append(a.bodies[r.URL.Path], string(line))
			}
		}
		w.WriteHeader(a.status)
	}))
	t.Cleanup(a.Close)
	return a
}

func (a *mockAPI) answer(status int) {
	a.mu.Lock()
	defer a.mu.Unlock()
	a.status = status
}

// take returns the lines for a path since the last time.
func (a *mockAPI) take(path string) []string {
	a.mu.Lock()
	defer a.mu.Unlock()
	lines := a.bodies[path]
	delete(a.bodies, path)
	return lines
}

func TestAHangingEndpointDelaysNoOther(t *testing.T) {
	quick, release := newMockAPI(t), make(chan struct{})
	hanging := httptest.NewServer(http.HandlerFunc(func(http.ResponseWriter, *http.Request) { <-release }))
	defer hanging.Close()
	defer close(release)

	c := endpointCluster(t, 1, nil, endpoint.Options{Name: "hanging", URL: hanging.URL, Timeout: 50 * time.Second},
		endpoint.Options{Name: "quick", URL: quick.URL + "/rows"})
	m := c.leader()
	c.apply(m, "p.sql", keyedBus+`CREATE STREAMING TABLE a OPTIONS (endpoint 'hanging') AS SELECT * FROM STREAM bus;
		CREATE STREAMING TABLE b OPTIONS (endpoint 'quick') AS SELECT * FROM STREAM bus`)
	c.apply(m, "r.yaml", "groups: [{name: g, rules: [{alert: Any, from: bus, by: [bus], expr: passengers >= 0}]}]")

	a := &agent{t: t, name: "bus1", install: [16]byte{1}, addrs: c.addrs()}
	a.report(40, time.Now().UnixMilli()-100)
	for _, name := range []string{"quick", "sqlite"} {
		c.awaitSink(m, name, "all output", func(s deliver.Status) bool { return s.Lag == 0 && s.Rows > 0 })
	}
	c.awaitSink(m, "hanging", "its first request", func(s deliver.Status) bool { return s.Rows == 0 && s.Retries == 0 })
	c.awaitSink(m, "quick", "rows and no alerts", func(s deliver.Status) bool { return s.Rows == 40 })
	if got := len(quick.take("/rows")); got != 40 {
		t.Errorf("%d rows have arrived", got)
	}
}

func TestAGapOfAnEndpointIsSentOnlyOnRequest(t *testing.T) {
	suite.Slow(t)
	const batches, rows = 20, 2000
	api := newMockAPI(t)
	c := endpointCluster(t, 1, func(cfg *core.Config) { cfg.OutboxBytes = 1 << 20 },
		endpoint.Options{Name: "erp", URL: api.URL + "/rows", BatchWait: time.Millisecond},
		endpoint.Options{Name: "gates", URL: api.URL + "/{bus}"})
	m := c.leader()
	began := time.Now().UnixMilli() - 2*batches*rows
	c.apply(m, "p.sql", keyedBus+fmt.Sprintf(`
		CREATE STREAMING TABLE events OPTIONS (endpoint 'erp', endpoint_format 'json_lines') AS
		SELECT time, bus, md5(string(time)) AS padding FROM STREAM bus;
		CREATE STREAMING TABLE gate OPTIONS (endpoint 'gates', payload 'command') AS
		SELECT time, bus, unix_millis(time) - %d AS command FROM STREAM bus WHERE unix_millis(time) < %[1]d + 3`, began))

	api.answer(http.StatusServiceUnavailable)
	a := &agent{t: t, name: "bus1", install: [16]byte{1}, addrs: c.addrs()}
	for i := range int64(batches) {
		a.report(rows, began+i*rows)
		c.awaitSink(m, "sqlite", "all output", func(s deliver.Status) bool { return s.Lag == 0 })
	}

	c.stop(m)
	api.answer(http.StatusOK)
	c.start(m)
	c.leader()
	for _, name := range []string{"erp", "gates"} {
		c.awaitSink(m, name, "the rest", func(s deliver.Status) bool { return s.Lag == 0 && s.Missing != "" })
	}
	c.awaitNotice(m, "signalbox sinks sync erp --table events --from ", true)
	kept := api.take("/rows")
	if len(kept) == 0 || len(kept) >= batches*rows || api.take("/bus1") != nil {
		t.Fatalf("%d of %d rows have arrived by themselves, or a command has", len(kept), batches*rows)
	}

	operator := admin.New(m.cfg.Listen)
	if _, err := operator.SyncSink(t.Context(), catalog.SyncRequest{Sink: "erp"}); err == nil || !strings.Contains(err.Error(), "--table") {
		t.Errorf("a sync without a table: %v", err)
	}
	status, _ := c.status(m)
	for _, g := range status.SinkGaps {
		words := append(strings.Fields(g.Sync[0]), "", "", "", "") // signalbox sinks sync SINK --table T --from A --to B
		request := catalog.SyncRequest{Sink: words[3], Tables: words[5:6], From: words[7], To: words[9]}
		if _, err := operator.SyncSink(t.Context(), request); err != nil {
			t.Fatal(err)
		}
	}
	c.poll("the syncs", func() bool {
		s, err := c.status(m)
		return err == nil && !slices.ContainsFunc(s.SinkGaps, func(g deliver.Gap) bool { return g.Cause == deliver.CauseSync })
	})

	resent, ids := api.take("/rows"), map[string]bool{}
	for _, line := range slices.Concat(kept, resent) {
		var row struct {
			ID string `json:"_id"`
		}
		if err := json.Unmarshal([]byte(line), &row); err != nil {
			t.Fatal(err)
		}
		ids[row.ID] = true
	}
	if len(ids) != batches*rows || len(resent) == batches*rows {
		t.Errorf("%d different rows have arrived, %d of them by the sync", len(ids), len(resent))
	}
	if got := api.take("/bus1"); !slices.Equal(got, []string{"2"}) {
		t.Errorf("the commands are %q, want only the newest", got)
	}

	if _, err := operator.DismissSink(t.Context(), "erp"); err != nil {
		t.Fatal(err)
	}
	c.awaitNotice(m, "signalbox sinks sync erp", false)
}

func TestRowsWaitForAnEndpointThatIsMissingFromTheSettings(t *testing.T) {
	const table = "CREATE STREAMING TABLE events OPTIONS (endpoint '%s') AS SELECT * FROM STREAM bus"
	api := newMockAPI(t)
	endpoints := []endpoint.Options{{Name: "erp", URL: api.URL + "/rows"}}
	c := endpointCluster(t, 1, nil, endpoints...)
	m := c.leader()
	c.apply(m, "p.sql", keyedBus+fmt.Sprintf(table, "erp"))
	restartWith := func(name string) {
		c.stop(m)
		endpoints[0].Name = name
		c.start(m)
		c.leader()
	}

	api.answer(http.StatusServiceUnavailable)
	a := &agent{t: t, name: "bus1", install: [16]byte{1}, addrs: c.addrs()}
	a.report(3, time.Now().UnixMilli()-100)
	restartWith("renamed")
	a.report(4, time.Now().UnixMilli()-10)

	api.answer(http.StatusOK)
	restartWith("erp")
	c.awaitSink(m, "erp", "all output", func(s deliver.Status) bool { return s.Active && s.Lag == 0 })
	if got := len(api.take("/rows")); got != 7 {
		t.Fatalf("%d of 7 rows have arrived", got)
	}

	restartWith("renamed")
	c.awaitNotice(m, "lacks it, but the options of events name it", true)
	edit := catalog.Text("p.sql", keyedBus+fmt.Sprintf(table, "renamed"))
	_, plan := c.change(m, catalog.Request{Files: []catalog.File{edit}})
	if !strings.Contains(plan, "its rows that wait for the endpoint erp are discarded") {
		t.Errorf("the plan does not warn: %s", plan)
	}
	c.awaitNotice(m, "The erp sink gets no results", false)
}

func TestEditingTheTableBelowSendsNoCommand(t *testing.T) {
	const script = keyedBus + `
		CREATE STREAMING TABLE latest AS SELECT bus, max(time) AS time, max(%s) AS n FROM STREAM bus GROUP BY bus;
		CREATE STREAMING TABLE sign OPTIONS (endpoint 'signs', payload 'text') AS
		SELECT bus, time, if(n > 1000, 'full', 'free') AS text FROM STREAM latest;
		CREATE STREAMING TABLE fleet OPTIONS (endpoint 'erp') AS SELECT sum(n) AS n FROM STREAM latest`
	api := newMockAPI(t)
	c := endpointCluster(t, 1, nil, endpoint.Options{Name: "signs", URL: api.URL + "/{bus}"},
		endpoint.Options{Name: "erp", URL: api.URL + "/rows"})
	m := c.leader()
	c.apply(m, "p.sql", fmt.Sprintf(script, "passengers"))

	a := &agent{t: t, name: "bus1", install: [16]byte{1}, addrs: c.addrs()}
	a.report(1, time.Now().UnixMilli()-100)
	c.awaitSink(m, "signs", "the live command", func(s deliver.Status) bool { return s.Rows == 1 })

	c.apply(m, "p.sql", fmt.Sprintf(script, "passengers + 5000"))
	c.awaitSink(m, "erp", "the new total", func(s deliver.Status) bool { return s.Rows == 2 })
	c.awaitSink(m, "signs", "all output", func(s deliver.Status) bool { return s.Lag == 0 })
	if got := api.take("/bus1"); !slices.Equal(got, []string{"free"}) {
		t.Fatalf("the commands are %q, want only the live one", got)
	}

	c.awaitNotice(m, "signalbox sinks sync signs --table sign", true)
	request := catalog.SyncRequest{Sink: "signs", Tables: []string{"sign"}}
	if _, err := admin.New(m.cfg.Listen).SyncSink(t.Context(), request); err != nil {
		t.Fatal(err)
	}
	if got := api.take("/bus1"); !slices.Equal(got, []string{"full"}) {
		t.Errorf("the sync has sent %q", got)
	}
}

func TestPayloadsOfSeveralDevicesOnOneURL(t *testing.T) {
	const table = keyedBus + "CREATE STREAMING TABLE sold OPTIONS (endpoint 'erp', payload 'bus'%s) AS SELECT time, bus FROM STREAM bus"
	api := newMockAPI(t)
	endpoints := []endpoint.Options{{Name: "erp", URL: api.URL + "/{bus}"}}
	c := endpointCluster(t, 1, nil, endpoints...)
	m := c.leader()
	c.apply(m, "p.sql", fmt.Sprintf(table, ""))

	// Without its placeholder, the stored table is like one from a release that did not ask.
	c.stop(m)
	endpoints[0].URL = api.URL + "/events"
	c.start(m)
	c.leader()

	live := &agent{t: t, name: "live", install: [16]byte{1}, addrs: c.addrs()}
	feed := &agent{t: t, name: "feed", install: [16]byte{2}, addrs: c.addrs()}
	expect := func(want ...string) {
		t.Helper()
		live.report(1, time.Now().UnixMilli())
		feed.report(1, time.Now().UnixMilli()-20_000)
		c.awaitSink(m, "erp", "all output", func(s deliver.Status) bool { return s.Lag == 0 })
		if got := api.take("/events"); !slices.Equal(got, want) {
			t.Fatalf("%q have arrived, want %q", got, want)
		}
	}

	expect("live")
	c.awaitNotice(m, "several devices share their URL", true)

	c.apply(m, "p.sql", fmt.Sprintf(table, ", endpoint_late 'false'"))
	expect("live")
	c.awaitNotice(m, "commands of sold were dropped as stale", true) // which is only advice

	c.apply(m, "p.sql", fmt.Sprintf(table, ", endpoint_late 'true'"))
	expect("live", "feed")
}

func TestALiveRowOvertakesTheSyncOfAnEndpoint(t *testing.T) {
	const stored = 200
	api, arrived, release := newMockAPI(t), make(chan struct{}, 1), make(chan struct{})
	var isSyncing atomic.Bool
	gate := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if isSyncing.CompareAndSwap(true, false) {
			arrived <- struct{}{}
			select {
			case <-release:
			case <-t.Context().Done():
			}
		}
		api.Config.Handler.ServeHTTP(w, r)
	}))
	t.Cleanup(gate.Close)

	c := endpointCluster(t, 1, nil, endpoint.Options{Name: "erp", URL: gate.URL + "/rows", Timeout: 50 * time.Second})
	m := c.leader()
	c.apply(m, "p.sql", keyedBus+"CREATE STREAMING TABLE events OPTIONS (endpoint 'erp') AS SELECT * FROM STREAM bus")
	now := time.Now().UnixMilli()
	(&agent{t: t, name: "bus1", install: [16]byte{1}, addrs: c.addrs()}).report(stored, now-stored)
	c.awaitSink(m, "erp", "the first rows", func(s deliver.Status) bool { return s.Rows == stored })
	api.take("/rows")

	isSyncing.Store(true)
	request := catalog.SyncRequest{Sink: "erp", Tables: []string{"events"}}
	if _, err := admin.New(m.cfg.Listen).SyncSink(t.Context(), request); err != nil {
		t.Fatal(err)
	}
	c.poll("the first request of the sync", func() bool { return len(arrived) > 0 })
	(&agent{t: t, name: "bus2", install: [16]byte{2}, addrs: c.addrs()}).report(1, now)
	close(release)

	c.awaitSink(m, "erp", "all rows", func(s deliver.Status) bool { return s.Rows > 2*stored })
	isLive := func(line string) bool { return strings.Contains(line, "bus2") }
	if at := slices.IndexFunc(api.take("/rows"), isLive); at < 0 || at > stored/2 {
		t.Errorf("the live row came after %d of the %d rows of the sync", at, stored)
	}
}
