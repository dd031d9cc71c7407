package analyze

import (
	"errors"
	"fmt"
	"regexp"
	"slices"
	"strings"

	"signalbox/engine/agg"
	"signalbox/engine/column"
	"signalbox/engine/expr"
	"signalbox/engine/sql"
	"signalbox/internal/lists"
	"signalbox/internal/spelling"
)

// fail makes an analysis error with Spark's condition and SQLSTATE.
//
//go:noinline // a copy at each of the many calls would enlarge the agent
func fail(pos sql.Pos, condition, state, format string, args ...any) error {
	return &expr.Error{Phase: expr.Analysis, Condition: condition, SQLState: state,
		Message: fmt.Sprintf(format, args...), Line: pos.Line, Col: pos.Col}
}

// The planner reports an error by panicking with an *expr.Error, so that error handling does not obscure its logic. The
// panic never leaves the package, because every entry point catches it with expr.Try.

// check panics if err, which comes from another package, is not nil. An error without a position gets pos.
func check(pos sql.Pos, err error) {
	if err == nil {
		return
	}
	if _, ok := err.(*expr.Error); !ok {
		err = fail(pos, "INTERNAL_ERROR", "XX000", "%v", err)
	}
	panic(withPosition(pos, err))
}

// checked returns a function that unwraps a result of package expr with check, as in checked(pos)(expr.Cast(x, t,
// false)).
func checked(pos sql.Pos) func(expr.Expr, error) expr.Expr {
	return func(x expr.Expr, err error) expr.Expr {
		check(pos, err)
		return x
	}
}

// datum computes a constant expression.
func datum(pos sql.Pos, x expr.Expr) column.Datum {
	d, err := expr.EvalDatum(x)
	check(pos, err)
	return d
}

// inPhase sets the phase in which Spark raises an error, for errors that Spark does not raise during analysis.
func inPhase(phase expr.Phase, err error) error {
	err.(*expr.Error).Phase = phase
	return err
}

// withPosition returns a copy of err with the given position. An error that already has a position is returned unchanged.
func withPosition(pos sql.Pos, err error) error {
	if e, ok := err.(*expr.Error); ok && e.Line == 0 {
		c := *e
		c.Line = pos.Line
		c.Col = pos.Col
		return &c
	}
	return err
}

// durationPattern matches a duration as InfluxQL and PromQL write it, such as 5m.
var durationPattern = regexp.MustCompile(`^(\d+)(ms|s|m|h|d|w)$`)

var durationUnits = map[string]string{"ms": "MILLISECOND", "s": "SECOND", "m": "MINUTE", "h": "HOUR", "d": "DAY", "w": "WEEK"}

// unresolvedColumn returns the error for an unknown column. It recognizes durations, time units and functions that were
// written like a column, and otherwise suggests the most similar candidates.
func unresolvedColumn(pos sql.Pos, name string, candidates []string) error {
	if m := durationPattern.FindStringSubmatch(name); m != nil {
		return fail(pos, "UNRESOLVED_COLUMN.WITH_SUGGESTION", "42703",
			"there is no column `%s` here; a duration is INTERVAL %s %sS, and a window is GROUP BY window(time, '%s %ss')",
			name, m[1], durationUnits[m[2]], m[1], strings.ToLower(durationUnits[m[2]]))
	}
	if slices.Contains([]string{"YEAR", "QUARTER", "MONTH", "WEEK", "DAY", "HOUR", "MINUTE", "SECOND"}, strings.ToUpper(name)) {
		return fail(pos, "UNRESOLVED_COLUMN.WITH_SUGGESTION", "42703",
			"there is no column `%s` here; the unit is a string and comes first: date_trunc('%s', time)",
			name, strings.ToUpper(name))
	}
	if agg.Exists(name) {
		return fail(pos, "UNRESOLVED_COLUMN.WITH_SUGGESTION", "42703",
			"there is no column `%s` here; a function has parentheses: write %s(%s)",
			name, name, map[bool]string{true: "*", false: "x"}[strings.EqualFold(name, "count")])
	}

	if len(candidates) == 0 {
		return fail(pos, "UNRESOLVED_COLUMN.WITHOUT_SUGGESTION", "42703",
			"there is no column `%s` here: the query reads no columns at this place", name)
	}
	return fail(pos, "UNRESOLVED_COLUMN.WITH_SUGGESTION", "42703",
		"there is no column `%s` here; did you mean one of %s?", name, quoted(nearest(name, candidates, maxSuggestions)))
}

// maxSuggestions is the number of similar column or table names that an error message offers.
const maxSuggestions = 5

func unsupported(pos sql.Pos, what, instead string) error {
	return fail(pos, "UNSUPPORTED_FEATURE", "0A000", "%s is not supported; %s", what, instead)
}

func quoted(names []string) string {
	return strings.Join(lists.Map(names, func(n string) string { return "`" + n + "`" }), ", ")
}

// nearest returns up to limit of the candidates that are most similar to name, the most similar first.
func nearest(name string, candidates []string, limit int) []string {
	low := strings.ToLower(name)
	distance := map[string]int{}
	var out []string
	for _, c := range candidates {
		if _, seen := distance[c]; c == "" || seen {
			continue
		}
		last := c[strings.LastIndexByte(c, '.')+1:]
		distance[c] = min(spelling.Distance(low, strings.ToLower(c)), spelling.Distance(low, strings.ToLower(last)))
		out = append(out, c)
	}

	lists.SortStable(out, func(a, b string) int { return distance[a] - distance[b] })
	return out[:min(len(out), limit)]
}

// Position returns line and column of an error of this package or the parser, 0 when it has none.
func Position(err error) (line, col int) {
	switch e := err.(type) {
	case *sql.Error:
		return e.Pos.Line, e.Pos.Col
	case *expr.Error:
		return e.Line, e.Col
	}
	return 0, 0
}

// unresolved reports whether an error says that a column is not known.
func unresolved(err error) bool {
	var e *expr.Error
	return errors.As(err, &e) &&
		(e.Condition == "UNRESOLVED_COLUMN.WITH_SUGGESTION" || e.Condition == "UNRESOLVED_COLUMN.WITHOUT_SUGGESTION")
}

// call binds a call of a built-in function. An error gets the position pos.
func call(pos sql.Pos, name string, args ...expr.Expr) expr.Expr {
	return checked(pos)(expr.Call(name, args...))
}

// numberGroupsHint is the hint for a window that begins and ends with a condition.
const numberGroupsHint = "a sub-query that numbers the groups: see the recipe deploy/cookbook/sequences/group-by-state"
