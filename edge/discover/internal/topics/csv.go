package topics

import (
	"cmp"
	"maps"
	"slices"
	"strings"

	"signalbox/edge/decode"
	"signalbox/edge/discover/internal/model"
	"signalbox/edge/discover/internal/payload"
	"signalbox/edge/discover/internal/prose"
	"signalbox/edge/discover/internal/vocab"
)

// namedBy finds the separator of strings that say on one topic who they are about, and then what: shed:open, Kitchen
// ON. "" if they do not.
func namedBy(list []payload.Sample) string {
	for _, separator := range []string{",", ";", "|", ":", " "} {
		n, first, names, rests := 0, map[string]string{}, map[string]int{}, map[string]bool{}
		differ := false
		for _, s := range list {
			parts := strings.Split(strings.TrimSpace(string(s.Payload)), separator)
			if n = cmp.Or(n, len(parts)); len(parts) != n || n < 2 || n > 4 ||
				!vocab.BeginsWithWord.MatchString(parts[0]) || payload.Opposites(parts[0], parts[0]) ||
				slices.ContainsFunc(parts, func(p string) bool {
					return strings.ContainsAny(strings.TrimSpace(p), " \"\n")
				}) {
				n = 0
				break
			}
			first[s.Topic] = cmp.Or(first[s.Topic], parts[0])
			differ, names[parts[0]], rests[parts[n-1]] = differ || first[s.Topic] != parts[0], names[parts[0]]+1, true
		}
		if n > 0 && differ && len(rests) > 1 && len(names) < len(list) &&
			(separator != " " || len(names) > 2 && !slices.ContainsFunc(slices.Collect(maps.Keys(rests)), isProse)) {
			return separator
		}
	}
	return ""
}

// isProse reports a word that is neither a state nor a number: Minor Delays is no device.
func isProse(word string) bool {
	return !payload.Opposites(word, word) && !vocab.OneNumber.MatchString(word)
}

// leaveShortLines leaves out lines with fewer values than their senders mostly write, as the agent does later. Where
// some senders never write more, or the length is another one each time, all lines stay.
func (a *grouper) leaveShortLines(g *model.Group) {
	most, senders := 0, map[string]int{}
	for _, s := range g.Samples {
		for _, d := range s.Docs {
			who := s.Topic
			if len(d.Members) > 0 && payload.NotNumber(d.Members[0].Text) &&
				!vocab.DateLike.MatchString(d.Members[0].Text) {
				who += " " + d.Members[0].Text
			}
			most, senders[who] = max(most, len(d.Members)), max(senders[who], len(d.Members))
		}
	}
	full := slices.DeleteFunc(slices.Clone(g.Samples), func(s payload.Sample) bool {
		return slices.ContainsFunc(s.Docs, func(d decode.Value) bool { return len(d.Members) < most })
	})
	topic := prose.Clean(model.TopicPattern(g.Levels), 50)
	if len(full)*3 < len(g.Samples)*2 && !haveShifted(g.Samples, most) ||
		slices.ContainsFunc(slices.Collect(maps.Values(senders)), func(n int) bool { return n < most }) {
		a.Note(model.ValueLost, "", "%s: the lines do not all have the same number of values. When one is missing in "+
			"the middle, the others stand in the wrong columns", topic)
		return
	}
	g.Samples = full
	a.Note(model.ValueLost, "", "%s: lines with fewer than %d values are refused and counted, since nobody knows "+
		"which are missing. If it is always the last ones, delete the line `values: %[2]d` in %s", topic, most,
		model.EdgeFile)
}

// haveShifted reports that each short line ends as the full one before it does, and not as that is in the same place.
func haveShifted(list []payload.Sample, full int) (shifted bool) {
	before := map[string][]decode.Value{} // by topic
	for _, s := range list {
		for _, d := range s.Docs {
			line, last := before[s.Topic], len(d.Members)-1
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
