package discover

import (
	"cmp"
	"fmt"
	"slices"
	"strings"

	"signalbox/edge/decode"
	"signalbox/edge/recording"
	"signalbox/engine/text"
)

// A new sensor gets the name of the one that it replaces. While both send, the cold one hides the warm one.

// givenNames follows who sends under the names that people have given. A new start forgets it: what is still wrong shows again at once.
type givenNames struct {
	decoder *decode.Decoder        // also reads each name as it was sent; nil = none is given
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
	g.decoder.Decode(decode.Message{Topic: m.Topic, Payload: m.Payload, Key: m.Key, Headers: m.Headers, Received: m.At.UnixNano(), Unsure: true})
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
			for _, key := range w.keys[strings.ToLower(stream)] {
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
		both := []string{clean(last.name, 60), clean(sent, 60)}
		slices.Sort(both)
		w.given.found[stream+" "+called] = fmt.Sprintf("%s and %s are both called %s in %s, and both send: one writes over the other, and may hide its alert. Give one of them another name in %s",
			both[0], both[1], clean(called, 60), stream, edgeFile)
	}
	last.name = sent
}
