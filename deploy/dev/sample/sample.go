// Package sample lets make test run a tenth of the seeds or examples of a test.
//
// It reduces only the tests that .ci/parts.txt assigns to the part "sampled", which make integration runs in full.
// Any other test, and every test under a plain go test, gets its full set.
package sample

import (
	"os"
	"slices"
	"strings"
	"testing"
)

// Variable names the environment variable that lists the tests to reduce, separated by spaces.
const Variable = "SIGNALBOX_SAMPLED"

const oneIn = 10

func reduced(t testing.TB) bool {
	test, _, _ := strings.Cut(t.Name(), "/")
	return slices.Contains(strings.Fields(os.Getenv(Variable)), test)
}

// Count returns how many of n seeds to run. It rounds up.
func Count[N int | int64 | uint64](t testing.TB, n N) N {
	if !reduced(t) {
		return n
	}
	return (n + oneIn - 1) / oneIn
}

// Of returns the examples to run, evenly spread.
func Of[E any](t testing.TB, examples []E) []E {
	if !reduced(t) {
		return examples
	}
	var some []E
	for i := 0; i < len(examples); i += oneIn {
		some = append(some, examples[i])
	}
	return some
}
