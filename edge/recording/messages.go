package recording

import (
	"bufio"
	"bytes"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"iter"
	"slices"
	"strings"
	"time"
	"unicode/utf8"

	"signalbox/edge/decode"
	"signalbox/internal/textfile"
)

// maxMessageLine is the maximum length of a line in a message file, in bytes.
const maxMessageLine = 4 << 20

// Message is a message exactly as a broker delivered it.
type Message struct {
	Topic    string
	Payload  []byte
	At       time.Time // when it was received; zero if the file does not say
	Retained bool      // the broker had kept it for new subscribers
	QoS      byte

	Key     string            // the key of a Kafka or Kinesis record
	Headers map[string]string // the headers of a Kafka or RabbitMQ record
	Sent    time.Time         // the record's own timestamp; zero if it has none
}

// ForDecoder returns the message as an agent would pass it to its decoder.
func (m *Message) ForDecoder() decode.Message {
	out := decode.Message{Topic: m.Topic, Payload: m.Payload, Retained: m.Retained, Key: m.Key, Headers: m.Headers}

	// An empty payload is a value except in MQTT, which is recognized by its lack of timestamps.
	out.KeepEmpty = !m.Sent.IsZero()
	switch {
	case m.At.IsZero():
		out.Unsure = true
	case !m.Sent.IsZero() && m.Sent.Before(m.At):
		out.Received = m.Sent.UnixNano()
		out.Fetched = m.At.UnixNano()
	default:
		out.Received = m.At.UnixNano()
	}
	return out
}

// jsonLine is the JSON form of a message, which takes one line of a file.
type jsonLine struct {
	// Programs use different names for the receive time. The first that is present applies.
	Time  any `json:"time,omitempty"`
	Tst   any `json:"tst,omitempty"` // written by mosquitto_sub -F %j
	Stamp any `json:"timestamp,omitempty"`
	Short any `json:"ts,omitempty"`

	Topic   *string         `json:"topic"`
	QoS     byte            `json:"qos"`
	Retain  json.RawMessage `json:"retain,omitempty"`
	Payload json.RawMessage `json:"payload,omitempty"`
	Base64  []byte          `json:"payload_base64,omitempty"` // replaces Payload if that is not valid UTF-8

	// Other programs use these names with other types, which must not make their lines unreadable.
	Key     any `json:"key,omitempty"`
	Headers any `json:"headers,omitempty"`
	Sent    any `json:"record_time,omitempty"`
}

// setRecord copies the key, headers and timestamp of a record from m.
func (l *jsonLine) setRecord(m *Message) {
	if m.Key != "" {
		l.Key = decode.RecordText(m.Key)
	}
	if len(m.Headers) > 0 {
		headers := map[string]string{}
		for name, value := range m.Headers {
			headers[name] = decode.RecordText(value)
		}
		l.Headers = headers
	}
	if !m.Sent.IsZero() {
		l.Sent = m.Sent.UTC().Format(time.RFC3339Nano)
	}
}

// getRecord copies the key, headers and timestamp of a record to m. It ignores values of unexpected types.
func (l *jsonLine) getRecord(m *Message) {
	m.Key, _ = l.Key.(string)
	if headers, ok := l.Headers.(map[string]any); ok {
		m.Headers = map[string]string{}
		for name, value := range headers {
			m.Headers[name], _ = value.(string)
		}
	}
	if sent, ok := l.Sent.(string); ok {
		m.Sent, _ = time.Parse(time.RFC3339Nano, sent) // If it is invalid, the receive time applies.
	}
}

// MessageWriter writes messages as JSON Lines, so that people and other programs can read them.
type MessageWriter struct{ enc *json.Encoder }

// NewMessageWriter returns a writer.
func NewMessageWriter(w io.Writer) *MessageWriter {
	enc := json.NewEncoder(w)
	enc.SetEscapeHTML(false)
	return &MessageWriter{enc}
}

// Write appends a message.
func (w *MessageWriter) Write(m Message) error {
	l := jsonLine{Time: m.At.UTC().Format(time.RFC3339Nano), Topic: &m.Topic, QoS: m.QoS, Retain: json.RawMessage("false")}
	l.setRecord(&m)
	if m.Retained {
		l.Retain = json.RawMessage("true")
	}

	if !utf8.Valid(m.Payload) {
		l.Base64 = m.Payload
		return w.enc.Encode(l)
	}

	var text bytes.Buffer
	enc := json.NewEncoder(&text)
	enc.SetEscapeHTML(false)
	if err := enc.Encode(string(m.Payload)); err != nil {
		return err
	}
	l.Payload = text.Bytes()
	return w.enc.Encode(l)
}

// LineError reports a line that is not a message. The other lines remain valid. In a JSON array, each element
// counts as a line.
type LineError struct {
	Line int
	Err  error
}

func (e *LineError) Error() string { return fmt.Sprintf("line %d: %v", e.Line, e.Err) }
func (e *LineError) Unwrap() error { return e.Err }

// maxBadLines is the number of invalid lines after which a file without any message is taken to have another format.
const maxBadLines = 1000

// Messages iterates over a file of messages. It accepts the output of a MessageWriter, of mosquitto_sub -F %j and of
// mosquitto_sub -v (a topic and a payload per line), and a JSON array of messages. Iteration continues after a
// *LineError, and ends after any other error.
func Messages(r io.Reader) iter.Seq2[Message, error] {
	return func(yield func(Message, error) bool) {
		in := messageReader{Reader: bufio.NewReaderSize(textfile.Lines(r), 64<<10)}
		_, _ = in.Peek(1) // This fills the buffer. A later read reports any error again.
		head, _ := in.Peek(in.Buffered())
		switch {
		case len(head) > 0 && head[0] == '[':
			readArray(in.Reader, yield)
			return
		case isTable(string(head)):
			yield(Message{}, errTable)
			return
		}

		messages := 0
		wrong := 0
		why := errors.New("the file contains no messages")
		for messages > 0 || wrong < maxBadLines {
			m, err := in.next()
			if in.readErr != nil {
				yield(m, in.readErr)
				return
			}
			if errors.Is(err, io.EOF) {
				break
			}

			if err == nil {
				messages++
			} else {
				wrong++
				if wrong == 1 {
					why = fmt.Errorf("line %d: %w", in.n, err)
				}
				err = &LineError{in.n, err}
			}
			if !yield(m, err) {
				return
			}
		}

		if messages == 0 {
			yield(Message{}, why)
		}
	}
}

var errTable = errors.New("this is a CSV table, not a message recording: signalbox replay reads its rows, and " +
	"signalbox apply those of a static table")

// isTable reports whether a file starts like CSV. Its first line must have several cells, and either name a time column
// or start with a quote, which no topic does.
func isTable(head string) bool {
	line, _, _ := strings.Cut(strings.TrimLeft(head, "\r\n"), "\n")
	cells := strings.FieldsFunc(strings.ToLower(line), func(r rune) bool { return r == ',' || r == ';' || r == '\t' })
	timed := slices.ContainsFunc(cells, func(c string) bool {
		timeColumns := []string{"time", "timestamp", "date", "datetime", "_time", "last_changed", "last_updated"}
		return slices.Contains(timeColumns, strings.Trim(c, "\" \r"))
	})
	return len(cells) > 1 && line[0] != '{' && (timed || line[0] == '"')
}

// readArray reads messages that are the elements of one JSON array, as Node-RED flows write them.
func readArray(r io.Reader, yield func(Message, error) bool) {
	dec := json.NewDecoder(r)
	_, err := dec.Token()
	for n := 1; err == nil && dec.More(); n++ {
		var element json.RawMessage
		var m Message
		if err = dec.Decode(&element); err == nil && len(element) <= maxMessageLine {
			m, _, err = parseMessage(element)
		}
		if err != nil {
			err = fmt.Errorf("message %d: %w", n, err)
		} else if len(element) > maxMessageLine {
			tooLong := fmt.Errorf("message %d of the array is longer than %d MiB (MaxMessageLine)", n, maxMessageLine>>20)
			if !yield(m, &LineError{n, tooLong}) {
				return
			}
			continue
		}
		if !yield(m, err) {
			return
		}
	}
}

// messageReader reads messages line by line.
type messageReader struct {
	*bufio.Reader
	n       int    // number of the line that was read last
	rest    []byte // a message that followed a truncated one on the same line, and is parsed next
	readErr error  // a read error, after which the file cannot be read further
}

// next returns the next message, or io.EOF.
func (in *messageReader) next() (m Message, err error) {
	text := in.rest
	in.rest = nil
	// Skip blank lines and comments. No topic starts with '#'.
	for len(bytes.TrimSpace(text)) == 0 || text[0] == '#' {
		if err != nil {
			return m, err
		}
		if text, err = in.line(); err != nil && !errors.Is(err, io.EOF) {
			return m, err
		}
	}

	m, more, err := parseMessage(text)

	// A killed recording leaves half a message, and the next recording appends to that line.
	if again := bytes.LastIndex(text, []byte(`{"time":"`)); err != nil && again > 0 {
		in.rest = text[again:]
		return m, errTruncated
	}

	// A JSON payload may span several lines.
	for err == nil && more && in.continued() {
		next, err := in.line()
		if err != nil && !errors.Is(err, io.EOF) {
			return m, err
		}
		m.Payload = append(append(m.Payload, '\n'), next...)
		if len(m.Payload) > maxMessageLine {
			return m, errors.New("truncated payload")
		}
		more = unfinished(m.Payload)
	}
	return m, err
}

// line returns the next line without its terminator. It skips a line that exceeds maxMessageLine, and returns an error
// for it.
func (in *messageReader) line() (text []byte, err error) {
	in.n++
	size := 0
	for {
		part, err := in.ReadSlice('\n')
		size += len(part)
		if size <= maxMessageLine {
			text = append(text, part...)
		}

		switch {
		case errors.Is(err, bufio.ErrBufferFull):
			continue
		case err != nil && !errors.Is(err, io.EOF):
			in.readErr = err
		case size > maxMessageLine:
			return nil, fmt.Errorf("longer than %d MiB (MaxMessageLine)", maxMessageLine>>20)
		}
		return bytes.TrimRight(text, "\r\n"), err
	}
}

var (
	errNoMessage = errors.New("not a message: expected a topic and a payload, as signalbox record or mosquitto_sub " +
		"-v write them")
	errTruncated = errors.New("truncated message, probably from an interrupted recording")
)

// parseMessage parses a line that is either a JSON object, or an optional time followed by a topic and a payload. more
// reports that the payload is incomplete JSON, which may continue on the next line.
func parseMessage(text []byte) (m Message, more bool, err error) {
	if text[0] == '{' {
		m, err = parseJSONMessage(text)
		return m, false, err
	}
	m.At, text = cutTime(text)
	topic, payload, ok := bytes.Cut(text, []byte(" "))
	if !ok || len(topic) == 0 || !utf8.Valid(topic) {
		return m, false, errNoMessage
	}

	if tags := bytes.IndexByte(topic, ','); tags > 0 && bytes.IndexByte(topic[tags:], '=') > 0 {
		return m, false, errors.New(
			"this is line protocol, not messages with their topics: signalbox schema infer and signalbox replay read it")
	}

	// mosquitto_sub -v prints an empty payload as "(null)".
	if string(payload) == "(null)" {
		payload = nil
	}
	m.Topic, m.Payload = string(topic), bytes.Clone(payload)
	return m, unfinished(m.Payload), nil
}

// parseJSONMessage parses a message in the form of a jsonLine.
func parseJSONMessage(text []byte) (m Message, err error) {
	if !utf8.Valid(text) {
		return m, textfile.ErrNotText
	}

	var l jsonLine
	if err := json.Unmarshal(text, &l); errors.As(err, new(*json.SyntaxError)) {
		return m, errTruncated
	} else if err != nil || l.Topic == nil {
		return m, errNoMessage
	}
	m = Message{Topic: *l.Topic, QoS: l.QoS, Payload: l.Base64, Retained: string(l.Retain) == "true" || string(l.Retain) == "1"}
	l.getRecord(&m)

	var s string
	switch {
	case l.Payload == nil || string(l.Payload) == "null":
	case json.Unmarshal(l.Payload, &s) == nil:
		m.Payload = []byte(s)
	default: // mosquitto_sub -F %J embeds a JSON payload without quoting it.
		m.Payload = l.Payload
	}

	for _, at := range []any{l.Time, l.Tst, l.Stamp, l.Short} {
		if at == nil {
			continue
		}
		if m.At, err = decode.ReadTime(fmt.Sprint(at)); err != nil {
			return m, fmt.Errorf("%v %w", at, err)
		}
		break
	}
	return m, nil
}

// cutTime removes the leading time that mosquitto_sub -F "%I %t %p" or "%U %t %p" writes. If there is none, it returns
// the zero time and the whole line.
func cutTime(text []byte) (at time.Time, rest []byte) {
	if text[0] < '0' || text[0] > '9' {
		return at, text
	}

	// The time may contain a space, so try the first word and then the first two. No time is shorter than Unix seconds.
	for end, blanks := 0, 0; blanks < 2; blanks++ {
		next := bytes.IndexByte(text[end:], ' ')
		if next < 0 {
			break
		}
		end += next
		if end >= len("1767247200") {
			if at, err := decode.ReadTime(string(text[:end])); err == nil {
				return at, text[end+1:]
			}
		}
		end++
	}
	return at, text
}

// continued reports whether the next line looks like the continuation of a JSON payload, rather than a new message.
func (in *messageReader) continued() bool {
	next, _ := in.Peek(1)
	return len(next) > 0 && strings.IndexByte(" \t}]\"\r\n", next[0]) >= 0
}

// unfinished reports whether a payload is JSON with unclosed brackets.
func unfinished(payload []byte) bool {
	if len(payload) == 0 || (payload[0] != '{' && payload[0] != '[') {
		return false
	}

	depth := 0
	quoted := false
	for i := 0; i < len(payload); i++ {
		switch c := payload[i]; {
		case c == '\\':
			i++
		case c == '"':
			quoted = !quoted
		case quoted:
		case c == '{' || c == '[':
			depth++
		case c == '}' || c == ']':
			depth--
		}
	}
	return depth > 0
}
