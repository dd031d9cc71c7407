package fsm

import (
	"maps"
	"math"
	"slices"

	"signalbox/core/fsm/job"
	"signalbox/core/history"
	"signalbox/edge/wire"
	"signalbox/engine"
	"signalbox/engine/ddl"
	"signalbox/internal/condition"
	"signalbox/internal/feature"
	"signalbox/sinks"
)

// ForgetJobItem deletes readings, and begins a job that was planned on a version of the declarations.
func ForgetJobItem(readings history.Forgotten, j job.Job, base uint64) Item {
	return record(ItemTombstone, &tombstoneItem{readings, j, base})
}

type tombstoneItem struct {
	readings history.Forgotten
	job      job.Job
	base     uint64
}

// Fields implements wire.Record.
func (x *tombstoneItem) Fields(f *wire.Fields) {
	deviceFields(f, &x.readings)
	f.String(&x.job.Owner)
	if f.More(!x.job.Legacy()) {
		rangeFields(f, &x.readings)
		wire.Uint(f, &x.base)
		x.job.Fields(f)
	}
}

// deviceFields reads or writes the stream and key of x. Like selectorFields, it does not modify a key that it writes.
func deviceFields(f *wire.Fields, x *history.Forgotten) {
	device := engine.Selector{Name: x.Stream, Key: x.Key}
	selectorFields(f, &device)
	if x.Key == nil {
		x.Stream = device.Name
		x.Key = device.Key
	}
}

func rangeFields(f *wire.Fields, x *history.Forgotten) {
	f.String(&x.Time)
	f.Int(&x.From, &x.To)
}

// selectorFields reads or writes a selector. It does not modify one that it writes, because other goroutines read the
// selector while a snapshot is written.
func selectorFields(f *wire.Fields, s *engine.Selector) {
	x := deviceKey{s.Name, map[string]string{}}
	maps.Copy(x.key, s.Key)
	x.Fields(f)
	if s.Key == nil {
		s.Name = x.stream
		s.Key = x.key
	}
}

func (s *meta) tombstoneFields(f *wire.Fields) {
	wire.List(f, &s.tombstones, math.MaxInt, "tombstones", func(t *sinks.Tombstone) {
		wire.Uint(f, &t.Index)
		selectorFields(f, &t.Device)
		for _, list := range []*[]engine.Selector{&t.Tables, &t.Rules} {
			wire.List(f, list, math.MaxInt, "selectors", func(s *engine.Selector) { selectorFields(f, s) })
		}
		if s.features().Has(feature.TombstoneTimes) {
			f.Int(&t.Time)
		}
	})
}

// applyTombstone applies an ItemTombstone. It deletes readings from history, and begins the job that corrects the
// results.
func (m *Machine) applyTombstone(d []byte) error {
	s := m.st
	x := tombstoneItem{}
	if err := wire.ReadRecord(d, "tombstone item", &x); err != nil {
		return err
	}

	if !x.job.Legacy() && s.entry().Current(x.base) != nil {
		return ddl.ErrOutdated
	}
	x.job.Request.Cause = job.Forget
	if err := s.jobs.Begin(s.entry(), x.job); err != nil {
		return err
	}

	x.readings.UpTo = s.index
	m.deleteReadings(x.readings)
	device := engine.Selector{Name: x.readings.Stream, Key: x.readings.Key}

	// A tombstone with a time range does not purge the device from tables and alerts.
	if period := (engine.Period{From: x.readings.From, To: x.readings.To}); period != (engine.Period{}) {
		s.engine.PurgeRefused(device, period)
		s.noteRemoval(condition.Removal{Stream: device.Name, Forgotten: true})
		s.deleted = append(slices.Clip(s.deleted), x.readings)
		return nil
	}

	// Find the device in tables and alerts before the purge removes it, because the sinks must delete the same rows.
	found := s.footprint(device)
	s.markForgotten(device.Name)
	s.engine.Purge(device)
	s.noteRemoval(condition.Removal{Stream: device.Name, Key: device.Key, Forgotten: true})
	t := sinks.Tombstone{Index: s.index, Device: device, Tables: found.Tables, Rules: found.Rules}
	if s.features().Has(feature.TombstoneTimes) {
		t.Time = s.time
	}
	s.tombstones = append(slices.Clip(s.tombstones), t)
	return nil
}

func (m *Machine) forgetReadings(device engine.Selector, upTo uint64) {
	m.deleteReadings(history.Forgotten{Stream: device.Name, Key: device.Key, UpTo: upTo})
}

// deleteReadings passes a tombstone to this node's history. A failure is local, so it must not change the verdict.
func (m *Machine) deleteReadings(f history.Forgotten) {
	if m.opts.History == nil {
		return
	}
	if err := m.opts.History.Forget(f); err != nil {
		m.st.host.log.Error("history: "+err.Error(), "index", m.st.index)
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
	m.mu.Lock()
	defer m.mu.Unlock()
	return m.st.footprint(device)
}
