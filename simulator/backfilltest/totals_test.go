package backfilltest

import (
	"cmp"
	"fmt"
	"slices"
	"strings"
	"testing"

	"signalbox/core/catalog"
	"signalbox/core/fsm"
	"signalbox/engine"
	"signalbox/engine/ddl"
)

// These tests are about totals over a table whose rows are revised.

const (
	daysPerBus = `
CREATE STREAMING TABLE days AS SELECT date(time) AS d, bus, sum(passengers) AS passengers FROM STREAM bus GROUP BY 1, 2;`
	totalsOfDays = `
CREATE STREAMING TABLE fleet AS SELECT d, sum(passengers) AS passengers FROM STREAM days GROUP BY d;
CREATE STREAMING TABLE months AS SELECT date_trunc('MONTH', d) AS m, sum(passengers) AS passengers FROM STREAM days GROUP BY 1;
CREATE STREAMING TABLE ever AS SELECT sum(passengers) AS passengers FROM STREAM days;`
)

func (s *site) totalsAre(passengers int) {
	s.t.Helper()
	for _, table := range []string{"days", "fleet", "months", "ever"} {
		s.hasPassengers(table, passengers)
	}
}

func TestALaterTotalGetsTheCorrectionsOfEarlierDays(t *testing.T) {
	for name, correct := range map[string]func(*site){
		"repair": func(s *site) { s.reading("b1", 20, 1) },
		"import": func(s *site) { s.load(trip("b1", "r0", 20, 21)) },
		"refresh after history has expired": func(s *site) {
			s.reading("b1", 20, 1)
			s.wait(120)
			s.expireHistory()
			for _, table := range []string{"months", "ever"} {
				answer, err := s.Refresh(s.t.Context(), catalog.RefreshRequest{Table: table})
				if err != nil || !answer.Tables[0].Recomputed {
					s.t.Errorf("%+v, %v", answer, err)
				}
			}
		},
	} {
		t.Run(name, func(t *testing.T) {
			s := afterWeekend(t, engine.Level, daysPerBus)
			s.reading("b1", 3*secondsPerDay-10, 100)
			s.edit(daysPerBus+totalsOfDays, "")
			correct(s)
			s.wait(120)
			s.totalsAre(111)

			s.reading("b1", 3*secondsPerDay+250, 1000)
			s.wait(120)
			s.totalsAre(1111)
			s.isSettled()
		})
	}
}

func TestATotalKeepsWhatItsRestartedInputLacks(t *testing.T) {
	for name, recompute := range map[string]func(*site) error{
		"forget": func(s *site) error {
			_, err := s.Forget(s.t.Context(), forgetting("bus", map[string]string{"bus": "b2"}))
			return err
		},
		"refresh": func(s *site) error {
			_, err := s.Refresh(s.t.Context(), catalog.RefreshRequest{Table: "fleet"})
			_, other := s.Refresh(s.t.Context(), catalog.RefreshRequest{Table: "months"})
			return cmp.Or(err, other)
		},
	} {
		t.Run(name, func(t *testing.T) {
			s := afterWeekend(t, engine.Level, daysPerBus+totalsOfDays)
			s.edit(strings.Replace(daysPerBus, "BY 1, 2", "BY 1, 2, route", 1), "now")
			s.wait(secondsPerDay)
			s.reading("b1", 4*secondsPerDay-10, 100)
			s.reading("b2", 4*secondsPerDay-10, 0)
			s.wait(120)
			s.hasPassengers("fleet", 110)

			s.must(recompute(s))
			s.reading("b3", 4*secondsPerDay+100, 1000)
			s.wait(120)
			s.hasPassengers("fleet", 1110)
			s.hasPassengers("months", 1110)
		})
	}
}

// History has lost a part of yesterday, whose last hours can still be revised.
func TestAJobLeavesATotalTheStateOfAnUncoveredPeriod(t *testing.T) {
	const midnight = 6360 + 2*secondsPerDay
	s := afterWeekend(t, engine.Level, `
CREATE STREAMING TABLE hours AS SELECT date_trunc('HOUR', time) AS h, bus, sum(passengers) AS passengers FROM STREAM bus GROUP BY 1, 2;
CREATE STREAMING TABLE daily AS SELECT date(h) AS d, sum(passengers) AS passengers FROM STREAM hours GROUP BY 1;`)
	s.reading("b1", midnight+3600, 100)
	s.expireHistory()
	s.wait(4 * 3600)
	s.reading("b1", midnight+secondsPerDay-3600, 1000)

	answer := s.load(trip("b1", "r0", midnight+secondsPerDay+60, midnight+secondsPerDay+61))
	if !strings.Contains(fmt.Sprint(answer), "one of its open periods began before history") {
		t.Errorf("%+v", answer)
	}
	s.reading("b1", midnight+secondsPerDay-3500, 10000)
	s.wait(120)
	s.hasPassengers("hours", 11111)
	s.hasPassengers("daily", 11110)

	s.refresh("daily", midnight, midnight+2*secondsPerDay)
	s.hasPassengers("daily", 11111)
}

// Neither history nor the rows that days has in memory reach back to the beginning of the month.
func TestARefreshLeavesATotalTheStateOfAnUncoveredPeriod(t *testing.T) {
	s := newEmptySite(t, engine.Level, 1, func(o *engine.Options) {
		o.DefaultLateness = secondsPerDay * 1e6
		o.ResultRows = 4
	})
	s.begin()
	s.edit(daysPerBus+totalsOfDays, "")
	for day := range 7 {
		s.advance(day*secondsPerDay + 15)
		s.reading("b0", day*secondsPerDay+10, 10)
		if day == 1 {
			s.expireHistory()
		}
	}
	s.reading("b1", 3*secondsPerDay, 100)
	s.wait(120)
	s.hasPassengers("days", 170)
	s.hasPassengers("months", 70)

	_, err := s.Refresh(t.Context(), catalog.RefreshRequest{Table: "days", From: siteTime(3 * secondsPerDay)})
	s.must(err)
	s.reading("b0", 6*secondsPerDay+130, 1000)
	s.wait(120)
	s.hasPassengers("months", 1070)
	if !slices.Contains(s.missedTables(), "months") {
		t.Errorf("missed: %v", s.missedTables())
	}
}

// agedSite has had 10 passengers on each of 21 days, from November 14 to December 4. History has only the last three.
func agedSite(t *testing.T, resultRows int, sql string) *site {
	s := newEmptySite(t, engine.Level, 1, func(o *engine.Options) {
		o.DefaultLateness = secondsPerDay * 1e6
		o.ResultRows = resultRows
	})
	s.begin()
	s.edit(sql, "")
	for day := range 21 {
		s.advance(day*secondsPerDay + 15)
		s.reading("b0", day*secondsPerDay+10, 10)
		if day == 17 {
			s.expireHistory()
		}
	}
	return s
}

// lateInAgedSite is a time that history covers, on a day that has closed.
const lateInAgedSite = 18 * secondsPerDay

func TestARepairCorrectsTotalsThatBeganBeforeHistory(t *testing.T) {
	s := agedSite(t, 100, daysPerBus+totalsOfDays+`
CREATE STREAMING TABLE years OPTIONS (mqtt_topic 'year/{bus}', payload 'passengers', mqtt_late 'false') AS
  SELECT year(d) AS y, bus, sum(passengers) AS passengers FROM STREAM days GROUP BY 1, 2;
CREATE STREAMING TABLE quarters AS SELECT date_trunc('QUARTER', m) AS q, sum(passengers) AS passengers FROM STREAM months GROUP BY 1;`)
	rules := "groups: [{name: g, rules: [{alert: Few, from: ever, expr: passengers < 210 OR passengers IS NULL}]}]"
	change := ddl.Change{Rules: []ddl.File{{Name: "r.yaml", Text: rules}}}
	if r := s.add(fsm.ChangeItem(fsm.Change{Change: change}))[0]; r.Verdict != fsm.Applied {
		t.Fatal(r.Reason)
	}
	allAre := func(passengers int) {
		t.Helper()
		s.totalsAre(passengers)
		s.hasPassengers("years", passengers)
		s.hasPassengers("quarters", passengers)
		s.isSettled()
	}

	s.wait(120)
	before, _ := s.nodes[0].Chain()
	s.reading("b1", lateInAgedSite, 100)
	s.wait(120)
	s.wait(120)
	allAre(310)

	// The sinks get one row of each table, and none as a command.
	batches, _, err := s.nodes[0].Outbox().Read(before, 1<<30, 0)
	s.must(err)
	var sent []string
	for _, b := range batches {
		if !b.OfJob {
			t.Errorf("not from the repair: %+v", b)
			continue
		}
		sent = append(sent, slices.Repeat([]string{b.Table.Name}, len(b.IDs))...)
	}
	slices.Sort(sent)
	if want := []string{"days", "ever", "fleet", "months", "quarters", "years"}; !slices.Equal(sent, want) {
		t.Errorf("rows of %q, want %q", sent, want)
	}

	s.reading("b1", 20*secondsPerDay+370, 1000)
	s.wait(120)
	allAre(1310)
	s.holds("(SELECT count(*) FROM alerts) = 0")
	if past := s.lateTransitions(); past != nil {
		t.Errorf("past alerts: %q", past)
	}
}

// The planner finds all days in memory, but the repair adds one for which there is no room.
func TestARepairLeavesTotalsWhoseInputOutgrowsMemory(t *testing.T) {
	s := agedSite(t, 21, daysPerBus+totalsOfDays)
	s.reading("b1", lateInAgedSite, 100)
	s.wait(120)
	s.hasPassengers("days", 310)
	s.hasPassengers("months", 210)
	s.hasPassengers("ever", 210)
	s.isSettled("months", "ever")
}

func TestARepairLeavesClosedTotals(t *testing.T) {
	s := agedSite(t, 100, perMinute("minutes", "", "bus")+`
CREATE STREAMING TABLE days OPTIONS (mode 'update', allowed_lateness '1 day') AS
  SELECT date(time) AS d, sum(passengers) AS passengers FROM STREAM minutes WATERMARK time DELAY OF INTERVAL 0 SECONDS GROUP BY 1;`+
		totalsOfDays)
	s.reading("b1", lateInAgedSite, 100)
	s.wait(120)
	s.hasPassengers("minutes", 310)
	s.totalsAre(210)
	s.isSettled("days", "fleet", "months", "ever")
}

// After the edit, days has no rows of November in memory.
func TestARepairKeepsThePeriodsThatARestartedInputLacks(t *testing.T) {
	s := afterWeekend(t, engine.Level, daysPerBus+totalsOfDays)
	s.edit(strings.Replace(daysPerBus, "BY 1, 2", "BY 1, 2, route", 1), "now")
	for day := 4; day <= 20; day++ {
		s.advance(day*secondsPerDay + 15)
		if day >= 17 {
			s.reading("b0", day*secondsPerDay+10, 100)
		}
		if day == 17 {
			s.expireHistory()
		}
	}

	s.reading("b1", lateInAgedSite, 1000)
	s.wait(120)
	s.hasPassengers("months", 1410)
	s.isSettled("ever")
}
