package outbox

import (
	"cmp"
	"slices"

	"signalbox/engine"
	"signalbox/sinks"
)

// backfillMark says that the first records of an entry are those of an import or a backfill. Marks are no part of a
// snapshot: a row that loses its mark counts as live, which at worst publishes it needlessly.
type backfillMark struct {
	index   uint64
	records int
}

// MarkBackfill names the changes of an import or a backfill, with which the next Append begins.
func (o *Outbox) MarkBackfill(index uint64, changes []engine.Changes) {
	o.mu.Lock()
	defer o.mu.Unlock()
	mark := backfillMark{index: index}
	for i := range changes {
		mark.records += min(1, changes[i].Rows.Len)
	}
	for len(o.backfills) > 0 && o.backfills[0].index <= o.trimmed {
		o.backfills = o.backfills[1:] // not moved: Read may be using them
	}
	o.backfills = append(o.backfills, mark)
}

// flagBackfills sets Backfill in the batches of whole entries.
func flagBackfills(batches []sinks.Batch, marks []backfillMark) {
	byIndex := func(m backfillMark, index uint64) int { return cmp.Compare(m.index, index) }
	first := 0
	for i := range batches {
		if batches[i].Index != batches[first].Index {
			first = i
		}
		at, found := slices.BinarySearchFunc(marks, batches[i].Index, byIndex)
		batches[i].Backfill = found && i-first < marks[at].records
	}
}
