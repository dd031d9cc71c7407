// Package agg implements the SQL aggregate functions. An accumulator holds the state of one aggregate for many groups
// at once, in columns and mostly without a pointer per group. GroupTable maps grouping keys to group numbers.
//
// The package guarantees Spark's results, that merging partial states equals adding all rows to one state, and that a
// restored state continues as if nothing had happened. It knows nothing of windows or watermarks.
package agg

import (
	"signalbox/engine/column"
	"signalbox/engine/column/codec"
	"signalbox/engine/expr"
)

// Accumulator keeps the state of one aggregate for groups 0..n-1.
type Accumulator interface {
	// Grow makes groups 0..n-1 exist; new ones are empty.
	Grow(n int)
	// Add folds in rows: row sel[i] (or i when sel is nil) belongs to group groups[i]. args are the aggregate's
	// evaluated arguments. A row that fails, as on an ANSI overflow, is reported through ctx.Fail and is not counted.
	Add(ctx *expr.Context, groups []int32, args []*column.Column, sel []int32)
	// Merge folds the group numbered from in other into the group numbered into. Both accumulators must come from the
	// same Func.
	Merge(into int32, other Accumulator, from int32) error
	// Value appends the result of a group to out, whose type must be the Result of the Func.
	Value(group int32, out *column.Column) error
	// Clear makes a group empty again, for reuse.
	Clear(group int32)
	// Encode appends the state of groups 0..n-1; equal states give equal bytes.
	Encode(dst []byte, n int) []byte
	// Decode replaces the state by what Encode wrote for n groups.
	Decode(r *codec.Reader, n int)
	// Bytes estimates the memory of the state. It depends only on what Encode writes, because it enforces memory
	// limits, and a restored state must reach them at the same point.
	Bytes() int
}

// Values is an Accumulator whose results never fail, and which can return the results of many groups at once.
type Values interface {
	Accumulator
	// Values appends the results of groups, as Value does for each.
	Values(groups []int32, out *column.Column)
}

// Func is an aggregate function bound to argument types.
type Func interface {
	Name() string
	Result() column.Type
	New() Accumulator
}
