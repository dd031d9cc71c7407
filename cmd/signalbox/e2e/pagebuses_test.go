package e2e

import (
	"fmt"
	"math"
	"net/url"
	"strings"
	"testing"
	"time"

	"github.com/chromedp/chromedp"

	"signalbox/deploy/bus"
	"signalbox/deploy/dev/suite"
)

const markupName = "<img/src/onerror>"

// rushHour is three readings of 2,000 buses. 373 are full at the end, and b2000 was full in between.
func rushHour(now time.Time) string {
	var lines strings.Builder
	for step := range 3 {
		at := now.Add(time.Duration(step-2) * 10 * time.Second).UnixNano()
		for i := 1; i <= 2000; i++ {
			name, passengers := fmt.Sprintf("b%04d", i), 5+i%30
			if i == 1 {
				name = markupName
			}
			if i <= 373 && step > 0 || i == 2000 && step == 0 {
				passengers = 70 + i%9
			}
			radius, angle := float64(i*37%1000+step*3)/1e4, float64(i%100)
			fmt.Fprintf(&lines, "bus,bus_id=%s,route=R%02d passengers=%di,capacity=67i,speed=%d,lat=%.4f,lon=%.4f %d\n",
				name, i%100, passengers, 5+step, 60.2+radius*math.Sin(angle), 25+3*radius*math.Cos(angle), at)
		}
	}
	return lines.String()
}

func TestPageOfLargeFleet(t *testing.T) {
	suite.Part(t, "browser")
	b := pageOf(t,
		map[string]string{"pipeline.sql": bus.Pipeline + bus.History + bus.Network, "rules.yaml": bus.Rules,
			"page.yaml": bus.Page},
		rushHour(time.Now()))
	b.shows(t, "/", "[id='figure:alerts.firing'], .urgent h2 small", "373 373 active")
	b.shows(t, "/alerts", "h2", "Active100 of 373")

	const comment = "<img src=x> extra buses sent"
	b.enter(t, "main [name=q]", "busfull b01*")
	b.clickText(t, ".bulk label", "Select all 100")
	b.clickText(t, ".bulk button", "Acknowledge 100 alerts")
	b.enter(t, "dialog input", comment)
	b.clickText(t, "dialog button", "Acknowledge")
	b.until(t, `!document.querySelector('dialog')`)
	b.contains(t, "#alerts", comment)
	b.enter(t, "main [name=q]", "")
	b.enter(t, "[name=ack]", "no")
	b.contains(t, "h2", "100 of 273 matching")
	b.shows(t, "/alerts/history?ack=yes&q=extra+b015*", "h2", "Episodes10")
	b.contains(t, "#episodes", comment)
	b.shows(t, "/alerts/history?from=2h&to=1h", "h2", "Episodes0")
	b.shows(t, "/alerts/history?state=resolved", "#episodes :is([data-part=device], [data-part=max])", "b2000 72")
	b.until(t, `/^\d+ s$/.test(document.querySelector('#episodes [data-part=duration]').textContent)`)

	b.clickText(t, "#episodes a", "b2000")
	b.contains(t, ".plot:has(.episode) .threshold.bad", "≥ 67")
	for name, want := range map[string]string{"bus": ",72,67,", "alerts": "BusFull", "track": ",b2000,60.2,25"} {
		if csv := b.download(t, "b2000-"+name+".csv"); !strings.Contains(csv, want) || strings.Contains(csv, "b0100") {
			t.Errorf("%s: %s", name, csv)
		}
	}
	b.enter(t, "#finder input", "<IMG")
	b.contains(t, "h1", markupName)

	for _, width := range []int64{desktop, phone} {
		b.do(t, chromedp.EmulateViewport(width, 800))
		b.checkViews(t, width, "/alerts", "/alerts/history", "/alerts/rules", "/key/bus_id/b0150", "/key/route/R07",
			"/key/bus_id/"+url.PathEscape(markupName), "/tables", "/table/bus", "/table/bus_history", "/fleet", "/pipeline",
			"/sql?q="+url.QueryEscape("SELECT route, sum(passengers) FROM bus_now GROUP BY route ORDER BY route"),
			"/?from=1h&to="+time.Now().UTC().Format(time.RFC3339), "/")
		firstScreen := map[int64]string{desktop: "'.figures', '#alerts', '.map'",
			phone: "'.figures', '#alerts tr:nth-child(3)'"}
		b.until(t, "["+firstScreen[width]+
			"].every((s) => document.querySelector(s).getBoundingClientRect().bottom + scrollY < 800)")
	}
	b.checkAccess(t, "/alerts?q=b015*", "/alerts/history?q=b015*", "/alerts/rules", "/key/bus_id/b0150", "/")
	if p := b.complaints(); len(p) > 0 {
		t.Errorf("the browser complains: %s", strings.Join(p, "; "))
	}
}
