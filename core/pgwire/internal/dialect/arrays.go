package dialect

import (
	"slices"
	"strings"

	"signalbox/engine/column"
	"signalbox/engine/column/decimal"
	"signalbox/engine/expr"
)

func arrayFunctions() []Function {
	return slices.Concat(
		def("cardinality(anyarray) int4", strict(func(r row, a []datum) datum {
			_, elements := flatten(r.args[0].Type(), a[0])
			return integer(len(elements))
		})),
		def("array_length array_upper array_lower(anyarray, int4) int4", strict(func(r row, a []datum) datum {
			switch n := dimension(r.args[0].Type(), a[0], a[1].I); {
			case n == 0:
				return null
			case r.f.Name == "array_lower":
				return integer(1)
			default:
				return integer(n)
			}
		})),
		def("array_append(anyarray, anyelement) anyarray", nullable(func(_ row, a []datum) datum {
			return datum{L: slices.Concat(a[0].L, a[1:])}
		})),
		def("array_prepend(anyelement, anyarray) anyarray", nullable(func(_ row, a []datum) datum {
			return datum{L: slices.Concat(a[:1], a[1].L)}
		})),
		def("array_cat(anyarray, anyarray) anyarray", nullable(func(_ row, a []datum) datum {
			return datum{Null: a[0].Null && a[1].Null, L: slices.Concat(a[0].L, a[1].L)}
		})),
		def("array_remove(anyarray, anyelement) anyarray", nullable(func(r row, a []datum) datum {
			return datum{Null: a[0].Null, L: slices.DeleteFunc(slices.Clone(a[0].L), r.equals(a[1]))}
		})),
		def("array_position(anyarray, anyelement) int4", nullable(func(r row, a []datum) datum {
			at := slices.IndexFunc(a[0].L, r.equals(a[1]))
			return datum{Null: at < 0, I: int64(at + 1)}
		})),
		def("array_to_string(anyarray, part text, text = NULL) text", nullable(arrayToString)),
		def("@>(anyarray, anyarray) bool", strict(func(r row, a []datum) datum {
			return column.Bool(r.contained(a[1], a[0]) == len(a[1].L))
		})),
		def("<@(anyarray, anyarray) bool", strict(func(r row, a []datum) datum {
			return column.Bool(r.contained(a[0], a[1]) == len(a[0].L))
		})),
		def("&&(anyarray, anyarray) bool", strict(func(r row, a []datum) datum {
			return column.Bool(r.contained(a[0], a[1]) > 0)
		})),
		def("unnest(anyarray) setof anyelement", func(c *call) expr.Expr {
			x := c.args[0]
			for x.Type().Elem.Kind == column.Array {
				x = engineCall("flatten", x)
			}
			return x
		}),
		def("generate_subscripts(anyarray, int4) setof int4", strict(func(r row, a []datum) (out datum) {
			for i := range dimension(r.args[0].Type(), a[0], a[1].I) {
				out.L = append(out.L, integer(i+1))
			}
			return out
		})),
		def("generate_series(int4|int8, int4|int8, int4|int8 = 1) setof same", strict(func(r row, a []datum) datum {
			return r.series(a[0], a[1], a[2].I, func(d datum) datum { return column.I64(d.I + a[2].I) })
		})),
		def("generate_series(numeric, numeric, numeric = 1) setof numeric", numericSeries),
		def("generate_series(start timestamptz|timestamp, stop timestamptz|timestamp, step interval) setof same",
			strict(func(r row, a []datum) datum {
				step := intervalOf(a[2])
				return r.series(a[0], a[1], step.length(), func(d datum) datum { return r.shift(*r.result.Elem, d, step) })
			})),
		withOrigin(internal,
			// array.rows gives explode or inline an empty array in place of NULL.
			def("array.rows(anyarray) anyarray", func(c *call) expr.Expr {
				return engineCall("coalesce", c.args[0], expr.NewLiteral(c.result, datum{}))
			}),
			def("array.element(any, any) any", subscript),
			def("array.slice(anyarray, start int8, length int8) anyarray", strict(func(_ row, a []datum) datum {
				start := max(a[1].I, 1) - 1
				end := min(a[1].I-1+a[2].I, int64(len(a[0].L)))
				if start >= end {
					return datum{}
				}
				return datum{L: a[0].L[start:end:end]}
			})),
		),
	)
}

// subscript implements x[i] for JSON, arrays and maps. PostgreSQL's arrays start at 1, and the engine's get starts at
// 0.
func subscript(c *call) expr.Expr {
	switch name := typeOf(c.args[0]); {
	case isJSON(name):
		return c.function("->", c.args...)
	case !isArray(name):
		return engineCall("try_element_at", c.args...)
	}
	return engineCall("get", c.args[0], c.operator("-", c.cast(c.args[1], "int4"), textLiteral("1")))
}

// flatten returns the elements of all dimensions and their type.
func flatten(t column.Type, d datum) (column.Type, []datum) {
	elements := d.L
	for t = *t.Elem; t.Kind == column.Array; t = *t.Elem {
		var inner []datum
		for _, e := range elements {
			inner = append(inner, e.L...)
		}
		elements = inner
	}
	return t, elements
}

// dimension returns the length of an array's dimension n, counted from 1. It returns 0 if there is no such dimension.
func dimension(t column.Type, d datum, n int64) int {
	switch {
	case n < 1 || t.Kind != column.Array || len(d.L) == 0:
		return 0
	case n == 1:
		return len(d.L)
	}
	return dimension(*t.Elem, d.L[0], n-1)
}

// equals returns a predicate that compares elements of the first argument with x. NULL equals NULL.
func (r row) equals(x datum) func(datum) bool {
	t := *r.args[0].Type().Elem
	return func(y datum) bool { return column.Compare(t, x, y) == 0 }
}

// contained counts the elements of part that occur in whole.
func (r row) contained(part, whole datum) (n int) {
	r.charge(int64(len(part.L)) * int64(len(whole.L)))
	for _, e := range part.L {
		if !e.Null && slices.ContainsFunc(whole.L, r.equals(e)) {
			n++
		}
	}
	return n
}

func arrayToString(r row, a []datum) datum {
	if a[0].Null || a[1].Null {
		return null
	}

	t, elements := flatten(r.args[0].Type(), a[0])
	r.charge(int64(len(elements)) * int64(len(a[1].S)+len(a[2].S)))
	var parts []string
	for _, e := range elements {
		if !e.Null {
			parts = append(parts, string(AppendText(nil, t, e, r.Zone)))
		} else if !a[2].Null {
			parts = append(parts, a[2].S)
		}
	}
	return column.Str(strings.Join(parts, a[1].S))
}

const (
	seriesStep = 7       // the cost that is charged for one element, in addition to its memory
	maxSeries  = 350_000 // the most elements; it keeps a series within expr.MaxRowCost
)

// series returns the array of values from start to stop, inclusive. next computes each value from the previous one, and
// only the sign of step is used.
func (r row) series(start, stop datum, step int64, next func(datum) datum) (out datum) {
	if step == 0 {
		panic(failure(badParameter, "step size cannot equal zero"))
	}

	// Count the elements first, so that a series that is too long fails before it is allocated. direction is the sign
	// of step, which is also what Compare returns for a value that has passed stop.
	t := *r.result.Elem
	direction := int(min(max(step, -1), 1))
	n := 0
	for d := start; column.Compare(t, d, stop) != direction; {
		n++
		if n > maxSeries {
			panic(failure(limitExceeded, "generate_series would return more than %d rows", maxSeries))
		}
		d = next(d)
		if column.Compare(t, d, start) == -direction { // an integer has wrapped around
			break
		}
	}

	r.charge(seriesStep * int64(n)) // keeps constant folding from building a long series in vain
	out.L = make([]datum, n)
	for i := range out.L {
		out.L[i], start = start, next(start)
	}
	return out
}

// numericSeries implements generate_series for numerics. It gives start, stop and step the same scale, so that their
// unscaled values can be added and compared.
func numericSeries(c *call) expr.Expr {
	t := column.DecimalType(37, min(37, max(c.args[0].Type().Scale, c.args[1].Type().Scale, c.args[2].Type().Scale)))
	for i, x := range c.args {
		c.args[i] = engineCast(x, t)
	}

	c.result = column.ArrayOf(t)
	return c.evaluate(propagateNulls, func(r row, a []datum) datum {
		return r.series(a[0], a[1], int64(a[2].Dec.Compare(column.Decimal128{})), func(d datum) datum {
			sum, _ := decimal.Add(d.Dec, a[2].Dec) // 37 digits cannot overflow
			return datum{Dec: sum}
		})
	})
}
