package job

import (
	"slices"
	"testing"

	"signalbox/engine"
	"signalbox/engine/column"
)

// A replay expires keys again, which must not delete their rows in a user's table.
func TestPiecesKeepExpiry(t *testing.T) {
	one := column.NewBatch(&column.Schema{Time: -1, Fields: []column.Field{{Name: "n", Type: column.Of(column.Int)}}}, 1)
	one.AppendRow(column.I64(1))
	var rows engine.Changes
	for _, expired := range [][]bool{nil, {true}, nil} {
		rows.Append(engine.Changes{Rows: one, IDs: []engine.RowID{{}}, Revisions: []uint32{2}, Deleted: []bool{true},
			Expired: expired})
	}
	got, err := ReadPiece(AppendPieces(nil, &rows)[0])
	if err != nil || !slices.Equal(got.Expired, []bool{false, true, false}) || slices.Contains(got.Deleted, false) {
		t.Errorf("expired %v, deleted %v: %v", got.Expired, got.Deleted, err)
	}
}
