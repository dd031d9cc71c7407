package main

import (
	"cmp"
	"fmt"
	"io"
	"maps"
	"slices"
	"strings"

	"signalbox/core/api"
	"signalbox/engine/column/text"
	"signalbox/engine/stream"
)

// On a terminal, status sums up a fleet of more than maxListedAgents, and lists at most maxProblemAgents.
const (
	maxListedAgents  = 50
	maxProblemAgents = 10
)

func printAgentStates(w io.Writer, agents []api.AgentStatus, terminal bool) {
	if !terminal || len(agents) <= maxListedAgents {
		printAgentRows(w, agents)
		return
	}

	text.Fprintf(w, "\n%d agents: %s; signalbox agents lists them all\n", len(agents), countByState(agents))
	problems := slices.DeleteFunc(slices.Clone(agents), func(a api.AgentStatus) bool { return agentProblem(&a) == "" })
	if len(problems) == 0 {
		return
	}

	// List connected agents first. They can hold back results, so offline agents, such as buses in tunnels, must not
	// crowd them out.
	slices.SortStableFunc(problems, func(a, b api.AgentStatus) int { return problemRank[a.State] - problemRank[b.State] })
	fmt.Fprintln(w, "AGENT\tSTATE\tLAG\tWAITING\tLAST SEEN\tPROBLEM")
	for _, a := range problems[:min(len(problems), maxProblemAgents)] {
		text.Fprintf(w, "%s\t%s\t%s\t%d\t%s\t%s\n", a.ID, a.State, a.Lag, a.Waiting, a.LastSeen, agentProblem(&a))
	}
	if more := len(problems) - maxProblemAgents; more > 0 {
		fmt.Fprintf(w, "and %d more with problems\n", more)
	}
}

// problemRank orders the agents with problems by state. A state that is not listed, such as live, comes first.
var problemRank = map[string]int{
	stream.ReasonRevoked: 1, stream.ReasonOffline: 2, stream.ReasonParked: 3, stream.ReasonBacklog: 4,
}

func countByState(agents []api.AgentStatus) string {
	counts := map[string]int{}
	for i := range agents {
		counts[agents[i].State]++
	}

	mostFirst := func(a, b string) int { return cmp.Or(counts[b]-counts[a], strings.Compare(a, b)) }
	var parts []string
	for _, state := range slices.SortedFunc(maps.Keys(counts), mostFirst) {
		parts = append(parts, fmt.Sprint(counts[state], " ", state))
	}
	return strings.Join(parts, ", ")
}

// agentProblem describes why an agent needs attention, or returns "" if it does not.
func agentProblem(a *api.AgentStatus) string {
	resting := a.State == stream.ReasonParked && a.Waiting == 0
	switch {
	case a.State == stream.ReasonRetired:
		return ""
	case a.Reason != "" && !resting:
		return a.Reason
	case a.NoSource != "":
		return "cannot reach its broker or another source since " + a.NoSource
	case a.Missing > 0:
		return fmt.Sprintf("had sent %d readings that the restored backup lacks: see `agents$gaps`", a.Missing)
	}
	return ""
}

func printAgentRows(w io.Writer, agents []api.AgentStatus) {
	fmt.Fprintln(w, "\nAGENT\tSTATE\tBATCHES\tLAG\tWAITING\tREADINGS\tDUPLICATE\tREJECTED\tLAST SEEN")
	for _, a := range agents {
		text.Fprintf(w, "%s\t%s\t%d\t%s\t%d\t%d\t%d\t%d\t%s\n",
			a.ID, a.State, a.AppliedSeq, a.Lag, a.Waiting, a.Applied, a.Duplicate, a.Rejected, a.LastSeen)
	}

	for _, a := range agents {
		if a.NoSource != "" {
			text.Fprintf(w, "agent %s cannot reach its broker or another source since %s: its log says why\n",
				a.ID, a.NoSource)
		}
		if a.Missing > 0 {
			text.Fprintf(w, "agent %s had sent %d readings that the restored backup lacks: see `agents$gaps`\n",
				a.ID, a.Missing)
		}
	}
}
