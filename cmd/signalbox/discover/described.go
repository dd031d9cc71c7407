package discover

import (
	"cmp"
	"maps"
	"slices"
	"strings"
	"unicode/utf8"

	"signalbox/edge/decode"
	"signalbox/edge/recording"
)

// Home Assistant discovery: many programs and devices publish, for each of their values, on which topic and in which member of the
// message it is, with its name, its unit and the name of the device. Homie and Wiren Board say the unit of a topic below it.

// entity is a described value.
type entity struct {
	path                      string // in the message, "$" = it is the message
	name, class, unit, device string
	divide                    float64 // the number by this is the value, 0 = it is the value
	plus                      float64 // and this is added
	formula                   string  // a template that does more than these two
	unlike                    string  // a topic whose device has another unit or scale than one before it
	known                     bool    // the last level of the topic is a value of the device, not a device
}

// Keys may be abbreviated.
var shortKeys = map[string]string{"stat_t": "state_topic", "val_tpl": "value_template", "unit_of_meas": "unit_of_measurement", "dev_cla": "device_class", "dev": "device", "cmps": "components"}

// template finds the member that a value_template shows: {{ value_json.power | round(1) }}.
var (
	template = lazy(`value_json((?:\.\w+|\[\s*(?:'[^']+'|"[^"]+"|\d+)\s*\])+)`)
	wordy    = lazy(`\pL{3}`) // a name that says something, unlike t1
)

// unitBelow are topics that have the unit of the one above them.
var unitBelow = lazy(`^(.+)/(\$unit|meta/units)$`)

// Describes reports a topic on which a device may describe its values.
func Describes(topic string) bool {
	return strings.HasSuffix(topic, "/config") || strings.HasSuffix(topic, "/$description") || unitBelow.MatchString(topic)
}

// describe collects what the messages say about other messages, by topic.
func describe(messages []recording.Message) map[string][]entity {
	out := map[string][]entity{}
	for i := range messages {
		m := &messages[i]
		if of := unitBelow.FindStringSubmatch(m.Topic); of != nil && len(m.Payload) > 0 {
			out[of[1]] = append(out[of[1]], entity{path: "$", unit: clean(string(m.Payload), 30)})
			continue
		}
		if !Describes(m.Topic) || len(m.Payload) == 0 || m.Payload[0] != '{' {
			continue
		}
		docs, err := decode.Look("json", "", "", false, m.Payload)
		if err != nil || len(docs) != 1 {
			continue
		}
		all := members(&docs[0])
		if device, ok := strings.CutSuffix(m.Topic, "$description"); ok {
			addProperties(out, device, all["nodes"])
			continue
		}
		parts := []decode.Value{docs[0]}
		if c := all["components"]; c.Kind == decode.Object {
			parts = c.Members
		}
		for j := range parts {
			addEntity(out, all, members(&parts[j]))
		}
	}
	siblings := map[string]int{} // topics of a device that differ in the last level
	for topic, list := range out {
		siblings[topic[:strings.LastIndexByte(topic, '/')+1]+"\x00"+list[0].device]++
	}
	for topic, list := range out {
		at := strings.LastIndexByte(topic, '/') + 1
		list[0].known = siblings[topic[:at]+"\x00"+list[0].device] > 1 && (!wordy.MatchString(topic[at:]) || list[0].device != "" && list[0].path == "$")
	}
	for _, m := range messages {
		addBirth(out, m)
	}
	return out
}

func members(v *decode.Value) map[string]decode.Value {
	out := map[string]decode.Value{}
	for _, m := range v.Members {
		out[cmp.Or(shortKeys[m.Key], m.Key)] = m
	}
	return out
}

// addProperties adds the units that a device of Homie 5 describes.
func addProperties(out map[string][]entity, device string, nodes decode.Value) {
	for _, node := range nodes.Members {
		for _, p := range members(&node)["properties"].Members {
			topic := device + node.Key + "/" + p.Key
			out[topic] = append(out[topic], entity{path: "$", unit: clean(members(&p)["unit"].Text, 30)})
		}
	}
}

// addEntity adds a part of a configuration; what it does not say stands in the whole.
func addEntity(out map[string][]entity, whole, part map[string]decode.Value) {
	say := func(key string) string { return cmp.Or(part[key].Text, whole[key].Text) }
	topic := say("state_topic")
	if base := whole["~"].Text; base != "" {
		topic = strings.Replace(topic, "~", base, 1)
	}
	if topic == "" {
		return
	}
	device := whole["device"]
	e := entity{path: "$", name: part["name"].Text, class: part["device_class"].Text, unit: part["unit_of_measurement"].Text, device: members(&device)["name"].Text}
	e.name = strings.TrimSpace(strings.TrimPrefix(e.name, e.device))
	if t := shownMember(part["value_template"].Text); t != nil {
		for _, key := range strings.FieldsFunc(t[1], func(r rune) bool { return strings.ContainsRune(".[]'\" ", r) }) {
			e.path += step(key)
		}
	}
	var followed bool
	if e.divide, e.plus, followed = calculationOf(part["value_template"].Text); !followed {
		if e.formula = part["value_template"].Text; e.divide == 0 {
			e.unit = "" // it is that of the result
		}
	}
	out[topic] = append(out[topic], e)
}

// described returns what is known about a value of a table: what all its devices agree on.
func (a *drafter) describedAs(t *table, path string) (e entity) {
	first := true
	for _, s := range t.samples[:min(len(t.samples), maxDistinct)] {
		list := a.described[birthOf(s.Topic)]
		i := slices.IndexFunc(list, func(x entity) bool { return x.path == path })
		i = max(i, slices.IndexFunc(list, func(x entity) bool { return x.path == path && x.formula == "" && x.plus == 0 && x.divide >= 0 })) // before what is derived from it
		switch {
		case i < 0:
		case first:
			e, first = list[i], false
		default:
			if e.divide != list[i].divide {
				e.divide, e.plus, e.unlike = 0, 0, s.Topic
			}
			if e.plus != list[i].plus {
				e.plus, e.unlike = 0, s.Topic
			}
			if e.name != list[i].name {
				e.name = ""
			}
			if e.class != list[i].class {
				e.class = ""
			}
			if e.unit != list[i].unit {
				if e.unit != "" && list[i].unit != "" {
					e.unlike = s.Topic
				}
				e.unit = ""
			}
		}
	}
	twice := len(t.samples) > 0 && slices.ContainsFunc(a.described[birthOf(t.samples[0].Topic)], func(x entity) bool { return x.path != path && x.class == e.class })
	if !twice { // else it would not say which is which: tx and rx are both a data_size
		e.name = cmp.Or(e.name, e.class)
	}
	return e
}

// ofOneDevice reports topics most of which are described, and all these as values of the same device; or of which a person has said so.
func (a *drafter) ofOneDevice(list []*group) bool {
	var names []string
	for _, g := range list {
		if e := a.described[g.samples[0].Topic]; len(e) > 0 && e[0].device != "" {
			names = append(names, e[0].device)
		}
	}
	return len(names)*2 > len(list) && len(slices.Compact(names)) == 1 || !slices.ContainsFunc(list, func(g *group) bool { return !g.levels[len(g.levels)-1].said })
}

// deviceNames returns how people call the devices at a level of the topic, when each has one name and its own.
func (a *drafter) deviceNames(t *table, at int) map[string]string {
	out, ids := map[string]string{}, map[string]string{}
	for _, s := range t.samples {
		parts := strings.Split(s.Topic, "/")
		for _, e := range a.described[s.Topic] {
			id, name := parts[at], clean(e.device, 100)
			if name == "" || !utf8.ValidString(id) || t.levels[at].name == "domain" {
				continue
			}
			if have, ok := out[id]; ok && have != name || ids[name] != "" && ids[name] != id {
				return nil
			}
			out[id], ids[name] = name, id
		}
	}
	if !slices.ContainsFunc(t.levels[at].names, func(id string) bool { return out[id] != "" && snake(out[id]) != snake(id) }) {
		return nil
	}
	return out
}

// shareNames gives a device the same name in all mappings, also in those of topics that nothing describes.
func shareNames(list []*table) {
	all := map[string]map[string]string{} // by the topic up to the level
	each := func(do func(c *col, place string)) {
		for _, t := range list {
			for i, l := range t.levels {
				if at := slices.IndexFunc(t.columns, func(c col) bool { return c.From == "{"+l.name+"}" }); at >= 0 && l.variable && !l.rest {
					do(&t.columns[at], filter(t.levels[:i+1]))
				}
			}
		}
	}
	each(func(c *col, place string) {
		for id, name := range c.Names {
			if all[place] == nil {
				all[place] = map[string]string{}
			}
			if all[place][id] == "" && !slices.Contains(slices.Collect(maps.Values(all[place])), name) {
				all[place][id] = name
			}
		}
	})
	each(func(c *col, place string) {
		if c.Names = nil; slices.ContainsFunc(c.v.distinct, func(id string) bool { return all[place][id] != "" }) {
			c.Names = all[place]
		}
	})
}

// nameSources gives values the names and units that the devices describe. A name that says something stays.
func (a *drafter) nameSources(t *table) {
	for i := range t.sources {
		s := &t.sources[i]
		if len(a.described) == 0 {
			continue
		}
		e := a.describedAs(t, s.from)
		if e.formula != "" {
			a.note(ScaleUnknown, t.stream, "%s: Home Assistant shows %s as %s. No mapping can do all of that. Compare the numbers, and calculate the rest in SQL", clean(pattern(t.levels), 50), clean(s.from, 60), clean(e.formula, 160))
		}
		if name := snake(s.called()); e.divide == 1 && (partNumber.MatchString(name) || idWord.MatchString(name)) { // a key that people count from 1
			e.divide, e.plus = 0, 0
		}
		if s.unit, s.divide, s.plus = e.unit, e.divide, e.plus; e.unlike != "" {
			a.note(ScaleUnknown, t.stream, "%s: the devices describe %s with different units or scales, so their numbers cannot be compared. Give those that are like %s a mapping of their own in edge.yaml, with divide", clean(pattern(t.levels), 50), clean(s.from, 60), clean(e.unlike, 80))
		}
		if last := len(s.names) - 1; e.name != "" && (!wordy.MatchString(s.names[last]) || e.divide < 0) { // a distance becomes a level
			s.names = append(slices.Clone(s.names[:last]), e.name)
		}
	}
}

// nameNumbers gives the rows of a list that have only an id and a value the names that another list has for these ids.
func nameNumbers(list []*table) {
	for _, t := range list {
		has := func(from string) int { return slices.IndexFunc(t.columns, func(c col) bool { return c.From == from }) }
		id := has("@.id")
		if id < 0 || has("@.name") >= 0 || t.columns[id].Type != "STRING" || t.columns[id].Names != nil || !slices.ContainsFunc(t.columns, func(c col) bool { return oneValue.MatchString(c.Name) }) {
			continue
		}
		for _, o := range list {
			if names := o.namesByID(); names != nil && !slices.ContainsFunc(t.columns[id].v.distinct, func(id string) bool { return names[id] == "" }) {
				t.columns[id].Names = names
			}
		}
	}
}

// namesByID is what rows call their ids, with the id behind a name that several have. nil = they have no names, or an id has several.
func (t *table) namesByID() map[string]string {
	at := slices.IndexFunc(t.sources, func(s source) bool { return s.from == "@.id" && s.owner != nil })
	if at < 0 {
		return nil
	}
	names, ids := map[string]string{}, map[string]int{}
	for _, o := range t.sources[at].owner.objects {
		id, name := o.member("id"), clean(o.member("name"), 100)
		switch have := names[id]; {
		case name == "", have != "" && have != name, len(names) > maxDistinct, !utf8.ValidString(id):
			return nil
		case have == "":
			names[id], ids[name] = name, ids[name]+1
		}
	}
	for id, name := range names {
		if ids[name] > 1 {
			names[id] += " " + id
		}
	}
	return names
}
