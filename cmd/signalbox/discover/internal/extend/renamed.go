package extend

import (
	"cmp"
	"fmt"
	"maps"
	"slices"
	"strings"

	"signalbox/cmd/signalbox/discover/internal/catalog"
	"signalbox/cmd/signalbox/discover/internal/model"
	"signalbox/cmd/signalbox/discover/internal/payload"
	"signalbox/cmd/signalbox/discover/internal/prose"
	"signalbox/cmd/signalbox/discover/internal/render"
	"signalbox/cmd/signalbox/discover/internal/traits"
	"signalbox/cmd/signalbox/discover/internal/vocab"
	"signalbox/edge/decode"
	"signalbox/edge/recording"
	"signalbox/engine/column"
)

// An update may rename a field. In a new stream it would lose its alerts, and a renamed key would no longer separate
// devices. The old column must read both names, which requires the user's consent.

// rename changes the `from` of an existing column.
type rename struct{ topic, stream, column, was, now string }

// oldColumn is a column with its mapping.
type oldColumn struct {
	*decode.Column
	mapping *decode.Mapping
}

// Renamed finds new fields that may replace those of existing columns, and asks the user about each. Without a
// terminal, it suggests the edit in a note.
func (h Folder) Renamed(moves Moves, messages []recording.Message, opt AddOptions) (Moves, error) {
	h = h.With(moves)
	keys := model.StreamKeys(h.Files)
	err := h.eachUnread(catalog.ResolveSparkplug(messages),
		func(old view, _ []recording.Message, samples []payload.Sample, fields []*traits.NewField) {
			replaced := make([]oldColumn, len(fields))
			for i, m := range fields {
				replaced[i] = h.replacedColumn(old, m, samples, fields)
			}

			for i, m := range fields {
				if at := replaced[i]; at.Column != nil && !slices.Contains(replaced[:i], at) &&
					!slices.Contains(replaced[i+1:], at) {
					// This is the only field that matches the column. If two match, both are treated as new.
					key := isKey(slices.Concat(keys[strings.ToLower(at.mapping.Stream)],
						traits.NameColumns(at.mapping)), *at.Column)
					moves.Ask(at.mapping, *at.Column, m, key, opt)
					// Leave out the fields that only occur with a renamed key, because their device is unknown without
					// it.
					for _, o := range fields {
						if key && opt.Ask == nil && !slices.ContainsFunc(o.In, func(i int) bool {
							_, has := slices.BinarySearch(m.In, i)
							return !has
						}) {
							moves.leftOut = append(moves.leftOut, o.Names[len(o.Names)-1])
						}
					}
				}
			}
		})
	return moves, err
}

func (moves *Moves) Ask(old *decode.Mapping, c decode.Column, m *traits.NewField, key bool, opt AddOptions) {
	r := rename{old.Topic, old.Stream, c.Name, c.From, traits.WithPath(c, m.From)}
	intro := fmt.Sprintf("Messages on topic `%s` have a new field `%s` (e.g. %s), and lack the mapped field `%s`",
		prose.Clean(old.Topic,
			80),
		prose.Clean(m.From, 60),
		m.Stats.Examples(), prose.Clean(traits.PathsOf(c)[0], 60))

	names := []string{c.Name}
	for _, o := range old.Columns {
		if len(o.When) > 0 && o.From == c.From {
			names = append(names, o.Name)
		}
	}
	all := prose.Columns(names)
	same := mergeCondition(c)

	switch {
	case opt.Ask == nil:
		then := ""
		loss := fmt.Sprintf("The alerts of stream `%s` do not cover the new field", old.Stream)
		if key {
			loss = "The missing field was the device ID, so these messages are now all treated as one device"
			then = ". Then run --add again, in case these devices have other new fields"
		}
		moves.Notes = append(moves.Notes,
			fmt.Sprintf("%s. %s. If the new field has %s, let %s in %s read both, with from: %s%s", intro, loss, same,
				all, model.EdgeFile, prose.Quote(r.now), then))
		moves.Notes = append(moves.Notes, sparkplugRenameAdvice(old, m)...)
	case strings.HasPrefix(strings.ToLower(opt.Ask(fmt.Sprintf("%s.\nyes: let %[3]s read both fields.\nno: "+
		" store the new field separately, where the alerts of stream `%[4]s` do not see it.\nDoes the new field have "+
		"%[2]s?", intro,
		same, all, old.Stream), "no")),
		"y"):
		for _, r.column = range names {
			moves.rename(r)
		}
		moves.Notes = append(moves.Notes, sparkplugRenameAdvice(old, m)...)
	}
}

// mergeCondition returns a phrase for the condition under which a new value may go into the column.
func mergeCondition(c decode.Column) string {
	if c.UnitFrom != "" {
		return "the same data under a new name, with its unit still in field " + prose.Clean(c.UnitFrom, 60)
	}
	if c.Divide != 0 {
		return "the same data under a new name, still to be divided by " + prose.Number(c.Divide)
	}
	if strings.EqualFold(c.Type, "DOUBLE") || strings.EqualFold(c.Type, "BIGINT") {
		return "the same data under a new name, in the same unit"
	}
	return "the same data under a new name"
}

func (moves *Moves) rename(r rename) {
	moves.renames = append(moves.renames, r)
	// Also rename the column in the drafts that are not in the file yet.
	for _, t := range moves.drafts {
		if i := slices.IndexFunc(t.Columns, func(o model.Column) bool { return o.Name == r.column }); i >= 0 &&
			model.TopicPattern(t.Levels) == r.topic && t.Stream == r.stream {
			t.Columns[i].From = r.now
		}
	}
}

func isKey(key []string, c decode.Column) bool {
	return slices.ContainsFunc(key, func(k string) bool { return strings.EqualFold(k, c.Name) })
}

// replacedColumn finds the column that a new field replaces, among those absent from its messages. It prefers a similar
// name. Otherwise it takes the only absent column, if m is the only new field or, for a STRING column, the only new
// string. Columns of the topic's other mappings match by name only.
func (h Folder) replacedColumn(old view, m *traits.NewField, samples []payload.Sample,
	all []*traits.NewField) oldColumn {
	has := map[string]bool{}
	for _, i := range m.In {
		h.notePaths(has, old, rowsWith(m, samples[i].Docs), m.From[:1])
	}

	var mappings []*decode.Mapping // in file order, because the first has the user's thresholds
	for i := range h.Mappings {
		if o := &h.Mappings[i]; sameInput(o, old.Mapping) {
			mappings = append(mappings, o)
		}
	}
	if !slices.Contains(mappings, old.Mapping) {
		mappings = slices.Insert(mappings, 0, old.Mapping)
	}

	var gone []oldColumn
	best := oldColumn{}
	most := -1.0
	for _, o := range mappings {
		for i, c := range o.Columns {
			paths := traits.PathsOf(c)
			if paths == nil || len(c.When) > 0 || c.From == model.Emptied.From {
				continue
			}
			sameRoot := paths[0][0] == m.From[0]
			if !sameRoot || m.Shaped || slices.ContainsFunc(paths, func(p string) bool { return has[p] }) {
				continue
			}

			if m.IsCalledAs(c.Name, paths) {
				if near := h.similarity(old, paths, has, samples) + nameBonus(c.Name, m.Names); near > most {
					best = oldColumn{&o.Columns[i], o}
					most = near
				}
			}
			if o == old.Mapping {
				gone = append(gone, oldColumn{&o.Columns[i], o})
			}
		}
		if best.Column != nil {
			return best
		}
	}

	// There must be exactly one absent column, and booleans do not fit a numeric one.
	if len(gone) != 1 || (m.Stats.Bools == m.Stats.Count && gone[0].Kind() == column.Double) {
		return oldColumn{}
	}
	isText := func(o *traits.NewField) bool { return o.Stats.ColumnType("") == "STRING" }
	bothText := isText(m) && strings.EqualFold(cmp.Or(gone[0].Type, "STRING"), "STRING")
	onlyText := m.Read && bothText &&
		!slices.ContainsFunc(all, func(o *traits.NewField) bool { return o != m && isText(o) })
	if len(all) == 1 || onlyText {
		return gone[0]
	}
	return oldColumn{}
}

// nameBonus returns 1 if a field and a column have the same name in snake case, else 0.
func nameBonus(column string, names []string) float64 {
	if vocab.Snake(strings.Join(names, "_")) == vocab.Snake(column) {
		return 1
	}
	return 0
}

// notePaths adds the paths of the values in rows to has.
func (h Folder) notePaths(has map[string]bool, old view, rows []decode.Value, root string) {
	eachField(rows, root, nil, func(v decode.Value, path string, _ []string) {
		has[path] = has[path] || v.Kind != decode.Object
		h.eachNamed(old, v, path, func(_ decode.Value, path, _ string) { has[path] = true })
	})
}

// similarity scores, from 0 to 1, how well the paths in has match those of the messages that still fill a column. This
// keeps a mixer from being taken for a boiler that has lost its temperature. A column that nothing fills scores 1.
func (h Folder) similarity(old view, column []string, has map[string]bool, samples []payload.Sample) float64 {
	beside := map[string]bool{}
	for _, s := range samples {
		own := map[string]bool{}
		h.notePaths(own, old, s.Docs, column[0][:1])
		if slices.ContainsFunc(column, func(path string) bool {
			return own[path]
		}) {
			maps.Copy(beside, own)
		}
	}

	if len(beside) == 0 {
		return 1
	}
	share, _ := vocab.Similarity(has, beside)
	return share
}

// rowsWith returns the rows that have field m. Each row may be a device with different firmware.
func rowsWith(m *traits.NewField, rows []decode.Value) []decode.Value {
	if m.From[0] != '@' || !vocab.MemberPath.MatchString(m.From) {
		return rows
	}
	return slices.DeleteFunc(slices.Clone(rows), func(row decode.Value) bool {
		has := false
		eachField([]decode.Value{row}, "@", nil, func(_ decode.Value, path string, _ []string) {
			has = has || path == m.From
		})
		return !has
	})
}

// apply changes the column in mappings.
func (r rename) apply(mappings []decode.Mapping) {
	for i := range mappings {
		if m := &mappings[i]; m.Topic == r.topic && m.Stream == r.stream {
			m.Columns = slices.Clone(m.Columns)
			for j := range m.Columns {
				if c := &m.Columns[j]; c.Name == r.column && c.From == r.was {
					c.From = r.now
				}
			}
		}
	}
}

// sparkplugRenameAdvice returns the edit that a latest-value table needs when a Sparkplug metric gets a second name.
func sparkplugRenameAdvice(old *decode.Mapping, m *traits.NewField) []string {
	name := render.MetricOf.FindStringSubmatch(m.From)
	if old.Format != "sparkplug" || name == nil {
		return nil
	}
	return []string{prose.Clean(fmt.Sprintf("When the renamed Sparkplug metric becomes null, the table %[2]s%[3]s "+
		"would keep its last value. To prevent that, find the column's contains(%[1]s, …) in that table in your .sql "+
		"file, and append: OR contains(%[1]s, '|%[4]s|')", model.Emptied.Name,
		old.Stream, model.NowTable, name[1]+name[2]), 400)}
}
