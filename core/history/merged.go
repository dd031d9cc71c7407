package history

import (
	"cmp"
	"math"
	"slices"
	"strings"

	"signalbox/engine"
	"signalbox/engine/column"
)

// This file speeds up the replay of history by giving the engine fewer and larger inputs. It does so in two ways:
//
//   - Merging turns the small batches of a stream into one batch. Their rows are first copied under a common schema,
//     which is called a union (see union.go). Consecutive rows of a union are a run, and become one batch.
//   - Combining turns consecutive entries into one input. An entry stays alone if combining could change which readings
//     count as late; see isolate.
//
// A certificate (engine.Certified) is the watermark of a stream. Groups and frames are explained at block.

// strideRows is the number of readings at which Merged stops combining further entries into one input.
const strideRows = 8 << 10

// Stride configures how Merged combines entries. It also tracks the watermarks, so one Stride must serve a whole
// replay.
type Stride struct {
	// Combine passes many entries as one input, with their last watermarks and frontiers. A reading that is more than
	// Lateness (µs) behind the watermark is still judged by the same watermark as on its arrival.
	Combine  bool
	Lateness int64
	// Alone reports whether the entry with this log time must not be combined with others. It may be nil.
	Alone func(time int64) bool
	// FrontiersFrom is the log time before which frontiers may be left out.
	FrontiersFrom int64

	streams []*strideStream
}

// strideStream is the state of one stream during a replay.
type strideStream struct {
	name string
	// certified is set once the stream has had a certificate. Until then, its watermark follows its readings.
	certified bool
	// watermark is an upper bound of the watermarks that queries have for the stream.
	watermark int64
	// open is the run that the stream's next batch may extend, or nil.
	open *mergedRun
}

// stream returns the state of a stream, and creates it if necessary.
func (s *Stride) stream(name string) *strideStream {
	for _, x := range s.streams {
		if x.name == name || strings.EqualFold(x.name, name) {
			return x
		}
	}
	s.streams = append(s.streams, &strideStream{name: name})
	return s.streams[len(s.streams)-1]
}

// Merged is like Entries, but merges the small batches of a stream into one, in log order. See
// engine.StreamBatch.Parts.
func (v *View) Merged(a Ask, s *Stride, use func(*engine.Input) error) error {
	m := &merger{stride: s, use: use}
	return v.replay(a, func(a Ask, x *blockRef, after uint64) error {
		return m.passBlock(v, a, x, Gap{after, a.entries().UpTo})
	})
}

// passBlock passes on the wanted entries of a block.
//
// Whether a reading may be late shows only once the event times are decoded, so a.WholeIfLate can take a second read.
// Late readings tend to recur, so the block after one that had some is read with all columns at once.
func (m *merger) passBlock(v *View, a Ask, x *blockRef, wanted Gap) error {
	s := m.stride
	a.noFrontiers = x.head.to < s.FrontiersFrom
	old := func(span Span) bool { return a.stream(span.Stream) && span.Min < x.head.to-s.Lateness }
	wholeIfLate := a.WholeIfLate && s.Combine && slices.ContainsFunc(x.head.streams, old)
	if wholeIfLate && m.late {
		a.Columns = nil
	}

	if err := m.open(v, &a, x); err != nil {
		return err
	}
	alone, err := m.isolate(wanted)
	if err != nil {
		return err
	}

	if wholeIfLate && m.late && a.Columns != nil {
		a.Columns = nil
		if err := m.open(v, &a, x); err != nil {
			return err
		}
	}
	return m.walk(wanted, alone)
}

// merger turns the entries of one block after another into inputs for use. It accumulates the next input in in, until
// emit passes it on.
type merger struct {
	*reader
	stride *Stride
	use    func(*engine.Input) error

	// groups is parallel to the groups of the current block.
	groups []mergedGroup
	// late is set if the block that isolate saw last may have a late reading.
	late bool

	in engine.Input
	// runs lists the merged batches of in. Its spare capacity holds runs for reuse.
	runs []*mergedRun
	// count is the number of readings in the input.
	count int
	// latest is indexed by stream and origin. It holds 1 plus the index of their frontier in in.Frontiers, or 0 if they
	// have none.
	latest []int32
}

// mergedGroup is a group of the current block, with its place in a union.
type mergedGroup struct {
	// source is nil if no batch of the group is asked for.
	*source
	stream *strideStream
	// united holds the rows of the whole union, in log order.
	united *column.Batch
	// times holds the event times of the group's rows. It is nil if they have no time column.
	times []int64
	// forgotten marks the rows that a tombstone may match. It is nil if there are none.
	forgotten []bool
}

// mergedRun is a range of consecutive rows of a union, which becomes one batch of the next input.
type mergedRun struct {
	batch    int // index in merger.in.Batches
	united   *column.Batch
	from, to int
	parts    []engine.Part
	rows     part
}

// open makes x the current block. It decodes the wanted groups, and combines them into unions.
func (m *merger) open(v *View, a *Ask, x *blockRef) (err error) {
	if m.reader, err = v.reader(a, x); err != nil {
		return err
	}

	var list unions
	wanted := m.block.wantedGroups(m.ask)
	m.groups = make([]mergedGroup, len(m.block.groups))
	for i, g := range m.block.groups {
		if !wanted[i] {
			continue
		}
		if err := g.load(&m.decode, m.ask.Columns); err != nil {
			return err
		}
		m.groups[i] = mergedGroup{source: list.add(g.rows), stream: m.stride.stream(g.stream()),
			forgotten: forgottenRows(m.forgotten, 0, &engine.StreamBatch{Rows: g.rows})}
		if t := g.rows.Schema.Time; t >= 0 {
			m.groups[i].times = g.rows.Cols[t].I64
		}
	}

	for i := range m.block.batches {
		if b := &m.block.batches[i]; b.group >= 0 && m.groups[b.group].source != nil {
			m.groups[b.group].place(b, int(b.size))
		}
	}

	for _, u := range list {
		united := u.batch(m.ask)
		for i := range m.groups {
			if g := &m.groups[i]; g.source != nil && g.union == u {
				g.united = united
			}
		}
	}

	m.latest = make([]int32, len(m.block.origins)*len(m.block.frontiers.streams))
	return nil
}

// batch returns the rows of the union with the columns that a asks for, and with the event time.
func (u *union) batch(a *Ask) *column.Batch {
	if len(u.sources) == 1 {
		return u.sources[0].rows
	}
	b := &column.Batch{Schema: u.schema, Cols: make([]*column.Column, len(u.schema.Fields)), Len: u.rows}
	for i, f := range u.schema.Fields {
		if i == u.schema.Time || a.column(f) {
			b.Cols[i] = u.column(i)
		}
	}
	return b
}

// walk passes on the wanted entries of the current block, combining those that need not stay alone.
func (m *merger) walk(wanted Gap, alone []bool) (err error) {
	b := m.block
	marks := b.batches
	certified := b.certified
	frontiers := b.frontiers.marks
	tables := b.tables
	for i := range b.entries {
		e := &b.entries[i]
		if e.index > wanted.UpTo {
			return cmp.Or(m.emit(), errEnough)
		}

		// End the accumulated input if this entry must not join it.
		alone[i] = alone[i] || (m.stride.Alone != nil && m.stride.Alone(e.time))
		newTable := (m.ask.Tables != nil || m.ask.SplitAtTables) && len(tables) > 0 && tables[0].index <= e.index
		afterAlone := i > 0 && alone[i-1]
		if alone[i] || afterAlone || newTable || m.count >= strideRows {
			if err := m.emit(); err != nil {
				return err
			}
		}

		if tables, err = passTables(tables, Gap{wanted.After, e.index}, m.ask.Tables); err != nil {
			return err
		}

		m.index = e.index
		for k := range e.batches {
			if err := m.add(&marks[k], wanted.holds(e.index)); err != nil {
				return err
			}
		}
		if wanted.holds(e.index) {
			m.advance(e, certified[:e.certified], frontiers[:e.frontiers])
		}

		marks = marks[e.batches:]
		certified = certified[e.certified:]
		frontiers = frontiers[e.frontiers:]
	}
	return m.emit()
}

// isolate reports for each entry of the block whether it must not be combined with others. A query judges a reading by
// the watermark of one or two entries earlier. Therefore an entry that may have a late reading stays alone, and so does
// the entry before it. isolate also sets m.late.
func (m *merger) isolate(wanted Gap) ([]bool, error) {
	b := m.block
	alone := slices.Repeat([]bool{!m.stride.Combine}, len(b.entries))
	if !m.stride.Combine {
		return alone, nil
	}
	m.late = false

	// A second reader looks ahead at the event times, without moving the merger's own reader.
	ask := Ask{Streams: m.ask.Streams, Columns: []string{}}
	ahead := &reader{block: b, ask: &ask, nextRow: make([]int, len(b.groups))}
	marks := b.batches
	certified := b.certified
	for i, e := range b.entries {
		// The entry after the last one is unknown, and may have a late reading.
		critical := i == len(b.entries)-1 || e.index == wanted.UpTo
		for k := range e.batches {
			late, err := m.mayBeLate(ahead, &marks[k], wanted.holds(e.index))
			if err != nil {
				return nil, err
			}
			critical = critical || late
			m.late = m.late || late
		}

		for _, c := range certified[:e.certified] {
			if s := m.stride.stream(c.Stream); wanted.holds(e.index) && m.ask.stream(c.Stream) {
				// The first certificate is critical, and so is a lower watermark, which means that the clock was set
				// back.
				critical = critical || !s.certified || c.LowWater < s.watermark
				s.certified = true
				s.watermark = max(s.watermark, c.LowWater)
			}
		}

		if critical {
			alone[max(0, i-1)] = true
			alone[i] = true
		}
		marks = marks[e.batches:]
		certified = certified[e.certified:]
	}
	return alone, nil
}

// mayBeLate reports whether a batch may have a late reading, or must stay in its own entry for another reason. It moves
// r past the batch, and reads only the event times.
func (m *merger) mayBeLate(r *reader, b *batchMark, wanted bool) (bool, error) {
	var s *strideStream
	lo, hi := int64(math.MaxInt64), int64(math.MinInt64)
	switch {
	case !wanted || m.skips(b):
		r.skip(b)
		return false, nil
	case b.group < 0:
		x, err := r.batch(b, 0)
		if x == nil {
			return false, err
		}
		s = m.stride.stream(x.Stream)
		lo, hi = timesOf(x.Rows)
	default:
		g := &m.groups[b.group]
		s = g.stream
		if g.times == nil {
			return true, nil
		}
		for _, t := range g.times[r.nextRow[b.group]:][:b.size] {
			lo, hi = min(lo, t), max(hi, t)
		}
		r.skip(b)
	}

	if b.received != 0 {
		lo = min(lo, column.FloorMicros(b.received))
	}
	late := lo < s.watermark-m.stride.Lateness
	if !s.certified {
		s.watermark = max(s.watermark, hi)
	}

	// Without an origin, row IDs derive from the entry, so the entry must not be combined.
	return late || b.origin < 0, nil
}

// skips reports whether a batch is left out, because its group is not asked for or because it is imported.
func (m *merger) skips(b *batchMark) bool {
	return (b.group >= 0 && m.groups[b.group].source == nil) || m.ask.skips(m.block, b)
}

func imported(o *engine.Origin) bool { return (&engine.StreamBatch{Origin: *o}).Imported() }

// skip moves the reader past a batch without decoding it.
func (r *reader) skip(b *batchMark) {
	if b.group < 0 {
		r.frameOffset += int(b.size)
	} else {
		r.nextRow[b.group] += int(b.size)
	}
}

// add adds a batch to the next input if it is wanted, and moves the reader past it.
func (m *merger) add(b *batchMark, wanted bool) error {
	switch {
	case !wanted || m.skips(b):
	case m.mergeable(b):
		m.merge(b)
	default:
		x, err := m.batch(b, len(m.in.Batches))
		if x != nil {
			m.stride.stream(x.Stream).open = nil
			m.in.Batches = appendSurvivors(m.in.Batches, x, survivingRows(m.forgotten, m.index, x))
			m.count += x.Rows.Len
		}
		return err
	}
	m.skip(b)
	return nil
}

// mergeable reports whether a batch can be merged with others. It must be a small batch from an agent, without readings
// that may be forgotten or whose event time the engine replaces.
func (m *merger) mergeable(b *batchMark) bool {
	if b.group < 0 || b.origin < 0 || m.block.origins[b.origin].Agent == "" {
		return false
	}

	g := &m.groups[b.group]
	from := m.nextRow[b.group]
	if g.forgotten != nil && slices.Contains(g.forgotten[from:][:b.size], true) {
		return false
	}
	return b.received == 0 || slices.Max(g.times[from:][:b.size]) <= latestEvent(column.FloorMicros(b.received))
}

// merge appends a batch to the open run of its stream, or begins a new run if the batch does not continue that one.
func (m *merger) merge(b *batchMark) {
	g := &m.groups[b.group]
	at := int(g.at[m.nextRow[b.group]])
	origin := m.block.origins[b.origin]
	origin.Seq = b.seq

	r := g.stream.open
	alike := func(x *engine.StreamBatch) bool { return x.Replayed == b.replayed && x.Imported() == imported(&origin) }
	if adjacent := r != nil && r.united == g.united && r.to == at; !adjacent || !alike(&m.in.Batches[r.batch]) {
		// Begin a new run. It reuses the buffers of an earlier one if the spare capacity of m.runs has one.
		m.runs = slices.Grow(m.runs, 1)[:len(m.runs)+1]
		if m.runs[len(m.runs)-1] == nil {
			m.runs[len(m.runs)-1] = &mergedRun{}
		}
		r = m.runs[len(m.runs)-1]
		*r = mergedRun{batch: len(m.in.Batches), united: g.united, from: at, to: at, parts: r.parts[:0], rows: r.rows}
		g.stream.open = r
		m.in.Batches = append(m.in.Batches,
			engine.StreamBatch{Stream: g.united.Schema.Name, Origin: origin, First: int(b.first), Replayed: b.replayed})
	}

	r.to += int(b.size)
	r.parts = append(r.parts, engine.Part{To: r.to - r.from, Origin: origin, First: int(b.first)})
	m.count += int(b.size)
}

// advance copies the time, the watermarks and the frontiers of an entry into the next input, where they replace those
// of earlier entries.
func (m *merger) advance(e *entryMark, certified []engine.Certified, frontiers []frontierMark) {
	in := &m.in
	in.Index = e.index
	in.Time = e.time
	in.Clock = e.clock

	for _, c := range certified {
		older := func(x engine.Certified) bool { return x.Stream == c.Stream }
		in.Certified = append(slices.DeleteFunc(in.Certified, older), c)
	}

	for _, f := range frontiers {
		at := &m.latest[int(f.stream)*len(m.block.origins)+int(f.origin)]
		if *at == 0 {
			in.Frontiers = append(in.Frontiers, engine.Frontier{})
			*at = int32(len(in.Frontiers))
		}
		in.Frontiers[*at-1] = m.block.frontier(e, f)
	}
}

// emit passes the accumulated input to m.use, if there is one, and begins an empty input.
func (m *merger) emit() error {
	in := &m.in
	if in.Index == 0 {
		return nil
	}

	for _, r := range m.runs {
		in.Batches[r.batch].Rows = r.rows.of(r.united, r.from, r.to)
		in.Batches[r.batch].Parts = r.parts
	}
	if len(in.Frontiers) > 0 {
		clear(m.latest)
	}
	err := m.use(in)

	*in = engine.Input{Batches: in.Batches[:0], Certified: in.Certified[:0], Frontiers: in.Frontiers[:0]}
	m.runs = m.runs[:0]
	m.count = 0
	for _, s := range m.stride.streams {
		s.open = nil
	}
	return err
}
