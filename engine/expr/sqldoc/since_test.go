package sqldoc

import (
	"os"
	"slices"
	"strings"
	"testing"

	"signalbox/engine/agg"
	"signalbox/engine/expr"
	"signalbox/internal/feature"
)

// A node of an earlier release cannot plan a table with a newer function. The list of those that release 0.6.0 has
// never grows.
func TestANewFunctionStatesItsFeature(t *testing.T) {
	text, err := os.ReadFile("testdata/level6-functions.txt")
	if err != nil {
		t.Fatal(err)
	}
	released := strings.Fields(string(text))
	check := func(name string, since feature.Feature) {
		if feature.At(6).Has(since) && !slices.Contains(released, name) {
			t.Errorf("%s is new: set since in its table entry to a feature of the unreleased level", name)
		}
	}
	for _, f := range expr.Functions() {
		check(f.Name, expr.Since(f.Name))
	}
	for _, f := range agg.Functions() {
		check(f.Name, agg.Since(f.Name))
	}
}
