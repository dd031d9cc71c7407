package keys

import (
	"slices"
	"strings"

	"signalbox/edge/discover/internal/catalog"
	"signalbox/edge/discover/internal/model"
	"signalbox/edge/discover/internal/traits"
	"signalbox/edge/discover/internal/vocab"
	"signalbox/engine/column"
)

// Which columns tell the devices of a stream apart is found in its readings. One device does not contradict itself
// again and again: where readings do, the column that ends it is a part of the key. Names only say where to look
// first.

// chooseKeys finds the columns that tell devices apart.
func chooseKeys(s *model.Stream, batches []*column.Batch, log *Guesses) {
	e, keys, ranks := s.Readings(batches), []int{}, make([]model.Rank, len(s.Columns))
	settled := false // by a profile
	inTopic := slices.ContainsFunc(s.Columns, func(c model.Column) bool { return c.Key && c.InTopic })
	for i := range s.Columns {
		c := &s.Columns[i]
		ranks[i] = rankInStream(s, e, i)
		switch few := e.Filled(i)*2 < len(e.Instants); { // most readings would have no name
		case c.InTopic:
		case few && ranks[i] == model.RankDevice && vocab.IDWord.MatchString(c.Name) && len(c.Stats.Distinct) > 1:
			ranks[i] = model.RankUnlikely
		case few || ofOneTopic(s, c),
			ranks[i] > model.RankKind && ranks[i] != model.RankPosition && len(c.Stats.Distinct) == 1:
			ranks[i] = model.RankNone
		}
		namedAsMachine := c.Type == "STRING" && vocab.MachineWord.MatchString(vocab.Snake(c.Name))
		if ranks[i] == model.RankAnyName && !inTopic && namedAsMachine &&
			(vocab.IsID(c.Stats.Distinct[0]) || e.Sequence(nil, i).InTurn ||
				e.Returns(i) && s.MainValue() == nil && !vocab.ActuatorName.MatchString(c.Name)) {
			ranks[i] = model.RankDevice
		}
		if ranks[i] == model.RankDevice && inTopic && vocab.SenderTerm.MatchString(c.Name) &&
			!(e.Returns(i) && strings.HasSuffix(c.From, ".id")) { // of the message, then
			ranks[i] = model.RankNone
		}
		if c.Key && (c.InTopic || c.KeyFixed || strings.HasPrefix(c.From, "key(")) {
			keys = append(keys, i)
		}
		keyedByProfile := c.KeyFixed && !c.UserKey && !isOpen(s.Drafts[0].Profile)
		settled = settled || keyedByProfile && (len(c.Stats.Distinct) > 1 || s.Drafts[0].Rows == "")
	}
	withoutCounts(s, ranks)
	withoutPassing(s, e, ranks)
	for i := range s.Columns { // doors: [{door: 1}, {door: 2}]
		if place, ok := strings.CutPrefix(s.Columns[i].From, "@."); ok &&
			strings.HasSuffix(s.Drafts[0].Rows, "."+place+"s") && !vocab.HasMeasurement(place) &&
			!vocab.GenericValue.MatchString(place) {
			if ranks[i] = model.RankDevice; haveDuplicates(e, append(slices.Clone(keys), i)) &&
				s.Columns[i].Stats.Max <= 1 && s.Columns[i].Stats.Words == 0 { // inputs: [{input: 0}, {input: 0}]
				ranks[i] = model.RankNone
			}
		}
	}
	if !settled || s.Drafts[0].Rows != "" {
		keys = nameElements(s, e, keys, ranks)
	}
	if !settled {
		if i := mostFilledDeviceColumn(s, e, ranks); len(keys) == 0 && i >= 0 { // before one that only some readings have
			keys = append(keys, i)
		}
		for more := true; more; {
			more = false
			for i := range s.Columns {
				if !slices.Contains(keys, i) && separatesDevices(s, e, i, ranks, keys) {
					keys, more = append(keys, i), true
				}
			}
		}
		if log != nil { // else nobody would hear of a key that is taken back
			keys = withoutStates(s, e, ranks, keys)
		}
		had := len(keys)
		// the second one may make the first needless
		if keys = endContradictions(s, e, keys, ranks, log); log != nil && len(keys) > had+1 {
			keys = withoutStates(s, e, ranks, keys)
		}
	}
	if !settled && log != nil {
		keys = keyByInterval(s, e, keyByContinuity(s, e, keyOfSingleMessages(s, e, keys, log), log), log)
	}
	for n, k := range keys {
		keys[n] = stableKeyFor(s, e, keys, k, ranks)
	}
	for i := range s.Columns {
		if c := &s.Columns[i]; c.InTopic && !c.Key && s.Drafts[0].Profile.MayKey(c.From) && !c.Stats.NeverRepeat() &&
			traits.ContradictionsResolved(e, s, keys, i) > 0 {
			keys = append(keys, i)
		}
	}
	if i := nameOfValue(s, ranks, e.Brief); i >= 0 && !settled && !slices.Contains(keys, i) {
		keys = append(keys, i)
	}
	if !settled {
		keys = withoutNeedless(s, e, keys, log != nil)
	}
	named := slices.ContainsFunc(keys, func(i int) bool { return !s.Columns[i].InTopic })
	if i := elementName(s, ranks); i >= 0 && !named && !s.Columns[i].KeyRejected &&
		(e.Filled(i) == len(e.Instants) ||
			!slices.ContainsFunc(s.Columns, func(c model.Column) bool { return c.KeyRejected })) {
		keys, named = append(keys, i), true
	}
	if !settled {
		keys = withCounted(s, e, withFirst(s, e, keys))
	}
	named = named || slices.ContainsFunc(keys, func(i int) bool {
		return traits.IsClass(s, e, i) || traits.IsDoor(s, &s.Columns[i]) && !haveDuplicates(e, keys)
	})
	for i := range s.Columns {
		c := &s.Columns[i]
		needsPosition := !named || traits.IsBareList(s) && haveDuplicates(e, keys)
		isPosition := ranks[i] == model.RankPosition && s.Drafts[0].Rows != "$" && !traits.HasRowTimes(s.Drafts[0])
		isSeriesTag := len(keys) == 0 && c.Tag && (!c.Stats.AreUnits() || s.HasValue()) // without a key, all tags form it
		c.Key = slices.Contains(keys, i) || needsPosition && isPosition || isSeriesTag
	}
}

// mostFilledDeviceColumn is the device column that the most rows have: the first one, unless another is named as only
// devices are. -1 if there is none.
func mostFilledDeviceColumn(s *model.Stream, e *model.Readings, ranks []model.Rank) int {
	best, most := -1, 0
	for c, r := range ranks {
		n := e.Filled(c)
		machineOverVisitor := best >= 0 && vocab.Visitor.MatchString(s.Columns[best].Name) &&
			vocab.MachineWord.MatchString(s.Columns[c].Name)
		clearerID := best >= 0 && traits.HasDeviceOnlyName(&s.Columns[c]) && vocab.IDWord.MatchString(s.Columns[c].Name) &&
			(!traits.HasDeviceOnlyName(&s.Columns[best]) || mayBeModel(&s.Columns[best], &s.Columns[c]))
		if r == model.RankDevice && (n > most || n == most && machineOverVisitor || n == most && clearerID) {
			best, most = c, n
		}
	}
	return best
}

// borrowKey takes a column for a key because its names tell the devices of another stream apart: where there is no
// key, or where it is the same value of the message.
func borrowKey(s *model.Stream, streams []*model.Stream) {
	for i := range s.Columns {
		c, first := &s.Columns[i], len(s.Keys()) == 0
		if c.Key || c.KeyGuessed || c.Type != "STRING" || c.From == "$" || len(c.Stats.Distinct) == 0 {
			continue
		}
		same := func(k model.Column) bool {
			foreign := func(name string) bool { return len(name) < 3 || !slices.Contains(k.Stats.Distinct, name) }
			return k.Key && (len(c.Stats.Distinct) > 1 || k.Name == c.Name) &&
				(k.Stats == c.Stats || first && !slices.ContainsFunc(c.Stats.Distinct, foreign))
		}
		if slices.ContainsFunc(streams, func(o *model.Stream) bool { return slices.ContainsFunc(o.Columns, same) }) {
			c.Key, c.KeyRejected = true, false
		}
	}
}

// nameOfValue finds what says which measurement the one value of a reading is. It has been the same for each device
// so far, and others will come. -1 if there is none.
func nameOfValue(s *model.Stream, ranks []model.Rank, brief bool) int {
	if len(s.Drafts) != 1 ||
		!slices.ContainsFunc(s.Measurements(), func(c *model.Column) bool {
			return vocab.GenericValue.MatchString(c.Name)
		}) {
		return -1
	}
	for i, c := range s.Columns {
		if ranks[i] != model.RankKind && c.Name != "name" || c.Type != "STRING" ||
			len(c.Stats.Distinct) != 1 && (!brief || ranks[i] != model.RankKind || vocab.UnitName.MatchString(c.Name)) {
			continue
		}
		said := strings.Contains(strings.ToLower(s.Drafts[0].Samples[0].Topic),
			strings.ToLower(vocab.LastPart(c.Stats.Distinct[0])))
		if !said && slices.ContainsFunc(c.Stats.Distinct, func(what string) bool {
			return vocab.HasMeasurement(what) || vocab.QuantitySuffix.MatchString("_"+what)
		}) {
			return i
		}
	}
	return -1
}

// ofOneTopic reports what only one of several topics with a value each says beside it, and always in the same way.
func ofOneTopic(s *model.Stream, c *model.Column) bool {
	return len(s.Drafts) > 1 && len(c.Stats.Distinct) == 1 && slices.ContainsFunc(s.Drafts, func(t *model.Draft) bool {
		return t.Rows == "" && !slices.ContainsFunc(t.Columns, func(o model.Column) bool { return o.Name == c.Name })
	}) && !slices.ContainsFunc(s.Drafts, func(t *model.Draft) bool { return !t.IsSingleValue() })
}

// elementName finds the column that names the elements of a list, also of one that has had one element so far; -1 if
// there is none.
func elementName(s *model.Stream, ranks []model.Rank) int {
	room := -1
	for i, r := range ranks {
		switch c := &s.Columns[i]; {
		case !strings.HasPrefix(c.From, "@.") ||
			!slices.ContainsFunc(s.Drafts, func(t *model.Draft) bool { return len(t.Rows) > 1 }):
		case r == model.RankDevice || c.From == "@.number" && c.Stats.Repeats:
			return i
		case r == model.RankPart && room < 0 && c.Stats.Words > 0 && len(c.Stats.Distinct) == 1 && !s.Drafts[0].Several &&
			!traits.HasRowTimes(s.Drafts[0]):
			room = i
		}
	}
	return room
}

// withoutCounts takes back the rank of numbers that are named as devices are, when there are several:
// {"car":41,"truck":7} counts them.
func withoutCounts(s *model.Stream, ranks []model.Rank) {
	var counts []int
	for i, c := range s.Columns {
		found := c.Key && c.Type == "BIGINT" && !vocab.KindName.MatchString(c.Name) // a key already, since the last try
		if ranks[i] == model.RankDevice && !c.InTopic && c.Type != "STRING" && !found &&
			!vocab.IDWord.MatchString(c.Name) && !strings.HasSuffix(c.Name, "id") {
			counts = append(counts, i)
		}
	}
	for _, i := range counts {
		if len(counts) > 1 {
			ranks[i] = model.RankNone
		}
	}
}

// withoutPassing takes back the rank of names that pass by while those of other columns come again: numbers of
// messages.
func withoutPassing(s *model.Stream, e *model.Readings, ranks []model.Rank) {
	var passing []int
	for i, r := range ranks {
		if r == model.RankDevice && len(s.Columns[i].Stats.Distinct) > 2 && !e.Returns(i) {
			passing = append(passing, i)
		}
	}
	for i, r := range ranks {
		if (r == model.RankDevice || s.Columns[i].InTopic && s.Columns[i].Key) && e.Returns(i) {
			for _, k := range passing {
				ranks[k] = model.RankNone
			}
			return
		}
	}
}

// nameElements finds what names the elements of a list. Their place is the last resort: others may stand there next
// time.
func nameElements(s *model.Stream, e *model.Readings, keys []int, ranks []model.Rank) []int {
	for i, c := range s.Columns { // grid_on and grid_off are no states, if each list has both
		if with := append(slices.Clone(keys), i); ranks[i] == model.RankNone && c.Stats.Words == c.Stats.Count &&
			vocab.KindWord.MatchString(c.Name) && haveDuplicates(e, keys) && !haveDuplicates(e, with) &&
			stableInLists(e, keys, i) {
			ranks[i] = model.RankKind
		}
	}
	for e.Collisions(keys) > 0 && len(keys) < maxKeyColumns {
		best, least := -1, e.Collisions(keys)
		for want := model.RankDevice; want <= model.RankPosition; want++ {
			for i := range s.Columns {
				with := append(slices.Clone(keys), i)
				n := e.Collisions(with)
				if surer := best >= 0 && ranks[best] == want && n == least && isPlace(&s.Columns[best]) &&
					traits.HasDeviceOnlyName(&s.Columns[i]); ranks[i] == want && (n < least || surer) &&
					mayNameElements(s, e, keys, i, want) {
					best, least = i, n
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
			best = numbersPlaces(s, e, best)
		}
		keys = append(keys, best)
	}
	return keys
}

// numbersPlaces is a field that runs 1, 2, 3 in each list, whatever it is called, or else the place itself. The field
// stays right when an element is missing.
func numbersPlaces(s *model.Stream, e *model.Readings, place int) int {
	for i, c := range s.Columns {
		first := e.Numbers[i][0] - e.Numbers[place][0]
		runs := strings.HasPrefix(c.From, "@.") && c.Stats.Integers && c.Stats.Repeats && c.Stats.Words == 0 &&
			len(e.Texts[place]) > 3 && e.Filled(i) == len(e.Instants) && (first == 0 || first == 1)
		for row := 0; runs && row < len(e.Instants); row++ {
			runs = e.Numbers[i][row]-e.Numbers[place][row] == first
		}
		if runs {
			return i
		}
	}
	return place
}

// isPlace reports an id that only counts the elements of a list: 0, 1, 2.
func isPlace(c *model.Column) bool {
	return traits.MayBeMessageID(c) && c.Stats.Min == 0 && int(c.Stats.Max) == len(c.Stats.Distinct)-1
}

// mayNameElements reports a string, or numbers that are the same in each list: others are readings.
func mayNameElements(s *model.Stream, e *model.Readings, keys []int, c int, r model.Rank) bool {
	switch col := &s.Columns[c]; {
	case col.Type == "STRING", r == model.RankPosition, movesInLists(s, e, keys, c):
		return true
	case r == model.RankAnyName:
		return stableInLists(e, keys, c) && !haveDuplicates(e, append(slices.Clone(keys), c)) &&
			!vocab.IsKnownWord(vocab.LastPart(col.Name)) &&
			!(traits.MayMeasure(col) && !vocab.OwnPlace.MatchString(col.From) && !vocab.IDWord.MatchString(col.Name) &&
				col.Stats.Max < 1000 && !(vocab.OwnNameTerm.MatchString(col.Name) && col.Stats.Quoted == col.Stats.Count))
	default:
		return stableInLists(e, keys, c) || vocab.IDWord.MatchString(col.Name)
	}
}

// separatesDevices reports a column whose name and values say that it tells devices apart.
func separatesDevices(s *model.Stream, e *model.Readings, c int, ranks []model.Rank, keys []int) bool {
	// of Modbus
	r, around := ranks[c], vocab.RelayName.MatchString(vocab.Snake(s.Columns[c].Name)) && s.Columns[c].From != "@.server_id"
	if len(keys) == 0 {
		return r == model.RankDevice
	}
	pairs, changed := e.Changes(c, keys)
	again, _ := e.Changes(c, append(slices.Clone(keys), c))
	if s.Columns[c].Tag && changed > 1 && changed*2 >= pairs && again > 0 && r != model.RankNone { // tags name a series
		return true
	}
	switch r {
	case model.RankModel:
		return changed > 0
	case model.RankDevice:
		return !around && (changed > 0 || identifiesSender(s, c, keys))
	case model.RankKind: // of the one value, which is now this and now that
		return changed == pairs && s.Columns[c].Type == "STRING" && s.HasValue() && e.Sequence(keys, c).InTurn
	case model.RankPart:
		if col := &s.Columns[c]; vocab.ActuatorName.MatchString(col.Name) && col.Stats.Words == 0 && col.Stats.Max == 1 &&
			e.Varies(keys) && s.MainValue() != nil && traits.ContradictionsResolved(e, s, keys, c) == 0 {
			return false // off and on
		}
		return changed*2 >= pairs && changed > 0 &&
			(again > 0 || pairs < 3 && traits.ContradictionsResolved(e, s, keys, c) > 0) && !isState(s, e, ranks, keys, c)
	}
	return false
}

// identifiesSender reports a device that stands around a list, and that no key names yet: others will send such
// lists, too.
func identifiesSender(s *model.Stream, c int, keys []int) bool {
	outer := func(i int) bool {
		return strings.HasPrefix(s.Columns[i].From, "$.") || strings.HasPrefix(s.Columns[i].From, "@^")
	}
	return vocab.IDWord.MatchString(s.Columns[c].Name) && outer(c) && !slices.ContainsFunc(keys, func(k int) bool {
		return s.Columns[k].InTopic || outer(k) || !strings.HasPrefix(s.Columns[k].From, "@.")
	})
}

// endContradictions adds what ends the contradictions that are left. Where only the values speak for it, the guess is
// logged.
func endContradictions(s *model.Stream, e *model.Readings, keys []int, ranks []model.Rank, log *Guesses) []int {
	var refused []int
	last := model.RankAnyName
	if log == nil { // a guess could not be reported
		last = model.RankKind
	}
	for range s.Columns {
		best, most := -1, 0.0
		for want := model.RankDevice; want <= last && best < 0; want++ {
			for i := range s.Columns {
				if ranks[i] != want || len(s.Columns[i].Stats.Distinct) < 2 || slices.Contains(keys, i) ||
					slices.Contains(refused, i) || isState(s, e, ranks, keys, i) {
					continue
				}
				gain := traits.ContradictionsResolved(e, s, keys, i)
				// of two that do, the one with words, or with fewer numbers
				if want == model.RankAnyName && s.Columns[i].Type != "STRING" {
					gain /= float64(len(s.Columns[i].Stats.Distinct))
				}
				if want == model.RankAnyName && e.SideBySide(e.Sequence(keys, i), keys, i) { // before one that only follows it
					if gain *= 4; !e.Varies(keys) && traits.Identifies(&s.Columns[i]) {
						gain += model.MinJump
					}
				}
				if gain > most {
					best, most = i, gain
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
			if best = alternatingColumn(s, e, keys, ranks, refused); best < 0 {
				best = traits.ExplainingColumn(s, e, keys, refused, true)
			}
			if best < 0 {
				more := ofEvents(s, e, keys, ranks)
				if len(more) == 0 || slices.ContainsFunc(more, denied) {
					return keys
				}
				keys = append(keys, more...)
				continue
			}
		}
		if log != nil && (isTransient(s, e, keys, best) || unsure && describesEvent(s, e, keys, best)) {
			refused, s.Columns[best].KeyRejected, ranks[best] = append(refused, best), !s.Columns[best].Stats.AreStates(),
				model.RankNone
		} else if unsure && !confirmKey(s, e, best, keys, log) {
			refused = append(refused, best)
		} else {
			keys = append(keys, best)
		}
	}
	return keys
}

// alternatingColumn finds a column whose names, with numbers in them, go to and fro while the others hardly differ,
// or one of numbers that ends contradictions although it is named as a value is; -1 if there is none.
func alternatingColumn(s *model.Stream, e *model.Readings, keys []int, ranks []model.Rank, refused []int) int {
	for i, r := range ranks {
		v := s.Columns[i].Stats
		text := s.Columns[i].Type == "STRING" && v.Words > 0
		unnamedIDs := r == model.RankAnyName && v.AreIDs() && (s.Columns[i].Type == "STRING" || v.Integers && v.Max > 1)
		partIDs := (r == model.RankKind || r == model.RankPart) && text && v.AreIDs() && !v.AreStates() &&
			s.MainValue() != nil
		named := unnamedIDs || partIDs
		named = named && e.KeysRepeat(append(slices.Clone(keys), i))
		if slices.Contains(keys, i) || slices.Contains(refused, i) ||
			!named && (r != model.RankUnlikely || hasDeviceKey(s, keys, &s.Columns[i]) ||
				traits.ContradictionsResolved(e, s, keys, i) == 0) || isState(s, e, ranks, keys, i) {
			continue
		}
		pairs, changed := e.Changes(i, keys)
		again, _ := e.Changes(i, append(slices.Clone(keys), i))
		if changed*2 >= pairs && changed > 1 && again > 0 {
			return i
		}
	}
	return -1
}

// keyPair finds two columns that end contradictions only together: the number of a lift, and its building.
func keyPair(s *model.Stream, e *model.Readings, keys []int, ranks []model.Rank, last model.Rank) (best []int) {
	if slices.ContainsFunc(keys, func(k int) bool { return !s.Columns[k].InTopic }) {
		return nil
	}
	var list []int
	for i, r := range ranks {
		if r != model.RankNone && r <= last && !slices.Contains(keys, i) && len(s.Columns[i].Stats.Distinct) > 1 &&
			len(list) < model.MaxPaired {
			list = append(list, i)
		}
	}
	most := 0.0
	for n, i := range list {
		for _, j := range list[:n] {
			if gain := traits.ContradictionsResolved(e, s, keys, j, i); gain > most && !isState(s, e, ranks, keys, i, j) {
				best, most = []int{j, i}, gain
			}
		}
	}
	return best
}

// LacksParentKey reports rows that adopt will give a key of the streams before them.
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

// maxKeyColumns is the widest key that list elements get.
const maxKeyColumns = 8

// withCounted adds the vehicle, the door and the class to the keys of a counter, unless a key says the same. Other
// doors and classes may come.
func withCounted(s *model.Stream, e *model.Readings, keys []int) []int {
	keys = slices.DeleteFunc(keys, func(k int) bool { return traits.IsStop(s, &s.Columns[k]) })
	for i := range s.Columns {
		c := &s.Columns[i]
		switch {
		case slices.Contains(keys, i):
		case traits.IsClass(s, e, i),
			traits.IsDoor(s, c) && e.Filled(i) == len(e.Instants) &&
				!slices.ContainsFunc(keys, func(k int) bool { return vocab.DoorName.MatchString(s.Columns[k].Name) }),
			traits.IsVehicle(s, c) && e.GroupCount(append(slices.Clone(keys), i)) > e.GroupCount(keys):
			keys, c.KeyRejected = append(keys, i), false
			if named := slices.DeleteFunc(slices.Clone(keys), func(k int) bool {
				return e.IsPosition[k]
			}); e.Collisions(named) == 0 {
				keys = named
			}
		}
	}
	return keys
}

// isOpen reports one whose device may be a gateway of several.
func isOpen(d *catalog.TopicProfile) bool { return d != nil && strings.HasSuffix(d.Key, "?") }

// ofEvents finds one or two columns that tell apart what only sends when it changes.
func ofEvents(s *model.Stream, e *model.Readings, keys []int, ranks []model.Rank) []int {
	list := traits.Unsettled(s, e, keys, func(i int) model.Rank { return ranks[i] })
	for _, i := range list {
		switch c, k := &s.Columns[i], e.Sequence(keys, i); {
		case traits.Toggles(s, e, keys, i),
			vocab.ActuatorName.MatchString(c.Name) && c.Stats.Integers && c.Stats.Max > 1 && len(s.Measurements()) > 1 &&
				(k.Quick*2 >= k.Changes || k.InTurn && len(c.Stats.Distinct) > 2), // each valve of a field
			ranks[i] == model.RankAnyName && !e.Varies(keys) && strings.HasSuffix(c.Name, "id") &&
				vocab.IsHardID(c.Stats.Distinct[0]), // who sends it
			ranks[i] == model.RankPart && (c.Type != "STRING" || !e.Varies(keys) && vocab.IDWord.MatchString(c.Name)), // line 2
			// what the value is
			ranks[i] == model.RankKind && c.Type == "STRING" && s.HasValue():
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

// haveDuplicates reports two rows of one message and time that keys do not tell apart, although they may say the same
// now.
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

// stableInLists reports numbers that are the same in each list of a device, as names are.
func stableInLists(e *model.Readings, keys []int, c int) bool {
	longest, lists, names := map[int]int{}, map[[2]int]int{}, map[[2]int]bool{}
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
