// Package values normalizes numbers, dates and booleans from the forms that people, spreadsheets and programs write to
// the form that CAST reads.
//
// An ambiguous value is resolved by the other values of its column, and then by those of the whole file. For example,
// 10.50 shows what 1,036 means, and 14/03/2026 shows which number is the month. A value that remains ambiguous gives an
// error that names both interpretations. The package knows nothing about file formats or rows.
package values

import (
	"errors"
	"strconv"

	"signalbox/engine/column"
	"signalbox/internal/quantity"
)

// File holds the evidence that the columns of one file share.
type File struct {
	// Exact says that a program wrote the numbers, so that a point is the decimal mark whatever other values suggest.
	Exact bool
	// Plain says that a point is the decimal mark unless some value shows otherwise. It suits a comma-separated file.
	Plain bool

	// Unfinished says that Look has not seen all values yet. Text then fails for a value whose meaning a later one could
	// change.
	Unfinished bool
	// MayGuess lets an unfinished file read 1.036 with a decimal point while nothing speaks against it. The caller must
	// ask GuessedWrong at the end.
	MayGuess bool

	guessed bool   // a point has been taken for the decimal mark by a guess
	marks   marks  // the decimal marks seen in any column
	orders  orders // the date orders that some column has ruled out
}

// errUnfinished is the error of Text for an ambiguous value of an unfinished file.
var errUnfinished = errors.New("the value depends on the rest of the file")

// GuessedWrong reports whether some number may have been misread because of MayGuess.
func (f *File) GuessedWrong() bool { return f.guessed && f.marks.comma }

// Column normalizes the values of one column. Pass a value to Look before Text, and all values unless the file is
// Unfinished.
type Column struct {
	file   *File
	kind   column.Kind
	marks  marks  // the decimal marks seen in this column
	orders orders // the date orders that this column has ruled out
	begun  bool   // the first value has been seen, so unit is set
	unit   string // the unit after the first number, which all others must have too
}

// Column returns the reader of a column of the file.
func (f *File) Column(kind column.Kind) *Column { return &Column{file: f, kind: kind} }

// Look records what a value reveals about the notation of the column.
func (c *Column) Look(text string) {
	switch {
	case isNumber(c.kind):
		if n, ok := parsePlain(text); ok {
			c.lookAtPlain(n)
		} else {
			c.lookAtNumber(text)
		}
	case isTime(c.kind):
		no := ordersRuledOutBy(text)
		c.orders |= no
		c.file.orders |= no
	}
}

// Text returns a value in the form that CAST reads. A value that it does not recognize is returned unchanged.
func (c *Column) Text(text string) (string, error) {
	switch {
	case isNumber(c.kind):
		return c.number(text)
	case isTime(c.kind):
		return c.time(text)
	case c.kind == column.Boolean:
		if b, ok := quantity.Bool(text); ok {
			return strconv.FormatBool(b), nil
		}
	}
	return text, nil
}

func isInteger(k column.Kind) bool { return k >= column.TinyInt && k <= column.BigInt }

func isNumber(k column.Kind) bool {
	return isInteger(k) || k == column.Float || k == column.Double || k == column.Decimal
}

func isTime(k column.Kind) bool {
	return k == column.Date || k == column.Timestamp || k == column.TimestampNTZ
}
