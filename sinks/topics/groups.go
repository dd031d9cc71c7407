package topics

import (
	"cmp"
	"slices"

	"signalbox/engine/ddl"
	"signalbox/internal/lists"
	"signalbox/sinks"
)

// ByDestination groups batches by table, alerts first. Tables that can share a topic form one group, in log order. A
// group is split where the options of one of its tables change.
func (s *Tracker) ByDestination(batches []sinks.Batch) (groups [][]sinks.Batch) {
	type related struct {
		batches   []sinks.Batch
		templates []string
	}

	var all []related
	for _, ofTable := range sinks.ByTable(batches) {
		next := related{batches: slices.Clip(ofTable)}
		for i := range ofTable {
			if text := s.template(&ofTable[i].Table); text != "" && !slices.Contains(next.templates, text) {
				next.templates = append(next.templates, text)
			}
		}

		// Absorb the earlier groups that can share a topic with this table.
		own := slices.Clone(next.templates)
		all = slices.DeleteFunc(all, func(other related) bool {
			shares := slices.ContainsFunc(own, func(a string) bool {
				return slices.ContainsFunc(other.templates, func(b string) bool { return s.transport.CanCoincide(a, b) })
			})
			if shares {
				next.batches = append(next.batches, other.batches...)
				next.templates = append(next.templates, other.templates...)
				lists.SortStable(next.batches, func(a, b sinks.Batch) int { return cmp.Compare(a.Index, b.Index) })
			}
			return shares
		})
		all = append(all, next)
	}

	for _, r := range all {
		groups = append(groups, s.splitAtEdits(r.batches)...)
	}
	return groups
}

func (s *Tracker) template(t *sinks.Table) string { return s.transport.Options(t).Template }

// splitAtEdits splits a group where the destinations of a table change, and between batches with and without a
// template.
func (s *Tracker) splitAtEdits(batches []sinks.Batch) (groups [][]sinks.Batch) {
	from := 0
	options := map[string]ddl.Destinations{}
	for i := range batches {
		t := &batches[i].Table
		was, known := options[t.Name]
		sameKind := (s.template(t) == "") == (s.template(&batches[from].Table) == "")
		if (known && was != t.Destinations) || !sameKind {
			groups = append(groups, batches[from:i])
			from = i
			clear(options)
		}
		options[t.Name] = t.Destinations
	}
	return append(groups, batches[from:])
}
