package history

import (
	"errors"
	"math"
	"slices"
	"strings"

	"signalbox/edge/wire"
	"signalbox/engine"
	"signalbox/engine/column"
	"signalbox/engine/column/codec"
)

// Ask selects what a reader wants from a view.
type Ask struct {
	// Streams names the wanted streams. nil selects all.
	Streams []string
	// Columns names the wanted columns, and the others may be missing. nil selects all.
	Columns []string

	// Time names the column that From and To bound. If it is empty, nothing is left out by time.
	Time string
	// From and To are inclusive, in µs. They only serve to skip blocks, so readings outside them may be returned too.
	From, To int64

	// Only the entries after the index After, up to and including UpTo, are read. An UpTo of 0 means no limit.
	After uint64
	UpTo  uint64

	// Also selects stored columns in addition to Columns. It may be nil.
	Also func(column.Field) bool
	// Tables is called with the rows of a static table before the entries to which they apply. It may be nil. It does
	// not get changes of single rows: see View.TableVersions.
	Tables func(name string, rows *column.Batch)
	// Origins makes each batch come on its own, with its origin.
	Origins bool
	// Backwards returns the newest part first.
	Backwards bool
	// Needed reports whether a part must be read, given the event time (µs) of its newest reading. If it is nil, all
	// parts are read.
	Needed func(newest int64) bool
	// Skip reports whether Entries and Merged leave out the block with this Block.UpTo. It may be nil.
	Skip func(upTo uint64) bool
	// SkipImported makes Entries and Merged leave out imported readings.
	SkipImported bool
	// WholeIfLate makes Merged return all columns of a reading that may be late, because $late shows whole readings.
	WholeIfLate bool
	// SplitAtTables keeps Merged from combining entries across a version of a static table, as Tables does.
	SplitAtTables bool

	// noFrontiers is set if the frontiers need not be decoded.
	noFrontiers bool
}

// wants reports whether the block with this head can have readings that a asks for.
func (a *Ask) wants(h *head) bool {
	return slices.ContainsFunc(h.streams, func(s Span) bool {
		if !a.stream(s.Stream) {
			return false
		}
		if timed := a.Time != "" && strings.EqualFold(s.Time, a.Time); !timed {
			return true
		}

		overlaps := s.Max >= a.From && s.Min <= a.To
		return overlaps && (a.Needed == nil || a.Needed(s.Max))
	})
}

func (a *Ask) stream(name string) bool {
	return a.Streams == nil || slices.ContainsFunc(a.Streams, func(s string) bool { return strings.EqualFold(s, name) })
}

func (a *Ask) column(f column.Field) bool {
	named := slices.ContainsFunc(a.Columns, func(name string) bool { return strings.EqualFold(name, f.Name) })
	return a.Columns == nil || named || (a.Also != nil && a.Also(f))
}

// skips reports whether a leaves out a batch of b because it is imported.
func (a *Ask) skips(b *block, m *batchMark) bool {
	return a.SkipImported && m.origin >= 0 && imported(&b.origins[m.origin])
}

// wantedGroups reports for each group whether it has a batch that a asks for.
func (b *block) wantedGroups(a *Ask) []bool {
	wanted := make([]bool, len(b.groups))
	for i := range b.batches {
		if m := &b.batches[i]; m.group >= 0 && !wanted[m.group] {
			wanted[m.group] = !a.skips(b, m)
		}
	}
	for i, g := range b.groups {
		wanted[i] = wanted[i] && a.stream(g.stream())
	}
	return wanted
}

// errEnough ends a walk over the blocks early. It is not a failure.
var errEnough = errors.New("history: enough")

// Rows calls use with the readings that a asks for, in log order unless a.Backwards is set. A batch is valid until use
// returns.
func (v *View) Rows(a Ask, use func(*engine.StreamBatch) error) error {
	return v.eachBlock(&a, func(x *blockRef, after uint64) error {
		if !a.wants(&x.head) {
			return nil
		}
		return v.batches(&a, x, after, use)
	})
}

// batches calls use with the readings of one block, skipping the entries up to the index after.
func (v *View) batches(a *Ask, x *blockRef, after uint64, use func(*engine.StreamBatch) error) error {
	r, err := v.reader(a, x)
	if err != nil {
		return err
	}

	wanted := Gap{after, a.entries().UpTo}
	marks := r.block.batches
	if a.Backwards {
		return r.backwards(wanted, use)
	}

	for _, e := range r.block.entries {
		r.index = e.index
		for i := range e.batches {
			if err := r.take(&marks[i], wanted.holds(e.index), use); err != nil {
				return err
			}
		}
		marks = marks[e.batches:]
	}
	return r.flush(use)
}

// backwards calls use with the wanted batches of the block, last batch first.
func (r *reader) backwards(wanted Gap, use func(*engine.StreamBatch) error) error {
	move := func(m *batchMark, direction int) {
		if m.group < 0 {
			r.frameOffset += direction * int(m.size)
		} else {
			r.nextRow[m.group] += direction * int(m.size)
		}
	}

	// Move to the end of the block.
	marks := r.block.batches
	for i := range marks {
		move(&marks[i], 1)
	}

	for _, e := range slices.Backward(r.block.entries) {
		r.index = e.index
		for range e.batches {
			m := &marks[len(marks)-1]
			move(m, -1)
			if err := r.take(m, wanted.holds(e.index), use); err != nil {
				return err
			}
			move(m, -1) // take has advanced past the batch again
			marks = marks[:len(marks)-1]
		}
	}
	return r.flush(use)
}

// Entries calls use with the engine's input, entry by entry. An input is valid until use returns.
func (v *View) Entries(a Ask, use func(*engine.Input) error) error {
	return v.replay(a, func(a Ask, x *blockRef, after uint64) error {
		r, err := v.reader(&a, x)
		if err != nil {
			return err
		}

		b := r.block
		var in engine.Input
		var frontiers []engine.Frontier
		// These are the positions of the current entry in the lists of the block.
		batch := 0
		certified := 0
		frontier := 0
		tables := b.tables
		for _, e := range b.entries {
			if a.UpTo != 0 && e.index > a.UpTo {
				return errEnough
			}
			if tables, err = passTables(tables, Gap{after, e.index}, a.Tables); err != nil {
				return err
			}

			in = engine.Input{Index: e.index, Time: e.time, Clock: e.clock,
				Batches: in.Batches[:0], Certified: b.certified[certified : certified+e.certified]}
			certified += e.certified
			frontiers = b.appendFrontiers(frontiers[:0], &e, frontier)
			in.Frontiers = frontiers
			frontier = frontier + e.frontiers

			r.index = e.index
			for k := range e.batches {
				x, err := r.batch(&b.batches[batch], k)
				if err != nil {
					return err
				}
				batch++
				if x != nil {
					in.Batches = appendSurvivors(in.Batches, x, survivingRows(r.forgotten, r.index, x))
				}
			}

			if e.index > after {
				if err := use(&in); err != nil {
					return err
				}
			}
		}
		return nil
	})
}

// replay visits the blocks in log order, and passes on the versions of static tables that lie before or between them.
func (v *View) replay(a Ask, visit func(a Ask, x *blockRef, after uint64) error) error {
	if a.Tables != nil {
		if err := v.tablesAt(a.After, a.Tables); err != nil {
			return err
		}
	}

	// Without a time range, every hole among the entries fails the replay.
	a.Time = ""
	carried := v.absentTables()
	err := v.eachBlock(&a, func(x *blockRef, after uint64) (err error) {
		if carried, err = passTables(carried, Gap{after, x.head.after}, a.Tables); err != nil {
			return err
		}
		if a.Skip != nil && a.Skip(min(x.head.last, a.entries().UpTo)) {
			return nil
		}
		return visit(a, x, after)
	})

	if errors.Is(err, errEnough) {
		return nil
	}
	return err
}

// reader returns a reader at the beginning of a block. If tombstones apply to the block, it also decodes the columns
// that they need.
func (v *View) reader(a *Ask, x *blockRef) (r *reader, err error) {
	r = &reader{forgotten: v.tombstones(x), singleStream: len(x.head.streams) == 1 && a.stream(x.head.streams[0].Stream)}
	r.ask = a.withKeys(r.forgotten)
	r.decode.Decoder.Also = a.Also
	if r.block, err = v.block(x, r.ask); err == nil {
		r.nextRow = make([]int, len(r.block.groups))
	}
	return r, err
}

// reader walks through the batches of a block.
type reader struct {
	block *block
	ask   *Ask
	// forgotten holds the tombstones that apply to the block.
	forgotten []Forgotten
	// singleStream is set if the block has only one stream, which is wanted, so that no frame needs to be checked.
	singleStream bool

	// The position of the reader consists of the index of the current entry, the offset of the next frame in
	// block.frames, and the next row of each group.
	index       uint64
	frameOffset int
	nextRow     []int

	// run holds the rows that take has collected and flush has not passed on yet.
	run run

	decode wire.Readings
	// bufs and parts are reusable memory, indexed by the position of a batch in its entry.
	bufs  []*wire.FrameBuffer
	parts []*part
}

// run is a range of consecutive rows of a group that are passed on as one batch.
type run struct {
	group    int32
	from, to int
}

// take moves past a batch and, if it is wanted, passes its rows to use. Where batches need not be told apart, it
// collects adjacent rows of a group in r.run instead, so the caller must end with flush.
func (r *reader) take(m *batchMark, wanted bool, use func(*engine.StreamBatch) error) error {
	combinable := m.group >= 0 && m.received == 0 && !r.ask.Origins
	if combinable && r.forgotten == nil {
		from := r.nextRow[m.group]
		r.nextRow[m.group] += int(m.size)
		g := r.block.groups[m.group]
		switch {
		case !wanted || !r.ask.stream(g.stream()):
			return nil
		case r.run.to > r.run.from && r.run.group == m.group && r.run.to == from:
			r.run.to += int(m.size)
			return nil
		}

		err := r.flush(use)
		r.run = run{m.group, from, from + int(m.size)}
		return err
	}

	if err := r.flush(use); err != nil {
		return err
	}
	x, err := r.batch(m, 0)
	if err != nil || x == nil || !wanted {
		return err
	}

	left := survivingRows(r.forgotten, r.index, x)
	if left == nil {
		return use(x)
	}
	runs := appendSurvivors(nil, x, left)
	if r.ask.Backwards {
		slices.Reverse(runs)
	}
	for _, run := range runs {
		if err := use(&run); err != nil {
			return err
		}
	}
	return nil
}

// flush passes the rows that take has collected to use.
func (r *reader) flush(use func(*engine.StreamBatch) error) error {
	if r.run.to == r.run.from {
		return nil
	}
	rows, err := r.rows(r.run, 0)
	r.run = run{}
	if err != nil {
		return err
	}
	return use(&engine.StreamBatch{Stream: rows.Schema.Name, Rows: rows})
}

// batch decodes the next batch and moves past it. It returns nil if the batch is not wanted. k selects the
// buffer to use: batches with different k, such as those of one entry, stay valid at the same time.
func (r *reader) batch(m *batchMark, k int) (*engine.StreamBatch, error) {
	if r.ask.skips(r.block, m) {
		r.skip(m)
		return nil, nil
	}

	x := &engine.StreamBatch{First: int(m.first), Received: m.received, Replayed: m.replayed}
	if m.origin >= 0 {
		x.Origin = r.block.origins[m.origin]
		x.Origin.Seq = m.seq
	}

	var err error
	if m.group >= 0 {
		from := r.nextRow[m.group]
		r.nextRow[m.group] += int(m.size)
		if !r.ask.stream(r.block.groups[m.group].stream()) {
			return nil, nil
		}
		x.Rows, err = r.rows(run{m.group, from, from + int(m.size)}, k)
	} else {
		frame := r.block.frames[r.frameOffset : r.frameOffset+int(m.size)]
		r.frameOffset += int(m.size)
		if r.ask.Streams != nil && !r.singleStream {
			if info, err := wire.Info(frame); err != nil || !r.ask.stream(info.Stream) {
				return nil, err
			}
		}

		for len(r.bufs) <= k {
			r.bufs = append(r.bufs, &wire.FrameBuffer{})
		}
		x.Rows, err = r.decode.Frame(frame, r.bufs[k], r.ask.Columns)
	}
	if err != nil {
		return nil, err
	}

	x.Stream = x.Rows.Schema.Name
	return x, nil
}

// rows returns a range of rows of a group, without copying them. k selects the buffer, as in batch.
func (r *reader) rows(x run, k int) (*column.Batch, error) {
	g := r.block.groups[x.group]
	if err := g.load(&r.decode, r.ask.Columns); err != nil {
		return nil, err
	}
	if x.from == 0 && x.to == g.rows.Len {
		return g.rows, nil
	}
	for len(r.parts) <= k {
		r.parts = append(r.parts, &part{})
	}
	return r.parts[k].of(g.rows, x.from, x.to), nil
}

// part is reusable memory for presenting a range of rows as a batch of its own.
type part struct {
	batch column.Batch
	cols  []column.Column
}

// of returns the rows of b in the range [from, to). The result shares its values with b, and is valid until the next
// call.
func (p *part) of(b *column.Batch, from, to int) *column.Batch {
	if len(p.cols) < len(b.Cols) {
		p.cols = make([]column.Column, len(b.Cols))
	}

	p.batch = column.Batch{Schema: b.Schema, Cols: p.batch.Cols[:0], Len: to - from}
	for i, c := range b.Cols {
		if c == nil {
			p.batch.Cols = append(p.batch.Cols, nil)
			continue
		}

		out := &p.cols[i]
		nulls := p.cols[i].Nulls
		*out = column.Column{Type: c.Type, Dict: c.Dict}
		switch c.Type.Kind.Storage() {
		case column.StoreI64:
			out.I64 = c.I64[from:to:to]
		case column.StoreF64:
			out.F64 = c.F64[from:to:to]
		case column.StoreDict:
			out.Codes = c.Codes[from:to:to]
		case column.StoreDec:
			out.Dec = c.Dec[from:to:to]
		case column.StoreAny:
			out.Any = c.Any[from:to:to]
		}
		out.SetLen(to - from)

		if hasNulls(c, from, to) {
			out.Nulls = appendBits(nulls[:0], c.Nulls, from, to)
		}
		p.batch.Cols = append(p.batch.Cols, out)
	}
	return &p.batch
}

// appendBits appends the bits [from, to) of a bitmap as a bitmap of their own. In both, missing words count as 0.
func appendBits(dst, bitmap []uint64, from, to int) []uint64 {
	for at := from; at < to && at/64 < len(bitmap); at += 64 {
		word := bitmap[at/64] >> (at % 64)
		if next := at/64 + 1; next < len(bitmap) {
			word |= bitmap[next] << (64 - at%64)
		}
		if to-at < 64 {
			word &= 1<<(to-at) - 1
		}
		dst = append(dst, word)
	}
	return dst
}

// hasNulls reports whether the rows [from, to) of c may have NULLs. It checks only the words of the mask that cover
// them, because the column may be very long.
func hasNulls(c *column.Column, from, to int) bool {
	words := c.Nulls[min(len(c.Nulls), from/64):min(len(c.Nulls), (to+63)/64)]
	return slices.ContainsFunc(words, func(w uint64) bool { return w != 0 })
}

// stream returns the name of the group's stream without decoding its rows, or "" if its frame is invalid.
func (g *group) stream() string {
	if g.rows != nil {
		return g.rows.Schema.Name
	}
	if g.name != "" {
		return g.name
	}

	info, err := wire.Info(codec.NewReader(g.frame, "history").Bytes())
	if err != nil {
		return ""
	}
	// This write needs no lock, because a block that was read from disk has only one reader.
	g.name = info.Stream
	return g.name
}

// load decodes the rows of a group that was read from the disk.
func (g *group) load(d *wire.Readings, columns []string) error {
	if g.rows != nil {
		return nil
	}

	r := codec.NewReader(g.frame, "history")
	for r.Left() > 0 && r.Err() == nil {
		rows, err := d.Frame(r.Bytes(), &wire.FrameBuffer{}, columns)
		if err != nil {
			return err
		}
		if g.rows == nil {
			g.rows = rows
			continue
		}

		// The group was too large for one frame.
		joined := &column.Batch{Schema: rows.Schema, Cols: make([]*column.Column, len(rows.Cols))}
		for i, c := range g.rows.Cols {
			if c != nil {
				joined.Cols[i] = column.New(c.Type, 0)
			}
		}
		joined.Extend(g.rows)
		joined.Extend(rows)
		g.rows = joined
	}
	return r.Err()
}

func (v *View) heads() (out []*head) {
	for x := range v.blocks() {
		out = append(out, &x.head)
	}
	return out
}

// Spans summarizes the readings of each stream, including how far back they go. Their Bytes include a proportional
// share of everything else that blocks hold, such as watermarks, but not the tableSpans.
func (v *View) Spans() (out []Span) {
	for _, h := range v.heads() {
		for _, s := range h.streams {
			at := slices.IndexFunc(out, func(x Span) bool { return strings.EqualFold(x.Stream, s.Stream) })
			if at < 0 {
				at = len(out)
				out = append(out, Span{Stream: s.Stream, Time: s.Time, Min: math.MaxInt64, Max: math.MinInt64, Oldest: h.from})
			}
			x := &out[at]
			x.Newest = h.to
			x.Readings = x.Readings + s.Readings
			x.Bytes = x.Bytes + s.Bytes
			x.Min = min(x.Min, s.Min)
			x.Max = max(x.Max, s.Max)
		}
	}

	// Scale the sizes so that they add up to the size on disk.
	var stored, columns int64
	for _, x := range v.stored {
		stored += x.size
	}
	for _, t := range v.tableSpans() {
		stored -= int64(t.Bytes)
	}
	for _, x := range out {
		columns += int64(x.Bytes)
	}
	for i := range out {
		out[i].Bytes = int(float64(out[i].Bytes) * float64(stored) / float64(max(columns, 1)))
	}
	return out
}
