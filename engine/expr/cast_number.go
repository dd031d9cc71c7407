package expr

import (
	"math"
	"math/big"
	"strconv"
	"strings"

	"signalbox/engine/column"
	"signalbox/engine/column/decimal"
)

var nanValue = math.NaN()

func itoa(n int) string { return strconv.Itoa(n) }

// convertNumber converts between numbers, and booleans to numbers.
func convertNumber(from, to column.Type) convFunc {
	switch {
	case to.Kind == column.Decimal:
		return numberToDecimal(from, to)
	case isFloating(to.Kind):
		return func(d column.Datum) (column.Datum, *Error) {
			f := asFloat(from, d)
			if to.Kind == column.Float {
				f = float64(float32(f))
			}
			return column.F64(f), nil
		}
	case isFloating(from.Kind):
		return func(d column.Datum) (column.Datum, *Error) { return floatToInt(from, to, d.F) }
	case from.Kind == column.Decimal:
		return func(d column.Datum) (column.Datum, *Error) { return decimalToInt(from, to, d.Dec) }
	}

	lo, hi := intRange(to.Kind)
	return func(d column.Datum) (column.Datum, *Error) {
		if d.I < lo || d.I > hi {
			return column.NullDatum, errCastOverflow(from, to, Text(from, d))
		}
		return column.I64(d.I), nil
	}
}

func asFloat(t column.Type, d column.Datum) float64 {
	switch {
	case isFloating(t.Kind):
		return d.F
	case t.Kind == column.Decimal:
		return decimal.Float(d.Dec, int(t.Scale))
	}
	return float64(d.I)
}

// floatToInt truncates f towards zero. NaN and values outside the range of the target type are an overflow.
func floatToInt(from, to column.Type, f float64) (column.Datum, *Error) {
	lo, hi := intRange(to.Kind)
	if !(math.Floor(f) <= float64(hi) && math.Ceil(f) >= float64(lo)) {
		return column.NullDatum, errCastOverflow(from, to, Text(from, column.F64(f)))
	}
	if f >= 1<<63 { // Java saturates
		return column.I64(math.MaxInt64), nil
	}
	return column.I64(int64(f)), nil
}

func decimalToInt(from, to column.Type, d column.Decimal128) (column.Datum, *Error) {
	v := decimal.Rescale(decimal.Big(d), int(from.Scale), 0, decimal.Down)
	lo, hi := intRange(to.Kind)
	if !v.IsInt64() || v.Int64() < lo || v.Int64() > hi {
		return column.NullDatum, errCastOverflow(from, to, decimal.Text(d, int(from.Scale)))
	}
	return column.I64(v.Int64()), nil
}

// numberToDecimal converts numbers and booleans to a decimal. NaN and infinities become NULL.
func numberToDecimal(from, to column.Type) convFunc {
	return func(d column.Datum) (column.Datum, *Error) {
		v := new(big.Int)
		scale := 0
		switch {
		case isFloating(from.Kind):
			if math.IsNaN(d.F) || math.IsInf(d.F, 0) {
				return column.NullDatum, nil
			}
			v, scale, _ = decimal.Parse(Text(from, d))
		case from.Kind == column.Decimal:
			v = decimal.Big(d.Dec)
			scale = int(from.Scale)
		default:
			v.SetInt64(d.I)
		}

		out, ok := decimal.Cast(v, scale, to)
		if !ok {
			return column.NullDatum, errOutOfRange(decimal.BigText(v, scale), to)
		}
		return column.Datum{Dec: out}, nil
	}
}

// trimAll removes what Java's String.trim and Spark's trimAll remove.
func trimAll(s string) string {
	return strings.TrimFunc(s, func(r rune) bool { return r <= ' ' || r == 0x7f })
}

// parseTo returns the conversion from a string to another type.
func parseTo(from, to column.Type) convFunc {
	one := textParser(to)
	return func(d column.Datum) (column.Datum, *Error) {
		out, ok, err := one(d.S)
		if err == nil && !ok {
			err = errCastInvalid(from, to, d.S)
		}
		return out, err
	}
}

// Parser returns a function that parses a string as CAST to t does, without the overhead of columns. Its ok is false if
// the string is malformed or out of range.
func Parser(t column.Type) (read func(text string) (d column.Datum, ok bool), err error) {
	if t.Kind == column.String {
		return func(s string) (column.Datum, bool) { return column.Str(s), true }, nil
	}
	if text := column.Of(column.String); !canCast(text, t) {
		return nil, analysisErr("DATATYPE_MISMATCH.CAST_WITHOUT_SUGGESTION", "42K09", "cannot cast %s to %s", text, t)
	}

	one := textParser(t)
	return func(s string) (column.Datum, bool) {
		d, ok, err := one(s)
		return d, ok && err == nil
	}, nil
}

// textParser returns the parser of a type. The parser returns false for a malformed string, and an error for a
// well-formed decimal that is out of range.
func textParser(to column.Type) func(s string) (column.Datum, bool, *Error) {
	simple := func(f func(s string) (column.Datum, bool)) func(string) (column.Datum, bool, *Error) {
		return func(s string) (column.Datum, bool, *Error) {
			d, ok := f(s)
			return d, ok, nil
		}
	}
	whole := func(f func(s string) (int64, bool)) func(string) (column.Datum, bool, *Error) {
		return func(s string) (column.Datum, bool, *Error) {
			v, ok := f(s)
			return column.I64(v), ok, nil
		}
	}

	switch to.Kind {
	case column.TinyInt, column.SmallInt, column.Int, column.BigInt:
		lo, hi := intRange(to.Kind)
		return whole(func(s string) (int64, bool) {
			v, ok := parseInt(s)
			return v, ok && v >= lo && v <= hi
		})
	case column.Float, column.Double:
		return simple(func(s string) (column.Datum, bool) {
			v, ok := parseDouble(s, to.Kind == column.Float)
			return column.F64(v), ok
		})
	case column.Boolean:
		return simple(parseBool)
	case column.Binary:
		return simple(func(s string) (column.Datum, bool) { return column.Str(s), true })
	case column.Decimal:
		return func(s string) (column.Datum, bool, *Error) {
			v, scale, ok := decimal.Parse(trimAll(s))
			if !ok {
				return column.NullDatum, false, nil
			}
			d, ok := decimal.Cast(v, scale, to)
			if !ok {
				return column.NullDatum, true, errOutOfRange(s, to)
			}
			return column.Datum{Dec: d}, true, nil
		}
	case column.Date:
		return whole(parseDate)
	case column.Timestamp, column.TimestampNTZ:
		return whole(func(s string) (int64, bool) { return parseTimestamp(s, to.Kind == column.Timestamp) })
	case column.Struct: // a calendar interval
		return simple(parseCalendar)
	case column.IntervalDT, column.IntervalYM:
		return whole(func(s string) (int64, bool) { return parseInterval(s, to) })
	}
	return simple(func(string) (column.Datum, bool) { return column.NullDatum, false })
}

func parseInt(s string) (int64, bool) {
	s = trimAll(s)
	if s == "" || strings.ContainsRune(s, '_') {
		return 0, false
	}
	v, err := strconv.ParseInt(s, 10, 64)
	return v, err == nil
}

// parseDouble reads what Java's Double.parseDouble reads, and Spark's extra spellings of infinity and NaN.
func parseDouble(s string, single bool) (float64, bool) {
	s = trimAll(s)
	if s == "" {
		return 0, false
	}
	switch strings.ToLower(s) {
	case "inf", "+inf", "infinity", "+infinity":
		return math.Inf(1), true
	case "-inf", "-infinity":
		return math.Inf(-1), true
	case "nan":
		return math.NaN(), true
	}

	// Reject spellings that only Go accepts, and remove Java's type suffix, as in 1.5d. In a hexadecimal number without
	// an exponent, d and f are digits.
	hex := strings.ContainsAny(s, "xX")
	if strings.ContainsRune(s, '_') || strings.ContainsAny(s, "iInN") {
		return 0, false
	}
	if last := s[len(s)-1]; !hex || strings.ContainsAny(s, "pP") {
		if last == 'd' || last == 'D' || last == 'f' || last == 'F' {
			s = s[:len(s)-1]
		}
	}

	// A range error is accepted, because an overflow is infinity in Java.
	size := 64
	if single {
		size = 32
	}
	v, err := strconv.ParseFloat(s, size)
	if err != nil {
		if ne, ok := err.(*strconv.NumError); !ok || ne.Err != strconv.ErrRange {
			return 0, false
		}
	}
	return v, true
}

func parseBool(s string) (column.Datum, bool) {
	switch strings.ToLower(trimAll(s)) {
	case "t", "true", "y", "yes", "1":
		return column.Bool(true), true
	case "f", "false", "n", "no", "0":
		return column.Bool(false), true
	}
	return column.NullDatum, false
}
