package postgres

import (
	"context"
	"fmt"
	"slices"

	"github.com/jackc/pgx/v5"
	"github.com/jackc/pgx/v5/pgtype"

	"signalbox/sinks"
	"signalbox/sinks/row"
)

// lostRows selects the rows that one new row replaces; see sinks.Batch.Replaces.
type lostRows struct {
	table string
	from  string // FROM and WHERE
	args  []any
}

// noteLost records what row i of a batch replaces.
func (w *writer) noteLost(st *statements, b *sinks.Batch, i int) {
	if len(b.Replaces) == 0 || st.time < 0 || !row.NamesReading(b, i) {
		return
	}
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
		w.lost = append(w.lost, lostRows{st.table, from, slices.Concat([]any{int64(r.Index), at(r.Time)}, args)})
	}
}

// deleteLost removes the noted rows. The owner of a table of readings may forbid deletions, by a privilege, trigger,
// policy or foreign key. The new rows are stored regardless, and a notice reports that some are doubled.
func (w *writer) deleteLost(ctx context.Context) error {
	lost := w.lost
	w.lost = nil
	run := func(tx pgx.Tx, verb string) (rows int64, err error) {
		each := writer{sink: w.sink, tx: tx}
		for _, l := range lost {
			each.queue("rows from before a restore", verb+" "+l.from, l.args...)
		}
		return each.send(ctx)
	}
	if found, err := run(w.tx, "SELECT"); err != nil || found == 0 {
		return err
	}
	var deleted int64
	err := pgx.BeginFunc(ctx, w.tx, func(savepoint pgx.Tx) (err error) {
		deleted, err = run(savepoint, "DELETE")
		return err
	})
	table, why := lost[0].table, "a policy, rule or trigger keeps them"
	switch {
	case hasState(err, insufficientPrivilege, integrityViolation, raisedByTrigger, notSupported, wrongObjectState):
		why = serverMessage(err)
	case err != nil:
		return err
	case deleted > 0:
		w.sink.notices.Delete(table)
		return nil
	}
	w.sink.notices.Store(table, fmt.Sprintf("PostgreSQL table %s has some readings twice, because their rows from "+
		"before a restore cannot be deleted (%s). Allow DELETE on %s, then run signalbox refresh for those times.",
		table, why, w.sink.qualified(table)))
	return nil
}

// Notices implements sinks.Noticer.
func (s *Sink) Notices() (notices []string) {
	for _, text := range s.notices.Range {
		notices = append(notices, text.(string))
	}
	slices.Sort(notices)
	return notices
}
