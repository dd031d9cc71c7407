package columns

import (
	"cmp"
	"maps"
	"slices"
	"strings"

	"signalbox/edge/decode"
	"signalbox/edge/discover/internal/flatten"
	"signalbox/edge/discover/internal/model"
	"signalbox/edge/discover/internal/payload"
	"signalbox/edge/discover/internal/prose"
	"signalbox/edge/discover/internal/traits"
	"signalbox/edge/discover/internal/vocab"
	"signalbox/engine/sql"
)

// drafts finds the mappings for messages, in the order in which an agent needs them.
func (a *drafter) drafts(all []*model.Group) []*model.Draft {
	var plain, whole []*model.Group
	var out []*model.Draft
	for _, g := range all {
		switch {
		case g.Format.Name == "line_protocol":
			t := &model.Draft{Group: g}
			nameLines(t)
			addRecordKey(t)
			for name := range Tags(t) { // it is not ours to choose
				a.Used = append(a.Used, name)
			}
			out = append(out, t)
		case g.IsSingleValue(), isShortList(g) && !g.Named && slices.ContainsFunc(all, func(o *model.Group) bool {
			return o != g && (o.IsSingleValue() || isShortList(o)) && o.Profile == g.Profile &&
				len(deviceLevels(o)) < len(o.Levels) &&
				model.TopicPattern(deviceLevels(o)) == model.TopicPattern(deviceLevels(g))
		}):
			plain = append(plain, g)
		default:
			whole = append(whole, withoutKeyless(g)...)
		}
	}
	base := ""
	for _, g := range whole { // first, so that they get the short names
		if g.Keyless != "" { // it follows the group that it was a part of
			base = a.Unique(base + "_other")
			a.Note(model.KeyUnproven, base, "some messages on %s have no %s, and other values. They fill the stream %s",
				prose.Clean(model.TopicPattern(g.Levels), 80), prose.Clean(g.Keyless, 40), base)
		} else {
			base = a.streamName(g.Levels, g)
		}
		names, said := a.Pivots[base]
		if g.InRows = said && len(names) == 0; g.InRows { // its lists may get streams with other names now
			delete(a.Pivots, base)
		}
		list := flatten.Drafts(g, &a.Report)
		for i, t := range list {
			if t.Stream = base; i > 0 || len(list) > 1 && len(t.Suffix) > 0 ||
				vocab.QuantityAt(t.Suffix) >= 0 && !vocab.NamesQuantity(base) {
				t.Stream = a.Unique(base + "_" + draftRowsName(t, list))
			}
			if _, own := a.Pivots[t.Stream]; g.InRows && !own {
				a.Pivots[t.Stream] = nil
			}
			a.finish([]*model.Draft{t})
			lendTime(t)
			out = append(append(out, t), repeatedDrafts(t)...)
		}
	}
	out = a.fewStreams(append(out, a.draftsOfSingleValues(plain)...))
	joinDepths(out)
	shareNames(out)
	nameNumbers(out)
	slices.SortStableFunc(out, func(x, y *model.Draft) int { return CompareTopics(x.Levels, y.Levels) })
	return out
}

// MaxStreams is less than the 256 that an agent certifies. A broker with more kinds of messages is one that everybody
// uses for something else.
const MaxStreams = 200

// StreamBytes is more than a stream without columns has in pipeline.sql.
const StreamBytes = 1000

// SqlBytes is more than a table adds to pipeline.sql. A name stands there several times, and more often if it has a
// mean.
func SqlBytes(t *model.Draft) int {
	n := 0
	for i, c := range t.Columns {
		if n += 200 + 4*len(c.Name); i < traits.FewMeans {
			n += 150 + 6*len(c.Name)
		}
	}
	return n
}

// fewStreams puts the messages of the rarest streams into one, as strings, when there are too many for an agent or
// for one file.
func (a *drafter) fewStreams(list []*model.Draft) []*model.Draft {
	messages, bytes := map[string]int{}, map[string]int{}
	for _, t := range list {
		messages[t.Stream] += len(t.Samples)
		bytes[t.Stream] += SqlBytes(t)
	}
	names := slices.SortedFunc(maps.Keys(messages), func(x, y string) int {
		return cmp.Or(messages[y]-messages[x], cmp.Compare(x, y))
	})
	kept := 0
	// beside the stream others
	for room := sql.MaxQueryBytes - 2*StreamBytes; kept < len(names) && bytes[names[kept]]+StreamBytes < room; kept++ {
		room -= bytes[names[kept]] + StreamBytes
	}
	if kept == len(names) && kept <= MaxStreams {
		return list
	}
	kept = min(kept, MaxStreams-1)
	a.Note(model.ValueLost, "", "there are %d kinds of messages. The %d most frequent have streams of their own, the "+
		"others are texts in the stream others. To read these, run discover with --topic, for a part of the broker",
		len(names), kept)
	rest := &model.Draft{Group: &model.Group{Levels: []model.Level{{Variable: true, Rest: true, Name: "#"}},
		Format: payload.Format{Name: "text"}}, Stream: a.Unique("others"), Time: decode.Time{From: "received"}}
	topic, text := &payload.Stats{}, &payload.Stats{}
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
	rest.Columns = []model.Column{{Column: decode.Column{Name: "topic", From: "{#}", Type: "STRING"}, Stats: topic,
		Key: true, InTopic: true},
		{Column: decode.Column{Name: "value", From: "$", Type: "STRING"}, Stats: text, AsJSON: true}}
	return append(list, rest)
}

// draftRowsName names rows by the last field on their path that says something, and from the one on that says what is
// measured.
func rowsName(path []string) string {
	if at := vocab.QuantityAt(path); at >= 0 {
		return vocab.Snake(strings.Join(slices.DeleteFunc(slices.Clone(path[at:]), vocab.IsWrapper), "_"))
	}
	for i, p := range slices.Backward(path) {
		if i == 0 || !vocab.VagueLevel.MatchString(p) && !vocab.NeutralLevel.MatchString(p) {
			return vocab.Snake(p)
		}
	}
	return "rows"
}

// draftRowsName names rows by their list, and by what holds it where another list has the same name.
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

// CompareTopics puts the narrower topic first.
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

// isShortList reports messages that are a few values without names, always as many: of a device that has other
// topics, too, they are some of its values.
func isShortList(g *model.Group) bool {
	n := 0
	for i := range g.Samples {
		for _, d := range g.Samples[i].Docs {
			if n = cmp.Or(n, len(d.Members)); d.Kind != decode.Array || len(d.Members) != n || n == 0 ||
				n > payload.MaxPositions ||
				slices.ContainsFunc(d.Members, func(v decode.Value) bool {
					return v.Kind >= decode.Array || vocab.FullTime.MatchString(v.Text)
				}) {
				return false
			}
		}
	}
	return n > 0 && len(deviceLevels(g)) < len(g.Levels)
}

// repeatedDrafts are the tables of the other fields.
func repeatedDrafts(t *model.Draft) (out []*model.Draft) {
	for _, member := range t.Others {
		other, own := *t, *t.Group
		move := strings.NewReplacer(t.Where[1:], member).Replace
		own.Where, other.Group, other.Others = move(t.Where), &own, nil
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
	v, seen, redundant := &payload.Stats{}, map[string]bool{}, true
	for _, s := range t.Samples {
		if s.Key == "" {
			continue
		}
		key := decode.RecordText(s.Key)
		v.Add(decode.Value{Kind: decode.Text, Text: key}, s.At)
		seen[key] = true
		redundant = redundant && carries(&s, key)
	}
	if redundant || float64(v.Count) < minRecordsPerKey*float64(len(seen)) {
		return
	}
	name := t.FreeName("device_key", "device_key_2")
	t.Columns = append(t.Columns,
		model.Column{Column: decode.Column{Name: name, From: "{key}", Type: "STRING"}, Stats: v, Key: true})
}

// minRecordsPerKey is the average above which record keys repeat by design, and not through redelivery.
const minRecordsPerKey = 1.5

// carries reports whether a topic level, a field or a tag of a message has this value.
func carries(s *payload.Sample, value string) bool {
	var inField func(decode.Value) bool
	inField = func(v decode.Value) bool { return v.Text == value || slices.ContainsFunc(v.Members, inField) }
	inTag := strings.Contains(s.Lines, "="+value+",") || strings.Contains(s.Lines, "="+value+" ")
	return inTag || slices.Contains(strings.Split(s.Topic, "/"), value) || slices.ContainsFunc(s.Docs, inField)
}

// lendTime gives a message without a time that at which it was heard.
func lendTime(t *model.Draft) {
	if p := t.Parent; p != nil && p.Time.From == "received" && !p.Untimed && t.Everywhere &&
		vocab.Receivers.MatchString(t.Rows) && strings.HasPrefix(t.Time.From, "@.") && t.Time.Plus == "" {
		p.Time, p.TimeReason = t.Time, "when a gateway heard it"
		p.Time.From = "first(" + t.Rows + "[*]" + t.Time.From[1:] + ")"
	}
}
