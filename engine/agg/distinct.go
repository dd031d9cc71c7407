package agg

import (
	"signalbox/engine/column"
	"signalbox/engine/column/codec"
	"signalbox/engine/expr"
)

// distinctFunc implements DISTINCT: it passes each combination of arguments to the inner aggregate once per group.
type distinctFunc struct {
	Func
	types []column.Type
}

func distinctOf(f Func, args []expr.Expr) Func {
	d := &distinctFunc{Func: f}
	for _, a := range args {
		d.types = append(d.types, a.Type())
	}
	return d
}

func (f *distinctFunc) New() Accumulator {
	types := append([]column.Type{column.Of(column.BigInt)}, f.types...)
	a := &distinctAcc{inner: f.Func.New(), types: f.types, seen: NewGroupTable(types)}
	hasFloats := func(t column.Type) bool { return t.Kind.Storage() == column.StoreF64 || t.Kind == column.Map }
	for _, t := range f.types {
		a.floats = a.floats || expr.Holds(t, hasFloats)
	}
	return a
}

// distinctAcc remembers each (group, arguments) combination as an entry of one GroupTable. The entries of a group are
// chained in order of first use.
type distinctAcc struct {
	inner   Accumulator
	types   []column.Type
	seen    *GroupTable
	chains  chains
	floats  bool // an argument may contain floats
	bounded bool // no group is ever cleared; see ForScan

	// The remaining fields are scratch space for Add.
	keys *column.Column   // the group of each row
	cols []*column.Column // keys, followed by the arguments
	ids  []int32          // the entry of each row

	// These hold the entry, the group and the row of each first occurrence.
	firstEntries []int32
	firstGroups  []int32
	firstRows    []int32
}

func (a *distinctAcc) Grow(n int) {
	a.inner.Grow(n)
	a.chains.grow(n)
}

func (a *distinctAcc) Add(ctx *expr.Context, groups []int32, args []*column.Column, sel []int32) {
	if len(groups) == 0 {
		return
	}

	if a.bounded {
		a.seen.Reserve(min(len(a.firstRows), len(groups))) // as many as the last rows have added
	}

	a.groupColumn(groups, args[0].Len(), sel)
	a.cols = append(append(a.cols[:0], a.keys), args...)
	a.firstGroups = a.firstGroups[:0]
	a.firstRows = a.firstRows[:0]
	a.firstEntries = a.firstEntries[:0]
	a.ids = a.seen.Groups(a.cols, sel, a.ids)

	// link succeeds only for an entry that is in no list yet, which means that the group sees these arguments for the
	// first time.
	for i, id := range a.ids {
		if a.chains.link(groups[i], id) {
			a.firstGroups = append(a.firstGroups, groups[i])
			a.firstRows = append(a.firstRows, int32(rowAt(sel, i)))
			a.firstEntries = append(a.firstEntries, id)
		}
	}

	if a.floats {
		a.addKeys(ctx)
		return
	}
	a.inner.Add(ctx, a.firstGroups, args, a.firstRows)
}

// addKeys passes the new values to the inner aggregate in the form that the table stores, with a single zero and a
// single NaN. The result then does not depend on whether 0.0 or -0.0 came first.
func (a *distinctAcc) addKeys(ctx *expr.Context) {
	own := expr.NewContext()
	a.inner.Add(own, a.firstGroups, a.argumentsOf(a.firstEntries), nil)
	for _, e := range own.Errors {
		ctx.Fail(a.firstRows[e.Row], e.Err)
	}
}

// argumentsOf returns the argument values of the entries, as one column per argument.
func (a *distinctAcc) argumentsOf(entries []int32) []*column.Column {
	keys := []*column.Column{column.New(column.Of(column.BigInt), len(entries))}
	for _, t := range a.types {
		keys = append(keys, column.New(t, len(entries)))
	}
	a.seen.AppendKeys(entries, keys)
	return keys[1:]
}

// groupColumn writes the group of each selected row to a.keys, so that it can be a key column beside the arguments.
func (a *distinctAcc) groupColumn(groups []int32, rows int, sel []int32) {
	if a.keys == nil {
		a.keys = column.New(column.Of(column.BigInt), rows)
	}
	a.keys.Resize(rows)
	for i, g := range groups {
		a.keys.I64[rowAt(sel, i)] = int64(g)
	}
}

func (a *distinctAcc) Merge(into int32, other Accumulator, from int32) error {
	o := other.(*distinctAcc)
	entries := o.chains.of(from)
	if len(entries) == 0 {
		return nil
	}

	groups := make([]int32, len(entries))
	for i := range groups {
		groups[i] = into
	}
	ctx := &expr.Context{}
	a.Add(ctx, groups, o.argumentsOf(entries), nil)
	if len(ctx.Errors) > 0 {
		return ctx.Errors[0].Err
	}
	return nil
}

func (a *distinctAcc) Value(group int32, out *column.Column) error {
	return a.inner.Value(group, out)
}

func (a *distinctAcc) Clear(group int32) {
	a.inner.Clear(group)
	for _, e := range a.chains.of(group) {
		a.seen.Remove(e)
		a.chains.unlink(e)
	}
	a.chains.clear(group)
}

func (a *distinctAcc) Bytes() int {
	return a.seen.Bytes() + a.chains.bytes(a.seen.Live()) + a.inner.Bytes()
}

func (a *distinctAcc) Encode(dst []byte, n int) []byte {
	return a.inner.Encode(a.chains.encode(a.seen.Encode(dst), n), n)
}

func (a *distinctAcc) Decode(r *codec.Reader, n int) {
	a.seen.Decode(r)
	a.chains.decode(r, n, a.seen.Len())
	a.inner.Decode(r, n)
}
