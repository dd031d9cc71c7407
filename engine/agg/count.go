package agg

import (
	"slices"

	"signalbox/engine/column"
	"signalbox/engine/expr"
)

func bindCount(c *call) (Func, error) {
	if c.opt.Distinct && len(c.args) == 0 {
		return nil, analysisError("INVALID_USAGE_OF_STAR_OR_REGEX", "42000",
			"count(DISTINCT *) needs columns: write count(DISTINCT a, b)")
	}
	return c.fn(column.Of(column.BigInt), func() Accumulator { return newCount(false) })
}

func bindCountIf(c *call) (Func, error) {
	if err := c.coerce(0, column.Of(column.Boolean)); err != nil {
		return nil, err
	}
	return c.fn(column.Of(column.BigInt), func() Accumulator { return newCount(true) })
}

// countAcc counts rows without NULL arguments, or with a true argument.
type countAcc struct {
	state
	n        vec[int64]
	onlyTrue bool
}

func newCount(onlyTrue bool) *countAcc {
	a := &countAcc{onlyTrue: onlyTrue}
	a.state = state{&a.n}
	return a
}

func (a *countAcc) Add(_ *expr.Context, groups []int32, args []*column.Column, sel []int32) {
	n := a.n
	if a.onlyTrue {
		a.addTrue(groups, args[0], sel)
		return
	}

	if !anyNulls(args, len(groups)) {
		for _, g := range groups {
			n[g]++
		}
		return
	}

rows:
	for i, g := range groups {
		row := rowAt(sel, i)
		for _, c := range args {
			if c.IsNull(row) {
				continue rows
			}
		}
		n[g]++
	}
}

func (a *countAcc) addTrue(groups []int32, arg *column.Column, sel []int32) {
	nulls := mayHaveNulls(arg, len(groups))
	for i, g := range groups {
		row := rowAt(sel, i)
		if nulls && arg.IsNull(row) {
			continue
		}
		a.n[g] += arg.I64[row]
	}
}

func anyNulls(args []*column.Column, rows int) bool {
	return slices.ContainsFunc(args, func(c *column.Column) bool { return mayHaveNulls(c, rows) })
}

func (a *countAcc) Merge(into int32, other Accumulator, from int32) error {
	o := other.(*countAcc)
	a.n[into] += o.n[from]
	return nil
}

func (a *countAcc) Value(group int32, out *column.Column) error {
	out.AppendI64(a.n[group])
	return nil
}
