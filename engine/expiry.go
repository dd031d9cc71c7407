package engine

import (
	"slices"

	"signalbox/engine/column"
	"signalbox/engine/ddl"
	"signalbox/engine/plan"
	"signalbox/engine/plan/key"
	"signalbox/engine/stream"
	"signalbox/internal/lists"
)

// This file computes Changes.Expired, for tables with cassandra_table. A key expires when state_ttl or a retirement
// removes it from a table's state. The resulting deletions pass through the readers of that table like any others, so
// they are recognized by elimination: in an entry in which keys may have expired, every deletion counts as expired
// unless a filter or a purge explains it, or its key is still in the state.

// noteExpiry records whether the output of a table in this entry may follow from expired keys, either its own or those
// of an input.
func (e *Engine) noteExpiry(r *relation, res *stream.Result) {
	expires := res.Expired || slices.ContainsFunc(e.expiring, func(input *relation) bool {
		return slices.ContainsFunc(r.Reads, func(name string) bool { return e.cat.find(name) == input })
	})
	// Keys may have expired while the recomputation was postponed.
	if res.Postponed && !expires {
		hasTTL := func(x *ddl.Relation) bool { return x.Options.StateTTL != 0 }
		expires = slices.ContainsFunc(e.cat.Dependencies([]string{r.Name}), hasTTL)
	}
	if expires {
		e.expiring = append(e.expiring, r)
	}
}

// expiredRows returns Changes.Expired, which marks the deletions that are due to an expired key. filtered marks the
// rows that a WHERE or HAVING has retracted.
func (e *Engine) expiredRows(r *relation, c *Changes, filtered []bool) []bool {
	if r.Destinations.CassandraTable == "" || c.Deleted == nil || !slices.Contains(e.expiring, r) {
		return nil
	}

	expired := slices.Clone(c.Deleted)
	for i := range filtered {
		expired[i] = expired[i] && !filtered[i]
	}

	// A row whose key is still in the state has not expired either. Without ddl.ExpiringKey.Columns this cannot be
	// checked, and the plan warns about it.
	if k := e.cat.ExpiringKey(r.Relation); k.Columns != nil {
		keys := lists.Map(k.Columns, func(i int) *column.Column { return c.Rows.Cols[i] })
		for i, held := range e.cat.find(k.Table).pipe.HoldsKeys(keys) {
			expired[i] = expired[i] && !held
		}
	}

	// Neither has a row that a purge deletes.
	if p := e.purging; p != nil && p.relations[r].Key() != nil {
		for _, i := range key.Match(c.Rows, p.relations[r].Key(), p.Values) {
			expired[i] = false
		}
	}
	return expired
}

// filteredRows returns the deletions of a result that are known to come from a filter. A table that is computed as a
// whole reports all its deletions as filtered, and so do its readers.
func (e *Engine) filteredRows(r *relation, res *stream.Result) []bool {
	if r.Destinations.CassandraTable == "" || res.Whole || !slices.Contains(e.expiring, r) {
		return nil
	}
	for _, input := range e.cat.Dependencies(r.Reads) {
		if q := input.Query; q != nil && (q.Mode == plan.Complete || plan.Has[*plan.Recompute](q.Root)) {
			return nil
		}
	}
	return res.LeftOut
}
