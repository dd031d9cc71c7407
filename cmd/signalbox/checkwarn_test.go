package main

import (
	"strings"
	"testing"
)

func TestCheckWarnsOfKeepFiringForWithoutResolve(t *testing.T) {
	stream := put(t, "s.sql", "CREATE STREAM door (time TIMESTAMP, open BOOLEAN);")
	for keys, want := range map[string]bool{
		"keep_firing_for: 5m":                    true,
		"keep_firing_for: 5m, resolve: NOT open": false,
		"for: 5m":                                false,
	} {
		rules := put(t, "rules.yaml", "groups:\n  - name: g\n    rules:\n      - {alert: A, from: door, expr: open, "+keys+"}\n")
		out, failure := command(t, "check", stream, rules)
		if failure != "" || strings.Contains(out, "warning: g/A: keep_firing_for without resolve") != want {
			t.Errorf("%s: %s%s", keys, out, failure)
		}
	}
}
