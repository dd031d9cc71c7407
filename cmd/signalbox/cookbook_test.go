package main

import (
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"testing"

	"signalbox/deploy/dev/cookbook"
)

// The command in the comment of each query prints what the file beside it has. TestCookbook -update rewrites that file.
func TestCommandsOfRecipes(t *testing.T) {
	for _, q := range cookbook.Queries(t) {
		t.Run(q.Name, func(t *testing.T) {
			t.Chdir(filepath.Dir(q.Path))
			got, failure := command(t, q.Args...)
			if failure != "" {
				got += "signalbox: " + failure + "\n"
			}
			if want := cookbook.Read(t, q.Expected); got != want {
				t.Errorf("$ signalbox %s\n%swant\n%s", strings.Join(q.Args, " "), got, want)
			}
		})
	}
}

// signalbox check accepts each device example, and the command in its comment prints a row for each decoded reading.
// The tests of edge/decode compare the values.
func TestCommandsOfDeviceExamples(t *testing.T) {
	pipeline := regexp.MustCompile(`echo '(SELECT \* FROM (\w+))' \|[\s#]+signalbox (replay .*) --query -\n`)
	for _, d := range cookbook.Devices(t) {
		t.Run(d.Title, func(t *testing.T) {
			t.Chdir(d.Dir)
			if out, failure := command(t, "check", "."); failure != "" {
				t.Errorf("$ signalbox check .\n%s%s", out, failure)
			}

			m := pipeline.FindStringSubmatch(d.Edge)
			if m == nil {
				t.Fatal("edge.yaml has no command in its comment")
			}
			query, stream, args := m[1], m[2], strings.Fields(m[3])
			queryFile := filepath.Join(t.TempDir(), "query.sql")
			if err := os.WriteFile(queryFile, []byte(query), 0o600); err != nil {
				t.Fatal(err)
			}

			out, failure := command(t, append(args, "--query", queryFile, "--format", "jsonl")...)
			got, want := strings.Count("\n"+out, "\n{"), strings.Count(d.Log, cookbook.ResultPrefix+stream+" ")
			if got != want || (failure != "") != (want == 0) { // a replay fails if it refuses all messages
				t.Errorf("%d rows, want %d\n%s%s", got, want, out, failure)
			}
		})
	}
}
