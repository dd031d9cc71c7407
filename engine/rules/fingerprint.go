package rules

import (
	"math"
	"slices"
	"strings"

	"github.com/zeebo/xxh3"

	"signalbox/engine/column"
	"signalbox/engine/column/codec"
	"signalbox/engine/plan"
)

// columnsRead returns the columns of a scan whose lower-case names are among names.
func columnsRead(s *plan.Scan, names []string) []int {
	return slices.DeleteFunc(slices.Clone(s.Columns), func(c int) bool {
		return !slices.Contains(names, strings.ToLower(s.Out.Fields[c].Name))
	})
}

// leftOutFingerprint is the fingerprint of every row that the filter of its table leaves out.
const leftOutFingerprint = 0x6c656674

// fingerprint hashes some columns of row i, so that a repeated reading can be recognized. The hash is replicated state,
// so it must be the same on every machine. NULL and every NaN hash to the same constant.
func fingerprint(rows *column.Batch, columns []int, i int) uint32 {
	const odd = 0x9e3779b97f4a7c15
	var h uint64
	for _, at := range columns {
		c := rows.Cols[at]
		word := uint64(odd)
		switch storage := c.Type.Kind.Storage(); {
		case c.IsNull(i):
		case storage == column.StoreI64:
			word = uint64(c.I64[i])
		case storage == column.StoreF64 && !math.IsNaN(c.F64[i]):
			word = math.Float64bits(c.F64[i])
		case storage == column.StoreF64:
		case storage == column.StoreDict:
			word = xxh3.HashString(c.Dict.Values[c.Codes[i]])
		default:
			word = xxh3.Hash(codec.AppendCell(nil, c, i))
		}

		h = (h ^ word ^ word>>32) * odd
		h ^= h >> 29
	}
	return uint32(h >> 32)
}
