package engine

import (
	"slices"
	"strings"

	"signalbox/engine/alert"
	"signalbox/engine/ddl"
	"signalbox/internal/feature"
)

// A new rule with absent_for does not know which keys to expect, so it gets them from history. One node replays the
// rule in a branch. The keys that the rule has seen there go through the log to AddKnownKeys.

// RulesNeedingHistory lists the IDs of the rules that need their keys from history.
func (p *Plan) RulesNeedingHistory() []string { return p.needHistory }

// Features returns the features of the level at which the plan was made.
func (p *Plan) Features() feature.Set { return feature.At(p.level) }

func (p *Plan) findRulesNeedingHistory() {
	for i := range p.nextRules {
		r := &p.nextRules[i]
		if p.e.features().Has(feature.KnownKeys) && p.e.alerts.NeedsHistory(r, p.nextRules) {
			p.needHistory = append(p.needHistory, r.ID())
		}
	}
}

// KnownKeys lists the keys that a rule has seen in a branch of the plan, except for those of retired devices.
func (p *Plan) KnownKeys(branch *Engine, id string) []alert.KnownKey {
	rule := branch.alerts.Find("alert " + id)
	if rule < 0 {
		return nil
	}
	keys := branch.alerts.Set().KnownKeys(rule)

	var retired []retirement
	p.e.mu.Lock()
	for _, s := range p.next.streams(branch.alerts.Rules()[rule].Sources, nil) {
		retired = append(retired, s.retired...)
	}
	p.e.mu.Unlock()

	return slices.DeleteFunc(keys, func(key alert.KnownKey) bool {
		return slices.ContainsFunc(retired, func(x retirement) bool { return x.covers(&key) })
	})
}

// covers reports whether a key belongs to the retired device, and the device has not sent since it was retired.
func (x *retirement) covers(key *alert.KnownKey) bool {
	for i, name := range x.columns {
		same := func(l alert.Label) bool { return l.Value == x.values[i] && strings.EqualFold(l.Name, name) }
		if !slices.ContainsFunc(key.Labels, same) {
			return false
		}
	}
	return key.Last <= x.newest
}

// AddKnownKeys makes a rule expect readings for the keys. It returns ddl.ErrOutdated unless the rule still has the
// given Rule.Fingerprint. The resulting transitions appear in the output of the next entry.
func (e *Engine) AddKnownKeys(id string, fingerprint uint64, keys []alert.KnownKey, parked func(agent string) bool) error {
	e.mu.Lock()
	defer e.mu.Unlock()
	rule := e.alerts.Find("alert " + id)
	if rule < 0 || e.alerts.Rules()[rule].Fingerprint() != fingerprint {
		return ddl.ErrOutdated
	}
	return e.alerts.AddKnown(rule, keys, parked)
}
