package discover

import (
	"cmp"
	"fmt"
	"maps"
	"slices"
	"strings"

	"signalbox/edge/decode"
)

// Lines of values have no names, unless words in them say what the numbers are.

// nameRest names the one value of a line or a list, and the unit beside it: [time, 3.5, "L/min"]. It returns how many have no name.
func (t *table) nameRest() int {
	t.nameByWords()
	var rest, units, texts []*source
	for i := range t.sources {
		s := &t.sources[i]
		last := len(s.names) - 1
		switch {
		case !ownPlace.MatchString(s.from) || last < 1 || !digits.MatchString(s.names[last]) || s.v.n > 0 && s.v.n == s.v.nulls+s.v.unknown:
		case t.named && s.from == "$[0]":
			s.names, s.key = []string{"name"}, true
		case t.named && s.from == fmt.Sprintf("$[%d]", t.lineLength()-1):
			s.names = []string{"value"}
		case s.v.areUnits():
			units = append(units, s)
		case s.v.words > 0:
			texts = append(texts, s)
		default:
			rest = append(rest, s)
		}
	}
	if len(rest) == 1 {
		rest[0].names = rest[0].names[:len(rest[0].names)-1]
		for _, s := range units {
			s.names = []string{"unit"}
		}
		for _, s := range texts { // humidity,53
			switch names := s.v.distinct; {
			case len(names) == 1 && isMeasured(names[0]):
				rest[0].names, s.names = names, []string{"name"}
				return 1
			case areMeasured(names):
				s.names, s.key = []string{"name"}, true
				return 1
			}
		}
	}
	if sign := func(s *source) bool { return slices.Contains(s.v.distinct, "+") || s.v.mixed() }; len(rest) != 1 || len(texts) > 2 || slices.ContainsFunc(texts, sign) { // 21.5;ok
		return len(rest) + len(texts)
	}
	return 1
}

// unnamed reports a number of a list that nothing gives a name.
func (s source) unnamed() bool {
	last := len(s.names) - 1
	_, listed := listOf(s.from)
	return listed && last > 0 && digits.MatchString(s.names[last]) && (anyValues.MatchString(s.names[last-1]) || s.names[last] == longList && !saysWhat(s.names[last-1])) && s.v.kind("") == "DOUBLE" && !slices.ContainsFunc(s.names[:last-1], saysWhat)
}

// longList is the place from which a list needs names, whatever it is called.
const longList = "9"

// anyValues are names of lists that say nothing about their numbers.
var anyValues = lazy(`(?i)^(s?values?|datas?|payload|bytes)$`)

// nameByWords names the values of a line that have their names before them, always the same: b7,temp,21.5,bar,2.1.
func (t *table) nameByWords() {
	var named []int
	numbers := 0
	for i := 1; i < len(t.sources); i++ {
		word, s, follows := t.sources[i-1], t.sources[i], i == 1 || slices.Contains(named, i-2)
		if !ownPlace.MatchString(word.from) || !ownPlace.MatchString(s.from) || len(word.v.distinct) != 1 || word.v.words != word.v.n || word.v.n < 2 || numbered.MatchString(word.v.distinct[0][:1]) || slices.Contains(named, i-1) {
			continue
		}
		if number := s.v.kind("") == "DOUBLE"; number && (follows || !word.v.areUnits() && len(word.v.distinct[0]) > 1) {
			named, numbers = append(named, i), numbers+1
		} else if !number && follows && (numbers > 1 || t.inPairs()) {
			named = append(named, i)
		}
	}
	if numbers < 2 && (len(named) < 2 || !t.inPairs()) { // one word before a number may be the name of the device
		return
	}
	for _, i := range named {
		name := t.sources[i-1].v.distinct[0]
		t.sources[i-1].names, t.sources[i].names = []string{name + " word"}, []string{name}
	}
}

// inPairs reports lines that have the same word in each second place, from the first on: s|free|d|209|b|85.
func (t *table) inPairs() bool {
	for i := 0; i < len(t.sources); i += 2 {
		if v := t.sources[i].v; len(v.distinct) != 1 || v.words != v.n {
			return false
		}
	}
	return len(t.sources)%2 == 0 || t.time.From != "received" // which is no source any more
}

// namedBy finds the separator of texts that say on one topic who they are about, and then what: shed:open, Kitchen ON. "" = they do not.
func namedBy(list []sample) string {
	for _, separator := range []string{",", ";", "|", ":", " "} {
		n, first, names, rests := 0, map[string]string{}, map[string]int{}, map[string]bool{}
		differ := false
		for _, s := range list {
			parts := strings.Split(strings.TrimSpace(string(s.Payload)), separator)
			if n = cmp.Or(n, len(parts)); len(parts) != n || n < 2 || n > 4 || !beginsWithWord.MatchString(parts[0]) || opposites(parts[0], parts[0]) || slices.ContainsFunc(parts, func(p string) bool { return strings.ContainsAny(strings.TrimSpace(p), " \"\n") }) {
				n = 0
				break
			}
			first[s.Topic] = cmp.Or(first[s.Topic], parts[0])
			differ, names[parts[0]], rests[parts[n-1]] = differ || first[s.Topic] != parts[0], names[parts[0]]+1, true
		}
		if n > 0 && differ && len(rests) > 1 && len(names) < len(list) && (separator != " " || len(names) > 2 && !slices.ContainsFunc(slices.Collect(maps.Keys(rests)), isProse)) {
			return separator
		}
	}
	return ""
}

// isProse reports a word that is neither a state nor a number: Minor Delays is no device.
func isProse(word string) bool { return !opposites(word, word) && !oneNumber.MatchString(word) }

var beginsWithWord = lazy(`^\pL{2}`)

// leaveShortLines leaves out lines with fewer values than their senders mostly write, as the agent does later. Where some senders never
// write more, or the length is another one each time, all lines stay.
func (a *grouper) leaveShortLines(g *group) {
	most, senders := 0, map[string]int{}
	for _, s := range g.samples {
		for _, d := range s.docs {
			who := s.Topic
			if len(d.Members) > 0 && notNumber(d.Members[0].Text) && !dated.MatchString(d.Members[0].Text) {
				who += " " + d.Members[0].Text
			}
			most, senders[who] = max(most, len(d.Members)), max(senders[who], len(d.Members))
		}
	}
	full := slices.DeleteFunc(slices.Clone(g.samples), func(s sample) bool {
		return slices.ContainsFunc(s.docs, func(d decode.Value) bool { return len(d.Members) < most })
	})
	topic := clean(pattern(g.levels), 50)
	if len(full)*3 < len(g.samples)*2 && !haveShifted(g.samples, most) || slices.ContainsFunc(slices.Collect(maps.Values(senders)), func(n int) bool { return n < most }) {
		a.note(ValueLost, "", "%s: the lines do not all have the same number of values. When one is missing in the middle, the others stand in the wrong columns", topic)
		return
	}
	g.samples = full
	a.note(ValueLost, "", "%s: lines with fewer than %d values are refused and counted, since nobody knows which are missing. If it is always the last ones, delete the line `values: %[2]d` in %s", topic, most, edgeFile)
}
