package drift

import (
	"cmp"
	"fmt"
	"maps"
	"slices"
	"strings"
	"time"

	"github.com/zeebo/xxh3"

	"signalbox/cmd/signalbox/discover/internal/model"
	"signalbox/cmd/signalbox/discover/internal/prose"
	"signalbox/cmd/signalbox/discover/internal/vocab"
	"signalbox/edge/decode"
	"signalbox/edge/recording"
	"signalbox/engine/column"
	"signalbox/engine/column/text"
)

// This file detects three changes to device names:
//
//   - A new sensor gets the name of the one it replaces. While both send, one hides the other's alerts.
//   - A bridge renames a device: it clears the old topic and at once republishes the last message on the new one.
//     An empty message alone proves nothing: it may be a last will, and a dead device must keep its alert.
//   - A message has a label and an ID, and the label is the key so that alerts show it. When the label changes, the
//     ID shows that the old row is not a silent device. The ID could be a gateway's, so the new label must continue
//     at the old reporting interval.

// renamedWithin is the maximum delay between clearing the old topic and publishing on the new one.
const renamedWithin = 3 * time.Second

// maxCleared limits the cleared topics that await a successor. More at once indicate a broker cleanup.
const maxCleared = 16

// NewName records that a device was renamed in a key column of a stream.
type NewName struct{ Stream, Column, From, To string }

// topicTracker tracks cleared and new topics.
type topicTracker struct {
	last          map[string]uint64 // hash of each topic's last message; 0 if that came before this start
	cleared       []emptiedTopic
	hasEmptyWills bool // a topic was emptied and came back, so these devices have empty last wills
	names         []NewName
}

type emptiedTopic struct {
	topic string
	at    time.Time
	last  uint64
}

// recall marks the topic of a device from an earlier Watch as known. device is the topic, optionally followed by
// space-separated key values. A topic may itself contain spaces, so every prefix before a space is marked.
func (h *topicTracker) recall(device string) {
	for at, r := range device + " " {
		if r == ' ' {
			h.last[device[:at]] = 0
		}
	}
}

// trackTopic records a message on a mapped topic.
func (w *Watch) trackTopic(m *recording.Message) {
	h := &w.topics
	last, known := h.last[m.Topic]
	h.cleared = slices.DeleteFunc(h.cleared, func(c emptiedTopic) bool {
		return c.topic == m.Topic || m.At.Sub(c.at) > renamedWithin
	})

	if !known && (len(h.last) >= MaxWatched || len(m.Payload) == 0) {
		return
	}

	h.last[m.Topic] = xxh3.Hash(m.Payload)
	switch {
	case len(m.Payload) == 0 && len(h.cleared) < maxCleared:
		h.cleared = append(h.cleared, emptiedTopic{m.Topic, m.At, last})
	case last == xxh3.Hash(nil):
		h.hasEmptyWills = h.hasEmptyWills || len(m.Payload) > 0
	case !known && !m.Retained && !h.hasEmptyWills:
		w.matchClearedTopic(m)
	}
}

// matchClearedTopic records a rename if a topic's first message equals the last one of exactly one cleared topic.
func (w *Watch) matchClearedTopic(m *recording.Message) {
	h := &w.topics
	same := slices.DeleteFunc(slices.Clone(h.cleared), func(c emptiedTopic) bool { return c.last != h.last[m.Topic] })
	if len(same) != 1 {
		return
	}
	if names := w.changedKeys(same[0].topic, m); len(names) > 0 {
		h.names = append(h.names, names...)
		h.cleared = slices.DeleteFunc(h.cleared, func(c emptiedTopic) bool { return c == same[0] })
		delete(h.last, same[0].topic) // the device may get its old name back
	}
}

// changedKeys returns the key values that differ if the message is decoded under the given old topic.
func (w *Watch) changedKeys(topic string, m *recording.Message) (out []NewName) {
	before := w.keysIn(topic, m)
	now := w.keysIn(m.Topic, m)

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

// keysIn decodes a message under a topic and returns the key of its first reading, by stream. Readings without a
// measurement are ignored: many devices send the same state, and a Watch does not remember them.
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

// TakeNewNames returns the devices renamed since the last call.
func (w *Watch) TakeNewNames() (names []NewName) {
	names = w.topics.names
	w.topics.names = nil
	return names
}

// assignedNames tracks which device sends under each user-assigned name. It is not persisted, because a conflict
// reappears right after a restart.
type assignedNames struct {
	decoder *decode.Decoder        // also reads each name as it was sent; nil if no mapping has names
	senders map[string]*lastSender // by stream, key and columns
	found   map[string]string      // notices, by stream and key
}

// rawSuffix marks the copy of a column that has its values before names are applied.
const rawSuffix = " as it came"

// lastSender is the raw name of the device that last wrote a row.
type lastSender struct {
	name    string
	changes int
}

// minSenderChanges is how often a row's sender must change to show that two devices are active.
const minSenderChanges = 4

func newAssignedNames(mappings []decode.Mapping) assignedNames {
	g := assignedNames{senders: map[string]*lastSender{}, found: map[string]string{}}
	some := false
	mappings = slices.Clone(mappings)
	for i := range mappings {
		m := &mappings[i]
		for _, c := range m.Columns {
			if len(c.Names) > 0 {
				c.Name += rawSuffix
				c.Names = nil
				m.Columns = append(slices.Clone(m.Columns), c)
				some = true
			}
		}
	}

	if some {
		g.decoder, _ = decode.New(mappings) // the agent reports errors
	}
	return g
}

// checkSenders reports two devices that alternate under one name.
func (w *Watch) checkSenders(m *recording.Message) {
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
				sent = append(sent, cmp.Or(cell(key+rawSuffix), cell(key)))
				called = append(called, cell(key))
			}

			filled := ""
			for i, f := range b.Schema.Fields {
				if !b.Cols[i].IsNull(row) && !strings.HasSuffix(f.Name, rawSuffix) {
					filled += " " + f.Name
				}
			}

			w.trackSender(stream, strings.Join(called, " "), strings.Join(sent, " "), filled)
		}
	}
}

// trackSender records a reading. called is the name that the user assigned to its device, sent is the name that the
// device sent, and filled lists the columns with values. Devices that fill different columns, such as a door and a
// probe, may share a name.
func (w *Watch) trackSender(stream, called, sent, filled string) {
	last := track(w, w.given.senders, stream+" "+called+filled, lastSender{name: sent})
	if last == nil || last.name == sent {
		return
	}

	last.changes++
	if last.changes == minSenderChanges {
		both := []string{prose.Clean(last.name, 60), prose.Clean(sent, 60)}
		slices.Sort(both)
		w.given.found[stream+" "+called] = fmt.Sprintf("devices `%s` and `%s` are both called `%s` in stream `%s`, "+
			"and both are active. One overwrites the other, and may hide its alert. Give one of them another "+
			"name in %s",
			both[0], both[1], prose.Clean(called, 60), stream, model.EdgeFile)
	}
	last.name = sent
}

// labelHistory tracks the labels that were sent with one device ID.
type labelHistory struct {
	now, before Cadence
	first       string
	readings    int  // readings with the current label
	shared      bool // the ID has several labels, at once or in turn
}

// SettledAfter is the number of readings after which a label belongs to its ID. A scanner that cycles through its
// probes sends fewer readings for each.
const SettledAfter = 20

// record records a reading and reports whether its label has replaced the previous one.
func (l *labelHistory) record(name string, at time.Time) bool {
	const maxGapIntervals = 3
	if name != l.now.Name {
		l.shared, l.first = l.shared || name == l.first, cmp.Or(l.first, name)
		l.before = l.now
		if l.readings < SettledAfter || l.now.regular == 0 ||
			at.Sub(l.now.At) > max(maxGapIntervals*l.now.interval, time.Minute) { // a device may restart when renamed
			l.before.interval = 0
		}
		l.now = Cadence{Name: name, At: at}
		l.readings = 1
		return false
	}

	l.readings++
	l.now.record(at, nil)
	return !l.shared && l.now.regular > 0 && (l.now.interval-l.before.interval).Abs() <= l.before.jitter()
}

// trackLabels detects devices whose label changes while their ID stays the same.
func (w *Watch) trackLabels(b *column.Batch, key []string, at time.Time) {
	fields := b.Schema.Fields
	stream := b.Schema.Name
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
		if l := track(w, w.labels, who, labelHistory{}); l != nil && l.record(b.Cols[name].Datum(row).S, at) {
			if !w.hasLabel(stream, l.before.Name) {
				w.topics.names = append(w.topics.names, NewName{stream, fields[name].Name, l.before.Name, l.now.Name})
			}
			l.before = Cadence{}
		}
	}
}

// hasLabel reports whether any device currently uses the label.
func (w *Watch) hasLabel(stream, name string) bool {
	for who, l := range w.labels {
		if l.now.Name == name && strings.HasPrefix(who, stream+"\x00") {
			return true
		}
	}
	return false
}
