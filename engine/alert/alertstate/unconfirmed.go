package alertstate

// doubt marks an alert as unconfirmed: it has fired, although it is unknown whether its condition lasted. A pending
// alert with a doubt will fire as unconfirmed. The zero value means that the alert is confirmed.
type doubt struct {
	fired int64 // when the for duration ended; 0 while the alert is pending
	since int64 // the time since which nothing is known about the device
}

func (m *Machine) doubt() doubt {
	if m.gaps == nil {
		return doubt{}
	}
	return m.gaps.doubt
}

func (m *Machine) setDoubt(fired, since int64) { m.setGaps(m.off(), doubt{fired, since}) }

// Presume fires an alert as unconfirmed. Its for duration ended at the time at, but nothing is known after the time
// since. A false reading from before it fired then ends it at once, whatever else would keep it firing.
func (m *Machine) Presume(at, since int64, w *Timing) {
	m.state = Firing
	m.clearing = false
	m.setDoubt(at, min(at, max(since, m.episode)))
	m.check = 0
	m.Retime(w)
}

// Unpresume takes the checkpoint of an unconfirmed alert back to when it was pending.
func (m *Machine) Unpresume(w *Timing) {
	m.state = Pending
	m.emitted = Pending
	m.at = m.episode
	m.Retime(w)
}

// Interrupt records that readings may have been lost since the given time. A pending alert then fires as unconfirmed,
// unless Confirm is called first.
func (m *Machine) Interrupt(since int64) {
	if m.state == Pending && m.doubt().since == 0 {
		m.setDoubt(0, max(since, m.last))
	}
}

// Confirm marks the alert as confirmed.
func (m *Machine) Confirm() { m.setDoubt(0, 0) }

// Unconfirmed returns the time since which nothing is known about an alert that fired as unconfirmed. It returns 0 for
// any other alert.
func (m *Machine) Unconfirmed() (since int64) {
	if m.Phase() != Firing {
		return 0
	}
	return m.doubt().since
}

// Presumed returns when an unconfirmed alert fired.
func (m *Machine) Presumed() int64 { return m.doubt().fired }
