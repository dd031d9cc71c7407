package static

import (
	"fmt"
	"slices"

	"signalbox/engine/column"
	"signalbox/engine/static/values"
)

// PageOptions are the options of ReadPages. All of the functions are required.
type PageOptions struct {
	Declared values.Notation   // the notation that the user has declared, if any
	Earlier  []values.Notation // for each column, Pages.Notations of the previous fetch

	// Convert receives each value in the form that CAST reads, and may replace it.
	Convert func(ordinal int, text string) (string, error)
	// Reread is called for each row whose values would have been different under the earlier notations.
	Reread func(earlier, now []column.Datum) error
	// Check is Options.Check.
	Check func(read *column.Batch, rows int) error
}

// Pages are the rows of all pages.
type Pages struct {
	*column.Batch
	Lacks     []string          // the columns that are missing from some page of CSV, or from all rows of JSON
	Notations []values.Notation // for each column, how its ambiguous values were read
}

// ReadPages is Read for a response that is fetched repeatedly, and may come in several pages. The values of all pages
// together decide how ambiguous numbers and dates are read. Undeclared columns are ignored.
func ReadPages(pages []Open, schema *column.Schema, o PageOptions) (*Pages, error) {
	inPage := func(i int, err error) error {
		if len(pages) > 1 {
			return fmt.Errorf("page %d: %w", i+1, err)
		}
		return err
	}

	// The first pass examines the values of all pages.
	var readers []*reader
	var c *converter
	rows := 0
	for i, open := range pages {
		t := newReader(open, schema, Options{Partly: true, Check: o.Check})
		t.adjust = o.Convert
		t.writesComma = o.Declared.DecimalMark == ','
		if err := t.detectFormat(); err != nil {
			return nil, inPage(i, err)
		}
		if i == 0 {
			c = t.newConverter()
		}
		n, _, err := t.firstPass(c, MaxRows, nil)
		if err != nil {
			return nil, inPage(i, err)
		}
		readers = append(readers, t)
		rows += n
	}

	// Where the notation has changed since the previous fetch, also prepare to read the column in the earlier way.
	out := &Pages{Lacks: lackingColumns(readers), Notations: c.file.Settle(c.columns, o.Declared, o.Earlier)}
	before := make([]*values.Column, len(c.columns))
	for i, in := range c.columns {
		if out.Notations[i] != o.Earlier[i] {
			before[i] = in.Under(o.Declared, o.Earlier[i])
		}
	}

	// The second pass converts the rows.
	if err := o.Check(column.NewBatch(schema, 0), rows); err != nil {
		return nil, err
	}
	out.Batch = column.NewBatch(schema, rows)
	for i, t := range readers {
		earlierRow := t.rereader(c, before)
		err := t.secondPass(c, 0, func(_ int, row []column.Datum) error {
			if earlier := earlierRow(row); earlier != nil {
				if err := o.Reread(earlier, row); err != nil {
					return err
				}
			}
			return t.appendRow(out.Batch, row, rows)
		})
		if err != nil {
			return nil, inPage(i, err)
		}
	}
	if err := o.Check(out.Batch, rows); err != nil {
		return nil, err
	}
	out.Batch = finished(out.Batch)
	return out, nil
}

func lackingColumns(pages []*reader) (names []string) {
	for i, f := range pages[0].schema.Fields {
		named := slices.ContainsFunc(pages, func(t *reader) bool { return t.named[i] })
		missedByCSV := slices.ContainsFunc(pages, func(t *reader) bool { return !t.json && !t.named[i] })
		if !named || missedByCSV {
			names = append(names, f.Name)
		}
	}
	return names
}

// rereader returns a function that parses the current row again, with the given readers for those columns where they
// are not nil. The function returns the row with the other values, or nil if no value differs. A value that such a
// reader cannot parse counts as unchanged.
func (t *reader) rereader(c *converter, readers []*values.Column) func(row []column.Datum) []column.Datum {
	return func(row []column.Datum) (other []column.Datum) {
		for i, in := range readers {
			if in == nil || row[i].Null {
				continue
			}
			value, err := t.value(in, c.parsers[i], i)
			if err != nil || column.Compare(t.schema.Fields[i].Type, value, row[i]) == 0 {
				continue
			}
			if other == nil {
				other = slices.Clone(row)
			}
			other[i] = value
		}
		return other
	}
}
