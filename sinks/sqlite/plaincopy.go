package sqlite

import (
	"context"
	"database/sql"
	"fmt"
	"math"
	"strings"
	"time"

	"signalbox/sinks/row"
)

// From feature level 10 on, a plain table is only a copy for other programs. It changes in the same transaction as the
// columns. While it is first filled, and while it is emptied, it has a hidden name, so that no program reads a part for
// the whole.

// plainState says whether a result table has a plain table, and under which name.
type plainState uint8

const (
	plainVisible plainState = iota // under the name of the result table, as always below feature level 10
	plainHidden                    // under that name after hiddenPrefix
	plainAbsent
)

const hiddenPrefix = "_signalbox_plain_"

// forever is the value of layout.copyFor for a complete copy.
const forever time.Duration = math.MaxInt64

// trimEvery is how often old rows are deleted from a copy, unless it keeps them for less.
const trimEvery = time.Minute

func (t *table) plainName() string {
	if t.plain == plainHidden {
		return hiddenPrefix + t.name
	}
	return t.name
}

// wantedCopy returns the value that layout.copyFor should have.
func (s *Sink) wantedCopy(t *table) time.Duration {
	if s.opt.PlainCopy || t.compressAfter < 0 {
		return forever
	}
	return t.compressAfter
}

// copyCutoff returns the oldest time that the copy keeps.
func (s *Sink) copyCutoff(t *table) int64 {
	if t.copyFor == forever {
		return firstTimed
	}
	return s.opt.Now().Add(-t.copyFor).UnixMicro()
}

// belongsInPlain returns the test of whether the plain table gets a new row.
func (s *Sink) belongsInPlain(t *table) func(place int64) bool {
	if !t.columnar {
		return func(place int64) bool {
			_, held := t.partitionAt(place)
			return !held
		}
	}

	cutoff := s.copyCutoff(t)
	return func(place int64) bool { return t.copyFor > 0 && (place >= cutoff || place < firstTimed) }
}

// createPlain creates an empty plain table.
func (s *Sink) createPlain(tx *sql.Tx, t *table, as plainState) error {
	var columns strings.Builder
	for _, f := range t.columns {
		fmt.Fprintf(&columns, "%s %s, ", quote(f.Name), f.Type)
	}

	// A hidden table is left over if another program has removed the result table from _signalbox_tables.
	t.plain = as
	_, err := tx.Exec(fmt.Sprintf("DROP TABLE IF EXISTS %s; CREATE TABLE %s (%sPRIMARY KEY (%s)) WITHOUT ROWID",
		quote(hiddenPrefix+t.name), quote(t.plainName()), columns.String(), t.key()))
	if err != nil {
		return err
	}
	return s.indexTime(tx, t)
}

// renamePlain hides or shows the plain table.
func (t *table) renamePlain(tx *sql.Tx, as plainState) error {
	if t.plain == as {
		return nil
	}
	from := t.plainName()
	t.plain = as
	_, err := tx.Exec(fmt.Sprintf("ALTER TABLE %s RENAME TO %s", quote(from), quote(t.plainName())))
	return err
}

// endCopy hides a plain table that is not wanted. Later steps empty and drop it.
func (t *table) endCopy(tx *sql.Tx) error {
	t.copyFor = 0
	t.filling = false
	return t.renamePlain(tx, plainHidden)
}

// isDraining reports whether the plain table only waits to be emptied and dropped.
func (t *table) isDraining() bool {
	return !t.hasUnmovedRows() && t.plain != plainAbsent && t.copyFor == 0
}

// copyStep returns what the plain copy of a migrated table needs next, or nil.
func (s *Sink) copyStep(ctx context.Context, t *table) step {
	wanted := s.wantedCopy(t)
	sinceTrim := s.opt.Now().Sub(t.trimmedAt).Abs()
	switch {
	case t.isDraining():
		return func(tx *sql.Tx, _ *native) (int, error) { return s.drainPlain(tx, t) }
	case t.copyFor != wanted:
		return func(tx *sql.Tx, _ *native) (int, error) { return 0, s.resizeCopy(tx, t, wanted) }
	case t.copyFor == 0:
		return nil
	case t.filling:
		return func(tx *sql.Tx, n *native) (int, error) { return s.fillPlain(ctx, tx, n, t) }
	case t.copyFor != forever && sinceTrim >= min(t.copyFor, trimEvery):
		return func(tx *sql.Tx, _ *native) (int, error) { return s.trimCopy(tx, t) }
	}
	return nil
}

// resizeCopy begins a copy, or changes for how long it keeps rows.
func (s *Sink) resizeCopy(tx *sql.Tx, t *table, copyFor time.Duration) error {
	if copyFor > t.copyFor {
		t.filling = true
		t.filledTo = cursor{}
	}
	t.copyFor = copyFor
	t.trimmedAt = time.Time{}

	if t.plain == plainAbsent {
		return s.createPlain(tx, t, plainHidden)
	}
	return nil
}

// fillPlain writes the next page of rows to the plain table, and shows the table after the last one. It also gives the
// plain rows their converted values after a column edit.
func (s *Sink) fillPlain(ctx context.Context, tx *sql.Tx, n *native, t *table) (int, error) {
	from := t.filledTo
	if cutoff := s.copyCutoff(t); t.columnar && from.placed && (span{firstTimed, cutoff - 1}).holds(from.place) {
		from = cursor{placed: true, place: cutoff}
	}
	next, err := scanAll(s.chunksOf(tx, t)).page(ctx, from, s.sizes.step/fillShare)
	if err != nil {
		return 0, err
	}
	if err := t.writePlain(n, t.newChangeSet(next.rows), s.belongsInPlain(t)); err != nil {
		return 0, err
	}

	t.filling = next.more
	t.filledTo = next.next
	if !t.filling {
		err = t.renamePlain(tx, plainVisible)
	}
	return fillShare * next.rows.Len, err
}

// fillShare is how many rows can be written in columns with the effort of one plain row.
const fillShare = 4

// trimCopy deletes some of the rows that are too old for the copy.
func (s *Sink) trimCopy(tx *sql.Tx, t *table) (int, error) {
	deleted, err := t.deletePlainBefore(tx, s.copyCutoff(t), s.sizes.step)
	if deleted < s.sizes.step {
		t.trimmedAt = s.opt.Now()
	}
	return deleted, err
}

// drainPlain deletes some rows of a hidden table, and drops it once it is empty. Dropping it at once could take minutes.
func (s *Sink) drainPlain(tx *sql.Tx, t *table) (int, error) {
	// With an index on the time, either that or the table would be changed in random order.
	var index string
	const find = `SELECT coalesce(max(name), '') FROM pragma_index_list(?) WHERE name GLOB '_time_*'`
	if err := tx.QueryRow(find, t.plainName()).Scan(&index); err != nil {
		return 0, err
	}
	if index != "" {
		_, err := tx.Exec("DROP INDEX " + quote(index))
		return s.sizes.step, err
	}

	deleted, err := t.deletePlainRows(tx, plainQuery{where: "true"}, s.sizes.step)
	if err != nil || deleted > 0 {
		return deleted, err
	}

	_, err = tx.Exec("DROP TABLE " + quote(t.plainName()))
	t.plain = plainAbsent
	return 0, err
}

// deletePlainBefore deletes at most limit plain rows from before a time, and returns their number.
func (t *table) deletePlainBefore(tx *sql.Tx, before int64, limit int) (int, error) {
	// Years before 0 begin with a minus, which sorts before the digits. Those after 9999 begin with a plus, which sorts
	// before both.
	old := plainQuery{where: quote(t.time) + " > ? AND " + quote(t.time) + " < ?"}
	old.args = []any{t.timePrefix() + "-", t.textAfter(before - 1)}
	return t.deletePlainRows(tx, old, limit)
}

// deletePlainRows deletes at most limit of the plain rows that a query selects, and returns their number.
func (t *table) deletePlainRows(tx *sql.Tx, q plainQuery, limit int) (int, error) {
	const remove = "DELETE FROM %s WHERE (%s) IN (SELECT %[2]s FROM %[1]s WHERE %[3]s LIMIT ?)"
	result, err := tx.Exec(fmt.Sprintf(remove, quote(t.plainName()), t.key(), q.where), append(q.args, limit)...)
	if err != nil {
		return 0, err
	}
	deleted, err := result.RowsAffected()
	return int(deleted), err
}

// plainBetween returns an SQL condition for the plain rows in a span, among those of the years 0 to 9999.
func (t *table) plainBetween(s span) (condition string, after, before any) {
	return quote(t.time) + " > ? AND " + quote(t.time) + " < ?", t.textAfter(max(s.oldest, firstTime) - 1), t.textAfter(s.newest)
}

// plainTimeless returns an SQL condition for the plain rows without a time.
func (t *table) plainTimeless() string {
	switch {
	case t.time == "":
		return "true"
	case t.byTime:
		return quote(t.time) + " = ''"
	}
	return quote(t.time) + " IS NULL"
}

// key returns the columns of the primary key as SQL.
func (t *table) key() string {
	if t.byTime {
		return quote(t.time) + ", " + row.ID
	}
	return row.ID
}
