package history

import (
	"bufio"
	"cmp"
	"hash/crc32"
	"io"
	"log/slog"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"time"

	"signalbox/edge/wire"
	"signalbox/internal/atomicfile"
)

// verifyAtStart is how many bytes of files that the manifest does not list are verified at startup, newest first. The
// scrub verifies the others later.
const verifyAtStart = 2 * segmentBytes

func (s *Store) path(name string) string { return filepath.Join(s.opt.Dir, name) }

// load builds the index from the heads of all blocks.
func (s *Store) load() error {
	files, err := os.ReadDir(s.opt.Dir)
	if err != nil {
		return err
	}

	known := s.readManifest()
	budget := int64(verifyAtStart)
	for _, f := range slices.Backward(files) {
		switch name := f.Name(); {
		case strings.HasSuffix(name, rewriteSuffix), strings.Contains(name, atomicfile.Unfinished):
			s.unlink(s.path(name))
		case strings.HasSuffix(name, suffix):
			size, err := s.loadFile(name, budget > 0)
			if err != nil {
				return err
			}
			budget -= size
		}
	}

	s.sortSegments()
	s.linkBlocks(known)
	s.reindex()
	_, s.now = s.view().End()
	for _, a := range s.manifest.absent {
		s.last = max(s.last, a.UpTo)
	}

	// Continue to append to the newest file, unless it is columnar, has been swept, or comes from a backup.
	if n := len(s.segments); n > 0 {
		if seg := s.segments[n-1]; seg.rowBlocks && seg.swept == 0 && seg.path != s.path(SavedAs) {
			s.active = seg
		}
	}
	return nil
}

// loadFile indexes a file and returns how many bytes it verified. Verifying a block requires reading its body, so the
// heads are trusted without that if their checksums add up to the sum in the manifest.
func (s *Store) loadFile(name string, verifyUnlisted bool) (checked int64, err error) {
	f, err := os.OpenFile(s.path(name), os.O_RDWR, 0)
	if err != nil {
		return 0, err
	}
	end, err := f.Seek(0, io.SeekEnd)
	if err != nil {
		return 0, cmp.Or(err, f.Close())
	}

	state, listed := s.manifest.file(name)
	start := make([]byte, len(magic))
	if _, err := f.ReadAt(start, 0); err == nil && !isMagic(start) && !listed {
		s.logf(slog.LevelWarn, f.Name(), "%s is not of this version of Signalbox: it is left out", f.Name())
		return 0, f.Close()
	}

	scan := fileScan{file: f, end: end}
	seg := scan.run()
	unchanged := listed && state.headSum == seg.headSum && !seg.damaged
	if unchanged {
		seg.swept = state.swept
	} else if listed || verifyUnlisted || seg.damaged {
		scan.verify = true
		checked = end
		seg = scan.run()
	}

	seg.damaged = seg.damaged || !isMagic(start)
	if seg.damaged {
		s.counts.Corrupt++
		s.logf(slog.LevelWarn, seg.path, "%s is damaged or ends early; its intact blocks are used", seg.path)
	}

	for _, a := range scan.absent {
		s.recordAbsence(a)
	}
	if len(seg.blocks) == 0 {
		seg.discard()
	} else {
		s.segments = append(s.segments, seg)
	}
	return checked, nil
}

// fileScan finds the blocks of a file.
type fileScan struct {
	file *os.File
	end  int64
	// verify makes the scan check the checksum of every block, and continue after damage.
	verify bool
	// absent receives the absences in the trailer of a backup file.
	absent absences
}

// run scans the file, and returns a segment with the blocks that it found.
func (f *fileScan) run() *segment {
	seg := &segment{file: f.file, path: f.file.Name()}
	for at := int64(len(magic)); at < f.end; {
		x := f.blockAt(seg, at)
		if x == nil {
			seg.damaged = true
			if !f.verify {
				break
			}
			x = f.search(seg, at+1)
			if x == nil {
				break
			}
		}

		at = x.at + x.size
		if x.head.last > 0 { // the trailer is not a block of the segment
			seg.register(x)
		}
	}
	seg.size = f.end
	return seg
}

// maxHead bounds the head of a block, which has a few bytes for each stream.
const maxHead = 16 << 20

// plausible reports whether start, found at the offset at, has lengths that a block there could have.
func (f *fileScan) plausible(start []byte, at int64) bool {
	n, size := lengths(start)
	return n <= maxHead && size > 0 && size <= maxBlock && at+blockHead+n+size <= f.end
}

// blockAt reads the head of the block at an offset. It returns nil if no valid block begins there.
func (f *fileScan) blockAt(seg *segment, at int64) *blockRef {
	prefix := make([]byte, blockHead)
	if _, err := f.file.ReadAt(prefix, at); err != nil || !f.plausible(prefix, at) {
		return nil
	}

	n, size := lengths(prefix)
	prefix = append(prefix, make([]byte, n)...)
	if _, err := f.file.ReadAt(prefix[blockHead:], at+blockHead); err != nil {
		return nil
	}

	x := &blockRef{segment: seg, at: at, size: blockHead + n + size, body: size,
		headSum: crc32.Checksum(prefix, castagnoli)}
	trailer := n == 0 && at+x.size == f.end
	if !trailer && wire.ReadRecord(prefix[blockHead:], "history", &x.head) != nil {
		return nil
	}

	if f.verify || trailer {
		if e, err := x.read(); err != nil || (trailer && f.absent.decode(e.body) != nil) {
			return nil
		}
	}
	return x
}

// searchedHead limits the size of the heads that search tries to read, because it tries at every byte.
const searchedHead = 16 << 10

// search returns the first intact block at or after an offset, or nil.
func (f *fileScan) search(seg *segment, at int64) *blockRef {
	r := bufio.NewReader(io.NewSectionReader(f.file, at, f.end-at))
	for ; ; at++ {
		start, err := r.Peek(blockHead)
		if err != nil {
			return nil
		}
		if n, _ := lengths(start); n <= searchedHead && f.plausible(start, at) {
			if x := f.blockAt(seg, at); x != nil {
				return x
			}
		}
		_, _ = r.Discard(1) // cannot fail after Peek
	}
}

// raftEntries is how many of Raft's own entries (elections, barriers, membership changes) may lie between two unlinked
// blocks.
const raftEntries = 32

// linked reports whether a block names the entry before it. Blocks of feature level 2 do so only after a snapshot.
func (h *head) linked() bool { return h.after > 0 || h.complete }

// link sets h.after in an unlinked block. previous is the last entry of the preceding block, or 0 if that is unknown.
// The block is linked to previous if only Raft's own entries can lie between them, and otherwise to the entry directly
// before its first.
func (h *head) link(previous uint64) {
	if h.linked() {
		return
	}
	h.after = h.first - 1
	if previous > 0 && previous < h.first && h.after-previous <= raftEntries {
		h.after = previous
	}
	h.complete = h.after == 0
}

// linkBlocks links the blocks that feature level 2 wrote. No link crosses a damaged part of a file. If there is no
// manifest, the entries before an unlinked oldest block are assumed to have been dropped by retention.
func (s *Store) linkBlocks(hasManifest bool) {
	previous := uint64(0)
	for i, seg := range s.segments {
		at := int64(len(magic))
		for j, x := range seg.blocks {
			if x.at != at {
				previous = 0
			} else if oldest := i == 0 && j == 0; oldest && !hasManifest && !x.head.linked() {
				s.recordAbsence(unknownAbsence(Gap{0, x.head.first - 1}, x.head.from))
			}
			x.head.link(previous)
			previous = x.head.last
			at = x.at + x.size
		}

		if at != seg.size && seg.damaged {
			previous = 0
		}
	}
}

func (s *Store) sortSegments() {
	order := func(a, b *segment) int { return cmp.Compare(a.covers.After, b.covers.After) }
	// The order can be wrong only after a change under s.disk. Other callers must not write to the slice.
	if !slices.IsSortedFunc(s.segments, order) {
		slices.SortStableFunc(s.segments, order)
	}
}

// reindex rebuilds s.stored and s.ranges after a change of the segments or their blocks. The caller holds s.mu.
func (s *Store) reindex() {
	s.sortSegments()
	var all []*blockRef
	for _, seg := range s.segments {
		all = append(all, seg.blocks...)
	}
	s.stored = inLogOrder(all)

	s.ranges = nil
	for _, x := range s.stored {
		s.ranges = extend(s.ranges, x.head.covers())
		s.last = max(s.last, x.head.last)
	}

	s.unsaved = true
	s.keptAt = time.Time{}
}

// inLogOrder sorts blocks and drops those that add no entry. The others may still overlap.
func inLogOrder(all []*blockRef) []*blockRef {
	slices.SortStableFunc(all, func(a, b *blockRef) int { return cmp.Compare(a.head.after, b.head.after) })
	out := all[:0]
	for _, x := range all {
		if len(out) == 0 || x.head.last > out[len(out)-1].head.last {
			out = append(out, x)
		}
	}
	return out
}
