package recompute

import (
	"math"
	"slices"

	"signalbox/core/fsm/job"
	"signalbox/engine"
	"signalbox/engine/column"
	"signalbox/engine/ddl"
	"signalbox/internal/civil"
)

// This file plans a table from the stored rows of the only table that it reads, after the job has corrected those rows.
// Replaying that input for the whole fleet could need far more readings, or readings that history no longer has.

// expiryMargin (µs) keeps a job from relying on rows that retention deletes while it runs.
const expiryMargin = civil.Hour

// preferStored plans a table with fromHistory, unless planning it from stored rows is cheaper or corrects more rows.
func (p *planner) preferStored(t table, fromHistory func(table)) {
	main := len(p.actions)
	stored, possible := p.fromStored(t)
	_, group := p.groups(t)

	// Stored rows do not tell which of them were late for the table, and a forget must not make those count. A replay
	// that is limited to some groups is cheap anyway.
	cheaper := group == "" && (p.Cause == job.Repair || p.Cause == job.Import)

	// Plan from history, unless the stored rows are cheaper and leave nothing uncovered. Keep that plan unless it is
	// incomplete, or the stored rows are cheaper and reach at least as far back.
	if !possible || !cheaper || stored.Uncovered != 0 {
		fromHistory(t)
		a := &p.actions[main]
		incomplete := a.Refused() || a.Unfinished || (a.Spared != nil && a.Uncovered > stored.Uncovered)
		asFar := cheaper && stored.Uncovered <= a.Uncovered
		if !possible || (!incomplete && !asFar) {
			return
		}
	}

	p.actions = append(p.actions[:main], stored)
}

// fromStored returns the action that recomputes a table from the stored rows of its input, if that is possible. It does
// not add the action to the plan.
func (p *planner) fromStored(t table) (a Action, possible bool) {
	if t.Input == "" || t.Suspended || t.Moved.Until != 0 {
		return a, false
	}
	if p.Stored == nil || p.hasInputWith(t, Skip) {
		return a, false
	}
	changesByRows := func(name string) bool { return p.catalog.Next.Find(name).Definition.ChangesByRows() }
	if slices.ContainsFunc(p.catalog.Next.Find(t.name).Reads, changesByRows) {
		return a, false // stored rows do not tell which version of such a table they joined
	}

	// Plan with a copy of the planner, whose catalog treats partitioned tables as bounded.
	within := *p
	within.actions = nil
	within.catalog = p.catalog.WithinPartitions()
	t.Traits = within.catalog.Traits(t.name)
	input := table{t.Input, within.catalog.Traits(t.Input)}

	// complete is the time from which the input's stored rows can be relied on.
	complete := p.Stored.CompleteFrom(t.Input)
	if oldest := p.Stored.Oldest(t.Input); oldest != 0 {
		complete = max(complete, oldest+expiryMargin)
	}
	if !t.local() || !input.local() || complete > p.Now {
		return a, false
	}

	period := p.Range
	if p.Cause != job.Refresh {
		period = within.affected(t)
	}
	if period.Empty() {
		return a, false
	}
	if !p.catalog.Traits(t.Input).Bounded {
		period = p.withLaterRows(period, p.catalog.Partitions(t.Input))
	}

	// Find the rows to replace, and the input's rows that they need.
	rows, read := within.rowsFor(t, p.storedHorizon(t, max(complete, input.Applies)), period)
	source, _ := within.rowsFor(input, horizonFrom(complete), read)
	inState := read.End() > t.StateFrom
	needsHistory := rows.Uncovered != 0 && (p.Cause == job.Forget || p.Cause == job.Import)
	skipped := rows.Skipped != "" || source.Skipped != ""
	if skipped || needsHistory || (inState && !t.Graftable) {
		return a, false
	}
	if p.wouldReopen(t, read) {
		return a, false // the input's rows may include readings that came too late for this table
	}
	if beginsBefore(source.Backfill, p.catalog.Next.Find(t.Input).Schema, p.Stored.CompleteFrom(t.Input)) {
		return a, false // the time of a row can be earlier than that of its readings
	}

	a = *within.add(t, ReplaceRows, rows.Backfill)
	a.Read = engine.Never()
	a.Sources = []job.Source{{Backfill: source.Backfill}}
	a.FromStored = true
	a.Uncovered = rows.Uncovered
	if inState {
		a.Graft = period.Within(engine.Period{From: rows.Uncovered})
	}
	within.inheritGaps(t, &a, p.actions)
	return a, true
}

// beginsBefore reports whether a range of rows may include times before t (µs). It returns false if t is 0.
func beginsBefore(rows engine.Backfill, schema *column.Schema, t int64) bool {
	return t != 0 && rows.From <= (t-1)/timeUnit(schema, rows.Column)
}

// outlivedUntil returns the time at which the stored rows of an input begin, if one of the job's tables has older rows
// that derive from that input. This happens after the input's retention was raised. A backfill must not replace those
// rows with nothing. Otherwise it returns 0.
func (p *planner) outlivedUntil(input string) int64 {
	complete := p.Stored.CompleteFrom(input)
	if complete <= p.Stored.Oldest(input) || p.catalog.Was.EventTime(p.catalog.Was.Find(input)).Column == "" {
		return 0
	}

	begins := min(p.firstStored(input), complete, p.Now)
	for _, name := range p.catalog.Was.Readers(input) {
		bounded := p.catalog.Was.Classify(p.catalog.Was.Find(name)).Depends == ddl.OnOwnTime
		if !slices.Contains(p.Tables, name) || !bounded || !p.readsOnly(name, input) {
			continue
		}
		if p.firstStored(name) < p.catalog.WholeRows(name, engine.Period{From: begins, To: begins + 1}).From {
			return begins
		}
	}
	return 0
}

// readsOnly reports whether, before the change, a table reads nothing but the given input and static tables.
func (p *planner) readsOnly(table, input string) bool {
	return !slices.ContainsFunc(p.catalog.Was.Find(table).Reads, func(name string) bool {
		r := p.catalog.Was.Find(name)
		return r.Name != input && r.Kind != ddl.KindStatic
	})
}

// firstStored returns the time (µs) of the oldest stored row of a table, or math.MaxInt64.
func (p *planner) firstStored(table string) int64 {
	r := p.catalog.Was.Find(table)
	rows := engine.Backfill{Table: table, Column: p.catalog.Was.Classify(r).Time.Column}
	if rows.Column == "" {
		return math.MaxInt64
	}

	first, found := p.Stored.First(rows, engine.Groups{}, 0)
	if !found {
		return math.MaxInt64
	}
	return first * timeUnit(r.Schema, rows.Column)
}

// timeUnit returns the unit of a time column, in µs.
func timeUnit(schema *column.Schema, name string) int64 {
	if schema.Fields[ddl.Ordinal(schema, name)].Type.Kind == column.Date {
		return civil.Day
	}
	return 1
}

// storedHorizon returns the horizon after which a table's rows may be recomputed from the stored rows of its input,
// given that these are usable from the time start on.
func (p *planner) storedHorizon(t table, start int64) engine.Horizon {
	if p.Cause != job.Refresh {
		start = max(start, t.Applies)
	}
	return func(stream, timeColumn string) (int64, bool) {
		newest, truncated := p.Horizon(0)(stream, timeColumn)
		if truncated && newest >= start {
			return newest, true
		}
		return horizonFrom(start)(stream, timeColumn)
	}
}

// inheritGaps records in a that the rows which stay wrong in the table's input also stay wrong in the table.
func (p *planner) inheritGaps(t table, a *Action, planned []Action) {
	if i := slices.IndexFunc(planned, func(x Action) bool { return x.Name() == t.Input }); i >= 0 {
		a.Unfinished = planned[i].Unfinished
		a.Uncovered = max(a.Uncovered, planned[i].Uncovered)
	}
	p.noteForgottenBefore(t, a)
}
