package rules

import (
	"slices"

	"signalbox/engine/alert"
	"signalbox/engine/column"
	"signalbox/engine/column/codec"
	"signalbox/engine/ddl"
	"signalbox/engine/plan"
	"signalbox/engine/plan/coverage"
)

// The row of an open period, such as today's total, has the start of the period as its time. For alerting, however, the
// row is as recent as the reading that changed it.

// periodOf returns the function that maps the time of a reading to the time of the rule's row for it. It returns nil if
// the rule's time does not follow event time.
func periodOf(catalog *ddl.Catalog, rule *ddl.Rule) func(t int64) int64 {
	var scan func(s *plan.Scan) coverage.Rows
	scan = func(s *plan.Scan) coverage.Rows {
		if r := catalog.Find(s.Table); r != nil && r.Kind == ddl.KindStreaming {
			return ddl.Derived(catalog, r, "periods of rules", func() coverage.Rows { return coverage.Of(r.Query.Root, 0, scan) })
		}
		rows := coverage.Source(s.Out, coverage.Complete)
		rows.Approximate = true
		rows.Spans = true
		return rows
	}

	rows := coverage.Of(rule.Query.Root, 0, scan)
	return rows.Clock(ddl.Ordinal(rule.Query.Root.Schema(), alert.TimeColumn))
}

// openPeriods returns alert.Observation.Open for the result rows of a rule, or nil if the rule reads no open periods.
func (r *Runner) openPeriods(rule int, rows *column.Batch) func(i int, stamp int64) (int64, bool) {
	s := r.sources(rule)
	now := r.host.Clock().Now
	if s.period == nil {
		return nil
	}

	// Rows are matched with readings through the by columns that the streams have too, except for timestamps.
	oldest := s.period(r.set.Oldest)
	by := slices.DeleteFunc(slices.Clone(r.set.By(rule)), func(name string) bool {
		isTime := rows.Cols[ddl.Ordinal(rows.Schema, name)].Type.Kind == column.Timestamp
		return isTime || !s.streamsHaveColumns([]string{name})
	})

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

// keyOf encodes the values that row i has in the named columns.
func keyOf(rows *column.Batch, by []string, i int) string {
	var key []byte
	for _, name := range by {
		if c := rows.Cols[ddl.Ordinal(rows.Schema, name)]; c != nil {
			key = codec.AppendCell(key, c, i)
		}
	}
	return string(key)
}
