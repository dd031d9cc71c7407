package agg

import (
	"signalbox/engine/column"
	"signalbox/engine/column/codec"
	"signalbox/engine/expr"
)

var errOverflow = overflow("the sum does not fit: use try_sum for NULL instead, or cast the argument to DOUBLE or DECIMAL")

// exactSum sums integers, intervals or decimals exactly, and rejects a row that would overflow the sum.
//
// The constructor chooses which of n, has and broken are part of the state. The others stay nil.
type exactSum[T int64 | column.Decimal128] struct {
	state
	arithmetic[T]
	sum    vec[T]
	n      vec[int64] // the number of values; for integers, only kept for a mean
	has    vec[bool]  // the group has a value; only kept for integers
	broken vec[bool]  // the group has overflowed; only set with try

	// wide holds an extra upper word for each sum after Widen, and is nil otherwise. It is never encoded.
	wide  vec[int64]
	bound bound
	try   bool // an overflow gives NULL instead of an error
}

// arithmetic holds the operations that differ between integers and decimals.
type arithmetic[T any] struct {
	limit  float64                                      // the magnitude that sums must stay below
	of     func(c *column.Column) []T                   // returns the values of a column
	high   func(v T) int64                              // returns the sign extension of v: 0 or -1
	plus   func(high int64, v, x T) (int64, T)          // adds x to a number with an extra upper word
	fits   func(v T) bool                               // reports whether v is within the range of the sum's type
	amount func(v T) float64                            // returns the absolute value
	most   func(v []T) float64                          // returns an upper bound on the absolute values
	value  func(v T, n int64, out *column.Column) error // appends the result for the sum v of n values
}

// exact lets Merge reach the exactSum that a sumInt embeds.
func (a *exactSum[T]) exact() *exactSum[T] { return a }

func (a *exactSum[T]) Grow(n int) {
	a.state.Grow(n)
	if a.wide != nil {
		a.wide.grow(n)
	}
}

func (a *exactSum[T]) Clear(group int32) {
	a.state.Clear(group)
	if a.wide != nil {
		a.wide.clear(group)
	}
}

func (a *exactSum[T]) copyRange(at int, other Accumulator, from, n int) {
	a.bound.raise(other.(Guarded).Bound())
	a.state.copyRange(at, other, from, n)
}

func (a *exactSum[T]) Decode(r *codec.Reader, n int) {
	a.state.Decode(r, n)
	checkCounts(r, a.has, a.n)
	a.Measure()
}

func (a *exactSum[T]) Add(ctx *expr.Context, groups []int32, args []*column.Column, sel []int32) {
	a.bound.adding()
	arg, v := args[0], a.of(args[0])
	for i, g := range groups {
		if row := rowAt(sel, i); !arg.IsNull(row) && !a.add(g, v[row], 1) {
			ctx.Fail(int32(row), errOverflow)
		}
	}
}

// sumWith returns the sum of group g plus x, its upper word, and whether it fits. It does not change the group.
func (a *exactSum[T]) sumWith(g int32, x T) (high int64, sum T, ok bool) {
	high = a.high(a.sum[g])
	if a.wide != nil {
		high = a.wide[g]
	}
	high, sum = a.plus(high, a.sum[g], x)
	return high, sum, high == a.high(sum) && a.fits(sum)
}

// add adds x, the sum of n values, to group g. It returns false on overflow. With try, it marks the group as broken
// instead and returns true.
func (a *exactSum[T]) add(g int32, x T, n int64) bool {
	high, sum, ok := a.sumWith(g, x)
	if a.wide != nil {
		a.wide[g] = high
	} else if !ok {
		if a.try {
			a.broken[g] = true
		}
		return a.try
	}

	a.sum[g] = sum
	if a.has != nil {
		a.has[g] = true
	}
	if a.n != nil {
		a.n[g] += n
	}
	return true
}

// count returns the number of values in a group. For an integer sum, which keeps no count, it returns 1 for any
// non-empty group.
func (a *exactSum[T]) count(g int32) int64 {
	switch {
	case a.has != nil && !a.has[g]:
		return 0
	case a.n != nil:
		return a.n[g]
	}
	return 1
}

func (a *exactSum[T]) Merge(into int32, other Accumulator, from int32) error {
	o := other.(interface{ exact() *exactSum[T] }).exact()
	if a.try && o.broken[from] {
		a.broken[into] = true
	}

	n := o.count(from)
	if n == 0 {
		return nil
	}

	// add extends the sign of the other sum, so only the rest of its upper word is added here.
	if o.wide != nil && a.wide != nil {
		a.wide[into] += o.wide[from] - o.high(o.sum[from])
	}
	if !a.add(into, o.sum[from], n) {
		return errOverflow
	}
	a.bound.raise(a.amount(a.sum[into]) / a.limit)
	return nil
}

func (a *exactSum[T]) Value(group int32, out *column.Column) error {
	n := a.count(group)
	sum := a.sum[group]
	tooLong := a.wide != nil && (a.wide[group] != a.high(sum) || !a.fits(sum))
	switch {
	case n == 0 || (a.try && (a.broken[group] || tooLong)):
		out.AppendNull()
		return nil
	case tooLong:
		return errOverflow
	}
	return a.value(sum, n, out)
}

func (a *exactSum[T]) canFail() bool  { return !a.try }
func (a *exactSum[T]) Bound() float64 { return a.bound.most }
func (a *exactSum[T]) Measure()       { a.bound.set(a.most(a.sum) / a.limit) }
func (a *exactSum[T]) Widen()         { a.wide = make([]int64, len(a.sum)) }

func (a *exactSum[T]) Announce(args []*column.Column, sel []int32, rows int) float64 {
	most := 0.0
	v := a.of(args[0])
	for i := range rows {
		if row := rowAt(sel, i); !args[0].IsNull(row) {
			most = max(most, a.amount(v[row]))
		}
	}
	return a.announce(most, rows)
}

// announce raises the bound for a number of rows whose absolute values are at most most, and returns the increase.
func (a *exactSum[T]) announce(most float64, rows int) float64 {
	part := float64(most*float64(rows)) / a.limit
	a.bound.announce(part, rows, len(a.sum), a.Measure)
	return part
}

func (a *exactSum[T]) Peak(groups []int32) float64 {
	most := 0.0
	for _, g := range groups {
		most = max(most, a.amount(a.sum[g]))
	}
	return most / a.limit
}

func (a *exactSum[T]) Fits(group int32, args []*column.Column, row int) *expr.Error {
	if args[0].IsNull(row) {
		return nil
	}
	if _, _, ok := a.sumWith(group, a.of(args[0])[row]); !ok {
		return errOverflow
	}
	return nil
}
