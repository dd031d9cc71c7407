package analyze

import (
	"signalbox/engine/column"
	"signalbox/engine/expr"
	"signalbox/engine/plan"
	"signalbox/engine/sql"
)

// These limits apply to what a user asks or proposes. A declaration that has been accepted is planned without them.
const (
	// MaxPlanSteps limits the work of planning one query or one change. A step is about one part of an expression, or
	// one column of an operator.
	MaxPlanSteps = 5_000_000
	// MaxPatternSize limits the instructions of the constant regular expressions in one query.
	MaxPatternSize = 250_000
	// MaxStarColumns limits the columns that all the * of one query stand for.
	MaxStarColumns = 200_000
	// maxExpanded limits the nodes of an expression. A query within sql.MaxQueryBytes cannot reach it by writing the
	// nodes out.
	maxExpanded = 1 << 20
)

// Budget limits the work of planning. The steps depend only on the queries and the catalog, so planning the same again
// takes the same work on every node. A nil Budget has no limits.
//
// After its first error, a Budget refuses all work. A caller must check Err at the end, because the analyser may have
// taken the refusal for the failure of one alternative.
type Budget struct {
	// Interrupt, unless it is nil, is polled during planning, and an error from it ends the planning.
	Interrupt func() error

	steps int
	extra int // see AllowColumns
	err   error
}

// AllowColumns adds the steps for planning the running queries again, whose inputs have so many columns in all. An edit
// of a stream needs that, and cannot be applied in parts.
func (b *Budget) AllowColumns(columns int) {
	const stepsPerColumn = 16 // a rule takes about 4, and a table with SELECT * about 11
	b.extra = stepsPerColumn * columns
}

// Spend counts steps, and reports whether planning may go on.
func (b *Budget) Spend(steps int) bool {
	if b == nil {
		return true
	}

	b.steps += steps
	switch {
	case b.err != nil:
	case b.steps > MaxPlanSteps+b.extra:
		b.err = fail(sql.Pos{}, "QUERY_TOO_LARGE", "54000", "planning needs more than %d steps (MaxPlanSteps); apply fewer "+
			"declarations at a time, or move sub-queries and functions that are used many times into tables", MaxPlanSteps)
	case b.Interrupt != nil:
		b.err = b.Interrupt()
	}
	return b.err == nil
}

// Err returns the reason why planning has been ended, or nil.
func (b *Budget) Err() error {
	if b == nil {
		return nil
	}
	return b.err
}

// spend ends the analysis unless its budget allows so many more steps.
func (a *analyzer) spend(steps int) {
	if !a.opt.Budget.Spend(steps) {
		panic(fail(sql.Pos{}, "QUERY_CANCELED", "57014", "%v", a.opt.Budget.err))
	}
}

// spendOnPlan counts the columns and expressions of a plan, which all later passes visit.
func (a *analyzer) spendOnPlan(root plan.Node) {
	if a.opt.Budget == nil {
		return
	}
	for n := range plan.All(root) {
		a.spend(len(n.Schema().Fields))
		for e := range plan.Exprs(n) {
			a.spend(expr.Nodes(e, MaxPlanSteps))
		}
	}
}

// spendOnExpr counts the binding of e, whose result is x. BETWEEN, CASE x and nullif use an operand twice, so nesting them
// doubles the expression at each level, as struct(a, a) doubles its type. That is refused here, because a pass over an
// expression or a type cannot be interrupted.
func (a *analyzer) spendOnExpr(e sql.Expr, x expr.Expr) {
	// A chain such as a AND b AND c is not measured at each link, which would take quadratic time.
	if _, chain := e.(*sql.Binary); a.opt.Budget == nil || chain {
		return
	}

	nodes := expr.Nodes(x, maxExpanded) + nestedTypes(x.Type(), maxExpanded)
	if nodes > maxExpanded {
		panic(fail(e.Position(), "QUERY_TOO_LARGE", "54000",
			"the expression expands to more than %d parts; compute its inner part in a sub-query", maxExpanded))
	}
	const nodesPerStep = 16 // counting a node is much quicker than binding one
	a.spend(nodes / nodesPerStep)
}

// nestedTypes counts the types inside t. It stops once there are more than limit.
func nestedTypes(t column.Type, limit int) (n int) {
	for _, inner := range []*column.Type{t.Key, t.Elem} {
		if inner != nil && n <= limit {
			n += 1 + nestedTypes(*inner, limit-n)
		}
	}
	for i := 0; i < len(t.Fields) && n <= limit; i++ {
		n += 1 + nestedTypes(t.Fields[i].Type, limit-n)
	}
	return n
}

// spendOnStar counts one column that a * stands for. It takes far more memory than the text that asks for it.
func (a *analyzer) spendOnStar(pos sql.Pos) {
	const stepsPerColumn = 4
	a.spend(stepsPerColumn)

	a.starColumns++
	if a.opt.Budget != nil && a.starColumns > MaxStarColumns {
		panic(fail(pos, "QUERY_TOO_LARGE", "54000", "the stars of the query stand for more than %d columns (MaxStarColumns); "+
			"list the columns that you need", MaxStarColumns))
	}
}

// spendOnPatterns counts the regular expressions that binding a call has compiled.
func (a *analyzer) spendOnPatterns(pos sql.Pos, call expr.Expr) {
	size := expr.PatternSize(call)
	if a.opt.Budget == nil || size == 0 {
		return
	}

	a.patternSize += size
	if a.patternSize > MaxPatternSize {
		panic(fail(pos, "QUERY_TOO_LARGE", "54000", "the regular expressions of the query expand to more than %d "+
			"instructions (MaxPatternSize); write + or * instead of large counts such as {1,999}", MaxPatternSize))
	}
	a.spend(size)
}
