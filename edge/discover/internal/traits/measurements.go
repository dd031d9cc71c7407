package traits

import (
	"cmp"
	"slices"
	"strings"
	"unicode"

	"signalbox/edge/discover/internal/model"
	"signalbox/edge/discover/internal/payload"
	"signalbox/edge/discover/internal/vocab"
)

// Devices of one kind send the same kind of value. So names whose values differ in unit or type, or that say
// different quantities, are measurements. Sizes alone say little: a kettle takes a hundred times the power of a
// router.

// ValueRank is 0 for a column that is named as nothing but a value is, 1 for others that do not say what they
// measure, else 2.
func ValueRank(s *model.Stream, c *model.Column) int {
	member := vocab.LastPart(strings.TrimRight(c.From, "']) "))
	if strings.ContainsFunc(member, unicode.IsLetter) {
		member = vocab.Snake(member)
	}
	switch {
	case c.Key, c.InTopic, c.When != nil, c.From == "", c.IsUnitColumn(),
		vocab.OtherSense.MatchString(model.FirstWord(member)):
		return 2
	case len(s.Drafts[0].Rows) > 1 && c.From[0] == '$' && !strings.HasSuffix(c.From, "[@]") &&
		(c.Type == "STRING" || vocab.NamesQuantity(c.Name) || vocab.PowerSupply.MatchString(c.Name)): // it stands around the list
		return 2
	case len(s.Drafts) > 1 && slices.ContainsFunc(s.Drafts, func(t *model.Draft) bool { return !t.HasColumn(c.Name) }) &&
		!vocab.GenericValue.MatchString(c.Name): // its topic names it
		return 2
	case c.From == "$", c.From == "@", strings.HasSuffix(c.From, "[@]") && !vocab.NamesQuantity(c.Name),
		vocab.GenericValue.MatchString(member) && member != "state":
		return 0
	case vocab.AnyValue.MatchString(member) && !vocab.NamesQuantity(member) || member == "current_value",
		vocab.AnyValue.MatchString(c.Name) && !strings.HasSuffix(c.Name, "_value"),
		vocab.UnitInWords.MatchString(member) && c.Stats.Count < len(s.Drafts[0].Samples):
		return 1
	case c.HasFractions() && !vocab.NamesQuantity(c.Name) && !slices.ContainsFunc(s.Columns, func(o model.Column) bool {
		return o.Name != c.Name && o.HasFractions()
	}):
		return 1
	}
	return 2
}

func IsValue(s *model.Stream, c *model.Column) bool { return ValueRank(s, c) < 2 }

// ValueIndexes are the columns that hold any measurement. There are none beside several that say what they measure.
func ValueIndexes(s *model.Stream) (out []int) {
	named := 0
	for i := range s.Columns {
		switch c := &s.Columns[i]; {
		case IsValue(s, c):
			out = append(out, i)
		case c.Type == "DOUBLE" &&
			(vocab.HasMeasurement(c.Name) || len(c.Name) > 2 && vocab.QuantitySuffix.MatchString(c.Name)) &&
			!vocab.PowerSupply.MatchString(c.Name) && (s.Drafts[0].Rows == "" || c.From != "" && c.From[0] == '@'):
			named++
		}
	}
	if named > 1 {
		return nil
	}
	return out
}

// SharedWords finds the column with the names of measurements of which each device has its own ids, -1 if there is
// none.
func SharedWords(s *model.Stream, e *model.Readings, k int, devices []int) int {
	if at := WordsLike(s, e, devices, []int{k}); at >= 0 && !e.Shared(devices, k) && e.Shared(devices, at) &&
		!strings.HasSuffix(s.Columns[at].Name, "type") {
		return at
	}
	return -1
}

// WordsLike finds a column of words that parts the readings of each device as some others do.
func WordsLike(s *model.Stream, e *model.Readings, devices, by []int) int {
	best, most := -1, 0
	for i := range s.Columns {
		c := &s.Columns[i]
		if c.Key || slices.Contains(by, i) || c.Type != "STRING" || c.IsUnitColumn() || IsValue(s, c) ||
			c.Stats.Words < c.Stats.Count ||
			!slices.Equal(e.GroupBy(slices.Concat(devices, by)), e.GroupBy(slices.Concat(devices, []int{i}))) {
			continue
		}
		n := vocab.QuantitiesIn(c.Stats.Distinct)
		if vocab.NameTerm.MatchString(c.Name) {
			n++
		}
		if n > most {
			best, most = i, n
		}
	}
	return best
}

// AreMeasurands reports a column whose names say what the values of a device are, and whether words say so, and not
// only the values.
func AreMeasurands(s *model.Stream, e *model.Readings, k int, rest, values []int) (are, sure bool) {
	c, names := &s.Columns[k], e.Texts[k][min(1, len(e.Texts[k])):]
	if len(names) < 2 || len(names) > payload.MaxDistinct {
		return false, false
	}
	point, words := vocab.PointWord.MatchString(c.Name) ||
		vocab.PointWord.MatchString(vocab.Snake(vocab.CommonStart(names))) || vocab.OBIS.MatchString(names[0]) ||
		vocab.ArePoints(names), names
	if at := WordsLike(s, e, rest, []int{k}); at >= 0 && vocab.QuantitiesIn(names) < 2 {
		words = e.Texts[at][1:]
	}
	said := slices.DeleteFunc(slices.Clone(words), func(name string) bool {
		return vocab.QuantityOf(name) == "" && !vocab.IsKnownWord(name)
	})
	parts, each := e.GroupCount(append(slices.Clone(rest), k)) > e.GroupCount(rest), e.Shared(rest, k)
	switch {
	case !each && vocab.HaveDevices(words),
		NamesDevices(c) && (c.Stats.AreIDs() || len(said) < len(words) && c.Name != "identifier") && !point:
		return false, false
	case vocab.CalledAfterPurpose(names...) && (NamesDevices(c) || leadsTopic(s, c, rest)):
		return false, false
	case !parts:
		sure = !slices.ContainsFunc(names, func(name string) bool { return !vocab.IsMeasured(name) })
		return sure, sure
	case slices.ContainsFunc(names, vocab.CoreQuantity.MatchString),
		!c.InTopic && RankByName(*c) != model.RankPart && slices.ContainsFunc(names, vocab.IsQuantity) &&
			(each || len(said)*2 > len(words)):
		return true, true
	case !point && !each && vocab.QuantitiesIn(names) < 2 &&
		(NamesDevices(c) || slices.ContainsFunc(names, vocab.IsSerial) && SharedWords(s, e, k, rest) < 0):
		return false, false
	case vocab.QuantitiesIn(words) > 1 && len(said)*2 >= len(words),
		vocab.AreProperties(words) && !vocab.HasMeasurement(QuantityName(s, &s.Columns[values[0]])) &&
			(each || !slices.ContainsFunc(words, func(w string) bool { return vocab.WhichWords()[vocab.Snake(w)] })),
		point && (each || vocab.QuantitiesIn(words) > 0 || vocab.OBIS.MatchString(names[0])):
		return true, true
	case NamesDevices(c), RankByName(*c) == model.RankPart && !c.InTopic, slices.ContainsFunc(names, vocab.IsPart),
		leadsTopic(s, c, rest):
		return false, false
	}
	value := &s.Columns[values[0]]
	types, sizes := Differences(s, e, k, rest, values)
	two := len(names) < 3 && (vocab.SameStem(names[0], names[1]) || vocab.Digits.MatchString(names[0])) // inputs
	called := slices.Contains([]string{"type", "kind", "path", "key"}, c.Name) && ValueRank(s, value) == 0 ||
		len(said)*2 > len(words)
	return types || sizes && point ||
		each && (called || sizes && !two && !vocab.NamesQuantity(QuantityName(s, value))), false
}

// leadsTopic reports the one key in a topic, where what is measured is said behind it: by a level, or by a key of the
// message.
func leadsTopic(s *model.Stream, c *model.Column, rest []int) bool {
	return c.InTopic && len(InTopic(s, rest)) == 0 &&
		(len(rest) > 0 && c.Stats.AreIDs() || len(s.Drafts) > 1 && slices.ContainsFunc(s.Drafts, func(t *model.Draft) bool {
			last := t.Levels[len(t.Levels)-1].Text
			return vocab.NamesQuantity(last) || vocab.PropertyWords()[vocab.Snake(last)]
		}))
}

// NamesDevices reports a field that is named as a device is, or a level of the topic that a profile calls so.
func NamesDevices(c *model.Column) bool {
	return !c.InTopic && !strings.HasPrefix(c.From, "key(") && HasDeviceOnlyName(c) &&
		!vocab.GenericID.MatchString(c.Name) && !vocab.AnyLabel.MatchString(c.Name)
}

// Differences compares the names of a column within each device: whether their values have other units or types, and
// other sizes while those of one name are alike.
func Differences(s *model.Stream, e *model.Readings, k int, rest, of []int) (types, sizes bool) {
	type look struct {
		kind string
		v    *payload.Stats
	}
	devices, seen, same, uneven := e.GroupBy(rest), map[int][]look{}, map[int][]*payload.Stats{}, false
	for _, m := range s.GroupByName(e, append(slices.Clone(rest), k)) {
		for _, i := range of {
			v := e.ValuesIn(i, m.Rows)
			if v.Count == v.Unknown+v.Failures {
				continue
			}
			unit := cmp.Or(v.Unit, s.UnitUnder(e, m.Rows))
			uneven = uneven || unit != "" // which says more than a size does
			one, device := look{s.Columns[i].Name + v.ColumnType("") + DimensionOf(unit), v}, devices[m.Rows[0]]
			for _, o := range seen[device] {
				types, sizes = types || o.kind != one.kind, sizes || farAbove(o.v, v) || farAbove(v, o.v)
			}
			name := e.Codes[k][m.Rows[0]]
			uneven = uneven ||
				slices.ContainsFunc(same[name], func(o *payload.Stats) bool { return farAbove(o, v) || farAbove(v, o) })
			same[name] = append(same[name], v)
			seen[device] = append(seen[device], one)
			break
		}
	}
	return types, sizes && !uneven
}

// DimensionOf is the same for the units of one quantity.
func DimensionOf(unit string) string {
	return cmp.Or(model.Quantities[unit], model.Quantities[strings.TrimLeft(unit, "kMG")], unit)
}

// farAbove reports numbers that are all many times those of others, and too far from them for thermometers.
func farAbove(high, low *payload.Stats) bool {
	return high.Min <= high.Max && low.Min <= low.Max && low.Min > 0 && high.Min > 8*low.Max &&
		(high.Min > 100 || high.Min > max(1, 100*low.Max))
}

// InTopic are those of some keys that are levels of the topic.
func InTopic(s *model.Stream, keys []int) []int {
	return slices.DeleteFunc(slices.Clone(keys), func(c int) bool { return !s.Columns[c].InTopic })
}
