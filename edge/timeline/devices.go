package timeline

import (
	"slices"
	"strings"
	"time"

	"signalbox/edge/wire"
	"signalbox/internal/lists"
)

// These decide when a device's clock counts as wrong. Durations are in ns.
const (
	MaxJitter  = 30 * int64(time.Second) // the delivery delay of a device with a wrong clock may vary by this much
	MaxEarly   = 10 * int64(time.Second) // a timestamp may be this far ahead of its receive time
	Proof      = 5 * int64(time.Minute)  // an offset is proven once it has stayed the same for this long
	zoneStep   = 15 * int64(time.Minute) // time zones differ by multiples of this
	reportFor  = 25 * int64(time.Hour)   // a device that is silent for longer is not reported
	maxDevices = 20_000                  // bounds the devices that are remembered
)

// Devices detects device clocks that are wrong or stuck. It remembers only those offsets that are suspect. To measure
// an offset, receive times must be learnt ones, not provisional.
type Devices struct {
	list map[string]*device // by name
	now  int64              // the receive time of the newest message

	// The detection of stuck clocks. See stuck.go.
	standstills   map[uint64]*standstill // by series
	stuck         map[stuckAt]stuckClock
	watchAllUntil int64 // see Watches
}

// Receipt is what the timestamps of a message are compared with.
type Receipt struct {
	Received int64
	Fetched  int64 // when the agent got the message, if Received comes from the producer's clock
	Retained bool
}

// Agree is the fast path before Offset. It reports whether no clock is suspect, and all these timestamps are close to
// their receive time.
func (d *Devices) Agree(times []int64, received int64) bool {
	d.now = max(d.now, received)
	return len(d.list) == 0 && !slices.ContainsFunc(times, func(t int64) bool { return roundOffset(t-received) != 0 })
}

func (d *Devices) clone() (out Devices) {
	for who, x := range d.list {
		out.add(who, new(*x))
	}
	return out
}

// looksRight reports whether a right clock explains a measured offset.
func looksRight(offset int64) bool { return offset >= -wire.MaxLate && offset <= MaxEarly }

// matches reports whether a measured offset fits a known one, which is 0 for a right clock.
func matches(offset, known int64) bool {
	if known == 0 {
		return looksRight(offset)
	}
	return offset >= known-MaxJitter && offset <= known+MaxEarly
}

// tooRareToProve reports whether messages are too far apart to prove that a clock is behind. For example, a device that
// sends the values of the last hour once an hour looks like a clock that is an hour behind.
func tooRareToProve(offset, pause int64) bool { return offset < 0 && pause > -offset/2 }

// device is what is known of one device's clock. An offset is how far the newest timestamp of a message is ahead of its
// receive time, so it is negative for a clock that is behind.
//
// Each new offset starts as the candidate, and is proven once it has lasted for Proof. For example, a clock that is an
// hour behind keeps its timestamps for five minutes, and gets an hour added from then on. A clock that is an hour ahead
// is corrected by its candidate from the first message.
type device struct {
	proven    int64 // the proven offset, which is subtracted from timestamps; 0 if there is none
	candidate int64 // the offset of the recent messages; 0 if the clock seems right
	since     int64 // when the candidate was first seen
	heard     int64 // the receive time of the last message

	// stored is set while the device seems to upload buffered readings. As those catch up, their offset may pass
	// through 0, which does not mean that the clock was set right.
	stored bool
}

// see records the offset of a message, and returns what to subtract from its timestamps. Nothing is measured after it
// was received, so a clock that is ahead is known at once. A clock that is behind looks like buffered readings, but the
// offset of those shrinks over time.
func (c *device) see(offset, now int64) int64 {
	if !matches(offset, c.candidate) || tooRareToProve(c.candidate, now-c.heard) {
		c.candidate = roundOffset(offset)
		c.since = now
		switch {
		case c.candidate != 0:
			c.stored = c.candidate < c.proven
		case offset < -MaxJitter: // a buffered reading of a fast clock is more likely than a late one of a right clock
			c.stored = c.proven > 0
		}
	}
	c.heard = now

	switch {
	case now-c.since >= Proof:
		c.proven = c.candidate
		c.stored = false
	case c.proven < 0 && offset > c.proven+MaxEarly: // the clock is not as far behind as was proven
		c.proven = 0
	}

	switch {
	case c.candidate == 0 && !c.stored: // the clock may just have been set right
		return 0
	case offset <= c.proven+MaxEarly: // the usual offset, or a reading that was buffered while the device was offline
		return c.proven
	}
	return c.candidate
}

// roundOffset removes the delivery delay from a measured offset. It returns 0 for a clock that looks right. An offset
// near a multiple of zoneStep becomes that multiple, as for a wrong time zone. Any other is rounded up to a second.
func roundOffset(offset int64) int64 {
	if looksRight(offset) {
		return 0
	}
	if zone := floorTo(offset+MaxJitter, zoneStep); offset <= zone+MaxEarly {
		return zone
	}
	return floorTo(offset+int64(time.Second)-1, int64(time.Second))
}

// floorTo rounds n down to a multiple of unit, also if n is negative.
func floorTo(n, unit int64) int64 { return n - (n%unit+unit)%unit }

// measure returns how far an event time is ahead of its receipt. A producer's timestamp may be behind itself, so only
// the agent's clock can prove that a device is ahead; the timestamp can only confirm what is already known.
func (d *Devices) measure(who string, t int64, m Receipt) int64 {
	offset := t - m.Received
	if offset <= 0 || m.Fetched == 0 {
		return offset
	}
	if x := d.list[who]; x != nil && x.proven > 0 && matches(offset, x.proven) {
		return offset
	}
	return max(0, t-m.Fetched)
}

// Offset takes the newest timestamp of a device's message, and returns what to subtract from all of them.
func (d *Devices) Offset(who string, newest int64, m Receipt) int64 {
	offset := d.measure(who, newest, m)
	x := d.list[who]
	switch {
	case x == nil && roundOffset(offset) == 0:
		return 0
	case x == nil:
		x = &device{}
	}

	// A retained message proves nothing, because it is unknown when the broker got it. It is corrected with a copy of
	// the state.
	if m.Retained {
		x = &device{proven: x.proven}
		return x.see(offset, m.Received)
	}

	by := x.see(offset, m.Received)
	switch {
	case x.proven == 0 && x.candidate == 0:
		delete(d.list, who)
	case d.list[who] == nil:
		d.add(who, x)
	}
	return by
}

// add remembers a device. When there are too many, the half that has been silent longest is forgotten.
func (d *Devices) add(who string, x *device) {
	if d.list == nil {
		d.list = map[string]*device{}
	}
	forgetSilent(d.list, func(x *device) int64 { return x.heard })
	d.list[who] = x
}

// Clocks returns the devices whose clocks are wrong, sorted by name, at most wire.MaxClocks.
func (d *Devices) Clocks() wire.Clocks {
	out := d.stuckClocks()
	for who, x := range d.list {
		if x.proven != 0 && d.now-x.heard < reportFor {
			out = append(out, wire.Clock{Device: who, Ahead: x.proven})
		}
	}
	lists.Sort(out, func(a, b wire.Clock) int { return strings.Compare(a.Device, b.Device) })
	return out[:min(len(out), wire.MaxClocks)]
}

// Know restores the offsets that Clocks returned in an earlier process, as proven ones.
func (d *Devices) Know(list wire.Clocks, now int64) {
	for _, x := range list {
		// Releases up to 0.9.0 took a delay of over 30 s for a wrong clock.
		if strings.HasSuffix(x.Device, stuckSuffix) || looksRight(x.Ahead) {
			continue
		}
		d.add(x.Device, &device{proven: x.Ahead, candidate: x.Ahead, since: now - Proof, heard: now})
	}
}
