package sqlite

import (
	"context"
	"database/sql"
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"

	"signalbox/engine/column/text"
	"signalbox/internal/feature"
	"signalbox/sinks/row"
)

// This file moves plain rows into columns. A table has one of three forms, and in each a row is read from exactly one
// place:
//
//   - Below feature level 10, a row is plain unless a partition holds its place, as release 0.9.0 expects. Only tables
//     with compress_after get partitions, and there are no deltas.
//   - While it migrates, changes go to the columns. The node reads those plain rows that lie beyond layout.movedTo and
//     are not newer than layout.migratesUpTo. A change deletes its plain row, or replaces it by a newer one.
//   - Afterwards, the node reads only the columns.

// maxGather is the longest that rows which are due for compression wait for further rows, so that partitions are not
// tiny.
const maxGather = 30 * time.Minute

// SetFeatures implements sinks.Versioned. Without it, the sink uses the newest format.
func (s *Sink) SetFeatures(features func() feature.Set) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.features = features
}

// storesColumns reports whether no rollback can need plain rows any more. The caller holds s.mu.
func (s *Sink) storesColumns() bool {
	return s.features == nil || s.features().Has(feature.ColumnarResults)
}

// plainFormStep returns what a table that has not begun to migrate needs next, or nil.
func (s *Sink) plainFormStep(ctx context.Context, t *table) (step, error) {
	// The definitions say whether the plain table stays, so the migration waits for them.
	if s.storesColumns() && s.prepared {
		// migratesUpTo must separate the rows that were written before the migration from all later ones.
		if ahead, err := s.isAhead(t); err != nil || !ahead {
			return func(tx *sql.Tx, _ *native) (int, error) { return 0, s.beginMigration(tx, t) }, err
		}
	}

	old, err := s.dueForCompression(t)
	switch {
	case err != nil:
		return nil, err
	case !old.isEmpty():
		return func(tx *sql.Tx, _ *native) (int, error) { return s.compress(ctx, tx, t, old) }, nil
	case !s.compresses(t) && len(t.partitions) > 0:
		return func(tx *sql.Tx, n *native) (int, error) { return s.chunksOf(tx, t).decompress(n) }, nil
	case t.filling:
		return func(tx *sql.Tx, n *native) (int, error) { return s.fillPlain(ctx, tx, n, t) }, nil
	}
	return nil, nil
}

// isAhead reports whether a table has rows beyond the cursor.
func (s *Sink) isAhead(t *table) (bool, error) {
	ahead, err := s.ahead()
	for name := range ahead {
		if sameName(storedName(name), t.name) {
			return true, nil
		}
	}
	return false, err
}

// beginMigration sends all further changes of a table to its columns.
func (s *Sink) beginMigration(tx *sql.Tx, t *table) error {
	if err := t.addMetadataColumns(tx); err != nil {
		return err
	}

	// Rows are placed by their time, so a table from before release 0.4.0 gets its time column first.
	def := s.declared[strings.ToLower(t.name)]
	if name := row.Escape(def.EventTime.Column); t.time == "" && def.EventTime.Column != "" && t.position(name) >= 0 {
		t.time = name
		t.timeUnused = true
		if err := s.indexTime(tx, t); err != nil {
			return err
		}
	}

	// The plain layout does not record whether the time column was gained. A time in the key cannot have changed.
	t.gainedTime = t.anyKey && t.time != "" && !slices.Contains(def.Key, def.EventTime.Column)

	t.columnar = true
	t.migrating = true
	t.migratesUpTo = s.state.upTo

	// The plain table lacks the rows that were compressed.
	t.copyFor = s.wantedCopy(t)
	t.filling = t.filling || t.stored().newest >= s.copyCutoff(t)
	t.filledTo = cursor{}
	if t.copyFor == 0 {
		if err := t.endCopy(tx); err != nil {
			return err
		}
	}
	return s.register(tx, t)
}

// addMetadataColumns restores the metadata columns that another program has dropped.
func (t *table) addMetadataColumns(tx *sql.Tx) error {
	missing, _ := row.Missing(t.columns, metadataColumns(), sameName)
	for _, c := range missing {
		t.columns = append(t.columns, c)
		if _, err := tx.Exec(t.addColumn(c)); err != nil {
			return err
		}
	}
	return nil
}

// scanPlain returns a scan of only the plain rows.
func (c *chunkStore) scanPlain() *scan {
	s := scanAll(c)
	s.readsColumns = false
	return s
}

// migrate moves the next page of plain rows into the columns. Unless the plain table stays as a copy, it deletes them
// there, so that the columns can reuse their space.
func (s *Sink) migrate(ctx context.Context, tx *sql.Tx, t *table) (int, error) {
	c := s.chunksOf(tx, t)
	next, err := c.scanPlain().page(ctx, t.movedTo, s.sizes.step)
	if err != nil {
		return 0, err
	}

	changes := t.newChangeSet(next.rows)
	if t.copyFor == 0 && next.more {
		if err := t.deletePage(tx, t.movedTo, next.next); err != nil {
			return 0, err
		}
	}

	t.migrating = next.more
	t.movedTo = next.next
	return next.rows.Len, c.store(changes)
}

// deletePage deletes the plain rows of the page between two cursors.
func (t *table) deletePage(tx *sql.Tx, from, to cursor) error {
	switch {
	case to.placed && !t.byTime:
		// These rows are spread over the whole table, so each would cost a page of the file. drainPlain deletes them.
		return nil
	case to.by != "" && from.by != "":
		q := plainQuery{where: ownRows}
		q.and(quote(t.time)+" = ? AND "+row.ID+" < ?", text.Timestamp(to.place), to.idPrefix())
		return t.deletePlainWhere(tx, q)
	case from.placed:
		return t.deletePlainIn(tx, span{from.place, to.place - 1})
	case to.placed:
		return t.deletePlainIn(tx, span{firstPlace, to.place - 1})
	}

	page := plainQuery{where: t.plainTimeless()}
	page.and(row.ID+" BETWEEN ? AND ?", append([]byte{}, from.id...), to.id)
	return t.deletePlainWhere(tx, page)
}

// deletePlainIn deletes the plain rows in a span. It leaves those of years outside 0 to 9999.
func (t *table) deletePlainIn(tx *sql.Tx, places span) error {
	q := plainQuery{where: ownRows}
	q.and(t.plainBetween(places))
	return t.deletePlainWhere(tx, q)
}

func (t *table) deletePlainWhere(tx *sql.Tx, q plainQuery) error {
	_, err := tx.Exec("DELETE FROM "+quote(t.plainName())+" WHERE "+q.where, q.args...)
	return err
}

// compresses reports whether a table that has not begun to migrate moves its old rows into partitions.
func (s *Sink) compresses(t *table) bool {
	return t.compressAfter > 0 && !(s.opt.PlainCopy && s.storesColumns())
}

// dueForCompression returns the span of the plain rows that are older than compress_after. It is empty while they wait
// for further ones.
func (s *Sink) dueForCompression(t *table) (span, error) {
	if !s.compresses(t) || t.oldestIsCrowded || t.typeOf(t.time) != timestampText {
		return nowhere, nil
	}

	var oldest sql.NullString
	query := fmt.Sprintf("SELECT min(%s) FROM %s WHERE %[1]s > ? AND %[3]s", quote(t.time), quote(t.name), ownRows)
	if err := s.db.QueryRow(query, t.textAfter(firstPlace)).Scan(&oldest); err != nil || !oldest.Valid {
		return nowhere, err
	}

	old := span{parseTimestamp(oldest.String).I, s.opt.Now().Add(-t.compressAfter).UnixMicro()}
	if old.newest-old.oldest < min(t.compressAfter, maxGather).Microseconds() {
		return nowhere, nil
	}
	return old, nil
}

// compress moves the first plain rows of a span into partitions, below feature level 10.
func (s *Sink) compress(ctx context.Context, tx *sql.Tx, t *table, old span) (int, error) {
	c := s.chunksOf(tx, t)
	scan := c.scanPlain()
	scan.span = old
	next, err := scan.page(ctx, cursor{}, s.sizes.step)
	if err != nil {
		return 0, err
	}
	if next.rows.Len == 0 && next.next.by != "" {
		t.oldestIsCrowded = true
		return 0, nil
	}
	if next.rows.Len == 0 {
		return 0, errors.New("its oldest plain rows include some that another program wrote: delete those")
	}

	changes := t.newChangeSet(next.rows)
	if err := t.deletePlainIn(tx, changes.spanOf(changes.order)); err != nil {
		return 0, err
	}
	return next.rows.Len, c.addPartitions(changes, changes.order)
}

// decompress turns the oldest partition back into plain rows, below feature level 10.
func (c *chunkStore) decompress(n *native) (int, error) {
	p := c.table.partitions[0]
	rows, err := c.take(p)
	if err != nil {
		return 0, err
	}
	return p.rows, c.table.writePlain(n, rows, func(place int64) bool { return !p.hasExpired(place) })
}
