package expr

import (
	"math"
	"slices"
	"strings"
	"time"
	"unicode"

	"signalbox/engine/column"
	"signalbox/internal/civil"
)

// Earliest translates a watermark of a column into a watermark of the expression e, which is computed from that column.
// The returned function gives the earliest value that e has for any time at or after t.
//
// ok is false unless e rises with the column, which means that e never decreases as the column increases. The date of a
// timestamp rises with it, but its hour does not. A local time is accepted although it repeats when clocks are set
// back: a time in the repeated hour has passed only after its second occurrence.
func Earliest(e Expr) (at func(t int64) int64, ok bool) {
	if _, plain := e.(*columnRef); plain {
		return func(t int64) int64 { return t }, true
	}

	// Descend to the column, but stop above and below a conversion to local time, which is a step of its own.
	from := risingArg(e)
	for from != nil && !isLocalTime(e) && !isLocalTime(from) && len(from.Children()) > 0 {
		from = risingArg(from)
	}
	if from == nil || from.Type().Kind.Storage() != column.StoreI64 || e.Type().Kind.Storage() != column.StoreI64 {
		return nil, false
	}

	inner, ok := Earliest(from)
	if !ok {
		return nil, false
	}
	step := asFunctionOf(e, from)
	if !isLocalTime(e) {
		return func(t int64) int64 { return step(inner(t)) }, true
	}

	// A local time can jump back, so also consider its values at the zone's next transitions.
	name, _ := Constant(Fold(e.Children()[1]))
	if _, found := location(name.S, newestLevel); !found {
		return nil, false
	}
	level := e.(*scalar).level
	return func(t int64) int64 {
		zoneLevel := newestLevel
		if level != nil {
			zoneLevel = *level
		}

		t = inner(t)
		least := step(t)
		zone, found := location(name.S, zoneLevel)
		if !found { // the zone data of this level does not have the zone
			return least
		}
		for _, back := range zoneChanges(zone, t) {
			least = min(least, step(back))
		}
		return least
	}, true
}

func isLocalTime(e Expr) bool { return nameOf(e) == "from_utc_timestamp" }

// nameOf returns the name of a cast, an arithmetic operator, or a scalar function that has arguments and is not written
// infix. It returns "" for all other expressions. The name of div is "d".
func nameOf(e Expr) string {
	switch x := e.(type) {
	case *arith:
		return string(x.op)
	case *cast:
		if x.try {
			return "try_cast"
		}
		return "cast"
	case *unary:
		return x.name
	case *scalar:
		if !x.infix && len(x.args) > 0 {
			return x.name
		}
	}
	return ""
}

// risingArgIndex lists the functions that rise with one argument if the others are constants. The value is the index of
// that argument.
var risingArgIndex = map[string]int{
	"date_trunc": 1, "time_bucket": 1,
	"trunc": 0, "last_day": 0, "year": 0, "extract_year": 0,
	"from_utc_timestamp": 0, "date_add": 0, "date_sub": 0, "cast": 0,
	"unix_timestamp": 0, "to_unix_timestamp": 0, "unix_seconds": 0, "unix_millis": 0, "unix_micros": 0, "unix_date": 0,
	"timestamp_seconds": 0, "timestamp_millis": 0, "timestamp_micros": 0, "date_from_unix_date": 0,
	"floor": 0, "ceil": 0, "ceiling": 0,
}

// risingArg returns the argument with which e rises, or nil if there is none.
func risingArg(e Expr) Expr {
	args := e.Children()
	name := nameOf(e)
	at, ok := risingArgIndex[name]
	switch name {
	case "+", "*", "/", "d", "-":
		// x + c, c + x and x - c rise with x. So do products and quotients, if the constant is positive. "d" is div.
		if len(args) != 2 {
			return nil
		}
		if name == "-" && isRemainderOf(args[1], args[0]) {
			return args[0] // as in t - t % 300
		}
		if _, constant := Constant(Fold(args[0])); constant && (name == "+" || name == "*") {
			at = 1
		}
		ok = name == "+" || name == "-" || isPositive(args[1-at])
	case "make_timestamp":
		return timeOfParts(args)
	case "to_timestamp":
		return timeOfFormatted(args)
	}

	if !ok || at >= len(args) || !isOrdered(args[at].Type().Kind) || !isOrdered(e.Type().Kind) {
		return nil
	}

	// All other arguments must be constants that are not NULL.
	for i, a := range args {
		if d, constant := Constant(Fold(a)); i != at && (!constant || d.Null) {
			return nil
		}
	}
	return args[at]
}

// isRemainderOf reports whether e is x % c for a positive constant c.
func isRemainderOf(e, x Expr) bool {
	return nameOf(e) == "%" && e.Children()[0].String() == x.String() && isPositive(e.Children()[1])
}

func isOrdered(k column.Kind) bool { return isDatetime(k) || k.IsNumeric() }

// isPositive reports whether e is a constant above zero.
func isPositive(e Expr) bool {
	d, constant := Constant(Fold(castTo(e, column.Of(column.Double))))
	return constant && !d.Null && d.F > 0
}

// timeParts lists the names of the functions that extract a part of a time, from the year down to the minute.
var timeParts = [...][]string{
	{"year", "extract_year"},
	{"month", "extract_month"},
	{"day", "dayofmonth", "extract_day"},
	{"hour"},
	{"minute"},
}

// TimePart returns the index in timeParts of the part that e extracts, or -1 if it extracts none of them.
func TimePart(e Expr) int {
	name := nameOf(e)
	return slices.IndexFunc(timeParts[:], func(names []string) bool { return slices.Contains(names, name) })
}

// Repeats reports whether e has only a few distinct values, because it is a boolean or a recurring part of a time, such
// as the hour.
func Repeats(e Expr) bool {
	if e.Type().Kind == column.Boolean {
		return true
	}
	if part := TimePart(e); part >= 0 {
		return part > 0 // all but the year
	}

	name := nameOf(e)
	otherParts := []string{"second", "quarter", "dayofweek", "weekday", "dayofyear", "weekofyear", "dayname", "monthname"}
	return slices.Contains(otherParts, name) || strings.HasPrefix(name, "extract_")
}

// timeOfParts takes the arguments of a call such as make_timestamp(year(t), month(t), 1, 0, 0, 0), and returns t. The
// year must be a part of t, and each other argument must be the matching part of t or a constant. Otherwise the result
// is nil.
func timeOfParts(args []Expr) (time Expr) {
	for i, a := range args {
		for nameOf(a) == "cast" {
			a = a.Children()[0]
		}
		if _, constant := Constant(a); constant {
			continue
		}

		if TimePart(a) != i || (i > 0 && time == nil) {
			return nil
		}
		// Take the argument of the part, without the cast to DATE that functions such as year add.
		for a = a.Children()[0]; nameOf(a) == "cast" && a.Type().Kind == column.Date; {
			a = a.Children()[0]
		}

		if time != nil && time.String() != a.String() {
			return nil
		}
		time = a
	}
	return time
}

// timeOfFormatted takes the arguments of to_timestamp(date_format(t, pattern), pattern), and returns t if the pattern
// has the larger parts first. It returns nil for any other arguments.
func timeOfFormatted(args []Expr) Expr {
	if len(args) != 2 || (nameOf(args[0]) != "date_format" && nameOf(args[0]) != "from_unixtime") {
		return nil
	}

	text := args[0].Children()
	if len(text) != 2 || text[1].String() != args[1].String() {
		return nil
	}

	pattern, constant := Constant(Fold(args[1]))
	if !constant || !largestFirst(pattern.S) {
		return nil
	}
	return text[0]
}

// largestFirst reports whether the fields of a date-time pattern start with the year and descend without a gap, as in
// yyyy-MM-dd HH.
func largestFirst(pattern string) bool {
	const order = "yMdHms"
	last := -1
	for _, c := range pattern {
		at := strings.IndexRune(order, c)
		unknownLetter := at < 0 && unicode.IsLetter(c) && c != 'T'
		outOfOrder := at >= 0 && at != last && at != last+1
		if unknownLetter || outOfOrder {
			return false
		}
		last = max(last, at)
	}
	return last >= 0
}

// asFunctionOf returns a function that computes e for a given value of its subexpression from. If e fails or is NULL,
// the function returns math.MinInt64, which as a watermark promises nothing.
func asFunctionOf(e, from Expr) func(t int64) int64 {
	text := from.String()
	e = Rewrite(e, func(x Expr) Expr {
		if x.String() == text {
			return NewColumn(0, "time", from.Type())
		}
		return x
	})

	c := column.New(from.Type(), 1)
	c.Resize(1)
	one := &column.Batch{Schema: &column.Schema{Time: -1}, Cols: []*column.Column{c}, Len: 1}
	return func(t int64) int64 {
		c.I64[0] = t
		ctx := NewContext()
		out := e.Eval(ctx, one, nil)
		if len(ctx.Errors) > 0 || out.IsNull(0) {
			return math.MinInt64
		}
		return out.I64[0]
	}
}

// zoneChanges lists the transitions of a zone within a day after t, in µs. No zone has ever set its clocks back by more
// than a day.
//
// The list may also contain times that are not transitions. In a leap year ZoneBounds ends a period before the year's
// last day, and during that day it returns an end that is not in the future. The search then advances by an hour.
func zoneChanges(zone *time.Location, t int64) (out []int64) {
	from := time.UnixMicro(t)
	for at := from; ; {
		_, end := at.In(zone).ZoneBounds()
		if !end.IsZero() && !end.After(at) {
			end = at.Add(time.Hour)
		}
		at = end
		if at.IsZero() || at.Sub(from) > 24*time.Hour {
			return out
		}
		out = append(out, at.Unix()*civil.Second)
	}
}

// Alternatives returns the expressions from which e picks one for each row, as coalesce, CASE, least and greatest do.
// It returns nil for any other expression.
func Alternatives(e Expr) []Expr {
	switch x := e.(type) {
	case *coalesce:
		return x.args
	case *caseExpr:
		return append(slices.Clone(x.vals), x.other)
	case *scalar:
		if x.name == "least" || x.name == "greatest" {
			return x.args
		}
	}
	return nil
}
