package conditions

import (
	"cmp"
	"encoding/json"
	"fmt"
	"maps"
	"slices"
	"sync"
	"time"

	"signalbox/core/fsm"
	"signalbox/engine/alert"
	"signalbox/engine/ddl"
	"signalbox/internal/condition"
	"signalbox/internal/wording"
)

// agentReports caches the decoded conditions that agents have reported.
type agentReports struct {
	byAgent map[string]agentReport // only the agents that have conditions
	last    agentProblems          // the result of the last read
	readAt  time.Time
}

// agentReport is the conditions of one agent, as it has encoded them and decoded.
type agentReport struct {
	encoded string
	list    []condition.Condition
}

// agentProblems is what the agents have reported.
type agentProblems struct {
	inputs []condition.Condition // the conditions that have an Input
	others []condition.Condition
	gaps   []fsm.AgentGap // reported within the last condition.ListedFor, oldest first
}

// rereadFleetEvery keeps a request for the status cheap when much of a fleet has something to report.
const rereadFleetEvery = 15 * time.Second

// problems returns what the agents report. While more than maxSubjects agents have conditions, the result may be up to
// rereadFleetEvery old.
func (r *agentReports) problems(m *fsm.Machine, now time.Time) agentProblems {
	if len(r.byAgent) <= maxSubjects || time.Since(r.readAt) >= rereadFleetEvery {
		r.last = r.read(m, now)
		r.readAt = time.Now()
	}
	return r.last
}

// read collects the reports from the state machine. It decodes only the reports that have changed, and does not visit
// the agents that have nothing to report.
func (r *agentReports) read(m *fsm.Machine, now time.Time) (out agentProblems) {
	encoded, gaps := m.AgentProblems()
	next := make(map[string]agentReport, len(encoded))
	out.others = make([]condition.Condition, 0, len(encoded))

	for _, agent := range slices.Sorted(maps.Keys(encoded)) {
		report := r.byAgent[agent]
		if report.encoded != encoded[agent] {
			report = agentReport{encoded[agent], decodeConditions(agent, encoded[agent], m.CanPark(agent), now)}
		}
		next[agent] = report

		for _, c := range report.list {
			if c.Input != nil {
				out.inputs = append(out.inputs, c)
			} else if c.Last.IsZero() || now.Sub(c.Last) < condition.ListedFor {
				out.others = append(out.others, c)
			}
		}
	}

	r.byAgent = next
	out.others = condition.Fold(out.others, maxSubjects, now)

	from, _ := slices.BinarySearchFunc(gaps, now.Add(-condition.ListedFor).UnixMicro(),
		func(g fsm.AgentGap, at int64) int { return cmp.Compare(g.At, at) })
	out.gaps = gaps[from:]
	return out
}

const maxAgentMessageBytes = 1000

// decodeConditions decodes the report of an agent. An agent may report only about itself and its input, so every
// subject becomes the agent, and a code that agents may not use becomes AgentHint. canPark says that the agent's
// devices power down with it, in which case SessionLost is left out.
func decodeConditions(agent, encoded string, canPark bool, now time.Time) (list []condition.Condition) {
	var reported []condition.Condition
	_ = json.Unmarshal([]byte(encoded), &reported) // an unreadable report is still in the agent's own log and metrics

	for _, c := range reported {
		switch c.Code {
		case condition.ValuesRefused, condition.ReadingsRefused, condition.FieldVanished:
			for i := 0; c.Input != nil && i < len(c.Input.Devices); i++ {
				c.Input.Devices[i].Agent = agent
			}
		case condition.SessionLost, condition.MessagesLost, condition.SamplesLost, condition.SamplesFailed,
			condition.FieldsUnread, condition.AgentBlocked:
			c.Input = nil
		default:
			c.Input = nil
			c.Code = condition.AgentHint
		}

		c.Subject = "agent " + agent
		c.Message = c.Subject + ": " + wording.Shorten(c.Message, maxAgentMessageBytes)
		c.Folded = 0
		c.Since = cmp.Or(c.Since, now)
		if c.Last.After(now) {
			c.Last = now
		}

		if c.Code != condition.SessionLost || !canPark { // the agent's hint about the session is still listed
			list = append(list, c)
		}
	}
	return list
}

// losses returns one condition for each agent that has dropped readings, with the sum of its gaps. A condition does not
// notify if its last gap was reported before began.
func (a agentProblems) losses(began time.Time) (list []condition.Condition) {
	byAgent := map[string][]fsm.AgentGap{}
	for _, g := range a.gaps {
		byAgent[g.Agent] = append(byAgent[g.Agent], g)
	}

	for agent, gaps := range byAgent {
		var readings uint64
		var reasons []string
		from, to := gaps[0].From, gaps[0].To
		for _, g := range gaps {
			readings += g.Readings
			from, to = min(from, g.From), max(to, g.To)
			reasons = append(reasons, g.Reason)
		}

		slices.Sort(reasons)
		reasons = slices.Compact(reasons)
		amount := "readings"
		if readings > 0 {
			amount = fmt.Sprintf("%d readings", readings)
		}
		c := condition.New(condition.ReadingsDropped, "agent "+agent, "agent %s has lost %s from %s to %s (%s)", agent,
			amount, condition.Time(time.Unix(0, from)), condition.Time(time.Unix(0, to)), wording.Few(reasons, 5))
		if slices.Equal(reasons, []string{"reduce_rollback"}) {
			c = condition.New(condition.ReadingsDropped, "agent "+agent, "agent %s may have lost or repeated rows "+
				"since %s: it was killed and then rolled back (%s)", agent, condition.Time(time.Unix(0, from)), reasons[0])
		}

		c.Since = time.UnixMicro(gaps[0].At)
		c.Last = time.UnixMicro(gaps[len(gaps)-1].At)
		c.Quiet = c.Last.Before(began)
		list = append(list, c)
	}
	return list
}

// rejectionAlerts returns a function that reports whether the alert ReadingsRejected is firing for an agent. The alerts
// are listed only when that function is first called.
func rejectionAlerts(m *fsm.Machine) func(agent string) bool {
	labels := sync.OnceValue(func() map[alert.Label]bool {
		all := map[alert.Label]bool{}
		active, _, _ := m.Alerts(0)
		for _, a := range active {
			if a.Group == ddl.SystemSet && a.Rule == "ReadingsRejected" && a.State == alert.Firing {
				for _, l := range a.Labels {
					all[l] = true
				}
			}
		}
		return all
	})
	return func(agent string) bool { return labels()[alert.Label{Name: "agent", Value: agent}] }
}

// laggingAgents returns the agents that hold a stream back or lag behind on it.
func laggingAgents(s *fsm.Status) map[string]bool {
	lagging := map[string]bool{}
	for i := range s.Agents {
		if a := &s.Agents[i]; a.Diagnosis.Delay != "" {
			lagging[a.Agent] = true
		}
	}
	return lagging
}
