package text

import (
	"bytes"
	"encoding/hex"
	"math"
	"slices"
	"strconv"
	"strings"
	"time"

	"signalbox/engine/column"
	"signalbox/internal/civil"
	"signalbox/internal/zone"
)

// longScale is the scale from which a DECIMAL is treated as a numeric without a declared scale, and loses its trailing
// zeros.
const longScale = 12

// QuotientScale is the scale of a numeric that results from a division. PostgreSQL shows 16 to 20 digits of such a
// value.
const QuotientScale = 20

// AppendPostgres appends a value in PostgreSQL's text format. A TIMESTAMP is shown in the time zone loc, with its UTC
// offset.
func AppendPostgres(dst []byte, t column.Type, d column.Datum, loc *time.Location) []byte {
	switch t.Kind {
	case column.Boolean:
		return append(dst, "ft"[d.I&1])
	case column.Float:
		return appendPostgresFloat(dst, d.F, 32, 6)
	case column.Double:
		return appendPostgresFloat(dst, d.F, 64, 15)
	case column.Decimal:
		from := len(dst)
		dst = Append(dst, t, d)
		switch {
		case t.Scale == QuotientScale:
			return dst[:from+shownQuotient(dst[from:])]
		case t.Scale >= longScale:
			return dst[:from+len(bytes.TrimRight(bytes.TrimRight(dst[from:], "0"), "."))]
		}
		return dst
	case column.Binary:
		return hex.AppendEncode(append(dst, `\x`...), []byte(d.S))
	case column.Timestamp:
		at, _ := civil.FloorDivMod(d.I, civil.Second)
		offset := zone.Offset(loc, at)
		return appendOffset(appendPostgresTime(dst, d.I+offset*civil.Second), offset)
	case column.TimestampNTZ:
		return appendPostgresTime(dst, d.I)
	case column.IntervalDT:
		return appendPostgresInterval(dst, 0, d.I/civil.Day, d.I%civil.Day)
	case column.IntervalYM:
		return appendPostgresInterval(dst, d.I, 0, 0)
	case column.Array:
		return appendPostgresArray(dst, *t.Elem, d.L, loc)
	case column.Struct, column.Map:
		if t.IsCalendarInterval() {
			return appendPostgresInterval(dst, d.L[0].I, d.L[1].I, d.L[2].I)
		}
		return AppendJSON(dst, t, d)
	}
	return Append(dst, t, d)
}

// shownQuotient returns the length of a quotient's text without the trailing zeros that PostgreSQL omits. PostgreSQL
// computes four fewer digits after the point for every four digits before it.
func shownQuotient(text []byte) int {
	point := bytes.IndexByte(text, '.')
	whole := bytes.TrimPrefix(text[:point], []byte("-"))
	// Keep 16 decimals after one to four digits, 12 after five to eight, and so on. A quotient below 1 keeps all.
	least := point + 1 + max(0, 16-(len(whole)-1)/4*4)
	if string(whole) == "0" {
		least = len(text)
	}

	end := len(text)
	for end > least && text[end-1] == '0' {
		end--
	}
	return end
}

// appendPostgresFloat appends the shortest text that parses back to v, which is a float of the given number of bits. It
// uses an exponent for magnitudes below 1e-4, and from 10^digits on.
func appendPostgresFloat(dst []byte, v float64, bits, digits int) []byte {
	switch {
	case math.IsNaN(v):
		return append(dst, "NaN"...)
	case math.IsInf(v, 0):
		return append(dst, map[bool]string{true: "Infinity", false: "-Infinity"}[v > 0]...)
	case v == 0 && math.Signbit(v):
		return append(dst, "-0"...)
	}

	text := strconv.FormatFloat(v, 'e', -1, bits)
	if exp, _ := strconv.Atoi(text[strings.IndexByte(text, 'e')+1:]); exp < -4 || exp >= digits {
		return append(dst, text...)
	}
	return strconv.AppendFloat(dst, v, 'f', -1, bits)
}

func appendPostgresTime(dst []byte, us int64) []byte {
	days, rest := civil.FloorDivMod(us, civil.Day)
	return appendFraction(AppendClock(append(AppendDate(dst, days), ' '), rest), rest%civil.Second)
}

// appendFraction appends microseconds as the fraction of a second, without trailing zeros. It appends nothing for 0.
func appendFraction(dst []byte, us int64) []byte {
	if us == 0 {
		return dst
	}
	// Adding a million and dropping the leading 1 pads the number to six digits.
	return append(dst, strings.TrimRight("."+strconv.FormatInt(1_000_000+us, 10)[1:], "0")...)
}

// appendOffset appends a UTC offset, such as +02, -03:30 or +00:19:32.
func appendOffset(dst []byte, seconds int64) []byte {
	sign := byte('+')
	if seconds < 0 {
		sign = '-'
		seconds = -seconds
	}
	dst = append(dst, sign)

	two := func(v int64) { dst = append(dst, byte('0'+v/10), byte('0'+v%10)) }
	two(seconds / 3600)
	if rest := seconds % 3600; rest != 0 {
		dst = append(dst, ':')
		two(rest / 60)
		if rest%60 != 0 {
			dst = append(dst, ':')
			two(rest % 60)
		}
	}
	return dst
}

// appendPostgresInterval appends an interval, such as 1 year 2 mons 3 days 04:05:06.
func appendPostgresInterval(dst []byte, months, days, us int64) []byte {
	from := len(dst)
	minus := false // the previous part was negative, so a positive part needs an explicit sign
	part := func(v int64, unit string) {
		if v == 0 {
			return
		}
		if len(dst) > from {
			dst = append(dst, ' ')
		}
		if minus && v > 0 {
			dst = append(dst, '+')
		}
		dst = append(append(strconv.AppendInt(dst, v, 10), ' '), unit...)
		minus = v < 0
		if v != 1 {
			dst = append(dst, 's')
		}
	}

	part(months/12, "year")
	part(months%12, "mon")
	part(days, "day")

	// The time is omitted if it is zero, unless the whole interval is.
	if us == 0 && len(dst) > from {
		return dst
	}
	if len(dst) > from {
		dst = append(dst, ' ')
	}

	if us < 0 {
		dst = append(dst, '-')
		us = -us
	} else if minus {
		dst = append(dst, '+')
	}
	// AppendClock has only two digits for the hours. Write more hours here, and cut its "00" off.
	if hours := us / civil.Hour; hours > 99 {
		dst = strconv.AppendInt(dst, hours, 10)
		return appendFraction(append(dst, AppendClock(nil, us%civil.Hour)[2:]...), us%civil.Second)
	}
	return appendFraction(AppendClock(dst, us), us%civil.Second)
}

func appendPostgresArray(dst []byte, t column.Type, list []column.Datum, loc *time.Location) []byte {
	dst = append(dst, '{')
	for i, x := range list {
		if i > 0 {
			dst = append(dst, ',')
		}
		if x.Null {
			dst = append(dst, "NULL"...)
			continue
		}

		text := AppendPostgres(nil, t, x, loc)
		if t.Kind == column.Array || !needsArrayQuotes(text) {
			dst = append(dst, text...)
			continue
		}
		text = bytes.ReplaceAll(bytes.ReplaceAll(text, []byte(`\`), []byte(`\\`)), []byte(`"`), []byte(`\"`))
		dst = slices.Concat(dst, []byte{'"'}, text, []byte{'"'})
	}
	return append(dst, '}')
}

// needsArrayQuotes reports whether PostgreSQL quotes an array element that has this text.
func needsArrayQuotes(text []byte) bool {
	return len(text) == 0 || bytes.ContainsAny(text, "{},\"\\ \t\n\r\v\f") || strings.EqualFold(string(text), "NULL")
}
