package cmd_test

import (
	"fmt"
	"go/ast"
	"go/token"
	"go/types"
	"maps"
	"slices"
	"strings"

	"golang.org/x/tools/go/packages"
)

// purityViolations lists what makes a package unfit for the engine, which must give the same results on every node.
func purityViolations(p *packages.Package) (out []string) {
	name := strings.TrimPrefix(p.PkgPath, module)
	for _, path := range slices.Sorted(maps.Keys(p.Imports)) {
		if !strings.HasPrefix(path, module) && !slices.Contains(pure, path) && !slices.Contains(pureIn[name], path) {
			out = append(out, fmt.Sprintf("%s imports %s: what the engine imports may import only the pure list", name, path))
		}
	}

	for _, f := range p.Syntax {
		out = append(out, impure(p.Fset, f, p.TypesInfo, p.Types)...)
	}
	return out
}

// pure is all that engine may use from outside this module. An allow-list, since
// a list of forbidden packages is never complete.
var pure = []string{
	"archive/zip", "bytes", "cmp", "container/heap", "embed", "encoding", "encoding/base32", "encoding/base64", "encoding/binary", "encoding/hex", "encoding/json", "encoding/csv",
	"encoding/json/jsontext", "errors", "fmt", "hash", "hash/crc32", "hash/fnv", "net/url", "sync", "sync/atomic", "io", "iter", "maps", "math", "math/big", "math/bits", "reflect", "regexp",
	"regexp/syntax", "slices", "sort", "strconv", "strings", "text/template", "text/template/parse", "time", "unicode", "unicode/utf16", "unicode/utf8", "unsafe",
	"weak", // engine/snapshot.go: a snapshot that was dropped is forgotten; decides memory, never a result
	"crypto/hmac", "crypto/md5", "crypto/sha1", "crypto/sha256", "crypto/sha512", "bufio",
	"github.com/zeebo/xxh3",
}

// pureIn are libraries that one package alone may use.
var pureIn = map[string][]string{
	"engine/expr":       {"github.com/cespare/xxhash/v2"}, // XXH64, which Spark uses; XXH3 is another function
	"internal/textfile": {"golang.org/x/text/encoding", "golang.org/x/text/encoding/unicode", "golang.org/x/text/transform"},
	"internal/yamlfile": {"github.com/goccy/go-yaml", "github.com/goccy/go-yaml/ast", "github.com/goccy/go-yaml/parser",
		"github.com/goccy/go-yaml/lexer", "github.com/goccy/go-yaml/token"},
}

// clock is what of package time the engine may not use (LoadLocation reads the zone files of the machine), under any import name, methods included.
var clock = []string{"Now", "Since", "Until", "Sleep", "After", "AfterFunc", "NewTimer", "NewTicker", "Tick", "Local", "LoadLocation"}

// output is what of package fmt the engine may not use.
var output = []string{"Print", "Println", "Printf", "Scan", "Scanln", "Scanf"}

// impure finds clocks, output, concurrency, map order and changing globals.
func impure(fset *token.FileSet, f *ast.File, info *types.Info, pkg *types.Package) (out []string) {
	report := func(n ast.Node, format string, args ...any) {
		out = append(out, fmt.Sprintf("%s: %s", fset.Position(n.Pos()), fmt.Sprintf(format, args...)))
	}
	excused := excusedLines(fset, f)
	ast.Inspect(f, func(n ast.Node) bool {
		switch n := n.(type) {
		case *ast.GoStmt, *ast.SelectStmt, *ast.SendStmt:
			report(n, "no concurrency in the engine")
		case *ast.Ident:
			if why := forbiddenUse(info.Uses[n]); why != "" && !excused[fset.Position(n.Pos()).Line] {
				report(n, "%s", why)
			}
		case *ast.RangeStmt:
			if tv := info.Types[n.X]; tv.Type != nil && !excused[fset.Position(n.Pos()).Line] {
				if _, isMap := tv.Type.Underlying().(*types.Map); isMap {
					report(n, "range over a map has no order; sort the keys, or say why with // unordered:")
				}
			}
		case *ast.AssignStmt:
			for _, l := range n.Lhs {
				if v := globalOf(l, info, pkg); v != "" && n.Tok != token.DEFINE && !excused[fset.Position(n.Pos()).Line] {
					report(n, "package variable %s changes", v)
				}
			}
		case *ast.IncDecStmt:
			if v := globalOf(n.X, info, pkg); v != "" {
				report(n, "package variable %s changes", v)
			}
		}
		return true
	})
	return out
}

// excusedLines are the lines of and below a comment that says "unordered:" and
// why, and the body of a sync.Once, marked "filled once:" and why.
func excusedLines(fset *token.FileSet, f *ast.File) map[int]bool {
	lines := map[int]bool{}
	for _, g := range f.Comments {
		if strings.Contains(g.Text(), "unordered:") {
			lines[fset.Position(g.Pos()).Line] = true
			lines[fset.Position(g.End()).Line+1] = true
		}
		if strings.Contains(g.Text(), "filled once:") {
			for i := range onceLines {
				lines[fset.Position(g.Pos()).Line+i] = true
			}
		}
	}
	return lines
}

// onceLines is how long the body of a sync.Once may be.
const onceLines = 20

func forbiddenUse(o types.Object) string {
	if o == nil || o.Pkg() == nil {
		return ""
	}
	_, isFunc := o.(*types.Func)
	switch {
	case o.Pkg().Path() == "time" && isFunc && slices.Contains(clock, o.Name()) && !comparison(o):
		return "time." + o.Name() + " in the engine: time is an argument"
	case o.Pkg().Path() == "fmt" && isFunc && slices.Contains(output, o.Name()):
		return "fmt." + o.Name() + " in the engine: no output"
	case o.Pkg().Path() == "maps" && isFunc && slices.Contains([]string{"Keys", "Values", "All"}, o.Name()):
		return "maps." + o.Name() + " has no order"
	}
	return ""
}

// comparison reports Time.After, the method, which shares its name with the clock function.
func comparison(o types.Object) bool {
	sig, ok := o.Type().(*types.Signature)
	return ok && sig.Recv() != nil && o.Name() == "After"
}

// globalOf returns the package variable that an assignment's target belongs to, or "".
func globalOf(e ast.Expr, info *types.Info, pkg *types.Package) string {
	for {
		switch x := e.(type) {
		case *ast.IndexExpr:
			e = x.X
		case *ast.SelectorExpr:
			e = x.X
		case *ast.StarExpr:
			e = x.X
		case *ast.ParenExpr:
			e = x.X
		case *ast.Ident:
			if v, ok := info.Uses[x].(*types.Var); ok && pkg != nil && v.Parent() == pkg.Scope() {
				return v.Name()
			}
			return ""
		default:
			return ""
		}
	}
}
