package engine

import (
	"fmt"
	"maps"
	"slices"
	"strings"
	"testing"

	"signalbox/engine/column"
	"signalbox/engine/ddl"
	"signalbox/engine/stream"
	"signalbox/internal/feature"
)

const (
	beforeProperties = 8 // the last feature level without derived properties

	copiedBus   = "AS SELECT time, id, n FROM STREAM bus"
	explodedBus = "AS SELECT time, id, explode(array(n, n + 10)) AS n FROM STREAM bus"
	delayedBus  = "STREAM bus WATERMARK time DELAY OF INTERVAL 1 SECOND"
)

// newKindsRig is an ageRig of two buses in which each reading matches two rows of the table kinds.
func newKindsRig(t *testing.T, level int, tables ...string) *ageRig {
	r := newAgeRig(t, level, 2, tables...)
	kinds := column.NewBatch(r.e.Schema("kinds"), 0)
	for label := range int64(4) {
		kinds.AppendRow(column.I64(label%2), column.I64(label))
	}
	r.must(r.e.LoadTable("kinds", 1, kinds))
	return r
}

// stored returns the keys of the rows that a sink has of a table: its name, and their IDs.
func (r *ageRig) stored(table string) []string {
	return slices.DeleteFunc(slices.Sorted(maps.Keys(r.rows)), func(key string) bool { return !strings.HasPrefix(key, table) })
}

func lastTable(tables []string) string { return fmt.Sprint("t", len(tables)-1) }

func windowsOf(size string) string {
	return "SELECT window.start AS s, id, sum(n) AS n" + ageFrom + "GROUP BY window(time, '" + size + "'), id"
}

func TestDifferentRowsHaveDifferentIDs(t *testing.T) {
	const bothOfT0 = "SELECT id, n FROM STREAM t0 UNION ALL SELECT id, n + 100 FROM STREAM t0"
	const lookup = "(SELECT kind, max(label) AS label FROM kinds GROUP BY kind)"
	for _, c := range []struct {
		tables []string
		rows   int // for each reading or window
	}{
		{[]string{copiedBus, "AS " + bothOfT0}, 2},
		{[]string{ageByBus, "AS SELECT * FROM (" + bothOfT0 + ") UNION ALL SELECT id, n FROM STREAM t0"}, 3},
		{[]string{copiedBus, "AS " + bothOfT0, "AS " + strings.ReplaceAll(bothOfT0, "t0", "t1")}, 4},
		{[]string{"AS " + windowsOf("10 seconds") + " UNION ALL " + windowsOf("10 seconds")}, 2},
		{[]string{explodedBus, "AS SELECT id, explode(array(n, n)) AS n FROM STREAM t0"}, 4},
		{[]string{"AS SELECT id, a.label, b.kind FROM STREAM bus JOIN kinds a ON id = concat('b', a.kind) " +
			"JOIN kinds b ON a.kind = b.kind"}, 4},
		{[]string{ageByBus, "AS SELECT id, explode(array(n, label)) AS n FROM STREAM t0 JOIN " + lookup + " ON n % 2 = kind"}, 2},
	} {
		table := lastTable(c.tables)
		r := newKindsRig(t, Level, c.tables...)
		r.drive(3)
		r.restart()
		if c.tables[0] == ageByBus { // revise a window
			r.read(0, ageStart, 2)
		}
		r.pass(60 * ageSecond)

		if got, want := len(r.stored(table)), 6*c.rows; got != want {
			t.Errorf("%q: %d rows are stored, want %d", c.tables, got, want)
		}
		if r.e.cat.find(table).HasOutdatedIDs() {
			t.Errorf("%q: a new table has outdated IDs", c.tables)
		}
		if old := newKindsRig(t, beforeProperties, c.tables...); !old.e.cat.find(table).HasOutdatedIDs() {
			t.Errorf("%q: a table of level %d is not known to lose rows", c.tables, beforeProperties)
		}
	}
}

func TestAQueryWithoutFlawsKeepsItsIDs(t *testing.T) {
	for _, tables := range [][]string{
		{explodedBus},
		{"AS SELECT id, label FROM STREAM bus JOIN kinds ON n % 2 = kind"},
		{"AS SELECT id, explode(array(n, label)) AS n FROM STREAM bus " +
			"JOIN (SELECT kind, max(label) AS label FROM kinds GROUP BY kind) ON n % 2 = kind"},
		{copiedBus + " UNION ALL SELECT time, id, n FROM STREAM bus"},
		{"AS " + windowsOf("10 seconds") + " UNION ALL " + windowsOf("30 seconds")},
		{copiedBus, explodedBus, "AS SELECT id FROM STREAM t0 UNION ALL SELECT id FROM STREAM t1"},
		{explodedBus, "AS SELECT window.start AS s, explode(array(count(*), 0)) AS n FROM STREAM t0 " +
			"WATERMARK time DELAY OF INTERVAL 0 SECONDS GROUP BY window(time, '10 seconds')"},
	} {
		table := lastTable(tables)
		old, current := newKindsRig(t, beforeProperties, tables...), newKindsRig(t, Level, tables...)
		for _, r := range []*ageRig{old, current} {
			r.drive(3)
			r.pass(60 * ageSecond)
		}

		if want := old.stored(table); len(want) == 0 || !slices.Equal(current.stored(table), want) {
			t.Errorf("%q: the IDs of its %d rows have changed", tables, len(want))
		}
		if old.e.cat.find(table).HasOutdatedIDs() {
			t.Errorf("%q: it is said to lose rows", tables)
		}
	}
}

// A restored node derives the properties again. A running one must have the same, also after an edit of an input.
func TestReadersFollowAnEditOfTheirInput(t *testing.T) {
	const reader = "AS SELECT id, explode(array(n)) AS n FROM STREAM t0"
	for _, level := range []int{beforeProperties, Level} {
		running, restored := newAgeRig(t, level, 2, copiedBus, reader), newAgeRig(t, level, 2, copiedBus, reader)
		for _, r := range []*ageRig{running, restored} {
			r.must(r.e.Execute("CREATE STREAMING TABLE t0 " + explodedBus))
			r.e.Raise(Level)
			r.must(r.e.Execute("CREATE STREAMING TABLE t2 AS SELECT id, explode(array(n, n)) AS n FROM STREAM t1"))
		}
		restored.restart()

		for _, table := range []string{"t1", "t2"} {
			if a, b := running.e.cat.find(table), restored.e.cat.find(table); a.Advice(Level) != b.Advice(Level) || a.IDLevel != b.IDLevel {
				t.Errorf("level %d: %s has the advice %q, and after a restore %q", level, table, a.Advice(Level), b.Advice(Level))
			}
		}
		running.drive(2)
		restored.drive(2)
		if got := running.stored("t2"); len(got) != 16 || !slices.Equal(got, restored.stored("t2")) {
			t.Errorf("level %d: %d rows, or other IDs than after a restore", level, len(got))
		}
	}
}

func TestIDsOutlastAnEditOfTheKeyOfAJoinedTable(t *testing.T) {
	const (
		keyless  = "CREATE TABLE kinds (kind BIGINT, label BIGINT)"
		keyed    = keyless + " OPTIONS (key 'kind')"
		joined   = " FROM STREAM t0 JOIN kinds ON CAST(substr(id, 2) AS BIGINT) = kind"
		exploded = "AS SELECT s, id, explode(array(n, label)) AS n"
	)
	oneTable := []string{ageByBus, exploded + joined}
	twoTables := []string{ageByBus, "AS SELECT s, id, n, label" + joined, exploded + " FROM STREAM t1"}

	for _, c := range []struct {
		level         int
		before, after string
		tables        []string
	}{
		{Level, keyless, keyed, oneTable},
		{Level, keyless, keyed, twoTables},
		{Level, keyed, keyless, oneTable},
		{Level, keyed, keyless, twoTables},
		{beforeProperties, keyed, keyless, twoTables},
	} {
		r := newAgeRig(t, c.level, 2, c.tables[0])
		load := func(labels int64) {
			kinds := column.NewBatch(r.e.Schema("kinds"), 0)
			for label := range labels {
				kinds.AppendRow(column.I64(label%2), column.I64(label))
			}
			r.must(r.e.LoadTable("kinds", uint64(labels), kinds))
		}

		r.must(r.e.Execute(c.before))
		load(2)
		for i := 1; i < len(c.tables); i++ {
			r.must(r.e.Execute(fmt.Sprintf("CREATE STREAMING TABLE t%d %s", i, c.tables[i])))
		}
		r.e.Raise(Level)
		r.drive(3)
		table := lastTable(c.tables)
		want := r.stored(table)

		// Revise one window in the running engine, and one in a restored engine.
		r.must(r.e.Execute(c.after))
		for bus := range 2 {
			r.read(bus, ageStart, 2)
			r.pass(60 * ageSecond)
			r.restart()
		}
		if got := r.stored(table); len(want) != 12 || !slices.Equal(got, want) {
			t.Errorf("%+v: %d rows have become %d, or have other IDs", c, len(want), len(got))
		}

		if c.after == keyless {
			load(4)
			r.drive(1)
			if added := len(r.stored(table)) - len(want); added != 8 {
				t.Errorf("%+v: %d rows for two windows with two matches each, want 8", c, added)
			}
		}
	}
}

// boundCases are pipelines whose last table has some rows for each reading, as soon as the agents have passed them.
var boundCases = map[string][]string{
	"DISTINCT after OVER": {"AS SELECT DISTINCT time, id, n FROM (SELECT time, id, explode(array(1, 2)) AS k, n FROM (" +
		"SELECT time, id, lag(n) OVER (PARTITION BY id ORDER BY time) AS n" + ageFrom + "))"},
	"a join of windows without a DELAY": {ageByBus, "AS SELECT b.time, b.id FROM STREAM t0 WATERMARK s DELAY OF INTERVAL 0 SECONDS AS w " +
		"JOIN " + delayedBus + " AS b ON w.id = b.id AND b.time >= w.s AND b.time < w.s + INTERVAL 10 SECONDS"},
	"equal times with one WATERMARK": {"AS " + windowsOf("10 seconds"),
		"AS SELECT b.time, b.id FROM STREAM t0 AS w JOIN " + delayedBus + " AS b ON w.id = b.id AND b.time = w.s"},
	"equal times with a subquery": {"AS SELECT b.time, b.id FROM (" + windowsOf("10 seconds") + ") AS w " +
		"JOIN " + delayedBus + " AS b ON w.id = b.id AND b.time = w.s"},
	"OVER by the last time of a window": {"AS SELECT max(time) AS last, id" + ageFrom + "GROUP BY window(time, '10 seconds'), id",
		"AS SELECT last, lag(last) OVER (PARTITION BY id ORDER BY last) FROM STREAM t0 WATERMARK last DELAY OF INTERVAL 0 SECONDS"},
	"DEDUP by either time of a FULL JOIN": {"AS SELECT coalesce(a.time, b.time) AS time, coalesce(a.id, b.id) AS id FROM " +
		delayedBus + " AS a FULL JOIN " + delayedBus + " AS b ON a.id = b.id AND a.n + b.n > 0 " +
		"AND b.time BETWEEN a.time AND a.time + INTERVAL 5 SECONDS",
		"AS SELECT * FROM STREAM t0 WATERMARK time DELAY OF INTERVAL 0 SECONDS DEDUP BY (time, id)"},
	"groups after OVER by period": {"OPTIONS (allowed_lateness '0 seconds') AS SELECT time, id, count(*) AS c FROM (SELECT time, id, " +
		"max(n) OVER (PARTITION BY id, date_trunc('MINUTE', time)) AS top" + ageFrom + ") WHERE top >= 0 GROUP BY time, id"},
}

// driveBySeconds gives each bus a reading every ten seconds, and advances the watermark every second.
func (r *ageRig) driveBySeconds(seconds int, reads bool) {
	for range seconds {
		for bus := 0; reads && bus < r.buses && r.in.Time%(10*ageSecond) == 0; bus++ {
			r.read(bus, r.in.Time, int64(bus))
		}
		r.pass(ageSecond)
	}
}

func TestRowsOnTimeAreNeitherLateNorLeftWaiting(t *testing.T) {
	for name, tables := range boundCases {
		for _, level := range []int{beforeProperties, Level} {
			r := newAgeRig(t, level, 2, tables...)
			r.e.Raise(Level) // bounds apply to the tables of older levels too
			r.driveBySeconds(35, true)
			r.restart()
			r.driveBySeconds(25, true)
			r.driveBySeconds(30, false)

			table := r.e.cat.find(lastTable(tables))
			if got := len(r.stored(table.Name)); got != 12 || r.e.counters.Late != 0 || table.LacksBound {
				t.Errorf("%s, from level %d: %d of 12 rows, %d late, notes %q", name, level, got, r.e.counters.Late, table.BoundNotes())
			}
		}
	}
}

func TestRaisingTheLevelKeepsTheState(t *testing.T) {
	for name, tables := range boundCases {
		running, restored := newAgeRig(t, beforeProperties, 2, tables...), newAgeRig(t, beforeProperties, 2, tables...)
		for _, r := range []*ageRig{running, restored} {
			r.driveBySeconds(25, true)
			r.e.Raise(Level)
		}
		restored.restart()

		for _, r := range []*ageRig{running, restored} {
			r.driveBySeconds(60, true)
		}
		if len(running.stored(lastTable(tables))) == 0 || !maps.Equal(running.rows, restored.rows) {
			t.Errorf("%s: %d rows, and %d after a restore", name, len(running.rows), len(restored.rows))
		}
	}
}

func TestAWindowOverWindowsClosesWithTheLastOfThem(t *testing.T) {
	r := newAgeRig(t, Level, 1, ageByBus,
		"AS SELECT window.start AS s, sum(n) AS n FROM STREAM t0 WATERMARK s DELAY OF INTERVAL 0 SECONDS GROUP BY window(s, '30 seconds')")
	r.drive(3)
	if got := len(r.stored("t1")); got != 1 {
		t.Errorf("%d rows when the watermark is at the end of the window", got)
	}
}

func TestWhatFollowsAJoinWaitsOnlyForItsSide(t *testing.T) {
	const join = " FROM " + delayedBus + " AS a JOIN " + delayedBus + " AS b " +
		"ON a.id = b.id AND b.time BETWEEN a.time - INTERVAL 30 MINUTES AND a.time"
	const perTime = "AS SELECT time, count(*) AS c FROM %s GROUP BY time"
	for side, delay := range map[string]int64{"a": 0, "b": 30 * 60 * ageSecond} {
		joined := "SELECT " + side + ".time" + join
		for _, tables := range [][]string{
			{fmt.Sprintf(perTime, "("+joined+")")},
			{"AS " + joined, fmt.Sprintf(perTime, "STREAM t0 WATERMARK time DELAY OF INTERVAL 0 SECONDS")},
		} {
			r := newAgeRig(t, Level, 1, tables...)
			table := r.e.cat.find(lastTable(tables))
			r.drive(1)
			if waits := len(r.stored(table.Name)) == 0; waits != (delay > 0) || table.JoinDelay() != delay {
				t.Errorf("%q: waits = %v, with a delay of %d µs", tables, waits, table.JoinDelay())
			}
			r.pass(delay)
			if len(r.stored(table.Name)) != 1 {
				t.Errorf("%q: no row after the delay", tables)
			}
		}
	}
}

func TestNewestTimesDoNotWaitForAFarEarlierBound(t *testing.T) {
	const perMinute = "AS SELECT window.start AS s, count(*) AS c FROM STREAM t0 WATERMARK time DELAY OF INTERVAL 0 SECONDS " +
		"GROUP BY window(time, '1 minute')"
	for name, query := range map[string]string{
		"the later time of a join": "AS SELECT greatest(a.time, b.time) AS time FROM " + delayedBus + " AS a JOIN " + delayedBus +
			" AS b ON a.id = b.id AND b.time BETWEEN a.time - INTERVAL 30 MINUTES AND a.time + INTERVAL 30 MINUTES",
		"the last time of a sliding window": "AS SELECT max(time) AS time, id" + ageFrom +
			"GROUP BY window(time, '30 minutes', '10 seconds'), id",
	} {
		r := newAgeRig(t, Level, 1, query, perMinute)
		r.driveBySeconds(150, true)
		if got := len(r.stored("t1")); got != 2 || r.e.counters.Late != 0 {
			t.Errorf("%s: %d of 2 minutes, %d late rows", name, got, r.e.counters.Late)
		}
	}
}

func TestEachOperatorWithoutABoundGetsAWarning(t *testing.T) {
	const source = "CREATE STREAM s (time TIMESTAMP, id STRING, sent TIMESTAMP) OPTIONS (key 'id');" +
		"CREATE STREAMING TABLE t AS SELECT * FROM STREAM s;" +
		"CREATE STREAMING TABLE trips AS SELECT session_window.start AS start, id FROM STREAM s " +
		"WATERMARK time DELAY OF INTERVAL 1 SECOND GROUP BY session_window(time, '1 minute'), id;"
	const bySent = " FROM STREAM t WATERMARK sent DELAY OF INTERVAL 1 SECOND "
	const readings = " JOIN STREAM s WATERMARK time DELAY OF INTERVAL 1 SECOND AS b ON a.id = b.id AND "
	const weighted = "SELECT window.start AS start, id, state_duration(true, time) AS up " +
		"FROM STREAM s WATERMARK time DELAY OF INTERVAL 1 SECOND GROUP BY window(time, '1 minute'), id"
	for query, want := range map[string]string{
		"SELECT count(*) AS n" + bySent + "GROUP BY window(sent, '1 minute')":  "GROUP BY waits for `sent`, and only new rows of t",
		"SELECT id" + bySent + "DEDUP BY (id, sent)":                           "DEDUP waits for `sent`, and only new rows of t",
		"SELECT lag(id) OVER (ORDER BY sent) AS before" + bySent:               "OVER waits for `sent`, and only new rows of t",
		"SELECT a.id" + bySent + "AS a" + readings + "b.time = a.sent":         "the join waits for `sent`, and only new rows of t",
		"SELECT a.id FROM STREAM s AS a" + readings + "b.time = a.sent":        "the join waits for `sent`, which follows no WATERMARK",
		"SELECT a.id FROM STREAM trips AS a" + readings + "b.time = a.start":   "the join waits for `start`, but a row that has waited",
		"SELECT b.time FROM STREAM s AS a LEFT" + readings + "b.time = a.time": "its time `time` is NULL in rows without a match",
		"SELECT a.id FROM STREAM t AS a" + readings + "b.time = a.time":        "",

		weighted: "",
		"SELECT a.id FROM (" + weighted + ") AS a" + readings + "b.time = a.start": "needs a streaming table of its own",
		"SELECT a.time FROM STREAM s AS a LEFT" + readings + "b.time = a.time":     "",
	} {
		opt := DefaultOptions()
		opt.DefaultLateness = stream.DefaultHorizon
		p, err := New(opt).Plan(ddl.Change{SQL: []ddl.File{{Text: source + "CREATE STREAMING TABLE x AS " + query}}})
		if err != nil {
			t.Fatalf("%s: %v", query, err)
		}

		got := p.Step(ddl.KindStreaming, "x").Warning
		if !strings.Contains(got, want) || (want == "" && got != "") {
			t.Errorf("%s: the warning is %q, want %q", query, got, want)
		}
	}
}

func TestAnOlderFullJoinKeepsMatchingNullKeys(t *testing.T) {
	const join = "AS SELECT a.id FROM " + delayedBus + " AS a FULL JOIN " + delayedBus + " AS b " +
		"ON nullif(a.n, 0) = nullif(b.n, 0) AND a.time = b.time"
	for level, want := range map[int]int{feature.NullJoinKeys.Level() - 1: 1, Level: 2} {
		r := newAgeRig(t, level, 1, join)
		r.e.Raise(Level)
		r.drive(1)
		if got, advice := len(r.stored("t0")), r.e.cat.find("t0").Advice(Level); got != want || (advice != "") != (want == 1) {
			t.Errorf("level %d: %d rows, want %d; advice %q", level, got, want, advice)
		}
	}
}
