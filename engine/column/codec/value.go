package codec

import (
	"encoding/binary"
	"math"

	"signalbox/engine/column"
)

// maxValueDepth limits how deeply a decoded value may be nested.
const maxValueDepth = 32

// AppendValue appends a value, which may be NULL.
func AppendValue(dst []byte, t column.Type, d column.Datum) []byte {
	return appendValue(dst, t, d, false)
}

// AppendKey is like AppendValue, but gives the same bytes for all values that GROUP BY treats as equal. It normalizes
// zeros and NaNs.
func AppendKey(dst []byte, t column.Type, d column.Datum) []byte { return appendValue(dst, t, d, true) }

// AppendCell is AppendKey for row i of a column; a nil column is NULL.
func AppendCell(dst []byte, c *column.Column, i int) []byte {
	if c == nil || c.IsNull(i) {
		return append(dst, 0)
	}
	switch c.Type.Kind.Storage() {
	case column.StoreI64:
		return binary.AppendVarint(append(dst, 1), c.I64[i])
	case column.StoreDict:
		return AppendString(append(dst, 1), c.Str(i))
	}
	return AppendKey(dst, c.Type, c.Datum(i))
}

func appendValue(dst []byte, t column.Type, d column.Datum, key bool) []byte {
	if d.Null || t.Kind == column.Void {
		return append(dst, 0)
	}
	return appendPresent(append(dst, 1), t, d, key)
}

// appendPresent appends a value that is not NULL.
func appendPresent(dst []byte, t column.Type, d column.Datum, key bool) []byte {
	switch t.Kind.Storage() {
	case column.StoreI64:
		return binary.AppendVarint(dst, d.I)
	case column.StoreF64:
		if key {
			return binary.LittleEndian.AppendUint64(dst, KeyBits(d.F))
		}
		return binary.LittleEndian.AppendUint64(dst, math.Float64bits(d.F))
	case column.StoreDict:
		return AppendString(dst, d.S)
	case column.StoreDec:
		return binary.LittleEndian.AppendUint64(binary.LittleEndian.AppendUint64(dst, uint64(d.Dec.Hi)), d.Dec.Lo)
	case column.StoreAny:
		dst = binary.AppendUvarint(dst, uint64(len(d.L)))
		for i, m := range d.L {
			dst = appendValue(dst, t.Member(i), m, key)
		}
	}
	return dst
}

// KeyBits returns the bits of a float for use in a key. Both zeros give the same bits, and every NaN gives those of the
// NaN that Spark hashes.
func KeyBits(f float64) uint64 {
	switch {
	case f == 0:
		return 0
	case f != f:
		return 0x7ff8000000000000
	}
	return math.Float64bits(f)
}

// Value reads what AppendValue or AppendKey wrote.
func (r *Reader) Value(t column.Type) column.Datum { return r.value(t, 0) }

// AppendTo appends what Value would return to a column, without boxing it.
func (r *Reader) AppendTo(c *column.Column) {
	switch store := c.Type.Kind.Storage(); {
	case !r.Bool():
		c.AppendNull()
	case store == column.StoreI64:
		c.AppendI64(r.Varint())
	case store == column.StoreF64:
		c.AppendF64(r.Float())
	case store == column.StoreDict:
		c.AppendBytes(r.Bytes())
	default:
		c.Append(r.present(c.Type, 0))
	}
}

func (r *Reader) value(t column.Type, depth int) column.Datum {
	if !r.Bool() {
		return column.NullDatum
	}
	return r.present(t, depth)
}

// present reads what appendPresent wrote.
func (r *Reader) present(t column.Type, depth int) column.Datum {
	switch t.Kind.Storage() {
	case column.StoreI64:
		return column.I64(r.Varint())
	case column.StoreF64:
		return column.F64(r.Float())
	case column.StoreDict:
		return column.Str(r.String())
	case column.StoreDec:
		return column.Datum{Dec: column.Decimal128{Hi: int64(r.Uint64()), Lo: r.Uint64()}}
	case column.StoreAny:
		return r.nested(t, depth+1)
	}
	return column.NullDatum
}

// nested reads the members of an array, struct or map.
func (r *Reader) nested(t column.Type, depth int) column.Datum {
	n := r.Count()
	wrongCount := (t.Kind == column.Struct && n != len(t.Fields)) || (t.Kind == column.Map && n%2 != 0)
	if wrongCount || depth > maxValueDepth {
		r.Fail("%d members of a %s at depth %d", n, t.Kind, depth)
		return column.NullDatum
	}

	d := column.Datum{L: make([]column.Datum, 0, n)}
	for i := 0; i < n && r.err == nil; i++ {
		d.L = append(d.L, r.value(t.Member(i), depth))
	}
	return d
}
