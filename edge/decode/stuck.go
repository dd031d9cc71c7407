package decode

import (
	"github.com/zeebo/xxh3"

	"signalbox/edge/internal/timeline"
	"signalbox/engine/codec"
	"signalbox/engine/column"
)

// unstick gives the readings of stuck clocks their receive time, and returns those rows, counted from the row from.
func (d *Decoder) unstick(m *mapping, b *column.Batch, from int, name func(row int) string) (replaced []int) {
	provisional := d.trace != nil // such receive times are wrong, but evenly spaced
	if d.msg.Retained || d.msg.Unsure && !provisional {
		return nil
	}
	times := b.Cols[0].I64[from:]
	for i, t := range times {
		if !d.clocks.Watches(t, d.msg.Received) {
			continue
		}
		s := timeline.Sample{Device: deviceName(d.sender(m), name(i)), Timestamp: t, Received: d.msg.Received}
		s.Series, s.Values = d.fingerprint(s.Device, b, from+i)
		times[i] = d.clocks.Unstick(s)
		if times[i] != t {
			replaced = append(replaced, i)
			d.report.fault(b.Schema.Name, "time", WrongClock,
				"the clock of "+s.Device+" is stuck: its readings get their receive time")
		}
	}
	return replaced
}

// fingerprint hashes a row for a timeline.Sample. The order of the columns does not matter: line protocol has none.
func (d *Decoder) fingerprint(device string, b *column.Batch, row int) (series, values uint64) {
	series = xxh3.HashStringSeed(device, xxh3.HashString(b.Schema.Name))
	for i, c := range b.Cols {
		if i == 0 || c.IsNull(row) || c.Type.Kind == column.Timestamp { // a resent reading may say when it was sent
			continue
		}
		name := xxh3.HashString(b.Schema.Fields[i].Name)
		d.hashed = codec.AppendCell(d.hashed[:0], c, row)
		cell := xxh3.HashSeed(d.hashed, name)
		if c.Type.Kind == column.String {
			series += cell
		} else {
			series += name
			values += cell
		}
	}
	return series, values
}
