package api

import (
	"slices"
	"strings"

	"signalbox/engine/column"
	"signalbox/engine/expr"
	"signalbox/engine/plan"
	"signalbox/engine/sql"
)

// maxTimeExprNodes bounds an expression that is followed through subqueries, each of which may double it.
const maxTimeExprNodes = 200

// rowTime stands for the column by which a time range filters a table.
var rowTime = expr.NewColumn(0, "time", column.Of(column.Timestamp))

// timeValue describes how a value depends on the time of filtered rows.
type timeValue struct {
	tables []string  // empty = it does not
	expr   expr.Expr // a function of rowTime, for a window its start; nil = unknown
	window int64     // the length of a window, µs
}

// timeUse finds out from a plan how a query combines rows of different times.
type timeUse struct {
	within    *timeRange
	buckets   []bucket
	sensitive bool // filtering the input may change values even if all buckets are whole
	selects   bool // the query has a condition on time
}

// visit describes the output columns of a node.
func (u *timeUse) visit(n plan.Node) []timeValue {
	var in []timeValue
	for _, input := range plan.Inputs(n) {
		in = append(in, u.visit(input)...)
	}
	out := make([]timeValue, len(n.Schema().Fields))
	copy(out, in)
	u.selects = u.selects || hasTimeCondition(n, in)
	switch n := n.(type) {
	case *plan.Scan:
		u.scan(n, out)
	case *plan.Project:
		return deriveAll(n.Exprs, in)
	case *plan.Aggregate:
		return u.aggregate(n, in)
	case *plan.TimeAssign:
		out[len(out)-1] = windowValue(n, derive(n.Time, in))
	case *plan.Explode:
		for i := len(in); i < len(out); i++ {
			out[i].tables = derive(n.Array, in).tables
		}
	case *plan.Analytic:
		u.sensitive = true
	case *plan.Join:
		u.join(n, in)
	case *plan.Union:
		for i, branch := range in {
			v := &out[i%len(out)]
			v.tables = mergeNames(v.tables, branch.tables)
			if v.expr == nil || branch.expr == nil || v.expr.String() != branch.expr.String() {
				v.expr = nil
			}
		}
	}
	return out
}

func (u *timeUse) scan(n *plan.Scan, out []timeValue) {
	table := strings.ToLower(n.Table)
	filtered := u.within.columnOf(table)
	for i, f := range n.Out.Fields {
		if filtered.name == "" || !isTime(f.Type) {
			continue
		}
		out[i].tables = []string{table}
		if strings.EqualFold(f.Name, filtered.name) {
			out[i].expr, _ = expr.ImplicitCast(rowTime, f.Type)
		} else if filtered.table != nil && !filtered.isEnd {
			if size, isEnd := u.within.windowOf(filtered.table, f.Name); isEnd && size > 0 {
				out[i].expr = expr.MustCall("+", rowTime, interval(size.Microseconds()))
			}
		}
	}
}

func (u *timeUse) aggregate(n *plan.Aggregate, in []timeValue) []timeValue {
	out := deriveAll(n.Keys, in)
	var b bucket
	var keys []expr.Expr
	for _, key := range out {
		b.tables = mergeNames(b.tables, key.tables)
		if key.expr != nil {
			keys = append(keys, key.expr)
		}
	}
	if len(b.tables) > 0 && !n.Distinct {
		b.label = bucketLabel(keys)
		if b.label == nil {
			u.sensitive = true
		} else {
			u.buckets = append(u.buckets, b)
		}
	}
	for _, call := range n.Calls {
		var v timeValue
		if len(call.Args) > 0 && isTime(n.Out.Fields[len(out)].Type) { // such as min(time)
			v.tables = derive(call.Args[0], in).tables
		}
		out = append(out, v)
	}
	return out
}

// join detects rows that are matched with rows of other times, which may be out of range.
func (u *timeUse) join(n *plan.Join, in []timeValue) {
	width := len(n.Left.Schema().Fields)
	for i := range n.LeftKeys {
		left, right := derive(n.LeftKeys[i], in), derive(n.RightKeys[i], in[width:])
		bothFiltered := len(left.tables) > 0 && len(right.tables) > 0
		sameTime := left.expr == rowTime && right.expr == rowTime
		if bothFiltered && !sameTime && len(u.buckets) == 0 {
			u.sensitive = true
		}
	}
	for _, p := range n.Params {
		u.sensitive = u.sensitive || len(in[p.Column].tables) > 0
	}
	if n.Cond != nil {
		times := slices.DeleteFunc(expr.Columns(nil, n.Cond), func(i int) bool { return len(in[i].tables) == 0 })
		bothSides := len(times) > 0 && slices.Min(times) < width && slices.Max(times) >= width
		u.sensitive = u.sensitive || bothSides
	}
}

func windowValue(n *plan.TimeAssign, at timeValue) timeValue {
	v := timeValue{tables: at.tables, window: n.Size}
	if at.expr != nil && n.Kind == plan.TimeWindow && n.Size == n.Slide {
		origin := expr.NewLiteral(at.expr.Type(), column.I64(n.Start))
		v.expr, _ = expr.Call("time_bucket", interval(n.Size), at.expr, origin)
	}
	return v
}

func deriveAll(list []expr.Expr, in []timeValue) (out []timeValue) {
	for _, e := range list {
		out = append(out, derive(e, in))
	}
	return out
}

// derive describes an expression over the columns in.
func derive(e expr.Expr, in []timeValue) (v timeValue) {
	if i, plain := expr.ColumnOrdinal(e); plain {
		return in[i]
	}
	columns := expr.Columns(nil, e)
	known := len(columns) > 0 && !plan.HoldsOuter(e)
	for _, i := range columns {
		v.tables = mergeNames(v.tables, in[i].tables)
		known = known && in[i].expr != nil
	}
	if !known {
		return v
	}
	e = expr.Rewrite(e, func(x expr.Expr) expr.Expr { // window.start and window.end
		if edge, ok := expr.FieldOrdinal(x); ok {
			if i, plain := expr.ColumnOrdinal(x.Children()[0]); plain && in[i].window > 0 {
				return expr.MustCall("+", expr.NewColumn(i, "start", x.Type()), interval(int64(edge)*in[i].window))
			}
		}
		return x
	})
	e = expr.Rewrite(e, func(x expr.Expr) expr.Expr {
		i, plain := expr.ColumnOrdinal(x)
		if !plain {
			return x
		}
		known = known && x.Type().Equal(in[i].expr.Type())
		if !known {
			return x
		}
		return in[i].expr
	})
	if known && expr.Nodes(e, maxTimeExprNodes) <= maxTimeExprNodes {
		v.expr = e
	}
	return v
}

// shiftsTime reports whether a query has INTERVAL arithmetic, which may refer to rows outside the range.
func shiftsTime(q *sql.Query) (found bool) {
	sql.Walk(q, func(n sql.Node) bool {
		_, isInterval := n.(*sql.Interval)
		found = found || isInterval
		call, isCall := n.(*sql.Call)
		return !isCall || call.Name != "time_bucket"
	})
	return found
}

func isTime(t column.Type) bool {
	return plan.IsTimestamp(t) || t.Kind == column.Date || plan.IsWindow(t)
}

func interval(us int64) expr.Expr {
	return expr.NewLiteral(column.Of(column.IntervalDT), column.I64(us))
}

func mergeNames(a, b []string) []string {
	names := slices.Concat(a, b)
	slices.Sort(names)
	return slices.Compact(names)
}
