package scope

import (
	"slices"
	"strings"

	"signalbox/engine/agg"
	"signalbox/engine/ddl"
	"signalbox/engine/expr"
	"signalbox/engine/plan"
)

// origin is a column of a static table. Its methods report whether another column is a copy of it, which means that all
// values of that column come from the origin. Casts are allowed, and so are constants in place of some values.
type origin struct {
	catalog *ddl.Catalog
	table   *ddl.Relation
	column  int
	// viaJoins also counts a column as a copy if a join equates it with a copy.
	viaJoins bool
	// computed also counts any expression that reads a copy.
	computed bool
}

// inRelation reports whether column at of a relation, which may be nil, copies the origin.
func (o origin) inRelation(r *ddl.Relation, at int) bool {
	switch {
	case r == nil:
		return false
	case r.Kind == ddl.KindStreaming:
		type question struct {
			origin
			at int
		}
		return ddl.Derived(o.catalog, r, question{o, at}, func() bool { return o.inNode(r.Query.Root, at) })
	}
	return strings.EqualFold(r.Name, o.table.Name) && at == o.column
}

// inNode reports whether output column at of an operator copies the origin.
func (o origin) inNode(n plan.Node, at int) bool {
	switch n := n.(type) {
	case *plan.Scan:
		return o.inRelation(o.catalog.Find(n.Table), at)
	case *plan.Project:
		return o.inExpr(n.Exprs[at], n.Input)
	case *plan.Join:
		return o.inJoin(n, at)
	case *plan.SetOp:
		return o.inNode(n.Left, at)
	case *plan.Union:
		// One branch must copy the origin. The others may have a constant, such as a row with the total of all depots.
		return slices.ContainsFunc(n.Branches, func(b plan.Node) bool { return o.inNode(b, at) }) &&
			!slices.ContainsFunc(n.Branches, func(b plan.Node) bool { return !o.inNode(b, at) && !isConstant(b, at) })
	case *plan.Aggregate:
		if at < len(n.Keys) {
			return o.inExpr(n.Keys[at], n.Input)
		}
		call := n.Calls[at-len(n.Keys)]
		return picksInputValue(call.Func.Name()) && o.inExpr(call.Args[0], n.Input)
	case *plan.Analytic:
		if i := at - width(n.Input); i >= 0 {
			return picksInputValue(n.Calls[i].Name) && o.inExpr(n.Calls[i].Args[0], n.Input)
		}
	}

	// The other operators pass their input on, and may append columns.
	inputs := plan.Inputs(n)
	return len(inputs) == 1 && at < width(inputs[0]) && o.inNode(inputs[0], at)
}

// picksInputValue reports whether an aggregate or window function returns one of the values of its first argument.
func picksInputValue(function string) bool {
	return agg.PicksRow(function) || slices.Contains([]string{"mode", "lag", "lead", "nth_value"}, function)
}

func width(n plan.Node) int { return len(n.Schema().Fields) }

// isConstant reports whether output column at of n is computed from constants only. It looks only through projections.
func isConstant(n plan.Node, at int) bool {
	p, ok := n.(*plan.Project)
	if !ok {
		return false
	}
	return !slices.ContainsFunc(expr.Columns(nil, p.Exprs[at]), func(c int) bool { return !isConstant(p.Input, c) })
}

// inExpr reports whether an expression over the rows of input copies the origin.
func (o origin) inExpr(e expr.Expr, input plan.Node) (copies bool) {
	if at, plain := expr.ColumnOrdinal(e); plain {
		return o.inNode(input, at)
	}
	if o.computed {
		return slices.ContainsFunc(expr.Columns(nil, e), func(at int) bool { return o.inNode(input, at) })
	}

	// A cast, coalesce or CASE is a copy if all its results other than constants are copies, and there is at least one.
	for _, arg := range expr.PassedOn(e) {
		if _, constant := expr.Constant(arg); constant {
			continue
		}
		copies = o.inExpr(arg, input)
		if !copies {
			break
		}
	}
	return copies
}

// inJoin reports whether output column at of a join copies the origin.
func (o origin) inJoin(j *plan.Join, at int) bool {
	side := j.Left
	keys := j.LeftKeys
	other := j.Right
	otherKeys := j.RightKeys
	if at >= width(j.Left) {
		if j.Kind == plan.Mark {
			return false
		}
		at -= width(j.Left)
		side = j.Right
		keys = j.RightKeys
		other = j.Left
		otherKeys = j.LeftKeys
	}

	// Each value of a join key that is not NULL equals the other side's key, except in a side whose unmatched rows are
	// kept.
	isInner := j.Kind == plan.Inner || j.Kind == plan.Semi
	isOptionalSide := j.Kind == plan.Left && side == j.Right
	equates := o.viaJoins && (isInner || isOptionalSide)
	for i, key := range keys {
		c, plain := expr.ColumnOrdinal(key)
		isThisColumn := plain && c == at
		if equates && isThisColumn && o.inExpr(otherKeys[i], other) {
			return true
		}
	}
	return o.inNode(side, at)
}
