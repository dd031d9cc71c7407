package deliver

import (
	"cmp"
	"context"
	"errors"
	"math"
	"slices"

	"signalbox/core/fsm/outbox"
	"signalbox/core/history/rowdiff"
	"signalbox/engine"
	"signalbox/engine/column"
	"signalbox/sinks"
	"signalbox/sinks/row"
)

// maxNewestKeys bounds the memory of newestRows. For a key beyond that limit, any of its rows may end up stored.
const maxNewestKeys = 1 << 20

// newestRows makes resending store only the newest of the rows that share a primary key in a user's table. Resent rows
// all have the same write timestamp, so the database cannot choose among them. With cassandra_nulls 'skip', each cell
// comes from the newest row that has a value for it.
//
// A slot is what rows compete for: a whole primary key, or one of its cells.
//
// A newestRows lasts for one span. Like a page, it is valid only while observe sees every change. The goroutine of the
// first page fills stored, which the worker reads once that page is ready. A nil *newestRows lets all rows pass.
type newestRows struct {
	// These identify the span for which it was made.
	gap         uint64
	definitions int
	table       sinks.Table
	from        int64 // where the span begins

	// key is the primary key of the user's table. It is nil if no two rows can share a key.
	key []sinks.KeyColumn

	stored map[uint64]rowVersion // the newest row of each slot in results.db; nil until read has run
	live   map[uint64]rowVersion // the newest row of each slot in the live output since then
}

type rowVersion struct {
	time  int64 // event time
	index uint64
	id    engine.RowID
}

// keepNewer records v for a slot unless the slot has a newer row. In a tie, the later call wins.
func keepNewer(newest map[uint64]rowVersion, key uint64, v rowVersion) {
	old, known := newest[key]
	isNewer := known && cmp.Or(cmp.Compare(v.time, old.time), cmp.Compare(v.index, old.index)) >= 0
	if isNewer || (!known && len(newest) < maxNewestKeys) {
		newest[key] = v
	}
}

// slotOf returns the slot for one cell under a hashed primary key, or for the whole key if ordinal is wholeRow.
func slotOf(key uint64, ordinal int) uint64 { return key + uint64(ordinal+1) }

// wholeRow stands for an ordinal in slotOf.
const wholeRow = -1

// isOwnSlot reports whether a column's value can come from another row than the newest.
func (n *newestRows) isOwnSlot(name string) bool {
	inKey := func(k sinks.KeyColumn) bool { return k.Name == name }
	return n.table.Destinations.SkipNulls && !slices.ContainsFunc(n.key, inKey)
}

// note enters a row under each slot that it writes.
func (n *newestRows) note(newest map[uint64]rowVersion, rows *column.Batch, i int, key uint64, v rowVersion) {
	keepNewer(newest, slotOf(key, wholeRow), v)
	for c, f := range n.table.Schema.Fields {
		if n.isOwnSlot(f.Name) && !row.Cell(rows, rows.Schema.Ordinal(f.Name), i).Null {
			keepNewer(newest, slotOf(key, c), v)
		}
	}
}

// prepareNewest sets db.newest for the span of a page.
func (db *databaseDriver) prepareNewest(ctx context.Context, r *resending) error {
	if n := db.newest; n != nil && n.gap == r.gap.ID && n.definitions == r.definitions {
		if n.table.Name == r.table.Name && n.from <= r.span.From {
			return nil
		}
	}

	db.newest = nil
	if db.sink.KeyReader == nil || !db.sink.WritesUserTable(&r.table) {
		return nil
	}
	key, err := db.sink.KeyReader.PrimaryKey(ctx, r.table)
	if err != nil && !errors.Is(err, sinks.ErrMismatch) { // the write will report a mismatch
		return err
	}

	db.newest = &newestRows{gap: r.gap.ID, definitions: r.definitions, table: r.table, from: r.span.From,
		live: map[uint64]rowVersion{}}
	if key.Shared {
		db.newest.key = key.Columns
	}
	return nil
}

// read fills n.stored by scanning the table once. It also scans beyond the end of the span, where the newest row of a
// key may lie.
func (n *newestRows) read(ctx context.Context, store sinks.RowStore) error {
	if n == nil || n.key == nil || n.stored != nil {
		return nil
	}

	n.stored = map[uint64]rowVersion{}
	spanOrdinal, time := outbox.TimeColumns(&n.table)
	width := len(n.table.Schema.Fields)
	ask := engine.Past{Table: n.table.Name, Schema: n.table.Schema, Edits: n.table.Edits,
		From: math.MinInt64, To: math.MaxInt64, Interrupt: ctx.Err}
	if spanOrdinal >= 0 {
		ask.Time = n.table.Time
		ask.From = n.from
	}

	ask.Use = func(part *column.Batch, ids []engine.RowID) bool {
		rows := &column.Batch{Schema: n.table.Schema, Cols: part.Cols[:width], Len: part.Len}
		for i, key := range rowdiff.Keys(rows, n.key) {
			index := uint64(part.Cols[width+sinks.StoredIndex].I64[i])
			n.note(n.stored, rows, i, key, rowVersion{eventTime(rows, time, i), index, ids[i]})
		}
		return true
	}
	return ask.Read(func(ask engine.Past) error { return store.StoredRows(ask, 0) })
}

// concerns reports whether the rows of a batch go to the table with the shared keys.
func (n *newestRows) concerns(b *sinks.Batch) bool {
	if n == nil || n.key == nil || b.Table.Name != n.table.Name {
		return false
	}
	return b.Table.Destinations.CassandraTable == n.table.Destinations.CassandraTable
}

// observe records live rows, which older resent rows must not overwrite.
func (n *newestRows) observe(b *sinks.Batch) {
	if !n.concerns(b) {
		return
	}
	_, time := outbox.TimeColumns(&b.Table)
	for i, key := range rowdiff.Keys(b.Rows, n.key) {
		if !b.Deleted[i] {
			n.note(n.live, b.Rows, i, key, rowVersion{eventTime(b.Rows, time, i), b.Index, b.IDs[i]})
		}
	}
}

// dropOutdated leaves out the resent rows whose key has a newer one.
func (n *newestRows) dropOutdated(batches []sinks.Batch) (out []sinks.Batch) {
	for _, b := range batches {
		if !n.concerns(&b) {
			out = append(out, b)
			continue
		}

		keys := rowdiff.Keys(b.Rows, n.key)
		isKept := make([]bool, len(keys))
		for i, key := range keys {
			isKept[i] = n.wins(slotOf(key, wholeRow), b.IDs[i])
		}
		if n.table.Destinations.SkipNulls {
			b.Rows = n.newestCells(&b, keys, isKept)
		}
		out = appendRows(out, b, func(i int) bool { return isKept[i] })
	}
	return out
}

// wins reports whether a stored row is the newest for a slot. Every row wins a slot that is not tracked.
func (n *newestRows) wins(slot uint64, id engine.RowID) bool {
	newest, known := n.stored[slot]
	live, written := n.live[slot]
	outdated := written && live.time >= newest.time
	return !known || (newest.id == id && !outdated)
}

// newestCells copies the rows of a batch, with NULL in each cell for which a newer value exists. It sets isKept for the
// rows that win a cell.
func (n *newestRows) newestCells(b *sinks.Batch, keys []uint64, isKept []bool) *column.Batch {
	rows := column.NewBatch(n.table.Schema, len(keys))
	values := make([]column.Datum, len(n.table.Schema.Fields))
	for i, key := range keys {
		for c, f := range n.table.Schema.Fields {
			values[c] = row.Cell(b.Rows, c, i)
			switch {
			case values[c].Null || !n.isOwnSlot(f.Name):
			case n.wins(slotOf(key, c), b.IDs[i]):
				isKept[i] = true
			default:
				values[c] = column.NullDatum
			}
		}
		rows.AppendRow(values...)
	}
	return rows
}
