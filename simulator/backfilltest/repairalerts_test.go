package backfilltest

import (
	"fmt"
	"math"
	"slices"
	"testing"

	"signalbox/core/catalog"
	"signalbox/core/fsm"
	"signalbox/edge/wire"
	"signalbox/engine"
	"signalbox/engine/alert"
	"signalbox/engine/ddl"
)

// lateTransitions lists the historical transitions, with their minutes since siteStart.
func (s *site) lateTransitions() (list []string) {
	s.t.Helper()
	s.must(s.deliver(s.t.Context(), 0))
	s.must(s.db.AlertHistory(alert.HistoryQuery{AsOf: math.MaxInt64, From: math.MinInt64, To: math.MaxInt64,
		Use: func(t *alert.Transition) bool {
			if t.Historical {
				list = append(list, fmt.Sprintf("%s %02d %s", t.Labels[0].Value, (t.At-siteStart)/60e6, t.To))
			}
			return true
		}}))
	slices.Sort(list)
	return list
}

// catchUp lets the agent of reading report for half a minute that it has sent everything.
func (s *site) catchUp() {
	for range 30 {
		s.clock += 1e6
		s.sendFrames("depot0", []wire.Frontier{{Stream: "bus", MaxTime: s.clock * 1000, LowWater: s.clock * 1000}})
	}
}

// siteWithOldRule has had a rule with the given further keys on a table of minutes for three days.
func siteWithOldRule(t *testing.T, mode, keys string) *site {
	s := newEmptySite(t, engine.Level, 1, func(o *engine.Options) { o.DefaultLateness = secondsPerDay * 1e6 })
	s.begin()
	s.edit(base+"CREATE STREAMING TABLE peaks OPTIONS (mode '"+mode+"') AS "+
		"SELECT window.start AS time, bus, route, max(passengers) AS passengers"+watermarked+
		"GROUP BY window(time, '1 minute'), bus, route;", "")
	rules := "groups: [{name: g, rules: [{alert: Full, from: peaks, expr: passengers >= 60, " + keys + "}]}]"
	s.add(fsm.ChangeItem(fsm.Change{Change: ddl.Change{Rules: []ddl.File{{Name: "r.yaml", Text: rules}}}}))
	s.advance(15)
	s.reading("b0", 10, 10)
	for days := 1; days <= 3; days++ {
		s.advance(days * secondsPerDay)
	}

	// b0 has reported again since, so its rule has forgotten the time of the backlog.
	for minute := range 8 {
		s.advance(3*secondsPerDay + 60*minute)
		s.reading("b0", 3*secondsPerDay+60*minute, 10)
	}
	s.wait(120)
	s.catchUp()
	return s
}

// Two buses deliver readings that are three days old, so only a repair makes their windows.
func TestARuleFindsTheIncidentsInRepairedRows(t *testing.T) {
	for _, mode := range []string{"append", "update"} {
		t.Run(mode, func(t *testing.T) {
			s := siteWithOldRule(t, mode, "by: [bus]")
			deliver := func(bus string, from int, counts ...int64) {
				for i, n := range counts {
					s.reading(bus, 60*(from+i), n)
				}
				if s.wait(3600) == 0 {
					t.Fatal("no repair")
				}
				s.catchUp()
			}
			deliver("b0", 20, 10, 70, 70, 10)
			deliver("b1", 10, 10, 70, 10, 70, 10)
			deliver("b0", 5, 70, 10)

			want := []string{"b0 05 firing", "b0 06 resolved", "b0 21 firing", "b0 23 resolved",
				"b1 11 firing", "b1 12 resolved", "b1 13 firing", "b1 14 resolved"}
			if got := s.lateTransitions(); !slices.Equal(got, want) {
				t.Errorf("%q, want %q", got, want)
			}

			_, err := s.Refresh(t.Context(), catalog.RefreshRequest{Table: "peaks"})
			s.must(err)
			if s.catchUp(); !slices.Equal(s.lateTransitions(), want) {
				t.Errorf("after a refresh: %q", s.lateTransitions())
			}
		})
	}
}

func TestRepairedRowsOfTheSameTimeContinueAnEpisode(t *testing.T) {
	s := siteWithOldRule(t, "append", "by: [route], for: 2m")
	for i, n := range []int64{10, 70, 70, 70, 70, 10} {
		s.reading("b0", 60*(20+i), n)
		s.reading("b1", 60*(20+i), n)
	}
	s.wait(3600)
	s.catchUp()

	if got, want := s.lateTransitions(), []string{"r0 23 firing", "r0 25 resolved"}; !slices.Equal(got, want) {
		t.Errorf("%q, want %q", got, want)
	}
}
