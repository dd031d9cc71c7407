package text

import (
	"encoding/binary"
	"math"
	"strings"
	"unicode/utf8"

	"signalbox/engine/column"
)

// AppendJSON appends a value as JSON. Numbers keep every digit, so a decoder must not convert them to doubles. A MAP
// becomes an object. Values for which JSON has no type, such as timestamps and NaN, become strings of their plain text.
func AppendJSON(dst []byte, t column.Type, d column.Datum) []byte {
	switch k := t.Kind; {
	case d.Null || k == column.Void:
		return append(dst, "null"...)
	case k == column.String:
		return AppendString(dst, d.S)
	case k == column.Boolean, k.IsNumeric() && !math.IsNaN(d.F) && !math.IsInf(d.F, 0),
		k.Storage() == column.StoreAny && !t.IsCalendarInterval():
		return Append(dst, t, d)
	}
	return append(Append(append(dst, '"'), t, d), '"') // The remaining types have no characters that need an escape.
}

// appendNested appends an array as a JSON array, and a struct or map as a JSON object.
func appendNested(dst []byte, t column.Type, d column.Datum) []byte {
	open := byte('{')
	shut := byte('}')
	if t.Kind == column.Array {
		open = '['
		shut = ']'
	}

	dst = append(dst, open)
	for i, v := range d.L {
		switch {
		case t.Kind == column.Map && i%2 == 0:
			dst = append(AppendString(comma(dst, i), Of(*t.Key, v)), ':')
			continue
		case t.Kind == column.Struct:
			dst = append(AppendString(comma(dst, i), t.Fields[i].Name), ':')
		case t.Kind == column.Array:
			dst = comma(dst, i)
		}
		dst = AppendJSON(dst, t.Member(i), v)
	}
	return append(dst, shut)
}

// comma appends a comma, unless i is 0.
func comma(dst []byte, i int) []byte {
	if i > 0 {
		return append(dst, ',')
	}
	return dst
}

// maxRowJSON limits the JSON of a refused row, in bytes.
const maxRowJSON = 1024

// RowJSON returns a refused row as a JSON object without its NULLs. If that is too long, the last columns are replaced
// by a marker.
func RowJSON(s *column.Schema, row []column.Datum) string {
	const cut = `"…":1`
	dst := []byte{'{'}
	for i, f := range s.Fields {
		if i >= len(row) || row[i].Null {
			continue
		}

		at := len(dst)
		// at-1 is 0 as long as dst has only the opening brace, so the first field gets no comma.
		dst = append(AppendString(comma(dst, at-1), f.Name), ':')
		dst = AppendJSON(dst, f.Type, row[i])
		if len(dst)+len(cut)+2 > maxRowJSON {
			dst = append(comma(dst[:at], at-1), cut...)
			break
		}
	}
	return string(append(dst, '}'))
}

const hexDigits = "0123456789abcdef"

// AppendString appends s as a JSON string; bytes that are not UTF-8 become U+FFFD.
func AppendString(dst []byte, s string) []byte {
	dst = append(dst, '"')
	for _, r := range s {
		switch {
		case r == '"' || r == '\\':
			dst = append(dst, '\\', byte(r))
		case r == '\n':
			dst = append(dst, '\\', 'n')
		case r < 0x20 || r == 0x7f:
			dst = append(dst, '\\', 'u', '0', '0', hexDigits[r>>4], hexDigits[r&15])
		default:
			dst = utf8.AppendRune(dst, r)
		}
	}
	return append(dst, '"')
}

// AppendCSV appends a value as a CSV field. NULL is an empty field.
func AppendCSV(dst []byte, t column.Type, d column.Datum) []byte {
	if d.Null || t.Kind == column.Void {
		return dst
	}
	if s := t.Kind.Storage(); s == column.StoreDict || s == column.StoreAny {
		return AppendField(dst, Of(t, d))
	}
	return Append(dst, t, d)
}

// IsFormula reports whether a spreadsheet may evaluate s as a formula instead of showing it. A leading apostrophe
// prevents that.
func IsFormula(s string) bool {
	startsLikeFormula := s != "" && s[0] <= '@' && strings.IndexByte("=+-@\t\r\n", s[0]) >= 0
	return startsLikeFormula && strings.Trim(s, "+-.0123456789") != ""
}

// AppendField appends s as a CSV field, quoted where RFC 4180 requires it. It also quotes the empty string, to
// distinguish it from NULL, and a string with white space at either end, which a reader might trim.
func AppendField(dst []byte, s string) []byte {
	if s != "" && !hasCSVSyntax(s) && s == strings.TrimSpace(s) {
		return append(dst, s...)
	}
	return AppendQuoted(dst, s)
}

// hasCSVSyntax reports whether s contains a comma, a quote or a line break. None of those bytes is greater than ',', so
// it first skips eight bytes at a time while all of them are.
func hasCSVSyntax(s string) bool {
	const lows, highs = 0x0101010101010101, 0x8080808080808080
	for ; len(s) >= 8; s = s[8:] {
		// The word-at-a-time test for "some byte is less than n": subtracting n from such a byte sets its high bit, and
		// &^w rules out the bytes in which that bit was set before.
		if w := binary.LittleEndian.Uint64([]byte(s[:8])); (w-lows*(','+1))&^w&highs != 0 {
			break
		}
	}
	for i := range len(s) {
		if c := s[i]; c == ',' || c == '"' || c == '\r' || c == '\n' {
			return true
		}
	}
	return false
}

// AppendQuoted appends s as a quoted CSV field, in which quotes are doubled.
func AppendQuoted(dst []byte, s string) []byte {
	return append(append(append(dst, '"'), strings.ReplaceAll(s, `"`, `""`)...), '"')
}
