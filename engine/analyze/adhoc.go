package analyze

import (
	"signalbox/engine/expr"
	"signalbox/engine/plan"
	"signalbox/engine/sql"
)

// Dialect replaces Spark's meaning of functions, operators and implicit casts in one ad hoc query.
// Its errors are *expr.Error.
type Dialect interface {
	// Has reports whether Call knows a function that the engine does not.
	Has(name string) bool
	// Call takes the place of expr.Call for everything that the query spells out.
	Call(name string, args ...expr.Expr) (expr.Expr, error)
	// Unify converts values that meet in one column or join key. Spark's type widening is applied afterwards.
	Unify(values ...expr.Expr) ([]expr.Expr, error)
}

// AdHoc is like Query, but for a client's statement, which gets a Budget of its own. The dialect may be nil, for
// Spark's SQL. interrupt is Budget.Interrupt.
func AdHoc(q *sql.Query, cat Catalog, opt Options, d Dialect, interrupt func() error) (out *plan.Query, err error) {
	opt.Budget = &Budget{Interrupt: interrupt}
	a := begin(cat, opt)
	a.dialect = d
	a.adHoc = true

	err = expr.Try(func() { out = a.analyze(q) })
	if ended := opt.Budget.Err(); ended != nil {
		return nil, ended
	}
	return out, err
}

// bind returns the typed expression of e.
func (b *binder) bind(e sql.Expr) expr.Expr {
	b.a.spend(1)
	x, ok := b.sortedOutput(e)
	if !ok {
		x = b.bindNode(e)
	}
	b.a.spendOnExpr(e, x)
	return x
}

// call binds a function or operator of the query in its dialect. The body of a declared function is always Spark's SQL.
func (b *binder) call(pos sql.Pos, name string, args ...expr.Expr) (x expr.Expr) {
	if b.a.dialect == nil || inFunction(pos) {
		x = b.a.asDeclared(call(pos, name, args...))
	} else {
		x = checked(pos)(b.a.dialect.Call(name, args...))
	}
	b.a.spendOnPatterns(pos, x)
	return x
}

// inFunction reports whether pos is in the body of a declared function. The inliner gives such syntax negative lines.
func inFunction(pos sql.Pos) bool { return pos.Line < 0 }

func (a *analyzer) hasFunction(name string) bool {
	return expr.Exists(name) || (a.dialect != nil && a.dialect.Has(name))
}

// unify lets the dialect, if there is one, convert values that meet in one column or join key.
func (a *analyzer) unify(pos sql.Pos, values ...expr.Expr) []expr.Expr {
	if a.dialect == nil || inFunction(pos) {
		return values
	}
	out, err := a.dialect.Unify(values...)
	check(pos, err)
	return out
}

// unifyRows unifies each column of the rows in place.
func (a *analyzer) unifyRows(pos sql.Pos, rows [][]expr.Expr) {
	values := make([]expr.Expr, len(rows))
	for c := range rows[0] {
		for i, row := range rows {
			values[i] = row[c]
		}
		for i, x := range a.unify(pos, values...) {
			rows[i][c] = x
		}
	}
}

// unifySides unifies the columns of the two sides of a set operation.
func (a *analyzer) unifySides(pos sql.Pos, left, right *rel) (*rel, *rel) {
	if a.dialect == nil {
		return left, right
	}

	rows := [][]expr.Expr{left.columns(), right.columns()}
	a.unifyRows(pos, rows)

	retyped := func(r *rel, exprs []expr.Expr) *rel {
		attrs := r.with().attrs
		changed := false
		for i, x := range exprs {
			changed = changed || !attrs[i].typ.Equal(x.Type())
			attrs[i].typ = x.Type()
		}
		if !changed {
			return r
		}
		return r.project(exprs, attrs)
	}

	return retyped(left, rows[0]), retyped(right, rows[1])
}
