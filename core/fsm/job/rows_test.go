package job

import (
	"slices"
	"testing"

	"signalbox/engine"
	"signalbox/engine/column"
)

func TestPiecesDoNotDependOnHowEvictedRowsAreBatched(t *testing.T) {
	schema := &column.Schema{Time: -1, Fields: []column.Field{{Name: "n", Type: column.Of(column.BigInt)}}}
	var pieces Pieces
	for range 3 {
		const n = pieceRows * 3 / 4
		rows := column.NewBatch(schema, n)
		for i := range int64(n) {
			rows.AppendRow(column.I64(i))
		}
		ids, revisions := make([]engine.RowID, n), make([]uint32, n)
		pieces.AddEvicted(engine.Changes{Table: "t", Rows: rows, IDs: ids, Revisions: revisions})
	}
	var sizes []int
	for _, piece := range pieces.All() {
		rows, err := ReadPiece(piece)
		if err != nil {
			t.Fatal(err)
		}
		sizes = append(sizes, rows.Rows.Len)
	}
	if want := []int{pieceRows, pieceRows, pieceRows / 4}; !slices.Equal(sizes, want) {
		t.Errorf("pieces of %v rows, but a node of 0.4.0 makes %v", sizes, want)
	}
}
