package discover

import (
	"fmt"
	"io"
	"maps"
	"slices"
	"strings"

	"signalbox/core"
	"signalbox/edge/recording"
)

// Find is Infer with the engine options of a core.
func Find(messages []recording.Message, opt Options) (*Findings, error) {
	opt.Engine = core.EngineOptions()
	return Infer(messages, opt)
}

// notes returns the messages of all findings.
func notes(f *Findings) (out []string) {
	for _, found := range f.findings {
		out = append(out, found.Message)
	}
	return out
}

func observations(byStream map[string][]observation) (out []string) {
	for _, name := range slices.Sorted(maps.Keys(byStream)) {
		if list := byStream[name]; list != nil {
			out = append(out, name+": "+observed(list))
		}
	}
	return out
}

// show writes what a user sees without --explain.
func show(f *Findings, w io.Writer) error {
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
func corrected(f *Findings, line string) (*Findings, error) { return f.With(ParseOverrides(line)...) }
