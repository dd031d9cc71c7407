package history

import (
	"slices"

	"signalbox/edge/wire"
	"signalbox/engine"
	"signalbox/engine/column/codec"
	"signalbox/engine/static/keyed"
)

// Tail records the engine's input in memory, from the entry at which a job asked for it. It is part of the replicated
// state.
type Tail struct {
	full []*block
	open *block

	// tables holds the versions of static tables that belong to the entry that Add gets next.
	tables []tableMark
}

// Add records the engine's input for an entry. See Store.Add.
func (t *Tail) Add(in *engine.Input, frames [][]byte) {
	if t.open == nil {
		t.open = newBlock()
	}
	t.open.tables = append(t.open.tables, t.tables...)
	t.tables = nil
	t.open.add(in, frames)
	if t.open.full() {
		t.full = append(t.full, t.open)
		t.open = nil
	}
}

// TableVersion records a change of a table's rows. It belongs to the entry that Add gets next.
func (t *Tail) TableVersion(name string, v keyed.Version) {
	t.tables = append(t.tables, tableMark{index: v.Index, name: name, Version: v})
}

// Bytes estimates the memory that the tail takes, not counting strings. The estimate is the same after Encode and
// DecodeTail.
func (t *Tail) Bytes() (n int) {
	if t.open != nil {
		n = t.open.footprint()
	}
	for _, b := range t.full {
		n += b.footprint()
	}
	return n
}

func (b *block) footprint() int {
	const perMark, perValue = 40, 8
	n := len(b.frames) + perMark*(len(b.entries)+len(b.batches)+len(b.certified)+len(b.frontiers.marks))
	for _, g := range b.groups {
		n += perValue * g.rows.Len * len(g.rows.Cols)
	}
	return n
}

// DiskBytes estimates the size of the tail on disk. Feature levels 2 and 3 limit a tail by this size.
func (t *Tail) DiskBytes() (n int) {
	if t.open != nil {
		n = t.open.bytes
	}
	for _, b := range t.full {
		n += b.bytes
	}
	return n
}

// View returns the current content of the tail. The view may be read concurrently with Add.
func (t *Tail) View() *View {
	v := &View{}
	for _, b := range t.full {
		v.recent = append(v.recent, inMemory(b))
	}
	if t.open != nil {
		v.recent = append(v.recent, inMemory(t.open.frozen()))
	}
	return v
}

// Encode appends the blocks of a tail's view to dst, for DecodeTail.
func (v *View) Encode(dst []byte) ([]byte, error) {
	for x := range v.blocks() {
		e, err := v.read(x)
		if err != nil {
			return nil, err
		}
		dst = codec.AppendBytes(codec.AppendBytes(dst, wire.AppendRecord(nil, &e.head)), e.body)
	}
	return dst, nil
}

// DecodeTail reads what Encode wrote.
func DecodeTail(src []byte) (*Tail, error) {
	t := &Tail{}
	for r := codec.NewReader(slices.Clone(src), "tail"); r.Left() > 0; {
		var h head
		if err := wire.ReadRecord(r.Bytes(), "history", &h); err != nil {
			return nil, err
		}
		b, err := decodeBlock(r.Bytes())
		if err != nil {
			return nil, err
		}
		if err := r.Err(); err != nil {
			return nil, err
		}

		b.applyHead(&h)
		b.streams = h.streams
		b.bytes = len(b.frames)
		for _, g := range b.groups { // readers and the next snapshot need the rows
			if err := g.load(new(wire.Readings), nil); err != nil {
				return nil, err
			}
		}
		t.full = append(t.full, b)
	}
	return t, nil
}
