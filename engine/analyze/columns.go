package analyze

import (
	"fmt"
	"slices"
	"strings"

	"signalbox/engine/expr"
	"signalbox/engine/plan"
	"signalbox/engine/sql"
)

// ident resolves a name. It may be a lambda parameter, a column or one of its fields, an alias from the select list, or
// a column of the enclosing query.
func (b *binder) ident(e *sql.Ident) expr.Expr {
	if x, ok := b.lambdaParam(e); ok {
		return x
	}

	if b.namesFirst && !b.prefersInput(e) {
		if x, ok := b.alias(e); ok {
			return x
		}
	}
	if b.rel != nil {
		if x, ok := b.inRel(e); ok {
			return x
		}
	}
	if b.group != nil {
		b.group.refuseUngrouped(e)
	}
	if !b.namesFirst {
		if x, ok := b.alias(e); ok {
			return x
		}
	}

	if x, ok := b.inOuter(e); ok {
		return x
	}
	if x, ok := b.scope.row.find(e); ok {
		return x
	}
	if x, ok := b.wholeRow(e); ok {
		return x
	}

	// Spark allows these functions without parentheses.
	name := strings.Join(e.Parts, ".")
	if low := strings.ToLower(name); low == "current_timestamp" || low == "current_date" || low == "localtimestamp" {
		return b.now(e.Pos, low)
	}

	// The name is unknown. Choose the most helpful message.
	if slices.ContainsFunc(b.selectList, func(it sql.SelectItem) bool { return strings.EqualFold(it.Alias, name) }) {
		panic(fail(e.Pos, "UNRESOLVED_COLUMN.WITH_SUGGESTION", "42703",
			"`%s` is computed after WHERE; write its condition in QUALIFY when it has OVER, in HAVING when it is an "+
				"aggregate, else in an outer query", name))
	}
	if instead := foreignColumns[strings.ToLower(name)]; instead != "" {
		panic(fail(e.Pos, "UNRESOLVED_COLUMN.WITH_SUGGESTION", "42703", "there is no column `%s` here; write %s", name, instead))
	}
	panic(unresolvedColumn(e.Pos, name, b.candidates()))
}

// ordinal binds a reference to a column by its ordinal.
func (b *binder) ordinal(e *ordinalRef) expr.Expr {
	if b.group != nil && !e.aboveAggregate {
		panic(b.missingAggregation(e.Pos, e.Parts[0], len(b.group.texts) == 0))
	}
	return b.rel.column(e.at)
}

// candidates lists the names that an error message may suggest.
func (b *binder) candidates() []string {
	var out []string
	if b.group != nil {
		out = append(out, b.group.input.rel.candidates()...)
	} else if b.rel != nil {
		out = b.rel.candidates()
	}
	if b.namesFirst {
		for _, n := range b.names {
			out = append(out, n.name)
		}
	}
	return out
}

// inRel resolves a name as a column of the binder's relation, or as a field of such a column.
func (b *binder) inRel(e *sql.Ident) (expr.Expr, bool) {
	found, used := b.rel.lookup(e.Parts)
	if len(found) == 0 {
		return nil, false
	}
	if len(found) > 1 {
		panic(ambiguous(e, b.rel, found))
	}
	i := found[0]
	return fieldPath(e.Pos, expr.NewColumn(i+b.shift, b.rel.attrs[i].name, b.rel.attrs[i].typ), e.Parts[used:]), true
}

// alias resolves a name as an alias from the select list.
func (b *binder) alias(e *sql.Ident) (expr.Expr, bool) {
	var found expr.Expr
	for _, n := range b.names {
		if !strings.EqualFold(n.name, e.Parts[0]) {
			continue
		}
		if found != nil && found.String() != n.expr.String() {
			condition := "AMBIGUOUS_LATERAL_COLUMN_ALIAS"
			if b.namesFirst {
				condition = "AMBIGUOUS_REFERENCE"
			}
			panic(fail(e.Pos, condition, "42702", "more than one item of the select list is named `%s`", e.Parts[0]))
		}
		found = n.expr
	}

	if found == nil {
		return nil, false
	}
	return fieldPath(e.Pos, found, e.Parts[1:]), true
}

// inOuter resolves a name as a column of the enclosing query. That is only possible if b.shift places the binder's own
// columns after those of the enclosing row.
func (b *binder) inOuter(e *sql.Ident) (expr.Expr, bool) {
	out := b.scope.outer
	if out == nil || out.rel == nil || b.shift == 0 {
		return nil, false
	}
	x, ok := out.inRel(e)
	if !ok && out.group != nil {
		out.group.refuseUngrouped(e)
	}
	b.correlated = b.correlated || ok
	return x, ok
}

// refuseUngrouped refuses a column of the input that is neither grouped nor aggregated.
func (g *grouping) refuseUngrouped(e *sql.Ident) {
	probe := *g.input
	probe.names = nil
	probe.scope.row = nil
	if expr.Try(func() { probe.ident(e) }) == nil {
		panic(g.input.missingAggregation(e.Pos, strings.Join(e.Parts, "."), len(g.texts) == 0))
	}
}

// missingAggregation returns the error for a column that is neither grouped nor aggregated. global is set if there are
// no grouping keys.
func (b *binder) missingAggregation(pos sql.Pos, name string, global bool) error {
	time, _ := b.timeAndKey()
	instead := fmt.Sprintf("max_by(%s, %s) for its newest value", name, time)
	if name == time {
		instead = fmt.Sprintf("max(%s) for the newest, max_by(%s, x) for that of the largest x", time, time)
	}
	if global {
		return fail(pos, "MISSING_GROUP_BY", "42803",
			"`%s` is selected with an aggregate, but there is no GROUP BY; write GROUP BY %s, or %s", name, name, instead)
	}
	return fail(pos, "MISSING_AGGREGATION", "42803",
		"`%s` is neither in GROUP BY nor inside an aggregate; add it to GROUP BY, or write %s", name, instead)
}

// lambdaParam finds a parameter of an enclosing lambda.
func (b *binder) lambdaParam(e *sql.Ident) (expr.Expr, bool) {
	for _, p := range b.lambdas {
		if strings.EqualFold(p.name, e.Parts[0]) {
			return fieldPath(e.Pos, p.expr, e.Parts[1:]), true
		}
	}
	return nil, false
}

// outerCall resolves an aggregate that appears in a sub-query but belongs to the enclosing query.
func (b *binder) outerCall(c *sql.Call) (expr.Expr, bool) {
	if out := b.scope.outer; out != nil && out.calls[c] != nil {
		if b.shift == 0 {
			panic(unresolvedColumn(c.Pos, c.Name, b.candidates()))
		}
		return out.calls[c], true
	}
	if row := b.scope.row; row != nil && row.around.calls[c] != nil {
		if i, plain := expr.ColumnOrdinal(row.around.calls[c]); plain {
			return row.param(i), true
		}
	}
	return nil, false
}

// find resolves a name as a column of the enclosing row, and returns its placeholder. o may be nil.
func (o *outerRow) find(e *sql.Ident) (expr.Expr, bool) {
	if o == nil || o.around.rel == nil {
		return nil, false
	}
	found, used := o.around.rel.lookup(e.Parts)
	if len(found) == 0 {
		if o.around.group != nil {
			o.around.group.refuseUngrouped(e)
		}
		return nil, false
	}
	if len(found) > 1 {
		panic(ambiguous(e, o.around.rel, found))
	}
	return fieldPath(e.Pos, o.param(found[0]), e.Parts[used:]), true
}

// param returns the placeholder for a column of the enclosing row, and creates it on first use.
func (o *outerRow) param(column int) expr.Expr {
	for _, p := range o.params {
		if p.Column == column {
			return p.Var
		}
	}

	c := o.around.rel.column(column)
	v := expr.NewOuter(c.String(), c.Type())
	o.params = append(o.params, plan.Param{Column: column, Var: v})
	return v
}

// planWithOuterRow plans a sub-query that may use columns of the enclosing row. It also returns the placeholders for those
// columns.
func (b *binder) planWithOuterRow(q *sql.Query) (*rel, []plan.Param) {
	o := &outerRow{around: b}
	r := b.a.nested.query(q, scope{ctes: b.scope.ctes, row: o})
	return r.visible(), o.params
}
