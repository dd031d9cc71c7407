package reduce

import (
	"slices"
	"strings"

	"signalbox/edge/wire"
	"signalbox/engine"
	"signalbox/engine/column"
	"signalbox/internal/reducesql"
)

// maxSetBack is how far the clock may fall behind a watermark before the tables start over.
const maxSetBack = 60 * second

// machine turns steps into outputs. It reads no clock and does no I/O, so the same steps give the same outputs under
// the same IDs. After an error or a panic it must be restored.
type machine struct {
	program  *reducesql.Program
	setAt    uint64     // the entry that brought it
	sent     []string   // send, as it was when the current entry was written
	versions []*version // those of one table are in order of time, and at most the last has no end
	inputs   []*input

	at        ID     // the last entry, and how many outputs have followed it
	samples   uint64 // in the entries up to it
	clock     int64
	outbox    []Output
	lost      wire.Gap // not yet in the outbox
	counts    Counts
	suspended string // why the next entry fails; "" = it does not

	working int // the version that is running, or that has failed
	encoder wire.Encoder
}

// Counts are samples since the data directory was created.
type Counts struct {
	Late, Failed, Dropped uint64
	Estimated             uint64 // see wire.Estimates
	Failure               string // why the last one failed
}

func (m *machine) input(stream string) *input {
	for _, in := range m.inputs {
		if strings.EqualFold(in.name, stream) {
			return in
		}
	}
	m.inputs = append(m.inputs, &input{name: stream})
	return m.inputs[len(m.inputs)-1]
}

// apply gives a step to every version.
func (m *machine) apply(s *step) error {
	if slices.ContainsFunc(m.inputs, func(in *input) bool { return s.clock < in.low-maxSetBack }) {
		if err := m.startOver(); err != nil {
			return err
		}
	}
	m.clock = s.clock
	for _, in := range m.inputs {
		in.advance(s)
	}
	var late, failed uint64 // a sample counts once, however many tables miss it
	for m.working = 0; m.working < len(m.versions); m.working++ {
		v := m.versions[m.working]
		missed, err := m.run(v, s)
		if err != nil {
			return err
		}
		late = max(late, missed.Late+m.unowned(v, s))
		failed = max(failed, missed.Failed)
	}
	m.counts.Late += late
	m.counts.Failed += failed
	for _, v := range m.versions {
		if !v.finished() {
			continue
		}
		if err := m.flush(v); err != nil { // a table over its last window may have begun another
			return err
		}
	}
	m.versions = slices.DeleteFunc(m.versions, (*version).finished)
	return nil
}

// run gives a version its samples, and advances its watermark in strides.
func (m *machine) run(v *version, s *step) (missed Counts, err error) {
	in := engine.Input{Clock: s.clock, Batches: v.take(s)}
	if !v.started {
		return missed, nil
	}
	watermark := m.watermark(v)
	ends := v.strides.take(watermark)
	for i := range max(1, len(ends)) {
		limit := int64(never)
		if i < len(ends)-1 {
			limit = max(ends[i], v.sampled)
		}
		if len(ends) > 0 {
			v.tick += strideBudget
		}
		in.Certified = m.certify(v, limit)
		rows, out, err := v.apply(&in)
		if err != nil {
			return missed, err
		}
		in.Batches = nil
		m.emit(rows...)
		missed.Late += uint64(len(out.Late) + len(out.Partly))
		missed.Failed += uint64(len(out.Rejected))
		if len(out.Rejected) > 0 {
			m.counts.Failure = v.Name + ": " + out.Rejected[0].Detail
		}
	}
	v.sampled = watermark
	v.measure()
	return missed, v.checkLimits(m.program.MemoryBytes())
}

// watermark is the lowest of a version's streams. One that is short of memory stops waiting for sources.
func (m *machine) watermark(v *version) int64 {
	low := int64(never)
	for _, name := range v.Streams {
		in := m.input(name)
		if v.bytes > m.program.MemoryBytes()/2 {
			in.low = max(in.low, min(in.newest, m.clock))
		}
		low = min(low, in.low)
	}
	return low
}

func (m *machine) certify(v *version, limit int64) (list []engine.Certified) {
	for _, name := range v.Streams {
		low := min(m.input(name).low, limit)
		list = append(list, engine.Certified{Stream: name, LowWater: low, AgentsComplete: 1, AgentsExpected: 1})
	}
	return list
}

// unowned counts the samples that belong to a predecessor which has finished.
func (m *machine) unowned(v *version, s *step) (n uint64) {
	if v.from == always || m.versionsOf(v.Name)[0] != v {
		return 0
	}
	for _, b := range s.samples {
		for _, t := range timesOf(b) {
			if t < v.from && v.reads(b) {
				n++
			}
		}
	}
	return n
}

func (m *machine) versionsOf(table string) []*version {
	return slices.DeleteFunc(slices.Clone(m.versions), func(v *version) bool { return !strings.EqualFold(v.Name, table) })
}

// reached is the latest event time that a version may have seen or closed.
func (m *machine) reached(v *version) (t int64) {
	for _, name := range v.Streams {
		t = max(t, m.input(name).newest, m.input(name).low)
	}
	return t
}

// openUntil is the watermark at which the newest sample has had its effect on a version, or 0 if it has.
func (m *machine) openUntil(v *version) (until int64) {
	for _, name := range v.Streams {
		until = max(until, reducesql.Boundary(m.input(name).newest, v.Table)+v.Reach+v.Gap+v.Delay)
	}
	if v.bytes == 0 || until <= v.sampled {
		return 0
	}
	return until
}

// install switches to another program. A table that is removed, or cannot keep its state, runs on to a boundary.
func (m *machine) install(p *reducesql.Program) error {
	m.program = p
	m.versions = slices.DeleteFunc(m.versions, func(v *version) bool {
		next := p.Table(v.Name)
		unchanged := next != nil && next.Script == v.Script
		return !unchanged && (!v.started || v.from > m.reached(v))
	})
	for _, v := range m.versions {
		if p.Table(v.Name) == nil && v.until == never {
			v.until = reducesql.Boundary(m.reached(v)+v.Reach, v.Table)
		}
	}
	for _, t := range p.Tables {
		if err := m.installTable(t); err != nil {
			return err
		}
	}
	m.inputs = slices.DeleteFunc(m.inputs, func(in *input) bool {
		return !slices.ContainsFunc(m.versions, func(v *version) bool { return reducesql.Contains(v.Streams, in.name) })
	})
	return nil
}

func (m *machine) installTable(t *reducesql.Table) error {
	for _, name := range t.Streams {
		m.input(name)
	}
	var old *version
	if list := m.versionsOf(t.Name); len(list) > 0 {
		old = list[len(list)-1]
	}
	running := old != nil && old.until > m.reached(old)
	if running && old.edit(t) {
		old.until = never
		return nil
	}
	v, err := newVersion(t)
	if err != nil {
		return err
	}
	if running {
		old.until = reducesql.Boundary(m.reached(old)+t.Reach, old.Table, t)
	}
	if old != nil && !slices.ContainsFunc(old.Streams, func(name string) bool { return !m.program.Declares(name) }) {
		v.from = old.until
		v.started = old.started
		v.low = old.low
	}
	m.versions = append(m.versions, v)
	return nil
}

// flush emits what a version holds, complete or not.
func (m *machine) flush(v *version) error {
	rows, out, err := v.apply(&engine.Input{Clock: m.clock, End: true})
	if err == nil {
		m.emit(rows...)
		m.counts.Failed += uint64(len(out.Rejected))
	}
	return err
}

// abandon ends a version that cannot reach its boundary. Its successor takes over with the next sample.
func (m *machine) abandon(v *version) error {
	m.versions = slices.DeleteFunc(m.versions, func(x *version) bool { return x == v })
	for _, next := range m.versionsOf(v.Name) {
		if next.from != v.until || next.from <= m.reached(v) {
			continue
		}
		empty, err := newVersion(next.Table) // without the samples that both have seen
		if err != nil {
			return err
		}
		next.engine = empty.engine
		next.from = v.from
	}
	return m.flush(v)
}

// startOver follows a clock that was set back. Watermarks never go back, so every sample would be late.
func (m *machine) startOver() error {
	for _, v := range m.versions {
		if err := m.flush(v); err != nil {
			return err
		}
	}
	m.versions, m.inputs = nil, nil
	return m.install(m.program)
}

// lose adds samples to the next gap. from and to are ns.
func (m *machine) lose(reason, stream string, samples uint64, from, to int64) {
	if m.lost.Reason == "" {
		m.lost = wire.Gap{Reason: reason, Stream: stream, From: from, To: to}
	}
	if m.lost.Stream != stream {
		m.lost.Stream = ""
	}
	m.lost.From = min(m.lost.From, from)
	m.lost.To = max(m.lost.To, to)
	m.lost.Readings += samples
	m.counts.Dropped += samples
}

// forwardUndeclared sends the waiting samples of a stream that was removed from the SQL while it was suspended.
func (m *machine) forwardUndeclared(s *step) {
	s.samples = slices.DeleteFunc(s.samples, func(b *column.Batch) bool {
		undeclared := !m.program.Declares(b.Schema.Name)
		if undeclared && !reducesql.Contains(m.sent, b.Schema.Name) {
			m.emit(b)
		}
		return undeclared
	})
}
