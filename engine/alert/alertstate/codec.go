package alertstate

import "signalbox/engine/column/codec"

// Successive releases have added fields to a Machine, and a snapshot stores each group of them in a different place.

// Fields encodes or decodes the fields that every release stores.
func (m *Machine) Fields(f *codec.Fields) {
	f.Pass((*uint8)(&m.state), (*uint8)(&m.emitted), (*uint8)(&m.prior), &m.clearing,
		&m.last, &m.due, &m.episode, &m.cleared, &m.at, &m.seen, &m.lost, &m.began, &m.flaps, &m.check)
	if f.R != nil && max(m.state, m.emitted, m.prior) > Resolved {
		f.R.Fail("an alert in no known state")
	}
}

// ParkingFields encodes or decodes the fields that Park and Unpark change.
func (m *Machine) ParkingFields(f *codec.Fields) { f.Pass(&m.parked, &m.excused) }

// DowntimeFields encodes or decodes the fields that SwitchOff changes.
func (m *Machine) DowntimeFields(f *codec.Fields) {
	d := m.off()
	f.Pass(&d.from, &d.to, &d.total)
	m.setOff(d.from, d.to, d.total)
}

// DoubtFields encodes or decodes the fields that Presume changes.
func (m *Machine) DoubtFields(f *codec.Fields) {
	d := m.doubt()
	f.Pass(&d.fired, &d.since)
	m.setDoubt(d.fired, d.since)
}
