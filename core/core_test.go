package core_test

import (
	"bytes"
	"context"
	"encoding/json"
	"fmt"
	"io"
	"net/http"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/coder/websocket"

	"signalbox/core"
	"signalbox/core/api"
	"signalbox/core/catalog"
	"signalbox/edge/wire"
)

func TestEverythingIsAppliedOnceWhileLeadersComeAndGo(t *testing.T) {
	// On a busy machine an agent may wait long for a leader: here nobody counts as offline for that.
	c := newCluster(t, 3, func(cfg *core.Config) { cfg.IdleTimeout = time.Hour })
	c.apply(c.members[0], "pipeline.sql", pipeline) // any node takes it
	const agents, batches, rows = 8, 40, 50
	base := time.Now().Add(-time.Hour).UnixMilli() / 10_000 * 10_000
	ctx, cancel := context.WithTimeout(context.Background(), patience)
	defer cancel()
	var wg sync.WaitGroup
	var all []*agent
	for i := range agents {
		a := &agent{t: t, name: fmt.Sprintf("bus%d", i), install: [16]byte{byte(i + 1)}, addrs: slices.Concat(c.addrs()[i%3:], c.addrs()[:i%3]), double: i%2 == 0}
		// Each is heard once before any continues: what the cluster does not know yet cannot hold a watermark back.
		a.seal("bus", rows, base)
		if err := a.run(ctx); err != nil {
			t.Fatal(err)
		}
		for b := 1; b < batches; b++ {
			a.seal("bus", rows, base+int64(b*rows*10))
		}
		all = append(all, a)
	}
	for _, a := range all {
		wg.Go(func() {
			if err := a.run(ctx); err != nil {
				t.Errorf("%s: %v after %d acknowledged", a.name, err, a.acked)
			}
		})
	}
	first := c.leader()
	c.crash(first)
	c.leader()
	c.start(first)
	wg.Wait()
	const want = agents * batches * rows
	for _, m := range c.members {
		c.poll(m.cfg.NodeID+" applies everything", func() bool {
			s, err := c.status(m)
			return err == nil && s.Readings.Applied >= want
		})
		s, _ := c.status(m)
		if s.Readings.Applied != want || s.Readings.Received != s.Readings.Applied+s.Readings.Duplicate+s.Readings.Rejected {
			t.Errorf("node %s: %+v, published %d", s.Node, s.Readings, want)
		}
	}
	c.sameChain()
	wantRows := agents * ((batches * rows * 10) / 10_000)
	for _, m := range c.members {
		m.place.until(t, "rows in the sink of "+m.cfg.NodeID, func() bool { return m.place.count("load") >= wantRows-agents })
	}
	c.shared.until(t, "rows in the leader's sink", func() bool { return c.shared.count("load") >= wantRows-agents })
	for _, m := range c.members {
		for id, r := range m.place.rows["load"] {
			if got := c.shared.rows["load"][id]; got.row != r.row && got.revision == r.revision {
				t.Errorf("row differs: %v at %s, %v at the leader's", r, m.cfg.NodeID, got)
			}
		}
	}
}

// A node that starts without the others cannot know which entries of its log are committed. Until it has replayed them it
// must not say that a table does not exist.
func TestANodeThatHasNotReplayedItsLogSaysSo(t *testing.T) {
	c := newCluster(t, 3, nil)
	m := c.members[0]
	c.apply(m, "pipeline.sql", pipeline)
	for _, m := range c.members {
		c.crash(m)
	}
	c.start(m)
	for _, path := range []string{"GET /v1/query?q=SELECT+1", "POST /v1/query", "GET /v1/alerts", "POST /v1/apply", "POST /v1/agents/retire", "GET /readyz"} {
		method, path, _ := strings.Cut(path, " ")
		req, err := http.NewRequest(method, "http://"+m.cfg.Listen+path, nil)
		if err != nil {
			t.Fatal(err)
		}
		res, err := http.DefaultClient.Do(req)
		if err != nil {
			t.Fatal(err)
		}
		body, _ := io.ReadAll(res.Body)
		res.Body.Close()
		if res.StatusCode != http.StatusServiceUnavailable || res.Header.Get("Retry-After") == "" {
			t.Errorf("%s %s: %s, Retry-After %q: %s", method, path, res.Status, res.Header.Get("Retry-After"), body)
		}
	}
	for _, m := range c.members[1:] {
		c.start(m)
	}
	c.poll("an answer", func() bool {
		_, err := c.query(m, "SELECT * FROM load")
		if err != nil && !strings.Contains(err.Error(), "503") {
			t.Fatal(err)
		}
		return err == nil
	})
}

// A follower hears of a change a moment later. The next change, sent to it, must be planned on what runs already.
func TestChangesThroughOneNodeAfterTheOther(t *testing.T) {
	c := newCluster(t, 3, nil)
	c.apply(c.members[0], "first.sql", "CREATE STREAM s (time TIMESTAMP, x BIGINT)") // everybody is ready
	for i, text := range []string{"CREATE STREAM t (time TIMESTAMP, x BIGINT)", "CREATE STREAMING TABLE u AS SELECT time, x FROM STREAM t", "DROP STREAMING TABLE u; DROP STREAM t"} {
		var code int
		var body string
		c.poll("a node that is ready", func() bool {
			code, body = c.change(c.members[i], catalog.Request{Files: []catalog.File{catalog.Text("change.sql", text)}})
			return code != http.StatusServiceUnavailable
		})
		if code != http.StatusOK {
			t.Fatalf("%s: %d %s", text, code, body)
		}
	}
}

func TestAPIOnOneNode(t *testing.T) {
	c := newCluster(t, 1, nil)
	m := c.members[0]
	c.leader()
	if code, body := c.change(m, catalog.Request{Files: []catalog.File{catalog.Text("bad.sql", "CREATE STREAM x (time TIMESTAMP);\nSELEC 1;")}}); code != 400 || !bytes.Contains([]byte(body), []byte("2:1")) {
		t.Errorf("bad SQL: %d %s", code, body)
	}
	if code, body := c.change(m, catalog.Request{DryRun: true, Files: []catalog.File{catalog.Text("p.sql", pipeline)}}); code != 200 {
		t.Errorf("dry run: %d %s", code, body)
	}
	if _, err := c.query(m, "SELECT * FROM load"); err == nil {
		t.Error("a dry run created a table")
	}
	c.apply(m, "p.sql", pipeline)
	if code, body := c.change(m, catalog.Request{Files: []catalog.File{catalog.Text("vehicles.csv", "bus,capacity\nb1,9007199254740993\nb2,50\n"),
		catalog.Text("t.sql", "CREATE TABLE vehicles (bus STRING, capacity BIGINT);")}}); code != 200 {
		t.Fatalf("a table with its rows: %d %s", code, body)
	}
	got, err := c.query(m, "SELECT capacity FROM vehicles ORDER BY bus")
	if err != nil || fmt.Sprint(got.Rows) != "[[9007199254740993] [50]]" {
		t.Errorf("static table: %v %v", got.Rows, err)
	}
	for _, path := range []string{"/healthz", "/readyz", "/metrics"} {
		res, err := http.Get("http://" + m.cfg.Listen + path)
		if err != nil {
			t.Fatal(err)
		}
		body, _ := io.ReadAll(res.Body)
		res.Body.Close()
		if res.StatusCode != 200 || len(body) == 0 {
			t.Errorf("%s: %s", path, res.Status)
		}
	}
	if _, err := c.query(m, "DROP STREAM bus"); err == nil {
		t.Error("the query endpoint changed the catalog")
	}
}

// An agent whose program does not fit learns what to update, and so does who looks at the core. When that is done, it is welcome.
func TestAgentOfAnotherVersion(t *testing.T) {
	c := newCluster(t, 1, nil)
	m := c.members[0]
	ctx, cancel := context.WithTimeout(t.Context(), patience)
	defer cancel()
	conn, _, err := websocket.Dial(ctx, "ws://"+c.addrs()[0]+wire.Path, nil)
	if err != nil {
		t.Fatal(err)
	}
	defer conn.CloseNow()
	if err := conn.Write(ctx, websocket.MessageBinary, wire.AppendMessage(nil, &wire.Hello{Protocol: wire.Protocol - 1, Agent: "bus1", Other: []byte("as it was")})); err != nil {
		t.Fatal(err)
	}
	_, raw, err := conn.Read(ctx)
	if err != nil {
		t.Fatal(err)
	}
	const cure = "agent bus1 is too old for this core: update signalbox-edge"
	answer, err := wire.DecodeMessage(raw)
	if bye, ok := answer.(*wire.Goodbye); !ok || bye.Code != wire.GoodbyeProtocol || !strings.Contains(bye.Reason, cure) {
		t.Errorf("%+v %v", answer, err)
	}
	if s, err := c.status(m); err != nil || !strings.Contains(strings.Join(s.Notices, "\n"), cure) {
		t.Errorf("notices %q %v", s.Notices, err)
	}
	a := &agent{t: t, name: "bus1", install: [16]byte{1}, addrs: c.addrs()}
	a.seal("bus", 5, time.Now().UnixMilli())
	if err := a.run(ctx); err != nil {
		t.Fatal(err)
	}
	if s, err := c.status(m); err != nil || len(s.Notices) != 0 {
		t.Errorf("after the update: %q %v", s.Notices, err)
	}
}

func TestAgentsAreDistinguished(t *testing.T) {
	c := newCluster(t, 1, nil)
	m := c.members[0]
	c.apply(m, "p.sql", pipeline)
	ctx, cancel := context.WithTimeout(context.Background(), patience)
	defer cancel()
	a := &agent{t: t, name: "bus1", install: [16]byte{1}, addrs: c.addrs()}
	now := time.Now().UnixMilli()
	for i := range 3 {
		a.seal("bus", 5, now-60_000+int64(i)*10)
	}
	if err := a.run(ctx); err != nil {
		t.Fatal(err)
	}
	// The same device from an old image: it seals sequence 2 anew, with another content.
	old := &agent{t: t, name: "bus1", install: [16]byte{1}, epoch: a.epoch, addrs: c.addrs(), bodies: a.bodies[:1]}
	old.seal("bus", 7, now-50_000)
	if err := old.run(ctx); err != nil {
		t.Fatal(err)
	}
	if old.epoch != a.epoch+1 {
		t.Errorf("a restored image kept epoch %d", old.epoch)
	}
	s, err := c.status(m)
	if err != nil {
		t.Fatal(err)
	}
	// The first batch of the old image had been applied already: a duplicate, whatever its new sequence.
	if s.Readings.Applied != 15+7 || s.Readings.Duplicate != 5 {
		t.Errorf("readings %+v", s.Readings)
	}
	// A batch that is none is set aside and acknowledged, and the next one is applied.
	bad := &agent{t: t, name: "bus2", install: [16]byte{2}, addrs: c.addrs()}
	body, err := wire.AppendBatch(nil, &wire.Batch{Frames: [][]byte{[]byte("not a frame at all")}})
	if err != nil {
		t.Fatal(err)
	}
	bad.bodies = append(bad.bodies, body)
	bad.seal("bus", 4, now-40_000)
	if err := bad.run(ctx); err != nil {
		t.Fatal(err)
	}
	got, err := c.query(m, "SELECT reason FROM `$rejected`")
	if err != nil || fmt.Sprint(got.Rows) != "[[frame]]" {
		t.Errorf("$rejected: %v %v", got.Rows, err)
	}
	if s, _ := c.status(m); s.Readings.Applied != 15+7+4 {
		t.Errorf("after a bad batch: %+v", s.Readings)
	}
}

func TestAnAlertReachesEverySinkOnceAndSurvivesFailover(t *testing.T) {
	c := newCluster(t, 3, nil)
	c.apply(c.members[0], "p.sql", pipeline)
	c.apply(c.members[1], "rules.yaml", `groups:
  - name: fleet
    rules:
      - alert: full
        from: bus
        by: [bus]
        expr: passengers >= 1
        value: passengers
`)
	ctx, cancel := context.WithTimeout(context.Background(), patience)
	defer cancel()
	a := &agent{t: t, name: "bus7", install: [16]byte{7}, addrs: c.addrs()}
	a.seal("bus", 1, time.Now().UnixMilli())
	if err := a.run(ctx); err != nil {
		t.Fatal(err)
	}
	one := func(p *place) func() bool {
		return func() bool {
			p.mu.Lock()
			defer p.mu.Unlock()
			return len(p.alerts) == 1
		}
	}
	c.shared.until(t, "the alert at the leader's sink", one(c.shared))
	for _, m := range c.members {
		m.place.until(t, "the alert in the sink of "+m.cfg.NodeID, one(m.place))
	}
	first := c.leader()
	c.stop(first)
	lead := c.leader()
	a.addrs = []string{lead.cfg.Listen}
	a.seal("bus", 1, time.Now().UnixMilli())
	if err := a.run(ctx); err != nil {
		t.Fatal(err)
	}
	res, err := http.Get("http://" + lead.cfg.Listen + "/v1/alerts")
	if err != nil {
		t.Fatal(err)
	}
	defer res.Body.Close()
	var got api.AlertsResponse
	if err := json.NewDecoder(res.Body).Decode(&got); err != nil {
		t.Fatal(err)
	}
	if len(got.Alerts) != 1 || got.Alerts[0].State != "firing" || got.Alerts[0].By["bus"] != "bus7" {
		t.Errorf("after failover: %+v", got)
	}
	c.actionsFor(lead)
	if !one(c.shared)() {
		t.Errorf("emitted again after failover: %v", c.shared.alerts)
	}
}

// actionsFor silences, acknowledges and closes the alert over one node; $audit and the sinks say who did it.
func (c *cluster) actionsFor(m *member) {
	c.t.Helper()
	for _, x := range []struct {
		do   api.Action
		says string
	}{
		{api.Action{Do: "silence", Match: []string{"alertname=full"}, For: "2h", Why: "match"}, "of 1 alert now"},
		{api.Action{Do: "ack", Match: []string{"bus=~bus.*"}, Why: "on my way"}, "1 alert"},
		{api.Action{Do: "ack", Match: []string{"bus=nobody"}}, "no alert that is pending"},
		{api.Action{Do: "silence", Match: []string{"alertname=full"}, For: "2 moons"}, "is not a duration"},
	} {
		if _, body := c.postWithoutLogin(m, "/v1/alerts", x.do); !strings.Contains(body, x.says) {
			c.t.Errorf("%+v: %s", x.do, body)
		}
	}
	got, err := c.query(m, "SELECT state, acknowledged, silenced > current_timestamp() + INTERVAL 100 MINUTES FROM alerts")
	if want := "[[firing local true]]"; err != nil || fmt.Sprint(got.Rows) != want {
		c.t.Errorf("alerts has %v %v, want %s", got, err, want)
	}
	if got, err = c.query(m, "SELECT action, what, detail FROM `$audit` WHERE action <> 'apply'"); err != nil || len(got.Rows) != 2 {
		c.t.Errorf("$audit has %v %v", got, err)
	}
}
