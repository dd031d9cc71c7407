package keys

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

// What the user says about a key or a scale overrules all that was found.

// confirmKey decides whether a column that only the readings speak for belongs to the key. An uncertain decision is
// logged.
func confirmKey(s *model.Stream, e *model.Readings, c int, keys []int, log *Guesses) bool {
	name := &s.Columns[c]
	other := func(v string) bool { return !vocab.IsID(v) || !payload.NotNumber(v) && len(v) < 6 }
	proved := model.RankOf(name) != model.RankNone &&
		(len(keys) == 0 || !e.Sequence(keys, c).Even || traits.ContradictionsResolved(e, s, keys, c) > 0)
	if proved && e.KeysRepeat(append(slices.Clone(keys), c)) && !vocab.PersonWord.MatchString(name.Name) &&
		(vocab.AreMeasured(name.Stats.Distinct) || !slices.ContainsFunc(name.Stats.Distinct, other)) { // the values say it
		return true
	}
	if values := traits.ValueIndexes(s); len(values) > 0 && !slices.Contains(values, c) && name.Stats.Repeats &&
		name.Type == "STRING" {
		if _, sure := traits.AreMeasurands(s, e, c, keys, values); sure { // neither devices nor states
			return true
		}
	}
	name.KeyGuessed = true
	return log.decide(s, e, c, keys)
}

// inRaw are paths of bytes as they were received.
var inRaw = vocab.Compile(`(?i)\.(raw\w*\b|data$|code$)`)

// ofDisplay are strings that are written for people to read, and no names.
var ofDisplay = vocab.Compile(`\*\*|[!?]$|\.\.\.|\S  +\S`)

// likelyKey is the default for a column that only the readings speak for. It is false for a number that comes as a
// measurement does, and for values that hardly come again where the topic names the devices.
func likelyKey(s *model.Stream, e *model.Readings, c int, keys []int) bool {
	col, k := &s.Columns[c], e.Sequence(keys, c)
	switch {
	case slices.ContainsFunc(col.Stats.Distinct, ofDisplay.MatchString),
		traits.MayMeasure(col) && (vocab.QuantityOf(col.Name) != "" || vocab.HowManyOf.MatchString(col.Name)) &&
			!k.Together && !vocab.IDWord.MatchString(col.Name):
		return false
	case e.Varies(traits.InTopic(s, keys)) && vocab.StateName.MatchString(col.Name):
		return false
	case inRaw.MatchString(col.From) && len(keys) > 0 && len(col.Stats.First()) > 7 &&
		vocab.Hexadecimal.MatchString(col.Stats.First()) && !e.KeysRepeat(append(slices.Clone(keys), c)):
		return false
	case vocab.RawWord.MatchString(col.Name) && e.Varies(keys) && e.Shared(keys, c) &&
		vocab.Hexadecimal.MatchString(strings.TrimPrefix(col.Stats.First(), "0x")): // bytes that each device sends
		return false
	case vocab.PersonWord.MatchString(col.Name) && k.Returns == 0 && len(traits.InTopic(s, keys)) > 0 &&
		len(s.Measurements()) == 0: // who passes a gate
		return false
	// at the interval of one device
	case vocab.UUID.MatchString(col.Stats.First()) && traits.MayBeMessageID(col) && k.Even && k.Returns == 0 && k.Pairs > 3:
		return false
	case onlyChanges(s, e, k, c, keys), isKindOfUplink(s, e, keys, c):
		return false
	case vocab.IDWord.MatchString(col.Name) || model.FirstWord(col.Name) == "id" || vocab.OwnPlace.MatchString(col.From):
	case traits.MayMeasure(col) && !e.SideBySide(k, keys, c) &&
		(k.Changes*4 < k.Pairs*3 || col.Stats.Max-col.Stats.Min < col.Stats.Max/20 && k.Even):
		return false
	case traits.MayMeasure(col) && !e.SideBySide(k, keys, c) && !k.InTurn &&
		(e.Varies(keys) || e.Filled(c)*8 < len(e.Instants)*7 && traits.Splits(s, e, keys, c)): // the devices are known, or many readings would be of none
		return false
	case e.Varies(traits.InTopic(s, keys)) && k.Returns < 2 && traits.RankByName(*col) == model.RankAnyName &&
		!s.HasValue():
		return false
	}
	return true
}

// onlyChanges reports a column without ids, beside one that names the device for sure, whose values neither stand
// side by side nor take turns with measurements of their own.
func onlyChanges(s *model.Stream, e *model.Readings, k model.Sequence, c int, keys []int) bool {
	own := &s.Columns[c]
	named := slices.ContainsFunc(keys, func(i int) bool {
		o := &s.Columns[i]
		return !o.InTopic && traits.RankByName(*o) == model.RankDevice && vocab.IDWord.MatchString(o.Name) ||
			o.InTopic && slices.ContainsFunc(s.Columns, func(m model.Column) bool {
				return !m.InTopic && vocab.IDWord.MatchString(m.Name) && len(m.Stats.Distinct) > 1 &&
					slices.Equal(m.Stats.Distinct, o.Stats.Distinct)
			})
	})
	measured := slices.ContainsFunc(s.Measurements(), func(m *model.Column) bool { return !m.Stats.Integers })
	return named && !s.HasValue() && (!traits.Identifies(own) || own.Name == "user") &&
		model.FirstWord(own.Name) != "id" && (!measured || !k.InTurn && !e.SideBySide(k, keys, c))
}

// HasColumns says which of some names is no column.
func HasColumns(s *model.Stream, names []string) error {
	for _, name := range names {
		at := slices.IndexFunc(s.Columns, func(c model.Column) bool { return c.Name == name })
		if at < 0 {
			return fmt.Errorf("%s has no column %s. There are %s", s.Name, prose.Clean(name, 60), traits.Choices(s))
		}
		if c := &s.Columns[at]; c.When != nil {
			return fmt.Errorf("%s is only in the readings of one name, so the others would have no device. %s",
				name, forAllRows(s, c))
		}
	}
	return nil
}

// forAllRows says how each element of a list gets the value of one of them.
func forAllRows(s *model.Stream, c *model.Column) string {
	t := s.Drafts[0]
	for _, name := range s.LongColumns() {
		if is, ok := c.When[name.Name]; ok && strings.HasPrefix(name.From, "@.") && strings.HasPrefix(c.From, "@.") {
			list := t.Rows
			if at := strings.LastIndexByte(list, '.'); at > 1 {
				list = "@^" + list[at:]
			}
			from := fmt.Sprintf("%s[?%s=='%s']%s", list, name.From, is, c.From[1:])
			return fmt.Sprintf("Say: %s --key %s=device_id", s.FixFor("device_id", "from", from), s.Name)
		}
	}
	return "Choose a column that each reading has"
}
