package backfilltest

import (
	"fmt"
	"math/rand/v2"
	"slices"
	"strings"
)

// This file generates the SQL of pipelines. Every relation has the columns time, k and v, so that any operator can read
// any other. The generator knows only which combinations have a batch answer; the planner decides which can run.

// pipelineSources are declared before every pipeline. The readings of setting all precede those of a and b, so a
// reading that is joined to the updating table settings sees its final rows.
const pipelineSources = `
CREATE STREAM a (time TIMESTAMP, k STRING, v BIGINT) OPTIONS (key 'k', retention '365 days');
CREATE STREAM b (time TIMESTAMP, k STRING, v BIGINT) OPTIONS (key 'k', retention '365 days');
CREATE STREAM setting (time TIMESTAMP, k STRING, v BIGINT) OPTIONS (key 'k', retention '365 days');
CREATE STREAMING TABLE settings OPTIONS (mode 'update') AS SELECT k, max_by(v, time) AS w FROM STREAM setting GROUP BY k;
CREATE TABLE places (k STRING, w BIGINT);`

// pipelineViews are declared with pipelineSources, at the levels that have views.
const pipelineViews = `
CREATE VIEW odd AS SELECT time, k, v FROM STREAM a WHERE v % 2 = 1;
CREATE VIEW widest (k, w) AS SELECT k, max(w) FROM places GROUP BY k;`

// placeRows has keys with no, one and several rows.
const placeRows = "k,w\nk0,100\nk0,200\nk1,300\nk3,400\nk3,500\nk3,600\nk9,700\n"

// relation is a stream, a generated table, or a query that is not declared.
type relation struct {
	name      string // "" for a query
	sql       string
	options   string
	operators []string // that its own query has

	isStream    bool
	looksAhead  bool // its rows have waited for lead
	readsStream bool // its own query reads a or b
	revised     bool // the next reading of a device revises its rows, even without an outage
	updating    bool // its rows change as readings arrive, and not only by late ones
	marked      bool // it is a query with a WATERMARK, which cannot get another
	inMemory    bool // it may need all rows of its inputs in memory
}

// declaration returns the statement that declares a table.
func (r *relation) declaration() string {
	options := ""
	if r.options != "" {
		options = "OPTIONS (" + r.options + ") "
	}
	return "CREATE STREAMING TABLE " + r.name + " " + options + "AS " + r.sql + ";"
}

// hasWaited reports whether the outermost operator emits rows only when the watermark has passed them.
func (r *relation) hasWaited() bool {
	waiting := []string{"window", "calendar period", "session", "over"}
	return len(r.operators) > 0 && slices.Contains(waiting, r.operators[len(r.operators)-1])
}

// operator writes a query over an input. It returns "" if that input has no batch answer under it.
type operator struct {
	name  string
	write func(q *queryWriter, in *relation) string
}

const timeWeightedOperator = "time-weighted"

func operators() []operator {
	return []operator{
		{"filter", (*queryWriter).filter},
		{"explode", (*queryWriter).explode},
		{"static join", (*queryWriter).staticJoin},
		{"nearest join", (*queryWriter).nearestJoin},
		{"join with an updating table", (*queryWriter).settingsJoin},
		{"join of updating tables", (*queryWriter).updatingJoin},
		{"stream join", (*queryWriter).streamJoin},
		{"union", (*queryWriter).union},
		{"window", (*queryWriter).window},
		{"calendar period", (*queryWriter).period},
		{"session", (*queryWriter).session},
		{timeWeightedOperator, (*queryWriter).timeWeighted},
		{timeWeightedOperator, (*queryWriter).timeWeighted}, // twice, because it declines most inputs
		{"over", (*queryWriter).over},
		{"over", (*queryWriter).fold},
		{"dedup", (*queryWriter).dedup},
		{"top-n", (*queryWriter).topN},
		{"keyed", (*queryWriter).keyed},
		{"total", (*queryWriter).total},
	}
}

// generator draws the queries of one pipeline.
type generator struct {
	rng    *rand.Rand
	tables []*relation // accepted so far
}

func pick[T any](rng *rand.Rand, choices ...T) T { return choices[rng.IntN(len(choices))] }

// query draws an operator over a stream, a table, or up to depth nested queries.
func (g *generator) query(depth int) *relation {
	for {
		op := pick(g.rng, operators()...)
		q := &queryWriter{generator: g, depth: depth}
		q.sql = op.write(q, q.input())

		// Beside a stream, an operator that holds rows takes only the first emission of a revised row.
		ignoresRevisions := q.revised && q.readsStream && q.marked && op.name != timeWeightedOperator
		if q.sql != "" && !ignoresRevisions {
			q.operators = append(q.operators, op.name)
			return &q.relation
		}
	}
}

// queryWriter collects the properties of a query while an operator writes it.
type queryWriter struct {
	*generator
	relation
	depth int
}

func (q *queryWriter) oneOf(choices ...string) string { return pick(q.rng, choices...) }

// input draws something to read, most often the newest table.
func (q *queryWriter) input() *relation {
	switch n := q.rng.IntN(10); {
	case n < 3 && q.depth > 0:
		return q.query(q.depth - 1)
	case n < 7 && len(q.tables) > 0:
		return q.tables[len(q.tables)-1]
	case n < 8 && len(q.tables) > 0:
		return pick(q.rng, q.tables...)
	}
	return &relation{name: q.oneOf("a", "a", "b", "b", "odd"), isStream: true}
}

// from returns an input as it follows FROM, and gives its properties to the query.
func (q *queryWriter) from(in *relation) string {
	q.updating = q.updating || in.updating
	q.inMemory = q.inMemory || in.updating
	q.revised = q.revised || in.revised
	q.looksAhead = q.looksAhead || in.looksAhead

	if in.name == "" {
		q.operators = append(q.operators, in.operators...)
		q.marked = q.marked || in.marked
		q.readsStream = q.readsStream || in.readsStream
		q.inMemory = q.inMemory || in.inMemory
		if in.options != "" {
			q.options = in.options
		}
		return "(" + in.sql + ")"
	}

	q.readsStream = q.readsStream || in.isStream
	return "STREAM " + in.name
}

// fromMarked is from for an operator that waits for the watermark. A table that has waited itself needs no delay.
func (q *queryWriter) fromMarked(in *relation) string {
	text := q.from(in)
	if in.updating || (in.name == "" && in.marked) {
		return text
	}

	q.marked = true
	delay := "10"
	if in.name != "" && in.hasWaited() {
		delay = q.oneOf("0", "10")
	}
	return text + " WATERMARK time DELAY OF INTERVAL " + delay + " SECONDS"
}

// aggregate draws a function whose result does not depend on the order of rows. The count beside it continues when an
// edit replaces that function.
func (q *queryWriter) aggregate() string {
	return q.oneOf("sum(v)", "sum(v)", "max(v)", "min(v)", "count(*)", "sum(v) + count(*)", "max(v) - count(*)")
}

func (q *queryWriter) having() string {
	return q.oneOf("", "", "", " HAVING count(*) > 1", " HAVING max(v) % 2 = 0")
}

// maybeUpdating lets a third of the aggregates over readings show their open windows.
func (q *queryWriter) maybeUpdating() {
	if !q.updating && q.rng.IntN(3) == 0 {
		q.options = "mode 'update'"
		q.updating = true
	}
}

func (q *queryWriter) filter(in *relation) string {
	condition := q.oneOf("v % 3 <> 0", "v > 4", "k <> 'k1'", "v > 99999")
	return "SELECT time, k, v + 1 AS v FROM " + q.from(in) + " WHERE " + condition
}

func (q *queryWriter) explode(in *relation) string {
	array := q.oneOf("array(v, v + 1000)", "array(v, v, 7L)", "slice(array(v, v + 10, v + 20), 1, int(abs(v) % 4))")
	return "SELECT time, k, explode(" + array + ") AS v FROM " + q.from(in)
}

func (q *queryWriter) staticJoin(in *relation) string {
	table := q.oneOf("places", "places", "widest", "(SELECT k, max(w) AS w FROM places GROUP BY k)")
	condition := q.oneOf("", "", " AND (x.v + y.w DIV 100) % 2 = 0")
	return fmt.Sprintf("SELECT x.time, x.k, x.v + coalesce(y.w, 0) AS v FROM %s AS x %s %s AS y ON x.k = y.k%s",
		q.from(in), q.oneOf("JOIN", "LEFT JOIN"), table, condition)
}

func (q *queryWriter) nearestJoin(in *relation) string {
	return fmt.Sprintf("SELECT x.time, x.k, x.v + coalesce(y.w, 0) AS v FROM %s AS x %s places AS y%s EXACT NEAREST %s BY %s%s",
		q.from(in), q.oneOf("JOIN", "LEFT JOIN"), q.oneOf("", " ON x.k = y.k", " ON y.w BETWEEN x.v * 50 AND x.v * 50 + 250"),
		q.oneOf("1", "1", "2"), q.oneOf("DISTANCE abs(y.w - x.v * 50)", "SIMILARITY nullif(y.w % 300, x.v * 100)"),
		q.oneOf("", "", " WHERE y.w <> 400"))
}

func (q *queryWriter) settingsJoin(in *relation) string {
	return fmt.Sprintf("SELECT x.time, x.k, x.v + coalesce(y.w, 0) AS v FROM %s AS x %s settings AS y ON x.k = y.k",
		q.from(in), q.oneOf("JOIN", "LEFT JOIN"))
}

func (q *queryWriter) updatingJoin(in *relation) string {
	updating := slices.DeleteFunc(slices.Clone(q.tables), func(t *relation) bool { return !t.updating })
	if !in.updating || len(updating) == 0 {
		return ""
	}

	other := pick(q.rng, updating...)
	return fmt.Sprintf("SELECT x.time, x.k, x.v + coalesce(y.v, 0) AS v FROM %s AS x %s %s AS y ON x.k = y.k",
		q.from(in), q.oneOf("JOIN", "LEFT JOIN"), other.name)
}

func (q *queryWriter) streamJoin(in *relation) string {
	other := q.input()
	if in.updating || other.updating { // it would see only the first emission of a row
		return ""
	}

	kind := q.oneOf("JOIN", "JOIN", "LEFT JOIN", "RIGHT JOIN", "FULL JOIN")
	columns := "x.time, x.k"
	switch kind {
	case "RIGHT JOIN":
		columns = "y.time, y.k"
	case "FULL JOIN":
		columns = "coalesce(x.time, y.time) AS time, coalesce(x.k, y.k) AS k"
	case "JOIN":
		columns = q.oneOf("x.time, x.k", "y.time, y.k")
	}

	bound := q.oneOf("y.time = x.time",
		"y.time BETWEEN x.time AND x.time + INTERVAL 10 SECONDS",
		"y.time > x.time - INTERVAL 20 SECONDS AND y.time < x.time + INTERVAL 5 SECONDS")
	return fmt.Sprintf("SELECT %s, coalesce(x.v, 0) + coalesce(y.v, 0) AS v FROM %s AS x %s %s AS y ON x.k = y.k AND %s",
		columns, q.fromMarked(in), kind, q.fromMarked(other), bound)
}

func (q *queryWriter) union(in *relation) string {
	other := pick(q.rng, in, q.input(), q.input())
	if in.updating != other.updating {
		return ""
	}
	return fmt.Sprintf("SELECT time, k, v FROM %s UNION ALL SELECT time, k, v + %s AS v FROM %s",
		q.from(in), q.oneOf("0", "50"), q.from(other))
}

func (q *queryWriter) window(in *relation) string {
	source := q.fromMarked(in)
	q.maybeUpdating()

	size := q.oneOf("'10 seconds'", "'30 seconds'", "'1 minute'", "'30 seconds', '10 seconds'")
	return fmt.Sprintf("SELECT %s AS time, k, %s AS v FROM %s GROUP BY window(time, %s), k%s",
		q.oneOf("window.start", "window.start", "window.end", "max(time)"), q.aggregate(), source, size, q.having())
}

func (q *queryWriter) period(in *relation) string {
	source := q.fromMarked(in)
	q.maybeUpdating()

	period := q.oneOf("date_trunc('MINUTE', x.time)", "time_bucket(INTERVAL 20 SECONDS, x.time)",
		"date_trunc('DAY', from_utc_timestamp(x.time, 'Europe/Helsinki'))")
	return fmt.Sprintf("SELECT %s AS time, k, %s AS v FROM %s AS x GROUP BY %s, k%s",
		period, q.aggregate(), source, period, q.having())
}

func (q *queryWriter) session(in *relation) string {
	return fmt.Sprintf("SELECT %s AS time, k, %s AS v FROM %s GROUP BY session_window(time, '%s seconds'), k",
		q.oneOf("session_window.start", "session_window.end", "max(time)"), q.aggregate(), q.fromMarked(in), q.oneOf("8", "20"))
}

// timeWeighted reads only streams, in which a device has one reading at a time. The offset keeps the rounding away from
// the halves, where the last bits of a sum would decide it.
func (q *queryWriter) timeWeighted(in *relation) string {
	if !in.isStream || q.depth < maxNesting { // the windows of a subquery cannot be revised
		return ""
	}
	q.revised = true

	function := q.oneOf("state_duration(v > 4, time)", "counter_increase(v, time)", "integral(v, time)",
		"time_weighted_avg(v, time)")
	return fmt.Sprintf("SELECT window.start AS time, k, bigint(round(%s + 0.00123D)) AS v FROM %s GROUP BY window(time, '%s'), k",
		function, q.fromMarked(in), q.oneOf("30 seconds", "1 minute"))
}

// over orders by all columns that it selects, so that ties cannot change the result.
func (q *queryWriter) over(in *relation) string {
	if in.looksAhead { // lead may emit the rows of one time apart, and the later ones are then reported as late
		return ""
	}

	const order = "PARTITION BY k ORDER BY time, v"
	function := q.oneOf("lag(v) OVER ("+order+")", "lead(v) OVER ("+order+")",
		"sum(v) OVER ("+order+" ROWS BETWEEN 2 PRECEDING AND CURRENT ROW)",
		"sum(v) OVER ("+order+" ROWS UNBOUNDED PRECEDING)",
		"max(v) OVER (PARTITION BY k ORDER BY time RANGE BETWEEN INTERVAL 20 SECONDS PRECEDING AND CURRENT ROW)")
	q.looksAhead = strings.HasPrefix(function, "lead")
	return "SELECT time, k, coalesce(" + function + ", 0) AS v FROM " + q.fromMarked(in)
}

// fold orders as over does. Each step depends on all earlier ones, so a row that is lost or repeated shows.
func (q *queryWriter) fold(in *relation) string {
	if in.looksAhead {
		return ""
	}

	const over = " OVER (PARTITION BY k ORDER BY time, v)"
	function := q.oneOf("fold(1L, s -> (s * 3 + ifnull(v, 0)) % 1009)"+over,
		"(fold(struct(time AS since, 0L AS n), s -> if(time >= s.since + INTERVAL 15 SECONDS, struct(time AS since, s.n + 1 AS n), s))"+
			over+").n")
	return "SELECT time, k, " + function + " AS v FROM " + q.fromMarked(in)
}

func (q *queryWriter) dedup(in *relation) string {
	if q.rng.IntN(2) == 0 {
		return "SELECT DISTINCT time, k, v % 3 AS v FROM " + q.fromMarked(in)
	}
	if in.updating {
		return ""
	}
	return "SELECT time, k, 1L AS v FROM " + q.fromMarked(in) + " DEDUP BY (time, k)"
}

func (q *queryWriter) topN(in *relation) string {
	source := q.from(in)
	q.updating = true
	return fmt.Sprintf("SELECT time, k, v FROM %s QUALIFY row_number() OVER (PARTITION BY k ORDER BY %s) <= %s",
		source, q.oneOf("time DESC, v", "v DESC, time"), q.oneOf("1", "3"))
}

func (q *queryWriter) keyed(in *relation) string {
	source := q.from(in)
	q.updating = true
	return fmt.Sprintf("SELECT max(time) AS time, k, %s AS v FROM %s GROUP BY k%s", q.aggregate(), source, q.having())
}

func (q *queryWriter) total(in *relation) string {
	source := q.from(in)
	q.updating = true
	return fmt.Sprintf("SELECT max(time) AS time, 'k0' AS k, %s AS v FROM %s", q.aggregate(), source)
}

// formerTexts are pairs of what a query has, and what it may have had before an edit.
var formerTexts = [][2]string{
	{"sum(v)", "sum(v * 2)"},
	{"max(v)", "min(v)"},
	{"+ count(*)", "+ 0"},
	{"- count(*)", "- count(*) * 2"},
	{"v + 1 AS v", "v + 2 AS v"},
	{"v > 4", "v > 6"},
	{"'30 seconds'", "'20 seconds'"},
	{"'8 seconds'", "'12 seconds'"},
	{"lag(v)", "lag(v, 2)"},
	{"<= 3", "<= 2"},
	{"s * 3", "s * 5"},
	{"NEAREST 2", "NEAREST 1"},
	{"BY DISTANCE", "BY SIMILARITY"},
	{"v + 1000", "v + 1000, v + 2000"},
	{"v + 50", "v + 60"},
	{"LEFT JOIN", "JOIN"},
	{"x.v + coalesce", "x.v - coalesce"},
}

// former returns a table as it was before an edit; nil = none of formerTexts applies.
func (g *generator) former(table *relation) *relation {
	for _, i := range g.rng.Perm(len(formerTexts)) {
		if now, before := formerTexts[i][0], formerTexts[i][1]; strings.Contains(table.sql, now) {
			former := *table
			former.sql = strings.Replace(table.sql, now, before, 1)
			return &former
		}
	}
	return nil
}
