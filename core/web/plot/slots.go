package plot

import (
	"cmp"
	"slices"
	"time"

	"github.com/go-analyze/charts"
)

// The chart in a notification needs evenly spaced points, so its time range is divided into equal slots.
const (
	maxSlots      = 240
	maxGap        = 3 // a curve crosses this many empty slots; a longer gap is shown
	pointsPerSlot = 2 // the slot's minimum and maximum
)

// values returns the points of a curve: the minimum and maximum of each slot, in the order in which they occurred.
// Short gaps are interpolated. A value before a longer gap fills its slot, because a single point would not be drawn.
func (s slots) values(c Curve) []float64 {
	bySlot := make([][]float64, s.n)
	for i, at := range c.At {
		bySlot[s.of(at)] = append(bySlot[s.of(at)], c.Values[i])
	}

	out := slices.Repeat([]float64{charts.GetNullValue()}, s.points())
	last := -1 // the index in out of the previous slot's last distinct value
	for slot, values := range bySlot {
		if len(values) == 0 {
			continue
		}

		low := slices.Index(values, slices.Min(values))
		high := slices.Index(values, slices.Max(values))
		i := slot * pointsPerSlot
		out[i] = values[min(low, high)]
		out[i+1] = values[max(low, high)]

		// Interpolate from the previous value, unless more than maxGap empty slots lie between. If the previous slot
		// has only one distinct value, the line starts at its first point and overwrites the second.
		if gap := slot - last/pointsPerSlot - 1; last >= 0 && gap <= maxGap {
			for j := last + 1; j < i; j++ {
				out[j] = out[last] + (out[i]-out[last])*float64(j-last)/float64(i-last)
			}
		}
		last = i
		if low != high {
			last++
		}
	}
	return out
}

// slots divides time into n intervals of length step, beginning at first.
type slots struct {
	first, step int64 // µs
	n           int
}

// newSlots returns slots that cover times, which it modifies. The step is the smallest distance between two times, so
// that each window of a table gets its own slot, unless that would exceed maxSlots.
func newSlots(times []int64) slots {
	slices.Sort(times)
	times = slices.Compact(times)
	if len(times) == 0 {
		return slots{step: 1, n: 1}
	}

	first := times[0]
	span := times[len(times)-1] - times[0]
	step := max(span, 1)
	for i := range times[1:] {
		step = min(step, times[i+1]-times[i])
	}
	step = max(step, span/(maxSlots-1)+1)
	return slots{first: first, step: step, n: int(span/step) + 1}
}

// of returns the index of the slot that contains the time at.
func (s slots) of(at int64) int { return int((at - s.first) / s.step) }

func (s slots) points() int { return s.n * pointsPerSlot }

func (s slots) labels(zone *time.Location) []string {
	layout := timeLayout(time.Duration(int64(s.n)*s.step) * time.Microsecond)
	out := make([]string, s.points())
	for i := range out {
		out[i] = time.UnixMicro(s.first + int64(i/pointsPerSlot)*s.step).In(cmp.Or(zone, time.UTC)).Format(layout)
	}
	return out
}
