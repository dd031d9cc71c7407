package discover

import (
	"maps"
	"slices"
)

// Topics with one value each, and without numbers in their names, are mostly the values of one device.

// ofOneThing are levels below which stand the values of one part of a device: hvacInfo.
var ofOneThing = lazy(`[a-z](Info|Status|State|Settings|_info|_status|_state|_settings)$`)

// hasParts reports words below a measurement that has a value itself: energy/delivery below energy.
func (n *node) hasParts(set []*node) bool {
	own := n.shapes()[""]
	return own != nil && own.plain != nil && n.level.measures() && !slices.ContainsFunc(set, func(k *node) bool { return k.isID() || !k.hasValue() })
}

// amongValues reports a topic with one value that is called as one is, although its name has a number: hc1_mode beside flow_temp.
func (n *node) amongValues(k *node) bool {
	return k.hasValue() && (saysWhat(k.text) || !parts.MatchString(k.text) && propertyOf(digitRun.ReplaceAllString(k.text, "")) != "") && n.measures([]*node{k})
}

// isOfProgram reports a name that a program gives to a kind of message, or to itself.
func (n *node) isOfProgram() bool {
	name := snake(n.text)
	return programWords[name] || programWords[singular(name)]
}

// standsApart reports such a name beside another one. To be two devices, they would need just the same messages, or a
// measurement in common: a control room has a thermometer, too.
func (n *node) standsApart(o *node) bool {
	return n.isOfProgram() && !n.hasValue() && (neverPlace.MatchString(n.text) || !n.measuresAs(o)) && (!sameTopics(n.shapes(), o.shapes()) || !maps.Equal(allKeys(n.shapes()), allKeys(o.shapes())))
}

// neverPlace are those of these names that no room has.
var neverPlace = lazy(`(?i)^(alerts?|attributes|commands?|config|diag|events?|heartbeat|metrics|notify|properties|readings|realtime|settings|state|stats|status|telemetry)$`)

// ofAnySender are topics and members that a bridge has as well as a device, and each kind of message.
var ofAnySender = lazy(`^(availability|available|online|connected|lwt|status|version|uptime|id|serial|name|location|model|type)$`)

// measuresAs reports another topic or member below both.
func (n *node) measuresAs(o *node) bool {
	measured := func(path string) bool { return !ofAnySender.MatchString(lastPart(snake(path))) }
	for path, mine := range n.shapes() {
		theirs := o.shapes()[path]
		if theirs != nil && (mine.keys == nil && measured(path) || slices.ContainsFunc(slices.Collect(maps.Keys(mine.keys)), func(key string) bool { return theirs.keys[key] && measured(key) })) {
			return true
		}
	}
	return false
}

// sayProperties reports topics whose names say what their values are, while nothing below them does.
func sayProperties(set []*node) bool {
	var names []string
	for _, n := range set {
		which := len(n.kids) > 0 && !slices.ContainsFunc(n.kids, func(k *node) bool { return !whichWords[snake(k.text)] })
		if one := lone(n.shapes()); !which && (one == nil || one.plain == nil) {
			return false
		}
		names = append(names, n.text)
	}
	return areProperties(names) && !haveDevices(names)
}
