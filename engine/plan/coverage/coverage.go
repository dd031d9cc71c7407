// Package coverage works out which result rows of a continuous query are exact when its input is complete only from
// some event time on.
//
// For example, if the readings begin at 10:00:30, the one-minute windows from 10:01 on are exact, or "covered". The
// analysis looks only at plans, and errs on the safe side: an operator that it cannot reason about makes the result
// partial.
package coverage

import (
	"math"
	"slices"

	"signalbox/engine/agg"
	"signalbox/engine/column"
	"signalbox/engine/expr"
	"signalbox/engine/plan"
	"signalbox/engine/plan/window"
)

// Of walks a plan from its scans upwards, and each operator adjusts a Rows. Besides the Start of the covered rows, a
// Rows has a "clock" for each column: a function from the event time of a reading to the value of that column. Clocks
// show where the groups of an operator begin. In the example above, the clock of the window column next changes at
// 10:01, so the aggregate moves Start there; see alignToGroup.

// Complete is the Start of rows that lack no input.
const Complete = math.MinInt64

// longestPeriod bounds the search for the end of a window or calendar period, in µs (142 years).
const longestPeriod = 1 << 52

// longestSession is how long a session is assumed to last at most, in µs.
const longestSession = 24 * 3600 * 1_000_000

// Rows describes which output rows of an operator are covered, and how their columns follow event time.
type Rows struct {
	// Start is the event time (µs) from which rows are covered: those that begin at or after it have all their input.
	Start int64
	// Partial means that some rows after Start also depend on missing input, as with lag.
	Partial bool
	// Cumulative means that all rows depend on missing input, as with an all-time total or a running sum.
	Cumulative bool
	// Reach is how far (µs) the beginning of a row may lie before or after a reading that changes the row.
	Reach int64
	// Current means that the rows are a current state, not a record of time that has passed.
	Current bool
	// Assumed means that the query declares a column to be event time that is not known to follow the event time of its
	// stream.
	Assumed bool
	// Overhang is how far (µs) after Start the assumed event time may lie in a row that began before Start. The end of
	// a session is an example.
	Overhang int64

	// The caller sets the next four options on the sources, and Of passes them up the plan.

	// Approximate asks only how old the rows are. A column such as max(time) then stands for its window, and rankings
	// keep the time of their partition. Such values cannot separate covered rows from others.
	Approximate bool
	// WholePartitions means that each partition of an OVER has all its input, including the input from before Start.
	WholePartitions bool
	// Shifts accounts for joins of one period with another. Retention does not set it, and so ignores such joins.
	Shifts bool
	// Spans gives each span of a time-weighted aggregate the time of the reading that ends the span.
	Spans bool

	clocks []clock // one for each output column
}

// clock maps an event time to the value that a column has for a reading at that time. The mapping never decreases. For
// example, the clock of date_trunc('HOUR', time) maps 10:17 to 10:00. A column that does not follow event time has the
// zero clock.
type clock struct {
	value func(t int64) int64 // for a window column, it returns the start of the window
	end   func(t int64) int64 // returns the end of the window; nil for other columns
}

// Source describes a relation that has all its rows from the event time start on.
func Source(s *column.Schema, start int64) Rows {
	r := Rows{Start: start, clocks: make([]clock, len(s.Fields))}
	if s.Time >= 0 {
		r.clocks[s.Time].value = func(t int64) int64 { return t }
	}
	return r
}

// Of analyses a plan. now is the time that now() returns; scan describes the relations that the plan reads.
func Of(n plan.Node, now int64, scan func(*plan.Scan) Rows) Rows {
	if s, ok := n.(*plan.Scan); ok {
		return scan(s)
	}

	r := Rows{Start: Complete}
	for i, input := range plan.Inputs(n) {
		in := Of(input, now, scan)
		r.Start = max(r.Start, in.Start)
		r.Reach = max(r.Reach, in.Reach)
		r.Cumulative = r.Cumulative || in.Cumulative
		r.Partial = r.Partial || in.Partial
		r.Current = r.Current || in.Current
		r.Assumed = r.Assumed || in.Assumed
		r.Overhang = max(r.Overhang, in.Overhang)
		r.Approximate = r.Approximate || in.Approximate
		r.WholePartitions = r.WholePartitions || in.WholePartitions
		r.Shifts = r.Shifts || in.Shifts
		r.Spans = r.Spans || in.Spans

		// The branches of a union share their columns. Other inputs lie side by side, and static inputs have no clocks.
		switch _, union := n.(*plan.Union); {
		case union && i > 0:
			r.intersect(in.clocks)
		case plan.IsStreaming(input):
			r.clocks = append(r.clocks, in.clocks...)
		default:
			r.clocks = append(r.clocks, make([]clock, len(in.clocks))...)
		}
	}

	r.applyOperator(n, now)

	// Columns that the operator appended without a clock get the zero clock.
	clocks := make([]clock, len(n.Schema().Fields))
	copy(clocks, r.clocks)
	r.clocks = clocks
	return r
}

// intersect clears the clock of each column that has no clock in another branch of a union.
func (r *Rows) intersect(other []clock) {
	for i := range r.clocks {
		if other[i].value == nil {
			r.clocks[i] = clock{}
		}
	}
}

// applyOperator turns the description of an operator's input into that of its output.
func (r *Rows) applyOperator(n plan.Node, now int64) {
	switch n := n.(type) {
	case *plan.Union, *plan.Sort:
	case *plan.Explode:
		// A Late Explode turns the spans of a time-weighted aggregate into rows; see Rows.Spans.
		if n.Late && r.Spans {
			r.clocks = append(r.clocks, clock{value: func(t int64) int64 { return t }})
		}
	case *plan.Project:
		r.clocks = r.clocksOf(n.Exprs)
	case *plan.Watermark:
		if n.Expr != nil {
			r.clocks = append(r.clocks, r.clockOf(n.Expr))
		}
		if r.clocks[n.Time].value == nil { // the query declares this column to be event time
			r.Assumed = true
			r.Overhang = r.Reach
			r.clocks[n.Time].value = func(t int64) int64 { return t }
		}
	case *plan.Filter:
		// A fading filter drops rows as now() advances. Once it would have dropped all missing readings, nothing is
		// missing.
		if n.Fades && r.Start != Complete && hasFaded(n, r.Start-1, now) {
			r.Start = Complete
		} else if n.Fades {
			r.Replace()
		}
	case *plan.TimeAssign:
		r.applyTimeAssign(n)
	case *plan.Aggregate:
		r.applyAggregate(n)
	case *plan.Analytic:
		r.applyAnalytic(n)
	case *plan.Dedup:
		r.delay(n.Delay)
		if n.EventKey < 0 {
			r.markCumulative()
		}
	case *plan.Join:
		r.applyJoin(n)
	case *plan.Recompute:
		if !r.Approximate {
			r.Replace()
		}
	default:
		r.markCumulative()
	}
}

// Certain returns a copy whose Start is moved past the rows that may lack input because of Overhang.
func (r Rows) Certain() Rows {
	if r.Start != Complete {
		r.Start += r.Overhang
	}
	return r
}

// Replace marks the rows as a current state, such as the latest value of each device. Such a result can only be
// replaced as a whole and not by time range, so its columns lose their clocks.
func (r *Rows) Replace() {
	r.markCumulative()
	r.Current = true
	r.clocks = make([]clock, len(r.clocks))
}

// markCumulative records that an operator keeps state over all its input, so that missing input affects every row.
func (r *Rows) markCumulative() {
	if r.Start != Complete {
		r.Partial = true
		r.Cumulative = true
	}
}

// applyAnalytic accounts for window functions (OVER).
func (r *Rows) applyAnalytic(n *plan.Analytic) {
	cumulative := func(c plan.AnalyticCall) bool {
		return c.Name != "lag" && c.Name != "lead" && (c.Func == nil || c.Frame.StartUnbounded)
	}

	switch {
	case r.Approximate && r.alignToGroup(r.clocksOf(n.Partition)):
		// The partitions are periods, and the rows keep their clocks.
	case plan.LiveRows(n):
		r.Replace()
	case r.alignToGroup(r.clocksOf(n.Partition)), r.WholePartitions:
		// Each partition from Start on has all its input.
	case slices.ContainsFunc(n.Calls, cumulative):
		r.markCumulative()
	case r.Start != Complete:
		r.Partial = true
	}
}

// delay accounts for rows that depend on input up to d µs before them.
func (r *Rows) delay(d int64) {
	r.Reach += d
	if r.Start != Complete {
		r.Start += d
	}
}

// applyTimeAssign accounts for the assignment of rows to time windows or sessions, and appends the clock of the new
// column.
func (r *Rows) applyTimeAssign(n *plan.TimeAssign) {
	at := r.clockOf(n.Time).value
	switch {
	case at == nil:
		// The windows are not based on event time, so their column has no clock.
	case n.Kind == plan.TimeWindow:
		spec := window.Spec{Size: n.Size, Slide: n.Slide, Start: n.Start}
		r.Reach += max(0, n.Size-n.Slide)
		start := func(t int64) int64 { return spec.Last(at(t)) }
		r.clocks = append(r.clocks, clock{start, func(t int64) int64 { return start(t) + n.Size }})
	default: // sessions
		r.Reach += longestSession
		if gap, fixed := expr.Constant(n.Gap); fixed {
			r.delay(gap.I)
		} else {
			r.markCumulative()
		}
		r.clocks = append(r.clocks, clock{value: at})
	}
}

// applyAggregate accounts for a GROUP BY. Unless a key divides event time into periods, the groups are a current state.
func (r *Rows) applyAggregate(n *plan.Aggregate) {
	input := *r
	r.clocks = r.clocksOf(n.Keys)
	periods := r.clocks
	if n.Computed {
		periods = []clock{{value: n.Ends()}}
	}

	if r.Current || !r.alignToGroup(periods) {
		r.Replace()
	} else if r.Approximate {
		r.clocks = append(r.clocks, input.pickedTimes(n.Calls, r.clocks)...)
	}
}

// pickedTimes returns a clock for each aggregate call. A call that picks the time of one row of its group, such as
// max(time), gets the value for the beginning of the group, and other calls get the zero clock. All groups are assumed
// to be as long as the one at Start.
func (r *Rows) pickedTimes(calls []plan.AggCall, keys []clock) []clock {
	key, end := r.finest(keys)
	if key < 0 || r.Start == Complete {
		return nil
	}

	// Model the groups as tumbling windows that are aligned with the group that contains the time just before Start.
	length := end - beginning(keys[key], r.Start-1)
	groups := window.Spec{Size: length, Slide: length, Start: end % length}

	out := make([]clock, len(calls))
	for i, c := range calls {
		if agg.PicksRow(c.Func.Name()) {
			if own := r.clockOf(c.Args[0]).value; own != nil && c.Filter == nil {
				out[i].value = func(t int64) int64 { return own(groups.Last(t)) }
			}
		}
	}
	return out
}

// beginning returns the first event time at which a clock has the value that it has at t.
func beginning(c clock, t int64) int64 { return firstTimeAtLeast(c.value, c.value(t), t) }

// firstTimeAtLeast returns the first event time between 0 and hi at which a clock is at least value, or hi if there is
// none.
func firstTimeAtLeast(clock func(int64) int64, value, hi int64) int64 {
	for lo := int64(0); lo < hi; {
		if mid := lo + (hi-lo)/2; clock(mid) < value {
			lo = mid + 1
		} else {
			hi = mid
		}
	}
	return hi
}

// applyJoin accounts for a join of two streams. Missing input has a limited effect only if the join has a time range or
// matches periods.
func (r *Rows) applyJoin(n *plan.Join) {
	if !plan.IsStreaming(n.Left) || !plan.IsStreaming(n.Right) {
		return
	}

	shift := r.keyShift(n)
	if b := n.Bound; b != nil && b.HasLo && b.HasHi {
		r.delay(max(b.Hi, -b.Lo))
	} else if !r.alignToGroup(r.clocksOf(n.LeftKeys)) {
		r.markCumulative()
	} else if r.Shifts {
		r.delay(shift)
	}
}

// keyShift returns the distance (µs) between the readings whose periods a join matches. For "the same hour yesterday"
// it is one day.
func (r *Rows) keyShift(n *plan.Join) (shift int64) {
	other := Rows{clocks: r.clocks[len(n.Left.Schema().Fields):]}
	right := other.clocksOf(n.RightKeys)
	for i, left := range r.clocksOf(n.LeftKeys) {
		if left.value != nil && right[i].value != nil {
			shift = max(shift, Distance(left.value, right[i].value, max(r.Start, earliestProbeTime)))
		}
	}
	return shift
}

// earliestProbeTime (µs, in September 2001) stands in for a Start that is too early to look back from.
const earliestProbeTime = 1_000_000_000 * 1_000_000

// Distance returns how much earlier or later (µs) one clock reaches the values that the other clock has at time t.
func Distance(a, b func(int64) int64, t int64) (distance int64) {
	for _, value := range []int64{a(t), b(t)} {
		d := firstTimeAtLeast(a, value, t+longestPeriod) - firstTimeAtLeast(b, value, t+longestPeriod)
		distance = max(distance, d, -d)
	}
	return distance
}

// alignToGroup moves Start forward to the beginning of the first whole group of rows with equal keys. It reports
// whether a key advances with event time, so that the groups end. If none does, Start is unchanged.
func (r *Rows) alignToGroup(keys []clock) bool {
	i, start := r.finest(keys)
	if i >= 0 {
		r.Start = start
	}
	return i >= 0
}

// finest returns the index of the clock that is the first to take a new value at or after Start, and the event time at
// which it does. The index is -1 if no clock advances. If Start is Complete, it returns the first column that has a
// clock.
func (r *Rows) finest(clocks []clock) (best int, at int64) {
	if r.Start == Complete {
		return slices.IndexFunc(clocks, func(c clock) bool { return c.value != nil }), Complete
	}

	best = -1
	at = r.Start + longestPeriod
	for i, c := range clocks {
		if c.value == nil {
			continue
		}

		// Search by bisection, and only up to the earliest change found so far.
		before := c.value(r.Start - 1)
		lo := r.Start
		hi := at
		for lo < hi {
			if mid := lo + (hi-lo)/2; c.value(mid) > before {
				hi = mid
			} else {
				lo = mid + 1
			}
		}
		if lo < at {
			best = i
			at = lo
		}
	}

	return best, at
}

// Boundary finds a column that separates the covered rows from older ones. In covered rows the column is at least from,
// and they begin at the event time start or later. ordinal is -1 if the result has no such column.
func (r *Rows) Boundary() (ordinal int, from, start int64) {
	ordinal, start = r.finest(r.clocks)
	if ordinal >= 0 {
		from = r.clocks[ordinal].value(start)
	}
	return ordinal, from, start
}

// Value returns the value that a column has for an event time. The column must follow event time, as the one from
// Boundary does.
func (r *Rows) Value(ordinal int, t int64) int64 { return r.clocks[ordinal].value(t) }

// Clock returns the function that Value evaluates for a column, or nil if the column does not follow event time.
func (r *Rows) Clock(ordinal int) func(t int64) int64 { return r.clocks[ordinal].value }

// Step returns the value that a column has just before Start, and the event time at which it next rises.
func (r *Rows) Step(ordinal int) (value, until int64, rises bool) {
	found, until := r.finest(r.clocks[ordinal : ordinal+1])
	if found < 0 || r.Start == Complete {
		return 0, 0, false
	}
	return r.Value(ordinal, r.Start-1), until, true
}

// FirstCovered returns the value that the column of Boundary has in the first row with all its input. Lower values may
// belong to the shorter windows of an earlier query.
func (r *Rows) FirstCovered(ordinal int) int64 {
	_, start := r.finest(r.clocks[ordinal : ordinal+1])
	return max(r.Value(ordinal, start), r.Value(ordinal, r.Start-1)+1)
}

func (r *Rows) clocksOf(list []expr.Expr) []clock {
	out := make([]clock, len(list))
	for i, e := range list {
		if e != nil {
			out[i] = r.clockOf(e)
		}
	}
	return out
}

// clockOf returns the clock of an expression. It is the zero clock unless the expression reads exactly one column, that
// column has a clock, and the expression rises with it.
func (r *Rows) clockOf(e expr.Expr) clock {
	columns := slices.Compact(expr.Columns(nil, e))
	if len(columns) != 1 {
		return clock{}
	}

	in := r.clocks[columns[0]]
	if _, plain := expr.ColumnOrdinal(e); plain || in.value == nil {
		return in
	}

	// Treat window.start or window.end as a column of its own, whose clock is inner.
	inner := in.value
	e = expr.Rewrite(e, func(x expr.Expr) expr.Expr {
		edge, ok := expr.FieldOrdinal(x)
		if !ok || !plan.IsWindow(x.Children()[0].Type()) {
			return x
		}
		if edge == 1 { // window.end
			inner = in.end
		}
		return expr.NewColumn(columns[0], "edge", x.Type())
	})

	outer, rises := expr.Earliest(e)
	if !rises || inner == nil {
		return clock{}
	}
	return clock{value: func(t int64) int64 { return outer(inner(t)) }}
}

// hasFaded reports whether a filter such as time > now() - INTERVAL 5 MINUTES no longer passes a reading of time t.
func hasFaded(f *plan.Filter, t, now int64) bool {
	at := func(t int64) expr.Expr { return expr.NewLiteral(column.Of(column.Timestamp), column.I64(t)) }
	_, lasts, _ := plan.Timed(f)

	return slices.ContainsFunc(lasts, func(cond expr.Expr) bool {
		d, err := expr.EvalDatum(expr.Rewrite(cond, func(x expr.Expr) expr.Expr {
			if _, isColumn := expr.ColumnOrdinal(x); isColumn {
				return at(t)
			} else if expr.IsNow(x) {
				return at(now)
			}
			return x
		}))
		return err == nil && !d.Null && d.I == 0
	})
}
