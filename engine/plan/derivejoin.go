package plan

import (
	"slices"

	"signalbox/engine/expr"
	"signalbox/engine/plan/property"
	"signalbox/internal/civil"
	"signalbox/internal/feature"
)

// This file has the rule of Derive for joins. derivetime.go defines bounds and marks, and derivelookup.go explains why
// the number of matches affects row IDs.

func (n *Join) derive(d *derivation, in []property.Rows) property.Rows {
	left, right := in[0], in[1]
	left.Columns = withOptional(left.Columns, n.Kind == Right || n.Kind == Full)
	right.Columns = withOptional(right.Columns, n.Kind == Left || n.Kind == Full || n.Kind == LeftSingle)

	var rows property.Rows
	switch {
	case !IsStreaming(n.Right):
		rows = n.deriveLookup(d, left, right.Shape, n.RightKeys)
	case !IsStreaming(n.Left):
		rows = n.deriveLookup(d, right, left.Shape, n.LeftKeys)
	default:
		rows = n.deriveStreams(d, left, right)
	}

	rows.Columns = make([]property.Column, len(n.Out.Fields))
	copy(rows.Columns, left.Columns)
	if n.Kind != Mark {
		copy(rows.Columns[len(left.Columns):], right.Columns)
	}
	return rows
}

// withOptional returns a copy of the columns of one side. If optional is set, it marks them as possibly NULL.
func withOptional(columns []property.Column, optional bool) []property.Column {
	columns = slices.Clone(columns)
	for i := range columns {
		columns[i].Optional = columns[i].Optional || optional
	}
	return columns
}

// deriveLookup is the rule for a join of rows with a table that is not read as a stream. tableKeys are the join keys on
// the table's side.
func (n *Join) deriveLookup(d *derivation, rows property.Rows, table property.Shape, tableKeys []expr.Expr) property.Rows {
	switch {
	case n.Kind == Semi, n.Kind == Anti, n.Kind == Mark: // These never repeat a row.
	case n.Kind == LeftSingle, n.Nearest.Count == 1, table.Identifies(valuesOf(d.meaningsOf(tableKeys, table.Columns))) && len(n.Params) == 0:
		d.numberMatches(n, &rows, oneMatch)
	default:
		d.numberMatches(n, &rows, severalMatches)
	}
	return rows
}

// deriveStreams is the rule for a join of two streams. It changes the bounds in the columns of both sides.
func (n *Join) deriveStreams(d *derivation, left, right property.Rows) property.Rows {
	rows := property.Rows{IDs: left.IDs.Pair(right.IDs), Watermark: leastWatermark([]property.Rows{left, right})}
	if n.Kind == Semi {
		rows.IDs = left.IDs
	}

	if !Changing(n) && n.matchesNulls() && !d.has(feature.NullJoinKeys) {
		d.result.Flaws |= property.MatchedNulls
		rows.IDs.Flaws |= property.MatchedNulls // the unmatched rows that replace those pairs have other IDs
	}

	switch l, r, equal := n.EqualTimes(); {
	case !waits(n, rows): // No watermark drives the join, so all columns lose their bounds.
		holdBack(left.Columns, nil, nil)
		holdBack(right.Columns, nil, nil)
	case equal:
		n.deriveEqualTimes(d, rows, joinTime{n.Left, left.Columns, l}, joinTime{n.Right, right.Columns, r})
	default:
		rows.Watermark = n.deriveRange(d, rows, joinTime{n.Left, left.Columns, n.LeftTime}, joinTime{n.Right, right.Columns, n.RightTime})
	}
	return rows
}

// matchesNulls reports whether n is a FULL JOIN in which both sides may have a NULL key that must not match.
func (n *Join) matchesNulls() bool {
	if n.Kind != Full {
		return false
	}

	// An event time is never NULL, and the condition may rule out other NULLs.
	notNull := []int{n.LeftTime}
	if n.Cond != nil {
		for _, c := range SplitAnd(n.Cond) {
			if x, ok := expr.NotNull(c); ok {
				expr.NullColumns(x, func(i int) { notNull = append(notNull, i) })
			}
		}
	}
	isNotNull := func(key expr.Expr, offset int) bool {
		i, plain := expr.ColumnOrdinal(key)
		return plain && slices.Contains(notNull, i+offset)
	}

	for i := range n.LeftKeys {
		if !n.NullSafe[i] && !isNotNull(n.LeftKeys[i], 0) && !isNotNull(n.RightKeys[i], len(n.Left.Schema().Fields)) {
			return true
		}
	}
	return false
}

// joinTime is the column by which the rows of one side of a join are evicted.
type joinTime struct {
	input   Node
	columns []property.Column
	ordinal int // -1 if the side has no such column
}

// await returns the bound of the time as the join sees it, or nil if the side has no time column.
func (t joinTime) await(d *derivation, rows property.Rows) *property.Bound {
	if t.ordinal < 0 {
		return nil
	}
	name := t.input.Schema().Fields[t.ordinal].Name
	return d.await(rows, awaitedTime{operator: "the join", column: name, time: t.columns[t.ordinal].Bound})
}

// holdBack sets the bound of the time column in the output of the join to held, which may be nil.
func (t joinTime) holdBack(held *property.Bound) {
	if t.ordinal < 0 {
		holdBack(t.columns, nil, nil)
		return
	}
	holdBack(t.columns, t.columns[t.ordinal].Bound, held)
	t.columns[t.ordinal].Bound = held
}

// deriveEqualTimes bounds a join on equal times. Such a join evicts the rows with a given time once that time is
// complete on both sides.
func (n *Join) deriveEqualTimes(d *derivation, rows property.Rows, left, right joinTime) {
	// The executor adds UntilEnd to each time before it compares that with the mark.
	mark := property.LeastOf(left.await(d, rows), right.await(d, rows)).Add(property.Mark, n.UntilEnd-1)
	d.setMark(n, mark)

	held := mark.Add(property.Held, 1-n.UntilEnd)
	left.holdBack(held)
	right.holdBack(held)
}

// deriveRange bounds a join by the distance of two times. It returns the watermark for times that have no bound.
func (n *Join) deriveRange(d *derivation, rows property.Rows, left, right joinTime) *property.Bound {
	times := []*property.Bound{left.await(d, rows), right.await(d, rows)}
	accepted := property.LeastOf(slices.DeleteFunc(times, func(b *property.Bound) bool { return b == nil })...)
	mark := accepted.Add(property.Mark, 0)
	d.setMark(n, mark)

	// A side whose rows are never evicted has no bound.
	var leftHeld, rightHeld *property.Bound
	watermark := rows.Watermark
	if b := n.Bound; b != nil && b.HasHi {
		leftHeld = heldFor(mark, b.Hi, n.Kind == Left || n.Kind == Full)
		watermark = property.LeastOf(watermark, leftHeld)
	}
	if b := n.Bound; b != nil && b.HasLo {
		rightHeld = heldFor(mark, -b.Lo, n.Kind == Right || n.Kind == Full)
		watermark = property.LeastOf(watermark, rightHeld)
	}

	left.holdBack(leftHeld)
	right.holdBack(rightHeld)
	return watermark
}

// heldFor returns the output bound for the time of one side, whose rows match rows of the other side that are up to
// reach µs later. outer is set if the join also emits this side's unmatched rows.
func heldFor(mark *property.Bound, reach int64, outer bool) *property.Bound {
	held := mark.Add(property.Held, -max(0, reach))
	if outer {
		// Unmatched rows are emitted when they are evicted, and eviction rounds their time up to a millisecond.
		held = mark.Map(property.Held, func(t int64) int64 { return min(t, 1000*civil.FloorDiv(t-reach-1, 1000)+1) })
	}
	return held.Lagging(max(0, reach))
}
