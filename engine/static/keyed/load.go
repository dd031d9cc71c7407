package keyed

import (
	"slices"
	"strings"

	"signalbox/engine/column"
	"signalbox/internal/errcode"
	"signalbox/internal/lists"
)

// maxExamples is how many rows of each kind (added, changed and deleted) Load describes.
const maxExamples = 10

// Load returns the command that upserts many rows of an editable table, and lines that describe the first changes. In
// existing rows, the columns in lacks keep their values. With replace, the command deletes all other rows. It fails if
// one of its rows changes before it is applied.
func (s *State) Load(by string, rows *column.Batch, lacks []string, replace bool) (*Command, []string, error) {
	if i := slices.IndexFunc(s.Key, func(name string) bool { return slices.Contains(lacks, name) }); i >= 0 {
		return nil, nil, errcode.Errorf(errcode.Invalid, "it has no column %s, which is part of the key", s.Key[i])
	}
	order, err := s.checkRows(rows)
	if err != nil {
		return nil, nil, err
	}

	c := s.command(by)
	var examples []string
	count := func(counter *int, describe func() string) {
		*counter++
		if *counter <= maxExamples {
			examples = append(examples, describe())
		}
	}

	stored := s.Rows()
	if stored.Len == 0 {
		// The command will have no other strings than rows, so it need not copy them.
		for i, from := range rows.Cols {
			if from != nil && from.Dict != nil && from.Dict.Len() > 0 && from.Dict.Interns() {
				c.rows.Cols[i].Dict = from.Dict
			}
		}
	}

	k := s.key()
	s.pairByKey(rows, order, func(was, is int) {
		switch {
		case was < 0:
			c.add(rows, is, mark{expects: true})
			count(&c.Counts.Added, func() string { return "+ " + k.describe(rows, is) })
		case is < 0 && replace:
			c.add(stored, was, mark{deleted: true, expects: true, version: RowVersion(stored, was)})
			count(&c.Counts.Deleted, func() string { return "- " + k.describe(stored, was) })
		case is >= 0:
			differing := differingColumns(stored, was, rows, is, lacks)
			if differing == nil {
				return
			}

			row := stored.Row(was)
			for _, i := range differing {
				row[i] = rows.Cols[i].Datum(is)
			}
			c.rows.AppendRow(row...)
			c.marks = append(c.marks, mark{expects: true, version: RowVersion(stored, was)})
			count(&c.Counts.Changed, func() string {
				return "~ " + k.describe(rows, is) + ": " + differing.describe(rows, is) + " instead of " +
					differing.describe(stored, was)
			})
		}
	})

	if n := s.Len + c.Counts.Added - c.Counts.Deleted; n > MaxRows {
		return nil, nil, tooManyRows(n)
	}

	// List the added rows first, then the changed ones, and then the deleted ones.
	lists.SortStable(examples, func(a, b string) int { return strings.Index("+~-", a[:1]) - strings.Index("+~-", b[:1]) })
	return c, examples, nil
}

// differingColumns lists the columns in which two rows differ, except for the ignored ones. The result has the type key
// so that the caller can describe their values.
func differingColumns(a *column.Batch, i int, b *column.Batch, j int, ignored []string) (differing key) {
	for c, f := range a.Schema.Fields {
		if !slices.Contains(ignored, f.Name) && !sameValue(a.Cols[c], i, b.Cols[c], j) {
			differing = append(differing, c)
		}
	}
	return differing
}

func sameValue(a *column.Column, i int, b *column.Column, j int) bool {
	if a.IsNull(i) || b.IsNull(j) {
		return a.IsNull(i) == b.IsNull(j)
	}
	return a.Compare(i, b, j) == 0
}
