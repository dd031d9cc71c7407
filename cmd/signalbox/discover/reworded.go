package discover

import (
	"fmt"
	"slices"
	"strings"

	"signalbox/edge/decode"
	"signalbox/edge/recording"
	"signalbox/engine/column"
)

// A topic with one value is to its device what a member is to a message, and an update may give it another name as well: shop/F02/temp
// after shop/F02/temperature. A copy of the old mapping fills the old column from it, if a person says that it is the same.

// withLastWord makes an old pattern fit a topic by another last word, nil = that is not enough.
func withLastWord(old []level, topic []string) []level {
	levels, last := slices.Clone(old), len(old)-1
	for last > 0 && oneValue.MatchString(old[last].text) && last < len(topic) && old[last].text == topic[last] {
		last-- // temperature/state
	}
	if len(topic) != len(old) || old[last].variable || strings.ContainsAny(topic[last], "{}") {
		return nil
	}
	if levels[last].text = topic[last]; !fitsLevels(levels, topic) {
		return nil
	}
	return levels
}

// takeReworded adds the tables whose value is that of an old column, and returns the messages without theirs.
func (h Have) takeReworded(moves *Moves, tables []*table, rest []recording.Message, before [][]recording.Message, opt AddOptions) []recording.Message {
	own := map[string]bool{}
	for _, t := range slices.DeleteFunc(slices.Clone(tables), moves.knows) {
		c, value, alike := h.reworded(moves, t, before, opt)
		if c == nil || !alike && slices.ContainsFunc(tables, func(o *table) bool { return o != t && o.firstName() == t.firstName() }) { // two are new ones
			continue
		}
		moves.learn(t)
		topic, same := clean(pattern(t.levels), 80), sameAs(value.Column)
		said := fmt.Sprintf("%s (%s) may have taken the place of %s%s", topic, clean(string(t.samples[0].Payload), 30), c.like.Topic, c.note)
		switch {
		case opt.Ask == nil:
			moves.Notes = append(moves.Notes, fmt.Sprintf("%s. It gets a stream of its own, so the alerts of %s do not count for it. If it is %s, let it fill the column %s: in %s, replace its mapping by a copy of the old one with topic: %s. Then delete the new stream with its tables, rules and page", said, c.stream, same, value.Name, edgeFile, quote(topic)))
		case strings.HasPrefix(strings.ToLower(opt.Ask(fmt.Sprintf("%s. Is it %s? Then it fills your column %s. If not, the alerts of %s do not count for it.", said, same, value.Name, c.stream), "no")), "y"):
			moves.Notes = append(moves.Notes, fmt.Sprintf("%s fills the column %s of %s, so the tables and alerts of that count for it", topic, value.Name, c.stream))
			h.copyAll(moves, c.like, t, own, opt)
		}
	}
	return slices.DeleteFunc(rest, func(m recording.Message) bool { return own[m.Topic] })
}

// reworded is a copy of the old mapping whose value the devices of a table no longer send, with the column of that: one that is called
// alike, or else the only one that other devices still fill with such numbers. nil = there is none.
func (h Have) reworded(moves *Moves, t *table, before [][]recording.Message, opt AddOptions) (_ *table, _ *col, alike bool) {
	word := &member{source: source{names: []string{lastWord(pattern(t.levels))}}}
	var others []*table
	var its *col
	for i := range h.Mappings {
		old := &h.Mappings[i]
		at := slices.IndexFunc(old.Columns, func(c decode.Column) bool { return c.From == "$" })
		if at < 0 || old.Format != "text" || filter(withLastWord(levelsOf(old.Topic), strings.Split(t.samples[0].Topic, "/"))) != filter(t.levels) {
			continue
		}
		plain := &table{group: &group{levels: t.levels, samples: t.samples, form: form{format: old.Format}}, stream: old.Stream}
		c := h.copied(old, plain, opt)
		if c == nil || old.Columns[at].Kind() == column.String && !t.hasWords() {
			continue
		}
		if both, _ := h.onBoth(moves, c, before); both != "" {
			continue
		}
		value := &c.columns[at]
		if c.note += c.otherScale(old, before[i], opt); word.isCalledAs(value.Name, []string{lastWord(old.Topic)}) {
			return c, value, true
		}
		if value.Type == "DOUBLE" && c.note == "" && !saysWhat(word.names[0]) && slices.ContainsFunc(before[i], func(m recording.Message) bool { return !m.Retained && m.At.After(t.samples[0].At) }) {
			others, its = append(others, c), value
		}
	}
	if len(others) != 1 {
		return nil, nil, false
	}
	return others[0], its, false
}

func (t *table) firstName() string { return namesIn(t.levels, t.samples[0].Topic) }

// hasWords reports plain messages that are no numbers. A column for texts would take any.
func (t *table) hasWords() bool {
	return !slices.ContainsFunc(t.samples, func(s sample) bool { return formatOf(s.Message) != "text" || !notNumber(string(s.Payload)) })
}
