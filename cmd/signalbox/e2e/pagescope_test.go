package e2e

import (
	"fmt"
	"net/url"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/chromedp/chromedp"

	"signalbox/deploy/bus"
	"signalbox/deploy/dev/suite"
)

func TestPageOfADepot(t *testing.T) {
	suite.Part(t, "browser")
	vehicles, lines := "bus_id,depot\n", ""
	for i := range 12 {
		depot := []string{"north", "south", "south"}[i%3]
		vehicles += fmt.Sprintf("%s%02d,%[1]s\n", depot, i)
		for step := range 3 {
			lines += fmt.Sprintf("bus,bus_id=%s%02d,route=R%d passengers=%di,capacity=60i,speed=5,lat=%g,lon=%g %d\n",
				depot, i, i%2, 10*i, 60.2+float64(i%5)/100, 25+float64(3*i+step)/200,
				time.Now().Add(time.Duration(step-2)*10*time.Second).UnixNano())
		}
	}
	b := pageOf(t, map[string]string{"pipeline.sql": bus.Pipeline + bus.History + bus.Network + bus.Depots,
		"rules.yaml": bus.Rules, "page.yaml": bus.Page, "depots.yaml": bus.DepotScope, "vehicles.csv": vehicles}, lines)
	const figures = "[id='figure:Passengers on all buses'], [id='figure:alerts.firing']"
	showsOnlyNorth := func(t *testing.T, filter string) {
		for _, width := range []int64{desktop, phone} {
			b.do(t, chromedp.EmulateViewport(width, 800))
			var paths []string
			for _, path := range []string{"/alerts?", "/alerts/history?", "/key/bus_id/north09?", "/tables?", "/table/bus?",
				"/sql?q=" + url.QueryEscape("SELECT * FROM bus_now") + "&", "/?"} {
				paths = append(paths, path+filter)
			}
			b.checkViews(t, width, paths...)
			b.shows(t, "/?"+filter, figures, "180 2")
			b.contains(t, ".map[aria-label^='Map of 4 positions']", "")
			b.until(t, `!document.querySelector('main').textContent.includes('south')`)
		}
		for path, name := range map[string]string{"/table/bus?": "bus.csv", "/alerts/history?": "alert-episodes.csv"} {
			b.open(t, path+filter)
			if csv := b.download(t, name); !strings.Contains(csv, "north09") || strings.Contains(csv, "south") {
				t.Errorf("%s: %s", name, csv)
			}
		}
		b.checkAccess(t, "/?"+filter)
	}

	b.shows(t, "/", figures, "660 6")
	b.enter(t, "#filters select", "north")
	b.until(t, `location.hash === '#/?filter=depot:north'`)
	b.contains(t, ".notes", "Not filtered by depot: route_load")
	b.clickText(t, "header nav a", "Alerts")
	b.contains(t, "h2", "Active2")
	t.Run("filter", func(t *testing.T) { showsOnlyNorth(t, "filter=depot:north") })

	origin := evaluate[string](t, b, "location.origin")
	b.logIn(t, origin, "ann", "--scope", "depot=north")
	b.contains(t, "#filters", "Depot north")
	t.Run("login", func(t *testing.T) { showsOnlyNorth(t, "from=1h") })
	b.contains(t, ".card:has(signalbox-chart)", "Passengers now, by route")
	b.shows(t, "/alerts", "header nav a, .choices a, main button, .bulk", "Overview Tables Alerts SQL Current History")
	b.enter(t, "#finder input", "09")
	b.contains(t, "h1", "north09")
	if p := b.complaints(); len(p) > 0 {
		t.Errorf("the browser complains: %s", strings.Join(p, "; "))
	}

	exported := filepath.Join(t.TempDir(), "exported")
	mustRun(t, "signalbox", "export", "config", exported, "--core", origin)
	if text, err := os.ReadFile(filepath.Join(exported, "scopes.yaml")); !strings.Contains(string(text), "vehicles") {
		t.Errorf("exported: %s, %v", text, err)
	}
	if out, _, err := run(t, "signalbox", "diff", exported, "--core", origin); err != nil {
		t.Errorf("%s: %v", out, err)
	}
}
