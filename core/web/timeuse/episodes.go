package timeuse

import (
	"slices"
	"strings"
	"time"

	"signalbox/engine/column"
	"signalbox/engine/ddl"
	"signalbox/engine/expr"
	"signalbox/engine/plan"
)

// CombinesRows reports whether a query aggregates a table in buckets that are longer than the table's rows. An episode,
// which is a row with a start and an end, counts as the instant by which it is grouped, even if that is a date.
func (r Range) CombinesRows(table string, buckets []Bucket) bool {
	length := time.Microsecond
	if c := r.ColumnOf(table); c.End == "" {
		length = max(c.Period, length)
	}

	return slices.ContainsFunc(buckets, func(b Bucket) bool {
		start, end, ok := b.Bounds(r.From)
		return ok && slices.Contains(b.Tables, table) && end.Sub(start) > length
	})
}

// groupedByEnd lists the tables whose episodes a query groups by the period of their end, and not of their start.
// It leaves out those that are stored by their start, because a bound on the end alone would read all their rows.
func (u *Use) groupedByEnd(root plan.Node) (tables []string) {
	for s := range plan.Scans(root) {
		table := strings.ToLower(s.Table)
		c := u.within.ColumnOf(table)
		hasEnd := c.Kind != "" && c.End != "" && !u.within.IsWindow(table, c.End)
		if !hasEnd || c.StoredEdge == c.Time || u.within.CombinesRows(table, u.Buckets) {
			continue
		}

		trial := &Use{within: u.within.selectingByEdge([]string{table}, atEnd)}
		trial.visit(root)
		if trial.within.CombinesRows(table, trial.Buckets) {
			tables = append(tables, table)
		}
	}
	return tables
}

// selectingByEdge returns a copy of the range that treats the episodes of the given tables as events at one of their
// edges. edge is atEnd or atStoredEdge.
func (r Range) selectingByEdge(tables []string, edge func(ddl.Shape) ddl.Shape) Range {
	byEdge := r
	byEdge.Table = func(name string) (ddl.Shape, *column.Schema) {
		shape, schema := r.Table(name)
		if slices.Contains(tables, name) {
			shape = edge(shape)
		}
		return shape, schema
	}
	return byEdge
}

func atEnd(s ddl.Shape) ddl.Shape { return ddl.Shape{Kind: s.Kind, Time: s.End, Label: s.EndLabel} }

func atStoredEdge(s ddl.Shape) ddl.Shape {
	if s.StoredEdge == s.End {
		return atEnd(s)
	}
	return ddl.Shape{Kind: s.Kind, Time: s.Time, Label: s.Label, Offsets: s.Offsets}
}

// sessionsInTotals lists the tables of sessions that a query aggregates over the whole range. Their sessions must be
// selected by one edge: if a session counted in every range that it overlaps, the totals of consecutive days would
// count it more than once.
func (u *Use) sessionsInTotals() []string {
	return slices.DeleteFunc(slices.Clone(u.totalled), func(table string) bool {
		c := u.within.ColumnOf(table)
		return c.StoredEdge == "" || c.HasDeclaredEdge || u.within.CombinesRows(table, u.Buckets)
	})
}

// hasTimeKey reports whether an aggregate groups by a date or a timestamp. An hour of the day, a weekday or a duration
// is neither.
func hasTimeKey(n *plan.Aggregate) bool {
	return slices.ContainsFunc(n.Keys, func(key expr.Expr) bool { return isTime(key.Type()) })
}

// noteTotal adds the tables that a node aggregates to u.totalled, except for those in byPeriod.
func (u *Use) noteTotal(n plan.Node, byPeriod []string) {
	isGrouped := func(table string) bool { return slices.Contains(byPeriod, table) }
	u.totalled = mergeNames(u.totalled, slices.DeleteFunc(tablesReaching(n), isGrouped))
}

// tablesReaching lists the tables whose rows reach a node. It stops at another aggregate, which decides for itself.
func tablesReaching(n plan.Node) (tables []string) {
	if scan, ok := n.(*plan.Scan); ok {
		return []string{strings.ToLower(scan.Table)}
	}

	for _, input := range plan.Inputs(n) {
		if inner, ok := input.(*plan.Aggregate); !ok || inner.Distinct {
			tables = append(tables, tablesReaching(input)...)
		}
	}
	return tables
}

// countsList reports whether an aggregate is a count(*) over a LIMIT. The web UI shows such a count above the rows of a
// table, so the range must select the same rows for both.
func countsList(n *plan.Aggregate) bool {
	for _, call := range n.Calls {
		if len(call.Args) > 0 {
			return false
		}
	}

	isLimit := func(below plan.Node) bool { _, ok := below.(*plan.Limit); return ok }
	return len(n.Keys) == 0 && plan.Any(n, isLimit)
}
