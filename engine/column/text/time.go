package text

import (
	"fmt"
	"strconv"
	"strings"

	"signalbox/engine/column"
	"signalbox/engine/column/decimal"
	"signalbox/internal/civil"
)

// Timestamp formats microseconds since the epoch as, for example, 2026-12-17T11:19:26.070000Z.
func Timestamp(us int64) string { return string(AppendTimestamp(make([]byte, 0, 32), us)) }

// AppendTimestamp appends what Timestamp returns.
func AppendTimestamp(dst []byte, us int64) []byte { return append(appendLocal(dst, us), 'Z') }

// appendLocal writes a date-time without its zone.
func appendLocal(dst []byte, us int64) []byte {
	day, rest := civil.FloorDivMod(us, civil.Day)
	dst = AppendClock(append(AppendDate(dst, day), 'T'), rest)
	us6 := uint32(rest % civil.Second)
	a := us6 / 10_000
	b := us6 / 100 % 100
	c := us6 % 100
	return append(dst, '.', tens(a), ones(a), tens(b), ones(b), tens(c), ones(c))
}

// appendNanos appends nanoseconds since the epoch as a timestamp with nine decimals.
func appendNanos(dst []byte, ns int64) []byte {
	us, rest := civil.FloorDivMod(ns, 1000)
	n := uint32(rest)
	return append(appendLocal(dst, us), byte('0'+n/100), tens(n%100), ones(n), 'Z')
}

// AppendDate writes days since 1970-01-01 as 2026-12-17. Years beyond four digits have a sign, as in Java.
func AppendDate(dst []byte, days int64) []byte {
	year, month, day := civil.Date(days)
	if year < 0 {
		dst = append(dst, '-')
		year = -year
	}

	m := uint32(month)
	d := uint32(day)
	if year > 9999 {
		if days > 0 {
			dst = append(dst, '+')
		}
		return append(strconv.AppendInt(dst, year, 10), '-', tens(m), ones(m), '-', tens(d), ones(d))
	}

	c := uint32(year) / 100
	y := uint32(year) % 100
	return append(dst, tens(c), ones(c), tens(y), ones(y), '-', tens(m), ones(m), '-', tens(d), ones(d))
}

// AppendClock writes microseconds since midnight as 11:19:26.
func AppendClock(dst []byte, us int64) []byte {
	all := uint32(us / civil.Second)
	h := all / 3600
	m := all / 60 % 60
	s := all % 60
	return append(dst, tens(h), ones(h), ':', tens(m), ones(m), ':', tens(s), ones(s))
}

// tens and ones are the digits of a number below 100.
func tens(v uint32) byte { return byte('0' + v/10) }
func ones(v uint32) byte { return byte('0' + v%10) }

// FieldSeparators has the separator that precedes each field of an interval, unless that field comes first. It is
// indexed by column.FieldYear and the other field constants.
var FieldSeparators = [...]string{"", "-", "", " ", ":", ":"}

// interval formats months or microseconds with the fields of the type t, as Spark does: INTERVAL '1 02:03:04' DAY TO
// SECOND.
func interval(t column.Type, v int64) string {
	from, to := t.IntervalFields()
	dst := []byte("INTERVAL '")
	rest := uint64(v)
	if v < 0 {
		dst = append(dst, '-')
		rest = -rest
	}

	for f := from; f <= to; f++ {
		if f > from {
			dst = append(dst, FieldSeparators[f]...)
		}
		n := rest / uint64(column.FieldSize(f))
		rest %= uint64(column.FieldSize(f))
		if n < 10 && f > column.FieldDay {
			dst = append(dst, '0')
		}
		dst = strconv.AppendUint(dst, n, 10)
	}

	if to == column.FieldSecond && rest != 0 {
		dst = append(dst, strings.TrimRight(fmt.Sprintf(".%06d", rest), "0")...)
	}
	return string(dst) + "' " + strings.ToUpper(strings.TrimPrefix(t.String(), "interval "))
}

// calendarInterval formats the units of an interval that are not zero, as in "1 years 2 days 3.5 seconds".
func calendarInterval(months, days, us int64) string {
	var parts []string
	add := func(n int64, unit string) {
		if n != 0 {
			parts = append(parts, strconv.FormatInt(n, 10)+" "+unit)
		}
	}

	add(months/12, "years")
	add(months%12, "months")
	add(days, "days")
	add(us/civil.Hour, "hours")
	add(us/civil.Minute%60, "minutes")
	if rest := us % civil.Minute; rest != 0 || len(parts) == 0 {
		parts = append(parts, strings.TrimRight(strings.TrimRight(decimal.Text(decimal.FromInt(rest), 6), "0"), ".")+" seconds")
	}
	return strings.Join(parts, " ")
}
