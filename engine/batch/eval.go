package batch

import (
	"slices"

	"signalbox/engine/column"
	"signalbox/engine/expr"
)

// eval evaluates expressions over in. It returns a column for each expression, and the input rows that those columns
// belong to. In a run that is not strict, rows that fail are removed from both results.
func (x *run) eval(in *column.Batch, es []expr.Expr) ([]*column.Column, *column.Batch) {
	if cols := x.evalDistinct(in, es); cols != nil {
		return cols, in
	}
	return x.evalEach(in, es)
}

// evalEach is eval without the shortcut of evalDistinct: it evaluates every row.
func (x *run) evalEach(in *column.Batch, es []expr.Expr) ([]*column.Column, *column.Batch) {
	outs := make([]columnBuilder, len(es))
	var keep []int32 // the rows that have succeeded so far; filled only once a row has failed
	failed := false
	x.pieces(in, func(piece *column.Batch, from int) int {
		// Each piece gets a new context, because resetting one would invalidate the columns that it has produced.
		ctx := x.context()
		part := make([]*column.Column, len(es))
		for i, e := range es {
			if _, plain := expr.ColumnOrdinal(e); e != nil && !plain {
				part[i] = e.Eval(ctx, piece, nil)
			}
		}
		if ctx.Crowded() {
			return ctx.Part(nil, piece.Len)
		}
		x.guard.holdBriefly(ctx.Cost())

		switch {
		case len(ctx.Errors) > 0:
			left := x.refuse(ctx, piece)
			if !failed {
				failed, keep = true, Ordinals(from)
			}
			for i, c := range part {
				part[i] = gather(c, left)
			}
			for _, r := range left {
				keep = append(keep, int32(from)+r)
			}
		case failed:
			for r := range piece.Len {
				keep = append(keep, int32(from+r))
			}
		}

		for i, c := range part {
			outs[i].append(x.guard, c, piece.Len, in.Len)
		}
		return 0
	})
	if failed {
		in = take(in, keep)
	}

	// A plain column reference was not evaluated above. It shares the input column.
	cols := make([]*column.Column, len(es))
	for i, e := range es {
		if o, plain := expr.ColumnOrdinal(e); e != nil && plain {
			cols[i] = in.Cols[o]
		} else {
			cols[i] = outs[i].col
		}
	}
	return cols, in
}

// evalRows is how many rows are evaluated between two calls of Options.Interrupt. It is a multiple of 64, as view
// requires.
const evalRows = 16 << 10

// context returns an evaluation context for one piece. The context polls for an interrupt, so that a cancelled query
// also stops in the middle of a slow expression.
func (x *run) context() *expr.Context {
	ctx := &expr.Context{Geometries: &x.shapes}
	if x.opt.Joins != nil {
		ctx.Geometries = &x.opt.Joins.shapes
	}
	if x.guard.interrupt != nil {
		ctx.Ask = x.guard.checkInterrupt
	}
	return ctx
}

// pieces calls f for consecutive pieces of evalRows rows, or for the whole batch if there is no Options.Interrupt. from
// is the piece's first row in the batch. f normally returns 0. If a piece takes too much memory, f returns a number of
// rows, and gets the same rows again in pieces of that size.
func (x *run) pieces(in *column.Batch, f func(piece *column.Batch, from int) int) {
	size := evalRows
	if x.guard.interrupt == nil {
		size = max(in.Len, 1)
	}
	x.cut(in, 0, in.Len, size, f)
}

// cut is pieces for the rows [from, to), in pieces of the given size.
func (x *run) cut(in *column.Batch, from, to, size int, f func(piece *column.Batch, from int) int) {
	// A batch without rows also gives one piece.
	for first := true; first || from < to; first = false {
		x.guard.checkInterrupt()
		end := min(to, from+size)
		b := in
		switch {
		case from == 0 && end == in.Len:
		case from%64 == 0:
			b = view(in, from, end)
		default:
			b = take(in, Ordinals(end)[from:])
		}

		if fit := f(b, from); fit > 0 {
			x.cut(in, from, end, fit, f)
		}
		from = end
	}
}

// columnBuilder builds a column from the results of consecutive pieces.
type columnBuilder struct {
	col *column.Column
	own bool // col has a private dictionary, so adding strings changes no piece's dictionary
}

// append adds the values of one piece, which has some of the input's rows. If it has all, c is kept without a copy.
func (j *columnBuilder) append(g *guard, c *column.Column, some, all int) {
	switch {
	case c == nil:
		return
	case some == all:
		j.col = c
		return
	case j.col == nil:
		g.holdBriefly(int64(all) * rowBytes(c.Type))
		j.col = column.New(c.Type, all)
		j.col.Dict = c.Dict
	}

	out := j.col
	if g.max > 0 {
		bytes := int64(c.Len())*rowBytes(c.Type) + nestedBytes(c.Any)
		if c.Dict != nil && (c.Dict != out.Dict || out.Len() == 0) && g.dicts[c.Dict] == 0 {
			bytes += dictBytes(c.Dict)
		}
		g.hold(bytes)
	}

	if out.Dict != c.Dict && !j.own {
		out.Dict = column.DictOf(slices.Clone(out.Dict.Values))
		j.own = true
	}
	out.Extend(c)
}

// view returns the rows [from, to) of a batch without copying them. from must be a multiple of 64, so that the NULL
// bitmap can be shared.
func view(b *column.Batch, from, to int) *column.Batch {
	out := &column.Batch{Schema: b.Schema, Cols: make([]*column.Column, len(b.Cols)), Len: to - from}
	for i, c := range b.Cols {
		if c == nil {
			continue
		}

		v := &column.Column{Type: c.Type, Dict: c.Dict}
		if w := from / 64; w < len(c.Nulls) {
			v.Nulls = c.Nulls[w:min(len(c.Nulls), (to+63)/64)]
		}

		switch c.Type.Kind.Storage() {
		case column.StoreI64:
			v.I64 = c.I64[from:to:to]
		case column.StoreF64:
			v.F64 = c.F64[from:to:to]
		case column.StoreDict:
			v.Codes = c.Codes[from:to:to]
		case column.StoreDec:
			v.Dec = c.Dec[from:to:to]
		case column.StoreAny:
			v.Any = c.Any[from:to:to]
		}
		v.SetLen(to - from)
		out.Cols[i] = v
	}
	return out
}
