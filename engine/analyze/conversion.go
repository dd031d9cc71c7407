package analyze

import (
	"slices"
	"strings"

	"signalbox/engine/column"
	"signalbox/engine/expr"
	"signalbox/engine/plan"
	"signalbox/engine/sql"
)

// checkConversion refuses the cast that a function applies to an argument or a result x, if it would fail for every row
// or swap the fields of a struct. The user has not written that cast, and would not look for it.
func checkConversion(e *sql.Cast, x, cast expr.Expr) {
	to := e.Type.Type
	if name := movedField(x.Type(), to); name != "" {
		panic(fail(e.Pos, "DATATYPE_MISMATCH.UNEXPECTED_INPUT_TYPE", "42K09",
			"%s has the field `%s` at another position than %s; write the fields in that order", e.Of, name, to))
	}

	if !plan.IsConstant(x) || x.Type().Equal(to) || readsUnknown(x) {
		return
	}
	value, err := expr.EvalDatum(x)
	if err != nil {
		return // not the fault of the cast
	}
	if _, err := expr.EvalDatum(cast); err != nil {
		example := ""
		if to.Kind == column.IntervalDT || to.Kind == column.IntervalYM {
			example = ", as in INTERVAL 5 MINUTES"
		}
		panic(fail(e.Pos, "CAST_INVALID_INPUT", "22018", "%s is %s, which cannot be converted to %s; pass a value of that type%s",
			e.Of, expr.NewLiteral(x.Type(), value), to, example))
	}
}

// readsUnknown reports whether e reads the clock or the variable of a lambda.
func readsUnknown(e expr.Expr) bool {
	return expr.IsNow(e) || expr.IsLambdaVar(e) || slices.ContainsFunc(e.Children(), readsUnknown)
}

// movedField returns the name of a struct field that both types have, but at different positions, or "".
func movedField(from, to column.Type) string {
	if from.Elem != nil && to.Elem != nil {
		return movedField(*from.Elem, *to.Elem)
	}

	for i, f := range from.Fields {
		at := slices.IndexFunc(to.Fields, func(g column.Field) bool { return strings.EqualFold(f.Name, g.Name) })
		if at >= 0 && at != i {
			return f.Name
		}
		if i < len(to.Fields) {
			if name := movedField(f.Type, to.Fields[i].Type); name != "" {
				return name
			}
		}
	}
	return ""
}
