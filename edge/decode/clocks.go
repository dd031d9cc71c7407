package decode

import (
	"fmt"
	"slices"
	"strings"
	"time"

	"signalbox/edge/timeline"
	"signalbox/edge/wire"
	"signalbox/engine/column"
)

// This file applies package timeline to the rows of a message. A device whose clock is wrong has an offset, which is
// subtracted from its timestamps. While the agent's own clock is in doubt, a Trace records where each event time comes
// from, so that it can be corrected later.

// ClockProof is how long a device has to be behind by the same offset before its times are corrected, in ns.
const ClockProof = timeline.Proof

// stamps describes the timestamps that the current mapping has read from the current message.
type stamps struct {
	found bool // at least one timestamp was read

	// exact is set if a timestamp equals the receive time, as happens in a recording with whole seconds.
	exact bool

	// dateless is set if the last timestamp is a time of day without a date. It is maintained only for a Trace.
	dateless bool
}

// finalizeTimes corrects the event times of the rows that the current message has added to b, which begin at row from.
// names is the column that tells the devices of one topic apart, or nil.
func (d *Decoder) finalizeTimes(m *mapping, b *column.Batch, names *column.Column, from int) {
	stream := b.Schema.Name
	times := b.Cols[0]
	name := func(row int) string {
		if names == nil || names.IsNull(from+row) {
			return ""
		}
		return names.Dict.Values[names.Codes[from+row]]
	}

	rows := times.I64[from:]
	correctable := d.stamps.found && m.Time.Clock != "keep"

	// Repeats are found among the uncorrected timestamps, but their replacement times must not be corrected.
	repeated := d.findRepeats(m, newRows{b, from, name})
	if correctable && !d.msg.Unsure && !d.clocks.Agree(rows, d.msg.Received) {
		d.correctClocks(d.sender(m), stream, rows, name)
	}
	for _, r := range repeated {
		rows[r.row] = r.time
	}
	d.outcome.noteTimes(rows)

	// Record where each time comes from, so that it can be corrected once the agent has learnt the time.
	if d.trace == nil {
		return
	}
	for i, t := range rows {
		o := timeline.Origin{Dateless: d.stamps.dateless}
		replaced := len(repeated) > 0 && repeated[0].row == i
		if replaced {
			repeated = repeated[1:]
		}

		if replaced || !d.stamps.found || t == d.msg.Received {
			o.Source = timeline.ReceiveTime
		} else if correctable {
			o.Source = timeline.DeviceClock
			o.Device = deviceName(d.sender(m), name(i))
		}
		d.trace.Add(times, from+i, o)
	}
}

// noteStamp records in d.stamps that the timestamp ns was parsed from text and more (see mapping.eventTime).
func (d *Decoder) noteStamp(m *mapping, ns int64, text, more string) {
	d.stamps.found = true
	d.stamps.exact = d.stamps.exact || ns == d.msg.Received
	if d.trace != nil {
		// A timestamp has no date of its own if it moves by about a day when the receive time does.
		const day = int64(24 * time.Hour)
		tomorrow, _, err := m.eventTime(text, more, d.msg.Received+day)
		d.stamps.dateless = err == nil && tomorrow-ns > day/2 && tomorrow-ns < 2*day
	}
}

// correctClocks corrects, in place, the event times of devices whose clocks are wrong. A row whose time equals the
// receive time is taken to have no timestamp and is skipped, unless stamps.exact is set.
func (d *Decoder) correctClocks(topic, stream string, rows []int64, name func(row int) string) {
	received := d.msg.Received
	receipt := timeline.Receipt{Received: received, Fetched: d.msg.Fetched, Retained: d.msg.Retained}

	// The offset of a device is measured by its newest timestamp in the message.
	newest := map[string]int64{}
	for i, t := range rows {
		if t != received || d.stamps.exact {
			newest[name(i)] = max(newest[name(i)], t)
		}
	}

	offsets := map[string]int64{}
	for i, t := range rows {
		if t == received && !d.stamps.exact {
			continue
		}

		by, known := offsets[name(i)]
		if !known {
			who := deviceName(topic, name(i))
			by = d.clocks.Offset(who, newest[name(i)], receipt)
			offsets[name(i)] = by
		}

		if by != 0 {
			rows[i] = t - by
			clock := wire.Clock{Device: deviceName(topic, name(i)), Ahead: by}
			d.report.fault(stream, "time", WrongClock, fmt.Sprintf("the clock of %s: its times are put right", clock))
		}
	}
}

// sender returns the topic of the current message. Levels that hold the timestamp are replaced by +, so that all
// messages of a device have the same sender.
func (d *Decoder) sender(m *mapping) string {
	if m.timePath == nil || m.timePath.levels == nil {
		return d.msg.Topic
	}

	levels := slices.Clone(d.levels)
	for _, part := range m.timePath.levels {
		if part.level >= 0 {
			levels[part.level] = "+"
		}
	}
	return strings.Join(levels, "/")
}

// deviceName identifies a device in reports: its topic, followed by its name within that topic if it has one.
func deviceName(topic, name string) string {
	if name != "" {
		topic += " " + name
	}
	return printable([]byte(topic), wire.MaxNameBytes)
}

// Clocks returns the devices whose clocks are wrong, sorted by name, at most wire.MaxClocks.
func (d *Decoder) Clocks() wire.Clocks { return d.clocks.Clocks() }

// Know restores the clock offsets that Clocks returned in an earlier process.
func (d *Decoder) Know(list wire.Clocks, now int64) { d.clocks.Know(list, now) }

// Devices returns the state behind Clocks. It is for the agent.
func (d *Decoder) Devices() *timeline.Devices { return &d.clocks }

// Trace makes the decoder record in t where the event time of each further row comes from. A nil t stops the recording.
// It is for the agent.
func (d *Decoder) Trace(t *timeline.Trace) { d.trace = t }
