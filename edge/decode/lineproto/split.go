package lineproto

import (
	"bytes"
	"iter"
	"strconv"
)

// Lines splits text exactly where Reader and Decoder do. Each line includes its newline, if it has one. A quoted
// string can contain newlines only in a well-formed line, so an unclosed quote affects no other line.
func Lines(text []byte) iter.Seq[[]byte] {
	return func(yield func([]byte) bool) {
		lib := library{win: &window{buf: text, end: len(text), eof: true}}
		var e entry
		for w := lib.win; w.pos < w.end; {
			from := w.pos
			if n, _ := w.lineEnd(0); bytes.IndexByte(text[from:from+n], '"') < 0 {
				w.pos += n
			} else if !w.skipBlank() {
				lib.each(&e, func(error) {})
			}
			if !yield(text[from:w.pos:w.pos]) {
				return
			}
		}
	}
}

// CutTimestamp splits a line, as Lines yields it, into the timestamp and the text before it, which ends with a space.
func CutTimestamp(line []byte) (before []byte, timestamp int64, found bool) {
	line = bytes.TrimRight(line, " \r\n")
	before = line[:bytes.LastIndexByte(line, ' ')+1]
	timestamp, err := strconv.ParseInt(string(line[len(before):]), 10, 64)
	if err != nil || bytes.IndexByte(before, '=') < 0 {
		return line, 0, false
	}
	return before, timestamp, true
}
