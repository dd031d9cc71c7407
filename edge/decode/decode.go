// Package decode turns MQTT messages into typed columns. Line protocol is decoded as it is. Other formats are decoded
// by a mapping from topic levels and paths to columns.
//
// Every message ends up as readings, or as a row of the reserved stream $rejected with the reason, the topic and the
// payload. A value that does not fit its column is dropped without the rest of the reading. Whatever is dropped or
// corrected is counted by stream, column and reason, and such a count is called a fault. The package does not depend on
// an MQTT client, a disk or the core.
package decode

import (
	"fmt"
	"maps"
	"math"
	"slices"
	"strings"
	"unicode/utf8"

	"signalbox/edge/decode/lineproto"
	"signalbox/edge/decode/sparkplug"
	"signalbox/edge/timeline"
	"signalbox/engine/column"
)

// RejectedStream is the reserved stream that gets a row for each rejected message, line or row.
const RejectedStream = "$rejected"

// Bounds of a row of RejectedStream, in bytes.
const (
	maxPayload = 1 << 10
	maxDetail  = 512
	maxTopic   = 512
)

// maxString is the longest value of a STRING column, as in a frame.
const maxString = 64 << 10

// Reason says why a message, a line or a value was refused, in one word.
type Reason string

// These are the reasons in addition to those of package lineproto.
const (
	Malformed  Reason = "malformed"  // not JSON, not line protocol, not UTF-8, not gzip
	Oversized  Reason = "oversized"  // longer than max_bytes
	NoTime     Reason = "no_time"    // no event time, or one that cannot be right
	OtherUnit  Reason = "unit"       // a timestamp is in another unit than the mapping says
	WrongClock Reason = "clock"      // the clock of the device is wrong, and its timestamps were corrected
	WrongType  Reason = "type"       // a value does not fit its column
	Missing    Reason = "missing"    // a required column has no value, or no column has one
	Retained   Reason = "retained"   // a retained message is not taken as a new reading
	Unwanted   Reason = "where"      // the mapping filters the row out
	NoColumn   Reason = "no_column"  // no column's when matches the reading
	NoValue    Reason = "no_value"   // the device sent a sentinel value
	Cleared    Reason = "cleared"    // an empty message
	NoMapping  Reason = "no_mapping" // no mapping has this topic
	Silent     Reason = "silent"     // a mapping has had no message
	NoBirth    Reason = "no_birth"   // Sparkplug B: the names of the metrics are not known yet
	WrongTopic Reason = "topic"      // the format of the mapping reads no message of this topic
	Control    Reason = "control"    // a command or another message that is not meant to have readings
	Unread     Reason = "unread"     // a message without readings, for a mapping that has had none yet

	// maxReasons bounds the distinct reasons of rejected rows. Further reasons are counted as Malformed.
	maxReasons = 32
)

// RepeatedTime is the Reason of readings that look like those of a stuck clock. They keep their timestamps.
const RepeatedTime Reason = "repeated"

// Message is what a broker delivered.
type Message struct {
	Topic    string
	Payload  []byte
	Received int64 // ns
	Retained bool  // the broker had retained it for new subscribers
	Unsure   bool  // Received may be wrong, so device clocks are not corrected by it

	Key     string            // the key of a Kafka or Kinesis record
	Headers map[string]string // the headers of a Kafka or RabbitMQ record
	// Fetched is when the agent got the message, in ns. It is set if Received comes from the producer's clock.
	Fetched int64
	// KeepEmpty says that an empty payload can be a value. In MQTT it clears a retained message instead.
	KeepEmpty bool
	Invalid   error // why the source could not read the payload; the message is rejected
}

// Decoder decodes messages and collects their readings in batches until Take is called. It is not safe for concurrent
// use.
type Decoder struct {
	maps []*mapping

	// The state of line protocol. See lineprotocol.go.
	lines   *lineproto.Decoder
	probe   *lineproto.Decoder // tests single fields of a broken line
	mapping *mapping           // the mapping of the lines being decoded
	payload []byte             // the lines being decoded; nil while a broken line is retried
	broken  []brokenLine

	// The output since the last Take. Readings of line protocol are collected in lines instead.
	open    []*column.Batch // parallel to maps; nil if the mapping has no rows yet
	rejects *column.Batch

	// Counts of rejected rows and of faults.
	refused map[Reason]uint64
	report  report

	// What is known about timestamps and devices.
	clocks  timeline.Devices
	repeats repeats
	stamps  stamps
	trace   *timeline.Trace // nil unless Trace has set one
	host    *sparkplug.Host // nil if no mapping reads Sparkplug B

	// The current message, parsed.
	doc    document
	levels []string // the levels of its topic, see pattern.match

	// The state of Column.When. See when.go.
	names    []string // the current row's values in the columns that When refers to
	newNames []NewName

	scratch []byte
	msg     Message // the message being decoded

	// noMatch is the reason of the first mapping that found nothing in the current message. It is reported only if no
	// other mapping of the turn produces a reading or a rejected row.
	noMatch *refusal

	// look, if set, is called for each document instead of decoding it into rows. See Look.
	look func()

	outcome Outcome
	watch   watching

	// Totals since New. Callers compare them before and after a step to see what it has produced.
	readings int
	rejected int
}

// New makes a Decoder. An error says which mapping is wrong and how.
func New(mappings []Mapping) (*Decoder, error) {
	if len(mappings) == 0 {
		return nil, fmt.Errorf("decode: no mappings: name at least one topic")
	}

	d := &Decoder{refused: map[Reason]uint64{}}
	d.lines = lineproto.NewDecoder(lineproto.DecoderOptions{Reserved: '$', Time: d.lineTime, OnError: d.refusedLine})
	for i := range mappings {
		m, err := prepare(&mappings[i])
		if err == nil {
			err = d.checkReachable(m)
		}
		if err != nil {
			return nil, fmt.Errorf("decode: mapping %d: %w", i+1, err)
		}
		d.maps = append(d.maps, m)

		if m.packed == "sparkplug" && d.host == nil {
			d.host = &sparkplug.Host{Hex: map[string]bool{}}
		}
		if m.packed == "sparkplug" {
			maps.Copy(d.host.Hex, m.hex)
		}
		if len(m.Nodes) > 0 {
			d.host.Know(m.Nodes)
		}
	}

	d.orderTurns(mappings)
	d.open = make([]*column.Batch, len(d.maps))
	return d, nil
}

// checkReachable returns an error if m could never get a message. A message goes to the first topic pattern that
// matches it, and then to all mappings with that same pattern.
func (d *Decoder) checkReachable(m *mapping) error {
	for i, o := range d.maps {
		switch {
		case o.topic.filter() == m.topic.filter() && o.schema == nil && m.schema == nil:
			return fmt.Errorf("topic %s: mapping %d already reads it as line protocol: remove one of them", m.Topic,
				i+1)
		case o.topic.filter() == m.topic.filter(): // both get the messages
		case o.topic.covers(m.topic):
			return fmt.Errorf("topic %s: it can never match, because mapping %d (%s) takes its messages: put the narrower topic first",
				m.Topic, i+1, o.Topic)
		}
	}
	return nil
}

// Filters returns the topic filters to subscribe to. It omits a filter that another one covers, because some brokers
// would deliver its messages twice.
func (d *Decoder) Filters() []string {
	var out []string
	for i, m := range d.maps {
		needed := true
		for j, o := range d.maps {
			same := o.topic.filter() == m.topic.filter()
			duplicate := same && j < i
			covered := !same && o.topic.covers(m.topic)
			needed = needed && !duplicate && !covered
		}

		filter := m.topic.filter()
		if m.packed == "sparkplug" {
			filter = sparkplug.Filter(filter)
		}
		if needed && !slices.Contains(out, filter) {
			out = append(out, filter)
		}
	}
	return out
}

// MaxBytes is the largest payload that any mapping takes.
func (d *Decoder) MaxBytes() (n int) {
	for _, m := range d.maps {
		n = max(n, m.MaxBytes)
	}
	return n
}

// Decode decodes a message. It returns how many readings and how many rejected rows the message has produced.
func (d *Decoder) Decode(m Message) (readings, rejected int) {
	before := d.readings
	refused := d.rejected
	counted := d.report.counted
	d.report.topic = m.Topic
	d.report.payload = m.Payload
	d.outcome = Outcome{}

	if err := d.dispatch(m); err != nil {
		d.abandon()
		d.Refuse(m, Malformed, err.Error())
	}

	// Every message must be accounted for, even one that has left no reading, rejected row or fault.
	if d.readings == before && d.rejected == refused && d.report.counted == counted {
		d.countSilentDrop(m)
	}
	return d.readings - before, d.rejected - refused
}

// decodeMessage passes a message to the mappings of the first topic pattern that matches it.
func (d *Decoder) decodeMessage(m Message) {
	d.msg = m
	d.repeats.message++

	for _, first := range d.maps {
		var ok bool
		if d.levels, ok = first.topic.match(m.Topic, d.levels); !ok {
			continue
		}

		before := d.readings
		d.markUsed(first)
		if len(first.turns) == 1 {
			d.runTurn(first.turns[0])
		} else {
			d.runTurns(first.turns)
		}

		first.hasRead = first.hasRead || d.readings > before
		if d.readings == before && d.watches() {
			d.watchMessage(first.turns[0])
		}
		return
	}

	d.reject("", NoMapping, "no mapping has this topic: subscribe to less, or map it", m.Payload)
}

// decodeWith decompresses a payload and decodes it with one mapping, m, which is d.maps[i].
func (d *Decoder) decodeWith(i int, m *mapping, payload []byte) {
	if d.msg.Retained && m.Retained == "skip" {
		d.report.fault(m.Stream, "", Retained, "skipped, as the mapping of "+m.Topic+" says")
		return
	}

	d.stamps = stamps{}
	payload, bad := m.unpack(payload)
	if m.Format == "json" && m.packed == "" && bad == nil {
		payload, bad = unframeJSON(payload)
	}
	if m.packed == "" && bad == nil {
		payload = trim(payload)
		if len(payload) == 0 {
			payload = m.empty
		}
	}

	switch {
	case bad != nil:
		d.reject(m.Stream, bad.why, bad.detail, payload)
	case len(payload) == 0 && (m.message == nil || !d.msg.KeepEmpty): // Protobuf writes nothing when all fields are 0
		d.reject(m.Stream, Cleared, "the payload is empty: so the broker forgets a message that it kept", payload)
	case m.schema == nil: // only line protocol has no schema
		d.lineProtocol(m, payload)
	default:
		if d.open[i] == nil {
			d.open[i] = column.NewBatch(m.schema, 64)
		}
		b := d.open[i]
		from := d.open[i].Len
		d.decodeDocuments(i, m, payload)
		d.finalizeTimes(m, b, m.deviceOf(b), from)
	}
}

// rejectedFields are the columns of RejectedStream.
var rejectedFields = []column.Field{
	{Name: "time", Type: column.Of(column.TimestampNS)},
	{Name: "stream", Type: column.Of(column.String)},
	{Name: "topic", Type: column.Of(column.String)},
	{Name: "reason", Type: column.Of(column.String)},
	{Name: "detail", Type: column.Of(column.String)},
	{Name: "payload", Type: column.Of(column.String)}}

// reject counts a rejection and appends its row to RejectedStream. While runTurns tries a turn, the rejection is held
// back instead.
func (d *Decoder) reject(stream string, why Reason, detail string, payload []byte) {
	d.rejected++
	if d.report.held != nil {
		d.report.held = append(d.report.held, heldFault{
			refusal: refusal{why, detail},
			stream:  stream,
			refused: true,
			payload: slices.Clone(payload[:min(len(payload), maxPayload)]),
		})
		return
	}

	if _, known := d.refused[why]; !known && len(d.refused) >= maxReasons {
		why = Malformed
	}
	d.refused[why]++
	if d.outcome.Reason == "" {
		d.outcome.Reason = why
		d.outcome.Detail = detail
	}
	d.report.refusal(stream, why, d.msg.Topic, detail, payload)

	if d.rejects == nil {
		d.rejects = column.NewBatch(&column.Schema{Name: RejectedStream, Fields: rejectedFields}, 8)
	}
	if d.trace != nil {
		d.trace.Add(d.rejects.Cols[0], d.rejects.Len, timeline.Origin{Source: timeline.ReceiveTime})
	}
	d.rejects.AppendRow(
		column.I64(d.msg.Received),
		column.Str(printable([]byte(stream), maxTopic)),
		column.Str(printable([]byte(d.msg.Topic), maxTopic)),
		column.Str(string(why)),
		column.Str(printable([]byte(detail), maxDetail)),
		column.Str(printable(payload, maxPayload)))
}

// printable returns b as valid UTF-8 without NUL bytes, truncated to at most limit bytes.
func printable(b []byte, limit int) string {
	s := strings.ReplaceAll(strings.ToValidUTF8(string(b[:min(len(b), limit)]), "\uFFFD"), "\x00", "\uFFFD")
	for len(s) > limit {
		_, n := utf8.DecodeLastRuneInString(s)
		s = s[:len(s)-n]
	}
	return s
}

// Refused returns how many rows were rejected since New, by reason.
func (d *Decoder) Refused() map[Reason]uint64 { return maps.Clone(d.refused) }

// Open returns approximately how many batches Take would return.
func (d *Decoder) Open() int {
	n := d.lines.Open()
	for _, b := range d.open {
		if b != nil {
			n++
		}
	}
	return n
}

// markUsed records that all mappings of a topic have had a message. first is the first of those mappings.
func (d *Decoder) markUsed(first *mapping) {
	if !first.used.Load() { // cheaper than a Store for each message
		for _, i := range slices.Concat(first.turns...) {
			d.maps[i].used.Store(true)
		}
	}
}

// Known records a message that is not decoded because it was decoded before, so that its mappings are not reported as
// silent. Any goroutine may call it.
func (d *Decoder) Known(topic string) {
	if first := d.mappingOf(topic); first != nil {
		d.markUsed(first)
	}
}

// NameSilent counts each mapping that has had no message as a fault: perhaps its topic is wrong.
func (d *Decoder) NameSilent() {
	for _, m := range d.maps {
		if !m.used.Load() {
			tally(&d.report.faults, m.Stream, m.Topic, Silent,
				"no message since the agent began: do devices write the topic like this, and may this client read it?")
		}
	}
}

// Refuse adds a rejected row for a whole message, such as one that was decoded but cannot be stored or sent.
func (d *Decoder) Refuse(m Message, why Reason, detail string) {
	d.msg = m
	d.reject("", why, detail, m.Payload)
}

// Take returns the batches that were decoded since the last Take, and resets them. The batch of rejected rows comes
// last.
func (d *Decoder) Take() []*column.Batch {
	var out []*column.Batch
	for i, b := range d.open {
		if b != nil && b.Len > 0 {
			out = append(out, b)
			d.report.count(b, d.maps[i])
		}
		d.open[i] = nil
	}

	for _, b := range d.lines.Take() {
		out = append(out, b)
		d.report.count(b, nil)
	}

	if d.rejects != nil {
		out = append(out, d.rejects)
		d.rejects = nil
	}
	return out
}

// Times returns the oldest and the newest event time of a batch. ok is false if the batch has no event time.
func Times(b *column.Batch) (oldest, newest int64, ok bool) {
	oldest = math.MaxInt64
	newest = math.MinInt64
	c := b.Cols[b.Schema.Time]
	for i, t := range c.I64[:b.Len] {
		if !c.IsNull(i) {
			oldest = min(oldest, t)
			newest = max(newest, t)
			ok = true
		}
	}
	return oldest, newest, ok
}
