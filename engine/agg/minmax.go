package agg

import (
	"signalbox/engine/column"
	"signalbox/engine/expr"
)

func bindMinMax(c *call) (Func, error) {
	if err := c.orderable(0); err != nil {
		return nil, err
	}
	return c.extreme(c.name == "max")
}

// bindBool binds bool_and as the minimum of booleans, and bool_or as their maximum.
func bindBool(c *call) (Func, error) {
	if k := c.args[0].Type().Kind; k != column.Boolean && k != column.Void {
		return nil, c.typeError(0, "a BOOLEAN")
	}
	if err := c.coerce(0, column.Of(column.Boolean)); err != nil {
		return nil, err
	}
	return c.extreme(c.name != "bool_and" && c.name != "every")
}

// extreme returns the Func for the maximum of the first argument if largest is set, and for its minimum otherwise.
func (c *call) extreme(largest bool) (Func, error) {
	t := c.args[0].Type()
	switch t.Kind.Storage() {
	case column.StoreI64:
		return c.fn(t, func() Accumulator { return newExtreme(largest, func(c *column.Column) []int64 { return c.I64 }) })
	case column.StoreF64:
		return c.fn(t, func() Accumulator { return newExtreme(largest, func(c *column.Column) []float64 { return c.F64 }) })
	}
	return c.fn(t, func() Accumulator {
		a := &extremeAny{vals: newCells(t), largest: largest}
		a.state = state{&a.vals}
		return a
	})
}

// perGroup is the shared state of accumulators that keep one nullable number per group.
type perGroup[T int64 | float64] struct {
	state
	val vec[T]
	has vec[bool]
}

func (a *perGroup[T]) Value(group int32, out *column.Column) error {
	a.Values([]int32{group}, out)
	return nil
}

// Values implements Values.
func (a *perGroup[T]) Values(groups []int32, out *column.Column) {
	for _, g := range groups {
		switch v := any(a.val[g]).(type) {
		case int64:
			out.AppendI64(v)
		case float64:
			out.AppendF64(v)
		}
		if !a.has[g] {
			out.SetNull(out.Len() - 1)
		}
	}
}

// extreme computes min or max of numbers. Of 0.0 and -0.0, the first one stays. NaN is the largest value, and the code
// detects it with x != x.
type extreme[T int64 | float64] struct {
	perGroup[T]
	of      func(*column.Column) []T // returns the values of a column
	largest bool
}

func newExtreme[T int64 | float64](largest bool, of func(*column.Column) []T) *extreme[T] {
	a := &extreme[T]{largest: largest, of: of}
	a.state = state{&a.has, &a.val}
	return a
}

func (a *extreme[T]) Add(_ *expr.Context, groups []int32, args []*column.Column, sel []int32) {
	arg, v := args[0], a.of(args[0])
	// The last two cases are fast paths for batches without NULLs or a selection.
	switch {
	case mayHaveNulls(arg, len(groups)):
		for i, g := range groups {
			if row := rowAt(sel, i); !arg.IsNull(row) {
				a.add(g, v[row])
			}
		}
	case sel != nil:
		for i, g := range groups {
			a.add(g, v[sel[i]])
		}
	case a.largest:
		v := v[:len(groups)]
		val := a.val
		has := a.has[:len(a.val)]
		for i, g := range groups {
			if x := v[i]; x > val[g] || x != x || !has[g] {
				val[g] = x
				has[g] = true
			}
		}
	default:
		v := v[:len(groups)]
		val := a.val
		has := a.has[:len(a.val)]
		for i, g := range groups {
			if x := v[i]; x < val[g] || val[g] != val[g] || !has[g] {
				val[g] = x
				has[g] = true
			}
		}
	}
}

// add keeps x if the group is empty, or if x is more extreme than its value y.
func (a *extreme[T]) add(g int32, x T) {
	y := a.val[g]
	if !a.has[g] ||
		(a.largest && (x > y || (x != x && y == y))) ||
		(!a.largest && (x < y || (y != y && x == x))) {
		a.val[g], a.has[g] = x, true
	}
}

func (a *extreme[T]) Merge(into int32, other Accumulator, from int32) error {
	if o := other.(*extreme[T]); o.has[from] {
		a.add(into, o.val[from])
	}
	return nil
}

// extremeAny computes min or max of every other type.
type extremeAny struct {
	state
	vals    cells
	largest bool
}

func (a *extremeAny) Add(_ *expr.Context, groups []int32, args []*column.Column, sel []int32) {
	arg := args[0]
	for i, g := range groups {
		row := rowAt(sel, i)
		if arg.IsNull(row) {
			continue
		}
		if !a.vals.has[g] || a.better(-a.vals.compare(g, arg, row)) {
			a.vals.set(g, arg, row)
		}
	}
}

// better reports whether a new value replaces the kept one, given their comparison c.
func (a *extremeAny) better(c int) bool { return (a.largest && c > 0) || (!a.largest && c < 0) }

func (a *extremeAny) yields(into int32, other Accumulator, from int32) bool {
	o := other.(*extremeAny)
	return o.vals.has[from] && (!a.vals.has[into] || a.better(o.vals.compareCell(from, &a.vals, into)))
}

func (a *extremeAny) Merge(into int32, other Accumulator, from int32) error {
	if a.yields(into, other, from) {
		a.vals.copy(into, &other.(*extremeAny).vals, from)
	}
	return nil
}

func (a *extremeAny) Value(group int32, out *column.Column) error {
	a.vals.appendTo(group, out)
	return nil
}
