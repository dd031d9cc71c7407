package columns

import (
	"cmp"
	"slices"
	"strings"
	"time"

	"signalbox/cmd/signalbox/discover/internal/flatten"
	"signalbox/cmd/signalbox/discover/internal/model"
	"signalbox/cmd/signalbox/discover/internal/naming"
	"signalbox/cmd/signalbox/discover/internal/payload"
	"signalbox/cmd/signalbox/discover/internal/prose"
	"signalbox/cmd/signalbox/discover/internal/vocab"
	"signalbox/edge/decode"
)

// buildColumns chooses the event time, column names and types for the drafts of one stream.
func (dr *drafter) buildColumns(list []*model.Draft) {
	var taken []string
	var sources []model.Candidate
	for _, t := range list {
		dr.nameSources(t)
		applyProfile(t)
		splitStrings(t)
		*t = *dr.WithTime(t)
		dr.nameRemaining(t)

		if len(t.Sources) > vocab.MaxColumns {
			dr.Note(model.ValueLost, t.Stream, "topic `%s` has %d fields; only the first %d get columns. "+
				"If you need another field, replace an unneeded column in edge.yaml and pipeline.sql",
				prose.Clean(model.TopicPattern(t.Levels), 80), len(t.Sources), vocab.MaxColumns)
			t.Sources = t.Sources[:vocab.MaxColumns]
		}

		dr.addTopicColumns(t)
		addRecordKey(t)
		for _, c := range t.Columns {
			taken = append(taken, c.Name)
		}
		sources = append(sources, t.Sources...)
	}

	first := firstEquivalents(list)
	var own []model.Candidate
	for i, s := range sources {
		if first[i] == i {
			// If several topics share this key, leave the topic out of its name.
			if slices.ContainsFunc(sources[i+1:], func(o model.Candidate) bool { return sameDeviceKey(&s, &o) }) {
				s.Names = s.Names[len(s.Names)-1:]
			}
			own = append(own, s)
		}
	}

	names := make([]string, len(sources))
	unique := naming.ColumnNames(own, taken)
	for i := range sources {
		names[i] = names[first[i]]
		if first[i] == i {
			names[i] = unique[0]
			unique = unique[1:]
		}
	}

	for _, t := range list {
		for _, s := range t.Sources {
			c := naming.NewColumn(t, s, names[0])
			dr.chooseDecimalMark(t.Stream, &c, sources)
			t.Columns = append(t.Columns, c)
			names = names[1:]
		}

		dr.addFrameColumns(t)
		findExponents(t)
		slices.SortStableFunc(t.Columns, func(x, y model.Column) int { return cmp.Compare(x.SortOrder(), y.SortOrder()) })
	}
}

// firstEquivalents returns, for each source of a stream, the index of the first source with the same measurement,
// which other devices may publish on another topic. Usually that is its own index.
func firstEquivalents(list []*model.Draft) (first []int) {
	type place struct {
		t *model.Draft
		s model.Candidate
	}
	var all []place

	for _, t := range list {
		for _, s := range t.Sources {
			at := slices.IndexFunc(all, func(p place) bool {
				if p.t == t {
					return false
				}
				return (sameMeasurement(&p.s, &s) && haveDisjointDevices(p.t, t)) || sameDeviceKey(&p.s, &s)
			})
			all = append(all, place{t, s})
			if at < 0 {
				at = len(all) - 1
			}
			first = append(first, at)
		}
	}
	return first
}

func sameMeasurement(s, o *model.Candidate) bool {
	sameName := qualifiedName(s) == qualifiedName(o) && qualifiersOf(s.Names) == qualifiersOf(o.Names)
	return sameName && s.Stats.ColumnType("") == o.Stats.ColumnType("") && s.Stats.Unit == o.Stats.Unit
}

// sameDeviceKey reports a key field that identifies the same devices on two topics.
func sameDeviceKey(s *model.Candidate, o *model.Candidate) bool {
	shared := slices.ContainsFunc(s.Stats.Distinct, func(name string) bool {
		return slices.Contains(o.Stats.Distinct, name)
	})
	sameKey := s.Key && s.From == o.From && s.Stats.Repeats
	return sameKey && shared && max(len(s.Stats.Distinct), len(o.Stats.Distinct)) > 1
}

// qualifiedName returns the field name of a source. A generic name, such as "unit", is prefixed with that of its
// parent.
func qualifiedName(s *model.Candidate) string {
	last := len(s.Names) - 1
	if name := vocab.Snake(s.Names[last]); last == 0 || !slices.Contains(vocab.GenericNames(), name) ||
		vocab.GenericValue.MatchString(name) {
		return name
	}
	return vocab.Snake(s.Names[last-1] + "_" + s.Names[last])
}

// haveDisjointDevices reports whether two drafts have no device in common.
func haveDisjointDevices(t *model.Draft, o *model.Draft) bool {
	device := func(t *model.Draft, topic string) (out string) {
		out = t.Name
		for i, part := range strings.Split(topic, "/") {
			if i < len(t.Levels) && t.Levels[i].Variable {
				out += "/" + part
			}
		}
		return out
	}

	// Topics without a device name all count as the same device.
	mine := map[string]bool{"": true}
	for _, s := range t.Samples {
		mine[device(t, s.Topic)] = true
	}
	return !slices.ContainsFunc(o.Samples, func(s payload.Sample) bool { return mine[device(o, s.Topic)] })
}

// addTopicColumns adds a column for each variable level of the topic, and one for a device name that is only part of a
// level.
func (dr *drafter) addTopicColumns(t *model.Draft) {
	for i, l := range t.Levels {
		if !l.Variable || l.Name == model.AnyLevel || l.Name == model.TimeColumn {
			continue
		}

		name := strings.Replace(vocab.Snake(l.Name), "window", "window_name", 1)
		key := t.Profile.Keys() == nil ||
			slices.Contains(t.Profile.Keys(), l.Name)
		if l.Rest {
			name = "rest"
			key = len(l.Names) > 0
			if key { // it names one of a device's many values
				name = "name"
			}
		}

		v := &payload.Stats{}
		for _, n := range l.Names {
			v.Add(decode.Value{Kind: decode.Text, Text: n}, time.Time{})
		}
		// A level that begins with a timestamp differs in each message, so it is no key.
		if when := t.TimesAt(i); when.BeginsWithTime() {
			v = when
			key = false
		}

		c := decode.Column{Name: name, From: "{" + l.Name + "}", Type: "STRING"}
		if behind := model.TopicPattern(t.Levels[i+1:]); behind != "" && i == t.DeviceDepth()-1 && AreStates(t.Group) {
			c.From += "/" + behind
		} else if !l.Rest && len(dr.Described) > 0 {
			c.Names = dr.deviceNames(t, i)
		}
		t.Columns = append(t.Columns,
			model.Column{Column: c, Stats: v, Key: key, InTopic: true, KeyFixed: l.UserSet || t.Profile.Keys() != nil,
				UserKey: l.UserSet})
	}

	if t.Name != "" {
		name := "device"
		if slices.ContainsFunc(t.Columns, func(c model.Column) bool { return c.Name == name }) {
			name = "part"
		}
		t.Columns = append(t.Columns,
			model.Column{Name: name, Value: t.Name, Type: "STRING", Stats: t.Names, Key: true,
				InTopic: true, KeyFixed: true})
	}
}

// qualifiersOf returns the qualifiers before the last name. They keep battery/voltage apart from grid/voltage, even if
// different devices send them.
func qualifiersOf(names []string) (qualifiers string) {
	for word := range strings.SplitSeq(vocab.Snake(strings.Join(names[:len(names)-1], "_")), "_") {
		has := func(family map[string]bool) bool { return family[word] }
		if slices.ContainsFunc(vocab.FamiliesOfValues(), has) || slices.ContainsFunc(vocab.FamiliesOfParts(), has) {
			qualifiers += word + " "
		}
	}
	return qualifiers
}

// AreStates reports whether all messages have the field by which their profile recognizes a device's state.
func AreStates(g *model.Group) bool {
	return g.Profile != nil && g.Profile.StateField != "" && !slices.ContainsFunc(g.Samples, func(s payload.Sample) bool {
		return len(s.Docs) == 0 || flatten.FieldText(payload.Container{Value: &s.Docs[0]}, g.Profile.StateField) == ""
	})
}
