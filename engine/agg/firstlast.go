package agg

import (
	"signalbox/engine/column"
	"signalbox/engine/expr"
)

// bindPick binds first, last and any_value.
func bindPick(c *call) (Func, error) {
	ignore := c.opt.IgnoreNulls
	if len(c.args) == 2 {
		flag, err := c.flag(1)
		if err != nil {
			return nil, err
		}
		ignore = ignore || flag
	}

	t := c.args[0].Type()
	last := c.name == "last" || c.name == "last_value"
	return c.fn(t, func() Accumulator {
		a := &pickAcc{vals: newCells(t), last: last, ignore: ignore}
		a.state = state{&a.seen, &a.vals}
		return a
	})
}

// flag reads argument i as a constant BOOLEAN.
func (c *call) flag(i int) (bool, error) {
	d, err := c.constant(i, "flag")
	if err == nil && (c.args[i].Type().Kind != column.Boolean || d.Null) {
		err = c.typeError(i, "a BOOLEAN constant")
	}
	return d.I != 0, err
}

// pickAcc keeps the first or the last value, which may be NULL.
type pickAcc struct {
	state
	vals   cells
	seen   vec[bool] // the group has a value, which may be NULL
	last   bool      // keep the last value instead of the first
	ignore bool      // skip NULLs
}

func (a *pickAcc) Add(_ *expr.Context, groups []int32, args []*column.Column, sel []int32) {
	arg := args[0]
	for i, g := range groups {
		if a.seen[g] && !a.last {
			continue
		}
		row := rowAt(sel, i)
		if a.ignore && arg.IsNull(row) {
			continue
		}
		a.vals.set(g, arg, row)
		a.seen[g] = true
	}
}

func (a *pickAcc) yields(into int32, other Accumulator, from int32) bool {
	return other.(*pickAcc).seen[from] && (a.last || !a.seen[into])
}

func (a *pickAcc) Merge(into int32, other Accumulator, from int32) error {
	if a.yields(into, other, from) {
		a.vals.copy(into, &other.(*pickAcc).vals, from)
		a.seen[into] = true
	}
	return nil
}

func (a *pickAcc) Value(group int32, out *column.Column) error {
	a.vals.appendTo(group, out)
	return nil
}

// PicksByPosition reports whether an accumulator keeps its first or its last value, which of them, and whether it
// skips NULLs. The result over sorted rows is then one of those rows, and needs no state.
func PicksByPosition(a Accumulator) (last, skipsNulls, ok bool) {
	pick, ok := a.(*pickAcc)
	return ok && pick.last, ok && pick.ignore, ok
}
