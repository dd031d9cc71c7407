package engine

import (
	"slices"

	"signalbox/engine/ddl"
	"signalbox/engine/plan"
	"signalbox/engine/stream"
	"signalbox/internal/civil"
	"signalbox/internal/feature"
)

// SQL that runs on an agent can hold a row back for longer than its query text implies. An example is a long session
// that is dated by its start. Watermarks do not wait for such a held row. It is late by design, so the tables that miss
// it are repaired even if the stream does not declare late_data. From feature.DefaultRepairs on, such a row is like any
// other late row.

// heldRowSlack (µs) is how much older than the agent's hold time a held row may be, to allow for delays on the uplink.
const heldRowSlack = 3600 * 1_000_000

func hasHeldRowRepairs(features feature.At) bool {
	return features.Has(feature.HeldRowRepairs) && !features.Has(feature.DefaultRepairs)
}

// SetUnawaited sets the callback that reports whether the SQL on an agent has held rows of a stream for longer than
// watermarks wait. The requirements of SetHolds apply.
func (e *Engine) SetUnawaited(unawaited func(stream, agent string) bool) {
	e.mu.Lock()
	defer e.mu.Unlock()
	e.unawaited = unawaited
}

// streamsHolding decides whether the late row x is a held row for which the table r is repaired. If so, it returns the
// streams that the row may come from; otherwise nil. The row's agent must hold rows of all these streams.
func (e *Engine) streamsHolding(r *relation, x *stream.Refused) []*relation {
	if e.unawaited == nil || e.hold == nil || !hasHeldRowRepairs(e.features()) {
		return nil
	}

	agent := x.Origin.Agent
	age := e.now() - x.Time
	streams := e.cat.streams(e.cat.inputsOf(r, x.Schema), nil)
	for _, s := range streams {
		if held := e.unawaited(s.Name, agent) && age <= e.hold(s.Name, agent)+heldRowSlack; !held {
			return nil
		}
	}

	if !e.cat.repairsHeldRows(r) {
		return nil
	}

	// A repair of sessions reaches back by a day, and would bring in the late readings that are only reported.
	for _, name := range append(e.cat.Readers(r.Name), r.Name) {
		if reported := e.cat.find(name).lateRows; reported.Rows > 0 && reported.To >= x.Time-civil.Day {
			return nil
		}
	}
	return streams
}

// repairsHeldRows reports whether the declarations allow a table to be repaired for held rows. None of its streams may
// declare late_data 'report', and neither the table nor its readers may group by windows or calendar periods. A held
// row can extend a session that began in any earlier period, and a closed bill must stay closed.
func (c *catalog) repairsHeldRows(r *relation) bool {
	optsOut := func(s *relation) bool { return s.ReportsLateData }
	hasPeriods := func(name string) bool { return c.find(name).hasPeriods() }
	return !slices.ContainsFunc(c.streams(r.Reads, nil), optsOut) &&
		!slices.ContainsFunc(append(c.Readers(r.Name), r.Name), hasPeriods)
}

// hasPeriods reports whether a table groups by windows or calendar periods. Sessions have no fixed end.
func (r *relation) hasPeriods() bool {
	return r.Kind == ddl.KindStreaming && slices.ContainsFunc(plan.Aggregates(r.Query.Root), func(a *plan.Aggregate) bool {
		assign, isWindow := a.Input.(*plan.TimeAssign)
		return a.EventKey >= 0 && !(isWindow && assign.Kind == plan.SessionWindow)
	})
}
