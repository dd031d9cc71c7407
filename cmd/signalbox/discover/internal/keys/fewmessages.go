package keys

import (
	"math"
	"slices"
	"strings"

	"signalbox/cmd/signalbox/discover/internal/model"
	"signalbox/cmd/signalbox/discover/internal/traits"
	"signalbox/cmd/signalbox/discover/internal/vocab"
)

// Many devices send only once while discover listens. Their IDs then never recur, just like message IDs, so only the
// column name can tell the two apart. If it does not, the decision is reported as a guess.
//
// A single device may also be the first of many on its topic. Its ID is constant so far, but unless it is in the key,
// the second device will overwrite the first.

// These constants say how likely a constant column is to identify a device.
const (
	notAnID    = iota
	possibleID // such as room, or trv: 00:1A:22:0D:E2:92; it could be a state, so it is reported as a guess
	genericID  // such as id, which a message may have as well
	deviceID   // such as imei
)

// singleDeviceID returns the constant field that most likely identifies the device, and its likelihood. It returns -1
// and notAnID if there is none, or if one of keys is as good.
func singleDeviceID(s *model.Stream, e *model.Readings, keys []int) (best, likelihood int) {
	if traits.KeyNamesDevices(s, e, keys) ||
		slices.ContainsFunc(s.Drafts, func(t *model.Draft) bool { return t.Profile != nil }) {
		return -1, notAnID
	}

	have := notAnID
	for i := range s.Columns {
		switch c := &s.Columns[i]; {
		case len(e.Texts[i]) != 2, c.KeyRejected, e.Filled(i) < len(e.Instants):
		case slices.ContainsFunc(keys, func(k int) bool { return k == i || containsField(&s.Columns[k], c) }):
			have = max(have, nameLikelihood(c))
		case c.InTopic:
		case nameLikelihood(c) > likelihood, nameLikelihood(c) == deviceID && mayBeModel(&s.Columns[best], c):
			best, likelihood = i, nameLikelihood(c)
		}
	}

	if likelihood <= have {
		return -1, notAnID
	}
	return best, likelihood
}

// containsField reports a topic level that contains the value of a field.
func containsField(c, field *model.Column) bool {
	return c.InTopic && len(field.Stats.First()) >= minNameLength &&
		strings.Contains(strings.ToLower(c.Stats.First()), strings.ToLower(field.Stats.First()))
}

func nameLikelihood(c *model.Column) int {
	if own, ok := strings.CutSuffix(c.Name, "_2"); ok && vocab.Snake(vocab.LastPart(c.From)) == own &&
		model.IsLongID(c.Stats.First()) {
		// The column has a suffix only because a topic level took its name, so rate the original name.
		same := *c
		same.Name = own
		return nameLikelihood(&same)
	}

	name := vocab.Snake(c.Name)
	value := c.Stats.First()
	r := traits.RankByName(*c)
	neverID := []model.Rank{model.RankNone, model.RankPosition, model.RankModel, model.RankUnlikely}
	label := name == "name" || (strings.HasSuffix(name, "name") && !vocab.KeyName.MatchString(name))

	switch {
	case c.InTopic && vocab.IsID(value):
		return possibleID
	case slices.Contains(neverID, r), r == model.RankKind && !vocab.IsHardID(value):
		return notAnID
	case vocab.LinkTerm.MatchString(name), vocab.ProductInfo.MatchString(name) && r != model.RankDevice:
		return notAnID
	case vocab.RelayName.MatchString(name), label:
	case traits.HasDeviceOnlyName(c) && (c.Type == "STRING" || vocab.IDWord.MatchString(name)):
		return deviceID
	case vocab.GenericID.MatchString(name) && (c.Stats.Repeats || !traits.MayBeMessageID(c)):
		return genericID
	case r != model.RankDevice && r != model.RankPart && !vocab.IsID(value):
		return notAnID
	case vocab.DateLike.MatchString(value) && !vocab.MacAddress.MatchString(value):
		return notAnID
	}

	oneWord := c.Type == "STRING" && len(value) >= minNameLength && !strings.ContainsAny(value, " /")
	likeID := vocab.IsID(value) || r == model.RankPart || vocab.KeyName.MatchString(name)
	if !oneWord || !likeID {
		return notAnID
	}
	return possibleID
}

// mayBeModel reports whether c is a constant that contains a firmware version, or has its own serial number in the
// column beside, as device has in device_sn. The next device of that model may have the same value.
func mayBeModel(c *model.Column, beside *model.Column) bool {
	serial := slices.Contains([]string{"_sn", "_serial", "_serial_number"},
		strings.TrimPrefix(vocab.Snake(beside.From), vocab.Snake(c.From))) && vocab.IsHardID(beside.Stats.First()) &&
		!vocab.IsID(c.Stats.First())
	return len(c.Stats.Distinct) == 1 && (firmwareVersion.MatchString(c.Stats.First()) || serial)
}

// withSingleDeviceID adds the result of singleDeviceID to keys. An uncertain column is only marked.
func withSingleDeviceID(s *model.Stream, e *model.Readings, keys []int) []int {
	switch at, likelihood := singleDeviceID(s, e, keys); {
	case likelihood > possibleID:
		return append(keys, at)
	case likelihood == possibleID:
		s.Columns[at].MaybeKey = true
	case len(keys) > 0 && !slices.ContainsFunc(keys, func(k int) bool { return !holdsShortListNames(&s.Columns[k]) }):
		if at, _ := singleDeviceID(s, e, nil); at >= 0 && strings.HasPrefix(s.Columns[at].From, "$.") {
			s.Columns[at].MaybeKey = true
		}
	}
	return keys
}

// holdsShortListNames reports a column of short names in a list. The list of the next gateway may have the same names.
func holdsShortListNames(c *model.Column) bool {
	return strings.Contains(c.From, "@") && !vocab.IsHardID(c.Stats.First())
}

// withRarelySeenKeys adds keys whose values rarely or never recur.
func withRarelySeenKeys(s *model.Stream, e *model.Readings, keys []int, log *Guesses) []int {
	for {
		c := likeliestKey(s, e, keys)
		if c < 0 {
			return keys
		}

		col, seq, known := &s.Columns[c], e.Sequence(keys, c), traits.KeyNamesDevices(s, e, keys)
		sure := traits.HasDeviceOnlyName(col)
		messageID := traits.MayBeMessageID(col)
		irregular := !seq.Slow && !seq.Even
		firstBurst := !known && seq.Quick == seq.Changes
		perMessage := col.Stats.ArePerMessage() && messageID
		onlyKeysRecur := col.Stats.NeverRepeat() && e.Varies(keys) && e.KeysRepeat(keys)
		mayBeDevice := !messageID || firstBurst
		extraNumber := known && col.Type != "STRING"

		switch {
		case sure && (!known || irregular):
		case e.Brief && mayBeDevice && traits.Jumps(s, e, keys):
			if !confirmKey(s, e, c, keys, log) {
				return keys
			}
		case !e.Brief && (perMessage || onlyKeysRecur): // a device would have sent again by now
			col.KeyRejected = true
			return keys
		case seq.Slow && (seq.Even || extraNumber): // the values change at the reporting interval of one device
			col.KeyRejected = sure && col.Type == "STRING"
			return keys
		case likelySameDevice(s, e, seq, keys, c, known):
			plausible := !known || sure || vocab.Visitor.MatchString(col.Name)
			col.KeyRejected = plausible || (!e.Grows(keys, c, 2) && len(col.Stats.Distinct[0]) < traits.LongToken)
			return keys
		case !confirmKey(s, e, c, keys, log):
			return keys
		}

		keys = append(keys, c)
	}
}

// likelySameDevice reports whether a new value of c more likely marks the next message than another device. known
// says that keys already identify devices.
func likelySameDevice(s *model.Stream, e *model.Readings, seq model.Sequence, keys []int, c int, known bool) bool {
	switch {
	case known && (seq.Slow || !e.TooFewMessages(keys)):
		return true
	case known && traits.MayBeMessageID(&s.Columns[c]) && !traits.Jumps(s, e, keys):
		return true
	}
	return e.Grows(keys, c, math.Inf(1)) && (known || seq.Pairs >= minPairs)
}

// likeliestKey returns the best candidate for withRarelySeenKeys, or -1.
func likeliestKey(s *model.Stream, e *model.Readings, keys []int) int {
	best := -1
	first := math.MaxInt
	for i := range s.Columns {
		c := &s.Columns[i]
		decided := slices.Contains(keys, i) || c.KeyGuessed || c.KeyRejected
		if decided || c.InTopic || len(c.Stats.Distinct) < 2 {
			continue
		}
		isValue := traits.IsCard(s, c) || traits.IsReading(s, c) || c.Stats.AreStates()
		if isValue || e.Filled(i)*2 < len(e.Instants) {
			continue
		}

		order := 2 * int(traits.RankByName(*c))
		if traits.HasDeviceOnlyName(c) {
			order--
		}
		if order >= first || !mayBeName(c) {
			continue
		}

		if !e.Brief && (traits.KeyNamesDevices(s, e, keys) || !traits.Identifies(c)) {
			continue
		}

		seq := e.Sequence(keys, i)
		oneInterval := !e.Brief && seq.Even && seq.Slow
		never := seq.Changes == seq.Pairs && seq.Returns == 0 && !oneInterval
		rarely := e.Brief && seq.Changes*4 > seq.Pairs*3 && !e.KeysRepeat(withKey(keys, i))
		if seq.Pairs > 0 && (never || rarely) {
			best = i
			first = order
		}
	}

	return best
}

// rankOfElement ranks a field of a list that may have been sent only once, so that its values could not recur. It
// returns RankNone for other columns.
func rankOfElement(s *model.Stream, e *model.Readings, i int) model.Rank {
	c := &s.Columns[i]
	if !e.Brief || !strings.HasPrefix(c.From, "@.") {
		return model.RankNone
	}

	switch r := traits.RankByName(*c); {
	case r == model.RankDevice && !traits.MayBeMessageID(c):
		if traits.HasDeviceName(c) || c.Type == "STRING" || vocab.EndsInID(c.Name) {
			return r
		}
	case (r == model.RankPart || r == model.RankKind) && c.Stats.NeverRepeat():
		if (c.Type == "STRING" || vocab.IDWord.MatchString(c.Name)) && e.Sequence(nil, i).Together {
			return r
		}
	}
	return model.RankNone
}
