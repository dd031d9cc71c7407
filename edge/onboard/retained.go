package onboard

import (
	"slices"

	"signalbox/engine/alert"
)

// A broker that restarts may load retained messages from before an alert ended. The engine alone cannot correct all of
// them, because it forgets the end when the alert becomes pending again, or when its rule is removed. So state.ended
// remembers those ends.

// maxEnded bounds the ended alerts that are published again; the oldest are dropped.
const maxEnded = 1000

// noteEnded keeps the transition that ended each alert, until it fires again.
func (s *state) noteEnded(list []alert.Transition) {
	for _, t := range list {
		if t.Historical || (!t.From.On() && !t.To.On()) {
			continue
		}
		s.ended = slices.DeleteFunc(s.ended, func(x alert.Transition) bool { return x.ID == t.ID })
		if !t.To.On() {
			s.ended = append(s.ended[max(0, len(s.ended)+1-maxEnded):], t)
		}
	}
}

// endedStates lists the alerts that the broker must show as resolved.
func (s *state) endedStates() (list []alert.Active) {
	view := s.engine.ListAlerts()
	defer view.Release()

	list = view.Resolved(maxEnded) // a checkpoint of format 1 has only these, and no s.ended
	for _, t := range s.ended {
		if !slices.ContainsFunc(list, func(a alert.Active) bool { return a.ID == t.ID }) {
			list = append(list, alert.Active{ID: t.ID, Group: t.Group, Rule: t.Rule, State: alert.Resolved,
				Episode: t.Episode, Since: t.At, Seq: t.Seq, Value: t.Value, Labels: t.Labels, Annotations: t.Annotations})
		}
	}
	return list
}
