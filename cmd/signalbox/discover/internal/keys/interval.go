package keys

import (
	"slices"

	"signalbox/cmd/signalbox/discover/internal/model"
	"signalbox/cmd/signalbox/discover/internal/traits"
	"signalbox/cmd/signalbox/discover/internal/vocab"
)

// Neighbouring freezers have the same temperature, so their values do not contradict each other. Their timing does:
// if readings only have a regular interval when grouped by a field, that field identifies devices, whatever its name.

// keyByInterval adds the one or two columns with which the rows get a regular interval.
func keyByInterval(s *model.Stream, e *model.Readings, keys []int, log *Guesses) []int {
	main := s.MainIndex()
	if main < 0 || e.Filled(main) < len(e.Instants) || e.Sequence(keys, main).Even {
		return keys
	}

	var tries [][]int
	for i := range s.Columns {
		c := &s.Columns[i]
		if i == main || len(tries) >= model.MaxPaired || slices.Contains(keys, i) {
			continue
		}
		if isCandidateField(s, c) && inEveryRow(e, i) && e.GroupCount(withKey(keys, i)) > e.GroupCount(keys) {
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
		regular := e.Sequence(with, main).Regular || e.ReportsThroughout(with, main)
		if !regular || repeatsInBursts(e, main, keys) ||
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

// keyByContinuity replaces transient keys with a lasting one, such as the bus instead of the zones that it drives
// through.
func keyByContinuity(s *model.Stream, e *model.Readings, keys []int, log *Guesses) []int {
	topic := traits.InTopic(s, keys)
	if len(topic) == len(keys) || s.MainValue() == nil {
		return keys
	}
	if s.HasValue() || s.Drafts[0].Rows != "" || e.ReportsThroughout(keys, keys[len(keys)-1]) {
		return keys
	}

	for i := range s.Columns {
		c, with := &s.Columns[i], withKey(topic, i)
		separates := isCandidateField(s, c) && inEveryRow(e, i) && e.GroupCount(with) != e.GroupCount(topic)
		if !separates || !e.ReportsThroughout(with, i) {
			continue
		}

		transient := slices.DeleteFunc(slices.Clone(keys), func(k int) bool { return e.Sequence(with, k).Changes == 0 })
		needed := func(k int) bool {
			o := e.Sequence(with, k)
			alternates := o.InTurn || o.Stays*4 < o.Pairs
			return traits.Identifies(&s.Columns[k]) || alternates || !e.Shared(with, k)
		}
		if len(transient) == 0 || slices.ContainsFunc(transient, needed) {
			continue
		}

		if !slices.Contains(keys, i) && !confirmKey(s, e, i, topic, log) {
			continue
		}

		for _, k := range transient {
			keys = traits.Without(keys, k)
			s.Columns[k].KeyRejected = true
		}
		c.KeyRejected = false
		return append(traits.Without(keys, i), i)
	}
	return keys
}

// isCandidateField reports a payload field that timing alone may prove to be a key.
func isCandidateField(s *model.Stream, c *model.Column) bool {
	return !c.InTopic && mayNameRows(c) && !traits.IsRadioChannel(s, c)
}

// mayNameRows reports recurring strings and integers that describe neither the message nor its relay.
func mayNameRows(c *model.Column) bool {
	v := c.Stats
	derived := c.AsJSON || c.Split || c.Scaled
	aboutMessage := vocab.TimeNames.MatchString(c.Name) || vocab.EventAttribute.MatchString(c.Name) ||
		vocab.RelayName.MatchString(c.Name)

	switch {
	case derived, !v.Repeats, len(v.Distinct) < 2:
		return false
	case v.AreStates(), v.Mixed(), v.AreUnits():
		return false
	case aboutMessage, vocab.StateName.MatchString(c.Name):
		return false
	case c.Type == "STRING":
		return v.Quoted == 0 || v.Integers
	}

	ordinals := v.Integers && v.Min >= 0 && v.Max > 1
	return c.Type != "BOOLEAN" && ordinals && !vocab.HasMeasurement(c.Name)
}

// repeatsInBursts reports a measurement whose bursts only repeat the same value.
func repeatsInBursts(e *model.Readings, c int, keys []int) bool {
	seq := e.Sequence(keys, c)
	return seq.Quick == 0 && seq.Changes+seq.Stays < seq.Pairs
}

// longerLivedKey returns a column whose values keep their reporting interval while key k changes permanently, or -1. It
// prefers the lorry to its driver, and the freezer to its address.
func longerLivedKey(s *model.Stream, e *model.Readings, keys []int, k int) int {
	key := &s.Columns[k]
	rank := traits.RankByName(*key)
	fixed := key.InTopic || key.KeyFixed
	wellNamed := rank == model.RankDevice || rank == model.RankPart
	if fixed || wellNamed || s.HasValue() {
		return -1
	}

	for i := range s.Columns {
		c, with := &s.Columns[i], append(traits.Without(keys, k), i)
		candidate := !slices.Contains(keys, i) && c.Type == "STRING" && mayNameRows(c)
		if !candidate || traits.RankByName(*c) == model.RankNone {
			continue
		}

		own := e.Sequence(with, k)
		if !own.Regular || own.Returns != 0 {
			continue
		}
		rarelyChanges := own.Changes > 0 && own.Stays > own.Changes
		if rarelyChanges || (rank == model.RankNone && canReplace(e, keys, k, i)) {
			return i
		}
	}
	return -1
}

// changesListPosition reports whether the numbers in column c occur once per list at varying positions, and the
// measurements follow these numbers more closely than the positions.
func changesListPosition(s *model.Stream, e *model.Readings, keys []int, c int) bool {
	const minMoves, minJumps = 3, 6
	with := withKey(keys, c)
	at := slices.Index(e.IsPosition, true)
	unique := at >= 0 && !haveDuplicates(e, with)
	if !unique || !e.KeysRepeat(with) || vocab.HasMeasurement(s.Columns[c].Name) {
		return false
	}

	_, moved := e.Changes(c, withKey(keys, at))
	return moved >= minMoves && slices.ContainsFunc(e.Indicators, func(i int) bool {
		byPlace, _ := e.Jump(&s.Columns[i], i, withKey(keys, at))
		byName, n := e.Jump(&s.Columns[i], i, with)
		smoother := n >= minJumps && byPlace > model.MinJump && byName <= byPlace/jumpReduction
		return i != c && s.Columns[i].Type == "DOUBLE" && smoother
	})
}
