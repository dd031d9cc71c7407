package sqlite

import (
	"bytes"
	"cmp"
	"context"
	"errors"
	"fmt"
	"math"
	"slices"

	"signalbox/engine"
	"signalbox/engine/batch"
	"signalbox/engine/column"
	"signalbox/engine/column/codec"
	"signalbox/engine/column/text"
	"signalbox/sinks"
	"signalbox/sinks/row"
)

// This file reads a table in pages, for a caller that continues later from where it stopped. A page here is a range of
// rows, and has nothing to do with the pages of SQLite's file. It has the plain and the compressed rows (see
// partition.go) whose keys are after its start, up to and including its end. Rows without a time come first.

// pageKey is a position among the plain and compressed rows of a table, which are paged in order of time and ID. Its
// encoding is sinks.PageEnd.Position.
type pageKey struct {
	column string // name of the time column; empty if the rows are paged by ID alone
	text   string // the time as SQLite stores it
	time   int64  // µs; math.MinInt64 for NULL, and for text that sorts before all ordinary times
	id     []byte // an empty ID is before all rows of that time
}

func (k *pageKey) fields(f *codec.Fields) { f.Pass(&k.column, &k.text, &k.time, &k.id) }

// StoredPage implements sinks.RowPager. A page ends after the given number of plain rows, or with a compressed
// partition. Its rows are grouped by device, which suits a database that partitions by device.
func (s *Sink) StoredPage(p engine.Past, after uint64, position string, rows int) (end sinks.PageEnd, err error) {
	err = s.read(p, func(scan *scan, ctx context.Context) error {
		scan.addStoredColumns(after)
		last, more, err := scan.page(ctx, scan.pageStart(position), rows)
		if more {
			end = sinks.PageEnd{Position: string(codec.Appended(nil, last.fields)), Time: math.MinInt64}
		}
		if more && p.Time != "" && sameName(last.column, row.Escape(p.Time)) {
			end.Time = last.time
		}
		return err
	})
	return end, err
}

// pageStart decodes a position. It returns the start of the scan if the position is empty, invalid or for another time
// column.
func (s *scan) pageStart(position string) pageKey {
	first := pageKey{time: math.MinInt64, id: []byte{}}
	if s.table.byTime || s.table.compresses() || len(s.table.partitions) > 0 {
		first.column = s.table.time
	}

	// Skip to s.from, unless the range includes years after 9999, whose text sorts first.
	beyond := s.to > lastTime && s.to != math.MaxInt64
	if first.column != "" && !beyond {
		first.text = timeBound(s.from, "")
	}

	var k pageKey
	r := codec.NewReader([]byte(position), "position")
	k.fields(&codec.Fields{R: r})
	if r.End() != nil || k.column != first.column {
		return first
	}
	return k
}

// page emits one page of the rows after start. It returns the key that it has reached, and whether more rows may
// follow.
func (s *scan) page(ctx context.Context, start pageKey, limit int) (end pageKey, more bool, err error) {
	// afterAll sorts after every row ID. Partitions that end at or before start are done.
	afterAll := bytes.Repeat([]byte{0xff}, len(engine.RowID{})+1)
	s.pending = slices.DeleteFunc(s.pending, func(p partition) bool { return start.compare(p.newest, afterAll) >= 0 })

	// The page ends at the latest with the rows that have no time, with the next partition, or with the scan's time
	// range.
	end = pageKey{start.column, timeBound(s.to, "~"), s.to, afterAll}
	if s.isAmongNulls(start) {
		end = pageKey{start.column, "", math.MinInt64, afterAll}
		more = true
	} else if len(s.pending) > 0 {
		more = true
		end.time = s.pending[0].newest
		end.text = text.Timestamp(end.time)
	}

	// Read the plain rows. If there are more than the limit, the page ends earlier.
	var plain *column.Batch
	full := func(part *column.Batch) bool { return plain != nil || part.Len >= limit }
	err = s.table.readPlain(ctx, s.tx, s.pageQuery(start, end), full, func(part *column.Batch) bool {
		if plain == nil {
			plain = part
			return true
		}
		// A second part only shows that there are more rows.
		end = s.lastKey(plain, start.column)
		more = true
		return false
	})

	// A page that does not advance would be repeated for ever.
	if err == nil && more && cmp.Or(cmp.Compare(end.text, start.text), bytes.Compare(end.id, start.id)) <= 0 {
		err = errors.New("a row has a time that Signalbox did not write: correct or delete it")
	}
	if err == nil {
		err = s.emit(plain.Pick(sortedBy(plain, s.table.devicePositions())))
	}

	// Add the rows of the next partition that fall within the page.
	if err != nil || len(s.pending) == 0 || s.pending[0].oldest > end.time {
		return end, more, err
	}
	if err := s.collectPartition(); err != nil {
		return end, more, err
	}

	rows := s.buffers.rows
	inPage := slices.DeleteFunc(batch.AppendOrdinals(nil, rows.Len), func(i int32) bool {
		time, id := rows.Cols[s.schema.Time].I64[i], idAt(rows, int(i))
		return start.compare(time, id[:]) >= 0 || end.compare(time, id[:]) < 0
	})
	return end, more, s.emit(rows.Pick(inPage))
}

// isAmongNulls reports whether rows without a time may follow a key. Such rows come first, and need a separate query if
// the time is not part of the primary key.
//
// A key with an empty text is among those rows, unless its ID is longer than a row ID. That is afterAll, with which
// scan.page ends their last page.
func (s *scan) isAmongNulls(k pageKey) bool {
	return k.column != "" && !s.table.byTime && k.text == "" && len(k.id) <= len(engine.RowID{})
}

func (k *pageKey) compare(time int64, id []byte) int {
	return cmp.Or(cmp.Compare(k.time, time), bytes.Compare(k.id, id))
}

// pageQuery selects the plain rows after start, up to the time of end. It has no condition that could make SQLite
// prefer an index with another order.
func (s *scan) pageQuery(start, end pageKey) plainQuery {
	q := plainQuery{used: slices.Clone(s.wanted), where: "true", order: row.ID}
	if time := quote(start.column); s.isAmongNulls(start) {
		q.used[s.schema.Time] = true
		q.and(time+" IS NULL AND "+row.ID+" > ?", start.id)
	} else if start.column != "" {
		q.used[s.schema.Time] = true
		q.order = time + ", " + row.ID
		q.and(fmt.Sprintf("(%s) > (?, ?) AND %s <= ?", q.order, time), start.text, start.id, end.text)
	} else {
		q.and(row.ID+" > ?", start.id)
	}

	for _, at := range s.table.devicePositions() {
		q.used[at] = true
	}
	for _, f := range s.filters {
		if lo, hi := f.Hull(); f.Column == s.table.position(row.Index) {
			// The unary plus keeps SQLite from using an index on this column.
			q.and("+"+row.Index+" BETWEEN ? AND ?", lo, hi)
		}
	}
	return q
}

// lastKey returns the key of the last of some rows.
func (s *scan) lastKey(rows *column.Batch, timeColumn string) pageKey {
	i := rows.Len - 1
	id := idAt(rows, i)
	k := pageKey{time: math.MinInt64, id: id[:]}
	if timeColumn == "" {
		return k
	}
	k.column = timeColumn
	k.text, _ = s.table.plainValue(rows, s.schema.Time, i).(string)
	if d := rows.Cols[s.schema.Time].Datum(i); !d.Null && timeBound(d.I, "") != "" {
		k.time = d.I
	}
	return k
}
