package payload

import (
	"regexp"
	"slices"
	"strings"
	"time"
)

// A time that is written in a way of its own shows its pattern: signs and words stay, and its numbers are tried in
// each order that people use.

// orders of year, month, day, hour, minute and second, the usual ones first. The seconds may be missing.
var orders = []string{"yMdHms", "dMyHms", "MdyHms", "HmsyMd", "HmsdMy", "HmsMdy", "MdHmsy"}

var (
	timePart = regexp.MustCompile(`\d+|\pL+|[^\d\pL]+`)
	saysUTC  = regexp.MustCompile(` ?(UTC|GMT)$`)
	// timeEnd are the decimals of a second and the zone. A mapping reads decimals and UTC by itself.
	timeEnd = regexp.MustCompile(`(:\d\d?:\d\d?|\d{6})(?:[.,]\d+|:\d{3})?([^\d+\-Z]*?)(Z|[+-]\d\d(?::?\d\d)?)?(?: ?UTC| ?GMT)?$`)
)

// PatternsOf returns the patterns that a string with a day and a time of day may have.
func PatternsOf(text string) (out []string) {
	zone := ""
	if m := timeEnd.FindStringSubmatchIndex(text); m != nil {
		if m[6] >= 0 && (m[3] < m[6] || text[m[2]] == ':' || m[2] > 0) {
			zone = map[int]string{1: "XXX", 3: "X", 5: "XX", 6: "XXX"}[m[7]-m[6]]
		}
		text = text[:m[3]] + text[m[4]:m[5]]
	}
	parts := timePart.FindAllString(saysUTC.ReplaceAllString(text, ""), 30)
	for _, order := range orders {
		for _, fields := range []string{order, strings.Replace(order, "s", "", 1)} {
			for _, year := range []string{"yyyy", "yy"} {
				if p := inOrder(parts, fields, year); p != "" && !slices.Contains(out, p+zone) {
					out = append(out, p+zone)
				}
			}
		}
	}
	return out
}

// inOrder writes the pattern of parts whose numbers are these fields, "" if they are not.
func inOrder(parts []string, fields, year string) string {
	var b strings.Builder
	hour := "H"
	if slices.ContainsFunc(parts, func(p string) bool { return wordLetters(p) == "a" }) {
		hour = "h"
	}
	for _, part := range parts {
		if part[0] < '0' || part[0] > '9' {
			letters := wordLetters(part)
			if letters == "" || letters[0] == 'M' && !strings.HasPrefix(fields, "M") {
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
			letters, size := letter+letter, 2
			switch {
			case letter == "y":
				letters, size = year, len(year)
			// 12 now, 1 next month
			case len(part) == 1, len(part) == 2 && strings.Contains("Mdh", letter) && !strings.HasSuffix(b.String(), "_"):
				letters, size = letter, len(part)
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

// wordLetters is what a pattern has for signs or a word of a time, "" if no time has it.
func wordLetters(word string) string {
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
