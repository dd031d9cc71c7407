package topics

import (
	"maps"
	"slices"
	"strings"

	"signalbox/cmd/signalbox/discover/internal/model"
	"signalbox/cmd/signalbox/discover/internal/payload"
	"signalbox/cmd/signalbox/discover/internal/traits"
	"signalbox/cmd/signalbox/discover/internal/vocab"
)

// People try one device before they buy ten. Its topic level has no siblings to prove that it is a name. As a fixed
// level it would exclude the second device, and --add cannot give a stream a key later.
//
// Single-value topics without numbers in their names are usually the values of one device.

// hasFirstDevice reports whether child k names the only device so far. levels is the path to n.
func (n *Node) hasFirstDevice(levels []model.Level, k *Node) bool {
	switch {
	case k.Text == "", k.Rest, k.Known:
		return false
	case slices.ContainsFunc(levels, func(l model.Level) bool { return l.Variable }):
		return false
	case len(n.children) > 1 || len(levels) == 0:
		return false
	case len(k.children) == 0:
		return k.isDeviceLeaf()
	}
	return n.Text != "" && k.isUserChosenName(n.Text) && !slices.ContainsFunc(k.children, (*Node).mayNameDeviceBelow)
}

// isUserChosenName reports whether the level contains a place, ends in a single letter, or follows a kind of device, as
// in deye/garage, pdu/rack-a or door/back. Any other word may as well be the kind or a part, as in home/heat_pump or
// generator/engine.
func (n *Node) isUserChosenName(above string) bool {
	kind := strings.TrimSuffix(strings.ToLower(above), "s")
	if vocab.ActuatorName.MatchString(kind) && vocab.SideName.MatchString(n.Text) {
		return true
	}
	name := vocab.Snake(n.Text)
	placed := slices.ContainsFunc(strings.Split(name, "_"), func(word string) bool { return vocab.RoomWords()[word] })
	afterKind := vocab.ActuatorName.MatchString(kind) || vocab.KindName.MatchString(kind)
	specific := afterKind || placed || len(vocab.LastPart(name)) == 1
	return n.IsGivenName() && specific
}

// isDeviceLeaf reports whether the level's messages have several values, so that it names a device, not a measurement.
func (n *Node) isDeviceLeaf() bool {
	s := n.shapes()[""]
	objects := s != nil && s.Keys != nil
	generic := vocab.IsKnownWord(n.Text) || vocab.VagueLevel.MatchString(n.Text) || vocab.Plural.MatchString(n.Text)
	return objects && !generic && !n.isGateway()
}

// isGateway reports whether n is a topic whose devices are identified in the payload.
func (n *Node) isGateway() bool {
	root := payload.FieldOf(n.samples)
	devices, _ := model.FieldDevices(root)
	return devices != nil || slices.ContainsFunc(root.Children, func(k *payload.Field) bool {
		ids := vocab.DeviceWord.MatchString(vocab.Snake(k.Key)) && len(k.Stats.Distinct) > 1
		return ids && (!k.Stats.NeverRepeat() || !vocab.GenericID.MatchString(vocab.Snake(k.Key)))
	})
}

// mayNameDeviceBelow reports whether a device may be named at this level or further down, in the topic or in the
// message.
func (n *Node) mayNameDeviceBelow() bool {
	listed := func(k *payload.Field) bool { return len(k.Arrays) > 0 }
	inMessage := len(n.samples) > 0 && (n.isGateway() || slices.ContainsFunc(payload.FieldOf(n.samples).Children, listed))
	inTopic := n.isID() || (n.IsGivenName() && !n.hasValue())
	return inTopic || inMessage || slices.ContainsFunc(n.children, (*Node).mayNameDeviceBelow)
}

// areMeasurementParts reports whether set has only words below a measurement that has a value itself, such as
// energy/delivery below energy.
func (n *Node) areMeasurementParts(set []*Node) bool {
	own := n.shapes()[""]
	measurement := own != nil && own.plain != nil && n.Level.NamesQuantity()
	return measurement && !slices.ContainsFunc(set, func(k *Node) bool { return k.isID() || !k.hasValue() })
}

// isNumberedMeasurement reports whether child k is a single-value topic that is a measurement despite its number, such
// as hc1_mode beside flow_temp.
func (n *Node) isNumberedMeasurement(k *Node) bool {
	named := vocab.NamesQuantity(k.Text) ||
		(!vocab.NumberedPart.MatchString(k.Text) && vocab.PropertyOf(traits.DigitRun.ReplaceAllString(k.Text, "")) != "")
	return k.hasValue() && named && n.hasMeasurementOutside([]*Node{k})
}

// IsOfProgram reports whether the level is a name that a program gives to a kind of message, or to itself.
func (n *Node) IsOfProgram() bool {
	name := vocab.Snake(n.Text)
	return vocab.ProgramWords()[name] || vocab.ProgramWords()[vocab.Singular(name)]
}

// isProgramLevelUnlike reports whether n is a program's level, and not a device like its sibling o. Two devices would
// have identical messages or a common measurement, as a room named control has a thermometer too.
func (n *Node) isProgramLevelUnlike(o *Node) bool {
	if !n.IsOfProgram() || n.hasValue() {
		return false
	}
	return (vocab.NeverPlace.MatchString(n.Text) || !n.sharesMeasurementWith(o)) && !sameLayout(n, o)
}

// sharesMeasurementWith reports whether both subtrees have the same measurement topic or field.
func (n *Node) sharesMeasurementWith(o *Node) bool {
	measured := func(path string) bool { return !vocab.AnySenderTerm.MatchString(vocab.LastPart(vocab.Snake(path))) }
	for path, mine := range n.shapes() {
		theirs := o.shapes()[path]
		if theirs == nil {
			continue
		}

		common := func(key string) bool { return theirs.Keys[key] && measured(key) }
		if (mine.Keys == nil && measured(path)) || slices.ContainsFunc(slices.Collect(maps.Keys(mine.Keys)), common) {
			return true
		}
	}
	return false
}

// namesProperties reports whether the names of the topics say what their values are, while nothing below them does.
func namesProperties(set []*Node) bool {
	var names []string
	for _, n := range set {
		onlyQualifiersBelow := len(n.children) > 0 && !slices.ContainsFunc(n.children, func(k *Node) bool {
			return !vocab.WhichWords()[vocab.Snake(k.Text)]
		})
		if one := onlyShape(n.shapes()); !onlyQualifiersBelow && (one == nil || one.plain == nil) {
			return false
		}
		names = append(names, n.Text)
	}
	return vocab.AreProperties(names) && !vocab.HaveDevices(names)
}
