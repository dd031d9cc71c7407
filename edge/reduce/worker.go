package reduce

import (
	"errors"
	"fmt"
	"io/fs"
	"slices"
	"strings"

	"signalbox/edge/reduce/reducesql"
	"signalbox/edge/wire"
	"signalbox/internal/panics"
)

const (
	maxRoundEntries = 4096      // per call of Work
	maxOutboxBytes  = 256 << 10 // beyond it, entries wait for the spool
	// checkpointRatio is how many bytes of the journal a checkpoint must free for each byte that it writes.
	checkpointRatio = 4
)

// The reasons of gaps.
const (
	gapOverflow = "reduce_overflow" // samples waited beyond the free space of the spool
	gapDamage   = "reduce_damage"   // the journal or the checkpoint could not be read
)

// worker feeds the journal to the machine. It releases an output, by putting it into a View, only if a restart would
// give that output again under the same ID. So the output must be in the checkpoint, or follow from the checkpoint by
// synced entries alone.
type worker struct {
	Options
	orders
	journal *journal
	machine *machine
	cursor  cursor
	samples sampleDecoder

	// released is the ID of the last output that a View has had, or that was in the spool at the start.
	released ID

	// The checkpoint on disk.
	saved      uint64 // the number of its last entry
	savedBytes int64
	running    bool // this process has written it, and not for a stop

	// diverged is set if the machine has changed in a way that a replay would not repeat. A checkpoint must then
	// precede the next release.
	diverged bool

	stateless bool     // there was no usable checkpoint, and no entry has been read since
	stalled   bool     // see View.Stalled
	failure   *failure // nil unless an entry is known to fail
}

// failure is an entry that the machine cannot apply.
type failure struct {
	entry   uint64
	version int // the index in machine.versions of the version at fault; out of range if none is
	cause   error
}

// restore resets the machine to the checkpoint. Without a usable checkpoint the machine starts empty at the oldest
// entry, and enter reports a gap if earlier samples are missing.
func (w *worker) restore() error {
	b, err := readFile(w.FS, checkpointFile)
	if err != nil && !errors.Is(err, fs.ErrNotExist) {
		return err
	}

	w.cursor = cursor{}
	w.diverged = false
	w.machine, err = decodeMachine(b)
	w.stateless = err != nil
	if err != nil && b != nil {
		w.Log.Error("reduce: the checkpoint cannot be read; open windows may lack samples", "error", err)
	}
	if err != nil {
		w.machine = newMachine()
		w.machine.program, err = reducesql.Compile(wire.Reduce{})
	}

	w.saved = w.machine.at.Entry
	w.savedBytes = int64(len(b))
	return err
}

// work processes one round of entries, and makes their outputs safe to release.
func (w *worker) work() (more bool, err error) {
	// Nothing is processed until this process has appended its setting, which enter and resolve rely on.
	if w.setting == nil {
		return false, nil
	}

	if more, err = w.process(); err != nil {
		return false, err
	}

	// Drop the oldest entries if the journal exceeds the space that the spool leaves free.
	m := w.machine
	used, _ := w.journal.bytes(0)
	excess := w.journal.excess(w.Spool.Share(used+w.savedBytes) - w.savedBytes)
	if err := w.skipTo(excess); err != nil {
		return false, err
	}

	// Report lost samples once the outbox is empty and the time is known. The gap's ID must not have been released.
	canEmitGap := len(m.outbox) == 0 && w.corrector != nil && !w.released.After(m.at)
	if m.lost.Reason != "" && canEmitGap {
		m.emitGap()
		w.diverged = true
	}

	if w.diverged || excess > 0 || w.checkpointDue() {
		return more, w.checkpoint()
	}
	if len(m.outbox) > 0 {
		return more, w.journal.sync(m.at.Entry)
	}
	return more, nil
}

// process applies entries until none is left, they have to wait, or maxRoundEntries is reached. After a restore, a full
// outbox or that limit does not stop it before it has replayed the entries whose outputs were released.
func (w *worker) process() (more bool, err error) {
	for n := 0; err == nil; n++ {
		m := w.machine
		for len(m.outbox) > 0 && !m.outbox[0].ID.After(w.delivered) {
			m.outbox = m.outbox[1:]
		}

		var e *Entry
		w.stalled = false
		if e, err = w.cursor.after(w.journal, m.at.Entry); e == nil {
			break
		}

		// An entry is being replayed if its outputs, or later ones, have already been released.
		repeating := e.Number <= w.released.Entry
		switch {
		case w.failure != nil && w.failure.entry <= e.Number:
			w.stalled = !w.resolve()
			if !w.stalled { // without a checkpoint, the next failure would undo the remedy
				err = w.checkpoint()
			}
		case e.provisional() && w.corrector == nil, !repeating && w.outboxFull():
			w.stalled = true
		case !repeating && n >= maxRoundEntries:
			return true, nil
		default:
			err = w.try(e)
		}
		if w.stalled {
			break
		}
	}
	return false, err
}

func (w *worker) outboxFull() bool {
	size := 0
	for i := range w.machine.outbox {
		size += len(w.machine.outbox[i].data.Payload)
	}
	return size >= maxOutboxBytes
}

// try applies an entry. If that fails, it records the failure and restores the checkpoint. process then replays the
// entries before the one that failed.
func (w *worker) try(e *Entry) error {
	m := w.machine
	m.working = -1
	cause := w.guard(func() error { return w.apply(e) })
	if cause == nil {
		m.suspended = ""
		return nil
	}

	w.failure = &failure{e.Number, m.working, cause}
	return w.restore()
}

// guard calls do, and turns a panic into an error.
func (w *worker) guard(do func() error) (err error) {
	defer panics.Process(w.Log).Recover("reduce", &err)
	return do()
}

// apply passes an entry to the machine.
func (w *worker) apply(e *Entry) error {
	if err := w.enter(e); err != nil || e.Clock == 0 {
		return err
	}

	m := w.machine
	s, estimated, err := w.samples.decode(e, &w.orders)
	if err != nil {
		w.Log.Error("reduce: samples cannot be read; they are reported as a gap", "entry", e.Number, "error", err)
		m.lose(gapDamage, "", uint64(e.Samples), e.Clock, e.Clock)
		return nil
	}

	w.diverged = w.diverged || e.provisional() // a later start may estimate other times
	m.counts.Estimated += uint64(estimated)
	m.forwardUndeclared(s)

	// holdForChanges applies only in the first run of an entry, and not under late: keep, where changed values get
	// further rows instead. A replay must give the outputs of the first run, and that run did not hold the watermark: a
	// checkpoint follows every step that does, and release 0.7.0 never holds it.
	s.mayHoldForChanges = !m.program.KeepsLate() && e.Number > w.released.Entry
	err = m.apply(s)
	// Release 0.9.0 would start over without the corrections, so it must not have to replay such a step.
	w.diverged = w.diverged || s.heldForChanges || s.startedOver
	return err
}

// enter moves the machine to an entry, counts the samples that are missing before it, and installs its setting.
func (w *worker) enter(e *Entry) error {
	m := w.machine
	stateless := w.stateless
	missing := e.before - min(e.before, m.samples)

	m.at = ID{Entry: e.Number}
	m.samples = e.before + uint64(e.Samples)
	w.stateless = false
	if e.Setting != nil {
		m.sent = e.Setting.Send
	}

	switch {
	case missing > 0 && stateless: // most of the missing samples have had their effect, so the gap has no count
		m.lose(gapDamage, "", 0, e.Clock, e.Clock)
		w.diverged = true
		return w.install(w.setting)
	case missing > 0:
		m.lose(gapDamage, "", missing, m.clock*1000, max(m.clock*1000, e.Clock))
	}
	return w.install(e)
}

// install applies the setting of an entry, unless it has none or a later one is in effect.
func (w *worker) install(e *Entry) error {
	if e.Setting == nil || e.Number <= w.machine.setAt {
		return nil
	}

	w.machine.setAt = e.Number
	w.diverged = true // release 0.9.0 would replay the edit without the corrections
	p, err := reducesql.Compile(*e.Setting)
	if err != nil {
		return err
	}

	for _, warning := range p.Splits(w.machine.program) {
		w.Log.Warn("reduce: " + warning)
	}
	if err := p.NewLocalTime(w.machine.program); err != nil {
		w.Log.Warn(err.Error())
	}
	if problem := p.Uncorrected(); problem != "" {
		w.Log.Warn(problem)
	}

	w.machine.corrects = e.corrects
	return w.machine.install(p)
}

// resolve is called right before an entry that is known to fail, and reports whether it has changed something that may
// help. It installs the newest setting ahead of its turn, or ends a failing version that has been replaced or removed.
// If it can do neither, it suspends the machine.
func (w *worker) resolve() (retry bool) {
	m := w.machine
	f := w.failure
	culprit := &version{Table: &reducesql.Table{Name: "the SQL"}, until: never}
	if f.version >= 0 && f.version < len(m.versions) {
		culprit = m.versions[f.version]
	}

	var err error
	switch {
	case w.setting.Number > max(m.setAt, f.entry):
		err = w.guard(func() error { return w.install(w.setting) })
	case culprit.until != never:
		w.Log.Warn("reduce: a suspended table is replaced; its open windows are sent as partial rows",
			"table", culprit.Name)
		err = w.guard(func() error { return m.abandon(culprit) })
	default:
		if why := fmt.Sprintf("%s is suspended, and samples wait: %v", culprit.Name, f.cause); why != m.suspended {
			w.Log.Error("reduce: " + why)
			m.suspended = why
			w.diverged = true
		}
		return false
	}

	if err != nil {
		w.Log.Error("reduce: open windows are lost", "table", culprit.Name, "error", err)
		m.lose(gapDamage, culprit.Name, 0, culprit.low*1000, m.clock*1000)
	}
	w.failure = nil
	w.diverged = true
	return true
}

// skipTo drops the samples of the entries up to last, and adds them to the next gap. It still installs their settings.
// If an entry that fails is among them, the suspension moves on to the entry after last.
func (w *worker) skipTo(last uint64) error {
	for m := w.machine; m.at.Entry < last; {
		e, err := w.cursor.after(w.journal, m.at.Entry)
		if e == nil {
			return err
		}

		w.diverged = true
		if err := w.guard(func() error { return w.enter(e) }); err != nil {
			w.Log.Error("reduce: an earlier setting is skipped", "error", err)
		}

		s, _, err := w.samples.decode(e, &w.orders)
		if err != nil {
			m.lose(gapDamage, "", uint64(e.Samples), e.Clock, e.Clock)
			continue
		}
		for _, b := range s.samples {
			m.lose(gapOverflow, b.Schema.Name, uint64(b.Len), slices.Min(timesOf(b))*1000, slices.Max(timesOf(b))*1000)
		}
	}
	return nil
}

// checkpointDue reports whether a checkpoint is needed or worth its cost. One is due at a stop, and once after the
// start. It is also due when it would:
//
//   - cover the last provisional times, so that the agent can forget its earlier boots,
//   - free the samples of SQL that was removed, or
//   - free enough of the journal (see checkpointRatio).
func (w *worker) checkpointDue() bool {
	m := w.machine
	if w.stopping {
		return w.running || w.saved < m.at.Entry
	}

	_, end := w.journal.tail()
	_, freed := w.journal.bytes(m.at.Entry)
	settles := w.saved < end.provisional && end.provisional <= m.at.Entry
	ended := len(m.versions) == 0 && !m.program.Active() && w.saved < m.at.Entry
	worthItsCost := freed > checkpointRatio*w.savedBytes
	return !w.running || settles || ended || worthItsCost
}

// checkpoint saves the machine, and frees the entries that it has processed.
func (w *worker) checkpoint() error {
	at := w.machine.at.Entry
	w.diverged = true // a replay would not repeat the flush, so this holds until the checkpoint is written
	if err := w.guard(w.machine.flushAllGathered); err != nil {
		w.Log.Error("reduce: late samples are lost", "error", err)
		w.machine.lose(gapDamage, "", 0, w.machine.clock*1000, w.machine.clock*1000)
	}

	b, err := w.machine.encode()
	if err == nil {
		err = w.journal.sync(at)
	}
	if err == nil {
		err = writeCheckpoint(w.FS, b)
	}
	if err != nil {
		return err
	}

	w.saved = at
	w.savedBytes = int64(len(b))
	w.running = !w.stopping
	w.diverged = false
	return w.journal.trim(at)
}

// release returns the View of the machine, and marks its outputs as released. The machine must not have diverged.
func (w *worker) release() View {
	m := w.machine
	view := View{Counts: m.counts, Suspended: m.suspended, Entry: m.at.Entry, Stalled: w.stalled,
		Stopped: w.stopping, Losses: slices.Clone(m.losses), Uncorrected: m.program.Uncorrected(),
		samples: m.samples, saved: w.saved}

	for _, o := range m.outbox {
		if o.ID.After(w.delivered) {
			view.Outputs = append(view.Outputs, o)
		}
		if o.ID.After(w.released) {
			w.released = o.ID
		}
	}

	for _, v := range m.versions {
		if v.started {
			view.add(v, m.openUntil(v))
		}
	}
	if m.suspended != "" { // the core should not wait for a suspended agent longer than for any other that is stuck
		view.Holds = nil
	}
	return view
}

// add merges a version into the view. openUntil is the result of machine.openUntil.
func (view *View) add(v *version, openUntil int64) {
	view.Running = true
	view.Failing = append(view.Failing, v.failing...)
	view.StateBytes += v.bytes
	view.OpenUntil = max(view.OpenUntil, openUntil*1000)

	low, bound := v.frontier()
	view.addHold(v.Name, v.hold)
	view.addHold(v.Name+wire.HoldBound, bound)
	if openUntil != 0 {
		view.addHold(v.Name+wire.HoldOpen, v.Postdating())
	}

	// The frontier of a table is the lowest of its versions.
	i := slices.IndexFunc(view.Frontiers, func(f wire.Frontier) bool { return strings.EqualFold(f.Stream, v.Name) })
	if i < 0 {
		i = len(view.Frontiers)
		view.Frontiers = append(view.Frontiers, wire.Frontier{Stream: v.Name, LowWater: never})
	}
	f := &view.Frontiers[i]
	f.LowWater = min(f.LowWater, max(1, low*1000))
	f.MaxTime = f.LowWater
}

// addHold adds a hold, or raises the existing one of that name. It omits a hold that exceeds the limits of the
// protocol.
func (view *View) addHold(name string, micros int64) {
	if i := slices.IndexFunc(view.Holds, func(h wire.Hold) bool { return strings.EqualFold(h.Stream, name) }); i >= 0 {
		view.Holds[i].Micros = max(view.Holds[i].Micros, micros)
	} else if len(name) <= wire.MaxNameBytes && len(view.Holds) < wire.MaxFrontiers {
		view.Holds = append(view.Holds, wire.Hold{Stream: name, Micros: micros})
	}
}
