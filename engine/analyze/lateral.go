package analyze

import (
	"slices"

	"signalbox/engine/expr"
	"signalbox/engine/plan"
	"signalbox/engine/sql"
)

// joinLateral joins the right side of a LATERAL join, which was planned with the placeholders in params for columns of
// the left row.
func (a *analyzer) joinLateral(left, right *rel, params []plan.Param, j *sql.Join, sc scope) *rel {
	if j.Kind != sql.LeftJoin {
		return a.lateralInner(left, right, params, j, sc)
	}

	if base, exprs, conds := pulledUp(right); !plan.DependsOnOuter(base) && (j.On == nil || !hasSubquery(j.On)) {
		l := &lateralLeft{a: a, j: j, left: left, right: right, params: params, exprs: exprs, conds: conds}
		return l.join(base, sc)
	}

	m := &joinBuilder{a: a, scope: sc, left: left, right: right}
	m.node.Params = params
	m.on(j)
	return m.join(plan.Left, j.Pos)
}

// lateralLeft plans a LEFT JOIN LATERAL as a plain LEFT JOIN. That is possible if the right side only filters and
// projects a base relation that does not depend on the left row.
type lateralLeft struct {
	a            *analyzer
	j            *sql.Join
	left, right  *rel
	params       []plan.Param
	exprs, conds []expr.Expr // the columns and filters of the right side, over its base relation
}

// join joins the left side with base. The filters of the right side become part of the join condition.
func (l *lateralLeft) join(base plan.Node, sc scope) *rel {
	lw := l.left.width()
	markedBase := withMatchMarker(&rel{node: base, attrs: hidden(newRel(base, "").attrs), delay: l.right.delay})
	m := &joinBuilder{a: l.a, scope: sc, left: l.left, right: markedBase}
	// cells are the columns of the right side, as expressions over the joined row.
	cells := withLeft(l.exprs, l.params, l.left)
	conds := withLeft(l.conds, l.params, l.left)

	if l.j.On != nil {
		on := &binder{a: l.a, scope: sc, rel: l.left.with(l.right.attrs...), clause: "ON"}
		x := on.condition(l.j.On)
		conds = append(conds, plan.SplitAnd(expr.Rewrite(x, func(e expr.Expr) expr.Expr {
			if i, ok := expr.ColumnOrdinal(e); ok && i >= lw {
				return cells[i-lw]
			}
			return e
		}))...)
	}

	for _, c := range conds {
		if lk, rk, ok := equalSides(c, lw); ok {
			m.node.LeftKeys = append(m.node.LeftKeys, lk)
			m.node.RightKeys = append(m.node.RightKeys, rk)
			m.node.NullSafe = append(m.node.NullSafe, false)
			continue
		}
		m.addCondition(l.j.Pos, c)
	}

	return l.project(m.join(plan.Left, l.j.Pos), cells)
}

// project computes the columns of the right side from cells. They are NULL where no right row matched.
func (l *lateralLeft) project(joined *rel, cells []expr.Expr) *rel {
	exprs := l.left.columns()
	found := expr.MustCall("isnotnull", joined.column(joined.width()-1))
	for _, x := range cells {
		// A plain column of the base relation is already NULL in a row without a match. Any other expression is
		// computed only if the match marker, the last column, is set.
		if i, plain := expr.ColumnOrdinal(x); !plain || i < len(l.left.attrs) {
			x = call(l.j.Pos, "case", found, x)
		}
		exprs = append(exprs, x)
	}

	out := joined.project(exprs, slices.Concat(l.left.attrs, l.right.attrs))
	l.a.mark(out.node, l.j.Pos)
	return out
}

// checkLateral refuses the kinds of join that cannot be combined with LATERAL.
func checkLateral(j *sql.Join) {
	if j.Nearest != nil {
		panic(unsupported(j.Nearest.Pos, "NEAREST with LATERAL", "join the table itself, and write the condition in ON"))
	}
	var err error
	switch {
	case j.Natural:
		err = fail(j.Pos, "INCOMPATIBLE_JOIN_TYPES", "42613", "NATURAL cannot be combined with LATERAL; write ON")
	case len(j.Using) > 0:
		err = fail(j.Pos, "UNSUPPORTED_FEATURE.LATERAL_JOIN_USING", "0A000", "USING cannot be combined with LATERAL; write ON")
	case j.Kind != sql.InnerJoin && j.Kind != sql.CrossJoin && j.Kind != sql.LeftJoin:
		err = fail(j.Pos, "INVALID_LATERAL_JOIN_TYPE", "42613", "%s JOIN cannot be combined with LATERAL: "+
			"the sub-query depends on rows of the left side; write JOIN or LEFT JOIN", j.Kind)
	default:
		return
	}

	err.(*expr.Error).Phase = expr.Parse // Spark raises these errors in its parser
	panic(err)
}

// isLateral reports whether a relation may use the columns of those before it.
func isLateral(r sql.Relation) bool {
	switch r := r.(type) {
	case *sql.Subquery:
		return r.Lateral
	case *sql.TableFunc:
		return r.Lateral
	}
	return false
}

// lateralInner plans an inner or cross LATERAL join. It becomes a plain join if the right side only filters and
// projects a base relation that does not depend on the left row. Otherwise the right side is recomputed for each left
// row.
func (a *analyzer) lateralInner(left, right *rel, params []plan.Param, j *sql.Join, sc scope) *rel {
	lw := left.width()
	base, exprs, conds := pulledUp(right)
	m := &joinBuilder{a: a, scope: sc, left: left, right: &rel{node: base, attrs: hidden(newRel(base, "").attrs), delay: right.delay}}

	if plan.DependsOnOuter(base) {
		exprs = nil
		conds = nil
		m.right = right
		m.node.Params = params
	}

	out := m.join(plan.Cross, j.Pos)
	if len(conds) > 0 {
		out = out.over(&plan.Filter{Input: out.node, Cond: plan.JoinAnd(withLeft(conds, params, left))})
		a.mark(out.node, j.Pos)
	}
	if exprs != nil {
		out = out.project(append(left.columns(), withLeft(exprs, params, left)...), slices.Concat(left.attrs, right.attrs))
		a.mark(out.node, j.Pos)
	}

	if out.width() != lw+right.width() {
		panic(fail(j.Pos, "INTERNAL_ERROR", "XX000", "the columns of LATERAL do not fit"))
	}
	return a.filtered(out, sc, "ON", j.On)
}

// pulledUp strips the projections and filters from the top of a relation. It returns the node below them, and the
// relation's columns and conditions as expressions over that node. It stops early if the expressions would grow too
// large.
func pulledUp(r *rel) (base plan.Node, exprs, conds []expr.Expr) {
	base, exprs = r.node, r.columns()
	for {
		switch n := base.(type) {
		case *plan.Project:
			size := 0
			for _, e := range append(exprs, conds...) {
				plan.EachColumn(e, func(i int) { size += expr.Nodes(n.Exprs[i], plan.MaxPushed) })
			}
			if size > plan.MaxPushed {
				return base, exprs, conds
			}
			exprs, _ = plan.Substitute(exprs, n.Exprs)
			conds, _ = plan.Substitute(conds, n.Exprs)
			base = n.Input
		case *plan.Filter:
			conds = append(plan.SplitAnd(n.Cond), conds...)
			base = n.Input
		default:
			return base, exprs, conds
		}
	}
}

// withLeft rewrites expressions of the right side over the columns of the join. It shifts their ordinals past the left
// columns, and replaces each placeholder by its left column.
func withLeft(es []expr.Expr, params []plan.Param, left *rel) []expr.Expr {
	out := make([]expr.Expr, len(es))
	for i, e := range es {
		out[i] = expr.Rewrite(expr.Moved(e, left.width()), func(x expr.Expr) expr.Expr {
			for _, p := range params {
				if p.Var == x {
					return left.column(p.Column)
				}
			}
			return x
		})
	}
	return out
}

// lateralGenerator plans FROM t, LATERAL explode(t.a) AS u(x): the same as LATERAL VIEW.
// LEFT JOIN without a condition drops rows without elements, as Spark does.
func (a *analyzer) lateralGenerator(left *rel, f *sql.TableFunc, j *sql.Join, sc scope) *rel {
	table := ""
	names := []string(nil)
	if f.Alias != nil {
		table = f.Alias.Name
		names = f.Alias.Columns
	}
	b := &binder{a: a, scope: sc, rel: left, clause: "LATERAL"}
	return a.filtered(b.explode(f.Call, false, table, names), sc, "ON", j.On)
}
