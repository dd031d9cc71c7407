package history

import (
	"bytes"
	"encoding/binary"
	"errors"
	"fmt"
	"hash/crc32"
	"io"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"sync/atomic"

	"signalbox/edge/wire"
	"signalbox/internal/atomicfile"
)

// A file consists of magic followed by blocks. Each block begins with three little-endian integers of 4 bytes: the
// length of its head, the length of its body, and the CRC32C of head and body. The head and the body follow. A backup
// file ends with a trailer, which is a block without a head whose body lists absences.
const (
	magic         = "SBXHIST\x01"
	columnarMagic = "SBXHIST\x02" // marks a file with columnar blocks, which feature level 2 must leave alone
	suffix        = ".history"
	blockHead     = 12 // bytes of the three integers
	maxBlock      = 1 << 30
)

var (
	castagnoli  = crc32.MakeTable(crc32.Castagnoli)
	errChecksum = errors.New("checksum mismatch")
)

// segment is a file of blocks. It is only appended to; a rewrite creates a new segment.
type segment struct {
	// When a segment is removed, its file stays open for the views that still read it, until the garbage collector
	// closes it.
	file *os.File
	path string

	// Once the segment belongs to a store, these fields change only under both Store.disk and Store.mu.
	size        int64
	covers      Gap
	from, to    int64    // log times of the first and the last entry, µs
	headSum     uint32   // sum of the headSums of its blocks
	swept       uint64   // fingerprint of the tombstones that were applied to the file
	rowBlocks   bool     // whether the file has any row block
	rowReadings int      // number of readings in row blocks
	rowBytes    int64    // size of the row blocks
	streams     []string // streams that have readings in the file

	// These change under Store.rewriting.
	cutShort bool // whether compaction sealed the file early
	failures int  // number of failed compactions

	// applied is the number of leading tombstones of the store that are known to match nothing in the file.
	applied atomic.Int64

	// These change under Store.mu.
	// blocks lists the intact blocks. It is only appended to or replaced.
	blocks []*blockRef
	// damaged is set if the file has bytes that belong to no intact block, or was deleted. A sweep then rewrites it.
	damaged bool
}

// blockRef refers to a block that is either in memory or in a file.
type blockRef struct {
	head head
	// memory is nil for a block in a file. The remaining fields are set only for such a block.
	memory *block

	segment  *segment
	at, size int64  // offset and size in the file, including the lengths and the checksum
	body     int64  // size of the body
	headSum  uint32 // CRC32C of everything before the body
}

// encoded is a block as it is stored and sent.
type encoded struct {
	head head
	body []byte
}

func (b *block) encoded() (e encoded, err error) {
	e.head, e.body, err = b.encode()
	return e, err
}

// decode decodes a block of either format. It may leave out the rows and columns that a does not ask for.
func (e *encoded) decode(a *Ask) (b *block, err error) {
	if e.head.contents > 0 {
		return expand(bytes.NewReader(e.body), &e.head, a)
	}
	if b, err = a.decodeBlock(e.body); err == nil {
		b.applyHead(&e.head)
	}
	return b, err
}

// isTrailer reports whether e has no head, like the last block of a backup file.
func (e *encoded) isTrailer() bool { return e.head.last == 0 }

// prefix returns everything that is stored before the body: the lengths, the checksum and the head.
func (e *encoded) prefix() []byte {
	out := make([]byte, blockHead)
	if !e.isTrailer() {
		out = wire.AppendRecord(out, &e.head)
	}
	text := out[blockHead:]
	binary.LittleEndian.PutUint32(out, uint32(len(text)))
	binary.LittleEndian.PutUint32(out[4:], uint32(len(e.body)))
	binary.LittleEndian.PutUint32(out[8:], crc32.Update(crc32.Checksum(text, castagnoli), castagnoli, e.body))
	return out
}

func writeAll(w io.Writer, parts ...[]byte) error {
	for _, p := range parts {
		if _, err := w.Write(p); err != nil {
			return err
		}
	}
	return nil
}

// lengths reads the lengths of the head and the body from the beginning of a block.
func lengths(start []byte) (head, body int64) {
	return int64(binary.LittleEndian.Uint32(start)), int64(binary.LittleEndian.Uint32(start[4:]))
}

// readBlock reads and verifies a block, whose size must not exceed most bytes. It returns io.EOF only between two
// blocks.
func readBlock(r io.Reader, most int64) (e encoded, err error) {
	start := make([]byte, blockHead)
	if _, err := io.ReadFull(r, start); err != nil {
		return e, err
	}
	n, size := lengths(start)
	if size == 0 || blockHead+n+size > most {
		return e, fmt.Errorf("invalid block length %d", n+size)
	}

	b := make([]byte, n+size)
	if _, err := io.ReadFull(r, b); errors.Is(err, io.EOF) {
		return e, io.ErrUnexpectedEOF
	} else if err != nil {
		return e, err
	}
	if crc32.Checksum(b, castagnoli) != binary.LittleEndian.Uint32(start[8:]) {
		return e, errChecksum
	}

	e.body = b[n:]
	if n > 0 {
		err = wire.ReadRecord(b[:n], "history", &e.head)
	}
	return e, err
}

// read returns the block, checked against its checksum.
func (x *blockRef) read() (encoded, error) {
	if x.memory != nil {
		return x.memory.encoded()
	}
	e, err := readBlock(io.NewSectionReader(x.segment.file, x.at, x.size), x.size)
	if err == nil && (e.head.first != x.head.first || e.head.last != x.head.last) {
		err = errors.New("another block is in its place")
	}
	e.head = x.head // the indexed head has its link, which the stored one may lack
	return e, err
}

// createSegment begins a file that is named after its first entry.
func createSegment(dir string, first uint64) (*segment, error) {
	name := fmt.Sprintf("%020d", first)
	for n := 1; ; n++ {
		seg, err := newSegment(filepath.Join(dir, name+suffix))
		if !errors.Is(err, fs.ErrExist) {
			return seg, err
		}
		name = fmt.Sprintf("%020d-%d", first, n)
	}
}

func newSegment(path string) (*segment, error) {
	f, err := os.OpenFile(path, os.O_CREATE|os.O_EXCL|os.O_RDWR, 0o600)
	if err != nil {
		return nil, err
	}

	s := &segment{file: f, path: path, size: int64(len(magic))}
	if _, err = f.WriteString(magic); err == nil {
		err = atomicfile.Sync(filepath.Dir(path))
	}
	if err != nil {
		s.discard()
		return nil, err
	}
	return s, nil
}

// discard removes a file that belongs to no store. If that fails, the next startup removes or uses the file.
func (s *segment) discard() {
	_ = s.file.Close()
	_ = os.Remove(s.path)
}

// append writes a block at the end of the file. The block becomes part of the segment only when register is called.
func (s *segment) append(e encoded) (*blockRef, error) {
	if e.head.contents > 0 && (len(s.blocks) == 0 || s.rowBlocks) {
		if _, err := s.file.WriteAt([]byte(columnarMagic), 0); err != nil {
			return nil, err
		}
	}

	prefix := e.prefix()
	if err := writeAll(io.NewOffsetWriter(s.file, s.size), prefix, e.body); err != nil {
		return nil, errors.Join(err, s.file.Truncate(s.size))
	}

	size := int64(len(prefix) + len(e.body))
	return &blockRef{head: e.head, segment: s, at: s.size, size: size, body: int64(len(e.body)),
		headSum: crc32.Checksum(prefix, castagnoli)}, nil
}

// register makes a written block part of the segment.
func (s *segment) register(x *blockRef) {
	if s.covers.UpTo == 0 {
		s.covers.After = x.head.first - 1
		s.from = x.head.from
	}

	s.blocks = append(s.blocks, x)
	s.size = x.at + x.size
	s.covers.UpTo = max(s.covers.UpTo, x.head.last)
	s.to = max(s.to, x.head.to)
	s.headSum = s.headSum + x.headSum

	// The new block may have forgotten readings.
	s.swept = 0
	s.applied.Store(0)

	for _, span := range x.head.streams {
		if !slices.Contains(s.streams, span.Stream) {
			s.streams = append(s.streams, span.Stream)
		}
	}
	if isRowBlock(x) {
		s.rowBlocks = true
		s.rowReadings += countReadings(x.head.streams)
		s.rowBytes += x.size
	}
}

// markSwept records that no tombstone of the list matches a reading of the file. fingerprint is that of the list for
// this file.
func (s *segment) markSwept(list []Forgotten, fingerprint uint64) {
	s.swept = fingerprint
	s.applied.Store(int64(len(list)))
}

func isMagic(start []byte) bool { return string(start) == magic || string(start) == columnarMagic }

// add writes and registers a block in a segment that has no readers yet.
func (s *segment) add(e encoded) error {
	x, err := s.append(e)
	if err == nil {
		s.register(x)
	}
	return err
}
