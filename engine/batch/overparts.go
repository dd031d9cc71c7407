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

// analyticParts computes OVER (PARTITION BY …) for an input that comes in parts, or returns nil if it cannot. It keeps
// a large input compressed and decompresses one bucket of partitions at a time, so the output is then ordered by
// bucket.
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

		// A small input is still in s.open, and a large one is entirely in the buckets.
		if s.open.Len > 0 {
			x.pass(use, func() *column.Batch { return x.analyticPart(n, s.open, s.optional) })
		}
		for _, b := range s.buckets {
			if len(b) > 0 && !x.pass(use, func() *column.Batch { return x.analyticPart(n, s.unpack(b), s.optional) }) {
				break
			}
		}
		return nil
	}
}

// spool holds rows compressed in memory, in buckets chosen by the hash of their partition keys.
type spool struct {
	x       *run
	n       *plan.Analytic
	open    *column.Batch  // the rows that are not compressed yet; its dictionaries also serve the compressed rows
	buckets [][]spoolChunk // nil until the first flush
	pages   codec.Pages

	optional optionalKeys
}

// spoolChunk holds the rows that one flush added to a bucket, as a length-prefixed page for each column.
type spoolChunk struct {
	rows  int
	pages []byte
}

// spoolChunkBytes is the estimated overhead of a spoolChunk, in addition to its pages.
const spoolChunkBytes = 64

// flush compresses the needed rows of s.open into their buckets, and empties s.open.
func (s *spool) flush() {
	if s.buckets == nil {
		s.buckets = make([][]spoolChunk, spoolBuckets)
	}

	// Assign each partition to a bucket.
	needed, _ := s.x.neededRows(s.n, s.open)
	keys, in := s.x.eval(needed, s.n.Partition)
	members := make([][]int32, spoolBuckets)
	var buf, page []byte
	partitions := s.x.partitions(keys, in.Len)
	s.x.kept += s.optional.note(keys, partitions)
	for _, rows := range partitions {
		buf = s.optional.appendSpoolKey(buf[:0], keys, rows[0])
		at := xxh3.Hash(buf) % spoolBuckets
		members[at] = append(members[at], rows...)
	}

	// Compress the new rows of each bucket.
	var picked column.Column
	for at, rows := range members {
		if len(rows) == 0 {
			continue
		}
		buf = buf[:0]
		for _, c := range in.Cols {
			page = page[:0]
			if c != nil {
				c.Gather(&picked, rows)
				page = s.pages.Append(page, &picked)
			}
			buf = codec.AppendBytes(buf, page)
		}
		s.buckets[at] = append(s.buckets[at], spoolChunk{len(rows), slices.Clone(buf)})
		s.x.kept += spoolChunkBytes + int64(len(buf))
	}

	// The uncompressed values are no longer held, but the dictionaries are.
	for _, c := range s.open.Cols {
		if c != nil {
			s.x.kept -= int64(s.open.Len)*rowBytes(c.Type) + nestedBytes(c.Any)
		}
	}
	s.open.Reset()
}

// unpack decompresses the rows of a bucket. It uses the columns of s.open, which have the dictionaries, as scratch
// space.
func (s *spool) unpack(bucket []spoolChunk) *column.Batch {
	out := &column.Batch{Schema: s.open.Schema, Cols: make([]*column.Column, len(s.open.Cols))}
	for _, p := range bucket {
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

	for _, p := range bucket {
		r := codec.NewReader(p.pages, "spool")
		for i, c := range s.open.Cols {
			if page := codec.NewReader(r.Bytes(), "spool"); c != nil {
				s.pages.Read(page, c, p.rows)
				check(page.End())
				s.x.guard.hold(nestedBytes(c.Any))
				out.Cols[i].Extend(c)
			}
		}
	}
	return out
}
