package drift

import (
	"slices"
	"strings"

	"signalbox/cmd/signalbox/discover/internal/model"
	"signalbox/cmd/signalbox/discover/internal/prose"
	"signalbox/cmd/signalbox/discover/internal/traits"
	"signalbox/edge/decode"
	"signalbox/engine/column"
	"signalbox/internal/spelling"
)

// A renamed field may have been given its own stream. When the next device is updated, the field is no longer reported
// as new, but the old alert thresholds do not apply to it.

// renamedColumn pairs two similarly named columns of an earlier and a later mapping of one topic.
type renamedColumn struct {
	old, later         string // as STREAM.COLUMN
	path, combinedFrom string // the later column's from, and a from that reads both fields
}

// nameDistance returns the edit distance of the names, or 0 if one is a prefix of the other.
func (t renamedColumn) nameDistance() int {
	_, x, _ := strings.Cut(t.old, ".")
	_, y, _ := strings.Cut(t.later, ".")
	if strings.HasPrefix(x, y) || strings.HasPrefix(y, x) {
		return 0
	}
	return spelling.Distance(x, y)
}

// renameCandidates indexes the pairs by both of their columns, most similar first.
func renameCandidates(mappings []decode.Mapping) map[string][]renamedColumn {
	var all []renamedColumn
	for i := range mappings {
		for j := range i {
			old := &mappings[j]
			m := &mappings[i]
			sameInput := old.Topic == m.Topic && old.Rows == m.Rows && old.SameTurn(m)
			if sameInput && old.Stream != m.Stream {
				all = append(all, renamesBetween(old, m)...)
			}
		}
	}

	slices.SortStableFunc(all, func(a, b renamedColumn) int { return a.nameDistance() - b.nameDistance() })
	out := map[string][]renamedColumn{}
	for _, t := range all {
		out[t.old] = append(out[t.old], t)
		out[t.later] = append(out[t.later], t)
	}
	return out
}

func renamesBetween(old, m *decode.Mapping) (out []renamedColumn) {
	isNumber := func(c decode.Column) bool {
		return c.Kind() == column.Double && len(c.When) == 0 && traits.PathsOf(c) != nil
	}

	for _, c := range m.Columns {
		if !isNumber(c) || len(traits.PathsOf(c)) > 1 {
			continue
		}

		fresh := traits.NewField{Names: strings.FieldsFunc(c.From, func(r rune) bool {
			return strings.ContainsRune(".[]'", r)
		})}
		for _, o := range old.Columns {
			if isNumber(o) && !slices.Contains(traits.PathsOf(o), c.From) && fresh.IsCalledAs(o.Name, traits.PathsOf(o)) {
				out = append(out,
					renamedColumn{old.Stream + "." + o.Name, m.Stream + "." + c.Name, c.From, traits.WithPath(o, c.From)})
			}
		}
	}
	return out
}

const aboutRename = "new name of "

// sendsBoth marks, in series.Instead, a device that sends both fields. If one probe fails, that is not a rename.
const sendsBoth = -1

// checkRenamedField reports a field that a device sends in place of another. It reports it only once, so that the user
// can dismiss the notice.
func (w *Watch) checkRenamedField(name, device string) {
	of := " of " + device
	named := false
	delete(w.Found.Changes, aboutRename+name+of)

	for _, t := range w.renames[name] {
		v := w.Series[t.later+of]
		if v == nil || w.Series[t.old+of] == nil || v.Instead[t.old] == sendsBoth {
			continue
		}

		if v.Instead == nil {
			v.Instead = map[string]int{}
		}
		if name == t.old {
			v.Instead[t.old] = sendsBoth
		} else if v.Instead[t.old]++; v.Instead[t.old] == CalmReadings && !named {
			stream, col, _ := strings.Cut(t.old, ".")
			other, _, _ := strings.Cut(t.later, ".")
			w.note(aboutRename+t.old+of, "device `%s` has stopped sending `%s`, and now sends `%s`, which is stored "+
				"in another stream, `%s`. The alerts of stream `%s` do not see it. If the field was only renamed, "+
				"let the column `%[2]s` in %[6]s read both, with from: %[7]s",
				prose.Clean(device, 100), col, prose.Clean(t.path, 60), other, stream, model.EdgeFile,
				prose.Quote(t.combinedFrom))
			named = true
		}
	}
}
