package alertstate

// Change is a transition of a machine. From equals To when a state is reported once more.
type Change struct {
	From, To State
	At       int64
	Flaps    int // how often a flapping alert has fired recently; 0 below FlapLimit
	Active   int // +1 if the alert has become pending or firing, -1 if it has stopped being so
}

// Changed reports whether the state differs from the one emitted last.
func (m *Machine) Changed() bool { return m.state != m.emitted }

// Emit marks the current state as emitted, and returns the transition. It counts a new firing towards flapping.
// Transitions never go back in time.
func (m *Machine) Emit(at int64, w *Timing) Change {
	if m.state == Firing && m.emitted != Firing && m.emitted != NoData {
		m.Flap(max(m.at, at), w)
	}
	return m.Record(at, w)
}

// Record is like Emit, but counts nothing towards flapping. It suits a machine that evaluates a backlog; see past.go.
func (m *Machine) Record(at int64, w *Timing) Change {
	m.at = max(m.at, at)
	c := Change{From: m.emitted, To: m.state, At: m.at}
	if m.Flapping() {
		c.Flaps = int(m.flaps)
	}

	was := m.emitted
	if was == NoData {
		was = m.prior
	}
	switch wasActive := was == Pending || was == Firing; {
	case m.Active() && !wasActive:
		c.Active = 1
	case wasActive && !m.Active():
		c.Active = -1
	}

	m.emitted = m.state
	m.Retime(w)
	return c
}

// Announce returns a transition from Inactive to the current state, for consumers that have never seen the alert.
func (m *Machine) Announce(at int64, w *Timing) Change {
	return Change{From: Inactive, To: m.state, At: m.Record(at, w).At}
}

// Flapping reports whether Flap has counted FlapLimit firings or changes of severity, and the alert has not been calm
// since.
func (m *Machine) Flapping() bool { return m.flaps >= FlapLimit }

// Flap counts one firing or change of severity towards flapping. The count restarts after a gap of FlapCalm.
func (m *Machine) Flap(at int64, w *Timing) {
	if m.flaps > 0 && at-m.began >= FlapCalm {
		m.flaps = 0
	}
	m.began = at
	m.flaps++
	m.Retime(w)
}

// Disturb restarts the wait of a flapping alert for calm, without a transition.
func (m *Machine) Disturb(at int64, w *Timing) {
	m.at = max(m.at, at)
	m.Retime(w)
}

// Calming reports whether the current deadline is the end of flapping.
func (m *Machine) Calming() bool { return m.Flapping() && m.due == Later(m.at, FlapCalm) }

// Calm ends flapping, and returns how often the alert had fired.
func (m *Machine) Calm(w *Timing) (times int64) {
	times = m.flaps
	m.flaps = 0
	m.Retime(w)
	return times
}
