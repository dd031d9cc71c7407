package alerts

import (
	"cmp"
	"slices"
	"strings"

	"signalbox/edge/discover/internal/model"
	"signalbox/edge/discover/internal/vocab"
)

// Who an alert is about. Nobody finds a freezer by its address, so a name that its messages have stands beside the key.

// label is how a template names who an alert is about.
func label(s *model.Stream) string {
	var parts []string
	for _, k := range s.KeyIndexes() {
		if c := &s.Columns[k]; vocab.TemplateName.MatchString(c.Name) {
			// 1 says nothing on a telephone
			if vocab.Digits.MatchString(c.Stats.First()) && len(c.Stats.First()) < 4 && c.Names == nil {
				parts = append(parts, c.Name)
			}
			parts = append(parts, "{{ $labels."+c.Name+" }}")
		}
	}
	if s.Nickname != "" {
		return strings.Join(parts, " ") + "{{ with $labels." + s.Nickname + " }} ({{ . }}){{ end }}"
	}
	return cmp.Or(strings.Join(parts, " "), ownTopic(s), vocab.Snake(s.Name))
}

// ownTopic is how all topics of a stream begin. Without a key that is the name of its one device.
func ownTopic(s *model.Stream) string {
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

// plainTopic has no sign that a template reads.
var plainTopic = vocab.Compile(`^[\pL\d/][\pL\d/_ .:-]{2,80}$`)

// findNickname is the column with such a name, "" if there is none.
func findNickname(s *model.Stream, e *model.Readings) string {
	keys, place := s.KeyIndexes(), ""
	if !slices.ContainsFunc(keys, func(k int) bool {
		return strings.ContainsAny(s.Columns[k].Stats.First(), "0123456789")
	}) {
		return ""
	}
	for i, c := range s.Columns {
		own := vocab.LabelName.MatchString(c.Name) || vocab.OwnName.MatchString(c.Name)
		if !own && !vocab.Whereabouts.MatchString(c.Name) || c.Key || c.Type != "STRING" || c.AsJSON ||
			c.Stats.Words == 0 || !vocab.TemplateName.MatchString(c.Name) {
			continue
		}
		_, changed := e.Changes(i, keys)
		switch news := slices.ContainsFunc(e.Texts[i][1:], func(name string) bool { return !s.DeviceNames[name] }); {
		case changed > 0 || !news:
		case own && (len(e.Texts[i]) > 2 || len(e.Having(i, e.GroupBy(keys[:1]))) == 1): // one for all is their model
			return c.Name
		case !own:
			place = cmp.Or(place, c.Name)
		}
	}
	return place
}
