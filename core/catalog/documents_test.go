package catalog

import (
	"slices"
	"strings"
	"testing"

	"signalbox/engine"
	"signalbox/engine/ddl"
)

// applied makes the change that files are, and says what happened to each document.
func applied(t *testing.T, e *engine.Engine, prune bool, files ...string) (steps []string) {
	t.Helper()
	var in []File
	for i, text := range files {
		name := string(rune('a'+i)) + ".yaml"
		if strings.HasPrefix(text, "DROP") {
			name = "drop.sql"
		}
		in = append(in, Text(name, text))
	}
	c, _, err := Read(in)
	if err != nil {
		t.Fatal(err)
	}
	c.Prune = prune
	p, err := e.Plan(c)
	if err != nil {
		t.Fatal(err)
	}
	if err := p.Commit(); err != nil {
		t.Fatal(err)
	}
	for _, s := range p.Steps {
		steps = append(steps, string(s.Kind)+" "+s.Name+" "+string(s.Effect))
	}
	return steps
}

// TestDocuments: documents change as every other declaration does, and what is written out is read back as the same.
func TestDocuments(t *testing.T) {
	e := engine.New(engine.DefaultOptions())
	both := "receivers:\n  - name: boss\n    url: ntfy://ntfy.sh/freezers # a comment\n  - {name: night shift, url: 'ntfy://ntfy.sh/night'}\npage:\n  title: \"007\"\n  tables: [{table: t}, {table: u}]\n"
	for _, step := range []struct {
		files []string
		prune bool
		want  string
	}{
		{[]string{both}, false, "receiver boss new, receiver night shift new, page main new"},
		{[]string{strings.ReplaceAll(both, "ntfy.sh/night", "ntfy.sh/day")}, false, "receiver boss unchanged, receiver night shift changes, page main unchanged"},
		{[]string{"DROP RECEIVER `night shift`; DROP PAGE nothing;"}, false, "page nothing not there, receiver night shift dropped"},
		{[]string{"page: {title: x}", "page: {name: second, title: y}"}, true, "page main changes, page second new, receiver boss dropped"},
	} {
		if got := strings.Join(applied(t, e, step.prune, step.files...), ", "); got != step.want {
			t.Errorf("%q:\ngot  %s\nwant %s", step.files, got, step.want)
		}
	}
	applied(t, e, true, both)
	docs := slices.Concat(e.Documents(ddl.KindReceiver), e.Documents(ddl.KindPage))
	var out []string
	for _, f := range DocumentFiles(docs) {
		out = append(out, f.Text)
	}
	for _, s := range applied(t, e, true, out...) {
		if !strings.HasSuffix(s, "unchanged") {
			t.Errorf("written out and read back: %s\n%s", s, out)
		}
	}
}

// TestDocumentMistakes: each is named with its place and what to do.
func TestDocumentMistakes(t *testing.T) {
	for text, want := range map[string]string{
		"receivers:\n  - name: a\n    ulr: ntfy://x/y\n":                                    `a.yaml:3:5: unknown key "ulr"; did you mean "url"?`,
		"receivers:\n  - name: a\n    url: nowhere\n":                                       "a.yaml:3:5: url: ",
		"receivers:\n  - url: ntfy://x/y\n":                                                 "a.yaml:2:5: a receiver needs a name",
		"receivers:\n  - {name: a, url: ntfy://x/y, text: '{{range 9999999999}}{{end}}'}\n": "range is only for .Alerts",
		"receivers:\n  - {name: a, url: 'telegram://1:x@telegram?chats=1'}\n": "the secret in this URL " +
			"would be in every backup",
		"receivers:\n  - {name: a, url: 'file:/etc/passwd'}\n": "write only the name of the file",
		"receivers: boss\n": "a.yaml:1:12: receivers must be a list of mappings",
		"receivers:\n  - name: [a]\n    url: ntfy://x/y\n": "a.yaml:2:5: name: it must be a string",
		"page: {title: a}\n---\npage: {title: b}\n":        "the page main is declared twice",
		"page:\n  - a\n": "page must be a mapping",
		"receivers:\n  - name: a\n    url: {a: b}\n":          "a.yaml:3:",
		"receivers:\n  - {name: a, url: x://y, \"\\n\": 1}\n": "unknown key",
	} {
		_, _, err := Read([]File{Text("a.yaml", text)})
		if err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("%q: %v\nwant %s", text, err, want)
		}
	}
	c, _, err := Read([]File{Text("a.yaml", "recievers:\n  - name: a\n")})
	if err != nil {
		t.Fatal(err)
	}
	if _, err = engine.New(engine.DefaultOptions()).Plan(c); err == nil || !strings.Contains(err.Error(), `did you mean "receivers"?`) {
		t.Error(err)
	}
}
