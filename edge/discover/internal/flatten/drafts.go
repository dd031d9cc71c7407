package flatten

import (
	"slices"
	"strings"

	"signalbox/edge/decode"
	"signalbox/edge/discover/internal/model"
	"signalbox/edge/discover/internal/payload"
	"signalbox/edge/discover/internal/vocab"
)

func Add(t *model.Draft, s model.Candidate) { t.Sources = append(t.Sources, s) }

// Drafts finds out what the JSON, or the lines, of a group hold.
func Drafts(g *model.Group, found *model.Report) []*model.Draft {
	root := payload.FieldOf(g.Samples)
	list := slices.ContainsFunc(root.Arrays, func(a payload.Container) bool {
		return slices.ContainsFunc(a.Members, func(v decode.Value) bool { return v.Kind >= decode.Array })
	})
	t := &model.Draft{Group: g}
	c := collector{Report: found, tables: []*model.Draft{t}}
	switch {
	case list: // the elements of a message that is an array; the message itself when it is none
		item := payload.MergeFields("", root.Arrays, nil)
		if len(root.Objects) == 0 && c.worded(t, root, item, "$", nil) {
			break
		}
		t.Rows = "$"
		for _, o := range root.Objects {
			item.Add(o.Value, o.Received)
		}
		if len(item.Objects) > 0 {
			c.object(t, item, "@", nil, nil)
		} else {
			c.array(t, item, "@", []string{"value"}, nil)
		}
		Add(t, model.Candidate{From: "index(@)", Names: []string{"place"},
			Stats: &payload.Stats{Count: 1, Numbers: 1, Integers: true}, Key: true})
	case len(root.Objects) > 0:
		if kind := wrapper(root, g); kind != nil { // the one key of a message is its kind
			v := &payload.Stats{}
			for _, k := range root.Children {
				v.Add(decode.Value{Kind: decode.Text, Text: k.Key}, k.Objects[0].Received)
			}
			Add(t, model.Candidate{From: "key($.*)", Names: []string{"kind"}, Stats: v})
			c.object(t, kind, "$.*", nil, nil)
			break
		}
		c.object(t, root, "$", nil, nil)
	case len(root.Arrays) > 0:
		c.array(t, root, "$", []string{"value"}, nil)
	}
	if root.HasValues() {
		Add(t, model.Candidate{From: "$", Names: []string{"value"}, Stats: &root.Stats})
	}
	for _, t := range c.tables {
		inherit(t)
	}
	return slices.DeleteFunc(c.tables, func(t *model.Draft) bool {
		return !slices.ContainsFunc(t.Sources, func(s model.Candidate) bool { return s.From != "index(@)" }) ||
			covered(t, c.tables)
	})
}

// wrapper returns what is in messages that have one key, when that is different in each kind of message: {"VP":{…}},
// {"DUE":{…}}.
func wrapper(f *payload.Field, g *model.Group) *payload.Field {
	for _, o := range f.Objects {
		if len(f.Children) == 0 || len(o.Members) > 1 || len(o.Members) == 1 && o.Members[0].Kind != decode.Object {
			return nil
		}
	}
	named := slices.ContainsFunc(g.Levels, func(l model.Level) bool {
		return l.Variable && slices.ContainsFunc(l.Names, func(n string) bool {
			return strings.EqualFold(n, f.Children[0].Key)
		})
	})
	for _, k := range f.Children {
		if _, common := vocab.Similarity(f.Children[0].Members(), k.Members()); !named &&
			(len(f.Children) == 1 || vocab.IsID(k.Key) || !f.Children[0].Like(k) && common < 2) {
			return nil
		}
	}
	return payload.MergeFields("", f.Objects, nil)
}

// inherit adds to rows what stands around them: who sent them, and all of it when that is little.
func inherit(t *model.Draft) {
	if t.Parent == nil {
		return
	}
	few := len(t.Parent.Sources) <= maxInherited && !sharesNames(t, t.Parent) && !heardBy(t, t.Parent)
	var out []model.Candidate
	for _, s := range t.Parent.Sources {
		if from := t.PathToParent(s); from != "" &&
			(few && !((t.Passes || anonymous(t)) && s.Moves()) || s.Key && len(out) < 4) {
			// rows within these get only the names
			if s.From, s.Outer = from, true; !s.Key && !vocab.IDWord.MatchString(vocab.Snake(s.LeafName())) {
				s.Owner = nil
			}
			out = append(out, s)
		}
	}
	t.Sources = append(out, t.Sources...)
}

// standsApart reports rows that must not have the values around them: these are of something else, or would grow old
// in rows that do not come again.
func standsApart(t *model.Draft) bool {
	return sharesNames(t, t.Parent) || heardBy(t, t.Parent) ||
		(t.Passes || anonymous(t) || onlyNames(t)) && slices.ContainsFunc(t.Parent.Sources, model.Candidate.Moves)
}

// onlyNames reports several rows that measure nothing themselves: who is in a room.
func onlyNames(t *model.Draft) bool {
	return t.Several && !slices.ContainsFunc(t.Sources, func(s model.Candidate) bool {
		return !s.Outer && !s.Key && (s.Text || s.Stats.Count > s.Stats.Nulls)
	})
}

// anonymous reports several rows of numbers that have neither names nor times: the corners of an area, the lines of a
// picture.
func anonymous(t *model.Draft) bool {
	return t.Several && t.Every == "" && !slices.ContainsFunc(t.Sources, func(s model.Candidate) bool {
		return !s.Outer && s.From != "index(@)" &&
			(s.Key || s.Stats.Words > 0 || s.Stats.AreTimes() || vocab.TimeNames.MatchString(vocab.Snake(s.LeafName())) ||
				vocab.OffsetName.MatchString(vocab.Snake(s.LeafName())))
	})
}

// heardBy reports rows of devices in the message of one that has measurements of its own: the tags near a tracker.
func heardBy(t *model.Draft, parent *model.Draft) bool {
	own := 0
	for _, s := range parent.Sources {
		if !s.Outer && s.Stats.ColumnType("") == "DOUBLE" && !s.Stats.Integers && len(s.Stats.Distinct) > 1 &&
			!vocab.TimeNames.MatchString(vocab.Snake(s.LeafName())) {
			own++
		}
	}
	return own > 1 && slices.ContainsFunc(t.Sources, func(s model.Candidate) bool {
		return s.Key && !s.Outer && s.From[0] != 'i'
	})
}

// sharesNames reports that rows measure the same as what is around them: the modules of a station, and the station.
func sharesNames(t *model.Draft, parent *model.Draft) bool {
	own := func(s *model.Candidate) string { return s.Names[len(s.Names)-1] }
	return slices.ContainsFunc(t.Sources, func(s model.Candidate) bool {
		return !s.Outer && !s.Key && s.Stats.ColumnType("") == "DOUBLE" &&
			!vocab.TimeNames.MatchString(vocab.Snake(own(&s))) &&
			slices.ContainsFunc(parent.Sources, func(p model.Candidate) bool {
				return own(&p) == own(&s) && p.Stats.ColumnType("") == "DOUBLE"
			})
	})
}

// covered reports whether the rows of another table say all that this one would.
func covered(t *model.Draft, list []*model.Draft) bool {
	if len(t.Sources) > maxInherited {
		return false
	}
	for _, k := range list {
		if k.Parent != t || standsApart(k) {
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

// maxInherited is up to how many surrounding values are copied into each row of a list.
const maxInherited = 8
