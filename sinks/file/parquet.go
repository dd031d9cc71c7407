package file

import (
	"errors"
	"fmt"
	"os"

	"signalbox/engine/column"
	"signalbox/engine/column/codec"
	"signalbox/internal/atomicfile"
	"signalbox/sinks"
	"signalbox/sinks/parquet"
	"signalbox/sinks/row"
)

// A Parquet file cannot be appended to, because its footer locates all its data. Until a range is complete, its rows
// therefore wait in the part as a sequence of *pieces*. Each piece consists of its length, its schema and its rows.

// withMetadata returns the rows of a batch with the columns of a file: the metadata columns, and then the table's own.
func withMetadata(b *sinks.Batch) *column.Batch {
	text := column.Of(column.String)
	number := column.Of(column.BigInt)
	meta := column.NewBatch(&column.Schema{Fields: []column.Field{
		{Name: row.ID, Type: text},
		{Name: row.Revision, Type: number},
		{Name: row.Index, Type: number},
		{Name: row.Complete, Type: number},
		{Name: row.Expected, Type: number},
		{Name: "_deleted", Type: column.Of(column.Boolean)}}}, b.Rows.Len)

	count := func(v []int32, i int) column.Datum {
		if v == nil {
			return column.NullDatum
		}
		return column.I64(int64(v[i]))
	}
	for i := range b.Rows.Len {
		meta.AppendRow(column.Str(fmt.Sprintf("%x", b.IDs[i])), column.I64(int64(b.Revisions[i])), column.I64(int64(b.Index)),
			count(b.Complete, i), count(b.Expected, i), column.Bool(row.Deleted(b, i)))
	}

	out := &column.Batch{Schema: &column.Schema{Name: b.Table.Name, Time: -1, Fields: meta.Schema.Fields},
		Cols: append(meta.Cols, b.Rows.Cols...), Len: b.Rows.Len}
	for i, name := range row.Names(b.Rows.Schema) {
		out.Schema.Fields = append(out.Schema.Fields, column.Field{Name: name, Type: b.Rows.Schema.Fields[i].Type})
	}
	return out
}

func appendPiece(dst []byte, b *column.Batch) []byte {
	var e codec.RowEncoder
	return codec.AppendBytes(dst, e.AppendRows(codec.AppendSchema(nil, b.Schema), b))
}

// toParquet converts a part whose range is complete to a Parquet file, and removes the part.
func (s *Sink) toParquet(part, final string) error {
	text, err := os.ReadFile(part)
	if err != nil {
		return err
	}

	// The file's name depends on the schema of the first piece. If that piece is damaged, the loop below reports it.
	first := codec.NewReader(codec.NewReader(text, part).Bytes(), part)
	if schema := first.Schema(); first.Err() == nil {
		final = s.finishedPath(final, schema)
	}

	newWriter := parquet.New
	if s.opt.Nested == nestedJSON {
		newWriter = parquet.NewFlat
	}
	f, err := atomicfile.Create(final, 0o640)
	if err != nil {
		return err
	}
	defer f.Close()

	var w *parquet.Writer
	for r := codec.NewReader(text, part); r.Left() > 0; {
		piece := codec.NewReader(r.Bytes(), part)
		s := piece.Schema()
		if err := errors.Join(r.Err(), piece.Err()); err != nil {
			return err
		}
		rows := piece.Rows(s)
		if err := piece.End(); err != nil {
			return err
		}

		if w == nil {
			names := make([]string, 0, len(s.Fields))
			for _, f := range s.Fields {
				names = append(names, f.Name)
			}
			w = newWriter(f, s, names)
		}
		if err := w.Write(rows, nil); err != nil {
			return err
		}
	}

	if w != nil {
		if err := w.Close(); err != nil {
			return err
		}
	}
	if err := f.Commit(); err != nil {
		return err
	}
	return os.Remove(part)
}
