package dialect

import (
	"errors"
	"math"
	"math/big"
	"math/bits"

	"signalbox/engine/column"
	"signalbox/engine/column/decimal"
	"signalbox/engine/column/text"
	"signalbox/engine/expr"
	"signalbox/internal/civil"
)

// A numeric is an engine decimal: an unscaled integer of up to 38 digits, with its scale (the number of decimals) in
// its type. For example, 1.50 is 150 with the scale 2. In this file, xs and ys are the scales of the operands x and y.

// numeric returns v × 10^-scale as a value of the decimal type t. It rounds if necessary, and fails if the value does
// not fit.
func numeric(v *big.Int, scale int, t column.Type) datum {
	d, ok := decimal.Cast(v, scale, t)
	if !ok {
		panic(failure(outOfRange, "the value does not fit numeric(%d,%d); cast the operands to float8", t.Precision, t.Scale))
	}
	return datum{Dec: d}
}

// Widen reports whether a statement that has failed with err should run again. If so, the next plan gives numerics more
// integer digits and fewer decimals.
func (s *Statement) Widen(err error) bool {
	var e *expr.Error
	overflow := errors.As(err, &e) && e.SQLState == outOfRange
	s.wide = overflow && s.scaled
	return s.wide
}

// numericArithmetic binds an arithmetic operator for numerics. The engine follows Spark, which gives up decimals when a
// result might exceed 38 digits. In that case the result is computed here, with up to numericScale decimals.
func (b *binder) numericArithmetic(op string, x, y expr.Expr) expr.Expr {
	if op == "/" {
		return b.quotient(x, y)
	}

	xs, ys := int(x.Type().Scale), int(y.Type().Scale)
	exact := max(xs, ys)
	if op == "*" {
		exact = xs + ys
	}
	t := column.DecimalType(38, uint8(min(exact, numericScale)))
	if out := engineCall(op, x, y); op == "%" || out.Type().Scale >= t.Scale {
		return out
	}

	return b.compute(op, t, func(_ row, a []datum) datum {
		m := decimal.Big(a[0].Dec)
		n := decimal.Big(a[1].Dec)
		switch op {
		case "*":
			return numeric(m.Mul(m, n), exact, t)
		case "-":
			n.Neg(n)
		}

		m = decimal.Rescale(m, xs, exact, decimal.Down)
		n = decimal.Rescale(n, ys, exact, decimal.Down)
		return numeric(m.Add(m, n), exact, t)
	}, b.cast(x, "numeric"), b.cast(y, "numeric"))
}

// rounding implements round and trunc. The number of decimals may differ from row to row.
func rounding(mode decimal.Rounding) implementation {
	return func(c *call) expr.Expr {
		t := c.args[0].Type()
		scale := int64(t.Scale)
		if digits, ok := c.constant(1); ok {
			mostDecimals := max(scale, numericScale)
			scale = min(max(digits.I, 0), mostDecimals)
		}
		wholeDigits := t.Precision - t.Scale + 1 // one more than the argument has, because 9.9 may round to 10
		c.result = column.DecimalType(min(38, wholeDigits+uint8(scale)), uint8(scale))
		return c.evaluate(propagateNulls, func(_ row, a []datum) datum {
			digits := int(min(max(a[1].I, -40), 40))
			return numeric(decimal.Rescale(decimal.Big(a[0].Dec), int(t.Scale), digits, mode), digits, c.result)
		})
	}
}

func errDivisionByZero() *expr.Error { return failure(divisionByZero, "division by zero") }

// quotient divides as PostgreSQL's numeric does: to at least 16 significant digits.
func (b *binder) quotient(x, y expr.Expr) expr.Expr {
	xs, ys := int(x.Type().Scale), int(y.Type().Scale)
	t := column.DecimalType(38, text.QuotientScale)
	return b.compute("/", t, func(_ row, a []datum) datum {
		if d, ok := smallQuotient(a[0].Dec, xs, a[1].Dec, ys); ok {
			return datum{Dec: d}
		}

		n := decimal.Big(a[0].Dec)
		m := decimal.Big(a[1].Dec)
		if m.Sign() == 0 {
			panic(errDivisionByZero())
		}

		digits := quotientDigits(n, xs, m, ys)
		return numeric(decimal.Rescale(decimal.Quotient(n, xs, m, ys), 38, digits, decimal.HalfUp), digits, t)
	}, b.cast(x, "numeric"), b.cast(y, "numeric"))
}

// smallQuotient is the fast path of quotient for 64-bit operands. x and y are unscaled values with the scales xs and
// ys. ok is false if y is zero, or if an operand or an intermediate result is too large.
func smallQuotient(x column.Decimal128, xs int, y column.Decimal128, ys int) (d column.Decimal128, ok bool) {
	n, small := decimal.Small(x)
	m, small2 := decimal.Small(y)
	if !small || !small2 || m == 0 || n == math.MinInt64 || m == math.MinInt64 {
		return d, false
	}

	// Choose the number of decimals as quotientDigits does.
	a, b := uint64(max(n, -n)), uint64(max(m, -m))
	wx, fx := firstGroupSmall(a, xs)
	wy, fy := firstGroupSmall(b, ys)
	if fx <= fy {
		wx--
	}

	digits := min(max(16-4*(wx-wy), xs, ys, 0), text.QuotientScale)

	// The dividend is multiplied by 10^up to get that many decimals, and the quotient by 10^rest to get the scale of
	// the result type.
	up := digits - xs + ys
	rest := text.QuotientScale - digits
	if up < 0 || up > 19 || rest > 19 {
		return d, false
	}

	// Divide the 128-bit product by b. If hi is not below b, the quotient needs more than 64 bits.
	hi, lo := bits.Mul64(a, powersOfTen[up])
	if hi >= b {
		return d, false
	}

	q, r := bits.Div64(hi, lo, b)
	if q == math.MaxUint64 { // rounding up would overflow
		return d, false
	}
	if r >= b-r { // round half away from zero
		q++
	}

	hi, lo = bits.Mul64(q, powersOfTen[rest])
	d = (column.Decimal128{Hi: int64(hi), Lo: lo})

	// Negate the 128-bit result in two's complement if the signs differ.
	if (n < 0) != (m < 0) {
		d.Lo = -lo
		d.Hi = int64(^hi)
		if lo == 0 {
			d.Hi++
		}
	}
	return d, hi < 1<<62
}

// powersOfTen holds the powers of ten that fit in 64 bits.
var powersOfTen = func() (out [20]uint64) {
	out[0] = 1
	for i := 1; i < len(out); i++ {
		out[i] = 10 * out[i-1]
	}
	return out
}()

// firstGroupSmall is firstGroup for a 64-bit value.
func firstGroupSmall(v uint64, scale int) (weight int, first uint64) {
	if v == 0 {
		return 0, 0
	}

	digits := 1
	for digits < 20 && v >= powersOfTen[digits] {
		digits++
	}

	w, _ := civil.FloorDivMod(int64(digits-scale-1), 4)
	if p := 4*int(w) + scale; p >= 0 {
		return int(w), v / powersOfTen[p]
	} else {
		return int(w), v * powersOfTen[-p]
	}
}

// quotientDigits returns the number of decimals that PostgreSQL computes for x / y. PostgreSQL stores a numeric in
// groups of four digits, and estimates the size of the quotient from the first group of each operand.
func quotientDigits(x *big.Int, xs int, y *big.Int, ys int) int {
	wx, fx := firstGroup(x, xs)
	wy, fy := firstGroup(y, ys)
	w := wx - wy
	if fx.Cmp(fy) <= 0 {
		w--
	}
	// The quotient is about 10,000^w, so 16 significant digits need 16-4w decimals. It never gets fewer than an
	// operand.
	return min(max(16-4*w, xs, ys, 0), text.QuotientScale)
}

// firstGroup returns the leading base-10,000 digit of a number's absolute value, and its weight, which is the power of
// 10,000 that it stands for. For 123456.7 they are 12 and 1.
func firstGroup(v *big.Int, scale int) (weight int, first *big.Int) {
	if v.Sign() == 0 {
		return 0, v
	}
	w, _ := civil.FloorDivMod(int64(decimal.Digits(v)-scale-1), 4)
	return int(w), decimal.Rescale(new(big.Int).Abs(v), 4*int(w)+scale, 0, decimal.Down)
}
