package rules

import (
	"slices"
	"sort"

	"signalbox/engine/alert"
	"signalbox/engine/column"
	"signalbox/engine/column/codec"
	"signalbox/engine/ddl"
	"signalbox/engine/plan"
)

// A window's row has the start or the end of the window as its time, but its value becomes known at another time.
//
//   - The row of an open window, such as today's total, counts as of the reading that changed it.
//   - The row of a closed window becomes known when the window ends. It keeps its own time if that is at most
//     Clock.MaxAge earlier, and the timers of its alert then run late by that lead.

// windowTimes relates the rows of a rule's windows to the times of their readings.
type windowTimes struct {
	// period maps the time of a reading to the time of the row for the newest window that contains it. It is nil if the
	// rule's time does not follow event time.
	period func(t int64) int64
	// exact says that the rule's time is a bound of the window. Otherwise it lies in the window, as max(time) does.
	exact bool
	// sessions says that the end of a window does not follow from its time.
	sessions bool
	// overlap is how far (µs) a sliding window reaches into the next one.
	overlap int64
	// delay is how long (µs) the watermarks keep a window open after its end.
	delay int64
	// lead is how long (µs) before its end the row of a closed window counts.
	lead int64
}

func findWindowTimes(catalog *ddl.Catalog, rule *ddl.Rule) windowTimes {
	w := windowTimes{period: catalog.PeriodOf(rule, true), exact: catalog.PeriodOf(rule, false) != nil}
	for _, r := range catalog.Dependencies(rule.Sources) {
		if r.Kind != ddl.KindStreaming {
			continue
		}

		for n := range plan.All(r.Query.Root) {
			switch n := n.(type) {
			case *plan.TimeAssign:
				w.sessions = w.sessions || n.Kind != plan.TimeWindow
				if n.Kind == plan.TimeWindow && w.exact {
					w.overlap = max(w.overlap, n.Size-n.Slide)
				}
			case *plan.Watermark:
				w.delay = max(w.delay, n.Delay)
			}
		}
	}
	return w
}

// oldest returns the time of the row for the oldest window that contains a reading.
func (w *windowTimes) oldest(t int64) int64 { return w.period(t - w.overlap) }

// longestWindow (µs) bounds the search for the end of a window.
const longestWindow = 400 * 86400 * 1_000_000

// end returns the end of the window whose row has the given time.
func (w *windowTimes) end(stamp int64) int64 {
	before, after := stamp-longestWindow, stamp+longestWindow
	for after-before > 1 {
		if middle := before + (after-before)/2; w.oldest(middle) > stamp {
			after = middle
		} else {
			before = middle
		}
	}
	return after
}

// findLead sets lead for closed windows.
func (w *windowTimes) findLead(maxAge int64) {
	const anyTime = 1_700_000_000 * 1_000_000
	stamp := w.period(anyTime)
	w.lead = max(0, min(w.end(stamp)-stamp, maxAge))
}

// windowDates returns alert.Observation.Date for the result rows of a rule, or nil if they keep their times.
func (r *Runner) windowDates(rule int, rows *column.Batch) func(i int, stamp int64) alert.WindowDate {
	s := r.sources(rule)
	w := &s.windows
	if w.period == nil {
		return nil
	}

	// The rows of an entry are mostly those of one window.
	var known, knownEnd int64
	endOf := func(stamp int64) int64 {
		if stamp != known || knownEnd == 0 {
			known, knownEnd = stamp, w.end(stamp)
		}
		return knownEnd
	}

	if s.appendedWindows != nil {
		return func(_ int, stamp int64) alert.WindowDate {
			return alert.WindowDate{At: max(stamp, endOf(stamp)-w.lead)}
		}
	}

	now := r.host.Clock().Now
	by := r.deviceColumns(rule, rows)
	var times map[string][]int64
	return func(i int, stamp int64) alert.WindowDate {
		if times == nil {
			times = r.readingTimes(s, by)
		}

		// If the entry has no reading in the window, a table below must have held it back until now.
		end := endOf(stamp)
		at := min(now, end-1)
		list := times[keyOf(rows, by, i)]
		if n := sort.Search(len(list), func(j int) bool { return list[j] >= end }); n > 0 && w.period(list[n-1]) >= w.period(end-1-w.overlap) {
			at = list[n-1]
		}

		// Of the sliding windows that a reading changes, only the oldest is full.
		partial := w.overlap > 0 && w.oldest(at) != stamp
		return alert.WindowDate{At: at, End: end, Open: end > r.set.Oldest, Ignored: partial}
	}
}

// deviceColumns returns the by columns through which rows are matched with readings: those that the streams have too,
// except for timestamps.
func (r *Runner) deviceColumns(rule int, rows *column.Batch) []string {
	return slices.DeleteFunc(slices.Clone(r.set.By(rule)), func(name string) bool {
		isTime := rows.Cols[ddl.Ordinal(rows.Schema, name)].Type.Kind == column.Timestamp
		return isTime || !r.sources(rule).streamsHaveColumns([]string{name})
	})
}

// readingTimes returns the sorted event times in this entry for each value of the columns in by, keyed by keyOf.
func (r *Runner) readingTimes(s *sources, by []string) map[string][]int64 {
	times := map[string][]int64{}
	for _, b := range r.entry.Batches {
		if !slices.Contains(s.streams, b.Stream) || b.Rows.Schema.Time < 0 {
			continue
		}

		for i, at := range b.Rows.Cols[b.Rows.Schema.Time].I64[:b.Rows.Len] {
			if _, accepted := slices.BinarySearch(b.Sel, int32(i)); accepted || b.Sel == nil {
				key := keyOf(b.Rows, by, i)
				times[key] = append(times[key], at)
			}
		}
	}

	for _, list := range times { // unordered: each by itself
		slices.Sort(list)
	}
	return times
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
