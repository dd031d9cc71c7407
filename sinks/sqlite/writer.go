package sqlite

import (
	"cmp"
	"database/sql"
	"encoding/binary"
	"fmt"
	"math"
	"slices"
	"sort"
	"strings"

	sqlite3 "modernc.org/sqlite/lib"

	"signalbox/engine"
	"signalbox/engine/column"
	"signalbox/engine/column/text"
	"signalbox/internal/lists"
	"signalbox/sinks"
	"signalbox/sinks/row"
)

// A change takes one of three ways. If a partition (see partition.go) holds its time, it revises the compressed rows
// there. A new row that is already old enough to be compressed may go straight into a new partition; see takeOld. Any
// other change inserts, replaces or deletes a plain row, which is an ordinary SQLite row.
//
// An ordinal is the index of a column in the batches, and a position is its index in stored rows (see values.go). The
// agent counts of a row are Batch.Complete and Batch.Expected.

const (
	// groupRows is how many rows one statement inserts, so that they share its fixed cost.
	groupRows = 32
	// maxGroupArgs is well below SQLite's limit on the parameters of a statement.
	maxGroupArgs = 4096
)

// writer collects the changes of one transaction to one definition of a table, and applies them in the order of the
// primary key. SQLite therefore visits each page once, however large the table is.
type writer struct {
	sink   *Sink
	tx     *sql.Tx
	native *native // the connection of tx

	table  *table
	result string         // the name of the table in its batches
	schema *column.Schema // of the batches
	names  []string       // the columns that are written: the metadata columns, and then those of schema
	time   int            // ordinal of the time column if it decides where a row is stored, else -1

	changes []change // in the order of the log, until flush sorts them

	insert, insertGroup, remove *statement
	inserts                     []change // waiting for a full group

	compressed *revisions // the changes that fall into partitions
	positions  []int      // the position of each of names in stored rows
}

// change is a row of a batch.
type change struct {
	time  int64 // the first part of the primary key; noTime if that is only the id, or the time is NULL
	id    engine.RowID
	batch *sinks.Batch
	row   int32
	order int32 // the position among the writer's changes, in log order
}

const noTime = math.MinInt64

func (c change) compareKey(o change) int {
	if c.time != o.time {
		return cmp.Compare(c.time, o.time)
	}
	if a, b := binary.BigEndian.Uint64(c.id[:]), binary.BigEndian.Uint64(o.id[:]); a != b {
		return cmp.Compare(a, b)
	}
	return cmp.Compare(binary.BigEndian.Uint64(c.id[8:]), binary.BigEndian.Uint64(o.id[8:]))
}

func (c change) deleted() bool { return row.Deleted(c.batch, int(c.row)) }

func (c change) cell(ordinal int) column.Datum { return row.Cell(c.batch.Rows, ordinal, int(c.row)) }

func (c change) failed(err error) error {
	if err == nil {
		return nil
	}
	return fmt.Errorf("at index %d, row %d (%x): %w", c.batch.Index, c.row, c.id, err)
}

func (s *Sink) newWriter(tx *sql.Tx, n *native, b *sinks.Batch) (*writer, error) {
	target := b.Table
	target.Schema = b.Rows.Schema
	t, err := s.ensureTable(tx, &target)
	if err != nil {
		return nil, err
	}

	w := &writer{sink: s, tx: tx, native: n, table: t, result: b.Table.Name, schema: target.Schema, time: -1}
	w.compressed = newRevisions(s.chunksOf(tx, t))
	names := row.Names(target.Schema)
	if t.byTime || len(t.partitions) > 0 {
		w.time = slices.IndexFunc(names, func(name string) bool { return sameName(name, t.time) })
	}
	w.names = append([]string{row.ID, row.Revision, row.Complete, row.Expected, row.Index}, names...)
	w.positions = lists.Map(w.names, t.position)

	where := row.ID + " = ?"
	if t.byTime {
		where += " AND " + quote(t.time) + " = ?"
	}
	w.insert, err = n.prepare(t.insertText(w.names, 1))
	if err == nil {
		w.remove, err = n.prepare(fmt.Sprintf("DELETE FROM %s WHERE %s", quote(t.name), where))
	}
	return w, err
}

// add collects the rows of a batch, which must stay unchanged until flush.
func (w *writer) add(b *sinks.Batch) {
	w.changes = lists.Reserve(w.changes, b.Rows.Len)
	for i := range b.Rows.Len {
		c := change{time: noTime, id: b.IDs[i], batch: b, row: int32(i), order: int32(len(w.changes))}
		if w.table.byTime {
			if at := c.cell(w.time); !at.Null {
				c.time = at.I
			}
		}
		w.changes = append(w.changes, c)
	}
}

// flush applies the changes. It must be called only once.
func (w *writer) flush() error {
	w.keepNewest()
	old := w.takeOld()

	for _, c := range w.changes {
		if err := w.write(c); err != nil {
			return err
		}
	}
	if err := w.insertWaiting(); err != nil {
		return err
	}

	if err := w.compressed.flush(); err != nil {
		return err
	}
	return w.writeOld(old)
}

// keepNewest sorts the changes by primary key, and drops those that a later change replaces, since nobody could see
// them within one transaction.
func (w *writer) keepNewest() {
	slices.SortFunc(w.changes, func(a, b change) int { return cmp.Or(a.compareKey(b), int(a.order-b.order)) })
	// In a table that is keyed by ID but has partitions, two changes of a row may have different times, and so go to
	// different places. All of them must be applied.
	if w.time >= 0 && !w.table.byTime {
		return
	}

	kept := w.changes[:0]
	for i, c := range w.changes {
		if i+1 == len(w.changes) || c.compareKey(w.changes[i+1]) != 0 {
			kept = append(kept, c)
		}
	}
	w.changes = kept
}

// takeOld removes and returns the new rows that are already due for compression, as in a backfill.
func (w *writer) takeOld() (old []change) {
	t := w.table
	if !t.byTime || !t.compresses() {
		return nil
	}

	// Allow for the time that compressionDue lets rows wait for further ones.
	gather := min(t.compressAfter, maxGather)
	before := w.sink.opt.Now().Add(-t.compressAfter - gather).UnixMicro()
	w.changes = slices.DeleteFunc(w.changes, func(c change) bool {
		if c.time < firstTime || c.time > before || c.deleted() {
			return false
		}
		_, holds := t.partitionAt(c.time)
		if !holds {
			old = append(lists.Reserve(old, 1), c)
		}
		return !holds
	})
	return old
}

// writeOld stores the rows that takeOld returned, in runs that each fit the time range of one new partition. Long runs
// become partitions at once, instead of being inserted, read and deleted again.
func (w *writer) writeOld(old []change) error {
	for len(old) > 0 {
		end := w.sink.partitionEnd(w.table, old[0].time)
		run := old[:sort.Search(len(old), func(i int) bool { return old[i].time > end })]
		direct, err := w.mayCompress(run)
		if err != nil {
			return err
		}

		done := len(run)
		if direct {
			done, err = w.compress(run)
		} else {
			err = w.insertAll(run)
		}
		if err != nil {
			return err
		}
		old = old[done:]
	}
	return nil
}

// mayCompress reports whether a run is large enough for a partition, and no plain row lies in its time range.
func (w *writer) mayCompress(run []change) (bool, error) {
	if len(run) < w.sink.sizes.chunk/8 {
		return false, nil
	}
	// Start at the end of the previous partition, because compressRows may extend that partition.
	from := run[0].time
	if next, _ := w.table.partitionAt(run[0].time); next > 0 {
		from = w.table.partitions[next-1].newest
	}

	const none = "SELECT NOT EXISTS (SELECT 1 FROM %s WHERE %s BETWEEN ? AND ?)"
	query := fmt.Sprintf(none, quote(w.table.name), quote(w.table.time))
	free := false
	err := w.tx.QueryRow(query, text.Timestamp(from), text.Timestamp(run[len(run)-1].time)).Scan(&free)
	return free, err
}

// compress stores the first rows of a run as a partition, and returns their number.
func (w *writer) compress(run []change) (int, error) {
	chunks := w.sink.chunksOf(w.tx, w.table)
	rows := newRows(chunks.schema, nil, min(len(run), w.sink.sizes.maxPartition))
	full := w.sink.sizes.fillsPartition(w.table.devicePositions())
	for i, c := range run {
		if i > 0 && c.time != run[i-1].time && full(rows) {
			break
		}
		w.appendStored(rows, c)
	}
	taken := rows.Len
	return taken, w.sink.compressRows(chunks, rows)
}

func (w *writer) insertAll(run []change) error {
	for _, c := range run {
		if err := w.insertLater(c); err != nil {
			return err
		}
	}
	return w.insertWaiting()
}

// write applies one change. It goes to a partition if one holds its time, and to the plain rows otherwise.
func (w *writer) write(c change) error {
	at := c.cell(w.time)
	if p, holds := w.table.partitionAt(at.I); holds && !at.Null {
		w.revise(c, p, p)
		return nil
	}

	if !c.deleted() {
		return w.insertLater(c)
	}

	// Waiting inserts go first, because the deletion may be for one of them.
	if err := w.insertWaiting(); err != nil {
		return err
	}

	w.remove.addBlob(c.id[:])
	if w.table.byTime {
		w.addValue(w.remove, c, w.time)
	}
	if err := w.remove.exec(); err != nil {
		return c.failed(err)
	}

	// Without its time, a row that was not plain may be in any partition.
	timeless := at.Null && !w.table.byTime
	if timeless && len(w.table.partitions) > 0 && w.remove.changedRows() == 0 {
		w.revise(c, 0, len(w.table.partitions)-1)
	}
	return nil
}

// insertLater inserts a row once there is a group of them.
func (w *writer) insertLater(c change) (err error) {
	w.inserts = append(w.inserts, c)
	group := max(1, min(groupRows, maxGroupArgs/len(w.names)))
	if len(w.inserts) < group {
		return nil
	}

	if w.insertGroup == nil {
		if w.insertGroup, err = w.native.prepare(w.table.insertText(w.names, group)); err != nil {
			return err
		}
	}

	for _, c := range w.inserts {
		w.addRow(w.insertGroup, c)
	}
	if err := w.insertGroup.exec(); err != nil {
		return fmt.Errorf("one of %d rows, beginning with that %w", group, w.inserts[0].failed(err))
	}
	w.inserts = w.inserts[:0]
	return nil
}

// insertWaiting inserts the rows of a group that is not full.
func (w *writer) insertWaiting() error {
	for _, c := range w.inserts {
		w.addRow(w.insert, c)
		if err := w.insert.exec(); err != nil {
			return c.failed(err)
		}
	}
	w.inserts = w.inserts[:0]
	return nil
}

// revise queues a change for the partitions with indexes from first to last.
func (w *writer) revise(c change, first, last int) {
	w.appendStored(w.compressed.rows, c)
	w.compressed.addLast(c.deleted(), first, last)
}

// appendStored appends a change to stored rows, as it would be read from a plain row.
func (w *writer) appendStored(rows *column.Batch, c change) {
	b := c.batch
	i := int(c.row)
	appendID(rows, c.id[:])

	// w.names begins with the ID, then has the revision, the two agent counts and the log index, and then the values.
	own := w.positions[1:5]
	values := w.positions[5:]
	rows.Cols[own[0]].AppendI64(int64(b.Revisions[i]))
	appendAgents(rows.Cols[own[1]], b.Complete, i)
	appendAgents(rows.Cols[own[2]], b.Expected, i)
	rows.Cols[own[3]].AppendI64(int64(b.Index))

	for ordinal, at := range values {
		appendStoredValue(rows.Cols[at], &w.schema.Fields[ordinal].Type, b.Rows.Cols[ordinal], i)
	}
	rows.Len++

	// Columns that only earlier definitions had are NULL.
	for _, to := range rows.Cols {
		if to.Len() < rows.Len {
			to.AppendNull()
		}
	}
}

// appendAgents appends the agent count of row i, or NULL if there are no counts.
func appendAgents(to *column.Column, counts []int32, i int) {
	if counts == nil {
		to.AppendNull()
	} else {
		to.AppendI64(int64(counts[i]))
	}
}

// addRow adds the arguments of an insert statement for a row.
func (w *writer) addRow(to *statement, c change) {
	b := c.batch
	i := int(c.row)
	to.addBlob(c.id[:])
	to.addInteger(int64(b.Revisions[i]))
	addAgents(to, b.Complete, i)
	addAgents(to, b.Expected, i)
	to.addInteger(int64(b.Index))

	for ordinal := range b.Rows.Cols {
		w.addValue(to, c, ordinal)
	}
}

// addAgents adds the agent count of row i, or NULL if there are no counts.
func addAgents(to *statement, counts []int32, i int) {
	if counts == nil {
		to.addNull()
	} else {
		to.addInteger(int64(counts[i]))
	}
}

// addValue adds the sqlValue of a column. It does not box the common types.
func (w *writer) addValue(to *statement, c change, ordinal int) {
	col := c.batch.Rows.Cols[ordinal]
	i := int(c.row)
	if col == nil || col.IsNull(i) {
		if ordinal == w.time && w.table.byTime {
			to.addText("") // A primary key is never NULL.
		} else {
			to.addNull()
		}
		return
	}

	switch t := &w.schema.Fields[ordinal].Type; {
	case t.Kind == column.BigInt:
		to.addInteger(col.I64[i])
	case t.Kind == column.Double && !math.IsNaN(col.F64[i]):
		to.addFloat(col.F64[i])
	case t.Kind == column.String:
		to.addText(col.Str(i))
	case t.Kind == column.Timestamp:
		to.addAppended(sqlite3.SQLITE_TEXT, text.AppendTimestamp(to.bytes, col.I64[i]))
	default:
		to.add(sqlValue(*t, col.Datum(i)))
	}
}

// insertText returns the statement that writes a number of rows with the named columns. The other columns become NULL.
func (t *table) insertText(names []string, rows int) string {
	values := strings.Join(slices.Repeat([]string{"(" + placeholders(len(names)) + ")"}, rows), ", ")
	const insert = "INSERT OR REPLACE INTO %s (%s) VALUES %s"
	return fmt.Sprintf(insert, quote(t.name), strings.Join(lists.Map(names, quote), ", "), values)
}
