package dialect

import (
	"encoding/hex"
	"math"
	"strconv"
	"strings"

	"signalbox/engine/column"
	"signalbox/engine/column/decimal"
	"signalbox/engine/expr"
	"signalbox/engine/sql"
	"signalbox/internal/civil"
)

// cast implements x::name. One PostgreSQL type can correspond to several engine types, such as decimals of different
// scales, so it picks one that suits the type or value of x.
func (b *binder) cast(x expr.Expr, name string) expr.Expr {
	to, ok := Type(name)
	if !ok {
		panic(failure(notSupported, "the type %s is not supported", name))
	}

	b.infer(x, name)
	from := x.Type()
	d, constant := expr.Constant(x)
	literal := constant && !d.Null && from.Equal(textType)
	switch {
	case name == "interval" && literal:
		return parseInterval(d.S).literal()
	case name == "interval" && (from.Kind == column.IntervalDT || from.Kind == column.Void):
		return engineCast(x, durationType)
	case TypeName(from) == name && (name == "numeric" || isArray(name)):
		return x
	case name == "numeric" && from.Kind.IsIntegral():
		to = column.DecimalType(20, 0)
	case name == "numeric" && literal:
		if v, scale, ok := decimal.Parse(strings.TrimSpace(d.S)); ok && scale >= 0 && max(scale, decimal.Digits(v)) <= 38 {
			to = column.DecimalType(uint8(max(scale, decimal.Digits(v))), uint8(scale))
		}
	case name == "numeric" && b.wide:
		to = column.DecimalType(38, sql.NumericScale)
	case name == "numeric":
		// The fixed scale may make a value overflow. The statement then runs again with b.wide; see Widen.
		b.scaled = true
	}
	return b.convert(x, to)
}

// infer records the type of x if x is a parameter without one. The first type that a parameter is cast to wins.
func (b *binder) infer(x expr.Expr, name string) {
	if n, ok := b.untyped[x]; ok && b.Types[n] == "" {
		b.Types[n] = name
	}
}

func engineCast(x expr.Expr, to column.Type) expr.Expr { return must(expr.Cast(x, to, false)) }

// convert casts by PostgreSQL's rules. A literal is converted at once, so a typo is reported even without rows.
func (b *binder) convert(x expr.Expr, to column.Type) expr.Expr {
	b.infer(x, TypeName(to))
	if x.Type().Equal(to) {
		return x
	}

	out := b.conversion(x, to)
	if _, literal := expr.Constant(x); literal {
		return expr.NewLiteral(to, must(expr.EvalDatum(out)))
	}
	return out
}

// conversion returns the expression that converts x to a different type.
func (b *binder) conversion(x expr.Expr, to column.Type) expr.Expr {
	from := x.Type()
	switch {
	case from.Kind == column.Void:
		return expr.NewLiteral(to, null)
	case to.Kind == column.Array:
		return b.arrayConversion(x, to)
	case isObject(TypeName(from)) && to.Kind != column.String:
		return b.convert(expr.NewField(x, 0), to) // the first field is the OID
	case to.Kind.IsIntegral() && from.Kind == column.Decimal:
		return engineCast(engineCall("round", x), to)
	case to.Kind.IsIntegral() && isFloat(from):
		return engineCast(engineCall("rint", x), to)
	case isJSON(TypeName(from)) && to.Kind != column.String:
		return b.convert(b.convert(x, textType), to)
	}

	if f := b.converter(from, to); f != nil {
		return b.compute("cast "+to.String(), to, func(_ row, a []datum) datum { return f(a[0]) }, x)
	}
	if isMarked(from) || isMarked(to) {
		panic(failure(cannotCoerce, "cannot cast type %s to %s", TypeName(from), TypeName(to)))
	}
	return engineCast(x, to)
}

func isFloat(t column.Type) bool { return t.Kind == column.Float || t.Kind == column.Double }

// isMarked reports whether t stands for a PostgreSQL type that the engine lacks. See types.go.
func isMarked(t column.Type) bool {
	return (t.Kind == column.String || t.Kind == column.Struct) && t.Precision != 0
}

func isDatetime(t column.Type) bool {
	return t.Kind == column.Date || t.Kind == column.Timestamp || t.Kind == column.TimestampNTZ
}

func (b *binder) arrayConversion(x expr.Expr, to column.Type) expr.Expr {
	if x.Type().Equal(textType) {
		x = b.compute("cast", column.ArrayOf(textType), parseArray, x)
	}
	if x.Type().Kind != column.Array || x.Type().Equal(to) {
		return engineCast(x, to)
	}

	elem := expr.NewLambdaVar("element", *x.Type().Elem)
	return engineCall("transform", x, expr.NewLambda([]expr.Expr{elem}, b.convert(elem, *to.Elem)))
}

func parseArray(r row, a []datum) (out datum) {
	r.charge(datumBytes * int64(strings.Count(a[0].S, ",")))
	elements, ok := sql.PostgresArray(a[0].S)
	if !ok {
		panic(failure(badText, "malformed array literal %.80q; write one dimension, like {1,2}", a[0].S))
	}

	for _, e := range elements {
		if e == nil {
			out.L = append(out.L, null)
		} else {
			out.L = append(out.L, column.Str(*e))
		}
	}
	return out
}

// converter returns the function that converts a value, if PostgreSQL's conversion differs from the engine's. Otherwise
// it returns nil.
func (b *binder) converter(from, to column.Type) func(datum) datum {
	source := TypeName(from)
	target := TypeName(to)
	switch {
	case target == "text" && source != "bool":
		return func(d datum) datum { return column.Str(string(AppendText(nil, from, d, b.Zone))) }
	case source == "text", isJSON(source) && isJSON(target):
		return b.parser(to)
	case source == "record" && isJSON(target):
		return func(d datum) datum { return jsonValue(to, b.appendJSON(nil, from, d)) }
	case isDatetime(from) && isDatetime(to):
		return func(d datum) datum { return fromWall(to, toWall(from, d, b.Zone), b.Zone) }
	case isDatetime(from) && target == "time":
		return func(d datum) datum { return timeOfDay(toWall(from, d, b.Zone)) }
	case source == "interval" && target == "time":
		return func(d datum) datum { return timeOfDay(IntervalOf(from, d).Micros) }
	case source == "time" && target == "interval":
		return func(d datum) datum { return Interval{Micros: TimeMicros(d.S)}.as(to) }
	case source == "interval" && to.Equal(intervalType):
		return func(d datum) datum { return IntervalOf(from, d).datum() }
	case from.Kind.IsIntegral() && isObject(target):
		index := b.index(target)
		return func(d datum) datum { return index.byID(d.I) }
	case isFloat(from) && target == "numeric":
		digits := map[string]int{"float4": 6, "float8": 15}[source]
		return func(d datum) datum { return floatToNumeric(d.F, digits, to) }
	}
	return nil
}

// parser returns the function that parses the text form of a type, or nil if the engine's cast does that.
func (b *binder) parser(to column.Type) func(datum) datum {
	switch name := TypeName(to); {
	case isDatetime(to):
		return func(d datum) datum { return b.parseDatetime(to, d.S) }
	case name == "interval":
		return func(d datum) datum { return parseInterval(d.S).as(to) }
	case name == "time":
		return func(d datum) datum { return timeText(TimeMicros(d.S)) }
	case isJSON(name):
		return func(d datum) datum { return parseJSON(to, d.S) }
	case isObject(name):
		return b.index(name).parse
	case name == "bool":
		return parseBool
	case name == "bytea":
		return parseBytes
	}
	return nil
}

func parseBool(d datum) datum {
	switch strings.ToLower(strings.TrimSpace(d.S)) {
	case "t", "true", "y", "yes", "on", "1":
		return column.Bool(true)
	case "f", "false", "n", "no", "off", "0":
		return column.Bool(false)
	}
	panic(failure(badText, "invalid input syntax for type boolean: %.80q", d.S))
}

func parseBytes(d datum) datum {
	if !strings.Contains(d.S, `\`) {
		return d
	}
	out, err := hex.DecodeString(strings.TrimPrefix(d.S, `\x`))
	if err != nil {
		panic(failure(badText, `invalid input for type bytea: %.80q; write \x and hexadecimal digits`, d.S))
	}
	return column.Str(string(out))
}

// floatToNumeric converts a float to a numeric, keeping the given number of significant digits.
func floatToNumeric(f float64, digits int, to column.Type) datum {
	if math.IsNaN(f) || math.IsInf(f, 0) {
		panic(failure(notSupported, "a numeric cannot be %v here; keep the value as float8", f))
	}
	v, scale, _ := decimal.Parse(strconv.FormatFloat(f, 'e', digits-1, 64))
	return numeric(v, scale, to)
}

// roundSeconds applies the precision of timestamp(n), time(n) and interval(n).
func roundSeconds(c *call) expr.Expr {
	c.result = c.args[0].Type()
	return c.evaluate(propagateNulls, func(_ row, a []datum) datum {
		unit := decimal.SmallPow10(6 - int(min(a[1].I, 6)))
		round := func(us int64) int64 { return civil.FloorDiv(us+unit/2, unit) * unit }
		switch TypeName(c.result) {
		case "time":
			return timeText(round(TimeMicros(a[0].S)))
		case "interval":
			v := intervalOf(a[0])
			v.Micros = round(v.Micros)
			return v.as(c.result)
		}
		return column.I64(round(a[0].I))
	})
}
