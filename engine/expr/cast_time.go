package expr

import (
	"math"
	"math/big"
	"math/bits"
	"strings"
	"time"

	"signalbox/engine/column"
	"signalbox/engine/column/decimal"
	"signalbox/engine/column/text"
	"signalbox/internal/civil"
	zonedb "signalbox/internal/zone"
)

// microsOf converts days and a remainder in µs to microseconds. It returns false on overflow.
func microsOf(days, rest int64) (int64, bool) {
	hi, lo := bits.Mul64(absU(days), civil.Day)
	if hi != 0 || lo > math.MaxInt64 {
		return 0, false
	}

	v := int64(lo)
	if days < 0 {
		v = -v
	}
	return intOp('+', v, rest)
}

// digitsAt parses at most the given number of leading digits of s, and returns their value and their count.
func digitsAt(s string, most int) (v int64, n int) {
	for n < len(s) && n < most && isDigit(s[n]) {
		v = v*10 + int64(s[n]-'0')
		n++
	}
	return v, n
}

// dateFields parses [+-]yyyy[-[m]m[-[d]d]] at the start of s. parts is the number of fields that were present, and rest
// is the remaining input. A missing month or day is 1.
func dateFields(s string) (y int64, m, d, parts int, rest string, ok bool) {
	neg := false
	if s != "" && (s[0] == '+' || s[0] == '-') {
		neg = s[0] == '-'
		s = s[1:]
	}

	y, n := digitsAt(s, 7)
	if n < 4 {
		return 0, 0, 0, 0, "", false
	}
	if neg {
		y = -y
	}

	m = 1
	d = 1
	s = s[n:]
	parts = 1
	for _, p := range []*int{&m, &d} {
		if s == "" || s[0] != '-' {
			break
		}
		v, n := digitsAt(s[1:], 3)
		if n < 1 || n > 2 {
			return 0, 0, 0, 0, "", false
		}
		*p = int(v)
		s = s[1+n:]
		parts++
	}
	return y, m, d, parts, s, civil.Valid(y, m, d)
}

// parseDate reads a DATE as Spark's cast does: yyyy[-[m]m[-[d]d[( |T)anything]]].
func parseDate(s string) (int64, bool) {
	y, m, d, parts, rest, ok := dateFields(trimAll(s))
	if !ok || (rest != "" && !startsTimeOfDay(parts, rest)) {
		return 0, false
	}
	days := civil.Days(y, m, d)
	return days, days >= math.MinInt32 && days <= math.MaxInt32
}

// startsTimeOfDay reports whether a date with the given number of fields is complete and is followed by a space or a T.
// rest must not be empty.
func startsTimeOfDay(parts int, rest string) bool {
	return parts >= 3 && (rest[0] == ' ' || rest[0] == 'T')
}

// parseTimestamp parses a date, an optional time and an optional zone as Spark's cast does, and returns microseconds.
// If zoned is false, a zone must still be valid but does not shift the result.
func parseTimestamp(s string, zoned bool) (int64, bool) {
	y, m, d, parts, rest, ok := dateFields(trimAll(s))
	if !ok {
		return 0, false
	}

	days := civil.Days(y, m, d)
	if rest == "" {
		return microsOf(days, 0)
	}
	if !startsTimeOfDay(parts, rest) {
		return 0, false
	}

	us, zone, ok := clockFields(rest[1:])
	if !ok {
		return 0, false
	}

	v, ok := microsOf(days, us)
	zone = strings.TrimSpace(zone)
	if !ok || zone == "" || !zoned { // TIMESTAMP_NTZ ignores a zone
		if ok && zone != "" {
			_, ok = zoneOffset(zone, v)
		}
		return v, ok
	}

	off, ok := zoneOffset(zone, v)
	if !ok {
		return 0, false
	}
	return intOp('-', v, off)
}

// clockFields parses [h]h[:[m]m[:[s]s[.fraction]]] at the start of s. It returns the microseconds since midnight and
// the remaining input.
func clockFields(s string) (us int64, rest string, ok bool) {
	limits := [3]int64{23, 59, 59}
	units := [3]int64{civil.Hour, civil.Minute, civil.Second}
	for i := range 3 {
		v, n := digitsAt(s, 3)
		if n < 1 || n > 2 || v > limits[i] {
			return 0, "", false
		}
		us += v * units[i]
		s = s[n:]
		if i < 2 {
			if s == "" || s[0] != ':' {
				return us, s, true
			}
			s = s[1:]
		}
	}

	if s != "" && s[0] == '.' {
		s = s[1:]
		scale := int64(civil.Second / 10)
		for s != "" && isDigit(s[0]) {
			us += int64(s[0]-'0') * scale
			scale /= 10
			s = s[1:]
		}
	}
	return us, s, true
}

// zoneOffset returns the offset from UTC, in µs, of a zone at a local time in µs.
func zoneOffset(zone string, local int64) (int64, bool) {
	if off, ok := fixedOffset(zone); ok {
		return off, true
	}
	loc, ok := location(zone, newestLevel)
	if !ok {
		return 0, false
	}

	sec := civil.FloorDiv(local, civil.Second)
	return (sec - zonedb.Moment(loc, sec)) * civil.Second, true
}

// location resolves a fixed offset or a region such as Europe/Helsinki, with the time zone data of the given feature
// level. It does not accept Go's "Local".
func location(zone string, level int) (*time.Location, bool) {
	if zone == "" || zone == "Local" || len(zone) > 64 {
		return nil, false
	}

	if off, ok := fixedOffset(zone); ok {
		return time.FixedZone(zone, int(off/civil.Second)), true
	}

	if c := zone[0] | 32; c < 'a' || c > 'z' { // a region starts with a letter
		return nil, false
	}
	if level == 0 { // see newestLevel
		return zonedb.Find(zone)
	}
	return zonedb.At(level, zone)
}

// fixedOffset reads Z, UTC, GMT, UT and [UTC|GMT|UT](+|-)h[h][[:]mm[[:]ss]] as µs.
func fixedOffset(zone string) (int64, bool) {
	for _, p := range []string{"UTC", "GMT", "UT"} {
		if rest, ok := strings.CutPrefix(zone, p); ok {
			zone = rest
			break
		}
	}
	if zone == "" || zone == "Z" {
		return 0, true
	}

	neg := zone[0] == '-'
	if !neg && zone[0] != '+' {
		return 0, false
	}

	// Parse the hours, minutes and seconds.
	z := zone[1:]
	var f [3]int64
	for i := range f {
		if z == "" {
			break
		}
		if i > 0 && z[0] == ':' {
			z = z[1:]
		}
		v, n := digitsAt(z, 2)
		if n == 0 || (i > 0 && n != 2) {
			return 0, false
		}
		f[i] = v
		z = z[n:]
	}
	if z != "" || f[0] > 18 || f[1] > 59 || f[2] > 59 {
		return 0, false
	}

	us := f[0]*civil.Hour + f[1]*civil.Minute + f[2]*civil.Second
	if us > 18*civil.Hour {
		return 0, false
	}
	if neg {
		us = -us
	}
	return us, true
}

// convertDatetime converts between dates, timestamps and numbers.
func convertDatetime(from, to column.Type) convFunc {
	f := from.Kind
	t := to.Kind
	switch {
	case t == column.Date:
		return func(d column.Datum) (column.Datum, *Error) { return column.I64(civil.FloorDiv(d.I, civil.Day)), nil }
	case f == column.Date && isDatetime(t):
		return func(d column.Datum) (column.Datum, *Error) {
			v, ok := microsOf(d.I, 0)
			if !ok {
				return column.NullDatum, errDatetimeOverflow("date " + text.Of(from, d) + " is outside the range of a timestamp")
			}
			return column.I64(v), nil
		}
	case isDatetime(f) && isDatetime(t):
		return func(d column.Datum) (column.Datum, *Error) { return d, nil }
	case isDatetime(f):
		return timestampToNumber(from, to)
	}
	return numberToTimestamp(from, to)
}

// timestampToNumber converts a timestamp to seconds since 1970. Integer targets round down.
func timestampToNumber(from, to column.Type) convFunc {
	double := column.Of(column.Double)
	bigint := column.Of(column.BigInt)
	return func(d column.Datum) (column.Datum, *Error) {
		if to.Kind == column.Decimal {
			dec, ok := decimal.Cast(big.NewInt(d.I), 6, to)
			if !ok {
				return column.NullDatum, errOutOfRange(decimal.BigText(big.NewInt(d.I), 6), to)
			}
			return column.Datum{Dec: dec}, nil
		}

		if isFractional(to.Kind) {
			return converter(double, to)(column.F64(float64(d.I) / civil.Second))
		}

		out, err := converter(bigint, to)(column.I64(civil.FloorDiv(d.I, civil.Second)))
		if err != nil {
			err = errCastOverflow(from, to, timestampText(d.I))
		}
		return out, err
	}
}

// numberToTimestamp converts seconds since 1970 to a timestamp.
func numberToTimestamp(from, to column.Type) convFunc {
	return func(d column.Datum) (column.Datum, *Error) {
		switch {
		case isFloating(from.Kind):
			if math.IsNaN(d.F) || math.IsInf(d.F, 0) {
				return column.NullDatum, errCastInvalid(from, to, Text(from, d))
			}
			us := d.F * civil.Second
			if !(us >= math.MinInt64 && us < math.MaxInt64) {
				return column.NullDatum, errCastOverflow(from, to, Text(from, d))
			}
			return column.I64(int64(us)), nil

		case from.Kind == column.Decimal:
			v := decimal.Rescale(decimal.Big(d.Dec), int(from.Scale), 6, decimal.Down)
			if !v.IsInt64() {
				return column.NullDatum, errDatetimeOverflow("decimal seconds")
			}
			return column.I64(v.Int64()), nil
		}

		v, ok := mulInt(d.I, civil.Second)
		if !ok { // Java's TimeUnit saturates
			v = math.MaxInt64
			if d.I < 0 {
				v = math.MinInt64
			}
		}
		return column.I64(v), nil
	}
}

// saturate converts a double as Java's (long) does: NaN becomes 0, and values out of range become the nearest limit.
func saturate(f float64) int64 {
	switch {
	case f != f:
		return 0
	case f >= 1<<63:
		return math.MaxInt64
	case f < -1<<63:
		return math.MinInt64
	}
	return int64(f)
}
