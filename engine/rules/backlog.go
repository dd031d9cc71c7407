package rules

import (
	"slices"

	"signalbox/engine/alert"
	"signalbox/engine/ddl"
	"signalbox/engine/plan"
	"signalbox/engine/stream"
	"signalbox/internal/feature"
)

// After an outage, an agent delivers a backlog: the readings that it has spooled meanwhile. Its live readings may
// overtake that backlog. This file works out which agents are delivering one, so that rules can tell delayed readings
// from current ones. It uses these terms:
//
//   - The frontier of an agent is the event time up to which it has sent everything in a stream.
//   - A stream is certified if its watermark comes from these frontiers.
//   - The hold of an agent is how long the SQL on that agent keeps rows before it sends them; see Host.Hold.
//   - An agent is returning while it delivers a backlog, and has caught up once its frontier is recent; see caughtUp.

// findReturning fills r.returning with the agents that deliver a backlog to a rule in this entry.
func (r *Runner) findReturning(rule int) {
	r.returning = r.returning[:0]
	if !r.host.Features().Has(feature.DeviceWatermarks) {
		return
	}

	for _, s := range r.sources(rule).streams {
		if _, ok := s.Certified(); !ok {
			continue
		}
		r.returning = s.Frontiers().AppendReturning(r.returning, r.set.Oldest)
		for _, b := range r.entry.Batches {
			if b.Stream == s && b.Backlog {
				b.eachSender(func(agent string) { r.returning = append(r.returning, agent) })
			}
		}
	}

	slices.Sort(r.returning)
}

// eachSender calls f for the agents behind a batch. An agent may be passed more than once.
func (b *Batch) eachSender(f func(agent string)) {
	f(b.Origin.Agent)
	for i := range b.Parts {
		f(b.Parts[i].Origin.Agent)
	}
}

// eachSender calls f for the agents that have sent readings to the streams of s in this entry.
func (r *Runner) eachSender(s *sources, f func(agent string)) {
	for _, b := range r.entry.Batches {
		if slices.Contains(s.streams, b.Stream) {
			b.eachSender(f)
		}
	}
}

// longestHold returns the longest Host.Hold among the agents that have sent readings to the streams of s in this entry.
func (r *Runner) longestHold(s *sources) (longest int64) {
	for i := range r.entry.Batches {
		if b := &r.entry.Batches[i]; b.hold > longest && slices.Contains(s.streams, b.Stream) {
			longest = b.hold
		}
	}
	return longest
}

// findHolds sets Batch.hold, once for all rules.
func (r *Runner) findHolds() {
	if len(r.rules) == 0 {
		return
	}
	for i := range r.entry.Batches {
		b := &r.entry.Batches[i]
		name := b.Stream.Declared().Name
		b.eachSender(func(agent string) { b.hold = max(b.hold, r.host.Hold(name, agent)) })
	}
}

// adjustedFrontier returns the frontier of an agent, plus the time for which the agent's SQL holds rows back. pending
// reports whether the agent has unsent readings.
func (r *Runner) adjustedFrontier(s Relation, agent string) (low int64, pending bool) {
	low, pending = s.Frontiers().Frontier(agent)
	return low + r.host.Hold(s.Declared().Name, agent), pending
}

// findOvertaking fills r.overtaking with the senders of this entry that deliver a backlog, in this entry or a later
// one.
func (r *Runner) findOvertaking() {
	r.overtaking = r.overtaking[:0]
	if !r.host.Features().Has(feature.AlertEpisodes) || len(r.rules) == 0 {
		return
	}

	recent := r.host.Clock().Now - inFlightDelay
	for _, b := range r.entry.Batches {
		b.eachSender(func(agent string) {
			if low, pending := r.adjustedFrontier(b.Stream, agent); b.Backlog || (pending && low < recent) {
				r.overtaking = append(r.overtaking, agent)
			}
		})
	}

	slices.Sort(r.overtaking)
}

func (r *Runner) overtakes(agent string) bool {
	_, found := slices.BinarySearch(r.overtaking, agent)
	return found
}

// awaitBacklogs tells a rule over a table which keys may get rows that are ahead of a backlog.
func (r *Runner) awaitBacklogs(rule int, table Relation) {
	s := r.sources(rule)
	if len(r.overtaking) == 0 || s.fades || !r.host.Features().Has(feature.AlertReplays) {
		return
	}

	holds := r.tableDelay(rule, table)
	for _, b := range r.entry.Batches {
		if !slices.Contains(s.streams, b.Stream) {
			continue
		}

		r.set.Await(rule, b.Rows, func(i int) string {
			if agent := b.Agent(i); r.overtakes(agent) {
				return agent
			}
			return ""
		}, r.host.Clock().Now, holds)
	}
}

// explainDelay adds to an observation the reasons why its rows may be old: they have waited in a table, or for the
// network.
func (r *Runner) explainDelay(rule int, from Relation, how *alert.Observation) {
	if pipe := from.Pipeline(); pipe != nil && r.host.Features().Has(feature.DeviceWatermarks) {
		how.Timely = pipe.Timely
	}

	if len(r.entry.HeldUp) > 0 && how.Agent != nil && !r.sources(rule).fades {
		how.HeldUp = func(agent string) bool {
			_, found := slices.BinarySearch(r.entry.HeldUp, agent)
			return found && !r.caughtUp(rule, agent)
		}
	}

	replays := r.host.Features().Has(feature.AlertReplays)
	if len(r.returning) == 0 || (r.sources(rule).fades && !replays) {
		return
	}

	how.Holds = r.tableDelay(rule, from)
	sender := how.Agent
	// The rows of a table may come from any returning agent. Attribute them to the first that has not caught up.
	if sender == nil {
		busy := slices.IndexFunc(r.returning, func(agent string) bool { return !r.caughtUp(rule, agent) })
		sender = func(int) string { return r.returning[max(0, busy)] }
	}
	how.Delayed = func(i int) string {
		if at, found := slices.BinarySearch(r.returning, sender(i)); found {
			return r.returning[at]
		}
		return ""
	}
}

// tableDelay returns for how long (µs) after the last reading of a backlog a relation can still emit rows for it.
func (r *Runner) tableDelay(rule int, from Relation) int64 {
	if s := r.sources(rule); s.followsRows && s.appendedWindows != nil {
		return r.overDelay(from) + s.windows.delay + lastRevision
	}
	return r.overDelay(from)
}

// overDelay returns for how long (µs) a live reading waits in OVER operators on its way into a relation.
func (r *Runner) overDelay(into Relation) (longest int64) {
	const nextHeartbeat = 5 * 1_000_000
	if into == nil || into.Pipeline() == nil {
		return 0
	}

	root := into.Declared().Query.Root
	for n := range plan.All(root) {
		if w, ok := n.(*plan.Watermark); ok && plan.Has[*plan.Analytic](root) {
			// The watermark must pass the reading, which takes its DELAY and the next report of the agent.
			longest = max(longest, w.Delay+nextHeartbeat)
		}
	}

	catalog := r.host.Catalog()
	below := int64(0)
	for _, name := range into.Pipeline().Sources() {
		if input := catalog.Running(name); input != nil {
			delay := ddl.Derived(catalog.Declared(), input.Declared(), "delay in OVER", func() int64 { return r.overDelay(input) })
			below = max(below, delay)
		}
	}
	return longest + below
}

// caughtUp reports whether an agent has delivered its backlog for all certified streams of a rule. Its frontier must be
// recent enough to change an alert, and more recent still if the agent has unsent readings.
func (r *Runner) caughtUp(rule int, agent string) bool {
	recent := r.host.Clock().Now - inFlightDelay
	return !slices.ContainsFunc(r.sources(rule).streams, func(s Relation) bool {
		low, pending := r.adjustedFrontier(s, agent)
		_, certified := s.Certified()
		return certified && (low < r.set.Oldest || (pending && low < recent))
	})
}

// behind reports whether an agent delivers a backlog to a rule, in this entry or a later one.
func (r *Runner) behind(rule int, agent string) bool {
	sent := func(p stream.Part) bool { return p.Origin.Agent == agent }
	for _, b := range r.entry.Batches {
		if b.Backlog && (b.Origin.Agent == agent || slices.ContainsFunc(b.Parts, sent)) {
			return true
		}
	}
	return agent != "" && !r.caughtUp(rule, agent)
}

// precededBy reports whether an agent has readings from before an event time in a backlog, in this entry or a later one.
func (r *Runner) precededBy(rule int, agent string, at int64) (found bool) {
	for _, b := range r.entry.Batches {
		if !b.Backlog || b.Rows.Schema.Time < 0 {
			continue
		}

		// A backlog is in order, so the first row of each sender is its oldest.
		older := func(row int) bool {
			return row < b.Rows.Len && b.Agent(row) == agent && b.Rows.Cols[b.Rows.Schema.Time].I64[row] < at
		}
		found = found || older(0) || slices.ContainsFunc(b.Parts, func(p stream.Part) bool { return older(p.To) })
	}
	return found || r.owes(rule, agent, at)
}

// owes reports whether an agent has undelivered readings from before an event time, in any stream of a rule.
func (r *Runner) owes(rule int, agent string, before int64) bool {
	return slices.ContainsFunc(r.sources(rule).streams, func(s Relation) bool {
		low, pending := s.Frontiers().Frontier(agent)
		return pending && low < before/1000*1000 // frontiers are whole milliseconds
	})
}

// catchUp brings the alerts of a rule up to date with the backlogs that have been delivered. It runs at once when a
// backlog arrives, and otherwise once a second.
func (r *Runner) catchUp(rule int) []alert.Transition {
	done := func(agent string) bool { return r.caughtUp(rule, agent) }
	atOnce := len(r.returning) > 0
	// Every key of a returning fleet is waiting, and they are too many to visit in each entry. So run at once only when
	// some agent has finished.
	if r.host.Features().Has(feature.AlertEpisodes) {
		atOnce = slices.ContainsFunc(r.returning, done)
	}

	if !atOnce && !r.entry.NewSecond {
		return nil
	}
	return r.set.CatchUp(rule, r.host.Clock().Now, r.sources(rule).noDataAfter, done)
}
