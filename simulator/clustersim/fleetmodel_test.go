package clustersim

import (
	"fmt"
	"slices"
	"strings"
	"time"
)

// The fleet's tables are computed from its readings alone, so they are what a perfect network gives. Readings lie in
// the first seconds of an hour, and DELAY closes them only with the next hour.

var fleetPipeline = strings.ReplaceAll(`
CREATE STREAM door (time TIMESTAMP, device STRING, n BIGINT) OPTIONS (key 'device');
CREATE STREAM ignition (time TIMESTAMP, device STRING, n BIGINT) OPTIONS (key 'device');
CREATE STREAM gps (time TIMESTAMP, device STRING, n BIGINT) OPTIONS (key 'device');
CREATE STREAMING TABLE fleet_windows AS SELECT window.start AS time, device, sum(n) AS n
  FROM STREAM door ~ GROUP BY window(time, '10 minutes'), device;
CREATE STREAMING TABLE fleet_sessions`+compression+` AS
  SELECT session_window.start AS time, device, sum(n) AS n
  FROM STREAM door ~ GROUP BY session_window(time, '4 milliseconds'), device;
CREATE STREAMING TABLE fleet_dedup AS SELECT time, device, n FROM STREAM door ~ DEDUP BY (device, time);
CREATE STREAMING TABLE fleet_over`+compression+` AS
  SELECT time, device, sum(n) OVER (PARTITION BY device ORDER BY time) AS n
  FROM STREAM door ~;
CREATE STREAMING TABLE fleet_spans AS SELECT device, CAST(round(1000 * integral(n, time, 'last')) AS BIGINT) AS n
  FROM STREAM gps ~ GROUP BY device;
CREATE STREAMING TABLE fleet_join`+compression+` AS
  SELECT d.time, d.device, coalesce(g.n, 0) AS n
  FROM STREAM door ~ AS d LEFT JOIN STREAM gps ~ AS g
  ON d.device = g.device AND g.time BETWEEN d.time AND d.time + INTERVAL 4 MILLISECONDS;
CREATE STREAMING TABLE fleet_total AS SELECT sum(n) AS n
  FROM (SELECT device, max_by(n, time) AS n FROM STREAM gps GROUP BY device);
`, "~", "WATERMARK time DELAY OF INTERVAL 30 MINUTES")

// reach is the gap of sessions and the bound of the join.
const reach = 4 * time.Millisecond

// journey is what one bus has measured, in event-time order. A door reading may be there twice.
type journey struct{ door, gps []reading }

func sumUpTo(list []reading, at time.Time) (sum int) {
	for _, r := range list {
		if !r.at.After(at) {
			sum += r.kwh
		}
	}
	return sum
}

// runs sums consecutive readings that are at most a gap apart.
func runs(list []reading, gap time.Duration) (sums []reading) {
	for i, r := range list {
		if i > 0 && r.at.Sub(list[i-1].at) <= gap {
			sums[len(sums)-1].kwh += r.kwh
		} else {
			sums = append(sums, r)
		}
	}
	return sums
}

func (j *journey) matches(d reading) (rows []reading) {
	for _, g := range j.gps {
		if after := g.at.Sub(d.at); after >= 0 && after <= reach {
			rows = append(rows, reading{d.at, d.device, g.kwh})
		}
	}
	if rows == nil {
		return []reading{{d.at, d.device, 0}}
	}
	return rows
}

func (j *journey) area() reading {
	sum := reading{device: j.gps[0].device}
	for i, r := range j.gps[1:] {
		sum.kwh += j.gps[i].kwh * int(r.at.Sub(j.gps[i].at).Milliseconds())
	}
	return sum
}

func (m *model) expectFleet() []expectation {
	if len(m.journeys) == 0 {
		return nil
	}
	var windows, sessions, dedup, over, spans, join []reading
	var total reading
	for _, j := range m.journeys {
		for _, r := range runs(j.door, time.Minute) {
			windows = append(windows, reading{r.at.Truncate(time.Hour), r.device, r.kwh})
		}
		for _, r := range j.door {
			over = append(over, reading{r.at, r.device, sumUpTo(j.door, r.at)})
			join = append(join, j.matches(r)...)
		}
		sessions = append(sessions, runs(j.door, reach)...)
		dedup = append(dedup, slices.Compact(slices.Clone(j.door))...)
		spans = append(spans, j.area())
		total.kwh += j.gps[len(j.gps)-1].kwh
	}
	expect := func(table, columns string, rows ...reading) expectation {
		return expectation{fmt.Sprintf("SELECT %s FROM fleet_%s", columns, table), expectReadings("", rows).rows}
	}
	const all = "time, device, n"
	return []expectation{
		expect("windows", all, windows...), expect("sessions", all, sessions...), expect("dedup", all, dedup...),
		expect("over", all, over...), expect("spans", "device, n", spans...), expect("join", all, join...),
		expect("total", "n", total),
	}
}
