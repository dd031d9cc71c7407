// Package static reads user-supplied rows for a static table or a stream from CSV, JSON or GeoJSON into the declared
// columns.
//
// A value that does not fit is reported with its line and column, exactly as it appears in the file, and is never read
// in part. The package knows nothing about file systems or uploads.
package static

import (
	"bufio"
	"errors"
	"fmt"
	"io"
	"slices"
	"strconv"
	"strings"

	"signalbox/engine/column"
	"signalbox/engine/expr"
	"signalbox/engine/static/values"
	"signalbox/internal/spelling"
	"signalbox/internal/textfile"
)

// MaxRows limits the number of rows of a static table.
const MaxRows = 10_000_000

// Open opens the input. It is called several times, because all values of a column must be examined before any of them
// is interpreted.
type Open func() (io.ReadCloser, error)

// Text returns an Open for a string.
func Text(text string) Open {
	return func() (io.ReadCloser, error) { return io.NopCloser(strings.NewReader(text)), nil }
}

// Options configure Read and Scan.
type Options struct {
	// Exact says that a program wrote the numbers, so that a point is always the decimal mark.
	Exact bool
	// Partly allows a file both to lack declared columns and to have undeclared ones. Without it, that combination is
	// an error, because a column may have been renamed.
	Partly bool

	// Name maps a column name in the file to a declared name, or to "" for none. If it is nil, names are not mapped.
	Name func(name string) string
	// Value, if set, changes each value before it is interpreted.
	Value func(ordinal int, value string) string
	// Row, if set, may change the values of each row after Value. They are in column order, and "" stands for NULL.
	Row func(values []string)
	// Refuse receives each row that does not fit, and reading then continues. If it is nil, such a row is an error.
	Refuse func(line int, why error)

	// Export treats an unnamed first CSV column as a row index, which is ignored, and an unquoted \N as NULL.
	Export bool
	// Columns, if set, is called by Scan with the declared columns that the file has.
	Columns func(present []bool)
	// Parsing, if set, observes each value in the form in which CAST receives it.
	Parsing func(ordinal int, text string)
	// Filled marks the columns that the caller supplies if the file lacks them. It may be nil.
	Filled []bool

	// GeoJSON requires the file to be GeoJSON. Read recognizes a FeatureCollection even without it.
	GeoJSON bool

	// Check, if set, is called periodically with the rows read so far and the total number of rows. An error from it
	// ends Read.
	Check func(read *column.Batch, rows int) error
}

// Table is the result of Read.
type Table struct {
	*column.Batch
	Lacks []string // the declared columns that the file does not have, which are NULL
	Notes []string // messages for the user, such as which columns are missing or undeclared
}

// cell is the text of one value of a row. If ok is false, the value is NULL.
type cell struct {
	text string
	ok   bool
}

// reader reads a file in two passes. The first (learn) finds out how numbers and dates are written, and the second
// (convert) parses the rows.
type reader struct {
	Options
	schema *column.Schema
	open   Open

	// detectFormat sets these fields, which describe the format of the file.
	json     bool
	array    bool     // the JSON is an array, instead of a sequence of objects
	byLine   bool     // the JSON is parsed line by line
	geo      *geoFile // nil unless the file is GeoJSON
	hasBOM   bool     // the file begins with a byte order mark, as files for spreadsheets do
	header   header   // the header of CSV
	ordinals []int    // for each field of the header, its column or -1

	cells   []cell // the current row, by column
	objects objectSplitter

	// These fields match the names in the file with the declared columns.
	named          []bool         // for each column, whether the file has it
	ordinalOf      map[string]int // caches the results of ordinal
	undeclared     []string       // the undeclared columns of the file, at most maxUndeclared
	undeclaredLine int            // the line on which the first of them appears

	// malformed receives each line that cannot be parsed. Only Scan sets it, and without it such a line is an error. A
	// test for nil therefore also tells Scan from Read: Scan does not detect GeoJSON, and parses JSON Lines line by
	// line.
	malformed func(line int, why error)

	// Only ReadPages sets these fields.
	adjust      func(ordinal int, text string) (string, error) // PageOptions.Convert
	writesComma bool                                           // strings have a decimal comma, so JSON numbers are given one too
}

// Read reads all rows into the columns of schema, which are matched by name, ignoring case. CSV needs a header line,
// which may follow some title lines. Its separator is a comma, semicolon, tab or vertical bar, and an empty field is
// NULL.
func Read(open Open, schema *column.Schema, o Options) (*Table, error) {
	t := newReader(open, schema, o)
	columns, rows, err := t.learn(MaxRows)
	if err != nil {
		return nil, err
	}
	if o.Check != nil {
		if err := o.Check(column.NewBatch(schema, 0), rows); err != nil {
			return nil, err
		}
	}

	out := &Table{Batch: column.NewBatch(schema, rows), Lacks: t.missing()}
	if rows > 0 {
		out.Notes = t.notes()
	}
	err = t.convert(columns, func(_ int, row []column.Datum) error { return t.appendRow(out.Batch, row, rows) })
	if endsWithTotals(out.Batch) {
		out.Notes = append(out.Notes, "the last row has the sums of all others: take it out if it is a total")
	}
	out.Batch = out.Frozen() // No more rows will be added.
	return out, err
}

// checkEvery is the number of rows between two calls of Options.Check.
const checkEvery = 1024

// appendRow appends a row to a batch, and calls Options.Check when that is due. rows is the total number of rows.
func (t *reader) appendRow(to *column.Batch, row []column.Datum, rows int) error {
	to.AppendRow(row...)
	if t.Check != nil && (to.Len%checkEvery == 0 || to.Len == rows) {
		return t.Check(to, rows)
	}
	return nil
}

func newReader(open Open, schema *column.Schema, o Options) *reader {
	return &reader{Options: o, schema: schema, open: open, cells: make([]cell, len(schema.Fields)),
		named: make([]bool, len(schema.Fields)), ordinalOf: map[string]int{}}
}

// learn is the first pass. It returns a reader for the values of each column, and the number of rows, which must not
// exceed most.
func (t *reader) learn(most int) ([]*values.Column, int, error) {
	if err := t.detectFormat(); err != nil {
		return nil, 0, err
	}
	_, columns := t.newColumns()
	rows, err := t.look(columns, most)
	return columns, rows, err
}

// newColumns returns a new value reader for each column, and the state that they share.
func (t *reader) newColumns() (*values.File, []*values.Column) {
	file := &values.File{Exact: t.json || t.Exact, Plain: t.json || t.header.comma == ','}
	columns := make([]*values.Column, len(t.schema.Fields))
	for i, f := range t.schema.Fields {
		columns[i] = file.Column(f.Type.Kind)
	}
	return file, columns
}

// look passes every value to the reader of its column, and counts the rows. It then checks the names of the file's
// columns.
func (t *reader) look(columns []*values.Column, most int) (rows int, err error) {
	err = t.each(func(line int) error {
		rows++
		if rows > most {
			return fmt.Errorf("line %d: more than %d rows (MaxRows)", line, most)
		}
		for i, c := range t.cells {
			if c.ok {
				columns[i].Look(c.text)
			}
		}
		return nil
	})
	if err == nil {
		err = t.checkColumnNames()
	}
	return rows, err
}

// detectFormat detects the format of the file. It also finds the header of CSV, and parses all of GeoJSON.
func (t *reader) detectFormat() error {
	in, err := t.open()
	if err != nil {
		return err
	}
	defer in.Close()

	raw := bufio.NewReader(in)
	first, _ := raw.Peek(1)
	t.hasBOM = len(first) > 0 && first[0] >= 0xef // A byte order mark starts with 0xEF in UTF-8, and 0xFE or 0xFF in UTF-16.
	head, err := io.ReadAll(io.LimitReader(textfile.Reader(raw), headBytes))
	if err != nil {
		return err
	}

	// In a table with one column, the closing fence would become a row.
	if strings.HasPrefix(string(head), "```") {
		return errors.New("line 1 is a Markdown code fence: remove the lines that have ```")
	}

	text := afterComments(string(head))
	if t.GeoJSON || (t.malformed == nil && t.isFeatureCollection(text)) {
		t.json = true
		return t.readGeoJSON()
	}

	t.array = strings.HasPrefix(text, "[")
	t.byLine = t.malformed != nil && isJSONLines(text)
	t.json = t.array || strings.HasPrefix(text, "{")
	if t.json {
		return nil
	}

	if t.header, err = t.findHeader(string(head)); err != nil {
		return err
	}
	t.ordinals, err = t.columns(&t.header)
	// Fail early if the header names no declared column, because the rows would cause misleading errors.
	if err == nil && !slices.Contains(t.named, true) {
		err = t.checkColumnNames()
	}
	return err
}

// text reads the whole file.
func (t *reader) text() (string, error) {
	in, err := t.open()
	if err != nil {
		return "", err
	}
	defer in.Close()
	text, err := io.ReadAll(textfile.Reader(in))
	return string(text), err
}

// each loads one row after another into t.cells, applies Options.Value and Options.Row, and calls row.
func (t *reader) each(row func(line int) error) error {
	in, err := t.open()
	if err != nil {
		return err
	}
	defer in.Close()

	each := t.eachCSV
	if t.geo != nil {
		each = t.eachFeature
	} else if t.byLine {
		each = t.eachJSONLine
	} else if t.json {
		each = t.eachJSON
	}

	return each(textfile.Reader(in), func(line int) error {
		if t.Value != nil {
			for i := range t.cells {
				if c := &t.cells[i]; c.ok {
					c.text = t.Value(i, c.text)
				}
			}
		}
		if t.Row != nil {
			t.changeRow()
		}
		return row(line)
	})
}

// changeRow calls Options.Row.
func (t *reader) changeRow() {
	values := make([]string, len(t.cells))
	for i, c := range t.cells {
		values[i] = c.text
	}

	t.Row(values)
	for i, text := range values {
		if text != t.cells[i].text {
			t.cells[i] = cell{text, text != ""}
		}
	}
}

// convert is the second pass. It parses the values of each row as CAST does, and passes the row to use. A row that does
// not fit goes to Options.Refuse if that is set, and otherwise ends the pass with an error.
func (t *reader) convert(columns []*values.Column, use func(line int, row []column.Datum) error) error {
	parse := make([]func(string) (column.Datum, bool), len(columns))
	for i, f := range t.schema.Fields {
		var err error
		if parse[i], err = expr.Parser(f.Type); err != nil && t.named[i] {
			if t.malformed != nil {
				return fmt.Errorf("column %s: %s cannot be read from CSV or JSON; use Parquet", f.Name, f.Type)
			}
			return fmt.Errorf("column %s: a static table has no %s; declare it STRING, and write from_json(%s, '%s') in the query",
				f.Name, f.Type, f.Name, f.Type)
		}
	}

	row := make([]column.Datum, len(columns))
	return t.each(func(line int) error {
		for i, c := range t.cells {
			var err error
			if row[i], err = t.value(columns[i], parse[i], c, i); err != nil && t.Refuse != nil {
				t.Refuse(line, err)
				return nil
			}
			if err != nil {
				return fmt.Errorf("line %d, %w", line, err)
			}
		}
		return use(line, row)
	})
}

// value converts a cell of column i. in normalizes the cell's text, and parse turns the result into a value.
func (t *reader) value(in *values.Column, parse func(string) (column.Datum, bool), c cell, i int) (column.Datum, error) {
	if !c.ok {
		return column.NullDatum, nil
	}

	f := t.schema.Fields[i]
	text, err := in.Text(c.text)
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
		return d, fmt.Errorf("column %s: %s is not %s", f.Name, strconv.Quote(c.text), f.Type)
	}
	return d, nil
}

// ordinal returns the declared column for a name in the file, or -1. Case is ignored and spaces match underscores, so
// "Max Celsius" finds max_celsius.
func (t *reader) ordinal(name string) int {
	o, known := t.ordinalOf[name]
	if known {
		return o
	}

	called := strings.TrimSpace(name)
	if t.Name != nil {
		called = t.Name(called)
	}
	o = -1
	for _, n := range []string{called, strings.Join(strings.Fields(called), "_")} {
		if o < 0 && n != "" {
			o = slices.IndexFunc(t.schema.Fields, func(f column.Field) bool { return strings.EqualFold(f.Name, n) })
		}
	}

	if len(t.ordinalOf) < maxNames {
		t.ordinalOf[name] = o
	}
	return o
}

// maxNames limits the number of cached names, because the keys of JSON objects may all be different.
const maxNames = 10_000

// maxUndeclared is the most undeclared columns that are reported.
const maxUndeclared = 20

// noteUndeclared records that the file has an undeclared column.
func (t *reader) noteUndeclared(line int, name string) {
	if t.undeclaredLine == 0 {
		t.undeclaredLine = line
	}
	if !slices.Contains(t.undeclared, name) && len(t.undeclared) < maxUndeclared {
		t.undeclared = append(t.undeclared, name)
	}
}

// missing returns the declared columns that neither the file nor the caller supplies.
func (t *reader) missing() (names []string) {
	for i, f := range t.schema.Fields {
		if !t.named[i] && (t.Filled == nil || !t.Filled[i]) {
			names = append(names, f.Name)
		}
	}
	return names
}

// checkColumnNames returns an error if the file may have a declared column under another name. That column would
// otherwise silently be NULL.
func (t *reader) checkColumnNames() error {
	missing := t.missing()
	noneNamed := !slices.Contains(t.named, true)
	for _, name := range t.undeclared {
		near := slices.IndexFunc(missing, func(m string) bool {
			return spelling.Distance(strings.ToLower(name), strings.ToLower(m)) <= 1+len(m)/4
		})
		switch {
		case near >= 0:
			return fmt.Errorf("line %d: column %q is not declared; did you mean %s?", t.undeclaredLine, name, missing[near])
		case noneNamed && !t.json:
			return fmt.Errorf("line %d: column %q is not declared; %s has %s. The file names none of them: it needs a "+
				"header line with these names", t.undeclaredLine, name, t.schema.Name, strings.Join(t.names(), ", "))
		case len(missing) > 0 && !t.Partly, noneNamed:
			return fmt.Errorf("line %d: column %q is not declared; %s has %s. Declare it, or take it out of the file",
				t.undeclaredLine, name, t.schema.Name, strings.Join(t.names(), ", "))
		}
	}
	return nil
}

func (t *reader) names() (names []string) {
	for _, f := range t.schema.Fields {
		names = append(names, f.Name)
	}
	return names
}

// UndeclaredNote begins the note that lists the columns of a file that the schema lacks.
const UndeclaredNote = "in the file, and left out because it is not declared: "

// LackingNote begins the note that lists the columns of the schema that a file lacks.
const LackingNote = "not in the file, and so NULL: "

func (t *reader) notes() (notes []string) {
	if missing := t.missing(); len(missing) > 0 {
		notes = append(notes, LackingNote+strings.Join(missing, ", "))
	}
	if len(t.undeclared) > 0 {
		slices.Sort(t.undeclared)
		notes = append(notes, UndeclaredNote+strings.Join(t.undeclared, ", "))
	}
	return append(notes, t.geo.notes(t.schema)...)
}
