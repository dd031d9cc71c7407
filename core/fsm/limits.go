package fsm

import (
	"cmp"
	"errors"

	"signalbox/core/fsm/agents"
	"signalbox/edge/wire"
	"signalbox/engine"
	"signalbox/internal/feature"
)

// Limits are the settings of a node that decide results. From feature.LoggedLimits they change only by a log entry, so
// a replay gives the same results whatever the node's configuration says by then.
type Limits struct {
	MaxKeys, MaxAgents int
	IdleTimeout        int64 // µs
}

// Fields implements wire.Record.
func (l *Limits) Fields(f *wire.Fields) {
	wire.Uint(f, &l.MaxKeys, &l.MaxAgents)
	f.Int(&l.IdleTimeout)
}

// LimitsItem sets the limits from its own entry on.
func LimitsItem(l Limits) Item { return record(ItemLimits, &l) }

// Limits returns the limits that are in effect.
func (m *Machine) Limits() Limits {
	m.mu.Lock()
	defer m.mu.Unlock()
	return m.limitsOf(m.st)
}

// limitsOf returns the limits from the log or, if it has none, those from this node's options.
func (m *Machine) limitsOf(s *state) Limits {
	return cmp.Or(s.limits, Limits{
		MaxKeys:     cmp.Or(m.opts.Engine.MaxKeys, engine.DefaultMaxKeys),
		MaxAgents:   cmp.Or(m.opts.MaxAgents, defaultMaxAgents),
		IdleTimeout: cmp.Or(m.opts.IdleTimeout, DefaultIdleTimeout),
	})
}

func (m *Machine) agentLimits(s *state) agents.Limits {
	l := m.limitsOf(s)
	return agents.Limits{IdleTimeout: l.IdleTimeout, MaxAgents: l.MaxAgents,
		LargeFleet: cmp.Or(m.opts.LargeFleet, defaultLargeFleet)}
}

func (m *Machine) useLimits(s *state) {
	s.engine.SetMaxKeys(m.limitsOf(s).MaxKeys)
	s.tracker.SetLimits(m.agentLimits(s))
}

func (m *Machine) limitsItem(data []byte) error {
	var l Limits
	if err := wire.ReadRecord(data, "limits item", &l); err != nil {
		return err
	}

	s := m.st
	if !s.features().Has(feature.LoggedLimits) || min(int64(l.MaxKeys), int64(l.MaxAgents), l.IdleTimeout) < 1 {
		return errors.New("limits must be positive, and need feature level 8")
	}

	s.limits = l
	m.useLimits(s)
	return nil
}
