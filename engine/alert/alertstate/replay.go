package alertstate

// A replay runs a copy of a machine over a key's readings again, after late ones have arrived. The events in this file
// pass state between the live machine and that copy.

// Checkpoint returns a copy from which a replay can start, as of a reading at the time last. The copy has no deferral,
// doubt or flapping, which belong to the live alert alone.
func (m *Machine) Checkpoint(last int64, w *Timing) Machine {
	c := *m
	c.last = last
	c.check = 0
	c.flaps = 0
	c.Confirm()
	c.Retime(w)
	return c
}

// Adopt takes over the final state of a replay. What has been emitted stays, so Changed reports whether a transition is
// due.
func (m *Machine) Adopt(replayed *Machine, w *Timing) {
	was := *m
	*m = *replayed
	m.emitted = was.emitted
	m.at = was.at
	m.began = was.began
	m.flaps = was.flaps
	m.parked = was.parked
	m.excused = max(m.excused, was.excused)

	switch {
	case was.Over() && replayed.Over():
		m.state = was.state
		m.episode = was.episode
	case replayed.Over():
		m.state = Inactive // The episodes that the replay has found were never live.
		m.episode = was.episode
	case was.Phase() == Firing && replayed.Phase() == Firing:
		m.episode = was.episode // Consumers identify an announced episode by this time.
	}

	// Only a newer true reading removes a doubt.
	if was.Active() && was.Phase() == m.Phase() && m.seen <= was.seen && m.doubt().since == 0 {
		m.setDoubt(was.doubt().fired, was.doubt().since)
	}
	m.Retime(w)
}

// Postpone moves the end of the for duration of a pending alert by d.
func (m *Machine) Postpone(d int64, w *Timing) {
	m.episode = Later(m.episode, d)
	m.Retime(w)
}

// StartOver lets the for duration of a pending alert begin again at t.
func (m *Machine) StartOver(t int64, w *Timing) {
	m.episode = t
	m.setOffTotal(0)
	m.Retime(w)
}

// Prolong moves the timeout for lack of data by d.
func (m *Machine) Prolong(d int64, w *Timing) {
	m.lost = Later(m.lost, d)
	m.Retime(w)
}

// KeepFromLastTrue makes keep_firing_for of an event count from the last true reading, also after a false one. It must
// be called between Read and Settle.
func (m *Machine) KeepFromLastTrue(w *Timing) {
	if m.clearing && w.IsEvent() {
		m.cleared = m.seen
		m.Retime(w)
	}
}
