// Package key parses and compares the key values that identify a device.
//
// A key is parsed once, as the declared type of its column, and is then passed around as that type's canonical string.
package key

import (
	"math"
	"math/big"
	"slices"
	"strconv"

	"signalbox/engine/column"
	"signalbox/engine/column/decimal"
	"signalbox/engine/column/text"
)

// Parse returns the canonical string for a value of type t. ok is false if the type has no such value.
func Parse(t column.Type, value string) (canonical string, ok bool) {
	switch {
	case t.Kind.IsIntegral():
		n, ok := parseInteger(value)
		return strconv.FormatInt(n, 10), ok
	case t.Kind == column.Double, t.Kind == column.Float:
		f, err := strconv.ParseFloat(value, 64)
		return text.Of(t, column.F64(f)), err == nil
	case t.Kind == column.Boolean:
		b, err := strconv.ParseBool(value)
		return strconv.FormatBool(b), err == nil
	case t.Kind == column.Decimal:
		return parseDecimal(t, value)
	}
	return value, true
}

// parseDecimal rejects a value that the type would round, because the rounded value is the key of another device.
func parseDecimal(t column.Type, value string) (string, bool) {
	n, scale, ok := decimal.Parse(value)
	if !ok {
		return "", false
	}
	if extra := scale - int(t.Scale); extra > 0 && new(big.Int).Rem(n, decimal.Pow10(extra)).Sign() != 0 {
		return "", false
	}
	d, ok := decimal.Cast(n, scale, t)
	return text.Of(t, column.Datum{Dec: d}), ok
}

// maxExact is the limit up to which a DOUBLE represents every integer exactly.
const maxExact = 1 << 53

// parseInteger parses an integer. It also accepts floating-point notation, such as 4711.0, up to maxExact.
func parseInteger(value string) (int64, bool) {
	if n, err := strconv.ParseInt(value, 10, 64); err == nil {
		return n, true
	}
	f, err := strconv.ParseFloat(value, 64)
	return int64(f), err == nil && f == math.Trunc(f) && math.Abs(f) <= maxExact
}

// Sent returns the string that a key value has if a device sends it as another kind, which the stream converts without
// loss. For example, the BIGINT 4711 may be sent as the DOUBLE 4711.0, and true as 1. If there is no such conversion,
// Sent returns value unchanged.
func Sent(value string, as column.Kind) string {
	n, whole := parseInteger(value)
	asInteger := strconv.FormatInt(n, 10)
	asDouble := text.Of(column.Of(column.Double), column.F64(float64(n)))

	switch {
	case as == column.Double && whole && value == asInteger && max(n, -n) <= maxExact:
		return asDouble
	case !as.IsIntegral():
		// The remaining conversions all give an integer, so none applies.
	case whole && value == asDouble:
		return asInteger
	case value == "true":
		return "1"
	case value == "false":
		return "0"
	}
	return value
}

// Forms returns the strings under which a key value may be stored: the value itself and, if it differs, the string that
// the value had while its column was of another numeric type.
func Forms(declared column.Kind, value string) []string {
	other := Sent(value, column.BigInt)
	if declared.IsIntegral() {
		other = Sent(value, column.Double)
	}
	if declared == column.String || other == value {
		return []string{value}
	}
	return []string{value, other}
}

// Match returns the rows in which each of the columns has the corresponding value. If columns is empty, no row matches.
func Match(b *column.Batch, columns []int, values []string) (rows []int32) {
	for i, at := range columns {
		c := b.Cols[at]
		if c == nil {
			return nil
		}

		// The first column selects the candidate rows, and each further column narrows them down.
		has := equals(c, values[i])
		if i > 0 {
			rows = slices.DeleteFunc(rows, func(row int32) bool { return !has(int(row)) })
		}
		for row := 0; i == 0 && row < b.Len; row++ {
			if has(row) {
				rows = append(rows, int32(row))
			}
		}
		if len(rows) == 0 {
			return nil
		}
	}
	return rows
}

// equals returns a predicate that reports whether a row of c has value as its canonical string.
func equals(c *column.Column, value string) func(row int) bool {
	switch {
	case c.Type.Kind == column.String:
		return func(row int) bool { return !c.IsNull(row) && c.Str(row) == value }
	case c.Type.Kind.IsIntegral():
		n, _ := parseInteger(value)
		canonical := strconv.FormatInt(n, 10) == value
		return func(row int) bool { return canonical && c.I64[row] == n && !c.IsNull(row) }
	}
	return func(row int) bool { return !c.IsNull(row) && text.Of(c.Type, c.Datum(row)) == value }
}
