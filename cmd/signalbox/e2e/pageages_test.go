package e2e

import (
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/chromedp/cdproto/input"
	"github.com/chromedp/chromedp"

	"signalbox/deploy/dev/suite"
)

var trackedVans = map[string]string{
	"vans.sql": `CREATE STREAM van (time TIMESTAMP, van STRING, load BIGINT, lat DOUBLE, lon DOUBLE) OPTIONS (key 'van');
CREATE STREAMING TABLE van_now OPTIONS (state_ttl '1 day') AS SELECT van, max(time) AS time, max_by(load, time) AS load,
  max_by(lat, time) AS lat, max_by(lon, time) AS lon FROM STREAM van GROUP BY van;`,
	"rules.yaml": "groups: [{name: g, rules: [{alert: Loaded, from: van, expr: load > 90, by: [van], labels: {severity: info}}]}]",
	"main.yaml": `page:
  title: Vans
  range: 6h
  figures:
    - {title: Each, per_row: true, query: "SELECT van, load FROM van_now WHERE van <> 'lost' ORDER BY 1"}
    - {title: Total, query: "SELECT sum(load) FROM van_now"}
  charts: [{title: Load, legend: [last], query: "SELECT time, van, load FROM van WHERE van <> 'lost'"}]
  tables: [{table: van_now, columns: [van, load]}]`,
	"styled.yaml": `page:
  name: styled
  title: Styled
  map: {layers: [{title: Load, color: load, query: "SELECT van, lat, lon, load, time FROM van_now WHERE lat > 0"}]}`,
}

// vanHistory has two vans whose last reading is 12 minutes old: mute reports every 10 s, and hourly every hour,
// in two messages.
func vanHistory(now time.Time) string {
	var lines strings.Builder
	for i := 5; i >= 0; i-- {
		last := now.Add(-12 * time.Minute)
		fmt.Fprintf(&lines, "van,van=mute load=1i,lat=60,lon=24.1 %d\n", last.Add(time.Duration(-i)*10*time.Second).UnixNano())
		fmt.Fprintf(&lines, "van,van=hourly load=2i,lat=60,lon=24.2 %d\n", last.Add(time.Duration(-i)*time.Hour).UnixNano())
		fmt.Fprintf(&lines, "van,van=hourly load=2i,lat=60,lon=24.2 %d\n", last.Add(time.Duration(-i)*time.Hour-2*time.Second).UnixNano())
		fmt.Fprintf(&lines, "van,van=moving load=3i,lat=60,lon=24.3 %d\n", now.Add(time.Duration(-i)*10*time.Minute).UnixNano())
		fmt.Fprintf(&lines, "van,van=lost load=0i,lat=0,lon=0 %d\n", now.Add(time.Duration(-i)*10*time.Minute).UnixNano())
	}
	return lines.String()
}

// centreOf returns the middle of an element, in pixels.
func (b *browser) centreOf(t *testing.T, selector string) (x, y float64) {
	t.Helper()
	b.contains(t, selector, "")
	box := evaluate[struct{ X, Y, Width, Height float64 }](t, b, fmt.Sprintf(
		`((el) => (el.scrollIntoView({block: 'center'}), el.getBoundingClientRect().toJSON()))(document.querySelector(%q))`, selector))
	return box.X + box.Width/2, box.Y + box.Height/2
}

func TestPageShowsWhichDevicesAreSilent(t *testing.T) {
	suite.Part(t, "browser")
	t.Parallel()
	c, send := shopOf(t, trackedVans, vanHistory(time.Now()))
	c.answers("SELECT count(*) FROM van", "30")
	b := openBrowser(t, c.url(0))
	b.do(t, chromedp.EmulateViewport(desktop, 1000))

	t.Log("Each device is judged by its own interval.")
	b.contains(t, "h2", "Map2 current positions, 1 old")
	b.shows(t, "/", ".markers small", "Normal 2 Silent 1")
	b.contains(t, ".card:has(.map) .notes", "1 device without a position · A device leaves the map after 1 d of silence")
	b.shows(t, "/", ".tiles .figure.old .caption", "mute")
	b.contains(t, ".figure:has([id='figure:Total'])", "mute silent for 1")
	b.shows(t, "/", "[id='rows:van_now'] td", "hourly 2 lost 0 moving 3 mute (1)")
	b.shows(t, "/", ".legend tr:has(.old) th", "mute")
	x, y := b.centreOf(t, ".map .place.old")
	b.drag(t, desktop, x, x, y)
	b.until(t, `/^mute: Load 1 · last reading 1\d min ago$/.test(document.getElementById('place').textContent)`)
	b.shows(t, "/key/van/mute", ".latest dd.old:not([title])", "(1)")

	t.Log("A layer over latest values moves with the markers, and draws a device once.")
	const dots = `[...document.querySelectorAll('.map .point, .map .place:not(.halo, .selected)')].map((p) => p.getAttribute('d')).join('').match(/M[^h]+/g)`
	b.open(t, "/page/styled")
	b.until(t, dots+".length === 3")
	evaluate[bool](t, b, `((f) => (f.value = 'moving', f.dispatchEvent(new Event('input'))))(document.querySelector('#finder input'))`)
	b.clickText(t, "#finder a", "Map")
	b.contains(t, "#place", "moving: Load 3")
	b.open(t, "/page/styled")
	send("van,van=moving load=77i,lat=60.0001,lon=24.3\n")
	b.contains(t, "#place", "moving: Load: moving · Load 77")
	b.holds(t, dots+".length <= 3")

	t.Log("An alert that only informs is not red. On a phone, a tap selects, and two fingers zoom.")
	send("van,van=moving load=95i,lat=60.0001,lon=24.3\n")
	b.do(t, chromedp.EmulateViewport(phone, 800, chromedp.EmulateTouch))
	b.shows(t, "/", ".markers small", "Normal 1 Silent 1 Warning 1")
	b.clickText(t, ".zoom button", "⤢")
	x, y = b.centreOf(t, ".map .place.old")
	b.drag(t, phone, x, x, y)
	b.contains(t, "#place", "mute: Load 1")
	b.holds(t, `location.hash === '#/'`)

	const width = `document.querySelector('.map').viewBox.baseVal.width`
	before := evaluate[float64](t, b, width)
	x, y = b.centreOf(t, ".map")
	for _, step := range []struct {
		kind  input.DispatchTouchEventType
		apart float64
	}{{"touchStart", 20}, {"touchMove", 50}, {"touchMove", 80}, {"touchEnd", 80}} {
		fingers := []*input.TouchPoint{{X: x - step.apart, Y: y, ID: new(1.0)}, {X: x + step.apart, Y: y, ID: new(2.0)}}
		if _, err := chromedp.Call(b.ctx, input.DispatchTouchEvent, input.DispatchTouchEventParams{Type: step.kind, TouchPoints: fingers}); err != nil {
			t.Fatal(err)
		}
	}
	b.until(t, fmt.Sprintf("Math.abs(%s * 4 / %g - 1) < 0.1", width, before))

	b.checkViews(t, phone, "/", "/page/styled")
	b.checkAccess(t, "/")
	if p := b.complaints(); len(p) > 0 {
		t.Errorf("the browser complains: %s", strings.Join(p, "; "))
	}
}
