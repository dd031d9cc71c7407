package batch

import (
	"slices"

	"github.com/zeebo/xxh3"

	"signalbox/engine/column"
	"signalbox/engine/column/codec"
	"signalbox/engine/plan"
)

// spoolBuckets is the number of buckets that a large input of OVER is divided into. Each bucket holds whole partitions.
const spoolBuckets = 1024

// analyticParts computes OVER (PARTITION BY …) for an input that comes in parts, or returns nil if it cannot. It
// divides a large input into buckets of partitions and computes a few of them at a time, so the output is then ordered
// by bucket.
func (x *run) analyticParts(n *plan.Analytic) Parts {
	in := x.parts(n.Input)
	if in == nil || (len(n.Partition) == 0 && n.Needed == nil) {
		return nil
	}

	return func(_ Order, use func(*column.Batch) bool) error {
		before := x.guard.bytes
		s := &spool{x: x, n: n, open: &column.Batch{Schema: n.Input.Schema()}, optional: newOptionalKeys(n)}
		x.each(in, Order{}, func(part *column.Batch) bool {
			x.extend(s.open, part)
			if int64(s.open.Len) >= x.smallRowLimit() {
				s.flush()
			}
			return true
		})

		// If anything was spooled, spool the remaining rows too. The call goes through each for its memory accounting.
		if s.buckets != nil {
			x.each(singlePart(s.open), Order{}, func(*column.Batch) bool { s.flush(); return true })
		}
		defer x.guard.release(x.guard.bytes - before)

		use = inSlices(use)

		// A small input is still in s.open, and a large one is entirely in the buckets.
		if s.open.Len > 0 {
			x.pass(use, func() *column.Batch { return x.analyticPart(n, s.open, s.optional) })
		}
		for len(s.buckets) > 0 {
			if chunks := s.nextBuckets(); !x.pass(use, func() *column.Batch { return x.analyticPart(n, s.unpack(chunks), s.optional) }) {
				break
			}
		}
		return nil
	}
}

// spool holds rows in memory, in buckets chosen by the hash of their partition keys. It compresses them once memory is
// tight.
type spool struct {
	x       *run
	n       *plan.Analytic
	open    *column.Batch  // the rows that are in no bucket yet; its dictionaries also serve the rows in the buckets
	buckets [][]spoolChunk // nil until the first flush

	compresses bool // all chunks are compressed; otherwise none is
	pages      codec.Pages

	optional optionalKeys
}

// spoolChunk holds the rows that one flush added to a bucket.
type spoolChunk struct {
	rows  int
	plain []*column.Column // nil if the chunk is compressed
	pages []byte           // a length-prefixed page for each column
	bytes int64            // the memory that is counted for the chunk
}

// These are the estimated overheads of a spoolChunk and of each of its plain columns.
const (
	spoolChunkBytes  = 64
	spoolColumnBytes = 256
)

// flush moves the needed rows of s.open into their buckets, and empties s.open.
func (s *spool) flush() {
	if s.buckets == nil {
		s.buckets = make([][]spoolChunk, spoolBuckets)
	}
	if !s.compresses && s.x.guard.isTight() {
		s.compresses = true
		for _, bucket := range s.buckets {
			for i := range bucket {
				s.compress(&bucket[i])
			}
		}
	}

	// Assign each partition to a bucket.
	needed, _ := s.x.neededRows(s.n, s.open)
	keys, in := s.x.eval(needed, s.n.Partition)
	members := make([][]int32, spoolBuckets)
	var buf []byte
	partitions := s.x.partitions(keys, in.Len)
	s.x.kept += s.optional.note(keys, partitions)
	for _, rows := range partitions {
		buf = s.optional.appendSpoolKey(buf[:0], keys, rows[0])
		at := xxh3.Hash(buf) % spoolBuckets
		if members[at] == nil {
			members[at] = rows
		} else {
			members[at] = append(members[at], rows...)
		}
	}

	for at, rows := range members {
		if len(rows) > 0 {
			s.buckets[at] = append(s.buckets[at], s.chunk(take(in, rows)))
		}
	}

	// The values of s.open are no longer held, but the dictionaries are.
	s.x.kept -= valueBytes(s.open)
	s.open.Reset()
}

// valueBytes estimates the memory of a batch without its dictionaries.
func valueBytes(b *column.Batch) (bytes int64) {
	for _, c := range b.Cols {
		if c != nil {
			bytes += int64(b.Len)*rowBytes(c.Type) + nestedBytes(c.Any)
		}
	}
	return bytes
}

// chunk turns rows into a chunk, and adds its memory to x.kept.
func (s *spool) chunk(rows *column.Batch) spoolChunk {
	c := spoolChunk{rows: rows.Len, plain: rows.Cols}
	c.bytes = spoolChunkBytes + spoolColumnBytes*int64(len(rows.Cols)) + valueBytes(rows)
	s.x.kept += c.bytes
	if s.compresses {
		s.compress(&c)
	}
	return c
}

// compress replaces the plain columns of a chunk by pages.
func (s *spool) compress(chunk *spoolChunk) {
	s.x.guard.checkInterrupt()
	var pages, page []byte
	for _, c := range chunk.plain {
		page = page[:0]
		if c != nil {
			page = s.pages.Append(page, c)
		}
		pages = codec.AppendBytes(pages, page)
	}

	bytes := spoolChunkBytes + int64(len(pages))
	s.x.kept += bytes - chunk.bytes
	*chunk = spoolChunk{rows: chunk.rows, pages: slices.Clone(pages), bytes: bytes}
}

// nextBuckets removes the next bucket and returns its chunks. It adds the following buckets while they fit in a part of
// the usual size, because each computation has a fixed cost.
func (s *spool) nextBuckets() (chunks []spoolChunk) {
	total := 0
	for len(s.buckets) > 0 {
		for _, c := range s.buckets[0] {
			total += c.rows
		}
		if len(chunks) > 0 && int64(total) > min(evalRows, s.x.smallRowLimit()/8) {
			break
		}
		chunks = append(chunks, s.buckets[0]...)
		s.buckets = s.buckets[1:]
	}
	return chunks
}

// unpack returns the rows of some chunks. It uses the columns of s.open, which have the dictionaries, as scratch space.
func (s *spool) unpack(chunks []spoolChunk) *column.Batch {
	out := &column.Batch{Schema: s.open.Schema, Cols: make([]*column.Column, len(s.open.Cols))}
	for _, p := range chunks {
		out.Len += p.rows
	}
	s.x.checkRowLimit(out.Len)
	s.x.guard.holdRows(out.Len, s.open.Cols)

	for i, c := range s.open.Cols {
		if c != nil {
			out.Cols[i] = column.New(c.Type, out.Len)
			out.Cols[i].Dict = c.Dict
		}
	}

	for _, p := range chunks {
		r := codec.NewReader(p.pages, "spool")
		for i, c := range s.open.Cols {
			if !s.compresses {
				if c != nil {
					out.Cols[i].Extend(p.plain[i])
				}
			} else if page := codec.NewReader(r.Bytes(), "spool"); c != nil {
				s.pages.Read(page, c, p.rows)
				check(page.End())
				s.x.guard.hold(nestedBytes(c.Any))
				out.Cols[i].Extend(c)
			}
		}
	}
	return out
}
