package vocab

import (
	"regexp"
	"strings"
	"sync"
)

// Pattern is compiled when it is needed first: signalbox has many commands, and only discover needs these long lists
// of words. It remembers its answers, because the same names are asked about again and again.
type Pattern struct {
	compiled func() *regexp.Regexp
	*matchCache
}

type matchCache struct {
	mu      sync.Mutex
	matches map[string]bool
}

// How long a string may be that is remembered, and how many are.
const (
	maxRemembered = 64
	maxMemory     = 1 << 14
)

func Compile(text string) Pattern {
	return Pattern{sync.OnceValue(func() *regexp.Regexp { return regexp.MustCompile(text) }), &matchCache{}}
}

func (l Pattern) MatchString(s string) bool {
	if len(s) > maxRemembered {
		return l.compiled().MatchString(s)
	}
	l.mu.Lock()
	defer l.mu.Unlock()
	matches, known := l.matches[s]
	if !known {
		if l.matches == nil || len(l.matches) == maxMemory {
			l.matches = map[string]bool{}
		}
		matches = l.compiled().MatchString(s)
		l.matches[strings.Clone(s)] = matches // it may be a part of a long message
	}
	return matches
}

func (l Pattern) FindStringSubmatch(s string) []string { return l.compiled().FindStringSubmatch(s) }
