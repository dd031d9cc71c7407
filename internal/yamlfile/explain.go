package yamlfile

import (
	"errors"
	"fmt"
	"regexp"
	"strings"
	"unicode"
	"unicode/utf8"

	"github.com/goccy/go-yaml"
)

// explain converts a syntax error of the YAML library to an *Error. For common mistakes, the message says what to write
// instead.
func explain(name string, text []byte, err error) error {
	at := Position{name, 1, 1}
	msg := err.Error()
	if in := yaml.Error(nil); errors.As(err, &in) && in.GetToken() != nil {
		p := in.GetToken().Position
		at, msg = Position{name, p.Line, p.Column}, in.GetMessage()
	}

	lines := strings.SplitN(string(text), "\n", at.Line+1)
	if n := misalignedSibling(lines, at.Line); n > 0 {
		at.Col = indentOf(lines[at.Line-1]) + 1
		return at.Errorf("this list item is indented differently from the one on line %d: align their dashes", n)
	}

	// Look for advice on the reported line, and then on the line before it. The latter applies only to a no-break space
	// after a colon, which the library reports one line late.
	for n := min(at.Line, len(lines)); n > 0 && n >= at.Line-1; n-- {
		if n < at.Line && !strings.Contains(lines[n-1], ":\u00a0") {
			break
		}
		if col, say := advice(strings.TrimRight(lines[n-1], "\r ")); say != "" {
			at.Line = n
			at.Col = col
			msg = say
			break
		}
	}
	return at.Errorf("%s", msg)
}

func indentOf(line string) int { return len(line) - len(strings.TrimLeft(line, " ")) }

// misalignedSibling finds an earlier item of the same list whose indentation differs by one space from that of the item
// on the given line. This happens when a # is replaced by a space. It returns the line of that item, or 0 if there is
// none.
func misalignedSibling(lines []string, line int) int {
	isItem := func(n int) bool { return strings.HasPrefix(strings.TrimLeft(lines[n-1], " "), "- ") }
	if line < 1 || line > len(lines) || !isItem(line) {
		return 0
	}

	own := indentOf(lines[line-1])
	for n := line - 1; n > 0; n-- {
		text := strings.TrimSpace(lines[n-1])
		other := indentOf(lines[n-1])
		switch {
		case text == "", text[0] == '#', other > own+1, other >= own && !isItem(n):
			// Skip blank lines, comments and the contents of items.
		case isItem(n) && (other == own-1 || other == own+1):
			return n
		default:
			// This is a correctly aligned item, or the parent of the list.
			return 0
		}
	}
	return 0
}

// keyValue matches a line such as "  - summary: too warm". Its groups are the indentation with any dashes, the key, and
// the text after the colon.
var keyValue = regexp.MustCompile(`^((?: *- +)* *)([^\s"'#{\[&*!|>%@` + "`" + `][^:]*):(.*)$`)

// indicatorInMap matches a value in braces that begins with a YAML indicator character, as in {bad: > 5}.
var indicatorInMap = regexp.MustCompile(`[{,] *(\w+): +([>|@%!*&][^,}]*)`)

// advice looks for a common mistake in a line that is invalid YAML, or that does not mean what its author intended. It
// returns the column of the mistake and a message that says what to write, or 0 and "".
func advice(line string) (col int, say string) {
	// Check the characters of the indentation.
	for i, r := range line {
		switch {
		case r == '\t':
			return i + 1, "YAML does not allow a tab here: use spaces"
		case r > unicode.MaxASCII && unicode.IsSpace(r):
			return i + 1, "found a no-break space: replace it with a plain space"
		case r == '–' || r == '—' || r == '−' || r == '•':
			return i + 1, fmt.Sprintf("list items must begin with -, not with %c", r)
		}
		if r != ' ' && r != '-' {
			break
		}
	}

	m := keyValue.FindStringSubmatch(line)
	if m == nil {
		return 0, ""
	}

	key := m[2]
	value := strings.TrimSpace(m[3])
	col = utf8.RuneCountInString(m[1]+key) + 2
	switch first, _ := utf8.DecodeRuneInString(m[3]); {
	case value == "":
		return 0, ""
	case first > unicode.MaxASCII && unicode.IsSpace(first):
		return col, "found a no-break space: replace it with a plain space"
	case first != ' ' && first != '\t':
		return col, fmt.Sprintf("a space is missing after the colon: write %s: %s", key, value)
	}

	// The value is properly separated from the key, so check its quoting.
	col += utf8.RuneCountInString(m[3]) - utf8.RuneCountInString(strings.TrimLeft(m[3], " \t"))
	quote := value[0]
	switch quoted := quote == '"' || quote == '\''; {
	case quoted && strings.Count(value, string(quote)) == 1:
		return col, fmt.Sprintf("the string that begins here has no closing %c", quote)
	case quoted:
		return 0, ""
	case quote == '{' && !strings.HasPrefix(value, "{{"):
		if m := indicatorInMap.FindStringSubmatch(value); m != nil {
			return col, fmt.Sprintf("a string in this map needs quotes: write %s: %s", m[1],
				inQuotes(strings.TrimSpace(m[2])))
		}
		return 0, ""
	case strings.HasPrefix(value, "{{"), strings.ContainsRune("@`%*&!-?", rune(quote)),
		strings.Contains(value, ": "), strings.HasSuffix(value, ":"):
		return col, fmt.Sprintf("this string needs quotes: write %s: %s", key, inQuotes(value))
	}
	return 0, ""
}

func inQuotes(text string) string {
	if strings.ContainsAny(text, `"\`) {
		return "'" + strings.ReplaceAll(text, "'", "''") + "'"
	}
	return `"` + text + `"`
}
