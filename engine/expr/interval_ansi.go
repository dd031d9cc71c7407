package expr

import (
	"math/big"
	"strings"

	"signalbox/engine/column"
	"signalbox/engine/column/decimal"
	"signalbox/engine/sql"
)

// An ANSI interval type names a range of fields, as in INTERVAL HOUR, INTERVAL DAY TO SECOND or INTERVAL YEAR TO MONTH.

// fieldWords holds the names of the interval fields, in the order of their numbers.
var fieldWords = [...]string{"YEAR", "MONTH", "DAY", "HOUR", "MINUTE", "SECOND"}

// parseInterval casts a string to the interval type t. The string holds the fields that t names, either alone or in a
// literal such as INTERVAL '…' HOUR TO SECOND.
func parseInterval(s string, t column.Type) (int64, bool) {
	s = trimAll(s)
	negative := false
	if rest, ok := cutWord(s, "INTERVAL"); ok {
		negative, rest = cutSign(rest)
		end := strings.LastIndexByte(rest, '\'')
		if end < 1 || rest[0] != '\'' || !strings.EqualFold("interval "+strings.Join(strings.Fields(rest[end+1:]), " "), t.String()) {
			return 0, false
		}
		s = rest[1:end]
	}

	// A sign outside the quotes and one inside cancel each other.
	inner, s := cutSign(s)
	from, to := t.IntervalFields()
	return sql.IntervalParts(s, from, to, negative != inner)
}

// cutWord removes a leading word, ignoring case, and the white space after it. It returns false unless s starts with
// the word and white space was trimmed from the rest.
func cutWord(s, word string) (string, bool) {
	if len(s) <= len(word) || !strings.EqualFold(s[:len(word)], word) {
		return s, false
	}
	rest := trimAll(s[len(word):])
	return rest, len(rest) < len(s)-len(word)
}

func cutSign(s string) (negative bool, rest string) {
	if s != "" && (s[0] == '-' || s[0] == '+') {
		return s[0] == '-', s[1:]
	}
	return false, s
}

// convertInterval converts between interval types, and between numbers and intervals. A number counts units of the
// interval's last field.
func convertInterval(from, to column.Type) convFunc {
	switch {
	case isInterval(from.Kind) && isInterval(to.Kind):
		_, last := to.IntervalFields()
		size := column.FieldSize(last)
		if last == column.FieldSecond {
			size = 1
		}
		return func(d column.Datum) (column.Datum, *Error) { return column.I64(d.I / size * size), nil }
	case isInterval(from.Kind):
		return intervalToNumber(from, to)
	}

	_, field := to.IntervalFields()
	size := big.NewInt(column.FieldSize(field))
	lo, hi := intRange(to.Kind)
	return func(d column.Datum) (column.Datum, *Error) {
		v := big.NewInt(d.I)
		if from.Kind == column.Decimal {
			v = decimal.Rescale(v.Mul(decimal.Big(d.Dec), size), int(from.Scale), 0, decimal.HalfUp)
		} else {
			v.Mul(v, size)
		}
		if !v.IsInt64() || v.Int64() < lo || v.Int64() > hi {
			return column.NullDatum, errCastOverflow(from, to, Text(from, d))
		}
		return column.I64(v.Int64()), nil
	}
}

// intervalToNumber converts an interval to the number of whole units of its last field. A DECIMAL keeps the fraction of
// a second.
func intervalToNumber(from, to column.Type) convFunc {
	_, field := from.IntervalFields()
	size := column.FieldSize(field)
	scale := 0
	if to.Kind == column.Decimal && field == column.FieldSecond {
		size = 1
		scale = 6
	}

	whole := convertNumber(column.Of(column.BigInt), to)
	return func(d column.Datum) (column.Datum, *Error) {
		v := d.I / size
		if to.Kind != column.Decimal {
			lo, hi := intRange(to.Kind)
			if v < lo || v > hi {
				return column.NullDatum, errCastOverflow(from, to, Text(from, d))
			}
			return whole(column.I64(v))
		}

		dec, ok := decimal.Cast(big.NewInt(v), scale, to)
		if !ok {
			return column.NullDatum, errOutOfRange(Text(from, d), to)
		}
		return column.Datum{Dec: dec}, nil
	}
}
