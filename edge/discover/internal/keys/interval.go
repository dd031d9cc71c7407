package keys

import (
	"slices"

	"signalbox/edge/discover/internal/model"
	"signalbox/edge/discover/internal/traits"
	"signalbox/edge/discover/internal/vocab"
)

// Freezers side by side have the same temperature, so their readings do not contradict each other. Their times do: a
// device keeps its interval. Where a row has none, and each value of a field has one, that field names devices,
// whatever it is called.

// keyByInterval adds the one or two columns with which the rows get a regular interval.
func keyByInterval(s *model.Stream, e *model.Readings, keys []int, log *Guesses) []int {
	main := s.MainIndex()
	if main < 0 || e.Filled(main) < len(e.Instants) || e.Sequence(keys, main).Even {
		return keys
	}
	var tries [][]int
	for i := range s.Columns {
		c := &s.Columns[i]
		if i != main && len(tries) < model.MaxPaired && !slices.Contains(keys, i) && !c.InTopic &&
			!traits.IsRadioChannel(s, c) && mayNameRows(c) && e.Filled(i) == len(e.Instants) &&
			e.GroupCount(append(slices.Clone(keys), i)) > e.GroupCount(keys) {
			tries = append(tries, []int{i})
		}
	}
	for n, one := range slices.Clone(tries) {
		for _, other := range tries[:n] {
			tries = append(tries, []int{other[0], one[0]})
		}
	}
	for _, more := range tries {
		with := slices.Concat(keys, more)
		if !e.Sequence(with, main).Regular && !e.ReportsThroughout(with, main) || repeatsAtOnce(e, main, keys) ||
			slices.ContainsFunc(more, func(i int) bool { return !confirmKey(s, e, i, keys, log) }) {
			continue
		}
		for _, i := range more {
			s.Columns[i].KeyRejected = false
		}
		return with
	}
	return keys
}

// keyByContinuity puts a name that lasts in the place of fields that do not: the buses, and not the zones that they
// drive through.
func keyByContinuity(s *model.Stream, e *model.Readings, keys []int, log *Guesses) []int {
	topic := traits.InTopic(s, keys)
	if len(topic) == len(keys) || s.MainValue() == nil || s.HasValue() || s.Drafts[0].Rows != "" ||
		e.ReportsThroughout(keys, keys[len(keys)-1]) {
		return keys
	}
	for i := range s.Columns {
		c, with := &s.Columns[i], append(slices.Clone(topic), i)
		if c.InTopic || !mayNameRows(c) || traits.IsRadioChannel(s, c) || e.Filled(i) < len(e.Instants) ||
			e.GroupCount(with) == e.GroupCount(topic) || !e.ReportsThroughout(with, i) {
			continue
		}
		passing := slices.DeleteFunc(slices.Clone(keys), func(k int) bool { return e.Sequence(with, k).Changes == 0 })
		needed := func(k int) bool {
			o := e.Sequence(with, k)
			return traits.Identifies(&s.Columns[k]) || o.InTurn || o.Stays*4 < o.Pairs || !e.Shared(with, k)
		}
		if len(passing) == 0 || slices.ContainsFunc(passing, needed) ||
			!slices.Contains(keys, i) && !confirmKey(s, e, i, topic, log) {
			continue
		}
		for _, k := range passing {
			keys, s.Columns[k].KeyRejected = traits.Without(keys, k), true
		}
		c.KeyRejected = false
		return append(traits.Without(keys, i), i)
	}
	return keys
}

// mayNameRows reports names and integers that come again, and do not say what a message is or who passed it on.
func mayNameRows(c *model.Column) bool {
	v := c.Stats
	switch {
	case c.AsJSON, c.Split, c.Scaled, !v.Repeats, len(v.Distinct) < 2, v.AreStates(), v.Mixed(), v.AreUnits(),
		vocab.TimeNames.MatchString(c.Name), vocab.EventAttribute.MatchString(c.Name), vocab.RelayName.MatchString(c.Name),
		vocab.StateName.MatchString(c.Name):
		return false
	case c.Type == "STRING":
		return v.Quoted == 0 || v.Integers
	}
	return c.Type != "BOOLEAN" && v.Integers && v.Min >= 0 && v.Max > 1 && !vocab.HasMeasurement(c.Name)
}

// repeatsAtOnce reports a measurement that only comes twice in a burst to say the same.
func repeatsAtOnce(e *model.Readings, c int, keys []int) bool {
	k := e.Sequence(keys, c)
	return k.Quick == 0 && k.Changes+k.Stays < k.Pairs
}

// outlasts finds a name under which a key changes for good while the interval stays: the lorry of a driver, the
// freezer of an address. -1 if there is none.
func outlasts(s *model.Stream, e *model.Readings, keys []int, k int) int {
	key := &s.Columns[k]
	if key.InTopic || key.KeyFixed || traits.RankByName(*key) == model.RankDevice ||
		traits.RankByName(*key) == model.RankPart || s.HasValue() {
		return -1
	}
	for i := range s.Columns {
		c, with := &s.Columns[i], append(traits.Without(keys, k), i)
		if slices.Contains(keys, i) || c.Type != "STRING" || !mayNameRows(c) || traits.RankByName(*c) == model.RankNone {
			continue
		}
		if own := e.Sequence(with, k); own.Regular && own.Returns == 0 &&
			(own.Changes > 0 && own.Stays > own.Changes ||
				traits.RankByName(*key) == model.RankNone && slices.Equal(e.GroupBy(with), e.GroupBy(keys))) {
			return i
		}
	}
	return -1
}

// movesInLists reports numbers of which each list has each once, at another place, while the measurements go with them.
func movesInLists(s *model.Stream, e *model.Readings, keys []int, c int) bool {
	with := append(slices.Clone(keys), c)
	at := slices.Index(e.IsPosition, true)
	if at < 0 || haveDuplicates(e, with) || !e.KeysRepeat(with) || vocab.HasMeasurement(s.Columns[c].Name) {
		return false
	}
	_, moved := e.Changes(c, append(slices.Clone(keys), at))
	return moved > 2 && slices.ContainsFunc(e.Indicators, func(i int) bool {
		byPlace, _ := e.Jump(&s.Columns[i], i, append(slices.Clone(keys), at))
		byName, n := e.Jump(&s.Columns[i], i, with)
		return i != c && s.Columns[i].Type == "DOUBLE" && n > 5 && byPlace > model.MinJump && byName <= byPlace/3
	})
}
