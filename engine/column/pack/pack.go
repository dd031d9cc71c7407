// Package pack compresses columns of numbers, booleans, strings and sets. Closed windows are stored in this form, and
// frames use its bit packing too.
//
// The compression is lossless, even for NaN payloads, both zeros and subnormals, and equal columns give equal bytes on
// every machine. Decoding damaged bytes never panics, and never takes more memory than the caller asked for. A column
// of numbers is divided into blocks that are encoded independently. The number of values is not stored, so the caller
// must remember it.
package pack

import (
	"encoding/binary"
	"errors"
)

// BlockLen is the number of values in a block, which share one encoding.
const BlockLen = 1024

// ErrCorrupt is returned for bytes that no Append function can have written.
var ErrCorrupt = errors.New("pack: corrupt column")

// The first byte of a column of booleans selects its encoding.
const (
	allFalse = 0
	allTrue  = 1
	bitmap   = 2
)

// AppendBools appends a column of booleans. It takes one byte if all are equal, and otherwise one more bit for each.
func AppendBools(dst []byte, v []bool) []byte {
	n := 0
	for _, x := range v {
		if x {
			n++
		}
	}
	switch n {
	case 0:
		return append(dst, allFalse)
	case len(v):
		return append(dst, allTrue)
	}

	dst = append(dst, bitmap)
	for i := 0; i < len(v); i += 8 {
		b := byte(0)
		for k, x := range v[i:min(i+8, len(v))] {
			if x {
				b |= 1 << k
			}
		}
		dst = append(dst, b)
	}
	return dst
}

// Bools decodes len(out) values that AppendBools wrote, and returns the bytes after them.
func Bools(b []byte, out []bool) ([]byte, error) {
	if len(b) == 0 || b[0] > bitmap {
		return nil, ErrCorrupt
	}

	kind := b[0]
	b = b[1:]
	if kind != bitmap {
		for i := range out {
			out[i] = kind == allTrue
		}
		return b, nil
	}

	n := (len(out) + 7) / 8
	if len(b) < n {
		return nil, ErrCorrupt
	}
	for i := range out {
		out[i] = b[i>>3]&(1<<(i&7)) != 0
	}
	return b[n:], nil
}

// reader decodes values from the front of b. After a failure, b is empty and err stays set.
type reader struct {
	b   []byte
	err error
}

func (r *reader) fail() {
	r.b = nil
	r.err = ErrCorrupt
}

func (r *reader) byte() byte {
	if len(r.b) == 0 {
		r.fail()
		return 0
	}
	x := r.b[0]
	r.b = r.b[1:]
	return x
}

func (r *reader) take(n int) []byte {
	if n > len(r.b) {
		r.fail()
		return nil
	}
	x := r.b[:n]
	r.b = r.b[n:]
	return x
}

func (r *reader) uvarint() uint64 {
	v, n := binary.Uvarint(r.b)
	if n <= 0 {
		r.fail()
		return 0
	}
	r.b = r.b[n:]
	return v
}

func (r *reader) varint() int64 {
	v, n := binary.Varint(r.b)
	if n <= 0 {
		r.fail()
		return 0
	}
	r.b = r.b[n:]
	return v
}
