package httpstream

import (
	"cmp"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"strconv"
	"strings"
	"time"

	"signalbox/edge/source"
	"signalbox/edge/source/linereader"
	"signalbox/edge/spool"
)

// deliver queues the data of an event or a line.
type deliver func(event string, data []byte) error

// readLines delivers each line as a message, except for empty lines, which are keep-alives. delimited says that the
// HTTP framing can tell a complete body from a broken connection.
func (s *Source) readLines(body io.Reader, delimited bool, put deliver) error {
	in := linereader.New(body, maxEvent)
	var last []byte
	for {
		line, err := in.Next()

		// A last line without a newline is accepted only if it is known to be complete.
		switch tail := in.Tail(); {
		case errors.Is(err, linereader.ErrTooLong):
			s.Lost("too_long", 1)
			continue
		case len(tail) == 0:
		case err == io.EOF && (delimited || (tail[0] == '{' && json.Valid(tail))):
			line = tail
		default:
			s.Lost("partial_line", 1)
		}

		if len(line) > 0 {
			last = line
			err = cmp.Or(put("", line), err)
		}
		if err == io.EOF { // Some services give the reason in their last line.
			return fmt.Errorf("the server ends the stream; its last line: %.300q", s.cfg.Secrets().Hide(string(last)))
		}
		if err != nil {
			return err
		}
	}
}

// event is a server-sent event that is being read.
type event struct {
	kind, id string
	data     []byte // the data lines, each followed by a newline
	tooLong  bool
}

// readEvents reads server-sent events, following "Interpreting an event stream" in the HTML standard. An incomplete
// last event is discarded.
func (s *Source) readEvents(body io.Reader, put deliver) error {
	in := linereader.New(body, maxEvent)
	in.BareCR = true
	e := event{id: s.last.id}

	// Only the first line may start with a byte order mark.
	for bom := "\ufeff"; ; bom = "" {
		line, err := in.Next()
		switch {
		case errors.Is(err, linereader.ErrTooLong):
			e.tooLong = true
		case err != nil:
			// If the stream has event IDs, the server resends the incomplete event.
			if s.last.id == "" && len(e.data)+len(in.Tail()) > 0 {
				s.Lost("partial_line", 1)
			}
			return &source.Later{Err: fmt.Errorf("the event stream ended: %w", err), After: s.retry}
		case len(line) > 0:
			s.field(&e, strings.TrimPrefix(string(line), bom))
		default:
			if err := s.dispatch(e, put); err != nil {
				return err
			}
			e = event{id: e.id}
		}
	}
}

// field applies one line of an event stream to the event that is being read.
func (s *Source) field(e *event, line string) {
	name, value, _ := strings.Cut(line, ":")
	value = strings.TrimPrefix(value, " ")

	switch name {
	case "event":
		e.kind = value
	case "data":
		e.tooLong = e.tooLong || len(e.data)+len(value) > maxEvent
		if !e.tooLong {
			e.data = append(append(e.data, value...), '\n')
		}
	case "id":
		// The ID must be valid both as a stored position and in an HTTP header.
		control := func(r rune) bool { return (r < ' ' && r != '\t') || r == 0x7f }
		if len(value) <= spool.MaxPosition && !strings.ContainsFunc(value, control) {
			e.id = value
		}
	case "retry":
		if ms, err := strconv.ParseUint(value, 10, 32); err == nil {
			s.retry = min(time.Duration(ms)*time.Millisecond, maxServerWait)
		}
	}
}

// dispatch handles a complete event.
func (s *Source) dispatch(e event, put deliver) error {
	first := s.last == mark{}
	s.last.id = e.id

	switch {
	case e.tooLong:
		s.Lost("too_long", 1)
	case e.data != nil:
		return put(e.kind, e.data[:len(e.data)-1])
	case first && e.id != "":
		// An ID without data tells the current position of the stream. Store it as the starting point.
		return s.env.Save(map[string]string{"id": e.id})
	}
	return nil
}

// idleTimeoutReader runs the idle timer only during a Read. The source stops reading while the disk is full, and that
// must not count as a silent server.
type idleTimeoutReader struct {
	io.Reader
	timer   *time.Timer
	timeout time.Duration
}

func (w idleTimeoutReader) Read(p []byte) (int, error) {
	w.timer.Reset(w.timeout)
	defer w.timer.Stop()
	return w.Reader.Read(p)
}
