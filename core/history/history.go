// Package history stores the readings of a node: the engine's input for each entry of the log.
//
// Every log entry is in exactly one of three states. It is held in a checksummed block; it is absent, and the manifest
// records what is known about it; or it is in a hole that a peer may still fill. Reads fail rather than skip a hole.
// A failing disk costs history, never ingestion. The package knows nothing about queries. See DESIGN.md.
package history

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"log/slog"
	"os"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"signalbox/engine"
	"signalbox/engine/column"
	"signalbox/internal/atomicfile"
	"signalbox/internal/logging"
)

// Terms used throughout the package:
//
//   - Log time is the time of an entry (engine.Input.Time). Event time is the timestamp of a reading.
//   - A block holds consecutive entries, and its head summarizes it. A segment is a file of blocks.
//   - Blocks are written in the row format (encode.go). Compaction converts them to the columnar format (columnar.go).
//     Large frames can skip the row format (direct.go).
//   - A horizon is the newest reading of a stream that history no longer has. See absence.go.
//   - A tombstone (Forgotten) hides readings at once, and a sweep later removes them from the files. See sweep.go.

// These are the defaults of Options.
const (
	defaultKeep = 30 * 24 * time.Hour
	// Even on a small disk, history may take 1/defaultShare of the sum of its own size and the free space.
	defaultShare = 4
)

// Options configures a Store.
type Options struct {
	Dir string
	// Keep is the retention of the streams that declare none. 0 means defaultKeep.
	Keep time.Duration
	// MaxBytes is the quota. 0 means the free space, less a reserve.
	MaxBytes int64

	// It may be nil.
	Log *slog.Logger

	// Room returns the free space on the disk, in bytes.
	Room func() (free int64)
}

// Store is the history of one node.
//
// Add appends entries to the open block. When that block is full or Sync is called, it is cut: it moves to pending,
// from where the goroutine writeLoop appends it to the active file. Sealing ends the active file, and only sealed files
// are rewritten by compaction, expiry and sweeps. Readers use a View, which includes the blocks that are still in
// memory.
//
// The locks are taken in the order in which they are declared: rewriting, disk, mu.
type Store struct {
	// These fields serve Conditions, and are guarded by mu. lost describes the readings lost to damage or a failing
	// disk, and shortened those that the quota has dropped early.
	lost, shortened loss
	// damagedHeads holds the heads of the most recently damaged blocks, which tell what a loss affects.
	damagedHeads []*head

	deltas atomic.Bool // see UseDeltas

	changeSizes atomic.Bool // see RecordChangeSizes
	keptTables  []TableSpan // cached together with kept, and guarded by mu

	opt       Options
	policy    atomic.Pointer[policy]
	firstAdd  sync.Once
	holeFound chan struct{}
	done      chan struct{} // closed when writeLoop ends

	blocksRead atomic.Uint64
	bytesRead  atomic.Uint64
	fsync      func(*os.File) error // tests observe it

	// rewriting allows only one compaction, expiry or sweep at a time.
	rewriting sync.Mutex

	// disk is held while the set of files or the manifest changes. Reading blocks never takes it.
	disk sync.Mutex
	// active is the file to which blocks are appended. If it is nil, the next block begins a new file.
	active *segment
	// cutShort is set if compaction sealed the last active file early. The next new file then does not show that
	// history has grown by a full file, so it allows no gradual drops.
	cutShort bool
	// freed counts the bytes that were evicted because the disk was full, less those written since.
	freed  int64
	append func(*segment, encoded) (*blockRef, error)

	// mu guards all the remaining fields.
	mu sync.Mutex
	// changed signals a change of pending, due, direct, syncWanted, synced, stalled or closed.
	changed sync.Cond

	// applied is the position of the state machine. It is less than last while the log is replayed.
	applied uint64
	// last is the index of the newest entry known to exist.
	last uint64
	// now is the log time of the entry that was stored last, in µs.
	now int64
	// begun is set by Begin: the first entry that Add gets is the first of the log.
	begun bool

	// tables holds the versions of static tables that belong to the entry that Add gets next.
	tables []tableMark
	// open is the block that Add appends to. It is nil if no entry has been stored since the last cut.
	open *block
	// pending holds the blocks that are cut but not written yet, oldest first.
	pending []*block
	// stalled is the write error because of which the pending blocks wait for Retry.
	stalled error
	// failure is the error of the last write. Unlike stalled, it stays set during a retry.
	failure error

	// direct is the argument of WriteDirectly. afterFullRun is set if the block written last was a full run.
	direct       *Compaction
	afterFullRun bool

	// segments holds the files, ordered by their first entry.
	segments []*segment
	// stored holds the blocks of all files in log order. Views share it, so it is only appended to or replaced.
	stored []*blockRef
	// ranges lists the entries that stored covers.
	ranges []Gap
	// The slices of manifest are shared with views, so they are replaced and never modified.
	manifest manifest
	// unsaved is set while manifest differs from its file.
	unsaved bool
	// forgotten holds the tombstones in the order in which they were added.
	forgotten []Forgotten

	// These four fields count blocks in the order in which they were cut.
	syncWanted uint64 // blocks that the latest Sync waits for
	synced     uint64 // blocks that the last fsync covered
	due        uint64 // blocks that must be written without waiting for a run to fill
	cuts       uint64 // blocks cut so far

	// imported counts the imported readings since importEnded last reported some. importing is set if any of them came
	// after its last call.
	imported  int
	importing bool

	counts Counts
	closed bool

	// kept caches the spans that Kept returns. They were computed at keptAt.
	kept   []Span
	keptAt time.Time
}

// Open indexes the files in opt.Dir and starts the writer. Damaged and missing parts become holes.
func Open(opt Options) (*Store, error) {
	opt.Keep = cmp.Or(opt.Keep, defaultKeep)
	opt.Log = logging.OrDiscard(opt.Log)
	if err := atomicfile.MkdirAll(opt.Dir, 0o700); err != nil {
		return nil, fmt.Errorf("history: %w", err)
	}

	s := &Store{opt: opt, done: make(chan struct{}), holeFound: make(chan struct{}, 1), append: (*segment).append}
	s.fsync = (*os.File).Sync
	s.changed.L = &s.mu
	s.Retain(nil)

	if err := s.load(); err != nil {
		return nil, fmt.Errorf("history: %w", errors.Join(err, s.closeFiles()))
	}
	s.readForgotten()

	go s.writeLoop()
	return s, nil
}

// logf logs a message about the file or directory at path.
func (s *Store) logf(level slog.Level, path, format string, args ...any) {
	s.opt.Log.With("path", path).Log(context.Background(), level, "history: "+fmt.Sprintf(format, args...))
}

// locked runs f with s.mu held.
func (s *Store) locked(f func()) {
	s.mu.Lock()
	defer s.mu.Unlock()
	f()
}

// Begin tells the store that the next entry is the first of the log, so that nothing is missing before it.
func (s *Store) Begin() { s.locked(func() { s.begun = true }) }

// Restored tells the store that the state machine has restored a snapshot and continues after index. Entries up to
// index that the store lacks become a hole.
func (s *Store) Restored(index uint64) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.cut()
	s.applied = index
	s.last = max(s.last, index)
	s.wakeRepair()
}

// Table records the rows that a static table has from the entry index on. The caller must then call Add for that entry.
func (s *Store) Table(index uint64, name string, rows *column.Batch) {
	s.locked(func() { s.tables = append(s.tables, tableMark{index: index, name: name, rows: rows.Frozen()}) })
}

// Add stores the engine's input for an entry. frames holds its batches as they arrived. When the log is replayed after
// a restart, only entries in holes are stored. Add blocks while too many blocks wait for a working disk.
func (s *Store) Add(in *engine.Input, frames [][]byte) {
	s.firstAdd.Do(func() { s.discardForeign(in) })

	s.mu.Lock()
	defer s.mu.Unlock()

	previous := s.applied
	tables := s.tables
	if in.Index <= previous {
		s.tables = nil
		return
	}
	s.applied = in.Index
	s.tables = nil

	// Skip a replayed entry that is already stored or absent. A block must have no gaps, so the open one ends here.
	if in.Index <= s.last && (holds(s.ranges, in.Index) || s.manifest.absent.holds(in.Index)) {
		s.cut()
		return
	}

	if s.open != nil && in.Time-s.open.entries[0].time > s.fileTime() {
		// A block expires as a whole, so old readings must not share one with much newer readings.
		s.cut()
	}
	if s.open == nil {
		s.openBlock(previous, in)
	}

	s.last = max(s.last, in.Index)
	s.open.addTables(tables)

	// After a leap in time the block is written at once, because writing it applies retention.
	leapt := s.now != 0 && in.Time-s.now > s.fileTime()
	s.now = in.Time
	s.open.add(in, frames)
	s.noteImported(in)
	switch full := s.open.full(); {
	case full && !leapt && s.open.isBulk():
		s.enqueue()
	case full || leapt:
		s.cut()
	}

	for len(s.pending) > s.pendingLimit() && s.stalled == nil && !s.closed {
		s.changed.Wait()
	}
}

// openBlock begins a block for the entry in, linked to the entry previous.
func (s *Store) openBlock(previous uint64, in *engine.Input) {
	if previous == 0 && !s.begun { // neither Begin nor Restored was called
		previous = min(cmp.Or(s.last, in.Index), in.Index-1)
		if s.last == 0 && previous > 0 {
			s.recordAbsence(unknownAbsence(Gap{0, previous}, in.Time))
		}
	}

	s.open = newBlock()
	s.open.deltas = s.deltas.Load()
	s.open.changeSizes = s.changeSizes.Load()
	s.open.decoded = s.newDecodedFrames()
	s.open.after = previous
	s.open.complete = previous == 0

	if len(s.pending) == 0 && !holds(s.ranges, previous) {
		// This entry bounds the arrival times of the hole before it, so Settle may succeed.
		s.wakeRepair()
	}
}

// discardForeign removes the stored history if it belongs to another log than the entry in, as happens when the node
// was given other data. The times reveal this, because an entry keeps its log time forever and log times only increase.
func (s *Store) discardForeign(in *engine.Input) {
	s.disk.Lock()
	defer s.disk.Unlock()
	s.mu.Lock()
	defer s.mu.Unlock()

	foreignBlock := func(x *blockRef) bool { return !x.head.consistentWith(in) }
	foreignAbsence := func(a absence) bool { return in.Index <= a.UpTo && in.Time > a.arrived }
	if !slices.ContainsFunc(s.stored, foreignBlock) && !slices.ContainsFunc(s.manifest.absent, foreignAbsence) {
		return
	}
	s.logf(slog.LevelWarn, s.opt.Dir, "the readings in %s are of another cluster, and are removed", s.opt.Dir)
	for _, seg := range s.segments {
		s.unlink(seg.path)
	}
	s.unlink(s.path(manifestFile))

	s.segments = nil
	s.active = nil
	s.manifest = manifest{}
	s.last = s.applied
	s.forgotten = slices.DeleteFunc(slices.Clone(s.forgotten), func(f Forgotten) bool { return f.UpTo > in.Index })
	if err := s.writeForgotten(); err != nil {
		s.logf(slog.LevelError, s.path(forgottenFile), "%v", err)
	}
	s.reindex()
}

// consistentWith reports whether the entry in can belong to the same log as the block, judging by their indexes and
// times.
func (h *head) consistentWith(in *engine.Input) bool {
	switch {
	case in.Index > h.last:
		return in.Time > h.to
	case in.Index < h.first:
		return in.Time < h.from
	}
	return in.Time >= h.from && in.Time <= h.to
}

// spanCacheTTL is how long Kept caches its spans. Computing them visits every block.
const spanCacheTTL = 10 * time.Second

// Kept returns how far back the readings of each stream go, and what was lost or currently cannot be written.
func (s *Store) Kept() ([]Span, Lost) {
	s.mu.Lock()
	kept := s.kept
	lost := s.manifest.lost
	old := time.Since(s.keptAt) > spanCacheTTL
	if s.stalled != nil {
		lost.Readings = lost.Readings + s.pendingReadings()
		lost.Reason = s.stalled.Error()
	}
	s.mu.Unlock()

	if old {
		view := s.View()
		kept = view.Spans()
		tables := view.tableSpans()
		s.locked(func() {
			s.kept = kept
			s.keptTables = tables
			s.keptAt = time.Now()
		})
	}
	return kept, lost
}

// Close writes and syncs the blocks in memory, and closes the files. Blocks that a failing disk does not accept become
// a hole.
func (s *Store) Close() error {
	s.Retry()
	s.Sync()()

	s.locked(func() {
		s.closed = true
		s.changed.Broadcast()
	})
	<-s.done

	s.disk.Lock()
	defer s.disk.Unlock()
	s.locked(func() { s.abandon(0) })
	return errors.Join(s.saveManifest(), s.closeFiles())
}

func (s *Store) closeFiles() (err error) {
	for _, seg := range s.segments {
		err = errors.Join(err, seg.file.Close())
	}
	return err
}
