package keyed

import (
	"slices"

	"signalbox/engine/column"
	"signalbox/engine/column/codec"
)

// The limits of a Log. Beyond them, the oldest rows are dropped.
const (
	maxLogRows  = 100_000
	maxLogBytes = 32 << 20
)

// Log holds the rows of TABLE$changes. Rows are only appended, and dropped from the front, so a shallow copy of a Log
// is a consistent snapshot.
type Log struct {
	rows  []logged
	bytes int // the total length of the rows' values
}

// logged is one row of a Log.
type logged struct {
	index  uint64 // the Raft log entry of the change
	time   int64  // µs
	kind   int
	by     string
	values []byte // the table's columns, encoded by appendRow
}

// The kinds of logged row, which match the change feed of Delta Lake. They are stored, so append new ones and never
// renumber.
const (
	inserted = iota
	beforeUpdate
	afterUpdate
	deleted
)

var kindNames = [...]string{"insert", "update_preimage", "update_postimage", "delete"}

// LogFields follow the columns of a table in TABLE$changes.
var LogFields = []column.Field{
	{Name: "_change_type", Type: column.Of(column.String)},
	{Name: "_commit_version", Type: column.Of(column.BigInt)},
	{Name: "_commit_timestamp", Type: column.Of(column.Timestamp)},
	{Name: "_changed_by", Type: column.Of(column.String)},
}

// LogSchema returns the schema of TABLE$changes.
func LogSchema(table *column.Schema) *column.Schema {
	return &column.Schema{Name: table.Name + "$changes", Fields: slices.Concat(table.Fields, LogFields), Time: -1}
}

// Len is the number of rows.
func (l *Log) Len() int { return len(l.rows) }

// BusyColumns names the columns that differ in nearly all recent updates.
func (l *Log) BusyColumns(table *column.Schema) (names []string) {
	const searched, nearlyAll = 2000, 0.9
	recent := l.rows[max(0, len(l.rows)-searched):]
	rows := loggedValues(recent, table)

	for i, c := range rows.Cols {
		updates := 0
		differing := 0
		for at := 1; at < len(recent); at++ {
			if recent[at].kind != afterUpdate {
				continue
			}
			updates++
			if !sameValue(c, at-1, c, at) {
				differing++
			}
		}
		if updates > 0 && float64(differing) >= nearlyAll*float64(updates) {
			names = append(names, table.Fields[i].Name)
		}
	}
	return names
}

// Add records a change of a table, with the index of its Raft log entry and its time in µs.
func (l *Log) Add(t *Table, c *Change, index uint64, time int64, by string) {
	add := func(kind, row int) { l.append(logged{index, time, kind, by, appendRow(nil, c.Rows, row)}) }

	// Merge the removed rows (was) with the added rows (is), which are both in key order. A key in both is an update.
	for was, is := 0, c.Removed; was < c.Removed || is < c.Rows.Len; {
		order := -1
		if was == c.Removed {
			order = 1
		} else if is < c.Rows.Len {
			order = t.key.compare(c.Rows, was, c.Rows, is)
		}

		switch {
		case order < 0:
			add(deleted, was)
			was++
		case order > 0:
			add(inserted, is)
			is++
		default:
			add(beforeUpdate, was)
			add(afterUpdate, is)
			was++
			is++
		}
	}
}

// append adds a row, and drops the oldest rows while a limit is exceeded.
func (l *Log) append(row logged) {
	l.rows = append(l.rows, row)
	l.bytes += len(row.values)
	for len(l.rows) > maxLogRows || l.bytes > maxLogBytes {
		l.bytes -= len(l.rows[0].values)
		l.rows = l.rows[1:]
	}
}

// loggedValues decodes the values of logged rows into a batch with the table's columns.
func loggedValues(rows []logged, table *column.Schema) *column.Batch {
	b := column.NewBatch(table, len(rows))
	for i := range rows {
		r := codec.NewReader(rows[i].values, "changed row")
		for _, c := range b.Cols {
			r.AppendTo(c)
		}
	}
	b.Len = len(rows)
	return b
}

// Batch returns the rows with the columns of LogSchema, oldest first.
func (l *Log) Batch(table *column.Schema) *column.Batch {
	about := column.NewBatch(&column.Schema{Fields: LogFields}, len(l.rows))
	for _, row := range l.rows {
		about.AppendRow(column.Str(kindNames[row.kind]), column.I64(int64(row.index)), column.I64(row.time),
			column.Str(row.by))
	}
	return &column.Batch{Schema: LogSchema(table), Cols: append(loggedValues(l.rows, table).Cols, about.Cols...), Len: about.Len}
}

// Converted returns the log with its rows converted from one schema to another, after an edit of the table's columns.
func (l *Log) Converted(from, to *column.Schema, widen Widen) (out Log) {
	converted := Convert(loggedValues(l.rows, from), to, widen)
	for i, row := range l.rows {
		row.values = appendRow(nil, converted, i)
		out.append(row)
	}
	return out
}

// lastEditor returns who last changed the row with the key of row i, or "" if no recent change has that key.
func (l *Log) lastEditor(k key, rows *column.Batch, i int) string {
	const searched = 1000 // kept small, because this runs in the apply loop
	recent := l.rows[max(0, len(l.rows)-searched):]
	changed := loggedValues(recent, rows.Schema)
	for at, row := range slices.Backward(recent) {
		if k.compare(changed, at, rows, i) == 0 {
			return row.by
		}
	}
	return ""
}

// Fields writes or reads the log in a snapshot.
func (l *Log) Fields(f *codec.Fields) {
	rows := l.rows
	codec.List(f, &rows, func(row *logged) {
		f.Pass(&row.index, &row.time, &row.by, &row.values)
		codec.As[int64](f, &row.kind)
		if f.R == nil {
			return
		}

		// When reading, add each row with append, which also counts its bytes.
		if row.kind < 0 || row.kind >= len(kindNames) {
			f.R.Fail("a change of kind %d", row.kind)
		}
		row.values = slices.Clone(row.values)
		l.append(*row)
	})
}
