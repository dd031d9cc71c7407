package expr

import (
	"math/bits"
	"strings"

	"signalbox/engine/column"
	"signalbox/engine/column/decimal"
	"signalbox/engine/sql"
)

// cast is an explicit or implicit conversion. Eval has column loops for common numeric conversions, and the embedded
// scalar converts all others row by row.
type cast struct {
	scalar
	from column.Type
	try  bool // a failure gives NULL instead of an error
}

// Cast converts e to t as CAST does in ANSI mode. With try, a failure gives NULL instead of an error.
func Cast(e Expr, t column.Type, try bool) (Expr, error) {
	if !canCast(e.Type(), t) {
		return nil, analysisErr("DATATYPE_MISMATCH.CAST_WITHOUT_SUGGESTION", "42K09",
			"cannot cast %s of type %s to %s", e, e.Type(), t)
	}
	return newCast(e, t, try), nil
}

// newCast is Cast for types that are known to be convertible. A literal is converted immediately.
func newCast(e Expr, t column.Type, try bool) Expr {
	from := e.Type()
	if from.Equal(t) {
		return e
	}
	if from.Kind == column.Void {
		if _, ok := e.(*literal); ok {
			return nullOf(t)
		}
	}

	// A literal whose conversion fails stays a cast, so that it fails only when a row is evaluated.
	conv := converter(from, t)
	if l, ok := e.(*literal); ok {
		if l.d.Null {
			return nullOf(t)
		}
		if d, err := conv(l.d); err == nil {
			return &literal{t: t, d: d, derived: true}
		} else if try {
			return nullOf(t)
		}
	}

	c := &cast{from: from, try: try}
	c.scalar = scalar{name: "cast", args: []Expr{e}, t: t, safe: try || castSafe(from, t)}
	c.eval = nullOnError(try, func(a []column.Datum) (column.Datum, *Error) { return conv(a[0]) })
	return c
}

// castTo is newCast for a conversion whose failure is an error.
//
//go:noinline // a copy at each of the many calls would enlarge the agent
func castTo(e Expr, t column.Type) Expr { return newCast(e, t, false /* try */) }

func (e *cast) String() string {
	name := "cast("
	if e.try {
		name = "try_cast("
	}
	return name + e.args[0].String() + " as " + e.t.String() + ")"
}

// Eval implements Expr.
func (e *cast) Eval(ctx *Context, b *column.Batch, sel []int32) *column.Column {
	f := e.from.Kind
	t := e.t.Kind

	toDecimal := t == column.Decimal && f.IsIntegral() && fitsWhole(f, e.t)
	widensInt := f.IsIntegral() && t.IsIntegral() && t > f
	boolToInt := f == column.Boolean && t.IsIntegral()
	otherTimestamp := (f == column.Timestamp && t == column.TimestampNTZ) || (f == column.TimestampNTZ && t == column.Timestamp)
	sameInts := widensInt || boolToInt || otherTimestamp // the stored values do not change
	toDouble := t == column.Double && (f.IsIntegral() || f == column.Float)
	doubleToLong := f == column.Double && t == column.BigInt
	if !toDecimal && !sameInts && !toDouble && !doubleToLong {
		return e.scalar.Eval(ctx, b, sel)
	}

	x := e.args[0].Eval(ctx, b, sel)
	out := ctx.Column(e.t, b.Len)
	copyNulls(out, x)
	switch {
	case toDecimal:
		scaleInts(out.Dec, x.I64, decimal.SmallPow10(int(e.t.Scale)))
	case sameInts:
		copy(out.I64, x.I64)
	case f == column.Float:
		copy(out.F64, x.F64)
	case f == column.Double:
		e.floatToLong(ctx, out, x, sel)
	default:
		for i, v := range x.I64[:b.Len] {
			out.F64[i] = float64(v)
		}
	}
	return out
}

// floatToLong converts DOUBLE to BIGINT. NaN and values of large magnitude take the general path, which checks for
// overflow.
func (e *cast) floatToLong(ctx *Context, out, x *column.Column, sel []int32) {
	forEachNonNull(out, sel, func(i int) {
		if v := x.F64[i]; v > -1<<62 && v < 1<<62 {
			out.I64[i] = int64(v)
			return
		}

		d, err := e.eval([]column.Datum{{F: x.F64[i]}})
		if err != nil {
			ctx.Fail(int32(i), err)
			d = column.NullDatum
		}
		out.Set(i, d)
	})
}

// fitsWhole reports whether the decimal type t holds every integer of kind k, and has a scale whose power of ten fits
// into 64 bits.
func fitsWhole(k column.Kind, t column.Type) bool {
	return t.Precision-t.Scale >= integralDecimal(k).Precision && t.Scale <= 18
}

// scaleInts multiplies each integer by p, a power of ten, into a 128-bit decimal.
func scaleInts(out []column.Decimal128, x []int64, p int64) {
	for i, v := range x[:len(out)] {
		hi, lo := bits.Mul64(absU(v), uint64(p))
		out[i] = (column.Decimal128{Hi: int64(hi), Lo: lo})
		if v < 0 {
			out[i] = decimal.Neg(out[i])
		}
	}
}

// castSafe reports whether a conversion never fails.
func castSafe(from, to column.Type) bool {
	f := from.Kind
	t := to.Kind
	switch {
	case f == column.Void,
		t == column.String && isAtomic(f),
		isInterval(f) && f == t,
		f == column.Boolean && t.IsNumeric() && t != column.Decimal:
		return true
	case f.IsIntegral() && t.IsIntegral():
		return t > f
	case f.IsIntegral() && t == column.Decimal:
		return fitsWhole(f, to)
	case f.IsNumeric() && isFloating(t), f.IsNumeric() && t == column.Boolean:
		return true
	case isDatetime(f) && isDatetime(t):
		return f != column.Date
	case f == column.Timestamp && (t == column.BigInt || isFloating(t)):
		return true
	}
	return false
}

// canCast reports whether CAST allows the conversion. It follows Spark's canAnsiCast.
func canCast(from, to column.Type) bool {
	f := from.Kind
	t := to.Kind
	switch {
	case from.Equal(to) || f == column.Void || t == column.String:
		return true
	case f == column.String:
		return isAtomic(t) || to.IsCalendarInterval()
	case from.IsCalendarInterval() || to.IsCalendarInterval():
		return false
	case f.IsNumeric() && (t.IsNumeric() || t == column.Boolean || t == column.Timestamp),
		(f == column.Boolean || f == column.Timestamp) && t.IsNumeric(),
		isDatetime(f) && isDatetime(t),
		isInterval(f) && (t.IsIntegral() || t == column.Decimal || f == t),
		(f.IsIntegral() || f == column.Decimal) && isInterval(t):
		return true
	}
	return partsMatch(from, to, canCast)
}

// partsMatch reports whether a and b are nested types of the same kind whose fields, keys and elements satisfy match.
func partsMatch(a, b column.Type, match func(a, b column.Type) bool) bool {
	if a.Kind != b.Kind || len(a.Fields) != len(b.Fields) {
		return false
	}

	for i := range a.Fields {
		if !match(a.Fields[i].Type, b.Fields[i].Type) {
			return false
		}
	}

	switch a.Kind {
	case column.Array:
		return match(*a.Elem, *b.Elem)
	case column.Map:
		return match(*a.Key, *b.Key) && match(*a.Elem, *b.Elem)
	}
	return a.Kind == column.Struct
}

// convFunc converts one value that is not NULL.
type convFunc func(d column.Datum) (column.Datum, *Error)

// converter returns the conversion between two types that canCast allows.
func converter(from, to column.Type) convFunc {
	f := from.Kind
	t := to.Kind
	switch {
	case f == column.Void:
		return func(column.Datum) (column.Datum, *Error) { return column.NullDatum, nil }
	case from.Equal(to):
		return func(d column.Datum) (column.Datum, *Error) { return d, nil }
	case t == column.String:
		return func(d column.Datum) (column.Datum, *Error) { return column.Str(Text(from, d)), nil }
	case f == column.String:
		return parseTo(from, to)
	case t == column.Array || t == column.Map || t == column.Struct:
		return convertNested(from, to)
	case t == column.Boolean:
		return func(d column.Datum) (column.Datum, *Error) {
			return column.Bool(d.I != 0 || d.F != 0 || d.Dec != column.Decimal128{}), nil
		}
	case isDatetime(f) || isDatetime(t):
		return convertDatetime(from, to)
	case isInterval(f) || isInterval(t):
		return convertInterval(from, to)
	}
	return convertNumber(from, to)
}

// convertNested converts an array, a map or a struct member by member.
func convertNested(from, to column.Type) convFunc {
	// The converters repeat cyclically over the members: one for an array's elements, two for a map's keys and values,
	// and one for each field of a struct.
	var parts []convFunc
	switch from.Kind {
	case column.Array:
		parts = []convFunc{converter(*from.Elem, *to.Elem)}
	case column.Map:
		parts = []convFunc{converter(*from.Key, *to.Key), converter(*from.Elem, *to.Elem)}
	default:
		for i := range from.Fields {
			parts = append(parts, converter(from.Fields[i].Type, to.Fields[i].Type))
		}
	}

	return func(d column.Datum) (column.Datum, *Error) {
		out := column.Datum{L: make([]column.Datum, len(d.L))}
		for i, x := range d.L {
			if x.Null {
				out.L[i] = x
				continue
			}
			var err *Error
			if out.L[i], err = parts[i%len(parts)](x); err != nil {
				return column.NullDatum, err
			}
		}
		return out, nil
	}
}

// castFunctions lists typeof and the type names that can be used as functions: int(x) is CAST(x AS INT).
func castFunctions() []function {
	out := []function{
		bound("typeof", "any", "x",
			"Name of the type of x.",
			"typeof(1)", "int",
			func(name string, args []Expr) (Expr, error) {
				return textLiteral(args[0].Type().String()), nil
			}),
	}

	names := []string{
		"boolean", "tinyint", "smallint", "int", "bigint", "float", "double", "decimal",
		"string", "binary", "date", "timestamp",
	}
	for _, n := range names {
		t, _ := sql.ParseSchema(n)
		example := n + "('1')"
		result := "1"
		switch n {
		case "boolean":
			result = "true"
		case "float", "double":
			result = "1.0"
		case "date":
			example = "date('2020-01-02')"
			result = "2020-01-02"
		case "timestamp":
			example = "timestamp('2020-01-02')"
			result = "2020-01-02 00:00:00"
		}

		doc := "The same as CAST(x AS " + strings.ToUpper(n) + ")."
		out = append(out, bound(n, "any", "x", doc, example, result, func(name string, args []Expr) (Expr, error) {
			return Cast(args[0], t, false /* try */)
		}))
	}
	return out
}
