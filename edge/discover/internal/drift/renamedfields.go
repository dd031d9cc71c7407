package drift

import (
	"slices"
	"strings"

	"signalbox/edge/decode"
	"signalbox/edge/discover/internal/model"
	"signalbox/edge/discover/internal/prose"
	"signalbox/edge/discover/internal/traits"
	"signalbox/engine/column"
	"signalbox/engine/spelling"
)

// A field with a new name may have got a stream of its own. Then no value is new when the next device is updated, but
// no limit counts for it either.

// renamedColumn is a column of a later mapping of a topic, which is called nearly as one of an earlier mapping.
type renamedColumn struct {
	old, fresh string // as STREAM.COLUMN
	path, both string // the from of the later one, and one that reads both
}

// apart is how much their names differ. One that is only cut short does not.
func (t renamedColumn) apart() int {
	_, x, _ := strings.Cut(t.old, ".")
	_, y, _ := strings.Cut(t.fresh, ".")
	if strings.HasPrefix(x, y) || strings.HasPrefix(y, x) {
		return 0
	}
	return spelling.Distance(x, y)
}

// twinsOf lists them by each of their columns, the most alike first.
func twinsOf(mappings []decode.Mapping) map[string][]renamedColumn {
	var all []renamedColumn
	for i := range mappings {
		for j := range i {
			if old, m := &mappings[j], &mappings[i]; old.Topic == m.Topic && old.Rows == m.Rows &&
				old.Stream != m.Stream && old.SameTurn(m) {
				all = append(all, twinsIn(old, m)...)
			}
		}
	}
	slices.SortStableFunc(all, func(a, b renamedColumn) int { return a.apart() - b.apart() })
	out := map[string][]renamedColumn{}
	for _, t := range all {
		out[t.old], out[t.fresh] = append(out[t.old], t), append(out[t.fresh], t)
	}
	return out
}

func twinsIn(old, m *decode.Mapping) (out []renamedColumn) {
	isNumber := func(c decode.Column) bool {
		return c.Kind() == column.Double && len(c.When) == 0 && traits.PathsOf(c) != nil
	}
	for _, c := range m.Columns {
		if !isNumber(c) || len(traits.PathsOf(c)) > 1 {
			continue
		}
		fresh := traits.NewField{Candidate: model.Candidate{Names: strings.FieldsFunc(c.From, func(r rune) bool {
			return strings.ContainsRune(".[]'", r)
		})}}
		for _, o := range old.Columns {
			if isNumber(o) && !slices.Contains(traits.PathsOf(o), c.From) && fresh.IsCalledAs(o.Name, traits.PathsOf(o)) {
				out = append(out,
					renamedColumn{old.Stream + "." + o.Name, m.Stream + "." + c.Name, c.From, traits.WithPath(o, c.From)})
			}
		}
	}
	return out
}

const aboutTwin = "new name of "

// hasBoth stands in series.Instead for a device that has both values. If one of its probes dies, the other must not
// stand in for it.
const hasBoth = -1

// instead takes a number of a device, and notes when it comes in the place of another one: once, so that the user can
// end the notice.
func (w *Watch) instead(name, device string) {
	of, named := " of "+device, false
	delete(w.Found.Changes, aboutTwin+name+of)
	for _, t := range w.twins[name] {
		v := w.Series[t.fresh+of]
		if v == nil || w.Series[t.old+of] == nil || v.Instead[t.old] == hasBoth {
			continue
		}
		if v.Instead == nil {
			v.Instead = map[string]int{}
		}
		if name == t.old {
			v.Instead[t.old] = hasBoth
		} else if v.Instead[t.old]++; v.Instead[t.old] == CalmReadings && !named {
			stream, col, _ := strings.Cut(t.old, ".")
			other, _, _ := strings.Cut(t.fresh, ".")
			w.note(aboutTwin+t.old+of, "%s no longer sends %s, and sends %s, which goes into %s. Its row keeps the "+
				"old number, and the limits of %s do not count. If it is the same, in the same unit, write for the "+
				"column %[2]s in %[6]s: from: %[7]s",
				prose.Clean(device, 100), col, prose.Clean(t.path, 60), other, stream, model.EdgeFile, prose.Quote(t.both))
			named = true
		}
	}
}
