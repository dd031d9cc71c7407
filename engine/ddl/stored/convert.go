package stored

import (
	"math"

	"signalbox/engine/column"
	"signalbox/engine/column/text"
	"signalbox/engine/expr"
)

// Convert converts values as try_cast does, with two differences. Struct fields are matched by name, and numbers do not
// convert to or from times, because their unit is unknown. A value that does not convert becomes NULL.
func Convert(values *column.Column, to column.Type) *column.Column {
	from := values.Type
	if from.Equal(to) {
		return values
	}

	nested := isJSON(from) || isJSON(to)
	viaText := from.Kind == column.String || to.Kind == column.String
	cast, err := expr.Cast(expr.NewColumn(0, "", from), to, true)
	if err == nil && !nested && (viaText || isNumber(from) == isNumber(to)) {
		schema := &column.Schema{Fields: []column.Field{{Type: from}}, Time: -1}
		rows := &column.Batch{Schema: schema, Cols: []*column.Column{values}, Len: values.Len()}
		return cast.Eval(expr.NewContext(), rows, nil)
	}

	// Nested values are converted through their text form. All other conversions that are left give NULL.
	parses := nested && (viaText || from.Kind == to.Kind)
	out := column.New(to, values.Len())
	for i := range values.Len() {
		value := column.NullDatum
		if parses && !values.IsNull(i) {
			if parsed, err := parse(text.Of(from, values.Datum(i)), to); err == nil {
				value = parsed
			}
		}
		out.Append(value)
	}
	return out
}

func isNumber(t column.Type) bool { return t.Kind.IsNumeric() || t.Kind == column.Boolean }

// Losses counts the values that Convert makes NULL, and those that it changes by more than a floating-point error.
func Losses(values *column.Column, to column.Type) (nulled, changed int) {
	const tolerance = 1e-9
	converted := Convert(values, to)
	back := Convert(converted, values.Type)
	isFloat := values.Type.Kind.Storage() == column.StoreF64

	for i := range values.Len() {
		switch {
		case values.IsNull(i):
		case converted.IsNull(i):
			nulled++
		case back.IsNull(i):
			changed++
		case isFloat && math.Abs(values.F64[i]-back.F64[i]) <= tolerance*math.Abs(values.F64[i]):
		case values.Compare(i, back, i) != 0:
			changed++
		}
	}
	return nulled, changed
}
