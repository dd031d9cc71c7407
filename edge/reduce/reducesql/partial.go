package reducesql

import (
	"fmt"
	"slices"
	"strings"

	"signalbox/edge/wire"
	"signalbox/engine/ddl"
	"signalbox/engine/expr"
	"signalbox/engine/plan"
)

// This file decides what happens to late samples if the setting does not say. Keeping them gives a window further,
// partial rows. That is right only if those can be merged, and the core does merge them (see coremerges.go).

// LatePolicy returns LateKeep or LateDrop: the setting's value, or else the default under the core's merges. If the
// default is to drop, why names the obstacle.
func (p *Program) LatePolicy(core *wire.Merges) (policy, why string) {
	if p.Setting.Late != "" {
		return p.Setting.Late, ""
	}
	for _, t := range p.Tables {
		if why := t.lateObstacle(core); why != "" {
			return LateDrop, why
		}
	}
	return LateKeep, ""
}

// lateObstacle returns why late samples could make the results of a table wrong, or "".
func (t *Table) lateObstacle(core *wire.Merges) string {
	var aggregates []*plan.Aggregate
	for _, r := range t.catalog.Dependencies([]string{t.Name}) {
		if r.Kind != ddl.KindStreaming {
			continue
		}
		if plan.Any(r.Query.Root, needsTimelySamples) {
			return t.Name + " has a session, a join, DEDUP BY or an OVER that waits"
		}
		aggregates = append(aggregates, plan.Aggregates(r.Query.Root)...)
	}
	if len(aggregates) == 0 {
		return ""
	}

	parts, why := t.parts(aggregates)
	if why != "" {
		return why
	}

	i := slices.IndexFunc(core.Streams, func(s wire.MergedStream) bool { return strings.EqualFold(s.Name, t.Name) })
	if i < 0 {
		return fmt.Sprintf("a rule or table in the core reads the rows of %s without merging them", t.Name)
	}
	for _, use := range core.Streams[i].Uses {
		if !t.suits(parts, use) {
			return fmt.Sprintf("a table in the core does not merge %s.%s in the way that it is computed", t.Name,
				t.Schema.Fields[t.ordinal(use.Column)].Name)
		}
	}
	return ""
}

// needsTimelySamples reports whether an operator would lose, split or repeat something if late samples were kept.
func needsTimelySamples(n plan.Node) bool {
	switch n := n.(type) {
	case *plan.Dedup:
		return true
	case *plan.Join:
		return plan.IsStreaming(n.Left) && plan.IsStreaming(n.Right)
	case *plan.TimeAssign:
		return n.Kind == plan.SessionWindow
	case *plan.Analytic:
		return n.LooksAhead() || (n.When() != plan.OverEntry && n.When() != plan.OverWatermark)
	}
	return false
}

// part describes how the values of a column in partial rows combine.
type part struct {
	merge wire.Merge // MergeProduct stands for an average

	// averages is set for an average, and counts for a count. They are equal if both cover the same values.
	averages, counts string
}

// parts describes the columns of a table with these aggregations. If its rows cannot be merged, it returns why.
func (t *Table) parts(aggregates []*plan.Aggregate) (parts []part, why string) {
	root := t.catalog.Find(t.Name).Query.Root
	top := root
	for project, ok := top.(*plan.Project); ok; project, ok = top.(*plan.Project) {
		top = project.Input
	}
	if len(aggregates) > 1 || top != plan.Node(aggregates[0]) {
		return nil, t.Name + " filters or processes its groups further, as HAVING does"
	}

	for i, f := range t.Schema.Fields {
		p, ok := partOf(root, expr.NewColumn(i, f.Name, f.Type))
		if !ok {
			return nil, fmt.Sprintf("%s.%s is no plain count, sum, min, max or avg", t.Name, f.Name)
		}
		parts = append(parts, p)
	}

	for i, p := range parts {
		if p.averages != "" && !slices.ContainsFunc(parts, p.isWeightedBy) {
			return nil, fmt.Sprintf("the average %s.%s lacks a count of the same expression", t.Name, t.Schema.Fields[i].Name)
		}
	}
	return parts, ""
}

func (p part) isWeightedBy(count part) bool { return p.averages != "" && p.averages == count.counts }

// partOf describes an expression over the output of n, which is an aggregation or a projection above one.
func partOf(n plan.Node, e expr.Expr) (p part, mergeable bool) {
	col, plain := expr.ColumnOrdinal(e)
	if !plain { // only keys may be computed with
		for _, i := range expr.Columns(nil, e) {
			f := n.Schema().Fields[i]
			if p, ok := partOf(n, expr.NewColumn(i, f.Name, f.Type)); !ok || p.merge != wire.MergeKey {
				return part{}, false
			}
		}
		return part{merge: wire.MergeKey}, true
	}

	if project, ok := n.(*plan.Project); ok {
		return partOf(project.Input, project.Exprs[col])
	}
	a := n.(*plan.Aggregate)
	if col < len(a.Keys) {
		return part{merge: wire.MergeKey}, true
	}

	call := &a.Calls[col-len(a.Keys)]
	values := fmt.Sprint(call.Args, call.Filter)
	switch name := call.Func.Name(); {
	case call.Distinct:
		return part{}, false
	case name == "count" || name == "count_if":
		return part{merge: wire.MergeSum, counts: values}, true
	case name == "avg":
		return part{merge: wire.MergeProduct, averages: values}, true
	}
	p.merge, mergeable = mergeFunctions[call.Func.Name()]
	return p, mergeable
}

// suits reports whether a use in the core gives the same result for the parts of a row as for the whole row.
func (t *Table) suits(parts []part, use wire.ColumnUse) bool {
	col := t.ordinal(use.Column)
	if col < 0 { // the column is NULL in all rows
		return true
	}

	p := parts[col]
	switch use.Merge {
	case wire.MergeMin, wire.MergeMax:
		return p.merge == use.Merge || p.merge == wire.MergeKey
	case wire.MergeProduct:
		weight := t.ordinal(use.Weight)
		return weight < 0 || p.isWeightedBy(parts[weight]) || parts[weight].isWeightedBy(p)
	}
	return p.merge == use.Merge
}

// ordinal returns the column of the table that a wire.ColumnUse names, or -1.
func (t *Table) ordinal(name string) int {
	if name == "" {
		return t.Schema.Time
	}
	return ddl.Ordinal(t.Schema, name)
}
