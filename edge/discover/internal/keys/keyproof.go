package keys

import (
	"slices"
	"strings"

	"signalbox/edge/discover/internal/model"
	"signalbox/edge/discover/internal/payload"
	"signalbox/edge/discover/internal/traits"
	"signalbox/edge/discover/internal/vocab"
)

// isGateway reports names of gateways beside addresses or serial numbers that no two devices have. A device stays the
// same when another gateway hears it.
func isGateway(s *model.Stream, e *model.Readings, keys []int, c int) bool {
	col, rest := &s.Columns[c], traits.Without(keys, c)
	passesOn := func(name string) bool { // a reader of cards is the device
		return vocab.GatewayName.MatchString(name) ||
			vocab.ReaderName.MatchString(name) && slices.ContainsFunc(s.Measurements(), func(c *model.Column) bool {
				return traits.IsTemperature(s, c)
			})
	}
	called := col.InTopic && !slices.ContainsFunc(col.Stats.Distinct, func(name string) bool { return !passesOn(name) }) ||
		!col.InTopic && passesOn(col.Name)
	return called && !col.UserKey && e.GroupCount(rest) == e.GroupCount(keys) &&
		slices.ContainsFunc(rest, func(i int) bool {
			o := &s.Columns[i]
			serial := len(col.Stats.Distinct) > 1 && o.Type == "STRING" && traits.HasDeviceOnlyName(o) &&
				longNumber.MatchString(o.Stats.First())
			return (vocab.MacAddress.MatchString(o.Stats.First()) || serial) &&
				(!o.InTopic || s.LevelOf(o) > s.LevelOf(col))
		})
}

var longNumber = vocab.Compile(`\d{4}`)

// isRoute reports a level of the topic that says where the vehicle behind it drives now.
func isRoute(s *model.Stream, e *model.Readings, keys []int, c int) bool {
	col, rest := &s.Columns[c], traits.Without(keys, c)
	return col.InTopic && (vocab.WorkTerm.MatchString(col.Name) || col.Name == "line") &&
		slices.ContainsFunc(s.Columns, traits.Moving) && e.GroupCount(rest) == e.GroupCount(keys) &&
		slices.ContainsFunc(traits.InTopic(s, rest), func(i int) bool { return s.LevelOf(&s.Columns[i]) > s.LevelOf(col) })
}

// idOfNumbered finds the address in fields that are only numbered, as DS18B20-1 is. They get other numbers when a
// probe comes or goes. -1 if there is none.
func idOfNumbered(s *model.Stream, e *model.Readings, keys []int, k int) int {
	names, stem := e.Texts[k], func(name string) string { return strings.TrimRight(name, "0123456789_-") }
	other := func(name string) bool { return stem(name) != stem(names[1]) || vocab.IsHardID(name) && len(name) > 11 }
	if s.Columns[k].From != "key(@)" || s.Columns[k].UserKey || len(names) < 2 || slices.ContainsFunc(names[1:], other) {
		return -1
	}
	for i, c := range s.Columns {
		if strings.HasPrefix(c.From, "@.") && traits.RankByName(c) == model.RankDevice &&
			vocab.IsHardID(c.Stats.First()) && e.Filled(i) == len(e.Instants) &&
			slices.Equal(e.GroupBy(keys), e.GroupBy(append(traits.Without(keys, k), i))) {
			return i
		}
	}
	return -1
}

// isKindOfMessage reports a key of words, or of long numbers, that devices have in common, and under each of whose
// names stand other measurements. Without it nothing is overwritten.
func isKindOfMessage(s *model.Stream, e *model.Readings, keys []int, key int) bool {
	rest := traits.Without(keys, key)
	own, shared, names := traits.Spread(s, e, key)
	_, changed := e.Changes(key, rest)
	c := &s.Columns[key]
	words := shared == 0 && !slices.ContainsFunc(c.Stats.Distinct, vocab.IsID)
	numbers := c.InTopic && own > shared && !slices.ContainsFunc(c.Stats.Distinct, func(v string) bool {
		return len(v) < 4 || payload.NotNumber(v)
	}) // of NMEA 2000, and others
	port := !c.InTopic && own > shared && (vocab.LastPart(c.Name) == "port" || traits.RankByName(*c) == model.RankKind)
	all := e.Varies(rest) && e.GroupCount(keys) == e.GroupCount(rest)*e.GroupCount([]int{key}) // each device has each
	last := c.InTopic && key == slices.Max(traits.InTopic(s, keys)) && !slices.ContainsFunc(c.Stats.Distinct, vocab.IsPart)
	if vocab.SenderTerm.MatchString(c.Name) && c.Stats.Words == 0 && c.Stats.Max < 32 && names > 1 && own >= names &&
		traits.OtherFields(s, e, key) { // the types of packets of a radio
		return true
	}
	if all && (words || last) && names > 1 && shared == 0 && !s.HasValue() && !c.Tag {
		return true
	}
	ownFields := names > 1 && (words || numbers || port) && own > 1 && changed > 0
	kindOfOneDevice := !c.InTopic && traits.RankByName(*c) == model.RankKind && !e.Varies(rest)
	wholeMessages := !s.HasValue() && s.Drafts[0].Rows == "" && !c.Tag
	return ownFields && (e.Shared(rest, key) || kindOfOneDevice) && wholeMessages
}

// ofOneSender reports a key of words under which messages have other fields, while they say by an id that one device
// sends them, and agree in what they have in common.
func ofOneSender(s *model.Stream, e *model.Readings, keys []int, key int) bool {
	rest := traits.Without(keys, key)
	own, _, _ := traits.Spread(s, e, key)
	if names := s.Columns[key].Stats.Distinct; own == 0 || len(names) < 2 || slices.ContainsFunc(names, vocab.IsID) ||
		s.HasValue() || s.Drafts[0].Rows != "" || s.Columns[key].Tag {
		return false
	}
	for i := range s.Columns {
		id, with := &s.Columns[i], append(slices.Clone(rest), i)
		if i != key && !id.InTopic &&
			(traits.HasDeviceOnlyName(id) && vocab.IsHardID(id.Stats.First()) || id.Name == "id" && e.Varies(rest)) &&
			!vocab.RelayName.MatchString(id.Name) && e.Filled(i) == len(e.Instants) &&
			e.GroupCount(with) == e.GroupCount(rest) && e.GroupCount([]int{i}) == e.GroupCount(rest) {
			return e.GroupCount(keys) > e.GroupCount(rest) && traits.ContradictionsResolved(e, s, rest, key) == 0 &&
				traits.OtherFields(s, e, key)
		}
	}
	return false
}
