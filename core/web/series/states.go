package series

import (
	"cmp"
	"maps"
	"math"
	"slices"

	"signalbox/internal/errcode"
)

var errTooManyStates = errcode.Errorf(errcode.Invalid,
	"the last column has more than %d states (MaxStates): group them with CASE, or use type: steps", MaxStates)

// occurrence summarizes the samples of one state in an interval. first <= since <= last, and all are times of samples.
// since is the start of the state's last run of consecutive samples, if rows came in order of time. For example, with
// the states A, B, A, A at the times 1 to 4, A has first = 1, since = 3 and last = 4.
type occurrence struct {
	state              float64
	first, since, last int64
}

// mergeStates adds the occurrences of b to those of a.
func mergeStates(a, b []occurrence) []occurrence {
	for _, o := range b {
		other := int64(math.MinInt64) // the last sample of another state
		for _, list := range [2][]occurrence{a, b} {
			for _, x := range list {
				if x.state != o.state {
					other = max(other, x.last)
				}
			}
		}

		i := slices.IndexFunc(a, func(x occurrence) bool { return x.state == o.state })
		if i < 0 {
			a = append(a, o)
			continue
		}

		// The merged run begins at the earliest known sample of this state after the last sample of any other.
		was := a[i]
		a[i].first = min(was.first, o.first)
		a[i].last = max(was.last, o.last)
		a[i].since = a[i].last
		for _, at := range [...]int64{was.since, was.last, o.since, o.last} {
			if at > other {
				a[i].since = min(a[i].since, at)
			}
		}
	}
	return a
}

func (m intervals) sorted() []*interval {
	return slices.SortedFunc(maps.Values(m), func(a, b *interval) int { return cmp.Compare(a.first.at, b.first.at) })
}

// changes returns a point for each state that occurs in an interval, and one for the state in which the interval ends.
// inexact reports whether there may have been more changes.
func (m intervals) changes() (points [][2]float64, inexact bool) {
	for _, v := range m.sorted() {
		slices.SortStableFunc(v.states, func(a, b occurrence) int { return cmp.Compare(a.first, b.first) })
		final := v.states[0]
		other := int64(math.MinInt64)
		for i, o := range v.states {
			points = append(points, [2]float64{millis(o.first), o.state})

			// The points show one change for each state and one at the end. There may have been more if two states
			// alternate, and the interval has more samples than that.
			alternates := i > 0 && v.states[i-1].last > o.first
			inexact = inexact || (alternates && v.count > len(v.states)+1)
			if o.state == v.last.value {
				final = o
			} else {
				other = max(other, o.last)
			}
		}

		if final.since < other { // the other state's rows came afterwards
			final.since = final.last
		}
		points = append(points, [2]float64{millis(final.since), final.state})
	}
	return points, inexact
}

// steps returns the first, the extreme and the last values of each interval. inexact reports whether that may omit a
// change.
func (m intervals) steps() (points [][2]float64, inexact bool) {
	for _, v := range m.sorted() {
		samples := []sample{v.first, v.low, v.high, v.last}
		if v.lowIsLater {
			samples[1] = v.high
			samples[2] = v.low
		}
		slices.SortStableFunc(samples, func(a, b sample) int { return cmp.Compare(a.at, b.at) })
		samples = slices.Compact(samples)
		for _, s := range samples {
			points = append(points, [2]float64{millis(s.at), s.value})
		}
		inexact = inexact || (len(samples) < v.count && v.low.value < v.high.value)
	}
	return points, inexact
}

// heldPoints returns the changes of a series, beginning with its value from before the range.
func (r *reducer) heldPoints(t *trace) (points [][2]float64, inexact bool) {
	if r.Type == States {
		points, inexact = t.intervals.changes()
	} else {
		points, inexact = t.intervals.steps()
	}

	if t.before.of != nil && (len(points) == 0 || points[0][0] > millis(r.start())) {
		points = slices.Insert(points, 0, [2]float64{millis(r.start()), t.before.value})
	}
	// A point that repeats the previous value is no change.
	return slices.CompactFunc(points, func(a, b [2]float64) bool { return a[1] == b[1] }), inexact
}

// nameStates lists the states that are drawn, and renumbers the points accordingly.
func (r *reducer) nameStates(c *Chart) error {
	used := map[string]bool{}
	for _, s := range c.Series {
		for _, p := range s.Segments[0] {
			used[r.categories[int(p[1])]] = true
		}
	}

	if len(used) > MaxStates {
		return errTooManyStates
	}

	c.States = slices.Sorted(maps.Keys(used))
	for _, s := range c.Series {
		for i, p := range s.Segments[0] {
			s.Segments[0][i][1] = float64(slices.Index(c.States, r.categories[int(p[1])]))
		}
	}
	return nil
}
