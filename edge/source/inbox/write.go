package inbox

import (
	"bytes"
	"cmp"
	"fmt"
	"net/http"
	"strings"

	"github.com/zeebo/xxh3"

	"signalbox/edge/decode/lineproto"
	"signalbox/edge/source"
)

// pieceBytes is the maximum size of a piece, unless a single line is longer. By default, mappings accept 64 KiB.
const pieceBytes = 48 << 10

// write handles a request in line protocol. Invalid lines are queued with the others, so that they appear in $rejected,
// and the response describes the first.
func (s *Source) write(w http.ResponseWriter, r *http.Request, database string) {
	precision := r.URL.Query().Get("precision")
	unit := cmp.Or(units[precision], unitsV3[precision])
	if unit == 0 {
		s.refuse(w, http.StatusBadRequest, "precision", "precision must be ns, us, ms, s, m or h")
		return
	}

	body, ok := s.readBody(w, r, maxBody)
	if !ok {
		return
	}
	if unit > 1 {
		body = inNanoseconds(body, unit)
	}

	topic := source.WriteTopic
	if database != "" {
		topic += "/" + strings.NewReplacer("/", "_", "+", "_", "#", "_").Replace(database)
	}

	wrong, first := syntaxErrors(body)
	if wrong > 0 && r.URL.Query().Get("accept_partial") == "false" {
		s.refuse(w, http.StatusBadRequest, "lines", first+". No line is stored, because accept_partial is false")
		return
	}

	s.databases.add(database)
	msgs, last, repeated, ok := s.queue(s.cfg.Message(topic, ""), body)
	if !ok {
		s.busy(w, "full")
		return
	}
	if last != nil && !s.wait(w, r, last) {
		return
	}

	if dropped, detail := dropped(body[:repeated], msgs); dropped+wrong > 0 {
		s.refuse(w, http.StatusBadRequest, "lines",
			fmt.Sprintf("partial write: %s; dropped=%d. The other lines are stored", cmp.Or(first, detail), dropped))
		return
	}
	w.WriteHeader(http.StatusNoContent)
}

// queue queues the new part of a request. It returns the new messages, the piece to wait for, if any, and the number of
// bytes that were received before. ok is false if the queue is full.
func (s *Source) queue(topic string, body []byte) (msgs []source.Message, last *piece, repeated int, ok bool) {
	ls := splitLines(topic, body)
	_, maxBytes := s.env.Declared(topic)

	s.pieces.mu.Lock()
	defer s.pieces.mu.Unlock()
	last, repeated = s.pieces.knownPrefix(ls)
	if repeated > 0 {
		s.Repeated(1)
	}

	msgs = cutPieces(topic, body, ls, repeated, min(pieceBytes, cmp.Or(maxBytes, pieceBytes)))
	if len(msgs) == 0 {
		return nil, last, repeated, true
	}
	if !s.Offer(msgs...) {
		return nil, nil, 0, false
	}
	return msgs, s.pieces.expect(msgs), repeated, true
}

// dropped counts the lines of a stored request that the agent's decoder has rejected, and describes the first. For the
// part that an earlier request has brought, only the syntax can be checked again.
func dropped(repeated []byte, msgs []source.Message) (n int, detail string) {
	if len(repeated) > 0 {
		n, detail = syntaxErrors(repeated)
	}

	for _, m := range msgs {
		o := m.Mark.(*piece).outcome
		if o.Rejected > 0 && o.Readings == 0 { // One rejected row can stand for the whole message.
			o.Rejected = len(splitLines("", m.Payload))
		}
		n += o.Rejected
		detail = cmp.Or(detail, o.Detail)
	}
	return n, detail
}

// syntaxErrors counts the lines that are not valid line protocol, and describes the first.
func syntaxErrors(body []byte) (wrong int, first string) {
	d := lineproto.NewDecoder(lineproto.DecoderOptions{Reserved: '$', OnlyFirstError: true,
		OnError: func(e *lineproto.LineError) { first = fmt.Sprintf("line %d: %s", e.Line, e.Detail) }})
	d.Append(body, 0)
	return int(d.Refused()), first
}

// line is a line of a request.
type line struct {
	end int // offset in the body after this line

	// hash covers the topic and the request up to here. It is 0 from the first line without a timestamp on, because a
	// repetition of such a line may be a new reading.
	hash uint64
}

// splitLines returns the lines of a body, except for empty lines and comments.
func splitLines(topic string, body []byte) (out []line) {
	h := xxh3.New()
	_, _ = h.WriteString(topic)
	timed := true
	at := 0

	for raw := range lineproto.Lines(body) {
		_, _, stamped := lineproto.CutTimestamp(raw)
		text := bytes.TrimRight(raw, "\r\n")
		at += len(raw)
		if len(text) == 0 || text[0] == '#' {
			continue
		}

		l := line{end: at}
		timed = timed && stamped
		if timed {
			_, _ = h.Write(text)
			_, _ = h.WriteString("\n")
			l.hash = h.Sum64()
		}
		out = append(out, l)
	}
	return out
}

// cutPieces groups the lines after the offset from into messages of at most size bytes. A longer line gets its own
// message.
func cutPieces(topic string, body []byte, ls []line, from, size int) (out []source.Message) {
	add := func(l line) {
		out = append(out, source.Message{Topic: topic, Payload: body[from:l.end], Mark: newPiece(l.hash)})
		from = l.end
	}
	for i, l := range ls {
		if l.end > from && (i == len(ls)-1 || ls[i+1].end-from > size) {
			add(l)
		}
	}
	return out
}
