package batch

import (
	"slices"

	"signalbox/engine/column"
	"signalbox/engine/plan"
	"signalbox/internal/lists"
)

// fillGaps merges the rows of each series with the list of all buckets.
func (x *run) fillGaps(n *plan.FillGaps, in *column.Batch) *column.Batch {
	series := [][]int32{Ordinals(in.Len)}
	if len(n.Series) > 0 {
		series = x.partitions(lists.Map(n.Series, func(i int) *column.Column { return in.Cols[i] }), in.Len)
	}

	// Each output row has a row of the input, or -1 for a gap, and the first row of its series.
	least := len(series) * len(n.Buckets)
	x.checkRowLimit(least)
	x.guard.hold(16 * int64(least))
	rows := make([]int32, 0, least)
	firsts := make([]int32, 0, least)
	var gaps []int64 // the bucket of each gap

	buckets := in.Cols[n.Bucket]
	for _, present := range series {
		x.guard.checkInterrupt()
		x.sortRows(present, []plan.SortKey{{NullsFirst: true}}, []*column.Column{buckets})
		before := len(rows)
		rows, gaps = mergeBuckets(rows, gaps, present, buckets, n.Buckets)
		for i := before; i < len(rows) && len(n.Series) > 0; i++ {
			firsts = append(firsts, present[0])
		}
	}

	out := x.take(in, rows)
	for _, i := range n.Series {
		out.Cols[i] = gather(in.Cols[i], firsts)
	}
	filled := out.Cols[n.Bucket]
	for i, r := range rows {
		if r < 0 {
			filled.Set(i, column.I64(gaps[0]))
			gaps = gaps[1:]
		}
	}
	return out
}

// mergeBuckets appends the present rows of a series, which are sorted by their buckets, to rows. For each of the wanted
// buckets that they lack, it inserts -1 among them, and appends the bucket to gaps.
func mergeBuckets(rows []int32, gaps []int64, present []int32, buckets *column.Column, wanted []int64) ([]int32, []int64) {
	for _, r := range present {
		for ; len(wanted) > 0 && !buckets.IsNull(int(r)) && wanted[0] <= buckets.I64[r]; wanted = wanted[1:] {
			if wanted[0] < buckets.I64[r] {
				rows = append(rows, -1)
				gaps = append(gaps, wanted[0])
			}
		}
		rows = append(rows, r)
	}
	return append(rows, slices.Repeat([]int32{-1}, len(wanted))...), append(gaps, wanted...)
}
