package decode

import (
	"flag"
	"math/rand/v2"
	"os"
	"path/filepath"
	"reflect"
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/goccy/go-yaml"

	"signalbox/engine/column"
	"signalbox/engine/sql"
)

var rewrite = flag.Bool("rewrite", false, "write what messages become into the documents; read the difference before you commit it")

// example is a part of a document: mappings, messages, and behind → what they become. docs/devices has headings and the streams
// too. Control characters are written as their pictures: ␊ is a line feed.
type example struct {
	title, streams, schema, mappings, messages string
}

func examples(t *testing.T, file string) (out []example) {
	text, err := os.ReadFile(file)
	if err != nil {
		t.Fatal(err)
	}
	var title, streams, schema string
	var block *strings.Builder
	kind := ""
	for line := range strings.Lines(string(text)) {
		fence, fenced := strings.CutPrefix(strings.TrimSpace(line), "```")
		switch {
		case fenced && block == nil:
			block, kind = &strings.Builder{}, fence
		case fenced && kind == "sql":
			streams, block = block.String(), nil
		case fenced && kind == "proto":
			schema, block = block.String(), nil
		case fenced && kind == "yaml":
			out = append(out, example{title, streams, schema, block.String(), ""})
			streams, schema, block = "", "", nil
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

// played returns the messages with what they became.
func (e *example) played(d *Decoder) string {
	var out strings.Builder
	faults := 0
	for line := range strings.Lines(e.messages) {
		if strings.HasPrefix(line, "→ ") {
			continue
		}
		out.WriteString(line)
		topic, payload, _ := strings.Cut(strings.TrimSpace(line), " ")
		decode(d, topic, strings.Map(func(r rune) rune {
			if r >= '␀' && r < '␠' {
				return r - '␀'
			}
			return r
		}, payload))
		for row := range strings.Lines(rows(d)) {
			if _, why, refused := strings.Cut(row, " reason="); refused {
				why, _, _ = strings.Cut(why, " payload=")
				row = "refused: " + strings.Replace(why, " detail=", ", ", 1) + "\n"
			}
			out.WriteString("→ " + row)
		}
		for _, f := range d.Faults(faults) {
			if faults++; f.Reason != Missing { // most messages have some of the columns
				out.WriteString("→ counted: " + string(f.Reason) + ", " + f.Detail + "\n")
			}
		}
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

// devices returns the examples of docs/devices, by file. They have the form that public documentation of the devices shows, with other
// names and values.
func devices(t *testing.T) map[string][]example {
	files, err := filepath.Glob(filepath.Join(repoRoot(t), "docs/devices/*.md"))
	if err != nil || len(files) == 0 {
		t.Fatal("no docs/devices", err)
	}
	out := map[string][]example{}
	for _, f := range files {
		out[f] = examples(t, f)
	}
	return out
}

func TestPayloadsOfDevices(t *testing.T) {
	titles := map[string]bool{}
	for file, list := range devices(t) {
		for _, e := range list {
			if titles[e.title] {
				t.Errorf("%s: %s is there twice", file, e.title)
			}
			titles[e.title] = true
			d := e.decoder(t)
			e.compareStreams(t, d)
			e.check(t, file, d)
		}
	}
	if len(titles) < 100 {
		t.Errorf("%d forms of payload", len(titles))
	}
}

// Cut off anywhere, or with a wrong byte, a message still ends as readings or refusals.
func TestPayloadsOfDevicesBroken(t *testing.T) {
	for _, list := range devices(t) {
		random := rand.New(rand.NewPCG(1, 2)) // the files come in any order
		for _, e := range list {
			topic, payload, _ := strings.Cut(strings.SplitN(e.messages, "\n", 2)[0], " ")
			d := e.decoder(t)
			for at := range len(payload) {
				wrong := payload[:at] + string("{}[]\"',:=&\\ 0x\n"[random.IntN(15)]) + payload[at+1:]
				for _, p := range []string{payload[:at], wrong} {
					ok, bad := decode(d, topic, p)
					n := 0
					for _, b := range d.Take() {
						n += b.Len
					}
					if n == 0 && !strings.Contains(e.mappings, "where:") || n != ok+bad {
						t.Fatalf("%s: %d rows, %d readings and %d refused of %q", e.title, n, ok, bad, p)
					}
				}
			}
		}
	}
}

// compareStreams holds the columns of the mappings against the declared ones.
func (e *example) compareStreams(t *testing.T, d *Decoder) {
	t.Helper()
	declared := map[string]column.Kind{}
	statements, errs := sql.ParseScript(e.streams)
	for _, s := range statements {
		if c, ok := s.(*sql.CreateStream); ok {
			for _, col := range c.Columns {
				declared[c.Name+"."+col.Name] = col.Type.Type.Kind
			}
		}
	}
	if len(errs) > 0 || len(declared) == 0 {
		t.Fatalf("%s: %q declares no stream: %v", e.title, e.streams, errs)
	}
	for _, m := range d.maps {
		for i := 0; m.schema != nil && i < len(m.schema.Fields); i++ {
			f := m.schema.Fields[i]
			got := f.Type.Kind
			if got == column.TimestampNS {
				got = column.Timestamp
			}
			if want := declared[m.schema.Name+"."+f.Name]; got != want {
				t.Errorf("%s: %s.%s is %s, declared is %s", e.title, m.schema.Name, f.Name, got, want)
			}
		}
	}
}
