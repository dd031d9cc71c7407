package cmd_test

import (
	"fmt"
	"go/ast"
	"go/parser"
	"go/token"
	"io/fs"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"

	"signalbox/cmd/config"
)

// declarations are all functions of the tree: "engine/stream.Pipeline.Apply", and tests also by their name alone.
func declarations(t *testing.T, dir string) map[string]*ast.FuncDecl {
	t.Helper()
	out := map[string]*ast.FuncDecl{}
	err := filepath.WalkDir(dir, func(path string, d fs.DirEntry, err error) error {
		if err != nil || d.IsDir() && strings.HasPrefix(d.Name(), ".") && path != dir {
			return errOrSkip(err)
		}
		if !strings.HasSuffix(path, ".go") {
			return nil
		}
		file, err := parser.ParseFile(token.NewFileSet(), path, nil, parser.SkipObjectResolution)
		if err != nil {
			return err
		}
		rel, err := filepath.Rel(dir, filepath.Dir(path))
		for _, decl := range file.Decls {
			f, ok := decl.(*ast.FuncDecl)
			if !ok {
				continue
			}
			if testName.MatchString(f.Name.Name) {
				out[f.Name.Name] = f
			}
			out[filepath.ToSlash(rel)+"."+receiver(f)+f.Name.Name] = f
		}
		return err
	})
	if err != nil {
		t.Fatal(err)
	}
	return out
}

func errOrSkip(err error) error {
	if err != nil {
		return err
	}
	return fs.SkipDir
}

// receiver is "Type." of a method, "" of a function.
func receiver(f *ast.FuncDecl) string {
	if f.Recv == nil {
		return ""
	}
	x := f.Recv.List[0].Type
	if p, ok := x.(*ast.StarExpr); ok {
		x = p.X
	}
	if g, ok := x.(*ast.IndexExpr); ok {
		x = g.X
	}
	return x.(*ast.Ident).Name + "."
}

var (
	testName = regexp.MustCompile(`\b(?:Test|Fuzz|Benchmark)[A-Z]\w+`)
	codeName = regexp.MustCompile("`((?:cmd|core|edge|engine|raftstore|sinks|simulator)[\\w/-]*\\.(?:\\w+\\.)?\\w+)`")
	files    = regexp.MustCompile(`\.(go|md|sql|yaml|sh|js|csv|py)$`)
)

// missing lists what a text names and the tree does not have.
func missing(text string, have map[string]*ast.FuncDecl) []string {
	var out []string
	for _, name := range testName.FindAllString(text, -1) {
		if have[name] == nil {
			out = append(out, name)
		}
	}
	for _, m := range codeName.FindAllStringSubmatch(text, -1) {
		if have[m[1]] == nil && !files.MatchString(m[1]) {
			out = append(out, m[1])
		}
	}
	return out
}

// step is a line of a walk: "→" says that a function of the steps above calls this one.
var step = regexp.MustCompile("^([0-9]+)\\. (→ )?`([^`]+)`")

// untrue lists the steps of walks that no step above calls although they say so.
func untrue(text string, have map[string]*ast.FuncDecl) (out []string, checked int) {
	calls := map[string]bool{}
	for line := range strings.Lines(text) {
		m := step.FindStringSubmatch(line)
		if m == nil || have[m[3]] == nil {
			continue
		}
		if m[1] == "1" {
			clear(calls)
		}
		f := have[m[3]]
		if m[2] != "" {
			checked++
			if !calls[f.Name.Name] {
				out = append(out, m[1]+". "+m[3])
			}
		}
		ast.Inspect(f.Body, func(n ast.Node) bool {
			if id, ok := n.(*ast.Ident); ok {
				calls[id.Name] = true
			}
			return true
		})
	}
	return out, checked
}

// A newcomer reads the code along the walks of ARCHITECTURE.md.
func TestTheWalksAreTrue(t *testing.T) {
	dir := root(t)
	have := declarations(t, dir)
	if got, _ := untrue("1. `engine.Engine.Apply`\n2. → `engine.Engine.run`\n3. → `engine.Engine.Tables`\n", have); !slices.Equal(got, []string{"3. engine.Engine.Tables"}) {
		t.Fatalf("the check does not find a wrong step: %q", got)
	}
	text, err := os.ReadFile(filepath.Join(dir, "docs", "ARCHITECTURE.md"))
	if err != nil {
		t.Fatal(err)
	}
	wrong, checked := untrue(string(text), have)
	if len(wrong) > 0 || checked < 20 {
		t.Errorf("%d steps checked; nothing above calls %q", checked, wrong)
	}
}

// Documents name tests and functions. A renamed one must not leave a document that is wrong.
func TestDocumentsNameWhatExists(t *testing.T) {
	dir := root(t)
	have := declarations(t, dir)
	if got := missing("`engine.Engine.Apply`, `engine.Engine.Nothing`, TestDocumentsNameWhatExists, TestNoSuchThing", have); !slices.Equal(got, []string{"TestNoSuchThing", "engine.Engine.Nothing"}) {
		t.Fatalf("the check does not find what is missing: %q", got)
	}
	docs, err := filepath.Glob(filepath.Join(dir, "docs", "*.md"))
	if err != nil || len(docs) == 0 {
		t.Fatal("no documents", err)
	}
	for _, folder := range []string{".", "simulator/clustersim", "cmd/signalbox-sim/age"} {
		docs = append(docs, filepath.Join(dir, folder, "README.md"))
	}
	for _, path := range docs {
		text, err := os.ReadFile(path)
		if err != nil {
			t.Fatal(err)
		}
		for _, name := range missing(string(text), have) {
			t.Errorf("%s names %s, which does not exist", path, name)
		}
	}
}

var (
	codePath = regexp.MustCompile("`((?:cmd|core|edge|engine|internal|raftstore|sinks|simulator)/[\\w/{},-]+(?:\\.go|\\.md)?)`")
	braces   = regexp.MustCompile(`\{([^}]*)\}`)
)

// absentPaths lists the files and folders that a text names and dir does not have. It expands braces as a shell does.
func absentPaths(dir, text string) (absent []string) {
	for _, m := range codePath.FindAllStringSubmatch(text, -1) {
		paths := []string{m[1]}
		if choice := braces.FindStringSubmatch(m[1]); choice != nil {
			paths = nil
			for name := range strings.SplitSeq(choice[1], ",") {
				paths = append(paths, strings.Replace(m[1], choice[0], name, 1))
			}
		}

		for _, path := range paths {
			if _, err := os.Stat(filepath.Join(dir, path)); err != nil {
				absent = append(absent, path)
			}
		}
	}
	return absent
}

func TestArchitectureNamesPathsThatExist(t *testing.T) {
	dir := root(t)
	if got := absentPaths(dir, "`core/{fsm,nothing}`, `engine/purge.go`"); !slices.Equal(got, []string{"core/nothing"}) {
		t.Fatalf("the check does not find what is missing: %q", got)
	}

	text, err := os.ReadFile(filepath.Join(dir, "docs", "ARCHITECTURE.md"))
	if err != nil {
		t.Fatal(err)
	}
	for _, path := range absentPaths(dir, string(text)) {
		t.Errorf("ARCHITECTURE.md names %s, which does not exist", path)
	}
}

var (
	link    = regexp.MustCompile(`\]\(([^)\s]+)\)`)
	fence   = regexp.MustCompile("(?ms)^```.*?^```$")
	heading = regexp.MustCompile(`(?m)^#+ (.*)$`)
	unnamed = regexp.MustCompile(`[^\p{L}\p{N}_ -]`) // what the name of a heading lacks
)

// deadLinks lists the links of a page to files and headings that are not there.
func deadLinks(page string) (dead []string, err error) {
	text, err := os.ReadFile(page)
	if err != nil {
		return nil, err
	}
	for _, m := range link.FindAllStringSubmatch(string(fence.ReplaceAll(text, nil)), -1) {
		if strings.Contains(m[1], ":") {
			continue // not of the tree
		}
		file, name, _ := strings.Cut(m[1], "#")
		target := filepath.Join(filepath.Dir(page), file)
		if file == "" {
			target = page
		}
		if _, err := os.Stat(target); err != nil || name != "" && !slices.Contains(headings(target), name) {
			dead = append(dead, m[1])
		}
	}
	return dead, nil
}

func headings(page string) (names []string) {
	text, _ := os.ReadFile(page)
	for _, m := range heading.FindAllStringSubmatch(string(fence.ReplaceAll(text, nil)), -1) {
		names = append(names, strings.ReplaceAll(unnamed.ReplaceAllString(strings.ToLower(m[1]), ""), " ", "-"))
	}
	return names
}

func TestLinksLeadSomewhere(t *testing.T) {
	planted := filepath.Join(t.TempDir(), "a.md")
	if err := os.WriteFile(planted, []byte("# One & two\n[a](#one--two) [b](#three) [c](a.md) [d](b.md)\n```\n[e](c.md)\n```\n"), 0o600); err != nil {
		t.Fatal(err)
	}
	if got, err := deadLinks(planted); err != nil || !slices.Equal(got, []string{"#three", "b.md"}) {
		t.Fatalf("the check finds %q, %v", got, err)
	}
	checkLinks(t, root(t))
}

// The installed manual lacks the source code, and links must not lead there.
func TestLinksOfTheInstalledManual(t *testing.T) {
	if _, err := exec.LookPath("make"); err != nil {
		t.Skip("needs make")
	}
	dest := t.TempDir()
	if err := os.WriteFile(filepath.Join(dest, "signalbox"), nil, 0o700); err != nil {
		t.Fatal(err)
	}
	install := exec.Command("make", "-C", root(t), "install-files", "BINS=signalbox", "BIN="+dest, "DESTDIR="+dest)
	if out, err := install.CombinedOutput(); err != nil {
		t.Fatalf("%v: %s", err, out)
	}
	checkLinks(t, dest)
}

func checkLinks(t *testing.T, dir string) {
	checked := 0
	err := filepath.WalkDir(dir, func(path string, d fs.DirEntry, err error) error {
		if err != nil || d.IsDir() && strings.HasPrefix(d.Name(), ".") && path != dir {
			return errOrSkip(err)
		}
		if filepath.Ext(path) != ".md" {
			return nil
		}
		checked++
		dead, err := deadLinks(path)
		for _, l := range dead {
			t.Errorf("%s links to %s, which is not there", path, l)
		}
		return err
	})
	if err != nil || checked < 20 {
		t.Errorf("%d pages, %v", checked, err)
	}
}

var (
	printedPage     = regexp.MustCompile(`\b(docs/[\w/-]+\.md)(?:#([\w-]+))?`)
	mayMentionPages = regexp.MustCompile(`\.(go|js|html|css|sql|sh|py|ya?ml|tm?pl|service|mk|gitignore)$|` +
		`^(Makefile|(pre|post)(inst|rm))$`)
)

// Help, error messages, the web UI, scripts and examples send users to pages of the manual.
func TestPagesThatProgramsMentionExist(t *testing.T) {
	dir, checked := root(t), 0
	err := filepath.WalkDir(dir, func(path string, d fs.DirEntry, err error) error {
		if err != nil || d.IsDir() && (d.Name() == "testdata" || d.Name() == ".git") {
			return errOrSkip(err)
		}
		if !mayMentionPages.MatchString(d.Name()) {
			return nil
		}
		text, err := os.ReadFile(path)
		for line := range strings.Lines(string(text)) {
			if !strings.Contains(line, "docs/") || strings.HasPrefix(strings.TrimSpace(line), "//") {
				continue
			}
			for _, m := range printedPage.FindAllStringSubmatch(line, -1) {
				checked++
				sections := headings(filepath.Join(dir, m[1]))
				if len(sections) == 0 || m[2] != "" && !slices.Contains(sections, m[2]) {
					t.Errorf("%s mentions %s, which does not exist", path, m[0])
				}
			}
		}
		return err
	})
	if err != nil || checked < 20 {
		t.Errorf("%d mentions, %v", checked, err)
	}
}

var (
	releaseRow = regexp.MustCompile(`(?m)^\| (\d+\.\d+\.\d+) \| \d+ \| ([0-9a-f]{7})[0-9a-f]* \|$`)
	// dottedNumber takes in all of an IP address, and the word before the number.
	dottedNumber = regexp.MustCompile(`(?:([A-Za-z][\w-]*?)\x60?(?:\s+|[:_@/-]|==))?v?(\d+(?:\.\d+){2,})`)
	// beforeOurVersion has the words that are no name of another product.
	beforeOurVersion = regexp.MustCompile(`(?i)^(|signalbox.*|.*(release|version|node|agent|cluster|core)s?|tag|.*ed|` +
		`a|after|against|and|as|at|before|below|between|but|by|for|from|if|in|is|like|needs|of|on|only|or|runs?|` +
		`since|than|that|the|to|under|unlike|until|was|when|where|which|while|with)$`)
	pastPhrase = regexp.MustCompile(strings.ReplaceAll(`(?i)\b(`+
		`(earlier|older|previous|prior|former|past|old) releases?|`+
		`(earlier|older|previous|prior) versions? of Signalbox|older (agents|nodes|cores)|`+
		`feature levels? \d+|(before|below|from|since|until) level \d+)\b`, " ", `\s+`))
)

// earlierReleases maps the versions before this one to their commits.
func earlierReleases(t *testing.T) map[string]string {
	text, err := os.ReadFile(filepath.Join(root(t), "docs", "formats.md"))
	if err != nil {
		t.Fatal(err)
	}
	releases := map[string]string{}
	for _, m := range releaseRow.FindAllStringSubmatch(string(text), -1) {
		releases[m[1]] = m[2]
	}
	delete(releases, strings.TrimSuffix(config.Version, "-dev"))
	return releases
}

// pastMentions lists where a text speaks of earlier releases, as "LINE: QUOTATION".
func pastMentions(text string, releases map[string]string) (found []string) {
	spans := pastPhrase.FindAllStringIndex(text, -1)
	for _, commit := range releases {
		spans = append(spans, regexp.MustCompile(commit).FindAllStringIndex(text, -1)...)
	}
	for _, m := range dottedNumber.FindAllStringSubmatchIndex(text, -1) {
		word, number := text[max(m[2], 0):max(m[3], 0)], text[m[4]:m[5]]
		if releases[number] != "" && beforeOurVersion.MatchString(word) {
			spans = append(spans, m[4:6])
		}
	}
	slices.SortFunc(spans, slices.Compare)
	for _, s := range spans {
		found = append(found, fmt.Sprintf("%d: %q", 1+strings.Count(text[:s[0]], "\n"), text[s[0]:s[1]]))
	}
	return found
}

func TestMentionsOfEarlierReleasesAreRecognized(t *testing.T) {
	releases := earlierReleases(t)
	for _, text := range []string{
		"Nodes of 0.3.0 cannot resume", "as in v0.2.0.", "| ÷ 0.4.0 |", "0.1.0 wrote", "signalbox:0.5.0",
		"signalbox-edge_0.5.0_arm64.deb", "VERSION=0.5.0", "at ca784037", "Earlier releases", "needs feature\nlevel 4",
		"below level 6",
	} {
		if found := pastMentions(text, releases); len(found) != 1 {
			t.Errorf("%q: found %q, want one mention", text, found)
		}
	}
	for _, text := range []string{
		"Signalbox " + config.Version, "at 10.0.3.0/24", "from 0.4.0.1", "0.0.0.0:7400", "since 10.5.0", "AMQP 0.9.1",
		"Arroyo 0.5.0", "`pgvector` v0.5.0", "tool==0.4.0", "0.5 s", "the backup's feature level", "battery level 4",
	} {
		if found := pastMentions(text, releases); found != nil {
			t.Errorf("%q: false alarm %q", text, found)
		}
	}
}

// Design notes and test data are for contributors, who maintain the code for earlier releases.
func TestTheManualDescribesOnlyThisRelease(t *testing.T) {
	tree, releases, checked := os.DirFS(root(t)), earlierReleases(t), 0
	allowed := []string{"CHANGELOG.md", "docs/formats.md"}
	err := fs.WalkDir(tree, ".", func(path string, d fs.DirEntry, err error) error {
		if err != nil || path == "." {
			return err
		}
		if d.IsDir() && (d.Name() == "testdata" || path == "dist" || d.Name()[0] == '.') {
			return fs.SkipDir
		}
		if filepath.Ext(path) != ".md" || d.Name() == "DESIGN.md" || slices.Contains(allowed, path) {
			return nil
		}
		checked++
		text, err := fs.ReadFile(tree, path)
		for _, mention := range pastMentions(string(text), releases) {
			t.Errorf("%s:%s refers to an earlier release; update it, or move it to the changelog", path, mention)
		}
		return err
	})
	if err != nil || checked < 20 {
		t.Errorf("%d pages, %v", checked, err)
	}
}
