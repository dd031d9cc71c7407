package timeline

import (
	"cmp"
	"time"

	"signalbox/engine/column"
)

const day = 24 * int64(time.Hour)

// Corrector makes provisional times final. It takes records in the order in which they arrived.
type Corrector struct {
	clock   *Clock
	devices Devices

	basis     Basis            // the basis of the last record
	placement placement        // when the boot of that record started
	guesses   map[string]guess // by device, for that boot only
}

// guess is the correction, by, that was chosen for a device's measured offset. It is reused as long as the offset stays
// the same, so that readings keep their spacing.
type guess struct{ offset, by int64 }

// Corrector returns a Corrector that starts from a copy of what is known about device clocks. The clock must have
// learnt the time.
func (c *Clock) Corrector(known *Devices) *Corrector {
	return &Corrector{clock: c, devices: known.clone()}
}

// Correct changes the event times of a record in place. It returns how far its receive times have moved, and how many
// of the event times rest on an estimate, because their boot never learnt the time.
func (c *Corrector) Correct(n *Note, batches []*column.Batch) (shift int64, estimated int) {
	if c.guesses == nil || n.Boot != c.basis.Boot {
		c.guesses = map[string]guess{}
	}
	if n.Basis != c.basis {
		c.basis, c.placement = n.Basis, c.clock.place(n.Basis)
	}

	p := c.placement
	shift = p.start - n.Start
	receipt := func(a Arrival) Receipt {
		a.At += shift
		return a.Receipt()
	}

	n.each(batches, func(times []int64, origins []Origin) {
		// Move the event times that derive from the receive time. A time of day moves to the date nearest to it.
		for i, o := range origins {
			received := receipt(o.Arrival).Received
			if o.Source == ReceiveTime {
				times[i] += received - o.Receipt().Received
			} else if o.Dateless {
				times[i] += floorTo(received-times[i]+day/2, day)
			}
		}

		// Measure the offset of each device's clock against the corrected receive time.
		offsets := map[Origin]int64{}
		eachMessage(times, origins, func(o Origin, newest int64) {
			r := receipt(o.Arrival)
			if p.learnt {
				offsets[o] = c.devices.Offset(o.Device, newest, r)
			} else {
				offsets[o] = c.guess(o.Device, newest-r.Received, p.slack)
			}
		})

		for i, o := range origins {
			times[i] -= offsets[o]
			// A time rests on the estimated start of the boot if it was corrected by a guess, or if it is the agent's
			// receive time. The time at which an upstream system got the message does not depend on that start.
			byArrival := o.Source == ReceiveTime && receipt(o.Arrival).Received != o.Sent
			if !p.learnt && (byArrival || offsets[o] != 0) {
				estimated++
			}
		}
	})
	return shift, estimated
}

// eachMessage calls f with the newest timestamp of each device in each message, in order. It considers only times that
// come from a device's clock.
func eachMessage(times []int64, origins []Origin, f func(o Origin, newest int64)) {
	newest := map[Origin]int64{}
	for i, o := range origins {
		if o.Source == DeviceClock {
			newest[o] = max(newest[o], times[i])
		}
	}

	for _, o := range origins {
		if t, first := newest[o]; first {
			delete(newest, o)
			f(o, t)
		}
	}
}

// guess returns the correction for a device in a boot that never learnt the time. offset is how far its timestamp is
// ahead of the estimated receive time, and slack is that of the boot's placement.
//
// An estimate proves nothing. So a timestamp is corrected only if the same offset has been measured against the core,
// or if the reading would otherwise be dated after the next boot.
func (c *Corrector) guess(who string, offset, slack int64) int64 {
	// known is the offset that was measured against the core. An unproven one counts only if the clock is ahead.
	known := int64(0)
	if x := c.devices.list[who]; x != nil {
		known = cmp.Or(x.proven, max(0, x.candidate))
	}

	last, guessed := c.guesses[who]
	if guessed && matches(offset, last.offset) {
		return last.by
	}

	g := guess{offset: roundOffset(offset)}
	switch {
	case matches(offset, known):
		g.by = known
	case offset-slack <= MaxEarly: // the timestamp is possible as it is
	case offset-known-slack <= MaxEarly:
		g.by = known
	default:
		g.by = g.offset
	}

	if guessed || len(c.guesses) < maxDevices {
		c.guesses[who] = g
	}
	return g.by
}

// Survey compares device clocks with the monotonic clock while the time is unknown, so that the time without a network
// counts toward their Proof.
type Survey struct{ devices map[string]*streak }

// streak is a series of messages whose timestamps kept pace with the monotonic clock.
type streak struct {
	start        int64 // when the boot started, by the device's clock
	since, heard int64 // the monotonic offsets of the first and the last message
	pause        int64 // the longest time between two messages
}

// Add surveys readings of the current boot.
func (s *Survey) Add(n *Note, batches []*column.Batch) {
	if s.devices == nil {
		s.devices = map[string]*streak{}
	}
	n.each(batches, func(times []int64, origins []Origin) {
		eachMessage(times, origins, func(o Origin, newest int64) {
			if !o.Retained && o.Sent == 0 && !o.Dateless {
				s.see(o.Device, newest, o.At-n.Start)
			}
		})
	})
}

// see extends the streak of a device, or starts a new one if the timestamp does not fit it.
func (s *Survey) see(who string, timestamp, offset int64) {
	switch x := s.devices[who]; {
	case x != nil && matches(timestamp-offset, x.start):
		x.pause = max(x.pause, offset-x.heard)
		x.heard = offset
	case x != nil || len(s.devices) < maxDevices:
		s.devices[who] = &streak{start: timestamp - offset, since: offset, heard: offset}
	}
}

// Conclude ends the survey when the clock has learnt the time, and adds the wrong clocks to d.
func (s *Survey) Conclude(c *Clock, d *Devices) {
	for who, x := range s.devices {
		offset := roundOffset(x.start - c.Time(0))
		if offset == 0 || tooRareToProve(offset, x.pause) {
			continue
		}

		found := &device{candidate: offset, since: c.Time(x.since), heard: c.Time(x.heard)}
		if x.heard-x.since >= Proof {
			found.proven = offset
		}
		if found.proven != 0 || d.list[who] == nil {
			d.add(who, found)
		}
	}
	s.devices = nil
}
