package yamlfile

import (
	"errors"
	"fmt"
	"reflect"
	"strings"
	"testing"
	"time"
)

type item struct {
	At   Position
	Name string        `yaml:"name"`
	Wait time.Duration `yaml:"wait" default:"10s"`
	Size int64         `yaml:"size"`
	On   *bool         `yaml:"on"`
}

type sample struct {
	Title string            `yaml:"title"`
	Items []item            `yaml:"items"`
	Names []string          `yaml:"names"`
	Texts map[string]string `yaml:"texts"`
	Old   any               `yaml:"old" refuse:"write title"`
	Raw   *Node             `yaml:"raw"`
}

func read(text string) (s sample, err error) {
	docs, err := Parse("a.yaml", []byte(text))
	if err == nil && len(docs) > 0 {
		err = errors.Join(docs[0].Decode(&s)...)
	}
	return s, err
}

// TestWhatYAMLAllows: however somebody writes it, it is the same file.
func TestWhatYAMLAllows(t *testing.T) {
	yes := true
	want := sample{Title: "a: b", Items: []item{{Name: "x", Wait: 24 * time.Hour, Size: 512 << 20, On: &yes}, {Name: "y", Wait: 24 * time.Hour, Size: 512 << 20, On: &yes}}, Names: []string{"n"}}
	for _, text := range []string{
		"title: 'a: b'\nitems:\n  - name: x\n    wait: 1d\n    size: 512 MiB\n    on: yes\n  - name: y\n    wait: 24 hours\n    size: 536_870_912\n    on: true\nnames: [n]\n",
		"# common\n\"title\": \"a: b\"\n'items':\n- &x\n  name: x\n  wait: 1d\n  size: 512MiB\n  on: On\n- <<: *x\n  name: y\nnames: n\n",
		`{"title": "a: b", "items": [{"name": "x", "wait": "1d", "size": 536870912, "on": true}, {"name": "y", "wait": "24h", "size": 536870912, "on": true}], "names": ["n"], "texts":null}`,
		"items:\n  - &x { name: x, wait: &w 1d, size: &s 512 MiB, on: &o true }\n  - { name: y, wait: *w, size: *s, on: *o }\ntitle: |-\n  a: b\nnames:\n  - n\n",
		"---\ntitle:\t\"a: b\"\nitems: [{<<: [{name: z, on: true}, {wait: 1d}], name: x, size: 512 MiB}, {name: !!str y, wait: 1d, size: 512 MiB, on: yes}]\nnames: [n]\n...\n",
	} {
		got, err := read(text)
		if err != nil {
			t.Errorf("%s\n%v", text, err)
			continue
		}
		for i := range got.Items {
			if got.Items[i].At.Line == 0 {
				t.Errorf("%s\nan item has no position", text)
			}
			got.Items[i].At = Position{}
		}
		if !reflect.DeepEqual(got, want) {
			t.Errorf("%s\ngot  %+v\nwant %+v", text, got, want)
		}
	}
}

// TestMistakes: each is named with its place and what to write.
func TestMistakes(t *testing.T) {
	for text, want := range map[string]string{
		"titel: x":                        `1:1: unknown key "titel"; did you mean "title"?`,
		"Title: x":                        `1:1: unknown key "Title"; did you mean "title"?`,
		"items:\n  - nome: x":             `2:5: unknown key "nome"; did you mean "name"?`,
		"zzzzzzz: 1":                      "1:1: unknown key \"zzzzzzz\"; the keys are title, items, names, texts, raw",
		"old: 1":                          "1:1: old: write title",
		"title: a\ntitle: b":              "2:1: ",
		"\"title\": a\ntitle: b":          "2:1: ",
		"title: [a]":                      "1:8: title: it must be a string",
		"names: a,b":                      "1:8: names: it must be a list: [a,b]",
		"names: a:1,b:2":                  "1:8: names: it must be a list: [a:1,b:2]",
		"items: {name: x}":                "items: it must be a list, whose items begin with -",
		"items:\n  - wait: soon":          `2:11: wait: "soon" is not a duration`,
		"items:\n  - size: big":           `2:11: size: "big" is not a 64-bit integer`,
		"items:\n  - on: maybe":           `2:9: on: "maybe" is not true or false`,
		"names:\n\t- a":                   "2:1: YAML does not allow a tab here: use spaces",
		"title:\u00a0x":                   "found a no-break space: replace it with a plain space",
		"title:\u00a0 x # y\nnames: [x]":  "1:7: found a no-break space: replace it with a plain space",
		"title: y\nnames:\u00a0[x]":       "2:7: found a no-break space: replace it with a plain space",
		"names:\n\u00a0\u00a0- a":         "found a no-break space: replace it with a plain space",
		"items:\n\u00a0\u00a0- name: f":   `2:1: unknown key "\u00a0\u00a0- name"; found a no-break space: replace it with`,
		"title: \"x\nnames: [y]":          `1:8: the string that begins here has no closing "`,
		"title: {a: b, bad: > -15} # red": `1:8: a string in this map needs quotes: write bad: "> -15"`,
		"title: Freezer: too warm":        `1:8: this string needs quotes: write title: "Freezer: too warm"`,
		"title: ä: \"b\"":                 `1:8: this string needs quotes: write title: 'ä: "b"'`,
		"texts:\n  ö: {{ $value }} °C":    `2:6: this string needs quotes: write ö: "{{ $value }} °C"`,
		"items:\n  - name: a\n    to: b\n   - {name: c, to: d}": "4:4: this list item is indented differently from " +
			"the one on line 2",
		"names:\n  - a\nitems:\n   - name: b: c": "4:12: this string needs quotes",
		"title: @.lat":                           `1:8: this string needs quotes: write title: "@.lat"`,
		"title: *a": "1:8: there is no &a before this *a; a string that " +
			"begins with * needs quotes",
		"title: a\nnames:x":                  "2:7: a space is missing after the colon: write names: x",
		"title:x":                            "a space is missing after the colon: write title: x",
		"names:\n  - a\n  – b":               "3:3: list items must begin with -, not with –",
		"raw: &a [1, *a]":                    "1:13: the alias *a is inside its own anchor &a",
		"raw: " + strings.Repeat("[", 1000):  "1:1: this nests deeper than the limit MaxBrackets = 50",
		"raw:\n" + strings.Repeat("- ", 900): "2:1: this nests deeper than the limit MaxMarks = 500",
	} {
		_, err := read(text)
		var placed *Error
		if err == nil || !errors.As(err, &placed) || !strings.Contains(err.Error(), want) {
			t.Errorf("%.60q: %v\nwant %s", text, err, want)
		}
	}
	bomb := "a0: &a0 [x, x, x, x, x, x, x, x, x]\n"
	for i := range 20 {
		bomb += fmt.Sprintf("a%d: &a%d [*a%d, *a%d, *a%d, *a%d, *a%d, *a%d]\n", i+1, i+1, i, i, i, i, i, i)
	}
	if _, err := read(bomb); err == nil || !strings.Contains(err.Error(), "MaxAliased") {
		t.Errorf("aliases without end: %v", err)
	}
}

// TestOneAddress: a list of one needs no brackets, and an address lacks no space behind its colon.
func TestOneAddress(t *testing.T) {
	for _, one := range []string{"core1:7400", "tcp://core1:1883"} {
		if s, err := read("names: " + one); err != nil || len(s.Names) != 1 || s.Names[0] != one {
			t.Errorf("%s: %v, %v", one, s.Names, err)
		}
	}
}

// TestLongLines: what stands beside each other on one line is not deep.
func TestLongLines(t *testing.T) {
	pairs := `"a": "2026-01-01T10:00:00Z"`
	for i := range 2000 {
		pairs += fmt.Sprintf(`, "k%d": "2026-01-01T10:00:00Z - b"`, i)
	}
	if s, err := read("texts: {" + pairs + "}\n"); err != nil || len(s.Texts) != 2001 {
		t.Errorf("%d, %v", len(s.Texts), err)
	}
}
