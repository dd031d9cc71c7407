package discover

import (
	"fmt"
	"slices"
	"strconv"
	"strings"
)

// No message says that "cellar" is a device and "eday" is none. So each such choice is listed, whether or not something speaks against it,
// with what a person says if it is wrong. Only ids, and columns that are called as nothing but a device is, need no line.

// guess is a choice, and its opposite.
type guess struct {
	stream, made, unless string
	names                []string // that it is about
	also                 []guess  // the same, of other streams

	devices Devices  // says the opposite
	pivot   []string // or these columns name what is measured
	key     []string // or, without both, this key of the stream
}

func (g guess) String() string {
	return fmt.Sprintf("%s. If %s: %s", g.text(), g.unless, flagsOf(g.overrides()))
}

// overrides reverse the guess in all its streams.
func (g guess) overrides() (list []Override) {
	for _, o := range g.all() {
		if !slices.Contains(list, o.flag()) {
			list = append(list, o.flag())
		}
	}
	return list
}

// flagsOf writes overrides as part of a command line.
func flagsOf(list []Override) string {
	flags := make([]string, len(list))
	for i, o := range list {
		flags[i] = o.String()
	}
	return strings.Join(flags, " ")
}

// all are the guesses that are taken back with it. What is said of topics counts for all their streams, and renames them.
func (g guess) all() []guess {
	list := append([]guess{g}, g.also...)
	if slices.ContainsFunc(list, func(o guess) bool { return o.devices != "" }) {
		return slices.DeleteFunc(list, func(o guess) bool { return o.devices == "" })
	}
	return list
}

// flag is the override that reverses the guess.
func (g guess) flag() Override {
	switch {
	case g.devices != "":
		return Override{"--devices", string(g.devices)}
	case g.pivot != nil:
		return columnsOverride("--pivot", g.stream, g.pivot)
	}
	return columnsOverride("--key", g.stream, g.key)
}

// guessedKeys lists the keys that part readings, and the names that do not although they are called so.
func (s *stream) guessedKeys(e *evidence) (out []guess) {
	keys := s.keyPlaces()
	order := slices.Clone(keys)
	slices.Reverse(order) // the last one says most: a site says nothing beside its devices
	slices.SortStableFunc(order, func(x, y int) int { return s.sureness(e, y) - s.sureness(e, x) })
	for n, i := range order {
		c, before := &s.columns[i], order[:n]
		parts := e.rows(order[:n+1]) > e.rows(before)
		switch {
		case c.said, s.ofCounter(c), e.counted[i], s.sureness(e, i) > 0 && (c.fixed || !e.varies(before) && (c.topic || !e.shared(without(keys, i), i))):
		case !parts && !(c.topic && s.oneValueEach() && saysWhat(firstWord(snake(c.v.first())))) && (c.topic || c.Type == "STRING" || c.identifies()): // one small number may be a reading that has not changed yet
		case !c.topic && s.sureness(e, i) > 0 && e.course(without(keys, i), i).together && !e.shared(without(keys, i), i):
		default:
			names := c.v.distinct
			if c.From == "key(@)" || len(s.tables) > 1 { // not each member is a row, and each topic has its own names
				names = e.texts[i][1:]
			}
			out = append(out, s.asRows(c, names, s.overwrites(e, i)))
		}
	}
	for i := range s.columns {
		c := &s.columns[i]
		if !c.key && !c.asked && !c.passed && !s.isStop(c) && s.mayPart(e, keys, i) {
			out = append(out, guess{stream: s.name, made: fmt.Sprintf("one row has several of %s", c.Name), names: c.v.distinct, unless: "they are devices or their parts", key: append(s.keys(), c.Name)})
		}
	}
	return slices.Concat(out, s.guessedRival(e), s.guessedFirst())
}

// ofItself are names of what stays with a device, whatever it is.
var ofItself = lazy(`(^|_)(device|dev|sensor|node|meter|machine|asset|thing|serial|sn|mac|imei|eui|uuid|name|addr|address|unit|hardware|chip)_?(id|no|nr|number)?(_\d)?$`)

// guessedRival is the guess which of two things is the device, when each has an id and they come in pairs: a bus and its charger. One of
// them will meet another partner.
func (s *stream) guessedRival(e *evidence) []guess {
	keys := s.keyPlaces()
	for _, k := range keys {
		c, rest := &s.columns[k], without(keys, k)
		if c.topic || c.fixed || c.asked || ofItself.MatchString(c.Name) || e.rows(rest) == e.rows(keys) {
			continue
		}
		for i := range s.columns {
			o := &s.columns[i]
			if !o.key && (strings.HasSuffix(o.Name, "id") && o.called() == device || o.Type == "STRING" && isKind(o.Name) && o.v.areIDs()) && firstWord(o.Name) != firstWord(c.Name) && !anyThing.MatchString(o.Name) && !o.v.areFleeting() && slices.Equal(e.by(keys), e.by(append(slices.Clone(rest), i))) {
				key := slices.DeleteFunc(s.keys(), func(name string) bool { return name == c.Name })
				return []guess{{stream: s.name, made: fmt.Sprintf("each %s has a row, and one %s so far", c.Name, o.Name), names: c.v.distinct, unless: "the device is " + o.Name, key: append(key, o.Name)}}
			}
		}
	}
	return nil
}

// mayPart reports a column that changes within a row, and is called as a device or a part is, or has the same names in each list.
func (s *stream) mayPart(e *evidence, keys []int, i int) bool {
	c := &s.columns[i]
	switch r := c.called(); {
	case len(c.v.distinct) < 2, c.v.words == 0 && (!c.v.whole || c.v.lo < 0):
		return false
	case !e.varies(keys) && e.few(keys) && idWord.MatchString(c.Name) && !c.v.areFleeting() && s.jumps(e, keys): // nothing else explains that
		return true
	case r == noKey && s.tables[0].rows == "":
		return false
	case r == device, r == place && !strings.Contains(c.Name, "chan"): // a radio changes its channel
		return e.course(keys, i).changes > 0 && (c.v.again || e.course(keys, i).together)
	}
	k := e.course(keys, i)
	return k.together && (c.identifies() && k.returns == 0 || k.inTurn && k.changes == k.pairs && !c.v.areStates())
}

// sureness is how much speaks for a key, 0 = it is a guess.
func (s *stream) sureness(e *evidence, i int) int {
	c := &s.columns[i]
	names := c.v.distinct
	if c.topic && c.Names == nil && len(s.tables) > 1 && len(e.texts[i]) > 1 { // each topic has its own
		names = e.texts[i][1:]
	}
	switch {
	case len(names) == 0, c.Value != "":
		return 0
	case slices.ContainsFunc(names, isMeasured):
		return 0
	case c.fixed:
		return 3
	case c.topic && s.eachHas(e, i):
		return 0
	case s.hasValue() && !c.namesDevices() && s.differ(e, i), s.takesOver(e, i), slices.ContainsFunc(names, saysWhat), s.oneValueEach() && c.topic && (areCodes(names) || !isHardID(names[0])):
		return 0
	case !slices.ContainsFunc(names, func(n string) bool { return !isHardID(n) || clockOnly.MatchString(n) || len(n) < 10 && !notNumber(n) }) && (c.v.again || !c.v.areFleeting()) && (c.topic || c.callsOnlyDevices() || e.returns(i)):
		return 2
	case c.From == "key(@)" && (!c.v.areIDs() || c.v.words == 0), !c.topic && s.hasValue() && !c.namesDevices():
		return 0
	case c.topic && s.tables[0].dialect.names(c.From), !c.topic && c.callsOnlyDevices() && c.Name != "name" && (c.Type == "STRING" || c.identifies()) && !(anyThing.MatchString(c.Name) && s.hasValue()):
		return 1
	case c.topic && s.shareNothing(e, i):
		return 0
	case c.topic && !placeWord.MatchString(snake(strings.TrimRight(names[0], "0123456789_-"))) && !slices.ContainsFunc(names[1:], func(n string) bool { return !sameStem(n, names[0]) || !notNumber(n) }): // freezer1 and freezer2, but not zone1
		return 1
	}
	return 0
}

// shareNothing reports a key whose names have no value in common.
func (s *stream) shareNothing(e *evidence, i int) bool {
	_, shared, names := s.spread(e, i)
	return names > 1 && shared == 0
}

// eachHas reports a level of the topic whose names stand below several devices. However they look, they are no addresses of their own.
func (s *stream) eachHas(e *evidence, i int) bool {
	before := slices.DeleteFunc(s.inTopic(s.keyPlaces()), func(k int) bool { return s.levelOf(&s.columns[k]) >= s.levelOf(&s.columns[i]) })
	return !macAddress.MatchString(s.columns[i].v.first()) && isHardID(s.columns[i].v.first()) && e.shared(before, i)
}

// differ reports a key under whose names stand values of different kinds or sizes.
func (s *stream) differ(e *evidence, i int) bool {
	if len(e.texts[i]) > maxDistinct {
		return false
	}
	types, sizes := s.differences(e, i, without(s.keyPlaces(), i), s.valuePlaces())
	return types || sizes
}

// takesOver reports a key whose values each last a while, and do not come again, in what the other keys tell apart.
func (s *stream) takesOver(e *evidence, i int) bool {
	k := e.course(without(s.keyPlaces(), i), i)
	return k.changes > 0 && k.stays > 0 && k.returns == 0 && !k.together
}

// oneValueEach reports a stream whose columns do not say what is measured, or that has only one.
func (s *stream) oneValueEach() bool {
	return s.hasValue() || len(s.tables) == 1 && s.tables[0].plain()
}

// levelOf is the place of a column in the topic of the first mapping, -1 = it has none.
func (s *stream) levelOf(c *col) int {
	return slices.IndexFunc(s.tables[0].levels, func(l level) bool { return l.variable && !l.rest && "{"+l.name+"}" == c.From })
}

// asRows is the guess that the names of a column are devices. A shorter key puts their values into one column, so that is offered only for
// names that may follow each other. A level of the topic that is taken back has all others found anew, so --pivot comes first where more
// levels stand behind it.
func (s *stream) asRows(c *col, names []string, sideBySide bool) guess {
	g := guess{stream: s.name, made: fmt.Sprintf("each %s has a row", c.Name), names: names, unless: "they are states, readings or kinds of messages of one device"}
	g.key = slices.DeleteFunc(s.keys(), func(name string) bool { return name == c.Name })
	t, at := s.tables[0], s.levelOf(c)
	ofTopic := at >= 0 && (s.oneValueEach() || len(g.key) == 0 || at == t.entity()-1 && t.plain() && len(s.measures()) > 0) && !c.v.areFleeting()
	inMessage := s.hasValue() || c.From == "key(@)" || c.Value != "" || c.Type == "STRING" && strings.HasPrefix(c.From, "@.") && t.several && len(s.measures()) > 0
	switch pivot := s.pivotWith(c, len(names)); {
	case ofTopic && (pivot == nil || len(names) == 1 || at == len(t.levels)-1 && len(s.keys()) == 1 && len(s.tables) == 1):
		levels := slices.Clone(t.levels[:at+1])
		levels[at].name = anyLevel
		g.devices, g.unless = Devices(pattern(levels)), "they are measurements, parts or kinds of messages of one device"
	case pivot != nil && (ofTopic || sideBySide || inMessage && s.pivoted() == nil):
		g.pivot, g.unless = pivot, "they are measurements or parts of one device"
	}
	return g
}

// pivotWith is what --pivot needs to give the names of a key columns, too. nil = it cannot.
func (s *stream) pivotWith(c *col, names int) (columns []string) {
	each := len(s.columns) - len(s.keys())
	if s.hasValue() && s.pivoted() == nil {
		each = 1
	}
	if !s.mayPivot() || names >= maxDistinct || each*names+len(s.columns) > maxColumns {
		return nil
	}
	if p := s.pivoted(); p != nil && p.rekeyed {
		return nil
	} else if p != nil {
		columns = slices.Clone(p.by)
	}
	return append(columns, c.Name)
}

// overwrites reports a key whose names have their values at the same time.
func (s *stream) overwrites(e *evidence, i int) bool {
	rest := without(s.keyPlaces(), i)
	k := e.course(rest, i)
	return e.sideBySide(k, rest, i) || k.returns > 0 && k.quick > 0
}

// branchOf is a table, seen from one level of its topic.
type branchOf struct {
	*table
	at int
}

func (b branchOf) level() *level { return &b.levels[b.at] }

// like reports topics with the same kind of message that end in the same way. Beside devices it is enough that they are as long.
func (b branchOf) like(o branchOf) bool {
	same := filter(b.levels[b.at+1:]) == filter(o.levels[o.at+1:]) || o.level().variable && b.at > 0 && len(b.levels) == len(o.levels)
	if !same || b.level().key() == o.level().key() || b.rows != o.rows || b.form.message != o.form.message {
		return false
	}
	return slices.ContainsFunc(b.columns, func(c col) bool {
		return !c.topic && !(b.at < len(b.levels)-1 && b.levels[b.at+1].variable && c.Type != "DOUBLE") && slices.ContainsFunc(o.columns, func(k col) bool { return k.From == c.From && k.Type == c.Type })
	})
}

// mayBeDevice reports a fixed level that is not known to be a measurement or a kind of message.
func (l level) mayBeDevice() bool {
	name, thing := snake(l.text), strings.TrimRight(l.text, "0123456789_-")
	switch {
	case l.said, l.text == "":
		return false
	case thing != l.text && things.MatchString(thing), endsInThing(l.text):
		return true
	}
	return !isWord(l.text) && !saysWhat(name) && !vague.MatchString(l.text) && !ofBridge.MatchString(l.text) && !timeNames.MatchString(name) && !technical.MatchString(name)
}

// ofBridge are levels below which a program speaks of itself.
var ofBridge = lazy(`(?i)^[_$]|^(system|sys|service|daemon|device|gateways|diagnostics?|discovery|connected|will|ping|debug|summary|stats|last_?(seen|updated?))$`)

// guessedLevels lists the names in topics that stand beside others of their kind, and have no rows. Names that each of several devices has
// are its parts.
func guessedLevels(tables []*table) (out []guess) {
	var places []string
	beside := map[string][]branchOf{}
	for _, t := range tables {
		for at, l := range t.levels {
			if t.stream == "" || t.name != "" || t.product != "" || t.dialect != nil || l.rest {
				break
			}
			place := strconv.Itoa(at) + filter(t.levels[:at])
			if beside[place] == nil {
				places = append(places, place)
			}
			if beside[place] = append(beside[place], branchOf{t, at}); len(l.names) > 1 {
				break
			}
		}
	}
	for _, place := range places {
		if g, ok := withoutRows(beside[place]); ok {
			out = append(out, g)
		}
	}
	return out
}

// withoutRows is the guess that some levels side by side are no devices.
func withoutRows(list []branchOf) (g guess, ok bool) {
	open := slices.DeleteFunc(slices.Clone(list), func(b branchOf) bool {
		return !b.level().variable && !b.level().mayBeDevice() && !b.mayBeHomonym()
	})
	var found []branchOf
	var names []string
	for _, b := range open {
		if !b.level().variable && !slices.Contains(names, b.level().text) && slices.ContainsFunc(open, b.like) {
			found, names = append(found, b), append(names, b.level().text)
		}
	}
	if len(found) == 0 {
		return g, false
	}
	first := found[0]
	levels := slices.Clone(first.levels[:first.at+1])
	levels[first.at] = level{variable: true, name: "device"}
	for n := 2; slices.ContainsFunc(levels[:first.at], func(l level) bool { return l.name == levels[first.at].name }); n++ {
		levels[first.at].name = fmt.Sprint("device", n)
	}
	g = guess{stream: first.stream, made: "these topics are columns of one row", names: names, unless: "they are devices", devices: Devices(pattern(levels))}
	if len(found) == 1 || found[1].stream != first.stream {
		g.made = "these topics are in other streams than those beside them, and are no rows"
	}
	return g, true
}

// maxShown is how many names a guess shows.
const maxShown = 12

func (g guess) text() string {
	var shown []string
	for _, name := range g.names[:min(len(g.names), maxShown)] {
		shown = append(shown, clean(name, 40))
	}
	if len(g.names) > maxShown {
		shown = append(shown, "…")
	}
	streams := g.stream
	for _, o := range g.also {
		streams += ", " + o.stream
	}
	return fmt.Sprintf("%s: %s: %s", clean(streams, 200), g.made, strings.Join(shown, ", "))
}

// once puts guesses together that are made of the same names: devices have several streams.
func once(list []guess) (out []guess) {
	for _, g := range list {
		if at := slices.IndexFunc(out, func(o guess) bool {
			return o.made == g.made && !slices.ContainsFunc(g.names, func(name string) bool { return !slices.Contains(o.names, name) })
		}); at < 0 {
			out = append(out, g)
		} else if o := &out[at]; o.stream != g.stream && !slices.ContainsFunc(o.also, func(x guess) bool { return x.stream == g.stream }) {
			o.also = append(o.also, g)
		}
	}
	return out
}
