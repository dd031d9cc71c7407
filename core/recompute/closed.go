package recompute

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"math"
	"slices"
	"time"

	"signalbox/core/fsm/job"
	"signalbox/engine"
	"signalbox/engine/plan"
)

// This file guards closed rows against jobs. An import may add its own readings to them, once the user has confirmed
// that. Only a refresh may add the readings that came too late for them.

// wouldReopen reports whether t is closed, and a job that counted all readings of a period would give it some that it
// has to leave out.
func (p *planner) wouldReopen(t table, readings engine.Period) bool {
	return p.Cause != job.Refresh && p.catalog.Traits(t.name).Closed && p.hasMissed(t, readings)
}

// skipIfReopening replaces the actions of a table, which begin at the index main, if their replay cannot leave out the
// readings that came too late for its closed rows. That is so if it sorts them, as for an OVER or after a refresh.
func (p *planner) skipIfReopening(t table, main int) {
	reopens := func(a Action) bool {
		sorted := a.Sorted
		if !sorted.Empty() && (!a.Columnar || a.Kind.computesState()) {
			sorted = engine.Period{} // see pass.add
		}
		return a.Kind != Skip && p.wouldReopen(t, a.Read.Within(sorted))
	}
	if !slices.ContainsFunc(p.actions[main:], reopens) {
		return
	}

	reason := "its closed rows would also get readings that came too late for them"
	if p.Cause == job.Import {
		format := func(t int64) string { return time.UnixMicro(t).UTC().Format(time.RFC3339) }
		reason += fmt.Sprintf(". To add the imported readings and the late ones of their time, run signalbox refresh "+
			"%s --from %s --to %s", t.name, format(p.Range.From), format(p.Range.To+time.Second.Microseconds()-1))
	}
	p.actions = p.actions[:main]
	p.skip(t, reason).StaysClosed = true
}

// noteReopened marks the closed tables to which a backfill gives readings that they have left out. All its tables share
// one replay, which sorts the readings that any of them has counted in a repair or a refresh.
func (p *planner) noteReopened() {
	for _, shared := range passes(p.actions, p.Cause) {
		for i := range p.actions {
			if a := &p.actions[i]; a.Kind == ReplaceState && !shared.RowsOnly {
				a.Reopens = p.wouldReopen(table{name: a.Name()}, a.Read.Within(shared.Sorted))
			}
		}
	}
}

// ClosedTables names the tables in which a planned import may change stored rows that are closed. devices has the values
// that the imported readings have in some columns of the stream, and may be nil.
func (r *Runner) ClosedTables(ctx context.Context, request Request, p *Planned,
	devices map[string][]string) (names []string, err error) {
	replaces := func(a Action) bool { return a.Kind != AddRows }
	for _, name := range request.Tables {
		if !slices.ContainsFunc(p.actionsOf(name), replaces) {
			continue
		}
		t := table{name, p.catalog.Traits(name)}
		rows, possible := closedRows(p.catalog, request, t)
		if !possible {
			continue
		}

		var groups engine.Groups
		for _, key := range t.Keys {
			if values := devices[key.InStream]; len(values) > 0 {
				groups = engine.Groups{Column: key.InTable, Values: slices.Sorted(slices.Values(values))}
			}
		}

		found, err := r.hasRows(ctx, rows, groups)
		if err != nil {
			return nil, err
		}
		if found {
			names = append(names, name)
		}
	}
	return names, nil
}

// closedRows returns the range of the closed rows that depend on the readings of a request, if there can be any.
func closedRows(catalog *engine.Plan, r Request, t table) (rows engine.Backfill, possible bool) {
	hasState := t.StateFrom != math.MaxInt64
	if !t.Closed || !hasState || t.StateFrom <= r.Range.From {
		return rows, false
	}

	rows = catalog.Refresh(t.name, r.Tables, horizonFrom(0), r.Range.From, r.Range.To).Backfill
	if rows.Column == "" { // any row may be closed, if the table has periods at all
		return rows, t.Class.Spacing != 0
	}

	firstOpen := catalog.Refresh(t.name, r.Tables, horizonFrom(0), t.StateFrom, 0).From

	// A column that is coarser than the periods, such as the year of a day, has that value in closed rows too.
	last := lastClosedTime(catalog.Next.Find(t.name).Query, t.StateFrom, r.Range.From)
	if last > 0 && catalog.Refresh(t.name, r.Tables, horizonFrom(0), last, 0).From == firstOpen {
		firstOpen++
	}

	if t.Bounded {
		rows.To = min(rows.To, firstOpen)
	} else { // later rows build on the readings too
		rows.To = firstOpen
	}
	return rows, rows.From < rows.To
}

// lastClosedTime returns an event time in the calendar period before that of the time open. It returns 0 if the query has
// no such periods, or if the time from is not in an earlier period than open.
func lastClosedTime(q *plan.Query, open, from int64) int64 {
	all := plan.Aggregates(q.Root)
	if len(all) != 1 || !all[0].Computed {
		return 0
	}

	periodOf, step := all[0].Ends(), plan.Period(q.Root)
	if periodOf(from) == periodOf(open) || step <= 0 {
		return 0
	}
	last := open - step
	for last > 0 && periodOf(last) == periodOf(open) {
		last -= step
	}
	return last
}

// hasRows reports whether results.db has a row in a range and in some groups.
func (r *Runner) hasRows(ctx context.Context, rows engine.Backfill, groups engine.Groups) (bool, error) {
	table, ok := FindTable(r.State.Tables(), rows.Table)
	if !ok {
		return false, nil
	}

	err := cmp.Or(r.AllStored(ctx), r.scanStored(ctx, askFor(table, &rows, groups), func(old engine.Changes) error {
		covered := rows.Covers(old.Rows)
		selected := groups.Selects(old.Rows)
		for i := range old.IDs {
			if covered(i) && selected(i) {
				return errEnough
			}
		}
		return nil
	}))
	if errors.Is(err, errEnough) {
		return true, nil
	}
	return false, err
}
