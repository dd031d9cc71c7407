package analyze

import (
	"cmp"
	"slices"

	"signalbox/engine/column"
	"signalbox/engine/expr"
	"signalbox/engine/plan"
	"signalbox/engine/sql"
	"signalbox/internal/lists"
)

// query plans a query expression.
func (a *analyzer) query(q *sql.Query, sc scope) *rel {
	// Each common table expression sees only those before it.
	sc.ctes = slices.Clip(sc.ctes)
	if len(q.With) > 0 {
		a.spend(len(sc.ctes) + len(q.With)) // the list is copied
	}
	for _, c := range q.With {
		seen := scope{ctes: slices.Clip(sc.ctes), outer: sc.outer, row: sc.row}
		sc.ctes = append(sc.ctes, cte{
			name:      c.Name,
			columns:   c.Columns,
			query:     c.Query,
			scope:     seen,
			recursive: q.Recursive,
			maxLevel:  cmp.Or(c.MaxLevel, defaultMaxLevel),
		})
	}
	return a.limit(a.body(q, sc), q, sc)
}

// body plans a query with its ORDER BY, but without WITH, LIMIT and OFFSET.
func (a *analyzer) body(q *sql.Query, sc scope) *rel {
	switch body := q.Body.(type) {
	case *sql.Select:
		return a.selectQuery(body, q.OrderBy, sc)
	case *sql.Query:
		return a.sorted(a.query(body, sc), q.OrderBy, sc)
	case *sql.SetOp:
		return a.sorted(a.setOp(body, sc), q.OrderBy, sc)
	case *sql.Values:
		return a.sorted(a.values(body, sc), q.OrderBy, sc)
	case *sql.TableBody:
		return a.sorted(a.table(&sql.Table{Pos: body.Pos, Name: body.Name}, sc), q.OrderBy, sc)
	}
	panic(fail(q.Pos, "INTERNAL_ERROR", "XX000", "the analyser does not know the query body %T", q.Body))
}

// sorted puts an ORDER BY over a finished relation.
func (a *analyzer) sorted(r *rel, order []sql.SortItem, sc scope) *rel {
	if len(order) == 0 {
		return r
	}

	r = r.visible()
	b := &binder{a: a, scope: sc, rel: r, clause: "ORDER BY"}
	keys := b.sortKeys(order, func(i int) expr.Expr { return r.column(i) }, r.width())
	out := b.rel.over(&plan.Sort{Input: b.rel.node, Keys: keys})
	a.mark(out.node, order[0].Pos)
	return out
}

// limit puts LIMIT and OFFSET over a relation.
func (a *analyzer) limit(r *rel, q *sql.Query, sc scope) *rel {
	if q.Limit == nil && q.Offset == nil {
		return r
	}

	n := &plan.Limit{Input: r.node, N: -1}
	pos := q.Pos
	if q.Limit != nil {
		pos = q.Limit.Position()
		n.N = a.rowCount(q.Limit, "LIMIT", sc)
	}
	if q.Offset != nil {
		pos = q.Offset.Position()
		n.Offset = a.rowCount(q.Offset, "OFFSET", sc)
	}

	if n.N >= 0 {
		stopAt(n.Input, n.N+n.Offset)
	}
	a.mark(n, pos)
	return r.over(n)
}

// rowCount evaluates the constant after LIMIT or OFFSET.
func (a *analyzer) rowCount(e sql.Expr, clause string, sc scope) int64 {
	b := &binder{a: a, scope: scope{ctes: sc.ctes}, clause: clause}
	x := b.bind(e)
	if !plan.IsConstant(x) {
		panic(fail(e.Position(), "INVALID_LIMIT_LIKE_EXPRESSION.IS_UNFOLDABLE", "42K0E", "%s must be a constant integer", clause))
	}
	if k := x.Type().Kind; k != column.Int && k != column.SmallInt && k != column.TinyInt {
		panic(fail(e.Position(), "INVALID_LIMIT_LIKE_EXPRESSION.DATA_TYPE", "42K0E",
			"%s must be an integer (INT), not %s", clause, x.Type()))
	}

	d := datum(e.Position(), x)
	if d.Null {
		panic(fail(e.Position(), "INVALID_LIMIT_LIKE_EXPRESSION.IS_NULL", "42K0E", "%s may not be NULL", clause))
	}
	if d.I < 0 {
		panic(fail(e.Position(), "INVALID_LIMIT_LIKE_EXPRESSION.IS_NEGATIVE", "42K0E", "%s may not be negative", clause))
	}
	return d.I
}

// setOp plans UNION, INTERSECT and EXCEPT. Columns are matched by position and widened to their common type.
func (a *analyzer) setOp(s *sql.SetOp, sc scope) *rel {
	left := a.body(&sql.Query{Pos: s.Left.Position(), Body: s.Left}, sc)
	right := a.body(&sql.Query{Pos: s.Right.Position(), Body: s.Right}, sc)
	left, right = left.visible(), right.visible()
	if left.width() != right.width() {
		panic(fail(s.Pos, "NUM_COLUMNS_MISMATCH", "42826",
			"%s needs the same number of columns on both sides: the first has %d, the second %d",
			s.Kind, left.width(), right.width()))
	}

	left, right = a.unifySides(s.Pos, left, right)
	types := make([]column.Type, left.width())
	for i := range types {
		t, ok := expr.CommonType(left.attrs[i].typ, right.attrs[i].typ)
		if !ok {
			panic(fail(s.Pos, "INCOMPATIBLE_COLUMN_TYPE", "42825",
				"%s: column %d is %s on one side and %s on the other; cast one of them",
				s.Kind, i+1, left.attrs[i].typ, right.attrs[i].typ))
		}
		types[i] = t
	}

	left = widened(s.Pos, left, types)
	right = widened(s.Pos, right, types)

	out := left.with()
	out.delay = max(left.delay, right.delay)
	for i := range out.attrs {
		out.attrs[i].table = ""
		out.attrs[i].event = left.attrs[i].event // Spark only considers the first branch
	}

	if s.Kind != sql.Union {
		n := &plan.SetOp{Left: left.node, Right: right.node, Except: s.Kind == sql.Except, All: s.All}
		keys := lists.Map(out.columns(), expr.GroupingKey)
		out.node = &plan.Project{Input: n, Exprs: keys, Out: out.schema(projectedTime(n, keys))}
		a.mark(n, s.Pos)
		a.mark(out.node, s.Pos)
		return out
	}

	time := -1
	if t := left.node.Schema().Time; t == right.node.Schema().Time {
		time = t
	}
	out.node = &plan.Union{Branches: []plan.Node{left.node, right.node}, Out: out.schema(time), ClosesPeriods: a.closesPeriods}
	a.mark(out.node, s.Pos)
	if s.All {
		return out
	}
	return a.distinct(out, s.Pos)
}
