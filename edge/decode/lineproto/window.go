package lineproto

import (
	"bytes"
	"io"
	"unicode/utf8"
)

const (
	// windowSize is how many bytes are read ahead. Several lines of maxLine fit, and reads are large enough to bypass
	// the buffer of a bufio.Reader of 256 KiB.
	windowSize = 256<<10 + lowWater
	// slack is the number of zero bytes after the data, so that whole words can be loaded near its end.
	slack = 64
)

// window is the part of the input that is in memory: buf[pos:end].
type window struct {
	rd   io.Reader
	buf  []byte
	pos  int
	end  int
	eof  bool
	err  error // the error that ended the input, unless it was io.EOF
	base int64 // the offset of buf[0] in the input
	line int64 // the number of newlines before pos

	// These fields cache the UTF-8 check of plainLine.
	checked int64 // the input offset, at the end of a line, up to which the window was checked
	plain   bool  // the text is valid from pos up to checked

	unescaped []byte // scratch space for the scanner
}

func newWindow(rd io.Reader) *window {
	return &window{rd: rd, buf: make([]byte, windowSize+slack)}
}

// load replaces the input by a message.
func (w *window) load(msg []byte) {
	if need := len(msg) + slack; cap(w.buf) < need {
		w.buf = make([]byte, need)
	}
	w.buf = w.buf[:cap(w.buf)]
	n := copy(w.buf, msg)
	clear(w.buf[n : n+slack])
	*w = window{buf: w.buf, end: n, eof: true}
}

// fill moves the unconsumed bytes to the front, and reads more. It returns false at the end of the input, or if the
// window is full.
func (w *window) fill() bool {
	if w.eof {
		return false
	}

	if w.pos > 0 {
		copy(w.buf, w.buf[w.pos:w.end])
		w.base += int64(w.pos)
		w.end -= w.pos
		w.pos = 0
	}
	room := w.buf[w.end : len(w.buf)-slack]
	if len(room) == 0 {
		return false
	}

	for tries := 0; ; tries++ {
		n, err := w.rd.Read(room)
		w.end += n
		if err != nil || tries == 100 {
			w.eof = true
			if err == nil {
				err = io.ErrNoProgress
			}
			if err != io.EOF {
				w.err = err
			}
		}
		if n > 0 || w.eof {
			clear(w.buf[w.end : w.end+slack])
			return n > 0
		}
	}
}

// lineEnd returns the index after the newline of the line that starts at from, and reads more input as needed. The last
// line of the input may lack the newline. It returns false if the line does not fit the window. Both indexes are
// relative to pos, because fill moves the data.
func (w *window) lineEnd(from int) (int, bool) {
	for at := from; ; {
		if i := bytes.IndexByte(w.buf[w.pos+at:w.end], '\n'); i >= 0 {
			return at + i + 1, true
		}
		at = w.end - w.pos
		if !w.fill() {
			return w.end - w.pos, w.eof
		}
	}
}

// skipLine drops the rest of the current physical line, however long it is.
func (w *window) skipLine() {
	for {
		if i := bytes.IndexByte(w.buf[w.pos:w.end], '\n'); i >= 0 {
			w.pos += i + 1
			w.line++
			return
		}
		w.pos = w.end
		if !w.fill() {
			return
		}
	}
}

// plainLine cuts buf at the end of the line that contains p. It returns nil if the line is incomplete or is not
// UTF-8.
func (w *window) plainLine(p int) []byte {
	n := bytes.IndexByte(w.buf[min(p, w.end):w.end], '\n')
	if n < 0 {
		return nil
	}

	// Checking all complete lines of the window at once is much faster than checking each.
	if w.base+int64(p) >= w.checked {
		end := bytes.LastIndexByte(w.buf[:w.end], '\n')
		w.checked = w.base + int64(end)
		w.plain = utf8.Valid(w.buf[w.pos:end])
	}
	if !w.plain && !utf8.Valid(w.buf[p:p+n]) {
		return nil
	}
	return w.buf[:p+n]
}
