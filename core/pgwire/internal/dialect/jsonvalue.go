package dialect

import (
	"bytes"
	"cmp"
	"encoding/json"
	"maps"
	"math"
	"slices"
	"strings"

	"signalbox/engine/column"
	"signalbox/engine/column/decimal"
	"signalbox/engine/column/text"
)

func parseJSON(t column.Type, s string) datum {
	if !json.Valid([]byte(s)) {
		panic(failure(badText, "invalid input syntax for type json: %.80q", s))
	}
	return jsonValue(t, []byte(s))
}

// jsonValue returns a value of type json or jsonb for a text that is valid JSON. A jsonb is normalized.
func jsonValue(t column.Type, valid []byte) datum {
	if t.Equal(jsonbType) {
		valid = appendJSONB(nil, decodeJSON(string(valid)))
	}
	return column.Str(string(valid))
}

func checkJSON(err error) {
	if err != nil {
		panic(failure(badText, "invalid json: %v", err))
	}
}

func decodeJSON(s string) (v any) {
	d := json.NewDecoder(strings.NewReader(s))
	d.UseNumber()
	checkJSON(d.Decode(&v))
	return v
}

// appendJSONB appends a decoded value in the normal form of jsonb. Keys are unique, and sorted by length and then by
// bytes. Numbers are written without an exponent, unless it has more than two digits.
func appendJSONB(dst []byte, v any) []byte {
	switch v := v.(type) {
	case map[string]any:
		keys := slices.SortedFunc(maps.Keys(v), func(a, b string) int { return cmp.Or(len(a)-len(b), strings.Compare(a, b)) })
		return appendList(dst, "{", ", ", "}", len(keys), func(dst []byte, i int) []byte {
			return appendJSONB(append(text.AppendString(dst, keys[i]), ": "...), v[keys[i]])
		})
	case []any:
		return appendList(dst, "[", ", ", "]", len(v), func(dst []byte, i int) []byte { return appendJSONB(dst, v[i]) })
	case string:
		return text.AppendString(dst, v)
	case json.Number:
		if _, exponent, ok := strings.Cut(strings.ToLower(string(v)), "e"); ok && len(strings.TrimLeft(exponent, "+-")) <= 2 {
			if n, scale, ok := decimal.Parse(string(v)); ok {
				return append(dst, decimal.BigText(decimal.Rescale(n, scale, max(scale, 0), decimal.Down), max(scale, 0))...)
			}
		}
		return append(dst, v...)
	}

	word, _ := json.Marshal(v) // true, false or null
	return append(dst, word...)
}

func appendList(dst []byte, open, separator, end string, n int, item func(dst []byte, i int) []byte) []byte {
	dst = append(dst, open...)
	for i := range n {
		if i > 0 {
			dst = append(dst, separator...)
		}
		dst = item(dst, i)
	}
	return append(dst, end...)
}

// appendJSON appends a value as to_json formats it.
func (b *binder) appendJSON(dst []byte, t column.Type, d datum) []byte {
	name := TypeName(t)
	switch {
	case d.Null:
		return append(dst, "null"...)
	case isJSON(name):
		return append(dst, d.S...)
	case name == "bool" || t.Kind == column.Map:
		return text.AppendJSON(dst, t, d)
	case isArray(name):
		return appendList(dst, "[", ",", "]", len(d.L), func(dst []byte, i int) []byte {
			return b.appendJSON(dst, *t.Elem, d.L[i])
		})
	case name == "record":
		return appendList(dst, "{", ",", "}", len(d.L), func(dst []byte, i int) []byte {
			return b.appendJSON(append(text.AppendString(dst, t.Fields[i].Name), ':'), t.Fields[i].Type, d.L[i])
		})
	case t.Kind.IsNumeric() && !math.IsNaN(d.F) && !math.IsInf(d.F, 0):
		return AppendText(dst, t, d, b.Zone)
	}

	// All other values become strings. Timestamps are in ISO 8601, with a T and with the minutes of their offset.
	s := AppendText(nil, t, d, b.Zone)
	if isDatetime(t) {
		s = bytes.Replace(s, []byte(" "), []byte("T"), 1)
	}
	if name == "timestamptz" && s[len(s)-3] != ':' {
		s = append(s, ":00"...)
	}
	return text.AppendString(dst, string(s))
}

// appendPair appends the key pair[0] and the value pair[1] as a field of a JSON object.
func (b *binder) appendPair(dst []byte, keyType, valueType column.Type, pair []datum) []byte {
	name := TypeName(keyType)
	composite := isArray(name) || isJSON(name) || name == "record"
	if pair[0].Null || composite {
		panic(failure(badParameter, "the key of a JSON object must be a scalar and not null"))
	}

	key := b.appendJSON(nil, keyType, pair[0])
	if key[0] != '"' {
		key = text.AppendString(nil, string(key))
	}
	return b.appendJSON(append(append(dst, key...), " : "...), valueType, pair[1])
}

// jsonKind returns the type of a valid JSON text, as json_typeof names it.
func jsonKind(s string) string {
	switch strings.TrimSpace(s)[0] {
	case '{':
		return "object"
	case '[':
		return "array"
	case '"':
		return "string"
	case 't', 'f':
		return "boolean"
	case 'n':
		return "null"
	}
	return "number"
}

// jsonMembers splits a JSON object or array into its keys and the texts of its values. An array has no keys. It fails
// unless the text is of the given kind.
func (r row) jsonMembers(s, kind string) (keys, values []string) {
	if jsonKind(s) != kind {
		panic(failure(badParameter, "%s needs a JSON %s, and this is of type %s", r.f.Name, kind, jsonKind(s)))
	}

	r.charge(4 * int64(len(s)))
	d := json.NewDecoder(strings.NewReader(s))
	_, err := d.Token()
	checkJSON(err)

	for d.More() {
		if kind == "object" {
			key, err := d.Token()
			checkJSON(err)
			keys = append(keys, key.(string))
		}
		var value json.RawMessage
		checkJSON(d.Decode(&value))
		r.charge(datumBytes)
		values = append(values, string(value))
	}
	return keys, values
}

// jsonAs returns a part of a document as a value of type t. As text, a JSON string loses its quotes, and a JSON null
// becomes NULL.
func jsonAs(t column.Type, s string) datum {
	switch {
	case s == "" || (t.Equal(textType) && jsonKind(s) == "null"):
		return null
	case t.Equal(textType) && jsonKind(s) == "string":
		return column.Str(decodeJSON(s).(string))
	}
	return column.Str(s)
}
