package agg

import (
	"math"
	"math/bits"

	"signalbox/engine/column"
	"signalbox/engine/expr"
)

// sumInt sums integers and intervals.
type sumInt struct {
	exactSum[int64]
	// plain enables the fast path of Add. It is set for a 64-bit sum, not a mean, whose overflow is an error.
	plain bool
}

// newSumInt returns an accumulator for the sum or the mean of integers or intervals. With try, an overflow gives NULL
// instead of an error. months limits the sum to the 32 bits of a year-month interval.
func newSumInt(try, months, mean bool) *sumInt {
	a := &sumInt{plain: !try && !months && !mean}
	a.try = try
	a.limit = 1 << 63
	a.of = func(c *column.Column) []int64 { return c.I64 }
	a.high = func(v int64) int64 { return v >> 63 }
	a.plus = addWide
	a.most = mostInt
	a.fits = func(int64) bool { return true }
	a.amount = func(v int64) float64 { return math.Abs(float64(v)) }
	a.value = func(v, n int64, out *column.Column) error {
		// For a plain sum n is 1, so this divides only a mean; see exactSum.count.
		out.AppendI64(divRound(v, n))
		return nil
	}

	a.state = state{&a.has, &a.sum}
	if months {
		a.limit = 1 << 31
		a.fits = func(v int64) bool { return v == int64(int32(v)) }
	}
	if mean {
		a.state = append(a.state, &a.n)
	}
	if try {
		a.state = append(a.state, &a.broken)
	}
	return a
}

func (a *sumInt) Add(ctx *expr.Context, groups []int32, args []*column.Column, sel []int32) {
	if !a.plain || a.wide != nil {
		a.exactSum.Add(ctx, groups, args, sel)
		return
	}

	a.bound.adding()
	arg := args[0]
	v := args[0].I64
	sum := a.sum
	has := a.has[:len(a.sum)]

	// In both loops, an addition has overflowed if the sign of the result differs from that of both operands.
	if sel == nil && !arg.HasNulls() {
		v = v[:len(groups)]
		for i, g := range groups {
			s := sum[g]
			x := v[i]
			t := s + x
			if (s^t)&(x^t) < 0 {
				ctx.Fail(int32(i), errOverflow)
				continue
			}
			sum[g] = t
			has[g] = true
		}
		return
	}

	nulls := mayHaveNulls(arg, len(groups))
	for i, g := range groups {
		row := rowAt(sel, i)
		if nulls && arg.IsNull(row) {
			continue
		}
		s := sum[g]
		x := v[row]
		t := s + x
		if (s^t)&(x^t) < 0 {
			ctx.Fail(int32(row), errOverflow)
			continue
		}
		sum[g] = t
		has[g] = true
	}
}

// Announce estimates the largest magnitude from its bit length alone. x ^ x>>63 turns a negative x into -x-1.
func (a *sumInt) Announce(args []*column.Column, sel []int32, rows int) float64 {
	v := args[0].I64
	m := int64(0)
	if args[0].HasNulls() {
		for i := range rows {
			if row := rowAt(sel, i); !args[0].IsNull(row) {
				m |= v[row] ^ v[row]>>63
			}
		}
	} else if sel == nil {
		m = bitsOf(v[:rows])
	} else {
		for _, r := range sel {
			x := v[r]
			m |= x ^ x>>63
		}
	}

	return a.announce(math.Ldexp(1, bits.Len64(uint64(m))), rows)
}

// bitsOf returns a value with as many bits as the element of v that is farthest from 0. It uses four independent
// accumulators, because a single chain of ORs could not run in parallel.
func bitsOf(v []int64) int64 {
	var a, b, c, d int64
	for len(v) >= 4 {
		a |= v[0] ^ v[0]>>63
		b |= v[1] ^ v[1]>>63
		c |= v[2] ^ v[2]>>63
		d |= v[3] ^ v[3]>>63
		v = v[4:]
	}
	for _, x := range v {
		a |= x ^ x>>63
	}
	return a | b | c | d
}

// mostInt returns a power of two that bounds the absolute values in v. It returns 0 if they are all 0 or -1.
func mostInt(v []int64) float64 {
	if m := bitsOf(v); m != 0 {
		return math.Ldexp(1, bits.Len64(uint64(m)))
	}
	return 0
}

// addWide adds x to the 128-bit number (hi, lo).
func addWide(hi, lo, x int64) (int64, int64) {
	l, carry := bits.Add64(uint64(lo), uint64(x), 0)
	return hi + x>>63 + int64(carry), int64(l)
}

// divRound divides and rounds half away from zero; n > 0.
func divRound(v, n int64) int64 {
	q := v / n
	r := v % n
	// r >= n-r means 2r >= n, but cannot overflow.
	if r >= 0 && r >= n-r {
		return q + 1
	}
	if r < 0 && -r >= n+r {
		return q - 1
	}
	return q
}
