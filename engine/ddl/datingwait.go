package ddl

import (
	"fmt"
	"slices"
	"strings"

	"signalbox/engine/expr"
	"signalbox/engine/plan"
)

// WaitsFixedTime reports whether rows that wait at all are emitted a fixed time after their timestamp. Otherwise a
// row's timestamp may lie long before the reading that causes it, as the start of a session does.
func (d Dating) WaitsFixedTime() bool { return !strings.HasPrefix(d.Wait, waitOfTable) }

// waitOfTable precedes a table's name in Dating.Wait.
const waitOfTable = "table "

// waitOf returns Dating.Wait for a table whose time is the column with that ordinal.
func (c *Catalog) waitOf(r *Relation, timeColumn int) string {
	var waits []string
	holdsBack := func(x *Relation) bool { return plan.Any(x.Query.Root, canHoldBack) }
	if c.anyTable(r, "holds back", holdsBack) {
		for _, input := range c.Dependencies(r.Reads) {
			if input.Kind == KindStreaming && holdsBack(input) {
				waits = append(waits, waitOfTable+input.Name)
			}
		}
	}
	slices.Sort(waits)

	var holding []plan.Node
	for n := range plan.All(r.Query.Root) {
		if canHoldBack(n) {
			holding = append(holding, n)
		}
	}
	if len(holding) == 0 {
		return strings.Join(waits, "; ")
	}

	own, isFixed := fixedWait(r, holding[0], timeColumn)
	if !isFixed || len(holding) > 1 {
		own = waitOfTable + r.Name
	}
	return strings.Join(append(waits, own), "; ")
}

// canHoldBack reports whether a node can emit a row whose time differs from that of the reading which has just arrived.
// It assumes so for every node that is not known to pass rows on at once.
func canHoldBack(n plan.Node) bool {
	if !plan.IsStreaming(n) {
		return false
	}
	switch n := n.(type) {
	case *plan.Scan, *plan.Watermark, *plan.Dedup, *plan.Project, *plan.TimeAssign, *plan.Union:
		return false
	case *plan.Filter:
		_, _, metLater := plan.Timed(n)
		return len(metLater) > 0
	case *plan.Explode:
		return n.Late
	case *plan.Join:
		return plan.IsStreaming(n.Left) && plan.IsStreaming(n.Right)
	case *plan.Analytic:
		if n.Top > 0 || n.When() == plan.OverWindow {
			return false
		}
		return n.When() != plan.OverEntry || n.LooksAhead()
	}
	return true
}

// fixedWait describes how a node of a table's plan holds rows back. It reports false if that depends on the readings.
func fixedWait(r *Relation, n plan.Node, timeColumn int) (wait string, isFixed bool) {
	switch n := n.(type) {
	case *plan.Analytic:
		if n.When() == plan.OverWatermark && !n.LooksAhead() {
			return watermarkOf(n)
		}
	case *plan.Aggregate:
		return groupWait(r, n, timeColumn)
	}
	return "", false
}

// groupWait is fixedWait for an aggregation. The rows of two aggregations wait equally long if their periods, their
// times and their modes are equal.
func groupWait(r *Relation, n *plan.Aggregate, timeColumn int) (wait string, isFixed bool) {
	field := r.Schema.Fields[timeColumn]
	from, rowTime, _ := plan.Origin(r.Query.Root, expr.NewColumn(timeColumn, field.Name, field.Type))
	if from != n || n.EventKey < 0 {
		return "", false
	}
	columns := expr.Columns(nil, rowTime)
	if !slices.Equal(columns, []int{n.EventKey}) {
		return "", false // The time is an aggregate, such as min(time).
	}

	key := n.Keys[n.EventKey]
	period := plan.ExprTexts([]expr.Expr{key})
	for below := range plan.All(n.Input) {
		if window, ok := below.(*plan.TimeAssign); ok {
			period = fmt.Sprint(window.Kind, window.Size, window.Slide, window.Start)
		}
	}

	if n.Kind == plan.SessionWindow {
		end := expr.NewField(expr.NewColumn(n.EventKey, n.Out.Fields[n.EventKey].Name, key.Type()), 1)
		if rowTime.String() != end.String() {
			return "", false // Sessions differ in length, so only their end has a fixed wait.
		}
	}

	if r.Query.Mode != plan.Append {
		return fmt.Sprintf("%s of period %s", r.Query.Mode, period), true
	}
	watermark, isFixed := watermarkOf(n)
	return fmt.Sprintf("period %s, %s", period, watermark), isFixed
}

// watermarkOf describes the watermark for which a node waits. It reports false unless there is exactly one, which sees
// every row of its stream or table.
func watermarkOf(n plan.Node) (text string, isFixed bool) {
	for below := range plan.All(n) {
		watermark, ok := below.(*plan.Watermark)
		if !ok {
			continue
		}
		scan, isDirect := watermark.Input.(*plan.Scan)
		if !isDirect || text != "" {
			return "", false
		}
		text = fmt.Sprintf("watermark of %s, delay %s", scan.Table, plan.DurationText(watermark.Delay))
	}
	return text, text != ""
}
