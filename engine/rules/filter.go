package rules

import (
	"slices"

	"signalbox/engine/alert"
	"signalbox/engine/column"
	"signalbox/engine/ddl"
	"signalbox/engine/expr"
	"signalbox/engine/plan"
	"signalbox/engine/stream"
)

// A table such as SELECT * FROM STREAM freezers WHERE celsius > -15 leaves out the readings that would clear an alert.
// A rule whose expr repeats that filter therefore reads the stream through a filterView, which shows those readings
// too. They can clear an alert, but never start one.

// filterView is a chain of filters and projections from a stream to the table that a rule reads.
type filterView struct {
	stream string
	schema *column.Schema
	stages []filterStage // in order from the rule down to the stream
	ctx    expr.Context
}

// filterStage is a projection or a filter.
type filterStage struct {
	project *plan.Project
	columns []int // the outputs of project that are needed

	// The conditions of a filter repeat the rule's expr. Its other terms are selectors, such as the name of a channel or
	// a range of valid values. The rule does not see the readings that they leave out.
	conditions, selectors []expr.Expr

	// picksValues says that a selector reads only judged columns, as in event IN ('open', 'closed'). It may leave out
	// heartbeats, or the readings that would clear an alert.
	picksValues bool
}

// findFilterView returns the view behind a scan, or nil if its table does more than filter and project one stream, or
// has no condition on the judged columns. hasCondition says whether it has one, even if there is no view.
// cond is the rule's expr over the scan, or nil.
func findFilterView(catalog *ddl.Catalog, scan *plan.Scan, judged []int, cond expr.Expr) (_ *filterView, hasCondition bool) {
	v := &filterView{schema: catalog.Find(scan.Table).Schema}
	needed := scan.Columns
	transparent := true // whether the view can tell which readings the table leaves out as healthy

	for n := plan.Node(scan); ; {
		switch x := n.(type) {
		case *plan.Scan:
			r := catalog.Find(x.Table)
			if r != nil && r.Kind == ddl.KindStream && hasCondition && transparent {
				v.stream = r.Name
				return v, true
			}
			if r == nil || r.Kind != ddl.KindStreaming {
				return nil, hasCondition
			}
			transparent = transparent && r.Query.Clock == nil && len(r.Reads) == 1
			n = r.Query.Root
		case *plan.Watermark, *plan.Dedup, *plan.Analytic:
			w, isWatermark := x.(*plan.Watermark)
			transparent = transparent && isWatermark && w.Expr == nil
			n = plan.Inputs(x)[0]

			// These operators keep the columns of their input, and may append others.
			cond = conditionIn(n, x, cond)
			appended := func(c int) bool { return c >= len(n.Schema().Fields) }
			needed = slices.DeleteFunc(slices.Clone(needed), appended)
			judged = slices.DeleteFunc(slices.Clone(judged), appended)
		case *plan.Filter:
			stage := splitFilter(x, judged, cond)
			hasCondition = hasCondition || stage.conditions != nil || stage.picksValues
			transparent = transparent && !stage.picksValues
			v.stages = append(v.stages, stage)
			needed = expr.Columns(slices.Clone(needed), x.Cond)
			n = x.Input
		case *plan.Project:
			v.stages = append(v.stages, filterStage{project: x, columns: needed})
			needed = inputsOf(x, needed)
			judged = inputsOf(x, judged)
			cond = conditionIn(x.Input, x, cond)
			n = x.Input
		default:
			return nil, hasCondition
		}
	}
}

// splitFilter sorts the terms of a filter. A term is a condition only if it is all of cond, the rule's expr, and so passes
// no healthy reading. Another bound may drop a sentinel value, and a mere part of cond may be the name of a channel.
func splitFilter(f *plan.Filter, judged []int, cond expr.Expr) (s filterStage) {
	for _, term := range plan.SplitAnd(f.Cond) {
		isCondition := cond != nil && term.String() == cond.String()
		readsOthers := slices.ContainsFunc(expr.Columns(nil, term), func(c int) bool { return !slices.Contains(judged, c) })
		if !readsOthers && isCondition {
			s.conditions = append(s.conditions, term)
			continue
		}

		_, dropsOnlyNulls := expr.NotNull(term) // A NULL clears no alert anyway.
		s.picksValues = s.picksValues || !readsOthers && !dropsOnlyNulls
		s.selectors = append(s.selectors, term)
	}
	return s
}

// ruleCondition returns the column of a rule's query that has its expr.
func ruleCondition(root plan.Node) expr.Expr {
	at := root.Schema().Ordinal(alert.CondColumn)
	return expr.NewColumn(at, alert.CondColumn, root.Schema().Fields[at].Type)
}

// conditionIn translates a condition on the output of a node into one on its input. It returns nil if there is none.
func conditionIn(input, node plan.Node, cond expr.Expr) expr.Expr {
	if cond == nil {
		return nil
	}
	if project, ok := node.(*plan.Project); ok {
		if below, _ := plan.Substitute([]expr.Expr{cond}, project.Exprs); below != nil {
			return below[0]
		}
		return nil
	}

	// Other operators keep the columns of their first input, and may append more.
	join, isJoin := node.(*plan.Join)
	appended := func(c int) bool { return c >= len(input.Schema().Fields) }
	if isJoin && input == join.Right || slices.ContainsFunc(expr.Columns(nil, cond), appended) {
		return nil
	}
	return cond
}

// conditionOnStream translates a condition on the output of a node into one on its only streaming scan, or nil.
func conditionOnStream(node plan.Node, cond expr.Expr) expr.Expr {
	for _, input := range plan.Inputs(node) {
		if plan.IsStreaming(input) {
			return conditionOnStream(input, conditionIn(input, node, cond))
		}
	}
	return cond
}

// inputsOf returns the input columns on which some output columns of a projection depend.
func inputsOf(p *plan.Project, columns []int) (below []int) {
	for _, c := range columns {
		below = expr.Columns(below, p.Exprs[c])
	}
	return below
}

// input computes the table's columns for the readings of a batch that pass the selectors.
func (v *filterView) input(b *Batch) *input {
	v.ctx.Reset()
	rows := b.Rows
	filtered := make([]bool, rows.Len)
	sel := slices.Clone(b.Sel)
	if sel == nil {
		sel = make([]int32, rows.Len)
		for i := range sel {
			sel[i] = int32(i)
		}
	}

	for _, s := range slices.Backward(v.stages) {
		for _, e := range s.selectors {
			passes := e.Eval(&v.ctx, rows, nil)
			sel = slices.DeleteFunc(sel, func(i int32) bool { return !isTrue(passes, int(i)) })
		}
		for _, e := range s.conditions {
			passes := e.Eval(&v.ctx, rows, nil)
			for i := range filtered {
				filtered[i] = filtered[i] || !isTrue(passes, i)
			}
		}

		if s.project != nil {
			out := &column.Batch{Schema: s.project.Schema(), Cols: make([]*column.Column, len(s.project.Exprs)), Len: rows.Len}
			for _, c := range s.columns {
				out.Cols[c] = s.project.Exprs[c].Eval(&v.ctx, rows, nil)
			}
			rows = out
		}
	}

	in := &input{backlog: b.Backlog, filtered: filtered}
	in.Batch = stream.Batch{Rows: &column.Batch{Schema: v.schema, Cols: rows.Cols, Len: rows.Len}, Sel: sel}
	if b.Origin.Agent != "" {
		in.agent = b.Agent
	}
	return in
}

// feedFiltered runs a rule over the readings behind its table.
func (r *Runner) feedFiltered(rule int, table Relation, v *filterView) error {
	for i := range r.entry.Batches {
		b := &r.entry.Batches[i]
		if b.Stream.Declared().Name != v.stream {
			continue
		}

		if in := v.input(b); len(in.Sel) > 0 {
			if err := r.observe(rule, table, in); err != nil {
				return err
			}
		}
	}
	return nil
}

// withoutFiltered drops the result rows of the readings that the table leaves out, unless they can end an alert.
func withoutFiltered(rows *column.Batch, origins []int32, filtered []bool) (*column.Batch, []int32) {
	if filtered == nil || rows.Len == 0 {
		return rows, origins
	}

	healthy := healthyRows(rows)
	return keepRows(rows, origins, func(i int) bool { return healthy(i) || !filtered[origins[i]] })
}

// healthyRows returns a function that reports whether result row i can end an alert, and starts none.
func healthyRows(rows *column.Batch) func(i int) bool {
	cond := rows.Cols[rows.Schema.Ordinal(alert.CondColumn)]
	resolve := rows.Cols[rows.Schema.Ordinal(alert.ResolveColumn)]
	return func(i int) bool { return !isTrue(cond, i) && (!cond.IsNull(i) || isTrue(resolve, i)) }
}

// keepRows returns the wanted result rows with their origins.
func keepRows(rows *column.Batch, origins []int32, wanted func(i int) bool) (*column.Batch, []int32) {
	var keep, from []int32
	for i, origin := range origins {
		if wanted(i) {
			keep = append(keep, int32(i))
			from = append(from, origin)
		}
	}

	if len(keep) == rows.Len {
		return rows, origins
	}
	return rows.Pick(keep), from
}

// hidesHealthyRows reports whether a table has a filter behind which a rule cannot look, and which may leave out the
// rows that would end an alert. That is a filter on closed groups, on the matches of a join, or on the columns that
// the rule judges.
func (s *sources) hidesHealthyRows(table *ddl.Relation) bool {
	if table.Changelog != plan.AppendOnly && !s.windowed {
		return false // The table retracts the rows that stop passing.
	}

	return (s.hasCondition && s.filter == nil) || plan.Any(table.Query.Root, func(n plan.Node) bool {
		f, ok := n.(*plan.Filter)
		if !ok {
			return false
		}
		onWindows := s.windowed && !plan.Has[*plan.Aggregate](table.Query.Root)
		return onWindows || plan.Has[*plan.Aggregate](f.Input) || plan.Has[*plan.Join](f.Input)
	})
}
