package series

import (
	"cmp"
	"fmt"
	"maps"
	"slices"

	"signalbox/internal/errcode"
)

// cells returns the mean of each interval, placed at a time that all series share. It also returns bands if any
// interval has several values.
func (r *reducer) cells(t *trace) (points [][2]float64, bands []Band) {
	merged := false
	for _, key := range slices.Sorted(maps.Keys(t.intervals)) {
		v := t.intervals[key]
		at := millis(r.all[key].first.at)
		points = append(points, [2]float64{at, v.mean})
		bands = append(bands, Band{at, v.mean, v.low.value, v.high.value})
		merged = merged || v.count > 1
	}
	if !merged {
		bands = nil
	}
	return points, bands
}

// aligned interpolates a line at each of the sorted slots, except in its gaps. Lines can then be added up, although
// devices report at different moments.
func (r *reducer) aligned(t *trace, slots []int64) (segments [][][2]float64) {
	for _, segment := range t.intervals.segments(r.step) {
		var points [][2]float64
		i, _ := slices.BinarySearch(slots, slot(segment[0].first.at, r.step))
		// For each interval v, add a point at v's own slot, and interpolated ones at the slots since the previous
		// interval. i is the index of the next slot to fill.
		for n, v := range segment {
			for own := slot(v.first.at, r.step); i < len(slots) && slots[i] <= own; i++ {
				at := r.all[slots[i]].first.at
				value := v.mean
				if slots[i] < own {
					before := segment[n-1]
					share := float64(at-before.last.at) / float64(v.first.at-before.last.at)
					value = before.mean*(1-share) + v.mean*share
				}
				points = append(points, [2]float64{millis(at), value})
			}
		}
		segments = append(segments, points)
	}

	if len(segments) > 0 {
		r.holdEnds(t, slots, segments)
	}
	return segments
}

// holdFactor times its reporting interval is how far a stacked line is extended to reach an end of the chart.
const holdFactor = 2

// holdEnds extends the segments of a stacked line to both ends of the chart, with its first and its last value. The
// total would otherwise dip wherever a device has not reported yet.
func (r *reducer) holdEnds(t *trace, slots []int64, segments [][][2]float64) {
	list := t.intervals.sorted()
	pauses, _ := pausesOf(list)

	// held repeats the mean of v at the slots in keys, unless the distance to the end of the chart is too long for the
	// nearby pauses.
	held := func(v *interval, keys []int64, distance int64, nearby []float64) (points [][2]float64) {
		if float64(distance) >= holdFactor*max(median(nearby), float64(r.step)) {
			return nil
		}
		for _, key := range keys {
			points = append(points, [2]float64{millis(r.all[key].first.at), v.mean})
		}
		return points
	}

	first := list[0]
	last := list[len(list)-1]
	n := min(gapContext, len(pauses))
	from, _ := slices.BinarySearch(slots, slot(first.first.at, r.step))
	to, _ := slices.BinarySearch(slots, slot(last.first.at, r.step))

	segments[0] = append(held(first, slots[:from], first.first.at-r.first, pauses[:n]), segments[0]...)
	end := &segments[len(segments)-1]
	*end = append(*end, held(last, slots[to+1:], r.last-last.last.at, pauses[len(pauses)-n:])...)
}

// remainder adds up the series that a stack or a pie omits, so that its total is right.
type remainder struct {
	last  Series // the series added last, which supplies the column
	count int
	total float64             // the sum of the values of all their rows
	sums  map[float64]float64 // the sum at each x position
}

func (m *remainder) add(s Series) {
	m.last = s
	m.count++
	for _, p := range slices.Concat(s.Segments...) {
		m.sums[p[0]] += p[1]
	}
}

func (m *remainder) series(summarize bool) Series {
	points := [][2]float64{}
	for _, at := range slices.Sorted(maps.Keys(m.sums)) {
		points = append(points, [2]float64{at, m.sums[at]})
	}

	s := Series{Name: fmt.Sprintf("%d others", m.count), Column: m.last.Column, Duration: m.last.Duration,
		Remainder: true, Segments: [][][2]float64{points}}
	if summarize {
		s.Summary = &Summary{Sum: finite(m.total)}
	}
	return s
}

// checkShares refuses a pie with a negative slice.
func (r *reducer) checkShares() error {
	if r.Type != Pie || len(r.traces) == 0 {
		return nil
	}
	least := slices.MinFunc(r.ranked(), func(a, b *trace) int { return cmp.Compare(a.total, b.total) })
	if least.total < 0 {
		return errcode.Errorf(errcode.Invalid, "a pie cannot show the negative value of %s: use type: bars", least.name)
	}
	return nil
}
