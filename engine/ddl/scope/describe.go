package scope

import (
	"cmp"
	"fmt"
	"slices"
	"strings"
	"sync"

	"signalbox/engine/column"
	"signalbox/engine/ddl"
)

// grant is a table, rule or page that a scope makes visible.
type grant struct {
	name   string
	schema *column.Schema // nil for a rule or a page
	column string         // the column or label by which it is filtered; "" if it is not filtered
	with   comparison
	entry  string // the name under which the scope lists it in rows or alerts
}

// grants lists everything in the catalog that the scope makes visible.
func (d *resolvedScope) grants() (all []grant) {
	for _, r := range d.catalog.Relations {
		if at := d.KeyOf(r); at >= 0 {
			all = append(all, grant{r.Name, r.Schema, r.Schema.Fields[at].Name, d.comparisonOf(r), r.Name})
		} else if d.HasWhole(r) {
			all = append(all, grant{name: r.Name, schema: r.Schema})
		}
	}

	for _, r := range d.catalog.Rules {
		if c := d.columnOfRule(r.Group, r.Name); c.label != "" {
			all = append(all, grant{name: "the alert " + r.ID(), column: c.label, with: c.with, entry: r.Group})
		}
	}

	for _, page := range d.catalog.Documents {
		if page.Kind == ddl.KindPage && slices.Contains(d.Pages, page.Name) {
			all = append(all, grant{name: "the page " + page.Name})
		}
	}
	return all
}

// nameOf describes, for messages, what a comparison compares with.
func (d *resolvedScope) nameOf(with comparison) string {
	value := "the granted " + d.Members.By
	keys := "the members' " + d.Members.Key
	return [...]string{withKeys: keys, withKeysInDoubt: keys, withValue: value, withEither: value + " or " + keys}[with]
}

// Comparisons returns sentences that tell the user what each listed column is compared with.
func Comparisons(s *ddl.Scope, c *ddl.Catalog) (sentences []string) {
	d := resolveScope(s, c)
	var columns [comparisons][]string
	for _, g := range d.grants() {
		if name := g.entry + "." + g.column; g.column != "" && !slices.Contains(columns[g.with], name) {
			columns[g.with] = append(columns[g.with], name)
		}
	}

	for with := range comparisons {
		if columns[with] != nil {
			sentences = append(sentences, "compared with "+d.nameOf(with)+": "+strings.Join(columns[with], ", "))
		}
	}
	return sentences
}

// NewlyVisible lists what the users of an existing scope will see after a change, but do not see before it.
func NewlyVisible(s *ddl.Scope, p *ddl.Plan) (gains []string) {
	before := p.Was.Scopes()
	i := slices.IndexFunc(before, func(x *ddl.Scope) bool { return x.Name == s.Name })
	if i < 0 {
		return nil
	}

	if m := s.Members; m != before[i].Members {
		gains = append(gains, fmt.Sprintf("the members from %s (by %s, key %s)", m.Table, m.By, m.Key))
	}

	d := resolveScope(s, p.Next)
	had := resolveScope(before[i], p.Was).grants()
	for _, g := range d.grants() {
		var was grant
		if i := slices.IndexFunc(had, func(x grant) bool { return strings.EqualFold(x.name, g.name) }); i >= 0 {
			was = had[i]
		}

		refiltered := was.column != "" && (!strings.EqualFold(was.column, g.column) || was.with != g.with)
		if was.name == "" {
			gains = append(gains, d.describe(g))
		} else if refiltered {
			gains = append(gains, d.describe(g)+", also from before this change")
		}

		if added := addedColumns(was.schema, g.schema); added != nil {
			gains = append(gains, strings.Join(added, ", ")+" of "+g.name)
		}
	}
	return gains
}

func (d *resolvedScope) describe(g grant) string {
	switch {
	case g.column != "":
		return fmt.Sprintf("%s where %s equals %s", g.name, g.column, d.nameOf(g.with))
	case g.schema != nil:
		return "all rows of " + g.name
	}
	return g.name
}

// addedColumns returns the names of the columns that the new schema has and the old one lacks.
func addedColumns(before, after *column.Schema) (added []string) {
	if before == nil || after == nil {
		return nil
	}
	for _, f := range after.Fields {
		if ddl.Ordinal(before, f.Name) < 0 {
			added = append(added, f.Name)
		}
	}
	return added
}

// Doubts returns a warning for each column that is computed from the values of a scope but compared with its keys,
// where the scope does not state {by: ...} or {key: ...}.
func Doubts(s *ddl.Scope, c *ddl.Catalog) (warnings []string) {
	d := resolveScope(s, c)
	for _, g := range d.grants() {
		if g.with == withKeysInDoubt {
			warnings = append(warnings, fmt.Sprintf("%s.%s is computed from %s, but compared with %s: %s",
				g.entry, g.column, d.Members.By, d.nameOf(g.with), d.remedy(g)))
		}
	}
	return slices.Compact(warnings)
}

// remedy tells the user how to state what a column holds.
func (d *resolvedScope) remedy(g grant) string {
	return fmt.Sprintf("write %[1]s: {by: %[2]s} if the column holds a %[3]s, or {key: %[2]s} for a %[4]s",
		g.entry, g.column, d.Members.By, d.Members.Key)
}

// Ambiguities returns a notice for each listed column that may hold either values or keys, if some value of the scope
// is also a key of another value.
func (a *Access) Ambiguities() (notices []string) {
	effects := [comparisons]string{withEither: "shows nothing", withKeysInDoubt: "may show the wrong rows"}
	for _, d := range a.scopes {
		overlap := sync.OnceValue(func() string { return d.overlap("") })
		for _, g := range d.grants() {
			effect := effects[g.with]
			remedy := d.remedy(g)
			// Suppose that the scope does not state what a column holds, the column is compared with values, and the
			// overlapping value is listed among its own keys. The user then probably expects a comparison with keys.
			isBare := d.StatedForTable(g.entry) == "" && d.StatedForGroup(g.entry) == ""
			comparesValues := g.with == withEither || (g.with == withValue && isBare)
			if comparesValues && overlap() != "" && d.isOwnKey(overlap()) {
				effect = cmp.Or(effect, "shows each login only its own rows")
				remedy = fmt.Sprintf("write %[1]s: {key: %[2]s} if a login is meant to see each %[3]s that is listed "+
					"among its keys, as for a region. If they only have the same name, write {by: %[2]s}",
					g.entry, g.column, d.Members.By)
			}

			if effect != "" && overlap() != "" {
				notices = append(notices, fmt.Sprintf("The scope %s %s of %s, because %q is both a %s and a %s in %s: %s.",
					d.Name, effect, g.entry, overlap(), d.Members.By, d.Members.Key, d.Members.Table, remedy))
			}
		}
	}
	return slices.Compact(notices)
}

// isOwnKey reports whether the members table lists a value among its own keys. Users add such a row so that a value can
// see its own totals in a column that is compared with keys.
func (d *resolvedScope) isOwnKey(value string) bool {
	by, keys := d.members().Cols[d.by], d.members().Cols[d.key]
	for row := range d.members().Len {
		if cellText(by, row) == value && cellText(keys, row) == value {
			return true
		}
	}
	return false
}
