package sqlite

import (
	"bytes"
	"fmt"
	"math/rand/v2"
	"slices"
	"strings"
	"testing"
	"time"

	"signalbox/engine"
	"signalbox/engine/column"
	"signalbox/sinks"
)

const meters = "CREATE STREAM m (time TIMESTAMP, dev STRING, kwh DOUBLE) OPTIONS (key 'dev');"

// node is an engine that keeps few rows in memory, and the others in a store.
type node struct {
	*store
	options engine.Options
	eng     *engine.Engine
}

func newNode(t *testing.T, level int, script string) *node {
	n := &node{store: newStore(t, smallSizes), options: engine.DefaultOptions()}
	n.options.Level = level
	n.options.ResultRows = 4
	n.options.DefaultLateness = time.Hour.Microseconds()
	n.options.Past = func(p engine.Past) error { return n.History(p) }
	n.eng = engine.New(n.options)
	n.must(n.eng.Execute(meters + script))
	return n
}

func (n *node) prepare() { n.must(n.Prepare(n.t.Context(), sinks.Tables(n.eng.Tables()))) }

// restart continues from a snapshot and the file.
func (n *node) restart() {
	var saved bytes.Buffer
	snapshot, err := n.eng.Snapshot()
	n.must(err)
	n.must(snapshot.Write(&saved))
	n.eng, err = engine.Restore(&saved, n.options)
	n.must(err)
	n.must(n.Close())
	n.openAt(n.opt.Path, n.sizes)
}

func (n *node) reading(at int64, dev string, kwh float64) {
	n.t.Helper()
	n.now = max(n.now+1, at)
	rows := column.NewBatch(n.eng.Schema("m"), 1)
	rows.AppendRow(column.I64(at), column.Str(dev), column.F64(kwh))
	in := engine.Input{Index: n.index + 1, Time: n.now, Batches: []engine.StreamBatch{{Stream: "m", Rows: rows}}}
	out, err := n.eng.Apply(&in)
	n.must(err)
	batches, tables := []sinks.Batch{{}}, sinks.Tables(n.eng.Tables())
	for _, c := range out.Changes {
		def := tables[slices.IndexFunc(tables, func(t sinks.Table) bool { return t.Name == c.Table })]
		b := sinks.Batch{Table: def, Rows: c.Rows, Revisions: c.Revisions, Deleted: c.Deleted}
		for i, id := range c.IDs {
			b.IDs = append(b.IDs, id)
			if def.FixedTime && c.Rows.Cols[def.Schema.Ordinal(def.EventTime.Column)].IsNull(i) {
				n.t.Errorf("a change of %s lacks its time, so all partitions would be searched", c.Table)
			}
		}
		batches = append(batches, b)
	}
	n.write(batches...)
}

func (n *node) query(query string) (lines []string) {
	n.t.Helper()
	rows, err := n.eng.Query(query)
	n.must(err)
	for i := range rows.Len {
		lines = append(lines, rowText(rows, i))
	}
	return lines
}

// storedOf returns how many rows of a device the store has in the node's first table.
func (n *node) storedOf(device string) int {
	p := askAll(sinks.Tables(n.eng.Tables())[0])
	p.Equal = map[string][]string{"dev": {device}}
	return n.count(p)
}

const watermarked = " FROM STREAM m WATERMARK time DELAY OF INTERVAL 0 SECONDS "

func TestTheFormOfTheRowsNeverChangesAnAnswer(t *testing.T) {
	tables := []string{
		"SELECT window.start AS time, dev, avg(kwh) AS v" + watermarked + "GROUP BY window(time, '20 seconds'), dev",
		"SELECT time, dev, kwh AS v FROM STREAM m",
		"SELECT time, dev, v FROM STREAM t0 WHERE v > 0.5",
		"SELECT time, dev, sum(kwh) AS v" + watermarked + "GROUP BY time, dev",
		"SELECT * FROM (SELECT time, dev, v - lag(v) OVER (PARTITION BY dev ORDER BY time) AS v FROM STREAM t0) WHERE v > 0",
		"SELECT session_window.start AS time, dev, sum(kwh) AS v" + watermarked +
			"GROUP BY session_window(time, '12 seconds'), dev HAVING count(*) < 3",
	}
	queries := []string{
		"SELECT * FROM $t",
		"SELECT count(*) FROM $t",
		"SELECT count(*), sum(v) FROM t0$history",
		"SELECT dev, sum(v), first(v), last(v) FROM $t GROUP BY dev",
		"SELECT dev, max(time), max_by(v, time) FROM $t GROUP BY dev",
		"SELECT DISTINCT dev FROM $t",
		"SELECT max_by(dev, time) FROM $t WHERE time < '2026-03-01 00:03:00'",
		"SELECT v FROM $t WHERE dev IN ('d1', 'd4') AND time BETWEEN '2026-03-01 00:01:00' AND '2026-03-01 00:05:00'",
		"SELECT count(*) FROM $t WHERE v > 0.9D AND dev > 'd2'",
		"SELECT * FROM $t ORDER BY time DESC LIMIT 33",
		"SELECT * FROM $t ORDER BY v DESC LIMIT 3",
		"SELECT * FROM $t ORDER BY v NULLS LAST LIMIT 2",
		"SELECT * FROM $t ORDER BY dev DESC LIMIT 2",
		"SELECT * FROM $t ORDER BY dev DESC, time DESC LIMIT 2",
		"SELECT * FROM $t WHERE time > '2026-03-01 00:01:00' ORDER BY dev DESC, time LIMIT 5",
		"SELECT * FROM $t LIMIT 7",
	}
	var script string
	for i, query := range tables {
		script += fmt.Sprintf("CREATE STREAMING TABLE t%d AS %s;", i, query)
	}
	plain, packed := newNode(t, 0, script), newNode(t, 0, script)
	plain.level = plainLevel
	rng := rand.New(rand.NewPCG(1, 1))
	for step := range int64(400) {
		at, dev, kwh := epoch+step/2*4*second, fmt.Sprint("d", rng.IntN(6)), rng.Float64()
		if rng.IntN(4) == 0 {
			at -= rng.Int64N(60) * 4 * second
		}
		plain.reading(at, dev, kwh)
		packed.reading(at, dev, kwh)
		if step%10 == 0 {
			packed.settle()
		}
		for i := 0; step%100 == 99 && i < len(tables); i++ {
			for _, query := range queries {
				query = strings.ReplaceAll(query, "$t", fmt.Sprint("t", i))
				if got, want := packed.query(query), plain.query(query); !slices.Equal(got, want) {
					t.Fatalf("step %d: %s: %s", step, query, firstDifference(got, want))
				}
			}
		}
	}
	if n := packed.one("SELECT count(DISTINCT name) FROM _signalbox_partitions"); n != fmt.Sprint(len(tables)) {
		t.Errorf("%s tables have partitions", n)
	}
}

func minutely(options, columns string) string {
	return fmt.Sprintf("CREATE STREAMING TABLE t OPTIONS (compress_after '%s') AS SELECT %s%s"+
		"GROUP BY window(time, '1 minute'), dev;", options, columns, watermarked)
}

func TestEditsKeepStoredValues(t *testing.T) {
	const key = "window.start AS start, dev, "
	steps := []struct{ columns, query, want string }{
		{key + "sum(kwh) AS energy, count(*) AS n", "sum(energy), sum(n)", "30.0 20"},
		{key + "sum(kwh) AS n, count(*) AS energy", "sum(energy), sum(n)", "20 30.0"},
		{key + "sum(kwh) AS kwh, count(*) AS c, max(kwh) AS n", "sum(kwh), sum(c), count(n)", "30.0 20 0"},
		{key + "CAST(sum(kwh) AS DECIMAL(9,2)) AS kwh, count(*) AS c", "min(kwh), count(kwh)", "1.50 20"},
		{key + "CAST(sum(kwh) AS STRING) AS kwh, array(count(*)) AS c", "min(kwh), count(kwh), count(c)", "1.50 20 0"},
		{"window.start AS at, dev AS id, sum(kwh) AS kwh", "sum(kwh), count(at), count(id)", "30.0 20 20"},
	}
	for _, c := range []struct {
		compress string
		sees     bool // the sink gets every definition
	}{{"never", true}, {"10 minutes", true}, {"10 minutes", false}} {
		n := newNode(t, 0, minutely(c.compress, key+"sum(kwh) AS kwh, count(*) AS n"))
		for i := range int64(21) {
			n.reading(epoch+i*60*second, "a", 1.5)
		}
		n.reading(n.now+second, "a", 0)
		n.settle()
		n.exec("CREATE VIEW broken AS SELECT * FROM nowhere")
		for i, step := range steps {
			check := func(when string) {
				t.Helper()
				if got := n.query("SELECT " + step.query + " FROM t")[0]; got != step.want {
					t.Fatalf("%+v, step %d, %s: %s, want %s", c, i, when, got, step.want)
				}
			}
			n.must(n.eng.Execute(minutely(c.compress, step.columns)))
			check("at once")
			if c.sees || i == len(steps)-1 {
				n.prepare()
			}
			n.restart()
			check("after a restart")
			n.settle()
			check("after maintenance")
			direct := "SELECT concat_ws(' ', " + step.query + ") FROM t"
			if c.compress == "never" && n.one(direct) != step.want {
				t.Errorf("step %d: other programs read %s, want %s", i, n.one(direct), step.want)
			}
		}
	}
}

func TestARenameReachesTheTablesThatReadTheColumn(t *testing.T) {
	n := newNode(t, 0, minutely("never", "window.start AS start, dev, sum(kwh) AS kwh")+
		"CREATE STREAMING TABLE busy AS SELECT * FROM STREAM t;")
	for i := range int64(10) {
		n.reading(epoch+i*60*second, "a", 1)
	}
	want := n.query("SELECT kwh FROM busy")
	n.must(n.eng.Execute(minutely("never", "window.start AS start, dev, sum(kwh) AS energy")))
	if got := n.query("SELECT energy FROM busy"); len(want) < 8 || !slices.Equal(got, want) {
		t.Errorf("%v, want %v", got, want)
	}
}

func TestEveryEventTimeObeysRetention(t *testing.T) {
	const day = 24 * 3600 * second
	for query, expires := range map[string]bool{
		"SELECT time, dev, max(kwh) AS v" + watermarked + "GROUP BY time, dev":                           true,
		"SELECT window, dev, max(kwh) AS v" + watermarked + "GROUP BY window(time, '1 hour'), dev":       true,
		"SELECT to_date(time) AS day, dev, max(kwh) AS v FROM STREAM m GROUP BY 1, 2":                    true,
		"SELECT date_trunc('hour', time) AS hour, dev, max(kwh) AS v" + watermarked + "GROUP BY 1, 2":    true,
		"SELECT to_date(window.start) AS day, dev" + watermarked + "GROUP BY window(time, '1 day'), dev": true,
		"SELECT from_utc_timestamp(time, 'Europe/Helsinki') AS local, dev FROM STREAM m":                 true,
		"SELECT date_trunc('year', time) AS year, dev, sum(kwh) AS v FROM STREAM m GROUP BY 1, 2":        false,
		"SELECT dev, max(time) AS time FROM STREAM m GROUP BY dev":                                       false,
		"SELECT hour(time) AS hour, dev, max(kwh) AS v FROM STREAM m GROUP BY 1, 2":                      false,
		"SELECT time, dev FROM (SELECT *, row_number() OVER (PARTITION BY dev ORDER BY time DESC) AS n FROM STREAM m) " +
			"WHERE n = 1": false,
	} {
		for _, level := range []int{3, engine.Level} {
			n := newNode(t, level, "CREATE STREAMING TABLE t AS "+query)
			pass := func(days int, gone bool, when string) {
				t.Helper()
				for range days {
					n.reading(n.now+day, "live", 1)
				}
				if rows := n.storedOf("old"); (rows == 0) != gone {
					t.Errorf("level %d, %s: %s has %d old rows", level, when, query, rows)
				}
			}
			n.reading(epoch, "old", 1)
			pass(29, false, "within the retention")
			if level < engine.Level {
				n.eng.Raise(engine.Level)
				n.restart()
				pass(4, false, "after the upgrade")
				n.must(n.eng.Execute("CREATE STREAMING TABLE t OPTIONS (retention '30 days') AS " + query))
			}
			isExempt := level == engine.Level && strings.Contains(query, "AS day") // it has no declared retention
			pass(4, expires && !isExempt, "beyond the retention")
			if aside := n.one("SELECT count(*) FROM _signalbox_tables WHERE name != 't'"); aside != "0" {
				t.Errorf("level %d: %s was set aside", level, query)
			}
		}
	}
}

func TestAnUpgradeEndsTheExpiryOfDailyTotals(t *testing.T) {
	const day = 24 * 3600 * second
	n := newNode(t, 9, "CREATE STREAMING TABLE t AS SELECT date_trunc('DAY', time) AS day, dev, sum(kwh) AS v"+
		watermarked+"GROUP BY 1, 2")
	n.reading(epoch, "old", 1)
	for i := range 60 {
		n.reading(n.now+day, "live", 1)
		if i == 20 {
			n.eng.Raise(engine.Level)
		}
		if i == 40 {
			n.restart()
		}
	}
	if rows := n.storedOf("old"); rows != 1 {
		t.Errorf("%d old rows are left after 60 days", rows)
	}
}

func TestARevisionReplacesARowWhoseTimeWasEdited(t *testing.T) {
	const shifted = "CREATE STREAMING TABLE shifted AS SELECT start%s AS start, dev, kwh FROM STREAM t;"
	n := newNode(t, 0, minutely("never", "window.start AS start, dev, sum(kwh) AS kwh")+fmt.Sprintf(shifted, ""))
	for i := range int64(30) {
		n.reading(epoch+i*60*second, "a", 1)
		n.settle()
	}

	n.must(n.eng.Execute(fmt.Sprintf(shifted, " + INTERVAL 1 HOUR")))
	n.reading(epoch+2*60*second, "a", 1) // late
	tables := sinks.Tables(n.eng.Tables())
	if windows, rows := n.count(askAll(tables[0])), n.count(askAll(tables[1])); rows != windows || rows < 25 {
		t.Errorf("%d stored rows for %d windows", rows, windows)
	}
}

func TestCompressAfterIsChecked(t *testing.T) {
	const perReading = "AS SELECT * FROM STREAM m"
	for _, c := range []struct {
		level      int
		rest, want string
	}{
		{3, "'1 hour') " + perReading, "needs feature level 4"},
		{0, "'soon') " + perReading, "such as '1 hour', not 'soon'"},
		{0, "'1 hour') AS SELECT dev, max(time) AS time FROM STREAM m GROUP BY dev", "needs rows with a fixed event time"},
	} {
		err := newNode(t, c.level, "").eng.Execute("CREATE STREAMING TABLE t OPTIONS (compress_after " + c.rest)
		if err == nil || !strings.Contains(err.Error(), c.want) {
			t.Errorf("%s: %v", c.rest, err)
		}
	}
}
