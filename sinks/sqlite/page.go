package sqlite

import (
	"cmp"
	"context"
	"encoding/binary"
	"errors"
	"math"
	"slices"

	"signalbox/engine"
	"signalbox/engine/batch"
	"signalbox/engine/column"
	"signalbox/engine/column/codec"
	"signalbox/sinks"
	"signalbox/sinks/row"
)

// This file reads a table in pages, for a caller that continues later from where it stopped: resending, the migration
// and the plain copy. A page here is a range of rows, and has nothing to do with the pages of SQLite's file.

// cursor is where a page begins. The plain rows without a time come first, in order of ID, and then all other rows in
// order of place. The zero value is the beginning.
type cursor struct {
	id     []byte // unless placed is set, the last ID that was read
	placed bool   // the plain rows without a time have been read
	place  int64  // if so, the first place that has not been read completely

	// by is set if that place is crowded, and so takes several pages. It names the column that divides the rows: the
	// first half of row.ID, or row.Index. from is its first value that has not been read.
	by   string
	from int64
}

func (c *cursor) fields(f *codec.Fields) { f.Pass(&c.id, &c.placed, &c.place, &c.by, &c.from) }

// hasPassed reports whether the cursor is within the place of a row, and beyond the first half of its ID.
func (c *cursor) hasPassed(place, high int64) bool {
	return c.by == row.ID && place == c.place && high < c.from
}

// idPrefix returns from as the first bytes of an ID; see appendID.
func (c *cursor) idPrefix() []byte {
	return binary.BigEndian.AppendUint64(nil, uint64(c.from^math.MinInt64))
}

// page is a result of scan.page.
type page struct {
	rows *column.Batch // stored rows
	more bool          // other rows may follow
	next cursor        // if so, where
}

// page returns the first rows from a cursor on. It ends after about limit rows, and reads the partition in which it
// ends as far as possible. A crowded place gets pages of its own, and the page before them may be empty.
func (s *scan) page(ctx context.Context, start cursor, limit int) (page, error) {
	defer s.close()
	s.otherTime = 0 // cursors are places

	if !start.placed && s.hasTimelessPlain() {
		reader, err := s.openTimeless(ctx, start.id, limit)
		if err != nil {
			return page{}, err
		}
		rows, err := reader.next()
		if err != nil {
			return page{}, err
		}
		if rows.Len > 0 {
			last := idAt(rows, rows.Len-1)
			return page{rows: rows, more: true, next: cursor{id: last[:]}}, nil
		}
	}

	if start.placed {
		s.oldest = max(s.oldest, start.place)
		s.resumes = true
	}
	if start.by != "" {
		return s.pageWithin(ctx, start)
	}
	if err := s.open(ctx); err != nil {
		return page{}, err
	}

	out := page{rows: newRows(s.schema, s.wanted, 0)}
	bytes := 0
	err := s.eachStretch(func(r stretch) error {
		if r.crowded {
			out.more = true
			out.next = cursor{placed: true, place: r.next, by: s.dividingColumn(), from: math.MinInt64}
			return errEnough
		}

		appendRows(out.rows, r.rows.Pick(r.order))
		bytes += len(r.order) * bytesPerRow(r.rows)
		if r.more && (out.rows.Len >= limit || bytes >= s.sink.sizes.maxBytes) {
			out.more = true
			out.next = cursor{placed: true, place: r.next}
			return errEnough
		}
		return nil
	})
	if errors.Is(err, errEnough) {
		err = nil
	}
	return out, err
}

// dividingColumn returns the column that divides a crowded place into pages. Either gives the right rows in any form of
// the table, but plain rows are sorted by ID, and the partitions of a place fill in the order of the log.
func (s *scan) dividingColumn() string {
	if s.readsPlain {
		return row.ID
	}
	return row.Index
}

// pageWithin returns the next rows of a crowded place, which are those with the lowest keys. The key of a row is its
// value in the column start.by.
func (s *scan) pageWithin(ctx context.Context, start cursor) (page, error) {
	at := s.table.position(start.by)
	if start.by == row.ID {
		at = idHigh
		s.fromID = start.idPrefix()
	}
	s.wanted[at] = true
	s.span = s.intersect(span{start.place, start.place})
	if err := s.open(ctx); err != nil {
		return page{}, err
	}

	// The last key falls whenever the page gets too large. The filter lets the scan skip chunks.
	last := int64(math.MaxInt64)
	filter := between(at, column.BigInt, start.from, last)
	filter.Nulls = start.from == math.MinInt64
	s.filters = append(s.filters, filter)

	out := page{rows: newRows(s.schema, s.wanted, 0), more: start.place < lastPlace}
	out.next = cursor{placed: true, place: start.place + 1}
	for len(s.pending) > 0 {
		reader := s.pending[0].plain
		r, err := s.loadNext()
		if err := cmp.Or(err, s.checkInterrupt()); err != nil {
			return page{}, err
		}

		keys := sortKeysOf(r.rows.Cols[at])
		order := slices.DeleteFunc(r.order, func(i int32) bool { return keys[i] < start.from || keys[i] > last })
		appendRows(out.rows, interned(r.rows, order))
		if lowest, next, isCut := s.lowestKeys(out.rows, at); isCut {
			out = page{rows: lowest, more: true, next: cursor{placed: true, place: start.place, by: start.by, from: next}}
			last = next - 1
			filter.Intervals[0].Hi = column.I64(last)
		}

		isSortedByKey := reader != nil && reader.ordered && s.fromID != nil
		if isSortedByKey && !reader.done && keys[len(keys)-1] > last {
			s.pending = slices.DeleteFunc(s.pending, func(src source) bool { return src.plain == reader })
		}
		s.recycle(r)
	}
	return out, nil
}

// lowestKeys cuts rows that are too many for a partition to about half that size. It keeps those with the lowest values
// at a position, and returns the lowest value of the others.
func (s *scan) lowestKeys(rows *column.Batch, position int) (lowest *column.Batch, next int64, isCut bool) {
	most := s.sink.sizes.mostRows(rows)
	if rows.Len <= most {
		return nil, 0, false
	}

	keys := sortKeysOf(rows.Cols[position])
	order := batch.AppendOrdinals(nil, rows.Len)
	s.sorter.sort(order, keys)
	n := wholePlaces(order, keys, max(1, most/2))
	if n == rows.Len {
		return nil, 0, false
	}
	return interned(rows, order[:n]), keys[order[n]], true
}

// pagePosition is the meaning of sinks.PageEnd.Position. A cursor fits only the stores that have the same time column
// and form.
type pagePosition struct {
	time string
	form string
	cursor
}

func (p *pagePosition) fields(f *codec.Fields) {
	// Release 0.9.0 takes the first string for a column name, and starts again if it has no such column.
	f.Pass(&p.form, &p.time)
	p.cursor.fields(f)
}

// formOf names the form of a table, which decides where its rows without a time are in the order of pages. During a
// migration, that is different on each node.
func (s *Sink) formOf(t *table) string {
	switch {
	case !t.columnar:
		return "_plain"
	case t.migrating && !t.movedTo.placed:
		return s.instance
	}
	return "_columns"
}

// StoredPage implements sinks.RowPager. Its rows are grouped by device, which suits a database that partitions by
// device.
func (s *Sink) StoredPage(p engine.Past, after uint64, position string, rows int) (end sinks.PageEnd, err error) {
	err = s.read(p, func(scan *scan, ctx context.Context) error {
		at := pagePosition{time: scan.table.time, form: s.formOf(scan.table)}
		var given pagePosition
		r := codec.NewReader([]byte(position), "position")
		given.fields(&codec.Fields{R: r})
		if r.End() == nil && given.time == at.time && given.form == at.form {
			at = given
		}

		scan.addStoredColumns(after)
		found, err := scan.page(ctx, at.cursor, rows)
		if err != nil {
			return err
		}

		if found.more {
			at.cursor = found.next
			end = sinks.PageEnd{Position: string(codec.Appended(nil, at.fields)), Time: math.MinInt64}
		}
		if found.more && at.placed && at.place > firstTimed && p.Time != "" && sameName(at.time, row.Escape(p.Time)) {
			end.Time = at.place
		}

		isUnread := func(position int) bool { return found.rows.Cols[position] == nil }
		order := batch.AppendOrdinals(nil, found.rows.Len)
		scan.sorter.sort(order, sortKeys(found.rows, slices.DeleteFunc(scan.table.devicePositions(), isUnread))...)
		return scan.emit(interned(found.rows, order))
	})
	return end, err
}

// interned is Batch.Pick for rows whose strings are not interned.
func interned(rows *column.Batch, order []int32) *column.Batch {
	out := &column.Batch{Schema: rows.Schema, Cols: make([]*column.Column, len(rows.Cols)), Len: len(order)}
	for at, values := range rows.Cols {
		if values != nil {
			out.Cols[at] = column.New(values.Type, len(order))
			gather(out.Cols[at], values, order)
		}
	}
	return out
}
