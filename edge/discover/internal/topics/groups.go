package topics

import (
	"fmt"
	"maps"
	"slices"
	"strings"

	"signalbox/edge/decode"
	"signalbox/edge/discover/internal/catalog"
	"signalbox/edge/discover/internal/model"
	"signalbox/edge/discover/internal/payload"
	"signalbox/edge/discover/internal/prose"
	"signalbox/edge/discover/internal/vocab"
	"signalbox/edge/recording"
)

func (a *grouper) skip(u model.Unread) {
	for i := range a.Unread {
		if a.Unread[i].Topic == u.Topic && a.Unread[i].Why == u.Why {
			a.Unread[i].Messages += u.Messages
			return
		}
	}
	a.Unread = append(a.Unread, u)
}

// buildGroups sorts messages by topic pattern and by how they are written.
func (a *grouper) buildGroups(messages []payload.Sample) (out []*model.Group) {
	root := &Node{}
	a.findNodes(messages)
	ofProduct := map[string]bool{} // by topic: its last level is a value of one
	for _, s := range messages {
		m := s.Message
		levels, d := a.recognise(m.Topic)
		if d != nil && d.Skip != "" {
			a.skip(model.Unread{Topic: d.Pattern, Why: d.Name + ": " + d.Skip, Messages: 1})
			continue
		}
		if s.Format.Unreadable == "empty" {
			a.skip(model.Unread{Topic: m.Topic, Why: "empty: so a kept message is deleted", Messages: 1})
			continue
		}
		if _, seen := ofProduct[m.Topic]; !seen {
			ofProduct[m.Topic] = namesValue(m)
		}
		if e := a.Described[m.Topic]; len(e) > 0 && e[0].Known && !vocab.IsHardID(levels[len(levels)-1].Text) ||
			ofProduct[m.Topic] {
			levels[len(levels)-1].Known = true
		}
		if d == nil {
			withoutSentence(levels, m.Payload)
		}
		n := root
		who := ""
		for _, l := range levels {
			if n = n.child(l); l.Variable {
				who += "/" + strings.Join(l.Names, "")
			} else if who != "" {
				n.below(who)
			}
		}
		n.samples = append(n.samples, s)
	}
	byFilter := map[string]*model.Group{}
	a.branch(root, nil, func(levels []model.Level, n *Node) {
		one := ShapeOf(n.samples)
		nameLevels(levels, one.plain != nil && one.Keys == nil)
		_, d := a.recognise(n.samples[0].Topic)
		for _, g := range a.splitByFormat(&model.Group{Levels: levels, Samples: n.samples, Profile: d}) {
			key := model.TopicFilter(levels) + "\x00" + g.Format.Name + g.Format.Packed + g.Format.Message +
				g.Format.Separator + g.Format.Encoding + fmt.Sprint(g.Shared, g.Format.List)
			if have := byFilter[key]; have != nil { // names in one place that look different
				have.Samples = append(have.Samples, g.Samples...)
				for i := range have.Levels {
					have.Levels[i].Names = append(have.Levels[i].Names, levels[i].Names...)
				}
				continue
			}
			byFilter[key] = g
			out = append(out, g)
		}
	})
	return withSlashes(ownTopics(out))
}

// withSlashes puts groups together whose messages are the same, while their topics have different numbers of levels:
// people write slashes into names, too.
func withSlashes(list []*model.Group) (out []*model.Group) {
	for _, g := range list {
		i := slices.IndexFunc(out, func(o *model.Group) bool { return sameBut(o, g) })
		if i < 0 {
			out = append(out, g)
			continue
		}
		o, from := out[i], model.CommonLevels(out[i].Levels, g.Levels)
		all := *o
		all.Samples = slices.Concat(o.Samples, g.Samples)
		all.Levels = append(slices.Clone(o.Levels[:from]), model.Level{Variable: true, Rest: true, Name: "#"})
		for _, s := range all.Samples {
			addNames(&all.Levels[from], strings.SplitN(s.Topic, "/", from+1)[from])
		}
		if all.Where = markerField(&all); all.Where != "" {
			out[i] = &all
		} else {
			out = append(out, g)
		}
	}
	return out
}

// sameBut reports messages that differ in nothing but the number of levels of their topics.
func sameBut(g *model.Group, o *model.Group) bool {
	if len(g.Levels) == len(o.Levels) && !g.Levels[len(g.Levels)-1].Rest || g.Format != o.Format ||
		g.Format.Name != "json" || g.Shared || o.Shared || g.Profile != o.Profile || g.IsSingleValue() ||
		o.IsSingleValue() {
		return false
	}
	if n := model.CommonLevels(g.Levels, o.Levels); n == 0 || n == min(len(g.Levels), len(o.Levels)) { // one would have no name
		return false
	}
	if short := min(len(g.Levels), len(o.Levels)); !g.Levels[short-1].Variable &&
		model.TopicFilter(g.Levels[:short]) == model.TopicFilter(o.Levels[:short]) { // an answer to it: update/accepted
		return false
	}
	keys := ShapeOf(g.Samples).Keys
	share, common := vocab.Similarity(keys, ShapeOf(o.Samples).Keys)
	named := !vocab.IsKnownWord(g.Levels[len(g.Levels)-1].Text) && !vocab.IsKnownWord(o.Levels[len(o.Levels)-1].Text)
	return common > 2 && share >= mostFields ||
		common == 2 && share == 1 && named && !slices.ContainsFunc(slices.Collect(maps.Keys(keys)), func(key string) bool {
			return !vocab.NamesQuantity(key)
		})
}

// markerField is a field that all messages of a group have, the least usual one; "" if there is none.
func markerField(g *model.Group) (where string) {
	for _, k := range payload.FieldOf(g.Samples).Children {
		if k.Count == len(g.Samples) && k.Stats.Nulls == 0 && vocab.PlainKey.MatchString(k.Key) &&
			!vocab.TimeNames.MatchString(vocab.Snake(k.Key)) && !vocab.ValueAttribute.MatchString(k.Key) &&
			len("@."+k.Key) > len(where) {
			where = "@." + k.Key
		}
	}
	return where
}

// splitByFormat parts a group by how its messages are written.
func (a *grouper) splitByFormat(g *model.Group) (out []*model.Group) {
	if slices.ContainsFunc(g.Samples, func(s payload.Sample) bool { return s.Format == model.RawForm }) {
		return a.asBytes(g)
	}
	if fixes := asNMEA(g); fixes != nil {
		a.noteSentences(g)
		return []*model.Group{fixes}
	}
	var text []payload.Sample
	ownTexts := map[payload.Format]bool{}
	if spoken := func(s payload.Sample) bool {
		return s.Format.Name == "pairs" && s.Format.Separator == " "
	}; slices.ContainsFunc(g.Samples, spoken) {
		for i, s := range g.Samples { // what can be read in two ways is read as the others
			if t := s.As("pairs", " "); s.Format.Name != "json" && payload.AreSpoken(t.Docs) {
				g.Samples[i] = t
			}
		}
	}
	if at := slices.IndexFunc(g.Samples, func(s payload.Sample) bool {
		return s.Format.Name == "pairs" && s.Format.Separator != ""
	}); at >= 0 {
		for i, s := range g.Samples { // one pair has no separator
			if separator := g.Samples[at].Format.Separator; s.Format.Name != "json" &&
				vocab.Pair.MatchString(strings.TrimRight(string(s.Payload), separator)) && s.Format.Separator == "" {
				g.Samples[i] = s.As("pairs", separator)
			}
		}
	}
	joinEmptyLists(g)
	for _, f := range Forms(g.Samples) {
		part := *g
		part.Format = f
		part.Samples = slices.Clone(g.Samples)
		part.Samples = slices.DeleteFunc(part.Samples, func(s payload.Sample) bool { return s.Format != f })
		switch {
		case f.Unreadable == model.BinaryWhy:
			a.skip(model.Unread{Topic: model.TopicPattern(g.Levels),
				Why: f.Unreadable + " " + prose.ShellWord(model.TopicPattern(g.Levels)), Messages: len(part.Samples),
				Wanted: true})
		case f.Unreadable != "":
			a.skip(model.Unread{Topic: model.TopicPattern(g.Levels), Why: f.Unreadable, Messages: len(part.Samples),
				Wanted: true})
		case f.Name == "json" || f.Name == "line_protocol":
			out = append(out, &part)
		default:
			ownTexts[f] = true
			text = append(text, part.Samples...)
		}
	}
	if len(text) == 0 {
		return out
	}
	part := *g
	part.Format, part.Samples = text[0].Format, text
	if usual := slices.DeleteFunc(slices.Clone(text), func(s payload.Sample) bool {
		return s.Format != part.Format
	}); part.Format.Name == "pairs" && len(usual)*4 >= len(text)*3 { // beside a greeting at the start
		part.Samples, ownTexts = usual, nil
	}
	word := len(out) > 0 && (out[0].Format.Name != "json" || len(ownTexts) > 1 || !hasSeveralValues(&part))
	if len(ownTexts) > 1 || word ||
		part.Format.Name == "csv" &&
			(part.Format.Separator == " " && part.LineLength() == 0 || model.HaveDecimalComma(texts(&part))) { // now a value, now a sentence with commas
		part.Format = payload.Format{Name: "text", Encoding: text[0].Format.Encoding}
		for i := range part.Samples {
			s := &part.Samples[i]
			s.Format = part.Format
			*s = s.As("text", "")
		}
	}
	if separator := namedBy(part.Samples); part.Format.Name == "text" && len(out) == 0 && separator != "" {
		for i, s := range part.Samples {
			part.Samples[i] = s.As("csv", strings.TrimSuffix(separator, ","))
		}
		part.Format, part.Named = part.Samples[0].Format, true
	}
	if part.Format.Name == "csv" && !part.Format.Header && part.LineLength() == 0 {
		a.leaveShortLines(&part)
	}
	if word { // a word among JSON messages: read as JSON, so that the others are not taken for it
		part.Shared, part.Format.Name = true, "json"
	}
	return append(out, &part)
}

// hasSeveralValues reports strings that are readings, and no greeting: pairs, CSV or lines, with numbers that change.
func hasSeveralValues(g *model.Group) bool {
	first := string(g.Samples[0].Payload)
	several := g.Format.Name != "text" ||
		strings.Contains(strings.TrimSpace(first), "\n") && !strings.ContainsAny(first, "[<=;") // which no fallback gets
	return several && slices.ContainsFunc(texts(g), func(text string) bool {
		return vocab.DigitsOf(text) != vocab.DigitsOf(first)
	})
}

// joinEmptyLists takes an empty list for one of objects, where the other messages have such.
func joinEmptyLists(g *model.Group) {
	objects := slices.ContainsFunc(g.Samples, func(s payload.Sample) bool {
		return s.Format.Name == "json" && !s.Format.List
	})
	for i := range g.Samples {
		if s := &g.Samples[i]; objects && s.Format.List && len(s.Docs) == 1 && len(s.Docs[0].Members) == 0 {
			s.Format.List = false
		}
	}
}

// strings are the messages of a group.
func texts(g *model.Group) (out []string) {
	for _, s := range g.Samples {
		out = append(out, string(s.Payload))
	}
	return out
}

// Forms returns how the messages of a topic are written, the most frequent first.
func Forms(list []payload.Sample) (out []payload.Format) {
	n := map[payload.Format]int{}
	for i := range list {
		if n[list[i].Format]++; n[list[i].Format] == 1 {
			out = append(out, list[i].Format)
		}
	}
	slices.SortStableFunc(out, func(a, b payload.Format) int {
		if n[a] != n[b] {
			return n[b] - n[a]
		}
		return strings.Compare(a.Name+a.Separator+a.Encoding+a.Message+a.Unreadable,
			b.Name+b.Separator+b.Encoding+b.Message+b.Unreadable)
	})
	return out
}

// namesValue reports a message whose topic ends in what a product calls one of its values: that level is no device.
func namesValue(m *recording.Message) bool {
	last := m.Topic[strings.LastIndexByte(m.Topic, '/')+1:]
	return slices.ContainsFunc(catalog.Profiles(), func(p catalog.Profile) bool {
		f := p.ValueProfile(last)
		return f != nil && f.Field != ".*" && p.Matches(m)
	})
}

// ownTopics parts messages of several types that would share a pattern. Protobuf does not say its type: each would be
// read as the other, too.
func ownTopics(list []*model.Group) (out []*model.Group) {
	for _, g := range list {
		others := slices.DeleteFunc(slices.Clone(list), func(o *model.Group) bool {
			return g.Format.Message == "" || o.Format.Message == "" || o.Format.Message == g.Format.Message ||
				model.TopicFilter(o.Levels) != model.TopicFilter(g.Levels)
		})
		if len(others) == 0 {
			out = append(out, g)
			continue
		}
		of := map[string]*model.Group{}
		for _, s := range g.Samples { // one by one, its names become fixed levels
			levels, parts := slices.Clone(g.Levels), strings.Split(s.Topic, "/")
			for i := 0; i < len(levels) && !levels[i].Rest && slices.ContainsFunc(others, func(o *model.Group) bool {
				return sendsOn(o, levels)
			}); i++ {
				levels[i] = model.Level{Text: parts[i]}
			}
			if of[model.TopicFilter(levels)] == nil {
				of[model.TopicFilter(levels)] = &model.Group{Levels: levels, Format: g.Format}
				out = append(out, of[model.TopicFilter(levels)])
			}
			of[model.TopicFilter(levels)].Samples = append(of[model.TopicFilter(levels)].Samples, s)
		}
	}
	return out
}

func sendsOn(g *model.Group, levels []model.Level) bool {
	topics, _ := decode.ParseTopics([]string{model.TopicFilter(levels)})
	return slices.ContainsFunc(g.Samples, func(s payload.Sample) bool { return topics.Has(s.Topic) })
}

// asBytes makes a group of bytes. Where that was said of only some of its topics, each topic gets a mapping of its own.
func (a *grouper) asBytes(g *model.Group) (out []*model.Group) {
	rest, byTopic := *g, map[string]*model.Group{}
	if rest.Samples = slices.DeleteFunc(slices.Clone(g.Samples), func(s payload.Sample) bool {
		return s.Format == model.RawForm
	}); len(rest.Samples) == 0 {
		g.Format = model.RawForm
		return []*model.Group{g}
	}
	for _, s := range g.Samples {
		if s.Format != model.RawForm {
			continue
		}
		if byTopic[s.Topic] == nil {
			byTopic[s.Topic] = &model.Group{Levels: PlainLevels(strings.Split(s.Topic, "/")), Format: model.RawForm}
			out = append(out, byTopic[s.Topic])
		}
		byTopic[s.Topic].Samples = append(byTopic[s.Topic].Samples, s)
	}
	return append(out, a.splitByFormat(&rest)...)
}
