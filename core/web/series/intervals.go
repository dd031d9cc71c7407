package series

import (
	"cmp"
	"slices"
)

// A pause is a gap if it is more than gapFactor times the median of the gapContext pauses on either side. The
// comparison is local because a device may change its reporting interval.
const (
	gapFactor  = 4
	gapContext = 5
)

// sample is one value of a series.
type sample struct {
	at    int64 // a time in µs, or the ordinal of a category
	value float64
	of    *trace // the series; nil if the sample is unset
}

// interval summarizes the samples in a part of the x axis.
type interval struct {
	first, last, low, high sample
	count                  int
	mean                   float64
	states                 []occurrence // only in a States chart

	// lowIsLater is set if low came after high in the order of the rows. It matters if they have the same timestamp.
	lowIsLater bool
}

// extreme returns the value that is furthest from zero.
func (v *interval) extreme() float64 {
	if -v.low.value > v.high.value {
		return v.low.value
	}
	return v.high.value
}

// intervals maps a slot to the summary of its samples.
type intervals map[int64]*interval

// slot returns the number of the interval of length step that contains at. It rounds down, also before 1970.
func slot(at, step int64) int64 {
	if at < 0 {
		return (at+1)/step - 1
	}
	return at / step
}

// roundSteps are the possible lengths of intervals, in µs. Each divides the next, so that intervals merge exactly. The
// double of each is a round length too.
var roundSteps = []int64{1, 5, 10, 50, 100, 500, 1e3, 5e3, 10e3, 50e3, 100e3, 500e3, 1e6, 5e6, 15e6, 30e6,
	minute, 5 * minute, 15 * minute, 30 * minute, hour, 3 * hour, 6 * hour, 12 * hour}

const minute, hour = 60e6, 3600e6

func nextStep(step int64) int64 {
	if i := slices.Index(roundSteps, step); i >= 0 && i+1 < len(roundSteps) {
		return roundSteps[i+1]
	}
	return 2 * step
}

// merge adds the samples of v to the interval in v's slot.
func (m intervals) merge(v *interval, step int64) {
	key := slot(v.first.at, step)
	into := m[key]
	if into == nil {
		copied := *v
		m[key] = &copied
		return
	}

	into.states = mergeStates(into.states, v.states)
	into.count += v.count
	weight := float64(v.count) / float64(into.count) // a sum could overflow
	into.mean = into.mean*(1-weight) + v.mean*weight

	if v.first.at < into.first.at {
		into.first = v.first
	}
	if v.last.at >= into.last.at { // of two rows with one timestamp, the later one lasts
		into.last = v.last
	}

	if v.low.value < into.low.value || (v.low.value == into.low.value && v.low.at < into.low.at) {
		into.low = v.low
		into.lowIsLater = v.count == 1 || v.lowIsLater
	}
	if v.high.value > into.high.value || (v.high.value == into.high.value && v.high.at < into.high.at) {
		into.high = v.high
		into.lowIsLater = v.lowIsLater
	}
}

// coarsened merges the intervals into longer ones of length step. It reuses the intervals of m, which must not be used
// afterwards.
func (m intervals) coarsened(step int64) intervals {
	out := make(intervals, len(m))
	for _, v := range m {
		if key := slot(v.first.at, step); out[key] == nil {
			out[key] = v
		} else {
			out.merge(v, step)
		}
	}
	return out
}

// segments sorts the intervals and splits them at gaps that are longer than an interval.
func (m intervals) segments(step int64) (out [][]*interval) {
	list := m.sorted()
	pauses, before := pausesOf(list)
	for i, v := range list {
		if i == 0 || (pauses[before[i]] > float64(step) && isGap(pauses, before[i])) {
			out = append(out, nil)
		}
		out[len(out)-1] = append(out[len(out)-1], v)
	}
	return out
}

// pausesOf lists the pauses in a sorted list of intervals: the time between neighbours, and the mean time between the
// samples inside each interval. before[i] is the index of the pause that precedes interval i.
func pausesOf(list []*interval) (pauses []float64, before []int) {
	before = make([]int, len(list))
	for i, v := range list {
		if i > 0 {
			before[i] = len(pauses)
			pauses = append(pauses, float64(v.first.at)-float64(list[i-1].last.at))
		}
		if v.last.at > v.first.at {
			pauses = append(pauses, float64(v.last.at-v.first.at)/float64(v.count-1))
		}
	}
	return pauses, before
}

// isGap reports whether pauses[i] is so much longer than the pauses around it that the line is interrupted there.
func isGap(pauses []float64, i int) bool {
	usual := max(median(pauses[max(0, i-gapContext):i]), median(pauses[i+1:min(len(pauses), i+1+gapContext)]))
	return usual > 0 && pauses[i] > gapFactor*usual
}

func median(values []float64) float64 {
	if len(values) == 0 {
		return 0
	}
	return slices.Sorted(slices.Values(values))[(len(values)-1)/2]
}

// line returns the points of each segment: its ends, and the extremes of each interval. reduced reports whether that
// leaves out any sample.
func (m intervals) line(step int64) (out [][][2]float64, reduced bool) {
	for _, segment := range m.segments(step) {
		samples := []sample{segment[0].first}
		count := 0
		for _, v := range segment {
			samples = append(samples, v.low, v.high)
			count += v.count
		}
		samples = append(samples, segment[len(segment)-1].last)

		slices.SortStableFunc(samples, func(a, b sample) int { return cmp.Compare(a.at, b.at) })
		var points [][2]float64
		for _, s := range slices.Compact(samples) {
			points = append(points, [2]float64{millis(s.at), s.value})
		}
		out = append(out, points)
		reduced = reduced || len(points) < count
	}
	return out, reduced
}

// bands returns a Band for each interval, by segment.
func (m intervals) bands(step int64) (out [][]Band) {
	for _, segment := range m.segments(step) {
		var bands []Band
		for _, v := range segment {
			mean := min(max(v.mean, v.low.value), v.high.value) // despite rounding errors
			bands = append(bands, Band{millis(v.first.at + (v.last.at-v.first.at)/2), mean, v.low.value, v.high.value})
		}
		out = append(out, bands)
	}
	return out
}

// envelope returns an Extent for each interval, by segment. m must hold the samples of all series together.
func (m intervals) envelope(step int64) (out [][]Extent) {
	for _, segment := range m.segments(step) {
		var extents []Extent
		for _, v := range segment {
			extents = append(extents, Extent{millis(v.high.at), v.low.value, v.high.value, v.low.of.name, v.high.of.name})
		}
		out = append(out, extents)
	}
	return out
}

// bars returns a single segment with the extreme value of each listed category. A point's x is its index in categories.
func (m intervals) bars(categories []int64) [][][2]float64 {
	points := [][2]float64{}
	for i, ordinal := range categories {
		if m[ordinal] != nil {
			points = append(points, [2]float64{float64(i), m[ordinal].extreme()})
		}
	}
	return [][][2]float64{points}
}
