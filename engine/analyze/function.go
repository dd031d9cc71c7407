package analyze

import (
	"signalbox/engine/column"
	"signalbox/engine/expr"
	"signalbox/engine/plan"
	"signalbox/engine/sql"
)

// inOrder is what stands behind ORDER BY in OVER, with the frame that a function needs.
func inOrder(name, time string) string {
	if name == "anomaly" {
		return time + " ROWS 99 PRECEDING"
	}
	return time
}

func (b *binder) place() string {
	if b.clause == "" {
		return "this place"
	}
	return b.clause
}

func (b *binder) notAggregate(e *sql.Call) error {
	if !expr.Exists(e.Name) {
		return b.unknownFunction(e)
	}
	return fail(e.Pos, "INVALID_SQL_SYNTAX.FUNCTION_WITH_UNSUPPORTED_SYNTAX", "42000",
		"%s is not an aggregate function, so it takes no DISTINCT, FILTER or WITHIN GROUP", e.Name)
}

func (b *binder) misplacedAggregate(e *sql.Call) error {
	switch b.clause {
	case "WHERE":
		return fail(e.Pos, "INVALID_WHERE_CONDITION", "42903", "the aggregate %s is not allowed in WHERE; write HAVING", e.Name)
	case "GROUP BY":
		return fail(e.Pos, "GROUP_BY_AGGREGATE", "42903", "the aggregate %s is not allowed in GROUP BY", e.Name)
	case aggregateArgument, "FILTER":
		return fail(e.Pos, "NESTED_AGGREGATE_FUNCTION", "42607",
			"the aggregate %s is nested in another aggregate; compute the inner one in a sub-query", e.Name)
	}
	return fail(e.Pos, "UNSUPPORTED_EXPR_FOR_OPERATOR", "42K0E", "the aggregate %s is not allowed in %s", e.Name, b.place())
}

// now gives the functions of the current time: constants, the start of the query.
func (b *binder) now(pos sql.Pos, name string) expr.Expr {
	ts := expr.NewLiteral(timestampType(), column.I64(b.a.opt.Now))
	if b.a.opt.Live {
		if b.a.clock == nil {
			b.a.clock = &expr.Clock{Now: b.a.opt.Now}
		}
		ts = expr.NewNow(b.a.clock)
	}
	switch name {
	case "current_date", "curdate":
		return checked(pos)(expr.Cast(ts, column.Of(column.Date), false))
	case "localtimestamp":
		return checked(pos)(expr.Cast(ts, column.Of(column.TimestampNTZ), false))
	case "unix_timestamp":
		return call(pos, "unix_seconds", ts)
	}
	return ts
}

// lastInstant is end - 1 µs of a window.
func lastInstant(pos sql.Pos, x expr.Expr) expr.Expr {
	if !plan.IsWindow(x.Type()) {
		panic(fail(pos, "DATATYPE_MISMATCH.UNEXPECTED_INPUT_TYPE", "42K09", "window_time needs a window (STRUCT<start: TIMESTAMP, end: TIMESTAMP>), not %s", x.Type()))
	}
	end := expr.NewField(x, 1)
	return call(pos, "-", end, expr.NewLiteral(column.Of(column.IntervalDT), column.I64(1)))
}

// negate wraps a BOOLEAN in NOT when asked to.
func negate(pos sql.Pos, x expr.Expr, not bool) expr.Expr {
	if !not {
		return x
	}
	return call(pos, "not", x)
}

func isBool(e *sql.IsBool, x expr.Expr) expr.Expr {
	if e.Value == "unknown" {
		return negate(e.Pos, call(e.Pos, "isnull", checked(e.Pos)(expr.ImplicitCast(x, boolType()))), e.Not)
	}
	return negate(e.Pos, call(e.Pos, "<=>", x, expr.NewLiteral(boolType(), column.Bool(e.Value == "true"))), e.Not)
}

func (b *binder) between(e *sql.Between, args []expr.Expr) expr.Expr {
	lo := b.call(e.Pos, ">=", args[0], args[1])
	hi := b.call(e.Pos, "<=", args[0], args[2])
	return negate(e.Pos, call(e.Pos, "and", lo, hi), e.Not)
}

// namedStruct is (a, b AS c): a struct with fields col1, c or the names of its columns.
func namedStruct(pos sql.Pos, items []sql.Expr, args []expr.Expr) expr.Expr {
	var out []expr.Expr
	for i, a := range args {
		out = append(out, expr.NewLiteral(column.Of(column.String), column.Str(fieldName(items[i], i))), a)
	}
	return call(pos, "named_struct", out...)
}
