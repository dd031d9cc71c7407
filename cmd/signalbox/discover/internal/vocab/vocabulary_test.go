package vocab

import (
	"fmt"
	"maps"
	"os"
	"regexp"
	"strings"
	"testing"
)

func TestVocabularyMatchesConcepts(t *testing.T) {
	code, err := os.ReadFile("concepts.go")
	if err != nil {
		t.Fatal(err)
	}
	unused := maps.Clone(vocabulary())
	uses := regexp.MustCompile(`\w+\("(\w+)"\)`).FindAllStringSubmatch(string(code), -1)
	for _, m := range append(uses, includeRef.FindAllStringSubmatch(fmt.Sprint(unused), -1)...) {
		e := vocabulary()[m[1]]
		_, err := regexp.Compile(e.expression())
		literal := strings.HasPrefix(m[0], "word")
		if err != nil && !literal || len(e.Words) == 0 || matchPatterns[e.Match] == "" {
			t.Errorf("%s is missing or invalid: %+v, %v", m[1], e, err)
		}
		delete(unused, m[1])
	}
	for name := range unused {
		t.Errorf("%s is not in concepts.go", name)
	}
}
