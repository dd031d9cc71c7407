package reduce

import (
	"math"
	"slices"

	"signalbox/edge/wire"
)

const (
	strideSamples = 100
	maxStrides    = 4096
	// strideBudget is the time (µs) in which the engine refills the whole cost budget of a query.
	strideBudget = 2 * second
)

// strides divides a large advance of the watermark into strides of about strideSamples samples, each with its own cost
// budget. Otherwise a backlog would suspend SQL that is cheap enough for the same samples when they come live.
type strides struct {
	ends    []int64 // the event times at which the pending strides end, ascending
	samples int     // the number of samples since an end was last due
}

func (s *strides) fields(f *wire.Fields) {
	wire.List(f, &s.ends, math.MaxInt, "strides", func(t *int64) { f.Int(t) })
	wire.Uint(f, &s.samples)
}

// add counts samples, and ends a stride at the time of every strideSamples-th one, but no later than now.
func (s *strides) add(times []int64, now int64) {
	for _, t := range times {
		s.samples = (s.samples + 1) % strideSamples
		if s.samples == 0 && len(s.ends) < maxStrides {
			i, _ := slices.BinarySearch(s.ends, min(t, now))
			s.ends = slices.Insert(s.ends, i, min(t, now))
		}
	}
}

// take removes and returns the ends before a watermark.
func (s *strides) take(watermark int64) []int64 {
	n, _ := slices.BinarySearch(s.ends, watermark)
	passed := s.ends[:n:n]
	s.ends = s.ends[n:]
	return passed
}
