package fsm

import (
	"errors"
	"slices"

	"signalbox/core/fsm/agents"
	"signalbox/engine/alert"
	"signalbox/engine/column/codec"
	"signalbox/internal/feature"
)

// knownKeys is the data of an ItemKnownKeys: keys that have readings in history, for a rule with absent_for.
type knownKeys struct {
	rule        string // the rule's ID, group/name
	fingerprint uint64
	keys        []alert.KnownKey
}

func (x *knownKeys) fields(f *codec.Fields) {
	f.Pass(&x.rule, &x.fingerprint)
	codec.List(f, &x.keys, func(key *alert.KnownKey) { key.Fields(f) })
}

// KnownKeysItems returns items that make a rule expect readings for these keys. Each item has about MaxChunkBytes at
// most.
func KnownKeysItems(rule *alert.Rule, keys []alert.KnownKey) (items []Item) {
	for len(keys) > 0 {
		n := 0
		for size := 0; n < len(keys) && size < MaxChunkBytes; n++ {
			size += len(codec.Appended(nil, keys[n].Fields))
		}
		x := knownKeys{rule: rule.Group + "/" + rule.Name, fingerprint: rule.Fingerprint(), keys: keys[:n]}
		items = append(items, Item{Kind: ItemKnownKeys, Data: codec.Appended(nil, x.fields)})
		keys = keys[n:]
	}
	return items
}

func (s *state) addKnownKeys(d []byte) error {
	if !s.features().Has(feature.KnownKeys) {
		return errors.New("the keys of a rule from history need feature level 9: finish the upgrade of all nodes")
	}

	var x knownKeys
	r := codec.NewReader(d, "known-keys item")
	x.fields(&codec.Fields{R: r})
	if err := r.End(); err != nil {
		return err
	}

	retired, parked := s.idleAgents()
	x.keys = slices.DeleteFunc(x.keys, func(key alert.KnownKey) bool { return retired[key.Agent] })
	return s.engine.AddKnownKeys(x.rule, x.fingerprint, x.keys, func(agent string) bool {
		_, isParked := parked[agent]
		return isParked
	})
}

// IdleAgents returns the agents that are retired, and when each parked one was last seen (µs).
func (m *Machine) IdleAgents() (retired map[string]bool, parked map[string]int64) {
	m.mu.Lock()
	defer m.mu.Unlock()
	return m.st.idleAgents()
}

func (s *state) idleAgents() (retired map[string]bool, parked map[string]int64) {
	retired = map[string]bool{}
	parked = map[string]int64{}
	for a := range s.tracker.View(s.now()).Agents() {
		switch a.State {
		case agents.Retired:
			retired[a.Name] = true
		case agents.Parked:
			parked[a.Name] = a.Seen
		}
	}
	return retired, parked
}
