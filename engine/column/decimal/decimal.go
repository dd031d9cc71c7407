// Package decimal implements arithmetic on DECIMAL values, which are unscaled 128-bit integers whose scale is part of
// the column type.
//
// Results are exact, and rounded only in the way that the caller specifies. The package knows nothing about SQL: the
// caller decides what an overflow means.
package decimal

import (
	"math/big"
	"math/bits"

	"signalbox/engine/column"
)

// Big returns the unscaled value.
func Big(d column.Decimal128) *big.Int {
	v := big.NewInt(d.Hi)
	v.Lsh(v, 64)
	return v.Add(v, new(big.Int).SetUint64(d.Lo))
}

var (
	maxUint64 = new(big.Int).SetUint64(^uint64(0))
	bigTen    = big.NewInt(10)
)

// Of converts an unscaled value to a Decimal128. ok is false if it does not fit in 128 bits.
func Of(v *big.Int) (d column.Decimal128, ok bool) {
	if v.BitLen() > 127 {
		return d, false
	}
	lo := new(big.Int).And(v, maxUint64)
	hi := new(big.Int).Rsh(v, 64)
	return column.Decimal128{Hi: hi.Int64(), Lo: lo.Uint64()}, true
}

// FromInt converts a 64-bit unscaled value to a Decimal128.
func FromInt(v int64) column.Decimal128 { return column.Decimal128{Hi: v >> 63, Lo: uint64(v)} }

// Small returns the unscaled value when it fits 64 bits.
func Small(d column.Decimal128) (int64, bool) { return int64(d.Lo), d.Hi == int64(d.Lo)>>63 }

// Add adds unscaled values; ok is false when the result needs more than 128 bits.
func Add(a, b column.Decimal128) (sum column.Decimal128, ok bool) {
	lo, carry := bits.Add64(a.Lo, b.Lo, 0)
	hi, _ := bits.Add64(uint64(a.Hi), uint64(b.Hi), carry)
	sum = column.Decimal128{Hi: int64(hi), Lo: lo}
	// The sum has overflowed if its sign differs from the signs of both operands.
	return sum, (a.Hi^sum.Hi)&(b.Hi^sum.Hi) >= 0
}

// Neg returns -d.
func Neg(d column.Decimal128) column.Decimal128 {
	lo, borrow := bits.Sub64(0, d.Lo, 0)
	hi, _ := bits.Sub64(0, uint64(d.Hi), borrow)
	return column.Decimal128{Hi: int64(hi), Lo: lo}
}

// Abs returns the absolute value of d as its high and low word.
func Abs(d column.Decimal128) (hi, lo uint64) {
	if d.Hi < 0 {
		d = Neg(d)
	}
	return uint64(d.Hi), d.Lo
}

// Pow10 returns 10^n.
func Pow10(n int) *big.Int { return new(big.Int).Exp(bigTen, big.NewInt(int64(n)), nil) }

// SmallPow10 returns 10^n for n <= 18.
func SmallPow10(n int) int64 {
	p := int64(1)
	for range n {
		p *= 10
	}
	return p
}

// Rounding says what happens to the digits that a smaller scale has no room for.
type Rounding uint8

// The ways to round.
const (
	HalfUp Rounding = iota // half goes away from zero
	HalfEven
	Down // towards zero
	Floor
	Ceil
)

// Rescale changes the scale of an unscaled value.
func Rescale(v *big.Int, from, to int, mode Rounding) *big.Int {
	switch {
	case to == from:
		return v
	case to > from:
		return new(big.Int).Mul(v, Pow10(to-from))
	}
	return Div(v, Pow10(from-to), mode)
}

// Div returns v/d, rounded according to mode. d must be positive.
func Div(v, d *big.Int, mode Rounding) *big.Int {
	q, r := new(big.Int).QuoRem(v, d, new(big.Int))
	if r.Sign() == 0 {
		return q
	}

	// half compares the remainder with half of the divisor. away says whether to round away from zero.
	half := r.Abs(r).Lsh(r, 1).Cmp(d)
	away := false
	switch mode {
	case HalfUp:
		away = half >= 0
	case HalfEven:
		away = half > 0 || (half == 0 && q.Bit(0) == 1)
	case Floor:
		away = v.Sign() < 0
	case Ceil:
		away = v.Sign() > 0
	}

	if away {
		q.Add(q, big.NewInt(int64(v.Sign())))
	}
	return q
}

// Quotient returns x/y as an unscaled value with a scale of 38, rounded half up. xs and ys are the scales of x and y.
func Quotient(x *big.Int, xs int, y *big.Int, ys int) *big.Int {
	num := new(big.Int).Mul(x, Pow10(38+ys))
	den := new(big.Int).Mul(y, Pow10(xs))
	if den.Sign() < 0 {
		num.Neg(num)
		den.Neg(den)
	}
	return Div(num, den, HalfUp)
}

// Digits returns the number of decimal digits of |v|.
func Digits(v *big.Int) int { return len(new(big.Int).Abs(v).String()) }

// Fit converts v, which already has the scale of t, to a Decimal128. It returns false if v has more digits than the
// precision of t.
func Fit(v *big.Int, t column.Type) (column.Decimal128, bool) {
	if v.BitLen() > 127 || Digits(v) > int(t.Precision) {
		return column.Decimal128{}, false
	}
	return Of(v)
}

// Cast rounds an unscaled value half up to the scale of t; ok is false when it does not fit.
func Cast(v *big.Int, scale int, t column.Type) (column.Decimal128, bool) {
	return Fit(Rescale(v, scale, int(t.Scale), HalfUp), t)
}

// Number converts a value of a numeric type to a float64. It returns false if the value is NULL, not numeric, infinite
// or NaN.
func Number(t column.Type, d column.Datum) (float64, bool) {
	v := d.F
	switch {
	case d.Null || !t.Kind.IsNumeric():
		return 0, false
	case t.Kind == column.Decimal:
		v = Float(d.Dec, int(t.Scale))
	case t.Kind.Storage() == column.StoreI64:
		v = float64(d.I)
	}
	// v-v is NaN if v is infinite or NaN.
	return v, v-v == 0
}

// Float returns the nearest double.
func Float(d column.Decimal128, scale int) float64 {
	// If both operands are exact as doubles, one division rounds correctly.
	if v, ok := Small(d); ok && scale <= 15 && v > -1<<53 && v < 1<<53 {
		return float64(v) / float64(SmallPow10(scale))
	}
	f, _ := new(big.Rat).SetFrac(Big(d), Pow10(scale)).Float64()
	return f
}
