package dialect

import (
	"fmt"
	"regexp"
	"slices"
	"strings"
	"time"

	"signalbox/engine/column"
	"signalbox/engine/column/decimal"
	"signalbox/engine/expr"
	"signalbox/internal/civil"
)

func formatFunctions() []Function {
	return slices.Concat(
		def("to_char(timestamptz|timestamp|interval, layout text) text", strict(formatTime)),
		def("to_char(anynumber, picture text) text", strict(formatNumber)),
		def("to_timestamp(written text, input_layout text) timestamptz", strict(scanTime)),
		def("to_date(written text, input_layout text) date", strict(scanTime)),
		def("to_number(digits text, input_picture text) numeric", func(c *call) expr.Expr {
			if d, constant := expr.Constant(expr.Fold(c.args[1])); constant && d.Null {
				return expr.NewLiteral(c.result, null)
			}
			return sameInEngine(c) // refuses input that does not match the picture exactly
		}),
	)
}

// timePatterns lists the patterns of a date and time format, which may be in upper or lower case. They are tried in
// this order, so a longer pattern precedes its prefixes.
const timePatterns = `A\.D\.|A\.M\.|AD|AM|B\.C\.|BC|CC|DAY|DDD|DD|DY|D|FF[1-6]|FX|HH24|HH12|HH|IDDD|ID|IW|IYYY|IYY|IY|I|J|` +
	`MI|MM|MONTH|MON|MS|OF|P\.M\.|PM|Q|RM|SSSSS|SSSS|SS|TZH|TZM|TZ|US|WW|W|Y,YYY|YYYY|YYY|YY|Y`

// literalPattern matches quoted text or any one character.
const literalPattern = `"(?:\\.|[^"])*"?|\\"|.`

var (
	// The groups of timeToken are a prefix, a pattern, a suffix and literal text. For FMDDth, the first three are FM,
	// DD and th.
	timeToken = regexp.MustCompile(`(?s)(FM|fm|TM|tm)?(?:(Month|Mon|Day|Dy|` + timePatterns + `|` +
		strings.ToLower(timePatterns) + `)(TH|th|SP)?|(` + literalPattern + `))`)
	// quoting matches what unquote removes: a double quote, or the backslash before the character in group 1.
	quoting = regexp.MustCompile(`(?s)\\(.)|"`)
)

func unquote(literal string) string { return quoting.ReplaceAllString(literal, "$1") }

// token is one element of a format: a pattern with its modifiers, or literal text.
type token struct {
	pattern, written string // the pattern in upper case, and as it was written; empty for literal text
	prefix, suffix   string // the modifiers: FM or TM, and TH or th
	literal          string
}

const maxFormatBytes = 10_000

func checkFormat(format string) {
	if len(format) > maxFormatBytes {
		panic(failure(limitExceeded, "a format may have %d bytes", maxFormatBytes))
	}
}

func timeTokens(layout string) (out []token) {
	checkFormat(layout)
	for _, m := range timeToken.FindAllStringSubmatch(layout, -1) {
		if m[3] == "SP" {
			panic(errPattern(m[3]))
		}
		out = append(out, token{strings.ToUpper(m[2]), m[2], strings.ToUpper(m[1]), m[3], unquote(m[4])})
	}
	return out
}

func errPattern(pattern string) *expr.Error {
	return failure(notSupported, `the format pattern %q is not supported here; put literal text in "double quotes"`, pattern)
}

// formatTime implements to_char for timestamps and intervals.
func formatTime(r row, a []datum) datum {
	if a[1].S == "" {
		return null
	}

	f := r.fields(r.args[0].Type(), a[0])
	var out strings.Builder
	for _, t := range cached(r, a[1].S, timeTokens) {
		out.WriteString(f.format(t))
	}
	return column.Str(out.String())
}

// format returns the text for one token of a format.
func (f fields) format(t token) string {
	if t.pattern == "" || t.pattern == "FX" {
		return t.literal
	}

	if n, width, ok := f.number(t.pattern); ok {
		isFraction := t.pattern == "MS" || t.pattern == "US" || t.pattern[0] == 'F'
		switch {
		case isFraction:
		case t.prefix == "FM":
			width = 0
		case n < 0 && t.pattern != "DD":
			width++ // the minus sign does not count as a digit
		}
		return fmt.Sprintf("%0*d", width, n) + ordinal(n, t.suffix)
	}

	word, width := f.word(t)
	if t.prefix == "" {
		word = fmt.Sprintf("%-*s", width, word)
	}
	return inCaseOf(t.written, word)
}

// inCaseOf converts a word to upper or lower case if the pattern is written entirely in that case.
func inCaseOf(pattern, word string) string {
	switch pattern {
	case strings.ToUpper(pattern):
		return strings.ToUpper(word)
	case strings.ToLower(pattern):
		return strings.ToLower(word)
	}
	return word
}

// ordinal returns the English ordinal suffix of n in the case of the modifier TH or th, or "" without that modifier.
func ordinal(n int64, suffix string) string {
	if suffix == "" {
		return ""
	}
	n = max(n, -n)
	if n%10 > 3 || n/10%10 == 1 {
		return suffix
	}
	return inCaseOf(suffix, []string{"th", "st", "nd", "rd"}[n%10])
}

// number returns the value of a numeric pattern, and the width to which it is padded. ok is false for other patterns.
func (f fields) number(pattern string) (n int64, width int, ok bool) {
	switch pattern {
	case "HH24":
		return f.get("hour"), 2, true
	case "HH", "HH12":
		n = f.get("hour") % 12
		if n == 0 {
			n = 12
		}
		return n, 2, true
	case "MI":
		return f.get("minute"), 2, true
	case "SS":
		return f.get("second") / civil.Second, 2, true
	case "SSSS", "SSSSS":
		return f.clock / civil.Second, 0, true
	case "MS":
		return f.number("FF3")
	case "US":
		return f.number("FF6")
	case "FF1", "FF2", "FF3", "FF4", "FF5", "FF6":
		width = atoi(pattern[2:])
		return f.clock % civil.Second / decimal.SmallPow10(6-width), width, true
	case "DD":
		return f.day, 2, true
	case "MM":
		return f.month, 2, true
	case "YYYY":
		return f.year, 4, true
	case "YYY", "YY", "Y":
		return f.year % decimal.SmallPow10(len(pattern)), len(pattern), true
	}

	// The only further pattern for an interval is DDD, its total number of days.
	if !f.calendar {
		return (f.year*12+f.month)*daysPerMonth + f.day, 3, pattern == "DDD"
	}
	return f.calendarNumber(pattern)
}

func (f fields) calendarNumber(pattern string) (n int64, width int, ok bool) {
	const julianDayOf1970 = 2_440_588
	switch pattern {
	case "IYYY", "IYY", "IY", "I":
		return f.get("isoyear") % decimal.SmallPow10(len(pattern)), len(pattern), true
	case "IW":
		return f.get("week"), 2, true
	case "ID":
		return f.get("isodow"), 1, true
	case "IDDD":
		return (f.get("week")-1)*7 + f.get("isodow"), 3, true
	case "DDD":
		return f.get("doy"), 3, true
	case "D":
		return f.get("dow") + 1, 1, true
	case "WW":
		return (f.get("doy") + 6) / 7, 2, true
	case "W":
		return (f.day + 6) / 7, 1, true
	case "Q":
		return f.get("quarter"), 1, true
	case "CC":
		return f.get("century"), 2, true
	case "J":
		return civil.Days(f.year, int(f.month), int(f.day)) + julianDayOf1970, 0, true
	}
	return 0, 0, false
}

var romanMonths = strings.Fields("I II III IV V VI VII VIII IX X XI XII")

// word returns the text of a pattern that number does not handle, and the width to which it is padded.
func (f fields) word(t token) (string, int) {
	// half is 0 before noon and 1 after it, and selects the A or the P.
	switch half := max(f.get("hour"), 0) % 24 / 12; t.pattern {
	case "AM", "PM", "A.M.", "P.M.":
		return "AP"[half:half+1] + t.pattern[1:], 0
	}

	if !f.calendar {
		panic(failure(badDatetime, "the format pattern %q needs a date, not an interval", t.written))
	}
	switch t.pattern {
	case "MONTH":
		return time.Month(f.month).String(), 9
	case "MON":
		return f.local.Format("Jan"), 0
	case "DAY":
		return f.local.Weekday().String(), 9
	case "DY":
		return f.local.Format("Mon"), 0
	case "RM":
		return romanMonths[f.month-1], 4
	case "AD", "BC":
		return "AD", 0
	case "A.D.", "B.C.":
		return "A.D.", 0
	case "Y,YYY":
		return fmt.Sprintf("%d,%03d", f.year/1000, f.year%1000), 0
	case "TZH":
		return f.local.Format("-07"), 0
	case "TZM":
		return f.local.Format("-0700")[3:], 0
	case "OF":
		offset := strings.TrimSuffix(f.local.Format("-07:00"), ":00")
		if t.prefix == "FM" {
			offset = offset[:1] + strings.TrimPrefix(offset[1:], "0")
		}
		return offset, 0
	}

	// The only remaining pattern is TZ.
	if !f.zoned {
		return "", 0
	}
	return f.local.Format("MST"), 0
}
