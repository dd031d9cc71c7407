package results

import (
	"bytes"
	"fmt"
	"math/rand/v2"
	"slices"
	"strings"
	"testing"

	"signalbox/engine/column"
	"signalbox/engine/column/codec"
)

func saved(v *View) []byte {
	var out bytes.Buffer
	w := codec.NewWriter(&out)
	v.Save(w)
	_ = w.Flush() // Writing to memory cannot fail.
	return out.Bytes()
}

// A store that was just loaded interns all its strings. It is the reference for one that has stopped interning.
func TestOnlyRepeatingStringsAreInterned(t *testing.T) {
	text := column.Of(column.String)
	schema := &column.Schema{Time: -1, Fields: []column.Field{{Name: "device", Type: text}, {Name: "note", Type: text}}}
	const capacity, devices, batchRows = 600, 500, 50

	for seed := range uint64(4) {
		rng := rand.New(rand.NewPCG(seed, 1))
		store := New(schema, capacity)
		var evicted [2][]string
		recordTo := func(list *[]string) func(*column.Batch, []RowID, []uint32) {
			return func(rows *column.Batch, _ []RowID, _ []uint32) {
				notes := slices.Sorted(slices.Values(rows.Cols[1].Dict.Values))
				if len(slices.Compact(notes)) != len(notes) {
					t.Fatalf("seed %d: an evicted string has two codes", seed)
				}
				for i := range rows.Len {
					*list = append(*list, fmt.Sprint(rows.Row(i)))
				}
			}
		}
		store.Evicted = recordTo(&evicted[0])

		for step := range 150 {
			rows := column.NewBatch(schema, batchRows)
			var ids []RowID
			var del []bool
			for range batchRows {
				note := column.Str(fmt.Sprint(rng.Uint64(), strings.Repeat("x", rng.IntN(300))))
				if odd := []column.Datum{column.NullDatum, column.Str(""), column.Str("same")}; rng.IntN(9) == 0 {
					note = odd[rng.IntN(len(odd)-step%2)]
				}
				rows.AppendRow(column.Str(fmt.Sprint("d", rng.IntN(devices))), note)
				ids = append(ids, RowID{byte(rng.IntN(256)), byte(rng.IntN(4))})
				del = append(del, rng.IntN(20) == 0)
			}

			view := store.View()
			before := saved(view)
			reference := New(schema, capacity)
			reference.Load(codec.NewReader(before, "rows"))
			reference.Evicted = recordTo(&evicted[1])

			revisions := slices.Repeat([]uint32{1}, batchRows)
			store.Apply(rows, ids, revisions, del, nil)
			reference.Apply(rows, ids, revisions, del, nil)
			if !bytes.Equal(saved(store.View()), saved(reference.View())) || !bytes.Equal(saved(view), before) {
				t.Fatalf("seed %d, step %d: the snapshots differ", seed, step)
			}
		}

		if len(evicted[0]) == 0 || !slices.Equal(evicted[0], evicted[1]) {
			t.Errorf("seed %d: the evicted rows differ", seed)
		}
		if device, note := store.dicts[0], store.dicts[1]; !device.Interns() || note.Interns() {
			t.Errorf("seed %d: interns devices %t, notes %t", seed, device.Interns(), note.Interns())
		}
	}
}
