package keys

import (
	"maps"
	"regexp"
	"slices"
	"strings"

	"signalbox/edge/discover/internal/model"
	"signalbox/edge/discover/internal/traits"
	"signalbox/edge/discover/internal/vocab"
)

// A key that was found may part no devices. Then it is taken back.

// withoutNeedless takes back keys that part no devices, one after the other: of two levels that say the same, one
// stays. findings says that the user reads of a key that was taken for a value.
func withoutNeedless(s *model.Stream, e *model.Readings, keys []int, remarks bool) []int {
	for _, i := range slices.Clone(keys) {
		switch c, rest := &s.Columns[i], traits.Without(keys, i); {
		case ownsNumbers(s, e, keys, i):
		case repeatsTopic(s, e, rest, i),
			!c.InTopic && !c.KeyFixed && withFirmware.MatchString(c.Stats.First()) && len(rest) > 0 &&
				e.GroupCount(rest) == e.GroupCount(keys):
			keys = rest
		case !c.UserKey && (c.InTopic || vocab.AreMeasured(c.Stats.Distinct)) &&
			e.Collisions(rest) <= e.Collisions(keys) && onlySays(s, e, i, keys):
			keys = rest
		case !c.KeyFixed && remarks && !c.UserKey &&
			(traits.Relays(s, e, rest, i) && s.MainValue() != nil && vocab.NamesQuantity(s.MainValue().Name) ||
				isRoute(s, e, keys, i)):
			keys, c.KeyRejected = rest, true
		case !c.KeyFixed && !c.InTopic && traits.MayBeMessageID(c) && !c.Stats.Repeats && len(c.Stats.Distinct) > 1 &&
			e.GroupCount(rest) == e.GroupCount(keys) &&
			slices.ContainsFunc(rest, func(k int) bool { return traits.HasDeviceOnlyName(&s.Columns[k]) }):
			keys = rest
		case !c.KeyFixed && remarks &&
			(countsMessages(s, e, keys, i) || isGateway(s, e, keys, i) ||
				!c.KeyGuessed && (isKindOfMessage(s, e, keys, i) || isKindOfUplink(s, e, rest, i) ||
					saysWhy(s, e, rest, i) || ofOneSender(s, e, keys, i) || describesEvent(s, e, rest, i))):
			keys, c.KeyRejected = rest, true
		}
	}
	return keys
}

// saysWhy reports a field with nothing but such reasons, beside a key that names devices. Each reason would keep a
// row with old values.
func saysWhy(s *model.Stream, e *model.Readings, rest []int, c int) bool {
	col, k := &s.Columns[c], e.Sequence(rest, c)
	return !col.InTopic && !col.Tag && e.Varies(rest) && k.Changes > 0 && !k.Together &&
		(k.Returns == 0 || traits.ContradictionsResolved(e, s, rest, c) == 0) &&
		!slices.ContainsFunc(col.Stats.Distinct, func(v string) bool { return !vocab.Occasion.MatchString(vocab.Snake(v)) })
}

// isKindOfUplink reports a port or the like of a LoRaWAN device that its topic names. No measurement comes under two
// of its values.
func isKindOfUplink(s *model.Stream, e *model.Readings, rest []int, c int) bool {
	if col := &s.Columns[c]; col.InTopic || traits.RankByName(*col) == model.RankDevice || !traits.IsLoRa(s) ||
		s.Drafts[0].Rows != "" || len(traits.InTopic(s, rest)) == 0 || s.HasValue() {
		return false
	}
	own, shared, _ := traits.Spread(s, e, c)
	_, changed := e.Changes(c, rest)
	return changed > 0 && own > 0 && shared == 0
}

// withFirmware are names of a model and its firmware. An update would give the device a second row.
var withFirmware = vocab.Compile(`(?i)(^|[ _/-])(v|fw ?)\d+\.\d+`)

// repeatsTopic reports a field that some messages lack, as a last will does, while each of several topics has one of
// its own.
func repeatsTopic(s *model.Stream, e *model.Readings, rest []int, c int) bool {
	if col := &s.Columns[c]; col.InTopic || col.KeyFixed || s.Drafts[0].Rows != "" || e.Filled(c) == len(e.Instants) ||
		len(traits.InTopic(s, rest)) < len(rest) {
		return false
	}
	_, changed := e.Changes(c, rest)
	return changed == 0 && len(e.Having(c, e.GroupBy(rest))) > 1 && !e.Shared(rest, c)
}

// onlySays reports a key that says what is measured, and not who measures: each device has it, and under each of its
// names other columns.
func onlySays(s *model.Stream, e *model.Readings, level int, keys []int) bool {
	rest := traits.Without(keys, level)
	if len(rest) == 0 {
		return false
	}
	about := make([]bool, len(s.Columns))
	for i := range s.Columns {
		about[i] = isAboutMessage(s, e, i, level)
	}
	type place struct{ device, column int }
	seen, names := map[place][2]int{}, map[int]map[int]bool{} // name and value; devices by name
	has := map[int]map[int]bool{}                             // names by column
	for row, device := range e.GroupBy(rest) {
		name := e.Codes[level][row]
		if names[name] == nil {
			names[name] = map[int]bool{}
		}
		names[name][device] = true
		for i := range s.Columns {
			if i == level || slices.Contains(keys, i) || e.Codes[i][row] == 0 || about[i] {
				continue
			}
			if c := &s.Columns[i]; s.Columns[level].InTopic && c.Type == "DOUBLE" &&
				(slices.Contains(vocab.GenericNames(), c.Name) ||
					strings.HasSuffix(c.Name, "_value") && vocab.GenericValue.MatchString(vocab.LastPart(c.From))) &&
				c.From != "$" { // free, of what?
				return false
			}
			if has[i] == nil {
				has[i] = map[int]bool{}
			}
			has[i][name] = true
			before, ok := seen[place{device, i}]
			if now := [2]int{name, e.Codes[i][row]}; !ok {
				seen[place{device, i}] = now
			} else if before[0] != name && before[1] != now[1] {
				return false
			}
		}
	}
	if shared := len(slices.Compact(slices.Sorted(slices.Values(e.GroupBy(rest))))); shared ==
		len(slices.Compact(slices.Sorted(slices.Values(e.GroupBy(keys))))) && len(names) > 1 && shared > 1 {
		return false
	}
	for name, devices := range names {
		if text := e.Texts[level][name]; vocab.Digits.MatchString(text) || vocab.IsHardID(text) ||
			vocab.NumberedPart.MatchString(text) ||
			len(devices) < 2 && !vocab.IsKnownWord(component.ReplaceAllString(e.Texts[level][name], "")) {
			return false
		}
	}
	return len(names) > 1 && slices.ContainsFunc(slices.Collect(maps.Values(has)), func(of map[int]bool) bool {
		return len(of) < len(names)
	})
}

// isAboutMessage reports a column that each kind of message may have in its own way: its number, or a string that
// says its kind.
func isAboutMessage(s *model.Stream, e *model.Readings, i, kind int) bool {
	c := &s.Columns[i]
	if c.Type == "STRING" && !c.Stats.AreStates() && slices.Equal(e.GroupBy([]int{kind}), e.GroupBy([]int{i})) {
		return true
	}
	return traits.IsMetadata(c) && !vocab.Position.MatchString(c.Name) || vocab.ProgramTerm.MatchString(c.Name) ||
		c.Name == "sequence" || vocab.LastPart(c.Name) == "ms"
}

// component is the number of a part of a Shelly: temperature:0.
var component = regexp.MustCompile(`:\d+$`)
