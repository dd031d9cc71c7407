package batch

import (
	"signalbox/engine/column"
	"signalbox/engine/expr"
	"signalbox/engine/plan"
)

// maxTop is how many sorted rows are found without holding all others.
const maxTop = 100_000

// limited answers a LIMIT over a table that comes in parts; nil = it has to hold all rows.
func (x *run) limited(l *plan.Limit, input plan.Node) *column.Batch {
	most := addSaturating(l.N, max(0, l.Offset))
	if in := x.parts(input); in != nil {
		return limit(l, x.collect(input, in, most))
	}
	switch n := input.(type) {
	case *plan.Project:
		if rows := x.limited(l, n.Input); rows != nil {
			return x.project(n, rows)
		}
	case *plan.Sort:
		if in := x.parts(n.Input); in != nil && most <= maxTop {
			return limit(l, x.top(n, in, max(1, int(most))))
		}
	}
	return nil
}

// top keeps the first n rows of an order; those that tie stay in the order of the table. Once it has n, the last of
// them bounds what the scan still has to read.
func (x *run) top(s *plan.Sort, in Parts, n int) *column.Batch {
	key := s.Keys[0]
	bounds := &Bounds{Type: key.Expr.Type(), Intervals: []Interval{{column.NullDatum, column.NullDatum}}, Nulls: true}
	var o Order
	at, plain := expr.ColumnOrdinal(key.Expr)
	if plain {
		o.Ranges = []Range{{at, bounds}}
		if o.Backwards = key.Desc && isTime(s.Input, at); o.Backwards {
			o.Needed = func(newest int64) bool { return bounds.Nulls || newest >= bounds.Intervals[0].Lo.I }
		}
	}
	var candidates []*column.Batch // in the order of the table
	var rows []int32
	fresh, held := 0, int64(0)
	best := func() *column.Batch { return x.first(s, concat(s.Schema(), candidates), n) }
	keep := func(part *column.Batch) {
		own := &column.Batch{Schema: s.Schema()}
		if x.extend(own, part); o.Backwards {
			candidates = append([]*column.Batch{own}, candidates...)
		} else {
			candidates = append(candidates, own)
		}
	}
	x.each(in, o, func(part *column.Batch) bool {
		if plain {
			if rows = bounds.Select(part.Cols[at], AppendOrdinals(rows[:0], part.Len)); len(rows) < part.Len {
				part = take(part, rows)
			}
		}
		if part.Len == 0 {
			return true
		}
		if part.Len > n {
			part = x.first(s, part, n)
		}
		keep(part)
		if fresh += part.Len; fresh >= n || len(candidates) > maxCandidateParts {
			b := best()
			candidates, fresh, x.kept = nil, 0, -held
			if keep(b); plain && b.Len == n {
				bounds.tighten(key, b.Cols[at].Datum(n-1))
			}
		}
		held += x.kept
		return true
	})
	return best()
}

// maxCandidateParts is how many small parts top holds before it merges them.
const maxCandidateParts = 1024

// tighten leaves the values that sort no later than last.
func (b *Bounds) tighten(key plan.SortKey, last column.Datum) {
	if last.Null {
		return
	}
	if b.Nulls = key.NullsFirst; key.Desc {
		b.Intervals[0].Lo = last
	} else {
		b.Intervals[0].Hi = last
	}
}

// first sorts rows and keeps the first n.
func (x *run) first(s *plan.Sort, in *column.Batch, n int) *column.Batch {
	cols, in := x.eval(in, sortExprs(s.Keys))
	compare := func(a, b int32) int {
		if c := Compare(s.Keys, cols, int(a), int(b)); c != 0 {
			return c
		}
		return int(a - b)
	}
	var rows []int32
	last := int32(-1)
	for i := range int32(in.Len) {
		if s.Keys[0].Desc { // times rise, so the best come first this way
			i = int32(in.Len) - 1 - i
		}
		if last >= 0 && compare(i, last) > 0 {
			continue
		}
		if rows = append(rows, i); len(rows) > 2*n {
			x.sortRowsBy(rows, compare)
			rows, last = rows[:n], rows[n-1]
		}
	}
	x.sortRowsBy(rows, compare)
	return take(in, rows[:min(n, len(rows))])
}
