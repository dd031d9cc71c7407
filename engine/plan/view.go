package plan

import (
	"slices"

	"signalbox/engine/column"
	"signalbox/engine/expr"
)

// A view is a continuous query over rows that change. Such rows come from an updating table, from an operator that
// keeps the latest values or the top rows per key, or from a condition with now() that stops matching as time passes.
//
// When such a row changes, every operator above would have to retract what the old version contributed. Instead, the
// query is computed as a whole, like any query over tables, and the result is compared with the previous one. A query
// that only filters rows and computes columns does not need this: it passes deletions on.

// LiveRows reports whether n holds a set of current rows that can change. Such an operator is a leaf of a view: the
// operators above it are recomputed, while it and its inputs run incrementally as readings arrive.
func LiveRows(n Node) bool {
	switch x := n.(type) {
	case *Scan:
		return x.Live
	case *Aggregate:
		return x.EventKey < 0 && x.Window < 0 && IsStreaming(x) && !Changing(x.Input)
	case *Filter:
		return x.Fades
	case *Analytic:
		return x.Top > 0
	}
	return false
}

// Changing reports whether n or an operator below it has rows that change.
func Changing(n Node) bool {
	return Any(n, LiveRows)
}

// IsLiveTotal reports whether a query only aggregates the current rows of an updating table, in a way that AddsUp
// accepts. Each change then costs the same, however many rows there are.
func IsLiveTotal(root Node) bool {
	a, ok := rowSource(root).(*Aggregate)
	return ok && a.AddsUp()
}

// AddsUp reports whether n aggregates the current rows of an updating table, and all its functions can apply the change
// of one row without reading the others.
func (n *Aggregate) AddsUp() bool {
	s, ok := rowSource(n.Input).(*Scan)
	if !ok || !s.Live {
		return false
	}

	needsAllRows := func(c AggCall) bool {
		return c.Distinct || !slices.Contains([]string{"sum", "count", "avg", "mean", "min", "max", "median"}, c.Func.Name())
	}
	return n.EventKey < 0 && n.Window < 0 && !slices.ContainsFunc(n.Calls, needsAllRows)
}

// rowSource returns the first node at or below n that is neither a filter nor a projection. It returns nil if a node
// on the way, including that one, uses now().
func rowSource(n Node) Node {
	for !AsksTime(n) {
		switch x := n.(type) {
		case *Filter:
			n = x.Input
		case *Project:
			n = x.Input
		default:
			return n
		}
	}
	return nil
}

// Timed splits the condition of a filter by how its conjuncts depend on now(). plain is the AND of those that do not
// use it, or nil. The conjuncts in lasts stop holding for a row as time passes, as time > now() - INTERVAL 5 MINUTES
// does. Those in begins may only start to hold later, as time < now() - INTERVAL 1 MINUTE does.
func Timed(f *Filter) (plain expr.Expr, lasts, begins []expr.Expr) {
	for _, e := range SplitAnd(f.Cond) {
		switch {
		case expr.AsksTime(e) && len(expr.Columns(nil, e)) > 0 && !holdsForOldReading(e):
			lasts = append(lasts, e)
		case expr.AsksTime(e):
			begins = append(begins, e)
		case plain == nil:
			plain = e
		default:
			plain = expr.MustCall("and", plain, e)
		}
	}
	return plain, lasts, begins
}

// holdsForOldReading reports whether a condition on event time and now() is true for a very old reading. It evaluates the
// condition with a fixed time for every column, and a time one thousand years later for now().
func holdsForOldReading(e expr.Expr) bool {
	const today, later = 1_800_000_000_000_000, 1000 * 365 * 24 * 3600 * 1_000_000
	at := func(t int64) expr.Expr { return expr.NewLiteral(column.Of(column.Timestamp), column.I64(t)) }

	d, err := expr.EvalDatum(expr.Rewrite(e, func(x expr.Expr) expr.Expr {
		if _, column := expr.ColumnOrdinal(x); column {
			return at(today)
		} else if expr.IsNow(x) {
			return at(today + later)
		}
		return x
	}))
	return err == nil && !d.Null && d.I != 0
}

// AsksTime reports whether an expression of the node itself reads now().
func AsksTime(n Node) bool { return slices.ContainsFunc(slices.Collect(Exprs(n)), expr.AsksTime) }
