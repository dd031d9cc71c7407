package discover

import (
	"maps"
	"slices"
	"strings"
	"time"

	"github.com/zeebo/xxh3"

	"signalbox/edge/decode"
	"signalbox/edge/recording"
	"signalbox/engine/column"
	"signalbox/engine/text"
)

// A bridge that gives a device another name empties its old topic, and at once sends the last message again on the new one. An empty
// message alone says nothing: it may be a last will, and a device that is dead must keep its alert.

// renamedWithin is how soon the new topic follows.
const renamedWithin = 3 * time.Second

// maxCleared is how many emptied topics wait for a new one. More at once are somebody who tidies a broker up.
const maxCleared = 16

// NewName is what a device is called in a column of a stream, before and now.
type NewName struct{ Stream, Column, From, To string }

// topicsHeard follows which topics are emptied, and which are new.
type topicsHeard struct {
	last    map[string]uint64 // the hash of the last message; 0 = it came before this start
	cleared []emptiedTopic
	wills   bool // a topic was emptied and came back: these devices have empty last wills
	names   []NewName
}

type emptiedTopic struct {
	topic string
	at    time.Time
	last  uint64
}

// recall takes a device of an earlier Watch: its topic, and perhaps more of its key behind a blank.
func (h *topicsHeard) recall(device string) {
	for at, r := range device + " " {
		if r == ' ' {
			h.last[device[:at]] = 0
		}
	}
}

// follow takes a message of a topic that a mapping reads.
func (w *Watch) follow(m *recording.Message) {
	h := &w.topics
	last, known := h.last[m.Topic]
	h.cleared = slices.DeleteFunc(h.cleared, func(c emptiedTopic) bool { return c.topic == m.Topic || m.At.Sub(c.at) > renamedWithin })
	if !known && len(h.last) >= maxWatched || !known && len(m.Payload) == 0 {
		return
	}
	h.last[m.Topic] = xxh3.Hash(m.Payload)
	switch {
	case len(m.Payload) == 0 && len(h.cleared) < maxCleared:
		h.cleared = append(h.cleared, emptiedTopic{m.Topic, m.At, last})
	case last == xxh3.Hash(nil):
		h.wills = h.wills || len(m.Payload) > 0
	case !known && !m.Retained && !h.wills:
		w.succeed(m)
	}
}

// succeed takes the first message of a topic for that of the device which sent the same before its topic was emptied. Of several, nobody
// knows which it is.
func (w *Watch) succeed(m *recording.Message) {
	h := &w.topics
	same := slices.DeleteFunc(slices.Clone(h.cleared), func(c emptiedTopic) bool { return c.last != h.last[m.Topic] })
	if len(same) != 1 {
		return
	}
	if names := w.otherNames(same[0].topic, m); len(names) > 0 {
		h.names, h.cleared = append(h.names, names...), slices.DeleteFunc(h.cleared, func(c emptiedTopic) bool { return c == same[0] })
		delete(h.last, same[0].topic) // it may get that name again
	}
}

// otherNames reads a message as if it had come on another topic, and lists the keys in which that alone makes a difference.
func (w *Watch) otherNames(topic string, m *recording.Message) (out []NewName) {
	before, now := w.keysIn(topic, m), w.keysIn(m.Topic, m)
	for _, stream := range slices.Sorted(maps.Keys(now)) {
		var differ []NewName
		for i, name := range before[stream] {
			if name != now[stream][i] {
				differ = append(differ, NewName{stream, w.keys[strings.ToLower(stream)][i], name, now[stream][i]})
			}
		}
		if len(differ) == 1 {
			out = append(out, differ...)
		}
	}
	return out
}

// keysIn is the key of the first reading that a message makes on a topic, by stream. Only one with a measurement counts: many devices
// have the same state, and a Watch does not remember them.
func (w *Watch) keysIn(topic string, m *recording.Message) map[string][]string {
	out := map[string][]string{}
	w.decoder.Decode(decode.Message{Topic: topic, Payload: m.Payload, Key: m.Key, Headers: m.Headers, Received: m.At.UnixNano(), Unsure: true})
	for _, b := range w.decoder.Take() {
		var key []string
		for _, name := range w.keys[strings.ToLower(b.Schema.Name)] {
			value := ""
			if at := b.Schema.Ordinal(name); at >= 0 && b.Len > 0 && !b.Cols[at].IsNull(0) {
				value = text.Of(b.Schema.Fields[at].Type, b.Cols[at].Datum(0))
			}
			key = append(key, value)
		}
		if slices.ContainsFunc(b.Cols, func(c *column.Column) bool { return c.Type.Kind == column.Double && b.Len > 0 && !c.IsNull(0) }) {
			out[b.Schema.Name] = key
		}
	}
	return out
}

// TakeNewNames returns the devices that have got another name since the last call.
func (w *Watch) TakeNewNames() (names []NewName) {
	names, w.topics.names = w.topics.names, nil
	return names
}
