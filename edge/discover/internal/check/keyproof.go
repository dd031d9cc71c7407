package check

import (
	"fmt"
	"slices"
	"strings"

	"signalbox/edge/discover/internal/model"
	"signalbox/edge/discover/internal/payload"
	"signalbox/edge/discover/internal/prose"
	"signalbox/edge/discover/internal/traits"
	"signalbox/edge/discover/internal/vocab"
)

// A key stands without a finding only where two witnesses agree: its name or its values are those of devices, and its
// readings come as those of several devices do. No list of suspects decides, so a key of a kind that nobody has seen
// is reported.

// unprovenColumns names the keys that lack a witness.
func unprovenColumns(s *model.Stream, e *model.Readings, keys []int) string {
	var list []string
	for _, c := range slices.Backward(keys) {
		col, rest := &s.Columns[c], traits.Without(keys, c)
		k := e.Sequence(rest, c)
		switch {
		case col.KeyFixed, ofCounter(s, col):
		case !col.InTopic && (traits.Splits(s, e, rest, c) || lacks(e, c, rest)):
			return fmt.Sprintf("some readings have no %s, and are in a row of their own", col.Name)
		case e.IsPosition[c] && k.Changes > 0 && !traits.IsBareList(s):
			return "nothing names the elements of the list, so they are known by their place. That is wrong if their " +
				"order changes. If they were measured one after the other, their times are wrong: write time.every " +
				"in edge.yaml. If they are parts of one device: " +
				model.Guess{Stream: s.Name, Pivot: []string{col.Name}}.Flag().String()
		case e.IsPosition[c] && slices.ContainsFunc(s.Columns, holdsBoth):
			return "each place of the list has a row, but some hold numbers and others texts. They may be one value " +
				"with its unit or its time"
		case col.KeyGuessed || e.IsPosition[c]:
		case !col.InTopic && withinText.MatchString(col.Stats.First()):
			return fmt.Sprintf("%s (%s) has a time in it, so each message makes a new row",
				col.Name, prose.Clean(col.Stats.First(), 60))
		case !col.InTopic && vocab.DateOnly.MatchString(col.Stats.First()) && payload.NotNumber(col.Stats.First()):
			return fmt.Sprintf("%s (%s) is a date, so each day makes a new row. If it is the time of the measurement: %s",
				col.Name, prose.Clean(col.Stats.First(), 60), s.FixFor(model.TimeColumn, "from", col.Name))
		case !col.InTopic && !vocab.IDWord.MatchString(col.Name) && len(col.Stats.Distinct) == 1 &&
			(col.Stats.First() == "0" || col.Stats.First() == "1") && vocab.ActuatorName.MatchString(col.Name):
			return fmt.Sprintf("%s is always %s. That was taken for its number, and may mean off or on",
				col.Name, col.Stats.First())
		case !col.InTopic && len(e.Instants) == 1 && len(keys) == 1 && traits.MayBeMessageID(col):
			return fmt.Sprintf("%s (%s) came once. It may be the number of the message, and not that of a device",
				col.Name, col.Stats.Examples())
		case col.InTopic && vocab.TransientName.MatchString(col.Name) && len(col.Stats.Distinct) > 1 &&
			!slices.ContainsFunc(col.Stats.Distinct, func(v string) bool { return !vocab.Digits.MatchString(v) }):
			return fmt.Sprintf("each %s (%s) has a row. These may be codes of what has happened to one device",
				col.Name, col.Stats.Examples())
		case isNew(s, e, keys, c):
			return fmt.Sprintf("nearly each message has another %s, so each makes a new row. That is right only if "+
				"each device has sent once", col.Name)
		case saysWhere(s, e, keys, c):
			return fmt.Sprintf("%s (%s) may be where a device is now. Then it is no part of the key: a device that "+
				"moves would leave its row behind", col.Name, col.Stats.Examples())
		case traits.Relays(s, e, rest, c), copies(s, e, rest, c):
			return fmt.Sprintf("one device seems to have a row under each %s (%s). If these only pass its messages "+
				"on or repeat them, they are no part of the key", col.Name, col.Stats.Examples())
		case k.Changes > 0 && (!traits.Proves(s, e, k, rest, c) || onlyFollows(s, e, k, rest, c)),
			passesBelow(s, e, keys, c), k.Changes > 0 && !k.Together && hasRival(s, e, rest, c):
			list = append(list, fmt.Sprintf("%s (%s)", col.Name, col.Stats.Examples()))
		}
	}
	if len(list) > 0 {
		return "each " + prose.Clean(strings.Join(list, " and each "), 160) + " has a row, but nothing proves that " +
			"these are devices. They may be states, readings or kinds of messages of one device"
	}
	if slices.ContainsFunc(keys, func(c int) bool { return e.IsPosition[c] && len(e.Texts[c]) > 2 }) &&
		traits.IsBareList(s) && !vocab.NamesQuantity(s.Name) {
		return "each place of the list has a row. If these are samples of one value, measured one after the other, " +
			"their times are wrong: write time.every in edge.yaml"
	}
	for _, c := range s.Columns {
		if c.KeyRejected {
			return fmt.Sprintf("%s (%s) was taken for a value, and not for the name of a device",
				c.Name, c.Stats.Examples())
		}
	}
	return ""
}

// onlyFollows reports a further key that is not called as a device or a part is, and whose values only come one after
// the other. However well they go with the readings, states would do that, too.
func onlyFollows(s *model.Stream, e *model.Readings, k model.Sequence, rest []int, c int) bool {
	col := &s.Columns[c]
	named := slices.Contains([]model.Rank{model.RankDevice, model.RankPart, model.RankModel}, traits.RankByName(*col))
	return len(rest) > 0 && !named && !col.InTopic && !col.Tag && !strings.HasPrefix(col.From, "key(") && k.Quick == 0 &&
		!e.SideBySide(k, rest, c) && !traits.NamesNumber(s, c)
}

// passesBelow reports a level of the topic that is not proved beside those before it alone. Later ones may change
// with it.
func passesBelow(s *model.Stream, e *model.Readings, keys []int, c int) bool {
	before := keys[:slices.Index(keys, c)]
	k := e.Sequence(before, c)
	return s.Columns[c].InTopic && e.Varies(before) && k.Stays > k.Changes && k.Changes > 0 && (k.Even || k.Returns == 0)
}

// isNew reports a key whose values hardly come again, although they had their chance.
func isNew(s *model.Stream, e *model.Readings, keys []int, c int) bool {
	col, before := &s.Columns[c], keys[:slices.Index(keys, c)]
	if !e.KeysRepeat(keys) && len(traits.InTopic(s, keys)) > traits.MaxNameLevels && col.InTopic {
		return true
	}
	if e.KeysRepeat(keys) || e.Brief && !col.Stats.ArePerMessage() {
		return false
	}
	if k := e.Sequence(before, c); k.Even && k.Slow && k.Changes > 2 && e.Varies(before) {
		return true
	}
	k := e.Sequence(traits.Without(keys, c), c)
	neverReturns := k.Pairs > 4 && k.Changes == k.Pairs && k.Returns == 0
	newLevel := col.InTopic && (col.Stats.ArePerMessage() || neverReturns && hasReturning(s, e, c))
	newField := !col.InTopic && traits.TopicsRepeat(s) && !vocab.AreMeasured(col.Stats.Distinct)
	return k.Pairs > 2 && k.Changes > 0 && (newLevel || newField)
}

// hasReturning reports another column with ids that come again, as those of devices do.
func hasReturning(s *model.Stream, e *model.Readings, c int) bool {
	for i := range s.Columns {
		if o := &s.Columns[i]; i != c && !o.Key && traits.Identifies(o) && e.Returns(i) {
			return true
		}
	}
	return false
}

// hasRival reports a key that is not called as a device is, beside another column that may name the devices as well:
// it separates the same rows, and the key has plain words or the other is named as a machine is; or it separates
// fewer, and each has a steady interval.
func hasRival(s *model.Stream, e *model.Readings, rest []int, c int) bool {
	col := &s.Columns[c]
	if col.InTopic || traits.RankByName(*col) == model.RankDevice && traits.HasDeviceName(col) || s.HasValue() {
		return false
	}
	for i := range s.Columns {
		o, with := &s.Columns[i], append(slices.Clone(rest), i)
		if serial := o.Stats.Integers && o.Stats.Min > 1e6 && o.Stats.Repeats; o.Key ||
			!serial && (o.Type != "STRING" || traits.RankByName(*o) == model.RankNone) || len(o.Stats.Distinct) < 2 {
			continue
		}
		better := !traits.Identifies(col) || vocab.OwnPlace.MatchString(col.From) || vocab.MachineWord.MatchString(o.Name)
		if k := e.Sequence(with, c); k.Changes > 0 && k.Even && !k.InTurn ||
			better && slices.Equal(e.GroupBy(with), e.GroupBy(append(slices.Clone(rest), c))) {
			return true
		}
	}
	return false
}

// saysWhere reports a level of the topic before the name of something that moves, which its messages have for its
// place.
func saysWhere(s *model.Stream, e *model.Readings, keys []int, c int) bool {
	rest := traits.Without(keys, c)
	if !s.Columns[c].InTopic || !e.Varies(traits.InTopic(s, rest)) || !slices.Equal(e.GroupBy(rest), e.GroupBy(keys)) ||
		!slices.ContainsFunc(s.Columns, traits.Moving) {
		return false
	}
	return slices.ContainsFunc(s.Columns, func(o model.Column) bool {
		return !o.InTopic && vocab.WhereWord.MatchString(o.Name) && len(o.Stats.Distinct) > 1 &&
			slices.Contains(s.Columns[c].Stats.Distinct, o.Stats.First())
	})
}

// copies reports a level of the topic under whose names the same numbers come at the same moment, again and again.
func copies(s *model.Stream, e *model.Readings, rest []int, c int) bool {
	if !s.Columns[c].InTopic {
		return false
	}
	last, same := map[int]int{}, map[[2]int]bool{}
	for row, device := range e.GroupBy(rest) {
		before, ok := last[device]
		if last[device] = row; !ok || e.Codes[c][before] == e.Codes[c][row] ||
			e.Times[row].Sub(e.Times[before]).Abs() >= model.OneBurst {
			continue
		}
		for _, i := range e.Indicators {
			switch x, y := e.Codes[i][before], e.Codes[i][row]; {
			case x == 0, y == 0, s.Columns[i].Type != "DOUBLE", vocab.Diagnostic.MatchString(s.Columns[i].Name):
			case x != y:
				return false
			default:
				same[[2]int{i, x}] = true
			}
		}
	}
	return len(same) > 2
}

// withinText is a day with its time within a string.
var withinText = vocab.Compile(`20\d\d-?[01]\d-?[0-3]\d[T ]\d\d:?\d\d`)

// disjointFields finds a key under each of whose names stand other numbers: they may be kinds of messages of one
// device. Where each device has these names, it is enough that most numbers are others.
func disjointFields(s *model.Stream, e *model.Readings, keys []int) string {
	for _, key := range keys {
		c, each := &s.Columns[key], e.Shared(traits.Without(keys, key), key)
		if c.KeyFixed || s.Drafts[0].Profile != nil || len(c.Stats.Distinct) < 2 ||
			!each && slices.ContainsFunc(c.Stats.Distinct, vocab.IsID) {
			continue
		}
		if own, shared, names := traits.Spread(s, e, key); names > 1 &&
			(shared == 0 || each && own > shared && !s.HasValue() && s.Drafts[0].Rows == "") {
			return fmt.Sprintf("%s have %s in common, and each has a row. They may be parts of one device, or kinds "+
				"of its messages", prose.Clean(strings.Join(c.Stats.Distinct[:2], " and "), 50),
				map[bool]string{true: "no value", false: "few values"}[shared == 0])
		}
	}
	return ""
}

// transientElements finds names in lists that are no addresses, and that most messages of a device lack: their rows
// grow old.
func transientElements(s *model.Stream, e *model.Readings, keys []int) string {
	for _, key := range keys {
		c := &s.Columns[key]
		if strings.Contains(c.From, "@") && !c.KeyGuessed && slices.ContainsFunc(s.Columns, func(o model.Column) bool {
			return vocab.DetectionTerm.MatchString(o.Name)
		}) {
			return fmt.Sprintf("each %s of the list has a row, but these seem to be what a camera sees pass. The row "+
				"of one that is gone stays, with its last time", c.Name)
		}
		if !s.Drafts[0].Passes || !strings.Contains(c.From, "@") ||
			slices.ContainsFunc(c.Stats.Distinct, vocab.IsHardID) || c.KeyGuessed || ofCounter(s, c) ||
			vocab.AreMeasured(c.Stats.Distinct) {
			continue
		}
		messages, had := map[int]map[int]bool{}, map[[2]int]int{}
		for row, device := range e.GroupBy(traits.Without(keys, key)) {
			if messages[device] == nil {
				messages[device] = map[int]bool{}
			}
			messages[device][e.Message(row)] = true
			had[[2]int{device, e.Codes[key][row]}]++
		}
		for who, n := range had {
			if all := len(messages[who[0]]); all > 1 && n*3 <= all*2 {
				return fmt.Sprintf("each %s of the list has a row, but they come and go. The row of one that is gone "+
					"stays, with its last time", c.Name)
			}
		}
	}
	return ""
}

// holdsBoth reports the elements of a list of which some are numbers, and others are not.
func holdsBoth(c model.Column) bool { return c.From == "@" && c.Stats.Mixed() }

// withoutKey names a column of a key that the user has said, and that some readings lack.
func withoutKey(s *model.Stream, e *model.Readings) string {
	for _, k := range s.KeyIndexes() {
		if n := len(e.Instants) - e.Filled(k); n > 0 && !s.Columns[k].InTopic {
			return fmt.Sprintf("%d of %d readings have no %s, and share a row. If they are of several devices, "+
				"choose another key", n, len(e.Instants), s.Columns[k].Name)
		}
	}
	return ""
}

// lacks reports readings that have none of the keys, while others have this one.
func lacks(e *model.Readings, c int, rest []int) bool {
	return e.Filled(c) < len(e.Instants) && len(e.Texts[c]) > 2 && !e.Varies(rest)
}
