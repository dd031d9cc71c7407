package core

import (
	"fmt"
	"regexp"
	"strings"

	"signalbox/engine"
)

var shellWord = regexp.MustCompile(`^\w+$`)

// staleTotalNotices reports the totals that have ignored revisions of the tables they read.
func staleTotalNotices(tables []engine.TableInfo) (notices []string) {
	for _, t := range tables {
		n := t.IgnoredRevisions()
		if n == 0 {
			continue
		}
		name := t.Name
		if !shellWord.MatchString(name) {
			name = "'" + strings.ReplaceAll(name, "'", `'\''`) + "'"
		}
		notices = append(notices, fmt.Sprintf("The totals in %s may be wrong: it ignored revisions of its input "+
			"(%d so far). To recompute them, run: signalbox refresh %s", t.Name, n, name))
	}
	return notices
}
