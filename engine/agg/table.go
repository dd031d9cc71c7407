package agg

import (
	"slices"

	"signalbox/engine/column"
	"signalbox/engine/column/codec"
)

// GroupTable gives each distinct combination of key values a dense id, in order of first use. NULL is a value like any
// other, NaN equals NaN, and -0.0 equals 0.0. The id of a removed group is given to the next new group.
//
// The table has three layouts, none of which needs a pointer per group:
//
//   - Single: the key is one string or nested column, and its interned id is the group's id. Once a dictionary is known,
//     a row costs one array lookup.
//   - Wide: the key has more than maxWords columns. It is encoded as one byte string, and then treated as single.
//   - Composite: any other key is stored as one 64-bit word per column, and found through an open-addressing index. A
//     number is its own word, and a string or nested value is represented by its interned id.
type GroupTable struct {
	types   []column.Type
	single  bool        // the layout is single or wide, so the ids of interns[0] are the groups
	interns []*interner // per key column; nil for a column whose word is the value itself
	wide    bool        // the layout is wide
	nullID  int32       // in the single layout, the group of NULL, or -1

	// words, nulls, index and free are used only by the composite layout.
	words []uint64 // the word of a group's column is words[group*len(types)+column]
	nulls []uint64 // a bitmap indexed like words; missing bits are 0
	index
	alive []bool  // per group; nil until a group is removed
	free  []int32 // ids of removed groups, reused last in, first out
	n     int     // the number of ids handed out, including removed ones
	live  int     // the number of groups that are not removed

	// These buffers hold the keys of the batch that is being looked up.
	scratch [][]uint64 // the words, by column and row
	masks   []uint64   // per row, a bit for each NULL column
	enc     []byte     // one encoded key
	byCode  []int32    // the interned id for each code of a dictionary
	warmed  uint64     // a meaningless sum; see table_warm.go

	captures []*TableCapture // open captures, which must save a key before it changes
}

// maxWords is the number of key columns up to which each has a word and a NULL bit of its own.
const maxWords = 64

// NewGroupTable returns an empty table for keys of these types. Without types, all rows form one group.
func NewGroupTable(types []column.Type) *GroupTable {
	t := &GroupTable{types: types, nullID: -1, interns: make([]*interner, len(types))}
	for i, ty := range types {
		if !wordKind(ty) {
			t.interns[i] = &interner{}
		}
	}

	t.single = len(types) == 1 && t.interns[0] != nil
	if len(types) > maxWords {
		t.single = true
		t.wide = true
		t.interns = []*interner{{}}
	}
	return t
}

// wordKind reports whether the values of a type fit in a word, and need no interning.
func wordKind(t column.Type) bool {
	s := t.Kind.Storage()
	return s == column.StoreI64 || s == column.StoreF64 || s == column.StoreNone
}

// Len returns the number of ids handed out, including removed ones: groups are 0..Len()-1.
func (t *GroupTable) Len() int { return t.n }

// Live returns the number of groups that are not removed.
func (t *GroupTable) Live() int { return t.live }

// Alive reports whether a group is not removed.
func (t *GroupTable) Alive(group int32) bool { return t.alive == nil || t.alive[group] }

// Groups finds or adds the group of each row: row sel[i], or i when sel is nil.
// It returns out resized to one id per row; keys must have the table's types.
func (t *GroupTable) Groups(keys []*column.Column, sel []int32, out []int32) []int32 {
	return t.lookup(keys, sel, out, true)
}

// Find is Groups without adding: an unknown combination gives -1.
func (t *GroupTable) Find(keys []*column.Column, sel []int32, out []int32) []int32 {
	return t.lookup(keys, sel, out, false)
}

// Finder returns a table that shares the keys of t and supports only Find. Several finders may be used concurrently. t
// must not change afterwards.
func (t *GroupTable) Finder() *GroupTable {
	// Finish any incremental growth, which Find would otherwise continue.
	if t.old != nil {
		t.move(len(t.old), t.hashOf)
	}
	for _, in := range t.interns {
		if in != nil && in.old != nil {
			in.move(len(in.old), in.hash)
		}
	}

	finder := *t
	finder.scratch = nil
	finder.masks = nil
	finder.enc = nil
	finder.byCode = nil
	return &finder
}

// GroupRows is Groups for a table without keys, which cannot know the number of rows.
func (t *GroupTable) GroupRows(rows int, out []int32) []int32 {
	if rows > 0 && t.n == 0 {
		t.n = 1
		t.live = 1
	}
	out = resize32(out, rows)
	clear(out)
	return out
}

func (t *GroupTable) lookup(keys []*column.Column, sel []int32, out []int32, add bool) []int32 {
	if len(t.types) == 0 {
		return t.GroupRows(len(sel), out)
	}

	n := len(sel)
	if sel == nil {
		n = keys[0].Len()
	}
	out = resize32(out, n)
	t.moveSome(n)

	switch {
	case t.single && !t.wide && add && keys[0].Type.Kind.Storage() == column.StoreDict:
		t.singleDict(keys[0], sel, out)
	case t.single && !t.wide && keys[0].Type.Kind.Storage() == column.StoreDict:
		t.findStrings(0, keys[0], sel, n, t.nullID, func(i int, id int32) { out[i] = id })
	case t.single:
		t.singleAny(keys, sel, out, add)
	default:
		for c, k := range keys {
			t.wordColumn(c, k, sel, n, add)
		}
		t.nullMasks(keys, sel, n)
		t.probe(slices.ContainsFunc(keys, (*column.Column).HasNulls), out, add)
	}
	return out
}

// moveSome continues the incremental growth of the indexes, so that it finishes even if no new keys arrive.
func (t *GroupTable) moveSome(rows int) {
	if t.old != nil {
		t.move(min(rows, moveMore), t.hashOf)
	}
	for _, in := range t.interns {
		if in != nil && in.old != nil {
			in.move(min(rows, moveMore), in.hash)
		}
	}
}

func resize32(s []int32, n int) []int32 {
	if cap(s) < n {
		return make([]int32, n)
	}
	return s[:n]
}

// singleDict is the hot path: it finds or adds the groups of a single string key by its dictionary codes.
func (t *GroupTable) singleDict(key *column.Column, sel []int32, out []int32) {
	in := t.interns[0]
	c := in.cache(key.Dict)
	ids := c.ids
	codes := key.Codes
	nulls := key.HasNulls()

	if sel == nil && !nulls {
		codes = codes[:len(out)]
		for i, code := range codes {
			id := ids[code]
			if id < 0 {
				if in.worthWarming(len(codes) - i) {
					t.internAhead(c, codes[i:min(len(codes), i+warmRows)])
				}
				id = t.addSingle(in.code(c, code))
			}
			out[i] = id
		}
		return
	}

	for i := range out {
		row := rowAt(sel, i)
		if nulls && key.IsNull(row) {
			out[i] = t.nullGroup()
			continue
		}
		id := ids[codes[row]]
		if id < 0 {
			id = t.addSingle(in.code(c, codes[row]))
		}
		out[i] = id
	}
}

// addSingle updates the table's counters after the interner may have added the given id. It returns id.
func (t *GroupTable) addSingle(id int32) int32 {
	t.n = t.interns[0].store.len()
	if t.alive != nil {
		t.alive = growTo(t.alive, t.n)
		t.alive[id] = true
	}

	t.live = t.interns[0].live
	if t.nullID >= 0 {
		t.live++
	}
	return id
}

// nullGroup returns the group of NULL in the single layout, and creates it if necessary.
func (t *GroupTable) nullGroup() int32 {
	if t.nullID < 0 {
		t.nullID = t.interns[0].reserve()
		t.addSingle(t.nullID)
	}
	return t.nullID
}

// wideKey decodes column c of the key of group g, in the wide layout.
func (t *GroupTable) wideKey(g, c int) column.Datum {
	r := codec.NewReader(t.interns[0].store.get(g), "key")
	for _, before := range t.types[:c] {
		r.Value(before)
	}
	return r.Value(t.types[c])
}

// singleAny looks up rows in the single or wide layout when the key is not one string.
func (t *GroupTable) singleAny(keys []*column.Column, sel []int32, out []int32, add bool) {
	for i := range out {
		row := rowAt(sel, i)
		switch null := !t.wide && keys[0].IsNull(row); {
		case null && add:
			out[i] = t.nullGroup()
		case null:
			out[i] = t.nullID
		case i > 0 && len(keys) == 1 && sameMembers(keys[0], rowAt(sel, i-1), row):
			out[i] = out[i-1]
		default:
			out[i] = t.intern(0, keys, row, add)
			if add {
				t.addSingle(out[i])
			}
		}
	}
}

// sameMembers reports whether two nested values share their memory, as the windows of consecutive rows do.
func sameMembers(c *column.Column, a, b int) bool {
	if c.Any == nil || c.IsNull(a) || c.IsNull(b) {
		return false
	}
	x, y := c.Any[a].L, c.Any[b].L
	return len(x) > 0 && len(x) == len(y) && &x[0] == &y[0]
}

// intern returns the id that interner c has for the values of a row. It returns -1 if they are unknown and add is
// false.
func (t *GroupTable) intern(c int, keys []*column.Column, row int, add bool) int32 {
	t.enc = t.enc[:0]
	for _, k := range keys {
		t.enc = codec.AppendCell(t.enc, k, row)
	}

	if add {
		return t.interns[c].id(t.enc)
	}
	if id, ok := t.interns[c].find(t.enc); ok {
		return id
	}
	return -1
}

// findStrings passes the interned id of each of n rows of key column c to found: -1 for an unknown string, and null for
// NULL. If strings repeat, it looks up each only once. It does not use the caches of the interner, which finders share.
func (t *GroupTable) findStrings(c int, key *column.Column, sel []int32, n int, null int32, found func(i int, id int32)) {
	const notLookedUp = -2
	t.byCode = t.byCode[:0]
	for key.Dict != nil && key.Dict.Len() < n && len(t.byCode) < key.Dict.Len() {
		t.byCode = append(t.byCode, notLookedUp)
	}

	for i := range n {
		row := rowAt(sel, i)
		if key.IsNull(row) {
			found(i, null)
			continue
		}
		code := int(key.Codes[row])
		if code < len(t.byCode) && t.byCode[code] != notLookedUp {
			found(i, t.byCode[code])
			continue
		}

		id, ok := t.interns[c].find(stringBytes(key.Str(row)))
		if !ok {
			id = -1
		}
		if code < len(t.byCode) {
			t.byCode[code] = id
		}
		found(i, id)
	}
}

// wordColumn writes one word for each of the n rows of key column c to t.scratch[c].
func (t *GroupTable) wordColumn(c int, key *column.Column, sel []int32, n int, add bool) {
	for len(t.scratch) <= c {
		t.scratch = append(t.scratch, nil)
	}
	w := t.scratch[c]
	if cap(w) < n {
		w = make([]uint64, n)
	}
	w = w[:n]
	t.scratch[c] = w

	switch key.Type.Kind.Storage() {
	case column.StoreI64:
		gatherI64(w, key.I64, sel)
	case column.StoreF64:
		gatherF64(w, key.F64, sel)
	case column.StoreNone:
		clear(w)
	case column.StoreDict:
		if add {
			t.gatherDict(c, w, key, sel)
		} else {
			t.findStrings(c, key, sel, n, 0, func(i int, id int32) { w[i] = uint64(int64(id)) })
		}
	default:
		one := []*column.Column{key}
		for i := range w {
			row := rowAt(sel, i)
			w[i] = 0
			if !key.IsNull(row) {
				// When nothing is added, an unknown value gives -1. No stored key has that word, so the row finds no
				// group.
				w[i] = uint64(int64(t.intern(c, one, row, add)))
			}
		}
	}
}

// rowAt returns the row at position i of a selection. A nil selection selects all rows.
func rowAt(sel []int32, i int) int {
	if sel == nil {
		return i
	}
	return int(sel[i])
}

// mayHaveNulls is HasNulls for a caller that reads only some rows. It does not scan a bitmap that is longer than that
// list, which would make many small calls quadratic.
func mayHaveNulls(c *column.Column, rows int) bool { return len(c.Nulls) > rows || c.HasNulls() }

func gatherI64(w []uint64, v []int64, sel []int32) {
	if sel == nil {
		for i := range w {
			w[i] = uint64(v[i])
		}
		return
	}
	for i, r := range sel {
		w[i] = uint64(v[r])
	}
}

func gatherF64(w []uint64, v []float64, sel []int32) {
	for i := range w {
		w[i] = codec.KeyBits(v[rowAt(sel, i)])
	}
}

// gatherDict writes the interned id of each row's string to w, and interns new strings.
func (t *GroupTable) gatherDict(c int, w []uint64, key *column.Column, sel []int32) {
	in := t.interns[c]
	cache := in.cache(key.Dict)
	nulls := key.HasNulls()
	for i := range w {
		row := rowAt(sel, i)
		if nulls && key.IsNull(row) {
			w[i] = 0
			continue
		}
		code := key.Codes[row]
		id := cache.ids[code]
		if id < 0 {
			id = in.code(cache, code)
		}
		w[i] = uint64(id)
	}
}

// nullMasks fills t.masks with one mask per row, in which bit c is set if key column c is NULL. It also zeroes the
// words of NULLs.
func (t *GroupTable) nullMasks(keys []*column.Column, sel []int32, n int) {
	if cap(t.masks) < n {
		t.masks = make([]uint64, n)
	}
	t.masks = t.masks[:n]
	clear(t.masks)

	for c, k := range keys {
		if !k.HasNulls() {
			continue
		}
		for i := range t.masks {
			if k.IsNull(rowAt(sel, i)) {
				t.masks[i] |= 1 << (c & 63)
				t.scratch[c][i] = 0
			}
		}
	}
}
