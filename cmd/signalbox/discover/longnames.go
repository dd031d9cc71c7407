package discover

import (
	"fmt"
	"slices"
	"strings"

	"signalbox/edge/recording"
)

// A name of Zigbee2MQTT may have slashes. Without them the device would simply appear beside the others, under their limits. So it gets
// copies of their mappings.

// withLongerNames adds these copies, and returns the other messages.
func (h Have) withLongerNames(moves *Moves, fresh, heard []recording.Message) (rest []recording.Message) {
	copies := map[string][]*table{} // by topic
	for i := range fresh {
		levels, at := longerName(&fresh[i])
		topic := filter(levels)
		if _, done := copies[topic]; !done && levels != nil {
			if copies[topic] = h.copiesFor(levels, at); slices.ContainsFunc(heard, func(m recording.Message) bool { return m.Topic == pattern(levels[:at]) }) {
				copies[topic] = nil // hall/{device} would take the commands to a device that is called hall
			}
			for _, c := range copies[topic] {
				moves.tables = append(moves.tables, c)
				moves.Notes = append(moves.Notes, fmt.Sprintf("%s fills the stream %s, so the tables and alerts of that count for it", clean(pattern(c.levels), 80), c.stream))
			}
		}
		for _, c := range copies[topic] {
			c.samples = append(c.samples, sample{Message: &fresh[i]})
		}
		if copies[topic] == nil {
			rest = append(rest, fresh[i])
		}
	}
	return rest
}

// longerName are the levels of a message whose device has such a name. The last part of that is variable, and stands at a place. nil = it has none.
func longerName(m *recording.Message) (levels []level, at int) {
	parts := strings.Split(m.Topic, "/")
	at = len(parts) - 1
	if parts[at] == "availability" {
		at--
	}
	_, d := recognise(strings.Join(parts[:at+1], "/"))
	state := &group{dialect: d, samples: []sample{(*schema)(nil).sample(m)}}
	if at < 2 || d == nil || d.StateField == "" || at == len(parts)-1 && !state.areStates() || strings.ContainsAny(m.Topic, "{}$@") {
		return nil, 0
	}
	levels = plainLevels(parts)
	levels[at] = level{variable: true}
	return levels, at
}

// copiesFor are the mappings that would read such a topic if its name had no slash.
func (h Have) copiesFor(levels []level, at int) (out []*table) {
	for i := range h.Mappings {
		old := &h.Mappings[i]
		if filter(levelsOf(old.Topic)) != filter(slices.Concat(levels[:1], levels[at:])) {
			continue
		}
		c := copyOf(old, &table{group: &group{levels: levels, form: form{format: old.Format}}})
		for j := range c.columns {
			if from := &c.columns[j].From; *from == pattern(c.levels[at:at+1]) {
				*from = pattern(c.levels[1 : at+1])
			}
		}
		out = append(out, c)
	}
	return out
}
