package series

import "math"

// Statistics are what a legend can show. They are the JSON names of the fields of Summary.
var Statistics = []string{"last", "mean", "min", "max", "sum"}

// Summary describes all values of a series in the range, also those that are not drawn. A field is nil if it has no value.
type Summary struct {
	Last *float64 `json:"last,omitempty"`
	Mean *float64 `json:"mean,omitempty"`
	Min  *float64 `json:"min,omitempty"`
	Max  *float64 `json:"max,omitempty"`
	Sum  *float64 `json:"sum,omitempty"`
}

// tally accumulates a Summary.
type tally struct {
	count           int
	sum, low, high  float64
	last            float64
	firstAt, lastAt int64
}

// add records a value at a time. Of two values with the same time, the one added later counts as the last.
func (t *tally) add(at int64, value float64) {
	if t.count == 0 {
		*t = tally{low: value, high: value, firstAt: at, lastAt: at}
	}

	t.count++
	t.sum += value
	t.low = min(t.low, value)
	t.high = max(t.high, value)
	t.firstAt = min(t.firstAt, at)
	if at >= t.lastAt {
		t.lastAt = at
		t.last = value
	}
}

// summary returns the Summary of a series, or nil unless the options ask for one. The value with which a Steps chart
// begins counts for the last, minimum and maximum values. It is not a row of the range, so it is not part of the sum or
// the mean.
func (r *reducer) summary(t *trace) *Summary {
	if !r.Summarize {
		return nil
	}

	s := &Summary{}
	all := t.tally
	if all.count > 0 {
		s.Sum = finite(all.sum)
		s.Mean = finite(all.sum / float64(all.count))
	}

	if t.before.of != nil && (all.count == 0 || all.firstAt > r.start()) {
		all.add(t.before.at, t.before.value)
	}
	if all.count > 0 {
		s.Last = &all.last
		s.Min = &all.low
		s.Max = &all.high
	}
	return s
}

// finite returns nil for a sum that has overflowed.
func finite(v float64) *float64 {
	if math.IsInf(v, 0) || math.IsNaN(v) {
		return nil
	}
	return &v
}
