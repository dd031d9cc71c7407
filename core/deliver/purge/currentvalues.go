package purge

import (
	"maps"
	"slices"
	"strings"

	"signalbox/engine"
	"signalbox/engine/column"
	"signalbox/engine/expr"
	"signalbox/engine/plan"
)

// tables answers questions about the tables of a catalog. It remembers its answers, because many paths may lead to one
// table.
type tables struct {
	byName   map[string]engine.TableInfo // by lower-case name
	keepPast map[string]bool
	fromTime map[planColumn]bool
}

type planColumn struct {
	root plan.Node
	name string
}

func newTables(list []engine.TableInfo) tables {
	all := tables{map[string]engine.TableInfo{}, map[string]bool{}, map[planColumn]bool{}}
	for _, t := range list {
		all.byName[strings.ToLower(t.Name)] = t
	}
	return all
}

// find returns the table with the given name, or the zero TableInfo. Only a streaming table has a Plan.
func (all tables) find(name string) engine.TableInfo { return all.byName[strings.ToLower(name)] }

// OnlyCurrent reduces began, a result of engine.Lives, to the tables of current values. It deletes the tables that keep
// rows about the past, which must not be purged when the table starts empty.
func OnlyCurrent(began map[string]string, all []engine.TableInfo) {
	known := newTables(all)
	maps.DeleteFunc(began, func(table, _ string) bool { return known.keepsPastRows(table) })
}

// keepsPastRows reports whether a table has one row per reading, window or period, as opposed to current values. Such
// rows must not be purged when the table starts empty. The types of the key columns are not enough to tell: a query may
// select a window's local date, or filter another table's sessions.
func (all tables) keepsPastRows(name string) (keeps bool) {
	if keeps, ok := all.keepPast[name]; ok {
		return keeps
	}
	defer func() { all.keepPast[name] = keeps }()

	t := all.find(name)
	if t.Plan == nil {
		return false
	}
	if t.Changelog != plan.Upsert || slices.ContainsFunc(t.Key, func(k string) bool { return all.derivesFromTime(t.Plan, k) }) {
		return true
	}

	for n := range plan.All(t.Plan) {
		switch n := n.(type) {
		case *plan.Aggregate: // the outermost one decides
			return n.Window >= 0 || slices.ContainsFunc(n.Keys, func(k expr.Expr) bool { return all.usesTime(n.Input, k) })
		case *plan.Scan:
			if all.keepsPastRows(n.Table) {
				return true
			}
		}
	}
	return false
}

func isTime(t column.Type) bool {
	return t.Kind == column.Timestamp || t.Kind == column.TimestampNTZ || t.Kind == column.Date
}

// usesTime reports whether an expression reads a column of input that holds a time or is computed from one.
func (all tables) usesTime(input plan.Node, e expr.Expr) bool {
	return slices.ContainsFunc(expr.Columns(nil, e), func(i int) bool {
		f := input.Schema().Fields[i]
		return expr.Holds(f.Type, isTime) || all.derivesFromTime(input, f.Name)
	})
}

// derivesFromTime reports whether a column of that name is computed from a time anywhere in a plan.
func (all tables) derivesFromTime(root plan.Node, name string) (found bool) {
	if found, ok := all.fromTime[planColumn{root, name}]; ok {
		return found
	}
	defer func() { all.fromTime[planColumn{root, name}] = found }()

	for n := range plan.All(root) {
		i := n.Schema().Ordinal(name)
		if found || i < 0 {
			continue
		}
		switch n := n.(type) {
		case *plan.Project:
			found = all.usesTime(n.Input, n.Exprs[i])
		case *plan.Aggregate:
			found = i < len(n.Keys) && all.usesTime(n.Input, n.Keys[i])
		case *plan.Scan:
			source := all.find(n.Table).Plan
			found = source != nil && all.derivesFromTime(source, name)
		}
	}
	return found
}
