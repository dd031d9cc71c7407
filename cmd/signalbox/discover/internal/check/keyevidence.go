package check

import (
	"cmp"
	"fmt"
	"slices"
	"strings"

	"signalbox/cmd/signalbox/discover/internal/model"
	"signalbox/cmd/signalbox/discover/internal/payload"
	"signalbox/cmd/signalbox/discover/internal/prose"
	"signalbox/cmd/signalbox/discover/internal/traits"
	"signalbox/cmd/signalbox/discover/internal/vocab"
)

// A key passes only with two kinds of evidence: its name or values look like devices, and its readings arrive like
// those of several devices. There is no blocklist, so unfamiliar kinds of key are reported too.

// minSerialNumber is the value above which a repeating integer may be a serial number.
const minSerialNumber = 1e6

// unprovenColumns describes the key columns that lack evidence, or returns "".
func unprovenColumns(s *model.Stream, e *model.Readings, keys []int) string {
	var list []string
	var doubtful *model.Column
	for _, c := range slices.Backward(keys) {
		col, rest := &s.Columns[c], traits.Without(keys, c)
		seq := e.Sequence(rest, c)
		singleReading := len(e.Instants) == 1 && len(keys) == 1
		switch {
		case col.KeyFixed, isCounterKey(s, col):
		case !col.InTopic && (traits.Splits(s, e, rest, c) || isSometimesMissing(e, c, rest)):
			return fmt.Sprintf("devices are identified by `%s`, but some readings lack that field, and show up as an "+
				"extra device without a name", col.Name) + dropKeyAdvice(s, col)
		case e.IsPosition[c] && seq.Changes > 0 && !traits.IsBareList(s):
			return fmt.Sprintf("the elements of %s have no ID, so each is treated as a separate device, numbered by "+
				"its position (column `%s`). If the order changes, their values get mixed up. If they are parts of "+
				"one device, give each its own column with %s. %s", describeList(s), col.Name,
				model.ColumnsOverride("--pivot", s.Name, []string{col.Name}), samplesAdvice)
		case e.IsPosition[c] && slices.ContainsFunc(s.Columns, hasMixedElements):
			return fmt.Sprintf("each element of %s is treated as a separate device. The column `%[3]s` numbers them. "+
				"But the list mixes numbers and strings, so it may be one reading, such as a value and its unit. "+
				"If so, give each element its own column with %[2]s", describeList(s),
				model.ColumnsOverride("--pivot", s.Name, []string{col.Name}), col.Name)
		case col.KeyGuessed || e.IsPosition[c]:
		case !col.InTopic && embeddedTimestamp.MatchString(col.Stats.First()):
			return fmt.Sprintf("devices are identified by `%s` (e.g. %s), which contains a timestamp, so every "+
				"message appears as a new device",
				col.Name, prose.Clean(col.Stats.First(), 60)) + dropKeyAdvice(s, col)
		case !col.InTopic && vocab.DateOnly.MatchString(col.Stats.First()) && payload.NotNumber(col.Stats.First()):
			return fmt.Sprintf("devices are identified by `%s` (e.g. %s), which is a date, so every day appears as a "+
				"new device. To make that date the timestamp, use %s",
				col.Name, prose.Clean(col.Stats.First(), 60), s.FixFor(model.TimeColumn, "from", col.Name)) +
				dropKeyAdvice(s, col)
		case !col.InTopic && mayBeSwitchState(col):
			return fmt.Sprintf("devices are identified by `%s`, which was always %s. If it is really an on/off "+
				"state, a device will appear twice when it switches",
				col.Name, col.Stats.First()) + dropKeyAdvice(s, col)
		case !col.InTopic && singleReading && traits.MayBeMessageID(col):
			return fmt.Sprintf("devices are identified by `%s` (e.g. %s), but only one reading was seen. "+
				"If that is really a message ID, every message will appear as a new device",
				col.Name, col.Stats.Examples()) + dropKeyAdvice(s, col)
		case col.InTopic && mayBeEventCode(col):
			return fmt.Sprintf("each value of column `%s` (e.g. %s) is treated as a separate device, but these may "+
				"be event codes of one device",
				col.Name, col.Stats.Examples()) + dropKeyAdvice(s, col)
		case changesPerMessage(s, e, keys, c):
			return fmt.Sprintf("devices are identified by `%s`, but it has a new value in almost every message, so "+
				"nearly every message appears as a new device", col.Name) + dropKeyAdvice(s, col)
		case isCurrentLocation(s, e, keys, c):
			return fmt.Sprintf("devices are identified by `%s` (e.g. %s), which may be their current location. "+
				"A device that moves would then appear twice", col.Name, col.Stats.Examples()) + dropKeyAdvice(s, col)
		case traits.Relays(s, e, rest, c), carriesDuplicates(s, e, rest, c):
			return fmt.Sprintf("the values of `%s` (e.g. %s) are treated as separate devices, but their readings "+
				"look alike. They may be gateways that forward the messages of one device", col.Name,
				col.Stats.Examples()) + dropKeyAdvice(s, col)
		case lacksEvidence(s, e, seq, keys, c):
			doubtful = cmp.Or(doubtful, col)
			list = append(list, fmt.Sprintf("`%s` (e.g. %s)", col.Name, col.Stats.Examples()))
		}
	}

	if len(list) > 0 {
		return "each value of " + prose.Labelled("column", list) + " is treated as a separate device. " +
			"This is a guess: the values could also be states or message types" + dropKeyAdvice(s, doubtful)
	}

	if slices.ContainsFunc(keys, func(c int) bool { return e.IsPosition[c] && len(e.Texts[c]) > 2 }) &&
		traits.IsBareList(s) && !vocab.NamesQuantity(s.Name) {
		return "each element of " + describeList(s) + " is treated as a separate device. " + samplesAdvice
	}

	for _, c := range s.Columns {
		if c.KeyRejected {
			return fmt.Sprintf("column `%s` (e.g. %s) may be a device ID, but is not used to identify devices. "+
				"If each value should get its own row and alerts, use %s",
				c.Name, c.Stats.Examples(), model.ColumnsOverride("--key", s.Name, append(s.Keys(), c.Name)))
		}
	}
	return ""
}

const samplesAdvice = "If they are successive samples of one sensor, give each its own timestamp: in the mapping in " +
	"edge.yaml, name the fields with the start time and the interval, e.g. time: {from: $.ts, every: $.interval} " +
	"(see \"The event time\" in docs/mapping.md)"

// dropKeyAdvice returns the end of a finding that doubts key column c. It says how to remove c from the key.
func dropKeyAdvice(s *model.Stream, c *model.Column) string {
	rest := slices.DeleteFunc(s.Keys(), func(name string) bool { return name == c.Name })
	flag := model.ColumnsOverride("--key", s.Name, rest)
	if len(rest) > 0 {
		return fmt.Sprintf(". If `%s` is not part of a device's identity, identify devices by %s alone: %s", c.Name,
			prose.And(prose.EachName(rest)), flag)
	}
	advice := fmt.Sprintf(". If all readings come from one device, use %s (- means no ID column)", flag)
	if others := keyChoices(s); others != "" {
		advice += fmt.Sprintf(". If another column identifies the device, use --key %[2]s=COLUMN. Candidates: %[1]s",
			others,
			s.Name)
	}
	return advice
}

// mixedDevicesText returns the text of a finding that several devices share a row, with the evidence, the present key
// and the remedy. id is the column that seems to tell the devices apart, or nil.
func mixedDevicesText(s *model.Stream, evidence string, id *model.Column) string {
	text := "all messages are treated as one device, but may come from several: " + evidence
	if keys := s.Keys(); len(keys) > 0 {
		text = fmt.Sprintf("readings with the same %s are treated as one device, but may come from several: %s",
			prose.And(prose.EachName(keys)),
			evidence)
	}
	text += ". If so, "

	key := func(column string) model.Override {
		return model.ColumnsOverride("--key", s.Name, append(s.Keys(), column))
	}
	leavesValues := len(s.Columns) > len(s.Keys())+1
	switch others := keyChoices(s); {
	case id != nil && id.Type == "STRING" && id.When == nil && leavesValues:
		return text + "separate them with " + key(id.Name).String()
	case others != "" && leavesValues:
		return text + fmt.Sprintf("separate them with %s. Replace COLUMN with the column that tells them apart "+
			"(candidates: %s). If there is none, make each device send an ID", key("COLUMN"), others)
	}
	return text + "make each send an ID in its topic or payload, and run discover again"
}

// keyChoices lists some columns that could be added to the key. It is empty if there are none.
func keyChoices(s *model.Stream) string {
	var names []string
	for _, c := range s.Columns {
		discrete := c.Type == "STRING" || c.Stats.Integers
		if discrete && !c.Key && c.When == nil {
			names = append(names, c.Name)
		}
	}
	return prose.FirstNames(names, 4)
}

// describeList names the list whose elements are the readings of s.
func describeList(s *model.Stream) string {
	if path := s.Drafts[0].Rows; strings.Trim(path, "$[*]") != "" {
		return "the list " + prose.Name(path)
	}
	return "the message's list"
}

// mayBeSwitchState reports whether c is named like an actuator and is always 0 or always 1.
func mayBeSwitchState(c *model.Column) bool {
	constantBit := len(c.Stats.Distinct) == 1 && (c.Stats.First() == "0" || c.Stats.First() == "1")
	return constantBit && !vocab.IDWord.MatchString(c.Name) && vocab.ActuatorName.MatchString(c.Name)
}

func mayBeEventCode(c *model.Column) bool {
	return vocab.TransientName.MatchString(c.Name) && len(c.Stats.Distinct) > 1 &&
		!slices.ContainsFunc(c.Stats.Distinct, func(v string) bool { return !vocab.Digits.MatchString(v) })
}

// lacksEvidence reports whether the readings fail to show that key column c, with sequence k, separates devices.
func lacksEvidence(s *model.Stream, e *model.Readings, seq model.Sequence, keys []int, c int) bool {
	rest := traits.Without(keys, c)
	unproven := seq.Changes > 0 && (!traits.Proves(s, e, seq, rest, c) || isOnlySequential(s, e, seq, rest, c))
	if unproven || isStateLikeLevel(s, e, keys, c) {
		return true
	}
	return seq.Changes > 0 && !seq.Together && hasCompetingKey(s, e, rest, c)
}

// isOnlySequential reports a secondary key that is not named like a device or part, and whose values only follow one
// another. A state would correlate with the readings just as well.
func isOnlySequential(s *model.Stream, e *model.Readings, seq model.Sequence, rest []int, c int) bool {
	col := &s.Columns[c]
	named := slices.Contains([]model.Rank{model.RankDevice, model.RankPart, model.RankModel}, traits.RankByName(*col))
	structural := col.InTopic || col.Tag || strings.HasPrefix(col.From, "key(")
	if len(rest) == 0 || named || structural {
		return false
	}
	return seq.Quick == 0 && !e.SideBySide(seq, rest, c) && !traits.NamesNumber(s, c)
}

// isStateLikeLevel reports a topic level that acts like a state of the levels before it. Later levels are ignored
// because they may change with it.
func isStateLikeLevel(s *model.Stream, e *model.Readings, keys []int, c int) bool {
	before := keys[:slices.Index(keys, c)]
	seq := e.Sequence(before, c)
	belowDevices := s.Columns[c].InTopic && e.Varies(before)
	changesRarely := seq.Stays > seq.Changes && seq.Changes > 0
	likeOneDevice := seq.Even || seq.Returns == 0
	return belowDevices && changesRarely && likeOneDevice
}

// changesPerMessage reports a key whose values rarely recur, although the capture was long enough.
func changesPerMessage(s *model.Stream, e *model.Readings, keys []int, c int) bool {
	col := &s.Columns[c]
	before := keys[:slices.Index(keys, c)]
	if !e.KeysRepeat(keys) && len(traits.InTopic(s, keys)) > traits.MaxNameLevels && col.InTopic {
		return true
	}
	if e.KeysRepeat(keys) || (e.Brief && !col.Stats.ArePerMessage()) {
		return false
	}

	outer := e.Sequence(before, c)
	if changesSteadily := outer.Even && outer.Slow && outer.Changes > 2; changesSteadily && e.Varies(before) {
		return true
	}

	seq := e.Sequence(traits.Without(keys, c), c)
	if seq.Pairs <= 2 || seq.Changes == 0 {
		return false
	}

	if !col.InTopic {
		return traits.TopicsRepeat(s) && !vocab.AreMeasured(col.Stats.Distinct)
	}
	neverReturns := seq.Pairs > 4 && seq.Changes == seq.Pairs && seq.Returns == 0
	return col.Stats.ArePerMessage() || (neverReturns && hasRecurringID(s, e, c))
}

// hasRecurringID reports whether another column has IDs that recur, as device IDs do.
func hasRecurringID(s *model.Stream, e *model.Readings, c int) bool {
	for i := range s.Columns {
		o := &s.Columns[i]
		if otherID := i != c && !o.Key && traits.Identifies(o); otherID && e.Returns(i) {
			return true
		}
	}
	return false
}

// hasCompetingKey reports a key without a device-like name when another column could identify the devices. That column
// either yields the same rows and looks more like a device, or yields fewer rows with a steady interval each.
func hasCompetingKey(s *model.Stream, e *model.Readings, rest []int, c int) bool {
	col := &s.Columns[c]
	namedAsDevice := traits.RankByName(*col) == model.RankDevice && traits.HasDeviceName(col)
	if col.InTopic || namedAsDevice || s.HasValue() {
		return false
	}

	for i := range s.Columns {
		o := &s.Columns[i]
		with := append(slices.Clone(rest), i)
		serialNumber := o.Stats.Integers && o.Stats.Min > minSerialNumber && o.Stats.Repeats
		candidate := serialNumber || (o.Type == "STRING" && traits.RankByName(*o) != model.RankNone)
		if o.Key || !candidate || len(o.Stats.Distinct) < 2 {
			continue
		}

		better := !traits.Identifies(col) || vocab.OwnPlace.MatchString(col.From) || vocab.MachineWord.MatchString(o.Name)
		seq := e.Sequence(with, c)
		steady := seq.Changes > 0 && seq.Even && !seq.InTurn
		if steady || (better && slices.Equal(e.GroupBy(with), e.GroupBy(append(slices.Clone(rest), c)))) {
			return true
		}
	}
	return false
}

// isCurrentLocation reports a topic level that repeats the location field of a moving device.
func isCurrentLocation(s *model.Stream, e *model.Readings, keys []int, c int) bool {
	rest := traits.Without(keys, c)
	redundantLevel := s.Columns[c].InTopic && e.Varies(traits.InTopic(s, rest)) &&
		slices.Equal(e.GroupBy(rest), e.GroupBy(keys))
	if !redundantLevel || !slices.ContainsFunc(s.Columns, traits.Moving) {
		return false
	}
	return slices.ContainsFunc(s.Columns, func(o model.Column) bool {
		location := !o.InTopic && vocab.WhereWord.MatchString(o.Name) && len(o.Stats.Distinct) > 1
		return location && slices.Contains(s.Columns[c].Stats.Distinct, o.Stats.First())
	})
}

// carriesDuplicates reports a topic level whose names repeatedly carry the same numbers at the same time.
func carriesDuplicates(s *model.Stream, e *model.Readings, rest []int, c int) bool {
	if !s.Columns[c].InTopic {
		return false
	}

	last := map[int]int{}
	same := map[[2]int]bool{}
	for row, device := range e.GroupBy(rest) {
		before, ok := last[device]
		last[device] = row
		if !ok || e.Codes[c][before] == e.Codes[c][row] ||
			e.Times[row].Sub(e.Times[before]).Abs() >= model.OneBurst {
			continue
		}

		for _, i := range e.Indicators {
			switch x, y := e.Codes[i][before], e.Codes[i][row]; {
			case x == 0, y == 0: // missing
			case s.Columns[i].Type != "DOUBLE", vocab.Diagnostic.MatchString(s.Columns[i].Name): // not a measurement
			case x != y:
				return false
			default:
				same[[2]int{i, x}] = true
			}
		}
	}

	return len(same) > 2
}

// embeddedTimestamp matches a date and time inside a string.
var embeddedTimestamp = vocab.Compile(`20\d\d-?[01]\d-?[0-3]\d[T ]\d\d:?\d\d`)

// disjointFields finds a key whose names have different fields, and so may be message types of one device. If every
// device has these names, mostly different fields are enough.
func disjointFields(s *model.Stream, e *model.Readings, keys []int) string {
	for _, key := range keys {
		c, each := &s.Columns[key], e.Shared(traits.Without(keys, key), key)
		exempt := c.KeyFixed || s.Drafts[0].Profile != nil || len(c.Stats.Distinct) < 2
		if exempt || (!each && slices.ContainsFunc(c.Stats.Distinct, vocab.IsID)) {
			continue
		}

		own, shared, names := traits.Spread(s, e, key)
		flat := !s.HasValue() && s.Drafts[0].Rows == ""
		mostlyDisjoint := each && own > shared && flat
		if names > 1 && (shared == 0 || mostlyDisjoint) {
			return fmt.Sprintf("%s, the values of column `%s`, are treated as separate devices. But their messages "+
				"have %s in common, so they may be message types of one device",
				prose.And(prose.EachName(c.Stats.Distinct[:2])), c.Name,
				map[bool]string{true: "no fields", false: "few fields"}[shared == 0]) + dropKeyAdvice(s, c)
		}
	}
	return ""
}

// transientElements finds list elements that are not addresses and are often absent. Their rows go stale.
func transientElements(s *model.Stream, e *model.Readings, keys []int) string {
	for _, key := range keys {
		c := &s.Columns[key]
		if strings.Contains(c.From, "@") && !c.KeyGuessed && slices.ContainsFunc(s.Columns, func(o model.Column) bool {
			return vocab.DetectionTerm.MatchString(o.Name)
		}) {
			return fmt.Sprintf("each value of `%s` (e.g. %s) is treated as a device, but these look like objects "+
				"that a camera has detected. Each would stay listed as a device after it has gone", c.Name,
				c.Stats.Examples()) + dropKeyAdvice(s, c)
		}

		if !s.Drafts[0].Passes || !strings.Contains(c.From, "@") || c.KeyGuessed {
			continue
		}
		if slices.ContainsFunc(c.Stats.Distinct, vocab.IsHardID) || isCounterKey(s, c) ||
			vocab.AreMeasured(c.Stats.Distinct) {
			continue
		}

		messages := map[int]map[int]bool{}
		had := map[[2]int]int{}
		for row, device := range e.GroupBy(traits.Without(keys, key)) {
			if messages[device] == nil {
				messages[device] = map[int]bool{}
			}
			messages[device][e.Message(row)] = true
			had[[2]int{device, e.Codes[key][row]}]++
		}

		for who, n := range had {
			if all := len(messages[who[0]]); all > 1 && n*3 <= all*2 {
				return fmt.Sprintf("each value of `%s` (e.g. %s) is treated as a device, but they come and go from "+
					"one message to the next. Each stays listed with its last values after it has gone", c.Name,
					c.Stats.Examples()) + dropKeyAdvice(s, c)
			}
		}
	}
	return ""
}

// hasMixedElements reports a list of both numbers and other values.
func hasMixedElements(c model.Column) bool { return c.From == "@" && c.Stats.Mixed() }

// incompleteUserKey describes a user-chosen key column that some readings lack.
func incompleteUserKey(s *model.Stream, e *model.Readings) string {
	for _, k := range s.KeyIndexes() {
		if n := len(e.Instants) - e.Filled(k); n > 0 && !s.Columns[k].InTopic {
			return fmt.Sprintf("devices are identified by `%[3]s`, but %[1]d of %[2]d readings lack that field, so "+
				"these are all treated as one device", n,
				len(e.Instants), s.Columns[k].Name)
		}
	}
	return ""
}

// isSometimesMissing reports whether some readings lack key c, and no other key separates them.
func isSometimesMissing(e *model.Readings, c int, rest []int) bool {
	return e.Filled(c) < len(e.Instants) && len(e.Texts[c]) > 2 && !e.Varies(rest)
}
