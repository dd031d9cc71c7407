package traits

import (
	"maps"
	"slices"
	"strings"

	"signalbox/cmd/signalbox/discover/internal/model"
	"signalbox/cmd/signalbox/discover/internal/vocab"
	"signalbox/edge/decode"
)

// NewField is a message field that no column reads.
type NewField struct {
	model.Candidate
	In     []int // the messages that have it
	Known  bool  // one of their topics already yields readings other than a battery level
	Read   bool  // one of its messages yields readings
	Shaped bool  // other messages have an array or object there

	Stream string         // the target stream
	Like   *decode.Column // the column that reads the field on another topic, or nil
}

// NameColumns returns the columns that other columns' `when` conditions refer to.
func NameColumns(m *decode.Mapping) (names []string) {
	for _, c := range m.Columns {
		names = slices.AppendSeq(names, maps.Keys(c.When))
	}
	slices.Sort(names)
	return slices.Compact(names)
}

// IsPivoted reports whether the path from carries the values of several names, each in its own column.
func IsPivoted(m *decode.Mapping, from string) bool {
	return slices.ContainsFunc(m.Columns, func(c decode.Column) bool { return len(c.When) > 0 && c.From == from })
}

// WithPath returns a column's `from` extended by a fallback path.
func WithPath(c decode.Column, path string) string {
	paths := PathsOf(c)
	// Insert it before an enclosing path, which would match the surrounding object first.
	at := slices.IndexFunc(paths, func(p string) bool { return IsWithin(path, p) })
	if at < 0 {
		at = len(paths)
	}
	return "first(" + strings.Join(slices.Insert(paths, at, path), ", ") + ")"
}

// PathsOf returns the paths of a column that reads one field or the first of several, and nil for other columns.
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

// IsCalledAs reports whether the field's name resembles that of a column or of its source field. A generic value goes
// by the name of its parent.
func (m *NewField) IsCalledAs(name string, paths []string) bool {
	plain := func(name string) string { return strings.ReplaceAll(vocab.Snake(name), "_", "") }
	own := m.Names[len(m.Names)-1]
	last := paths[len(paths)-1]
	if len(m.Names) > 1 && vocab.GenericValue.MatchString(own) {
		own = m.Names[len(m.Names)-2]
	}

	return slices.ContainsFunc([]string{name, last[strings.LastIndexAny(last, ".[")+1:]}, func(name string) bool {
		x, y := plain(name), plain(own)
		const minPrefix = 3
		prefix := min(len(x), len(y)) >= minPrefix && (strings.HasPrefix(x, y) || strings.HasPrefix(y, x))
		temperatures := vocab.Temperature.MatchString(vocab.Snake(name)) &&
			vocab.Temperature.MatchString(vocab.Snake(own))
		return x == y || temperatures || prefix
	})
}

// IsWithin reports whether path equals other or is nested in it.
func IsWithin(path, other string) bool {
	return path == other || strings.HasPrefix(path, other+".") || strings.HasPrefix(path, other+"[")
}
