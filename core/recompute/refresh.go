package recompute

import (
	"cmp"
	"fmt"
	"math"

	"signalbox/engine"
	"signalbox/engine/ddl"
	"signalbox/internal/feature"
)

// refresh plans a table for a refresh of the request's range.
func (p *planner) refresh(t table) {
	limit := p.Horizon(p.replaceableFrom(t))
	rows, read := p.rowsFor(t, limit, p.Range)
	whole := p.catalog.Backfill(t.name, p.Tables, limit)

	// Downstream of DEDUP BY, an OVER or another table, a reading can be late for a window that is still open. The
	// state then lacks that reading.
	inState := read.End() > t.StateFrom
	lacksInState := t.Bounded && !t.Columnar && inState && p.hasMissed(t, p.Range)
	// After an edit, a new aggregate lacks earlier readings. The next revision of a row would undo the refresh.
	editedInState := p.editedInState(t) && inState

	var a *Action
	switch {
	case rows.Skipped != "":
		a = p.skip(t, rows.Skipped)
	case rows.State:
		a = p.add(t, ReplaceState, rows.Backfill)
	case (lacksInState || editedInState) && whole.Loss == "" && !p.cutsOpenPeriod(t, limit):
		a = p.add(t, ReplaceState, rows.Backfill)
		if t.local() {
			a.Read.From = min(read.From, p.readingsNeededFrom(t, t.StateFrom))
		}
	default:
		a = p.add(t, ReplaceRows, rows.Backfill)
		a.Read = read
		buildsOnMissing := !t.Bounded && whole.Since != 0 && t.Class.Depends != ddl.OnOwnTime
		a.Unfinished = lacksInState || buildsOnMissing
	}

	a.Uncovered = rows.Uncovered
	if !t.Bounded && a.Read.From == 0 {
		a.Reason = cmp.Or(a.Reason, needsEverything)
	}

	if rows.Uncovered != 0 && t.Bounded && t.Moved.Until == 0 {
		for _, period := range p.importedIn(t, p.Range) {
			p.planUncovered(t, period, rows.From)
		}
	}
}

// editedInState reports whether the state of a table may have windows with readings from before an edit.
func (p *planner) editedInState(t table) bool {
	stateful := t.StateFrom != math.MaxInt64
	if !feature.At(p.Level).Has(feature.RecomputedAggregates) || !t.Bounded || !stateful {
		return false
	}
	if len(p.catalog.Next.Find(t.name).Edits) > 0 { // nothing records when a column was added
		return true
	}
	return t.EditedAt != 0 && t.EditedAt >= p.readingsNeededFrom(t, t.StateFrom)
}

// skipIfLossy replaces the actions of a table by a Skip if their replay would delete correct rows. A watermark that
// only rows advance depends on their order, so a replay in event-time order may treat rows as late that were on time
// when they arrived. main is the index of the table's main action.
func (p *planner) skipIfLossy(t table, main int) {
	if p.Late == nil || p.actions[main].Kind == Skip {
		return
	}
	if late := p.Late(&p.actions[main]); late > 0 {
		p.actions = p.actions[:main]
		p.skip(t, fmt.Sprintf("a replay would lose %d rows that are behind a WATERMARK without a reliable bound; "+
			"signalbox explain names it, and a longer DELAY there includes them", late))
	}
}

// retimes reports whether a refresh can tell which of a table's engine.Moved rows it replaces. The range must end after
// all of them. It must begin before all of them too, unless their time differs by a constant.
func (p *planner) retimes(t table) bool {
	start := p.coverageStart(t, max(0, p.Range.From))
	shifted := t.Moved.Shift != 0 && p.Range.To == 0 && start+2*t.Moved.Margin <= t.Moved.Until
	return p.Range.End() >= t.Moved.Past() && (start == 0 || shifted)
}

// retime adapts the main action of a refresh to a table with engine.Moved rows, whose time an earlier expression
// computed.
func (p *planner) retime(t table, main int) {
	a := &p.actions[main]
	switch start := p.coverageStart(t, max(0, p.Range.From)); {
	case start >= t.Moved.Past(): // the refresh begins after all moved rows
	case !p.retimes(t) || a.Overlay:
		a.Moved = true
	case a.Kind == Skip:
	case start == 0:
		a.Retimed = &engine.Period{}
		a.From = math.MinInt64
	default:
		a.Retimed = &engine.Period{From: start}
		a.Shift = t.Moved.Shift
	}
}
