package e2e

import (
	"context"
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/chromedp/chromedp"
	paho "github.com/eclipse/paho.mqtt.golang"

	devservices "signalbox/deploy/dev"
	"signalbox/deploy/dev/suite"
)

// pageOf applies files, sends readings in line protocol and opens the page.
func pageOf(t *testing.T, files map[string]string, lines string) *browser {
	t.Helper()
	c, _ := shopOf(t, files, lines)
	return openBrowser(t, c.url(0))
}

// shopOf starts a node and an agent, applies files, and sends readings in line protocol. send sends more.
func shopOf(t *testing.T, files map[string]string, lines string, settings ...string) (c *cluster, send func(lines string)) {
	t.Helper()
	broker := devservices.Mosquitto(t)
	c = startCluster(t, 1, strings.Join(settings, "\n"))
	var paths []string
	for name, text := range files {
		paths = append(paths, c.write(name, text))
	}
	c.apply(paths...)

	c.agent("shop", broker.URL, "linger: 0s\nmappings: [{topic: 'shop/{name}', format: line_protocol}]\n")
	shop := paho.NewClient(paho.NewClientOptions().AddBroker(broker.URL).SetClientID("devices"))
	await(t, shop.Connect())
	t.Cleanup(func() { shop.Disconnect(100) })
	send = func(lines string) {
		for some := range slices.Chunk(slices.Collect(strings.Lines(lines)), 500) {
			await(t, shop.Publish("shop/all", 1, false, strings.Join(some, "")))
		}
	}

	send(lines)
	return c, send
}

// shows opens a page and waits until the elements of a selector read as wanted. A red mark is a star, and what is grey is in brackets.
func (b *browser) shows(t *testing.T, path, selector, want string) {
	t.Helper()
	if at, _ := chromedp.Run(b.ctx, chromedp.Evaluate[string]("location.hash")); at != "#"+path {
		b.open(t, path)
	}
	eventually(t, selector+" of "+path, func(context.Context) error {
		got, err := chromedp.Run(b.ctx, chromedp.Evaluate[string](fmt.Sprintf(`[...document.querySelectorAll(%q)].map((el) =>
			(el.querySelector('.marked') ? '*' : '') + (el.matches('.old') ? '(' + el.textContent + ')' : el.textContent)).join(' ')`, selector)))
		if err == nil && got != want {
			err = fmt.Errorf("%q, want %q", got, want)
		}
		return err
	})
}

// TestPageMarksByAllLabels has two sites whose devices have the same names. One device of one site is too warm.
func TestPageMarksByAllLabels(t *testing.T) {
	suite.Part(t, "browser")
	t.Parallel()
	var lines strings.Builder
	for s, site := range []string{"a", "b"} {
		for d := range 9 {
			temperature := 4
			if site == "b" && d == 8 {
				temperature = 30
			}
			fmt.Fprintf(&lines, "probe,site=%s,device=d%d temperature=%d,lat=5%d,lon=1%d %d\n", site, d, temperature, s, d, time.Now().UnixNano())
		}
	}
	b := pageOf(t, map[string]string{
		"probes.sql": `
CREATE STREAM probe (time TIMESTAMP, site STRING, device STRING, temperature DOUBLE, lat DOUBLE, lon DOUBLE);
CREATE STREAMING TABLE probe_now OPTIONS (mode 'update') AS
SELECT site, device, max(temperature) AS temperature, max(lat) AS lat, max(lon) AS lon FROM STREAM probe GROUP BY site, device;
CREATE STREAMING TABLE site_now OPTIONS (mode 'update') AS SELECT site, count(*) AS readings FROM STREAM probe GROUP BY site;`,
		"rules.yaml": "groups: [{name: cold, rules: [{alert: TooWarm, from: probe, expr: temperature > 8, by: [site, device]}]}]",
		"page.yaml":  "page: {title: Probes, tables: [{table: probe_now, columns: [device]}, {table: site_now, columns: [site]}]}",
	}, lines.String())
	b.shows(t, "/table/probe_now?column=device&op=ge&value=d7", "[id='rows:probe_now'] td:has(a)", "a d7 a d8 b d7 *b *d8")
	b.shows(t, "/", "[id='rows:probe_now'] td", "*d8 d0 d1 d2 d3 d4 d5 d6")
	b.shows(t, "/", "[id='rows:site_now'] td", "*b a")
	red, err := chromedp.Run(b.ctx, chromedp.Evaluate[int](`[...document.querySelectorAll('main svg path.bad')].map((p) => p.getAttribute('d')).join('').split('M').length - 1`))
	if err != nil || red != 1 {
		t.Errorf("%d red places on the map, want 1 (%v)", red, err)
	}
	if p := b.complaints(); len(p) > 0 {
		t.Errorf("the browser complains: %s", strings.Join(p, "; "))
	}
}

// TestPageKeepsPartsApart has a chiller with two probes, of which one is too warm.
func TestPageKeepsPartsApart(t *testing.T) {
	suite.Part(t, "browser")
	t.Parallel()
	var lines strings.Builder
	for n := range 4 {
		at := time.Now().Add(time.Duration(n-3) * time.Second).UnixNano()
		fmt.Fprintf(&lines, "probe,chiller=c1,pipe=supply celsius=6 %d\nprobe,chiller=c1,pipe=return celsius=12 %[1]d\n", at)
	}
	b := pageOf(t, map[string]string{
		"probes.sql": `
CREATE STREAM probe (time TIMESTAMP, chiller STRING, pipe STRING, celsius DOUBLE);
CREATE STREAMING TABLE means AS SELECT window.start AS start, chiller, pipe, avg(celsius) AS celsius
FROM STREAM probe WATERMARK time DELAY OF INTERVAL 0 SECONDS GROUP BY window(time, '1 second'), chiller, pipe;`,
		"rules.yaml": "groups: [{name: cold, rules: [{alert: TooWarm, from: probe, expr: celsius > 8, by: [chiller, pipe], annotations: {summary: '<b>warm'}}]}]",
	}, lines.String())
	for path, about := range map[string]string{"/": "c1, return", "/key/chiller/c1": "return"} {
		b.shows(t, path, "#alerts .summary, #alerts [data-part='about']", "<b>warm "+about)
		b.until(t, `/return.*supply/.test(document.querySelector('.legend').textContent)`)
	}
}

// TestPageShowsOldValuesAlike has a number, a boolean, a text and 27 more values, each with its own time.
// The doors still send their voltage. The other values are new (d00), ten minutes old (d01) and two days old (d02).
func TestPageShowsOldValuesAlike(t *testing.T) {
	suite.Part(t, "browser")
	t.Parallel()
	const doors = 60
	declared, names, fields := "level DOUBLE, locked BOOLEAN, state STRING", []string{"level", "locked", "state"}, `level=7,locked=false,state="shut"`
	heads := "Door Time Level Locked State"
	for i := range 27 {
		name := fmt.Sprintf("s%d", i)
		declared, names, fields, heads = declared+", "+name+" BOOLEAN", append(names, name), fields+","+name+"=true", heads+fmt.Sprintf(" S%d", i)
	}
	var pairs, lines strings.Builder
	for _, name := range names {
		fmt.Fprintf(&pairs, ", max_by(%[1]s, time) FILTER (WHERE %[1]s IS NOT NULL) AS %[1]s, max(time) FILTER (WHERE %[1]s IS NOT NULL) AS %[1]s_time", name)
	}
	now, ages := time.Now(), map[int]time.Duration{1: 10 * time.Minute, 2: 48 * time.Hour}
	for i := range doors {
		fmt.Fprintf(&lines, "door,door=d%02d %s %d\ndoor,door=d%02[1]d volts=3 %[4]d\n", i, fields, now.Add(-ages[i]).UnixNano(), now.UnixNano())
	}
	b := pageOf(t, map[string]string{
		"doors.sql": "CREATE STREAM door (time TIMESTAMP, door STRING, volts DOUBLE, " + declared + ");\n" +
			"CREATE STREAMING TABLE door_now OPTIONS (mode 'update') AS SELECT door, max(time) AS time" + pairs.String() + " FROM STREAM door GROUP BY door;\n" +
			"CREATE STREAMING TABLE last OPTIONS (mode 'update') AS SELECT max(time) AS time, max_by(level, time) FILTER (WHERE level > 0) AS level, max(time) FILTER (WHERE level > 0) AS measured FROM STREAM door WHERE door = 'd01';",
		"all.yaml":    "page: {name: a, title: All}",
		"chosen.yaml": "page: {name: b, title: Chosen, tables: [{table: door_now, columns: [door, level, locked, state]}]}",
	}, lines.String())
	const (
		first  = "[id='rows:door_now'] tr:nth-child(-n+3) "
		head   = "table:has([id='rows:door_now']) th"
		values = "7 no shut (7) (no) (shut) (7) (no) (shut)"
	)
	b.shows(t, "/table/door_now", first+"td:is(:nth-child(3), :nth-child(5), :nth-child(7))", values)
	b.shows(t, "/table/door_now", head+":nth-child(-n+5)", "Door Time Level Level time Locked")
	b.shows(t, "/", head, "Door Level Time Locked State S0 S1")
	b.shows(t, "/", first+"td:is(:nth-child(2), :nth-child(4), :nth-child(5))", values)
	b.shows(t, "/", ".figure.old [id='figure:last.level']", "7")
	b.shows(t, "/page/Chosen", head, "Door Level Locked State")
	b.shows(t, "/page/Chosen", first+"td:nth-child(n+2)", values)
	b.shows(t, "/key/door/d00", "dl dt", strings.TrimPrefix(heads, "Door "))
	b.shows(t, "/key/door/d01", "dl div:nth-child(n+2):nth-child(-n+4) dd", "(7) (no) (shut)")
	b.shows(t, "/key/door/d02", "dl div:nth-child(n+2):nth-child(-n+4) dd[data-age='2 days']", "(7) (no) (shut)")
	if p := b.complaints(); len(p) > 0 {
		t.Errorf("the browser complains: %s", strings.Join(p, "; "))
	}
}
