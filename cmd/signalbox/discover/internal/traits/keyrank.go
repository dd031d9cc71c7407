package traits

import (
	"slices"
	"strings"

	"signalbox/cmd/signalbox/discover/internal/model"
	"signalbox/cmd/signalbox/discover/internal/payload"
	"signalbox/cmd/signalbox/discover/internal/vocab"
)

// maxReading is the size from which an integer is more likely an ID or a time than a measurement.
const maxReading = 1e6

// isUplinkField reports whether c is a field of a radio message outside its list of gateways. The topic identifies the
// device.
func isUplinkField(s *model.Stream, c *model.Column) bool {
	gatewayRows := len(s.Drafts) == 1 && s.Drafts[0].Profile != nil && vocab.Receivers.MatchString(s.Drafts[0].Rows)
	return gatewayRows && strings.HasPrefix(c.From, "$") && RankByName(*c) != model.RankDevice
}

// RankBeside ranks a column in the context of its stream. Beside a generic value, any word may name the measurement.
func RankBeside(s *model.Stream, i int) model.Rank {
	c := &s.Columns[i]
	r := model.RankOf(c)
	mixed := func(o model.Column) bool { return o.Stats.Words > 0 && o.Stats.Bools > 0 }
	switch {
	case isUplinkField(s, c), IsReading(s, c), IsRadioChannel(s, c):
		return model.RankNone
	case IsCard(s, c), isLineProtocolField(s, c):
		return model.RankNone
	case r != model.RankDevice && repeatsNonDeviceLevel(s, c):
		return model.RankNone
	case r == model.RankNone && isUnitNumber(c) && !s.HasValue(): // beside a generic value it is a unit code
		return model.RankPart
	case mayNameValue(c, r) && s.HasValue():
		return model.RankKind
	case c.Name == "event" && slices.ContainsFunc(s.Columns, mixed): // the events are of different kinds
		return model.RankKind
	}
	return r
}

// isUnitNumber reports whether c is called unit or num and holds recurring integers.
func isUnitNumber(c *model.Column) bool {
	named := (c.Name == "unit" || c.Name == "num") && c.Type != "STRING"
	ordinals := c.Stats.Integers && c.Stats.Min >= 0 && c.Stats.Min < c.Stats.Max
	return named && ordinals && c.Stats.Repeats
}

// mayNameValue reports whether c is a weakly ranked column of words that are message names or measurement names.
func mayNameValue(c *model.Column, r model.Rank) bool {
	if (r != model.RankNone && r != model.RankAnyName) || c.Stats.Words != c.Stats.Count {
		return false
	}
	nameField := strings.HasSuffix(c.From, ".name") && !vocab.PreviousValue.MatchString(c.From)
	if r == model.RankNone && nameField && c.Stats.Repeats {
		return true
	}
	isValue := vocab.GenericValue.MatchString(c.Name) || c.Stats.AreUnits() || c.Stats.AreStates()
	path := func(v string) bool { return strings.Contains(v, "/") }
	return c.Type == "STRING" && !isValue && vocab.AreMeasured(slices.DeleteFunc(slices.Clone(c.Stats.Distinct), path))
}

// IsRadioChannel reports whether c is the channel on which a LoRa message was received.
func IsRadioChannel(s *model.Stream, c *model.Column) bool {
	named := strings.HasPrefix(vocab.LastPart(c.Name), "chan") && strings.HasPrefix(c.From, "$")
	return named && !vocab.DecodedIn.MatchString(c.From) && IsLoRa(s)
}

// IsCard reports whether c holds the card IDs seen by readers that measure nothing and are identified by another
// column.
func IsCard(s *model.Stream, c *model.Column) bool {
	cards := vocab.LastPart(c.Name) == "uid" && vocab.CardNumber.MatchString(c.Stats.First()) &&
		len(c.Stats.Distinct) > 1
	return cards && s.MainValue() == nil && slices.ContainsFunc(s.Columns, func(o model.Column) bool {
		if o.Name == c.Name || len(o.Stats.Distinct) < 2 {
			return false
		}
		topicKey := o.InTopic && o.Key
		return topicKey || RankByName(o) == model.RankDevice || model.FirstWord(o.Name) == "id"
	})
}

// isLineProtocolField reports whether c is a numeric field beside varying tags. The tags identify the series.
func isLineProtocolField(s *model.Stream, c *model.Column) bool {
	number := !c.Tag && c.Type != "STRING" && !vocab.IDWord.MatchString(c.Name)
	return number &&
		slices.ContainsFunc(s.Columns, func(o model.Column) bool { return o.Tag && len(o.Stats.Distinct) > 1 })
}

// repeatsNonDeviceLevel reports whether c is a field that repeats a topic level known not to be a device.
func repeatsNonDeviceLevel(s *model.Stream, c *model.Column) bool {
	return len(s.Drafts) > 0 && len(c.Stats.Distinct) > 1 &&
		slices.ContainsFunc(s.Drafts[0].Levels, func(l model.Level) bool {
			return l.Name == model.AnyLevel && !slices.ContainsFunc(c.Stats.Distinct, func(v string) bool {
				return !slices.Contains(l.Names, v)
			})
		})
}

// Identifies reports whether the name or the values of c look like IDs.
func Identifies(c *model.Column) bool {
	named := vocab.IDWord.MatchString(c.Name) || vocab.EndsInID(c.Name)
	return named || (c.Type == "STRING" && c.Stats.AreIDs())
}

// MayName reports whether the values of c could be IDs, whatever the column's name. They must recur, and not be
// fractions, times or states.
func MayName(c *model.Column) bool {
	v := c.Stats
	derived := c.When != nil || c.AsJSON || c.Split
	recurs := v.Repeats && len(v.Distinct) > 1
	flagOrTime := c.Type == "BOOLEAN" || vocab.TimeNames.MatchString(c.Name)
	switch {
	case derived, !recurs, flagOrTime:
		return false
	case payload.Opposites(v.Distinct[0], v.Distinct[1]), v.Mixed(), v.AreShown():
		return false
	case c.Type == "STRING":
		return v.Quoted == 0 || v.Integers
	case v.Integers && v.Max > 1:
		return !vocab.IsKnownWord(c.Name) && !vocab.HasMeasurement(c.Name) && !vocab.HowManyOf.MatchString(c.Name)
	}
	return false
}

// RankByName ranks a column by name and values alone, ignoring whether it is a key and whether its values recur.
func RankByName(c model.Column) model.Rank {
	v := *c.Stats
	v.Repeats = true
	c.Stats = &v
	c.Key = vocab.KeyName.MatchString(vocab.Snake(c.Name)) || vocab.KindName.MatchString(c.Name)
	return model.RankOf(&c)
}

// identifiesDevice reports whether c holds the name or the address of a device, as meter_id does but server_id does
// not.
func identifiesDevice(c *model.Column) bool {
	return vocab.IsHardID(c.Stats.First()) || HasDeviceName(c)
}

// HasDeviceName reports whether c is named like a device.
func HasDeviceName(c *model.Column) bool {
	name := vocab.Snake(c.Name)
	if vocab.KeyName.MatchString(name) || vocab.DeviceKey.MatchString(name) {
		return true
	}
	return RankByName(*c) == model.RankDevice &&
		vocab.DeviceWord.MatchString(strings.TrimSuffix(strings.TrimSuffix(name, "_id"), "_name"))
}

// MayMeasure reports whether c holds numbers that are not named like IDs, and are either unnamed or too large to be
// ordinals.
func MayMeasure(c *model.Column) bool {
	r := RankByName(*c)
	unranked := r == model.RankAnyName || r == model.RankUnlikely || r == model.RankNone
	if c.InTopic || strings.HasPrefix(c.From, "key(") || !unranked {
		return false
	}
	notOrdinal := c.Stats.Max > float64(2*len(c.Stats.Distinct)) || vocab.OwnPlace.MatchString(c.From)
	return notOrdinal && c.Stats.Max < maxReading && !slices.ContainsFunc(c.Stats.Distinct, payload.NotNumber)
}

// MayBeMessageID reports whether c is a visitor ID, or a generic ID with generated values: numbers, or long codes other
// than addresses.
func MayBeMessageID(c *model.Column) bool {
	name := vocab.Snake(c.Name)
	first := c.Stats.First()
	if vocab.Visitor.MatchString(name) {
		return true
	}
	if !vocab.GenericID.MatchString(name) {
		return false
	}
	card := strings.Contains(first, " ") && vocab.CardNumber.MatchString(first)
	token := vocab.IsHardID(first) && !strings.Contains(first, ":")
	return !payload.NotNumber(first) || card || token
}

// HasDeviceOnlyName reports whether the name of c can only mean a device, such as freezer or meter_id.
func HasDeviceOnlyName(c *model.Column) bool {
	return RankByName(*c) == model.RankDevice && !MayBeMessageID(c) && HasDeviceName(c)
}

// IsReading reports whether c is the single value of a topic, or a number named like a property.
func IsReading(s *model.Stream, c *model.Column) bool {
	structural := c.InTopic || c.Tag || strings.Contains(c.From, "(")
	if structural || (c.Type == "STRING" && c.Stats.Words > 0) {
		return false
	}
	single := vocab.GenericValue.MatchString(strings.TrimPrefix(c.From, "$.")) && s.Drafts[0].IsSingleValue()
	last := vocab.LastPart(c.Name)
	return single || (vocab.PropertyWords()[last] && !vocab.MayNumberParts.MatchString(last))
}
