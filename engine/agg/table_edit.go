package agg

import (
	"encoding/binary"
	"fmt"
	"math"

	"signalbox/engine/column"
	"signalbox/engine/column/codec"
)

// Remove forgets a group. Its id is used again by a later new group, so its
// accumulators must be cleared.
func (t *GroupTable) Remove(group int32) {
	if len(t.types) == 0 || !t.Alive(group) {
		return
	}

	t.beforeChange(group)
	if t.alive == nil {
		t.alive = make([]bool, t.n)
		for i := range t.alive {
			t.alive[i] = true
		}
	}
	t.alive[group] = false
	t.live--

	switch {
	case t.single && group == t.nullID:
		t.interns[0].free = append(t.interns[0].free, group)
		t.nullID = -1
	case t.single:
		t.interns[0].remove(group)
	default:
		t.unlink(group)
		t.free = append(t.free, group)
		for c, in := range t.interns {
			if in != nil && !t.isNull(int(group), c) {
				in.drop(int32(t.words[int(group)*len(t.types)+c]))
			}
		}
		t.sweep()
	}
}

func (t *GroupTable) unlink(group int32) {
	t.index.remove(t.hashOf(int(group)), int(group), t.hashOf)
}

// sweep removes the interned strings that no group of a composite key refers to any more. It runs only once such
// strings may be the majority of an interner.
func (t *GroupTable) sweep() {
	for c, in := range t.interns {
		if in == nil || in.live < 1024 || in.live < 2*t.live {
			continue
		}

		used := make([]bool, in.store.len())
		for g := 0; g < t.n; g++ {
			if t.Alive(int32(g)) && !t.isNull(g, c) {
				used[t.words[g*len(t.types)+c]] = true
			}
		}
		for _, id := range in.free {
			used[id] = true
		}

		for id, u := range used {
			if !u {
				in.remove(int32(id))
			}
		}
	}
}

// Reset forgets every group and keeps the memory.
func (t *GroupTable) Reset() {
	for _, c := range t.captures {
		for g := 0; g < c.n; g += BlockGroups {
			c.Save(int32(g))
		}
	}

	t.n = 0
	t.live = 0
	t.nullID = -1
	t.alive = nil
	t.words = t.words[:0]
	t.nulls = t.nulls[:0]
	t.free = t.free[:0]
	clear(t.slots)
	t.old = nil
	t.moved = 0

	for i, in := range t.interns {
		if in != nil {
			clear(in.slots)
			t.interns[i] = &interner{
				slots: in.slots,
				store: blobs{refs: in.store.refs[:0], buf: in.store.buf[:0]}}
		}
	}
}

// AppendKeys appends the key values of groups to cols, which must have the table's types. If groups is nil, it appends
// all live groups in id order. A nil column is skipped.
func (t *GroupTable) AppendKeys(groups []int32, cols []*column.Column) {
	for c, col := range cols {
		if col == nil {
			continue
		}
		if groups != nil {
			for _, g := range groups {
				t.appendKey(int(g), c, col)
			}
			continue
		}
		for g := 0; g < t.n; g++ {
			if t.Alive(int32(g)) {
				t.appendKey(g, c, col)
			}
		}
	}
}

// appendKey appends column c of the key of group g to out.
func (t *GroupTable) appendKey(g, c int, out *column.Column) {
	if t.wide {
		out.Append(t.wideKey(g, c))
		return
	}

	word, null := t.key(g, c)
	switch s := t.types[c].Kind.Storage(); {
	case null || s == column.StoreNone:
		out.AppendNull()
	case s == column.StoreI64:
		out.AppendI64(int64(word))
	case s == column.StoreF64:
		out.AppendF64(math.Float64frombits(word))
	case s == column.StoreDict:
		out.AppendBytes(t.interns[c].store.get(int(word)))
	default:
		out.Append(readKept(t.types[c], t.interns[c].store.get(int(word))))
	}
}

// key returns the word for column c of the key of group g: the value itself, or the id of its interned bytes.
func (t *GroupTable) key(g, c int) (word uint64, null bool) {
	if t.single {
		return uint64(g), int32(g) == t.nullID
	}
	return t.words[g*len(t.types)+c], t.isNull(g, c)
}

// Bytes estimates the memory of the keys. It depends only on the current keys, not on how large the table has been.
func (t *GroupTable) Bytes() int {
	if t.single {
		return t.live*textBytes + t.interns[0].store.live()
	}
	n := t.live * (8*len(t.types) + 8)
	for _, in := range t.interns {
		if in != nil {
			n += in.held
		}
	}
	return n
}

// Encode writes the table: ids, keys and the order in which free ids will be reused.
func (t *GroupTable) Encode(dst []byte) []byte {
	c := t.Capture()
	defer c.Release()
	dst = c.AppendHead(dst)
	for i := range c.Count() {
		dst = c.AppendBlock(dst, i)
	}
	return dst
}

// encodeKey writes a key value as codec.AppendKey does.
func (t *GroupTable) encodeKey(dst []byte, g, c int) []byte {
	if t.wide {
		return codec.AppendKey(dst, t.types[c], t.wideKey(g, c))
	}

	word, null := t.key(g, c)
	switch s := t.types[c].Kind.Storage(); {
	case null || s == column.StoreNone:
		return append(dst, 0)
	case s == column.StoreI64:
		return binary.AppendVarint(append(dst, 1), int64(word))
	case s == column.StoreF64:
		return binary.LittleEndian.AppendUint64(append(dst, 1), word)
	case s == column.StoreDict:
		return codec.AppendBytes(append(dst, 1), t.interns[c].store.get(int(word)))
	}
	return append(dst, t.interns[c].store.get(int(word))...)
}

// rebuild adds the decoded keys in cols to the empty table, so that every group gets its former id.
func (t *GroupTable) rebuild(n int, free []int32, dead map[int32]bool, cols []*column.Column) error {
	if len(t.types) == 0 {
		if n > 1 {
			return fmt.Errorf("group table: %d groups without keys", n)
		}
		t.n = n
		t.live = n
		return nil
	}

	// Free ids are reused last in, first out. With the live ids on the free list in descending order, the keys get them
	// in ascending order.
	order := make([]int32, 0, n)
	for g := n - 1; g >= 0; g-- {
		if !dead[int32(g)] {
			order = append(order, int32(g))
		}
	}

	if len(dead) > 0 {
		t.alive = make([]bool, n)
	}
	if t.single {
		t.interns[0].store.grow(n)
		t.interns[0].free = order
	} else {
		t.n, t.words, t.free = n, growTo(t.words, n*len(t.types)), order
	}

	ids := t.Groups(cols, nil, nil)
	for i, id := range ids {
		if i > 0 && id <= ids[i-1] {
			return fmt.Errorf("group table: the key of group %d is there twice", id)
		}
	}

	// Restore the real free list.
	if t.single {
		t.interns[0].free = free
		t.n = n
		t.interns[0].caches = nil
	} else {
		t.free = free
	}
	return nil
}
