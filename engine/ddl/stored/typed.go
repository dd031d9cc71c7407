// Package stored converts result rows that are read back from a database. It parses the values that are stored as text,
// and converts stored values after a column has changed its type. It knows no particular database.
package stored

import (
	"encoding/base64"
	"encoding/json"
	"fmt"
	"slices"
	"strings"

	"signalbox/engine/column"
	"signalbox/engine/expr"
)

// Typed converts the columns of a batch to the types of a schema. A column of another type must hold the text that
// package text has written.
func Typed(b *column.Batch, s *column.Schema) (*column.Batch, error) {
	out := &column.Batch{Schema: s, Len: b.Len, Cols: slices.Clone(b.Cols)}
	for i, f := range s.Fields {
		if b.Cols[i] == nil || b.Cols[i].Type.Equal(f.Type) {
			continue
		}
		var err error
		if out.Cols[i], err = convert(b, i, f.Type); err != nil {
			return nil, fmt.Errorf("stored column %s of %s: %w", f.Name, s.Name, err)
		}
	}
	return out, nil
}

// convert parses one text column of a batch as the type t.
func convert(b *column.Batch, ordinal int, t column.Type) (*column.Column, error) {
	texts := b.Cols[ordinal]
	if !isJSON(t) && t.Kind != column.Void {
		cast, err := expr.Cast(expr.NewColumn(ordinal, "", texts.Type), t, true)
		if err != nil {
			return nil, err
		}
		return cast.Eval(expr.NewContext(), b, nil), nil
	}

	out := column.New(t, b.Len)
	for row := range b.Len {
		if texts.IsNull(row) {
			out.AppendNull()
			continue
		}
		value, err := parse(texts.Str(row), t)
		if err != nil {
			return nil, err
		}
		out.Append(value)
	}
	return out, nil
}

// isJSON reports whether values of a type are stored as JSON, as arrays, maps and structs are.
func isJSON(t column.Type) bool {
	return t.Kind.Storage() == column.StoreAny && !t.IsCalendarInterval()
}

// parse is the inverse of text.Of.
func parse(text string, t column.Type) (column.Datum, error) {
	switch {
	case t.Kind == column.String:
		return column.Str(text), nil
	case t.Kind == column.Binary:
		data, err := base64.StdEncoding.DecodeString(text)
		return column.Str(string(data)), err
	case isJSON(t):
		dec := json.NewDecoder(strings.NewReader(text))
		dec.UseNumber()
		return decode(dec, t)
	}

	cast, err := expr.Cast(expr.NewLiteral(column.Of(column.String), column.Str(text)), t, false)
	if err != nil {
		return column.NullDatum, err
	}
	return expr.EvalDatum(cast)
}

// decode reads the next JSON value as the type t. Struct fields are matched by name, because the row may be older than
// the table's definition.
func decode(dec *json.Decoder, t column.Type) (column.Datum, error) {
	token, err := dec.Token()
	if err != nil || token == nil {
		return column.NullDatum, err
	}

	if _, opens := token.(json.Delim); !opens {
		if _, quoted := token.(string); isJSON(t) && !quoted {
			return column.NullDatum, fmt.Errorf("%v is not a value of type %s", token, t)
		}
		return parse(fmt.Sprint(token), t)
	}

	// The token opens an array or an object. A struct starts with NULL in all fields, and other types start empty.
	if !isJSON(t) {
		return column.NullDatum, fmt.Errorf("a nested value is not of type %s", t)
	}
	values := slices.Repeat([]column.Datum{column.NullDatum}, len(t.Fields))
	for dec.More() && err == nil {
		if t.Kind == column.Struct {
			err = decodeField(dec, t, values)
			continue
		}
		var value column.Datum
		value, err = decode(dec, t.Member(len(values)))
		values = append(values, value)
	}

	// Consume the closing delimiter.
	if err == nil {
		_, err = dec.Token()
	}
	return column.Datum{L: values}, err
}

// decodeField reads one field of a JSON object into values. It skips a field that the struct type t does not have.
func decodeField(dec *json.Decoder, t column.Type, values []column.Datum) error {
	name, err := dec.Token()
	if err != nil {
		return err
	}

	i := slices.IndexFunc(t.Fields, func(f column.Field) bool { return f.Name == name })
	if i < 0 {
		return dec.Decode(new(json.RawMessage))
	}
	values[i], err = decode(dec, t.Fields[i].Type)
	return err
}
