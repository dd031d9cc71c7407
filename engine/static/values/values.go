// Package values normalizes numbers, dates and booleans from the forms that people, spreadsheets and programs write to
// the form that CAST reads.
//
// An ambiguous value is resolved by the other values of its column, and then by those of the whole file. For example,
// 10.50 shows what 1,036 means, and 14/03/2026 shows which number is the month. A value that remains ambiguous gives an
// error that names both interpretations. The package knows nothing about file formats or rows.
package values

import (
	"fmt"

	"signalbox/engine/column"
	"signalbox/internal/quantity"
)

// File holds the evidence that the columns of one file share.
type File struct {
	// Exact says that a program wrote the numbers, so that a point is the decimal mark whatever other values suggest.
	Exact bool
	// Plain says that a point is the decimal mark unless some value shows otherwise. It suits a comma-separated file.
	Plain bool

	marks  marks  // the decimal marks seen in any column
	orders orders // the date orders that some column has ruled out
}

// Column normalizes the values of one column. Pass all of them to Look before calling Text.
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
		c.lookAtNumber(text)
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
			return fmt.Sprint(b), nil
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
