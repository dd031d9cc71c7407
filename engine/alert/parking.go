package alert

import "slices"

// Park stops the clock that measures the silence of an agent's devices: they are switched off.
func (s *Set) Park(agent string) {
	s.changeKeysOf(agent, func(r *ruleState, key *key) {
		key.parked = true
		if s.episodes() && r.w.hold > 0 {
			key.switchedOff(0, never)
		}
	})
}

// Unpark restarts that clock. Silence from before still counts, so that a dead sensor is found although its vehicle
// parks more often than absent_for.
func (s *Set) Unpark(agent string, parkedAt, now int64) {
	pause := max(0, now-parkedAt)
	s.changeKeysOf(agent, func(r *ruleState, key *key) {
		if !key.parked {
			return
		}
		key.parked = false
		key.excused = min(now, key.silentSince(r.w)+pause)
		key.lost = later(key.lost, pause)
		if key.off().to == never {
			key.switchedOff(parkedAt, now)
		}
	})
}

func (s *Set) changeKeysOf(agent string, change func(*ruleState, *key)) {
	for _, r := range s.rules {
		n := int32(slices.Index(r.agents, agent))
		for k := range int32(len(r.keys)) {
			if key := &r.keys[k]; n > 0 && key.agent == n {
				r.changing(k)
				change(r, key)
				key.due = key.deadline(r.w)
				r.schedule(k)
			}
		}
	}
}

// sentBy notes the agent of a reading. A device that sends is not parked.
func (r *ruleState) sentBy(k, agent int32) {
	key := &r.keys[k]
	if key.agent = agent; key.parked {
		key.parked = false
		key.excused = max(key.excused, r.clock)
		if key.off().to == never {
			key.switchedOff(0, max(0, r.clock))
		}
		key.due = key.deadline(r.w)
		r.schedule(k)
	}
}

func (m *machine) silentSince(w timing) int64 { return max(m.last, w.since, m.excused) }
