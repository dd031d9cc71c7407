package expr

import (
	"math"
	"strings"

	"signalbox/engine/column"
	"signalbox/engine/column/decimal"
	"signalbox/internal/civil"
)

// A calendar interval has months, days and microseconds, which are never converted into each other. Its type is
// column.CalendarInterval, and its value is a struct of the three integers.

// calendarOf builds a calendar interval. The months and the days must fit into 32 bits.
func calendarOf(months, days, us int64) (column.Datum, *Error) {
	if months != int64(int32(months)) || days != int64(int32(days)) {
		return column.NullDatum, errOverflow("interval")
	}
	return column.Datum{L: []column.Datum{column.I64(months), column.I64(days), column.I64(us)}}, nil
}

func calendarParts(d column.Datum) (months, days, us int64) { return d.L[0].I, d.L[1].I, d.L[2].I }

func parseCalendar(s string) (column.Datum, bool) {
	months, days, us, err := ParseInterval(s)
	if err != nil {
		return column.NullDatum, false
	}
	d, bad := calendarOf(months, days, us)
	return d, bad == nil
}

func bindMakeInterval(name string, b []Expr) (Expr, error) {
	if len(b) == 7 {
		b[6] = castTo(b[6], column.DecimalType(18, 6))
	}
	try := strings.HasPrefix(name, "try_")

	// For each argument (years, months, weeks, days, hours, minutes and seconds), units gives the part of the interval
	// to which it is added, and the factor. The seconds have six decimals, so their unscaled value is in microseconds.
	units := [...]struct {
		part int
		size int64
	}{{0, 12}, {0, 1}, {1, 7}, {1, 1}, {2, civil.Hour}, {2, civil.Minute}, {2, 1}}

	eval := func(a []column.Datum) (column.Datum, *Error) {
		var sums [3]int64
		ok := true
		for i, d := range a {
			v := d.I
			if i == 6 {
				v, ok = decimal.Small(d.Dec)
			}
			v, ok2 := mulInt(v, units[i].size)
			sum, ok3 := intOp('+', sums[units[i].part], v)
			sums[units[i].part] = sum
			ok = ok && ok2 && ok3
			if !ok {
				break
			}
		}

		out, err := calendarOf(sums[0], sums[1], sums[2])
		if !ok {
			out, err = column.NullDatum, errOverflow(name)
		}
		return out, err
	}
	return &scalar{name: name, args: b, t: column.CalendarInterval(), eval: nullOnError(try, eval), safe: try}, nil
}

// calendarArith binds +, -, * or / with a calendar interval as an operand. The boolean result is false if neither
// operand is one.
func calendarArith(op string, a, b Expr) (Expr, bool, error) {
	x := a.Type().IsCalendarInterval()
	y := b.Type().IsCalendarInterval()
	if !x && !y {
		return nil, false, nil
	}

	var eval evalFunc
	t := column.CalendarInterval()
	switch {
	case x && y && (op == "+" || op == "-"):
		eval = func(d []column.Datum) (column.Datum, *Error) { return addCalendars(op, d[0], d[1]) }
	case op == "*" || (op == "/" && x):
		if !x {
			a, b = b, a
		}
		if k := b.Type().Kind; !k.IsNumeric() && k != column.String && k != column.Void {
			return nil, true, errDiffTypes(op, a, b)
		}
		b = castTo(b, column.Of(column.Double))
		eval = func(d []column.Datum) (column.Datum, *Error) { return scaleCalendar(op, d[0], d[1].F) }
	case op == "+" || (op == "-" && y):
		if x {
			a, b = b, a
		}
		if k := a.Type().Kind; k == column.String || k == column.Void {
			a = castTo(a, column.Of(column.Timestamp))
		}
		t = a.Type()
		if !isDatetime(t.Kind) {
			return nil, true, errDiffTypes(op, a, b)
		}
		eval = func(d []column.Datum) (column.Datum, *Error) { return shiftCalendar(op, t, d[0].I, d[1]) }
	default:
		return nil, true, errDiffTypes(op, a, b)
	}
	return &scalar{name: op, args: []Expr{a, b}, t: t, infix: true, eval: eval}, true, nil
}

func addCalendars(op string, a, b column.Datum) (column.Datum, *Error) {
	var v [3]int64
	for i := range v {
		var ok bool
		if v[i], ok = intOp(op[0], a.L[i].I, b.L[i].I); !ok {
			return column.NullDatum, errOverflow(op)
		}
	}
	return calendarOf(v[0], v[1], v[2])
}

// scaleCalendar multiplies or divides a calendar interval. As in Spark, a fraction of a day becomes microseconds, and a
// fraction of a month is dropped.
func scaleCalendar(op string, d column.Datum, by float64) (column.Datum, *Error) {
	var v [3]float64
	for i := range v {
		v[i] = float64(d.L[i].I) * by
		if op == "/" {
			if by == 0 {
				return column.NullDatum, errDivideByZero()
			}
			v[i] = float64(d.L[i].I) / by
		}
	}

	days := math.Trunc(v[1])
	us := math.Floor(v[2] + float64(float64(civil.Day)*(v[1]-days)) + 0.5)
	if !(math.Abs(v[0]) < 1<<31 && math.Abs(days) < 1<<31 && math.Abs(us) < 1<<63) {
		return column.NullDatum, errOverflow(op)
	}
	return calendarOf(int64(v[0]), int64(days), int64(us))
}

// shiftCalendar adds the months, then the days, then the microseconds to a date or timestamp.
func shiftCalendar(op string, t column.Type, v int64, d column.Datum) (column.Datum, *Error) {
	months, days, us := calendarParts(d)
	if op == "-" {
		months = -months
		days = -days
		us = -us
	}

	date := t.Kind == column.Date
	if date && us != 0 {
		return column.NullDatum, runtimeErr("INVALID_INTERVAL_WITH_MICROSECONDS_ADDITION", "22006",
			"an interval with hours, minutes or seconds cannot be added to a DATE; cast the date to TIMESTAMP")
	}
	out, err := addMonths(v, months, date)
	if err != nil {
		return out, err
	}

	if !date {
		more, ok := microsOf(days, us)
		sum, ok2 := intOp('+', out.I, more)
		if !ok || !ok2 {
			return column.NullDatum, errDatetimeOverflow("the timestamp is out of range")
		}
		return column.I64(sum), nil
	}

	out.I += days
	if out.I != int64(int32(out.I)) {
		return column.NullDatum, errDatetimeOverflow("the date is out of range")
	}
	return out, nil
}
