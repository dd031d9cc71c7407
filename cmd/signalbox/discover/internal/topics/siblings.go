package topics

import (
	"maps"
	"math"
	"slices"
	"strings"

	"signalbox/cmd/signalbox/discover/internal/model"
	"signalbox/cmd/signalbox/discover/internal/payload"
	"signalbox/cmd/signalbox/discover/internal/vocab"
)

// neverAlike reports whether the names or units of two siblings rule out that they are devices of one kind.
func neverAlike(x, y *Node) bool {
	either := func(p vocab.Pattern) bool { return p.MatchString(x.Text) || p.MatchString(y.Text) }
	switch {
	case x.Known, y.Known, either(vocab.Replies):
		return true
	case len(x.children) > 0 && len(y.children) > 0 && either(vocab.Channels):
		return true
	case neitherIsID(x, y) && (unitsDiffer(x.shapes(), y.shapes()) || isCoreQuantity(x.Text) != isCoreQuantity(y.Text)):
		return true
	case x.payloadRepeatsKind() && y.payloadRepeatsKind():
		return true
	}
	return x.isProgramLevelUnlike(y) || y.isProgramLevelUnlike(x) || differentKinds(x, y)
}

// areTwins reports whether two siblings have the same topics and related names, whatever the names mean.
func areTwins(x, y *Node) bool {
	s := x.shapes()
	t := y.shapes()
	substantial := len(s) > 1 || (len(allKeys(s)) > 1 && maps.Equal(allKeys(s), allKeys(t)))
	if !substantial || !sameTopics(s, t) {
		return false
	}
	related := vocab.SameStem(x.Text, y.Text) || (vocab.EndsInThing(x.Text) && vocab.EndsInThing(y.Text))
	return related || (len(s) > 2 && vocab.LastPart(x.Text) == vocab.LastPart(y.Text))
}

// areNumberedDevices reports whether two siblings differ only by a number, and are parts or have measurements of their
// own.
func areNumberedDevices(x, y *Node) bool {
	if !vocab.SameStem(x.Text, y.Text) {
		return false
	}
	sensor := x.parents < 2 && slices.ContainsFunc(x.children, func(k *Node) bool { return k.Level.NamesQuantity() })
	return vocab.NumberedPart.MatchString(x.Text) || len(allKeys(x.shapes())) > 0 || sensor
}

// alike reports whether two children of n name devices of the same kind.
func (a *grouper) alike(n, x, y *Node) bool {
	s := x.shapes()
	t := y.shapes()
	one := onlyShape(s)
	other := onlyShape(t)
	switch underSeveralParents := bothUnderSeveralParents(x, y); {
	case neverAlike(x, y):
		return false
	case one != nil && other != nil:
		measured := vocab.IsMeasured(n.Text) && (!underSeveralParents || isCoreQuantity(n.Text))
		return a.alikeMessages(x, y, one, other, measured || (n.Quantity && !underSeveralParents))
	case underSeveralParents && neitherIsID(x, y) && !sameTopics(s, t): // they are parts of one device
		return false
	case areTwins(x, y):
		return true
	case neitherIsID(x, y) && fewCommonMeasurements(s, t):
		return false
	case vocab.IsKnownWord(x.Text) && vocab.IsKnownWord(y.Text) && !areNumberedDevices(x, y):
		return false
	}

	common := 0
	root := n.Text == "" && !n.Variable // first levels are usually unrelated
	related := !root || (x.isID() && y.isID())
	for path := range s {
		u := t[path]
		if u == nil || (u.Keys == nil) != (s[path].Keys == nil) || disjointMessages(x, y, path) {
			continue
		}
		if related || strings.Trim(path, "/+") != "" || sameFields(s[path].Keys, u.Keys, related) {
			common++
		}
	}
	if common > 0 {
		return common*2 >= min(len(s), len(t))
	}

	if sameFields(allKeys(s), allKeys(t), related) {
		return true
	}

	m := measurementTopics(s)
	// Topics such as kitchen/fridge/power and hall/lamp/power end in the same measurements.
	givenNames := !vocab.IsKnownWord(x.Text) && !vocab.IsKnownWord(y.Text)
	return givenNames && len(m) > 0 && maps.Equal(m, measurementTopics(t))
}

// manyFields is how many equal fields make two messages of one kind, whatever their topics are called.
const manyFields = 6

// alikeMessages compares siblings with one shape each. measured means that the parent is a quantity, as in
// temperature/cellar.
func (a *grouper) alikeMessages(x, y *Node, s, t *shape, measured bool) bool {
	plain := s.plain != nil && t.plain != nil
	if plain && x.parents < 2 {
		things := vocab.EndsInThing(x.Text) && vocab.EndsInThing(y.Text) && y.parents < 2
		if things && s.plain.ColumnType("") == t.plain.ColumnType("") && s.plain.ColumnType("") != "DOUBLE" {
			return true // such as front_door and bath_window
		}
		if sameTextLayout(s.plain.First(), t.plain.First()) && !vocab.HasMeasurement(x.Text) {
			return true
		}
	}

	first := model.FirstWord(x.Text)
	// Names such as tempAct and tempSet start with the same quantity.
	sameQuantity := first == model.FirstWord(y.Text) && vocab.CoreQuantity.MatchString(first)
	if vocab.IsKnownWord(x.Text) || vocab.IsKnownWord(y.Text) || sameQuantity {
		return alikeKnownWords(x, y, s, t)
	}

	// A level that every device has is a measurement.
	mayBeDevices := !bothUnderSeveralParents(x, y) || vocab.SameStem(x.Text, y.Text)
	switch ids := x.isID() && y.isID() && mayBeDevices; {
	case neitherIsID(x, y) && disjointMeasurements(s, t):
		return false
	case s.Keys != nil && t.Keys != nil:
		return alikeObjects(x, y, s, t, ids)
	case plain:
		return ids || alikeValues(x, y, s.plain, t.plain, measured)
	}

	opaque := func(s *shape) bool { return s.plain == nil && s.Keys == nil } // it is line protocol, or unreadable
	return opaque(s) && opaque(t)
}

// alikeKnownWords compares siblings named with vocabulary words. It accepts window_bath and window_hall, door1 and
// door2, lamp and fan, but not temperature and humidity.
func alikeKnownWords(x, y *Node, s, t *shape) bool {
	share, common := vocab.Similarity(s.Keys, t.Keys)
	if vocab.MeasureIn(x.Text) != vocab.MeasureIn(y.Text) { // such as power_delivered and voltage_l1
		return false
	}

	bothKnown := vocab.IsKnownWord(x.Text) && vocab.IsKnownWord(y.Text)
	if share == 1 && common >= manyFields && !bothKnown {
		return true
	}
	twoSides := vocab.SideName.MatchString(x.Text) && vocab.SideName.MatchString(y.Text)
	if share == 1 && common > 2 && twoSides {
		return true
	}

	several := vocab.SameStem(x.Text, y.Text) || (strings.Contains(x.Text, "_") && strings.Contains(y.Text, "_"))
	numberedSensors := vocab.SameStem(x.Text, y.Text) && x.parents < 2 && vocab.AnyNamesQuantity(s.numbers)
	likeDevices := common > 1 || numberedSensors || s.Keys["/+"]
	series := several && likeDevices
	actuators := common > 2 && (vocab.ActuatorName.MatchString(x.Text) || vocab.ActuatorName.MatchString(y.Text))
	return share >= mostFields && (series || actuators)
}

// alikeObjects compares siblings whose messages have fields. ids means that both are named like device IDs.
func alikeObjects(x, y *Node, s, t *shape, ids bool) bool {
	const someFields = 0.2
	sharedWords := max(x.parents, y.parents) > 1 && neitherIsID(x, y)
	share, _ := vocab.Similarity(s.numbers, t.numbers)
	// Words that every device has, such as live and end below each charger, are kinds of message.
	if sharedWords && share < halfOfFields && len(s.numbers)+len(t.numbers) > 0 {
		return false
	}
	if s.Keys["/+0"] && !ids && bothUnderSeveralParents(x, y) { // lists that every device has are values
		return false
	}

	share, common := vocab.Similarity(s.Keys, t.Keys)
	similar := share >= halfOfFields || (common >= 2 && share >= someFields)
	return similar || (ids && common > 0)
}

// alikeValues compares siblings whose messages are single values.
func alikeValues(x, y *Node, p, q *payload.Stats, measured bool) bool {
	const relativeTolerance, absoluteTolerance = 0.5, 5
	numeric := func(v *payload.Stats) bool { return v.Numbers+v.Quoted+v.Units+v.Localized > 0 && v.Words == 0 }
	if numeric(p) != numeric(q) || (p.Unit != q.Unit && vocab.Multiple(p.Unit, q.Unit) == 0) {
		return false
	}

	if !numeric(p) {
		return sameTextLayout(p.First(), q.First()) || slices.ContainsFunc(p.Distinct, func(v string) bool {
			return slices.ContainsFunc(q.Distinct, func(w string) bool {
				return strings.EqualFold(v, w) || payload.Opposites(v, w)
			})
		})
	}

	if vocab.MeasureIn(x.Text) != vocab.MeasureIn(y.Text) { // such as wind/speedApparent and wind/angleApparent
		return false
	}
	if measured { // but water/cold and water/hot of each flat are not devices
		twoSides := vocab.SideName.MatchString(x.Text) && vocab.SideName.MatchString(y.Text)
		return !bothUnderSeveralParents(x, y) || !twoSides
	}

	m := (p.Min + p.Max) / 2
	n := (q.Min + q.Max) / 2
	return math.Abs(m-n) <= relativeTolerance*max(math.Abs(m), math.Abs(n))+absoluteTolerance
}

// mostFields is the share of common fields from which two messages count as the same kind.
const mostFields = 0.8

// halfOfFields is the share of common fields from which two messages count as similar.
const halfOfFields = 0.5
