package deliver

import (
	"slices"

	"signalbox/core/fsm/outbox"
	"signalbox/engine/column"
	"signalbox/sinks"
)

// mergedBytes is the size, by batchBytes, from which a merged commit takes no further read.
const mergedBytes = 32 << 20

// merge turns one read of the outbox into a commit of the store. If the output often revises rows, merge drops the
// superseded revisions and keeps reading, at most up to the entry end. Each row is then written once per commit, and
// memory holds only mergedBytes and one read.
//
// It returns the batches, the last entry that they cover, and the number of dropped rows by table. It also sets
// st.revising and st.reduction, from which commitSize and gatherBytes size the next commit.
func (st *storeDriver) merge(ob *outbox.Outbox, batches []sinks.Batch, upTo, end uint64) (
	_ []sinks.Batch, _ uint64, dropped map[string]int) {
	st.revising = st.limitsCommits() && oftenRevises(batches)
	st.reduction = 1
	if !st.revising || st.sink.RowStore == nil {
		return batches, upTo, nil
	}

	// dropped is computed as rows read minus rows kept. Until the subtraction after the loop, it holds all rows read.
	rows := countRows(batches)
	dropped = map[string]int{}
	tally(dropped, batches, 1)
	batches = withoutSuperseded(batches)

	// Rows stay in the outbox until they are committed, so the further reads may together cover only 1/commitShare of
	// its capacity. For example, an outbox of 1 GiB allows 64 MiB, which is four reads of 16 MiB.
	size := st.commitSize()
	for reads := ob.MaxBytes() / commitShare / int64(size); reads > 0 && upTo < end && hasRoom(batches); reads-- {
		more, next, err := ob.Read(upTo, size, st.w.lost)
		if err != nil {
			break // the next step reports the error
		}
		st.w.database.observe(more)
		rows += countRows(more)
		tally(dropped, more, 1)
		batches = withoutSuperseded(append(batches, more...))
		upTo = next
	}

	tally(dropped, batches, -1)
	st.reduction = float64(rows) / float64(countRows(batches))
	return batches, upTo, dropped
}

// tally adds the rows of batches to the counts of their tables, or subtracts them.
func tally(byTable map[string]int, batches []sinks.Batch, sign int) {
	for i := range batches {
		byTable[batches[i].Table.Name] += sign * len(batches[i].IDs)
	}
}

// hasRoom reports whether a commit of these batches may take another read.
func hasRoom(batches []sinks.Batch) bool {
	bytes := 0
	for i := range batches {
		bytes += batchBytes(&batches[i])
	}
	return bytes < mergedBytes
}

// oftenRevises reports whether more than one in three rows replaces an earlier revision.
func oftenRevises(batches []sinks.Batch) bool {
	rows := 0
	revised := 0
	for i := range batches {
		rows += len(batches[i].Revisions)
		for _, revision := range batches[i].Revisions {
			if revision > 1 {
				revised++
			}
		}
	}
	return 3*revised > rows
}

// withoutSuperseded keeps only the last change of each row under each definition of its table. It leaves tables with a
// time column alone, because the time is part of the key under which their rows are stored.
func withoutSuperseded(batches []sinks.Batch) []sinks.Batch {
	type changes struct {
		schema *column.Schema
		ids    map[[16]byte]struct{}
	}
	later := map[string]changes{} // by table: the rows that later batches change
	var out []sinks.Batch
	var last []bool // by row of the current batch: no later change follows
	for _, b := range slices.Backward(batches) {
		timed := b.Table.Time != "" || b.Table.EventTime.Column != ""
		if b.Rows == nil || b.Table.AppendOnly || timed {
			delete(later, b.Table.Name)
			out = append(out, b)
			continue
		}

		if later[b.Table.Name].schema != b.Rows.Schema {
			later[b.Table.Name] = changes{b.Rows.Schema, map[[16]byte]struct{}{}}
		}
		ids := later[b.Table.Name].ids
		last = slices.Grow(last[:0], len(b.IDs))[:len(b.IDs)]

		// Going backwards, the first change that is met for an ID is its last one. The set grows only if it did not
		// have the ID yet, which saves a separate lookup.
		for i, id := range slices.Backward(b.IDs) {
			known := len(ids)
			ids[id] = struct{}{}
			last[i] = len(ids) > known
		}
		out = appendRows(out, b, func(i int) bool { return last[i] })
	}
	slices.Reverse(out)
	return out
}
