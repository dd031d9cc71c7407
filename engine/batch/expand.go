package batch

import (
	"signalbox/engine/column"
	"signalbox/engine/expr"
	"signalbox/engine/plan"
	"signalbox/engine/plan/window"
)

// explode repeats each row once for each element of its array or map.
func (x *run) explode(n *plan.Explode, in *column.Batch) *column.Batch {
	if spans := expr.SpanColumnsOf(n.Array); spans != nil {
		return x.explodeSpans(n, spans, in)
	}

	cols, in := x.eval(in, []expr.Expr{n.Array})
	added := n.Out.Fields[len(in.Cols):]
	more := make([]*column.Column, len(added))
	for i, f := range added {
		more[i] = column.New(f.Type, in.Len)
	}

	var rows []int32
	for i := range in.Len {
		x.guard.poll()
		made := Elements(n, cols[0].Datum(i), more)
		for range made {
			rows = append(rows, int32(i))
		}
		x.guard.holdRows(made, more)
		x.checkRowLimit(len(rows))
	}
	return withColumns(n.Out, x.take(in, rows), more...)
}

// explodeSpans is explode for the parts of the spans of time-weighted aggregates.
func (x *run) explodeSpans(n *plan.Explode, spans *expr.SpanColumns, in *column.Batch) *column.Batch {
	// Most readings give a row for themselves, and one for their span.
	expected := 2 * in.Len
	more := column.NewBatch(&column.Schema{Fields: expr.SpanFields}, expected).Cols
	rows := make([]int32, 0, expected)

	x.pieces(in, func(piece *column.Batch, from int) int {
		ctx := x.context()
		spans.Eval(ctx, piece, nil)
		if ctx.Crowded() {
			return ctx.Part(nil, piece.Len)
		}
		if len(ctx.Errors) > 0 {
			x.refuse(ctx, piece)
		}

		before := len(rows)
		for i := range piece.Len {
			for range spans.Append(i, more) {
				rows = append(rows, int32(from+i))
			}
		}
		x.guard.holdRows(len(rows)-before, more)
		x.checkRowLimit(len(rows))
		return 0
	})
	return withColumns(n.Out, x.take(in, rows), more...)
}

// Elements appends the elements of an array, or the keys and values of a map, to more, which are the columns that n
// adds. It returns the number of rows that it appended.
func Elements(n *plan.Explode, d column.Datum, more []*column.Column) (rows int) {
	step := 1
	if n.Array.Type().Kind == column.Map {
		step = 2
	}

	for ; !d.Null && (rows+1)*step <= len(d.L); rows++ {
		cols := more
		values := d.L[rows*step : (rows+1)*step]
		if n.Position {
			cols[0].AppendI64(int64(rows))
			cols = cols[1:]
		}
		if n.Inline {
			values = values[0].L
		}
		appendRow(cols, values)
	}

	if rows == 0 && n.Outer {
		appendRow(more, nil)
		rows = 1
	}
	return rows
}

// appendRow appends one value to each column. Columns beyond the end of values get NULL.
func appendRow(cols []*column.Column, values []column.Datum) {
	for i, c := range cols {
		if i < len(values) {
			c.Append(values[i])
		} else {
			c.AppendNull()
		}
	}
}

// timeAssign appends the time window of each row; a row in several windows is repeated.
func (x *run) timeAssign(n *plan.TimeAssign, in *column.Batch) *column.Batch {
	es := []expr.Expr{n.Time}
	if n.Kind == plan.SessionWindow {
		es = append(es, n.Gap)
	}
	cols, in := x.eval(in, es)
	win := column.New(n.Out.Fields[len(in.Cols)].Type, in.Len)
	spec := window.Spec{Size: n.Size, Slide: n.Slide, Start: n.Start}

	var rows []int32
	for i := range in.Len {
		if cols[0].IsNull(i) {
			continue
		}
		t := cols[0].I64[i]
		if n.Kind == plan.SessionWindow {
			if cols[1].IsNull(i) || cols[1].I64[i] <= 0 {
				continue
			}
			rows = append(rows, int32(i))
			win.Append(span(t, t+cols[1].I64[i]))
			continue
		}

		for start := spec.Last(t); start > t-n.Size; start -= n.Slide {
			rows = append(rows, int32(i))
			win.Append(span(start, start+n.Size))
			x.guard.poll()
			x.guard.hold(3*datumBytes + 4)
			x.checkRowLimit(len(rows))
		}
	}
	return withColumns(n.Out, x.take(in, rows), win)
}

// span returns a window as a STRUCT<start, end> value.
func span(start, end int64) column.Datum {
	return column.Datum{L: []column.Datum{{I: start}, {I: end}}}
}
