package backfilltest

import (
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	"signalbox/core/fsm"
	"signalbox/engine"
	"signalbox/engine/ddl"
	"signalbox/internal/feature"
)

// minutes is a query per bus and minute, with a placeholder for its aggregates.
const minutes = "SELECT window.start AS time, bus, %s FROM STREAM bus WATERMARK time DELAY OF INTERVAL 5 SECONDS " +
	"GROUP BY window(time, '1 minute'), bus"

// sums is a table that revises its rows.
var sums = "CREATE STREAMING TABLE sums OPTIONS (allowed_lateness '1 hour') AS " + fmt.Sprintf(minutes, "sum(passengers) AS p") + ";"

// These queries lose rows, or have wrong values, if they are declared at level 8.
var (
	unionOfWindows = fmt.Sprintf(minutes, "'sum' AS name, sum(passengers) AS p") + " UNION ALL " +
		fmt.Sprintf(minutes, "'count', count(*)")
	unionOfRevisions = "SELECT time, bus, p FROM STREAM sums UNION ALL SELECT time, bus, -1 - p FROM STREAM sums"
	explodedWindows  = explodedTwice("time, bus", "("+fmt.Sprintf(minutes, "sum(passengers) AS p")+")")
	explodedReadings = explodedTwice("time, bus", "(SELECT time, bus, passengers AS p FROM STREAM bus)")
	wrongConstant    = "SELECT time, bus, passengers, date_format(timestamp_seconds(0), 'yyyy年') AS year FROM STREAM bus"
)

// explodedTwice is a query with four rows for each row of its input.
func explodedTwice(columns, input string) string {
	return fmt.Sprintf("SELECT %[1]s, name, p, explode(array(1, 2)) AS k "+
		"FROM (SELECT %[1]s, p, explode(array('a', 'b')) AS name FROM %[2]s)", columns, input)
}

// siteBeforeUpgrade runs a query as x at level 8, and raises the level. keep is how many batches of the 390 history
// has kept.
func siteBeforeUpgrade(t *testing.T, options, query, more string, keep int) *site {
	declare := func(name string) string {
		return "CREATE STREAMING TABLE " + name + " " + options + " AS " + query + ";"
	}
	s := newSiteAt(t, feature.DistinctRowIDs.Level()-1, 1, sums+declare("x")+more).run(390 - keep)
	if keep < 390 {
		s.expireHistory()
	}
	s.run(keep)

	s.level = engine.Level
	s.add(fsm.RaiseItem(s.level))
	if s.advice() == "" {
		t.Fatal("x is not outdated")
	}
	return s
}

// newSiteWith has had the same readings as siteBeforeUpgrade, at the newest level.
func newSiteWith(t *testing.T, options, query, more string) *site {
	return newSite(t, 1, sums+"CREATE STREAMING TABLE x "+options+" AS "+query+";"+more).run(390)
}

func (s *site) upgradeAll() {
	s.t.Helper()
	s.UpgradeTables(s.t.Context())
	if left := s.UpgradeConditions(); left != nil {
		s.t.Fatalf("after the upgrade: %v", left)
	}
}

// storedRowsOf is what a database that goes by IDs has of a table.
func (s *site) storedRowsOf(table string) []string {
	return slices.DeleteFunc(stored(s.t, s.nodes[0]), func(row string) bool { return !strings.HasPrefix(row, table+" ") })
}

func TestOutdatedTablesEndUpEqualToNewOnes(t *testing.T) {
	t.Parallel()
	const reader = "CREATE STREAMING TABLE total OPTIONS (mode 'update') AS SELECT bus, sum(p) AS p FROM STREAM x GROUP BY bus"
	for name, c := range map[string]struct{ options, query, more string }{
		"windows":   {"", unionOfWindows, reader},
		"explodes":  {"OPTIONS (mode 'update')", explodedWindows, ""},
		"revisions": {"", unionOfRevisions, ""},
		"constant":  {"", wrongConstant, ""},
	} {
		t.Run(name, func(t *testing.T) {
			s := siteBeforeUpgrade(t, c.options, c.query, c.more, 390)
			want := newSiteWith(t, c.options, c.query, c.more)
			if slices.Equal(s.storedRowsOf("x"), want.storedRowsOf("x")) {
				t.Fatal("x is right without an upgrade")
			}

			s.upgradeAll()
			sameRows(t, "in a database", stored(t, s.run(90).nodes[0]), stored(t, want.run(90).nodes[0]))
			sameRows(t, "in queries", s.rows("x"), want.rows("x"))
		})
	}
}

// After a cut-over, the later rows are right, and the earlier ones are not doubled although they are still revised.
func TestTablesWithoutHistoryAreCutOver(t *testing.T) {
	t.Parallel()
	const lateness = "OPTIONS (allowed_lateness '1 hour')"
	for name, c := range map[string]struct{ options, query string }{
		"windows":      {"", unionOfWindows},
		"late windows": {lateness, explodedWindows},
		"readings":     {"", explodedReadings},
		"shifted":      {"OPTIONS (mode 'update')", strings.ReplaceAll(explodedWindows, "window(time,", "window(time + INTERVAL 3 HOURS,")},
		"explodes":     {"OPTIONS (mode 'update')", explodedWindows},
		"revisions":    {"", unionOfRevisions},
	} {
		t.Run(name, func(t *testing.T) {
			s := siteBeforeUpgrade(t, c.options, c.query, "", 0)
			s.Catalog.History = nil
			before := len(s.storedRowsOf("x"))
			s.upgradeAll()
			if after := len(s.storedRowsOf("x")); after != before {
				t.Errorf("the cut-over has made %d rows of %d", after, before)
			}
			s.run(240)
			want := newSiteWith(t, c.options, c.query, "").run(240)

			later := "(SELECT * FROM x WHERE minute(time) >= minute(TIMESTAMP '" + siteTime(480) + "'))"
			sameRows(t, "later rows", s.rows(later), want.rows(later))
			right := want.storedRowsOf("x")
			for i, row := range s.storedRowsOf("x") {
				at := slices.Index(right, row)
				if at < 0 {
					t.Fatalf("row %d is stale or doubled: %s", i, row)
				}
				right = slices.Delete(right, at, at+1)
			}
		})
	}
}

func TestTotalsWithoutHistoryKeepTheirState(t *testing.T) {
	const query = "SELECT bus, sum(passengers) AS p, date_format(timestamp_seconds(0), 'yyyy年') AS year FROM STREAM bus GROUP BY bus"
	s := siteBeforeUpgrade(t, "OPTIONS (mode 'update')", query, "", 100)
	s.upgradeAll()
	want := newSiteWith(t, "OPTIONS (mode 'update')", query, "")
	sameRows(t, "totals", stored(t, s.run(30).nodes[0]), stored(t, want.run(30).nodes[0]))
}

func TestAnUpgradeKeepsTheTotalOfAReader(t *testing.T) {
	const reader = "CREATE STREAMING TABLE total OPTIONS (mode 'update') AS SELECT count(*) AS n FROM STREAM x"
	s := siteBeforeUpgrade(t, "", explodedReadings, reader, 100)
	s.upgradeAll()
	want := newSiteWith(t, "", explodedReadings, reader)
	sameRows(t, "the total", s.run(10).rows("total"), want.run(10).rows("total"))
}

func TestAnUpgradeKeepsTheRowsOfAnEarlierQuery(t *testing.T) {
	s := newSiteAt(t, feature.DistinctRowIDs.Level()-1, 1, unionOfCopies).run(100)
	s.edit(strings.Replace(unionOfCopies, "+ 100", "+ 200", 1), "now")
	s.run(100)
	s.level = engine.Level
	s.add(fsm.RaiseItem(s.level))

	older := "(SELECT * FROM x WHERE time < TIMESTAMP '" + siteTime(60) + "')"
	want := s.rows(older)
	s.upgradeAll()
	sameRows(t, "rows from before the edit", s.rows(older), want)
	newer := " WHERE time > TIMESTAMP '" + siteTime(130) + "')"
	s.holds("(SELECT count(*) FROM x" + newer + " = 2 * (SELECT count(*) FROM copied" + newer)
}

func TestAnUpgradeMarksTheRowsThatLogsHave(t *testing.T) {
	s := upgradedSite(t, unionOfCopies, false)
	before, _ := s.nodes[0].Chain()
	s.upgradeAll()

	batches, _, err := s.nodes[0].Outbox().Read(before, 1<<30, 0)
	s.must(err)
	if len(batches) == 0 {
		t.Fatal("the upgrade has no output")
	}
	for _, b := range batches {
		if !b.Renumbered {
			t.Errorf("%d rows of %s in entry %d would reach a log again", b.Rows.Len, b.Table.Name, b.Index)
		}
	}
}

// The state of this table fits no corrected plan, and history cannot rebuild it.
func TestAnUpgradeThatLosesStateNeedsAPerson(t *testing.T) {
	const query = "SELECT bus, count(*) AS n FROM STREAM bus WHERE route <> date_format(timestamp_seconds(0), 'yyyy年') GROUP BY bus"
	s := siteBeforeUpgrade(t, "OPTIONS (mode 'update')", query, "", 100)
	want := s.rows("x")

	s.UpgradeTables(t.Context())
	sameRows(t, "after the attempt", s.rows("x"), want)
	if left := fmt.Sprint(s.UpgradeConditions()); !strings.Contains(left, "x would lose") || !strings.Contains(left, "does not fit") {
		t.Errorf("the conditions are %s", left)
	}

	a, err := s.upgrade("x")
	if step := stepOf(a, "x"); err != nil || step.Effect != ddl.Recomputed || !step.Loses() || s.UpgradeConditions() != nil {
		t.Errorf("by hand: %+v, %v, %v", step, err, s.UpgradeConditions())
	}
}

func TestAnUpgradeDoesNotRunASuspendedReader(t *testing.T) {
	const reader = "CREATE STREAMING TABLE costly AS SELECT time, bus, " +
		"aggregate(sequence(1, 1000), 0L, (a, i) -> a + i * p) AS n FROM STREAM x"
	s := newEmptySite(t, feature.DistinctRowIDs.Level()-1, 1, func(o *engine.Options) { o.MaxCost = 100_000 })
	s.begin()
	s.edit("CREATE STREAMING TABLE x AS "+explodedReadings+";"+reader, "")
	s.run(60)
	s.level = engine.Level
	s.add(fsm.RaiseItem(s.level))

	isSuspended := func(table engine.TableInfo) bool { return table.Name == "costly" && table.Suspended != "" }
	if !slices.ContainsFunc(s.State.Tables(), isSuspended) {
		t.Fatal("the reader is not suspended")
	}
	s.upgradeAll()
}

// The settings are older than history, so a replay of t0 would find none.
func TestAnUpgradeKeepsTheRowsOfAnInputWithALookup(t *testing.T) {
	p := pipelineOf(t, 1, engine.Level,
		"SELECT x.time, x.k, x.v + y.w AS v FROM STREAM b AS x JOIN settings AS y ON x.k = y.k",
		"SELECT time, k, v FROM STREAM t0 UNION ALL SELECT time, k, v FROM STREAM t0")
	p.level = feature.DistinctRowIDs.Level() - 1
	x := newTrial(t, p)
	x.declare(x.tables...)
	x.feed(4, pipelineAgents)
	x.expireHistory()
	x.feed(12, pipelineAgents)

	want := x.rows("t1")
	x.site.level = engine.Level
	x.add(fsm.RaiseItem(engine.Level))
	x.upgradeAll()
	sameRows(t, "after the upgrade", x.rows("t1"), want)
}

func TestABackfillCorrectsTheRowsBeforeACutOver(t *testing.T) {
	t.Parallel()
	for _, query := range []string{explodedReadings, unionOfWindows} {
		for name, redeclare := range map[string]func(*site){
			"drop": func(s *site) {
				s.edit("DROP STREAMING TABLE x", "")
				s.edit("CREATE STREAMING TABLE x AS "+query, "")
			},
			"edit": func(s *site) {
				s.edit("CREATE STREAMING TABLE x AS SELECT * FROM ("+query+") WHERE bus <> 'b2'", siteTime(-100))
			},
		} {
			s, want := siteBeforeUpgrade(t, "", query, "", 390), newSiteWith(t, "", query, "")
			history := s.Catalog.History
			s.Catalog.History = nil
			s.upgradeAll()
			s.Catalog.History = history

			redeclare(s.run(30))
			redeclare(want.run(30))
			sameRows(t, "after the "+name, s.run(60).storedRowsOf("x"), want.run(60).storedRowsOf("x"))
		}
	}
}

// The totals of the static table are a current state, but the rows that join them are a record of the past.
func TestAnUpgradeKeepsOlderRowsWithoutATimeThatJoinTotals(t *testing.T) {
	query := explodedTwice("bus", "(SELECT b.bus, passengers + most AS p FROM STREAM bus b "+
		"CROSS JOIN (SELECT max(seats) AS most FROM seats))")
	s := siteBeforeUpgrade(t, "", query, "", 100)
	want := s.storedRowsOf("x")
	s.upgradeAll()
	sameRows(t, "after the upgrade", s.storedRowsOf("x"), want)
}

func TestPeriodsWithoutAWatermarkCloseAfterAnUpgrade(t *testing.T) {
	t.Parallel()
	run := func(level int, period string, keep int) *site {
		s := newEmptySite(t, level, 1, func(o *engine.Options) { o.DefaultLateness = time.Minute.Microseconds() })
		s.begin()
		s.edit("CREATE STREAMING TABLE x AS SELECT date_trunc('"+period+"', time) AS period, bus, sum(passengers) AS p "+
			"FROM STREAM bus GROUP BY 1, 2", "")
		if s.run(600 - keep); keep < 600 {
			s.expireHistory()
		}
		return s.run(keep)
	}

	for _, c := range []struct {
		period string
		keep   int
		waits  bool // for a period that history covers
	}{{"MINUTE", 600, false}, {"MINUTE", 300, false}, {"DAY", 300, true}} {
		s, want := run(feature.ImpliedWatermarks.Level()-1, c.period, c.keep), run(engine.Level, c.period, c.keep)
		s.level = engine.Level
		s.add(fsm.RaiseItem(s.level))
		s.UpgradeTables(t.Context())
		if left := s.UpgradeConditions(); (left != nil) != c.waits {
			t.Errorf("%v: the conditions are %v", c, left)
		}
		sameRows(t, fmt.Sprint(c), s.run(90).storedRowsOf("x"), want.run(90).storedRowsOf("x"))
	}
}

// Without a WATERMARK, days have counted a reading that was three days late.
func TestAnUpgradeKeepsTheLateReadingsOfPeriodsThatNeverClosed(t *testing.T) {
	const tables = `
CREATE STREAMING TABLE days AS SELECT date(time) AS d, sum(passengers) AS passengers FROM STREAM bus GROUP BY 1;
CREATE STREAMING TABLE buses AS SELECT date(time) AS d, bus, sum(passengers) AS passengers FROM STREAM bus GROUP BY 1, 2;
CREATE STREAMING TABLE months AS SELECT date_trunc('MONTH', d) AS m, sum(passengers) AS passengers FROM STREAM buses GROUP BY 1;`
	reporting := strings.Replace(base, "key 'bus'", "key 'bus', late_data 'report'", 1)

	for name, stream := range map[string]string{"repaired": base, "closed": reporting} {
		t.Run(name, func(t *testing.T) {
			s := afterWeekend(t, feature.ImpliedWatermarks.Level()-1, stream+tables)
			haveAll := func(passengers int) {
				t.Helper()
				for _, table := range []string{"days", "buses", "months"} {
					s.hasPassengers(table, passengers)
				}
			}
			s.reading("b1", 20, 300)
			s.reading("b1", 3*secondsPerDay-10, 1000)
			s.wait(120)
			haveAll(1310)

			s.level = engine.Level
			s.add(fsm.RaiseItem(s.level))
			s.upgradeAll()
			haveAll(1310)

			_, err := s.Forget(t.Context(), forgetting("bus", map[string]string{"bus": "b0"}))
			s.must(err)
			haveAll(1300)
		})
	}
}
