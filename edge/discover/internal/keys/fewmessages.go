package keys

import (
	"math"
	"slices"
	"strings"

	"signalbox/edge/discover/internal/model"
	"signalbox/edge/discover/internal/traits"
	"signalbox/edge/discover/internal/vocab"
)

// In the minute that discover listens, many devices send once. Then no name comes again, as no number of a message
// does, and the readings cannot tell the two apart. The name of the column may; where it does not, it is reported as
// a guess.

// The one device that was heard may be the first of many on its topic. What names it has not changed so far, so no
// reading speaks for it; but without it in the key, the second device would write over the first.

// How much a column that does not change is like the name of a device.
const (
	noName   = iota
	mayBeOne // room, trv: 00:1A:22:0D:E2:92. A state may look so, too, so it is listed as a guess
	anyID    // id, which a message may have as well
	ofDevice // imei
)

// nameOfFirst finds that name: the likeliest of the fields that are the same in all readings. It is noName if a key
// is as good.
func nameOfFirst(s *model.Stream, e *model.Readings, keys []int) (best, like int) {
	if traits.KeyNamesDevices(s, e, keys) ||
		slices.ContainsFunc(s.Drafts, func(t *model.Draft) bool { return t.Profile != nil }) {
		return -1, noName
	}
	have := noName
	for i := range s.Columns {
		switch c := &s.Columns[i]; {
		case len(e.Texts[i]) != 2, c.KeyRejected, e.Filled(i) < len(e.Instants):
		case slices.ContainsFunc(keys, func(k int) bool { return k == i || containsField(&s.Columns[k], c) }):
			have = max(have, nameLikelihood(c))
		case !c.InTopic && (nameLikelihood(c) > like || nameLikelihood(c) == ofDevice && mayBeModel(&s.Columns[best], c)):
			best, like = i, nameLikelihood(c)
		}
	}
	if like <= have {
		return -1, noName
	}
	return best, like
}

// containsField reports a level of the topic that has the value of a field in it.
func containsField(c *model.Column, member *model.Column) bool {
	return c.InTopic && len(member.Stats.First()) > 2 &&
		strings.Contains(strings.ToLower(c.Stats.First()), strings.ToLower(member.Stats.First()))
}

func nameLikelihood(c *model.Column) int {
	if own, ok := strings.CutSuffix(c.Name, "_2"); ok && vocab.Snake(vocab.LastPart(c.From)) == own &&
		model.IsLongID(c.Stats.First()) { // a level of the topic has taken its name
		same := *c
		same.Name = own
		return nameLikelihood(&same)
	}
	name, value := vocab.Snake(c.Name), c.Stats.First()
	switch r := traits.RankByName(*c); {
	case c.InTopic && vocab.IsID(value):
		return mayBeOne
	case r == model.RankNone, r == model.RankPosition, r == model.RankModel, r == model.RankUnlikely,
		r == model.RankKind && !vocab.IsHardID(value), vocab.LinkTerm.MatchString(name),
		vocab.ProductInfo.MatchString(name) && r != model.RankDevice:
		return noName
	case vocab.RelayName.MatchString(name), strings.HasSuffix(name, "name") && !vocab.KeyName.MatchString(name),
		name == "name":
	case traits.HasDeviceOnlyName(c) && (c.Type == "STRING" || vocab.IDWord.MatchString(name)):
		return ofDevice
	case vocab.GenericID.MatchString(name) && (c.Stats.Repeats || !traits.MayBeMessageID(c)):
		return anyID
	case r != model.RankDevice && r != model.RankPart && !vocab.IsID(value),
		vocab.DateLike.MatchString(value) && !vocab.MacAddress.MatchString(value):
		return noName
	}
	if c.Type != "STRING" || len(value) < 3 || strings.ContainsAny(value, " /") ||
		!vocab.IsID(value) && traits.RankByName(*c) != model.RankPart && !vocab.KeyName.MatchString(name) {
		return noName
	}
	return mayBeOne
}

// mayBeModel reports one text with the version of a firmware, or words beside their own serial number: device and
// device_sn. The next device of its kind may say the same.
func mayBeModel(c *model.Column, beside *model.Column) bool {
	serial := slices.Contains([]string{"_sn", "_serial", "_serial_number"},
		strings.TrimPrefix(vocab.Snake(beside.From), vocab.Snake(c.From))) && vocab.IsHardID(beside.Stats.First()) &&
		!vocab.IsID(c.Stats.First())
	return len(c.Stats.Distinct) == 1 && (withFirmware.MatchString(c.Stats.First()) || serial)
}

// withFirst adds that name to some keys. One that is not sure is only marked.
func withFirst(s *model.Stream, e *model.Readings, keys []int) []int {
	switch at, like := nameOfFirst(s, e, keys); {
	case like > mayBeOne:
		return append(keys, at)
	case like == mayBeOne:
		s.Columns[at].MaybeKey = true
	case len(keys) > 0 && !slices.ContainsFunc(keys, func(k int) bool { return !namesPoints(&s.Columns[k]) }):
		if at, _ := nameOfFirst(s, e, nil); at >= 0 && strings.HasPrefix(s.Columns[at].From, "$.") {
			s.Columns[at].MaybeKey = true
		}
	}
	return keys
}

// namesPoints reports short names in a list. The list of the next gateway may have the same.
func namesPoints(c *model.Column) bool {
	return strings.Contains(c.From, "@") && !vocab.IsHardID(c.Stats.First())
}

// keyOfSingleMessages adds keys whose values never come again in a row, or hardly.
func keyOfSingleMessages(s *model.Stream, e *model.Readings, keys []int, log *Guesses) []int {
	for {
		c := likeliestName(s, e, keys)
		if c < 0 {
			return keys
		}
		col, k, known := &s.Columns[c], e.Sequence(keys, c), traits.KeyNamesDevices(s, e, keys)
		switch sure := traits.HasDeviceOnlyName(col); {
		case sure && (!known || !k.Slow && !k.Even):
		case e.Brief && traits.Jumps(s, e, keys) && (!traits.MayBeMessageID(col) || !known && k.Quick == k.Changes):
			if !confirmKey(s, e, c, keys, log) {
				return keys
			}
		case !e.Brief &&
			(col.Stats.ArePerMessage() && traits.MayBeMessageID(col) ||
				col.Stats.NeverRepeat() && e.Varies(keys) && e.KeysRepeat(keys)): // a device would have sent again
			col.KeyRejected = true
			return keys
		case k.Slow && (k.Even || known && col.Type != "STRING"): // at the interval of one device
			col.KeyRejected = sure && col.Type == "STRING"
			return keys
		case known && (k.Slow || !e.TooFewMessages(keys) || traits.MayBeMessageID(col) && !traits.Jumps(s, e, keys)),
			e.Grows(keys, c, math.Inf(1)) && (known || k.Pairs > 2): // the next message of one device, more likely
			col.KeyRejected = !known || sure || vocab.Visitor.MatchString(col.Name) ||
				!e.Grows(keys, c, 2) && len(col.Stats.Distinct[0]) < traits.LongToken
			return keys
		case !confirmKey(s, e, c, keys, log):
			return keys
		}
		keys = append(keys, c)
	}
}

// likeliestName finds the column that may be such a key, -1 if there is none.
func likeliestName(s *model.Stream, e *model.Readings, keys []int) int {
	best, first := -1, math.MaxInt
	for i := range s.Columns {
		c := &s.Columns[i]
		if slices.Contains(keys, i) || c.InTopic || c.KeyGuessed || c.KeyRejected || traits.IsCard(s, c) ||
			traits.IsReading(s, c) || len(c.Stats.Distinct) < 2 || c.Stats.AreStates() || e.Filled(i)*2 < len(e.Instants) {
			continue
		}
		order := 2 * int(traits.RankByName(*c))
		if traits.HasDeviceOnlyName(c) {
			order--
		}
		if order >= first || !mayBeName(c) || !e.Brief && (traits.KeyNamesDevices(s, e, keys) || !traits.Identifies(c)) {
			continue
		}
		k := e.Sequence(keys, i)
		never := k.Changes == k.Pairs && k.Returns == 0 && (e.Brief || !k.Even || !k.Slow)
		if hardly := e.Brief && k.Changes*4 > k.Pairs*3 && !e.KeysRepeat(append(slices.Clone(keys), i)); k.Pairs > 0 &&
			(never || hardly) {
			best, first = i, order
		}
	}
	return best
}

// rankOfElement is the rank of a field of a list that may have come once, so that its names could not come again.
// RankNone = it is none such.
func rankOfElement(s *model.Stream, e *model.Readings, i int) model.Rank {
	c := &s.Columns[i]
	if !e.Brief || !strings.HasPrefix(c.From, "@.") {
		return model.RankNone
	}
	switch r := traits.RankByName(*c); {
	case r == model.RankDevice && !traits.MayBeMessageID(c) &&
		(traits.HasDeviceName(c) || c.Type == "STRING" || vocab.EndsInID(c.Name)),
		(r == model.RankPart || r == model.RankKind) && c.Stats.NeverRepeat() &&
			(c.Type == "STRING" || vocab.IDWord.MatchString(c.Name)) && e.Sequence(nil, i).Together:
		return r
	}
	return model.RankNone
}
