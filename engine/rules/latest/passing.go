package latest

import (
	"slices"

	"signalbox/engine/batch"
	"signalbox/engine/column"
)

// Judge returns the versions for which the condition of a rule is true.
type Judge func(*Versions) (rows []int32)

// keepPassingValues keeps the versions that Messages would drop as partial although they show a transient fault, one
// that is gone again by the end of their message. It clears their marks in partial. columns are the columns without a
// FILTER on which the rule's conditions depend.
//
// A version qualifies if one of the columns has another value at the end of the message, and the rule's condition is
// true whatever the channels that are still to come may be. A good quality code therefore never vouches for the next
// channel. The kept versions get the channel values of the whole message.
func (r *Recorder) keepPassingValues(v *Versions, columns []int, partial []bool, judge Judge) {
	// ends has, for each row, the last row of its message.
	ends := slices.Clone(batch.Ordinals(v.Rows.Len))
	for i, j := range slices.Backward(v.previous) {
		if j >= 0 && partial[j] {
			ends[j] = ends[i]
		}
	}

	var candidates []int32
	for i, end := range ends {
		transient := func(c int) bool { return !v.Rows.Cols[c].IsNull(i) && !sameCell(v.Rows.Cols[c], i, int(end)) }
		if partial[i] && slices.ContainsFunc(columns, transient) {
			candidates = append(candidates, int32(i))
		}
	}
	if candidates == nil {
		return
	}

	faults := judge(r.withoutLaterChannels(v, candidates))
	if faults == nil {
		return
	}
	for _, n := range faults {
		partial[candidates[n]] = false
	}

	whole := v.Rows.Pick(ends)
	// Copy the batch, because other rules share it.
	v.Rows = &column.Batch{Schema: v.Rows.Schema, Cols: slices.Clone(v.Rows.Cols), Len: v.Rows.Len}
	for _, call := range r.filtered {
		c := len(r.aggregate.Keys) + call
		v.Rows.Cols[c] = whole.Cols[c]
	}
}

// withoutLaterChannels returns the selected versions, with NULL in the channels that later rows of their key and
// timestamp set.
func (r *Recorder) withoutLaterChannels(v *Versions, rows []int32) *Versions {
	picked := v.Rows.Pick(rows)
	ahead := v.setsAhead()
	for n, call := range r.filtered {
		c := len(r.aggregate.Keys) + call
		known := column.New(picked.Cols[c].Type, len(rows))
		for _, row := range rows {
			if ahead[row]>>(n%64)&1 != 0 {
				known.AppendNull()
			} else {
				known.Append(v.Rows.Cols[c].Datum(int(row)))
			}
		}
		picked.Cols[c] = known
	}
	return &Versions{Rows: picked}
}
