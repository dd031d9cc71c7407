package decode

import (
	"fmt"
	"maps"
	"slices"
	"strings"
	"time"

	"signalbox/edge/wire"
	"signalbox/engine/column"
)

// Bounds of what is believed of clocks, in ns.
const (
	clockLate  = 30 * int64(time.Second) // a reading may take so long to get here
	clockEarly = 10 * int64(time.Second) // a reading may claim to be so much newer than its receipt
	ClockProof = 5 * int64(time.Minute)  // so long a device has to be off by the same
	clockSlot  = 15 * int64(time.Minute) // time zones differ by a number of these
	clockKept  = 25 * int64(time.Hour)   // a device that is silent for longer is not reported
	maxClocks  = 20_000                  // devices that are remembered
)

// clocks remembers the devices whose readings are not of about now, by name: topic and first STRING column. Of all others it knows nothing.
type clocks struct {
	list map[string]*clock
	now  int64 // receipt of the newest message

	exact bool // the message at hand says the very time of its receipt, as in a recording with whole seconds
}

// clock is what is known of one device. An offset is how far the newest reading of a message is ahead of its receipt.
type clock struct {
	by    int64 // the proven offset, by which times are put right; 0 = none
	last  int64 // the offset that it seems to have; 0 = the clock is right
	since int64 // since when it seems so
	heard int64 // the last message

	stored bool // the device is sending what it had stored: on their way to now, such readings pass the offset 0
}

// see takes the offset of a message and returns by how much its times are to be put right. Nothing is measured after it was received:
// a clock that is ahead is known at once. One that is behind looks like readings that were stored and come late, but those grow younger
// from message to message.
func (c *clock) see(offset, now int64) int64 {
	rare := c.last < 0 && now-c.heard > -c.last/2 // values of the last hour, that come every hour, look like a clock that is an hour behind
	if offset < c.last-clockLate || offset > c.last+clockEarly || rare {
		c.last, c.since = steady(offset), now
		if c.last != 0 {
			c.stored = c.last < c.by
		}
	}
	c.heard = now
	switch {
	case now-c.since >= ClockProof:
		c.by, c.stored = c.last, false
	case c.by < 0 && offset > c.by+clockEarly: // it is less behind than that
		c.by = 0
	}
	switch {
	case c.last == 0 && !c.stored: // perhaps it was set right just now
		return 0
	case offset <= c.by+clockEarly: // as always, or stored while the device was away
		return c.by
	}
	return c.last
}

// steady is the offset that a measured one stands for: a wrong time zone is off by quarters of an hour, exactly, and a right clock by 0.
func steady(offset int64) int64 {
	if zone := floorTo(offset+clockLate, clockSlot); offset <= zone+clockEarly {
		return zone
	}
	return floorTo(offset+int64(time.Second)-1, int64(time.Second))
}

func floorTo(n, unit int64) int64 { return n - (n%unit+unit)%unit }

// measure returns how far an event time is ahead of its receipt. A producer's timestamp may be behind itself, so only
// the agent's clock can prove that a device is ahead; the timestamp can only confirm what is already known.
func (c *clocks) measure(who string, t int64, m *Message) int64 {
	offset := t - m.Received
	if offset <= 0 || m.Fetched == 0 {
		return offset
	}
	if x := c.list[who]; x != nil && x.by > 0 && offset >= x.by-clockLate && offset <= x.by+clockEarly {
		return offset
	}
	return max(0, t-m.Fetched)
}

// offset returns by how much the times of a device's message are to be put right.
func (c *clocks) offset(who string, offset int64, m *Message) int64 {
	x := c.list[who]
	switch {
	case x == nil && steady(offset) == 0:
		return 0
	case x == nil:
		x = &clock{}
	}
	if m.Retained { // when the broker got it, nobody knows: it proves nothing
		x = &clock{by: x.by}
		return x.see(offset, m.Received)
	}
	by := x.see(offset, m.Received)
	switch {
	case x.by == 0 && x.last == 0:
		delete(c.list, who)
	case c.list[who] == nil:
		c.add(who, x)
	}
	return by
}

// add remembers a device. When there are too many, the half of them that has been silent for longest is forgotten.
func (c *clocks) add(who string, x *clock) {
	if c.list == nil {
		c.list = map[string]*clock{}
	}
	if len(c.list) >= maxClocks {
		var heard []int64
		for _, x := range c.list {
			heard = append(heard, x.heard)
		}
		slices.Sort(heard)
		maps.DeleteFunc(c.list, func(_ string, x *clock) bool { return x.heard <= heard[len(heard)/2] })
	}
	c.list[who] = x
}

// setRight puts the times of the rows right that a message became, from a row on. names is the column that says whose they are, nil =
// there is none. A row with exactly the time of receipt has no time of its own, unless exact says so.
func (d *Decoder) setRight(topic, stream string, times, names *column.Column, from int) {
	c, received, rows := &d.clocks, d.msg.Received, times.I64[from:]
	if d.msg.Unsure || len(c.list) == 0 && !slices.ContainsFunc(rows, func(t int64) bool { return steady(t-received) != 0 }) {
		return
	}
	c.now = max(c.now, received)
	name := func(row int) string {
		if names == nil || names.IsNull(from+row) {
			return ""
		}
		return names.Dict.Values[names.Codes[from+row]]
	}
	newest, offsets := map[string]int64{}, map[string]int64{}
	for i, t := range rows {
		if t != received || c.exact {
			newest[name(i)] = max(newest[name(i)], t)
		}
	}
	for i, t := range rows {
		if t == received && !c.exact {
			continue
		}
		by, known := offsets[name(i)]
		if !known {
			who := deviceName(topic, name(i))
			by = c.offset(who, c.measure(who, newest[name(i)], &d.msg), &d.msg)
			offsets[name(i)] = by
		}
		if by != 0 {
			rows[i] = t - by
			d.report.fault(stream, "time", WrongClock, fmt.Sprintf("the clock of %s: its times are put right", wire.Clock{Device: deviceName(topic, name(i)), Ahead: by}))
		}
	}
}

// sender is the topic of the message, without a time that stands in it.
func (d *Decoder) sender(m *mapping) string {
	if m.at.levels == nil {
		return d.msg.Topic
	}
	levels := slices.Clone(d.levels)
	for _, part := range m.at.levels {
		if part.level >= 0 {
			levels[part.level] = "+"
		}
	}
	return strings.Join(levels, "/")
}

func deviceName(topic, name string) string {
	if name != "" {
		topic += " " + name
	}
	return printable([]byte(topic), wire.MaxNameBytes)
}

// Clocks returns the devices whose clocks are wrong, sorted by name: the first ones, if there are more than wire.MaxClocks.
func (d *Decoder) Clocks() wire.Clocks {
	var out wire.Clocks
	for who, x := range d.clocks.list {
		if x.by != 0 && d.clocks.now-x.heard < clockKept {
			out = append(out, wire.Clock{Device: who, Ahead: x.by})
		}
	}
	slices.SortFunc(out, func(a, b wire.Clock) int { return strings.Compare(a.Device, b.Device) })
	return out[:min(len(out), wire.MaxClocks)]
}

// Know takes what Clocks of an earlier process returned.
func (d *Decoder) Know(list wire.Clocks, now int64) {
	for _, x := range list {
		d.clocks.add(x.Device, &clock{by: x.Ahead, last: x.Ahead, since: now - ClockProof, heard: now})
	}
}
