package core_test

import (
	"context"
	"encoding/json"
	"fmt"
	"io"
	"math/rand/v2"
	"net"
	"net/http"
	"net/http/httptest"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"signalbox/core"
	"signalbox/core/api"
	"signalbox/core/catalog"
	"signalbox/core/reference/rowsource"
	"signalbox/deploy/dev/bubble"
	"signalbox/deploy/dev/suite"
	"signalbox/internal/condition"
)

const polledOrders = "CREATE TABLE orders (id STRING, target BIGINT) OPTIONS (key 'id', source 'erp', every '%s'%s);"

// planning serves a text that the test changes. At /stuck it never answers.
type planning struct {
	body  sync.Map // at ""
	conns chan net.Conn

	requests atomic.Int64
	refusal  atomic.Pointer[refusal] // in place of the text
}

type refusal struct {
	status     int
	retryAfter string
}

func (p *planning) serve(text string) { p.body.Store("", text) }

func (p *planning) ServeHTTP(w http.ResponseWriter, r *http.Request) {
	p.requests.Add(1)
	if x := p.refusal.Load(); x != nil {
		w.Header().Set("Retry-After", x.retryAfter)
		w.WriteHeader(x.status)
		return
	}

	if text, ok := p.body.Load(""); r.URL.Path == "/stuck" {
		<-r.Context().Done()
	} else if ok {
		_, _ = io.WriteString(w, text.(string))
	}
}

func (p *planning) Accept() (net.Conn, error) {
	if conn, open := <-p.conns; open {
		return conn, nil
	}
	return nil, net.ErrClosed
}

func (p *planning) Close() error   { close(p.conns); return nil }
func (p *planning) Addr() net.Addr { return &net.UnixAddr{Name: "planning"} }

// addSources gives a site the sources erp and stuck, without sockets.
func (s *virtualSite) addSources() *planning {
	p := &planning{conns: make(chan net.Conn)}
	server := &http.Server{Handler: p}
	go func() { _ = server.Serve(p) }()
	s.t.Cleanup(func() {
		s.stop()
		server.Close()
	})
	dial := func(context.Context, string, string) (net.Conn, error) {
		ours, theirs := net.Pipe()
		p.conns <- theirs
		return ours, nil
	}
	s.cfg.Sources = core.Sources{{Name: "erp", URL: "http://127.0.0.1/orders?key=s3cret", Dial: dial},
		{Name: "stuck", URL: "http://127.0.0.1/stuck", Dial: dial, Timeout: time.Hour}}
	return p
}

func TestBadPollsChangeNothing(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		s := newVirtualSite(t)
		erp := s.addSources()
		s.start()
		for _, c := range [][2]string{
			{"source 'crm'", "it has erp, stuck"}, {"source 'erp', query 'SELECT 1'", "no query"},
		} {
			file := catalog.Text("a.sql", "CREATE TABLE t (id STRING) OPTIONS (key 'id', "+c[0]+")")
			_, err := s.node.Apply(t.Context(), catalog.Request{Files: []catalog.File{file}})
			if !strings.Contains(fmt.Sprint(err), c[1]) {
				t.Errorf("%s: %v", c[0], err)
			}
		}
		s.apply("a.sql", fmt.Sprintf(polledOrders, "10 seconds", "")+
			"CREATE TABLE slow (id STRING) OPTIONS (key 'id', source 'stuck');")
		time.Sleep(20 * time.Second)
		s.isReported(condition.TableNotLoaded, "orders is not loaded")
		const good, rows = "id,target\nA,1\nB,2\n", `[["A",1],["B",2]]`
		for _, c := range [][2]string{
			{"<html>Log in</html>", "login page"}, {"id,target\nA,1\nA,3\n", "A"}, {"id,target\n,1\n", "NULL"},
			{"id,target\nA,3\nB,many\n", "many"}, {"id,target\n", "allow_empty"},
		} {
			erp.serve(good)
			time.Sleep(20 * time.Second)
			if left := s.listed(condition.SourceFailing); left != "" {
				t.Errorf("after a good poll: %s", left)
			}
			erp.serve(c[0])
			time.Sleep(20 * time.Second)
			s.answers("SELECT * FROM orders ORDER BY id", rows)
			got := s.listed(condition.SourceFailing)
			if !strings.Contains(got, c[1]) || !strings.Contains(got, "keeps its 2 rows from 2026-03-01T12:0") {
				t.Errorf("%q: %s", c[0], got)
			}
		}
		if got := s.listed(condition.TableNotLoaded); strings.Contains(got, "orders") || !strings.Contains(got, "slow") {
			t.Error(got)
		}
		s.answers("SELECT count(*) FROM `orders$changes`", "[[0]]")
		s.apply("a.sql", fmt.Sprintf(polledOrders, "10 seconds", ", allow_empty 'true'"))
		time.Sleep(20 * time.Second)
		s.answers("SELECT id, _change_type FROM `orders$changes` ORDER BY id", `[["A","delete"],["B","delete"]]`)
	})
}

func TestAFailingSourceAlertsAfterFiveMinutesDespiteRestarts(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		s := newVirtualSite(t)
		erp := s.addSources()
		erp.serve("id,target\nA,1\n")
		s.start()
		s.apply("a.sql", fmt.Sprintf(polledOrders, "1 day", ""))
		time.Sleep(20 * time.Second)
		erp.serve("")
		s.start()
		time.Sleep(2 * time.Minute)
		s.start() // it takes 80 seconds
		time.Sleep(30 * time.Second)
		if alert := s.firing()[condition.SourceFailing]; alert != "" {
			t.Errorf("after four minutes: %s", alert)
		}
		time.Sleep(2 * time.Minute)
		s.isReported(condition.SourceFailing, "orders from the source erp")
		s.start()
		time.Sleep(time.Minute)
		s.isReported(condition.SourceFailing, "keeps its 1 row")
		s.answers("SELECT count(*) FROM `alerts$episodes` WHERE rule = 'ResultsIncomplete'", "[[1]]")
		erp.serve("id,target\nA,1\n")
		time.Sleep(2 * time.Minute)
		if alert := s.firing()[condition.SourceFailing]; alert != "" {
			t.Errorf("after a good poll: %s", alert)
		}
	})
}

func TestATableThatIsDeclaredAgainIsPolledAtOnce(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		s := newVirtualSite(t)
		s.addSources().serve("id,target\nA,1\n")
		s.start()
		daily := fmt.Sprintf(polledOrders, "1 day", "")
		for range 2 {
			for _, text := range []string{"CREATE TABLE other (id STRING)", daily} {
				_, err := s.node.Apply(t.Context(), catalog.Request{Prune: true,
					Files: []catalog.File{catalog.Text("a.sql", text)}})
				s.check(err)
			}
			time.Sleep(5500 * time.Millisecond)
			s.answers("SELECT * FROM orders", `[["A",1]]`)
		}
	})
}

// reported returns a node's condition with a code, or the zero value.
func (c *cluster) reported(m *member, code condition.Code) api.Condition {
	status, _ := c.status(m)
	if i := slices.IndexFunc(status.Conditions, func(x api.Condition) bool { return x.Code == string(code) }); i >= 0 {
		return status.Conditions[i]
	}
	return api.Condition{}
}

func TestPollsSurviveAFailover(t *testing.T) {
	t.Parallel()
	erp := &planning{}
	server := httptest.NewServer(erp)
	defer server.Close()
	sources := core.Sources{rowsource.Config{Name: "erp", URL: server.URL}}
	c := newCluster(t, 3, func(cfg *core.Config) { cfg.Sources = sources })
	first := c.leader()
	other := c.members[(slices.Index(c.members, first)+1)%3]
	has := func(rows string) {
		c.poll(rows, func() bool {
			a, _ := c.query(other, "SELECT * FROM orders")
			return fmt.Sprint(a.Rows) == rows
		})
	}
	erp.serve("id,target\nA,1\n")
	c.apply(other, "a.sql", fmt.Sprintf(polledOrders, "1 second", ""))
	has("[[A 1]]")

	for _, given := range []core.Sources{nil, sources} {
		c.stop(other)
		other.cfg.Sources = given
		c.start(other)
		has("[[A 1]]")
		c.poll("a report only while a node lacks the source", func() bool {
			return strings.Contains(c.reported(other, condition.SourceUnusable).Message, "no source") == (given == nil)
		})
	}

	erp.serve("")
	c.poll("a failure", func() bool { return c.reported(other, condition.SourceFailing).Since != "" })
	before := c.reported(other, condition.SourceFailing)
	c.stop(first)
	if after := c.reported(c.leader(), condition.SourceFailing); after.Since != before.Since {
		t.Errorf("the failure was %v, and is %v", before, after)
	}
	erp.serve("id,target\nA,2\n")
	has("[[A 2]]")
	c.poll("its end", func() bool { return c.reported(other, condition.SourceFailing).Since == "" })
}

func TestRepeatedPollsWriteNothing(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		s := newVirtualSite(t)
		erp := s.addSources()
		s.start()
		s.apply("a.sql", fmt.Sprintf(polledOrders, "1 second", ""))
		index := func() uint64 {
			var a answer
			s.check(json.Unmarshal([]byte(s.query("SELECT 1")), &a))
			return a.Index
		}
		for _, body := range []string{"id,target\nA,1\n", "<html>"} {
			erp.serve(body)
			time.Sleep(10 * time.Second)
			before := index()
			time.Sleep(200 * time.Second)
			if entries := index() - before; entries > 50 { // the node's own clock and health
				t.Errorf("200 polls of %q came with %d log entries", body, entries)
			}
		}
		s.answers("SELECT * FROM orders", `[["A",1]]`)
	})
}

func TestStatusNamesTheTableWhoseChangesFillHistory(t *testing.T) {
	suite.Slow(t)
	bubble.Test(t, func(t *testing.T) {
		s := newVirtualSite(t)
		s.cfg.History.Bytes = 64 << 20
		erp := s.addSources()
		s.start()
		s.apply("a.sql", polledTable("id INT, name STRING, seen INT", "id", "1 minute"))

		random := rand.NewChaCha8([32]byte{})
		name := make([]byte, 100)
		var rows strings.Builder
		for id := range 500 {
			_, _ = random.Read(name)
			fmt.Fprintf(&rows, "%d,%x,SEEN\n", id, name)
		}
		for minute := range 70 {
			erp.serve("id,name,seen\n" + strings.ReplaceAll(rows.String(), "SEEN", fmt.Sprint(minute)))
			time.Sleep(time.Minute)
		}

		got := s.listed(condition.HistoryForecast)
		if !strings.Contains(got, "changes of the static table t take") || !strings.Contains(got, "updates change seen:") {
			t.Errorf("the forecast is %q", got)
		}
	})
}
