package columns

import (
	"cmp"
	"maps"
	"slices"
	"strings"

	"signalbox/cmd/signalbox/discover/internal/flatten"
	"signalbox/cmd/signalbox/discover/internal/model"
	"signalbox/cmd/signalbox/discover/internal/payload"
	"signalbox/cmd/signalbox/discover/internal/prose"
	"signalbox/cmd/signalbox/discover/internal/traits"
	"signalbox/cmd/signalbox/discover/internal/vocab"
	"signalbox/edge/decode"
	"signalbox/engine/sql"
)

// drafts builds the drafts for all groups, in the order in which an agent must try their mappings.
func (dr *drafter) drafts(all []*model.Group) []*model.Draft {
	var plain, whole []*model.Group
	var out []*model.Draft
	for _, g := range all {
		switch {
		case g.Format.Name == "line_protocol":
			t := &model.Draft{Group: g}
			addTopicTags(t)
			addRecordKey(t)
			// Line protocol names its own streams, so reserve those names.
			for name := range Tags(t) {
				dr.Used = append(dr.Used, name)
			}
			out = append(out, t)
		case g.IsSingleValue(), isListOfDevice(g, all):
			plain = append(plain, g)
		default:
			whole = append(whole, splitKeyless(g)...)
		}
	}

	base := ""
	// Draft these groups before the single values, so that they get the short stream names.
	for _, g := range whole {
		// A keyless group directly follows the group that it was split from.
		if g.Keyless != "" {
			base = dr.Unique(base + "_other")
			dr.Note(model.KeyUnproven, base, "some messages on topic `%s` lack the device ID (field `%s`) and have "+
				"different fields from the other messages, so they are stored in a separate stream, `%s`. "+
				"If they should belong to a device, make the sender include the ID",
				prose.Clean(model.TopicPattern(g.Levels), 80), prose.Clean(g.Keyless, 40), base)
		} else {
			base = dr.streamName(g.Levels, g)
		}

		names, hasPivot := dr.Pivots[base]
		g.InRows = hasPivot && len(names) == 0
		// Without the pivot, the group's lists may get streams with other names.
		if g.InRows {
			delete(dr.Pivots, base)
		}

		list := flatten.Drafts(g, &dr.Report)
		for i, t := range list {
			oneOfSeveral := i > 0 || (len(list) > 1 && len(t.Suffix) > 0)
			t.Stream = base
			if oneOfSeveral || (vocab.QuantityAt(t.Suffix) >= 0 && !vocab.NamesQuantity(base)) {
				t.Stream = dr.Unique(base + "_" + draftRowsName(t, list))
			}
			if _, own := dr.Pivots[t.Stream]; g.InRows && !own {
				dr.Pivots[t.Stream] = nil
			}

			dr.buildColumns([]*model.Draft{t})
			useGatewayTime(t)
			out = append(append(out, t), repeatedDrafts(t)...)
		}
	}

	out = dr.limitStreams(append(out, dr.draftsOfSingleValues(plain)...))
	joinDepths(out)
	shareNames(out)
	labelIDs(out)
	slices.SortStableFunc(out, func(x, y *model.Draft) int { return CompareTopics(x.Levels, y.Levels) })
	return out
}

// MaxStreams is the most streams that discover generates. It stays below the 256 streams that one message certifies. Only
// a broker shared by unrelated applications has more kinds of messages.
const MaxStreams = 200

// StreamBytes is an upper bound on the size in pipeline.sql of a stream without columns.
const StreamBytes = 1000

// SqlBytes returns an upper bound on the bytes that a draft adds to pipeline.sql.
func SqlBytes(t *model.Draft) int {
	const columnBytes, nameUses = 200, 4
	const meanBytes, meanNameUses = 150, 6 // in addition, for an averaged column
	n := 0
	for i, c := range t.Columns {
		n += columnBytes + nameUses*len(c.Name)
		if i < traits.FewMeans {
			n += meanBytes + meanNameUses*len(c.Name)
		}
	}
	return n
}

// limitStreams replaces the rarest streams with one that stores their messages as strings, if there are too many
// streams for an agent or for one SQL file.
func (dr *drafter) limitStreams(list []*model.Draft) []*model.Draft {
	messages := map[string]int{}
	bytes := map[string]int{}
	for _, t := range list {
		messages[t.Stream] += len(t.Samples)
		bytes[t.Stream] += SqlBytes(t)
	}

	names := slices.SortedFunc(maps.Keys(messages), func(x, y string) int {
		return cmp.Or(messages[y]-messages[x], cmp.Compare(x, y))
	})

	kept := 0
	// Reserve room for the catch-all stream.
	for room := sql.MaxQueryBytes - 2*StreamBytes; kept < len(names) && bytes[names[kept]]+StreamBytes < room; kept++ {
		room -= bytes[names[kept]] + StreamBytes
	}
	if kept == len(names) && kept <= MaxStreams {
		return list
	}

	kept = min(kept, MaxStreams-1)
	dr.Note(model.ValueLost, "", "there are %d kinds of messages. The %d most frequent have streams of their own, the "+
		"others are stored as strings in a stream named \"others\". To decode those, run discover on fewer topics "+
		"with --topic",
		len(names), kept)

	rest := &model.Draft{Group: &model.Group{Levels: []model.Level{{Variable: true, Rest: true, Name: "#"}},
		Format: payload.Format{Name: "text"}}, Stream: dr.Unique("others"), Time: decode.Time{From: "received"}}
	topic := &payload.Stats{}
	text := &payload.Stats{}
	list = slices.DeleteFunc(list, func(t *model.Draft) bool {
		if t.Stream == "" || slices.Contains(names[:kept], t.Stream) {
			return false
		}
		for _, s := range t.Samples {
			topic.Add(decode.Value{Kind: decode.Text, Text: s.Topic}, s.At)
			text.Add(decode.Value{Kind: decode.Text, Text: string(s.Payload)}, s.At)
		}
		rest.Samples = append(rest.Samples, t.Samples...)
		return true
	})

	rest.Columns = []model.Column{{Name: "topic", From: "{#}", Type: "STRING", Stats: topic,
		Key: true, InTopic: true},
		{Name: "value", From: "$", Type: "STRING", Stats: text, AsJSON: true}}
	return append(list, rest)
}

// rowsName names rows after the part of their path that starts at the measured quantity, or else after the path's last
// meaningful field.
func rowsName(path []string) string {
	if at := vocab.QuantityAt(path); at >= 0 {
		return vocab.Snake(strings.Join(slices.DeleteFunc(slices.Clone(path[at:]), vocab.IsWrapper), "_"))
	}
	for i, p := range slices.Backward(path) {
		if i == 0 || (!vocab.VagueLevel.MatchString(p) && !vocab.NeutralLevel.MatchString(p)) {
			return vocab.Snake(p)
		}
	}
	return "rows"
}

// draftRowsName names rows after their list, and also after its parent if another list has the same name.
func draftRowsName(t *model.Draft, all []*model.Draft) string {
	name := rowsName(t.Suffix)
	if t.Parent == nil ||
		!slices.ContainsFunc(all, func(o *model.Draft) bool {
			return o != t && o.Parent != nil && rowsName(o.Suffix) == name
		}) {
		return name
	}
	return vocab.Snake(strings.Join(slices.Concat(t.Parent.Suffix, t.Suffix), "_"))
}

// CompareTopics orders two topic patterns so that the narrower one comes first.
func CompareTopics(x, y []model.Level) int {
	rank := func(l []model.Level) (open, variable int) {
		for _, l := range l {
			if l.Rest {
				open = 1
			} else if l.Variable {
				variable++
			}
		}
		return open, variable
	}

	o, v := rank(x)
	p, w := rank(y)
	return cmp.Or(cmp.Compare(o, p), o*cmp.Compare(len(y), len(x)), cmp.Compare(v, w),
		cmp.Compare(model.TopicPattern(x), model.TopicPattern(y)))
}

// isListOfDevice reports a short list from a device that also has other topics with single values or short lists.
func isListOfDevice(g *model.Group, all []*model.Group) bool {
	return isShortList(g) && !g.Named && slices.ContainsFunc(all, func(o *model.Group) bool {
		otherValue := o != g && (o.IsSingleValue() || isShortList(o))
		belowDevice := otherValue && o.Profile == g.Profile && len(deviceLevels(o)) < len(o.Levels)
		return belowDevice && model.TopicPattern(deviceLevels(o)) == model.TopicPattern(deviceLevels(g))
	})
}

// isShortList reports a subtopic of a device whose messages are a fixed, small number of unnamed values.
func isShortList(g *model.Group) bool {
	n := 0
	for i := range g.Samples {
		for _, d := range g.Samples[i].Docs {
			n = cmp.Or(n, len(d.Members))
			shortFixed := len(d.Members) == n && n > 0 && n <= payload.MaxPositions
			if d.Kind != decode.Array || !shortFixed || slices.ContainsFunc(d.Members, func(v decode.Value) bool {
				return v.Kind >= decode.Array || vocab.FullTime.MatchString(v.Text)
			}) {
				return false
			}
		}
	}

	return n > 0 && len(deviceLevels(g)) < len(g.Levels)
}

// repeatedDrafts returns a copy of a draft for each field in its Others.
func repeatedDrafts(t *model.Draft) (out []*model.Draft) {
	for _, member := range t.Others {
		other := *t
		own := *t.Group
		move := strings.NewReplacer(t.Where[1:], member).Replace
		own.Where = move(t.Where)
		other.Group = &own
		other.Others = nil
		other.Time.From, other.Columns = move(t.Time.From), slices.Clone(t.Columns)
		for i := range other.Columns {
			other.Columns[i].From = move(other.Columns[i].From)
		}
		out = append(out, &other)
	}
	return out
}

// addRecordKey adds the key of Kafka or Kinesis records as a candidate for the device key. It is left out if the
// keys do not repeat, as random partition keys do, or if the topic or the payload already carries them.
func addRecordKey(t *model.Draft) {
	v := &payload.Stats{}
	seen := map[string]bool{}
	redundant := true
	for _, s := range t.Samples {
		if s.Key == "" {
			continue
		}

		key := decode.RecordText(s.Key)
		v.Add(decode.Value{Kind: decode.Text, Text: key}, s.At)
		seen[key] = true
		redundant = redundant && messageContains(&s, key)
	}

	if redundant || float64(v.Count) < minRecordsPerKey*float64(len(seen)) {
		return
	}

	name := t.FreeName("device_key", "device_key_2")
	t.Columns = append(t.Columns,
		model.Column{Name: name, From: "{key}", Type: "STRING", Stats: v, Key: true})
}

// minRecordsPerKey is the average above which record keys repeat by design, and not through redelivery.
const minRecordsPerKey = 1.5

// messageContains reports whether a topic level, a field or a tag of a message has this value.
func messageContains(s *payload.Sample, value string) bool {
	var inField func(decode.Value) bool
	inField = func(v decode.Value) bool { return v.Text == value || slices.ContainsFunc(v.Members, inField) }
	inTag := strings.Contains(s.Lines, "="+value+",") || strings.Contains(s.Lines, "="+value+" ")
	return inTag || slices.Contains(strings.Split(s.Topic, "/"), value) || slices.ContainsFunc(s.Docs, inField)
}

// useGatewayTime gives a message without a timestamp the one from its list of receiving gateways.
func useGatewayTime(t *model.Draft) {
	p := t.Parent
	needsTime := p != nil && p.Time.From == "received" && !p.Untimed
	hasTime := t.Everywhere && strings.HasPrefix(t.Time.From, "@.") && t.Time.Plus == ""
	if needsTime && hasTime && vocab.Receivers.MatchString(t.Rows) {
		p.Time = t.Time
		p.TimeReason = "the field holds the time at which a gateway received the message"
		p.Time.From = "first(" + t.Rows + "[*]" + t.Time.From[1:] + ")"
	}
}
