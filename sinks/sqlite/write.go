package sqlite

import (
	"context"
	"database/sql"
	"fmt"
	"slices"

	"signalbox/engine"
	"signalbox/engine/column"
	"signalbox/engine/lists"
	"signalbox/sinks"
	"signalbox/sinks/row"
)

// Write stores the batches and the cursor in one transaction.
func (s *Sink) Write(ctx context.Context, batches []sinks.Batch, upTo uint64) error {
	s.mu.Lock()
	defer s.mu.Unlock()
	if err := s.ready(); err != nil {
		return err
	}
	ahead, err := s.ahead()
	if err != nil {
		return err
	}
	stored := func(b sinks.Batch) bool { return b.Index <= max(s.state.upTo, ahead[b.Table.Name]) }
	fresh := slices.DeleteFunc(slices.Clone(batches), stored)
	if len(fresh) == 0 && upTo <= s.state.upTo {
		return nil
	}
	if err := s.inTransaction(func(tx *sql.Tx) error { return s.writeAll(ctx, tx, fresh, upTo) }); err != nil {
		return err
	}
	s.state.upTo = max(s.state.upTo, upTo)
	return nil
}

func (s *Sink) writeAll(ctx context.Context, tx *sql.Tx, batches []sinks.Batch, upTo uint64) error {
	var now int64
	writers := map[string]*writer{} // by table; their statements end with the transaction
	stale := superseded(batches)
	for i := range batches {
		b := &batches[i]
		if err := ctx.Err(); err != nil {
			return err
		}
		now = max(now, b.Time)
		if b.Index > upTo {
			if err := noteAhead(tx, b); err != nil {
				return err
			}
		}
		for j := range b.Alerts {
			if err := writeAlert(tx, b.Index, &b.Alerts[j]); err != nil {
				return blame(sinks.Alerts, fmt.Errorf("alert %s: %w", b.Alerts[j].ID, err))
			}
		}
		if b.Rows == nil || b.Rows.Len == 0 {
			continue
		}
		if err := s.writeRows(tx, writers, b, stale[i]); err != nil {
			return blame(b.Table.Name, fmt.Errorf("table %s at index %d: %w", b.Table.Name, b.Index, err))
		}
	}
	for name, w := range writers {
		if err := w.compressed.flush(); err != nil {
			return blame(name, fmt.Errorf("table %s: %w", name, err))
		}
	}
	if err := s.prune(tx, now); err != nil {
		return err
	}
	_, err := tx.Exec(`INSERT OR REPLACE INTO _signalbox_cursor (id, up_to) VALUES (1, ?)`, int64(max(s.state.upTo, upTo)))
	return err
}

// writer has the statements for the rows of one definition of a table.
type writer struct {
	table          *table
	schema         *column.Schema
	insert, remove *sql.Stmt
	time           int // ordinal of the time column if it decides where a row is stored, else -1
	args           []any

	compressed *revisions
	positions  []int // of args in stored rows
	cells      []any // args by position
}

type writerKey struct {
	table  string
	schema *column.Schema
}

// superseded marks, by batch, the rows whose ID comes again later: in one transaction nobody would see them.
func superseded(batches []sinks.Batch) [][]bool {
	marks := make([][]bool, len(batches))
	later := map[writerKey]map[engine.RowID]bool{}
	for i, b := range slices.Backward(batches) {
		if b.Rows == nil || b.Table.AppendOnly {
			continue
		}
		key := writerKey{b.Table.Name, b.Rows.Schema}
		if later[key] == nil {
			later[key] = map[engine.RowID]bool{}
		}
		seen := later[key]
		marks[i] = make([]bool, len(b.IDs))
		for j, id := range slices.Backward(b.IDs) {
			marks[i][j], seen[id] = seen[id], true
		}
	}
	return marks
}

func (s *Sink) writeRows(tx *sql.Tx, writers map[string]*writer, b *sinks.Batch, stale []bool) (err error) {
	if err := row.Check(b); err != nil {
		return err
	}
	w := writers[b.Table.Name]
	if w != nil && w.schema != b.Rows.Schema {
		if err := w.compressed.flush(); err != nil {
			return err
		}
		w = nil
	}
	if w == nil {
		w, err = s.newWriter(tx, b)
		if err != nil {
			return err
		}
		writers[b.Table.Name] = w
	}
	for i := range b.Rows.Len {
		if stale != nil && stale[i] && w.time < 0 { // with another time, the later row is stored in another place
			continue
		}
		if err := w.write(b, i); err != nil {
			return fmt.Errorf("row %d (%x): %w", i, b.IDs[i], err)
		}
	}
	return nil
}

func (s *Sink) newWriter(tx *sql.Tx, b *sinks.Batch) (*writer, error) {
	target := b.Table
	target.Schema = b.Rows.Schema
	t, err := s.follow(tx, &target)
	if err != nil {
		return nil, err
	}
	w := &writer{table: t, schema: target.Schema, time: -1, compressed: newRevisions(s.chunksOf(tx, t))}
	names := row.Names(target.Schema)
	if t.byTime || len(t.partitions) > 0 {
		w.time = slices.IndexFunc(names, func(name string) bool { return sameName(name, t.time) })
	}
	names = append([]string{row.ID, row.Revision, row.Complete, row.Expected, row.Index}, names...)
	if len(t.partitions) > 0 {
		w.positions = lists.Map(names, t.position)
		w.cells = make([]any, len(t.columns)+1)
	}
	where := row.ID + " = ?"
	if t.byTime {
		where += " AND " + quote(t.time) + " = ?"
	}
	// Changes arrive once and in the order of the log: the last is the newest.
	w.insert, err = t.prepareInsert(tx, names)
	if err == nil {
		w.remove, err = tx.Prepare(fmt.Sprintf("DELETE FROM %s WHERE %s", quote(t.name), where))
	}
	return w, err
}

func (w *writer) write(b *sinks.Batch, i int) error {
	at := row.Cell(b.Rows, w.time, i)
	if p, holds := w.table.partitionAt(at.I); holds && !at.Null {
		w.revise(b, i, p, p)
		return nil
	}
	if !row.Deleted(b, i) {
		_, err := w.insert.Exec(w.values(b, i)...)
		return err
	}
	w.args = append(w.args[:0], b.IDs[i][:])
	if w.table.byTime {
		w.args = append(w.args, w.value(b, w.time, i))
	}
	result, err := w.remove.Exec(w.args...)
	if err != nil || w.table.byTime || !at.Null || len(w.table.partitions) == 0 {
		return err
	}
	removed, err := result.RowsAffected()
	if removed == 0 { // without its time, the row may be in any partition
		w.revise(b, i, 0, len(w.table.partitions)-1)
	}
	return err
}

// revise hands a change to the partitions first to last.
func (w *writer) revise(b *sinks.Batch, i, first, last int) {
	for k, v := range w.values(b, i) {
		w.cells[w.positions[k]] = v
	}
	w.compressed.add(w.cells, row.Deleted(b, i), first, last)
}

// values are the arguments of the insert statement.
func (w *writer) values(b *sinks.Batch, i int) []any {
	w.args = append(w.args[:0], b.IDs[i][:], int64(b.Revisions[i]))
	w.args = append(w.args, row.Agents(b.Complete, i, nil), row.Agents(b.Expected, i, nil), int64(b.Index))
	for c := range b.Rows.Cols {
		w.args = append(w.args, w.value(b, c, i))
	}
	return w.args
}

// value is what SQLite gets of column c in row i.
func (w *writer) value(b *sinks.Batch, c, i int) any {
	d := row.Cell(b.Rows, c, i)
	if d.Null && c == w.time && w.table.byTime {
		return "" // a primary key is never NULL
	}
	return sqlValue(b.Rows.Schema.Fields[c].Type, d)
}
