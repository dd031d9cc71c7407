package backfilltest

import (
	"cmp"
	"fmt"
	"slices"
	"strings"
	"testing"

	"signalbox/core/catalog"
	"signalbox/engine"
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
