package rules

import (
	"cmp"
	"slices"

	"signalbox/engine/alert"
	"signalbox/engine/column"
	"signalbox/engine/column/codec"
	"signalbox/engine/ddl"
	"signalbox/engine/expr"
	"signalbox/engine/plan"
	"signalbox/engine/stream"
)

// A subquery or view in from is a part of the rule's own query, so a WHERE that repeats expr would hide all rows that end
// an alert. Such a rule runs a second time without those terms. The rows that only this run has count as those that a
// table leaves out (see filter.go): they can clear an alert, but never start one.

// ownFilter is the query of a rule without the conditions of its filters.
type ownFilter struct {
	query *plan.Query
	pipe  *stream.Pipeline // nil until the first use

	// rowKey is the key of the rule's source if that is a table of current rows and expr is constant, and otherwise nil.
	// The filter is then the whole condition, so a row that leaves the result ends its alert.
	rowKey []string
}

// findOwnFilter returns nil if the query of a rule has no condition that could hide the end of an alert.
func findOwnFilter(rule *ddl.Rule, rowKey []string) *ownFilter {
	f := &ownFilter{query: new(*rule.Query), rowKey: rowKey}
	out := rule.Query.Root.Schema()
	judged := []int{out.Ordinal(alert.CondColumn), out.Ordinal(alert.ResolveColumn)}
	f.query.Root = f.withoutConditions(rule.Query.Root, judged, ruleCondition(rule.Query.Root))
	if f.query.Root == rule.Query.Root {
		return nil
	}
	return f
}

// withoutConditions returns a copy of a plan whose filters keep only their selectors, or the plan itself if they have
// nothing else. judged has the output columns on which expr and resolve depend, and cond is expr over that output.
func (f *ownFilter) withoutConditions(node plan.Node, judged []int, cond expr.Expr) plan.Node {
	if !plan.IsStreaming(node) {
		return node
	}

	changed := false
	copied := plan.Rebuilt(node, func(input plan.Node) plan.Node {
		below := f.withoutConditions(input, judgedIn(input, node, judged), conditionIn(input, node, cond))
		changed = changed || below != input
		return below
	}, func(e expr.Expr) expr.Expr { return e })

	if filter, ok := copied.(*plan.Filter); ok {
		switch stage := f.split(filter, judged, cond); {
		case stage.conditions == nil:
		case stage.selectors == nil:
			return filter.Input
		default:
			return &plan.Filter{Input: filter.Input, Cond: plan.JoinAnd(stage.selectors)}
		}
	}

	if !changed {
		return node
	}
	return copied
}

// split is splitFilter, except that only conditions on the key are selectors for a table of current rows.
func (f *ownFilter) split(filter *plan.Filter, judged []int, cond expr.Expr) filterStage {
	scan, ok := filter.Input.(*plan.Scan)
	if !ok || f.rowKey == nil {
		return splitFilter(filter, judged, cond)
	}

	var s filterStage
	changes := func(c int) bool { return !covers(f.rowKey, []string{scan.Out.Fields[c].Name}) }
	for _, term := range plan.SplitAnd(filter.Cond) {
		if slices.ContainsFunc(expr.Columns(nil, term), changes) {
			s.conditions = append(s.conditions, term)
		} else {
			s.selectors = append(s.selectors, term)
		}
	}
	return s
}

// judgedIn translates some output columns of a node into the columns of one of its inputs.
func judgedIn(input, node plan.Node, judged []int) (below []int) {
	if project, ok := node.(*plan.Project); ok {
		return inputsOf(project, judged)
	}

	// Other operators keep the columns of their inputs, and may append more.
	first := 0
	if join, ok := node.(*plan.Join); ok && input == join.Right {
		first = len(join.Left.Schema().Fields)
	}
	for _, c := range judged {
		if c >= first && c-first < len(input.Schema().Fields) {
			below = append(below, c-first)
		}
	}
	return below
}

// withLeftOut adds to the result rows of a rule those that its own filter has left out, if they end an alert. It marks
// the input rows that have no other result in in.filtered.
func (r *Runner) withLeftOut(rule int, from Relation, in *input, rows *column.Batch, origins []int32) (*column.Batch, []int32, error) {
	p := &r.rules[rule]
	f := r.sources(rule).ownFilter
	if f == nil || p.Quota.Suspended {
		return rows, origins, nil
	}
	all, allOrigins, err := r.applyUnfiltered(p, f, from, in)
	if err != nil || all.Len == 0 {
		return rows, origins, err
	}

	// An input row can have results for several alerts, of which the filter leaves out only some.
	var cells []byte
	identity := func(b *column.Batch, i int, origin int32) rowIdentity {
		cells = cells[:0]
		for _, c := range b.Cols[:len(p.By)] {
			cells = codec.AppendCell(cells, c, i)
		}
		return rowIdentity{origin, string(cells)}
	}
	passes := make([]bool, in.Rows.Len)
	passed := map[rowIdentity]bool{}
	for i, origin := range origins {
		passes[origin] = true
		passed[identity(rows, i, origin)] = true
	}

	if in.filtered == nil {
		in.filtered = make([]bool, in.Rows.Len)
	}
	var ending, endingOrigins []int32
	healthy := healthyRows(all)
	for i, origin := range allOrigins {
		in.filtered[origin] = in.filtered[origin] || !passes[origin]
		leftOut := !passes[origin] || !passed[identity(all, i, origin)]
		if leftOut && (f.rowKey != nil || healthy(i)) {
			ending = append(ending, int32(i))
			endingOrigins = append(endingOrigins, origin)
		}
	}
	if ending == nil {
		return rows, origins, nil
	}

	added := all.Pick(ending)
	if f.rowKey != nil {
		setCondition(added, alert.CondColumn, false)
		setCondition(added, alert.ResolveColumn, true)
	}
	if rows.Len == 0 {
		return added, endingOrigins, nil
	}
	added.Extend(rows)
	rows, origins = inOrderOfOrigin(added, append(endingOrigins, origins...))
	return rows, origins, nil
}

// rowIdentity is the input row behind a result row, and some encoded cells of the result row.
type rowIdentity struct {
	origin int32
	cells  string
}

// applyUnfiltered runs the query of f over an input, and returns the rows that are no deletions. A row on which it fails
// is not rejected, because the filter may be there to prevent that.
func (r *Runner) applyUnfiltered(p *Rule, f *ownFilter, from Relation, in *input) (rows *column.Batch, origins []int32, err error) {
	if f.pipe == nil {
		if f.pipe, err = r.host.Compile(*p.label, f.query); err != nil {
			return nil, nil, err
		}
	}

	tick := r.host.Clock().Tick
	res, err := r.apply(f.pipe, from.Declared().Name, in.Batch, p.Quota.Refill(tick))
	if err != nil {
		return nil, nil, err
	}
	p.Quota.Charge(tick, res)

	rows, origins = res.Rows, res.From
	if res.Deleted != nil {
		rows, origins = keepRows(rows, origins, func(i int) bool { return !res.Deleted[i] })
	}
	rows, origins = r.combine(p, rows, origins)
	return rows, origins, nil
}

// setCondition gives a condition column the same value in all rows.
func setCondition(rows *column.Batch, name string, value bool) {
	at := rows.Schema.Ordinal(name)
	if rows.Cols[at].Type.Kind == column.Void {
		return
	}

	rows.Cols[at] = column.New(rows.Cols[at].Type, rows.Len)
	for range rows.Len {
		rows.Cols[at].Append(column.Bool(value))
	}
}

// inOrderOfOrigin sorts result rows into the order of their input rows.
func inOrderOfOrigin(rows *column.Batch, origins []int32) (*column.Batch, []int32) {
	order := make([]int32, rows.Len)
	for i := range order {
		order[i] = int32(i)
	}
	slices.SortStableFunc(order, func(a, b int32) int { return cmp.Compare(origins[a], origins[b]) })
	return rows.Pick(order), slices.Sorted(slices.Values(origins))
}
