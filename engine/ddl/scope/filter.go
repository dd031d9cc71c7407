package scope

import (
	"slices"

	"signalbox/engine/batch"
	"signalbox/engine/column"
	"signalbox/engine/ddl"
)

// Filter selects the rows of one table for one query. A nil Filter passes all rows.
type Filter struct {
	// Columns are the ordinals that the filter reads. They are needed even if the query does not read them.
	Columns []int
	// ranges returns the bounds with which storage can skip rows that cannot pass.
	ranges func() []batch.Range
	// keep returns those of the given rows that pass, and may overwrite the slice.
	keep func(b *column.Batch, rows []int32) []int32
}

// RowsOf returns the filter for a relation that the caller Sees, or nil if neither the grant nor a dashboard filter
// narrows it.
func (a *Access) RowsOf(r *ddl.Relation) *Filter {
	choices := slices.DeleteFunc(slices.Clone(a.choices), func(c *choice) bool { return c.KeyOf(r) < 0 })
	if len(choices) == 0 {
		return nil
	}

	f := &Filter{}
	var keys []func() *keySet
	for _, c := range choices {
		f.Columns = append(f.Columns, c.KeyOf(r))
		keys = append(keys, c.keysFor(r))
	}

	f.ranges = func() (ranges []batch.Range) {
		for i, at := range f.Columns {
			ranges = append(ranges, batch.Range{Column: at, Bounds: keys[i]().bounds(r.Schema.Fields[at].Type)})
		}
		return ranges
	}
	f.keep = func(b *column.Batch, rows []int32) []int32 {
		for i, at := range f.Columns {
			rows = keys[i]().keep(b.Cols[at], rows)
		}
		return rows
	}
	return f
}

// AlertsOf returns the filter for a table of current or past alerts. The filter calls passed with the rule of each row
// that it keeps.
func (a *Access) AlertsOf(s *column.Schema, passed func(group, rule string)) *Filter {
	groups := s.Ordinal("rule_group")
	rules := s.Ordinal("rule")
	labels := s.Ordinal("labels")

	passes := func(b *column.Batch, row int) bool {
		group := b.Cols[groups].Str(row)
		rule := b.Cols[rules].Str(row)
		sees := a.SeesAlert(group, rule, func(name string) string {
			for pair := range slices.Chunk(b.Cols[labels].Datum(row).L, 2) {
				if pair[0].S == name {
					return pair[1].S
				}
			}
			return ""
		})
		if sees {
			passed(group, rule)
		}
		return sees
	}

	return &Filter{Columns: []int{groups, rules, labels},
		ranges: func() []batch.Range { return nil },
		keep: func(b *column.Batch, rows []int32) []int32 {
			return slices.DeleteFunc(rows, func(row int32) bool { return !passes(b, int(row)) })
		}}
}

// Rows filters a batch, which may be nil.
func (f *Filter) Rows(b *column.Batch) *column.Batch {
	if f == nil || b == nil || b.Len == 0 {
		return b
	}
	if rows := f.keep(b, batch.AppendOrdinals(nil, b.Len)); len(rows) < b.Len {
		return b.Pick(rows)
	}
	return b
}

// Parts filters a table that is read in parts, and lets storage skip rows that cannot pass.
func (f *Filter) Parts(all batch.Parts) batch.Parts {
	if f == nil || all == nil {
		return all
	}

	ranges := f.ranges()
	return func(o batch.Order, use func(*column.Batch) bool) error {
		// A range without intervals has no keys, so no row passes.
		if slices.ContainsFunc(ranges, func(r batch.Range) bool { return len(r.Intervals) == 0 }) {
			return nil
		}

		o.Ranges = slices.Concat(o.Ranges, ranges)
		// Storage may reduce rows with equal keys to the first and the last. It must do so separately for each value of
		// the filtered columns, or it could drop rows that pass in favour of rows that do not.
		if o.Ends != nil {
			o.Ends = &batch.Ends{Keys: slices.Concat(o.Ends.Keys, f.Columns)}
		}

		return all(o, func(part *column.Batch) bool {
			part = f.Rows(part)
			return part.Len == 0 || use(part)
		})
	}
}
