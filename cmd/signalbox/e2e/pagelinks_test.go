package e2e

import (
	"fmt"
	"net/url"
	"strings"
	"testing"
	"time"

	"github.com/chromedp/chromedp"

	"signalbox/deploy/dev/suite"
)

// oddCar is a name that must stay text in hovers, links and queries.
const oddCar = markupName + "&var-start#'?%"

var tripPages = map[string]string{
	"cars.sql": `CREATE STREAM car (time TIMESTAMP, car STRING, km DOUBLE, gear BIGINT, lat DOUBLE, lon DOUBLE) OPTIONS (key 'car');
CREATE STREAMING TABLE trips AS SELECT car, start, max(time) AS end, max(km) - min(km) AS km, max(lat) AS lat, max(lon) AS lon
  FROM (SELECT *, last_value(if(gear = 0, time, NULL)) IGNORE NULLS OVER (PARTITION BY car ORDER BY time) AS start FROM STREAM car)
  GROUP BY car, start;
CREATE STREAMING TABLE starts AS SELECT car AS driven, start, lat, lon FROM STREAM trips;
CREATE VIEW long_trips AS SELECT car, start, end, km FROM trips WHERE km > 5;
CREATE STREAMING TABLE gears AS SELECT car, max_by(gear, time) AS gear FROM STREAM car GROUP BY car;
CREATE STREAMING TABLE minutes AS SELECT window.start AS start, car, max(km) AS km
  FROM STREAM car WATERMARK time DELAY OF INTERVAL 0 SECONDS GROUP BY window(time, '1 minute'), car;`,
	"main.yaml": `page:
  title: Trips
  hide: [built_in_figures, generated_chart]
  columns: {gear: {values: {0: {text: Neutral}, 1: {text: Drive, color: green}}}}
  tables:
    - title: List
      query: SELECT start, car, km, end FROM trips ORDER BY start
      link: {page: trip, from: start, to: end, variables: {car: car, start: start}}
    - {table: trips, columns: [km], link: {page: trip, from: start, to: end, variables: {car: car}}}
    - {table: long_trips, columns: [km]}
    - {title: Starts, query: SELECT start FROM starts}
    - {title: Steps, query: "SELECT km - lag(km) OVER (ORDER BY time) AS step FROM car"}`,
	"trip.yaml": `page:
  name: trip
  title: One trip?
  time_zone: Asia/Kathmandu
  columns_of: [minutes]
  variables:
    - {name: car, query: SELECT car FROM gears}
    - {name: start, query: SELECT start FROM trips ORDER BY 1 DESC}
  figures: [{title: Readings, range: page, query: SELECT count(*) FROM car WHERE car = :car}]
  map:
    layers:
      - title: Yard
        color: owner
        query: SELECT 'Northern yard' AS name, :car AS owner, 'POLYGON((24 59.9, 24.4 59.9, 24.4 60.1, 24 60.1, 24 59.9))' AS shape
      - {title: Track, connect: true, color: km, query: "SELECT car, lat, lon, km FROM car WHERE car = :car ORDER BY time"}
  tables: []`,
}

func TestARowOfTripsOpensItsTrip(t *testing.T) {
	suite.Part(t, "browser")
	t.Parallel()
	start := time.Now().UTC().Truncate(time.Second).Add(-21*time.Minute + 250*time.Millisecond)
	var lines strings.Builder
	for i, gear := range []int{0, 1, 1, 0, 1} { // two trips, with a reading every five minutes
		fmt.Fprintf(&lines, "car,car=%s km=%d,gear=%di,lat=60,lon=24.%d %d\n",
			oddCar, i*i, gear, i+1, start.Add(time.Duration(i)*5*time.Minute).UnixNano())
	}
	b := pageOf(t, tripPages, lines.String())
	b.do(t, chromedp.EmulateViewport(desktop, 1000))
	since := func(minutes time.Duration) string {
		return "/?from=" + start.Add(minutes*time.Minute).Format(time.RFC3339)
	}

	t.Run("ranges", func(t *testing.T) {
		b.shows(t, since(7), "[id='rows:List'] td:nth-child(3)", "4 7")
		b.shows(t, since(12), "[id='rows:List'] td:nth-child(3)", "7")
		b.shows(t, since(12), ".card:has([id='rows:Starts']) h2", "StartsAll time")
		b.contains(t, ".card:has([id='rows:List']) .about", "trips: rows that overlap the time range, from start to end")

		b.contains(t, ".card:has([id='rows:Steps']) .about:not([open])", "Computed only from rows in the time range")
		b.until(t, `!document.querySelector('main').innerText.includes('Computed only')`)
		b.until(t, `!document.querySelector("main a[href^='#/key/start'], .figure, .badges a, signalbox-chart")`)

		const why = "because it has neither latest values nor a time column"
		b.contains(t, ".card:has(.map) .notes", why+": starts")
		b.shows(t, "/table/starts", "#undrawn", "Not on the map, "+why+". A map layer can draw it.")
	})

	t.Run("a view as a table", func(t *testing.T) {
		b.shows(t, since(-1), "[id='rows:Long trips'] td", "7")
	})

	t.Run("links", func(t *testing.T) {
		b.shows(t, since(-1), "[id='rows:trips'] a", "7 4")
		b.clickText(t, "[id='rows:trips'] a", "7")
		b.contains(t, "[id='figure:Readings']", "2")

		b.shows(t, since(-1), "[id='rows:List'] td:nth-child(3)", "4 7")
		b.clickText(t, "[id='rows:List'] a", "")
		b.contains(t, "[id='figure:Readings']", "3") // also the one at the end of the trip
		b.contains(t, ".variables [name=car] b", oddCar)
		b.contains(t, ".variables [name=start] b", start.Add(345*time.Minute).Format(time.DateTime)+" (Asia/Kathmandu)")
	})

	trip := strings.TrimPrefix(evaluate[string](t, b, "location.hash"), "#")
	t.Run("map", func(t *testing.T) {
		for _, width := range []int64{phone, desktop} {
			b.do(t, chromedp.EmulateViewport(width, 1000))
			b.checkViews(t, width, since(-1), trip)
			b.until(t, `((label, map) => label.top >= map.top && label.height > 0)(
				...['.map text.area', '.map'].map((s) => document.querySelector(s).getBoundingClientRect()))`)

			type box struct{ X, Y, Width, Height float64 }
			yard := evaluate[box](t, b, `document.querySelector('.map .polygon').getBoundingClientRect().toJSON()`)
			x := yard.X + 0.62*yard.Width // between the second and the third reading
			b.drag(t, width, x, x, yard.Y+yard.Height/2)
			b.contains(t, "#place", "Track: "+oddCar+" · Km 4")
			b.drag(t, width, x, x, yard.Y+0.8*yard.Height)
			b.contains(t, "#place", "Yard: Northern yard · Owner "+oddCar)
			b.contains(t, ".keys", oddCar)
		}
	})

	b.shows(t, "/key/car/"+url.PathEscape(oddCar), "[id='values:gears'] dd.hue-green", "Drive")
	b.checkAccess(t, since(-1), trip)
	if p := b.complaints(); len(p) > 0 {
		t.Errorf("the browser complains: %s", strings.Join(p, "; "))
	}
}
