package history

import (
	"cmp"
	"hash/crc32"
	"io"
	"iter"
	"math"
	"slices"
	"sort"
	"sync/atomic"
)

// View is an immutable snapshot of the history, from the oldest block to the newest.
type View struct {
	// store is notified of damaged blocks. It is nil in a view that belongs to no store, such as that of a Tail.
	store *Store
	// stored and recent together list the blocks in log order. Normally stored has those in files, and recent those in
	// memory.
	stored, recent []*blockRef

	holes     []hole
	absent    absences
	forgotten []Forgotten
}

// View returns a snapshot of the history, which may be read concurrently with Add. Its cost does not depend on the size
// of the history.
func (s *Store) View() *View {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.view()
}

func inMemory(b *block) *blockRef { return &blockRef{head: b.head(), memory: b} }

// view is View for a caller that holds s.mu.
func (s *Store) view() *View {
	v := &View{store: s, stored: s.stored, absent: s.manifest.absent, forgotten: s.activeTombstones()}
	for _, b := range s.pending {
		v.recent = append(v.recent, inMemory(b))
	}
	if s.open != nil {
		v.recent = append(v.recent, inMemory(s.open.frozen()))
	}

	ranges := slices.Clone(s.ranges)
	for _, x := range v.recent {
		ranges = append(ranges, x.head.covers())
	}
	if n := len(v.stored); n > 0 && len(v.recent) > 0 && v.recent[0].head.after < v.stored[n-1].head.last {
		// A repair has stored entries beyond those that still wait in memory.
		v.stored, v.recent = inLogOrder(slices.Concat(v.stored, v.recent)), nil
	}

	for _, g := range uncovered(ranges, v.absent, s.last) {
		h := hole{g, math.MaxInt64}
		if i := v.search(g.UpTo); i < v.len() {
			h.arrived = v.at(i).head.from
		}
		v.holes = append(v.holes, h)
	}
	return v
}

func (v *View) len() int { return len(v.stored) + len(v.recent) }

func (v *View) at(i int) *blockRef {
	if i < len(v.stored) {
		return v.stored[i]
	}
	return v.recent[i-len(v.stored)]
}

// search returns the position of the first block that has an entry with an index greater than after, or v.len() if
// there is none.
func (v *View) search(after uint64) int {
	return sort.Search(v.len(), func(i int) bool { return v.at(i).head.last > after })
}

func (v *View) blocks() iter.Seq[*blockRef] {
	return func(yield func(*blockRef) bool) {
		for i := 0; i < v.len() && yield(v.at(i)); {
			i++
		}
	}
}

// Begin finds the start of the unbroken run of blocks that ends with the newest one and that arrived at or after the
// log time from (µs). The run follows the entry after. since is the log time before which readings are missing from the
// run, or 0 if the run begins with the log.
func (v *View) Begin(from int64) (after uint64, since int64) {
	last := uint64(0)
	begun := false
	for _, h := range v.heads() {
		if h.to < from {
			after = h.last
			begun = false
		} else if !begun || h.after > last {
			after = last
			since = h.from
			begun = true
			if h.complete {
				since = 0
			}
		}
		last = h.last
	}

	if !begun {
		return last, from
	}
	return after, since
}

// Oldest returns the log time of the first entry in µs, or 0 if the view is empty.
func (v *View) Oldest() int64 {
	if v.len() == 0 {
		return 0
	}
	return v.at(0).head.from
}

// End returns the index and the log time (µs) of the newest entry, or zeros if the view is empty.
func (v *View) End() (index uint64, at int64) {
	if v.len() == 0 {
		return 0, 0
	}
	h := &v.at(v.len() - 1).head
	return h.last, h.to
}

// read reads a block and verifies its checksum. A damaged block becomes a hole in the store.
func (v *View) read(x *blockRef) (encoded, error) {
	e, err := x.read()
	if x.segment != nil {
		v.store.bytesRead.Add(uint64(x.size))
	}
	if err != nil && x.segment != nil {
		if e, err = x.read(); err != nil { // a single failed read may be transient
			err = v.store.markDamaged(x, err)
		}
	}
	return e, err
}

// block returns a block in decoded form, and reads it from its file if necessary. Of a columnar block it reads and
// verifies only the sections that a asks for.
func (v *View) block(x *blockRef, a *Ask) (*block, error) {
	if v.store != nil {
		v.store.blocksRead.Add(1)
	}
	if x.memory != nil {
		return x.memory, nil
	}

	if !isRowBlock(x) {
		if b, err := v.expand(x, a); err == nil {
			return b, nil
		}
		// Reading the whole block tells a transient failure from damage.
	}

	e, err := v.read(x)
	if err != nil {
		return nil, err
	}
	return e.decode(a)
}

// expand decodes a columnar block straight from its file.
func (v *View) expand(x *blockRef, a *Ask) (*block, error) {
	body, err := v.body(x)
	if err != nil {
		return nil, err
	}
	return expand(body, &x.head, a)
}

// body returns a reader for the body of a columnar block in a file. The checksums of the sections cannot tell which
// block they belong to, so body first verifies that the indexed head is still in its place.
func (v *View) body(x *blockRef) (io.ReaderAt, error) {
	file := countingReader{x.segment.file, &v.store.bytesRead}
	prefix := make([]byte, x.size-x.body)
	if _, err := file.ReadAt(prefix, x.at); err != nil {
		return nil, err
	}
	if crc32.Checksum(prefix, castagnoli) != x.headSum {
		return nil, errChecksum
	}
	return io.NewSectionReader(file, x.at+int64(len(prefix)), x.body), nil
}

// countingReader adds the bytes that it reads to a counter.
type countingReader struct {
	from  io.ReaderAt
	bytes *atomic.Uint64
}

func (r countingReader) ReadAt(p []byte, at int64) (int, error) {
	r.bytes.Add(uint64(len(p)))
	return r.from.ReadAt(p, at)
}

// entries returns the range of entries that a asks for.
func (a *Ask) entries() Gap { return Gap{a.After, cmp.Or(a.UpTo, math.MaxUint64)} }

// reaches reports whether a can ask for readings whose event times are at most newest.
func (a *Ask) reaches(newest int64) bool {
	return a.Time == "" || (newest >= a.From && (a.Needed == nil || a.Needed(newest)))
}

// checkHoles returns an error if a hole that ends later than the entry after can have readings that a asks for.
func (v *View) checkHoles(a *Ask, after uint64) error {
	for _, h := range v.holes {
		if h.UpTo > after && h.overlaps(a.entries()) && a.reaches(latestEvent(h.arrived)) {
			return h.err()
		}
	}
	return nil
}

// eachBlock calls use with the blocks that have entries that a asks for. Blocks from two nodes may overlap, so use must
// skip the entries up to the index after. eachBlock fails if a hole can have wanted readings.
func (v *View) eachBlock(a *Ask, use func(x *blockRef, after uint64) error) error {
	// A forward read fails before it returns any rows. A backward read may stop before it reaches the hole.
	if !a.Backwards {
		if err := v.checkHoles(a, 0); err != nil {
			return err
		}
	}

	from := v.search(a.After)
	for k := range v.len() - from {
		i := from + k
		if a.Backwards {
			i = v.len() - 1 - k
		}
		x := v.at(i)
		after := a.After
		if i > from {
			after = v.at(i - 1).head.last
		}

		if err := v.checkHoles(a, x.head.last); err != nil {
			return err
		}
		if x.head.first <= a.entries().UpTo {
			if err := use(x, after); err != nil {
				return err
			}
		}
	}
	return v.checkHoles(a, 0)
}
