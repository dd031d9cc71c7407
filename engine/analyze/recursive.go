package analyze

import (
	"slices"

	"signalbox/engine/column"
	"signalbox/engine/expr"
	"signalbox/engine/plan"
	"signalbox/engine/sql"
	"signalbox/internal/feature"
)

// defaultMaxLevel limits the steps of WITH RECURSIVE, as in Spark. MAX RECURSION LEVEL overrides it.
const defaultMaxLevel = 100

// recursive plans a common table expression that may refer to itself.
func (a *analyzer) recursive(c cte, t *sql.Table) *rel {
	union, ok := c.query.Body.(*sql.SetOp)
	plain := c.query.OrderBy == nil && c.query.Limit == nil && c.query.Offset == nil && len(c.query.With) == 0
	self := &selfReference{}
	inside := c.scope
	inside.ctes = append(inside.ctes[:len(inside.ctes):len(inside.ctes)], cte{name: c.name, self: self})

	// Anything but a plain UNION must not refer to itself.
	if !ok || union.Kind != sql.Union || !plain {
		var r *rel
		err := expr.Try(func() { r = a.nested.query(c.query, inside) })
		if self.used > 0 {
			panic(fail(c.query.Pos, "INVALID_RECURSIVE_CTE", "42836",
				"a recursive query must be SELECT … UNION [ALL] SELECT …, where the second SELECT reads `%s`", c.name))
		}
		check(c.query.Pos, err)
		return r
	}

	var anchor *rel
	err := expr.Try(func() { anchor = a.nested.query(&sql.Query{Pos: union.Left.Position(), Body: union.Left}, inside) })
	if self.used > 0 {
		panic(fail(c.query.Pos, "INVALID_RECURSIVE_CTE", "42836", "the first part of a recursive query may not read `%s`", c.name))
	}
	check(c.query.Pos, err)

	// The anchor determines the columns that the step reads. If the step does not read them, it is an ordinary UNION.
	anchor = anchor.visible().renamed(&sql.TableAlias{Pos: t.Pos, Name: c.name, Columns: c.columns})
	self.rows = &plan.StepRows{Out: &column.Schema{Fields: anchor.fields(), Time: -1}}
	step := a.nested.query(&sql.Query{Pos: union.Right.Position(), Body: union.Right}, inside)
	if self.used == 0 {
		return a.nested.query(c.query, c.scope)
	}
	return a.recursion(c, union, anchor, step.visible(), self.rows)
}

// recursion checks the step against the anchor and builds the Recursive operator. before is the leaf in the step that
// reads the previous rows.
func (a *analyzer) recursion(c cte, union *sql.SetOp, anchor, step *rel, before *plan.StepRows) *rel {
	switch {
	case !union.All && !feature.Live(a.opt.Level).Has(feature.RecursiveUnion):
		panic(fail(union.Pos, "UNION_NOT_SUPPORTED_IN_RECURSIVE_CTE", "42836", "in a table or rule, a recursive "+
			"UNION needs feature level %d; apply it when every node runs this release",
			feature.RecursiveUnion.Level()))
	case !isValidStep(step.node, before):
		panic(fail(union.Pos, "INVALID_RECURSIVE_REFERENCE.PLACE", "42836",
			"in its own query `%s` is not allowed below an aggregate, LIMIT, INTERSECT or EXCEPT, on the side of an outer "+
				"join that may be empty, or in a sub-query", c.name))
	case step.width() != anchor.width():
		panic(fail(union.Pos, "NUM_COLUMNS_MISMATCH", "42826",
			"UNION needs the same number of columns on both sides: the first has %d, the second %d",
			anchor.width(), step.width()))
	}

	types := make([]column.Type, anchor.width())
	for i, at := range anchor.attrs {
		if !union.All && at.typ.Kind == column.Map {
			panic(fail(union.Pos, "UNSUPPORTED_FEATURE.SET_OPERATION_ON_MAP_TYPE", "0A000",
				"column `%s` is a map: maps cannot be compared", at.name))
		}
		types[i] = at.typ
		if t, ok := expr.CommonType(at.typ, step.attrs[i].typ); !ok || !t.Equal(at.typ) {
			// Spark finds this error while it plans the execution.
			panic(inPhase(expr.Runtime, fail(union.Pos, "CANNOT_MERGE_INCOMPATIBLE_DATA_TYPE", "42825",
				"column %d is %s in the first part and %s in the second; cast one of them", i+1, at.typ, step.attrs[i].typ)))
		}
	}

	step = widened(union.Pos, step, types)
	n := &plan.Recursive{
		Anchor:   anchor.node,
		Step:     step.node,
		Before:   before,
		MaxLevel: c.maxLevel,
		Out:      &column.Schema{Fields: anchor.fields(), Time: -1},
	}
	n.Distinct = !union.All
	out := &rel{node: n, attrs: anchor.attrs}
	a.mark(n, union.Pos)
	return out
}

// isValidStep reports whether the rows of the previous step only pass through operators that process each row
// independently, or through DISTINCT.
func isValidStep(n plan.Node, rows *plan.StepRows) bool {
	if !containsLeaf(n, rows) || n == plan.Node(rows) {
		return true
	}

	switch n := n.(type) {
	case *plan.Aggregate:
		if !n.Distinct {
			return false
		}
	case *plan.Limit, *plan.SetOp, *plan.Analytic, *plan.Single, *plan.Sort, *plan.Dedup, *plan.FillGaps:
		return false
	case *plan.Join:
		right := containsLeaf(n.Right, rows)
		switch {
		case right && n.Kind != plan.Inner && n.Kind != plan.Cross && n.Kind != plan.Right,
			!right && (n.Kind == plan.Right || n.Kind == plan.Full):
			return false
		}
	}
	return !slices.ContainsFunc(plan.Inputs(n), func(in plan.Node) bool { return !isValidStep(in, rows) })
}

// containsLeaf reports whether the plan n contains the leaf.
func containsLeaf(n plan.Node, leaf *plan.StepRows) bool {
	return plan.Any(n, func(n plan.Node) bool { return n == plan.Node(leaf) })
}

// stopAt lets a recursion stop after the number of rows that a LIMIT needs, if only projections lie between the two.
func stopAt(n plan.Node, rows int64) {
	for {
		switch x := n.(type) {
		case *plan.Project:
			n = x.Input
			continue
		case *plan.Recursive:
			x.Enough = rows
		}
		return
	}
}
