// Package timeuse analyses the plan of a query to find out how a time range applies to it: by which columns the range
// filters the tables, to which whole buckets it must be widened, and whether filtering may change the values in the
// result. It reads no rows.
//
// For example, if a query sums readings by day, the range from 10:00 to 14:00 is widened to the whole day. If it uses
// lag(), filtering changes the value of the first row, and the query is marked as Sensitive.
package timeuse

import (
	"slices"
	"strings"
	"time"

	"signalbox/engine/column"
	"signalbox/engine/expr"
	"signalbox/engine/plan"
)

// The analysis walks the plan from the scans upwards, and describes each column by a timeValue. A table is "filtered"
// if the range applies to it. A bucket is a period by which the query groups rows (buckets.go), and an episode is a row
// with a start and an end (episodes.go).

// maxTimeExprNodes bounds the size of an expression that is followed through subqueries, each of which may double it.
const maxTimeExprNodes = 200

// rowTime stands for the column by which a time range filters a table.
var rowTime = expr.NewColumn(0, "time", column.Of(column.Timestamp))

// timeValue describes how a value depends on the time of filtered rows.
type timeValue struct {
	// tables lists the filtered tables whose time the value depends on. It is empty if the value depends on none.
	tables []string
	// expr computes the value from rowTime, or is nil if that is unknown. For a window it computes the start.
	expr expr.Expr

	window  int64         // the length of a window, in µs
	session bool          // the value is a window whose length varies, so only its start is known
	copied  bool          // the value is the filtered column itself
	extreme bool          // the value comes from min(time) or the like, which a row outside the range could change
	cycle   time.Duration // the period after which the value repeats, as hour(time) does; 0 if it never does
}

// Use describes how a query combines rows of different times.
type Use struct {
	// Whole is the range, extended so that the first and the last of the Buckets are complete. It selects episodes by
	// their end if the Buckets group them by it. It selects sessions by one edge if the query aggregates them over the
	// whole range.
	Whole   Range
	Buckets []Bucket

	Weighted  []string // the tables below time-weighted aggregates
	Carried   []string // those of them below a window function, which may carry a value from any earlier row
	Sensitive bool     // filtering the input may change values even if all buckets are whole
	Selects   bool     // the query has a condition on time
	Limited   bool     // a LIMIT chooses among the rows in the range, and would choose others outside it

	within     Range    // the range before it is widened
	partitions []Bucket // the partitions of window functions; the range is not widened to them
	totalled   []string // the tables below an aggregate that does not group them by a time or a period
}

// Of analyses a query for a time range.
func Of(root plan.Node, r Range) *Use {
	u := &Use{within: r}
	u.visit(root)

	// The first pass may show that some tables must be filtered by another column, which requires another pass.
	if tables := u.groupedByEnd(root); len(tables) > 0 {
		u = &Use{within: r.selectingByEdge(tables, atEnd)}
		u.visit(root)
	}

	if tables := u.sessionsInTotals(); len(tables) > 0 {
		u = &Use{within: u.within.selectingByEdge(tables, atStoredEdge)}
		u.visit(root)
	}

	u.Whole = u.within.widened(u.Buckets)
	u.Sensitive = u.Sensitive || slices.ContainsFunc(slices.Concat(u.Buckets, u.partitions), u.Whole.splitsBucket)
	return u
}

// Selects reports whether a query has a condition on time. It equals Use.Selects, which does not depend on the bounds
// of the range.
func Selects(root plan.Node, r Range) bool {
	u := &Use{within: r}
	u.visit(root)
	return u.Selects
}

// visit records in u what a node and its inputs do with time, and returns a timeValue for each output column of the
// node.
func (u *Use) visit(n plan.Node) []timeValue {
	if cut, ok := n.(*plan.Explode); ok && expr.CallArgs(cut.Array, "spans") != nil {
		return u.timeWeighted(cut)
	}

	var in []timeValue
	for _, input := range plan.Inputs(n) {
		in = append(in, u.visit(input)...)
	}
	out := make([]timeValue, len(n.Schema().Fields))
	copy(out, in)

	u.Selects = u.Selects || hasTimeCondition(n, in)
	for _, e := range expressionsOf(n) {
		u.Sensitive = u.Sensitive || u.within.reachesOutside(e, in)
	}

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
	case *plan.Limit:
		u.Limited = u.Limited || u.limitsTimeSeries(n)
	case *plan.Analytic:
		u.analytic(n, in)
	case *plan.Join:
		u.join(n, in)
	case *plan.Union:
		mergeBranches(out, in)
	}
	return out
}

// mergeBranches describes the output columns of a union. in has the columns of all branches, one branch after another.
func mergeBranches(out, in []timeValue) {
	for i, branch := range in {
		v := &out[i%len(out)]
		if len(v.tables) == 0 {
			*v = branch
		}
		if len(branch.tables) == 0 {
			continue
		}

		v.tables = mergeNames(v.tables, branch.tables)
		v.copied = v.copied && branch.copied
		if v.expr == nil || branch.expr == nil || v.expr.String() != branch.expr.String() {
			v.expr = nil
		}
	}
}

// timeWeighted is visit for the node of a time-weighted aggregate that produces the intervals between readings. The
// analyzer applies the range to those intervals if their time is the filtered column. See sql.TimeRange.
func (u *Use) timeWeighted(cut *plan.Explode) []timeValue {
	// Skip the window function that pairs each reading with its predecessor, so that it does not count as one of the
	// query's own.
	readings := cut.Input
	for n := range plan.All(cut) {
		if predecessors, ok := n.(*plan.Analytic); ok {
			readings = predecessors.Input
			break
		}
	}

	out := make([]timeValue, len(cut.Out.Fields))
	copy(out, u.visit(readings))
	at := derive(cut.Array.Children()[0], out)
	// The fields of the interval are the last columns. The first of them depends on time as the reading does.
	out[len(out)-len(expr.SpanFields)] = at
	if at.expr != rowTime || plan.Any(readings, u.limitsTimeSeries) {
		u.Sensitive = u.Sensitive || len(at.tables) > 0
		return out
	}

	for s := range plan.Scans(readings) {
		u.Weighted = append(u.Weighted, strings.ToLower(s.Table))
	}

	for n := range plan.All(readings) {
		if _, isOver := n.(*plan.Analytic); isOver {
			for s := range plan.Scans(n) {
				u.Carried = append(u.Carried, strings.ToLower(s.Table))
			}
		}
	}
	return out
}

// limitsTimeSeries reports whether n is a LIMIT above a table that the range filters.
func (u *Use) limitsTimeSeries(n plan.Node) bool {
	if _, ok := n.(*plan.Limit); !ok {
		return false
	}
	for s := range plan.Scans(n) {
		if u.within.ColumnOf(strings.ToLower(s.Table)).Time != "" {
			return true
		}
	}
	return false
}

// analytic marks the query as Sensitive if a window function looks at earlier or later rows. Ranks by value and shares
// of a total do not.
func (u *Use) analytic(n *plan.Analytic, in []timeValue) {
	if b := bucketOf(deriveAll(n.Partition, in)); len(b.Tables) > 0 {
		if b.label == nil {
			u.Sensitive = u.Sensitive || !u.within.hasWholeCycles(deriveAll(n.Partition, in)) || len(n.Order) > 0
		} else {
			u.partitions = append(u.partitions, b)
		}
		return
	}

	if len(n.Order) == 0 { // as in sum(x) OVER ()
		u.noteTotal(n, nil)
	}

	byTime := slices.ContainsFunc(n.Order, func(k plan.SortKey) bool { return len(derive(k.Expr, in).tables) > 0 })
	hasTime := slices.ContainsFunc(in, func(v timeValue) bool { return len(v.tables) > 0 })
	readsNeighbours := len(n.Order) > 0 && slices.ContainsFunc(n.Calls, func(c plan.AnalyticCall) bool {
		return len(c.Args) > 0 && c.Name != "ntile"
	})
	readsTimes := slices.ContainsFunc(n.Calls, func(c plan.AnalyticCall) bool {
		return len(c.Args) > 0 && len(derive(c.Args[0], in).tables) > 0
	})

	countsRows := byTime && !n.Order[0].Desc // the newest rows in the range do not depend on earlier ones
	if hasTime && (readsNeighbours || readsTimes || countsRows) {
		u.Sensitive = true
	}
}

// bucketOf returns the Bucket that grouping keys form. It has no tables if no key depends on time, and no label if the
// keys do not form consecutive periods.
func bucketOf(keys []timeValue) (b Bucket) {
	var known []expr.Expr
	for _, key := range keys {
		b.Tables = mergeNames(b.Tables, key.tables)
		if key.expr != nil {
			known = append(known, key.expr)
		}
	}
	if len(b.Tables) > 0 {
		b.label = bucketLabel(known)
	}
	return b
}

// scan describes, in out, the time columns of a table that the range filters.
func (u *Use) scan(n *plan.Scan, out []timeValue) {
	table := strings.ToLower(n.Table)
	filtered := u.within.ColumnOf(table)
	for i, f := range n.Out.Fields {
		if filtered.Time == "" || !isTime(f.Type) {
			continue
		}
		out[i].tables = []string{table}
		out[i].copied = strings.EqualFold(f.Name, filtered.Time)

		offset, shifted := filtered.Offsets[f.Name]
		switch {
		case plan.IsWindow(f.Type):
			out[i].session = out[i].copied && filtered.Period == 0 && filtered.End != ""
			if out[i].session || (out[i].copied && filtered.Period > 0) {
				out[i].expr = rowTime
				out[i].window = filtered.Period.Microseconds()
			}
		case out[i].copied && filtered.Label != nil:
			out[i].expr = filtered.Label
		case out[i].copied:
			out[i].expr, _ = expr.ImplicitCast(rowTime, f.Type)
		case shifted && filtered.Offsets[filtered.Time] == 0:
			out[i].expr = expr.MustCall("+", rowTime, interval(offset.Microseconds()))
		}
	}
}

// aggregate records the buckets of an aggregate, and describes its output columns: the keys, then the calls.
func (u *Use) aggregate(n *plan.Aggregate, in []timeValue) []timeValue {
	out := deriveAll(n.Keys, in)
	b := bucketOf(out)
	if len(b.Tables) > 0 && !n.Distinct {
		if b.label == nil {
			u.Sensitive = u.Sensitive || !u.within.hasWholeCycles(out)
		} else {
			u.Buckets = append(u.Buckets, b)
		}
	}

	switch {
	case n.Distinct || countsList(n):
	case b.label != nil || hasTimeKey(n):
		u.noteTotal(n, b.Tables)
	default:
		u.noteTotal(n, nil)
	}

	for _, call := range n.Calls {
		var v timeValue
		if len(call.Args) > 0 && isTime(n.Out.Fields[len(out)].Type) { // such as min(time)
			v.tables = derive(call.Args[0], in).tables
		}
		isExtreme := strings.HasPrefix(call.Key, "min(") || strings.HasPrefix(call.Key, "max(")
		if b.label == nil {
			v.extreme = len(v.tables) > 0 || (isExtreme && derive(call.Args[0], in).expr != nil)
		}
		out = append(out, v)
	}
	return out
}

// join marks the query as Sensitive if a join matches rows with rows of other times, which may be outside the range.
func (u *Use) join(n *plan.Join, in []timeValue) {
	width := len(n.Left.Schema().Fields)
	for i := range n.LeftKeys {
		left := derive(n.LeftKeys[i], in)
		right := derive(n.RightKeys[i], in[width:])
		bothFiltered := len(left.tables) > 0 && len(right.tables) > 0
		sameTime := left.copied && right.copied
		shifted := u.within.reachesOutside(n.LeftKeys[i], in) || u.within.reachesOutside(n.RightKeys[i], in[width:])
		u.Sensitive = u.Sensitive || shifted
		if bothFiltered && !sameTime && len(u.Buckets) == 0 {
			u.Sensitive = true
		}
	}

	for _, p := range n.Params {
		u.Sensitive = u.Sensitive || len(in[p.Column].tables) > 0
	}

	if n.Cond != nil {
		times := slices.DeleteFunc(expr.Columns(nil, n.Cond), func(i int) bool { return len(in[i].tables) == 0 })
		bothSides := len(times) > 0 && slices.Min(times) < width && slices.Max(times) >= width
		u.Sensitive = u.Sensitive || bothSides
	}
}

// windowValue describes the window that n assigns to the time at. Its start is known only for a tumbling window.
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

// derive returns the timeValue of an expression, given those of its input columns.
func derive(e expr.Expr, in []timeValue) (v timeValue) {
	if i, plain := expr.ColumnOrdinal(e); plain {
		return in[i]
	}

	columns := expr.Columns(nil, e)
	known := len(columns) > 0 && !plan.HoldsOuter(e)
	for _, i := range columns {
		v.tables = mergeNames(v.tables, in[i].tables)
		v.extreme = v.extreme || in[i].extreme
		known = known && in[i].expr != nil
	}
	v.cycle, _ = cycleOf(e, in)
	if !known {
		return v
	}

	// Replace window.start and window.end by the window's start plus an offset. The start is field 0, and the end field
	// 1.
	e = expr.Rewrite(e, func(x expr.Expr) expr.Expr {
		if edge, ok := expr.FieldOrdinal(x); ok {
			i, plain := expr.ColumnOrdinal(x.Children()[0])
			if plain && (in[i].window > 0 || (in[i].session && edge == 0)) {
				return expr.MustCall("+", expr.NewColumn(i, "start", x.Type()), interval(int64(edge)*in[i].window))
			}
		}
		return x
	})

	// Replace each column by its own function of rowTime.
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

func isTime(t column.Type) bool {
	return plan.IsTime(t) || plan.IsWindow(t)
}

func interval(us int64) expr.Expr {
	return expr.NewLiteral(column.Of(column.IntervalDT), column.I64(us))
}

// mergeNames returns the sorted union of a and b.
func mergeNames(a, b []string) []string {
	names := slices.Concat(a, b)
	slices.Sort(names)
	return slices.Compact(names)
}
