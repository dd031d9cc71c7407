package analyze

import (
	"errors"
	"math/big"
	"strconv"
	"strings"

	"signalbox/engine/column"
	"signalbox/engine/column/decimal"
	"signalbox/engine/expr"
	"signalbox/engine/sql"
)

// literal binds a literal as a constant of the type that Spark gives it.
func literal(e *sql.Literal) expr.Expr {
	lit := func(k column.Kind, d column.Datum) expr.Expr { return expr.NewLiteral(column.Of(k), d) }
	switch e.Kind {
	case sql.LitNull:
		return lit(column.Void, column.NullDatum)
	case sql.LitBool:
		return lit(column.Boolean, column.Bool(e.Text == "true"))
	case sql.LitString:
		return lit(column.String, column.Str(e.Text))
	case sql.LitBinary:
		return lit(column.Binary, column.Str(e.Text))
	case sql.LitTinyInt, sql.LitSmallInt, sql.LitInt, sql.LitBigInt:
		v, err := strconv.ParseInt(e.Text, 10, 64)
		if err != nil {
			panic(inPhase(expr.Parse, fail(e.Pos, "INVALID_NUMERIC_LITERAL_RANGE", "22003",
				"the number %s does not fit into BIGINT; write it as a DECIMAL (%sBD)", e.Text, e.Text)))
		}
		return lit(literalKinds[e.Kind], column.I64(v))
	case sql.LitDecimal:
		return decimalLiteral(e)
	case sql.LitDouble, sql.LitFloat:
		return floatLiteral(e)
	case sql.LitDate, sql.LitTimestamp, sql.LitTimestampNTZ:
		return datetimeLiteral(e)
	}
	panic(fail(e.Pos, "INTERNAL_ERROR", "XX000", "unknown kind of literal %d", e.Kind))
}

var literalKinds = map[sql.LitKind]column.Kind{
	sql.LitTinyInt:      column.TinyInt,
	sql.LitSmallInt:     column.SmallInt,
	sql.LitInt:          column.Int,
	sql.LitBigInt:       column.BigInt,
	sql.LitDate:         column.Date,
	sql.LitTimestamp:    column.Timestamp,
	sql.LitTimestampNTZ: column.TimestampNTZ,
}

// decimalLiteral gives a decimal as many digits as were written, without the leading zeros of its integer part. For
// example, 1.50 is DECIMAL(3,2).
func decimalLiteral(e *sql.Literal) expr.Expr {
	unscaled, precision, scale := e.Decimal()
	v, ok := new(big.Int).SetString(unscaled, 10)
	if !ok || precision > 38 {
		panic(inPhase(expr.Parse, fail(e.Pos, "DECIMAL_PRECISION_EXCEEDS_MAX_PRECISION", "22003",
			"the number %s has more than 38 digits", e.Text)))
	}
	d, _ := decimal.Of(v) // 38 digits fit
	return expr.NewLiteral(column.DecimalType(uint8(precision), uint8(scale)), column.Datum{Dec: d})
}

func floatLiteral(e *sql.Literal) expr.Expr {
	bits := 64
	kind := column.Double
	if e.Kind == sql.LitFloat {
		bits = 32
		kind = column.Float
	}

	v, err := strconv.ParseFloat(e.Text, bits)
	if err != nil && !errors.Is(err, strconv.ErrRange) {
		panic(fail(e.Pos, "INVALID_NUMERIC_LITERAL_RANGE", "22003", "%s is not a number", e.Text))
	}
	return expr.NewLiteral(column.Of(kind), column.F64(v))
}

// datetimeLiteral reads DATE'…' and TIMESTAMP'…'. A TIMESTAMP with a zone that is
// written as TIMESTAMP_NTZ loses the zone, as in Spark.
func datetimeLiteral(e *sql.Literal) expr.Expr {
	kind := literalKinds[e.Kind]
	written := e.Text
	if strings.EqualFold(strings.TrimSpace(written), "epoch") {
		written = "1970-01-01"
	}

	x := checked(e.Pos)(expr.Cast(stringLiteral(written), column.Of(kind), true))
	d, err := expr.EvalDatum(x)
	if err != nil || d.Null {
		panic(inPhase(expr.Parse, fail(e.Pos, "INVALID_TYPED_LITERAL", "42604",
			"the value '%s' is not a valid %s; write for example TIMESTAMP'2024-01-31 12:00:00' or "+
				"DATE'2024-01-31'", e.Text, strings.ToUpper(kind.String()))))
	}
	return expr.NewLiteral(column.Of(kind), d)
}

// namedTime binds a date or timestamp literal with the text now, today, yesterday or tomorrow. These are relative to
// now, the start of the query in µs.
func namedTime(e *sql.Literal, now int64) (expr.Expr, bool) {
	if e.Kind != sql.LitDate && e.Kind != sql.LitTimestamp && e.Kind != sql.LitTimestampNTZ {
		return nil, false
	}

	const day = 24 * 3600 * 1_000_000
	today := now - (now%day+day)%day
	switch strings.ToLower(strings.TrimSpace(e.Text)) {
	case "now":
	case "today":
		now = today
	case "yesterday":
		now = today - day
	case "tomorrow":
		now = today + day
	default:
		return nil, false
	}

	return checked(e.Pos)(expr.Cast(expr.NewLiteral(timestampType(), column.I64(now)), column.Of(literalKinds[e.Kind]), false)), true
}

func intervalLiteral(e *sql.Interval) expr.Expr {
	t := column.IntervalOf(e.Fields())
	if e.YearMonth {
		return expr.NewLiteral(t, column.I64(e.Months))
	}
	return expr.NewLiteral(t, column.I64(e.Micros))
}

// MaxExpression limits the number of nodes in one expression. Aliases in the select list that are defined in terms of
// each other would otherwise make it grow exponentially.
const MaxExpression = 100_000

// largerThan reports whether an expression has more than limit nodes; it stops counting there.
func largerThan(e expr.Expr, limit int) bool { return expr.Nodes(e, limit) > limit }

func boolType() column.Type { return column.Of(column.Boolean) }

func timestampType() column.Type { return column.Of(column.Timestamp) }

func stringLiteral(s string) expr.Expr {
	return expr.NewLiteral(column.Of(column.String), column.Str(s))
}

func number(i int) expr.Expr { return expr.NewLiteral(column.Of(column.Int), column.I64(int64(i))) }

func literalBool(v bool) expr.Expr { return expr.NewLiteral(boolType(), column.Bool(v)) }
