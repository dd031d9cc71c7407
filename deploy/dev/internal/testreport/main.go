// Command testreport makes skipped tests visible, which go test reports as "ok".
//
//	testreport LOG go test -json ...   runs the tests, prints their results and appends the skipped ones to LOG
//	testreport LOG                     summarizes LOG
package main

import (
	"bufio"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"log"
	"maps"
	"os"
	"os/exec"
	"regexp"
	"slices"
	"strings"
)

func main() {
	log.SetFlags(0)
	if len(os.Args) < 2 {
		log.Fatal("usage: testreport LOG [go test -json ...]")
	}
	if err := run(os.Stdout, os.Args[1], os.Args[2:]); err != nil {
		log.Fatal(err)
	}
}

func run(out io.Writer, path string, command []string) error {
	skips, err := os.OpenFile(path, os.O_RDWR|os.O_CREATE|os.O_APPEND, 0o644) // shared by parallel stages
	if err != nil {
		return err
	}
	defer skips.Close()
	if len(command) == 0 {
		return summarize(out, skips)
	}
	cmd := exec.Command(command[0], command[1:]...)
	cmd.Stderr = os.Stderr
	events, err := cmd.StdoutPipe()
	if err != nil {
		return err
	}
	if err := cmd.Start(); err != nil {
		return err
	}
	err = report(out, skips, events, slices.Contains(command, "-v"))
	events.Close() // after an error, do not leave the command blocked on a full pipe
	return errors.Join(err, cmd.Wait())
}

type testID struct{ Package, Test string }

// report prints package results and the output of failed tests, or of all tests if verbose.
func report(out, skips io.Writer, events io.Reader, verbose bool) error {
	running := map[testID][]string{}
	for decoder := json.NewDecoder(events); decoder.More(); {
		var e struct {
			testID
			Action, Output string
		}
		if err := decoder.Decode(&e); err != nil {
			return fmt.Errorf("read the output of go test -json: %w", err)
		}
		switch {
		case e.Output == "PASS\n", strings.HasPrefix(e.Output, "=== "):
		case e.Test == "":
			fmt.Fprint(out, e.Output)
		case e.Action == "output":
			running[e.testID] = append(running[e.testID], e.Output)
		case e.Action == "pass", e.Action == "fail", e.Action == "skip":
			output := strings.Join(running[e.testID], "")
			delete(running, e.testID)
			if verbose || e.Action == "fail" {
				fmt.Fprint(out, output)
			}
			if e.Action != "skip" {
				continue
			}
			if _, err := fmt.Fprintf(skips, "%s %s\t%s\n", e.Package, e.Test, skipReason(output)); err != nil {
				return err
			}
		}
	}
	for _, output := range running { // a timeout or a crash ended these without a result
		fmt.Fprint(out, strings.Join(output, ""))
	}
	return nil
}

var logLine = regexp.MustCompile(`(?m)^ +\S+\.go:\d+: (.+)$`)

// skipReason returns the last message that a test logged.
func skipReason(output string) string {
	messages := logLine.FindAllStringSubmatch(output, -1)
	if len(messages) == 0 {
		return "no reason given"
	}
	return messages[len(messages)-1][1]
}

func summarize(out io.Writer, skips io.Reader) error {
	byReason, total := map[string][]string{}, 0
	lines := bufio.NewScanner(skips)
	for lines.Scan() {
		test, reason, _ := strings.Cut(lines.Text(), "\t")
		byReason[reason] = append(byReason[reason], test)
		total++
	}
	fmt.Fprintf(out, "\nSkipped tests: %d\n", total)
	for _, reason := range slices.Sorted(maps.Keys(byReason)) {
		slices.Sort(byReason[reason])
		fmt.Fprintf(out, "\n%s\n    %s\n", reason, strings.Join(byReason[reason], "\n    "))
	}
	if total > 0 {
		fmt.Fprintln(out, "\nTo run them, see \"Skipped tests\" in CONTRIBUTING.md.")
	}
	return lines.Err()
}
