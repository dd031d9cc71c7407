package discover

import (
	"cmp"
	"maps"
	"math"
	"slices"
	"strconv"
	"strings"

	"signalbox/edge/decode"
)

// Which levels of topics are names of devices, and which are kinds of messages, is found in a tree of all topics. Siblings whose
// subtrees look alike are names: they become one variable level, and the search continues in the union of their subtrees.

// level is a level of a topic pattern.
type level struct {
	text     string // of a fixed one
	known    bool   // a dialect says that it is fixed
	quantity bool   // it says what is measured, as one beside it does
	variable bool
	name     string   // of a variable one, "" = not known yet
	names    []string // that were there
	rest     bool     // # at the end
	said     bool     // a person has said what it is
}

// node is a level in the tree of topics.
type node struct {
	level
	kids    []*node
	index   map[string]int // of kids, by their text or name
	samples []sample       // of the topics that end here
	cached  map[string]*shape
	parents int      // how many names of the level above have it, 0 = one
	room    bool     // the same name stands below another measurement, too: temperature/attic, light/attic
	holders []string // these names, where a dialect knows that level
}

// below says which name of the level above has it.
func (n *node) below(name string) {
	if !slices.Contains(n.holders, name) && len(n.holders) < maxDistinct {
		n.holders = append(n.holders, name)
		n.parents = len(n.holders)
	}
}

func (n *node) child(l level) *node {
	i, ok := n.find(&l)
	if !ok {
		i = n.append(&node{level: l})
	}
	if k := n.kids[i]; l.said {
		k.said, k.known = true, l.known
	}
	n.kids[i].call(l.names...)
	return n.kids[i]
}

func (l *level) key() string {
	if l.variable {
		return "{" + l.name + strconv.FormatBool(l.rest)
	}
	return l.text
}

func (n *node) find(l *level) (int, bool) {
	i, ok := n.index[l.key()]
	return i, ok
}

func (n *node) append(k *node) int {
	if n.index == nil {
		n.index = map[string]int{}
	}
	n.kids = append(n.kids, k)
	n.index[k.key()] = len(n.kids) - 1
	return len(n.kids) - 1
}

// union puts the subtrees of siblings together, as one variable level.
func union(list []*node) *node {
	out := &node{level: level{variable: true}}
	for _, n := range list {
		out.said = out.said || n.said
		if out.name = cmp.Or(out.name, n.name); !n.variable {
			out.call(n.text)
		}
	}
	out.absorb(list)
	return out
}

// call adds a name that a variable level had.
func (l *level) call(names ...string) {
	for _, name := range names {
		if len(l.names) < maxDistinct && !slices.Contains(l.names, name) {
			l.names = append(l.names, name)
		}
	}
}

// absorb takes over what is below other nodes.
func (n *node) absorb(list []*node) {
	same := map[string][]*node{}
	var keys []string
	for _, x := range list {
		n.call(x.names...)
		n.samples = append(n.samples, x.samples...)
		for _, k := range x.kids {
			if same[k.key()] == nil {
				keys = append(keys, k.key())
			}
			same[k.key()] = append(same[k.key()], k)
		}
	}
	for _, key := range keys {
		k := same[key][0]
		if len(same[key]) > 1 {
			k = &node{level: k.level, parents: len(same[key])}
			k.names = nil
			k.absorb(same[key])
		}
		n.append(k)
	}
}

func (n *node) isID() bool { return n.variable || !n.known && isID(n.text) }

// shapes returns what the topics below a node look like, by the levels below it. Names that are ids count as equal.
func (n *node) shapes() map[string]*shape {
	if n.cached != nil {
		return n.cached
	}
	n.cached = map[string]*shape{}
	if len(n.samples) > 0 {
		n.cached[""] = shapeOf(n.samples)
	}
	for _, k := range n.kids {
		name := k.text
		if k.isID() {
			name = "+"
		}
		for path, s := range k.shapes() {
			if path = "/" + name + path; len(n.text) > 3 && !n.variable && strings.Contains(path, n.text) { // attic/sensor/attic_temperature is as cellar/sensor/cellar_temperature
				path = strings.NewReplacer("/"+n.text+"_", "/_", "/"+n.text+":", "/_", "/"+n.text+"-", "/_", "_"+n.text+"/", "_/", "-"+n.text+"/", "_/").Replace(path)
			}
			if have := n.cached[path]; have == nil {
				n.cached[path] = s
			} else if have.keys != nil && s.keys != nil {
				both := &shape{keys: maps.Clone(have.keys)}
				maps.Copy(both.keys, s.keys)
				n.cached[path] = both
			}
		}
	}
	return n.cached
}

// alike reports whether two siblings, the children of n, are names of two things of a kind.
func (a *grouper) alike(n, x, y *node) bool {
	s, t := x.shapes(), y.shapes()
	one, other := lone(s), lone(t)
	switch {
	case x.known || y.known, replies.MatchString(x.text) || replies.MatchString(y.text), len(x.kids) > 0 && len(y.kids) > 0 && (channels.MatchString(x.text) || channels.MatchString(y.text)), !x.isID() && !y.isID() && (unitsDiffer(s, t) || measures.MatchString(unaccented(x.text)) != measures.MatchString(unaccented(y.text))):
		return false
	case x.saysItsKind() && y.saysItsKind(), x.standsApart(y), y.standsApart(x), otherKinds(x, y):
		return false
	case one != nil && other != nil:
		each := x.parents > 1 && y.parents > 1 // each device has both: GPS/ALT and GPS/SPD
		return a.alikeMessages(x, y, one, other, n.quantity && !each || isMeasured(n.text) && (!each || measures.MatchString(unaccented(n.text))))
	case x.parents > 1 && y.parents > 1 && !x.isID() && !y.isID() && !sameTopics(s, t): // each device has both: they are parts of it
		return false
	case (len(s) > 1 || len(allKeys(s)) > 1 && maps.Equal(allKeys(s), allKeys(t))) && sameTopics(s, t) && (sameStem(x.text, y.text) || endsInThing(x.text) && endsInThing(y.text) || len(s) > 2 && lastPart(x.text) == lastPart(y.text)): // whatever their names may mean
		return true
	case !x.isID() && !y.isID() && measureLittleAlike(s, t):
		return false
	case isWord(x.text) && isWord(y.text) && !(sameStem(x.text, y.text) && (parts.MatchString(x.text) || len(allKeys(s)) > 0 || x.parents < 2 && slices.ContainsFunc(x.kids, func(k *node) bool { return k.level.measures() }))):
		return false
	}
	common := 0
	near := n.text != "" || n.variable || x.isID() && y.isID() // on the first level stand things that have nothing to do with each other
	for path := range s {
		if u := t[path]; u != nil && (u.keys == nil) == (s[path].keys == nil) && !otherMessages(x, y, path) && (near || strings.Trim(path, "/+") != "" || sameMembers(s[path].keys, u.keys, near)) {
			common++
		}
	}
	if common > 0 {
		return common*2 >= min(len(s), len(t))
	}
	if sameMembers(allKeys(s), allKeys(t), near) {
		return true
	}
	m := measurements(s)
	return !isWord(x.text) && !isWord(y.text) && len(m) > 0 && maps.Equal(m, measurements(t)) // kitchen/fridge/power, hall/lamp/power
}

// markQuantities finds names that are measurements, whatever they are called, where each of several parents has them: their units differ, or
// their numbers are of another size, while those of one name are near each other. Or some have numbers, and others yes or no.
func (n *node) markQuantities() {
	var list, all []*node
	kinds := map[string]bool{}
	for _, k := range n.kids {
		one := lone(k.shapes())
		if k.parents < 2 || k.variable || digits.MatchString(k.text) || one == nil || one.plain == nil {
			continue
		}
		all, kinds[one.plain.kind("")] = append(all, k), true
		if one.plain.lo <= one.plain.hi {
			list = append(list, k)
		}
	}
	for _, k := range all {
		k.known = k.known || kinds["BOOLEAN"] && kinds["DOUBLE"]
	}
	apart := func(x, y *node) bool {
		return unitsDiffer(x.shapes(), y.shapes()) || otherSize(x.text, y.text, lone(x.shapes()).plain, lone(y.shapes()).plain)
	}
	for _, k := range list {
		k.known = k.known || slices.ContainsFunc(list, func(o *node) bool { return o != k && apart(k, o) })
	}
}

// markBesideQuantity finds measurements by what stands below them: the same names as below one that is known. temperature/roof, gust/roof.
func (n *node) markBesideQuantity() {
	at := slices.IndexFunc(n.kids, func(k *node) bool {
		return k.level.measures() && len(k.kids) > 1 && !slices.ContainsFunc(k.kids, func(c *node) bool { return !c.plainName() || !c.hasValue() || sides.MatchString(c.text) })
	})
	for _, k := range n.kids {
		if at >= 0 && !k.variable && !k.isID() && sameTopics(k.shapes(), n.kids[at].shapes()) {
			k.known, k.quantity = true, true
		}
	}
}

// manyMembers is how many equal members make two messages of one kind, whatever their topics are called.
const manyMembers = 6

// alikeMessages compares messages. measured says that the level above names a measurement: temperature/cellar.
func (a *grouper) alikeMessages(x, y *node, s, t *shape, measured bool) bool {
	if endsInThing(x.text) && endsInThing(y.text) && s.plain != nil && t.plain != nil && x.parents < 2 && y.parents < 2 && s.plain.kind("") == t.plain.kind("") && s.plain.kind("") != "DOUBLE" {
		return true // front_door and bath_window
	}
	if s.plain != nil && t.plain != nil && x.parents < 2 && sameBuild(s.plain.first(), t.plain.first()) && !hasMeasurement(x.text) {
		return true
	}
	if isWord(x.text) || isWord(y.text) || firstWord(x.text) == firstWord(y.text) && measures.MatchString(firstWord(x.text)) { // and tempAct beside tempSet
		share, common := likeness(s.keys, t.keys)   // window_bath and window_hall, door1 and door2, lamp and fan, but not temperature and humidity
		if measureIn(x.text) != measureIn(y.text) { // power_delivered and voltage_l1
			return false
		}
		if share == 1 && common >= manyMembers && !(isWord(x.text) && isWord(y.text)) {
			return true
		}
		several := sameStem(x.text, y.text) || strings.Contains(x.text, "_") && strings.Contains(y.text, "_")
		return share == 1 && common > 2 && sides.MatchString(x.text) && sides.MatchString(y.text) || share >= 0.8 && (several && (common > 1 || sameStem(x.text, y.text) && x.parents < 2 && sayWhat(s.numbers) || s.keys["/+"]) || common > 2 && (things.MatchString(x.text) || things.MatchString(y.text)))
	}
	ids := x.isID() && y.isID() && (x.parents < 2 || y.parents < 2 || sameStem(x.text, y.text)) // what each device has is measured
	if !x.isID() && !y.isID() && measureOthers(s, t) {
		return false
	}
	if s.keys != nil && t.keys != nil {
		if share, _ := likeness(s.numbers, t.numbers); max(x.parents, y.parents) > 1 && !x.isID() && !y.isID() && share < 0.5 && len(s.numbers)+len(t.numbers) > 0 { // live and end, of each charger
			return false
		}
		if share, common := likeness(s.keys, t.keys); !s.keys["/+0"] || ids || x.parents < 2 || y.parents < 2 { // lists that each device has are some of its values
			return share >= 0.5 || ids && common > 0 || common >= 2 && share >= 0.2
		}
		return false
	}
	if s.plain == nil || t.plain == nil {
		return s.plain == nil && t.plain == nil && s.keys == nil && t.keys == nil // line protocol and what nobody can read
	}
	p, q := s.plain, t.plain
	numeric := func(v *values) bool { return v.numbers+v.quoted+v.units+v.local > 0 && v.words == 0 }
	if ids {
		return true
	}
	if numeric(p) != numeric(q) || p.unit != q.unit && multiple(p.unit, q.unit) == 0 {
		return false
	}
	if !numeric(p) {
		return sameBuild(p.first(), q.first()) || slices.ContainsFunc(p.distinct, func(v string) bool {
			return slices.ContainsFunc(q.distinct, func(w string) bool { return strings.EqualFold(v, w) || opposites(v, w) })
		})
	}
	if measureIn(x.text) != measureIn(y.text) { // wind/speedApparent and wind/angleApparent
		return false
	}
	if measured { // water/cold and water/hot, of each flat
		return x.parents < 2 || y.parents < 2 || !sides.MatchString(x.text) || !sides.MatchString(y.text)
	}
	m, n := (p.lo+p.hi)/2, (q.lo+q.hi)/2
	return math.Abs(m-n) <= 0.5*max(math.Abs(m), math.Abs(n))+5
}

func firstWord(name string) string {
	first, _, _ := strings.Cut(snake(name), "_")
	return first
}

// branch finds the variable levels below a node, and calls found for each pattern that has messages.
func (a *grouper) branch(n *node, levels []level, found func([]level, *node)) {
	if len(levels) > 0 && len(n.samples) > 0 {
		found(levels, n)
	}
	kids := a.grouped(n, levels)
	markRooms(kids)
	for _, k := range kids {
		a.branch(k, append(slices.Clone(levels), k.level), found)
	}
}

// markRooms finds names that stand below several measurements, of which one has more of them. They are names beside these, too.
func markRooms(list []*node) {
	below, rooms := map[string]int{}, map[string]bool{}
	for _, k := range list {
		for _, c := range k.kids {
			if !k.variable && measures.MatchString(unaccented(k.text)) && c.plainName() {
				below[c.text]++
				rooms[c.text] = rooms[c.text] || len(k.kids) > 1
			}
		}
	}
	for _, k := range list {
		for _, c := range k.kids {
			c.room = !k.variable && c.plainName() && below[c.text] > 1 && rooms[c.text]
		}
	}
}

func (n *node) plainName() bool { return len(n.kids) == 0 && !n.variable && !isWord(n.text) }

// grouped returns the children of a node, those that are names of things of a kind as one.
func (a *grouper) grouped(n *node, levels []level) (out []*node) {
	letters := map[string]bool{} // with a number behind them: V1, I1 and P1 are of one device
	for _, k := range n.kids {
		if shortName.MatchString(k.text) && k.hasValue() && k.valueKind() != "BOOLEAN" {
			letters[strings.ToLower(k.text[:1])] = true
		}
	}
	for _, k := range n.kids {
		k.known = k.known || (symbol.MatchString(k.text) || obis.MatchString(k.text) || len(letters) > 1 && shortName.MatchString(k.text)) && k.hasValue()
	}
	n.markCells()
	n.markQuantities()
	n.markBesideQuantity()
	var sets [][]*node
	for _, k := range n.kids {
		i := slices.IndexFunc(sets, func(set []*node) bool { return !k.rest && !set[0].rest && a.alike(n, set[0], k) })
		if i < 0 {
			sets = append(sets, []*node{k})
		} else if sets[i] = append(sets[i], k); len(sets[i][0].shapes()) < len(k.shapes()) { // compare with the fullest
			last := len(sets[i]) - 1
			sets[i][0], sets[i][last] = sets[i][last], sets[i][0]
		}
	}
	for _, set := range withHomonyms(withOddOnes(sets)) {
		switch {
		case len(set) > 1 && (len(levels) > 0 || a.wideEnough(set)) && n.areDevices(levels, set):
			out = append(out, union(set))
		case len(set) == 1 && !set[0].known && (set[0].room || len(levels) > 0 && isID(set[0].text) && !n.amongValues(set[0]) && (set[0].parents < 2 || !n.measures(set)) || len(set[0].kids) > 0 && isHardID(set[0].text)), len(set) == 1 && n.hasFirstDevice(levels, set[0]):
			out = append(out, union(set)) // one device so far: others will come
		default:
			out = append(out, set...)
		}
	}
	// Names that look different, but are ids: a door and a thermometer of one network. The only other one is a device, too, if it has as many levels.
	var ids []*node
	rest := out[:0:0]
	for _, k := range out {
		if !k.variable && len(levels) > 0 && (len(out) == 2 || endsInThing(k.text)) && k.besideDevices(out) {
			k = union([]*node{k})
		}
		if k.variable && k.name == "" {
			ids = append(ids, k)
		} else {
			rest = append(rest, k)
		}
	}
	if len(ids) > 1 {
		ids = []*node{union(ids)}
	}
	return append(rest, ids...)
}

// withOddOnes puts a name that stands alone to those of devices that have just its topics and members, whatever it seems to mean.
func withOddOnes(sets [][]*node) [][]*node {
	for i, one := range sets {
		k := one[0]
		away := !slices.ContainsFunc(one, func(k *node) bool { return !k.isAway() })
		if !away && (len(one) > 1 || k.known || k.rest || !k.likeDevice()) {
			continue
		}
		if at := slices.IndexFunc(sets, func(set []*node) bool {
			if away {
				return k.mayReturnTo(set)
			}
			return len(set) > 1 && sameTopics(set[0].shapes(), k.shapes()) && (!k.hasValue() || set[0].hasValue() && set[0].valueKind() == k.valueKind()) && maps.Equal(allKeys(set[0].shapes()), allKeys(k.shapes()))
		}); at >= 0 {
			sets[at], sets[i] = append(sets[at], one...), nil
		}
	}
	return slices.DeleteFunc(sets, func(set []*node) bool { return set == nil })
}

// likeDevice reports a name with several members in its messages, or with several topics below it of which one says what it has.
func (n *node) likeDevice() bool {
	if lone(n.shapes()) != nil {
		return n.parents < 2 && (len(allKeys(n.shapes())) > 2 || endsInThing(n.text))
	}
	return slices.ContainsFunc(n.kids, func(k *node) bool { return isWord(k.text) })
}

// channels are levels that say how, or in which direction, something is sent.
var channels = lazy(`(?i)^(set|get|cmd|cmnd|commands?|hex|text|json|xml|csv|raw|ascii)$`)

// replies are levels on which a device gets answers.
var replies = lazy(`(?i)_(reply|ack|response)$`)

// besideDevices reports a name beside names of devices, with topics below it as deep as theirs.
func (n *node) besideDevices(list []*node) bool {
	depth := func(n *node) (most int) {
		for path := range n.shapes() {
			most = max(most, strings.Count(path, "/"))
		}
		return most
	}
	return !n.known && !n.rest && len(n.kids) > 0 && len(n.samples) == 0 && !isWord(n.text) && !n.isOfProgram() && !vague.MatchString(n.text) && !aroundWord.MatchString(snake(n.text)) && slices.ContainsFunc(list, func(o *node) bool {
		return o.variable && len(o.names) > 1 && depth(o) == depth(n)
	})
}

// hasValue reports a topic with one value, and nothing below it.
func (n *node) hasValue() bool {
	one := lone(n.shapes())
	return len(n.kids) == 0 && one != nil && one.plain != nil
}

// valueKind is the type of that value.
func (n *node) valueKind() string { return lone(n.shapes()).plain.kind("") }

var shortName = lazy(`(?i)^[a-z]\d$`)

// symbol is what people write for a measurement.
var symbol = lazy(`(?i)^([tui]\d{1,2}|[xyz])$`)

// collection are levels below which stands what is measured, and not who measures it.
var collection = lazy(`(?i)^(measurements?|metrics?|values?|readings?|alarms?|errors?|modes?|data|stat(e|us)|info|attributes?|config|settings?|set(points?)?|para(ms?|meters?)?|adc|time|count(er)?s?|totals?)$`)

// areDevices decides on names whose messages are alike. With one value each they may be rooms, or what is measured.
func (n *node) areDevices(levels []level, set []*node) bool {
	if sayValues(set) || n.hasParts(set) || sayAspects(levels, set) || !n.level.measures() && sayProperties(set) {
		return false
	}
	if !slices.ContainsFunc(set, func(n *node) bool { return !n.saysItsName() }) {
		return true
	}
	last := len(levels) - 1
	holds := last >= 0 && (collection.MatchString(levels[last].text) || ofOneThing.MatchString(levels[last].text))
	// Each device has them: GPS/ALT.
	each := !slices.ContainsFunc(set, func(n *node) bool { return n.parents < 2 || n.isID() })
	if last >= 0 && levels[last].quantity && !each {
		return true
	}
	if last >= 0 && isMeasured(levels[last].text) && (!each || measures.MatchString(unaccented(levels[last].text))) && !holds && !saysNothing.MatchString(levels[last].text) { // temperature/kitchen
		return true
	}
	beside := holds || n.measures(set)
	if slices.ContainsFunc(n.kids, func(k *node) bool { return k.known && sameStem(k.text, set[0].text) }) && set[0].hasValue() { // ct1 beside ct2
		return false
	}
	stems := map[string]bool{}
	for _, n := range set {
		stems[strings.TrimRight(n.text, "0123456789_-")] = true
	}
	shared := true // each device has them
	for _, n := range set {
		if shared = shared && n.parents > 1; n.isID() && !(beside && len(stems) > 1 && !isHardID(n.text)) || len(n.kids) > 0 && !shared && !beside || lone(n.shapes()) == nil || lone(n.shapes()).plain == nil {
			return true
		}
	}
	return !beside && !shared // else columns, which lose nothing
}

// sayValues reports topics with a number each whose names differ in more than their digits, and mostly say what is measured.
func sayValues(set []*node) bool {
	n, stems := 0, map[string]bool{}
	for _, k := range set {
		if !k.hasValue() || k.variable || isHardID(k.text) && !saysWhat(k.text) || strings.Contains(k.text, ".") && isID(k.text) {
			return false
		}
		if name := snake(k.text); (saysWhat(name) || howManyOf.MatchString(name) || ofPeriod.MatchString(name) || k.valueKind() == "DOUBLE" && !k.isID() && endsInUnit.MatchString(name)) && !deviceWord.MatchString(digitRun.ReplaceAllString(name, "")) {
			n++
		}
		stems[digitRun.ReplaceAllString(k.text, "")] = true
	}
	return len(stems) > 1 && n*2 > len(set)
}

// endsInUnit are names that end with a unit in words.
var endsInUnit = lazy(`(^|_)(percent(age)?|seconds|minutes|hours|km|miles)$`)

// ofPeriod are sums of a time.
var ofPeriod = lazy(`(^|_)(daily|monthly|yearly|today|yesterday)(_|$)`)

// saysItsName reports a topic whose message has its last level for the id of a device.
func (n *node) saysItsName() bool {
	return len(n.samples) > 0 && len(n.samples[0].docs) > 0 && slices.ContainsFunc(n.samples[0].docs[0].Members, func(v decode.Value) bool {
		return v.Text == n.text && kindName.MatchString(strings.TrimSuffix(snake(v.Key), "_id")) && !isWord(n.text)
	})
}

// saysItsKind reports a topic whose message has its last level for the kind of message.
func (n *node) saysItsKind() bool {
	own := n
	for len(own.samples) == 0 && len(own.kids) == 1 && !own.kids[0].isID() && vague.MatchString(own.kids[0].text) {
		own = own.kids[0]
	}
	return len(own.samples) > 0 && len(own.samples[0].docs) > 0 && !n.isID() && slices.ContainsFunc(own.samples[0].docs[0].Members, func(v decode.Value) bool {
		return v.Text == n.text && (slices.Contains([]string{"type", "code", "event"}, strings.ToLower(v.Key)) || messageKind.MatchString(snake(v.Key)))
	})
}

// measures reports that other topics beside some name measurements.
func (n *node) measures(set []*node) bool {
	return slices.ContainsFunc(n.kids, func(k *node) bool {
		one := lone(k.shapes())
		return !slices.Contains(set, k) && (isWord(k.text) || !k.isID() && one != nil && one.plain != nil && one.plain.lo <= one.plain.hi && !plural.MatchString(n.text))
	})
}

// things are devices whose name is also one of a state.
var things = lazy(`(?i)^(switch|relay|light|lamp|lock|cover|fan|door|window|contact|gate|button|garage|heater|cooler|pump|valve|plug)$`)

// endsInThing reports names such as front_door.
func endsInThing(name string) bool {
	return lastPart(name) != name && things.MatchString(lastPart(name))
}

// sameStem reports names that differ in the number at their end only.
func sameStem(x, y string) bool {
	stem := strings.TrimRight(x, "0123456789")
	return stem != "" && stem != x && strings.TrimRight(y, "0123456789") == stem && stem != y
}

// pattern writes levels as the topic of a mapping.
func pattern(levels []level) string {
	parts := make([]string, len(levels))
	for i, l := range levels {
		switch {
		case l.rest:
			parts[i] = "#"
		case l.variable && (l.name == "" || l.name == anyLevel):
			parts[i] = "+"
		case l.variable:
			parts[i] = "{" + l.name + "}"
		default:
			parts[i] = l.text
		}
	}
	return strings.Join(parts, "/")
}
