package alert

import (
	"slices"

	"signalbox/internal/feature"
)

// RenamedReason begins the reason of a transition that announces an alert under the new name of its rule.
const RenamedReason = "the rule was renamed from "

// renamedTo finds the new rule that differs from a removed one only in its name or group, or returns nil.
func (s *Set) renamedTo(old *ruleState, next []*ruleState) *ruleState {
	if !s.features.Has(feature.RenamedRules) {
		return nil
	}
	for _, r := range next {
		isNew := !slices.ContainsFunc(s.rules, r.sameName) && len(r.keys) == 0
		if isNew && len(Changes(old.def.Rule, r.def.Rule)) == 0 {
			return r
		}
	}
	return nil
}

func (r *ruleState) sameName(other *ruleState) bool {
	return r.def.Group == other.def.Group && r.def.Name == other.def.Name
}

// inherit takes over the alerts of a renamed rule. Receivers, topics and databases identify an alert by the name of its
// rule, so each alert is announced again under the new name. old keeps a copy of the alerts, which the caller ends.
func (r *ruleState) inherit(old *ruleState, at int64) {
	r.set = old.set
	r.position = old.position
	r.def.url = old.def.url

	r.adopt(old)
	old.copyKeys()
	r.inheritSilences(old)

	r.updateAll(func(k *key) bool { return !k.Over() }, func(a instance) { a.announce(at, RenamedReason+old.def.Name) })
}

// announce reports the alert's state to consumers that have never seen its ID.
func (a instance) announce(at int64, why string) {
	tx := a.texts()
	tr := a.transition(&a.machine, tx, a.Announce(at, &a.rule.timing), why)
	tr.Incident = new(tx.incident(&a.machine))
	a.label(&tr, &a.machine, tx)
	a.publish(tr)
}

// inheritSilences copies each silence that selects alerts by the former name, group or alert ID, and rewrites the copy
// to select the renamed rule.
func (r *ruleState) inheritSilences(old *ruleState) {
	s := r.set
	for _, x := range s.silences {
		match := slices.Clone(x.Match)
		applies := true
		for i, m := range match {
			selects := func(r *ruleState) bool { return Matchers{m}.Match(r.def.Group, r.def.Name, nil) }
			name, isName := map[string]string{RuleLabel: r.def.Name, GroupLabel: r.def.Group}[m.Name]
			switch {
			case isName && !selects(old):
				applies = false
			case isName && !selects(r):
				match[i] = Matcher{Name: m.Name, Op: "=", Value: name}
			case m.Name == alertIDMatcher && m.Op == "=":
				if k := slices.IndexFunc(r.packed, func(key string) bool { return old.def.id(key) == m.Value }); k >= 0 {
					match[i].Value = r.def.id(r.packed[k])
				}
			}
		}

		if applies && !slices.Equal(match, x.Match) && len(s.silences) < MaxSilences {
			s.lastSilence++
			x.ID = s.lastSilence
			x.Match = match
			s.silences = append(slices.Clip(s.silences), x)
		}
	}
}
