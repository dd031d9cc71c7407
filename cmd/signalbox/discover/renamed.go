package discover

import (
	"cmp"
	"fmt"
	"maps"
	"slices"
	"strings"

	"signalbox/edge/decode"
	"signalbox/edge/recording"
	"signalbox/engine/column"
)

// An update may give a member another name. In a stream of its own no limit counts for it, and a key does not tell devices apart there. Only
// the old column can read both names, and only a person may change it.

// rename is another from for a column of an old mapping.
type rename struct{ topic, stream, column, was, now string }

// oldColumn is a column with its mapping.
type oldColumn struct {
	*decode.Column
	of *decode.Mapping
}

// Renamed finds members that may have taken the place of those of old columns, and asks. Without a person it says what to write.
func (h Have) Renamed(moves Moves, messages []recording.Message, opt AddOptions) (Moves, error) {
	h = h.With(moves)
	keys, err := streamKeys(h.Folder)
	if err != nil {
		return moves, err
	}
	err = h.eachUnread(named(messages), func(old view, _ []recording.Message, samples []sample, members []*member) {
		replaced := make([]oldColumn, len(members))
		for i, m := range members {
			replaced[i] = h.replaced(old, m, samples, members)
		}
		for i, m := range members {
			if at := replaced[i]; at.Column != nil && !slices.Contains(replaced[:i], at) && !slices.Contains(replaced[i+1:], at) { // two are new ones
				key := isKey(slices.Concat(keys[strings.ToLower(at.of.Stream)], nameColumns(at.of)), *at.Column)
				moves.ask(at.of, *at.Column, m, key, opt)
				for _, o := range members { // without their key, nobody knows whose they are
					if key && opt.Ask == nil && !slices.ContainsFunc(o.in, func(i int) bool { _, has := slices.BinarySearch(m.in, i); return !has }) {
						moves.keys = append(moves.keys, o.names[len(o.names)-1])
					}
				}
			}
		}
	})
	return moves, err
}

func (moves *Moves) ask(old *decode.Mapping, c decode.Column, m *member, key bool, opt AddOptions) {
	r := rename{old.Topic, old.Stream, c.Name, c.From, withPath(c, m.from)}
	said := fmt.Sprintf("Messages on %s have %s (%s), and no %s", clean(old.Topic, 80), clean(m.from, 60), m.v.examples(), clean(pathsOf(c)[0], 60))
	names := []string{c.Name}
	for _, o := range old.Columns {
		if len(o.When) > 0 && o.From == c.From {
			names = append(names, o.Name)
		}
	}
	all := strings.Join(names, " and ")
	same := sameAs(c)
	switch {
	case opt.Ask == nil:
		loss := fmt.Sprintf("the alerts of %s do not count for it", old.Stream)
		if key {
			loss = "their devices share one row, and --add leaves their other new members for its next run"
		}
		moves.Notes = append(moves.Notes, fmt.Sprintf("%s, so %s. If it is %s, write for the column %s in %s: from: %s", said, loss, same, all, edgeFile, quote(r.now)))
		moves.Notes = append(moves.Notes, alsoEmptied(old, m)...)
	case strings.HasPrefix(strings.ToLower(opt.Ask(fmt.Sprintf("%s. Is it %s? Then your column %s is changed, and reads both. If not, the alerts of %s do not count for it.", said, same, all, old.Stream), "no")), "y"):
		for _, r.column = range names {
			moves.rename(r)
		}
		moves.Notes = append(moves.Notes, alsoEmptied(old, m)...)
	}
}

// withPath is the from of a column that reads one more member.
func withPath(c decode.Column, path string) string {
	paths := pathsOf(c)
	at := slices.IndexFunc(paths, func(p string) bool { return isWithin(path, p) }) // which would find the object around the value
	if at < 0 {
		at = len(paths)
	}
	return "first(" + strings.Join(slices.Insert(paths, at, path), ", ") + ")"
}

// sameAs says what a value must be to fill a column.
func sameAs(c decode.Column) string {
	if c.UnitFrom != "" {
		return "the same, with its unit still in " + clean(c.UnitFrom, 60)
	}
	if c.Divide != 0 {
		return "the same, in the same unit before divide: " + short(c.Divide)
	}
	return "the same, in the same unit"
}

func (moves *Moves) rename(r rename) {
	moves.renames = append(moves.renames, r)
	for _, t := range moves.tables { // which are not in the file yet
		if i := slices.IndexFunc(t.columns, func(o col) bool { return o.Name == r.column }); i >= 0 && pattern(t.levels) == r.topic && t.stream == r.stream {
			t.columns[i].From = r.now
		}
	}
}

func isKey(key []string, c decode.Column) bool {
	return slices.ContainsFunc(key, func(k string) bool { return strings.EqualFold(k, c.Name) })
}

// pathsOf are those of a column that reads one member, or the first of several; nil = it reads something else.
func pathsOf(c decode.Column) []string {
	paths := []string{c.From}
	if list, ok := strings.CutPrefix(c.From, "first("); ok {
		paths = strings.Split(strings.TrimSuffix(list, ")"), ", ")
	}
	if slices.ContainsFunc(paths, func(p string) bool { return !memberPath.MatchString(p) && !byName.MatchString(p) }) {
		return nil
	}
	return paths
}

var memberPath = lazy(`^[$@](\.\w+|\['[^']*'\])+$`)

// replaced finds the old column whose member none of the messages with a new one has: that whose name begins alike, or else the only one
// if the new one is alone, too, or the only text for a text. Columns of the other mappings of the topic count only by their names.
func (h Have) replaced(old view, m *member, samples []sample, all []*member) oldColumn {
	has := map[string]bool{}
	for _, i := range m.in {
		h.notePaths(has, old, m.among(samples[i].docs), m.from[:1])
	}
	var mappings []*decode.Mapping // in their order: the first has the limits of people
	for i := range h.Mappings {
		if o := &h.Mappings[i]; o.Topic == old.Topic && o.Rows == old.Rows && o.SameTurn(old.Mapping) {
			mappings = append(mappings, o)
		}
	}
	if !slices.Contains(mappings, old.Mapping) {
		mappings = slices.Insert(mappings, 0, old.Mapping)
	}
	var gone []oldColumn
	best, most := oldColumn{}, -1.0
	for _, o := range mappings {
		for i, c := range o.Columns {
			paths := pathsOf(c)
			if paths == nil || len(c.When) > 0 || c.From == emptied.From || paths[0][0] != m.from[0] || m.shaped || slices.ContainsFunc(paths, func(p string) bool { return has[p] }) {
				continue
			}
			if m.isCalledAs(c.Name, paths) {
				if near := h.nearness(old, paths, has, samples) + sameWords(c.Name, m.names); near > most {
					best, most = oldColumn{&o.Columns[i], o}, near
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
	if len(gone) != 1 || m.v.bools == m.v.n && gone[0].Kind() == column.Double { // yes and no would not fit it
		return oldColumn{}
	}
	isText := func(o *member) bool { return o.v.kind("") == "STRING" }
	onlyText := m.read && isText(m) && strings.EqualFold(cmp.Or(gone[0].Type, "STRING"), "STRING") && !slices.ContainsFunc(all, func(o *member) bool { return o != m && isText(o) })
	if len(all) == 1 || onlyText {
		return gone[0]
	}
	return oldColumn{}
}

// sameWords is 1 for a member that is only spelt in another way than a column, else 0.
func sameWords(column string, names []string) float64 {
	if snake(strings.Join(names, "_")) == snake(column) {
		return 1
	}
	return 0
}

// notePaths adds the paths of the values of some rows.
func (h Have) notePaths(has map[string]bool, old view, rows []decode.Value, root string) {
	eachMember(rows, root, nil, func(v decode.Value, path string, _ []string) {
		has[path] = has[path] || v.Kind != decode.Object
		h.eachNamed(old, v, path, func(_ decode.Value, path, _ string) { has[path] = true })
	})
}

// nearness says, from 0 to 1, how much the messages that still fill a column are like those with some paths: a mixer has not lost
// the temperature of a boiler. A column that none fills any more is the nearest.
func (h Have) nearness(old view, column []string, has map[string]bool, samples []sample) float64 {
	beside := map[string]bool{}
	for _, s := range samples {
		own := map[string]bool{}
		if h.notePaths(own, old, s.docs, column[0][:1]); slices.ContainsFunc(column, func(path string) bool { return own[path] }) {
			maps.Copy(beside, own)
		}
	}
	if len(beside) == 0 {
		return 1
	}
	share, _ := likeness(has, beside)
	return share
}

// among are the rows of a message that have a member: each may be a device with a firmware of its own.
func (m *member) among(rows []decode.Value) []decode.Value {
	if m.from[0] != '@' || !memberPath.MatchString(m.from) {
		return rows
	}
	return slices.DeleteFunc(slices.Clone(rows), func(row decode.Value) bool {
		has := false
		eachMember([]decode.Value{row}, "@", nil, func(_ decode.Value, path string, _ []string) { has = has || path == m.from })
		return !has
	})
}

// isCalledAs reports a member whose name begins as that of a column or of its member does. A value is called as what holds it.
func (m *member) isCalledAs(name string, paths []string) bool {
	plain := func(name string) string { return strings.ReplaceAll(snake(name), "_", "") }
	own, last := m.names[len(m.names)-1], paths[len(paths)-1]
	if len(m.names) > 1 && oneValue.MatchString(own) {
		own = m.names[len(m.names)-2]
	}
	return slices.ContainsFunc([]string{name, last[strings.LastIndexAny(last, ".[")+1:]}, func(name string) bool {
		x, y := plain(name), plain(own)
		return x == y || degrees.MatchString(snake(name)) && degrees.MatchString(snake(own)) || min(len(x), len(y)) > 2 && (strings.HasPrefix(x, y) || strings.HasPrefix(y, x))
	})
}

// in changes the mappings.
func (r rename) in(mappings []decode.Mapping) {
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
