package payload

import (
	"regexp"
	"slices"
	"strings"
	"time"
)

// The pattern of a custom timestamp is inferred by keeping its punctuation and words, and trying its numbers in each
// common order.

// maxTimeParts limits the numbers, words and separators of a timestamp.
const maxTimeParts = 30

// timeOrders lists orders of year, month, day, hour, minute and second, most common first. Seconds are optional.
var timeOrders = []string{"yMdHms", "dMyHms", "MdyHms", "HmsyMd", "HmsdMy", "HmsMdy", "MdHmsy"}

var (
	timePart  = regexp.MustCompile(`\d+|\pL+|[^\d\pL]+`)
	utcSuffix = regexp.MustCompile(` ?(UTC|GMT)$`)
	// timeEnd matches fractional seconds and the zone. A mapping reads fractions and UTC without a pattern.
	timeEnd = regexp.MustCompile(`(:\d\d?:\d\d?|\d{6})(?:[.,]\d+|:\d{3})?([^\d+\-Z]*?)(Z|[+-]\d\d(?::?\d\d)?)?(?: ?UTC| ?GMT)?$`)
)

// PatternsOf returns the candidate patterns of a string with a date and a time of day.
func PatternsOf(text string) (out []string) {
	zone := ""
	if m := timeEnd.FindStringSubmatchIndex(text); m != nil {
		afterTime := m[3] < m[6] || text[m[2]] == ':' || m[2] > 0 // not directly after a leading six-digit date
		if hasZone := m[6] >= 0; hasZone && afterTime {
			zone = map[int]string{1: "XXX", 3: "X", 5: "XX", 6: "XXX"}[m[7]-m[6]]
		}
		text = text[:m[3]] + text[m[4]:m[5]]
	}

	parts := timePart.FindAllString(utcSuffix.ReplaceAllString(text, ""), maxTimeParts)
	for _, order := range timeOrders {
		for _, fields := range []string{order, strings.Replace(order, "s", "", 1)} {
			for _, year := range []string{"yyyy", "yy"} {
				if p := patternFor(parts, fields, year); p != "" && !slices.Contains(out, p+zone) {
					out = append(out, p+zone)
				}
			}
		}
	}
	return out
}

// patternFor returns the pattern that reads the numbers in parts as the given fields, or "" if they do not fit.
func patternFor(parts []string, fields, year string) string {
	var b strings.Builder
	hour := "H"
	if slices.ContainsFunc(parts, func(p string) bool { return literalPattern(p) == "a" }) {
		hour = "h"
	}

	for _, part := range parts {
		if part[0] < '0' || part[0] > '9' {
			letters := literalPattern(part)
			if letters == "" || (letters[0] == 'M' && !strings.HasPrefix(fields, "M")) {
				return ""
			} else if letters[0] == 'M' {
				fields = fields[1:]
			}
			b.WriteString(letters)
			continue
		}

		for rest := part; rest != ""; fields = fields[1:] {
			if fields == "" {
				return ""
			}

			letter := strings.Replace(fields[:1], "H", hour, 1)
			letters := letter + letter
			size := 2
			// A two-digit month, day or 12-hour value may have one digit later: 12 now may be 1 next month.
			mayShrink := len(part) == 2 && strings.Contains("Mdh", letter) && !strings.HasSuffix(b.String(), "_")
			switch {
			case letter == "y":
				letters = year
				size = len(year)
			case len(part) == 1, mayShrink:
				letters = letter
				size = len(part)
			}

			if len(rest) < size {
				return ""
			}
			b.WriteString(letters)
			rest = rest[size:]
		}
	}

	if fields != "" {
		return ""
	}
	return b.String()
}

// literalPattern returns the pattern for punctuation or a word, or "" if it cannot occur in a timestamp.
func literalPattern(word string) string {
	if !strings.ContainsFunc(word, func(r rune) bool { return !strings.ContainsRune(" .,:;/-_()[]", r) }) {
		return word
	}
	for _, w := range [][2]string{{"Jan", "MMM"}, {"January", "MMMM"}, {"Mon", "EEE"}, {"Monday", "EEEE"}, {"PM", "a"},
		{"T", "'T'"}, {"h", "'h'"}} {
		if _, err := time.Parse(w[0], word); err == nil {
			return w[1]
		}
	}
	return ""
}
