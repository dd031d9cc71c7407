package discover

import (
	"slices"
	"strings"

	"signalbox/edge/decode"
)

const maxProperties = 40 // topics of a device that get columns of their own; of more each message is a row with a name and a value

// entities makes tables of topics with one value each: what a device sends on several topics is one stream with a column for each.
func (a *drafter) entities(list []*group) (out []*table) {
	sets := map[string][]*group{}
	var names []string
	said := map[string]bool{} // what has topics below it that say something
	for _, g := range list {
		last := len(g.levels) - 1
		said[pattern(g.levels[:last])] = said[pattern(g.levels[:last])] || !g.levels[last].ofAnyValue()
	}
	for _, g := range list {
		last := len(g.levels) - 1
		g.lone = last > 1 && g.levels[last].ofAnyValue() && !said[pattern(g.levels[:last])]
	}
	var short []string
	for _, g := range list {
		if len(g.levels) == 1 && !g.levels[0].variable {
			short = append(short, snake(g.levels[0].text))
		}
	}
	_, covered := inStead(short[:min(len(short), maxColumns)])
	inNames := covered > 2 && covered*2 > len(short)
	for _, g := range list {
		key := pattern(g.device())
		if len(g.levels) == 1 && !g.levels[0].variable && inNames { // site.cellar.temperature
			key = ""
		}
		if g.dialect != nil { // what it sends on several branches
			key = g.dialect.Name
			for _, l := range g.levels[:g.entity()] {
				if l.variable {
					key += " " + l.name
				}
			}
			if n := g.entity(); n > 2 && !g.levels[n-2].variable && (g.levels[n-1].name == "channel" && plural.MatchString(g.levels[n-2].text) || g.levels[n-1].variable && !g.levels[n-2].known && ofAnyPlant.MatchString(g.levels[n-2].text)) { // zone 1 is not partition 1
				key += " " + g.levels[n-2].text
			}
		}
		if sets[key] == nil {
			names = append(names, key)
		}
		sets[key] = append(sets[key], g)
	}
	slices.SortStableFunc(names, func(x, y string) int { return len(sets[y]) - len(sets[x]) }) // the first one gets the short name
	for _, key := range names {
		set := sets[key]
		levels := set[0].levels[:set[0].entity()]
		switch same := func(g *group) bool { return pattern(g.levels[:g.entity()]) == pattern(levels) }; {
		case slices.ContainsFunc(set, func(g *group) bool { return !same(g) }):
			levels = set[0].device()
		case len(set) == 1 && set[0].dialect != nil:
			levels = set[0].levels
		}
		var tables []*table
		shortest := slices.MinFunc(set, func(x, y *group) int { return x.entity() - y.entity() })
		for _, g := range set {
			t, n := &table{group: g}, g.entity()
			if key == "" && inNames {
				n, levels = 0, nil
			}
			if g.dialect != nil && !g.levels[n-1].variable && commonLevels(g.levels, shortest.levels) >= shortest.entity() {
				n = shortest.entity() // site/grid/power beside site/homePower
			}
			if g.dialect != nil && n > 1 && n == g.entity() && !g.levels[n-1].variable && saysWhat(g.levels[n-1].text) && pattern(g.levels[:n]) != pattern(levels) {
				n-- // consumption/gas/delivered
			}
			t.property(g.levels[n:], g.levels[:n])
			tables = append(tables, t)
		}
		var devices []*table
		others := tables
		if !a.ofOneDevice(set) {
			devices, others = within(tables)
		}
		if len(devices) == 0 && len(set) > maxProperties && !areManyValues(set) && levels != nil {
			out = append(out, a.namedValues(set, levels)...)
			continue
		}
		for _, tables := range [][]*table{devices, others} {
			if len(tables) == 0 {
				continue
			}
			stream := a.streamName(levels, set[0])
			for _, t := range tables {
				t.stream = stream
			}
			a.finish(tables)
			out = append(out, tables...)
		}
	}
	return out
}

// areManyValues reports topics that get columns although they are more: they say that they are different measurements. An inverter has a hundred.
func areManyValues(set []*group) bool {
	var names []string
	for _, g := range set {
		names = append(names, pattern(g.levels[g.entity():]))
	}
	return len(set) <= maxColumns && quantitiesIn(names) > 2 && !haveDevices(names)
}

// entity is how many levels of the topic name a device.
func (g *group) entity() int {
	for i, l := range slices.Backward(g.levels) {
		if l.variable && !l.rest {
			return i + 1
		}
	}
	n := len(g.levels) - 1
	if g.lone { // battery_voltage/data
		n--
	}
	return max(1, n)
}

// device is the part of a topic that names a device, without what is measured before it: temperature/{room} and humidity/{room} are one.
func (g *group) device() []level {
	levels := slices.Clone(g.levels[:g.entity()])
	rest := g.levels[len(levels):]
	if len(rest) > 1 || len(rest) == 1 && !(saysNothing.MatchString(rest[0].text) && slices.ContainsFunc(levels, level.measures)) {
		return levels
	}
	return slices.DeleteFunc(levels, level.says)
}

// says reports a fixed level that says what kind of value or message it is.
func (l level) says() bool {
	return !l.variable && (l.quantity || isWord(l.text) && !saysNothing.MatchString(l.text))
}

// ofAnyValue reports a level that may stand below each measurement: its value, or its unit.
func (l level) ofAnyValue() bool { return saysNothing.MatchString(l.text) || l.text == "unit" }

// measures reports a fixed level that says what is measured.
func (l level) measures() bool { return !l.variable && measures.MatchString(unaccented(l.text)) }

// kindKey are members that say what the one value of a message is.
var kindKey = lazy(`(?i)^(type|kind|topic)$`)

var saysNothing = lazy(`(?i)^(sensors?|binary_sensor|text_sensor|state|((int|bool|double|float|string)_?)?value|values|raw|reading|data|metrics?|get|status|)$`)

// stateWord are levels that say something beside others that do: pump/state beside pump/rpm.
var stateWord = lazy(`(?i)^(state|status)$`)

// property takes the value of a topic, and what the message says besides.
func (t *table) property(rest, device []level) {
	var names []string
	for _, l := range rest {
		names = append(names, t.withoutDevice(l.text, device))
	}
	if last := len(names) - 1; last > 0 && saysNothing.MatchString(names[last]) && (t.lone || !stateWord.MatchString(names[last]) && names[last] != "raw") {
		if vague.MatchString(names[last-1]) && !measures.MatchString(names[last-1]) { // OUT/STATE beside OUT/STATUS
			names[last-1] = names[last]
		}
		names = names[:last]
	}
	for len(names) > 1 && saysNothing.MatchString(names[0]) && !measures.MatchString(names[1]) { // sensor/temperature beside temperature
		names = names[1:]
	}
	says := level.says
	switch {
	case len(names) == 0:
		names = []string{"value"}
	case len(names) == 1 && saysNothing.MatchString(names[0]): // temperature/{room}/state
		says = level.measures
	default:
		device = nil
	}
	for _, l := range device {
		if says(l) {
			names = []string{l.text}
		}
	}
	if last := len(rest) - 1; last >= 0 && rest[last].text == "status" && measures.MatchString(names[len(names)-1]) && fieldOf(t.samples).v.words > 0 {
		names = append(names, "status") // of the sensor, beside its reading
	}
	t.values(names)
}

// withoutDevice is the name of a level without that of the one device that has it: attic/sensor/attic_temperature.
func (t *table) withoutDevice(name string, device []level) string {
	for i, d := range device {
		who := strings.Split(t.samples[0].Topic, "/")[i] + "_"
		other := func(s sample) bool { return strings.Split(s.Topic, "/")[i]+"_" != who }
		if d.variable && len(name) > len(who) && (strings.HasPrefix(name, who[:len(who)-1]) && strings.ContainsAny(name[len(who)-1:len(who)], "_:-") || strings.HasPrefix(name, strings.ReplaceAll(who, "-", "_"))) && !slices.ContainsFunc(t.samples, other) {
			return name[len(who):]
		}
	}
	return name
}

// values makes sources of messages with one value.
func (t *table) values(names []string) {
	root := fieldOf(t.samples)
	if root.v.n > 0 {
		last := names[len(names)-1]
		root.v.unsure = !isWord(last) || vague.MatchString(last)
		t.add(source{from: "$", names: names, v: &root.v})
	}
	if len(root.arrays) > 0 {
		(&collector{}).places(t, root, "$", names, len(root.arrays[0].Members))
	}
	for _, k := range root.kids {
		own := slices.Clone(names)
		if !oneValue.MatchString(k.key) && !strings.EqualFold(k.key, names[len(names)-1]) {
			own = append(own, k.key)
		}
		if len(k.arrays) > 0 { // a list of its own
			for _, in := range of(k.key, k.arrays, nil).kids {
				t.add(source{from: "$" + step(k.key) + "[0]" + step(in.key), names: append(slices.Clone(own), in.key), v: &in.v})
			}
		}
		for _, in := range k.kids { // who it is about
			t.add(source{from: "$" + step(k.key) + step(in.key), names: []string{k.key, in.key}, v: &in.v})
		}
		if len(k.kids)+len(k.arrays) > 0 || t.repeats(k.key) {
			continue
		}
		t.add(source{from: "$" + step(k.key), names: own, v: &k.v, key: keyName.MatchString(snake(k.key)) || kindKey.MatchString(k.key)})
	}
}

// repeats reports a member that says what the topic says. The value does so only by chance: relay/1 with 1. An error may be empty so far.
func (t *table) repeats(key string) bool {
	return !oneValue.MatchString(key) && !errorName.MatchString(snake(key)) && !slices.ContainsFunc(t.samples, func(s sample) bool {
		return slices.ContainsFunc(s.docs, func(d decode.Value) bool {
			text := part{Value: &d}.member(key)
			return text != "" && !slices.Contains(strings.Split(s.Topic, "/"), text)
		})
	})
}

// namedValues makes rows with a name and a value of very many topics.
func (a *drafter) namedValues(set []*group, levels []level) (out []*table) {
	stream := a.streamName(levels, set[0])
	rest := level{variable: true, rest: true, name: "#"}
	for _, g := range set[:min(len(set), maxDistinct)] {
		rest.names = append(rest.names, pattern(g.levels[len(levels):]))
	}
	levels = append(slices.Clone(levels), rest)
	forms := map[bool]*table{} // by whether the message is the value
	for _, g := range set {
		for _, s := range g.samples {
			bare := len(s.docs) > 0 && s.docs[0].Kind < decode.Array
			t := forms[bare]
			if t == nil {
				t = &table{group: &group{levels: levels, form: g.form, dialect: g.dialect}, stream: stream}
				forms[bare] = t
				out = append(out, t)
			}
			t.samples = append(t.samples, s)
		}
	}
	for _, t := range out {
		t.shared = len(out) > 1
		if t.shared {
			t.form.format = "json"
		}
		t.values([]string{"value"})
	}
	a.finish(out)
	return out
}
