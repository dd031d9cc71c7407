package timeuse

import (
	"slices"

	"signalbox/engine/column"
	"signalbox/engine/expr"
	"signalbox/engine/plan"
)

// hasTimeCondition reports whether a node selects or compares rows by their time. in describes its input columns.
func hasTimeCondition(n plan.Node, in []timeValue) bool {
	if join, ok := n.(*plan.Join); ok && joinsOtherTimes(join, in) {
		return true
	}
	return slices.ContainsFunc(expressionsOf(n), func(e expr.Expr) bool { return testsTime(e, in) })
}

// expressionsOf lists what a node computes from the columns of its inputs.
func expressionsOf(n plan.Node) (list []expr.Expr) {
	switch n := n.(type) {
	case *plan.Filter:
		list = append(list, n.Cond)
	case *plan.Project:
		list = slices.Clone(n.Exprs)
	case *plan.Aggregate:
		list = slices.Clone(n.Keys)
		for _, call := range n.Calls { // such as a sum of yesterday beside that of today
			list = append(append(list, call.Args...), call.Filter)
		}
	case *plan.Join:
		list = append(list, n.Cond)
	}
	return slices.DeleteFunc(list, func(e expr.Expr) bool { return e == nil })
}

// testsTime reports whether an expression has a BOOLEAN part that depends on a time.
func testsTime(e expr.Expr, in []timeValue) bool {
	if e.Type().Kind == column.Boolean {
		return readsTime(e, in)
	}
	return slices.ContainsFunc(e.Children(), func(x expr.Expr) bool { return testsTime(x, in) })
}

func readsTime(e expr.Expr, in []timeValue) bool {
	if i, plain := expr.ColumnOrdinal(e); plain {
		return isTime(e.Type()) || len(in[i].tables) > 0
	}
	return slices.ContainsFunc(e.Children(), func(x expr.Expr) bool { return readsTime(x, in) })
}

// joinsOtherTimes reports whether a join matches a time with anything but the same time of the other side.
func joinsOtherTimes(n *plan.Join, in []timeValue) bool {
	width := len(n.Left.Schema().Fields)
	for i := range n.LeftKeys {
		left := derive(n.LeftKeys[i], in)
		right := derive(n.RightKeys[i], in[width:])
		same := left.expr != nil && right.expr != nil && left.expr.String() == right.expr.String()
		if len(left.tables)+len(right.tables) > 0 && !same {
			return true
		}
	}
	return false
}
