package engine

import (
	"errors"
	"fmt"
	"slices"
	"strings"

	"github.com/zeebo/xxh3"

	"signalbox/engine/batch"
	"signalbox/engine/column"
	"signalbox/engine/ddl"
	"signalbox/engine/ddl/inline"
	"signalbox/engine/ddl/scope"
	"signalbox/engine/expr"
	"signalbox/engine/sql"
	"signalbox/internal/errcode"
)

// This file enforces scopes and dashboard filters. A scope limits an access token to some tables and rows. The
// queryCatalog hides the names of the other tables, and View filters the rows.

type (
	// Choice is one value of a scope.
	Choice = scope.Choice
	// Restriction is a caller's scope and filters.
	Restriction = scope.Restriction
	// Access describes the tables and rows that remain visible under a Restriction. A nil Access hides nothing.
	Access = scope.Access
)

// Access resolves a restriction for callers that list data without running a query. It may run concurrently with Apply.
func (e *Engine) Access(r Restriction) (*Access, error) {
	e.mu.Lock()
	defer e.mu.Unlock()
	return scope.Resolve(r, e.cat.Catalog, e.cat.scopes())
}

// DescribeScope adds notes to the plan that say what the columns of a scope are compared with, and what data becomes
// visible to its users.
func (p *Plan) DescribeScope(s *ddl.Scope) {
	if p.touches(ddl.KindScope, s.Name, nil) {
		for _, sentence := range scope.Comparisons(s, p.Next) {
			p.Step(ddl.KindScope, s.Name).Because(sentence)
		}
	}

	warnings := scope.Doubts(s, p.Next)
	if gains := scope.NewlyVisible(s, p.Plan); gains != nil {
		warnings = append(warnings, "its users will also see "+strings.Join(gains, "; "))
	}

	for _, text := range warnings {
		// Make sure that the scope has a step to carry the warning. It has none if only a table is edited.
		p.Step(ddl.KindScope, s.Name)
		p.Warn(ddl.KindScope, s.Name, text)
	}
}

// Version returns a value that changes with the declarations and with the rows of static tables. Changes of single rows
// count only if their table lists the members of a scope.
func (e *Engine) Version() uint64 {
	version := e.version
	for _, r := range e.cat.list {
		if r.Keyed != nil && e.cat.hasMembers(r) {
			version = xxh3.HashString(fmt.Sprint(version, r.Version))
		}
	}
	return version
}

// sharing says how a scope treats a table. A new kind of table is private until somebody decides otherwise.
type sharing uint8

const (
	private   sharing = iota // The table is hidden from every caller with a scope.
	byRows                   // The table has rows of the relation table.of, and is filtered like that relation.
	byAlerts                 // The table is filtered by its columns rule_group, rule and labels.
	ofDialect                // The table comes with the query, whose caller has already restricted it.
)

// hides reports whether the caller has a scope that does not allow it to see a table.
func (c queryCatalog) hides(t table) bool {
	return c.access.Granted() && (t.sharing == private || (t.sharing == byRows && !c.access.Sees(t.of.Relation)))
}

// checkViews refuses the views in a query that do not exist under a scope. A view exists if it reads tables, and the
// scope has all of them. One that reads none is a table of constants, which no scope has listed.
func (c queryCatalog) checkViews(q *sql.Query) error {
	if !c.access.Granted() {
		return nil
	}

	checked := map[string]bool{}
	for _, use := range inline.TablesIn(q) {
		name := strings.ToLower(use.Name)
		if v := c.cat.View(name); v != nil && !checked[name] && !c.showsView(v) {
			return ddl.Errorf(use.Pos, "TABLE_OR_VIEW_NOT_FOUND", "there is no stream or table `%s`", use.Name)
		}
		checked[name] = true
	}
	return nil
}

func (c queryCatalog) showsView(v *sql.CreateView) bool {
	expanded, _, err := c.cat.Expand(v.Query, c)
	if err != nil {
		return false
	}
	tables := inline.TablesIn(expanded)
	return len(tables) > 0 && !slices.ContainsFunc(tables, func(t *sql.Table) bool { return c.find(t.Name) == nil })
}

var errScoped = errcode.Errorf(errcode.Invalid,
	"a token with a scope cannot see definitions or plans: use SELECT, SHOW TABLES or DESCRIBE")

// visibleTables returns the SELECT that answers SHOW TABLES under a scope.
func (c queryCatalog) visibleTables() string {
	// VALUES needs at least one row. The WHERE clause removes this placeholder again.
	rows := []string{"('', '')"}
	for _, r := range c.cat.list {
		if c.access.Sees(r.Relation) {
			rows = append(rows, "("+quoted(r.Name)+", "+quoted(string(r.Kind))+")")
		}
	}
	return "SELECT * FROM VALUES " + strings.Join(rows, ", ") + " AS t(name, kind) WHERE kind <> '' ORDER BY name"
}

// filterOf returns the filter of a table, and gives the query a notice where a dashboard filter does not apply.
func (v *View) filterOf(t *table) *scope.Filter {
	access := v.cat.access
	switch {
	case access == nil, t.sharing == ofDialect:
		return nil
	case t.sharing == byAlerts:
		return access.AlertsOf(t.schema, func(group, rule string) {
			v.noteUnfiltered(access.UnfilteredRule(group, rule), "alerts of "+group)
		})
	case t.sharing == byRows:
		v.noteUnfiltered(access.Unfiltered(t.of.Name), t.of.Name)
		return access.RowsOf(t.of.Relation)
	}

	v.noteUnfiltered(access.Unfiltered(""), t.name)
	return nil
}

// noteUnfiltered adds a notice, once, that the named dashboard filters do not apply to some data.
func (v *View) noteUnfiltered(filters, what string) {
	if filters == "" {
		return
	}
	if notice := fmt.Sprintf("Not filtered by %s: %s", filters, what); !slices.Contains(v.notices, notice) {
		v.notices = append(v.notices, notice)
	}
}

// filteredParts returns a reader for the filtered parts of a table, or nil if the table is not read in parts.
func (v *View) filteredParts(name string) batch.Parts {
	parts := v.filters[name].Parts(v.parts[name])
	if parts == nil || !v.cat.access.Granted() {
		return parts
	}
	return func(o batch.Order, use func(*column.Batch) bool) error { return v.withoutValues(name, parts(o, use)) }
}

// withoutValues replaces a storage error with a generic one. Storage is read before the scope's filter applies, so its
// error may quote a row that the caller must not see.
func (v *View) withoutValues(table string, err error) error {
	_, ofValue := errors.AsType[*expr.Error](err)
	interrupted := err != nil && v.interrupt != nil && v.interrupt() != nil
	if err == nil || interrupted || (!ofValue && errcode.Of(err) != errcode.Internal) {
		return err
	}
	return errcode.Errorf(errcode.Internal, "%s cannot be read: ask an administrator to run this query", table)
}
