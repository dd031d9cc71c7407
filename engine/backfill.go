package engine

import (
	"maps"
	"slices"

	"signalbox/engine/column"
	"signalbox/engine/ddl"
	"signalbox/engine/plan"
	"signalbox/engine/plan/coverage"
)

// A backfill recomputes a streaming table from history, the readings that the engine's owner has retained. History does
// not reach back for ever, so this file works out which of the table's rows may be replaced. A row is covered if
// history has every reading that it depends on; see package coverage. The variables was and is hold a table before and
// after the plan.
//
// For example, if history begins at 10:00:30, a table of one-minute windows is covered from 10:01 on. Its Backfill has
// the window column as Column and 10:01 as From, and the earlier rows stay as they are.

// Backfill says which rows of a streaming table are replaced by those computed from history.
type Backfill struct {
	Table string
	// Since is the event time (µs) up to which readings are missing or excluded; 0 = history is complete.
	Since int64

	// The replaced rows are those with Column >= From. Of a window struct, the start is compared. If Column is empty,
	// all rows are replaced. If To is not 0, the replaced rows also have Column < To.
	Column string
	From   int64
	To     int64
	// AddBefore, unless it is 0, protects the rows with Column < AddBefore: they may be added, but not replaced or
	// deleted.
	AddBefore int64

	// Overlay is set if older rows must stay but no column tells their time. Rows are then replaced by ID, and none is
	// deleted.
	Overlay bool
	// Loss describes what the table has now and cannot get back from history. It is empty if nothing is lost.
	Loss string
	// Shift is how much greater Column is in the replaced rows than in the new ones, after an edit of its expression.
	Shift int64
	// Inseparable is set if the time of the rows changes, and nothing tells which of the stored rows history covers.
	Inseparable bool
}

// Stale returns the range that the replaced rows have under their former time expression, that is, moved by Shift.
func (b Backfill) Stale() *Backfill {
	b.From += b.Shift
	if b.To != 0 {
		b.To += b.Shift
	}
	b.Shift = 0
	return &b
}

// Covers returns a test for the rows of a batch that lie in the replaced range.
func (b *Backfill) Covers(rows *column.Batch) func(row int) bool {
	if b.Column == "" {
		return func(int) bool { return true }
	}
	c := rows.Cols[ddl.Ordinal(rows.Schema, b.Column)]
	return func(row int) bool {
		d := c.Datum(row)
		// A window is a struct, whose first field is its start.
		if len(d.L) > 0 {
			d = d.L[0]
		}
		return !d.Null && d.I >= b.From && (b.To == 0 || d.I < b.To)
	}
}

// Protects returns a test for the rows of a batch that lie before AddBefore.
func (b *Backfill) Protects(rows *column.Batch) func(row int) bool {
	if b.AddBefore == 0 {
		return func(int) bool { return false }
	}
	return (&Backfill{Column: b.Column, From: b.From, To: b.AddBefore}).Covers(rows)
}

// Horizon returns the newest event time (µs) of a stream's readings that a backfill will not see. truncated is false
// if it sees all of them.
type Horizon func(stream, timeColumn string) (newest int64, truncated bool)

// Backfill works out which rows history can replace in a table, as the table is after the plan. together names all
// tables that are recomputed with it.
func (p *Plan) Backfill(table string, together []string, horizon Horizon) Backfill {
	return p.BackfillOver(table, together, horizon, nil)
}

// BackfillOver is Backfill for the case that the stored rows of some tables are available. stored maps each such table
// to the event time from which its rows are available; 0 means all rows.
func (p *Plan) BackfillOver(table string, together []string, horizon Horizon, stored map[string]int64) Backfill {
	p.e.mu.Lock()
	defer p.e.mu.Unlock()

	is := p.next.find(table)
	was := p.was.find(table)
	now := p.e.now()
	analysis := p.analysis(together, horizon, coverage.Complete)
	analysis.stored = stored
	b := Backfill{Table: is.Name}
	rows := analysis.of(p.next, is)

	// An existing table may have rows or state that history cannot reproduce.
	if was != nil && was.Kind == ddl.KindStreaming {
		switch old := analysis.of(p.was, was); {
		case old.Partial || rows.Partial:
			b.Loss = "its state from earlier readings"
		case analysis.hasPartialSource(p.next):
			b.Loss = "what a table that it reads has taken from earlier readings"
		case was.pipe.OpenBefore(max(old.Start, rows.Start)):
			b.Loss = "the open windows that began earlier"
		case old.Start > rows.Start:
			// The new rows must not overlap the last old window.
			analysis.floor = old.Start
			if aligned := analysis.of(p.next, is); !aligned.Partial {
				rows = aligned
			} else {
				b.Loss = "its rows from before history"
			}
		}
	}

	if rows.Start == coverage.Complete {
		return b
	}
	b.Since = rows.Start - 1
	if !b.beginAt(&rows, is, now) {
		// Rows that only join a complete current state, such as totals of a static table, are still a record of the past.
		b.Overlay = !rows.Current || !rows.Partial
	}

	if p.movesRows(is) {
		p.separateMoved(&b, is, *analysis)
	}
	if was != nil && b.Loss == "" && b.Column != "" && !is.inherits(was, b.Column) {
		b.Loss = "its older rows, which lack the column " + b.Column
	}
	return b
}

// coverageAnalysis works out which rows of a table are covered, which means that history has all readings that they
// depend on.
type coverageAnalysis struct {
	recomputed []string // tables that are recomputed together
	horizon    Horizon
	now        int64
	// floor is the event time before which no stream counts as covered.
	floor int64
	// stored is the argument of Plan.BackfillOver.
	stored map[string]int64
	// wholePartitions assumes that each partition of an OVER has all its readings; see Plan.WithinPartitions.
	wholePartitions bool
}

func (p *Plan) analysis(recomputed []string, horizon Horizon, floor int64) *coverageAnalysis {
	return &coverageAnalysis{recomputed: recomputed, horizon: horizon, now: p.e.now(), floor: floor,
		wholePartitions: p.withinPartitions}
}

// of returns the coverage of a relation, by following its inputs down to the streams.
func (a *coverageAnalysis) of(c *catalog, r *relation) coverage.Rows {
	return a.ofUnlessKnown(c, r, map[*relation]coverage.Rows{})
}

// ofUnlessKnown is of within one walk. known has the relations that another path has reached already.
func (a *coverageAnalysis) ofUnlessKnown(c *catalog, r *relation, known map[*relation]coverage.Rows) (rows coverage.Rows) {
	if rows, ok := known[r]; ok {
		return rows
	}
	defer func() { known[r] = rows }()

	switch r.Kind {
	case ddl.KindStatic:
		return coverage.Source(r.Schema, coverage.Complete)
	case ddl.KindStream:
		timeColumn := ""
		if r.Schema.Time >= 0 {
			timeColumn = r.Schema.Fields[r.Schema.Time].Name
		}
		rows := coverage.Source(r.Schema, a.floor)
		if newest, truncated := a.horizon(r.Name, timeColumn); truncated {
			rows.Start = max(newest+1, a.floor)
		}
		rows.WholePartitions = a.wholePartitions
		rows.Shifts = true
		return rows
	}

	// A table with stored rows is covered as if history reached back to the first of them.
	if from, ok := a.stored[r.Name]; ok {
		whole := *a
		whole.stored = nil
		whole.horizon = func(string, string) (int64, bool) { return from - 1, from != 0 }
		return whole.of(c, r)
	}

	_, isView := r.Query.Root.(*plan.Recompute)
	rows = coverage.Of(r.Query.Root, a.now, func(s *plan.Scan) coverage.Rows {
		in := c.find(s.Table)
		if (s.Live || isView) && in.isSeed(a.recomputed) {
			current := coverage.Source(in.Schema, coverage.Complete)
			// No range of readings gives these rows. Only a pass that replaces the state is seeded with them.
			current.Replace()
			return current
		}
		return a.ofUnlessKnown(c, in, known)
	})

	if r.Query.Mode == plan.Complete {
		rows.Replace()
	}
	return rows
}

// hasPartialSource reports whether a table with stored rows depends on readings from before history even in its later
// rows, as through a lookup of settings. Those rows are replayed instead of read, so they come out wrong.
func (a *coverageAnalysis) hasPartialSource(c *catalog) bool {
	return slices.ContainsFunc(c.list, func(r *relation) bool {
		if _, isSource := a.stored[r.Name]; !isSource {
			return false
		}
		replayed := *a
		replayed.stored = maps.Clone(a.stored)
		delete(replayed.stored, r.Name)
		return replayed.of(c, r).Partial
	})
}

// isSeed reports whether the recomputed readers of this table take its current rows instead of the rows that history
// gives. That holds for an updating table that has all its rows in memory and is not recomputed itself.
func (r *relation) isSeed(recomputed []string) bool {
	updating := r.Kind == ddl.KindStreaming && r.Changelog == plan.Upsert
	return updating && r.evictedRows == 0 && !slices.Contains(recomputed, r.Name)
}

// SeedsSuffice reports whether Seed alone recomputes some tables, without any readings. Each of them must be a total
// over a seed, or over another one of them.
func (p *Plan) SeedsSuffice(tables []string) bool {
	p.e.mu.Lock()
	defer p.e.mu.Unlock()

	for _, name := range tables {
		root := p.was.find(name).Query.Root
		if !plan.IsLiveTotal(root) {
			return false
		}
		for scan := range plan.Scans(root) {
			if input := p.was.find(scan.Table); !input.isSeed(tables) && !slices.Contains(tables, input.Name) {
				return false
			}
		}
	}
	return true
}

// Seed gives a branch that has caught up the current rows of the updating tables that it only reads, and then runs
// their readers. The branch's own copies of those tables may differ from the live ones, because they lack the readings
// that are older than history and know nothing of retired devices.
func (p *Plan) Seed(branch *Engine, recomputed []string) (*Output, error) {
	branch.out = Output{}
	branch.batches = nil

	seeded := false
	for _, r := range branch.cat.list {
		live := p.was.find(r.Name)
		switch {
		case r.Kind != ddl.KindStreaming:
		case live != nil && live.isSeed(recomputed):
			current := live.resultRows()
			var err error
			if current.Rows, err = ddl.Conform(r.Schema, r.editsSince(live).Apply(current.Rows)); err != nil {
				continue
			}
			// A filter retracts a row only if the row is a revision.
			for i := range current.Revisions {
				current.Revisions[i] = max(current.Revisions[i], 2)
			}

			// Delete the rows that only the branch has, and then write the live ones.
			for _, c := range []Changes{r.resultRows().without(current).asDeletions(), current} {
				r.store(c)
				branch.out.Changes = append(branch.out.Changes, c)
			}
			seeded = true
		case seeded && plan.Changing(r.Query.Root):
			if err := branch.runTable(r, &Input{Index: branch.lastIndex}); err != nil {
				return nil, err
			}
		}
	}
	return &branch.out, nil
}

// Splice completes the backfill of a table, after Learn and Commit. The table's old rows outside the replaced range
// stay in memory next to the recomputed ones. Splice returns the recomputed rows that are in memory, and deletions for
// the old rows in memory that they supersede.
func (p *Plan) Splice(branch *Engine, b *Backfill) (recomputed, deleted Changes) {
	p.e.mu.Lock()
	defer p.e.mu.Unlock()

	is := p.next.find(b.Table)
	was := p.was.find(b.Table)
	all := is.resultRows()
	recomputed, deleted = all.Filter(b.Covers(all.Rows)), all.Pick(nil)

	// Refill the store with the old rows first, so that they are also evicted first.
	once := is.results.Once
	is.results.Clear()
	is.results.Once = once
	if was != nil && was.Kind == ddl.KindStreaming {
		deleted = is.keepOlder(was, recomputed, b)
	}
	is.store(recomputed)

	if p.resumed && was != nil {
		is.inheritFrozen(was)
		is.releaseFrozen(func(all Changes) Changes { return all.Filter(b.Covers(all.Rows)) })
	}

	// A new table inherits the late readings that the branch has listed for it.
	for _, s := range branch.cat.streams(is.Reads, nil) {
		for _, late := range s.late.rows {
			if was == nil && late.refused.Query == is.Name && late.refused.Time > b.Since {
				p.e.counters.RingEvict += p.next.find(s.Name).late.add(late.refused, late.tick)
			}
		}
	}
	return recomputed, deleted
}

// keepOlder takes over the rows that a backfill does not replace, and returns deletions of the others.
func (r *relation) keepOlder(was *relation, recomputed Changes, b *Backfill) (deleted Changes) {
	old := was.resultRows().without(recomputed)
	var err error
	if old.Rows, err = ddl.Conform(r.Schema, r.editsSince(was).Apply(old.Rows)); err != nil {
		// The columns have other types, so the databases set the old table aside.
		return recomputed.Pick(nil)
	}

	if b.Column != "" || b.Overlay {
		r.evictedRows = r.evictedRows + was.evictedRows
		r.results.EvictedUpTo = max(r.results.EvictedUpTo, was.results.EvictedUpTo)
	}

	covered := b.Stale().Covers(old.Rows)
	timed := r.inherits(was, b.Column)
	stays := func(row int) bool { return b.Overlay || (timed && !covered(row)) }
	r.store(old.Filter(stays))
	return old.Filter(func(row int) bool { return !b.Overlay && covered(row) }).asDeletions()
}
