package decode

import (
	"fmt"

	"github.com/zeebo/xxh3"

	"signalbox/edge/timeline"
	"signalbox/engine/column"
	"signalbox/engine/column/codec"
)

// A device whose clock is stuck sends the same timestamp with changing values, whereas a duplicate repeats the values
// too. To tell them apart, each row is reduced to a timeline.Sample with two hashes. Series covers the stream, the
// device, the tags and the names of the other columns. Values covers the values of those other columns.

// repeats is what a Decoder knows about repeated timestamps.
type repeats struct {
	timeline.Repeats
	message uint64 // the sequence number of the current message

	// Scratch space for one message.
	samples  []timeline.Sample
	contents map[deviceAt]uint64 // a hash of all rows with one device and timestamp
	cell     []byte
}

type deviceAt struct {
	device    string
	timestamp int64
}

// newRows are the rows of a batch that the current message has added.
type newRows struct {
	*column.Batch
	from int                  // the index of the first new row
	name func(row int) string // returns the device's name within its topic; row counts from the first new row
}

// replacement is the event time of a row that repeats a timestamp. row counts from the first new one.
type replacement struct {
	row  int
	time int64
}

// findRepeats applies time.repeated to timestamps that have not been corrected yet. It returns the rows that get
// another time, in order.
func (d *Decoder) findRepeats(m *mapping, rows newRows) []replacement {
	provisional := d.trace != nil // provisional receive times may be wrong, but the intervals between them are right
	switch {
	case !d.stamps.found, d.msg.Retained, d.msg.Unsure && !provisional:
	case m.Time.Repeated == "received":
		return d.retime(m, rows)
	case m.Time.Repeated == "" && m.Time.Clock != "keep":
		d.suggestRepeated(m, rows)
	}
	return nil
}

// retime implements time: {repeated: received}. It returns the rows that repeat a timestamp, with their new times.
func (d *Decoder) retime(m *mapping, rows newRows) (out []replacement) {
	r := &d.repeats
	if r.contents == nil {
		r.contents = map[deviceAt]uint64{}
	}
	clear(r.contents)
	r.samples = r.samples[:0]

	// Hash the whole message first, because Retime recognizes a duplicate by all rows with the same timestamp. A sum
	// does not depend on the order of the rows, and an odd factor loses no bits of Series.
	for i := range rows.Len - rows.from {
		s := d.sample(m, rows, i)
		r.samples = append(r.samples, s)
		r.contents[deviceAt{s.Device, s.Timestamp}] += s.Series * (s.Values<<1 | 1)
	}

	for i, s := range r.samples {
		if d.clocks.Watches(s.Timestamp, s.Received) && d.clocks.SeeStuck(s) {
			d.clocks.ReportStuck(s)
		}
		t, replaced := r.Retime(s, r.message, r.contents[deviceAt{s.Device, s.Timestamp}])
		if replaced {
			out = append(out, replacement{i, t})
			d.report.fault(rows.Schema.Name, "time", WrongClock,
				s.Device+" repeats a timestamp: such readings get their receive time")
		}
	}
	return out
}

// suggestRepeated counts the readings that look like those of a stuck clock. Only the user knows whether they are.
func (d *Decoder) suggestRepeated(m *mapping, rows newRows) {
	for i, t := range rows.Cols[0].I64[rows.from:] {
		if !d.clocks.Watches(t, d.msg.Received) {
			continue
		}
		if s := d.sample(m, rows, i); d.clocks.SeeStuck(s) {
			d.report.fault(rows.Schema.Name, "time", RepeatedTime, fmt.Sprintf("%s repeats a timestamp while its "+
				"values change. If its clock is stuck, set time: {repeated: received} in the mapping of %s; "+
				"if that is intended, set time: {repeated: keep}", s.Device, m.Topic))
		}
	}
}

// sample hashes a new row. The order of the columns does not matter: line protocol has none.
func (d *Decoder) sample(m *mapping, rows newRows, i int) timeline.Sample {
	row := rows.from + i
	s := timeline.Sample{Device: deviceName(d.sender(m), rows.name(i)), Timestamp: rows.Cols[0].I64[row],
		Received: d.msg.Received}
	s.Series = xxh3.HashStringSeed(s.Device, xxh3.HashString(rows.Schema.Name))

	for j, c := range rows.Cols {
		if j == 0 || c.IsNull(row) || c.Type.Kind == column.Timestamp { // a resent reading may have a new send time
			continue
		}

		name := xxh3.HashString(rows.Schema.Fields[j].Name)
		d.repeats.cell = codec.AppendCell(d.repeats.cell[:0], c, row)
		cell := xxh3.HashSeed(d.repeats.cell, name)
		if d.isTag(m, rows.Batch, j) {
			s.Series += cell
		} else {
			s.Series += name
			s.Values += cell
		}
	}
	return s
}

// isTag reports whether a column tells series apart. Only line protocol has strings that are values.
func (d *Decoder) isTag(m *mapping, b *column.Batch, col int) bool {
	if b.Cols[col].Type.Kind != column.String {
		return false
	}
	return m.schema != nil || d.lines.IsTag(b.Schema, col)
}
