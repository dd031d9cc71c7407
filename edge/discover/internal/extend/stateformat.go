package extend

import (
	"fmt"
	"slices"
	"strings"

	"signalbox/edge/decode"
	"signalbox/edge/discover/internal/check"
	"signalbox/edge/discover/internal/model"
	"signalbox/edge/discover/internal/payload"
	"signalbox/edge/discover/internal/prose"
	"signalbox/edge/discover/internal/traits"
	"signalbox/edge/discover/internal/vocab"
	"signalbox/edge/recording"
	"signalbox/engine/column"
)

// A topic with one value is to its device what a field is to a message, and an update may give it another name as
// well: shop/F02/temp after shop/F02/temperature. A copy of the old mapping fills the old column from it, if the user
// says that it is the same.

// withLastWord makes an old pattern fit a topic by another last word, nil if that is not enough.
func withLastWord(old []model.Level, topic []string) []model.Level {
	levels, last := slices.Clone(old), len(old)-1
	for last > 0 && vocab.GenericValue.MatchString(old[last].Text) && last < len(topic) && old[last].Text == topic[last] {
		last-- // temperature/state
	}
	if len(topic) != len(old) || old[last].Variable || strings.ContainsAny(topic[last], "{}") {
		return nil
	}
	if levels[last].Text = topic[last]; !fitsLevels(levels, topic) {
		return nil
	}
	return levels
}

// takeReworded adds the tables whose value is that of an old column, and returns the messages without theirs.
func (h Folder) takeReworded(moves *Moves, tables []*model.Draft, rest []recording.Message, before [][]recording.Message,
	opt AddOptions) []recording.Message {
	own := map[string]bool{}
	for _, t := range slices.DeleteFunc(slices.Clone(tables), moves.knows) {
		c, value, alike := h.reworded(moves, t, before, opt)
		if c == nil ||
			!alike && slices.ContainsFunc(tables, func(o *model.Draft) bool {
				return o != t && firstName(o) == firstName(t)
			}) { // two are new ones
			continue
		}
		moves.learn(t)
		topic, same := prose.Clean(model.TopicPattern(t.Levels), 80), sameAs(value.Column)
		said := fmt.Sprintf("%s (%s) may have taken the place of %s%s",
			topic, prose.Clean(string(t.Samples[0].Payload), 30), c.Base.Topic, c.TimeReason)
		switch {
		case opt.Ask == nil:
			moves.Notes = append(moves.Notes,
				fmt.Sprintf("%s. It gets a stream of its own, so the alerts of %s do not count for it. If it is %s, "+
					"let it fill the column %s: in %s, replace its mapping by a copy of the old one with topic: %s. "+
					"Then delete the new stream with its tables, rules and page", said, c.Stream, same, value.Name,
					model.EdgeFile, prose.Quote(topic)))
		case strings.HasPrefix(strings.ToLower(opt.Ask(fmt.Sprintf("%s. Is it %s? Then it fills your column %s. If "+
			"not, the alerts of %s do not count for it.", said, same, value.Name, c.Stream), "no")), "y"):
			moves.Notes = append(moves.Notes,
				fmt.Sprintf("%s fills the column %s of %s, so the tables and alerts of that count for it",
					topic, value.Name, c.Stream))
			h.copyAll(moves, c.Base, t, own, opt)
		}
	}
	return slices.DeleteFunc(rest, func(m recording.Message) bool { return own[m.Topic] })
}

// reworded is a copy of the old mapping whose value the devices of a table no longer send, with the column of that:
// one that is called alike, or else the only one that other devices still fill with such numbers. nil if there is
// none.
func (h Folder) reworded(moves *Moves, t *model.Draft, before [][]recording.Message,
	opt AddOptions) (_ *model.Draft, _ *model.Column, alike bool) {
	word := &traits.NewField{Candidate: model.Candidate{Names: []string{lastWord(model.TopicPattern(t.Levels))}}}
	var others []*model.Draft
	var its *model.Column
	for i := range h.Mappings {
		old := &h.Mappings[i]
		at := slices.IndexFunc(old.Columns, func(c decode.Column) bool { return c.From == "$" })
		if at < 0 || old.Format != "text" ||
			model.TopicFilter(withLastWord(model.LevelsOf(old.Topic), strings.Split(t.Samples[0].Topic, "/"))) !=
				model.TopicFilter(t.Levels) {
			continue
		}
		plain := &model.Draft{Group: &model.Group{Levels: t.Levels, Samples: t.Samples,
			Format: payload.Format{Name: old.Format}}, Stream: old.Stream}
		c := h.copied(old, plain, opt)
		if c == nil || old.Columns[at].Kind() == column.String && !hasWords(t) {
			continue
		}
		if both, _ := h.onBoth(moves, c, before); both != "" {
			continue
		}
		value := &c.Columns[at]
		if c.TimeReason += otherScale(c, old, before[i], opt); word.IsCalledAs(value.Name, []string{lastWord(old.Topic)}) {
			return c, value, true
		}
		if value.Type == "DOUBLE" && c.TimeReason == "" && !vocab.NamesQuantity(word.Names[0]) &&
			slices.ContainsFunc(before[i], func(m recording.Message) bool {
				return !m.Retained && m.At.After(t.Samples[0].At)
			}) {
			others, its = append(others, c), value
		}
	}
	if len(others) != 1 {
		return nil, nil, false
	}
	return others[0], its, false
}

func firstName(t *model.Draft) string { return check.NamesIn(t.Levels, t.Samples[0].Topic) }

// hasWords reports plain messages that are no numbers. A column for strings would take any.
func hasWords(t *model.Draft) bool {
	return !slices.ContainsFunc(t.Samples, func(s payload.Sample) bool {
		return formatOf(s.Message) != "text" || !payload.NotNumber(string(s.Payload))
	})
}
