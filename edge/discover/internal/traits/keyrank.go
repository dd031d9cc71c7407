package traits

import (
	"slices"
	"strings"

	"signalbox/edge/discover/internal/model"
	"signalbox/edge/discover/internal/payload"
	"signalbox/edge/discover/internal/vocab"
)

// isAroundReceivers reports what a radio message says, beside the gateways that have heard it. Its topic names the
// device.
func isAroundReceivers(s *model.Stream, c *model.Column) bool {
	return len(s.Drafts) == 1 && s.Drafts[0].Profile != nil && vocab.Receivers.MatchString(s.Drafts[0].Rows) &&
		strings.HasPrefix(c.From, "$") && RankByName(*c) != model.RankDevice
}

// RankBeside is the rank of a column. Beside a value without a name of its own, any word may be that name.
func RankBeside(s *model.Stream, i int) model.Rank {
	c := &s.Columns[i]
	r := model.RankOf(c)
	if isAroundReceivers(s, c) || IsReading(s, c) || IsRadioChannel(s, c) || IsCard(s, c) || isField(s, c) ||
		r != model.RankDevice && repeatsLevel(s, c) {
		return model.RankNone
	}
	if r == model.RankNone && (c.Name == "unit" || c.Name == "num") && c.Type != "STRING" && c.Stats.Integers &&
		c.Stats.Min >= 0 && c.Stats.Min < c.Stats.Max && c.Stats.Repeats && !s.HasValue() { // beside a value, it is the code of its unit
		return model.RankPart
	}
	if (r == model.RankNone || r == model.RankAnyName) && c.Type == "STRING" && c.Stats.Words == c.Stats.Count &&
		!vocab.GenericValue.MatchString(c.Name) && !c.Stats.AreUnits() && !c.Stats.AreStates() &&
		vocab.AreMeasured(slices.DeleteFunc(slices.Clone(c.Stats.Distinct), func(v string) bool {
			return strings.Contains(v, "/")
		})) && s.HasValue() {
		return model.RankKind
	}
	if r == model.RankNone && strings.HasSuffix(c.From, ".name") && c.Stats.Words == c.Stats.Count && c.Stats.Repeats &&
		s.HasValue() && !vocab.PreviousValue.MatchString(c.From) { // of a message, and so of its value
		return model.RankKind
	}
	if c.Name == "event" && slices.ContainsFunc(s.Columns, func(c model.Column) bool {
		return c.Stats.Words > 0 && c.Stats.Bools > 0
	}) { // of different things, then
		return model.RankKind
	}
	return r
}

func IsRadioChannel(s *model.Stream, c *model.Column) bool {
	return strings.HasPrefix(vocab.LastPart(c.Name), "chan") && strings.HasPrefix(c.From, "$") &&
		!vocab.DecodedIn.MatchString(c.From) && len(s.Drafts) > 0 &&
		vocab.LoRaTerm.MatchString(string(s.Drafts[0].Samples[0].Payload))
}

// IsCard reports what readers see pass: they measure nothing, and something else says who they are.
func IsCard(s *model.Stream, c *model.Column) bool {
	return vocab.LastPart(c.Name) == "uid" && vocab.CardNumber.MatchString(c.Stats.First()) && len(c.Stats.Distinct) > 1 &&
		s.MainValue() == nil && slices.ContainsFunc(s.Columns, func(o model.Column) bool {
		return o.Name != c.Name && len(o.Stats.Distinct) > 1 &&
			(o.InTopic && o.Key || RankByName(o) == model.RankDevice || model.FirstWord(o.Name) == "id")
	})
}

// isField reports a number of line protocol beside tags that differ: those name a series.
func isField(s *model.Stream, c *model.Column) bool {
	return !c.Tag && c.Type != "STRING" && !vocab.IDWord.MatchString(c.Name) &&
		slices.ContainsFunc(s.Columns, func(o model.Column) bool { return o.Tag && len(o.Stats.Distinct) > 1 })
}

// repeatsLevel reports a field that says what a level of the topic does which is known to be no device.
func repeatsLevel(s *model.Stream, c *model.Column) bool {
	return len(s.Drafts) > 0 && len(c.Stats.Distinct) > 1 &&
		slices.ContainsFunc(s.Drafts[0].Levels, func(l model.Level) bool {
			return l.Name == model.AnyLevel && !slices.ContainsFunc(c.Stats.Distinct, func(v string) bool {
				return !slices.Contains(l.Names, v)
			})
		})
}

// Identifies reports a column whose name or whose values are those of ids.
func Identifies(c *model.Column) bool {
	return vocab.IDWord.MatchString(c.Name) || vocab.EndsInID(c.Name) || c.Type == "STRING" && c.Stats.AreIDs()
}

// MayName reports a column whose values could be names, whatever it is called: they come again, and are no fractions,
// times or states.
func MayName(c *model.Column) bool {
	v := c.Stats
	switch {
	case c.When != nil, c.AsJSON, c.Split, c.Type == "BOOLEAN", !v.Repeats, len(v.Distinct) < 2,
		vocab.TimeNames.MatchString(c.Name), payload.Opposites(v.Distinct[0], v.Distinct[1]), v.Mixed(), v.AreShown():
		return false
	case c.Type == "STRING":
		return v.Quoted == 0 || v.Integers
	}
	return v.Integers && v.Max > 1 && !vocab.IsKnownWord(c.Name) && !vocab.HasMeasurement(c.Name) &&
		!vocab.HowManyOf.MatchString(c.Name)
}

// RankByName is the rank of a column by its name and its values alone. That it was taken for a key is no witness, nor
// that its values did not come again.
func RankByName(c model.Column) model.Rank {
	v := *c.Stats
	v.Repeats, c.Stats = true, &v
	c.Key = vocab.KeyName.MatchString(vocab.Snake(c.Name)) || vocab.KindName.MatchString(c.Name)
	return model.RankOf(&c)
}

// callsDevice reports a column with the name or the address of a device: meter_id, but not server_id.
func callsDevice(c *model.Column) bool {
	return vocab.IsHardID(c.Stats.First()) || HasDeviceName(c)
}

// HasDeviceName reports a name of that kind.
func HasDeviceName(c *model.Column) bool {
	name := vocab.Snake(c.Name)
	return vocab.KeyName.MatchString(name) || vocab.DeviceKey.MatchString(name) ||
		RankByName(*c) == model.RankDevice &&
			vocab.DeviceWord.MatchString(strings.TrimSuffix(strings.TrimSuffix(name, "_id"), "_name"))
}

// MayMeasure reports numbers that are not called as names are, and have no name at all or do not count from the start.
func MayMeasure(c *model.Column) bool {
	r := RankByName(*c)
	return !c.InTopic && !strings.HasPrefix(c.From, "key(") &&
		(r == model.RankAnyName || r == model.RankUnlikely || r == model.RankNone) &&
		!slices.ContainsFunc(c.Stats.Distinct, payload.NotNumber) &&
		(c.Stats.Max > float64(2*len(c.Stats.Distinct)) || vocab.OwnPlace.MatchString(c.From)) && c.Stats.Max < 1e6
}

// MayBeMessageID reports a visitor, or a column with such a name whose values a program has made: numbers, and long
// codes other than addresses.
func MayBeMessageID(c *model.Column) bool {
	first := c.Stats.First()
	return vocab.Visitor.MatchString(vocab.Snake(c.Name)) ||
		vocab.GenericID.MatchString(vocab.Snake(c.Name)) &&
			(!payload.NotNumber(first) || strings.Contains(first, " ") && vocab.CardNumber.MatchString(first) ||
				vocab.IsHardID(first) && !strings.Contains(first, ":"))
}

// HasDeviceOnlyName reports a column that is named as nothing but a device is: freezer, meter_id.
func HasDeviceOnlyName(c *model.Column) bool {
	return RankByName(*c) == model.RankDevice && !MayBeMessageID(c) && HasDeviceName(c)
}

// IsReading reports what a message is sent for: the one value of its topic, whatever that is called, or a number that
// is named as a property is.
func IsReading(s *model.Stream, c *model.Column) bool {
	if c.Type == "STRING" && c.Stats.Words > 0 || c.InTopic || c.Tag || strings.Contains(c.From, "(") {
		return false
	}
	return vocab.GenericValue.MatchString(strings.TrimPrefix(c.From, "$.")) && s.Drafts[0].IsSingleValue() ||
		vocab.PropertyWords()[vocab.LastPart(c.Name)] && !vocab.MayNumberParts.MatchString(vocab.LastPart(c.Name))
}
