package stream

import (
	"signalbox/engine/expr"
	"signalbox/engine/plan"
)

// keyed builds an aggregate without event time. Over a stream, that is a keyedOp. Over the current rows of another
// keyed aggregate or of a table, as for a fleet total, it is a totalOp. The rows that reach a totalOp carry a number
// per key in place of a row ID.
func (b *builder) keyed(n *plan.Aggregate, next operator) (flow, error) {
	if inner := keyedBelow(n.Input); inner != nil && n != b.inner {
		b.inner = inner
		b.total = newTotalOp(b.p, n, next)
		return b.unary(n.Input, b.total)
	}

	if n.AddsUp() {
		b.numbers = true
		op := newTotalOp(b.p, n, next)
		op.overTable = true
		return b.unary(n.Input, op)
	}

	op := newKeyedOp(b.p, n, next)
	periods := func() *plan.Periods { return plan.PeriodsOf(n.Input, n.Keys) }
	if n == b.inner {
		op.inner = true
		op.total = b.total
		periods = func() *plan.Periods { return plan.PeriodsOfTotal(op.total.node) }
		op.skip = make([]bool, len(n.Keys))
		for i := range op.skip {
			op.skip[i] = !needsColumn(next, i)
		}
	}
	op.closer = b.closer(op, op.keys, n.ClosesWhenCrowded, periods)
	return b.unary(n.Input, op)
}

// keyedBelow returns the keyed aggregate whose rows n only filters and projects, or nil.
func keyedBelow(n plan.Node) *plan.Aggregate {
	switch x := n.(type) {
	case *plan.Filter:
		return keyedBelow(x.Input)
	case *plan.Project:
		return keyedBelow(x.Input)
	case *plan.Aggregate:
		if x.EventKey < 0 && x.Window < 0 && plan.IsStreaming(x) {
			return x
		}
	}
	return nil
}

// needsColumn reports whether op, an operator above a keyed aggregate, needs column i of its input. A column that a
// projection only copies is needed if the next operator needs the copy.
func needsColumn(op operator, i int) bool {
	switch x := op.(type) {
	case *filterOp:
		return reads(i, x.cond) || needsColumn(x.next, i)
	case *projectOp:
		for j, e := range x.node.Exprs {
			// Skip the expressions that do not read column i.
			if o, plain := expr.ColumnOrdinal(e); (plain && o != i) || !reads(i, e) {
				continue
			} else if !plain || needsColumn(x.next, j) {
				return true
			}
		}
		return false
	case *totalOp:
		return reads(i, x.node.Keys...) || callsRead(i, x.node.Calls)
	}
	return true
}
