package history

import (
	"errors"
	"io/fs"
	"log/slog"
	"math"
	"os"
	"slices"
	"time"
)

// History is dropped file by file, so a file holds only a fraction of the retention and of the quota: 1/minSegments of
// each, and at most segmentBytes and segmentTime.
const (
	segmentBytes = 256 << 20
	segmentTime  = 24 * time.Hour
	minSegments  = 8
)

// fileTime is how much log time a file may span, in µs.
func (s *Store) fileTime() int64 {
	p := s.policy.Load()
	return min(segmentTime, max(p.shortest/minSegments, p.longest/maxSegments)).Microseconds()
}

// fileBytes is the size at which a file is full. The caller holds s.mu.
func (s *Store) fileBytes() int64 {
	if _, most := s.usage(); most > 0 {
		return min(segmentBytes, most/minSegments)
	}
	return segmentBytes
}

// canAppend reports whether the block with head h may be appended to a file. The block must directly follow the file's
// last entry, and the file must be intact and within its limits of size and time.
func (s *Store) canAppend(seg *segment, h *head) bool {
	s.mu.Lock()
	defer s.mu.Unlock()

	fits := seg.size < s.fileBytes() && h.to-seg.from < s.fileTime()
	return fits && !seg.damaged && seg.covers.UpTo == h.after
}

// usage returns the total size of the files and their quota, in bytes. A quota of 0 means no limit.
func (s *Store) usage() (size, most int64) {
	for _, seg := range s.segments {
		size += seg.size
	}
	return size, s.quota(size)
}

// By default, history leaves a fifth of the space available to it, and at least minReserve, for the log, the outbox,
// snapshots and the growth of the results.
const (
	reserveShare = 5
	minReserve   = 4 << 30
)

// quota returns how many bytes history may take, given its current size. 0 means no limit.
func (s *Store) quota(size int64) int64 {
	if s.opt.MaxBytes != 0 || s.opt.Room == nil {
		return s.opt.MaxBytes
	}
	// Take the available space less the reserve, but at least the share of a small disk. The result must not be 0,
	// which would mean no limit.
	available := s.opt.Room() + size
	return max(1, available/defaultShare, available-max(available/reserveShare, minReserve))
}

// Room is how many bytes history may grow before its quota drops files.
func (v *View) Room() int64 {
	v.store.mu.Lock()
	defer v.store.mu.Unlock()
	if size, most := v.store.usage(); most > 0 {
		return max(0, most-size)
	}
	return math.MaxInt64
}

// Neither a wrong clock nor a briefly full disk may wipe out history. Therefore at most gradualDrops files are dropped
// for each new file if the reason is a lack of free space, or if they are suddenly more than plausibleOverdue beyond
// their retention.
const (
	gradualDrops     = 2
	plausibleOverdue = 7 * 24 * time.Hour
)

// makeRoom applies retention and the quota as of the log time now, after a new file was added. allowance limits the
// gradual drops, and is gradualDrops or 0. The caller holds s.disk.
func (s *Store) makeRoom(now int64, allowance int) {
	for removed := 0; len(s.segments) > 1; removed++ {
		size, most := s.usage()
		if s.active != nil {
			size -= s.active.size
		}

		overdue := now - s.segments[0].to - s.policy.Load().longest.Microseconds()
		old := overdue > 0
		large := most > 0 && size > most

		// A file is always dropped if it exceeds a configured quota, or is overdue by a plausible time. For any other
		// reason, it is dropped only within the allowance.
		switch {
		case large && s.opt.MaxBytes > 0, old && overdue <= plausibleOverdue.Microseconds():
		case removed < allowance && (old || large):
		default:
			return
		}

		s.noteShortened(s.segments[0], now)
		s.dropOldest("")
	}
}

// dropOldest removes the oldest file, together with the files that repaired holes in it, and returns their size. If
// reason is not empty, the entries count as lost. The caller holds s.disk.
func (s *Store) dropOldest(reason string) (freed int64) {
	upTo := s.segments[0].covers.UpTo
	at := s.segments[0].to
	gone := s.View().summarize(upTo)

	var files []*segment
	s.locked(func() {
		for _, a := range gone {
			s.recordAbsence(a)
			if reason != "" {
				s.countLoss(&a, reason)
			}
		}

		for _, h := range s.view().holes {
			if h.UpTo <= upTo {
				s.recordAbsence(unknownAbsence(h.Gap, min(h.arrived, at)))
			}
		}

		s.segments = slices.DeleteFunc(s.segments, func(seg *segment) bool {
			if seg.covers.UpTo <= upTo {
				files = append(files, seg)
			}
			return seg.covers.UpTo <= upTo
		})
		s.reindex()
	})

	// Record the absences before deleting the files. On a full disk this fails and is repeated below; a crash in
	// between leaves a hole.
	unsaved := s.saveManifest() != nil
	for _, seg := range files {
		s.unlink(seg.path)
		if reason != "" {
			_ = seg.file.Close() // the space is needed now, even if that fails a running query
		}
		freed += seg.size
		if seg == s.active {
			s.active = nil
		}
	}

	if unsaved {
		_ = s.saveManifest() // Retry repeats it
	}
	return freed
}

func (s *Store) unlink(path string) {
	if err := os.Remove(path); err != nil && !errors.Is(err, fs.ErrNotExist) {
		s.logf(slog.LevelWarn, path, "%v", err)
	}
}

// summarize returns the absences that result from dropping the blocks that end at or before the entry upTo.
func (v *View) summarize(upTo uint64) (out absences) {
	for x := range v.blocks() {
		if x.head.last > upTo {
			break
		}
		// A damaged block loses its tables, but its head is still known.
		tables, _ := v.tablesOf(x)
		out = out.with(absenceOf(&x.head, tables))
	}
	return out
}
