package inline

import (
	"slices"
	"strconv"
	"strings"

	"signalbox/engine/analyze"
	"signalbox/engine/sql"
	"signalbox/internal/lists"
)

// findBoundNames sets t.tables, t.columns and t.bound. It rejects syntax that brings a name into scope without spelling
// it out, because avoidCapture could not rename such a name.
func (t *template) findBoundNames(tables analyze.Catalog) {
	t.columns = map[string][]string{}
	t.bound = map[string]bool{}
	for _, table := range all[*sql.Table](t.body) {
		if table.Stream {
			fail(table.Pos, "UNSUPPORTED_FEATURE", "0A000", "the function %s cannot read a stream; pass its columns as arguments", t.Name)
		}

		name := strings.ToLower(table.Name)
		r, found := tables.Relation(name)
		if r.Refuse != nil {
			failWith(table.Pos, r.Refuse)
		}
		if found && t.columns[name] == nil { // the analyser reports an unknown table
			t.tables = append(t.tables, name)
			for _, f := range r.Schema.Fields {
				t.columns[name] = append(t.columns[name], f.Name)
			}
		}
	}

	sql.Walk(t.body, func(n sql.Node) bool {
		if what := implicitNames(n); what != "" {
			fail(n.Position(), "UNSUPPORTED_FEATURE", "0A000", "the function %s cannot use %s", t.Name, what)
		}
		return true
	})

	// Collect the bound names by renaming a throwaway copy, with functions that change nothing.
	t.rename(copyOf(copier{}, t.body), func(name string) string {
		t.bound[strings.ToLower(name)] = true
		return name
	}, func(name string) string { return name })
}

// implicitNames describes syntax that a body cannot have, and what to write instead. It returns "" if n is allowed.
func implicitNames(n sql.Node) string {
	const unnamed = "generated columns without names; name them, as in AS t(x)"
	lacksColumns := func(a *sql.TableAlias) bool { return a == nil || len(a.Columns) == 0 }

	switch n := n.(type) {
	case *sql.Query:
		if len(n.With) > 0 {
			return "WITH; write a subquery in FROM"
		}
	case *sql.Pivot, *sql.Unpivot, *sql.TableBody:
		return "PIVOT, UNPIVOT or TABLE; write a SELECT"
	case *sql.Values:
		if lacksColumns(n.Alias) {
			return unnamed
		}
	case *sql.TableFunc:
		if lacksColumns(n.Alias) {
			return unnamed
		}
	case *sql.LateralView:
		if len(n.Columns) == 0 {
			return unnamed
		}
	case *sql.Star:
		if len(n.Qualifier)+len(n.Except) > 0 {
			return "t.* or * EXCEPT; list the columns"
		}
	case *sql.Call:
		if n.Name == "window" || n.Name == "session_window" {
			return "time windows; compute them in a streaming table"
		}
		if n.Name == "arrays_zip" { // its fields would be named after the caller's columns
			return "arrays_zip; write zip_with(a, b, (x, y) -> struct(x AS a, y AS b))"
		}
	case *sql.Select:
		for _, item := range n.Items {
			if c, ok := item.Expr.(*sql.Call); ok && namesItsColumns(c) && item.Alias == "" && item.Aliases == nil {
				return "generated columns without names; name them with AS"
			}
		}
	}
	return ""
}

// withFieldNames returns a copy of a body in which struct(a) is struct(a AS a). The field then keeps its name when an
// argument replaces a, or when a is renamed.
func withFieldNames(body sql.Expr) sql.Expr {
	return Replace(body, func(e sql.Expr) sql.Expr {
		switch e := e.(type) {
		case *sql.InList:
			if _, isRow := e.X.(*sql.Row); isRow { // IN needs equal names, and rows of constants have none
				return e
			}
		case *sql.Row:
			return namedStruct(sql.Call{Pos: e.Pos, Name: "struct", Args: e.Items})
		case *sql.Call:
			if e.Name == "struct" {
				return namedStruct(*e)
			}
		}
		return nil
	})
}

// namedStruct returns a call of struct in which each argument that is a plain name has that name as its alias.
func namedStruct(c sql.Call) sql.Expr {
	c.Args = lists.Map(c.Args, func(field sql.Expr) sql.Expr {
		if id, ok := field.(*sql.Ident); ok {
			return &sql.Alias{Pos: id.Pos, X: id, Name: id.Parts[len(id.Parts)-1]}
		}
		return withFieldNames(field)
	})
	return &c
}

// avoidCapture renames, in a copy of the body, each name that the body binds and an argument also uses.
//
// With the argument site, SELECT cents FROM tariff WHERE site = p becomes
// SELECT cents FROM tariff AS tariff(site_1, cents) WHERE site_1 = site.
func (t *template) avoidCapture(body sql.Expr, args []sql.Expr) {
	if len(t.bound) == 0 {
		return
	}

	used := map[string]bool{}
	for _, arg := range args {
		for _, id := range all[*sql.Ident](arg) {
			used[strings.ToLower(id.Parts[0])] = true
		}
	}

	// A new name is the old name with a numeric suffix, so two different names never get the same new name.
	renamed := func(name string) string {
		low := strings.ToLower(name)
		if !used[low] || !t.bound[low] {
			return name
		}
		return unusedName(low, func(other string) bool { return used[other] || t.bound[other] })
	}
	t.rename(body, renamed, renamed)
}

// unusedName returns the first of name_1, name_2 and so on that is not taken.
func unusedName(name string, taken func(string) bool) string {
	for i := 1; ; i++ {
		if other := name + "_" + strconv.Itoa(i); !taken(other) {
			return other
		}
	}
}

// rename changes the names in a body in place. It applies bind where a name comes into scope, and use where a name is
// read.
func (t *template) rename(body sql.Expr, bind, use func(string) string) {
	each := func(names []string, f func(string) string) {
		for i, name := range names {
			names[i] = f(name)
		}
	}

	// qualifiers collects the table names and aliases that may precede a column name, in lower case.
	qualifiers := map[string]bool{}
	qualifier := func(name string) string {
		qualifiers[strings.ToLower(name)] = true
		return bind(name)
	}
	alias := func(a *sql.TableAlias) {
		if a != nil {
			a.Name = qualifier(a.Name)
			each(a.Columns, bind)
		}
	}

	sql.Walk(body, func(n sql.Node) bool {
		switch n := n.(type) {
		case *sql.Table:
			t.renameTable(n, qualifier, bind)
		case *sql.Subquery:
			alias(n.Alias)
		case *sql.ParenRelation:
			alias(n.Alias)
		case *sql.Values:
			alias(n.Alias)
		case *sql.TableFunc:
			alias(n.Alias)
		case *sql.LateralView:
			n.Table = qualifier(n.Table)
			each(n.Columns, bind)
		case *sql.Join:
			each(n.Using, use)
		case *sql.Lambda:
			each(n.Params, bind)
		case *sql.Select:
			for i := range n.Items {
				renameItem(&n.Items[i], bind)
				each(n.Items[i].Aliases, bind)
			}
		}
		return true
	})

	// Rename the qualifier and the column of each reference. Any further parts are struct fields, which keep their
	// names.
	for _, id := range all[*sql.Ident](body) {
		if len(id.Parts) > 1 && qualifiers[strings.ToLower(id.Parts[0])] {
			id.Parts[1] = use(id.Parts[1])
		}
		id.Parts[0] = use(id.Parts[0])
	}
}

// renameTable renames a table and its columns by giving it an alias and a column list, if any of their names changes.
func (t *template) renameTable(table *sql.Table, qualifier, bind func(string) string) {
	alias := sql.TableAlias{Pos: table.Pos, Name: lastPart(table.Name)}
	if table.Alias != nil {
		alias = *table.Alias
	}

	columns := alias.Columns
	if len(columns) == 0 {
		columns = t.columns[strings.ToLower(table.Name)]
	}
	renamed := slices.Clone(columns)
	for i, name := range columns {
		renamed[i] = bind(name)
	}
	if !slices.Equal(renamed, columns) {
		alias.Columns = renamed
		table.Alias = &alias
	}

	if name := qualifier(alias.Name); name != alias.Name {
		alias.Name = name
		table.Alias = &alias
	}
}

// renameItem applies bind to the column name of a select item, and sets an alias if the name changes.
func renameItem(item *sql.SelectItem, bind func(string) string) {
	name := item.Alias
	if name == "" {
		switch e := item.Expr.(type) {
		case *sql.Ident:
			name = e.Parts[len(e.Parts)-1]
		case *sql.Field:
			name = e.Name
		case *sql.Unit: // a parameter, whose argument would give the column another name
			item.Alias = item.Text[strings.LastIndexByte(item.Text, '.')+1:]
			name = item.Alias
		default:
			return
		}
	}

	if renamed := bind(name); renamed != name {
		item.Alias = renamed
	}
}

func lastPart(name string) string { return name[strings.LastIndexByte(name, '.')+1:] }

// renameCTEs renames, in place, the common table expressions of a caller that would hide a table from a function or a view.
// read lists the tables that the bodies read, in lower case.
func renameCTEs(caller sql.Node, read []string) {
	taken := map[string]bool{}
	for _, name := range read {
		taken[name] = true
	}
	queries := all[*sql.Query](caller)
	for _, table := range all[*sql.Table](caller) {
		taken[strings.ToLower(table.Name)] = true
	}
	for _, q := range queries {
		for _, cte := range q.With {
			taken[strings.ToLower(cte.Name)] = true
		}
	}

	// Rename inner CTEs first, so that a reference that still has the old name belongs to the next CTE further out.
	for _, q := range slices.Backward(queries) {
		for i, cte := range slices.Backward(q.With) {
			low := strings.ToLower(cte.Name)
			if !slices.Contains(read, low) {
				continue
			}

			name := unusedName(low, func(other string) bool { return taken[other] })
			taken[name] = true
			q.With[i].Name = name
			renameReferences(scopeOfCTE(q, i), low, name)
		}
	}
}

// scopeOfCTE returns the part of a query that sees its i-th CTE: the query and the later CTEs, and the CTE itself if it
// is recursive.
func scopeOfCTE(q *sql.Query, i int) *sql.Query {
	scope := *q
	scope.With = q.With[i+1:]
	if q.Recursive {
		scope.With = q.With[i:]
	}
	return &scope
}

// renameReferences makes the table references in scope follow a renamed CTE. The old name becomes an alias, so that
// qualified column names still resolve.
func renameReferences(scope *sql.Query, from, to string) {
	for _, table := range all[*sql.Table](scope) {
		if !strings.EqualFold(table.Name, from) {
			continue
		}
		if table.Alias == nil {
			table.Alias = &sql.TableAlias{Pos: table.Pos, Name: table.Name}
		}
		table.Name = to
	}

	for _, table := range all[*sql.TableBody](scope) {
		if strings.EqualFold(table.Name, from) {
			table.Name = to
		}
	}
}
