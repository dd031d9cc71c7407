package plan

import (
	"slices"

	"signalbox/engine/column"
	"signalbox/engine/expr"
)

// A view is a continuous query over rows that change: of tables that emit them again, of the newest values of each key, and those that
// a condition with now() lets go when time passes. What such a row gave before has to be taken back, in every operator above. So
// the query is computed as a whole, like any query over tables, and what it answers is compared with what it answered before. A
// query that only filters rows and computes columns needs none of that: it passes deletions on.

// LiveRows reports an operator that has all rows that count now: where the view begins, and what is below runs as the readings come.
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

// Changing reports whether rows of n change.
func Changing(n Node) bool {
	return Any(n, LiveRows)
}

// IsLiveTotal reports a query that only adds up the current rows of a table: each change costs the same, however many rows there are.
func IsLiveTotal(root Node) bool {
	a, ok := passedRows(root).(*Aggregate)
	return ok && a.AddsUp()
}

// AddsUp reports an aggregate whose functions take the change of one current row of a table below without a look at the others.
func (n *Aggregate) AddsUp() bool {
	s, ok := passedRows(n.Input).(*Scan)
	return ok && s.Live && n.EventKey < 0 && n.Window < 0 && !slices.ContainsFunc(n.Calls, func(c AggCall) bool {
		return c.Distinct || !slices.Contains([]string{"sum", "count", "avg", "mean", "min", "max", "median"}, c.Func.Name())
	})
}

// passedRows is what the rows of n are from, below filters and projections that do not ask for the time.
func passedRows(n Node) Node {
	for !slices.ContainsFunc(slices.Collect(Exprs(n)), expr.AsksTime) {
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

// Timed takes a condition apart: what time does not change, what lets go of a row, and what a row meets later.
func Timed(f *Filter) (plain expr.Expr, lasts, begins []expr.Expr) {
	for _, e := range SplitAnd(f.Cond) {
		switch {
		case expr.AsksTime(e) && len(expr.Columns(nil, e)) > 0 && !heldLater(e):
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

// heldLater computes a condition over event time for a reading of today, as it will be in a thousand years.
func heldLater(e expr.Expr) bool {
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
