package expr

import (
	"math"
	"math/big"
	"strings"

	"signalbox/engine/column"
	"signalbox/engine/column/decimal"
	"signalbox/internal/civil"
)

func errInterval(text, why string) *Error {
	return analysisErr("CANNOT_PARSE_INTERVAL", "22006",
		"cannot read the interval %q: %s; write for example '10 seconds' or '1 day 2 hours'", clip(text), why)
}

// intervalUnits gives the length of each unit in months, days and microseconds.
var intervalUnits = map[string]struct{ months, days, us int64 }{
	"year":        {12, 0, 0},
	"quarter":     {3, 0, 0},
	"month":       {1, 0, 0},
	"week":        {0, 7, 0},
	"day":         {0, 1, 0},
	"hour":        {0, 0, civil.Hour},
	"minute":      {0, 0, civil.Minute},
	"second":      {0, 0, civil.Second},
	"millisecond": {0, 0, 1000},
	"microsecond": {0, 0, 1},
}

// ParseInterval parses strings such as '10 seconds', 'INTERVAL 5 MINUTE' and '1 day 2 hours' into months, days and
// microseconds.
func ParseInterval(s string) (months, days, us int64, err error) {
	text := strings.NewReplacer("'", " ", `"`, " ").Replace(strings.ToLower(trimAll(s)))
	f := strings.Fields(text)
	if len(f) > 0 && f[0] == "interval" {
		f = f[1:]
	}
	if len(f) == 0 {
		return 0, 0, 0, errInterval(s, "it is empty")
	}

	for len(f) > 0 {
		// Take one number and its unit. The sign may stand apart, and the unit may be attached, as in 10seconds.
		num := f[0]
		if (num == "-" || num == "+") && len(f) > 1 {
			num += f[1]
			f = f[1:]
		}
		unit := ""
		if i := strings.IndexFunc(num, func(r rune) bool { return r >= 'a' && r <= 'z' }); i > 0 {
			unit = num[i:]
			num = num[:i]
			f = f[1:]
		} else if len(f) > 1 {
			unit = f[1]
			f = f[2:]
		} else {
			return 0, 0, 0, errInterval(s, "a unit is missing after "+num)
		}

		u, ok := intervalUnits[strings.TrimSuffix(unit, "s")]
		if !ok {
			return 0, 0, 0, errInterval(s, "unknown unit "+unit)
		}
		// Only seconds may have a fraction.
		v, scale, ok := decimal.Parse(num)
		if !ok || (scale > 0 && u.us != civil.Second) || strings.ContainsAny(num, "e") {
			return 0, 0, 0, errInterval(s, num+" is not a number of "+unit)
		}

		// Add the term to the three totals.
		for _, p := range []struct {
			at   *int64
			unit int64
		}{{&months, u.months}, {&days, u.days}, {&us, u.us}} {
			part := decimal.Rescale(new(big.Int).Mul(v, big.NewInt(p.unit)), scale, 0, decimal.Down)
			sum := part.Add(part, big.NewInt(*p.at))
			if !sum.IsInt64() {
				return 0, 0, 0, errInterval(s, "it is too long")
			}
			*p.at = sum.Int64()
		}
	}
	return months, days, us, nil
}

// datetimeArith binds an arithmetic operator that has a date, a timestamp or an interval as an operand. The boolean
// result is false if it does not handle the operator and its operands. Some of the nodes fail even if try is set; the
// caller wraps them in a lenient, which turns the failure into NULL.
func datetimeArith(op string, a, b Expr, try bool) (Expr, bool, error) {
	if e, ok, err := calendarArith(op, a, b); ok {
		return e, true, err
	}

	x, y := a.Type().Kind, b.Type().Kind
	if !isDatetime(x) && !isDatetime(y) && !isInterval(x) && !isInterval(y) {
		return nil, false, nil
	}

	// Addition is commutative, so put the date or time first.
	intervalFirst := isInterval(x) && !isInterval(y)
	daysFirst := isDatetime(y) && (x.IsIntegral() || x == column.Void)
	if op == "+" && (intervalFirst || daysFirst) {
		a, b = b, a
		x, y = y, x
	}

	switch {
	case (op == "*" || op == "/") && (isInterval(x) || isInterval(y)):
		return scaleInterval(op, a, b)
	case op == "div" && isInterval(x) && x == y:
		t := widerInterval(a.Type(), b.Type())
		return &arith{op: opIntDiv, a: castTo(a, t), b: castTo(b, t), t: column.Of(column.BigInt), try: try}, true, nil
	case op != "+" && op != "-":
		return nil, false, nil
	case isInterval(x) && isInterval(y):
		return addIntervals(op, a, b, try)
	case isInterval(y):
		e, err := shiftTime(op, a, b, try)
		return e, true, err
	case isInterval(x) && y == column.Void:
		return &arith{op: op[0], a: a, b: castTo(b, a.Type()), t: a.Type(), try: try}, true, nil
	case x == column.Date && ((y.IsIntegral() && y != column.BigInt) || y == column.Void):
		t := column.Of(column.Int)
		return &arith{op: op[0], a: a, b: castTo(b, t), t: a.Type(), try: try}, true, nil
	case op == "-":
		e, err := subtractTimes(a, b)
		return e, true, err
	}
	return nil, true, errDiffTypes(op, a, b)
}

func addIntervals(op string, a, b Expr, try bool) (Expr, bool, error) {
	if a.Type().Kind != b.Type().Kind {
		return nil, true, errDiffTypes(op, a, b)
	}
	t := widerInterval(a.Type(), b.Type())
	return &arith{op: op[0], a: castTo(a, t), b: castTo(b, t), t: t, try: try}, true, nil
}

// scaleInterval binds interval * number, number * interval and interval / number.
func scaleInterval(op string, a, b Expr) (Expr, bool, error) {
	if !isInterval(a.Type().Kind) {
		if op == "/" {
			return nil, true, errDiffTypes(op, a, b)
		}
		a, b = b, a
	}

	if k := b.Type().Kind; k == column.String || k == column.Void {
		b = castTo(b, column.Of(column.Double))
	}
	t := column.Of(a.Type().Kind)
	nt := b.Type()
	if !nt.Kind.IsNumeric() {
		return nil, true, errDiffTypes(op, a, b)
	}

	eval := func(d []column.Datum) (column.Datum, *Error) { return scaleMicros(op, d[0].I, nt, d[1], t) }
	return &scalar{name: op, args: []Expr{a, b}, t: t, eval: eval, infix: true}, true, nil
}

// scaleMicros multiplies or divides an interval v of type t by the number n of type nt, and rounds half away from zero.
// v is in months for a year-month interval, and otherwise in microseconds.
func scaleMicros(op string, v int64, nt column.Type, n column.Datum, t column.Type) (column.Datum, *Error) {
	if isFloating(nt.Kind) {
		f := float64(v) * n.F
		if op == "/" {
			if n.F == 0 {
				return column.NullDatum, errDivideByZero()
			}
			f = float64(v) / n.F
		}
		lo, hi := intRange(t.Kind)
		f = math.Round(f)
		if math.IsNaN(f) || f < float64(lo) || f >= float64(hi) {
			return column.NullDatum, errOverflow(op)
		}
		return column.I64(int64(f)), nil
	}

	// Integers and decimals are computed exactly.
	num := big.NewInt(n.I)
	scale := 0
	if nt.Kind == column.Decimal {
		num = decimal.Big(n.Dec)
		scale = int(nt.Scale)
	}
	r := big.NewInt(v)
	if op == "*" {
		r = decimal.Rescale(r.Mul(r, num), scale, 0, decimal.HalfUp)
	} else {
		if num.Sign() == 0 {
			return column.NullDatum, errDivideByZero()
		}
		r.Mul(r, decimal.Pow10(scale))
		if num.Sign() < 0 {
			r.Neg(r)
			num = new(big.Int).Neg(num)
		}
		r = decimal.Div(r, num, decimal.HalfUp)
	}

	lo, hi := intRange(t.Kind)
	if !r.IsInt64() || r.Int64() < lo || r.Int64() > hi {
		return column.NullDatum, errOverflow(op)
	}
	return column.I64(r.Int64()), nil
}

// shiftTime binds a date or timestamp plus or minus an interval.
func shiftTime(op string, a, b Expr, try bool) (Expr, error) {
	// A string is shifted as a timestamp and then cast back to a string.
	if k := a.Type().Kind; k == column.String && b.Type().Kind == column.IntervalDT {
		e, err := shiftTime(op, newCast(a, column.Of(column.Timestamp), try), b, try)
		if err != nil {
			return nil, err
		}
		return castTo(e, column.Of(column.String)), nil
	} else if k == column.Void {
		a = castTo(a, column.Of(column.Timestamp))
	}
	if !isDatetime(a.Type().Kind) {
		return nil, errDiffTypes(op, a, b)
	}

	sign := int64(1)
	if op == "-" {
		sign = -1
	}

	if b.Type().Kind == column.IntervalYM {
		date := a.Type().Kind == column.Date
		eval := func(d []column.Datum) (column.Datum, *Error) {
			return addMonths(d[0].I, sign*d[1].I, date)
		}
		return &scalar{name: op, args: []Expr{a, b}, t: a.Type(), eval: eval, infix: true}, nil
	}

	// A date stays a date if the interval is of whole days, and otherwise becomes a timestamp.
	if a.Type().Kind == column.Date {
		if b.Type().Equal(column.IntervalOf(column.FieldDay, column.FieldDay)) {
			days, err := Cast(b, column.Of(column.Int), false /* try */)
			return &arith{op: op[0], a: a, b: days, t: a.Type(), try: try}, err
		}
		a = castTo(a, column.Of(column.Timestamp))
	}
	return &arith{op: op[0], a: a, b: b, t: a.Type(), try: try}, nil
}

// addMonths shifts a date (in days) or a timestamp (in µs) by months. The day is clamped to the length of the resulting
// month.
func addMonths(v, months int64, date bool) (column.Datum, *Error) {
	days := v
	rest := int64(0)
	if !date {
		days, rest = civil.FloorDivMod(v, civil.Day)
	}

	y, m, d := civil.Date(days)
	total := y*12 + int64(m) - 1 + months
	y, mm := civil.FloorDivMod(total, 12)
	days = civil.Days(y, int(mm)+1, min(d, civil.MonthDays(y, int(mm)+1)))

	if date {
		if days < math.MinInt32 || days > math.MaxInt32 {
			return column.NullDatum, errDatetimeOverflow("the date is out of range")
		}
		return column.I64(days), nil
	}

	us, ok := microsOf(days, rest)
	if !ok {
		return column.NullDatum, errDatetimeOverflow("the timestamp is out of range")
	}
	return column.I64(us), nil
}

// subtractTimes binds date - date and timestamp - timestamp.
func subtractTimes(a, b Expr) (Expr, error) {
	x, y := a.Type().Kind, b.Type().Kind
	t := column.Of(column.IntervalDT)

	// A string or an untyped NULL takes the type of the other operand.
	fix := func(e Expr, other column.Kind) Expr {
		if k := e.Type().Kind; k == column.String || k == column.Void {
			return castTo(e, column.Of(other))
		}
		return e
	}
	if isDatetime(x) {
		b = fix(b, x)
	} else {
		a = fix(a, y)
	}
	x, y = a.Type().Kind, b.Type().Kind
	if !isDatetime(x) || !isDatetime(y) {
		return nil, errDiffTypes("-", a, b)
	}

	if x == column.Date && y == column.Date {
		t = column.IntervalOf(column.FieldDay, column.FieldDay)
		eval := func(d []column.Datum) (column.Datum, *Error) {
			v, ok := mulInt(d[0].I-d[1].I, civil.Day)
			if !ok {
				return column.NullDatum, errOverflow("-")
			}
			return column.I64(v), nil
		}
		return &scalar{name: "-", args: []Expr{a, b}, t: t, eval: eval, infix: true}, nil
	}

	us := column.Of(column.Timestamp)
	return &arith{op: '-', a: castTo(a, us), b: castTo(b, us), t: t}, nil
}

// widerInterval returns the interval type that covers the fields of both types.
func widerInterval(a, b column.Type) column.Type {
	af, at := a.IntervalFields()
	bf, bt := b.IntervalFields()
	return column.IntervalOf(min(af, bf), max(at, bt))
}
