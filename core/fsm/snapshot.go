package fsm

import (
	"bufio"
	"encoding/binary"
	"errors"
	"fmt"
	"io"
	"maps"
	"math"
	"slices"

	"signalbox/core/fsm/agents"
	"signalbox/core/fsm/outbox"
	"signalbox/edge/wire"
	"signalbox/engine"
	"signalbox/engine/column/codec"
	"signalbox/internal/feature"
	"signalbox/raftstore"
)

// Sizes for reading and writing snapshots.
const (
	maxMetaBytes  = 2 << 30   // checked before memory is allocated
	snapshotChunk = 256 << 10 // the size of the I/O buffer
)

// snapshotView is the state at one entry. It is written while Apply continues, in this order: the length of meta (8
// bytes), meta with the agents, the outbox, and the engine.
type snapshotView struct {
	meta   *meta
	agents *agents.View
	outbox *outbox.Frozen
	engine *engine.Snapshot
	// waitForHistory blocks until history has stored the entries up to the snapshot, which the log drops afterwards.
	waitForHistory func()
}

// Snapshot implements raftstore.StateMachine.
func (m *Machine) Snapshot() (raftstore.Snapshot, error) {
	s, _, err := m.SnapshotAt()
	return s, err
}

// SnapshotAt is like Snapshot, but also returns the index of the last entry in the snapshot. It may be called at any
// time.
func (m *Machine) SnapshotAt() (raftstore.Snapshot, uint64, error) {
	m.mu.Lock()
	defer m.mu.Unlock()
	if m.dead != nil {
		return nil, 0, m.dead
	}

	e, err := m.st.engine.Snapshot()
	if err != nil {
		return nil, 0, fmt.Errorf("fsm: snapshot of the engine: %w", err)
	}

	v := &snapshotView{meta: m.st.meta.clone(), agents: m.st.tracker.View(m.st.now()),
		outbox: m.st.outbox.Freeze(), engine: e, waitForHistory: func() {}}
	if m.opts.History != nil {
		v.waitForHistory = m.opts.History.Sync()
	}
	return v, m.st.index, nil
}

// clone returns a copy that may be read while Apply continues. The parts that it shares with s are never modified in
// place.
func (s *meta) clone() *meta {
	p := *s
	p.uploads = slices.Clone(s.uploads)
	for i := range p.uploads {
		p.uploads[i].parts = slices.Clone(p.uploads[i].parts)
	}
	p.backfill = slices.Clip(s.backfill)
	p.conditions = maps.Clone(s.conditions)
	p.jobs = s.jobs.Capture()
	return &p
}

// Write implements raftstore.Snapshot.
func (f *snapshotView) Write(w io.Writer) error {
	f.waitForHistory()

	bw := bufio.NewWriterSize(w, snapshotChunk)
	n := 0
	meta := f.meta.encode(f.agents)
	for _, p := range meta {
		n += len(p)
	}
	if _, err := bw.Write(binary.LittleEndian.AppendUint64(nil, uint64(n))); err != nil {
		return err
	}
	for _, p := range meta {
		if _, err := bw.Write(p); err != nil {
			return err
		}
	}

	if err := f.outbox.Write(bw); err != nil {
		return err
	}
	if err := f.engine.Write(bw); err != nil {
		return err
	}
	return bw.Flush()
}

// Release implements raftstore.Snapshot.
func (f *snapshotView) Release() {
	f.outbox.Release()
	f.engine.Release()
}

// Restore implements raftstore.StateMachine: everything is read and verified before anything is replaced.
func (m *Machine) Restore(r io.Reader) error {
	m.mu.Lock()
	defer m.mu.Unlock()

	br := bufio.NewReaderSize(r, snapshotChunk)
	st, err := m.readState(br)
	if err != nil {
		return fmt.Errorf("fsm: restore: %w", err)
	}
	// Read to the end, because the reader confirms with io.EOF that the data was intact.
	if n, err := io.Copy(io.Discard, br); err != nil || n > 0 {
		return fmt.Errorf("fsm: restore: %w", errors.Join(err, leftOver(n), st.outbox.Close()))
	}

	if m.opts.History != nil {
		m.opts.History.Restored(st.index)
	}

	old := m.st
	st.engine.ShareJoins(old.engine)
	st.engine.PrepareJoins()
	m.st = st
	m.dead = nil
	m.mismatch.Over = true

	// This node may not have applied the entries with the tombstones, so repeat them on its history.
	for _, t := range st.tombstones {
		m.forgetReadings(t.Device, t.Index)
	}
	for _, readings := range st.deleted {
		m.deleteReadings(readings)
	}

	m.retain()
	m.captureDesired()
	if st.hadLogin() {
		m.hadLogin.Store(true)
	}
	passes := st.passes // not the field itself, which Apply assigns while others read
	m.passes.Store(&passes)
	m.level.Store(int64(st.level))
	clear(m.recent[:])
	return old.outbox.Close()
}

func leftOver(n int64) error {
	if n == 0 {
		return nil
	}
	return fmt.Errorf("%w: %d bytes left over", codec.ErrCorrupt, n)
}

func (m *Machine) readState(r io.Reader) (*state, error) {
	var head [8]byte
	if _, err := io.ReadFull(r, head[:]); err != nil {
		return nil, err
	}
	n := binary.LittleEndian.Uint64(head[:])
	if n > maxMetaBytes {
		return nil, fmt.Errorf("%w: meta of %d bytes", codec.ErrCorrupt, n)
	}

	meta, err := io.ReadAll(io.LimitReader(r, int64(n)))
	if err != nil || uint64(len(meta)) != n {
		return nil, errors.Join(err, fmt.Errorf("%w: meta has %d of %d bytes", codec.ErrCorrupt, len(meta), n))
	}

	st, err := m.newState()
	if err != nil {
		return nil, err
	}
	if err := st.decode(meta); err != nil {
		return nil, err
	}
	if err := st.outbox.Load(r); err != nil {
		return nil, err
	}
	e, err := engine.Restore(r, m.opts.Engine)
	if err != nil {
		return nil, err
	}

	e.SetExternalURL(st.page)
	st.attach(e)
	st.enableCorrections()
	m.useLimits(st)
	return st, nil
}

// encode returns the state other than the engine and the outbox, as pieces to be written in order. The parts of uploads
// are large, so they are pieces of their own and are not appended to a buffer.
func (s *meta) encode(view *agents.View) [][]byte {
	front, back := s.records(view.Encode)
	b := append(make([]byte, 0, 4096+view.EncodedSize()), byte(s.level)) // the version of the format
	pieces := uploadPieces(wire.AppendRecord(b, front), s.uploads)
	return append(pieces, wire.AppendRecord(nil, back))
}

// agentCodec encodes or decodes a section of the agents' state.
type agentCodec func(*wire.Fields, agents.Section)

// records returns the two runs of fields that precede and follow the uploads in a snapshot.
func (s *meta) records(agentFields agentCodec) (front, back wire.RecordFunc) {
	return func(f *wire.Fields) { s.front(f, agentFields) }, func(f *wire.Fields) { s.back(f, agentFields) }
}

// front reads or writes the fields before the uploads.
func (s *meta) front(f *wire.Fields, agentFields agentCodec) {
	wire.Uint(f, &s.group)
	wire.Uint(f, &s.generation, &s.index, &s.term, &s.chain)
	f.Int(&s.time, &s.tick)
	agentFields(f, agents.SectionReview)
	f.String(&s.leader, &s.cluster)
	c := &s.counts
	wire.Uint(f, &c.Entries, &c.Batches, &c.Received, &c.Applied, &c.Duplicate, &c.Rejected,
		&c.BadEntries, &c.Gaps, &c.Conflicts, &c.Fenced, &c.Panic, &c.SinkRefused)
	agentFields(f, agents.SectionAgents)
}

// back reads or writes the fields after the uploads. Each feature level appends its own.
func (s *meta) back(f *wire.Fields, agentFields agentCodec) {
	wire.List(f, &s.gaps, math.MaxInt, "gaps", func(g *AgentGap) {
		f.String(&g.Agent, &g.Stream, &g.Reason)
		f.Int(&g.At, &g.From, &g.To)
		wire.Uint(f, &g.Readings)
	})
	wire.List(f, &s.audited, math.MaxInt, "actions", func(a *audited) { a.Fields(f) })
	wire.List(f, &s.passes, math.MaxInt, "passes", func(p *Pass) { p.Fields(f) })

	if !s.features().Has(feature.ClockLeaps) {
		return
	}
	f.Int(&s.doubt)
	if f.More(true) { // snapshots of older programs end here
		wire.List(f, &s.backfill, math.MaxInt, "pieces", f.Bytes)
		s.jobs.MarkFields(f)
	}
	if f.More(true) {
		f.String(&s.page)
	}

	if s.features().Has(feature.Jobs) {
		s.tombstoneFields(f)
		s.jobFields(f)
		wire.List(f, &s.imports, math.MaxInt, "imports", func(x *Imports) { x.Fields(f) })
		wire.List(f, &s.archived, math.MaxInt, "cursors", func(c *ArchiveCursor) { c.snapshotFields(f, s.level) })
	}

	agentFields(f, agents.SectionPresence)
	if s.features().Has(feature.RestoreAsOutage) {
		s.restore.Fields(f)
	}
	agentFields(f, agents.SectionFacts)
	if s.features().Has(feature.Conditions) {
		s.conditionFields(f)
	}
	if s.features().Has(feature.LoggedLimits) {
		s.limits.Fields(f)
	}
	if s.features().Has(feature.UnsentCommands) {
		s.unsentFields(f)
	}
	if s.features().Has(feature.ForgottenAlerts) {
		s.labelOriginFields(f)
	}
}

// decode reads what meta.encode has written into a new state.
func (s *state) decode(b []byte) error {
	if len(b) == 0 {
		return fmt.Errorf("%w: an empty snapshot", codec.ErrCorrupt)
	}
	s.level = int(b[0])
	if err := engine.Known(s.level); err != nil {
		return err
	}
	s.tracker.Raise(s.features())

	front, back := s.records(s.tracker.Decode)
	group := s.group
	rest, err := wire.ReadPart(b[1:], "snapshot", front)
	if err != nil {
		return err
	}
	if s.group != group {
		return fmt.Errorf("snapshot of group %d, this is group %d", s.group, group)
	}

	r := codec.NewReader(rest, "snapshot")
	s.uploads = readUploads(r)
	rest = r.Take(r.Left())
	return errors.Join(r.End(), wire.ReadRecord(rest, "snapshot", back))
}
