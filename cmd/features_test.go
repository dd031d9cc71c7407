package cmd_test

import (
	"fmt"
	"go/ast"
	"go/token"
	"go/types"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"

	"golang.org/x/tools/go/packages"
)

var levelName = regexp.MustCompile(`(?i)(level|\bplanned|\.declared|\.current)(\(\))?$`)

// mayCompareLevels are the files that agree on the cluster's level, and those in which a level is something else.
var mayCompareLevels = []string{
	featurePackage + "/...", "engine/level.go", "core/cluster/members/...",
	"engine/sql/...", "engine/batch/recursive.go", "edge/decode/...", "cmd/signalbox/discover/...", "sinks/cassandra/...",
	"sinks/mqtt/...",
}

// levelComparisons finds where a feature level is compared with a fixed one. 0, which means unset, and the newest level
// gate no feature.
func levelComparisons(p *packages.Package) (found []string) {
	isLevel := func(e ast.Expr) bool {
		return levelName.MatchString(types.ExprString(e)) && types.Identical(p.TypesInfo.TypeOf(e), types.Typ[types.Int])
	}
	isFixed := func(e ast.Expr) bool {
		text, value := types.ExprString(e), p.TypesInfo.Types[e].Value
		return strings.HasPrefix(text, "feature.") || value != nil && text != "0" && text != "engine.Level"
	}
	for _, f := range p.Syntax {
		name := strings.TrimPrefix(p.PkgPath, module) + "/" + filepath.Base(p.Fset.File(f.Pos()).Name())
		if anyMatch(name, mayCompareLevels) {
			continue
		}
		for n := range ast.Preorder(f) {
			b, ok := n.(*ast.BinaryExpr)
			if !ok || b.Op.Precedence() != token.EQL.Precedence() {
				continue
			}
			if isLevel(b.X) && isFixed(b.Y) || isLevel(b.Y) && isFixed(b.X) {
				found = append(found, fmt.Sprintf("%s: %s", p.Fset.Position(b.Pos()), types.ExprString(b)))
			}
		}
	}
	return found
}

func unusedFeatures(all []*packages.Package) (unused []string) {
	var declared []string
	used := map[string]bool{}
	isFeature := func(o types.Object) bool {
		_, constant := o.(*types.Const)
		return constant && o.Type().String() == module+featurePackage+".Feature"
	}
	for _, p := range all {
		for _, o := range p.TypesInfo.Defs {
			if isFeature(o) {
				declared = append(declared, o.Name())
			}
		}
		for _, o := range p.TypesInfo.Uses {
			if isFeature(o) {
				used[o.Name()] = true
			}
		}
	}
	return slices.DeleteFunc(declared, func(name string) bool { return used[name] })
}

func TestFeaturesAreAskedForByName(t *testing.T) {
	all := load(t, []string{"./..."}, nil)
	for _, p := range all {
		for _, comparison := range levelComparisons(p) {
			t.Errorf("%s: name a feature in %s, and ask a Set for it", comparison, featurePackage)
		}
	}
	for _, name := range unusedFeatures(all) {
		t.Errorf("nothing asks for feature.%s", name)
	}
}

func TestPlantedLevelComparisonsAreFound(t *testing.T) {
	all := load(t, []string{"./engine/stream/results", "./" + featurePackage}, map[string]string{
		"engine/stream/results/planted.go": `package results
import "signalbox/internal/feature"
const since = 3
func planted(level *int) bool { return *level > 1 || since <= *level || *level < feature.Jobs.Level() }`})
	if packages.PrintErrors(all) > 0 {
		t.Fatal("the planted code does not compile")
	}
	if found := append(levelComparisons(all[0]), levelComparisons(all[1])...); len(found) != 3 {
		t.Errorf("found %q, want three", found)
	}
	if unused := unusedFeatures(all); slices.Contains(unused, "Jobs") || !slices.Contains(unused, "Fleet") {
		t.Errorf("unused: %v", unused)
	}
}
