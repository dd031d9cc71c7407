package health

import (
	"testing"
	"time"

	"signalbox/core/fsm"
	"signalbox/edge/wire"
)

func TestASlowClockIsNoBacklog(t *testing.T) {
	const slow, tick = 25 * time.Minute, 1_700_000_000e6
	var l lags
	for i, step := range []struct {
		state     string
		waiting   uint64
		lag, want time.Duration
		newLeader bool
	}{
		{state: "live", waiting: 3, lag: slow},
		{state: "live", lag: slow},
		{state: "live", waiting: 1, lag: slow},
		{state: "offline", waiting: 1, lag: slow + time.Minute, want: time.Minute},
		{state: "live", waiting: 1, lag: slow + time.Hour}, // it has just connected
		{state: "backlog", waiting: 900, lag: slow + time.Hour, want: time.Hour},
		{state: "backlog", waiting: 90, lag: slow + time.Minute, want: time.Minute, newLeader: true},
	} {
		if step.newLeader {
			l = nil
		}
		a := fsm.AgentStatus{Agent: "bus", State: step.state, Waiting: step.waiting, LowWater: tick - step.lag.Microseconds(),
			Clocks: wire.Clocks{{Device: "can", Ahead: -slow.Nanoseconds()}}}
		if got := l.backlogAge(&a, tick); got != step.want {
			t.Errorf("step %d: %v, want %v", i, got, step.want)
		}
	}
}
