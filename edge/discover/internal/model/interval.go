package model

import (
	"slices"
	"time"
)

// A device keeps its interval, but a listener does not hear it so: a message is lost, some come late, and the first
// one is what the broker had kept. Among forty devices that happens in each minute. The other readings are still on
// the beat.

// RowsByDevice are the readings of each device that have a column, in the order of their times.
func (e *Readings) RowsByDevice(keys []int, c int) map[int][]int {
	devices := map[int][]int{}
	for row, device := range e.GroupBy(keys) {
		if e.Codes[c][row] > 0 {
			devices[device] = append(devices[device], row)
		}
	}
	for _, rows := range devices {
		slices.SortStableFunc(rows, func(x, y int) int { return e.Times[x].Compare(e.Times[y]) })
	}
	return devices
}

func (e *Readings) Gaps(rows []int) (out []time.Duration) {
	for i := 1; i < len(rows); i++ {
		out = append(out, e.Times[rows[i]].Sub(e.Times[rows[i-1]]))
	}
	return out
}

// Beats is how many paces a gap has, 0 if no integer of them.
func Beats(gap, pace time.Duration) int {
	if n := (gap + pace/2) / pace; (gap - n*pace).Abs() <= min(pace/16, time.Second+pace/200) {
		return int(n)
	}
	return 0
}

// onBeat reports readings that come back to a regular interval after each delay, and never more often.
func onBeat(gaps []time.Duration, pace time.Duration) bool {
	since, waiting := time.Duration(0), 0
	for _, gap := range gaps {
		if since, waiting = since+gap, waiting+1; Beats(since, pace) >= waiting {
			since, waiting = 0, 0
		} else if since < pace*time.Duration(waiting) {
			return false
		}
	}
	return waiting < 2
}

// IntervalOf is the interval that half of all gaps have and each device keeps, 0 if there is none.
func IntervalOf(devices ...[]time.Duration) time.Duration {
	all := slices.Concat(devices...)
	if slices.Sort(all); len(all) < 3 || all[(len(all)-1)/2] < MinInterval {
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
	if slices.ContainsFunc(devices, offBeat) ||
		len(slices.DeleteFunc(all, func(gap time.Duration) bool { return Beats(gap, pace) != 1 }))*2 < n {
		return 0
	}
	return pace
}

func (e *Readings) Interval(devices map[int][]int) time.Duration {
	var gaps [][]time.Duration
	for _, rows := range devices {
		gaps = append(gaps, e.Gaps(rows))
	}
	return IntervalOf(gaps...)
}

// keepsBeat reports devices with a beat at which values stay, too. Values that never do may be devices in turn, with
// a pause after each round.
func (e *Readings) keepsBeat(devices map[int][]int, codes []int) bool {
	pace := e.Interval(devices)
	for _, rows := range devices {
		if pace == 0 || !slices.ContainsFunc(rows, func(row int) bool { return codes[row] != codes[rows[0]] }) {
			continue
		}
		for i, gap := range e.Gaps(rows) {
			if codes[rows[i]] == codes[rows[i+1]] && Beats(gap, pace) == 1 {
				return true
			}
		}
	}
	return false
}

// ReportsThroughout reports keys whose rows each have readings on the beat from the beginning to the end, as devices
// do. States take turns.
func (e *Readings) ReportsThroughout(keys []int, c int) bool {
	devices := e.RowsByDevice(keys, c)
	pace := e.Interval(devices)
	if pace == 0 || len(devices) < 2 || e.Filled(c) < 3*len(devices) {
		return false
	}
	heard := slices.MaxFunc(e.Times, time.Time.Compare).Sub(slices.MinFunc(e.Times, time.Time.Compare))
	return float64(e.Filled(c)) >= 0.7*float64(len(devices))*float64(heard)/float64(pace)
}
