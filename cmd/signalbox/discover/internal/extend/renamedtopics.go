package extend

import (
	"fmt"
	"slices"
	"strings"

	"signalbox/cmd/signalbox/discover/internal/check"
	"signalbox/cmd/signalbox/discover/internal/model"
	"signalbox/cmd/signalbox/discover/internal/payload"
	"signalbox/cmd/signalbox/discover/internal/prose"
	"signalbox/cmd/signalbox/discover/internal/traits"
	"signalbox/cmd/signalbox/discover/internal/vocab"
	"signalbox/edge/decode"
	"signalbox/edge/recording"
	"signalbox/engine/column"
)

// An update may rename a single-value topic just like a field: shop/F02/temperature becomes shop/F02/temp. If the user
// confirms, a copy of the old mapping fills the old column from it.

// withRenamedLevel fits a pattern to a topic by replacing its last meaningful level, or returns nil.
func withRenamedLevel(old []model.Level, topic []string) []model.Level {
	if len(topic) != len(old) {
		return nil
	}

	levels := slices.Clone(old)
	last := len(old) - 1
	for last > 0 && vocab.GenericValue.MatchString(old[last].Text) && old[last].Text == topic[last] {
		last-- // temperature/state
	}
	if old[last].Variable || strings.ContainsAny(topic[last], "{}") {
		return nil
	}

	levels[last].Text = topic[last]
	if !fitsLevels(levels, topic) {
		return nil
	}
	return levels
}

// addRenamedTopics adds the drafts whose value belongs in an existing column, and returns the other messages.
func (h Folder) addRenamedTopics(moves *Moves, drafts []*model.Draft, rest []recording.Message,
	before [][]recording.Message, opt AddOptions) []recording.Message {
	own := map[string]bool{}
	for _, t := range slices.DeleteFunc(slices.Clone(drafts), moves.isDecided) {
		c, value, alike := h.renamedTopic(moves, t, before, opt)
		if c == nil ||
			(!alike && slices.ContainsFunc(drafts, func(o *model.Draft) bool {
				return o != t && firstDeviceName(o) == firstDeviceName(t)
			})) {
			// If a device has two new topics, neither is assumed to be a rename.
			continue
		}

		moves.markDecided(t)
		topic := prose.Clean(model.TopicPattern(t.Levels), 80)
		same := mergeCondition(value.Column)
		intro := fmt.Sprintf("The new topic `%s` (e.g. %s) may be a new name for the mapped topic `%s`%s",
			topic, prose.Clean(string(t.Samples[0].Payload), 30), c.Base.Topic, c.TimeReason)

		switch {
		case opt.Ask == nil:
			moves.Notes = append(moves.Notes,
				fmt.Sprintf("%s. The topic gets a new stream, which the alerts of stream `%s` do not cover. "+
					"If it has %s, merge it into the existing column `%s`: 1) undo the changes to %s and delete the "+
					"new files, both listed below; 2) run discover --add in an interactive shell; 3) confirm the "+
					"merge when asked", intro,
					c.Stream, same,
					value.Name, model.EdgeFile))
		case strings.HasPrefix(strings.ToLower(opt.Ask(fmt.Sprintf("%s.\nyes: store its values in the existing "+
			"column `%[3]s`.\nno:  create a new stream, which the alerts of stream `%[4]s` do not cover.\nDoes it "+
			"have %[2]s?",
			intro, same, value.Name, c.Stream), "no")),
			"y"):
			moves.Notes = append(moves.Notes,
				fmt.Sprintf("Values on topic `%s` go into the existing column `%s` of stream `%s`, whose tables and "+
					"alerts cover them",
					topic, value.Name, c.Stream))
			h.copyAll(moves, c.Base, t, own, opt)
		}
	}

	return slices.DeleteFunc(rest, func(m recording.Message) bool { return own[m.Topic] })
}

// renamedTopic returns a copy of the mapping whose value the draft's devices no longer send, and its column, or nil.
// It prefers a similar name, then the only column that other devices still fill with similar numbers.
func (h Folder) renamedTopic(moves *Moves, t *model.Draft, before [][]recording.Message,
	opt AddOptions) (_ *model.Draft, _ *model.Column, alike bool) {
	word := &traits.NewField{Names: []string{lastFixedLevel(model.TopicPattern(t.Levels))}}
	var others []*model.Draft
	var its *model.Column
	for i := range h.Mappings {
		old := &h.Mappings[i]
		at := slices.IndexFunc(old.Columns, func(c decode.Column) bool { return c.From == "$" })
		if at < 0 || old.Format != "text" ||
			model.TopicFilter(withRenamedLevel(model.LevelsOf(old.Topic), strings.Split(t.Samples[0].Topic, "/"))) !=
				model.TopicFilter(t.Levels) {
			continue
		}

		plain := &model.Draft{Group: &model.Group{Levels: t.Levels, Samples: t.Samples,
			Format: payload.Format{Name: old.Format}}, Stream: old.Stream}
		c := h.verifiedCopy(old, plain, opt)
		if c == nil || (old.Columns[at].Kind() == column.String && !hasWords(t)) {
			continue
		}
		if both, _ := h.concurrentTopics(moves, c, before); both != "" {
			continue
		}

		value := &c.Columns[at]
		c.TimeReason += scaleCaveat(c, old, before[i], opt)
		if word.IsCalledAs(value.Name, []string{lastFixedLevel(old.Topic)}) {
			return c, value, true
		}

		plausible := value.Type == "DOUBLE" && c.TimeReason == "" && !vocab.NamesQuantity(word.Names[0])
		sentLater := func(m recording.Message) bool { return !m.Retained && m.At.After(t.Samples[0].At) }
		if plausible && slices.ContainsFunc(before[i], sentLater) {
			others = append(others, c)
			its = value
		}
	}

	if len(others) != 1 {
		return nil, nil, false
	}
	return others[0], its, false
}

func firstDeviceName(t *model.Draft) string { return check.NamesIn(t.Levels, t.Samples[0].Topic) }

// hasWords reports whether all payloads are non-numeric text. A STRING column would accept anything.
func hasWords(t *model.Draft) bool {
	return !slices.ContainsFunc(t.Samples, func(s payload.Sample) bool {
		return formatOf(s.Message) != "text" || !payload.NotNumber(string(s.Payload))
	})
}
