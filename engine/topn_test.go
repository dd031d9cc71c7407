package engine_test

import (
	"bytes"
	"fmt"
	"math"
	"math/rand"
	"slices"
	"strings"
	"testing"

	"signalbox/engine"
	"signalbox/engine/column"
)

const (
	patientBus = "STREAM bus WATERMARK time DELAY OF INTERVAL 2 MINUTES" // randomRows are never that late
	newestRow  = "SELECT * FROM STREAM bus QUALIFY row_number() OVER (PARTITION BY bus ORDER BY time DESC) = 1"
	topThree   = "SELECT route, bus, time, passengers, row_number() OVER (PARTITION BY route ORDER BY passengers DESC) AS n " +
		"FROM STREAM bus QUALIFY n <= 3"
	distinctBuses = "SELECT window.start AS start, count(DISTINCT bus) AS n FROM " + patientBus + " GROUP BY window(time, '3 seconds')"
	smoothedSpeed = "SELECT time, ema(speed, 0.2) OVER k AS a, ema(passengers, INTERVAL 5 SECONDS) OVER k AS b FROM " +
		patientBus + " WINDOW k AS (PARTITION BY bus ORDER BY time)"
	someMinute = 1_700_000_040 * second
)

func sortedAnswer(t *testing.T, e *engine.Engine, query string) (rows []string) {
	t.Helper()
	b, err := e.Query(query)
	if err != nil {
		t.Fatal(err)
	}
	for i := range b.Len {
		rows = append(rows, rowText(b, i))
	}
	slices.Sort(rows)
	return rows
}

func busEntry(index int, rows ...busRow) *engine.Input {
	return &engine.Input{Index: uint64(index), Time: someMinute + int64(index)*10*second,
		Batches: []engine.StreamBatch{{Stream: "bus", Rows: busBatch(rows)}}}
}

// applyRandom feeds e, and beside it a copy that is restored from its snapshot before every entry. Both must agree.
func applyRandom(t *testing.T, e *engine.Engine) (all []busRow) {
	t.Helper()
	const entries = 12
	r, state := rand.New(rand.NewSource(7)), goldenBytes(t, e)
	for i := 1; i <= entries; i++ {
		rows := randomRows(r, 1+r.Intn(40), someMinute+int64(i)*10*second)
		all = append(all, rows...)
		restored, err := engine.Restore(bytes.NewReader(state), engine.DefaultOptions())
		if err != nil {
			t.Fatal(err)
		}
		in := busEntry(i, rows...)
		in.End = i == entries
		if want, got := lines(apply(t, e, in)), lines(apply(t, restored, in)); !slices.Equal(got, want) {
			t.Fatalf("entry %d after a restore:\n%q\nwant\n%q", i, got, want)
		}
		for k, table := range restored.Tables() {
			if want := e.Tables()[k].Counters; table.Counters != want {
				t.Fatalf("entry %d: %s counts %+v after a restore, want %+v", i, table.Name, table.Counters, want)
			}
		}
		if state = goldenBytes(t, restored); !bytes.Equal(state, goldenBytes(t, e)) {
			t.Fatalf("entry %d: the snapshot differs after a restore", i)
		}
	}
	return all
}

func TestTopNDistinctAndEMAEqualTheBatchAnswer(t *testing.T) {
	const distinct = "count(DISTINCT bus) AS a, count(DISTINCT bus, route) FILTER (WHERE speed > 20) AS b, count(DISTINCT speed) AS c"
	for name, query := range map[string]string{
		"newest":     newestRow,
		"top three":  topThree,
		"no key":     "SELECT bus, speed FROM STREAM bus QUALIFY 5 > row_number() OVER (ORDER BY route NULLS LAST, -speed)",
		"second":     "SELECT * FROM (" + topThree + ") WHERE n = 2",
		"filtered":   "SELECT bus, speed * 2 AS s FROM (" + newestRow + ") WHERE passengers > 20",
		"total":      "SELECT route, sum(passengers) AS p FROM (" + newestRow + ") GROUP BY route",
		"top of top": "SELECT bus FROM (" + newestRow + ") QUALIFY row_number() OVER (ORDER BY speed, bus) BETWEEN 1 AND 2",
		"recent":     "SELECT bus, time FROM (" + newestRow + ") WHERE time > now() - INTERVAL 1 SECOND",
		"join": "SELECT a.time, b.speed FROM STREAM bus a, STREAM bus b WHERE a.bus = b.bus AND b.time BETWEEN a.time AND " +
			"a.time + INTERVAL 9 SECONDS QUALIFY row_number() OVER (PARTITION BY a.time ORDER BY b.speed DESC, b.time) <= 1",
		"first ranks of a window": "SELECT time, bus, rank() OVER w AS r, row_number() OVER w > 0 AS n FROM " + patientBus +
			" WINDOW w AS (PARTITION BY window(time, '30 seconds') ORDER BY passengers % 9 DESC) QUALIFY r <= 6",
		"tumbling":       distinctBuses,
		"sliding":        "SELECT window.start AS s, " + distinct + " FROM " + patientBus + " GROUP BY window(time, '9 seconds', '3 seconds')",
		"session":        "SELECT route, " + distinct + " FROM " + patientBus + " GROUP BY session_window(time, '2 seconds'), route",
		"keyed":          "SELECT route, " + distinct + " FROM STREAM bus GROUP BY route",
		"distinct total": "SELECT count(DISTINCT r) AS n, sum(p) AS p FROM (SELECT max_by(route, time) AS r, max(passengers) AS p FROM STREAM bus GROUP BY bus)",
		"ema":            smoothedSpeed,
	} {
		t.Run(name, func(t *testing.T) {
			e := newEngine(t, engine.DefaultOptions(), strings.Replace(strings.TrimSuffix(busStream, ";"), "STREAM bus", "TABLE copy", 1),
				"CREATE STREAMING TABLE x AS "+query)
			if err := e.LoadTable("copy", 1, busBatch(applyRandom(t, e))); err != nil {
				t.Fatal(err)
			}
			want := sortedAnswer(t, e, strings.NewReplacer(patientBus, "copy", "STREAM bus", "copy").Replace(query))
			if got := sortedAnswer(t, e, "SELECT * FROM x"); !slices.Equal(got, want) || len(want) == 0 {
				t.Errorf("got\n%q\nwant\n%q", got, want)
			}
		})
	}
}

func TestTopNAndDistinctFollowLateReadings(t *testing.T) {
	const top = "SELECT * FROM STREAM w QUALIFY row_number() OVER (PARTITION BY route ORDER BY v DESC, start) <= 2"
	const windows = "SELECT window.start AS start, route, count(DISTINCT bus) AS n, avg(speed) AS v FROM %s GROUP BY window(time, '5 seconds'), route"
	e := newEngine(t, engine.DefaultOptions(),
		"CREATE STREAMING TABLE w OPTIONS (allowed_lateness '1 hour') AS "+fmt.Sprintf(windows, "STREAM bus WATERMARK time DELAY OF INTERVAL 0 SECONDS"),
		"CREATE STREAMING TABLE patient AS "+fmt.Sprintf(windows, patientBus),
		"CREATE STREAMING TABLE x AS "+top,
		"CREATE STREAMING TABLE total AS SELECT sum(n) AS n FROM STREAM x",
		"CREATE STREAMING TABLE routes OPTIONS (state_ttl '4 seconds') AS SELECT count(DISTINCT route) AS n FROM STREAM bus GROUP BY bus",
		"CREATE STREAMING TABLE expiring OPTIONS (state_ttl '4 seconds') AS "+newestRow)
	applyRandom(t, e)
	for table, query := range map[string]string{
		"w": "SELECT * FROM patient", "x": strings.Replace(top, "STREAM ", "", 1), "total": "SELECT sum(n) FROM x",
	} {
		if got, want := sortedAnswer(t, e, "SELECT * FROM "+table), sortedAnswer(t, e, query); !slices.Equal(got, want) {
			t.Errorf("%s has\n%q\nwant\n%q", table, got, want)
		}
	}
}

func TestTopNKeysExpireAndRetire(t *testing.T) {
	e := newEngine(t, engine.DefaultOptions(), "CREATE STREAMING TABLE x AS "+newestRow, "CREATE STREAMING TABLE y AS "+topThree)
	for _, table := range e.Tables() {
		if want := map[string][]string{"x": {"bus"}, "y": {"route", "n"}}[table.Name]; !slices.Equal(table.Key, want) {
			t.Errorf("%s has the key %q, want %q", table.Name, table.Key, want)
		}
	}
	step := func(index int, bus string, at int64, want ...string) {
		t.Helper()
		apply(t, e, busEntry(index, busRow{t: someMinute + at*second, bus: bus}))
		if got := sortedAnswer(t, e, "SELECT bus FROM x"); !slices.Equal(got, want) {
			t.Fatalf("entry %d: %q, want %q", index, got, want)
		}
	}
	step(1, "a", 0, "a")
	if err := e.Execute("CREATE STREAMING TABLE x OPTIONS (state_ttl '1 minute') AS " + newestRow); err != nil {
		t.Fatal(err)
	}
	step(2, "b", 30, "a", "b")
	step(3, "c", 70, "b", "c")
	if _, err := e.Retire("bus", map[string]string{"bus": "c"}, "sold"); err != nil {
		t.Fatal(err)
	}
	step(4, "a", 71, "a", "b")
}

func TestEMAValues(t *testing.T) {
	b, err := engine.New(engine.DefaultOptions()).Query(`SELECT ema(x, 0.25) OVER k, ema(x, INTERVAL 10 SECONDS) OVER k
		FROM VALUES (0, 8d), (5, NULL), (6, double('NaN')), (20, 16d), (25, 0d) AS v(s, x) WINDOW k AS (ORDER BY timestamp_seconds(s))`)
	if err != nil {
		t.Fatal(err)
	}
	for i, want := range [][]float64{{8, 8}, {8, 8}, {8, 8}, {10, 14}, {7.5, 14 / math.Sqrt2}} {
		if !slices.EqualFunc(b.Row(i), want, func(d column.Datum, x float64) bool { return math.Abs(d.F-x) < 1e-14 }) {
			t.Errorf("row %d is %s, want %v", i, rowText(b, i), want)
		}
	}
}

func TestNewOperatorsWaitForLevel3(t *testing.T) {
	for _, query := range []string{newestRow, distinctBuses, smoothedSpeed, "SELECT count(*) AS n FROM (" + newestRow + ")"} {
		e, create := newEngine(t, engine.Options{Level: 2}), "CREATE STREAMING TABLE x AS "+query
		if err := e.Execute(create); err == nil || !strings.Contains(err.Error(), "feature level 3") {
			t.Errorf("%s at level 2: %v", query, err)
		}
		e.Raise(3)
		if err := e.Execute(create); err != nil {
			t.Error(err)
		}
	}
}

func TestTopNAndEMARefusals(t *testing.T) {
	for declaration, want := range map[string]string{
		"OPTIONS (mode 'append') AS " + newestRow:                                       "mode update",
		"AS " + newestRow + "001":                                                       "MaxTopRows",
		"AS " + newestRow + " OR speed > 1":                                             "a limit",
		"AS SELECT n.bus FROM (" + newestRow + ") n JOIN STREAM bus b ON n.bus = b.bus": "their own streaming table",
		"AS " + distinctBuses + " QUALIFY row_number() OVER (ORDER BY n DESC) = 1":      "their own streaming table",
		"AS " + strings.Replace(smoothedSpeed, "0.2", "10", 1):                          "from 0 to 1",
		"AS " + strings.Replace(smoothedSpeed, "5 SECONDS", "0 SECONDS", 1):             "positive",
		"AS " + strings.Replace(smoothedSpeed, "BY time", "BY speed", 1):                "TIMESTAMP",
	} {
		err := newEngine(t, engine.DefaultOptions()).Execute("CREATE STREAMING TABLE x " + declaration)
		if err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("%s: %v, want %q", declaration, err, want)
		}
	}
}

// The hint is SQL that runs, once the inner query is filled in.
func TestAMonthlyMaximumOverWindowsGetsTheTwoTableForm(t *testing.T) {
	const inner = "SELECT window.start AS start, integral(speed, time) AS x FROM " + patientBus + " GROUP BY window(time, '15 minutes')"
	for _, options := range []string{"", "OPTIONS (mode 'append')"} {
		e := newEngine(t, engine.DefaultOptions())
		err := e.Execute("CREATE STREAMING TABLE m " + options + " AS SELECT date_trunc('MONTH', start) AS month, max(x) AS peak FROM (" + inner + ") GROUP BY 1")
		_, hint, ok := strings.Cut(fmt.Sprint(err), "two tables: ")
		if !ok {
			t.Fatalf("no hint: %v", err)
		}
		if err := e.Execute(strings.Replace(hint, "<the inner query>", inner, 1)); err != nil {
			t.Fatal(err)
		}
		applyRandom(t, e)
		got, want := sortedAnswer(t, e, "SELECT peak FROM monthly"), sortedAnswer(t, e, "SELECT max(x) FROM per_window")
		if !slices.Equal(got, want) {
			t.Errorf("the peak is %q, want %q", got, want)
		}
	}
}
