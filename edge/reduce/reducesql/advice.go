package reducesql

import (
	"fmt"
	"slices"
	"strings"

	"signalbox/engine"
	"signalbox/engine/column"
	"signalbox/engine/ddl"
	"signalbox/engine/expr"
	"signalbox/engine/plan"
	"signalbox/internal/civil"
)

// Advice returns warnings about valid SQL that is likely to surprise the user, given the declarations in the core.
func (p *Program) Advice(core *ddl.Catalog) (warnings []string) {
	warn := func(format string, args ...any) { warnings = append(warnings, fmt.Sprintf(format, args...)) }

	if _, why := p.LatePolicy(CoreMerges(core)); why != "" {
		warn("reduce drops late samples, such as those of a slow clock or after a bridge outage, because %s; send "+
			"rows that the core merges (see docs/reduce.md), or set late: drop", why)
	}

	for _, r := range p.catalog.Relations {
		for _, sink := range r.Destinations.Sinks() {
			warn("agents ignore the %s destination of %s; declare it on a table in the core", sink, r.Name)
		}
	}

	for _, t := range p.Tables {
		if t.Sessions && !t.DatedByEnd && len(t.periods) == 0 {
			warn("the core does not wait for the sessions of %s, so their rows revise its windows, its own "+
				"sessions need a repair, and closed rows miss them; select session_window.end AS time", t.Name)
		}
		if p.KeepsLate() && t.judgesGroups {
			warn("with late: keep, HAVING and OVER in %s judge each partial row of a window alone; "+
				"apply them to the merged table in the core", t.Name)
		}
		if t.localTime != "" {
			warn("%v", t.localTimeError())
		}
		for _, rule := range core.Rules {
			if rule.OnBoard && slices.Contains(core.Dependencies(rule.Reads), core.Find(t.Name)) {
				warn("the on-board rule %s reads rows of %s, which wait for the core's clock after a start without a "+
					"network; a rule on samples does not: declare the stream %[3]s in the core too, and write "+
					"{from: %[3]s, on_board: true, expr: CONDITION, for: DURATION}", rule.ID(), t.Name, t.Streams[0])
			}
		}
	}
	return warnings
}

// NewLocalTime returns an error if a table's event time is a local time ahead of UTC, unless the table had the same
// time in the earlier program. earlier may be nil.
func (p *Program) NewLocalTime(earlier *Program) error {
	for _, t := range p.Tables {
		known := earlier != nil && earlier.Table(t.Name) != nil && earlier.Table(t.Name).localTime == t.localTime
		if t.localTime != "" && !known {
			return t.localTimeError()
		}
	}
	return nil
}

func (t *Table) localTimeError() error {
	return fmt.Errorf("reduce: the event time of %s is a local time ahead of UTC, which the core can take for a wrong "+
		"clock and replace; instead of X AS time, select to_utc_timestamp(X, 'ZONE') AS time, X AS local_time", t.Name)
}

// localTimeAhead returns the expressions of the table's event time as text if that time is ahead of UTC in winter or
// summer, and "" otherwise. A row that has the start of its period as its time is sent when the period is over, so a
// local day is never ahead.
func (t *Table) localTimeAhead(r *ddl.Relation) string {
	col := t.Schema.Time
	f := r.Schema.Fields[col]
	steps := derivation(t.catalog, r.Query.Root, expr.NewColumn(col, f.Name, f.Type))
	datedByStart := len(t.periods) > 0 && isPeriodKey(t.catalog, r, col) && !slices.ContainsFunc(steps, postdates)

	// Try January and July, to cover daylight saving time in both hemispheres.
	for _, month := range []int{1, 7} {
		at := civil.Days(2026, month, 15) * civil.Day
		var ahead int64
		for _, e := range steps {
			ahead += zoneShift(e, at)
		}
		if datedByStart {
			ahead -= Boundary(at, t) - t.WindowStart(at)
		}
		if ahead > engine.ClockTolerance {
			computed := slices.DeleteFunc(steps, func(e expr.Expr) bool { return len(e.Children()) == 0 })
			return strings.ToLower(plan.ExprTexts(computed))
		}
	}
	return ""
}

// isPeriodKey reports whether a column is computed from the window or calendar period that its rows are grouped by.
func isPeriodKey(catalog *ddl.Catalog, r *ddl.Relation, col int) bool {
	if r == nil || r.Kind != ddl.KindStreaming {
		return false
	}

	f := r.Schema.Fields[col]
	from, e, _ := plan.OriginOrJoin(r.Query.Root, expr.NewColumn(col, f.Name, f.Type))
	read := expr.Columns(nil, e)
	if len(read) != 1 {
		return false
	}

	switch from := from.(type) {
	case *plan.Scan:
		return isPeriodKey(catalog, catalog.Find(from.Table), read[0])
	case *plan.Aggregate:
		return read[0] == from.EventKey
	}
	return false
}

// postdates reports whether an expression takes the end of a window, or adds an interval to a time. The interval in
// time_bucket does not count.
func postdates(e expr.Expr) bool {
	field, isField := expr.FieldOrdinal(e)
	isInterval := e.Type().Kind == column.IntervalDT || e.Type().Kind == column.IntervalYM
	adds := expr.CallArgs(e, "time_bucket") == nil && slices.ContainsFunc(e.Children(), postdates)
	return (isField && field == windowEndField) || isInterval || adds
}

// derivation lists the expressions by which e, an expression over the output of n, is computed from a sample. It goes
// down through groups, windows and tables, and follows only the first column of each expression.
func derivation(catalog *ddl.Catalog, n plan.Node, e expr.Expr) []expr.Expr {
	steps := []expr.Expr{e}
	cols := expr.Columns(nil, e)
	if len(cols) == 0 {
		return steps
	}
	col, inputs := cols[0], plan.Inputs(n)
	f := n.Schema().Fields[col]
	below := expr.NewColumn(col, f.Name, f.Type)

	switch n := n.(type) {
	case *plan.Scan:
		if r := catalog.Find(n.Table); r != nil && r.Kind == ddl.KindStreaming {
			inputs = []plan.Node{r.Query.Root}
		}
	case *plan.Project:
		below = n.Exprs[col]
	case *plan.Watermark:
		if n.Expr != nil && col == n.Time {
			below = n.Expr
		}
	case *plan.TimeAssign:
		if col == len(n.Input.Schema().Fields) {
			below = n.Time
		}
	case *plan.Aggregate:
		if col < len(n.Keys) {
			below = n.Keys[col]
		} else if args := n.Calls[col-len(n.Keys)].Args; len(args) > 0 {
			below = args[0]
		}
	}

	if len(inputs) == 0 {
		return steps
	}

	// Stop at a column that does not come from the first input.
	// The appended 0 keeps slices.Max from panicking on an expression that reads no column.
	lastRead := slices.Max(append(expr.Columns(nil, below), 0))
	if lastRead >= len(inputs[0].Schema().Fields) {
		return steps
	}
	return append(steps, derivation(catalog, inputs[0], below)...)
}

// zoneShift returns the total (µs) by which the time zone conversions in an expression move the time at.
func zoneShift(e expr.Expr, at int64) (shift int64) {
	for _, child := range e.Children() {
		shift = zoneShift(child, at)
		if shift != 0 {
			break
		}
	}

	// offset returns the UTC offset of the zone in the arguments of a conversion, or 0 if args is nil.
	offset := func(args []expr.Expr) int64 {
		if args == nil {
			return 0
		}
		utc := expr.NewColumn(0, "t", args[0].Type())
		local, rises := expr.Earliest(expr.MustCall("from_utc_timestamp", utc, args[1]))
		if !rises { // the zone is not a constant
			return 0
		}
		return local(at) - at
	}
	return shift + offset(expr.CallArgs(e, "from_utc_timestamp")) - offset(expr.CallArgs(e, "to_utc_timestamp"))
}
