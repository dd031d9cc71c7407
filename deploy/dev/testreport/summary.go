package main

import (
	"bytes"
	"cmp"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"maps"
	"os"
	"path/filepath"
	"slices"
	"strings"
)

const (
	slowestShown      = 20
	failureLinesShown = 40
)

func summarize(out io.Writer, dir string) error {
	text, err := os.ReadFile(filepath.Join(dir, recordsFile))
	if err != nil && !errors.Is(err, fs.ErrNotExist) {
		return err
	}
	var commands, packages, tests []record
	for line := range bytes.Lines(text) {
		var x record
		if err := json.Unmarshal(line, &x); err != nil {
			return fmt.Errorf("read %s in %s: %w", recordsFile, dir, err)
		}
		switch {
		case x.Package == "":
			commands = append(commands, x)
		case x.Test == "":
			packages = append(packages, x)
		default:
			tests = append(tests, x)
		}
	}
	printStages(out, commands, packages)
	printSlowest(out, tests, packages)
	printSkipped(out, tests)
	printFailed(out, slices.Concat(tests, packages), dir)
	return printFailureOutput(out, dir)
}

func printStages(out io.Writer, commands, packages []record) {
	type total struct {
		wall, cpu        float64
		packages, cached int
	}
	var order []string
	totals := map[string]*total{}
	for _, x := range slices.Concat(commands, packages) {
		if totals[x.Stage] == nil {
			totals[x.Stage] = &total{}
			order = append(order, x.Stage)
		}
		sum := totals[x.Stage]
		if x.Package == "" {
			sum.wall += x.Elapsed
			sum.cpu += x.CPU
			continue
		}
		sum.packages++
		if x.Action == "cached" {
			sum.cached++
		}
	}
	fmt.Fprintf(out, "\n%-14s %8s %8s %9s %7s\n", "Stage", "wall s", "CPU s", "packages", "cached")
	for _, stage := range order {
		sum := totals[stage]
		fmt.Fprintf(out, "%-14s %8.0f %8.0f %9d %7d\n", stage, sum.wall, sum.cpu, sum.packages, sum.cached)
	}
}

// printSlowest ranks the top-level tests that were not cached. Go leaves parallel subtests out of their parent's time,
// so a test counts as at least the sum of its subtests.
func printSlowest(out io.Writer, tests, packages []record) {
	type run struct {
		stage string
		testID
	}
	cached := map[run]bool{}
	for _, x := range packages {
		cached[run{x.Stage, x.testID}] = x.Action == "cached"
	}
	own := map[run]float64{}
	subtests := map[run]float64{}
	for _, x := range tests {
		name, subtest, _ := strings.Cut(x.Test, "/")
		top := run{x.Stage, testID{x.Package, name}}
		switch {
		case cached[run{x.Stage, testID{Package: x.Package}}]:
		case subtest == "":
			own[top] = x.Elapsed
		case !strings.Contains(subtest, "/"):
			subtests[top] += x.Elapsed
		}
	}
	seconds := func(x run) float64 { return max(own[x], subtests[x]) }
	ranked := slices.SortedFunc(maps.Keys(own), func(a, b run) int { return cmp.Compare(seconds(b), seconds(a)) })
	fmt.Fprintln(out, "\nSlowest tests:")
	for _, x := range ranked[:min(len(ranked), slowestShown)] {
		fmt.Fprintf(out, "%6.0f s  %-14s %s %s\n", seconds(x), x.stage, x.Package, x.Test)
	}
}

func printSkipped(out io.Writer, tests []record) {
	byReason := map[string][]string{}
	total := 0
	for _, x := range tests {
		if x.Action == "skip" {
			byReason[x.Reason] = append(byReason[x.Reason], x.Package+" "+x.Test)
			total++
		}
	}
	fmt.Fprintf(out, "\nSkipped tests: %d\n", total)
	for _, reason := range slices.Sorted(maps.Keys(byReason)) {
		slices.Sort(byReason[reason])
		fmt.Fprintf(out, "\n%s\n    %s\n", reason, strings.Join(byReason[reason], "\n    "))
	}
	if total > 0 {
		fmt.Fprintln(out, "\nTo run them, see \"Skipped tests\" in CONTRIBUTING.md.")
	}
}

func printFailed(out io.Writer, results []record, dir string) {
	failed := slices.DeleteFunc(results, func(x record) bool { return x.Action != "fail" })
	if len(failed) == 0 {
		return
	}
	fmt.Fprintf(out, "\nFailed, with output and logs in %s:\n", dir)
	for _, x := range failed {
		fmt.Fprintln(out, "   ", x.Package, x.Test)
	}
}

// printFailureOutput repeats how the output of the failed tests begins, because CI may keep only the end of its log.
func printFailureOutput(out io.Writer, dir string) error {
	text, err := os.ReadFile(filepath.Join(dir, failuresFile))
	if errors.Is(err, fs.ErrNotExist) {
		return nil
	}
	if err != nil {
		return err
	}

	lines := slices.Collect(strings.Lines(string(text)))
	fmt.Fprintf(out, "\n%s begins with:\n%s", failuresFile, strings.Join(lines[:min(len(lines), failureLinesShown)], ""))
	return nil
}
