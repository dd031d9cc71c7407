package discover

import (
	"fmt"
	"math"
	"slices"
	"strings"
	"time"
)

// A key stands without a question only where two witnesses agree: its name or its values are those of devices, and its readings come
// as those of several devices do. No list of suspects decides, so a key of a kind that nobody has seen is asked about.

// unproved names the keys that lack a witness.
func (s *stream) unproved(e *evidence, keys []int) string {
	var list []string
	for _, c := range slices.Backward(keys) {
		col, rest := &s.columns[c], without(keys, c)
		k := e.course(rest, c)
		switch {
		case col.fixed, s.ofCounter(col):
		case !col.topic && (s.splits(e, rest, c) || e.lacks(c, rest)):
			return fmt.Sprintf("some readings have no %s, and are in a row of their own", col.Name)
		case e.counted[c] && k.changes > 0 && !s.bare():
			return "nothing names the elements of the list, so they are known by their place. That is wrong if their order changes. If they were measured one after the other, their times are wrong: write time.every in edge.yaml. If they are parts of one device: " + guess{stream: s.name, pivot: []string{col.Name}}.flag().String()
		case e.counted[c] && slices.ContainsFunc(s.columns, holdsBoth):
			return "each place of the list has a row, but some hold numbers and others texts. They may be one value with its unit or its time"
		case col.asked || e.counted[c]:
		case !col.topic && withinText.MatchString(col.v.first()):
			return fmt.Sprintf("%s (%s) has a time in it, so each message makes a new row", col.Name, clean(col.v.first(), 60))
		case !col.topic && dateOnly.MatchString(col.v.first()) && notNumber(col.v.first()):
			return fmt.Sprintf("%s (%s) is a date, so each day makes a new row. If it is the time of the measurement: %s", col.Name, clean(col.v.first(), 60), s.answer(timeColumn, "from", col.Name))
		case !col.topic && !idWord.MatchString(col.Name) && len(col.v.distinct) == 1 && (col.v.first() == "0" || col.v.first() == "1") && things.MatchString(col.Name):
			return fmt.Sprintf("%s is always %s. That was taken for its number, and may mean off or on", col.Name, col.v.first())
		case !col.topic && len(e.at) == 1 && len(keys) == 1 && col.mayBeOfMessage():
			return fmt.Sprintf("%s (%s) came once. It may be the number of the message, and not that of a device", col.Name, col.v.examples())
		case col.topic && passing.MatchString(col.Name) && len(col.v.distinct) > 1 && !slices.ContainsFunc(col.v.distinct, func(v string) bool { return !digits.MatchString(v) }):
			return fmt.Sprintf("each %s (%s) has a row. These may be codes of what has happened to one device", col.Name, col.v.examples())
		case s.isNew(e, keys, c):
			return fmt.Sprintf("nearly each message has another %s, so each makes a new row. That is right only if each device has sent once", col.Name)
		case s.saysWhere(e, keys, c):
			return fmt.Sprintf("%s (%s) may be where a device is now. Then it is no part of the key: a device that moves would leave its row behind", col.Name, col.v.examples())
		case s.relays(e, rest, c), s.copies(e, rest, c):
			return fmt.Sprintf("one device seems to have a row under each %s (%s). If these only pass its messages on or repeat them, they are no part of the key", col.Name, col.v.examples())
		case k.changes > 0 && (!s.proves(e, k, rest, c) || s.onlyFollows(e, k, rest, c)), s.passesBelow(e, keys, c), k.changes > 0 && !k.together && s.hasRival(e, rest, c):
			list = append(list, fmt.Sprintf("%s (%s)", col.Name, col.v.examples()))
		}
	}
	if len(list) > 0 {
		return "each " + clean(strings.Join(list, " and each "), 160) + " has a row, but nothing proves that these are devices. They may be states, readings or kinds of messages of one device"
	}
	if slices.ContainsFunc(keys, func(c int) bool { return e.counted[c] && len(e.texts[c]) > 2 }) && s.bare() && !saysWhat(s.name) {
		return "each place of the list has a row. If these are samples of one value, measured one after the other, their times are wrong: write time.every in edge.yaml"
	}
	for _, c := range s.columns {
		if c.passed {
			return fmt.Sprintf("%s (%s) was taken for a value, and not for the name of a device", c.Name, c.v.examples())
		}
	}
	return ""
}

// onlyFollows reports a further key that is not called as a device or a part is, and whose values only come one after the other. However
// well they go with the readings, states would do that, too.
func (s *stream) onlyFollows(e *evidence, k course, rest []int, c int) bool {
	col := &s.columns[c]
	named := slices.Contains([]rank{device, place, built}, col.called())
	return len(rest) > 0 && !named && !col.topic && !col.tag && !strings.HasPrefix(col.From, "key(") && k.quick == 0 && !e.sideBySide(k, rest, c) && !s.namesNumber(c)
}

// passesBelow reports a level of the topic that is not proved beside those before it alone. Later ones may change with it.
func (s *stream) passesBelow(e *evidence, keys []int, c int) bool {
	before := keys[:slices.Index(keys, c)]
	k := e.course(before, c)
	return s.columns[c].topic && e.varies(before) && k.stays > k.changes && k.changes > 0 && (k.even || k.returns == 0)
}

// maxNameLevels is how many levels of a topic still look like the name of a device.
const maxNameLevels = 7

// isNew reports a key whose values hardly come again, although they had their chance.
func (s *stream) isNew(e *evidence, keys []int, c int) bool {
	col, before := &s.columns[c], keys[:slices.Index(keys, c)]
	if !e.again(keys) && len(s.inTopic(keys)) > maxNameLevels && col.topic {
		return true
	}
	if e.again(keys) || e.brief && !col.v.areFleeting() {
		return false
	}
	if k := e.course(before, c); k.even && k.slow && k.changes > 2 && e.varies(before) {
		return true
	}
	k := e.course(without(keys, c), c)
	return k.pairs > 2 && k.changes > 0 && (col.topic && (col.v.areFleeting() || k.pairs > 4 && k.changes == k.pairs && k.returns == 0 && s.hasReturning(e, c)) || !col.topic && s.repeated() && !areMeasured(col.v.distinct))
}

// hasReturning reports another column with ids that come again, as those of devices do.
func (s *stream) hasReturning(e *evidence, c int) bool {
	for i := range s.columns {
		if o := &s.columns[i]; i != c && !o.key && o.identifies() && e.returns(i) {
			return true
		}
	}
	return false
}

// proves reports a key for which both witnesses speak, beside the other keys.
func (s *stream) proves(e *evidence, k course, rest []int, c int) bool {
	col := &s.columns[c]
	names := col.v.distinct
	alone, own, ends := !e.varies(rest), !e.shared(rest, c), e.ends(s, rest, c) > 0
	switch {
	case k.together:
		return !col.mayMeasure()
	case !k.even && s.toggles(e, rest, c), col.topic && e.sideBySide(k, rest, c):
		return true
	case col.v.areStates(), len(names) > 1 && ways.MatchString(names[0]) && ways.MatchString(names[1]):
		return false
	case areMeasured(names) && !sameStem(names[0], names[1]):
		return col.topic && alone || !k.even || k.inTurn || k.returns == 0 && k.changes == k.pairs
	case !s.namesDevices(c, own):
		return false
	case !col.topic && k.returns == 0 && k.changes == k.pairs && (col.mayBeOfMessage() || !col.calledAsDevice() && e.grows(rest, c, 1) || col.Type != "STRING" && !col.identifies()): // of the message, or a reading
		return false
	case k.even && !k.inTurn && k.returns > 0 && !col.topic && col.Type != "STRING" && !col.identifies(): // at one pace, and in no order: a reading
		return false
	case alone && (col.topic || col.callsDevice() && (col.identifies() || s.main() == nil)), e.sideBySide(k, rest, c), k.inTurn && k.quick*2 >= k.changes:
		return true
	case k.returns == 0:
		return s.cameOnce(e, k, rest, c)
	case k.even && k.slow && !own: // each device has its pace without it
		return false
	case k.even: // a gateway asks its devices in turn
		return (k.inTurn || alone) && (col.topic || col.callsDevice() || ends)
	case col.topic:
		return own || k.inTurn || s.regular() || slices.ContainsFunc(names, isID)
	}
	inList := s.tables[0].rows != "" && !strings.HasPrefix(col.From, "@.")
	return ends && (k.returns > 2 && (own || k.inTurn) || k.returns > 1 && col.called() == place) || col.callsDevice() && k.inTurn && (own || inList)
}

// cameOnce reports values that follow each other and have not come again, as devices do that were heard once: in a burst, or with names
// that say so. A value that has lasted before the next one came is a state.
func (s *stream) cameOnce(e *evidence, k course, rest []int, c int) bool {
	col := &s.columns[c]
	switch {
	case col.topic && !slices.ContainsFunc(rest, func(i int) bool { return i < c && len(s.columns[i].v.distinct) > 1 }): // the first name in the topic
		return true
	case col.callsOnlyDevices() && col.Type == "STRING" && !e.varies(s.inTopic(rest)): // or in the message
		return true
	case k.stays > 0 && e.varies(rest):
		return false
	case k.quick*2 >= k.changes, !e.varies(rest):
		return k.stays == 0 || k.pairs < 3
	}
	return col.topic && !k.even && !e.grows(rest, c, math.Inf(1)) && (col.v.areIDs() || !e.shared(rest, c))
}

// hasRival reports a key that is not called as a device is, beside another column that may name the devices as well: it separates the
// same rows, and the key has plain words or the other is called as a machine is; or it separates fewer, and each has a steady pace.
func (s *stream) hasRival(e *evidence, rest []int, c int) bool {
	col := &s.columns[c]
	if col.topic || col.called() == device && col.calledAsDevice() || s.hasValue() {
		return false
	}
	for i := range s.columns {
		o, with := &s.columns[i], append(slices.Clone(rest), i)
		if serial := o.v.whole && o.v.lo > 1e6 && o.v.again; o.key || !serial && (o.Type != "STRING" || o.called() == noKey) || len(o.v.distinct) < 2 {
			continue
		}
		better := !col.identifies() || ownPlace.MatchString(col.From) || machineWord.MatchString(o.Name)
		if k := e.course(with, c); k.changes > 0 && k.even && !k.inTurn || better && slices.Equal(e.by(with), e.by(append(slices.Clone(rest), c))) {
			return true
		}
	}
	return false
}

// relays reports a key under several of whose names stands one address: it says who heard a device, not which it is.
func (s *stream) relays(e *evidence, rest []int, c int) bool {
	return s.columns[c].topic && slices.ContainsFunc(rest, func(i int) bool {
		names := s.columns[i].v.distinct
		return i > c && len(names) > 1 && macAddress.MatchString(names[0]) && e.shared([]int{c}, i)
	})
}

// isGateway reports names of gateways beside addresses or serial numbers that no two devices have. A device stays the same when another gateway hears it.
func (s *stream) isGateway(e *evidence, keys []int, c int) bool {
	col, rest := &s.columns[c], without(keys, c)
	passesOn := func(name string) bool { // a reader of cards is the device
		return gatewayName.MatchString(name) || readerName.MatchString(name) && slices.ContainsFunc(s.measures(), s.isTemperature)
	}
	called := col.topic && !slices.ContainsFunc(col.v.distinct, func(name string) bool { return !passesOn(name) }) || !col.topic && passesOn(col.Name)
	return called && !col.said && e.rows(rest) == e.rows(keys) && slices.ContainsFunc(rest, func(i int) bool {
		o := &s.columns[i]
		serial := len(col.v.distinct) > 1 && o.Type == "STRING" && o.callsOnlyDevices() && longNumber.MatchString(o.v.first())
		return (macAddress.MatchString(o.v.first()) || serial) && (!o.topic || s.levelOf(o) > s.levelOf(col))
	})
}

var longNumber = lazy(`\d{4}`)

// isRoute reports a level of the topic that says where the vehicle behind it drives now.
func (s *stream) isRoute(e *evidence, keys []int, c int) bool {
	col, rest := &s.columns[c], without(keys, c)
	return col.topic && (ofWork.MatchString(col.Name) || col.Name == "line") && slices.ContainsFunc(s.columns, moving) && e.rows(rest) == e.rows(keys) &&
		slices.ContainsFunc(s.inTopic(rest), func(i int) bool { return s.levelOf(&s.columns[i]) > s.levelOf(col) })
}

var gatewayName = lazy(`(?i)^(gw|gateway|hub|bridge|scanner)`)

var readerName = lazy(`(?i)^(reader|receiver|repeater)`)

// idOfNumbered finds the address in members that are only numbered, as DS18B20-1 is. They get other numbers when a probe comes or goes.
// -1 = there is none.
func (s *stream) idOfNumbered(e *evidence, keys []int, k int) int {
	names, stem := e.texts[k], func(name string) string { return strings.TrimRight(name, "0123456789_-") }
	other := func(name string) bool { return stem(name) != stem(names[1]) || isHardID(name) && len(name) > 11 }
	if s.columns[k].From != "key(@)" || s.columns[k].said || len(names) < 2 || slices.ContainsFunc(names[1:], other) {
		return -1
	}
	for i, c := range s.columns {
		if strings.HasPrefix(c.From, "@.") && c.called() == device && isHardID(c.v.first()) && e.filled(i) == len(e.at) && slices.Equal(e.by(keys), e.by(append(without(keys, k), i))) {
			return i
		}
	}
	return -1
}

// saysWhere reports a level of the topic before the name of something that moves, which its messages have for its place.
func (s *stream) saysWhere(e *evidence, keys []int, c int) bool {
	rest := without(keys, c)
	if !s.columns[c].topic || !e.varies(s.inTopic(rest)) || !slices.Equal(e.by(rest), e.by(keys)) || !slices.ContainsFunc(s.columns, moving) {
		return false
	}
	return slices.ContainsFunc(s.columns, func(o col) bool {
		return !o.topic && whereWord.MatchString(o.Name) && len(o.v.distinct) > 1 && slices.Contains(s.columns[c].v.distinct, o.v.first())
	})
}

func moving(c col) bool { return ofMoving.MatchString(c.Name) }

var (
	ofMoving  = lazy(`(^|_)(x|lat|latitude|distance)$`)
	whereWord = lazy(`(^|_)(zone|room|area|location|state)$`)
)

// copies reports a level of the topic under whose names the same numbers come at the same moment, again and again.
func (s *stream) copies(e *evidence, rest []int, c int) bool {
	if !s.columns[c].topic {
		return false
	}
	last, same := map[int]int{}, map[[2]int]bool{}
	for row, device := range e.by(rest) {
		before, ok := last[device]
		if last[device] = row; !ok || e.codes[c][before] == e.codes[c][row] || e.times[row].Sub(e.times[before]).Abs() >= oneBurst {
			continue
		}
		for _, i := range e.telling {
			switch x, y := e.codes[i][before], e.codes[i][row]; {
			case x == 0, y == 0, s.columns[i].Type != "DOUBLE", noLimit.MatchString(s.columns[i].Name):
			case x != y:
				return false
			default:
				same[[2]int{i, x}] = true
			}
		}
	}
	return len(same) > 2
}

// withinText is a day with its time within a text.
var withinText = lazy(`20\d\d-?[01]\d-?[0-3]\d[T ]\d\d:?\d\d`)

var macAddress = lazy(`^([[:xdigit:]]{2}[:-]?){5,7}[[:xdigit:]]{2}$`)

// namesDevices reports a key whose name or values are those of devices, of their parts, or of what one value measures. own says that no
// two devices have the same.
func (s *stream) namesDevices(c int, own bool) bool {
	col := &s.columns[c]
	switch r := col.called(); {
	case col.topic, strings.HasPrefix(col.From, "key("), r == device, r == built, r == place:
		return true
	case s.hasValue() && col.Type == "STRING":
		return true
	}
	return (col.v.areIDs() || own) && !col.mayMeasure()
}

// bare reports rows that are one value of a list each.
func (s *stream) bare() bool {
	return slices.ContainsFunc(s.columns, func(c col) bool { return c.From == "@" })
}

func notNumber(text string) bool { return !number.MatchString(text) }

// ways are directions: of each event, or of two counters.
var ways = lazy(`(?i)^(in|out|enter|entry|exit|leave|up|down)$`)

// regular reports a stream most of whose messages come on topics with a steady pace: these live side by side.
func (s *stream) regular() bool {
	times, all, steady := map[string][]time.Time{}, 0, 0
	for _, t := range s.tables {
		for _, m := range t.samples {
			times[m.Topic] = append(times[m.Topic], m.At)
		}
	}
	for _, list := range times {
		var gaps []time.Duration
		for i := 1; i < len(list); i++ {
			gaps = append(gaps, list[i].Sub(list[i-1]))
		}
		if all += len(list); len(gaps) > 1 && areEven(gaps) || beatOf(gaps) > 0 {
			steady += len(list)
		}
	}
	return steady*2 > all
}

// repeated reports a stream whose topics had several messages each, so that names had their chance to come again.
func (s *stream) repeated() bool {
	messages, topics := 0, map[string]bool{}
	for _, t := range s.tables {
		for _, m := range t.samples {
			messages, topics[m.Topic] = messages+1, true
		}
	}
	return messages >= 4*len(topics)
}

// spread counts the measurements that one name of a key has alone, those that several have, and the names that have any.
func (s *stream) spread(e *evidence, key int) (own, shared, names int) {
	with, radio := map[int]bool{}, s.isLoRa()
	for i := range s.columns {
		c := &s.columns[i]
		if c.Type != "DOUBLE" || c.key || c.describes() && !position.MatchString(c.Name) || c.v.areTimes() || i == key || radio && (c.isCarrier() || ofProgram.MatchString(c.Name)) {
			continue
		}
		has := map[int]bool{}
		for row, code := range e.codes[i] {
			if name := e.codes[key][row]; code > 0 {
				has[name], with[name] = true, true
			}
		}
		if len(has) > 1 {
			shared++
		} else {
			own += len(has)
		}
	}
	return own, shared, len(with)
}

// isKindOfMessage reports a key of words, or of long numbers, that devices have in common, and under each of whose names stand other measurements. Without it nothing is overwritten.
func (s *stream) isKindOfMessage(e *evidence, keys []int, key int) bool {
	rest := without(keys, key)
	own, shared, names := s.spread(e, key)
	_, changed := e.changes(key, rest)
	c := &s.columns[key]
	words := shared == 0 && !slices.ContainsFunc(c.v.distinct, isID)
	numbers := c.topic && own > shared && !slices.ContainsFunc(c.v.distinct, func(v string) bool { return len(v) < 4 || notNumber(v) }) // of NMEA 2000, and others
	port := !c.topic && own > shared && (lastPart(c.Name) == "port" || c.called() == kind)
	all := e.varies(rest) && e.rows(keys) == e.rows(rest)*e.rows([]int{key}) // each device has each
	last := c.topic && key == slices.Max(s.inTopic(keys)) && !slices.ContainsFunc(c.v.distinct, isPart)
	if ofSender.MatchString(c.Name) && c.v.words == 0 && c.v.hi < 32 && names > 1 && own >= names && s.otherMembers(e, key) { // the types of packets of a radio
		return true
	}
	if all && (words || last) && names > 1 && shared == 0 && !s.hasValue() && !c.tag {
		return true
	}
	return names > 1 && (words || numbers || port) && own > 1 && changed > 0 && (e.shared(rest, key) || !c.topic && c.called() == kind && !e.varies(rest)) && !s.hasValue() && s.tables[0].rows == "" && !c.tag
}

// ofOneSender reports a key of words under which messages have other members, while they say by an id that one device sends them, and
// agree in what they have in common.
func (s *stream) ofOneSender(e *evidence, keys []int, key int) bool {
	rest := without(keys, key)
	own, _, _ := s.spread(e, key)
	if names := s.columns[key].v.distinct; own == 0 || len(names) < 2 || slices.ContainsFunc(names, isID) || s.hasValue() || s.tables[0].rows != "" || s.columns[key].tag {
		return false
	}
	for i := range s.columns {
		id, with := &s.columns[i], append(slices.Clone(rest), i)
		if i != key && !id.topic && (id.callsOnlyDevices() && isHardID(id.v.first()) || id.Name == "id" && e.varies(rest)) && !aroundWord.MatchString(id.Name) && e.filled(i) == len(e.at) && e.rows(with) == e.rows(rest) && e.rows([]int{i}) == e.rows(rest) {
			return e.rows(keys) > e.rows(rest) && e.ends(s, rest, key) == 0 && s.otherMembers(e, key)
		}
	}
	return false
}

// otherMembers reports that no two names of a key have the same columns.
func (s *stream) otherMembers(e *evidence, key int) bool {
	seen := map[string]bool{}
	has := make([][]byte, len(e.texts[key]))
	for row, name := range e.codes[key] {
		if has[name] == nil {
			has[name] = make([]byte, len(s.columns))
		}
		for i := range s.columns {
			has[name][i] |= byte(min(1, e.codes[i][row]))
		}
	}
	for _, columns := range has[1:] {
		seen[string(columns)] = true
	}
	return len(seen) == len(has)-1
}

// apart finds a key under each of whose names stand other numbers: they may be kinds of messages of one device. Where each device has
// these names, it is enough that most numbers are others.
func (s *stream) apart(e *evidence, keys []int) string {
	for _, key := range keys {
		c, each := &s.columns[key], e.shared(without(keys, key), key)
		if c.fixed || s.tables[0].dialect != nil || len(c.v.distinct) < 2 || !each && slices.ContainsFunc(c.v.distinct, isID) {
			continue
		}
		if own, shared, names := s.spread(e, key); names > 1 && (shared == 0 || each && own > shared && !s.hasValue() && s.tables[0].rows == "") {
			return fmt.Sprintf("%s have %s in common, and each has a row. They may be parts of one device, or kinds of its messages", clean(strings.Join(c.v.distinct[:2], " and "), 50), map[bool]string{true: "no value", false: "few values"}[shared == 0])
		}
	}
	return ""
}

// comeAndGo finds names in lists that are no addresses, and that most messages of a device lack: their rows grow old.
func (s *stream) comeAndGo(e *evidence, keys []int) string {
	for _, key := range keys {
		c := &s.columns[key]
		if strings.Contains(c.From, "@") && !c.asked && slices.ContainsFunc(s.columns, func(o col) bool { return ofDetection.MatchString(o.Name) }) {
			return fmt.Sprintf("each %s of the list has a row, but these seem to be what a camera sees pass. The row of one that is gone stays, with its last time", c.Name)
		}
		if !s.tables[0].passes || !strings.Contains(c.From, "@") || slices.ContainsFunc(c.v.distinct, isHardID) || c.asked || s.ofCounter(c) || areMeasured(c.v.distinct) {
			continue
		}
		messages, had := map[int]map[int]bool{}, map[[2]int]int{}
		for row, device := range e.by(without(keys, key)) {
			if messages[device] == nil {
				messages[device] = map[int]bool{}
			}
			messages[device][e.message(row)] = true
			had[[2]int{device, e.codes[key][row]}]++
		}
		for who, n := range had {
			if all := len(messages[who[0]]); all > 1 && n*3 <= all*2 {
				return fmt.Sprintf("each %s of the list has a row, but they come and go. The row of one that is gone stays, with its last time", c.Name)
			}
		}
	}
	return ""
}

var ofDetection = lazy(`(^|_)(bounding_?box|bbox|confidence$)`)

// holdsBoth reports the elements of a list of which some are numbers, and others are not.
func holdsBoth(c col) bool { return c.From == "@" && c.v.mixed() }
