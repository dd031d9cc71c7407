package analyze

import (
	"slices"

	"signalbox/engine/expr"
	"signalbox/engine/plan"
)

// pushDown moves filters towards the sources, as Spark's optimiser does. For a stream this affects results, not only
// speed: a filter that does not read the event time ends up below the watermark, so the rows that it drops do not
// advance the watermark.
func pushDown(n plan.Node) plan.Node { return push(n, nil) }

// push returns a plan that filters the rows of n by conds, with each condition as far down as possible. It changes n in
// place.
func push(n plan.Node, conds []expr.Expr) plan.Node {
	switch n := n.(type) {
	case *plan.Filter:
		return push(n.Input, append(plan.SplitAnd(n.Cond), conds...))
	case *plan.Project:
		below, above := plan.Substitute(conds, n.Exprs)
		n.Input = push(n.Input, below)
		return filtered(n, above)
	case *plan.Watermark:
		return pushBelow(n, conds, n.Time)
	case *plan.TimeAssign, *plan.Explode:
		return pushBelow(n, conds, -1)
	case *plan.Sort:
		n.Input = push(n.Input, conds)
		return n
	case *plan.Aggregate:
		return pushAggregate(n, conds)
	case *plan.FillGaps:
		if len(n.Series) > 0 {
			below, above := splitByColumns(conds, func(c int) bool { return slices.Contains(n.Series, c) })
			n.Input = push(n.Input, below)
			return filtered(n, above)
		}
	case *plan.Union:
		for i := range n.Branches {
			n.Branches[i] = push(n.Branches[i], append([]expr.Expr(nil), conds...))
		}
		return n
	case *plan.Join:
		return pushJoin(n, conds)
	}

	// No condition passes the other operators. For example, a function with OVER must see the rows that a filter above
	// it drops.
	plan.ChangeInputs(n, pushDown)
	return filtered(n, conds)
}

// pushBelow pushes the conditions below n that read only its input columns, other than the column with the ordinal but.
// If but is -1, no input column is excluded.
func pushBelow(n plan.Node, conds []expr.Expr, but int) plan.Node {
	width := len(plan.Inputs(n)[0].Schema().Fields)
	below, above := splitByColumns(conds, func(c int) bool { return c < width && c != but })
	plan.ChangeInputs(n, func(in plan.Node) plan.Node { return push(in, below) })
	return filtered(n, above)
}

// filtered puts a filter over n, if there is anything to filter.
func filtered(n plan.Node, conds []expr.Expr) plan.Node {
	if len(conds) == 0 {
		return n
	}
	return &plan.Filter{Input: n, Cond: plan.JoinAnd(conds)}
}

// splitByColumns splits conditions into those that read only accepted columns, and the others.
func splitByColumns(conds []expr.Expr, accept func(int) bool) (yes, no []expr.Expr) {
	for _, c := range conds {
		if readsOnly(c, accept) {
			yes = append(yes, c)
			continue
		}
		no = append(no, c)
	}
	return yes, no
}

// pushAggregate pushes the conditions on grouping keys below an aggregation. The window of a session is excluded,
// because it is only known after merging.
func pushAggregate(n *plan.Aggregate, conds []expr.Expr) plan.Node {
	if len(n.Keys) == 0 {
		n.Input = pushDown(n.Input)
		return filtered(n, conds)
	}

	below, above := splitByColumns(conds, func(c int) bool {
		return c < len(n.Keys) && !(n.Kind == plan.SessionWindow && c == n.Window)
	})
	below, large := plan.Substitute(below, n.Keys)
	n.Input = push(n.Input, below)
	// Some conditions were too large to push down. Keeping all of conds above is safe, because a condition may be
	// applied twice.
	if len(large) > 0 {
		return filtered(filtered(n, above), conds)
	}
	return filtered(n, above)
}

// pushJoin pushes each condition to the side that it reads, where the kind of join allows it. Equalities between the
// sides become keys of an inner join. lw, here and below, is the number of left columns.
func pushJoin(n *plan.Join, conds []expr.Expr) plan.Node {
	lw := len(n.Left.Schema().Fields)
	isLeft := func(c int) bool { return c < lw }
	isRight := func(c int) bool { return c >= lw }
	simplifyOuterJoin(n, conds, lw)

	var left, right, above []expr.Expr
	for _, c := range conds {
		inner := n.Kind == plan.Inner || n.Kind == plan.Cross
		switch {
		case n.Kind != plan.Right && n.Kind != plan.Full && readsOnly(c, isLeft):
			left = append(left, c)
		case n.Nearest.Rank != nil:
			above = append(above, c)
		case (inner || n.Kind == plan.Right) && readsOnly(c, isRight):
			right = append(right, expr.Moved(c, -lw))
		case inner && addKey(n, c, lw):
			// The condition has become a pair of keys.
		case n.Kind == plan.Inner && plan.IsStreaming(n.Left) && plan.IsStreaming(n.Right):
			// A bound on the times must work in WHERE as well as in ON, because without it no row would be evicted.
			if n.Cond != nil {
				c = plan.JoinAnd([]expr.Expr{n.Cond, c})
			}
			n.Cond = c
			n.Bound = nil
			n.Bound = plan.TimeBoundOf(n, lw)
		default:
			above = append(above, c)
		}
	}

	left, right = pushOn(n, left, right, lw)
	left, right = keysNotNull(n, left, right)
	left, right = withInferredConditions(n, left, right, lw)
	n.Left, n.Right = push(n.Left, left), push(n.Right, right)
	return filtered(n, above)
}

// pushOn moves the conditions of ON that read only one side to the lists left and right, where the kind of join allows
// it.
func pushOn(n *plan.Join, left, right []expr.Expr, lw int) ([]expr.Expr, []expr.Expr) {
	if n.Cond == nil {
		return left, right
	}

	toLeft := dropsUnmatchedLeft(n.Kind)
	toRight := dropsUnmatchedRight(n.Kind) || (n.Kind == plan.Anti && !n.NullAware)
	var keep []expr.Expr
	for _, c := range plan.SplitAnd(n.Cond) {
		switch {
		case plan.IsConstant(c):
			keep = append(keep, c)
		case toLeft && readsOnly(c, func(i int) bool { return i < lw }):
			left = append(left, c)
		case toRight && readsOnly(c, func(i int) bool { return i >= lw }):
			right = append(right, expr.Moved(c, -lw))
		default:
			keep = append(keep, c)
		}
	}

	n.Cond = nil
	if len(keep) > 0 {
		n.Cond = plan.JoinAnd(keep)
	}
	return left, right
}

// keysNotNull adds IS NOT NULL conditions on the join keys to each side with a watermark. Spark infers these from an
// equality, so rows that cannot match do not advance the watermark.
func keysNotNull(n *plan.Join, left, right []expr.Expr) ([]expr.Expr, []expr.Expr) {
	for i := range n.LeftKeys {
		if n.NullSafe[i] || n.NullAware {
			continue
		}
		if dropsUnmatchedLeft(n.Kind) && hasWatermark(n.Left) {
			left = append(left, expr.MustCall("isnotnull", n.LeftKeys[i]))
		}
		if dropsUnmatchedRight(n.Kind) && hasWatermark(n.Right) {
			right = append(right, expr.MustCall("isnotnull", n.RightKeys[i]))
		}
	}
	return left, right
}

// addKey adds c to the join as a pair of keys if it is an equality between the two sides, and reports whether it did.
func addKey(n *plan.Join, c expr.Expr, lw int) bool {
	l, r, ok := equalSides(c, lw)
	if !ok {
		return false
	}

	n.Kind = plan.Inner
	n.LeftKeys = append(n.LeftKeys, l)
	n.RightKeys = append(n.RightKeys, r)
	n.NullSafe = append(n.NullSafe, false)
	n.Bound = plan.TimeBoundOf(n, lw)
	return true
}

// equalSides splits left = right, bound over the columns of both, into an expression over each side.
func equalSides(c expr.Expr, lw int) (l, r expr.Expr, ok bool) {
	op, args := expr.OperatorOf(c)
	if op != "=" {
		return nil, nil, false
	}

	isLeft := func(i int) bool { return i < lw }
	isRight := func(i int) bool { return i >= lw }
	l, r = args[0], args[1]
	if readsOnly(l, isRight) && readsOnly(r, isLeft) {
		l, r = r, l
	}
	if !readsOnly(l, isLeft) || !readsOnly(r, isRight) {
		return nil, nil, false
	}
	if plan.IsConstant(l) || plan.IsConstant(r) || !l.Type().Equal(r.Type()) {
		return nil, nil, false
	}
	return l, expr.Moved(r, -lw), true
}
