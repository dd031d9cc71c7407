package engine

import (
	"signalbox/engine/ddl"
	"signalbox/engine/plan"
	"signalbox/internal/feature"
	"signalbox/internal/lists"
)

// deviceColumns names the columns of a streaming table that copy the key of a stream, and that no revision changes.
func (e *Engine) deviceColumns(r *relation) []string {
	columns := e.cat.deviceColumns(r, ddl.SameKey)
	if columns == nil && e.features().Has(feature.SharedDeviceKey) {
		columns = e.cat.deviceColumns(r, ddl.IncludingKey)
	}
	return columns
}

// deviceColumns returns the columns of a table that copy the key of one of its streams. It tries the streams in order,
// and returns nil if the table has no key of any of them.
func (c *catalog) deviceColumns(r *relation, matches ddl.KeyMatch) []string {
	for _, s := range c.streams(r.Reads, nil) {
		if len(s.Entity) == 0 {
			continue
		}
		rows := c.KeyLineage(r.Relation, s.Entity, matches)
		if key := rows.Key(); key != nil && (!rows.Mixed || r.Changelog == plan.AppendOnly) {
			return lists.Map(key, func(i int) string { return r.Schema.Fields[i].Name })
		}
	}
	return nil
}
