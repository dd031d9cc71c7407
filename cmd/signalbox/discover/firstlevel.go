package discover

import (
	"maps"
	"slices"
	"strings"
)

// The first level of topics needs more than the others before it is taken for names of devices.

// wideEnough reports whether the first level of topics may be variable: if not, the agent would read all of a broker.
func (a *grouper) wideEnough(set []*node) bool {
	ids := 0
	for _, n := range set {
		if n.isID() {
			ids++
		}
	}
	if len(set[0].kids) == 0 { // freezer1, freezer2
		names := make([]string, len(set))
		for i, n := range set {
			names[i] = n.text
		}
		start := commonStart(names)
		return ids == len(set) && (wordy.MatchString(start) || len(start) > 3) || sameMessages(set) && (len(allKeys(set[0].shapes())) > 2 || isHardID(names[0]) || len(set) > 2 && sayWhat(set[0].members())) || shareMeasurements(set)
	}
	return ids*2 >= len(set) || len(set) >= 3 || narrow(set) || sameMessages(set) || sameMeasurements(set) || sameLines(set) || namesakes(set)
}

// shareMeasurements reports topics of one level whose messages have three measurements in common: one has no more than these, or
// their names differ only by a number.
func shareMeasurements(set []*node) bool {
	common := maps.Clone(allKeys(set[0].shapes()))
	for _, n := range set {
		own := allKeys(n.shapes())
		maps.DeleteFunc(common, func(key string, _ bool) bool { return !own[key] || !saysWhat(key) || len(n.kids) > 0 || isWord(n.text) })
	}
	numbered := !slices.ContainsFunc(set, func(n *node) bool { return !sameStem(n.text, set[0].text) })
	return len(common) > 2 && (numbered || slices.ContainsFunc(set, func(n *node) bool { return len(allKeys(n.shapes())) == len(common) }))
}

// sameMeasurements reports names that have the same topics, where these or their members say what is measured: kitchen/temperature.
func sameMeasurements(set []*node) bool {
	first := set[0]
	named := sayWhat(first.members()) || !slices.ContainsFunc(first.kids, func(k *node) bool { return !k.hasValue() || !k.level.measures() && measureIn(k.text) == "" })
	return named && slices.ContainsFunc(set, func(n *node) bool { return isOwnName(n.text) }) && !slices.ContainsFunc(set, func(n *node) bool {
		return len(n.samples) > 0 || isWord(n.text) && !mayBeHomonym(n.text) || !sameTopics(first.shapes(), n.shapes()) || !maps.Equal(first.members(), n.members())
	})
}

// sameLines reports names with line protocol on the same topics below them.
func sameLines(set []*node) bool {
	var lines func(n *node) bool
	lines = func(n *node) bool {
		return !slices.ContainsFunc(n.samples, func(s sample) bool { return s.lines == "" }) && !slices.ContainsFunc(n.kids, func(k *node) bool { return !lines(k) })
	}
	return !slices.ContainsFunc(set, func(n *node) bool { return !lines(n) || !sameTopics(set[0].shapes(), n.shapes()) })
}

// namesakes reports names that have nearly the same topics, four of them. Fewer do where they begin alike: battery_house, battery_bow.
func namesakes(set []*node) bool {
	var names []string
	for _, n := range set {
		names = append(names, n.text)
	}
	start := commonStart(names)
	return !slices.ContainsFunc(set, func(n *node) bool {
		share, common := likeness(paths(set[0]), paths(n))
		if len(start) < 3 {
			return share < 0.6 || common < 4
		}
		return (share < 0.6 || common < 3) && (share < 1 || common < 2 && !strings.ContainsAny(start, "-_"))
	})
}

// paths are the topics below a node.
func paths(n *node) map[string]bool {
	out := map[string]bool{}
	for path := range n.shapes() {
		out[path] = true
	}
	return out
}

// sameMessages reports names below which each message has the same members, two or more: kueche/klima, bad/klima.
func sameMessages(set []*node) bool {
	first := allKeys(set[0].shapes())
	return len(first) > 1 && (!first["/+"] || len(first) > 3 && !first["/+0"]) && !slices.ContainsFunc(set, func(n *node) bool {
		return !sameTopics(set[0].shapes(), n.shapes()) || !maps.Equal(first, allKeys(n.shapes())) || isWord(n.text) && len(first) < manyMembers
	})
}

// narrow reports names whose topics are the same, three or more, or with two fixed levels or more: nothing else on a broker will look like them.
func narrow(set []*node) bool {
	shapes := set[0].shapes()
	for path := range shapes {
		if n := len(strings.FieldsFunc(path, func(r rune) bool { return strings.ContainsRune("/+", r) })); n == 0 && len(shapes) <= manyMembers || n == 1 && len(shapes) < 3 {
			return false
		}
	}
	return len(shapes) > 1 && !slices.ContainsFunc(set, func(n *node) bool { return !sameTopics(shapes, n.shapes()) })
}
