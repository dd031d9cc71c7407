package ddl

import (
	"slices"

	"signalbox/engine/alert"
	"signalbox/engine/analyze"
	"signalbox/engine/expr"
	"signalbox/engine/plan"
	"signalbox/engine/plan/coverage"
	"signalbox/engine/sql"
	"signalbox/internal/feature"
	"signalbox/internal/lists"
)

// withoutLaterDefaults drops the keys that only turn off a default of a later level, which cannot store them.
func (s *State) withoutLaterDefaults(r alert.Rule) alert.Rule {
	if !s.features().Has(feature.AlertDefaults) {
		r.IgnoreLate = false
		r.IgnoreOverdue = false
		r.OneAlert = false
	}
	return r
}

// WithDefaultBy returns a rule with the device key of its source as its by, if it has no by of its own and no
// absent_for.
func (s *State) WithDefaultBy(r alert.Rule) alert.Rule {
	return s.withDefaultBy(r, s.Catalog, s.Catalog)
}

func (s *State) withDefaultBy(r alert.Rule, relations *Catalog, known analyze.Catalog) alert.Rule {
	if r.ByDevice {
		r.By = nil
		r.ByDevice = false
	}
	from, err := sql.ParseRelation(r.From)
	if len(r.By) > 0 || r.OneAlert || r.AbsentFor > 0 || err != nil || !s.features().Has(feature.AlertDefaults) {
		return r
	}

	var sources []*sql.Table
	sql.Walk(from, func(n sql.Node) bool {
		if t, ok := n.(*sql.Table); ok && relations.Find(t.Name) != nil && relations.Find(t.Name).Kind != KindStatic {
			sources = append(sources, t)
		}
		return true
	})
	if len(sources) != 1 || sources[0].Name == HealthStream {
		return r
	}

	byDevice := r
	byDevice.ByDevice = true
	tryKey := func(prefix string, key []string) bool {
		byDevice.By = lists.Map(key, func(name string) string { return prefix + sql.QuoteName(name) })
		return len(key) > 0 && s.planRule(&Rule{}, byDevice, &recordingCatalog{Catalog: known}, true) == nil
	}

	// A join may make the plain names ambiguous, and a table, view or subquery may rename the columns or lack them.
	qualifier := sources[0].Name
	if sources[0].Alias != nil {
		qualifier = sources[0].Alias.Name
	}
	key := relations.deviceKey(relations.Find(sources[0].Name))
	if tryKey("", key) || tryKey(sql.QuoteName(qualifier)+".", key) || tryKey("", s.keyCopiesIn(from, relations, known)) {
		return byDevice
	}
	return r
}

// deviceKey returns the columns that tell the devices of a relation apart, or nil. A table without a key of its own has
// that of its stream, if it has the columns.
//
// Only unchanged copies count, and no times. An alert for a day, a trip number or the warmest device of a window would
// get no further row that could end it.
func (c *Catalog) deviceKey(r *Relation) []string {
	copied := c.copiedColumns(r)
	lacks := func(name string) bool {
		i := Ordinal(r.Schema, name)
		return i < 0 || !copied[i] || canSelectBy(r.Schema.Fields[i].Type)
	}

	if r.Kind == KindStream || len(r.Key) > 0 {
		return slices.DeleteFunc(slices.Clone(r.Entity), lacks)
	}

	for _, source := range c.Dependencies(r.Reads) {
		if source.Kind == KindStream && len(source.Entity) > 0 && !slices.ContainsFunc(source.Entity, lacks) {
			return source.Entity
		}
	}
	return nil
}

// copiedColumns reports for each column whether it is an unchanged copy of a column of a stream or static table. Of a
// ranking, only the partition counts, because the other columns are those of whichever row wins.
func (c *Catalog) copiedColumns(r *Relation) []bool {
	return Derived(c, r, "copied columns", func() []bool {
		copied := make([]bool, len(r.Schema.Fields))
		for i := range copied {
			copied[i] = r.Kind != KindStreaming || c.isCopy(r.Query.Root, i)
		}
		return copied
	})
}

// isCopy implements copiedColumns for output column i of a node. i is -1 for a computed value.
func (c *Catalog) isCopy(node plan.Node, i int) bool {
	if i < 0 || i >= len(node.Schema().Fields) {
		return false
	}

	switch n := node.(type) {
	case *plan.Scan:
		input := c.Find(n.Table)
		return input != nil && i < len(input.Schema.Fields) && c.copiedColumns(input)[i]
	case *plan.Project:
		return c.isCopy(n.Input, plainColumn(n.Exprs[i]))
	case *plan.Aggregate:
		return i < len(n.Keys) && c.isCopy(n.Input, plainColumn(n.Keys[i]))
	case *plan.Analytic:
		partitions := slices.ContainsFunc(n.Partition, func(e expr.Expr) bool { return plainColumn(e) == i })
		return (partitions || !slices.ContainsFunc(n.Calls, isRank)) && c.isCopy(n.Input, i)
	case *plan.Join:
		return c.isCopy(n.Left, i) || n.Kind != plan.Mark && c.isCopy(n.Right, i-len(n.Left.Schema().Fields))
	}

	inputs := plan.Inputs(node)
	return len(inputs) > 0 && !slices.ContainsFunc(inputs, func(input plan.Node) bool { return !c.isCopy(input, i) })
}

func isRank(call plan.AnalyticCall) bool {
	return call.Name == "row_number" || call.Name == "rank" || call.Name == "dense_rank"
}

// PeriodOf returns the function that maps the time of a reading to the time of a rule's row for it. It returns nil if
// the rule's time does not follow event time. If approximate is set, a time such as max(time) stands for its window.
func (c *Catalog) PeriodOf(rule *Rule, approximate bool) func(t int64) int64 {
	what := "exact periods of rules"
	if approximate {
		what = "approximate periods of rules"
	}

	var scan func(s *plan.Scan) coverage.Rows
	scan = func(s *plan.Scan) coverage.Rows {
		if r := c.Find(s.Table); r != nil && r.Kind == KindStreaming {
			return Derived(c, r, what, func() coverage.Rows { return coverage.Of(r.Query.Root, 0, scan) })
		}

		rows := coverage.Source(s.Out, coverage.Complete)
		rows.Approximate = approximate
		rows.Spans = true
		return rows
	}

	rows := coverage.Of(rule.Query.Root, 0, scan)
	return rows.Clock(Ordinal(rule.Query.Root.Schema(), alert.TimeColumn))
}
