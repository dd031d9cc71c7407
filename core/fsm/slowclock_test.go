package fsm_test

import (
	"fmt"
	"testing"

	"signalbox/engine"
)

// A device reports every 20 s from the start of a rule and of its agent, and later falls silent.
func TestASlowClockIsNoSilence(t *testing.T) {
	for _, from := range []string{"door", "latest"} {
		for _, slow := range []int64{15, 45, 58, 70, 3600} {
			for _, agentIsSlow := range []bool{false, true} {
				name := fmt.Sprintf("%s, %d s slow, with its agent: %v", from, slow, agentIsSlow)
				w := sourceNetwork(t, engine.Level, latestCounts, "by: [bus], absent_for: 30s, from: "+from)
				l := w.links[0]
				if agentIsSlow {
					l.slow = slow * second
				}

				for n := range int64(7) {
					l.live = []sample{{"door", "b0", w.clock - slow*second, n}}
					w.pass(20)
				}
				if len(w.alerts) > 0 {
					t.Errorf("%s: %v", name, w.alerts)
				}

				w.pass(15)
				w.expectActive(name, "b0 no-data")
			}
		}
	}
}
