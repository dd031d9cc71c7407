package text

import (
	"fmt"
	"io"
	"strings"
)

// Visible escapes an untrusted string for display. Control characters, which could forge log lines or send commands to
// a terminal, become \n, \x1b and the like. So do the Unicode marks that change the direction of the following text.
func Visible(s string) string {
	if !strings.ContainsFunc(s, isControl) {
		return s
	}

	var b strings.Builder
	for _, r := range s {
		switch {
		case r == '\n':
			b.WriteString(`\n`)
		case r == '\t':
			b.WriteString(`\t`)
		case !isControl(r):
			b.WriteRune(r)
		case r < 0x100:
			fmt.Fprintf(&b, `\x%02x`, r)
		default:
			fmt.Fprintf(&b, `\u%04x`, r)
		}
	}
	return b.String()
}

// isControl reports whether r is a control character, a line or paragraph separator, or a bidirectional override or
// isolate.
func isControl(r rune) bool {
	c0OrC1 := r < 0x20 || (r >= 0x7f && r < 0xa0)
	separatorOrBidi := (r >= 0x2028 && r <= 0x202e) || (r >= 0x2066 && r <= 0x2069)
	return c0OrC1 || separatorOrBidi
}

// Fprintf is fmt.Fprintf for untrusted arguments. It escapes each string, error and fmt.Stringer with Visible.
func Fprintf(w io.Writer, format string, args ...any) {
	for i, a := range args {
		switch a := a.(type) {
		case string:
			args[i] = Visible(a)
		case error:
			args[i] = Visible(a.Error())
		case fmt.Stringer:
			args[i] = Visible(a.String())
		}
	}
	_, _ = fmt.Fprintf(w, format, args...) // If the terminal is gone, there is nobody to report the error to.
}

// Screen returns a writer that escapes its input with Visible, except for line feeds and tabs. It is meant as the last
// filter before a terminal.
func Screen(w io.Writer) io.Writer { return screen{w} }

type screen struct{ to io.Writer }

// Write implements io.Writer.
func (s screen) Write(p []byte) (int, error) {
	lines := strings.Split(string(p), "\n")
	for i, line := range lines {
		cells := strings.Split(line, "\t")
		for j := range cells {
			cells[j] = Visible(cells[j])
		}
		lines[i] = strings.Join(cells, "\t")
	}
	if _, err := io.WriteString(s.to, strings.Join(lines, "\n")); err != nil {
		return 0, err
	}
	return len(p), nil
}
