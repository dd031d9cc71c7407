package codec

import (
	"encoding/binary"
	"slices"

	"signalbox/engine/column"
	"signalbox/engine/column/pack"
)

// A page is the compressed form of the values of one column. It has a flag for NULLs, their bitmap if the flag is set,
// and then the values as package pack encodes them. Integers are preceded by the unit that they were divided by (1,
// 1000 or 1000000), or by deltasMarker. Decimals and nested values are not compressed, and are written by AppendValue.
// Pages compresses the values of a column into a page, and decompresses them. A page records neither the type nor the
// number of its values. For strings it holds only the codes, so the caller must keep the dictionary. The zero value is
// ready to use. Pages is not safe for concurrent use.
type Pages struct {
	ints   []int64
	floats []float64
}

// Append appends all values of a column as one page.
func (p *Pages) Append(dst []byte, c *column.Column) []byte {
	n := c.Len()
	storage := c.Type.Kind.Storage()
	if !packs(storage) {
		for i := range n {
			dst = AppendValue(dst, c.Type, c.Datum(i))
		}
		return dst
	}

	dst = AppendBool(dst, c.HasNulls())
	if c.HasNulls() {
		words := make([]uint64, (n+63)/64)
		copy(words, c.Nulls)
		dst = pack.AppendSet(dst, words)
	}

	switch storage {
	case column.StoreF64:
		p.floats = append(p.floats[:0], c.F64[:n]...)
		return pack.AppendFloats(dst, bridgeNulls(p.floats, c))
	case column.StoreDict:
		p.ints = p.ints[:0]
		for _, code := range c.Codes[:n] {
			p.ints = append(p.ints, int64(code))
		}
		return pack.AppendInts(dst, bridgeNulls(p.ints, c))
	}

	p.ints = bridgeNulls(append(p.ints[:0], c.I64[:n]...), c)

	// Timestamps are often whole milliseconds or seconds, so divide out common factors of 1000.
	unit := uint64(1)
	for ; unit < 1e6 && !slices.ContainsFunc(p.ints, func(v int64) bool { return v%1000 != 0 }); unit *= 1000 {
		for i := range p.ints {
			p.ints[i] /= 1000
		}
	}

	// If the values rarely change, also encode their differences, and keep the shorter encoding.
	from := len(dst)
	dst = pack.AppendInts(binary.AppendUvarint(dst, unit), p.ints)
	plainEnd := len(dst)
	if unit == 1 && toDeltas(p.ints) < n/4 {
		dst = pack.AppendInts(append(dst, deltasMarker), p.ints)
		plainSize := plainEnd - from
		deltasSize := len(dst) - plainEnd
		if deltasSize < plainSize {
			return append(dst[:from], dst[plainEnd:]...)
		}
		return dst[:plainEnd]
	}
	return dst
}

// deltasMarker, in place of the unit, marks a page of integers that holds the differences between consecutive values.
const deltasMarker = 0

// toDeltas replaces values by their zigzag-coded differences, and returns how many are not zero.
func toDeltas(values []int64) (changes int) {
	last := int64(0)
	for i, v := range values {
		d := v - last
		values[i] = d<<1 ^ d>>63
		last = v
		if d != 0 {
			changes++
		}
	}
	return changes
}

// fromDeltas reverses toDeltas.
func fromDeltas(values []int64) {
	last := int64(0)
	for i, v := range values {
		last += int64(uint64(v)>>1) ^ -(v & 1)
		values[i] = last
	}
}

// packs reports whether values of this storage are compressed. Others are written one by one.
func packs(s column.Storage) bool {
	return s == column.StoreI64 || s == column.StoreF64 || s == column.StoreDict
}

// bridgeNulls repeats the previous value at each NULL, which compresses best.
func bridgeNulls[T int64 | float64](values []T, c *column.Column) []T {
	if !c.HasNulls() {
		return values
	}
	var last T
	for i, v := range values {
		if !c.IsNull(i) {
			last = v
		}
		values[i] = last
	}
	return values
}

// Read replaces the values of c by the n values of a page. c must already have the right type and dictionary.
func (p *Pages) Read(r *Reader, c *column.Column, n int) {
	c.Resize(n)
	storage := c.Type.Kind.Storage()
	if !packs(storage) {
		for i := range n {
			c.Set(i, r.Value(c.Type))
		}
		return
	}

	if r.Bool() {
		c.Nulls = append(c.Nulls, make([]uint64, (n+63)/64)...)
		r.Unpack(func(b []byte) (rest []byte, err error) {
			_, rest, err = pack.Set(b, c.Nulls)
			return rest, err
		})
	}

	switch storage {
	case column.StoreF64:
		r.Unpack(func(b []byte) ([]byte, error) { return pack.Floats(b, c.F64) })
	case column.StoreDict:
		p.ints = slices.Grow(p.ints[:0], n)[:n]
		r.Unpack(func(b []byte) ([]byte, error) { return pack.Ints(b, p.ints) })
		codes := c.Codes[:len(p.ints)]
		size := uint64(c.Dict.Len())
		for i, code := range p.ints {
			if uint64(code) >= size {
				r.Fail("code %d of %d strings", code, size)
				return
			}
			codes[i] = uint32(code)
		}
	default:
		unit := int64(r.Uvarint())
		values := c.I64
		r.Unpack(func(b []byte) ([]byte, error) { return pack.Ints(b, values) })
		if unit == deltasMarker {
			fromDeltas(values)
		} else if unit != 1 {
			for i := range values {
				values[i] *= unit
			}
		}
	}
}
