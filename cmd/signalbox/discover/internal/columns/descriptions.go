package columns

import (
	"cmp"
	"maps"
	"slices"
	"strings"
	"unicode/utf8"

	"signalbox/cmd/signalbox/discover/internal/catalog"
	"signalbox/cmd/signalbox/discover/internal/flatten"
	"signalbox/cmd/signalbox/discover/internal/model"
	"signalbox/cmd/signalbox/discover/internal/payload"
	"signalbox/cmd/signalbox/discover/internal/prose"
	"signalbox/cmd/signalbox/discover/internal/vocab"
)

// Home Assistant discovery messages describe each value: its topic, field, name, unit and device name. Homie and
// Wiren Board publish the unit of a topic on a subtopic.

// commonDescription returns the parts of a value's description on which all devices of a draft agree.
func (dr *drafter) commonDescription(t *model.Draft, path string) (e catalog.Description) {
	first := true
	for _, s := range t.Samples[:min(len(t.Samples), payload.MaxDistinct)] {
		list := dr.Described[catalog.BirthOf(s.Topic)]
		i := slices.IndexFunc(list, func(x catalog.Description) bool { return x.Path == path })
		// Prefer the description of the value itself to those of values derived from it.
		i = max(i, slices.IndexFunc(list, func(x catalog.Description) bool {
			direct := x.Formula == "" && x.Plus == 0 && x.Divide >= 0
			return x.Path == path && direct
		}))

		switch {
		case i < 0:
		case first:
			e = list[i]
			first = false
		default:
			if e.Divide != list[i].Divide {
				e.Divide = 0
				e.Plus = 0
				e.Unlike = s.Topic
			}
			if e.Plus != list[i].Plus {
				e.Plus = 0
				e.Unlike = s.Topic
			}
			if e.Name != list[i].Name {
				e.Name = ""
			}
			if e.Class != list[i].Class {
				e.Class = ""
			}
			if e.Unit != list[i].Unit {
				if e.Unit != "" && list[i].Unit != "" {
					e.Unlike = s.Topic
				}
				e.Unit = ""
			}
		}
	}

	twice := len(t.Samples) > 0 &&
		slices.ContainsFunc(dr.Described[catalog.BirthOf(t.Samples[0].Topic)], func(x catalog.Description) bool {
			return x.Path != path && x.Class == e.Class
		})
	// The class names a value only if no other value has it: tx and rx are both a data_size.
	if !twice {
		e.Name = cmp.Or(e.Name, e.Class)
	}
	return e
}

// belongToOneDevice reports topics that belong to one device, according to the user or to descriptions of most of them.
func (dr *drafter) belongToOneDevice(list []*model.Group) bool {
	var names []string
	for _, g := range list {
		if e := dr.Described[g.Samples[0].Topic]; len(e) > 0 && e[0].Device != "" {
			names = append(names, e[0].Device)
		}
	}
	return (len(names)*2 > len(list) && len(slices.Compact(names)) == 1) ||
		!slices.ContainsFunc(list, func(g *model.Group) bool { return !g.Levels[len(g.Levels)-1].UserSet })
}

// deviceNames maps the IDs at a topic level to their display names, or returns nil unless they are one-to-one.
func (dr *drafter) deviceNames(t *model.Draft, at int) map[string]string {
	out := map[string]string{}
	ids := map[string]string{}
	for _, s := range t.Samples {
		parts := strings.Split(s.Topic, "/")
		for _, e := range dr.Described[s.Topic] {
			id, name := parts[at], prose.Clean(e.Device, 100)
			if name == "" || !utf8.ValidString(id) || t.Levels[at].Name == "domain" {
				continue
			}

			nameTaken := ids[name] != "" && ids[name] != id
			if have, ok := out[id]; (ok && have != name) || nameTaken {
				return nil
			}
			out[id] = name
			ids[name] = id
		}
	}

	if !slices.ContainsFunc(t.Levels[at].Names, func(id string) bool {
		return out[id] != "" && vocab.Snake(out[id]) != vocab.Snake(id)
	}) {
		return nil
	}
	return out
}

// shareNames gives a device the same display name in all mappings, including those of topics without a description.
func shareNames(list []*model.Draft) {
	all := map[string]map[string]string{} // display names by ID, indexed by the topic filter up to the ID's level
	each := func(do func(c *model.Column, place string)) {
		for _, t := range list {
			for i, l := range t.Levels {
				if at := slices.IndexFunc(t.Columns, func(c model.Column) bool {
					return c.From == "{"+l.Name+"}"
				}); at >= 0 && l.Variable && !l.Rest {
					do(&t.Columns[at], model.TopicFilter(t.Levels[:i+1]))
				}
			}
		}
	}

	each(func(c *model.Column, place string) {
		for id, name := range c.Names {
			if all[place] == nil {
				all[place] = map[string]string{}
			}
			if all[place][id] == "" && !slices.Contains(slices.Collect(maps.Values(all[place])), name) {
				all[place][id] = name
			}
		}
	})

	each(func(c *model.Column, place string) {
		c.Names = nil
		if slices.ContainsFunc(c.Stats.Distinct, func(id string) bool { return all[place][id] != "" }) {
			c.Names = all[place]
		}
	})
}

// nameSources applies the names and units that devices describe. A meaningful field name is kept.
func (dr *drafter) nameSources(t *model.Draft) {
	for i := range t.Sources {
		s := &t.Sources[i]
		if len(dr.Described) == 0 {
			continue
		}

		e := dr.commonDescription(t, s.From)
		if e.Formula != "" {
			dr.Note(model.ScaleUnknown, t.Stream, "topic `%s`: the device asks Home Assistant to convert field `%s` "+
				"with the template `%s`. Signalbox cannot apply all of that template, so its values may differ from "+
				"those in Home Assistant. If they do, add the conversion to the tables in pipeline.sql",
				prose.Clean(model.TopicPattern(t.Levels), 50),
				prose.Clean(s.From, 60), prose.Clean(e.Formula, 160))
		}

		if name := vocab.Snake(s.LeafName()); e.Divide == 1 &&
			(vocab.PartNumber.MatchString(name) || vocab.IDWord.MatchString(name)) {
			// An offset on an ID only makes it count from 1 for display, so ignore it.
			e.Divide = 0
			e.Plus = 0
		}
		s.Unit = e.Unit
		s.Divide = e.Divide
		s.Plus = e.Plus

		if e.Unlike != "" {
			dr.Note(model.ScaleUnknown, t.Stream, "topic `%s`: devices declare different units or scales for field "+
				"`%s`, so one column mixes them. To convert the values of topic `%s`, give it its own mapping in "+
				"edge.yaml, with a divisor (`divide`) on that column", prose.Clean(model.TopicPattern(t.Levels),
				50), prose.Clean(s.From, 60),
				prose.Clean(e.Unlike, 80))
		}

		// Use the described name if the field's own is meaningless. A negative divisor also changes the meaning: a
		// distance becomes a fill level.
		if last := len(s.Names) - 1; e.Name != "" && (!catalog.Wordy.MatchString(s.Names[last]) || e.Divide < 0) {
			s.Names = append(slices.Clone(s.Names[:last]), e.Name)
		}
	}
}

// labelIDs labels rows that have only an ID and a value with the names that another list has for these IDs.
func labelIDs(list []*model.Draft) {
	for _, t := range list {
		has := func(from string) int {
			return slices.IndexFunc(t.Columns, func(c model.Column) bool { return c.From == from })
		}
		id := has("@.id")
		bareID := id >= 0 && t.Columns[id].Type == "STRING" && t.Columns[id].Names == nil
		if !bareID || has("@.name") >= 0 ||
			!slices.ContainsFunc(t.Columns, func(c model.Column) bool { return vocab.GenericValue.MatchString(c.Name) }) {
			continue
		}

		for _, o := range list {
			if names := namesByID(o); names != nil &&
				!slices.ContainsFunc(t.Columns[id].Stats.Distinct, func(id string) bool { return names[id] == "" }) {
				t.Columns[id].Names = names
			}
		}
	}
}

// namesByID maps the IDs of rows to their names, appending the ID to a shared name. It returns nil if an ID has no
// name or several.
func namesByID(t *model.Draft) map[string]string {
	at := slices.IndexFunc(t.Sources, func(s model.Candidate) bool { return s.From == "@.id" && s.Owner != nil })
	if at < 0 {
		return nil
	}

	names := map[string]string{}
	ids := map[string]int{}
	for _, o := range t.Sources[at].Owner.Objects {
		id := flatten.FieldText(o, "id")
		name := prose.Clean(flatten.FieldText(o, "name"), 100)
		switch have := names[id]; {
		case name == "", have != "" && have != name:
			return nil
		case len(names) > payload.MaxDistinct, !utf8.ValidString(id):
			return nil
		case have == "":
			names[id] = name
			ids[name]++
		}
	}

	for id, name := range names {
		if ids[name] > 1 {
			names[id] += " " + id
		}
	}
	return names
}
