package fsm

import (
	"fmt"

	"signalbox/edge/wire"
	"signalbox/engine"
	"signalbox/engine/errcode"
)

// parkingCause says why an agent is parked without having signed off. Append, never renumber.
type parkingCause uint8

const (
	notParked parkingCause = iota
	parkedByOperator
	parkedByCondition
)

// parkingVerdict is what parked_when says about an agent's newest reading.
type parkingVerdict struct {
	stream    string
	condition uint64 // see ddl.Condition.ID
	time      int64  // of the reading, µs
	parked    bool
}

func (v *parkingVerdict) fields(f *wire.Fields) {
	f.String(&v.stream)
	wire.Uint(f, &v.condition)
	f.Int(&v.time)
	f.Bool(&v.parked)
}

func (a *agent) parked() bool { return a.stop == wire.Parked || a.parkedBy != notParked }

// excused reports whether no result waits for the agent: it is parked with nothing left to send, or by an operator.
func (a *agent) excused() bool {
	return a.parkedBy == parkedByOperator || a.parked() && a.back.Readings == 0
}

// isVehicle reports whether park_on_stop or parked_when says that the devices of an agent power down with it.
func (s *state) isVehicle(name string) bool {
	a := s.agents[name]
	if a == nil {
		return false
	}
	if last := a.lastReading; last.stream != "" && s.engine.ParksBy(last.stream, last.condition) {
		return true
	}
	if central := s.desired.ParkOnStop(name); central != nil && a.report != nil && a.report.Managed {
		return *central
	}
	return a.facts.ParksOnStop
}

// ParkItem parks an agent until its next message. It needs engine.FeatureParking.
func ParkItem(agent string) Item { return Item{Kind: ItemPark, Data: []byte(agent)} }

func (s *state) parkByOperator(name string) Result {
	a := s.writable(s.agents[name])
	switch {
	case !engine.FeatureParking.At(s.level):
		return refuse(errcode.Errorf(errcode.Invalid, "parking an agent needs feature level %d", engine.FeatureParking))
	case a == nil:
		return refuse(errcode.Errorf(errcode.NotFound, "there is no agent %q: signalbox agents lists them", name))
	case a.retired != 0:
		return refuse(errcode.Errorf(errcode.Invalid, "it is retired, so nothing waits for it"))
	}
	r := Result{Verdict: Applied}
	if silence := s.tick - a.seen; silence < s.idleTimeout && a.stop == wire.Running {
		r.Reason = fmt.Sprintf("it was connected %d s ago, and its next message ends the parking", silence/1_000_000)
	}
	s.park(a, parkedByOperator)
	return r
}

// noteParking keeps the verdict on each agent's newest reading. A backlog arrives after newer readings.
func (s *state) noteParking(verdicts []engine.ParkingVerdict) {
	for _, v := range verdicts {
		if a := s.agents[v.Agent]; a != nil && v.Time >= a.lastReading.time {
			s.writable(a).lastReading = parkingVerdict{v.Stream, v.Condition, v.Time, v.Parked}
		}
	}
}

func (s *state) parkIfSilent(a *agent) {
	last := a.lastReading
	if last.parked && s.stateOf(a) == "offline" && s.engine.ParksBy(last.stream, last.condition) {
		s.park(s.writable(a), parkedByCondition)
	}
}

func (s *state) park(a *agent, cause parkingCause) {
	a.parkedBy = cause
	s.reportAll(a)
	s.engine.ParkAgent(a.name)
}

// heardFrom notes a message of an agent. Its link can outlive the idle timeout, so it may return without a Hello.
func (s *state) heardFrom(a *agent) {
	if a.parkedBy != notParked && a.stop != wire.Parked {
		s.unpark(a)
	}
	a.seen = s.tick
}

func (s *state) unpark(a *agent) {
	a.parkedBy = notParked
	a.lastReading.time = 0 // its devices may restart with an earlier time
	s.reportAll(a)
	s.engine.UnparkAgent(a.name, a.seen, s.tick)
}

func (a *agent) parkingReason() string {
	if a.parkedBy == parkedByOperator {
		return "parked by an operator"
	}
	reason := "silent after a reading that met parked_when of stream " + a.lastReading.stream
	if !a.excused() {
		reason += fmt.Sprintf(", with %d readings still in its spool", a.back.Readings)
	}
	return reason
}
