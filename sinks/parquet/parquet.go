// Package parquet writes rows as Apache Parquet, which Spark, DuckDB, pandas and databases read.
//
// Values keep their types, also inside arrays, maps and structs. Intervals are strings, as engine/column/text writes them:
// Parquet's INTERVAL has neither a sign nor microseconds. The package does not know where rows come from.
package parquet

import (
	"cmp"
	"encoding/binary"
	"io"
	"slices"

	"github.com/parquet-go/parquet-go"

	"signalbox/engine/column"
	"signalbox/engine/column/text"
)

// groupRows is the size of a row group. Its rows are buffered in memory before they are written.
const groupRows = 128 << 10

// Writer writes one file.
type Writer struct {
	w      *parquet.GenericWriter[any]
	schema *column.Schema

	// Write reuses these buffers. Each row is a slice of cells.
	rows  []parquet.Row
	cells []parquet.Value

	flat bool // see NewFlat
}

// New begins a file. names has the name of each column of s.
func New(w io.Writer, s *column.Schema, names []string) *Writer {
	fields := slices.Clone(s.Fields)
	for i := range fields {
		fields[i].Name = names[i]
	}

	schema := parquet.NewSchema(s.Name, group(fields))
	return &Writer{schema: s, w: parquet.NewGenericWriter[any](w, schema,
		parquet.Compression(&parquet.Zstd), parquet.MaxRowsPerRowGroup(groupRows), parquet.CreatedBy("Signalbox", "", ""))}
}

// inOrder is a group that keeps its fields in their declared order. A plain parquet.Group sorts them by name.
type inOrder struct {
	parquet.Group
	fields []parquet.Field
}

func (o inOrder) Fields() []parquet.Field { return o.fields }

// nodes maps scalar kinds to Parquet types. Decimals are handled by node, and all other scalars are written as strings.
var nodes = map[column.Kind]parquet.Node{
	column.Boolean:      parquet.Leaf(parquet.BooleanType),
	column.TinyInt:      parquet.Int(8),
	column.SmallInt:     parquet.Int(16),
	column.Int:          parquet.Int(32),
	column.BigInt:       parquet.Int(64),
	column.Float:        parquet.Leaf(parquet.FloatType),
	column.Double:       parquet.Leaf(parquet.DoubleType),
	column.Binary:       parquet.Leaf(parquet.ByteArrayType),
	column.Date:         parquet.Date(),
	column.Timestamp:    parquet.TimestampAdjusted(parquet.Microsecond, true),
	column.TimestampNTZ: parquet.TimestampAdjusted(parquet.Microsecond, false)}

// node returns the Parquet type of a column type.
func node(t column.Type) parquet.Node {
	switch {
	case t.Kind == column.Array:
		return parquet.List(parquet.Optional(node(*t.Elem)))
	case t.Kind == column.Map:
		return parquet.Map(node(*t.Key), parquet.Optional(node(*t.Elem)))
	case isGroup(t):
		return group(t.Fields)
	case t.Kind == column.Decimal:
		return parquet.Decimal(int(t.Scale), int(t.Precision), parquet.FixedLenByteArrayType(16))
	}
	return cmp.Or(nodes[t.Kind], parquet.String())
}

// value converts a value that is not NULL to the cell of a leaf column.
func value(t column.Type, d column.Datum) parquet.Value {
	switch t.Kind {
	case column.Boolean:
		return parquet.BooleanValue(d.I != 0)
	case column.TinyInt, column.SmallInt, column.Int, column.Date:
		return parquet.Int32Value(int32(d.I))
	case column.BigInt, column.Timestamp, column.TimestampNTZ:
		return parquet.Int64Value(d.I)
	case column.Float:
		return parquet.FloatValue(float32(d.F))
	case column.Double:
		return parquet.DoubleValue(d.F)
	case column.Decimal:
		b := binary.BigEndian.AppendUint64(make([]byte, 0, 16), uint64(d.Dec.Hi))
		return parquet.FixedLenByteArrayValue(binary.BigEndian.AppendUint64(b, d.Dec.Lo))
	case column.Binary, column.String:
		return parquet.ByteArrayValue([]byte(d.S))
	}
	return parquet.ByteArrayValue([]byte(text.Of(t, d)))
}

// Write writes the listed rows of a batch, or all of them if rows is nil.
func (w *Writer) Write(b *column.Batch, rows []int32) error {
	n := b.Len
	if rows != nil {
		n = len(rows)
	}

	w.rows = w.rows[:0]
	w.cells = slices.Grow(w.cells[:0], n*len(b.Cols))
	for i := range n {
		if rows != nil {
			i = int(rows[i])
		}

		from := len(w.cells)
		leaf := 0
		for j, c := range b.Cols {
			d := column.NullDatum
			if c != nil {
				d = c.Datum(i)
			}
			leaf = w.optional(w.schema.Fields[j].Type, d, levels{}, leaf)
		}

		// A row needs its cells in column order, but the elements of maps and of arrays of structs interleave their
		// columns.
		slices.SortStableFunc(w.cells[from:], func(a, b parquet.Value) int { return a.Column() - b.Column() })
		w.rows = append(w.rows, parquet.Row(w.cells[from:]))
	}

	_, err := w.w.WriteRows(w.rows)
	return err
}

// Close writes the footer, without which the file is unreadable.
func (w *Writer) Close() error { return w.w.Close() }
