package dashboard

import (
	"errors"
	"fmt"
	"slices"
	"strings"

	"signalbox/engine/column"
	"signalbox/engine/expr"
	"signalbox/internal/yamlfile"
)

// Annotation lets users choose a value for each row of a table panel. The value is stored in a column of an editable
// table. The key of that table is taken from the panel's columns of the same names.
type Annotation struct {
	Table  string           `yaml:"table"`
	Column string           `yaml:"column"`
	Values []*yamlfile.Node `yaml:"values"`
	Query  string           `yaml:"query"`
}

// Choices returns the listed values as they were typed.
func (a *Annotation) Choices() (texts []string) {
	for _, n := range a.Values {
		texts = append(texts, n.Text)
	}
	return texts
}

func (a *Annotation) check(panelQuery string) error {
	switch {
	case panelQuery == "":
		return errors.New("annotate needs a panel with a query, which joins the editable table")
	case a.Table == "" || a.Column == "" || (a.Query == "") == (len(a.Values) == 0):
		return errors.New("annotate needs table, column, and either values or a query, as in " +
			"{table: stop_reasons, column: reason, values: [Jam, Setup]}")
	case slices.ContainsFunc(a.Values, func(n *yamlfile.Node) bool { return asParam(n.Value) == nil }):
		return errors.New("annotate: values must be strings, numbers or booleans")
	}
	return nil
}

// UsesAnnotations reports whether a panel has the key annotate.
func (p *Page) UsesAnnotations() bool {
	return slices.ContainsFunc(p.Tables, func(t Table) bool { return t.Annotate != nil })
}

// Editable returns the columns and the key of an editable table, or nil.
type Editable func(table string) (columns *column.Schema, key []string)

// AnnotationProblems describes each panel that could not store its choices.
func (p *Page) AnnotationProblems(planOf Planner, editable Editable) (problems []string) {
	compile := p.WithSamples(planOf.columns)
	for _, t := range p.Tables {
		if t.Annotate == nil {
			continue
		}
		shown, err := compile(t.Query)
		if err != nil { // Problems reports it
			continue
		}
		if err := t.Annotate.fits(shown, editable); err != nil {
			problems = append(problems, fmt.Sprintf("table %q cannot annotate: %v", t.Title, err))
		}
	}
	return problems
}

// fits returns an error unless the choices of a panel with the columns shown can be stored in the editable table.
func (a *Annotation) fits(shown *column.Schema, editable Editable) error {
	stored, key := editable(a.Table)
	if stored == nil {
		return fmt.Errorf("%s is not a table with the option editable 'true'", a.Table)
	}

	at := ordinal(stored, a.Column)
	if at < 0 || slices.ContainsFunc(key, func(name string) bool { return ordinal(stored, name) == at }) {
		return fmt.Errorf("%s has no column %s outside its key", a.Table, a.Column)
	}

	for _, name := range append(slices.Clone(key), a.Column) {
		if ordinal(shown, name) < 0 {
			return fmt.Errorf("its query lacks the column %s; select the key of %s, and %s from a LEFT JOIN with it",
				name, a.Table, a.Column)
		}
	}

	parse, err := expr.Parser(stored.Fields[at].Type)
	if err != nil {
		return err
	}
	for _, text := range a.Choices() {
		if _, ok := parse(text); !ok {
			return fmt.Errorf("the value %q is not %s, the type of %s", text, stored.Fields[at].Type, a.Column)
		}
	}
	return nil
}

// ordinal returns the position of a column, ignoring case, or -1.
func ordinal(s *column.Schema, name string) int {
	return slices.IndexFunc(s.Fields, func(f column.Field) bool { return strings.EqualFold(f.Name, name) })
}
