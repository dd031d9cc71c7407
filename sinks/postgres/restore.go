package postgres

import (
	"cmp"
	"context"
	"fmt"
	"slices"
	"time"

	"github.com/jackc/pgx/v5"
	"github.com/jackc/pgx/v5/pgtype"

	"signalbox/internal/condition"
	"signalbox/sinks"
	"signalbox/sinks/row"
)

// lostRows is a query for the rows that one new row replaces. Those rows come from the log that was lost in a restore;
// see sinks.Batch.Replaces.
type lostRows struct {
	table string
	from  string // the FROM and WHERE clauses
	args  []any
}

// noteLost adds to w.lost the queries for the rows that row i of a batch replaces.
func (w *writer) noteLost(st *statements, b *sinks.Batch, i int) {
	if len(b.Replaces) == 0 || st.time < 0 || !row.NamesReading(b, i) {
		return
	}

	// $1 and $2 differ for each restore, so args holds the parameters from $3 on.
	schema := b.Rows.Schema
	from := "FROM " + w.sink.qualified(st.table) + " WHERE _index > $1 AND _time < $2 AND _id <> $3"
	args := []any{pgtype.UUID{Bytes: b.IDs[i], Valid: true}}
	names := columnNames(schema)
	for _, name := range append([]string{b.Table.Time}, b.Table.Device...) {
		c := schema.Ordinal(name)
		t := schema.Fields[c].Type
		args = append(args, value(t, row.Cell(b.Rows, c, i)))
		from += fmt.Sprintf(" AND %s = $%d::%s", quote(names[c]), len(args)+2, typeOf(t))
	}

	for _, r := range b.Replaces {
		w.lost = append(w.lost, lostRows{st.table, from, slices.Concat([]any{int64(r.Index), fromMicros(r.Time)}, args)})
	}
}

// deleteLost deletes the rows that noteLost has recorded. The owner of a table of readings may forbid deletions, by a
// privilege, trigger, policy or foreign key. The new rows are then stored regardless, and a notice reports the
// duplicates.
func (w *writer) deleteLost(ctx context.Context) error {
	lost := w.lost
	w.lost = nil
	if found, err := w.runOnLostRows(ctx, w.tx, "SELECT", lost); err != nil || found == 0 {
		return err
	}

	// A savepoint keeps a forbidden DELETE from aborting the write. A policy may skip rows silently, so count what is
	// left.
	var left int64
	err := pgx.BeginFunc(ctx, w.tx, func(savepoint pgx.Tx) (err error) {
		if _, err = w.runOnLostRows(ctx, savepoint, "DELETE", lost); err == nil {
			left, err = w.runOnLostRows(ctx, savepoint, "SELECT", lost)
		}
		return err
	})

	table := lost[0].table
	why := "a policy, rule or trigger keeps them"
	known, _ := w.sink.doubled.LoadOrStore(table, &doubledRows{})
	doubled := known.(*doubledRows)
	switch {
	case hasState(err, insufficientPrivilege, integrityViolation, raisedByTrigger, notSupported, wrongObjectState):
		why = serverMessage(err)
	case err != nil:
		return err
	case left == 0:
		if w.areGone(ctx, doubled) {
			w.sink.notices.Delete(table)
		}
		return nil
	}

	notice := fmt.Sprintf("PostgreSQL table %s has some readings twice, because their rows from "+
		"before a restore cannot be deleted (%s). Allow DELETE on %s, then run signalbox refresh for those times.",
		table, why, w.sink.qualified(table))
	doubled.rows = append(doubled.rows, lost...)
	if doubled.tooMany || len(doubled.rows) > maxDoubled {
		*doubled = doubledRows{tooMany: true}
		notice += " They are too many to track, so this notice stays until you run signalbox sinks dismiss."
	}
	w.sink.notices.Store(table, condition.New(condition.RowsDoubled, "", "%s", notice).At(time.Now()))
	return nil
}

// runOnLostRows runs the queries in lost with verb, which is SELECT or DELETE. It returns the number of rows that they affect.
func (w *writer) runOnLostRows(ctx context.Context, tx pgx.Tx, verb string, lost []lostRows) (int64, error) {
	each := writer{sink: w.sink, tx: tx}
	for _, l := range lost {
		each.queue("rows from before a restore", verb+" "+l.from, l.args...)
	}
	return each.send(ctx)
}

const (
	maxDoubled      = 50_000 // how many duplicates are tracked for one table
	doubledPerCheck = 500    // how many of them areGone checks at a time
)

// doubledRows are the lost rows of a table that could not be deleted, and so duplicate their replacements.
type doubledRows struct {
	rows []lostRows
	// tooMany is set once maxDoubled was exceeded. The rows are then no longer tracked, and the notice stays.
	tooMany bool
}

// areGone reports whether all duplicates have been deleted in the meantime, and stops tracking the chunks that are
// gone. A failed check does not fail the write.
func (w *writer) areGone(ctx context.Context, d *doubledRows) bool {
	for some := range slices.Chunk(d.rows, doubledPerCheck) {
		var left int64
		err := pgx.BeginFunc(ctx, w.tx, func(savepoint pgx.Tx) (err error) {
			left, err = w.runOnLostRows(ctx, savepoint, "SELECT", some)
			return err
		})
		if err != nil || left > 0 {
			return false
		}
		d.rows = d.rows[len(some):]
	}
	d.rows = nil
	return !d.tooMany
}

// Conditions implements condition.Source.
func (s *Sink) Conditions() (list []condition.Condition) {
	for _, c := range s.notices.Range {
		list = append(list, c.(condition.Condition))
	}
	slices.SortFunc(list, func(a, b condition.Condition) int { return cmp.Compare(a.Message, b.Message) })
	return list
}
