package scope

import (
	"slices"
	"strings"

	"signalbox/engine/ddl"
)

// A scope lists one column for each table, and one label for each group of rules, by which it filters their rows. This
// file works out what such a column holds. The package comment defines values, keys and the members table.

// comparison says what a column that a scope lists is compared with. Take the members {by: depot, key: bus_id} and the
// granted value north: the column may hold either the bus_id of a bus in that depot, or north itself.
type comparison uint8

const (
	withKeys        comparison = iota // the keys of the granted value's members
	withValue                         // the granted value itself
	withKeysInDoubt                   // like withKeys, although the column is computed from members.by
	withEither                        // both; nothing matches while some value is also a key of another value
	comparisons                       // the number of comparisons
)

// comparisonOf returns the comparison for a relation. The relation must be listed in Rows and have the listed column.
func (d *resolvedScope) comparisonOf(r *ddl.Relation) comparison {
	at := d.KeyOf(r)
	return d.decide(d.StatedForTable(r.Name), r.Schema.Fields[at].Name, func(o origin) bool { return o.inRelation(r, at) })
}

// comparisonOfRule returns the comparison for a rule. The rule must be in a listed group and have the listed label.
func (d *resolvedScope) comparisonOfRule(r *ddl.Rule) comparison {
	label := d.Alerts[r.Group]
	root := r.Query.Root
	at := ddl.Ordinal(root.Schema(), label)
	return d.decide(d.StatedForGroup(r.Group), label, func(o origin) bool { return o.inNode(root, at) })
}

// comparisonOfDropped returns the comparison for the past alerts of dropped rules, for which the origin of the label is
// unknown.
func (d *resolvedScope) comparisonOfDropped(group string) comparison {
	stated := d.StatedForGroup(group)
	label := d.Alerts[group]
	if stated != "" || strings.EqualFold(label, d.Members.Key) {
		return d.decide(stated, label, func(origin) bool { return false })
	}

	// Follow the remaining rules of the group if they all agree.
	var others []comparison
	for _, r := range d.catalog.Rules {
		if r.Group == group && d.CheckRule(r) == nil {
			others = append(others, d.comparisonOfRule(r))
		}
	}
	others = slices.Compact(others)
	if len(others) == 1 {
		return others[0]
	}
	return withEither
}

// decide chooses the comparison for a column. stated is "by" or "key" if the scope says which of the two the column
// holds, and "" otherwise. copies reports whether the column is a copy of a given column of the members table.
func (d *resolvedScope) decide(stated, name string, copies func(origin) bool) comparison {
	switch {
	case stated == "by":
		return withValue
	case stated == "key", d.table == nil, d.by == d.key:
		return withKeys
	}

	// A self-join of the members table can equate both of its columns, so look for a direct copy before following
	// joins.
	for _, viaJoins := range []bool{false, true} {
		if copies(origin{catalog: d.catalog, table: d.table, column: d.key, viaJoins: viaJoins}) {
			return withKeys
		}
		if copies(origin{catalog: d.catalog, table: d.table, column: d.by, viaJoins: viaJoins}) {
			return withValue
		}
	}

	// The column copies neither, so only its name and its inputs give a hint.
	if strings.EqualFold(name, d.Members.By) {
		return withEither
	}
	if copies(origin{catalog: d.catalog, table: d.table, column: d.by, computed: true}) {
		return withKeysInDoubt
	}
	return withKeys
}

// ruleColumn says how the alerts of a rule are filtered.
type ruleColumn struct {
	// label is the alert label that is compared. It is "" if the rule's group is not listed, or its alerts do not show
	// that label.
	label string
	with  comparison
}

type ruleName struct{ group, rule string }

// ruleColumns returns the ruleColumn of every rule in the catalog. In a listed group, the empty rule name stands for
// the dropped rules.
func (d *resolvedScope) ruleColumns() map[ruleName]ruleColumn {
	all := map[ruleName]ruleColumn{}
	for group, label := range d.Alerts { // unordered: fills a map
		all[ruleName{group, ""}] = ruleColumn{label, d.comparisonOfDropped(group)}
	}
	for _, r := range d.catalog.Rules {
		var c ruleColumn
		if label := d.Alerts[r.Group]; label != "" && d.CheckRule(r) == nil {
			c = ruleColumn{label, d.comparisonOfRule(r)}
		}
		all[ruleName{r.Group, r.Name}] = c
	}
	return all
}

// columnOfRule returns the ruleColumn of a rule, which may have been dropped.
func (d *resolvedScope) columnOfRule(group, rule string) ruleColumn {
	if c, declared := d.rules()[ruleName{group, rule}]; declared {
		return c
	}
	return d.rules()[ruleName{group, ""}]
}

// overlap returns a value of the scope that is also a key of another value, or "" if there is none. granted counts as a
// value even if it has no members.
func (d *resolvedScope) overlap(granted string) string {
	by, keys := d.members().Cols[d.by], d.members().Cols[d.key]
	values := map[string]bool{granted: true}
	for row := range d.members().Len {
		values[cellText(by, row)] = true
	}

	for row := range d.members().Len {
		if key := cellText(keys, row); key != "" && values[key] && key != cellText(by, row) {
			return key
		}
	}
	return ""
}

// matches returns the cell values that pass a comparison for one value of the scope. members returns the rows of the
// members table that may be used.
func (d *resolvedScope) matches(with comparison, value string, members func() []int32) *keySet {
	s := &keySet{map[string]bool{}, map[int64]bool{}}
	if d.table == nil || value == "" {
		return s
	}
	if with == withEither && d.overlap(value) != "" {
		return s
	}
	if with == withValue || with == withEither {
		s.add(value)
	}
	if with != withValue {
		for _, row := range members() {
			if cellText(d.members().Cols[d.by], int(row)) == value {
				s.add(cellText(d.members().Cols[d.key], int(row)))
			}
		}
	}
	return s
}
