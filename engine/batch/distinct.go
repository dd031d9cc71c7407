package batch

import (
	"slices"

	"signalbox/engine/agg"
	"signalbox/engine/column"
	"signalbox/engine/expr"
	"signalbox/internal/lists"
)

// minRepeats is how often each string must occur on average for evalDistinct to be worthwhile.
const minRepeats = 4

// evalDistinct evaluates expressions over string columns once for each distinct combination of the strings. For
// example, a million stop times of a timetable have at most as many values as a day has seconds. It returns nil if that
// is not worthwhile, or if some rows fail and have to be reported. The combinations are evaluated in the order of their
// first rows, so a strict run ends with the same error as it would row by row.
func (x *run) evalDistinct(in *column.Batch, es []expr.Expr) []*column.Column {
	// The shortcut neither polls for an interrupt nor counts memory, so a run that needs either cannot take it.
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

	// Evaluate the first row of each combination, in a separate run that reports no failed rows.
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

// repeatedStrings returns the columns that the expressions compute with, ignoring plain column references. It returns
// nil unless all of them are strings whose values occur at least minRepeats times on average.
func repeatedStrings(in *column.Batch, es []expr.Expr) (read []*column.Column) {
	for _, e := range es {
		if _, plain := expr.ColumnOrdinal(e); plain || e == nil {
			continue
		}
		for _, o := range expr.Columns(nil, e) {
			c := in.Cols[o]
			isString := c != nil && c.Type.Kind == column.String && c.Dict != nil
			if !isString || c.Dict.Len()*minRepeats > in.Len {
				return nil
			}
			if !slices.Contains(read, c) {
				read = append(read, c)
			}
		}
	}
	return read
}
