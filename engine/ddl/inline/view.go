package inline

import (
	"slices"
	"strings"

	"signalbox/engine/sql"
)

// View is the declaration of a view, and where it was written.
type View struct {
	*sql.CreateView
	File string // see Function.File
}

func (v *View) declaration() declaration { return declaration{"view", v.Name, v.File, v.Line} }

// viewTemplate is a compiled view. If err is nil, its query is valid, uses no declaration and has the view's columns.
type viewTemplate struct {
	*View
	query  *sql.Query
	tables []string // the names that the query reads, in lower case
	depth  int      // see template.depth
	err    error
}

// CheckView is Check for a view.
func (x *Expander) CheckView(v *View) error { return x.compiledView(v).err }

// TablesIn lists the names that a tree reads in FROM or with TABLE, other than those of its CTEs.
func TablesIn(n sql.Node) (tables []*sql.Table) {
	for _, use := range outerNames(n) {
		tables = append(tables, asTable(use))
	}
	return tables
}

// outerNames is TablesIn with the nodes of the tree itself.
func outerNames(root sql.Node) (uses []sql.Node) {
	ctes := map[string]int{} // how many CTEs of each name are in scope
	var visit func(sql.Node) bool
	visit = func(n sql.Node) bool {
		if t := asTable(n); t != nil && ctes[sql.FoldName(t.Name)] == 0 {
			uses = append(uses, n)
		}
		q, ok := n.(*sql.Query)
		if !ok || len(q.With) == 0 {
			return true
		}

		// See scopeOfCTE.
		for _, cte := range q.With {
			if !q.Recursive {
				sql.Walk(cte.Query, visit)
			}
			ctes[sql.FoldName(cte.Name)]++
			if q.Recursive {
				sql.Walk(cte.Query, visit)
			}
		}

		rest := *q
		rest.With = nil
		sql.Walk(&rest, visit)
		for _, cte := range q.With {
			ctes[sql.FoldName(cte.Name)]--
		}
		return false
	}

	sql.Walk(root, visit)
	return uses
}

// asTable returns the table that a node names, or nil.
func asTable(n sql.Node) *sql.Table {
	if body, ok := n.(*sql.TableBody); ok {
		return &sql.Table{Pos: body.Pos, Name: body.Name}
	}
	t, _ := n.(*sql.Table)
	return t
}

// isView reports whether a node names a view, also one for which FindView returns an error.
func (x *Expander) isView(n sql.Node) bool {
	t := asTable(n)
	if t == nil || x.FindView == nil {
		return false
	}
	v, err := x.FindView(strings.ToLower(t.Name))
	return v != nil || err != nil
}

// viewsIn returns the uses of views in a tree.
func (x *Expander) viewsIn(n sql.Node) []*sql.Table {
	if !slices.ContainsFunc(all[sql.Node](n), x.isView) {
		return nil
	}
	return slices.DeleteFunc(TablesIn(n), func(t *sql.Table) bool { return !x.isView(t) })
}

// viewTemplateFor is templateFor for the use of a view.
func (x *Expander) viewTemplateFor(use *sql.Table) *viewTemplate {
	v, err := x.FindView(strings.ToLower(use.Name))
	if err != nil {
		failWith(use.Pos, err)
	}
	x.checkNesting(v.declaration(), use.Pos)

	t := x.compiledView(v)
	x.failIfInvalid(v.declaration(), t.err, use.Pos)
	return t
}

// compiledView returns the template of a view, and compiles it on first use.
func (x *Expander) compiledView(v *View) *viewTemplate {
	if t := x.views[v.Name]; t != nil {
		return t
	}

	t := &viewTemplate{View: v}
	t.err = x.compileAs(v.declaration(), func() { x.compileView(t) })

	if x.views == nil {
		x.views = map[string]*viewTemplate{}
	}
	x.views[v.Name] = t
	return t
}

// compileView expands and checks the query of a view. It reports errors by panicking; see fail.
func (x *Expander) compileView(t *viewTemplate) {
	t.depth = x.depthOf(t.Query)
	t.query = x.expand(t.Query).(*sql.Query)
	for _, table := range TablesIn(t.query) {
		t.tables = append(t.tables, strings.ToLower(table.Name))
	}

	// What a stream allows depends on the query around the view, so the view alone is checked over tables.
	planned, err := x.plan(withoutStreams(copyOf(copier{}, t.query)))
	if err != nil {
		failWith(t.Pos, err)
	}

	names := t.Columns
	fields := planned.Root.Schema().Fields
	switch {
	case names == nil:
		for _, f := range fields {
			names = append(names, f.Name)
		}
	case len(names) != len(fields):
		fail(t.Pos, "CREATE_VIEW_COLUMN_ARITY_MISMATCH", "21S01", "the view %s names %d columns, but its query has %d",
			t.Name, len(names), len(fields))
	default:
		named := &sql.Subquery{Pos: t.Pos, Query: t.query, Alias: &sql.TableAlias{Pos: t.Pos, Name: lastPart(t.Name), Columns: names}}
		t.query = &sql.Query{Pos: t.Pos, Body: selectAll(named)}
	}

	seen := map[string]bool{}
	for _, name := range names {
		if seen[sql.FoldName(name)] {
			fail(t.Pos, "COLUMN_ALREADY_EXISTS", "42711", "the view %s has two columns called %s; rename one with AS", t.Name, name)
		}
		seen[sql.FoldName(name)] = true
	}
}

// withoutStreams removes the word STREAM from a query, in place.
func withoutStreams(q *sql.Query) *sql.Query {
	for _, t := range all[*sql.Table](q) {
		t.Stream = false
	}
	return q
}

func selectAll(from sql.Relation) *sql.Select {
	pos := from.Position()
	return &sql.Select{Pos: pos, Items: []sql.SelectItem{{Pos: pos, Expr: &sql.Star{Pos: pos}}}, From: from}
}

// replaceViews returns n with subqueries in place of its views. No CTE of n may have a name that a view reads.
func (e *expansion) replaceViews(n sql.Node) sql.Node {
	if len(e.viewsIn(n)) == 0 {
		return n
	}

	uses := outerNames(n)
	return copyOf(copier{replace: func(n sql.Node) sql.Node {
		if !e.isView(n) || !slices.Contains(uses, n) {
			return nil
		}
		if _, isBody := n.(*sql.TableBody); isBody {
			return selectAll(e.subquery(asTable(n)))
		}
		return e.subquery(asTable(n))
	}}, n)
}

// subquery returns the expansion of one use of a view. As with a table, only STREAM before its name reads a stream.
func (e *expansion) subquery(use *sql.Table) *sql.Subquery {
	t := e.viewTemplateFor(use)
	query := copyOf(copier{
		move:  func(at sql.Pos) sql.Pos { return e.position(origin{t.declaration(), at, use.Pos}) },
		count: func(parts int) { e.count(parts, use.Name, use.Pos) },
	}, t.query)

	if !use.Stream {
		withoutStreams(query)
	} else if !slices.ContainsFunc(all[*sql.Table](query), func(t *sql.Table) bool { return t.Stream }) {
		fail(use.Pos, "NOT_STREAMING_TABLE", "42K0E",
			"the view %s reads no stream; write FROM STREAM in its query, or leave STREAM out here", t.Name)
	}

	alias := use.Alias
	if alias == nil {
		alias = &sql.TableAlias{Pos: use.Pos, Name: lastPart(use.Name)}
	}
	return &sql.Subquery{Pos: use.Pos, Query: query, Watermark: use.Watermark, Dedup: use.Dedup, Alias: alias}
}
