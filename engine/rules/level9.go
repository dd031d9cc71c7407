package rules

import (
	"slices"

	"signalbox/engine/column"

	"signalbox/engine/ddl"
	"signalbox/engine/stream"
	"signalbox/internal/feature"
)

// Only the levels before feature.AlertSources use this file.
//
// The row of an open period, such as today's total, has the start of the period as its time. For alerting, however, the
// row is as recent as the reading that changed it.

// openPeriods returns alert.Observation.Open for the result rows of a rule, or nil if the rule reads no open periods.
func (r *Runner) openPeriods(rule int, rows *column.Batch) func(i int, stamp int64) (int64, bool) {
	s := r.sources(rule)
	now := r.host.Clock().Now
	if s.windows.period == nil || s.appendedWindows != nil {
		return nil
	}

	// Rows are matched with readings through the by columns that the streams have too, except for timestamps.
	oldest := s.windows.period(r.set.Oldest)
	by := r.deviceColumns(rule, rows)

	var newest map[string]int64
	return func(i int, stamp int64) (int64, bool) {
		if stamp < oldest {
			return 0, false
		}
		if newest == nil {
			newest = r.newestReadings(s, by)
		}
		if at, found := newest[keyOf(rows, by, i)]; found && at >= stamp {
			return at, true
		}
		// This entry has no such reading, so a table below must have held it back until now.
		return now, true
	}
}

// newestReadings returns the latest event time in this entry for each value of the columns in by, keyed by keyOf.
func (r *Runner) newestReadings(s *sources, by []string) map[string]int64 {
	newest := map[string]int64{}
	for _, b := range r.entry.Batches {
		if !slices.Contains(s.streams, b.Stream) || b.Rows.Schema.Time < 0 {
			continue
		}
		for i, at := range b.Rows.Cols[b.Rows.Schema.Time].I64[:b.Rows.Len] {
			if _, accepted := slices.BinarySearch(b.Sel, int32(i)); accepted || b.Sel == nil {
				key := keyOf(b.Rows, by, i)
				newest[key] = max(newest[key], at)
			}
		}
	}
	return newest
}

// endDeleted tells a rule which rows were deleted from its table. A row that the table's filter now leaves out is
// healthy, which ends its alert. For a row that is gone altogether, nothing is known any more. Without feature.NoData,
// both cases end the alert.
func (r *Runner) endDeleted(rule int, table *ddl.Relation, res *stream.Result, left, gone []int32) {
	noData := r.host.Features().Has(feature.NoData)
	now := r.host.Clock().Now

	switch {
	case !r.identifies(rule, table):
		// Several rows may share an alert, so the deletion of one does not end it.
	case noData:
		r.emit(r.set.Gone(rule, res.Rows.Pick(left), now, leftOutReason(table)))
		r.emit(r.set.Deleted(rule, res.Rows.Pick(gone), now, r.sources(rule).expiredBefore(now)))
	default:
		why := "its row left " + table.Name + ": it expired, or the table leaves it out now"
		r.emit(r.set.Gone(rule, res.Rows.Pick(gone), now, why))
	}
}
