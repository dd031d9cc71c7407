package up

import (
	"fmt"
	"io"
	"regexp"
	"slices"
	"strings"
	"sync"
	"time"

	"signalbox/internal/condition"
)

// notices are what waits for a person now, one text for each subject.
type notices struct {
	out  io.Writer
	stop <-chan struct{} // from then on nothing changes: work that is broken off has neither failed nor solved anything

	mu  sync.Mutex
	now []notice
}

type notice struct{ subject, text string }

// set says how a subject is; text "" means well. What is new, and what is over, is printed.
func (n *notices) set(subject, text string) {
	select {
	case <-n.stop:
		return
	default:
	}
	n.mu.Lock()
	defer n.mu.Unlock()
	i := slices.IndexFunc(n.now, func(x notice) bool { return x.subject == subject })
	switch {
	case i < 0 && text == "":
	case i < 0:
		n.now = append(n.now, notice{subject, text})
		n.print("TO DO", text)
	case text == "":
		n.print("solved", "this earlier notice no longer applies: \""+beginning(n.now[i].text)+"\"")
		n.now = slices.Delete(n.now, i, i+1)
	default:
		if withoutNumbers(n.now[i].text) != withoutNumbers(text) {
			n.print("TO DO", text)
		}
		n.now[i].text = text
	}
}

func (n *notices) has(subject string) bool {
	n.mu.Lock()
	defer n.mu.Unlock()
	return slices.ContainsFunc(n.now, func(x notice) bool { return x.subject == subject })
}

func (n *notices) print(mark, text string) {
	fmt.Fprintf(n.out, "%s  %s  %s\n", time.Now().Format(time.TimeOnly), mark, strings.ReplaceAll(text, "\n", "\n                 "))
}

// beginning returns enough of a notice to recognize it: its first sentence, up to a limit.
func beginning(text string) string {
	const maxCharacters = 200
	text, _, _ = strings.Cut(text, "\n")
	text, _, _ = strings.Cut(text, ". ")
	if runes := []rune(text); len(runes) > maxCharacters {
		text = string(runes[:maxCharacters])
		if space := strings.LastIndexByte(text, ' '); space > 0 {
			text = text[:space+1]
		}
		return text + "…"
	}
	return strings.TrimSuffix(text, ".")
}

// withoutNumbers makes a text the same when only a port, a count or a time differs.
func withoutNumbers(text string) string {
	return strings.Map(func(r rune) rune {
		if r >= '0' && r <= '9' {
			return -1
		}
		return r
	}, text)
}

// quoted are the lines of an error that show where in a file it is: a page has no fixed columns.
var quoted = regexp.MustCompile(`(?m)\n *(\d+ )?\|.*$`)

// list is for the status of the node.
func (n *notices) list() (out []condition.Condition) {
	n.mu.Lock()
	defer n.mu.Unlock()
	for _, x := range n.now {
		out = append(out, condition.New(condition.Project, x.subject, "%s", quoted.ReplaceAllString(x.text, "")))
	}
	return out
}
