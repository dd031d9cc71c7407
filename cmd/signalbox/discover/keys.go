package discover

import (
	"cmp"
	"slices"
	"strings"

	"signalbox/engine/column"
)

// Which columns tell the devices of a stream apart is found in its readings. One device does not contradict itself again and again:
// where readings do, the column that ends it is a part of the key. Names only say where to look first.

// chooseKeys finds the columns that tell devices apart.
func (s *stream) chooseKeys(batches []*column.Batch, log *keyLog) {
	e, keys, ranks := s.evidence(batches), []int{}, make([]rank, len(s.columns))
	settled := false // by a dialect
	inTopic := slices.ContainsFunc(s.columns, func(c col) bool { return c.key && c.topic })
	for i := range s.columns {
		c := &s.columns[i]
		ranks[i] = s.rank(e, i)
		switch few := e.filled(i)*2 < len(e.at); { // most readings would have no name
		case c.topic:
		case few && ranks[i] == device && idWord.MatchString(c.Name) && len(c.v.distinct) > 1:
			ranks[i] = unlikely
		case few || s.ofOneTopic(c), ranks[i] > kind && ranks[i] != counted && len(c.v.distinct) == 1:
			ranks[i] = noKey
		}
		if ranks[i] == anyName && !inTopic && c.Type == "STRING" && machineWord.MatchString(snake(c.Name)) && (isID(c.v.distinct[0]) || e.course(nil, i).inTurn || e.returns(i) && s.main() == nil && !things.MatchString(c.Name)) {
			ranks[i] = device
		}
		if ranks[i] == device && inTopic && ofSender.MatchString(c.Name) && !(e.returns(i) && strings.HasSuffix(c.From, ".id")) { // of the message, then
			ranks[i] = noKey
		}
		if c.key && (c.topic || c.fixed || strings.HasPrefix(c.From, "key(")) {
			keys = append(keys, i)
		}
		settled = settled || c.fixed && !c.said && !s.tables[0].dialect.isOpen() && (len(c.v.distinct) > 1 || s.tables[0].rows == "")
	}
	s.withoutCounts(ranks)
	s.withoutPassing(e, ranks)
	for i := range s.columns { // doors: [{door: 1}, {door: 2}]
		if place, ok := strings.CutPrefix(s.columns[i].From, "@."); ok && strings.HasSuffix(s.tables[0].rows, "."+place+"s") && !hasMeasurement(place) && !oneValue.MatchString(place) {
			if ranks[i] = device; e.alike(append(slices.Clone(keys), i)) && s.columns[i].v.hi <= 1 && s.columns[i].v.words == 0 { // inputs: [{input: 0}, {input: 0}]
				ranks[i] = noKey
			}
		}
	}
	if !settled || s.tables[0].rows != "" {
		keys = s.nameElements(e, keys, ranks)
	}
	if !settled {
		if i := s.fullest(e, ranks); len(keys) == 0 && i >= 0 { // before one that only some readings have
			keys = append(keys, i)
		}
		for more := true; more; {
			more = false
			for i := range s.columns {
				if !slices.Contains(keys, i) && s.tells(e, i, ranks, keys) {
					keys, more = append(keys, i), true
				}
			}
		}
		if log != nil { // else nobody would hear of a key that is taken back
			keys = s.withoutStates(e, ranks, keys)
		}
		had := len(keys)
		if keys = s.endContradictions(e, keys, ranks, log); log != nil && len(keys) > had+1 { // the second one may make the first needless
			keys = s.withoutStates(e, ranks, keys)
		}
	}
	if !settled && log != nil {
		keys = s.byPace(e, s.byBeat(e, s.heardOnce(e, keys, log), log), log)
	}
	for n, k := range keys {
		keys[n] = s.surer(e, keys, k, ranks)
	}
	for i := range s.columns {
		if c := &s.columns[i]; c.topic && !c.key && s.tables[0].dialect.mayKey(c.From) && !c.v.ofMessages() && e.ends(s, keys, i) > 0 {
			keys = append(keys, i)
		}
	}
	if i := s.nameOfValue(ranks, e.brief); i >= 0 && !settled && !slices.Contains(keys, i) {
		keys = append(keys, i)
	}
	if !settled {
		keys = s.withoutNeedless(e, keys, log != nil)
	}
	named := slices.ContainsFunc(keys, func(i int) bool { return !s.columns[i].topic })
	if i := s.elementName(ranks); i >= 0 && !named && !s.columns[i].passed && (e.filled(i) == len(e.at) || !slices.ContainsFunc(s.columns, func(c col) bool { return c.passed })) {
		keys, named = append(keys, i), true
	}
	if !settled {
		keys = s.withCounted(e, s.withFirst(e, keys))
	}
	named = named || slices.ContainsFunc(keys, func(i int) bool { return s.isClass(e, i) || s.isDoor(&s.columns[i]) && !e.alike(keys) })
	for i := range s.columns {
		c := &s.columns[i]
		c.key = slices.Contains(keys, i) || (!named || s.bare() && e.alike(keys)) && ranks[i] == counted && s.tables[0].rows != "$" && !s.tables[0].timed() || len(keys) == 0 && c.tag && (!c.v.areUnits() || s.hasValue()) // of lines: then all tags together
	}
}

// fullest is the device column that the most rows have: the first one, unless another is called as only devices are. -1 = there is none.
func (s *stream) fullest(e *evidence, ranks []rank) int {
	best, most := -1, 0
	for c, r := range ranks {
		if n := e.filled(c); r == device && (n > most || n == most && best >= 0 && visitor.MatchString(s.columns[best].Name) && machineWord.MatchString(s.columns[c].Name) || n == most && best >= 0 && s.columns[c].callsOnlyDevices() && idWord.MatchString(s.columns[c].Name) && (!s.columns[best].callsOnlyDevices() || s.columns[best].mayBeModel(&s.columns[c]))) {
			best, most = c, n
		}
	}
	return best
}

// borrowKey takes a column for a key because its names tell the devices of another stream apart: where there is no key, or where it is
// the same value of the message.
func (s *stream) borrowKey(streams []*stream) {
	for i := range s.columns {
		c, first := &s.columns[i], len(s.keys()) == 0
		if c.key || c.asked || c.Type != "STRING" || c.From == "$" || len(c.v.distinct) == 0 {
			continue
		}
		same := func(k col) bool {
			foreign := func(name string) bool { return len(name) < 3 || !slices.Contains(k.v.distinct, name) }
			return k.key && (len(c.v.distinct) > 1 || k.Name == c.Name) && (k.v == c.v || first && !slices.ContainsFunc(c.v.distinct, foreign))
		}
		if slices.ContainsFunc(streams, func(o *stream) bool { return slices.ContainsFunc(o.columns, same) }) {
			c.key, c.passed = true, false
		}
	}
}

// nameOfValue finds what says which measurement the one value of a reading is. It has been the same for each device so far, and others will come.
// -1 = there is none.
func (s *stream) nameOfValue(ranks []rank, brief bool) int {
	if len(s.tables) != 1 || !slices.ContainsFunc(s.measures(), func(c *col) bool { return oneValue.MatchString(c.Name) }) {
		return -1
	}
	for i, c := range s.columns {
		if ranks[i] != kind && c.Name != "name" || c.Type != "STRING" || len(c.v.distinct) != 1 && (!brief || ranks[i] != kind || unitName.MatchString(c.Name)) {
			continue
		}
		said := strings.Contains(strings.ToLower(s.tables[0].samples[0].Topic), strings.ToLower(lastPart(c.v.distinct[0])))
		if !said && slices.ContainsFunc(c.v.distinct, func(what string) bool { return hasMeasurement(what) || measurement.MatchString("_"+what) }) {
			return i
		}
	}
	return -1
}

// ofOneTopic reports what only one of several topics with a value each says beside it, and always in the same way.
func (s *stream) ofOneTopic(c *col) bool {
	return len(s.tables) > 1 && len(c.v.distinct) == 1 && slices.ContainsFunc(s.tables, func(t *table) bool {
		return t.rows == "" && !slices.ContainsFunc(t.columns, func(o col) bool { return o.Name == c.Name })
	}) && !slices.ContainsFunc(s.tables, func(t *table) bool { return !t.plain() })
}

// timed reports rows that have times of their own: their places in a list say nothing.
func (t *table) timed() bool {
	return t.every != "" || strings.HasPrefix(t.time.From, "@.") || strings.HasPrefix(t.time.From, "@[") || strings.Contains(t.time.Plus, "@.") || strings.HasPrefix(t.time.From, "key(")
}

// elementName finds the column that names the elements of a list, also of one that has had one element so far; -1 = there is none.
func (s *stream) elementName(ranks []rank) int {
	room := -1
	for i, r := range ranks {
		switch c := &s.columns[i]; {
		case !strings.HasPrefix(c.From, "@.") || !slices.ContainsFunc(s.tables, func(t *table) bool { return len(t.rows) > 1 }):
		case r == device || c.From == "@.number" && c.v.again:
			return i
		case r == place && room < 0 && c.v.words > 0 && len(c.v.distinct) == 1 && !s.tables[0].several && !s.tables[0].timed():
			room = i
		}
	}
	return room
}

// withoutCounts takes back the rank of numbers that are called as devices are, when there are several: {"car":41,"truck":7} counts them.
func (s *stream) withoutCounts(ranks []rank) {
	var counts []int
	for i, c := range s.columns {
		found := c.key && c.Type == "BIGINT" && !kindName.MatchString(c.Name) // a key already, since the last try
		if ranks[i] == device && !c.topic && c.Type != "STRING" && !found && !idWord.MatchString(c.Name) && !strings.HasSuffix(c.Name, "id") {
			counts = append(counts, i)
		}
	}
	for _, i := range counts {
		if len(counts) > 1 {
			ranks[i] = noKey
		}
	}
}

// withoutPassing takes back the rank of names that pass by while those of other columns come again: numbers of messages.
func (s *stream) withoutPassing(e *evidence, ranks []rank) {
	var passing []int
	for i, r := range ranks {
		if r == device && len(s.columns[i].v.distinct) > 2 && !e.returns(i) {
			passing = append(passing, i)
		}
	}
	for i, r := range ranks {
		if (r == device || s.columns[i].topic && s.columns[i].key) && e.returns(i) {
			for _, k := range passing {
				ranks[k] = noKey
			}
			return
		}
	}
}

// describes reports a column that says something about a message, and not what was measured.
func (c *col) describes() bool {
	return noMean.MatchString(c.Name) || c.Type != "DOUBLE" && c.v.ofMessages()
}

// nameElements finds what names the elements of a list. Their place is the last resort: others may stand there next time.
func (s *stream) nameElements(e *evidence, keys []int, ranks []rank) []int {
	for i, c := range s.columns { // grid_on and grid_off are no states, if each list has both
		if with := append(slices.Clone(keys), i); ranks[i] == noKey && c.v.words == c.v.n && kindWord.MatchString(c.Name) && e.alike(keys) && !e.alike(with) && e.stay(keys, i) {
			ranks[i] = kind
		}
	}
	for e.twice(keys) > 0 && len(keys) < 8 {
		best, least := -1, e.twice(keys)
		for want := device; want <= counted; want++ {
			for i := range s.columns {
				with := append(slices.Clone(keys), i)
				n := e.twice(with)
				if surer := best >= 0 && ranks[best] == want && n == least && s.columns[best].isPlace() && s.columns[i].callsOnlyDevices(); ranks[i] == want && (n < least || surer) && s.mayNameElements(e, keys, i, want) {
					best, least = i, n
				}
			}
			if best >= 0 && (least == 0 || want >= kind) {
				break
			}
		}
		if best < 0 {
			break
		}
		if ranks[best] == counted {
			best = s.numbersPlaces(e, best)
		}
		keys = append(keys, best)
	}
	return keys
}

// numbersPlaces is a member that runs 1, 2, 3 in each list, whatever it is called, or else the place itself. The member stays right when an element is missing.
func (s *stream) numbersPlaces(e *evidence, place int) int {
	for i, c := range s.columns {
		first := e.numbers[i][0] - e.numbers[place][0]
		runs := strings.HasPrefix(c.From, "@.") && c.v.whole && c.v.again && c.v.words == 0 && len(e.texts[place]) > 3 && e.filled(i) == len(e.at) && (first == 0 || first == 1)
		for row := 0; runs && row < len(e.at); row++ {
			runs = e.numbers[i][row]-e.numbers[place][row] == first
		}
		if runs {
			return i
		}
	}
	return place
}

// isPlace reports an id that only counts the elements of a list: 0, 1, 2.
func (c *col) isPlace() bool {
	return c.mayBeOfMessage() && c.v.lo == 0 && int(c.v.hi) == len(c.v.distinct)-1
}

// mayNameElements reports a text, or numbers that are the same in each list: others are readings.
func (s *stream) mayNameElements(e *evidence, keys []int, c int, r rank) bool {
	switch col := &s.columns[c]; {
	case col.Type == "STRING", r == counted, s.movesInLists(e, keys, c):
		return true
	case r == anyName:
		return e.stay(keys, c) && !e.alike(append(slices.Clone(keys), c)) && !isWord(lastPart(col.Name)) && !(col.mayMeasure() && !ownPlace.MatchString(col.From) && !idWord.MatchString(col.Name) && col.v.hi < 1000 && !(ofOwnName.MatchString(col.Name) && col.v.quoted == col.v.n))
	default:
		return e.stay(keys, c) || idWord.MatchString(col.Name)
	}
}

// tells reports a column whose name and values say that it tells devices apart.
func (s *stream) tells(e *evidence, c int, ranks []rank, keys []int) bool {
	r, around := ranks[c], aroundWord.MatchString(snake(s.columns[c].Name)) && s.columns[c].From != "@.server_id" // of Modbus
	if len(keys) == 0 {
		return r == device
	}
	pairs, changed := e.changes(c, keys)
	again, _ := e.changes(c, append(slices.Clone(keys), c))
	if s.columns[c].tag && changed > 1 && changed*2 >= pairs && again > 0 && r != noKey { // tags name a series
		return true
	}
	switch r {
	case built:
		return changed > 0
	case device:
		return !around && (changed > 0 || s.sends(c, keys))
	case kind: // of the one value, which is now this and now that
		return changed == pairs && s.columns[c].Type == "STRING" && s.hasValue() && e.course(keys, c).inTurn
	case place:
		if col := &s.columns[c]; things.MatchString(col.Name) && col.v.words == 0 && col.v.hi == 1 && e.varies(keys) && s.main() != nil && e.ends(s, keys, c) == 0 {
			return false // off and on
		}
		return changed*2 >= pairs && changed > 0 && (again > 0 || pairs < 3 && e.ends(s, keys, c) > 0) && !s.isState(e, ranks, keys, c)
	}
	return false
}

// sends reports a device that stands around a list, and that no key names yet: others will send such lists, too.
func (s *stream) sends(c int, keys []int) bool {
	outer := func(i int) bool {
		return strings.HasPrefix(s.columns[i].From, "$.") || strings.HasPrefix(s.columns[i].From, "@^")
	}
	return idWord.MatchString(s.columns[c].Name) && outer(c) && !slices.ContainsFunc(keys, func(k int) bool { return s.columns[k].topic || outer(k) || !strings.HasPrefix(s.columns[k].From, "@.") })
}

// endContradictions adds what ends the contradictions that are left. Where only the values speak for it, a person decides.
func (s *stream) endContradictions(e *evidence, keys []int, ranks []rank, log *keyLog) []int {
	var refused []int
	last := anyName
	if log == nil { // nobody would read the question
		last = kind
	}
	for range s.columns {
		best, most := -1, 0.0
		for want := device; want <= last && best < 0; want++ {
			for i := range s.columns {
				if ranks[i] != want || len(s.columns[i].v.distinct) < 2 || slices.Contains(keys, i) || slices.Contains(refused, i) || s.isState(e, ranks, keys, i) {
					continue
				}
				gain := e.ends(s, keys, i)
				if want == anyName && s.columns[i].Type != "STRING" { // of two that do, the one with words, or with fewer numbers
					gain /= float64(len(s.columns[i].v.distinct))
				}
				if want == anyName && e.sideBySide(e.course(keys, i), keys, i) { // before one that only follows it
					if gain *= 4; !e.varies(keys) && s.columns[i].identifies() {
						gain += leastJump
					}
				}
				if gain > most {
					best, most = i, gain
				}
			}
		}
		unsure := best < 0 || ranks[best] == anyName
		if best < 0 {
			denied := func(i int) bool { return ranks[i] == anyName && !s.confirmKey(e, i, keys, log) }
			if more := s.pair(e, keys, ranks, last); len(more) > 0 && !slices.ContainsFunc(more, denied) {
				return append(keys, more...)
			}
			if log == nil {
				return keys
			}
			if best = s.inTurn(e, keys, ranks, refused); best < 0 {
				best = s.explains(e, keys, refused, true)
			}
			if best < 0 {
				more := s.ofEvents(e, keys, ranks)
				if len(more) == 0 || slices.ContainsFunc(more, denied) {
					return keys
				}
				keys = append(keys, more...)
				continue
			}
		}
		if log != nil && (s.passesBy(e, keys, best) || unsure && s.happens(e, keys, best)) {
			refused, s.columns[best].passed, ranks[best] = append(refused, best), !s.columns[best].v.areStates(), noKey
		} else if unsure && !s.confirmKey(e, best, keys, log) {
			refused = append(refused, best)
		} else {
			keys = append(keys, best)
		}
	}
	return keys
}

// inTurn finds a column whose names, with numbers in them, go to and fro while the others hardly differ, or one of numbers that ends
// contradictions although it is called as a value is; -1 = there is none.
func (s *stream) inTurn(e *evidence, keys []int, ranks []rank, refused []int) int {
	for i, r := range ranks {
		v := s.columns[i].v
		text := s.columns[i].Type == "STRING" && v.words > 0
		named := r == anyName && v.areIDs() && (s.columns[i].Type == "STRING" || v.whole && v.hi > 1) || (r == kind || r == place) && text && v.areIDs() && !v.areStates() && s.main() != nil
		named = named && e.again(append(slices.Clone(keys), i))
		if slices.Contains(keys, i) || slices.Contains(refused, i) || !named && (r != unlikely || s.knows(keys, &s.columns[i]) || e.ends(s, keys, i) == 0) || s.isState(e, ranks, keys, i) {
			continue
		}
		pairs, changed := e.changes(i, keys)
		again, _ := e.changes(i, append(slices.Clone(keys), i))
		if changed*2 >= pairs && changed > 1 && again > 0 {
			return i
		}
	}
	return -1
}

// pair finds two columns that end contradictions only together: the number of a lift, and its building.
func (s *stream) pair(e *evidence, keys []int, ranks []rank, last rank) (best []int) {
	if slices.ContainsFunc(keys, func(k int) bool { return !s.columns[k].topic }) {
		return nil
	}
	var list []int
	for i, r := range ranks {
		if r != noKey && r <= last && !slices.Contains(keys, i) && len(s.columns[i].v.distinct) > 1 && len(list) < maxPaired {
			list = append(list, i)
		}
	}
	most := 0.0
	for n, i := range list {
		for _, j := range list[:n] {
			if gain := e.ends(s, keys, j, i); gain > most && !s.isState(e, ranks, keys, i, j) {
				best, most = []int{j, i}, gain
			}
		}
	}
	return best
}

// adopt gives rows the keys that were found in what stands around them, and reports whether one was missing.
func (t *table) adopt() (changed bool) {
	for p := t.parent; p != nil; p = p.parent {
		for _, s := range p.sources {
			at, from := slices.IndexFunc(p.columns, func(c col) bool { return c.key && c.From == s.from && len(c.v.distinct) > 1 }), t.reach(s)
			if at < 0 || from == "" || slices.ContainsFunc(t.written(), func(c col) bool { return c.From == from }) {
				continue
			}
			c := p.columns[at]
			for c.From = from; slices.ContainsFunc(t.written(), func(o col) bool { return o.Name == c.Name }); {
				c.Name = "outer_" + c.Name
			}
			t.columns, changed = append(t.columns, c), true
		}
	}
	return changed
}

// lacks reports rows that adopt will give a key of the streams before them.
func (t *table) lacks(streams []*stream) bool {
	p := t.parent
	at := slices.IndexFunc(streams, func(s *stream) bool { return slices.Contains(s.tables, p) })
	return at >= 0 && slices.ContainsFunc(p.sources, func(s source) bool {
		from := t.reach(s)
		return from != "" && !slices.ContainsFunc(t.written(), func(c col) bool { return c.From == from }) &&
			slices.ContainsFunc(streams[at].columns, func(c col) bool { return c.key && c.From == s.from && len(c.v.distinct) > 1 })
	})
}

// follow gives the columns of the mappings the keys that were found in their readings, and reports whether that changes what they read.
func (t *table) follow(s *stream) (changed bool) {
	for i := range t.columns { // a state in the topic stays a column
		c := &t.columns[i]
		c.passed = c.topic && slices.ContainsFunc(s.columns, func(x col) bool { return x.passed && x.Name == c.Name })
	}
	t.columns = slices.DeleteFunc(t.columns, func(c col) bool {
		drop := (strings.HasPrefix(c.From, "index(") || c.topic && !c.fixed && c.key && !c.passed) && !slices.Contains(s.keys(), c.Name)
		changed = changed || drop
		return drop
	})
	for i := range t.columns {
		c := &t.columns[i]
		c.key = slices.Contains(s.keys(), c.Name)
		if c.key && c.Type == "DOUBLE" {
			c.Type, c.Signed, c.Divide, c.Plus, c.Exponent, changed = "BIGINT", 0, 0, 0, "", true
		}
		if c.Type == "STRING" && c.settings == nil && !c.relaxed && slices.ContainsFunc(s.columns, func(x col) bool { return x.numeric && x.Name == c.Name }) {
			c.Type, changed = "DOUBLE", true
		}
	}
	slices.SortStableFunc(t.columns, func(x, y col) int { return cmp.Compare(x.interest(), y.interest()) })
	return changed
}

// explains finds a column that is no key, whatever it is called, although the measurements only stop jumping with it; -1 = there is none.
// sure wants values that come as those of devices do, too.
func (s *stream) explains(e *evidence, keys, refused []int, sure bool) int {
	for i := range s.columns {
		c := &s.columns[i]
		if slices.Contains(keys, i) || slices.Contains(refused, i) || c.asked || !c.mayName() {
			continue
		}
		k := e.course(keys, i)
		if k.returns < 2 || k.even && !k.inTurn || e.ends(s, keys, i) == 0 {
			continue
		}
		if !sure || c.Type == "STRING" && !c.v.areUnits() && e.sideBySide(k, keys, i) {
			return i
		}
	}
	return -1
}

func without(keys []int, c int) []int {
	return slices.DeleteFunc(slices.Clone(keys), func(k int) bool { return k == c })
}
