package file_test

import (
	"path/filepath"
	"testing"

	"github.com/parquet-go/parquet-go"

	"signalbox/engine/column"
	"signalbox/internal/condition"
	"signalbox/sinks"
	"signalbox/sinks/file"
)

func TestNestedColumnsAndJSONStringsHaveDifferentNames(t *testing.T) {
	schema := &column.Schema{Name: "t", Time: -1, Fields: []column.Field{
		{Name: "doors", Type: column.ArrayOf(column.Of(column.BigInt))}}}
	rows := column.NewBatch(schema, 1)
	rows.AppendRow(column.Datum{L: []column.Datum{column.I64(1), column.I64(2)}})
	dir := t.TempDir()
	for i, nested := range []string{"json", "", "columns"} {
		s, err := file.Open(file.Options{Dir: dir, Format: file.Parquet, RangeEntries: 1, Nested: nested})
		if err != nil {
			t.Fatal(err)
		}
		b := sinks.Batch{Index: uint64(i + 1), Table: sinks.Table{Name: "t", Schema: schema}, Rows: rows,
			IDs: make([][16]byte, 1), Revisions: []uint32{1}}
		if err := s.Write(t.Context(), []sinks.Batch{b}, b.Index); err != nil {
			t.Fatal(err)
		}
		if notices := condition.Messages(s.Conditions()); (len(notices) == 1) != (nested == "") {
			t.Errorf("nested: %q: notices %q", nested, notices)
		}
	}
	names, _ := filepath.Glob(filepath.Join(dir, "t", "*.parquet"))
	checksum := func(i int) string { return names[i][len(names[i])-len("12345678.parquet"):] }
	if len(names) != 3 || checksum(0) == checksum(1) || checksum(1) != checksum(2) {
		t.Fatalf("files: %q", names)
	}
	got, err := parquet.ReadFile[struct {
		Doors string `parquet:"doors,optional"`
	}](names[0])
	if err != nil || len(got) != 1 || got[0].Doors != "[1,2]" {
		t.Errorf("as JSON: %+v, %v", got, err)
	}
}
