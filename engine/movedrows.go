package engine

import (
	"slices"
	"strings"

	"signalbox/engine/column"
	"signalbox/engine/column/codec"
	"signalbox/engine/ddl"
	"signalbox/engine/plan/coverage"
	"signalbox/internal/feature"
)

// This file finds the stored rows that a backfill replaces when the time expression of their table has changed, by an
// edit or by dropping the table and declaring it again. For example, after an edit from time to time + INTERVAL 1 HOUR,
// the same reading gives a row that is dated an hour later. The rows under the former expression are called stale. Such
// an edit gives the table another IDSalt, which is how movesRows detects it.

// maxDropped is how many dropped tables the engine remembers.
const maxDropped = 256

// droppedFields saves or loads the list of dropped tables.
func droppedFields(f *codec.Fields, list *[]ddl.Dropped, features feature.Set) {
	codec.List(f, list, func(d *ddl.Dropped) {
		f.Pass(&d.Name, &d.Text, &d.Time, &d.IDSalt)
		if features.Has(feature.DistinctRowIDs) {
			f.Pass(&d.IDLevel)
		}
		if features.Has(feature.TableUpgrades) {
			f.Pass(&d.IDsFrom)
		}
	})
}

// noteDropped remembers the tables that a plan drops, until they are declared again.
func (p *Plan) noteDropped() {
	if !p.e.features().Has(feature.MovedRows) {
		return
	}

	declared := func(name string) bool { return p.next.isKind(name, ddl.KindStreaming) }
	list := slices.DeleteFunc(slices.Clone(p.e.dropped), func(d ddl.Dropped) bool { return declared(d.Name) })
	for _, r := range p.was.list {
		if r.Kind == ddl.KindStreaming && !declared(r.Name) {
			d := p.was.AsDropped(r.Relation)
			// A snapshot of this level does not store IDLevel, and a restored node must agree with this one.
			if !p.e.features().Has(feature.DistinctRowIDs) {
				d.IDLevel = 0
			}
			list = append(list, d)
		}
	}
	p.e.dropped = list[max(0, len(list)-maxDropped):]
}

// formerCatalog returns the definitions that wrote the stored rows. These are the definitions before the plan, and the
// dropped definitions of the tables that the plan declares again. The dropped ones serve only for analysis, and are
// left out if they are no longer valid.
func (p *Plan) formerCatalog() *catalog {
	if !slices.ContainsFunc(p.e.dropped, func(d ddl.Dropped) bool { return p.next.find(d.Name) != nil }) {
		return p.was
	}

	c := newCatalog(&ddl.Catalog{})
	state := p.e.ddlState()
	state.Catalog = c.Catalog
	add := func(r *relation) {
		c.Add(r.Relation)
		c.add(r)
	}

	for _, r := range p.was.list {
		add(r)
	}

	for _, r := range p.next.list {
		switch {
		case c.find(r.Name) != nil:
		case r.Kind != ddl.KindStreaming:
			add(r)
		default:
			if former := state.RestoreDropped(r.Name); former != nil {
				add(&relation{Relation: former})
			}
		}
	}
	return c
}

// movesRows reports whether the plan changes the time expression of a table, or of one that it reads.
func (p *Plan) movesRows(r *relation) bool {
	moves := func(x *relation) bool {
		former := p.former.find(x.Name)
		return former != nil && former.IDSalt != x.IDSalt
	}
	return p.former.isKind(r.Name, ddl.KindStreaming) && slices.ContainsFunc(p.next.tablesBelow(r), moves)
}

// separateMoved adjusts a backfill for a table whose time expression changes. It makes the recomputed rows begin with
// the same reading as the stale rows that they replace, and sets Shift. If there is no such boundary, it sets
// Inseparable.
func (p *Plan) separateMoved(b *Backfill, is *relation, analysis coverageAnalysis) {
	if b.Column == "" {
		b.Inseparable = b.Overlay
		return
	}

	former := p.former.find(is.Name)
	j := p.formerColumn(is, b.Column)
	// The older rows lack the column and are set aside; see Backfill.Loss.
	if j < 0 {
		return
	}

	old := analysis.of(p.former, former)
	_, oldStart, rises := old.Step(j)
	if !rises {
		b.Inseparable = true
		return
	}

	// Begin no earlier than the first former row that history covers completely.
	if oldStart > b.Since+1 {
		analysis.floor = oldStart
		rows := analysis.of(p.next, is)
		if !b.beginAt(&rows, is, analysis.now) {
			b.Inseparable = true
			return
		}
	}

	// The stale rows begin at the former value for the first replayed reading. If the reading before it has the same
	// value, that row has older readings too and must stay, so they begin just above it.
	b.Shift = max(old.Value(j, b.Since+1), old.Value(j, b.Since)+1) - b.From
}

// formerColumn returns the ordinal that a column had in the former definition of its table, or -1.
func (p *Plan) formerColumn(is *relation, name string) int {
	former := p.former.find(is.Name)
	return slices.IndexFunc(former.Schema.Fields, func(f column.Field) bool {
		if p.was.find(is.Name) == nil {
			return strings.EqualFold(f.Name, name)
		}
		return strings.EqualFold(is.editsSince(former).Successor(f.Name), name)
	})
}

// beginAt limits a backfill to the covered rows, and reports whether a column separates them from the others.
func (b *Backfill) beginAt(rows *coverage.Rows, r *relation, now int64) bool {
	i, from, start := rows.Boundary()
	if i < 0 || start > max(rows.Start, now) {
		return false
	}
	b.Column = r.Schema.Fields[i].Name
	b.From = from
	b.Since = start - 1
	return true
}
