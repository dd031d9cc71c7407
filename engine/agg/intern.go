package agg

import (
	"bytes"

	"github.com/zeebo/xxh3"

	"signalbox/engine/column"
)

// maxCaches limits the number of dictionaries whose codes an interner caches.
const maxCaches = 8

// bigDict is the dictionary size from which a cache is worth repairing when a string is removed. The caches of smaller
// dictionaries are dropped and rebuilt.
const bigDict = 4096

// interner maps byte strings to dense ids in order of first use. All bytes are in one arena, so a million strings are
// only a handful of objects for the garbage collector.
type interner struct {
	store blobs
	index
	live int     // the number of strings
	free []int32 // ids of removed strings, reused last in, first out

	caches []*dictCache
	next   int // the index of the cache to replace next

	// These fields are used only for a column of a composite key.
	refs []int32 // per id, the number of groups that refer to the string
	held int     // the memory in bytes of the strings that some group refers to
}

// hold records that one more group refers to a string.
func (t *interner) hold(id int32) {
	t.refs = growTo(t.refs, int(id)+1)
	t.refs[id]++
	if t.refs[id] == 1 {
		t.held += textBytes + len(t.store.get(int(id)))
	}
}

// drop undoes hold.
func (t *interner) drop(id int32) {
	t.refs[id]--
	if t.refs[id] == 0 {
		t.held -= textBytes + len(t.store.get(int(id)))
	}
}

// textBytes is the memory overhead of an interned string: its reference, and about two slots of the index.
const textBytes = 16

// dictCache maps the codes of a dictionary to ids. An element is -1 until its code has been looked up.
type dictCache struct {
	dict *column.Dict
	ids  []int32
}

// id returns the id of s, adding it when it is new.
func (t *interner) id(s []byte) int32 { return t.idOfHashed(s, hashBlob(s)) }

// hashBlob returns the hash of s as blobs stores it.
func hashBlob(s []byte) uint64 { return xxh3.Hash(s[:min(len(s), maxBlob)]) }

// idOfHashed is id for a caller that has h, which is hashBlob(s).
func (t *interner) idOfHashed(s []byte, h uint64) int32 {
	if id, ok := t.findHashed(s, h); ok {
		return id
	}
	t.makeRoom(t.live, t.hash)
	id := t.reserve()
	t.store.set(int(id), s)
	t.place(h, int(id))
	t.live++
	return id
}

// reserve allocates an unused id, for a new string or for the NULL group.
func (t *interner) reserve() int32 {
	if n := len(t.free); n > 0 {
		id := t.free[n-1]
		t.free = t.free[:n-1]
		return id
	}
	id := int32(t.store.len())
	t.store.grow(int(id) + 1)
	return id
}

func (t *interner) find(s []byte) (int32, bool) { return t.findHashed(s, hashBlob(s)) }

func (t *interner) findHashed(s []byte, h uint64) (int32, bool) {
	s = s[:min(len(s), maxBlob)]
	if id, ok := t.findIn(t.slots, h, s); ok || t.old == nil {
		return id, ok
	}
	return t.findIn(t.old, h, s)
}

func (t *interner) findIn(slots []uint32, h uint64, s []byte) (int32, bool) {
	if len(slots) == 0 {
		return 0, false
	}
	mask := uint32(len(slots) - 1)
	for p := uint32(h) & mask; ; p = (p + 1) & mask {
		v := slots[p]
		if v == 0 {
			return 0, false
		}
		if v != tombstone && bytes.Equal(t.store.get(int(v-1)), s) {
			return int32(v - 1), true
		}
	}
}

func (t *interner) hash(id int) uint64 { return xxh3.Hash(t.store.get(id)) }

// remove deletes a string, and frees its id for reuse.
func (t *interner) remove(id int32) {
	s := t.store.get(int(id))
	t.forget(s)
	t.index.remove(xxh3.Hash(s), int(id), t.hash)
	t.store.clear(int(id))
	t.free = append(t.free, id)
	t.live--
}

// forget drops a string from the dictionary caches.
func (t *interner) forget(s []byte) {
	kept := t.caches[:0]
	for _, c := range t.caches {
		if c.dict.Len() < bigDict {
			continue
		}
		if code, ok := c.dict.Find(string(s)); ok && int(code) < len(c.ids) {
			c.ids[code] = -1
		}
		kept = append(kept, c)
	}
	clear(t.caches[len(kept):])
	t.caches = kept
}

// cache returns the dictCache of a dictionary, with an element for each of its codes. It may replace another
// dictionary's cache.
func (t *interner) cache(d *column.Dict) *dictCache {
	var c *dictCache
	for _, k := range t.caches {
		if k.dict == d {
			c = k
			break
		}
	}

	if c == nil {
		c = &dictCache{dict: d}
		if len(t.caches) < maxCaches {
			t.caches = append(t.caches, c)
		} else {
			c.ids = t.caches[t.next].ids[:0]
			t.caches[t.next] = c
			t.next = (t.next + 1) % maxCaches
		}
	}

	for len(c.ids) < d.Len() {
		c.ids = append(c.ids, -1)
	}
	return c
}

// code returns the id for a code of a cached dictionary, and interns its string if necessary.
func (t *interner) code(c *dictCache, code uint32) int32 {
	if id := c.ids[code]; id >= 0 {
		return id
	}
	id := t.id(stringBytes(c.dict.Values[code]))
	c.ids[code] = id
	return id
}
