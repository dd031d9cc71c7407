package stream

import (
	"signalbox/engine/column"
	"signalbox/engine/expr"
	"signalbox/engine/plan"
	"signalbox/internal/lists"
)

// maxClockedGroup is the largest number of rows with one key on which a condition with now() is tested for each reading.
const maxClockedGroup = 256

// clockedSide is the table of a join by key, filtered by a condition with now(). Filtering and indexing a large table for
// each entry would take most of a node's time. So the join normally looks rows up in the table without that condition,
// and tests it on the pairs. Both ways give the same rows.
type clockedSide struct {
	filtered *lookup   // is built again for each entry that uses it
	timeless *lookup   // lacks the conditions with now()
	onPairs  expr.Expr // those conditions and the join's own

	ctx  expr.Context
	gids []int32
}

// newClockedSide returns nil if the table of a join is not of that kind.
func newClockedSide(o *staticJoinOp) *clockedSide {
	spec := o.right.spec
	filter, ok := spec.Node.(*plan.Filter)
	if !ok || !expr.AsksTime(filter.Cond) || len(spec.Keys) == 0 || spec.NullAware || spec.Shape != nil {
		return nil
	}

	offset := o.streamWidth
	if o.swapped {
		offset = 0
	}
	var onTable, onPairs []expr.Expr
	for _, c := range plan.SplitAnd(filter.Cond) {
		if expr.AsksTime(c) {
			onPairs = append(onPairs, expr.Moved(c, offset))
		} else {
			onTable = append(onTable, c)
		}
	}
	if o.cond != nil {
		onPairs = append(onPairs, o.cond)
	}

	spec.Node = filter.Input
	if len(onTable) > 0 {
		spec.Node = &plan.Filter{Input: filter.Input, Cond: plan.JoinAnd(onTable)}
	}
	return &clockedSide{filtered: o.right, timeless: newLookup(o.p, spec), onPairs: plan.JoinAnd(onPairs)}
}

// choose returns the side and the condition with which a chunk is joined. It takes the filtered side if a key has many
// rows, as in a long history of prices. The choice depends only on the chunk and the table, so all nodes agree on it.
func (s *clockedSide) choose(o *staticJoinOp, c *chunk) (*lookup, expr.Expr) {
	side := s.timeless
	if side.refresh(); side.Err != nil || side.Rows.Len == 0 {
		return s.filtered, o.node.Cond
	}

	sel := c.sel
	if sel == nil {
		sel = allRows(c.b.Len)
	}
	s.ctx.Reset()
	keys := lists.Map(o.keys, func(k expr.Expr) *column.Column { return k.Eval(&s.ctx, c.b, c.sel) })
	s.gids = side.Table.Find(keys, sel, s.gids)
	for _, g := range s.gids[:len(sel)] {
		if g >= 0 && len(side.Group(int(g))) > maxClockedGroup {
			return s.filtered, o.node.Cond
		}
	}
	return side, s.onPairs
}
