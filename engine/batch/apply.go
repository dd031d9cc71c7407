package batch

import (
	"fmt"

	"signalbox/engine/column"
	"signalbox/engine/expr"
	"signalbox/engine/plan"
)

// maxNested limits the total number of rows that a correlated sub-query may read when it is recomputed for the outer
// rows. That total is the number of distinct outer values times the rows read for each.
const maxNested = 50_000_000

// apply runs a lateral join. It recomputes the right side for each distinct combination of the left values that
// n.Params names.
func (x *run) apply(n *plan.Join, left *column.Batch) *column.Batch {
	if left.Len == 0 {
		return column.NewBatch(n.Out, 0)
	}

	c := &correlation{params: n.Params}
	right := x.precompute(c, n.Right, nil)

	outerCols := make([]*column.Column, len(n.Params))
	for i, p := range n.Params {
		outerCols[i] = left.Cols[p.Column]
	}
	groups := x.groupRows(outerCols, left.Len)

	// Count the rows that all recomputations will read, so that a query that is too large fails before they start.
	reads := len(groups) * c.shared
	matches := make([][][]int32, len(c.lookups)) // by lookup and group
	for i, l := range c.lookups {
		keys, _ := x.eval(left, l.outer)
		for _, rows := range groups {
			found := l.matches(keys, rows[0])
			matches[i] = append(matches[i], found)
			reads += len(found)
		}
	}
	if reads > maxNested {
		check(&expr.Error{Phase: expr.Runtime, Condition: "QUERY_TOO_LARGE", SQLState: "54000",
			Message: fmt.Sprintf(
				"a sub-query is computed anew for %d rows and reads %d rows each time, more than %d in all; compare with = so that it becomes a join, or filter first",
				len(groups), reads/len(groups), maxNested)})
	}

	// The cache is keyed by plan node, and each outer row has plan nodes of its own.
	defer func(cache *JoinCache) { x.opt.Joins = cache }(x.opt.Joins)
	x.opt.Joins = nil

	outs := make([]*column.Batch, len(groups))
	total := 0
	for i, rows := range groups {
		values := make([]column.Datum, len(outerCols))
		for k, c := range outerCols {
			values[k] = c.Datum(int(rows[0]))
		}

		before := x.guard.bytes
		for k, l := range c.lookups {
			l.step.Rows = x.take(l.rows, matches[k][i])
		}
		in := x.node(plan.WithOuter(right, n.Params, values))
		outs[i] = x.joinRows(n, take(left, rows), in)

		x.guard.holdOnly(before, outs[i])
		total += outs[i].Len
		x.checkRowLimit(total)
	}
	return concat(n.Out, outs)
}

// groupRows lists the rows of each distinct key, in the order of their first rows.
func (x *run) groupRows(cols []*column.Column, n int) [][]int32 {
	return x.grouper().group(cols, n)
}

func (g *grouper) group(cols []*column.Column, n int) [][]int32 {
	var out [][]int32
	for i := range n {
		id := int(g.id(cols, i))
		if id == len(out) {
			out = append(out, nil)
		}
		out[id] = append(out[id], int32(i))
	}
	return out
}
