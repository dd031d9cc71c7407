package recompute

import (
	"fmt"
	"slices"
	"strings"

	"signalbox/core/fsm/job"
	"signalbox/core/history"
	"signalbox/engine/column/text"
	"signalbox/engine/ddl"
	"signalbox/sinks"
)

// Reverts is the end of a warning that says what rewriting unchanged rows does to a user's table.
const Reverts = "which reverts other programs' updates and deletions of them, and restarts their TTLs"

// EarlierPeriodsWarning recommends the option write_from for a table with cassandra_table that could have it but does
// not. Otherwise it returns "".
func EarlierPeriodsWarning(c *ddl.Catalog, t *sinks.Table, now int64) string {
	r := c.Find(t.Name)
	if r == nil || t.Destinations.WriteFrom != 0 || c.FirstPeriod(r, now).Column == "" {
		return ""
	}
	return fmt.Sprintf("rows of earlier periods in %s can be overwritten, even with partial totals: "+
		"if another program wrote those, protect them with the option write_from", t.Destinations.CassandraTable)
}

// userTableWarnings returns warnings about what a planned job does to the tables that cassandra_table names.
func (r *Runner) userTableWarnings(cause job.Cause, p *Planned) (warnings []SinkWarning) {
	before, after := p.catalog.Tables()
	for _, t := range sinks.Tables(after) {
		was, _ := FindTable(before, t.Name)
		actions := p.actionsOf(t.Name)
		if len(actions) == 0 || !keepsUserTable(&was, &t) || r.userSink(&t) == nil {
			continue
		}

		rewritten := ""
		switch cause {
		case job.Refresh:
			rewritten = "all rows of the range"
		case job.Backfill:
			rewritten = r.uncomparedRows(&was, &t, p)
		}
		if rewritten != "" {
			warnings = append(warnings, SinkWarning{t.Name,
				fmt.Sprintf("%s are written to %s again, %s", rewritten, t.Destinations.CassandraTable, Reverts)})
		}

		if warning := EarlierPeriodsWarning(p.catalog.Next, &t, r.State.Clock()); warning != "" {
			warnings = append(warnings, SinkWarning{t.Name, warning})
		}
	}
	return warnings
}

// RewritesUserTable reports whether a planned backfill writes rows to the cassandra_table of a table that it may not
// have changed.
func (r *Runner) RewritesUserTable(p *Planned, table string) bool {
	before, after := p.catalog.Tables()
	was, _ := FindTable(before, table)
	is, _ := FindTable(after, table)
	return keepsUserTable(&was, &is) && r.userSink(&is) != nil && r.uncomparedRows(&was, &is, p) != ""
}

// uncomparedRows describes the rows that an edit writes even if it does not change them, as the subject of a sentence.
// It returns "" if there are none.
func (r *Runner) uncomparedRows(was, is *sinks.Table, p *Planned) string {
	why := whyIncomparable(was, is, r.Level())
	actions := p.actionsOf(is.Name)
	switch stored := max(r.Oldest(is.Name), r.CompleteFrom(is.Name)); {
	case why != "":
	case r.State.Outbox().HasUserTableGap(is.Name):
		why = "the sink has a gap"
	case stored > r.State.Clock():
		why = "results.db is disabled or incomplete"
	case actions[0].Since < stored && p.hasReadingsBefore(is.Name, stored) && was.EventTime.Column != "":
		return fmt.Sprintf("results.db may lack rows from before %s to compare with, so those", text.Timestamp(stored))
	case slices.ContainsFunc(actions, func(a Action) bool { return a.Imported }):
		return "imported rows from before history are not compared, so they"
	default:
		return ""
	}
	return fmt.Sprintf("the edit cannot compare rows, because %s, so all recomputed ones", why)
}

// hasReadingsBefore reports whether history has readings for a table from before an event time.
func (p *Planned) hasReadingsBefore(table string, t int64) bool {
	streams := p.catalog.Streams([]string{table})
	return slices.ContainsFunc(p.view.Spans(), func(s history.Span) bool {
		isItsStream := func(name string) bool { return strings.EqualFold(name, s.Stream) }
		return s.Min < t && slices.ContainsFunc(streams, isItsStream)
	})
}
