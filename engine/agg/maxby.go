package agg

import (
	"slices"

	"signalbox/engine/column"
	"signalbox/engine/expr"
)

// bindBy binds max_by and min_by.
func bindBy(c *call) (Func, error) {
	if err := c.orderable(1); err != nil {
		return nil, err
	}
	t := c.args[0].Type()
	k := c.args[1].Type()
	largest := c.name == "max_by"
	if len(c.args) == 3 {
		return bindFirstBy(c, t, largest)
	}
	return c.fn(t, func() Accumulator {
		a := &byAcc{vals: newCells(t), keys: newCells(k), largest: largest}
		a.state = state{&a.keys, &a.vals}
		return a
	})
}

// maxBy bounds the n of max_by and min_by.
const maxBy = 100_000

// bindFirstBy binds max_by(x, key, n) and min_by(x, key, n). They return x for the first n rows in key order, and skip
// rows whose key is NULL.
func bindFirstBy(c *call, t column.Type, largest bool) (Func, error) {
	if err := c.coerce(2, column.Of(column.Int)); err != nil {
		return nil, err
	}
	n, err := c.constant(2, "number of values")
	if err != nil {
		return nil, err
	}
	if n.Null || n.I < 1 || n.I > maxBy {
		return nil, analysisError("DATATYPE_MISMATCH.VALUE_OUT_OF_RANGE", "42K09",
			"%s: the number of values must be 1 to %d", c.name, maxBy)
	}

	x := c.args[0].Type()
	k := c.args[1].Type()
	return c.fn(column.ArrayOf(t), func() Accumulator {
		value := func(a *listAcc, slots []int32, out *column.Column) error {
			slots = slices.DeleteFunc(slices.Clone(slots), func(s int32) bool { return a.datum(1, s).Null })
			if len(slots) == 0 {
				out.AppendNull()
				return nil
			}

			slices.Reverse(slots) // Among equal keys, the last row comes first.
			slices.SortStableFunc(slots, func(p, q int32) int { return a.order([]Order{{Desc: largest}}, 1, p, q) })

			d := column.Datum{L: []column.Datum{}}
			for _, s := range slots[:min(int(n.I), len(slots))] {
				d.L = append(d.L, a.datum(0, s))
			}
			out.Append(d)
			return nil
		}
		return &listAcc{lists: newLists(x, k), stored: 2, nulls: true, value: value}
	})
}

// byAcc keeps the value of the row with the extreme key.
type byAcc struct {
	state
	vals, keys cells
	largest    bool
}

func (a *byAcc) Add(_ *expr.Context, groups []int32, args []*column.Column, sel []int32) {
	x := args[0]
	k := args[1]
	if a.hasFastPath(x, k, len(groups)) {
		a.addPlain(groups, x.I64, k.I64, sel)
		return
	}

	for i, g := range groups {
		row := rowAt(sel, i)
		if k.IsNull(row) {
			continue
		}
		// compare has the kept key on the left and worse expects the new one there, hence the minus.
		if a.keys.has[g] && a.worse(-a.keys.compare(g, k, row)) {
			continue
		}
		a.keys.set(g, k, row)
		a.vals.set(g, x, row)
	}
}

// worse reports whether a new key loses against the kept key, given their comparison c. As in Spark, an equal key
// replaces the kept one.
func (a *byAcc) worse(c int) bool { return (a.largest && c < 0) || (!a.largest && c > 0) }

// hasFastPath reports whether addPlain applies: max_by over integer storage without NULLs. The live view uses
// max_by(BIGINT, TIMESTAMP).
func (a *byAcc) hasFastPath(x, k *column.Column, rows int) bool {
	integers := a.vals.typ.Kind.Storage() == column.StoreI64 && a.keys.typ.Kind.Storage() == column.StoreI64
	return integers && a.largest && !mayHaveNulls(x, rows) && !mayHaveNulls(k, rows)
}

// addPlain is the fast path of Add for the values x and the keys k. Slicing all columns to one length lets the compiler
// drop bounds checks.
func (a *byAcc) addPlain(groups []int32, x, k []int64, sel []int32) {
	kept := a.keys.i64
	vals := a.vals.i64[:len(a.keys.i64)]
	has := a.keys.has[:len(kept)]
	hasValue := a.vals.has[:len(kept)]
	for i, g := range groups {
		row := rowAt(sel, i)
		if key := k[row]; key >= kept[g] || !has[g] {
			kept[g], vals[g] = key, x[row]
			has[g] = true
			hasValue[g] = true
		}
	}
}

func (a *byAcc) yields(into int32, other Accumulator, from int32) bool {
	o := other.(*byAcc)
	return o.keys.has[from] && (!a.keys.has[into] || !a.worse(o.keys.compareCell(from, &a.keys, into)))
}

func (a *byAcc) Merge(into int32, other Accumulator, from int32) error {
	if o := other.(*byAcc); a.yields(into, o, from) {
		a.keys.copy(into, &o.keys, from)
		a.vals.copy(into, &o.vals, from)
	}
	return nil
}

// Values implements Values.
func (a *byAcc) Values(groups []int32, out *column.Column) { a.vals.appendAll(groups, out) }

func (a *byAcc) Value(group int32, out *column.Column) error {
	a.vals.appendTo(group, out)
	return nil
}
