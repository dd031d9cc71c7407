package postgres

import (
	"cmp"
	"context"
	"crypto/rand"
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/jackc/pgx/v5"
	"github.com/jackc/pgx/v5/pgtype"

	"signalbox/engine/alert"
	"signalbox/engine/column"
	"signalbox/engine/column/decimal"
	"signalbox/engine/column/text"
	"signalbox/sinks"
	"signalbox/sinks/row"
)

// The table _signalbox maps a key to a time. The key CLUSTER has the log time up to which all output of that cluster is
// stored. While a failing table holds that time back, the other tables are written beyond it, and each records its own
// time under CLUSTER/TABLE; see tableKey. Markers, stamps and definitions are further rows of the same table.

// Write stores the batches in one transaction. It skips those that are not newer than the stored log time, unless they
// are resent.
func (s *Sink) Write(ctx context.Context, batches []sinks.Batch, upTo uint64) error {
	if len(batches) == 0 {
		return ctx.Err()
	}

	return s.inTransaction(ctx, func(tx pgx.Tx) error {
		stored, err := s.storedTimes(ctx, tx)
		if err != nil {
			return err
		}
		if _, err := tx.Exec(ctx, isolateTables); err != nil {
			return err
		}

		for _, group := range sinks.ByTable(batches) {
			table := group[0].Table.Name
			newest := max(stored[s.cluster], stored[s.tableKey(table)])

			// Resent rows that were read before the newest write are unsafe, because one of them may have been deleted
			// since.
			outdated := func(b sinks.Batch) bool { return b.Resent && !b.HistoryOnly && b.Time < newest }
			if slices.ContainsFunc(group, outdated) {
				return errors.New("another leader has written since these rows were read")
			}

			fresh := slices.DeleteFunc(group, func(b sinks.Batch) bool { return !b.Resent && b.Time <= newest })
			if err := s.writeTable(ctx, tx, fresh); err != nil {
				return s.blame(table, err)
			}
		}

		return s.storeTimes(ctx, tx, batches, upTo)
	})
}

// writeTable sends the batches of one table separately, so that an error can be attributed to that table.
func (s *Sink) writeTable(ctx context.Context, tx pgx.Tx, batches []sinks.Batch) error {
	changes, err := row.NewestOf(batches)
	if err == nil && len(batches) > 0 && len(batches[0].Alerts) > 0 {
		err = s.checkAlertTables(ctx, tx)
	}
	if err != nil {
		return err
	}

	w := writer{sink: s, tx: tx, inserts: map[*column.Schema]*statements{}, changes: changes}
	for i := range batches {
		if err := w.add(ctx, &batches[i]); err != nil {
			return err
		}
	}
	return w.flush(ctx)
}

// tableKey returns the key of the row in _signalbox that has the log time of a table which was written beyond the
// cursor.
func (s *Sink) tableKey(table string) string { return s.cluster + "/" + row.Plain(table, maxName) }

// storedTimes returns the log times, in µs, up to which everything is stored. The keys are cluster IDs and tableKeys.
//
// It locks the cluster's row. A former leader that is still writing therefore waits here, and then finds that it has
// nothing new.
func (s *Sink) storedTimes(ctx context.Context, tx pgx.Tx) (map[string]int64, error) {
	if err := s.storeTime(ctx, tx, s.cluster, 0); err != nil { // locks the row
		return nil, err
	}

	rows, err := tx.Query(ctx, `SELECT cluster, newest FROM `+s.qualified("_signalbox"))
	if err != nil {
		return nil, err
	}
	out := map[string]int64{}
	key := ""
	newest := time.Time{}
	_, err = pgx.ForEachRow(rows, []any{&key, &newest}, func() error { out[key] = newest.UnixMicro(); return nil })
	return out, err
}

// storeTimes advances the stored log times. A batch beyond upTo advances only the time of its table. Resent and early
// batches say nothing about progress.
func (s *Sink) storeTimes(ctx context.Context, tx pgx.Tx, batches []sinks.Batch, upTo uint64) error {
	times := map[string]int64{}
	for _, b := range batches {
		if b.Resent || b.Early {
			continue
		}
		if b.Index <= upTo {
			times[s.cluster] = max(times[s.cluster], b.Time)
		} else {
			times[s.tableKey(b.Table.Name)] = b.Time - 1 // the rest of the entry may follow
		}
	}

	for key, t := range times {
		if err := s.storeTime(ctx, tx, key, t); err != nil {
			return err
		}
	}
	return nil
}

// storeTime raises the time in a row of _signalbox to t (µs), and creates the row if it is missing.
func (s *Sink) storeTime(ctx context.Context, tx pgx.Tx, key string, t int64) error {
	_, err := tx.Exec(ctx, `INSERT INTO `+s.qualified("_signalbox")+` AS t VALUES ($1, $2)
ON CONFLICT (cluster) DO UPDATE SET newest = greatest(t.newest, excluded.newest)`, key, fromMicros(t))
	return err
}

// writer collects the statements for one table in a transaction, and sends them to the server together.
type writer struct {
	sink    *Sink
	tx      pgx.Tx
	inserts map[*column.Schema]*statements // for the schemas that the table has been adapted to
	changes row.Newest                     // only the last change of each row is written

	batch pgx.Batch
	what  []string   // describes each statement of batch, for errors
	lost  []lostRows // the rows to delete after batch is sent
}

// statements are the SQL statements for the rows of one definition of a table.
type statements struct {
	table          string
	insert, remove string
	time           int // ordinal of the time column when it is part of the primary key, else -1
}

func (w *writer) queue(what, statement string, args ...any) {
	w.batch.Queue(statement, args...)
	w.what = append(w.what, what)
}

// prepareThreshold is how often a statement has to repeat to be worth the round trips of preparing it.
const prepareThreshold = 8

// prepare replaces the repeated statements of the batch by prepared ones, and returns their names by SQL text. They
// must be deallocated within the transaction, because afterwards a connection pooler may give the session to another
// client.
func (w *writer) prepare(ctx context.Context) (map[string]string, error) {
	if w.sink.config.DefaultQueryExecMode != pgx.QueryExecModeCacheDescribe { // the URL chose another mode
		return nil, nil
	}

	names := map[string]string{}
	uses := map[string]int{}
	for _, q := range w.batch.QueuedQueries {
		uses[q.SQL]++
		if uses[q.SQL] == prepareThreshold {
			name := "signalbox_" + rand.Text()
			if _, err := w.tx.Prepare(ctx, name, q.SQL); err != nil {
				return names, err
			}
			names[q.SQL] = name
		}
		q.SQL = cmp.Or(names[q.SQL], q.SQL)
	}
	return names, nil
}

// flush stores the queued rows, and deletes those that they replace.
func (w *writer) flush(ctx context.Context) error {
	if _, err := w.send(ctx); err != nil {
		return err
	}
	w.batch = pgx.Batch{}
	w.what = nil
	return w.deleteLost(ctx)
}

// send runs the queued statements, and counts the rows that they select or change.
func (w *writer) send(ctx context.Context) (rows int64, err error) {
	if len(w.what) == 0 {
		return 0, nil
	}

	prepared, err := w.prepare(ctx)
	defer func() {
		for _, name := range prepared {
			_ = w.tx.Conn().Deallocate(ctx, name) // it fails only if the connection has failed
		}
	}()
	if err != nil {
		return 0, err
	}

	results := w.tx.SendBatch(ctx, &w.batch)
	for _, what := range w.what {
		tag, err := results.Exec()
		if err != nil {
			_ = results.Close() // it repeats the error
			return 0, classify(fmt.Errorf("%s: %w", what, err))
		}
		rows += tag.RowsAffected()
	}
	return rows, results.Close()
}

// add queues the statements for the alerts and rows of a batch. At the first batch with a new schema, it adapts the
// table.
func (w *writer) add(ctx context.Context, b *sinks.Batch) error {
	for i := range b.Alerts {
		w.alert(b, &b.Alerts[i])
	}
	if b.Rows == nil || b.Rows.Len == 0 {
		return nil
	}

	st := w.inserts[b.Rows.Schema]
	if st == nil {
		t := b.Table
		t.Schema = b.Rows.Schema
		want := tableOf(&t)
		// The queued rows belong to the previous definition, so store them before the table changes.
		if err := w.flush(ctx); err != nil {
			return err
		}
		if err := w.sink.adaptTable(ctx, w.tx, want); err != nil {
			return err
		}

		st = w.sink.statements(want)
		st.time = -1
		if len(want.key) > 1 {
			st.time, _ = row.TimeColumn(&t)
		}
		w.inserts[b.Rows.Schema] = st
	}

	for i := range b.IDs {
		if last, _ := w.changes.Has(b, i); last {
			w.row(st, b, i)
			w.noteLost(st, b, i)
		}
	}
	return nil
}

// statements builds the upsert and the deletion for a table. Both leave a row alone if it has a later log time.
func (s *Sink) statements(t *table) *statements {
	var names, marks, set, where []string
	for i, f := range t.columns {
		name := quote(f.Name)
		names = append(names, name)
		// The driver caches parameter types by SQL text, so the cast makes the text change with a column's type.
		marks = append(marks, fmt.Sprintf("$%d::%s", i+1, f.Type))
		if !slices.Contains(t.key, f.Name) {
			set = append(set, name+" = excluded."+name)
		}
	}

	var key []string
	for i, name := range t.key {
		key = append(key, quote(name))
		where = append(where, fmt.Sprintf("%s = $%d", quote(name), i+2))
	}

	name := s.qualified(t.name)
	return &statements{table: t.name,
		insert: fmt.Sprintf("INSERT INTO %s AS t (%s) VALUES (%s) ON CONFLICT (%s) DO UPDATE SET %s WHERE t.%s <= excluded.%s",
			name, strings.Join(names, ", "), strings.Join(marks, ", "), strings.Join(key, ", "), strings.Join(set, ", "),
			timeColumn, timeColumn),
		remove: fmt.Sprintf("DELETE FROM %s WHERE %s <= $1 AND %s", name, timeColumn, strings.Join(where, " AND "))}
}

// row queues the upsert or the deletion of row i.
func (w *writer) row(st *statements, b *sinks.Batch, i int) {
	what := fmt.Sprintf("table %s, row %x", st.table, b.IDs[i])
	cell := func(c int) any {
		d := row.Cell(b.Rows, c, i)
		t := b.Rows.Schema.Fields[c].Type
		switch {
		case !d.Null:
			return value(t, d)
		case c == st.time:
			return pgtype.Timestamptz{InfinityModifier: pgtype.NegativeInfinity, Valid: true} // a primary key is never NULL
		}
		return nil
	}

	id := pgtype.UUID{Bytes: b.IDs[i], Valid: true}
	if row.Deleted(b, i) {
		args := []any{fromMicros(b.Time)}
		if st.time >= 0 {
			args = append(args, cell(st.time))
		}
		w.queue(what, st.remove, append(args, id)...)
		return
	}

	var args []any
	for c := range b.Rows.Schema.Fields {
		args = append(args, cell(c))
	}
	args = append(args, id, int64(b.Revisions[i]), row.Agents(b.Complete, i, nil), row.Agents(b.Expected, i, nil))
	w.queue(what, st.insert, append(args, int64(b.Index), fromMicros(b.WriteTime()))...)
}

// fromMicros converts microseconds since 1970 to a time.
func fromMicros(us int64) time.Time { return time.UnixMicro(us).UTC() }

// value converts a value that is not NULL to an argument for the driver.
func value(t column.Type, d column.Datum) any {
	switch t.Kind {
	case column.Boolean:
		return d.I != 0
	case column.TinyInt, column.SmallInt, column.Int, column.BigInt:
		return d.I
	case column.Float:
		return float32(d.F)
	case column.Double:
		return d.F
	case column.Decimal:
		return pgtype.Numeric{Int: decimal.Big(d.Dec), Exp: -int32(t.Scale), Valid: true}
	case column.Binary:
		return []byte(d.S)
	case column.Date:
		const secondsPerDay = 86400
		return time.Unix(d.I*secondsPerDay, 0).UTC()
	case column.Timestamp, column.TimestampNTZ:
		return fromMicros(d.I)
	case column.IntervalDT:
		return pgtype.Interval{Microseconds: d.I, Valid: true}
	case column.IntervalYM:
		return pgtype.Interval{Months: int32(d.I), Valid: true}
	}
	return sanitizeText(text.Of(t, d))
}

// sanitizeText replaces invalid UTF-8 and NUL characters, which PostgreSQL rejects in text.
func sanitizeText(s string) string {
	return strings.ReplaceAll(strings.ToValidUTF8(s, "\uFFFD"), "\x00", "\uFFFD")
}

// labels encodes labels as a JSON object that PostgreSQL accepts.
func labels(list []alert.Label) string {
	list = slices.Clone(list)
	for i := range list {
		list[i].Name, list[i].Value = sanitizeText(list[i].Name), sanitizeText(list[i].Value)
	}
	return row.Labels(list)
}

// alert queues a transition for alerts_history. It also queues it as the alert's current state, unless the transition
// is historical or is resent only for the history.
func (w *writer) alert(b *sinks.Batch, a *alert.Transition) {
	what := "alert " + a.ID
	group := sanitizeText(a.Group)
	rule := sanitizeText(a.Rule)
	value := sanitizeText(a.Value)
	reason := sanitizeText(a.Reason)

	w.queue(what, `INSERT INTO `+w.sink.qualified("alerts_history")+
		` VALUES ($1, $2, $3, $4, $5, $6, $7, $8, $9, $10, $11, $12, $13, $14) ON CONFLICT DO NOTHING`,
		fromMicros(a.At), a.ID, fromMicros(a.Episode), int64(a.Seq), a.Historical, group, rule, string(a.From), string(a.To), value, reason,
		labels(a.Labels), labels(a.Annotations), fromMicros(b.Time))

	if a.Historical || b.HistoryOnly {
		return
	}
	w.queue(what, `INSERT INTO `+w.sink.qualified("alerts")+
		` AS t VALUES ($1, $2, $3, $4, $5, $6, $7, $8, $9, $10, $11, $12) ON CONFLICT (id) DO UPDATE SET
seq = excluded.seq, episode = excluded.episode, rule_group = excluded.rule_group, rule = excluded.rule, `+
		`state = excluded.state, since = excluded.since, value = excluded.value,
reason = excluded.reason, labels = excluded.labels, annotations = excluded.annotations, _time = excluded._time `+
		`WHERE t._time <= excluded._time`,
		a.ID, int64(a.Seq), fromMicros(a.Episode), group, rule, string(a.To), fromMicros(a.At), value, reason,
		labels(a.Labels), labels(a.Annotations), fromMicros(b.Time))
}
