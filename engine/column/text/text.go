// Package text formats column values as plain text, JSON and CSV fields, and in PostgreSQL's text format. Everything
// that shows a value outside the engine uses it: sinks, the HTTP API, $rejected, the command line and alerts.
//
// Nothing is rounded, and a value looks the same wherever it is shown. CAST(x AS STRING) follows Spark instead, and is
// implemented in engine/expr.
package text

import (
	"encoding/base64"
	"math"
	"strconv"

	"signalbox/engine/column"
	"signalbox/engine/column/decimal"
)

// Of returns the plain text of a value, as Append writes it.
func Of(t column.Type, d column.Datum) string {
	if t.Kind == column.String && !d.Null {
		return d.S
	}
	if t.Kind == column.Timestamp && !d.Null {
		return Timestamp(d.I)
	}
	return string(Append(nil, t, d))
}

// Append writes a value as plain text:
//
//	BOOLEAN                true
//	DOUBLE, FLOAT          25.0, 1e+16, NaN, -Infinity: the shortest text that reads back as the same value, with a fraction
//	DECIMAL                12.00: every digit of its scale
//	STRING                 as it is
//	BINARY                 base64
//	DATE                   2026-12-17
//	TIMESTAMP              2026-12-17T11:19:26.070000Z: always UTC and six decimals, so that it sorts as time does
//	TIMESTAMP_NTZ          2026-12-17T11:19:26.070000
//	INTERVAL               INTERVAL '1 02:03:04' DAY TO SECOND, as Spark writes it
//	ARRAY, STRUCT, MAP     JSON
//	NULL                   NULL
func Append(dst []byte, t column.Type, d column.Datum) []byte {
	if d.Null {
		return append(dst, "NULL"...)
	}
	switch t.Kind {
	case column.Void:
		return append(dst, "NULL"...)
	case column.Boolean:
		return strconv.AppendBool(dst, d.I != 0)
	case column.Float, column.Double:
		return appendFloat(dst, d.F, t.Kind)
	case column.Decimal:
		return decimal.Append(dst, d.Dec, int(t.Scale))
	case column.String:
		return append(dst, d.S...)
	case column.Binary:
		return base64.StdEncoding.AppendEncode(dst, []byte(d.S))
	case column.Date:
		return AppendDate(dst, d.I)
	case column.Timestamp:
		return AppendTimestamp(dst, d.I)
	case column.TimestampNTZ:
		return appendLocal(dst, d.I)
	case column.TimestampNS:
		return appendNanos(dst, d.I)
	case column.IntervalDT, column.IntervalYM:
		return append(dst, interval(t, d.I)...)
	case column.Array, column.Struct, column.Map:
		if t.IsCalendarInterval() {
			return append(dst, calendarInterval(d.L[0].I, d.L[1].I, d.L[2].I)...)
		}
		return appendNested(dst, t, d)
	}
	return strconv.AppendInt(dst, d.I, 10)
}

// appendFloat keeps a fraction, so that a DOUBLE never looks like a BIGINT.
func appendFloat(dst []byte, v float64, kind column.Kind) []byte {
	size := math.Abs(v)
	bits := 64
	if kind == column.Float {
		bits = 32
	}

	switch {
	case math.IsNaN(v):
		return append(dst, "NaN"...)
	case math.IsInf(v, 1):
		return append(dst, "Infinity"...)
	case math.IsInf(v, -1):
		return append(dst, "-Infinity"...)
	case v != 0 && (size < 1e-5 || size >= 1e16):
		return strconv.AppendFloat(dst, v, 'e', -1, bits)
	}

	dst = strconv.AppendFloat(dst, v, 'f', -1, bits)
	if v == math.Trunc(v) {
		dst = append(dst, ".0"...)
	}
	return dst
}
