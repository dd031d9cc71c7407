package traits

import (
	"cmp"
	"slices"
	"strings"
	"unicode"

	"signalbox/cmd/signalbox/discover/internal/model"
	"signalbox/cmd/signalbox/discover/internal/payload"
	"signalbox/cmd/signalbox/discover/internal/vocab"
)

// Devices of one kind send the same kind of value. Names whose values differ in unit or type, or that mention different
// quantities, are therefore measurements. Magnitude alone says little: a kettle draws 100 times the power of a router.

// These are the results of ValueRank.
const (
	genericValue = iota
	vagueValue
	specificColumn
)

// ValueRank returns 0 for a column named just "value" or the like, 1 for others that do not name a quantity, and 2 for
// the rest.
func ValueRank(s *model.Stream, c *model.Column) int {
	field := vocab.LastPart(strings.TrimRight(c.From, "']) "))
	if strings.ContainsFunc(field, unicode.IsLetter) {
		field = vocab.Snake(field)
	}

	if c.Key || c.InTopic || c.When != nil {
		return specificColumn
	}
	if c.From == "" || c.IsUnitColumn() || vocab.OtherSense.MatchString(model.FirstWord(field)) {
		return specificColumn
	}

	indexed := strings.HasSuffix(c.From, "[@]")
	quantity := vocab.NamesQuantity(c.Name)
	outsideList := len(s.Drafts[0].Rows) > 1 && c.From[0] == '$' && !indexed
	selfExplaining := c.Type == "STRING" || quantity || vocab.PowerSupply.MatchString(c.Name)
	namedByTopic := len(s.Drafts) > 1 && !vocab.GenericValue.MatchString(c.Name) &&
		slices.ContainsFunc(s.Drafts, func(t *model.Draft) bool { return !t.HasColumn(c.Name) })
	unnamed := c.From == "$" || c.From == "@"
	genericField := vocab.GenericValue.MatchString(field) && field != "state"
	vagueField := (vocab.AnyValue.MatchString(field) && !vocab.NamesQuantity(field)) || field == "current_value"
	vagueName := vocab.AnyValue.MatchString(c.Name) && !strings.HasSuffix(c.Name, "_value")
	occasionalUnit := vocab.UnitInWords.MatchString(field) && c.Stats.Count < len(s.Drafts[0].Samples)
	otherFractions := func(o model.Column) bool { return o.Name != c.Name && o.HasFractions() }

	switch element := indexed && !quantity; {
	case outsideList && selfExplaining, namedByTopic:
		return specificColumn
	case unnamed, element, genericField:
		return genericValue
	case vagueField, vagueName, occasionalUnit:
		return vagueValue
	case c.HasFractions() && !quantity && !slices.ContainsFunc(s.Columns, otherFractions):
		return vagueValue
	}
	return specificColumn
}

// IsValue reports whether c holds a value whose quantity its own name does not give.
func IsValue(s *model.Stream, c *model.Column) bool { return ValueRank(s, c) < specificColumn }

// ValueIndexes returns the generic value columns, or nil if several other columns name their quantity.
func ValueIndexes(s *model.Stream) (out []int) {
	named := 0
	for i := range s.Columns {
		switch c := &s.Columns[i]; {
		case IsValue(s, c):
			out = append(out, i)
		case c.Type != "DOUBLE", vocab.PowerSupply.MatchString(c.Name):
		case vocab.HasMeasurement(c.Name), len(c.Name) > 2 && vocab.QuantitySuffix.MatchString(c.Name):
			if s.Drafts[0].Rows == "" || (c.From != "" && c.From[0] == '@') {
				named++
			}
		}
	}

	if named > 1 {
		return nil
	}
	return out
}

// SharedWords returns the column that has measurement names common to all devices, where column k has a separate ID for
// each device's measurements. It returns -1 if there is none.
func SharedWords(s *model.Stream, e *model.Readings, k int, devices []int) int {
	at := WordsLike(s, e, devices, []int{k})
	sharedNames := at >= 0 && !e.Shared(devices, k) && e.Shared(devices, at)
	if sharedNames && !strings.HasSuffix(s.Columns[at].Name, "type") {
		return at
	}
	return -1
}

// WordsLike returns a column of words that groups each device's readings as the columns in by do, or -1.
func WordsLike(s *model.Stream, e *model.Readings, devices, by []int) int {
	best := -1
	bestScore := 0
	for i := range s.Columns {
		c := &s.Columns[i]
		words := c.Type == "STRING" && c.Stats.Words >= c.Stats.Count
		if c.Key || slices.Contains(by, i) || !words {
			continue
		}
		if c.IsUnitColumn() || IsValue(s, c) ||
			!slices.Equal(e.GroupBy(slices.Concat(devices, by)), e.GroupBy(slices.Concat(devices, []int{i}))) {
			continue
		}

		score := vocab.QuantitiesIn(c.Stats.Distinct)
		if vocab.NameTerm.MatchString(c.Name) {
			score++
		}
		if score > bestScore {
			best = i
			bestScore = score
		}
	}
	return best
}

// AreMeasurands reports whether column k holds measurement names. certain means that the words show it, not only the
// values. rest are the other key columns, and values the generic value columns.
func AreMeasurands(s *model.Stream, e *model.Readings, k int, rest, values []int) (likely, certain bool) {
	c := &s.Columns[k]
	names := e.Texts[k][min(1, len(e.Texts[k])):]
	if len(names) < 2 || len(names) > payload.MaxDistinct {
		return false, false
	}

	obis := vocab.OBIS.MatchString(names[0])
	namedPoint := vocab.PointWord.MatchString(c.Name) ||
		vocab.PointWord.MatchString(vocab.Snake(vocab.CommonStart(names)))
	point := namedPoint || obis || vocab.ArePoints(names)

	words := names
	if at := WordsLike(s, e, rest, []int{k}); at >= 0 && vocab.QuantitiesIn(names) < 2 {
		words = e.Texts[at][1:]
	}
	known := slices.DeleteFunc(slices.Clone(words), func(name string) bool {
		return vocab.QuantityOf(name) == "" && !vocab.IsKnownWord(name)
	})

	splitsDevices := e.GroupCount(append(slices.Clone(rest), k)) > e.GroupCount(rest)
	sharedByDevices := e.Shared(rest, k)
	devices := NamesDevices(c)
	partField := !c.InTopic && RankByName(*c) == model.RankPart
	likeIDs := c.Stats.AreIDs() || (len(known) < len(words) && c.Name != "identifier")
	deviceIDs := devices && likeIDs && !point
	mostlyKnown := len(known)*2 > len(words)

	switch {
	case !sharedByDevices && vocab.HaveDevices(words), deviceIDs:
		return false, false
	case vocab.CalledAfterPurpose(names...) && (devices || isOnlyTopicKey(s, c, rest)):
		return false, false
	case !splitsDevices:
		certain = !slices.ContainsFunc(names, func(name string) bool { return !vocab.IsMeasured(name) })
		return certain, certain
	case slices.ContainsFunc(names, vocab.CoreQuantity.MatchString):
		return true, true
	}

	quantityField := !c.InTopic && !partField && slices.ContainsFunc(names, vocab.IsQuantity)
	unsupported := !point && !sharedByDevices && vocab.QuantitiesIn(names) < 2
	serials := func() bool { return slices.ContainsFunc(names, vocab.IsSerial) && SharedWords(s, e, k, rest) < 0 }
	properties := func() bool {
		return vocab.AreProperties(words) && !vocab.HasMeasurement(QuantityName(s, &s.Columns[values[0]]))
	}
	qualifier := func(w string) bool { return vocab.WhichWords()[vocab.Snake(w)] }
	quantities := vocab.QuantitiesIn(words)
	likePoints := sharedByDevices || quantities > 0 || obis

	switch {
	case quantityField && (sharedByDevices || mostlyKnown):
		return true, true
	case unsupported && (devices || serials()):
		return false, false
	case quantities > 1 && len(known)*2 >= len(words):
		return true, true
	case properties() && (sharedByDevices || !slices.ContainsFunc(words, qualifier)):
		return true, true
	case point && likePoints:
		return true, true
	case devices, partField:
		return false, false
	case slices.ContainsFunc(names, vocab.IsPart), isOnlyTopicKey(s, c, rest):
		return false, false
	}

	value := &s.Columns[values[0]]
	types, sizes := Differences(s, e, k, rest, values)
	twoInputs := len(names) < 3 && (vocab.SameStem(names[0], names[1]) || vocab.Digits.MatchString(names[0]))
	kindField := slices.Contains([]string{"type", "kind", "path", "key"}, c.Name) && ValueRank(s, value) == genericValue
	bySize := sizes && !twoInputs && !vocab.NamesQuantity(QuantityName(s, value))
	differ := types || (sizes && point)
	plausible := kindField || mostlyKnown || bySize
	return differ || (sharedByDevices && plausible), false
}

// isOnlyTopicKey reports whether c is the only key in a topic, while a later level or a key field names the
// measurement.
func isOnlyTopicKey(s *model.Stream, c *model.Column, rest []int) bool {
	if !c.InTopic || len(InTopic(s, rest)) > 0 {
		return false
	}
	byField := len(rest) > 0 && c.Stats.AreIDs()
	return byField || (len(s.Drafts) > 1 && slices.ContainsFunc(s.Drafts, func(t *model.Draft) bool {
		last := t.Levels[len(t.Levels)-1].Text
		return vocab.NamesQuantity(last) || vocab.PropertyWords()[vocab.Snake(last)]
	}))
}

// NamesDevices reports whether c is a payload field that is specifically named like a device.
func NamesDevices(c *model.Column) bool {
	field := !c.InTopic && !strings.HasPrefix(c.From, "key(")
	generic := vocab.GenericID.MatchString(c.Name) || vocab.AnyLabel.MatchString(c.Name)
	return field && !generic && HasDeviceOnlyName(c)
}

// Differences compares the values under each name in column k, per device. types means that they differ in unit or
// type. sizes means that magnitudes differ between names, but are similar under each name.
func Differences(s *model.Stream, e *model.Readings, k int, rest, valueColumns []int) (types, sizes bool) {
	type observation struct {
		kind string
		v    *payload.Stats
	}

	devices := e.GroupBy(rest)
	byDevice := map[int][]observation{}
	byName := map[int][]*payload.Stats{}
	sizesUnreliable := false
	for _, m := range s.GroupByName(e, append(slices.Clone(rest), k)) {
		for _, i := range valueColumns {
			v := e.ValuesIn(i, m.Rows)
			if v.Count == v.Unknown+v.Failures {
				continue
			}

			unit := cmp.Or(v.Unit, s.UnitUnder(e, m.Rows))
			sizesUnreliable = sizesUnreliable || unit != "" // a unit says more than a size does
			current := observation{s.Columns[i].Name + v.ColumnType("") + DimensionOf(unit), v}
			device := devices[m.Rows[0]]
			for _, o := range byDevice[device] {
				types = types || o.kind != current.kind
				sizes = sizes || isMuchLarger(o.v, v) || isMuchLarger(v, o.v)
			}

			name := e.Codes[k][m.Rows[0]]
			otherSize := func(o *payload.Stats) bool { return isMuchLarger(o, v) || isMuchLarger(v, o) }
			sizesUnreliable = sizesUnreliable || slices.ContainsFunc(byName[name], otherSize)
			byName[name] = append(byName[name], v)
			byDevice[device] = append(byDevice[device], current)
			break
		}
	}

	return types, sizes && !sizesUnreliable
}

// DimensionOf returns a string that is the same for all units of one quantity.
func DimensionOf(unit string) string {
	return cmp.Or(model.Quantities[unit], model.Quantities[strings.TrimLeft(unit, "kMG")], unit)
}

// isMuchLarger reports whether all numbers in high are many times larger than those in low, too much so for two
// thermometers.
func isMuchLarger(high, low *payload.Stats) bool {
	const minRatio, clearRatio, maxDegrees = 8, 100, 100
	positive := high.Min <= high.Max && low.Min <= low.Max && low.Min > 0
	notTemperatures := high.Min > maxDegrees || high.Min > max(1, clearRatio*low.Max)
	return positive && high.Min > minRatio*low.Max && notTemperatures
}

// InTopic returns the keys that are topic levels.
func InTopic(s *model.Stream, keys []int) []int {
	return slices.DeleteFunc(slices.Clone(keys), func(c int) bool { return !s.Columns[c].InTopic })
}
