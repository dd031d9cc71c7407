package fsm

import (
	"maps"
	"math"
	"slices"

	"signalbox/core/history"
	"signalbox/edge/wire"
	"signalbox/engine"
	"signalbox/engine/ddl"
	"signalbox/sinks"
)

// TombstoneItem forgets a device of a stream, and begins the job that completes it (feature level 3).
func TombstoneItem(device engine.Selector, owner string) Item {
	return record(ItemTombstone, tombstoneItem(&device, &owner))
}

func tombstoneItem(device *engine.Selector, owner *string) wire.RecordFunc {
	return func(f *wire.Fields) {
		selectorFields(f, device)
		f.String(owner)
	}
}

// selectorFields leaves a selector untouched when it writes it: snapshots are written beside its readers.
func selectorFields(f *wire.Fields, s *engine.Selector) {
	x := forgotten{s.Name, map[string]string{}}
	maps.Copy(x.key, s.Key)
	if x.Fields(f); s.Key == nil {
		s.Name, s.Key = x.stream, x.key
	}
}

func (s *state) tombstoneFields(f *wire.Fields) {
	wire.List(f, &s.tombstones, math.MaxInt, "tombstones", func(t *sinks.Tombstone) {
		wire.Uint(f, &t.Index)
		selectorFields(f, &t.Device)
		for _, list := range []*[]engine.Selector{&t.Tables, &t.Rules} {
			wire.List(f, list, math.MaxInt, "selectors", func(s *engine.Selector) { selectorFields(f, s) })
		}
	})
}

func (m *Machine) tombstone(d []byte) error {
	s, owner := m.st, ""
	t := sinks.Tombstone{Index: s.index}
	if err := wire.ReadRecord(d, "tombstone item", tombstoneItem(&t.Device, &owner)); err != nil {
		return err
	}
	if s.job.Index != 0 {
		return ddl.ErrOutdated
	}
	found := s.engine.Footprint(t.Device)
	t.Tables, t.Rules = found.Tables, found.Rules
	s.engine.Purge(t.Device)
	s.tombstones, s.job = append(slices.Clip(s.tombstones), t), Job{Index: s.index, Beat: s.index, Owner: owner}
	s.tail = nil // it has readings of the device, and its plan is outdated
	m.forgetReadings(t.Device, t.Index)
	return nil
}

// forgetReadings passes a tombstone to this node's history. A failure is local, so it must not change the verdict.
func (m *Machine) forgetReadings(device engine.Selector, upTo uint64) {
	if m.opts.History == nil {
		return
	}
	if err := m.opts.History.Forget(history.Forgotten{Stream: device.Name, Key: device.Key, UpTo: upTo}); err != nil {
		m.st.notify("history: %v", err)
	}
}

// Tombstones lists the devices that were forgotten, oldest first. The caller must not modify it.
func (m *Machine) Tombstones() []sinks.Tombstone {
	m.mu.Lock()
	defer m.mu.Unlock()
	return m.st.tombstones
}

// Footprint finds a device of a stream in tables and alerts.
func (m *Machine) Footprint(device engine.Selector) engine.Footprint {
	return ask(m, func(e *engine.Engine) engine.Footprint { return e.Footprint(device) })
}
