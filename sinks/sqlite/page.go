package sqlite

import (
	"context"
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
	place  int64  // if so, the first place that has not
}

func (c *cursor) fields(f *codec.Fields) { f.Pass(&c.id, &c.placed, &c.place) }

// page is a result of scan.page.
type page struct {
	rows *column.Batch // stored rows, in order of place or ID
	more bool          // other rows may follow
	next cursor        // if so, where
}

// page returns the first rows from a cursor on. It ends after about limit rows, but never within a place, and reads the
// partition in which it ends as far as possible.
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
	if err := s.open(ctx); err != nil {
		return page{}, err
	}

	out := page{rows: newRows(s.schema, s.wanted, 0)}
	bytes := 0
	err := s.eachStretch(func(r stretch) error {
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
