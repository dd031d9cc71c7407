package history

import (
	"math"
	"slices"

	"signalbox/engine"
	"signalbox/engine/column"
	"signalbox/internal/lists"
)

// A frame with fewer than packRows rows is merged with others of its stream. Stored alone, its column names and strings
// would take more space than its readings.
const packRows = 256

// A block is full when it reaches any of these limits.
const (
	blockRows  = 1 << 15 // rows in one group
	blockBytes = 1 << 20 // see block.bytes
	// Ticks are entries too, so blockEntries also ends a block during a period without readings.
	blockEntries = 1 << 16
)

// block holds the engine's input for a range of log entries, in memory.
//
// The lists are flat and in log order: each entryMark says how many of the next batches, certificates and frontiers
// belong to it. The rows of a batch are either the next frame in frames, or the next rows of one of the groups.
//
// While a block is open, only Add writes to it, and it only appends to what readers can see. See frozen.
type block struct {
	entries   []entryMark
	batches   []batchMark
	certified []engine.Certified
	frontiers frontiers
	tables    []tableMark

	// origins holds the distinct senders. Only their Agent and Epoch are set.
	origins []engine.Origin
	// frames holds the large frames as they arrived, concatenated.
	frames []byte
	groups []*group
	// decoded is nil unless the block may be written directly as columns. See direct.go.
	decoded *decodedFrames

	// These four fields are stored in the head, which describes them.
	streams  []Span
	expired  []horizon
	complete bool
	after    uint64

	// bytes estimates the encoded size of the readings and frontiers, plus the memory of table changes.
	bytes int

	deltas      bool // see Store.UseDeltas
	changeSizes bool // see Store.RecordChangeSizes

	// Only the writer uses the remaining fields.
	originOf map[engine.Origin]int32  // index in origins
	agentOf  map[string]int32         // index in origins of the agent's newest origin
	streamOf map[string]int32         // index in frontiers.streams
	groupOf  map[*column.Schema]int32 // index in groups
	// waiting lists the groups whose pooled rows have not been copied yet. It is empty outside add.
	waiting []*group
}

// entryMark describes one log entry. Its batches, certificates and frontiers follow those of the previous entry in the
// lists of the block.
type entryMark struct {
	index       uint64
	time, clock int64 // µs, as in engine.Input

	// These are the numbers of batches, certificates and frontiers that the entry has.
	batches, certified int
	frontiers          int
}

// batchMark describes the rows of one stream from one batch. They are the next rows of a group, or the next frame.
type batchMark struct {
	// group is an index in block.groups, or -1 if the rows are a frame.
	group int32
	// size is the number of rows in the group, or the number of bytes of the frame.
	size int32

	// origin is an index in block.origins, or -1 if the batch has no origin.
	origin int32
	seq    uint64 // see engine.Origin.Seq
	first  int32  // see engine.StreamBatch.First

	// received is the time of receipt in ns. It is stored only if a reading has a later event time, which the engine
	// may replace by it. Otherwise it is 0.
	received int64
	replayed bool
}

// group holds the rows of many batches that have the same schema.
type group struct {
	// rows is nil in a group that was read from disk, until load decodes it.
	rows *column.Batch
	// name caches the name of the stream while rows is nil.
	name string
	// frame holds the encoded rows of a group that was read from disk, as one or more length-prefixed frames.
	frame []byte

	// pooled lists the rows that still have to be appended to rows. See notePooled.
	pooled []column.Range
}

// Span summarizes the readings of one stream in a block or in a view.
type Span struct {
	Stream string
	// Time names the column that Min and Max refer to. It is empty if the readings have no common time column.
	Time     string
	Readings int
	Bytes    int   // on disk
	Min, Max int64 // µs

	// Oldest and Newest are the log times at which the first and the last reading arrived, in µs. They are set only in
	// the spans of a view.
	Oldest, Newest int64
}

func newBlock() *block {
	return &block{originOf: map[engine.Origin]int32{}, groupOf: map[*column.Schema]int32{},
		agentOf: map[string]int32{}, streamOf: map[string]int32{}}
}

func (b *block) first() uint64 { return b.entries[0].index }
func (b *block) last() uint64  { return b.entries[len(b.entries)-1].index }

func (b *block) full() bool {
	return b.bytes >= blockBytes || len(b.entries) >= blockEntries ||
		slices.ContainsFunc(b.groups, func(g *group) bool { return g.rows.Len >= blockRows })
}

// add appends the engine's input for one entry. It copies what it keeps, because the caller owns the memory of in.
// frames[i] is in.Batches[i] as it arrived, or nil if that batch has no frame.
func (b *block) add(in *engine.Input, frames [][]byte) {
	e := entryMark{index: in.Index, time: in.Time, clock: in.Clock, certified: len(in.Certified), frontiers: len(in.Frontiers)}
	for i := range in.Certified {
		b.certify(&in.Certified[i])
	}

	for i := range in.Batches {
		if x := &in.Batches[i]; x.Range().Len() > 0 && x.Stream != engine.RejectedStream {
			b.batch(x, frames[i])
			e.batches++
		}
	}
	b.copyPooled()

	b.addFrontiers(in)
	b.entries = append(b.entries, e)
}

// certify appends a copy of a certificate. An unchanged list of lagging agents shares its memory with the previous
// certificate of the stream, which is how behindCodec recognizes it.
func (b *block) certify(c *engine.Certified) {
	x := *c
	x.Behind = slices.Clone(c.Behind)
	for _, old := range slices.Backward(b.certified) {
		if old.Stream == c.Stream {
			if slices.Equal(old.Behind, c.Behind) { // typical while an agent is unreachable
				x.Behind = old.Behind
			}
			break
		}
	}
	b.certified = append(b.certified, x)
}

// batch appends one batch, either as its frame or as rows of a group.
func (b *block) batch(x *engine.StreamBatch, frame []byte) {
	m := batchMark{group: -1, origin: -1, seq: x.Origin.Seq, first: int32(x.First), replayed: x.Replayed}
	if x.Origin != (engine.Origin{}) {
		m.origin = b.origin(engine.Origin{Agent: x.Origin.Agent, Epoch: x.Origin.Epoch})
	}

	rows := x.Range()
	schema := rows.Batch.Schema
	lo, hi := timesIn(rows)
	if received := column.FloorMicros(x.Received); x.Received != 0 && hi > received {
		// The engine may use the time of receipt as the event time, so the span must include it.
		m.received, lo = x.Received, min(lo, received)
	}

	if frame != nil && rows.Len() >= packRows {
		m.size = int32(len(frame))
		// A block that fills quickly gets its full capacity at once, to avoid further copies.
		if len(b.frames) > blockBytes/16 && cap(b.frames) < blockBytes {
			b.frames = slices.Grow(b.frames, blockBytes+len(frame)-len(b.frames))
		}
		b.frames = append(b.frames, frame...)
		b.bytes += len(frame)
		if b.decoded != nil {
			b.decoded.add(x.Rows, len(frame))
		}
	} else {
		m.group = b.group(schema)
		m.size = int32(rows.Len())
		if x.Rows == nil {
			b.notePooled(b.groups[m.group], rows)
		} else {
			// Copy the deferred rows first, so that the rows of a group stay in log order.
			b.copyPooled()
			b.extend(m.group, x.Rows)
		}
	}

	b.batches = append(lists.Reserve(b.batches, 1), m)
	b.addSpan(Span{Stream: x.Stream, Time: timeName(schema), Readings: rows.Len(), Min: lo, Max: hi})
}

// extend appends rows to a group.
func (b *block) extend(group int32, rows *column.Batch) {
	b.groups[group].rows.Reserve(rows.Len)
	b.groups[group].rows.Extend(rows)
	b.bytes += rows.Len * len(rows.Cols) // a value takes about one byte on disk
}

// notePooled defers the copying of pooled rows, so that those of a whole entry are copied at once. Pooled rows are a
// range of a batch that is shared with other agent batches; see engine.StreamBatch.Pooled.
func (b *block) notePooled(g *group, rows column.Range) {
	if len(g.pooled) == 0 {
		b.waiting = append(b.waiting, g)
	}
	g.pooled = column.AppendRange(g.pooled, rows)
	b.bytes += rows.Len() * len(rows.Batch.Cols)
}

// copyPooled copies the rows that notePooled has deferred.
func (b *block) copyPooled() {
	for _, g := range b.waiting {
		g.rows.Reserve(g.pooled[0].Len())
		g.rows.ExtendRanges(g.pooled)
		g.pooled = nil
	}
	b.waiting = b.waiting[:0]
}

// origin returns the index of o in b.origins, and adds o if it is new.
func (b *block) origin(o engine.Origin) int32 {
	// A lookup by agent name is cheaper than one by origin.
	if i, known := b.agentOf[o.Agent]; known && b.origins[i].Epoch == o.Epoch {
		return i
	}

	i, known := b.originOf[o]
	if !known {
		i = int32(len(b.origins))
		b.origins = append(b.origins, o)
		b.originOf[o] = i
		b.agentOf[o.Agent] = i
	}
	return i
}

// group returns the index of the group for a schema, and adds the group if it is new.
func (b *block) group(s *column.Schema) int32 {
	i, known := b.groupOf[s]
	if !known {
		i = int32(len(b.groups))
		b.groups = append(b.groups, &group{rows: column.NewBatch(s, 0)})
		b.groupOf[s] = i
	}
	return i
}

// addSpan merges x into the span of its stream.
func (b *block) addSpan(x Span) {
	i := slices.IndexFunc(b.streams, func(s Span) bool { return s.Stream == x.Stream })
	if i < 0 {
		i = len(b.streams)
		b.streams = append(b.streams, Span{Stream: x.Stream, Time: x.Time, Min: math.MaxInt64, Max: math.MinInt64})
	}

	s := &b.streams[i]
	s.Readings += x.Readings
	s.Min = min(s.Min, x.Min)
	s.Max = max(s.Max, x.Max)
	if x.Time == "" || x.Time != s.Time {
		// Without a common time column, no query can skip the block by time.
		s.Time, s.Min, s.Max = "", math.MinInt64, math.MaxInt64
	}
}

// timesOf returns the earliest and the latest event time of a batch.
func timesOf(b *column.Batch) (lo, hi int64) { return timesIn(column.Range{Batch: b, To: b.Len}) }

// timesIn returns the earliest and the latest event time of a range of rows. If no row has one, lo is greater than hi.
func timesIn(r column.Range) (lo, hi int64) {
	b := r.Batch
	lo, hi = math.MaxInt64, math.MinInt64
	t := b.Schema.Time
	if t < 0 {
		return lo, hi
	}

	c := b.Cols[t]
	for i, v := range c.I64[r.From:r.To] {
		if !c.IsNull(r.From + i) {
			lo, hi = min(lo, v), max(hi, v)
		}
	}
	return lo, hi
}

// frozen returns a snapshot of the block that can be read while the writer continues to append.
func (b *block) frozen() *block {
	out := *b
	out.originOf = nil
	out.groupOf = nil
	out.agentOf = nil
	out.streamOf = nil

	out.streams = slices.Clone(b.streams)
	out.groups = make([]*group, len(b.groups))
	for i, g := range b.groups {
		rows := g.rows.Frozen()
		for _, c := range rows.Cols {
			c.Nulls = slices.Clone(c.Nulls) // the writer still changes the last word of the mask
		}
		out.groups[i] = &group{rows: rows}
	}
	return &out
}
