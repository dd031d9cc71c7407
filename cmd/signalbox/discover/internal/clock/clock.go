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
func (ch *Chooser) WithTime(t *model.Draft) *model.Draft {
	t, ch.stream = t.Clone(), t.Stream
	ch.chooseTime(t)
	return t
}

func (ch *Chooser) setting(key, value string) model.Setting {
	return model.Setting{Stream: ch.stream, Column: model.TimeColumn, Key: key, Value: value}
}

// CompleteTime fills in the format and the zone of a time setting, if the values v need them. zone is the device's time
// zone, or "" if it must be inferred.
func (ch *Chooser) CompleteTime(stream string, t decode.Time, v *payload.Stats, zone string) decode.Time {
	ch.stream = stream
	s := (&timeField{path: t.From, key: model.TimeColumn, stats: v, format: t.Format}).parse()
	t.Format = cmp.Or(t.Format, s.time.Format)
	if len(s.rivalFormats) > 0 {
		t.Format = ch.chooseDateFormat(&s, v)
	}

	if s.local && t.Zone == "" {
		t.Zone = zone
		if zone == "" {
			t.Zone, _ = ch.inferZone(&s, v)
		}
	}
	return t
}
