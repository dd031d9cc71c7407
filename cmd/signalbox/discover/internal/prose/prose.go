// Package prose formats names, numbers and lists for messages and generated files.
package prose

import (
	"bytes"
	"encoding/json"
	"fmt"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"time"
	"unicode"
	"unicode/utf8"

	"signalbox/engine/sql"
	"signalbox/internal/lists"
	"signalbox/internal/wording"
)

// Clean makes text safe for a comment or terminal: one line, no control characters, at most limit characters.
func Clean(text string, limit int) string {
	text = strings.Map(func(r rune) rune {
		control := unicode.IsControl(r) || r == utf8.RuneError
		lineBreak := r == 0x2028 || r == 0x2029
		embedding := r >= 0x202a && r <= 0x202e
		isolate := r >= 0x2066 && r <= 0x2069
		bidi := embedding || isolate
		if control || lineBreak || bidi {
			return '·'
		}
		return r
	}, text)

	if r := []rune(text); len(r) > limit {
		text = string(r[:limit-1]) + "…"
	}
	return text
}

// Name marks a name or a sample value in a message, so that it does not read as part of the sentence.
func Name(name string) string { return "`" + Clean(name, maxNameLength) + "`" }

const maxNameLength = 120

// Names lists names for a message. Those that do not fit are counted.
func Names(names []string) string {
	length := 0
	for i, name := range names {
		length += len(name) + len("``, ")
		if length > MaxListLength && i > 0 {
			return FirstNames(names, i)
		}
	}
	return Join(names, Name)
}

// FirstNames lists at most n names, and counts the rest.
func FirstNames(names []string, n int) string {
	if len(names) <= n {
		return And(EachName(names))
	}
	return fmt.Sprintf("%s and %d more", Join(names[:n], Name), len(names)-n)
}

// EachName marks each name as Name does.
func EachName(names []string) []string { return lists.Map(names, Name) }

// Labelled lists formatted items after their noun: "column a", or "columns a, b and c". Items that do not fit are
// counted.
func Labelled(noun string, items []string) string {
	if len(items) != 1 {
		noun += "s"
	}
	return noun + " " + And(items)
}

// And lists formatted items: "a, b and c". Items that do not fit are counted.
func And(items []string) string {
	length := 0
	for i, item := range items {
		length += len(item) + len(", ")
		if length > MaxListLength && i > 0 {
			return fmt.Sprintf("%s and %d more", strings.Join(items[:i], ", "), len(items)-i)
		}
	}
	if last := len(items) - 1; last > 0 {
		return strings.Join(items[:last], ", ") + " and " + items[last]
	}
	return strings.Join(items, "")
}

// Columns lists column names for a message, as Labelled does.
func Columns(names []string) string { return Labelled("column", EachName(names)) }

func QuoteNames(names []string) string { return Join(names, sql.QuoteName) }

func Duration(d time.Duration) string {
	if d < time.Hour || d%time.Hour != 0 {
		return wording.Count(int(d.Minutes()), "minute")
	}
	return wording.Count(int(d.Hours()), "hour")
}

// Gap formats a measured duration to the second.
func Gap(d time.Duration) string {
	seconds := int(d.Round(time.Second).Seconds())
	var parts []string
	if hours := seconds / 3600; hours > 0 {
		parts = append(parts, wording.Count(hours, "hour"))
	}
	if minutes := seconds / 60 % 60; minutes > 0 {
		parts = append(parts, wording.Count(minutes, "minute"))
	}
	if seconds%60 > 0 || parts == nil {
		parts = append(parts, wording.Count(seconds%60, "second"))
	}
	return strings.Join(parts, " ")
}

func ShortDuration(d time.Duration) string {
	if d < time.Hour || d%time.Hour != 0 {
		return fmt.Sprintf("%dm", int(d.Minutes()))
	}
	return fmt.Sprintf("%dh", int(d.Hours()))
}

func Camel(s string) string {
	var b strings.Builder
	for part := range strings.SplitSeq(s, "_") {
		r := []rune(part)
		if len(r) > 0 {
			b.WriteString(string(unicode.ToUpper(r[0])) + string(r[1:]))
		}
	}
	return b.String()
}

var plainWord = regexp.MustCompile(`^[\pL\d_@%+=:,./-]+$`)

// ShellWord writes a string so that the user can copy it into a command.
func ShellWord(s string) string {
	if plainWord.MatchString(s) {
		return s
	}
	if strings.Contains(s, "'") && !strings.ContainsAny(s, "\"$`\\!") {
		return `"` + s + `"`
	}
	return "'" + strings.ReplaceAll(s, "'", `'\''`) + "'"
}

func Number(f float64) string { return strconv.FormatFloat(f, 'f', -1, 64) }

// MaxListLength is the maximum length, in characters, of a list of columns in a finding.
const MaxListLength = 600

// Quote quotes a string as JSON, which is valid YAML.
func Quote(s string) string {
	var b bytes.Buffer
	enc := json.NewEncoder(&b)
	enc.SetEscapeHTML(false)
	if enc.Encode(strings.ToValidUTF8(s, "\uFFFD")) != nil {
		return `""`
	}
	return strings.TrimSpace(b.String())
}

// Quotes writes strings as a list for YAML.
func Quotes(list []string) string {
	return "[" + Join(list, Quote) + "]"
}

// Join formats each element and joins the results with commas.
func Join[T any](names []T, write func(T) string) string {
	out := make([]string, len(names))
	for i, n := range names {
		out[i] = write(n)
	}
	return strings.Join(out, ", ")
}

// QuoteIf quotes a name where YAML would read it as something else.
func QuoteIf(s string) string {
	plain := s != "" &&
		!strings.ContainsFunc(s, func(r rune) bool { return r != '_' && !unicode.IsLetter(r) && !unicode.IsDigit(r) })
	if plain && !unicode.IsDigit(rune(s[0])) &&
		!slices.Contains([]string{"true", "false", "null", "yes", "no", "on", "off", "y", "n"}, strings.ToLower(s)) {
		return s
	}
	return Quote(s)
}

// Title turns a column name into a title: oil_temp becomes Oil temp.
func Title(name string) string {
	r := []rune(strings.ReplaceAll(name, "_", " "))
	r[0] = unicode.ToUpper(r[0])
	return string(r)
}
