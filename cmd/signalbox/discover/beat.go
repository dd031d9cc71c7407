package discover

import (
	"math"
	"slices"
	"time"
)

// A device keeps its pace, but a listener does not hear it so: a message is lost, some come late, and the first one is what the broker had
// kept. Among forty devices that happens in each minute. The other readings are still on the beat.

// inOrder are the readings of each device that have a column, in the order of their times.
func (e *evidence) inOrder(keys []int, c int) map[int][]int {
	devices := map[int][]int{}
	for row, device := range e.by(keys) {
		if e.codes[c][row] > 0 {
			devices[device] = append(devices[device], row)
		}
	}
	for _, rows := range devices {
		slices.SortStableFunc(rows, func(x, y int) int { return e.times[x].Compare(e.times[y]) })
	}
	return devices
}

func (e *evidence) gaps(rows []int) (out []time.Duration) {
	for i := 1; i < len(rows); i++ {
		out = append(out, e.times[rows[i]].Sub(e.times[rows[i-1]]))
	}
	return out
}

// beats is how many paces a gap has, 0 = no whole number of them.
func beats(gap, pace time.Duration) int {
	if n := (gap + pace/2) / pace; (gap - n*pace).Abs() <= min(pace/16, time.Second+pace/200) {
		return int(n)
	}
	return 0
}

// onBeat reports readings that come back to a pace after each delay, and never more often.
func onBeat(gaps []time.Duration, pace time.Duration) bool {
	since, waiting := time.Duration(0), 0
	for _, gap := range gaps {
		if since, waiting = since+gap, waiting+1; beats(since, pace) >= waiting {
			since, waiting = 0, 0
		} else if since < pace*time.Duration(waiting) {
			return false
		}
	}
	return waiting < 2
}

// beatOf is the pace that half of all gaps have and each device keeps, 0 = there is none.
func beatOf(devices ...[]time.Duration) time.Duration {
	all := slices.Concat(devices...)
	if slices.Sort(all); len(all) < 3 || all[(len(all)-1)/2] < leastPace {
		return 0
	}
	pace, n := all[(len(all)-1)/2], len(all)
	heard := time.Duration(0)
	for _, gap := range all {
		heard += gap
	}
	if heard > pace*time.Duration(n)*7/4 { // so many are not lost: these are bursts
		return 0
	}
	offBeat := func(gaps []time.Duration) bool { return !onBeat(gaps, pace) && !onBeat(gaps[1:], pace) } // the first may be retained
	if slices.ContainsFunc(devices, offBeat) || len(slices.DeleteFunc(all, func(gap time.Duration) bool { return beats(gap, pace) != 1 }))*2 < n {
		return 0
	}
	return pace
}

func (e *evidence) beat(devices map[int][]int) time.Duration {
	var gaps [][]time.Duration
	for _, rows := range devices {
		gaps = append(gaps, e.gaps(rows))
	}
	return beatOf(gaps...)
}

// keepsBeat reports devices with a beat at which values stay, too. Values that never do may be devices in turn, with a pause after each round.
func (e *evidence) keepsBeat(devices map[int][]int, codes []int) bool {
	pace := e.beat(devices)
	for _, rows := range devices {
		if pace == 0 || !slices.ContainsFunc(rows, func(row int) bool { return codes[row] != codes[rows[0]] }) {
			continue
		}
		for i, gap := range e.gaps(rows) {
			if codes[rows[i]] == codes[rows[i+1]] && beats(gap, pace) == 1 {
				return true
			}
		}
	}
	return false
}

// lasts reports keys whose rows each have readings on the beat from the beginning to the end, as devices do. States take turns.
func (e *evidence) lasts(keys []int, c int) bool {
	devices := e.inOrder(keys, c)
	pace := e.beat(devices)
	if pace == 0 || len(devices) < 2 || e.filled(c) < 3*len(devices) {
		return false
	}
	heard := slices.MaxFunc(e.times, time.Time.Compare).Sub(slices.MinFunc(e.times, time.Time.Compare))
	return float64(e.filled(c)) >= 0.7*float64(len(devices))*float64(heard)/float64(pace)
}

// maxRound is how many devices without names are found in one row.
const maxRound = 64

// round finds a time after which the numbers of a row come again, while those in between are others. 0 = there is none.
func (e *evidence) round(rows []int, c int) time.Duration {
	rows = rows[:min(len(rows), 4*maxRound)]
	var steps []float64
	for i := 1; i < len(rows); i++ {
		steps = append(steps, math.Abs(e.numbers[c][rows[i]]-e.numbers[c][rows[i-1]]))
	}
	if slices.Sort(steps); len(steps) < 7 || steps[len(steps)/3] <= leastJump*math.Abs(e.numbers[c][rows[0]]) {
		return 0
	}
	for n := 2; n <= maxRound && 2*n < len(rows); n++ {
		for _, from := range []int{1, len(rows)/2 - n/2, len(rows) - n - 1} {
			if wait := e.times[rows[from+n]].Sub(e.times[rows[from]]); wait >= leastPace && e.comeAgain(rows, c, wait, steps[len(steps)/2]/6) {
				return wait
			}
		}
	}
	return 0
}

// comeAgain reports numbers that are nearly the same after a time, where a reading is there then.
func (e *evidence) comeAgain(rows []int, c int, wait time.Duration, near float64) bool {
	pairs, same, next := 0, 0, 0
	for _, row := range rows {
		off := func(i int) time.Duration { return (e.times[rows[i]].Sub(e.times[row]) - wait).Abs() }
		for next+1 < len(rows) && off(next+1) <= off(next) {
			next++
		}
		if off(next) <= wait/50 {
			if pairs++; math.Abs(e.numbers[c][row]-e.numbers[c][rows[next]]) <= near {
				same++
			}
		}
	}
	return same >= max(5, len(rows)/3) && same*4 >= pairs*3
}
