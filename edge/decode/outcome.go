package decode

import (
	"slices"

	"signalbox/edge/decode/marker"
	"signalbox/edge/decode/sparkplug"
	"signalbox/internal/panics"
)

// Outcome says more about the last message than the counts that Decode returns.
type Outcome struct {
	Newest int64  // the event time of its newest reading in ns, or 0 if it has none
	Reason Reason // the reason of its first rejected row, or "" if it has none
	Detail string // the detail of that row
}

// Outcome describes the last call of Decode.
func (d *Decoder) Outcome() Outcome { return d.outcome }

func (o *Outcome) noteTimes(times []int64) {
	if len(times) > 0 {
		o.Newest = max(o.Newest, slices.Max(times))
	}
}

// dispatch passes a message to the Sparkplug host or to its mappings. It turns a panic into an error, because the
// source would deliver the message again after every crash.
func (d *Decoder) dispatch(m Message) (err error) {
	defer panics.Process(nil).Recover("a message", &err)
	switch {
	case m.Invalid != nil:
		return m.Invalid
	case marker.Is(m.Topic, m.Payload): // countSilentDrop counts it
	case d.host != nil && sparkplug.IsCommand(m.Topic) && sparkplug.Speaks(m.Topic, m.Payload):
		d.command(m)
	case d.host != nil && sparkplug.Speaks(m.Topic, m.Payload):
		d.decodeSparkplug(m)
	case d.host != nil:
		d.host.CountRecord(m.Topic, m.Payload)
		d.decodeMessage(m)
	default:
		d.decodeMessage(m)
	}
	return nil
}

// abandon removes what an interrupted message left half written.
func (d *Decoder) abandon() {
	d.report.held = nil
	for _, b := range d.open {
		if b != nil {
			truncate(b, b.Len)
		}
	}
}
