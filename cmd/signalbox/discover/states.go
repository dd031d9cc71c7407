package discover

import (
	"cmp"
	"slices"
	"strings"

	"signalbox/edge/decode"
)

// A column may be called as a device is, or go with the measurements, and still be a state of one device. As a key it would leave old rows behind.

// isState reports columns whose names do not say that they tell devices apart, and whose values come as those of one device do.
func (s *stream) isState(e *evidence, ranks []rank, keys []int, columns ...int) bool {
	weak, number, binary := false, false, false
	for _, c := range columns {
		r, v := ranks[c], s.columns[c].v
		digits := s.columns[c].Type != "STRING" || v.quoted == v.n-v.nulls && !v.names
		if r != device && r != built && (r != place || digits) && !areMeasured(v.distinct) {
			weak, number, binary = true, number || digits, binary || (digits || v.words == 0 && len(v.first()) < 3) && r > kind && v.hi <= 1
		}
	}
	if !weak {
		return false
	}
	if len(columns) == 1 && ranks[columns[0]] >= anyName && s.follows(e, keys, columns[0]) {
		return true
	}
	switch k := e.course(keys, columns...); {
	case k.together:
		return false
	case binary && (k.even || len(keys) > 0):
		return true // off and on
	case k.changes == k.pairs && k.returns == 0: // each came once so far
		return number && k.pairs > 2
	default:
		return k.even && !k.inTurn || number && k.pairs > 2 && (k.returns == 0 || !e.again(slices.Concat(keys, columns)))
	}
}

// withoutStates takes back keys that only their names speak for: beside the others their values come as those of one device do.
func (s *stream) withoutStates(e *evidence, ranks []rank, keys []int) []int {
	steady := s.steady(e, keys)
	for _, c := range slices.Backward(slices.Clone(keys)) {
		col, rest := &s.columns[c], without(keys, c)
		if steady != nil && !slices.Contains(steady, c) {
			rest = steady
		}
		k := e.course(rest, c)
		switch {
		case col.fixed || k.together || s.ownsNumbers(e, keys, c) || e.twice(without(keys, c)) > e.twice(keys):
		case !col.topic && k.changes == 0 && s.splits(e, rest, c):
			keys, ranks[c] = without(keys, c), noKey
		case s.passesBy(e, without(keys, c), c):
			keys, ranks[c], col.passed = without(keys, c), noKey, !col.v.areStates()
		case k.changes > 0 && s.comesAsState(e, k, rest, c, ranks[c]):
			col.passed = col.topic || ranks[c] == device && (!k.even || k.changes == k.pairs || col.identifies())
			keys, ranks[c] = without(keys, c), noKey
		case steady != nil:
			steady = append(steady, c)
		}
	}
	return keys
}

// passesBy reports a member of the message that nothing proves to be a key, where several devices are known without it: a card, a phase of a program.
func (s *stream) passesBy(e *evidence, rest []int, c int) bool {
	col, k := &s.columns[c], e.course(rest, c)
	known := e.varies(s.inTopic(rest)) || e.varies(rest) && e.again(rest) && !e.again(slices.Concat(rest, []int{c})) && (!e.brief && !col.callsOnlyDevices() || visitor.MatchString(col.Name))
	known = known || visitor.MatchString(col.Name) && slices.ContainsFunc(rest, func(i int) bool { return machineWord.MatchString(s.columns[i].Name) }) // also if it comes each day
	if col.topic || k.together || strings.HasPrefix(col.From, "@.") && partNumber.MatchString(col.Name) || k.changes == 0 || k.pairs < 3 && !k.slow || !known || areMeasured(col.v.distinct) || s.hasValue() {
		return false
	}
	switch {
	case visitor.MatchString(col.Name), !e.again(slices.Concat(rest, []int{c})) && s.repeated(): // nearly each message has another one
		return true
	case k.returns == 0 && k.stays > k.changes && e.varies(s.inTopic(rest)) && col.called() != place: // each stays for a while: a workpiece
		return true
	case e.sideBySide(k, rest, c), k.returns > 2 && e.ends(s, rest, c) > 0 && (k.inTurn || rankOf(col) == device): // sensors behind several gateways
		return false
	}
	return !s.proves(e, k, rest, c) && (e.shared(rest, c) || !col.identifies())
}

// steady finds the fewest keys with which each of several rows has a pace of its own; nil = there are none.
func (s *stream) steady(e *evidence, keys []int) []int {
	topic := s.inTopic(keys)
	sure := slices.DeleteFunc(slices.Clone(keys), func(c int) bool { return !s.columns[c].topic && !e.course(topic, c).together })
	for _, c := range slices.Concat(sure[:min(1, len(sure))], keys) {
		if with := append(without(sure, c), c); e.varies(with) && e.course(with, c).even {
			return with
		}
	}
	return nil
}

// inTopic are those of some keys that are levels of the topic.
func (s *stream) inTopic(keys []int) []int {
	return slices.DeleteFunc(slices.Clone(keys), func(c int) bool { return !s.columns[c].topic })
}

// comesAsState reports a column that changes within the rows of other keys, as a state does.
func (s *stream) comesAsState(e *evidence, k course, rest []int, c int, r rank) bool {
	col := &s.columns[c]
	known, shared, once := e.varies(rest), e.shared(rest, c), k.changes == k.pairs && k.returns == 0
	needless := e.ends(s, rest, c) == 0 // without it nothing contradicts
	idle := known && shared && needless && s.main() != nil && !s.main().v.whole && !e.sideBySide(k, rest, c)
	switch {
	case areMeasured(col.v.distinct) && !col.v.areStates():
		return false
	case col.topic && e.varies(s.inTopic(rest)) && once && k.slow && (k.even && k.pairs > 5 || col.v.hi > maxPlaces && e.grows(rest, c, 1)) && !slices.ContainsFunc(col.v.distinct, notNumber): // of each request
		return true
	case col.topic && e.varies(s.inTopic(rest)) && once && k.slow && !e.brief && col.v.areFleeting(): // of each measurement
		return true
	case col.topic && k.returns == 0 && k.stays > 2*k.changes && len(rest) > 0 && slices.Max(rest) > c && slices.ContainsFunc(s.columns, moving): // where it drives now
		return true
	case col.topic:
		before := slices.DeleteFunc(s.inTopic(rest), func(i int) bool { return i > c && !slices.ContainsFunc(s.columns[i].v.distinct, notNumber) }) // numbers behind it are its parts
		words := e.varies(before) && shared && !slices.ContainsFunc(col.v.distinct, isID)                                                           // under each device that the topic names
		return words && !e.sideBySide(k, rest, c) && (col.v.areStates() || idle && k.returns > 1 && !s.regular())
	case known && k.even && k.pairs > 2: // trips of a bus, cards at a charger
		return idle || !k.inTurn && (needless || k.returns < 2) && (!once || shared || col.Type != "STRING")
	case !known && k.even && k.returns == 0 && k.stays > k.changes && !col.calledAsDevice() && col.called() != place: // the workpieces of one machine
		return true
	case k.even && !k.inTurn && needless && col.Type != "STRING" && col.v.hi == 1 && things.MatchString(col.Name): // off and on
		return true
	case col.identifies() || len(rest) == 0 && r == device || col.Type == "STRING" && once:
		return false
	case (r == device || col.Type == "STRING") && s.follows(e, rest, c) && (shared || !e.again(slices.Concat(rest, []int{c}))):
		return true
	}
	drifts := col.Type != "STRING" && e.filled(c) < len(e.at) && k.returns < 2 // a count that is left out when it is zero
	return idle && col.Type == "STRING" && r == device || k.pairs > 2 && (k.even && !k.inTurn || drifts) && (needless || k.returns < 2)
}

// knows reports keys among which one names several devices. Of two that are called so, it is the one with fewer names: few buses pass many stops.
func (s *stream) knows(keys []int, other *col) bool {
	return slices.ContainsFunc(keys, func(i int) bool {
		c := &s.columns[i]
		named := rankOf(c) == device || rankOf(c) == anyName && c.identifies()
		return len(c.v.distinct) > 1 && (c.topic || named && (rankOf(other) != device || len(c.v.distinct) <= len(other.v.distinct)))
	})
}

// follows reports a column that only goes with the measurements, as a state or another measurement does. Where the devices are known, that
// does not make it a key.
func (s *stream) follows(e *evidence, keys []int, c int) bool {
	col, k := &s.columns[c], e.course(keys, c)
	if !s.knows(keys, col) || k.pairs < 3 || k.inTurn || e.sideBySide(k, keys, c) || s.toggles(e, keys, c) || areMeasured(col.v.distinct) && !col.v.areStates() {
		return false
	}
	return col.Type != "STRING" || e.shared(keys, c) && !s.hasValue()
}

// splits reports a key that some readings lack, while others of the same device have it and the same measurement.
func (s *stream) splits(e *evidence, rest []int, c int) bool {
	by := e.by(rest)
	for i := range s.columns {
		if m := &s.columns[i]; m.topic || m.describes() || timeNames.MatchString(m.Name) || m.Type == "STRING" && !oneValue.MatchString(m.Name) {
			continue
		}
		has := map[int]int{} // by device: 1 without the key, 2 with it
		for row, device := range by {
			if e.codes[i][row] > 0 {
				if has[device] |= 1 << min(1, e.codes[c][row]); has[device] == 3 {
					return true
				}
			}
		}
	}
	return false
}

// happens reports a member that says what has happened to a device, or who did it, beside a key that names the devices for sure: no
// measurement contradicts itself without it, and it is not called as a part of a device is.
func (s *stream) happens(e *evidence, rest []int, c int) bool {
	col, k := &s.columns[c], e.course(rest, c)
	sure := func(i int) bool {
		o := &s.columns[i]
		return o.topic && s.tables[0].dialect != nil && k.returns == 0 && col.Type == "STRING" && !col.identifies() || len(o.v.distinct) > 1 && (o.topic || o.callsOnlyDevices() || i < c && isHardID(o.v.first()) && e.returns(i))
	}
	if col.topic || col.tag || k.together || k.changes == 0 || len(col.v.distinct) < 2 || col.called() == place || col.callsOnlyDevices() && (col.Name != "name" || k.returns > 0) || s.namesNumber(c) || !slices.ContainsFunc(rest, sure) {
		return false
	}
	if names := col.v.distinct; sameStem(names[0], names[1]) && notNumber(names[0]) { // chiller1, chiller2
		return false
	}
	for i := range s.columns {
		if m := &s.columns[i]; m.Type == "DOUBLE" && !m.v.whole && !m.describes() && i != c {
			before, _ := e.jump(m, i, rest)
			if after, _ := e.jump(m, i, append(slices.Clone(rest), c)); before > leastJump && after <= before/3 {
				return false
			}
		}
	}
	return !e.sideBySide(k, rest, c) && !s.toggles(e, rest, c) && !(k.inTurn && (k.quick > 0 || k.even))
}

// countsMessages reports a key beside others that is made for each message or entry: a UUID that no later message has, or a number that
// grows with the time of the readings.
func (s *stream) countsMessages(e *evidence, keys []int, c int) bool {
	col, rest := &s.columns[c], without(keys, c)
	k := e.course(rest, c)
	if col.topic || col.callsOnlyDevices() || len(rest) == 0 || k.changes == 0 || k.together || e.twice(rest) > e.twice(keys) {
		return false
	}
	if uuid.MatchString(col.v.first()) {
		return k.returns == 0 && k.stays == 0 && e.varies(rest)
	}
	return col.identifies() && col.v.words == 0 && col.v.lo > maxPlaces*maxPlaces && k.returns == 0 && k.changes > 1 && e.rises(rest, c)
}

// rises reports numbers that never fall while the time of a row advances.
func (e *evidence) rises(keys []int, c int) bool {
	last, number := map[int]int{}, func(row int) float64 {
		f, _ := decode.Number(e.texts[c][e.codes[c][row]])
		return f
	}
	for row, device := range e.by(keys) {
		if before, ok := last[device]; ok && e.times[row].Compare(e.times[before]) != cmp.Compare(number(row), number(before)) {
			return false
		}
		last[device] = row
	}
	return true
}

// namesNumber reports a column that may say what the one value of a reading is.
func (s *stream) namesNumber(c int) bool {
	changes := func(o col) bool { return !o.key && oneValue.MatchString(lastPart(o.Name)) && len(o.v.distinct) > 1 }
	return areMeasured(s.columns[c].v.distinct) && !ways.MatchString(s.columns[c].v.first()) || s.hasValue() && slices.ContainsFunc(s.columns, changes)
}

// ownsNumbers reports a level of the topic behind which each name has its own small numbers: sensor 2 is not motor 2.
func (s *stream) ownsNumbers(e *evidence, keys []int, c int) bool {
	col := &s.columns[c]
	return col.topic && !col.v.areStates() && !slices.ContainsFunc(col.v.distinct, isID) && !areProperties(col.v.distinct) && (s.oneValueEach() || s.otherMembers(e, c)) && slices.ContainsFunc(s.inTopic(keys), func(k int) bool {
		next := &s.columns[k]
		return s.levelOf(next) == s.levelOf(col)+1 && next.v.words == 0 && next.v.hi < maxColumns && e.rows(keys) < e.rows(without(keys, c))*e.rows([]int{c})
	})
}
