package columns

import (
	"fmt"
	"slices"

	"signalbox/cmd/signalbox/discover/internal/model"
	"signalbox/cmd/signalbox/discover/internal/vocab"
)

// namePositional names the only value of a line or list, and the unit beside it, as in [time, 3.5, "L/min"]. It returns
// the number of unnamed values.
func namePositional(t *model.Draft) int {
	nameByLabels(t)

	var rest, units, texts []*model.Candidate
	for i := range t.Sources {
		s := &t.Sources[i]
		last := len(s.Names) - 1
		positional := vocab.OwnPlace.MatchString(s.From) && last > 0 && vocab.Digits.MatchString(s.Names[last])
		empty := s.Stats.Count > 0 && s.Stats.Count == s.Stats.Nulls+s.Stats.Unknown
		switch {
		case !positional || empty:
		case t.Named && s.From == "$[0]":
			s.Names = []string{"name"}
			s.Key = true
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
		// A word beside the value may name it, as in humidity,53.
		for _, s := range texts {
			switch names := s.Stats.Distinct; {
			case len(names) == 1 && vocab.IsMeasured(names[0]):
				rest[0].Names = names
				s.Names = []string{"name"}
				return 1
			case vocab.AreMeasured(names):
				s.Names = []string{"name"}
				s.Key = true
				return 1
			}
		}
	}

	if sign := func(s *model.Candidate) bool {
		return slices.Contains(s.Stats.Distinct, "+") || s.Stats.Mixed()
	}; len(rest) != 1 || len(texts) > 2 || slices.ContainsFunc(texts, sign) {
		// This is more than one number with a few words beside it, as in 21.5;ok.
		return len(rest) + len(texts)
	}
	return 1
}

// isUnnamedNumber reports a number in a list that is known only by its position.
func isUnnamedNumber(s model.Candidate) bool {
	last := len(s.Names) - 1
	_, listed := model.ListOf(s.From)
	if !listed || last < 1 || !vocab.Digits.MatchString(s.Names[last]) {
		return false
	}
	list := s.Names[last-1]
	vague := vocab.AnyValues.MatchString(list) || (s.Names[last] == longListPosition && !vocab.NamesQuantity(list))
	return vague && s.Stats.ColumnType("") == "DOUBLE" && !slices.ContainsFunc(s.Names[:last-1], vocab.NamesQuantity)
}

// longListPosition is the position from which a list needs column names, even if its own name is not generic.
const longListPosition = "9"

// nameByLabels names the values of a line after the constant labels before them, as in b7,temp,21.5,bar,2.1.
func nameByLabels(t *model.Draft) {
	var named []int
	numbers := 0
	for i := 1; i < len(t.Sources); i++ {
		word := t.Sources[i-1]
		s := t.Sources[i]
		follows := i == 1 || slices.Contains(named, i-2)
		positional := vocab.OwnPlace.MatchString(word.From) && vocab.OwnPlace.MatchString(s.From)
		constantWord := len(word.Stats.Distinct) == 1 && word.Stats.Words == word.Stats.Count && word.Stats.Count > 1
		isLabel := positional && constantWord && !vocab.Numbered.MatchString(word.Stats.Distinct[0][:1])
		if !isLabel || slices.Contains(named, i-1) {
			continue
		}

		if s.Stats.ColumnType("") == "DOUBLE" {
			if follows || (!word.Stats.AreUnits() && len(word.Stats.Distinct[0]) > 1) {
				named = append(named, i)
				numbers++
			}
		} else if follows && (numbers > 1 || hasLabelValuePairs(t)) {
			named = append(named, i)
		}
	}

	// A single word before a number may be the name of the device.
	if numbers < 2 && (len(named) < 2 || !hasLabelValuePairs(t)) {
		return
	}

	for _, i := range named {
		name := t.Sources[i-1].Stats.Distinct[0]
		t.Sources[i-1].Names = []string{name + " word"}
		t.Sources[i].Names = []string{name}
	}
}

// hasLabelValuePairs reports lines in which constant labels and values alternate, as in s|free|d|209|b|85.
func hasLabelValuePairs(t *model.Draft) bool {
	for i := 0; i < len(t.Sources); i += 2 {
		if v := t.Sources[i].Stats; len(v.Distinct) != 1 || v.Words != v.Count {
			return false
		}
	}
	return len(t.Sources)%2 == 0 || t.Time.From != "received" // the timestamp was removed from the sources
}
