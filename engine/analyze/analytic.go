package analyze

import (
	"math"
	"slices"
	"strings"

	"signalbox/engine/agg"
	"signalbox/engine/column"
	"signalbox/engine/expr"
	"signalbox/engine/plan"
	"signalbox/engine/sql"
	"signalbox/internal/feature"
)

// analytics plans the functions with OVER of the select list and of ORDER BY.
func (s *selection) analytics() {
	var calls []*sql.Call
	for _, e := range s.expressions() {
		calls = append(calls, findCalls(e, isAnalytic)...)
	}
	if len(calls) == 0 {
		if q := s.sel.Qualify; q != nil {
			panic(fail(q.Position(), "QUALIFY_REQUIRES_WINDOW_FUNCTION", "42903",
				"QUALIFY needs a function with OVER in its condition or in the select list; write WHERE or HAVING"))
		}
		return
	}

	qualify := findCalls(s.sel.Qualify, isAnalytic)
	s.b.clause = "an analytic function"
	defer func() { s.b.clause = "" }()

	// Calls with the same PARTITION BY and ORDER BY share an operator. placed holds the index of each call's operator,
	// and the index of the call within that operator.
	var nodes []*plan.Analytic
	var texts []string
	placed := map[*sql.Call][2]int{}
	for _, c := range calls {
		var call plan.AnalyticCall
		var node *plan.Analytic
		var text string
		s.bindWithoutAliases(c, "a function with OVER", "LATERAL_COLUMN_ALIAS_IN_WINDOW", func() {
			call, node, text = s.bindOverCall(c, slices.Contains(qualify, c))
		})
		if call.LooksAhead() { // such calls get an operator of their own
			text += " ahead"
		}
		at := slices.Index(texts, text)
		if at < 0 {
			at = len(nodes)
			nodes = append(nodes, node)
			texts = append(texts, text)
		}
		nodes[at].Calls = append(nodes[at].Calls, call)
		placed[c] = [2]int{at, len(nodes[at].Calls) - 1}
	}

	// Operators that look ahead hold rows back, so they come last.
	var last []*plan.Analytic
	first := slices.DeleteFunc(slices.Clone(nodes), func(n *plan.Analytic) bool {
		if n.LooksAhead() {
			last = append(last, n)
		}
		return n.LooksAhead()
	})
	sorted := append(first, last...)
	for c, p := range placed { // unordered: each is placed on its own
		placed[c] = [2]int{slices.Index(sorted, nodes[p[0]]), p[1]}
	}
	nodes = sorted

	s.stackAnalytics(nodes, placed, calls)
}

// bindOverCall binds one function with OVER. It also returns an operator for the OVER clause, still without calls, and
// the text of that clause. inQualify is set for a call in QUALIFY, which may use the aliases of the select list.
func (s *selection) bindOverCall(c *sql.Call, inQualify bool) (plan.AnalyticCall, *plan.Analytic, string) {
	if inQualify {
		s.b.names = s.names(false)
		defer func() { s.b.names = nil }()
	}
	spec := s.windowSpec(c.Over, 0)
	node, text := s.b.overNode(spec)
	call := s.b.analyticCall(c, spec, node)
	return call, node, text
}

// stackAnalytics stacks the operators on the relation, and tells the binder the result column of each call.
func (s *selection) stackAnalytics(nodes []*plan.Analytic, placed map[*sql.Call][2]int, calls []*sql.Call) {
	firstColumn := make([]int, len(nodes)) // the ordinal of each operator's first result column
	r := s.b.rel
	for i, n := range nodes {
		firstColumn[i] = r.width()
		out := r.with()
		for _, c := range n.Calls {
			out.attrs = append(out.attrs, attr{name: c.Name, typ: c.Type, hidden: true})
		}
		n.Input = r.node
		n.Out = out.schema(r.node.Schema().Time)
		out.node = n
		r = out
		s.a.mark(n, calls[0].Pos)
	}

	s.b.rel = r
	if s.b.calls == nil {
		s.b.calls = map[*sql.Call]expr.Expr{}
	}
	for _, c := range calls {
		p := placed[c]
		s.b.calls[c] = r.column(firstColumn[p[0]] + p[1])
	}
}

// windowSpec resolves the named window in OVER name and OVER (name ORDER BY …). depth counts the references that have
// been followed, to stop at a cycle.
func (s *selection) windowSpec(spec *sql.WindowSpec, depth int) *sql.WindowSpec {
	if spec.Ref == "" {
		return spec
	}
	for _, w := range s.sel.Windows {
		if !strings.EqualFold(w.Name, spec.Ref) || depth > len(s.sel.Windows) {
			continue
		}

		base := s.windowSpec(w.Spec, depth+1)
		out := *base
		if len(spec.Partition) > 0 {
			out.Partition = spec.Partition
		}
		if len(spec.Order) > 0 {
			out.Order = spec.Order
		}
		if spec.Frame != nil {
			out.Frame = spec.Frame
		}
		return &out
	}
	panic(fail(spec.Pos, "MISSING_WINDOW_SPECIFICATION", "42P20", "there is no WINDOW named `%s` in this query", spec.Ref))
}

// overNode binds PARTITION BY and ORDER BY.
func (b *binder) overNode(spec *sql.WindowSpec) (*plan.Analytic, string) {
	n := &plan.Analytic{Partition: b.bindAll(spec.Partition), ByPeriodKeys: b.a.byPeriodKeys()}
	for _, o := range spec.Order {
		n.Order = append(n.Order, plan.SortKey{Expr: b.bind(o.Expr), Desc: o.Desc, NullsFirst: o.NullsFirst})
	}
	return n, n.Over()
}

// analyticCall binds a function with OVER: its arguments, its frame and its result type.
func (b *binder) analyticCall(c *sql.Call, spec *sql.WindowSpec, n *plan.Analytic) plan.AnalyticCall {
	out := plan.AnalyticCall{Name: c.Name, IgnoreNulls: c.Nulls == "ignore"}
	if c.Distinct {
		panic(fail(c.Pos, "DISTINCT_WINDOW_FUNCTION_UNSUPPORTED", "0A000",
			"%s(DISTINCT …) OVER is not possible; compute the distinct values in a sub-query", c.Name))
	}
	if c.Filter != nil && (isAnalyticOnly(c.Name) || c.Name == "fold") {
		panic(unsupported(c.Pos, "FILTER on "+c.Name, "use CASE inside the argument"))
	}

	bound := b.analyticArgs(c)
	out.Frame = b.frame(c, spec, n)
	checkFrame(c, spec)

	if isAnalyticOnly(c.Name) {
		bindRanking(&out, c, bound, n)
		return out
	}
	if !agg.Exists(c.Name) {
		if expr.Exists(c.Name) {
			panic(fail(c.Pos, "UNSUPPORTED_EXPR_FOR_WINDOW", "42P20",
				"%s is neither an aggregate nor an analytic function: drop OVER", c.Name))
		}
		panic(b.unknownFunction(c))
	}

	if c.Filter != nil {
		bound = filteredArgs(c, bound, b.condition(c.Filter))
	}

	opt := agg.Options{IgnoreNulls: out.IgnoreNulls, Ordered: len(n.Order) > 0}
	f := out.Frame
	boundedRows := f.Rows && !f.StartUnbounded && !f.EndUnbounded
	if boundedRows && f.End.I == 0 {
		// The frame ends at the current row. The offset of PRECEDING is negative.
		opt.Before = -f.Start.I
	}
	if len(n.Order) > 0 && plan.IsTimestamp(n.Order[0].Expr.Type()) {
		opt.Time = n.Order[0].Expr
	}

	var err error
	b.a.require(agg.Since(c.Name), c.Pos, c.Name)
	out.Func, out.Args, err = agg.Lookup(c.Name, bound, opt)
	check(c.Pos, err)
	out.Type = out.Func.Result()
	return out
}

// analyticArgs binds the arguments of a function with OVER.
func (b *binder) analyticArgs(c *sql.Call) []expr.Expr {
	switch {
	case c.Name == "fold" && len(c.Args) == 2:
		start := b.bind(c.Args[0])
		return []expr.Expr{start, b.argument(c, []expr.Expr{start}, c.Args[1])}
	case c.Name == "count" && len(c.Args) == 1:
		if star, ok := c.Args[0].(*sql.Star); ok {
			return b.bindAll(b.countArgs(star, c))
		}
	}
	return b.bindAll(c.Args)
}

// checkFrame checks the OVER clause against the function. It refuses a frame if the function has a fixed one, an order
// if the function reads the whole partition, and nth_value without an order.
func checkFrame(c *sql.Call, spec *sql.WindowSpec) {
	f := spec.Frame
	switch c.Name {
	case "lag", "lead":
		if f != nil {
			panic(fail(f.Pos, "_LEGACY_ERROR_TEMP_1035", "", "%s looks at one row: it takes no frame", c.Name))
		}
	case "row_number", "rank", "dense_rank", "percent_rank", "cume_dist", "ntile", "fold":
		wantsRows := c.Name != "cume_dist" // cume_dist has a RANGE frame
		isFixedFrame := f == nil || (f.Rows == wantsRows && f.Start.Kind == sql.UnboundedPreceding && f.End.Kind == sql.CurrentRow)
		if !isFixedFrame {
			panic(fail(f.Pos, "_LEGACY_ERROR_TEMP_1036", "", "%s counts from the beginning of the partition: leave the frame out", c.Name))
		}
	case "nth_value":
		if len(spec.Order) == 0 {
			panic(fail(c.Pos, "WINDOW_FUNCTION_FRAME_NOT_ORDERED", "42601", "%s needs an order: write OVER (… ORDER BY …)", c.Name))
		}
	case "median", "percentile_cont", "percentile_disc":
		if len(spec.Order) > 0 || f != nil {
			panic(fail(c.Pos, "INVALID_WINDOW_SPEC_FOR_AGGREGATION_FUNC", "42601",
				"%s looks at the whole partition: leave ORDER BY and the frame out of OVER (…)", c.Name))
		}
	}
}

// filteredArgs turns FILTER into NULL arguments, which aggregates skip.
func filteredArgs(c *sql.Call, args []expr.Expr, cond expr.Expr) []expr.Expr {
	if len(args) == 0 { // count(*)
		args = []expr.Expr{expr.NewLiteral(column.Of(column.Int), column.I64(1))}
	}
	return append([]expr.Expr{call(c.Pos, "case", cond, args[0])}, args[1:]...)
}

// bindRanking checks the arguments of a function that exists only with OVER, such as row_number or lag, and sets its
// result type.
func bindRanking(out *plan.AnalyticCall, c *sql.Call, args []expr.Expr, n *plan.Analytic) {
	need := func(lo, hi int) {
		if len(args) < lo || len(args) > hi {
			panic(fail(c.Pos, "WRONG_NUM_ARGS.WITHOUT_SUGGESTION", "42605",
				"%s takes %d to %d arguments, not %d", c.Name, lo, hi, len(args)))
		}
	}

	if len(n.Order) == 0 && c.Name != "nth_value" {
		panic(fail(c.Pos, "_LEGACY_ERROR_TEMP_1037", "42K0E", "%s needs an order: write OVER (… ORDER BY …)", c.Name))
	}
	out.Args = args
	switch c.Name {
	case "row_number":
		need(0, 0)
		out.Type = column.Of(column.Int)
	case "rank", "dense_rank": // Spark accepts arguments, but ranks by ORDER BY anyway
		out.Type = column.Of(column.Int)
		out.Args = nil
	case "percent_rank":
		out.Type = column.Of(column.Double)
		out.Args = nil
	case "cume_dist":
		need(0, 0)
		out.Type = column.Of(column.Double)
	case "ntile":
		out.Type = column.Of(column.Int)
		need(0, 1)
		constantArg(c, args, 0)
	case "nth_value":
		need(2, 2)
		out.Type = args[0].Type()
		constantArg(c, args, 1)
	default: // lag, lead
		need(1, 3)
		out.Type = args[0].Type()
		constantArg(c, args, 1)
		if len(args) > 2 {
			t, ok := expr.CommonType(args[0].Type(), args[2].Type())
			if !ok {
				panic(fail(c.Pos, "DATATYPE_MISMATCH.DATA_DIFF_TYPES", "42K09",
					"%s: the default must have the type of the value, %s, not %s", c.Name, args[0].Type(), args[2].Type()))
			}
			out.Type = t
			out.Args[0] = checked(c.Pos)(expr.ImplicitCast(args[0], t))
			out.Args[2] = checked(c.Pos)(expr.ImplicitCast(args[2], t))
		}
	}
}

// constantArg checks that argument i, if there is one, is a constant integer. For ntile and nth_value it must be
// positive.
func constantArg(c *sql.Call, args []expr.Expr, i int) {
	if i >= len(args) {
		return
	}
	if !plan.IsConstant(args[i]) || !args[i].Type().Kind.IsIntegral() {
		panic(fail(c.Pos, "DATATYPE_MISMATCH.NON_FOLDABLE_INPUT", "42K09", "argument %d of %s must be a constant integer", i+1, c.Name))
	}
	d := datum(c.Pos, args[i])
	if (c.Name == "ntile" || c.Name == "nth_value") && (d.Null || d.I <= 0) {
		panic(fail(c.Pos, "DATATYPE_MISMATCH.VALUE_OUT_OF_RANGE", "42K09", "argument %d of %s must be positive", i+1, c.Name))
	}
}

// frame binds ROWS | RANGE BETWEEN; the default is the whole partition without
// ORDER BY, and RANGE UNBOUNDED PRECEDING (peers included) with it.
func (b *binder) frame(c *sql.Call, spec *sql.WindowSpec, n *plan.Analytic) plan.Frame {
	f := spec.Frame
	if c.Name == "fold" { // each of several rows with one time has a step and a result of its own
		return plan.Frame{Rows: true, StartUnbounded: true}
	}
	if f == nil || (isAnalyticOnly(c.Name) && c.Name != "nth_value") {
		return plan.Frame{StartUnbounded: true, EndUnbounded: len(n.Order) == 0}
	}

	out := plan.Frame{Rows: f.Rows}
	out.Start, out.StartUnbounded = b.frameBound(f, f.Start, n)
	out.End, out.EndUnbounded = b.frameBound(f, f.End, n)

	if f.Start.Kind == sql.UnboundedFollowing || f.End.Kind == sql.UnboundedPreceding {
		panic(fail(f.Pos, "DATATYPE_MISMATCH.SPECIFIED_WINDOW_FRAME_INVALID_BOUND", "42K09", "the frame ends before it starts"))
	}
	if !b.sameInterval(f) {
		panic(fail(f.Pos, "DATATYPE_MISMATCH.SPECIFIED_WINDOW_FRAME_DIFF_TYPES", "42K09",
			"the bounds of the frame are intervals of different types; write both with the same units"))
	}
	if f.Rows && !out.StartUnbounded && !out.EndUnbounded && out.Start.I > out.End.I {
		panic(fail(f.Pos, "DATATYPE_MISMATCH.SPECIFIED_WINDOW_FRAME_WRONG_COMPARISON", "42K09", "the frame ends before it starts"))
	}

	// Rows are numbered with 32 bits, so a larger offset selects the same rows, but may overflow when a position is added.
	if f.Rows && b.a.corrects(feature.FarFrames) {
		out.Start.I = min(out.Start.I, math.MaxInt32)
		out.End.I = min(out.End.I, math.MaxInt32)
	}
	return out
}

// sameInterval reports false if the frame starts at an interval and ends at an offset of another type.
func (b *binder) sameInterval(f *sql.Frame) bool {
	if f.Start.Offset == nil || f.End.Offset == nil {
		return true
	}
	start, err1 := b.try(f.Start.Offset)
	end, err2 := b.try(f.End.Offset)
	if err1 != nil || err2 != nil || (start.Type().Kind != column.IntervalDT && start.Type().Kind != column.IntervalYM) {
		return true
	}
	return start.Type().Equal(end.Type())
}

// frameBound binds one end of a frame. It returns the offset, which is negative for PRECEDING, and whether the end is
// unbounded.
func (b *binder) frameBound(f *sql.Frame, bound sql.Bound, n *plan.Analytic) (column.Datum, bool) {
	switch bound.Kind {
	case sql.UnboundedPreceding, sql.UnboundedFollowing:
		return column.Datum{}, true
	case sql.CurrentRow:
		return column.Datum{}, false
	}

	x := b.bind(bound.Offset)
	if bound.Kind == sql.Preceding {
		x = call(bound.Offset.Position(), "negative", x)
	}

	if !f.Rows {
		if len(n.Order) != 1 {
			panic(fail(f.Pos, "DATATYPE_MISMATCH.RANGE_FRAME_MULTI_ORDER", "42K09",
				"a RANGE frame with a distance needs exactly one ORDER BY expression"))
		}
		x = rangeOffset(f, x, n.Order[0].Expr.Type())
	} else if !x.Type().Kind.IsIntegral() {
		panic(fail(f.Pos, "DATATYPE_MISMATCH.SPECIFIED_WINDOW_FRAME_UNACCEPTED_TYPE", "42K09",
			"a ROWS frame counts rows: write an integer, not %s", x.Type()))
	}

	if !plan.IsConstant(x) {
		panic(fail(f.Pos, "DATATYPE_MISMATCH.SPECIFIED_WINDOW_FRAME_WITHOUT_FOLDABLE", "42K09", "the bounds of a frame must be constants"))
	}

	d := datum(f.Pos, x)
	if !f.Rows && n.Order[0].Expr.Type().Kind == column.Date && x.Type().Kind == column.IntervalDT {
		d.I /= 24 * 3600 * 1_000_000 // dates are compared in days
	}
	return d, false
}

// rangeOffset converts the offset of a RANGE frame to the type in which the sort keys are compared.
func rangeOffset(f *sql.Frame, x expr.Expr, key column.Type) expr.Expr {
	switch {
	case plan.IsTimestamp(key) && x.Type().Kind == column.IntervalDT:
		return x
	case key.Kind == column.Date && (x.Type().Kind == column.IntervalDT || x.Type().Kind.IsIntegral()):
		return x
	case key.Kind.IsNumeric() && x.Type().Kind.IsNumeric():
		return checked(f.Pos)(expr.Cast(x, key, false))
	}
	panic(fail(f.Pos, "DATATYPE_MISMATCH.RANGE_FRAME_INVALID_TYPE", "42K09",
		"a RANGE frame over %s cannot have an offset of type %s", key, x.Type()))
}
