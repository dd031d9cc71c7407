package alert

import (
	"slices"

	"signalbox/engine/codec"
)

// downtime is the time that does not count towards a rule's for, because the device was switched off.
//
// The core only knows when it lost an agent and when a new process of it returned. The device may have been on for
// a part of that interval, in a tunnel or a depot. Its readings show which part.
type downtime struct {
	from, to int64 // µs; to is never while the agent is parked
	total    int64 // µs of earlier downtime in this episode
}

func (m *machine) off() downtime {
	if m.downtime == nil {
		return downtime{}
	}
	return *m.downtime
}

func (m *machine) setOff(from, to, total int64) {
	if m.off() != (downtime{from, to, total}) {
		m.downtime = &downtime{from, to, total}
	}
}

func (m *machine) setOffTotal(total int64) { m.setOff(m.off().from, m.off().to, total) }

func (m *machine) downtimeFields(f *codec.Fields) {
	d := m.off()
	f.Pass(&d.from, &d.to, &d.total)
	m.setOff(d.from, d.to, d.total)
}

// offSince is the earliest time at which the device can have been switched off.
func (m *machine) offSince() int64 { return max(m.off().from, m.last, m.episode) }

// firesAt is when a pending alert has held for long enough.
func (m *machine) firesAt(w timing) int64 {
	at := later(m.episode, w.hold+m.off().total)
	if since := m.offSince(); m.off().to != 0 && since < min(at, m.off().to) {
		return later(m.off().to, at-since)
	}
	return at
}

// countDowntime takes the gap before a reading for the downtime, unless a longer gap can still follow.
func (m *machine) countDowntime(t int64) {
	if m.off().to == 0 || !m.active() {
		return
	}
	since, until := m.offSince(), min(t, m.off().to)
	if since < until && until-since >= m.off().to-until {
		m.setOff(m.off().from, until, m.off().total+until-since)
	}
}

func (m *machine) switchedOff(from, to int64) {
	if m.off().to != never {
		m.countDowntime(m.off().to)
	}
	m.setOff(from, to, m.off().total)
}

// Restarted says that an agent was last seen at from, and that a new process of it runs since to.
func (s *Set) Restarted(agent string, from, to int64) {
	if !s.episodes() || to <= from {
		return
	}
	s.changeKeysOf(agent, func(r *ruleState, key *key) {
		if r.w.hold > 0 {
			key.switchedOff(from, to)
		}
		if key.state == pending {
			key.lost = later(key.lost, to-from)
		}
	})
}

// awaitsProof reports a pending alert that may not fire while its agent is away: the device may have lost power.
func (s *Set) awaitsProof(r *ruleState, key *key) bool {
	return key.state == pending && s.dependsOnAgent(r, key)
}

// dependsOnAgent reports that only the agent of a key can tell whether its condition has lasted.
func (s *Set) dependsOnAgent(r *ruleState, key *key) bool {
	if key.agent == 0 || !s.episodes() {
		return false
	}
	return s.Clocked == nil || !s.Clocked(slices.Index(s.rules, r))
}
