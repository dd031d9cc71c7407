package values

import (
	"cmp"
	"fmt"
	"regexp"
	"slices"
	"strconv"
	"strings"

	"signalbox/internal/civil"
)

// orders is a bit set of the orders in which day, month and year can be written.
type orders uint8

const (
	dayFirst orders = 1 << iota
	monthFirst
	yearFirst
	none orders = 0
	all         = dayFirst | monthFirst | yearFirst
)

var (
	// numeric matches a date of three numbers, such as 23.12.2026 or 12/23/26. Its groups 1, 3 and 5 are the numbers,
	// and 2 and 4 the separators.
	numeric = regexp.MustCompile(`^(\d\d?|\d{4})([/.-])(\d\d?)([/.-])(\d\d?|\d{4})(?:$|[^\d/.-])`)
	// named matches a day before the name of a month, such as 23 Dec 2026, optionally after a weekday. Its groups are
	// the day, the month and the year.
	named = regexp.MustCompile(`^(?:\pL+\.?,? +)?(\d\d?)\.?[ -]*(\pL{3,})\.?[ ,-]*(\d{4}|\d\d)\b`)
	// english matches a day after the name of a month, such as December 23, 2026, optionally after a weekday. Its
	// groups are the month, the day and the year.
	english = regexp.MustCompile(`^(?:\pL{3,},? +)??(\pL{3,})\.? (\d\d?),? (\d{4})\b`)
	// clock matches the time after a date. Its groups are the hour, the minute, the seconds, A or P, and the rest.
	clock = regexp.MustCompile(
		`^(?:[, T]|\x{a0}|\x{202f})+(\d\d?)[:.](\d\d)(?:[:.](\d\d(?:[.,]\d+)?))?(?:[ \x{a0}\x{202f}]?([AaPp])\.?[Mm]\.?)?(.*)$`)
)

// months maps the first three letters of English and German month names to their numbers.
var months = map[string]int{
	"jan": 1, "feb": 2, "mar": 3, "mär": 3, "mrz": 3, "apr": 4, "may": 5, "mai": 5, "jun": 6,
	"jul": 7, "aug": 8, "sep": 9, "oct": 10, "okt": 10, "nov": 11, "dec": 12, "dez": 12}

// date is one interpretation of a written date. It may be invalid.
type date struct{ year, month, day int }

func (d date) valid() bool    { return civil.Valid(int64(d.year), d.month, d.day) }
func (d date) String() string { return fmt.Sprintf("%04d-%02d-%02d", d.year, d.month, d.day) }

// parseYear parses a year. As in spreadsheets, a year of two digits is between 1930 and 2029.
func parseYear(text string) int {
	n, _ := strconv.Atoi(text) // A regular expression has matched the digits.
	switch {
	case len(text) > 2:
		return n
	case n < 30:
		return 2000 + n
	}
	return 1900 + n
}

// dateCandidates returns the valid interpretations of a date of three numbers, by order, and the text after the date.
func dateCandidates(text string) (out map[orders]date, rest string) {
	m := numeric.FindStringSubmatch(text)
	if m == nil || m[2] != m[4] {
		return nil, text
	}

	first := m[1]
	second := m[3]
	third := m[5]
	number := func(s string) int {
		n, _ := strconv.Atoi(s) // The regular expression has matched the digits.
		return n
	}

	out = map[orders]date{}
	if len(first) <= 2 && len(third) >= 2 {
		out[dayFirst] = date{parseYear(third), number(second), number(first)}
		if m[2] != "." { // A date with points never has the month first.
			out[monthFirst] = date{parseYear(third), number(first), number(second)}
		}
	}
	startsWithYear := len(first) == 4 || (len(first) == 2 && m[2] != ".")
	if startsWithYear && len(third) <= 2 {
		out[yearFirst] = date{parseYear(first), number(second), number(third)}
	}

	for order, d := range out { // unordered: each on its own
		if !d.valid() {
			delete(out, order)
		}
	}
	return out, text[len(first)+len(second)+len(third)+2:]
}

// isISO reports whether text looks like 2026-12-23, optionally with a time, which CAST reads as it is. A time that ends
// in AM or PM does not count.
func isISO(text string) bool {
	// Setting the bit 0x20 turns M into m.
	return len(text) >= 10 && text[4] == '-' && text[7] == '-' && text[len(text)-1]|0x20 != 'm'
}

// ordersRuledOutBy returns the orders that a date rules out. A date that begins with a four-digit year rules out none,
// because it says nothing about how other dates are written.
func ordersRuledOutBy(text string) orders {
	if isISO(text) || (len(text) > 4 && digits(text[:4])) {
		return none
	}
	found, _ := dateCandidates(text)
	if len(found) == 0 {
		return none
	}

	no := all
	for order := range found { // unordered: bits
		no &^= order
	}
	return no
}

// remainingDates returns the distinct dates in found whose order is not in the set no.
func remainingDates(found map[orders]date, no orders) (days []date) {
	for _, order := range []orders{dayFirst, monthFirst, yearFirst} {
		if d, ok := found[order]; ok && no&order == 0 && !slices.Contains(days, d) {
			days = append(days, d)
		}
	}
	return days
}

// time normalizes a date, optionally with a time, to ISO 8601. It returns text unchanged if it does not recognize it.
func (c *Column) time(text string) (string, error) {
	if isISO(text) {
		return text, nil
	}
	if strings.Trim(text, "0123456789.") == "" && strings.Count(text, ".") < 2 {
		return numericTime(text)
	}
	if day, rest, ok := parseNamedMonth(text); ok {
		return day.String() + timeOfDay(rest), nil
	}

	// Resolve an ambiguous date by the evidence of the column, and then by that of the whole file.
	found, rest := dateCandidates(text)
	days := remainingDates(found, none)
	if len(days) > 1 && c.file.Unfinished {
		return "", errUnfinished
	}
	if len(days) > 1 {
		days = remainingDates(found, c.orders)
		if len(days) == 0 {
			err := fmt.Errorf("%q: other dates of this column have the day first, and others the month: write them like 2026-12-23", text)
			return "", &AmbiguousError{error: err, IsDate: true}
		}
		if sure := remainingDates(found, c.orders|c.file.orders); len(sure) == 1 {
			days = sure
		}
	}

	switch len(days) {
	case 0:
		return text, nil
	case 1:
		return days[0].String() + timeOfDay(rest), nil
	}
	err := fmt.Errorf("%q may be %s or %s: write it like this", text, days[0], days[1])
	return "", &AmbiguousError{error: err, IsDate: true}
}

// parseNamedMonth parses a date with the name of a month, such as 23 Dec 2026, 23-Dec-26 or December 23, 2026.
func parseNamedMonth(text string) (d date, rest string, ok bool) {
	m := named.FindStringSubmatch(text)
	if m == nil {
		m = english.FindStringSubmatch(text)
		if m == nil {
			return d, "", false
		}
		// Put the day before the month, as in a match of named.
		m[1], m[2] = m[2], m[1]
	}

	name := []rune(strings.ToLower(m[2]))
	day, _ := strconv.Atoi(m[1])
	d = date{parseYear(m[3]), months[string(name[:3])], day}
	rest = text[len(m[0]):]
	// If a colon follows, what looked like the year is an hour.
	return d, rest, d.valid() && !strings.HasPrefix(rest, ":")
}

// timeOfDay converts the text after a date, such as " 2:05 PM" or ", 14.05", to the form T14:05:00. It returns other
// text unchanged.
func timeOfDay(text string) string {
	m := clock.FindStringSubmatch(text)
	if m == nil {
		return text
	}

	hour, _ := strconv.Atoi(m[1])
	if m[4] != "" {
		if hour < 1 || hour > 12 {
			return text
		}
		hour %= 12
		if m[4] == "p" || m[4] == "P" {
			hour += 12
		}
	}
	return fmt.Sprintf("T%02d:%s:%s%s", hour, m[2], strings.Replace(cmp.Or(m[3], "00"), ",", ".", 1), m[5])
}

// numericTime converts a time that is written as a number to ISO 8601. That is either digits such as 20261223 or
// 20261223140500, or a Unix time in s, ms, µs or ns.
func numericTime(text string) (string, error) {
	whole, fraction, _ := strings.Cut(text, ".")
	n, err := strconv.ParseInt(whole, 10, 64)
	if (len(whole) == 4 && fraction == "") || err != nil { // Four digits are a year, which CAST reads.
		return text, nil
	}

	if (len(whole) == 8 || len(whole) == 14) && fraction == "" {
		text := whole[:4] + "-" + whole[4:6] + "-" + whole[6:8]
		if found, _ := dateCandidates(text); len(found) == 1 && len(whole) == 8 {
			return text, nil
		} else if len(found) == 1 {
			return fmt.Sprintf("%sT%s:%s:%s", text, whole[8:10], whole[10:12], whole[12:]), nil
		}
	}

	perSecond := civil.UnixUnit(n)
	if s := n / perSecond; s >= civil.OldestUnix && s < civil.NewestUnix {
		us := n % perSecond * 1e6 / perSecond
		// Only a time in seconds takes its microseconds from the digits after the point.
		if perSecond == 1 {
			us, _ = strconv.ParseInt((fraction + "000000")[:6], 10, 64)
		}
		y, m, d := civil.Date(s / 86400)
		return fmt.Sprintf("%sT%02d:%02d:%02d.%06dZ", date{int(y), m, d}, s/3600%24, s/60%60, s%60, us), nil
	}

	if len(whole) == 5 {
		return "", fmt.Errorf("%q is how a spreadsheet counts days: give the column the format of a date there, and save it again", text)
	}
	return "", fmt.Errorf("%q is no time: write it like 2026-12-23 or 2026-12-23T14:05:00Z", text)
}
