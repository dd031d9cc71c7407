package backfilltest

import (
	"fmt"
	"slices"
	"strings"
	"testing"

	"signalbox/core/catalog"
	"signalbox/core/fsm"
	"signalbox/edge/wire"
	"signalbox/engine"
	"signalbox/internal/condition"
	"signalbox/internal/feature"
)

const secondsPerDay = 24 * 3600

var reporting = strings.Replace(base, "key 'bus'", "key 'bus', late_data 'report'", 1)

// perMinute declares a table of passengers per minute over a stream or table with the columns time and passengers.
func perMinute(name, options, input string) string {
	return fmt.Sprintf("CREATE STREAMING TABLE %s %s AS SELECT window.start AS time, sum(passengers) AS passengers "+
		"FROM STREAM %s WATERMARK time DELAY OF INTERVAL 5 SECONDS GROUP BY window(time, '1 minute');", name, options, input)
}

// afterWeekend has had 10 passengers in its first minute, which ended three days ago.
func afterWeekend(t *testing.T, level int, sql string) *site {
	s := newEmptySite(t, level, 1, func(o *engine.Options) { o.DefaultLateness = secondsPerDay * 1e6 })
	s.begin()
	s.edit(sql, "")
	s.advance(15)
	s.reading("b0", 10, 10)
	for days := 1; days <= 3; days++ { // a step of over a day would be taken for a wrong clock
		s.advance(days * secondsPerDay)
	}
	return s
}

// wait lets some seconds pass, and runs the repairs that are then due. It returns their number.
func (s *site) wait(seconds int) (repairs int) {
	s.t.Helper()
	s.advance(int((s.clock-siteStart)/1e6) + seconds)
	for ; ; repairs++ {
		tables, err := s.Repair(s.t.Context())
		if s.must(err); tables == nil {
			return repairs
		}
	}
}

func (s *site) hasPassengers(table string, n int) {
	s.t.Helper()
	s.holds(fmt.Sprintf("(SELECT sum(passengers) FROM %s) = %d", table, n))
}

func TestLateReadingsRepairAllRowsThatAreNotClosed(t *testing.T) {
	const closed = "OPTIONS (allowed_lateness '24 hours')"
	for name, c := range map[string]struct {
		stream, below, above string
		reported             []string
	}{
		"no option":             {base, "", "", nil},
		"a closed table":        {base, closed, "", []string{"below"}},
		"a closed reader":       {base, "", closed, []string{"above", "top"}},
		"a stream that reports": {reporting, "", "", []string{"below"}},
		"a stream that repairs": {repairing, closed, closed, nil},
	} {
		t.Run(name, func(t *testing.T) {
			sql := perMinute("below", "", "bus") + perMinute("above", "", "below") + perMinute("top", "", "above")
			s := afterWeekend(t, engine.Level, sql)
			s.edit(c.stream+perMinute("below", c.below, "bus")+perMinute("above", c.above, "below"), "")

			s.reading("b1", 20, 30)
			s.wait(6)
			s.isSettled(c.reported...)

			want := 40
			for _, table := range []string{"below", "above", "top"} {
				if slices.Contains(c.reported, table) {
					want = 10
				}
				s.hasPassengers(table, want)
			}
		})
	}
}

// The only agent that is left has sent nothing newer than the late reading, so a replay would still wait for it.
func TestARepairKeepsRowsThatAnAgentWouldHoldBack(t *testing.T) {
	days := strings.NewReplacer("1 minute", "1 day", "5 SECONDS", "23 HOURS").Replace(perMinute("x", "", "bus"))
	s := newSite(t, 1, days)
	s.reading("b0", 0, 10)
	for range 3 {
		s.clock += secondsPerDay * 1e6
		s.send("depot0", trip("b0", "r", 0, 0))
	}
	s.add(fsm.RetireItem("depot0"))

	s.add(fsm.GrantItem(&wire.Hello{Protocol: wire.Protocol, Agent: "new", Install: [16]byte{9}}))
	at := (siteStart + 20e6) * 1000
	s.sendFrames("new", []wire.Frontier{{Stream: "bus", MaxTime: int64(at), LowWater: int64(at)}}, trip("b1", "r", 20, 21))
	for range 12 {
		s.clock += 5e6
		s.add(fsm.TickItem())
	}

	s.repair()
	s.hasPassengers("x", 11)
}

func TestClosingATableCancelsItsPendingRepair(t *testing.T) {
	s := afterWeekend(t, engine.Level, perMinute("x", "", "bus"))
	s.reading("b1", 20, 30)
	s.edit(perMinute("x", "OPTIONS (allowed_lateness '1 hour')", "bus"), "")
	if s.wait(6) != 0 {
		t.Error("a closed table was repaired")
	}
	s.isSettled("x")
}

func TestMoreLatenessReopensNoWindow(t *testing.T) {
	s := afterWeekend(t, engine.Level, perMinute("x", "", "bus"))
	s.edit(perMinute("x", "OPTIONS (allowed_lateness '7 days')", "bus"), "")
	s.reading("b1", 20, 30)
	s.reading("b1", 3*secondsPerDay-3600, 1)
	s.wait(6)
	s.isSettled("x")
	s.hasPassengers("x", 11)
}

func TestAnotherEditKeepsAPendingRepair(t *testing.T) {
	s := afterWeekend(t, engine.Level, perMinute("x", "", "bus"))
	s.reading("b1", 20, 30)
	s.edit("CREATE STREAM other (time TIMESTAMP, n BIGINT)", "")
	s.wait(6)
	s.hasPassengers("x", 40)

	s.edit(perMinute("later", "", "bus"), "")
	s.hasPassengers("later", 40)
}

func TestReadingsThatWereLateBeforeTheUpgradeStayReported(t *testing.T) {
	s := afterWeekend(t, feature.DefaultRepairs.Level()-1, perMinute("x", "", "bus"))
	s.reading("b1", 20, 30)
	s.level = engine.Level
	s.add(fsm.RaiseItem(s.level))
	s.restart(s.nodes[0])

	// A backfill meets the late reading again.
	s.edit(perMinute("x", "OPTIONS (mode 'update')", "bus"), "")
	s.wait(6)
	s.isSettled("x")
	s.hasPassengers("x", 10)

	s.reading("b1", 2*3600, 5)
	s.wait(6)
	s.isSettled("x")
	s.hasPassengers("x", 15)
}

func TestQueriesThatCannotReviseAreRepaired(t *testing.T) {
	for name, query := range map[string]string{
		"two aggregations": "SELECT window.start AS start, sum(n) AS p FROM (SELECT window_time(w) AS t, n FROM (" +
			"SELECT window AS w, sum(passengers) AS n" + watermarked + "GROUP BY window(time, '5 seconds'))) " +
			"GROUP BY window(t, '20 seconds')",
		"changes": "SELECT time, bus, passengers FROM STREAM bus " +
			"QUALIFY passengers <> lag(passengers) OVER (PARTITION BY bus ORDER BY time)",
	} {
		t.Run(name, func(t *testing.T) {
			sql := "CREATE STREAMING TABLE x AS " + query
			s, ref := newSite(t, 1, sql), newSite(t, 1, sql)
			for _, x := range []*site{s, ref} {
				x.advance(15)
				x.reading("b0", 2, 1)
				if x == ref {
					x.reading("b0", 8, 7)
				}
				x.reading("b0", 14, 1)
				x.advance(120)
			}

			s.reading("b0", 8, 7)
			if s.wait(6) != 1 {
				t.Error("the reading was not late")
			}
			ref.wait(6)
			s.isSettled()
			s.equals(ref)
		})
	}
}

func TestANodeWithoutResultsExpectsNoRepairByDefault(t *testing.T) {
	s := afterWeekend(t, engine.Level, perMinute("x", "", "bus"))
	s.reading("b1", 20, 30)
	without := s.newCatalog("n0", s.submitter(-1))
	without.Sinks = nil
	if got := condition.Messages(without.RepairConditions()); got != nil {
		t.Error(got)
	}
}

func TestADayOfLateReadingsTakesFewRepairs(t *testing.T) {
	const step = 300 // seconds between readings
	for name, c := range map[string]struct {
		reading     func(i int) (seconds int, passengers int64)
		least, most int
	}{
		"a growing total under one timestamp": {func(i int) (int, int64) { return 20, int64(i) }, 24, 32},
		"a clock that is three days slow":     {func(i int) (int, int64) { return 20 + i*step, 1 }, 24, 32},
		"one reading that is repeated":        {func(int) (int, int64) { return 20, 1 }, 1, 1},
	} {
		t.Run(name, func(t *testing.T) {
			s := afterWeekend(t, engine.Level, perMinute("x", "", "bus"))
			repairs := 0
			total := 10
			for i := range secondsPerDay / step {
				seconds, passengers := c.reading(i)
				s.reading("slow", seconds, passengers)
				total += int(passengers)
				repairs += s.wait(step)
			}
			if repairs < c.least || repairs > c.most {
				t.Errorf("%d repairs in a day, want %d to %d", repairs, c.least, c.most)
			}

			s.wait(3600)
			s.isSettled()
			s.hasPassengers("x", total)
		})
	}
}

func TestABackoffDelaysNoOtherReadings(t *testing.T) {
	s := afterWeekend(t, engine.Level, perMinute("x", "", "bus"))
	repairsOf := func(seconds int, passengers int64, wait int) int {
		s.reading("b1", seconds, passengers)
		return s.wait(wait)
	}

	got := []int{repairsOf(20, 1, 6), repairsOf(20, 2, 6), repairsOf(5*3600, 4, 6), s.wait(6), repairsOf(20, 2, 60)}
	if want := []int{1, 0, 1, 1, 0}; !slices.Equal(got, want) {
		t.Errorf("repairs: %v, want %v", got, want)
	}

	// A new reading ends the long wait of the repeat before it.
	repairsOf(21, 8, 6)
	s.hasPassengers("x", 27)
}

func TestAnImportGivesClosedRowsNoLateReadings(t *testing.T) {
	const closed = "OPTIONS (allowed_lateness '1 hour')"
	const overLag = "CREATE STREAMING TABLE steps AS SELECT time, passengers, " +
		"lag(passengers) OVER (PARTITION BY bus ORDER BY time) AS before FROM STREAM bus;"
	for name, c := range map[string]struct {
		sql       string
		refreshed bool
		late      int  // seconds between the reading and its arrival
		skipped   bool // the import cannot be told apart from the late reading
	}{
		"over the stream":       {sql: perMinute("bills", closed, "bus"), late: 2 * 3600},
		"after a refresh":       {sql: perMinute("bills", closed, "bus"), late: 2 * 3600, refreshed: true},
		"over a revised table":  {sql: perMinute("x", "", "bus") + perMinute("bills", closed, "x"), late: 2 * 3600},
		"over a repaired table": {sql: perMinute("x", "", "bus") + perMinute("bills", closed, "x"), late: 26 * 3600, skipped: true},
		"over OVER":             {sql: overLag + perMinute("bills", closed, "steps"), late: 2 * 3600, skipped: true},
	} {
		t.Run(name, func(t *testing.T) {
			s := newEmptySite(t, engine.Level, 1, func(o *engine.Options) { o.DefaultLateness = secondsPerDay * 1e6 })
			s.begin()
			s.edit(c.sql, "")
			s.advance(15)
			s.reading("b0", 10, 10)
			for _, now := range []int{c.late / 2, c.late} {
				s.advance(now)
				s.reading("b0", now-10, 0)
				s.wait(120)
			}
			if c.refreshed {
				s.refresh("bills", 0, 60)
			}
			s.reading("b1", 20, 300)
			s.wait(120)
			s.hasPassengers("bills", 10)

			tables := s.load(trip("b2", "r0", 30, 31)).Tables
			s.wait(120)
			s.isSettled("bills")
			reason := tables[len(tables)-1].Skipped
			if c.skipped != strings.Contains(reason, "signalbox refresh bills") {
				t.Errorf("skipped: %q", reason)
			}
			if c.skipped {
				s.hasPassengers("bills", 10)
			} else {
				s.hasPassengers("bills", 11)
			}

			s.refresh("bills", 30, 31)
			s.hasPassengers("bills", 311)
		})
	}
}

// withLateReading has a closed table, bills, that has counted 10 passengers of b0 and left out 300 of b1.
func withLateReading(t *testing.T, sql string) *site {
	s := afterWeekend(t, engine.Level, sql)
	s.reading("b1", 20, 300)
	s.wait(120)
	s.hasPassengers("bills", 10)
	return s
}

func TestAForgetGivesClosedRowsNoLateReadings(t *testing.T) {
	for input, c := range map[string]struct {
		passengers int
		skipped    []string
	}{"bus": {0, nil}, "x": {10, []string{"bills"}}} {
		t.Run(input, func(t *testing.T) {
			s := withLateReading(t, perMinute("x", "", "bus")+perMinute("bills", "OPTIONS (allowed_lateness '1 hour')", input))
			done, err := s.Forget(t.Context(), forgetting("bus", map[string]string{"bus": "b0"}))
			s.must(err)

			s.hasPassengers("x", 300)
			s.holds(fmt.Sprintf("(SELECT coalesce(sum(passengers), 0) FROM bills) = %d", c.passengers))
			if !slices.Equal(done.Closed, c.skipped) || len(done.Kept) != len(c.skipped) {
				t.Errorf("%+v", done)
			}
		})
	}
}

func TestABackfillThatReopensClosedRowsIsALoss(t *testing.T) {
	x, bills := perMinute("x", "", "bus"), perMinute("bills", "OPTIONS (allowed_lateness '1 hour')", "bus")
	edited := func(sql string) string { return strings.Replace(sql, "GROUP BY", "WHERE bus <> 'test' GROUP BY", 1) }
	for name, c := range map[string]struct{ sql, table string }{
		"alone":                 {x + edited(bills), ""},
		"with a repaired table": {edited(x) + edited(bills), "bills"},
		"a new reader":          {edited(x) + bills + perMinute("copy", "", "bills"), "copy"},
	} {
		t.Run(name, func(t *testing.T) {
			s := withLateReading(t, x+bills)
			a, err := s.Apply(t.Context(), catalog.Request{Files: []catalog.File{catalog.Text("q.sql", c.sql)}})
			s.must(err)

			for _, step := range a.Steps {
				if step.Loses() != (step.Name == c.table) {
					t.Errorf("%+v", step)
				}
			}
			if c.table == "" {
				s.hasPassengers("bills", 10)
			} else {
				s.hasPassengers(c.table, 310)
			}
		})
	}
}

func TestAnImportFindsClosedRowsByACoarseColumn(t *testing.T) {
	for _, keys := range []string{"date(time) AS d", "year(time) AS y, month(time) AS m, day(time) AS d"} {
		s := afterWeekend(t, engine.Level, "CREATE STREAMING TABLE bills OPTIONS (allowed_lateness '1 hour') AS SELECT "+
			keys+", sum(passengers) AS passengers FROM STREAM bus WATERMARK time DELAY OF INTERVAL 5 SECONDS GROUP BY ALL;")
		s.reading("b0", 3*secondsPerDay-10, 1)
		s.wait(10)

		for at, want := range map[int64][]string{siteStart: {"bills"}, s.clock - 2*3600e6: nil} {
			a, err := s.Import(t.Context(), catalog.ImportRequest{Do: catalog.ImportPlan, Stream: "bus", From: at, To: at})
			if err != nil || !slices.Equal(a.Closed, want) {
				t.Errorf("%s, at %d: closed %v, want %v; %v", keys, at, a.Closed, want, err)
			}
		}
	}
}
