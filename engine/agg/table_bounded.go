package agg

import (
	"math/bits"

	"signalbox/engine/column"
	listutil "signalbox/internal/lists"
)

// This file has the methods of a GroupTable for one pass over bounded input, in which no group is ever removed.

// Reserve makes room for more groups. It doubles the memory and rehashes all groups at once, which takes less time in
// total than the small steps in which the table otherwise grows, but pauses for longer.
func (t *GroupTable) Reserve(groups int) {
	if t.single {
		t.interns[0].makeRoomFor(groups, t.nullID)
		return
	}
	t.words = listutil.Reserve(t.words, groups*len(t.types))
	t.rehash(t.n, groups, -1, t.hashOf)
}

// makeRoomFor is Reserve for strings of the average length so far. The id unused has no string.
func (t *interner) makeRoomFor(more int, unused int32) {
	t.store.refs = listutil.Reserve(t.store.refs, more)
	t.store.buf = listutil.Reserve(t.store.buf, min(len(t.store.buf), more*(len(t.store.buf)/max(1, t.live))))
	t.rehash(t.store.len(), more, unused, t.hash)
}

// rehash makes the index of the ids 0..n-1, other than unused, large enough for more of them.
func (x *index) rehash(n, more int, unused int32, hash func(id int) uint64) {
	if more == 0 || (n+more)*4 <= len(x.slots)*3 {
		return
	}

	*x = index{slots: make([]uint32, 2<<bits.Len(uint(n+more)))}
	for id := range n {
		if id != int(unused) {
			x.place(hash(id), id)
		}
	}
}

// HasStrings reports whether Strings can return key column c.
func (t *GroupTable) HasStrings(c int) bool {
	return !t.wide && t.types[c].Kind.Storage() == column.StoreDict
}

// Strings returns column c of the keys of all groups, without hashing or copying the strings. They share the memory of
// the table, which must not change afterwards.
func (t *GroupTable) Strings(c int) *column.Column {
	// The code of a string is its id, except that the id of the NULL group is left out.
	store := &t.interns[c].store
	unused := uint64(store.len())
	if t.single && t.nullID >= 0 {
		unused = uint64(t.nullID)
	}
	values := make([]string, 0, store.len())
	for id := range store.len() {
		if uint64(id) != unused {
			values = append(values, store.str(id))
		}
	}
	if len(values) == 0 {
		values = append(values, "") // NULL has the code 0
	}

	out := &column.Column{Type: t.types[c], Dict: column.DictOf(values)}
	out.Resize(t.n)
	for g := range t.n {
		switch id, null := t.key(g, c); {
		case null:
			out.SetNull(g)
		case id > unused:
			out.Codes[g] = uint32(id - 1)
		default:
			out.Codes[g] = uint32(id)
		}
	}
	return out
}
