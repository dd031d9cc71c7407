package sqlite

import (
	"math"
	"slices"
	"sort"
	"sync"

	"signalbox/engine/batch"
	"signalbox/engine/column"
	"signalbox/sinks"
	"signalbox/sinks/row"
)

// changeSet holds changes to the rows of one table, from one commit or from several deltas.
//
// The string columns of its rows are not interned: a value may have several codes. They are interned once, when a chunk
// is encoded.
type changeSet struct {
	// rows are stored rows with all columns. A NULL revision marks a deletion.
	rows     *column.Batch
	revision *column.Column
	places   []int64

	// order lists the last change of each row, sorted by place and ID. The other rows are superseded.
	order []int32
	// moves is set if a change may replace a row that has another place; see table.mayMoveFrom.
	moves bool
	// urgent is set if the changes must not leave the rows that they replace in the file.
	urgent bool

	devices func() deviceOrder // computed at the first call
}

// deviceOrder is how rows sort by device.
type deviceOrder struct {
	keys  [][]int64 // see sortKeys
	count int       // the number of distinct values in the first device column
}

func (t *table) deviceOrderOf(rows *column.Batch) deviceOrder {
	devices := deviceOrder{keys: sortKeys(rows, t.devicePositions())}
	if devices.keys == nil {
		return devices
	}

	order := batch.AppendOrdinals(nil, rows.Len)
	new(sorter).sort(order, devices.keys[0])
	for ; len(order) > 0; order = order[tieLength(order, devices.keys[0]):] {
		devices.count++
	}
	return devices
}

// newChangeSet finds the last change of each row among rows, which are in log order.
func (t *table) newChangeSet(rows *column.Batch) *changeSet {
	t.convert(rows)
	c := &changeSet{rows: rows, revision: rows.Cols[t.position(row.Revision)], places: t.places(rows)}
	c.devices = sync.OnceValue(func() deviceOrder { return t.deviceOrderOf(rows) })

	// Sort by the primary key. The sort is stable, so the last of equal keys is the newest change.
	high, low := rows.Cols[idHigh].I64, rows.Cols[idLow].I64
	key := [][]int64{high, low}
	if t.byTime {
		key = [][]int64{t.keyTimes(c.places), high, low}
	}
	var s sorter
	all := batch.AppendOrdinals(nil, rows.Len)
	s.sort(all, key...)

	c.order = all[:0]
	for n, i := range all {
		if n+1 < len(all) && t.identify(rows, c.places, i) == t.identify(rows, c.places, all[n+1]) {
			c.moves = c.moves || c.places[i] != c.places[all[n+1]]
		} else {
			c.order = append(c.order, i)
		}
	}

	// The rows of one place are in order of ID already.
	s.sort(c.order, c.places)
	return c
}

// keyTimes returns places as they are in primary keys, where all rows without a time are equal.
func (t *table) keyTimes(places []int64) []int64 {
	if len(places) == 0 || slices.Min(places) >= firstTimed {
		return places
	}
	times := make([]int64, len(places))
	for i, place := range places {
		times[i] = max(place, firstTimed-1)
	}
	return times
}

// identity is the primary key of a row.
type identity struct{ high, low, time int64 }

// identify returns the primary key of row i. It needs places only if the table is keyed by time.
func (t *table) identify(rows *column.Batch, places []int64, i int32) identity {
	id := identity{high: rows.Cols[idHigh].I64[i], low: rows.Cols[idLow].I64[i]}
	if t.byTime {
		id.time = max(places[i], firstTimed-1)
	}
	return id
}

// mayMoveFrom reports whether a change with the flag moves may replace a row in a span. If the time is part of the
// primary key, only the rows without a time move, because each revision has another log index.
func (t *table) mayMoveFrom(s span) bool { return !t.byTime || !s.isTimed() }

func (c *changeSet) isDeletion(i int32) bool { return c.revision.IsNull(int(i)) }

// spanOf returns the span of some changes, which are sorted by place.
func (c *changeSet) spanOf(order []int32) span {
	if len(order) == 0 {
		return nowhere
	}
	return span{c.places[order[0]], c.places[order[len(order)-1]]}
}

// within returns the part of order, which is sorted by place, that lies in a span.
func within(order []int32, places []int64, s span) []int32 {
	order = order[sort.Search(len(order), func(n int) bool { return places[order[n]] >= s.oldest }):]
	return order[:sort.Search(len(order), func(n int) bool { return places[order[n]] > s.newest })]
}

// storedRows converts batches of one schema to stored rows, with the values that SQLite would return for them.
func (t *table) storedRows(batches []*sinks.Batch) *column.Batch {
	total := 0
	for _, b := range batches {
		total += b.Rows.Len
	}
	rows := newRows(t.schema(), nil, total)
	rows.Len = total

	revision := rows.Cols[t.position(row.Revision)]
	complete := rows.Cols[t.position(row.Complete)]
	expected := rows.Cols[t.position(row.Expected)]
	index := rows.Cols[t.position(row.Index)]
	for _, b := range batches {
		for i := range b.Rows.Len {
			appendID(rows, b.IDs[i][:])
			index.AppendI64(int64(b.Index))
			if row.Deleted(b, i) {
				revision.AppendNull()
			} else {
				revision.AppendI64(int64(b.Revisions[i]))
			}
		}
		appendAgentCounts(complete, b.Complete, b.Rows.Len)
		appendAgentCounts(expected, b.Expected, b.Rows.Len)
	}

	schema := batches[0].Rows.Schema
	for ordinal, name := range row.Names(schema) {
		to := rows.Cols[t.position(name)]
		for _, b := range batches {
			appendStored(to, schema.Fields[ordinal].Type, b.Rows.Cols[ordinal], b.Rows.Len)
		}
	}

	// Columns that only earlier definitions had are NULL.
	for _, to := range rows.Cols {
		to.AppendNulls(total - to.Len())
	}
	return rows
}

// appendAgentCounts appends the counts of n rows, or NULLs if they are unknown.
func appendAgentCounts(to *column.Column, counts []int32, n int) {
	if counts == nil {
		to.AppendNulls(n)
	}
	for _, count := range counts {
		to.AppendI64(int64(count))
	}
}

// appendStored appends the n values of src, which have type t. It skips the round trip through sqlValue and datum for
// the types that this would not change.
func appendStored(to *column.Column, t column.Type, src *column.Column, n int) {
	from := to.Len()
	switch stored := to.Type.Kind; {
	case src == nil:
		to.AppendNulls(n)
	case stored == t.Kind || stored == column.BigInt || stored == column.Double:
		appendUninterned(to, src)
	default:
		for i := range n {
			to.Append(datum(sqlValue(t, src.Datum(i)), to.Type))
		}
	}

	// SQLite has no negative zero, and only one NaN.
	for i := from; i < len(to.F64); i++ {
		if f := to.F64[i]; f == 0 {
			to.F64[i] = 0
		} else if math.IsNaN(f) {
			to.F64[i] = math.NaN()
		}
	}
}

// appendUninterned is Column.Extend without hashing or copying strings.
func appendUninterned(to, src *column.Column) {
	if to.Dict == nil || src.Dict == nil || src.Dict.Len() == 0 {
		to.Extend(src)
		return
	}

	// Take the whole dictionary of src, unless it has the strings of other rows too.
	from := to.Len()
	values := to.Dict.Values
	if first := uint32(len(values)); src.Dict.Len() <= src.Len() {
		values = append(values, src.Dict.Values...)
		for _, code := range src.Codes[:src.Len()] {
			to.Codes = append(to.Codes, first+code)
		}
	} else {
		for i := range src.Len() {
			to.Codes = append(to.Codes, uint32(len(values)))
			values = append(values, src.Str(i))
		}
	}
	to.Dict = column.DictOf(values)
	to.SetLen(len(to.Codes))

	for i := range min(src.Len(), 64*len(src.Nulls)) {
		if src.IsNull(i) {
			to.SetNull(from + i)
		}
	}
}

// appendRows appends the columns of more that to has, with appendUninterned.
func appendRows(to, more *column.Batch) {
	for at, values := range to.Cols {
		if values != nil {
			appendUninterned(values, more.Cols[at])
		}
	}
	to.Len += more.Len
}

// bytesPerRow estimates the memory that one of some rows takes.
func bytesPerRow(rows *column.Batch) int {
	const cellBytes = 8
	stringBytes := 0
	for _, c := range rows.Cols {
		if c != nil && c.Dict != nil {
			for _, v := range c.Dict.Values {
				stringBytes += len(v)
			}
		}
	}
	return cellBytes*len(rows.Cols) + stringBytes/max(1, rows.Len)
}
