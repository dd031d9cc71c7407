package results

import (
	"encoding/binary"
	"math/bits"
)

// rowIndex is a hash table that finds the slot of a row by its ID. It stores only slots and hashes, and reads an ID
// from the pages when its hash matches. That takes half the memory of a map.
type rowIndex struct {
	// table uses linear probing. Its length is a power of two, and it is at most half full.
	table []indexEntry
	n     int
}

type indexEntry struct {
	slot int32 // the slot plus one; 0 marks an empty entry
	hash uint32
}

// idOf returns the id of a slot that is in the index.
type idOf func(slot int32) *RowID

func hashOf(id *RowID) uint32 {
	first := binary.LittleEndian.Uint64(id[:])
	second := binary.LittleEndian.Uint64(id[8:])
	hi, lo := bits.Mul64(first^0x9e3779b97f4a7c15, second^0xc2b2ae3d27d4eb4f)
	return uint32(hi ^ lo)
}

func (x *rowIndex) mask() uint32 { return uint32(len(x.table) - 1) }

func (x *rowIndex) find(id *RowID, ids idOf) (slot int32, ok bool) {
	if x.n == 0 {
		return 0, false
	}
	hash := hashOf(id)
	mask := x.mask()
	for i := hash & mask; x.table[i].slot != 0; i = (i + 1) & mask {
		if e := x.table[i]; e.hash == hash && *ids(e.slot - 1) == *id {
			return e.slot - 1, true
		}
	}
	return 0, false
}

// add inserts a slot whose ID is not in the index yet.
func (x *rowIndex) add(slot int32, ids idOf) {
	if 2*(x.n+1) > len(x.table) {
		old := x.table
		x.table = make([]indexEntry, max(64, 2*len(old)))
		for _, e := range old {
			if e.slot != 0 {
				x.place(e)
			}
		}
	}

	x.place(indexEntry{slot + 1, hashOf(ids(slot))})
	x.n++
}

func (x *rowIndex) place(e indexEntry) {
	i := e.hash & x.mask()
	for x.table[i].slot != 0 {
		i = (i + 1) & x.mask()
	}
	x.table[i] = e
}

// remove deletes a slot, which must be in the index. It shifts later entries back into the gap, because a probe stops
// at the first empty entry.
func (x *rowIndex) remove(slot int32, ids idOf) {
	mask := x.mask()
	i := hashOf(ids(slot)) & mask
	for x.table[i].slot != slot+1 {
		i = (i + 1) & mask
	}

	x.n--
	for j := (i + 1) & mask; x.table[j].slot != 0; j = (j + 1) & mask {
		// The entry at j may move into the gap at i unless its home position, where its probe starts, lies after i. The
		// two sides are the distances back from j to that home and to the gap, modulo the length of the table.
		if (j-x.table[j].hash)&mask >= (j-i)&mask {
			x.table[i] = x.table[j]
			i = j
		}
	}
	x.table[i] = indexEntry{}
}
