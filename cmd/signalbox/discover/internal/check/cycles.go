package check

import (
	"math"
	"slices"
	"time"

	"signalbox/cmd/signalbox/discover/internal/model"
)

const (
	maxCycleLength  = 64 // the largest number of unnamed devices that is detected in one row
	minCycleSteps   = 7
	minCycleMatches = 5
)

// cycleTime returns the period after which a row's values recur, with different values in between, or 0.
func cycleTime(e *model.Readings, rows []int, c int) time.Duration {
	rows = rows[:min(len(rows), 4*maxCycleLength)]
	var steps []float64
	for i := 1; i < len(rows); i++ {
		steps = append(steps, math.Abs(e.Numbers[c][rows[i]]-e.Numbers[c][rows[i-1]]))
	}
	slices.Sort(steps)
	if len(steps) < minCycleSteps || steps[len(steps)/3] <= model.MinJump*math.Abs(e.Numbers[c][rows[0]]) {
		return 0
	}

	for n := 2; n <= maxCycleLength && 2*n < len(rows); n++ {
		for _, from := range []int{1, len(rows)/2 - n/2, len(rows) - n - 1} {
			if wait := e.Times[rows[from+n]].Sub(e.Times[rows[from]]); wait >= model.MinInterval &&
				recursAfter(e, rows, c, wait, steps[len(steps)/2]/6) {
				return wait
			}
		}
	}
	return 0
}

// recursAfter reports whether most readings that are wait apart have nearly the same value.
func recursAfter(e *model.Readings, rows []int, c int, wait time.Duration, near float64) bool {
	pairs := 0
	same := 0
	next := 0
	for _, row := range rows {
		off := func(i int) time.Duration { return (e.Times[rows[i]].Sub(e.Times[row]) - wait).Abs() }
		for next+1 < len(rows) && off(next+1) <= off(next) {
			next++
		}

		if off(next) <= wait/50 {
			pairs++
			if math.Abs(e.Numbers[c][row]-e.Numbers[c][rows[next]]) <= near {
				same++
			}
		}
	}

	return same >= max(minCycleMatches, len(rows)/3) && same*4 >= pairs*3
}
