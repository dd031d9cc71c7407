package hbase

import (
	"slices"

	"signalbox/sinks"
)

// SetDefinitions implements sinks.Rekeyer.
func (s *Sink) SetDefinitions(of func(table string) []sinks.Table) {
	s.Anew(func() { s.definitions = of })
}

// formerLayouts returns the other forms that the keys of a table have had, as far as their columns still exist.
// Their ordinals are those of t, and their names are all cells that such a row may have.
func (s *Sink) formerLayouts(t *sinks.Table, current *layout) (out []*layout) {
	if s.definitions == nil {
		return nil
	}
	for _, was := range s.definitions(t.Name) {
		l := layoutOf(&was)
		key := l.keyColumns()
		for i, c := range key {
			key[i] = t.Schema.Ordinal(t.Edits.After(was.Edits.Version()).Successor(was.Schema.Fields[c].Name))
		}
		if slices.Contains(key, -1) || slices.Equal(key, current.keyColumns()) {
			continue
		}
		if i := slices.IndexFunc(out, func(other *layout) bool { return slices.Equal(key, other.entity) }); i >= 0 {
			out[i].names = slices.Compact(slices.Sorted(slices.Values(append(out[i].names, l.names...))))
		} else {
			out = append(out, &layout{names: l.names, entity: key, time: -1})
		}
	}
	return out
}

// keyColumns returns the ordinals of the parts of a key.
func (l *layout) keyColumns() []int {
	if l.time < 0 {
		return slices.Clone(l.entity)
	}
	return append(slices.Clone(l.entity), l.time)
}
