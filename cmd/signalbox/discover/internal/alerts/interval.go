package alerts

import (
	"slices"
	"time"

	"signalbox/cmd/signalbox/discover/internal/model"
	"signalbox/cmd/signalbox/discover/internal/traits"
	"signalbox/cmd/signalbox/discover/internal/vocab"
)

const (
	missedIntervals  = 5 // intervals without a reading before an alert fires
	minIrregularGaps = 5 // gaps needed to call a stream irregular
)

// measureGaps sets the longest gap between a device's messages, and whether the gaps are irregular. It measures per
// topic unless devices share one.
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
			s.LongestGap = max(s.LongestGap, gap)
			if gap >= model.OneBurst {
				own = append(own, gap)
			}
		}
		pauses = append(pauses, own)
	}

	// No gap is longer than the capture, whatever the devices' clocks say.
	s.LongestGap = min(s.LongestGap, s.Duration())
	s.Irregular = s.LongestGap > briefPause && areIrregular(pauses)
}

// briefPause is the longest gap whose regularity does not matter, because it is far below the shortest alert timeout.
const briefPause = 15 * time.Second

// areIrregular reports whether the gaps show no timer. With a timer the longest gap recurs despite extra messages,
// most gaps stay equal despite losses, and jitter never doubles a gap.
func areIrregular(devices [][]time.Duration) bool {
	timed := func(pauses []time.Duration) bool {
		if len(pauses) < 2 {
			return false
		}

		like := func(pause time.Duration) int {
			return len(slices.DeleteFunc(slices.Clone(pauses), func(p time.Duration) bool {
				return model.Beats(p, pause) != 1
			}))
		}

		sorted := slices.Sorted(slices.Values(pauses))
		n := len(pauses)
		longest := like(sorted[n-1])
		longestRecurs := longest > 1 && longest*4 >= n
		mostlyEqual := like(sorted[n/2])*3 >= n*2 || sorted[0]*2 > sorted[n-1]
		return longestRecurs || mostlyEqual || model.IntervalOf(pauses) > 0
	}

	all := slices.Sorted(slices.Values(slices.Concat(devices...)))
	spread := len(all) >= minIrregularGaps && all[len(all)-1] > 2*all[(len(all)-1)/2]
	return spread && !timed(all) && !slices.ContainsFunc(devices, timed)
}

// isBurst reports whether the times belong to one message, or to the few that a device sends at once when it wakes up.
func isBurst(times []time.Time) bool {
	const few = 16
	return len(times) < 2 ||
		(len(times) <= few &&
			slices.MaxFunc(times, time.Time.Compare).Sub(slices.MinFunc(times, time.Time.Compare)) < model.MinInterval)
}

// timesOfTopics returns the arrival times of live messages, per topic.
func timesOfTopics(s *model.Stream) (out [][]time.Time) {
	for _, t := range s.Drafts {
		places := map[string]int{}
		for _, m := range t.Samples {
			if m.At.IsZero() || m.Retained {
				continue
			}
			if _, known := places[m.Topic]; !known {
				places[m.Topic] = len(out)
				out = append(out, nil)
			}
			out[places[m.Topic]] = append(out[places[m.Topic]], m.At)
		}
	}
	return out
}

// timesOfMessages returns the time of each message's newest reading, per device.
func timesOfMessages(e *model.Readings, keys []int) [][]time.Time {
	out := make([][]time.Time, e.GroupCount(keys)+1)
	last := map[int]int{}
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

// mayPauseLonger reports whether the longest gap reflects only the busy devices, because half of the devices had time
// for a second message and sent none. Zigbee devices must each show an interval, since most send on change.
func mayPauseLonger(s *model.Stream, e *model.Readings) bool {
	keys := s.KeyIndexes()
	times := timesOfMessages(e, keys)
	for i := range s.Columns {
		c := &s.Columns[i]
		if !c.IsMain || vocab.ContactItselfTerm.MatchString(c.Name) || vocab.PowerSupply.MatchString(c.Name) {
			continue
		}

		devices := e.RowsByDevice(keys, i)
		once := 0
		for device := range devices {
			if isBurst(times[device]) {
				once++
			}
		}

		unproven := hasMixedDevices(s) && (once > 0 || e.Interval(devices) == 0)
		halfSilent := once > 0 && 2*once >= len(devices) && s.Duration() > 2*s.LongestGap
		if unproven || halfSilent {
			return true
		}
	}
	return false
}

// hasMixedDevices reports whether devices of any kind may publish on the stream's topics.
func hasMixedDevices(s *model.Stream) bool {
	return slices.ContainsFunc(s.Drafts, func(t *model.Draft) bool { return t.Profile != nil && t.Profile.MixedDevices })
}

func hasInterval(s *model.Stream) bool { return s.LongestGap > 0 && !s.Uneven }

// timeoutFor rounds missedIntervals gaps up to a timeout of at least five minutes. An unknown gap gives an hour.
func timeoutFor(pause time.Duration) time.Duration {
	if pause == 0 {
		return time.Hour
	}
	for _, d := range []time.Duration{5, 10, 15, 30, 60, 120, 360, 1440} {
		if d*time.Minute >= missedIntervals*pause {
			return d * time.Minute
		}
	}
	return LongSilence
}

// LongSilence is the timeout for event-driven devices. It suits a door sensor, which sends a heartbeat once a day at
// most.
const LongSilence = 48 * time.Hour
