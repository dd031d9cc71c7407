package sqlite

import (
	"context"
	"database/sql"
	"fmt"
	"strings"

	"signalbox/engine"
	"signalbox/engine/column"
	"signalbox/sinks/row"
)

// This file reads plain rows. See migrate.go for when a table has them.

// maxPartBytes bounds the strings of the plain rows that are read at once.
const maxPartBytes = 64 << 20

// plainQuery selects plain rows, which are ordinary SQLite rows.
type plainQuery struct {
	used  []bool // the columns to read, by position; both halves of the ID or neither
	where string
	args  []any
	order string // empty if any order will do
}

func (q *plainQuery) and(condition string, args ...any) {
	q.where += " AND " + condition
	q.args = append(q.args, args...)
}

// ownRows is an SQL condition that excludes rows which another program has inserted without a valid ID.
var ownRows = fmt.Sprintf("typeof(%s) = 'blob' AND length(%[1]s) = %d", row.ID, len(engine.RowID{}))

// text returns the statement for a table, and the position of each column that it selects.
func (q *plainQuery) text(t *table) (statement string, positions []int) {
	var list []string
	for i, c := range t.columns {
		if q.used[i+1] {
			list = append(list, quote(c.Name))
			positions = append(positions, i+1)
		}
	}

	statement = fmt.Sprintf("SELECT %s FROM %s WHERE %s AND %s",
		strings.Join(list, ", "), quote(t.plainName()), q.where, ownRows)
	if q.order != "" {
		statement += " ORDER BY " + q.order
	}
	return statement, positions
}

// plainReader returns the rows of a query in parts. These double in size up to partRows, so a query with LIMIT reads
// little more than it needs.
type plainReader struct {
	rows   *sql.Rows
	schema *column.Schema
	used   []bool
	cells  []any // the current row, by position
	into   []any // pointers to the cells that the query selects

	revision int // the position of that column

	limit   int  // the size of the next part
	ordered bool // the query sorts its rows
	done    bool
}

// readPlain starts a query. The caller must close the rows of the reader.
func (t *table) readPlain(ctx context.Context, tx *sql.Tx, q plainQuery, firstRows int) (*plainReader, error) {
	statement, positions := q.text(t)
	rows, err := tx.QueryContext(ctx, statement, q.args...)
	if err != nil {
		return nil, err
	}

	r := &plainReader{rows: rows, schema: t.schema(), used: q.used, revision: t.position(row.Revision), limit: firstRows}
	r.ordered = q.order != ""
	r.cells = make([]any, len(r.schema.Fields))
	for _, at := range positions {
		r.into = append(r.into, &r.cells[at])
	}
	return r, nil
}

// next returns the next part, which ends early if its strings exceed maxPartBytes. Only the last one may be empty.
func (r *plainReader) next() (*column.Batch, error) {
	part := newRows(r.schema, r.used, 0)
	for bytes := 0; part.Len < r.limit && bytes <= maxPartBytes; {
		if !r.rows.Next() {
			r.done = true
			return part, r.rows.Err()
		}
		if err := r.rows.Scan(r.into...); err != nil {
			return nil, err
		}

		// A NULL revision would mark a deletion. It occurs if another program has dropped the column.
		if r.revision >= 0 && r.cells[r.revision] == nil {
			r.cells[r.revision] = int64(1)
		}
		bytes += appendCells(part, r.cells)
	}

	if r.limit < partRows {
		r.limit *= 2
	}
	return part, nil
}

// appendCells appends a row of SQLite values, given by position with the whole ID at idLow. It returns the size of the
// row's strings in bytes.
func appendCells(rows *column.Batch, cells []any) (bytes int) {
	if rows.Cols[idLow] != nil {
		appendID(rows, cells[idLow].([]byte))
	}
	for at := idLow + 1; at < len(cells); at++ {
		if c := rows.Cols[at]; c != nil {
			d := datum(cells[at], c.Type)
			c.Append(d)
			bytes += len(d.S)
		}
	}
	rows.Len++
	return bytes
}

// placeholders returns n SQL parameters, separated by commas.
func placeholders(n int) string { return strings.TrimPrefix(strings.Repeat(", ?", n), ", ") }
