package agg

import (
	"math"
	"math/big"
	"math/bits"

	"signalbox/engine/column"
	"signalbox/engine/column/decimal"
)

// newSumDec returns an accumulator for the sum of decimals, or for their mean, which is rounded half up as in Spark.
// sum is the type of the running sum. With try, an overflow gives NULL instead of an error.
func newSumDec(try, mean bool, sum, result column.Type) Accumulator {
	a := &exactSum[column.Decimal128]{try: try}
	a.arithmetic = arithmetic[column.Decimal128]{
		limit:  math.Pow10(int(sum.Precision)),
		of:     func(c *column.Column) []column.Decimal128 { return c.Dec },
		high:   func(v column.Decimal128) int64 { return v.Hi >> 63 },
		plus:   addWideDec,
		fits:   func(v column.Decimal128) bool { return fitsDec(v, sum.Precision) },
		amount: decAbs,
		most: func(v []column.Decimal128) (most float64) {
			for _, x := range v {
				most = max(most, decAbs(x))
			}
			return most
		},
		value: func(v column.Decimal128, n int64, out *column.Column) error {
			if mean {
				d, ok := decimal.Of(meanDec(v, n, int(sum.Scale), int(result.Scale)))
				v = d
				if !ok || !fitsDec(d, result.Precision) {
					if !try {
						return overflow("the mean does not fit " + result.String() +
							": use try_avg for NULL instead, or cast the argument to DOUBLE")
					}
					out.AppendNull()
					return nil
				}
			}
			out.Append(column.Datum{Dec: v})
			return nil
		},
	}

	a.state = state{&a.broken, &a.n, &a.sum}
	return a
}

// meanDec divides a sum with the scale from by n, and returns the mean with the scale to. Like Spark's division, it
// rounds half up twice: first to 38 decimals, and then to the result's scale.
func meanDec(sum column.Decimal128, n int64, from, to int) *big.Int {
	const wide = 38
	v := new(big.Int).Mul(decimal.Big(sum), decimal.Pow10(wide-from))
	v = decimal.Div(v, big.NewInt(n), decimal.HalfUp)
	return decimal.Div(v, decimal.Pow10(wide-to), decimal.HalfUp)
}

// addWideDec adds x to the 192-bit number whose top word is hi and whose lower two words are v.
func addWideDec(hi int64, v, x column.Decimal128) (int64, column.Decimal128) {
	lo, carry := bits.Add64(v.Lo, x.Lo, 0)
	mid, carry := bits.Add64(uint64(v.Hi), uint64(x.Hi), carry)
	return hi + x.Hi>>63 + int64(carry), column.Decimal128{Hi: int64(mid), Lo: lo}
}

// decAbs returns the absolute value of an unscaled decimal.
func decAbs(v column.Decimal128) float64 {
	hi, lo := decimal.Abs(v)
	return math.Ldexp(float64(hi), 64) + float64(lo)
}

// fitsDec reports whether an unscaled value has at most that many digits.
func fitsDec(v column.Decimal128, precision uint8) bool {
	if precision >= 19 && v.Hi == int64(v.Lo)>>63 { // Every int64 has at most 19 digits.
		return true
	}
	if v.Hi < 0 {
		v = decimal.Neg(v)
	}
	return v.Hi >= 0 && v.Compare(decLimit(precision)) < 0
}

// decLimit is 10^precision, for precisions up to 38.
func decLimit(precision uint8) column.Decimal128 {
	hi := uint64(0)
	lo := uint64(1)
	for range precision {
		h, l := bits.Mul64(lo, 10)
		hi = hi*10 + h
		lo = l
	}
	return column.Decimal128{Hi: int64(hi), Lo: lo}
}
