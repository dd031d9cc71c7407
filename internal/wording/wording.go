// Package wording formats the parts that many messages have: counts, short lists and shortened strings.
package wording

import (
	"fmt"
	"strings"
)

// Count formats n with a singular or plural noun, as in "1 row" or "2 rows".
func Count(n int, thing string) string {
	if n == 1 {
		return "1 " + thing
	}
	return fmt.Sprintf("%d %ss", n, thing)
}

// Few joins the first names, up to most of them, and counts the rest, as in "a, b and 3 more".
func Few(names []string, most int) string { return FewOf(names, most, len(names)) }

// FewOf is Few for a caller that has only some of total names.
func FewOf(names []string, most, total int) string {
	names = names[:min(len(names), most)]
	list := strings.Join(names, ", ")
	if more := total - len(names); more > 0 {
		list += fmt.Sprintf(" and %d more", more)
	}
	return list
}

// Shorten cuts a string that is longer than limit bytes, and appends an ellipsis. The result is valid UTF-8: a split
// character is dropped, like any other invalid bytes.
func Shorten(s string, limit int) string {
	if len(s) > limit {
		s = s[:limit] + "…"
	}
	return strings.ToValidUTF8(s, "")
}
