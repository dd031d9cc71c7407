package dashboard

import (
	"cmp"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strings"

	"signalbox/engine/column"
	"signalbox/engine/plan"
)

// Link makes each row of a table panel open a dashboard.
type Link struct {
	Page string `yaml:"page"` // the name of the dashboard to open

	// From, To and the values of Variables name columns of the panel. The keys of Variables name variables of the
	// dashboard that opens.
	From      string            `yaml:"from"`
	To        string            `yaml:"to"`
	Variables map[string]string `yaml:"variables"`
}

// check returns the first mistake in a link. A nil link is valid.
func (l *Link) check() error {
	switch {
	case l == nil:
		return nil
	case l.Page == "":
		return errors.New("link needs the name of a page, as in {page: trip, from: start, to: end, variables: {car: car}}")
	case l.To != "" && l.From == "":
		return errors.New("link has to, so it needs from too")
	}
	return nil
}

// LinkProblems describes each link that would not open what it names. pages has all dashboards by name, in lower case.
func (p *Page) LinkProblems(planOf Planner, pages map[string]Page) (problems []string) {
	compile := p.WithSamples(planOf.columns)
	for _, t := range p.Tables {
		if t.Link == nil {
			continue
		}

		shown, err := compile(t.query())
		if err != nil { // Problems reports it
			continue
		}
		if err := t.Link.fits(shown, pages); err != nil {
			problems = append(problems, fmt.Sprintf("table %q cannot link: %v", cmp.Or(t.Title, t.Table), err))
		}
	}
	return problems
}

// fits returns an error unless the link's page exists, and a panel with the columns shown has all that the link passes
// on.
func (l *Link) fits(shown *column.Schema, pages map[string]Page) error {
	target, exists := pages[strings.ToLower(l.Page)]
	if !exists {
		return fmt.Errorf("no page has the name %s; write one of %s", l.Page, strings.Join(slices.Sorted(maps.Keys(pages)), ", "))
	}

	for _, name := range []string{l.From, l.To} {
		if at := ordinal(shown, name); name != "" && (at < 0 || !plan.IsTime(shown.Fields[at].Type)) {
			return fmt.Errorf("it has no TIMESTAMP or DATE column %s", name)
		}
	}

	for _, name := range slices.Sorted(maps.Keys(l.Variables)) {
		if !slices.ContainsFunc(target.Variables, func(v Variable) bool { return v.Name == name }) {
			return fmt.Errorf("the page %s has no variable %s", l.Page, name)
		}
		if ordinal(shown, l.Variables[name]) < 0 {
			return fmt.Errorf("it has no column %q for the variable %s", l.Variables[name], name)
		}
	}
	return nil
}
