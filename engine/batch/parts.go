package batch

import (
	"math"
	"slices"

	"signalbox/engine/column"
	"signalbox/engine/expr"
	"signalbox/engine/plan"
)

// Parts reads a table that is too large to be in memory at once. It calls use with one batch of rows, called a part,
// after another, until use returns false. A part is valid only until use returns.
type Parts func(o Order, use func(part *column.Batch) (more bool)) error

// Order tells storage which rows are wanted, and in which order to deliver the parts. Storage may deliver other rows
// too.
type Order struct {
	// Backwards asks for the parts in reverse order, so that the newest rows come first.
	Backwards bool
	// Needed is called before a part is read. It reports whether rows with an event time of at most newest, in µs, are
	// still needed. If it is nil, all rows are needed.
	Needed func(newest int64) bool

	Ranges []Range // a wanted row is within all of these ranges
	Ends   *Ends   // if not nil, two rows of each key are enough
	Top    *Top    // if not nil, only the first rows of a sort order are needed
}

// parts returns the output of n as a stream of parts. It returns nil if n cannot stream, or if no table below it comes
// in parts.
func (x *run) parts(n plan.Node) Parts {
	if x.opt.Parts == nil {
		return nil
	}

	switch n := n.(type) {
	case *plan.Scan:
		return x.opt.Parts(n)
	case *plan.Filter, *plan.Project, *plan.Watermark, *plan.TimeAssign, *plan.Explode:
		in := x.parts(plan.ExecutedInputs(n)[0])
		if in != nil && passesNothing(n) {
			return func(Order, func(*column.Batch) bool) error { return nil }
		}
		return x.mapped(n, in, func(part *column.Batch) *column.Batch { return x.unary(n, part) })
	case *plan.Join:
		return x.joinParts(n)
	case *plan.Analytic:
		return x.analyticParts(n)
	}
	return nil
}

// passesNothing reports whether n is a filter that is always false, as when a parameter switches off a branch of a
// UNION.
func passesNothing(n plan.Node) bool {
	f, ok := n.(*plan.Filter)
	return ok && slices.ContainsFunc(plan.SplitAnd(f.Cond), func(e expr.Expr) bool {
		d, constant := expr.Constant(e)
		return constant && (d.Null || d.I == 0)
	})
}

// mapped returns the parts of in, each transformed by apply, which implements the operator n. It returns nil if in is
// nil.
func (x *run) mapped(n plan.Node, in Parts, apply func(*column.Batch) *column.Batch) Parts {
	if in == nil {
		return nil
	}
	return func(o Order, use func(*column.Batch) bool) error {
		return in(o.forInput(n), func(part *column.Batch) bool {
			return x.pass(use, func() *column.Batch { return apply(part) })
		})
	}
}

// pass produces a part and hands it to use, unless it is empty. The memory counted while producing it stays held until
// use returns.
func (x *run) pass(use func(*column.Batch) bool, produce func() *column.Batch) (more bool) {
	before := x.guard.bytes
	part := produce()
	defer x.guard.release(x.guard.bytes - before)
	return part.Len == 0 || use(part)
}

// sliceRows is the size of the parts that inSlices makes. A join or an explode holds its whole output for one part, so a
// large part could exceed the limits.
const sliceRows = 1 << 10

// inSlices returns a function that passes a batch to use in small parts.
func inSlices(use func(*column.Batch) bool) func(*column.Batch) bool {
	return func(rows *column.Batch) bool {
		for from := 0; from < rows.Len; from += sliceRows {
			if !use(view(rows, from, min(rows.Len, from+sliceRows))) {
				return false
			}
		}
		return true
	}
}

// inParts computes n without holding all rows of its input. It returns nil if that is not possible.
func (x *run) inParts(n plan.Node) *column.Batch {
	if x.opt.Parts == nil {
		return nil
	}

	switch n := n.(type) {
	case *plan.Aggregate:
		return x.aggregateParts(n)
	case *plan.Limit:
		if n.N >= 0 {
			return x.limited(n, n.Input)
		}
	default:
		if in := x.parts(n); in != nil {
			return x.collect(n, in, math.MaxInt64)
		}
	}
	return nil
}

// each calls use for one part after another. Of the memory that use counts, only x.kept stays held after the part.
func (x *run) each(in Parts, o Order, use func(part *column.Batch) (more bool)) {
	check(in(o, func(part *column.Batch) bool {
		x.guard.checkInterrupt()
		before := x.guard.bytes
		more := use(part)
		x.guard.bytes = before
		x.guard.hold(x.kept)
		x.kept = 0
		return more
	}))
}

// collect copies parts into one batch, until the input ends or the batch has at least most rows.
func (x *run) collect(n plan.Node, in Parts, most int64) *column.Batch {
	out := &column.Batch{Schema: n.Schema()}
	x.each(in, Order{}, func(part *column.Batch) bool {
		x.extend(out, part)
		x.checkRowLimit(out.Len)
		return int64(out.Len) < most
	})
	if out.Cols == nil {
		return column.NewBatch(n.Schema(), 0)
	}
	return out
}

// extend appends a copy of part to out, and adds the memory of the copy to x.kept.
func (x *run) extend(out, part *column.Batch) {
	if out.Cols == nil {
		out.Cols = make([]*column.Column, len(part.Cols))
		for i, c := range part.Cols {
			if c != nil {
				out.Cols[i] = column.New(c.Type, 0)
			}
		}
	}

	for i, c := range part.Cols {
		if c == nil {
			out.Cols[i] = nil
		}
		if out.Cols[i] == nil {
			continue
		}

		dictBefore := 0
		if d := out.Cols[i].Dict; d != nil {
			dictBefore = d.Bytes() + stringHeaderBytes*d.Len()
		}
		out.Cols[i].Extend(c)
		if d := out.Cols[i].Dict; d != nil {
			x.kept += int64(d.Bytes() + stringHeaderBytes*d.Len() - dictBefore)
		}
		x.kept += int64(part.Len)*rowBytes(c.Type) + nestedBytes(c.Any)
	}
	out.Len += part.Len
}

// isTime reports whether column at of n is the unchanged event time of the scanned table.
func isTime(n plan.Node, at int) bool {
	switch n := n.(type) {
	case *plan.Scan:
		return at == n.Out.Time
	case *plan.Project:
		o, ok := expr.ColumnOrdinal(n.Exprs[at])
		return ok && isTime(n.Input, o)
	case *plan.Filter:
		return isTime(n.Input, at)
	}
	return false
}

// Each computes the rows of q and passes them to use. If the query can stream a table that comes in parts, use is
// called for each part, and the result is never held as a whole. A part is valid only until use returns.
func Each(q *plan.Query, source Source, opt Options, use func(*column.Batch) error) (err error) {
	x := newRun(source, opt)
	defer recoverStop(&err)

	in := x.parts(q.Root)
	if in == nil {
		return use(x.node(q.Root))
	}

	empty := true
	x.each(in, Order{}, func(part *column.Batch) bool {
		empty = false
		check(use(part))
		return true
	})
	// Even without rows, the caller needs to learn the columns.
	if empty {
		return use(column.NewBatch(q.Root.Schema(), 0))
	}
	return nil
}
