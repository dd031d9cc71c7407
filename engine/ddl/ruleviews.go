package ddl

import (
	"fmt"
	"slices"
	"strings"

	"signalbox/engine/alert"
	"signalbox/engine/ddl/inline"
	"signalbox/engine/expr"
	"signalbox/engine/plan"
	"signalbox/engine/sql"
)

// checkViewFilter refuses a rule on a view that may leave out the rows that would end its alerts. A view is a part of
// the rule's own query, so the rule never learns of those rows, as it does with a table. Whether they are healthy or
// invalid, only the author knows.
func (p *planner) checkViewFilter(r *Rule) error {
	endsByItself := r.KeepFiringFor > 0 && r.Resolve == ""
	from, err := sql.ParseRelation(r.Written.From)
	if err != nil || r.Expr == "" || endsByItself {
		return nil //nolint:nilerr // a rule without views or functions has no written text
	}

	tables := inline.TablesIn(from)
	view := slices.IndexFunc(tables, func(t *sql.Table) bool {
		v, _ := p.expander.FindView(strings.ToLower(t.Name)) // The expansion has reported any error.
		return v != nil
	})
	out := r.Query.Root.Schema()
	if view < 0 || !p.next.hidesRows(r.Query.Root, []int{out.Ordinal(alert.CondColumn), out.Ordinal(alert.ResolveColumn)}) {
		return nil
	}

	return fmt.Errorf("the view %s leaves out rows that could end the alert, which would then keep firing; "+
		"move the view's condition into expr, or make the view a streaming table", tables[view].Name)
}

// hidesRows reports whether a filter below a node may drop a row that changes the verdict of a rule. judged has the
// output columns of the node on which the verdict depends.
func (c *Catalog) hidesRows(node plan.Node, judged []int) bool {
	switch n := node.(type) {
	case *plan.Project:
		var inputs []int
		for _, i := range judged {
			inputs = expr.Columns(inputs, n.Exprs[i])
		}
		judged = inputs
	case *plan.Join:
		width := len(n.Left.Schema().Fields)
		var left, right []int
		for _, i := range judged {
			if i < width {
				left = append(left, i)
			} else {
				right = append(right, i-width)
			}
		}
		return c.hidesRows(n.Left, left) || c.hidesRows(n.Right, right)
	case *plan.Filter:
		hides := func(cond expr.Expr) bool { return c.conditionHides(cond, n.Input, judged) }
		if plan.IsStreaming(n.Input) && slices.ContainsFunc(plan.SplitAnd(n.Cond), hides) {
			return true
		}
	}

	return slices.ContainsFunc(plan.Inputs(node), func(input plan.Node) bool { return c.hidesRows(input, judged) })
}

// conditionHides is hidesRows for one condition on the rows of input.
func (c *Catalog) conditionHides(cond expr.Expr, input plan.Node, judged []int) bool {
	columns := expr.Columns(nil, cond)

	// A row of an updating table can leave the view through any column outside its key.
	if scan, ok := input.(*plan.Scan); ok {
		if table := c.Find(scan.Table); table != nil && table.Kind == KindStreaming && table.Changelog != plan.AppendOnly {
			return slices.ContainsFunc(columns, func(i int) bool { return !slices.Contains(table.Key, scan.Out.Fields[i].Name) })
		}
	}

	// A condition on other columns, such as the name of a channel, leaves out readings that are about something else.
	// A reading without a value ends no alert.
	_, onlyDropsNulls := expr.NotNull(cond)
	isOther := func(i int) bool { return !slices.Contains(judged, i) }
	return len(columns) > 0 && !onlyDropsNulls && !slices.ContainsFunc(columns, isOther)
}
