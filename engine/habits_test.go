package engine_test

import (
	"fmt"
	"math"
	"strings"
	"testing"

	"signalbox/engine"
	"signalbox/engine/ddl"
)

// TestFunctionsOfOtherSystems: the error says what to write, with the columns of the query, and that works.
func TestFunctionsOfOtherSystems(t *testing.T) {
	e := newEngine(t, engine.DefaultOptions())
	const plain, grouped, window = "SELECT time, %s AS x FROM STREAM bus", "SELECT %s AS x FROM STREAM bus WATERMARK time DELAY OF INTERVAL 1 SECOND GROUP BY window(time, '1 minute'), bus",
		"SELECT count(*) AS x FROM STREAM bus WATERMARK time DELAY OF INTERVAL 1 SECOND GROUP BY %s, bus"
	for _, c := range []struct{ query, from, to string }{
		{plain, "previous(passengers, bus)", "lag(passengers) OVER (PARTITION BY bus ORDER BY time)"},
		{plain, "previous(passengers, 2, bus, route)", "lag(passengers, 2) OVER (PARTITION BY bus, route ORDER BY time)"},
		{plain, "previous(previous(passengers, route), route)", "lag(passengers, 2) OVER (PARTITION BY route ORDER BY time)"},
		{plain, "had_changed(concat(route, ',)'), bus)", "NOT concat(route, ',)') <=> lag(concat(route, ',)')) OVER (PARTITION BY bus ORDER BY time)"},
		{plain, "had_changed(true, route)", "NOT route <=> lag(route) OVER (PARTITION BY bus ORDER BY time)"},
		{plain, "difference(passengers)", "passengers - lag(passengers) OVER (PARTITION BY bus ORDER BY time)"},
		{plain, "moving_average(passengers, 5)", "avg(passengers) OVER (PARTITION BY bus ORDER BY time ROWS 4 PRECEDING)"},
		{plain, "iif(passengers > 3, 1, 2)", "if(passengers > 3, 1, 2)"},
		{plain, "anomaly(passengers)", "anomaly(passengers) OVER (PARTITION BY bus ORDER BY time ROWS 99 PRECEDING)"},
		{plain, "zscore(passengers)", "anomaly(passengers) OVER (PARTITION BY bus ORDER BY time ROWS 99 PRECEDING)"},
		{plain, "forecast(passengers, 1)", "forecast(passengers, 1) OVER (PARTITION BY bus ORDER BY time)"},
		{plain, "holt_winters(passengers)", "forecast(passengers, 1, 24) OVER (PARTITION BY bus ORDER BY time)"},
		{grouped, "counter_rate(passengers, time)", "rate_per_second(passengers, time)"},
		{grouped, "latest_by_offset(passengers)", "max_by(passengers, time)"},
		{grouped, "first(passengers, time)", "min_by(passengers, time)"},
		{grouped, "tumble_start(time, INTERVAL '1' MINUTE)", "window.start"},
		{grouped, "window_start", "window.start"},
		{window, "tumble(time, INTERVAL '1' MINUTE)", "window(time, '1 minute')"},
		{window, "hop(time, INTERVAL '5' SECOND, INTERVAL '1' HOUR)", "window(time, '1 hour', '5 seconds')"},
		{window, "session(time, INTERVAL '90' SECOND)", "session_window(time, '90 seconds')"},
		{window, "date_bin(INTERVAL '1' MINUTE, time)", "time_bucket(INTERVAL '1' MINUTE, time)"},
		{plain, "json_value(route, '$.a')", "get_json_object(route, '$.a')"},
		{plain, "convert(INT, passengers)", "CAST(passengers AS INT)"},
		{plain, "convert_tz(time, 'UTC', 'Europe/Helsinki')", "from_utc_timestamp(time, 'Europe/Helsinki')"},
		{plain, "lag(passengers)", "lag(passengers) OVER (PARTITION BY bus ORDER BY time)"},
		{plain, "isnull(passengers, 0)", "coalesce(passengers, 0)"},
		{grouped, "group_concat(route)", "string_agg(route, ',')"},
		{grouped, "derivative(mean(passengers), 1)", "regr_slope(passengers, unix_timestamp(time))"},
		{grouped, "histogram_quantile(0.9, passengers)", "percentile_approx(passengers, 0.9)"},
		{grouped, "route", "max_by(route, time)"},
		{grouped, `max("passengers")`, "passengers"},
		{plain + ` WHERE "passengers" > 3`, "route", "passengers"},
	} {
		wrong := "CREATE STREAMING TABLE x AS " + strings.Replace(c.query, "%s", c.from, 1)
		if err := e.Execute(wrong); err == nil || !strings.Contains(err.Error(), "write "+c.to) && !strings.Contains(err.Error(), "or "+c.to) {
			t.Errorf("%s: %v, want %s", wrong, err, c.to)
		}
		right := "CREATE STREAMING TABLE x AS " + strings.NewReplacer("%s", c.to, `"`, "").Replace(c.query)
		if strings.Contains(c.query, `"`) || strings.Contains(c.from, `"`) {
			continue
		}
		if err := e.Execute(right + "; DROP STREAMING TABLE x"); err != nil {
			t.Errorf("%s: %v", right, err)
		}
	}
	if err := e.Execute(`CREATE STREAMING TABLE x AS SELECT time FROM STREAM bus WHERE route = "passengers"`); err != nil {
		t.Error(err) // a text as Spark has it
	}
}

// TestHintsGiveTheAnswer: what an error suggests is what the other system would have said, for a bus that reads 10, 20, 15 and 45 every ten seconds.
func TestHintsGiveTheAnswer(t *testing.T) {
	base := 1_700_000_040 * second
	for _, c := range []struct {
		call string
		want float64
	}{
		{"derivative(passengers)", 1}, {"deriv(passengers[1m])", 1}, {"predict_linear(passengers[1m], 60)", 97.5}, {"non_negative_derivative(passengers)", 55. / 30},
		{"rate(passengers[1m])", 55. / 30}, {"increase(passengers[1m])", 55}, {"delta(passengers[1m])", 35}, {"average(passengers)", 22.5}, {"quantile_over_time(0.5, passengers[1m])", 15},
		{"last_over_time(passengers[1m])", 45}, {"spread(passengers)", 35}, {"twa(passengers)", (15 + 17.5 + 30) / 3.}, {"latest_by_offset(passengers)", 45},
	} {
		e := newEngine(t, engine.DefaultOptions())
		query := "CREATE STREAMING TABLE x AS SELECT CAST(%s AS DOUBLE) AS x FROM STREAM bus WATERMARK time DELAY OF INTERVAL 1 SECOND GROUP BY window(time, '1 minute'), bus"
		_, hint, _ := strings.Cut(fmt.Sprint(e.Execute(strings.Replace(query, "%s", c.call, 1))), "; write ")
		hint, _, _ = strings.Cut(hint, ", the slope")
		if err := e.Execute(strings.Replace(query, "%s", hint, 1)); err != nil {
			t.Errorf("%s: %q: %v", c.call, hint, err)
			continue
		}
		var rows []busRow
		for i, p := range []int64{10, 20, 15, 45} {
			rows = append(rows, busRow{t: base + int64(i)*10*second, bus: "a", passengers: new(p)})
		}
		apply(t, e, busInput(1, 1, rows...))
		got := apply(t, e, &engine.Input{Index: 2, Time: 2, End: true}).Changes[0].Rows.Row(0)[0].F
		if math.Abs(got-c.want) > 1e-9 {
			t.Errorf("%s: %s gives %v, want %v", c.call, hint, got, c.want)
		}
	}
}

// TestAnEmptyDay: a query that counts days and joins them with later ones is told to give the counts a table, and that finds the day without a reading.
func TestAnEmptyDay(t *testing.T) {
	e := newEngine(t, engine.DefaultOptions())
	const (
		counts = "SELECT window.start AS day, bus, count(*) AS n FROM STREAM bus WATERMARK time DELAY OF INTERVAL 10 SECONDS GROUP BY window(time, '1 day'), bus"
		ask    = "SELECT a.day + INTERVAL 1 DAY AS day, coalesce(b.n, 0) AS n FROM %s a LEFT JOIN counts b ON b.bus = a.bus AND b.day = a.day + INTERVAL 1 DAY WHERE coalesce(b.n, 0) < a.n AND a.day + INTERVAL 2 DAYS <= now()"
	)
	err := e.Execute("CREATE STREAMING TABLE less AS WITH counts AS (" + counts + ") " + strings.Replace(ask, "%s", "counts", 1))
	const table, from = "CREATE STREAMING TABLE counts OPTIONS (mode 'update') AS ", "STREAM counts"
	if err == nil || !strings.Contains(err.Error(), table) || !strings.Contains(err.Error(), "FROM "+from+" a LEFT JOIN counts b") {
		t.Fatal(err)
	}
	if err := e.Execute(table + counts + "; CREATE STREAMING TABLE less AS " + strings.Replace(ask, "%s", from, 1)); err != nil {
		t.Fatal(err)
	}
	const day = 24 * 3600 * second
	for i, at := range []int64{0, 1, 2 * day, 4 * day} { // nothing on the days 1 and 3
		in := busInput(uint64(i+1), 1, busRow{t: 19_700*day + at, bus: "a"})
		in.Time = 19_700*day + at
		apply(t, e, in)
	}
	rows, err := e.Query("SELECT CAST(datediff(day, DATE'2023-12-09') AS BIGINT) AS day, n FROM less ORDER BY day")
	if err != nil || fmt.Sprint(rows.Cols[0].I64[:rows.Len], rows.Cols[1].I64[:rows.Len]) != "[1 3] [0 0]" {
		t.Errorf("%v, %v", rows, err)
	}
}

// TestRulesThatLookBack: the table that the error suggests is right, and the rule can be written from it.
func TestRulesThatLookBack(t *testing.T) {
	for _, call := range []string{"anomaly(speed)", "forecast(speed, 1, 24)", "avg_over_time(speed[5m])"} {
		for _, by := range []string{"", ", by: [bus]", ", by: [bus, route]"} {
			e := newEngine(t, engine.DefaultOptions())
			rule := func(from, expr string) error {
				_, err := e.Plan(ddl.Change{Rules: []ddl.File{{Name: "r.yaml", Text: "groups: [{name: g, rules: [{alert: Odd, from: " + from + ", expr: '" + expr + " > 3'" + by + "}]}]"}}})
				return err
			}
			err := rule("bus", call)
			_, table, ok := strings.Cut(fmt.Sprint(err), "in expr: ")
			if !ok {
				t.Errorf("%s%s: %v", call, by, err)
				continue
			}
			if err := e.Execute(table); err != nil {
				t.Errorf("%s: %v", table, err)
			} else if err := rule(strings.Fields(table)[3], "value"); err != nil {
				t.Errorf("%s: %v", table, err)
			}
		}
	}
}

// TestMistakes: what would give no rows, or NULL in all of them, is refused, and the error says what to write.
func TestMistakes(t *testing.T) {
	e := newEngine(t, engine.DefaultOptions())
	for query, hint := range map[string]string{
		"SELECT time FROM STREAM `$health`":                                       "only alert rules",
		`SELECT "bus" AS x, time FROM STREAM bus`:                                 "write `bus`",
		`SELECT time FROM STREAM bus WHERE route = NULL`:                          "write IS NULL",
		`SELECT time FROM STREAM bus WHERE route <> NULL`:                         "write IS NOT NULL",
		`SELECT date_trunc('hours', time) AS x FROM STREAM bus`:                   "write 'HOUR'",
		`SELECT date_trunc(time, HOUR) AS x FROM STREAM bus`:                      "date_trunc('HOUR', time)",
		`SELECT time FROM STREAM bus WHERE time > now() - 5m`:                     "INTERVAL 5 MINUTES",
		`SELECT time FROM STREAM bus HAVING passengers > 3`:                       "write WHERE",
		`SELECT bus, count(*) AS n FROM STREAM bus GROUP BY bus HAVING count > 3`: "write count(*)",
		`SELECT time FROM STREAM bus ASOF JOIN STREAM bus b ON b.bus = bus.bus`:   "deploy/cookbook/latest/as-of-join",
		`SELECT bus, FROM STREAM bus`:                                             "remove the comma",
		`SELECT passengers::text AS x FROM STREAM bus`:                            "write STRING",
		`SELECT route->>'a' AS x FROM STREAM bus`:                                 "get_json_object",
		`SELECT time FROM STREAM bus WHERE route ~ 'a' `:                          "RLIKE",
		`SELECT time FROM STREAM bus WHERE route = 'a' && bus = 'b'`:              "write AND",
		`SELECT time FROM STREAM bus WATERMARK 10 SECONDS`:                        "DELAY OF INTERVAL",
		`SELECT bus, sum(passengers) FILTER WHERE speed > 1 FROM STREAM bus`:      "FILTER (WHERE",
		`SELECT INTERVAL '1' HOUR / INTERVAL '1' MINUTE AS x FROM STREAM bus`:     "AS BIGINT",
		`SELECT window.start AS s, count(*) AS n FROM STREAM bus GROUP BY route`:  "window(time, '1 minute')",
	} {
		if err := e.Execute("CREATE STREAMING TABLE x AS " + query); err == nil || !strings.Contains(err.Error(), hint) {
			t.Errorf("%s: %v, want %q", query, err, hint)
		}
	}
}
