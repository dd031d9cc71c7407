package fsm

import (
	"signalbox/core/internal/fleet"
	"signalbox/edge/wire"
	"signalbox/engine"
)

// FleetLevel is the feature level from which agents report, park and get their configuration from the core.
const FleetLevel = 3

// standing is what the cluster knows about an agent from FleetLevel on. Times are µs of tick time.
type standing struct {
	report      *wire.Report // the last one, never changed in place; nil = its program sends none
	stop        wire.Stop    // until its next Hello
	revoked     int64        // likewise; 0 = it is not
	lastMessage int64        // from its sources
}

func (x *standing) fields(f *wire.Fields) {
	wire.Uint(f, &x.stop)
	f.Int(&x.revoked, &x.lastMessage)
	reported := x.report != nil
	if f.Bool(&reported); reported && x.report == nil {
		x.report = &wire.Report{}
	}
	if reported {
		x.report.Fields(f)
	}
}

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

func (s *state) agentReport(d []byte) Result {
	var x reportItem
	if err := wire.ReadRecord(d, "report item", &x); err != nil {
		return refuse(err)
	}
	a := s.writable(s.agents[x.agent])
	current := a != nil && a.session == x.session && a.stop == wire.Running // a late sign-off must not park a successor
	if !current || s.level < FleetLevel {
		return Result{Verdict: Fenced}
	}
	if x.report.Stop == wire.Running { // a sign-off is no return
		s.heardFrom(a)
	}
	a.report, a.stop = &x.report, x.report.Stop
	a.seen = s.tick
	s.noteMessage(a, x.report.LastMessage)
	if a.stop == wire.Parked {
		a.live, a.back, a.lane = wire.Queue{}, wire.Queue{Readings: x.report.Unsent}, wire.Live
		s.reportAll(a)
		s.engine.ParkAgent(a.name)
	}
	return Result{Verdict: Applied}
}

// noteMessage takes a time (ns) at which an agent received a message.
func (s *state) noteMessage(a *agent, at int64) {
	if s.level >= FleetLevel {
		a.lastMessage = min(s.tick, max(a.lastMessage, at/1000))
	}
}

// returned ends an agent's absence with its Hello. It resumes at the frontiers that it left with: it may have been
// running without a network since.
func (s *state) returned(a *agent, h *wire.Hello) {
	parked := a.parked()
	if a.stop != wire.Running && engine.FeatureUnconfirmedAlerts.At(s.level) { // older agents say it in no other way
		a.facts.ParksOnStop = a.stop == wire.Parked
	}
	a.stop, a.revoked = wire.Running, 0
	if parked {
		s.unpark(a)
	} else if a.session != h.Session {
		s.engine.AgentRelaunched(a.name, a.seen, s.tick)
	}
	if s.boundsWaiting() {
		a.connected = s.tick
	}
	if a.version != h.Version {
		a.report = nil
	}
}

func (s *state) reportAll(a *agent) {
	for _, f := range a.fronts {
		s.streams[f.stream].dirty = true
		s.report(a, f, f.low < f.max)
	}
}

func (s *state) noteRevoked(name string) {
	if a := s.writable(s.agents[name]); a != nil && s.level >= FleetLevel {
		a.revoked = s.tick
	}
}

// AgentNames lists the agents that are not retired.
func (m *Machine) AgentNames() (names []string) {
	m.mu.Lock()
	defer m.mu.Unlock()
	for _, a := range m.st.order {
		if a.retired == 0 {
			names = append(names, a.name)
		}
	}
	return names
}

// Desired returns what agents should run as of the last entry. It never waits for Apply.
func (m *Machine) Desired() *fleet.Desired { return m.desired.Load() }

func (m *Machine) captureDesired() {
	m.st.desired = fleet.Capture(m.st.engine)
	m.st.desired.Restore = m.st.restore
	m.desired.Store(m.st.desired)
}
