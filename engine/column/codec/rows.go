package codec

import (
	"encoding/binary"
	"math"

	"signalbox/engine/column"
)

// maxTypeDepth limits how deeply a decoded type may be nested.
const maxTypeDepth = 16

// AppendSchema appends a schema: its name, the ordinal of its time column, and the names and types of its fields.
func AppendSchema(dst []byte, s *column.Schema) []byte {
	dst = AppendString(dst, s.Name)
	dst = binary.AppendVarint(dst, int64(s.Time))
	return appendFields(dst, s.Fields)
}

func appendFields(dst []byte, fs []column.Field) []byte {
	dst = binary.AppendUvarint(dst, uint64(len(fs)))
	for _, f := range fs {
		dst = appendType(AppendString(dst, f.Name), f.Type)
	}
	return dst
}

func appendType(dst []byte, t column.Type) []byte {
	dst = append(dst, byte(t.Kind))
	if hasParameters(t.Kind) {
		dst = append(dst, t.Precision, t.Scale)
	}
	switch t.Kind {
	case column.Array:
		dst = appendType(dst, *t.Elem)
	case column.Map:
		dst = appendType(appendType(dst, *t.Key), *t.Elem)
	case column.Struct:
		dst = appendFields(dst, t.Fields)
	}
	return dst
}

// Schema reads what AppendSchema wrote.
func (r *Reader) Schema() *column.Schema {
	s := &column.Schema{Name: r.String(), Time: int(r.Varint())}
	s.Fields = r.fields(0)
	if s.Time < -1 || s.Time >= len(s.Fields) {
		r.Fail("time column %d of %d", s.Time, len(s.Fields))
		s.Time = -1
	}
	return s
}

func (r *Reader) fields(depth int) []column.Field {
	n := r.Count()
	out := make([]column.Field, 0, min(n, 1024))
	for range n {
		if r.err != nil {
			return nil
		}
		out = append(out, column.Field{Name: r.String(), Type: r.typ(depth)})
	}
	return out
}

func (r *Reader) typ(depth int) column.Type {
	t := column.Type{Kind: column.Kind(r.Byte())}
	if depth > maxTypeDepth || t.Kind > column.TimestampNS {
		r.Fail("type %d at depth %d", t.Kind, depth)
		return column.Type{}
	}

	if hasParameters(t.Kind) {
		t.Precision = r.Byte()
		t.Scale = r.Byte()
	}
	switch t.Kind {
	case column.IntervalDT, column.IntervalYM:
		if from, to := t.Precision, t.Scale; !validIntervalFields(from, to) {
			r.Fail("interval of fields %d to %d", from, to)
			return column.Type{}
		}
	case column.Array:
		t = column.ArrayOf(r.typ(depth + 1))
	case column.Map:
		k := r.typ(depth + 1)
		v := r.typ(depth + 1)
		t.Key = &k
		t.Elem = &v
	case column.Struct:
		t.Fields = r.fields(depth + 1)
	}
	return t
}

// validIntervalFields checks the Precision and Scale of an interval type, which hold its first and last field plus 1.
// A from of 0 stands for the full range. Year-month fields cannot be mixed with day-time fields.
func validIntervalFields(from, to uint8) bool {
	if from == 0 {
		return true
	}
	sameFamily := (from-1 <= column.FieldMonth) == (to-1 <= column.FieldMonth)
	return from <= to && to <= column.FieldSecond+1 && sameFamily
}

// hasParameters reports whether Precision and Scale are part of a type of this kind. They hold the digits of a DECIMAL,
// the fields of an interval, or whether a struct is a calendar interval.
func hasParameters(k column.Kind) bool {
	return k == column.Decimal || k == column.IntervalDT || k == column.IntervalYM || k == column.Struct
}

// RowEncoder encodes batches column by column. It reuses scratch memory between batches, and is not safe for concurrent
// use.
type RowEncoder struct {
	// An encoded string column has a dictionary of its own, with only the strings that it uses. local maps a code of
	// the source dictionary to its new code plus 1. It is all zeros between columns.
	local []uint32
	used  []uint32 // the source codes, in order of first use

	// spill, if set, takes the bytes encoded so far and returns the buffer to continue with.
	spill func([]byte) []byte
}

// spillEvery is the number of values between two calls of spill.
const spillEvery = 4096

// spillIfDue returns the buffer to append value i to, after spilling dst if that is due.
func (e *RowEncoder) spillIfDue(dst []byte, i int) []byte {
	if i%spillEvery == 0 && e.spill != nil {
		return e.spill(dst)
	}
	return dst
}

// AppendRows appends the rows of b, without the schema.
func (e *RowEncoder) AppendRows(dst []byte, b *column.Batch) []byte {
	dst = binary.AppendUvarint(dst, uint64(b.Len))
	for _, c := range b.Cols {
		dst = e.appendColumn(dst, c, b.Len)
	}
	return dst
}

// The first byte of an encoded column says whether a NULL bitmap precedes the values.
const (
	colPlain = iota
	colNulls
)

func (e *RowEncoder) appendColumn(dst []byte, c *column.Column, n int) []byte {
	if c.HasNulls() && c.Type.Kind != column.Void {
		dst = append(dst, colNulls)
		for i := 0; i < n; i += 64 {
			var w uint64
			if i>>6 < len(c.Nulls) {
				w = c.Nulls[i>>6]
			}
			// Clear the bits beyond the last row, which must not affect the bytes.
			if n-i < 64 {
				w &= 1<<(n-i) - 1
			}
			dst = binary.LittleEndian.AppendUint64(dst, w)
		}
	} else {
		dst = append(dst, colPlain)
	}

	switch c.Type.Kind.Storage() {
	case column.StoreI64:
		var prev int64
		// Each value is written as its difference from the previous one.
		for i := range n {
			// A NULL row holds an arbitrary value, which must not affect the bytes.
			v := prev
			if !c.IsNull(i) {
				v = c.I64[i]
			}
			dst = binary.AppendVarint(e.spillIfDue(dst, i), v-prev)
			prev = v
		}
	case column.StoreF64:
		for i := range n {
			var bits uint64
			if !c.IsNull(i) {
				bits = math.Float64bits(c.F64[i])
			}
			dst = binary.LittleEndian.AppendUint64(e.spillIfDue(dst, i), bits)
		}
	case column.StoreDict:
		dst = e.appendDict(dst, c, n)
	default:
		for i := range n {
			if !c.IsNull(i) {
				dst = appendPresent(e.spillIfDue(dst, i), c.Type, c.Datum(i), false)
			}
		}
	}
	return dst
}

// appendDict appends the strings that the column uses, and then each row's index into that list. A NULL row gets index
// 0.
func (e *RowEncoder) appendDict(dst []byte, c *column.Column, n int) []byte {
	if len(e.local) < c.Dict.Len() {
		e.local = append(e.local, make([]uint32, c.Dict.Len()-len(e.local))...)
	}

	e.used = e.used[:0]
	for i := range n {
		code := c.Codes[i]
		if !c.IsNull(i) && e.local[code] == 0 {
			e.used = append(e.used, code)
			e.local[code] = uint32(len(e.used))
		}
	}

	dst = binary.AppendUvarint(dst, uint64(len(e.used)))
	for i, code := range e.used {
		dst = AppendString(e.spillIfDue(dst, i), c.Dict.Values[code])
	}
	for i := range n {
		var local uint32 = 1
		if !c.IsNull(i) {
			local = e.local[c.Codes[i]]
		}
		dst = binary.AppendUvarint(e.spillIfDue(dst, i), uint64(local-1))
	}

	for _, code := range e.used {
		e.local[code] = 0
	}
	return dst
}

// Rows reads rows of a schema into a new batch.
func (r *Reader) Rows(s *column.Schema) *column.Batch {
	n := int(r.Uvarint())
	b := &column.Batch{Schema: s, Cols: make([]*column.Column, len(s.Fields)), Len: n}
	// Bound the allocation by the input. Even a row that is NULL takes one bit of the bitmap.
	if n < 0 || n > 64*(r.Left()+1) {
		r.Fail("%d rows in %d bytes", n, r.Left())
		return &column.Batch{Schema: s, Cols: b.Cols}
	}

	for i, f := range s.Fields {
		if r.err != nil {
			break
		}
		b.Cols[i] = r.column(f.Type, n)
	}
	return b
}

func (r *Reader) column(t column.Type, n int) *column.Column {
	mode := r.Byte()
	if mode > colNulls {
		r.Fail("column mode %d", mode)
		return nil
	}

	var nulls []uint64
	if mode == colNulls {
		for range (n + 63) / 64 {
			nulls = append(nulls, r.Uint64())
			if r.err != nil {
				return nil
			}
		}
	}

	if st := t.Kind.Storage(); st != column.StoreNone && nulls == nil && n > r.Left() {
		r.Fail("%d values in %d bytes", n, r.Left())
		return nil
	}

	c := column.New(t, min(n, 64*(r.Left()+1)))
	r.fill(c, n, nulls)
	c.Nulls = nulls
	c.SetLen(n)
	return c
}

// fill reads n values into the slices of c. The caller sets the NULL bitmap and the length.
func (r *Reader) fill(c *column.Column, n int, nulls []uint64) {
	switch c.Type.Kind.Storage() {
	case column.StoreI64:
		var prev int64
		for i := 0; i < n && r.err == nil; i++ {
			prev += r.Varint()
			c.I64 = append(c.I64, prev)
		}
	case column.StoreF64:
		for i := 0; i < n && r.err == nil; i++ {
			c.F64 = append(c.F64, r.Float())
		}
	case column.StoreDict:
		r.fillDict(c, n)
	case column.StoreDec, column.StoreAny:
		for i := 0; i < n && r.err == nil; i++ {
			d := column.Datum{}
			if nulls == nil || nulls[i>>6]&(1<<(i&63)) == 0 {
				d = r.present(c.Type, 0)
			}
			if c.Type.Kind == column.Decimal {
				c.Dec = append(c.Dec, d.Dec)
			} else {
				c.Any = append(c.Any, d)
			}
		}
	}
}

// sharedStringBytes is the size at which a group of decoded strings ends. The strings of a group share one allocation,
// which any one of them keeps alive.
const sharedStringBytes = 512

// appendStrings reads between one and n strings into a single allocation, and appends them to values.
func (r *Reader) appendStrings(values []string, n int) []string {
	// First skip over the strings to find their end. Then copy those bytes once, with their length prefixes, and read
	// them again to cut each string out of the copy.
	start := r.off
	count := 0
	for ; count < n && r.off-start < sharedStringBytes && r.err == nil; count++ {
		r.Bytes()
	}
	if r.err != nil {
		return values
	}

	text := string(r.b[start:r.off])
	r.off = start
	for range count {
		size := len(r.Bytes())
		values = append(values, text[r.off-start-size:r.off-start])
	}
	return values
}

func (r *Reader) fillDict(c *column.Column, n int) {
	k := r.Count()
	values := make([]string, 0, k)
	for len(values) < k && r.err == nil {
		values = r.appendStrings(values, k-len(values))
	}
	if len(values) == 0 {
		// NULL rows have code 0, which must exist.
		values = append(values, "")
	}
	c.Dict = column.DictOf(values)

	for i := 0; i < n && r.err == nil; i++ {
		v := r.Uvarint()
		if v >= uint64(len(values)) {
			r.Fail("string %d of %d", v, len(values))
			return
		}
		c.Codes = append(c.Codes, uint32(v))
	}
}
