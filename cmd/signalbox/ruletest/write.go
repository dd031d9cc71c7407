package ruletest

import (
	"cmp"
	"context"
	"fmt"
	"os"
	"path/filepath"
	"slices"

	"github.com/goccy/go-yaml"

	"signalbox/engine"
	"signalbox/engine/alert"
	"signalbox/internal/atomicfile"
	"signalbox/internal/errcode"
	"signalbox/sinks/row"
)

// Recorded names the files from which Write creates a test.
type Recorded struct {
	Inputs   []string // line protocol, or the output of signalbox record
	Edge     string   // edge.yaml, whose mappings decode recorded messages; may be empty
	Pipeline []string // files and folders
}

// MaxWritten bounds the number of expectations that Write creates. It keeps the earliest ones.
const MaxWritten = 100

// Write creates a test file that expects the pipeline's current behaviour on a recording, with one case for each time
// at which the alerts of a rule change. It returns the number of cases.
func Write(ctx context.Context, opt Options, to string, r Recorded) (cases int, err error) {
	if _, err := os.Stat(to); err == nil {
		return 0, errcode.Errorf(errcode.Conflict, "%s is there already; remove it, or choose another name", to)
	}

	f := &file{name: to}
	// relative makes paths relative to the folder of the test file, where that is possible.
	relative := func(paths []string) (out []string) {
		for _, p := range paths {
			abs, absErr := filepath.Abs(p)
			dir, dirErr := filepath.Abs(filepath.Dir(to))
			rel, relErr := filepath.Rel(dir, abs)
			if cmp.Or(absErr, dirErr, relErr) != nil {
				rel = p
			}
			out = append(out, rel)
		}
		return out
	}

	f.RuleFiles = relative(r.Pipeline)
	t := &test{Name: "as recorded", Files: relative(r.Inputs)}
	if r.Edge != "" {
		t.Edge = relative([]string{r.Edge})[0]
	}
	f.Tests = []*test{t}

	// The first run finds the times at which alerts change. A second one records the alerts at those times.
	moments, err := f.changes(ctx, opt, t)
	if err != nil {
		return 0, errcode.Errorf(errcode.Invalid, "%w", err)
	}

	w, err := f.newWorld(ctx, opt, t)
	if err != nil {
		return 0, err
	}
	for _, m := range moments {
		if err := w.advance(ctx, m.after, nil); err != nil {
			return 0, err
		}
		c := alertCase{At: fmt.Sprintf("%ds", m.after/1_000_000), Rule: m.rule, Expected: []expected{}}
		for _, a := range activeAlerts(w.eng, m.rule) {
			if a.State != alert.Pending {
				c.Expected = append(c.Expected, expected{Labels: row.LabelMap(a.Labels), Annotations: row.LabelMap(a.Annotations)})
			}
		}
		t.Alerts = append(t.Alerts, c)
	}

	body, err := yaml.MarshalWithOptions(f, yaml.IndentSequence(true))
	if err != nil {
		return 0, err
	}
	head := "# Written by signalbox test --write. Leave out what does not matter, and correct what should not have happened.\n"
	return len(t.Alerts), atomicfile.Write(to, append([]byte(head), body...), 0o644)
}

// moment is a time by which the alerts of a rule have changed. after is in µs since the start, rounded up to a whole
// second.
type moment struct {
	after int64
	rule  string
}

// changes runs a test until one minute after its last reading, and returns the moments at which alerts change. It
// ignores historical transitions and those to pending.
func (f *file) changes(ctx context.Context, opt Options, t *test) (list []moment, err error) {
	w, err := f.newWorld(ctx, opt, t)
	if err != nil {
		return nil, err
	}
	if len(w.readings) == 0 {
		return nil, fmt.Errorf("there is no reading in the input")
	}

	last := w.readings[len(w.readings)-1].at - w.start
	err = w.advance(ctx, last+60*defaultStep, func(at int64, out *engine.Output) {
		for _, a := range out.Alerts {
			m := moment{(at - w.start + defaultStep - 1) / defaultStep * defaultStep, a.Rule}
			isChange := !a.Historical && a.To != alert.Pending
			if isChange && !slices.Contains(list, m) && len(list) < MaxWritten {
				list = append(list, m)
			}
		}
	})
	return list, err
}
