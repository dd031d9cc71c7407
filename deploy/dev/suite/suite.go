// Package suite lets a test name the part of make integration that it belongs to.
//
// A test that names no part is a unit test: it runs whenever its package does, and must need nothing but Go.
// The package imports only the standard library, so that it never invalidates a cached test result.
package suite

import (
	"os"
	"slices"
	"strings"
	"sync"
	"testing"
)

// Variable names the environment variable in which make lists the selected parts, separated by spaces.
// Without it, as under a plain go test, all parts are selected.
const Variable = "SIGNALBOX_PARTS"

// NotSelected begins the skip message of a test whose part is not selected.
const NotSelected = "not selected: "

// assigned holds the names of the top-level tests that have called Part.
var assigned sync.Map

// Selected reports whether this run includes a part.
func Selected(part string) bool {
	parts := strings.Fields(os.Getenv(Variable))
	return len(parts) == 0 || slices.Contains(parts, part)
}

// Part assigns a test to a part, and skips it unless that is selected. It is the first statement of the test.
// make finds the parts by searching for these calls, so the name must be a string literal.
func Part(t *testing.T, part string) {
	t.Helper()
	if !Selected(part) {
		t.Skipf("%smake integration PART=%s runs it", NotSelected, part)
	}
	assigned.Store(topLevel(t), true)
}

// Slow leaves a test out of make test because it takes more than a few seconds.
func Slow(t *testing.T) {
	t.Helper()
	Part(t, "slow")
}

// Long leaves a test of a part out of make integration, unless that has LONG=1. It is for a test that takes minutes of
// CPU time, and follows the call of Part. The summary of the run lists it as skipped.
func Long(t *testing.T) {
	t.Helper()
	if !Selected("long") {
		t.Skip("it takes minutes: make integration LONG=1 runs it")
	}
}

// IsUnit reports whether t belongs to a test that has named no part. A benchmark is no unit test.
func IsUnit(t testing.TB) bool {
	_, isTest := t.(*testing.T)
	_, hasPart := assigned.Load(topLevel(t))
	return isTest && !hasPart
}

func topLevel(t testing.TB) string {
	name, _, _ := strings.Cut(t.Name(), "/")
	return name
}
