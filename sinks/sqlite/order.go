package sqlite

import (
	"math"
	"math/bits"
	"slices"
	"strings"

	"signalbox/engine/batch"
	"signalbox/engine/column"
)

// Queries get rows ordered by place, device and ID, however they are stored, because first(), LIMIT and the rounding of
// sums depend on the order. Chunks hold their rows by device, place and ID, so a stable sort by place restores that
// order. The exception is a crowded place; see scanorder.go.

// devicePositions returns the positions of the device columns in stored rows.
func (t *table) devicePositions() (positions []int) {
	for _, name := range t.device {
		if at := t.position(name); at >= 0 {
			positions = append(positions, at)
		}
	}
	return positions
}

// tiePositions returns the positions of the columns that order the rows of one place.
func (t *table) tiePositions() []int { return append(t.devicePositions(), idHigh, idLow) }

// compareRows compares row i of a with row j of b by the columns at some positions. NULL sorts first.
func compareRows(a *column.Batch, i int, b *column.Batch, j int, positions []int) int {
	for _, at := range positions {
		x, y := a.Cols[at], b.Cols[at]
		switch xNull, yNull := x.IsNull(i), y.IsNull(j); {
		case xNull && yNull:
		case xNull:
			return -1
		case yNull:
			return 1
		default:
			if c := x.Compare(i, y, j); c != 0 {
				return c
			}
		}
	}
	return 0
}

// sortKeys returns, for each of some columns, integers that sort as its values do in compareRows.
func sortKeys(rows *column.Batch, positions []int) (levels [][]int64) {
	for _, at := range positions {
		levels = append(levels, sortKeysOf(rows.Cols[at]))
	}
	return levels
}

func sortKeysOf(c *column.Column) []int64 {
	storage := c.Type.Kind.Storage()
	if storage == column.StoreI64 && !c.HasNulls() {
		return c.I64
	}

	var ranks []int64
	if storage == column.StoreDict {
		ranks = rankStrings(c.Dict.Values)
	}

	keys := make([]int64, c.Len())
	for i := range keys {
		switch {
		case c.IsNull(i):
			keys[i] = math.MinInt64
		case storage == column.StoreDict:
			keys[i] = ranks[c.Codes[i]]
		case storage == column.StoreF64:
			// The bits of a negative number sort in reverse.
			raw := int64(math.Float64bits(c.F64[i]))
			keys[i] = raw ^ (raw >> 63 & math.MaxInt64)
		default:
			keys[i] = c.I64[i]
		}
	}
	return keys
}

// rankStrings returns for each value the number of distinct values that are less.
func rankStrings(values []string) []int64 {
	distinct := column.NewPackedDict(0)
	ranks := make([]int64, len(values))
	for i, v := range values {
		ranks[i] = int64(distinct.Code(v))
	}

	sorted := batch.AppendOrdinals(nil, distinct.Len())
	slices.SortFunc(sorted, func(a, b int32) int { return strings.Compare(distinct.Values[a], distinct.Values[b]) })
	rankOfCode := make([]int64, len(sorted))
	for rank, code := range sorted {
		rankOfCode[code] = int64(rank)
	}

	for i, code := range ranks {
		ranks[i] = rankOfCode[code]
	}
	return ranks
}

// tieLength returns how many rows at the start of order have the same key.
func tieLength(order []int32, keys []int64) int {
	n := 1
	for n < len(order) && keys[order[n]] == keys[order[0]] {
		n++
	}
	return n
}

// wholePlaces returns how many rows to take from the start of order, which is sorted by place: n, plus the following
// rows that have the same place as the last of those. It returns at most len(order).
func wholePlaces(order []int32, places []int64, n int) int {
	if n >= len(order) {
		return len(order)
	}
	return n - 1 + tieLength(order[n-1:], places)
}

// sorter is a stable radix sort that reuses its buffers. The zero value is ready to use.
type sorter struct {
	spare []int32
	ends  []int32 // a stack with the ends of the buckets of each level of recursion
}

// sort sorts ordinals of rows by their keys in the first level, ties by the next level, and so on.
func (s *sorter) sort(order []int32, levels ...[]int64) {
	if len(order) < 2 || len(levels) == 0 {
		return
	}

	keys := levels[0]
	s.sortBy(order, keys)
	for len(order) > 0 && len(levels) > 1 {
		n := tieLength(order, keys)
		s.sort(order[:n], levels[1:]...)
		order = order[n:]
	}
}

// sortBy distributes rows by the highest bits in which their keys differ, into about as many buckets as there are rows,
// and then sorts each bucket.
func (s *sorter) sortBy(order []int32, keys []int64) {
	const fewRows, maxDigitBits = 24, 18
	if len(order) <= fewRows {
		insertionSort(order, keys)
		return
	}

	least, most, sorted := keys[order[0]], keys[order[0]], true
	var differing uint64
	for _, i := range order {
		sorted = sorted && keys[i] >= most
		least = min(least, keys[i])
		most = max(most, keys[i])
		differing |= uint64(keys[i] ^ keys[order[0]])
	}
	if sorted {
		return
	}

	digitBits := min(bits.Len(uint(len(order))), maxDigitBits)
	equalBits := bits.TrailingZeros64(differing)
	shift := max(equalBits, bits.Len64(uint64(most-least))-digitBits) & 63
	digit := func(key int64) uint64 { return uint64(key-least) >> shift }

	// Each counter is first the size of a bucket, then its start, and finally its end.
	below := len(s.ends)
	s.ends = append(s.ends, make([]int32, digit(most)+1)...)
	ends := s.ends[below:]
	for _, i := range order {
		ends[digit(keys[i])]++
	}
	start := int32(0)
	for d, size := range ends {
		ends[d] = start
		start += size
	}
	s.spare = append(s.spare[:0], order...)
	for _, i := range s.spare {
		d := digit(keys[i])
		order[ends[d]] = i
		ends[d]++
	}

	start = 0
	for _, end := range ends {
		if end-start > 1 && shift > equalBits {
			s.sortBy(order[start:end], keys)
		}
		start = end
	}
	s.ends = s.ends[:below]
}

func insertionSort(order []int32, keys []int64) {
	for n, i := range order {
		for ; n > 0 && keys[order[n-1]] > keys[i]; n-- {
			order[n] = order[n-1]
		}
		order[n] = i
	}
}
