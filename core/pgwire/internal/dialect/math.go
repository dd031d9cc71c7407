package dialect

import (
	"math"
	"math/big"
	"slices"

	"signalbox/engine/column"
	"signalbox/engine/column/decimal"
	"signalbox/engine/expr"
)

func mathFunctions() []Function {
	return slices.Concat(
		def("abs(anynumber) anynumber", sameInEngine),
		def("ceil ceiling(float8) float8", floatFunction(math.Ceil)),
		def("floor(float8) float8", floatFunction(math.Floor)),
		def("ceil ceiling floor(numeric) numeric", sameInEngine),
		def("round(float8) float8", viaEngine("rint")),
		def("trunc(float8) float8", floatFunction(math.Trunc)),
		def("round(numeric, int4 = 0) numeric", rounding(decimal.HalfUp)),
		def("trunc(numeric, int4 = 0) numeric", rounding(decimal.Down)),
		def("sign(float8|numeric) same", castToResult(sameInEngine)),
		def("mod(anyint|numeric, anyint|numeric) same", viaEngine("%")),
		def("div(numeric, numeric) numeric", func(c *call) expr.Expr { return c.cast(sameInEngine(c), "numeric") }),
		def("gcd(int8, int8) int8", strict(func(_ row, a []datum) datum {
			divisor := new(big.Int).GCD(nil, nil, big.NewInt(a[0].I), big.NewInt(a[1].I))
			if !divisor.IsInt64() {
				panic(failure(outOfRange, "bigint out of range"))
			}
			return column.I64(divisor.Int64())
		})),
		def("factorial(count int8) numeric", func(c *call) expr.Expr {
			c.result = column.DecimalType(38, 0)
			return c.evaluate(propagateNulls, func(_ row, a []datum) datum {
				if a[0].I < 0 || a[0].I > 33 {
					panic(failure(outOfRange, "factorial takes 0 to 33"))
				}
				return numeric(new(big.Int).MulRange(1, a[0].I), 0, c.result)
			})
		}),
		def("pi() float8", sameInEngine),
		def("cbrt degrees radians sin cos tan cot atan sinh cosh tanh asinh(float8) float8", sameInEngine),
		def("atan2(float8, float8) float8", sameInEngine),
		// Where PostgreSQL reports a domain error, the engine would return NULL or NaN.
		def("sqrt exp ln log10 asin acos acosh(float8) float8", finite(sameInEngine)),
		def("atanh(float8) float8", floatFunction(math.Atanh)),
		def("log(float8) float8", finite(viaEngine("log10"))),
		def("log(numeric, numeric) float8", finite(sameInEngine)),
		def("power pow(float8, float8) float8", finite(sameInEngine)),
		def("width_bucket(float8, low float8, high float8, int4) int4", finite(sameInEngine)),
		withOrigin(Extension,
			def("round(float8, int4) float8", sameInEngine),
			def("trunc(float8, int4) float8", func(c *call) expr.Expr {
				return c.cast(c.function("trunc", c.cast(c.args[0], "numeric"), c.args[1]), "float8")
			}),
			def("mod(float8, float8) float8", sameInEngine),
			def("log(float8, float8) float8", finite(sameInEngine)),
			def("bit_count(anyint) int4", sameInEngine),
		),
	)
}

func errDomain(r row) *expr.Error {
	return failure(outOfRange, "the input of %s is out of range", r.f.Name)
}

// floatFunction implements a function of one float8. It reports a domain error if f turns a number into NaN.
func floatFunction(f func(float64) float64) implementation {
	return strict(func(r row, a []datum) datum {
		out := f(a[0].F)
		if math.IsNaN(out) && !math.IsNaN(a[0].F) {
			panic(errDomain(r))
		}
		return column.F64(out)
	})
}

// castToResult casts the result of another implementation to the declared result type.
func castToResult(inner implementation) implementation {
	return func(c *call) expr.Expr { return c.cast(inner(c), c.f.Result) }
}

// finite wraps an implementation so that it fails, as in PostgreSQL, if finite arguments give NULL, NaN or an infinity.
// For exp and power it also fails on an underflow to zero.
func finite(inner implementation) implementation {
	special := func(d datum) bool { return d.Null || math.IsNaN(d.F) || math.IsInf(d.F, 0) }
	return func(c *call) expr.Expr {
		// The inner result becomes a[0], and the original arguments follow it.
		c.args = append([]expr.Expr{inner(c)}, c.args...)
		return c.evaluate(passNulls, func(r row, a []datum) datum {
			// a[1] is the exponent of exp, or the base of power. Unless it is 0, the exact result is not 0.
			underflow := a[0].F == 0 && a[1].F != 0 && slices.Contains([]string{"exp", "pow", "power"}, r.f.Name)
			if (underflow || special(a[0])) && !slices.ContainsFunc(a[1:], special) {
				panic(errDomain(r))
			}
			return a[0]
		})
	}
}
