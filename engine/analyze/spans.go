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

// This file plans the time-weighted aggregates. spanPlan has an example. The terms are:
//
//   - A span is the interval between two consecutive readings of a device.
//   - A step (expr.Step) gives times at which spans are cut, such as the edges of windows.
//   - A part is one piece of a cut span. It becomes a row of its own.
//   - A carried column is one that decides where a part counts, and that the part copies from the earlier reading.

// spanTable is the table qualifier of the columns that describe a part of a span.
const spanTable = "$between"

// These are the offsets of the columns of expr.SpanFields, which describe one part of a span.
const (
	partAt     = iota // the time at which the part begins
	partOf            // the number of the call that the part belongs to, from 1; 0 for the reading itself
	partAmount        // the growth of a counter, or the area under a value
	partLasted        // the duration as an interval
	partMicros        // the duration in µs
)

// spansOf collects the time-weighted aggregates of a SELECT, and the expressions that decide where a part of a span
// counts. It returns nil if there are no such aggregates, or if the query was declared before feature.SplitIntervals.
func (a *analyzer) spansOf(sel *sql.Select, order []sql.SortItem, sc scope) *spanPlan {
	s := &selection{sel: sel, order: order, items: sel.Items}
	b := &spanPlan{a: a, scope: sc, calls: s.timeWeightedCalls()}
	if len(b.calls) == 0 || !a.declared().Has(feature.SplitIntervals) {
		return nil
	}

	groups := s.groupExprs()
	if sel.GroupBy != nil && sel.GroupBy.All {
		groups = s.groupAll()
	}
	for _, e := range groups {
		b.groups = append(b.groups, s.resolveGroupItem(e))
	}

	if sel.Where != nil {
		b.conditions = append(b.conditions, sel.Where)
	}
	b.conditions = append(b.conditions, joinConditions(sel.From)...)
	for _, c := range b.calls {
		if c.Filter != nil {
			b.conditions = append(b.conditions, c.Filter)
		}
	}
	return b
}

func joinConditions(r sql.Relation) []sql.Expr {
	switch r := r.(type) {
	case *sql.Join:
		out := append(joinConditions(r.Left), joinConditions(r.Right)...)
		if r.On != nil {
			out = append(out, r.On)
		}
		return out
	case *sql.ParenRelation:
		return joinConditions(r.Rel)
	}
	return nil
}

// cutSpans cuts the spans of a relation in FROM, if the relation has all the columns that the calls read. Otherwise, or if
// p is nil or has already cut another relation, it returns r unchanged.
//
// The result has a row for each reading and a row for each part of a span. It is made by three operators: an Analytic
// that finds the previous reading, an Explode that emits the parts, and a Project that sets their columns.
func (p *spanPlan) cutSpans(r *rel) *rel {
	if p == nil || p.done {
		return r
	}

	b := &binder{a: p.a, scope: p.scope, rel: r, clause: aggregateArgument}
	time, args, ok := p.arguments(b)
	if !ok {
		return r
	}

	p.done = true
	pos := p.calls[0].Pos
	at := r.column(time)
	x := &spanCutter{spanPlan: p, b: b, time: time}
	x.collectDependencies()

	// Partition by device. The key columns are the same in both readings of a span, so they need not be carried.
	onlyCounters := !slices.ContainsFunc(p.calls, func(c *sql.Call) bool { return !isCounter(c) })
	device, instrument := p.a.deviceKey(r, time, x.grouped, onlyCounters)
	n := &plan.Analytic{Input: b.rel.node, Partition: device, Order: []plan.SortKey{{Expr: at, NullsFirst: true}}}
	isIgnored := instrument >= 0 && !slices.Contains(x.carried, instrument) // the query neither groups nor filters by it
	n.OptionalLastKey = isIgnored && !plan.IsStreaming(n)
	x.carried = slices.DeleteFunc(x.carried, func(i int) bool {
		return slices.ContainsFunc(n.Partition, func(k expr.Expr) bool { return k.String() == r.column(i).String() })
	})
	x.bounds = p.a.liftRange(r.node, time)

	// Each call looks back at the previous reading that has a value.
	out := b.rel.with()
	spans := make([]expr.Span, len(p.calls))
	var lastReadings []plan.AnalyticCall
	for i, c := range p.calls {
		s := x.span(c, args[i])
		if n.OptionalLastKey && isCounter(c) {
			n.Counters = append(n.Counters, len(n.Calls))
		}
		for _, back := range x.lookBack(c.Pos, s.Value, p.a.adHoc && !plan.IsStreaming(n)) {
			n.Calls = append(n.Calls, back)
			out.attrs = append(out.attrs, attr{name: "lag", typ: back.Type, hidden: true})
			s.Before = append(s.Before, out.column(len(out.attrs)-1))
		}
		lastReadings = append(lastReadings, x.lastReading(s)...)
		spans[i] = s
	}

	for _, c := range lastReadings {
		n.Calls = append(n.Calls, c)
		out.attrs = append(out.attrs, attr{name: c.Name, typ: c.Type, hidden: true})
	}

	n.Out = out.schema(n.Input.Schema().Time)
	out.node = n
	p.a.mark(n, pos)

	var parts []attr
	for _, f := range expr.SpanFields {
		parts = append(parts, attr{table: spanTable, name: f.Name, typ: f.Type, hidden: true})
	}

	// The client's time range applies to the parts, so spans are also cut at its ends.
	var inRange expr.Expr
	if bounds := x.bounds; bounds != nil {
		n.Needed = &plan.Neighbours{From: bounds.From, To: bounds.To, NoPredecessor: bounds.NoPredecessor}
		for _, s := range spans {
			n.Needed.Values = append(n.Needed.Values, s.Value)
		}
		started, notEnded := rangeConditions(pos, bounds, at)
		inRange = call(pos, "and", started, notEnded)
		x.steps = append(x.steps, expr.Steps(inRange, at)...)
		out = out.over(&plan.Filter{Input: out.node, Cond: started}) // earlier readings only serve as predecessors
	}

	cut := p.a.exploded(out, &plan.Explode{Array: expr.NewSpans(at, spans, x.steps, x.session), Inline: true, Late: true,
		ClosesPeriods: p.a.closesPeriods, Time: time}, pos, parts...)
	out = x.withoutRepeats(pos, x.project(cut, spans))
	if inRange != nil {
		out = out.over(&plan.Filter{Input: out.node, Cond: inRange})
	}
	return out
}

// arguments binds the arguments of the calls, and returns the ordinal of their time column. ok is false if the relation
// lacks a column that they read, or if no common TIMESTAMP column is found.
func (p *spanPlan) arguments(b *binder) (time int, args [][]expr.Expr, ok bool) {
	time = -1
	unusable := false // whether the time of any call is not the common column
	err := expr.Try(func() {
		for _, c := range p.calls {
			bound := b.bindAll(c.Args)
			args = append(args, bound)
			at, plain := expr.ColumnOrdinal(bound[1])
			if !plain || bound[1].Type().Kind != column.Timestamp || (time >= 0 && at != time) {
				at = -1
				unusable = true
			}
			time = at
		}
	})

	// Before feature.SpanTimes, a later call with a usable time column imposed it on the earlier calls.
	if unusable && p.a.corrects(feature.SpanTimes) {
		return time, args, false
	}

	return time, args, err == nil && time >= 0 && time < b.rel.width()
}

// spanCutter holds the state of a spanPlan while it cuts the spans of one relation.
type spanCutter struct {
	*spanPlan
	b      *binder
	time   int            // ordinal of the time column
	bounds *sql.TimeRange // the client's time range, or nil

	steps   []expr.Step // the times at which spans are cut
	session bool        // GROUP BY has session_window, so spans are not cut

	// grouped has the carried columns of GROUP BY.
	grouped groupColumns
	// carried lists the columns that a part takes from the earlier reading.
	carried []int
	// timeColumns maps each column that a sub-query computed from the time to its expression, which is evaluated again for
	// each part.
	timeColumns map[int]expr.Expr
}

// collectDependencies collects the steps and the columns from all expressions that decide where a part counts.
func (x *spanCutter) collectDependencies() {
	x.timeColumns = map[int]expr.Expr{}
	for i, e := range slices.Concat(x.groups, x.conditions) {
		x.inspect(e, i < len(x.groups))
	}
}

// inspect collects the steps and the columns of one expression. group is set if it comes from GROUP BY. If the expression
// cannot be bound over this relation alone, its operands are examined instead.
func (x *spanCutter) inspect(e sql.Expr, group bool) {
	if c, ok := e.(*sql.Call); ok && isTimeWindow(c) {
		x.session = x.session || c.Name == "session_window"
		if x.session || expr.Try(func() { x.addWindowSteps(x.b.timeWindow(c)) }) == nil {
			return
		}
	}

	// Binding a sub-query widens the relation, so an unchanged width means that e has none.
	probe := *x.b
	if bound, err := probe.try(e); err == nil && probe.rel.width() == x.b.rel.width() {
		for _, c := range expr.Columns(nil, bound) {
			x.addColumn(c, group)
		}
		if group {
			x.grouped.names = append(x.grouped.names, namesIn(bound)...)
		}
		x.steps = append(x.steps, expr.Steps(x.inlineTimeColumns(bound), x.b.rel.column(x.time))...)
		return
	}

	for _, part := range children(e) {
		x.inspect(part, group)
	}
}

// addWindowSteps adds the steps at which the windows of w begin or end.
func (x *spanCutter) addWindowSteps(w *plan.TimeAssign) {
	// Windows begin and end at multiples of the greatest common divisor of their size and slide.
	every := w.Slide
	rest := w.Size
	for rest != 0 {
		every, rest = rest, every%rest
	}

	if i, plain := expr.ColumnOrdinal(w.Time); plain && i == x.time {
		x.steps = append(x.steps, expr.Every(every, w.Start))
		return
	}
	bucket := call(sql.Pos{}, "time_bucket",
		expr.NewLiteral(column.Of(column.IntervalDT), column.I64(every)), w.Time, expr.NewLiteral(timestampType(), column.I64(w.Start)))
	x.steps = append(x.steps, expr.Steps(x.inlineTimeColumns(bucket), x.b.rel.column(x.time))...)
}

// addColumn records a column that decides where a part counts. A part either computes it from its own time, or carries it
// from the earlier reading.
func (x *spanCutter) addColumn(i int, group bool) {
	if i == x.time || slices.Contains(x.carried, i) || x.timeColumns[i] != nil {
		return
	}

	if made := x.asFunctionOfTime(i); made != nil {
		x.timeColumns[i] = made
		return
	}

	x.carried = append(x.carried, i)
	if plan.IsWindow(x.b.rel.attrs[i].typ) {
		x.refuseWindow(i)
	} else if group {
		x.grouped.read = append(x.grouped.read, i)
	}
}

func isCounter(c *sql.Call) bool { return c.Name == "counter_increase" || c.Name == "rate_per_second" }

// refuseWindow refuses a window that a sub-query made, because its edges are not known here. Counters are exempt: their
// growth counts in the window of the earlier reading.
func (x *spanCutter) refuseWindow(i int) {
	for _, c := range x.calls {
		if !isCounter(c) {
			panic(fail(c.Pos, "UNSUPPORTED_FEATURE", "0A000",
				"%s is divided between windows, so `%s` cannot come from a sub-query; write its expression in GROUP BY",
				c.Name, x.b.rel.attrs[i].name))
		}
	}
}

// asFunctionOfTime returns column i as an expression over the time column, if a sub-query computed it from the time alone.
// Otherwise it returns nil.
func (x *spanCutter) asFunctionOfTime(i int) expr.Expr {
	r := x.b.rel

	// Both columns must come from the same operator, and the time must be the only column that made reads there.
	from, made, _ := plan.Origin(r.node, r.column(i))
	timeFrom, time, _ := plan.Origin(r.node, r.column(x.time))
	at, plain := expr.ColumnOrdinal(time)
	if from == nil || from != timeFrom || !plain || !slices.Equal(slices.Compact(expr.Columns(nil, made)), []int{at}) {
		return nil
	}

	return expr.Rewrite(made, func(e expr.Expr) expr.Expr {
		if _, column := expr.ColumnOrdinal(e); column {
			return r.column(x.time)
		}
		return e
	})
}

// inlineTimeColumns replaces the columns in e that were computed from the time by their expressions.
func (x *spanCutter) inlineTimeColumns(e expr.Expr) expr.Expr {
	return expr.Rewrite(e, func(e expr.Expr) expr.Expr {
		if i, column := expr.ColumnOrdinal(e); column && x.timeColumns[i] != nil {
			return x.timeColumns[i]
		}
		return e
	})
}

// span describes what a call sums, except for Before.
func (x *spanCutter) span(c *sql.Call, args []expr.Expr) expr.Span {
	to := func(i int, t column.Type) expr.Expr {
		value := checked(c.Args[i].Position())(expr.ImplicitCast(args[i], t))
		return nullOutside(value, x.bounds, x.b.rel.column(x.time))
	}

	s := expr.Span{}
	switch c.Name {
	case "state_duration":
		s.Kind = expr.State
		s.Value = to(0, boolType())
	case "integral", "time_weighted_avg":
		s.Kind = interpolationOf(c, args)
		s.Value = to(0, column.Of(column.Double))
	default: // counter_increase, rate_per_second
		s.Whole = args[0].Type().Kind.IsIntegral()
		s.Timed = c.Name == "rate_per_second"
		s.Value = to(0, column.Of(column.Double))
		if len(args) > 2 {
			s.Modulus = to(2, column.Of(column.Double))
		}
	}
	return s
}

// lookBack returns the calls whose results are expr.Span.Before: the time, the value and the carried columns of the
// previous reading that has a value. If separate is set, each has a call of its own. Otherwise they are one struct, as
// the stored plans and states of tables have them.
func (x *spanCutter) lookBack(pos sql.Pos, value expr.Expr, separate bool) (calls []plan.AnalyticCall) {
	members := []expr.Expr{x.b.rel.column(x.time), value}
	names := []string{"time", "value"}
	for _, i := range x.carried {
		members = append(members, x.b.rel.column(i))
		names = append(names, x.b.rel.attrs[i].name)
	}

	frame := plan.Frame{StartUnbounded: true}
	if separate {
		for _, m := range members {
			calls = append(calls, plan.AnalyticCall{Name: plan.Previous, Args: []expr.Expr{m, value}, Frame: frame, Type: m.Type()})
		}
		return calls
	}

	var fields []expr.Expr
	for i, m := range members {
		fields = append(fields, stringLiteral(names[i]), m)
	}
	reading := call(pos, "case", call(pos, "isnotnull", value), call(pos, "named_struct", fields...))
	return []plan.AnalyticCall{{Name: "lag", Args: []expr.Expr{reading}, IgnoreNulls: true, Frame: frame, Type: reading.Type()}}
}

// interpolationOf returns the interpolation between two readings that the optional third argument selects.
func interpolationOf(c *sql.Call, args []expr.Expr) expr.SpanKind {
	if len(args) < 3 {
		return expr.Area
	}

	if d, constant := expr.Constant(expr.Fold(args[2])); constant {
		switch strings.ToLower(d.S) {
		case "linear":
			return expr.Area
		case "last", "locf":
			return expr.Steady
		}
	}
	panic(fail(c.Args[2].Position(), "DATATYPE_MISMATCH.NON_FOLDABLE_INPUT", "42K09",
		"the third argument of %s is the interpolation between two readings: 'linear', "+
			"a line from one value to the next, or 'last', the last value", c.Name))
}

// project sets the columns of each part. The time becomes the start of the part, columns that depend on the time are
// computed from that, and carried columns come from the earlier reading.
func (x *spanCutter) project(cut *rel, spans []expr.Span) *rel {
	pos := x.calls[0].Pos
	first := cut.width() - len(expr.SpanFields)
	at := cut.column(first + partAt)
	of := cut.column(first + partOf)
	exprs := cut.columns()
	attrs := slices.Clone(cut.attrs)

	exprs[x.time] = at
	for i, made := range x.timeColumns { // unordered: each column on its own
		exprs[i] = expr.Rewrite(made, func(e expr.Expr) expr.Expr {
			if _, column := expr.ColumnOrdinal(e); column {
				return at
			}
			return e
		})
	}

	// In Before, the carried columns follow the two fields time and value.
	for k, i := range x.carried {
		var cases []expr.Expr
		for j, s := range spans {
			cases = append(cases, call(pos, "=", of, number(j+1)), s.Earlier(2+k))
		}
		exprs[i] = call(pos, "case", append(cases, exprs[i])...)
	}

	out := cut.project(exprs, attrs)
	if t := cut.node.Schema().Time; t == x.time {
		out.node.Schema().Time = t
	}
	return out
}

// spanColumns returns the ordinal of the first column of expr.SpanFields. ok is false if the relation's spans have not been
// cut.
func (r *rel) spanColumns() (first int, ok bool) {
	first = slices.IndexFunc(r.attrs, func(a attr) bool { return a.table == spanTable })
	return first, first >= 0
}

// sumSpanParts fills s.sums from the parts of spans in the relation. It reports false if the relation has no such parts.
func (s *selection) sumSpanParts() bool {
	r := s.b.rel
	first, ok := r.spanColumns()
	if !ok {
		return false
	}

	f := func(name string, args ...expr.Expr) expr.Expr { return call(s.sel.Pos, name, args...) }
	of := r.column(first + partOf)
	s.spansCut = true
	s.isReading = f("=", of, number(0))

	for i, c := range s.timeWeightedCalls() {
		mine := f("=", of, number(i+1))
		amount := f("case", mine, r.column(first+partAmount))
		lasted := r.column(first + partLasted)
		micros := f("case", mine, r.column(first+partMicros))
		switch c.Name {
		case "state_duration":
			// A reading with a value adds 0, so that a state that never held has the duration 0 rather than NULL.
			none := expr.NewLiteral(lasted.Type(), column.I64(0))
			s.a.succeeds(func() {
				s.sums[c] = []expr.Expr{f("case", mine, lasted, f("and", s.isReading, f("isnotnull", s.b.bind(c.Args[0]))), none)}
			})
		case "counter_increase", "integral":
			s.sums[c] = []expr.Expr{amount}
		default: // rate_per_second, time_weighted_avg
			s.sums[c] = []expr.Expr{amount, micros}
		}
	}
	return true
}
