package sqlite

import (
	"fmt"
	"math"
	"slices"
	"strings"

	sqlite3 "modernc.org/sqlite/lib"

	"signalbox/engine/column"
	"signalbox/engine/column/text"
	"signalbox/internal/lists"
	"signalbox/sinks/row"
)

const (
	// groupRows is how many rows one statement inserts, so that they share its fixed cost.
	groupRows = 32
	// maxGroupArgs is well below SQLite's limit on the parameters of a statement.
	maxGroupArgs = 4096
)

// writePlain applies changes to the plain table. It stores the rows whose place belongs there, and deletes the others.
// It goes in the order of the primary key, so SQLite visits each page once, however large the table is.
func (t *table) writePlain(n *native, changes *changeSet, belongs func(place int64) bool) error {
	order := changes.order
	if !t.byTime {
		order = slices.Clone(order)
		new(sorter).sort(order, sortKeys(changes.rows, []int{idHigh, idLow})...)
	}

	var inserted, deleted []int32
	for _, i := range order {
		if !changes.isDeletion(i) && belongs(changes.places[i]) {
			inserted = append(inserted, i)
		} else {
			deleted = append(deleted, i)
		}
	}

	if err := t.deletePlain(n, changes.rows, deleted); err != nil {
		return err
	}
	group := max(1, min(groupRows, maxGroupArgs/len(t.columns)))
	grouped := len(inserted) - len(inserted)%group
	if err := t.insertPlain(n, changes.rows, inserted[:grouped], group); err != nil {
		return err
	}
	return t.insertPlain(n, changes.rows, inserted[grouped:], 1)
}

func (t *table) deletePlain(n *native, rows *column.Batch, order []int32) error {
	if len(order) == 0 {
		return nil
	}

	query := fmt.Sprintf("DELETE FROM %s WHERE %s = ?", quote(t.plainName()), row.ID)
	if t.byTime {
		query += " AND " + quote(t.time) + " = ?"
	}
	remove, err := n.prepare(query)
	if err != nil {
		return err
	}

	for _, i := range order {
		id := idAt(rows, int(i))
		remove.addBlob(id[:])
		if t.byTime {
			t.addCell(remove, rows, rows.Schema.Time, int(i))
		}
		if err := remove.exec(); err != nil {
			return fmt.Errorf("row %x: %w", id, err)
		}
	}
	return nil
}

// insertPlain inserts or replaces rows in groups of equal size.
func (t *table) insertPlain(n *native, rows *column.Batch, order []int32, group int) error {
	if len(order) == 0 {
		return nil
	}

	names := lists.Map(t.columns, func(c row.Column) string { return quote(c.Name) })
	values := slices.Repeat([]string{"(" + placeholders(len(names)) + ")"}, group)
	insert, err := n.prepare(fmt.Sprintf("INSERT OR REPLACE INTO %s (%s) VALUES %s",
		quote(t.plainName()), strings.Join(names, ", "), strings.Join(values, ", ")))
	if err != nil {
		return err
	}

	for part := range slices.Chunk(order, group) {
		for _, i := range part {
			id := idAt(rows, int(i))
			insert.addBlob(id[:])
			for at := idLow + 1; at < len(rows.Cols); at++ {
				t.addCell(insert, rows, at, int(i))
			}
		}
		if err := insert.exec(); err != nil {
			return fmt.Errorf("one of %d rows from row %x on: %w", group, idAt(rows, int(part[0])), err)
		}
	}
	return nil
}

// addCell adds the sqlValue of a cell of stored rows to a statement. It does not box the common types.
func (t *table) addCell(to *statement, rows *column.Batch, position, i int) {
	c := rows.Cols[position]
	switch kind := c.Type.Kind; {
	case c.IsNull(i) && t.byTime && position == rows.Schema.Time:
		to.addText("") // A primary key is never NULL.
	case c.IsNull(i):
		to.addNull()
	case kind == column.BigInt:
		to.addInteger(c.I64[i])
	case kind == column.Double && !math.IsNaN(c.F64[i]):
		to.addFloat(c.F64[i])
	case kind == column.String:
		to.addText(c.Str(i))
	case kind == column.Timestamp:
		to.addAppended(sqlite3.SQLITE_TEXT, text.AppendTimestamp(to.bytes, c.I64[i]))
	default:
		to.add(sqlValue(c.Type, c.Datum(i)))
	}
}
