package engine_test

import (
	"bytes"
	"fmt"
	"strings"
	"testing"

	"signalbox/engine"
	"signalbox/internal/feature"
)

// These tests are about tables whose periods no watermark closes, so that they close only to make room.

const (
	hourOfTime  = "date_trunc('HOUR', time)"
	hourlyPeaks = "(SELECT " + hourOfTime + " AS hour, meter, max(kwh) AS peak FROM STREAM s GROUP BY 1, 2) "
	hourlyTotal = "SELECT hour, sum(peak) AS kwh FROM " + hourlyPeaks + "GROUP BY 1"
	hourlyTop   = "SELECT time, kwh FROM STREAM s " +
		"QUALIFY row_number() OVER (PARTITION BY meter, " + hourOfTime + " ORDER BY kwh DESC) <= 2"
)

var crowdedQueries = []string{
	hourlyTotal,
	"SELECT hour, peak > 200 AS high, max_by(peak, meter) AS kwh FROM " + hourlyPeaks + "WHERE peak % 5 > 0 GROUP BY 1, 2",
	"SELECT time_bucket(INTERVAL 4 HOURS, hour) AS shift, avg(peak) AS kwh FROM " + hourlyPeaks + "GROUP BY 1",
	"SELECT hour, sum(n) AS n FROM (SELECT date_format(time, 'yyyy-MM-dd HH') AS hour, meter, count(*) AS n " +
		"FROM STREAM s GROUP BY 1, 2) GROUP BY 1",
	hourlyTop,
	"SELECT time, kwh FROM STREAM s QUALIFY row_number() OVER (PARTITION BY window(time, '1 hour') ORDER BY kwh DESC) = 1",
	"SELECT time, sum(kwh) OVER (PARTITION BY meter, date(time), hour(time) ORDER BY time) AS kwh FROM STREAM s",
	"SELECT time, sum(kwh) AS kwh FROM STREAM s GROUP BY time",
	"SELECT " + hourOfTime + " AS hour, sum(kwh) AS kwh FROM (SELECT time, kwh FROM STREAM s " +
		"UNION ALL SELECT time - INTERVAL 90 MINUTES, kwh FROM STREAM s) GROUP BY 1",
}

// sendReading sends the i-th reading of three meters, of which the last is always three hours late.
func sendReading(i int64, sites ...*meterSite) {
	at := meterStart + i*meterHour/6
	if i%3 == 2 {
		at -= 3 * meterHour
	}
	for _, s := range sites {
		s.send(at, meterReading{meter: fmt.Sprint("m", i%3), kwh: float64(i * i % 401)})
	}
}

func withRoomFor100(o *engine.Options) { o.MaxKeys = 100 }

func atFormerLevel(o *engine.Options) { o.Level = feature.ImpliedWatermarks.Level() - 1 }

func sameSnapshots(t *testing.T, what string, a, b *engine.Engine) {
	t.Helper()
	var saved [2]bytes.Buffer
	for i, e := range []*engine.Engine{a, b} {
		s, err := e.Snapshot()
		if err == nil {
			err = s.Write(&saved[i])
		}
		if err != nil {
			t.Fatal(err)
		}
	}
	if !bytes.Equal(saved[0].Bytes(), saved[1].Bytes()) {
		t.Errorf("%s: a restored engine has another state", what)
	}
}

// missesFirstHour requires that a reading of the first hour is reported, and changes no row.
func (s *meterSite) missesFirstHour(what string) {
	s.t.Helper()
	before := s.rows()
	out := s.offer(meterStart+meterHour/2+1, meterReading{meter: "m0", kwh: 999})
	if len(out.Late) == 0 || s.rows() != before {
		s.t.Errorf("%s: %d rows are late, and the table has\n%s, want\n%s", what, len(out.Late), s.rows(), before)
	}
}

func TestTheOldestPeriodsCloseToMakeRoom(t *testing.T) {
	for _, query := range crowdedQueries {
		script := "CREATE STREAMING TABLE q AS " + query
		s, restored := newMeterSite(t, script, withRoomFor100), newMeterSite(t, script, withRoomFor100)
		reference := newMeterSite(t, script, atFormerLevel)

		for i := range int64(700) {
			sendReading(i, s, restored, reference)
			if i%50 == 0 {
				restored.Engine = throughSnapshot(t, restored.Engine, restored.opt)
			}
		}
		if s.rows() != reference.rows() {
			t.Errorf("%s:\n%s, want\n%s", query, s.rows(), reference.rows())
		}
		sameSnapshots(t, query, s.Engine, restored.Engine)

		restored.Engine = throughSnapshot(t, restored.Engine, restored.opt)
		restored.missesFirstHour(query)
		if err := restored.Execute("CREATE STREAMING TABLE q OPTIONS (state_ttl '100 days') AS " + query); err != nil {
			t.Fatal(err)
		}
		restored.missesFirstHour(query + ", with a state_ttl")
	}
}

func TestPeriodsCloseBeforeTheyFillTheMemory(t *testing.T) {
	for _, query := range []string{hourlyTotal, hourlyTop} {
		script := "CREATE STREAMING TABLE q AS " + query
		limit := func(o *engine.Options) { o.MaxStateBytes = 10_000 }
		s, restored := newMeterSite(t, script, limit), newMeterSite(t, script, limit)
		reference := newMeterSite(t, script, atFormerLevel)

		for i := range int64(700) {
			sendReading(i, s, restored, reference)
			if i%50 == 0 {
				restored.Engine = throughSnapshot(t, restored.Engine, restored.opt)
			}
		}
		if s.rows() != reference.rows() {
			t.Errorf("%s:\n%s, want\n%s", query, s.rows(), reference.rows())
		}
		sameSnapshots(t, query, s.Engine, restored.Engine)
		s.missesFirstHour(query)
	}
}

func TestThePresentPeriodStaysOpenHoweverCrowdedItIs(t *testing.T) {
	s := newMeterSite(t, "CREATE STREAMING TABLE q AS "+hourlyTotal, withRoomFor100)
	for i := range int64(180) {
		s.send(meterStart+i, meterReading{meter: fmt.Sprint(i % 90), kwh: float64(i / 90)})
	}
	if got := s.rows(); !strings.HasSuffix(got, ",90") {
		t.Errorf("the rows are %s, want a sum of 90", got)
	}
}

// The table is more than half full when the level rises, and keeps its state.
func TestAnExistingTableClosesItsPeriodsFromTheRiseOn(t *testing.T) {
	script := "CREATE STREAMING TABLE q AS " + hourlyTotal
	s := newMeterSite(t, script, func(o *engine.Options) { withRoomFor100(o); atFormerLevel(o) })
	reference := newMeterSite(t, script, atFormerLevel)

	for i := range int64(500) {
		sendReading(i, s, reference)
		if i != 170 {
			continue
		}

		for _, site := range []*meterSite{s, reference} {
			site.send(meterStart, meterReading{meter: "m0", kwh: 999})
		}
		s.Raise(engine.Level)
		s.Engine = throughSnapshot(t, s.Engine, s.opt)
	}
	if s.rows() != reference.rows() || isOutdated(s.Engine) {
		t.Errorf("outdated: %t; the rows are\n%s, want\n%s", isOutdated(s.Engine), s.rows(), reference.rows())
	}
	s.missesFirstHour("after the rise")
}
