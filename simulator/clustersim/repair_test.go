package clustersim

import (
	"fmt"
	"slices"
	"time"
)

// These tables take a backlog for only ten minutes, so an hour in a tunnel needs a repair.
var repairPipeline = fmt.Sprintf(`
CREATE STREAM boarding (time TIMESTAMP, device STRING, trip STRING, n BIGINT)
  OPTIONS (key 'device', retention '%s', late_data 'repair');
CREATE STREAMING TABLE trip_windows OPTIONS (allowed_lateness '10 minutes') AS
  SELECT window.start AS time, device, sum(n) AS n
  FROM STREAM boarding WATERMARK time DELAY OF INTERVAL 30 MINUTES GROUP BY window(time, '10 minutes'), device;
CREATE STREAMING TABLE trip_load OPTIONS (allowed_lateness '10 minutes', state_ttl '5 hours') AS
  SELECT time, device, sum(n) OVER (PARTITION BY device, trip ORDER BY time) AS n
  FROM STREAM boarding WATERMARK time DELAY OF INTERVAL 30 MINUTES;
CREATE STREAMING TABLE trip_sums OPTIONS (allowed_lateness '10 minutes') AS
  SELECT window.start AS time, sum(n) AS n
  FROM STREAM trip_load WATERMARK time DELAY OF INTERVAL 0 SECONDS GROUP BY window(time, '10 minutes');
`, retention)

// boardings are the readings of each trip of each bus, in order.
type boardings map[string][]reading

func (all boardings) expect() []expectation {
	if len(all) == 0 {
		return nil
	}
	var load []reading
	windows := table{name: "trip_windows", window: time.Hour, perDevice: true, sums: map[group]int{}}
	sums := table{name: "trip_sums", window: time.Hour, sums: map[group]int{}}
	for _, trip := range all {
		for _, r := range trip {
			windows.add(r)
			r.kwh = sumUpTo(trip, r.at)
			sums.add(r)
			load = append(load, r)
		}
	}
	rows := func(t table) (rows []string) {
		for g, sum := range t.sums {
			rows = append(rows, formatRow(g.start, g.device, sum))
		}
		return rows
	}
	return []expectation{{"SELECT time, device, n FROM trip_windows", rows(windows)},
		{"SELECT time, device, n FROM trip_load", expectReadings("", load).rows},
		{"SELECT time, n FROM trip_sums", rows(sums)}}
}

// board lets every bus count passengers on a trip.
func (s *sim) board(trip string) {
	for _, b := range slices.Concat(s.buses, s.buses) {
		r := reading{s.model.hour.Add(time.Duration(s.model.sent) * time.Millisecond), b.name, 1 + s.rand.IntN(9)}
		s.model.sent++
		s.model.boardings[b.name+trip] = append(s.model.boardings[b.name+trip], r)
		s.writeLine(b.agent, fmt.Sprintf("boarding,device=%s,trip=%s n=%di %d\n", b.name, trip, r.kwh, r.at.UnixNano()))
	}
}

// longAbsence keeps a bus away beyond allowed_lateness, after history has dropped its earlier trips. The trip goes on
// after the repair, which nobody asks for.
func (s *sim) longAbsence(b bus) {
	s.board(fmt.Sprint("earlier", len(s.trace)))
	s.stepClock(time.Hour)
	s.passRetention()
	trip := fmt.Sprint("interrupted", len(s.trace))
	s.board(trip)
	s.awaitDelivered()
	b.link.Cut()
	s.board(trip)
	s.goOffline(b)
	closed := fmt.Sprintf("SELECT DISTINCT 1 FROM trip_sums WHERE time >= timestamp_seconds(%d)",
		s.model.hour.Add(-time.Hour).Unix())
	s.awaitAnswer(s.nodes[0], expectation{closed, []string{"1"}})
	b.link.Restore(0)
	s.awaitDelivered()
	s.clock.offset.Add(int64(10 * time.Second)) // the repair is due
	pick(s, []func(){s.readings, s.restartCluster})()
	s.awaitHealthy()
	for _, x := range s.model.boardings.expect() {
		s.awaitAnswer(s.nodes[0], x)
	}
	s.board(trip)
}
