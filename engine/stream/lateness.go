package stream

import (
	"fmt"
	"math"

	"signalbox/engine/column"
	"signalbox/engine/column/text"
	"signalbox/engine/expr"
	"signalbox/engine/plan"
	"signalbox/internal/feature"
)

// lateRows decides which rows of a paneOp arrive too late for their windows.
type lateRows struct {
	p       *Pipeline
	layout  *paneLayout
	mark    *mark   // nil if windows never close
	allowed int64   // µs for which a window still takes rows after the watermark has passed it
	rows    []int32 // scratch selection
}

// closedEnd returns the time up to which windows are closed for good: those that end at or before it take no more rows.
// That includes the windows that were given up, which end at or before lost. It returns noMark if every window takes
// rows.
func (l *lateRows) closedEnd(lost int64) int64 {
	switch {
	case l.mark == nil || l.p.mode == plan.Complete || l.mark.late == noMark:
		return noMark
	case l.mark.late == math.MaxInt64:
		return l.mark.late
	}
	return max(l.mark.earlierBy(l.mark.late, lateOf, l.allowed+l.p.extension.late), lost)
}

// forgottenEnd returns the time up to which windows can be forgotten at the end of this pass.
func (l *lateRows) forgottenEnd() int64 {
	if l.mark.evict == math.MaxInt64 {
		return l.mark.evict
	}
	return l.mark.earlierBy(l.mark.evict, evictOf, l.allowed+l.p.extension.evict)
}

// drop returns sel without the late rows, whose windows all end at or before closed, and reports those. If the
// aggregate assigns the windows itself, it also drops the rows without a time.
func (l *lateRows) drop(c *chunk, t *column.Column, sel []int32, closed int64) []int32 {
	nulls := t.HasNulls()
	first := l.firstOnTime(closed)
	if !nulls && (closed == noMark || earliest(c, t, sel) >= first) {
		l.reportPartly(c, t, sel, closed)
		return sel
	}

	l.rows = emptySel(l.rows)
	for i, k := 0, selLen(sel, c.b.Len); i < k; i++ {
		r := rowAt(sel, i)
		switch {
		case nulls && t.IsNull(int(r)):
			if !l.layout.assigned {
				l.rows = append(l.rows, r) // NULL is a group of its own, kept until the end
			}
		case closed != noMark && t.I64[r] < first:
			// With KeepLate, the gatherer has taken the row.
			if !l.p.sampling.KeepLate {
				l.p.reportLate(c, int(r), "")
			}
		default:
			l.rows = append(l.rows, r)
		}
	}

	l.reportPartly(c, t, l.rows, closed)
	return l.rows
}

// earliest returns the least time in t among the selected rows.
func earliest(c *chunk, t *column.Column, sel []int32) int64 {
	lo, _, ok := c.timeRange(t)
	if !ok || sel != nil {
		lo, _ = timeSpan(t.I64, sel, c.b.Len)
	}
	return lo
}

// firstOnTime returns the least value of the time column that is not late. That column has event times if the aggregate
// assigns the windows, and otherwise window ends or keys.
func (l *lateRows) firstOnTime(closed int64) int64 {
	switch {
	case closed == noMark:
		return noMark
	case !l.layout.assigned:
		return closed + 1
	}
	return l.firstWindow(closed)
}

// firstWindow returns the start of the first window that ends after t.
func (l *lateRows) firstWindow(t int64) int64 {
	// The windows that start at or before t-Size have ended by t. Take the one after the last of them.
	return l.layout.Last(t-l.layout.Size) + l.layout.Slide
}

// reportPartly reports the rows for which some, but not all, of their sliding windows are closed. They still count in
// the others.
func (l *lateRows) reportPartly(c *chunk, t *column.Column, sel []int32, closed int64) {
	sliding := l.layout.assigned && l.layout.Size > l.layout.Slide
	if closed == noMark || !sliding || l.p.sampling.KeepLate {
		return
	}
	for i, k := 0, selLen(sel, c.b.Len); i < k; i++ {
		r := int(rowAt(sel, i))
		if t.IsNull(r) {
			continue
		}
		first := l.firstWindow(t.I64[r])
		if first+l.layout.Size > closed {
			continue
		}

		l.p.count.LatePartly++
		if l.p.opt.ListPartly {
			detail := l.missedWindows(first, t.I64[r], closed)
			l.p.res.Partly = append(l.p.res.Partly, l.p.describeRefused(c, r, "late_partly", detail, nil))
		}
	}
}

// missedWindows describes the closed windows of a row with time t, earliest first. first is the start of its first
// window.
func (l *lateRows) missedWindows(first, t, closed int64) string {
	const shown = 5
	size := l.layout.Size
	slide := l.layout.Slide
	missed := (closed-first-size)/slide + 1
	all := (l.layout.Last(t)-first)/slide + 1

	out := fmt.Sprintf("closed were %d of its %d windows:", missed, all)
	for i := range min(missed, shown) {
		start := first + i*slide
		out += " [" + text.Timestamp(start) + ", " + text.Timestamp(start+size) + ")"
	}
	if missed > shown {
		out += fmt.Sprintf(" and %d more", missed-shown)
	}
	return out + "; it counts in the others"
}

// checkLateness refuses allowed_lateness where it has no meaning, or where a revision would reach an operator that
// cannot take it.
func (p *Pipeline) checkLateness() error {
	level := 2
	if p.tracksDevices() {
		level = feature.DeviceWatermarks.Level()
	}

	why := latenessObstacle(p.root, level)
	if p.opt.Table.AllowedLateness == 0 || why == "" {
		return nil
	}
	return &expr.Error{Phase: expr.Analysis, Condition: "ALLOWED_LATENESS", SQLState: "0A000",
		Message: "allowed_lateness is possible only for one aggregation per time window, day or session, and for " +
			"DEDUP, OVER and joins on readings: " + why + "; leave the option out, or split the query"}
}

// latenessObstacle returns the reason why a query cannot have allowed_lateness at a feature level, or "" if it can.
func latenessObstacle(root plan.Node, level int) string {
	// onReadings reports whether a sub-plan works on raw readings, with per-device watermarks: it has no aggregate, and
	// reads only append-only streams.
	onReadings := func(n plan.Node) bool {
		return feature.At(level).Has(feature.DeviceWatermarks) && !plan.Any(n, func(n plan.Node) bool {
			s, scan := n.(*plan.Scan)
			return scan && s.Stream && s.Changelog != plan.AppendOnly
		}) && len(plan.Aggregates(n)) == 0
	}

	aggs := 0
	holds := false // an operator other than an aggregate holds rows or keys
	for n := range plan.All(root) {
		if !plan.IsStreaming(n) {
			continue
		}
		switch x := n.(type) {
		case *plan.Aggregate:
			aggs++
			session := x.Kind == plan.SessionWindow && onReadings(x.Input)
			endsWithTime := x.Kind == plan.TimeWindow || x.Computed || session
			if x.EventKey < 0 || !endsWithTime {
				return "the aggregate has no time window with a watermark"
			}
		case *plan.Join:
			if plan.IsStreaming(x.Left) && plan.IsStreaming(x.Right) {
				holds = true
				if !onReadings(x) {
					return "it joins two streams"
				}
			}
		case *plan.Analytic:
			holds = true
			if plan.Has[*plan.Aggregate](x.Input) && x.When() != plan.OverWindow {
				return "a function with OVER is above the aggregation"
			}
		case *plan.Dedup:
			holds = true
			if !onReadings(x) && !plan.WaitsForLater(root) {
				return "it contains DEDUP"
			}
		case *plan.Limit:
			return "it contains Limit"
		case *plan.Sort:
			return "it contains Sort"
		}
	}

	if aggs == 1 || (holds && onReadings(root)) {
		return ""
	}
	return fmt.Sprintf("it has %d aggregations", aggs)
}

// MayBeLate reports whether allowed_lateness is possible for a query at every feature level.
func MayBeLate(q *plan.Query) bool { return latenessObstacle(q.Root, feature.FirstLevel) == "" }

// Revises reports whether a backlog revises the windows or sessions of a query by default, at a feature level.
func Revises(q *plan.Query, level int) bool {
	mode := q.Mode == plan.Append || (q.Mode == plan.Update && feature.At(level).Has(feature.DeviceWatermarks))
	return mode && len(plan.Aggregates(q.Root)) > 0 && latenessObstacle(q.Root, level) == ""
}
