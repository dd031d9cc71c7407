package ddl

import (
	"slices"
	"strings"

	"signalbox/engine/analyze"
	"signalbox/engine/plan"
	"signalbox/engine/plan/lineage"
	"signalbox/engine/sql"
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

// keyCopiesIn returns the columns of a FROM clause that copy the device key of a stream, whatever their names. It returns
// nil if there are none, or if the rows mix several devices.
func (s *State) keyCopiesIn(from sql.Relation, relations *Catalog, known analyze.Catalog) []string {
	all := &sql.Select{Items: []sql.SelectItem{{Expr: &sql.Star{}}}, From: from}
	read := &recordingCatalog{Catalog: known}
	q, err := analyze.Query(&sql.Query{Body: all}, s.withOptionalColumns(read),
		analyze.Options{Streaming: true, Live: true, Level: s.Level, Budget: s.budget})
	if err != nil {
		return nil
	}

	for _, stream := range relations.Dependencies(read.names()) {
		if stream.Kind != KindStream || len(stream.Entity) == 0 {
			continue
		}
		if rows := relations.keyLineageOfPlan(q.Root, stream.Entity, SameKey); rows.Key() != nil && !rows.Mixed {
			return lists.Map(rows.Key(), func(i int) string { return q.Root.Schema().Fields[i].Name })
		}
	}
	return nil
}
