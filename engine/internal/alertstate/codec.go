package alertstate

import "signalbox/engine/codec"

// Releases have added parts to a machine, which lie in different places of a snapshot.

// Fields passes the part that every release has.
func (m *Machine) Fields(f *codec.Fields) {
	f.Pass((*uint8)(&m.state), (*uint8)(&m.emitted), (*uint8)(&m.prior), &m.clearing,
		&m.last, &m.due, &m.episode, &m.cleared, &m.at, &m.seen, &m.lost, &m.began, &m.flaps, &m.check)
	if f.R != nil && max(m.state, m.emitted, m.prior) > Resolved {
		f.R.Fail("an alert in no known state")
	}
}

// ParkingFields passes what Park and Unpark change.
func (m *Machine) ParkingFields(f *codec.Fields) { f.Pass(&m.parked, &m.excused) }

// DowntimeFields passes what SwitchOff changes.
func (m *Machine) DowntimeFields(f *codec.Fields) {
	d := m.off()
	f.Pass(&d.from, &d.to, &d.total)
	m.setOff(d.from, d.to, d.total)
}

// DoubtFields passes what Presume changes.
func (m *Machine) DoubtFields(f *codec.Fields) {
	d := m.doubt()
	f.Pass(&d.fired, &d.since)
	m.setDoubt(d.fired, d.since)
}
