package ddl

import (
	"cmp"

	"signalbox/engine/expr"
	"signalbox/engine/plan"
)

// saltIDs gives the rows of a table other ids when their time changes. Databases store a row under its time and id, and
// logs under its id alone. Only a row with a new id lets a job delete the old one in both.
//
// A new table may take the place of a dropped one, so it gets a salt if its time is computed.
func (p *planner) saltIDs(old, r *Relation, effect Effect) {
	if !p.MovedRows {
		return
	}
	time, computed := p.next.timeExpression(r)
	if old == nil {
		if computed {
			r.IDSalt = time
		}
		return
	}
	revisesOldRows := effect != StartsEmpty && r.Changelog != plan.AppendOnly
	if was, _ := p.timeExpression(old); was == time || was == "" || time == "" || revisesOldRows {
		return
	}
	r.IDSalt = time
	if r.IDSalt == old.IDSalt {
		r.IDSalt += "'"
	}
}

// timeExpression returns what gives the rows of a table their time, and whether that is more than a column or an edge
// of a window.
func (c *Catalog) timeExpression(r *Relation) (text string, computed bool) {
	i := r.Schema.Ordinal(cmp.Or(r.Time, c.eventTime(r, false).Column))
	if i < 0 {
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
