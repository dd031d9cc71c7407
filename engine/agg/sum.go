package agg

import (
	"math/bits"

	"signalbox/engine/column"
	"signalbox/engine/column/codec"
	"signalbox/engine/expr"
)

func bindSum(c *call) (Func, error) {
	if err := c.summable(); err != nil {
		return nil, err
	}

	t := c.args[0].Type()
	try := c.name == "try_sum"
	switch {
	case t.Kind.IsIntegral():
		return c.fn(column.Of(column.BigInt), func() Accumulator { return newSumInt(try, false /* months */, false /* mean */) })
	case t.Kind == column.IntervalDT || t.Kind == column.IntervalYM:
		return c.fn(t, func() Accumulator { return newSumInt(try, t.Kind == column.IntervalYM, false /* mean */) })
	case t.Kind == column.Decimal:
		r := column.DecimalType(min(t.Precision+10, 38), t.Scale)
		return c.fn(r, func() Accumulator { return newSumDec(try, false /* mean */, r, r) })
	}
	return c.fn(column.Of(column.Double), func() Accumulator {
		a := &sumFloat{}
		a.state = state{&a.has, &a.val}
		return a
	})
}

// summable coerces the argument to a number or an interval. A timestamp becomes its seconds since 1970 as a DOUBLE, as
// in Spark's sum and avg.
func (c *call) summable() (err error) {
	if c.args[0].Type().Kind == column.Timestamp {
		c.args[0], err = expr.Cast(c.args[0], column.Of(column.Double), false)
	}
	if err != nil {
		return err
	}
	return c.numeric(0)
}

func bindAvg(c *call) (Func, error) {
	if err := c.summable(); err != nil {
		return nil, err
	}

	t := c.args[0].Type()
	try := c.name == "try_avg"
	switch {
	case t.Kind == column.IntervalDT || t.Kind == column.IntervalYM:
		return c.fn(column.Of(t.Kind), func() Accumulator { return newSumInt(try, t.Kind == column.IntervalYM, true /* mean */) })
	case t.Kind == column.Decimal:
		s := column.DecimalType(min(t.Precision+10, 38), t.Scale)
		r := boundedDecimal(int(t.Precision)+4, int(t.Scale)+4)
		return c.fn(r, func() Accumulator { return newSumDec(try, true /* mean */, s, r) })
	}
	return c.fn(column.Of(column.Double), func() Accumulator {
		a := &avgFloat{}
		a.state = state{&a.n, &a.sum}
		return a
	})
}

func boundedDecimal(p, s int) column.Type {
	return column.DecimalType(uint8(min(p, 38)), uint8(min(s, 38)))
}

// overflow returns the runtime error for an arithmetic overflow, with hint as its message.
func overflow(hint string) *expr.Error {
	return &expr.Error{Phase: expr.Runtime, Condition: "ARITHMETIC_OVERFLOW", SQLState: "22003", Message: hint}
}

// sumFloat sums in row order, starting from 0.0.
type sumFloat struct{ perGroup[float64] }

func (a *sumFloat) Add(_ *expr.Context, groups []int32, args []*column.Column, sel []int32) {
	arg := args[0]
	sum := a.val
	has := a.has[:len(a.val)]
	switch v := arg.F64; {
	case mayHaveNulls(arg, len(groups)):
		for i, g := range groups {
			if row := rowAt(sel, i); !arg.IsNull(row) {
				sum[g] += v[row]
				has[g] = true
			}
		}
	case sel == nil:
		v = v[:len(groups)]
		for i, g := range groups {
			sum[g] += v[i]
			has[g] = true
		}
	default:
		sel = sel[:len(groups)]
		for i, g := range groups {
			sum[g] += v[sel[i]]
			has[g] = true
		}
	}
}

func (a *sumFloat) Merge(into int32, other Accumulator, from int32) error {
	o := other.(*sumFloat)
	if o.has[from] {
		a.val[into] += o.val[from]
		a.has[into] = true
	}
	return nil
}

// avgFloat computes the mean as a DOUBLE. As in Spark, it is also used for integers.
type avgFloat struct {
	state
	sum vec[float64]
	n   vec[int64]
}

func (a *avgFloat) Decode(r *codec.Reader, n int) {
	a.state.Decode(r, n)
	checkCounts(r, nil, a.n)
}

func (a *avgFloat) Add(_ *expr.Context, groups []int32, args []*column.Column, sel []int32) {
	if arg := args[0]; arg.Type.Kind.Storage() == column.StoreI64 {
		addMean(a.sum, a.n, groups, arg, arg.I64, sel)
	} else if arg.F64 != nil {
		addMean(a.sum, a.n, groups, arg, arg.F64, sel)
	}
}

// presentBits returns a bit for each of the 64 rows from a multiple of 64 on, which is set if the row is before end and
// not NULL.
func presentBits(c *column.Column, from, end int) uint64 {
	word := uint64(1)<<(end-from) - 1 // a shift by 64 or more gives 0
	if from/64 < len(c.Nulls) {
		word &^= c.Nulls[from/64]
	}
	return word
}

// addMean adds v, the values of arg, to the sums and counts of their groups.
func addMean[T int64 | float64](sum []float64, n []int64, groups []int32, arg *column.Column, v []T, sel []int32) {
	n = n[:len(sum)]
	switch {
	case len(sum) == 1 && sel != nil && !mayHaveNulls(arg, len(groups)):
		// With a single group, such as the frame of an OVER clause, the sum can stay in a register.
		s := sum[0]
		for _, row := range sel[:len(groups)] {
			s += float64(v[row])
		}
		sum[0] = s
		n[0] = n[0] + int64(len(groups))
	case sel == nil && mayHaveNulls(arg, len(groups)):
		// Scattered NULLs would make a branch for each row unpredictable.
		for from := 0; from < len(groups); from += 64 {
			for word := presentBits(arg, from, len(groups)); word != 0; word &= word - 1 {
				row := from + bits.TrailingZeros64(word)
				sum[groups[row]] += float64(v[row])
				n[groups[row]]++
			}
		}
	case mayHaveNulls(arg, len(groups)):
		for i, g := range groups {
			if row := int(sel[i]); !arg.IsNull(row) {
				sum[g] += float64(v[row])
				n[g]++
			}
		}
	case sel == nil:
		v = v[:len(groups)]
		for i, g := range groups {
			sum[g] += float64(v[i])
			n[g]++
		}
	default:
		sel = sel[:len(groups)]
		for i, g := range groups {
			sum[g] += float64(v[sel[i]])
			n[g]++
		}
	}
}

func (a *avgFloat) Merge(into int32, other Accumulator, from int32) error {
	o := other.(*avgFloat)
	a.sum[into] += o.sum[from]
	a.n[into] += o.n[from]
	return nil
}

func (a *avgFloat) Value(group int32, out *column.Column) error {
	if a.n[group] == 0 {
		out.AppendNull()
		return nil
	}
	out.AppendF64(a.sum[group] / float64(a.n[group]))
	return nil
}
