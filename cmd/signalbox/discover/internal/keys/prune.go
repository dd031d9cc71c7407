package keys

import (
	"maps"
	"regexp"
	"slices"
	"strings"

	"signalbox/cmd/signalbox/discover/internal/model"
	"signalbox/cmd/signalbox/discover/internal/traits"
	"signalbox/cmd/signalbox/discover/internal/vocab"
)

// pruneKeys removes keys that separate no devices. It removes them one at a time, so that one of two equivalent levels
// stays. canReport allows the removals that the user must be told about.
func pruneKeys(s *model.Stream, e *model.Readings, keys []int, canReport bool) []int {
	for _, i := range slices.Clone(keys) {
		switch c, rest := &s.Columns[i], traits.Without(keys, i); {
		case hasOwnNumbering(s, e, keys, i):
		case repeatsTopic(s, e, rest, i), isRedundantModel(s, e, keys, i), isMeasurementName(s, e, keys, i):
			keys = rest
		case c.KeyFixed:
		case canReport && !c.UserKey && isRelayOrRoute(s, e, keys, i):
			keys = rest
			c.KeyRejected = true
		case isRedundantMessageID(s, e, keys, i):
			keys = rest
		case canReport && describesMessage(s, e, keys, i):
			keys = rest
			c.KeyRejected = true
		}
	}
	return keys
}

// isRedundantModel reports a field with a firmware version that the other keys make unnecessary.
func isRedundantModel(s *model.Stream, e *model.Readings, keys []int, i int) bool {
	c, rest := &s.Columns[i], traits.Without(keys, i)
	versioned := !c.InTopic && !c.KeyFixed && firmwareVersion.MatchString(c.Stats.First())
	return versioned && len(rest) > 0 && e.GroupCount(rest) == e.GroupCount(keys)
}

func isMeasurementName(s *model.Stream, e *model.Readings, keys []int, i int) bool {
	c, rest := &s.Columns[i], traits.Without(keys, i)
	candidate := !c.UserKey && (c.InTopic || vocab.AreMeasured(c.Stats.Distinct))
	return candidate && e.Collisions(rest) <= e.Collisions(keys) && namesOnlyMeasurements(s, e, i, keys)
}

func isRelayOrRoute(s *model.Stream, e *model.Readings, keys []int, i int) bool {
	rest := traits.Without(keys, i)
	relay := traits.Relays(s, e, rest, i) && s.MainValue() != nil && vocab.NamesQuantity(s.MainValue().Name)
	return relay || isRoute(s, e, keys, i)
}

// isRedundantMessageID reports an ID that never repeats, beside a device key that separates the same rows.
func isRedundantMessageID(s *model.Stream, e *model.Readings, keys []int, i int) bool {
	c, rest := &s.Columns[i], traits.Without(keys, i)
	alwaysNew := !c.InTopic && !c.Stats.Repeats && len(c.Stats.Distinct) > 1
	redundant := alwaysNew && traits.MayBeMessageID(c) && e.GroupCount(rest) == e.GroupCount(keys)
	return redundant && slices.ContainsFunc(rest, func(k int) bool { return traits.HasDeviceOnlyName(&s.Columns[k]) })
}

// describesMessage reports a key that holds the number, gateway, type or cause of a message.
func describesMessage(s *model.Stream, e *model.Readings, keys []int, i int) bool {
	rest := traits.Without(keys, i)
	switch {
	case isMessageCounter(s, e, keys, i), isGateway(s, e, keys, i):
		return true
	case s.Columns[i].KeyGuessed:
		return false
	case isKindOfMessage(s, e, keys, i), isKindOfUplink(s, e, rest, i):
		return true
	}
	return isSendReason(s, e, rest, i) || hasSingleSender(s, e, keys, i) || describesEvent(s, e, rest, i)
}

// isSendReason reports a field beside a device key that only says why a message was sent. As a key, each reason would
// leave a stale row.
func isSendReason(s *model.Stream, e *model.Readings, rest []int, c int) bool {
	col, seq := &s.Columns[c], e.Sequence(rest, c)
	field := !col.InTopic && !col.Tag
	sequential := seq.Changes > 0 && !seq.Together
	if !field || !sequential || !e.Varies(rest) {
		return false
	}
	return (seq.Returns == 0 || traits.ContradictionsResolved(e, s, rest, c) == 0) &&
		!slices.ContainsFunc(col.Stats.Distinct, func(v string) bool { return !vocab.Occasion.MatchString(vocab.Snake(v)) })
}

// isKindOfUplink reports a field such as the port of a LoRaWAN device that the topic identifies. No measurement
// appears under two of its values.
func isKindOfUplink(s *model.Stream, e *model.Readings, rest []int, c int) bool {
	if col := &s.Columns[c]; col.InTopic || traits.RankByName(*col) == model.RankDevice || !traits.IsLoRa(s) {
		return false
	}
	if s.Drafts[0].Rows != "" || len(traits.InTopic(s, rest)) == 0 || s.HasValue() {
		return false
	}
	own, shared, _ := traits.Spread(s, e, c)
	_, changed := e.Changes(c, rest)
	return changed > 0 && own > 0 && shared == 0
}

// firmwareVersion matches a model name with a version. As a key, an update would give the device a second row.
var firmwareVersion = vocab.Compile(`(?i)(^|[ _/-])(v|fw ?)\d+\.\d+`)

// repeatsTopic reports a field with one value per topic that some messages, such as a last will, lack.
func repeatsTopic(s *model.Stream, e *model.Readings, rest []int, c int) bool {
	plainField := !s.Columns[c].InTopic && !s.Columns[c].KeyFixed && s.Drafts[0].Rows == ""
	if !plainField || inEveryRow(e, c) || len(traits.InTopic(s, rest)) < len(rest) {
		return false
	}
	_, changed := e.Changes(c, rest)
	return changed == 0 && len(e.Having(c, e.GroupBy(rest))) > 1 && !e.Shared(rest, c)
}

// namesOnlyMeasurements reports a key that names measurements rather than devices: every device has it, and each of
// its values comes with different columns.
func namesOnlyMeasurements(s *model.Stream, e *model.Readings, level int, keys []int) bool {
	rest := traits.Without(keys, level)
	if len(rest) == 0 {
		return false
	}

	about := make([]bool, len(s.Columns))
	for i := range s.Columns {
		about[i] = isAboutMessage(s, e, i, level)
	}

	type place struct{ device, column int }
	// seen holds the first name and value of each device and column. names holds the devices that have each name.
	seen, names := map[place][2]int{}, map[int]map[int]bool{}
	has := map[int]map[int]bool{} // the names that occur with each column
	for row, device := range e.GroupBy(rest) {
		name := e.Codes[level][row]
		if names[name] == nil {
			names[name] = map[int]bool{}
		}
		names[name][device] = true

		for i := range s.Columns {
			isKey := i == level || slices.Contains(keys, i)
			if isKey || e.Codes[i][row] == 0 || about[i] {
				continue
			}
			if s.Columns[level].InTopic && isGenericNumber(&s.Columns[i]) {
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
		text := e.Texts[level][name]
		numbered := vocab.Digits.MatchString(text) || vocab.IsHardID(text) || vocab.NumberedPart.MatchString(text)
		if numbered || (len(devices) < 2 && !vocab.IsKnownWord(componentNumber.ReplaceAllString(text, ""))) {
			return false
		}
	}

	return len(names) > 1 && slices.ContainsFunc(slices.Collect(maps.Values(has)), func(of map[int]bool) bool {
		return len(of) < len(names)
	})
}

// isGenericNumber reports a numeric field whose name, such as free, means nothing without its topic.
func isGenericNumber(c *model.Column) bool {
	if c.Type != "DOUBLE" || c.From == "$" {
		return false
	}
	return slices.Contains(vocab.GenericNames(), c.Name) ||
		(strings.HasSuffix(c.Name, "_value") && vocab.GenericValue.MatchString(vocab.LastPart(c.From)))
}

// isAboutMessage reports a column that may differ between message types, such as a sequence number or the type name.
func isAboutMessage(s *model.Stream, e *model.Readings, i, kind int) bool {
	c := &s.Columns[i]
	if c.Type == "STRING" && !c.Stats.AreStates() && slices.Equal(e.GroupBy([]int{kind}), e.GroupBy([]int{i})) {
		return true
	}
	technical := vocab.ProgramTerm.MatchString(c.Name) || c.Name == "sequence" || vocab.LastPart(c.Name) == "ms"
	return technical || (traits.IsMetadata(c) && !vocab.Position.MatchString(c.Name))
}

// componentNumber matches the number of a Shelly component, as in temperature:0.
var componentNumber = regexp.MustCompile(`:\d+$`)
