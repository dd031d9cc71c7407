package keys

import (
	"net/netip"
	"slices"
	"strings"

	"signalbox/edge/discover/internal/model"
	"signalbox/edge/discover/internal/traits"
	"signalbox/edge/discover/internal/vocab"
)

// Several columns may part the readings in the same way so far. The key is the one that will go on doing so.

// stableKeyFor replaces a key that is the type of a device, or a number that may be a reading, by an id that
// separates the same rows: the next device may have a type or a number that is there already. Other keys stay.
func stableKeyFor(s *model.Stream, e *model.Readings, keys []int, k int, ranks []model.Rank) int {
	c := &s.Columns[k]
	weak := ranks[k] == model.RankModel ||
		ranks[k] == model.RankKind && (strings.HasSuffix(c.Name, "type") || c.Type != "STRING" && !traits.Identifies(c)) ||
		traits.MayMeasure(c)
	made := traits.MayBeMessageID(c) && vocab.UUID.MatchString(c.Stats.First()) && !c.Stats.Repeats
	weak = (weak || made) && !c.InTopic && !c.KeyFixed && !vocab.AreMeasured(c.Stats.Distinct) && !s.HasValue()
	if own := max(deviceIDFor(s, e, keys, k), outlasts(s, e, keys, k)); own >= 0 {
		return own
	}
	for i, c := range s.Columns {
		if weak && !slices.Contains(keys, i) && ranks[i] != model.RankNone && len(c.Stats.Distinct) > 1 &&
			(vocab.IsHardID(c.Stats.Distinct[0]) ||
				made && c.Type == "STRING" && vocab.SameStem(c.Stats.Distinct[0], c.Stats.Distinct[1])) &&
			slices.Equal(e.GroupBy(keys), e.GroupBy(append(traits.Without(keys, k), i))) {
			return i
		}
	}
	if own := deviceNameFor(s, e, keys, k); own >= 0 {
		return own
	}
	return k
}

// deviceIDFor finds the id of a device for a key that is of something with it: the bus at a charger, the mission of a
// robot. -1 if there is none.
func deviceIDFor(s *model.Stream, e *model.Readings, keys []int, k int) int {
	key := &s.Columns[k]
	inner := strings.HasPrefix(key.From, "@.") && strings.Count(key.From, ".") > 1
	other := !key.InTopic && !key.KeyFixed && (strings.HasSuffix(key.Name, "_name") && !traits.HasDeviceName(key) ||
		vocab.WorkTerm.MatchString(model.FirstWord(key.Name))) && len(key.Stats.Distinct) > 1 && !s.HasValue()
	if id := idOfNumbered(s, e, keys, k); id >= 0 {
		return id
	}
	for i, c := range s.Columns {
		outer := inner && strings.HasPrefix(c.From, "@.") && strings.Count(c.From, ".") == 1 &&
			strings.HasSuffix(c.Name, "_id")
		called := strings.HasPrefix(key.From, "@.") &&
			c.Name == vocab.Singular(vocab.Snake(vocab.LastPart(s.Drafts[0].Rows)))+"_id" &&
			vocab.IsHardID(c.Stats.First()) && !vocab.IsHardID(key.Stats.First()) // bikes: [{bike_id, station_id}]
		if ((outer || other && nameLikelihood(&c) == ofDevice) && c.Stats.Repeats || called) &&
			!slices.Contains(keys, i) && slices.Equal(e.GroupBy(keys), e.GroupBy(append(traits.Without(keys, k), i))) {
			return i
		}
	}
	return -1
}

// deviceNameFor finds the name of a device for a key that only describes it: the next device may be of the same
// model, and a network gives addresses anew. -1 if there is none.
func deviceNameFor(s *model.Stream, e *model.Readings, keys []int, k int) int {
	key := &s.Columns[k]
	address, _ := netip.ParseAddr(key.Stats.First())
	if key.InTopic || key.KeyFixed || key.UserKey || s.HasValue() ||
		!vocab.ModelName.MatchString(key.Name) && (!address.Is4() || traits.HasDeviceName(key)) {
		return -1
	}
	for i := range s.Columns {
		if c := &s.Columns[i]; !slices.Contains(keys, i) && vocab.OwnNameTerm.MatchString(c.Name) && hasNames(c) &&
			slices.Equal(e.GroupBy(keys), e.GroupBy(append(traits.Without(keys, k), i))) {
			return i
		}
	}
	return -1
}

// hasNames reports words that come again, and are no states or units.
func hasNames(c *model.Column) bool {
	return c.Type == "STRING" && c.Stats.Words == c.Stats.Count && traits.MayName(c) && !c.Stats.AreStates() &&
		!c.Stats.AreUnits()
}
