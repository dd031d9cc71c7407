package fsm

import (
	"signalbox/core/fsm/agents"
	"signalbox/edge/wire"
)

// Plants damage a machine as a bug would; the bug museum expects the tests to notice. Package agents has the plants
// that need its private state.

// PlantAgentsForgotten is a snapshot without the agents.
func PlantAgentsForgotten(m *Machine) {
	m.st.tracker = agents.New(&m.st.host, m.agentLimits(m.st), m.st.features())
}

// PlantUploadsForgotten is a snapshot without static tables on their way in.
func PlantUploadsForgotten(m *Machine) { m.st.uploads = nil }

// PlantMaximum makes every agent certify what the foremost one has: the watermark is the maximum, not the minimum.
func PlantMaximum(m *Machine) {
	view := m.st.tracker.View(m.st.now())
	for a := range view.Agents() {
		for other := range view.Agents() {
			m.st.tracker.Heartbeat(m.st.now(), a.Name, &wire.Heartbeat{Epoch: a.Cursor.Epoch, Others: other.Low * 1000})
		}
	}
}

// HasAnnounced reports whether the machine keeps a prepared change.
func HasAnnounced(m *Machine) bool { return m.announced != nil }
