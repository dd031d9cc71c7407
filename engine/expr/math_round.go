package expr

import (
	"math"
	"math/big"
	"strconv"

	"signalbox/engine/column"
	"signalbox/engine/column/decimal"
)

func bindCeilFloor(name string, args []Expr) (Expr, error) {
	mode := decimal.Ceil
	f := math.Ceil
	if name == "floor" {
		mode = decimal.Floor
		f = math.Floor
	}

	e, t := args[0], args[0].Type()
	switch {
	case len(args) == 2:
		// With a scale, Spark computes the result as a decimal.
		scale, err := constInt(name, args, 1)
		return roundDecimal(name, numberAsDecimal(e), scale, mode), err
	case t.Kind == column.Decimal:
		s := int(t.Scale)
		if s > 0 {
			t = boundedDecimal(int(t.Precision)-s+1, 0)
		}
		return decimalMap(name, e, t, func(v *big.Int) *big.Int { return decimal.Rescale(v, s, 0, mode) }), nil
	case t.Kind.IsIntegral():
		return castTo(e, column.Of(column.BigInt)), nil
	}

	run := func(ctx *Context, out, x *column.Column, sel []int32) {
		forEachNonNull(out, sel, func(i int) {
			v := f(x.F64[i])
			if v < -(1<<63) || v >= 1<<63 {
				ctx.Fail(int32(i), errOverflow(name))
				out.SetNull(i)
				return
			}
			out.I64[i] = saturate(v)
		})
	}
	return &unary{name: name, e: castTo(e, column.Of(column.Double)), t: column.Of(column.BigInt), run: run, opaque: true}, nil
}

// decimalMap builds a function that never fails from f, which maps the unscaled value of a decimal.
func decimalMap(name string, e Expr, t column.Type, f func(*big.Int) *big.Int) Expr {
	return &scalar{name: name, args: []Expr{e}, t: t, safe: true, eval: func(a []column.Datum) (column.Datum, *Error) {
		d, _ := decimal.Of(f(decimal.Big(a[0].Dec)))
		return column.Datum{Dec: d}, nil
	}}
}

// numberAsDecimal casts a number to the decimal type that Spark uses for its type.
func numberAsDecimal(e Expr) Expr {
	switch k := e.Type().Kind; {
	case k == column.Double:
		return castTo(e, column.DecimalType(30, 15))
	case k == column.Float:
		return castTo(e, column.DecimalType(14, 7))
	case k.IsIntegral():
		return castTo(e, integralDecimal(k))
	}
	return e
}

// constInt reads an argument that must be a constant INT.
func constInt(name string, args []Expr, i int) (int, error) {
	e, err := toClass(name, i, args[i], "int")
	if err != nil {
		return 0, err
	}
	d, ok := Constant(Fold(e))
	if !ok {
		return 0, analysisErr("DATATYPE_MISMATCH.NON_FOLDABLE_INPUT", "42K09", "%s: argument %d must be a constant", name, i+1)
	}
	return int(d.I), nil
}

func bindRound(name string, args []Expr) (Expr, error) {
	mode := decimal.HalfUp
	if name == "bround" {
		mode = decimal.HalfEven
	}
	scale := 0
	if len(args) == 2 {
		var err error
		if scale, err = constInt(name, args, 1); err != nil {
			return nil, err
		}
		if d, ok := Constant(Fold(args[1])); ok && d.Null {
			return nullOf(args[0].Type()), nil
		}
	}

	e, t := args[0], args[0].Type()
	// The scale is not an argument of the node, so the name carries it: equal strings must mean equal expressions.
	label := name
	if scale != 0 {
		label += "/" + itoa(scale)
	}

	switch {
	case t.Kind == column.Decimal:
		return roundDecimal(name, e, scale, mode), nil
	case isFloating(t.Kind):
		single := t.Kind == column.Float
		return unaryFloat(label, e, t, func(v float64) float64 { return roundFloat(v, scale, mode, single) }), nil
	case scale >= 0:
		return e, nil
	}

	// Round an integer to tens, hundreds and so on.
	lo, hi := intRange(t.Kind)
	return unaryInt(label, e, t, func(v int64) (int64, *Error) {
		r := big.NewInt(0)
		if -scale <= 19 {
			r = decimal.Rescale(decimal.Rescale(big.NewInt(v), 0, scale, mode), scale, 0, mode)
		}
		if !r.IsInt64() || r.Int64() < lo || r.Int64() > hi {
			return 0, errOverflow(name)
		}
		return r.Int64(), nil
	}), nil
}

// roundDecimal rounds a decimal to scale digits after the point. A negative scale rounds digits before the point.
func roundDecimal(name string, e Expr, scale int, mode decimal.Rounding) Expr {
	t := e.Type()
	p := int(t.Precision)
	s := int(t.Scale)
	// The result has the p-s digits before the point, and one more for a carry, as when 9.9 becomes 10.
	var out column.Type
	if scale < 0 {
		out = column.DecimalType(uint8(min(max(p-s+1, -scale+1), 38)), 0)
	} else {
		ns := min(s, scale)
		out = column.DecimalType(uint8(min(p-s+1+ns, 38)), uint8(ns))
	}

	label := name
	if scale != 0 {
		label += "/" + itoa(scale)
	}
	return &scalar{name: label, args: []Expr{e}, t: out, eval: func(a []column.Datum) (column.Datum, *Error) {
		if scale < -38 {
			return column.Datum{}, nil
		}
		v := decimal.Rescale(decimal.Big(a[0].Dec), s, min(scale, s), mode)
		d, ok := decimal.Fit(decimal.Rescale(v, min(scale, s), int(out.Scale), mode), out)
		if !ok {
			return column.NullDatum, errOutOfRange(decimal.Text(a[0].Dec, s), out)
		}
		return column.Datum{Dec: d}, nil
	}}
}

// roundFloat rounds the shortest decimal representation of a double, as Spark does. It never returns -0.0, which adding
// 0 turns into 0.0.
func roundFloat(f float64, scale int, mode decimal.Rounding, single bool) float64 {
	if math.IsNaN(f) || math.IsInf(f, 0) {
		return f
	}
	if scale == 0 {
		if mode == decimal.HalfUp {
			return math.Round(f) + 0
		}
		return math.RoundToEven(f) + 0
	}
	if (scale > 0 && math.Abs(f) >= 1<<53) || scale > 400 {
		return f + 0
	}
	if scale < -400 {
		return 0
	}

	if scale > 0 && mode == decimal.HalfUp && !single {
		if r, ok := roundDigits(f, scale); ok {
			return r
		}
	}

	v, s, _ := decimal.Parse(strconv.FormatFloat(f, 'e', -1, 64))
	if s <= scale {
		return f + 0
	}
	r := decimal.Rescale(v, s, scale, mode)
	out, _ := strconv.ParseFloat(r.String()+"e"+itoa(-scale), 64)
	if single {
		out = float64(float32(out))
	}
	return out + 0
}

// roundDigits is the fast path of roundFloat for rounding half up with a positive scale. It uses no big integers, and
// returns false if it cannot compute the exact result.
func roundDigits(f float64, scale int) (float64, bool) {
	var buf [32]byte
	text := strconv.AppendFloat(buf[:0], math.Abs(f), 'e', -1, 64)

	// Parse d.ddde±xx into the integer m of all digits, and the exponent.
	var m uint64
	digits := 0
	i := 0
	for ; text[i] != 'e'; i++ {
		if text[i] != '.' {
			m = m*10 + uint64(text[i]-'0')
			digits++
		}
	}

	exp := 0
	for _, c := range text[i+2:] {
		exp = exp*10 + int(c-'0')
	}
	if text[i+1] == '-' {
		exp = -exp
	}

	// drop is the number of trailing digits to round off.
	drop := digits - 1 - exp - scale
	switch {
	case drop <= 0:
		return f + 0, true
	case drop > 18:
		return 0, true
	case scale > 15:
		return 0, false
	}

	p := uint64(decimal.SmallPow10(drop))
	q := m / p
	// Round up if the dropped digits are at least half of p.
	if m%p >= p-p/2 {
		q++
	}
	if q >= 1<<53 {
		return 0, false
	}

	r := float64(q) / float64(decimal.SmallPow10(scale)) // both exact, so the quotient is the nearest double
	if f < 0 && r != 0 {
		r = -r
	}
	return r, true
}
