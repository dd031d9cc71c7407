package fsm

import "strings"

// rejectionShownFor is how long (µs) an agent must send without a rejection until the last one leaves its reason.
const rejectionShownFor = 60 * 1_000_000

// noteRejection records why the core has rejected a reading of an agent.
func (s *state) noteRejection(a *agent, detail string) {
	if !s.boundsWaiting() {
		return
	}
	a.rejectedAt = s.tick
	if a.rejection != detail {
		a.rejection = strings.Clone(clip(detail))
	}
}

func (s *state) rejectionText(a *agent) string {
	state := s.stateOf(a)
	connected := state == "" || state == "backlog"
	if a.rejection == "" || !connected || a.lastMessage > a.rejectedAt+rejectionShownFor {
		return ""
	}
	return "the core rejects readings (see $rejected): " + a.rejection
}
