package values

import (
	"fmt"
	"strconv"
	"strings"
	"unicode"
	"unicode/utf8"
)

// marks records which decimal marks have been seen in numbers that have only one interpretation.
type marks struct{ comma, point bool }

// only returns the decimal mark if exactly one has been seen, and otherwise 0.
func (m marks) only() byte {
	switch m {
	case marks{comma: true}:
		return ','
	case marks{point: true}:
		return '.'
	}
	return 0
}

// groupSeparators has the thousands separators other than comma and point: spaces and apostrophes.
const groupSeparators = " '’\u00a0\u202f\u2009"

// parseWithMark parses a number with the given decimal mark. It returns the number with a decimal point and without
// thousands separators.
func parseWithMark(text string, decimal byte) (plain string, ok bool) {
	sign := ""
	rest := strings.TrimPrefix(text, "+")
	if minus, found := strings.CutPrefix(strings.Replace(rest, "−", "-", 1), "-"); found {
		sign = "-"
		rest = minus
	}

	exponent := ""
	if i := strings.IndexAny(rest, "eE"); i > 0 {
		rest, exponent = rest[:i], "E"+strings.TrimPrefix(rest[i+1:], "+")
		if exponent == "E" || !digits(strings.TrimPrefix(exponent[1:], "-")) {
			return "", false
		}
	}

	whole, fraction, hasMark := strings.Cut(rest, string(decimal))
	if whole+fraction == "" || !digits(fraction) {
		return "", false
	}
	if !digits(whole) {
		if whole, ok = ungroup(whole, decimal); !ok || exponent != "" {
			return "", false
		}
	}

	if hasMark {
		whole += "." + fraction
	}
	return sign + whole + exponent, true
}

// digits reports whether text has only ASCII digits, which is also true if it is empty.
func digits(text string) bool {
	for i := range len(text) {
		if text[i] < '0' || text[i] > '9' {
			return false
		}
	}
	return true
}

// ungroup removes the thousands separators from the integer part of a number, which must contain a non-digit. All
// separators must be the same, and stand before groups of three digits.
func ungroup(whole string, decimal byte) (plain string, ok bool) {
	i := strings.IndexFunc(whole, func(r rune) bool { return r < '0' || r > '9' })
	mark, size := utf8.DecodeRuneInString(whole[i:])
	validFirstGroup := i >= 1 && i <= 3 && whole[0] != '0'
	isSeparator := strings.ContainsRune(groupSeparators+",.", mark) && mark != rune(decimal)
	if !validFirstGroup || !isSeparator {
		return "", false
	}

	groups := strings.Split(whole[i+size:], string(mark))
	for _, g := range groups {
		if len(g) != 3 || !digits(g) {
			return "", false
		}
	}
	return whole[:i] + strings.Join(groups, ""), true
}

// splitUnit splits a value such as "21.5 °C" into the number and the unit. Without a unit, it returns text and "".
func splitUnit(text string) (number, unit string) {
	end := strings.LastIndexAny(text, "0123456789") + 1
	unit = strings.TrimFunc(text[end:], unicode.IsSpace)
	first, _ := utf8.DecodeRuneInString(unit)
	startsUnit := unicode.IsLetter(first) || unicode.Is(unicode.Sc, first) || first == '°' || first == '%'
	if end == 0 || !startsUnit {
		return text, ""
	}
	return text[:end], unit
}

// scaleSuffixes are suffixes that may stand for thousands, millions or hundredths. They are refused, because only the
// author of the file knows which value was meant.
const scaleSuffixes = " k K M G T B Mil Bil Tri Mio Mrd % "

// lookAtNumber records the unit of the column's first value, and the decimal mark of a number that parses with only
// one.
func (c *Column) lookAtNumber(text string) {
	number := text
	unit := ""
	if !digits(text) {
		number, unit = splitUnit(text)
	}

	if !c.begun {
		c.begun = true
		c.unit = unit
	}
	if digits(number) {
		return
	}

	_, point := parseWithMark(number, '.')
	_, comma := parseWithMark(number, ',')
	if point != comma {
		c.marks = marks{c.marks.comma || comma, c.marks.point || point}
		c.file.marks = marks{c.file.marks.comma || comma, c.file.marks.point || point}
	}
}

// number normalizes a number: it removes the unit and the thousands separators, and makes the decimal mark a point.
func (c *Column) number(text string) (string, error) {
	number := text
	unit := ""
	if !digits(text) {
		number, unit = splitUnit(text)
	}

	withPoint, point := parseWithMark(number, '.')
	withComma, comma := parseWithMark(number, ',')
	switch {
	case !point && !comma: // Leave it to CAST, which may accept it as it does NaN.
		return text, nil
	case strings.Contains(scaleSuffixes, " "+unit+" "):
		return "", fmt.Errorf("%q is no plain number: write it without %s", text, unit)
	case unit != c.unit:
		return "", fmt.Errorf("%q has another unit than the first number of the column", text)
	case point && comma && withPoint != withComma:
		mark, err := c.chooseDecimalMark(number, withPoint, withComma)
		if err != nil {
			return "", err
		}
		comma = mark == ','
	default:
		comma = !point
	}

	if comma {
		withPoint = withComma
	}
	if isInteger(c.kind) {
		return asInteger(withPoint)
	}
	return withPoint, nil
}

// chooseDecimalMark chooses the decimal mark of an ambiguous number such as 1,036 or 1.036. withPoint and withComma are
// its values under each decimal mark.
func (c *Column) chooseDecimalMark(text, withPoint, withComma string) (byte, error) {
	pointed := strings.Contains(text, ".")

	// The number has one mark. thousands is its value if that mark separates thousands, and group is the decimal mark
	// in that case. fraction is its value otherwise.
	thousands, fraction, group := withPoint, withComma, byte('.')
	if pointed {
		thousands = withComma
		fraction = withPoint
		group = ','
	}

	switch known := c.knownMarks(); {
	case pointed && c.takesPoint():
		return '.', nil
	case c.file.Unfinished:
		return 0, errUnfinished
	case known.only() != 0:
		return known.only(), nil
	case isInteger(c.kind) && (!strings.HasSuffix(text, "000") || (c.file.Plain && !pointed)):
		// Only the reading as thousands gives an integer, unless the digits are 000. Even then, a comma in a Plain file
		// is taken to separate thousands.
		return group, nil
	}
	err := fmt.Errorf("%q may be %s or %s: write %s or %s0", text, thousands, fraction, thousands, fraction)
	return 0, &AmbiguousError{error: err}
}

// knownMarks returns the decimal marks of the column, or those of the file if the column has shown none.
func (c *Column) knownMarks() marks {
	if c.marks == (marks{}) {
		return c.file.marks
	}
	return c.marks
}

// takesPoint reports whether the point of an ambiguous number such as 1.036 is its decimal mark. It records a guess.
func (c *Column) takesPoint() bool {
	f := c.file
	if f.Exact {
		return true
	}

	known := c.knownMarks()
	takes := !known.comma && (known.point || f.Plain)
	if takes && f.Unfinished {
		// Only a decimal comma later in the file can change the answer.
		takes = f.MayGuess && !f.marks.comma
		f.guessed = f.guessed || takes
	}
	return takes
}

// truncatingExponent is the smallest exponent at which spreadsheets drop digits from integers.
const truncatingExponent = 11

// asInteger rewrites a number such as 40.0 or 1.2E3 as an integer. It returns other numbers unchanged, and an error for
// an integer from which a spreadsheet has dropped digits.
func asInteger(text string) (string, error) {
	number, exponent, _ := strings.Cut(text, "E")
	before, after, _ := strings.Cut(number, ".")
	shift, err := strconv.Atoi(exponent)
	switch {
	case err != nil && (after == "0" || after == "00"):
		return before, nil
	case err != nil || shift < len(after):
		return text, nil
	case shift >= truncatingExponent && shift > len(after):
		return "", fmt.Errorf(
			"%q lacks digits, which a spreadsheet has left out: give the column the format of a whole number there, and save it again", text)
	}
	return before + after + strings.Repeat("0", shift-len(after)), nil
}
