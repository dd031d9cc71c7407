package drift

import (
	"cmp"
	"fmt"
	"maps"
	"slices"
	"strings"
	"time"

	"github.com/zeebo/xxh3"

	"signalbox/edge/decode"
	"signalbox/edge/discover/internal/model"
	"signalbox/edge/discover/internal/prose"
	"signalbox/edge/discover/internal/vocab"
	"signalbox/edge/recording"
	"signalbox/engine/column"
	"signalbox/engine/text"
)

// A new sensor gets the name of the one that it replaces. While both send, the cold one hides the warm one.

// A bridge that gives a device another name empties its old topic, and at once sends the last message again on the
// new one. An empty message alone says nothing: it may be a last will, and a device that is dead must keep its alert.

// A message may have both what people call a device and its id. The name is the key, so that alerts say it. When
// somebody changes it, the id shows that the old row is of no silent device. It could also be that of a gateway, so
// the new name must go on at the interval of the old.

// renamedWithin is how soon the new topic follows.
const renamedWithin = 3 * time.Second

// maxCleared is how many emptied topics wait for a new one. More at once are somebody who tidies a broker up.
const maxCleared = 16

// NewName is what a device is called in a column of a stream, before and now.
type NewName struct{ Stream, Column, From, To string }

// topicsHeard follows which topics are emptied, and which are new.
type topicsHeard struct {
	last    map[string]uint64 // the hash of the last message; 0 if it came before this start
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
	h.cleared = slices.DeleteFunc(h.cleared, func(c emptiedTopic) bool {
		return c.topic == m.Topic || m.At.Sub(c.at) > renamedWithin
	})
	if !known && len(h.last) >= MaxWatched || !known && len(m.Payload) == 0 {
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

// succeed takes the first message of a topic for that of the device which sent the same before its topic was emptied.
// Of several, nobody knows which it is.
func (w *Watch) succeed(m *recording.Message) {
	h := &w.topics
	same := slices.DeleteFunc(slices.Clone(h.cleared), func(c emptiedTopic) bool { return c.last != h.last[m.Topic] })
	if len(same) != 1 {
		return
	}
	if names := w.otherNames(same[0].topic, m); len(names) > 0 {
		h.names, h.cleared = append(h.names, names...),
			slices.DeleteFunc(h.cleared, func(c emptiedTopic) bool { return c == same[0] })
		delete(h.last, same[0].topic) // it may get that name again
	}
}

// otherNames reads a message as if it had come on another topic, and lists the keys in which that alone makes a
// difference.
func (w *Watch) otherNames(topic string, m *recording.Message) (out []NewName) {
	before, now := w.keysIn(topic, m), w.keysIn(m.Topic, m)
	for _, stream := range slices.Sorted(maps.Keys(now)) {
		var differ []NewName
		for i, name := range before[stream] {
			if name != now[stream][i] {
				differ = append(differ, NewName{stream, w.Keys[strings.ToLower(stream)][i], name, now[stream][i]})
			}
		}
		if len(differ) == 1 {
			out = append(out, differ...)
		}
	}
	return out
}

// keysIn is the key of the first reading that a message makes on a topic, by stream. Only one with a measurement
// counts: many devices have the same state, and a Watch does not remember them.
func (w *Watch) keysIn(topic string, m *recording.Message) map[string][]string {
	out := map[string][]string{}
	w.decoder.Decode(decode.Message{Topic: topic, Payload: m.Payload, Key: m.Key, Headers: m.Headers,
		Received: m.At.UnixNano(), Unsure: true})
	for _, b := range w.decoder.Take() {
		var key []string
		for _, name := range w.Keys[strings.ToLower(b.Schema.Name)] {
			value := ""
			if at := b.Schema.Ordinal(name); at >= 0 && b.Len > 0 && !b.Cols[at].IsNull(0) {
				value = text.Of(b.Schema.Fields[at].Type, b.Cols[at].Datum(0))
			}
			key = append(key, value)
		}
		if slices.ContainsFunc(b.Cols, func(c *column.Column) bool {
			return c.Type.Kind == column.Double && b.Len > 0 && !c.IsNull(0)
		}) {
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

// givenNames follows who sends under the names that people have given. A new start forgets it: what is still wrong
// shows again at once.
type givenNames struct {
	decoder *decode.Decoder        // also reads each name as it was sent; nil if none is given
	senders map[string]*lastSender // by stream, key and columns
	found   map[string]string      // by stream and key
}

// asItCame is behind the name of a column, for its values before names.
const asItCame = " as it came"

// lastSender is who has sent last for a row, as its messages call it.
type lastSender struct {
	name    string
	changes int
}

// inTurns is after how many changes of the sender two devices live side by side.
const inTurns = 4

func newGivenNames(mappings []decode.Mapping) givenNames {
	g, some := givenNames{senders: map[string]*lastSender{}, found: map[string]string{}}, false
	mappings = slices.Clone(mappings)
	for i := range mappings {
		m := &mappings[i]
		for _, c := range m.Columns {
			if len(c.Names) > 0 {
				c.Name, c.Names = c.Name+asItCame, nil
				m.Columns, some = append(slices.Clone(m.Columns), c), true
			}
		}
	}
	if some {
		g.decoder, _ = decode.New(mappings) // what is wrong with them is said by the agent
	}
	return g
}

// senders notes two devices that take turns under one name.
func (w *Watch) senders(m *recording.Message) {
	g := &w.given
	if g.decoder == nil || m.Retained {
		return
	}
	g.decoder.Decode(decode.Message{Topic: m.Topic, Payload: m.Payload, Key: m.Key, Headers: m.Headers,
		Received: m.At.UnixNano(), Unsure: true})
	g.decoder.Requests()
	for _, b := range g.decoder.Take() {
		stream := b.Schema.Name
		for row := range b.Len {
			cell := func(name string) string {
				if at := b.Schema.Ordinal(name); at >= 0 && !b.Cols[at].IsNull(row) {
					return text.Of(b.Schema.Fields[at].Type, b.Cols[at].Datum(row))
				}
				return ""
			}
			var sent, called []string
			for _, key := range w.Keys[strings.ToLower(stream)] {
				sent, called = append(sent, cmp.Or(cell(key+asItCame), cell(key))), append(called, cell(key))
			}
			filled := ""
			for i, f := range b.Schema.Fields {
				if !b.Cols[i].IsNull(row) && !strings.HasSuffix(f.Name, asItCame) {
					filled += " " + f.Name
				}
			}
			w.sender(stream, strings.Join(called, " "), strings.Join(sent, " "), filled)
		}
	}
}

// sender takes a reading. A door and a probe may have one name on purpose: they have filled other columns.
func (w *Watch) sender(stream, called, sent, filled string) {
	last := watched(w, w.given.senders, stream+" "+called+filled, lastSender{name: sent})
	if last == nil || last.name == sent {
		return
	}
	if last.changes++; last.changes == inTurns {
		both := []string{prose.Clean(last.name, 60), prose.Clean(sent, 60)}
		slices.Sort(both)
		w.given.found[stream+" "+called] = fmt.Sprintf("%s and %s are both called %s in %s, and both send: one "+
			"writes over the other, and may hide its alert. Give one of them another name in %s",
			both[0], both[1], prose.Clean(called, 60), stream, model.EdgeFile)
	}
	last.name = sent
}

// labels are the names that came with one id.
type labels struct {
	now, before Cadence
	first       string
	readings    int  // with the name that it has now
	shared      bool // it has several, side by side or in turn
}

// SettledAfter is after how many readings a name is taken for that of its id. A scanner stays at each of its probes
// for a few.
const SettledAfter = 20

// see takes a reading, and reports whether its name has taken the place of the one before.
func (l *labels) see(name string, at time.Time) bool {
	if name != l.now.Name {
		l.shared, l.first = l.shared || name == l.first, cmp.Or(l.first, name)
		if l.before = l.now; l.readings < SettledAfter || l.now.even == 0 ||
			at.Sub(l.now.At) > max(3*l.now.pace, time.Minute) { // a device may start anew with its new name
			l.before.pace = 0
		}
		l.now, l.readings = Cadence{Name: name, At: at}, 1
		return false
	}
	l.readings++
	l.now.beat(at, nil)
	return !l.shared && l.now.even > 0 && (l.now.pace-l.before.pace).Abs() <= l.before.pace/4
}

// relabelled follows the names of readings.
func (w *Watch) relabelled(b *column.Batch, key []string, at time.Time) {
	fields, stream := b.Schema.Fields, b.Schema.Name
	name := slices.IndexFunc(fields, func(f column.Field) bool {
		return slices.Contains(key, f.Name) && f.Type.Kind == column.String && vocab.LabelName.MatchString(f.Name)
	})
	if name < 0 {
		return
	}
	var ids []int
	for i, f := range fields {
		if i != name && (slices.Contains(key, f.Name) || vocab.LastingID.MatchString(f.Name)) {
			ids = append(ids, i)
		}
	}
	inRow := func(i int) bool { return strings.HasPrefix(w.Column(stream+"."+fields[i].Name).mapped.From, "@") }
	own := slices.IndexFunc(ids, func(i int) bool {
		return vocab.LastingID.MatchString(fields[i].Name) && inRow(i) == inRow(name) &&
			!slices.Contains(key, fields[i].Name)
	})
	for row := 0; own >= 0 && row < b.Len; row++ {
		if b.Cols[name].IsNull(row) || b.Cols[ids[own]].IsNull(row) {
			continue
		}
		who := stream + "\x00"
		for _, i := range ids {
			who += text.Of(fields[i].Type, b.Cols[i].Datum(row)) + "\x00"
		}
		if l := watched(w, w.labels, who, labels{}); l != nil && l.see(b.Cols[name].Datum(row).S, at) {
			if !w.hasLabel(stream, l.before.Name) {
				w.topics.names = append(w.topics.names, NewName{stream, fields[name].Name, l.before.Name, l.now.Name})
			}
			l.before = Cadence{}
		}
	}
}

// hasLabel reports a name that some device has now.
func (w *Watch) hasLabel(stream, name string) bool {
	for who, l := range w.labels {
		if l.now.Name == name && strings.HasPrefix(who, stream+"\x00") {
			return true
		}
	}
	return false
}
