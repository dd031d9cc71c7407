package keyed

import (
	"fmt"
	"maps"
	"math/rand/v2"
	"slices"
	"sync"
	"testing"

	"signalbox/engine/column"
)

// The changes cross several compactions, and each capture is read while later ones are made.
func TestCapturesBesideChanges(t *testing.T) {
	schema := &column.Schema{Time: -1, Fields: []column.Field{
		{Name: "id", Type: column.Of(column.BigInt)}, {Name: "note", Type: column.Of(column.String)}}}
	state := &State{Key: []string{"id"}, Editable: true, Schema: schema}
	table, _ := New(column.NewBatch(schema, 0), state.Key)
	rng, model := rand.New(rand.NewPCG(1, 1)), map[int64]column.Datum{}
	var readers sync.WaitGroup
	defer readers.Wait()
	for step := range 5 * minGarbage {
		id, note := rng.Int64N(200), column.Datum{S: fmt.Sprint(rng.IntN(500))}
		if rng.IntN(4) == 0 {
			note = column.NullDatum
		}
		edit := Edit{Row: []column.Datum{column.I64(id), note}, Delete: rng.IntN(4) == 0}
		command, err := state.Edit("ann", []Edit{edit})
		if err != nil {
			t.Fatal(err)
		}
		change, err := table.Resolve(command, &Log{})
		if err != nil {
			t.Fatal(err)
		}
		table.Apply(change)
		switch {
		case rng.IntN(5) == 0:
			table.Undo(change)
		case edit.Delete:
			delete(model, id)
		default:
			model[id] = note
		}
		if step%50 > 0 {
			continue
		}
		captured, want := table.Capture(), maps.Clone(model)
		readers.Go(func() {
			rows := captured.Batch()
			if ids := slices.Sorted(maps.Keys(want)); !slices.Equal(rows.Cols[0].I64, ids) {
				t.Errorf("step %d has the keys %d, want %d", step, rows.Cols[0].I64, ids)
			}
			for i, id := range rows.Cols[0].I64 {
				if got := rows.Cols[1].Datum(i); got.S != want[id].S || got.Null != want[id].Null {
					t.Errorf("step %d: row %d has %v, want %v", step, id, got, want[id])
				}
			}
		})
	}
}
