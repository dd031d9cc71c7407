package replay

import (
	"cmp"
	"flag"
	"fmt"
	"math/rand"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"testing"

	"signalbox/deploy/dev/sample"
)

var queries = flag.Int("queries", 500, "how many random queries TestRandomQueries runs")

// TestRandomQueries: whatever order readings arrive in while none is later than the delay, replay, a core node and a table
// with the same readings say the same.
func TestRandomQueries(t *testing.T) {
	for seed := range sample.Count(t, int64(*queries)) {
		g := newQuery(seed)
		r := recipe{schema: randomSchema, query: g.text, tables: map[string]string{"vehicle": file(t, "vehicle.csv", []byte("bus_id,type,seats\nb1,long,50\nb2,short,30\nb3,long,60\n"))}}
		inOrder, arrived := g.readings()
		r.readings = arrived
		answers := []struct{ how, rows string }{
			{"in order", r.replay(inOrder, 1)}, {"as they arrived", r.replay(arrived, 1+g.Intn(40))}, {"live", r.live(t, g.Rand, false)}, {"live again", r.live(t, g.Rand, false)},
		}
		if strings.Count(answers[0].rows, "\n") > 2 && !strings.Contains(g.text, "CREATE") && !strings.Contains(g.text, "AS local") {
			table := r
			table.query = asTable.ReplaceAllString(g.text, "")
			answers = append(answers, struct{ how, rows string }{"as a table", table.replay(inOrder, 1)})
		}
		if revised.MatchString(g.text) && !firstOnly.MatchString(g.text) {
			answers = append(answers, struct{ how, rows string }{"live, with late readings", r.live(t, g.Rand, true)})
		}
		want := rounded(answers[0].rows)
		for _, a := range answers {
			if got := rounded(a.rows); !slices.Equal(got, want) || strings.Contains(a.rows, "signalbox:") || strings.Contains(a.rows, "rejected") {
				t.Errorf("seed %d\n%s\n%s\n%s", seed, g.text, a.how, difference(want, got))
				break
			}
		}
	}
}

const randomSchema = `CREATE STREAM bus (time TIMESTAMP, bus_id STRING, line STRING, passengers BIGINT, capacity BIGINT, speed DOUBLE, km DOUBLE);
CREATE STREAM tram (time TIMESTAMP, bus_id STRING, line STRING, passengers BIGINT, capacity BIGINT, speed DOUBLE, km DOUBLE);
CREATE TABLE vehicle (bus_id STRING, type STRING, seats BIGINT);`

// asTable matches what only a stream has.
var asTable = regexp.MustCompile(`STREAM | WATERMARK time DELAY OF INTERVAL \d+ SECONDS|DEDUP BY \(bus_id, time\)`)

// revised matches queries whose rows late readings revise; firstOnly what counts no late reading.
var (
	revised   = regexp.MustCompile(`^SELECT (start, bus_id, line, n, place|[^,]* AS start, .* GROUP BY .*(window\(|date_trunc))`)
	firstOnly = regexp.MustCompile(`session_window|OVER \(PARTITION BY (bus|line)|DEDUP|DISTINCT|_increase|_per_second|_duration|integral|_weighted|window\(t,| AS local`)
)

// rounded are the rows in order, numbers to nine digits: sums of DOUBLE depend on the order.
func rounded(rows string) []string {
	number := regexp.MustCompile(`-?\d+\.\d+(E-?\d+)?`)
	lines := strings.Split(rows, "\n")
	for i, l := range lines {
		lines[i] = strings.Join(strings.Fields(number.ReplaceAllStringFunc(l, func(s string) string {
			f, _ := strconv.ParseFloat(s, 64)
			return strconv.FormatFloat(f, 'g', 9, 64)
		})), " ")
	}
	slices.Sort(lines)
	return slices.DeleteFunc(lines, func(l string) bool { return l == "" || strings.HasPrefix(l, "---") })
}

func difference(want, got []string) string {
	var b strings.Builder
	for _, l := range want {
		if !slices.Contains(got, l) {
			b.WriteString("- " + l + "\n")
		}
	}
	for _, l := range got {
		if !slices.Contains(want, l) {
			b.WriteString("+ " + l + "\n")
		}
	}
	if b.Len() == 0 {
		return fmt.Sprintf("%d rows, want %d", len(got), len(want))
	}
	return b.String()
}

// query makes queries of the shapes that people write.
type query struct {
	*rand.Rand
	text  string
	scale int // seconds between readings
	delay int
}

func newQuery(seed int64) *query {
	g := &query{Rand: rand.New(rand.NewSource(seed)), scale: 1}
	if g.Intn(4) == 0 {
		g.scale = 3600
	}
	g.delay = 40 * g.scale
	g.text = g.query()
	return g
}

func (g *query) one(of ...string) string { return of[g.Intn(len(of))] }

func (g *query) some(most int, of ...string) []string {
	g.Shuffle(len(of), func(i, j int) { of[i], of[j] = of[j], of[i] })
	return of[:1+g.Intn(most)]
}

func (g *query) length(n int) string { return fmt.Sprintf("INTERVAL %d SECONDS", n*g.scale) }

// readings are in order of time, and as they arrive: each at most the delay later than a newer one.
func (g *query) readings() (inOrder, arrived string) {
	type line struct {
		at   int
		text string
	}
	var list []line
	at := 1_800_000_000
	for range 120 {
		at += g.scale * (1 + g.Intn(6))
		if g.Intn(25) == 0 {
			at += 90 * g.scale
		}
		fields := []string{fmt.Sprintf("passengers=%di", g.Intn(60)), fmt.Sprintf("speed=%g", float64(g.Intn(200))/4), fmt.Sprintf("km=%d.5", g.Intn(1000)), "capacity=40i"}
		text := fmt.Sprintf("%s,bus_id=b%d,line=%d %s %d\n", g.one("bus", "bus", "tram"), g.Intn(4), g.Intn(3), strings.Join(g.some(4, fields...), ","), at)
		list = append(list, line{at, text})
		inOrder += text
	}
	for i := range list {
		list[i].at += g.Intn(g.delay)
	}
	slices.SortStableFunc(list, func(a, b line) int { return cmp.Compare(a.at, b.at) })
	for _, l := range list {
		arrived += l.text
	}
	return inOrder, arrived
}

func (g *query) watermark() string {
	return fmt.Sprintf(" WATERMARK time DELAY OF INTERVAL %d SECONDS", g.delay)
}

func (g *query) condition() string {
	return g.one("passengers > 20", "speed < 30", "line = '1'", "bus_id <> 'b2'", "passengers IS NOT NULL", "coalesce(speed, 0) >= 10 AND line <> '2'", "hour(time) >= 3")
}

// source is a relation with the columns of bus.
func (g *query) source(deep int) string {
	s := g.one("bus", "bus", "tram")
	if deep > 2 {
		return "STREAM " + s + g.watermark()
	}
	switch g.Intn(12) {
	case 0:
		return "(SELECT * FROM " + g.source(deep+1) + " WHERE " + g.condition() + ")"
	case 1:
		return "(SELECT b.time, b.bus_id, b.line, b.passengers, v.seats AS capacity, b.speed, b.km FROM STREAM " + s + g.watermark() + " AS b " + g.one("LEFT JOIN", "JOIN") + " vehicle v ON b.bus_id = v.bus_id)"
	case 2:
		return "STREAM " + s + g.watermark() + " DEDUP BY (bus_id, time)"
	case 3:
		return "(SELECT time, bus_id, line, " + g.over("passengers") + " AS passengers, capacity, " + g.over("speed") + " AS speed, km FROM " + g.source(deep+1) + ")"
	case 4:
		if g.Intn(2) == 0 {
			return "(SELECT * FROM STREAM bus UNION ALL SELECT * FROM STREAM tram)" + g.watermark()
		}
		return "(SELECT * FROM STREAM bus" + g.watermark() + " UNION ALL SELECT * FROM STREAM tram" + g.watermark() + ")"
	case 5:
		return "(SELECT * FROM " + g.source(deep+1) + " WHERE bus_id IN (SELECT bus_id FROM vehicle WHERE seats > 40))"
	}
	return "STREAM " + s + g.watermark()
}

// over is a function with OVER in order of time.
func (g *query) over(x string) string {
	by := "PARTITION BY " + g.one("bus_id", "bus_id", "bus_id, line", "bus_id, CAST(time AS DATE)", "line, "+g.day()) + " ORDER BY time"
	switch g.Intn(10) {
	case 0:
		return "lag(" + x + ") OVER (" + by + ")"
	case 1:
		return fmt.Sprintf("lag(%s, %d, 0) OVER (%s)", x, 1+g.Intn(3), by)
	case 2:
		return "last_value(" + x + ") IGNORE NULLS OVER (" + by + ")"
	case 3:
		return "sum(" + x + ") OVER (" + by + ")"
	case 4:
		return fmt.Sprintf("%s(%s) OVER (%s ROWS %d PRECEDING)", g.one("sum", "min", "max"), x, by, 1+g.Intn(5))
	case 5:
		return fmt.Sprintf("%s(%s) OVER (%s RANGE BETWEEN %s PRECEDING AND %s)", g.one("sum", "min", "first_value"), x, by, g.length(20+g.Intn(100)), g.one("CURRENT ROW", g.length(5)+" PRECEDING"))
	case 6:
		return fmt.Sprintf("count(%s) OVER (%s ROWS BETWEEN %d PRECEDING AND 1 PRECEDING)", x, by, 2+g.Intn(5))
	case 7:
		return fmt.Sprintf("anomaly(%s) OVER (%s ROWS %d PRECEDING).score", x, by, 5+g.Intn(20))
	case 8:
		return fmt.Sprintf("forecast(%s, %d, %d) OVER (%s%s)", x, g.Intn(4), 1+g.Intn(4), by, g.one("", " ROWS 9 PRECEDING"))
	}
	return g.one("row_number()", "rank()", "dense_rank()") + " OVER (" + by + ")"
}

func (g *query) aggregate() string {
	x := g.one("passengers", "speed", "km", "capacity - passengers")
	return g.one("count(*)", "count("+x+")", "sum("+x+")", "min("+x+")", "max("+x+")", "avg("+x+")", "max_by("+x+", time)", "last("+x+")", "first("+x+", true)", "min_by("+x+", time)", "stddev("+x+")", "median("+x+")",
		"approx_count_distinct(line)", "count_if(passengers > 20)", "max("+x+") FILTER (WHERE "+g.condition()+")", "sum("+x+") FILTER (WHERE "+g.condition()+")", "sort_array(collect_set(line))",
		"percentile_approx("+x+", 0.9)", "bool_or(speed > 40)", "mode(line)")
}

// window is a grouping key that ends, and the column made of it.
func (g *query) window() (key, start string, session bool) {
	n := g.scale * g.Intn(90)
	switch g.Intn(6) {
	case 0:
		return fmt.Sprintf("window(time, '%d seconds', '%d seconds')", 60*g.scale, 20*g.scale), "window.start", false
	case 1:
		return fmt.Sprintf("session_window(time, '%d seconds')", 7*g.scale+n/9), "session_window.start", true
	case 2:
		day := g.day()
		return day, day, false
	case 3:
		return fmt.Sprintf("window(time, '%d seconds', '%d seconds', '%d seconds')", 60*g.scale, 60*g.scale, 7*g.scale), "window.start", false
	}
	return fmt.Sprintf("window(time, '%d seconds')", 10*g.scale+n), "window.start", false
}

// day is a grouping key that rises with the time, as people write it.
func (g *query) day() string {
	local := "from_utc_timestamp(time, '" + g.one("Europe/Helsinki", "America/New_York", "Asia/Kolkata") + "')"
	return g.one("date_trunc('"+g.one("HOUR", "DAY", "WEEK")+"', "+local+")", "CAST("+local+" AS DATE)", "date_format("+local+", 'yyyy-MM-dd HH')", "trunc("+local+", 'MONTH')",
		fmt.Sprintf("time_bucket(INTERVAL '%d' SECOND, time)", 50*g.scale), fmt.Sprintf("floor(unix_timestamp(time) / %d)", 40*g.scale), fmt.Sprintf("from_unixtime(unix_timestamp(time) - unix_timestamp(time) %% %d)", 40*g.scale))
}

// groups aggregates per window.
func (g *query) groups() string {
	key, start, session := g.window()
	keys := []string{"", "bus_id, ", "line, ", "bus_id, line, "}[g.Intn(4)]
	if session && keys == "" {
		keys = "bus_id, "
	}
	q := fmt.Sprintf("SELECT %s AS start, %s%s AS a, %s AS b FROM %s", start, keys, g.aggregate(), g.aggregate(), g.source(0))
	if g.Intn(3) == 0 {
		q += " WHERE " + g.condition()
	}
	q += " GROUP BY " + keys + key
	if g.Intn(4) == 0 {
		q += " HAVING count(*) > 1"
	}
	return q
}

func (g *query) query() string {
	tumbling := func(more string) string {
		return fmt.Sprintf("SELECT window, window.start AS start, bus_id, line, %s AS n, max(speed) AS speed, max(time) AS time FROM %s GROUP BY window(time, '%d seconds'), bus_id, line%s", g.one("count(*)", "sum(passengers)"), g.source(0), 30*g.scale, more)
	}
	switch g.Intn(22) {
	case 20: // groups of groups
		day := g.one(g.day(), "window(time, '"+strconv.Itoa(30*g.scale)+" seconds').start")
		return "SELECT start, max(n) AS n, sum(speed) AS speed, count(*) AS c FROM (SELECT " + day + " AS start, bus_id, count(*) AS n, max(speed) AS speed FROM " + g.source(0) + " GROUP BY " + day + ", bus_id) GROUP BY start"
	case 21: // parts of the time, and days that a sub-query computed
		if g.Intn(2) == 0 {
			return "SELECT day, line, count(*) AS n, count(*) - lag(count(*)) OVER (PARTITION BY line ORDER BY day) AS more FROM (SELECT CAST(time AS DATE) AS day, line FROM " + g.source(0) + ") GROUP BY day, line"
		}
		return "SELECT month(time) AS m, day(time) AS d, hour(time) AS h, " + g.aggregate() + " AS a FROM " + g.source(0) + " GROUP BY year(time), month(time), day(time), hour(time)"
	case 18: // rows that wait for later ones, at most a day
		if g.scale > 1 {
			return g.query()
		}
		by := "(PARTITION BY " + g.one("bus_id", "line") + " ORDER BY time"
		return "SELECT time, bus_id, lead(speed) OVER " + by + ") AS a, " + g.over("passengers") + " AS b, " + g.one("lead(km, 3, 0) OVER "+by+")", "avg(km) OVER "+by+" ROWS BETWEEN 2 PRECEDING AND 1 FOLLOWING)",
			"max(km) OVER "+by+" RANGE BETWEEN "+g.length(9)+" PRECEDING AND "+g.length(30)+" FOLLOWING)", "sum(km) OVER "+by+" ROWS BETWEEN 1 FOLLOWING AND 2 FOLLOWING)") + " AS c FROM " + g.source(0)
	case 19: // the first of each window or day
		return fmt.Sprintf("SELECT time, bus_id, speed, place FROM (SELECT *, %s OVER (PARTITION BY %s ORDER BY speed %s, time, bus_id, line) AS place FROM %s) WHERE place <= 3", g.one("row_number()", "rank()", "ntile(5)", "count(*)"),
			g.one(fmt.Sprintf("window(time, '%d seconds')", 60*g.scale), "date_trunc('DAY', time), line", "line, date_trunc('HOUR', from_utc_timestamp(time, 'Asia/Kolkata'))"), g.one("", "DESC"), g.source(0))
	case 12, 13:
		return g.join()
	case 14: // a table over a table
		if g.Intn(2) == 0 {
			return "CREATE STREAMING TABLE first AS SELECT time AS at, bus_id, line, " + g.one("speed", g.over("speed")) + " AS speed FROM " + g.source(0) + fmt.Sprintf(";\nCREATE STREAMING TABLE middle AS SELECT * FROM STREAM first WHERE line <> '1';"+
				"\nCREATE STREAMING TABLE second AS SELECT window.start AS start, line, max(speed) AS speed, count(*) AS c FROM STREAM middle WATERMARK at DELAY OF INTERVAL %d SECONDS GROUP BY window(at, '%d seconds'), line",
				g.delay, 90*g.scale)
		}
		return "CREATE STREAMING TABLE first AS " + tumbling("") + fmt.Sprintf(";\nCREATE STREAMING TABLE second AS SELECT window.start AS start, line, sum(n) AS n, max(speed) AS speed, count(*) AS c FROM STREAM first WATERMARK start DELAY OF %s GROUP BY window(start, '%d seconds'), line",
			g.length(g.Intn(2)*30), 90*g.scale)
	case 15: // local time is the event time
		local := "from_utc_timestamp(time, '" + g.one("Europe/Helsinki", "America/New_York", "Asia/Kolkata") + "') AS local"
		return fmt.Sprintf("SELECT %s AS start, bus_id, %s AS a FROM STREAM bus WATERMARK %s DELAY OF %s GROUP BY %s, bus_id", "window.start", g.aggregate(), local, g.length(40), fmt.Sprintf("window(local, '%d seconds')", 30*g.scale))
	case 16:
		return fmt.Sprintf("CREATE STREAMING TABLE t OPTIONS (mode 'update') AS SELECT window.start AS start, bus_id, %s AS a FROM %s GROUP BY window(time, '%d seconds'), bus_id", g.aggregate(), g.source(0), 30*g.scale)
	case 17:
		return "SELECT DISTINCT window.start AS start, i, " + g.one("line", "bus_id") + " AS x FROM (SELECT window(time, '" + strconv.Itoa(50*g.scale) + " seconds') AS window, line, bus_id, explode(array(1, passengers % 3)) AS i FROM " + g.source(0) + ")"
	case 0:
		return "SELECT time, bus_id, passengers, speed, km FROM " + g.source(0) + " WHERE " + g.condition()
	case 1, 2:
		return "SELECT time, bus_id, " + g.over("passengers") + " AS a, " + g.over("speed") + " AS b, " + g.over("km") + " AS c FROM " + g.source(0)
	case 3:
		return "SELECT time, bus_id, line, speed FROM " + g.source(0) + " QUALIFY NOT line <=> lag(line) OVER (PARTITION BY bus_id ORDER BY time)"
	case 4:
		return fmt.Sprintf("SELECT start, bus_id, line, n, place FROM (SELECT start, bus_id, line, n, row_number() OVER (PARTITION BY start ORDER BY n DESC, bus_id, line) AS place FROM (%s)) WHERE place <= %d", tumbling(""), 1+g.Intn(3))
	case 5:
		return fmt.Sprintf("SELECT window.start AS start, max(n) AS a, count(*) AS b, sum(speed) AS c FROM (SELECT window_time(window) AS t, n, speed FROM (%s)) GROUP BY window(t, '%d seconds')", tumbling(""), 120*g.scale)
	case 6:
		return "SELECT start, bus_id, line, n, n - lag(n) OVER (PARTITION BY bus_id, line ORDER BY start) AS more, sum(n) OVER (PARTITION BY line ORDER BY start) AS total FROM (" + tumbling("") + ")"
	case 7:
		total := g.one("SELECT sum(p) AS p, count(*) AS n, max(v) AS v", "SELECT line, sum(p) AS p, count(*) AS n, max(v) AS v")
		q := total + " FROM (SELECT bus_id, max_by(line, time) AS line, max_by(passengers, time) FILTER (WHERE passengers IS NOT NULL) AS p, max(speed) AS v FROM " + g.source(0) + " GROUP BY bus_id)"
		if strings.Contains(total, "line") {
			q += " GROUP BY line"
		}
		return q
	case 8:
		key, start := fmt.Sprintf("window(time, '%d seconds')", 30*g.scale), "window.start"
		if g.Intn(3) == 0 {
			key, start = "CAST(time AS DATE)", "CAST(time AS DATE)"
		}
		call := g.one("counter_increase(km, time)", "rate_per_second(km, time)", "integral(speed, time)", "time_weighted_avg(speed, time, 'last')")
		if g.Intn(3) == 0 {
			call = "state_duration(passengers > 20, time) AS d, count(*) AS n, max(speed)"
		}
		by := g.one("bus_id", "line")
		return "SELECT " + start + " AS start, " + by + ", " + call + " AS a FROM " + g.source(0) + " GROUP BY " + key + ", " + by
	}
	return g.groups()
}

// join joins two streams whose times are near each other.
func (g *query) join() string {
	if g.Intn(3) == 0 { // groups of the same window
		edge := g.one("start", "end")
		side := func(size int) string {
			return fmt.Sprintf("(SELECT window.%s AS t, line, %s AS n FROM %s GROUP BY window(time, '%d seconds', '%d seconds'), line)", edge, g.one("count(*)", "max(speed)"), g.source(2), size*g.scale, 30*g.scale)
		}
		other := 30
		if edge == "end" {
			other = 60
		}
		return "SELECT a.t, b.t AS u, a.line, a.n, b.n AS m FROM " + side(30) + " a " + g.one("JOIN", "LEFT JOIN", "FULL JOIN") + " " + side(other) + " b ON a.t = b.t AND a.line = b.line"
	}
	on := fmt.Sprintf(" ON a.%[1]s = b.%[1]s AND b.time BETWEEN a.time - %s AND a.time + %s", g.one("bus_id", "line"), g.length(g.Intn(40)), g.length(g.Intn(40)))
	from := "STREAM bus" + g.watermark() + " AS a " + g.one("JOIN", "LEFT JOIN", "RIGHT JOIN", "FULL JOIN", "LEFT SEMI JOIN") + " STREAM tram" + g.watermark() + " AS b" + on
	if strings.Contains(from, "SEMI") {
		return "SELECT time, bus_id, passengers FROM " + from
	}
	if g.Intn(2) == 0 {
		return "SELECT a.time AS time, b.time AS other, a.bus_id, b.line, a.passengers, b.speed FROM " + from
	}
	return "SELECT a.time AS time, a.bus_id, count(b.time) AS n, sum(b.speed) AS speed FROM " + strings.NewReplacer("RIGHT", "LEFT", "FULL", "LEFT").Replace(from) + " GROUP BY a.time, a.bus_id"
}
