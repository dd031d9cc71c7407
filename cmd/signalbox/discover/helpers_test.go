package discover

import (
	"fmt"
	"io"
	"maps"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"signalbox/cmd/signalbox/discover/internal/check"
	"signalbox/cmd/signalbox/discover/internal/infer"
	"signalbox/core"
	"signalbox/edge/recording"
	"signalbox/engine/ddl"
)

// Find is Infer with the engine options of a core.
func Find(messages []recording.Message, opt Options) (*Plan, error) {
	opt.Engine = core.EngineOptions()
	return Infer(messages, opt)
}

// notes returns the messages of all findings.
func notes(f *Plan) (out []string) {
	for _, found := range f.Findings {
		out = append(out, found.Message)
	}
	return out
}

func observations(byStream map[string][]check.Observation) (out []string) {
	for _, name := range slices.Sorted(maps.Keys(byStream)) {
		if list := byStream[name]; list != nil {
			out = append(out, name+": "+infer.Observed(list))
		}
	}
	return out
}

// show writes what a user sees without --explain.
func show(f *Plan, w io.Writer) error {
	if names := f.Products(); names != nil {
		fmt.Fprintln(w, "Recognised:", strings.Join(names, ", "))
	}
	cards, err := f.Cards()
	for _, c := range cards {
		fmt.Fprintln(w, c.Stream, c.HiddenColumns, "columns more", flat(cells(c.Rows)))
		for _, d := range c.Decisions {
			fmt.Fprintf(w, "%s: %s %v\n", d.Subject, d.Value, d.Reasons)
			for _, a := range d.Alternatives {
				fmt.Fprintln(w, a, a.When)
			}
		}
		for _, found := range c.Findings[:min(len(c.Findings), MaxCardFindings)] {
			fmt.Fprintln(w, found.Message)
		}
	}
	fmt.Fprint(w, f.Remainder())
	return err
}

// corrected applies a line typed at the prompt.
func corrected(f *Plan, line string) (*Plan, error) { return f.With(ParseOverrides(line)...) }

func filesIn(t *testing.T, dir string) (files []ddl.File) {
	t.Helper()
	paths, _ := filepath.Glob(filepath.Join(dir, "*.*"))
	for _, path := range paths {
		files = append(files, ddl.File{Name: path, Text: fileText(t, path)})
	}
	return files
}
