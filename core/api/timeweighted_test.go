package api

import (
	"context"
	"encoding/json"
	"fmt"
	"math/rand/v2"
	"net/http"
	"net/http/httptest"
	"net/url"
	"strings"
	"testing"
	"time"

	"signalbox/core/web/series"
	"signalbox/deploy/dev/sample"
	"signalbox/engine"
	"signalbox/engine/column"
)

// plant is an engine whose table m has the readings of machines.
type plant struct {
	asked
	t *testing.T
	e *engine.Engine
}

type machineReading struct {
	hour    float64
	id      string
	state   string
	counter column.Datum
}

// plantHour counts from the day before the clocks of Vienna go forward.
func plantHour(hours float64) time.Time {
	return time.Date(2026, 3, 28, 0, 0, 0, 0, time.UTC).Add(time.Duration(hours*3600) * time.Second)
}

func plantStamp(hours float64) string { return plantHour(hours).Format(time.RFC3339) }

func newPlant(t *testing.T, readings []machineReading, more ...string) *plant {
	t.Helper()
	e := engine.New(engine.Options{ResultRows: 100_000})
	err := e.Execute(`CREATE STREAM s (time TIMESTAMP, id STRING, state STRING, n DOUBLE) OPTIONS (key 'id');
		CREATE STREAMING TABLE m AS SELECT * FROM STREAM s;
		CREATE STREAMING TABLE days OPTIONS (mode 'update') AS
		SELECT date_trunc('day', from_utc_timestamp(time, 'Europe/Vienna')) AS day, count(*) AS n
		FROM STREAM s WATERMARK time DELAY OF INTERVAL 1 SECOND GROUP BY 1;
		CREATE STREAMING TABLE dates AS SELECT date(from_utc_timestamp(time, 'Europe/Vienna')) AS day, count(*) AS n
		FROM STREAM s GROUP BY 1;
		CREATE STREAMING TABLE hours AS SELECT date_trunc('hour', from_utc_timestamp(time, 'Europe/Vienna')) AS at,
		count(*) AS n FROM STREAM s GROUP BY 1;
		CREATE STREAMING TABLE windows AS SELECT window, count(*) AS n FROM STREAM s GROUP BY window(time, '1 hour');
		CREATE STREAMING TABLE texts AS SELECT date_format(time, 'yyyy-MM-dd HH') AS at, count(*) AS n
		FROM STREAM s GROUP BY 1;
		CREATE STREAMING TABLE latest AS SELECT id, max(time) AS at, count(*) AS n FROM STREAM s GROUP BY id;` +
		strings.Join(more, ";"))
	if err != nil {
		t.Fatal(err)
	}
	s, _ := tableCatalog(e.Tables()).Relation("s")
	rows := column.NewBatch(s.Schema, 0)
	for _, r := range readings {
		rows.AppendRow(column.I64(plantHour(r.hour).UnixMicro()), column.Str(r.id), column.Str(r.state), r.counter)
	}
	_, err = e.Apply(&engine.Input{Index: 1, Time: plantHour(200).UnixMicro(),
		Batches: []engine.StreamBatch{{Stream: "s", Rows: rows}}})
	p := &plant{t: t, e: e}
	if stored, _ := p.get("SELECT count(*) FROM m", ""); err != nil || stored != fmt.Sprintf("[%d]", len(readings)) {
		t.Fatalf("%s of %d readings: %v", stored, len(readings), err)
	}
	return p
}

func (p *plant) Query(_ context.Context, text string, l engine.QueryLimits) (*column.Batch, uint64, error) {
	prepared, err := p.e.PrepareIn(l.Dialect, text)
	if err != nil {
		return nil, 0, err
	}
	v, err := p.e.View(prepared)
	if err != nil {
		return nil, 0, err
	}
	rows, err := v.Run(l)
	return rows, 1, err
}

func (p *plant) Each(ctx context.Context, text string, l engine.QueryLimits, use func(*column.Batch) error) error {
	rows, _, err := p.Query(ctx, text, l)
	if err != nil {
		return err
	}
	return use(rows)
}

// get returns the rows, or else the whole body, and the notice.
func (p *plant) request(query, params string) *httptest.ResponseRecorder {
	p.t.Helper()
	s := server(NewQueries(p, usual))
	s.Tables = p.e.Tables
	w := httptest.NewRecorder()
	target := "http://127.0.0.1/v1/query?q=" + url.QueryEscape(query) + params
	s.Handler().ServeHTTP(w, httptest.NewRequest("GET", target, nil))
	if w.Code != http.StatusOK {
		p.t.Fatalf("%s%s: %s", query, params, w.Body)
	}
	return w
}

func (p *plant) get(query, params string) (body, notice string) {
	p.t.Helper()
	w := p.request(query, params)
	body = w.Body.String()
	if _, rows, ok := strings.Cut(body, `"rows":[`); ok {
		body = strings.TrimSuffix(rows, "]}\n")
	}
	return body, w.Header().Get(noticeHeader)
}

func plantRange(from, to float64) string {
	return "&from=" + plantStamp(from) + "&to=" + plantStamp(to)
}

func TestTimeWeightedAggregatesTreatTheRangeAsWhere(t *testing.T) {
	aggregates := []string{"state_duration(state = 'stop', time)", "round(counter_increase(n, time), 5)",
		"round(rate_per_second(n, time), 9)", "round(integral(n, time), 3)", "round(integral(n, time, 'last'), 3)",
		"round(time_weighted_avg(n, time), 5)", "round(time_weighted_avg(n, time, 'last'), 5)"}
	shapes := []string{
		"SELECT AGG FROM m WHERE RANGE",
		"SELECT id, AGG, count(*), max(n) FROM m WHERE RANGE GROUP BY id",
		"SELECT state, AGG FROM m WHERE id <> 'b' AND RANGE GROUP BY state",
		"SELECT window.start, id, AGG FROM m WHERE RANGE GROUP BY window(time, '1 hour'), id",
		"SELECT hall, AGG FROM (VALUES ('a', 1), ('b', 2)) h (id, hall) JOIN m USING (id) WHERE RANGE GROUP BY hall",
		"WITH x AS (SELECT id, 2 * n AS n, state, time FROM m) " +
			"SELECT * FROM (SELECT AGG FROM x WHERE RANGE), (SELECT count(*) FROM x WHERE RANGE)",
		"SELECT id, AGG FROM (SELECT now() AS time, 'a' AS id, 'run' AS state, 0D AS n UNION ALL TABLE m) " +
			"WHERE RANGE GROUP BY id",
		"SELECT id, AGG FROM (SELECT time, id, a.state, b.n FROM m a JOIN m b USING (id, time)) WHERE RANGE GROUP BY id",
		"SELECT AGG FROM (SELECT time, max(state) AS state, sum(n) AS n FROM m GROUP BY time) WHERE RANGE",
	}
	for seed := range sample.Count(t, uint64(12)) {
		rng := rand.New(rand.NewPCG(seed, 1))
		var readings []machineReading
		for _, quarter := range rng.Perm(400)[:5+rng.IntN(40)] {
			readings = append(readings, machineReading{float64(quarter) / 4, string(rune('a' + rng.IntN(3))),
				[]string{"run", "stop"}[rng.IntN(2)], column.Datum{F: 100 * rng.Float64(), Null: rng.IntN(5) == 0}})
		}
		p := newPlant(t, readings)
		from := float64(rng.IntN(80))
		to := from + float64(1+rng.IntN(30))
		params, where := "&from="+plantStamp(from), compareTime("time", ">=", plantHour(from))
		if seed%3 > 0 {
			params = plantRange(from, to)
			where += " AND " + compareTime("time", "<", plantHour(to))
		}
		for _, shape := range shapes {
			for _, aggregate := range append(aggregates, strings.Join(aggregates, ", ")) {
				query := strings.ReplaceAll(shape, "AGG", aggregate) + " ORDER BY ALL"
				want, _ := p.get(strings.ReplaceAll(query, "RANGE", where), "")
				got, notice := p.get(strings.ReplaceAll(query, "RANGE", "true"), params)
				if got != want || notice != "" {
					t.Fatalf("seed %d: %s%s\n got %s %s\nwant %s", seed, query, params, got, notice, want)
				}
			}
		}
	}
}

var stops = []machineReading{{hour: -40, id: "mill", state: "run"}, {hour: -30, id: "mill", state: "stop"},
	{hour: -6, id: "saw", state: "stop"}, {hour: 6, id: "saw", state: "run"},
	{hour: 18, id: "saw", state: "stop"}, {hour: 30, id: "saw", state: "run"}}

func TestRangeParameters(t *testing.T) {
	p, day := newPlant(t, stops), plantRange(0, 24)
	const stopped = "bigint(state_duration(state = 'stop', time)) DIV 3600"
	for _, c := range []struct{ query, params, want string }{
		{"SELECT " + stopped + " FROM m", day + "&range=default", "[12]"},
		{"SELECT " + stopped + " FROM m GROUP BY date(time)", plantRange(3, 4), "[12]"},
		{"SELECT count(*) FROM m WHERE time < :to", day, "[5]"},
		{"SELECT count(*) FROM m WHERE time BETWEEN TIMESTAMP :from AND :to", day, "[2]"},
		{"SELECT count(*), ':from' FROM m -- :to", day, `[2,":from"]`},
		{"SELECT count(*) FROM m WHERE id = :from", day + `&params={"from":"saw"}`, "[2]"},
		{"SELECT count(*), bigint(:interval) FROM m", day, "[2,600]"},
		{"SELECT minute(window.end) FROM m GROUP BY window(time, :interval)", day, "[10],[10]"},
		{"SELECT count(*) FROM m GROUP BY time_bucket(:interval, time)", day, "[1],[1]"},
		{"SELECT count(*), year(:from) FROM m", "&from=all", "[6,1970]"},
		{"SELECT count(*) FROM m", "&from=2026-03-28T07:00Z&to=2026-03-28T20:01%2B02:00", "[1]"},
	} {
		if got, notice := p.get(c.query, c.params); got != c.want || notice != "" {
			t.Errorf("%s%s: %s %s, want %s", c.query, c.params, got, notice, c.want)
		}
	}
}

func TestNoticeOnlyIfRowsOutsideTheRangeMatter(t *testing.T) {
	p := newPlant(t, stops)
	for query, want := range map[string]bool{
		"SELECT lead(time) OVER (PARTITION BY id ORDER BY time) FROM m":                      true,
		"SELECT id, now() - min(time) FROM m GROUP BY id":                                    true,
		"SELECT datediff(now(), min(time)) FROM m":                                           true,
		"SELECT unix_seconds(now()) - min(unix_seconds(time)) FROM m":                        true,
		"SELECT time + INTERVAL 1 DAY, n FROM m":                                             true,
		"SELECT count(*) FROM m WHERE time > now() - INTERVAL 30 DAYS":                       true,
		"SELECT integral(n, t) FROM (SELECT id, n, date_trunc('hour', time) AS t FROM m)":    true,
		"SELECT count(*) FROM m GROUP BY dayofweek(time)":                                    true,
		"SELECT n - sum(n) OVER (PARTITION BY trunc(time, 'month')) FROM m":                  true,
		"SELECT n - sum(n) OVER (PARTITION BY date(time)) FROM m":                            false,
		"SELECT count(*) FROM m GROUP BY hour(time)":                                         false,
		"SELECT count(*) FROM m GROUP BY date_format(time, 'HH:00')":                         false,
		"SELECT count(*) FROM m WHERE time > now() - INTERVAL 8 DAYS":                        false,
		"SELECT id, min(time), max(n) - min(n) FROM m GROUP BY id":                           false,
		"SELECT now() - time FROM m":                                                         false,
		"SELECT state_duration(true, time) + INTERVAL 1 HOUR FROM m":                         false,
		"SELECT rank() OVER (ORDER BY count(*)), sum(count(*)) OVER () FROM m GROUP BY id":   false,
		"SELECT * FROM m QUALIFY row_number() OVER (PARTITION BY id ORDER BY time DESC) = 1": false,
	} {
		if _, notice := p.get(query, plantRange(0, 24)); strings.Contains(notice, "may be partial. Use :from") != want {
			t.Errorf("%s has the notice %q", query, notice)
		}
	}
}

func TestALocalDaySelectsOneDailyTotal(t *testing.T) {
	var hourly []machineReading
	for hour := range 150 {
		hourly = append(hourly, machineReading{hour: float64(hour)})
	}
	p := newPlant(t, hourly)
	for _, table := range []string{"days", "dates"} {
		const short = "&from=2026-03-29T00:00&to=2026-03-30T00:00&zone=Europe/Vienna"
		if got, _ := p.get("SELECT n FROM "+table, short); got != "[23]" {
			t.Errorf("%s has %s hours", table, got)
		}
		const april = "&from=2026-04-01T00:00&zone=Europe/Vienna"
		got, notice := p.get("SELECT sum(n) FROM "+table+" GROUP BY trunc(day, 'month')", april)
		if got+notice != "[56]" {
			t.Errorf("April of %s has %s hours %s", table, got, notice)
		}
	}
}

func TestStatesBeginBeforeTheRange(t *testing.T) {
	p := newPlant(t, stops)
	for _, c := range []struct{ kind, query string }{
		{"states", "SELECT time, id, state FROM m"},
		{"states", "SELECT time, id, state FROM m WHERE time < :to"},
		{"steps", "SELECT time, id, state = 'stop' FROM m"},
	} {
		body, _ := p.get(c.query, plantRange(0, 24)+"&format=chart&type="+c.kind)
		var chart series.Chart
		if err := json.Unmarshal([]byte(body), &chart); err != nil {
			t.Fatal(err)
		}
		got := ""
		for _, s := range chart.Series {
			for _, point := range s.Segments[0] {
				got += fmt.Sprint(s.Name, time.UnixMilli(int64(point[0])).Sub(plantHour(0)).Hours(), "=", point[1], " ")
			}
		}
		if got != "mill0=1 saw0=1 saw6=0 saw18=1 " {
			t.Errorf("%v: %s", c, got)
		}
	}
}

func TestABoundedMarginIsReported(t *testing.T) {
	p := newPlant(t, stops)
	for most, want := range map[int64]struct {
		machines int
		notice   string
	}{4: {2, ""}, 3: {1, "over 1 day outside"}} {
		r, _ := readRange(p.e.Tables, url.Values{"from": {plantStamp(0)}, "to": {plantStamp(24)}}, plantHour(200))
		r.earlier = true
		_, _ = r.marginOf("m", true, true)
		l := engine.QueryLimits{Dialect: r.restrict(engine.Dialect{})}
		if err := r.margins["m"].grow(t.Context(), p, l, most); err != nil {
			t.Fatal(err)
		}
		r.margins["m"].budget = MaxMarginRows
		rows, _, err := p.Query(t.Context(), "SELECT DISTINCT id FROM m", l)
		if err != nil {
			t.Fatal(err)
		}
		var a Answer
		r.warn(&a)
		notice := strings.Join(a.Notices, "")
		if rows.Len != want.machines || !strings.Contains(notice, want.notice) || (notice == "") != (want.notice == "") {
			t.Errorf("at most %d rows: %d machines, notice %q", most, rows.Len, notice)
		}
	}
}

func TestCalendarRanges(t *testing.T) {
	for _, c := range []struct{ name, zone, now, want string }{
		{"yesterday", "Europe/Vienna", "2026-03-30T10:00:00Z", "03-28 23:00 03-29 22:00"},
		{"yesterday", "Europe/Vienna", "2026-10-25T23:30:00Z", "10-24 22:00 10-25 23:00"},
		{"today", "America/Santiago", "2026-09-06T12:00:00Z", "09-06 04:00"}, // that day has no 00:00
		{"today", "America/Havana", "2026-11-01T12:00:00Z", "11-01 04:00"},   // and that one has two
		{"this week", "Europe/Vienna", "2026-03-29T12:00:00Z", "03-22 23:00"},
		{"this-month", "Asia/Kolkata", "2026-03-31T19:00:00Z", "03-31 18:30"},
		{"this_year", "", "2026-03-31T19:00:00Z", "01-01 00:00"},
	} {
		now, _ := time.Parse(time.RFC3339, c.now)
		from, to, err := readBounds(url.Values{"from": {c.name}, "zone": {c.zone}}, now)
		got := from.UTC().Format("01-02 15:04")
		if !to.IsZero() {
			got += to.UTC().Format(" 01-02 15:04")
		}
		if got != c.want || err != nil {
			t.Errorf("%v: %s, %v", c, got, err)
		}
	}
	if _, _, err := readBounds(url.Values{"from": {"today"}, "zone": {"Vienna"}}, time.Now()); err == nil {
		t.Error("an unknown zone is accepted")
	}
}

func TestABranchThatTheIntervalSwitchesOffIsNotRead(t *testing.T) {
	read := false
	e := engine.New(engine.Options{Readings: func() engine.Readings {
		return func(engine.Recorded, func(*engine.StreamBatch) bool) error {
			read = true
			return nil
		}
	}})
	if err := e.Execute("CREATE STREAM s (time TIMESTAMP, n DOUBLE)"); err != nil {
		t.Fatal(err)
	}
	for _, from := range []string{"7d", "1d"} {
		(&plant{t: t, e: e}).get("SELECT n FROM s WHERE :interval < INTERVAL 1 HOUR UNION ALL SELECT 1", "&from="+from)
		if read != (from == "1d") {
			t.Errorf("%s: read is %v", from, read)
		}
	}
}

func TestALimitChoosesAmongTheRowsInTheRange(t *testing.T) {
	p, day := newPlant(t, stops), plantRange(0, 24)
	const first = "SELECT time, id, state FROM m ORDER BY time LIMIT "
	got, notice := p.get("SELECT bigint(state_duration(state = 'run', time)) DIV 3600 FROM ("+first+"2)", day)
	if got != "[12]" || notice == "" {
		t.Errorf("%s hours, notice %q", got, notice)
	}
	// The mill's oldest state is not the one in which it began the day.
	got, notice = p.get(first+"1", day+"&format=chart&type=states")
	if strings.Contains(got, "mill") || notice == "" {
		t.Errorf("%s, notice %q", got, notice)
	}
}
