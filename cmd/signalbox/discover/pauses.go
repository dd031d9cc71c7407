package discover

import (
	"slices"
	"time"
)

// How long the devices of a stream were silent while discover listened, and whether that says anything about the next days.

// measurePauses finds the longest pause between two messages of a device, and whether it is one by chance: on its topic, unless
// others send on it, too.
func (s *stream) measurePauses(e *evidence) {
	heard := s.timesOfTopics()
	if keys := s.keyPlaces(); !slices.Equal(e.by(keys), e.by(s.inTopic(keys))) && e.varies(keys) {
		heard = e.timesOfMessages(keys)
	}
	var pauses [][]time.Duration
	for _, times := range slices.DeleteFunc(heard, isBurst) {
		var own []time.Duration
		for i := range times[1:] {
			gap := times[i+1].Sub(times[i])
			if s.pause = max(s.pause, gap); gap >= oneBurst {
				own = append(own, gap)
			}
		}
		pauses = append(pauses, own)
	}
	s.pause = min(s.pause, s.heardFor()) // whatever the clocks of devices say
	s.byChance = s.pause > briefPause && areByChance(pauses)
}

// briefPause is so far below the shortest wait of an alert that it need not be a pace.
const briefPause = 15 * time.Second

// areByChance reports pauses of which none shows a timer. A timer makes the longest pause come again, whatever else a device sends in
// between; where messages are lost, most others stay on its beat; and one that only wavers has no pause of twice the usual length.
func areByChance(devices [][]time.Duration) bool {
	timed := func(pauses []time.Duration) bool {
		if len(pauses) < 2 {
			return false
		}
		like := func(pause time.Duration) int {
			return len(slices.DeleteFunc(slices.Clone(pauses), func(p time.Duration) bool { return beats(p, pause) != 1 }))
		}
		sorted, n := slices.Sorted(slices.Values(pauses)), len(pauses)
		longest := like(sorted[n-1])
		return longest > 1 && longest*4 >= n || like(sorted[n/2])*3 >= n*2 || sorted[0]*2 > sorted[n-1] || beatOf(pauses) > 0
	}
	all := slices.Sorted(slices.Values(slices.Concat(devices...)))
	return len(all) > 4 && all[len(all)-1] > 2*all[(len(all)-1)/2] && !timed(all) && !slices.ContainsFunc(devices, timed)
}

// isBurst reports one message, or the few that a device sends at once when it wakes up.
func isBurst(times []time.Time) bool {
	const few = 16
	return len(times) < 2 || len(times) <= few && slices.MaxFunc(times, time.Time.Compare).Sub(slices.MinFunc(times, time.Time.Compare)) < leastPace
}

// timesOfTopics are those at which each had a new message.
func (s *stream) timesOfTopics() (out [][]time.Time) {
	for _, t := range s.tables {
		places := map[string]int{}
		for _, m := range t.samples {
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
func (e *evidence) timesOfMessages(keys []int) [][]time.Time {
	out, last := make([][]time.Time, e.rows(keys)+1), map[int]int{}
	for row, device := range e.by(keys) {
		if n := len(out[device]); n == 0 || last[device] != e.message(row) {
			out[device] = append(out[device], e.times[row])
		} else if e.times[row].After(out[device][n-1]) {
			out[device][n-1] = e.times[row]
		}
		last[device] = e.message(row)
	}
	return out
}

// mayPauseLonger reports that the longest pause is only that of the busy devices: half of them had the time for another message, and
// sent none. Of Zigbee, each must show a pace, since most send when a value changes.
func (s *stream) mayPauseLonger(e *evidence) bool {
	keys := s.keyPlaces()
	times := e.timesOfMessages(keys)
	for i := range s.columns {
		c := &s.columns[i]
		if !c.leads || ofContactItself.MatchString(c.Name) || ofEveryDevice.MatchString(c.Name) {
			continue
		}
		devices, once := e.inOrder(keys, i), 0
		for device := range devices {
			if isBurst(times[device]) {
				once++
			}
		}
		if s.hasAnyKind() && (once > 0 || e.beat(devices) == 0) || once > 0 && 2*once >= len(devices) && s.heardFor() > 2*s.pause {
			return true
		}
	}
	return false
}

func (s *stream) hasAnyOf(topics map[string]bool) bool {
	return len(topics) > 0 && slices.ContainsFunc(s.tables, func(t *table) bool {
		return slices.ContainsFunc(t.samples, func(m sample) bool { return topics[m.Topic] })
	})
}

// hasAnyKind reports topics on which devices of each kind send.
func (s *stream) hasAnyKind() bool {
	return slices.ContainsFunc(s.tables, func(t *table) bool { return t.dialect != nil && t.dialect.MixedDevices })
}

func (s *stream) hasPace() bool { return s.pause > 0 && !s.uneven }

// afterPauses is five of them, and at least five minutes; an hour while none is known.
func afterPauses(pause time.Duration) time.Duration {
	if pause == 0 {
		return time.Hour
	}
	for _, d := range []time.Duration{5, 10, 15, 30, 60, 120, 360, 1440} {
		if d*time.Minute >= 5*pause {
			return d * time.Minute
		}
	}
	return longSilence
}

// longSilence is for a sensor of doors, which says once a day that it lives, if at all.
const longSilence = 48 * time.Hour
