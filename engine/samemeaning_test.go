package engine_test

import (
	"errors"
	"fmt"
	"maps"
	"slices"
	"strings"
	"testing"

	"signalbox/engine"
	"signalbox/engine/column"
	"signalbox/engine/ddl"
	"signalbox/internal/feature"
)

// These tests check that a streaming table has the rows that its query would have over the same readings.

const (
	meterStream = `CREATE STREAM s (time TIMESTAMP, house STRING, meter STRING, circuit STRING, tariff STRING, amps INT, kwh DOUBLE)
		OPTIONS (key 'house');`
	meterStart = 1_800_000_000_000_000 // a whole hour
	meterHour  = 3600_000_000
)

// meterSite is an engine with the options of a node, and the rows that its sinks have.
type meterSite struct {
	t *testing.T
	*engine.Engine
	opt    engine.Options
	index  uint64
	stored map[engine.RowID]string
}

func newMeterSite(t *testing.T, script string, tune func(*engine.Options)) *meterSite {
	opt := engine.DefaultOptions()
	opt.DefaultLateness = 24 * meterHour
	if tune != nil {
		tune(&opt)
	}
	return &meterSite{t: t, Engine: scripted(t, opt, meterStream+script), opt: opt, index: 1, stored: map[engine.RowID]string{}}
}

type meterReading struct {
	meter, circuit, tariff string
	amps                   int64
	kwh                    float64
}

// send applies an entry with one reading of that time.
func (s *meterSite) send(at int64, r meterReading) {
	if out := s.offer(at, r); len(out.Late)+len(out.Rejected) > 0 {
		s.t.Fatal(out.Late, out.Rejected)
	}
}

// offer is like send, for a reading that may not count.
func (s *meterSite) offer(at int64, r meterReading) *engine.Output {
	rows := column.NewBatch(s.Schema("s"), 1)
	rows.AppendRow(column.I64(at), column.Str("h"), column.Str(r.meter), column.Str(r.circuit), column.Str(r.tariff),
		column.I64(r.amps), column.F64(r.kwh))

	s.index++
	out := apply(s.t, s.Engine, &engine.Input{Index: s.index, Time: at, Clock: at, Batches: []engine.StreamBatch{{Stream: "s", Rows: rows}}})
	for _, c := range out.Changes {
		if c.Table == "renamed" {
			continue
		}
		for i, id := range c.IDs {
			if s.stored[id] = rowText(c.Rows, i); c.IsDeleted(i) {
				delete(s.stored, id)
			}
		}
	}
	return out
}

func (s *meterSite) rows() string { return strings.Join(slices.Sorted(maps.Values(s.stored)), " ") }

func TestATableSeparatesSeriesAsAQueryDoes(t *testing.T) {
	// Two meters, two circuits of one meter, and one counter whose tariff and current change.
	meters := func(i int64) meterReading {
		return meterReading{meter: fmt.Sprint("m", i%2), kwh: float64(i/2 + 5000*(i%2))}
	}
	circuits := func(i int64) meterReading {
		return meterReading{circuit: fmt.Sprint("c", i%2), kwh: float64(i/2 + 5000*(i%2))}
	}
	inputs := func(i int64) meterReading { return meterReading{amps: i % 2, kwh: float64(i/2 + 5000*(i%2))} }
	single := func(i int64) meterReading {
		return meterReading{tariff: fmt.Sprint("t", i%2), amps: 10 * (i % 2), kwh: float64(i)}
	}

	for _, c := range []struct {
		group   string
		reading func(i int64) meterReading
		want    string
	}{
		{"meter", meters, "m0,2 m1,2"},
		{"house", meters, "h,4"},
		{"circuit_sensor", circuits, "c0,2 c1,2"},
		{"route_id", single, "t0,3 t1,2"},
		{"tariff", single, "t0,3 t1,2"},
		{"amps DIV 10", single, "0,3 1,2"},
		{"band", single, "high,2 low,3"},
		{"upper_sensor", circuits, "C0,2 C1,2"},
		{"concat('input', probe)", inputs, "input0,2 input1,2"},
	} {
		query := "SELECT " + c.group + " AS g, counter_increase(kwh, time) AS used FROM (SELECT *, " +
			"if(amps > 5, 'high', 'low') AS band, upper(circuit) AS upper_sensor, circuit AS circuit_sensor, amps AS probe, " +
			"tariff AS route_id FROM STREAM s) GROUP BY 1"
		s := newMeterSite(t, "CREATE STREAMING TABLE x AS "+query, nil)
		for i := range int64(6) {
			s.send(meterStart+i*1e6, c.reading(i))
		}
		if got := s.rows(); got != c.want {
			t.Errorf("by %s: %s, want %s", c.group, got, c.want)
		}
	}
}

func TestATableNeverGuessesItsSeries(t *testing.T) {
	const table = "CREATE STREAMING TABLE q AS SELECT circuit, counter_increase(kwh, time) AS used FROM STREAM s GROUP BY 1"
	_, err := newMeterSite(t, "", nil).Plan(ddl.Change{SQL: []ddl.File{{Text: table}}})
	if err == nil || !strings.Contains(err.Error(), "circuit AS circuit_sensor") || !strings.Contains(err.Error(), "circuit AS circuit_state") {
		t.Errorf("a new table: %v", err)
	}

	const declared = "CREATE STREAMING TABLE q AS SELECT circuit_sensor, counter_increase(kwh, time) AS used " +
		"FROM (SELECT time, house, circuit AS circuit_sensor, kwh FROM STREAM s) GROUP BY 1"
	p, err := newMeterSite(t, "", nil).Plan(ddl.Change{SQL: []ddl.File{{Text: declared}}})
	if err != nil {
		t.Fatal(err)
	}
	if warning := p.Step(ddl.KindStreaming, "q").Warning; warning != "" {
		t.Errorf("the advised form has the warning %q", warning)
	}

	// One counter that is switched between two circuits is right as it is.
	s := newMeterSite(t, table, func(o *engine.Options) { o.Level = feature.SeparateSeries.Level() - 1 })
	s.Raise(engine.Level)
	if err := errors.Join(s.Execute(table), s.UpgradeWithoutHistory()); err != nil {
		t.Fatal(err)
	}
	s.Engine = throughSnapshot(t, s.Engine, s.opt)
	for i := range int64(6) {
		s.send(meterStart+i*1e6, meterReading{circuit: fmt.Sprint("c", i%2), kwh: float64(i)})
	}
	if got := s.rows(); got != "c0,3 c1,2" || !isOutdated(s.Engine) {
		t.Errorf("an existing table has %s; outdated: %t", got, isOutdated(s.Engine))
	}
}

func TestNowInAJoinIsTheTimeOfEachReading(t *testing.T) {
	const current = "since <= now() AND now() < until"
	for _, query := range []string{
		"SELECT kwh, cents FROM STREAM s JOIN prices ON " + current,
		"SELECT kwh, cents FROM STREAM s LEFT JOIN prices p ON p.house = s.house AND cents > 0 AND kwh < cents AND " + current,
		"SELECT kwh, cents FROM prices p JOIN STREAM s ON p.house = s.house WHERE " + current,
		"SELECT kwh, cents FROM STREAM s LEFT JOIN (SELECT * FROM prices WHERE " + current + ") p ON p.house = s.house",
		"SELECT kwh, (SELECT max(cents) FROM prices WHERE " + current + ") AS cents FROM STREAM s",
	} {
		s := newMeterSite(t, "CREATE TABLE prices (house STRING, since TIMESTAMP, until TIMESTAMP, cents BIGINT);"+
			"CREATE STREAMING TABLE x AS "+query, nil)
		prices := column.NewBatch(s.Schema("prices"), 3)
		for i := range int64(3) {
			prices.AppendRow(column.Str("h"), column.I64(meterStart+i*meterHour), column.I64(meterStart+(i+1)*meterHour), column.I64(10*(i+1)))
		}
		loadTable(t, s.Engine, "prices", prices)

		for i, at := range []int64{0, meterHour - 1, meterHour, 2 * meterHour} {
			s.send(meterStart+at, meterReading{kwh: float64(i)})
		}
		if got, want := s.rows(), "0,10 1,10 2,20 3,30"; got != want {
			t.Errorf("%s: %s, want %s", query, got, want)
		}
	}
}

func TestNowInAJoinByKeyIsTestedOnTheRowsOfTheKey(t *testing.T) {
	const rows = 1000
	for _, c := range []struct {
		ofHouse, pairs int64
	}{{3, 3}, {rows, 1}} { // with so many rows, filtering the table is cheaper
		s := newMeterSite(t, "CREATE TABLE prices (house STRING, until TIMESTAMP); CREATE STREAMING TABLE x AS "+
			"SELECT kwh FROM STREAM s JOIN prices p ON p.house = s.house AND until > now()", nil)
		prices := column.NewBatch(s.Schema("prices"), rows)
		for i := range int64(rows) {
			house := "h"
			if i >= c.ofHouse {
				house = fmt.Sprint(i)
			}
			prices.AppendRow(column.Str(house), column.I64(meterStart+(1-i)*meterHour))
		}
		loadTable(t, s.Engine, "prices", prices)

		s.send(meterStart, meterReading{kwh: 7})
		if pairs := s.Work("x").PairsCompared; s.rows() != "7" || pairs != c.pairs {
			t.Errorf("%v: the rows are %q after %d comparisons", c, s.rows(), pairs)
		}
	}
}

func TestATableWithoutAWatermarkTakesLateReadings(t *testing.T) {
	for _, query := range []string{
		"SELECT sum(kwh) AS kwh FROM STREAM s GROUP BY time, house",
		"SELECT sum(kwh) AS kwh FROM STREAM s DEDUP BY (meter, time) GROUP BY date(time), meter",
	} {
		s := newMeterSite(t, "CREATE STREAMING TABLE x AS "+query, nil)
		for i, at := range []int64{0, 60e6, 120e6, 30e6} {
			s.send(meterStart+at, meterReading{meter: fmt.Sprint(i), kwh: float64(i)})
		}
		if got, want := s.rows(), "0 1 2 3"; got != want {
			t.Errorf("%s: %s, want %s", query, got, want)
		}
	}
}

// No repair could add the reading, because history keeps less than such a period by default.
func TestALongPeriodWithoutAWatermarkTakesAReadingThatIsMonthsLate(t *testing.T) {
	for _, period := range []string{
		"date_trunc('MONTH', time)", "date_format(time, 'yyyy-MM')", "year(time), month(time)", "trunc(time, 'MM')",
		"date_trunc('MONTH', from_utc_timestamp(time, 'Europe/Berlin'))", "year(time)", "window(time, '30 days')",
	} {
		for from, later := range map[string]int64{"s": 800, "s DEDUP BY (amps, time)": 360} {
			s := newMeterSite(t, "CREATE STREAMING TABLE x AS SELECT sum(kwh) AS kwh FROM STREAM "+from+" GROUP BY "+period, nil)
			for i, days := range []int64{0, later, later, 0} {
				s.offer(meterStart+days*24*meterHour, meterReading{amps: int64(i), kwh: float64(i + 1)})
			}
			if got := s.rows(); got != "5 5" {
				t.Errorf("%s by %s: the rows are %s, want 5 5", from, period, got)
			}
		}
	}
}

// The reference has room for all groups, and keeps them for ever.
func TestPeriodsCloseWithoutAWatermark(t *testing.T) {
	const union = "(SELECT time, kwh FROM STREAM s UNION ALL SELECT time, 2 * kwh FROM STREAM s WHERE kwh > 9)"
	for _, query := range []string{
		"SELECT date_trunc('HOUR', time) AS hour, house, sum(kwh) AS kwh FROM STREAM s GROUP BY 1, 2",
		"SELECT window.start AS hour, sum(kwh) AS kwh FROM STREAM s GROUP BY window(time, '1 hour') HAVING sum(kwh) < 300",
		"SELECT hour, count(*) AS n FROM (SELECT time_bucket(INTERVAL 1 HOUR, time) AS hour FROM STREAM s) GROUP BY ALL",
		"SELECT date_trunc('HOUR', time) AS hour, sum(kwh) AS kwh FROM " + union + " GROUP BY 1",
		"SELECT window.start AS hour, sum(kwh) AS kwh FROM " + union + " GROUP BY window(time, '1 hour')",
		"SELECT date_trunc('HOUR', time) AS hour, sum(kwh) AS kwh " +
			"FROM (SELECT time, kwh FROM STREAM s UNION ALL SELECT at, kwh FROM STREAM renamed) GROUP BY 1",
	} {
		script := "CREATE STREAMING TABLE renamed AS SELECT kwh, time AS at FROM STREAM s; CREATE STREAMING TABLE x AS " + query
		s := newMeterSite(t, script, func(o *engine.Options) { o.MaxKeys = 50 })
		reference := newMeterSite(t, script, func(o *engine.Options) { o.Level = feature.ImpliedWatermarks.Level() - 1 })

		for i := range int64(400) {
			at := meterStart + i*meterHour/2
			if i%7 == 6 {
				at -= 3 * meterHour
			}
			for _, site := range []*meterSite{s, reference} {
				site.send(at, meterReading{kwh: float64(i)})
			}
			if s.rows() != reference.rows() {
				t.Fatalf("%s, after reading %d:\n%s, want\n%s", query, i, s.rows(), reference.rows())
			}
			if i%100 == 0 {
				s.Engine = throughSnapshot(t, s.Engine, s.opt)
			}
		}
	}
}

// Readings come again, and out of order. With little room, DEDUP and the join must do with less than a day of state.
func TestPeriodsOverDedupAndJoinsCloseWithoutAWatermark(t *testing.T) {
	const hourly = "SELECT date_trunc('HOUR', a.time) AS hour, count(*) AS n, sum(a.kwh) AS kwh FROM STREAM s "
	const join = hourly + "a JOIN STREAM s b ON a.house = b.house AND "
	for _, query := range []string{
		hourly + "DEDUP BY (house, time) a GROUP BY 1",
		hourly + "DEDUP a GROUP BY 1",
		hourly + "DEDUP BY (amps) a GROUP BY 1",
		join + "a.time = b.time GROUP BY 1",
		join + "b.time BETWEEN a.time AND a.time + INTERVAL 20 MINUTES GROUP BY 1",
	} {
		for _, c := range []struct {
			maxKeys int
			back    int64 // how many readings ago a repeated one was first sent
		}{{1000, 120}, {120, 6}} {
			script := "CREATE STREAMING TABLE x AS " + query
			s := newMeterSite(t, script, func(o *engine.Options) { o.MaxKeys = c.maxKeys })
			reference := newMeterSite(t, script, func(o *engine.Options) { o.Level = feature.ImpliedWatermarks.Level() - 1 })

			for i := range int64(1200) {
				n := i
				if i%5 == 4 {
					n -= c.back + i%2 // an even distance of 120 fills a gap, and the others repeat a reading
				}
				for _, site := range []*meterSite{s, reference} {
					site.send(meterStart+n*meterHour/6, meterReading{amps: n / 100, kwh: float64(n)})
				}
				if i%100 == 0 {
					s.Engine = throughSnapshot(t, s.Engine, s.opt)
				}
			}
			if s.rows() != reference.rows() {
				t.Errorf("%s, with %d keys:\n%s, want\n%s", query, c.maxKeys, s.rows(), reference.rows())
			}
		}
	}
}

func TestDedupAndJoinsWithoutAWatermarkTakeTheDeclaredLateness(t *testing.T) {
	for _, from := range []string{"DEDUP BY (house, time) a", "a JOIN STREAM s b ON a.house = b.house AND a.time = b.time"} {
		s := newMeterSite(t, "CREATE STREAMING TABLE x OPTIONS (allowed_lateness '7 days') AS "+
			"SELECT sum(a.kwh) AS kwh FROM STREAM s "+from+" GROUP BY date(a.time)", nil)
		for i, hours := range []int64{0, 72, 73, 1} {
			s.send(meterStart+hours*meterHour, meterReading{kwh: float64(i + 1)})
		}
		if got := s.rows(); got != "5 5" {
			t.Errorf("%s: the rows are %s, want 5 5", from, got)
		}
	}
}

func TestPeriodsThatNeverCloseAreReported(t *testing.T) {
	const watermark = "WATERMARK time DELAY OF INTERVAL 1 SECOND "
	const top = "QUALIFY row_number() OVER (PARTITION BY house, date(time) ORDER BY kwh DESC) <= 3"
	const sum = "SELECT sum(kwh) OVER (PARTITION BY house, %s ORDER BY time) AS kwh FROM STREAM s"
	const peaks = "(SELECT date(time) AS day, meter, max(kwh) AS kwh FROM STREAM s GROUP BY 1, 2) "
	const best = "QUALIFY rank() OVER (PARTITION BY day ORDER BY kwh DESC) <= 3"
	const unbounded = "(SELECT time FROM STREAM s UNION ALL SELECT timestamp_seconds(amps) FROM STREAM s) "
	for query, warns := range map[string]bool{
		"SELECT * FROM STREAM s " + top:                        false,
		"SELECT * FROM STREAM s " + watermark + top:            false,
		"SELECT * FROM STREAM s DEDUP BY (meter, time) " + top: true,
		fmt.Sprintf(sum, "date(time)"):                         false,
		fmt.Sprintf(sum, "window(time, '1 hour')"):             false,
		fmt.Sprintf(sum, "hour(time)"):                         false,
		fmt.Sprintf(sum, "meter"):                              false,

		"SELECT day, sum(kwh) FROM " + peaks + "GROUP BY day":                     false,
		"SELECT meter, sum(kwh) FROM " + peaks + "GROUP BY meter":                 true,
		"SELECT * FROM " + peaks + best:                                           true,
		"SELECT count(*) FROM " + unbounded + "GROUP BY date(time)":               true,
		"SELECT count(*) FROM STREAM s GROUP BY substr(string(time), 3)":          true,
		"SELECT count(*) FROM STREAM s GROUP BY split_part(string(time), ' ', 1)": true,
	} {
		planned, err := steps(newMeterSite(t, "", nil).Engine, "CREATE STREAMING TABLE x AS "+query)
		if err != nil {
			t.Fatal(err)
		}
		if warning := planned[0].Warning; strings.Contains(warning, "kept for ever") != warns {
			t.Errorf("%s: the warning is %q", query, warning)
		}
	}
}

// The second branch has a time that no watermark bounds, so any window can still get rows.
func TestWindowsOfAnUnboundedTimeStayOpen(t *testing.T) {
	s := newMeterSite(t, "CREATE STREAMING TABLE x AS SELECT sum(kwh) AS kwh FROM (SELECT time, kwh FROM STREAM s "+
		"UNION ALL SELECT timestamp_seconds(amps), 10 * kwh FROM STREAM s) GROUP BY window(time, '1 day')", nil)
	for i := range int64(3) {
		s.send(meterStart+i*1e6, meterReading{kwh: 1})
	}
	if got := s.rows(); got != "3 30" {
		t.Errorf("the rows are %s, want 3 30", got)
	}
}

func TestPeriodsOfTimeWeightedAggregatesClose(t *testing.T) {
	const watermark = "WATERMARK time DELAY OF INTERVAL 0 SECONDS"
	for _, clauses := range []string{"", watermark, "DEDUP BY (house, time)", watermark + " DEDUP BY (house, time)"} {
		script := "CREATE STREAMING TABLE x AS SELECT date_trunc('HOUR', time) AS hour, house, counter_increase(kwh, time) AS used " +
			"FROM STREAM s " + clauses + " GROUP BY 1, 2"
		s := newMeterSite(t, script, func(o *engine.Options) { o.MaxKeys = 50 })
		reference := newMeterSite(t, script, func(o *engine.Options) { o.Level = feature.ImpliedWatermarks.Level() - 1 })

		for _, site := range []*meterSite{s, reference} {
			at := int64(meterStart)
			for i := range int64(200) {
				at += meterHour * 3 / 4
				if i == 100 {
					at += 72 * meterHour // the interval of a silent meter is divided among its hours
				}
				site.send(at, meterReading{kwh: float64(i * i)})
			}
		}

		// The newest reading may still wait for the watermark.
		got, want := strings.Fields(s.rows()), strings.Fields(reference.rows())
		if n := len(want) - 2; len(got) < n || n < 200 || !slices.Equal(got[:n], want[:n]) {
			t.Errorf("with %q:\n%s, want\n%s", clauses, got, want)
		}
	}
}
