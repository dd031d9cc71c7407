package outbox

import (
	"encoding/binary"
	"fmt"
	"hash/crc32"
	"os"
	"path/filepath"
	"sync/atomic"

	"signalbox/engine/column/codec"
	"signalbox/sinks"
)

// firstSegmentBytes is the minimum initial capacity of a segment, unless segments are smaller than that.
const firstSegmentBytes = 64 << 10

// recordHead is the size of the header that precedes a record's payload. The header has the payload's length, its
// CRC32C and the log index, all little-endian.
const recordHead = 4 + 4 + 8

// segment is a run of records. Its bytes are append-only, so a prefix may be read while Apply appends.
type segment struct {
	first, last uint64 // the entries of the first and the last record
	records     int
	size        int
	buf         []byte   // nil when spilled
	file        *spilled // nil while in memory
	marks       []mark   // one for each entry, so that readers can stop at an entry's end
	contents    contents // set for rows and deletions, once gaps are tracked
}

// mark is the byte offset in a segment at which the records of an entry end.
type mark struct {
	index uint64
	end   int
}

// spilled is a segment's file. It is reference-counted, and deleted on the last release.
type spilled struct {
	f    *os.File
	path string
	refs atomic.Int32
}

func (s *spilled) release() {
	if s.refs.Add(-1) == 0 {
		_ = s.f.Close()
		_ = os.Remove(s.path)
	}
}

// log is a list of segments, oldest first.
type log struct {
	segs     []*segment
	bytes    int64
	prevSize int // size of the segment that was last completed or removed; it predicts the size of the next
}

// append adds a record to the last segment, or to a new one if that has reached segmentBytes or is spilled. It returns
// the payload's checksum.
func (l *log) append(index uint64, payload []byte, segmentBytes int) (sum uint32) {
	var s *segment
	if n := len(l.segs); n > 0 {
		s = l.segs[n-1]
	}

	// An entry's records stay together, so that trimming and dropping never cut one in two.
	if s == nil || s.file != nil || (s.size >= segmentBytes && s.last != index) {
		if s != nil {
			l.prevSize = s.size
		}
		room := min(max(firstSegmentBytes, l.prevSize), segmentBytes) + recordHead + len(payload) // about as large as the last one
		s = &segment{buf: make([]byte, 0, room)}
		l.segs = append(l.segs, s)
	}

	var head [recordHead]byte
	binary.LittleEndian.PutUint32(head[:], uint32(len(payload)))
	sum = crc32.Checksum(payload, crc32.MakeTable(crc32.Castagnoli))
	binary.LittleEndian.PutUint32(head[4:], sum)
	binary.LittleEndian.PutUint64(head[8:], index)
	s.buf = append(append(s.buf, head[:]...), payload...)
	l.bytes += int64(len(s.buf) - s.size)
	s.note(index, len(s.buf))
	return sum
}

// note registers a record of an entry that ends at a byte offset.
func (s *segment) note(index uint64, end int) {
	if s.records == 0 {
		s.first = index
	}
	if n := len(s.marks); n > 0 && s.marks[n-1].index == index {
		s.marks = s.marks[:n-1]
	}
	s.marks = append(s.marks, mark{index, end})
	s.records = s.records + 1
	s.last = index
	s.size = end
}

func (l *log) removeFirst() {
	s := l.segs[0]
	l.bytes -= int64(s.size)
	l.prevSize = s.size
	if s.file != nil {
		s.file.release()
	}
	l.segs[0] = nil
	l.segs = l.segs[1:]
}

// remove removes segment i, by moving it to the front first.
func (l *log) remove(i int) {
	s := l.segs[i]
	copy(l.segs[1:], l.segs[:i])
	l.segs[0] = s
	l.removeFirst()
}

// chunk is a byte range of a segment that can be read outside the lock. It holds a reference to a spilled file until
// release.
type chunk struct {
	buf      []byte
	file     *spilled
	from, to int
}

func (s *segment) chunk(from, to int) chunk {
	if s.file != nil {
		s.file.refs.Add(1)
		return chunk{file: s.file, from: from, to: to}
	}
	return chunk{buf: s.buf[:to:to], from: from, to: to}
}

func release(chunks []chunk) {
	for _, s := range chunks {
		if s.file != nil {
			s.file.release()
		}
	}
}

// collect returns about maxBytes of the records with index > after, in whole entries. end is the index up to which the
// result is complete, which is newest if no records are left. The caller must release the result.
func (l *log) collect(after uint64, maxBytes int, newest uint64) (out []chunk, end uint64) {
	taken := 0
	for _, s := range l.segs {
		if s.last <= after {
			continue
		}

		// [from, to) is the byte range of this segment that has been taken so far. The first entry is taken at any
		// size.
		from, to := 0, 0
		for _, m := range s.marks {
			if m.index <= after {
				from, to = m.end, m.end
				continue
			}
			if taken > 0 && taken+m.end-to > maxBytes {
				if to > from {
					out = append(out, s.chunk(from, to))
				}
				return out, end
			}

			taken += m.end - to
			to = m.end
			end = m.index
		}
		if to > from {
			out = append(out, s.chunk(from, to))
		}
	}
	return out, newest
}

func (s chunk) bytes() ([]byte, error) {
	if s.file == nil {
		return s.buf[s.from:s.to], nil
	}
	b := make([]byte, s.to-s.from)
	if _, err := s.file.f.ReadAt(b, int64(s.from)); err != nil {
		return nil, fmt.Errorf("outbox: read %s: %w", s.file.path, err)
	}
	return b, nil
}

// decode appends the batches with after < index <= upTo.
func (s chunk) decode(out []sinks.Batch, after, upTo uint64, defs []sinks.Table) ([]sinks.Batch, error) {
	b, err := s.bytes()
	if err != nil {
		return nil, err
	}
	for len(b) > 0 {
		if len(b) < recordHead || int(binary.LittleEndian.Uint32(b)) > len(b)-recordHead {
			return nil, fmt.Errorf("outbox: %w: record ends early", codec.ErrCorrupt)
		}
		n := int(binary.LittleEndian.Uint32(b))
		index := binary.LittleEndian.Uint64(b[8:])
		payload := b[recordHead : recordHead+n]
		if sum := crc32.Checksum(payload, crc32.MakeTable(crc32.Castagnoli)); sum != binary.LittleEndian.Uint32(b[4:]) {
			return nil, fmt.Errorf("outbox: %w: checksum of a record of entry %d", codec.ErrCorrupt, index)
		}
		b = b[recordHead+n:]

		if index <= after || index > upTo {
			continue
		}
		batch, err := decodeRecord(payload, defs)
		if err != nil {
			return nil, fmt.Errorf("outbox: entry %d: %w", index, err)
		}
		batch.Index = index
		out = append(out, batch)
	}
	return out, nil
}

// spill moves the oldest full segments to files while more than MemoryBytes are in memory.
func (o *Outbox) spill() {
	if o.opts.Dir == "" || o.failure != nil {
		return
	}

	var inMemory int64
	for _, l := range []*log{&o.rows, &o.alerts, &o.deletions} {
		for _, s := range l.segs {
			if s.file == nil {
				inMemory += int64(s.size)
			}
		}
	}

	for _, l := range []*log{&o.rows, &o.alerts, &o.deletions} {
		for i := 0; i < len(l.segs)-1 && inMemory > o.opts.MemoryBytes; i++ {
			if s := l.segs[i]; s.file == nil {
				o.failure = o.spillSegment(s)
				if o.failure != nil {
					return
				}
				inMemory -= int64(s.size)
			}
		}
	}
}

func (o *Outbox) spillSegment(s *segment) error {
	o.spillN++
	path := filepath.Join(o.opts.Dir, fmt.Sprintf("%016x-%d.seg", s.first, o.spillN))
	f, err := os.OpenFile(path, os.O_CREATE|os.O_EXCL|os.O_RDWR, 0o600)
	if err != nil {
		return fmt.Errorf("outbox: spill: %w", err)
	}
	if _, err := f.Write(s.buf); err != nil {
		_ = f.Close()
		_ = os.Remove(path)
		return fmt.Errorf("outbox: spill: %w", err)
	}

	s.file = &spilled{f: f, path: path}
	s.file.refs.Store(1)
	s.buf = nil
	return nil
}
