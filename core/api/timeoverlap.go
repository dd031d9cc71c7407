package api

import (
	"context"
	"fmt"
	"time"

	"signalbox/core/web/timeuse"
	"signalbox/engine"
	"signalbox/engine/sql"
)

// This file selects the episodes, such as trips, that overlap a time range. In a table's ddl.Shape, Time and End name
// the columns at which an episode starts and ends, and StoredEdge is the one of them by which storage can skip rows.
// See timeRange for Label.

// MaxOverlapRows bounds the episodes of a table that are read outside a time range, to find those that reach into it.
// Episodes may have any length, and are stored by only one edge: their start or their end. Without a bound, a query for
// an hour would read the whole table.
const MaxOverlapRows = 150_000

// overlap returns the SQL condition for the episodes that overlap the range. An episode without an end is still going
// on. An episode without a start, such as the readings before the first trip, counts as an instant at its end.
func (r *timeRange) overlap(table string) string {
	c := r.ColumnOf(table)
	start := r.timeText(table)
	end := r.edgeText(table, c.End, "end")

	// Storage cannot use a bound that allows NULL, so there is no NULL check if the end is the stored edge.
	lasts := compareTime(end, ">=", timeuse.LabelAt(c.EndLabel, r.From))
	if c.StoredEdge != c.End {
		lasts = fmt.Sprintf("(%s IS NULL OR %s)", end, lasts)
	}

	// An episode that ends exactly at the start of the range is left out: a billing period that ends at midnight is not
	// part of the next day. The episodes of alerts, whose shape has no Kind, include that instant.
	if c.Kind != "" {
		beganBefore := compareTime(start, "<", timeuse.LabelAt(c.Label, r.From).Add(c.Offsets[c.Time]))
		isOver := compareTime(end, "<", timeuse.LabelAt(c.EndLabel, r.From.Add(time.Microsecond)))
		lasts += fmt.Sprintf(" AND NOT coalesce(%s AND %s, false)", beganBefore, isOver)
	}
	if r.To.IsZero() {
		return lasts
	}

	last := r.To.Add(-time.Microsecond)
	hasBegun := compareTime(start, "<=", timeuse.LabelAt(c.Label, last).Add(c.Offsets[c.Time]))
	if c.StoredEdge == c.Time {
		return lasts + " AND " + hasBegun
	}

	hasEnded := compareTime(end, "<=", timeuse.LabelAt(c.EndLabel, last))
	return fmt.Sprintf("%s AND (%s OR (%s IS NULL AND %s))", lasts, hasBegun, start, hasEnded)
}

// needsOverlapMargin reports whether overlap leaves the stored edge of a table unbounded on one side.
func (r *timeRange) needsOverlapMargin(table string, buckets []timeuse.Bucket) bool {
	c := r.ColumnOf(table)
	if c.StoredEdge == "" || r.CombinesRows(table, buckets) {
		return false
	}
	return c.StoredEdge == c.Time || !r.To.IsZero()
}

// overlapBound returns the condition that bounds the side which overlap leaves open. That side is before the range if
// episodes are stored by their start, and after it if they are stored by their end.
func (r *timeRange) overlapBound(table string) (string, error) {
	if r.overlaps[table] == nil {
		c := r.ColumnOf(table)
		byEnd := c.StoredEdge == c.End
		r.overlaps[table] = &margin{table: table, column: sql.QuoteName(c.StoredEdge), from: r.From, to: r.End(),
			after: byEnd, onlyAfter: byEnd}
	}

	m := r.overlaps[table]
	from, to := m.bounds(m.step)
	switch {
	case m.budget == 0:
		return "", errUnmeasured
	case m.unbounded():
		return "true", nil
	case m.onlyAfter:
		return compareTime(m.column, "<", to), nil
	}
	return compareTime(m.column, ">=", from), nil
}

// measureOverlaps makes each new margin of a table of episodes as long as MaxOverlapRows allows.
func (r *timeRange) measureOverlaps(ctx context.Context, state State, l engine.QueryLimits) error {
	for _, m := range r.overlaps {
		if m.budget > 0 {
			continue
		}
		if err := m.grow(ctx, state, l, MaxOverlapRows); err != nil {
			return err
		}
	}
	return nil
}

// overlapNotice describes the shortest margin that left episodes unread. It returns "" if there is none.
func (r *timeRange) overlapNotice() string {
	var shortest *margin
	for _, m := range r.overlaps {
		if !m.unbounded() && (shortest == nil || m.step < shortest.step) {
			shortest = m
		}
	}
	if shortest == nil {
		return ""
	}

	return fmt.Sprintf("Episodes that reach over %s beyond the time range may be missing (%s). "+
		"If any last that long, select them with :from and :to",
		marginLengths[shortest.step], shortest.cause("MaxOverlapRows"))
}
