package keys

import (
	"cmp"
	"slices"
	"strings"

	"signalbox/cmd/signalbox/discover/internal/model"
	"signalbox/cmd/signalbox/discover/internal/payload"
	"signalbox/cmd/signalbox/discover/internal/traits"
	"signalbox/cmd/signalbox/discover/internal/vocab"
	"signalbox/edge/decode"
)

// A column may be named like a device, or correlate with the measurements, and still be a state of one device. As a
// key it would leave stale rows.

// isState reports columns that are not named like keys and whose values behave like those of one device.
func isState(s *model.Stream, e *model.Readings, ranks []model.Rank, keys []int, columns ...int) bool {
	weak := false
	number := false
	binary := false
	for _, c := range columns {
		r := ranks[c]
		v := s.Columns[c].Stats
		digits := s.Columns[c].Type != "STRING" || (v.Quoted == v.Count-v.Nulls && !v.LooksLikeID)
		namedPart := r == model.RankPart && !digits
		namedAsKey := r == model.RankDevice || r == model.RankModel || namedPart
		if !namedAsKey && !vocab.AreMeasured(v.Distinct) {
			numeric := digits || (v.Words == 0 && len(v.First()) < minNameLength)
			bit := numeric && r > model.RankKind && v.Max <= 1
			weak = true
			number = number || digits
			binary = binary || bit
		}
	}
	if !weak {
		return false
	}

	if len(columns) == 1 && ranks[columns[0]] >= model.RankAnyName && tracksMeasurements(s, e, keys, columns[0]) {
		return true
	}

	switch seq := e.Sequence(keys, columns...); {
	case seq.Together:
		return false
	case binary && (seq.Even || len(keys) > 0):
		return true // the values mean off and on
	case seq.Changes == seq.Pairs && seq.Returns == 0: // each value occurred once
		return number && seq.Pairs >= minPairs
	case seq.Even && !seq.InTurn:
		return true
	case number && seq.Pairs >= minPairs:
		return seq.Returns == 0 || !e.KeysRepeat(slices.Concat(keys, columns))
	}
	return false
}

// withoutStates removes keys supported only by their names, whose values behave like states under the other keys.
func withoutStates(s *model.Stream, e *model.Readings, ranks []model.Rank, keys []int) []int {
	steady := steadyKey(s, e, keys)
	for _, c := range slices.Backward(slices.Clone(keys)) {
		col, rest := &s.Columns[c], traits.Without(keys, c)
		if steady != nil && !slices.Contains(steady, c) {
			rest = steady
		}
		seq := e.Sequence(rest, c)

		switch {
		case col.KeyFixed, seq.Together, hasOwnNumbering(s, e, keys, c):
		case e.Collisions(traits.Without(keys, c)) > e.Collisions(keys):
		case !col.InTopic && seq.Changes == 0 && traits.Splits(s, e, rest, c):
			keys = traits.Without(keys, c)
			ranks[c] = model.RankNone
		case isTransient(s, e, traits.Without(keys, c), c):
			keys = traits.Without(keys, c)
			ranks[c] = model.RankNone
			col.KeyRejected = !col.Stats.AreStates()
		case seq.Changes > 0 && behavesAsState(s, e, seq, rest, c, ranks[c]):
			likeID := !seq.Even || seq.Changes == seq.Pairs || traits.Identifies(col)
			col.KeyRejected = col.InTopic || (ranks[c] == model.RankDevice && likeID)
			keys = traits.Without(keys, c)
			ranks[c] = model.RankNone
		case steady != nil:
			steady = append(steady, c)
		}
	}

	return keys
}

// devicesKnownWithout reports whether the other keys identify the devices without column c.
func devicesKnownWithout(s *model.Stream, e *model.Readings, rest []int, c int) bool {
	visitor := vocab.Visitor.MatchString(s.Columns[c].Name)
	machine := func(i int) bool { return vocab.MachineWord.MatchString(s.Columns[i].Name) }
	switch {
	// A visitor is no key beside a machine, even if it returns every day.
	case e.Varies(traits.InTopic(s, rest)), visitor && slices.ContainsFunc(rest, machine):
		return true
	case e.Varies(rest) && e.KeysRepeat(rest) && !e.KeysRepeat(withKey(rest, c)):
		return visitor || (!e.Brief && !traits.HasDeviceOnlyName(&s.Columns[c]))
	}
	return false
}

// isTransient reports whether c is an unproven key field, such as a card or a program phase, although the devices are
// known without it.
func isTransient(s *model.Stream, e *model.Readings, rest []int, c int) bool {
	col, seq := &s.Columns[c], e.Sequence(rest, c)
	partNumber := strings.HasPrefix(col.From, "@.") && vocab.PartNumber.MatchString(col.Name)
	structural := col.InTopic || seq.Together || partNumber
	noEvidence := seq.Changes == 0 || (seq.Pairs < minPairs && !seq.Slow)
	lingers := seq.Returns == 0 && seq.Stays > seq.Changes
	likeDevice := seq.InTurn || model.RankOf(col) == model.RankDevice

	switch {
	case structural, noEvidence, !devicesKnownWithout(s, e, rest, c):
		return false
	case vocab.AreMeasured(col.Stats.Distinct), s.HasValue():
		return false
	case vocab.Visitor.MatchString(col.Name), !e.KeysRepeat(withKey(rest, c)) && traits.TopicsRepeat(s):
		return true // nearly every message has a new value
	case lingers && e.Varies(traits.InTopic(s, rest)) && traits.RankByName(*col) != model.RankPart:
		// The value lasts for a while and never returns, as that of a workpiece does.
		return true
	case e.SideBySide(seq, rest, c):
		return false
	// The values are sensors behind gateways.
	case seq.Returns > 2 && likeDevice && traits.ContradictionsResolved(e, s, rest, c) > 0:
		return false
	}

	return !traits.Proves(s, e, seq, rest, c) && (e.Shared(rest, c) || !traits.Identifies(col))
}

// steadyKey returns the fewest keys that give each of several devices a regular interval, or nil.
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

// behavesAsState reports a column that changes within the rows of other keys, as a state does.
func behavesAsState(s *model.Stream, e *model.Readings, seq model.Sequence, rest []int, c int, r model.Rank) bool {
	col := &s.Columns[c]
	known := e.Varies(rest)
	shared := e.Shared(rest, c)
	once := seq.Changes == seq.Pairs && seq.Returns == 0
	needless := traits.ContradictionsResolved(e, s, rest, c) == 0 // nothing contradicts without it
	redundant := known && shared && needless
	besideMeasurement := redundant && s.MainValue() != nil && !s.MainValue().Stats.Integers
	idle := besideMeasurement && !e.SideBySide(seq, rest, c)
	text := col.Type == "STRING"
	unproven := needless || seq.Returns < 2
	oneInterval := seq.Even && !seq.InTurn
	lingers := seq.Even && seq.Returns == 0 && seq.Stays > seq.Changes
	namedAsKey := traits.HasDeviceName(col) || traits.RankByName(*col) == model.RankPart
	onOff := !text && col.Stats.Max == 1 && vocab.ActuatorName.MatchString(col.Name)
	onlyDeviceKey := len(rest) == 0 && r == model.RankDevice
	newNames := text && once

	switch {
	case vocab.AreMeasured(col.Stats.Distinct) && !col.Stats.AreStates():
		return false
	case col.InTopic && isTransientLevel(s, e, seq, rest, c):
		return true
	case col.InTopic:
		// Numeric levels after c are its parts, so they do not count as devices.
		before := slices.DeleteFunc(traits.InTopic(s, rest), func(i int) bool {
			return i > c && !slices.ContainsFunc(s.Columns[i].Stats.Distinct, payload.NotNumber)
		})
		words := e.Varies(before) && shared && !slices.ContainsFunc(col.Stats.Distinct, vocab.IsID)
		occasional := idle && seq.Returns > 1 && !traits.Regular(s)
		likeState := col.Stats.AreStates() || occasional
		return words && likeState && !e.SideBySide(seq, rest, c)
	case known && seq.Even && seq.Pairs >= minPairs: // such as trips of a bus, or cards at a charger
		mayBeDevices := seq.InTurn || (newNames && !shared)
		return idle || (unproven && !mayBeDevices)
	case !known && lingers && !namedAsKey: // such as the workpieces of one machine
		return true
	case oneInterval && needless && onOff:
		return true
	case traits.Identifies(col), onlyDeviceKey, newNames:
		return false
	case (r == model.RankDevice || text) && tracksMeasurements(s, e, rest, c):
		if shared || !e.KeysRepeat(withKey(rest, c)) {
			return true
		}
	}

	if idle && text && r == model.RankDevice {
		return true
	}

	sparseCount := !text && !inEveryRow(e, c) && seq.Returns < 2 // a count that is omitted when zero
	likeValue := oneInterval || sparseCount
	return seq.Pairs >= minPairs && likeValue && unproven
}

// isTransientLevel reports a topic level that holds a request number, a measurement ID or a vehicle's location.
func isTransientLevel(s *model.Stream, e *model.Readings, seq model.Sequence, rest []int, c int) bool {
	const minRequests = 6
	if seq.Returns != 0 {
		return false
	}

	if v := s.Columns[c].Stats; seq.Changes == seq.Pairs && seq.Slow && e.Varies(traits.InTopic(s, rest)) {
		periodic := seq.Even && seq.Pairs >= minRequests
		counts := periodic || (v.Max > payload.MaxPositions && e.Grows(rest, c, 1))
		requestNumber := counts && !slices.ContainsFunc(v.Distinct, payload.NotNumber)
		if requestNumber || (!e.Brief && v.ArePerMessage()) {
			return true
		}
	}

	beforeDevice := len(rest) > 0 && slices.Max(rest) > c
	return seq.Stays > 2*seq.Changes && beforeDevice && slices.ContainsFunc(s.Columns, traits.Moving)
}

// hasDeviceKey reports whether one of keys identifies several devices. If other is also named like a device, the column
// with fewer values wins: few buses pass many stops.
func hasDeviceKey(s *model.Stream, keys []int, other *model.Column) bool {
	return slices.ContainsFunc(keys, func(i int) bool {
		c := &s.Columns[i]
		named := model.RankOf(c) == model.RankDevice || (model.RankOf(c) == model.RankAnyName && traits.Identifies(c))
		wins := named && (model.RankOf(other) != model.RankDevice || len(c.Stats.Distinct) <= len(other.Stats.Distinct))
		return len(c.Stats.Distinct) > 1 && (c.InTopic || wins)
	})
}

// tracksMeasurements reports a column that merely correlates with the measurements, like a state.
// Where the devices are known, that does not make it a key.
func tracksMeasurements(s *model.Stream, e *model.Readings, keys []int, c int) bool {
	col, seq := &s.Columns[c], e.Sequence(keys, c)
	if !hasDeviceKey(s, keys, col) || seq.Pairs < minPairs {
		return false
	}
	likeDevices := seq.InTurn || e.SideBySide(seq, keys, c) || traits.Toggles(s, e, keys, c)
	if likeDevices || (vocab.AreMeasured(col.Stats.Distinct) && !col.Stats.AreStates()) {
		return false
	}
	return col.Type != "STRING" || (e.Shared(keys, c) && !s.HasValue())
}

// describesEvent reports a field that says what happened to a device, or who did it, beside a certain device key. It
// resolves no contradiction and is not named like a part of a device.
func describesEvent(s *model.Stream, e *model.Readings, rest []int, c int) bool {
	col, seq := &s.Columns[c], e.Sequence(rest, c)
	newWords := seq.Returns == 0 && col.Type == "STRING" && !traits.Identifies(col)
	sure := func(i int) bool {
		o := &s.Columns[i]
		byProfile := o.InTopic && s.Drafts[0].Profile != nil && newWords
		recurringID := i < c && vocab.IsHardID(o.Stats.First()) && e.Returns(i)
		identifies := o.InTopic || traits.HasDeviceOnlyName(o) || recurringID
		return byProfile || (len(o.Stats.Distinct) > 1 && identifies)
	}

	notSequential := seq.Together || seq.Changes == 0 || len(col.Stats.Distinct) < 2
	if col.InTopic || col.Tag || notSequential {
		return false
	}

	namedAsDevice := traits.HasDeviceOnlyName(col) && (col.Name != "name" || seq.Returns > 0)
	namedAsKey := namedAsDevice || traits.RankByName(*col) == model.RankPart
	if namedAsKey || traits.NamesNumber(s, c) || !slices.ContainsFunc(rest, sure) {
		return false
	}
	// Values such as chiller1 and chiller2 are devices.
	if names := col.Stats.Distinct; vocab.SameStem(names[0], names[1]) && payload.NotNumber(names[0]) {
		return false
	}

	for i := range s.Columns {
		m := &s.Columns[i]
		if fractional := m.Type == "DOUBLE" && !m.Stats.Integers; fractional && !traits.IsMetadata(m) && i != c {
			before, _ := e.Jump(m, i, rest)
			if after, _ := e.Jump(m, i, withKey(rest, c)); before > model.MinJump && after <= before/jumpReduction {
				return false
			}
		}
	}

	polled := seq.InTurn && (seq.Quick > 0 || seq.Even)
	return !e.SideBySide(seq, rest, c) && !traits.Toggles(s, e, rest, c) && !polled
}

// isMessageCounter reports an extra key generated per message: a UUID that never recurs, or a number that grows.
func isMessageCounter(s *model.Stream, e *model.Readings, keys []int, c int) bool {
	col, rest := &s.Columns[c], traits.Without(keys, c)
	seq := e.Sequence(rest, c)
	deviceKey := col.InTopic || traits.HasDeviceOnlyName(col) || len(rest) == 0
	sequential := seq.Changes > 0 && !seq.Together
	if deviceKey || !sequential || e.Collisions(rest) > e.Collisions(keys) {
		return false
	}

	if vocab.UUID.MatchString(col.Stats.First()) {
		return seq.Returns == 0 && seq.Stays == 0 && e.Varies(rest)
	}

	large := col.Stats.Words == 0 && col.Stats.Min > payload.MaxPositions*payload.MaxPositions
	freshIDs := traits.Identifies(col) && seq.Returns == 0 && seq.Changes > 1
	return large && freshIDs && risesWithTime(e, rest, c)
}

// risesWithTime reports whether the numbers in column c grow with the time of the rows, within each device.
func risesWithTime(e *model.Readings, keys []int, c int) bool {
	last := map[int]int{}
	number := func(row int) float64 {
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

// hasOwnNumbering reports a topic level whose values each have their own numbering in the next level: sensor/2 is not
// motor/2.
func hasOwnNumbering(s *model.Stream, e *model.Readings, keys []int, c int) bool {
	col := &s.Columns[c]
	words := col.InTopic && !col.Stats.AreStates() && !slices.ContainsFunc(col.Stats.Distinct, vocab.IsID)
	if !words || vocab.AreProperties(col.Stats.Distinct) {
		return false
	}
	return (s.OneValueEach() || traits.OtherFields(s, e, c)) &&
		slices.ContainsFunc(traits.InTopic(s, keys), func(k int) bool {
			next := &s.Columns[k]
			smallNumbers := next.Stats.Words == 0 && next.Stats.Max < vocab.MaxColumns
			return s.LevelOf(next) == s.LevelOf(col)+1 && smallNumbers &&
				e.GroupCount(keys) < e.GroupCount(traits.Without(keys, c))*e.GroupCount([]int{c})
		})
}
