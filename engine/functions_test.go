package engine_test

import (
	"fmt"
	"strings"
	"testing"

	"signalbox/engine"
	"signalbox/engine/column"
	"signalbox/engine/ddl"
	"signalbox/engine/plan"
)

const isFull = "CREATE FUNCTION is_full(p BIGINT, c BIGINT) RETURNS BOOLEAN RETURN c > 0 AND p >= c"

func rowsOfQuery(e *engine.Engine, query string) string {
	b, err := e.Query(query)
	if err != nil {
		return err.Error()
	}
	rows := make([]string, b.Len)
	for i := range rows {
		rows[i] = rowText(b, i)
	}
	return strings.Join(rows, ";")
}

// commitFiles applies a change, and returns its steps as text.
func commitFiles(t *testing.T, e *engine.Engine, script string, rules ...string) string {
	t.Helper()
	c := ddl.Change{SQL: []ddl.File{{Name: "f.sql", Text: script}}}
	for _, rule := range rules {
		c.Rules = append(c.Rules, ddl.File{Name: "rules.yaml", Text: "groups: [{name: g, rules: [{alert: A, " + rule + "}]}]"})
	}
	p, err := e.Plan(c)
	if err == nil {
		err = p.Commit()
	}
	if err != nil {
		t.Fatal(err)
	}

	var out []string
	for _, s := range p.Steps {
		out = append(out, s.Name+" "+string(s.Effect))
	}
	return strings.Join(out, "; ")
}

func withTariff(t *testing.T, functions ...string) *engine.Engine {
	e := newEngine(t, engine.DefaultOptions(), append(functions, "CREATE TABLE tariff (site STRING, cents BIGINT)")...)
	rows := column.NewBatch(&column.Schema{Time: -1, Fields: []column.Field{
		{Name: "site", Type: column.Of(column.String)}, {Name: "cents", Type: column.Of(column.BigInt)}}}, 2)
	rows.AppendRow(column.Str("mill"), column.I64(2))
	rows.AppendRow(column.Str("farm"), column.I64(3))
	if err := e.LoadTable("tariff", 1, rows); err != nil {
		t.Fatal(err)
	}
	return e
}

func TestFunctionsKeepNamesApart(t *testing.T) {
	e := withTariff(t,
		"CREATE FUNCTION price(site STRING) RETURN SELECT max(cents) FROM tariff t WHERE t.site = price.site",
		"CREATE FUNCTION hidden(site STRING) RETURN SELECT count(*) FROM tariff WHERE site = site",
		"CREATE FUNCTION dearer(n BIGINT) RETURN SELECT count(*) FROM (SELECT cents FROM tariff) WHERE cents > n",
		"CREATE FUNCTION twice(site STRING) RETURN price(site) + price(twice.site)",
		"CREATE FUNCTION shift(a ARRAY<INT>, n INT) RETURN transform(a, x -> x + n)",
		"CREATE FUNCTION own(x INT) RETURN transform(array(1), x -> x)[0] + x",
		"CREATE FUNCTION first_of(s STRUCT<a: INT>) RETURN s.a",
		"CREATE FUNCTION one() RETURN 1",
		"CREATE OR REPLACE FUNCTION band(v INT, low INT DEFAULT one() + 1 COMMENT 'x') COMMENT 'it''s low' RETURN v - low")

	for query, want := range map[string]string{
		"SELECT price(site) FROM tariff ORDER BY site":                                "3;2",
		"SELECT price(t.site) FROM tariff t ORDER BY site":                            "3;2",
		"SELECT price(tariff.site), twice(site) FROM tariff ORDER BY site":            "3,6;2,4",
		"SELECT price(site_1) + price(site) FROM (SELECT 'mill' site, 'farm' site_1)": "5",
		"SELECT hidden('mill')":                                                                      "2",
		"SELECT dearer(cents) FROM tariff ORDER BY cents":                                            "1;0",
		"SELECT dearer(price(site)) FROM tariff ORDER BY cents":                                      "1;0",
		"WITH tariff AS (SELECT 'mill' site, 99 cents) SELECT price(site), tariff.cents FROM tariff": "2,99",
		"SELECT shift(array(1), x)[0] FROM (SELECT 10 AS x)":                                         "11",
		"SELECT transform(array(10), x -> shift(array(1), x)[0])[0]":                                 "11",
		"SELECT own(5), first_of(struct(7 AS a))":                                                    "6,7",
		"SELECT count(*) FROM tariff GROUP BY one()":                                                 "2",
		"SELECT band(5), band(low => 1, v => 9), band(sum(cents)) FROM tariff":                       "3,8,3",
		"SELECT `band(5)` FROM (SELECT band(5))":                                                     "3",
	} {
		if got := rowsOfQuery(e, query); got != want {
			t.Errorf("%s: %s, want %s", query, got, want)
		}
	}
	if got := rowsOfQuery(e, "SHOW FUNCTIONS"); !strings.HasPrefix(got, "band,band(v INT, low INT DEFAULT one() + 1),it's low;dearer,") {
		t.Error(got)
	}
}

func TestFunctionsKeepTheNamesOfFields(t *testing.T) {
	e := withTariff(t,
		"CREATE FUNCTION point(a INT, b INT) RETURN struct(a, point.b, a + b, struct(a) AS inside)",
		"CREATE FUNCTION pair(a INT, b INT) RETURN (a, b)",
		"CREATE FUNCTION wrap(a ARRAY<INT>, n INT) RETURN transform(a, x -> struct(x, n))",
		"CREATE FUNCTION listed(s STRING, c BIGINT) RETURN (s, c) IN (SELECT site, cents FROM tariff)",
		"CREATE FUNCTION is_origin(a INT, b INT) RETURN (a, b) = (0, 0) AND (a, b) IN ((0, 0), (1, 1))")

	for query, want := range map[string]string{
		"SELECT to_json(point(1, 2))":                            `{"a":1,"b":2,"col3":3,"inside":{"a":1}}`,
		"SELECT pair(1, 2).b":                                    "2",
		"SELECT to_json(wrap(array(1), x)) FROM (SELECT 5 AS x)": `[{"x":1,"n":5}]`,
		"SELECT listed('mill', 2), listed('mill', 3)":            "1,0",
		"SELECT is_origin(0, 0), is_origin(0, 1)":                "1,0",
	} {
		if got := rowsOfQuery(e, query); got != want {
			t.Errorf("%s: %s, want %s", query, got, want)
		}
	}
}

func TestSubqueriesOfFunctionsReadWhatTheCallerMeans(t *testing.T) {
	e := withTariff(t,
		"CREATE FUNCTION price(s STRING) RETURN SELECT max(cents) FROM tariff WHERE site = s",
		"CREATE FUNCTION dearer(n BIGINT) RETURN SELECT count(*) FROM tariff WHERE cents > n",
		"CREATE FUNCTION shift(a ARRAY<INT>, n INT) RETURN transform(a, x -> x + n)",
		"CREATE STREAMING TABLE t AS SELECT time, shift(array(10), price(route)) AS a FROM STREAM bus")
	e = throughSnapshot(t, e, engine.DefaultOptions())

	const ranked = " AND row_number() OVER (ORDER BY site) > 0"
	for query, want := range map[string]string{
		"SELECT shift(array(10), price('mill'))[0], price('farm')":                         "12,3",
		"SELECT shift(array(10), price(site))[0] FROM tariff ORDER BY site":                "13;12",
		"SELECT transform(array(10), cents -> cents + (SELECT max(cents) FROM tariff))[0]": "13",
		"SELECT sum(shift(array(10), price(site))[0]) FROM tariff":                         "25",
		"SELECT site FROM tariff QUALIFY dearer(cents) > 0" + ranked:                       "mill",
	} {
		if got := rowsOfQuery(e, query); got != want {
			t.Errorf("%s: %s, want %s", query, got, want)
		}
	}

	for query, want := range map[string]string{
		"SELECT transform(array('farm'), site -> price(site)) FROM tariff":         "lambda variable `site`",
		"SELECT sum(transform(array(0), cents -> dearer(cents))[0]) FROM tariff":   "lambda variable `cents`",
		"SELECT filter(array('farm'), s -> s IN (SELECT site FROM tariff))":        "lambda variable `s`",
		"SELECT 5 - cents AS cents FROM tariff QUALIFY dearer(cents) > 0" + ranked: "the alias cents cannot be",
		"SELECT 5 - cents AS cents FROM tariff ORDER BY dearer(cents)":             "the alias cents cannot be",
	} {
		if got := rowsOfQuery(e, query); !strings.Contains(got, want) {
			t.Errorf("%s: %s, want an error with %s", query, got, want)
		}
	}
}

func TestFunctionErrors(t *testing.T) {
	chain := func(n int, body string) string {
		script := "CREATE FUNCTION f0(x INT) RETURN x"
		for i := 1; i < n; i++ {
			script += fmt.Sprintf(";CREATE FUNCTION f%d(x INT) RETURN "+body, i, i-1)
		}
		return script
	}
	const table = "CREATE STREAMING TABLE t AS SELECT "

	for script, want := range map[string]string{
		"CREATE FUNCTION abs(x INT) RETURN x":                                        "abs is built in",
		"CREATE FUNCTION f(x INT, X INT) RETURN x":                                   "declared twice",
		"CREATE FUNCTION f() RETURN 1; CREATE FUNCTION F() RETURN 2":                 "declared twice",
		"CREATE FUNCTION f(x INT) RETURN g(x); CREATE FUNCTION g(x INT) RETURN f(x)": "depends on itself (f, g, f)",
		"CREATE FUNCTION f(Current_Date DATE) RETURN current_date":                   "would read the clock",
		"CREATE FUNCTION f(a ARRAY<INT>) RETURN arrays_zip(a, a)":                    "write zip_with",
		"CREATE FUNCTION f(x INT) RETURN sum(x)":                                     "cannot use sum",
		"CREATE FUNCTION f(x INT) RETURN speed":                                      "`speed` is no parameter of f(x INT)",
		"CREATE FUNCTION f(x INT DEFAULT y) RETURN x":                                "no column `y`",
		"CREATE FUNCTION f() RETURN SELECT 1 FROM nowhere":                           "nowhere",
		"CREATE FUNCTION f(x INT) RETURN SELECT max(x) FROM tariff":                  "needs a column",
		"CREATE FUNCTION f() RETURN SELECT max(id) FROM range(3)":                    "name them",
		"CREATE FUNCTION f() RETURNS TABLE (a INT) RETURN SELECT 1":                  "returns one value",
		"DROP TABLE tariff":                                                                "the function price would not work any more",
		"DROP FUNCTION is_full":                                                            "it calls the function is_full, which this change drops",
		"CREATE FUNCTION is_full(p BIGINT) RETURN p > 1":                                   "crowded would not work any more",
		table + "is_full(1) FROM STREAM bus":                                               "the argument c is missing",
		table + "is_full(1, p => 1) FROM STREAM bus":                                       "given twice",
		table + "is_full(c => 1, 1) FROM STREAM bus":                                       "follows a named one",
		table + "is_full(1, 2) OVER () FROM STREAM bus":                                    "not an aggregate",
		table + "price(max(route)) FROM STREAM bus":                                        "max cannot be the argument s",
		table + "* FROM STREAM bus, is_full(1, 2)":                                         "not rows",
		chain(40, "f%[2]d(f%[2]d(x) + x)"):                                                 "MaxExpansion",
		chain(100, "f%d(x)"):                                                               "MaxNesting",
		"CREATE FUNCTION f(\nx INT) RETURN x;\n" + table + "\nf(array(1)) FROM STREAM bus": "(in the function f at f.sql:2, called in line 4)",
	} {
		e := withTariff(t, isFull, "CREATE FUNCTION price(s STRING) RETURN SELECT max(cents) FROM tariff WHERE site = s",
			"CREATE STREAMING TABLE crowded AS SELECT time FROM STREAM bus WHERE is_full(passengers, capacity)")
		_, err := e.Plan(ddl.Change{SQL: []ddl.File{{Name: "f.sql", Text: script}}})
		if got := fmt.Sprint(err); !strings.Contains(got, want) || (strings.Count(got, "error:") > 1 && want != "MaxNesting") {
			t.Errorf("%.100s: %.600s, want one error with %s", script, got, want)
		}
	}

	if err := engine.New(engine.Options{Level: 8}).Execute(isFull); !strings.Contains(fmt.Sprint(err), "feature level 9") {
		t.Errorf("at level 8: %v", err)
	}
}

func TestEditingAFunctionEditsItsReaders(t *testing.T) {
	const (
		inPlace = "capacity > 0 AND passengers >= capacity"
		call    = "is_full(passengers, capacity)"
		tables  = "CREATE STREAMING TABLE counts OPTIONS (mode 'update') AS SELECT bus, count(*) AS n FROM STREAM bus WHERE %s GROUP BY bus;" +
			"CREATE STREAMING TABLE flags AS SELECT time, %[1]s AS f FROM STREAM bus;"
		rule = "from: bus, by: [bus], expr: '%s'"
	)
	opt := engine.DefaultOptions()
	e := newEngine(t, opt)
	index := uint64(0)
	read := func(passengers int64) string {
		index++
		rows := busBatch([]busRow{{t: int64(index) * 1e6, bus: "a", passengers: &passengers, capacity: i64(10)}})
		apply(t, e, &engine.Input{Index: index, Time: int64(index) * 1e6, Batches: []engine.StreamBatch{{Stream: "bus", Rows: rows}}})
		return rowsOfQuery(e, "SELECT n FROM counts") + " " + rowsOfQuery(e, "SELECT state FROM alerts")
	}
	expect := func(got, want string) {
		t.Helper()
		if got != want {
			t.Fatalf("%s, want %s", got, want)
		}
	}

	commitFiles(t, e, fmt.Sprintf(tables, inPlace), fmt.Sprintf(rule, inPlace))
	expect(read(10), "1 firing")

	withCalls := fmt.Sprintf(tables, call) + isFull
	expect(commitFiles(t, e, withCalls, fmt.Sprintf(rule, call)), "counts keeps its state; flags keeps its state; g/A changes; is_full new")
	expect(read(10), "2 firing")

	e = throughSnapshot(t, e, opt)
	expect(commitFiles(t, e, withCalls, fmt.Sprintf(rule, call)), "counts unchanged; flags unchanged; g/A unchanged; is_full unchanged")
	expect(rowsOfQuery(e, "SELECT count(*) FROM `$declarations` WHERE text LIKE '%is_full(%' AND expanded NOT LIKE '%is_full%'"), "3")

	expect(commitFiles(t, e, strings.Replace(isFull, "p >= c", "p >= c + 5", 1)), "counts starts empty; flags changes; g/A changes; is_full changes")
	expect(read(20), "1 firing")
	if got := read(10); strings.Contains(got, "firing") || got[0] != '1' {
		t.Fatal(got)
	}

	commitFiles(t, e, fmt.Sprintf(tables, inPlace)+"DROP FUNCTION is_full", fmt.Sprintf(rule, inPlace))
	expect(rowsOfQuery(e, "SHOW FUNCTIONS"), "")
}

func TestPlansAreRecognizedThroughCalls(t *testing.T) {
	const functions = `CREATE TABLE stops (stop STRING, lat DOUBLE, lon DOUBLE);
		CREATE FUNCTION near(a DOUBLE, b DOUBLE, c DOUBLE, d DOUBLE) RETURNS BOOLEAN RETURN geo_distance(a, b, c, d) < 50;
		CREATE FUNCTION local_day(t TIMESTAMP) RETURNS TIMESTAMP RETURN date_trunc('DAY', from_utc_timestamp(t, 'Europe/Helsinki'));
		CREATE FUNCTION follows(a STRING, b STRING, s TIMESTAMP, t TIMESTAMP) RETURNS BOOLEAN
		RETURN a = b AND t BETWEEN s AND s + INTERVAL 1 MINUTE;
		CREATE FUNCTION last_instant(w STRUCT<start: TIMESTAMP, end: TIMESTAMP>) RETURNS TIMESTAMP RETURN window_time(w);
		CREATE FUNCTION lat_of(route STRING) RETURNS DOUBLE RETURN SELECT max(lat) FROM stops WHERE stop = route;
		CREATE FUNCTION top_lat(stop STRING) RETURNS DOUBLE RETURN SELECT max(lat) FROM stops s WHERE s.stop = top_lat.stop`
	const watermark = "STREAM bus WATERMARK time DELAY OF INTERVAL 1 SECOND"

	for _, c := range []struct{ query, call, inPlace string }{
		{"SELECT time, stop FROM STREAM bus JOIN stops ON %s", "near(speed, speed, lat, lon)", "geo_distance(speed, speed, lat, lon) < 50"},
		{"SELECT %s AS day, bus, count(*) AS n FROM " + watermark + " GROUP BY %[1]s, bus",
			"local_day(time)", "date_trunc('DAY', from_utc_timestamp(time, 'Europe/Helsinki'))"},
		{"SELECT a.time FROM " + watermark + " a JOIN " + watermark + " b ON %s",
			"follows(a.bus, b.bus, a.time, b.time)", "a.bus = b.bus AND b.time BETWEEN a.time AND a.time + INTERVAL 1 MINUTE"},
		{"SELECT window.start AS hour, sum(n) AS n FROM (SELECT %s AS t, n FROM (SELECT window, count(*) AS n FROM " + watermark +
			" GROUP BY window(time, '1 minute'))) GROUP BY window(t, '1 hour')", "last_instant(window)", "window_time(window)"},
		{"SELECT time, %s AS l FROM STREAM bus", "lat_of(route)", "(SELECT max(lat) FROM stops WHERE stop = route)"},
		{"SELECT time, %s AS l FROM (SELECT time, route AS stop FROM STREAM bus) b", "top_lat(stop)",
			"(SELECT max(lat) FROM stops s WHERE s.stop = b.stop)"},
	} {
		describe := func(expression string) (*plan.Meaning, string) {
			e := newEngine(t, engine.DefaultOptions(), functions, "CREATE STREAMING TABLE t AS "+fmt.Sprintf(c.query, expression))
			all := throughSnapshot(t, e, engine.DefaultOptions()).Tables()
			table := all[len(all)-1]
			return plan.MeaningOf(table.Plan), fmt.Sprint(table.Time, table.Key, table.Mode, table.Changelog, table.Notes)
		}
		gotPlan, got := describe(c.call)
		wantPlan, want := describe(c.inPlace)
		if !gotPlan.Same(wantPlan) || got != want {
			t.Errorf("%s: %s, want %s and the same plan", c.call, got, want)
		}
	}
}

func TestAgentsGetExpandedSQL(t *testing.T) {
	e := engine.New(engine.DefaultOptions())
	commitFiles(t, e, `CREATE STREAM bus (time TIMESTAMP, id STRING, route STRING, n BIGINT) OPTIONS (key 'id', parked_when 'is_full(n, 9)');
		CREATE TABLE routes (route STRING, note STRING, seats BIGINT);
		CREATE FUNCTION seats_of(route STRING) RETURN SELECT max(seats) FROM routes r WHERE r.route = seats_of.route;
		CREATE STREAMING TABLE q AS SELECT time, id, n, seats_of(route) AS seats FROM STREAM bus;`+isFull,
		"from: q, by: [id], expr: 'is_full(n, seats)', on_board: true")

	program, err := e.OnBoard().Encode()
	if err != nil {
		t.Fatal(err)
	}
	if err := engine.New(engine.Options{Level: 8}).Install(program); err != nil {
		t.Fatal(err)
	}
	if !strings.Contains(string(program), "seats > 0 AND n >= seats") {
		t.Errorf("%q", program)
	}
}

func TestABranchJoinsEarlierRowsThroughAFunction(t *testing.T) {
	e := withTariff(t, "CREATE FUNCTION doubled(n BIGINT) RETURN n * 2")
	commitFiles(t, e, "CREATE STREAMING TABLE bill AS SELECT time, doubled(cents) AS cents FROM STREAM bus JOIN tariff ON bus = site")

	p, err := e.Plan(ddl.Change{})
	if err != nil {
		t.Fatal(err)
	}
	branch, err := p.NewBranch(engine.BranchOptions{Names: []string{"bill"}})
	if err != nil {
		t.Fatal(err)
	}

	earlier := column.NewBatch(branch.Schema("tariff"), 1)
	earlier.AppendRow(column.Str("mill"), column.I64(7))
	if err := branch.LoadTable("tariff", 2, earlier); err != nil {
		t.Fatal(err)
	}

	rows := busBatch([]busRow{{t: 1e6, bus: "mill"}})
	apply(t, branch, &engine.Input{Index: 3, Time: 1e6, Batches: []engine.StreamBatch{{Stream: "bus", Rows: rows}}})
	if got := rowsOfQuery(branch, "SELECT cents FROM bill"); got != "14" {
		t.Errorf("%s, want 14", got)
	}
}

func TestAColumnDoesNotTakeTheNameOfAParameterUnnoticed(t *testing.T) {
	const (
		bare      = "CREATE FUNCTION price(place STRING) RETURN SELECT max(cents) FROM tariff WHERE site = place;"
		qualified = "CREATE FUNCTION price(place STRING) RETURN SELECT max(cents) FROM tariff WHERE site = price.place;"
		without   = "CREATE TABLE tariff (site STRING, cents BIGINT);"
		with      = "CREATE TABLE tariff (site STRING, cents BIGINT, Place STRING);"
	)
	for _, c := range []struct {
		running, change string
		refused         bool
	}{
		{without + bare, with, true},
		{without + bare, with + bare, true},
		{with + bare, without, true},
		{without + bare, with + qualified, false},
		{without + qualified, with, false},
		{with + bare, with + bare, false},
		{without + bare, "CREATE TABLE tariff (site STRING, cents BIGINT, note STRING)", false},
		{without + "CREATE FUNCTION above(place BIGINT) RETURN place + (SELECT max(cents) FROM tariff)", with, false},
	} {
		e := engine.New(engine.DefaultOptions())
		commitFiles(t, e, c.running)

		_, err := e.Plan(ddl.Change{SQL: []ddl.File{{Text: c.change}}})
		if c.refused != (err != nil) || (c.refused && !strings.Contains(err.Error(), "write price.place")) {
			t.Errorf("%s after %s: %v", c.change, c.running, err)
		}
	}
}

func TestAFunctionWorksWhereverItsValueWould(t *testing.T) {
	e := withTariff(t,
		"CREATE FUNCTION price(s STRING) RETURN SELECT cents FROM tariff WHERE site = s",
		"CREATE FUNCTION checksum(frame STRING, variant STRING) RETURN crc(unhex(frame), variant)",
		"CREATE FUNCTION part(t TIMESTAMP, field STRING) RETURN date_part(field, t) + 0",
		"CREATE FUNCTION quantile(cents DOUBLE) RETURN SELECT percentile(t.cents, quantile.cents) FROM tariff t",
		"CREATE FUNCTION due(t TIMESTAMP, grace INTERVAL DAY TO SECOND) RETURN t + grace",
		"CREATE FUNCTION lat(p ARRAY<STRUCT<lat: INT, lon: INT>>) RETURN p[0].lat")

	const from = " FROM VALUES ('farm', 6), ('mill', 6), ('mill', 2), ('shed', 1) AS t(s, v) "
	checkAnswers(t, e, map[string]string{
		"SELECT price(s), count(*)" + from + "GROUP BY price(s) ORDER BY price(s)":      "NULL,1;2,2;3,1",
		"SELECT s, sum(v) DIV price(s)" + from + "GROUP BY s ORDER BY s":                "farm,2;mill,4;shed,NULL",
		"SELECT s" + from + "ORDER BY price(s), v":                                      "shed;mill;mill;farm",
		"SELECT DISTINCT s" + from + "ORDER BY price(s)":                                "shed;mill;farm",
		"SELECT DISTINCT price(s)" + from + "ORDER BY price(s) DESC":                    "3;2;NULL",
		"SELECT s, site" + from + "LEFT JOIN tariff ON cents > price(s) ORDER BY s, v":  "farm,NULL;mill,farm;mill,farm;shed,NULL",
		"SELECT price(s)" + from + "GROUP BY v":                                         "!MISSING_AGGREGATION",
		"SELECT checksum('313233343536373839', 'CRC-16/MODBUS'), quantile(0.5)":         "19255,2.5",
		"SELECT part(TIMESTAMP '2026-03-02 08:15:00Z', 'minute')":                       "15",
		"SELECT part(now(), s)" + from:                                                  "!must be a constant",
		"SELECT due(now(), '5 minutes')":                                                "!the argument grace of due is '5 minutes'",
		"SELECT lat(array(struct(1 AS lon, 2 AS lat)))":                                 "!has the field `lon` at another position",
		"SELECT lat(array(struct(1, 2))), lat(array(struct(3 AS lat, 4 AS longitude)))": "1,3",
	})

	for declaration, want := range map[string]string{
		"f(n INT DEFAULT 'many') RETURN n":                                   "the DEFAULT of n is 'many'",
		"f(a INT, b INT) RETURNS STRUCT<a: INT, b: INT> RETURN struct(b, a)": "the result of f has the field `b`",
		"f(frame BINARY) RETURN crc(frame, 'CRC-99')":                        "CRC_VARIANT",
		"f(field STRING) RETURN date_part(field, nothing)":                   "`nothing` is no parameter",
	} {
		if err := e.Execute("CREATE FUNCTION " + declaration); err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("%s: %v, want %s", declaration, err, want)
		}
	}
}
