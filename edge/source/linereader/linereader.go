// Package linereader splits a byte stream into lines of bounded length. It never returns part of a line as a line.
package linereader

import (
	"bufio"
	"bytes"
	"errors"
	"io"
)

// ErrTooLong reports a line that was skipped. Reading can continue.
var ErrTooLong = errors.New("the line is too long")

// Reader reads lines that end with LF or CRLF.
type Reader struct {
	BareCR bool // a CR alone ends a line too

	in      *bufio.Reader
	limit   int
	afterCR bool // the previous chunk ended with a CR
	tail    []byte
}

// New returns a Reader for lines of up to limit bytes.
func New(in io.Reader, limit int) *Reader {
	return &Reader{in: bufio.NewReaderSize(in, 64<<10), limit: limit}
}

// Next returns the next line without its terminator. The caller may keep it.
func (r *Reader) Next() (line []byte, err error) {
	size := 0
	for ended := false; !ended && err == nil; {
		var chunk []byte
		chunk, ended, err = r.chunk()
		size += len(chunk)
		if size <= r.limit {
			line = append(line, chunk...)
		}
	}

	line = bytes.TrimRight(line, "\r")
	switch {
	case size > r.limit:
		return nil, ErrTooLong
	case err != nil:
		r.tail = line
		return nil, err
	}
	return line, nil
}

// chunk consumes the buffered input up to the next terminator, and reports whether the line has ended. The LF of a CRLF
// whose CR has already ended a line does not end another one.
func (r *Reader) chunk() (chunk []byte, ended bool, err error) {
	if _, err := r.in.Peek(1); err != nil {
		return nil, false, err
	}
	chunk, _ = r.in.Peek(r.in.Buffered())

	terminators := "\n"
	secondHalf := r.afterCR && chunk[0] == '\n'
	if r.BareCR {
		terminators = "\r\n"
	}

	end := bytes.IndexAny(chunk, terminators)
	r.afterCR = end >= 0 && chunk[end] == '\r'
	if end < 0 {
		_, err = r.in.Discard(len(chunk))
		return chunk, false, err
	}
	_, err = r.in.Discard(end + 1)
	return chunk[:end], !secondHalf, err
}

// Buffered reports whether a whole line can be read without waiting.
func (r *Reader) Buffered() bool {
	buffered, _ := r.in.Peek(r.in.Buffered())
	return bytes.IndexByte(buffered, '\n') >= 0
}

// Tail returns what followed the last terminator when the input ended.
func (r *Reader) Tail() []byte { return r.tail }
