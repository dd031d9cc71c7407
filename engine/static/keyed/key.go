package keyed

import (
	"bytes"
	"encoding/binary"
	"slices"
	"sort"
	"strings"

	"github.com/zeebo/xxh3"

	"signalbox/engine/column"
	"signalbox/engine/column/codec"
	"signalbox/engine/column/text"
	"signalbox/internal/errcode"
	"signalbox/internal/lists"
)

// key holds the ordinals of the key columns.
type key []int

func ordinal(s *column.Schema, name string) int {
	return slices.IndexFunc(s.Fields, func(f column.Field) bool { return strings.EqualFold(f.Name, name) })
}

func keyOf(s *column.Schema, names []string) (k key, err error) {
	for _, name := range names {
		i := ordinal(s, name)
		if i < 0 {
			return nil, errcode.Errorf(errcode.Invalid, "there is no key column %s", name)
		}
		k = append(k, i)
	}
	return k, nil
}

// compare orders row i of a and row j of b by their keys.
func (k key) compare(a *column.Batch, i int, b *column.Batch, j int) int {
	for _, c := range k {
		if order := a.Cols[c].Compare(i, b.Cols[c], j); order != 0 {
			return order
		}
	}
	return 0
}

// ascends reports whether each of the rows [from, to) has a greater key than the row before it.
func (k key) ascends(b *column.Batch, from, to int) bool {
	for i := from + 1; i < to; i++ {
		if k.compare(b, i-1, b, i) >= 0 {
			return false
		}
	}
	return true
}

// search looks for the key of row i of b in the first n rows of sorted. It returns the row with that key, or where it
// would be inserted, and whether it was found.
func (k key) search(sorted *column.Batch, n int, b *column.Batch, i int) (int, bool) {
	return sort.Find(n, func(at int) int { return k.compare(b, i, sorted, at) })
}

// encode returns the key of a row as a string for use in a map.
func (k key) encode(b *column.Batch, i int) string {
	var encoded []byte
	for _, c := range k {
		encoded = codec.AppendCell(encoded, b.Cols[c], i)
	}
	return string(encoded)
}

// describe formats the key of a row for a message.
func (k key) describe(b *column.Batch, i int) string {
	const mostBytes = 100
	var parts []string
	for _, c := range k {
		value := text.Of(b.Cols[c].Type, b.Cols[c].Datum(i))
		if len(value) > mostBytes {
			value = strings.ToValidUTF8(value[:mostBytes], "") + "…"
		}
		parts = append(parts, b.Schema.Fields[c].Name+"="+value)
	}
	return strings.Join(parts, ", ")
}

// order returns the row numbers of b, sorted by key. It rejects a NULL key and a duplicate key.
func (k key) order(b *column.Batch) ([]int32, error) {
	order := make([]int32, b.Len)
	for i := range order {
		for _, c := range k {
			if b.Cols[c].IsNull(i) {
				return nil, errcode.Errorf(errcode.Invalid, "the key column %s is NULL in row %d", b.Schema.Fields[c].Name, i+1)
			}
		}
	}

	// Only rows with the same prefix need their keys compared.
	prefixes := k.prefixes(b)
	lists.SortByKey(prefixes)
	for i, p := range prefixes {
		order[i] = p.Value
	}
	for from, to := range lists.Ties(prefixes) {
		slices.SortFunc(order[from:to], func(i, j int32) int { return k.compare(b, int(i), b, int(j)) })
		for i := from + 1; i < to; i++ {
			if k.compare(b, int(order[i-1]), b, int(order[i])) == 0 {
				return nil, errcode.Errorf(errcode.Invalid, "two rows have the key %s", k.describe(b, int(order[i])))
			}
		}
	}
	return order, nil
}

// prefixes returns each row of b with a number that stands for the start of its key: a row with a smaller number has a
// smaller key. For a string, that is the eight bytes after those that all rows share. No key may be NULL.
func (k key) prefixes(b *column.Batch) []lists.Keyed[int32] {
	out := make([]lists.Keyed[int32], b.Len)
	for i := range out {
		out[i].Value = int32(i)
	}
	if len(k) == 0 || b.Len == 0 {
		return out
	}

	switch c := b.Cols[k[0]]; c.Type.Kind.Storage() {
	case column.StoreI64:
		for i := range out {
			out[i].Key = c.I64[i]
		}
	case column.StoreDict:
		shared := c.Str(0)
		for i := range out {
			for !strings.HasPrefix(c.Str(i), shared) {
				shared = shared[:len(shared)-1]
			}
		}
		for i := range out {
			var start [8]byte
			copy(start[:], c.Str(i)[len(shared):])
			out[i].Key = int64(binary.BigEndian.Uint64(start[:]) ^ 1<<63)
		}
	}
	return out
}

// CheckKey returns an error if a row has a NULL or duplicate key.
func CheckKey(rows *column.Batch, names []string) error {
	k, err := keyOf(rows.Schema, names)
	if err == nil && len(k) > 0 {
		_, err = k.order(rows)
	}
	return err
}

// appendRow appends the encoded values of row i to dst.
func appendRow(dst []byte, b *column.Batch, i int) []byte {
	for _, c := range b.Cols {
		dst = codec.AppendValue(dst, c.Type, c.Datum(i))
	}
	return dst
}

// rowComparer compares all values of two rows, bit by bit. It reuses its buffers between comparisons.
type rowComparer struct{ a, b []byte }

func (r *rowComparer) same(a *column.Batch, i int, b *column.Batch, j int) bool {
	r.a = appendRow(r.a[:0], a, i)
	r.b = appendRow(r.b[:0], b, j)
	return bytes.Equal(r.a, r.b)
}

// RowVersion returns a hash of the values of a row, for detecting concurrent edits. It is never 0.
func RowVersion(rows *column.Batch, i int) uint64 { return max(1, xxh3.Hash(appendRow(nil, rows, i))) }

// copyRow appends row i of from to to, without sharing a string dictionary.
func copyRow(to, from *column.Batch, i int) {
	for c, col := range to.Cols {
		col.AppendFrom(from.Cols[c], i)
	}
	to.Len++
}

// Copy returns a copy of the given rows. It has its own dictionaries, which hold only the strings of those rows.
func Copy(from *column.Batch, rows []int32) *column.Batch {
	to := column.NewBatch(from.Schema, len(rows))
	copyRows(to, from, rows)
	return to
}

// copyRows is copyRow for many rows. It copies one column at a time, so that only one dictionary has to be in the
// processor's cache.
func copyRows(to, from *column.Batch, rows []int32) {
	for c, col := range to.Cols {
		if col.Dict != nil && col.Dict.Len() == 0 && len(rows) > 0 && from.Cols[c] != nil && from.Cols[c].Dict != nil {
			col.Dict = column.NewDictSize(min(len(rows), from.Cols[c].Dict.Len()))
		}
		for _, i := range rows {
			col.AppendFrom(from.Cols[c], int(i))
		}
	}
	to.Len += len(rows)
}
