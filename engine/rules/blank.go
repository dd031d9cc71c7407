package rules

import (
	"slices"
	"strings"

	"signalbox/engine/alert"
	"signalbox/engine/column"
	"signalbox/engine/ddl"
	"signalbox/engine/plan"
)

// A device may send its door and its temperature in separate messages. For a temperature message, the condition
// open AND now() - time > INTERVAL 5 MINUTES is false and not NULL, although the message says nothing about the door.
// A rule with now() therefore treats the condition of such a "blank" message as unknown.

// measuredColumns returns the columns of a scan that make a message blank if they are all NULL. It returns nil if the
// rule tests for NULL.
func measuredColumns(rule *ddl.Rule, scan *plan.Scan) []int {
	if rule.TestsForNull() {
		return nil
	}

	names := (&alert.Rule{Expr: rule.Expr, Resolve: rule.Resolve}).NamesRead()
	return slices.DeleteFunc(columnsRead(scan, names), func(c int) bool {
		name := scan.Out.Fields[c].Name
		isKey := slices.ContainsFunc(rule.By, func(by string) bool { return strings.EqualFold(alert.LabelName(by), name) })
		return isKey || c == scan.Out.Time || strings.EqualFold(name, "time")
	})
}

// withBlanksUnknown returns the result rows of a rule with NULL as the conditions of blank messages.
func withBlanksUnknown(rows *column.Batch, origins []int32, readings *column.Batch, measured []int) *column.Batch {
	blank := func(origin int32) bool {
		return !slices.ContainsFunc(measured, func(c int) bool { return !readings.Cols[c].IsNull(int(origin)) })
	}
	if len(measured) == 0 || !slices.ContainsFunc(origins, blank) {
		return rows
	}

	out := &column.Batch{Schema: rows.Schema, Cols: slices.Clone(rows.Cols), Len: rows.Len}
	for _, name := range []string{alert.CondColumn, alert.ResolveColumn} {
		at := rows.Schema.Ordinal(name)
		out.Cols[at] = column.New(rows.Cols[at].Type, rows.Len)
		for i, origin := range origins {
			if blank(origin) {
				out.Cols[at].AppendNull()
			} else {
				out.Cols[at].Append(rows.Cols[at].Datum(i))
			}
		}
	}
	return out
}
