package alerts

import (
	"cmp"
	"slices"
	"strings"

	"signalbox/cmd/signalbox/discover/internal/model"
	"signalbox/cmd/signalbox/discover/internal/vocab"
)

// Nobody finds a freezer by its address, so alerts show a readable name next to the key.

// minIDDigits is the length from which a number identifies a device without context.
const minIDDigits = 4

func isShortNumber(text string) bool {
	return len(text) < minIDDigits && vocab.Digits.MatchString(text)
}

// isPrintableLabel reports whether c is a non-key column of words that an alert template can refer to.
func isPrintableLabel(c *model.Column) bool {
	words := c.Type == "STRING" && !c.AsJSON && c.Stats.Words != 0
	return words && !c.Key && vocab.TemplateName.MatchString(c.Name)
}

// deviceLabel returns the template text that names the device of an alert.
func deviceLabel(s *model.Stream) string {
	var parts []string
	for _, k := range s.KeyIndexes() {
		if c := &s.Columns[k]; vocab.TemplateName.MatchString(c.Name) {
			// A bare "1" means nothing in a notification.
			if isShortNumber(c.Stats.First()) && c.Names == nil {
				parts = append(parts, c.Name)
			}
			parts = append(parts, "{{ $labels."+c.Name+" }}")
		}
	}

	if s.Nickname != "" {
		return strings.Join(parts, " ") + "{{ with $labels." + s.Nickname + " }} ({{ . }}){{ end }}"
	}
	return cmp.Or(strings.Join(parts, " "), topicPrefix(s), vocab.Snake(s.Name))
}

// topicPrefix returns the common prefix of a stream's topics. Without a key, it names the only device.
func topicPrefix(s *model.Stream) string {
	if len(s.Drafts) == 0 || len(s.Drafts[0].Levels) == 0 {
		return ""
	}
	levels := s.Drafts[0].Levels
	for _, t := range s.Drafts {
		levels = levels[:model.CommonLevels(levels, t.Levels)]
	}
	if topic := model.TopicPattern(levels); plainTopic.MatchString(topic) {
		return topic
	}
	return ""
}

// plainTopic matches topics without template syntax.
var plainTopic = vocab.Compile(`^[\pL\d/][\pL\d/_ .:-]{2,80}$`)

// findNickname returns the column with a readable device name or location, or "".
func findNickname(s *model.Stream, e *model.Readings) string {
	keys := s.KeyIndexes()
	place := ""
	if !slices.ContainsFunc(keys, func(k int) bool {
		return strings.ContainsAny(s.Columns[k].Stats.First(), "0123456789")
	}) {
		return ""
	}

	for i, c := range s.Columns {
		own := vocab.LabelName.MatchString(c.Name) || vocab.OwnName.MatchString(c.Name)
		if (!own && !vocab.Whereabouts.MatchString(c.Name)) || !isPrintableLabel(&c) {
			continue
		}

		_, changed := e.Changes(i, keys)
		switch novel := slices.ContainsFunc(e.Texts[i][1:], func(name string) bool { return !s.DeviceNames[name] }); {
		case changed > 0 || !novel:
		// A name that all devices share is their model.
		case own && (len(e.Texts[i]) > 2 || len(e.Having(i, e.GroupBy(keys[:1]))) == 1):
			return c.Name
		case !own:
			place = cmp.Or(place, c.Name)
		}
	}

	return place
}
