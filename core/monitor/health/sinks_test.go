package health

import (
	"testing"
	"time"

	"signalbox/core/deliver"
	"signalbox/core/fsm"
)

func TestTheAlertOfASinkEndsWithItsGapOrWithTheSink(t *testing.T) {
	s := newestSite(t)
	gap := []deliver.Status{{Name: "kafka", Gap: "trips"}}
	for _, step := range []struct {
		what      string
		newLeader bool
		sinks     []deliver.Status
		alerts    int
	}{
		{"no gap", false, []deliver.Status{{Name: "kafka"}}, 0},
		{"a gap", false, gap, 1},
		{"it is closed", false, []deliver.Status{{Name: "kafka"}}, 0},
		{"another gap", false, gap, 1},
		{"a failover", true, gap, 1},
		{"the sink is removed", true, nil, 0},
		{"it is back, and stalls", true, []deliver.Status{{Name: "kafka", Behind: time.Hour}}, 1},
		{"it is removed again", false, nil, 0},
	} {
		if step.newLeader {
			s.lead()
		}
		for range 8 {
			s.clock += reportEvery.Microseconds()
			s.submit(fsm.TickItem())
			now := Status{Level: s.Level(), Tick: s.clock, Sinks: step.sinks}
			s.must(s.reporter.report(t.Context(), now, time.UnixMicro(s.clock)))
		}
		if active, _, _ := s.Alerts(0); len(active) != step.alerts {
			t.Errorf("%s: %d alerts, want %d", step.what, len(active), step.alerts)
		}
	}
}
