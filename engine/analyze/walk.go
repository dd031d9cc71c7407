package analyze

import (
	"slices"
	"strconv"
	"strings"

	"signalbox/engine/agg"
	"signalbox/engine/sql"
)

// children lists the operands of an expression; sub-queries are not entered.
func children(e sql.Expr) []sql.Expr {
	if _, leaf := e.(*ordinalRef); leaf {
		return nil
	}

	var out []sql.Expr
	sql.Walk(e, func(n sql.Node) bool {
		if n == sql.Node(e) {
			return true
		}
		if x, ok := n.(sql.Expr); ok {
			out = append(out, x)
		}
		return false
	})
	return out
}

// walk visits e and everything below it; visit says whether to go deeper.
func walk(e sql.Expr, visit func(sql.Expr) bool) {
	if e == nil {
		return
	}
	sql.Walk(e, func(n sql.Node) bool {
		x, ok := n.(sql.Expr)
		_, leaf := x.(*ordinalRef)
		return ok && visit(x) && !leaf
	})
}

// findCalls lists the calls below e that want accepts, outermost first, without looking inside them.
func findCalls(e sql.Expr, want func(*sql.Call) bool) []*sql.Call {
	var out []*sql.Call
	walk(e, func(x sql.Expr) bool {
		c, ok := x.(*sql.Call)
		if ok && want(c) {
			out = append(out, c)
			return false
		}
		return true
	})
	return out
}

// hasSubquery reports whether an expression contains a query.
func hasSubquery(e sql.Expr) bool {
	found := false
	walk(e, func(x sql.Expr) bool {
		found = found || queryOf(x) != nil
		return !found
	})
	return found
}

// sameSubquery reports whether two expressions with a sub-query are written alike. Their bound forms would differ, because
// each binding joins the sub-query again.
func sameSubquery(a, b sql.Expr) bool {
	return hasSubquery(a) && hasSubquery(b) && sameText(sql.Format(a), sql.Format(b))
}

// sameText is sql.Same for results of sql.Format. It is quick for texts that differ.
func sameText(a, b string) bool { return strings.EqualFold(a, b) && sql.Same(a, b) }

// conjuncts splits a AND b AND c.
func conjuncts(e sql.Expr) []sql.Expr {
	if b, ok := e.(*sql.Binary); ok && b.Op == "and" {
		return append(conjuncts(b.L), conjuncts(b.R)...)
	}
	if e == nil {
		return nil
	}
	return []sql.Expr{e}
}

// isAggregate reports whether a call is an aggregate function.
func isAggregate(c *sql.Call) bool {
	return c.Over == nil && agg.Exists(c.Name) && !agg.NeedsOver(c.Name)
}

// ordinalRef is a syntax node that the analyser creates to refer to a column by its ordinal, as for an expanded star or
// a generated column.
type ordinalRef struct {
	*sql.Ident
	at int
	// aboveAggregate is set if at refers to the relation above the aggregation. Otherwise it refers to the
	// aggregation's input.
	aboveAggregate bool
}

// ordinal returns the value of an integer literal, which in GROUP BY and ORDER BY is the position of an output column.
func ordinal(e sql.Expr) (int64, bool) {
	l, ok := e.(*sql.Literal)
	if !ok || l.Kind != sql.LitInt {
		return 0, false
	}
	n, err := strconv.ParseInt(l.Text, 10, 64)
	return n, err == nil
}

// unalias removes the AS name from each expression that has one.
func unalias(es []sql.Expr) []sql.Expr {
	out := make([]sql.Expr, len(es))
	for i, e := range es {
		out[i] = e
		if a, ok := e.(*sql.Alias); ok {
			out[i] = a.X
		}
	}
	return out
}

// isGenerator reports whether a call is a generator: a function that makes rows, such as explode.
func isGenerator(e *sql.Call) bool {
	return slices.Contains([]string{
		"explode", "explode_outer", "posexplode", "posexplode_outer", "inline", "inline_outer", "stack", "json_tuple",
	}, e.Name)
}

// isTimeWindow reports whether a call is window(…) or session_window(…).
func isTimeWindow(c *sql.Call) bool {
	return c.Over == nil && (c.Name == "window" || c.Name == "session_window")
}

func isAnalytic(c *sql.Call) bool { return c.Over != nil }

// isAnalyticOnly reports whether a function exists only with OVER (…).
func isAnalyticOnly(name string) bool {
	return slices.Contains([]string{
		"row_number", "rank", "dense_rank", "percent_rank", "cume_dist", "ntile", "lag", "lead", "nth_value",
	}, name)
}

// isTimeWeighted reports whether a call is a time-weighted aggregate, which sums over the intervals between readings.
func isTimeWeighted(c *sql.Call) bool {
	if c.Over != nil {
		return false
	}
	switch c.Name {
	case "counter_increase", "rate_per_second", "integral", "time_weighted_avg":
		return len(c.Args) == 2 || len(c.Args) == 3
	}
	return c.Name == "state_duration" && len(c.Args) == 2
}

// queryOf returns the sub-query of an EXISTS, an IN or a scalar sub-query, and nil for any other expression.
func queryOf(e sql.Expr) *sql.Query {
	switch e := e.(type) {
	case *sql.Exists:
		return e.Query
	case *sql.InQuery:
		return e.Query
	case *sql.ScalarSubquery:
		return e.Query
	}
	return nil
}

func ordinalName(i int) string { return "col" + strconv.Itoa(i+1) }

// fieldName names a field of a struct made from expressions.
func fieldName(e sql.Expr, i int) string {
	switch e := e.(type) {
	case *sql.Alias:
		return e.Name
	case *sql.Ident:
		return e.Parts[len(e.Parts)-1]
	case *sql.Field:
		return e.Name
	}
	return ordinalName(i)
}

// outputName names an output column without AS.
func outputName(it sql.SelectItem) string {
	switch e := it.Expr.(type) {
	case *ordinalRef:
		return e.Parts[len(e.Parts)-1]
	case *sql.Ident:
		return e.Parts[len(e.Parts)-1]
	case *sql.Field:
		return e.Name
	case *sql.Call:
		if isTimeWindow(e) {
			return e.Name
		}
	}
	return oneLine(it.Text)
}

// oneLine replaces each run of white space in a piece of the query text by one space.
func oneLine(text string) string { return strings.Join(strings.Fields(text), " ") }
