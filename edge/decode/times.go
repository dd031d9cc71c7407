package decode

import (
	"cmp"
	"errors"
	"fmt"
	"math"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"time"

	"signalbox/internal/civil"
	"signalbox/internal/zone"
)

var (
	errNotTime = errors.New("is not a time: write a number since 1970, text such as 2026-12-17T18:00:00Z, " +
		"or say its pattern in time.format")
	errNoZone = errors.New("has no zone: say in time.zone where its clock is, for example Europe/Helsinki")
	errClock  = errors.New("is before 2015 or after 2100: the clock of the device is not set")
	errOld    = fmt.Errorf("%w (if the time is right, load such readings with signalbox import)", errClock)
)

// clockError returns the error for a time, in seconds, outside the accepted range. A time from 1971 to 2014 may be old
// data. One in 1970 comes from a clock that started at 0.
func clockError(seconds int64) error {
	const year = 365 * 24 * 3600
	if seconds >= year && seconds < civil.OldestUnix {
		return errOld
	}
	return errClock
}

type timeUnit struct {
	name   string
	ns     int64
	digits int // the number of decimals that resolve a nanosecond
}

// units lists the units of numeric timestamps.
var units = []timeUnit{{"s", 1e9, 9}, {"ms", 1e6, 6}, {"us", 1e3, 3}, {"ns", 1, 0}}

// parseTime parses a timestamp in any common form. It returns ns since 1970, and the unit that the timestamp was
// written in.
//
// zone applies to text without a time zone. If zone is nil, such text is rejected. near is roughly the current time,
// and decides within the hour that repeats when daylight saving time ends.
func parseTime(text string, zone *time.Location, near int64) (ns int64, unit string, err error) {
	text = strings.TrimSpace(text)

	// .NET writes /Date(1766000000000+0200)/. The number is UTC, whatever offset follows it.
	if rest, ok := strings.CutPrefix(text, "/Date("); ok {
		text = rest[:strings.IndexAny(rest+")", "+-)")]
	}
	// Java appends the name of the zone, in brackets, to the offset.
	if at := strings.IndexByte(text, '['); at > len("2006-01-02T15:04") && strings.HasSuffix(text, "]") {
		text = text[:at]
	}
	// Industrial controllers write the type as a prefix.
	text = strings.TrimPrefix(strings.TrimPrefix(text, "DT#"), "DTL#")
	// For an interval, BEGIN/END, the end is the event time.
	if begin, end, ok := strings.Cut(text, "/"); ok && len(begin) > 15 && len(end) > 15 {
		text = end
	}
	// 20261217T180000250 becomes 20261217180000.250.
	if n := len(text) - 3; n > 13 && n < 16 && withMillis.MatchString(text) {
		text = text[:8] + text[n-6:n] + "." + text[n:]
	}

	// A number of 14 digits that is not a valid Unix time may be a date and time, such as 20261217180000.
	if strings.Trim(text, "0123456789+-.eE") == "" && strings.Count(text, "-") < 2 {
		whole, _, _ := strings.Cut(text, ".")
		if ns, unit, err = numberTime(text); err == nil || len(whole) != 14 {
			return ns, unit, err
		}
	}
	ns, err = textTime(text, zone, near)
	return ns, "rfc3339", err
}

// withMillis matches a date and time with milliseconds and without punctuation, such as 20261217180000250.
var withMillis = regexp.MustCompile(`^20\d{6}[T _]?\d{9}$`)

// ReadTime parses a time in any form that event times have. It is UTC unless it has a zone. An RFC 3339 time may be of
// any year, so it can come from a clock that is not set.
func ReadTime(text string) (time.Time, error) {
	if t, err := time.Parse(time.RFC3339Nano, text); err == nil {
		return t, nil
	}
	ns, _, err := parseTime(text, time.UTC, 0)
	return time.Unix(0, ns).UTC(), err
}

// numberTime parses a Unix time, and infers the unit from its magnitude. Unless the number has an exponent, its
// decimals are exact, because no float is involved.
func numberTime(text string) (ns int64, unit string, err error) {
	if strings.ContainsAny(text, "eE") {
		f, err := strconv.ParseFloat(text, 64)
		if err != nil {
			return 0, "", errNotTime
		}
		text = strconv.FormatFloat(f, 'f', -1, 64)
	}

	whole, fraction, _ := strings.Cut(text, ".")
	n, err := strconv.ParseInt(whole, 10, 64)
	if err != nil || strings.Trim(fraction, "0123456789") != "" {
		return 0, "", errNotTime
	}

	perSecond := civil.UnixUnit(n)
	if seconds := n / perSecond; seconds < civil.OldestUnix || seconds >= civil.NewestUnix {
		return 0, "", clockError(seconds)
	}
	u := units[slices.IndexFunc(units, func(u timeUnit) bool { return u.ns*perSecond == 1e9 })]

	// Pad or cut the decimals, so that they count nanoseconds: .25 of a second becomes 250000000.
	fraction = (fraction + "000000000")[:u.digits]
	rest, _ := strconv.ParseInt("0"+fraction, 10, 64)
	return n*u.ns + rest, u.name, nil
}

// layouts are tried on text whose zone has been cut off, and in which a space after a ten-character date has become T.
// Seconds may have decimals.
var layouts = []string{"2006-01-02T15:04:05", "2006-01-02T15:04", "20060102T150405", "20060102150405",
	"2006/01/02T15:04:05", "02.01.2006T15:04:05", "2006.01.02T15:04:05", "2006-01-02-15:04:05", "2006-01-02_15:04:05",
	"2006-1-2T15:4:5", "2006-1-2 15:4:5"}

// textTime parses a timestamp that is not a number, and checks that it is in the accepted range.
func textTime(text string, zone *time.Location, near int64) (int64, error) {
	t, err := time.Parse(time.RFC3339Nano, text) // nearly always
	if err != nil {
		if t, err = looseTime(text, zone, near); err != nil {
			return 0, err
		}
	}
	if s := t.Unix(); s < civil.OldestUnix || s >= civil.NewestUnix {
		return 0, clockError(s)
	}
	return t.UnixNano(), nil
}

// shortZones has the UTC offsets, in hours, of unambiguous zone abbreviations. CST and IST are ambiguous.
var shortZones = map[string]int{"UTC": 0, "GMT": 0, "WET": 0, "WEST": 1, "CET": 1, "CEST": 2, "EET": 2, "EEST": 3,
	"MSK": 3, "JST": 9, "KST": 9}

// looseTime parses the common forms of a date and time other than RFC 3339. For zone and near, see parseTime.
func looseTime(text string, zone *time.Location, near int64) (time.Time, error) {
	// These are the forms of HTTP and of JavaScript. JavaScript appends the name of the zone in parentheses.
	for _, l := range []string{time.RFC1123, "Mon Jan 02 2006 15:04:05 GMT-0700"} {
		if t, err := time.Parse(l, strings.Split(text, " (")[0]); err == nil {
			return t, nil
		}
	}

	// A zone abbreviation is understood if it is that of the configured zone, or is in shortZones.
	for _, l := range []string{time.UnixDate, "2006-01-02 15:04:05 MST"} {
		in := cmp.Or(zone, time.UTC)
		if t, err := time.ParseInLocation(l, text, in); err == nil {
			name, _ := t.Zone()
			if strings.ContainsAny(name, "+-") { // a numeric offset such as +0000, which cutZone handles below
				break
			}
			if known, _ := t.In(in).Zone(); name == known {
				return t, nil
			}
			hours, ok := shortZones[name]
			if !ok {
				return t, errNoZone
			}
			return time.Date(t.Year(), t.Month(), t.Day(), t.Hour()-hours, t.Minute(), t.Second(), t.Nanosecond(), time.UTC), nil
		}
	}

	// Modems write the offset in quarters of an hour.
	if len(text) == len("26/12/17,18:00:00+08") && text[8] == ',' {
		quarters, wrong := strconv.Atoi(text[17:])
		if t, err := time.Parse("06/01/02,15:04:05", text[:17]); err == nil && wrong == nil {
			return t.Add(-time.Duration(quarters) * 15 * time.Minute), nil
		}
	}

	local, offset, hasZone := cutZone(withPoint(text))
	if len(local) > 10 && (local[10] == ' ' || local[10] == 't') {
		local = local[:10] + "T" + local[11:]
	}
	// Smart meters write 260101080005W, with W for winter time and S for summer time.
	if n := len(local) - 1; n == 12 && (local[n] == 'W' || local[n] == 'S') {
		local = "20" + local[:n]
	}

	for _, l := range layouts {
		t, err := time.Parse(l, local)
		switch {
		case err != nil:
			continue
		case hasZone:
			return t.Add(-offset), nil
		case zone == nil:
			return t, errNoZone
		}
		return inZone(t, zone, near), nil
	}
	return time.Time{}, errNotTime
}

// cutZone takes Z, UTC, +02:00, +0200 or +02 off the end of a text.
func cutZone(text string) (local string, offset time.Duration, ok bool) {
	for _, z := range []string{"Z", "z", "UTC", "GMT"} {
		if s, found := strings.CutSuffix(text, z); found {
			return strings.TrimSpace(s), 0, true
		}
	}

	// A sign within the date does not begin an offset.
	i := strings.LastIndexAny(text, "+-")
	if i < len("2006-01-02T15") || (i > 0 && !strings.ContainsAny(text[:i], ":T")) {
		return text, 0, false
	}

	digits := strings.Replace(text[i+1:], ":", "", 1)
	if len(digits) == 3 && text[i+2] == ':' { // +1:00
		digits = "0" + digits
	}
	// n becomes hhmm, so +02 and +02:00 both give 200.
	n, err := strconv.Atoi(digits)
	if len(digits) == 2 {
		n *= 100
	}
	if err != nil || (len(digits) != 2 && len(digits) != 4) {
		return text, 0, false
	}

	offset = time.Duration(n/100)*time.Hour + time.Duration(n%100)*time.Minute
	if text[i] == '-' {
		offset = -offset
	}
	// The offset wins over a Z or an abbreviation such as CET before it.
	return strings.TrimRight(text[:i], " ABCDEFGHIJKLMNOPQRSTUVWXYZ"), offset, true
}

// inZone interprets a wall-clock time, which is given as if it were UTC, in the zone in. If that time occurs twice
// because clocks are set back, inZone picks the occurrence that is closer to near.
func inZone(wall time.Time, in *time.Location, near int64) time.Time {
	at := func(moment int64) time.Time { return time.Unix(moment, int64(wall.Nanosecond())).In(in) }
	first := at(zone.Moment(in, wall.Unix()))
	again := at(zone.Again(in, wall.Unix()))
	if now := time.Unix(0, near); again.Sub(now).Abs() < first.Sub(now).Abs() {
		return again
	}
	return first
}

// Zone looks up a time zone, first in the data that the core also uses. Local, and names that are missing there, are
// looked up on this machine.
func Zone(name string) (*time.Location, error) {
	if found, ok := zone.Find(name); ok {
		return found, nil
	}
	return time.LoadLocation(name)
}

// timestamp parses the value of a TIMESTAMP column. Unlike an event time, an RFC 3339 value may be of any year that
// fits.
func timestamp(text string, zone *time.Location, near int64) (int64, error) {
	t, err := time.Parse(time.RFC3339Nano, text)
	if err != nil {
		ns, _, err := parseTime(text, zone, near)
		return ns, err
	}
	if y := t.Year(); y < 1678 || y > 2261 { // other years overflow 64 bits of nanoseconds
		return 0, fmt.Errorf("is of the year %d: 1678 to 2261 are possible", y)
	}
	return t.UnixNano(), nil
}

// patternLetters translates the letters of a Time.Format pattern to a layout of package time. Fractions of a second are
// dropped, because time.Parse accepts them anyway.
var patternLetters = strings.NewReplacer("'T'", "T", "'Z'", "Z", "'h'", "h",
	"yyyy", "2006", "yy", "06", "MMMM", "January", "MMM", "Jan", "MM", "01", "M", "1", "dd", "02", "d", "2",
	"HH", "15", "H", "15", "hh", "03", "h", "3", "mm", "04", "m", "4", "ss", "05", "s", "5",
	".SSSSSS", "", ".SSS", "", ",SSS", "", "a", "PM", "EEEE", "Monday", "EEE", "Mon", "E", "Mon",
	"XXX", "Z07:00", "XX", "Z0700", "X", "Z07")

// layoutOf converts a Time.Format pattern to a layout of package time. The pattern must have a full date, or a time of
// day without a year.
func layoutOf(pattern string) (string, error) {
	layout := patternLetters.Replace(pattern)
	unquoted := strings.NewReplacer("'T'", "", "'Z'", "", "'h'", "").Replace(pattern)
	unknown := strings.Trim(unquoted, "yMdHhmsSaEX0123456789.,:;/-_()[] T")

	// Without a year, completeDate takes the missing parts of the date from the receive time.
	hasTimeOfDay := strings.ContainsAny(pattern, "Hh") && strings.Contains(pattern, "m")
	canCompleteDate := !strings.ContainsAny(pattern, "MdE") || (strings.Contains(pattern, "d") && unknown == "")
	if !strings.Contains(pattern, "y") && hasTimeOfDay && canCompleteDate {
		return layout, nil
	}

	// Otherwise a date must survive a round trip through the layout.
	sample := time.Date(2026, 11, 23, 14, 0, 0, 0, time.UTC)
	t, err := time.Parse(layout, sample.Format(layout))
	if err != nil || unknown != "" || !t.Truncate(24*time.Hour).Equal(sample.Truncate(24*time.Hour)) {
		return "", fmt.Errorf("format %q must have year, month and day, or the time of day: write it as yyyy-MM-dd HH:mm:ss", pattern)
	}
	return layout, nil
}

// These are the values of Time.Format that are not patterns.
const (
	InDays  = "days"  // days since 30 December 1899, as spreadsheets and Delphi count
	InTicks = "ticks" // units of 100 ns since 1601, as Windows counts, or since the year 1, as .NET does
	AsLocal = "local" // any usual form that claims to be UTC, but shows the local time of Time.Zone

	Since2000 = "since2000" // seconds since 2000, as MicroPython and Zigbee count
)

// parseAs parses text by a layout, or by a format such as InDays. Unless the layout has an offset, the result is a
// wall-clock time that is given as if it were UTC.
func parseAs(layout, text string) (time.Time, error) {
	switch layout {
	case InDays:
		const until1970, msOfDay = 25569, 86_400_000
		days, err := decimal(text)
		return time.UnixMilli(int64(math.Round((min(max(days, 0), 1e6) - until1970) * msOfDay))).UTC(), err
	case InTicks:
		const since1601, sinceYear1, perSecond = 11_644_473_600, 62_135_596_800, 10_000_000
		ticks, err := strconv.ParseInt(text, 10, 64)
		// A count that reaches 1970 from the year 1 is from .NET: counted from 1601, it would be after the year 3500.
		if ticks/perSecond > sinceYear1 {
			ticks -= (sinceYear1 - since1601) * perSecond
		}
		return time.Unix(ticks/perSecond-since1601, ticks%perSecond*100).UTC(), err
	case Since2000:
		const until2000 = 946_684_800
		seconds, err := decimal(text)
		return time.UnixMilli(int64(math.Round((min(max(seconds, 0), 1e10) + until2000) * 1000))).UTC(), err
	case AsLocal:
		t, err := ReadTime(text)
		return t.UTC(), err
	}

	if strings.Contains(layout, "PM") { // this layout accepts only upper case
		text = strings.ToUpper(text)
	}
	return time.Parse(layout, withPoint(text))
}

// withPoint turns a colon before milliseconds into a point, so that 10:00:07:312 becomes 10:00:07.312.
func withPoint(text string) string {
	n := len(text) - len(":312")
	if n < len("10:00:07") {
		return text
	}
	threeColons := text[n] == ':' && text[n-3] == ':' && text[n-6] == ':'
	if threeColons && strings.Trim(text[n+1:], "0123456789") == "" {
		return text[:n] + "." + text[n+1:]
	}
	return text
}

// formattedTime parses a timestamp by the layout of a mapping, and returns ns since 1970. For zone and near, see
// parseTime.
func formattedTime(layout, text string, zone *time.Location, near int64) (int64, error) {
	text = strings.TrimSpace(text)

	// A trailing UTC or GMT that the layout does not expect overrides the configured zone.
	withoutZone := strings.TrimSpace(strings.TrimSuffix(strings.TrimSuffix(text, "UTC"), "GMT"))
	if withoutZone != text && !strings.HasSuffix(layout, text[len(withoutZone):]) {
		text = withoutZone
		zone = time.UTC
	}
	if layout == InTicks || layout == Since2000 {
		zone = cmp.Or(zone, time.UTC)
	}

	t, err := parseAs(layout, text)
	hasOffset := strings.Contains(layout, "Z07")
	switch {
	case err != nil:
		return 0, errors.New("is not as time.format says")
	case !hasOffset && zone == nil:
		return 0, errNoZone
	case t.Year() == 0 && hasOffset:
		t = completeDate(t, layout, t.Location(), near)
	case t.Year() == 0:
		t = completeDate(t, layout, zone, near)
	case !hasOffset:
		t = inZone(t, zone, near)
	}

	if s := t.Unix(); s < civil.OldestUnix || s >= civil.NewestUnix {
		return 0, clockError(s)
	}
	return t.UnixNano(), nil
}

// completeDate fills in the parts of a date that a layout lacks: the year, the year and month, or all three. Of the
// previous, current and next year, month or day, it picks the one that is closest to near.
func completeDate(clock time.Time, layout string, in *time.Location, near int64) (best time.Time) {
	now := time.Unix(0, near).In(in)

	// showsDate reports whether the layout tells a date from 1 January, and so has a month or a day.
	showsDate := func(month time.Month, day int) bool {
		return time.Date(0, month, day, 0, 0, 0, 0, in).Format(layout) != time.Date(0, 1, 1, 0, 0, 0, 0, in).Format(layout)
	}

	for step := -1; step <= 1; step++ {
		year := now.Year()
		month := now.Month()
		day := now.Day() + step
		if showsDate(time.February, 1) {
			year = now.Year() + step
			month = clock.Month()
			day = clock.Day()
		} else if showsDate(time.January, 2) {
			month = now.Month() + time.Month(step)
			day = clock.Day()
		}

		wall := time.Date(year, month, day, clock.Hour(), clock.Minute(), clock.Second(), clock.Nanosecond(), time.UTC)
		if t := inZone(wall, in, near); best.IsZero() || t.Sub(now).Abs() < best.Sub(now).Abs() {
			best = t
		}
	}
	return best
}

// eventTime parses a timestamp as the mapping says. more is its second part (see Time.Plus), or "". If more is a number
// and the mapping has no layout, it is an offset to add. Otherwise it is appended to text, like a time of day to a
// date.
func (m *mapping) eventTime(text, more string, near int64) (ns int64, unit string, err error) {
	offset := 0.0
	if more != "" {
		if offset, err = decimal(more); err != nil || m.layout != "" {
			text = text + " " + more
			offset = 0
		} else if strings.HasPrefix(m.Time.Plus, "-") {
			offset = -offset
		}
	}

	if m.layout != "" {
		ns, err = formattedTime(m.layout, text, m.zone, near)
	} else {
		ns, unit, err = parseTime(text, m.zone, near)
	}

	if offset != 0 {
		ns += int64(math.Round(offset * nanosPerUnit(cmp.Or(m.Time.Unit, unit))))
	}
	return ns, unit, err
}

// nanosPerUnit returns the length of a unit in ns. Anything but a numeric unit counts as seconds.
func nanosPerUnit(unit string) float64 {
	for _, u := range units {
		if u.name == unit {
			return float64(u.ns)
		}
	}
	return 1e9
}
