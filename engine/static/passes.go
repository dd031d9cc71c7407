package static

import (
	"fmt"
	"strconv"

	"signalbox/engine/column"
	"signalbox/engine/expr"
	"signalbox/engine/static/values"
)

// useRow receives a converted row, which is valid only during the call.
type useRow func(line int, row []column.Datum) error

// converter turns the cells of a row into values. Its slices have an element for each column.
type converter struct {
	file    *values.File
	columns []*values.Column
	parsers []func(string) (column.Datum, bool) // nil for a type that has no parser
	row     []column.Datum
}

// newConverter returns a converter that has seen no values yet. Call detectFormat first.
func (t *reader) newConverter() *converter {
	file := &values.File{Exact: t.json || t.Exact, Plain: t.json || t.header.comma == ','}
	c := &converter{file: file, row: make([]column.Datum, len(t.schema.Fields))}
	for _, f := range t.schema.Fields {
		parse, _ := expr.Parser(f.Type) // checkTypes reports the error.
		c.columns = append(c.columns, file.Column(f.Type.Kind))
		c.parsers = append(c.parsers, parse)
	}
	return c
}

// firstPass shows every value to c, and counts the rows, which must not exceed most. It then checks the names of the
// file's columns.
//
// If use is not nil, the pass also converts rows and passes them on, until it is in doubt: a value is ambiguous, or a
// row or the name of a column may be wrong. used counts those rows. It leaves the others to secondPass, which knows
// the whole file, so that results and errors do not depend on how far the first pass came.
func (t *reader) firstPass(c *converter, most int, use useRow) (rows, used int, err error) {
	t.inDoubt = use == nil
	c.file.Unfinished = true
	defer func() { c.file.Unfinished = false }()

	undeclared := 0 // how many undeclared columns have been checked
	err = t.each(func(line int) error {
		rows++
		if rows > most {
			return fmt.Errorf("line %d: more than %d rows (MaxRows)", line, most)
		}
		for i := range t.cells {
			if cell := &t.cells[i]; cell.ok {
				c.columns[i].Look(cell.text)
			}
		}

		if !t.inDoubt && len(t.undeclared) > undeclared {
			undeclared = len(t.undeclared)
			t.inDoubt = t.checkColumnNames() != nil
		}
		if t.inDoubt || t.convertRow(c) != nil {
			t.inDoubt = true
			return nil
		}
		used++
		return use(line, c.row)
	})
	if err == nil {
		err = t.checkColumnNames()
	}
	return rows, used, err
}

// secondPass converts the rows after the first skip, and passes them to use. A row that does not fit goes to
// Options.Refuse if that is set, and otherwise ends the pass with an error. If the first pass has left nothing, the
// file is not read again.
func (t *reader) secondPass(c *converter, skip int, use useRow) error {
	if err := t.checkTypes(c); err != nil || !t.inDoubt {
		return err
	}

	return t.each(func(line int) error {
		if skip > 0 {
			skip--
			return nil
		}

		switch err := t.convertRow(c); {
		case err == nil:
			return use(line, c.row)
		case t.Refuse == nil:
			return fmt.Errorf("line %d, %w", line, err)
		default:
			t.Refuse(line, err)
			return nil
		}
	})
}

// checkTypes returns an error if the file has a column whose type cannot be read from text.
func (t *reader) checkTypes(c *converter) error {
	for i, f := range t.schema.Fields {
		switch {
		case c.parsers[i] != nil || !t.named[i]:
		case t.malformed != nil:
			return fmt.Errorf("column %s: %s cannot be read from CSV or JSON; use Parquet", f.Name, f.Type)
		default:
			return fmt.Errorf("column %s: a static table has no %s; declare it STRING, and write from_json(%s, '%s') in the query",
				f.Name, f.Type, f.Name, f.Type)
		}
	}
	return nil
}

// convertRow parses t.cells into c.row, as CAST does.
func (t *reader) convertRow(c *converter) (err error) {
	clear(c.row)
	for i := range t.cells {
		switch cell, value := &t.cells[i], &c.row[i]; {
		case !cell.ok:
			value.Null = true
		case t.adjust == nil && c.columns[i].Number(cell.text, value):
		case c.parsers[i] == nil:
			return t.checkTypes(c)
		default:
			if *value, err = t.value(c.columns[i], c.parsers[i], i); err != nil {
				return err
			}
		}
	}
	return nil
}

// value converts the cell of column i, which is not NULL. in normalizes its text, and parse turns the result into a
// value.
func (t *reader) value(in *values.Column, parse func(string) (column.Datum, bool), i int) (column.Datum, error) {
	f := &t.schema.Fields[i]
	text, err := in.Text(t.cells[i].text)
	if err == nil && t.adjust != nil {
		text, err = t.adjust(i, text)
	}
	if err != nil {
		return column.NullDatum, fmt.Errorf("column %s: %w", f.Name, err)
	}

	if t.Parsing != nil {
		t.Parsing(i, text)
	}
	d, ok := parse(text)
	if !ok {
		return d, fmt.Errorf("column %s: %s is not %s", f.Name, strconv.Quote(t.cells[i].text), f.Type)
	}
	return d, nil
}
