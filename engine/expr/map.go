package expr

import (
	"slices"
	"strings"

	"signalbox/engine/column"
	"signalbox/internal/lists"
)

func mapType(k, v column.Type) column.Type { return column.Type{Kind: column.Map, Key: &k, Elem: &v} }

// structFunctions lists the functions of structs and maps, and the functions that take lambdas.
func structFunctions() []function {
	return []function{
		bound("named_struct", "any*", "name, v, ...",
			"Struct with named fields.",
			"named_struct('a', 1, 'b', 2)", "{1, 2}",
			bindNamedStruct),
		bound("struct", "any*", "a, b, ...",
			"Struct with fields col1, col2, …",
			"struct(1, 2)", "{1, 2}",
			bindStruct),
		bound("map", "any*", "k, v, ...",
			"Map of keys and values.",
			"map('a', 1)", "{a -> 1}",
			bindMap),
		bound("map_from_arrays", "arr arr", "keys, values",
			"Map from an array of keys and one of values.",
			"map_from_arrays(array('a', 'b'), array(1, 2))", "{a -> 1, b -> 2}",
			bindMapFromArrays),
		bound("map_keys", "map", "map",
			"Array of the keys.",
			"map_keys(map('a', 1))", "[a]",
			mapPart(0)),
		bound("map_values", "map", "map",
			"Array of the values.",
			"map_values(map('a', 1))", "[1]",
			mapPart(1)),
		bound("map_contains_key", "map key", "map, k",
			"True when the map has the key.",
			"map_contains_key(map('a', 1), 'a')", "true",
			func(name string, b []Expr) (Expr, error) {
				return newScalar(name, b, column.Of(column.Boolean), func(a []column.Datum) (column.Datum, *Error) {
					return column.Bool(keyAt(b[1].Type(), a[0].L, a[1]) >= 0), nil
				}), nil
			}),
		bound("map_entries", "map", "map",
			"Array of structs of key and value.",
			"map_entries(map('a', 1))", "[{a, 1}]",
			bindMapEntries),
		bound("map_from_entries", "arr", "array",
			"Map from an array of structs of key and value.",
			"map_from_entries(array(struct('a', 1)))", "{a -> 1}",
			bindMapFromEntries),
		bound("map_concat", "any*", "a, b, ...",
			"Union of maps.",
			"map_concat(map('a', 1), map('b', 2))", "{a -> 1, b -> 2}",
			bindMapConcat),
		bound("str_to_map", "str str? str?", "text, pairs?, keys?",
			"Map from a string such as a:1,b:2.",
			"str_to_map('a:1,b:2')", "{a -> 1, b -> 2}",
			bindStrToMap),
		bound("transform", "array any", "array, x -> ...",
			"Array of the results of a lambda; (x, i) -> … also sees the index.",
			"transform(array(1, 2), x -> x + 1)", "[2, 3]",
			bindTransform),
		bound("filter", "array any", "array, x -> ...",
			"Elements for which a lambda is true.",
			"filter(array(1, 2, 3), x -> x > 1)", "[2, 3]",
			bindFilter),
		bound("exists any_match", "array any", "array, x -> ...",
			"True when a lambda is true for an element.",
			"exists(array(1, 2), x -> x = 2)", "true",
			bindExists),
		bound("forall", "array any", "array, x -> ...",
			"True when a lambda is true for all elements.",
			"forall(array(1, 2), x -> x > 0)", "true",
			bindExists),
		bound("aggregate reduce", "array any any any?", "array, start, (acc, x) -> ..., acc -> ...?",
			"Folds an array.",
			"aggregate(array(1, 2, 3), 0, (acc, x) -> acc + x)", "6",
			bindAggregate),
		bound("zip_with", "array array any", "a, b, (x, y) -> ...",
			"Array of the results of a lambda on two arrays.",
			"zip_with(array(1, 2), array(3, 4), (x, y) -> x + y)", "[4, 6]",
			bindZipWith),
		bound("map_zip_with", "map map any", "a, b, (k, x, y) -> ...",
			"Map of the results of a lambda on the values that two maps have for a key.",
			"map_zip_with(map('a', 1), map('a', 2, 'b', 3), (k, x, y) -> coalesce(x, 0) + y)", "{a -> 3, b -> 3}",
			bindMapZipWith),
		bound("map_filter", "map any", "map, (k, v) -> ...",
			"Entries for which a lambda is true.",
			"map_filter(map('a', 1, 'b', 2), (k, v) -> v > 1)", "{b -> 2}",
			bindMapLambda),
		bound("transform_values", "map any", "map, (k, v) -> ...",
			"Map with values replaced.",
			"transform_values(map('a', 1), (k, v) -> v + 1)", "{a -> 2}",
			bindMapLambda),
		bound("transform_keys", "map any", "map, (k, v) -> ...",
			"Map with keys replaced.",
			"transform_keys(map('a', 1), (k, v) -> upper(k))", "{A -> 1}",
			bindMapLambda),
	}
}

// keyAt returns the index of a key in l, the alternating keys and values of a map, or -1 if it is absent.
func keyAt(t column.Type, l []column.Datum, key column.Datum) int {
	for i := 0; i < len(l); i += 2 {
		if column.Compare(t, l[i], key) == 0 {
			return i
		}
	}
	return -1
}

// unzipPairs splits a list of even length into its elements at even and at odd indexes.
func unzipPairs[T any](name string, l []T) (first, second []T, err error) {
	if len(l)%2 != 0 {
		return nil, nil, analysisErr("WRONG_NUM_ARGS.WITHOUT_SUGGESTION", "42605",
			"%s takes an even number of arguments, not %d", name, len(l))
	}
	for i := 0; i < len(l); i += 2 {
		first = append(first, l[i])
		second = append(second, l[i+1])
	}
	return first, second, nil
}

func bindNamedStruct(name string, args []Expr) (Expr, error) {
	names, vals, err := unzipPairs(name, args)
	if err != nil {
		return nil, err
	}

	fields := make([]column.Field, len(vals))
	for i, n := range names {
		d, ok := Constant(Fold(n))
		if !ok || d.Null || n.Type().Kind != column.String {
			return nil, analysisErr("DATATYPE_MISMATCH.CREATE_NAMED_STRUCT_WITHOUT_FOLDABLE_STRING", "42K09",
				"%s: the names must be constant strings", name)
		}
		fields[i] = column.Field{Name: d.S, Type: vals[i].Type()}
	}
	return makeStruct(fields, vals), nil
}

func makeStruct(fields []column.Field, vals []Expr) Expr {
	names := lists.Map(fields, func(f column.Field) string { return f.Name })
	return &scalar{
		name:  "struct<" + strings.Join(names, ",") + ">",
		args:  vals,
		t:     column.StructOf(fields...),
		nulls: true,
		safe:  true,
		eval: func(a []column.Datum) (column.Datum, *Error) {
			return column.Datum{L: append([]column.Datum{}, a...)}, nil
		},
	}
}

// bindStruct binds struct. A field is named after the column or field that it comes from, and otherwise col1, col2 and
// so on.
func bindStruct(name string, args []Expr) (Expr, error) {
	fields := make([]column.Field, len(args))
	for i, a := range args {
		fields[i] = column.Field{Name: "col" + itoa(i+1), Type: a.Type()}
		if c, ok := a.(*columnRef); ok {
			fields[i].Name = c.name
		}
		if f, ok := a.(*field); ok {
			fields[i].Name = f.e.Type().Fields[f.ord].Name
		}
	}
	return makeStruct(fields, args), nil
}

// newMap builds a map from alternating keys and values. It fails if a key is NULL or occurs twice.
func newMap(k column.Type, l []column.Datum) (column.Datum, *Error) {
	keys := make([]column.Datum, 0, len(l)/2)
	for i := 0; i < len(l); i += 2 {
		if l[i].Null {
			return column.NullDatum, runtimeErr("NULL_MAP_KEY", "2200E", "a map key must not be NULL")
		}
		keys = append(keys, l[i])
	}

	if i := slices.Index(markDuplicates(k, keys), true); i >= 0 {
		return column.NullDatum, runtimeErr("DUPLICATED_MAP_KEY", "23505", "the map key %s is given twice", Text(k, keys[i]))
	}
	return column.Datum{L: l}, nil
}

func bindMap(name string, args []Expr) (Expr, error) {
	keys, vals, err := unzipPairs(name, args)
	if err != nil {
		return nil, err
	}
	kt, ok1 := CommonType(typesOf(keys)...)
	vt, ok2 := CommonType(typesOf(vals)...)
	if !ok1 || !ok2 {
		return nil, analysisErr("DATATYPE_MISMATCH.CREATE_MAP_KEY_DIFF_TYPES", "42K09",
			"map: the keys, and the values, need one type each, got %v", typeNames(args))
	}

	var all []Expr
	for i := range keys {
		all = append(all, castTo(keys[i], kt), castTo(vals[i], vt))
	}
	eval := func(a []column.Datum) (column.Datum, *Error) { return newMap(kt, slices.Clone(a)) }
	return &scalar{name: name, args: all, t: mapType(kt, vt), nulls: true, eval: eval}, nil
}

func bindMapFromArrays(name string, b []Expr) (Expr, error) {
	kt := *b[0].Type().Elem
	return newScalar(name, b, mapType(kt, *b[1].Type().Elem), func(a []column.Datum) (column.Datum, *Error) {
		if len(a[0].L) != len(a[1].L) {
			return column.NullDatum, runtimeErr("INVALID_PARAMETER_VALUE.LENGTH", "22023",
				"map_from_arrays: %d keys for %d values", len(a[0].L), len(a[1].L))
		}
		l := make([]column.Datum, 0, 2*len(a[0].L))
		for i, k := range a[0].L {
			l = append(l, k, a[1].L[i])
		}
		return newMap(kt, l)
	}), nil
}

// mapPart binds map_keys if at is 0, and map_values if it is 1.
func mapPart(at int) binder {
	return func(name string, args []Expr) (Expr, error) {
		t := [2]*column.Type{args[0].Type().Key, args[0].Type().Elem}[at]
		return newScalar(name, args, column.ArrayOf(*t), func(a []column.Datum) (column.Datum, *Error) {
			out := column.Datum{L: []column.Datum{}}
			for i := at; i < len(a[0].L); i += 2 {
				out.L = append(out.L, a[0].L[i])
			}
			return out, nil
		}), nil
	}
}

func bindMapEntries(name string, b []Expr) (Expr, error) {
	t := column.StructOf(column.Field{Name: "key", Type: *b[0].Type().Key}, column.Field{Name: "value", Type: *b[0].Type().Elem})
	return newScalar(name, b, column.ArrayOf(t), func(a []column.Datum) (column.Datum, *Error) {
		out := column.Datum{L: []column.Datum{}}
		for i := 0; i+1 < len(a[0].L); i += 2 {
			out.L = append(out.L, column.Datum{L: slices.Clone(a[0].L[i : i+2])})
		}
		return out, nil
	}), nil
}

func bindMapFromEntries(name string, b []Expr) (Expr, error) {
	t := *b[0].Type().Elem
	if t.Kind != column.Struct || len(t.Fields) != 2 {
		return nil, errInputType(name, 0, "ARRAY of pairs", b[0])
	}
	return newScalar(name, b, mapType(t.Fields[0].Type, t.Fields[1].Type), func(a []column.Datum) (column.Datum, *Error) {
		var l []column.Datum
		for _, d := range a[0].L {
			if d.Null {
				return d, nil
			}
			l = append(l, d.L...)
		}
		return newMap(t.Fields[0].Type, l)
	}), nil
}

func bindMapConcat(name string, args []Expr) (Expr, error) {
	t, ok := CommonType(typesOf(args)...)
	if !ok || t.Kind != column.Map {
		return nil, errDataDiffTypes(name, typeNames(args))
	}
	return newScalar(name, castAll(args, t), t, func(a []column.Datum) (column.Datum, *Error) {
		var l []column.Datum
		for _, d := range a {
			l = append(l, d.L...)
		}
		return newMap(*t.Key, l)
	}), nil
}

func bindStrToMap(name string, b []Expr) (Expr, error) {
	// The default delimiters are a comma between entries and a colon after a key.
	for len(b) < 3 {
		b = append(b, textLiteral([3]string{"", ",", ":"}[len(b)]))
	}

	str := column.Of(column.String)
	return newRegexCall(name, b, mapType(str, str), b[1:], func(corrected bool) meteredFunc {
		return strToMap(newPatterns(name, b[1], corrected), newPatterns(name, b[2], corrected))
	}), nil
}

// strToMap returns the implementation of str_to_map for the delimiters between entries and after keys.
func strToMap(entries, keys patterns) meteredFunc {
	return func(c *Context, a []column.Datum) (column.Datum, *Error) {
		p, err := entries.of(c, a[1].S)
		if err != nil {
			return column.NullDatum, err
		}
		k, err := keys.of(c, a[2].S)
		if err != nil {
			return column.NullDatum, err
		}

		var l []column.Datum
		parts, err := regexpSplit(c, p, []column.Datum{a[0], a[1]})
		if err != nil {
			return column.NullDatum, err
		}
		for _, part := range parts.L {
			kv, err := regexpSplit(c, k, []column.Datum{part, a[2], column.I64(2)})
			if err != nil {
				return column.NullDatum, err
			}
			if len(kv.L) < 2 {
				kv.L = append(kv.L, column.NullDatum)
			}
			l = append(l, kv.L[0], kv.L[1])
		}
		return newMap(column.Of(column.String), l)
	}
}
