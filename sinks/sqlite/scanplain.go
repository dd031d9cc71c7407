package sqlite

import (
	"context"
	"database/sql"
	"fmt"
	"slices"

	"signalbox/engine/batch"
	"signalbox/engine/column"
	"signalbox/engine/column/text"
	"signalbox/sinks/row"
)

// This file is the part of a scan (see scan.go) that reads plain rows. The node needs them only below feature level 10,
// and until they are migrated.

// plainSpan returns the span of the scan without the places that are migrated.
func (s *scan) plainSpan() span {
	if moved := s.table.movedTo; moved.placed {
		return s.intersect(span{moved.place, lastPlace})
	}
	return s.span
}

// openPlain adds the plain rows that have a time to the pending sources.
func (s *scan) openPlain(ctx context.Context) error {
	t := s.table
	wanted := s.plainSpan()
	if s.readsPlain && s.otherTime != 0 {
		return s.openPlainByOtherTime(ctx)
	}
	if !s.readsPlain || t.time == "" || wanted.isEmpty() {
		return nil
	}

	// Years outside 0 to 9999 begin with a sign, so SQLite does not sort them by time. They are read in one part.
	unsorted := s.plainQuery()
	unsorted.and(quote(t.time)+" > '' AND "+quote(t.time)+" < ?", t.textAfter(firstPlace))
	if err := s.addPlain(ctx, unsorted, wanted, unlimited); err != nil {
		return err
	}

	sorted := s.plainQuery()
	wanted = wanted.intersect(span{firstTime, lastTime})
	if wanted.isEmpty() {
		return nil
	}
	if s.fromID != nil {
		return s.openPlainFromID(ctx, wanted)
	}
	sorted.and(t.plainBetween(wanted))
	sorted.order = s.orderBy(t.time)
	return s.addPlain(ctx, sorted, wanted, firstPart)
}

// openPlainFromID adds the plain rows of one place from scan.fromID on. SQLite can seek an ID only within one value of
// the time column, and windows with the same start may have several, so each value becomes a source.
func (s *scan) openPlainFromID(ctx context.Context, place span) error {
	t := s.table
	inPlace, after, before := t.plainBetween(place)
	nextValue := fmt.Sprintf("SELECT min(%s) FROM %s WHERE %s", quote(t.time), quote(t.plainName()), inPlace)
	for {
		var value sql.NullString
		if err := s.tx.QueryRowContext(ctx, nextValue, after, before).Scan(&value); err != nil || !value.Valid {
			return err
		}
		after = value.String

		q := s.plainQuery()
		q.and(quote(t.time)+" = ? AND "+row.ID+" >= ?", value.String, s.fromID)
		q.order = row.ID
		if err := s.addPlain(ctx, q, place, firstPart); err != nil {
			return err
		}
	}
}

// openPlainByOtherTime adds all plain rows to the pending sources. SQLite sorts them, on disk if necessary.
func (s *scan) openPlainByOtherTime(ctx context.Context) error {
	t := s.table
	q := s.plainQuery()
	if moved := t.movedTo.id; len(moved) > 0 {
		q.and("NOT ("+t.plainTimeless()+" AND "+row.ID+" <= ?)", moved)
	}

	// Until fillPlain has given all rows their converted time, they are all read and sorted in memory. A migration
	// interrupts that work.
	if s.convertsTime && (s.edited.filling || t.columnar) {
		return s.addPlain(ctx, q, everywhere, unlimited)
	}

	q.used[s.otherTime] = true
	q.order = s.orderBy(t.columnAt(s.otherTime).Name)
	return s.addPlain(ctx, q, span{firstTime, lastTime}, firstPart)
}

func (s *scan) orderBy(name string) string {
	if s.request.Backwards {
		return quote(name) + " DESC"
	}
	return quote(name)
}

func (s *scan) addPlain(ctx context.Context, q plainQuery, places span, firstRows int) error {
	reader, err := s.openReader(ctx, q, firstRows)
	if err == nil {
		s.pending = append(s.pending, source{reach: places, plain: reader})
	}
	return err
}

// openReader starts a query that scan.close ends.
func (s *scan) openReader(ctx context.Context, q plainQuery, firstRows int) (*plainReader, error) {
	reader, err := s.table.readPlain(ctx, s.tx, q, firstRows)
	if err == nil {
		s.readers = append(s.readers, reader)
	}
	return reader, err
}

// close ends the queries for plain rows.
func (s *scan) close() {
	for _, reader := range s.readers {
		_ = reader.rows.Close() // plainReader.next has reported the errors
	}
	s.readers = nil
}

// hasTimelessPlain reports whether the scan may have to read plain rows without a time. These are not read in order of
// place, for which SQLite has no index, but in order of ID.
func (s *scan) hasTimelessPlain() bool {
	return s.readsPlain && !s.table.movedTo.placed && !s.isTimed() && s.otherTime == 0
}

// openTimeless returns a reader of the plain rows without a time whose ID is above after.
func (s *scan) openTimeless(ctx context.Context, after []byte, firstRows int) (*plainReader, error) {
	q := s.plainQuery()
	q.and(s.table.plainTimeless())
	// The empty blob sorts before all IDs, and a nil slice would be NULL.
	q.and(row.ID+" > ?", append([]byte{}, slices.MaxFunc([][]byte{after, s.table.movedTo.id}, slices.Compare)...))
	q.order = row.ID
	return s.openReader(ctx, q, firstRows)
}

// emitTimeless gives the plain rows without a time to the reader.
func (s *scan) emitTimeless(ctx context.Context) error {
	if !s.hasTimelessPlain() {
		return nil
	}

	reader, err := s.openTimeless(ctx, nil, firstPart)
	for err == nil && !reader.done {
		var rows *column.Batch
		if rows, err = s.nextPlainPart(&source{plain: reader}); err == nil {
			err = s.emit(rows)
		}
	}
	return err
}

// nextPlainPart returns the next plain rows of a source. It is empty only at the end.
func (s *scan) nextPlainPart(src *source) (*column.Batch, error) {
	for {
		rows, err := src.plain.next()
		if err != nil || len(s.request.Except) == 0 {
			return rows, err
		}

		rows = rows.Pick(s.except.without(rows, batch.AppendOrdinals(nil, rows.Len)))
		if rows.Len > 0 || src.plain.done {
			return rows, nil
		}
	}
}

// plainQuery returns a query for the plain rows that pass the filters, apart from those on the time.
func (s *scan) plainQuery() plainQuery {
	t := s.table
	q := plainQuery{used: slices.Clone(s.wanted), where: "true"}
	for _, at := range append(t.placePositions(everywhere), t.tiePositions()...) {
		q.used[at] = true
	}

	// The unary plus keeps SQLite from using an index with another order.
	if t.migrating {
		q.and("coalesce(+"+row.Index+", 0) <= ?", int64(t.migratesUpTo))
	}
	for _, f := range s.filters {
		if f.Column != s.schema.Time && !f.Nulls {
			s.addCondition(&q, f)
		}
	}
	return q
}

// addCondition lets SQLite apply a filter, as far as SQLite compares values in the same way as the engine. A filter on
// integers is widened to its hull, the one range that covers all its intervals. A filter on strings is applied only if
// it lists single values.
func (s *scan) addCondition(q *plainQuery, f batch.Range) {
	field := s.schema.Fields[f.Column]
	switch field.Type.Kind {
	case column.BigInt:
		lo, hi := f.Hull()
		q.and("+"+quote(field.Name)+" BETWEEN ? AND ?", lo, hi)
	case column.Timestamp:
		// Years outside 0 to 9999 sort before all others.
		if lo, hi := f.Hull(); f.Column == s.otherTime && lo >= firstTime {
			name := "+" + quote(field.Name)
			q.and("("+name+" < '0' OR "+name+" BETWEEN ? AND ?)", text.Timestamp(min(lo, lastTime)), text.Timestamp(min(hi, lastTime)))
		}
	case column.String:
		var values []any
		for _, x := range f.Intervals {
			if x.Lo.Null || x.Hi.Null || x.Lo.S != x.Hi.S {
				return
			}
			values = append(values, x.Lo.S)
		}
		q.and("+"+quote(field.Name)+" IN ("+placeholders(len(values))+")", values...)
	}
}
