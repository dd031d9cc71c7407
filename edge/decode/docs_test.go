package decode

import (
	"flag"
	"os"
	"path/filepath"
	"reflect"
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/goccy/go-yaml"
)

var rewrite = flag.Bool("rewrite", false, "write what messages become into the documents and into deploy/devices; read the difference before you commit it")

// example is a part of a document: mappings, messages, and behind → what they become. Control characters are written as
// their pictures: ␊ is a line feed.
type example struct {
	title, schema, mappings, messages string
}

func examples(t *testing.T, file string) (out []example) {
	text, err := os.ReadFile(file)
	if err != nil {
		t.Fatal(err)
	}
	var title, schema string
	var block *strings.Builder
	kind := ""
	for line := range strings.Lines(string(text)) {
		fence, fenced := strings.CutPrefix(strings.TrimSpace(line), "```")
		switch {
		case fenced && block == nil:
			block, kind = &strings.Builder{}, fence
		case fenced && kind == "proto":
			schema, block = block.String(), nil
		case fenced && kind == "yaml":
			out = append(out, example{title, schema, block.String(), ""})
			schema, block = "", nil
		case fenced:
			if kind == "" && len(out) > 0 && out[len(out)-1].messages == "" {
				out[len(out)-1].messages = block.String()
			}
			block = nil
		case block != nil:
			block.WriteString(line)
		case strings.HasPrefix(line, "## "):
			title = strings.TrimSpace(line[3:])
		}
	}
	return out
}

func (e *example) decoder(t *testing.T) *Decoder {
	t.Helper()
	list := e.mappings
	if !strings.HasPrefix(list, "- ") {
		list = "- " + strings.ReplaceAll(strings.TrimSpace(list), "\n", "\n  ")
	}
	var m []Mapping
	if err := yaml.UnmarshalWithOptions([]byte(list), &m, yaml.Strict()); err != nil {
		t.Fatalf("%s\n%s: %v", e.title, list, err)
	}
	for i := range m {
		if m[i].Schema != "" {
			m[i].Schema = filepath.Join(t.TempDir(), m[i].Schema)
			if err := os.WriteFile(m[i].Schema, []byte(e.schema), 0o600); err != nil {
				t.Fatal(err)
			}
		}
	}
	d, err := New(m)
	if err != nil {
		t.Fatalf("%s: %v", e.title, err)
	}
	return d
}

// player decodes one message after the other.
type player struct {
	d      *Decoder
	faults int // how many it has reported
}

// play returns a line for each row, refusal and new kind of fault that a message causes.
func (p *player) play(topic, payload, prefix string) string {
	var out strings.Builder
	decode(p.d, topic, payload)
	for row := range strings.Lines(rows(p.d)) {
		if _, why, refused := strings.Cut(row, " reason="); refused {
			why, _, _ = strings.Cut(why, " payload=")
			row = "refused: " + strings.Replace(why, " detail=", ", ", 1) + "\n"
		}
		out.WriteString(prefix + row)
	}
	for _, f := range p.d.Faults(p.faults) {
		if p.faults++; f.Reason != Missing { // most messages have some of the columns
			out.WriteString(prefix + "counted: " + string(f.Reason) + ", " + f.Detail + "\n")
		}
	}
	return out.String()
}

// played returns the messages with what they became.
func (e *example) played(d *Decoder) string {
	var out strings.Builder
	p := player{d: d}
	for line := range strings.Lines(e.messages) {
		if strings.HasPrefix(line, "→ ") {
			continue
		}
		topic, payload, _ := strings.Cut(strings.TrimSpace(line), " ")
		payload = strings.Map(func(r rune) rune {
			if r >= '␀' && r < '␠' {
				return r - '␀'
			}
			return r
		}, payload)
		out.WriteString(line + p.play(topic, payload, "→ "))
	}
	return out.String()
}

// The examples of docs/mapping.md: a mapping, messages, and what they become.
func TestTheExamplesOfTheManual(t *testing.T) {
	file := filepath.Join(repoRoot(t), "docs/mapping.md")
	list := examples(t, file)
	for _, e := range list {
		e.check(t, file, e.decoder(t))
	}
	for _, keys := range []reflect.Type{reflect.TypeFor[Mapping](), reflect.TypeFor[Time](), reflect.TypeFor[Column]()} {
		for field := range keys.Fields() {
			key := regexp.MustCompile(`(?m)(^|[{ ])` + field.Tag.Get("yaml") + `:`)
			if !slices.ContainsFunc(list, func(e example) bool { return key.MatchString(e.mappings) }) {
				t.Errorf("no example has the key %s", key)
			}
		}
	}
}

func TestFurtherExamples(t *testing.T) {
	const file = "testdata/examples.md"
	list := examples(t, file)
	for _, e := range list {
		e.check(t, file, e.decoder(t))
	}
	if len(list) < 30 {
		t.Errorf("%d examples", len(list))
	}
}

// check plays the messages, and compares or rewrites what the document says.
func (e *example) check(t *testing.T, file string, d *Decoder) {
	t.Helper()
	got := e.played(d)
	if got == e.messages {
		return
	}
	if !*rewrite {
		t.Errorf("%s: %s\n%s got %swant %s", file, e.title, e.mappings, got, e.messages)
		return
	}
	text, err := os.ReadFile(file)
	if err == nil {
		err = os.WriteFile(file, []byte(strings.Replace(string(text), "```\n"+e.messages+"```", "```\n"+got+"```", 1)), 0o644)
	}
	if err != nil {
		t.Fatal(err)
	}
}
