package alert

import (
	"signalbox/engine/column"
	"signalbox/internal/feature"
)

// Most readings are healthy, and an agent sends the readings of a device together. In such a quiet run, only the last
// row has a lasting effect on the key. The other rows are added to the chart, but not evaluated.

// skipsRuns reports whether quiet runs may be skipped in this observation.
func (o *observer) skipsRuns() bool {
	by := o.rows.by
	oneKeyColumn := len(by) == 1 && !by[0].HasNulls()
	plain := oneKeyColumn && !o.rows.time.HasNulls() && !o.rows.cond.HasNulls()
	needsEveryRow := o.delayed || o.remembers || o.Hidden != nil || o.Date != nil || o.Tracking.Holders
	return plain && o.features.Has(feature.AlertDeviceTime) && !needsEveryRow
}

// endOfQuietRun returns the last row of the quiet run that starts at row i, or i if there is none. The rows of a quiet
// run belong to the inactive key k, are current and in order, and have a false condition.
func (o *observer) endOfQuietRun(r *ruleState, k int32, i int) int {
	key := &r.keys[k]
	v := &o.rows
	times := v.time.I64
	conds := v.cond.I64

	idle := key.Over() && key.journal == nil && !key.outage.merges()
	quiet := idle && conds[i] == 0 && times[i] > key.Last() && times[i] >= o.oldest
	if !quiet {
		return i
	}

	end := i
	for j := i + 1; j < v.time.Len(); j++ {
		// No timer may expire between two rows of the run.
		follows := times[j] > times[j-1] && times[j] < key.Due() && (r.timing.Absent == 0 || times[j]-times[j-1] < r.timing.Absent)
		if !follows || conds[j] != 0 || !sameKey(v.by[0], i, j) || truth(v.resolve, i) != truth(v.resolve, j) {
			break
		}
		end = j
	}

	if end > i && o.Agent != nil && o.overtakes(o.Agent(i)) {
		return i
	}
	return end
}

// extendTrail adds the last of the skipped rows, from first up to but not including end, to the key's trail.
func (o *observer) extendTrail(a instance, first, end int) {
	for i := max(first, end-trailLength); i < end; i++ {
		at := o.rows.time.I64[i]
		a.trail.advance(a.Last(), at)
		a.trail.push(no, truth(o.rows.resolve, i))
		a.Skip(at, no, &a.rule.timing)
	}
}

// sameKey reports whether two rows certainly have the same value.
func sameKey(c *column.Column, i, j int) bool {
	switch c.Type.Kind.Storage() {
	case column.StoreDict:
		return c.Codes[i] == c.Codes[j]
	case column.StoreI64:
		return c.I64[i] == c.I64[j]
	}
	return false
}
