package reducesql

import (
	"slices"

	"signalbox/edge/wire"
	"signalbox/engine/column"
	"signalbox/engine/ddl"
	"signalbox/engine/expr"
	"signalbox/engine/plan"
)

// This file is the core's half of the decision whether an agent may send partial rows; partial.go is the agent's. It
// recognizes only plain merges. For any other query the agent drops late samples, and reports them.

// CoreMerges returns the streams of the core in which nothing can take a partial row for a whole one.
func CoreMerges(core *ddl.Catalog) *wire.Merges {
	c := mergeFinder{uses: map[*ddl.Relation][]wire.ColumnUse{}, whole: map[*ddl.Relation]bool{}, core: core}
	for _, r := range core.Relations {
		if r.Kind == ddl.KindStreaming {
			c.visit(r.Query.Root)
		}
	}
	for _, rule := range core.Rules {
		for _, name := range rule.Reads {
			c.whole[core.Find(name)] = true
		}
	}

	merges := &wire.Merges{}
	for _, r := range core.Relations {
		merged := r.Kind == ddl.KindStream && !c.whole[r] && r.ParkedWhen.Expr == nil
		if merged && len(merges.Streams) < wire.MaxMerges && len(c.uses[r]) <= wire.MaxMerges {
			merges.Streams = append(merges.Streams, wire.MergedStream{Name: r.Name, Uses: c.uses[r]})
		}
	}
	return merges
}

// mergeFinder collects how plans read the relations of a catalog.
type mergeFinder struct {
	core  *ddl.Catalog
	uses  map[*ddl.Relation][]wire.ColumnUse
	whole map[*ddl.Relation]bool // something depends on the single rows of the relation
}

func (c *mergeFinder) visit(n plan.Node) {
	switch n := n.(type) {
	case *plan.Scan:
		c.whole[c.core.Find(n.Table)] = true
	case *plan.Aggregate:
		if m, ok := mergeOf(n); ok {
			r := c.core.Find(m.scan.Table)
			for _, use := range m.uses {
				if !slices.Contains(c.uses[r], use) {
					c.uses[r] = append(c.uses[r], use)
				}
			}
			return
		}
	}

	for _, input := range plan.Inputs(n) {
		c.visit(input)
	}
}

// merge is an aggregation whose results do not depend on how the rows of its scan are split into parts.
type merge struct {
	scan *plan.Scan
	uses []wire.ColumnUse
}

// mergeOf returns the merge that an aggregation is, if it is one.
func mergeOf(a *plan.Aggregate) (m merge, ok bool) {
	// Only operators that look at one row at a time may precede it.
	var steps []plan.Node
	for n := a.Input; m.scan == nil; {
		switch x := n.(type) {
		case *plan.Scan:
			m.scan = x
		case *plan.Project, *plan.Filter, *plan.Watermark, *plan.TimeAssign:
			steps = append(steps, n)
			n = plan.Inputs(n)[0]
		default:
			return m, false
		}
	}

	for _, step := range steps {
		if _, isProject := step.(*plan.Project); !isProject {
			m.useAsKeys(plan.Inputs(step)[0], slices.Collect(plan.Exprs(step))...)
		}
	}
	m.useAsKeys(a.Input, a.Keys...)

	for i := range a.Calls {
		if !m.useCall(a.Input, &a.Calls[i]) {
			return m, false
		}
	}
	return m, true
}

// useCall records the columns of an aggregate function. It returns false if the function counts rows, or may do so.
func (m *merge) useCall(input plan.Node, call *plan.AggCall) bool {
	m.useAsKeys(input, call.Filter)
	name := call.Func.Name()
	if call.Distinct || name == "approx_count_distinct" {
		m.useAsKeys(input, call.Args...)
		return true
	}

	how, merges := mergeFunctions[name]
	if !merges || len(call.Args) != 1 {
		return false
	}
	if col, plain := m.columnOf(input, call.Args[0]); plain {
		m.uses = append(m.uses, wire.ColumnUse{Column: col, Merge: how})
		return true
	}

	op, factors := expr.OperatorOf(call.Args[0])
	if how != wire.MergeSum || op != "*" {
		return false
	}
	col, plain := m.columnOf(input, factors[0])
	weight, plainWeight := m.columnOf(input, factors[1])
	m.uses = append(m.uses, wire.ColumnUse{Column: col, Merge: wire.MergeProduct, Weight: weight})
	return plain && plainWeight
}

// mergeFunctions are the aggregate functions that merge their own results.
var mergeFunctions = map[string]wire.Merge{"sum": wire.MergeSum, "min": wire.MergeMin, "max": wire.MergeMax}

// useAsKeys records the columns of the scan that some expressions over the output of n read. It skips nil expressions.
func (m *merge) useAsKeys(n plan.Node, list ...expr.Expr) {
	for _, e := range list {
		if e == nil {
			continue
		}
		for _, i := range expr.Columns(nil, e) {
			m.useAsKey(n, i)
		}
	}
}

func (m *merge) useAsKey(n plan.Node, col int) {
	switch n := n.(type) {
	case *plan.Scan:
		m.uses = append(m.uses, wire.ColumnUse{Column: m.name(col), Merge: wire.MergeKey})
	case *plan.Project:
		m.useAsKeys(n.Input, n.Exprs[col])
	default:
		// An appended column comes from the operator's own expressions, which mergeOf has recorded.
		if input := plan.Inputs(n)[0]; col < len(input.Schema().Fields) {
			m.useAsKey(input, col)
		}
	}
}

// columnOf returns the column of the scan that an expression over the output of n passes on.
func (m *merge) columnOf(n plan.Node, e expr.Expr) (name string, plain bool) {
	if passed := expr.PassedOn(e); len(passed) == 1 && e.Type().Kind == column.Double { // a cast
		e = passed[0]
	}
	col, plain := expr.ColumnOrdinal(e)
	if !plain {
		return "", false
	}

	switch n := n.(type) {
	case *plan.Scan:
		return m.name(col), true
	case *plan.Project:
		return m.columnOf(n.Input, n.Exprs[col])
	}
	if input := plan.Inputs(n)[0]; col < len(input.Schema().Fields) {
		return m.columnOf(input, e)
	}
	return "", false
}

// name returns a column of the scan as wire.ColumnUse names it.
func (m *merge) name(col int) string {
	if col == m.scan.Out.Time {
		return ""
	}
	return m.scan.Out.Fields[col].Name
}
