package dialect

import (
	"fmt"
	"math/big"
	"slices"
	"strconv"

	"signalbox/engine/column"
	"signalbox/engine/column/decimal"
	"signalbox/engine/expr"
	"signalbox/engine/sql"
)

// The comments in this file write a rewrite as SQL. Names with a dot, such as aggregate.total or type.argument, are
// internal functions of the table; the type.* ones are declared in operators.go. See def for the notation of
// signatures.

// aggregateFunctions declares the aggregate and window functions. They are rewritten in the syntax tree, before the
// types of their arguments are known. Work that depends on a type is left to the internal functions aggregate.*, which
// are bound later.
func aggregateFunctions() []Function {
	declare := func(kind Kind, signature string, rewrite func(*sql.Call) sql.Expr) []Function {
		out := def(signature, nil)
		for i := range out {
			out[i].Kind = kind
			out[i].rewrite = rewrite
		}
		return out
	}

	return slices.Concat(
		declare(Aggregate, "count(any) int8", nil),
		declare(Aggregate, "min max(anyelement) anyelement", nil),
		declare(Aggregate, "sum(anynumber|interval) same", sum),
		declare(Aggregate, "avg(anynumber|interval) same", func(c *sql.Call) sql.Expr {
			return tableCall(c.Pos, "aggregate.mean", sum(c), sibling(c, "count", c.Args...))
		}),
		declare(Aggregate, "bool_and bool_or every(bool) bool", nil),
		declare(Aggregate, "bit_and bit_or bit_xor(anyint) anyint", nil),
		declare(Aggregate, "stddev stddev_samp stddev_pop variance var_samp var_pop(float8) float8", nil),
		declare(Aggregate, "covar_pop covar_samp regr_avgx regr_avgy regr_intercept regr_r2 regr_slope "+
			"regr_sxx regr_sxy regr_syy(float8, float8) float8", nil),
		declare(Aggregate, "corr(float8, float8) float8", func(c *sql.Call) sql.Expr { // NULL without variance
			return tableCall(c.Pos, "aggregate.corr",
				sibling(c, "regr_sxy", c.Args...), sibling(c, "regr_sxx", c.Args...), sibling(c, "regr_syy", c.Args...))
		}),
		declare(Aggregate, "regr_count(float8, float8) int8", nil),
		declare(Aggregate, "string_agg(text, delimiter text) text", func(c *sql.Call) sql.Expr {
			if c.Distinct && c.Within == nil { // PostgreSQL finds duplicates by sorting
				c.Within = []sql.SortItem{{Pos: c.Pos, Expr: c.Args[0]}}
			}
			return c
		}),
		declare(Aggregate, "array_agg(anyelement) anyarray", arrayAgg),
		declare(Aggregate, "json_agg(any) json", jsonAgg),
		declare(Aggregate, "jsonb_agg(any) jsonb", jsonAgg),
		declare(Aggregate, "json_object_agg(key any, any) json", jsonAgg),
		declare(Aggregate, "jsonb_object_agg(key any, any) jsonb", jsonAgg),
		declare(OrderedSet, "percentile_cont percentile_disc(fraction any, sorted anynumber|interval) same", percentile),
		declare(OrderedSet, "mode(anyelement) anyelement", nil),
		declare(Window, "row_number rank dense_rank() int8", nil),
		declare(Window, "percent_rank cume_dist() float8", nil),
		declare(Window, "ntile(count int4) int4", nil),
		declare(Window, "first_value last_value(anyelement) anyelement", nil),
		declare(Window, "nth_value(anyelement, count int4) anyelement", nil),
		declare(Window, "lag lead(anyelement, count int4 = 1, anyelement = NULL) anyelement", func(c *sql.Call) sql.Expr {
			if len(c.Args) == 3 {
				x := c.Args[0]
				otherwise := c.Args[2]
				c.Args[0] = tableCall(c.Pos, "type.unified", x, otherwise)
				c.Args[2] = tableCall(c.Pos, "type.unified", otherwise, x)
			}
			return c
		}),
		withOrigin(Extension,
			declare(Aggregate, "first last(value anyelement, time any = NULL) anyelement", firstOrLast),
			declare(Aggregate, "mode(anyelement) anyelement", nil),
		),
		withOrigin(internal,
			def("aggregate.summand(any) any", summand),
			def("aggregate.total(any) any", unpackSum),
			def("aggregate.mean(any, int8) any", func(c *call) expr.Expr {
				if isExact(c.args[0].Type()) {
					return c.quotient(c.args[0], c.args[1])
				}
				return c.operator("/", c.args...)
			}),
			def("aggregate.corr(float8, float8, float8) float8", func(c *call) expr.Expr {
				return engineCall("try_divide", c.args[0], engineCall("sqrt", engineCall("*", c.args[1:]...)))
			}),
			def("aggregate.sorted(anyarray, order text) any", sortedValues),
			def("aggregate.retyped(any, sample any) any", func(c *call) expr.Expr {
				if c.args[0].Type().Kind == column.Array {
					return c.convert(c.args[0], column.ArrayOf(c.args[1].Type()))
				}
				return c.convert(c.args[0], c.args[1].Type())
			}),
		),
	)
}

// otherArities lists the functions that the engine also has with a number of arguments that PostgreSQL refuses.
var otherArities = []string{"count", "string_agg", "mode", "first_value", "last_value", "nth_value", "lag", "lead"}

// rewriteAggregate checks the call of an aggregate or window function, and rewrites it for the engine. It selects among
// the overloads in forms by the number of arguments. Overloads that differ only in a type share a rewrite, which checks
// that type when it is known.
func rewriteAggregate(c *sql.Call, forms []Function) sql.Expr {
	forms = slices.DeleteFunc(slices.Clone(forms), func(f Function) bool {
		if f.Kind == OrderedSet {
			return len(c.Within) != 1 || len(c.Args) != len(f.Params)-1
		}
		_, fits := placeArguments(f, nil, c.Args)
		return !fits
	})
	if len(forms) == 0 && slices.Contains(otherArities, c.Name) && len(c.Args) > 0 {
		return engineFunction(c)
	}
	if len(forms) == 0 {
		panic(withPosition(c.Pos, errNoOverload(c.Name, fmt.Sprint(len(c.Args), " arguments"))))
	}

	f := forms[0]
	switch {
	case f.Kind == Window && c.Over == nil:
		panic(withPosition(c.Pos, failure(wrongObjectType, "window function %s requires an OVER clause", c.Name)))
	case f.Kind == Window && c.Over.Ref == "" && c.Over.Order == nil: // the engine insists on an order
		c.Over.Order = []sql.SortItem{{Pos: c.Pos, Expr: stringNode("")}}
	case c.Over != nil && c.Within != nil:
		panic(withPosition(c.Pos, failure(notSupported, "%s cannot have both its own ORDER BY and OVER", c.Name)))
	}

	// With a single overload, type.argument can check and cast each argument once its type is known.
	for i, arg := range c.Args {
		if t := f.Params[i].Type; len(forms) == 1 && t != "any" && t != "anyelement" {
			c.Args[i] = tableCall(c.Pos, "type.argument", arg, stringNode(t), stringNode(c.Name))
		}
	}

	if f.rewrite == nil {
		return c
	}
	return f.rewrite(c)
}

// sibling returns a call of another engine aggregate over the same rows as c. It keeps DISTINCT, FILTER and OVER.
func sibling(c *sql.Call, name string, args ...sql.Expr) *sql.Call {
	out := *c
	out.Name = name
	out.Args = args
	out.Within = nil
	return &out
}

// sum rewrites sum(x) as aggregate.total(sum(aggregate.summand(x))), which lets the engine's sum add intervals too.
func sum(c *sql.Call) sql.Expr {
	return tableCall(c.Pos, "aggregate.total", sibling(c, "sum", tableCall(c.Pos, "aggregate.summand", c.Args...)))
}

// packedInterval is the type in which intervals are summed: one decimal with months, days and microseconds in separate
// bit ranges. The aggregate is written before its argument's type is known, so it must be a single sum. No other
// summand has this type.
var packedInterval = column.DecimalType(38, 38)

// dayBits and microBits are the widths of the two lower parts of a packedInterval.
const dayBits, microBits = 32, 70

// summand converts the argument of sum or avg to the type in which it is added up.
func summand(c *call) expr.Expr {
	switch x := c.args[0]; {
	case typeOf(x) == "interval" || typeOf(x) == "time":
		return c.compute("pack", packedInterval, func(_ row, a []datum) datum {
			v := intervalOf(a[0])
			n := big.NewInt(v.Months<<dayBits + v.Days)
			return numeric(n.Add(n.Lsh(n, microBits), big.NewInt(v.Micros)), 38, packedInterval)
		}, c.cast(x, "interval"))
	case x.Type().Kind == column.BigInt: // as in PostgreSQL, the sum of int8 values is a numeric
		return engineCast(x, column.DecimalType(19, 0))
	case x.Type().Equal(packedInterval): // an ordinary numeric must not be mistaken for an interval
		return engineCast(x, column.DecimalType(38, 37))
	case typeOf(x) == "text":
		return lenientCast(x, "anynumber")
	case castCost(x, "anynumber") == impossible:
		panic(failure(noFunction, "sum and avg take a number or an interval, not %s", typeOf(x)))
	default:
		return c.coerce(x, "anynumber")
	}
}

// unpackSum unpacks a sum of intervals, and returns any other sum unchanged.
func unpackSum(c *call) expr.Expr {
	if !c.args[0].Type().Equal(packedInterval) {
		return c.args[0]
	}

	// split rounds to the nearest multiple, because the lower part may be negative.
	split := func(n *big.Int, bits uint) (high, low *big.Int) {
		high = decimal.Div(n, new(big.Int).Lsh(big.NewInt(1), bits), decimal.HalfUp)
		return high, new(big.Int).Sub(n, new(big.Int).Lsh(high, bits))
	}

	return c.compute("unpack", intervalType, func(_ row, a []datum) datum {
		rest, micros := split(decimal.Big(a[0].Dec), microBits)
		months, days := split(rest, dayBits)
		size, _ := micros.Float64()
		checkInterval(0, 0, size)
		return Interval{months.Int64(), days.Int64(), micros.Int64()}.datum()
	}, c.args[0])
}

// percentile rewrites percentile_cont and percentile_disc. The latter returns one of its input values, so its result is
// cast back to the input's type. The call of min only supplies that type.
func percentile(c *sql.Call) sql.Expr {
	x := tableCall(c.Pos, "type.native", c.Within[0].Expr)
	c.Within[0].Expr = x
	if c.Name == "percentile_cont" {
		return c
	}
	return tableCall(c.Pos, "aggregate.retyped", c, sibling(c, "min", x)) // the engine returns DOUBLE
}

// firstOrLast rewrites TimescaleDB's first(value, time) and last(value, time) as min_by and max_by. It leaves the
// engine's own form first(value[, ignoreNulls]) unchanged.
func firstOrLast(c *sql.Call) sql.Expr {
	if l, ok := c.Args[len(c.Args)-1].(*sql.Literal); len(c.Args) == 1 || (ok && l.Kind == sql.LitBool) {
		return c
	}
	c.Name = map[string]string{"first": "min_by", "last": "max_by"}[c.Name]
	return c
}

// structNode returns the syntax of a struct whose fields are named f1, f2 and so on.
func structNode(pos sql.Pos, members ...sql.Expr) sql.Expr {
	out := &sql.Call{Pos: pos, Name: "named_struct"}
	for i, m := range members {
		out.Args = append(out.Args, stringNode("f"+strconv.Itoa(i+1)), m)
	}
	return out
}

// The order argument of aggregate.sorted has one digit for each sort key. The digit is a sum of these flags.
const descending, nullsFirst = 1, 2

// arrayAgg rewrites array_agg. It collects each value in a struct with its sort keys, and aggregate.sorted then sorts
// and unwraps the structs. The struct also preserves NULL values, which collect_list would drop.
func arrayAgg(c *sql.Call) sql.Expr {
	keys := c.Within
	members := []sql.Expr{c.Args[0]}
	order := ""
	if c.Distinct && keys == nil {
		keys = []sql.SortItem{{Expr: c.Args[0]}}
	}

	for _, key := range keys {
		digit := 0
		if key.Desc {
			digit |= descending
		}
		if key.NullsFirst {
			digit |= nullsFirst
		}
		members = append(members, key.Expr)
		order = order + strconv.Itoa(digit)
	}

	return tableCall(c.Pos, "aggregate.sorted", sibling(c, "collect_list", structNode(c.Pos, members...)), stringNode(order))
}

// sortedValues implements aggregate.sorted. It returns NULL if there were no rows, as array_agg does.
func sortedValues(c *call) expr.Expr {
	fields := c.args[0].Type().Elem.Fields
	c.result = column.ArrayOf(fields[0].Type)
	return c.evaluate(propagateNulls, func(_ row, a []datum) datum {
		rows := slices.Clone(a[0].L)
		slices.SortStableFunc(rows, func(x, y datum) int {
			// Each row is the struct (value, key 1, key 2, …), and a[1] has a digit for each key. The low bits of an
			// ASCII digit are its value, so the flags can be tested on the character.
			for i, digit := range a[1].S {
				p := x.L[i+1]
				q := y.L[i+1]
				order := column.Compare(fields[i+1].Type, p, q)
				reverse := digit&descending != 0
				if p.Null || q.Null { // column.Compare puts NULL first
					reverse = digit&nullsFirst == 0
				}
				if reverse {
					order = -order
				}
				if order != 0 {
					return order
				}
			}
			return 0
		})

		for i := range rows {
			rows[i] = rows[i].L[0]
		}
		return datum{Null: len(rows) == 0, L: rows}
	})
}

// jsonAgg rewrites json_agg and its variants as array_agg, followed by a conversion of the array to JSON.
func jsonAgg(c *sql.Call) sql.Expr {
	if len(c.Args) == 2 {
		c.Args = []sql.Expr{structNode(c.Pos, c.Args...)}
	}
	return tableCall(c.Pos, "aggregate."+c.Name, arrayAgg(c))
}
