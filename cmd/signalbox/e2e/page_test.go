package e2e

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"os/exec"
	"path/filepath"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"sync"
	"syscall"
	"testing"
	"time"

	"github.com/chromedp/chromedp"

	"signalbox/core/api"
	"signalbox/core/client/admin"
	devservices "signalbox/deploy/dev"
	"signalbox/deploy/dev/suite"
)

// browser is a real Chromium with one page open.
type browser struct {
	ctx context.Context

	mu       sync.Mutex
	problems []string // what the page wrote to the console that it should not
}

func openBrowser(t *testing.T, url string) *browser {
	t.Helper()
	path, err := exec.LookPath("chromium-headless-shell")
	devservices.Require(t, "Chromium", err)
	opts := append(slices.Clone(chromedp.DefaultExecAllocatorOptions[:]), chromedp.NoSandbox, chromedp.DisableGPU, chromedp.ExecPath(path))
	allocator, cancel := chromedp.NewExecAllocator(context.WithoutCancel(t.Context()), opts...)
	t.Cleanup(cancel)
	ctx, closeTab := chromedp.NewContext(allocator)
	t.Cleanup(closeTab)
	b := &browser{ctx: ctx}
	if err := chromedp.Do(ctx); err != nil { // the tab must be there before anybody listens to it
		t.Fatal(err)
	}
	listening := make(chan struct{})
	go b.listen(ctx, listening)
	<-listening
	if err := chromedp.Do(ctx, chromedp.Navigate(url)); err != nil {
		t.Fatal(err)
	}
	return b
}

// listen collects errors, uncaught exceptions and what the browser itself complains about, violations of the page's policy among it.
func (b *browser) listen(ctx context.Context, listening chan<- struct{}) {
	messages := chromedp.Console(ctx)
	close(listening)
	for m, err := range messages {
		if err != nil {
			return // the browser is closed
		}
		if m.Type == chromedp.ConsoleError || m.Type == chromedp.ConsoleException || m.Type == chromedp.ConsoleWarning {
			b.mu.Lock()
			b.problems = append(b.problems, fmt.Sprintf("%s %s %s", m.Source, m.Type, m.Text))
			b.mu.Unlock()
		}
	}
}

func (b *browser) complaints() []string {
	b.mu.Lock()
	defer b.mu.Unlock()
	return slices.Clone(b.problems)
}

// text is what an element shows.
func (b *browser) text(id string) (string, error) {
	return chromedp.Run(b.ctx, chromedp.Evaluate[string](fmt.Sprintf("document.getElementById(%q).textContent", id)))
}

// table is the cells of a table's rows.
func (b *browser) table(id string) ([][]string, error) {
	return chromedp.Run(b.ctx, chromedp.Evaluate[[][]string](fmt.Sprintf(
		"[...document.getElementById(%q).rows].map(r => [...r.cells].map(c => c.textContent))", id)))
}

// TestPage opens the live page of a demo in a real browser and reads its numbers.
func TestPage(t *testing.T) {
	suite.Part(t, "browser")
	// Not parallel: the demo and its live page use CPU time until the test ends, so sharing the cores multiplies its cost.
	const buses = 60
	listen := devservices.FreeAddress(t)
	dir := t.TempDir()
	demo := newProcess(t, "demo", "signalbox", t.TempDir(), "demo", "--data", dir, "--headless", "--listen", listen, "--buses", strconv.Itoa(buses), "--seed", "7")
	demo.start()
	url := "http://" + listen
	eventually(t, "the demo's page", func(ctx context.Context) error {
		if !demo.running() {
			t.Fatal("the demo ended")
		}
		_, err := get(ctx, url)
		return err
	})
	b := openBrowser(t, url)
	core := admin.New(listen)
	b.checkFleet(t, core, buses)
	b.showUTC(t)
	b.checkRoutes(t, core)
	b.checkReadings(t, core)
	b.checkAlert(t, core, filepath.Join(dir, "core1", "results.db"))
	b.checkNodes(t, core)
	b.checkTry(t)
	b.checkPictures(t)
	b.checkViews(t, 1400, "/page/Planning", "/")
	b.shows(t, "/", ".layers > *", "R01 R02 R03 R04 R05 R06")
	b.checkFits(t, "/", "/tables", "/alerts", "/pipeline", "/table/bus", "/table/bus_now?by=passengers&desc=1")
	b.checkAccess(t, "/", "/tables", "/alerts", "/pipeline", "/sql", "/table/bus_now", "/key/bus_id/b0001")
	if p := b.complaints(); len(p) > 0 {
		t.Errorf("the browser complains: %s", strings.Join(p, "; "))
	}
	b.checkListening(t)
	expectPages(t, core)
	demo.signal(syscall.SIGTERM)
	if last := demo.tail(1); !strings.Contains(last, "lost 0, counted twice 0; buses that differ 0") {
		t.Errorf("the demo's last line: %s", last)
	}
}

// checkFleet reads page and API until the page has shown, several times, a total that the API gave within the last ten seconds.
func (b *browser) checkFleet(t *testing.T, core *admin.Client, buses int) {
	t.Helper()
	type seen struct {
		total string
		at    time.Time
	}
	var recent []seen
	agreed, shown := 0, map[string]bool{}
	eventually(t, "page and /v1/query to agree on the fleet", func(ctx context.Context) error {
		rows, err := core.Query(ctx, "SELECT passengers, buses FROM fleet_now")
		if err != nil || len(rows.Rows) != 1 {
			return fmt.Errorf("fleet_now: %v rows, %w", rows, err)
		}
		recent = append(recent, seen{string(rows.Rows[0][0]), time.Now()})
		total, err := b.text("figure:Passengers on all buses")
		if err != nil {
			return err
		}
		total = strings.ReplaceAll(total, ",", "")
		text, err := b.text("figure:Buses on the road")
		if err != nil {
			return err
		}
		const nightBuses = 6 // the others may be in the depot
		if n, _ := strconv.Atoi(text); n < nightBuses || n > buses || string(rows.Rows[0][1]) != strconv.Itoa(buses) {
			return fmt.Errorf("the page shows %s of %s buses on the road, want %d buses", text, rows.Rows[0][1], buses)
		}
		agrees := slices.ContainsFunc(recent, func(s seen) bool { return s.total == total && time.Since(s.at) < 10*time.Second })
		if agrees && !shown[total] {
			shown[total] = true
			agreed++
		}
		if agreed < 3 {
			return fmt.Errorf("the page shows %s, the API %s; %d agreements", total, rows.Rows[0][0], agreed)
		}
		return nil
	})
	t.Logf("page and API agreed on %d different fleet totals", agreed)
}

// checkRoutes wants every window on the page to be one that the API gives, with the same numbers: windows do not change.
func (b *browser) checkRoutes(t *testing.T, core *admin.Client) {
	t.Helper()
	eventually(t, "windows on the page", func(ctx context.Context) error {
		shown, err := b.table("rows:route_load")
		if err != nil || len(shown) < 6 {
			return fmt.Errorf("%d windows on the page (%v)", len(shown), err)
		}
		rows, err := core.Query(ctx, "SELECT start, route, passengers_max FROM route_load")
		if err != nil {
			return err
		}
		known := map[string]bool{}
		for _, r := range rows.Rows {
			var start, route string
			if err := errors.Join(json.Unmarshal(r[0], &start), json.Unmarshal(r[1], &route)); err != nil {
				return err
			}
			known[line(start[11:19], route, string(r[2]))] = true
		}
		for _, r := range shown {
			if w := line(r[0], r[1], r[2]); !known[w] {
				return fmt.Errorf("window %s on the page is not in route_load", w)
			}
		}
		t.Logf("%d windows on the page, all in route_load", len(shown))
		return nil
	})
}

// showUTC turns the page from the viewer's time to UTC, as a person does.
func (b *browser) showUTC(t *testing.T) {
	t.Helper()
	shown, err := chromedp.Run(b.ctx, chromedp.Evaluate[string](`document.getElementById("zone").click(), document.getElementById("zone").textContent`))
	if err != nil || shown != "UTC" {
		t.Fatalf("the switch says %q (%v)", shown, err)
	}
}

// open goes to a page as a link does, and waits until it is drawn.
func (b *browser) open(t *testing.T, path string) {
	t.Helper()
	if _, err := chromedp.Run(b.ctx, chromedp.Evaluate[bool](fmt.Sprintf("document.querySelector('main').replaceChildren(), location.hash = %q, true", path))); err != nil {
		t.Fatal(err)
	}
	eventually(t, "the page "+path, func(context.Context) error {
		// A drawing of the page before may still have come to its end.
		drawn, err := chromedp.Run(b.ctx, chromedp.Evaluate[bool](`((main) => main.textContent !== '' && main.dataset.address === location.hash
			&& !document.querySelector('.placeholder')?.textContent.startsWith('Loading'))(document.querySelector('main'))`))
		if err == nil && !drawn {
			err = errors.New("it is not drawn")
		}
		return err
	})
}

// checkFits opens pages on a phone, a tablet and a desk: nothing may be wider than the screen.
func (b *browser) checkFits(t *testing.T, paths ...string) {
	t.Helper()
	for _, width := range []int64{360, 768, 1400, 1920} {
		if err := chromedp.Do(b.ctx, chromedp.EmulateViewport(width, 800)); err != nil {
			t.Fatal(err)
		}
		for _, path := range paths {
			b.open(t, path)
			wide, err := chromedp.Run(b.ctx, chromedp.Evaluate[int64]("document.documentElement.scrollWidth"))
			if err != nil || wide > width {
				t.Errorf("page %s is %d px wide on a screen of %d (%v)", path, wide, width, err)
			}
		}
	}
}

// checkAccess lets axe-core look for what keeps people from using the pages (WCAG 2.2 AA), in light and dark colours.
func (b *browser) checkAccess(t *testing.T, paths ...string) {
	t.Helper()
	if _, err := chromedp.Run(b.ctx, chromedp.Evaluate[bool](devservices.Axe(t)+"; typeof window.axe === 'object'")); err != nil {
		t.Fatal(err)
	}
	violations := func(theme string) string {
		found, err := chromedp.Run(b.ctx, chromedp.Evaluate[string](fmt.Sprintf(`(async () => {
			document.documentElement.dataset.theme = %q;
			const { violations } = await axe.run(document, { runOnly: ['wcag2a', 'wcag2aa', 'wcag21a', 'wcag21aa', 'wcag22aa'] });
			return violations.map((v) => v.id + ': ' + v.nodes.slice(0, 3).map((n) => n.html.slice(0, 150) + ' ' + n.failureSummary).join(' | ')).join('\n');
		})()`, theme), chromedp.EvalAwaitPromise))
		if err != nil {
			t.Fatal(err)
		}
		return found
	}
	for _, theme := range []string{"light", "dark"} {
		for _, path := range paths {
			b.open(t, path)
			b.settle(t)
			if found := violations(theme); found != "" {
				t.Errorf("page %s, %s: %s", path, theme, found)
			}
		}
	}
	_, err := chromedp.Run(b.ctx, chromedp.Evaluate[bool](
		"(document.querySelector('dialog') ?? document.querySelector('header')).append(document.createElement('img')), true"))
	if found := violations("dark"); err != nil || !strings.Contains(found, "image-alt") {
		t.Errorf("a picture without a text is not noticed: %q (%v)", found, err)
	}
}

// checkPictures wants the curves of a bus, with the past, to be drawn.
func (b *browser) checkPictures(t *testing.T) {
	t.Helper()
	b.open(t, "/key/bus_id/b0001")
	eventually(t, "the curves of a bus", func(context.Context) error {
		drawn, err := chromedp.Run(b.ctx, chromedp.Evaluate[int64]("document.querySelectorAll('.plot:has(.line)').length"))
		if err == nil && drawn < 2 {
			err = fmt.Errorf("%d pictures", drawn)
		}
		return err
	})
}

// checkReadings looks at the count of readings.
// checkTry gives a rule a limit that every bus reaches, and looks what the page says of the past.
func (b *browser) checkTry(t *testing.T) {
	t.Helper()
	b.open(t, "#/alerts/rules")
	_, err := chromedp.Run(b.ctx, chromedp.Evaluate[bool](`(() => {
		[...document.querySelectorAll('#rules button')].find((x) => x.closest('tr').textContent.includes('BusFull')).click();
		const rule = document.querySelector('dialog textarea');
		rule.value = rule.value.replace('passengers >= capacity', 'passengers >= 0').replace(/ +resolve:.*\n/, '');
		document.querySelector('dialog button.main').click();
		return true;
	})()`))
	if err != nil {
		t.Fatal(err)
	}
	eventually(t, "the page to say what another limit would have done", func(context.Context) error {
		said, err := b.text("tried")
		if err == nil && !regexp.MustCompile(`this would have fired \d+ times`).MatchString(said) {
			err = fmt.Errorf("it says %q", said)
		}
		return err
	})
	if _, err := chromedp.Run(b.ctx, chromedp.Evaluate[bool]("document.querySelector('dialog').close(), true")); err != nil {
		t.Fatal(err)
	}
}

func (b *browser) checkReadings(t *testing.T, core *admin.Client) {
	t.Helper()
	eventually(t, "the count of readings on the page", func(ctx context.Context) error {
		before, err := core.Status(ctx)
		if err != nil {
			return err
		}
		text, err := b.text("figure:readings")
		if err != nil {
			return err
		}
		n, err := strconv.ParseUint(strings.ReplaceAll(text, ",", ""), 10, 64)
		if err != nil {
			return err
		}
		after, err := core.Status(ctx)
		if err != nil {
			return err
		}
		if n > after.Readings.Applied || n+2000 < before.Readings.Applied { // the page looks every two seconds at least; 120 readings/s
			return fmt.Errorf("the page shows %d readings, the API between %d and %d", n, before.Readings.Applied, after.Readings.Applied)
		}
		return nil
	})
}

// checkNodes compares the nodes.
func (b *browser) checkNodes(t *testing.T, core *admin.Client) {
	t.Helper()
	b.open(t, "/pipeline")
	eventually(t, "nodes on the page", func(ctx context.Context) error {
		s, err := core.Status(ctx)
		if err != nil {
			return err
		}
		var want [][]string
		for _, n := range s.Nodes {
			want = append(want, []string{n.ID, map[bool]string{true: "leader", false: "follower"}[n.Leader], n.Address})
		}
		shown, err := b.table("nodes")
		if err != nil {
			return err
		}
		for i := range shown {
			shown[i] = shown[i][:3]
		}
		if len(want) != coreNodes || fmt.Sprint(shown) != fmt.Sprint(want) {
			return fmt.Errorf("the page shows nodes %v, the API %v", shown, want)
		}
		return nil
	})
}

// checkAlert waits for a full bus on the page, and until it is gone from there because the alert resolved.
func (b *browser) checkAlert(t *testing.T, core *admin.Client, database string) {
	t.Helper()
	var fired map[string]bool
	eventually(t, "an alert to fire on the page", func(context.Context) (err error) {
		if fired, err = b.firing(); err == nil && len(fired) == 0 {
			err = errors.New("none yet")
		}
		return err
	})
	var resolved string
	eventually(t, "an alert to resolve on the page", func(ctx context.Context) error {
		shown, err := b.firing()
		if err != nil {
			return err
		}
		for bus := range fired {
			if shown[bus] {
				continue
			}
			still, err := active(ctx, core, bus)
			if err != nil {
				return err
			}
			state, err := alertState(ctx, database, bus)
			if err != nil {
				return err
			}
			if !still && state == "resolved" {
				resolved = bus
				return nil
			}
		}
		for bus := range shown {
			fired[bus] = true
		}
		return fmt.Errorf("%d have fired, none has resolved", len(fired))
	})
	t.Logf("BusFull fired and resolved on the page, for example for %s", resolved)
}

// firing returns the buses for which the page shows BusFull as firing, with the summary of that bus below the name.
func (b *browser) firing() (map[string]bool, error) {
	rows, err := b.table("alerts")
	out := map[string]bool{}
	for _, r := range rows {
		if r[0] == "firing" && strings.HasPrefix(r[1], "BusFullBus "+r[2]+" is full") {
			out[r[2]] = true
		}
	}
	return out, err
}

// alertState is what a node's own database says of a bus.
func alertState(ctx context.Context, database, bus string) (string, error) {
	rows, err := fromSQLite(ctx, database, resultTable{"alerts", []string{"rule", "labels", "state"}, "sss"})
	if err != nil {
		return "", err
	}
	for _, r := range rows {
		if cells := strings.Split(r, "|"); cells[0] == "BusFull" && strings.Contains(cells[1], strconv.Quote(bus)) {
			return cells[2], nil
		}
	}
	return "", fmt.Errorf("alerts in SQLite does not know bus %s", bus)
}

// active asks /v1/alerts whether the alert of a bus is still pending or firing.
func active(ctx context.Context, core *admin.Client, bus string) (bool, error) {
	list, err := core.Alerts(ctx)
	if err != nil {
		return false, err
	}
	return slices.ContainsFunc(list.Alerts, func(a api.Alert) bool { return a.Rule == "BusFull" && a.By["bus_id"] == bus && a.State != "resolved" }), nil
}

// checkListening plants what must not be on the page, to see that the browser's complaints reach this test.
func (b *browser) checkListening(t *testing.T) {
	t.Helper()
	_, err := chromedp.Run(b.ctx, chromedp.Evaluate[bool](`console.error("planted"); const s = document.createElement("script"); s.textContent = "1"; document.head.append(s); true`))
	if err != nil {
		t.Fatal(err)
	}
	eventually(t, "planted complaints to be heard", func(context.Context) error {
		all := strings.Join(b.complaints(), "; ")
		if !strings.Contains(all, "planted") || !strings.Contains(all, "Content Security Policy") {
			return fmt.Errorf("heard only: %s", all)
		}
		return nil
	})
}
