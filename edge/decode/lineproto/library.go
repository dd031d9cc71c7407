package lineproto

import (
	"bytes"
	"errors"
	"fmt"
	"io"

	lp "github.com/influxdata/line-protocol/v2/lineprotocol"
)

// entry is one decoded line.
type entry struct {
	name    []byte
	tags    []tag
	fields  []field
	time    int64 // in the precision of the input
	hasTime bool
	line    int64  // 1-based
	offset  int64  // of the line's first byte in the input
	text    []byte // the start of the line, for error reports
	arena   []byte // holds the bytes of the name, the keys and the string values
}

type tag struct{ key, value []byte }

type field struct {
	key   []byte
	kind  lp.ValueKind
	value lp.Value
	str   []byte // the value, if kind is lp.String
}

// keep returns a copy of b in the entry's arena, because the library reuses its buffer.
func (e *entry) keep(b []byte) []byte {
	at := len(e.arena)
	e.arena = append(e.arena, b...)
	return e.arena[at:len(e.arena):len(e.arena)]
}

func (e *entry) reset() {
	e.name = nil
	e.tags = e.tags[:0]
	e.fields = e.fields[:0]
	e.arena = e.arena[:0]
	e.time = 0
	e.hasTime = false
}

// library decodes one entry at a time at the window's position, using InfluxData's decoder. It is the decoder's
// io.Reader, and hands over one physical line at a time, so that it always knows how much the decoder has consumed. The
// decoder reads a further line only if a quoted string continues there.
type library struct {
	win *window
	dec *lp.Decoder // nil if the next entry needs a new decoder
	// skipsLine is set if the decoder may skip up to the next line feed, as it does after an error. Read then supplies
	// one, so that the next line is never skipped.
	skipsLine bool
	ended     bool // the decoder has seen the end of the input, and cannot be used again

	// The remaining fields describe the current entry.
	given    int    // the number of bytes handed to the decoder, counted from win.pos
	rest     []byte // the part of the current physical line, after rewriting, that the decoder has not read yet
	rewriter rewriter
	drain    bool // Read returns io.EOF, so that the decoder finishes what it has buffered
	long     bool // the entry is longer than maxLine
}

var errLong = errors.New("line is too long")

// Read implements io.Reader for the decoder.
func (l *library) Read(p []byte) (int, error) {
	if l.drain {
		return 0, io.EOF
	}

	if l.skipsLine {
		l.skipsLine = false
		return copy(p, "\n"), nil
	}

	if len(l.rest) == 0 {
		end, ok := l.win.lineEnd(l.given)
		if !ok || end > maxLine {
			l.long = true
			return 0, errLong
		}
		if end == l.given {
			l.ended = true
			return 0, io.EOF
		}
		l.rest = l.rewriter.line(l.win.buf[l.win.pos+l.given : l.win.pos+end])
		l.given = end
	}

	n := copy(p, l.rest)
	l.rest = l.rest[n:]
	return n, nil
}

// each decodes the entry at the window's position into e, and moves past it. It calls yield with the decoding error, or
// with nil. Because of a stray carriage return, the decoder may see several entries in one line, and yield is then
// called for each.
func (l *library) each(e *entry, yield func(err error)) {
	if l.dec == nil || l.ended {
		l.dec = lp.NewDecoder(l)
		l.ended = false
	}

	l.given = 0
	l.rest = nil
	l.drain = false
	l.long = false
	l.rewriter.where = inMeasurement
	l.rewriter.marked = false
	e.line = l.win.line + 1
	e.offset = l.win.base + int64(l.win.pos)

	for l.dec.Next() {
		e.reset()
		err := decode(l.dec, e)
		if l.rewriter.marked {
			for i := range e.tags {
				e.tags[i].value = restore(e.tags[i].value)
			}
		}
		e.text = l.win.buf[l.win.pos : l.win.pos+min(l.given, maxText)]

		if l.long {
			l.tooLong(e, yield)
			return
		}
		// An unclosed quote must not swallow the lines after it, so only the first line is refused.
		if err != nil && l.spansLines() {
			l.dec = nil
			yield(err)
			l.win.skipLine()
			return
		}

		yield(err)

		// After an error, the decoder may find another entry in the rest of the line. Let it finish that without reading
		// the next line, which belongs to the next call. That costs a new decoder, so it is avoided where possible.
		if !l.drain && (err == nil || l.isOneEntry()) {
			l.skipsLine = err != nil
			l.advance()
			return
		}
		l.drain = true
	}

	if l.long {
		l.tooLong(e, yield)
		return
	}
	l.dec = nil // The decoder has seen io.EOF, and cannot be used again.
	l.advance()
}

// isOneEntry reports whether the decoder has the whole of the current line, and cannot find a second entry in it.
func (l *library) isOneEntry() bool {
	line := bytes.TrimSuffix(l.win.buf[l.win.pos:l.win.pos+l.given], []byte("\r\n"))
	return len(l.rest) == 0 && bytes.IndexByte(line, '\r') < 0
}

// spansLines reports whether the decoder was given more than one physical line for the current entry.
func (l *library) spansLines() bool {
	return bytes.IndexByte(l.win.buf[l.win.pos:l.win.pos+max(l.given-1, 0)], '\n') >= 0
}

// tooLong refuses the first physical line of the entry, and continues after that line.
func (l *library) tooLong(e *entry, yield func(error)) {
	l.dec = nil
	e.reset()
	// Read enough of the line for the error report.
	for l.win.end-l.win.pos < maxText && l.win.fill() {
	}
	e.text = l.win.buf[l.win.pos : l.win.pos+min(l.win.end-l.win.pos, maxText)]
	yield(errLong)
	l.win.skipLine()
}

// advance moves the window past the bytes that the decoder was given.
func (l *library) advance() {
	taken := l.win.buf[l.win.pos : l.win.pos+l.given]
	l.win.line += int64(bytes.Count(taken, []byte{'\n'}))
	l.win.pos += l.given
}

// decode reads the current entry of d into e. d.Next must have returned true.
func decode(d *lp.Decoder, e *entry) error {
	name, err := d.Measurement()
	if err != nil {
		return err
	}
	e.name = e.keep(name)

	for {
		k, v, err := d.NextTag()
		if err != nil {
			return err
		}
		if k == nil {
			break
		}
		e.tags = append(e.tags, tag{e.keep(k), e.keep(v)})
	}

	for {
		k, v, err := d.NextField()
		if err != nil {
			return err
		}
		if k == nil {
			break
		}
		f := field{key: e.keep(k), kind: v.Kind(), value: v}
		if f.kind == lp.String {
			f.str = e.keep(v.BytesV())
		}
		e.fields = append(e.fields, f)
	}
	return decodeTime(d, e)
}

func decodeTime(d *lp.Decoder, e *entry) error {
	b, err := d.TimeBytes()
	if err != nil || b == nil {
		return err
	}
	v, err := lp.NewValueFromBytes(lp.Int, b)
	if err != nil {
		return fmt.Errorf("invalid timestamp %q: %w", b, err)
	}
	e.time = v.IntV()
	e.hasTime = true
	return nil
}

// check applies the limits and the rules for names to a decoded entry. It returns an empty Reason if the entry is
// valid.
func (e *entry) check() (Reason, string) {
	switch {
	case len(e.tags) > maxTags:
		return TooMany, fmt.Sprintf("%d tags, at most %d are allowed", len(e.tags), maxTags)
	case len(e.fields) > maxFields:
		return TooMany, fmt.Sprintf("%d fields, at most %d are allowed", len(e.fields), maxFields)
	case len(e.name) > maxName:
		return BadName, fmt.Sprintf("the measurement's name has %d bytes, at most %d are allowed", len(e.name), maxName)
	}

	for i, t := range e.tags {
		if len(t.key) > maxName {
			return BadName, fmt.Sprintf("a tag's name has %d bytes, at most %d are allowed", len(t.key), maxName)
		}
		for _, o := range e.tags[:i] {
			if bytes.Equal(o.key, t.key) {
				return Malformed, fmt.Sprintf("tag %q is there twice", t.key)
			}
		}
	}

	for _, f := range e.fields {
		if len(f.key) > maxName {
			return BadName, fmt.Sprintf("a field's name has %d bytes, at most %d are allowed", len(f.key), maxName)
		}
	}
	return "", ""
}

// reason converts a decoding error to a Reason and a detail message.
func reason(err error) (Reason, string) {
	if errors.Is(err, errLong) {
		return TooLong, fmt.Sprintf("longer than %d bytes: is a quote not closed?", maxLine)
	}
	if d, ok := errors.AsType[*lp.DecodeError](err); ok {
		return Malformed, fmt.Sprintf("column %d: %v", d.Column, d.Err)
	}
	return Malformed, err.Error()
}
