package recompute

import (
	"cmp"
	"slices"

	"signalbox/core/fsm/job"
	"signalbox/engine"
	"signalbox/engine/ddl"
)

// This file plans the imported ranges that lie before coverage, the period for which history has all readings. A stored
// row there may include readings that history has dropped. It is therefore replaced only if it is known to stem from
// imports that history still has.

// importedIn returns the parts of a period that have imported readings for t, in order. Parts that share rows of the
// table are merged.
func (p *planner) importedIn(t table, period engine.Period) (out []engine.Period) {
	if p.Stored == nil || !p.limitedPasses {
		return nil
	}

	list := p.Imports.Into(p.catalog.Streams([]string{t.name}))
	slices.SortFunc(list, func(a, b job.Imported) int { return cmp.Compare(a.Times.From, b.Times.From) })
	for _, x := range list {
		switch part, last := x.Times.Within(period), len(out)-1; {
		case part.Empty():
		case last >= 0 && p.readingsNeededFrom(t, part.From) <= p.catalog.Settled(t.name, out[last].To):
			out[last] = out[last].Hull(part)
		default:
			out = append(out, part)
		}
	}
	return out
}

// correctImported plans the rows before coverage for an import or a forget. covered is the value of the time column at
// which the covered rows begin.
func (p *planner) correctImported(t table, period engine.Period, covered int64) {
	if p.Cause == job.Import {
		p.planUncovered(t, period, covered)
		return
	}

	main := len(p.actions) - 1
	for _, part := range p.importedIn(t, period) {
		if t.Bounded && p.planUncovered(t, part, covered) && p.onlyImports(t) {
			// The forget leaves no row before coverage as it was, so the table's main action has none to report.
			p.actions[main].Uncovered = 0
		}
	}
}

// onlyImports reports whether all stored rows that lie in the range of a forget and before coverage stem from imports.
func (p *planner) onlyImports(t table) bool {
	covered, _ := p.rowsFor(t, p.Horizon(t.Applies), p.Range)
	rows, read := p.rowsBefore(t, p.Range, covered.From)
	return p.Range != engine.Period{} && p.trustedRows(t, rows, read) == rows
}

// rowsBefore is like rowsFor, but assumes that history is complete, and returns only the rows whose time column is less
// than value.
func (p *planner) rowsBefore(t table, period engine.Period, value int64) (engine.Backfill, engine.Period) {
	start := int64(0)
	if p.Cause == job.Backfill {
		start = p.Range.From
	}

	rows, read := p.rowsFor(t, horizonFrom(start), period)
	rows.To = min(cmp.Or(rows.To, value), value)
	return rows.Backfill, read
}

// planUncovered plans the rows of a period that lie before the covered rows. Those that stem only from imports are
// replaced, and the others are only added where they do not exist. It reports whether all rows are replaced.
func (p *planner) planUncovered(t table, period engine.Period, covered int64) bool {
	rows, read := p.rowsBefore(t, period, covered)
	trusted := p.trustedRows(t, rows, read)

	// A forget must add no rows to a table that began later, so it acts only where rows are stored.
	if p.Cause == job.Forget {
		if _, found := p.Stored.First(trusted, engine.Groups{}, 0); found {
			p.addImported(t, ReplaceRows, trusted, read)
		}
		return trusted == rows
	}

	// Split the rows into those before the trusted range, that range, and those after it.
	older := rows
	newer := rows
	older.To = trusted.From
	newer.From = trusted.To
	p.addImported(t, AddRows, older, read)
	p.addImported(t, ReplaceRows, trusted, read)
	p.addImported(t, AddRows, newer, read)
	return trusted == rows
}

// addImported adds an action for rows before coverage, unless their range is empty.
func (p *planner) addImported(t table, kind Kind, rows engine.Backfill, read engine.Period) {
	if rows.Column == "" || rows.From >= rows.To {
		return
	}

	a := p.add(t, kind, rows)
	a.Imported = true
	a.Read = read
	a.Groups, a.GroupColumn = p.groups(t)
	if kind == AddRows {
		a.AddBefore = rows.To
	}
}

// trustedRows narrows rows to those that can only have been produced by imports that history still has. read is the
// period of the readings that the rows need. The result may be empty.
func (p *planner) trustedRows(t table, rows engine.Backfill, read engine.Period) engine.Backfill {
	// none is an empty range at the end of rows, so that planUncovered treats all rows as older than it.
	none := rows
	none.From = rows.To

	streams := p.catalog.Streams([]string{t.name})
	overlaps := func(x job.Imported) bool { return x.Times.Overlaps(read) }
	if !t.Bounded || slices.ContainsFunc(p.Dropped.Into(streams), overlaps) {
		return none
	}

	// Find the period in which every stream had only imported readings, and the log entry at which those imports had
	// begun.
	alone := engine.Period{From: p.Stored.ExpiredBefore(t.name)}
	since := uint64(0)
	for _, stream := range streams {
		imports := p.Imports.Into([]string{stream})
		i := slices.IndexFunc(imports, overlaps)
		if i < 0 {
			return none
		}
		alone = alone.Within(imports[i].Alone)
		since = max(since, imports[i].Entries.After+1)
	}

	if t.EditIndex >= since { // the table may have been filled from the stored rows of its inputs
		alone = alone.Within(p.inputsImported(t, read, since))
	}
	if p.Cause == job.Forget || p.Cause == job.Import {
		since = max(since, t.EditIndex)
	}

	// Keep only the rows whose readings all lie in that period.
	first, _ := p.rowsFor(t, horizonFrom(alone.From), engine.Period{})
	beyond, _ := p.rowsFor(t, horizonFrom(0), engine.Period{From: cmp.Or(alone.To, p.Now)})
	rows.From = max(rows.From, first.From)
	rows.To = min(rows.To, beyond.From)
	if alone.Empty() || rows.From >= rows.To {
		return none
	}

	// A row that was written before the import may include other readings, so the range ends there.
	groups, column := p.groups(t)
	if older, found := p.Stored.First(rows, engine.Groups{Column: column, Values: groups.Values}, since); found {
		rows.To = older
	}
	if rows.From >= rows.To {
		return none
	}
	return rows
}

// inputsImported returns the period in which the input tables of t are known to have only rows that were written from
// the entry since on. It checks their rows for the readings in read, and returns an empty period if one of them is
// older.
func (p *planner) inputsImported(t table, read engine.Period, since uint64) (period engine.Period) {
	for _, name := range p.catalog.Inputs([]string{t.name}) {
		if name == t.name || p.catalog.Next.Find(name).Kind != ddl.KindStreaming {
			continue
		}

		rows, _ := p.rowsFor(table{name: name}, horizonFrom(0), read)
		if _, found := p.Stored.First(rows.Backfill, engine.Groups{}, since); found {
			return engine.Never()
		}
		period.From = max(period.From, p.Stored.ExpiredBefore(name))
	}
	return period
}

// backfillImported fills the imported ranges before the covered rows. Rows of an earlier query may have other windows,
// so a range that has such rows is replaced as a whole or not at all.
func (p *planner) backfillImported(t table, covered engine.Backfill) {
	for _, period := range p.importedIn(t, p.Range.Within(engine.Period{To: covered.Since + 1})) {
		rows, read := p.rowsBefore(t, p.catalog.WholeRows(t.name, period), covered.From)
		rows.Shift = covered.Shift
		if _, found := p.Stored.First(rows, engine.Groups{}, 0); !found || p.catalog.Next.Find(t.name).Version <= 1 {
			p.addImported(t, AddRows, rows, read)
		} else if p.trustedRows(t, rows, read) == rows {
			p.addImported(t, ReplaceRows, rows, read)
		}
	}
}
