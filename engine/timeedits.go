package engine

import (
	"slices"

	"signalbox/engine/column/codec"
	"signalbox/engine/ddl"
	"signalbox/engine/plan"
	"signalbox/engine/plan/coverage"
	"signalbox/internal/civil"
	"signalbox/internal/feature"
)

// Moved describes stored rows whose time was computed by an earlier expression, because an edit changed the expression
// without recomputing them. A job that selected these rows by the current expression would delete the rows of other
// readings than those that it recomputes.
type Moved struct {
	// Until is the event time up to which readings have such rows, or 0 if there are none.
	Until int64
	// Margin bounds the distance (µs) between two readings whose rows have the same time under the two expressions.
	Margin int64
	// Shift is Backfill.Shift for these rows. It is 0 if the expressions differ by no constant, or after several edits.
	Shift int64
}

func (m *Moved) saveOrLoad(f *codec.Fields) { f.Pass(&m.Until, &m.Margin, &m.Shift) }

// Past returns the first event time whose rows cannot be mistaken for moved ones.
func (m Moved) Past() int64 {
	if m.Until == 0 {
		return 0
	}
	return m.Until + m.Margin + 1
}

// replacedFrom records that a job has recomputed the rows of all readings from an event time on; 0 means all readings.
func (m *Moved) replacedFrom(t int64) {
	m.Until = min(m.Until, t-1)
	if m.Until <= 0 {
		*m = Moved{}
	}
}

// noteTimeEdits records for each table which rows the plan leaves under their former time.
func (p *Plan) noteTimeEdits() {
	if !p.e.features().Has(feature.TimeEdits) || p.resumed {
		return
	}

	for _, r := range p.next.list {
		if r.Kind != ddl.KindStreaming || !p.former.isKind(r.Name, ddl.KindStreaming) {
			continue
		}

		moved := &r.provenance.moved
		if edit := p.timeEdit(r); edit.Margin > 0 {
			if moved.Until != 0 {
				edit.Shift = 0
			}
			*moved = Moved{max(0, p.next.Newest(r.Reads)), moved.Margin + edit.Margin, edit.Shift}
		}
		if slices.ContainsFunc(p.handovers, func(m handover) bool { return m.to == r && m.backfilled }) {
			moved.replacedFrom(r.Since + 1)
		}
	}
}

// timeEdit compares the time of a table's rows before and after the plan. A result with a Margin of 0 means that the
// time does not change.
func (p *Plan) timeEdit(r *relation) (m Moved) {
	if !slices.ContainsFunc(p.next.tablesBelow(r), p.editsTime) {
		return m
	}

	now := max(p.e.now(), 365*civil.Day)
	former := p.former.find(r.Name)
	analysis := p.analysis(p.next.Names(), func(string, string) (int64, bool) { return 0, false }, now)
	analysis.wholePartitions = true
	is := analysis.of(p.next, r)
	was := analysis.of(p.former, former)

	// Find the time column in both definitions. If they cannot be compared, assume a margin of one day.
	i, _, _ := is.Boundary()
	j := -1
	if i >= 0 {
		j = p.formerColumn(r, r.Schema.Fields[i].Name)
	}
	if j < 0 || was.Clock(j) == nil || !former.Schema.Fields[j].Type.Equal(r.Schema.Fields[i].Type) {
		return Moved{Margin: civil.Day}
	}

	// Sample both expressions over the past year, in all seasons and at all times of day: the samples are 15 days and a
	// little over an hour apart.
	m.Shift = was.Value(j, now) - is.Value(i, now)
	const samples, apart = 24, 15*civil.Day + 3_727_000_001
	for n := range int64(samples) {
		t := now - n*apart
		m.Margin = max(m.Margin, coverage.Distance(is.Clock(i), was.Clock(j), t))
		if was.Value(j, t)-is.Value(i, t) != m.Shift {
			m.Shift = 0
		}
	}
	m.Margin = max(m.Margin, 1)
	return m
}

// editsTime reports whether the plan changes the expression of a column by which the rows of a table are stored.
func (p *Plan) editsTime(r *relation) bool {
	former := p.former.find(r.Name)
	if former == r || !p.former.isKind(r.Name, ddl.KindStreaming) {
		return false
	}

	was := plan.Expressions(former.Query.Root, nil)
	is := plan.Expressions(r.Query.Root, nil)
	for _, name := range []string{r.Time, former.Time, p.next.classes[r].Time.Column} {
		i := ddl.Ordinal(r.Schema, name)
		j := p.formerColumn(r, name)
		inBoth := name != "" && i >= 0 && j >= 0
		if inBoth && was[j] != is[i] {
			return true
		}
	}
	return false
}

// RevisesMovedRows reports whether a table gets another time expression, and may still revise rows of the former one.
func (p *Plan) RevisesMovedRows(table string) bool {
	p.e.mu.Lock()
	defer p.e.mu.Unlock()
	r := p.next.find(table)
	return r.Changelog != plan.AppendOnly && p.next.Newest(r.Reads) > 0 && p.editsTime(r)
}
