package agg

import (
	"unsafe"

	"signalbox/engine/column"
	"signalbox/engine/column/codec"
	"signalbox/engine/column/pack"
)

// part is one column of an accumulator's state, with an element per group.
type part interface {
	grow(n int)
	clear(group int32)
	copyRange(at int, from part, first, n int)
	encode(dst []byte, n int) []byte
	decode(r *codec.Reader, n int)
	bytes() int
}

// state lists the columns of an accumulator, in the order in which they are encoded. An accumulator embeds it, points
// it at its own columns, and then only has to implement Add, Merge and Value.
type state []part

func (s state) parts() state { return s }

func (s state) Grow(n int) {
	for _, p := range s {
		p.grow(n)
	}
}

func (s state) Clear(group int32) {
	for _, p := range s {
		p.clear(group)
	}
}

func (s state) Encode(dst []byte, n int) []byte {
	for _, p := range s {
		dst = p.encode(dst, n)
	}
	return dst
}

func (s state) Decode(r *codec.Reader, n int) {
	for _, p := range s {
		p.decode(r, n)
	}
}

func (s state) Bytes() int {
	n := 0
	for _, p := range s {
		n += p.bytes()
	}
	return n
}

func (s state) copyRange(at int, other Accumulator, from, n int) {
	o := other.(interface{ parts() state }).parts()
	for i, p := range s {
		p.copyRange(at, o[i], from, n)
	}
}

// vec is a column of plain values.
type vec[T any] []T

func (v *vec[T]) grow(n int) { *v = growTo(*v, n) }

func (v *vec[T]) clear(group int32) {
	var zero T
	(*v)[group] = zero
}

func (v *vec[T]) copyRange(at int, from part, first, n int) {
	copy((*v)[at:at+n], (*from.(*vec[T]))[first:first+n])
}

func (v *vec[T]) bytes() int {
	var x T
	return len(*v) * int(unsafe.Sizeof(x))
}

func (v *vec[T]) encode(dst []byte, n int) []byte { return appendColumn(dst, (*v)[:n]) }
func (v *vec[T]) decode(r *codec.Reader, n int)   { *v = readColumn[T](r, n) }

// The number of float64 fields in moments and in comoments.
const (
	momentsWidth   = 5
	comomentsWidth = 6
)

// appendColumn packs a column of plain values.
func appendColumn[T any](dst []byte, v []T) []byte {
	switch v := any(v).(type) {
	case []bool:
		return pack.AppendBools(dst, v)
	case []int64:
		return pack.AppendInts(dst, v)
	case []float64:
		return pack.AppendFloats(dst, v)
	case [][]byte:
		return pack.AppendTexts(dst, v)
	case []column.Decimal128:
		// Most decimals are small. Subtracting the sign extension makes their upper halves 0, which compresses well.
		hi := make([]int64, len(v))
		lo := make([]int64, len(v))
		for i, x := range v {
			hi[i] = x.Hi - int64(x.Lo)>>63
			lo[i] = int64(x.Lo)
		}
		return pack.AppendInts(pack.AppendInts(dst, hi), lo)
	case []moments:
		return appendRecords(dst, v, momentsWidth, (*moments).floats)
	case []comoments:
		return appendRecords(dst, v, comomentsWidth, (*comoments).floats)
	}
	panic("agg: no column of this type")
}

// readColumn reads the n values that appendColumn wrote. It returns nil after an error.
func readColumn[T any](r *codec.Reader, n int) []T {
	if n > pack.BlockLen*(r.Left()+1) { // Corrupt input must not cause a huge allocation.
		r.Fail("a column of %d values in %d bytes", n, r.Left())
	}
	if r.Err() != nil {
		return nil
	}

	out := make([]T, n)
	switch v := any(out).(type) {
	case []bool:
		r.Unpack(func(b []byte) ([]byte, error) { return pack.Bools(b, v) })
	case []int64:
		r.Unpack(func(b []byte) ([]byte, error) { return pack.Ints(b, v) })
	case []float64:
		r.Unpack(func(b []byte) ([]byte, error) { return pack.Floats(b, v) })
	case [][]byte:
		r.Unpack(func(b []byte) ([]byte, error) { return pack.Texts(b, v) })
	case []column.Decimal128:
		hi := readColumn[int64](r, n)
		lo := readColumn[int64](r, n)
		for i := range min(len(hi), len(lo)) {
			v[i] = column.Decimal128{Hi: hi[i] + lo[i]>>63, Lo: uint64(lo[i])}
		}
	case []moments:
		readRecords(r, v, momentsWidth, (*moments).floats)
	case []comoments:
		readRecords(r, v, comomentsWidth, (*comoments).floats)
	}

	if r.Err() != nil {
		return nil
	}
	return out
}

// appendRecords packs records of floats column by column.
func appendRecords[T any](dst []byte, v []T, width int, floats func(*T) []*float64) []byte {
	col := make([]float64, len(v))
	for k := range width {
		for i := range v {
			col[i] = *floats(&v[i])[k]
		}
		dst = pack.AppendFloats(dst, col)
	}
	return dst
}

func readRecords[T any](r *codec.Reader, v []T, width int, floats func(*T) []*float64) {
	for k := range width {
		for i, x := range readColumn[float64](r, len(v)) {
			*floats(&v[i])[k] = x
		}
	}
}

// checkCounts fails r if a decoded count is negative, or is 0 although has says that the group has values.
func checkCounts(r *codec.Reader, has []bool, counts []int64) {
	for i, c := range counts {
		if c < 0 || (c == 0 && i < len(has) && has[i]) {
			r.Fail("a count is out of range")
		}
	}
}
