package sqlite

import (
	"encoding/binary"
	"fmt"
	"math"
	"time"

	"signalbox/engine"
	"signalbox/engine/column"
	"signalbox/engine/column/text"
	"signalbox/sinks/row"
)

// Plain rows and chunks are both read into batches of "stored rows", which hold exactly the values that SQLite
// stores. The index of a column in such a batch is its position. The two halves of _id come first, followed by the
// other columns of the table. A position never changes, because columns are only added and renamed. A column that was
// not read is nil.
const (
	idHigh = 0
	idLow  = 1
)

// firstTime and lastTime bound the times whose text sorts chronologically: the years 0 to 9999.
var (
	firstTime = time.Date(0, 1, 1, 0, 0, 0, 0, time.UTC).UnixMicro()
	lastTime  = time.Date(10000, 1, 1, 0, 0, 0, 0, time.UTC).UnixMicro() - 1
)

const timestampText = "TIMESTAMP TEXT"

// storedType returns the type that holds all values of a declared SQLite type.
func storedType(declared string) column.Type {
	switch declared {
	case "INTEGER":
		return column.Of(column.BigInt)
	case "REAL":
		return column.Of(column.Double)
	case "BLOB":
		return column.Of(column.Binary)
	case timestampText:
		return column.Of(column.Timestamp)
	}
	return column.Of(column.String)
}

// schema describes the stored rows of a table.
func (t *table) schema() *column.Schema {
	half := column.Field{Name: row.ID, Type: column.Of(column.BigInt)}
	s := &column.Schema{Name: t.name, Fields: []column.Field{half, half}, Time: -1}
	for _, c := range t.columns[1:] {
		s.Fields = append(s.Fields, column.Field{Name: c.Name, Type: storedType(c.Type)})
	}
	if t.typeOf(t.time) == timestampText {
		s.Time = t.position(t.time)
	}
	return s
}

// position returns the position of a column in stored rows, or -1 if the table has no such column.
func (t *table) position(name string) int {
	for i, c := range t.columns {
		if sameName(c.Name, name) {
			return i + 1
		}
	}
	return -1
}

func (t *table) columnAt(position int) *row.Column { return &t.columns[position-1] }

// typeOf returns the declared type of a column, "" if the table has no such column.
func (t *table) typeOf(name string) string {
	if at := t.position(name); at >= 0 {
		return t.columnAt(at).Type
	}
	return ""
}

// newRows returns an empty batch with the used columns, or with all columns if used is nil.
func newRows(s *column.Schema, used []bool, capacity int) *column.Batch {
	b := &column.Batch{Schema: s, Cols: make([]*column.Column, len(s.Fields))}
	for i, f := range s.Fields {
		if used == nil || used[i] {
			b.Cols[i] = column.New(f.Type, capacity)
		}
	}
	return b
}

func nulls(t column.Type, n int) *column.Column {
	c := column.New(t, n)
	c.AppendNulls(n)
	return c
}

// appendID splits an ID into two signed integers that sort as its bytes do.
func appendID(rows *column.Batch, id []byte) {
	rows.Cols[idHigh].AppendI64(int64(binary.BigEndian.Uint64(id)) ^ math.MinInt64)
	rows.Cols[idLow].AppendI64(int64(binary.BigEndian.Uint64(id[8:])) ^ math.MinInt64)
}

// idAt returns the ID of row i. It is the inverse of appendID.
func idAt(rows *column.Batch, i int) (id engine.RowID) {
	binary.BigEndian.PutUint64(id[:], uint64(rows.Cols[idHigh].I64[i]^math.MinInt64))
	binary.BigEndian.PutUint64(id[8:], uint64(rows.Cols[idLow].I64[i]^math.MinInt64))
	return id
}

// sqlValue returns the value that SQLite stores for d.
func sqlValue(t column.Type, d column.Datum) any {
	if d.Null {
		return nil
	}

	switch t.Kind {
	case column.Boolean, column.TinyInt, column.SmallInt, column.Int, column.BigInt:
		return d.I
	case column.Float, column.Double:
		if math.IsNaN(d.F) {
			return "NaN" // SQLite would make it NULL
		}
		return d.F
	case column.Binary:
		return []byte(d.S)
	}
	return text.Of(t, d)
}

// datum is the inverse of sqlValue, for a type that storedType returns.
func datum(v any, t column.Type) column.Datum {
	storage := t.Kind.Storage()
	switch v := v.(type) {
	case nil:
		return column.NullDatum
	case int64:
		if storage == column.StoreF64 {
			return column.F64(float64(v))
		} else if storage == column.StoreI64 {
			return column.I64(v)
		}
	case float64:
		if v == 0 {
			v = 0 // SQLite has no negative zero
		}
		if storage == column.StoreF64 {
			return column.F64(v)
		}
	case []byte:
		return column.Str(string(v))
	case string:
		if storage == column.StoreF64 {
			return column.F64(math.NaN()) // the only text that such a column has
		} else if t.Kind == column.Timestamp {
			return parseTimestamp(v)
		}
		return column.Str(v)
	}
	return column.Str(fmt.Sprint(v)) // The value is in a column that another program added.
}

// parseTimestamp is the inverse of text.Timestamp. Other text gives NULL.
func parseTimestamp(s string) column.Datum {
	if t, err := time.Parse(time.RFC3339Nano, s); err == nil {
		return column.I64(t.UnixMicro())
	}

	// Years outside 0 to 9999 have a sign, which RFC 3339 does not allow.
	var year, month, day, hour, minute, second, micros int
	if _, err := fmt.Sscanf(s, "%d-%d-%dT%d:%d:%d.%dZ", &year, &month, &day, &hour, &minute, &second, &micros); err != nil {
		return column.NullDatum
	}
	return column.I64(time.Date(year, time.Month(month), day, hour, minute, second, micros*1000, time.UTC).UnixMicro())
}

// timeBound formats a time (µs) for comparison with stored timestamps. It returns the string none for a time whose text
// would not sort chronologically.
func timeBound(us int64, none string) string {
	if us < firstTime || us > lastTime {
		return none
	}
	return text.Timestamp(us)
}
