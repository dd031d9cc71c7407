package keys

import (
	"slices"
	"strings"

	"signalbox/cmd/signalbox/discover/internal/model"
	"signalbox/cmd/signalbox/discover/internal/payload"
	"signalbox/cmd/signalbox/discover/internal/traits"
	"signalbox/cmd/signalbox/discover/internal/vocab"
)

const (
	minAddressLength = 12 // length of a MAC address without separators
	minTypeDigits    = 4  // digits of a numeric message type, as in NMEA 2000
	maxPacketTypes   = 32 // packet types of a radio protocol
)

// isGateway reports whether key c names gateways, beside a key of unique addresses or serial numbers. A device keeps
// its identity when another gateway receives it.
func isGateway(s *model.Stream, e *model.Readings, keys []int, c int) bool {
	col, rest := &s.Columns[c], traits.Without(keys, c)
	// A reader counts as a gateway only if the stream has temperatures. A card reader is itself the device.
	passesOn := func(name string) bool {
		return vocab.GatewayName.MatchString(name) ||
			(vocab.ReaderName.MatchString(name) && slices.ContainsFunc(s.Measurements(), func(c *model.Column) bool {
				return traits.IsTemperature(s, c)
			}))
	}

	named := !col.InTopic && passesOn(col.Name)
	if col.InTopic {
		named = !slices.ContainsFunc(col.Stats.Distinct, func(name string) bool { return !passesOn(name) })
	}
	if !named || col.UserKey || e.GroupCount(rest) != e.GroupCount(keys) {
		return false
	}

	return slices.ContainsFunc(rest, func(i int) bool {
		o := &s.Columns[i]
		serial := o.Type == "STRING" && traits.HasDeviceOnlyName(o) && longNumber.MatchString(o.Stats.First())
		unique := vocab.MacAddress.MatchString(o.Stats.First()) || (serial && len(col.Stats.Distinct) > 1)
		return unique && (!o.InTopic || s.LevelOf(o) > s.LevelOf(col))
	})
}

var longNumber = vocab.Compile(`\d{4}`)

// isRoute reports whether key c is a topic level with the current route of a vehicle that a later level names.
func isRoute(s *model.Stream, e *model.Readings, keys []int, c int) bool {
	col, rest := &s.Columns[c], traits.Without(keys, c)
	named := col.InTopic && (vocab.WorkTerm.MatchString(col.Name) || col.Name == "line")
	redundant := named && slices.ContainsFunc(s.Columns, traits.Moving) && e.GroupCount(rest) == e.GroupCount(keys)
	later := func(i int) bool { return s.LevelOf(&s.Columns[i]) > s.LevelOf(col) }
	return redundant && slices.ContainsFunc(traits.InTopic(s, rest), later)
}

// numberedFieldAddress returns the column with the address inside numbered fields such as DS18B20-1, or -1. It is a
// better key than the field name k, because the numbers shift when a probe is added or removed.
func numberedFieldAddress(s *model.Stream, e *model.Readings, keys []int, k int) int {
	names := e.Texts[k]
	stem := func(name string) string { return strings.TrimRight(name, "0123456789_-") }
	other := func(name string) bool {
		return stem(name) != stem(names[1]) || (vocab.IsHardID(name) && len(name) >= minAddressLength)
	}
	fieldName := s.Columns[k].From == "key(@)" && !s.Columns[k].UserKey
	if !fieldName || len(names) < 2 || slices.ContainsFunc(names[1:], other) {
		return -1
	}

	for i, c := range s.Columns {
		address := strings.HasPrefix(c.From, "@.") && traits.RankByName(c) == model.RankDevice &&
			vocab.IsHardID(c.Stats.First())
		if address && inEveryRow(e, i) && canReplace(e, keys, k, i) {
			return i
		}
	}
	return -1
}

// isKindOfMessage reports a key of words or long numbers that devices share, and whose values each come with different
// measurements. Removing it overwrites nothing.
func isKindOfMessage(s *model.Stream, e *model.Readings, keys []int, key int) bool {
	rest := traits.Without(keys, key)
	own, shared, names := traits.Spread(s, e, key)
	_, changed := e.Changes(key, rest)
	c := &s.Columns[key]

	words := shared == 0 && !slices.ContainsFunc(c.Stats.Distinct, vocab.IsID)
	numbers := c.InTopic && own > shared && !slices.ContainsFunc(c.Stats.Distinct, func(v string) bool {
		return len(v) < minTypeDigits || payload.NotNumber(v)
	})
	namedAsKind := vocab.LastPart(c.Name) == "port" || traits.RankByName(*c) == model.RankKind
	port := !c.InTopic && own > shared && namedAsKind
	// all means that every device has every value of the key.
	all := e.Varies(rest) && e.GroupCount(keys) == e.GroupCount(rest)*e.GroupCount([]int{key})
	last := c.InTopic && key == slices.Max(traits.InTopic(s, keys)) && !slices.ContainsFunc(c.Stats.Distinct, vocab.IsPart)

	if names < 2 {
		return false
	}

	packetType := vocab.SenderTerm.MatchString(c.Name) && c.Stats.Words == 0 && c.Stats.Max < maxPacketTypes
	onEveryDevice := all && (words || last)
	switch {
	case packetType && own >= names && traits.OtherFields(s, e, key):
		return true
	case s.HasValue(), c.Tag:
		return false
	case onEveryDevice && shared == 0:
		return true
	case s.Drafts[0].Rows != "":
		return false
	}

	likeKind := words || numbers || port
	ownFields := likeKind && own > 1 && changed > 0
	kindOfOneDevice := !c.InTopic && traits.RankByName(*c) == model.RankKind && !e.Varies(rest)
	return ownFields && (e.Shared(rest, key) || kindOfOneDevice)
}

// hasSingleSender reports a key of words whose messages have different fields, but carry the same device ID and agree
// on their common fields.
func hasSingleSender(s *model.Stream, e *model.Readings, keys []int, key int) bool {
	rest := traits.Without(keys, key)
	own, _, _ := traits.Spread(s, e, key)
	if names := s.Columns[key].Stats.Distinct; own == 0 || len(names) < 2 || slices.ContainsFunc(names, vocab.IsID) {
		return false
	}
	if s.HasValue() || s.Drafts[0].Rows != "" || s.Columns[key].Tag {
		return false
	}

	for i := range s.Columns {
		id, with := &s.Columns[i], withKey(rest, i)
		if i == key || id.InTopic || vocab.RelayName.MatchString(id.Name) {
			continue
		}

		address := traits.HasDeviceOnlyName(id) && vocab.IsHardID(id.Stats.First())
		isID := address || (id.Name == "id" && e.Varies(rest))
		if !isID || !inEveryRow(e, i) {
			continue
		}

		if e.GroupCount(with) == e.GroupCount(rest) && e.GroupCount([]int{i}) == e.GroupCount(rest) {
			return e.GroupCount(keys) > e.GroupCount(rest) && traits.ContradictionsResolved(e, s, rest, key) == 0 &&
				traits.OtherFields(s, e, key)
		}
	}
	return false
}
