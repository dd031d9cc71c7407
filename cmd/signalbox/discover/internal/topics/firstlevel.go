package topics

import (
	"maps"
	"slices"
	"strings"

	"signalbox/cmd/signalbox/discover/internal/catalog"
	"signalbox/cmd/signalbox/discover/internal/model"
	"signalbox/cmd/signalbox/discover/internal/payload"
	"signalbox/cmd/signalbox/discover/internal/vocab"
)

const (
	minSiblings        = 3   // this many similar first levels are devices, whatever their names
	minPrefix          = 3   // the shortest common prefix that is meaningful
	minTopicSimilarity = 0.6 // the share of topics that similar subtrees have in common
)

// firstLevelMayVary reports whether the first topic level may be a wildcard. It needs more evidence than other levels,
// because the agent could end up subscribing to the whole broker.
func (a *grouper) firstLevelMayVary(set []*Node) bool {
	ids := 0
	for _, n := range set {
		if n.isID() {
			ids++
		}
	}

	if len(set[0].children) == 0 { // such as freezer1 and freezer2
		names := make([]string, len(set))
		for i, n := range set {
			names[i] = n.Text
		}
		start := vocab.CommonStart(names)
		numbered := ids == len(set) && (catalog.Wordy.MatchString(start) || len(start) > minPrefix)
		sensors := len(set) >= minSiblings && vocab.AnyNamesQuantity(set[0].fields())
		distinctive := len(allKeys(set[0].shapes())) > 2 || vocab.IsHardID(names[0]) || sensors
		sameDevices := distinctive && sameMessages(set)
		return numbered || sameDevices || shareMeasurements(set)
	}

	if ids*2 >= len(set) || len(set) >= minSiblings || distinctiveTopics(set) {
		return true
	}
	samePayloads := sameMessages(set) || sameMeasurements(set) || sameLineProtocolTopics(set)
	return samePayloads || similarSubtrees(set)
}

// shareMeasurements reports whether the messages of single-level topics have at least three measurements in common. In
// addition, one topic must have no other fields, or their names must differ only by a number.
func shareMeasurements(set []*Node) bool {
	common := maps.Clone(allKeys(set[0].shapes()))
	for _, n := range set {
		own := allKeys(n.shapes())
		namedLeaf := len(n.children) == 0 && !vocab.IsKnownWord(n.Text)
		maps.DeleteFunc(common, func(key string, _ bool) bool {
			return !namedLeaf || !own[key] || !vocab.NamesQuantity(key)
		})
	}
	numbered := !slices.ContainsFunc(set, func(n *Node) bool { return !vocab.SameStem(n.Text, set[0].Text) })
	return len(common) > 2 &&
		(numbered || slices.ContainsFunc(set, func(n *Node) bool { return len(allKeys(n.shapes())) == len(common) }))
}

// sameMeasurements reports whether the nodes have the same topics, and these or their fields say what is measured, as
// in kitchen/temperature.
func sameMeasurements(set []*Node) bool {
	first := set[0]
	named := vocab.AnyNamesQuantity(first.fields()) ||
		!slices.ContainsFunc(first.children, func(k *Node) bool {
			return !k.hasValue() || (!k.Level.NamesQuantity() && vocab.MeasureIn(k.Text) == "")
		})
	return named && slices.ContainsFunc(set, func(n *Node) bool { return model.IsOwnName(n.Text) }) &&
		!slices.ContainsFunc(set, func(n *Node) bool {
			notDevice := len(n.samples) > 0 || (vocab.IsKnownWord(n.Text) && !vocab.MayBeHomonym(n.Text))
			return notDevice || !sameTopics(first.shapes(), n.shapes()) || !maps.Equal(first.fields(), n.fields())
		})
}

// sameLineProtocolTopics reports whether the nodes have the same topics below them, all with line protocol.
func sameLineProtocolTopics(set []*Node) bool {
	var lines func(n *Node) bool
	lines = func(n *Node) bool {
		return !slices.ContainsFunc(n.samples, func(s payload.Sample) bool { return s.Lines == "" }) &&
			!slices.ContainsFunc(n.children, func(k *Node) bool { return !lines(k) })
	}
	return !slices.ContainsFunc(set, func(n *Node) bool { return !lines(n) || !sameTopics(set[0].shapes(), n.shapes()) })
}

// similarSubtrees reports whether the nodes share most of their topics, and at least four. Fewer suffice if their names
// have a common prefix, as battery_house and battery_bow do.
func similarSubtrees(set []*Node) bool {
	var names []string
	for _, n := range set {
		names = append(names, n.Text)
	}
	start := vocab.CommonStart(names)

	return !slices.ContainsFunc(set, func(n *Node) bool {
		share, common := vocab.Similarity(topicPaths(set[0]), topicPaths(n))
		if len(start) < minPrefix {
			return share < minTopicSimilarity || common < 4
		}
		dissimilar := share < minTopicSimilarity || common < 3
		weakMatch := share < 1 || (common < 2 && !strings.ContainsAny(start, "-_"))
		return dissimilar && weakMatch
	})
}

// topicPaths returns the relative paths of the topics below a node.
func topicPaths(n *Node) map[string]bool {
	out := map[string]bool{}
	for path := range n.shapes() {
		out[path] = true
	}
	return out
}

// sameMessages reports whether the messages below the nodes have the same two or more fields, as with kueche/klima and
// bad/klima.
func sameMessages(set []*Node) bool {
	first := allKeys(set[0].shapes())
	distinctive := !first["/+"] || (len(first) > 3 && !first["/+0"])
	return len(first) > 1 && distinctive && !slices.ContainsFunc(set, func(n *Node) bool {
		return !sameLayout(set[0], n) || (vocab.IsKnownWord(n.Text) && len(first) < manyFields)
	})
}

// distinctiveTopics reports whether the nodes have the same topics, and there are at least three of these or they have
// at least two fixed levels. Nothing else on a broker will match them.
func distinctiveTopics(set []*Node) bool {
	shapes := set[0].shapes()
	for path := range shapes {
		fixed := len(strings.FieldsFunc(path, func(r rune) bool { return strings.ContainsRune("/+", r) }))
		onlyWildcards := fixed == 0 && len(shapes) <= manyFields
		if onlyWildcards || (fixed == 1 && len(shapes) < 3) {
			return false
		}
	}
	return len(shapes) > 1 && !slices.ContainsFunc(set, func(n *Node) bool { return !sameTopics(shapes, n.shapes()) })
}

// fields returns the field names in the messages below a node.
func (n *Node) fields() map[string]bool {
	out := allKeys(n.shapes())
	for _, s := range n.shapes() {
		maps.Copy(out, s.numbers)
	}
	return out
}
