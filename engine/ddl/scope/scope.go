// Package scope decides what a query may read under a granted scope and under dashboard filters.
//
// A scope divides devices among values. Its members table has a column by with the values, such as depots, and a column
// key with the devices, such as buses. A grant limits a caller to one value, and denies whatever its scope does not
// list. A dashboard filter also chooses one value, but only narrows what its scope lists, and never shows more than the
// grant alone.
//
// Both filter rows as they leave storage, so no operator and no error message ever sees a hidden row.
package scope

import (
	"maps"
	"slices"
	"strings"
	"sync"

	"signalbox/engine/batch"
	"signalbox/engine/column"
	"signalbox/engine/ddl"
	"signalbox/internal/errcode"
)

// Choice is one value of a scope, such as the depot north, as a caller names it. Resolve turns it into a choice.
type Choice struct{ Scope, Value string }

// Restriction limits what a caller may read. The zero Restriction limits nothing.
type Restriction struct {
	Grant   *Choice // nil if the caller may read everything
	Filters []Choice

	// Conceal removes the secrets from a document. It is nil if the caller may see them.
	Conceal func(ddl.Document) ddl.Document
}

// Document returns a document as the caller sees it.
func (r Restriction) Document(d ddl.Document) ddl.Document {
	if r.Conceal == nil {
		return d
	}
	return r.Conceal(d)
}

// IsZero reports whether the caller may read all tables and rows.
func (r Restriction) IsZero() bool { return r.Grant == nil && len(r.Filters) == 0 }

// Access is a Restriction resolved against the declarations and members as of one log entry. It is immutable.
type Access struct {
	catalog *ddl.Catalog
	scopes  []*resolvedScope
	grant   *choice   // nil if the caller has no grant
	choices []*choice // the grant, then the filters
}

// resolvedScope is a declared scope whose names have been looked up in a catalog.
type resolvedScope struct {
	*ddl.Scope

	// table is the members table. It is nil if the table or one of its two columns is missing.
	table *ddl.Relation
	// members returns the rows of table. Only Resolve sets it, and only if table is not nil.
	members func() *column.Batch
	// by and key are the ordinals of the two columns in table.
	by, key int

	catalog *ddl.Catalog
	rules   func() map[ruleName]ruleColumn // ruleColumns, computed on first use
}

// resolveScope resolves the names of a scope. It does not read the members.
func resolveScope(s *ddl.Scope, catalog *ddl.Catalog) *resolvedScope {
	d := &resolvedScope{Scope: s, catalog: catalog}
	d.table, d.by, d.key = s.MembersIn(catalog)
	d.rules = sync.OnceValue(d.ruleColumns)
	return d
}

// choice is a Choice whose scope has been looked up, so that it can filter rows. It is either the grant or a dashboard
// filter.
//
// A scope lists one column of each table that it filters. For the depot north, such a column may have to hold one of
// the depot's buses, or "north" itself. A comparison (compare.go) says which, and variables of that type are called
// with, as in "compare with". A choice has a set of passing cell values for each comparison.
type choice struct {
	*resolvedScope
	value string
	keys  [comparisons]func() *keySet // what passes each comparison, computed on first use
}

// Resolve returns the Access for a restriction. It must not run concurrently with a change of static tables. It only
// captures the rows of the members tables, and leaves the work on them until they are needed.
func Resolve(r Restriction, catalog *ddl.Catalog, scopes []*ddl.Scope) (*Access, error) {
	a := &Access{catalog: catalog}
	for _, s := range scopes {
		d := resolveScope(s, catalog)
		if d.table != nil {
			d.members = sync.OnceValue(d.table.CurrentRows())
		}
		a.scopes = append(a.scopes, d)
	}

	if r.Grant != nil {
		d := a.find(r.Grant.Scope)
		if d == nil {
			// A grant for a scope that does not exist shows nothing.
			d = resolveScope(&ddl.Scope{}, catalog)
		}
		a.grant = d.choose(r.Grant.Value, d.allMembers)
		a.choices = append(a.choices, a.grant)
	}

	for _, f := range r.Filters {
		d := a.find(f.Scope)
		if d == nil {
			return nil, errcode.Errorf(errcode.NotFound, "there is no scope %q to filter by: remove that filter", f.Scope)
		}
		a.choices = append(a.choices, d.choose(f.Value, func() []int32 { return a.visibleMembers(d) }))
	}
	return a, nil
}

// find returns the scope with a name, or nil. Under a grant, it hides the other scopes whose members table the caller
// may not read.
func (a *Access) find(name string) *resolvedScope {
	for _, d := range a.scopes {
		if d.Name != name {
			continue
		}
		if a.grant == nil || d == a.grant.resolvedScope {
			return d
		}
		if d.table != nil && a.Sees(d.table) {
			return d
		}
	}
	return nil
}

// choose returns the choice of one value. members returns the rows of the members table that the choice may use.
func (d *resolvedScope) choose(value string, members func() []int32) *choice {
	c := &choice{resolvedScope: d, value: value}
	for with := range comparisons {
		c.keys[with] = sync.OnceValue(func() *keySet { return d.matches(with, value, members) })
	}
	return c
}

// keysFor returns a function that gives the keys that pass in the listed column of a relation.
func (c *choice) keysFor(r *ddl.Relation) func() *keySet { return c.keys[c.comparisonOf(r)] }

func (d *resolvedScope) allMembers() []int32 { return batch.AppendOrdinals(nil, d.members().Len) }

// visibleMembers returns the rows of a scope's members table that the caller may see. A filter uses only these, so that
// it reveals nothing about the others.
func (a *Access) visibleMembers(d *resolvedScope) []int32 {
	rows := d.allMembers()
	switch g := a.grant; {
	case g == nil:
	case d == g.resolvedScope:
		// In the grant's own scope, the caller sees the members of the granted value.
		return slices.DeleteFunc(rows, func(r int32) bool { return cellText(d.members().Cols[d.by], int(r)) != g.value })
	case !g.HasWhole(d.table):
		// The members table of another scope is filtered like any table: keep the rows whose column, as listed by the
		// grant's scope, passes the grant. find has already hidden the scope if its table is not listed at all.
		return g.keysFor(d.table)().keep(d.members().Cols[g.KeyOf(d.table)], rows)
	}
	return rows
}

// Values returns the sorted values of a scope that a filter can choose.
func (a *Access) Values(scope string) (values []string, exists bool) {
	d := a.find(scope)
	if d == nil || d.table == nil {
		return nil, d != nil
	}

	seen := map[string]bool{}
	for _, row := range a.visibleMembers(d) {
		seen[cellText(d.members().Cols[d.by], int(row))] = true
	}
	delete(seen, "")
	return slices.Sorted(maps.Keys(seen)), true // unordered: sorted
}

// Granted reports whether the caller is limited by a grant. a may be nil.
func (a *Access) Granted() bool { return a != nil && a.grant != nil }

// Sees reports whether a relation is visible to the caller. a may be nil.
func (a *Access) Sees(r *ddl.Relation) bool {
	if !a.Granted() {
		return true
	}
	return r != nil && (a.grant.KeyOf(r) >= 0 || a.grant.HasWhole(r))
}

// SeesTable is like Sees, but takes the name of the relation.
func (a *Access) SeesTable(name string) bool { return !a.Granted() || a.Sees(a.catalog.Find(name)) }

// SeesPage reports whether a dashboard is visible to the caller. a may be nil.
func (a *Access) SeesPage(name string) bool {
	return !a.Granted() || slices.Contains(a.grant.Pages, name)
}

// Unfiltered names the filters that do not narrow a table. A static table that a scope lists in whole needs no
// narrowing, so that filter is not named. a may be nil.
func (a *Access) Unfiltered(table string) string {
	return a.filtersWithout(func(c *choice) bool {
		r := a.catalog.Find(table)
		if r == nil {
			return false
		}
		return c.KeyOf(r) >= 0 || (r.Kind == ddl.KindStatic && c.HasWhole(r))
	})
}

// UnfilteredRule names the filters that do not narrow the alerts of a rule. a may be nil.
func (a *Access) UnfilteredRule(group, rule string) string {
	return a.filtersWithout(func(c *choice) bool { return c.columnOfRule(group, rule).label != "" })
}

// filtersWithout returns the scope names of the filters for which covers reports false, joined with "and".
func (a *Access) filtersWithout(covers func(*choice) bool) string {
	var names []string
	for i := 0; a != nil && i < len(a.choices); i++ {
		if c := a.choices[i]; c != a.grant && !covers(c) {
			names = append(names, c.Name)
		}
	}
	return strings.Join(names, " and ")
}

// SeesAlert reports whether an alert passes the grant and all filters. label returns the value of one of the alert's
// labels, or "" if the label is missing. a may be nil.
func (a *Access) SeesAlert(group, rule string, label func(name string) string) bool {
	// The alert is visible unless some choice hides it. The function reports whether c hides it.
	return a == nil || !slices.ContainsFunc(a.choices, func(c *choice) bool {
		if x := c.columnOfRule(group, rule); x.label != "" {
			// c hides the alert if the value of the listed label is not among those that pass.
			return !c.keys[x.with]().strings[label(x.label)]
		}
		// The scope cannot filter this rule. A grant then hides the alert, while a filter lets it pass.
		return c == a.grant
	})
}
