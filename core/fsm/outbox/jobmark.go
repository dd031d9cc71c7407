package outbox

import (
	"cmp"
	"slices"

	"signalbox/engine"
	"signalbox/sinks"
)

// JobMark describes the leading changes of an entry's output, which come from a job such as a backfill or an import.
// The zero value marks no changes.
type JobMark struct {
	Changes  int  // how many leading changes come from the job
	Alone    bool // no live changes follow them
	Backfill bool // see sinks.Batch.Backfill
	Forget   bool // see sinks.Batch.Forget
	Repair   bool // the job is an automatic repair
	Replaces bool // the job is an import or a refresh; see sinks.Batch.Replaces

	// Durable stores the mark in the records, and so in snapshots. It needs feature level 7.
	Durable bool
	// BackfillID is the ID of their job if that is a backfill, and otherwise 0.
	BackfillID uint64
	// Renumbered lists the tables whose rows get sinks.Batch.Renumbered.
	Renumbered []string
}

// MarkJob sets the mark for the next Append.
func (o *Outbox) MarkJob(mark JobMark) {
	o.mu.Lock()
	defer o.mu.Unlock()
	o.nextJob = mark
}

// recordKind returns the kind of record for the change with this ordinal in the entry.
func (m JobMark) recordKind(change int, table string) byte {
	switch {
	case change >= m.Changes || !m.Durable:
		return recordRows
	case slices.Contains(m.Renumbered, table):
		return recordRenumberedRows
	case m.Backfill:
		return recordBackfillRows
	}
	return recordJobRows
}

// volatileMark replaces the record kinds of jobs below feature level 7. It is not part of a snapshot, and a row that
// loses its mark counts as live.
type volatileMark struct {
	index    uint64
	records  int // how many leading records of the entry come from the job
	backfill bool
}

// takeJobMark returns and clears the mark for an entry. If the records cannot store the mark, it is kept in o.volatile.
func (o *Outbox) takeJobMark(index uint64, changes []engine.Changes) JobMark {
	job := o.nextJob
	o.nextJob = JobMark{}

	for len(o.volatile) > 0 && o.volatile[0].index <= o.trimmed {
		o.volatile = o.volatile[1:] // reslice instead of moving, because Read may be using the elements
	}

	if job.Changes > 0 && !job.Durable {
		mark := volatileMark{index: index, backfill: job.Backfill}
		for i := range min(job.Changes, len(changes)) {
			// A change without rows gets no record.
			mark.records += min(1, changes[i].Rows.Len)
		}
		o.volatile = append(o.volatile, mark)
	}
	return job
}

// applyMarks sets OfJob and Backfill from volatile marks. The batches must be whole entries.
func applyMarks(batches []sinks.Batch, marks []volatileMark) {
	byIndex := func(m volatileMark, index uint64) int { return cmp.Compare(m.index, index) }
	first := 0
	for i := range batches {
		b := &batches[i]
		if b.Index != batches[first].Index {
			first = i
		}
		if at, found := slices.BinarySearchFunc(marks, b.Index, byIndex); found && i-first < marks[at].records {
			b.OfJob = true
			b.Backfill = marks[at].backfill
		}
	}
}
