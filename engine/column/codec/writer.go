package codec

import (
	"encoding/binary"
	"io"

	"signalbox/engine/column"
)

// writerBlock is how many bytes a Writer buffers before it writes them.
const writerBlock = 64 << 10

// Writer streams state that is too large for a single buffer, in the format that Reader reads. It remembers the first
// error. The zero value buffers everything in memory, for Take.
type Writer struct {
	w    io.Writer
	buf  []byte
	rows RowEncoder
	err  error
}

// NewWriter returns a Writer that writes to w. The caller must finish with Flush.
func NewWriter(w io.Writer) *Writer { return &Writer{w: w} }

// Fail records an error of the caller.
func (w *Writer) Fail(err error) {
	if w.err == nil {
		w.err = err
	}
}

// Err returns the first error.
func (w *Writer) Err() error { return w.err }

// Flush writes the buffered bytes and returns the first error.
func (w *Writer) Flush() error {
	if w.err == nil && len(w.buf) > 0 {
		_, w.err = w.w.Write(w.buf)
	}
	w.buf = w.buf[:0]
	return w.err
}

// put makes b the buffer, and flushes it once it is full. b is the previous buffer with more bytes appended.
func (w *Writer) put(b []byte) {
	w.buf = b
	if len(b) >= writerBlock && w.w != nil {
		_ = w.Flush() // w.err keeps the error.
	}
}

// Take returns the buffered bytes, and starts a new buffer.
func (w *Writer) Take() []byte {
	b := w.buf
	w.buf = nil
	return b
}

// Write writes bytes without their length.
func (w *Writer) Write(b []byte) (int, error) {
	w.put(append(w.buf, b...))
	return len(b), w.err
}

// Append lets f append to the buffer.
func (w *Writer) Append(f func(dst []byte) []byte) { w.put(f(w.buf)) }

// Uvarint writes an unsigned number.
func (w *Writer) Uvarint(v uint64) { w.put(binary.AppendUvarint(w.buf, v)) }

// Varint writes a signed number.
func (w *Writer) Varint(v int64) { w.put(binary.AppendVarint(w.buf, v)) }

// Int writes a number that is not negative.
func (w *Writer) Int(v int) { w.Uvarint(uint64(v)) }

// Bool writes one byte.
func (w *Writer) Bool(v bool) { w.put(AppendBool(w.buf, v)) }

// String writes a length-prefixed string.
func (w *Writer) String(s string) { w.put(AppendString(w.buf, s)) }

// Bytes writes length-prefixed bytes.
func (w *Writer) Bytes(b []byte) { w.put(AppendBytes(w.buf, b)) }

// Words writes a set of bits.
func (w *Writer) Words(v []uint64) {
	w.Int(len(v))
	for _, x := range v {
		w.Uvarint(x)
	}
}

// Value writes a value, which may be NULL.
func (w *Writer) Value(t column.Type, d column.Datum) { w.put(AppendValue(w.buf, t, d)) }

// Rows writes a batch without its schema, which the reader must know. It also flushes within a column, to keep the
// buffer small.
func (w *Writer) Rows(b *column.Batch) {
	w.rows.spill = func(dst []byte) []byte {
		w.put(dst)
		return w.buf
	}
	w.Int(b.Len)
	for _, c := range b.Cols {
		w.put(w.rows.appendColumn(w.buf, c, b.Len))
	}
}
