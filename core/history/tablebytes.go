package history

import (
	"cmp"
	"slices"
	"strings"
)

// RecordChangeSizes makes new blocks say how many bytes the changes of each table take. Releases before feature level 9
// cannot read them.
func (s *Store) RecordChangeSizes() { s.changeSizes.Store(true) }

// TableSpan summarizes the stored changes of a static table.
type TableSpan struct {
	Table          string
	Bytes          int
	Oldest, Newest int64 // when the first and the last change arrived, µs
}

// tableSpans lists the tables that have changes in history, the largest first. Blocks that were written without
// RecordChangeSizes are not counted.
func (v *View) tableSpans() (out []TableSpan) {
	for _, x := range v.stored {
		for _, t := range x.head.changed {
			if t.bytes == 0 {
				continue
			}
			at := slices.IndexFunc(out, func(x TableSpan) bool { return strings.EqualFold(x.Table, t.name) })
			if at < 0 {
				at = len(out)
				out = append(out, TableSpan{Table: t.name, Oldest: x.head.from})
			}
			out[at].Bytes += t.bytes
			out[at].Newest = x.head.to
		}
	}

	slices.SortStableFunc(out, func(a, b TableSpan) int { return cmp.Compare(b.Bytes, a.Bytes) })
	return out
}

// KeptTables returns tableSpans from the cache that Kept maintains.
func (s *Store) KeptTables() (tables []TableSpan) {
	s.Kept()
	s.locked(func() { tables = s.keptTables })
	return tables
}

func (h *head) hasChangeSizes() bool {
	return slices.ContainsFunc(h.changed, func(t changedTable) bool { return t.bytes > 0 })
}
