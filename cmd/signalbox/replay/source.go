package replay

import (
	"bufio"
	"bytes"
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"iter"
	"os"
	"strconv"
	"strings"

	"github.com/klauspost/compress/gzip"
	"github.com/klauspost/compress/zstd"

	"signalbox/edge/decode"
	"signalbox/edge/decode/lineproto"
	"signalbox/edge/recording"
	"signalbox/edge/wire"
	"signalbox/engine/column"
	"signalbox/engine/ddl"
	"signalbox/internal/errcode"
	"signalbox/internal/textfile"
)

// source yields the batches of all inputs, one file after the other.
type source struct {
	r       *run
	streams []lineproto.Stream
	names   map[string][]string // by stream: the columns to decode from frames
	before  int64               // bytes of the files that are finished, for progress reports

	// current reads the open file. Its next method returns io.EOF at the end.
	current interface {
		next() ([]*column.Batch, error)
		size() int64
		Close() error
	}
}

// newSource returns a source that decodes the wanted columns, which are listed by lower-case stream name.
func newSource(r *run, wanted map[string][]int) *source {
	s := &source{r: r, names: map[string][]string{}}
	for _, t := range r.eng.Tables() {
		if t.Kind != ddl.KindStream {
			continue
		}

		columns := wanted[strings.ToLower(t.Name)]
		if columns == nil {
			columns = []int{} // no query reads the stream, so its lines are only checked and skipped
		}
		s.streams = append(s.streams, lineproto.Stream{Schema: t.Schema, Columns: columns})

		names := []string{"time"} // frames always call the event time "time", whatever its declared name
		for _, c := range columns {
			names = append(names, t.Schema.Fields[c].Name)
		}
		s.names[t.Name] = names
	}
	return s
}

// all yields the batches of all files. It ends with the first error.
func (s *source) all(ctx context.Context) iter.Seq2[[]*column.Batch, error] {
	return func(yield func([]*column.Batch, error) bool) {
		for _, name := range s.r.opt.Inputs {
			err := cmp.Or(ctx.Err(), s.open(name))
			for err == nil {
				var batches []*column.Batch
				if batches, err = s.current.next(); err == nil && !yield(batches, nil) {
					return
				}
				err = cmp.Or(err, ctx.Err())
			}

			if s.current != nil {
				s.before += s.current.size()
				if closed := s.current.Close(); errors.Is(err, io.EOF) {
					err = closed
				}
				s.current = nil
			}
			if err != nil {
				yield(nil, err)
				return
			}
		}
	}
}

// open detects the format of an input, and sets s.current to its reader. It tries recorded frames, CSV or JSON rows and
// recorded messages, and falls back to line protocol.
func (s *source) open(name string) error {
	file, plain, err := s.r.openInput(name)
	if err != nil {
		return fmt.Errorf("%s: %w", name, err)
	}

	head, _ := plain.Peek(recording.MagicBytes) // a file that is too short for the magic bytes is text
	if recording.Is(head) {
		frames, err := recording.NewReader(plain)
		if err != nil {
			return fmt.Errorf("%s: %w", name, err)
		}
		s.current = &frameInput{s: s, name: name, file: file, frames: recordedFrames{frames}}
		return nil
	}

	lines := bufio.NewReaderSize(textfile.Lines(plain), 256<<10)
	if _, err = lines.Peek(1); errors.Is(err, textfile.ErrNotText) {
		return errcode.Errorf(errcode.Invalid, "%s: %w", name, err)
	}
	head, _ = lines.Peek(lines.Buffered()) // do not wait for more, because the input may be a pipe

	rows, err := s.readRows(name, lines, string(head))
	switch {
	case err != nil:
		return errcode.Errorf(errcode.Invalid, "%s: %w", name, err)
	case rows != nil:
		s.current = rows
		return file.Close()
	case s.r.opt.Mappings != nil || (len(head) > 0 && (head[0] == '{' || head[0] == '[')):
		frames, err := newMessages(lines, s.r.opt.Mappings, s.r.opt.BatchRows, func(topic, reason, detail string) {
			s.r.refusedLines++
			s.r.report("%s: %s refused (%s): %s", name, topic, reason, detail)
		})
		if err != nil {
			return fmt.Errorf("%s: %w", name, err)
		}
		frames.leftOut = func(f decode.Fault) {
			if f.Reason == decode.RepeatedTime {
				s.r.leftOut = append(s.r.leftOut, fmt.Sprintf("%s: %s: %s", name, f.Stream, f.Detail))
				return
			}
			s.r.leftOut = append(s.r.leftOut, fmt.Sprintf("%s: %s: %s left out or corrected (%s), first: %s",
				name, f.Stream, countWere(int64(f.Count), "value"), f.Reason, f.Detail))
		}
		s.current = &frameInput{s: s, name: name, file: file, frames: frames}
		return nil
	}

	unit := units[s.r.opt.Unit]
	if s.r.opt.Unit == "" {
		unit = s.r.unitOf(name, string(head))
	}
	t := &textInput{s: s, name: name, file: file}
	options := lineproto.ReaderOptions{Streams: s.streams, Rows: s.r.opt.BatchRows, OnError: t.refuse, Unit: unit}
	t.lines, err = lineproto.NewReader(lines, options)
	if err == nil {
		s.current = t
	}
	return err
}

// openInput opens an input, and returns the file to close and a reader of its decompressed content.
func (r *run) openInput(name string) (io.Closer, *bufio.Reader, error) {
	var file io.ReadCloser = io.NopCloser(r.opt.Stdin)
	if name != "-" {
		f, err := os.Open(name)
		if err != nil {
			return nil, nil, err
		}
		file = f
	}

	plain, err := Decompress(file)
	return file, plain, err
}

// units maps each unit of line protocol timestamps to its length in ns.
var units = map[string]int64{"s": 1e9, "ms": 1e6, "us": 1e3, "ns": 1}

// A unit is inferred only if it places the timestamp between 2015 and 2033, given here in Unix seconds. The range is
// narrow because a test may count nanoseconds from 0, and soon reach numbers that look like Unix seconds.
const (
	oldestPlausible = 1_420_070_400
	newestPlausible = 1_988_150_400
)

// unitOf infers the unit of the timestamps from the magnitude of the first one, as an agent does. It returns the length
// of the unit in ns, and defaults to 1.
func (r *run) unitOf(name, head string) int64 {
	for line := range strings.Lines(head) {
		words := strings.Fields(line)
		if len(words) < 2 || line[0] == '#' {
			continue
		}

		n, err := strconv.ParseInt(words[len(words)-1], 10, 64)
		for _, unit := range []string{"s", "ms", "us"} {
			if s := n / (1e9 / units[unit]); err == nil && s >= oldestPlausible && s < newestPlausible {
				r.report("%s: the timestamps are read as %s, as their size says; --unit says it otherwise", name, unit)
				return units[unit]
			}
		}
		break
	}
	return 1
}

// progress reports to Options.Progress that the given number of bytes of the current file has been read.
func (s *source) progress(bytes int64) {
	if s.r.opt.Progress != nil {
		s.r.opt.Progress(s.before+bytes, s.r.accepted+s.r.refusedLines)
	}
}

// Decompress returns a reader of the content of f. It detects gzip and zstd by their magic bytes, and passes other
// input through.
func Decompress(f io.Reader) (*bufio.Reader, error) {
	b := bufio.NewReaderSize(f, 256<<10)
	head, _ := b.Peek(4)
	switch {
	case bytes.HasPrefix(head, []byte{0x1f, 0x8b}):
		z, err := gzip.NewReader(b)
		if err != nil {
			return nil, err
		}
		return bufio.NewReaderSize(z, 256<<10), nil
	case bytes.Equal(head, []byte{0x28, 0xb5, 0x2f, 0xfd}):
		z, err := zstd.NewReader(b, zstd.WithDecoderConcurrency(1))
		if err != nil {
			return nil, err
		}
		return bufio.NewReaderSize(z, 256<<10), nil
	}
	return b, nil
}

// textInput reads line protocol.
type textInput struct {
	s     *source
	name  string
	file  io.Closer
	lines *lineproto.Reader
}

func (t *textInput) next() ([]*column.Batch, error) {
	batches, err := t.lines.Next()
	for _, b := range batches {
		t.s.r.accepted += int64(b.Len)
	}
	t.s.progress(t.lines.Offset())
	if err != nil && !errors.Is(err, io.EOF) {
		return nil, fmt.Errorf("%s: %w", t.name, err)
	}
	return batches, err
}

func (t *textInput) refuse(e *lineproto.LineError) {
	t.s.r.refusedLines++
	t.s.r.report("%s:%d: refused (%s): %s", t.name, e.Line, e.Reason, e.Detail)
}

// size returns the number of bytes read so far.
func (t *textInput) size() int64 { return t.lines.Offset() }

func (t *textInput) Close() error { return t.file.Close() }

// frameInput reads frames, either from a recording or encoded from recorded messages.
type frameInput struct {
	s       *source
	name    string
	file    io.Closer
	frames  frameReader
	dec     wire.Readings
	buffers []*wire.FrameBuffer // by position in a batch
	out     []*column.Batch
	read    int64 // bytes of the frames read so far
}

// frameReader yields the frames of one batch at a time, and then io.EOF. They must be applied together, or the watermark
// of one would make the readings of the next late.
type frameReader interface {
	nextBatch() ([][]byte, error)
}

// recordedFrames is a recording in which each frame is a batch.
type recordedFrames struct{ *recording.Reader }

func (r recordedFrames) nextBatch() ([][]byte, error) {
	frame, err := r.Next()
	return [][]byte{frame}, err
}

func (f *frameInput) next() ([]*column.Batch, error) {
	for f.out = f.out[:0]; len(f.out) == 0; {
		frames, err := f.frames.nextBatch()
		if errors.Is(err, io.EOF) {
			return nil, err
		}
		for i := 0; i < len(frames) && err == nil; i++ {
			err = f.add(frames[i])
		}
		if err != nil {
			return nil, fmt.Errorf("%s: %w", f.name, err)
		}
	}
	return f.out, nil
}

// add appends the readings of a frame to f.out, unless its stream is not declared.
func (f *frameInput) add(frame []byte) error {
	info, err := wire.Info(frame)
	if err != nil {
		return err
	}
	f.read += int64(len(frame))
	f.s.progress(f.read)

	names, declared := f.s.names[info.Stream]
	if !declared {
		f.s.r.refusedLines += int64(info.Rows)
		f.s.r.report("%s: %d readings refused (unknown_stream): stream %q is not declared", f.name, info.Rows, info.Stream)
		return nil
	}

	if len(f.buffers) == len(f.out) {
		f.buffers = append(f.buffers, &wire.FrameBuffer{})
	}
	b, err := f.dec.Frame(frame, f.buffers[len(f.out)], names)
	if err != nil {
		return err
	}
	f.s.r.accepted += int64(b.Len)
	f.out = append(f.out, b)
	return nil
}

func (f *frameInput) size() int64 { return f.read }

func (f *frameInput) Close() error { return f.file.Close() }
