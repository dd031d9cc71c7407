package inline

import (
	"slices"
	"strconv"
	"strings"

	"signalbox/engine/agg"
	"signalbox/engine/analyze"
	"signalbox/engine/column"
	"signalbox/engine/plan"
	"signalbox/engine/sql"
)

// MaxNesting limits the length of a chain of functions and views that use each other.
const MaxNesting = 64

// tooDeep is the format of the error message for exceeding MaxNesting.
const tooDeep = "with this use of %s, functions and views are nested deeper than the limit MaxNesting = %d"

// template is a compiled function, whose names are resolved. If err is nil, its body calls no declared function, has
// the declared type, and has placeholders for the parameters. Every other name in the body is bound within the body.
type template struct {
	*Function
	body sql.Expr

	// These slices have one element for each parameter.
	defaults   []sql.Expr // nil if the parameter has no default
	used       []bool     // whether the body uses the parameter
	inSubquery []bool     // whether a subquery of the body uses the parameter

	// depth is the length of the longest chain of calls that starts in this function. It is 0 if it calls no declared
	// function.
	depth int

	tables  []string            // the tables that the body reads, in lower case
	columns map[string][]string // the column names of each of those tables
	bound   map[string]bool     // the columns, aliases and lambda variables that the body brings into scope, in lower case

	err error
}

// placeholder returns the node that stands for a parameter in a template. No SQL text parses to such a node.
func placeholder(pos sql.Pos, parameter int) sql.Expr {
	return &sql.Unit{Pos: pos, Name: "#" + strconv.Itoa(parameter)}
}

// parameterOf returns the index of the parameter for which e is a placeholder. It reports false if e is no placeholder.
func parameterOf(e sql.Expr) (int, bool) {
	u, ok := e.(*sql.Unit)
	if !ok || !strings.HasPrefix(u.Name, "#") {
		return 0, false
	}
	i, err := strconv.Atoi(u.Name[1:])
	return i, err == nil
}

// parameter returns the index of the parameter with a name, or -1.
func (t *template) parameter(name string) int {
	return slices.IndexFunc(t.Parameters, func(p sql.Parameter) bool { return strings.EqualFold(p.Name, name) })
}

// compiled returns the template of a function, and compiles it on first use. Errors are stored in the template.
func (x *Expander) compiled(f *Function) *template {
	if t := x.templates[f.Name]; t != nil {
		return t
	}

	t := &template{Function: f}
	t.err = x.compileAs(f.declaration(), func() { x.compile(t) })

	if x.templates == nil {
		x.templates = map[string]*template{}
	}
	x.templates[f.Name] = t
	return t
}

// compile expands and checks the defaults and the body of a template. It reports errors by panicking; see fail.
func (x *Expander) compile(t *template) {
	t.defaults = make([]sql.Expr, len(t.Parameters))
	for i, p := range t.Parameters {
		if p.Default == nil {
			continue
		}

		t.defaults[i] = x.expandScalar(t, p.Default)
		if len(all[*sql.Query](t.defaults[i])) > 0 {
			fail(p.Pos, "USER_DEFINED_FUNCTIONS.NOT_A_VALID_DEFAULT_EXPRESSION", "42601",
				"the DEFAULT of %s cannot have a subquery", p.Name)
		}
		if err := x.analyse(x.castTo(t.defaults[i], p.Type, p.Pos, "the DEFAULT of "+p.Name)); err != nil {
			failWith(p.Pos, err)
		}
	}

	t.body = x.expandScalar(t, withFieldNames(t.Body))
	if t.Returns != nil {
		t.body = x.castTo(t.body, *t.Returns, t.Returns.Pos, "the result of "+t.Name)
	} else if l, ok := t.body.(*sql.Literal); ok && l.Kind == sql.LitInt { // GROUP BY would take it for a position
		t.body = x.castTo(l, sql.TypeName{Type: column.Of(column.Int)}, l.Pos, "")
	}

	t.findBoundNames(x.Tables)
	x.resolve(t)
	t.findUses()
}

// expandScalar expands a body or a default, which must compute its value from a single row.
func (x *Expander) expandScalar(t *template, e sql.Expr) sql.Expr {
	if c := x.findMultiRowCall(e); c != nil {
		fail(c.Pos, "USER_DEFINED_FUNCTIONS.CANNOT_CONTAIN_COMPLEX_FUNCTIONS", "42601",
			"the function %s computes a value of one row, so it cannot use %s; call that in the query, and pass its result", t.Name, c.Name)
	}

	t.depth = max(t.depth, x.depthOf(e))
	return x.expand(e).(sql.Expr)
}

// depthOf returns the length of the longest chain of functions and views that starts in a tree. It fails if that is too
// long. Unlike the stack of declarations that are being compiled, it does not depend on which is compiled first.
func (x *Expander) depthOf(n sql.Node) (depth int) {
	reach := func(d int, name string, pos sql.Pos) {
		if depth = max(depth, d+1); depth >= MaxNesting {
			fail(pos, "QUERY_TOO_LARGE", "54000", tooDeep, name, MaxNesting)
		}
	}
	for _, c := range x.callsIn(n) {
		reach(x.templateFor(c).depth, c.Name, c.Pos)
	}
	for _, use := range x.viewsIn(n) {
		reach(x.viewTemplateFor(use).depth, use.Name, use.Pos)
	}
	return depth
}

// analyse checks an expression by analysing the query SELECT e.
func (x *Expander) analyse(e sql.Expr) error {
	_, err := x.plan(queryOf(e))
	return err
}

func (x *Expander) plan(q *sql.Query) (*plan.Query, error) {
	return analyze.Query(q, x.Tables, analyze.Options{Level: x.Level, Budget: x.Budget})
}

// queryOf returns the query SELECT e.
func queryOf(e sql.Expr) *sql.Query {
	return &sql.Query{Body: &sql.Select{Items: []sql.SelectItem{{Expr: e, Alias: "result"}}}}
}

// reference returns the placeholder for an identifier of the form p or function.p, followed by any struct fields. It
// returns nil if there is no such parameter.
func (t *template) reference(id *sql.Ident) sql.Expr {
	parts := id.Parts
	if len(parts) > 1 && strings.EqualFold(parts[0], t.Name) && t.parameter(parts[1]) >= 0 {
		parts = parts[1:]
	}
	i := t.parameter(parts[0])
	if i < 0 {
		return nil
	}

	e := placeholder(id.Pos, i)
	for _, name := range parts[1:] {
		e = &sql.Field{Pos: id.Pos, X: e, Name: name}
	}
	return e
}

// findUses sets t.used and t.inSubquery. It rejects an aggregate over parameters only, because the caller's query would
// compute that aggregate instead of the subquery.
func (t *template) findUses() {
	t.used = make([]bool, len(t.Parameters))
	for _, i := range parametersIn(t.body) {
		t.used[i] = true
	}

	t.inSubquery = make([]bool, len(t.Parameters))
	for _, q := range all[*sql.Query](t.body) {
		for _, i := range parametersIn(q) {
			t.inSubquery[i] = true
		}
	}

	for _, c := range all[*sql.Call](t.body) {
		if agg.Exists(c.Name) && len(parametersIn(c)) > 0 && len(all[*sql.Ident](c)) == 0 {
			fail(c.Pos, "UNSUPPORTED_FEATURE", "0A000", "%s in the function %s needs a column of its subquery, not only parameters",
				c.Name, t.Name)
		}
	}
}

// parametersIn returns the parameter index of each placeholder in a tree.
func parametersIn(n sql.Node) (found []int) {
	for _, u := range all[*sql.Unit](n) {
		if i, ok := parameterOf(u); ok {
			found = append(found, i)
		}
	}
	return found
}

// findMultiRowCall returns the first call outside subqueries that combines or generates rows, such as an aggregate, a
// window function or explode. It returns nil if there is none.
func (x *Expander) findMultiRowCall(e sql.Expr) (found *sql.Call) {
	sql.Walk(e, func(n sql.Node) bool {
		c, ok := n.(*sql.Call)
		if ok && found == nil && (c.Over != nil || agg.Exists(c.Name) || namesItsColumns(c)) {
			// A declared function hides a built-in aggregate of the same name from a later release.
			if declared, _ := x.Find(c.Name); declared == nil {
				found = c
			}
		}
		_, isQuery := n.(*sql.Query)
		return !isQuery
	})
	return found
}

// namesItsColumns reports whether a call is a generator or a time window. These choose the names of their result
// columns.
func namesItsColumns(c *sql.Call) bool {
	return slices.Contains([]string{"explode", "explode_outer", "posexplode", "posexplode_outer", "inline", "inline_outer",
		"stack", "json_tuple", "window", "session_window"}, c.Name)
}
