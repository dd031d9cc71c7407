package e2e

import (
	"fmt"
	"strings"
	"testing"
	"time"

	"signalbox/deploy/dev/suite"
)

// tablesOfEachKind all have the positions of the same vans.
var tablesOfEachKind = map[string]string{
	"vans.sql": `CREATE STREAM van (time TIMESTAMP, van STRING, depot STRING, speed DOUBLE, lat DOUBLE, lon DOUBLE) OPTIONS (key 'van');
CREATE STREAMING TABLE depots AS SELECT depot, count(*) AS readings FROM STREAM van GROUP BY ROLLUP (depot);
CREATE STREAMING TABLE van_now AS SELECT van, max_by(speed, time) AS speed, max_by(lat, time) AS lat, max_by(lon, time) AS lon
  FROM STREAM van GROUP BY van;
CREATE STREAMING TABLE moving AS SELECT * FROM STREAM van_now WHERE speed > 0;
CREATE STREAMING TABLE speeding AS SELECT * FROM STREAM van WHERE speed > 80;
CREATE STREAMING TABLE minutes AS SELECT window, van, avg(lat) AS lat, avg(lon) AS lon
  FROM STREAM van WATERMARK time DELAY OF INTERVAL 1 SECOND GROUP BY window(time, '1 minute'), van;`,
}

func TestPageFollowsTheKindsOfTables(t *testing.T) {
	suite.Part(t, "browser")
	t.Parallel()
	var lines strings.Builder
	start := time.Now().Truncate(time.Minute).Add(-30 * time.Minute)
	for i, speed := range []int{90, 90, 50, 50} {
		at := start.Add(time.Duration(i) * time.Minute).UnixNano()
		fmt.Fprintf(&lines, "van,van=a,depot=north speed=%d,lat=60.0%d,lon=24.1 %d\n", speed, i, at)
		fmt.Fprintf(&lines, "van,van=b,depot=north speed=%d,lat=60.0%d,lon=24.2 %d\n", speed, i, at)
	}
	c, send := shopOf(t, tablesOfEachKind, lines.String())
	b := openBrowser(t, c.url(0))

	b.shows(t, "/table/moving", "#shape", "Latest values · key: van · all time")
	b.shows(t, "/table/speeding", "#shape", "Time series · no known key · time: time")
	b.shows(t, "/table/minutes", "#shape", "Periods · key: window, van · time: window")

	// The total of the ROLLUP is no depot, and each van is on the map once. Only history knows that they are silent.
	b.shows(t, "/?from=1h", "[id='figure:van_now'], [id='figure:depots']", "2")
	b.contains(t, "h2", "Map0 current positions, 2 old")
	b.shows(t, "/table/van_now", "[id='rows:van_now'] td:nth-child(-n+2)", "a (50) b (50)")
	send("van,van=b,depot=north speed=7,lat=60.04,lon=24.2\n")
	b.shows(t, "/table/van_now", "[id='rows:van_now'] td:nth-child(-n+2)", "a (50) b 7")
	b.open(t, "/?from=1h&to=10m")
	b.contains(t, "h2", "Map2 positions at the end of the range")

	if p := b.complaints(); len(p) > 0 {
		t.Errorf("the browser complains: %s", strings.Join(p, "; "))
	}
}
