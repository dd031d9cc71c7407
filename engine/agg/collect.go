package agg

import (
	"slices"

	"signalbox/engine/column"
	"signalbox/engine/expr"
)

// maxCollected is the maximum number of values in a collected array. 88 is what package expr charges for one element.
const maxCollected = expr.MaxRowCost / 88

// Collects reports whether the groups of an accumulator grow with every row, or with every distinct row.
func Collects(a Accumulator) bool {
	switch a.(type) {
	case *listAcc, *distinctAcc:
		return true
	}
	return false
}

// Held returns how many values a group keeps if the accumulator Collects, and 0 otherwise. Computing the group's result
// takes proportional time.
func Held(a Accumulator, group int32) int32 {
	switch a := a.(type) {
	case *listAcc:
		return a.lists.chains.held[group]
	case *distinctAcc:
		return a.chains.held[group]
	case *foldAcc:
		return a.held(group)
	}
	return 0
}

// Visited returns how many kept values are read to compute a group's result. Unlike Held, it is 0 for count(DISTINCT
// x).
func Visited(a Accumulator, group int32) int32 {
	if d, ok := a.(*distinctAcc); ok {
		a = d.inner
	}
	return Held(a, group)
}

func bindCollect(c *call) (Func, error) {
	t := c.args[0].Type()
	if c.name == "collect_set" && !orderableType(t) {
		return nil, c.typeError(0, "a type whose values can be compared (not MAP)")
	}

	f, err := c.listFn(column.ArrayOf(t), 0, 1, func(a *listAcc, slots []int32, out *column.Column) error {
		if len(slots) > maxCollected {
			return expr.ErrRowCost
		}
		d := column.Datum{L: make([]column.Datum, 0, len(slots))}
		for _, s := range slots {
			d.L = append(d.L, a.datum(0, s))
		}
		out.Append(d)
		return nil
	})

	if err == nil && c.name == "collect_set" && !c.opt.Distinct {
		f = distinctOf(f, c.args)
	}
	return f, err
}

func bindListagg(c *call) (Func, error) {
	keys := c.opt.OrderBy
	// The sort keys of WITHIN GROUP are the last arguments. The plain ones before them are the value and the delimiter.
	plain := len(c.args) - len(keys)
	if plain < 1 || plain > 2 {
		return nil, analysisError("WRONG_NUM_ARGS", "42605", "%s takes 1 or 2 arguments, not %d", c.name, plain)
	}
	if c.opt.Distinct && len(keys) > 0 && (len(keys) > 1 || c.args[plain].String() != c.args[0].String()) {
		return nil, analysisError("INVALID_WITHIN_GROUP_EXPRESSION.MISMATCH_WITH_DISTINCT", "42K0K",
			"%s(DISTINCT x) can be ordered only by x: write WITHIN GROUP (ORDER BY x)", c.name)
	}

	t := c.args[0].Type()
	if t.Kind != column.Binary {
		t = column.Of(column.String)
	}
	if err := c.coerce(0, t); err != nil {
		return nil, err
	}

	delim := ""
	if plain == 2 {
		if c.args[1].Type().Kind != column.Void && c.args[1].Type().Kind != t.Kind {
			return nil, c.typeError(1, t.String())
		}
		d, err := c.constant(1, "delimiter")
		if err != nil {
			return nil, err
		}
		delim = d.S
		// The stored arguments must be adjacent, so the sort keys follow the value and the delimiter moves to the end.
		c.args = append(append(slices.Clone(c.args[:1]), c.args[2:]...), c.args[1])
	}

	for i := range keys {
		if err := c.orderable(1 + i); err != nil {
			return nil, err
		}
	}

	return c.listFn(t, 0, 1+len(keys), func(a *listAcc, slots []int32, out *column.Column) error {
		if len(slots) == 0 {
			out.AppendNull()
			return nil
		}

		slices.SortStableFunc(slots, func(x, y int32) int { return a.order(keys, 1, x, y) })
		var b []byte
		for i, s := range slots {
			if i > 0 {
				b = append(b, delim...)
			}
			b = append(b, a.lists.cells[0].raw.get(int(s))...)
			if len(b) > expr.MaxRowCost {
				return expr.ErrRowCost
			}
		}
		out.AppendBytes(b)
		return nil
	})
}
