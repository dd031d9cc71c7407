package keys

import (
	"slices"
	"strings"

	"signalbox/cmd/signalbox/discover/internal/catalog"
	"signalbox/cmd/signalbox/discover/internal/model"
	"signalbox/cmd/signalbox/discover/internal/traits"
	"signalbox/cmd/signalbox/discover/internal/vocab"
	"signalbox/engine/column"
)

// The key is inferred from the readings. One device does not keep contradicting itself, so a column that resolves
// such contradictions belongs to the key. Column names only decide the search order.

const (
	minNameLength = 3    // shorter strings match by chance
	minPairs      = 3    // consecutive pairs of readings needed to see a pattern
	minNumericID  = 1000 // smaller numbers may be measurements
	jumpReduction = 3    // factor by which a key must reduce the jumps of a measurement
)

// chooseKeys marks the columns that identify devices.
func chooseKeys(s *model.Stream, batches []*column.Batch, log *Guesses) {
	e := s.Readings(batches)
	keys := []int{}
	settled := false // a profile has decided the key
	ranks := rankColumns(s, e)
	for i, c := range s.Columns {
		structural := c.InTopic || c.KeyFixed || strings.HasPrefix(c.From, "key(")
		if c.Key && structural {
			keys = append(keys, i)
		}
		if c.KeyFixed && !c.UserKey && !mayBeGateway(s.Drafts[0].Profile) {
			settled = settled || len(c.Stats.Distinct) > 1 || s.Drafts[0].Rows == ""
		}
	}

	rankElementFields(s, e, keys, ranks)
	if !settled || s.Drafts[0].Rows != "" {
		keys = withElementKeys(s, e, keys, ranks)
	}

	if !settled {
		// Start with the device column that most readings have, so that it wins over one that only some have.
		if i := mostFilledDeviceColumn(s, e, ranks); len(keys) == 0 && i >= 0 {
			keys = append(keys, i)
		}

		for more := true; more; {
			more = false
			for i := range s.Columns {
				if !slices.Contains(keys, i) && separatesDevices(s, e, i, ranks, keys) {
					keys = append(keys, i)
					more = true
				}
			}
		}

		// Without a log, the removal of a key could not be reported.
		if log != nil {
			keys = withoutStates(s, e, ranks, keys)
		}

		had := len(keys)
		// A second added key may make the first redundant.
		keys = resolveContradictions(s, e, keys, ranks, log)
		if log != nil && len(keys) > had+1 {
			keys = withoutStates(s, e, ranks, keys)
		}
	}

	if !settled && log != nil {
		keys = keyByInterval(s, e, keyByContinuity(s, e, withRarelySeenKeys(s, e, keys, log), log), log)
	}

	for n, k := range keys {
		keys[n] = stableKeyFor(s, e, keys, k, ranks)
	}

	for i := range s.Columns {
		c := &s.Columns[i]
		optionalLevel := c.InTopic && !c.Key && s.Drafts[0].Profile.MayKey(c.From)
		if optionalLevel && !c.Stats.NeverRepeat() && traits.ContradictionsResolved(e, s, keys, i) > 0 {
			keys = append(keys, i)
		}
	}

	if i := measurementNameColumn(s, ranks, e.Brief); i >= 0 && !settled && !slices.Contains(keys, i) {
		keys = append(keys, i)
	}
	if !settled {
		keys = pruneKeys(s, e, keys, log != nil)
	}

	named := slices.ContainsFunc(keys, func(i int) bool { return !s.Columns[i].InTopic })
	if i := elementName(s, ranks); i >= 0 && !named && !s.Columns[i].KeyRejected {
		if inEveryRow(e, i) || !slices.ContainsFunc(s.Columns, func(c model.Column) bool { return c.KeyRejected }) {
			keys = append(keys, i)
			named = true
		}
	}

	if !settled {
		keys = withCounterKeys(s, e, withSingleDeviceID(s, e, keys))
	}

	named = named || slices.ContainsFunc(keys, func(i int) bool {
		return traits.IsClass(s, e, i) || (traits.IsDoor(s, &s.Columns[i]) && !haveDuplicates(e, keys))
	})
	for i := range s.Columns {
		c := &s.Columns[i]
		needsPosition := !named || (traits.IsBareList(s) && haveDuplicates(e, keys))
		isPosition := ranks[i] == model.RankPosition && s.Drafts[0].Rows != "$" && !traits.HasRowTimes(s.Drafts[0])
		fallbackTag := len(keys) == 0 && c.Tag // if there is no key, all tags form it
		isSeriesTag := fallbackTag && (!c.Stats.AreUnits() || s.HasValue())
		isFallback := (needsPosition && isPosition) || isSeriesTag
		c.Key = slices.Contains(keys, i) || isFallback
	}
}

// mostFilledDeviceColumn returns the device column present in the most rows, or -1. On a tie the first wins, unless
// another has a clearer name.
func mostFilledDeviceColumn(s *model.Stream, e *model.Readings, ranks []model.Rank) int {
	best := -1
	most := 0
	for c, r := range ranks {
		n := e.Filled(c)
		if r != model.RankDevice {
			continue
		}
		tied := best >= 0 && n == most
		if n > most || (tied && isClearerID(&s.Columns[c], &s.Columns[best])) {
			best = c
			most = n
		}
	}
	return best
}

// isClearerID reports whether c is more clearly named as a device than other.
func isClearerID(c, other *model.Column) bool {
	if vocab.Visitor.MatchString(other.Name) && vocab.MachineWord.MatchString(c.Name) {
		return true
	}
	namedAsID := traits.HasDeviceOnlyName(c) && vocab.IDWord.MatchString(c.Name)
	return namedAsID && (!traits.HasDeviceOnlyName(other) || mayBeModel(other, c))
}

// borrowKey adds a column whose values identify the devices of another stream. It applies if the stream has no key,
// or if both columns read the same field.
func borrowKey(s *model.Stream, streams []*model.Stream) {
	for i := range s.Columns {
		c, first := &s.Columns[i], len(s.Keys()) == 0
		stringField := c.Type == "STRING" && c.From != "$" && len(c.Stats.Distinct) > 0
		if c.Key || c.KeyGuessed || !stringField {
			continue
		}

		same := func(k model.Column) bool {
			if !k.Key || (len(c.Stats.Distinct) < 2 && k.Name != c.Name) {
				return false
			}
			foreign := func(v string) bool { return len(v) < minNameLength || !slices.Contains(k.Stats.Distinct, v) }
			return k.Stats == c.Stats || (first && !slices.ContainsFunc(c.Stats.Distinct, foreign))
		}
		if slices.ContainsFunc(streams, func(o *model.Stream) bool { return slices.ContainsFunc(o.Columns, same) }) {
			c.Key = true
			c.KeyRejected = false
		}
	}
}

// measurementNameColumn returns the column that names the measurement in a generic value, or -1. It has been constant
// per device so far, but other measurements will follow.
func measurementNameColumn(s *model.Stream, ranks []model.Rank, brief bool) int {
	if len(s.Drafts) != 1 ||
		!slices.ContainsFunc(s.Measurements(), func(c *model.Column) bool {
			return vocab.GenericValue.MatchString(c.Name)
		}) {
		return -1
	}

	for i, c := range s.Columns {
		mayName := (ranks[i] == model.RankKind || c.Name == "name") && c.Type == "STRING"
		mayVary := brief && ranks[i] == model.RankKind && !vocab.UnitName.MatchString(c.Name)
		if !mayName || (len(c.Stats.Distinct) != 1 && !mayVary) {
			continue
		}

		inTopic := strings.Contains(strings.ToLower(s.Drafts[0].Samples[0].Topic),
			strings.ToLower(vocab.LastPart(c.Stats.Distinct[0])))
		if !inTopic && slices.ContainsFunc(c.Stats.Distinct, func(what string) bool {
			return vocab.HasMeasurement(what) || vocab.QuantitySuffix.MatchString("_"+what)
		}) {
			return i
		}
	}
	return -1
}

// isTopicConstant reports a constant field that only some of several single-value topics have.
func isTopicConstant(s *model.Stream, c *model.Column) bool {
	if len(s.Drafts) < 2 || len(c.Stats.Distinct) != 1 {
		return false
	}
	return slices.ContainsFunc(s.Drafts, func(t *model.Draft) bool {
		return t.Rows == "" && !slices.ContainsFunc(t.Columns, func(o model.Column) bool { return o.Name == c.Name })
	}) && !slices.ContainsFunc(s.Drafts, func(t *model.Draft) bool { return !t.IsSingleValue() })
}

// elementName returns the column that names the elements of a list, even if the list has only one, or -1.
func elementName(s *model.Stream, ranks []model.Rank) int {
	part := -1
	for i, r := range ranks {
		switch c := &s.Columns[i]; {
		case !strings.HasPrefix(c.From, "@.") ||
			!slices.ContainsFunc(s.Drafts, func(t *model.Draft) bool { return len(t.Rows) > 1 }):
		case r == model.RankDevice || (c.From == "@.number" && c.Stats.Repeats):
			return i
		case r == model.RankPart && part < 0:
			constantWord := c.Stats.Words > 0 && len(c.Stats.Distinct) == 1
			if constantWord && !s.Drafts[0].Several && !traits.HasRowTimes(s.Drafts[0]) {
				part = i
			}
		}
	}
	return part
}

// demoteCounts clears the rank of numeric columns that are named after devices, if there are several. They are counts,
// as in {"car":41,"truck":7}.
func demoteCounts(s *model.Stream, ranks []model.Rank) {
	var counts []int
	for i, c := range s.Columns {
		found := c.Key && c.Type == "BIGINT" && !vocab.KindName.MatchString(c.Name) // chosen in the previous round
		deviceNumber := ranks[i] == model.RankDevice && !c.InTopic && c.Type != "STRING"
		namedAsID := vocab.IDWord.MatchString(c.Name) || strings.HasSuffix(c.Name, "id")
		if deviceNumber && !found && !namedAsID {
			counts = append(counts, i)
		}
	}

	for _, i := range counts {
		if len(counts) > 1 {
			ranks[i] = model.RankNone
		}
	}
}

// demoteMessageIDs clears the rank of IDs that never recur while those of another column do.
func demoteMessageIDs(s *model.Stream, e *model.Readings, ranks []model.Rank) {
	var transient []int
	for i, r := range ranks {
		if r == model.RankDevice && len(s.Columns[i].Stats.Distinct) > 2 && !e.Returns(i) {
			transient = append(transient, i)
		}
	}

	for i, r := range ranks {
		namesDevice := r == model.RankDevice || (s.Columns[i].InTopic && s.Columns[i].Key)
		if namesDevice && e.Returns(i) {
			for _, k := range transient {
				ranks[k] = model.RankNone
			}
			return
		}
	}
}

// withElementKeys adds the keys that identify list elements. Position is the last resort, because order may change.
func withElementKeys(s *model.Stream, e *model.Readings, keys []int, ranks []model.Rank) []int {
	// Words such as grid_on and grid_off are not states if each list has both.
	for i, c := range s.Columns {
		if ranks[i] != model.RankNone || c.Stats.Words != c.Stats.Count || !vocab.KindWord.MatchString(c.Name) {
			continue
		}
		if haveDuplicates(e, keys) && !haveDuplicates(e, withKey(keys, i)) && stableInLists(e, keys, i) {
			ranks[i] = model.RankKind
		}
	}

	for e.Collisions(keys) > 0 && len(keys) < maxKeyColumns {
		best := -1
		least := e.Collisions(keys)
		for want := model.RankDevice; want <= model.RankPosition; want++ {
			for i := range s.Columns {
				if ranks[i] != want {
					continue
				}
				n := e.Collisions(withKey(keys, i))
				tied := best >= 0 && ranks[best] == want && n == least
				clearer := tied && isListIndex(&s.Columns[best]) && traits.HasDeviceOnlyName(&s.Columns[i])
				if (n < least || clearer) && mayNameElements(s, e, keys, i, want) {
					best = i
					least = n
				}
			}
			if best >= 0 && (least == 0 || want >= model.RankKind) {
				break
			}
		}

		if best < 0 {
			break
		}

		if ranks[best] == model.RankPosition {
			best = ordinalColumn(s, e, best)
		}
		keys = append(keys, best)
	}
	return keys
}

// ordinalColumn returns a field that runs 1, 2, 3 in each list, or else the position column. Unlike the position, the
// field stays correct when an element is missing.
func ordinalColumn(s *model.Stream, e *model.Readings, place int) int {
	const minElements = 3
	for i, c := range s.Columns {
		first := e.Numbers[i][0] - e.Numbers[place][0]
		recurringIntegers := c.Stats.Integers && c.Stats.Repeats && c.Stats.Words == 0
		candidate := strings.HasPrefix(c.From, "@.") && recurringIntegers && len(e.Texts[place]) > minElements
		fromStart := first == 0 || first == 1
		runs := candidate && fromStart && inEveryRow(e, i)
		for row := 0; runs && row < len(e.Instants); row++ {
			runs = e.Numbers[i][row]-e.Numbers[place][row] == first
		}
		if runs {
			return i
		}
	}
	return place
}

// isListIndex reports an ID that only numbers the elements of a list: 0, 1, 2.
func isListIndex(c *model.Column) bool {
	return traits.MayBeMessageID(c) && c.Stats.Min == 0 && int(c.Stats.Max) == len(c.Stats.Distinct)-1
}

// mayNameElements reports whether column c may identify list elements. A string may, and so may numbers that are the
// same in each list. Other numbers are readings.
func mayNameElements(s *model.Stream, e *model.Readings, keys []int, c int, r model.Rank) bool {
	switch col := &s.Columns[c]; {
	case col.Type == "STRING", r == model.RankPosition, changesListPosition(s, e, keys, c):
		return true
	case r == model.RankAnyName:
		unique := stableInLists(e, keys, c) && !haveDuplicates(e, withKey(keys, c))
		if !unique || vocab.IsKnownWord(vocab.LastPart(col.Name)) {
			return false
		}
		quotedName := vocab.OwnNameTerm.MatchString(col.Name) && col.Stats.Quoted == col.Stats.Count
		namedAsID := vocab.OwnPlace.MatchString(col.From) || vocab.IDWord.MatchString(col.Name) || quotedName
		mayBeReading := traits.MayMeasure(col) && col.Stats.Max < minNumericID
		return namedAsID || !mayBeReading
	default:
		return stableInLists(e, keys, c) || vocab.IDWord.MatchString(col.Name)
	}
}

// separatesDevices reports a column whose name and values say that it tells devices apart.
func separatesDevices(s *model.Stream, e *model.Readings, c int, ranks []model.Rank, keys []int) bool {
	col := &s.Columns[c]
	r := ranks[c]
	// In Modbus, server_id identifies a device and not a relay.
	relay := vocab.RelayName.MatchString(vocab.Snake(col.Name)) && col.From != "@.server_id"
	if len(keys) == 0 {
		return r == model.RankDevice
	}

	pairs, changed := e.Changes(c, keys)
	again, _ := e.Changes(c, withKey(keys, c))
	alternates := changed > 1 && changed*2 >= pairs && again > 0
	if col.Tag && alternates && r != model.RankNone { // line protocol tags identify a series
		return true
	}

	switch r {
	case model.RankModel:
		return changed > 0
	case model.RankDevice:
		return !relay && (changed > 0 || identifiesSender(s, c, keys))
	case model.RankKind:
		// Such a column names the measurement in a generic value.
		alwaysChanges := changed == pairs && col.Type == "STRING"
		return alwaysChanges && s.HasValue() && e.Sequence(keys, c).InTurn
	case model.RankPart:
		onOff := vocab.ActuatorName.MatchString(col.Name) && col.Stats.Words == 0 && col.Stats.Max == 1
		deviceSwitch := onOff && e.Varies(keys) && s.MainValue() != nil
		if deviceSwitch && traits.ContradictionsResolved(e, s, keys, c) == 0 {
			return false
		}
		if changed*2 < pairs || changed == 0 {
			return false
		}
		supported := again > 0 || (pairs < minPairs && traits.ContradictionsResolved(e, s, keys, c) > 0)
		return supported && !isState(s, e, ranks, keys, c)
	}
	return false
}

// identifiesSender reports a device ID outside a list that no key covers yet. Other devices will send such lists too.
func identifiesSender(s *model.Stream, c int, keys []int) bool {
	outer := func(i int) bool {
		return strings.HasPrefix(s.Columns[i].From, "$.") || strings.HasPrefix(s.Columns[i].From, "@^")
	}
	return vocab.IDWord.MatchString(s.Columns[c].Name) && outer(c) && !slices.ContainsFunc(keys, func(k int) bool {
		return s.Columns[k].InTopic || outer(k) || !strings.HasPrefix(s.Columns[k].From, "@.")
	})
}

// sideBySideWeight favours a column whose values coexist over one that merely correlates with it.
const sideBySideWeight = 4

// resolveContradictions adds the keys that resolve the remaining contradictions. A key supported only by its values
// is logged as a guess.
func resolveContradictions(s *model.Stream, e *model.Readings, keys []int, ranks []model.Rank, log *Guesses) []int {
	var refused []int
	last := model.RankAnyName
	// Without a log, a guess could not be reported, so weakly named columns are not tried.
	if log == nil {
		last = model.RankKind
	}

	for range s.Columns {
		best := -1
		most := 0.0
		for want := model.RankDevice; want <= last && best < 0; want++ {
			for i := range s.Columns {
				candidate := ranks[i] == want && len(s.Columns[i].Stats.Distinct) > 1
				decided := slices.Contains(keys, i) || slices.Contains(refused, i)
				if !candidate || decided || isState(s, e, ranks, keys, i) {
					continue
				}

				gain := traits.ContradictionsResolved(e, s, keys, i)
				// Prefer strings, then the column with fewer distinct numbers.
				if want == model.RankAnyName && s.Columns[i].Type != "STRING" {
					gain /= float64(len(s.Columns[i].Stats.Distinct))
				}
				if want == model.RankAnyName && e.SideBySide(e.Sequence(keys, i), keys, i) {
					gain *= sideBySideWeight
					if !e.Varies(keys) && traits.Identifies(&s.Columns[i]) {
						gain += model.MinJump
					}
				}

				if gain > most {
					best = i
					most = gain
				}
			}
		}

		unsure := best < 0 || ranks[best] == model.RankAnyName
		if best < 0 {
			denied := func(i int) bool { return ranks[i] == model.RankAnyName && !confirmKey(s, e, i, keys, log) }
			if more := keyPair(s, e, keys, ranks, last); len(more) > 0 && !slices.ContainsFunc(more, denied) {
				return append(keys, more...)
			}

			if log == nil {
				return keys
			}

			best = alternatingColumn(s, e, keys, ranks, refused)
			if best < 0 {
				best = traits.ExplainingColumn(s, e, keys, refused, true)
			}
			if best < 0 {
				more := eventKeys(s, e, keys, ranks)
				if len(more) == 0 || slices.ContainsFunc(more, denied) {
					return keys
				}
				keys = append(keys, more...)
				continue
			}
		}

		transient := func() bool { return isTransient(s, e, keys, best) || (unsure && describesEvent(s, e, keys, best)) }
		if log != nil && transient() {
			refused = append(refused, best)
			ranks[best] = model.RankNone
			s.Columns[best].KeyRejected = !s.Columns[best].Stats.AreStates()
		} else if unsure && !confirmKey(s, e, best, keys, log) {
			refused = append(refused, best)
		} else {
			keys = append(keys, best)
		}
	}
	return keys
}

// holdsIDs reports a column whose values look like IDs although its rank does not say so.
func holdsIDs(s *model.Stream, c *model.Column, r model.Rank) bool {
	switch v := c.Stats; r {
	case model.RankAnyName:
		discrete := c.Type == "STRING" || (v.Integers && v.Max > 1)
		return discrete && v.AreIDs()
	case model.RankKind, model.RankPart:
		textIDs := c.Type == "STRING" && v.Words > 0 && v.AreIDs()
		return textIDs && !v.AreStates() && s.MainValue() != nil
	}
	return false
}

// alternatingColumn returns a column whose IDs alternate while the measurements hardly differ, or a numeric column
// that resolves contradictions although it is named like a value. It returns -1 if there is none.
func alternatingColumn(s *model.Stream, e *model.Readings, keys []int, ranks []model.Rank, refused []int) int {
	for i, r := range ranks {
		if slices.Contains(keys, i) || slices.Contains(refused, i) {
			continue
		}

		candidate := holdsIDs(s, &s.Columns[i], r) && e.KeysRepeat(withKey(keys, i))
		if !candidate && r == model.RankUnlikely {
			candidate = !hasDeviceKey(s, keys, &s.Columns[i]) && traits.ContradictionsResolved(e, s, keys, i) != 0
		}
		if !candidate || isState(s, e, ranks, keys, i) {
			continue
		}

		pairs, changed := e.Changes(i, keys)
		again, _ := e.Changes(i, withKey(keys, i))
		if changed*2 >= pairs && changed > 1 && again > 0 {
			return i
		}
	}
	return -1
}

// keyPair finds two columns that resolve contradictions only together, such as a lift's number and its building.
func keyPair(s *model.Stream, e *model.Readings, keys []int, ranks []model.Rank, last model.Rank) (best []int) {
	if slices.ContainsFunc(keys, func(k int) bool { return !s.Columns[k].InTopic }) {
		return nil
	}

	var list []int
	for i, r := range ranks {
		candidate := r != model.RankNone && r <= last && !slices.Contains(keys, i)
		if candidate && len(s.Columns[i].Stats.Distinct) > 1 && len(list) < model.MaxPaired {
			list = append(list, i)
		}
	}

	most := 0.0
	for n, i := range list {
		for _, j := range list[:n] {
			if gain := traits.ContradictionsResolved(e, s, keys, j, i); gain > most && !isState(s, e, ranks, keys, i, j) {
				best = []int{j, i}
				most = gain
			}
		}
	}
	return best
}

// LacksParentKey reports a draft of list rows that does not yet read a key column of its parent's stream.
func LacksParentKey(t *model.Draft, streams []*model.Stream) bool {
	p := t.Parent
	at := slices.IndexFunc(streams, func(s *model.Stream) bool { return slices.Contains(s.Drafts, p) })
	return at >= 0 && slices.ContainsFunc(p.Sources, func(s model.Candidate) bool {
		from := t.PathToParent(s)
		return from != "" && !slices.ContainsFunc(t.MappedColumns(), func(c model.Column) bool { return c.From == from }) &&
			slices.ContainsFunc(streams[at].Columns, func(c model.Column) bool {
				return c.Key && c.From == s.From && len(c.Stats.Distinct) > 1
			})
	})
}

// maxKeyColumns is the largest number of key columns that withElementKeys chooses.
const maxKeyColumns = 8

// withCounterKeys adds the vehicle, door and class to a passenger counter's key, unless it covers them already. More
// doors and classes may appear later.
func withCounterKeys(s *model.Stream, e *model.Readings, keys []int) []int {
	keys = slices.DeleteFunc(keys, func(k int) bool { return traits.IsStop(s, &s.Columns[k]) })
	for i := range s.Columns {
		c := &s.Columns[i]
		if !slices.Contains(keys, i) && isCounterKey(s, e, keys, i) {
			keys = append(keys, i)
			c.KeyRejected = false
			if named := slices.DeleteFunc(slices.Clone(keys), func(k int) bool {
				return e.IsPosition[k]
			}); e.Collisions(named) == 0 {
				keys = named
			}
		}
	}
	return keys
}

func isCounterKey(s *model.Stream, e *model.Readings, keys []int, i int) bool {
	c := &s.Columns[i]
	door := func(k int) bool { return vocab.DoorName.MatchString(s.Columns[k].Name) }
	firstDoor := traits.IsDoor(s, c) && inEveryRow(e, i) && !slices.ContainsFunc(keys, door)
	vehicle := traits.IsVehicle(s, c) && e.GroupCount(withKey(keys, i)) > e.GroupCount(keys)
	return traits.IsClass(s, e, i) || firstDoor || vehicle
}

// mayBeGateway reports a profile whose device may be a gateway for several devices.
func mayBeGateway(d *catalog.TopicProfile) bool { return d != nil && strings.HasSuffix(d.Key, "?") }

// eventKeys finds one or two columns that identify devices that report only on change.
func eventKeys(s *model.Stream, e *model.Readings, keys []int, ranks []model.Rank) []int {
	list := traits.Unsettled(s, e, keys, func(i int) model.Rank { return ranks[i] })
	for _, i := range list {
		if traits.Toggles(s, e, keys, i) || namesEventSource(s, e, keys, i, ranks[i]) {
			return []int{i}
		}
	}

	for n, i := range list {
		for _, j := range list[:n] {
			if traits.Toggles(s, e, keys, j, i) {
				return []int{j, i}
			}
		}
	}
	return nil
}

// namesEventSource reports a column whose name and values identify the source of an event.
func namesEventSource(s *model.Stream, e *model.Readings, keys []int, i int, r model.Rank) bool {
	c, seq := &s.Columns[i], e.Sequence(keys, i)
	numberedActuator := vocab.ActuatorName.MatchString(c.Name) && c.Stats.Integers && c.Stats.Max > 1
	polled := seq.Quick*2 >= seq.Changes || (seq.InTurn && len(c.Stats.Distinct) > 2)
	switch {
	case numberedActuator && polled && len(s.Measurements()) > 1: // such as the valves of an irrigation system
		return true
	case r == model.RankAnyName: // such as the ID of the sender
		return !e.Varies(keys) && strings.HasSuffix(c.Name, "id") && vocab.IsHardID(c.Stats.Distinct[0])
	case r == model.RankPart: // such as line 2
		return c.Type != "STRING" || (!e.Varies(keys) && vocab.IDWord.MatchString(c.Name))
	}
	return r == model.RankKind && c.Type == "STRING" && s.HasValue() // the measurement name
}

// haveDuplicates reports two rows with the same message, time and key, even if their values are equal.
func haveDuplicates(e *model.Readings, keys []int) bool {
	seen := map[[2]int]bool{}
	for row, device := range e.GroupBy(keys) {
		place := [2]int{device, e.Instants[row]}
		if seen[place] {
			return true
		}
		seen[place] = true
	}
	return false
}

// stableInLists reports whether column c has the same values in each list of a device, as names do.
func stableInLists(e *model.Readings, keys []int, c int) bool {
	longest := map[int]int{}
	lists := map[[2]int]int{}
	names := map[[2]int]bool{}
	for row, device := range e.GroupBy(keys) {
		list := [2]int{device, e.Message(row)}
		lists[list]++
		longest[device], names[[2]int{device, e.Codes[c][row]}] = max(longest[device], lists[list]), true
	}

	room := 0
	for _, n := range longest {
		room += n
	}
	return len(names) <= room
}
