package analyze

import (
	"slices"
	"strings"

	"signalbox/engine/column"
	"signalbox/engine/expr"
	"signalbox/engine/plan"
	"signalbox/engine/sql"
)

// timeWeighted plans the time-weighted aggregates, by filling s.sums. Normally a spanPlan has already cut the intervals
// between readings into parts.
//
// The rest of this file is the fallback for tables that were declared before feature.SplitIntervals, and for queries
// whose time is not a column of their relation. It computes a sum over lag(…) OVER (PARTITION BY the other keys of
// GROUP BY ORDER BY time). The growth of a counter between two windows then belongs to the later window.
func (s *selection) timeWeighted() {
	s.sums = map[*sql.Call][]expr.Expr{}
	if s.sumSpanParts() {
		return
	}

	var states []*sql.Call
	for _, e := range s.expressions() {
		for _, c := range findCalls(e, isTimeWeighted) {
			if s.a.succeeds(func() { s.sums[c] = s.difference(c) }) && c.Name == "state_duration" {
				states = append(states, c)
			}
		}
	}

	if len(states) > 0 {
		s.divideStates(states)
	}
}

// divideStates cuts the interval between two readings at the starts of windows, so that each window gets its share of a
// state, even if it has no reading. states are the calls of state_duration. No other aggregate counts the rows of these
// parts.
func (s *selection) divideStates(states []*sql.Call) {
	time := s.b.bind(states[0].Args[1])
	step, start := s.grid(states[0], time)
	at, plain := expr.ColumnOrdinal(time)
	for _, c := range states {
		plain = plain && s.b.bind(c.Args[1]).String() == time.String()
	}
	if step == 0 || !plain {
		return
	}

	pos := states[0].Pos
	f := func(name string, args ...expr.Expr) expr.Expr { return call(pos, name, args...) }
	// An interval is only divided if at least one of the states held during it.
	held := make([]expr.Expr, len(states))
	var anyHeld expr.Expr
	for i, c := range states {
		held[i] = s.sums[c][0].Children()[0] // the sum is case(held, …)
		if anyHeld == nil {
			anyHeld = held[i]
		} else {
			anyHeld = f("or", f("coalesce", anyHeld, literalBool(false)), f("coalesce", held[i], literalBool(false)))
		}
	}

	from := f("case", anyHeld, s.lagColumn(states[0], s.seriesKeys(time), time, time, false))
	us := column.Of(column.BigInt)
	n := &plan.Explode{
		Array:  f("state_parts", from, time, expr.NewLiteral(us, column.I64(step)), expr.NewLiteral(us, column.I64(start))),
		Inline: true,
		Late:   true,
	}
	width := s.b.rel.width()
	out := s.a.exploded(s.b.rel, n, pos,
		attr{name: "at", typ: time.Type(), hidden: true},
		attr{name: "lasted", typ: column.Of(column.IntervalDT), hidden: true},
		attr{name: "read", typ: boolType(), hidden: true})

	// The three exploded columns start at the ordinal width: at, lasted and read.
	exprs := out.columns()
	exprs[at] = out.column(width) // windows are assigned by the time of the part
	s.b.rel = out.project(exprs, out.attrs)
	s.isReading = s.b.rel.column(width + 2)
	for i, c := range states {
		s.sums[c] = []expr.Expr{f("case", held[i], s.b.rel.column(width+1), expr.NewLiteral(column.Of(column.IntervalDT), column.I64(0)))}
	}
}

// grid returns the times at which the groups of GROUP BY can change: start plus any multiple of step, in µs. step is 0
// if the query does not group by time, or groups by sessions.
func (s *selection) grid(state *sql.Call, time expr.Expr) (step, start int64) {
	const quarter = 900_000_000 // the clocks of all time zones differ by quarters of an hour
	for _, e := range append(s.groupExprs(), s.expressions()...) {
		for _, c := range findCalls(e, func(c *sql.Call) bool {
			return c.Name == "window" || c.Name == "date_trunc" || c.Name == "time_bucket"
		}) {
			switch c.Name {
			case "window":
				w := s.b.timeWindow(c)
				// The step is the greatest common divisor of the slide and the size.
				step = w.Slide
				for rest := w.Size; rest != 0; {
					step, rest = rest, step%rest
				}
				return step, w.Start
			case "date_trunc":
				if unit, ok := c.Args[0].(*sql.Literal); ok {
					switch strings.ToUpper(unit.Text) {
					case "MICROSECOND", "MILLISECOND", "SECOND":
						return 1_000_000, 0
					case "MINUTE":
						return 60_000_000, 0
					}
					return quarter, 0
				}
			default:
				if iv, ok := c.Args[0].(*sql.Interval); ok && !iv.YearMonth {
					return iv.Micros, 0
				}
			}
		}
	}

	// For any other key that is computed from the time, infer the step from the text of its expression.
	for _, k := range s.keys() {
		text := s.b.timeFunctionText(k, time)
		i, plain := expr.ColumnOrdinal(k)
		otherColumn := plain && k.String() != time.String()
		if otherColumn && (text != "" || plan.IsWindow(k.Type())) {
			panic(fail(state.Pos, "UNSUPPORTED_FEATURE", "0A000",
				"state_duration divides a state between windows or days, so `%s` cannot come from a sub-query; "+
					"write its expression in GROUP BY", s.b.rel.attrs[i].name))
		}

		if text != "" && k.String() != time.String() {
			switch {
			case strings.Contains(text, "unix") || strings.Contains(text, "second") || strings.Contains(text, "time_bucket"):
				panic(fail(state.Pos, "UNSUPPORTED_FEATURE", "0A000",
					"state_duration divides a state at the edges of windows, and cannot tell those of this GROUP BY; "+
						"write GROUP BY window(%s, '5 minutes')", argTexts(state)[1]))
			case strings.Contains(text, "minute") || strings.Contains(text, "mm"):
				return 60_000_000, 0
			}
			return quarter, 0
		}
	}
	return 0, 0
}

// timeFunctionText returns the text of x if x reads the same columns as time, also through a sub-query. Otherwise it
// returns "".
func (b *binder) timeFunctionText(x, time expr.Expr) string {
	from, made, _ := plan.Origin(b.rel.node, x)
	of, below, _ := plan.Origin(b.rel.node, time)
	if from == nil || from != of {
		made = x
		below = time
	}
	if !slices.Equal(expr.Columns(nil, made), expr.Columns(nil, below)) {
		return ""
	}
	return made.String()
}

// difference returns the value that is summed for a call: the growth or the duration since the previous reading. For a
// rate it also returns the elapsed microseconds.
func (s *selection) difference(c *sql.Call) []expr.Expr {
	input := *s.b
	input.clause = aggregateArgument
	args := input.bindAll(c.Args)
	if c.Name == "integral" || c.Name == "time_weighted_avg" {
		panic(fail(c.Pos, "UNSUPPORTED_FEATURE", "0A000",
			"%s needs a value and a time of one stream: write %s(value, time), the time being a column of it", c.Name, c.Name))
	}

	to := func(i int, t column.Type) expr.Expr {
		return checked(c.Args[i].Position())(expr.ImplicitCast(args[i], t))
	}
	time := to(1, timestampType())
	by := s.seriesKeys(time)
	f := func(name string, args ...expr.Expr) expr.Expr { return call(c.Pos, name, args...) }

	if c.Name == "state_duration" {
		held := f("-", time, s.lagColumn(c, by, time, time, false))
		return []expr.Expr{f("case", s.lagColumn(c, by, time, to(0, boolType()), true), held, expr.NewLiteral(held.Type(), column.I64(0)))}
	}

	value := to(0, column.Of(column.Double))
	last := s.lagColumn(c, by, time, value, true)
	after := value // the growth if the counter fell: it restarted at 0, or wrapped around at the third argument
	if len(args) > 2 {
		after = f("+", f("-", value, last), to(2, column.Of(column.Double)))
	}
	out := []expr.Expr{f("case", f(">=", value, last), f("-", value, last), f("isnotnull", last), after)}

	if c.Name == "rate_per_second" {
		read := f("case", f("isnotnull", value), f("unix_micros", time))
		out = append(out, f("-", read, s.lagColumn(c, by, time, read, true)))
	}
	return out
}

// lagColumn returns the column for lag(x) OVER (PARTITION BY by ORDER BY time). It reuses the operator on top of the
// relation, and an equal call in it, where possible.
func (s *selection) lagColumn(c *sql.Call, by []expr.Expr, time, x expr.Expr, ignoreNulls bool) expr.Expr {
	n, ok := s.b.rel.node.(*plan.Analytic)
	sameOrder := ok && len(n.Order) == 1 && n.Order[0].Expr.String() == time.String()
	if !sameOrder || plan.ExprTexts(n.Partition) != plan.ExprTexts(by) {
		n = &plan.Analytic{Input: s.b.rel.node, Partition: by, Order: []plan.SortKey{{Expr: time, NullsFirst: true}}}
		n.ByPeriodKeys = s.b.a.byPeriodKeys()
		s.a.mark(n, c.Pos)
	}

	for i, have := range n.Calls {
		sameLag := have.Name == "lag" && have.IgnoreNulls == ignoreNulls
		if sameLag && len(have.Args) == 1 && have.Args[0].String() == x.String() {
			return s.b.rel.column(len(n.Input.Schema().Fields) + i)
		}
	}

	n.Calls = append(n.Calls, plan.AnalyticCall{
		Name:        "lag",
		Args:        []expr.Expr{x},
		IgnoreNulls: ignoreNulls,
		Frame:       plan.Frame{StartUnbounded: true},
		Type:        x.Type(),
	})
	s.b.rel = s.b.rel.with(attr{name: "lag", typ: x.Type(), hidden: true})
	s.b.rel.node = n
	n.Out = s.b.rel.schema(n.Input.Schema().Time)
	return s.b.rel.column(s.b.rel.width() - 1)
}

// seriesKeys lists the keys of GROUP BY that are neither windows nor computed from the time alone. They identify the
// series within which readings are consecutive.
func (s *selection) seriesKeys(time expr.Expr) []expr.Expr {
	return slices.DeleteFunc(s.keys(), func(k expr.Expr) bool { return plan.IsWindow(k.Type()) || s.b.timeFunctionText(k, time) != "" })
}

// keys binds the keys of GROUP BY as far as that is possible before aggregates are planned.
func (s *selection) keys() (out []expr.Expr) {
	keys := s.groupExprs()
	if s.sel.GroupBy != nil && s.sel.GroupBy.All {
		keys = s.groupAll()
	}
	for _, e := range keys {
		if item, ok := s.itemByPosition(e); ok {
			e = item
		}
		x, err := s.b.try(e)
		if items := s.itemsByAlias(e); err != nil && len(items) > 0 {
			x, err = s.b.try(items[0])
		}
		if err == nil {
			out = append(out, x)
		}
	}
	return out
}
