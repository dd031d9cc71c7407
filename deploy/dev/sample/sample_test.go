package sample

import (
	"slices"
	"testing"

	"signalbox/deploy/dev/suite"
)

func TestThePartsDecideTheShare(t *testing.T) {
	examples := []int{0, 1, 2, 3, 4, 5, 6, 7, 8, 9, 10}
	for _, c := range []struct {
		parts    string
		seeds    int
		examples []int
	}{
		{"", 501, examples},
		{"unit sampled long", 501, examples},
		{"unit sampled", 167, []int{0, 3, 6, 9}},
		{"unit", 51, []int{0, 10}},
	} {
		t.Setenv(suite.Variable, c.parts)
		if seeds, some := Count(t, 501), Of(t, examples); seeds != c.seeds || !slices.Equal(some, c.examples) {
			t.Errorf("with %q selected: %d seeds, and the examples %v", c.parts, seeds, some)
		}
	}
}
