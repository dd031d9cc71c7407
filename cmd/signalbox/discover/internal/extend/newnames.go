package extend

import (
	"slices"
	"strings"

	"signalbox/cmd/signalbox/discover/internal/infer"
	"signalbox/cmd/signalbox/discover/internal/model"
	"signalbox/cmd/signalbox/discover/internal/payload"
	"signalbox/cmd/signalbox/discover/internal/pivot"
	"signalbox/cmd/signalbox/discover/internal/prose"
	"signalbox/cmd/signalbox/discover/internal/traits"
	"signalbox/cmd/signalbox/discover/internal/vocab"
	"signalbox/edge/decode"
	"signalbox/edge/recording"
)

// A measurement name that no `when` selects is treated like an unread field: it gets a column in an additional stream.

// newNames returns the drafts for such names.
func (h Folder) newNames(pass *infer.Pass, messages []recording.Message,
	keys map[string][]string) (out []*model.Draft, err error) {
	for i, list := range h.byMapping(messages) {
		for j := i; j < len(h.Mappings) && len(list) > 0; j++ {
			old := &h.Mappings[j]
			if old.Topic != h.Mappings[i].Topic ||
				!slices.ContainsFunc(old.Columns, func(c decode.Column) bool { return len(c.When) > 0 && !c.Required }) {
				continue
			}

			t, err := h.draftForNames(pass, old, list, namesOf(keyOfMapping(old, keys)))
			if err != nil {
				return nil, err
			}
			if t != nil {
				out = append(out, t)
			}
		}
	}
	return out, nil
}

// withoutWhen returns a stream with a mapping's unconditional columns, plus one for each path that only columns with
// `when` read.
func withoutWhen(old *decode.Mapping, messages []recording.Message) *model.Stream {
	t := copyOf(old,
		&model.Draft{Group: &model.Group{Levels: model.LevelsOf(old.Topic), Format: payload.Format{Name: old.Format}}})
	for i := range messages {
		t.Samples = append(t.Samples, payload.Sample{Message: &messages[i]})
	}

	t.Columns = slices.DeleteFunc(t.Columns, func(c model.Column) bool { return len(c.When) > 0 })
	for _, c := range old.Columns {
		if c.From != "" && !slices.ContainsFunc(t.Columns, func(o model.Column) bool { return o.From == c.From }) {
			t.Columns = append(t.Columns,
				model.Column{Name: t.FreeName("value", "value_2"), From: c.From, Type: "STRING",
					Stats: &payload.Stats{}})
		}
	}

	return &model.Stream{Name: old.Stream, Drafts: []*model.Draft{t}, Columns: slices.Clone(t.Columns)}
}

// draftForNames returns a mapping for the measurement names that have no column yet, or nil.
func (h Folder) draftForNames(pass *infer.Pass, old *decode.Mapping, messages []recording.Message,
	key []string) (*model.Draft, error) {
	s := withoutWhen(old, messages)
	e, err := pivot.AsWritten(s, pass.Decode)
	if err != nil {
		return nil, err
	}

	t, p := s.Drafts[0], &model.Pivot{By: traits.NameColumns(old), Said: true}
	var by, of []int
	for i := range s.Columns {
		c := &s.Columns[i]
		c.Stats = e.ValuesIn(i, pivot.AllRows(e))
		c.InTopic = isFromTopic(c.Column)
		c.Key = slices.Contains(key, strings.ToLower(c.Name))
		if slices.Contains(p.By, c.Name) {
			by = append(by, i)
		} else if traits.IsPivoted(old, c.From) {
			of = append(of, i)
		}
		t.Columns[i] = *c
		if !c.Key {
			p.Long = append(p.Long, *c)
		}
	}

	heard := s.GroupByName(e, by)
	list := slices.DeleteFunc(slices.Clone(heard), func(m model.Measurement) bool {
		return IsLeftOut(m.Name, h.LeftOut) || m.Name == s.UnitUnder(e, m.Rows) || h.hasColumnFor(old, m.When)
	})
	if len(list) == 0 {
		return nil, nil
	}

	wide := pivot.ColumnsFor(s, e, list, of, by, false)
	wide = wide[:min(len(wide), max(0, vocab.MaxColumns-len(s.Columns)))]
	if len(wide) == 0 { // a later run adds the others
		return nil, nil
	}
	for i := range wide {
		wide[i].Required = true
	}

	pivot.Widen(t, p, wide)
	t.Stream = pass.Unique(vocab.Snake(old.Stream) + "_more")
	t.Known = true
	pass.Keys[t.Stream] = s.Keys()

	var empty []string
	for _, c := range old.Columns {
		if len(c.When) > 0 && !slices.ContainsFunc(heard, func(m model.Measurement) bool { return matchesWhen(c, m.When) }) {
			empty = append(empty, c.Name)
		}
	}
	if len(empty) > 0 {
		pass.Note(model.AlertCoverage, t.Stream, "stream `%s`: no values arrived for the columns %s. The device may "+
			"have renamed these measurements. The new names go to stream `%s`, which your existing alerts do not "+
			"cover. To keep using the old column, put the new name in its `when` condition in %s. If the unit "+
			"changed too, convert it there with `divide` and `plus`",
			old.Stream, prose.Names(empty), t.Stream, model.EdgeFile)
	}
	return t, nil
}

// IsLeftOut reports whether a measurement is in the list, with or without its unit.
func IsLeftOut(name string, list []string) bool {
	return slices.ContainsFunc(list, func(out string) bool {
		return strings.HasPrefix(name+"/", out+"/") || strings.HasSuffix(name, "/"+out)
	})
}

// matchesWhen reports whether a column's `when` selects these names.
func matchesWhen(c decode.Column, names map[string]string) bool {
	for column, name := range c.When {
		if names[column] != name {
			return false
		}
	}
	return len(c.When) > 0
}

// hasColumnFor reports whether any mapping with old's topic and rows selects these names.
func (h Folder) hasColumnFor(old *decode.Mapping, names map[string]string) bool {
	fits := func(c decode.Column) bool { return matchesWhen(c, names) }
	return slices.ContainsFunc(h.Mappings, func(m decode.Mapping) bool {
		return m.Topic == old.Topic && m.Rows == old.Rows && slices.ContainsFunc(m.Columns, fits)
	})
}
