package discover

import (
	"maps"
	"slices"
	"strings"

	"signalbox/edge/decode"
	"signalbox/edge/recording"
)

// A name that no when asks for is as a member that no column reads: --add gives it a column in a stream beside the old one.

// nameColumns are those that the when of others asks for.
func nameColumns(m *decode.Mapping) (names []string) {
	for _, c := range m.Columns {
		names = slices.AppendSeq(names, maps.Keys(c.When))
	}
	slices.Sort(names)
	return slices.Compact(names)
}

// isPivoted reports a path that has the values of several names.
func isPivoted(m *decode.Mapping, from string) bool {
	return slices.ContainsFunc(m.Columns, func(c decode.Column) bool { return len(c.When) > 0 && c.From == from })
}

// newNames makes the mappings for such names.
func (h Have) newNames(a *analysis, messages []recording.Message, keys map[string][]string) (out []*table, err error) {
	for i, list := range h.byMapping(messages) {
		for j := i; j < len(h.Mappings) && len(list) > 0; j++ {
			old := &h.Mappings[j]
			if old.Topic != h.Mappings[i].Topic || !slices.ContainsFunc(old.Columns, func(c decode.Column) bool { return len(c.When) > 0 && !c.Required }) {
				continue
			}
			t, err := h.tableOfNames(a, old, list, namesOf(keyOfMapping(old, keys)))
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

// withoutWhen is a stream with the columns of a mapping that all readings have, and with one for each path that only those with when read.
func withoutWhen(old *decode.Mapping, messages []recording.Message) *stream {
	t := copyOf(old, &table{group: &group{levels: levelsOf(old.Topic), form: form{format: old.Format}}})
	for i := range messages {
		t.samples = append(t.samples, sample{Message: &messages[i]})
	}
	t.columns = slices.DeleteFunc(t.columns, func(c col) bool { return len(c.When) > 0 })
	for _, c := range old.Columns {
		if c.From != "" && !slices.ContainsFunc(t.columns, func(o col) bool { return o.From == c.From }) {
			t.columns = append(t.columns, col{Column: decode.Column{Name: t.freeName("value", "value_2"), From: c.From, Type: "STRING"}, v: &values{}})
		}
	}
	return &stream{name: old.Stream, tables: []*table{t}, columns: slices.Clone(t.columns)}
}

// tableOfNames is a mapping for the names that an old one has no columns for, nil = there are none.
func (h Have) tableOfNames(a *analysis, old *decode.Mapping, messages []recording.Message, key []string) (*table, error) {
	s := withoutWhen(old, messages)
	e, err := asWritten(s, a.decode)
	if err != nil {
		return nil, err
	}
	t, p := s.tables[0], &pivot{by: nameColumns(old), said: true}
	var by, of []int
	for i := range s.columns {
		c := &s.columns[i]
		c.v, c.topic, c.key = e.valuesIn(i, e.all()), ofTopic(c.Column), slices.Contains(key, strings.ToLower(c.Name))
		if slices.Contains(p.by, c.Name) {
			by = append(by, i)
		} else if isPivoted(old, c.From) {
			of = append(of, i)
		}
		if t.columns[i] = *c; !c.key {
			p.long = append(p.long, *c)
		}
	}
	heard := s.measurands(e, by)
	list := slices.DeleteFunc(slices.Clone(heard), func(m measurand) bool {
		return IsLeftOut(m.name, h.LeftOut) || m.name == s.unitUnder(e, m.rows) || h.asksFor(old, m.when)
	})
	if len(list) == 0 {
		return nil, nil
	}
	wide := s.columnsFor(e, list, of, by, false)
	if wide = wide[:min(len(wide), max(0, maxColumns-len(s.columns)))]; len(wide) == 0 { // the next run takes the others
		return nil, nil
	}
	for i := range wide {
		wide[i].Required = true
	}
	t.widen(p, wide)
	t.stream, t.known = a.unique(snake(old.Stream)+"_more"), true
	a.keys[t.stream] = s.keys()
	var empty []string
	for _, c := range old.Columns {
		if len(c.When) > 0 && !slices.ContainsFunc(heard, func(m measurand) bool { return isFor(c, m.when) }) {
			empty = append(empty, c.Name)
		}
	}
	if len(empty) > 0 {
		a.note(AlertCoverage, t.stream, "%s: nothing came for %s. If one has a new name or unit now, the alerts of %[1]s do not count for it in %[3]s: change its when in %s, and for another unit its divide and plus", old.Stream, clean(strings.Join(empty, ", "), maxNamed), t.stream, edgeFile)
	}
	return t, nil
}

// IsLeftOut reports the name of a measurement that stands in a list, with or without its unit.
func IsLeftOut(name string, list []string) bool {
	return slices.ContainsFunc(list, func(out string) bool { return strings.HasPrefix(name+"/", out+"/") || strings.HasSuffix(name, "/"+out) })
}

// isFor reports a column whose when fits some names.
func isFor(c decode.Column, names map[string]string) bool {
	for column, name := range c.When {
		if names[column] != name {
			return false
		}
	}
	return len(c.When) > 0
}

// asksFor reports a column for readings with these names, in a mapping with the topic and the rows of an old one.
func (h Have) asksFor(old *decode.Mapping, names map[string]string) bool {
	fits := func(c decode.Column) bool { return isFor(c, names) }
	return slices.ContainsFunc(h.Mappings, func(m decode.Mapping) bool {
		return m.Topic == old.Topic && m.Rows == old.Rows && slices.ContainsFunc(m.Columns, fits)
	})
}
