package fsm

import (
	"signalbox/core/fsm/agents"
	"signalbox/core/fsm/fleet"
	"signalbox/edge/wire"
)

// FleetLevel is the feature level from which agents report, park and get their configuration from the core.
const FleetLevel = 3

type reportItem struct {
	agent   string
	session [16]byte
	report  wire.Report
}

// Fields implements wire.Record.
func (x *reportItem) Fields(f *wire.Fields) {
	f.String(&x.agent)
	f.Fixed(x.session[:])
	x.report.Fields(f)
}

// ReportItem carries the report of an agent's process, see wire.Hello.Session.
func ReportItem(agent string, session [16]byte, r *wire.Report) Item {
	return record(ItemReport, &reportItem{agent, session, *r})
}

// ParkItem parks an agent until its next message. It needs feature.Parking.
func ParkItem(agent string) Item { return Item{Kind: ItemPark, Data: []byte(agent)} }

// AgentNames lists the agents that are not retired.
func (m *Machine) AgentNames() (names []string) {
	m.mu.Lock()
	defer m.mu.Unlock()
	for a := range m.st.tracker.View(m.st.now()).Agents() {
		if a.State != agents.Retired {
			names = append(names, a.Name)
		}
	}
	return names
}

// Desired returns what agents should run as of the last entry. It never waits for Apply.
func (m *Machine) Desired() *fleet.Desired { return m.desired.Load() }

// captureDesired derives what agents should run from the current declarations, and publishes it for Desired.
func (m *Machine) captureDesired() {
	m.st.desired = fleet.Capture(m.st.engine)
	m.st.desired.Restore = m.st.restore
	m.desired.Store(m.st.desired)
}
