package agg

import (
	"encoding/binary"
	"slices"

	"signalbox/engine/column"
	"signalbox/engine/column/codec"
	"signalbox/engine/column/cow"
)

// BlockGroups is the number of groups that a capture saves at once before one of them changes.
const BlockGroups = 64

// Blocks is a copy-on-write snapshot of n rows, for writing them out while they keep changing. Before a row changes,
// its block is saved in encoded form.
type Blocks struct {
	n, size int // the number of rows, and of rows per block
	encode  func(dst []byte, from, to int) []byte
	rows    cow.Rows[[][]byte]
}

// NewBlocks returns a snapshot of n rows in blocks of the given size, which must be a power of two. encode appends the
// current contents of the rows from..to-1.
func NewBlocks(n, size int, encode func(dst []byte, from, to int) []byte) *Blocks {
	return &Blocks{n: n, size: size, encode: encode,
		rows: cow.New(n, size, func() [][]byte { return make([][]byte, cow.ChunkRows/size) })}
}

// Len is the number of rows.
func (b *Blocks) Len() int { return b.n }

// Count is the number of blocks.
func (b *Blocks) Count() int { return (b.n + b.size - 1) / b.size }

// Save must be called with a row that is about to change.
func (b *Blocks) Save(row int32) {
	if b.rows.Unsaved(row) {
		chunk, at, from, n := b.rows.Save(row)
		chunk[at/b.size] = b.encode(nil, from, from+n)
	}
}

// AppendBlock appends block i as it was when the snapshot was taken. Each block must be written once, in ascending
// order.
func (b *Blocks) AppendBlock(dst []byte, i int) []byte {
	b.rows.Done((i + 1) * b.size)
	if chunk, at, ok := b.rows.Saved(i * b.size); ok {
		dst = append(dst, chunk[at/b.size]...)
		chunk[at/b.size] = nil
		return dst
	}
	return b.encode(dst, i*b.size, min(b.n, (i+1)*b.size))
}

// TableCapture is a copy-on-write snapshot of a GroupTable.
type TableCapture struct {
	*Blocks
	t    *GroupTable
	free []int32  // the removed ids, in the table's order
	dead []uint64 // the same ids as a bitmap; nil if there are none
}

// Capture returns a snapshot of the table that is valid until Release.
func (t *GroupTable) Capture() *TableCapture {
	free := t.free
	if t.single {
		free = t.interns[0].free
	}

	c := &TableCapture{t: t, free: slices.Clone(free)}
	c.Blocks = NewBlocks(t.n, BlockGroups, c.encode)
	if len(free) > 0 {
		c.dead = make([]uint64, (t.n+63)/64)
		for _, g := range free {
			c.dead[g>>6] |= 1 << (g & 63)
		}
	}

	t.captures = append(t.captures, c)
	return c
}

// Release ends the capture.
func (c *TableCapture) Release() {
	c.t.captures = slices.DeleteFunc(c.t.captures, func(x *TableCapture) bool { return x == c })
}

// AppendHead appends the header that precedes the blocks of keys: the number of ids, and the free ids.
func (c *TableCapture) AppendHead(dst []byte) []byte {
	dst = binary.AppendUvarint(binary.AppendUvarint(dst, uint64(c.n)), uint64(len(c.free)))
	for _, f := range c.free {
		dst = binary.AppendUvarint(dst, uint64(f))
	}
	return dst
}

// encode appends the keys of the groups from..to-1, except those that had been removed at the time of the capture.
func (c *TableCapture) encode(dst []byte, from, to int) []byte {
	for g := from; g < to; g++ {
		if c.dead != nil && c.dead[g>>6]&(1<<(g&63)) != 0 {
			continue
		}
		for k := range c.t.types {
			dst = c.t.encodeKey(dst, g, k)
		}
	}
	return dst
}

// beforeChange lets captures save the key of a group.
func (t *GroupTable) beforeChange(group int32) {
	for _, c := range t.captures {
		c.Save(group)
	}
}

// Decode replaces the table by what Encode, or AppendHead and then AppendBlock for every block, wrote.
func (t *GroupTable) Decode(r *codec.Reader) {
	*t = *NewGroupTable(t.types)
	n, free, dead := readIDs(r)

	cols := make([]*column.Column, len(t.types))
	for c := range t.types {
		cols[c] = column.New(t.types[c], 0)
	}
	for g := 0; g < n && r.Err() == nil; g++ {
		if dead[int32(g)] {
			continue
		}
		for c := range t.types {
			cols[c].Append(r.Value(t.types[c]))
		}
	}

	if r.Err() != nil {
		return
	}
	if err := t.rebuild(n, free, dead, cols); err != nil {
		r.Fail("%v", err)
	}
}

// readIDs reads what AppendHead wrote. dead is the set of the free ids.
func readIDs(r *codec.Reader) (n int, free []int32, dead map[int32]bool) {
	n = r.Int()
	dead = map[int32]bool{}
	free = []int32{}
	for i := r.Count(); i > 0 && r.Err() == nil; i-- {
		f := r.Int()
		if f >= n || dead[int32(f)] {
			r.Fail("free id %d of %d", f, n)
		}
		dead[int32(f)] = true
		free = append(free, int32(f))
	}

	if n-len(free) > r.Left()+1 { // Every key takes at least one byte.
		r.Fail("%d keys in %d bytes", n-len(free), r.Left())
	}
	return n, free, dead
}
