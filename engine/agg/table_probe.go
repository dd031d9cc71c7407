package agg

import "math/bits"

// This file looks up keys in the composite layout of a GroupTable, in which each key column is one 64-bit word. A "row"
// is a position in t.scratch and t.masks, which hold the keys of the current batch. A slot of the index holds a group's
// id + 1, or 0 if it is empty.

// mix folds the word w into the hash h.
func mix(h, w uint64) uint64 {
	hi, lo := bits.Mul64(h^w, 0x9E3779B97F4A7C15)
	return hi ^ lo
}

const hashSeed = 0x2545F4914F6CDD1D

// probe finds the groups of the rows in t.scratch, in the composite layout, and writes them to out. An unknown key is
// inserted if add is set, and gives -1 otherwise. nulls says that some row has a NULL.
func (t *GroupTable) probe(nulls bool, out []int32, add bool) {
	for from := 0; from < len(out); from += warmRows {
		to := min(len(out), from+warmRows)
		if t.worthWarming(to-from) && t.n > 0 {
			t.warmWords(from, to)
		}
		t.probeRange(from, nulls, out[:to], add)
	}
}

// probeRange is probe for the rows [from, len(out)).
func (t *GroupTable) probeRange(from int, nulls bool, out []int32, add bool) {
	switch len(t.types) {
	case 1:
		t.probeOne(t.scratch[0][:len(out)], from, nulls, out, add)
	case 2:
		t.probeTwo(t.scratch[0][:len(out)], t.scratch[1], from, nulls, out, add)
	default:
		for i := from; i < len(out); i++ {
			if i > 0 && t.sameRow(i, i-1) {
				out[i] = out[i-1]
			} else {
				out[i] = t.probeRow(i, add)
			}
		}
	}
}

// probeRow is probe for one row with any key.
func (t *GroupTable) probeRow(row int, add bool) int32 {
	h := uint64(hashSeed)
	for c := range t.types {
		h = mix(h, t.scratch[c][row])
	}
	if t.masks[row] != 0 {
		h = mix(h, t.masks[row])
	}
	return t.findOldOrInsert(t.find(t.slots, h, row), h, row, add)
}

// findOldOrInsert completes a lookup whose result in t.slots was id. If id is -1, it searches the old slots of a growing
// index, and then inserts the row if add is set.
func (t *GroupTable) findOldOrInsert(id int32, h uint64, row int, add bool) int32 {
	if id < 0 && t.old != nil {
		id = t.find(t.old, h, row)
	}
	if id < 0 && add {
		id = t.insert(h, row)
	}
	return id
}

// probeOne is the fast path for a key of one word. It probes only once for a run of equal keys.
func (t *GroupTable) probeOne(words []uint64, from int, nulls bool, out []int32, add bool) {
	last := uint64(0)
	lastID := int32(-1)
	for i := from; i < len(words); i++ {
		w := words[i]
		if nulls && t.masks[i] != 0 {
			out[i] = t.probeRow(i, add)
			continue
		}
		if lastID >= 0 && w == last {
			out[i] = lastID
			continue
		}

		id := t.findOne(w)
		if id < 0 {
			id = t.findOldOrInsert(id, mix(hashSeed, w), i, add)
		}
		out[i] = id
		last = w
		lastID = id
	}
}

// findOne returns the group in t.slots whose key is the single non-NULL word w, or -1.
func (t *GroupTable) findOne(w uint64) int32 {
	if len(t.slots) == 0 {
		return -1
	}
	mask := uint32(len(t.slots) - 1)
	for p := uint32(mix(hashSeed, w)) & mask; t.slots[p] != 0; p = (p + 1) & mask {
		if v := t.slots[p] - 1; t.words[v] == w && !t.isNull(int(v), 0) {
			return int32(v)
		}
	}
	return -1
}

// probeTwo is the fast path for a key of two words.
func (t *GroupTable) probeTwo(first, second []uint64, from int, nulls bool, out []int32, add bool) {
	second = second[:len(first)]
	for i := from; i < len(first); i++ {
		if nulls && t.masks[i] != 0 {
			out[i] = t.probeRow(i, add)
			continue
		}

		a, b := first[i], second[i]
		h := mix(mix(hashSeed, a), b)

		slots := t.slots
		words := t.words
		id := int32(-1)
		if len(slots) > 0 {
			mask := uint32(len(slots) - 1)
			for p := uint32(h) & mask; ; p = (p + 1) & mask {
				v := slots[p&uint32(len(slots)-1)]
				if v == 0 {
					break
				}
				if at := 2 * int(v-1); words[at] == a && words[at+1] == b && (len(t.nulls) == 0 || t.mask(int(v-1)) == 0) {
					id = int32(v - 1)
					break
				}
			}
		}

		if id < 0 {
			id = t.findOldOrInsert(id, h, i, add)
		}
		out[i] = id
	}
}

// sameRow reports whether rows a and b of t.scratch have the same key.
func (t *GroupTable) sameRow(a, b int) bool {
	if t.masks[a] != t.masks[b] {
		return false
	}
	for c := range t.types {
		if t.scratch[c][a] != t.scratch[c][b] {
			return false
		}
	}
	return true
}

// find searches slots for the group of a row of t.scratch, whose hash is h. It returns -1 if there is none.
func (t *GroupTable) find(slots []uint32, h uint64, row int) int32 {
	if len(slots) == 0 {
		return -1
	}

	k := len(t.types)
	mask := uint32(len(slots) - 1)
next:
	for p := uint32(h) & mask; slots[p] != 0; p = (p + 1) & mask {
		if slots[p] == tombstone {
			continue
		}

		g := int(slots[p] - 1)
		stored := t.words[g*k : g*k+k]
		for c, w := range stored {
			if w != t.scratch[c][row] {
				continue next
			}
		}
		if t.mask(g) == t.masks[row] {
			return int32(g)
		}
	}
	return -1
}

// isNull reports whether column c of the key of group g is NULL.
func (t *GroupTable) isNull(g, c int) bool {
	i := g*len(t.types) + c
	return i>>6 < len(t.nulls) && t.nulls[i>>6]&(1<<(i&63)) != 0
}

// mask returns the NULL bits of the key of group g, in the form of t.masks.
func (t *GroupTable) mask(g int) uint64 {
	if len(t.nulls) == 0 {
		return 0
	}
	m := uint64(0)
	for c := range t.types {
		if t.isNull(g, c) {
			m |= 1 << (c & 63)
		}
	}
	return m
}

// insert creates a group for a row of t.scratch, whose hash is h. It reuses a free id if there is one.
func (t *GroupTable) insert(h uint64, row int) int32 {
	t.makeRoom(t.live, t.hashOf)

	k := len(t.types)
	g := t.n
	if n := len(t.free); n > 0 {
		g = int(t.free[n-1])
		t.free = t.free[:n-1]
	} else {
		t.n++
		t.words = growTo(t.words, t.n*k)
	}
	if t.alive != nil {
		t.alive = growTo(t.alive, t.n)
		t.alive[g] = true
	}
	t.live++

	for c := range k {
		t.words[g*k+c] = t.scratch[c][row]
		null := t.masks[row]&(1<<(c&63)) != 0
		t.setNull(g*k+c, null)
		if in := t.interns[c]; in != nil && !null {
			in.hold(int32(t.words[g*k+c]))
		}
	}

	t.place(h, g)
	return int32(g)
}

func (t *GroupTable) setNull(bit int, null bool) {
	if null {
		t.nulls = growTo(t.nulls, bit>>6+1)
		t.nulls[bit>>6] |= 1 << (bit & 63)
	} else if bit>>6 < len(t.nulls) {
		t.nulls[bit>>6] &^= 1 << (bit & 63)
	}
}

// hashOf returns the hash of the stored key of group g. It must equal the hash that probe computes for the same key.
func (t *GroupTable) hashOf(g int) uint64 {
	k := len(t.types)
	h := uint64(hashSeed)
	for _, w := range t.words[g*k : g*k+k] {
		h = mix(h, w)
	}
	if m := t.mask(g); m != 0 {
		h = mix(h, m)
	}
	return h
}
