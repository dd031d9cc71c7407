package decode

import (
	"bytes"
	"cmp"
	"encoding/json"
	"slices"
	"strings"

	"github.com/zeebo/xxh3"

	"signalbox/edge/decode/lineproto"
	"signalbox/edge/wire"
	"signalbox/engine/column"
	"signalbox/internal/condition"
	"signalbox/internal/inputwatch"
)

// This file tells package inputwatch, for each device and column, whether a value was usable, absent or refused. That
// package finds the input that has stopped being usable, for example because a firmware update has renamed a field. An
// unread field is one that a message has and no mapping reads (see unread.go).

// watching is what a Decoder needs to feed an inputwatch.Watch.
type watching struct {
	*inputwatch.Watch                   // nil if nothing is watched
	leftOut           []string          // the fields that are unread on purpose
	cells             []cellOutcome     // the outcomes of the current row, by column
	unread            map[string]string // maps an unread field to the topic pattern on which it was first seen
	badLines          bool              // a line protocol field may be marked as invalid, so valid lines are watched
}

// cellOutcome is what Decoder.appendCell has returned for one column of a row.
type cellOutcome struct {
	// read is false if the column was skipped, because its When did not match or the row had already been rejected.
	// present says that the message has the column's field.
	read, present bool
	refused       *refusal
}

// Watch makes the decoder report unusable input to w. leftOut lists the fields that are unread on purpose.
func (d *Decoder) Watch(w *inputwatch.Watch, leftOut []string) {
	d.watch = watching{Watch: w, leftOut: leftOut, unread: map[string]string{}}

	// Hash the definition of each column, so that the watch can tell which ones have been edited.
	definitions := map[string]uint64{}
	for _, m := range d.maps {
		d.watch.badLines = d.watch.badLines || (m.schema == nil && len(w.Streams) > 0)
		for _, c := range m.Columns {
			text, _ := json.Marshal([]any{m.Topic, m.Rows, m.Where, m.deviceSource().origin(), c}) // only NaN fails
			definitions[m.Stream+"."+c.Name] += xxh3.Hash(text)
		}
	}

	w.Define(definitions)
	w.Ignore(d.watch.isLeftOut)
}

// deviceSource returns the column that tells the devices of one topic apart, or nil.
func (m *mapping) deviceSource() *columnSource {
	for i := range m.columns {
		if s := &m.columns[i]; s.kind == column.String && s.when == nil {
			return s
		}
	}
	return nil
}

// origin returns the text of the column's path. It returns "" if s is nil or has no path.
func (s *columnSource) origin() string {
	if s == nil || s.path == nil {
		return ""
	}
	return s.path.text
}

// watchedName is the topic, followed by the name of the device if the topic does not show it. root and at are -1 if the
// message has no row, and the name is then not looked up in the payload.
func (d *Decoder) watchedName(m *mapping, root, at int) string {
	name := d.msg.Key
	switch s := m.deviceSource(); {
	case s == nil, name != "":
	case s.path == nil && (s.names != nil || s.text.reads(recordHeader)):
		name = s.renamed(string(s.text.appendTo(nil, d.levels, &d.msg)))
	case s.path != nil && at >= 0:
		v, _ := d.value(s.path, root, at) // the column reports the error
		name = s.renamed(v.text)
	}

	if topic := d.sender(m); name != "" || len(topic) > wire.MaxNameBytes {
		return deviceName(topic, name)
	}
	return d.sender(m)
}

// watches reports whether the current message is to be watched. Retained messages are not.
func (d *Decoder) watches() bool { return d.watch.Watch != nil && !d.msg.Retained }

// currentSecond returns when the agent got the current message, in seconds since 1970.
func (d *Decoder) currentSecond() int64 { return cmp.Or(d.msg.Fetched, d.msg.Received) / 1e9 }

// watchRow tells the watch what each column has found in a row. rejected is why the row was rejected, or nil.
func (d *Decoder) watchRow(m *mapping, root, at int, rejected *refusal) {
	device := d.watch.Device(m.Stream, d.watchedName(m, root, at), d.currentSecond())
	if device == nil {
		return
	}

	// position counts only the columns that are reported for this row.
	position := 0
	for i, cell := range d.watch.cells {
		s := &m.columns[i]
		if s.path == nil {
			continue
		}
		if !cell.read && (rejected == nil || s.when != nil) {
			continue
		}

		c := device.Column(s.name, position)
		position++
		switch {
		case cell.read && !cell.present && m.packed == "sparkplug": // the metric is unchanged
		case cell.read && !cell.present:
			device.Absent(c, func() []inputwatch.Field { return d.unreadFields(m, root, at, s.kind) })
		case cell.refused == nil && rejected == nil:
			device.Usable(c)
		case rejected != nil && rejected.why == Missing && (m.sharesTurn || !cell.read || cell.refused != nil):
			// The row lacks a required value. Either it may be meant for another mapping, or this column read no valid
			// value.
		case c.Streak == 0 && (!cell.read || m.sharesTurn || d.report.held != nil):
			// The field may be absent, or the row may be meant for another mapping.
		case rejected == nil:
			device.RefusedText(c, condition.ValuesRefused, cell.refused.detail, d.refusedText(s, root, at))
		case cell.refused != nil && cell.refused.why != Missing:
			device.RefusedText(c, condition.ReadingsRefused, rejected.detail, d.refusedText(s, root, at))
		default:
			device.Refused(c, condition.ReadingsRefused, rejected.detail)
		}
	}

	if device.SampleDue() {
		fields := d.unreadFields(m, root, at, column.String)
		device.Sample(fields)
		d.watch.noteUnread(m, fields)
	}
}

// refusedText looks up the text of a rejected value again. That is rare enough not to keep the text of every cell.
func (d *Decoder) refusedText(s *columnSource, root, at int) string {
	v, _ := d.value(s.path, root, at) // on an error, v has the text that the path could not parse
	return v.text
}

// watchMessage notes a message that is rejected as a whole, if its topic identifies a device that had usable values.
func (d *Decoder) watchMessage(mappings []int) {
	if why := d.outcome.Reason; why != Malformed && why != Oversized {
		return
	}

	for _, i := range mappings {
		m := d.maps[i]
		device := d.watch.Known(m.Stream, d.watchedName(m, -1, -1), d.currentSecond())
		for k := 0; device != nil && k < len(device.Columns); k++ {
			if c := &device.Columns[k]; c.Streak > 0 { // otherwise the message may not have had this column
				device.Refused(c, condition.ReadingsRefused, d.outcome.Detail)
			}
		}
	}
}

// watchBadField notes a value of line protocol that is left out. The series of the line stands for the device.
func (d *Decoder) watchBadField(series []byte, stream, field, why string) {
	if !d.watches() || len(series) > maxTopic || len(field) > wire.MaxNameBytes {
		return
	}
	if device := d.watch.Device(stream, string(series), d.currentSecond()); device != nil {
		// The good values of line protocol are not watched here, so the field may have had some.
		device.Refused(device.Column(strings.Clone(field), 0), condition.ValuesRefused, why)
		d.watch.badLines = true
	}
}

// watchLines notes the accepted values of the series that have had a bad one, and forgets those that have recovered.
func (d *Decoder) watchLines(text []byte) {
	d.watch.badLines = len(d.watch.Streams) > 0
	for line := range lineproto.Lines(text) {
		series, rest := cutLine(line, ' ')
		stream, _, _ := bytes.Cut(series, []byte(","))
		device := d.watch.Known(string(stream), string(series), d.currentSecond())
		isThis := func(b brokenLine) bool { return bytes.Equal(bytes.TrimSpace(b.text), bytes.TrimSpace(line)) }
		if device == nil || slices.ContainsFunc(d.broken, isThis) {
			continue
		}

		fields, _ := cutLine(rest, ' ')
		for _, f := range splitFields(fields) {
			name, _, _ := bytes.Cut(f, []byte("="))
			device.Columns = slices.DeleteFunc(device.Columns, func(c inputwatch.Column) bool { return c.Name == string(name) })
		}
		if len(device.Columns) == 0 {
			d.watch.Forget(string(stream), string(series))
		}
	}
}
