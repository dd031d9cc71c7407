package batch

import (
	"cmp"
	"slices"

	"signalbox/engine/column"
	"signalbox/engine/expr"
	"signalbox/engine/plan"
)

// markLastReading computes plan.LastReading, which is true in the partition's last row with a value if that row is
// before the end in args[1].
func (p *partition) markLastReading(args []*column.Column, out *column.Column) {
	found := false
	for _, r := range slices.Backward(p.rows) {
		row := int(r)
		isLast := !found && !args[0].IsNull(row) && !p.keys[0].IsNull(row)
		found = found || isLast
		out.Set(row, column.Bool(isLast && p.keys[0].I64[row] < args[1].I64[row]))
	}
}

// openEnds implements Options.OpenEnds, which concerns the time after each device's last reading. in is the input of n,
// args has the arguments of all calls, and results has a column for each call.
//
// With OpenEnds.Extend, it returns in with the last readings repeated at the open end, or nil if there is nothing to
// repeat. Otherwise it reports the last readings with a non-zero value to OpenEnds.Found, and returns nil.
func (x *run) openEnds(n *plan.Analytic, in *column.Batch, args, results []*column.Column) *column.Batch {
	ends := x.opt.OpenEnds
	if ends == nil || !slices.ContainsFunc(n.Calls, isLastReading) {
		return nil
	}

	time, _ := expr.ColumnOrdinal(n.Order[0].Expr)
	var last []int32
	var until int64
	for i, c := range n.Calls {
		for r := 0; isLastReading(c) && r < in.Len; r++ {
			if results[i].I64[r] == 0 {
				continue
			}
			// Row r is a last reading. The call's arguments are its value and the open end.
			if ends.Extend {
				last = append(last, int32(r))
				until = args[1].I64[r]
			} else if value := args[0].Datum(r); value.I != 0 || value.F != 0 {
				ends.Found(in.Cols[time].I64[r])
			}
		}
		args = args[len(c.Args):]
	}
	if len(last) == 0 {
		return nil
	}

	// Different values may have their last reading in different rows. Each interval ends at the first repeated row that
	// has its value, so the newest row must come first.
	times := in.Cols[time].I64
	slices.SortFunc(last, func(a, b int32) int { return cmp.Or(cmp.Compare(times[b], times[a]), cmp.Compare(b, a)) })
	extended := x.take(in, append(Ordinals(in.Len), slices.Compact(last)...))
	for r := in.Len; r < extended.Len; r++ {
		extended.Cols[time].I64[r] = until
	}
	return extended
}

func isLastReading(c plan.AnalyticCall) bool { return c.Name == plan.LastReading }
