package backfilltest

import (
	"fmt"
	"slices"
	"strings"
	"testing"

	"signalbox/core/catalog"
	"signalbox/core/fsm"
	"signalbox/deploy/dev/suite"
	"signalbox/engine/ddl"
	"signalbox/internal/errcode"
)

const (
	watermarked = " FROM STREAM bus WATERMARK time DELAY OF INTERVAL 5 SECONDS "
	newFilter   = "WHERE passengers < 30"
	perBus      = "SELECT window.start AS t, bus, sum(passengers) AS p" + watermarked + "%s GROUP BY window(time, '5 seconds'), bus"
	allTime     = "SELECT bus, sum(passengers) AS p FROM STREAM bus %s GROUP BY bus"
)

func tableOf(query, filter string) string {
	return "CREATE STREAMING TABLE x AS " + fmt.Sprintf(query, filter) + ";"
}

func stepOf(a catalog.Answer, name string) *ddl.Step {
	return &a.Steps[slices.IndexFunc(a.Steps, func(s ddl.Step) bool { return s.Name == name })]
}

// With readings from second 63 on, rows from a boundary on are those of the new query, and older ones are untouched.
func TestBackfillReplacesOnlyWhatHistoryCovers(t *testing.T) {
	for _, c := range []struct {
		query, time string
		boundary    int
	}{
		{"SELECT time AS t, bus, passengers FROM STREAM bus %s", "t", 63},
		{perBus, "t", 65},
		{"SELECT window.end AS t, bus, count(*) AS n" + watermarked + "%s GROUP BY window(time, '30 seconds', '10 seconds'), bus", "t", 100},
		{"SELECT window, bus, count(*) AS n" + watermarked + "%s GROUP BY window(time, '10 seconds'), bus", "window.start", 70},
		{"SELECT date_trunc('minute', time) AS t, bus, count(*) AS n" + watermarked + "%s GROUP BY 1, 2", "t", 120},
		{"SELECT session_window.start AS t, bus, count(*) AS n" + watermarked + "%s GROUP BY session_window(time, '2 seconds'), bus", "t", 65},
	} {
		t.Run(c.query, func(t *testing.T) {
			s, ref := newSite(t, 1, tableOf(c.query, "")).run(220), newSite(t, 1, tableOf(c.query, newFilter)).run(220)
			part := func(op string) string {
				return fmt.Sprintf("x WHERE %s %s TIMESTAMP '%s'", c.time, op, siteTime(c.boundary))
			}
			older := s.rows(part("<"))
			if step := stepOf(s.edit(tableOf(c.query, newFilter), siteTime(63)), "x"); step.Loses() {
				t.Errorf("%+v", step)
			}
			s.run(30)
			sameRows(t, "older", s.rows(part("<")), older)
			sameRows(t, "covered", s.rows(part(">=")), ref.run(30).rows(part(">=")))
			if got, want := len(stored(t, s.nodes[0])), len(s.rows("x")); got != want {
				t.Errorf("the sinks have %d rows, the table has %d", got, want)
			}
		})
	}
}

func TestPlanReportsStateOlderThanHistory(t *testing.T) {
	for query, loses := range map[string]bool{
		allTime: true,
		"SELECT time, sum(passengers) OVER (PARTITION BY bus ORDER BY time) AS p" + watermarked + "%s":     true,
		"SELECT window.start AS t, count(*) AS n" + watermarked + "%s GROUP BY window(time, '1 day')":      true,
		"SELECT to_date(time) AS day, count(*) AS n" + watermarked + "%s GROUP BY 1":                       true,
		"SELECT count(*) AS n FROM (SELECT * FROM STREAM bus %s) WHERE time > now() - INTERVAL 1 HOUR":     true,
		"SELECT count(*) AS n FROM (SELECT * FROM STREAM bus %s) WHERE time > now() - INTERVAL 10 SECONDS": false,
		perBus: false,
	} {
		s := newSite(t, 2, tableOf(query, "")).run(80)
		for from, want := range map[string]bool{"": false, siteTime(-3600): false, siteTime(10): loses} {
			a, err := s.Apply(t.Context(), catalog.Request{Files: []catalog.File{catalog.Text("q.sql", tableOf(query, newFilter))}, From: from, DryRun: true})
			if err != nil || stepOf(a, "x").Loses() != want {
				t.Errorf("%s from %q: %+v, %v", query, from, a.Steps, err)
			}
		}
	}
}

// Older rows cannot be told from stale ones without their time. From feature level 4, the column keeps its values.
func TestRenamingTheTimeColumn(t *testing.T) {
	query := "SELECT date_trunc('second', time) AS %s, count(*) AS n" + watermarked + "GROUP BY 1"
	renamed := strings.Replace(tableOf(query, "at"), "GROUP", newFilter+" GROUP", 1)
	older := func(column string) string { return "(SELECT * FROM x WHERE " + column + " < '" + siteTime(9) + "')" }

	s := newSiteAt(t, 3, 2, tableOf(query, "t")).run(80)
	if step := stepOf(s.edit(renamed, siteTime(10)), "x"); !strings.Contains(step.Lost, "lack the column at") {
		t.Errorf("level 3: %+v", step)
	}

	s = newSite(t, 2, tableOf(query, "t")).run(80)
	want := s.rows(older("t"))
	if step := stepOf(s.edit(renamed, siteTime(10)), "x"); step.Loses() {
		t.Errorf("%+v", step)
	}
	sameRows(t, "older rows", s.rows(older("at")), want)
}

// Windows of another length neither overlap the old ones nor leave a gap.
func TestWindowEditCountsEachReadingOnce(t *testing.T) {
	query := "SELECT window.start AS t, count(*) AS n" + watermarked + "GROUP BY window(time, '%s')"
	total := fmt.Sprintf("(SELECT sum(n) FROM x WHERE t < TIMESTAMP '%s')", siteTime(120))
	for _, sizes := range [][2]string{{"1 second", "30 seconds"}, {"30 seconds", "1 second"}} {
		s := newSite(t, 3, tableOf(query, sizes[0])).run(200)
		want := s.rows(total)
		s.edit(tableOf(query, sizes[1]), siteTime(43))
		sameRows(t, sizes[1], s.rows(total), want)
	}
}

func TestNewReaderSeesTotalsOlderThanHistory(t *testing.T) {
	s := newSite(t, 4, tableOf(allTime, "")).run(100)
	s.edit(`CREATE STREAMING TABLE large AS SELECT bus, p FROM STREAM x WHERE p > 1000;
		CREATE STREAMING TABLE top AS SELECT bus, p FROM STREAM x ORDER BY p DESC LIMIT 3;
		CREATE STREAMING TABLE small AS SELECT bus, p FROM STREAM x WHERE p <= 1000`, siteTime(80))
	sameRows(t, "filters", s.rows("(SELECT * FROM large UNION ALL SELECT * FROM small)"), s.rows("x"))
	sameRows(t, "top", s.rows("top"), s.rows("x ORDER BY p DESC LIMIT 3"))
}

// Wherever a backfill is interrupted, the sinks end with the old table or the new one. Live readings go on meanwhile.
func TestInterruptedBackfillIsFinishedByAnotherNode(t *testing.T) {
	suite.Slow(t)
	t.Parallel()
	for _, query := range []string{perBus, "SELECT bus, passengers, count(*) AS n FROM STREAM bus %s GROUP BY bus, passengers"} {
		resumed := 0
		for items, finished := 0, false; !finished; items++ {
			s := newSite(t, 5, tableOf(query, "")).run(100)
			edit := catalog.Request{Files: []catalog.File{catalog.Text("q.sql", tableOf(query, newFilter))}}
			a, err := s.newCatalog("n0", s.submitter(items)).Apply(t.Context(), edit)
			filter := ""
			if finished = err == nil; a.Index != 0 {
				filter = newFilter
			}
			if s.run(40).Learning() != nil {
				resumed++
			}
			s.takeOver()
			ref := newSite(t, 5, tableOf(query, filter)).run(140)
			sameRows(t, fmt.Sprint("after ", items, " items"), stored(t, s.nodes[0]), stored(t, ref.nodes[0]))
			sameRows(t, "the table", s.rows("x"), ref.rows("x"))
		}
		if resumed < 3 {
			t.Errorf("only %d interruptions left a job", resumed)
		}
	}
}

func TestTableHasAllRowsOfEveryType(t *testing.T) {
	const values = `bus, array(passengers, NULL) AS a, map(passengers, time) AS m, CAST(passengers / 7 AS DECIMAL(9, 3)) AS d,
		named_struct('s', concat('"', bus), 'b', CAST(bus AS BINARY), 'f', double('NaN'), 'l', array(true)) AS s,
		to_date(time) AS day, time - TIMESTAMP '2020-01-01' AS age, CAST(passengers / 3 AS FLOAT) AS f`
	s := newSite(t, 6, `CREATE STREAMING TABLE x AS SELECT `+values+` FROM STREAM bus;
		CREATE STREAMING TABLE plain AS SELECT time, bus, passengers FROM STREAM bus`).run(40)
	want := s.rows("(SELECT " + values + " FROM plain)")
	if applied := s.nodes[0].Status().Counters.Applied; len(want) != int(applied) {
		t.Fatalf("%d rows of %d readings", len(want), applied)
	}
	sameRows(t, "all", s.rows("x"), want)
	sameRows(t, "pushdown", s.rows("x WHERE bus = 'b1' OR 'b2' = bus"), s.rows("x WHERE bus RLIKE 'b[12]'"))
	s.edit(`CREATE STREAMING TABLE x AS SELECT `+values+`, route FROM STREAM bus`, "now")
	sameRows(t, "with one more column", s.rows("(SELECT bus, a, m, d, s, day, age, f FROM x)"), want)
}

func TestBackfillReportsWhatItCannotCount(t *testing.T) {
	s := newSite(t, 7, "").run(50)
	costly := "CREATE STREAMING TABLE x AS SELECT explode(sequence(passengers, 20000)) AS i FROM STREAM bus"
	if _, err := s.Apply(t.Context(), catalog.Request{Files: []catalog.File{catalog.Text("q.sql", costly)}}); errcode.Of(err) != errcode.Invalid || len(s.Jobs()) > 0 || len(s.State.Readers("bus")) > 0 {
		t.Errorf("a table beyond MaxCost: %v, jobs %+v, tables %v", err, s.Jobs(), s.State.Readers("bus"))
	}
	failing := s.edit("CREATE STREAMING TABLE y AS SELECT 1 / (passengers % 2) AS q FROM STREAM bus", "")
	if warning := stepOf(failing, "y").Warning; !strings.Contains(warning, "DIVIDE_BY_ZERO") {
		t.Errorf("rejected readings: the plan says %q", warning)
	}
	s.clock -= 9_000_000 // behind what the agents have certified
	s.run(10)
	a := s.edit(`CREATE STREAMING TABLE x AS SELECT window.start AS t, count(*) AS n
		FROM STREAM bus WATERMARK time DELAY OF INTERVAL 0 SECONDS GROUP BY window(time, '100 milliseconds')`, "")
	late := len(s.rows("`bus$late` WHERE query = 'x'"))
	if warning := stepOf(a, "x").Warning; late == 0 || !strings.Contains(warning, fmt.Sprint(late, " readings")) {
		t.Errorf("%d late readings are listed, and the plan says %q", late, warning)
	}
}

func TestPreviewBeginsExactly(t *testing.T) {
	const each = "SELECT time FROM STREAM bus %s"
	s := newSite(t, 8, tableOf(each, "")).run(60)
	a, err := s.Apply(t.Context(), catalog.Request{Files: []catalog.File{catalog.Text("q.sql", tableOf(each, "WHERE passengers < 0"))}, Preview: siteTime(20)})
	if err != nil {
		t.Fatal(err)
	}
	want := len(s.rows("x WHERE time >= TIMESTAMP '" + siteTime(20) + "'"))
	if p := a.Preview; p.Readings != uint64(want) || p.Tables[0].Rows != want {
		t.Errorf("%d readings and %d rows, want %d", p.Readings, p.Tables[0].Rows, want)
	}
}

func TestManyStaticTablesInOneChange(t *testing.T) {
	s := newSite(t, 9, "")
	var files []catalog.File
	for i := range 2 * fsm.MaxUploads {
		name := fmt.Sprint("t", i)
		files = append(files, catalog.Text(name+".sql", "CREATE TABLE "+name+" (n INT)"), catalog.Text(name+".csv", "n\n1\n"))
	}
	if _, err := s.Apply(t.Context(), catalog.Request{Files: files}); err != nil || len(s.rows("t0")) != 1 {
		t.Error(err)
	}
}
