package alert

import (
	"signalbox/internal/feature"
)

// erased is the reason of the last transition of an alert whose device was forgotten.
const erased = "it was forgotten"

// Erases reports whether t is the last transition of an alert whose device was forgotten. The alert has already ended,
// so t is no news for people. It tells consumers to delete what they keep of the alert.
func (t *Transition) Erases() bool {
	hadEnded := t.From == Resolved || t.From == Inactive
	return t.Reason == erased && hadEnded && t.To == Inactive
}

// Redacted returns t without anything that it says about readings. The labels stay, because they route the transition,
// and some receivers identify an alert by them.
func (t *Transition) Redacted() Transition {
	return Transition{ID: t.ID, Episode: t.Episode, Seq: t.Seq, Group: t.Group, Rule: t.Rule,
		From: t.From, To: t.To, At: t.At, Labels: t.Labels, Reason: t.Reason}
}

// Count returns how many alerts of a rule, active or past, have the given values in their by columns.
func (s *Set) Count(rule int, by map[string]string) (alerts int) {
	r := s.rules[rule]
	for _, k := range r.matching(by) {
		if r.keys[k].seq > 0 && r.peekTexts(k).why != erased {
			alerts++
		}
	}
	return alerts
}

// Erase ends the alerts of a rule that have the given values in their by columns, and deletes their values and history.
// The sequence number remains, because consumers keep the highest one and would ignore a later episode that started
// again at 1.
func (s *Set) Erase(rule int, by map[string]string, at int64) []Transition {
	r := s.rules[rule]
	keys := r.matching(by)
	for _, k := range keys {
		r.update(k, func(a instance) {
			a.recovery.endMerge(a)
			a.forgetPast()
		})
	}
	ended, _ := s.Forget(rule, by, at, erased)

	for _, k := range keys {
		r.update(k, func(a instance) {
			if a.seq > 0 && r.features().Has(feature.ForgottenAlerts) {
				a.publishErasure(by, at)
			}
			a.machine = newMachine()
			a.judged = judgement{}
			*a.texts() = texts{why: erased}
			a.recovery.erase()
			a.forgetPast()
		})
	}

	r.group.erase(by)
	return append(ended, s.takeTransitions()...)
}

// publishErasure publishes the transition that Erases recognizes. Its only labels are those that selected the alert.
func (a instance) publishErasure(labels map[string]string, at int64) {
	def := a.rule.def
	t := Transition{ID: def.id(a.rule.packed[a.k]), Episode: at, Group: def.Group, Rule: def.Name,
		From: stateNames[a.Emitted()], To: Inactive, At: at, Reason: erased}
	for name, value := range labels { // unordered: sorted below
		t.Labels = append(t.Labels, Label{name, value})
	}
	sortLabels(t.Labels)
	a.publish(t)
}

// matching returns the keys that have the given values in their by columns.
func (r *ruleState) matching(by map[string]string) []int32 { return r.def.matching(r.packed, by) }

// matching returns the indexes of the packed keys in all that have the given values in their by columns.
func (c *compiled) matching(all []string, by map[string]string) (keys []int32) {
	for k, packed := range all {
		same := 0
		for _, l := range c.byLabels(packed) {
			if value, ok := by[l.Name]; ok && value == l.Value {
				same++
			}
		}
		if same == len(by) {
			keys = append(keys, int32(k))
		}
	}
	return keys
}
