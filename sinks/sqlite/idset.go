package sqlite

import (
	"encoding/binary"
	"math"
	"math/bits"

	"signalbox/engine"
	"signalbox/engine/column"
)

// bloomFilter rules out most IDs that are not in a set, much faster than a map does. Its length is a power of two.
type bloomFilter []uint64

func newBloomFilter(ids int) bloomFilter {
	const idsPerWord = 4
	return make(bloomFilter, 1<<bits.Len(uint(ids/idsPerWord)))
}

// bitsOf returns the word and the bits of an ID. It ignores the top bit of each half, because stored rows invert that
// bit; see appendID.
func (f bloomFilter) bitsOf(high, low int64) (word *uint64, mask uint64) {
	// Mix the halves by multiplying them, each scrambled with a constant.
	a, b := bits.Mul64(uint64(high&math.MaxInt64)^0x9e3779b97f4a7c15, uint64(low&math.MaxInt64)^0xc2b2ae3d27d4eb4f)
	hash := a ^ b

	// The upper half of the hash chooses the word, and its two lowest groups of 6 bits choose a bit each.
	word = &f[(hash>>32)&uint64(len(f)-1)]
	mask = 1<<(hash&63) | 1<<((hash>>6)&63)
	return word, mask
}

func (f bloomFilter) add(high, low int64) {
	word, mask := f.bitsOf(high, low)
	*word |= mask
}

func (f bloomFilter) mayHave(high, low int64) bool {
	word, mask := f.bitsOf(high, low)
	return *word&mask == mask
}

// idSet tests the IDs of stored rows against engine.Past.Except.
type idSet struct {
	ids    map[engine.RowID]bool
	filter bloomFilter
}

func newIDSet(ids map[engine.RowID]bool) *idSet {
	s := &idSet{ids: ids, filter: newBloomFilter(len(ids))}
	for id := range ids {
		s.filter.add(int64(binary.BigEndian.Uint64(id[:])), int64(binary.BigEndian.Uint64(id[8:])))
	}
	return s
}

// without removes the rows that are in the set from a selection.
func (s *idSet) without(rows *column.Batch, selected []int32) []int32 {
	kept := selected[:0]
	highs := rows.Cols[idHigh].I64
	lows := rows.Cols[idLow].I64
	for _, i := range selected {
		if !s.filter.mayHave(highs[i], lows[i]) || !s.ids[idAt(rows, int(i))] {
			kept = append(kept, i)
		}
	}
	return kept
}

// keySet has the primary keys of changed rows. Each has the rank of its newest change, where partitions have rank 0 and
// deltas count from 1.
type keySet struct {
	ranks  map[identity]int32
	filter bloomFilter
}

func newKeySet(capacity int) *keySet {
	return &keySet{ranks: make(map[identity]int32, capacity), filter: newBloomFilter(capacity)}
}

// add records a change. Changes of one row must be added in order of rank.
func (s *keySet) add(key identity, rank int) {
	s.ranks[key] = int32(rank)
	s.filter.add(key.high, key.low)
}

// unchanged removes from a selection the rows that have a change above a rank. See table.identify for places.
func (s *keySet) unchanged(t *table, rows *column.Batch, places []int64, selected []int32, rank int) []int32 {
	kept := selected[:0]
	highs := rows.Cols[idHigh].I64
	lows := rows.Cols[idLow].I64
	for _, i := range selected {
		if !s.filter.mayHave(highs[i], lows[i]) || int(s.ranks[t.identify(rows, places, i)]) <= rank {
			kept = append(kept, i)
		}
	}
	return kept
}
