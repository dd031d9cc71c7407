package discover

import (
	"cmp"
	"slices"
	"strings"
	"unicode"
)

// Devices of one kind send the same kind of value. So names whose values differ in unit or type, or that say different quantities, are
// measurements. Sizes alone say little: a kettle takes a hundred times the power of a router.

// anyValue are names of what may hold any measurement.
var anyValue = lazy(`(^|_)(value|val|result)$|^(value|val)_\pL+$|^v[sbd]$`)

// valueRank is 0 for a column that is called as nothing but a value is, 1 for others that do not say what they measure, else 2.
func (s *stream) valueRank(c *col) int {
	member := lastPart(strings.TrimRight(c.From, "']) "))
	if strings.ContainsFunc(member, unicode.IsLetter) {
		member = snake(member)
	}
	switch {
	case c.key, c.topic, c.When != nil, c.From == "", c.isUnit(), otherSense.MatchString(firstWord(member)):
		return 2
	case len(s.tables[0].rows) > 1 && c.From[0] == '$' && !strings.HasSuffix(c.From, "[@]") && (c.Type == "STRING" || saysWhat(c.Name) || ofEveryDevice.MatchString(c.Name)): // it stands around the list
		return 2
	case len(s.tables) > 1 && slices.ContainsFunc(s.tables, func(t *table) bool { return !t.hasColumn(c.Name) }) && !oneValue.MatchString(c.Name): // its topic names it
		return 2
	case c.From == "$", c.From == "@", strings.HasSuffix(c.From, "[@]") && !saysWhat(c.Name), oneValue.MatchString(member) && member != "state":
		return 0
	case anyValue.MatchString(member) && !saysWhat(member) || member == "current_value", anyValue.MatchString(c.Name) && !strings.HasSuffix(c.Name, "_value"), unitInWords.MatchString(member) && c.v.n < len(s.tables[0].samples):
		return 1
	case c.hasFractions() && !saysWhat(c.Name) && !slices.ContainsFunc(s.columns, func(o col) bool { return o.Name != c.Name && o.hasFractions() }):
		return 1
	}
	return 2
}

func (c *col) hasFractions() bool {
	return c.v.lo < c.v.hi && !c.v.whole && !c.key && !timeNames.MatchString(c.Name)
}

func (s *stream) isValue(c *col) bool { return s.valueRank(c) < 2 }

// valuePlaces are the columns that hold any measurement. There are none beside several that say what they measure.
func (s *stream) valuePlaces() (out []int) {
	named := 0
	for i := range s.columns {
		switch c := &s.columns[i]; {
		case s.isValue(c):
			out = append(out, i)
		case c.Type == "DOUBLE" && (hasMeasurement(c.Name) || len(c.Name) > 2 && measurement.MatchString(c.Name)) && !ofEveryDevice.MatchString(c.Name) && (s.tables[0].rows == "" || c.From != "" && c.From[0] == '@'):
			named++
		}
	}
	if named > 1 {
		return nil
	}
	return out
}

// measurandColumns finds the columns that say what is measured, and keys that only number the same. fixed says that a person has given the key.
func (s *stream) measurandColumns(e *evidence, fixed bool) (by, gone []int) {
	values, keys := s.valuePlaces(), s.keyPlaces()
	if len(values) == 0 {
		return nil, nil
	}
	if !fixed { // these two also change the key
		if by, gone = s.cutKey(e); by != nil {
			return by, gone
		}
		if by, gone = s.numberedPairs(e); by != nil {
			return by, gone
		}
	}
	var unsure []int
	for k := range s.columns {
		c, rest := &s.columns[k], without(keys, k)
		switch {
		case c.fixed && slices.ContainsFunc(s.columns, func(o col) bool { return o.topic && !o.key && o.v.first() != "" }): // the device may be in that level
		case c.said, c.key && fixed, e.counted[k], slices.Contains(values, k):
		case c.v.words == 0 && s.withoutName(e, []int{k}, values) != nil: // the number of a module, which some values are not of
		case !c.key && (c.Type != "STRING" || c.isUnit() || !c.v.again || !areMeasured(c.v.distinct) || e.course(slices.Concat(keys, by), k).returns == 0):
		default:
			if are, sure := s.areMeasurands(e, k, rest, values); sure {
				by = append(by, k)
			} else if are {
				unsure = append(unsure, k)
			}
		}
	}
	if by == nil && unsure != nil { // devices differ, too: they stand before what they measure
		by = unsure[len(unsure)-1:]
	}
	for n, k := range by {
		if at := s.sharedWords(e, k, without(keys, k)); at >= 0 && s.columns[k].key {
			by[n], gone = at, append(gone, k)
		}
	}
	devices := slices.DeleteFunc(slices.Clone(keys), func(k int) bool { return slices.Contains(by, k) || slices.Contains(gone, k) })
	if len(by) == 0 || e.rows(by) > maxProperties || e.rows(slices.Concat(devices, by)) == e.rows(devices) {
		return nil, nil
	}
	return by, gone
}

// numberedPairs finds a key that only numbers the pairs of a device and a measurement which two other columns name, and makes a key of the
// device. It returns the place of the measurement, and that of the old key.
func (s *stream) numberedPairs(e *evidence) (by, gone []int) {
	keys := s.keyPlaces()
	who := slices.IndexFunc(s.columns, func(c col) bool { return !c.key && c.Type == "STRING" && len(c.v.distinct) > 1 && c.namesDevices() })
	for _, k := range keys {
		devices := append(without(keys, k), who)
		if who < 0 || len(s.tables) > 1 || s.columns[k].said || s.columns[k].namesDevices() || e.rows(devices) == e.rows(without(keys, k)) {
			continue
		}
		if at := s.sharedWords(e, k, devices); at >= 0 && quantitiesIn(s.columns[at].v.distinct) > 1 && len(s.columns[at].v.distinct) <= maxProperties {
			s.columns[who].key = true
			s.tables[0].follow(s)
			return []int{at}, []int{k}
		}
	}
	return nil, nil
}

// wordsFor finds a column that has words for the numbers or codes of some others, -1 = there is none.
func (s *stream) wordsFor(e *evidence, by []int) int {
	if slices.ContainsFunc(by, func(k int) bool { return quantitiesIn(e.texts[k][1:]) > 1 }) {
		return -1
	}
	return s.wordsLike(e, nil, by)
}

// sharedWords finds the column with the names of measurements of which each device has its own ids, -1 = there is none.
func (s *stream) sharedWords(e *evidence, k int, devices []int) int {
	if at := s.wordsLike(e, devices, []int{k}); at >= 0 && !e.shared(devices, k) && e.shared(devices, at) && !strings.HasSuffix(s.columns[at].Name, "type") {
		return at
	}
	return -1
}

// ofName are members that call something by words.
var ofName = lazy(`(name|label|title|desc|description|alias|caption)$`)

// wordsLike finds a column of words that parts the readings of each device as some others do.
func (s *stream) wordsLike(e *evidence, devices, by []int) int {
	best, most := -1, 0
	for i := range s.columns {
		c := &s.columns[i]
		if c.key || slices.Contains(by, i) || c.Type != "STRING" || c.isUnit() || s.isValue(c) || c.v.words < c.v.n || !slices.Equal(e.by(slices.Concat(devices, by)), e.by(slices.Concat(devices, []int{i}))) {
			continue
		}
		n := quantitiesIn(c.v.distinct)
		if ofName.MatchString(c.Name) {
			n++
		}
		if n > most {
			best, most = i, n
		}
	}
	return best
}

// quantityOf is the last word of a name that says what is measured, "" = none does. A battery room is a room.
func quantityOf(name string) string {
	for i, word := range slices.Backward(strings.Split(snake(name), "_")) {
		stem := strings.TrimRight(word, "0123456789")
		switch {
		case i > 0 && (kindName.MatchString(stem) || areaName.MatchString(stem) || machineWord.MatchString(stem)) && stem != "sensor":
			return ""
		case quantityWord.MatchString(stem), measurement.MatchString(stem), stem == "level", stem == "count":
			return stem
		}
	}
	return ""
}

// quantitiesIn counts the different ones in some names.
func quantitiesIn(names []string) int {
	seen := map[string]bool{"": true}
	for _, name := range names {
		seen[quantityOf(name)] = true
	}
	return len(seen) - 1
}

// pointWord are names of what one device has many of, each with a value.
var pointWord = lazy(`(^|_)(tag_?(name|path)|var(iable)?|point|item|control|reg|obis|oid|param(eter)?|metric|quantity|measurand|measurement|field|prop|property|datapoint|dp|characteristic|attribute|signal|register)(_?(id|name|key|code))?$`)

// pointName are the registers of a controller.
var pointName = lazy(`(?i)^(reg(ister)?|coil|holding|hr|ir)[_-]?\d+$`)

func arePoints(names []string) bool {
	return !slices.ContainsFunc(names, func(name string) bool { return !pointName.MatchString(name) })
}

// obis is the code of a measurement of a meter.
var obis = lazy(`^\d-\d:\d+\.\d+\.\d+|^0100[[:xdigit:]]{6}(ff|FF)$`)

// areMeasurands reports a column whose names say what the values of a device are, and whether words say so, and not only the values.
func (s *stream) areMeasurands(e *evidence, k int, rest, values []int) (are, sure bool) {
	c, names := &s.columns[k], e.texts[k][min(1, len(e.texts[k])):]
	if len(names) < 2 || len(names) > maxDistinct {
		return false, false
	}
	point, words := pointWord.MatchString(c.Name) || pointWord.MatchString(snake(commonStart(names))) || obis.MatchString(names[0]) || arePoints(names), names
	if at := s.wordsLike(e, rest, []int{k}); at >= 0 && quantitiesIn(names) < 2 {
		words = e.texts[at][1:]
	}
	said := slices.DeleteFunc(slices.Clone(words), func(name string) bool { return quantityOf(name) == "" && !isWord(name) })
	parts, each := e.rows(append(slices.Clone(rest), k)) > e.rows(rest), e.shared(rest, k)
	switch {
	case !each && haveDevices(words), c.namesDevices() && (c.v.areIDs() || len(said) < len(words) && c.Name != "identifier") && !point:
		return false, false
	case calledAfterPurpose(names...) && (c.namesDevices() || s.leadsTopic(c, rest)):
		return false, false
	case !parts:
		sure = !slices.ContainsFunc(names, func(name string) bool { return !isMeasured(name) })
		return sure, sure
	case slices.ContainsFunc(names, measures.MatchString), !c.topic && c.called() != place && slices.ContainsFunc(names, isQuantity) && (each || len(said)*2 > len(words)):
		return true, true
	case !point && !each && quantitiesIn(names) < 2 && (c.namesDevices() || slices.ContainsFunc(names, isSerial) && s.sharedWords(e, k, rest) < 0):
		return false, false
	case quantitiesIn(words) > 1 && len(said)*2 >= len(words), areProperties(words) && !hasMeasurement(s.what(&s.columns[values[0]])) && (each || !slices.ContainsFunc(words, func(w string) bool { return whichWords[snake(w)] })), point && (each || quantitiesIn(words) > 0 || obis.MatchString(names[0])):
		return true, true
	case c.namesDevices(), c.called() == place && !c.topic, slices.ContainsFunc(names, isPart), s.leadsTopic(c, rest):
		return false, false
	}
	value := &s.columns[values[0]]
	types, sizes := s.differences(e, k, rest, values)
	two := len(names) < 3 && (sameStem(names[0], names[1]) || digits.MatchString(names[0])) // inputs
	called := slices.Contains([]string{"type", "kind", "path", "key"}, c.Name) && s.valueRank(value) == 0 || len(said)*2 > len(words)
	return types || sizes && point || each && (called || sizes && !two && !saysWhat(s.what(value))), false
}

// leadsTopic reports the one key in a topic, where what is measured is said behind it: by a level, or by a key of the message.
func (s *stream) leadsTopic(c *col, rest []int) bool {
	return c.topic && len(s.inTopic(rest)) == 0 && (len(rest) > 0 && c.v.areIDs() || len(s.tables) > 1 && slices.ContainsFunc(s.tables, func(t *table) bool {
		last := t.levels[len(t.levels)-1].text
		return saysWhat(last) || propertyWords[snake(last)]
	}))
}

// isQuantity reports a word for what is measured that no device is called: motion, but not battery.
func isQuantity(name string) bool {
	return quantityWord.MatchString(name) && !ofThing.MatchString(name) && digitsOf(name) == ""
}

// isPart reports the name of a thing with its number: pump2.
func isPart(name string) bool {
	stem := strings.TrimRight(name, "0123456789_-: ")
	return parts.MatchString(name) || stem != name && (kindName.MatchString(stem) || machineWord.MatchString(snake(stem)))
}

// namesDevices reports a member that is called as a device is, or a level of the topic that a dialect calls so.
func (c *col) namesDevices() bool {
	return !c.topic && !strings.HasPrefix(c.From, "key(") && c.callsOnlyDevices() && !anyThing.MatchString(c.Name) && !anyLabel.MatchString(c.Name)
}

// anyLabel are members that name a measurement as well as a device.
var anyLabel = lazy(`^(name|sensor(_name)?|addr|address|node_id|idx|tag_id|friendly_name)$`)

// isSerial reports a serial number or the like.
func isSerial(name string) bool { return len(name) > 7 && isHardID(name) && !saysWhat(name) }

// haveDevices reports names with several devices in them: kitchen_temperature, cellar_temperature, kitchen_humidity.
func haveDevices(names []string) bool {
	var plain []string
	for _, name := range names[:min(len(names), maxColumns)] {
		plain = append(plain, snake(name))
	}
	devices, covered := inStead(plain)
	return covered > 2 && covered*2 > len(names) && (covered > len(devices) || quantitiesIn(names) > 0)
}

// differences compares the names of a column within each device: whether their values have other units or types, and other sizes
// while those of one name are alike.
func (s *stream) differences(e *evidence, k int, rest, of []int) (types, sizes bool) {
	type look struct {
		kind string
		v    *values
	}
	devices, seen, same, uneven := e.by(rest), map[int][]look{}, map[int][]*values{}, false
	for _, m := range s.measurands(e, append(slices.Clone(rest), k)) {
		for _, i := range of {
			v := e.valuesIn(i, m.rows)
			if v.n == v.unknown+v.failures {
				continue
			}
			unit := cmp.Or(v.unit, s.unitUnder(e, m.rows))
			uneven = uneven || unit != "" // which says more than a size does
			one, device := look{s.columns[i].Name + v.kind("") + dimensionOf(unit), v}, devices[m.rows[0]]
			for _, o := range seen[device] {
				types, sizes = types || o.kind != one.kind, sizes || farAbove(o.v, v) || farAbove(v, o.v)
			}
			name := e.codes[k][m.rows[0]]
			uneven = uneven || slices.ContainsFunc(same[name], func(o *values) bool { return farAbove(o, v) || farAbove(v, o) })
			same[name] = append(same[name], v)
			seen[device] = append(seen[device], one)
			break
		}
	}
	return types, sizes && !uneven
}

// dimensionOf is the same for the units of one quantity.
func dimensionOf(unit string) string {
	return cmp.Or(quantities[unit], quantities[strings.TrimLeft(unit, "kMG")], unit)
}

// farAbove reports numbers that are all many times those of others, and too far from them for thermometers.
func farAbove(high, low *values) bool {
	return high.lo <= high.hi && low.lo <= low.hi && low.lo > 0 && high.lo > 8*low.hi && (high.lo > 100 || high.lo > max(1, 100*low.hi))
}
