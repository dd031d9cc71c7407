package e2e

import (
	"fmt"
	"testing"

	"github.com/chromedp/chromedp"

	"signalbox/deploy/dev/suite"
)

var binPages = map[string]string{
	"bins.sql": `CREATE STREAM bin (time TIMESTAMP, bin STRING, fill DOUBLE, lat DOUBLE, lon DOUBLE) OPTIONS (key 'bin');
CREATE STREAMING TABLE Bin_Now AS
  SELECT bin, max_by(fill, time) AS fill, max_by(lat, time) AS lat, max_by(lon, time) AS lon FROM STREAM bin GROUP BY bin;`,
	"main.yaml": "page: {title: Start}", // the browser opens it before the readings arrive
	"map.yaml": `page:
  name: map
  title: Bins
  columns: {fill: {bad: "> 90"}}
  map:
    layers:
      - title: Free
        color: free
        query: SELECT bin, lat, lon, 100 - fill AS free, INTERVAL 90 MINUTES AS due FROM bin_now WHERE bin <> 'c'
      - {title: Due, color: due, query: "SELECT bin, lat, lon, INTERVAL 90 MINUTES AS due FROM bin_now"}
      - {title: Yards, color: name, query: "SELECT 'East' AS name, 60.0D AS lat, 24.3D AS lon"}`,
}

const binReadings = "bin,bin=a fill=10,lat=60,lon=24.1\nbin,bin=b fill=95,lat=60,lon=24.2\nbin,bin=c fill=20,lat=60,lon=24.3\n"

func TestMarkersDoNotHideTheLayerOfTheirTable(t *testing.T) {
	suite.Part(t, "browser")
	t.Parallel()
	b := pageOf(t, binPages, binReadings)
	b.do(t, chromedp.EmulateViewport(desktop, 1000))
	b.shows(t, "/table/Bin_Now", "#count", "3 rows")
	b.open(t, "/page/Bins")
	b.contains(t, ".keys span:has(.ramp)", "590")

	// Later paths cover earlier ones.
	const order = `[...document.querySelectorAll('.map .point, .map .place:not(.halo)')]
		.map((el) => el.getAttribute('class').trim()).join() === %q`
	b.until(t, fmt.Sprintf(order, "point hue-blue,place,point shade,point shade,place bad"))

	type box struct{ Left, Top, Height float64 }
	row := evaluate[box](t, b, `document.querySelector('.map .point.shade:has(+ .rim)').getBoundingClientRect().toJSON()`)
	b.do(t, chromedp.MouseEvent("mouseMoved", row.Left, row.Top+row.Height/2))
	b.contains(t, "#place", "a: Free: a · Free 90 · Due 1 h 30 min")
	b.contains(t, ".layers .warn", "Layer Due: color cannot use the duration due")
}
