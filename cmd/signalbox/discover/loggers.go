package discover

import (
	"slices"
	"time"

	"signalbox/engine"
)

// A logger measures at one pace and sends at another, so even its newest reading may be too old for an alert. Its rules go by the time at
// which a reading comes.

// ofLastTime are times that stand still with their device. Their age is what shows that it is gone.
var ofLastTime = lazy(`(?i)seen|last|updated|changed`)

// lateness is the age of the newest reading of a message, at its most; 0 = the stream is none of loggers. received has the time of each batch.
func (s *stream) lateness(e *evidence, received []time.Time) (most time.Duration) {
	kept := map[time.Time]bool{}
	for _, t := range s.tables {
		if ofLastTime.MatchString(t.time.From) || len(t.others) > 0 || t.samples[0].At.IsZero() {
			return 0
		}
		for _, m := range t.samples {
			kept[m.At] = kept[m.At] || m.Retained
		}
	}
	type upload struct {
		device int
		at     time.Time
	}
	ages, last := map[upload]time.Duration{}, map[int]time.Time{}
	for row, device := range e.by(s.keyPlaces()) {
		at := received[e.message(row)]
		if kept[at] {
			continue
		}
		if at.Sub(last[device]) > oneMoment {
			last[device] = at
		}
		u, age := upload{device, last[device]}, at.Sub(e.times[row])
		if have, known := ages[u]; !known || age < have {
			ages[u] = age
		}
	}
	var old []time.Duration
	for _, age := range ages {
		if age.Microseconds() > engine.DefaultMaxAlertAge && age < night {
			old = append(old, age)
		}
	}
	if len(old) == 0 || 2*len(old) < len(ages) {
		return 0
	}
	return slices.Max(old)
}

// countsFor is up to which age a reading is one of now. A bridge may repeat the last one of a dead sensor for ever.
func (s *stream) countsFor() time.Duration {
	return max(30*time.Minute, 2*s.late).Truncate(time.Minute)
}

// comesLate names that.
func (s *stream) comesLate(_ *evidence) []Finding {
	if s.late == 0 {
		return nil
	}
	return oneFinding("%s: readings were up to %s old when they came. Its rules take those of the last %s for new ones, with their key time. Older ones alert nobody", s.name, spell(s.late.Round(time.Minute)), spell(s.countsFor()))
}
