package main

import (
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"regexp"
	"strings"

	"signalbox/deploy/dev/suite"
)

type testID struct {
	Package string `json:",omitempty"`
	Test    string `json:",omitempty"`
}

// readEvents reads the output of go test -json.
func (r reporter) readEvents(events io.Reader) error {
	running := map[testID][]string{}
	cached := map[string]bool{}
	for decoder := json.NewDecoder(events); decoder.More(); {
		var e struct {
			testID
			Action, Output string
			Elapsed        float64
		}
		if err := decoder.Decode(&e); err != nil {
			return fmt.Errorf("read the output of go test -json: %w", err)
		}
		switch {
		case e.Output == "PASS\n", strings.HasPrefix(e.Output, "=== "), strings.HasSuffix(e.Output, "[no test files]\n"):
		case e.Test == "" && e.Output != "":
			fmt.Fprint(r.out, e.Output)
			cached[e.Package] = strings.Contains(e.Output, "\t(cached)")
		case e.Action == "output":
			running[e.testID] = append(running[e.testID], e.Output)
		case e.Action == "pass", e.Action == "fail", e.Action == "skip":
			result := record{testID: e.testID, Action: e.Action, Elapsed: e.Elapsed}
			if e.Test == "" && cached[e.Package] {
				result.Action = "cached"
			}
			if err := r.finish(result, strings.Join(running[e.testID], "")); err != nil {
				return err
			}
			delete(running, e.testID)
		}
	}
	var err error
	for id, output := range running { // a timeout or a crash ended these without a result
		err = errors.Join(err, r.finish(record{testID: id, Action: "fail"}, strings.Join(output, "")))
	}
	return err
}

func (r reporter) finish(result record, output string) error {
	switch result.Action {
	case "fail":
		fmt.Fprint(r.out, output)
		if err := r.appendTo(failuresFile, output); err != nil {
			return err
		}
	case "skip":
		result.Reason = skipReason(output)
		if result.Test == "" || strings.HasPrefix(result.Reason, suite.NotSelected) {
			return nil
		}
	}
	return r.save(result)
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
