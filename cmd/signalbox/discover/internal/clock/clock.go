// Package clock is the stage that chooses the event time of a draft.
package clock

import (
	"cmp"
	"time"

	"signalbox/cmd/signalbox/discover/internal/model"
	"signalbox/cmd/signalbox/discover/internal/payload"
	"signalbox/edge/decode"
)

// Chooser decides the event time of drafts, and collects what is uncertain about it.
type Chooser struct {
	ZoneName   string // of this machine
	Now        time.Time
	Unreadable []string // paths of timestamps that cannot be parsed
	model.Report

	stream      string // that findings are reported for
	assumedZone string // the same for all clocks whose zone is unknown
}

// WithTime returns a copy of a draft that has its event time, and lacks the sources used for that.
func (a *Chooser) WithTime(t *model.Draft) *model.Draft {
	t, a.stream = t.Clone(), t.Stream
	a.chooseTime(t)
	return t
}

func (a *Chooser) setting(key, value string) model.Setting {
	return model.Setting{Stream: a.stream, Column: model.TimeColumn, Key: key, Value: value}
}

// CompleteTime fills in the format and the zone of a time setting, where the values need them.
// CompleteTime finds the format and the zone of times, if they need any.
func (a *Chooser) CompleteTime(stream string, t decode.Time, v *payload.Stats, zone string) decode.Time {
	a.stream = stream
	s := (&timeField{path: t.From, key: model.TimeColumn, v: v, format: t.Format}).read()
	t.Format = cmp.Or(t.Format, s.time.Format)
	if len(s.rivals) > 0 {
		t.Format = a.chooseDateFormat(&s, v)
	}

	if s.local && t.Zone == "" {
		t.Zone = zone
		if zone == "" {
			t.Zone, _ = a.zone(&s, v)
		}
	}
	return t
}
