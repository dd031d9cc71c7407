package discover

import (
	"net/netip"
	"slices"
	"strings"
)

// Several columns may part the readings in the same way so far. The key is the one that will go on doing so.

// surer replaces a key that is the type of a device, or a number that may be a reading, by an id that separates the same rows: the next
// device may have a type or a number that is there already. Other keys stay.
func (s *stream) surer(e *evidence, keys []int, k int, ranks []rank) int {
	c := &s.columns[k]
	weak := ranks[k] == built || ranks[k] == kind && (strings.HasSuffix(c.Name, "type") || c.Type != "STRING" && !c.identifies()) || c.mayMeasure()
	made := c.mayBeOfMessage() && uuid.MatchString(c.v.first()) && !c.v.again
	weak = (weak || made) && !c.topic && !c.fixed && !areMeasured(c.v.distinct) && !s.hasValue()
	if own := max(s.ownID(e, keys, k), s.outlasts(e, keys, k)); own >= 0 {
		return own
	}
	for i, c := range s.columns {
		if weak && !slices.Contains(keys, i) && ranks[i] != noKey && len(c.v.distinct) > 1 && (isHardID(c.v.distinct[0]) || made && c.Type == "STRING" && sameStem(c.v.distinct[0], c.v.distinct[1])) && slices.Equal(e.by(keys), e.by(append(without(keys, k), i))) {
			return i
		}
	}
	if own := s.ownName(e, keys, k); own >= 0 {
		return own
	}
	return k
}

// ownID finds the id of a device for a key that is of something with it: the bus at a charger, the mission of a robot. -1 = there is none.
func (s *stream) ownID(e *evidence, keys []int, k int) int {
	key := &s.columns[k]
	inner := strings.HasPrefix(key.From, "@.") && strings.Count(key.From, ".") > 1
	other := !key.topic && !key.fixed && (strings.HasSuffix(key.Name, "_name") && !key.calledAsDevice() || ofWork.MatchString(firstWord(key.Name))) && len(key.v.distinct) > 1 && !s.hasValue()
	if id := s.idOfNumbered(e, keys, k); id >= 0 {
		return id
	}
	for i, c := range s.columns {
		outer := inner && strings.HasPrefix(c.From, "@.") && strings.Count(c.From, ".") == 1 && strings.HasSuffix(c.Name, "_id")
		called := strings.HasPrefix(key.From, "@.") && c.Name == singular(snake(lastPart(s.tables[0].rows)))+"_id" && isHardID(c.v.first()) && !isHardID(key.v.first()) // bikes: [{bike_id, station_id}]
		if ((outer || other && c.likeName() == ofDevice) && c.v.again || called) && !slices.Contains(keys, i) && slices.Equal(e.by(keys), e.by(append(without(keys, k), i))) {
			return i
		}
	}
	return -1
}

// ownName finds the name of a device for a key that only describes it: the next device may be of the same model, and a network gives
// addresses anew. -1 = there is none.
func (s *stream) ownName(e *evidence, keys []int, k int) int {
	key := &s.columns[k]
	address, _ := netip.ParseAddr(key.v.first())
	if key.topic || key.fixed || key.said || s.hasValue() || !builtWord.MatchString(key.Name) && (!address.Is4() || key.calledAsDevice()) {
		return -1
	}
	for i := range s.columns {
		if c := &s.columns[i]; !slices.Contains(keys, i) && ofOwnName.MatchString(c.Name) && c.hasNames() && slices.Equal(e.by(keys), e.by(append(without(keys, k), i))) {
			return i
		}
	}
	return -1
}

// ofOwnName are members that may hold what people call a device, and also something else.
var ofOwnName = lazy(`^(src|source|sender|origin|unit|client|place|loc|alias|label|title)$`)

// hasNames reports words that come again, and are no states or units.
func (c *col) hasNames() bool {
	return c.Type == "STRING" && c.v.words == c.v.n && c.mayName() && !c.v.areStates() && !c.v.areUnits()
}
