package discover

import (
	"maps"
	"regexp"
	"slices"
	"strings"
)

// A key that was found may part no devices. Then it is taken back.

// withoutNeedless takes back keys that part no devices, one after the other: of two levels that say the same, one stays. remarks says
// that a person reads of a key that was taken for a value.
func (s *stream) withoutNeedless(e *evidence, keys []int, remarks bool) []int {
	for _, i := range slices.Clone(keys) {
		switch c, rest := &s.columns[i], without(keys, i); {
		case s.ownsNumbers(e, keys, i):
		case s.repeatsTopic(e, rest, i), !c.topic && !c.fixed && withFirmware.MatchString(c.v.first()) && len(rest) > 0 && e.rows(rest) == e.rows(keys):
			keys = rest
		case !c.said && (c.topic || areMeasured(c.v.distinct)) && e.twice(rest) <= e.twice(keys) && s.onlySays(e, i, keys):
			keys = rest
		case !c.fixed && remarks && !c.said && (s.relays(e, rest, i) && s.main() != nil && saysWhat(s.main().Name) || s.isRoute(e, keys, i)):
			keys, c.passed = rest, true
		case !c.fixed && !c.topic && c.mayBeOfMessage() && !c.v.again && len(c.v.distinct) > 1 && e.rows(rest) == e.rows(keys) && slices.ContainsFunc(rest, func(k int) bool { return s.columns[k].callsOnlyDevices() }):
			keys = rest
		case !c.fixed && remarks && (s.countsMessages(e, keys, i) || s.isGateway(e, keys, i) || !c.asked && (s.isKindOfMessage(e, keys, i) || s.isKindOfUplink(e, rest, i) || s.saysWhy(e, rest, i) || s.ofOneSender(e, keys, i) || s.happens(e, rest, i))):
			keys, c.passed = rest, true
		}
	}
	return keys
}

// occasion are reasons for which a device sends the same values.
var occasion = lazy(`^((value|status|state|data|on)_?)?(state|status|event|changed?|update|periodic|cyclic|timer|interval|report|poll|init|initial|startup|boot|full|delta|snapshot)$`)

// saysWhy reports a member with nothing but such reasons, beside a key that names devices. Each reason would keep a row with old values.
func (s *stream) saysWhy(e *evidence, rest []int, c int) bool {
	col, k := &s.columns[c], e.course(rest, c)
	return !col.topic && !col.tag && e.varies(rest) && k.changes > 0 && !k.together && (k.returns == 0 || e.ends(s, rest, c) == 0) &&
		!slices.ContainsFunc(col.v.distinct, func(v string) bool { return !occasion.MatchString(snake(v)) })
}

// isKindOfUplink reports a port or the like of a LoRaWAN device that its topic names. No measurement comes under two of its values.
func (s *stream) isKindOfUplink(e *evidence, rest []int, c int) bool {
	if col := &s.columns[c]; col.topic || col.called() == device || !s.isLoRa() || s.tables[0].rows != "" || len(s.inTopic(rest)) == 0 || s.hasValue() {
		return false
	}
	own, shared, _ := s.spread(e, c)
	_, changed := e.changes(c, rest)
	return changed > 0 && own > 0 && shared == 0
}

// withFirmware are names of a model and its firmware. An update would give the device a second row.
var withFirmware = lazy(`(?i)(^|[ _/-])(v|fw ?)\d+\.\d+`)

// repeatsTopic reports a member that some messages lack, as a last will does, while each of several topics has one of its own.
func (s *stream) repeatsTopic(e *evidence, rest []int, c int) bool {
	if col := &s.columns[c]; col.topic || col.fixed || s.tables[0].rows != "" || e.filled(c) == len(e.at) || len(s.inTopic(rest)) < len(rest) {
		return false
	}
	_, changed := e.changes(c, rest)
	return changed == 0 && len(e.having(c, e.by(rest))) > 1 && !e.shared(rest, c)
}

// onlySays reports a key that says what is measured, and not who measures: each device has it, and under each of its names
// other columns.
func (s *stream) onlySays(e *evidence, level int, keys []int) bool {
	rest := without(keys, level)
	if len(rest) == 0 {
		return false
	}
	about := make([]bool, len(s.columns))
	for i := range s.columns {
		about[i] = s.isAboutMessage(e, i, level)
	}
	type place struct{ device, column int }
	seen, names := map[place][2]int{}, map[int]map[int]bool{} // name and value; devices by name
	has := map[int]map[int]bool{}                             // names by column
	for row, device := range e.by(rest) {
		name := e.codes[level][row]
		if names[name] == nil {
			names[name] = map[int]bool{}
		}
		names[name][device] = true
		for i := range s.columns {
			if i == level || slices.Contains(keys, i) || e.codes[i][row] == 0 || about[i] {
				continue
			}
			if c := &s.columns[i]; s.columns[level].topic && c.Type == "DOUBLE" && (slices.Contains(generic, c.Name) || strings.HasSuffix(c.Name, "_value") && oneValue.MatchString(lastPart(c.From))) && c.From != "$" { // free, of what?
				return false
			}
			if has[i] == nil {
				has[i] = map[int]bool{}
			}
			has[i][name] = true
			before, ok := seen[place{device, i}]
			if now := [2]int{name, e.codes[i][row]}; !ok {
				seen[place{device, i}] = now
			} else if before[0] != name && before[1] != now[1] {
				return false
			}
		}
	}
	if shared := len(slices.Compact(slices.Sorted(slices.Values(e.by(rest))))); shared == len(slices.Compact(slices.Sorted(slices.Values(e.by(keys))))) && len(names) > 1 && shared > 1 {
		return false
	}
	for name, devices := range names {
		if text := e.texts[level][name]; digits.MatchString(text) || isHardID(text) || parts.MatchString(text) || len(devices) < 2 && !isWord(component.ReplaceAllString(e.texts[level][name], "")) {
			return false
		}
	}
	return len(names) > 1 && slices.ContainsFunc(slices.Collect(maps.Values(has)), func(of map[int]bool) bool { return len(of) < len(names) })
}

// isAboutMessage reports a column that each kind of message may have in its own way: its number, or a text that says its kind.
func (s *stream) isAboutMessage(e *evidence, i, kind int) bool {
	c := &s.columns[i]
	if c.Type == "STRING" && !c.v.areStates() && slices.Equal(e.by([]int{kind}), e.by([]int{i})) {
		return true
	}
	return c.describes() && !position.MatchString(c.Name) || ofProgram.MatchString(c.Name) || c.Name == "sequence" || lastPart(c.Name) == "ms"
}

// component is the number of a part of a Shelly: temperature:0.
var component = regexp.MustCompile(`:\d+$`)
