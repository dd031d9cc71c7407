package topics

import (
	"cmp"
	"maps"
	"math"
	"slices"
	"strings"

	"signalbox/edge/decode"
	"signalbox/edge/discover/internal/model"
	"signalbox/edge/discover/internal/payload"
	"signalbox/edge/discover/internal/traits"
	"signalbox/edge/discover/internal/vocab"
)

// A device may be called as a value is: the bar of a hotel, the press of a workshop. Its messages show that. They are
// those of the devices beside it, and say themselves what is measured.

// Which levels of topics are names of devices, and which are kinds of messages, is found in a tree of all topics.
// Siblings whose subtrees look alike are names: they become one variable level, and the search continues in the union
// of their subtrees.

// Node is a level in the tree of topics.
type Node struct {
	model.Level
	children []*Node
	index    map[string]int   // of kids, by their text or name
	samples  []payload.Sample // of the topics that end here
	cached   map[string]*shape
	parents  int      // how many names of the level above have it, 0 = one
	room     bool     // the same name stands below another measurement, too: temperature/attic, light/attic
	holders  []string // these names, where a profile knows that level
}

// below says which name of the level above has it.
func (n *Node) below(name string) {
	if !slices.Contains(n.holders, name) && len(n.holders) < payload.MaxDistinct {
		n.holders = append(n.holders, name)
		n.parents = len(n.holders)
	}
}

func (n *Node) child(l model.Level) *Node {
	i, ok := n.find(&l)
	if !ok {
		i = n.append(&Node{Level: l})
	}
	if k := n.children[i]; l.UserSet {
		k.UserSet, k.Known = true, l.Known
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

// union puts the subtrees of siblings together, as one variable level.
func union(list []*Node) *Node {
	out := &Node{Level: model.Level{Variable: true}}
	for _, n := range list {
		out.UserSet = out.UserSet || n.UserSet
		if out.Name = cmp.Or(out.Name, n.Name); !n.Variable {
			addNames(&out.Level, n.Text)
		}
	}
	out.absorb(list)
	return out
}

// addNames adds a name that a variable level had.
func addNames(l *model.Level, names ...string) {
	for _, name := range names {
		if len(l.Names) < payload.MaxDistinct && !slices.Contains(l.Names, name) {
			l.Names = append(l.Names, name)
		}
	}
}

// absorb takes over what is below other nodes.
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

func (n *Node) isID() bool { return n.Variable || !n.Known && vocab.IsID(n.Text) }

// shapes returns what the topics below a node look like, by the levels below it. Names that are ids count as equal.
func (n *Node) shapes() map[string]*shape {
	if n.cached != nil {
		return n.cached
	}
	n.cached = map[string]*shape{}
	if len(n.samples) > 0 {
		n.cached[""] = ShapeOf(n.samples)
	}
	for _, k := range n.children {
		name := k.Text
		if k.isID() {
			name = "+"
		}
		for path, s := range k.shapes() {
			// attic/sensor/attic_temperature is as cellar/sensor/cellar_temperature
			if path = "/" + name + path; len(n.Text) > 3 && !n.Variable && strings.Contains(path, n.Text) {
				path = strings.NewReplacer("/"+n.Text+"_", "/_", "/"+n.Text+":", "/_", "/"+n.Text+"-", "/_",
					"_"+n.Text+"/", "_/", "-"+n.Text+"/", "_/").Replace(path)
			}
			if have := n.cached[path]; have == nil {
				n.cached[path] = s
			} else if have.Keys != nil && s.Keys != nil {
				both := &shape{Keys: maps.Clone(have.Keys)}
				maps.Copy(both.Keys, s.Keys)
				n.cached[path] = both
			}
		}
	}
	return n.cached
}

// alike reports whether two siblings, the children of n, are names of two things of a kind.
func (a *grouper) alike(n, x, y *Node) bool {
	s, t := x.shapes(), y.shapes()
	one, other := onlyShape(s), onlyShape(t)
	switch {
	case x.Known || y.Known, vocab.Replies.MatchString(x.Text) || vocab.Replies.MatchString(y.Text),
		len(x.children) > 0 && len(y.children) > 0 &&
			(vocab.Channels.MatchString(x.Text) || vocab.Channels.MatchString(y.Text)),
		!x.isID() && !y.isID() &&
			(unitsDiffer(s, t) ||
				vocab.CoreQuantity.MatchString(vocab.Unaccented(x.Text)) !=
					vocab.CoreQuantity.MatchString(vocab.Unaccented(y.Text))):
		return false
	case x.saysItsKind() && y.saysItsKind(), x.standsApart(y), y.standsApart(x), otherKinds(x, y):
		return false
	case one != nil && other != nil:
		each := x.parents > 1 && y.parents > 1 // each device has both: GPS/ALT and GPS/SPD
		return a.alikeMessages(x, y, one, other, n.Quantity && !each ||
			vocab.IsMeasured(n.Text) && (!each || vocab.CoreQuantity.MatchString(vocab.Unaccented(n.Text))))
	case x.parents > 1 && y.parents > 1 && !x.isID() && !y.isID() && !sameTopics(s, t): // each device has both: they are parts of it
		return false
	case (len(s) > 1 || len(allKeys(s)) > 1 && maps.Equal(allKeys(s), allKeys(t))) && sameTopics(s, t) &&
		(vocab.SameStem(x.Text, y.Text) || vocab.EndsInThing(x.Text) && vocab.EndsInThing(y.Text) ||
			len(s) > 2 && vocab.LastPart(x.Text) == vocab.LastPart(y.Text)): // whatever their names may mean
		return true
	case !x.isID() && !y.isID() && measureLittleAlike(s, t):
		return false
	case vocab.IsKnownWord(x.Text) && vocab.IsKnownWord(y.Text) &&
		!(vocab.SameStem(x.Text, y.Text) && (vocab.NumberedPart.MatchString(x.Text) || len(allKeys(s)) > 0 ||
			x.parents < 2 && slices.ContainsFunc(x.children, func(k *Node) bool { return k.Level.NamesQuantity() }))):
		return false
	}
	common := 0
	// on the first level stand things that have nothing to do with each other
	near := n.Text != "" || n.Variable || x.isID() && y.isID()
	for path := range s {
		if u := t[path]; u != nil && (u.Keys == nil) == (s[path].Keys == nil) && !otherMessages(x, y, path) &&
			(near || strings.Trim(path, "/+") != "" || sameFields(s[path].Keys, u.Keys, near)) {
			common++
		}
	}
	if common > 0 {
		return common*2 >= min(len(s), len(t))
	}
	if sameFields(allKeys(s), allKeys(t), near) {
		return true
	}
	m := measurements(s)
	// kitchen/fridge/power, hall/lamp/power
	return !vocab.IsKnownWord(x.Text) && !vocab.IsKnownWord(y.Text) && len(m) > 0 && maps.Equal(m, measurements(t))
}

// markQuantities finds names that are measurements, whatever they are called, where each of several parents has them:
// their units differ, or their numbers are of another size, while those of one name are near each other. Or some have
// numbers, and others yes or no.
func (n *Node) markQuantities() {
	var list, all []*Node
	kinds := map[string]bool{}
	for _, k := range n.children {
		one := onlyShape(k.shapes())
		if k.parents < 2 || k.Variable || vocab.Digits.MatchString(k.Text) || one == nil || one.plain == nil {
			continue
		}
		all, kinds[one.plain.ColumnType("")] = append(all, k), true
		if one.plain.Min <= one.plain.Max {
			list = append(list, k)
		}
	}
	for _, k := range all {
		k.Known = k.Known || kinds["BOOLEAN"] && kinds["DOUBLE"]
	}
	apart := func(x, y *Node) bool {
		return unitsDiffer(x.shapes(), y.shapes()) ||
			payload.OtherSize(x.Text, y.Text, onlyShape(x.shapes()).plain, onlyShape(y.shapes()).plain)
	}
	for _, k := range list {
		k.Known = k.Known || slices.ContainsFunc(list, func(o *Node) bool { return o != k && apart(k, o) })
	}
}

// markBesideQuantity finds measurements by what stands below them: the same names as below one that is known.
// temperature/roof, gust/roof.
func (n *Node) markBesideQuantity() {
	at := slices.IndexFunc(n.children, func(k *Node) bool {
		return k.Level.NamesQuantity() && len(k.children) > 1 && !slices.ContainsFunc(k.children, func(c *Node) bool {
			return !c.plainName() || !c.hasValue() || vocab.SideName.MatchString(c.Text)
		})
	})
	for _, k := range n.children {
		if at >= 0 && !k.Variable && !k.isID() && sameTopics(k.shapes(), n.children[at].shapes()) {
			k.Known, k.Quantity = true, true
		}
	}
}

// manyFields is how many equal fields make two messages of one kind, whatever their topics are called.
const manyFields = 6

// alikeMessages compares messages. measured says that the level above names a measurement: temperature/cellar.
func (a *grouper) alikeMessages(x, y *Node, s, t *shape, measured bool) bool {
	if vocab.EndsInThing(x.Text) && vocab.EndsInThing(y.Text) && s.plain != nil && t.plain != nil && x.parents < 2 &&
		y.parents < 2 && s.plain.ColumnType("") == t.plain.ColumnType("") && s.plain.ColumnType("") != "DOUBLE" {
		return true // front_door and bath_window
	}
	if s.plain != nil && t.plain != nil && x.parents < 2 && sameTextLayout(s.plain.First(), t.plain.First()) &&
		!vocab.HasMeasurement(x.Text) {
		return true
	}
	if vocab.IsKnownWord(x.Text) || vocab.IsKnownWord(y.Text) ||
		model.FirstWord(x.Text) == model.FirstWord(y.Text) && vocab.CoreQuantity.MatchString(model.FirstWord(x.Text)) { // and tempAct beside tempSet
		// window_bath and window_hall, door1 and door2, lamp and fan, but not temperature and humidity
		share, common := vocab.Similarity(s.Keys, t.Keys)
		if vocab.MeasureIn(x.Text) != vocab.MeasureIn(y.Text) { // power_delivered and voltage_l1
			return false
		}
		if share == 1 && common >= manyFields && !(vocab.IsKnownWord(x.Text) && vocab.IsKnownWord(y.Text)) {
			return true
		}
		several := vocab.SameStem(x.Text, y.Text) || strings.Contains(x.Text, "_") && strings.Contains(y.Text, "_")
		twoSides := share == 1 && common > 2 && vocab.SideName.MatchString(x.Text) && vocab.SideName.MatchString(y.Text)
		numberedSensors := vocab.SameStem(x.Text, y.Text) && x.parents < 2 && vocab.AnyNamesQuantity(s.numbers)
		series := several && (common > 1 || numberedSensors || s.Keys["/+"])
		actuators := common > 2 && (vocab.ActuatorName.MatchString(x.Text) || vocab.ActuatorName.MatchString(y.Text))
		return twoSides || share >= mostFields && (series || actuators)
	}
	// what each device has is measured
	ids := x.isID() && y.isID() && (x.parents < 2 || y.parents < 2 || vocab.SameStem(x.Text, y.Text))
	if !x.isID() && !y.isID() && measureOthers(s, t) {
		return false
	}
	if s.Keys != nil && t.Keys != nil {
		if share, _ := vocab.Similarity(s.numbers, t.numbers); max(x.parents, y.parents) > 1 && !x.isID() && !y.isID() &&
			share < halfOfFields && len(s.numbers)+len(t.numbers) > 0 { // live and end, of each charger
			return false
		}
		// lists that each device has are some of its values
		if share, common := vocab.Similarity(s.Keys, t.Keys); !s.Keys["/+0"] || ids || x.parents < 2 || y.parents < 2 {
			return share >= halfOfFields || ids && common > 0 || common >= 2 && share >= 0.2
		}
		return false
	}
	if s.plain == nil || t.plain == nil {
		return s.plain == nil && t.plain == nil && s.Keys == nil && t.Keys == nil // line protocol and what nobody can read
	}
	p, q := s.plain, t.plain
	numeric := func(v *payload.Stats) bool { return v.Numbers+v.Quoted+v.Units+v.Localized > 0 && v.Words == 0 }
	if ids {
		return true
	}
	if numeric(p) != numeric(q) || p.Unit != q.Unit && vocab.Multiple(p.Unit, q.Unit) == 0 {
		return false
	}
	if !numeric(p) {
		return sameTextLayout(p.First(), q.First()) || slices.ContainsFunc(p.Distinct, func(v string) bool {
			return slices.ContainsFunc(q.Distinct, func(w string) bool {
				return strings.EqualFold(v, w) || payload.Opposites(v, w)
			})
		})
	}
	if vocab.MeasureIn(x.Text) != vocab.MeasureIn(y.Text) { // wind/speedApparent and wind/angleApparent
		return false
	}
	if measured { // water/cold and water/hot, of each flat
		return x.parents < 2 || y.parents < 2 || !vocab.SideName.MatchString(x.Text) || !vocab.SideName.MatchString(y.Text)
	}
	m, n := (p.Min+p.Max)/2, (q.Min+q.Max)/2
	return math.Abs(m-n) <= 0.5*max(math.Abs(m), math.Abs(n))+5
}

// branch finds the variable levels below a node, and calls found for each pattern that has messages.
func (a *grouper) branch(n *Node, levels []model.Level, found func([]model.Level, *Node)) {
	if len(levels) > 0 && len(n.samples) > 0 {
		found(levels, n)
	}
	kids := a.grouped(n, levels)
	markRooms(kids)
	for _, k := range kids {
		a.branch(k, append(slices.Clone(levels), k.Level), found)
	}
}

// markRooms finds names that stand below several measurements, of which one has more of them. They are names beside
// these, too.
func markRooms(list []*Node) {
	below, rooms := map[string]int{}, map[string]bool{}
	for _, k := range list {
		for _, c := range k.children {
			if !k.Variable && vocab.CoreQuantity.MatchString(vocab.Unaccented(k.Text)) && c.plainName() {
				below[c.Text]++
				rooms[c.Text] = rooms[c.Text] || len(k.children) > 1
			}
		}
	}
	for _, k := range list {
		for _, c := range k.children {
			c.room = !k.Variable && c.plainName() && below[c.Text] > 1 && rooms[c.Text]
		}
	}
}

func (n *Node) plainName() bool {
	return len(n.children) == 0 && !n.Variable && !vocab.IsKnownWord(n.Text)
}

// grouped returns the children of a node, those that are names of things of a kind as one.
func (a *grouper) grouped(n *Node, levels []model.Level) (out []*Node) {
	letters := map[string]bool{} // with a number behind them: V1, I1 and P1 are of one device
	for _, k := range n.children {
		if shortName.MatchString(k.Text) && k.hasValue() && k.valueKind() != "BOOLEAN" {
			letters[strings.ToLower(k.Text[:1])] = true
		}
	}
	for _, k := range n.children {
		k.Known = k.Known ||
			(vocab.Symbol.MatchString(k.Text) || vocab.OBIS.MatchString(k.Text) ||
				len(letters) > 1 && shortName.MatchString(k.Text)) && k.hasValue()
	}
	n.markCells()
	n.markQuantities()
	n.markBesideQuantity()
	var sets [][]*Node
	for _, k := range n.children {
		i := slices.IndexFunc(sets, func(set []*Node) bool { return !k.Rest && !set[0].Rest && a.alike(n, set[0], k) })
		if i < 0 {
			sets = append(sets, []*Node{k})
		} else if sets[i] = append(sets[i], k); len(sets[i][0].shapes()) < len(k.shapes()) { // compare with the fullest
			last := len(sets[i]) - 1
			sets[i][0], sets[i][last] = sets[i][last], sets[i][0]
		}
	}
	for _, set := range withHomonyms(withOddOnes(sets)) {
		switch {
		case len(set) > 1 && (len(levels) > 0 || a.wideEnough(set)) && n.areDevices(levels, set):
			out = append(out, union(set))
		case len(set) == 1 && !set[0].Known &&
			(set[0].room ||
				len(levels) > 0 && vocab.IsID(set[0].Text) && !n.amongValues(set[0]) &&
					(set[0].parents < 2 || !n.measures(set)) || len(set[0].children) > 0 && vocab.IsHardID(set[0].Text)),
			len(set) == 1 && n.hasFirstDevice(levels, set[0]):
			out = append(out, union(set)) // one device so far: others will come
		default:
			out = append(out, set...)
		}
	}
	// Names that look different, but are ids: a door and a thermometer of one network. The only other one is a device,
	// too, if it has as many levels.
	var ids []*Node
	rest := out[:0:0]
	for _, k := range out {
		if !k.Variable && len(levels) > 0 && (len(out) == 2 || vocab.EndsInThing(k.Text)) && k.besideDevices(out) {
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

// withOddOnes puts a name that stands alone to those of devices that have just its topics and fields, whatever it
// seems to mean.
func withOddOnes(sets [][]*Node) [][]*Node {
	for i, one := range sets {
		k := one[0]
		away := !slices.ContainsFunc(one, func(k *Node) bool { return !k.isAway() })
		if !away && (len(one) > 1 || k.Known || k.Rest || !k.likeDevice()) {
			continue
		}
		if at := slices.IndexFunc(sets, func(set []*Node) bool {
			if away {
				return k.mayReturnTo(set)
			}
			return len(set) > 1 && sameTopics(set[0].shapes(), k.shapes()) &&
				(!k.hasValue() || set[0].hasValue() && set[0].valueKind() == k.valueKind()) &&
				maps.Equal(allKeys(set[0].shapes()), allKeys(k.shapes()))
		}); at >= 0 {
			sets[at], sets[i] = append(sets[at], one...), nil
		}
	}
	return slices.DeleteFunc(sets, func(set []*Node) bool { return set == nil })
}

// likeDevice reports a name with several fields in its messages, or with several topics below it of which one says
// what it has.
func (n *Node) likeDevice() bool {
	if onlyShape(n.shapes()) != nil {
		return n.parents < 2 && (len(allKeys(n.shapes())) > 2 || vocab.EndsInThing(n.Text))
	}
	return slices.ContainsFunc(n.children, func(k *Node) bool { return vocab.IsKnownWord(k.Text) })
}

// besideDevices reports a name beside names of devices, with topics below it as deep as theirs.
func (n *Node) besideDevices(list []*Node) bool {
	depth := func(n *Node) (most int) {
		for path := range n.shapes() {
			most = max(most, strings.Count(path, "/"))
		}
		return most
	}
	return !n.Known && !n.Rest && len(n.children) > 0 && len(n.samples) == 0 && !vocab.IsKnownWord(n.Text) &&
		!n.IsOfProgram() && !vocab.VagueLevel.MatchString(n.Text) && !vocab.RelayName.MatchString(vocab.Snake(n.Text)) &&
		slices.ContainsFunc(list, func(o *Node) bool {
			return o.Variable && len(o.Names) > 1 && depth(o) == depth(n)
		})
}

// hasValue reports a topic with one value, and nothing below it.
func (n *Node) hasValue() bool {
	one := onlyShape(n.shapes())
	return len(n.children) == 0 && one != nil && one.plain != nil
}

// valueKind is the type of that value.
func (n *Node) valueKind() string { return onlyShape(n.shapes()).plain.ColumnType("") }

var shortName = vocab.Compile(`(?i)^[a-z]\d$`)

// areDevices decides on names whose messages are alike. With one value each they may be rooms, or what is measured.
func (n *Node) areDevices(levels []model.Level, set []*Node) bool {
	if sayValues(set) || n.hasParts(set) || sayAspects(levels, set) || !n.Level.NamesQuantity() && sayProperties(set) {
		return false
	}
	if !slices.ContainsFunc(set, func(n *Node) bool { return !n.saysItsName() }) {
		return true
	}
	last := len(levels) - 1
	holds := last >= 0 &&
		(vocab.Collection.MatchString(levels[last].Text) || vocab.OneThingTerm.MatchString(levels[last].Text))
	// Each device has them: GPS/ALT.
	each := !slices.ContainsFunc(set, func(n *Node) bool { return n.parents < 2 || n.isID() })
	if last >= 0 && levels[last].Quantity && !each {
		return true
	}
	if last >= 0 && vocab.IsMeasured(levels[last].Text) &&
		(!each || vocab.CoreQuantity.MatchString(vocab.Unaccented(levels[last].Text))) && !holds &&
		!vocab.NeutralLevel.MatchString(levels[last].Text) { // temperature/kitchen
		return true
	}
	beside := holds || n.measures(set)
	if slices.ContainsFunc(n.children, func(k *Node) bool { return k.Known && vocab.SameStem(k.Text, set[0].Text) }) &&
		set[0].hasValue() { // ct1 beside ct2
		return false
	}
	stems := map[string]bool{}
	for _, n := range set {
		stems[strings.TrimRight(n.Text, "0123456789_-")] = true
	}
	shared := true // each device has them
	for _, n := range set {
		if shared = shared && n.parents > 1; n.isID() && !(beside && len(stems) > 1 && !vocab.IsHardID(n.Text)) ||
			len(n.children) > 0 && !shared && !beside || onlyShape(n.shapes()) == nil ||
			onlyShape(n.shapes()).plain == nil {
			return true
		}
	}
	return !beside && !shared // else columns, which lose nothing
}

// sayValues reports topics with a number each whose names differ in more than their digits, and mostly say what is
// measured.
func sayValues(set []*Node) bool {
	n, stems := 0, map[string]bool{}
	for _, k := range set {
		if !k.hasValue() || k.Variable || vocab.IsHardID(k.Text) && !vocab.NamesQuantity(k.Text) ||
			strings.Contains(k.Text, ".") && vocab.IsID(k.Text) {
			return false
		}
		if name := vocab.Snake(k.Text); (vocab.NamesQuantity(name) || vocab.HowManyOf.MatchString(name) ||
			vocab.PeriodTerm.MatchString(name) ||
			k.valueKind() == "DOUBLE" && !k.isID() && vocab.EndsInUnit.MatchString(name)) &&
			!vocab.DeviceWord.MatchString(traits.DigitRun.ReplaceAllString(name, "")) {
			n++
		}
		stems[traits.DigitRun.ReplaceAllString(k.Text, "")] = true
	}
	return len(stems) > 1 && n*2 > len(set)
}

// saysItsName reports a topic whose message has its last level for the id of a device.
func (n *Node) saysItsName() bool {
	return len(n.samples) > 0 && len(n.samples[0].Docs) > 0 &&
		slices.ContainsFunc(n.samples[0].Docs[0].Members, func(v decode.Value) bool {
			return v.Text == n.Text && vocab.KindName.MatchString(strings.TrimSuffix(vocab.Snake(v.Key), "_id")) &&
				!vocab.IsKnownWord(n.Text)
		})
}

// saysItsKind reports a topic whose message has its last level for the kind of message.
func (n *Node) saysItsKind() bool {
	own := n
	for len(own.samples) == 0 && len(own.children) == 1 && !own.children[0].isID() &&
		vocab.VagueLevel.MatchString(own.children[0].Text) {
		own = own.children[0]
	}
	return len(own.samples) > 0 && len(own.samples[0].Docs) > 0 && !n.isID() &&
		slices.ContainsFunc(own.samples[0].Docs[0].Members, func(v decode.Value) bool {
			return v.Text == n.Text && (slices.Contains([]string{"type", "code", "event"}, strings.ToLower(v.Key)) ||
				vocab.MessageKind.MatchString(vocab.Snake(v.Key)))
		})
}

// measures reports that other topics beside some name measurements.
func (n *Node) measures(set []*Node) bool {
	return slices.ContainsFunc(n.children, func(k *Node) bool {
		one := onlyShape(k.shapes())
		return !slices.Contains(set, k) &&
			(vocab.IsKnownWord(k.Text) || !k.isID() && one != nil && one.plain != nil && one.plain.Min <= one.plain.Max &&
				!vocab.Plural.MatchString(n.Text))
	})
}

// mostFields is the share of common fields from which two messages count as the same kind.
const mostFields = 0.8

// halfOfFields is the share of common fields from which two messages count as similar.
const halfOfFields = 0.5

// sayAspects reports such names in topics. Equal sensors stay rows whatever they are called, unless a device stands
// above them and their values can be its columns.
func sayAspects(levels []model.Level, set []*Node) bool {
	var names []string
	plain, equal := true, true
	for _, n := range set {
		names = append(names, n.Text)
		plain = plain && len(allKeys(n.shapes())) == 0
		equal = equal && sameTopics(n.shapes(), set[0].shapes()) &&
			maps.Equal(allKeys(n.shapes()), allKeys(set[0].shapes()))
	}
	within := slices.ContainsFunc(levels, func(l model.Level) bool { return l.Variable })
	if last := len(levels) - 1; last >= 0 && vocab.IsThingOrPlace(vocab.Singular(vocab.Snake(levels[last].Text))) { // freezers/left
		return false
	}
	return (!equal || plain && (within || set[0].hasValue())) && vocab.AreAspects(names, within)
}

// markCells finds the numbered cells and probes of a battery, and what sums them up: cell_voltages/1,
// cell_voltages/max_index. Without cells beside them, temperatures/1 and temperatures/2 may be two freezers.
func (n *Node) markCells() {
	if !slices.ContainsFunc(n.children, func(k *Node) bool { return vocab.Snake(k.Text) == "cell_voltages" }) {
		return
	}
	for _, k := range n.children {
		for _, cell := range k.children {
			cell.Known = cell.Known || cell.hasValue() && !vocab.IsHardID(cell.Text)
		}
	}
}

// withHomonyms puts siblings that are words to the devices whose messages they have.
func withHomonyms(sets [][]*Node) [][]*Node {
	for i, words := range sets {
		if slices.ContainsFunc(words, func(k *Node) bool {
			return k.Known || k.Variable || !vocab.IsKnownWord(k.Text) || !vocab.MayBeHomonym(k.Text)
		}) {
			continue
		}
		if at := slices.IndexFunc(sets, func(set []*Node) bool { return words[0].isOneOf(set) }); at >= 0 && at != i {
			sets[at], sets[i] = append(sets[at], words...), nil
		}
	}
	return slices.DeleteFunc(sets, func(set []*Node) bool { return set == nil })
}

// isOneOf reports a name whose messages are those of some others, while they say themselves what they measure.
func (n *Node) isOneOf(set []*Node) bool {
	at := slices.IndexFunc(set, func(o *Node) bool { return !o.Known && !o.Variable && model.IsOwnName(o.Text) })
	if at < 0 || !sameTopics(n.shapes(), set[at].shapes()) || unitsDiffer(n.shapes(), set[at].shapes()) {
		return false
	}
	members := n.members()
	return len(members) > 0 && maps.Equal(members, set[at].members()) &&
		(vocab.AnyNamesQuantity(members) || len(set) > 1 && n.parents < 2)
}

// sameTextLayout reports two lines that differ in their numbers only.
func sameTextLayout(x, y string) bool {
	a, b := vocab.Pieces(x), vocab.Pieces(y)
	return len(a) > 6 && slices.EqualFunc(a, b, func(p, q vocab.Piece) bool {
		return p.Before == q.Before && (p.Number && q.Number || p.Text == q.Text)
	}) && slices.ContainsFunc(a, func(p vocab.Piece) bool { return !p.Number && p.Text != "" })
}

// isAway reports a name below which all messages say that nobody is there.
func (n *Node) isAway() bool {
	if n.UserSet || n.Variable || n.Rest || n.parents > 1 ||
		!vocab.IsID(n.Text) && (vocab.IsKnownWord(n.Text) || n.IsOfProgram() || vocab.VagueLevel.MatchString(n.Text) ||
			vocab.AnySenderTerm.MatchString(vocab.LastPart(vocab.Snake(n.Text))) || vocab.BridgeTerm.MatchString(n.Text)) {
		return false
	}
	for _, s := range n.shapes() {
		if s.plain == nil || s.Keys != nil || len(s.plain.Distinct) != 1 || !vocab.GoneWord.MatchString(s.plain.First()) {
			return false
		}
	}
	return true
}

// mayReturnTo reports devices that have their readings on its topics. A mapping of its own would take its readings
// for strings when it is back.
func (n *Node) mayReturnTo(set []*Node) bool {
	if len(set) == 0 || len(set) == 1 && !vocab.SameStem(set[0].Text, n.Text) || set[0].isAway() || set[0].Known {
		return false
	}
	for path := range n.shapes() {
		if set[0].shapes()[path] == nil {
			return false
		}
	}
	return true
}
