package vocab

import (
	"cmp"
	_ "embed"
	"regexp"
	"strings"
	"sync"

	"github.com/goccy/go-yaml"
)

//go:embed vocabulary.yaml
var vocabularyFile []byte

// entry is one concept of vocabulary.yaml, whose header describes the fields.
type entry struct {
	Words          []string
	Match, Pattern string
	IgnoreCase     bool `yaml:"ignore_case"`
}

var matchPatterns = map[string]string{
	"":          "WORDS",
	"whole":     "^(WORDS)$",
	"word":      "(^|_)(WORDS)(_|$)",
	"last_word": "(^|_)(WORDS)$",
}

// vocabulary is parsed on first use, because most commands never need it.
var vocabulary = sync.OnceValue(func() (entries map[string]entry) {
	if err := yaml.UnmarshalWithOptions(vocabularyFile, &entries, yaml.Strict()); err != nil {
		panic(err) // the file is part of the program
	}
	return entries
})

// includeRef matches <name>, which includes the words of another entry.
var includeRef = regexp.MustCompile(`<([a-z_]+)>`)

func (e entry) expression() string {
	expr := strings.Replace(cmp.Or(e.Pattern, matchPatterns[e.Match]), "WORDS", strings.Join(e.Words, "|"), 1)
	expr = includeRef.ReplaceAllStringFunc(expr, func(name string) string {
		return strings.Join(vocabulary()[strings.Trim(name, "<>")].Words, "|")
	})
	if e.IgnoreCase {
		return "(?i)" + expr
	}
	return expr
}

func concept(name string) Pattern {
	compile := func() *regexp.Regexp { return regexp.MustCompile(vocabulary()[name].expression()) }
	return Pattern{sync.OnceValue(compile), &matchCache{}}
}

// wordSet returns a concept as a set of words, which are compared literally.
func wordSet(name string) func() map[string]bool {
	return sync.OnceValue(func() map[string]bool { return wordsToSet(strings.Join(vocabulary()[name].Words, " ")) })
}

// wordList is like wordSet, but returns a list, whose words may be empty.
func wordList(name string) func() []string {
	return sync.OnceValue(func() []string { return vocabulary()[name].Words })
}

// wordGroups returns a concept whose items are groups of words, separated by spaces.
func wordGroups(name string) func() []map[string]bool {
	return sync.OnceValue(func() (groups []map[string]bool) {
		for _, group := range vocabulary()[name].Words {
			groups = append(groups, wordsToSet(group))
		}
		return groups
	})
}
