package postgres

import (
	"fmt"
	"slices"

	"github.com/jackc/pgx/v5/pgtype"

	"signalbox/sinks"
	"signalbox/sinks/row"
)

// replaceLost deletes what row i of a batch replaces; see sinks.Batch.Replaces.
func (w *writer) replaceLost(st *statements, b *sinks.Batch, i int) {
	if len(b.Replaces) == 0 || st.time < 0 || !row.NamesReading(b, i) {
		return
	}
	schema := b.Rows.Schema
	statement := "DELETE FROM " + w.sink.qualified(st.table) + " WHERE _index > $1 AND _time < $2 AND _id <> $3"
	args := []any{pgtype.UUID{Bytes: b.IDs[i], Valid: true}}
	names := columnNames(schema)
	for _, name := range append([]string{b.Table.Time}, b.Table.Device...) {
		c := schema.Ordinal(name)
		t := schema.Fields[c].Type
		args = append(args, value(t, row.Cell(b.Rows, c, i)))
		statement += fmt.Sprintf(" AND %s = $%d::%s", quote(names[c]), len(args)+2, typeOf(t))
	}
	for _, r := range b.Replaces {
		w.queue("table "+st.table+", rows from before a restore", statement,
			slices.Concat([]any{int64(r.Index), at(r.Time)}, args)...)
	}
}
