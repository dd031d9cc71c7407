package vocab

import (
	"regexp"
	"slices"
	"strings"
	"sync"
)

// Pattern is a regular expression compiled on first use, because only discover needs these long word lists. It caches
// its results, because the same names are matched repeatedly.
type Pattern struct {
	compiled func() *regexp.Regexp
	*matchCache
}

type matchCache struct {
	mu      sync.Mutex
	matches map[string]bool
}

// These constants limit the cache of one pattern.
const (
	maxCachedLength = 64
	maxCacheEntries = 1 << 14
)

// Compile returns the Pattern for a regular expression. An invalid expression panics on first use.
func Compile(text string) Pattern {
	return Pattern{sync.OnceValue(func() *regexp.Regexp { return regexp.MustCompile(text) }), &matchCache{}}
}

func (p Pattern) MatchString(s string) bool {
	if len(s) > maxCachedLength {
		return p.compiled().MatchString(s)
	}

	p.mu.Lock()
	defer p.mu.Unlock()
	matches, cached := p.matches[s]
	if !cached {
		if p.matches == nil || len(p.matches) == maxCacheEntries {
			p.matches = map[string]bool{}
		}
		matches = p.compiled().MatchString(s)
		p.matches[strings.Clone(s)] = matches // do not retain the whole message
	}
	return matches
}

func matchesAny(s string, patterns ...Pattern) bool {
	return slices.ContainsFunc(patterns, func(p Pattern) bool { return p.MatchString(s) })
}

func (p Pattern) FindStringSubmatch(s string) []string { return p.compiled().FindStringSubmatch(s) }
