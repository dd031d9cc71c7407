package discover

import "slices"

// Freezers side by side have the same temperature, so their readings do not contradict each other. Their times do: a device keeps its
// pace. Where a row has none, and each value of a member has one, that member names devices, whatever it is called.

// byPace adds the one or two columns with which the rows get a pace.
func (s *stream) byPace(e *evidence, keys []int, log *keyLog) []int {
	main := s.mainPlace()
	if main < 0 || e.filled(main) < len(e.at) || e.course(keys, main).even {
		return keys
	}
	var tries [][]int
	for i := range s.columns {
		c := &s.columns[i]
		if i != main && len(tries) < maxPaired && !slices.Contains(keys, i) && !c.topic && !s.isRadioChannel(c) && c.mayNameRows() && e.filled(i) == len(e.at) && e.rows(append(slices.Clone(keys), i)) > e.rows(keys) {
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
		if !e.course(with, main).regular && !e.lasts(with, main) || e.repeatsAtOnce(main, keys) || slices.ContainsFunc(more, func(i int) bool { return !s.confirmKey(e, i, keys, log) }) {
			continue
		}
		for _, i := range more {
			s.columns[i].passed = false
		}
		return with
	}
	return keys
}

// byBeat puts a name that lasts in the place of members that do not: the buses, and not the zones that they drive through.
func (s *stream) byBeat(e *evidence, keys []int, log *keyLog) []int {
	topic := s.inTopic(keys)
	if len(topic) == len(keys) || s.main() == nil || s.hasValue() || s.tables[0].rows != "" || e.lasts(keys, keys[len(keys)-1]) {
		return keys
	}
	for i := range s.columns {
		c, with := &s.columns[i], append(slices.Clone(topic), i)
		if c.topic || !c.mayNameRows() || s.isRadioChannel(c) || e.filled(i) < len(e.at) || e.rows(with) == e.rows(topic) || !e.lasts(with, i) {
			continue
		}
		passing := slices.DeleteFunc(slices.Clone(keys), func(k int) bool { return e.course(with, k).changes == 0 })
		needed := func(k int) bool {
			o := e.course(with, k)
			return s.columns[k].identifies() || o.inTurn || o.stays*4 < o.pairs || !e.shared(with, k)
		}
		if len(passing) == 0 || slices.ContainsFunc(passing, needed) || !slices.Contains(keys, i) && !s.confirmKey(e, i, topic, log) {
			continue
		}
		for _, k := range passing {
			keys, s.columns[k].passed = without(keys, k), true
		}
		c.passed = false
		return append(without(keys, i), i)
	}
	return keys
}

// mayNameRows reports names and whole numbers that come again, and do not say what a message is or who passed it on.
func (c *col) mayNameRows() bool {
	v := c.v
	switch {
	case c.text, c.apart, c.scaled, !v.again, len(v.distinct) < 2, v.areStates(), v.mixed(), v.areUnits(), timeNames.MatchString(c.Name), happening.MatchString(c.Name), aroundWord.MatchString(c.Name), stateName.MatchString(c.Name):
		return false
	case c.Type == "STRING":
		return v.quoted == 0 || v.whole
	}
	return c.Type != "BOOLEAN" && v.whole && v.lo >= 0 && v.hi > 1 && !hasMeasurement(c.Name)
}

// repeatsAtOnce reports a measurement that only comes twice in a burst to say the same.
func (e *evidence) repeatsAtOnce(c int, keys []int) bool {
	k := e.course(keys, c)
	return k.quick == 0 && k.changes+k.stays < k.pairs
}

// outlasts finds a name under which a key changes for good while the pace stays: the lorry of a driver, the freezer of an address.
// -1 = there is none.
func (s *stream) outlasts(e *evidence, keys []int, k int) int {
	key := &s.columns[k]
	if key.topic || key.fixed || key.called() == device || key.called() == place || s.hasValue() {
		return -1
	}
	for i := range s.columns {
		c, with := &s.columns[i], append(without(keys, k), i)
		if slices.Contains(keys, i) || c.Type != "STRING" || !c.mayNameRows() || c.called() == noKey {
			continue
		}
		if own := e.course(with, k); own.regular && own.returns == 0 && (own.changes > 0 && own.stays > own.changes || key.called() == noKey && slices.Equal(e.by(with), e.by(keys))) {
			return i
		}
	}
	return -1
}

// movesInLists reports numbers of which each list has each once, at another place, while the measurements go with them.
func (s *stream) movesInLists(e *evidence, keys []int, c int) bool {
	with := append(slices.Clone(keys), c)
	at := slices.Index(e.counted, true)
	if at < 0 || e.alike(with) || !e.again(with) || hasMeasurement(s.columns[c].Name) {
		return false
	}
	_, moved := e.changes(c, append(slices.Clone(keys), at))
	return moved > 2 && slices.ContainsFunc(e.telling, func(i int) bool {
		byPlace, _ := e.jump(&s.columns[i], i, append(slices.Clone(keys), at))
		byName, n := e.jump(&s.columns[i], i, with)
		return i != c && s.columns[i].Type == "DOUBLE" && n > 5 && byPlace > leastJump && byName <= byPlace/3
	})
}
