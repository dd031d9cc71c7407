package scope

import (
	"slices"
	"testing"

	"signalbox/engine/batch"
	"signalbox/engine/column"
)

// If the key is a depot column, the newest row of a moved bus is not the newest that its old depot may see.
func TestStorageKeepsTheNewestRowOfEachKey(t *testing.T) {
	const bus, depot = 1, 2
	var keys []int
	storage := func(o batch.Order, _ func(*column.Batch) bool) error {
		keys = o.Ends.Keys
		return nil
	}
	f := &Filter{Columns: []int{depot}, ranges: func() []batch.Range { return nil }}
	err := f.Parts(storage)(batch.Order{Ends: &batch.Ends{Keys: []int{bus}}}, nil)
	if err != nil || !slices.Equal(keys, []int{bus, depot}) {
		t.Error(keys, err)
	}
}
