package analyze

import (
	"slices"
	"strings"

	"signalbox/engine/column"
	"signalbox/engine/expr"
	"signalbox/engine/plan"
	"signalbox/engine/sql"
	"signalbox/internal/lists"
)

// A client can restrict a table to a time range, which becomes a WHERE that sql.TimeRange marks. That filter would cut
// off the spans (see spanPlan) that cross an end of the range. So liftRange disables it, and cutSpans applies the range
// to the parts of the spans instead. The operators in between then see rows that the client did not ask for, and such a
// row must not make the query fail.
// rangeFilter is the planned WHERE of a SELECT that has a sql.TimeRange.
type rangeFilter struct {
	node   plan.Node
	bounds *sql.TimeRange
}

// liftRange removes the client's time range from the tables that column i of n comes from, so that a span can see the
// readings just outside it. It returns the range, or nil if there is none. Other uses of these tables keep their range,
// because each use is planned separately.
func (a *analyzer) liftRange(n plan.Node, i int) (bounds *sql.TimeRange) {
	if len(a.ranges) == 0 {
		return nil
	}

	// inputTime is the ordinal of the time among the input columns of n.
	inputTime := -1
	lift := func(input plan.Node, ordinal int) {
		if found := a.liftRange(input, ordinal); found != nil {
			bounds = found
			inputTime = ordinal
		}
	}
	follow := func(input plan.Node, e expr.Expr) {
		if ordinal, plain := expr.ColumnOrdinal(e); plain {
			lift(input, ordinal)
		}
	}

	at := slices.IndexFunc(a.ranges, func(f rangeFilter) bool { return f.node == n })
	if at >= 0 && strings.EqualFold(n.Schema().Fields[i].Name, a.ranges[at].bounds.Column) {
		n.(*plan.Filter).Cond = literalBool(true)
		return a.ranges[at].bounds
	}

	switch n := n.(type) {
	case *plan.Project:
		follow(n.Input, n.Exprs[i])
	case *plan.Aggregate:
		if i < len(n.Keys) {
			follow(n.Input, n.Keys[i])
		}
	case *plan.Join:
		// own is the side that has column i, and i becomes the ordinal within that side.
		joinedTime := i
		own := n.Left
		keys := n.LeftKeys
		other := n.Right
		otherKeys := n.RightKeys
		if width := len(n.Left.Schema().Fields); i >= width {
			own, keys, other, otherKeys = other, otherKeys, own, keys
			i -= width
		}
		lift(own, i)
		for k, key := range keys { // a reading outside the range still needs its match with the same time
			if ordinal, plain := expr.ColumnOrdinal(key); plain && ordinal == i {
				follow(other, otherKeys[k])
			}
		}
		inputTime = joinedTime
	default:
		for _, input := range plan.Inputs(n) {
			if i < len(input.Schema().Fields) {
				lift(input, i)
			}
		}
	}

	if bounds != nil {
		forgiveOutside(n, bounds, expr.NewColumn(inputTime, bounds.Column, n.Schema().Fields[i].Type))
	}
	return bounds
}

// forgiveOutside applies nullOutside to the expressions of a node that receives rows outside the range because of
// liftRange.
func forgiveOutside(n plan.Node, r *sql.TimeRange, at expr.Expr) {
	values := func(list []expr.Expr) []expr.Expr {
		return lists.Map(list, func(e expr.Expr) expr.Expr { return nullOutside(e, r, at) })
	}
	condition := func(e expr.Expr) expr.Expr { // wrap each conjunct separately, so that the others can still be pushed down
		if e == nil {
			return nil
		}
		return plan.JoinAnd(values(plan.SplitAnd(e)))
	}

	switch n := n.(type) {
	case *plan.Project:
		n.Exprs = values(n.Exprs)
	case *plan.Filter:
		n.Cond = condition(n.Cond)
	case *plan.Join:
		n.Cond = condition(n.Cond)
	}
}

// nullOutside makes an expression return NULL instead of failing for a row outside the range, since the client did not
// ask for that row. at is the time column. An expression that reads only the time is not changed, because it may bound
// a scan. r may be nil.
func nullOutside(e expr.Expr, r *sql.TimeRange, at expr.Expr) expr.Expr {
	time, _ := expr.ColumnOrdinal(at)
	readsMore := slices.ContainsFunc(expr.Columns(nil, e), func(c int) bool { return c != time })
	if r == nil || !readsMore || expr.CannotFail(e) {
		return e
	}

	var pos sql.Pos
	started, notEnded := rangeConditions(pos, r, at)
	return call(pos, "case", call(pos, "and", started, notEnded), e, expr.Lenient(e))
}

// rangeConditions compares a time with the start and with the end of a range.
func rangeConditions(pos sql.Pos, r *sql.TimeRange, at expr.Expr) (started, notEnded expr.Expr) {
	bound := func(us int64) expr.Expr { return expr.NewLiteral(timestampType(), column.I64(us)) }
	return call(pos, ">=", at, bound(r.From)), call(pos, "<", at, bound(r.To))
}
