package batch

import (
	"slices"

	"signalbox/engine/agg"
	"signalbox/engine/column"
	"signalbox/engine/expr"
	"signalbox/engine/lists"
)

// minRepeats is how often the strings of a table must occur on average for evalDistinct to pay.
const minRepeats = 4

// evalDistinct computes expressions over strings once for each combination of them: a million stop times have at most
// a day's seconds. It returns nil if that does not pay, or if rows have to be refused. The first rows of the
// combinations are in order, so a strict run ends with the same error.
func (x *run) evalDistinct(in *column.Batch, es []expr.Expr) []*column.Column {
	guarded := x.guard.interrupt != nil || x.guard.max > 0
	if in.Len < evalRows || guarded {
		return nil
	}
	read := repeatedStrings(in, es)
	if len(read) == 0 {
		return nil
	}
	table := agg.NewGroupTable(lists.Map(read, func(c *column.Column) column.Type { return c.Type }))
	groups := table.Groups(read, nil, nil)
	if table.Len()*minRepeats > in.Len {
		return nil
	}
	first := make([]int32, 0, table.Len())
	for row, g := range groups {
		if int(g) == len(first) {
			first = append(first, int32(row))
		}
	}
	silent := newRun(nil, Options{Strict: x.opt.Strict, Joins: x.opt.Joins})
	cols, kept := silent.evalEach(take(in, first), es)
	if kept.Len < len(first) {
		return nil
	}
	for i, e := range es {
		if o, plain := expr.ColumnOrdinal(e); plain {
			cols[i] = in.Cols[o]
		} else {
			cols[i] = gather(cols[i], groups)
		}
	}
	return cols
}

// repeatedStrings returns the columns that are computed with, if all are strings with minRepeats.
func repeatedStrings(in *column.Batch, es []expr.Expr) (read []*column.Column) {
	for _, e := range es {
		if _, plain := expr.ColumnOrdinal(e); plain || e == nil {
			continue
		}
		for _, o := range expr.Columns(nil, e) {
			c := in.Cols[o]
			if c == nil || c.Type.Kind != column.String || c.Dict == nil || c.Dict.Len()*minRepeats > in.Len {
				return nil
			}
			if !slices.Contains(read, c) {
				read = append(read, c)
			}
		}
	}
	return read
}
