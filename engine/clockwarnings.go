package engine

import (
	"fmt"
	"slices"
	"strings"

	"signalbox/engine/alert"
	"signalbox/engine/column"
	"signalbox/engine/ddl"
	"signalbox/engine/plan"
	"signalbox/engine/sql"
	"signalbox/internal/feature"
	"signalbox/internal/lists"
)

// WarnOfClockTraps warns about rules with now() that can miss an alert, or misjudge late readings.
// It includes unchanged rules, so that applying a project again reveals them.
func (p *Plan) WarnOfClockTraps() {
	for _, r := range p.Next.Rules {
		if r.TestsForNull() || !p.Features().Has(feature.AlertDefaults) {
			p.Warn(ddl.KindAlert, r.ID(), replacedReadingWarning(r, p.Next))
		}
		p.Warn(ddl.KindAlert, r.ID(), lateReadingWarning(r, p.Next))
	}
}

// replacedReadingWarning returns a warning if an unrelated message could keep a rule with now() from firing, and ""
// otherwise. Such a rule keeps the last reading of each key for which expr is not NULL. NULL AND false is false, so a
// message without any of the rule's values can take the place of that reading.
func replacedReadingWarning(r *ddl.Rule, c *ddl.Catalog) string {
	condition, err := sql.ParseExpr(r.Expr)
	if err != nil || r.Query.Clock == nil {
		return ""
	}
	if len(r.Sources) != 1 || !passesAllReadings(r.Query.Root, c) {
		return ""
	}

	values := valueColumns(r, c.Find(r.Sources[0]))
	read := slices.DeleteFunc(slices.Clone(values), func(name string) bool { return !mentions(condition, name) })
	mayLackValues := len(values) >= 2 && len(read) > 0
	if !mayLackValues || !callsNow(condition) || isNullWithout(condition, read) {
		return ""
	}

	present := lists.Map(read, func(name string) string { return sql.QuoteName(name) + " IS NOT NULL" })
	return fmt.Sprintf("a message without %s, as from another sensor, replaces the reading that now() is compared "+
		"with, and the alert does not fire; write expr: CASE WHEN %s THEN %s END (if a column names the sensor, "+
		"test that after WHEN)", strings.Join(read, " and "), strings.Join(present, " OR "), r.Expr)
}

// lateReadingWarning returns a warning if a rule with now() could misjudge a backlog, and "" otherwise. Such a rule
// evaluates each reading as of its arrival.
func lateReadingWarning(r *ddl.Rule, c *ddl.Catalog) string {
	condition, err := sql.ParseExpr(r.Expr)
	if err != nil || r.Query.Clock == nil || !callsNow(condition) {
		return ""
	}

	misjudged := func(name string) bool {
		source := c.Find(name)
		// A rule can detect silence by checking that a row in a table of latest values stays old for its whole "for"
		// duration. That also works with late readings.
		latestValues := source != nil && source.Kind == ddl.KindStreaming && len(source.Key) > 0
		watchesSilence := latestValues && r.For > 0 &&
			!plan.Any(r.Query.Root, isFilter) && !testsValues(condition, stateColumns(r, source))
		return !ddl.IsSystemStream(name) && !watchesSilence
	}

	if !slices.ContainsFunc(r.Sources, misjudged) {
		return ""
	}
	return "late readings are compared with now() when they arrive, so a backlog can record false late episodes; " +
		"use for to measure how long a state lasts, absent_for for silence, and max_age to ignore old readings"
}

func isFilter(n plan.Node) bool {
	_, ok := n.(*plan.Filter)
	return ok
}

// stateColumns returns the value columns of a rule's source, except for timestamps.
func stateColumns(r *ddl.Rule, source *ddl.Relation) []string {
	return slices.DeleteFunc(valueColumns(r, source), func(name string) bool {
		return source.Schema.Fields[ddl.Ordinal(source.Schema, name)].Type.Kind == column.Timestamp
	})
}

// testsValues reports whether a condition depends on one of the columns, and so measures how long a state lasts. A term
// of the form "AND coalesce(…, true)" does not count: it only exempts devices, such as parked vehicles, from a silence
// alert.
func testsValues(condition sql.Expr, columns []string) bool {
	if and, ok := condition.(*sql.Binary); ok && and.Op == "and" {
		return testsValues(and.L, columns) || testsValues(and.R, columns)
	}
	return !isTrueByDefault(condition) && slices.ContainsFunc(columns,
		func(name string) bool { return mentions(condition, name) })
}

// isTrueByDefault reports whether an expression has the form coalesce(…, true).
func isTrueByDefault(e sql.Expr) bool {
	call, ok := e.(*sql.Call)
	if !ok || call.Name != "coalesce" || len(call.Args) == 0 {
		return false
	}
	last, ok := call.Args[len(call.Args)-1].(*sql.Literal)
	return ok && last.Kind == sql.LitBool && last.Text == "true"
}

// passesAllReadings reports whether a plan gives a row for each reading of a user's stream, also through tables.
func passesAllReadings(root plan.Node, c *ddl.Catalog) bool {
	return !plan.Any(root, func(n plan.Node) bool {
		switch n := n.(type) {
		case *plan.Filter, *plan.Aggregate:
			return plan.IsStreaming(n)
		case *plan.Scan:
			if r := c.Find(n.Table); n.Stream && r != nil && r.Kind == ddl.KindStreaming {
				return !ddl.Derived(c, r, "passes all readings", func() bool { return passesAllReadings(r.Query.Root, c) })
			}
			return ddl.IsSystemStream(n.Table)
		}
		return false
	})
}

// valueColumns returns the columns of a rule's source that are neither part of the alert key nor the event time.
func valueColumns(r *ddl.Rule, source *ddl.Relation) (names []string) {
	for i, f := range source.Schema.Fields {
		isKey := slices.ContainsFunc(r.By, func(by string) bool { return strings.EqualFold(alert.LabelName(by), f.Name) })
		if !isKey && i != source.Schema.Time {
			names = append(names, f.Name)
		}
	}
	return names
}

func anyNode(e sql.Node, is func(sql.Node) bool) (found bool) {
	sql.Walk(e, func(n sql.Node) bool {
		found = found || is(n)
		return !found
	})
	return found
}

func mentions(e sql.Node, column string) bool {
	return anyNode(e, func(n sql.Node) bool {
		id, ok := n.(*sql.Ident)
		return ok && slices.ContainsFunc(id.Parts, func(part string) bool { return strings.EqualFold(part, column) })
	})
}

func callsNow(e sql.Node) bool {
	return mentions(e, "current_timestamp") || anyNode(e, func(n sql.Node) bool {
		call, ok := n.(*sql.Call)
		return ok && slices.Contains([]string{"now", "current_timestamp", "unix_timestamp", "localtimestamp"}, call.Name)
	})
}

// isNullWithout reports whether a condition is NULL when all of the columns are NULL. It assumes so for any CASE that
// has a NULL branch.
func isNullWithout(e sql.Expr, columns []string) bool {
	isNull := func(e sql.Expr) bool {
		literal, ok := e.(*sql.Literal)
		return e == nil || (ok && literal.Kind == sql.LitNull)
	}
	null := func(e sql.Expr) bool { return isNullWithout(e, columns) }

	switch e := e.(type) {
	case *sql.IsNull, *sql.IsBool:
		return false
	case *sql.Case:
		return isNull(e.Else) || slices.ContainsFunc(e.Whens, func(w sql.When) bool { return isNull(w.Then) })
	case *sql.Unary:
		return null(e.X)
	case *sql.Binary:
		if e.Op == "and" || e.Op == "or" {
			return null(e.L) && null(e.R)
		}
		return e.Op != "<=>" && (null(e.L) || null(e.R))
	case *sql.Call:
		if slices.Contains([]string{"if", "coalesce", "nvl", "ifnull"}, e.Name) {
			return slices.ContainsFunc(e.Args, isNull)
		}
	}

	return slices.ContainsFunc(columns, func(name string) bool { return mentions(e, name) })
}
