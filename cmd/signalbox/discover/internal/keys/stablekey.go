package keys

import (
	"net/netip"
	"slices"
	"strings"

	"signalbox/cmd/signalbox/discover/internal/model"
	"signalbox/cmd/signalbox/discover/internal/traits"
	"signalbox/cmd/signalbox/discover/internal/vocab"
)

// Several columns may group the readings identically so far. The key should be the one that will keep doing so.

// stableKeyFor returns the column to use in place of key k, or k itself. It replaces a device type, or a number that
// may be a reading, with an ID that separates the same rows, because the next device may have the same type or number.
func stableKeyFor(s *model.Stream, e *model.Readings, keys []int, k int, ranks []model.Rank) int {
	c := &s.Columns[k]
	likeType := strings.HasSuffix(c.Name, "type") || (c.Type != "STRING" && !traits.Identifies(c))
	isType := ranks[k] == model.RankModel || (ranks[k] == model.RankKind && likeType)
	generated := traits.MayBeMessageID(c) && vocab.UUID.MatchString(c.Stats.First()) && !c.Stats.Repeats
	weak := isType || traits.MayMeasure(c) || generated
	replaceable := weak && !c.InTopic && !c.KeyFixed
	replace := replaceable && !vocab.AreMeasured(c.Stats.Distinct) && !s.HasValue()

	if own := max(deviceIDFor(s, e, keys, k), longerLivedKey(s, e, keys, k)); own >= 0 {
		return own
	}

	for i, c := range s.Columns {
		names := c.Stats.Distinct
		candidate := !slices.Contains(keys, i) && ranks[i] != model.RankNone && len(names) > 1
		if !replace || !candidate {
			continue
		}
		numbered := generated && c.Type == "STRING" && vocab.SameStem(names[0], names[1])
		if (vocab.IsHardID(names[0]) || numbered) && canReplace(e, keys, k, i) {
			return i
		}
	}

	if own := deviceNameFor(s, e, keys, k); own >= 0 {
		return own
	}
	return k
}

// deviceIDFor returns the device's ID column, or -1, when key k identifies a related entity, such as the bus at a
// charger or the mission of a robot.
func deviceIDFor(s *model.Stream, e *model.Readings, keys []int, k int) int {
	key := &s.Columns[k]
	inner := strings.HasPrefix(key.From, "@.") && strings.Count(key.From, ".") > 1
	foreignName := (strings.HasSuffix(key.Name, "_name") && !traits.HasDeviceName(key)) ||
		vocab.WorkTerm.MatchString(model.FirstWord(key.Name))
	replaceable := !key.InTopic && !key.KeyFixed && len(key.Stats.Distinct) > 1
	related := replaceable && foreignName && !s.HasValue()

	if id := numberedFieldAddress(s, e, keys, k); id >= 0 {
		return id
	}

	for i, c := range s.Columns {
		elementID := strings.HasPrefix(c.From, "@.") && strings.Count(c.From, ".") == 1 &&
			strings.HasSuffix(c.Name, "_id")
		namedAfterList := strings.HasPrefix(key.From, "@.") && // as in bikes: [{bike_id, station_id}]
			c.Name == vocab.Singular(vocab.Snake(vocab.LastPart(s.Drafts[0].Rows)))+"_id"
		strongerID := namedAfterList && vocab.IsHardID(c.Stats.First()) && !vocab.IsHardID(key.Stats.First())
		outer := inner && elementID
		owner := outer || (related && nameLikelihood(&c) == deviceID)
		better := (owner && c.Stats.Repeats) || strongerID
		if better && !slices.Contains(keys, i) && canReplace(e, keys, k, i) {
			return i
		}
	}
	return -1
}

// deviceNameFor returns the device's name column, or -1, when key k only describes the device: the next one may be
// the same model, and IP addresses are reassigned.
func deviceNameFor(s *model.Stream, e *model.Readings, keys []int, k int) int {
	key := &s.Columns[k]
	address, _ := netip.ParseAddr(key.Stats.First())
	fixed := key.InTopic || key.KeyFixed || key.UserKey
	descriptive := vocab.ModelName.MatchString(key.Name) || (address.Is4() && !traits.HasDeviceName(key))
	if fixed || !descriptive || s.HasValue() {
		return -1
	}

	for i := range s.Columns {
		c := &s.Columns[i]
		candidate := !slices.Contains(keys, i) && vocab.OwnNameTerm.MatchString(c.Name) && hasNames(c)
		if candidate && canReplace(e, keys, k, i) {
			return i
		}
	}
	return -1
}

// hasNames reports recurring words that are not states or units.
func hasNames(c *model.Column) bool {
	words := c.Type == "STRING" && c.Stats.Words == c.Stats.Count && traits.MayName(c)
	return words && !c.Stats.AreStates() && !c.Stats.AreUnits()
}
