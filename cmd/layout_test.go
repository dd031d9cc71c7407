// Package cmd_test holds the architecture to its rules: where a package lives, which package may import which, what the
// engine may use, and what the edge binary may link. Passing on clean code proves nothing, so each check also gets
// planted violations.
//
// The layout has three rules:
//
//  1. A package lives under the feature it serves. So no sibling folders import each other, directly or through others.
//  2. The top-level internal holds shared plumbing, and imports nothing of ours outside itself.
//  3. A nested internal exists only behind one facade: the package that it is in.
package cmd_test

import (
	"fmt"
	"go/ast"
	"go/token"
	"go/types"
	"maps"
	"os/exec"
	"path/filepath"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"testing"

	"golang.org/x/tools/go/packages"
)

const module = "signalbox/"

const featurePackage = "internal/feature"

// graph maps each of our packages to those of ours that it imports. The paths lack the name of the module.
type graph map[string][]string

func importGraph(t *testing.T) graph {
	t.Helper()
	out, err := exec.Command("go", "list", "-f", `{{.ImportPath}} {{join .Imports " "}}`, module+"...").Output()
	if err != nil {
		t.Fatal(err)
	}

	g := graph{}
	for line := range strings.Lines(string(out)) {
		paths := strings.Fields(line)
		name := strings.TrimPrefix(paths[0], module)
		g[name] = nil
		for _, path := range paths[1:] {
			if dep, ours := strings.CutPrefix(path, module); ours {
				g[name] = append(g[name], dep)
			}
		}
	}
	return g
}

// reachable returns what a node imports, directly or not.
func (g graph) reachable(from string) map[string]bool {
	seen := map[string]bool{}
	for queue := slices.Clone(g[from]); len(queue) > 0; queue = queue[1:] {
		if !seen[queue[0]] {
			seen[queue[0]] = true
			queue = append(queue, g[queue[0]]...)
		}
	}
	return seen
}

// servesEngine reports whether a package is part of the engine, or is imported by one that is.
func (g graph) servesEngine(name string) bool {
	for p := range g {
		if match(p, "engine/...") && (p == name || g.reachable(p)[name]) {
			return true
		}
	}
	return false
}

// siblings returns the two folders at which the paths of two packages part. ok is false if one contains the other.
func siblings(a, b string) (folderA, folderB string, ok bool) {
	partsA, partsB := strings.Split(a, "/"), strings.Split(b, "/")
	for i := range min(len(partsA), len(partsB)) {
		if partsA[i] != partsB[i] {
			return strings.Join(partsA[:i+1], "/"), strings.Join(partsB[:i+1], "/"), true
		}
	}
	return "", "", false
}

// layoutViolations lists the imports that break one of the three rules of the layout.
func layoutViolations(g graph) (out []string) {
	folders := graph{}
	for name, deps := range g {
		for _, dep := range deps {
			if from, to, ok := siblings(name, dep); ok && !slices.Contains(folders[from], to) {
				folders[from] = append(folders[from], to)
			}
		}
	}

	for _, name := range slices.Sorted(maps.Keys(g)) {
		for _, dep := range g[name] {
			if from, to, ok := siblings(name, dep); ok && folders.reachable(to)[from] {
				out = append(out, fmt.Sprintf("%s imports %s: the folders %s and %s import each other", name, dep, from, to))
			}
			if match(name, "internal/...") && !match(dep, "internal/...") {
				out = append(out, fmt.Sprintf("%s imports %s: shared plumbing imports only shared plumbing", name, dep))
			}
			if facade, _, nested := strings.Cut(dep, "/internal/"); nested && name != facade && !match(name, facade+"/internal/...") {
				out = append(out, fmt.Sprintf("%s imports %s: only the facade %s may", name, dep, facade))
			}
		}
	}
	return out
}

func TestLayout(t *testing.T) {
	for _, v := range layoutViolations(importGraph(t)) {
		t.Error(v)
	}
}

func TestPlantedLayoutViolations(t *testing.T) {
	for want, planted := range map[string]graph{
		"core/a and core/b import each other": {"core/a/x": {"core/b"}, "core/b": {"core/c/y"}, "core/c": {"core/a"}},
		"imports only shared plumbing":        {"internal/a": {"engine"}},
		"only the facade sinks may":           {"sinks/a": {"sinks/internal/b"}},
	} {
		if found := layoutViolations(planted); !strings.Contains(strings.Join(found, "\n"), want) {
			t.Errorf("%v: found %q, want %q", planted, found, want)
		}
	}

	if found := layoutViolations(graph{"core": {"core/a", "core/internal/b"}, "core/a/x": {"core/a", "internal/c"}}); found != nil {
		t.Errorf("false alarm: %q", found)
	}
}

// allowed maps a package, or "dir/..." for a subtree, to which of our packages it may import besides the top-level
// internal. The longest matching key wins. "x" means exactly x; "x/..." means x and below.
var allowed = map[string][]string{
	"internal/...":  {},
	"engine/...":    {"engine/..."},
	"raftstore/...": {"raftstore/..."},
	"deploy/...":    {"deploy/..."},
	"simulator/...": {"deploy/dev/freeport", "simulator/...", "core/...", "edge/...", "raftstore/...", "engine/...", "sinks/..."},

	// A sink imports what sinks share, and never another sink.
	"sinks":     {"engine/..."},
	"sinks/...": {"sinks", "sinks/row", "sinks/parquet", "sinks/commands", "sinks/bookmark", "sinks/topics", "engine/..."},

	// Agents publish on-board alerts with the core's sink.
	"edge/...":     {"edge/...", "engine/...", "sinks"},
	"edge/wire":    {"engine/..."},
	"edge/onboard": {"edge/...", "engine/...", "sinks", "sinks/mqtt"},

	// The core validates central mappings with the agent's decoder.
	"core/...":       {"core/...", "raftstore/...", "engine/...", "sinks", "sinks/row", "sinks/parquet", "sinks/commands", "edge/wire"},
	"core/fsm/fleet": {"core/document", "edge/decode", "edge/wire", "edge/reduce/reducesql", "engine/..."},

	"cmd":                   {},
	"cmd/config":            {"engine/column/text"},
	"cmd/datadir":           {},
	"cmd/edgecmd":           {"edge/...", "engine/...", "sinks", "sinks/mqtt", "cmd/config", "cmd/datadir"},
	"cmd/corecmd":           {"core/...", "raftstore/...", "engine/...", "sinks/...", "cmd/config", "cmd/datadir"},
	"cmd/signalbox-edge":    {"cmd/config", "cmd/edgecmd"},
	"cmd/signalbox-core":    {"cmd/config", "cmd/corecmd"},
	"cmd/signalbox-sim/...": {"cmd/signalbox-sim/...", "cmd/config", "simulator/...", "core/...", "edge/...", "engine/...", "deploy/bus"},
	"cmd/signalbox-sim/age": {"..."}, // a program of its own, with a whole node
	"cmd/signalbox/...":     {"..."},
}

// engineParts are the packages that only the engine may import.
var engineParts = []string{
	"engine/alert/alertstate", "engine/ddl/inline", "engine/ddl/scope", "engine/ddl/stored", "engine/plan/coverage",
	"engine/plan/joinindex", "engine/plan/joinside", "engine/plan/key", "engine/plan/lineage", "engine/plan/property",
	"engine/rules/...", "engine/stream/budget", "engine/stream/results",
}

const discoverInternal = "cmd/signalbox/discover/internal/"

// The shared packages of discover import only those before them. Its stages import only shared packages, never each
// other. trial, infer and extend, which run the stages, may import them.
func init() {
	may := []string{"edge/decode/...", "edge/recording", "engine/..."}
	for _, shared := range []string{"prose", "vocab", "payload", "catalog", "model", "traits", "naming", "flatten"} {
		allowed[discoverInternal+shared] = slices.Clone(may)
		may = append(may, discoverInternal+shared)
	}
	allowed[discoverInternal+"..."] = may
	for _, runner := range []string{"trial", "infer", "extend"} {
		allowed[discoverInternal+runner] = append(slices.Clone(allowed["edge/..."]), discoverInternal+"...")
	}
}

// testsOf lists further imports for the tests of one package. discover's run its output as a core would.
var testsOf = map[string][]string{
	"core/deliver": {"sinks/sqlite", "sinks/endpoint"}, // resending reads a real results.db, and lanes need a real endpoint

	"sinks/sinktest": {"sinks/exampledb"},

	"core/recompute/matrix": {"sinks/sqlite", "sinks/mqtt", "sinks/endpoint"},

	"core":                   {"sinks/sqlite", "sinks/endpoint", "edge", "edge/decode", "edge/source"}, // a real results.db and a real agent
	"cmd/signalbox/discover": {"core", "core/catalog"},
}

// testsAlso may be imported by tests of any package besides its own rule: test helpers, and the defaults of a
// configuration.
var testsAlso = []string{
	"cmd/config", "deploy/dev", "deploy/dev/bubble", "deploy/dev/sample", "deploy/dev/suite", "deploy/dev/testlog",
	"deploy/dev/bounded", "deploy/dev/cookbook", "sinks/sinktest",
	"edge/source/sourcetest", "edge/wire", "edge/decode/lineproto", "engine/...",
}

func root(t *testing.T) string {
	t.Helper()
	dir, err := filepath.Abs("..")
	if err != nil {
		t.Fatal(err)
	}
	return dir
}

func load(t *testing.T, patterns []string, overlay map[string]string) []*packages.Package {
	t.Helper()
	cfg := &packages.Config{Dir: root(t), Tests: false, Overlay: map[string][]byte{},
		Mode: packages.NeedName | packages.NeedFiles | packages.NeedImports | packages.NeedSyntax | packages.NeedTypes | packages.NeedTypesInfo}
	for name, text := range overlay {
		cfg.Overlay[filepath.Join(cfg.Dir, name)] = []byte(text)
	}
	ps, err := packages.Load(cfg, patterns...)
	if err != nil {
		t.Fatal(err)
	}
	return ps
}

func match(p, pattern string) bool {
	if pattern == "..." {
		return true
	}
	if dir, ok := strings.CutSuffix(pattern, "/..."); ok {
		return p == dir || strings.HasPrefix(p, dir+"/")
	}
	return p == pattern
}

func anyMatch(p string, patterns []string) bool {
	return slices.ContainsFunc(patterns, func(a string) bool { return match(p, a) })
}

func rule(p string) (best string) {
	for k := range allowed {
		if match(p, k) && (best == "" || len(strings.TrimSuffix(k, "/...")) > len(strings.TrimSuffix(best, "/...")) || k == p) {
			best = k
		}
	}
	return best
}

// mayImport reports whether the code of a package may import another of ours.
func mayImport(name, dep string) bool {
	if anyMatch(dep, engineParts) {
		return match(name, "engine/...")
	}
	return dep == name || match(dep, "internal/...") || anyMatch(dep, allowed[rule(name)])
}

// violations lists what is wrong with a package of the graph g.
func violations(p *packages.Package, g graph) (out []string) {
	name := strings.TrimPrefix(p.PkgPath, module)
	if rule(name) == "" {
		return []string{name + ": no import rule; add one"}
	}

	for _, path := range slices.Sorted(maps.Keys(p.Imports)) {
		if dep, ours := strings.CutPrefix(path, module); ours && !mayImport(name, dep) {
			out = append(out, fmt.Sprintf("%s imports %s: not allowed by %q", name, dep, rule(name)))
		}
	}

	if g.servesEngine(name) {
		out = append(out, purityViolations(p)...)
	}
	if match(name, "core/...") && name != "core/deliver/sinkset" {
		for _, f := range p.Syntax {
			out = append(out, sinkAssertions(p.Fset, f, p.TypesInfo)...)
		}
	}
	if len(p.Syntax) > 0 && !slices.ContainsFunc(p.Syntax, func(f *ast.File) bool { return f.Doc != nil }) {
		out = append(out, name+": no package comment")
	}
	return out
}

// sinkAssertions finds the type assertions and type switches from or to an interface of package sinks.
func sinkAssertions(fset *token.FileSet, f *ast.File, info *types.Info) (out []string) {
	isSinkInterface := func(e ast.Expr) bool {
		t := info.TypeOf(e)
		return t != nil && types.IsInterface(t) && strings.Contains(t.String(), module+"sinks.")
	}
	for n := range ast.Preorder(f) {
		var operands []ast.Expr
		switch n := n.(type) {
		case *ast.TypeAssertExpr:
			operands = []ast.Expr{n.X, n.Type}
		case *ast.CaseClause:
			operands = n.List
		}
		if slices.ContainsFunc(operands, isSinkInterface) {
			out = append(out, fmt.Sprintf("%s: asserts a sink: use core/deliver/sinkset", fset.Position(n.Pos())))
		}
	}
	return out
}

func TestArchitecture(t *testing.T) {
	g := importGraph(t)
	for _, p := range load(t, []string{"./..."}, nil) {
		for _, v := range violations(p, g) {
			t.Error(v)
		}
	}
}

// TestTestImports holds test files to the same import rules, plus the service helpers.
func TestTestImports(t *testing.T) {
	out, err := exec.Command("go", "list", "-f", `{{.ImportPath}} {{join .TestImports ","}},{{join .XTestImports ","}}`, module+"...").Output()
	if err != nil {
		t.Fatal(err)
	}
	for line := range strings.Lines(string(out)) {
		path, deps, _ := strings.Cut(strings.TrimSpace(line), " ")
		name := strings.TrimPrefix(path, module)
		for d := range strings.SplitSeq(deps, ",") {
			dep, ours := strings.CutPrefix(d, module)
			if ours && !mayImport(name, dep) && !anyMatch(dep, testsAlso) && !anyMatch(dep, testsOf[name]) {
				t.Errorf("tests of %s import %s: not allowed by %q", name, dep, rule(name))
			}
		}
	}
}

// TestEdgeBinaryLinks keeps Raft and databases out of the agent.
func TestEdgeBinaryLinks(t *testing.T) {
	out, err := exec.Command("go", "list", "-deps", module+"cmd/signalbox-edge").Output()
	if err != nil {
		t.Fatal(err)
	}
	for dep := range strings.Lines(string(out)) {
		for _, banned := range []string{"hashicorp/raft", "gocql", "sqlite", "bbolt", "signalbox/core", "signalbox/raftstore", "signalbox/cmd/signalbox/", "franz-go", "amqp091", "aws-sdk"} {
			if strings.Contains(dep, banned) {
				t.Errorf("signalbox-edge links %s", strings.TrimSpace(dep))
			}
		}
	}
}

// TestPlantedViolations plants violations and expects each to be found.
func TestPlantedViolations(t *testing.T) {
	const inCore, header = "core/fsm/outbox/planted.go", "package outbox\nimport \"signalbox/sinks\"\n"
	plants := map[string]struct{ file, text, want string }{
		"clock":          {"engine/column/planted.go", "package column\nimport \"time\"\nfunc planted() time.Time { return time.Now() }", "time.Now"},
		"renamed clock":  {"engine/column/planted.go", "package column\nimport tt \"time\"\nvar planted = tt.Since", "time.Since"},
		"local zone":     {"engine/column/planted.go", "package column\nimport \"time\"\nfunc planted(t time.Time) time.Time { return t.Local() }", "time.Local"},
		"randomness":     {"engine/column/planted.go", "package column\nimport \"math/rand\"\nvar planted = rand.Int()", "math/rand"},
		"disk":           {"engine/column/planted.go", "package column\nimport \"os\"\nvar planted = os.Args", "imports os"},
		"seeded hash":    {"engine/column/planted.go", "package column\nimport \"hash/maphash\"\nvar planted maphash.Hash", "hash/maphash"},
		"output":         {"engine/column/planted.go", "package column\nimport \"fmt\"\nfunc planted() { fmt.Println() }", "fmt.Println"},
		"map order":      {"engine/column/planted.go", "package column\nfunc planted(m map[int]int) (s int) { for k := range m { s += k }; return }", "range over a map"},
		"map keys":       {"engine/column/planted.go", "package column\nimport \"maps\"\nfunc planted(m map[int]int) { for range maps.Keys(m) {} }", "maps.Keys"},
		"goroutine":      {"engine/column/planted.go", "package column\nfunc planted() { go func() {}() }", "no concurrency"},
		"channel":        {"engine/column/planted.go", "package column\nfunc planted(c chan int) { c <- 1 }", "no concurrency"},
		"global":         {"engine/column/planted.go", "package column\nvar counter int\nfunc planted() { counter++ }", "package variable counter"},
		"global map":     {"engine/column/planted.go", "package column\nvar cache = map[int]int{}\nfunc planted() { cache[1] = 2 }", "package variable cache"},
		"indirect clock": {"internal/civil/planted.go", "package civil\nimport \"time\"\nvar planted = time.Now()", "time.Now"},
		"raft to engine": {"raftstore/planted.go", "package raftstore\nimport _ \"signalbox/engine/column\"", "imports engine/column"},
		"edge to raft":   {"edge/wire/planted.go", "package wire\nimport _ \"signalbox/raftstore\"", "imports raftstore"},
		"stage to stage": {discoverInternal + "units/planted.go", "package units\nimport _ \"signalbox/cmd/signalbox/discover/internal/keys\"", "imports " + discoverInternal + "keys"},
		"engine's part":  {"edge/wire/planted.go", "package wire\nimport _ \"signalbox/engine/plan/key\"", "imports engine/plan/key"},
		"sink to sink":   {"sinks/planted.go", "package sinks\nimport _ \"signalbox/edge/wire\"", "imports edge/wire"},

		"to a sink":   {inCore, header + "func planted(s any) { _ = s.(sinks.Purger) }", "sinkset"},
		"from a sink": {inCore, header + "func planted(s sinks.Sink) { s.(interface{ F() }).F() }", "sinkset"},
		"type switch": {inCore, header + "func planted(s any) { switch s.(type) { case sinks.Store: } }", "sinkset"},
	}
	files, overlays := map[string]string{}, map[string]map[string]string{} // one for each folder, with all its plants
	for i, name := range slices.Sorted(maps.Keys(plants)) {
		pl, dir := plants[name], filepath.Dir(plants[name].file)
		if overlays[dir] == nil {
			overlays[dir] = map[string]string{}
		}
		files[name] = strings.TrimSuffix(pl.file, ".go") + strconv.Itoa(i) + ".go"
		overlays[dir][files[name]] = regexp.MustCompile(`\b(planted|counter|cache)\b`).ReplaceAllString(pl.text, "${1}"+strconv.Itoa(i))
	}
	current := importGraph(t)
	var found []string
	for dir, overlay := range overlays {
		for _, p := range load(t, []string{"./" + dir}, overlay) {
			for _, e := range p.Errors {
				t.Error(e)
			}
			found = append(found, violations(p, current)...)
		}
	}
	for name, pl := range plants {
		inFile := func(v string) bool { return strings.Contains(v, files[name]+":") || !strings.Contains(v, ".go:") } // imports are those of a package
		if !slices.ContainsFunc(found, func(v string) bool { return strings.Contains(v, pl.want) && inFile(v) }) {
			t.Errorf("%s: planted violation not found; got %q", name, found)
		}
	}
}
