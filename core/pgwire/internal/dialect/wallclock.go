package dialect

import (
	"math"
	"regexp"
	"strconv"
	"strings"
	"time"

	"signalbox/engine/column"
	"signalbox/engine/column/text"
	"signalbox/internal/civil"
	"signalbox/internal/zone"
)

// A wall time is what a local clock shows, in microseconds since 1970-01-01 00:00 on that clock.

// instantType is the engine's type for timestamptz.
var instantType = column.Of(column.Timestamp)

// toWall returns the wall time of a date or timestamp. loc applies only to a timestamptz.
func toWall(t column.Type, d datum, loc *time.Location) int64 {
	switch t.Kind {
	case column.Date:
		return midnight(civil.Date(d.I))
	case column.Timestamp:
		return d.I + zone.Offset(loc, civil.FloorDiv(d.I, civil.Second))*civil.Second
	}
	return d.I
}

// fromWall is the inverse of toWall. If a wall time occurs twice because the clocks were set back, it takes the second
// occurrence, as PostgreSQL does.
func fromWall(t column.Type, wall int64, loc *time.Location) datum {
	checkTimestamp(wall)
	switch {
	case t.Kind == column.Date:
		return column.I64(civil.FloorDiv(wall, civil.Day))
	case t.Kind == column.Timestamp && loc != time.UTC:
		seconds, fraction := civil.FloorDivMod(wall, civil.Second)
		return column.I64(zone.Again(loc, seconds)*civil.Second + fraction)
	}
	return column.I64(wall)
}

// inUTC reports whether values of a timestamp type are their own wall time.
func (b *binder) inUTC(t column.Type) bool { return t.Kind != column.Timestamp || b.Zone == time.UTC }

const maxYear = 140_000

// checkTimestamp returns its argument, and fails if that is outside the supported range.
func checkTimestamp(us int64) int64 {
	const yearOne = -719_162 * civil.Day
	if us < yearOne || us >= maxMicros {
		panic(failure(datetimeOverflow, "timestamp out of range; the years 1 to %d are supported", maxYear))
	}
	return us
}

// midnight returns the wall time at which a date starts. It fails for an invalid date.
func midnight(year int64, month, day int) int64 {
	if year < 1 || year > maxYear || !civil.Valid(year, month, day) {
		panic(failure(datetimeOverflow, "date out of range: %d-%02d-%02d", year, month, day))
	}
	return civil.Days(year, month, day) * civil.Day
}

// clockMicros returns a time of day in µs since midnight. It accepts 24:00:00 and a 60th second.
func clockMicros(hour, minute int64, second float64) int64 {
	us := hour*civil.Hour + minute*civil.Minute + int64(math.RoundToEven(second*1e6))
	validMinute := minute >= 0 && minute < 60
	validSecond := second >= 0 && second <= 60
	valid := hour >= 0 && validMinute && validSecond
	if !valid || us > civil.Day {
		panic(failure(datetimeOverflow, "time out of range: %d:%02d:%02g", hour, minute, second))
	}
	return us
}

// timeOfDay returns the time of day of a wall time, as a value of type time.
func timeOfDay(wall int64) datum {
	_, us := civil.FloorDivMod(wall, civil.Day)
	return timeText(us)
}

// timeText converts µs since midnight to a value of type time.
func timeText(us int64) datum {
	out := string(text.AppendClock(nil, us))
	if fraction := us % civil.Second; fraction != 0 {
		// Adding a second and dropping its digit pads the fraction to six digits.
		out += strings.TrimRight("."+strconv.FormatInt(civil.Second+fraction, 10)[1:], "0")
	}
	return column.Str(out)
}

// clockPattern matches a time of day. Its four groups are the hour, the minute, the second, and am or pm.
const clockPattern = `(\d\d?):(\d\d?)(?::(\d\d?(?:\.\d*)?))?\s*([ap]m\b)?`

var (
	timeSyntax = regexp.MustCompile(`(?i)^(?:\d+-\d+-\d+[ t])?` + clockPattern + `(?:z|[+-][\d:]+)?$`)

	// In datetimeSyntax, groups 1 to 3 are a date with separators, and groups 4 to 6 one without. Groups 7 to 10 are
	// those of clockPattern, and group 11 is a UTC offset or a time zone.
	datetimeSyntax = regexp.MustCompile(`(?i)^(?:(\d{4,6})[-/](\d\d?)[-/](\d\d?)|(\d{4})(\d\d)(\d\d))` +
		`(?:(?:t|\s+)` + clockPattern + `)?\s*([a-z+-].*)?$`)

	// The groups of offsetSyntax are the sign, hours, minutes and seconds.
	offsetSyntax = regexp.MustCompile(`^([+-]?)(\d\d??)(?::?([0-5]\d))?(?::([0-5]\d))?$`)
)

// TimeMicros returns the microseconds since midnight of a value of type time.
func TimeMicros(s string) int64 {
	m := timeSyntax.FindStringSubmatch(strings.TrimSpace(s))
	if m == nil {
		panic(failure(badDatetime, "invalid input syntax for type time: %.80q; write 14:30:00", s))
	}
	return matchedClock(m[1:])
}

// matchedClock converts the four groups of clockPattern to µs since midnight.
func matchedClock(m []string) int64 {
	hour := int64(atoi(m[0]))
	if m[3] != "" {
		hour = hour24(hour, strings.EqualFold(m[3], "pm"))
	}
	second, _ := strconv.ParseFloat(m[2], 64)
	return clockMicros(hour, int64(atoi(m[1])), second)
}

func hour24(hour int64, afternoon bool) int64 {
	if hour > 12 {
		panic(failure(badDatetime, "hour %d is invalid for the 12-hour clock", hour))
	}
	if afternoon {
		return hour%12 + 12
	}
	return hour % 12
}

var relativeDays = map[string]int64{"yesterday": -1, "today": 0, "tomorrow": 1}

// parseDatetime parses a date or timestamp. If the text has no offset or time zone, it is in the session's time zone.
func (b *binder) parseDatetime(t column.Type, s string) datum {
	s = strings.TrimSpace(s)
	m := datetimeSyntax.FindStringSubmatch(s)
	if m == nil {
		return b.namedDatetime(t, s)
	}

	// Only one form of the date has matched. The groups of the other are empty, so concatenation selects the right
	// ones.
	wall := midnight(int64(atoi(m[1]+m[4])), atoi(m[2]+m[5]), atoi(m[3]+m[6]))
	loc := b.Zone
	if us := matchedClock(m[7:]); t.Kind != column.Date {
		wall += us
	}

	if east, ok := offsetSeconds(m[11]); ok {
		loc = time.FixedZone("", east)
	} else if m[11] != "" {
		loc = zoneArgument(m[11])
	}
	return fromWall(t, wall, loc)
}

// namedDatetime parses the special inputs now, epoch, yesterday, today and tomorrow.
func (b *binder) namedDatetime(t column.Type, s string) datum {
	word := strings.ToLower(s)
	now := toWall(instantType, column.I64(b.now), b.Zone)

	switch days, relative := relativeDays[word]; {
	case relative:
		return fromWall(t, (civil.FloorDiv(now, civil.Day)+days)*civil.Day, b.Zone)
	case word == "now" && t.Kind == column.Timestamp:
		return column.I64(b.now)
	case word == "now":
		return fromWall(t, now, b.Zone)
	case word == "epoch":
		return column.I64(0)
	}
	panic(failure(badDatetime, "invalid input syntax for type %s: %.80q; write 2026-03-01 14:30:00", TypeName(t), s))
}

// offsetSeconds parses an offset such as +02, -0330 or +05:30 as signed seconds. It must be less than 16 hours.
func offsetSeconds(s string) (int, bool) {
	m := offsetSyntax.FindStringSubmatch(s)
	if m == nil {
		return 0, false
	}
	sign := atoi(m[1] + "1")
	hours := atoi(m[2])
	minutes := atoi(m[3])
	seconds := atoi(m[4])
	return sign * (hours*3600 + minutes*60 + seconds), hours < 16
}

// FindZone returns the time zone for a name in the time zone database, or for a POSIX offset. It tries the usual
// capitalizations of a name. POSIX offsets count westwards, so UTC-02:00 is two hours ahead of UTC.
func FindZone(name string) (*time.Location, bool) {
	lower := strings.ToLower(strings.TrimSpace(name))
	switch lower {
	case "utc", "gmt", "z", "zulu", "etc/utc":
		return time.UTC, true
	}

	if west, ok := offsetSeconds(strings.TrimPrefix(strings.TrimPrefix(lower, "utc"), "gmt")); ok {
		return time.FixedZone(strings.ToUpper(lower), -west), true
	}

	for _, spelling := range []string{name, initcap(lower), strings.ToUpper(lower)} {
		if loc, ok := zone.Find(spelling); ok {
			return loc, true
		}
	}
	return nil, false
}

// abbreviations maps time zone abbreviations to fixed offsets in hours. They take precedence over zones of the same
// name that have daylight saving time, such as CET.
var abbreviations = map[string]int{
	"WET": 0, "BST": 1, "CET": 1, "MET": 1, "CEST": 2, "EET": 2, "EEST": 3, "JST": 9,
	"EST": -5, "EDT": -4, "CST": -6, "CDT": -5, "MST": -7, "MDT": -6, "PST": -8, "PDT": -7,
}

// zoneArgument resolves a time zone that a query names, and fails if it is unknown.
func zoneArgument(name string) *time.Location {
	if hours, ok := abbreviations[strings.ToUpper(name)]; ok {
		return time.FixedZone(name, hours*3600)
	}

	loc, ok := FindZone(name)
	if !ok {
		panic(failure(badParameter, "time zone %.80q not recognized; write a name like Europe/Helsinki", name))
	}
	return loc
}
