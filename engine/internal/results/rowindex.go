package results

import (
	"encoding/binary"
	"math/bits"
)

// rowIndex finds the slot of a row by its id. It holds slots only and compares with the ids in the pages: a quarter of the
// memory of a map, and half its time.
type rowIndex struct {
	table []int32 // slot + 1, 0 = empty; the length is a power of two, at most half of it is used
	n     int
}

// idOf returns the id of a slot that is in the index.
type idOf func(slot int32) *RowID

func (x *rowIndex) home(id *RowID) int {
	hi, lo := bits.Mul64(binary.LittleEndian.Uint64(id[:])^0x9e3779b97f4a7c15, binary.LittleEndian.Uint64(id[8:])^0xc2b2ae3d27d4eb4f)
	return int(hi^lo) & (len(x.table) - 1)
}

func (x *rowIndex) find(id *RowID, ids idOf) (slot int32, ok bool) {
	if x.n == 0 {
		return 0, false
	}
	for i := x.home(id); x.table[i] != 0; i = (i + 1) & (len(x.table) - 1) {
		if s := x.table[i] - 1; *ids(s) == *id {
			return s, true
		}
	}
	return 0, false
}

// add takes a slot whose id is not in the index.
func (x *rowIndex) add(slot int32, ids idOf) {
	if 2*(x.n+1) > len(x.table) {
		old := x.table
		x.table = make([]int32, max(64, 2*len(old)))
		for _, s := range old {
			if s != 0 {
				x.place(s, ids)
			}
		}
	}
	x.place(slot+1, ids)
	x.n++
}

func (x *rowIndex) place(s int32, ids idOf) {
	i := x.home(ids(s - 1))
	for x.table[i] != 0 {
		i = (i + 1) & (len(x.table) - 1)
	}
	x.table[i] = s
}

// remove forgets a slot and closes the gap, so that no row is behind an empty place.
func (x *rowIndex) remove(slot int32, ids idOf) {
	mask := len(x.table) - 1
	i := x.home(ids(slot))
	for x.table[i] != slot+1 {
		i = (i + 1) & mask
	}
	x.n--
	for j := (i + 1) & mask; x.table[j] != 0; j = (j + 1) & mask {
		if home := x.home(ids(x.table[j] - 1)); (j-home)&mask >= (j-i)&mask { // it may stand at i
			x.table[i], i = x.table[j], j
		}
	}
	x.table[i] = 0
}
