package lineproto

import (
	"fmt"
	"io"

	"signalbox/engine/column"
)

// DefaultRows is the default number of rows after which a Reader returns its batches.
const DefaultRows = 8192

// lowWater is the number of unconsumed bytes in the window below which more input is read.
const lowWater = 8 << 10

// ReaderOptions configure a Reader.
type ReaderOptions struct {
	Streams []Stream
	Rows    int              // the rows per call of Next, over all streams; 0 means DefaultRows
	OnError func(*LineError) // called for each refused line; if nil, they are only counted
	Unit    int64            // the unit of the timestamps in ns; 0 means 1
	// LibraryOnly turns the scanner off. The results are the same.
	LibraryOnly bool
}

// Reader reads line protocol into the columns of declared streams.
//
// A line takes one of two paths. The slow path (step) decodes it with the library, and then learns its series and its
// shape: the text of its measurement and tags, and the sequence of its fields. The fast path (scan) parses later lines
// with a known series and shape directly into the columns.
type Reader struct {
	opt     ReaderOptions
	win     *window
	lib     library
	streams map[string]*stream

	// undeclared has placeholder streams without columns, so that the scanner can check and refuse their lines.
	undeclared map[string]*stream

	// These fields describe the current call of Next.
	order []*stream // the streams that have rows, in the order of their first rows
	out   []*column.Batch
	total int // the number of rows in all streams

	known seriesTable
	plain []byte // scratch space for learn
	entry entry  // the line that the library has decoded last

	refused int64 // see Refused
	slow    int64 // see Slow
}

// NewReader returns a Reader of rd.
func NewReader(rd io.Reader, opt ReaderOptions) (*Reader, error) {
	if opt.Rows <= 0 {
		opt.Rows = DefaultRows
	}

	r := &Reader{opt: opt, win: newWindow(rd), streams: map[string]*stream{}, undeclared: map[string]*stream{}}
	r.lib.win = r.win
	for _, s := range opt.Streams {
		st, err := newStream(s)
		if err != nil {
			return nil, err
		}
		if r.streams[st.schema.Name] != nil {
			return nil, fmt.Errorf("lineproto: stream %s is declared twice", st.schema.Name)
		}
		st.unit = max(opt.Unit, 1)
		r.streams[st.schema.Name] = st
	}
	return r, nil
}

// Next returns the next rows, one batch for each stream that has any, in the
// order of their first row; rows keep the order of the text. The batches are
// valid until the next call; their dictionaries are shared from call to call.
// At the end of the input it returns io.EOF, or the error of the io.Reader.
func (r *Reader) Next() ([]*column.Batch, error) {
	r.order = r.order[:0]
	r.out = r.out[:0]
	r.total = 0

	for r.total < r.opt.Rows {
		if r.win.end-r.win.pos < lowWater {
			r.win.fill()
		}
		if r.win.pos == r.win.end {
			break
		}

		if !r.opt.LibraryOnly {
			r.scan()
		}

		// The scanner has stopped. If that may be only because the window ran low, refill it and scan again.
		if r.total < r.opt.Rows && (r.win.eof || r.win.end-r.win.pos >= lowWater) {
			r.step()
		}
	}

	for _, st := range r.order {
		r.out = append(r.out, st.finish())
	}
	if len(r.out) > 0 {
		return r.out, nil
	}
	if r.win.err != nil {
		return nil, fmt.Errorf("lineproto: read at byte %d: %w", r.win.base+int64(r.win.end), r.win.err)
	}
	return nil, io.EOF
}

// Offset returns the number of bytes consumed so far, for progress reports.
func (r *Reader) Offset() int64 { return r.win.base + int64(r.win.pos) }

// Lines returns the number of lines consumed so far, including comments and refused lines.
func (r *Reader) Lines() int64 { return r.win.line }

// Refused returns the number of lines refused so far.
func (r *Reader) Refused() int64 { return r.refused }

// Slow returns the number of lines that were decoded by the library instead of the scanner.
func (r *Reader) Slow() int64 { return r.slow }

// step consumes one line on the slow path.
func (r *Reader) step() {
	if r.win.skipBlank() {
		return
	}
	if r.win.pos == r.win.end {
		return
	}
	r.slow++
	r.lib.each(&r.entry, func(err error) { r.take(err) })
}

// take stores the decoded r.entry as a row, or reports it as refused. err is the error of decoding it, if any.
func (r *Reader) take(err error) {
	e := &r.entry
	if err != nil {
		why, detail := reason(err)
		r.refuse(why, detail)
		return
	}

	why, detail := e.check()
	st := r.streams[string(e.name)]
	switch {
	case why != "":
	case st == nil:
		why = UnknownStream
		detail = fmt.Sprintf("stream %q is not declared", e.name)
		r.learnUndeclared(e, detail)
	case !e.hasTime:
		why = NoTime
		detail = "the line has no timestamp"
	default:
		r.begin(st)
		why, detail = st.put(e)
		if why == "" {
			r.total++
			r.learn(st, e, r.win.buf[r.win.pos:r.win.end])
			return
		}
		r.abandon(st)
	}
	r.refuse(why, detail)
}

// maxUndeclared bounds the undeclared streams that the scanner learns. The library reads the others.
const maxUndeclared = 256

// learnUndeclared teaches the scanner a line of an undeclared stream, so that similar lines are refused on the fast
// path.
func (r *Reader) learnUndeclared(e *entry, refusal string) {
	if len(r.known.all) >= maxSeries/2 { // The other half is reserved for declared streams.
		return
	}

	st := r.undeclared[string(e.name)]
	if st == nil {
		if len(r.undeclared) == maxUndeclared {
			return
		}
		st = &stream{schema: &column.Schema{Name: string(e.name)}, refusal: refusal}
		r.undeclared[st.schema.Name] = st
	}
	r.learn(st, e, r.win.buf[r.win.pos:r.win.end])
}

// refuseUndeclared reports the well-formed line at the window's position.
func (r *Reader) refuseUndeclared(st *stream, line []byte) {
	r.refused++
	if r.opt.OnError != nil {
		r.opt.OnError(&LineError{Line: r.win.line + 1, Offset: r.Offset(), Stream: st.schema.Name,
			Reason: UnknownStream, Detail: st.refusal, Text: line[:min(len(line), maxText)]})
	}
}

func (r *Reader) refuse(why Reason, detail string) {
	r.refused++
	if r.opt.OnError == nil {
		return
	}
	e := &r.entry
	r.opt.OnError(&LineError{Line: e.line, Offset: e.offset, Stream: string(e.name), Reason: why, Detail: detail, Text: e.text})
}

// begin makes a stream ready for its first row since the last Next.
func (r *Reader) begin(st *stream) {
	if st.started {
		return
	}

	if st.start(r.opt.Rows) {
		// The remembered series hold codes of a dictionary that has been replaced.
		r.known.reset()
	}
	r.order = append(r.order, st)
}

// abandon undoes begin for a stream that got no rows, because its line was refused or left to the slow path.
func (r *Reader) abandon(st *stream) {
	if st.n == 0 && len(r.order) > 0 && r.order[len(r.order)-1] == st {
		r.order = r.order[:len(r.order)-1]
		st.started = false
	}
}

// skipBlank consumes the next line if it is empty or a comment by the library's rules, and reports whether it did.
func (w *window) skipBlank() bool {
	end, ok := w.lineEnd(0)
	if !ok {
		return false
	}

	line := w.buf[w.pos : w.pos+end]
	i := 0
	for i < len(line) && line[i] == ' ' {
		i++
	}
	if i < len(line) && line[i] == '#' {
		for i < len(line) && line[i] >= ' ' && line[i] != 0x7f {
			i++
		}
	}
	rest := string(line[i:])
	if rest != "" && rest != "\n" && rest != "\r\n" && rest != "\r" {
		return false
	}

	w.pos += end
	if len(rest) > 0 && rest[len(rest)-1] == '\n' {
		w.line++
	}
	return true
}
