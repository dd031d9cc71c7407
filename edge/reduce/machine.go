package reduce

import (
	"errors"
	"slices"
	"strings"

	"signalbox/edge/reduce/reducesql"
	"signalbox/edge/wire"
	"signalbox/engine"
	"signalbox/engine/column"
	"signalbox/engine/column/text"
	"signalbox/engine/stream"
)

// This file runs the agent's SQL. It depends on these terms:
//
//   - A sample is a raw reading. A step is one decoded journal entry: its samples, and the clock (watermark.go).
//   - An input tracks the watermark of one stream (watermark.go).
//   - A version is one definition of a sent table, with an engine of its own (version.go).
//   - The novelty of a sample says whether its timestamp or its values were seen before (recent.go).
//   - A device is frozen while its values change under one timestamp. The rows of the other devices may then be sent
//     early (early.go).
//   - Under the setting late: keep, late samples are not dropped. They are gathered in the engine, and give further
//     rows when it is flushed.
//
// Times are µs unless a comment says otherwise.

// maxSetBack is how far the clock may fall behind a watermark before the tables start over.
const maxSetBack = 60 * second

// machine turns steps into outputs. It reads no clock and does no I/O, so the same steps give the same outputs under
// the same IDs. After an error or a panic it must be restored.
type machine struct {
	program *reducesql.Program
	setAt   uint64   // the number of the entry that installed program
	sent    []string // the setting "send", as it was when the current entry was written

	// corrects is set if the tables of program run at reducesql.RunLevel. It is not set under a setting that a release
	// up to 0.9.0 wrote, whose entries must give the outputs that they gave there.
	corrects bool

	// versions has the running versions of all tables. Those of one table are in order of time, and only the last one
	// can be without an end.
	versions []*version
	inputs   []*input

	recent  recent // recognizes repeated samples
	changes recent // likewise, by the columns that matter to noteChanges; it is not stored

	at      ID     // the last entry, and how many outputs have followed it
	samples uint64 // the number of samples in all entries up to that one
	clock   int64  // the clock of the last step
	outbox  []Output

	// What has gone wrong.
	lost      wire.Gap // a gap that is not yet in the outbox; its Reason is "" if there is none
	counts    Counts
	losses    losses
	suspended string // why the next entry fails, or ""

	working int // the index in versions of the version that is running, or that has failed
	encoder wire.Encoder
}

// Counts are numbers of samples since the data directory was created.
type Counts struct {
	Late, Failed, Dropped uint64
	Estimated             uint64 // see wire.Estimates
	Failure               string // why the last one failed
}

func newMachine() *machine { return &machine{recent: recent{}, changes: recent{}} }

// legacy reports whether release 0.6.0 wrote the current entries. They must give the same outputs as they did in that
// release.
func (m *machine) legacy() bool { return m.program.Setting.Late == "" }

// input returns the progress of a stream, and creates it if it is new.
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
		s.startedOver = true
		if err := m.startOver(); err != nil {
			return err
		}
	}

	m.clock = s.clock

	// Find the repeats among the samples. Release 0.6.0 took every sample as new.
	for i, b := range s.samples {
		s.novelty = append(s.novelty, m.recent.note(b, m.program.DeviceColumns(b.Schema.Name), s.number))
		if m.legacy() {
			clear(s.novelty[i])
		}
		m.noteChanges(b, s, s.novelty[i])
	}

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
		late = max(late, missed.Late)
		failed = max(failed, missed.Failed)
	}

	m.counts.Late += late
	m.counts.Failed += failed
	return m.handOver()
}

// noteChanges finds the samples of b that have different values under a known timestamp, and marks their stream and
// devices as frozen. Only the time, the device columns, strings (which may name a channel) and the columns that the SQL
// reads are compared. Otherwise a gateway that repeats a state with a rising poll counter would hold its windows open.
func (m *machine) noteChanges(b *column.Batch, s *step, novelty []novelty) {
	name := b.Schema.Name
	at := slices.IndexFunc(m.inputs, func(in *input) bool { return strings.EqualFold(in.name, name) })
	if at < 0 || m.program.KeepsLate() || !slices.Contains(novelty, changedValue) {
		return
	}

	changed := pick(b, func(row int, _ int64) bool { return novelty[row] == changedValue })
	h := newHasher(changed, m.program.DeviceColumns(name))
	// Compare these samples a second time, without the columns that do not matter.
	for i, f := range b.Schema.Fields {
		mayIdentify := i == b.Schema.Time || h.isKey[i] || f.Type.Kind == column.String
		h.ignored[i] = !mayIdentify && !m.program.Reads(name, f.Name)
	}
	relevant := m.changes.noteHashed(h, s.number)

	// A change is not worth waiting for once its windows have closed.
	for _, v := range m.versions {
		if !v.reads(b) {
			continue
		}
		open := pick(changed, func(row int, t int64) bool {
			return relevant[row] <= changedValue && v.SettledAt(t) > v.sampled
		})
		if open.Len > 0 {
			m.inputs[at].changed = s.clock
			v.noteFrozen(open, s.clock)
		}
	}
}

// take returns the samples of a step that a version must process. It leaves out repeats that would be late, and counts
// in missed the samples that it drops as late.
func (m *machine) take(v *version, s *step, missed *Counts) (list []engine.StreamBatch) {
	next := engine.StreamBatch{Origin: engine.Origin{Epoch: 1, Seq: s.number}, Received: s.clock * 1000}
	started := v.started
	for i, b := range s.samples {
		if !v.reads(b) {
			continue
		}

		v.started = true
		v.strides.add(timesOf(b), s.clock)
		watermark := m.input(b.Schema.Name).before
		next.Stream = b.Schema.Name

		taken := make([]bool, b.Len)
		var repeats []int // rows that are left out, unless takeChanges needs them
		// devices has the progress of each sample's device. It stays nil if no row of this version can have been sent
		// early.
		var devices []*deviceProgress
		if v.tracksDevices() && (!m.program.KeepsLate() || len(v.early.sent) > 0) {
			devices = v.progressOf(b)
		}

		wanted := func(row int, t int64) bool {
			ownedByOther := v.DividesSamples && !v.owns(t)
			switch n := s.novelty[i][row]; {
			case ownedByOther && (t >= v.until || v.LookBack == nil || m.legacy()):
				// Only a table that looks back needs samples from before its own range.
				return false
			case devices != nil && v.missesEarlyRow(devices[row], t):
				// The row of this sample has already been sent early.
				if n <= changedValue {
					m.noteLate(v, text.RowJSON(b.Schema, b.Row(row)), missed)
				}
				return false
			case n == newTime || !started || !v.LateAgain(t, watermark, n == repeatOfOlder):
				// The sample is new, or is in time, or the version has only just started.
				return true
			case n == changedValue && v.Deduplicates():
				// The sample is late, and DEDUP BY no longer knows whether it is a duplicate.
				m.noteLate(v, text.RowJSON(b.Schema, b.Row(row)), missed)
				return false
			case n == changedValue:
				// The sample is late but has new values, so the engine drops or keeps it as it would any late sample.
				return true
			}
			repeats = append(repeats, row)
			return false
		}

		for row, t := range timesOf(b) {
			taken[row] = wanted(row, t)
		}
		v.takeChanges(b, repeats, taken)
		next.Rows = pick(b, func(row int, _ int64) bool { return taken[row] })

		m.noteUnowned(v, b, s.novelty[i], missed)
		v.remember(next.Rows, s.clock)
		list = append(list, next)
		next.First += b.Len
	}
	return list
}

// run gives a version its samples of a step, advances its watermark, and emits its rows. It returns how many samples
// the version has missed.
func (m *machine) run(v *version, s *step) (missed Counts, err error) {
	taken := m.take(v, s, &missed)
	in := engine.Input{Clock: s.clock, Batches: taken}
	if !v.started {
		return missed, nil
	}

	// Advance the watermark in strides. The first one carries the samples, and the last one reaches the full watermark.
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
		rows, out, err := v.apply(&in, stream.Sampling{KeepLate: m.program.KeepsLate()})
		if err != nil {
			return missed, err
		}

		in.Batches = nil
		m.emit(rows...)
		m.noteRefused(v, out, &missed)
	}

	v.endFailureRuns(taken, s.clock)
	v.sampled = watermark
	v.measure()
	if err := v.checkLimits(m.program.MemoryBytes()); err != nil {
		return missed, err
	}

	if v.sampled >= v.early.watermark {
		v.early.sent = nil // an edit may have kept the engine from emitting some
	}
	if s.heldForChanges && v.tracksDevices() { // a checkpoint follows such a step
		return missed, m.sendEarly(v, s)
	}
	return missed, nil
}

// watermark returns the lowest watermark of a version's streams. If the version uses more than half of its memory
// limit, those watermarks first stop waiting for sources, and advance to the newest sample.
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

// certify returns the watermark of each stream of a version, capped at limit, in the form that the engine takes.
func (m *machine) certify(v *version, limit int64) (list []engine.Certified) {
	for _, name := range v.Streams {
		list = append(list, certificate(name, min(m.input(name).low, limit)))
	}
	return list
}

// certificate declares a stream complete up to a watermark. The agent's engine sees a fleet of one agent.
func certificate(stream string, watermark int64) engine.Certified {
	return engine.Certified{Stream: stream, LowWater: watermark, AgentsComplete: 1, AgentsExpected: 1}
}

func (m *machine) versionsOf(table string) []*version {
	return slices.DeleteFunc(slices.Clone(m.versions), func(v *version) bool { return !strings.EqualFold(v.Name, table) })
}

// reached returns the latest event time that a version may have seen or closed.
func (m *machine) reached(v *version) (t int64) {
	for _, name := range v.Streams {
		t = max(t, m.input(name).newest, m.input(name).low)
	}
	return t
}

// openUntil returns the watermark at which the newest sample will have had its full effect on a version. It returns 0
// if the version holds nothing back.
func (m *machine) openUntil(v *version) (until int64) {
	for _, name := range v.Streams {
		until = max(until, reducesql.Boundary(m.input(name).newest, v.Table)+v.Reach+v.Gap+v.Delay)
	}
	if v.bytes == 0 || !v.Waits || until <= v.sampled {
		return 0
	}
	return until
}

// flush emits all rows that a version holds, even those of open windows.
func (m *machine) flush(v *version) error {
	return m.drain(v, &engine.Input{Clock: m.clock, End: true})
}

// flushGathered emits the rows of the late samples that a version has gathered under late: keep.
func (m *machine) flushGathered(v *version) error { return m.drain(v, &engine.Input{Clock: m.clock}) }

// drain applies an input without samples, which makes the version emit the rows of its gathered samples.
func (m *machine) drain(v *version, in *engine.Input) error {
	// The gathered samples get a cost budget of their own, as a stride does.
	if v.gathers {
		v.tick += strideBudget
	}
	v.gathers = false

	rows, out, err := v.apply(in, stream.Sampling{KeepLate: m.program.KeepsLate(), Flush: true})
	if err == nil {
		m.emit(rows...)
		m.noteRefused(v, out, &m.counts)
	}
	return err
}

// flushAllGathered emits the rows of all gathered late samples. It must precede an edit or a checkpoint, which would
// lose those samples.
func (m *machine) flushAllGathered() (err error) {
	for _, v := range m.versions {
		if v.gathers {
			err = errors.Join(err, m.flushGathered(v))
		}
	}
	return err
}

// startOver flushes all versions and replaces them with empty ones, after the clock was set back. Watermarks never go
// back, so every sample would otherwise be late.
func (m *machine) startOver() error {
	for _, v := range m.versions {
		if err := m.flush(v); err != nil {
			return err
		}
	}

	m.versions = nil
	m.inputs = nil
	return m.install(m.program)
}

// lose records samples that had no effect. It merges them into m.lost, the gap that is reported next, which keeps the
// reason of its first loss. from and to are ns.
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

// forwardUndeclared removes from a step the samples of streams that the SQL does not declare. That happens if they
// waited in the journal while the SQL was suspended, and an edit then removed their stream. They are emitted as they
// are, unless the setting "send" had already sent them raw.
func (m *machine) forwardUndeclared(s *step) {
	s.samples = slices.DeleteFunc(s.samples, func(b *column.Batch) bool {
		undeclared := !m.program.Declares(b.Schema.Name)
		if undeclared && !reducesql.Contains(m.sent, b.Schema.Name) {
			m.emit(b)
		}
		return undeclared
	})
}
