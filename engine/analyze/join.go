package analyze

import (
	"slices"
	"strings"

	"signalbox/engine/column"
	"signalbox/engine/expr"
	"signalbox/engine/plan"
	"signalbox/engine/sql"
	"signalbox/internal/feature"
)

var joinKinds = map[sql.JoinKind]plan.JoinKind{
	sql.InnerJoin: plan.Inner, sql.LeftJoin: plan.Left, sql.RightJoin: plan.Right, sql.FullJoin: plan.Full,
	sql.SemiJoin: plan.Semi, sql.AntiJoin: plan.Anti, sql.CrossJoin: plan.Cross,
}

// join plans a join of two relations.
func (a *analyzer) join(left, right *rel, j *sql.Join, sc scope) *rel {
	using := j.Using
	if j.Natural {
		using = commonNames(left, right)
	}

	m := &joinBuilder{a: a, scope: sc, left: left, right: right}
	for _, name := range using {
		m.using(j.Pos, name)
	}
	m.on(j)
	m.nearest(j)

	out := m.join(joinKinds[j.Kind], j.Pos)
	out = a.filtered(out, sc, "the condition of a join", m.after...)
	if len(using) == 0 {
		return out
	}
	return a.mergeUsing(out, using, left.width(), joinKinds[j.Kind], j.Pos)
}

// commonNames lists the column names that both sides have, which a NATURAL JOIN compares.
func commonNames(left, right *rel) []string {
	var out []string
	for _, l := range left.attrs {
		for _, r := range right.attrs {
			if !l.hidden && !r.hidden && strings.EqualFold(l.name, r.name) {
				out = append(out, l.name)
			}
		}
	}
	return out
}

// on adds the ON condition of a join. A conjunct with a sub-query becomes a filter above an inner join. For other
// joins, the sub-query is first joined to the side whose columns it uses.
func (m *joinBuilder) on(j *sql.Join) {
	// All sub-queries must be attached before anything is bound, because they move the columns of the right side.
	if j.Nearest != nil {
		m.attach(j.Nearest.Rank)
	}
	if j.On == nil {
		return
	}
	if isNullLiteral(j.On) {
		panic(fail(j.On.Position(), "JOIN_CONDITION_IS_NOT_BOOLEAN_TYPE", "42K0E",
			"the condition of a join must be BOOLEAN, not an untyped NULL"))
	}

	var plain []sql.Expr
	for _, c := range conjuncts(j.On) {
		switch {
		case !hasSubquery(c):
			plain = append(plain, c)
			continue
		case (j.Kind == sql.InnerJoin || j.Kind == sql.CrossJoin) && j.Nearest == nil:
			probe := *m // attach is only called for its errors
			probe.attach(c)
			m.after = append(m.after, c)
			continue
		}
		m.attach(c)
		plain = append(plain, c)
	}

	for _, c := range plain {
		m.add(c)
	}
}

// nearest adds the clause NEAREST … BY of a join.
func (m *joinBuilder) nearest(j *sql.Join) {
	n := j.Nearest
	if n == nil {
		return
	}
	m.a.require(feature.NearestJoins, n.Pos, "NEAREST")
	if j.Kind != sql.InnerJoin && j.Kind != sql.LeftJoin {
		panic(fail(n.Pos, "NEAREST_BY_JOIN.UNSUPPORTED_JOIN_TYPE", "42604",
			"NEAREST finds the best matches of each left row, so it needs JOIN or LEFT JOIN, not %s JOIN", j.Kind))
	}

	by := &binder{a: m.a, scope: m.scope, rel: m.both(), clause: "NEAREST", subs: m.subqueryResults()}
	rank := by.bind(n.Rank)
	if rank.Type().Kind == column.Map {
		panic(fail(n.Rank.Position(), "DATATYPE_MISMATCH.INVALID_ORDERING_TYPE", "42K09", "NEAREST cannot rank by %s", rank.Type()))
	}
	m.node.Nearest = plan.Nearest{Rank: rank, Count: n.Count, Largest: n.Similarity}
}

// add adds one conjunct of the condition, as a pair of keys if it is an equality between the two sides.
func (m *joinBuilder) add(c sql.Expr) {
	if b, ok := c.(*sql.Binary); ok && (b.Op == "=" || b.Op == "<=>") {
		l, r, ok := m.sides(b)
		if ok {
			m.addKeyPair(b.Pos, l, r, b.Op == "<=>")
			return
		}
	}

	on := &binder{a: m.a, scope: m.scope, rel: m.both(), clause: "ON", subs: m.subqueryResults()}
	x := on.bind(c)
	if k := x.Type().Kind; k != column.Boolean && k != column.Void {
		panic(fail(c.Position(), "JOIN_CONDITION_IS_NOT_BOOLEAN_TYPE", "42K0E",
			"the condition of a join must be BOOLEAN, not %s", x.Type()))
	}
	x = checked(c.Position())(expr.ImplicitCast(x, boolType()))
	m.addCondition(c.Position(), x)
}

// sides binds the operands of an equality, each over one side only; ok is false when they mix sides.
func (m *joinBuilder) sides(b *sql.Binary) (l, r expr.Expr, ok bool) {
	for _, pair := range [][2]sql.Expr{{b.L, b.R}, {b.R, b.L}} {
		if l, ok = m.oneSide(m.left, pair[0]); ok {
			r, ok = m.oneSide(m.right, pair[1])
			return l, r, ok
		}
	}
	return nil, nil, false
}

// oneSide binds e over one side if it reads columns of that side only (and at least one).
func (m *joinBuilder) oneSide(side *rel, e sql.Expr) (expr.Expr, bool) {
	if hasSubquery(e) {
		return nil, false
	}

	on := &binder{a: m.a, scope: m.scope, rel: side, clause: "ON"}
	x, err := on.try(e)
	if err != nil || plan.IsConstant(x) {
		return nil, false
	}

	// A name that both sides have must still be reported as ambiguous, so also bind e over both.
	if _, err := (&binder{a: m.a, scope: m.scope, rel: m.both(), clause: "ON"}).try(e); err != nil {
		return nil, false
	}
	return x, true
}

// using adds left.name = right.name.
func (m *joinBuilder) using(pos sql.Pos, name string) {
	column := func(side *rel, which string) expr.Expr {
		x, err := (&binder{a: m.a, rel: side, clause: "USING"}).try(&sql.Ident{Pos: pos, Parts: []string{name}})
		if err != nil {
			panic(fail(pos, "UNRESOLVED_USING_COLUMN_FOR_JOIN", "42703",
				"USING: the %s side has no column `%s`; did you mean one of %s?",
				which, name, quoted(nearest(name, side.candidates(), maxSuggestions))))
		}
		return x
	}
	m.addKeyPair(pos, column(m.left, "left"), column(m.right, "right"), false)
}

// mergeUsing puts one merged column for each USING name first. The original columns stay reachable by their qualified
// names.
func (a *analyzer) mergeUsing(r *rel, using []string, leftWidth int, kind plan.JoinKind, pos sql.Pos) *rel {
	var exprs []expr.Expr
	var attrs []attr
	add := func(e expr.Expr, at attr) {
		exprs = append(exprs, e)
		attrs = append(attrs, at)
	}

	merged := map[int]bool{}
	for _, name := range using {
		l := visibleOrdinal(r.attrs[:leftWidth], name)
		merged[l] = true
		at := r.attrs[l]
		x := r.column(l)
		if kind != plan.Semi && kind != plan.Anti {
			rt := visibleOrdinal(r.attrs[leftWidth:], name) + leftWidth
			merged[rt] = true
			switch kind {
			case plan.Right:
				x = r.column(rt)
				at = r.attrs[rt]
			case plan.Full:
				x = call(pos, "coalesce", a.unify(pos, x, r.column(rt))...)
			}
		}

		at.table = ""
		at.typ = x.Type()
		at.name = name
		if kind == plan.Full {
			at.event = false
		}
		add(x, at)
	}

	for i, at := range r.attrs {
		at.hidden = at.hidden || merged[i]
		add(r.column(i), at)
	}

	out := r.project(exprs, attrs)
	a.mark(out.node, pos)
	return out
}

// visibleOrdinal returns the ordinal of the first visible column with the given name, or 0 if there is none.
func visibleOrdinal(attrs []attr, name string) int {
	return max(0, slices.IndexFunc(attrs, func(a attr) bool { return !a.hidden && strings.EqualFold(a.name, name) }))
}

// joinBuilder builds a join. It collects the condition in node, split into pairs of equality keys and the rest.
type joinBuilder struct {
	a           *analyzer
	scope       scope
	left, right *rel
	node        plan.Join
	subs        []attached // the sub-queries of the condition
	after       []sql.Expr // conditions for a filter above the join
}

// both returns the columns that a join condition sees: the left ones, then the right ones.
func (m *joinBuilder) both() *rel {
	return m.left.with(m.right.attrs...)
}

// addCondition adds a condition that is not a pair of keys. x is bound over the left columns followed by the right.
func (m *joinBuilder) addCondition(pos sql.Pos, x expr.Expr) {
	if m.node.Cond == nil {
		m.node.Cond = x
		return
	}
	m.node.Cond = call(pos, "and", m.node.Cond, x)
}

// addKeyPair adds a pair of keys. Both are cast to the type in which the comparison would compare them.
func (m *joinBuilder) addKeyPair(pos sql.Pos, l, r expr.Expr, nullSafe bool) {
	sides := m.a.unify(pos, l, r)
	l, r = sides[0], sides[1]

	op := "="
	if nullSafe {
		op = "<=>"
	}
	cmp := call(pos, op, l, r)
	// The bound comparison has cast its operands. Take those as the keys if they have the same type.
	if ch := cmp.Children(); len(ch) == 2 && ch[0].Type().Equal(ch[1].Type()) {
		l, r = ch[0], ch[1]
	} else if t, ok := expr.CommonType(l.Type(), r.Type()); ok {
		l = checked(pos)(expr.ImplicitCast(l, t))
		r = checked(pos)(expr.ImplicitCast(r, t))
	}

	m.node.LeftKeys = append(m.node.LeftKeys, l)
	m.node.RightKeys = append(m.node.RightKeys, r)
	m.node.NullSafe = append(m.node.NullSafe, nullSafe)
}

// join completes the operator and returns its relation.
func (m *joinBuilder) join(kind plan.JoinKind, pos sql.Pos) *rel {
	n := &m.node
	n.Left = m.left.node
	n.Right = m.right.node
	n.Kind = kind
	if kind == plan.Cross && (len(n.LeftKeys) > 0 || n.Cond != nil) {
		n.Kind = plan.Inner
	}
	if kind == plan.Inner && len(n.LeftKeys) == 0 && n.Cond == nil && n.Nearest.Rank == nil {
		n.Kind = plan.Cross
	}

	n.LeftTime, n.RightTime = m.left.eventColumn(), m.right.eventColumn()
	joinWindows(n)
	n.Bound = plan.TimeBoundOf(n, m.left.width())

	out := m.left.with()
	out.delay = max(m.left.delay, m.right.delay)
	switch n.Kind {
	case plan.Semi, plan.Anti:
	case plan.Mark:
		out.attrs = append(out.attrs, attr{typ: boolType(), hidden: true})
	default:
		out.attrs = append(out.attrs, m.right.attrs...)
	}

	// The output takes its time from the left side. A RIGHT JOIN takes it from the right side, if that has one.
	time := m.left.node.Schema().Time
	if n.Kind == plan.Right && m.right.node.Schema().Time >= 0 {
		time = m.right.node.Schema().Time + m.left.width()
	}
	n.Out = out.schema(time)
	n.Out.Time = time
	if ev := out.eventColumn(); ev >= 0 && n.Kind != plan.Right {
		n.Out.Time = ev
	}

	out.node = n
	m.a.mark(n, pos)
	return out
}

// joinWindows recognizes a join of two streams on the start or the end of their windows. It makes those columns the
// event times of the join, so that rows are evicted when their window has ended.
func joinWindows(n *plan.Join) {
	if n.LeftTime >= 0 || n.RightTime >= 0 || !plan.IsStreaming(n.Left) || !plan.IsStreaming(n.Right) {
		return
	}
	for i := range n.LeftKeys {
		l, lok := expr.ColumnOrdinal(n.LeftKeys[i])
		r, rok := expr.ColumnOrdinal(n.RightKeys[i])
		if !lok || !rok {
			continue
		}
		left, right := untilEnd(n.Left, l), untilEnd(n.Right, r)
		if left >= 0 && left == right {
			n.LeftTime = l
			n.RightTime = r
			n.UntilEnd = left
			return
		}
	}
}

// untilEnd returns the time in µs from the value of a column to the end of its window: the window size for
// window.start, and 0 for window.end. It returns -1 if the column is not an edge of the time windows of an aggregation
// below.
func untilEnd(n plan.Node, col int) int64 {
	f := n.Schema().Fields[col]
	below, made, _ := plan.Origin(n, expr.NewColumn(col, f.Name, f.Type))
	a, ok := below.(*plan.Aggregate)
	windowed := ok && a.Kind == plan.TimeWindow && a.EventKey >= 0 && a.EventKey == a.Window
	if !windowed || len(made.Children()) != 1 {
		return -1
	}

	window := made.Children()[0]
	assign, ok := a.Input.(*plan.TimeAssign)
	if i, plain := expr.ColumnOrdinal(window); !ok || !plain || i != a.Window {
		return -1
	}

	switch made.String() {
	case expr.NewField(window, 0).String():
		return assign.Size
	case expr.NewField(window, 1).String():
		return 0
	}
	return -1
}

// attached is a sub-query in ON that has been joined to one side. value is its result, over the columns of that side.
type attached struct {
	query sql.Expr
	value expr.Expr
	right bool
}

// attach joins the sub-queries of a condition to the side whose columns they use.
func (m *joinBuilder) attach(cond sql.Expr) {
	walk(cond, func(e sql.Expr) bool {
		if queryOf(e) == nil {
			return true
		}
		m.attachOne(e)
		return false
	})
}

// attachOne joins one sub-query to the left side, or to the right side if its columns cannot be resolved on the left.
func (m *joinBuilder) attachOne(e sql.Expr) {
	var first error
	for _, right := range []bool{false, true} {
		side := m.left
		if right {
			side = m.right
		}

		b := &binder{a: m.a, scope: m.scope, rel: side, clause: "ON"}
		var x expr.Expr
		err := m.a.attempt(func() { x = b.bind(e) })
		switch {
		case err == nil && right:
			m.right = b.rel
		case err == nil:
			m.left = b.rel
		case !unresolved(err):
			panic(err)
		}
		if err == nil {
			m.subs = append(m.subs, attached{query: e, value: x, right: right})
			return
		}
		if first == nil {
			first = err
		}
	}

	// Neither side is enough. If both together are not either, report the unknown column.
	b := &binder{a: m.a, scope: m.scope, rel: m.both(), clause: "ON"}
	if expr.Try(func() { b.planWithOuterRow(queryOf(e)) }) != nil {
		panic(first)
	}
	panic(fail(e.Position(), "UNSUPPORTED_SUBQUERY_EXPRESSION_CATEGORY.UNSUPPORTED_CORRELATED_EXPRESSION_IN_JOIN_CONDITION", "0A000",
		"a sub-query in ON may use the columns of one side of the join only; write it in WHERE"))
}

// subqueryResults returns the results of the attached sub-queries, over the left columns followed by the right.
func (m *joinBuilder) subqueryResults() map[sql.Expr]expr.Expr {
	if len(m.subs) == 0 {
		return nil
	}

	out := map[sql.Expr]expr.Expr{}
	for _, s := range m.subs {
		out[s.query] = s.value
		if s.right {
			out[s.query] = expr.Moved(s.value, m.left.width())
		}
	}
	return out
}
