package stream

import (
	"strconv"
	"testing"

	"signalbox/engine/column"
)

// An outer join appends rows without a match to the columns that it took from the store.
func TestABorrowerCannotGrowTheDictionaryOfAnUnreadColumn(t *testing.T) {
	schema := &column.Schema{Time: -1, Fields: []column.Field{{Name: "note", Type: column.Of(column.String)}}}
	store, in := newRowStore(schema, func(int) bool { return false }), column.NewBatch(schema, 1)
	in.AppendRow(column.Str("unread"))
	const rows = 20_000
	for i := range rows {
		slot := store.add(in, 0, RowID{}, 0, false, never)
		store.rows.Pick([]int32{slot}).AppendRow(column.Str(strconv.Itoa(i)))
		store.remove(slot)
	}
	if n := store.rows.Cols[0].Dict.Len(); n > rows/2 || store.text != 0 {
		t.Errorf("an empty store holds %d strings, and counts %d bytes", n, store.text)
	}
}
