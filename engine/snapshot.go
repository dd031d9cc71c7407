package engine

import (
	"bytes"
	"cmp"
	"encoding/binary"
	"errors"
	"fmt"
	"hash/crc32"
	"io"
	"math"
	"slices"
	"strings"
	"sync"
	"weak"

	"signalbox/engine/column/codec"
	"signalbox/engine/ddl"
	"signalbox/engine/stream/results"
	"signalbox/internal/feature"
	"signalbox/internal/lists"
)

// A snapshot consists of the following parts. All integers are little-endian or varints.
//   - snapshotMagic and the feature level;
//   - the body, in blocks that each begin with their length;
//   - a block of length 0;
//   - the length and the CRC32C of the body.
const (
	snapshotMagic = "SBXSNAP\n"
	snapshotBlock = 256 << 10
	// maxSnapshotBytes bounds the body of a snapshot.
	maxSnapshotBytes = 64 << 30
	// maxOpenSnapshots bounds the snapshots and views that have not yet been written, released or garbage-collected.
	maxOpenSnapshots = 1024
)

var castagnoli = crc32.MakeTable(crc32.Castagnoli)

// errSnapshot is wrapped by the errors of Restore if the input is not a snapshot, is damaged, or is too new.
var errSnapshot = errors.New("engine: unusable snapshot")

// Snapshot is the state of an Engine at one point in time. It is copy-on-write: until the snapshot is written, released
// or garbage-collected, Apply saves whatever it is about to change.
type Snapshot struct {
	level int
	mu    sync.Mutex // serializes Write and Release
	// parts encode the body, in order.
	parts []func(s *codec.Writer)
	held  *heldState
	done  bool // set once the snapshot is written or released
}

// heldState is the set of copy-on-write captures that a snapshot or a view holds in the engine.
type heldState struct {
	lock     sync.Locker // the engine's lock
	releases []func()    // each function releases one capture
	done     bool
}

// release releases all captures. The caller holds the lock.
func (h *heldState) release() {
	for _, f := range h.releases {
		f()
	}
	h.releases = nil
	h.done = true
}

// lockAndRelease is release for a caller that does not hold the lock.
func (h *heldState) lockAndRelease() {
	h.lock.Lock()
	defer h.lock.Unlock()
	h.release()
}

// openState tracks a snapshot or view that may still be read. dropped reports whether it has been garbage-collected
// without being released.
type openState struct {
	dropped func() bool
	held    *heldState
}

// sweepOpen releases and forgets the snapshots and views that can no longer be read.
func (e *Engine) sweepOpen() {
	e.open = slices.DeleteFunc(e.open, func(x openState) bool {
		if !x.held.done && !x.dropped() {
			return false
		}
		x.held.release()
		return true
	})
}

// trackOpen registers the captures of by, which is a snapshot or a view. The engine keeps only a weak pointer to it, so
// that sweepOpen can release the captures if the caller never does. The caller holds the lock.
func trackOpen[T any](e *Engine, by *T, held *heldState) {
	if len(held.releases) == 0 {
		return
	}
	p := weak.Make(by)
	e.open = append(e.open, openState{func() bool { return p.Value() == nil }, held})
}

// checkOpenLimit returns an error if no further snapshot or view may be opened. The caller holds the lock.
func (e *Engine) checkOpenLimit() error {
	e.sweepOpen()
	if len(e.open) >= maxOpenSnapshots {
		return fmt.Errorf("engine: %d snapshots and views are open (MaxOpenSnapshots); write, release or drop some", len(e.open))
	}
	return nil
}

// Snapshot captures the state. That takes little time, whatever the size of the state, because Write does the encoding.
// Replicas at the same entry produce the same bytes.
func (e *Engine) Snapshot() (*Snapshot, error) {
	e.mu.Lock()
	defer e.mu.Unlock()
	if err := e.checkOpenLimit(); err != nil {
		return nil, err
	}

	s := &Snapshot{level: e.level, held: &heldState{lock: &e.mu}}
	if err := e.captureParts(s); err != nil {
		s.held.release()
		return nil, err
	}
	trackOpen(e, s, s.held)
	return s, nil
}

// Write writes the snapshot, and may be called only once. It may run while the engine applies further entries.
func (s *Snapshot) Write(w io.Writer) error {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.done {
		return errors.New("engine: a snapshot is written once; take another one")
	}

	head := binary.LittleEndian.AppendUint32([]byte(snapshotMagic), uint32(s.level))
	if _, err := w.Write(head); err != nil {
		return err
	}

	out := &blockWriter{w: w, buf: make([]byte, 4, 4+snapshotBlock)}
	enc := codec.NewWriter(out)
	for _, part := range s.parts {
		part(enc)
	}
	s.release()

	if err := enc.Flush(); err != nil {
		return err
	}
	return out.end()
}

// Release gives up a snapshot that will not be written.
func (s *Snapshot) Release() {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.release()
}

func (s *Snapshot) release() {
	s.held.lockAndRelease()
	s.done = true
	s.parts = nil
}

// blockWriter cuts a body into blocks.
type blockWriter struct {
	w   io.Writer
	buf []byte // four bytes for the length of the current block, and then the block
	n   uint64 // the length of the body that was flushed so far
	sum uint32 // the CRC32C of that part
}

func (b *blockWriter) Write(p []byte) (int, error) {
	all := len(p)
	for len(p) > 0 {
		k := min(len(p), cap(b.buf)-len(b.buf))
		b.buf = append(b.buf, p[:k]...)
		p = p[k:]
		if len(b.buf) == cap(b.buf) {
			if err := b.flush(); err != nil {
				return 0, err
			}
		}
	}
	return all, nil
}

func (b *blockWriter) flush() error {
	body := b.buf[4:]
	if len(body) == 0 {
		return nil
	}
	binary.LittleEndian.PutUint32(b.buf, uint32(len(body)))
	b.n += uint64(len(body))
	b.sum = crc32.Update(b.sum, castagnoli, body)
	_, err := b.w.Write(b.buf)
	b.buf = b.buf[:4]
	return err
}

// end writes the last block and the trailer: a block of length 0, and the length and checksum of the body.
func (b *blockWriter) end() error {
	if err := b.flush(); err != nil {
		return err
	}
	tail := binary.LittleEndian.AppendUint64(make([]byte, 4, 16), b.n)
	_, err := b.w.Write(binary.LittleEndian.AppendUint32(tail, b.sum))
	return err
}

// Restore reads a snapshot into a new engine. It returns an engine only if the whole snapshot is valid.
func Restore(r io.Reader, opt Options) (*Engine, error) {
	level, body, err := readBody(r)
	if err != nil {
		return nil, fmt.Errorf("%w: %w", errSnapshot, err)
	}
	opt.Level = level
	e := New(opt)
	if err := e.decode(body); err != nil {
		return nil, fmt.Errorf("%w: %w", errSnapshot, err)
	}
	return e, nil
}

// readBody reads and verifies all of a snapshot, and not a byte beyond it.
func readBody(r io.Reader) (level int, body []byte, err error) {
	head := make([]byte, len(snapshotMagic)+4)
	if _, err := io.ReadFull(r, head); err != nil {
		return 0, nil, fmt.Errorf("header: %v", err)
	}
	if string(head[:len(snapshotMagic)]) != snapshotMagic {
		return 0, nil, errors.New("it does not begin as a snapshot")
	}

	level = int(binary.LittleEndian.Uint32(head[len(snapshotMagic):]))
	if err := Known(level); err != nil {
		return 0, nil, err
	}

	var data bytes.Buffer
	if err := readBlocks(r, &data); err != nil {
		return 0, nil, err
	}

	var sum [4]byte
	if _, err := io.ReadFull(r, sum[:]); err != nil {
		return 0, nil, fmt.Errorf("checksum: %v", err)
	}
	if binary.LittleEndian.Uint32(sum[:]) != crc32.Checksum(data.Bytes(), castagnoli) {
		return 0, nil, errors.New("checksum mismatch")
	}
	return level, data.Bytes(), nil
}

// readBlocks reads the blocks into body, and checks the total length that follows them.
func readBlocks(r io.Reader, body *bytes.Buffer) error {
	var size [8]byte
	for {
		if _, err := io.ReadFull(r, size[:4]); err != nil {
			return fmt.Errorf("it ends after %d bytes", body.Len())
		}
		n := binary.LittleEndian.Uint32(size[:])
		if n == 0 {
			break
		}
		if n > snapshotBlock || int64(body.Len())+int64(n) > maxSnapshotBytes {
			return fmt.Errorf("a block of %d bytes after %d", n, body.Len())
		}
		if _, err := io.CopyN(body, r, int64(n)); err != nil {
			return fmt.Errorf("it ends after %d bytes", body.Len())
		}
	}

	if _, err := io.ReadFull(r, size[:]); err != nil {
		return fmt.Errorf("it ends after %d bytes", body.Len())
	}
	if n := binary.LittleEndian.Uint64(size[:]); n != uint64(body.Len()) {
		return fmt.Errorf("it has %d of %d bytes", body.Len(), n)
	}
	return nil
}

// captureParts fills s.parts in the order in which they are written; decode reads them in the same order. Small parts
// are encoded now, under the lock. Large parts are only captured, and are encoded later by Write.
func (e *Engine) captureParts(s *Snapshot) error {
	var err error
	// now encodes a part at once, and later leaves that to Write.
	now := func(encode func(s *codec.Writer)) {
		enc := new(codec.Writer)
		encode(enc)
		err = errors.Join(err, enc.Err())
		text := enc.Take()
		s.parts = append(s.parts, func(s *codec.Writer) { s.Write(text) })
	}
	later := func(part func(s *codec.Writer)) { s.parts = append(s.parts, part) }
	ring := func(r *ring) {
		c := r.readView()
		later(func(s *codec.Writer) { c.saveOrLoad(&codec.Fields{W: s}) })
	}

	now(func(s *codec.Writer) { e.saveOrLoad(&codec.Fields{W: s}) })
	ring(e.rejected)
	now(func(s *codec.Writer) { s.Uvarint(uint64(len(e.cat.list))) })

	for _, r := range e.cat.list {
		now(func(s *codec.Writer) { r.saveOrLoad(&codec.Fields{W: s}, e.level) })
		switch r.Kind {
		case ddl.KindStream:
			ring(r.late)
			ring(r.rejected)
		case ddl.KindStatic:
			later(r.captureRows(e.features()))
		case ddl.KindStreaming:
			pipe := r.pipe.ReadView(s.held.lock)
			s.held.releases = append(s.held.releases, pipe.Release)
			view := r.results.View()
			if e.features().Has(feature.StateSections) {
				later(func(s *codec.Writer) { s.Section(pipe.Write) })
			} else {
				later(pipe.Write)
			}
			later(func(s *codec.Writer) { view.Save(s) })
			// A table without $late stores an empty ring, so that all streaming tables have the same layout.
			ring(cmp.Or(r.late, newRing(rejectedSchema, 0)))
			if e.features().Has(feature.RecomputedAggregates) {
				later(r.captureFrozen())
			}
		}
	}

	now(func(s *codec.Writer) { documentFields(&codec.Fields{W: s}, &e.cat.Documents) })
	alerts := e.alerts.Set().ReadView(s.held.lock)
	s.held.releases = append(s.held.releases, alerts.Release)
	later(func(s *codec.Writer) { s.Bytes(alerts.Encode(nil)) })
	now(e.alerts.Save)
	now(func(s *codec.Writer) { e.writtenRuleFields(&codec.Fields{W: s}) })
	return err
}

// saveOrLoad saves or loads the engine's small fields, depending on whether f has a writer or a reader.
func (e *Engine) saveOrLoad(f *codec.Fields) {
	c := &e.counters
	f.Pass(&e.lastIndex, &e.version, &e.tick, &e.ended,
		&c.Entries, &c.Received, &c.Applied, &c.Late, &c.ExtraColumns, &c.ClockAhead,
		&c.ResultsOut, &c.ResultsEvict, &c.RingEvict)
	if e.features().Has(feature.DefaultRepairs) {
		f.Pass(&e.reportedUpTo)
	}

	type reason struct {
		name string
		rows uint64
	}
	var reasons []reason
	for name, rows := range c.Rejected { // unordered: sorted below
		reasons = append(reasons, reason{name, rows})
	}
	lists.Sort(reasons, func(a, b reason) int { return strings.Compare(a.name, b.name) })
	codec.List(f, &reasons, func(x *reason) {
		f.Pass(&x.name, &x.rows)
		if f.R != nil {
			c.Rejected[x.name] = x.rows
		}
	})

	e.alerts.TableFields(f)
	if e.features().Has(feature.MovedRows) {
		droppedFields(f, &e.dropped, e.features())
	}
	// Rules read the clock between two entries, so it has to survive a restore.
	if e.features().Has(feature.KnownKeys) {
		f.Pass(&e.clock)
	}
}

// saveOrLoad saves or loads the small fields of a relation. Its rows and its pipeline state are separate parts of the
// snapshot.
func (r *relation) saveOrLoad(f *codec.Fields, level int) {
	f.Pass((*string)(&r.Kind), &r.Text, &r.Set, &r.Version)
	if feature.At(level).Has(feature.Functions) {
		f.Pass(&r.Written)
	}

	switch r.Kind {
	case ddl.KindStream:
		f.Pass(&r.certified, &r.lowWater, &r.Newest)
		codec.As[int64](f, &r.agents.Complete, &r.agents.Expected)
		behind := r.agents.Listed()
		codec.List(f, &behind, func(b *Behind) { f.Pass(&b.Agent, &b.Reason, &b.Low) })
		if f.R != nil && r.certified {
			r.agents.Certify(r.lowWater, behind)
		}
		if feature.At(level).Has(feature.DeviceWatermarks) {
			r.agents.FrontierFields(f)
		}
		if feature.At(level).Has(feature.AlertEpisodes) {
			r.agents.LateFields(f)
		}
		if feature.At(level).Has(feature.Repairs) {
			r.repaired.saveOrLoad(f)
			codec.List(f, &r.retired, func(x *retirement) { x.saveOrLoad(f) })
		}

	case ddl.KindStatic:
		f.Pass(&r.rowsVersion)

	case ddl.KindStreaming:
		f.Pass(&r.Now, &r.Since, &r.Options.AllowedLateness)
		if feature.At(level).Has(feature.Retractions) {
			f.Pass(&r.Level, &r.Planned, &r.rowsVersion, &r.evictedRows, &r.results.EvictedUpTo)
		}
		if feature.At(level).Has(feature.Jobs) {
			r.lateRows.saveOrLoad(f)
			f.Pass(&r.refreshed)
		}
		if feature.At(level).Has(feature.RevisedReaders) {
			f.Pass(&r.WasAppendOnly)
		}
		if feature.At(level).Has(feature.RecomputeJobs) {
			r.provenance.saveOrLoad(f)
		}
		if feature.At(level).Has(feature.StoredResults) {
			f.Pass(&r.Expires)
			r.Edits.Fields(f)
		}
		if feature.At(level).Has(feature.Repairs) {
			codec.List(f, &r.backlogs, func(b *Backlog) { b.saveOrLoad(f) })
		}
		if feature.At(level).Has(feature.MovedRows) {
			f.Pass(&r.IDSalt)
		}
		if feature.At(level).Has(feature.TimeEdits) {
			r.provenance.moved.saveOrLoad(f)
		}
		if feature.At(level).Has(feature.DistinctRowIDs) {
			f.Pass(&r.IDLevel)
			codec.List(f, &r.CountedJoins, func(counted *bool) { f.Pass(counted) })
		}
		if feature.At(level).Has(feature.CurrentRows) {
			codec.List(f, &r.provenance.currentRows, func(x *CurrentRows) { x.saveOrLoad(f) })
		}
		if feature.At(level).Has(feature.TableUpgrades) {
			f.Pass(&r.IDsFrom)
		}
		r.quota.Fields(f)
	}
}

func documentFields(f *codec.Fields, documents *[]ddl.Document) {
	codec.List(f, documents, func(d *ddl.Document) { f.Pass((*string)(&d.Kind), &d.Name, &d.Text, &d.Set) })
}

// saveOrLoad saves or loads the rows of a ring. Loaded rows go through add, so that the ring's current capacity
// applies.
func (r *ring) saveOrLoad(f *codec.Fields) {
	rows := r.rows
	codec.List(f, &rows, func(x *ringRow) {
		f.Pass(&x.refused.Stream, &x.refused.Query, &x.refused.Topic, &x.refused.Reason, &x.refused.Detail,
			&x.refused.Origin.Agent, &x.refused.Row, &x.refused.Origin.Epoch, &x.refused.Origin.Seq, &x.refused.Time)
		codec.As[int64](f, &x.refused.Ordinal)
		f.Pass(&x.tick)
		if f.R != nil {
			r.add(x.refused, x.tick)
		}
	})
}

// decode loads the body of a snapshot into an empty engine.
func (e *Engine) decode(body []byte) error {
	d := codec.NewReader(body, "engine")
	f := &codec.Fields{R: d}
	e.saveOrLoad(f)
	e.rejected.saveOrLoad(f)

	for n := d.Uvarint(); n > 0 && d.Err() == nil; n-- {
		if err := e.decodeRelation(d); err != nil {
			return err
		}
	}

	documentFields(f, &e.cat.Documents)
	if d.Err() != nil {
		return d.Err()
	}
	if err := e.alerts.Load(d, e.restoreRule); err != nil {
		return err
	}
	e.writtenRuleFields(f)
	return d.Err()
}

// decodeRelation loads one relation. Its small fields include the declaration, so they are read into a temporary
// relation first, and are copied once the real one has been planned.
func (e *Engine) decodeRelation(d *codec.Reader) error {
	f := &codec.Fields{R: d}
	x := relation{Relation: &ddl.Relation{Level: FirstLevel, Planned: FirstLevel, IDLevel: FirstLevel},
		results: &results.Store{EvictedUpTo: math.MinInt64}}
	x.saveOrLoad(f, e.level)
	if d.Err() != nil {
		return d.Err()
	}

	r, err := e.restoreRelation(x.Relation)
	if err != nil {
		return fmt.Errorf("declaration %q: %w", x.Text, err)
	}

	r.quota = x.quota
	r.rowsVersion = x.rowsVersion
	r.evictedRows = x.evictedRows
	switch r.Kind {
	case ddl.KindStream:
		r.certified = x.certified
		r.lowWater = x.lowWater
		r.agents = x.agents
		r.Newest = x.Newest
		r.repaired = x.repaired
		r.retired = x.retired
		r.late.saveOrLoad(f)
		r.rejected.saveOrLoad(f)
	case ddl.KindStatic:
		r.decodeRows(d, e.features())
	case ddl.KindStreaming:
		r.lateRows = x.lateRows
		r.refreshed = x.refreshed
		r.backlogs = x.backlogs
		r.provenance = x.provenance
		if e.features().Has(feature.StateSections) {
			d.Section(r.pipe.Load)
		} else {
			r.pipe.Load(d)
		}
		r.results.EvictedUpTo = x.results.EvictedUpTo
		r.results.Load(d)
		// If the table has no $late, the stored ring is read and discarded.
		cmp.Or(r.late, newRing(rejectedSchema, 0)).saveOrLoad(f)
		if e.features().Has(feature.RecomputedAggregates) {
			r.decodeFrozen(d)
		}
	}
	return d.Err()
}
