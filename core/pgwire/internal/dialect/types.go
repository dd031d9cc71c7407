package dialect

import (
	"cmp"
	"strings"
	"time"

	"signalbox/engine/column"
	"signalbox/engine/column/text"
	"signalbox/engine/sql"
)

// The PostgreSQL types that the engine lacks are represented as "marked" types: a string or struct with a mark in its
// otherwise unused Precision. The engine can therefore sort, group and join them without knowing about them. They exist
// only within a query.
var (
	jsonType  = column.Type{Kind: column.String, Precision: 1}
	jsonbType = column.Type{Kind: column.String, Precision: 2} // normalized text
	timeType  = column.Type{Kind: column.String, Precision: 3} // HH:MM:SS[.ffffff]

	// intervalType starts with the length, so that it sorts by length. Intervals that durationType can express use that
	// type instead, because it is much smaller.
	intervalType = column.Type{Kind: column.Struct, Precision: 2, Fields: []column.Field{
		{Name: "length", Type: durationType}, {Name: "months", Type: int8Type},
		{Name: "days", Type: int8Type}, {Name: "microseconds", Type: int8Type},
	}}
	// durationType counts every 24 hours as a day, as the difference of two timestamps does.
	durationType = column.Of(column.IntervalDT)

	int8Type    = column.Of(column.BigInt)
	textType    = column.Of(column.String)
	numericType = column.DecimalType(38, numericScale)
)

// numericScale is the number of decimals of a computed numeric whose scale PostgreSQL would choose per value.
const numericScale = 16

// objectMark is the Precision that marks a struct as an OID alias type.
const objectMark = 3

// objectType returns the type for an OID alias such as regclass: an OID that is displayed as a name. The name of its
// first field tells which alias it is.
func objectType(kind string) column.Type {
	fields := []column.Field{{Name: kind, Type: int8Type}, {Name: "name", Type: textType}}
	return column.Type{Kind: column.Struct, Precision: objectMark, Fields: fields}
}

func isObject(name string) bool { return strings.HasPrefix(name, "reg") && !isArray(name) }
func isArray(name string) bool  { return strings.HasSuffix(name, "[]") }
func isJSON(name string) bool   { return name == "json" || name == "jsonb" }

var markedTypes = map[string]column.Type{
	"json": jsonType, "jsonb": jsonbType, "time": timeType, "interval": intervalType, "numeric": numericType,
}

// Type returns the engine's type for the short name of a PostgreSQL type, such as int8 or text[].
func Type(name string) (column.Type, bool) {
	if elem, ok := strings.CutSuffix(name, "[]"); ok {
		t, ok := Type(elem)
		return column.ArrayOf(t), ok
	}

	if t, ok := markedTypes[name]; ok {
		return t, true
	}

	t, ok := sql.PostgresType(name)
	if ok && isObject(name) {
		t = objectType(name)
	}
	return t, ok && name != "timetz"
}

var kindNames = map[column.Kind]string{
	column.Void: "unknown", column.Boolean: "bool", column.TinyInt: "int2", column.SmallInt: "int2", column.Int: "int4",
	column.BigInt: "int8", column.Float: "float4", column.Double: "float8", column.Decimal: "numeric",
	column.Binary: "bytea", column.Date: "date", column.Timestamp: "timestamptz", column.TimestampNTZ: "timestamp",
	column.IntervalDT: "interval", column.IntervalYM: "interval",
}

// TypeName is the inverse of Type. A STRUCT or MAP is "record", and an untyped NULL is "unknown".
func TypeName(t column.Type) string {
	switch {
	case t.Kind == column.Array:
		return strings.TrimSuffix(TypeName(*t.Elem), "[]") + "[]"
	case t.Kind == column.String:
		return [...]string{"text", "json", "jsonb", "time"}[t.Precision]
	case t.Kind == column.Struct && t.Precision == objectMark:
		return t.Fields[0].Name
	case t.Kind == column.Struct && t.Precision != 0:
		return "interval"
	}
	return cmp.Or(kindNames[t.Kind], "record")
}

// AppendText appends PostgreSQL's text form of a value that is not NULL.
func AppendText(dst []byte, t column.Type, d column.Datum, zone *time.Location) []byte {
	if t.Kind.Storage() == column.StoreAny {
		t, d = displayType(t), displayValue(t, d)
	}
	return text.AppendPostgres(dst, t, d, zone)
}

// displayType replaces marked structs by engine types with the same text form.
func displayType(t column.Type) column.Type {
	switch {
	case t.Kind == column.Array:
		return column.ArrayOf(displayType(*t.Elem))
	case t.Kind != column.Struct:
		return t
	case t.Precision == objectMark:
		return textType
	case t.Precision != 0:
		return column.CalendarInterval()
	}

	fields := make([]column.Field, len(t.Fields))
	for i, f := range t.Fields {
		fields[i] = column.Field{Name: f.Name, Type: displayType(f.Type)}
	}
	return column.StructOf(fields...)
}

// displayValue converts a value of type t to displayType(t).
func displayValue(t column.Type, d datum) datum {
	switch {
	case d.Null || (t.Kind != column.Array && t.Kind != column.Struct):
		return d
	case t.Precision == objectMark:
		return d.L[1]
	case t.Precision == intervalType.Precision:
		return datum{L: d.L[1:]}
	}

	members := make([]datum, len(d.L))
	for i, m := range d.L {
		members[i] = displayValue(t.Member(i), m)
	}
	return datum{L: members}
}
