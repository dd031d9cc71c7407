package main

import (
	"fmt"
	"strings"
	"testing"

	"signalbox/core/api"
)

func TestStatusSumsUpALargeFleetOnATerminal(t *testing.T) {
	var fleet []api.AgentStatus
	add := func(n int, a api.AgentStatus) {
		for range n {
			a.ID = fmt.Sprint("bus-", len(fleet))
			fleet = append(fleet, a)
		}
	}
	add(60, api.AgentStatus{State: "live"})
	add(20, api.AgentStatus{State: "parked", Reason: "signed off with everything delivered"})
	add(1, api.AgentStatus{State: "retired", Reason: "retired by an operator"})
	add(1, api.AgentStatus{State: "parked", Waiting: 3, Reason: "signed off with 3 readings still in its spool"})
	add(12, api.AgentStatus{State: "offline", Reason: "did not sign off"})
	add(1, api.AgentStatus{State: "live", Reason: "holds back stream bus"})
	add(1, api.AgentStatus{State: "live", NoSource: "08:00"})
	add(1, api.AgentStatus{State: "live", Missing: 7})
	for _, c := range []struct {
		agents   int
		terminal bool
		rows     int
		want     []string
	}{
		{97, false, 97, nil},
		{50, true, 50, nil},
		{51, true, 0, []string{"51 agents: 51 live;"}},
		{82, true, 1, []string{"3 readings still"}},
		{97, true, 10, []string{"97 agents: 63 live, 21 parked, 12 offline, 1 retired;", "PROBLEM\nbus-94\t",
			"holds back", "since 08:00", "had sent 7", "and 6 more with problems"}},
	} {
		var out strings.Builder
		printAgentStates(&out, fleet[:c.agents], c.terminal)
		if rows := strings.Count(out.String(), "\nbus-"); rows != c.rows {
			t.Errorf("%+v: %d rows", c, rows)
		}
		for _, want := range c.want {
			if !strings.Contains(out.String(), want) {
				t.Errorf("%q is not in%s", want, &out)
			}
		}
	}
}
