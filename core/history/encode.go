package history

import (
	"encoding/binary"
	"fmt"
	"math"
	"slices"

	"signalbox/edge/wire"
	"signalbox/engine"
	"signalbox/engine/column"
	"signalbox/engine/column/codec"
	"signalbox/engine/column/pack"
)

// head summarizes a block, so that a reader can skip the block without reading its body.
type head struct {
	first, last uint64 // indexes of the first and the last entry
	from, to    int64  // their log times, µs

	// complete is set if the log begins with this block.
	complete bool
	// after is the index of the stored entry before first, which reveals a missing block. See link.
	after uint64

	// tables counts the versions of static tables in the block.
	tables  int
	streams []Span
	// contents is the size in bytes of the directory of a columnar block. It is 0 for a row block.
	contents int
	// expired holds the horizons of the streams that retention has removed from the block.
	expired []horizon
	changed []changedTable
}

func (b *block) head() head {
	return head{
		first: b.first(), last: b.last(),
		from: b.entries[0].time, to: b.entries[len(b.entries)-1].time,
		complete: b.complete, after: b.after,
		tables: len(b.tables), streams: b.streams, expired: b.expired, changed: changedTables(b.tables)}
}

// Fields implements wire.Record.
func (h *head) Fields(f *wire.Fields) {
	wire.Uint(f, &h.first, &h.last)
	f.Int(&h.from, &h.to)
	f.Bool(&h.complete)
	wire.Uint(f, &h.after)
	wire.Uint(f, &h.tables)
	wire.List(f, &h.streams, math.MaxInt, "streams", func(s *Span) {
		f.String(&s.Stream, &s.Time)
		wire.Uint(f, &s.Readings, &s.Bytes)
		f.Int(&s.Min, &s.Max)
	})

	// The remaining fields are optional. Each is written if it or a later one is set.
	if f.More(h.contents > 0 || len(h.expired)+len(h.changed) > 0) {
		wire.Uint(f, &h.contents)
	}
	if f.More(len(h.expired)+len(h.changed) > 0) {
		horizonFields(f, &h.expired)
	}
	if f.More(len(h.changed) > 0) {
		wire.List(f, &h.changed, math.MaxInt, "tables", func(t *changedTable) { t.Fields(f) })
	}
	if f.More(h.hasChangeSizes()) {
		for i := range h.changed {
			wire.Uint(f, &h.changed[i].bytes)
		}
	}
}

// appendInts appends one integer for each element of a list, as a packed column.
func appendInts[T any](dst []byte, of []T, value func(i int, x *T) int64) []byte {
	v := make([]int64, len(of))
	for i := range of {
		v[i] = value(i, &of[i])
	}
	return pack.AppendInts(dst, v)
}

// encode returns the head and the body of the block in the row format. The head records how many bytes each stream
// takes. encode does not change the block, so others may read it concurrently.
func (b *block) encode() (h head, dst []byte, err error) {
	h = b.head()
	h.streams = slices.Clone(h.streams)

	dst = b.encodeEntries(make([]byte, 0, len(b.frames)+len(b.frames)/16+4096))
	dst = b.encodeBatches(dst)
	dst = wire.AppendRecord(dst, wire.RecordFunc(b.originsAndCertificates))

	dst = codec.AppendBytes(dst, b.frames)
	at := 0
	for _, m := range b.batches {
		if m.group < 0 {
			if info, err := wire.Info(b.frames[at : at+int(m.size)]); err == nil {
				h.addStreamBytes(info.Stream, int(m.size))
			}
			at += int(m.size)
		}
	}

	dst = binary.AppendUvarint(dst, uint64(len(b.groups)))
	var e wire.Encoder
	for _, g := range b.groups {
		pieces, err := encodeRows(&e, nil, g.rows)
		if err != nil {
			return h, nil, err
		}
		dst = binary.AppendUvarint(dst, uint64(len(pieces)))
		for _, p := range pieces {
			dst = codec.AppendBytes(dst, p)
			h.addStreamBytes(g.rows.Schema.Name, len(p))
		}
	}

	// The format has a list of uncompressed tables here, which is always written empty.
	dst = binary.AppendUvarint(dst, 0)
	if len(b.tables)+len(b.frontiers.marks) > 0 {
		dst = binary.AppendUvarint(dst, uint64(len(b.tables)))
	}
	for _, t := range b.tables {
		before := len(dst)
		dst = t.encode(dst)
		if b.changeSizes && !t.isReplacement() {
			h.changesOf(t.name).bytes += len(dst) - before
		}
	}

	if len(b.frontiers.marks) > 0 {
		dst = b.encodeFrontiers(dst)
	}
	return h, dst, nil
}

// addStreamBytes adds to the stored size of a stream.
func (h *head) addStreamBytes(stream string, bytes int) {
	for i := range h.streams {
		if h.streams[i].Stream == stream {
			h.streams[i].Bytes += bytes
		}
	}
}

// encodeRows appends rows to out as one frame, or as several if they are too many for one.
func encodeRows(e *wire.Encoder, out [][]byte, rows *column.Batch) ([][]byte, error) {
	frame, err := e.Encode(nil, rows)
	switch {
	case err == nil:
		return append(out, frame), nil
	case rows.Len < 2:
		return nil, err
	}
	if out, err = encodeRows(e, out, rows.Slice(0, rows.Len/2)); err != nil {
		return nil, err
	}
	return encodeRows(e, out, rows.Slice(rows.Len/2, rows.Len))
}

// encodeEntries appends the entries column by column. Index and time are stored as differences from the previous entry.
func (b *block) encodeEntries(dst []byte) []byte {
	dst = binary.AppendUvarint(dst, uint64(len(b.entries)))

	before := entryMark{index: b.first(), time: b.entries[0].time}
	last := before
	dst = appendInts(dst, b.entries, func(_ int, e *entryMark) int64 { d := e.index - last.index; last = *e; return int64(d) })
	last = before
	dst = appendInts(dst, b.entries, func(_ int, e *entryMark) int64 { d := e.time - last.time; last = *e; return d })

	dst = appendInts(dst, b.entries, func(_ int, e *entryMark) int64 { return e.clock - e.time })
	dst = appendInts(dst, b.entries, func(_ int, e *entryMark) int64 { return int64(e.batches) })
	return appendInts(dst, b.entries, func(_ int, e *entryMark) int64 { return int64(e.certified) })
}

// These are the bits in the stored flags of a batch.
const (
	isReplayed = 1 << iota
	hasReceived
)

// encodeBatches appends the batch marks column by column.
func (b *block) encodeBatches(dst []byte) []byte {
	dst = binary.AppendUvarint(dst, uint64(len(b.batches)))
	dst = appendInts(dst, b.batches, func(_ int, m *batchMark) int64 { return int64(m.group) })
	dst = appendInts(dst, b.batches, func(_ int, m *batchMark) int64 { return int64(m.size) })
	dst = appendInts(dst, b.batches, func(_ int, m *batchMark) int64 { return int64(m.origin) })

	// An agent numbers its batches consecutively, so seq is stored as the difference from the expected number. next
	// holds that number for each origin. Its indexes are shifted by one, because a batch without an origin has -1.
	next := make([]uint64, len(b.origins)+1)
	dst = appendInts(dst, b.batches, func(_ int, m *batchMark) int64 {
		d := m.seq - next[m.origin+1]
		next[m.origin+1] = m.seq + 1
		return int64(d)
	})

	dst = appendInts(dst, b.batches, func(_ int, m *batchMark) int64 { return int64(m.first) })
	var received []int64
	dst = appendInts(dst, b.batches, func(_ int, m *batchMark) (flags int64) {
		if m.replayed {
			flags = isReplayed
		}
		if m.received != 0 {
			received = append(received, m.received)
			flags = flags | hasReceived
		}
		return flags
	})
	return pack.AppendInts(binary.AppendUvarint(dst, uint64(len(received))), received)
}

// originsAndCertificates encodes or decodes b.origins and b.certified.
func (b *block) originsAndCertificates(f *wire.Fields) {
	wire.List(f, &b.origins, math.MaxInt, "origins", func(o *engine.Origin) {
		f.String(&o.Agent)
		wire.Uint(f, &o.Epoch)
	})

	last := map[string]engine.Certified{}
	behind := behindCodec{f: f, reading: b.certified == nil, deltas: b.deltas, numbers: map[string]int{}}
	wire.List(f, &b.certified, math.MaxInt, "certificates", func(c *engine.Certified) {
		f.String(&c.Stream)
		was, known := last[c.Stream]
		f.Delta(&c.LowWater, was.LowWater)
		f.Signed(&c.AgentsComplete, &c.AgentsExpected)
		behind.pass(c, was.Behind, known)
		last[c.Stream] = *c
	})

	// The two differ only after decoding. Encoding must not write to b, which others may be reading.
	if behind.deltas != b.deltas {
		b.deltas = true
	}
}

// readInts reads n integers that appendInts wrote.
func readInts(r *codec.Reader, n int) []int64 {
	if n > math.MaxInt32 || r.Err() != nil {
		r.Fail("%d numbers", n)
		return nil
	}
	v := make([]int64, n)
	r.Unpack(func(b []byte) ([]byte, error) { return pack.Ints(b, v) })
	return v
}

// maxMarks bounds the entries and batches of a block that is read.
const maxMarks = 1 << 24

// readCount reads the length of a list, and fails r if it exceeds maxMarks.
func readCount(r *codec.Reader) int {
	n := r.Uvarint()
	if n > maxMarks {
		r.Fail("%d entries or batches", n)
		return 0
	}
	return int(n)
}

func decodeBlock(body []byte) (*block, error) { return (&Ask{}).decodeBlock(body) }

// decodeBlock decodes the body of a row block. The rows of groups and frames stay encoded until a reader needs them.
// The caller must call applyHead, because the indexes and times of the entries are relative.
func (a *Ask) decodeBlock(body []byte) (*block, error) {
	r := codec.NewReader(body, "history")
	b := &block{}
	b.decodeEntries(r)
	b.decodeBatches(r)
	r.Unpack(func(src []byte) ([]byte, error) {
		return wire.ReadPart(src, "history", wire.RecordFunc(b.originsAndCertificates))
	})

	// Undo the difference encoding of the sequence numbers.
	next := make([]uint64, len(b.origins)+1)
	for i := range b.batches {
		m := &b.batches[i]
		if int(m.origin) >= len(b.origins) || m.origin < -1 {
			return nil, fmt.Errorf("history: %w: origin %d of %d", codec.ErrCorrupt, m.origin, len(b.origins))
		}
		m.seq += next[m.origin+1]
		next[m.origin+1] = m.seq + 1
	}

	b.frames = r.Bytes()
	for range r.Count() {
		frames := r.Count()
		from := len(body) - r.Left()
		for range frames {
			r.Bytes()
		}
		if r.Err() != nil {
			return nil, r.Err()
		}
		b.groups = append(b.groups, &group{frame: body[from : len(body)-r.Left()]})
	}

	// Uncompressed tables come first. The compressed tables and the frontiers after them are optional.
	for range r.Count() {
		t := tableMark{index: r.Uvarint(), name: r.String()}
		t.rows = r.Rows(r.Schema())
		b.tables = append(b.tables, t)
	}
	if r.Err() == nil && r.Left() > 0 {
		for range r.Count() {
			b.tables = append(b.tables, readTable(r))
		}
	}

	if a.noFrontiers {
		return b, r.Err()
	}
	if r.Err() == nil && r.Left() > 0 {
		b.decodeFrontiers(r)
	}
	return b, r.End()
}

func (b *block) decodeEntries(r *codec.Reader) {
	n := readCount(r)
	index := readInts(r, n)
	time := readInts(r, n)
	clock := readInts(r, n)
	batches := readInts(r, n)
	certified := readInts(r, n)
	if r.Err() != nil {
		return
	}

	b.entries = make([]entryMark, n)
	for i := range b.entries {
		b.entries[i] = entryMark{index: uint64(index[i]), time: time[i], batches: int(batches[i]), certified: int(certified[i])}
		if i > 0 {
			b.entries[i].index += b.entries[i-1].index
			b.entries[i].time += b.entries[i-1].time
		}
		b.entries[i].clock = clock[i] + b.entries[i].time
	}
}

// applyHead completes a decoded block from its head. In particular, it makes the indexes and times of the entries
// absolute.
func (b *block) applyHead(h *head) {
	b.changeSizes = h.hasChangeSizes()
	for i := range b.entries {
		b.entries[i].index += h.first
		b.entries[i].time += h.from
		b.entries[i].clock += h.from
	}
}

func (b *block) decodeBatches(r *codec.Reader) {
	n := readCount(r)
	groups := readInts(r, n)
	sizes := readInts(r, n)
	origins := readInts(r, n)
	seqs := readInts(r, n)
	firsts := readInts(r, n)
	flags := readInts(r, n)
	received := readInts(r, readCount(r))
	if r.Err() != nil {
		return
	}

	b.batches = make([]batchMark, n)
	for i := range b.batches {
		b.batches[i] = batchMark{
			group: int32(groups[i]), size: int32(sizes[i]),
			origin: int32(origins[i]), seq: uint64(seqs[i]), first: int32(firsts[i]),
			replayed: flags[i]&isReplayed != 0}
		if flags[i]&hasReceived != 0 {
			if len(received) == 0 {
				r.Fail("times of receipt end early")
				return
			}
			b.batches[i].received = received[0]
			received = received[1:]
		}
	}
}
