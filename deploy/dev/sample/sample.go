// Package sample lets a test run a share of its seeds or examples.
//
// make test runs a tenth. A run that selects the part "sampled" gets a third, as make integration does. LONG=1 and a
// plain go test get the full set.
package sample

import (
	"testing"

	"signalbox/deploy/dev/suite"
)

// stride returns n if the run takes one in n.
func stride(t testing.TB) int {
	_, isTest := t.(*testing.T)
	switch {
	case !isTest || suite.Selected("long"):
		return 1
	case suite.Selected("sampled"):
		return 3
	default:
		return 10
	}
}

// Count returns how many of n seeds to run. It rounds up.
func Count[N int | int64 | uint64](t testing.TB, n N) N {
	oneIn := N(stride(t))
	return (n + oneIn - 1) / oneIn
}

// Of returns the examples to run, evenly spread.
func Of[E any](t testing.TB, examples []E) []E {
	var some []E
	for i := 0; i < len(examples); i += stride(t) {
		some = append(some, examples[i])
	}
	return some
}
