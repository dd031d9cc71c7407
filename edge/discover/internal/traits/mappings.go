package traits

import (
	"maps"
	"slices"
	"strings"

	"signalbox/edge/decode"
	"signalbox/edge/discover/internal/model"
	"signalbox/edge/discover/internal/vocab"
)

// NewField is a value of messages that no column reads.
type NewField struct {
	model.Candidate
	In     []int // the messages that have it
	Known  bool  // one of their topics gives readings already, of more than a battery
	Read   bool  // one of its messages gives any
	Shaped bool  // other messages have an array or object there

	Stream string         // that it is to fill
	Like   *decode.Column // that reads it on another topic, nil if none
}

// NameColumns are those that the when of others asks for.
func NameColumns(m *decode.Mapping) (names []string) {
	for _, c := range m.Columns {
		names = slices.AppendSeq(names, maps.Keys(c.When))
	}
	slices.Sort(names)
	return slices.Compact(names)
}

// IsPivoted reports a path that has the values of several names.
func IsPivoted(m *decode.Mapping, from string) bool {
	return slices.ContainsFunc(m.Columns, func(c decode.Column) bool { return len(c.When) > 0 && c.From == from })
}

// WithPath is the from of a column that reads one more field.
func WithPath(c decode.Column, path string) string {
	paths := PathsOf(c)
	at := slices.IndexFunc(paths, func(p string) bool { return IsWithin(path, p) }) // which would find the object around the value
	if at < 0 {
		at = len(paths)
	}
	return "first(" + strings.Join(slices.Insert(paths, at, path), ", ") + ")"
}

// PathsOf are those of a column that reads one field, or the first of several; nil if it reads something else.
func PathsOf(c decode.Column) []string {
	paths := []string{c.From}
	if list, ok := strings.CutPrefix(c.From, "first("); ok {
		paths = strings.Split(strings.TrimSuffix(list, ")"), ", ")
	}
	if slices.ContainsFunc(paths, func(p string) bool {
		return !vocab.MemberPath.MatchString(p) && !vocab.ByName.MatchString(p)
	}) {
		return nil
	}
	return paths
}

// IsCalledAs reports a field whose name begins as that of a column or of its field does. A value is named as what
// holds it.
func (m *NewField) IsCalledAs(name string, paths []string) bool {
	plain := func(name string) string { return strings.ReplaceAll(vocab.Snake(name), "_", "") }
	own, last := m.Names[len(m.Names)-1], paths[len(paths)-1]
	if len(m.Names) > 1 && vocab.GenericValue.MatchString(own) {
		own = m.Names[len(m.Names)-2]
	}
	return slices.ContainsFunc([]string{name, last[strings.LastIndexAny(last, ".[")+1:]}, func(name string) bool {
		x, y := plain(name), plain(own)
		return x == y ||
			vocab.Temperature.MatchString(vocab.Snake(name)) && vocab.Temperature.MatchString(vocab.Snake(own)) ||
			min(len(x), len(y)) > 2 && (strings.HasPrefix(x, y) || strings.HasPrefix(y, x))
	})
}

func IsWithin(path, other string) bool {
	return path == other || strings.HasPrefix(path, other+".") || strings.HasPrefix(path, other+"[")
}
