package fsm

import (
	"bytes"
	"cmp"
	"encoding/binary"
	"fmt"
	"math"
	"slices"

	"signalbox/core/history"
	"signalbox/edge/wire"
	"signalbox/engine"
	"signalbox/engine/codec"
	"signalbox/engine/column"
	"signalbox/engine/errcode"
)

// A streaming table that is new, or that cannot continue with its state, learns its past: one node runs it over the readings that it
// keeps, up to a mark in the log, and uploads the state. From the mark on every node keeps what its engine is given (the tail). The change
// then gives the table that state, lets it run over the tail, and puts it in force: all in one entry, on every node alike.

// Learn is the past of the streaming tables of a change.
type Learn struct {
	Tables []string
	Mark   []byte // of the MarkItem up to which State goes
	State  Upload // an engine's snapshot
	Anew   bool   // they are declared as they were, and forget the past that they had
	Rows   Upload // older result rows, as AppendPiece writes them; without parts there are none
}

// MarkItem begins to keep what the engine is given. The next one ends that, so that a change with this mark is refused.
func MarkItem(mark []byte) Item { return Item{Kind: ItemMark, Data: mark} }

// Fields implements wire.Record.
func (l *Learn) Fields(f *wire.Fields) {
	f.Strings(&l.Tables)
	f.Bytes(&l.Mark)
	f.Bool(&l.Anew)
	l.State.Fields(f)
	l.Rows.Fields(f)
}

// MaxTailBytes bounds what is kept after a mark. It is the readings of the time that an upload takes.
const MaxTailBytes = 128 << 20

// tail is what the engine was given since a mark.
type tail struct {
	mark    string
	from    uint64 // the entry of the mark
	entries history.Tail
	over    bool          // it was too much: nobody can use it
	view    *history.View // of a capture
}

func (t *tail) add(index uint64, in *engine.Input, frames [][]byte) {
	if t.from == 0 { // the state goes up to the mark, with it
		t.from = index
		return
	}
	if !t.over {
		if t.entries.Add(in, frames); t.entries.Bytes() > MaxTailBytes {
			t.over, t.entries = true, history.Tail{}
		}
	}
}

// learn gives streaming tables their past, and returns the branch that has computed it. An entry of feature level 2
// has an empty job.
func (m *Machine) learn(p *engine.Plan, l *Learn, job *Job) (*engine.Engine, error) {
	s := m.st
	m.evicted = Pieces{}
	t := s.tail
	if t == nil || t.mark != string(l.Mark) || t.over {
		return nil, errcode.Errorf(errcode.Unavailable,
			"the backfill fell behind the live readings, or another one ran at the same time; try again")
	}
	s.tail = nil
	parts, err := s.raw(l.State)
	if err == nil && l.Rows.Parts > 0 {
		m.evicted.Full, err = s.raw(l.Rows) // older than what leaves the memory now
	}
	if err != nil {
		return nil, err
	}
	opt := m.opts.Engine
	opt.System, opt.Past, opt.Readings, opt.Evicted = nil, nil, nil, m.evicted.Add
	b, err := engine.Restore(bytes.NewReader(bytes.Join(parts, nil)), opt)
	if err != nil {
		return nil, err
	}
	holdDeletions := func(out *engine.Output, err error) error { // of rows that may have left memory before
		for i := 0; err == nil && i < len(out.Changes); i++ {
			if c := out.Changes[i]; job.Table(c.Table) != nil && slices.Contains(c.Deleted, true) {
				c = c.Filter(c.IsDeleted)
				m.evicted.Full = AppendPieces(m.evicted.All(), &c)
			}
		}
		return err
	}
	err = t.entries.View().Entries(history.Ask{Streams: b.Streams()}, func(in *engine.Input) error {
		return holdDeletions(b.Apply(in))
	})
	if err == nil && len(job.Tables) > 0 {
		err = cmp.Or(holdDeletions(p.Seed(b, l.Tables)), b.Exhausted())
	}
	if err != nil {
		return nil, fmt.Errorf("the new tables on the newest readings: %w", err)
	}
	return b, p.Learn(b, l.Tables)
}

// keepLearnt notes the rows that the sinks have to get, for an entry of feature level 2: first the older ones.
func (m *Machine) keepLearnt(p *engine.Plan) {
	s := m.st
	s.backfill = append(slices.Clip(s.backfill), m.evicted.All()...)
	m.evicted = Pieces{}
	for _, c := range p.Learnt() {
		s.backfill = AppendPieces(s.backfill, &c)
	}
}

// pieceRows is how many older rows go to the sinks with one entry.
const pieceRows = 4096

// AppendPieces cuts rows into pieces that are passed on one after the other.
func AppendPieces(to [][]byte, c *engine.Changes) [][]byte {
	var enc codec.RowEncoder
	for from := 0; from < c.Rows.Len; from += pieceRows {
		end := min(from+pieceRows, c.Rows.Len)
		d := codec.AppendSchema(codec.AppendString(nil, c.Table), c.Rows.Schema)
		d = enc.AppendRows(d, c.Rows.Slice(from, end))
		for i := from; i < end; i++ {
			d = binary.AppendUvarint(append(d, c.IDs[i][:]...), uint64(c.Revisions[i]))
			d = codec.AppendBool(d, c.Deleted != nil && c.Deleted[i])
		}
		to = append(to, d)
	}
	return to
}

// Pieces collects result rows that leave the memory of an engine, as Options.Evicted gives them.
type Pieces struct {
	open []engine.Changes
	Full [][]byte
}

// Add takes rows.
func (p *Pieces) Add(table string, rows *column.Batch, ids []engine.RowID, revisions []uint32) {
	i := slices.IndexFunc(p.open, func(c engine.Changes) bool { return c.Table == table })
	if i < 0 {
		i = len(p.open)
		p.open = append(p.open, engine.Changes{Table: table, Rows: column.NewBatch(rows.Schema, 0)})
	}
	c := &p.open[i]
	c.Rows.Extend(rows)
	c.IDs, c.Revisions = append(c.IDs, ids...), append(c.Revisions, revisions...)
	if c.Rows.Len >= pieceRows {
		p.Full = AppendPieces(p.Full, c)
		p.open = slices.Delete(p.open, i, i+1)
	}
}

// All are the pieces, the oldest rows first.
func (p *Pieces) All() [][]byte {
	for i := range p.open {
		p.Full = AppendPieces(p.Full, &p.open[i])
	}
	p.open = nil
	return p.Full
}

// withBackfill puts the next piece before the changes of an entry, without the rows that were emitted again since.
func (s *state) withBackfill(changes []engine.Changes) []engine.Changes {
	if len(s.backfill) == 0 {
		return changes
	}
	return append(s.nextBackfill(), changes...)
}

func (s *state) nextBackfill() []engine.Changes {
	all, err := readPiece(s.backfill[0])
	if s.backfill = s.backfill[1:]; err != nil {
		return s.unreadable(err)
	}
	c := all.Filter(func(i int) bool { return s.engine.Revision(all.Table, all.IDs[i]) <= all.Revisions[i] })
	if now := s.engine.Schema(c.Table); now == nil || !sameFields(now, c.Rows.Schema) || c.Rows.Len == 0 {
		return nil // the table was dropped, or changed again
	}
	return []engine.Changes{c}
}

// readPiece reads what AppendPieces wrote.
func readPiece(piece []byte) (engine.Changes, error) {
	r := codec.NewReader(piece, "rows from the past")
	c := engine.Changes{Table: r.String()}
	schema := r.Schema()
	if r.Err() != nil {
		return c, r.Err()
	}
	c.Rows = r.Rows(schema)
	for range c.Rows.Len {
		c.IDs = append(c.IDs, r.Hash())
		c.Revisions = append(c.Revisions, uint32(r.Uvarint()))
		c.Deleted = append(c.Deleted, r.Bool())
	}
	return c, r.End()
}

// unreadable leaves a piece out: it belongs to no entry that could be set aside, and every start would meet it again.
func (s *state) unreadable(err error) []engine.Changes {
	s.notify("rows of a table that learnt its past do not reach the databases (log index %d): %v", s.index, err)
	return nil
}

func sameFields(a, b *column.Schema) bool {
	return slices.EqualFunc(a.Fields, b.Fields, func(x, y column.Field) bool { return x.Name == y.Name && x.Type.Equal(y.Type) })
}

// learning are the fields of tail and backfill in a snapshot.
func (s *state) learning(f *wire.Fields) {
	wire.List(f, &s.backfill, math.MaxInt, "pieces", func(p *[]byte) { f.Bytes(p) })
	has := s.tail != nil
	if f.Bool(&has); !has {
		return
	}
	var entries []byte
	t := s.tail
	if t == nil { // it is read
		t = &tail{}
	} else if text, err := t.view.Encode(nil); err == nil {
		entries = text
	} else {
		t.over = true
	}
	f.String(&t.mark)
	wire.Uint(f, &t.from)
	f.Bool(&t.over)
	if f.Bytes(&entries); s.tail != nil {
		return
	}
	read, err := history.DecodeTail(entries)
	if err != nil {
		f.Fail("%v", err)
		return
	}
	t.entries, s.tail = *read, t
}
