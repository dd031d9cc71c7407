package batch

import (
	"slices"

	"signalbox/engine/agg"
	"signalbox/engine/column"
	"signalbox/engine/expr"
	"signalbox/engine/plan"
	"signalbox/engine/plan/window"
)

// aggregateParts aggregates an input that comes in parts. It returns nil if the aggregation needs all rows in memory.
func (x *run) aggregateParts(n *plan.Aggregate) *column.Batch {
	in := x.parts(n.Input)
	if in == nil || (n.Kind == plan.SessionWindow && n.Window >= 0) {
		return nil
	}

	if countsRows(n) {
		rows := 0
		x.each(in, Order{}, func(part *column.Batch) bool { rows += part.Len; return true })
		out := column.NewBatch(n.Out, 1)
		out.AppendRow(column.I64(int64(rows)))
		return out
	}

	if w := onlyGroupsByWindow(n); w != nil {
		return x.aggregateWindows(n, w)
	}

	ends := func(_ Order, use func(*column.Batch) bool) error { return in(Order{Ends: endsFor(n)}, use) }
	return x.aggregate(n, ends, agg.ForScan)
}

// countsRows reports whether n is a lone count(*) without GROUP BY or FILTER.
func countsRows(n *plan.Aggregate) bool {
	if len(n.Keys) > 0 || len(n.Calls) != 1 {
		return false
	}
	c := &n.Calls[0]
	return c.Func.Name() == "count" && len(c.Args) == 0 && c.Filter == nil
}

// onlyGroupsByWindow returns the time window operator directly below n, if n uses the window as a grouping key and for
// nothing else. Otherwise it returns nil.
func onlyGroupsByWindow(n *plan.Aggregate) *plan.TimeAssign {
	w, ok := n.Input.(*plan.TimeAssign)
	if !ok || w.Kind != plan.TimeWindow || n.Window < 0 {
		return nil
	}

	// The window is the last column of w's output.
	at := len(w.Out.Fields) - 1
	uses := 0
	plan.Reads(n, func(c int) {
		if c == at {
			uses++
		}
	})
	if key, plain := expr.ColumnOrdinal(n.Keys[n.Window]); !plain || key != at || uses != 1 {
		return nil
	}
	return w
}

// aggregateWindows groups by the start of the window, so that it builds the window struct once per group instead of
// once per row.
func (x *run) aggregateWindows(n *plan.Aggregate, w *plan.TimeAssign) *column.Batch {
	starts := column.New(column.Of(column.BigInt), 0)
	byStart := *n
	byStart.Keys = slices.Clone(n.Keys)
	byStart.Keys[n.Window] = expr.NewColumn(len(w.Out.Fields)-1, "start", starts.Type)

	spec := window.Spec{Size: w.Size, Slide: w.Slide, Start: w.Start}
	var rows []int32
	in := x.mapped(w, x.parts(w.Input), func(part *column.Batch) *column.Batch {
		cols, part := x.eval(part, []expr.Expr{w.Time})
		// Each pair of a row and a window takes 12 bytes: a row number and a start.
		x.guard.hold(12 * int64(part.Len) * min(w.Size/w.Slide+1, int64(x.opt.MaxRows)))

		times := cols[0]
		nulls := cols[0].HasNulls()
		// last is the start of the latest window that contains the time of a row. It is recomputed only when it
		// changes.
		last := spec.Last(0)
		rows = rows[:0]
		starts.I64 = starts.I64[:0]
		for i := range part.Len {
			if nulls && times.IsNull(i) {
				continue
			}
			t := times.I64[i]
			if t < last || t >= last+w.Slide {
				last = spec.Last(t)
			}
			for start := last; start > t-w.Size; start -= w.Slide {
				rows = append(rows, int32(i))
				starts.I64 = append(starts.I64, start)
			}
		}

		starts.SetLen(len(rows))
		// With tumbling windows and no NULL times, each row is in exactly one window, so the part needs no copy.
		if nulls || w.Size != w.Slide {
			part = x.take(part, rows)
		}
		return withColumns(w.Out, part, starts)
	})

	// Aggregate, and then replace each start by its STRUCT<start, end>.
	out := x.aggregate(&byStart, in, agg.ForScan)
	// A window takes three boxed values: the struct and its two fields.
	x.guard.hold(3 * datumBytes * int64(out.Len))
	windows := column.New(n.Out.Fields[n.Window].Type, out.Len)
	for _, start := range out.Cols[n.Window].I64 {
		windows.Append(span(start, start+w.Size))
	}
	out.Cols[n.Window] = windows
	return out
}
