package flatten

import (
	"slices"
	"strings"

	"signalbox/cmd/signalbox/discover/internal/model"
	"signalbox/cmd/signalbox/discover/internal/payload"
	"signalbox/cmd/signalbox/discover/internal/vocab"
	"signalbox/edge/decode"
)

// Add appends a candidate column to a draft.
func Add(t *model.Draft, s model.Candidate) { t.Sources = append(t.Sources, s) }

// Drafts returns a draft for each kind of row in the messages of a group.
func Drafts(g *model.Group, found *model.Report) []*model.Draft {
	root := payload.FieldOf(g.Samples)
	list := slices.ContainsFunc(root.Arrays, func(a payload.Container) bool {
		return slices.ContainsFunc(a.Members, func(v decode.Value) bool { return v.Kind >= decode.Array })
	})
	t := &model.Draft{Group: g}
	c := collector{Report: found, drafts: []*model.Draft{t}}

	switch {
	case list:
		// Each element becomes a row. A message that is not an array is one row.
		item := payload.MergeFields("", root.Arrays, nil)
		if len(root.Objects) == 0 && c.nameValueColumns(t, root, item, "$", nil) {
			break
		}

		t.Rows = "$"
		for _, o := range root.Objects {
			item.Add(o.Value, o.Received)
		}
		if len(item.Objects) > 0 {
			c.addObject(t, item, "@", nil, nil)
		} else {
			c.addArray(t, item, "@", []string{"value"}, nil)
		}

		Add(t, model.Candidate{From: "index(@)", Names: []string{"place"},
			Stats: &payload.Stats{Count: 1, Numbers: 1, Integers: true}, Key: true})
	case len(root.Objects) > 0:
		// The only key of a message may be its type.
		if kind := unwrapMessageType(root, g); kind != nil {
			v := &payload.Stats{}
			for _, k := range root.Children {
				v.Add(decode.Value{Kind: decode.Text, Text: k.Key}, k.Objects[0].Received)
			}
			Add(t, model.Candidate{From: "key($.*)", Names: []string{"kind"}, Stats: v})
			c.addObject(t, kind, "$.*", nil, nil)
			break
		}
		c.addObject(t, root, "$", nil, nil)
	case len(root.Arrays) > 0:
		c.addArray(t, root, "$", []string{"value"}, nil)
	}

	if root.HasValues() {
		Add(t, model.Candidate{From: "$", Names: []string{"value"}, Stats: &root.Stats})
	}

	for _, t := range c.drafts {
		inheritFromParent(t)
	}
	return slices.DeleteFunc(c.drafts, func(t *model.Draft) bool {
		return !slices.ContainsFunc(t.Sources, func(s model.Candidate) bool { return s.From != "index(@)" }) ||
			isRedundant(t, c.drafts)
	})
}

// unwrapMessageType returns the merged contents of messages whose only key is their type: {"VP":{…}}, {"DUE":{…}}.
func unwrapMessageType(f *payload.Field, g *model.Group) *payload.Field {
	for _, o := range f.Objects {
		wrapsNoObject := len(o.Members) == 1 && o.Members[0].Kind != decode.Object
		if len(f.Children) == 0 || len(o.Members) > 1 || wrapsNoObject {
			return nil
		}
	}

	named := slices.ContainsFunc(g.Levels, func(l model.Level) bool {
		return l.Variable && slices.ContainsFunc(l.Names, func(n string) bool {
			return strings.EqualFold(n, f.Children[0].Key)
		})
	})
	if named {
		return payload.MergeFields("", f.Objects, nil)
	}

	for _, k := range f.Children {
		_, common := vocab.Similarity(f.Children[0].Members(), k.Members())
		unrelated := common < 2 && !f.Children[0].Like(k)
		if len(f.Children) == 1 || vocab.IsID(k.Key) || unrelated {
			return nil
		}
	}
	return payload.MergeFields("", f.Objects, nil)
}

// inheritFromParent copies the parent's keys into rows, and its other fields too if they are few.
func inheritFromParent(t *model.Draft) {
	if t.Parent == nil {
		return
	}

	few := len(t.Parent.Sources) <= maxInherited && !sharesMeasurements(t, t.Parent) && !areNearbyDevices(t, t.Parent)
	transient := t.Passes || hasAnonymousRows(t)
	var out []model.Candidate
	for _, s := range t.Parent.Sources {
		from := t.PathToParent(s)
		if from == "" {
			continue
		}

		asValue := few && !(transient && s.Moves())
		if asValue || (s.Key && len(out) < maxInheritedKeys) {
			// Rows that are nested in these rows inherit only identifiers, so the other fields lose their owner.
			s.From = from
			s.Outer = true
			if !s.Key && !vocab.IDWord.MatchString(vocab.Snake(s.LeafName())) {
				s.Owner = nil
			}
			out = append(out, s)
		}
	}

	t.Sources = append(out, t.Sources...)
}

// cannotReplaceParent reports rows that cannot represent their parent's values: those belong to another device, or
// would go stale in rows that do not recur.
func cannotReplaceParent(t *model.Draft) bool {
	if sharesMeasurements(t, t.Parent) || areNearbyDevices(t, t.Parent) {
		return true
	}
	transient := t.Passes || hasAnonymousRows(t) || measuresNothing(t)
	return transient && slices.ContainsFunc(t.Parent.Sources, model.Candidate.Moves)
}

// measuresNothing reports a list of several rows that measure nothing themselves, such as the people in a room.
func measuresNothing(t *model.Draft) bool {
	return t.Several && !slices.ContainsFunc(t.Sources, func(s model.Candidate) bool {
		ownValue := !s.Outer && !s.Key
		return ownValue && (s.Text || s.Stats.Count > s.Stats.Nulls)
	})
}

// hasAnonymousRows reports a list of several rows of numbers that have neither names nor times, such as the corners of
// an area or the lines of a picture.
func hasAnonymousRows(t *model.Draft) bool {
	return t.Several && t.Every == "" && !slices.ContainsFunc(t.Sources, func(s model.Candidate) bool {
		if s.Outer || s.From == "index(@)" {
			return false
		}
		if s.Key || s.Stats.Words > 0 || s.Stats.AreTimes() {
			return true
		}
		name := vocab.Snake(s.LeafName())
		return vocab.TimeNames.MatchString(name) || vocab.OffsetName.MatchString(name)
	})
}

// areNearbyDevices reports rows of devices in the message of another device that has measurements of its own, such as
// the tags near a tracker.
func areNearbyDevices(t *model.Draft, parent *model.Draft) bool {
	own := 0
	for _, s := range parent.Sources {
		varyingDecimal := s.Stats.ColumnType("") == "DOUBLE" && !s.Stats.Integers && len(s.Stats.Distinct) > 1
		if !s.Outer && varyingDecimal && !vocab.TimeNames.MatchString(vocab.Snake(s.LeafName())) {
			own++
		}
	}
	return own > 1 && slices.ContainsFunc(t.Sources, func(s model.Candidate) bool {
		return s.Key && !s.Outer && s.From[0] != 'i'
	})
}

// sharesMeasurements reports rows that have a measurement of the same name as their parent, such as the modules of a
// weather station and the station itself.
func sharesMeasurements(t *model.Draft, parent *model.Draft) bool {
	own := func(s *model.Candidate) string { return s.Names[len(s.Names)-1] }
	return slices.ContainsFunc(t.Sources, func(s model.Candidate) bool {
		ownNumber := !s.Outer && !s.Key && s.Stats.ColumnType("") == "DOUBLE"
		return ownNumber && !vocab.TimeNames.MatchString(vocab.Snake(own(&s))) &&
			slices.ContainsFunc(parent.Sources, func(p model.Candidate) bool {
				return own(&p) == own(&s) && p.Stats.ColumnType("") == "DOUBLE"
			})
	})
}

// isRedundant reports whether the rows of a child draft already carry all the fields of t.
func isRedundant(t *model.Draft, list []*model.Draft) bool {
	if len(t.Sources) > maxInherited {
		return false
	}

	for _, k := range list {
		if k.Parent != t || cannotReplaceParent(k) {
			continue
		}
		all := !slices.ContainsFunc(t.Sources, func(s model.Candidate) bool {
			return k.PathToParent(s) == "" && !strings.HasPrefix(s.From, "index(")
		})
		if all && k.Everywhere {
			return true
		}
	}
	return false
}

const (
	maxInherited     = 8 // a parent with more fields passes only keys to its rows
	maxInheritedKeys = 4
)
