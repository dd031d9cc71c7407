package columns

import (
	"fmt"
	"slices"

	"signalbox/edge/discover/internal/model"
	"signalbox/edge/discover/internal/vocab"
)

// Lines of values have no names, unless words in them say what the numbers are.

// nameRest names the one value of a line or a list, and the unit beside it: [time, 3.5, "L/min"]. It returns how many
// have no name.
func nameRest(t *model.Draft) int {
	nameByWords(t)
	var rest, units, texts []*model.Candidate
	for i := range t.Sources {
		s := &t.Sources[i]
		last := len(s.Names) - 1
		switch {
		case !vocab.OwnPlace.MatchString(s.From) || last < 1 || !vocab.Digits.MatchString(s.Names[last]) ||
			s.Stats.Count > 0 && s.Stats.Count == s.Stats.Nulls+s.Stats.Unknown:
		case t.Named && s.From == "$[0]":
			s.Names, s.Key = []string{"name"}, true
		case t.Named && s.From == fmt.Sprintf("$[%d]", t.LineLength()-1):
			s.Names = []string{"value"}
		case s.Stats.AreUnits():
			units = append(units, s)
		case s.Stats.Words > 0:
			texts = append(texts, s)
		default:
			rest = append(rest, s)
		}
	}
	if len(rest) == 1 {
		rest[0].Names = rest[0].Names[:len(rest[0].Names)-1]
		for _, s := range units {
			s.Names = []string{"unit"}
		}
		for _, s := range texts { // humidity,53
			switch names := s.Stats.Distinct; {
			case len(names) == 1 && vocab.IsMeasured(names[0]):
				rest[0].Names, s.Names = names, []string{"name"}
				return 1
			case vocab.AreMeasured(names):
				s.Names, s.Key = []string{"name"}, true
				return 1
			}
		}
	}
	if sign := func(s *model.Candidate) bool {
		return slices.Contains(s.Stats.Distinct, "+") || s.Stats.Mixed()
	}; len(rest) != 1 || len(texts) > 2 || slices.ContainsFunc(texts, sign) { // 21.5;ok
		return len(rest) + len(texts)
	}
	return 1
}

// unnamed reports a number of a list that nothing gives a name.
func unnamed(s model.Candidate) bool {
	last := len(s.Names) - 1
	_, listed := model.ListOf(s.From)
	return listed && last > 0 && vocab.Digits.MatchString(s.Names[last]) &&
		(vocab.AnyValues.MatchString(s.Names[last-1]) ||
			s.Names[last] == longList && !vocab.NamesQuantity(s.Names[last-1])) && s.Stats.ColumnType("") == "DOUBLE" &&
		!slices.ContainsFunc(s.Names[:last-1], vocab.NamesQuantity)
}

// longList is the place from which a list needs names, whatever it is called.
const longList = "9"

// nameByWords names the values of a line that have their names before them, always the same: b7,temp,21.5,bar,2.1.
func nameByWords(t *model.Draft) {
	var named []int
	numbers := 0
	for i := 1; i < len(t.Sources); i++ {
		word, s, follows := t.Sources[i-1], t.Sources[i], i == 1 || slices.Contains(named, i-2)
		if !vocab.OwnPlace.MatchString(word.From) || !vocab.OwnPlace.MatchString(s.From) ||
			len(word.Stats.Distinct) != 1 || word.Stats.Words != word.Stats.Count || word.Stats.Count < 2 ||
			vocab.Numbered.MatchString(word.Stats.Distinct[0][:1]) || slices.Contains(named, i-1) {
			continue
		}
		if number := s.Stats.ColumnType("") == "DOUBLE"; number &&
			(follows || !word.Stats.AreUnits() && len(word.Stats.Distinct[0]) > 1) {
			named, numbers = append(named, i), numbers+1
		} else if !number && follows && (numbers > 1 || inPairs(t)) {
			named = append(named, i)
		}
	}
	if numbers < 2 && (len(named) < 2 || !inPairs(t)) { // one word before a number may be the name of the device
		return
	}
	for _, i := range named {
		name := t.Sources[i-1].Stats.Distinct[0]
		t.Sources[i-1].Names, t.Sources[i].Names = []string{name + " word"}, []string{name}
	}
}

// inPairs reports lines that have the same word in each second place, from the first on: s|free|d|209|b|85.
func inPairs(t *model.Draft) bool {
	for i := 0; i < len(t.Sources); i += 2 {
		if v := t.Sources[i].Stats; len(v.Distinct) != 1 || v.Words != v.Count {
			return false
		}
	}
	return len(t.Sources)%2 == 0 || t.Time.From != "received" // which is no source any more
}
