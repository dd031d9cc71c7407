package conditions

import (
	"strings"
	"testing"
	"time"

	"signalbox/core/deliver/sinkset"
	"signalbox/engine"
	"signalbox/internal/condition"
	"signalbox/sinks"
	"signalbox/sinks/row"
)

// largeDatabase has only large tables, and expires rows as results.db does.
type largeDatabase struct{ sinks.Sink }

func (largeDatabase) Name() string        { return "sqlite" }
func (largeDatabase) IsLarge(string) bool { return true }

func (largeDatabase) Retention(t sinks.Table) time.Duration {
	if i, _ := row.TimeColumn(&t); i < 0 && !t.Expires() {
		return 0
	}
	return time.Hour
}

func TestTableNoticesEndWithTheOption(t *testing.T) {
	e := engine.New(engine.Options{Level: 3})
	for _, c := range []struct {
		options                string
		retention, compression bool
	}{
		{"", true, true},
		{"OPTIONS (compress_after '1 hour')", true, false},
		{"OPTIONS (retention '1 year')", false, true},
		{"OPTIONS (compress_after 'never')", false, false}, // it has opted in to retention for good
	} {
		err := e.Execute(`CREATE STREAM m (time TIMESTAMP, dev STRING);
			CREATE STREAMING TABLE latest AS SELECT dev, max(time) AS time FROM STREAM m GROUP BY dev;
			CREATE STREAMING TABLE t ` + c.options + ` AS SELECT time, dev, count(*) AS n FROM STREAM m GROUP BY 1, 2`)
		if err != nil {
			t.Fatal(err)
		}
		e.Raise(engine.Level)
		db := largeDatabase{}
		set := sinkset.Resolve(db)
		notices := condition.Messages(append(retentionConditions(e.Tables(), set.All),
			compressionConditions(e.Tables(), set.All[0])...))
		all := strings.Join(notices, " ")
		retention, compression := strings.Contains(all, "of t never expire"), strings.Contains(all, "t is large")
		if retention != c.retention || compression != c.compression || strings.Contains(all, "latest") {
			t.Errorf("%q: %s", c.options, all)
		}
	}
}

func TestAnOutdatedTableIsReportedUntilItIsRecreated(t *testing.T) {
	const table = `CREATE STREAMING TABLE t AS SELECT year(time) AS y, month(time) AS m, hour(time) AS h, count(*) AS n
		FROM STREAM m WATERMARK time DELAY OF INTERVAL 1 SECOND GROUP BY 1, 2, 3`
	e := engine.New(engine.Options{Level: 3})
	for _, step := range []struct {
		sql      string
		reported int
	}{{"CREATE STREAM m (time TIMESTAMP);" + table, 1}, {"DROP STREAMING TABLE t", 0}, {table, 0}} {
		if err := e.Execute(step.sql); err != nil {
			t.Fatal(err)
		}
		e.Raise(engine.Level)
		if got := calendarConditions(e.Tables()); len(got) != step.reported {
			t.Errorf("after %s: %v", step.sql, got)
		}
	}
}

func TestCalendarTablesOfLevel3AreNamedUntilTheyAreRecreated(t *testing.T) {
	const (
		from = " FROM STREAM m WATERMARK time DELAY OF INTERVAL 2 SECONDS"
		gap  = "year(time), month(time), hour(time)"
		sum  = " AS SELECT sum(n) AS n" + from + " GROUP BY "
	)
	e := engine.New(engine.Options{Level: 3})
	execute := func(sql string) {
		t.Helper()
		if err := e.Execute(sql); err != nil {
			t.Fatal(err)
		}
	}
	expect := func(want string) {
		t.Helper()
		var names []string
		for _, notice := range condition.Messages(calendarConditions(e.Tables())) {
			names = append(names, strings.Fields(notice)[0])
		}
		if got := strings.Join(names, " "); got != want {
			t.Errorf("at level %d: %q, want %q", e.Level(), got, want)
		}
	}
	execute("CREATE STREAM m (time TIMESTAMP, id STRING, n BIGINT)")
	for _, table := range []string{
		"grouped" + sum + gap,
		"nested AS SELECT count(*) AS n FROM (SELECT year(time) y, month(time) m, hour(time) h" + from +
			") GROUP BY y, m, h",
		"partitioned AS SELECT count(*) OVER (PARTITION BY " + gap + ") AS n" + from,
		"months" + sum + "year(time), month(time), id",
		"hours" + sum + "date(time), hour(time)",
		"windows" + sum + "window(time, '1 hour')",
	} {
		execute("CREATE STREAMING TABLE " + table)
	}
	expect("") // a new table would have the same fault
	e.Raise(engine.Level)
	expect("grouped nested partitioned")
	execute("DROP STREAMING TABLE grouped")
	execute("CREATE STREAMING TABLE grouped" + sum + gap)
	expect("nested partitioned")
}
