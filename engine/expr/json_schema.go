package expr

import (
	"slices"
	"strconv"
	"strings"

	"signalbox/engine/column"
	"signalbox/internal/lists"
)

// bindSchemaOfJSON infers the type of a constant JSON string, and returns it in the syntax that from_json accepts.
func bindSchemaOfJSON(name string, args []Expr) (Expr, error) {
	d, ok := Constant(Fold(args[0]))
	if !ok || args[0].Type().Kind != column.String || d.Null {
		return nil, analysisErr("DATATYPE_MISMATCH.NON_FOLDABLE_INPUT", "42K09", "%s: the JSON must be a constant text", name)
	}
	n, ok := parseJSON(d.S)
	if !ok {
		return nil, analysisErr("INVALID_JSON_RECORD", "22023", "%s: %q is no JSON", name, clip(d.S))
	}
	return NewLiteral(column.Of(column.String), column.Str(ddlType(n.typeOf()))), nil
}

// typeOf returns the type that Spark infers for the node. A JSON null is Void, which ddlType writes as STRING.
func (n *jsonNode) typeOf() column.Type {
	switch n.kind {
	case jsonBool:
		return column.Of(column.Boolean)
	case jsonString:
		return column.Of(column.String)
	case jsonNumber:
		if !strings.ContainsAny(n.text, ".eE") {
			if _, err := strconv.ParseInt(n.text, 10, 64); err == nil {
				return column.Of(column.BigInt)
			}
			if digits := len(strings.TrimPrefix(n.text, "-")); digits <= 38 {
				return column.DecimalType(uint8(digits), 0)
			}
		}
		return column.Of(column.Double)
	case jsonArray:
		elem := column.Type{}
		for _, v := range n.vals {
			elem = jsonCommon(elem, v.typeOf())
		}
		return column.ArrayOf(elem)
	case jsonObject:
		t := column.Type{Kind: column.Struct}
		for i, k := range n.keys {
			t.Fields = append(t.Fields, column.Field{Name: k, Type: n.vals[i].typeOf()})
		}
		lists.SortStable(t.Fields, func(a, b column.Field) int { return strings.Compare(a.Name, b.Name) })
		return t
	}
	return column.Type{}
}

// jsonCommon returns the common type of two elements of an array. Structs are merged by field name, and incompatible
// types give STRING.
func jsonCommon(a, b column.Type) column.Type {
	switch {
	case a.Kind == column.Struct && b.Kind == column.Struct:
		out := column.Type{Kind: column.Struct}
		for _, f := range append(slices.Clone(a.Fields), b.Fields...) {
			i := slices.IndexFunc(out.Fields, func(x column.Field) bool { return x.Name == f.Name })
			if i < 0 {
				out.Fields = append(out.Fields, f)
				continue
			}
			out.Fields[i].Type = jsonCommon(out.Fields[i].Type, f.Type)
		}
		lists.SortStable(out.Fields, func(x, y column.Field) int { return strings.Compare(x.Name, y.Name) })
		return out
	case a.Kind == column.Array && b.Kind == column.Array:
		return column.ArrayOf(jsonCommon(*a.Elem, *b.Elem))
	}

	if t, ok := tightest(a, b); ok {
		return t
	}
	if t, ok := widerWithDecimal(a, b); ok {
		return t
	}
	return column.Of(column.String)
}

// ddlType writes a type in the syntax of CREATE TABLE and from_json.
func ddlType(t column.Type) string {
	switch t.Kind {
	case column.Void:
		return "STRING"
	case column.Array:
		return "ARRAY<" + ddlType(*t.Elem) + ">"
	case column.Struct:
		parts := lists.Map(t.Fields, func(f column.Field) string { return ddlName(f.Name) + ": " + ddlType(f.Type) })
		return "STRUCT<" + strings.Join(parts, ", ") + ">"
	}
	return strings.ToUpper(t.String())
}

// ddlName puts a field name in backquotes unless it is a plain identifier.
func ddlName(s string) string {
	for i, r := range s {
		plain := r == '_' || isASCIILetter(r) || (i > 0 && isDigit(r))
		if !plain {
			return "`" + strings.ReplaceAll(s, "`", "``") + "`"
		}
	}
	return s
}
