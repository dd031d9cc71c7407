package keys

import (
	"cmp"
	"slices"
	"strings"

	"signalbox/edge/decode"
	"signalbox/edge/discover/internal/model"
	"signalbox/edge/discover/internal/payload"
	"signalbox/edge/discover/internal/traits"
	"signalbox/edge/discover/internal/vocab"
)

// A column may be called as a device is, or go with the measurements, and still be a state of one device. As a key it
// would leave old rows behind.

// isState reports columns whose names do not say that they tell devices apart, and whose values come as those of one
// device do.
func isState(s *model.Stream, e *model.Readings, ranks []model.Rank, keys []int, columns ...int) bool {
	weak, number, binary := false, false, false
	for _, c := range columns {
		r, v := ranks[c], s.Columns[c].Stats
		digits := s.Columns[c].Type != "STRING" || v.Quoted == v.Count-v.Nulls && !v.LooksLikeID
		if r != model.RankDevice && r != model.RankModel && (r != model.RankPart || digits) &&
			!vocab.AreMeasured(v.Distinct) {
			weak, number, binary = true, number || digits, binary ||
				(digits || v.Words == 0 && len(v.First()) < 3) && r > model.RankKind && v.Max <= 1
		}
	}
	if !weak {
		return false
	}
	if len(columns) == 1 && ranks[columns[0]] >= model.RankAnyName && tracksMeasurements(s, e, keys, columns[0]) {
		return true
	}
	switch k := e.Sequence(keys, columns...); {
	case k.Together:
		return false
	case binary && (k.Even || len(keys) > 0):
		return true // off and on
	case k.Changes == k.Pairs && k.Returns == 0: // each came once so far
		return number && k.Pairs > 2
	default:
		return k.Even && !k.InTurn ||
			number && k.Pairs > 2 && (k.Returns == 0 || !e.KeysRepeat(slices.Concat(keys, columns)))
	}
}

// withoutStates takes back keys that only their names speak for: beside the others their values come as those of one
// device do.
func withoutStates(s *model.Stream, e *model.Readings, ranks []model.Rank, keys []int) []int {
	steady := steadyKey(s, e, keys)
	for _, c := range slices.Backward(slices.Clone(keys)) {
		col, rest := &s.Columns[c], traits.Without(keys, c)
		if steady != nil && !slices.Contains(steady, c) {
			rest = steady
		}
		k := e.Sequence(rest, c)
		switch {
		case col.KeyFixed || k.Together || ownsNumbers(s, e, keys, c) ||
			e.Collisions(traits.Without(keys, c)) > e.Collisions(keys):
		case !col.InTopic && k.Changes == 0 && traits.Splits(s, e, rest, c):
			keys, ranks[c] = traits.Without(keys, c), model.RankNone
		case isTransient(s, e, traits.Without(keys, c), c):
			keys, ranks[c], col.KeyRejected = traits.Without(keys, c), model.RankNone, !col.Stats.AreStates()
		case k.Changes > 0 && comesAsState(s, e, k, rest, c, ranks[c]):
			col.KeyRejected = col.InTopic ||
				ranks[c] == model.RankDevice && (!k.Even || k.Changes == k.Pairs || traits.Identifies(col))
			keys, ranks[c] = traits.Without(keys, c), model.RankNone
		case steady != nil:
			steady = append(steady, c)
		}
	}
	return keys
}

// isTransient reports a field of the message that nothing proves to be a key, where several devices are known without
// it: a card, a phase of a program.
func isTransient(s *model.Stream, e *model.Readings, rest []int, c int) bool {
	col, k := &s.Columns[c], e.Sequence(rest, c)
	known := e.Varies(traits.InTopic(s, rest)) ||
		e.Varies(rest) && e.KeysRepeat(rest) && !e.KeysRepeat(slices.Concat(rest, []int{c})) &&
			(!e.Brief && !traits.HasDeviceOnlyName(col) || vocab.Visitor.MatchString(col.Name))
	known = known ||
		vocab.Visitor.MatchString(col.Name) &&
			slices.ContainsFunc(rest, func(i int) bool { return vocab.MachineWord.MatchString(s.Columns[i].Name) }) // also if it comes each day
	if col.InTopic || k.Together || strings.HasPrefix(col.From, "@.") && vocab.PartNumber.MatchString(col.Name) ||
		k.Changes == 0 || k.Pairs < 3 && !k.Slow || !known || vocab.AreMeasured(col.Stats.Distinct) || s.HasValue() {
		return false
	}
	switch {
	// nearly each message has another one
	case vocab.Visitor.MatchString(col.Name), !e.KeysRepeat(slices.Concat(rest, []int{c})) && traits.TopicsRepeat(s):
		return true
	case k.Returns == 0 && k.Stays > k.Changes && e.Varies(traits.InTopic(s, rest)) &&
		traits.RankByName(*col) != model.RankPart: // each stays for a while: a workpiece
		return true
	case e.SideBySide(k, rest, c),
		k.Returns > 2 && traits.ContradictionsResolved(e, s, rest, c) > 0 &&
			(k.InTurn || model.RankOf(col) == model.RankDevice): // sensors behind several gateways
		return false
	}
	return !traits.Proves(s, e, k, rest, c) && (e.Shared(rest, c) || !traits.Identifies(col))
}

// steadyKey finds the fewest keys with which each of several rows has a regular interval of its own; nil if there are
// none.
func steadyKey(s *model.Stream, e *model.Readings, keys []int) []int {
	topic := traits.InTopic(s, keys)
	sure := slices.DeleteFunc(slices.Clone(keys), func(c int) bool {
		return !s.Columns[c].InTopic && !e.Sequence(topic, c).Together
	})
	for _, c := range slices.Concat(sure[:min(1, len(sure))], keys) {
		if with := append(traits.Without(sure, c), c); e.Varies(with) && e.Sequence(with, c).Even {
			return with
		}
	}
	return nil
}

// comesAsState reports a column that changes within the rows of other keys, as a state does.
func comesAsState(s *model.Stream, e *model.Readings, k model.Sequence, rest []int, c int, r model.Rank) bool {
	col := &s.Columns[c]
	known, shared, once := e.Varies(rest), e.Shared(rest, c), k.Changes == k.Pairs && k.Returns == 0
	needless := traits.ContradictionsResolved(e, s, rest, c) == 0 // without it nothing contradicts
	idle := known && shared && needless && s.MainValue() != nil && !s.MainValue().Stats.Integers &&
		!e.SideBySide(k, rest, c)
	switch {
	case vocab.AreMeasured(col.Stats.Distinct) && !col.Stats.AreStates():
		return false
	case col.InTopic && e.Varies(traits.InTopic(s, rest)) && once && k.Slow &&
		(k.Even && k.Pairs > 5 || col.Stats.Max > payload.MaxPositions && e.Grows(rest, c, 1)) &&
		!slices.ContainsFunc(col.Stats.Distinct, payload.NotNumber): // of each request
		return true
	// of each measurement
	case col.InTopic && e.Varies(traits.InTopic(s, rest)) && once && k.Slow && !e.Brief && col.Stats.ArePerMessage():
		return true
	case col.InTopic && k.Returns == 0 && k.Stays > 2*k.Changes && len(rest) > 0 && slices.Max(rest) > c &&
		slices.ContainsFunc(s.Columns, traits.Moving): // where it drives now
		return true
	case col.InTopic:
		before := slices.DeleteFunc(traits.InTopic(s, rest), func(i int) bool {
			return i > c && !slices.ContainsFunc(s.Columns[i].Stats.Distinct, payload.NotNumber)
		}) // numbers behind it are its parts
		// under each device that the topic names
		words := e.Varies(before) && shared && !slices.ContainsFunc(col.Stats.Distinct, vocab.IsID)
		return words && !e.SideBySide(k, rest, c) && (col.Stats.AreStates() || idle && k.Returns > 1 && !traits.Regular(s))
	case known && k.Even && k.Pairs > 2: // trips of a bus, cards at a charger
		return idle || !k.InTurn && (needless || k.Returns < 2) && (!once || shared || col.Type != "STRING")
	case !known && k.Even && k.Returns == 0 && k.Stays > k.Changes && !traits.HasDeviceName(col) &&
		traits.RankByName(*col) != model.RankPart: // the workpieces of one machine
		return true
	case k.Even && !k.InTurn && needless && col.Type != "STRING" && col.Stats.Max == 1 &&
		vocab.ActuatorName.MatchString(col.Name): // off and on
		return true
	case traits.Identifies(col) || len(rest) == 0 && r == model.RankDevice || col.Type == "STRING" && once:
		return false
	case (r == model.RankDevice || col.Type == "STRING") && tracksMeasurements(s, e, rest, c) &&
		(shared || !e.KeysRepeat(slices.Concat(rest, []int{c}))):
		return true
	}
	drifts := col.Type != "STRING" && e.Filled(c) < len(e.Instants) && k.Returns < 2 // a count that is left out when it is zero
	return idle && col.Type == "STRING" && r == model.RankDevice ||
		k.Pairs > 2 && (k.Even && !k.InTurn || drifts) && (needless || k.Returns < 2)
}

// hasDeviceKey reports keys among which one names several devices. Of two that are called so, it is the one with
// fewer names: few buses pass many stops.
func hasDeviceKey(s *model.Stream, keys []int, other *model.Column) bool {
	return slices.ContainsFunc(keys, func(i int) bool {
		c := &s.Columns[i]
		named := model.RankOf(c) == model.RankDevice || model.RankOf(c) == model.RankAnyName && traits.Identifies(c)
		return len(c.Stats.Distinct) > 1 &&
			(c.InTopic ||
				named && (model.RankOf(other) != model.RankDevice || len(c.Stats.Distinct) <= len(other.Stats.Distinct)))
	})
}

// tracksMeasurements reports a column that only goes with the measurements, as a state or another measurement does.
// Where the devices are known, that does not make it a key.
func tracksMeasurements(s *model.Stream, e *model.Readings, keys []int, c int) bool {
	col, k := &s.Columns[c], e.Sequence(keys, c)
	if !hasDeviceKey(s, keys, col) || k.Pairs < 3 || k.InTurn || e.SideBySide(k, keys, c) ||
		traits.Toggles(s, e, keys, c) || vocab.AreMeasured(col.Stats.Distinct) && !col.Stats.AreStates() {
		return false
	}
	return col.Type != "STRING" || e.Shared(keys, c) && !s.HasValue()
}

// describesEvent reports a field that says what has happened to a device, or who did it, beside a key that names the
// devices for sure: no measurement contradicts itself without it, and it is not called as a part of a device is.
func describesEvent(s *model.Stream, e *model.Readings, rest []int, c int) bool {
	col, k := &s.Columns[c], e.Sequence(rest, c)
	sure := func(i int) bool {
		o := &s.Columns[i]
		byProfile := o.InTopic && s.Drafts[0].Profile != nil && k.Returns == 0 && col.Type == "STRING" &&
			!traits.Identifies(col)
		recurringID := i < c && vocab.IsHardID(o.Stats.First()) && e.Returns(i)
		return byProfile || len(o.Stats.Distinct) > 1 && (o.InTopic || traits.HasDeviceOnlyName(o) || recurringID)
	}
	notSequential := k.Together || k.Changes == 0 || len(col.Stats.Distinct) < 2
	namedAsKey := traits.RankByName(*col) == model.RankPart ||
		traits.HasDeviceOnlyName(col) && (col.Name != "name" || k.Returns > 0)
	if col.InTopic || col.Tag || notSequential || namedAsKey || traits.NamesNumber(s, c) ||
		!slices.ContainsFunc(rest, sure) {
		return false
	}
	if names := col.Stats.Distinct; vocab.SameStem(names[0], names[1]) && payload.NotNumber(names[0]) { // chiller1, chiller2
		return false
	}
	for i := range s.Columns {
		if m := &s.Columns[i]; m.Type == "DOUBLE" && !m.Stats.Integers && !traits.IsMetadata(m) && i != c {
			before, _ := e.Jump(m, i, rest)
			if after, _ := e.Jump(m, i, append(slices.Clone(rest), c)); before > model.MinJump && after <= before/3 {
				return false
			}
		}
	}
	return !e.SideBySide(k, rest, c) && !traits.Toggles(s, e, rest, c) && !(k.InTurn && (k.Quick > 0 || k.Even))
}

// countsMessages reports a key beside others that is made for each message or entry: a UUID that no later message
// has, or a number that grows with the time of the readings.
func countsMessages(s *model.Stream, e *model.Readings, keys []int, c int) bool {
	col, rest := &s.Columns[c], traits.Without(keys, c)
	k := e.Sequence(rest, c)
	if col.InTopic || traits.HasDeviceOnlyName(col) || len(rest) == 0 || k.Changes == 0 || k.Together ||
		e.Collisions(rest) > e.Collisions(keys) {
		return false
	}
	if vocab.UUID.MatchString(col.Stats.First()) {
		return k.Returns == 0 && k.Stays == 0 && e.Varies(rest)
	}
	return traits.Identifies(col) && col.Stats.Words == 0 && col.Stats.Min > payload.MaxPositions*payload.MaxPositions &&
		k.Returns == 0 && k.Changes > 1 && rises(e, rest, c)
}

// rises reports numbers that never fall while the time of a row advances.
func rises(e *model.Readings, keys []int, c int) bool {
	last, number := map[int]int{}, func(row int) float64 {
		f, _ := decode.Number(e.Texts[c][e.Codes[c][row]])
		return f
	}
	for row, device := range e.GroupBy(keys) {
		if before, ok := last[device]; ok &&
			e.Times[row].Compare(e.Times[before]) != cmp.Compare(number(row), number(before)) {
			return false
		}
		last[device] = row
	}
	return true
}

// ownsNumbers reports a level of the topic behind which each name has its own small numbers: sensor 2 is not motor 2.
func ownsNumbers(s *model.Stream, e *model.Readings, keys []int, c int) bool {
	col := &s.Columns[c]
	return col.InTopic && !col.Stats.AreStates() && !slices.ContainsFunc(col.Stats.Distinct, vocab.IsID) &&
		!vocab.AreProperties(col.Stats.Distinct) && (s.OneValueEach() || traits.OtherFields(s, e, c)) &&
		slices.ContainsFunc(traits.InTopic(s, keys), func(k int) bool {
			next := &s.Columns[k]
			return s.LevelOf(next) == s.LevelOf(col)+1 && next.Stats.Words == 0 && next.Stats.Max < vocab.MaxColumns &&
				e.GroupCount(keys) < e.GroupCount(traits.Without(keys, c))*e.GroupCount([]int{c})
		})
}
