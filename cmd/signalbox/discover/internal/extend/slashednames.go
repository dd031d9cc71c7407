package extend

import (
	"fmt"
	"slices"
	"strings"

	"signalbox/cmd/signalbox/discover/internal/columns"
	"signalbox/cmd/signalbox/discover/internal/model"
	"signalbox/cmd/signalbox/discover/internal/payload"
	"signalbox/cmd/signalbox/discover/internal/prose"
	"signalbox/cmd/signalbox/discover/internal/sample"
	"signalbox/cmd/signalbox/discover/internal/topics"
	"signalbox/edge/recording"
)

// A Zigbee2MQTT device name may contain slashes, so that the existing mappings miss it. It gets copies of them, and
// thereby the same streams and alerts as other devices.

// addSlashedNames adds these copies to moves, and returns the other messages.
func (h Folder) addSlashedNames(moves *Moves, fresh, heard []recording.Message) (rest []recording.Message) {
	copies := map[string][]*model.Draft{} // by topic
	for i := range fresh {
		levels, at := slashedNameLevels(&fresh[i])
		topic := model.TopicFilter(levels)
		if _, done := copies[topic]; !done && levels != nil {
			copies[topic] = h.copiesFor(levels, at)
			if slices.ContainsFunc(heard, func(m recording.Message) bool {
				return m.Topic == model.TopicPattern(levels[:at])
			}) {
				// The pattern hall/{device} would match the commands to a device that is called hall.
				copies[topic] = nil
			}
			for _, c := range copies[topic] {
				moves.drafts = append(moves.drafts, c)
				moves.Notes = append(moves.Notes,
					fmt.Sprintf("Readings on topic `%s` go into the existing stream `%s`, whose tables and alerts "+
						"cover them",
						prose.Clean(model.TopicPattern(c.Levels), 80), c.Stream))
			}
		}

		for _, c := range copies[topic] {
			c.Samples = append(c.Samples, payload.Sample{Message: &fresh[i]})
		}
		if copies[topic] == nil {
			rest = append(rest, fresh[i])
		}
	}
	return rest
}

// slashedNameLevels returns the topic levels for a device name with slashes, or nil. The name's last part is the
// variable level at index at.
func slashedNameLevels(m *recording.Message) (levels []model.Level, at int) {
	parts := strings.Split(m.Topic, "/")
	at = len(parts) - 1
	if parts[at] == "availability" {
		at--
	}

	_, d := topics.MatchTopic(strings.Join(parts[:at+1], "/"))
	hasProfile := d != nil && d.StateField != ""
	if at < 2 || !hasProfile || strings.ContainsAny(m.Topic, "{}$@") {
		return nil, 0
	}

	state := &model.Group{Profile: d, Samples: []payload.Sample{(*sample.Schema)(nil).Sample(m)}}
	if at == len(parts)-1 && !columns.AreStates(state) {
		return nil, 0
	}

	levels = topics.PlainLevels(parts)
	levels[at] = model.Level{Variable: true}
	return levels, at
}

// copiesFor copies the mappings that would match the topic if the device name had no slash.
func (h Folder) copiesFor(levels []model.Level, at int) (out []*model.Draft) {
	for i := range h.Mappings {
		old := &h.Mappings[i]
		if model.TopicFilter(model.LevelsOf(old.Topic)) != model.TopicFilter(slices.Concat(levels[:1], levels[at:])) {
			continue
		}

		c := copyOf(old, &model.Draft{Group: &model.Group{Levels: levels, Format: payload.Format{Name: old.Format}}})
		for j := range c.Columns {
			if from := &c.Columns[j].From; *from == model.TopicPattern(c.Levels[at:at+1]) {
				*from = model.TopicPattern(c.Levels[1 : at+1])
			}
		}
		out = append(out, c)
	}
	return out
}
