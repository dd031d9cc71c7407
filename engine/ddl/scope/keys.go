package scope

import (
	"maps"
	"slices"
	"strconv"

	"signalbox/engine/batch"
	"signalbox/engine/column"
)

// maxPushedKeys is the largest number of keys that are pushed down to storage individually. For more, storage gets only
// the range from the lowest to the highest.
const maxPushedKeys = 256

// keySet holds the keys that pass for one value of a scope. An integer equals the string of its digits, so such a key
// is in both maps. NULL and "" are never keys.
type keySet struct {
	strings  map[string]bool
	integers map[int64]bool
}

// cellText returns a string or integer cell as a string. It returns "" for NULL.
func cellText(c *column.Column, row int) string {
	switch {
	case c.IsNull(row):
		return ""
	case c.Type.Kind == column.String:
		return c.Str(row)
	}
	return strconv.FormatInt(c.I64[row], 10)
}

func (s *keySet) add(key string) {
	if key == "" {
		return
	}
	s.strings[key] = true

	if key[0] > '9' { // cannot be an integer, so skip the parsing
		return
	}
	if n, err := strconv.ParseInt(key, 10, 64); err == nil && strconv.FormatInt(n, 10) == key {
		s.integers[n] = true
	}
}

// keep removes the rows whose value in c is not one of the keys. It overwrites rows.
func (s *keySet) keep(c *column.Column, rows []int32) []int32 {
	switch {
	case c == nil:
		return nil
	case c.Type.Kind != column.String:
		return slices.DeleteFunc(rows, func(r int32) bool { return c.IsNull(int(r)) || !s.integers[c.I64[r]] })
	case c.Dict == nil || c.Dict.Len() > 8*len(rows):
		return slices.DeleteFunc(rows, func(r int32) bool { return !s.strings[cellText(c, int(r))] })
	}

	// The dictionary is small for this number of rows, so look up each of its codes only once.
	const unknown, other, member = 0, 1, 2
	byCode := make([]uint8, c.Dict.Len())
	nulls := c.HasNulls()
	kept := rows[:0]

	for _, r := range rows {
		if nulls && c.IsNull(int(r)) {
			continue
		}
		known := &byCode[c.Codes[r]]
		if *known == unknown {
			*known = other
			if s.strings[c.Str(int(r))] {
				*known = member
			}
		}
		if *known == member {
			kept = append(kept, r)
		}
	}
	return kept
}

// bounds returns the keys as intervals for a column of type t, so that storage can skip other keys.
func (s *keySet) bounds(t column.Type) *batch.Bounds {
	b := &batch.Bounds{Type: t}
	add := func(d column.Datum) { b.Intervals = append(b.Intervals, batch.Interval{Lo: d, Hi: d}) }
	if t.Kind == column.String {
		for _, key := range slices.Sorted(maps.Keys(s.strings)) { // unordered: sorted
			add(column.Str(key))
		}
	} else {
		for _, key := range slices.Sorted(maps.Keys(s.integers)) { // unordered: sorted
			add(column.I64(key))
		}
	}

	if n := len(b.Intervals); n > maxPushedKeys {
		b.Intervals = []batch.Interval{{Lo: b.Intervals[0].Lo, Hi: b.Intervals[n-1].Hi}}
	}
	return b
}
