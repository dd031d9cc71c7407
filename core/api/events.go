package api

import (
	"bytes"
	"encoding/json"
	"fmt"
	"net/http"
	"strconv"
	"strings"
	"sync"
	"time"

	"signalbox/engine"
	"signalbox/engine/column/text"
	"signalbox/engine/ddl"
	"signalbox/internal/errcode"
)

// Bounds of live events.
const (
	MaxListeners   = 256
	MaxEventBytes  = 4 << 20         // buffered per subscription, for slow and reconnecting listeners
	ResumeWithin   = 5 * time.Minute // a subscription is buffered this long after its last listener left
	maxEventRows   = 500             // a change with more rows is announced without them
	eventKeepAlive = 15 * time.Second
	eventPoll      = time.Second // how often a listener looks for changes that come without events
)

// Events sends changes of tables and alerts to listeners as server-sent events; docs/api.md describes them.
// A listener gets every event once and in order, also when it reconnects with Last-Event-ID, or else a reload event.
type Events struct {
	mu        sync.Mutex
	logs      map[string]*eventLog // by table name in lower case; the log "" covers all tables, without their rows
	listeners int
	closed    bool
}

// Observe appends the output of a log entry to the subscriptions. It is an fsm.Options.Observe. Without subscriptions
// it only takes a lock.
func (e *Events) Observe(index uint64, _ int64, out *engine.Output) {
	if len(out.Changes) == 0 && len(out.Alerts) == 0 {
		return
	}

	e.mu.Lock()
	defer e.mu.Unlock()
	for table, l := range e.logs {
		if l.listeners == 0 && time.Since(l.left) > ResumeWithin {
			delete(e.logs, table)
			continue
		}

		for i := range out.Changes {
			if c := &out.Changes[i]; table == "" || strings.EqualFold(table, c.Table) {
				l.append("change", changeData(index, c, table != ""))
			}
		}

		for i := range out.Alerts {
			data, _ := json.Marshal(&out.Alerts[i]) // cannot fail for strings and integers
			l.append("alert", data)
		}
	}
}

// changeData returns the JSON of a change event.
func changeData(index uint64, c *engine.Changes, withRows bool) []byte {
	b := strconv.AppendUint([]byte(`{"index":`), index, 10)
	b = text.AppendString(append(b, `,"table":`...), c.Table)
	b = strconv.AppendInt(append(b, `,"rows":`...), int64(c.Rows.Len), 10)
	if withRows && c.Rows.Len <= maxEventRows {
		var rows bytes.Buffer
		writeRows(&rows, index, c.Rows)
		b = append(append(b, `,"data":`...), bytes.TrimSuffix(rows.Bytes(), []byte("\n"))...)
		if c.Deleted != nil {
			deleted, _ := json.Marshal(c.Deleted) // cannot fail for booleans
			b = append(append(b, `,"deleted":`...), deleted...)
		}
	}
	return append(b, '}')
}

// Close ends all listeners.
func (e *Events) Close() {
	e.mu.Lock()
	defer e.mu.Unlock()
	for _, l := range e.logs {
		close(l.grown)
	}
	e.closed = true
	e.logs = nil
}

// listener is one connection's position in a log.
type listener struct {
	e   *Events
	log *eventLog
	at  uint64
}

// listen registers a listener, which resumes after lastID if possible, and returns the first message for it. The
// listener is nil if there are too many, or if Close was called.
func (e *Events) listen(table, lastID string, generation any) (*listener, []byte) {
	e.mu.Lock()
	defer e.mu.Unlock()
	if e.closed || e.listeners >= MaxListeners {
		return nil, nil
	}

	if e.logs == nil {
		e.logs = map[string]*eventLog{}
	}
	if e.logs[table] == nil {
		e.logs[table] = newEventLog(generation)
	}
	log := e.logs[table]

	e.listeners++
	log.listeners++

	at, resumes := log.position(lastID)
	if !resumes {
		at = log.end()
	}

	first := fmt.Appendf(nil, "id: %s\n\n", log.id(at)) // lets a client resume before its first event
	if !resumes && lastID != "" {
		first = log.format(at, "reload", reloadData("cannot_resume"))
	}
	return &listener{e, log, at}, first
}

func (l *listener) leave() {
	l.e.mu.Lock()
	defer l.e.mu.Unlock()
	l.e.listeners--
	l.log.listeners--
	l.log.left = time.Now()
}

// next returns the pending events, and a channel that is closed when there are more. The channel is nil if the node is
// stopping.
func (l *listener) next() (msg []byte, more <-chan struct{}) {
	l.e.mu.Lock()
	defer l.e.mu.Unlock()
	if l.e.closed {
		return nil, nil
	}
	msg, l.at = l.log.read(l.at)
	return msg, l.log.grown
}

// noteGeneration appends a reload event if the generation has changed (see Server.Generation). Only the first listener
// that reports a new generation causes one.
func (l *listener) noteGeneration(generation any) {
	l.e.mu.Lock()
	defer l.e.mu.Unlock()
	if !l.e.closed && l.log.generation != generation {
		l.log.generation = generation
		l.log.append("reload", reloadData("tables_changed"))
	}
}

// serve sends events until the client leaves or its table no longer exists.
func (e *Events) serve(w http.ResponseWriter, r *http.Request, generation func() any, exists func() bool) {
	if generation == nil {
		generation = func() any { return nil }
	}

	known := generation()
	l, first := e.listen(strings.ToLower(r.URL.Query().Get("table")), r.Header.Get("Last-Event-ID"), known)
	if l == nil {
		fail(w, errcode.Errorf(errcode.Unavailable, "too many listeners on this node: ask another one"))
		return
	}
	defer l.leave()
	l.noteGeneration(known)

	beginEvents(w)
	alive := time.Tick(eventKeepAlive)
	poll := time.Tick(eventPoll)
	for open := sendEvents(w, first); open; {
		msg, more := l.next()
		if more == nil || r.Context().Err() != nil {
			return
		}
		if len(msg) > 0 {
			open = sendEvents(w, msg)
			more = closedChan // the log may have more events than fit into one message
		}

		select {
		case <-more:
		case <-r.Context().Done():
		case <-alive:
			open = open && sendEvents(w, []byte(": alive\n\n"))
		case <-poll:
			if now := generation(); now != known {
				l.noteGeneration(now)
				known = now
				open = open && exists()
			}
		}
	}
}

// closedChan is a closed channel, so receiving from it never blocks.
var closedChan = func() <-chan struct{} { c := make(chan struct{}); close(c); return c }()

func beginEvents(w http.ResponseWriter) {
	w.Header().Set("Content-Type", "text/event-stream")
	w.Header().Set("Cache-Control", "no-store")
	w.Header().Set("X-Accel-Buffering", "no") // otherwise nginx buffers the events
	_, _ = fmt.Fprint(w, "retry: 1000\n\n")
}

// sendEvents writes and flushes msg, and reports whether that succeeded.
func sendEvents(w http.ResponseWriter, msg []byte) bool {
	_, err := (&streamWriter{w: w}).Write(msg)
	return err == nil && http.NewResponseController(w).Flush() == nil
}

func (s *Server) events(w http.ResponseWriter, r *http.Request) (any, error) {
	table := r.URL.Query().Get("table")
	replaying := s.Current() != nil
	switch err := s.checkEventTable(table); {
	case err == nil:
		s.Events.serve(w, r, s.Generation, func() bool { return s.checkEventTable(table) == nil })
	case replaying:
		// The table may yet appear. A browser reconnects after an empty stream, but not after an error.
		beginEvents(w)
	default:
		return nil, err
	}
	return nil, nil
}

func (s *Server) checkEventTable(name string) error {
	if name == "" {
		return nil
	}
	for _, t := range s.Tables() {
		if t.Kind == ddl.KindStreaming && strings.EqualFold(t.Name, name) {
			return nil
		}
	}
	return errcode.Errorf(errcode.NotFound,
		"events: there is no streaming table %q (streams and static tables have no events); GET /v1/tables lists them", name)
}
