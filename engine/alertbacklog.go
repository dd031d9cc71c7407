package engine

import (
	"slices"

	"signalbox/engine/alert"
	"signalbox/engine/ddl"
	"signalbox/engine/plan"
	"signalbox/engine/stream"
)

// findReturning lists the agents that deliver a backlog to a rule in this entry.
func (a *alerting) findReturning(rule int) {
	a.returning = a.returning[:0]
	for _, r := range a.sources(rule).streams {
		if a.e.level < 3 || !r.certified {
			continue
		}
		a.returning = r.agents.AppendReturning(a.returning, a.set.Oldest)
		for i := range a.e.batches {
			if x := &a.e.batches[i]; x.rel == r && x.replayed {
				a.returning = append(a.returning, x.b.Origin.Agent)
				for _, part := range x.b.Parts {
					a.returning = append(a.returning, part.Origin.Agent)
				}
			}
		}
	}
	slices.Sort(a.returning)
}

// findOvertaking lists the senders of this entry that deliver a backlog, in it or in a later one.
func (a *alerting) findOvertaking() {
	a.overtaking = a.overtaking[:0]
	if !FeatureAlertEpisodes.At(a.e.level) || len(a.pipes) == 0 {
		return
	}
	for i := range a.e.batches {
		x := &a.e.batches[i]
		add := func(agent string) {
			if low, pending := x.rel.agents.Frontier(agent); x.replayed || pending && low < a.e.now()-awayDelay {
				a.overtaking = append(a.overtaking, agent)
			}
		}
		add(x.b.Origin.Agent)
		for _, part := range x.b.Parts {
			add(part.Origin.Agent)
		}
	}
	slices.Sort(a.overtaking)
}

func (a *alerting) overtakes(agent string) bool {
	_, found := slices.BinarySearch(a.overtaking, agent)
	return found
}

// explainDelay tells an observation why its rows may be old: they waited in a table, or for the network.
func (a *alerting) explainDelay(rule int, r *relation, how *alert.Observation) {
	if r.Kind == ddl.KindStreaming && a.e.level >= 3 {
		how.Timely = r.pipe.Timely
	}
	if len(a.returning) == 0 || a.fades(rule) {
		return
	}
	how.Holds = a.e.cat.holds(r)
	sender := how.Agent
	if sender == nil { // rows of a table may stem from any of them
		busy := slices.IndexFunc(a.returning, func(agent string) bool { return !a.caughtUp(rule, agent) })
		sender = func(int) string { return a.returning[max(0, busy)] }
	}
	how.Delayed = func(i int) string {
		if at, found := slices.BinarySearch(a.returning, sender(i)); found {
			return a.returning[at]
		}
		return ""
	}
}

// holds is how long (µs) a live reading waits for OVER on its way into a relation.
func (c *catalog) holds(r *relation) (longest int64) {
	const nextHeartbeat = 5 * 1_000_000
	if r == nil || r.Kind != ddl.KindStreaming {
		return 0
	}
	for n := range plan.All(r.Query.Root) {
		if w, ok := n.(*plan.Watermark); ok && plan.Has[*plan.Analytic](r.Query.Root) {
			longest = max(longest, w.Delay+nextHeartbeat)
		}
	}
	below := int64(0)
	for _, name := range r.pipe.Sources() {
		below = max(below, c.holds(c.find(name)))
	}
	return longest + below
}

func (a *alerting) caughtUp(rule int, agent string) bool {
	return !slices.ContainsFunc(a.sources(rule).streams, func(r *relation) bool {
		low, pending := r.agents.Frontier(agent)
		return r.certified && (low < a.set.Oldest || pending && low < a.e.now()-awayDelay)
	})
}

// behind reports whether an agent delivers a backlog to a rule, in this entry or a later one.
func (a *alerting) behind(rule int, agent string) bool {
	sent := func(p stream.Part) bool { return p.Origin.Agent == agent }
	for i := range a.e.batches {
		if x := &a.e.batches[i]; x.replayed && (x.b.Origin.Agent == agent || slices.ContainsFunc(x.b.Parts, sent)) {
			return true
		}
	}
	return agent != "" && !a.caughtUp(rule, agent)
}

func (a *alerting) owes(rule int, agent string, before int64) bool {
	return slices.ContainsFunc(a.sources(rule).streams, func(r *relation) bool {
		low, pending := r.agents.Frontier(agent)
		return pending && low < before/1000*1000 // frontiers are whole milliseconds
	})
}

// catchUp brings the alerts of a rule up to date with delivered backlogs: at once, or within a second.
func (a *alerting) catchUp(rule int) []alert.Transition {
	done := func(agent string) bool { return a.caughtUp(rule, agent) }
	atOnce := len(a.returning) > 0
	if FeatureAlertEpisodes.At(a.e.level) { // every key of a returning fleet waits: too many to visit per entry
		atOnce = slices.ContainsFunc(a.returning, done)
	}
	if !atOnce && !a.e.newSecond {
		return nil
	}
	return a.set.CatchUp(rule, a.e.now(), a.sources(rule).noDataAfter, done)
}
