package yamlfile

import (
	"errors"
	"fmt"
	"strings"
	"testing"

	"signalbox/deploy/dev/bounded"
)

// FuzzParse holds that any text gives documents or an error with a position, and that a document can be stored.
func FuzzParse(f *testing.F) {
	for _, seed := range []string{
		"receivers:\n  - name: r\n    url: 'http://localhost/'\n    payload: {a: [1, 2.5, null], b: \"{{ .Value }}\"}\n",
		"common: &c {for: 5m, by: [id]}\nrules:\n- <<: *c\n  expr: |\n    v > 1\n- {<<: [*c], expr: !!str 1}\n",
		"a: &a [x,x,x]\nb: &b [*a,*a,*a]\nc: [*b,*b,*b]\n---\n? k\n: >-\n  folded\n...\n",
		"a: &a [*a]", "%YAML 1.2\n---\n- - - !!binary aGk=\n", "a:\n\tb: “c”", "{a: [", "a: 007 # c\r\nb: 0x1f",
	} {
		f.Add([]byte(seed))
	}

	f.Fuzz(func(t *testing.T, text []byte) {
		bounded.CheckWith(t, len(text), 4<<10*maxAliased)
		if CheckCost("f.yaml", text) != nil {
			return
		}
		docs, err := Parse("f.yaml", text)
		if _, placed := errors.AsType[*Error](err); err != nil && !placed {
			t.Fatalf("error without a position: %v", err)
		}

		for _, doc := range docs {
			var into struct {
				Name  string            `yaml:"name"`
				Rules []map[string]any  `yaml:"rules"`
				A     map[string]string `yaml:"a"`
			}
			doc.Decode(&into)
			_, _ = doc.Write() // it may refuse a value, but must not panic
		}
	})
}

func TestCheckCost(t *testing.T) {
	long := strings.Repeat("k", 20_000)
	items := strings.Repeat("x,", 5000)
	for _, c := range []struct{ text, limit string }{
		{long + ": [" + items + "]", "MaxPathBytes"},
		{"{" + long + ": [" + items + "]}", "MaxPathBytes"},
		{"&anchor " + long + ":\n  a:\n" + strings.Repeat("  - x\n", 5000), "MaxPathBytes"},
		{"? " + long + "\n: a: [" + items + "]", "MaxPathBytes"},
		{strings.Repeat("a: 1\n", maxKeys+1), "MaxMappingKeys"},
		{"a: " + long + "\nb: [" + items + "]", ""},
		{"rules:\n" + strings.Repeat("- a: 1\n  b: {c: 2}\n", maxKeys+1), ""},
	} {
		err := CheckCost("f.yaml", []byte(c.text))
		if (err == nil) != (c.limit == "") || !strings.Contains(fmt.Sprint(err), c.limit) {
			t.Errorf("%.30q…%q: got %v, want %q", c.text, c.text[len(c.text)-20:], err, c.limit)
		}
	}
}
