package dialect

import (
	"encoding/json"
	"maps"
	"slices"
	"strconv"
	"strings"

	"signalbox/engine/column"
	"signalbox/engine/expr"
	"signalbox/internal/lists"
)

func jsonFunctions() []Function {
	// both declares a function for json and for jsonb.
	both := func(signature string, bind implementation) []Function {
		return append(def(signature, bind), def(strings.ReplaceAll(signature, "json", "jsonb"), bind)...)
	}
	toJSON := strict(func(r row, a []datum) datum { return jsonValue(r.result, r.appendJSON(nil, r.args[0].Type(), a[0])) })
	path := strict(func(r row, a []datum) datum { return r.jsonPath(a[0].S, a[1].L) })
	steps := strict(func(r row, a []datum) datum { return r.jsonPath(a[0].S, a[1:]) })

	return slices.Concat(
		both("->(json, key text|int4) json", strict(jsonStep)),
		both("->>(json, key text|int4) text", strict(jsonStep)),
		both("#>(json, text[]) json", path),
		both("#>>(json, text[]) text", path),
		both("json_extract_path(json, key text...) json", steps),
		both("json_extract_path_text(json, key text...) text", steps),
		both("to_json(any) json", toJSON),
		def("row_to_json(row any) json", toJSON),
		def("array_to_json(anyarray) json", toJSON),
		both("json_build_array() json", nullable(buildArray)),
		both("json_build_array(any...) json", nullable(buildArray)),
		both("json_build_object() json", nullable(buildObject)),
		both("json_build_object(key any, any...) json", nullable(buildObject)),
		both("json_typeof(json) text", textFunction(jsonKind)),
		both("json_array_length(json) int4", strict(func(r row, a []datum) datum {
			_, values := r.jsonMembers(a[0].S, "array")
			return integer(len(values))
		})),
		both("json_array_elements(json) setof json", strict(jsonElements)),
		both("json_array_elements_text(json) setof text", strict(jsonElements)),
		both("json_object_keys(json) setof text", strict(func(r row, a []datum) datum {
			keys, _ := r.jsonMembers(a[0].S, "object")
			return texts(keys)
		})),
		both("json_each json_each_text(json) setof record", jsonEach),
		def("jsonb_concat(jsonb, jsonb) jsonb", strict(jsonbConcat)),
		def("@> <@(jsonb, jsonb) bool", strict(func(r row, a []datum) datum {
			whole := decodeJSON(a[0].S)
			part := decodeJSON(a[1].S)
			if r.f.Name == "<@" {
				whole, part = part, whole
			}
			_, inArray := whole.([]any)
			// As a special case, an array contains a scalar that is one of its elements.
			if _, object := part.(map[string]any); inArray && !object {
				part = jsonList(part)
			}
			return column.Bool(r.jsonContains(whole, part))
		})),
		withOrigin(internal,
			both("aggregate.json_agg(anyarray) json", strict(func(r row, a []datum) datum {
				t := *r.args[0].Type().Elem
				separator := ", "
				if name := TypeName(t); name == "record" || isArray(name) {
					separator = ", \n "
				}
				return jsonValue(r.result, appendList(nil, "[", separator, "]", len(a[0].L), func(dst []byte, i int) []byte {
					return r.appendJSON(dst, t, a[0].L[i])
				}))
			})),
			both("aggregate.json_object_agg(anyarray) json", strict(func(r row, a []datum) datum {
				pair := r.args[0].Type().Elem
				return jsonValue(r.result, appendList(nil, "{ ", ", ", " }", len(a[0].L), func(dst []byte, i int) []byte {
					return r.appendPair(dst, pair.Member(0), pair.Member(1), a[0].L[i].L)
				}))
			})),
		),
	)
}

// jsonStep implements -> and ->>, which select an object's field by its key or an array's element by its index.
func jsonStep(r row, a []datum) datum {
	kind := "object"
	step := a[1]
	if r.f.Params[1].Type == "int4" {
		kind = "array"
		step = column.Str(strconv.FormatInt(step.I, 10))
	}

	switch have := jsonKind(a[0].S); {
	case have == kind:
		return r.jsonPath(a[0].S, []datum{step})
	case kind == "array" && have != "object" && r.f.Params[0].Type == "jsonb":
		// PostgreSQL stores a jsonb scalar as an array of one element, so it can be indexed.
		return r.jsonPath("["+a[0].S+"]", []datum{step})
	}
	return null
}

// jsonPath follows keys and array indexes into a document. A negative index counts from the end. The result is NULL if
// the path does not exist.
func (r row) jsonPath(s string, steps []datum) datum {
	for _, step := range steps {
		kind := jsonKind(s)
		if step.Null || (kind != "object" && kind != "array") {
			return null
		}

		keys, values := r.jsonMembers(s, kind)
		at := -1
		for i, key := range keys { // the last of duplicate keys counts
			if key == step.S {
				at = i
			}
		}

		if n, err := strconv.Atoi(step.S); err == nil && kind == "array" {
			at = n
			if n < 0 {
				at += len(values)
			}
		}

		if at < 0 || at >= len(values) {
			return null
		}
		s = values[at]
	}
	return jsonAs(r.result, s)
}

func buildArray(r row, a []datum) datum {
	return jsonValue(r.result, appendList(nil, "[", ", ", "]", len(a), func(dst []byte, i int) []byte {
		return r.appendJSON(dst, r.args[i].Type(), a[i])
	}))
}

func buildObject(r row, a []datum) datum {
	if len(a)%2 != 0 {
		panic(failure(badParameter, "%s takes keys and values in turn, so an even number of arguments", r.f.Name))
	}
	return jsonValue(r.result, appendList(nil, "{", ", ", "}", len(a)/2, func(dst []byte, i int) []byte {
		return r.appendPair(dst, r.args[2*i].Type(), r.args[2*i+1].Type(), a[2*i:])
	}))
}

func jsonElements(r row, a []datum) datum {
	_, values := r.jsonMembers(a[0].S, "array")
	return datum{L: lists.Map(values, func(s string) datum { return jsonAs(*r.result.Elem, s) })}
}

func jsonEach(c *call) expr.Expr {
	t := c.args[0].Type()
	if strings.HasSuffix(c.f.Name, "_text") {
		t = textType
	}

	c.result = column.ArrayOf(column.StructOf(column.Field{Name: "key", Type: textType}, column.Field{Name: "value", Type: t}))
	return c.evaluate(propagateNulls, func(r row, a []datum) (out datum) {
		keys, values := r.jsonMembers(a[0].S, "object")
		for i, key := range keys {
			out.L = append(out.L, datum{L: []datum{column.Str(key), jsonAs(t, values[i])}})
		}
		return out
	})
}

// jsonList returns an array as it is, and wraps any other value in an array.
func jsonList(v any) []any {
	if list, ok := v.([]any); ok {
		return list
	}
	return []any{v}
}

// jsonbConcat implements || for jsonb. It merges two objects, and concatenates any other values as arrays.
func jsonbConcat(_ row, a []datum) datum {
	x, y := decodeJSON(a[0].S), decodeJSON(a[1].S)
	if jsonKind(a[0].S) == "object" && jsonKind(a[1].S) == "object" {
		maps.Copy(x.(map[string]any), y.(map[string]any))
	} else {
		x = append(jsonList(x), jsonList(y)...)
	}
	return column.Str(string(appendJSONB(nil, x)))
}

// jsonContains implements the containment operator @> for decoded values.
func (r row) jsonContains(whole, part any) bool {
	r.charge(16)
	switch part := part.(type) {
	case map[string]any:
		object, ok := whole.(map[string]any)
		for key, want := range part {
			have, found := object[key]
			ok = ok && found && r.jsonContains(have, want)
		}
		return ok
	case []any:
		list, ok := whole.([]any)
		for _, want := range part {
			ok = ok && slices.ContainsFunc(list, func(have any) bool { return r.jsonContains(have, want) })
		}
		return ok
	case json.Number:
		n, ok := whole.(json.Number)
		return ok && trimZeros(string(n)) == trimZeros(string(part))
	}
	return whole == part
}

// trimZeros removes the trailing zeros of a fraction, so that 1.50 and 1.5 compare equal.
func trimZeros(number string) string {
	if !strings.Contains(number, ".") {
		return number
	}
	return strings.TrimSuffix(strings.TrimRight(number, "0"), ".")
}
