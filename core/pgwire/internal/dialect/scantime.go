package dialect

import (
	"cmp"
	"strings"
	"time"
	"unicode"
	"unicode/utf8"

	"signalbox/engine/column/decimal"
	"signalbox/internal/civil"
)

// scanWidths lists the numeric patterns that to_timestamp accepts. The width is the most digits that a pattern reads if
// another numeric pattern follows it directly.
var scanWidths = map[string]int{
	"YYYY": 4, "YY": 2, "MM": 2, "DD": 2, "DDD": 3, "IYYY": 4, "IW": 2, "ID": 1,
	"HH24": 2, "HH12": 2, "HH": 2, "MI": 2, "SS": 2, "MS": 3, "US": 6, "TZH": 2, "TZM": 2,
}

// scanner reads the input of to_timestamp and to_date.
type scanner struct {
	rest string // the input that has not been read yet
	// values has the fields that have been read, by pattern. Variants share a key, such as MM for MON, and US for MS.
	// The key PM is present only for the 12-hour clock, where 1 means the afternoon.
	values map[string]int64
	west   bool // the UTC offset is negative
}

// scanTime implements to_timestamp and to_date with a format.
func scanTime(r row, a []datum) datum {
	s := &scanner{rest: a[0].S, values: map[string]int64{}}
	tokens := cached(r, a[1].S, timeTokens)
	for i, t := range tokens {
		var next token
		if i+1 < len(tokens) {
			next = tokens[i+1]
		}
		s.rest = strings.TrimLeft(s.rest, " ")
		if s.rest != "" {
			s.scan(t, next)
		}
	}

	wall := s.day() + s.clock()
	loc := r.Zone
	if hours, ok := s.values["TZH"]; ok {
		east := int(hours*3600 + s.values["TZM"]*60)
		if s.west {
			east = -east
		}
		loc = time.FixedZone("", east)
	}
	return fromWall(r.result, wall, loc)
}

// scan reads the input for the token t. The next token decides where a number ends, and whether a minus sign is a
// separator.
func (s *scanner) scan(t, next token) {
	switch t.pattern {
	case "":
		s.skip(t.literal, next.pattern == "TZH")
	case "MONTH", "MON":
		s.values["MM"] = 1 + s.name(t, 12, func(i int) string { return time.Month(i + 1).String() })
	case "DAY", "DY":
		s.name(t, 7, func(i int) string { return time.Weekday(i).String() })
	case "AM", "PM":
		s.values["PM"] = s.name(t, 2, func(i int) string { return []string{"AM", "PM"}[i] })
	case "TZH":
		s.west = s.rest[0] == '-'
		s.rest = strings.TrimLeft(s.rest, "+-")
		fallthrough
	default:
		s.number(t, scanWidths[next.pattern] != 0 && t.prefix == "")
	}
}

// skip consumes the input for literal text in the format. A separator matches any separator or nothing, and a letter or
// digit matches any letter or digit. With keepSign, a minus sign is left for the UTC offset.
func (s *scanner) skip(literal string, keepSign bool) {
	isWord := func(c rune) bool { return unicode.IsLetter(c) || unicode.IsDigit(c) }
	for _, want := range literal {
		have, size := utf8.DecodeRuneInString(s.rest)
		if keepSign && have == '-' {
			return
		}
		if isWord(want) == isWord(have) {
			s.rest = s.rest[size:]
		}
	}
}

func (s *scanner) fail(t token) {
	panic(failure(badDatetime, "invalid value %.20q for %q", s.rest, t.written))
}

// name reads one of n names, such as those of the months, and returns its index.
func (s *scanner) name(t token, n int, nameOf func(int) string) int64 {
	for i := range n {
		name := nameOf(i)
		if t.pattern == "MON" || t.pattern == "DY" {
			name = name[:3]
		}
		if len(s.rest) >= len(name) && strings.EqualFold(s.rest[:len(name)], name) {
			s.rest = s.rest[len(name):]
			return int64(i)
		}
	}
	s.fail(t)
	return 0
}

// number reads the digits of a numeric pattern. If fixed is set, it reads no more than the pattern's width.
func (s *scanner) number(t token, fixed bool) {
	width := scanWidths[t.pattern]
	if width == 0 || t.suffix != "" {
		panic(errPattern(t.written + t.suffix))
	}

	digits := len(s.rest) - len(strings.TrimLeft(s.rest, "0123456789"))
	if fixed {
		digits = min(digits, width)
	}
	if digits == 0 || digits > max(width, 4) {
		s.fail(t)
	}

	n := int64(atoi(s.rest[:digits]))
	switch t.pattern {
	case "MS", "US":
		s.values["US"] += n * decimal.SmallPow10(6-min(digits, width))
	case "YY":
		if digits <= 2 {
			n = 1970 + (n+30)%100 // two digits mean 1970 to 2069
		}
		s.values["YYYY"] = n
	case "HH", "HH12":
		s.values["HH24"] = n
		if n == 0 {
			s.fail(t)
		}
		s.values["PM"] += 0 // selects the 12-hour clock
	default:
		s.values[t.pattern] = n
	}
	s.rest = s.rest[digits:]
}

// day returns the wall time at which the scanned date starts.
func (s *scanner) day() int64 {
	v := s.values
	if v["IYYY"]+v["IW"]+v["ID"] != 0 {
		if v["IW"] == 0 || v["YYYY"]+v["MM"]+v["DD"]+v["DDD"] != 0 {
			panic(failure(badDatetime, "an ISO week date needs IYYY and IW, and cannot be mixed with YYYY, MM or DD"))
		}
		// 4 January is always in ISO week 1.
		monday := floorTo(midnight(v["IYYY"], 1, 4), 7*civil.Day, firstMonday)
		return monday + ((v["IW"]-1)*7+cmp.Or(v["ID"], 1)-1)*civil.Day
	}

	if v["DDD"] != 0 && v["DD"] == 0 {
		return midnight(v["YYYY"], 1, 1) + (v["DDD"]-1)*civil.Day
	}
	return midnight(v["YYYY"], int(cmp.Or(v["MM"], 1)), int(cmp.Or(v["DD"], 1)))
}

// clock returns the scanned time of day in µs.
func (s *scanner) clock() int64 {
	v := s.values
	hour := v["HH24"]
	if afternoon, ok := v["PM"]; ok {
		hour = hour24(hour, afternoon == 1)
	}

	if hour > 23 || v["SS"] > 59 || v["US"] >= civil.Second {
		panic(failure(datetimeOverflow, "date/time field value out of range"))
	}
	return clockMicros(hour, v["MI"], float64(v["SS"])) + v["US"]
}
