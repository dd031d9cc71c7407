package alertstate

// downtime is the time that does not count towards a rule's for duration, because the device was switched off.
//
// The core only knows when it lost an agent (from) and when a new agent process connected (to). The device may have
// been on for a part of that interval, in a tunnel or a depot. Its readings show which part.
type downtime struct {
	from, to int64 // to is Never while the agent is parked, and 0 if there is no interval
	total    int64 // the downtime already counted in this episode
}

func (m *Machine) off() downtime {
	if m.gaps == nil {
		return downtime{}
	}
	return m.gaps.downtime
}

func (m *Machine) setOff(from, to, total int64) { m.setGaps(downtime{from, to, total}, m.doubt()) }

func (m *Machine) setOffTotal(total int64) { m.setOff(m.off().from, m.off().to, total) }

// offSince returns the earliest time at which the device can have been switched off.
func (m *Machine) offSince() int64 { return max(m.off().from, m.last, m.episode) }

// FiresAt returns when the for duration of a pending alert ends, not counting downtime.
func (m *Machine) FiresAt(w *Timing) int64 {
	at := Later(m.episode, w.Hold+m.off().total)
	// If the downtime begins before the for duration has ended, the rest of that duration runs after the downtime.
	if since := m.offSince(); m.off().to != 0 && since < min(at, m.off().to) {
		return Later(m.off().to, at-since)
	}
	return at
}

// countDowntime decides which part of the interval the device was really off. That is taken to be the longest gap
// between its readings.
//
// It adds the gap before a reading at t to the total, and ends the interval there, unless the rest of the interval
// could still hold a longer gap. With an interval from 10:00 to 11:00, a reading at 10:05 counts nothing. If the next
// one is at 10:50, the 45 minutes between them count.
func (m *Machine) countDowntime(t int64) {
	if m.off().to == 0 || !m.Active() {
		return
	}
	since := m.offSince()
	until := min(t, m.off().to)
	if since < until && until-since >= m.off().to-until {
		m.setOff(m.off().from, until, m.off().total+until-since)
	}
}

// SwitchOff records that the device was off for some of the time between from and to. to is Never while it is still
// off.
func (m *Machine) SwitchOff(from, to int64, w *Timing) {
	if m.off().to != Never {
		m.countDowntime(m.off().to)
	}
	m.setOff(from, to, m.off().total)
	m.Retime(w)
}

// Restart records that the device was last seen at from, and has been on again since to.
func (m *Machine) Restart(from, to int64, w *Timing) {
	if w.Hold > 0 {
		m.SwitchOff(from, to, w)
	}
	if m.state == Pending {
		m.lost = Later(m.lost, to-from)
	}
	m.Retime(w)
}

// Park stops the clock that measures the silence of the device.
func (m *Machine) Park(w *Timing) {
	m.parked = true
	m.Retime(w)
}

// Parked reports whether Park has stopped the silence clock.
func (m *Machine) Parked() bool { return m.parked }

// Unpark restarts the silence clock. Silence from before parking still counts, so that a dead sensor is detected even
// if its vehicle never runs for as long as absent_for.
func (m *Machine) Unpark(parkedAt, now int64, w *Timing) {
	if m.parked {
		pause := max(0, now-parkedAt)
		m.lost = Later(m.lost, pause)
		m.unpark(min(now, m.silentSince(w)+pause), parkedAt, now, w)
	}
}

// Wake is Unpark for a device that sends although its agent was not unparked.
func (m *Machine) Wake(now int64, w *Timing) {
	if m.parked {
		m.unpark(max(m.excused, now), 0, max(0, now), w)
	}
}

// unpark excuses silence up to the time excused, and replaces the open downtime interval with from and to.
func (m *Machine) unpark(excused, from, to int64, w *Timing) {
	m.parked = false
	m.excused = excused
	if m.off().to == Never {
		m.SwitchOff(from, to, w)
	}
	m.Retime(w)
}

// silentSince returns the time from which absent_for is measured.
func (m *Machine) silentSince(w *Timing) int64 { return max(m.last, w.Since, m.excused) }
