package history

import (
	"slices"
	"strings"
)

// Reach returns the entry, and its time, up to which about so many readings of a stream follow another entry.
func (v *View) Reach(stream string, after uint64, readings int) (index uint64, at int64) {
	for i := v.search(after); i < v.len(); i++ {
		h := &v.at(i).head
		for _, s := range h.streams {
			if strings.EqualFold(s.Stream, stream) {
				readings -= s.Readings
			}
		}
		if readings <= 0 {
			return h.last, h.to
		}
	}
	return v.End()
}

// Dropped reports whether readings of a stream may be gone from a run of entries, which begins at a log time.
func (v *View) Dropped(stream string, g Gap, since int64) bool {
	within := func(h horizon) bool { return strings.EqualFold(h.stream, stream) && h.arrived > since }
	for _, a := range v.absent.touching(g) {
		if a.unknown > since || slices.ContainsFunc(a.streams, within) {
			return true
		}
	}
	for i := v.search(g.After); i < v.len() && v.at(i).head.first <= g.UpTo; i++ {
		if slices.ContainsFunc(v.at(i).head.expired, within) {
			return true
		}
	}
	return false
}
