package plot

import (
	"cmp"
	"slices"
	"time"

	"github.com/go-analyze/charts"
)

// The chart in a notification has evenly spaced points.
const (
	maxPoints = 240 // of a curve
	maxGap    = 3   // points without a value that a curve crosses; a longer gap is shown
)

// curve is one line of an Alert.
type curve struct {
	sum []float64 // by slot of time
	n   []int
}

// points are the means of the slots; short gaps are crossed in a straight line.
func (c *curve) points() []float64 {
	out := make([]float64, len(c.n))
	last := -1
	for i, n := range c.n {
		if out[i] = charts.GetNullValue(); n == 0 {
			continue
		}
		out[i] = c.sum[i] / float64(n)
		if gap := i - last - 1; last >= 0 && gap <= maxGap {
			for j := last + 1; j < i; j++ {
				out[j] = out[last] + (out[i]-out[last])*float64(j-last)/float64(i-last)
			}
		}
		last = i
	}
	return out
}

// slots are equal parts of time.
type slots struct {
	first, step int64 // µs
	n           int
}

// newSlots takes the distance of the rows when that gives few enough points, so that each window of a table is a point.
func newSlots(times []int64) slots {
	slices.Sort(times)
	times = slices.Compact(times)
	if len(times) == 0 {
		return slots{step: 1, n: 1}
	}
	first, span := times[0], times[len(times)-1]-times[0]
	step := max(span, 1)
	for i := range times[1:] {
		step = min(step, times[i+1]-times[i])
	}
	step = max(step, span/(maxPoints-1)+1)
	return slots{first: first, step: step, n: int(span/step) + 1}
}

func (s slots) of(at int64) int { return int((at - s.first) / s.step) }

func (s slots) labels(zone *time.Location) []string {
	layout := timeLayout(time.Duration(int64(s.n)*s.step) * time.Microsecond)
	out := make([]string, s.n)
	for i := range out {
		out[i] = time.UnixMicro(s.first + int64(i)*s.step).In(cmp.Or(zone, time.UTC)).Format(layout)
	}
	return out
}
