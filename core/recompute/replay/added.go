package replay

import (
	"math"
	"slices"
	"sort"
	"strings"

	"signalbox/engine/column"
	"signalbox/engine/ddl"
	"signalbox/engine/static/keyed"
)

// This file fills in the columns that were added to a polled table later. Earlier versions of the table get the values
// of the first poll that has the column.

// withPlan is used as the log entry of a poll that has no entry yet, because it will be committed together with the
// plan that is being replayed.
const withPlan = math.MaxUint64

var recast = keyed.Recasting(ddl.Widen)

// laterColumn is a column that a segment lacks, with the rows and the key of the first poll that has it.
type laterColumn struct {
	ordinal int // in the branch's table
	rows    *column.Batch
	key     []string
}

// adapt determines where the rows of a segment get the columns that were added later, and sets s.later or s.standIn. It
// does nothing for a segment that is already adapted.
func (t *timeline) adapt(s *segment) error {
	if s.isAdapted || len(t.added) == 0 || s.whole.Rows == nil {
		return nil
	}
	past, err := s.whole.Rows()
	if err != nil {
		return err
	}

	// A segment also lacks a column that is declared in it, but is still NULL because it has not been polled yet.
	lacks := func(name string) bool {
		isPlaceholder := func(a keyed.AddedColumn) bool {
			return strings.EqualFold(a.Name, name) && a.After < s.whole.Index && s.whole.Index < a.Polled
		}
		return ddl.Ordinal(past.Schema, name) < 0 || slices.ContainsFunc(t.added, isPlaceholder)
	}

	s.later = nil
	for _, a := range t.added {
		at := ddl.Ordinal(t.schema, a.Name)
		if at < 0 || a.Polled <= s.whole.Index || !lacks(a.Name) {
			continue
		}
		first, err := t.firstWith(a)
		if err != nil {
			return err
		}
		if first == nil {
			continue
		}

		// Rows that lack a column of the later key cannot be matched with the later rows, and no reading would join
		// them. The later rows are used instead.
		if slices.ContainsFunc(first.whole.Key, lacks) {
			s.standIn = first
			continue
		}
		rows, err := first.whole.Rows()
		if err != nil {
			return err
		}
		s.later = append(s.later, laterColumn{at, rows, first.whole.Key})
	}
	s.isAdapted = true
	return nil
}

// firstWith returns the segment that begins with the first poll of a column, or nil if history has none.
func (t *timeline) firstWith(a keyed.AddedColumn) (*segment, error) {
	if a.Polled == withPlan {
		return t.planned, nil
	}
	i := sort.Search(len(t.wholes), func(i int) bool { return t.wholes[i] >= a.Polled })
	switch {
	case i < len(t.wholes):
		return t.segment(i)
	case t.newer != nil:
		// A job's second replay begins with the views of the first replay, which end before that replay's commit.
		return t.newer.firstWith(a)
	}
	return nil, nil
}

// convert gives rows of a segment the columns of the branch.
func (s *segment) convert(rows *column.Batch, schema *column.Schema) *column.Batch {
	out := keyed.Convert(rows, schema, recast)
	for _, c := range s.later {
		out.Cols[c.ordinal] = keyed.LaterValues(rows, c.rows, c.key, schema.Fields[c.ordinal], recast)
	}
	return out
}
