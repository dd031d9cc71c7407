package e2e

import (
	"fmt"
	"io"
	"net"
	"net/http"
	"net/http/httptest"
	"net/http/httputil"
	"net/url"
	"regexp"
	"strings"
	"sync"
	"sync/atomic"
	"syscall"
	"testing"
	"time"

	"github.com/chromedp/chromedp"

	devservices "signalbox/deploy/dev"
	"signalbox/deploy/dev/suite"
)

var coldRoom = map[string]string{
	"cold.sql": `CREATE STREAM freezers (time TIMESTAMP, freezer STRING, celsius DOUBLE) OPTIONS (key 'freezer');
CREATE STREAMING TABLE freezer_now AS SELECT freezer, max(time) AS time, max_by(celsius, time) AS celsius FROM STREAM freezers GROUP BY freezer;`,
	"page.yaml": `page:
  title: Cold
  figures: [{title: Warmest, query: SELECT max(celsius) FROM freezer_now}]
  charts: [{title: Curve, query: "SELECT time, celsius FROM freezers"}]`,
}

// blackHole relays TCP connections. While it holds, the connections that carry traffic go silent for good, as behind a
// NAT that has forgotten them.
type blackHole struct {
	addr  string
	holds atomic.Bool
}

func newBlackHole(t *testing.T, to string) *blackHole {
	listener, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	r := &blackHole{addr: listener.Addr().String()}
	var relays sync.WaitGroup
	t.Cleanup(func() {
		listener.Close()
		relays.Wait()
	})

	relays.Go(func() {
		for {
			client, err := listener.Accept()
			if err != nil {
				return
			}
			server, err := net.Dial("tcp", to)
			if err != nil {
				client.Close()
				continue
			}
			relays.Go(func() { r.forward(server, client) })
			relays.Go(func() { r.forward(client, server) })
		}
	})
	return r
}

func (r *blackHole) forward(to, from net.Conn) {
	defer to.Close()
	buffer := make([]byte, 32<<10)
	for {
		n, err := from.Read(buffer)
		if r.holds.Load() {
			_, _ = io.Copy(io.Discard, from) // until the sender gives up
			return
		}
		if _, failed := to.Write(buffer[:n]); err != nil || failed != nil {
			return
		}
	}
}

// isDimmed wants the old value under a banner that stays in view, and no panel that blames its query.
func (b *browser) isDimmed(t *testing.T, value string) {
	t.Helper()
	b.until(t, `(scrollTo(0, 9999), ((banner) => scrollY > 0 && banner.textContent.startsWith('Not live')
		&& Math.abs(banner.getBoundingClientRect().top) < 1)(document.getElementById('stale')))`)
	b.holds(t, `getComputedStyle(document.querySelector('main')).filter.includes('opacity')`)
	b.holds(t, `!document.getElementById('connection').textContent.includes('●') && !document.querySelector('main .failure')`)
	b.contains(t, "[id='figure:Warmest']", value)
}

func (b *browser) isLive(t *testing.T, value string) {
	t.Helper()
	b.contains(t, "[id='figure:Warmest']", value)
	b.until(t, `document.getElementById('connection').textContent.includes('●') && document.getElementById('stale').offsetHeight === 0`)
}

func TestPageSaysWhenItIsNotLive(t *testing.T) {
	suite.Part(t, "browser")
	t.Parallel()
	c, send := shopOf(t, coldRoom, "freezers,freezer=F1 celsius=-17.5\n")
	relay := newBlackHole(t, c.addrs[0])
	b := openBrowser(t, "http://"+relay.addr)
	b.do(t, chromedp.EmulateViewport(desktop, 300))
	b.isLive(t, "-17.5")

	t.Log("The node hangs.")
	c.cores[0].signal(syscall.SIGSTOP)
	t.Cleanup(func() { c.cores[0].signal(syscall.SIGCONT) })
	send("freezers,freezer=F1 celsius=-5\n")
	b.isDimmed(t, "-17.5")
	c.cores[0].signal(syscall.SIGCONT)
	b.isLive(t, "-5")

	t.Log("The connections die without a reset.")
	relay.holds.Store(true)
	send("freezers,freezer=F1 celsius=3\n")
	b.isDimmed(t, "-5")
	relay.holds.Store(false)
	b.isLive(t, "3")
}

func TestPageStaysLiveBesideSlowQueries(t *testing.T) {
	suite.Part(t, "browser")
	t.Parallel()
	page := `page:
  title: Cold
  figures: [{title: Warmest, query: SELECT max(celsius) FROM freezer_now}, {title: Cut, query: SELECT 1 AS cut}]
  charts:`
	for i := range 6 {
		page += fmt.Sprintf("\n    - {title: Chart %d, query: 'SELECT time, celsius + %[1]d AS slow FROM freezers'}", i)
	}
	c, send := shopOf(t, map[string]string{"cold.sql": coldRoom["cold.sql"], "page.yaml": page}, "freezers,freezer=F1 celsius=-17.5\n")

	// The proxy holds the charts until they are released, and gives up on one figure.
	var held sync.Map
	release := make(chan struct{})
	node := httputil.NewSingleHostReverseProxy(&url.URL{Scheme: "http", Host: c.addrs[0]})
	proxy := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		query := r.URL.Query().Get("q")
		if strings.Contains(query, "AS cut") {
			http.Error(w, "upstream request timeout", http.StatusGatewayTimeout)
			return
		}
		if strings.Contains(query, "AS slow") {
			held.Store(query, true)
			select {
			case <-release:
			case <-r.Context().Done():
			}
		}
		node.ServeHTTP(w, r)
	}))
	t.Cleanup(proxy.Close)

	token := regexp.MustCompile(`sbx_\S+`).FindString(mustRun(t, "signalbox", "token", "create", "wall", "--core", c.url(0)))
	b := openBrowser(t, proxy.URL+"/login.html#"+token)
	b.contains(t, ".figure .bad", "upstream request timeout")
	send("freezers,freezer=F1 celsius=-5\n")
	b.isLive(t, "-5")

	charts := 0
	for range held.Range {
		charts++
	}
	if charts >= 5 {
		t.Errorf("%d charts and the event stream take all of the browser's connections", charts)
	}

	close(release)
	b.until(t, `document.querySelectorAll('signalbox-chart:has(svg)').length === 6`)
}

func TestPageOutlastsARestartBehindNginx(t *testing.T) {
	suite.Part(t, "browser")
	suite.Part(t, "nginx")
	t.Parallel()
	c, send := shopOf(t, coldRoom, "freezers,freezer=F1 celsius=-17.5\n")
	proxy := devservices.Nginx(t, fmt.Sprintf("location / { proxy_pass http://%s; proxy_set_header Host $http_host; }", c.addrs[0]))
	token := regexp.MustCompile(`sbx_\S+`).FindString(mustRun(t, "signalbox", "token", "create", "wall", "--core", c.url(0)))
	b := openBrowser(t, "http://"+proxy+"/login.html#"+token)
	b.do(t, chromedp.EmulateViewport(phone, 300))
	b.isLive(t, "-17.5")
	b.until(t, `document.getElementById('user').innerText === 'wall'`)

	evaluate[bool](t, b, `window.streams = [];
		window.EventSource = class extends EventSource { constructor(url) { super(url); streams.push(this); } }; true`)
	c.cores[0].kill()
	b.isDimmed(t, "-17.5")

	b.clickText(t, "header button", "Log out")
	b.contains(t, "dialog", "You are still signed in")
	b.clickText(t, "dialog button", "Close")

	c.cores[0].start()
	send("freezers,freezer=F1 celsius=-5\n")
	b.isLive(t, "-5")
	b.until(t, `streams.at(-1)?.readyState === EventSource.OPEN`)
}

func TestPageRepeatsRequestsThatAreLost(t *testing.T) {
	suite.Part(t, "browser")
	t.Parallel()
	c, _ := shopOf(t, trackedVans, vanHistory(time.Now()))
	c.answers("SELECT count(*) FROM van", "30")
	b := openBrowser(t, c.url(0)+"/#/sql")
	b.contains(t, "#connection", "Paused")
	evaluate[bool](t, b, `const original = fetch;
		window.fetch = async (url, options) => {
			if (!window.doomed || !url.includes(doomed)) return original(url, options);
			window.doomed = '';
			await new Promise((done) => setTimeout(done, 500));
			throw new TypeError();
		}; true`)

	t.Log("A chart is lost on a page that is not refreshed.")
	evaluate[string](t, b, `window.doomed = 'format=chart'`)
	b.open(t, "/table/van?from=6h&to="+time.Now().UTC().Add(-time.Minute).Format(time.RFC3339))
	b.until(t, `!doomed && document.querySelector('.plot') !== null`)

	t.Log("The search for reporting intervals is lost. Without them, the hourly van would be silent too.")
	evaluate[string](t, b, `window.doomed = 'approx_count_distinct'`)
	b.shows(t, "/", ".tiles .figure.old .caption", "mute")
	b.holds(t, `!doomed`)
}
