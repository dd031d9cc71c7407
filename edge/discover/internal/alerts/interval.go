package alerts

import (
	"slices"
	"time"

	"signalbox/edge/discover/internal/model"
	"signalbox/edge/discover/internal/traits"
	"signalbox/edge/discover/internal/vocab"
)

// How long the devices of a stream were silent while discover listened, and whether that says anything about the next
// days.

// measureGaps finds the longest pause between two messages of a device, and whether it is one by chance: on its
// topic, unless others send on it, too.
func measureGaps(s *model.Stream, e *model.Readings) {
	heard := timesOfTopics(s)
	if keys := s.KeyIndexes(); !slices.Equal(e.GroupBy(keys), e.GroupBy(traits.InTopic(s, keys))) && e.Varies(keys) {
		heard = timesOfMessages(e, keys)
	}
	var pauses [][]time.Duration
	for _, times := range slices.DeleteFunc(heard, isBurst) {
		var own []time.Duration
		for i := range times[1:] {
			gap := times[i+1].Sub(times[i])
			if s.LongestGap = max(s.LongestGap, gap); gap >= model.OneBurst {
				own = append(own, gap)
			}
		}
		pauses = append(pauses, own)
	}
	s.LongestGap = min(s.LongestGap, s.Duration()) // whatever the clocks of devices say
	s.Irregular = s.LongestGap > briefPause && areByChance(pauses)
}

// briefPause is so far below the shortest wait of an alert that it need not be a regular interval.
const briefPause = 15 * time.Second

// areByChance reports pauses of which none shows a timer. A timer makes the longest pause come again, whatever else a
// device sends in between; where messages are lost, most others stay on its beat; and one that only wavers has no
// pause of twice the usual length.
func areByChance(devices [][]time.Duration) bool {
	timed := func(pauses []time.Duration) bool {
		if len(pauses) < 2 {
			return false
		}
		like := func(pause time.Duration) int {
			return len(slices.DeleteFunc(slices.Clone(pauses), func(p time.Duration) bool {
				return model.Beats(p, pause) != 1
			}))
		}
		sorted, n := slices.Sorted(slices.Values(pauses)), len(pauses)
		longest := like(sorted[n-1])
		return longest > 1 && longest*4 >= n || like(sorted[n/2])*3 >= n*2 || sorted[0]*2 > sorted[n-1] ||
			model.IntervalOf(pauses) > 0
	}
	all := slices.Sorted(slices.Values(slices.Concat(devices...)))
	return len(all) > 4 && all[len(all)-1] > 2*all[(len(all)-1)/2] && !timed(all) && !slices.ContainsFunc(devices, timed)
}

// isBurst reports one message, or the few that a device sends at once when it wakes up.
func isBurst(times []time.Time) bool {
	const few = 16
	return len(times) < 2 ||
		len(times) <= few &&
			slices.MaxFunc(times, time.Time.Compare).Sub(slices.MinFunc(times, time.Time.Compare)) < model.MinInterval
}

// timesOfTopics are those at which each had a new message.
func timesOfTopics(s *model.Stream) (out [][]time.Time) {
	for _, t := range s.Drafts {
		places := map[string]int{}
		for _, m := range t.Samples {
			if m.At.IsZero() || m.Retained {
				continue
			}
			if _, known := places[m.Topic]; !known {
				places[m.Topic], out = len(out), append(out, nil)
			}
			out[places[m.Topic]] = append(out[places[m.Topic]], m.At)
		}
	}
	return out
}

// timesOfMessages are those of the newest reading in each message of each device.
func timesOfMessages(e *model.Readings, keys []int) [][]time.Time {
	out, last := make([][]time.Time, e.GroupCount(keys)+1), map[int]int{}
	for row, device := range e.GroupBy(keys) {
		if n := len(out[device]); n == 0 || last[device] != e.Message(row) {
			out[device] = append(out[device], e.Times[row])
		} else if e.Times[row].After(out[device][n-1]) {
			out[device][n-1] = e.Times[row]
		}
		last[device] = e.Message(row)
	}
	return out
}

// mayPauseLonger reports that the longest pause is only that of the busy devices: half of them had the time for
// another message, and sent none. Of Zigbee, each must show a regular interval, since most send when a value changes.
func mayPauseLonger(s *model.Stream, e *model.Readings) bool {
	keys := s.KeyIndexes()
	times := timesOfMessages(e, keys)
	for i := range s.Columns {
		c := &s.Columns[i]
		if !c.IsMain || vocab.ContactItselfTerm.MatchString(c.Name) || vocab.PowerSupply.MatchString(c.Name) {
			continue
		}
		devices, once := e.RowsByDevice(keys, i), 0
		for device := range devices {
			if isBurst(times[device]) {
				once++
			}
		}
		if hasAnyKind(s) && (once > 0 || e.Interval(devices) == 0) ||
			once > 0 && 2*once >= len(devices) && s.Duration() > 2*s.LongestGap {
			return true
		}
	}
	return false
}

// hasAnyKind reports topics on which devices of each kind send.
func hasAnyKind(s *model.Stream) bool {
	return slices.ContainsFunc(s.Drafts, func(t *model.Draft) bool { return t.Profile != nil && t.Profile.MixedDevices })
}

func hasInterval(s *model.Stream) bool { return s.LongestGap > 0 && !s.Uneven }

// timeoutFor is five of them, and at least five minutes; an hour while none is known.
func timeoutFor(pause time.Duration) time.Duration {
	if pause == 0 {
		return time.Hour
	}
	for _, d := range []time.Duration{5, 10, 15, 30, 60, 120, 360, 1440} {
		if d*time.Minute >= 5*pause {
			return d * time.Minute
		}
	}
	return LongSilence
}

// LongSilence is for a sensor of doors, which says once a day that it lives, if at all.
const LongSilence = 48 * time.Hour
