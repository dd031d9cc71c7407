package discover

import (
	"maps"
	"slices"
)

// A device may be called as a value is: the bar of a hotel, the press of a workshop. Its messages show that. They are those of
// the devices beside it, and say themselves what is measured.

// messageWord are kinds of messages. Some things are called so, too.
var messageWord = lazy(`(?i)^(` + messageWords + `)$`)

// ofAnyPlant are parts and settings that most plants have, with the same measurements as their others.
var ofAnyPlant = lazy(`(?i)^(battery|batt?|load|pv|soil|(set|soll|ist|actual|target|sp).*|l\d)$`)

// mayBeHomonym reports a word that people may also call a device.
func mayBeHomonym(name string) bool {
	return (!messageWord.MatchString(name) || things.MatchString(name)) && !ofAnyPlant.MatchString(name) && !whichWords[snake(name)] && !programWords[snake(name)] && !measures.MatchString(unaccented(name)) && !hasMeasurement(name)
}

// mayBeHomonym reports such a word in the topic of lines without names: nothing shows whether it says what they are.
func (b branchOf) mayBeHomonym() bool {
	return b.form.format == "csv" && !b.level().said && isWord(b.level().text) && mayBeHomonym(b.level().text)
}

// isOwnName reports a name that nobody gives to a value or to a part of a device.
func isOwnName(name string) bool {
	return level{text: name}.mayBeDevice() && !sides.MatchString(name) && !programWords[snake(name)] && propertyOf(name) == ""
}

// sayWhat reports names of which one says what is measured.
func sayWhat(names map[string]bool) bool {
	return slices.ContainsFunc(slices.Collect(maps.Keys(names)), func(name string) bool { return saysWhat(name) || name == "h" || name == "rh" || name == "level" })
}

// withHomonyms puts siblings that are words to the devices whose messages they have.
func withHomonyms(sets [][]*node) [][]*node {
	for i, words := range sets {
		if slices.ContainsFunc(words, func(k *node) bool { return k.known || k.variable || !isWord(k.text) || !mayBeHomonym(k.text) }) {
			continue
		}
		if at := slices.IndexFunc(sets, func(set []*node) bool { return words[0].isOneOf(set) }); at >= 0 && at != i {
			sets[at], sets[i] = append(sets[at], words...), nil
		}
	}
	return slices.DeleteFunc(sets, func(set []*node) bool { return set == nil })
}

// byPurpose are names that end with what a detector or a meter is there for: hall_motion, cold_water.
var byPurpose = lazy(`._(door|window|gate|contact|motion|presence|occupancy|smoke|leak|water|gas|light|fan|pump)$`)

func calledAfterPurpose(names ...string) bool {
	return !slices.ContainsFunc(names, func(name string) bool { return !byPurpose.MatchString(snake(name)) })
}

// isOneOf reports a name whose messages are those of some others, while they say themselves what they measure.
func (n *node) isOneOf(set []*node) bool {
	at := slices.IndexFunc(set, func(o *node) bool { return !o.known && !o.variable && isOwnName(o.text) })
	if at < 0 || !sameTopics(n.shapes(), set[at].shapes()) || unitsDiffer(n.shapes(), set[at].shapes()) {
		return false
	}
	members := n.members()
	return len(members) > 0 && maps.Equal(members, set[at].members()) && (sayWhat(members) || len(set) > 1 && n.parents < 2)
}

// members are the names in the messages below a node.
func (n *node) members() map[string]bool {
	out := allKeys(n.shapes())
	for _, s := range n.shapes() {
		maps.Copy(out, s.numbers)
	}
	return out
}

// isHomonym reports a member of an object that has the measurements of a device beside it.
func (f *field) isHomonym(k *field) bool {
	members := k.members()
	for _, inner := range k.kids {
		maps.Copy(members, inner.members())
	}
	return mayBeHomonym(k.key) && len(k.objects) == k.n && !k.described() && sayWhat(members) && slices.ContainsFunc(f.kids, func(o *field) bool {
		return o != k && isOwnName(o.key) && maps.Equal(k.members(), o.members()) && k.like(o)
	})
}
