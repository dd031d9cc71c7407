package topics

import (
	"maps"
	"slices"
	"strings"

	"signalbox/edge/discover/internal/model"
	"signalbox/edge/discover/internal/payload"
	"signalbox/edge/discover/internal/traits"
	"signalbox/edge/discover/internal/vocab"
)

// People try one device before they buy ten. Its name in the topic has no other beside it, so nothing proves that it
// is one. As a fixed word it would keep the second device out of the stream, and no addition can give a stream a key.

// Topics with one value each, and without numbers in their names, are mostly the values of one device.

// hasFirstDevice reports a child that is such a name. levels lead to the node.
func (n *Node) hasFirstDevice(levels []model.Level, k *Node) bool {
	switch {
	case k.Text == "" || k.Rest || k.Known || slices.ContainsFunc(levels, func(l model.Level) bool { return l.Variable }):
		return false
	case len(n.children) > 1 || len(levels) == 0:
		return false
	case len(k.children) == 0:
		return k.onlyDevice()
	}
	return n.Text != "" && k.isCalledByOwner(n.Text) && !slices.ContainsFunc(k.children, (*Node).hasOtherName)
}

// isCalledByOwner reports a name with a place, with a letter at its end, or behind a kind of thing: deye/garage,
// pdu/rack-a, door/back. Another word may as well be the kind, or a part: home/heat_pump, generator/engine.
func (n *Node) isCalledByOwner(above string) bool {
	kind := strings.TrimSuffix(strings.ToLower(above), "s")
	if vocab.ActuatorName.MatchString(kind) && vocab.SideName.MatchString(n.Text) {
		return true
	}
	name := vocab.Snake(n.Text)
	placed := slices.ContainsFunc(strings.Split(name, "_"), func(word string) bool { return vocab.RoomWords()[word] })
	return n.IsGivenName() && (vocab.ActuatorName.MatchString(kind) || vocab.KindName.MatchString(kind) || placed ||
		len(vocab.LastPart(name)) == 1)
}

// onlyDevice reports a name that has messages with several values: of a device, not of a measurement.
func (n *Node) onlyDevice() bool {
	s := n.shapes()[""]
	return s != nil && s.Keys != nil && !vocab.IsKnownWord(n.Text) && !vocab.VagueLevel.MatchString(n.Text) &&
		!vocab.Plural.MatchString(n.Text) && !n.isGateway()
}

// isGateway reports messages that have their devices in them.
func (n *Node) isGateway() bool {
	root := payload.FieldOf(n.samples)
	devices, _ := model.FieldDevices(root)
	return devices != nil || slices.ContainsFunc(root.Children, func(k *payload.Field) bool {
		return vocab.DeviceWord.MatchString(vocab.Snake(k.Key)) && len(k.Stats.Distinct) > 1 &&
			(!k.Stats.NeverRepeat() || !vocab.GenericID.MatchString(vocab.Snake(k.Key)))
	})
}

// hasOtherName reports that a device may be named here or further down, in the topic or in the message.
func (n *Node) hasOtherName() bool {
	listed := func(k *payload.Field) bool { return len(k.Arrays) > 0 }
	inMessage := len(n.samples) > 0 && (n.isGateway() || slices.ContainsFunc(payload.FieldOf(n.samples).Children, listed))
	return n.isID() || n.IsGivenName() && !n.hasValue() || inMessage ||
		slices.ContainsFunc(n.children, (*Node).hasOtherName)
}

// hasChildColumns reports words below a measurement that has a value itself: energy/delivery below energy.
func (n *Node) hasParts(set []*Node) bool {
	own := n.shapes()[""]
	return own != nil && own.plain != nil && n.Level.NamesQuantity() &&
		!slices.ContainsFunc(set, func(k *Node) bool { return k.isID() || !k.hasValue() })
}

// amongValues reports a topic with one value that is named as one is, although its name has a number: hc1_mode beside
// flow_temp.
func (n *Node) amongValues(k *Node) bool {
	return k.hasValue() &&
		(vocab.NamesQuantity(k.Text) ||
			!vocab.NumberedPart.MatchString(k.Text) &&
				vocab.PropertyOf(traits.DigitRun.ReplaceAllString(k.Text, "")) != "") && n.measures([]*Node{k})
}

// IsOfProgram reports a name that a program gives to a kind of message, or to itself.
func (n *Node) IsOfProgram() bool {
	name := vocab.Snake(n.Text)
	return vocab.ProgramWords()[name] || vocab.ProgramWords()[vocab.Singular(name)]
}

// standsApart reports such a name beside another one. To be two devices, they would need just the same messages, or a
// measurement in common: a control room has a thermometer, too.
func (n *Node) standsApart(o *Node) bool {
	return n.IsOfProgram() && !n.hasValue() && (vocab.NeverPlace.MatchString(n.Text) || !n.measuresAs(o)) &&
		(!sameTopics(n.shapes(), o.shapes()) || !maps.Equal(allKeys(n.shapes()), allKeys(o.shapes())))
}

// measuresAs reports another topic or field below both.
func (n *Node) measuresAs(o *Node) bool {
	measured := func(path string) bool { return !vocab.AnySenderTerm.MatchString(vocab.LastPart(vocab.Snake(path))) }
	for path, mine := range n.shapes() {
		theirs := o.shapes()[path]
		if theirs != nil &&
			(mine.Keys == nil && measured(path) ||
				slices.ContainsFunc(slices.Collect(maps.Keys(mine.Keys)), func(key string) bool {
					return theirs.Keys[key] && measured(key)
				})) {
			return true
		}
	}
	return false
}

// sayProperties reports topics whose names say what their values are, while nothing below them does.
func sayProperties(set []*Node) bool {
	var names []string
	for _, n := range set {
		which := len(n.children) > 0 && !slices.ContainsFunc(n.children, func(k *Node) bool {
			return !vocab.WhichWords()[vocab.Snake(k.Text)]
		})
		if one := onlyShape(n.shapes()); !which && (one == nil || one.plain == nil) {
			return false
		}
		names = append(names, n.Text)
	}
	return vocab.AreProperties(names) && !vocab.HaveDevices(names)
}
