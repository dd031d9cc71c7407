package columns

import (
	"slices"
	"strings"

	"signalbox/cmd/signalbox/discover/internal/flatten"
	"signalbox/cmd/signalbox/discover/internal/model"
	"signalbox/cmd/signalbox/discover/internal/payload"
	"signalbox/cmd/signalbox/discover/internal/vocab"
	"signalbox/edge/decode"
)

// draftsOfSingleValues drafts topics with one value each. The topics of a device form one stream, with a column each.
func (dr *drafter) draftsOfSingleValues(list []*model.Group) (out []*model.Draft) {
	sets := map[string][]*model.Group{}
	var names []string
	hasNamedChild := map[string]bool{} // topics that have a subtopic with a meaningful name
	for _, g := range list {
		last := len(g.Levels) - 1
		parent := model.TopicPattern(g.Levels[:last])
		hasNamedChild[parent] = hasNamedChild[parent] || !isValueOrUnit(g.Levels[last])
	}

	for _, g := range list {
		last := len(g.Levels) - 1
		g.Lone = last > 1 && isValueOrUnit(g.Levels[last]) && !hasNamedChild[model.TopicPattern(g.Levels[:last])]
	}

	var short []string
	for _, g := range list {
		if len(g.Levels) == 1 && !g.Levels[0].Variable {
			short = append(short, vocab.Snake(g.Levels[0].Text))
		}
	}
	_, covered := vocab.InterchangeableWords(short[:min(len(short), vocab.MaxColumns)])
	inNames := mostlyCompound(covered, len(short))

	for _, g := range list {
		key := model.TopicPattern(deviceLevels(g))
		// The device is part of a name with only one level, as in site.cellar.temperature.
		if len(g.Levels) == 1 && !g.Levels[0].Variable && inNames {
			key = ""
		}
		// A product may publish on several branches of the topic tree.
		if g.Profile != nil {
			key = g.Profile.Name
			for _, l := range g.Levels[:g.DeviceDepth()] {
				if l.Variable {
					key += " " + l.Name
				}
			}
			if n := g.DeviceDepth(); n > 2 && namesPartType(g.Levels[n-2], g.Levels[n-1]) {
				key += " " + g.Levels[n-2].Text
			}
		}

		if sets[key] == nil {
			names = append(names, key)
		}
		sets[key] = append(sets[key], g)
	}

	// The largest set gets the short stream name.
	slices.SortStableFunc(names, func(x, y string) int { return len(sets[y]) - len(sets[x]) })
	for _, key := range names {
		set := sets[key]
		levels := set[0].Levels[:set[0].DeviceDepth()]
		switch same := func(g *model.Group) bool {
			return model.TopicPattern(g.Levels[:g.DeviceDepth()]) == model.TopicPattern(levels)
		}; {
		case slices.ContainsFunc(set, func(g *model.Group) bool { return !same(g) }):
			levels = deviceLevels(set[0])
		case len(set) == 1 && set[0].Profile != nil:
			levels = set[0].Levels
		}

		var drafts []*model.Draft
		shortest := slices.MinFunc(set, func(x, y *model.Group) int { return x.DeviceDepth() - y.DeviceDepth() })
		for _, g := range set {
			t := &model.Draft{Group: g}
			n := g.DeviceDepth()
			if key == "" && inNames {
				n = 0
				levels = nil
			}
			if g.Profile != nil && !g.Levels[n-1].Variable &&
				model.CommonLevels(g.Levels, shortest.Levels) >= shortest.DeviceDepth() {
				n = shortest.DeviceDepth() // as for site/grid/power beside site/homePower
			}
			atProfileDepth := g.Profile != nil && n > 1 && n == g.DeviceDepth()
			endsWithQuantity := atProfileDepth && !g.Levels[n-1].Variable && vocab.NamesQuantity(g.Levels[n-1].Text)
			if endsWithQuantity && model.TopicPattern(g.Levels[:n]) != model.TopicPattern(levels) {
				n-- // keep the quantity in the name, as for consumption/gas/delivered
			}

			addTopicValue(t, g.Levels[n:], g.Levels[:n])
			drafts = append(drafts, t)
		}

		var devices []*model.Draft
		others := drafts
		if !dr.belongToOneDevice(set) {
			devices, others = splitDevicesInNames(drafts)
		}
		tooManyColumns := len(devices) == 0 && len(set) > model.MaxProperties && !areDistinctMeasurements(set)
		if tooManyColumns && levels != nil {
			out = append(out, dr.nameValueDrafts(set, levels)...)
			continue
		}

		for _, drafts := range [][]*model.Draft{devices, others} {
			if len(drafts) == 0 {
				continue
			}
			stream := dr.streamName(levels, set[0])
			for _, t := range drafts {
				t.Stream = stream
			}
			dr.buildColumns(drafts)
			out = append(out, drafts...)
		}
	}
	return out
}

// namesPartType reports whether the fixed level l says what the next level identifies: zone 1 is not partition 1.
func namesPartType(l, next model.Level) bool {
	ofChannels := next.Name == "channel" && vocab.Plural.MatchString(l.Text)
	ofPlant := next.Variable && !l.Known && vocab.AnyPlantTerm.MatchString(l.Text)
	return !l.Variable && (ofChannels || ofPlant)
}

// areDistinctMeasurements reports topics that get a column each despite their number, because they name different
// measurements. An inverter may have a hundred.
func areDistinctMeasurements(set []*model.Group) bool {
	var names []string
	for _, g := range set {
		names = append(names, model.TopicPattern(g.Levels[g.DeviceDepth():]))
	}
	return len(set) <= vocab.MaxColumns && vocab.QuantitiesIn(names) > 2 && !vocab.HaveDevices(names)
}

// deviceLevels returns the levels of a topic that name a device. It omits a quantity that comes before the device, so
// temperature/{room} and humidity/{room} have the same result.
func deviceLevels(g *model.Group) []model.Level {
	levels := slices.Clone(g.Levels[:g.DeviceDepth()])
	rest := g.Levels[len(levels):]
	quantityFirst := len(rest) == 1 && vocab.NeutralLevel.MatchString(rest[0].Text) &&
		slices.ContainsFunc(levels, model.Level.NamesQuantity)
	if len(rest) > 0 && !quantityFirst {
		return levels
	}
	return slices.DeleteFunc(levels, namesKind)
}

// namesKind reports a fixed level that names the kind of value or message.
func namesKind(l model.Level) bool {
	if l.Variable {
		return false
	}
	return l.Quantity || (vocab.IsKnownWord(l.Text) && !vocab.NeutralLevel.MatchString(l.Text))
}

// isValueOrUnit reports a level that can follow any measurement: its value or its unit.
func isValueOrUnit(l model.Level) bool {
	return vocab.NeutralLevel.MatchString(l.Text) || l.Text == "unit"
}

// addTopicValue adds the value of a topic, and any other fields of its messages, as sources that are named after the
// topic. device holds the levels that name the device, and rest those after them.
func addTopicValue(t *model.Draft, rest, device []model.Level) {
	var names []string
	for _, l := range rest {
		names = append(names, withoutDevice(t, l.Text, device))
	}

	droppable := func(name string) bool { return t.Lone || (!vocab.StateWord.MatchString(name) && name != "raw") }
	if last := len(names) - 1; last > 0 && vocab.NeutralLevel.MatchString(names[last]) && droppable(names[last]) {
		// After a vague level, the last level is the better name, as for OUT/STATE beside OUT/STATUS.
		if vocab.VagueLevel.MatchString(names[last-1]) && !vocab.CoreQuantity.MatchString(names[last-1]) {
			names[last-1] = names[last]
		}
		names = names[:last]
	}

	// Drop generic leading levels, but not before a quantity: sensor/temperature may exist beside temperature.
	for len(names) > 1 && vocab.NeutralLevel.MatchString(names[0]) && !vocab.CoreQuantity.MatchString(names[1]) {
		names = names[1:]
	}

	namesValue := namesKind
	switch {
	case len(names) == 0:
		names = []string{"value"}
	case len(names) == 1 && vocab.NeutralLevel.MatchString(names[0]): // as in temperature/{room}/state
		namesValue = model.Level.NamesQuantity
	default:
		device = nil
	}
	for _, l := range device {
		if namesValue(l) {
			names = []string{l.Text}
		}
	}

	isStatus := len(rest) > 0 && rest[len(rest)-1].Text == "status"
	if isStatus && vocab.CoreQuantity.MatchString(names[len(names)-1]) && payload.FieldOf(t.Samples).Stats.Words > 0 {
		names = append(names, "status") // the sensor's status, not its reading
	}
	addValues(t, names)
}

// withoutDevice strips the name of the topic's only device from a level, as in attic/sensor/attic_temperature.
func withoutDevice(t *model.Draft, name string, device []model.Level) string {
	for i, d := range device {
		who := strings.Split(t.Samples[0].Topic, "/")[i] + "_"
		other := func(s payload.Sample) bool { return strings.Split(s.Topic, "/")[i]+"_" != who }

		if !d.Variable || len(name) <= len(who) {
			continue
		}
		prefixed := (strings.HasPrefix(name, who[:len(who)-1]) && strings.ContainsAny(name[len(who)-1:len(who)], "_:-")) ||
			strings.HasPrefix(name, strings.ReplaceAll(who, "-", "_"))
		if prefixed && !slices.ContainsFunc(t.Samples, other) {
			return name[len(who):]
		}
	}
	return name
}

// addValues adds the sources of single-value messages: the value, and any fields that accompany it.
func addValues(t *model.Draft, names []string) {
	root := payload.FieldOf(t.Samples)
	if root.Stats.Count > 0 {
		last := names[len(names)-1]
		root.Stats.CommaAmbiguous = !vocab.IsKnownWord(last) || vocab.VagueLevel.MatchString(last)
		flatten.Add(t, model.Candidate{From: "$", Names: names, Stats: &root.Stats})
	}

	if len(root.Arrays) > 0 {
		flatten.AddPositions(t, root, "$", names, len(root.Arrays[0].Members))
	}

	for _, k := range root.Children {
		own := slices.Clone(names)
		if !vocab.GenericValue.MatchString(k.Key) && !strings.EqualFold(k.Key, names[len(names)-1]) {
			own = append(own, k.Key)
		}

		// If the field holds a list, read the fields of its first element.
		if len(k.Arrays) > 0 {
			for _, in := range payload.MergeFields(k.Key, k.Arrays, nil).Children {
				flatten.Add(t,
					model.Candidate{From: "$" + payload.PathStep(k.Key) + "[0]" + payload.PathStep(in.Key),
						Names: append(slices.Clone(own), in.Key), Stats: &in.Stats})
			}
		}
		// A nested object holds metadata about the sender.
		for _, in := range k.Children {
			flatten.Add(t,
				model.Candidate{From: "$" + payload.PathStep(k.Key) + payload.PathStep(in.Key),
					Names: []string{k.Key, in.Key}, Stats: &in.Stats})
		}

		if len(k.Children)+len(k.Arrays) > 0 || repeatsTopic(t, k.Key) {
			continue
		}
		flatten.Add(t,
			model.Candidate{From: "$" + payload.PathStep(k.Key), Names: own, Stats: &k.Stats,
				Key: vocab.KeyName.MatchString(vocab.Snake(k.Key)) || vocab.KindKey.MatchString(k.Key)})
	}
}

// repeatsTopic reports a field that duplicates a topic level. The value is exempt, as it matches only by chance (1 on
// relay/1), and so is an error field, which may be empty so far.
func repeatsTopic(t *model.Draft, key string) bool {
	return !vocab.GenericValue.MatchString(key) && !vocab.ErrorName.MatchString(vocab.Snake(key)) &&
		!slices.ContainsFunc(t.Samples, func(s payload.Sample) bool {
			return slices.ContainsFunc(s.Docs, func(d decode.Value) bool {
				text := flatten.FieldText(payload.Container{Value: &d}, key)
				return text != "" && !slices.Contains(strings.Split(s.Topic, "/"), text)
			})
		})
}

// nameValueDrafts drafts rows of a name and a value, for topics that are too many to get a column each.
func (dr *drafter) nameValueDrafts(set []*model.Group, levels []model.Level) (out []*model.Draft) {
	stream := dr.streamName(levels, set[0])
	rest := model.Level{Variable: true, Rest: true, Name: "#"}
	for _, g := range set[:min(len(set), payload.MaxDistinct)] {
		rest.Names = append(rest.Names, model.TopicPattern(g.Levels[len(levels):]))
	}
	levels = append(slices.Clone(levels), rest)

	forms := map[bool]*model.Draft{} // indexed by whether the payload is a bare value
	for _, g := range set {
		for _, s := range g.Samples {
			bare := len(s.Docs) > 0 && s.Docs[0].Kind < decode.Array
			t := forms[bare]
			if t == nil {
				t = &model.Draft{Group: &model.Group{Levels: levels, Format: g.Format, Profile: g.Profile}, Stream: stream}
				forms[bare] = t
				out = append(out, t)
			}
			t.Samples = append(t.Samples, s)
		}
	}

	for _, t := range out {
		t.Shared = len(out) > 1
		if t.Shared {
			t.Format.Name = "json"
		}
		addValues(t, []string{"value"})
	}

	dr.buildColumns(out)
	return out
}
