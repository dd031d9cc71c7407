package dialect

import (
	"slices"

	"signalbox/engine/column"
	"signalbox/engine/expr"
	"signalbox/internal/lists"
)

// isUnknown reports whether x is a string literal, NULL or an untyped parameter. As in PostgreSQL, these take their
// type from where they are used.
func isUnknown(x expr.Expr) bool {
	_, literal := expr.Constant(x)
	return x.Type().Kind == column.Void || (literal && x.Type().Equal(textType))
}

// implicitCasts lists, for each argument type, the parameter types that accept it, the preferred one first. It goes
// beyond PostgreSQL's rules in two ways. An int8 can narrow to int4, because the catalog's OIDs are int8 here. Strings
// and structs count as JSON, because no table has a json column.
var implicitCasts = map[string][]string{
	"int2":      {"anyint", "anynumber", "int4", "int8", "oid", "float8", "numeric"},
	"int4":      {"anyint", "anynumber", "int8", "oid", "float8", "numeric"},
	"int8":      {"anyint", "anynumber", "oid", "float8", "numeric", "int4"},
	"numeric":   {"anynumber", "float8"},
	"float4":    {"anynumber", "float8"},
	"float8":    {"anynumber"},
	"date":      {"timestamptz", "timestamp"},
	"timestamp": {"timestamptz"},
	"time":      {"interval"},
	"text":      {"json", "jsonb"},
	"record":    {"json", "jsonb"},
	"json":      {"jsonb", "text"},
	"jsonb":     {"json", "text"},
	"unknown[]": {"text[]"},
}

// impossible is the cost of a cast that is not allowed. It exceeds any sum of other costs.
const impossible = 1 << 24

// castCost returns the cost of passing x to a parameter of a type. Overload resolution prefers lower costs:
//
//   - 0 for an exact match, and for an unknown literal that is passed as text
//   - 1 for an unknown literal that is passed as another type
//   - 2 for a parameter of type any or anyelement
//   - 3 and more for the entries of implicitCasts, in their order
func castCost(x expr.Expr, to string) int {
	from := typeOf(x)
	switch {
	case to == "any", to == "anyelement":
		return 2
	case isUnknown(x) && to != "text":
		return 1
	case isUnknown(x), from == to, to == "anyarray" && isArray(from), to == "oid" && isObject(from):
		return 0
	}

	if at := slices.Index(implicitCasts[from], to); at >= 0 {
		return 3 + at
	}
	return impossible
}

// coerce applies the cast that castCost allows.
func (b *binder) coerce(x expr.Expr, to string) expr.Expr {
	switch {
	case to == "anyint" && isUnknown(x):
		return b.cast(x, "int8")
	case to == "anynumber" && isUnknown(x):
		return b.cast(x, "float8")
	case slices.Contains([]string{"any", "anyint", "anynumber", "anyarray", "anyelement"}, to):
		return x
	}
	return b.cast(x, to)
}

// unify casts values to their common type by PostgreSQL's rules. Values without a common type are returned unchanged,
// for the engine to refuse.
func (b *binder) unify(values ...expr.Expr) []expr.Expr {
	common := "unknown"
	for _, x := range values {
		if !isUnknown(x) {
			common = commonType(common, typeOf(x))
		}
	}

	t, ok := Type(common)
	if !ok || common == "unknown" || common == "unknown[]" {
		return values
	}

	out := lists.Map(values, func(x expr.Expr) expr.Expr {
		if t.Kind.IsNumeric() && x.Type().Kind.IsNumeric() {
			return x // the engine widens numbers
		}
		return b.cast(x, common)
	})

	switch {
	case common == "numeric":
		return keepDecimals(out)
	case slices.ContainsFunc(out, func(x expr.Expr) bool { return x.Type().Equal(intervalType) }):
		return lists.Map(out, func(x expr.Expr) expr.Expr { return b.convert(x, intervalType) })
	}
	return out
}

// widenings lists families of types. The common type of two members of a family is the one that comes later.
var widenings = [][]string{
	{"int2", "int4", "int8", "numeric", "float4", "float8"},
	{"text", "date", "timestamp", "timestamptz"},
	{"json", "jsonb", "text"},
	{"text", "time", "interval"},
}

// commonType returns the type to which two types are unified, or "" if there is none.
func commonType(a, b string) string {
	switch {
	case a == b || a == "unknown":
		return b
	case (isObject(a) && b == "text") || (isObject(b) && a == "text"):
		return "text"
	case isObject(a):
		return commonType("int8", b)
	case isObject(b):
		return commonType(a, "int8")
	}

	for _, family := range widenings {
		if i, j := slices.Index(family, a), slices.Index(family, b); i >= 0 && j >= 0 {
			return family[max(i, j)]
		}
	}
	return ""
}

// keepDecimals casts numerics to a common scale if the engine would otherwise round decimals away to make room for 38
// integer digits.
func keepDecimals(values []expr.Expr) []expr.Expr {
	types := lists.Map(values, expr.Expr.Type)
	var scale uint8
	for _, t := range types {
		scale = max(scale, min(t.Scale, numericScale))
	}

	if common, _ := expr.CommonType(types...); common.Scale >= scale {
		return values
	}
	return lists.Map(values, func(x expr.Expr) expr.Expr { return engineCast(x, column.DecimalType(38, scale)) })
}

// unifyElements gives the anyarray and anyelement arguments of a call one element type, and returns it.
func (c *call) unifyElements() column.Type {
	// Collect one expression for each element type. For an array, a dummy column stands for its elements.
	var samples []expr.Expr
	for i, x := range c.args {
		switch declared := c.f.param(i).Type; {
		case declared == "anyelement":
			samples = append(samples, x)
		case declared == "anyarray" && !isUnknown(x):
			samples = append(samples, expr.NewColumn(0, "element", *x.Type().Elem))
		}
	}

	elem, ok := expr.CommonType(lists.Map(c.unify(samples...), expr.Expr.Type)...)
	if !ok {
		panic(failure(noFunction, "the arguments of %s have no common element type", c.f.Name))
	}
	if elem.Kind == column.Void {
		elem = textType
	}

	for i, x := range c.args {
		switch c.f.param(i).Type {
		case "anyelement":
			c.args[i] = c.convert(x, elem)
		case "anyarray":
			c.args[i] = c.convert(x, column.ArrayOf(elem))
		}
	}
	return elem
}

// native converts a value for an engine function, which does not know the marked types of types.go. JSON, times and OID
// aliases become text, and an interval becomes one of the engine's two interval types.
func (b *binder) native(x expr.Expr) expr.Expr {
	t := x.Type()
	switch {
	case t.Kind == column.String || isObject(TypeName(t)):
		return b.convert(x, textType)
	case !t.Equal(intervalType):
		return x
	}

	if d, ok := expr.Constant(expr.Fold(x)); ok && !d.Null {
		if v := intervalOf(d); v.Months != 0 && v.Days == 0 && v.Micros == 0 {
			return expr.NewLiteral(column.Of(column.IntervalYM), column.I64(v.Months))
		}
	}

	return expr.Fold(b.compute("duration", durationType, func(_ row, a []datum) datum {
		return column.I64(intervalOf(a[0]).fixedLength())
	}, x))
}
