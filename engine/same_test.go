package engine_test

import (
	"flag"
	"fmt"
	"math/rand"
	"regexp"
	"slices"
	"strings"
	"testing"

	"signalbox/deploy/dev/sample"
	"signalbox/engine"
	"signalbox/engine/column"
)

// changingTables are what the queries of TestATableIsItsSelect read: the newest values of each bus, of which some leave, and a static table.
const changingTables = `CREATE TABLE lines (route STRING, line STRING, seats BIGINT);
CREATE STREAMING TABLE latest OPTIONS (mode 'update', state_ttl '20 seconds') AS
SELECT bus, max_by(route, time) AS route, max_by(passengers, time) AS p, max_by(speed, time) AS v, max(time) AS seen FROM STREAM bus GROUP BY bus;
CREATE STREAMING TABLE every AS SELECT time, bus, route, passengers, speed FROM STREAM bus;
CREATE STREAMING TABLE tens OPTIONS (allowed_lateness '40 seconds') AS
SELECT window.start AS start, bus, max(route) AS route, sum(passengers) AS p, avg(speed) AS v FROM STREAM bus WATERMARK time DELAY OF INTERVAL 5 SECONDS GROUP BY window(time, '10 seconds'), bus HAVING sum(passengers) < 90;`

// A streaming table is, after each entry, what its own SELECT answers now: over tables whose rows change and leave, with a static
// table that changes, and through snapshots.
func TestATableIsItsSelect(t *testing.T) {
	t.Parallel()
	for _, q := range []string{
		`SELECT sum(p) AS s, count(*) AS n, count(p) AS m FROM STREAM latest`,
		`SELECT route, sum(p) AS s, max(p) AS m, min(v) AS lo, median(v) AS med, count(DISTINCT p) AS d FROM STREAM latest GROUP BY route`,
		`SELECT route, max_by(bus, v) AS b, stddev(v) AS d, collect_list(bus) AS buses FROM STREAM latest WHERE v > 10 GROUP BY route HAVING count(*) > 1`,
		`SELECT DISTINCT route FROM STREAM latest WHERE p > 30`,
		`SELECT max(s) AS m, min(n) AS n FROM (SELECT route, sum(p) AS s, count(*) AS n FROM STREAM latest GROUP BY route)`,
		`SELECT l.bus, r.line, l.p FROM STREAM latest l JOIN lines r ON l.route = r.route WHERE l.p < r.seats`,
		`SELECT l.bus, r.line FROM STREAM latest l LEFT JOIN lines r ON l.route = r.route`,
		`SELECT bus, p FROM STREAM latest l WHERE NOT EXISTS (SELECT 1 FROM lines r WHERE r.route = l.route)`,
		`SELECT bus, p FROM STREAM latest WHERE p > 25`,
		`SELECT bus, explode(sequence(1, coalesce(p, 0) DIV 20)) AS i FROM STREAM latest`,
		`SELECT count(*) AS n, sum(p) AS s FROM STREAM latest WHERE seen > now() - INTERVAL 7 SECONDS`,
		`SELECT bus, seen FROM STREAM latest WHERE seen < now() - INTERVAL 7 SECONDS`,
		`SELECT a.bus, a.p, b.m FROM STREAM latest a JOIN (SELECT route, avg(p) AS m FROM latest GROUP BY route) b ON a.route = b.route WHERE a.p > b.m`,
		`SELECT bus, p FROM STREAM latest ORDER BY p DESC, bus LIMIT 3`,
		`SELECT bus, p - min(p) OVER (PARTITION BY route) AS d, rank() OVER (PARTITION BY route ORDER BY v) AS r FROM STREAM latest`,
		`SELECT bus, p FROM STREAM latest QUALIFY row_number() OVER (ORDER BY p DESC, bus) <= 3`,
		`SELECT a.route, count(*) AS n FROM STREAM latest a JOIN STREAM latest b ON a.route = b.route AND a.p < b.p GROUP BY a.route`,
		`SELECT route, bus FROM STREAM latest EXCEPT SELECT route, bus FROM latest WHERE p > 20`,
		`SELECT bus FROM STREAM latest WHERE p = (SELECT max(p) FROM latest)`,
		`SELECT bus, p FROM STREAM latest UNION ALL SELECT line, seats FROM lines`,
		// windows that late readings revise
		`SELECT sum(p) AS s, count(*) AS n, avg(v) AS v FROM STREAM tens`,
		`SELECT route, sum(p) AS s, max(p) AS m, min(v) AS lo, median(v) AS med, count(DISTINCT p) AS d, collect_set(p) AS q FROM STREAM tens WHERE p > 10 GROUP BY route HAVING count(*) > 1`,
		`SELECT route, p, v FROM STREAM tens WHERE p > 20`,
		`SELECT t.start, t.bus, r.line FROM STREAM tens t JOIN lines r ON t.route = r.route AND t.p < 40`,
		`SELECT r.line, sum(t.p) AS p FROM STREAM tens t JOIN lines r ON t.p % 3 = r.seats % 3 GROUP BY r.line`,
		`SELECT max(s) AS m FROM (SELECT route, sum(p) AS s FROM STREAM tens GROUP BY route)`,
		`SELECT i, count(*) AS n FROM (SELECT explode(sequence(1, coalesce(p, 0) DIV 20)) AS i FROM STREAM tens) GROUP BY i`,
		// what a query keeps itself
		`SELECT l.bus, r.line FROM (SELECT bus, max_by(route, time) AS route FROM STREAM bus GROUP BY bus) l JOIN lines r ON l.route = r.route`,
		`SELECT bus, n FROM (SELECT bus, count(*) AS n FROM STREAM bus GROUP BY bus) ORDER BY n DESC, bus LIMIT 3`,
		// readings that leave
		`SELECT count(*) AS n, sum(passengers) AS s FROM STREAM bus WHERE time > now() - INTERVAL 30 SECONDS`,
		`SELECT route, count(*) AS n, max(passengers) AS m FROM STREAM bus WHERE time > now() - INTERVAL 30 SECONDS AND time < now() - INTERVAL 10 SECONDS GROUP BY route`,
		`SELECT time, bus, passengers FROM STREAM bus WHERE time > now() - INTERVAL 30 SECONDS AND passengers > 5`,
		`SELECT bus, count(*) AS n FROM STREAM bus WHERE date_trunc('MINUTE', time) = date_trunc('MINUTE', now()) GROUP BY bus`,
	} {
		t.Run(q, func(t *testing.T) { ownSelect{q: q}.holds(t, 2, 200) })
	}
}

// TestATotalCountsEveryRow: also those that a table does not keep in memory.
func TestATotalCountsEveryRow(t *testing.T) {
	opt := engine.DefaultOptions()
	opt.ResultRows = 100
	e := newEngine(t, opt, changingTables+"CREATE STREAMING TABLE q AS SELECT route, count(*) AS n, sum(p) AS p FROM STREAM latest GROUP BY route")
	for i := range uint64(3) {
		rows := make([]busRow, 1000)
		for k := range rows {
			rows[k] = busRow{t: 1_700_000_000*second + int64(i), bus: fmt.Sprint("b", k), route: "r", passengers: new(int64(i))}
		}
		apply(t, e, &engine.Input{Index: i + 1, Time: int64(i) * second, Batches: []engine.StreamBatch{{Stream: "bus", Rows: busBatch(rows)}}})
		e = throughSnapshot(t, e, opt)
		if b, err := e.Query("SELECT n, p FROM q"); err != nil || b.Len != 1 || b.Cols[0].I64[0] != 1000 || b.Cols[1].I64[0] != 1000*int64(i) {
			t.Fatalf("entry %d: %v, %v", i, b, err)
		}
	}
	if err := e.Execute("CREATE STREAMING TABLE later AS SELECT count(*) AS n, sum(p) AS p FROM STREAM latest WHERE p > 0"); err != nil {
		t.Fatal(err)
	}
	apply(t, e, busInput(4, 4*second, busRow{t: 1_700_000_001 * second, bus: "b7", passengers: i64(0)}))
	if b, err := e.Query("SELECT n, p FROM later"); err != nil || b.Len != 1 || b.Cols[0].I64[0] != 999 || b.Cols[1].I64[0] != 1998 {
		t.Fatalf("a table that began later: %v, %v", b, err)
	}
}

// TestAViewSaysWhatItLacks: a table keeps its newest rows for others. A query that asks for more says so, and gives no shorter answer.
func TestAViewSaysWhatItLacks(t *testing.T) {
	opt := engine.DefaultOptions()
	opt.ResultRows = 50
	e := newEngine(t, opt, changingTables+`CREATE STREAMING TABLE short AS SELECT l.bus, count(*) AS n FROM STREAM latest l JOIN (SELECT bus FROM every WHERE time > now() - INTERVAL 10 SECONDS) e ON l.bus = e.bus GROUP BY l.bus;
		CREATE STREAMING TABLE long AS SELECT l.bus, count(*) AS n FROM STREAM latest l JOIN every e ON l.bus = e.bus GROUP BY l.bus`)
	for i := range int64(100) {
		at := 1_700_000_000*second + i*second
		apply(t, e, &engine.Input{Index: uint64(i + 1), Time: i * second, Clock: at, Batches: []engine.StreamBatch{{Stream: "bus", Rows: busBatch([]busRow{{t: at, bus: "b"}})}}})
		if i%30 == 10 {
			e = throughSnapshot(t, e, opt)
		}
	}
	rejected := allRows(t, e, "SELECT detail FROM `$rejected` UNION SELECT detail FROM `bus$rejected`")
	if n, err := e.Query("SELECT n FROM short"); err != nil || n.Len != 1 || n.Cols[0].I64[0] != 10 || !strings.Contains(rejected, "every has had more than 50 rows") || !strings.Contains(rejected, "WHERE time >") {
		t.Errorf("%v, %v, %s", n, err, rejected)
	}
}

// Windows over windows are emitted when they are over, and revised with the rows below: in the end they are their SELECT.
func TestWindowsOverWindowsAreTheirSelect(t *testing.T) {
	const tens = "FROM STREAM tens WATERMARK start DELAY OF INTERVAL 0 SECONDS "
	for _, q := range []string{
		`SELECT window.start AS start, sum(p) AS p, avg(v) AS v, count(*) AS n ` + tens + `GROUP BY window(start, '30 seconds')`,
		`SELECT window.start AS start, route, min(p) AS p, median(v) AS v, count(DISTINCT bus) AS n ` + tens + `GROUP BY window(start, '30 seconds', '10 seconds'), route`,
		`SELECT window.start AS start, bus, sum(p) AS p, max(v) AS v ` + tens + `GROUP BY window(start, '30 seconds', '20 seconds'), bus`,
		`SELECT date_trunc('MINUTE', start) AS start, route, stddev(p) AS p ` + tens + `WHERE p > 20 GROUP BY date_trunc('MINUTE', start), route HAVING count(*) > 2`,
		`SELECT window.start AS start, r.line, sum(t.p) AS p FROM STREAM tens WATERMARK start DELAY OF INTERVAL 0 SECONDS AS t JOIN lines r ON t.route = r.route GROUP BY window(start, '1 minute'), r.line`,
	} {
		t.Run(q, func(t *testing.T) { ownSelect{q: q}.holds(t, 3, 300) })
	}
}

// What remembers rows runs again when one of them is revised: it is its SELECT after each entry, or when its groups are over.
func TestWhatRemembersRowsIsItsSelect(t *testing.T) {
	t.Parallel()
	const tens = "FROM STREAM tens WATERMARK start DELAY OF INTERVAL 0 SECONDS "
	for _, q := range []string{
		`SELECT start, bus, p - lag(p) OVER (PARTITION BY bus ORDER BY start) AS more FROM STREAM tens`,
		`SELECT start, bus, avg(p) OVER (PARTITION BY bus ORDER BY start ROWS 2 PRECEDING) AS p, count(*) OVER (PARTITION BY bus ORDER BY start) AS n FROM STREAM tens WHERE p > 5`,
		`SELECT start, bus, lead(p) OVER (PARTITION BY bus ORDER BY start) AS next ` + tens,
		`SELECT bus, p FROM STREAM tens DEDUP BY (bus, p)`,
		`SELECT bus, count(*) AS n, sum(p) AS p ` + tens + `GROUP BY session_window(start, '25 seconds'), bus`,
		`SELECT a.start, a.bus, a.p - b.p AS more FROM STREAM tens a JOIN STREAM tens b ON a.bus = b.bus AND a.start = b.start + INTERVAL 10 SECONDS`,
		`SELECT route, max(more) AS m FROM (SELECT route, p - lag(p) OVER (PARTITION BY bus ORDER BY start) AS more FROM STREAM tens) GROUP BY route`,
	} {
		t.Run(q, func(t *testing.T) { ownSelect{q: q}.holds(t, sample.Count(t, int64(4)), 300) })
	}
}

// selects makes random queries over tables that change, readings that come or leave, windows, a static table, and tables over these.
type selects struct {
	*rand.Rand
	mid string // what the table mid between them is, "" = there is none
}

func (g selects) one(of ...string) string { return of[g.Intn(len(of))] }

// rows is something to read, with the columns bus, route, p and v.
func (g selects) rows() string {
	switch g.Intn(9) {
	case 0:
		return "(SELECT bus, max_by(route, time) AS route, max(passengers) AS p, max_by(speed, time) AS v FROM STREAM bus GROUP BY bus)"
	case 1:
		return fmt.Sprintf("(SELECT bus, route, passengers AS p, CAST(passengers AS DOUBLE) AS v FROM STREAM bus WHERE time > now() - INTERVAL %d SECONDS)", 1+g.Intn(20))
	case 2:
		return "(SELECT l.bus, l.route, r.seats AS p, l.v FROM STREAM latest l " + g.one("JOIN", "LEFT JOIN") + " lines r ON l.route = r.route)"
	case 3:
		return "STREAM tens"
	case 4:
		return "(SELECT bus, route, passengers AS p, speed AS v FROM STREAM every)"
	case 5, 6, 7:
		if g.mid != "" {
			return "STREAM mid"
		}
	}
	return "STREAM latest"
}

// between is a table for others to read.
func (g selects) between() string {
	switch g.Intn(7) {
	case 5, 6:
		return g.remembers()
	case 0:
		return "SELECT bus, route, p, v FROM " + g.rows() + " t WHERE " + g.condition("t.")
	case 1:
		return "SELECT bus, max(route) AS route, sum(p) AS p, avg(v) AS v FROM " + g.rows() + " t GROUP BY bus" + g.one("", " HAVING sum(p) > 60")
	case 2:
		return "SELECT t.bus, r.line AS route, t.p, t.v FROM " + g.rows() + " t " + g.one("JOIN", "LEFT JOIN") + " lines r ON t.route = r.route"
	case 3:
		return "SELECT bus, max(route) AS route, sum(p) AS p, max(v) AS v FROM STREAM tens WATERMARK start DELAY OF INTERVAL 0 SECONDS GROUP BY window(start, " + g.one("'20 seconds'", "'30 seconds', '10 seconds'", "'30 seconds', '20 seconds'") + "), bus"
	}
	return "SELECT bus, route, sum(passengers) AS p, min(speed) AS v FROM STREAM bus WATERMARK time DELAY OF INTERVAL 5 SECONDS GROUP BY window(time, " + g.one("'15 seconds'", "'20 seconds', '10 seconds'") + "), bus, route"
}

// remembers is a query over windows that remembers rows.
func (g selects) remembers() string {
	switch g.Intn(4) {
	case 0:
		return "SELECT DISTINCT bus, route, p, v FROM STREAM tens"
	case 1:
		return "SELECT bus, max(route) AS route, sum(p) AS p, max(v) AS v FROM STREAM tens WATERMARK start DELAY OF INTERVAL 0 SECONDS GROUP BY session_window(start, " + g.one("'11 seconds'", "'25 seconds'") + "), bus"
	case 2:
		return "SELECT a.bus, b.route, a.p, b.v FROM STREAM tens a JOIN STREAM tens b ON a.bus = b.bus AND a.start = b.start + INTERVAL " + g.one("0", "10", "20") + " SECONDS"
	}
	return "SELECT bus, route, " + g.one("p - lag(p)", "sum(p)", "max(p)") + " OVER (PARTITION BY " + g.one("bus", "bus, route") + " ORDER BY start) AS p, v FROM STREAM tens WHERE p > " + g.one("5", "20")
}

// keeps reports whether rows are no current values: each keeps the row of another table that it met.
func keeps(q string) bool {
	return strings.Contains(q, "STREAM tens") || strings.Contains(q, "STREAM every") || strings.Contains(q, "WATERMARK")
}

func (g selects) condition(t string) string {
	c := g.one("p > 20", "p < 40 OR v > 20", "route <> 'r1'", "route IS NOT NULL", "p IS NOT NULL AND v > 5", "bus IN ('b1', 'b2', 'b5')")
	return strings.NewReplacer("p ", t+"p ", "v ", t+"v ", "route ", t+"route ", "bus ", t+"bus ").Replace(c)
}

func (g selects) query() string {
	from := " FROM " + g.rows() + " t"
	if g.Intn(3) == 0 {
		from += " WHERE " + g.condition("t.")
	}
	calls := []string{"sum(p) AS a", "count(*) AS b", "min(v) AS c", "max(p) AS d", "avg(p) AS e", "median(v) AS f", "count(DISTINCT p) AS g", "max_by(bus, v) AS h", "count(p) FILTER (WHERE v > 10) AS i"}
	g.Shuffle(len(calls), func(i, j int) { calls[i], calls[j] = calls[j], calls[i] })
	some := strings.Join(calls[:1+g.Intn(4)], ", ")
	switch g.Intn(13) {
	case 0:
		return "SELECT bus, p, v * 2 AS w" + from
	case 11, 12:
		return g.remembers()
	case 1, 2:
		q := "SELECT route, " + some + from + " GROUP BY route"
		if g.Intn(3) == 0 {
			q += " HAVING count(*) > 1"
		}
		return q
	case 3:
		return "SELECT " + g.one("sum(p) AS s, count(*) AS n", "max(v) AS m", "count(DISTINCT route) AS n") + from
	case 4:
		return "SELECT t.bus, r.line, r.seats FROM " + g.rows() + " t " + g.one("JOIN", "LEFT JOIN", "RIGHT JOIN", "FULL JOIN") + " lines r ON t.route = r.route" + g.one("", " AND r.seats > t.p")
	case 5:
		rows, of := g.rows(), g.one("lines", "latest")
		if keeps(rows + g.mid) {
			of = "lines"
		}
		return "SELECT t.bus, t.p FROM " + rows + " t WHERE " + g.one("", "NOT ") + "EXISTS (SELECT 1 FROM " + of + " r WHERE r.route = t.route)"
	case 6:
		return "SELECT bus, " + g.one("rank()", "row_number()", "sum(p)", "lag(p)") + " OVER (" + g.one("", "PARTITION BY route ") + "ORDER BY v DESC, bus, p) AS x" + from
	case 7:
		return "SELECT bus, p, v" + from + " ORDER BY p DESC, bus, v LIMIT " + g.one("1", "3", "10")
	case 8:
		return "SELECT " + strings.NewReplacer("(p", "(passengers", "(v", "(speed", ", v)", ", speed)", "WHERE v", "WHERE speed", "DISTINCT p)", "bus)").Replace(strings.ReplaceAll(some, "count(DISTINCT p)", "stddev(p)")) +
			", " + g.one("window.start AS start FROM STREAM bus WATERMARK time DELAY OF INTERVAL 5 SECONDS GROUP BY window(time, '20 seconds')", "date_trunc('MINUTE', time) AS start, route FROM STREAM bus WATERMARK time DELAY OF INTERVAL 5 SECONDS GROUP BY date_trunc('MINUTE', time), route")
	case 9:
		return "SELECT window.start AS start, " + some + " FROM STREAM tens WATERMARK start DELAY OF INTERVAL 0 SECONDS GROUP BY window(start, " + g.one("'20 seconds'", "'1 minute', '10 seconds'", "'30 seconds', '20 seconds'") + ")" + g.one("", ", route")
	}
	return "SELECT " + g.one("", "DISTINCT ") + "route, p" + from + g.one(" UNION ALL", " UNION", " INTERSECT", " EXCEPT") + " SELECT route, p FROM STREAM latest WHERE " + g.condition("")
}

var selectsTried = flag.Int("selects", 500, "how many random queries TestRandomTablesAreTheirSelect runs")

// TestRandomTablesAreTheirSelect: each of these queries is refused when it is declared, or right after every entry.
func TestRandomTablesAreTheirSelect(t *testing.T) {
	t.Parallel()
	refused, tried := 0, sample.Count(t, *selectsTried)
	for seed := range int64(tried) {
		g := selects{Rand: rand.New(rand.NewSource(seed))}
		if seed%2 == 1 {
			g.mid = g.between()
		}
		x := ownSelect{mid: g.mid, q: g.query(), seed: seed}
		e := engine.New(engine.DefaultOptions())
		if err := e.Execute(busStream + x.declarations()); err != nil {
			if refused++; !regexp.MustCompile("write|use|put|need|read").MatchString(err.Error()) {
				t.Errorf("%s: %v", x.declarations(), err)
			}
			continue
		}
		if !t.Run(x.q, func(t *testing.T) { x.holds(t, 1, 40) }) {
			t.Fatalf("seed %d, mid is %s", seed, x.mid)
		}
	}
	if refused > tried/4 {
		t.Errorf("%d of %d were refused", refused, tried)
	}
}

// ownSelect is the table q, which may read the table mid, and what it has to be.
type ownSelect struct {
	mid, q string
	seed   int64 // of the first readings
}

func (x ownSelect) declarations() string {
	lateness := func(q string) string {
		if strings.Contains(q, "GROUP BY window") || strings.Contains(q, "GROUP BY date_trunc") {
			return "OPTIONS (allowed_lateness '10 minutes') "
		}
		return ""
	}
	s := changingTables
	if x.mid != "" {
		s += "CREATE STREAMING TABLE mid " + lateness(x.mid) + "AS " + x.mid + ";"
	}
	return s + "CREATE STREAMING TABLE q " + lateness(x.q) + "AS " + x.q
}

// holds compares the table with its query after each entry, for some random readings.
func (x ownSelect) holds(t *testing.T, seeds int64, readings int) {
	t.Helper()
	of := strings.NewReplacer("STREAM bus", "every", "STREAM ", "").Replace(x.q)
	inTheEnd := strings.Contains(x.q, "WATERMARK") // windows are emitted when they are over
	still := keeps(x.q + x.mid)
	for seed := x.seed; seed < x.seed+seeds; seed++ {
		r := rand.New(rand.NewSource(seed))
		opt := engine.DefaultOptions()
		opt.ReviseEvery = second
		e := newEngine(t, opt, x.declarations())
		loadLines(t, e, r, 2)
		rows, clock, low := randomRows(r, readings, 1_700_000_000*second), int64(0), int64(0)
		for i := uint64(1); len(rows) > 0; i++ {
			n := min(1+r.Intn(12), len(rows))
			if i%13 == 0 {
				e = throughSnapshot(t, e, opt)
			}
			switch r.Intn(20) {
			case 0:
				if !still {
					loadLines(t, e, r, 1+r.Intn(3))
				}
			case 1: // nothing comes for a while
				for j := range rows {
					rows[j].t += 15 * second
				}
			}
			clock = max(clock, rows[n-1].t+second)
			in := &engine.Input{Index: i, Time: int64(i) * second, Clock: clock, Batches: []engine.StreamBatch{{Stream: "bus", Rows: busBatch(rows[:n])}}, End: inTheEnd && n == len(rows)}
			if seed/2%2 == 1 { // agents say how far they are
				low = max(low, clock-r.Int63n(30)*second)
				in.Certified = []engine.Certified{{Stream: "bus", LowWater: low, AgentsComplete: r.Intn(2), AgentsExpected: 1}}
			}
			apply(t, e, in)
			if rows = rows[n:]; inTheEnd && len(rows) > 0 {
				continue
			}
			if got, want := allRows(t, e, "SELECT * FROM q"), allRows(t, e, of); got != want && (got != "" || !still) { // a total has no row before one came
				t.Fatalf("seed %d, entry %d\n got  %.900s\n want %.900s", seed, i, got, want)
			}
		}
	}
}

func loadLines(t *testing.T, e *engine.Engine, r *rand.Rand, n int) {
	t.Helper()
	b := column.NewBatch(&column.Schema{Name: "lines", Time: -1, Fields: []column.Field{{Name: "route", Type: column.Of(column.String)}, {Name: "line", Type: column.Of(column.String)}, {Name: "seats", Type: column.Of(column.BigInt)}}}, n)
	for i := range n {
		b.AppendRow(column.Str(fmt.Sprintf("r%d", i)), column.Str(fmt.Sprintf("Line %d", r.Intn(2))), column.I64(int64(20+r.Intn(30))))
	}
	if err := e.LoadTable("lines", uint64(r.Int63()), b); err != nil {
		t.Fatal(err)
	}
}

// allRows is the rows of a query, sorted.
func allRows(t *testing.T, e *engine.Engine, q string) string {
	t.Helper()
	b, err := e.Query(q)
	if err != nil {
		t.Fatal(err)
	}
	out := make([]string, b.Len)
	for i := range out {
		for j, d := range b.Row(i) {
			if b.Schema.Fields[j].Type.Kind == column.Double && !d.Null { // sums of DOUBLE depend on the order
				out[i] += fmt.Sprintf("%.9g, ", d.F)
			} else {
				out[i] += fmt.Sprint(d, ", ")
			}
		}
	}
	slices.Sort(out)
	return strings.Join(out, "; ")
}
