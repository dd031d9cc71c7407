package stream

import (
	"cmp"
	"slices"

	"signalbox/engine/batch"
	"signalbox/engine/column"
	"signalbox/engine/expr"
	"signalbox/engine/plan"
	"signalbox/internal/deadline"
	"signalbox/internal/feature"
	"signalbox/internal/lists"
)

// sortOp runs ORDER BY in complete mode. It collects the rows of a pass, and emits them in order at its end.
type sortOp struct {
	stateless
	p    *Pipeline
	node *plan.Sort
	next operator
	ctx  expr.Context
	list rowList
	c    chunk
}

func (*sortOp) traits() traits { return withoutState(openCollects, graftSafe, repeatsPass) }

func (o *sortOp) push(c *chunk) { o.list.add(o.p, c) }

func (o *sortOp) endPass() {
	l := &o.list
	if l.rows.Len == 0 {
		return
	}

	o.ctx.Reset()
	order := allRows(l.rows.Len)
	slices.SortStableFunc(order, orderOf(&o.ctx, o.node.Keys, l.rows))

	sorted := newRowList(l.rows.Schema)
	all := l.chunk()
	all.sel = order
	sorted.add(o.p, &all)

	o.c = sorted.chunk()
	o.next.push(&o.c)
	o.list = newRowList(l.rows.Schema)
}

// orderOf returns a function that compares two rows of a batch by the keys of ORDER BY.
func orderOf(ctx *expr.Context, keys []plan.SortKey, b *column.Batch) func(x, y int32) int {
	cols := make([]*column.Column, len(keys))
	for i, k := range keys {
		cols[i] = k.Expr.Eval(ctx, b, nil)
	}
	return func(x, y int32) int { return batch.Compare(keys, cols, int(x), int(y)) }
}

// queuesSuffix marks a saved state in which each aheadOp lists its queued rows in order.
const queuesSuffix = "+queues"

// storesQueues reports whether the order of queued rows must be saved. Where ties are sorted, a load cannot derive that
// order, because the rows that were queued before the feature level rose are still in order of arrival.
func (p *Pipeline) storesQueues() bool {
	return slices.ContainsFunc(p.ops, func(op operator) bool {
		o, ok := op.(*aheadOp)
		return ok && !o.period && o.sortsTies()
	})
}

// sortsTies reports whether further keys of ORDER BY decide the order of rows that have the same time.
func (o *aheadOp) sortsTies() bool {
	return len(o.node.Order) > 1 && o.p.features().Has(feature.OrderedLookAhead)
}

// orderTies sorts the due rows that have the same time by the further keys of ORDER BY.
func (o *aheadOp) orderTies() {
	if !o.sortsTies() {
		return
	}

	o.gather(o.due)
	o.ctx.Reset()
	byKeys := orderOf(&o.ctx, o.node.Order[1:], o.rows)

	order := batch.AppendOrdinals(nil, len(o.due))
	slices.SortStableFunc(order, func(a, b int32) int { return cmp.Or(cmp.Compare(o.due[a].At, o.due[b].At), byKeys(a, b)) })
	o.due = lists.Map(order, func(i int32) deadline.Deadline { return o.due[i] })
}
