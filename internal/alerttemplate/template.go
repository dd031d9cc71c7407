// Package alerttemplate runs the Go templates of alert rules and receivers within limits of memory and steps.
//
// Costs follow from the template and its data alone, so every node stops a template at the same point. Within the
// limits, output and errors are those of text/template. The package knows nothing of alerts: its callers supply the
// functions and the data.
package alerttemplate

import (
	"errors"
	"regexp"
	"slices"
	"strings"
	"sync"
	"text/template"
	"text/template/parse"
)

// Template is a parsed template. It is safe for concurrent use.
type Template struct {
	parsed  *template.Template
	markers map[*byte]marker // by the address of the marker's byte; see instrument.go
	calls   map[string]bool  // the names of the functions that the template uses

	mu      sync.Mutex // held during a run, because the metered functions charge current
	current *run
}

// Parse parses a template. Its range actions may iterate only over the names in over.
func Parse(text string, functions template.FuncMap, over ...string) (*Template, error) {
	t := &Template{markers: map[*byte]marker{}, calls: map[string]bool{}}
	var err error
	t.parsed, err = template.New("text").Option("missingkey=zero").Funcs(t.metered(functions)).Parse(text)
	if err != nil {
		return nil, err
	}

	if len(t.parsed.Templates()) > 1 {
		return nil, errors.New("define and block are not supported in a template")
	}
	if err := checkLoops(t.parsed.Root, over...); err != nil {
		return nil, err
	}

	t.instrument()
	return t, nil
}

// checkLoops rejects calls of other templates, and a range over anything but the names in over.
func checkLoops(n parse.Node, over ...string) error {
	switch n := n.(type) {
	case *parse.ListNode:
		if n == nil {
			return nil
		}
		for _, c := range n.Nodes {
			if err := checkLoops(c, over...); err != nil {
				return err
			}
		}
	case *parse.IfNode:
		return errors.Join(checkLoops(n.List, over...), checkLoops(n.ElseList, over...))
	case *parse.WithNode:
		return errors.Join(checkLoops(n.List, over...), checkLoops(n.ElseList, over...))
	case *parse.RangeNode:
		commands := n.Pipe.Cmds
		isOperand := func(name string) bool { return strings.HasSuffix(commands[0].Args[0].String(), name) }
		if len(commands) != 1 || len(commands[0].Args) != 1 || !slices.ContainsFunc(over, isOperand) {
			return errors.New("range is only for " + over[0])
		}
		return errors.Join(checkLoops(n.List, over...), checkLoops(n.ElseList, over...))
	case *parse.TemplateNode:
		return errors.New("template is not supported in a template")
	}
	return nil
}

// Calls reports whether the template uses a function. A nil Template uses none.
func (t *Template) Calls(function string) bool { return t != nil && t.calls[function] }

// Run executes the template. It stops at the first write after the output has exceeded maxBytes, so a result that is
// longer than maxBytes may be incomplete.
func (t *Template) Run(data any, limits Limits, maxBytes int) (Output, error) {
	t.mu.Lock()
	defer t.mu.Unlock()

	r := &run{markers: t.markers, limits: limits, maxBytes: maxBytes}
	t.current = r
	err := t.parsed.Execute(r, data)
	t.current = nil

	switch {
	case r.exceeded != nil:
		return Output{}, r.exceeded
	case err != nil && !errors.Is(err, errFull):
		// The message may quote a pipeline, so remove the call that instrument has added.
		return Output{}, errors.New(strings.ReplaceAll(err.Error(), " | "+chargeResult, ""))
	}
	return Output{Text: r.text.String(), values: r.values}, nil
}

// Output is what a template has written.
type Output struct {
	Text   string
	values []value
}

// value is a part of Output.Text that an action has computed from the data.
type value struct {
	from, to int
	origin   origin
}

// formatError matches what package fmt prints for a verb that does not fit its operand.
var formatError = regexp.MustCompile(`%!.?\([A-Za-z][^)]{0,60}\)`)

// FormatError returns the first error that printf has written into the output, such as %!f(string=a), or "" if there is
// none.
func (o Output) FormatError() string { return formatError.FindString(o.Text) }
