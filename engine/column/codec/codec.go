// Package codec defines how values are encoded in log entries, the outbox and snapshots. The format uses little-endian
// numbers, varints and length prefixes, and the reader must know the types.
//
// Any input decodes either to values or to an error that wraps ErrCorrupt, and allocation is bounded by the size of the
// input. Equal values give the same bytes on every node. The package does not know what the values mean.
package codec

import (
	"encoding/binary"
	"errors"
	"fmt"
	"math"
)

// ErrCorrupt is wrapped by every decoding error.
var ErrCorrupt = errors.New("corrupt encoding")

// AppendString appends a length-prefixed string.
func AppendString(dst []byte, s string) []byte {
	return append(binary.AppendUvarint(dst, uint64(len(s))), s...)
}

// AppendBytes appends length-prefixed bytes.
func AppendBytes(dst, b []byte) []byte {
	return append(binary.AppendUvarint(dst, uint64(len(b))), b...)
}

// AppendBool appends one byte.
func AppendBool(dst []byte, v bool) []byte {
	if v {
		return append(dst, 1)
	}
	return append(dst, 0)
}

// Reader decodes values from a byte slice in sequence. It remembers the first failure, and later reads return zero
// values, so that callers need to check only once, with End or Err.
type Reader struct {
	b    []byte
	off  int
	what string
	err  error
}

// NewReader returns a Reader for b. what describes the input in error messages.
func NewReader(b []byte, what string) *Reader { return &Reader{b: b, what: what} }

// Fail records a failure at the current position.
func (r *Reader) Fail(format string, args ...any) {
	if r.err == nil {
		r.err = fmt.Errorf("%w: %s at byte %d: %s", ErrCorrupt, r.what, r.off, fmt.Sprintf(format, args...))
	}
}

// Err returns the first failure.
func (r *Reader) Err() error { return r.err }

// End returns the first failure, or an error if bytes are left over.
func (r *Reader) End() error {
	if r.err == nil && r.off != len(r.b) {
		r.Fail("%d bytes left over", len(r.b)-r.off)
	}
	return r.err
}

// Left returns the number of unread bytes.
func (r *Reader) Left() int { return len(r.b) - r.off }

// Byte reads one byte.
func (r *Reader) Byte() byte {
	if r.err != nil || r.off >= len(r.b) {
		r.Fail("ends too early")
		return 0
	}
	r.off++
	return r.b[r.off-1]
}

// Bool reads one byte that must be 0 or 1.
func (r *Reader) Bool() bool {
	v := r.Byte()
	if v > 1 {
		r.Fail("flag %d", v)
	}
	return v == 1
}

// Uvarint reads an unsigned number.
func (r *Reader) Uvarint() uint64 {
	if r.err != nil {
		return 0
	}
	v, n := binary.Uvarint(r.b[r.off:])
	if n <= 0 {
		r.Fail("bad number")
		return 0
	}
	r.off += n
	return v
}

// Varint reads a signed number.
func (r *Reader) Varint() int64 {
	if r.err != nil {
		return 0
	}
	v, n := binary.Varint(r.b[r.off:])
	if n <= 0 {
		r.Fail("bad number")
		return 0
	}
	r.off += n
	return v
}

// maxInt bounds the numbers that Int reads.
const maxInt = 1 << 30

// Int reads a non-negative integer of at most maxInt. Unlike Count, it does not check the number against the size of
// the input.
func (r *Reader) Int() int {
	v := r.Uvarint()
	if v > maxInt {
		r.Fail("the number %d is out of range", v)
		return 0
	}
	return int(v)
}

// Words reads a bit set. It returns nil for a set without words.
func (r *Reader) Words() (w []uint64) {
	for range r.Count() {
		w = append(w, r.Uvarint())
	}
	return w
}

// Count reads the length of a list whose elements take at least one byte each, so that it cannot exceed the input.
func (r *Reader) Count() int {
	v := r.Uvarint()
	if v > uint64(r.Left()) {
		r.Fail("list of %d in %d bytes", v, r.Left())
		return 0
	}
	return int(v)
}

// Take reads n raw bytes; they alias the input.
func (r *Reader) Take(n int) []byte {
	if r.err != nil || n < 0 || n > r.Left() {
		r.Fail("%d bytes wanted, %d left", n, r.Left())
		return nil
	}
	b := r.b[r.off : r.off+n : r.off+n]
	r.off += n
	return b
}

// Unpack passes the unread bytes to read, which decodes a prefix of them and returns the rest, as the decoders of
// package pack do.
func (r *Reader) Unpack(read func(b []byte) ([]byte, error)) {
	if r.err != nil {
		return
	}
	rest, err := read(r.b[r.off:])
	if err != nil {
		r.Fail("%v", err)
		return
	}
	r.off = len(r.b) - len(rest)
}

// Bytes reads length-prefixed bytes; they alias the input.
func (r *Reader) Bytes() []byte { return r.Take(r.Count()) }

// String reads a length-prefixed string.
func (r *Reader) String() string { return string(r.Bytes()) }

// Hash reads 16 bytes.
func (r *Reader) Hash() (h [16]byte) {
	copy(h[:], r.Take(16))
	return h
}

// Uint64 reads 8 bytes.
func (r *Reader) Uint64() uint64 {
	if b := r.Take(8); b != nil {
		return binary.LittleEndian.Uint64(b)
	}
	return 0
}

// Float reads 8 bytes.
func (r *Reader) Float() float64 { return math.Float64frombits(r.Uint64()) }
