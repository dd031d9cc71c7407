package topics

import (
	"fmt"
	"maps"
	"slices"
	"strings"

	"signalbox/cmd/signalbox/discover/internal/catalog"
	"signalbox/cmd/signalbox/discover/internal/model"
	"signalbox/cmd/signalbox/discover/internal/payload"
	"signalbox/cmd/signalbox/discover/internal/prose"
	"signalbox/cmd/signalbox/discover/internal/vocab"
	"signalbox/edge/decode"
	"signalbox/edge/recording"
)

// skip records messages that get no mapping, with one entry per topic and reason.
func (a *grouper) skip(u model.Unread) {
	for i := range a.Unread {
		if a.Unread[i].Topic == u.Topic && a.Unread[i].Why == u.Why {
			a.Unread[i].Messages += u.Messages
			return
		}
	}
	a.Unread = append(a.Unread, u)
}

// buildGroups groups messages by topic pattern and format.
func (a *grouper) buildGroups(messages []payload.Sample) (out []*model.Group) {
	root := &Node{}
	a.findFirstLevelDevices(messages)
	ofProduct := map[string]bool{} // by topic: whether its last level names a value of a known product
	for _, s := range messages {
		m := s.Message
		levels, d := a.knownLevels(m.Topic)
		if d != nil && d.Skip != "" {
			a.skip(model.Unread{Topic: d.Pattern, Why: d.Skip + " (" + d.Name + ")", Messages: 1})
			continue
		}
		if s.Format.Unreadable == "empty" {
			a.skip(model.Unread{Topic: m.Topic, Why: "the payload is empty, which only clears a retained message",
				Messages: 1})
			continue
		}

		if _, seen := ofProduct[m.Topic]; !seen {
			ofProduct[m.Topic] = namesValue(m)
		}
		e := a.Described[m.Topic]
		described := len(e) > 0 && e[0].Known && !vocab.IsHardID(levels[len(levels)-1].Text)
		if described || ofProduct[m.Topic] {
			levels[len(levels)-1].Known = true
		}
		if d == nil {
			wildcardSentenceLevel(levels, m.Payload)
		}

		n := root
		devicePath := ""
		for _, l := range levels {
			n = n.child(l)
			if l.Variable {
				devicePath += "/" + strings.Join(l.Names, "")
			} else if devicePath != "" {
				n.addParent(devicePath)
			}
		}
		n.samples = append(n.samples, s)
	}

	byFilter := map[string]*model.Group{}
	a.walkPatterns(root, nil, func(levels []model.Level, n *Node) {
		leafShape := ShapeOf(n.samples)
		nameLevels(levels, leafShape.plain != nil && leafShape.Keys == nil)
		_, d := a.knownLevels(n.samples[0].Topic)
		for _, g := range a.splitByFormat(&model.Group{Levels: levels, Samples: n.samples, Profile: d}) {
			key := model.TopicFilter(levels) + "\x00" + g.Format.Name + g.Format.Packed + g.Format.Message +
				g.Format.Separator + g.Format.Encoding + fmt.Sprint(g.Shared, g.Format.List)
			if existing := byFilter[key]; existing != nil { // these names look different, but are at the same level
				existing.Samples = append(existing.Samples, g.Samples...)
				for i := range existing.Levels {
					existing.Levels[i].Names = append(existing.Levels[i].Names, levels[i].Names...)
				}
				continue
			}
			byFilter[key] = g
			out = append(out, g)
		}
	})

	return mergeSlashedNames(splitProtobufTypes(out))
}

// mergeSlashedNames merges groups with the same messages at different topic depths, because device names may contain
// slashes.
func mergeSlashedNames(list []*model.Group) (out []*model.Group) {
	for _, g := range list {
		i := slices.IndexFunc(out, func(o *model.Group) bool { return differOnlyInDepth(o, g) })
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

		all.Where = markerField(&all)
		if all.Where != "" {
			out[i] = &all
		} else {
			out = append(out, g)
		}
	}
	return out
}

// differOnlyInDepth reports whether two groups differ only in their number of topic levels.
func differOnlyInDepth(g *model.Group, o *model.Group) bool {
	sameDepth := len(g.Levels) == len(o.Levels) && !g.Levels[len(g.Levels)-1].Rest
	if sameDepth || g.Format != o.Format || g.Profile != o.Profile {
		return false
	}
	objects := func(g *model.Group) bool { return g.Format.Name == "json" && !g.Shared && !g.IsSingleValue() }
	if !objects(g) || !objects(o) {
		return false
	}

	// The topics need a common prefix, and each needs a level after it, or one of them would have no name.
	if n := model.CommonLevels(g.Levels, o.Levels); n == 0 || n == min(len(g.Levels), len(o.Levels)) {
		return false
	}
	// A topic that extends the other is a reply to it, such as update/accepted.
	if short := min(len(g.Levels), len(o.Levels)); !g.Levels[short-1].Variable &&
		model.TopicFilter(g.Levels[:short]) == model.TopicFilter(o.Levels[:short]) {
		return false
	}

	keys := ShapeOf(g.Samples).Keys
	share, common := vocab.Similarity(keys, ShapeOf(o.Samples).Keys)
	named := !vocab.IsKnownWord(g.Levels[len(g.Levels)-1].Text) && !vocab.IsKnownWord(o.Levels[len(o.Levels)-1].Text)
	if common > 2 {
		return share >= mostFields
	}
	samePair := common == 2 && share == 1
	return samePair && named && !slices.ContainsFunc(slices.Collect(maps.Keys(keys)), func(key string) bool {
		return !vocab.NamesQuantity(key)
	})
}

// markerField returns the longest-named specific field that every message of a group has, or "".
func markerField(g *model.Group) (where string) {
	for _, k := range payload.FieldOf(g.Samples).Children {
		usable := k.Count == len(g.Samples) && k.Stats.Nulls == 0 && vocab.PlainKey.MatchString(k.Key)
		generic := vocab.TimeNames.MatchString(vocab.Snake(k.Key)) || vocab.ValueAttribute.MatchString(k.Key)
		if usable && !generic && len("@."+k.Key) > len(where) {
			where = "@." + k.Key
		}
	}
	return where
}

// splitByFormat splits a group by payload format.
func (a *grouper) splitByFormat(g *model.Group) (out []*model.Group) {
	if slices.ContainsFunc(g.Samples, func(s payload.Sample) bool { return s.Format == model.RawForm }) {
		return a.splitRawTopics(g)
	}
	if fixes := asNMEA(g); fixes != nil {
		a.noteSentences(g)
		return []*model.Group{fixes}
	}

	var text []payload.Sample
	textFormats := map[payload.Format]bool{}
	isSpacedPairs := func(s payload.Sample) bool { return s.Format.Name == "pairs" && s.Format.Separator == " " }
	if slices.ContainsFunc(g.Samples, isSpacedPairs) {
		for i, s := range g.Samples { // read ambiguous payloads like the others
			if t := s.As("pairs", " "); s.Format.Name != "json" && payload.AreSpoken(t.Docs) {
				g.Samples[i] = t
			}
		}
	}

	isSeparatedPairs := func(s payload.Sample) bool { return s.Format.Name == "pairs" && s.Format.Separator != "" }
	if at := slices.IndexFunc(g.Samples, isSeparatedPairs); at >= 0 {
		for i, s := range g.Samples { // a payload with a single pair has no separator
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
			textFormats[f] = true
			text = append(text, part.Samples...)
		}
	}

	if len(text) == 0 {
		return out
	}

	part := *g
	part.Format = text[0].Format
	part.Samples = text
	sameFormat := slices.DeleteFunc(slices.Clone(text), func(s payload.Sample) bool { return s.Format != part.Format })
	if part.Format.Name == "pairs" && len(sameFormat)*4 >= len(text)*3 { // the others are greetings at startup
		part.Samples = sameFormat
		textFormats = nil
	}

	mixed := len(textFormats) > 1 // the payload is sometimes a value, and sometimes a sentence with commas
	wordAmongJSON := false
	if len(out) > 0 {
		wordAmongJSON = out[0].Format.Name != "json" || mixed || !hasSeveralValues(&part)
	}
	if mixed || wordAmongJSON || onlyLooksLikeCSV(&part) {
		part.Format = payload.Format{Name: "text", Encoding: text[0].Format.Encoding}
		for i := range part.Samples {
			s := &part.Samples[i]
			s.Format = part.Format
			*s = s.As("text", "")
		}
	}

	if separator := nameSeparator(part.Samples); part.Format.Name == "text" && len(out) == 0 && separator != "" {
		for i, s := range part.Samples {
			part.Samples[i] = s.As("csv", strings.TrimSuffix(separator, ","))
		}
		part.Format = part.Samples[0].Format
		part.Named = true
	}

	if part.Format.Name == "csv" && !part.Format.Header && part.LineLength() == 0 {
		a.dropShortLines(&part)
	}
	if wordAmongJSON { // read a word among JSON messages as JSON, so that the others are not taken for it
		part.Shared = true
		part.Format.Name = "json"
	}

	return append(out, &part)
}

// onlyLooksLikeCSV reports whether the group holds sentences, or numbers with a decimal comma, that were parsed as CSV.
func onlyLooksLikeCSV(g *model.Group) bool {
	if g.Format.Name != "csv" {
		return false
	}
	return (g.Format.Separator == " " && g.LineLength() == 0) || model.HaveDecimalComma(payloadTexts(g))
}

// hasSeveralValues reports whether a group of text payloads holds readings rather than a greeting. Readings are pairs,
// CSV or lines with changing numbers.
func hasSeveralValues(g *model.Group) bool {
	first := string(g.Samples[0].Payload)
	// A fallback mapping never gets multi-line text with one of the characters below.
	several := g.Format.Name != "text" ||
		(strings.Contains(strings.TrimSpace(first), "\n") && !strings.ContainsAny(first, "[<=;"))
	return several && slices.ContainsFunc(payloadTexts(g), func(text string) bool {
		return vocab.DigitsOf(text) != vocab.DigitsOf(first)
	})
}

// joinEmptyLists treats an empty list as a list of objects if other messages have objects.
func joinEmptyLists(g *model.Group) {
	objects := slices.ContainsFunc(g.Samples, func(s payload.Sample) bool {
		return s.Format.Name == "json" && !s.Format.List
	})
	for i := range g.Samples {
		s := &g.Samples[i]
		if empty := s.Format.List && len(s.Docs) == 1 && len(s.Docs[0].Members) == 0; objects && empty {
			s.Format.List = false
		}
	}
}

// payloadTexts returns the payloads of a group.
func payloadTexts(g *model.Group) (out []string) {
	for _, s := range g.Samples {
		out = append(out, string(s.Payload))
	}
	return out
}

// Forms returns the formats of samples, the most frequent first.
func Forms(list []payload.Sample) (out []payload.Format) {
	n := map[payload.Format]int{}
	for i := range list {
		n[list[i].Format]++
		if n[list[i].Format] == 1 {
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

// namesValue reports whether the last level of a message's topic names a value of a known product, and so is not a
// device.
func namesValue(m *recording.Message) bool {
	last := m.Topic[strings.LastIndexByte(m.Topic, '/')+1:]
	return slices.ContainsFunc(catalog.Profiles(), func(p catalog.Profile) bool {
		f := p.ValueProfile(last)
		return f != nil && f.Field != ".*" && p.Matches(m)
	})
}

// splitProtobufTypes gives different Protobuf types separate patterns. A payload does not state its type, so under a
// shared pattern each would also be decoded as the other.
func splitProtobufTypes(list []*model.Group) (out []*model.Group) {
	for _, g := range list {
		others := slices.DeleteFunc(slices.Clone(list), func(o *model.Group) bool {
			otherType := g.Format.Message != "" && o.Format.Message != "" && o.Format.Message != g.Format.Message
			return !otherType || model.TopicFilter(o.Levels) != model.TopicFilter(g.Levels)
		})
		if len(others) == 0 {
			out = append(out, g)
			continue
		}

		byFilter := map[string]*model.Group{}
		for _, s := range g.Samples { // fix its levels one by one, until the pattern matches no other type
			levels := slices.Clone(g.Levels)
			parts := strings.Split(s.Topic, "/")
			for i := 0; i < len(levels) && !levels[i].Rest && slices.ContainsFunc(others, func(o *model.Group) bool {
				return hasMatchingTopic(o, levels)
			}); i++ {
				levels[i] = model.Level{Text: parts[i]}
			}

			if byFilter[model.TopicFilter(levels)] == nil {
				byFilter[model.TopicFilter(levels)] = &model.Group{Levels: levels, Format: g.Format}
				out = append(out, byFilter[model.TopicFilter(levels)])
			}
			byFilter[model.TopicFilter(levels)].Samples = append(byFilter[model.TopicFilter(levels)].Samples, s)
		}
	}
	return out
}

func hasMatchingTopic(g *model.Group, levels []model.Level) bool {
	topics, _ := decode.ParseTopics([]string{model.TopicFilter(levels)})
	return slices.ContainsFunc(g.Samples, func(s payload.Sample) bool { return topics.Has(s.Topic) })
}

// splitRawTopics makes a group of raw payloads. If only some topics are raw, each of them gets its own mapping.
func (a *grouper) splitRawTopics(g *model.Group) (out []*model.Group) {
	rest := *g
	byTopic := map[string]*model.Group{}
	rest.Samples = slices.DeleteFunc(slices.Clone(g.Samples), func(s payload.Sample) bool {
		return s.Format == model.RawForm
	})
	if len(rest.Samples) == 0 {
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
