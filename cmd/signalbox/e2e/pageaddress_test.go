package e2e

import (
	"context"
	"fmt"
	"io"
	"net/http"
	"net/http/httptest"
	"regexp"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"signalbox/deploy/dev/suite"
)

func TestTheAddressIsTheView(t *testing.T) {
	suite.Part(t, "browser")
	t.Parallel()
	var link atomic.Value
	hook := httptest.NewServer(http.HandlerFunc(func(_ http.ResponseWriter, r *http.Request) {
		body, _ := io.ReadAll(r.Body)
		link.Store(regexp.MustCompile(`#/key/\w+/\w+`).FindString(string(body)))
	}))
	t.Cleanup(hook.Close)

	c, _ := shopOf(t, map[string]string{
		"hook.yaml": "receivers: [{name: hook, wait: 0s, match: [alertname=Warm], url: '" + hook.URL + "'}]",
		"cold.sql":  strings.Replace(coldRoom["cold.sql"], "celsius DOUBLE", "depot STRING, celsius DOUBLE", 1),
		"main.yaml": `page: {title: Cold, variables: [{name: many, multiple: true, values: [a, b, c]}],
  figures: [{title: Echo, query: "SELECT array_join(:many, '')"}]}`,
		"tokyo.yaml": "page: {name: tokyo, title: Far away, time_zone: Asia/Tokyo, range: today}",
		"rules.yaml": "groups: [{name: g, rules: [{alert: Warm, from: freezers, expr: celsius > 0, by: [depot, freezer], labels: {crew: cold}}]}]",
	}, "freezers,freezer=F1,depot=north celsius=1\n", "external_url: http://box")
	b := openBrowser(t, c.url(0))
	const period = `import('./range.js').then((m) => m.currentRange().instants.from)`
	midnight := func(name string, days int) string {
		zone, err := time.LoadLocation(name)
		if err != nil {
			t.Fatal(err)
		}
		y, m, d := time.Now().In(zone).Date()
		return time.Date(y, m, d+days, 0, 0, 0, 0, zone).UTC().Format(time.RFC3339)
	}
	begins := func(t *testing.T, zone string, days int) {
		t.Helper()
		before := midnight(zone, days) // the day may end meanwhile
		if got := evaluate[string](t, b, period); got != before && got != midnight(zone, days) {
			t.Errorf("the range begins at %s, want %s", got, before)
		}
	}

	t.Run("yesterday is the same day everywhere", func(t *testing.T) {
		b.moveTo(t, "America/New_York")
		b.open(t, "/")
		b.clickText(t, "#range", "")
		b.clickText(t, "dialog button", "Yesterday")
		b.until(t, `location.hash === '#/?from=yesterday&zone=America/New_York' && /^[-\d]+ 00:00 – [-\d]+ 00:00 America/.test(dates.textContent)`)

		b.moveTo(t, "Asia/Tokyo")
		b.clickText(t, ".range button", "↻")
		b.contains(t, "#range", "Yesterday (America/New_York)")
		begins(t, "America/New_York", -1)

		b.clickText(t, ".period button", "Copy link")
		b.until(t, `/#\/\?from=[^&]+:00:00Z&to=[^&]+:00:00Z$/.test(document.querySelector('dialog input').value)`)
		b.clickText(t, "dialog form button", "Close")
	})

	t.Run("with the header on UTC, days begin at midnight UTC", func(t *testing.T) {
		b.open(t, "/?from=today&zone=Asia/Tokyo")
		b.showUTC(t)
		b.until(t, `location.hash === '#/?from=today&zone=UTC'`)
		begins(t, "UTC", 0)
	})

	t.Run("a device takes over the dashboard's day", func(t *testing.T) {
		b.open(t, "/page/tokyo")
		b.clickText(t, "[id='rows:freezer_now'] a", "F1")
		b.contains(t, "h1", "F1")
		b.contains(t, "#range", "Today (Asia/Tokyo)")
		begins(t, "Asia/Tokyo", 0)
	})

	t.Run("names, titles and what does not exist", func(t *testing.T) {
		b.shows(t, "/", ".heading .choices a[href='#/page/tokyo']", "Far away")
		b.shows(t, "/page/Far%20away", "h1", "Far away")
		b.shows(t, "/page/Nope", "h1", "Dashboard not found")
		b.shows(t, "/table/nope", "h1", "Table not found")
		b.shows(t, "/table/nope$late", "h1", "Table not found")
		b.shows(t, "/key/freezer/F99", "main h2", "Device not found")
		for options, want := range map[string]string{"from=garbage": "no valid time range", "from=today&zone=Mars": "“Mars”"} {
			b.open(t, "/?"+options)
			b.contains(t, "main [role=alert]", want)
		}
	})

	t.Run("only the device of an alert is a link", func(t *testing.T) {
		b.shows(t, "/alerts", "#alerts [data-part=about], #alerts a", "F1, cold, north F1")
		eventually(t, "the link in the notification", func(context.Context) error {
			if got := link.Load(); got != "#/key/freezer/F1" {
				return fmt.Errorf("it is %v", got)
			}
			return nil
		})
	})

	t.Run("Enter adds to a selection", func(t *testing.T) {
		b.shows(t, "/?var-many=a&var-many=b", "[id='figure:Echo']", "ab")
		b.clickText(t, ".variables button", "Many")
		evaluate[bool](t, b, `((f) => (f.value = 'c', f.dispatchEvent(new KeyboardEvent('keydown', {key: 'Enter'}))))(
			document.querySelector('dialog input'))`)
		b.contains(t, "[id='figure:Echo']", "abc")
	})
}

func TestYesterdayIsOneRowOfADailyTableInEveryZone(t *testing.T) {
	suite.Part(t, "browser")
	t.Parallel()

	// Each day has its whole sum from midnight on, because a viewer's yesterday can be today in UTC.
	var lines strings.Builder
	today := time.Now().UTC().Truncate(24 * time.Hour)
	for days := 4; days >= 0; days-- {
		fmt.Fprintf(&lines, "meters,id=a kwh=24 %d\n", today.AddDate(0, 0, -days).UnixNano())
	}

	c, _ := shopOf(t, map[string]string{
		"days.sql": `CREATE STREAM meters (time TIMESTAMP, id STRING, kwh DOUBLE) OPTIONS (key 'id');
CREATE STREAMING TABLE days AS SELECT window.start AS day, sum(kwh) AS kwh FROM STREAM meters GROUP BY window(time, '1 day');`,
		"page.yaml": `page: {title: Meters, range: yesterday,
  figures: [{title: Used, range: page, query: SELECT sum(kwh) FROM days}],
  tables: [{title: Days, query: SELECT kwh FROM days}]}`,
	}, lines.String())
	b := openBrowser(t, c.url(0))

	const csv = `import('./panel.js').then((m) => fetch(m.rangeCSV('SELECT kwh FROM days'))).then((r) => r.text())`
	for _, zone := range []string{"Europe/Amsterdam", "Pacific/Kiritimati", "America/Los_Angeles"} {
		b.moveTo(t, zone)
		b.open(t, "/")
		b.shows(t, "/", "[id='figure:Used'], [id='rows:Days'] td", "24 24")
		if got := strings.Fields(evaluate[string](t, b, csv)); len(got) != 2 {
			t.Errorf("%s: the download has %q, want a header and one row", zone, got)
		}
	}
}
