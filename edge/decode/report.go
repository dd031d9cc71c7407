package decode

import (
	"slices"
	"strings"

	"signalbox/engine/column"
	"signalbox/engine/column/usage"
)

// These bound a report. Input beyond them is still decoded, but not described.
const (
	maxFaults   = 256
	maxStreams  = 64
	maxExamples = 5   // per fault
	maxExample  = 100 // bytes of an example's message
)

// Fault counts one kind of problem in the messages: something was dropped or corrected, while the rest was kept.
type Fault struct {
	Stream, Column string
	Reason         Reason
	Count          uint64
	Detail         string // describes the first occurrence

	// Examples has the latest occurrence on each of the most recent topics, the newest last. It is empty for faults
	// that do not point to a faulty device.
	Examples []Example `json:",omitempty"`
}

// Example shows a person which device has a fault.
type Example struct {
	Number        uint64 // its position among all examples that the fault has had, from 1
	Topic, Detail string
	Message       string `json:"-"` // the beginning of the payload
}

// Expected reports whether the fault needs no attention, because it is intended or resolves itself.
func (f *Fault) Expected() bool {
	expected := []Reason{Missing, WrongClock, RepeatedTime, Unwanted, NoColumn, NoValue, Retained, NoBirth, Control}
	return slices.Contains(expected, f.Reason)
}

// Stream says what was decoded for a stream since the start.
type Stream struct {
	Name string
	usage.Stream
}

// report counts what was decoded, and what is wrong with it.
type report struct {
	// The current message, for examples.
	topic   string
	payload []byte

	faults   []Fault
	refusals []Fault // the rejected rows, counted like faults
	streams  []Stream

	// held collects faults and rejections while runTurns tries a turn. If it is nil, they are counted at once.
	held []heldFault

	// counted is the number of calls of fault that were not held back.
	counted uint64
}

// fault counts something that was left out or corrected.
func (r *report) fault(stream, name string, why Reason, detail string) {
	if r.held != nil {
		r.held = append(r.held, heldFault{refusal: refusal{why, detail}, stream: stream, column: name})
		return
	}
	r.counted++
	if f := tally(&r.faults, stream, name, why, detail); f != nil && !f.Expected() {
		f.addExample(r.topic, detail, r.payload)
	}
}

// refusal counts a message, or a part of it, that was refused.
func (r *report) refusal(stream string, why Reason, topic, detail string, payload []byte) {
	if f := tally(&r.refusals, stream, "", why, detail); f != nil {
		f.addExample(topic, detail, payload)
	}
}

// tally counts a fault without an example, and returns its entry in list. It returns nil if the fault is new and the
// list is full.
func tally(list *[]Fault, stream, name string, why Reason, detail string) *Fault {
	i := slices.IndexFunc(*list, func(f Fault) bool { return f.Stream == stream && f.Column == name && f.Reason == why })
	if i < 0 {
		i = len(*list)
		if i == maxFaults {
			return nil
		}
		*list = append(*list, Fault{Stream: strings.Clone(stream), Column: strings.Clone(name), Reason: why,
			Detail: printable([]byte(detail), maxDetail)})
	}

	f := &(*list)[i]
	f.Count++
	return f
}

// addExample adds an example. It replaces the previous example of the same topic or, if the list is full, the oldest.
func (f *Fault) addExample(topic, detail string, payload []byte) {
	x := Example{Number: 1, Topic: printable([]byte(topic), maxTopic), Detail: printable([]byte(detail), maxDetail),
		Message: printable(payload, maxExample)}
	if len(payload) > maxExample {
		x.Message += "…"
	}
	if n := len(f.Examples); n > 0 {
		x.Number += f.Examples[n-1].Number
	}

	f.Examples = slices.DeleteFunc(f.Examples, func(o Example) bool { return o.Topic == x.Topic })
	if len(f.Examples) == maxExamples {
		f.Examples = slices.Delete(f.Examples, 0, 1)
	}
	f.Examples = append(f.Examples, x)
}

// count adds a batch to the statistics of its stream. m is its mapping, or nil for line protocol. A column that has
// never had a value is counted as a fault, because its path may be wrong.
func (r *report) count(b *column.Batch, m *mapping) {
	i := slices.IndexFunc(r.streams, func(s Stream) bool { return s.Name == b.Schema.Name })
	if i < 0 {
		if len(r.streams) == maxStreams {
			return
		}
		i = len(r.streams)
		r.streams = append(r.streams, Stream{Name: b.Schema.Name})
	}
	s := &r.streams[i]
	s.Add(b)

	if m == nil {
		return
	}
	for i := range m.columns {
		c := &m.columns[i]
		expectsValues := c.path != nil && c.when == nil && c.noValue == nil
		if expectsValues && s.Values(c.name) == 0 {
			r.fault(s.Name, c.name, Missing, c.path.text+" had no value in any message so far")
		}
	}
}

// Faults returns the faults since New, in the order of their first occurrence. without is the number of faults to skip
// at the start.
func (d *Decoder) Faults(without int) []Fault { return cloneFaults(d.report.faults[without:]) }

// Refusals returns what was refused since New, by stream and reason.
func (d *Decoder) Refusals() []Fault { return cloneFaults(d.report.refusals) }

func cloneFaults(list []Fault) []Fault {
	out := slices.Clone(list)
	for i := range out {
		out[i].Examples = slices.Clone(out[i].Examples)
	}
	return out
}

// Standing returns the faults that still apply. It omits the Silent fault of a mapping that has had a message since.
func (d *Decoder) Standing() []Fault {
	return slices.DeleteFunc(d.Faults(0), func(f Fault) bool {
		return f.Reason == Silent && slices.ContainsFunc(d.maps, func(m *mapping) bool { return m.Topic == f.Column && m.used.Load() })
	})
}

// Heard returns the topics of the mappings that have had a message.
func (d *Decoder) Heard() (topics []string) {
	for _, m := range d.maps {
		if m.used.Load() {
			topics = append(topics, m.Topic)
		}
	}
	return topics
}

// Streams returns what was decoded since New.
func (d *Decoder) Streams() []Stream {
	out := slices.Clone(d.report.streams)
	for i := range out {
		out[i].Stream = out[i].Report()
	}
	return out
}
