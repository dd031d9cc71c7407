package agents

import (
	"fmt"

	"signalbox/edge/wire"
	"signalbox/engine"
	"signalbox/engine/stream"
	"signalbox/internal/errcode"
	"signalbox/internal/feature"
)

// State says whether an agent is present. It is derived and not stored, because silence changes it without an event.
// DESIGN.md has the transitions.
type State uint8

// The states. If several apply, the last one counts.
const (
	Live    State = iota // connected; watermarks wait for it, unless it lags or has lost a source
	Backlog              // connected, and delivering what an outage has delayed; expected, but not awaited
	Offline              // silent for the idle timeout; expected, but not awaited
	Parked               // switched off on purpose; expected only if it has unsent readings
	Revoked              // locked out until it enrolls again; expected as before, but not awaited
	Retired              // permanently gone; it has no frontiers
)

var stateNames = [...]string{Live: "live", Backlog: stream.ReasonBacklog, Offline: stream.ReasonOffline,
	Parked: stream.ReasonParked, Revoked: stream.ReasonRevoked, Retired: stream.ReasonRetired}

// String is the name of the state. Except for Live, it is also the reason why the agent is not awaited.
func (s State) String() string { return stateNames[s] }

// ParkingCause says why an agent is parked without having signed off. It is stored: append, never renumber.
type ParkingCause uint8

// The causes.
const (
	NotParked ParkingCause = iota
	ParkedByOperator
	ParkedByCondition // it went offline after a reading that met parked_when
)

// presence describes an agent's current process, and when and why the agent is absent. Times are µs of the cluster's
// clock.
type presence struct {
	session [16]byte
	version string
	report  *wire.Report // the last report; nil if the agent's program sends none
	facts   Facts

	connected   int64        // the time of its last Hello
	seen        int64        // the time of its last contact of any kind
	stop        wire.Stop    // how it has signed off; cleared by the next Hello
	revoked     int64        // when it was revoked, or 0; cleared by the next Hello
	retired     int64        // when it was retired, or 0; cleared by the next Hello, batch or heartbeat
	parkedBy    ParkingCause // cleared by the next contact
	lastReading parkingVerdict
}

// Facts is what a node has learnt about an agent from its connection.
type Facts struct {
	CertificateExpires int64  // µs; 0 = none or unknown
	EstimatedTimes     uint64 // see wire.Estimates
	ParksOnStop        bool
	TrustedCAs         string
}

// parkingVerdict is what parked_when says about an agent's newest reading.
type parkingVerdict struct {
	stream    string
	condition uint64 // see ddl.Condition.ID
	time      int64  // of the reading, µs
	parked    bool
}

func (r *registry) state(c Clock, a *agent) State {
	switch {
	case a.retired != 0:
		return Retired
	case a.revoked != 0:
		return Revoked
	case a.parked():
		return Parked
	case r.silent(c, a):
		return Offline
	case a.backlog.Readings > 0 || a.lane == wire.Backlog:
		return Backlog
	}
	return Live
}

func (r *registry) silent(c Clock, a *agent) bool { return c.Now-a.seen >= r.limits.IdleTimeout }

func (p *presence) parked() bool { return p.stop == wire.Parked || p.parkedBy != NotParked }

// connect handles a Hello, which ends any absence. The agent resumes at the frontiers that it left with, because it may
// have been running without a network since.
func (t *Tracker) connect(c Clock, a *agent, h *wire.Hello) {
	wasParked := a.parked()
	if a.stop != wire.Running && t.features.Has(feature.UnconfirmedAlerts) { // older agents show park_on_stop only this way
		a.facts.ParksOnStop = a.stop == wire.Parked
	}

	a.stop = wire.Running
	a.revoked = 0
	if wasParked {
		t.unpark(c, a)
	} else if a.session != h.Session {
		t.host.AgentRelaunched(a.name, a.seen, c.Now)
	}

	if t.features.Has(feature.BoundedWaiting) {
		a.connected = c.Now
	}
	if a.version != h.Version {
		a.report = nil
	}
	a.session = h.Session
	a.version = h.Version
	a.seen = c.Now
	t.revive(c, a)
}

// heardFrom notes a contact. A link can outlive the idle timeout, so an agent may return without a Hello.
func (t *Tracker) heardFrom(c Clock, a *agent) {
	if a.parkedBy != NotParked && a.stop != wire.Parked {
		t.unpark(c, a)
	}
	a.seen = c.Now
}

// Report applies an agent's diagnosis or sign-off. The Tracker keeps r. It returns false unless session is the running
// one, because a late sign-off must not park a later process of the agent.
func (t *Tracker) Report(c Clock, name string, session [16]byte, r *wire.Report) bool {
	a := t.edit(t.byName[name])
	running := a != nil && a.session == session && a.stop == wire.Running
	if !running || !t.features.Has(feature.Fleet) {
		return false
	}

	if r.Stop == wire.Running { // a sign-off must not unpark the agent
		t.heardFrom(c, a)
	}
	a.report = r
	a.stop = r.Stop
	a.seen = c.Now
	t.noteMessage(c, a, nanos(r.LastMessage))

	if a.stop == wire.Parked {
		a.live = wire.Queue{}
		a.backlog = wire.Queue{Readings: r.Unsent}
		a.lane = wire.Live
		t.announceParking(c, a)
	}
	return true
}

// Handshake takes the facts about an agent, and reports whether it did. It does not count as contact.
func (t *Tracker) Handshake(name string, facts Facts) bool {
	a := t.edit(t.byName[name])
	if a == nil || !t.features.Has(feature.AgentFacts) {
		return false
	}
	a.facts = facts
	return true
}

// Park records an operator's statement that an agent is switched off. The note is a message for that operator.
func (t *Tracker) Park(c Clock, name string) (note string, err error) {
	a := t.edit(t.byName[name])
	switch {
	case !t.features.Has(feature.Parking):
		return "", errcode.Errorf(errcode.Invalid, "parking an agent needs feature level %d", feature.Parking.Level())
	case a == nil:
		return "", unknownAgent(name)
	case a.retired != 0:
		return "", errcode.Errorf(errcode.Invalid, "it is retired, so nothing waits for it")
	case !t.silent(c, a) && a.stop == wire.Running:
		note = fmt.Sprintf("it was connected %d s ago, and its next message ends the parking", (c.Now-a.seen)/second)
	}

	a.parkedBy = ParkedByOperator
	t.announceParking(c, a)
	return note, nil
}

// ParkingVerdicts keeps the verdict on each agent's newest reading. It compares event times, because a backlog arrives
// after newer readings.
func (t *Tracker) ParkingVerdicts(verdicts []engine.ParkingVerdict) {
	for _, v := range verdicts {
		if a := t.byName[v.Agent]; a != nil && v.Time >= a.lastReading.time {
			t.edit(a).lastReading = parkingVerdict{v.Stream, v.Condition, v.Time, v.Parked}
		}
	}
}

// parkSilent parks the agents that have gone offline after a reading that met parked_when.
func (t *Tracker) parkSilent(c Clock) {
	for _, a := range t.agents {
		last := &a.lastReading
		if last.parked && t.state(c, a) == Offline && t.host.ParksBy(last.stream, last.condition) {
			a = t.edit(a)
			a.parkedBy = ParkedByCondition
			t.announceParking(c, a)
		}
	}
}

func (t *Tracker) announceParking(c Clock, a *agent) {
	t.publishAll(c, a)
	t.host.ParkAgent(a.name)
}

func (t *Tracker) unpark(c Clock, a *agent) {
	a.parkedBy = NotParked
	a.lastReading.time = 0 // its devices may restart with an earlier time
	t.publishAll(c, a)
	t.host.UnparkAgent(a.name, a.seen, c.Now)
}

// IsVehicle reports whether parked_when or park_on_stop says that the devices of an agent power down with it.
// central returns park_on_stop of an agent's central configuration, or nil.
func (t *Tracker) IsVehicle(name string, central func(agent string) *bool) bool {
	a := t.byName[name]
	if a == nil {
		return false
	}
	if last := &a.lastReading; last.stream != "" && t.host.ParksBy(last.stream, last.condition) {
		return true
	}
	if parks := central(name); parks != nil && a.report != nil && a.report.Managed {
		return *parks
	}
	return a.facts.ParksOnStop
}

// Revoke notes that an agent's certificates are void. Watermarks follow with the next review.
func (t *Tracker) Revoke(c Clock, name string) {
	if a := t.edit(t.byName[name]); a != nil && t.features.Has(feature.Fleet) {
		a.revoked = c.Now
	}
}

// Retire stops expecting an agent, so windows that lacked only its readings become final. Its cursor is kept, so that
// no batch is applied twice if the agent returns. The note is a message for the operator.
func (t *Tracker) Retire(c Clock, name string) (_ Cursor, note string, err error) {
	a := t.edit(t.byName[name])
	switch {
	case a == nil:
		return Cursor{}, "", unknownAgent(name)
	case a.retired != 0:
		return a.cursor(), "it was retired already", nil
	case !t.silent(c, a):
		note = fmt.Sprintf("it spoke %d s ago: when it speaks again it is expected again", (c.Now-a.seen)/second)
	}

	for len(a.frontiers) > 0 {
		t.dropFrontier(c, a, 0)
	}
	a.pending = nil
	a.retired = max(c.Now, 1)

	t.host.RetireAgent(name, c.Now)
	t.host.Log().Info(fmt.Sprintf("agent %s is retired (log index %d): nothing waits for it any more",
		a.name, c.Index), "agent", a.name)
	return a.cursor(), note, nil
}

// revive ends a retirement. The agent is expected again as soon as it names its streams.
func (t *Tracker) revive(c Clock, a *agent) {
	if a.retired != 0 {
		a.retired = 0
		t.host.Log().Info(fmt.Sprintf("agent %s, which was retired, speaks again (log index %d): it is expected again",
			a.name, c.Index), "agent", a.name)
	}
}
