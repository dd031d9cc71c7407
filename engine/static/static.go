// Package static reads user-supplied rows for a static table or a stream from CSV, JSON or GeoJSON into the declared
// columns.
//
// A value that does not fit is reported with its line and column, exactly as it appears in the file, and is never read
// in part. The package knows nothing about file systems or uploads.
package static

import (
	"bufio"
	"cmp"
	"errors"
	"fmt"
	"io"
	"slices"
	"strings"

	"signalbox/engine/column"
	"signalbox/internal/spelling"
	"signalbox/internal/textfile"
)

// MaxRows limits the number of rows of a static table.
const MaxRows = 10_000_000

// Open opens the input. It is called once for the beginning of the file and once for its rows, and again if those
// cannot be interpreted without knowing the whole file.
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
	// Columns, if set, is called by Scan, after its first pass, with the declared columns that the file has.
	Columns func(present []bool)
	// Parsing, if set, observes each value other than a plain number, in the form in which CAST receives it.
	Parsing func(ordinal int, text string)
	// Filled marks the columns that the caller supplies if the file lacks them. It may be nil.
	Filled []bool

	// GeoJSON requires the file to be GeoJSON. Read recognizes a FeatureCollection even without it.
	GeoJSON bool

	// Check, if set, is called periodically with the rows read so far, and the number of rows that the file is
	// known to have. An error from it ends Read.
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

// reader reads a file. Its first pass finds out how numbers and dates are written, and converts the rows as long as
// that leaves no doubt. Most files need no second pass. See passes.go.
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
	keys    []knownKey // the keys of earlier JSON objects, by position
	inDoubt bool       // the first pass has left something to the second
	lenient bool       // the file has turned out not to be strict JSON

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
	if err := t.detectFormat(); err != nil {
		return nil, err
	}

	// If Check fails in the first pass, the pass goes on counting, so that Check can report the size of the whole file.
	batch := column.NewBatch(schema, 0)
	var tooLarge error
	c := t.newConverter()
	c.file.MayGuess = true
	rows, used, err := t.firstPass(c, MaxRows, func(_ int, row []column.Datum) error {
		if tooLarge == nil {
			tooLarge = t.appendRow(batch, row, batch.Len+1)
		}
		return nil
	})
	if err == nil {
		err = cmp.Or(t.check(batch, rows), tooLarge)
	}
	if err != nil {
		return nil, err
	}

	if c.file.GuessedWrong() {
		batch = column.NewBatch(schema, rows)
		used = 0
		t.inDoubt = true
	}
	err = t.secondPass(c, used, func(_ int, row []column.Datum) error { return t.appendRow(batch, row, rows) })
	if err == nil {
		err = t.check(batch, rows)
	}

	out := &Table{Batch: finished(batch), Lacks: t.missing()}
	if rows > 0 {
		out.Notes = t.notes()
	}
	if endsWithTotals(batch) {
		out.Notes = append(out.Notes, "the last row has the sums of all others: take it out if it is a total")
	}
	return out, err
}

// checkEvery is the number of rows between two calls of Options.Check.
const checkEvery = 1024

// appendRow appends a row to a batch, and calls Options.Check when that is due. rows is the number of rows that the
// file is known to have.
func (t *reader) appendRow(to *column.Batch, row []column.Datum, rows int) error {
	to.AppendRow(row...)
	if to.Len%checkEvery != 0 {
		return nil
	}

	if err := t.check(to, rows); err != nil {
		return err
	}
	to.Reserve(checkEvery)
	return nil
}

func (t *reader) check(read *column.Batch, rows int) error {
	if t.Check == nil {
		return nil
	}
	return t.Check(read, rows)
}

// finished returns the rows of a batch that gets no more, without its spare capacity and the indexes of its
// dictionaries.
func finished(b *column.Batch) *column.Batch {
	for i, c := range b.Cols {
		b.Cols[i] = c.Clone().Frozen()
	}
	return b
}

func newReader(open Open, schema *column.Schema, o Options) *reader {
	return &reader{Options: o, schema: schema, open: open, cells: make([]cell, len(schema.Fields)),
		named: make([]bool, len(schema.Fields)), ordinalOf: map[string]int{}}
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
