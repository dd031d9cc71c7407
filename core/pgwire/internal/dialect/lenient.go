package dialect

import (
	"cmp"
	"slices"
	"strings"

	"signalbox/engine/column"
	"signalbox/engine/expr"
	"signalbox/internal/lists"
)

// This file handles calls that PostgreSQL refuses for their argument types, such as lpad(12, 4, '0'). They get the
// engine's implicit casts, because release 0.2.0 accepts them and existing dashboards may contain them.

// engineNames are the engine's names for PostgreSQL's functions, where they differ.
var engineNames = map[string]string{
	"btrim": "trim", "strpos": "instr", "starts_with": "startswith", "array_to_string": "array_join",
	"cardinality": "size", "array_cat": "concat",
}

// castOnly lists the functions that the engine lacks or defines differently. Their arguments are cast to an overload.
var castOnly = strings.Fields("age date_bin date_part date_trunc extract log make_interval " +
	"parse_ident quote_ident regexp_replace string_to_array timezone to_char to_date to_hex to_timestamp trunc")

// firstDimension lists the functions whose dimension argument may be left out, and then defaults to 1.
var firstDimension = []string{"array_length", "array_lower", "array_upper", "generate_subscripts"}

// lenient binds a call that fits no overload. It returns nil if the call must be refused nevertheless.
func (b *binder) lenient(name string, args []expr.Expr) (out expr.Expr) {
	if len(args) == 0 || postgresOnly(name, args) {
		return nil
	}

	// The error is dropped, because the caller's error lists the overloads and is more helpful.
	_ = try(func() {
		args = lists.Map(args, b.native)
		last, _ := expr.Constant(args[len(args)-1])
		binaryFormat := strings.HasSuffix(name, "code") && (last.S == "hex" || last.S == "base64") // encode or decode
		switch {
		case slices.Contains(firstDimension, name):
			out = b.overload(name, nil, append(args, textLiteral("1")))
		case slices.Contains(castOnly, name), binaryFormat:
			out = b.castToOverload(name, args)
		default:
			out = engineCall(cmp.Or(engineNames[name], name), args...)
		}
	})
	return out
}

// postgresOnly reports whether a call fits an overload that PostgreSQL has and the table lacks, and to which the engine
// would give a different meaning.
func postgresOnly(name string, args []expr.Expr) bool {
	isInteger := func(x expr.Expr) bool { return x.Type().Kind.IsIntegral() }
	isText := func(x expr.Expr) bool { return typeOf(x) == "text" }
	switch {
	case strings.HasPrefix(name, "regexp_"): // the overloads with a start position
		endsWithInteger := len(args) > 2 && isInteger(args[len(args)-1])
		return endsWithInteger && (name != "regexp_replace" || len(args) > 3)
	case strings.HasSuffix(name, "trim"):
		return len(args) == 2 && typeOf(args[0]) == "bytea"
	case name == "substring": // substring(x SIMILAR pattern ESCAPE e)
		return len(args) == 3 && isText(args[0]) && isText(args[1]) && isText(args[2])
	}
	return false
}

// castToOverload binds the first overload that needs the fewest of the engine's implicit casts.
func (b *binder) castToOverload(name string, args []expr.Expr) expr.Expr {
	var best []expr.Expr
	fewest := impossible
	for _, f := range overloads(name) {
		if _, fits := placeArguments(f, nil, args); !fits {
			continue
		}
		if converted, casts := castArguments(f, args); casts < fewest {
			best = converted
			fewest = casts
		}
	}

	if best == nil {
		return nil
	}
	return b.overload(name, nil, best)
}

// castArguments applies lenientCast to the arguments that an overload does not accept, and counts those casts. The
// count is impossible if an argument cannot be cast.
func castArguments(f Function, args []expr.Expr) (converted []expr.Expr, casts int) {
	for i, x := range args {
		if to := f.param(i).Type; castCost(x, to) == impossible {
			x = lenientCast(x, to)
			if x == nil {
				return nil, impossible
			}
			casts++
		}
		converted = append(converted, x)
	}
	return converted, casts
}

// lenientCast casts x between atomic types if either is a string, or both are numbers. Otherwise it returns nil.
func lenientCast(x expr.Expr, name string) expr.Expr {
	to, known := Type(cmp.Or(map[string]string{"anyint": "int8", "anynumber": "float8"}[name], name))
	from := x.Type()
	switch {
	case !known || !isAtomic(from) || !isAtomic(to):
		return nil
	case from.Kind == column.String, to.Kind == column.String, from.Kind.IsNumeric() && to.Kind.IsNumeric():
		return engineCast(x, to)
	}
	return nil
}

// isAtomic reports whether t is one of the engine's own scalar types.
func isAtomic(t column.Type) bool {
	return !isMarked(t) && !slices.Contains([]column.Kind{column.Array, column.Map, column.Struct}, t.Kind)
}

// truncationUnit normalizes the unit of date_trunc. It also accepts the engine's abbreviations.
func truncationUnit(s string) string {
	abbreviations := map[string]string{"yyyy": "year", "yy": "year", "mm": "month", "dd": "day"}
	return cmp.Or(abbreviations[strings.ToLower(s)], unitName(s))
}
