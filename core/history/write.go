package history

import (
	"errors"
	"log/slog"
	"slices"
	"syscall"
)

// maxPending is how many blocks may wait for the disk; see also pendingLimit. Beyond that, Add blocks if the disk works,
// as writing the log does. If the disk fails, the oldest blocks become a hole.
const maxPending = 16

// cut ends the open block, if there is one, and has all pending blocks written. The caller holds s.mu.
func (s *Store) cut() {
	if s.open != nil {
		s.enqueue()
	}
	if s.due < s.cuts {
		s.due = s.cuts
		s.changed.Broadcast()
	}
}

// enqueue ends the open block. It may then wait for a run to fill. The caller holds s.mu.
func (s *Store) enqueue() {
	s.pending = append(s.pending, s.open)
	s.open = nil
	s.cuts++
	s.abandon(s.pendingLimit() * blockBytes)
	s.changed.Broadcast()
}

// written counts the blocks that are no longer pending. The caller holds s.mu.
func (s *Store) written() uint64 { return s.cuts - uint64(len(s.pending)) }

// Sync starts to make everything durable that was added before. It returns a function that waits until that is done or
// the disk has failed. The Raft log may drop these entries afterwards.
func (s *Store) Sync() (wait func()) {
	s.mu.Lock()
	defer s.mu.Unlock()

	s.cut()
	upTo := s.cuts
	s.syncWanted = upTo
	s.changed.Broadcast()

	return func() {
		s.mu.Lock()
		defer s.mu.Unlock()
		for s.synced < upTo && s.stalled == nil && !s.closed {
			s.changed.Wait()
		}
	}
}

// Retry repeats writes that failed. The owner of the store calls it about once a second.
func (s *Store) Retry() {
	s.disk.Lock()
	defer s.disk.Unlock()

	var unsaved bool
	s.locked(func() {
		s.stalled = nil
		unsaved = s.unsaved
		s.changed.Broadcast()
	})
	if unsaved {
		_ = s.saveManifest() // after a failure it stays unsaved, for the next call
	}
}

// writeLoop is the goroutine that writes the pending blocks one after the other, and syncs them when Sync asks for it.
// It releases s.mu during I/O.
func (s *Store) writeLoop() {
	defer close(s.done)
	s.mu.Lock()
	defer s.mu.Unlock()

	for !s.closed {
		written := s.written()
		next := s.nextRun()
		switch {
		case s.synced < s.syncWanted && written >= s.syncWanted: // all blocks that a Sync waits for are written
			s.mu.Unlock()
			s.disk.Lock()
			s.syncActive()
			s.disk.Unlock()
			s.mu.Lock()
			s.synced = written
		case len(next.blocks) > 0:
			firstFailure := s.failure == nil // a warning is logged only when writes begin to fail
			s.mu.Unlock()
			err := s.storeRun(next)
			if err != nil && firstFailure {
				s.logf(slog.LevelWarn, s.opt.Dir,
					"new readings wait in memory, because they cannot be written: %v", err)
			}
			s.mu.Lock()
			s.stalled = err
			s.failure = err
			s.afterFullRun = next.full && next.keys != nil
		default:
			s.changed.Wait()
			continue
		}
		s.changed.Broadcast()
	}
}

func (s *Store) syncActive() {
	if s.active == nil {
		return
	}
	if err := s.fsync(s.active.file); err != nil {
		s.logf(slog.LevelError, s.active.path, "%v", err)
	}
}

// seal ends the active file. The caller holds s.disk.
func (s *Store) seal() {
	s.syncActive()
	s.active = nil
}

// store writes b, which is the first pending block, as rows.
func (s *Store) store(b *block) error {
	e, err := b.encoded()
	if err != nil {
		s.locked(func() { s.abandonFirst(err) }) // no retry would help
		return nil
	}
	return s.storeEncoded(e, 1)
}

// storeEncoded writes e in place of the first n pending blocks. On a full disk it evicts the oldest files, but only
// until it has freed as many bytes as e needs. If that does not help, something else is taking the space, and would
// also take the space of all remaining history.
func (s *Store) storeEncoded(e encoded, n int) error {
	s.disk.Lock()
	defer s.disk.Unlock()
	for {
		err := s.storeOnce(e, n)
		if err == nil {
			s.freed = max(0, s.freed-int64(len(e.body)))
			return nil
		}

		s.seal()
		full := errors.Is(err, syscall.ENOSPC) || errors.Is(err, syscall.EDQUOT)
		if !full || s.freed >= int64(len(e.body)) || len(s.segments) < 2 {
			return err
		}
		s.freed += s.dropOldest("the disk was full, so the oldest readings were dropped")
	}
}

// storeOnce makes one attempt to write e in place of that many pending blocks, to the active file or to a new one. The
// caller holds s.disk.
func (s *Store) storeOnce(e encoded, blocks int) (err error) {
	seg := s.active
	fresh := seg == nil || !s.canAppend(seg, &e.head)
	if fresh {
		s.seal()
		if seg, err = createSegment(s.opt.Dir, e.head.first); err != nil {
			return err
		}
	}

	ref, err := s.append(seg, e)
	if err != nil {
		if fresh {
			seg.discard()
		}
		return err
	}

	s.active = seg
	s.locked(func() {
		seg.register(ref)
		s.pending = slices.Delete(s.pending, 0, blocks)
		if fresh {
			s.segments = append(s.segments, seg)
		}
		// In the usual case the block follows the newest stored one, and the index need not be rebuilt.
		if n := len(s.stored); !fresh && n > 0 && s.stored[n-1].head.last == e.head.after {
			s.stored, s.ranges = append(s.stored, ref), extend(s.ranges, e.head.covers())
		} else {
			s.reindex()
		}
	})

	if fresh {
		allowance := gradualDrops
		if s.cutShort {
			allowance = 0
			s.cutShort = false
		}
		s.makeRoom(e.head.to, allowance)
		_ = s.saveManifest() // Retry repeats it
	}
	return nil
}

// abandon gives up the oldest blocks that wait for a failing disk, until no more than most bytes are left. It does
// nothing while the disk works. The caller holds s.mu.
func (s *Store) abandon(most int) {
	if s.stalled == nil {
		return
	}

	size := 0
	for _, b := range s.pending {
		size += b.weight()
	}
	for size > most {
		size -= s.pending[0].weight()
		s.abandonFirst(s.stalled)
	}
}

// abandonFirst turns the first pending block into a hole, and remembers what it held in case no peer has it. The caller
// holds s.mu.
func (s *Store) abandonFirst(why error) {
	b := s.pending[0]
	h := b.head()
	s.manifest.unwritten = s.manifest.unwritten.with(absenceOf(&h, b.tables))
	s.unsaved = true
	s.pending = slices.Delete(s.pending, 0, 1)
	s.logf(slog.LevelError, s.opt.Dir, "%d readings of %s could not be written: %v",
		countReadings(h.streams), h.covers(), why)
	s.wakeRepair()
}

// weight estimates the memory of a block. Unlike b.bytes, it also counts entries without readings, such as ticks.
func (b *block) weight() int { return b.bytes + len(b.entries)*(blockBytes/blockEntries) }

func (s *Store) pendingReadings() (n int) {
	for _, b := range s.pending {
		n += countReadings(b.streams)
	}
	return n
}
