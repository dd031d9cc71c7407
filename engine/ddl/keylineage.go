package ddl

import (
	"slices"
	"strings"

	"signalbox/engine/plan"
	"signalbox/engine/plan/lineage"
	"signalbox/internal/lists"
)

// KeyMatch says when the declared key of a stream counts as another key.
type KeyMatch uint8

// The ways in which keys can match.
const (
	SameKey      KeyMatch = iota
	IncludingKey          // the declared key has all columns of the other one
)

func (m KeyMatch) accepts(declared, key []string) bool {
	if m == SameKey {
		return slices.Equal(declared, key)
	}
	return !slices.ContainsFunc(key, func(name string) bool { return !slices.Contains(declared, name) })
}

// KeyLineage traces the columns of a key to the relation r, from all streams whose declared key matches.
func (c *Catalog) KeyLineage(r *Relation, key []string, matches KeyMatch) lineage.Rows {
	switch {
	case r != nil && r.Kind == KindStreaming:
		type question struct {
			key     string
			matches KeyMatch
		}
		return Derived(c, r, question{strings.Join(key, ","), matches}, func() lineage.Rows {
			return c.keyLineageOfPlan(r.Query.Root, key, matches)
		})
	case r == nil || !matches.accepts(r.Entity, key):
		return lineage.Rows{}
	}
	return lineage.Rows{Copies: lists.Map(key, func(name string) []int { return []int{Ordinal(r.Schema, name)} })}
}

// keyLineageOfPlan is KeyLineage for the result of a plan.
func (c *Catalog) keyLineageOfPlan(root plan.Node, key []string, matches KeyMatch) lineage.Rows {
	return lineage.Of(root, func(s *plan.Scan) lineage.Rows {
		rows := c.KeyLineage(c.Find(s.Table), key, matches)
		rows.Retracts = false // so that ranking across devices counts as mixing them
		return rows
	})
}
