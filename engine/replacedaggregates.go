package engine

import (
	"fmt"
	"slices"

	"signalbox/engine/column"
	"signalbox/engine/ddl"
	"signalbox/engine/plan"
	"signalbox/engine/stream"
	"signalbox/internal/feature"
)

// Replacement describes an edit that keeps the groups of a table, and computes stored columns or the choice of rows
// with a new aggregate function. That function starts empty in every group, so the next reading of a day would turn
// its total into the value of that one reading.
//
// From feature.RecomputedAggregates on, Plan.Refill recomputes the function in the groups that have not ended, and the
// rows of ended windows keep their values; see frozenValues. From feature.AddedAggregates on, the same holds for an edit
// that only adds a function. Its column stays NULL in ended windows.
type Replacement struct {
	Table   string
	Columns []string // the columns that had another expression before
	// OnlyAdds says that every stored column, and the choice of rows, keep their meaning.
	OnlyAdds bool
	// Watermark is the event time by which windows count as ended.
	Watermark int64
	// Since is the event time from which readings have reached the table as they would now. 0 means that all have.
	Since int64

	// Windowed says that the groups are time windows or calendar periods, which stay in the state after they end.
	Windowed bool
	// ClosesEnded says that ended windows take no more late readings. The new function could remove their rows.
	ClosesEnded bool
	// Inseparable says that the table has rows of past periods which cannot be protected, so nothing is recomputed.
	Inseparable bool
}

// Replacements lists the tables that continue with a replaced or added aggregate function.
func (p *Plan) Replacements() (list []Replacement) {
	p.e.mu.Lock()
	defer p.e.mu.Unlock()

	for i := range p.handovers {
		m := &p.handovers[i]
		columns, changesRows := m.replaced(p.e.features())
		onlyAdds := columns == nil && !changesRows
		if onlyAdds && !m.addsFunctions(p.e.features()) {
			continue
		}

		x := Replacement{Table: m.to.Name, Columns: columns, OnlyAdds: onlyAdds, Watermark: p.next.Newest(m.to.Reads)}
		watermark, hasWatermark := m.from.pipe.Watermark()
		if hasWatermark {
			x.Watermark = watermark
		}
		x.Since = p.unchangedInputSince(m)

		n := m.how.Aggregate
		closes := n.EventKey >= 0 && m.to.Query.Mode != plan.Complete
		switch {
		case n.Kind == plan.SessionWindow && n.Window >= 0:
			// The state has no session that is final, so there is nothing to protect.
		case n.EventKey < 0 && n.Window < 0:
			x.Inseparable = !onlyAdds && p.next.classes[m.to].Rows != ddl.OfPresent // as with date(time) without WATERMARK
		default:
			x.Windowed = true
			x.ClosesEnded = changesRows && closes
			x.Inseparable = changesRows && !closes
		}
		list = append(list, x)
	}
	return list
}

// unchangedInputSince returns the event time from which a replay gives a table the same input that it has counted. 0
// means that this holds for all times.
func (p *Plan) unchangedInputSince(m *handover) int64 {
	before := m.from.Since
	for _, input := range p.was.tablesBelow(m.from) {
		if input != m.from {
			before = max(before, input.Since, input.provenance.editedAt)
		}
	}
	if before == 0 {
		return 0
	}
	return before + 1
}

// replaced returns the stored columns that an edit with new aggregate functions computes differently. changesRows
// reports whether the edit also changes which groups have a row, as through HAVING. An edit that only adds functions
// does neither.
func (m *handover) replaced(features feature.At) (columns []string, changesRows bool) {
	if m.how.Aggregate == nil || !features.Has(feature.RecomputedAggregates) {
		return nil, false
	}

	removed := 0
	for _, call := range m.how.Saved {
		if call.Place < 0 {
			removed++
		}
	}
	if kept := len(m.how.Saved) - removed; kept == len(m.how.Aggregate.Calls) {
		return nil, false
	}

	was := plan.MeaningOf(m.from.Query.Root)
	is := plan.MeaningOf(m.to.Query.Root)
	edits := m.to.editsSince(m.from)
	for i, f := range m.from.Schema.Fields {
		j := ddl.Ordinal(m.to.Schema, edits.Successor(f.Name))
		if j >= 0 && !was.SameColumn(i, is, j) {
			columns = append(columns, m.to.Schema.Fields[j].Name)
		}
	}

	replaces := columns != nil || removed > 0
	return columns, replaces && !was.SameRows(is)
}

// addsFunctions reports whether the edit has a new aggregate function, at a level that treats it like a replaced one.
func (m *handover) addsFunctions(features feature.At) bool {
	if m.how.Aggregate == nil || !features.Has(feature.AddedAggregates) {
		return false
	}
	kept := slices.DeleteFunc(slices.Clone(m.how.Saved), func(call stream.Saved) bool { return call.Place < 0 })
	return len(kept) < len(m.how.Aggregate.Calls)
}

// addedColumns returns the columns that succeed no column of the former query.
func (m *handover) addedColumns() (columns []string) {
	edits := m.to.editsSince(m.from)
	for i, f := range m.to.Schema.Fields {
		precedes := func(old column.Field) bool { return ddl.Ordinal(m.to.Schema, edits.Successor(old.Name)) == i }
		if !slices.ContainsFunc(m.from.Schema.Fields, precedes) {
			columns = append(columns, f.Name)
		}
	}
	return columns
}

// Refill makes the commit recompute the new aggregate functions of some Replacements in all groups that have not ended.
// branch has run these tables over the readings of those groups, up to the last entry.
func (p *Plan) Refill(branch *Engine, tables []string) error {
	for _, name := range tables {
		to := p.next.find(name)
		from := branch.cat.find(name)
		i := slices.IndexFunc(p.handovers, func(m handover) bool { return m.to == to && m.how.Aggregate != nil })
		if i < 0 || from == nil || from.Text != to.Text {
			return fmt.Errorf("engine: there is no state for the new aggregates of %s", name)
		}
		p.handovers[i].refill = from.pipe
	}
	return nil
}

// replaceAggregates completes a handover after the new pipeline has loaded the state. It refills the new aggregate
// functions, and protects the rows of ended windows by freezing their values or else by closing the windows.
func (m *handover) replaceAggregates(e *Engine, newest int64) error {
	n := m.how.Aggregate
	if m.refill != nil {
		if err := m.to.pipe.Refill(m.refill, n, m.how.Saved, newest); err != nil {
			return err
		}
	}

	columns, changesRows := m.replaced(e.features())
	if m.addsFunctions(e.features()) {
		// Otherwise a late reading would give an ended window the total of that one reading.
		columns = append(columns, m.addedColumns()...)
	}
	if columns == nil && !changesRows {
		return nil
	}

	ended, err := m.endedWindows(e, newest)
	if err != nil {
		return err
	}
	m.to.pipe.CloseWindows(n, ended.Omitted)

	if frozen := m.freeze(ended, columns); changesRows || !frozen {
		m.to.pipe.CloseWindows(n, ended.Until)
	}
	return nil
}

// endedWindows returns the rows that the former query gives for the ended windows of the edited aggregate.
func (m *handover) endedWindows(e *Engine, newest int64) (stream.EndedWindows, error) {
	copied, err := e.compile(m.from, m.from.pipe.Save)
	if err != nil {
		return stream.EndedWindows{}, err
	}

	// The two queries have the same stateful operators in the same order.
	was := plan.MeaningOf(m.from.Query.Root).States()
	is := plan.MeaningOf(m.to.Query.Root).States()
	i := slices.IndexFunc(is, func(state *plan.Meaning) bool { return state.Node == m.how.Aggregate })
	return copied.Ended(was[i].Node.(*plan.Aggregate), newest, int(e.opt.MaxClosedBytes/frozenRowBytes)), nil
}
