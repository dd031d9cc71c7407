package alerts

import (
	"slices"
	"time"

	"signalbox/cmd/signalbox/discover/internal/model"
	"signalbox/cmd/signalbox/discover/internal/payload"
	"signalbox/cmd/signalbox/discover/internal/vocab"
	"signalbox/engine"
)

// A logger measures at one interval and sends at another, so even its newest reading may be too old for an alert. Its
// rules therefore allow for that delay.

// Lateness returns the greatest age on arrival of a message's newest reading, or 0 if the stream is not from loggers.
// received holds the arrival time of each batch.
func Lateness(s *model.Stream, e *model.Readings, received []time.Time) (most time.Duration) {
	retained := map[time.Time]bool{}
	for _, t := range s.Drafts {
		if vocab.LastTimeTerm.MatchString(t.Time.From) || len(t.Others) > 0 || t.Samples[0].At.IsZero() {
			return 0
		}
		for _, m := range t.Samples {
			retained[m.At] = retained[m.At] || m.Retained
		}
	}

	type upload struct {
		device int
		at     time.Time
	}
	ages := map[upload]time.Duration{}
	last := map[int]time.Time{}
	for row, device := range e.GroupBy(s.KeyIndexes()) {
		at := received[e.Message(row)]
		if retained[at] {
			continue
		}

		if at.Sub(last[device]) > payload.OneMoment {
			last[device] = at
		}
		u := upload{device, last[device]}
		age := at.Sub(e.Times[row])
		if have, known := ages[u]; !known || age < have {
			ages[u] = age
		}
	}

	var old []time.Duration
	for _, age := range ages {
		if age.Microseconds() > engine.DefaultMaxAlertAge && age < nightSilence {
			old = append(old, age)
		}
	}

	if len(old) == 0 || 2*len(old) < len(ages) {
		return 0
	}
	return slices.Max(old)
}
