package engine

import (
	"slices"
	"strings"

	"signalbox/engine/column"
	"signalbox/engine/ddl"
	"signalbox/internal/lists"
)

// Filter returns a copy of the rows that keep accepts, without their completeness.
func (c Changes) Filter(keep func(row int) bool) Changes {
	rows := make([]int32, 0, c.Rows.Len)
	for i := range c.Rows.Len {
		if keep(i) {
			rows = append(rows, int32(i))
		}
	}
	return c.Pick(rows)
}

// IsDeleted reports whether a row is a deletion.
func (c Changes) IsDeleted(row int) bool { return c.Deleted != nil && c.Deleted[row] }

// IsExpired reports whether Expired marks a row.
func (c Changes) IsExpired(row int) bool { return row < len(c.Expired) && c.Expired[row] }

// Append adds copies of rows of the same table.
func (c *Changes) Append(more Changes) {
	if c.Rows == nil {
		c.Table, c.Rows = more.Table, column.NewBatch(more.Rows.Schema, 0)
	}

	c.Rows.Reserve(more.Rows.Len)
	c.Rows.Extend(more.Rows)
	c.IDs = append(lists.Reserve(c.IDs, len(more.IDs)), more.IDs...)
	c.Revisions = append(c.Revisions, more.Revisions...)

	if more.Expired != nil && c.Expired == nil {
		c.Expired = make([]bool, len(c.Deleted))
	}
	for i := range more.IDs {
		c.Deleted = append(c.Deleted, more.IsDeleted(i))
		if c.Expired != nil {
			c.Expired = append(c.Expired, more.IsExpired(i))
		}
	}
}

// Pick returns a copy of some rows, without their completeness.
func (c Changes) Pick(rows []int32) Changes {
	picked := Changes{
		Table:     c.Table,
		Rows:      c.Rows.Pick(rows),
		IDs:       lists.Map(rows, func(i int32) RowID { return c.IDs[i] }),
		Revisions: lists.Map(rows, func(i int32) uint32 { return c.Revisions[i] }),
		Deleted:   lists.Map(rows, func(i int32) bool { return c.IsDeleted(int(i)) }),
	}
	if c.Expired != nil {
		picked.Expired = lists.Map(rows, func(i int32) bool { return c.IsExpired(int(i)) })
	}
	return picked
}

// asDeletions turns each row into a deletion with the next revision.
func (c Changes) asDeletions() Changes {
	c.Revisions = lists.Map(c.Revisions, func(revision uint32) uint32 { return revision + 1 })
	c.Deleted = slices.Repeat([]bool{true}, c.Rows.Len)
	return c
}

// without returns the rows whose ids are not in other.
func (c Changes) without(other Changes) Changes {
	ids := idSet(other.IDs)
	return c.Filter(func(i int) bool { return !ids[c.IDs[i]] })
}

func idSet(ids []RowID) map[RowID]bool {
	set := make(map[RowID]bool, len(ids))
	for _, id := range ids {
		set[id] = true
	}
	return set
}

// resultRows returns the rows that a streaming table has in memory, least recently written first.
func (r *relation) resultRows() Changes {
	rows, ids, revisions := r.results.View().List()
	rows.Schema = r.Schema
	return Changes{Table: r.Name, Rows: rows, IDs: ids, Revisions: revisions}
}

// store applies changes that do not come from the table's own query to its rows in memory.
func (r *relation) store(c Changes) {
	r.evictedRows += r.results.Apply(c.Rows, c.IDs, c.Revisions, c.Deleted, nil)
	r.rowsVersion++
}

// adoptRows takes over the in-memory rows of the table that r continues. A new column is NULL until its row is emitted
// again.
func (r *relation) adoptRows(was *relation, edits ddl.Edits) {
	if len(edits) == 0 && ddl.SameSchema(was.Schema, r.Schema) {
		// Keep this table's eviction callback, because was may belong to a branch.
		evicted := r.results.Evicted
		*r.results = *was.results
		r.results.Evicted = evicted
		return
	}

	old := was.resultRows()
	r.results.EvictedUpTo = was.results.EvictedUpTo
	if rows, err := ddl.Conform(r.Schema, edits.Apply(old.Rows)); err == nil {
		r.results.Apply(rows, old.IDs, old.Revisions, nil, nil)
	}
}

// editsSince returns the column edits between an earlier definition of the table and this one.
func (r *relation) editsSince(was *relation) ddl.Edits { return r.Edits.After(was.Edits.Version()) }

// inherits reports whether a column has values in the rows of an earlier definition.
func (r *relation) inherits(was *relation, name string) bool {
	return slices.ContainsFunc(was.Schema.Fields, func(f column.Field) bool {
		return name != "" && strings.EqualFold(r.editsSince(was).Successor(f.Name), name)
	})
}
