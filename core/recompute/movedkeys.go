package recompute

import (
	"slices"

	"signalbox/engine"
	"signalbox/engine/ddl"
	"signalbox/engine/plan"
)

// MovesKeys reports whether an edit may give the rows of a table other values in the given key columns. A row that
// keeps its ID is then not deleted under its former key.
func MovesKeys(p *engine.Plan, table string, key []string) bool {
	return slices.ContainsFunc(p.Next.Dependencies([]string{table}), func(is *ddl.Relation) bool {
		was := p.Was.Find(is.Name)
		if was == nil || was.Query == nil || is.Query == nil {
			return false
		}

		before := plan.Expressions(was.Query.Root, nil)
		after := plan.Expressions(is.Query.Root, nil)
		for i, f := range is.Schema.Fields {
			mayBeKey := is.Name != table || slices.Contains(key, f.Name)
			if old := ddl.Ordinal(was.Schema, f.Name); mayBeKey && old >= 0 && before[old] != after[i] {
				return true
			}
		}
		return false
	})
}
