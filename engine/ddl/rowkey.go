package ddl

import (
	"slices"
	"strings"

	"signalbox/engine/expr"
	"signalbox/engine/plan"
	"signalbox/internal/lists"
)

// RowKey says which columns can identify a row in a destination that has no row IDs. Unlike Keys, it follows the key
// through the tables that a query reads. A table without a key has the zero RowKey.
type RowKey struct {
	// Parts has, for each part of the key, the columns that can stand for it, such as a window's start and its end.
	Parts [][]string
	// Fixed has the columns of Parts, and those computed only from them. Revisions do not change them, and deletions
	// carry them.
	Fixed []string
}

func (k RowKey) String() string {
	return strings.Join(lists.Map(k.Parts, func(names []string) string { return strings.Join(names, " or ") }), ", ")
}

// Equal reports whether two keys have the same columns.
func (k RowKey) Equal(other RowKey) bool {
	return slices.Equal(k.Fixed, other.Fixed) && slices.EqualFunc(k.Parts, other.Parts, slices.Equal)
}

// Within reports whether there is a key, and columns includes at least one column for each of its parts.
func (k RowKey) Within(columns []string) bool {
	for _, part := range k.Parts {
		if !slices.ContainsFunc(part, func(name string) bool { return containsFold(columns, name) }) {
			return false
		}
	}
	return len(k.Parts) > 0
}

// RowKey analyses a table with Destinations, whose inputs are in the catalog.
func (c *Catalog) RowKey(r *Relation) RowKey {
	if r.Destinations == (Destinations{}) || (r.Destinations.Unique != "" && len(r.Key) == 0) {
		return RowKey{}
	}
	return c.rowKey(r)
}

// rowKey is RowKey without regard to the destinations. It returns the zero value unless every part of the key is
// selected.
func (c *Catalog) rowKey(r *Relation) RowKey {
	roles, parts := c.keyRoles(r.Query.Root)
	if key := keyOf(r, roles, parts); key.Within(key.Fixed) {
		return key
	}
	return RowKey{}
}

// keyOf collects the columns of r by their roles. A part that is not selected gets no columns.
func keyOf(r *Relation, roles []keyRole, parts int) RowKey {
	key := RowKey{Parts: make([][]string, parts)}
	for i, role := range roles {
		name := r.Schema.Fields[i].Name
		if role.fixed {
			key.Fixed = append(key.Fixed, name)
		}
		if role.part > 0 && role.part <= parts {
			key.Parts[role.part-1] = append(key.Parts[role.part-1], name)
		}
	}
	return key
}

// keyRole is how a column relates to the key.
type keyRole struct {
	part   int  // the part of the key that the column stands for, counted from 1; 0 if it stands for none
	window bool // the column is the window itself
	fixed  bool // see RowKey.Fixed

	groups  *plan.Aggregate // the aggregation that has part as a GROUP BY key, or nil
	derived *derivation     // set if the column is computed from a time in the key
}

// keyRoles returns the role of each column of a node, and the number of parts of its key.
func (c *Catalog) keyRoles(n plan.Node) (roles []keyRole, parts int) {
	roles = make([]keyRole, len(n.Schema().Fields))
	if isTopN(n) {
		return roles, topRoles(n.(*plan.Analytic), roles)
	}

	var input []keyRole
	switch n := n.(type) {
	case *plan.Aggregate:
		for i := range n.Keys {
			roles[i] = keyRole{part: i + 1, window: n.IsWindowKey(i), fixed: true, groups: n}
		}
		parts = len(n.Keys)
		if n.Added {
			parts--
		}
	case *plan.Project:
		input, parts = c.keyRoles(n.Input)
		return lists.Map(n.Exprs, func(e expr.Expr) keyRole { return roleOf(e, input) }), parts
	case *plan.Scan:
		if table := c.Find(n.Table); table != nil && table.Kind == KindStreaming {
			input, parts = c.tableRoles(table)
		}
	case *plan.Filter, *plan.Sort, *plan.Limit, *plan.Watermark, *plan.Dedup, *plan.TimeAssign, *plan.Analytic,
		*plan.Join, *plan.Recompute:
		input, parts = c.keyRoles(plan.Inputs(n)[0])
	}

	copy(roles, input)
	return roles, parts
}

// tableRoles is keyRoles for the result of a streaming table.
func (c *Catalog) tableRoles(r *Relation) (roles []keyRole, parts int) {
	type answer struct {
		roles []keyRole
		parts int
	}
	a := Derived(c, r, "key roles", func() (a answer) {
		a.roles, a.parts = c.keyRoles(r.Query.Root)
		return a
	})
	return a.roles, a.parts
}

// topRoles marks in roles the key of a top-N: the partition, and the row number unless N is 1. It returns the number of
// parts, or 0 if the partition is not made of plain columns.
func topRoles(top *plan.Analytic, roles []keyRole) (parts int) {
	columns := lists.Map(top.Partition, plainColumn)
	if top.Top > 1 {
		columns = append(columns, len(top.Input.Schema().Fields))
	}

	for _, i := range columns {
		if i < 0 {
			return 0
		}
		if !roles[i].fixed {
			parts++
			roles[i] = keyRole{part: parts, fixed: true}
		}
	}
	return parts
}

// roleOf returns the role of an expression over columns with the roles in input.
func roleOf(e expr.Expr, input []keyRole) keyRole {
	if i := plainColumn(e); i >= 0 {
		return input[i]
	}
	if _, isField := expr.FieldOrdinal(e); isField {
		if of := roleOf(e.Children()[0], input); of.window && windowPart(e) != "" {
			return keyRole{part: of.part, fixed: true, groups: of.groups}
		}
	}

	varies := slices.ContainsFunc(expr.Columns(nil, e), func(i int) bool { return !input[i].fixed })
	if varies || expr.AsksTime(e) {
		return keyRole{}
	}
	return keyRole{fixed: true, derived: derivationOf(e, input)}
}
