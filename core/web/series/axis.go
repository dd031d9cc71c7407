package series

import (
	"cmp"
	"math"
	"time"

	"signalbox/core/web/semantics"
)

// Bucket is a position on a time axis, and the start and the exclusive end of its bar or cell.
type Bucket = [3]float64

// columns returns what is known about the columns of the rows, or nil.
func (o Options) columns() []semantics.Column {
	if o.Columns == nil {
		return nil
	}
	return o.Columns()
}

// instant converts a time on the x axis, which may be a wall time, to an instant.
func (r *reducer) instant(at int64) int64 {
	if !r.layout.xFacts.WallTime {
		return at
	}
	return semantics.FromWall(at, r.zone())
}

func (r *reducer) zone() *time.Location { return r.layout.xFacts.Location(cmp.Or(r.Zone, time.UTC)) }

// start returns Options.Start in the terms of the x axis, which may use wall times.
func (r *reducer) start() int64 {
	at := r.Start()
	if !r.layout.xFacts.WallTime || at == math.MinInt64 {
		return at
	}
	return semantics.ToWall(at, r.zone())
}

// includes reports whether a time, or a part of its bucket, is in the range.
func (r *reducer) includes(at int64) bool {
	if r.Within == nil || r.Within(r.instant(at)) || r.isBeforeRange(at) {
		return true
	}

	from, to := r.layout.xFacts.Bucket(at)
	if from == to {
		return false
	}
	holdsStart := r.Start != nil && from <= r.start() && r.start() < to
	return holdsStart || r.Within(r.instant(from))
}

// isBeforeRange reports whether a time is before the range of a Steps or States chart. A row at such a time can only
// supply the initial value of its series.
func (r *reducer) isBeforeRange(at int64) bool {
	return r.Type.holdsValues() && r.Start != nil && at < r.start()
}

// buckets returns the extent of the bars or cells in the sorted slots, if the x axis has a period.
func (r *reducer) buckets(slots []int64) (all []Bucket) {
	x := r.layout.xFacts
	if x.Period == "" || r.layout.categorical || (r.Type != Bars && r.Type != Heatmap) {
		return nil
	}

	for _, key := range slots {
		v := r.all[key]
		from, _ := x.Bucket(v.first.at)
		_, to := x.Bucket(v.last.at)
		all = append(all, Bucket{millis(v.first.at), millis(from), millis(to)})
	}
	return all
}
