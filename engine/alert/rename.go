package alert

import "slices"

// renamedTo finds the new rule that differs from a removed one only in its name or group, or returns nil.
func (s *Set) renamedTo(old *ruleState, next []*ruleState) *ruleState {
	if !s.env.Features().RenamedRules {
		return nil
	}
	for _, r := range next {
		isNew := !slices.ContainsFunc(s.rules, r.sameName) && len(r.keys) == 0
		if isNew && len(Changes(old.c.Rule, r.c.Rule)) == 0 {
			return r
		}
	}
	return nil
}

func (r *ruleState) sameName(other *ruleState) bool {
	return r.c.Group == other.c.Group && r.c.Name == other.c.Name
}

// inherit takes over the alerts of a renamed rule. Receivers, topics and databases know an alert by the name of its
// rule, so each is announced again, and the caller ends the copy that old is left with.
func (r *ruleState) inherit(old *ruleState, at int64) {
	r.set, r.place = old.set, old.place
	r.c.url = old.c.url
	r.adopt(old)
	old.copyKeys()
	r.updateAll(func(k *key) bool { return !k.Over() }, func(a instance) {
		tx := a.texts()
		tr := a.transition(&a.machine, tx, a.Announce(at, &r.w), "the rule was renamed from "+old.c.Name)
		tr.Incident = new(tx.incident(&a.machine))
		a.label(&tr, &a.machine, tx)
		a.publish(tr)
	})
}
