package analyze

import (
	"slices"

	"signalbox/engine/column"
	"signalbox/engine/expr"
	"signalbox/engine/plan"
	"signalbox/engine/sql"
	"signalbox/internal/feature"
)

// nesting implements nested.
type nesting struct{ a *analyzer }

func (n nesting) query(q *sql.Query, sc scope) *rel { return n.a.query(q, sc) }

// filter plans EXISTS and IN (query) as a condition of its own: a semi or
// anti join. It reports false for other conditions.
func (nesting) filter(b *binder, c sql.Expr) bool {
	not := false
	if u, ok := c.(*sql.Unary); ok && u.Op == "not" {
		c = u.X
		not = true
	}

	kind := map[bool]plan.JoinKind{false: plan.Semi, true: plan.Anti}
	switch e := c.(type) {
	case *sql.Exists:
		b.joinSubquery(e.Query, nil, kind[not], e.Pos)
		return true
	case *sql.InQuery:
		// NOT (x NOT IN …) is a semi join again.
		b.joinSubquery(e.Query, inOperands(e.X), kind[not != e.Not], e.Pos)
		return true
	}
	return false
}

// inOperands returns the values on the left of IN: the fields of a row or a struct, or else x itself.
func inOperands(x sql.Expr) []sql.Expr {
	if c, ok := x.(*sql.Call); ok && c.Name == "struct" {
		return unalias(c.Args)
	}
	if row, ok := x.(*sql.Row); ok {
		return row.Items
	}
	return []sql.Expr{x}
}

// value plans a sub-query used as a value: its result is a column appended to the relation.
func (nesting) value(b *binder, e sql.Expr) expr.Expr {
	if b.rel == nil || b.shift > 0 {
		panic(unsupported(e.Position(), "a sub-query in "+b.place(), "write it in FROM and join it"))
	}

	switch e := e.(type) {
	case *sql.Exists:
		b.joinSubquery(e.Query, nil, plan.Mark, e.Pos)
		return b.lastColumn()
	case *sql.InQuery:
		b.joinSubquery(e.Query, inOperands(e.X), plan.Mark, e.Pos)
		// Spark makes an existence join of this, whose result is never NULL. An unknown comparison counts as no match
		// for IN, and as a match for NOT IN. In ON, Spark treats it as no match for both.
		unknown := e.Not && b.clause != "ON"
		known := call(e.Pos, "coalesce", b.lastColumn(), expr.NewLiteral(boolType(), column.Bool(unknown)))
		return negate(e.Pos, known, e.Not)
	case *sql.ScalarSubquery:
		return b.scalarSubquery(e)
	}
	panic(unsupported(e.Position(), "this sub-query", "write it in FROM and join it"))
}

// lastColumn returns the last column of the relation, which holds the result of the sub-query that was joined last.
func (b *binder) lastColumn() expr.Expr {
	if b.rel == nil || b.rel.width() == 0 {
		return nil
	}
	return b.rel.column(b.rel.width() - 1)
}

// plannedSubquery is a planned sub-query, in one of three forms:
//
//   - An uncorrelated sub-query is planned as a whole. Only rel is set.
//   - A decorrelated sub-query has sel set. rel is its FROM, filtered by its own conditions, and correlated holds the
//     conditions that use the enclosing row. The caller binds the select list.
//   - Any other sub-query is planned as a whole, with params as placeholders, and is recomputed for each enclosing row.
type plannedSubquery struct {
	rel        *rel
	sel        *sql.Select
	correlated []sql.Expr
	params     []plan.Param
}

// planSubquery plans a sub-query in the first of the three forms of plannedSubquery that is possible. simple reports
// whether the caller can handle the SELECT in decorrelated form.
func (b *binder) planSubquery(q *sql.Query, simple func(*sql.Select) bool) *plannedSubquery {
	var in *plannedSubquery
	if b.a.resolves(func() {
		if b.usesOuterAggregates(q) {
			// The sub-query uses an aggregate of the enclosing query, so it is correlated.
			panic(unresolvedColumn(q.Pos, "", nil))
		}
		in = &plannedSubquery{rel: b.a.query(q, scope{ctes: b.scope.ctes}).visible()}
	}) {
		return in
	}

	sel, ok := q.Body.(*sql.Select)
	plainQuery := q.Limit == nil && q.Offset == nil && len(q.With) == 0
	plainSelect := ok && sel.Having == nil && sel.Qualify == nil
	if plainQuery && plainSelect && simple(sel) && b.a.resolves(func() { in = b.decorrelate(sel) }) {
		return in
	}

	r, params := b.planWithOuterRow(q)
	return &plannedSubquery{rel: r, params: params}
}

// usesOuterAggregates reports whether the WHERE of a sub-query uses aggregates of the enclosing query.
func (b *binder) usesOuterAggregates(q *sql.Query) bool {
	sel, ok := q.Body.(*sql.Select)
	return ok && slices.ContainsFunc(findCalls(sel.Where, isAggregate), func(c *sql.Call) bool { return b.calls[c] != nil })
}

// decorrelate plans the FROM and WHERE of a sub-query, except for the conditions that use the enclosing row. It
// returns those in plannedSubquery.correlated.
func (b *binder) decorrelate(sel *sql.Select) *plannedSubquery {
	from := b.a.from(sel.From, scope{ctes: b.scope.ctes})
	in := &plannedSubquery{sel: sel}
	own := &binder{a: b.a, scope: scope{ctes: b.scope.ctes, outer: b}, rel: from, clause: "WHERE", calls: map[*sql.Call]expr.Expr{}}

	for _, c := range conjuncts(sel.Where) {
		probe := *own
		if !hasSubquery(c) {
			if _, err := probe.try(c); err != nil && unresolved(err) {
				in.correlated = append(in.correlated, c)
				continue
			}
		}
		own.filter(c)
	}
	in.rel = own.rel

	return in
}

// subqueryJoin prepares the join of the enclosing relation with a sub-query.
func (b *binder) subqueryJoin(in *plannedSubquery) *joinBuilder {
	m := &joinBuilder{a: b.a, scope: b.scope, left: b.rel, right: in.rel}
	m.node.Params = in.params

	for _, c := range in.correlated {
		if eq, ok := c.(*sql.Binary); ok && (eq.Op == "=" || eq.Op == "<=>") {
			if l, r, ok := b.correlatedSides(in, eq); ok {
				m.addKeyPair(eq.Pos, l, r, eq.Op == "<=>")
				continue
			}
		}
		both := &binder{a: b.a, scope: scope{ctes: b.scope.ctes, outer: b}, rel: in.rel, shift: b.rel.width(), clause: "WHERE"}
		m.addCondition(c.Position(), both.condition(c))
	}
	return m
}

// correlatedSides splits an equality into an expression of the enclosing row and one of the sub-query.
func (b *binder) correlatedSides(in *plannedSubquery, eq *sql.Binary) (l, r expr.Expr, ok bool) {
	for _, pair := range [][2]sql.Expr{{eq.L, eq.R}, {eq.R, eq.L}} {
		own := &binder{a: b.a, scope: scope{ctes: b.scope.ctes}, rel: in.rel}
		r, err := own.try(pair[1])
		if err != nil || plan.IsConstant(r) {
			continue
		}
		if _, err := own.try(pair[0]); err == nil {
			continue // the sub-query's own columns take precedence
		}
		probe := *b
		if l, err := probe.try(pair[0]); err == nil {
			return l, r, true
		}
	}
	return nil, nil, false
}

// joinSubquery joins the sub-query of EXISTS or IN to the binder's relation. operands are the values on the left of IN,
// and nil for EXISTS.
func (b *binder) joinSubquery(q *sql.Query, operands []sql.Expr, kind plan.JoinKind, pos sql.Pos) {
	left := b.bindAll(operands)

	in := b.planSubquery(q, func(sel *sql.Select) bool {
		return sel.GroupBy == nil && !selects(sel, isAggregate) && !selects(sel, computedBelow)
	})
	b.checkItems(in)

	if plan.IsStreaming(in.rel.node) {
		panic(fail(pos, "INVALID_SUBQUERY_EXPRESSION.STREAMING_QUERY", "42823",
			"EXISTS and IN cannot read a stream: the result would change; write FROM STREAM a LEFT SEMI JOIN STREAM "+
				"b ON a.key = b.key AND b.time BETWEEN a.time AND a.time + INTERVAL 5 MINUTES"))
	}

	m := b.subqueryJoin(in)
	right := b.inColumns(in, len(left), pos)
	for i := range left {
		m.addKeyPair(pos, left[i], right[i], false)
	}

	m.node.NullAware = len(left) > 0 && kind != plan.Semi
	m.node.InKeys = len(left)
	b.rel = m.join(kind, pos)
}

// checkItems binds the select list of a decorrelated sub-query only to report its errors, since EXISTS does not read
// it.
func (b *binder) checkItems(in *plannedSubquery) {
	if in.sel == nil {
		return
	}
	over := &binder{a: b.a, scope: scope{ctes: b.scope.ctes, outer: b}, rel: in.rel, shift: b.rel.width(), clause: "the select list"}
	for _, it := range in.sel.Items {
		if _, star := it.Expr.(*sql.Star); !star && !hasSubquery(it.Expr) {
			over.bind(it.Expr)
		}
	}
}

// selects reports whether the select list has a call that want accepts.
func selects(sel *sql.Select, want func(*sql.Call) bool) bool {
	return slices.ContainsFunc(sel.Items, func(it sql.SelectItem) bool { return len(findCalls(it.Expr, want)) > 0 })
}

// computedBelow reports whether a call needs an operator of its own, other than an aggregation.
func computedBelow(c *sql.Call) bool { return isAnalytic(c) || isGenerator(c) || isTimeWindow(c) }

// inColumns returns the columns of the sub-query that IN compares with, and checks that there are n of them.
func (b *binder) inColumns(in *plannedSubquery, n int, pos sql.Pos) []expr.Expr {
	if n == 0 {
		return nil
	}

	var out []expr.Expr
	if in.sel == nil {
		out = in.rel.columns()
	} else {
		s := &selection{a: b.a, sel: in.sel, b: &binder{a: b.a, rel: in.rel}}
		s.expandStars()
		for _, it := range s.items {
			out = append(out, s.b.bind(it.Expr))
		}
	}

	if len(out) != n {
		panic(fail(pos, "DATATYPE_MISMATCH.IN_SUBQUERY_LENGTH_MISMATCH", "42K09",
			"IN compares %d values with the %d columns of the sub-query", n, len(out)))
	}
	return out
}

// scalarSubquery joins a sub-query that gives one value.
func (b *binder) scalarSubquery(e *sql.ScalarSubquery) expr.Expr {
	in := b.planSubquery(e.Query, func(sel *sql.Select) bool {
		return sel.GroupBy == nil && !sel.Distinct && !selects(sel, computedBelow)
	})
	correlated := in.sel != nil || len(in.params) > 0
	isGroupedItem := b.group != nil && b.clause == "the select list"
	if correlated && (b.clause == "ON" || b.clause == "ORDER BY" || isGroupedItem) {
		b.a.require(feature.FunctionsAnywhere, e.Pos, "a sub-query with columns of the outer query in "+b.clause)
	}

	if in.sel != nil {
		return b.correlatedScalar(e, in)
	}
	return b.wholeScalar(e.Pos, in)
}

// wholeScalar joins the one row of a sub-query that was planned as a whole.
func (b *binder) wholeScalar(pos sql.Pos, in *plannedSubquery) expr.Expr {
	oneColumn(pos, in.rel.width())

	m := &joinBuilder{a: b.a, left: b.rel, right: &rel{node: in.rel.node, attrs: hidden(in.rel.attrs)}}
	kind := plan.LeftSingle
	m.node.Params = in.params
	if len(in.params) == 0 {
		kind = plan.Cross
		m.right.node = &plan.Single{Input: in.rel.node}
		b.a.mark(m.right.node, pos)
	}

	b.rel = m.join(kind, pos)
	return b.lastColumn()
}

// oneColumn checks that n, the number of columns of a scalar sub-query, is 1.
func oneColumn(pos sql.Pos, n int) {
	if n == 1 {
		return
	}
	panic(fail(pos, "INVALID_SUBQUERY_EXPRESSION.SCALAR_SUBQUERY_RETURN_MORE_THAN_ONE_OUTPUT_COLUMN", "42823",
		"a sub-query used as a value must have one column, not %d", n))
}

// correlatedScalar joins a decorrelated scalar sub-query and returns its value.
func (b *binder) correlatedScalar(e *sql.ScalarSubquery, in *plannedSubquery) expr.Expr {
	oneColumn(e.Pos, len(in.sel.Items))
	if selects(in.sel, isAggregate) {
		return b.correlatedAggregate(e, in)
	}

	m := b.subqueryJoin(in)
	width := b.rel.width()
	m.right = &rel{node: in.rel.node, attrs: hidden(in.rel.attrs)}

	// The value must be NULL where no row matches. A plain column of the sub-query is NULL there anyway. Any other
	// expression needs a marker column to detect those rows.
	_, plain := in.sel.Items[0].Expr.(*sql.Ident)
	if plain {
		_, err := (&binder{a: b.a, rel: in.rel}).try(in.sel.Items[0].Expr)
		plain = err == nil
	}
	plain = plain || !b.a.declared().Has(feature.EmptySubqueries)
	if !plain {
		m.right = withMatchMarker(m.right)
	}

	b.rel = m.join(plan.LeftSingle, e.Pos)
	over := &binder{a: b.a, scope: scope{ctes: b.scope.ctes, outer: b}, rel: in.rel, shift: width, clause: "the select list"}
	x := over.bind(in.sel.Items[0].Expr)
	if plain {
		return x
	}

	marker := b.rel.column(width + in.rel.width())
	return call(e.Pos, "if", call(e.Pos, "isnull", marker), expr.NewLiteral(column.Type{}, column.NullDatum), x)
}

// correlatedAggregate plans a decorrelated scalar sub-query with aggregates. It groups the sub-query by its join keys
// and joins the groups. A row without a group gets the result of the aggregates over no rows.
func (b *binder) correlatedAggregate(e *sql.ScalarSubquery, in *plannedSubquery) expr.Expr {
	m := b.subqueryJoin(in)
	if m.node.Cond != nil || len(m.node.RightKeys) == 0 {
		r, params := b.planWithOuterRow(e.Query) // grouping before the join only works if all conditions are equalities
		return b.wholeScalar(e.Pos, &plannedSubquery{rel: r, params: params})
	}

	own := &binder{a: b.a, scope: scope{ctes: b.scope.ctes}, rel: in.rel, clause: "the select list"}
	n := &plan.Aggregate{Input: in.rel.node, Keys: m.node.RightKeys, Window: -1, EventKey: -1}
	out := &rel{}
	for _, k := range n.Keys {
		out.attrs = append(out.attrs, attr{typ: k.Type(), hidden: true})
	}

	// full maps each aggregate to its column after the join, and empty to its value over no rows.
	full := map[*sql.Call]expr.Expr{}
	empty := map[*sql.Call]expr.Expr{}
	placed := callIndex{}
	for _, c := range findCalls(in.sel.Items[0].Expr, isAggregate) {
		call := own.aggregateCall(c)
		at := placed.add(n, call)
		if len(n.Keys)+at == len(out.attrs) {
			out.attrs = append(out.attrs, attr{typ: call.Func.Result(), hidden: true})
		}
		full[c] = expr.NewColumn(b.rel.width()+len(n.Keys)+at, oneLine(c.Text), call.Func.Result())
		empty[c] = emptyValue(call)
	}

	n.Out = out.schema(-1)
	out.node = n

	m.node.RightKeys = nil
	for i := range n.Keys {
		m.node.RightKeys = append(m.node.RightKeys, out.column(i))
	}
	m.right = withMatchMarker(out)
	markerOrdinal := b.rel.width() + out.width()
	b.a.mark(n, e.Pos)
	b.rel = m.join(plan.Left, e.Pos)

	// Bind the selected expression twice: for the rows with a group, and for those without.
	some, err := (&binder{a: b.a, rel: &rel{}, calls: full}).try(in.sel.Items[0].Expr)
	if err != nil && unresolved(err) {
		if _, outer := (&binder{a: b.a, rel: b.rel, calls: full}).try(in.sel.Items[0].Expr); outer == nil {
			panic(fail(e.Pos, "UNSUPPORTED_SUBQUERY_EXPRESSION_CATEGORY.CORRELATED_REFERENCE", "0A000",
				"a sub-query cannot select outer columns with its aggregates; use them in the outer query"))
		}
	}
	check(e.Pos, err)

	none := (&binder{a: b.a, rel: &rel{}, calls: empty}).bind(in.sel.Items[0].Expr)
	return call(e.Pos, "if", call(e.Pos, "isnull", b.rel.column(markerOrdinal)), none, some)
}

// emptyValue returns the value of an aggregate over no rows.
func emptyValue(c plan.AggCall) expr.Expr {
	acc := c.Func.New()
	acc.Grow(1)
	out := column.New(c.Func.Result(), 1)
	check(sql.Pos{}, acc.Value(0, out))
	return expr.NewLiteral(c.Func.Result(), out.Datum(0))
}
