package topics

import (
	"cmp"
	"maps"
	"slices"
	"strings"

	"signalbox/cmd/signalbox/discover/internal/model"
	"signalbox/cmd/signalbox/discover/internal/payload"
	"signalbox/cmd/signalbox/discover/internal/traits"
	"signalbox/cmd/signalbox/discover/internal/vocab"
	"signalbox/edge/decode"
)

// A tree of all topics shows which levels name devices and which name message types. Siblings with similar subtrees
// are devices: they become one variable level, and the search continues in the union of their subtrees.

// Node is a level in the tree of topics.
type Node struct {
	model.Level
	children     []*Node
	index        map[string]int   // the positions of the children, by their Key
	samples      []payload.Sample // the messages of the topics that end here
	cachedShapes map[string]*shape
	parents      int      // how many values of the level above have it; 0 means one
	isRoom       bool     // it also appears below another measurement, as in temperature/attic and light/attic
	parentNames  []string // the values of the level above, if a profile knows that level
}

// addParent records a value of the level above under which the node appears.
func (n *Node) addParent(name string) {
	if !slices.Contains(n.parentNames, name) && len(n.parentNames) < payload.MaxDistinct {
		n.parentNames = append(n.parentNames, name)
		n.parents = len(n.parentNames)
	}
}

// child returns the child for level l, and creates it if needed.
func (n *Node) child(l model.Level) *Node {
	i, ok := n.find(&l)
	if !ok {
		i = n.append(&Node{Level: l})
	}
	if k := n.children[i]; l.UserSet {
		k.UserSet = true
		k.Known = l.Known
	}
	addNames(&n.children[i].Level, l.Names...)
	return n.children[i]
}

func (n *Node) find(l *model.Level) (int, bool) {
	i, ok := n.index[l.Key()]
	return i, ok
}

func (n *Node) append(k *Node) int {
	if n.index == nil {
		n.index = map[string]int{}
	}
	n.children = append(n.children, k)
	n.index[k.Key()] = len(n.children) - 1
	return len(n.children) - 1
}

// union merges the subtrees of siblings into one variable level.
func union(list []*Node) *Node {
	out := &Node{Variable: true}
	for _, n := range list {
		out.UserSet = out.UserSet || n.UserSet
		out.Name = cmp.Or(out.Name, n.Name)
		if !n.Variable {
			addNames(&out.Level, n.Text)
		}
	}
	out.absorb(list)
	return out
}

// addNames records values of a variable level.
func addNames(l *model.Level, names ...string) {
	for _, name := range names {
		if len(l.Names) < payload.MaxDistinct && !slices.Contains(l.Names, name) {
			l.Names = append(l.Names, name)
		}
	}
}

// absorb merges the samples and children of other nodes into n.
func (n *Node) absorb(list []*Node) {
	same := map[string][]*Node{}
	var keys []string
	for _, x := range list {
		addNames(&n.Level, x.Names...)
		n.samples = append(n.samples, x.samples...)
		for _, k := range x.children {
			if same[k.Key()] == nil {
				keys = append(keys, k.Key())
			}
			same[k.Key()] = append(same[k.Key()], k)
		}
	}

	for _, key := range keys {
		k := same[key][0]
		if len(same[key]) > 1 {
			k = &Node{Level: k.Level, parents: len(same[key])}
			k.Names = nil
			k.absorb(same[key])
		}
		n.append(k)
	}
}

func (n *Node) isID() bool { return n.Variable || (!n.Known && vocab.IsID(n.Text)) }

func neitherIsID(x, y *Node) bool { return !x.isID() && !y.isID() }

// bothUnderSeveralParents reports whether two siblings both appear under several parents, as GPS/ALT and GPS/SPD may
// for each device.
func bothUnderSeveralParents(x, y *Node) bool { return x.parents > 1 && y.parents > 1 }

func isCoreQuantity(level string) bool {
	return vocab.CoreQuantity.MatchString(vocab.Unaccented(level))
}

// shapes returns the shape of each topic below a node, by relative path. IDs in the path count as equal.
func (n *Node) shapes() map[string]*shape {
	if n.cachedShapes != nil {
		return n.cachedShapes
	}

	n.cachedShapes = map[string]*shape{}
	if len(n.samples) > 0 {
		n.cachedShapes[""] = ShapeOf(n.samples)
	}

	for _, k := range n.children {
		name := k.Text
		if k.isID() {
			name = "+"
		}
		for path, s := range k.shapes() {
			// Remove the node's own name, so that attic/sensor/attic_temperature matches
			// cellar/sensor/cellar_temperature.
			path = "/" + name + path
			if len(n.Text) > 3 && !n.Variable && strings.Contains(path, n.Text) {
				path = strings.NewReplacer("/"+n.Text+"_", "/_", "/"+n.Text+":", "/_", "/"+n.Text+"-", "/_",
					"_"+n.Text+"/", "_/", "-"+n.Text+"/", "_/").Replace(path)
			}

			if have := n.cachedShapes[path]; have == nil {
				n.cachedShapes[path] = s
			} else if have.Keys != nil && s.Keys != nil {
				both := &shape{Keys: maps.Clone(have.Keys)}
				maps.Copy(both.Keys, s.Keys)
				n.cachedShapes[path] = both
			}
		}
	}

	return n.cachedShapes
}

// markQuantities marks children that several parents have as measurements, whatever their names, if their values differ
// in unit or magnitude, or if some are numbers and others booleans.
func (n *Node) markQuantities() {
	var numeric, candidates []*Node
	types := map[string]bool{}
	for _, k := range n.children {
		one := onlyShape(k.shapes())
		sharedWord := k.parents > 1 && !k.Variable && !vocab.Digits.MatchString(k.Text)
		if !sharedWord || one == nil || one.plain == nil {
			continue
		}
		candidates = append(candidates, k)
		types[one.plain.ColumnType("")] = true
		if one.plain.Min <= one.plain.Max {
			numeric = append(numeric, k)
		}
	}

	for _, k := range candidates {
		k.Known = k.Known || (types["BOOLEAN"] && types["DOUBLE"])
	}

	apart := func(x, y *Node) bool {
		return unitsDiffer(x.shapes(), y.shapes()) ||
			payload.OtherSize(x.Text, y.Text, onlyShape(x.shapes()).plain, onlyShape(y.shapes()).plain)
	}
	for _, k := range numeric {
		k.Known = k.Known || slices.ContainsFunc(numeric, func(o *Node) bool { return o != k && apart(k, o) })
	}
}

// markBesideQuantity marks children as measurements if they have the same subtopics as a known one, as gust/roof has
// beside temperature/roof.
func (n *Node) markBesideQuantity() {
	at := slices.IndexFunc(n.children, func(k *Node) bool {
		return k.Level.NamesQuantity() && len(k.children) > 1 && !slices.ContainsFunc(k.children, func(c *Node) bool {
			return !c.isUnknownLeaf() || !c.hasValue() || vocab.SideName.MatchString(c.Text)
		})
	})
	for _, k := range n.children {
		if at >= 0 && !k.isID() && sameTopics(k.shapes(), n.children[at].shapes()) {
			k.Known = true
			k.Quantity = true
		}
	}
}

// walkPatterns finds the variable levels below a node, and calls found for each pattern that has messages.
func (a *grouper) walkPatterns(n *Node, levels []model.Level, found func([]model.Level, *Node)) {
	if len(levels) > 0 && len(n.samples) > 0 {
		found(levels, n)
	}
	children := a.groupChildren(n, levels)
	markRooms(children)
	for _, k := range children {
		a.walkPatterns(k, append(slices.Clone(levels), k.Level), found)
	}
}

// markRooms marks names that appear below several measurements, at least once with siblings. They are then devices
// even where they appear alone.
func markRooms(list []*Node) {
	below := map[string]int{}
	rooms := map[string]bool{}
	for _, k := range list {
		for _, c := range k.children {
			if !k.Variable && isCoreQuantity(k.Text) && c.isUnknownLeaf() {
				below[c.Text]++
				rooms[c.Text] = rooms[c.Text] || len(k.children) > 1
			}
		}
	}

	for _, k := range list {
		for _, c := range k.children {
			knownRoom := below[c.Text] > 1 && rooms[c.Text]
			c.isRoom = !k.Variable && c.isUnknownLeaf() && knownRoom
		}
	}
}

func (n *Node) isUnknownLeaf() bool {
	return len(n.children) == 0 && !n.Variable && !vocab.IsKnownWord(n.Text)
}

// groupChildren returns the children of a node, with devices of the same kind merged into one.
func (a *grouper) groupChildren(n *Node, levels []model.Level) (out []*Node) {
	// letters collects the letters of names such as V1, I1 and P1. With several letters, they are values of one device.
	letters := map[string]bool{}
	for _, k := range n.children {
		if shortName.MatchString(k.Text) && k.hasValue() && k.valueType() != "BOOLEAN" {
			letters[strings.ToLower(k.Text[:1])] = true
		}
	}
	for _, k := range n.children {
		abbreviated := len(letters) > 1 && shortName.MatchString(k.Text)
		symbol := vocab.Symbol.MatchString(k.Text) || vocab.OBIS.MatchString(k.Text) || abbreviated
		k.Known = k.Known || (symbol && k.hasValue())
	}

	n.markCells()
	n.markQuantities()
	n.markBesideQuantity()

	var sets [][]*Node
	for _, k := range n.children {
		i := slices.IndexFunc(sets, func(set []*Node) bool { return !k.Rest && !set[0].Rest && a.alike(n, set[0], k) })
		if i < 0 {
			sets = append(sets, []*Node{k})
			continue
		}

		// Keep the node with the most topics first, because later siblings are compared with it.
		sets[i] = append(sets[i], k)
		if len(sets[i][0].shapes()) < len(k.shapes()) {
			last := len(sets[i]) - 1
			sets[i][0], sets[i][last] = sets[i][last], sets[i][0]
		}
	}

	for _, set := range mergeHomonyms(mergeOutliers(sets)) {
		switch mayVary := len(set) > 1 && (len(levels) > 0 || a.firstLevelMayVary(set)); {
		case mayVary && n.areDevices(levels, set):
			out = append(out, union(set))
		case len(set) == 1 && (n.hasLoneID(levels, set[0]) || n.hasFirstDevice(levels, set[0])):
			out = append(out, union(set)) // there is one device so far, but others will come
		default:
			out = append(out, set...)
		}
	}

	// Merge IDs whose messages differ, such as a door and a thermometer on one network. A single remaining sibling
	// is a device too if its topics are as deep.
	var ids []*Node
	rest := out[:0:0]
	for _, k := range out {
		fixed := !k.Variable && len(levels) > 0
		if candidate := fixed && (len(out) == 2 || vocab.EndsInThing(k.Text)); candidate && k.isBesideDevices(out) {
			k = union([]*Node{k})
		}
		if k.Variable && k.Name == "" {
			ids = append(ids, k)
		} else {
			rest = append(rest, k)
		}
	}

	if len(ids) > 1 {
		ids = []*Node{union(ids)}
	}
	return append(rest, ids...)
}

// hasLoneID reports whether child k is a room or a device ID, although no sibling is like it.
func (n *Node) hasLoneID(levels []model.Level, k *Node) bool {
	switch {
	case k.Known:
		return false
	case k.isRoom, len(k.children) > 0 && vocab.IsHardID(k.Text):
		return true
	}
	id := len(levels) > 0 && vocab.IsID(k.Text) && !n.isNumberedMeasurement(k)
	return id && (k.parents < 2 || !n.hasMeasurementOutside([]*Node{k}))
}

// mergeOutliers adds a lone name to the devices with exactly its topics and fields, whatever the name seems to mean.
func mergeOutliers(sets [][]*Node) [][]*Node {
	for i, one := range sets {
		k := one[0]
		offline := !slices.ContainsFunc(one, func(k *Node) bool { return !k.isOffline() })
		lone := len(one) == 1 && !k.Known && !k.Rest
		if !offline && (!lone || !k.looksLikeDevice()) {
			continue
		}

		if at := slices.IndexFunc(sets, func(set []*Node) bool {
			if offline {
				return k.mayBelongTo(set)
			}
			if len(set) < 2 || !sameLayout(set[0], k) {
				return false
			}
			return !k.hasValue() || (set[0].hasValue() && set[0].valueType() == k.valueType())
		}); at >= 0 {
			sets[at] = append(sets[at], one...)
			sets[i] = nil
		}
	}
	return slices.DeleteFunc(sets, func(set []*Node) bool { return set == nil })
}

// looksLikeDevice reports whether the level has several fields in its messages, or a known word among its subtopics.
func (n *Node) looksLikeDevice() bool {
	if onlyShape(n.shapes()) != nil {
		return n.parents < 2 && (len(allKeys(n.shapes())) > 2 || vocab.EndsInThing(n.Text))
	}
	return slices.ContainsFunc(n.children, func(k *Node) bool { return vocab.IsKnownWord(k.Text) })
}

// isBesideDevices reports whether n is a name beside names of devices, with topics below it as deep as theirs.
func (n *Node) isBesideDevices(list []*Node) bool {
	depth := func(n *Node) (most int) {
		for path := range n.shapes() {
			most = max(most, strings.Count(path, "/"))
		}
		return most
	}

	inner := len(n.children) > 0 && len(n.samples) == 0
	if n.Known || n.Rest || !inner {
		return false
	}
	return !n.isGenericWord() && !vocab.RelayName.MatchString(vocab.Snake(n.Text)) &&
		slices.ContainsFunc(list, func(o *Node) bool {
			return o.Variable && len(o.Names) > 1 && depth(o) == depth(n)
		})
}

// isGenericWord reports whether the level comes from the vocabulary, as opposed to a name given to a device.
func (n *Node) isGenericWord() bool {
	return vocab.IsKnownWord(n.Text) || n.IsOfProgram() || vocab.VagueLevel.MatchString(n.Text)
}

// hasValue reports whether n is a topic with one value, and nothing below it.
func (n *Node) hasValue() bool {
	one := onlyShape(n.shapes())
	return len(n.children) == 0 && one != nil && one.plain != nil
}

// valueType returns the column type of the single value of n. It requires hasValue.
func (n *Node) valueType() string { return onlyShape(n.shapes()).plain.ColumnType("") }

var shortName = vocab.Compile(`(?i)^[a-z]\d$`)

// areDevices decides whether similar siblings are devices. Single-value topics may be rooms or measurements.
func (n *Node) areDevices(levels []model.Level, set []*Node) bool {
	values := namesMeasurements(set) || n.areMeasurementParts(set) || namesAspects(levels, set)
	if values || (!n.Level.NamesQuantity() && namesProperties(set)) {
		return false
	}
	if !slices.ContainsFunc(set, func(n *Node) bool { return !n.payloadRepeatsID() }) {
		return true
	}

	last := len(levels) - 1
	parentIsCollection := last >= 0 &&
		(vocab.Collection.MatchString(levels[last].Text) || vocab.OneThingTerm.MatchString(levels[last].Text))
	// Levels that every device has, such as ALT in GPS/ALT, name values.
	onEveryDevice := !slices.ContainsFunc(set, func(n *Node) bool { return n.parents < 2 || n.isID() })
	if last >= 0 && levels[last].Quantity && !onEveryDevice {
		return true
	}
	if last >= 0 && !parentIsCollection {
		parent := levels[last].Text
		quantity := vocab.IsMeasured(parent) && !vocab.NeutralLevel.MatchString(parent)
		if quantity && (!onEveryDevice || isCoreQuantity(parent)) { // as in temperature/kitchen
			return true
		}
	}

	besideMeasurements := parentIsCollection || n.hasMeasurementOutside(set)
	if slices.ContainsFunc(n.children, func(k *Node) bool { return k.Known && vocab.SameStem(k.Text, set[0].Text) }) &&
		set[0].hasValue() { // such as ct1 beside ct2
		return false
	}

	stems := map[string]bool{}
	for _, n := range set {
		stems[strings.TrimRight(n.Text, "0123456789_-")] = true
	}
	shared := true // each device has them
	for _, n := range set {
		shared = shared && n.parents > 1
		numberedValue := besideMeasurements && len(stems) > 1 && !vocab.IsHardID(n.Text)
		ownSubtree := len(n.children) > 0 && !shared && !besideMeasurements
		likeDevice := (n.isID() && !numberedValue) || ownSubtree
		if one := onlyShape(n.shapes()); likeDevice || one == nil || one.plain == nil {
			return true
		}
	}
	return !besideMeasurements && !shared // otherwise they become columns, which loses nothing
}

// namesMeasurements reports whether set has only single-value topics that differ in more than digits and mostly name
// quantities.
func namesMeasurements(set []*Node) bool {
	n := 0
	stems := map[string]bool{}
	for _, k := range set {
		if !k.hasValue() || k.Variable {
			return false
		}
		address := vocab.IsHardID(k.Text) && !vocab.NamesQuantity(k.Text)
		if address || (strings.Contains(k.Text, ".") && vocab.IsID(k.Text)) {
			return false
		}

		name := vocab.Snake(k.Text)
		quantity := vocab.NamesQuantity(name) || vocab.HowManyOf.MatchString(name) || vocab.PeriodTerm.MatchString(name)
		withUnit := k.valueType() == "DOUBLE" && !k.isID() && vocab.EndsInUnit.MatchString(name)
		if (quantity || withUnit) && !vocab.DeviceWord.MatchString(traits.DigitRun.ReplaceAllString(name, "")) {
			n++
		}
		stems[traits.DigitRun.ReplaceAllString(k.Text, "")] = true
	}

	return len(stems) > 1 && n*2 > len(set)
}

// payloadRepeatsID reports whether the level's message repeats it as a device ID.
func (n *Node) payloadRepeatsID() bool {
	return len(n.samples) > 0 && len(n.samples[0].Docs) > 0 &&
		slices.ContainsFunc(n.samples[0].Docs[0].Members, func(v decode.Value) bool {
			return v.Text == n.Text && vocab.KindName.MatchString(strings.TrimSuffix(vocab.Snake(v.Key), "_id")) &&
				!vocab.IsKnownWord(n.Text)
		})
}

// payloadRepeatsKind reports whether the level's message repeats it as the message type.
func (n *Node) payloadRepeatsKind() bool {
	own := n
	vague := func(k *Node) bool { return !k.isID() && vocab.VagueLevel.MatchString(k.Text) }
	for len(own.samples) == 0 && len(own.children) == 1 && vague(own.children[0]) {
		own = own.children[0]
	}
	parsed := len(own.samples) > 0 && len(own.samples[0].Docs) > 0
	return parsed && !n.isID() &&
		slices.ContainsFunc(own.samples[0].Docs[0].Members, func(v decode.Value) bool {
			return v.Text == n.Text && (slices.Contains([]string{"type", "code", "event"}, strings.ToLower(v.Key)) ||
				vocab.MessageKind.MatchString(vocab.Snake(v.Key)))
		})
}

// hasMeasurementOutside reports whether a child outside set names a measurement.
func (n *Node) hasMeasurementOutside(set []*Node) bool {
	return slices.ContainsFunc(n.children, func(k *Node) bool {
		one := onlyShape(k.shapes())
		numeric := one != nil && one.plain != nil && one.plain.Min <= one.plain.Max
		namedNumber := numeric && !k.isID() && !vocab.Plural.MatchString(n.Text)
		return !slices.Contains(set, k) && (vocab.IsKnownWord(k.Text) || namedNumber)
	})
}

// namesAspects reports whether the siblings name aspects of one device. Identical sensors stay rows whatever their
// names, unless their values can be columns of a device above them.
func namesAspects(levels []model.Level, set []*Node) bool {
	var names []string
	plain := true
	sameLayouts := true
	for _, n := range set {
		names = append(names, n.Text)
		plain = plain && len(allKeys(n.shapes())) == 0
		sameLayouts = sameLayouts && sameLayout(n, set[0])
	}

	nested := slices.ContainsFunc(levels, func(l model.Level) bool { return l.Variable })
	// Below a thing or a place, as in freezers/left, they are devices.
	if last := len(levels) - 1; last >= 0 && vocab.IsThingOrPlace(vocab.Singular(vocab.Snake(levels[last].Text))) {
		return false
	}
	mayBeColumns := plain && (nested || set[0].hasValue())
	return (!sameLayouts || mayBeColumns) && vocab.AreAspects(names, nested)
}

// markCells marks the numbered cells and probes of a battery, and their summaries, as values. Examples are
// cell_voltages/1 and cell_voltages/max_index. Without cells beside them, temperatures/1 and temperatures/2 may be two
// freezers.
func (n *Node) markCells() {
	if !slices.ContainsFunc(n.children, func(k *Node) bool { return vocab.Snake(k.Text) == "cell_voltages" }) {
		return
	}
	for _, k := range n.children {
		for _, cell := range k.children {
			cell.Known = cell.Known || (cell.hasValue() && !vocab.IsHardID(cell.Text))
		}
	}
}

// mergeHomonyms adds devices that are named like values, such as a hotel's bar or a workshop's press, to the siblings
// that send the same messages.
func mergeHomonyms(sets [][]*Node) [][]*Node {
	for i, words := range sets {
		if slices.ContainsFunc(words, func(k *Node) bool {
			homonym := vocab.IsKnownWord(k.Text) && vocab.MayBeHomonym(k.Text)
			return k.Known || k.Variable || !homonym
		}) {
			continue
		}
		at := slices.IndexFunc(sets, func(set []*Node) bool { return words[0].matchesDevices(set) })
		if at >= 0 && at != i {
			sets[at] = append(sets[at], words...)
			sets[i] = nil
		}
	}
	return slices.DeleteFunc(sets, func(set []*Node) bool { return set == nil })
}

// matchesDevices reports whether the level has the same messages as the devices in set, with fields that name the
// measurements.
func (n *Node) matchesDevices(set []*Node) bool {
	at := slices.IndexFunc(set, func(o *Node) bool { return !o.Known && !o.Variable && model.IsOwnName(o.Text) })
	if at < 0 || !sameTopics(n.shapes(), set[at].shapes()) || unitsDiffer(n.shapes(), set[at].shapes()) {
		return false
	}
	fields := n.fields()
	if len(fields) == 0 || !maps.Equal(fields, set[at].fields()) {
		return false
	}
	return vocab.AnyNamesQuantity(fields) || (len(set) > 1 && n.parents < 2)
}

// sameTextLayout reports whether two lines differ only in their numbers.
func sameTextLayout(x, y string) bool {
	a, b := vocab.Pieces(x), vocab.Pieces(y)
	const minPieces = 7
	return len(a) >= minPieces && slices.EqualFunc(a, b, func(p, q vocab.Piece) bool {
		numbers := p.Number && q.Number
		return p.Before == q.Before && (numbers || p.Text == q.Text)
	}) && slices.ContainsFunc(a, func(p vocab.Piece) bool { return !p.Number && p.Text != "" })
}

// isOffline reports whether n is a device whose only messages say that it is offline.
func (n *Node) isOffline() bool {
	if decided := n.UserSet || n.Variable || n.Rest; decided || n.parents > 1 {
		return false
	}

	generic := n.isGenericWord() || vocab.AnySenderTerm.MatchString(vocab.LastPart(vocab.Snake(n.Text))) ||
		vocab.BridgeTerm.MatchString(n.Text)
	if generic && !vocab.IsID(n.Text) {
		return false
	}

	for _, s := range n.shapes() {
		constant := s.plain != nil && s.Keys == nil && len(s.plain.Distinct) == 1
		if !constant || !vocab.GoneWord.MatchString(s.plain.First()) {
			return false
		}
	}
	return true
}

// mayBelongTo reports whether the devices in set send readings on the topics of this offline device. With its own
// mapping, its readings would be decoded as strings once it is back.
func (n *Node) mayBelongTo(set []*Node) bool {
	related := len(set) > 1 || (len(set) == 1 && vocab.SameStem(set[0].Text, n.Text))
	if !related || set[0].isOffline() || set[0].Known {
		return false
	}
	for path := range n.shapes() {
		if set[0].shapes()[path] == nil {
			return false
		}
	}
	return true
}
