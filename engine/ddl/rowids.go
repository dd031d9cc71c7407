package ddl

import (
	"cmp"
	"slices"
	"strings"

	"signalbox/engine/expr"
	"signalbox/engine/plan"
	"signalbox/engine/sql"
	"signalbox/internal/feature"
)

// Sinks identify each row of a streaming table by a row ID, which is a hash. This file decides two inputs of that hash
// when a table is declared or edited: a salt (Relation.IDSalt), and the feature level whose rules apply
// (Relation.IDLevel). IDs are outdated if the rules of an earlier level can make the table lose rows. The stored rows
// of a dropped table count too, because a new table of the same name finds them.

// Dropped describes the rows that a dropped table has left in databases.
type Dropped struct {
	Name, Text   string
	Time, IDSalt string // see timeExpression and Relation.IDSalt
	IDLevel      int    // Relation.IDLevel if the table had outdated IDs, and otherwise 0
	IDsFrom      int64  // see Relation.IDsFrom
}

// AsDropped returns the record that a streaming table of the catalog would leave if it were dropped.
func (c *Catalog) AsDropped(r *Relation) Dropped {
	time, _ := c.timeExpression(r)
	d := Dropped{Name: r.Name, Text: r.Text, Time: time, IDSalt: r.IDSalt, IDsFrom: r.IDsFrom}
	if r.HasOutdatedIDs() {
		d.IDLevel = r.IDLevel
	}
	return d
}

func (s *State) findDropped(name string) (d Dropped, found bool) {
	if i := slices.IndexFunc(s.Dropped, func(d Dropped) bool { return strings.EqualFold(d.Name, name) }); i >= 0 {
		return s.Dropped[i], true
	}
	return d, false
}

// RestoreDropped returns the definition of a dropped table, or nil if it is unknown or no longer valid.
func (s *State) RestoreDropped(name string) *Relation {
	d, found := s.findDropped(name)
	if !found {
		return nil
	}
	r, err := s.Restore(&Relation{Name: d.Name, Kind: KindStreaming, Text: d.Text, IDSalt: d.IDSalt,
		Now: s.Now, Level: *s.Level, Planned: *s.Level, IDLevel: cmp.Or(d.IDLevel, *s.Level)})
	if err != nil {
		return nil
	}
	return r
}

// saltIDs sets r.IDSalt, so that the rows of a table get other IDs when their time expression changes. Databases store
// a row under its time and ID, and logs under its ID alone. Only if the new row has a new ID can a job delete the old
// one in both.
//
// A new table may take the place of a dropped one that is not remembered, so it gets a salt if its time is computed.
func (p *planner) saltIDs(old, r *Relation, effect Effect) {
	if !p.features().Has(feature.MovedRows) {
		return
	}

	time, computed := p.next.timeExpression(r)
	former, known := p.findDropped(r.Name)
	if old != nil {
		former = p.AsDropped(old)
	} else if !known {
		if computed {
			r.IDSalt = time
		}
		return
	}

	r.IDSalt = former.IDSalt
	revisesOldRows := old != nil && effect != StartsEmpty && r.Changelog != plan.AppendOnly
	if former.Time == time || former.Time == "" || time == "" || revisesOldRows {
		return
	}

	// The time expression has changed, so the salt must change too, even if it happens to equal the new expression.
	r.IDSalt = time
	if r.IDSalt == former.IDSalt {
		r.IDSalt += "'"
	}
}

// chooseIDLevel decides whether a table gets the ID rules of feature.DistinctRowIDs. These rules change the IDs only of
// a query that can lose rows without them. A revision or a job would then duplicate its stored rows, so such a table
// keeps its old rules until it is upgraded.
func (p *planner) chooseIDLevel(old, r *Relation) {
	former, _ := p.findDropped(r.Name)
	switch {
	case !p.features().Has(feature.DistinctRowIDs):
		r.IDLevel = oldIDLevel
	case p.upgrades(r.Name) && (old == nil || old.HasOutdatedIDs()):
		r.IDLevel = *p.Level
	case p.upgrades(r.Name) && old.IDsFrom != 0 && !p.cutsOver(r.Name) && !sql.Same(old.Text, r.Text):
		r.IDsFrom = 0 // the backfill of an edit replaces the rows from before the cut-over
	case old == nil:
		r.IDLevel = cmp.Or(former.IDLevel, *p.Level)
		r.IDsFrom = former.IDsFrom
	case !old.HasOutdatedIDs():
		// The rules matter for the state too, so they change only if an edit needs that. A join that begins to count
		// would change the IDs of the table's readers.
		p.next.derive(r)
		if r.HasOutdatedIDs() || r.countsFurtherJoin() {
			r.IDLevel = *p.Level
		}
	}
}

// countsFurtherJoin reports whether the derived properties count a join as an expansion that r.CountedJoins does not.
// An expansion is an operator that makes several rows, with different IDs, out of one.
func (r *Relation) countsFurtherJoin() bool {
	derived := r.properties.CountedJoins
	return len(derived) == len(r.CountedJoins) && !slices.Equal(derived, r.CountedJoins)
}

// oldIDLevel stands for all levels before feature.DistinctRowIDs, whose snapshots do not have Relation.IDLevel.
const oldIDLevel = feature.FirstLevel

// HasOutdatedIDs reports a streaming table that can lose rows until it is recomputed with new IDs.
func (r *Relation) HasOutdatedIDs() bool { return r.properties != nil && r.properties.Flaws != 0 }

// StoresOutdatedIDs reports a streaming table whose rows have outdated IDs, its own or those of an input.
func (r *Relation) StoresOutdatedIDs() bool {
	return r.properties != nil && r.properties.Table.IDs.Inherited
}

// MayHaveMovedRows reports whether an edit may have changed the time of a table's rows and kept their IDs. The salt then
// still is that of the former time expression; see saltIDs.
func (c *Catalog) MayHaveMovedRows(r *Relation) bool {
	if r.Kind != KindStreaming || r.Changelog == plan.AppendOnly || len(r.Key) > 0 {
		return false
	}

	time, computed := c.timeExpression(r)
	if r.IDSalt == "" {
		return computed
	}
	return r.IDSalt != time && r.IDSalt != time+"'"
}

// timeExpression returns the expression that gives the rows of a table their time, and whether it is more than a column
// or an edge of a window. It returns "" for a time that changes with the revisions of a row, because no database stores
// a row under it.
func (c *Catalog) timeExpression(r *Relation) (text string, computed bool) {
	i := r.Schema.Ordinal(cmp.Or(r.Time, c.eventTime(r, false).Column))
	if i < 0 || (len(r.Key) > 0 && !slices.Contains(r.Key, r.Schema.Fields[i].Name)) {
		return "", false
	}

	f := r.Schema.Fields[i]
	from, e, _ := plan.OriginOrJoin(r.Query.Root, expr.NewColumn(i, f.Name, f.Type))
	if from != nil {
		_, isEdge := expr.FieldOrdinal(e)
		computed = plainColumn(e) < 0 && !isEdge
	}
	return plan.Expressions(r.Query.Root, nil)[i], computed
}
