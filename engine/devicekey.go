package engine

import (
	"slices"
	"strings"

	"signalbox/engine/ddl"
	"signalbox/engine/plan"
	"signalbox/engine/plan/lineage"
	"signalbox/internal/feature"
	"signalbox/internal/lists"
)

// deviceColumns names the columns of a streaming table that copy the key of a stream, and that no revision changes.
func (e *Engine) deviceColumns(r *relation) []string {
	columns := e.cat.deviceColumns(r, sameKey)
	if columns == nil && e.features().Has(feature.SharedDeviceKey) {
		columns = e.cat.deviceColumns(r, includingKey)
	}
	return columns
}

// keyMatch says when the declared key of a stream counts as another key.
type keyMatch uint8

const (
	sameKey      keyMatch = iota
	includingKey          // the declared key has all columns of the other one
)

func (m keyMatch) accepts(declared, key []string) bool {
	if m == sameKey {
		return slices.Equal(declared, key)
	}
	return !slices.ContainsFunc(key, func(name string) bool { return !slices.Contains(declared, name) })
}

// deviceColumns returns the columns of a table that copy the key of one of its streams. It tries the streams in order,
// and returns nil if the table has no key of any of them.
func (c *catalog) deviceColumns(r *relation, matches keyMatch) []string {
	for _, s := range c.streams(r.Reads, nil) {
		if len(s.Entity) == 0 {
			continue
		}
		rows := c.keyLineage(r, s.Entity, matches)
		if key := rows.Key(); key != nil && (!rows.Mixed || r.Changelog == plan.AppendOnly) {
			return lists.Map(key, func(i int) string { return r.Schema.Fields[i].Name })
		}
	}
	return nil
}

// keyLineage traces the columns of a key to the relation r, from all streams whose declared key matches.
func (c *catalog) keyLineage(r *relation, key []string, matches keyMatch) lineage.Rows {
	switch {
	case r != nil && r.Kind == ddl.KindStreaming:
		type question struct {
			key     string
			matches keyMatch
		}
		return ddl.Derived(c.Catalog, r.Relation, question{strings.Join(key, ","), matches}, func() lineage.Rows {
			return lineage.Of(r.Query.Root, func(s *plan.Scan) lineage.Rows {
				rows := c.keyLineage(c.find(s.Table), key, matches)
				rows.Retracts = false // so that ranking across devices counts as mixing them
				return rows
			})
		})
	case r == nil || !matches.accepts(r.Entity, key):
		return lineage.Rows{}
	}
	return lineage.Rows{Copies: lists.Map(key, func(name string) []int { return []int{ddl.Ordinal(r.Schema, name)} })}
}
