package ingest

import (
	"encoding/json"
	"maps"
	"sync/atomic"
	"time"

	"signalbox/core/fsm"
	"signalbox/edge/wire"
	"signalbox/internal/condition"
	"signalbox/internal/feature"
)

// conditionsState tracks the conditions (problems) that an agent reports. It belongs to the goroutine that reads the
// connection.
type conditionsState struct {
	conditions string // the last ones that the agent has sent, see wire.Conditions
	// conditionsProposed says that this session has proposed conditions before, so those in this node's state may be
	// about to change.
	conditionsProposed bool
	conditionsKnown    atomic.Bool // the log has the current conditions, or they are proposed
	removedUpTo        uint64      // the log index of the last removal that conditions was compared with
}

// sendRemovals tells the agent which devices in its conditions have been retired or forgotten. Otherwise it would
// report them forever.
func (x *session) sendRemovals() {
	if x.conditions == "" {
		return
	}

	removals, next := x.server.Machine.Removals().After(x.removedUpTo)
	x.removedUpTo = next
	var reported []condition.Condition
	if removals == nil || json.Unmarshal([]byte(x.conditions), &reported) != nil {
		return
	}

	var devices []condition.Device
	for _, c := range reported {
		if c.Input != nil {
			_, removed := removals.Split(c.Input)
			devices = append(devices, removed...)
		}
	}

	if devices != nil {
		encoded, _ := json.Marshal(devices) // they have only strings and integers
		x.push(&wire.Conditions{JSON: string(encoded)})
	}
}

// replicateConditions proposes the agent's conditions if they differ from the cluster's. It must not be called before
// the first Report.
func (x *session) replicateConditions() {
	m := x.server.Machine
	if x.conditionsKnown.Load() || !feature.At(m.Level()).Has(feature.Conditions) || !x.caughtUp() {
		return
	}

	x.conditionsKnown.Store(true)
	if !x.conditionsProposed && m.ConditionsOf(x.agent) == x.conditions {
		return
	}

	x.conditionsProposed = true
	// After a failure, the next heartbeat proposes them again. done gets the error of queueing, and later that of the
	// proposal.
	done := func(_ fsm.Result, err error) {
		if err != nil {
			x.conditionsKnown.Store(false)
		}
	}
	item := fsm.AgentConditionsItem(x.agent, x.conditions)
	done(fsm.Result{}, x.server.Proposer.enqueueGrouped(item, groupInterval, done))
}

// nameTaken begins the reason with which this node or the state machine refuses the second agent of a name.
const nameTaken = "two devices have the name "

// noteDuplicate records a process that was refused because its name is taken. It is reported until it is accepted or
// stops retrying.
func (s *AgentServer) noteDuplicate(x *session) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.duplicates == nil || len(s.duplicates) >= MaxConnections {
		s.duplicates = map[string]duplicate{}
	}
	s.duplicates[x.agent] = duplicate{x.process, time.Now()}
}

type duplicate struct {
	process [16]byte
	at      time.Time
}

// Conditions reports the agents that this node refuses.
func (s *AgentServer) Conditions() (list []condition.Condition) {
	s.mu.Lock()
	defer s.mu.Unlock()
	maps.DeleteFunc(s.refusals, func(_ string, m refusal) bool { return time.Since(m.at) > refusalShownFor })
	for agent, m := range s.refusals {
		list = append(list, condition.New(condition.AgentRejected, "agent "+agent, "An agent is rejected: %s", m.why))
	}

	maps.DeleteFunc(s.duplicates, func(_ string, d duplicate) bool { return time.Since(d.at) > refusalShownFor })
	for agent := range s.duplicates {
		list = append(list, condition.New(condition.AgentDuplicate, "agent "+agent,
			"Two agents have the name %s. One is refused, so its readings wait in its spool and reach no rule", agent))
	}
	return list
}
