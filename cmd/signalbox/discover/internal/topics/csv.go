package topics

import (
	"cmp"
	"maps"
	"slices"
	"strings"

	"signalbox/cmd/signalbox/discover/internal/model"
	"signalbox/cmd/signalbox/discover/internal/payload"
	"signalbox/cmd/signalbox/discover/internal/prose"
	"signalbox/cmd/signalbox/discover/internal/vocab"
	"signalbox/edge/decode"
)

// nameSeparator returns the separator of payloads that start with a device name, such as shed:open or Kitchen ON. It
// returns "" for other payloads.
func nameSeparator(list []payload.Sample) string {
	const maxParts = 4
	phrase := func(p string) bool { return strings.ContainsAny(strings.TrimSpace(p), " \"\n") }
	for _, separator := range []string{",", ";", "|", ":", " "} {
		n := 0
		firstNameByTopic := map[string]string{}
		names := map[string]int{}
		lastParts := map[string]bool{}
		namesVary := false
		for _, s := range list {
			parts := strings.Split(strings.TrimSpace(string(s.Payload)), separator)
			n = cmp.Or(n, len(parts))
			fits := len(parts) == n && n >= 2 && n <= maxParts
			named := fits && vocab.BeginsWithWord.MatchString(parts[0]) && !payload.Opposites(parts[0], parts[0])
			if !named || slices.ContainsFunc(parts, phrase) {
				n = 0
				break
			}

			firstNameByTopic[s.Topic] = cmp.Or(firstNameByTopic[s.Topic], parts[0])
			namesVary = namesVary || firstNameByTopic[s.Topic] != parts[0]
			names[parts[0]] = names[parts[0]] + 1
			lastParts[parts[n-1]] = true
		}

		namesRecur := namesVary && len(names) < len(list)
		if n == 0 || !namesRecur || len(lastParts) < 2 {
			continue
		}
		if separator != " " || (len(names) > 2 && !slices.ContainsFunc(slices.Collect(maps.Keys(lastParts)), isProse)) {
			return separator
		}
	}
	return ""
}

// isProse reports whether word is neither a state nor a number. In "Minor Delays", the first word is therefore not a
// device.
func isProse(word string) bool {
	return !payload.Opposites(word, word) && !vocab.OneNumber.MatchString(word)
}

// dropShortLines drops lines with fewer values than usual, as the agent will. All lines stay if some senders never
// write more, or if the length varies widely.
func (a *grouper) dropShortLines(g *model.Group) {
	maxValues := 0
	maxBySender := map[string]int{}
	for _, s := range g.Samples {
		for _, d := range s.Docs {
			sender := s.Topic
			if len(d.Members) > 0 && payload.NotNumber(d.Members[0].Text) &&
				!vocab.DateLike.MatchString(d.Members[0].Text) {
				sender += " " + d.Members[0].Text
			}
			maxValues = max(maxValues, len(d.Members))
			maxBySender[sender] = max(maxBySender[sender], len(d.Members))
		}
	}

	full := slices.DeleteFunc(slices.Clone(g.Samples), func(s payload.Sample) bool {
		return slices.ContainsFunc(s.Docs, func(d decode.Value) bool { return len(d.Members) < maxValues })
	})
	topic := prose.Clean(model.TopicPattern(g.Levels), 50)
	if (len(full)*3 < len(g.Samples)*2 && !haveShiftedValues(g.Samples, maxValues)) ||
		slices.ContainsFunc(slices.Collect(maps.Values(maxBySender)), func(n int) bool { return n < maxValues }) {
		a.Note(model.ValueLost, "", "topic `%s`: the CSV lines have different numbers of values. All are stored, "+
			"with the values assigned to columns from left to right. That is correct if only the last values are "+
			"omitted. If values in the middle can be missing, make the device send an empty field for each, or the "+
			"rest land in the wrong columns", topic)
		return
	}

	g.Samples = full
	a.Note(model.ValueLost, "", "topic `%s`: lines with fewer than %d values are rejected, because their values "+
		"could land in the wrong columns. If only trailing values are omitted, delete the line `values: %[2]d` in %s",
		topic,
		maxValues,
		model.EdgeFile)
}

// haveShiftedValues reports whether values are missing in the middle of lines. Each short line then ends like the
// previous full line, but at an earlier index.
func haveShiftedValues(list []payload.Sample, full int) (shifted bool) {
	before := map[string][]decode.Value{} // the last full line, by topic
	for _, s := range list {
		for _, d := range s.Docs {
			line := before[s.Topic]
			last := len(d.Members) - 1
			switch {
			case len(d.Members) == full:
				before[s.Topic] = d.Members
			case line == nil || last < 0:
			case model.Distance(d.Members[last].Text, line[full-1].Text) > model.MinJump ||
				model.Distance(d.Members[last].Text, line[last].Text) < 10*model.MinJump:
				return false
			default:
				shifted = true
			}
		}
	}
	return shifted
}
