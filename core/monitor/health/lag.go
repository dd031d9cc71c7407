package health

import (
	"time"

	"signalbox/core/fsm"
	"signalbox/core/fsm/agents"
)

// lags remembers each agent's usual lag: how old its timestamps are when it has no backlog, as with a slow clock or a
// delayed feed.
type lags map[string]lag

type lag struct {
	usual   time.Duration
	settled bool // usual has been measured
	live    bool // the agent was live at the last report
}

// backlogAge returns how much an agent lags beyond its usual lag. Call it once for each report.
func (l *lags) backlogAge(a *fsm.AgentStatus, tick int64) time.Duration {
	current, known := a.Lag(tick)
	if !known {
		return 0
	}

	if *l == nil {
		*l = lags{}
	}
	x := (*l)[a.Agent]
	live := a.StateName() == agents.Live.String()
	// Measure only after two live reports, because an agent that has just connected is live until it announces its
	// backlog.
	if live && x.live {
		x.usual = current
		x.settled = true
	}
	x.live = live
	(*l)[a.Agent] = x

	if live || a.Waiting == 0 {
		return 0
	}
	// Without a measurement, as on a new leader, assume the offset of the slowest device clock.
	if !x.settled {
		for _, c := range a.Clocks {
			x.usual = max(x.usual, -time.Duration(c.Ahead))
		}
	}
	return max(0, current-x.usual)
}
