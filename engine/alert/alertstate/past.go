package alertstate

// A second machine, the past, evaluates the backlog of an outage. The events in this file pass state between the past
// and the live alert. The Timing of a past has no Absent, because absent_for does not apply to history.

// Rewinding says what a live alert has done since its last reading, which Rewind undoes.
type Rewinding struct {
	Last    int64 // the time of that reading
	Start   int64 // the start of the episode if it differs from Episode, or 0
	Stopped bool  // something other than a reading has ended the alert
	Kept    bool  // see KeptUnconfirmed
}

// Rewind returns a past in the state that the live alert had after its last reading.
func (m *Machine) Rewind(r Rewinding, w *Timing) Machine {
	p := *m
	p.state = m.Phase()
	p.last = r.Last

	if r.Stopped {
		p.state = Firing
		p.episode = r.Start
	}
	if p.Active() && r.Start != 0 {
		p.last = max(p.last, r.Start)
	} else if p.Active() { // A re-evaluation can have started the episode after the last reading.
		p.last = max(p.last, p.episode)
	}
	if r.Kept {
		p.state = Firing
		p.clearing = true
	}

	// A past has no deferral, flapping, parking or timeout for lack of data.
	p.emitted = p.state
	p.check = 0
	p.flaps = 0
	p.parked = false
	p.excused = 0
	p.lost = Never
	p.at = min(p.at, p.last)
	p.Retime(w)
	return p
}

// KeptUnconfirmed reports whether the alert resolved because keep_firing_for ran out after the last reading. A backlog
// may show that it should have kept firing.
func (m *Machine) KeptUnconfirmed(w *Timing) bool {
	return m.state == Resolved && m.at > m.last && m.last != Unset && m.at == Later(m.cleared, w.Keep)
}

// Reissue returns a past that is about to emit the end of a resolved alert once more.
func (m *Machine) Reissue() Machine {
	p := *m
	p.emitted = Firing
	return p
}

// Redate sets the start of the episode. It takes the downtime so far from past, or resets it if past is nil.
func (m *Machine) Redate(episode int64, past *Machine, w *Timing) {
	m.episode = episode
	m.setOffTotal(0)
	if past != nil {
		m.setOffTotal(past.off().total)
	}
	m.Retime(w)
}

// Continue makes a pending alert the continuation of a past episode that began at start. Settle must be called
// afterwards.
func (m *Machine) Continue(past Machine, start int64, w *Timing) {
	past.countDowntime(m.episode)
	if past.state == Firing && m.state == Pending {
		m.state = Firing
	}
	m.Redate(start, &past, w)
}

// Follow gives a past the latest downtime of the live alert.
func (m *Machine) Follow(live *Machine, w *Timing) {
	if off := live.off(); m.off().from != off.from {
		m.SwitchOff(off.from, off.to, w)
	}
}

// Agrees reports whether the live alert m is consistent with its past, so that it can continue without the past.
func (m *Machine) Agrees(past *Machine, w *Timing) bool {
	switch m.Phase() {
	case Pending:
		return true
	case Firing:
		if past.state != Firing || past.clearing != m.clearing {
			return false
		}
		end, _ := m.Next(w)
		return past.due == Never || (past.due == end && m.check == 0)
	}
	return !past.Active()
}
