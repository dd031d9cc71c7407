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
	ZoneName   string // this machine's time zone
	Now        time.Time
	Unreadable []string // paths of timestamps that cannot be parsed
	model.Report

	stream      string // the stream that findings are reported for
	assumedZone string // used for all timestamps whose zone is unknown
}

// WithTime returns a copy of a draft with its event time chosen. The copy lacks the sources that only hold that time.
func (a *Chooser) WithTime(t *model.Draft) *model.Draft {
	t, a.stream = t.Clone(), t.Stream
	a.chooseTime(t)
	return t
}

func (a *Chooser) setting(key, value string) model.Setting {
	return model.Setting{Stream: a.stream, Column: model.TimeColumn, Key: key, Value: value}
}

// CompleteTime fills in the format and the zone of a time setting, if the values v need them. zone is the device's time
// zone, or "" if it must be inferred.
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
