package e2e

import (
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/chromedp/cdproto/emulation"
	"github.com/chromedp/chromedp"
	"github.com/chromedp/chromedp/kb"

	"signalbox/deploy/dev/cookbook"
	"signalbox/deploy/dev/suite"
)

const typesPage = `page:
  name: types
  title: Types
  time_zone: Europe/Vienna
  variables:
    - {name: one, values: [saw, mill]}
    - {name: many, multiple: true, query: "SELECT id FROM range(3000)"}
  figures:
    - {title: Peak, type: gauge, max: 10, bad: ["< 1", "> 7"], sparkline: "SELECT time, power FROM machine",
       query: "SELECT max(power) FROM machine WHERE machine_id = :one AND time < :to"}
    - {title: Echo, query: "SELECT concat(:one, size(:many))"}
  charts:
    - {title: Steps, type: steps, unit: kW, query: "SELECT time, machine_id, power FROM machine"}
    - {title: Bars, type: bars, stack: true, range: all,
       query: "SELECT date(time), machine_id, count(*) FROM machine GROUP BY 1, 2"}
    - {title: Heat, type: heatmap, range: all,
       query: "SELECT hour(time) AS hour, machine_id, count(*) FROM machine GROUP BY 1, 2"}
    - {title: Axes, type: line, min: -10, max: 10, right: {columns: [watts], unit: W},
       query: "SELECT time, power, 1000 * power AS watts FROM machine"}
    - {title: Note, text: "<img src=x> Call 12"}
  tables:
    - {title: Few, rows: 2, range: all, query: "SELECT INTERVAL '09:58:13' HOUR TO SECOND FROM machine"}
    - {table: wide}
`

// openPlant serves the cookbook's dashboards and typesPage. On that day the mill stands throughout, and the saw until
// 06:00, for a second at noon, and from 18:00.
func openPlant(t *testing.T, day time.Time) *browser {
	t.Helper()
	c := startCluster(t, 1, "")
	files := []string{c.write("types.yaml", typesPage), c.write("wide.csv", "a,b,c,d,e,f,g,h\n1,2,3,4,5,6,7,8\n"),
		c.write("schema.sql", `CREATE TABLE wide (a INT, b INT, c INT, d INT, e INT, f INT, g INT, h INT);
		CREATE STREAM machine (time TIMESTAMP, machine_id STRING, state STRING, power DOUBLE)
		OPTIONS (key 'machine_id');`)}
	c.apply(append(files, cookbook.Path(t, "dashboards/downtime"), cookbook.Path(t, "dashboards/coarser-table"))...)
	rows := "time,machine_id,state,power\n"
	for _, reading := range []string{"-6h mill,stop,2", "-6h saw,stop,0", "6h saw,run,5", "12h saw,stop,0",
		"12h1s saw,run,8", "18h saw,stop,0", "30h saw,run,9"} {
		offset, values, _ := strings.Cut(reading, " ")
		after, _ := time.ParseDuration(offset)
		rows += fmt.Sprintf("%d,%s\n", day.Add(after).Unix(), values)
	}
	mustRun(t, "signalbox", "import", "machine", c.write("past.csv", rows),
		"--yes", "--temp-dir", t.TempDir(), "--core", c.url(0))
	return openBrowser(t, c.url(0))
}

// reads presses keys in a chart, and waits for a text in its tooltip.
func (b *browser) reads(t *testing.T, title, keys, want string) {
	t.Helper()
	b.settle(t)
	plot := fmt.Sprintf(".plot[aria-label^='%s.']", title)
	b.contains(t, plot, "")
	b.do(t, chromedp.Focus(plot), chromedp.KeyEvent(keys))
	b.contains(t, plot+" .tooltip", want)
}

func TestPagePanelTypes(t *testing.T) {
	suite.Part(t, "browser")
	day := time.Now().UTC().Truncate(24*time.Hour).AddDate(0, 0, -3)
	during := day.Format("?from=2006-01-02T15:04Z") + day.AddDate(0, 0, 1).Format("&to=2006-01-02T15:04Z")
	downtime, types := "/"+during, "/page/Types"+during
	b := openPlant(t, day)
	_, err := chromedp.Call(b.ctx, emulation.SetTimezoneOverride,
		emulation.SetTimezoneOverrideParams{TimezoneID: "America/Phoenix"})
	if err != nil {
		t.Fatal(err)
	}

	t.Run("downtime", func(t *testing.T) {
		b.shows(t, downtime, ".tiles .hue-red, .tiles .hue-green", "Stoppedmill Runningsaw")
		b.shows(t, downtime, ".pie li", "mill 1 d 66.7 % saw 12 h 33.3 %")
		b.shows(t, downtime, "[id='rows:Stops'] td:last-child, main p.warn, .notes:not(:empty)", "1 d 6 h 6 h 1 s")
		b.reads(t, "Timeline", kb.Home, "mill Stopped for at least 1 d")
		b.reads(t, "Timeline", kb.ArrowDown+kb.ArrowRight+kb.ArrowRight, "05:00:00saw Stopped for 1 s")
		b.until(t, `document.querySelector('.lane:last-child .hue-red:last-child').getBBox().width === 3`)
		b.do(t, chromedp.KeyEvent(kb.Tab+kb.Tab)) // past the details of the timeline
		b.contains(t, ".pie li:focus", "mill")

		b.clickText(t, ".variables button", "All")
		b.do(t, chromedp.KeyEvent("sa"+kb.Tab+" "+kb.Tab+kb.Enter))
		b.until(t, `location.hash.endsWith('&var-machines=saw') && document.querySelectorAll('.lane').length === 1`)
		b.contains(t, ".pie", "saw 12 h 100.0 %")
		if csv := b.download(t, "Stops.csv"); strings.Count(csv, "saw") != 3 || strings.Contains(csv, "mill") {
			t.Error(csv)
		}
	})
	t.Run("types", func(t *testing.T) {
		b.shows(t, types, ".bad:has([role=meter][aria-valuenow='8']) .number, [id='figure:Echo'], .prose",
			"8 saw3000 <img src=x> Call 12")
		b.contains(t, ".sparkline[aria-label$='between 0 and 8']", "")
		b.reads(t, "Steps", kb.Home, "mill 2 kWsaw 0 kW")
		b.reads(t, "Steps", kb.ArrowUp, "saw 8 kWmill 2 kW")
		b.reads(t, "Bars", kb.Home, day.AddDate(0, 0, -1).Format(time.DateOnly)+"mill 1saw 1Total 2")
		b.reads(t, "Heat", kb.Home, "Hour 18mill 1")
		b.reads(t, "Heat", kb.ArrowDown+kb.ArrowLeft, "Hour 12saw 2")
		b.reads(t, "Axes", kb.ArrowUp, "watts 8,000 Wpower 8")
		b.contains(t, ".plot svg", "-10-505100 W2,000 W")
		b.shows(t, types, "[id='rows:Few'] td", "9 h 58 min 9 h 58 min")
		b.contains(t, "h2", "Fewfirst 2 · All time")
		b.contains(t, ".notes", "1 more column")
		b.shows(t, types+"&var-one=%27--&var-many=7", "[id='figure:Echo']", "'--1")
		b.clickText(t, ".variables button", "One")
		b.do(t, chromedp.KeyEvent("mi"+kb.Enter))
		b.contains(t, "[id='figure:Echo']", "mill1")
	})
	t.Run("calendar", func(t *testing.T) {
		b.shows(t, "/?from=yesterday", "#range", "Yesterday (Europe/Vienna)")
		for args, want := range map[string]string{
			"'yesterday', Date.parse('2026-03-30T10:00Z'), 'Europe/Vienna'": "03-28T23:00,03-29T22:00",
			"'this-week', Date.parse('2026-03-29T12:00Z'), 'Europe/Vienna'": "03-22T23:00",
			"'today', Date.parse('2026-09-06T12:00Z'), 'America/Santiago'":  "09-06T04:00",
			"'today', Date.parse('2026-11-01T12:00Z'), 'America/Havana'":    "11-01T04:00",
			"'this-month', Date.parse('2026-03-31T19:00Z'), 'Asia/Kolkata'": "03-31T18:30",
			"'this-year', Date.parse('2026-03-31T19:00Z')":                  "01-01T07:00",
		} {
			got := evaluate[string](t, b, "import('./calendar.js').then((m) => m.calendarRange("+args+
				").map((ms) => new Date(ms).toISOString().slice(5, 16)).join())")
			if got != want {
				t.Errorf("%s: %s, want %s", args, got, want)
			}
		}
	})
	t.Run("an axis without room", func(t *testing.T) {
		const hour = `import('./ticks.js').then((m) => m.timeTicks(0, 3600e3, -1,
			{ text: (ms) => new Date(ms).toISOString().slice(0, 19).replace('T', ' '), showing: (ms) => ms }).length)`
		if ticks := evaluate[int](t, b, hour); ticks != 2 {
			t.Errorf("an hour has %d ticks", ticks)
		}
	})

	for _, width := range []int64{desktop, phone} {
		b.do(t, chromedp.EmulateViewport(width, 800))
		b.checkViews(t, width, downtime, types, "/page/Power"+during, "/page/Power?from=7d")
	}
	b.checkAccess(t, downtime, types)
	b.clickText(t, ".variables button", "Many")
	b.checkAccess(t, downtime, types)
	if p := b.complaints(); len(p) > 0 {
		t.Errorf("the browser complains: %s", strings.Join(p, "; "))
	}
}
