package e2e

import (
	"context"
	"errors"
	"fmt"
	"net/http"
	"sync"
	"testing"
	"time"

	"github.com/chromedp/chromedp"
	"github.com/coder/websocket"

	"signalbox/deploy/dev/suite"
	"signalbox/edge/wire"
)

// signOff plays an agent that connects, reports and stops.
func signOff(ctx context.Context, addr, name string, report *wire.Report) error {
	options := &websocket.DialOptions{HTTPHeader: wire.Features{Fleet: true}.AddTo(http.Header{})}
	conn, _, err := websocket.Dial(ctx, "ws://"+addr+wire.Path, options)
	if err != nil {
		return err
	}
	defer conn.CloseNow()
	send := func(m wire.Message) error {
		return conn.Write(ctx, websocket.MessageBinary, wire.AppendMessage(nil, m))
	}
	if err := send(&wire.Hello{Protocol: wire.Protocol, Agent: name, Version: "1.2.3"}); err != nil {
		return err
	}
	_, _, err = conn.Read(ctx)
	return errors.Join(err, send(report))
}

func (b *browser) holds(t *testing.T, script string) {
	t.Helper()
	if ok, err := chromedp.Run(b.ctx, chromedp.Evaluate[bool](script)); !ok || err != nil {
		t.Fatalf("%s: %v, %v", script, ok, err)
	}
}

func TestFleetTab(t *testing.T) {
	suite.Part(t, "browser")
	const agents, workers, markup = 2000, 20, `<img src=x onerror="alert(1)">`
	c := startCluster(t, 1, "idle_timeout: 2s\n")
	c.apply(c.write("fleet.yaml", `
agent_configs: [{name: canary, match: ["bus-000[1-5]"], linger: 5s}]
groups:
  - name: signalbox
    rules: [{alert: SiteOffline, from: "`+"`$health`"+`", expr: state = 'offline', by: [agent], labels: {severity: critical}}]
  - name: own
    rules: [{alert: MuchData, from: "`+"`$health`"+`", expr: month_bytes_sent >= 1999e6, by: [agent], labels: {severity: info}}]`))
	var wg sync.WaitGroup
	for first := range workers {
		wg.Go(func() {
			for i := first; i < agents; i += workers {
				now := time.Now().UnixNano()
				r := &wire.Report{Month: now, LastMessage: now, BytesSent: uint64(i) * 1e6, ClockOffset: 7e9}
				if r.Managed, r.Stop = true, wire.Parked; i%100 == 77 {
					r.Stop, r.DecodeErrors, r.DecodeError = wire.Running, 3, markup
				}
				if err := signOff(t.Context(), c.addrs[0], fmt.Sprintf("bus-%04d", i), r); err != nil {
					t.Error(err)
				}
			}
		})
	}
	wg.Wait()

	b := openBrowser(t, c.url(0))
	click := func(text, leadsTo string) {
		t.Helper()
		b.holds(t, fmt.Sprintf(`((a) => (a.click(), a.offsetWidth > 0 && location.hash === %q))(
			[...document.querySelectorAll('main a')].find((a) => a.textContent.startsWith(%q)))`, "#"+leadsTo, text))
	}
	const firstTwo = "#fleet tr:nth-child(-n+2) a"
	for _, width := range []int64{1400, 390} {
		if err := chromedp.Do(b.ctx, chromedp.EmulateViewport(width, 800)); err != nil {
			t.Fatal(err)
		}
		b.shows(t, "/fleet", ".choices a", "All 2,000 Problems 20 Outdated 5 Offline 20 Parked 1,980")
		b.shows(t, "/fleet", firstTwo, "bus-0077 bus-0177")
		b.holds(t, `[...document.querySelector('#fleet tr').cells].every((td) => td.getBoundingClientRect().right <= innerWidth)`)
		for _, step := range [][3]string{
			{"Sent this month", "/fleet?sort=-month_bytes_sent", "bus-1999 bus-1998"},
			{"Sent this month", "/fleet?sort=month_bytes_sent", "bus-0000 bus-0001"},
			{"Outdated", "/fleet?sort=month_bytes_sent&show=outdated", "bus-0001 bus-0002"},
		} {
			click(step[0], step[1])
			b.shows(t, step[1], firstTwo, step[2])
		}
		b.shows(t, "/fleet?q=%27%5C", "main .empty", "No agents found.")
		b.holds(t, `((f) => (f.q.value = 'BUS-1277', f.requestSubmit(), location.hash === '#/fleet?q=BUS-1277'))(document.querySelector('main form'))`)
		b.shows(t, "/fleet?q=BUS-1277", firstTwo, "bus-1277")
		click("bus-1277", "/fleet/bus-1277")
		b.shows(t, "/fleet/bus-1277", "#errors li", "Decoding: "+markup)
		b.shows(t, "/fleet/bus-1277", "#agent div:nth-child(n+2):nth-child(-n+9) dd", "0 0 % unknown 3 7 s 1.3 GB local 1.2.3")

		c.answers("SELECT count(*) FROM alerts", "21")
		b.shows(t, "/", ".urgent tr:nth-child(-n+2) [data-part=alert]", "MuchData SiteOffline")
		b.holds(t, "document.querySelector('#alerts tr').getBoundingClientRect().bottom < 400") // below the figures
	}
	pages := []string{"/fleet", "/fleet/bus-1277"}
	b.checkFits(t, pages...)
	b.checkAccess(t, pages...)
	b.checkSize(t, pages...)
	if list := b.complaints(); len(list) > 0 {
		t.Errorf("the browser complains: %v", list)
	}
}
