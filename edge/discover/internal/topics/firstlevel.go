package topics

import (
	"maps"
	"slices"
	"strings"

	"signalbox/edge/discover/internal/catalog"
	"signalbox/edge/discover/internal/model"
	"signalbox/edge/discover/internal/payload"
	"signalbox/edge/discover/internal/vocab"
)

// The first level of topics needs more than the others before it is taken for names of devices.

// wideEnough reports whether the first level of topics may be variable: if not, the agent would read all of a broker.
func (a *grouper) wideEnough(set []*Node) bool {
	ids := 0
	for _, n := range set {
		if n.isID() {
			ids++
		}
	}
	if len(set[0].children) == 0 { // freezer1, freezer2
		names := make([]string, len(set))
		for i, n := range set {
			names[i] = n.Text
		}
		start := vocab.CommonStart(names)
		return ids == len(set) && (catalog.Wordy.MatchString(start) || len(start) > 3) ||
			sameMessages(set) && (len(allKeys(set[0].shapes())) > 2 || vocab.IsHardID(names[0]) ||
				len(set) > 2 && vocab.AnyNamesQuantity(set[0].members())) || shareMeasurements(set)
	}
	return ids*2 >= len(set) || len(set) >= 3 || narrow(set) || sameMessages(set) || sameMeasurements(set) ||
		sameLines(set) || namesakes(set)
}

// shareMeasurements reports topics of one level whose messages have three measurements in common: one has no more
// than these, or their names differ only by a number.
func shareMeasurements(set []*Node) bool {
	common := maps.Clone(allKeys(set[0].shapes()))
	for _, n := range set {
		own := allKeys(n.shapes())
		maps.DeleteFunc(common, func(key string, _ bool) bool {
			return !own[key] || !vocab.NamesQuantity(key) || len(n.children) > 0 || vocab.IsKnownWord(n.Text)
		})
	}
	numbered := !slices.ContainsFunc(set, func(n *Node) bool { return !vocab.SameStem(n.Text, set[0].Text) })
	return len(common) > 2 &&
		(numbered || slices.ContainsFunc(set, func(n *Node) bool { return len(allKeys(n.shapes())) == len(common) }))
}

// sameMeasurements reports names that have the same topics, where these or their fields say what is measured:
// kitchen/temperature.
func sameMeasurements(set []*Node) bool {
	first := set[0]
	named := vocab.AnyNamesQuantity(first.members()) ||
		!slices.ContainsFunc(first.children, func(k *Node) bool {
			return !k.hasValue() || !k.Level.NamesQuantity() && vocab.MeasureIn(k.Text) == ""
		})
	return named && slices.ContainsFunc(set, func(n *Node) bool { return model.IsOwnName(n.Text) }) &&
		!slices.ContainsFunc(set, func(n *Node) bool {
			return len(n.samples) > 0 || vocab.IsKnownWord(n.Text) && !vocab.MayBeHomonym(n.Text) ||
				!sameTopics(first.shapes(), n.shapes()) || !maps.Equal(first.members(), n.members())
		})
}

// sameLines reports names with line protocol on the same topics below them.
func sameLines(set []*Node) bool {
	var lines func(n *Node) bool
	lines = func(n *Node) bool {
		return !slices.ContainsFunc(n.samples, func(s payload.Sample) bool { return s.Lines == "" }) &&
			!slices.ContainsFunc(n.children, func(k *Node) bool { return !lines(k) })
	}
	return !slices.ContainsFunc(set, func(n *Node) bool { return !lines(n) || !sameTopics(set[0].shapes(), n.shapes()) })
}

// namesakes reports names that have nearly the same topics, four of them. Fewer do where they begin alike:
// battery_house, battery_bow.
func namesakes(set []*Node) bool {
	var names []string
	for _, n := range set {
		names = append(names, n.Text)
	}
	start := vocab.CommonStart(names)
	return !slices.ContainsFunc(set, func(n *Node) bool {
		share, common := vocab.Similarity(paths(set[0]), paths(n))
		if len(start) < 3 {
			return share < 0.6 || common < 4
		}
		return (share < 0.6 || common < 3) && (share < 1 || common < 2 && !strings.ContainsAny(start, "-_"))
	})
}

// paths are the topics below a node.
func paths(n *Node) map[string]bool {
	out := map[string]bool{}
	for path := range n.shapes() {
		out[path] = true
	}
	return out
}

// sameMessages reports names below which each message has the same fields, two or more: kueche/klima, bad/klima.
func sameMessages(set []*Node) bool {
	first := allKeys(set[0].shapes())
	return len(first) > 1 && (!first["/+"] || len(first) > 3 && !first["/+0"]) &&
		!slices.ContainsFunc(set, func(n *Node) bool {
			return !sameTopics(set[0].shapes(), n.shapes()) || !maps.Equal(first, allKeys(n.shapes())) ||
				vocab.IsKnownWord(n.Text) && len(first) < manyFields
		})
}

// narrow reports names whose topics are the same, three or more, or with two fixed levels or more: nothing else on a
// broker will look like them.
func narrow(set []*Node) bool {
	shapes := set[0].shapes()
	for path := range shapes {
		if n := len(strings.FieldsFunc(path, func(r rune) bool { return strings.ContainsRune("/+", r) })); n == 0 &&
			len(shapes) <= manyFields || n == 1 && len(shapes) < 3 {
			return false
		}
	}
	return len(shapes) > 1 && !slices.ContainsFunc(set, func(n *Node) bool { return !sameTopics(shapes, n.shapes()) })
}

// fields are the names in the messages below a node.
func (n *Node) members() map[string]bool {
	out := allKeys(n.shapes())
	for _, s := range n.shapes() {
		maps.Copy(out, s.numbers)
	}
	return out
}
