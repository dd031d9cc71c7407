package ddl

import (
	"cmp"
	"errors"
	"fmt"
	"slices"
	"strings"

	"signalbox/engine/analyze"
	"signalbox/engine/ddl/inline"
	"signalbox/engine/sql"
	"signalbox/internal/errcode"
	"signalbox/internal/feature"
)

// A function is kept as a Document of KindFunction, whose name is in lower case and whose text is its statement.
// Tables and rules keep the text with the calls expanded, which is what runs, and the text as it was written.

// Function returns a declared function by its lower-case name, or nil.
func (c *Catalog) Function(name string) *sql.CreateFunction {
	f, _ := c.statementOf(KindFunction, name).(*sql.CreateFunction)
	return f
}

// statementOf parses a document that is declared in SQL. It returns nil if there is none.
func (c *Catalog) statementOf(kind Kind, name string) sql.Statement {
	i, found := slices.BinarySearchFunc(c.Documents, Document{Kind: kind, Name: name}, compareDocuments)
	if !found {
		return nil
	}

	st, err := parseStatement(c.Documents[i].Text)
	if err != nil {
		panic(fmt.Sprintf("engine: the declaration of %s cannot be read again: %v", name, err))
	}
	return st
}

func compareDocuments(a, b Document) int {
	return cmp.Or(strings.Compare(string(a.Kind), string(b.Kind)), strings.Compare(a.Name, b.Name))
}

// finder returns a function that looks up the catalog's functions by name, and parses each only once.
func (c *Catalog) finder() func(name string) (*inline.Function, error) {
	parsed := map[string]*inline.Function{}
	return func(name string) (*inline.Function, error) {
		if parsed[name] == nil {
			if st := c.Function(name); st != nil {
				parsed[name] = &inline.Function{CreateFunction: st}
			}
		}
		return parsed[name], nil
	}
}

// Expand replaces the calls of declared functions and the views in a query. They read the given tables.
// An error from the analysis of the result must go through locate, which finds its call and its line in the body.
func (c *Catalog) Expand(q *sql.Query, tables analyze.Catalog) (expanded *sql.Query, locate func(error) error, err error) {
	x := &inline.Expander{Find: c.finder(), FindView: c.viewFinder(), Tables: tables}
	if !slices.ContainsFunc(c.Documents, func(d Document) bool { return d.Kind == KindFunction || d.Kind == KindView }) {
		return q, x.Locate, nil
	}
	expanded, err = inline.Expand(x, q)
	return expanded, x.Locate, err
}

func isFunction(d Document) bool { return d.Kind == KindFunction }

// Use is a function or a view that a query uses.
type Use struct {
	Kind Kind
	Name string
}

// DirectUses lists the declared functions and views that a tree names, each once.
func (c *Catalog) DirectUses(n sql.Node) (uses []Use) {
	add := func(u Use) {
		if !slices.Contains(uses, u) && c.statementOf(u.Kind, u.Name) != nil {
			uses = append(uses, u)
		}
	}

	sql.Walk(n, func(n sql.Node) bool {
		if call, ok := n.(*sql.Call); ok {
			add(Use{KindFunction, call.Name})
		}
		return true
	})
	for _, t := range inline.TablesIn(n) {
		add(Use{KindView, strings.ToLower(t.Name)})
	}
	return uses
}

// Uses is DirectUses, with what those declarations use in turn.
func (c *Catalog) Uses(n sql.Node) []Use {
	uses := c.DirectUses(n)
	for i := 0; i < len(uses); i++ {
		for _, u := range c.DirectUses(c.statementOf(uses[i].Kind, uses[i].Name)) {
			if !slices.Contains(uses, u) {
				uses = append(uses, u)
			}
		}
	}
	return uses
}

// ExpandScript expands the function calls in declarations that run elsewhere, such as on an agent. The script may use
// its own views and functions, and the functions of the catalog. A script without them is returned as it is.
func (c *Catalog) ExpandScript(script File) (string, error) {
	x := &inline.Expander{Find: c.finder()}
	statements, _ := sql.ParseScript(script.Text) // Whoever runs the script reports syntax errors.
	if !slices.ContainsFunc(statements, func(st sql.Statement) bool {
		_, isFunction := st.(*sql.CreateFunction)
		_, isView := st.(*sql.CreateView)
		return isFunction || isView || x.Calls(st)
	}) {
		return script.Text, nil
	}

	functions := slices.DeleteFunc(slices.Clone(c.Documents), func(d Document) bool { return !isFunction(d) })
	s := &State{Catalog: &Catalog{Documents: functions}, Level: new(feature.NewestLevel), borrowsFunctions: true}
	p, err := s.Plan(Change{SQL: []File{script}})
	if err != nil {
		return "", err
	}

	var out strings.Builder
	for _, r := range p.Next.Relations {
		out.WriteString(r.Text + "\n;\n")
	}
	return out.String(), nil
}

// declaredFunction is a CREATE FUNCTION of a change.
type declaredFunction struct {
	inline.Function
	file File
}

func functionID(name string) string { return Document{Kind: KindFunction, Name: name}.id() }

// declareFunction checks the name of a CREATE FUNCTION, and adds the function to the documents of the change.
func (p *planner) declareFunction(file File, st *sql.CreateFunction) {
	if inline.IsBuiltIn(st.Name) {
		p.addMistakes(file, Errorf(st.Pos, "ROUTINE_ALREADY_EXISTS", "%s is built in; choose another name", st.Name))
		return
	}
	if strings.Trim(st.Name, "abcdefghijklmnopqrstuvwxyz0123456789_") != "" {
		p.addMistakes(file, Errorf(st.Pos, "INVALID_IDENTIFIER", "the name of a function has only the letters a to z, digits and _"))
		return
	}
	if first := p.functions[st.Name]; first != nil {
		p.addMistakes(file, Errorf(st.Pos, "ROUTINE_ALREADY_EXISTS", "the function %s is declared twice, first in %s; keep one of them",
			st.Name, placeOf(first.file, first.Pos)))
		return
	}

	p.functions[st.Name] = &declaredFunction{inline.Function{CreateFunction: st, File: file.Name}, file}
	p.change.Documents = append(slices.Clip(p.change.Documents), Document{Kind: KindFunction, Name: st.Name, Text: st.Text})
}

// newExpander returns an expander that uses the functions and views as they are after the change.
func (p *planner) newExpander() *inline.Expander {
	running := p.finder()
	x := &inline.Expander{FindView: p.nextViewFinder(), Tables: p, Level: p.Level, Budget: p.budget}
	if !p.borrowsFunctions {
		x.Broken = errBroken
	}
	// A stored call must not stop a change that no user has made, such as an upgrade.
	isUsers := len(p.change.SQL)+len(p.change.Rules) > 0 && p.change.Set != SystemSet
	x.Lenient = !isUsers || !p.features().Has(feature.FunctionsAnywhere)

	x.Find = func(name string) (*inline.Function, error) {
		switch d := p.functions[name]; {
		case d != nil:
			return &d.Function, nil
		case p.broken[functionID(name)]:
			return nil, errBroken
		case p.dropped[functionID(name)]:
			return nil, Errorf(sql.Pos{}, "UNRESOLVED_ROUTINE", "it calls the function %s, which this change drops", name)
		}
		return running(name)
	}
	return x
}

// checkFunctions reports the functions that are invalid after the change, whether or not something calls them.
func (p *planner) checkFunctions() {
	for _, d := range p.next.Documents {
		declared := p.functions[d.Name]
		if !isFunction(d) || (declared == nil && p.borrowsFunctions) || !p.budget.Spend(1) {
			continue
		}

		f, _ := p.expander.Find(d.Name)
		if f == nil { // Its new declaration has a syntax error.
			continue
		}
		switch err := p.expander.Check(f); {
		case err == nil:
			p.checkHiddenParameters(f.CreateFunction)
		case isBroken(err):
		case declared != nil:
			p.addMistakes(declared.file, err)
		default:
			p.reportBreakage("the function "+d.Name, d.Set, withoutPosition(err))
		}
	}
}

// checkHiddenParameters refuses a change that adds or removes a column which shadows a parameter of f, unless it also
// edits f. The same body would otherwise compute something else.
func (p *planner) checkHiddenParameters(f *sql.CreateFunction) {
	if running := p.Function(f.Name); running == nil || !sql.Same(running.Text, f.Text) {
		return
	}

	for _, parameter := range f.Parameters {
		if table := p.tableThatRebinds(parameter.Name, f.Body); table != "" {
			p.addMistakes(File{}, errcode.Errorf(errcode.Conflict,
				"this change adds or removes the column %[1]s of %[2]s, which hides the "+
					"parameter %[1]s of the function %[3]s; in the same step, write %[3]s.%[1]s for the parameter, or rename it",
				parameter.Name, table, f.Name))
		}
	}
}

// tableThatRebinds returns a table that gains or loses the column name, if a subquery of body reads that table and uses
// the name without a qualifier. Otherwise it returns "".
func (p *planner) tableThatRebinds(name string, body sql.Expr) (found string) {
	sql.Walk(body, func(n sql.Node) bool {
		q, ok := n.(*sql.Query)
		if !ok {
			return true
		}

		table := ""
		usesName := false
		sql.Walk(q, func(n sql.Node) bool {
			switch n := n.(type) {
			case *sql.Ident:
				usesName = usesName || (len(n.Parts) == 1 && strings.EqualFold(n.Parts[0], name))
			case *sql.Table:
				if p.gainsOrLoses(n.Name, name) {
					table = n.Name
				}
			}
			return true
		})
		if usesName {
			found = cmp.Or(found, table)
		}
		return false
	})
	return found
}

// gainsOrLoses reports whether the change adds a column to a running table, or removes it.
func (p *planner) gainsOrLoses(table, column string) bool {
	was := p.Find(table)
	is := p.next.Find(table)
	return was != nil && is != nil && (Ordinal(was.Schema, column) < 0) != (Ordinal(is.Schema, column) < 0)
}

// written returns the declaration of a relation as its author wrote it.
func (r *Relation) written() string { return cmp.Or(r.Written, r.Text) }

// sameCalls reports whether two relations with the same meaning also call functions in the same way. Only then can one
// stand for the other. Otherwise a later edit of a function would affect the wrong tables.
func (r *Relation) sameCalls(other *Relation) bool {
	return r.Written+other.Written == "" || (sql.Same(r.Written, other.Written) && sql.Same(r.Text, other.Text))
}

// expandsDifferently reports whether the change affects the functions that a running relation calls.
func (p *planner) expandsDifferently(r *Relation) bool {
	if r.Written == "" {
		return false
	}
	st, err := parseStatement(r.Written)
	if err == nil {
		st, err = p.expand(st)
	}
	return err != nil || !sql.Same(sql.Format(st), r.Text)
}

// expand replaces the function calls in a statement. A statement without calls is returned as it is.
func (p *planner) expand(st sql.Statement) (sql.Statement, error) {
	switch st := st.(type) {
	case *sql.CreateStreamingTable:
		return inline.Expand(p.expander, st)
	case *sql.CreateStream:
		return p.expandParkedWhen(st)
	}
	return st, nil
}

func (p *planner) expandParkedWhen(st *sql.CreateStream) (sql.Statement, error) {
	i := slices.IndexFunc(st.Options, func(o sql.Option) bool { return o.Key == ParkedWhen })
	if i < 0 {
		return st, nil
	}

	text, err := p.expandExpression(st.Options[i].Value, "")
	switch {
	case isBroken(err):
		return nil, err
	case err != nil:
		return nil, Errorf(st.Options[i].ValuePos, "INVALID_OPTION", "%s: %v", ParkedWhen, withoutPosition(err))
	case text == st.Options[i].Value:
		return st, nil
	}

	out := *st
	out.Options = slices.Clone(st.Options)
	out.Options[i].Value = text
	return &out, nil
}

// declareExpanded is State.declare for a statement that may call functions.
func (p *planner) declareExpanded(st sql.Statement, was *Relation) (*Relation, []error) {
	expanded, err := p.expand(st)
	if err != nil {
		return nil, []error{err}
	}
	if expanded == st {
		return p.State.declare(st, p, was)
	}

	// Analyse the expanded tree first, because only it has the positions for errors.
	if _, errs := p.State.declare(expanded, p, was); len(errs) > 0 {
		for i, err := range errs {
			errs[i] = p.expander.Locate(err)
		}
		return nil, errs
	}

	// The relation is built from the formatted text, because a snapshot restores it from that text.
	stored, err := parseStatement(sql.Format(expanded))
	if err != nil {
		return nil, []error{Errorf(st.Position(), "QUERY_TOO_LARGE", "with its functions expanded, %v", withoutPosition(firstError(err)))}
	}
	r, errs := p.State.declare(stored, p, was)
	if len(errs) > 0 {
		return nil, []error{Errorf(st.Position(), "INVALID_FUNCTION", "with its functions expanded, %v", withoutPosition(errs[0]))}
	}
	r.Written = st.SQL()
	return r, nil
}

// firstError returns the first syntax error in a joined error, or err if it has none.
func firstError(err error) error {
	if e, ok := errors.AsType[*sql.Error](err); ok {
		return e
	}
	return err
}
