package main

import (
	"strings"
	"testing"
)

func TestReplayReadsJSONLinesAsExportersWriteThem(t *testing.T) {
	schema := put(t, "s.sql", "CREATE STREAM s (time TIMESTAMP, a DOUBLE, b STRING);")
	query := put(t, "q.sql", "SELECT a, b FROM s")
	row := func(fields string) string { return `{"time":"2026-05-01T10:00:00Z"` + fields + "}\n" }
	for name, c := range map[string]struct{ input, want string }{
		"a field comes later":      {row(`,"a":1`) + row(`,"a":2,"b":"x"`), "1.0,\n2.0,x\n"},
		"it comes much later":      {strings.Repeat(row(`,"a":1`), 10_000) + row(`,"B":"x"`), "1.0,\n,x\n"},
		"the first row has none":   {row("") + row(`,"a":2`), ",\n2.0,\n"},
		"the same in an array":     {"[" + row("") + "," + row(`,"a":2`) + "]", ",\n2.0,\n"},
		"numbers that JSON lacks":  {row(`,"a":NaN`) + row(`,"a":-Infinity`) + row(`,"a":-1`), "NaN,\n-Infinity,\n-1.0,\n"},
		"comments":                 {"// a \"note\n" + row(`,"a":1`) + "// more\n" + row(`,"a":2`), "1.0,\n2.0,\n"},
		"strings stay as they are": {row(`,"b":"\" NaN // \\","a":Infinity`), `Infinity,""" NaN // \"`},
	} {
		out, failure := command(t, "replay", "--schema", schema, "--query", query, "--format", "csv", "--input", put(t, "in.jsonl", c.input))
		if failure != "" || !strings.Contains(out, c.want) {
			t.Errorf("%s: %.300s%s, want %s", name, out, failure, c.want)
		}
	}
}
