package endpoint

import (
	"fmt"
	"maps"
	"math"
	"slices"
	"sync"
	"time"

	"signalbox/engine/column"
	"signalbox/internal/civil"
	"signalbox/internal/condition"
	"signalbox/sinks"
	"signalbox/sinks/row"
	"signalbox/sinks/topics"
)

// reportRetractionsFor is how long the condition stays after the last retraction that could not be sent.
const reportRetractionsFor = time.Hour

// retractions counts the rows that jobs have retracted, and that the endpoint keeps because their format cannot say so.
// apply has warned of the retractions that readings cause. It is safe for concurrent use.
type retractions struct {
	mu      sync.Mutex
	byTable map[string]*retracted
}

type retracted struct {
	rows     int
	from, to int64 // the range of their event times in µs; from is greater if none is known
	at       time.Time
}

// note counts the retractions of a write that has succeeded. omitted is Options.OmitFields.
func (r *retractions) note(batches []sinks.Batch, omitted []string) {
	r.mu.Lock()
	defer r.mu.Unlock()
	for k := range batches {
		b := &batches[k]
		to := &b.Table.Destinations
		cannotRetract := to.SendsPoints() || (to.SendsJSON() && slices.Contains(omitted, deletedField))
		if !cannotRetract || !b.Correction || b.Backfill || b.Forget { // forget lists what it leaves behind
			continue
		}

		for i := range b.IDs {
			if row.Deleted(b, i) {
				r.add(b, i)
			}
		}
	}
}

func (r *retractions) add(b *sinks.Batch, i int) {
	if r.byTable == nil {
		r.byTable = map[string]*retracted{}
	}
	sum := r.byTable[b.Table.Name]
	if sum == nil || time.Since(sum.at) >= reportRetractionsFor {
		sum = &retracted{from: math.MaxInt64, to: math.MinInt64}
		r.byTable[b.Table.Name] = sum
	}
	sum.rows++
	sum.at = time.Now()

	at, known := topics.TimeIn(b, b.Table.Time, i)
	if !known {
		return
	}
	if row.KindOf(b.Rows.Schema, b.Table.Time) == column.Date {
		at *= civil.Day
	}
	sum.from = min(sum.from, at)
	sum.to = max(sum.to, at)
}

func (r *retractions) conditions(endpoint string) (list []condition.Condition) {
	r.mu.Lock()
	defer r.mu.Unlock()
	for _, table := range slices.Sorted(maps.Keys(r.byTable)) {
		sum := r.byTable[table]
		if time.Since(sum.at) >= reportRetractionsFor {
			continue
		}

		which, flags := "its rows", ""
		if sum.from <= sum.to {
			from := time.UnixMicro(sum.from).UTC().Format(time.RFC3339)
			to := time.UnixMicro(sum.to).Add(time.Second).UTC().Format(time.RFC3339)
			which = fmt.Sprintf("its rows from %s to %s", from, to)
			flags = fmt.Sprintf(" --from %s --to %s", from, to)
		}
		list = append(list, condition.New(condition.RetractionUnsent, "table "+table, "%d rows of %s were retracted, and the "+
			"endpoint %s cannot be told. Delete %s there, and run: signalbox sinks sync %[3]s --table %[2]s%[5]s",
			sum.rows, table, endpoint, which, flags).At(sum.at))
	}
	return list
}
