package analyze

import (
	"errors"

	"signalbox/engine/column"
	"signalbox/engine/expr"
	"signalbox/engine/plan"
	"signalbox/engine/sql"
	"signalbox/internal/quantity"
)

// assignWindows puts one TimeAssign over the relation for the time windows in the expressions, which must all be equal.
// It records the window column for each call in b.calls.
func (b *binder) assignWindows(es []sql.Expr) {
	text := ""
	for _, e := range es {
		for _, c := range findCalls(e, isTimeWindow) {
			w := b.timeWindow(c)
			switch {
			case text == "":
				text = plan.Text(w)
				b.addWindow(c, w)
			case plan.Text(w) != text:
				panic(fail(c.Pos, "_LEGACY_ERROR_TEMP_1039", "42K0E",
					"a query may use one time window only, because two would multiply rows; put one of them into a sub-query"))
			default:
				b.calls[c] = b.rel.column(b.rel.width() - 1)
			}
		}
	}
}

// addWindow puts the TimeAssign over the binder's relation.
func (b *binder) addWindow(c *sql.Call, w *plan.TimeAssign) {
	inner := b.rel
	typ := w.Time.Type()
	start := column.Field{Name: "start", Type: typ}
	end := column.Field{Name: "end", Type: typ}
	out := inner.with(attr{
		name:      c.Name,
		typ:       column.StructOf(start, end),
		event:     b.carriesEvent(w.Time) || b.windowOfEvent(c),
		ownWindow: true,
	})

	w.Input = inner.node
	w.Out = &column.Schema{Fields: out.fields(), Time: inner.node.Schema().Time}
	out.node = w
	b.rel = out
	b.calls[c] = out.column(out.width() - 1)
	b.a.mark(w, c.Pos)
}

// carriesEvent reports whether an expression is a column with watermarked event time.
func (b *binder) carriesEvent(e expr.Expr) bool {
	i, ok := expr.ColumnOrdinal(e)
	return ok && b.rel.attrs[i].event
}

// windowOfEvent reports whether the time of a window call is a window, or the
// window_time of a window, that carries watermarked event time.
func (b *binder) windowOfEvent(c *sql.Call) bool {
	arg := c.Args[0]
	if inner, ok := arg.(*sql.Call); ok && inner.Name == "window_time" && len(inner.Args) == 1 {
		arg = inner.Args[0]
	}
	x, err := b.try(arg)
	return err == nil && plan.IsWindow(x.Type()) && b.carriesEvent(x)
}

// timeWindow reads the arguments of window(time, size[, slide[, start]]) and session_window(time, gap).
func (b *binder) timeWindow(c *sql.Call) *plan.TimeAssign {
	most := 4
	if c.Name == "session_window" {
		most = 2
	}
	if len(c.Args) < 2 || len(c.Args) > most {
		panic(fail(c.Pos, "WRONG_NUM_ARGS.WITHOUT_SUGGESTION", "42605",
			"%s takes 2 to %d arguments, not %d: write window(time, '5 minutes'[, slide[, start]]) or session_window(time, "+
				"'5 minutes')", c.Name, most, len(c.Args)))
	}

	t := b.windowedTime(c)
	w := &plan.TimeAssign{Kind: plan.TimeWindow, Time: t}
	if c.Name == "session_window" {
		w.Kind = plan.SessionWindow
		w.Gap = b.gap(c.Args[1], t)
		return w
	}

	w.Size = b.duration(c.Args[1])
	w.Slide = w.Size
	if len(c.Args) > 2 {
		w.Slide = b.duration(c.Args[2])
	}
	if len(c.Args) > 3 {
		w.Start = b.duration(c.Args[3])
	}
	checkWindow(c, w)
	return w
}

// MaxWindowsPerRow bounds how many sliding windows one row may be in.
const MaxWindowsPerRow = 100_000

func checkWindow(c *sql.Call, w *plan.TimeAssign) {
	for i, v := range []int64{w.Size, w.Slide} {
		if v <= 0 {
			panic(fail(c.Args[min(i+1, len(c.Args)-1)].Position(), "DATATYPE_MISMATCH.VALUE_OUT_OF_RANGE", "42K09",
				"the size and the slide of a window must be positive"))
		}
	}

	if w.Slide > w.Size {
		panic(fail(c.Args[2].Position(), "DATATYPE_MISMATCH.PARAMETER_CONSTRAINT_VIOLATION", "42K09",
			"the slide of a window may not be longer than the window: rows between two windows would be lost"))
	}
	if w.Start >= w.Slide || -w.Start >= w.Slide {
		panic(fail(c.Args[3].Position(), "DATATYPE_MISMATCH.PARAMETER_CONSTRAINT_VIOLATION", "42K09",
			"the start of a window must be shorter than its slide, in either direction"))
	}
	if w.Size/w.Slide > MaxWindowsPerRow {
		panic(fail(c.Args[1].Position(), "QUERY_TOO_LARGE", "54000",
			"a row would be in more than %d windows; make the slide longer", MaxWindowsPerRow))
	}
}

// windowedTime binds the time argument of a window. It may be a timestamp, a value that casts to one, or another
// window, which stands for its last instant.
func (b *binder) windowedTime(c *sql.Call) expr.Expr {
	x := b.bind(c.Args[0])
	if plan.IsTimestamp(x.Type()) {
		return x
	}
	if plan.IsWindow(x.Type()) {
		return lastInstant(c.Pos, x)
	}
	switch x.Type().Kind {
	case column.String, column.Date, column.Void:
		return checked(c.Args[0].Position())(expr.ImplicitCast(x, timestampType()))
	}
	panic(fail(c.Args[0].Position(), "DATATYPE_MISMATCH.UNEXPECTED_INPUT_TYPE", "42K09",
		"%s needs a TIMESTAMP as its first argument, not %s", c.Name, x.Type()))
}

// duration evaluates a constant duration to µs. It may be a string such as '5 minutes', or an integer number of µs.
func (b *binder) duration(e sql.Expr) int64 {
	x := b.bind(e)
	if !plan.IsConstant(x) {
		panic(fail(e.Position(), "_LEGACY_ERROR_TEMP_1063", "42K0E",
			"the size, slide and start of a window must be constants, like '5 minutes'"))
	}

	d := datum(e.Position(), x)
	switch k := x.Type().Kind; {
	case d.Null:
	case k == column.String:
		return fixedInterval(e.Position(), d.S)
	case k == column.BigInt || k == column.Int:
		return d.I
	}
	panic(fail(e.Position(), "_LEGACY_ERROR_TEMP_1207", "", "a duration is written as a string, like '5 minutes', not as %s", x.Type()))
}

var errTooShort = errors.New("shorter than a microsecond")

// fixedInterval parses an interval without months and returns it in µs. A day is 24 hours.
func fixedInterval(pos sql.Pos, text string) int64 {
	months, days, micros, err := expr.ParseInterval(text)
	if err != nil {
		if micros, err = quantity.Micros(text); micros == 0 && err == nil {
			err = errTooShort
		}
	}
	if err != nil {
		panic(fail(pos, "CANNOT_PARSE_INTERVAL", "22006",
			"'%s' is not a valid interval; write for example '30 seconds', '5 minutes' or '1 day'", text))
	}

	if months != 0 {
		panic(inPhase(expr.Runtime, fail(pos, "_LEGACY_ERROR_TEMP_3231", "",
			"'%s': months and years have no fixed length; write days", text)))
	}

	const day = 24 * 3600 * 1_000_000
	total := days*day + micros
	tooManyDays := days > 1_000_000_000 || days < -1_000_000_000
	overflowed := total/day != days+micros/day && micros/day == 0
	if tooManyDays || overflowed {
		panic(fail(pos, "CANNOT_PARSE_INTERVAL", "22006", "'%s' is too long", text))
	}
	return total
}

// gap binds the gap of a session, for a row with time t. The gap is a string such as '5 minutes' or a calendar
// interval, and may be computed for each row. A gap in months has the length of the months that follow t.
func (b *binder) gap(e sql.Expr, t expr.Expr) expr.Expr {
	switch e := e.(type) {
	case *sql.Case:
		return b.gapCase(e, t)
	case *sql.Call:
		if e.Name == "if" && len(e.Args) == 3 {
			return b.gapCase(&sql.Case{Pos: e.Pos, Whens: []sql.When{{Cond: e.Args[0], Then: e.Args[1]}}, Else: e.Args[2]}, t)
		}
	}

	x := b.bind(e)
	switch x.Type().Kind {
	case column.Void:
		return checked(e.Position())(expr.ImplicitCast(x, column.Of(column.IntervalDT)))
	case column.String:
		if d, err := expr.EvalDatum(x); err == nil && plan.IsConstant(x) && !d.Null {
			return b.gapText(e.Position(), d.S, t)
		}
		return call(e.Position(), "parse_interval", x)
	}

	if x.Type().Equal(column.CalendarInterval()) {
		return intervalLengthAt(e.Position(), t, x)
	}
	panic(fail(e.Position(), "_LEGACY_ERROR_TEMP_1040", "",
		"the gap of a session is a string like '5 minutes', not %s", x.Type()))
}

// gapText binds a constant gap. A string that is not an interval gives NULL, as it does in a gap that is computed for
// each row. Rows without a gap belong to no session.
func (b *binder) gapText(pos sql.Pos, text string, t expr.Expr) expr.Expr {
	if months, _, _, err := expr.ParseInterval(text); err == nil && months != 0 {
		return intervalLengthAt(pos, t, checked(pos)(expr.Cast(stringLiteral(text), column.CalendarInterval(), false)))
	}

	var v int64
	err := expr.Try(func() { v = fixedInterval(pos, text) })
	if err != nil && err.(*expr.Error).Condition == "CANNOT_PARSE_INTERVAL" {
		return expr.NewLiteral(column.Of(column.IntervalDT), column.NullDatum)
	}
	check(pos, err)
	return expr.NewLiteral(column.Of(column.IntervalDT), column.I64(v))
}

// intervalLengthAt returns the length of a calendar interval that begins at time t.
func intervalLengthAt(pos sql.Pos, t, interval expr.Expr) expr.Expr {
	return call(pos, "-", call(pos, "+", t, interval), t)
}

// gapCase binds a CASE whose results are gaps.
func (b *binder) gapCase(e *sql.Case, t expr.Expr) expr.Expr {
	var args []expr.Expr
	for _, w := range e.Whens {
		cond := w.Cond
		if e.Operand != nil {
			cond = &sql.Binary{Pos: w.Cond.Position(), Op: "=", L: e.Operand, R: w.Cond}
		}
		c := b.bind(cond)
		args = append(args, c, b.gap(w.Then, t))
	}
	if e.Else != nil {
		args = append(args, b.gap(e.Else, t))
	}
	return call(e.Pos, "case", args...)
}
