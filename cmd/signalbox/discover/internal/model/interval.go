package model

import (
	"slices"
	"time"
)

// A steady reporting interval looks irregular to a listener, because messages are lost or late, and the first may be
// retained. With forty devices that happens every minute. The other readings are still on schedule.

const (
	minIntervalGaps   = 3   // the gaps needed to infer an interval
	minDeviceReadings = 3   // the mean number of readings per device needed to judge coverage
	minCoverage       = 0.7 // the share of the expected readings that must have arrived
)

// RowsByDevice returns each device's rows that have column c, in time order.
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

// Gaps returns the durations between consecutive rows.
func (e *Readings) Gaps(rows []int) (out []time.Duration) {
	for i := 1; i < len(rows); i++ {
		out = append(out, e.Times[rows[i]].Sub(e.Times[rows[i-1]]))
	}
	return out
}

// Beats returns the number of intervals in a gap, or 0 if the gap is not close to a multiple.
func Beats(gap, interval time.Duration) int {
	if n := (gap + interval/2) / interval; (gap - n*interval).Abs() <= min(interval/16, time.Second+interval/200) {
		return int(n)
	}
	return 0
}

// onSchedule reports whether readings with these gaps return to the interval after each delay, and are never more
// frequent.
func onSchedule(gaps []time.Duration, interval time.Duration) bool {
	elapsed := time.Duration(0)
	pending := 0
	for _, gap := range gaps {
		elapsed = elapsed + gap
		pending = pending + 1
		if Beats(elapsed, interval) >= pending {
			elapsed = 0
			pending = 0
		} else if elapsed < interval*time.Duration(pending) {
			return false
		}
	}
	return pending < 2
}

// IntervalOf returns the interval that half of all gaps have and every device follows, or 0.
func IntervalOf(devices ...[]time.Duration) time.Duration {
	all := slices.Concat(devices...)
	slices.Sort(all)
	if len(all) < minIntervalGaps || all[(len(all)-1)/2] < MinInterval {
		return 0
	}

	interval := all[(len(all)-1)/2]
	n := len(all)
	total := time.Duration(0)
	for _, gap := range all {
		total += gap
	}
	if total > interval*time.Duration(n)*7/4 { // lost messages cannot explain such long gaps, so these are bursts
		return 0
	}

	offSchedule := func(gaps []time.Duration) bool {
		return !onSchedule(gaps, interval) && !onSchedule(gaps[1:], interval) // the first may be retained
	}
	if slices.ContainsFunc(devices, offSchedule) ||
		len(slices.DeleteFunc(all, func(gap time.Duration) bool { return Beats(gap, interval) != 1 }))*2 < n {
		return 0
	}
	return interval
}

// Interval returns the reporting interval of the devices, whose rows come from RowsByDevice, or 0 if they have none.
func (e *Readings) Interval(devices map[int][]int) time.Duration {
	var gaps [][]time.Duration
	for _, rows := range devices {
		gaps = append(gaps, e.Gaps(rows))
	}
	return IntervalOf(gaps...)
}

// repeatsOnSchedule reports whether a changing value also stays the same across one interval. Values that never do
// may be devices polled in turn, with a pause after each round.
func (e *Readings) repeatsOnSchedule(devices map[int][]int, codes []int) bool {
	interval := e.Interval(devices)
	for _, rows := range devices {
		if interval == 0 || !slices.ContainsFunc(rows, func(row int) bool { return codes[row] != codes[rows[0]] }) {
			continue
		}
		for i, gap := range e.Gaps(rows) {
			if codes[rows[i]] == codes[rows[i+1]] && Beats(gap, interval) == 1 {
				return true
			}
		}
	}
	return false
}

// ReportsThroughout reports whether the key values have regular readings over the whole capture. Devices do, whereas
// states alternate.
func (e *Readings) ReportsThroughout(keys []int, c int) bool {
	devices := e.RowsByDevice(keys, c)
	interval := e.Interval(devices)
	if interval == 0 || len(devices) < 2 || e.Filled(c) < minDeviceReadings*len(devices) {
		return false
	}
	span := slices.MaxFunc(e.Times, time.Time.Compare).Sub(slices.MinFunc(e.Times, time.Time.Compare))
	return float64(e.Filled(c)) >= minCoverage*float64(len(devices))*float64(span)/float64(interval)
}
